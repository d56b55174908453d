//! Derives a session's identifiers, and mails them to the directory when they change, so that chat never waits for it.
//! Invariant: nothing that a visitor can type is reported as trusted.

use super::store::{DirectoryRow, Key};
use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::limits::REPORTS_PER_COMMAND_MAX;
use crate::outcome::{ApplyError, Reply};
use crate::session::merge::EMAIL;
use crate::session::{Session, customer, import};
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, DetailName, Mail, Party};
use proto::model::action::{Act, Whose};
use proto::model::customer::CustomerChange;
use proto::model::directory::{Identifier, IdentifierKind, Identifiers, Source};
use proto::model::import::ImportChange;
use proto::model::ticket_move::AddressChange;
use proto::peer::search::Standing;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// The device name of what the REST API writes. An API key's device name starts with it.
pub const REST_DEVICE: &str = "rest";

/// The names of the attributes and facts that hold identifiers.
const NAMES: [(IdentifierKind, &str); 3] =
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

/// The kind of identifier in an attribute or a fact of this name.
pub(crate) fn identifier_kind(name: &str) -> Option<IdentifierKind> {
    NAMES.into_iter().find(|(_, known)| *known == name).map(|(kind, _)| kind).or_else(|| further_identifier(name))
}

/// An identifier, and the name that it is stored under. A fact that a visitor can type has no name.
type Held = (Option<String>, Identifier);

/// A session's email address.
#[derive(PartialEq, Eq)]
struct Address {
    /// In lower case.
    text: String,
    /// False if only the visitor's page has reported it.
    is_confirmed: bool,
}

/// What a command does to a session's identifiers.
#[derive(Default)]
struct Edit {
    /// The names and values of the attributes that an agent, an API key or an import sets.
    entered: Vec<(String, String)>,
    /// Whether an API key or an import sets them.
    is_by_site: bool,
    /// The identifiers that lose their trust, although the session still has a copy.
    revoked: Vec<u128>,
}

impl Edit {
    fn of(command: &Command) -> Edit {
        let pair = |name: &String, value: &Option<String>| Some((name.clone(), value.clone()?));
        let (by, entered) = match command {
            Command::Customer { change, .. } => match &**change {
                CustomerChange::Set { by, values, .. } | CustomerChange::SetShared { by, values } => {
                    (*by, values.iter().filter_map(|(name, value)| pair(name, value)).collect())
                }
                _ => return Edit::default(),
            },
            Command::Import { change, .. } => match &**change {
                ImportChange::Customer { details, is_verified: true, .. } => (Party::System, details.clone()),
                _ => return Edit::default(),
            },
            // Other devices store what a visitor typed, such as an address that they confirmed.
            Command::Act { from, device, act: Act::Attribute { name, value, .. }, .. }
                if device.starts_with(REST_DEVICE) =>
            {
                (*from, Vec::from_iter(pair(name, value)))
            }
            _ => return Edit::default(),
        };
        Edit::by(by, entered)
    }

    fn by(by: Party, entered: Vec<(String, String)>) -> Edit {
        match by {
            Party::Agent(_) | Party::System => Edit { entered, is_by_site: by == Party::System, revoked: Vec::new() },
            Party::Visitor | Party::Bot(_) => Edit::default(),
        }
    }
}

impl Session {
    fn is_on_channel(&self) -> bool {
        !self.about.channel.is_visitor_selectable() && self.link.get().is_some()
    }

    fn email_address(&self) -> Option<Address> {
        let text = self.detail(EMAIL)?.trim_ascii().to_ascii_lowercase();
        Some(Address { text, is_confirmed: self.attribute(EMAIL).is_some() })
    }

    /// Whether no visitor has used this session, so that its own attributes come from the site.
    fn is_unused(&self) -> bool {
        self.tokens.is_empty() && self.about.facts.is_empty() && self.conversations == 0
    }

