//! Merges a visitor's anonymous session into their verified one when they prove their identity. Before version 7, a
//! supervisor's merge did the same, and both copied details.
//! Invariant: both sessions keep all their events and link to each other. An open conversation continues in the
//! verified session.

use crate::apply::{Shard, Work};
use crate::earlier::OldFeature;
use crate::limits::MERGED_MAX;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::identity::carried::{CarriedTicket, MERGED_REASON};
use crate::session::{self, Session};
use crate::state::rows::Rows;
use crate::state::state_hash::Note;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{EventBody, Mail, MergedData, Party, TokenHash};
use proto::model::action::Act;
use proto::model::desk::About;
use proto::model::ticket_move::TicketMessage;
use proto::testing::mutants::Mutant;
use proto::version::Feature;

/// The device name of the acts that record a merge.
const DEVICE: &str = "merge";
/// The name of the attribute and of the fact that hold the visitor's email address.
pub(crate) const EMAIL: &str = "email";

/// Who requested a merge.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum MergeInitiator {
    Visitor,
    Agent,
}

impl Shard {
    /// Moves the visitor with this token to the session `into`. Their open conversation is closed here, and a mail
    /// opens it there. The command is idempotent.
    pub(crate) fn merge(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        token: TokenHash,
        into: SessionId,
    ) -> Result<Reply, ApplyError> {
        let version = self.work.version;
        let check_merge = |session: &Session| match session.merged_into {
            // This is a retry after a lost reply. The first attempt merged the session and revoked the token.
            Some(known) if OldFeature::VisitorLogins.is_in(version) && known == into && session.tokens.is_empty() => {
                Ok(0)
            }
            _ if !session.tokens.contains(&token) => Err(Rejection::NotYours),
            // Send the mail again, in case it was lost in a cluster failure.
            Some(known) if known == into => Ok(session.log.head()),
            // A session with a verified identity is never merged into another one.
            _ if id == into || !session.proofs.is_empty() => Err(Rejection::NotYours),
            Some(_) => Err(Rejection::Changed),
            None => Ok(session.log.head()),
        };
        match self.with_session(rows, id, check_merge)? {
            None => Ok(Reply::Rejected(Rejection::UnknownSession)),
            Some(Err(refusal)) => Ok(Reply::Rejected(refusal)),
            Some(Ok(0)) => Ok(Reply::Done),
            Some(Ok(_)) => self.move_into(rows, id, into, MergeInitiator::Visitor),
        }
    }

    /// Closes the session's conversation, and mails the visitor's details to the session `into`.
    pub(crate) fn move_into(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        into: SessionId,
        by: MergeInitiator,
    ) -> Result<Reply, ApplyError> {
        let mails = self.move_out(rows, id, into, by)?;
        let reply = if mails.is_empty() { Reply::Rejected(Rejection::UnknownSession) } else { Reply::Done };
        mails.into_iter().for_each(|mail| self.work.mail(mail));
        Ok(reply)
    }

