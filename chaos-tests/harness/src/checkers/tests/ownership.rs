//! Tests the checks of session ownership and of the cluster on short histories: assignment, refusals, linearizability,
//! hashes, epochs, readiness and faults.

use super::builder::*;
use crate::checkers::faults::check_faults;
use crate::checkers::verdict::Outcome;
use crate::checkers::{Limits, check_all_within};
use crate::history::*;

/// Builds a history in which the visitor writes, `a` is assigned, and the visitor receives both events.
fn history_with_agent_a() -> (Vec<Event>, HistoryBuilder) {
    let mut builder = HistoryBuilder::new();
    let events = vec![visitor(1, "x"), assigned(2, "a")];
    builder.sent(VISITOR, 1, "x", 1).delivered(VISITOR, 1, &events);
    (events, builder)
}

fn with_finals(mut builder: HistoryBuilder, events: &[Event], more: &[Event]) -> HistoryBuilder {
    builder.finals(&[events, more].concat());
    builder
}

#[test]
fn an_agent_acts_while_it_holds_the_session() {
    let (events, mut builder) = history_with_agent_a();
    builder.sent(A, 1, "y", 3).refused(B, send(1, "n"), "forbidden").completed_op(A, close(), None);
    builder.refused(A, send(2, "m"), "closed").completed_op(A, close(), None).refused(A, close(), "closed");
    with_finals(builder, &events, &[agent(3, "a", "y"), closed(4, "a")]).assert_passes();
}

#[test]
fn move_reassigns_the_session_from_its_current_agent() {
    let (events, mut builder) = history_with_agent_a();
    builder.completed_op(OPERATOR, to_agent("b"), None).completed_op(OPERATOR, to_agent("b"), None);
    builder.sent(B, 1, "y", 4).refused(A, send(1, "n"), "forbidden");
    with_finals(builder, &events, &[assigned(3, "b"), agent(4, "b", "y")]).assert_passes();
}

#[test]
fn events_that_conflict_with_the_holder_are_detected() {
    let (events, builder) = history_with_agent_a();
    let broken = |more: &[Event]| with_finals(builder.clone(), &events, more).assert_violates("assignment");
    broken(&[agent(3, "b", "y")]);
    broken(&[assigned(3, "a")]);
    broken(&[assigned(3, "b")]);
    broken(&[closed(3, "b")]);
    broken(&[closed(3, "a")]);
    broken(&[closed(3, "system"), closed(4, "system")]);
    broken(&[closed(3, "system"), assigned(4, "a")]);
    broken(&[closed(3, "system"), agent(4, "a", "y")]);
}

#[test]
fn each_close_and_move_needs_its_own_overlapping_operation() {
    let more = [assigned(3, "b"), assigned(4, "a"), assigned(5, "b")];
    let (events, mut builder) = history_with_agent_a();
    builder.completed_op(OPERATOR, to_agent("b"), None).completed_op(OPERATOR, to_agent("a"), None);
    with_finals(builder.clone(), &events, &more[..2]).assert_passes();
    with_finals(builder.clone(), &events, &more).assert_violates("assignment");
    // The move began only after the visitor had received the event.
    let (events, mut builder) = history_with_agent_a();
    builder.delivered(VISITOR, 1, &more[..1]).completed_op(OPERATOR, to_agent("b"), None);
    with_finals(builder, &events, &more[..1]).assert_violates("assignment");
    // A refused close cannot have caused the event.
    let (events, mut builder) = history_with_agent_a();
    builder.refused(A, close(), "overloaded");
    with_finals(builder, &events, &[closed(3, "a")]).assert_violates("assignment");
}

