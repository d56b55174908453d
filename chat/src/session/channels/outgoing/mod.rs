//! Queues a session's emails: missed replies, confirmation requests, transcripts and offline messages. The shard's
//! leader reads what is due (`schedule`), fixes its recipient (`sealing`), sends it, and logs the outcome (`results`).
//! Invariant: the command that appends a message queues it. A reply leaves the queue when it is read or answered, or
//! with an event that shows its state.

mod addresses;
mod index;
mod results;
pub(crate) mod schedule;
mod sealing;
pub(crate) mod store;

use crate::apply::{Shard, Work};
use crate::limits::{EMAIL_ERROR_BYTES_MAX, OUTGOING_EMAILS_PER_SITE_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::Session;
use crate::session::automatic::{Withheld, is_from_api_key};
use crate::session::identity::merge::EMAIL;
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Event, EventBody, Party};
use proto::model::channel::{DEVICE_EMAIL, Delivery, DeliveryState, FailureReason};
use proto::model::outbox::{OutboxChange, Outgoing, Purpose, State};
use proto::version::Feature;
use std::collections::BTreeMap;

/// How long a failed email is listed, and how long a recipient has to confirm.
pub(crate) const RETENTION_MS: u64 = 7 * 86_400_000;
/// An old reply is queued as if it were this old, because the leader drops an email that has long been due.
const QUEUED_AGE_MS_MAX: u64 = 86_400_000;

/// A reply that the visitor has neither read nor answered.
struct UnreadReply {
    seq: u64,
    ts_ms: u64,
    /// False for a bot's reply.
    is_by_team: bool,
    /// Its states, newest first.
    deliveries: Vec<Delivery>,
}

/// The result of a search among the newest events.
struct Unread {
    /// Oldest first.
    replies: Vec<UnreadReply>,
    /// Whether earlier replies may be unread too.
    is_cut: bool,
}

impl Session {
    /// Called for every published event, so a session without an address must cost no more than these checks.
    pub(in crate::session) fn queue_emails(&self, work: &mut Work, event: &Event) {
        if work.has(Feature::Outbox) {
            self.queue_event(work, event);
        }
    }

    pub(crate) fn queue_event(&self, work: &mut Work, event: &Event) {
        let offline_seq = match (&event.body, event.body.message_author()) {
            (body, _) if is_emailed_reply(body) && self.link.get().is_none() && self.may_have_address(work) => {
                return self.add_waiting(work, Purpose::Missed, (event.seq, event.seq), event.ts_ms);
            }
            (_, Some(Party::Visitor)) => {
                work.cancel_missed_email(self.id, event.seq);
                if self.bot.active().is_some() || self.open.is_some_and(|open| open.agent.is_some()) {
                    return;
                }
                event.seq
            }
            // Once a bot hands off a question, it counts as a visitor's message to the team.
            (EventBody::BotRecord { record, .. }, _) if record.handoff.is_some() => record.question_seq,
            _ => return,
        };
        if offline_seq > 0 && work.email_queues.may_email_offline(self.site) {
            self.add_waiting(work, Purpose::Offline, (offline_seq, offline_seq), event.ts_ms);
        }
    }

    fn may_have_address(&self, work: &Work) -> bool {
        self.attribute(EMAIL).is_some()
            || self.fact(EMAIL).is_some()
            || self.merged_into.is_some()
            || work.email_queues.get(self.id).is_some_and(|queue| queue.is_linked)
    }

    /// Adds the events to the waiting email with this purpose, which keeps its time, or queues a new one.
    fn add_waiting(&self, work: &mut Work, purpose: Purpose, seqs: (u64, u64), queued_ms: u64) {
        let is_waiting = |email: &&Outgoing| email.purpose == purpose && email.state == State::Waiting;
        let email = match work.email_queues.emails(self.id).iter().find(is_waiting).cloned() {
            Some(known) => Outgoing { seqs: (known.seqs.0.min(seqs.0), known.seqs.1.max(seqs.1)), ..known },
            None if work.email_queues.count(self.site) < OUTGOING_EMAILS_PER_SITE_MAX => {
                Outgoing::new(work.next_outgoing_number(), purpose, seqs, queued_ms)
            }
            // Agents have the visitor's message in their inbox.
            None if purpose == Purpose::Offline => return,
            // It stays only while its visitor has a page open, because sealing makes it fail.
            None => {
                let due_ms = work.clock_ms + index::FIRST_CHECK_MS;
                Outgoing { due_ms, ..Outgoing::new(work.next_outgoing_number(), purpose, seqs, queued_ms) }
            }
        };
        work.put_outgoing(self.site, self.id, email);
    }

