//! Names and hashes identifiers, and has sessions report theirs to the directory by mail, so that chat never waits for it.
//! Invariant: every command that can change a session's identifiers is watched.

use super::claims::WatchedClaims;
use super::store::{DirectoryRow, Key};
use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::earlier::identifiers::WatchedV6;
use crate::limits::REPORTS_PER_COMMAND_MAX;
use crate::outcome::{ApplyError, Reply};
use crate::session::Session;
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Mail};
use proto::model::action::{Act, Whose};
use proto::model::directory::IdentifierKind;
use proto::model::import::ImportChange;
use proto::peer::search::Standing;
use proto::version::Feature;
use sha2::{Digest, Sha256};

/// The device name of the events that copy a verified identity to attributes.
pub const IDENTITY_DEVICE: &str = "identity";
/// The device name of what the REST API writes. An API key's device name starts with it.
pub const REST_DEVICE: &str = "rest";

/// The names of the attributes and facts that hold identifiers.
pub(crate) const IDENTIFIER_NAMES: [(IdentifierKind, &str); 3] =
    [(IdentifierKind::User, "user"), (IdentifierKind::Email, "email"), (IdentifierKind::Phone, "phone")];

/// The hash under which the directory knows an identifier, or `None` if the text cannot be one. It uses no Unicode
/// tables, because they differ between builds.
pub fn identifier_hash(site: SiteId, kind: IdentifierKind, value: &str) -> Option<u128> {
    let digit = |one: char| match one {
        '０'..='９' => char::from_digit(u32::from(one) - u32::from('０'), 10),
        _ => one.is_ascii_digit().then_some(one),
    };
    let (name, value) = match kind {
        IdentifierKind::User => ("user", Some(value.to_owned())),
        IdentifierKind::Email => ("email", value.contains('@').then(|| value.trim_ascii().to_ascii_lowercase())),
        IdentifierKind::Phone => ("phone", Some(value.chars().filter_map(digit).collect::<String>())),
    };
    let hash = Sha256::digest(format!("{site} {name} {}", value.filter(|value| !value.is_empty())?));
    hash.first_chunk::<16>().map(|bytes| u128::from_be_bytes(*bytes))
}

/// The kind of identifier in an attribute such as `email_2` or `phone_3`, which holds a further address or number.
pub fn further_identifier(name: &str) -> Option<IdentifierKind> {
    let (base, number) = name.split_once('_')?;
    let (kind, _) =
        IDENTIFIER_NAMES.into_iter().find(|(kind, known)| *known == base && *kind != IdentifierKind::User)?;
    number.parse::<u8>().is_ok_and(|number| number >= 2).then_some(kind)
}

/// The kind of identifier in an attribute or a fact of this name.
pub(crate) fn identifier_kind(name: &str) -> Option<IdentifierKind> {
    IDENTIFIER_NAMES
        .into_iter()
        .find(|(_, known)| *known == name)
        .map(|(kind, _)| kind)
        .or_else(|| further_identifier(name))
}

/// A session's identifiers before a command that may change them.
pub(crate) enum Watched {
    Claims(Box<WatchedClaims>),
    V6(Box<WatchedV6>),
}

/// The session whose identifiers the command can change. Messages change none.
fn affected_by(command: &Command) -> Option<SessionId> {
    match command {
        Command::Import { session, change, .. } if matches!(**change, ImportChange::Customer { .. }) => Some(*session),
        Command::Customer { session, .. }
        | Command::Channel { session, .. }
        | Command::SetIdentity { session, .. }
        | Command::SetVisitorInfo { session, .. }
        | Command::Act { session, act: Act::Attribute { whose: Whose::Visitor, .. }, .. }
        | Command::BotAnswer { session, .. }
        | Command::BotTurn { session, .. }
        | Command::Merge { session, .. }
        | Command::Erase { session, .. }
        | Command::Expire { session, .. }
        | Command::DeliverMail { message: Mail::Merged { session, .. } | Mail::MergeErased { session, .. }, .. }
        | Command::DeliverMail { message: Mail::Unmerged { session, .. } | Mail::DropCopies { session, .. }, .. }
        | Command::DeliverMail { message: Mail::Ticket { session, .. }, .. } => Some(*session),
        _ => None,
    }
}

