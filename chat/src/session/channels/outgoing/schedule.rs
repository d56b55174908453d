//! Reads which emails are due, and makes the leader's decisions that need no I/O.
//! Invariant: a site's delays are applied here and never stored, so a changed setting needs no log entry.

use super::index::{Due, FIRST_CHECK_MS, due_of};
use crate::access::Guarded;
use crate::apply::Shard;
use crate::limits::GIVE_UP_MS;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::channels::channel::{ChannelTask, PARKED_MS};
use crate::state::rows::{Rows, TimerRow};
use proto::ids::{SessionId, SiteId};
use proto::model::channel::FailureReason;
use proto::model::email::{Email, EmailRules, EmailStage};
use proto::model::outbox::{Outcome, Outgoing, Purpose, State};
use proto::model::reader::Reader;
use std::collections::{BTreeMap, BTreeSet};

/// An email that was due this long ago and never tried is dropped: no node was sending emails then.
const STALE_MS: u64 = 2 * 86_400_000;
/// Pause before the second attempt. Each further pause is twice as long.
const PAUSE_MS_MIN: u64 = 4_000;
const PAUSE_MS_MAX: u64 = 3_600_000;

/// An email, with what its session knows about it.
#[derive(Debug, Clone)]
pub struct OutgoingWork {
    pub site: SiteId,
    pub email: Outgoing,
    /// Whether the chat may use a linked address, so that sealing needs its linked claims.
    pub may_use_linked: bool,
    /// Whether the session knows that the recipient has unsubscribed. The directory's answer takes precedence.
    pub is_unsubscribed: bool,
    /// Whether it answers the visitor's own email, so that an unsubscription from before that email does not stop it.
    pub answers_email: bool,
    has_unread: bool,
    has_key: bool,
    /// Whether all its replies are from before the upgrade.
    is_backlog: bool,
    /// `None`: it waits for an earlier email.
    due: Option<Due>,
}

/// What the leader does next with an email.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OutgoingStep {
    NotDue,
    /// Log this outcome.
    Record(Outcome),
    /// Log [`OutgoingWork::dropped`], and count the email as missed.
    Expire,
    /// Log this outcome if the site is closed and nobody has the conversation. Otherwise drop the email.
    CollectIfClosed(Outcome),
    /// Drop the email if an agent or a bot has the conversation. Otherwise seal it.
    SealUnlessTaken,
    /// Wait while the visitor has a page open, and then seal the email.
    SealIfAbsent,
    Seal,
    /// Take the lease and send the email, unless [`OutgoingWork::withheld`] has a reason.
    Send,
}

impl OutgoingWork {
    /// `rules` are the site's, with their defaults. `promoted_ms` is when a restored cluster was promoted, or 0.
    pub fn next_step(&self, rules: &EmailRules, now_ms: u64, promoted_ms: u64) -> OutgoingStep {
        let email = &self.email;
        let due_ms = self.due.map(|due| match due {
            Due::At(at_ms) => at_ms,
            Due::AfterDelay(since_ms) => since_ms.saturating_add(delay_ms(rules)),
        });
        let Some(due_ms) = due_ms.filter(|due_ms| *due_ms <= now_ms) else {
            return OutgoingStep::NotDue;
        };
        let is_kept_only = matches!(email.state, State::Failed | State::AwaitingConfirmation);
        if is_kept_only && email.due_ms <= now_ms || !is_kept_only && !self.is_needed(rules) {
            return OutgoingStep::Record(self.dropped());
        }
        if !is_kept_only && email.tries == 0 && due_ms.max(email.due_ms).max(promoted_ms) + STALE_MS < now_ms {
            return OutgoingStep::Expire;
        }
        match (email.state, email.purpose) {
            (State::Waiting, Purpose::Offline) if email.due_ms == 0 => {
                let due_ms = email.queued_ms + u64::from(rules.form_after_s) * 1_000;
                OutgoingStep::CollectIfClosed(Outcome::Postponed { due_ms })
            }
            (State::Waiting, Purpose::Offline) => OutgoingStep::SealUnlessTaken,
            (State::Waiting, _) => OutgoingStep::SealIfAbsent,
            _ if email.rechecks > 0 || !self.has_key => OutgoingStep::Seal,
            _ => OutgoingStep::Send,
        }
    }

