//! Lists a session's claims, and records the basis of each. The values stay in its attributes, facts, identity and link.
//! Invariant: writing the same value again never lowers its basis, unless an earlier token had given that.

use crate::apply::{Shard, Work};
use crate::directory::{IDENTIFIER_NAMES, further_identifier};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::identity::merge::EMAIL;
use crate::session::identity::sign_in::LinkedDetail;
use crate::session::{self, Session};
use crate::state::cache::DirtyState;
use crate::state::keys;
use crate::state::rows::{self, Changes, Rows};
use crate::state::state_hash::Note;
use bincode::{Decode, Encode};
use proto::ids::{SessionId, SiteId};
use proto::log::command::Party;
use proto::model::action::{Act, Whose};
use proto::model::claim::{Basis, Claim, DMARC_FACT, DMARC_FAILED};
use proto::model::directory::IdentifierKind;
use proto::model::thread::Verification;
use std::collections::{BTreeMap, BTreeSet};

/// A user's earlier addresses are kept in the attributes from `email_2` to this number.
const FURTHER_NUMBER_MAX: u8 = 9;

/// Added in version 7.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ClaimsRow {
    /// By the name of the attribute that holds the identifier.
    pub attributes: BTreeMap<String, Recorded>,
    /// The names of the facts that are form answers.
    pub answers: BTreeSet<String>,
    /// When the visitor typed their address, in milliseconds since 1970.
    pub typed_ms: u64,
    /// The details of the chats that were merged into the session, newest first.
    pub linked: Vec<LinkedDetail>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Recorded {
    pub basis: Basis,
    /// Milliseconds since 1970.
    pub at_ms: u64,
    /// Whether the basis is that of an earlier token. The next token with this value replaces it.
    pub is_from_token: bool,
}

impl Recorded {
    /// Whether staff or the API entered the value. It then links whatever tokens follow.
    fn is_entry(self) -> bool {
        self.basis.links() && !self.is_from_token
    }
}

proto::frozen!(ClaimsRow = 187,);

/// Who writes identifiers with a command.
pub(crate) struct Writer {
    pub basis: Basis,
    /// The attributes that the command names. They count as written even if they had these values before.
    pub entered: Vec<(String, String)>,
    /// Whether the values are those of the user's account on the site. Any other new address is a correction.
    pub is_account: bool,
}

/// The origins of a session's identifiers and facts, in a separate row.
#[derive(Default)]
pub(crate) struct Origins {
    /// Boxed and optional, because most sessions have none.
    row: Option<Box<ClaimsRow>>,
    dirty_state: DirtyState,
}

impl Origins {
    pub(crate) fn load(rows: &dyn Rows, id: SessionId) -> Result<Origins, ApplyError> {
        let row: Option<ClaimsRow> = rows::read(rows, "claims", &keys::claims(id))?;
        Ok(Origins { row: row.map(Box::new), dirty_state: DirtyState::Clean })
    }

    pub(crate) fn save(&mut self, id: SessionId, out: &mut Changes) {
        if self.dirty_state.begin() {
            out.push((keys::claims(id), self.row.as_deref().map(proto::codec::encode)));
        }
    }

    pub(crate) fn saved(&mut self, written: bool) {
        self.dirty_state.end(written);
    }

    pub(crate) fn bytes(&self) -> usize {
        let Some(row) = &self.row else { return 0 };
        let linked: usize = row.linked.iter().map(|linked| 128 + linked.value.len()).sum();
        size_of::<ClaimsRow>() + 64 * (row.attributes.len() + row.answers.len()) + linked
    }

    pub(crate) fn linked_details(&self) -> &[LinkedDetail] {
        self.row.as_ref().map_or(&[], |row| row.linked.as_slice())
    }

    pub(crate) fn get(&self) -> ClaimsRow {
        self.row.as_deref().cloned().unwrap_or_default()
    }

    /// An empty row is deleted.
    pub(crate) fn set(&mut self, row: ClaimsRow) {
        let row = (row != ClaimsRow::default()).then(|| Box::new(row));
        if row != self.row {
            self.row = row;
            self.dirty_state.touch();
        }
    }

    pub(crate) fn forget(&mut self) {
        self.set(ClaimsRow::default());
    }

    pub(in crate::session) fn is_answer(&self, name: &str) -> bool {
        self.row.as_ref().is_some_and(|row| row.answers.contains(name))
    }