    /// Whether the identifier in this attribute is known to be the customer's. The directory remembers that for as long
    /// as the session reports the identifier, but never for an anonymous visitor.
    fn trusts(&self, edit: &Edit, (name, value): (&str, &str), hash: u128) -> bool {
        // A repeated import stores an address under the next free name.
        let is_name =
            |known: &str| known == name || (edit.is_by_site && identifier_kind(known) == identifier_kind(name));
        let is_entered = edit.entered.iter().any(|(known, entered)| is_name(known.as_str()) && entered == value);
        if further_identifier(name).is_some() || self.is_on_channel() {
            // An agent could otherwise link any two senders, which takes a supervisor.
            return is_entered && edit.is_by_site && name != "user";
        }
        let attribute = DetailName::Attribute(name.to_owned());
        let is_added = self.is_unused() && !self.inherited.contains(|known| *known == attribute);
        // An added customer's visitor ID is the hash of the identifier that they were added with.
        is_entered || is_added || hash == self.visitor.0
    }

    /// Lists an identifier once for each place that has it.
    fn held_identifiers(&self, edit: &Edit) -> Vec<Held> {
        let (is_channel, signed) = (self.is_on_channel(), self.signed_identity());
        let mut held: Vec<Held> = Vec::new();
        for (kind, name) in NAMES {
            let fact = self.about.facts.iter().find(|(fact, _)| fact == name).map(|(_, value)| value.as_str());
            let vouched = match (kind, self.about.channel.name()) {
                (IdentifierKind::Email, "email") | (IdentifierKind::Phone, "whatsapp") if is_channel => fact,
                _ => signed.as_ref().and_then(|signed| signed.get(name)),
            };
            let hash_of = |value: &str| identifier_hash(self.site, kind, value);
            let mut add = |place: Option<&str>, hash: u128, is_trusted: bool| {
                // A session has at most one user ID, and it is trusted.
                if kind != IdentifierKind::User || (is_trusted && held.is_empty()) {
                    held.push((place.map(str::to_owned), Identifier { kind, hash, is_trusted }));
                }
            };
            if let Some(hash) = vouched.and_then(hash_of) {
                add(Some(name), hash, true);
            }
            for row in self.attributes.iter().filter(|row| row.whose == Whose::Visitor) {
                let (place, value) = (row.name.as_str(), row.value.as_str());
                if (place == name || further_identifier(place) == Some(kind))
                    && let Some(hash) = hash_of(value)
                {
                    add(Some(place), hash, self.trusts(edit, (place, value), hash));
                }
            }
            if let Some(hash) = fact.filter(|_| self.attribute(name).is_none()).and_then(hash_of) {
                add(None, hash, false);
            }
        }
        held
    }

    /// The identifiers that have left a name, and remain only in copies that nobody trusted has entered. A copy whose
    /// event is expired or archived has an unknown origin, so it keeps no trust.
    fn revoked(&self, rows: &dyn Rows, id: SessionId, edit: &Edit, former: &[Held]) -> Result<Vec<u128>, ApplyError> {
        let (held, mut revoked) = (self.held_identifiers(edit), Vec::new());
        for (name, old) in former.iter().filter(|(name, _)| name.is_some()) {
            let copies: Vec<&Held> = held.iter().filter(|(_, one)| one.hash == old.hash).collect();
            if !copies.is_empty() && copies.iter().all(|(known, one)| known != name && !one.is_trusted) {
                revoked.push(old.hash);
            }
        }
        if revoked.is_empty() {
            return Ok(revoked);
        }
        let mut last_edits: BTreeMap<String, Edit> = BTreeMap::new();
        self.each_attribute_event(rows, id, |from, device, name, value| {
            if identifier_kind(name).is_some() {
                let is_entered =
                    device.starts_with(REST_DEVICE) || [customer::DEVICE, import::DEVICE].contains(&device);
                let entered = value.filter(|_| is_entered).map(|value| (name.to_owned(), value.to_owned()));
                last_edits.insert(name.to_owned(), Edit::by(from, Vec::from_iter(entered)));
            }
        })?;
        for (name, one) in &held {
            if let Some(name) = name.as_deref()
                && let (Some(last), Some(value)) = (last_edits.get(name), self.attribute(name))
                && self.trusts(last, (name, value), one.hash)
            {
                revoked.retain(|hash| *hash != one.hash);
            }
        }
        Ok(revoked)
    }