    fn is_needed(&self, rules: &EmailRules) -> bool {
        match self.email.purpose {
            Purpose::Missed | Purpose::Confirmation => self.has_unread && emails_missed_replies(rules),
            Purpose::Offline => rules.on && !rules.forms_to.is_empty(),
            Purpose::Transcript | Purpose::Reply => true,
        }
    }

    /// Why a sealed email is not sent. `can_send` is also true if the site's account is only unavailable for now.
    /// `stored` is the directory's entry for the recipient: true if they unsubscribed.
    pub fn withheld(&self, can_send: bool, stored: Option<bool>) -> Option<FailureReason> {
        // An email from before the upgrade, or one that has been tried, waits for its server to return.
        let is_new = self.email.tries == 0 && self.email.sealed_ms > 0;
        match () {
            () if !self.email.is_about_replies() => None,
            () if !self.answers_email && stored.unwrap_or(self.is_unsubscribed) => Some(FailureReason::Unsubscribed),
            () => (!can_send && is_new).then_some(FailureReason::AccountOff),
        }
    }

    /// The outcome of a withheld email. Format 6 kept its emails while no node could send, so that backlog is dropped
    /// without an event. Otherwise the upgrade would give old chats new activity.
    pub fn withhold(&self, reason: FailureReason) -> Outcome {
        if self.is_backlog && reason == FailureReason::AccountOff { self.dropped() } else { Outcome::Withheld(reason) }
    }

    pub fn dropped(&self) -> Outcome {
        Outcome::Dropped { upto: self.email.seqs.1 }
    }

    /// The outcome of an attempt that has failed temporarily.
    pub fn retry(&self, detail: String, now_ms: u64) -> Outcome {
        let Outgoing { failing_since_ms, tries, number, .. } = self.email;
        if failing_since_ms > 0 && now_ms.saturating_sub(failing_since_ms) >= GIVE_UP_MS {
            return Outcome::Failed { reason: FailureReason::Expired, detail };
        }
        let pause_ms = PAUSE_MS_MIN.saturating_mul(1 << tries.min(20)).min(PAUSE_MS_MAX);
        // Up to a quarter is added, so that emails that failed together are not tried together again.
        Outcome::Retry { detail, due_ms: now_ms + pause_ms + pause_ms / 4 * (number % 16) / 16 }
    }
}

impl Shard {
    /// The sites that have emails in this shard.
    pub fn outgoing_sites(&self) -> BTreeSet<SiteId> {
        self.work.email_queues.sites().keys().copied().collect()
    }

    /// The emails that are due, as tasks for the delivery loop. The emails of a site without `rules` must wait.
    pub fn email_tasks(&self, rules: &BTreeMap<SiteId, EmailRules>, now_ms: u64) -> Vec<(SessionId, ChannelTask)> {
        let mut tasks = Vec::new();
        for (site, emails) in self.work.email_queues.sites() {
            let Some(rules) = rules.get(site) else { continue };
            let due = emails.due(now_ms, delay_ms(rules));
            tasks.extend(due.map(|(session, number)| (session, ChannelTask::Email { number })));
        }
        tasks
    }