    /// Keeps a ticket's failed reply in the queue's list, until it is sent again. A text that was withheld on purpose
    /// has not failed.
    pub(in crate::session) fn list_failed_reply(&self, work: &mut Work, delivery: &Delivery) {
        if !work.has(Feature::Outbox) || !self.has_mailbox() {
            return;
        }
        let seqs = (delivery.of, delivery.of);
        let is_other = |email: &Outgoing| email.purpose != Purpose::Reply || email.seqs != seqs;
        work.change_emails(self.id, |emails| emails.retain(is_other));
        let listed = work.email_queues.sites().get(&self.site).map_or(0, |emails| emails.replies);
        let is_withheld = delivery.detail.starts_with(Withheld::DETAIL_PREFIX);
        if delivery.state == DeliveryState::Failed && !is_withheld && listed < OUTGOING_EMAILS_PER_SITE_MAX {
            let email = Outgoing::new(work.next_outgoing_number(), Purpose::Reply, seqs, work.clock_ms);
            let email = failed(email, delivery.detail.clone(), work.clock_ms);
            work.put_outgoing(self.site, self.id, email);
        }
    }

    /// The unread replies from the seq `first` on.
    fn find_unread(&self, rows: &dyn Rows, first: u64) -> Result<Unread, ApplyError> {
        let first = first.max(self.visitor_cursor.read + 1);
        let mut unread = Unread { replies: Vec::new(), is_cut: first < self.first_recent_seq() };
        let mut deliveries: BTreeMap<u64, Vec<Delivery>> = BTreeMap::new();
        for seq in (first.max(self.first_recent_seq())..=self.log.head()).rev() {
            let Some(event) = self.log.find(rows, self.id, seq)? else { break };
            let author = event.body.message_author();
            if author == Some(Party::Visitor) {
                unread.is_cut = false;
                break;
            }
            if let EventBody::Delivery(delivery) = &event.body {
                deliveries.entry(delivery.of).or_default().push(Delivery::clone(delivery));
            } else if is_emailed_reply(&event.body) {
                let is_by_team = !matches!(author, Some(Party::Bot(_)));
                let deliveries = deliveries.remove(&seq).unwrap_or_default();
                unread.replies.push(UnreadReply { seq, ts_ms: event.ts_ms, is_by_team, deliveries });
            }
        }
        unread.replies.reverse();
        Ok(unread)
    }

    /// The seq of the visitor's newest message, if it is an email. One from before the upgrade does not count, because
    /// format 6 did not record whether an unsubscription followed it.
    fn last_visitor_email(&self, rows: &dyn Rows, upgraded_ms: u64) -> Result<Option<u64>, ApplyError> {
        for seq in (self.first_recent_seq()..=self.log.head()).rev() {
            let Some(event) = self.log.find(rows, self.id, seq)? else { break };
            if event.body.message_author() == Some(Party::Visitor) {
                let is_email = matches!(event.body.sent_by(), Some((_, DEVICE_EMAIL, _)));
                return Ok((is_email && event.ts_ms >= upgraded_ms).then_some(seq));
            }
        }
        Ok(None)
    }

    /// Appends this state to each of the email's unread replies that has another one.
    fn show_state(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        email: &Outgoing,
        state: DeliveryState,
        reason: Option<FailureReason>,
    ) -> Result<(), ApplyError> {
        let detail = match state {
            // A mail server's answer is free text, which an encrypted conversation does not store.
            DeliveryState::Failed if self.is_encrypted => "",
            DeliveryState::Failed => email.reason.as_str(),
            DeliveryState::Queued | DeliveryState::Sent => email.to.as_str(),
        };
        for reply in self.find_unread(rows, email.seqs.0)?.replies {
            let new = Delivery { of: reply.seq, state, reason, detail: detail.to_owned(), platform_id: String::new() };
            if reply.seq <= email.seqs.1 && reply.deliveries.first() != Some(&new) {
                self.append_delivery(self.id, work, new);
            }
        }
        Ok(())
    }
}

