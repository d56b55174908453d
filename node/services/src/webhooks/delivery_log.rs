//! Records each webhook's recent deliveries, so that admins can see what was sent and how the receiver responded.
//! Invariant: memory is bounded, and no message content is stored.

use parking_lot::Mutex;
use proto::ids::{SessionId, WebhookId};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use utoipa::ToSchema;

/// The maximum number of deliveries per webhook that a node records and shows.
const DELIVERIES_MAX: usize = 50;

/// One delivery attempt to the webhook endpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Delivery {
    /// The event ID, as sent in the `webhook-id` header.
    #[schema(example = "4f1c2b7a90de4c31a5b6c7d8e9f00112-15")]
    pub event: String,
    #[schema(value_type = String)]
    pub session: SessionId,
    #[schema(example = "message")]
    pub kind: String,
    /// When the request was sent, as a Unix timestamp in milliseconds.
    pub at_ms: u64,
    /// The endpoint's response time in milliseconds.
    pub took_ms: u64,
    /// The reason for the failure. Null if the delivery succeeded.
    pub why: Option<String>,
}

/// This node's recent deliveries.
#[derive(Default)]
pub struct DeliveryLog(Mutex<BTreeMap<WebhookId, VecDeque<Delivery>>>);

impl DeliveryLog {
    pub(super) fn note(&self, webhook: WebhookId, delivery: Delivery) {
        let mut log = self.0.lock();
        let deliveries = log.entry(webhook).or_default();
        deliveries.truncate(DELIVERIES_MAX - 1);
        deliveries.push_front(delivery);
    }

    /// Forgets the deliveries of removed webhooks.
    pub(super) fn keep(&self, is_known: impl Fn(&WebhookId) -> bool) {
        self.0.lock().retain(|webhook, _| is_known(webhook));
    }

    pub fn of(&self, webhook: WebhookId) -> Vec<Delivery> {
        self.0.lock().get(&webhook).map(|found| found.iter().cloned().collect()).unwrap_or_default()
    }
}

pub fn newest(mut deliveries: Vec<Delivery>) -> Vec<Delivery> {
    deliveries.sort_by_key(|delivery| Reverse(delivery.at_ms));
    deliveries.truncate(DELIVERIES_MAX);
    deliveries
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delivery(at_ms: u64) -> Delivery {
        let (session, kind) = (SessionId(7), "message".to_owned());
        Delivery { event: format!("{session}-{at_ms}"), session, kind, at_ms, took_ms: 3, why: None }
    }

    #[test]
    fn newest_deliveries_are_kept_until_the_webhook_is_removed() {
        let (log, webhook) = (DeliveryLog::default(), WebhookId(1));
        (1..=60).for_each(|at_ms| log.note(webhook, delivery(at_ms)));
        log.note(WebhookId(2), delivery(99));
        let times = |found: Vec<Delivery>| found.into_iter().map(|one| one.at_ms).collect::<Vec<_>>();
        assert_eq!(times(log.of(webhook)), (11..=60).rev().collect::<Vec<_>>());
        let from_other_node = (41..=80).map(delivery);
        let all = newest(log.of(webhook).into_iter().chain(from_other_node).collect());
        assert_eq!((all.len(), all[0].at_ms), (50, 80));
        log.keep(|id| *id == webhook);
        assert_eq!((log.of(webhook).len(), log.of(WebhookId(2)).len()), (50, 0));
    }
}