#[test]
fn a_refusal_must_be_justified_at_some_moment() {
    let (events, base) = history_with_agent_a();
    let broken = |client, what: Request, code: &str| {
        let mut builder = base.clone();
        builder.refused(client, what, code);
        with_finals(builder, &events, &[]).assert_violates("refusals");
    };
    broken(A, send(1, "n"), "forbidden");
    broken(A, send(1, "n"), "not_found");
    broken(A, close(), "forbidden");
    broken(VISITOR, close(), "closed");
    broken(VISITOR, send(2, "n"), "forbidden");
    broken(OPERATOR, to_agent("b"), "closed");
    // Until the event is observed, the assignment may not have happened yet. Afterwards, a move may be in progress.
    let mut builder = HistoryBuilder::new();
    builder.sent(VISITOR, 1, "x", 1).refused(A, send(1, "n"), "forbidden").delivered(VISITOR, 1, &events);
    let op = builder.invoke(OPERATOR, to_agent("b"));
    builder.refused(A, send(1, "m"), "forbidden").ok(op, None);
    with_finals(builder, &events, &[assigned(3, "b")]).assert_passes();
}

#[test]
fn only_an_unread_message_or_edit_of_the_visitor_justifies_a_refused_close() {
    let (events, base) = history_with_agent_a();
    let refuse = |mut builder: HistoryBuilder, third: Event, seen: u64, code: &str| {
        builder.refused(A, close_seen(seen), code);
        with_finals(builder, &events, &[third])
    };
    let after_act = |act: Act, seen: u64, code: &str| {
        let mut builder = base.clone();
        let device = DeviceId::from("acts");
        let op = builder.invoke(VISITOR, Request::Act { session: session(), device, n: 1, act: act.clone() });
        builder.acked(op, 3);
        refuse(builder, Event { kind: EventKind::Act { from: Party::Visitor, act }, ..visitor(3, "") }, seen, code)
    };
    let edit = Act::Edit { of: Seq(1), text: "y".into() };
    after_act(edit.clone(), 2, "closed").assert_passes();
    after_act(edit.clone(), 3, "closed").assert_violates("refusals");
    after_act(edit, 2, "forbidden").assert_violates("refusals");
    after_act(Act::React { of: Seq(1), emoji: "👍".into() }, 2, "closed").assert_violates("refusals");

    let mut builder = base.clone();
    builder.sent(VISITOR, 2, "y", 3);
    refuse(builder.clone(), visitor(3, "y"), 2, "closed").assert_passes();
    refuse(builder, visitor(3, "y"), 3, "closed").assert_violates("refusals");
}

#[test]
fn an_acked_close_or_move_must_take_effect() {
    let (events, base) = history_with_agent_a();
    let broken = |client, what: Request| {
        let mut builder = base.clone();
        builder.completed_op(client, what, None);
        with_finals(builder, &events, &[]).assert_violates("refusals");
    };
    broken(A, close());
    broken(VISITOR, close());
    broken(B, close());
    broken(OPERATOR, to_agent("b"));
}

/// This is a regression test for chaos seed 302, in which a duplicate of such a close arrived late.
#[test]
fn close_is_a_noop_if_the_client_saw_no_open_conversation() {
    let (mut events, mut base) = history_with_agent_a();
    let more = [closed(3, "visitor"), visitor(4, "y"), visitor(5, "z")];
    base.completed_op(VISITOR, close_seen(2), None).sent(VISITOR, 2, "y", 4);
    events.extend_from_slice(&more);
    // An acknowledgement does not mean that no conversation is open.
    for seen in [0, 3] {
        let mut builder = base.clone();
        builder.completed_op(VISITOR, close_seen(seen), None).sent(VISITOR, 3, "z", 5);
        builder.finals(&events).assert_passes();
        // Such a close cannot have caused a `closed`, even if its outcome is unknown.
        let mut builder = base.clone();
        builder.sent(VISITOR, 3, "z", 5);
        let late = builder.invoke(VISITOR, close_seen(seen));
        with_finals(builder.unknown(late).clone(), &events, &[closed(6, "visitor")]).assert_violates("assignment");
    }
    // If the client saw the conversation, its close does end it.
    let mut builder = base.clone();
    builder.sent(VISITOR, 3, "z", 5).completed_op(VISITOR, close_seen(4), None);
    with_finals(builder.clone(), &events, &[]).assert_violates("refusals");
    with_finals(builder, &events, &[closed(6, "visitor")]).assert_passes();
    // The number of later messages does not matter.
    let mut builder = base.clone();
    builder.completed_op(VISITOR, close_seen(3), None).sent(VISITOR, 3, "z", 5);
    let more: Vec<Event> = (6..=1_100).map(|seq| visitor(seq, &format!("{seq}"))).collect();
    for event in &more {
        let EventKind::Message { text, .. } = &event.kind else { continue };
        builder.sent(VISITOR, event.seq.0 - 2, text, event.seq.0);
    }
    with_finals(builder, &events, &more).assert_passes();
    // An agent who does not hold the conversation must be refused.
    base.sent(VISITOR, 3, "z", 5).completed_op(A, close_seen(3), None);
    with_finals(base, &events, &[]).assert_violates("refusals");
}

