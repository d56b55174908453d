//! Decides what a shard's leader delivers to a webhook, when it retries, and when it gives up.
//! Invariant: events of a session are delivered in the order of their seqs. A failed delivery holds up its own session and no other.

use crate::limits::{WEBHOOK_LAGS_MAX, WEBHOOK_WHY_BYTES_MAX};
use proto::ids::{SessionId, VisitorId};
use proto::log::command::Event;
use proto::model::webhook::{AbandonedDelivery, Lag, WebhookState, WebhookStep};
use proto::peer::feed::FeedPage;
use std::collections::BTreeMap;

/// The pause before the second try, in milliseconds. Each further pause is twice as long.
pub const PAUSE_MS_MIN: u64 = 1_000;
/// The longest pause between two tries, in milliseconds.
pub const PAUSE_MS_MAX: u64 = 600_000;
/// How many new events are taken at once.
const EVENTS_MAX: usize = 100;
/// After this many entries of the feed without an event for the webhook, the progress is logged anyway.
const QUIET_MAX: u64 = 10_000;

/// Consecutive events of a session that are delivered one after the other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventBatch {
    pub what: BatchSource,
    pub session: SessionId,
    pub visitor: VisitorId,
    /// The events that the webhook wants; others are skipped.
    pub events: Vec<Event>,
    /// The last seq of the batch, including skipped events.
    pub upto: u64,
}

/// The source of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BatchSource {
    /// New events from the feed.
    New,
    /// A session that lags, because a delivery failed.
    Late,
    /// The dead letter with that number.
    Dead(u64),
}

/// The result of delivering a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeliveryResult {
    pub what: BatchSource,
    pub session: SessionId,
    /// The first seq that was not delivered.
    pub next: u64,
    pub upto: u64,
    /// Why `next` failed. `None`: nothing failed, but there may have been no time for the rest.
    pub why: Option<String>,
    /// How long the receiver asks to wait, in milliseconds.
    pub wait_ms: u64,
}

/// The deliveries of one shard to one webhook. It can be discarded at any time: what was not logged is delivered again.
#[derive(Debug)]
pub struct DeliveryQueue {
    state: WebhookState,
    /// The lags of `state`, with later results.
    lags: Vec<Lag>,
    give_up_ms: u64,
    /// How far the feed was read. After `state.after` there was nothing for this webhook.
    read: u64,
    missed: u64,
    /// When sessions that lag are tried next, in milliseconds since 1970. Sessions that are missing here are tried at once.
    due: BTreeMap<SessionId, u64>,
}

impl DeliveryQueue {
    /// `give_up_ms`: for how long a failing event is tried again, in milliseconds.
    pub fn new(state: WebhookState, give_up_ms: u64) -> DeliveryQueue {
        let lags = state.lags.clone();
        DeliveryQueue { read: state.after, state, lags, give_up_ms, missed: 0, due: BTreeMap::new() }
    }

    /// Sets the state from the log, after a step was applied or when there was none. If a step was refused, make a new queue instead.
    pub fn refresh(&mut self, state: WebhookState) {
        if state.version != self.state.version {
            self.read = state.after;
        }
        self.due.retain(|session, _| find(&state.lags, *session).is_ok());
        self.lags.clone_from(&state.lags);
        (self.state, self.missed) = (state, 0);
    }

    /// The number after which to read the feed, and how many events; `None`: too many sessions lag already.
    pub fn wants(&self) -> Option<(u64, usize)> {
        let room = WEBHOOK_LAGS_MAX.saturating_sub(self.lags.len());
        (room > 0).then_some((self.read, room.min(EVENTS_MAX)))
    }

