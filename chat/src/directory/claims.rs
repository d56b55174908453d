//! Records the basis of the identifiers that a command writes, and reports a session's claims to the directory.
//! Invariant: only `Basis::links` makes an identifier trusted. An attribute from before version 7 keeps its trust.

use super::identifiers::{IDENTITY_DEVICE, REST_DEVICE, identifier_hash};
use crate::apply::Shard;
use crate::limits::MERGED_READ_MAX;
use crate::outcome::{ApplyError, Reply};
use crate::recipient::recipient;
use crate::session::identity::claims::Writer;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use crate::state::state_hash::Note;
use proto::ids::SessionId;
use proto::log::command::{Command, Mail, Party};
use proto::model::action::Act;
use proto::model::claim::{Basis, Claim, ClaimsReport};
use proto::model::customer::CustomerChange;
use proto::model::directory::{Identifier, IdentifierKind, Identifiers, Source};
use proto::model::import::ImportChange;
use proto::model::ticket_move::AddressChange;
use proto::testing::mutants::Mutant;

/// A session's claims before a command that may change them.
pub(crate) struct WatchedClaims {
    session: SessionId,
    claims: Vec<Claim>,
    report: ClaimsReport,
    writer: Writer,
}

impl Writer {
    fn of(command: &Command) -> Writer {
        let pair = |name: &String, value: &Option<String>| Some((name.clone(), value.clone()?));
        // That leaves the confirmation page, because bots, plug-ins and rules set only a conversation's attributes.
        let mut writer = Writer { basis: Basis::Confirmed, entered: Vec::new(), is_account: false };
        match command {
            Command::Customer { change, .. } => {
                if let CustomerChange::Set { by, values, .. } | CustomerChange::SetShared { by, values } = &**change {
                    writer.basis = basis_of(*by, REST_DEVICE);
                    writer.entered = values.iter().filter_map(|(name, value)| pair(name, value)).collect();
                    writer.is_account = writer.entered.iter().any(|(name, _)| name == "user");
                }
            }
            Command::Import { change, .. } => {
                if let ImportChange::Customer { details, is_verified, .. } = &**change {
                    writer.basis = if *is_verified { Basis::Site { is_verified: true } } else { Basis::Typed };
                    writer.entered.clone_from(details);
                }
            }
            Command::Act { from, device, act: Act::Attribute { name, value, .. }, .. } => {
                writer.basis = basis_of(*from, device);
                writer.entered.extend(pair(name, value));
                // Only a token writes this basis.
                writer.is_account = writer.basis == Basis::Site { is_verified: false };
            }
            _ => {}
        }
        writer
    }
}

fn basis_of(by: Party, device: &str) -> Basis {
    match by {
        Party::Agent(_) => Basis::Agent,
        Party::System if device.starts_with(REST_DEVICE) => Basis::Site { is_verified: true },
        // The copy is verified for as long as the token is.
        Party::System if device == IDENTITY_DEVICE => Basis::Site { is_verified: false },
        Party::System | Party::Visitor | Party::Bot(_) => Basis::Confirmed,
    }
}

impl Shard {
    pub(super) fn watch_claims(
        &self,
        rows: &dyn Rows,
        session: SessionId,
        command: &Command,
    ) -> Result<WatchedClaims, ApplyError> {
        let read = |one: &Session| {
            let claims = one.claims();
            (one.claims_report(&claims), claims)
        };
        let (report, claims) = self.with_session(rows, session, read)?.unwrap_or_default();
        Ok(WatchedClaims { session, claims, report, writer: Writer::of(command) })
    }

    /// Records what the command has written, and notifies whoever depends on a claim that has changed.
    pub(super) fn follow_claims(
        &mut self,
        rows: &dyn Rows,
        watched: WatchedClaims,
        reply: &Reply,
    ) -> Result<(), ApplyError> {
        let WatchedClaims { session: id, claims: before, report: known, mut writer } = watched;
        if !matches!(reply, Reply::Done | Reply::Sent { dup: false, .. }) {
            writer.entered.clear();
        }
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let mut origins = guard.origins_after(&writer, &before, work.clock_ms);
        if let Some((name, earlier)) = guard.replaced_address(&writer, &before) {
            guard.change().keep_address(work, name, earlier, &mut origins);
        }
        if origins != guard.origins.get() {
            work.journal.note_bytes(Note::Identity, u64::from(guard.site.0), &proto::codec::encode_bare(&origins));
            guard.change().origins.set(origins);
        }
        let claims = guard.claims();
        let mut report = guard.claims_report(&claims);
        let is_address = |claim: &&Claim| claim.kind == IdentifierKind::Email;
        let is_readdressed = !claims.iter().filter(is_address).eq(before.iter().filter(is_address));
        let is_relinked = guard.merged_into != known.identifiers.merged_into;
        let former = recipient(&before, false, &[]);
        let mut mails = Vec::new();
        if is_readdressed {
            mails.extend(guard.readdress_mail(&report.identifiers, former.as_ref(), &claims));
            // The directory does not know most of the chats from before a sign-in.
            let chats = guard.merged.iter().rev().take(MERGED_READ_MAX).chain(&guard.merged_into);
            mails.extend(chats.filter(|_| !Mutant::RecheckLost.is_on()).map(|chat| Mail::Recheck { session: *chat }));
        }
        if report != known || (is_readdressed && report != ClaimsReport::default()) {
            report.unmerged_from = known.identifiers.merged_into.filter(|_| guard.merged_into.is_none());
            mails.insert(0, guard.report_mail(report));
        }
        drop(guard);
        mails.into_iter().for_each(|mail| work.mail(mail));
        if is_readdressed {
            self.on_address_changed(rows, id, former.map(|claim| claim.text))?;
        } else if is_relinked {
            self.recheck(rows, id)?;
        }
        Ok(())
    }