/// Whether this message is emailed to a visitor who misses it. The texts of rules and plug-ins are not.
fn is_emailed_reply(body: &EventBody) -> bool {
    match body.message_author() {
        Some(Party::Agent(_) | Party::Bot(_)) => true,
        Some(Party::System) => is_from_api_key(body),
        Some(Party::Visitor) | None => false,
    }
}

impl Work {
    /// The visitor has read or answered the events up to this seq.
    pub(crate) fn cancel_missed_email(&mut self, session: SessionId, read: u64) {
        let is_read = |email: &&Outgoing| {
            email.purpose == Purpose::Missed && email.state == State::Waiting && email.seqs.1 <= read
        };
        if let Some(number) = self.email_queues.emails(session).iter().find(is_read).map(|email| email.number) {
            self.remove_outgoing(session, number);
        }
    }
}

impl Shard {
    /// Applies `Command::Outbox`.
    pub(crate) fn change_outbox(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        change: OutboxChange,
    ) -> Result<Reply, ApplyError> {
        if self.with_session(rows, id, |session| session.site)? != Some(site) {
            // The queue of a deleted session would otherwise stay due forever.
            if self.work.email_queues.get(id).is_some_and(|queue| queue.site == site) {
                self.work.forget_emails(id);
            }
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        }
        match change {
            OutboxChange::Seal(seal) => self.seal_email(rows, id, seal),
            OutboxChange::Start { number, tries, lease_ms } => {
                Ok(self.start_attempt(id, site, number, tries, lease_ms))
            }
            OutboxChange::Record { number, tries, outcome } => {
                self.record_outcome(rows, id, number, tries, outcome).map(|()| Reply::Done)
            }
            OutboxChange::Subscription { address, is_unsubscribed } => {
                self.show_subscription(rows, id, address, is_unsubscribed).map(|()| Reply::Done)
            }
        }
    }

    /// Applies `Command::SetOfflineSites`.
    pub(crate) fn set_offline_sites(&mut self, mut sites: Vec<SiteId>) -> Reply {
        sites.sort_unstable();
        sites.dedup();
        let others = self.work.email_queues.all().filter(|(_, queue)| sites.binary_search(&queue.site).is_err());
        let others: Vec<SessionId> = others.map(|(session, _)| session).collect();
        for session in others {
            let is_kept = |email: &Outgoing| email.purpose != Purpose::Offline || email.state != State::Waiting;
            self.work.change_emails(session, |emails| emails.retain(is_kept));
        }
        self.work.change_email_shard(|row| {
            row.offline_sites = sites;
            row.are_sites_unknown = false;
        });
        Reply::Done
    }

    /// An empty `to` means the visitor's address.
    pub(crate) fn queue_transcript(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        to: String,
        seqs: (u64, u64),
    ) -> Result<(), ApplyError> {
        let Some((site, own)) = self.with_session(rows, id, |one| (one.site, one.detail(EMAIL)))? else {
            return Ok(());
        };
        let to = if to.is_empty() { own.unwrap_or_default() } else { to };
        let now_ms = self.work.clock_ms;
        let email = Outgoing::new(self.work.next_outgoing_number(), Purpose::Transcript, seqs, now_ms);
        self.work.put_outgoing(site, id, sealed(email, to, now_ms));
        Ok(())
    }
}

fn sealed(email: Outgoing, to: String, now_ms: u64) -> Outgoing {
    Outgoing { state: State::Sealed, to, due_ms: now_ms, sealed_ms: now_ms, rechecks: 0, ..email }
}

/// The higher count of attempts makes the shard ignore a late result.
fn failed(email: Outgoing, reason: String, now_ms: u64) -> Outgoing {
    Outgoing {
        state: State::Failed,
        reason: sanitize_reason(reason),
        due_ms: now_ms + RETENTION_MS,
        lease_ms: 0,
        tries: email.tries.saturating_add(1),
        ..email
    }
}

pub(crate) fn sanitize_reason(mut reason: String) -> String {
    reason.retain(|c| !c.is_control());
    reason.truncate(reason.floor_char_boundary(EMAIL_ERROR_BYTES_MAX));
    reason
}