impl Shard {
    pub(crate) fn watch_identifiers(&self, rows: &dyn Rows, command: &Command) -> Result<Option<Watched>, ApplyError> {
        let Some(session) = affected_by(command).filter(|_| self.work.has(OldFeature::Directory)) else {
            return Ok(None);
        };
        Ok(Some(if self.work.has(Feature::Claims) {
            Watched::Claims(Box::new(self.watch_claims(rows, session, command)?))
        } else {
            Watched::V6(Box::new(self.watch_v6(rows, session, command)?))
        }))
    }

    /// Mails the identifiers if the command has changed them.
    pub(crate) fn report_changed(
        &mut self,
        rows: &dyn Rows,
        watched: Watched,
        reply: &Reply,
    ) -> Result<(), ApplyError> {
        match watched {
            Watched::Claims(watched) => self.follow_claims(rows, *watched, reply),
            Watched::V6(watched) => self.report_changed_v6(rows, *watched, reply),
        }
    }

    /// Has every session report again if the shard is about to reach version 7.
    pub(crate) fn begin_claims_scan(&mut self, rows: &dyn Rows, version: u16) -> Result<(), ApplyError> {
        let is_upgrade = !self.work.has(Feature::Claims) && Feature::Claims.is_in(version);
        if is_upgrade && self.directory.get(rows, Key::SCAN)?.is_some() {
            self.directory.put(Key::SCAN, None);
        }
        Ok(())
    }

    /// Applies `Command::ReportIdentifiers`.
    pub(crate) fn report_identifiers(
        &mut self,
        rows: &dyn Rows,
        sessions: &[SessionId],
        next: Option<SessionId>,
    ) -> Result<Reply, ApplyError> {
        let has_claims = self.work.has(Feature::Claims);
        // A page that was read before the scan restarted must not move its cursor.
        let is_stale = has_claims
            && self.directory.get(rows, Key::SCAN)?.is_none()
            && self.next_sessions(rows, None)?.first() != sessions.first();
        for id in sessions.iter().take(REPORTS_PER_COMMAND_MAX) {
            // An open conversation reports even without identifiers, so that the desk gives it a number.
            let is_open = self.with_session(rows, *id, |session| session.standing() != Standing::Closed)? == Some(true);
            if has_claims {
                self.report_claims(rows, *id, is_open)?;
            } else {
                self.report_v6(rows, *id, is_open)?;
            }
            self.report_participants(rows, *id)?;
            self.convert_email_settings(rows, *id)?;
            let mail = |session: &Session| {
                let thread = session.link.thread()?;
                Some(Mail::Thread {
                    site: session.site,
                    session: *id,
                    parent: thread.parent,
                    pins: thread.pins.clone(),
                    is_filtered: thread.filtered.is_some(),
                })
            };
            if let Some(mail) = self.with_session(rows, *id, mail)?.flatten() {
                self.work.mail(mail);
            }
        }
        if !is_stale {
            self.directory.put(Key::SCAN, Some(DirectoryRow::Scan(next)));
        }
        Ok(Reply::Done)
    }

    /// Whether the sessions from before an upgrade or a restore have all reported their identifiers.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn is_directory_scanned(&self, rows: &dyn Rows) -> Result<bool, ApplyError> {
        Ok(self.directory.get(rows, Key::SCAN)? == Some(DirectoryRow::Scan(None)))
    }

    /// The next command that enters the sessions from before an upgrade or a restore into their directories, or `None`
    /// if there is nothing to do.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn next_identifier_report(&self, rows: &dyn Rows) -> Result<Option<Command>, ApplyError> {
        let after = match self.directory.get(rows, Key::SCAN)? {
            _ if !self.work.has(OldFeature::Directory) => return Ok(None),
            Some(DirectoryRow::Scan(None)) => return Ok(None),
            Some(DirectoryRow::Scan(after)) => after,
            _ => None,
        };
        let page = self.find_sessions(rows, after, REPORTS_PER_COMMAND_MAX, |_| true)?;
        let sessions = page.sessions.iter().map(|summary| summary.session).collect();
        Ok(Some(Command::ReportIdentifiers { sessions, next: page.next }))
    }
}
