//! Tests of webhook delivery with a failing receiver and with leader failures.

use super::world::*;
use crate::delivery::webhook_delivery::{
    BatchSource, DeliveryQueue, DeliveryResult, EventBatch, PAUSE_MS_MAX, PAUSE_MS_MIN,
};
use crate::limits::{FEED_SCAN_MAX, WEBHOOK_BACKLOGS_MAX, WEBHOOK_DEAD_LETTERS_MAX};
use crate::{Rejection, Reply};
use proptest::prelude::*;
use proto::ids::{SessionId, WebhookId};
use proto::log::command::{Command, Event, Party};
use proto::model::webhook::{AbandonedDelivery, WebhookChange, WebhookState, WebhookStep};
use std::collections::BTreeMap;

const HOOK: WebhookId = WebhookId(1);
const DAY_MS: u64 = 86_400_000;

fn change(world: &mut World, change: WebhookChange) -> Reply {
    world.apply(Command::Webhook { webhook: HOOK, change }).reply
}

fn state(world: &World) -> WebhookState {
    world.shard.webhook(&world.rows, HOOK).unwrap().0.expect("the webhook has started")
}

fn with_webhook() -> World {
    let mut world = World::single_shard();
    assert_eq!(change(&mut world, WebhookChange::Begin), Reply::Done);
    world
}

fn queue(world: &World) -> DeliveryQueue {
    DeliveryQueue::new(state(world), DAY_MS)
}

/// Returns the batches that are due for delivery at `now_ms`.
fn due_batches(world: &World, queue: &mut DeliveryQueue, now_ms: u64) -> Vec<EventBatch> {
    let mut found = Vec::new();
    if let Some((after, limit)) = queue.next_read() {
        let page = world.shard.feed(&world.rows, SITE, after, limit, usize::MAX).unwrap();
        found = queue.take(page, |_| true);
    }
    for (session, next, upto) in queue.due_retries(now_ms) {
        let events = world.shard.events_between(&world.rows, session, (next, upto), 8).unwrap();
        let (visitor, events) = events.expect("the session exists");
        let upto = events.last().map_or(upto, |event| event.seq);
        found.push(EventBatch { source: BatchSource::Late, session, visitor, events, upto });
    }
    found
}

/// A receiver that records seqs in the order of their arrival.
#[derive(Default)]
struct Receiver {
    received: BTreeMap<SessionId, Vec<u64>>,
}

impl Receiver {
    /// Delivers a batch until `should_fail` returns true.
    fn take(&mut self, batch: &EventBatch, mut should_fail: impl FnMut(&Event) -> bool) -> DeliveryResult {
        let EventBatch { source, session, upto, .. } = *batch;
        for event in &batch.events {
            if should_fail(event) {
                let reason = Some("500".to_owned());
                return DeliveryResult { source, session, next: event.seq, upto, reason, wait_ms: 0 };
            }
            self.received.entry(session).or_default().push(event.seq);
        }
        DeliveryResult { source, session, next: upto + 1, upto, reason: None, wait_ms: 0 }
    }

    /// Checks that the first deliveries of a session's events are in order. Duplicates are allowed.
    fn check_order(&self) {
        for (session, seqs) in &self.received {
            let mut last = 0;
            for seq in seqs {
                assert!(*seq <= last + 1, "{session}: {seq} came before {}", last + 1);
                last = last.max(*seq);
            }
        }
    }
}

/// Runs one round of deliveries and logs its step. `should_fail` selects the deliveries that fail.
fn round(
    world: &mut World,
    queue: &mut DeliveryQueue,
    receiver: &mut Receiver,
    now_ms: u64,
    mut should_fail: impl FnMut(&Event) -> bool,
) {
    let batches = due_batches(world, queue, now_ms);
    let results = batches.iter().map(|batch| receiver.take(batch, &mut should_fail)).collect();
    if let Some(step) = queue.step(results, now_ms) {
        assert_eq!(change(world, WebhookChange::Step(Box::new(step))), Reply::Done);
    }
    queue.refresh(state(world));
}

fn send_messages(world: &mut World, sessions: u128, count: u64) {
    for id in 1..=sessions {
        world.apply(open(id));
    }
    for n in 1..=count {
        for id in 1..=sessions {
            world.apply(say(id, Party::Visitor, n, "x"));
        }
    }
}

