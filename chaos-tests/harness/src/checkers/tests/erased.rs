//! Tests the checks of recalls, erasures, notes and labels on short histories.

use super::builder::{
    A, HistoryBuilder, OPERATOR, TAB, VISITOR, agent, assigned, close, closed, history, page, send, session, visitor,
};
use crate::history::*;

fn event(seq: u64, kind: EventKind) -> Event {
    Event { session: session(), seq: Seq(seq), ts: seq, kind }
}

fn act_event(seq: u64, from: Party, act: Act) -> Event {
    event(seq, EventKind::Act { from, act })
}

fn act(n: u64, act: Act) -> Request {
    Request::Act { session: session(), device: DeviceId::from("d"), n, act }
}

fn recall(of: u64) -> Act {
    Act::Recall { of: Seq(of) }
}

fn note() -> Act {
    Act::Note { text: "between us".into() }
}

fn a() -> Party {
    Party::Agent(AgentId::from("a"))
}

/// Builds a history in which the visitor sends and edits a message, receives both events, and recalls the message.
fn recalled_message() -> HistoryBuilder {
    let mut builder = HistoryBuilder::new();
    builder.connected(TAB, 1).sent(VISITOR, 1, "one", 1);
    let edit = Act::Edit { of: Seq(1), text: "won".into() };
    let op = builder.invoke(VISITOR, act(2, edit.clone()));
    builder.acked(op, 2).delivered(TAB, 1, &[visitor(1, "one"), act_event(2, Party::Visitor, edit)]);
    let op = builder.invoke(VISITOR, act(3, recall(1)));
    builder.acked(op, 3).delivered(TAB, 1, &[act_event(3, Party::Visitor, recall(1))]);
    builder
}

fn after(text: &str, edited: &str) -> [Event; 3] {
    let edit = Act::Edit { of: Seq(1), text: edited.into() };
    [visitor(1, text), act_event(2, Party::Visitor, edit), act_event(3, Party::Visitor, recall(1))]
}

#[test]
fn recalled_text_must_be_missing_from_later_reads() {
    let mut valid = recalled_message();
    valid.completed_op(TAB, history(0, 9), page(&after("", ""), 3)).finals(&after("", "")).assert_passes();
    for (text, edited) in [("one", ""), ("", "won")] {
        let mut invalid = recalled_message();
        invalid.finals(&after(text, edited)).assert_violates("taken-back");
        let mut invalid = recalled_message();
        invalid
            .completed_op(TAB, history(0, 9), page(&after(text, edited), 3))
            .finals(&after("", ""))
            .assert_violates("taken-back");
    }
    // The same holds for a socket that is opened later, although the author may still have its own text.
    let mut invalid = recalled_message();
    let other = act_event(4, Party::Visitor, Act::Edit { of: Seq(1), text: "won".into() });
    invalid
        .connected(A, 1)
        .disconnected(A, 1)
        .connected(A, 2)
        .delivered(A, 2, &[other])
        .finals(&after("", ""))
        .assert_violates("taken-back");
}

#[test]
fn missing_text_without_a_recall_counts_as_lost() {
    let mut invalid = HistoryBuilder::new();
    invalid.sent(VISITOR, 1, "one", 1).finals(&[visitor(1, "")]).assert_violates("acked-once");
    let mut refused = HistoryBuilder::new();
    refused.sent(VISITOR, 1, "one", 1).refused(VISITOR, act(2, recall(1)), "closed");
    refused.finals(&[visitor(1, "")]).assert_violates("acked-once");
}

/// Builds a conversation that is closed but not erased yet.
fn closed_conversation() -> (HistoryBuilder, Vec<Event>) {
    let mut builder = HistoryBuilder::new();
    let events = vec![visitor(1, "one"), assigned(2, "a"), agent(3, "a", "two"), closed(4, "visitor")];
    builder.sent(VISITOR, 1, "one", 1).delivered(A, 0, &events[..2]);
    let op =
        builder.invoke(A, Request::Send { session: session(), device: DeviceId::from("e"), n: 1, text: "two".into() });
    builder.acked(op, 3).completed_op(VISITOR, close(), None);
    (builder, events)
}

#[test]
fn erased_events_must_be_missing_from_later_reads() {
    let gone = |seq| event(seq, EventKind::Gone);
    let erased = event(5, EventKind::Erased { upto: Seq(4) });
    let (mut valid, events) = closed_conversation();
    valid.completed_op(OPERATOR, Request::Erase { session: session() }, None);
    valid.finals(&[gone(1), gone(2), gone(3), gone(4), erased.clone()]).assert_passes();

    let (mut invalid, _) = closed_conversation();
    invalid.completed_op(OPERATOR, Request::Erase { session: session() }, None);
    invalid.finals(&[gone(1), gone(2), events[2].clone(), gone(4), erased.clone()]).assert_violates("taken-back");

    // An erasure without an answer may have had no effect.
    let (mut open, events) = closed_conversation();
    let op = open.invoke(OPERATOR, Request::Erase { session: session() });
    open.unknown(op).finals(&events).assert_passes();
}

#[test]
fn internal_notes_must_not_reach_a_visitor() {
    let begin = || {
        let mut builder = HistoryBuilder::new();
        builder.sent(VISITOR, 1, "one", 1);
        let op = builder.invoke(A, act(1, note()));
        builder.acked(op, 2);
        builder
    };
    let hidden = [visitor(1, "one"), event(2, EventKind::Hidden)];
    begin().completed_op(TAB, history(0, 9), page(&hidden, 2)).finals(&hidden).assert_passes();
    let shown = [visitor(1, "one"), act_event(2, a(), note())];
    begin().completed_op(TAB, history(0, 9), page(&shown, 2)).finals(&hidden).assert_violates("between-agents");
    begin().completed_op(A, history(0, 9), page(&shown, 2)).finals(&hidden).assert_passes();
    let other = [visitor(1, "one"), act_event(2, a(), Act::Note { text: "of nobody".into() })];
    begin().completed_op(A, history(0, 9), page(&other, 2)).finals(&hidden).assert_violates("acts-once");
}

#[test]
fn acts_must_be_stored_in_ack_order() {
    let react = |of: u64| Act::React { of: Seq(of), emoji: "👍".into() };
    let mut builder = HistoryBuilder::new();
    builder.sent(VISITOR, 1, "one", 1).completed_op(
        VISITOR,
        send(2, "two"),
        Some(Reply::Sent { seq: Seq(2), ts: 2, dup: false }),
    );
    let first = builder.invoke(VISITOR, act(3, react(1)));
    builder.acked(first, 4);
    let second = builder.invoke(VISITOR, act(4, react(2)));
    builder.acked(second, 3);
    let events = [
        visitor(1, "one"),
        visitor(2, "two"),
        act_event(3, Party::Visitor, react(2)),
        act_event(4, Party::Visitor, react(1)),
    ];
    builder.finals(&events).assert_violates("acts-order");
}