    /// Like [`Shard::move_into`], but returns the mails. There are none if the session does not exist.
    pub(in crate::session) fn move_out(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        into: SessionId,
        by: MergeInitiator,
    ) -> Result<Vec<Mail>, ApplyError> {
        let is_open = |session: &Session| session.open.is_some() && session.merged_into.is_none();
        let is_open = self.with_session(rows, id, is_open)? == Some(true);
        let carries_ticket = is_open && self.work.has(OldFeature::TicketMoves);
        if is_open && !carries_ticket {
            self.close(rows, id, Party::System, MERGED_REASON.to_owned())?;
        }
        let unsubscribed = self.emails.settings(rows, id)?.preferences.unsubscribed;
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Vec::new());
        };
        let session = session.change();
        if !is_open {
            session.keep_last_conversation(work);
        }
        let undelivered = session.undelivered().map(str::to_owned);
        let ticket = if carries_ticket { Some(session.hand_over(rows, work, &mut self.timers)?) } else { None };
        session.merged_into = Some(into);
        work.journal.note_session(Note::Merge, id, &[]);
        work.journal.note_session(Note::Merge, into, &[]);
        let owned = |(name, value): (&String, &String)| (name.clone(), value.clone());
        let mut carried = MergedData {
            attributes: session.known_attributes().into_iter().map(owned).collect(),
            about: About { facts: session.known_facts().into_iter().map(owned).collect(), ..session.about.clone() },
            agent: session.last_agent,
            is_open,
            blocked_ms: session.blocked_ms,
            unsubscribed,
        };
        if work.has(Feature::Claims) {
            carried.attributes.retain(|(name, _)| !session.is_withheld(name));
        }
        if work.has(OldFeature::EmailKeys) && by == MergeInitiator::Visitor {
            // On a shared computer, the address may belong to the previous user.
            carried.attributes.retain(|(name, _)| name != EMAIL);
            carried.about.facts.retain(|(name, _)| name != EMAIL);
        }
        let (site, upto) = (session.site, session.log.head());
        if work.has(OldFeature::VisitorLogins) {
            // The page has a new token, so revoke the old one. Otherwise anyone who finds it on a shared computer could
            // use it.
            session.end_logins(id, work);
        }
        let mut mails = vec![match ticket {
            Some(ticket) => {
                let message = Box::new(TicketMessage::Continue { upto, visitor: carried, ticket: ticket.encode() });
                Mail::Ticket { session: into, site, from: id, message }
            }
            None => Mail::Merged { session: into, from: id, site, upto, carried: Box::new(carried) },
        }];
        if let Some(address) = undelivered.filter(|_| is_open && work.has(OldFeature::MergedEmails)) {
            let message = Box::new(TicketMessage::Unemailed { address, reason: None });
            mails.push(Mail::Ticket { session: into, site, from: id, message });
        }
        let lacks_address = by == MergeInitiator::Agent && session.attribute(EMAIL).is_none();
        if lacks_address && work.has(OldFeature::MergedEmails) && session.unread_reply(rows, work, 0)?.is_some() {
            mails.push(Mail::Ticket { session: into, site, from: id, message: Box::new(TicketMessage::NoAddress) });
        }
        if is_open && session.is_encrypted {
            mails.push(Mail::Encrypted { session: into, from: id });
        }
        Ok(mails)
    }

    /// Receives the visitor who was merged from the session `from`. From version 6 on, their open conversation comes as
    /// `ticket`.
    pub(crate) fn merged(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        (from, site, upto): (SessionId, SiteId, u64),
        carried: MergedData,
        mut ticket: Option<CarriedTicket>,
    ) -> Result<(), ApplyError> {
        self.receive_visitor(rows, id, (from, site, upto), carried, &mut ticket)?;
        if let Some(CarriedTicket { open: Some(open), stats, .. }) = ticket {
            self.work.mail(Mail::Discarded { site, session: from, conversation: open.number });
            if self.work.has(Feature::ReportCorrections) {
                let message = Box::new(TicketMessage::Uncount { opened_ms: stats.opened_ms });
                self.work.mail(Mail::Ticket { session: from, site, from: id, message });
            }
        }
        Ok(())
    }

    /// Takes `ticket` if the conversation continues here under its own number.
    fn receive_visitor(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        (from, site, upto): (SessionId, SiteId, u64),
        carried: MergedData,
        ticket: &mut Option<CarriedTicket>,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        if session.site != site || session.merged.contains(&from) {
            return Ok(());
        }
        if session.merged_into == Some(from) && work.has(OldFeature::EmailKeys) {
            // Two customers were merged into each other at the same time. The one with the lower ID survives.
            if from < id {
                return Ok(());
            }
            session.change().merged_into = None;
        }
        let MergedData { unsubscribed, is_open, agent, .. } = carried;
        let target = session.change();
        target.take_over(id, work, (from, upto), carried);
        // An address that arrived before this mail was not announced to the chat.
        if work.has(Feature::Outbox) && !Mutant::RecheckLost.is_on() {
            work.mail(Mail::Recheck { session: from });
        }
        let timers = &mut self.timers;
        if is_open && target.open.is_some() {
            // If this session has a snoozed conversation, wake it to continue the one that was open in the old session.
            target.wake(id, work, timers);
            if let Some(ticket) = ticket.clone() {
                target.absorb(work, timers, ticket);
            }
        } else if is_open && target.check_visitor(Party::Visitor, work.clock_ms).is_none() {
            if agent.is_some() {
                // Prefer the agent of the old conversation, as for any returning visitor.
                target.last_agent = agent;
                target.closed_ms = work.clock_ms;
            }
            match ticket.take().and_then(|ticket| Some((ticket.open?, ticket))) {
                Some((open, ticket)) => target.continue_ticket(work, timers, from, open, ticket),
                None => target.begin(id, work, target.log.head(), None, &Default::default()),
            }
        }
        drop(session);
        let mut settings = self.emails.settings(rows, id)?;
        if unsubscribed && !settings.preferences.unsubscribed && !self.work.has(proto::version::Feature::Outbox) {
            settings.preferences.unsubscribed = true;
            self.put_preferences(id, settings);
        }
        self.share_address(rows, id, Some(from), "", false)
    }
}

impl Session {
    fn take_over(&mut self, id: SessionId, work: &mut Work, (from, upto): (SessionId, u64), carried: MergedData) {
        self.blocked_ms = self.blocked_ms.max(carried.blocked_ms);
        let mut copied = Vec::new();
        if work.has(Feature::Claims) && !Mutant::MergeCopies.is_on() {
            self.link_chat(from, carried);
        } else {
            copied = self.copy_details(work, carried);
        }
        if work.has(OldFeature::InheritedDetails) {
            self.inherit(from, copied);
        }
        if self.merged.len() >= MERGED_MAX {
            self.merged.remove(0);
        }
        self.merged.push(from);
        let act = Act::Merge { session: from, upto };
        let (device, cid) = (DEVICE.into(), "".into());
        let event = self.log.append(work.clock_ms, EventBody::Act { from: Party::System, device, n: 0, cid, act });
        work.event(self.site, id, event);
    }
}
