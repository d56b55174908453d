//! Tests the checks of stored data on short histories: acks, refusals, unknown outcomes, authors, payloads, seqs and
//! nodes.

use super::builder::*;
use crate::history::*;

fn two_sends() -> HistoryBuilder {
    let mut builder = HistoryBuilder::new();
    builder.sent(VISITOR, 1, "x", 1).sent(VISITOR, 2, "y", 2);
    builder
}

#[test]
fn an_acked_send_stored_at_its_seq_passes() {
    two_sends().finals(&[visitor(1, "x"), visitor(2, "y")]).assert_passes();
}

#[test]
fn a_retried_send_with_its_original_seq_passes() {
    let mut builder = two_sends();
    builder.completed_op(VISITOR, send(1, "x"), Some(Reply::Sent { seq: Seq(1), ts: 1, dup: true }));
    builder.finals(&[visitor(1, "x"), visitor(2, "y")]).assert_passes();
}

#[test]
fn a_lost_duplicated_moved_or_altered_send_is_detected() {
    two_sends().finals(&[visitor(1, "x")]).assert_violates("acked-once");
    two_sends().finals(&[visitor(1, "x"), visitor(2, "y"), visitor(3, "y")]).assert_violates("acked-once");
    two_sends().finals(&[visitor(1, "y"), visitor(2, "x")]).assert_violates("acked-once");
    two_sends().finals(&[visitor(1, "x"), agent(2, "a", "y")]).assert_violates("acked-once");
    let later = Event { ts: 9, ..visitor(2, "y") };
    two_sends().finals(&[visitor(1, "x"), later]).assert_violates("acked-once");
}

#[test]
fn a_retried_send_with_another_seq_is_detected() {
    let mut builder = two_sends();
    builder.sent(VISITOR, 1, "x", 3);
    builder.finals(&[visitor(1, "x"), visitor(2, "y"), visitor(3, "x")]).assert_violates("acked-once");
}

#[test]
fn a_refused_send_must_leave_no_trace() {
    let mut builder = HistoryBuilder::new();
    builder.refused(VISITOR, send(1, "x"), "overloaded").sent(VISITOR, 1, "y", 1);
    builder.clone().finals(&[visitor(1, "y")]).assert_passes();
    builder.clone().finals(&[visitor(1, "y"), visitor(2, "x")]).assert_violates("failed-never");
    builder.clone().final_of(1, &[visitor(1, "y")]).final_of(2, &[visitor(1, "x")]).assert_violates("failed-never");
    builder.delivered(VISITOR, 1, &[visitor(1, "x")]).finals(&[visitor(1, "y")]).assert_violates("failed-never");
}

#[test]
fn a_send_with_an_unknown_outcome_is_stored_at_most_once() {
    let mut builder = HistoryBuilder::new();
    let op = builder.invoke(VISITOR, send(1, "x"));
    builder.unknown(op);
    builder.clone().finals(&[]).assert_passes();
    builder.clone().finals(&[visitor(1, "x")]).assert_passes();
    builder.clone().finals(&[visitor(1, "x"), visitor(2, "x")]).assert_violates("unknown-at-most-once");
    // An operation without a result record also has an unknown outcome.
    builder.lines.pop();
    builder.finals(&[visitor(1, "x"), visitor(2, "x")]).assert_violates("unknown-at-most-once");
}

#[test]
fn a_send_number_of_a_device_identifies_one_message() {
    let mut builder = HistoryBuilder::new();
    let op = builder.invoke(VISITOR, send(1, "x"));
    builder.unknown(op).sent(VISITOR, 1, "y", 2);
    builder.finals(&[visitor(1, "x"), visitor(2, "y")]).assert_violates("unknown-at-most-once");
}

#[test]
fn an_unsent_or_misattributed_message_is_detected() {
    two_sends().finals(&[visitor(1, "x"), visitor(2, "y"), visitor(3, "z")]).assert_violates("authors");
    two_sends().finals(&[visitor(1, "x"), agent(2, "b", "y")]).assert_violates("authors");
    two_sends().finals(&[visitor(1, "x"), agent(2, "system", "y")]).assert_violates("authors");
}

#[test]
fn conflicting_events_at_one_seq_are_detected_in_any_source() {
    let valid = [visitor(1, "x"), visitor(2, "y")];
    let invalid = [visitor(1, "x"), visitor(2, "z")];
    two_sends().delivered(VISITOR, 1, &valid).finals(&valid).assert_passes();
    two_sends().delivered(VISITOR, 1, &invalid).finals(&valid).assert_violates("one-payload");
    two_sends().final_of(1, &valid).final_of(2, &invalid).assert_violates("one-payload");
    two_sends().completed_op(VISITOR, history(0, 9), page(&invalid, 2)).finals(&valid).assert_violates("one-payload");
    two_sends().finals(&invalid).assert_violates("one-payload");
    let foreign = Event { session: SessionId::from("t"), ..visitor(2, "y") };
    two_sends().final_of(1, &valid).final_of(2, &[visitor(1, "x"), foreign]).assert_violates("one-payload");
}

#[test]
fn seqs_are_gapless_from_one_and_timestamps_never_decrease() {
    let valid = [visitor(1, "x"), visitor(2, "y")];
    two_sends().final_of(1, &valid).final_of(2, &[visitor(2, "y")]).assert_violates("gapless-finals");
    two_sends().finals(&[visitor(1, "x"), visitor(3, "y")]).assert_violates("gapless-finals");
    two_sends().finals(&[visitor(1, "x"), visitor(1, "y")]).assert_violates("gapless-finals");
    let earlier = Event { ts: 0, ..visitor(2, "y") };
    two_sends().finals(&[visitor(1, "x"), earlier]).assert_violates("gapless-finals");
}

#[test]
fn all_nodes_must_return_the_same_final_histories() {
    let valid = [visitor(1, "x"), visitor(2, "y")];
    two_sends().final_of(1, &valid).final_of(2, &valid[..1]).assert_violates("finals-agree");
    two_sends().final_of(1, &valid).assert_violates("finals-agree");
    two_sends().assert_violates("finals-agree");
    let later = Event { ts: 3, ..visitor(2, "y") };
    two_sends().final_of(1, &valid).final_of(2, &[visitor(1, "x"), later]).assert_violates("finals-agree");
    let mut builder = two_sends();
    let other = SessionId::from("t");
    for node in [1, 2] {
        builder.record(Body::Final { node: NodeId(node), session: other.clone(), events: Vec::new() });
    }
    builder.finals(&valid).assert_violates("finals-agree");
}

#[test]
fn a_malformed_history_is_detected() {
    let mut builder = two_sends();
    builder.finals(&[visitor(1, "x"), visitor(2, "y")]);
    let edit = |change: &dyn Fn(&mut HistoryBuilder)| {
        let mut builder = builder.clone();
        change(&mut builder);
        builder.assert_violates("well-formed");
    };
    edit(&|builder| builder.lines.clear());
    edit(&|builder| _ = builder.lines.remove(0));
    edit(&|builder| builder.lines.last_mut().unwrap().t = 0);
    edit(&|builder| _ = builder.acked(1, 1));
    edit(&|builder| _ = builder.acked(99, 1));
    edit(&|builder| _ = builder.sent(77, 1, "z", 3));
    edit(&|builder| _ = builder.completed_op(VISITOR, close(), page(&[], 0)));
    edit(&|builder| _ = builder.sent(VISITOR, 9, "x", 3));
    edit(&|builder| _ = builder.sent(OPERATOR, 9, "o", 3));
    edit(&|builder| _ = builder.final_of(9, &[]));
}
