//! Tests the checks of what clients observe on short histories: order, reads, cursors and streams.

use super::builder::*;
use crate::history::*;

#[test]
fn overlapping_sends_may_be_stored_in_either_order() {
    for (first, second) in [(1, 2), (2, 1)] {
        let mut builder = HistoryBuilder::new();
        let (x, y) = (
            builder.invoke(VISITOR, send(1, "x")),
            builder.invoke(
                TAB,
                Request::Send { session: session(), device: DeviceId::from("tab"), n: 1, text: "y".into() },
            ),
        );
        builder.acked(x, first).acked(y, second);
        let mut events = [visitor(first, "x"), visitor(second, "y")];
        events.sort_by_key(|event| event.seq);
        builder.finals(&events).assert_passes();
    }
}

#[test]
fn a_later_operation_must_have_a_higher_seq() {
    let events = [visitor(1, "y"), visitor(2, "x")];
    let mut builder = HistoryBuilder::new();
    builder.sent(VISITOR, 2, "x", 2).sent(TAB, 1, "y", 1);
    builder.finals(&events).assert_violates("real-time-order");
    // Receiving or reading an event also proves that it happened.
    let mut builder = HistoryBuilder::new();
    let x = builder.invoke(VISITOR, send(2, "x"));
    builder.delivered(TAB, 1, &events[1..]).sent(TAB, 1, "y", 1).acked(x, 2);
    builder.finals(&events).assert_violates("real-time-order");
    let mut builder = HistoryBuilder::new();
    let x = builder.invoke(VISITOR, send(2, "x"));
    builder.completed_op(TAB, history(9, 1), page(&[], 2)).sent(TAB, 1, "y", 1).acked(x, 2);
    builder.finals(&events).assert_violates("real-time-order");
    // The close began after an event with a higher seq was acked.
    let events = [visitor(1, "x"), closed(2, "visitor"), visitor(3, "y")];
    let mut builder = HistoryBuilder::new();
    builder.sent(VISITOR, 1, "x", 1).sent(VISITOR, 2, "y", 3).completed_op(VISITOR, close(), None);
    builder.finals(&events).assert_violates("real-time-order");
}

#[test]
fn sends_of_a_device_must_be_stored_in_counter_order() {
    let events = [visitor(1, "x"), visitor(2, "y")];
    let mut builder = HistoryBuilder::new();
    let (y, x) = (builder.invoke(VISITOR, send(1, "y")), builder.invoke(VISITOR, send(2, "x")));
    builder.acked(x, 1).acked(y, 2);
    builder.finals(&events).assert_violates("real-time-order");
}

#[test]
fn a_read_must_include_all_previously_observed_events() {
    let events = [visitor(1, "x"), visitor(2, "y"), visitor(3, "z")];
    let base = || {
        let mut builder = HistoryBuilder::new();
        builder.sent(VISITOR, 1, "x", 1).sent(VISITOR, 2, "y", 2).sent(VISITOR, 3, "z", 3);
        builder
    };
    let read = |after, limit, events: &[Event], head| {
        let mut builder = base();
        builder.completed_op(A, history(after, limit), page(events, head));
        builder
    };
    read(0, 9, &events, 3).finals(&events).assert_passes();
    read(1, 1, &events[1..2], 3).finals(&events).assert_passes();
    read(7, 5, &[], 3).finals(&events).assert_passes();
    read(0, 9, &events[..2], 2).finals(&events).assert_violates("fresh-reads");
    read(0, 9, &[], 0).finals(&events).assert_violates("fresh-reads");
    read(0, 9, &events[..2], 3).finals(&events).assert_violates("fresh-reads");
    read(0, 9, &[events[0].clone(), events[2].clone()], 3).finals(&events).assert_violates("fresh-reads");
    read(0, 1, &events, 3).finals(&events).assert_violates("fresh-reads");
    read(0, 9, &events, 2).finals(&events).assert_violates("fresh-reads");
    read(4, 9, &[], 8).finals(&events).assert_violates("fresh-reads");
    // A read that began before the last ack may lack that send.
    let mut builder = HistoryBuilder::new();
    builder.sent(VISITOR, 1, "x", 1);
    let op = builder.invoke(A, history(0, 9));
    builder.sent(VISITOR, 2, "y", 2).ok(op, page(&events[..1], 1));
    builder.finals(&events[..2]).assert_passes();
}

#[test]
fn reads_of_a_client_must_be_monotonic() {
    let events = [visitor(1, "x"), visitor(2, "y")];
    let mut builder = HistoryBuilder::new();
    builder.sent(VISITOR, 1, "x", 1).sent(VISITOR, 2, "y", 2);
    builder.clone().completed_op(TAB, history(0, 9), page(&events, 2)).finals(&events).assert_passes();
    builder
        .clone()
        .completed_op(VISITOR, history(0, 9), page(&events[..1], 1))
        .finals(&events)
        .assert_violates("monotonic-reads");
    let mut again = builder.clone();
    again.completed_op(A, history(0, 9), page(&events, 2)).completed_op(A, history(0, 9), page(&events[..1], 1));
    again.finals(&events).assert_violates("monotonic-reads");
    let mut delivered = builder.clone();
    delivered.delivered(TAB, 1, &events).completed_op(TAB, history(0, 9), page(&events[..1], 1));
    delivered.finals(&events).assert_violates("monotonic-reads");
    // Two reads at the same time may end in either order.
    let (first, second) = (builder.invoke(B, history(5, 1)), builder.invoke(B, history(5, 1)));
    builder.ok(first, page(&[], 2)).ok(second, page(&[], 2)).finals(&events).assert_passes();
}

