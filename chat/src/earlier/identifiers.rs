//! Before version 7, no basis was recorded, so a session guesses from each command which of its identifiers to trust.
//! Invariant: nothing that a visitor can type is reported as trusted.

use crate::apply::Shard;
use crate::directory::{IDENTIFIER_NAMES, REST_DEVICE, further_identifier, identifier_hash, identifier_kind};
use crate::earlier::OldFeature;
use crate::outcome::{ApplyError, Reply};
use crate::session::Session;
use crate::session::identity::customer;
use crate::session::identity::merge::EMAIL;
use crate::session::log::import;
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, DetailName, Mail, Party};
use proto::model::action::{Act, Whose};
use proto::model::customer::CustomerChange;
use proto::model::directory::{Identifier, IdentifierKind, Identifiers, Source};
use proto::model::import::ImportChange;
use proto::model::ticket_move::AddressChange;
use std::collections::BTreeMap;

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
    fn email_address(&self) -> Option<Address> {
        let text = self.detail(EMAIL)?.trim_ascii().to_ascii_lowercase();
        Some(Address { text, is_confirmed: self.attribute(EMAIL).is_some() })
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
        is_entered || self.was_added_with(name, hash)
    }

    /// Whether the session itself shows that the site has entered this attribute, although no basis is recorded.
    pub(crate) fn was_added_with(&self, name: &str, hash: u128) -> bool {
        let attribute = DetailName::Attribute(name.to_owned());
        let is_added = self.is_unused() && !self.inherited.contains(|known| *known == attribute);
        // An added customer's visitor ID is the hash of the identifier that they were added with.
        further_identifier(name).is_none() && !self.is_on_channel() && (is_added || hash == self.visitor.0)
    }

    /// Lists an identifier once for each place that has it.
    fn held_identifiers(&self, edit: &Edit) -> Vec<Held> {
        let (is_channel, signed) = (self.is_on_channel(), self.signed_identity());
        let mut held: Vec<Held> = Vec::new();
        for (kind, name) in IDENTIFIER_NAMES {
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
        let held = self.held_identifiers(edit);
        let mut list: Vec<Identifier> = Vec::new();
        for (_, one) in &held {
            match list.iter().position(|known| known.hash == one.hash) {
                Some(at) => list[at].is_trusted |= one.is_trusted,
                None => list.push(*one),
            }
        }
        list.retain(|one| !edit.revoked.contains(&one.hash));
        Identifiers { source: self.source(&list), list, merged_into: self.merged_into }
    }
}

/// A session's identifiers before a command that may change them.
pub(crate) struct WatchedV6 {
    session: SessionId,
    before: Identifiers,
    former: Vec<Held>,
    address: Option<Address>,
    edit: Edit,
}

impl Shard {
    pub(crate) fn watch_v6(
        &self,
        rows: &dyn Rows,
        session: SessionId,
        command: &Command,
    ) -> Result<WatchedV6, ApplyError> {
        let unedited = Edit::default();
        let read = |one: &Session| (one.identifiers(&unedited), one.held_identifiers(&unedited), one.email_address());
        let (before, former, address) = self.with_session(rows, session, read)?.unwrap_or_default();
        Ok(WatchedV6 { session, before, former, address, edit: Edit::of(command) })
    }

    /// Reports the identifiers in a scan. Unless `is_needed`, a session without any stays silent.
    pub(crate) fn report_v6(&mut self, rows: &dyn Rows, id: SessionId, is_needed: bool) -> Result<(), ApplyError> {
        self.report_unless(rows, id, &Edit::default(), (!is_needed).then(Identifiers::default).as_ref())
    }

    /// Mails the identifiers if the command has changed them.
    pub(crate) fn report_changed_v6(
        &mut self,
        rows: &dyn Rows,
        watched: WatchedV6,
        reply: &Reply,
    ) -> Result<(), ApplyError> {
        let WatchedV6 { session, before, former, address, mut edit } = watched;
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

    /// Notifies the directory if the session is a user's. `identifiers` are those after the change.
    fn report_address(&mut self, site: SiteId, session: SessionId, identifiers: &Identifiers, change: AddressChange) {
        let hash = identifier_hash(site, IdentifierKind::Email, &change.after);
        let is_trusted = identifiers.list.iter().any(|one| Some(one.hash) == hash && one.is_trusted);
        if self.work.has(OldFeature::UserAddresses) && identifiers.source == Source::User && is_trusted {
            self.work.mail(Mail::Readdress { site, session, change: Box::new(change), next: SessionId(0) });
        }
    }
}

/// Combines a session's report with what the directory knows. A session cannot always tell how it began, or who entered
/// a value that it already had.
pub(crate) fn combined(known: &Identifiers, mut new: Identifiers) -> Identifiers {
    let is_guess = |source| matches!(source, Source::Added | Source::Anonymous);
    if is_guess(known.source) && is_guess(new.source) && !known.list.is_empty() && !new.list.is_empty() {
        new.source = known.source;
    }
    for one in &mut new.list {
        let was_trusted = known.list.contains(&Identifier { is_trusted: true, ..*one });
        one.is_trusted = (one.is_trusted || was_trusted) && new.source != Source::Anonymous;
    }
    if new.merged_into.is_some() {
        new.list.retain(|one| one.is_trusted);
    }
    new
}
