//! Derives a session's identifiers, and mails them to the directory when they change, so that chat never waits for it.
//! Invariant: nothing that a visitor can type is reported as trusted.

use super::store::{DirectoryRow, Key};
use crate::apply::Shard;
use crate::limits::REPORTS_PER_COMMAND_MAX;
use crate::outcome::{ApplyError, Reply};
use crate::session::Session;
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Mail, Party};
use proto::model::action::{Act, Whose};
use proto::model::customer::CustomerChange;
use proto::model::directory::{DIRECTORY_SINCE, Identifier, IdentifierKind, Identifiers, Source};
use proto::model::import::ImportChange;
use proto::peer::search::Standing;
use sha2::{Digest, Sha256};

/// The names of the attributes and facts that hold identifiers.
pub(super) const NAMES: [(IdentifierKind, &str); 3] =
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
    let (kind, _) = NAMES.into_iter().find(|(kind, known)| *known == base && *kind != IdentifierKind::User)?;
    number.parse::<u8>().is_ok_and(|number| number >= 2).then_some(kind)
}

/// What a command does to a session's identifiers.
#[derive(Default)]
struct Edit {
    /// The main identifiers that an agent or an API key sets.
    entered: Vec<IdentifierKind>,
    /// The further ones that an import or an API key sets. An agent's are not trusted, because they would link any two
    /// senders, which takes a supervisor.
    further: Vec<u128>,
    /// The main ones before the command.
    former: Vec<Identifier>,
    /// Those that an attribute or the identity proof held before the command.
    stored: Vec<u128>,
}

impl Session {
    fn is_on_channel(&self) -> bool {
        !self.about.channel.is_visitor_selectable() && self.link.get().is_some()
    }

    /// Whether no visitor has used this session, so that all its attributes come from the site.
    fn is_unused(&self) -> bool {
        self.tokens.is_empty() && self.about.facts.is_empty() && self.conversations == 0
    }

    fn main_identifiers(&self, entered: &[IdentifierKind]) -> Vec<Identifier> {
        let (is_channel, is_unused, signed) = (self.is_on_channel(), self.is_unused(), self.signed_identity());
        let mut list: Vec<Identifier> = Vec::new();
        for (kind, name) in NAMES {
            let fact = self.about.facts.iter().find(|(fact, _)| fact == name).map(|(_, value)| value.as_str());
            let vouched = match (kind, self.about.channel.name()) {
                (IdentifierKind::Email, "email") | (IdentifierKind::Phone, "whatsapp") if is_channel => fact,
                _ => signed.as_ref().and_then(|signed| signed.get(name)),
            };
            let (attribute, is_user) = (self.attribute(name), kind == IdentifierKind::User);
            let shown = if is_user { attribute.filter(|_| vouched.is_none()) } else { attribute.or(fact) };
            let is_entered = attribute.is_some() && !is_channel && (is_unused || entered.contains(&kind));
            for (value, is_trusted) in [(vouched, true), (shown, is_entered)] {
                let Some(hash) = value.and_then(|value| identifier_hash(self.site, kind, value)) else { continue };
                // An added customer's visitor ID is the hash of the identifier that they were added with.
                let is_trusted = is_trusted || (hash == self.visitor.0 && !is_channel);
                if (is_trusted || !is_user) && list.iter().all(|known| known.hash != hash) {
                    list.push(Identifier { kind, hash, is_trusted });
                }
            }
        }
        list
    }

    /// The identifiers in the attributes and the identity proof, as opposed to the facts, which a visitor can type.
    /// Each is listed once for every name that has it.
    fn stored_identifiers(&self) -> Vec<u128> {
        let (signed, mut hashes) = (self.signed_identity(), Vec::new());
        for (kind, name) in NAMES {
            let values = [self.attribute(name), signed.as_ref().and_then(|signed| signed.get(name))];
            hashes.extend(values.into_iter().flatten().filter_map(|value| identifier_hash(self.site, kind, value)));
        }
        hashes.dedup();
        let rows = self.attributes.iter().filter(|row| row.whose == Whose::Visitor);
        hashes.extend(rows.filter_map(|row| identifier_hash(self.site, further_identifier(&row.name)?, &row.value)));
        hashes
    }