    /// Makes batches from the page of the feed that `wants` asked for. `is_wanted`: whether the webhook gets such events.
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
            let new = || EventBatch { what: BatchSource::New, session, visitor, events: Vec::new(), upto: seq };
            let batch = batches.entry(session).or_insert_with(new);
            batch.upto = seq;
            batch.events.extend(is_wanted(&item.event).then_some(item.event));
        }
        batches.into_values().filter(|batch| !batch.events.is_empty()).collect()
    }

    /// The sessions that lag and must be tried now: session, first and last waiting seq.
    pub fn late(&self, now_ms: u64) -> Vec<(SessionId, u64, u64)> {
        let is_due = |lag: &&Lag| self.due.get(&lag.session).is_none_or(|due_ms| *due_ms <= now_ms);
        self.lags.iter().filter(is_due).map(|lag| (lag.session, lag.next, lag.upto)).collect()
    }

    /// The dead letters that must be delivered again: number, session and seq.
    pub fn again(&self) -> Vec<(u64, SessionId, u64)> {
        let wanted = self.state.dead.iter().filter(|letter| letter.again);
        wanted.map(|letter| (letter.number, letter.session, letter.seq)).collect()
    }

    /// When the next session is tried again, in milliseconds since 1970; `None`: none lags.
    #[cfg(test)]
    pub(crate) fn next_due_ms(&self) -> Option<u64> {
        self.lags.iter().map(|lag| self.due.get(&lag.session).copied().unwrap_or(0)).min()
    }

    /// Combines the results since the last step into the next one. `None`: there is nothing to log.
    pub fn step(&mut self, told: Vec<DeliveryResult>, now_ms: u64) -> Option<WebhookStep> {
        let mut is_quiet = told.is_empty() && self.missed == 0 && self.read - self.state.after < QUIET_MAX;
        let (mut given_up, mut again) = (Vec::new(), Vec::new());
        for one in told {
            match one.what {
                // There was no time for it: it will be tried again.
                BatchSource::Dead(_) if one.why.is_none() && one.next <= one.upto => {}
                BatchSource::Dead(number) => again.push((number, one.why.map(short))),
                BatchSource::New | BatchSource::Late => given_up.extend(self.record_result(one, now_ms)),
            }
        }
        is_quiet &= self.lags == self.state.lags;
        let step = WebhookStep {
            version: self.state.version,
            after: self.read,
            lags: self.lags.clone(),
            given_up,
            again,
            missed: self.missed,
        };
        (!is_quiet).then_some(step)
    }

    fn record_result(&mut self, told: DeliveryResult, now_ms: u64) -> Option<AbandonedDelivery> {
        let DeliveryResult { session, next, upto, why, wait_ms, .. } = told;
        let at = match find(&self.lags, session) {
            Ok(at) => at,
            Err(_) if next > upto => return None,
            Err(at) => {
                self.lags.insert(at, untried(session, next, upto));
                at
            }
        };
        let lag = &mut self.lags[at];
        if next > lag.next {
            *lag = untried(session, next, lag.upto);
        }
        let mut given_up = None;
        self.due.remove(&session);
        if let Some(why) = why.map(short) {
            lag.tries = lag.tries.saturating_add(1);
            lag.since_ms = if lag.since_ms == 0 { now_ms } else { lag.since_ms };
            if now_ms.saturating_sub(lag.since_ms) >= self.give_up_ms {
                given_up = Some(AbandonedDelivery { session, seq: lag.next, why });
                *lag = untried(session, lag.next + 1, lag.upto);
            } else {
                lag.why = why;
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

fn untried(session: SessionId, next: u64, upto: u64) -> Lag {
    Lag { session, next, upto, tries: 0, since_ms: 0, why: String::new() }
}

fn find(lags: &[Lag], session: SessionId) -> Result<usize, usize> {
    lags.binary_search_by_key(&session, |lag| lag.session)
}

/// Doubles with each try. Up to a quarter is added, so that sessions that failed together are not retried together.
fn pause_ms(lag: &Lag) -> u64 {
    let pause = PAUSE_MS_MIN.saturating_mul(1 << lag.tries.saturating_sub(1).min(20)).min(PAUSE_MS_MAX);
    pause + pause / 4 * (lag.session.0 % 16) as u64 / 16
}

fn short(mut why: String) -> String {
    why.retain(|c| !c.is_control());
    let mut end = why.len().min(WEBHOOK_WHY_BYTES_MAX);
    while !why.is_char_boundary(end) {
        end -= 1;
    }
    why.truncate(end);
    why
}