    /// Reports the claims in a scan. Unless `is_needed`, a session without any stays silent.
    pub(super) fn report_claims(&mut self, rows: &dyn Rows, id: SessionId, is_needed: bool) -> Result<(), ApplyError> {
        // Release 0.5.0 left an anonymous visitor's copied name behind if it erased them after an eviction.
        if let Some(mut guard) = session::hold(&mut self.sessions, rows, id, self.work.tick)?
            && guard.is_forgotten()
            && guard.customer_name().is_some()
        {
            guard.change().forget_customer();
        }
        let mails = |session: &Session| {
            let report = session.claims_report(&session.claims());
            let report = (is_needed || report != ClaimsReport::default()).then(|| session.report_mail(report));
            [report, session.copies_mail()]
        };
        for mail in self.with_session(rows, id, mails)?.into_iter().flatten().flatten() {
            self.work.mail(mail);
        }
        Ok(())
    }
}

impl Session {
    /// Whether no visitor has used this session, so that its own attributes come from the site.
    pub(crate) fn is_unused(&self) -> bool {
        self.tokens.is_empty() && self.about.facts.is_empty() && self.conversations == 0
    }

    /// How a session with these identifiers began.
    pub(crate) fn source(&self, list: &[Identifier]) -> Source {
        match () {
            () if list.iter().any(|one| one.kind == IdentifierKind::User) => Source::User,
            () if self.is_on_channel() => Source::Channel,
            () if list.iter().any(|one| self.is_unused() || one.hash == self.visitor.0) => Source::Added,
            () => Source::Anonymous,
        }
    }

    fn claims_report(&self, claims: &[Claim]) -> ClaimsReport {
        // A thread's email address belongs to its parent session.
        if self.link.thread().is_some() || self.is_imported() {
            return ClaimsReport::default();
        }
        let signed = self.signed_identity();
        let mut list: Vec<Identifier> = Vec::new();
        let mut unrecorded = Vec::new();
        for claim in claims {
            let Some(hash) = identifier_hash(self.site, claim.kind, &claim.text) else { continue };
            let is_trusted = match claim.attribute.as_deref().filter(|_| claim.basis == Basis::Unrecorded) {
                Some(name) => self.was_added_with(name, hash),
                None => claim.basis.links(),
            };
            // The directory takes a channel's trusted number for the platform's own.
            let is_foreign =
                self.is_on_channel() && claim.kind != IdentifierKind::Email && !matches!(claim.basis, Basis::Sender(_));
            let one = Identifier { kind: claim.kind, hash, is_trusted: is_trusted && !is_foreign };
            // A session has at most one user ID, and it is trusted.
            let is_own_user = one.is_trusted && signed.as_ref().is_none_or(|signed| signed.user() == claim.text);
            if claim.kind == IdentifierKind::User && !is_own_user {
                continue;
            }
            unrecorded.extend((claim.basis == Basis::Unrecorded && !is_foreign).then_some(hash));
            match list.iter().position(|known| known.hash == hash) {
                Some(at) => list[at].is_trusted |= one.is_trusted,
                None => list.push(one),
            }
        }
        let identifiers = Identifiers { source: self.source(&list), list, merged_into: self.merged_into };
        ClaimsReport { identifiers, unrecorded, unmerged_from: None }
    }

    fn report_mail(&self, report: ClaimsReport) -> Mail {
        if self.is_forgotten() && self.merged_into.is_none() {
            Mail::Identifiers { site: self.site, session: self.id, identifiers: None }
        } else {
            Mail::Claims { site: self.site, session: self.id, report: Box::new(report) }
        }
    }

    /// Moves a customer's tickets to the address that the site or a teammate has given them, or back to the sender's.
    /// An empty address is none.
    fn readdress_mail(&self, identifiers: &Identifiers, before: Option<&Claim>, claims: &[Claim]) -> Option<Mail> {
        let is_vouched = |claim: &Claim| matches!(claim.basis, Basis::Agent | Basis::Site { .. } | Basis::Sender(_));
        let current = recipient(claims, false, &[]).filter(|claim| claim.basis.receives_email());
        let is_kept = current.as_ref().zip(before).is_some_and(|(current, before)| current.is_address(&before.text));
        let after = current.filter(is_vouched);
        let is_user = identifiers.source == Source::User;
        let is_changed = match (before, &after) {
            (Some(_), Some(_)) if !is_kept => identifiers.source != Source::Anonymous,
            // Their tickets may have lost an earlier address.
            (_, Some(_)) => is_user && !before.is_some_and(is_vouched),
            (_, None) => is_user && !is_kept && before.is_some_and(|before| before.basis.receives_email()),
        };
        if !is_changed {
            return None;
        }
        let normalized =
            |claim: Option<&Claim>| claim.map(|claim| claim.text.trim_ascii().to_ascii_lowercase()).unwrap_or_default();
        let change = Box::new(AddressChange { before: normalized(before), after: normalized(after.as_ref()) });
        Some(Mail::Readdress { site: self.site, session: self.id, change, next: SessionId(0) })
    }
}