    fn identifiers(&self, edit: &Edit) -> Identifiers {
        // A thread's email address belongs to its parent session.
        if self.link.thread().is_some() || self.is_imported() {
            return Identifiers::default();
        }
        let (is_channel, is_unused) = (self.is_on_channel(), self.is_unused());
        let mut list = self.main_identifiers(&edit.entered);
        for row in self.attributes.iter().filter(|row| row.whose == Whose::Visitor) {
            if let Some(kind) = further_identifier(&row.name)
                && let Some(hash) = identifier_hash(self.site, kind, &row.value)
                && list.iter().all(|known| known.hash != hash)
            {
                let is_trusted = is_unused && !is_channel && edit.further.contains(&hash);
                // A replaced main identifier is left out once, or the directory would keep trusting it.
                if is_trusted || edit.former.iter().all(|former| former.hash != hash) {
                    list.push(Identifier { kind, hash, is_trusted });
                }
            }
        }
        if !edit.stored.is_empty() {
            // A removed identifier that a visitor or a bot has also entered is left out once, for the same reason.
            let stored = self.stored_identifiers();
            let count = |hashes: &[u128], wanted: u128| hashes.iter().filter(|hash| **hash == wanted).count();
            list.retain(|one| one.is_trusted || count(&stored, one.hash) >= count(&edit.stored, one.hash));
        }
        let source = match () {
            () if list.iter().any(|one| one.kind == IdentifierKind::User) => Source::User,
            () if is_channel => Source::Channel,
            () if list.iter().any(|one| is_unused || one.hash == self.visitor.0) => Source::Added,
            () => Source::Anonymous,
        };
        Identifiers { source, list, merged_into: self.merged_into }
    }
}

/// A session's identifiers before a command that may change them.
pub(crate) struct Watched {
    session: SessionId,
    before: Identifiers,
    edit: Edit,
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
        | Command::DeliverMail { message: Mail::Merged { session, .. } | Mail::MergeErased { session, .. }, .. } => {
            Some(*session)
        }
        _ => None,
    }
}

impl Shard {
    pub(crate) fn watch_identifiers(&self, rows: &dyn Rows, command: &Command) -> Result<Option<Watched>, ApplyError> {
        let Some(session) = affected_by(command).filter(|_| self.work.version >= DIRECTORY_SINCE) else {
            return Ok(None);
        };
        let read = |session: &Session| {
            let (former, stored) = (session.main_identifiers(&[]), session.stored_identifiers());
            (session.identifiers(&Edit::default()), Edit { former, stored, ..Edit::default() })
        };
        let (before, mut edit) = self.with_session(rows, session, read)?.unwrap_or_default();
        let further = |site: SiteId, name: &str, value: &str| identifier_hash(site, further_identifier(name)?, value);
        if let Command::Customer { site, change, .. } = command
            && let CustomerChange::Set { by: by @ (Party::Agent(_) | Party::System), values, .. } = &**change
        {
            let is_set = |name: &str| values.iter().any(|(known, _)| known == name);
            edit.entered.extend(NAMES.into_iter().filter(|(_, name)| is_set(name)).map(|(kind, _)| kind));
            let trusted = values.iter().filter(|_| *by == Party::System);
            edit.further.extend(trusted.filter_map(|(name, value)| further(*site, name, value.as_deref()?)));
        } else if let Command::Import { site, change, .. } = command
            && let ImportChange::Customer { details, .. } = &**change
        {
            edit.further.extend(details.iter().filter_map(|(name, value)| further(*site, name, value)));
        }
        Ok(Some(Watched { session, before, edit }))
    }

    /// Mails the identifiers if the command has changed them.
    pub(crate) fn report_changed(
        &mut self,
        rows: &dyn Rows,
        watched: Watched,
        reply: &Reply,
    ) -> Result<(), ApplyError> {
        let Watched { session, before, edit } = watched;
        let edit = if *reply == Reply::Done { edit } else { Edit { entered: Vec::new(), further: Vec::new(), ..edit } };
        self.report_unless(rows, session, &edit, Some(&before))
    }

    fn report_unless(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        edit: &Edit,
        known: Option<&Identifiers>,
    ) -> Result<(), ApplyError> {
        let read = |session: &Session| (session.site, session.identifiers(edit), session.is_forgotten());
        if let Some((site, new, is_erased)) =
            self.with_session(rows, id, read)?.filter(|(_, new, _)| Some(new) != known)
        {
            let identifiers = (!is_erased || new.merged_into.is_some()).then(|| Box::new(new));
            self.work.mail(Mail::Identifiers { site, session: id, identifiers });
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
        for id in sessions.iter().take(REPORTS_PER_COMMAND_MAX) {
            // An open conversation reports even without identifiers, so that the desk gives it a number.
            let is_open = self.with_session(rows, *id, |session| session.standing() != Standing::Closed)? == Some(true);
            self.report_unless(rows, *id, &Edit::default(), (!is_open).then(Identifiers::default).as_ref())?;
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
        self.directory.put(Key::SCAN, Some(DirectoryRow::Scan(next)));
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
            _ if self.work.version < DIRECTORY_SINCE => return Ok(None),
            Some(DirectoryRow::Scan(None)) => return Ok(None),
            Some(DirectoryRow::Scan(after)) => after,
            _ => None,
        };
        let page = self.find_sessions(rows, after, REPORTS_PER_COMMAND_MAX, |_| true)?;
        let sessions = page.sessions.iter().map(|summary| summary.session).collect();
        Ok(Some(Command::ReportIdentifiers { sessions, next: page.next }))
    }
}