    fn recorded(&self, name: &str) -> Recorded {
        let recorded = self.row.as_ref().and_then(|row| row.attributes.get(name));
        recorded.copied().unwrap_or(Recorded { basis: Basis::Unrecorded, at_ms: 0, is_from_token: false })
    }
}

impl Shard {
    /// Applies `CustomerChange::AnsweredFrom`. The address discloses nothing, because the chat's visitor is anonymous.
    pub(in crate::session) fn record_answer_from(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        address: &str,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let held = session::hold(&mut self.sessions, rows, id, work.tick)?;
        let Some(mut guard) = held.filter(|session| session.site == site) else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let is_confirmed = |claim: &Claim| {
            claim.attribute.as_deref() == Some(EMAIL) && claim.basis == Basis::Confirmed && claim.is_address(address)
        };
        if guard.is_anonymous() && guard.claims().iter().any(is_confirmed) {
            let mut row = guard.origins.get();
            let basis = Basis::Sender(Verification::Unknown);
            row.attributes.insert(EMAIL.to_owned(), Recorded { basis, ..guard.origins.recorded(EMAIL) });
            work.journal.note_bytes(Note::Identity, u64::from(site.0), &proto::codec::encode_bare(&row));
            guard.change().origins.set(row);
        }
        Ok(Reply::Done)
    }
}

impl Session {
    /// Whether neither the site nor a channel has said who the visitor is.
    pub(crate) fn is_anonymous(&self) -> bool {
        self.proofs.is_empty() && self.link.get().is_none() && self.attribute("user").is_none()
    }

    pub(crate) fn is_on_channel(&self) -> bool {
        !self.about.channel.is_visitor_selectable() && self.link.get().is_some()
    }

    pub(crate) fn fact(&self, name: &str) -> Option<&str> {
        let fact = self.about.facts.iter().find(|(fact, _)| fact == name);
        fact.map(|(_, value)| value.as_str()).filter(|value| !value.is_empty())
    }

    /// For each kind: the attributes, then what a token or a channel vouches for, then what the visitor typed. A
    /// token's address counts only while it is the attribute `email`, which agents see and can change.
    pub(crate) fn claims(&self) -> Vec<Claim> {
        let mut claims: Vec<Claim> = Vec::new();
        for (kind, name) in IDENTIFIER_NAMES {
            let mut vouched = self.vouched_claim(kind, name);
            let own = self.attributes.iter().filter(|row| row.whose == Whose::Visitor);
            for row in own.filter(|row| row.name == name || further_identifier(&row.name) == Some(kind)) {
                let Recorded { mut basis, at_ms, is_from_token } = self.origins.recorded(&row.name);
                if let Some(original) = vouched.take_if(|claim| row.name == name && is_same(claim, &row.value))
                    && (is_from_token || basis == Basis::Unrecorded || original.basis.strength() >= basis.strength())
                {
                    basis = original.basis;
                }
                claims.push(Claim { kind, text: row.value.clone(), basis, attribute: Some(row.name.clone()), at_ms });
            }
            vouched.take_if(|claim| kind == IdentifierKind::Email && matches!(claim.basis, Basis::Site { .. }));
            let typed = self.fact(name).filter(|text| vouched.as_ref().is_none_or(|claim| claim.text != *text));
            claims.extend(vouched);
            if let Some(text) = typed.filter(|_| kind != IdentifierKind::User && self.attribute(name).is_none()) {
                let row = self.origins.row.as_ref().filter(|_| kind == IdentifierKind::Email);
                let at_ms = row.map_or(0, |row| row.typed_ms);
                claims.push(Claim { kind, text: text.to_owned(), basis: Basis::Typed, attribute: None, at_ms });
            }
        }
        claims
    }

    /// The identifier in the session's token, or the one from which its sender writes.
    fn vouched_claim(&self, kind: IdentifierKind, name: &str) -> Option<Claim> {
        let (text, basis) = match (kind, self.about.channel.name()) {
            (IdentifierKind::Email, "email") | (IdentifierKind::Phone, "whatsapp") if self.is_on_channel() => {
                (self.fact(name)?.to_owned(), self.sender_basis())
            }
            (IdentifierKind::User, _) => (self.signed_identity()?.user().to_owned(), Basis::Site { is_verified: true }),
            (IdentifierKind::Email, _) => (self.identity.signed_email()?.to_owned(), self.token_basis()),
            (IdentifierKind::Phone, _) => return None,
        };
        Some(Claim { kind, text, basis, attribute: None, at_ms: 0 })
    }