fn cursor(received: u64, read: u64) -> Body {
    Body::Cursor { client: ClientId(A), session: session(), by: Party::Visitor, received, read }
}

#[test]
fn cursors_must_not_move_backward_or_past_the_head() {
    let events = [visitor(1, "x"), visitor(2, "y")];
    let mut base = HistoryBuilder::new();
    base.sent(VISITOR, 1, "x", 1).sent(VISITOR, 2, "y", 2);
    base.clone().record(cursor(1, 0)).record(cursor(2, 0)).record(cursor(2, 2)).finals(&events).assert_passes();
    base.clone().record(cursor(2, 0)).record(cursor(1, 0)).finals(&events).assert_violates("cursors");
    base.clone().record(cursor(2, 2)).record(cursor(2, 1)).finals(&events).assert_violates("cursors");
    base.clone().record(cursor(3, 0)).finals(&events).assert_violates("cursors");
    let ask = || Request::Cursor { session: session(), received: Some(1), read: None };
    let answer = |received| Some(Reply::Cursor { received, read: 0 });
    base.clone()
        .completed_op(VISITOR, ask(), answer(1))
        .completed_op(TAB, ask(), answer(2))
        .finals(&events)
        .assert_passes();
    base.clone()
        .completed_op(VISITOR, ask(), answer(2))
        .completed_op(TAB, ask(), answer(1))
        .finals(&events)
        .assert_violates("cursors");
}

/// Builds a session that is assigned to `a`, moved to `b`, closed, and assigned to `a` again.
fn long_session() -> ([Event; 9], HistoryBuilder) {
    let events = [
        visitor(1, "x"),
        assigned(2, "a"),
        visitor(3, "y"),
        assigned(4, "b"),
        closed(5, "system"),
        visitor(6, "z"),
        assigned(7, "a"),
        agent(8, "a", "w"),
        visitor(9, "v"),
    ];
    let mut builder = HistoryBuilder::new();
    builder.sent(VISITOR, 1, "x", 1).sent(VISITOR, 2, "y", 3).completed_op(OPERATOR, to_agent("b"), None);
    builder.sent(VISITOR, 3, "z", 6).sent(A, 1, "w", 8).sent(VISITOR, 4, "v", 9);
    (events, builder)
}

#[test]
fn complete_streams_pass() {
    let (events, builder) = long_session();
    builder.clone().delivered(VISITOR, 1, &events).finals(&events).assert_passes();
    builder
        .clone()
        .delivered(VISITOR, 1, &events[..4])
        .delivered(VISITOR, 2, &events[4..])
        .finals(&events)
        .assert_passes();
    // An agent may receive a conversation from its first event, or from the agent's `assigned`.
    builder.clone().delivered(A, 1, &events[..4]).delivered(A, 1, &events[5..]).finals(&events).assert_passes();
    builder.clone().delivered(A, 1, &events[1..4]).delivered(A, 1, &events[6..]).finals(&events).assert_passes();
    builder.clone().delivered(B, 1, &events[3..5]).finals(&events).assert_passes();
    // The end of a part may be missing if it happened while no socket was open.
    builder.clone().delivered(A, 1, &events[..3]).delivered(A, 2, &events[5..]).finals(&events).assert_passes();
}

#[test]
fn gaps_duplicates_and_extra_events_in_streams_are_detected() {
    let (events, builder) = long_session();
    let broken = |client, parts: &[(u64, &[Event])]| {
        let mut builder = builder.clone();
        for (socket, part) in parts {
            builder.delivered(client, *socket, part);
        }
        builder.finals(&events).assert_violates("stream");
    };
    broken(VISITOR, &[(1, &events[1..])]);
    broken(VISITOR, &[(1, &events[..3]), (1, &events[4..])]);
    broken(VISITOR, &[(1, &events[..3]), (2, &events[4..])]);
    broken(VISITOR, &[(1, &events[..3]), (2, &events[2..])]);
    broken(VISITOR, &[(2, &events[..3]), (1, &events[3..])]);
    broken(VISITOR, &[(1, &events), (1, &[visitor(10, "new")])]);
    broken(A, &[(1, &events[2..4])]);
    broken(A, &[(1, &events[..5])]);
    broken(A, &[(1, &events[..2]), (1, &events[3..4])]);
    broken(A, &[(1, &events[..3]), (1, &events[5..])]);
    broken(A, &[(1, &events[..4]), (1, &events[7..])]);
    broken(B, &[(1, &events[2..5])]);
    broken(B, &[(1, &events[3..6])]);
}

#[test]
fn clients_connected_at_the_end_must_have_caught_up() {
    let (events, builder) = long_session();
    let delivered = |client, events: &[Event]| {
        let mut builder = builder.clone();
        builder.connected(client, 1).delivered(client, 1, events);
        builder
    };
    delivered(VISITOR, &events).finals(&events).assert_passes();
    delivered(A, &events[6..]).finals(&events).assert_passes();
    delivered(B, &events[3..5]).finals(&events).assert_passes();
    delivered(VISITOR, &events[..8]).disconnected(VISITOR, 1).finals(&events).assert_passes();
    delivered(VISITOR, &events[..8]).finals(&events).assert_violates("caught-up");
    delivered(VISITOR, &[]).finals(&events).assert_violates("caught-up");
    delivered(A, &events[6..8]).finals(&events).assert_violates("caught-up");
    delivered(A, &[]).finals(&events).assert_violates("caught-up");
    delivered(B, &events[3..4]).finals(&events).assert_violates("caught-up");
    delivered(VISITOR, &events[..8])
        .disconnected(VISITOR, 1)
        .connected(VISITOR, 2)
        .finals(&events)
        .assert_violates("caught-up");
}