    fn identifiers(&self, edit: &Edit) -> Identifiers {
        // A thread's email address belongs to its parent session.
        if self.link.thread().is_some() || self.is_imported() {
            return Identifiers::default();
        }
        let (is_channel, is_unused, held) = (self.is_on_channel(), self.is_unused(), self.held_identifiers(edit));
        let mut list: Vec<Identifier> = Vec::new();
        for (_, one) in &held {
            match list.iter().position(|known| known.hash == one.hash) {
                Some(at) => list[at].is_trusted |= one.is_trusted,
                None => list.push(*one),
            }
        }
        list.retain(|one| !edit.revoked.contains(&one.hash));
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
    former: Vec<Held>,
    address: Option<Address>,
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
        | Command::DeliverMail { message: Mail::Merged { session, .. } | Mail::MergeErased { session, .. }, .. }
        | Command::DeliverMail { message: Mail::Ticket { session, .. }, .. } => Some(*session),
        _ => None,
    }
}

impl Shard {
    pub(crate) fn watch_identifiers(&self, rows: &dyn Rows, command: &Command) -> Result<Option<Watched>, ApplyError> {
        let Some(session) = affected_by(command).filter(|_| self.work.has(OldFeature::Directory)) else {
            return Ok(None);
        };
        let unedited = Edit::default();
        let read = |one: &Session| (one.identifiers(&unedited), one.held_identifiers(&unedited), one.email_address());
        let (before, former, address) = self.with_session(rows, session, read)?.unwrap_or_default();
        Ok(Some(Watched { session, before, former, address, edit: Edit::of(command) }))
    }

    /// Mails the identifiers if the command has changed them.
    pub(crate) fn report_changed(
        &mut self,
        rows: &dyn Rows,
        watched: Watched,
        reply: &Reply,
    ) -> Result<(), ApplyError> {
        let Watched { session, before, former, address, mut edit } = watched;
        if !matches!(reply, Reply::Done | Reply::Sent { dup: false, .. }) {
            edit.entered.clear();
        }
        let revoked = self.with_session(rows, session, |one| one.revoked(rows, session, &edit, &former))?;
        edit.revoked = revoked.transpose()?.unwrap_or_default();
        self.report_unless(rows, session, &edit, Some(&before))?;
        self.follow_address(rows, session, &edit, address)?;
        if edit.revoked.is_empty() {
            return Ok(());
        }
        // The first report left these out, so that the directory forgets their trust. The second lists them as typed.
        edit.revoked.clear();
        self.report_unless(rows, session, &edit, Some(&Identifiers::default()))
    }

    /// If the session's address is no longer `before`, its unread replies and its threads go to the new one.
    fn follow_address(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        edit: &Edit,
        before: Option<Address>,
    ) -> Result<(), ApplyError> {
        let typed = self.with_session(rows, id, Session::email_address)?.flatten().filter(|after| !after.is_confirmed);
        if typed.zip(before.as_ref()).is_some_and(|(typed, before)| typed.text != before.text) {
            return self.end_confirmation_request(rows, id);
        }
        let read = |session: &Session| {
            let after = session.email_address().filter(|after| after.is_confirmed && Some(after) != before.as_ref())?;
            Some((session.site, session.identifiers(edit), after))
        };
        let Some((site, identifiers, after)) = self.with_session(rows, id, read)?.flatten() else { return Ok(()) };
        let is_new = before.as_ref().is_none_or(|before| before.text != after.text);
        let replaced = before.as_ref().filter(|before| before.is_confirmed).map_or("", |before| &before.text);
        let is_by_agent = !edit.is_by_site && edit.entered.iter().any(|(name, _)| name == EMAIL);
        self.share_address(rows, id, None, replaced, is_by_agent)?;
        if let Some(before) = before.filter(|_| is_new) {
            self.report_address(site, id, &identifiers, AddressChange { before: before.text, after: after.text });
        }
        self.email_unread_replies(rows, id, is_new)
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
