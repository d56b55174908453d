//! Lists a session's claims, and records the basis of each. The values stay in its attributes, facts, identity and link.
//! Invariant: writing the same value again never lowers its basis, unless an earlier token had given that.

use crate::directory::{IDENTIFIER_NAMES, further_identifier};
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::sign_in::LentDetail;
use crate::state::cache::DirtyState;
use crate::state::keys;
use crate::state::rows::{self, Changes, Rows};
use bincode::{Decode, Encode};
use proto::ids::SessionId;
use proto::model::action::Whose;
use proto::model::claim::{Basis, Claim, DMARC_FACT, DMARC_FAILED};
use proto::model::directory::IdentifierKind;
use proto::model::thread::Verification;
use std::collections::{BTreeMap, BTreeSet};

/// Added in version 7.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ClaimsRow {
    /// By the name of the attribute that holds the identifier.
    pub attributes: BTreeMap<String, Recorded>,
    /// The names of the facts that are form answers.
    pub answers: BTreeSet<String>,
    /// When the visitor typed their address, in milliseconds since 1970.
    pub typed_ms: u64,
    /// What the chats that were merged into the session lend to it, newest first.
    pub lent: Vec<LentDetail>,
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
        let lent: usize = row.lent.iter().map(|lent| 128 + lent.value.len()).sum();
        size_of::<ClaimsRow>() + 64 * (row.attributes.len() + row.answers.len()) + lent
    }

    pub(crate) fn lent(&self) -> &[LentDetail] {
        self.row.as_ref().map_or(&[], |row| row.lent.as_slice())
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

    pub(super) fn is_answer(&self, name: &str) -> bool {
        self.row.as_ref().is_some_and(|row| row.answers.contains(name))
    }

    fn recorded(&self, name: &str) -> Recorded {
        let recorded = self.row.as_ref().and_then(|row| row.attributes.get(name));
        recorded.copied().unwrap_or(Recorded { basis: Basis::Unrecorded, at_ms: 0, is_from_token: false })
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

    /// For each kind: the attributes, then what a token or a channel vouches for, then what the visitor typed.
    pub(crate) fn claims(&self) -> Vec<Claim> {
        let mut claims: Vec<Claim> = Vec::new();
        for (kind, name) in IDENTIFIER_NAMES {
            let mut vouched = self.vouched_claim(kind, name);
            let typed = self.fact(name).filter(|text| vouched.as_ref().is_none_or(|claim| claim.text != *text));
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

    pub(super) fn token_basis(&self) -> Basis {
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
}

fn is_same(claim: &Claim, text: &str) -> bool {
    claim.text == text || claim.is_address(text)
}

/// A teammate who enters an address again renews it, so that it corrects what was typed in the meantime.
fn outranks(new: Basis, old: Recorded) -> bool {
    new.strength() > old.basis.strength() || (new.links() && (old.basis == Basis::Agent || old.is_from_token))
}