    /// Returns `None` if the session has no email with this number.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn outgoing_work(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        number: u64,
    ) -> Result<Option<OutgoingWork>, ApplyError> {
        let queues = &self.work.email_queues;
        let Some((queue, email)) = queues.get(id).zip(queues.find(id, number)) else { return Ok(None) };
        let preferences = self.email_preferences(rows, id)?;
        let mut work = OutgoingWork {
            site: queue.site,
            email: email.clone(),
            may_use_linked: false,
            is_unsubscribed: false,
            answers_email: false,
            has_unread: false,
            is_backlog: false,
            has_key: preferences.key.is_some(),
            due: due_of(&queue.emails, email),
        };
        if email.is_about_replies() {
            let read = |one: &Session| (one.own_recipient(), one.may_use_linked(), one.find_unread(rows, email.seqs.0));
            if let Some((own, may_use_linked, unread)) = self.with_session(rows, id, read)? {
                let unread = unread?;
                work.has_unread = unread.is_cut || unread.replies.iter().any(|reply| reply.seq <= email.seqs.1);
                let upgraded_ms = queues.upgraded_ms();
                work.is_backlog = email.queued_ms <= upgraded_ms
                    && unread.replies.iter().all(|reply| reply.seq > email.seqs.1 || reply.ts_ms < upgraded_ms);
                work.may_use_linked = may_use_linked;
                work.is_unsubscribed = preferences.unsubscribed && own.is_some_and(|own| own.is_address(&email.to));
            }
            let last_email = |one: &Session| one.last_visitor_email(rows, queues.upgraded_ms());
            let asked = self.with_session(rows, id, last_email)?.transpose()?.flatten();
            work.answers_email =
                email.purpose == Purpose::Missed && asked.is_some_and(|seq| seq > queue.unsubscribed_after);
        }
        Ok(Some(work))
    }

    /// The sites whose offline messages this shard queues, in ascending order. `None` until a leader has logged them
    /// after the upgrade.
    pub fn offline_sites(&self) -> Option<Vec<SiteId>> {
        let row = self.work.email_queues.shared().cloned().unwrap_or_default();
        (!row.are_sites_unknown).then_some(row.offline_sites)
    }

    /// Up to `limit` of the site's emails, oldest first, and their total. Failed ones are selected first.
    pub(crate) fn list_outgoing(
        &self,
        rows: &dyn Rows,
        reader: Reader,
        limit: usize,
    ) -> Result<(Vec<Email>, u64), ApplyError> {
        let site = reader.site();
        let mut all: Vec<(u64, Email)> = Vec::new();
        for (session, queue) in self.work.email_queues.all().filter(|(_, queue)| queue.site == site) {
            let Some(queue) = Guarded::listed(queue.site, queue).open(&reader) else { continue };
            for email in &queue.emails {
                // The caller knows the site's delay, and adds it to this time.
                let since_ms = if email.due_ms == 0 { email.queued_ms } else { email.failing_since_ms };
                all.push((email.queued_ms, Email { since_ms, ..email.to_email(site, session) }));
            }
        }
        for (key, timer) in self.timers.from(PARKED_MS) {
            if key.site != site || !matches!(timer, TimerRow::Channel { has_sends: true, .. }) {
                continue;
            }
            let read = |one: &Session| one.link.get().filter(|_| one.has_mailbox()).map(|link| link.queue.clone());
            for queued in self.with_visible_session(rows, reader, key.session, read)?.flatten().unwrap_or_default() {
                let email = Outgoing::new(queued.seq, Purpose::Reply, (queued.seq, queued.seq), queued.since_ms);
                let email = Outgoing { state: State::Sealed, due_ms: queued.since_ms, ..email };
                all.push((queued.since_ms, email.to_email(site, key.session)));
            }
        }
        let total = all.len() as u64;
        all.sort_by_key(|(queued_ms, email)| (email.stage != EmailStage::Dead, *queued_ms));
        all.truncate(limit);
        all.sort_by_key(|(queued_ms, email)| (*queued_ms, email.number));
        Ok((all.into_iter().map(|(_, email)| email).collect(), total))
    }

    /// The number of pending emails and the number of failed ones, without the replies of tickets.
    pub(crate) fn count_outgoing(&self) -> (usize, usize) {
        let sites = self.work.email_queues.sites().values();
        sites.fold((0, 0), |(pending, failed), site| (pending + site.pending, failed + site.failed))
    }
}

fn emails_missed_replies(rules: &EmailRules) -> bool {
    rules.on && rules.missed_after_s > 0
}

/// How long a reply waits. One that the site does not email is dropped at its first check.
fn delay_ms(rules: &EmailRules) -> u64 {
    if emails_missed_replies(rules) { u64::from(rules.missed_after_s) * 1_000 } else { FIRST_CHECK_MS }
}