#[test]
fn non_linearizable_results_are_detected() {
    let (events, base) = history_with_agent_a();
    let broken = |builder: &HistoryBuilder, more: &[Event]| {
        with_finals(builder.clone(), &events, more).assert_violates("linearizable-holder")
    };
    let mut builder = base.clone();
    builder.sent(B, 1, "y", 3);
    broken(&builder, &[agent(3, "b", "y")]);
    let mut builder = base.clone();
    builder.refused(A, send(1, "y"), "forbidden");
    broken(&builder, &[]);
    let mut builder = base.clone();
    builder.completed_op(OPERATOR, to_agent("b"), None).sent(A, 1, "y", 4);
    broken(&builder, &[assigned(3, "b"), agent(4, "a", "y")]);
    let mut builder = base.clone();
    builder.completed_op(A, close(), None).sent(A, 1, "y", 4);
    broken(&builder, &[closed(3, "a"), agent(4, "a", "y")]);
    let mut builder = base.clone();
    builder.completed_op(VISITOR, close(), None).refused(VISITOR, close(), "closed").sent(A, 1, "y", 4);
    broken(&builder, &[closed(3, "visitor"), agent(4, "a", "y")]);
}

#[test]
fn a_move_with_an_unknown_outcome_applies_at_most_once() {
    let (events, mut builder) = history_with_agent_a();
    let op = builder.invoke(OPERATOR, to_agent("b"));
    builder.unknown(op);
    let mut happened = builder.clone();
    happened.sent(B, 1, "y", 4);
    with_finals(happened.clone(), &events, &[assigned(3, "b"), agent(4, "b", "y")]).assert_passes();
    builder.sent(A, 1, "y", 3);
    with_finals(builder, &events, &[agent(3, "a", "y")]).assert_passes();
    // It took effect at most once.
    happened.completed_op(OPERATOR, to_agent("a"), None).sent(B, 2, "z", 6);
    let more = [assigned(3, "b"), agent(4, "b", "y"), assigned(5, "a"), agent(6, "b", "z")];
    with_finals(happened, &events, &more).assert_violates("linearizable-holder");
}

#[test]
fn an_abandoned_search_is_undecided() {
    let (events, mut builder) = history_with_agent_a();
    builder.sent(A, 1, "y", 3);
    let builder = with_finals(builder, &events, &[agent(3, "a", "y")]);
    let verdict = check_all_within(&builder.lines, Limits { search_steps_max: 2, ..Limits::default() });
    assert_eq!(verdict.outcome(), Outcome::Undecided, "{verdict}");
    assert!(verdict.to_string().contains("gave up 1"), "{verdict}");
}

fn cluster(bodies: Vec<Body>) -> HistoryBuilder {
    let mut builder = HistoryBuilder::new();
    for body in bodies {
        builder.record(body);
    }
    builder.finals(&[]);
    builder
}

#[test]
fn replicas_at_one_index_have_one_hash() {
    let hash = |node, applied, hash: &str| Body::Hash {
        node: NodeId(node),
        shard: ShardId(1),
        applied: Applied(applied),
        hash: hash.to_owned(),
    };
    cluster(vec![hash(1, 5, "x"), hash(1, 6, "y"), hash(2, 6, "y")]).assert_passes();
    cluster(vec![hash(1, 6, "x"), hash(2, 6, "y")]).assert_violates("hashes-agree");
    cluster(vec![hash(1, 5, "x"), hash(2, 6, "y")]).assert_violates("hashes-agree");
    cluster(vec![hash(1, 6, "x"), hash(1, 6, "y")]).assert_violates("hashes-agree");
    cluster(vec![hash(1, 6, "y"), hash(2, 6, "y"), hash(3, 7, "z")]).assert_violates("hashes-agree");
    let mut builder = cluster(vec![hash(1, 6, "y")]);
    let Body::Run { shards, .. } = &mut builder.lines[0].body else { unreachable!("the run comes first") };
    *shards = 2;
    builder.assert_violates("hashes-agree");
}