#[test]
fn webhook_gets_only_later_events_and_begin_is_idempotent() {
    let mut world = World::single_shard();
    send_messages(&mut world, 1, 3);
    change(&mut world, WebhookChange::Begin);
    world.apply(say(1, Party::Visitor, 4, "new"));
    change(&mut world, WebhookChange::Begin);
    let (mut queue, mut receiver) = (queue(&world), Receiver::default());
    round(&mut world, &mut queue, &mut receiver, 1, |_| false);
    assert_eq!(receiver.received, BTreeMap::from([(SessionId(1), vec![4])]));
    assert_eq!(world.shard.webhooks(&world.rows).unwrap(), [HOOK]);
    world.checkpoint_and_evict();
    assert_eq!((state(&world).after, world.shard.webhooks(&world.rows).unwrap()), (4, vec![HOOK]));
    change(&mut world, WebhookChange::End);
    assert_eq!(world.shard.webhook(&world.rows, HOOK).unwrap(), (None, 4));
    assert!(world.shard.webhooks(&world.rows).unwrap().is_empty());
    world.checkpoint_and_evict();
    assert!(world.shard.webhooks(&world.rows).unwrap().is_empty());
}

#[test]
fn failing_event_delays_only_its_own_session() {
    let mut world = with_webhook();
    send_messages(&mut world, 3, 5);
    let (mut queue, mut receiver) = (queue(&world), Receiver::default());
    let is_failing_event = |event: &Event| event.seq == 3;
    let session_2_seqs = |seqs: &Receiver| seqs.received[&SessionId(2)].clone();
    let batches = due_batches(&world, &mut queue, 1);
    let results =
        batches.iter().map(|batch| receiver.take(batch, |e| batch.session == SessionId(2) && is_failing_event(e)));
    let step = queue.step(results.collect(), 1).unwrap();
    change(&mut world, WebhookChange::Step(Box::new(step)));
    queue.refresh(state(&world));
    assert_eq!(
        (session_2_seqs(&receiver), receiver.received[&SessionId(1)].len(), receiver.received[&SessionId(3)].len()),
        (vec![1, 2], 5, 5)
    );
    // New events of the session wait behind the failed one, while others are delivered.
    world.apply(say(2, Party::Visitor, 6, "x"));
    world.apply(say(3, Party::Visitor, 6, "x"));
    round(&mut world, &mut queue, &mut receiver, 2, |_| false);
    assert_eq!((session_2_seqs(&receiver), receiver.received[&SessionId(3)].len()), (vec![1, 2], 6));
    let lag = state(&world).lags[0].clone();
    assert_eq!((lag.next, lag.upto, lag.tries, lag.since_ms, lag.reason.as_str()), (3, 6, 1, 1, "500"));
    let due_ms = queue.next_due_ms().unwrap();
    assert!((1 + PAUSE_MS_MIN..=1 + PAUSE_MS_MIN * 5 / 4).contains(&due_ms));
    round(&mut world, &mut queue, &mut receiver, due_ms, |_| false);
    assert_eq!(session_2_seqs(&receiver), [1, 2, 3, 4, 5, 6]);
    assert!(state(&world).lags.is_empty() && queue.next_due_ms().is_none());
}