    pub(in crate::session) fn token_basis(&self) -> Basis {
        Basis::Site { is_verified: self.identity.is_email_verified() }
    }

    /// One forged email does not take a sender away from their customer.
    fn sender_basis(&self) -> Basis {
        Basis::Sender(match self.sender_verification() {
            _ if self.fact(DMARC_FACT) == Some(DMARC_FAILED) => Verification::Failed,
            Verification::Failed if self.link.thread().is_none() => Verification::Unknown,
            verification => verification,
        })
    }

    /// The row after a command of this writer. `before` are the claims before that command.
    pub(crate) fn origins_after(&self, writer: &Writer, before: &[Claim], now_ms: u64) -> ClaimsRow {
        let mut row = self.origins.get();
        let claims = self.claims();
        row.attributes.retain(|name, _| self.attribute(name).is_some());
        row.answers.retain(|name| self.fact(name).is_some());
        let written = Recorded { basis: writer.basis, at_ms: now_ms, is_from_token: false };
        for claim in &claims {
            let Some(name) = &claim.attribute else { continue };
            let old = before.iter().find(|old| old.attribute == claim.attribute && is_same(old, &claim.text));
            let is_entered = writer.entered.iter().any(|(known, value)| known == name && *value == claim.text);
            let is_copy = || self.vouched_claim(claim.kind, name).is_some_and(|one| is_same(&one, &claim.text));
            let known = self.origins.recorded(name);
            let recorded = match old {
                None => written,
                Some(_) if is_entered && outranks(writer.basis, known) => written,
                // A later token without this address leaves the copy as it was.
                Some(old) if old.basis != claim.basis && !known.is_entry() && !is_copy() => {
                    Recorded { basis: old.basis, at_ms: old.at_ms, is_from_token: true }
                }
                Some(_) => continue,
            };
            row.attributes.insert(name.clone(), recorded);
        }
        let is_typed = |claim: &&Claim| claim.kind == IdentifierKind::Email && claim.basis == Basis::Typed;
        match claims.iter().find(is_typed) {
            Some(typed) if before.iter().filter(is_typed).any(|old| old.is_address(&typed.text)) => {}
            Some(_) => row.typed_ms = now_ms,
            None => row.typed_ms = 0,
        }
        row
    }

    /// The main address among `before` that the user's account has just replaced, if it links, with the attribute in
    /// which to keep it. An unrecorded one may link, which only the directory knows.
    pub(crate) fn replaced_address<'a>(&self, writer: &Writer, before: &'a [Claim]) -> Option<(String, &'a Claim)> {
        let current = self.attribute(EMAIL).filter(|_| writer.is_account)?;
        let earlier = before.iter().find(|claim| claim.attribute.as_deref() == Some(EMAIL))?;
        if earlier.is_address(current) || !(earlier.basis.links() || earlier.basis == Basis::Unrecorded) {
            return None;
        }
        let mut names = (2..=FURTHER_NUMBER_MAX).map(|number| format!("{EMAIL}_{number}"));
        let same = names.clone().find(|name| self.attribute(name).is_some_and(|value| earlier.is_address(value)));
        let name = same.or_else(|| names.find(|name| self.attribute(name).is_none()))?;
        self.check_attribute(Whose::Visitor, &name, Some(earlier.text.as_str())).is_none().then_some((name, earlier))
    }

    /// Stores the result of [`Session::replaced_address`], and adds its origin to `row`.
    pub(crate) fn keep_address(&mut self, work: &mut Work, name: String, earlier: &Claim, row: &mut ClaimsRow) {
        if self.attribute(&name).is_none() {
            let value = Some(earlier.text.clone());
            self.set_attribute(Whose::Visitor, name.clone(), value.clone());
            let act = Act::Attribute { whose: Whose::Visitor, name: name.clone(), value };
            self.log_act(self.id, work, Party::System, act);
        }
        if !self.origins.recorded(&name).basis.links() {
            row.attributes.insert(name, Recorded { basis: earlier.basis, at_ms: earlier.at_ms, is_from_token: false });
        }
    }
}

fn is_same(claim: &Claim, text: &str) -> bool {
    claim.text == text || claim.is_address(text)
}

/// A teammate who enters an address again renews it, so that it corrects what was typed in the meantime.
fn outranks(new: Basis, old: Recorded) -> bool {
    new.strength() > old.basis.strength()
        || (new.links() && (matches!(old.basis, Basis::Agent | Basis::Sender(_)) || old.is_from_token))
}
