//! Decides what a shard's leader delivers to a webhook, when it retries, and when it gives up.
//! Invariant: the events of a session are delivered in seq order. A failed delivery delays only its own session.

use crate::limits::{WEBHOOK_BACKLOGS_MAX, WEBHOOK_ERROR_BYTES_MAX};
use proto::ids::{SessionId, VisitorId};
use proto::log::command::Event;
use proto::model::webhook::{AbandonedDelivery, SessionBacklog, WebhookState, WebhookStep};
use proto::peer::feed::FeedPage;
use std::collections::BTreeMap;

/// The delay before the first retry, in milliseconds. It doubles with each further retry.
pub const PAUSE_MS_MIN: u64 = 1_000;
/// The maximum delay between two attempts, in milliseconds.
pub const PAUSE_MS_MAX: u64 = 600_000;
/// How many new events are read at once.
const EVENTS_MAX: usize = 100;
/// Progress is logged after this many feed entries, even if none of them was for the webhook.
pub const IDLE_ENTRIES_MAX: u64 = 10_000;

/// Consecutive events of a session that are delivered one after the other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventBatch {
    pub source: BatchSource,
    pub session: SessionId,
    pub visitor: VisitorId,
    /// The events that the webhook subscribes to. Other events are skipped.
    pub events: Vec<Event>,
    /// The last seq of the batch, including skipped events.
    pub upto: u64,
}

/// The source of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BatchSource {
    /// New events from the feed.
    New,
    /// A session that lags behind because a delivery failed.
    Late,
    /// The dead letter with that number.
    Dead(u64),
}

/// The result of delivering a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeliveryResult {
    pub source: BatchSource,
    pub session: SessionId,
    /// The first seq that was not delivered.
    pub next: u64,
    pub upto: u64,
    /// The reason why `next` failed. `None` means that nothing failed, although time may have run out for the rest.
    pub reason: Option<String>,
    /// The retry delay that the receiver requested, in milliseconds.
    pub wait_ms: u64,
}

/// The deliveries of one shard to one webhook. The queue can be discarded at any time, because events whose delivery
/// was not logged are delivered again.
#[derive(Debug)]
pub struct DeliveryQueue {
    state: WebhookState,
    /// The session backlogs from `state`, updated with later results.
    lags: Vec<SessionBacklog>,
    give_up_ms: u64,
    /// How far the feed was read. The entries after `state.after` held nothing for this webhook.
    read: u64,
    missed: u64,
    /// When each lagging session is retried, in milliseconds since 1970. A session without an entry is retried
    /// immediately.
    due: BTreeMap<SessionId, u64>,
}

impl DeliveryQueue {
    /// `give_up_ms` is how long a failing event is retried, in milliseconds.
    pub fn new(state: WebhookState, give_up_ms: u64) -> DeliveryQueue {
        let lags = state.lags.clone();
        DeliveryQueue { read: state.after, state, lags, give_up_ms, missed: 0, due: BTreeMap::new() }
    }

    /// Updates the queue from the logged state, after a step was applied or when there was no step. If a step was
    /// rejected, create a new queue instead.
    pub fn refresh(&mut self, state: WebhookState) {
        if state.version != self.state.version {
            self.read = state.after;
        }
        self.due.retain(|session, _| find(&state.lags, *session).is_ok());
        self.lags.clone_from(&state.lags);
        (self.state, self.missed) = (state, 0);
    }

    /// Returns the feed position to read from and the number of events to read, or `None` if too many sessions are
    /// lagging.
    pub fn next_read(&self) -> Option<(u64, usize)> {
        let room = WEBHOOK_BACKLOGS_MAX.saturating_sub(self.lags.len());
        (room > 0).then_some((self.read, room.min(EVENTS_MAX)))
    }

    /// Builds batches from the feed page that `next_read` requested. `is_wanted` selects the events that the webhook
    /// subscribes to.
    pub fn take(&mut self, page: FeedPage, is_wanted: impl Fn(&Event) -> bool) -> Vec<EventBatch> {
        self.missed = page.first.saturating_sub(self.read + 1);
        self.read = page.next;
        let mut batches: BTreeMap<SessionId, EventBatch> = BTreeMap::new();
        for item in page.items {
            let (session, visitor, seq) = (item.session, item.visitor, item.event.seq);
            if let Ok(at) = find(&self.lags, session) {
                let lag = &mut self.lags[at];
                lag.upto = lag.upto.max(seq);
                continue;
            }
            let new = || EventBatch { source: BatchSource::New, session, visitor, events: Vec::new(), upto: seq };
            let batch = batches.entry(session).or_insert_with(new);
            batch.upto = seq;
            batch.events.extend(is_wanted(&item.event).then_some(item.event));
        }
        batches.into_values().filter(|batch| !batch.events.is_empty()).collect()
    }