#[test]
fn persistent_failure_becomes_a_dead_letter_that_can_be_replayed() {
    let mut world = with_webhook();
    send_messages(&mut world, 1, 3);
    let (mut queue, mut receiver) = (queue(&world), Receiver::default());
    let (mut now_ms, mut tries) = (1, 0);
    while state(&world).dead.is_empty() {
        round(&mut world, &mut queue, &mut receiver, now_ms, |event| event.seq == 2);
        let next_ms = queue.next_due_ms().unwrap_or(now_ms);
        assert!(next_ms.saturating_sub(now_ms) <= PAUSE_MS_MAX * 5 / 4);
        (now_ms, tries) = (next_ms.max(now_ms), tries + 1);
    }
    assert!((100..200).contains(&tries) && now_ms > DAY_MS, "{tries} attempts in a day");
    round(&mut world, &mut queue, &mut receiver, now_ms, |_| false);
    assert_eq!(receiver.received[&SessionId(1)], [1, 3]);
    let letter = state(&world).dead[0].clone();
    assert_eq!((letter.number, letter.session, letter.seq, letter.reason.as_str()), (1, SessionId(1), 2, "500"));

    change(&mut world, WebhookChange::Replay { letter: None });
    queue.refresh(state(&world));
    assert_eq!(queue.replays(), [(1, SessionId(1), 2)]);
    let tried = |reason: Option<&str>| {
        let (reason, next) = (reason.map(str::to_owned), if reason.is_some() { 2 } else { 3 });
        vec![DeliveryResult { source: BatchSource::Dead(1), session: SessionId(1), next, upto: 2, reason, wait_ms: 0 }]
    };
    let new_backlog = DeliveryResult {
        source: BatchSource::Dead(1),
        session: SessionId(1),
        next: 2,
        upto: 2,
        reason: None,
        wait_ms: 0,
    };
    let step = queue.step(vec![new_backlog], now_ms).unwrap();
    change(&mut world, WebhookChange::Step(Box::new(step)));
    queue.refresh(state(&world));
    assert_eq!(queue.replays(), [(1, SessionId(1), 2)], "the replay was not attempted yet");
    let step = queue.step(tried(Some("gone\nfor good")), now_ms).unwrap();
    change(&mut world, WebhookChange::Step(Box::new(step)));
    assert_eq!((state(&world).dead[0].again, state(&world).dead[0].reason.as_str()), (false, "gonefor good"));
    change(&mut world, WebhookChange::Replay { letter: Some(1) });
    queue.refresh(state(&world));
    let step = queue.step(tried(None), now_ms).unwrap();
    change(&mut world, WebhookChange::Step(Box::new(step)));
    assert!(state(&world).dead.is_empty());
}

#[test]
fn outdated_or_invalid_step_changes_nothing() {
    let mut world = with_webhook();
    send_messages(&mut world, 2, 2);
    let (mut old, mut new) = (queue(&world), queue(&world));
    let mut receiver = Receiver::default();
    let sent = due_batches(&world, &mut old, 1);
    let results = sent.iter().map(|batch| receiver.take(batch, |_| true)).collect();
    round(&mut world, &mut new, &mut receiver, 1, |_| false);
    let late = old.step(results, 1).unwrap();
    let before = state(&world);
    assert_eq!(change(&mut world, WebhookChange::Step(Box::new(late))), Reply::Rejected(Rejection::Changed));
    assert_eq!(state(&world), before);
    let step = WebhookStep {
        version: before.version,
        after: before.after,
        lags: Vec::new(),
        given_up: Vec::new(),
        again: Vec::new(),
        missed: 0,
    };
    for wrong in [
        WebhookStep { after: before.after + 1, ..step.clone() },
        WebhookStep { after: before.after - 1, ..step.clone() },
        WebhookStep { missed: 1_000, ..step.clone() },
        WebhookStep { again: vec![(1, Some("x".repeat(129)))], ..step.clone() },
    ] {
        let refused = change(&mut world, WebhookChange::Step(Box::new(wrong)));
        assert!(matches!(refused, Reply::Rejected(Rejection::RulesInvalid(_))));
    }
    assert_eq!(state(&world), before);
}

#[test]
fn dead_letters_and_lagging_sessions_are_bounded() {
    let mut world = with_webhook();
    send_messages(&mut world, WEBHOOK_BACKLOGS_MAX as u128 + 44, 1);
    let (mut queue, mut receiver) = (queue(&world), Receiver::default());
    for _ in 0..5 {
        round(&mut world, &mut queue, &mut receiver, 1, |_| true);
    }
    assert_eq!(
        (state(&world).lags.len(), queue.next_read()),
        (WEBHOOK_BACKLOGS_MAX, None),
        "no new events are read until some sessions catch up"
    );
    let reason = "500".to_owned();
    let given_up = vec![AbandonedDelivery { session: SessionId(1), seq: 1, reason }; WEBHOOK_BACKLOGS_MAX];
    for _ in 0..2 {
        let WebhookState { version, after, lags, .. } = state(&world);
        let step = WebhookStep { version, after, lags, given_up: given_up.clone(), again: Vec::new(), missed: 0 };
        change(&mut world, WebhookChange::Step(Box::new(step)));
    }
    let after = state(&world);
    assert_eq!((after.dead.len(), after.dropped, after.letters), (WEBHOOK_DEAD_LETTERS_MAX, 256, 512));
    assert_eq!(after.dead[0].number, 257);
    change(&mut world, WebhookChange::Discard { letter: 257 });
    assert_eq!(state(&world).dead[0].number, 258);
}