#[test]
fn epochs_rise_and_have_one_leader() {
    let serving = |node, epoch| Body::Serving { node: NodeId(node), shard: ShardId(1), epoch: Epoch(epoch) };
    let leader = |node, epoch| Body::Leader { shard: ShardId(1), node: Some(NodeId(node)), epoch: Epoch(epoch) };
    cluster(vec![serving(1, 3), leader(1, 3), serving(2, 5), serving(2, 5)]).assert_passes();
    cluster(vec![serving(1, 3), serving(2, 3)]).assert_violates("epochs");
    cluster(vec![serving(1, 3), serving(2, 2)]).assert_violates("epochs");
    cluster(vec![serving(1, 3), leader(2, 3)]).assert_violates("epochs");
    cluster(vec![leader(1, 4), leader(2, 5), leader(1, 5)]).assert_violates("epochs");
}

fn fault(kind: &str) -> Body {
    Body::Fault { fault: FaultId(1), kind: kind.to_owned(), nodes: vec![NodeId(1)], note: String::new() }
}

#[test]
fn the_cluster_serves_again_within_the_limit() {
    let healed = || Body::Healed { fault: FaultId(1) };
    cluster(vec![fault("kill"), healed(), Body::Ready { since: 5_000_000 }]).assert_passes();
    cluster(vec![fault("kill"), healed()]).assert_violates("ready-in-time");
    cluster(vec![fault("kill"), healed(), Body::Ready { since: 60_000_001 }]).assert_violates("ready-in-time");
    cluster(vec![fault("kill"), healed(), Body::Ready { since: 1 }, fault("kill"), healed()])
        .assert_violates("ready-in-time");
}

#[test]
fn missing_faults_make_a_run_invalid_unless_it_failed() {
    let builder = cluster(vec![fault("kill"), Body::Ready { since: 1 }]);
    let judge =
        |required: &[(&str, usize)]| builder.verdict().with_faults(check_faults(&builder.lines, required)).outcome();
    assert_eq!(judge(&[("kill", 1)]), Outcome::Passed);
    assert_eq!(judge(&[("kill", 2)]), Outcome::Invalid);
    assert_eq!(judge(&[("kill", 1), ("partition", 1)]), Outcome::Invalid);
    let broken = cluster(vec![fault("kill")]);
    let verdict = broken.verdict().with_faults(check_faults(&broken.lines, &[("partition", 1)]));
    assert_eq!(verdict.outcome(), Outcome::Failed);
    assert!(verdict.to_string().contains("0 of at least 1 `partition`"), "{verdict}");
}

#[test]
fn a_verdict_shows_the_property_seed_session_and_lines() {
    let (events, mut builder) = history_with_agent_a();
    for _ in 0..40 {
        builder.completed_op(VISITOR, history(2, 1), page(&[], 2));
    }
    builder.sent(B, 1, "y", 3);
    let verdict = with_finals(builder, &events, &[agent(3, "b", "y")]).verdict();
    let text = verdict.to_string();
    println!("{text}");
    assert!(text.starts_with("Failed, seed 7\n"), "{text}");
    assert!(text.contains("\nassignment, seed 7, session s: agent b wrote seq 3; agent a had it\n"), "{text}");
    assert!(text.contains("agent b (client 4) asks: send 1 of device d: `y`"), "{text}");
    let first = text.split("\n\n").nth(1).unwrap();
    assert!(first.lines().filter(|line| line.starts_with(' ')).count() <= 20, "{first}");
    assert!(first.lines().any(|line| line.starts_with('>')), "{first}");
}