    /// Returns the lagging sessions that are due for a retry, each with its first and last pending seq.
    pub fn due_retries(&self, now_ms: u64) -> Vec<(SessionId, u64, u64)> {
        let is_due = |lag: &&SessionBacklog| self.due.get(&lag.session).is_none_or(|due_ms| *due_ms <= now_ms);
        self.lags.iter().filter(is_due).map(|lag| (lag.session, lag.next, lag.upto)).collect()
    }

    /// Returns the number, session and seq of each dead letter that must be redelivered.
    pub fn replays(&self) -> Vec<(u64, SessionId, u64)> {
        let wanted = self.state.dead.iter().filter(|letter| letter.again);
        wanted.map(|letter| (letter.number, letter.session, letter.seq)).collect()
    }

    /// Whether only a new event or a request can give it work.
    pub fn is_idle(&self) -> bool {
        self.lags.is_empty() && self.replays().is_empty()
    }

    /// Returns the time of the next retry in milliseconds since 1970, or `None` if no session is lagging.
    #[cfg(test)]
    pub(crate) fn next_due_ms(&self) -> Option<u64> {
        self.lags.iter().map(|lag| self.due.get(&lag.session).copied().unwrap_or(0)).min()
    }

    /// Builds the next step, which is the log command that records the delivery results since the last one. Returns
    /// `None` if there is nothing to log.
    pub fn step(&mut self, results: Vec<DeliveryResult>, now_ms: u64) -> Option<WebhookStep> {
        let mut is_idle = results.is_empty() && self.missed == 0 && self.read - self.state.after < IDLE_ENTRIES_MAX;
        let (mut given_up, mut again) = (Vec::new(), Vec::new());
        for result in results {
            match result.source {
                // Time ran out before this attempt, so it will be retried.
                BatchSource::Dead(_) if result.reason.is_none() && result.next <= result.upto => {}
                BatchSource::Dead(number) => again.push((number, result.reason.map(sanitize_reason))),
                BatchSource::New | BatchSource::Late => given_up.extend(self.record_result(result, now_ms)),
            }
        }
        is_idle &= self.lags == self.state.lags;
        let step = WebhookStep {
            version: self.state.version,
            after: self.read,
            lags: self.lags.clone(),
            given_up,
            again,
            missed: self.missed,
        };
        (!is_idle).then_some(step)
    }

    fn record_result(&mut self, result: DeliveryResult, now_ms: u64) -> Option<AbandonedDelivery> {
        let DeliveryResult { session, next, upto, reason, wait_ms, .. } = result;
        let at = match find(&self.lags, session) {
            Ok(at) => at,
            Err(_) if next > upto => return None,
            Err(at) => {
                self.lags.insert(at, new_backlog(session, next, upto));
                at
            }
        };
        let lag = &mut self.lags[at];
        if next > lag.next {
            *lag = new_backlog(session, next, lag.upto);
        }
        let mut given_up = None;
        self.due.remove(&session);
        if let Some(reason) = reason.map(sanitize_reason) {
            lag.tries = lag.tries.saturating_add(1);
            lag.since_ms = if lag.since_ms == 0 { now_ms } else { lag.since_ms };
            if now_ms.saturating_sub(lag.since_ms) >= self.give_up_ms {
                given_up = Some(AbandonedDelivery { session, seq: lag.next, reason });
                *lag = new_backlog(session, lag.next + 1, lag.upto);
            } else {
                lag.reason = reason;
                self.due.insert(session, now_ms + wait_ms.max(pause_ms(lag)));
            }
        }
        if lag.next > lag.upto {
            self.lags.remove(at);
            self.due.remove(&session);
        }
        given_up
    }
}

fn new_backlog(session: SessionId, next: u64, upto: u64) -> SessionBacklog {
    SessionBacklog { session, next, upto, tries: 0, since_ms: 0, reason: String::new() }
}

fn find(lags: &[SessionBacklog], session: SessionId) -> Result<usize, usize> {
    lags.binary_search_by_key(&session, |lag| lag.session)
}

/// Returns the backoff, which doubles with each attempt. Up to 25% of jitter is added, so that sessions that failed
/// together are not retried together.
fn pause_ms(lag: &SessionBacklog) -> u64 {
    let pause = PAUSE_MS_MIN.saturating_mul(1 << lag.tries.saturating_sub(1).min(20)).min(PAUSE_MS_MAX);
    pause + pause / 4 * (lag.session.0 % 16) as u64 / 16
}

fn sanitize_reason(mut reason: String) -> String {
    reason.retain(|c| !c.is_control());
    let mut end = reason.len().min(WEBHOOK_ERROR_BYTES_MAX);
    while !reason.is_char_boundary(end) {
        end -= 1;
    }
    reason.truncate(end);
    reason
}
