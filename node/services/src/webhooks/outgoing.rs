//! Turns a session's events into the requests that a webhook gets: the events themselves, `opened` and `missed`.
//! Invariant: they are derived from the shard's state before each attempt, so nothing more is stored or must be erased.

use super::Target;
use super::payload::WebhookMissed;
use super::subscription::{OPENED_KIND, is_subscribed};
use chat::ApplyError;
use chat::delivery::webhook_delivery::{BatchSource, EventBatch};
use cluster::shard::Shard;
use proto::ids::{SessionId, VisitorId};
use proto::log::command::Event;
use proto::model::reader::Reader;
use proto::peer::feed::FeedPage;

/// How long a visitor has to read a reply before it counts as missed, in milliseconds.
const MISSED_AFTER_MS: u64 = 10_000;

/// The requests for consecutive events of a session, which are sent one after the other.
pub(super) struct OutgoingBatch {
    pub source: BatchSource,
    pub session: SessionId,
    pub visitor: VisitorId,
    pub requests: Vec<Outgoing>,
    /// The last seq of the batch, including events without a request.
    pub upto: u64,
}

pub(super) struct Outgoing {
    /// The seq from which delivery continues if this request fails.
    pub seq: u64,
    pub event: Event,
    pub purpose: Purpose,
}

pub(super) enum Purpose {
    Event,
    Opened,
    Missed(WebhookMissed),
}

impl Target {
    /// Whether an event may cause a request. It reads nothing.
    pub(super) fn may_want(&self, event: &Event) -> bool {
        if self.is_for_missed() {
            return chat::is_reply(&event.body);
        }
        is_subscribed(&self.subscription.kinds, event)
            || self.subscription.names(OPENED_KIND) && chat::can_begin_conversation(&event.body)
    }

    pub(super) fn prepare(&self, shard: &Shard, batch: EventBatch) -> Result<OutgoingBatch, ApplyError> {
        let EventBatch { source, session, visitor, events, upto } = batch;
        let mut requests = Vec::new();
        for event in events {
            let seq = event.seq;
            if self.is_for_missed() {
                requests.extend(missed(shard, self.reader(), session, seq)?);
                continue;
            }
            let is_first = self.subscription.names(OPENED_KIND)
                && shard.peek_blocking(|state, rows| state.began_conversation(rows, session, &event))?;
            if is_first {
                requests.push(Outgoing { seq, event: event.clone(), purpose: Purpose::Opened });
            }
            // A dead letter is replayed even if its kind has changed, as it does after an erasure.
            let is_replay = matches!(source, BatchSource::Dead(_)) && !is_first;
            if is_replay || is_subscribed(&self.subscription.kinds, &event) {
                requests.push(Outgoing { seq, event, purpose: Purpose::Event });
            }
        }
        Ok(OutgoingBatch { source, session, visitor, requests, upto })
    }
}

fn missed(shard: &Shard, reader: Reader, session: SessionId, seq: u64) -> Result<Option<Outgoing>, ApplyError> {
    shard.peek(|state, rows| {
        let Some(unread) = state.seen_by(reader).unread_replies(rows, session, seq)? else { return Ok(None) };
        // Only a signed ID is safe for a notification: anyone can type another customer's address.
        let identity = state.seen_by(reader).session(rows, session)?.and_then(|view| view.identity);
        let missed = WebhookMissed { user: identity.map(|identity| identity.user().to_owned()), unread: unread.count };
        Ok(Some(Outgoing { seq, event: unread.newest, purpose: Purpose::Missed(missed) }))
    })
}

/// Ends the page before the first reply that its visitor still has time to read. Returns when that time is over, in
/// milliseconds since 1970.
pub(super) fn hold_back_recent_replies(page: &mut FeedPage, now_ms: u64) -> Option<u64> {
    let due_ms = |event: &Event| event.ts_ms + MISSED_AFTER_MS;
    let at = page.items.iter().position(|item| chat::is_reply(&item.event.body) && due_ms(&item.event) > now_ms)?;
    let first = page.items.drain(at..).next()?;
    page.next = first.number - 1;
    Some(due_ms(&first.event))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ids::AgentId;
    use proto::log::command::{EventBody, Party};
    use proto::peer::feed::FeedItem;

    fn item(number: u64, from: Party, ts_ms: u64) -> FeedItem {
        let body = EventBody::Message {
            from,
            device: "d".into(),
            n: 0,
            cid: "c".into(),
            text: "hello".into(),
            reply_to: None,
            attachments: Vec::new(),
        };
        FeedItem { number, session: SessionId(1), visitor: VisitorId(1), event: Event { seq: number, ts_ms, body } }
    }

    #[test]
    fn feed_position_stays_before_a_reply_until_it_is_due() {
        let agent = Party::Agent(AgentId(1));
        let held = |now_ms| {
            let items = vec![item(3, agent, 1_000), item(5, Party::Visitor, 2_000), item(8, agent, 3_000)];
            let mut page = FeedPage { items, next: 9, head: 9, first: 1 };
            let due_ms = hold_back_recent_replies(&mut page, now_ms);
            (page.items.len(), page.next, due_ms)
        };
        assert_eq!(held(10_999), (0, 2, Some(11_000)));
        assert_eq!(held(11_000), (2, 7, Some(13_000)));
        assert_eq!(held(13_000), (3, 9, None));
    }
}