#[test]
fn filtered_events_are_logged_only_as_occasional_progress() {
    let mut world = with_webhook();
    send_messages(&mut world, 1, 3);
    let mut queue = queue(&world);
    let page = world.shard.feed(&world.rows, SITE, 0, 100, usize::MAX).unwrap();
    assert!(queue.take(page, |_| false).is_empty());
    assert_eq!(queue.step(Vec::new(), 1), None);
    assert_eq!(queue.next_read().map(|(after, _)| after), Some(3), "filtered events are not read again");
    // Progress is logged once so many events were skipped that a new leader would be slow to reread them.
    let mut passed = 3;
    let (mut n, mut step) = (3, None);
    while step.is_none() {
        for _ in 0..FEED_SCAN_MAX {
            n += 1;
            world.apply(say(1, Party::Visitor, n, "x"));
        }
        while passed < world.shard.feed_head() {
            let page = world.shard.feed(&world.rows, SITE, passed, FEED_SCAN_MAX, usize::MAX).unwrap();
            passed = page.next;
            assert!(queue.take(page, |_| false).is_empty());
        }
        step = queue.step(Vec::new(), 1);
    }
    assert_eq!(step.map(|step| step.after), Some(passed));
    assert!((10_000..13_000).contains(&passed));
}

#[test]
fn events_dropped_from_the_feed_are_counted_as_missed() {
    let mut queue = DeliveryQueue::new(WebhookState { after: 10, ..WebhookState::default() }, DAY_MS);
    let page = proto::peer::feed::FeedPage { items: Vec::new(), next: 300, head: 300, first: 257 };
    assert!(queue.take(page, |_| true).is_empty());
    let step = queue.step(Vec::new(), 1).unwrap();
    assert_eq!((step.after, step.missed), (300, 246));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn events_are_delivered_in_order_despite_failures_and_failovers(
        steps in proptest::collection::vec((0..4_u8, 1..5_u128, any::<u64>()), 1..120)
    ) {
        let (mut world, mut receiver, mut last_sent) = (with_webhook(), Receiver::default(), BTreeMap::new());
        for id in 1..5 {
            world.apply(open(id));
        }
        let mut queue = queue(&world);
        let mut now_ms = 1;
        for (action, id, random) in steps {
            match action {
                // A visitor writes.
                0 | 1 => {
                    let n = last_sent.entry(SessionId(id)).and_modify(|n| *n += 1).or_insert(1);
                    world.apply(say(id, Party::Visitor, *n, "x"));
                }
                // A round in which some deliveries fail.
                2 => {
                    now_ms += random % 3_000;
                    let bits = random >> 13;
                    round(&mut world, &mut queue, &mut receiver, now_ms, |event| bits >> (event.seq % 40) & 1 == 1);
                }
                // A leader fails after delivering some events, but before logging that.
                _ => {
                    for batch in due_batches(&world, &mut queue, now_ms) {
                        receiver.take(&batch, |event| random >> (event.seq % 50) & 1 == 1);
                    }
                    if random % 2 == 0 {
                        world.checkpoint_and_evict();
                    }
                    queue = DeliveryQueue::new(state(&world), DAY_MS);
                }
            }
            receiver.check_order();
        }
        for _ in 0..100 {
            now_ms += PAUSE_MS_MAX;
            round(&mut world, &mut queue, &mut receiver, now_ms, |_| false);
        }
        receiver.check_order();
        let last: BTreeMap<SessionId, u64> =
            receiver.received.iter().map(|(session, seqs)| (*session, seqs.iter().copied().max().unwrap_or(0))).collect();
        prop_assert_eq!(last, last_sent);
        prop_assert!(state(&world).lags.is_empty() && state(&world).dead.is_empty());
    }
}
