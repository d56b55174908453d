//! Tests the bot checkers on short histories.

use proto::model::bot::{HandoffReason, Step};

use super::builder::*;
use crate::checkers::bots::count;
use crate::history::*;

fn event(seq: u64, kind: EventKind) -> Event {
    Event { session: session(), seq: Seq(seq), ts: seq, kind }
}

fn answer(seq: u64) -> Event {
    event(seq, EventKind::BotMessage { text: "an answer".into() })
}

fn record(seq: u64, question: u64) -> Event {
    event(seq, EventKind::BotRecord { question: Seq(question), step: Some(Step::Knowledge), handoff: None })
}

fn queued(seq: u64) -> Event {
    event(seq, EventKind::Queued { by: Party::System })
}

fn handoff(seq: u64, question: u64, reason: HandoffReason) -> Event {
    event(seq, EventKind::BotRecord { question: Seq(question), step: None, handoff: Some(reason) })
}

/// Builds a run that ends with these events, as agents see them.
fn run(events: &[Event], is_with_bot: bool) -> HistoryBuilder {
    let mut builder = HistoryBuilder::new();
    let (mut seen, mut records, mut n) = (events.to_vec(), Vec::new(), 0);
    for event in &mut seen {
        match &event.kind {
            EventKind::Message { text, .. } => {
                n += 1;
                builder.sent(VISITOR, n, text, event.seq.0);
            }
            EventKind::BotRecord { .. } => {
                records.push(event.clone());
                event.kind = EventKind::Hidden;
            }
            _ => {}
        }
    }
    builder.finals(&seen).record(Body::Bot { session: session(), is_with_bot, records });
    builder
}

/// Builds a run in which `more` follows an answered question and a second question (events 1 to 4).
fn after_second_question(more: &[Event], is_with_bot: bool) -> HistoryBuilder {
    run(&[&[visitor(1, "one"), answer(2), record(3, 1), visitor(4, "two")][..], more].concat(), is_with_bot)
}

#[test]
fn answers_and_a_takeover_pass_and_are_counted() {
    after_second_question(&[visitor(5, "three"), answer(6), record(7, 5)], true).assert_passes();
    let builder = after_second_question(&[queued(5), handoff(6, 4, HandoffReason::TakenOver), assigned(7, "a")], false);
    builder.assert_passes();
    assert_eq!(count(&builder.lines), [("answer:knowledge".into(), 1), ("handoff:taken_over".into(), 1)].into());
}

#[test]
fn second_answer_to_a_question_is_detected() {
    for wrong in [
        &[answer(5), record(6, 1)] as &[Event],
        &[answer(5), record(6, 4), answer(7), record(8, 4)],
        &[answer(5), answer(6), record(7, 4)],
        &[answer(5), record(6, 2)],
        &[answer(5)],
    ] {
        assert_eq!(after_second_question(wrong, false).verdict().broken(), ["bot-answers-once"], "{wrong:?}");
    }
}

#[test]
fn answer_to_an_earlier_conversation_is_detected() {
    let late = [closed(5, "system"), visitor(6, "three"), answer(7), record(8, 4)];
    after_second_question(&late, false).assert_violates("bot-answers-once");
}

#[test]
fn answer_after_a_handoff_takeover_or_close_is_detected() {
    for wrong in [
        &[queued(5), handoff(6, 4, HandoffReason::Timeout), answer(7), record(8, 4)] as &[Event],
        &[queued(5), handoff(6, 4, HandoffReason::TakenOver), assigned(7, "a"), answer(8), record(9, 4)],
        &[assigned(5, "a"), visitor(6, "three"), answer(7), record(8, 6)],
    ] {
        assert_eq!(after_second_question(wrong, false).verdict().broken(), ["bot-stays-out"], "{wrong:?}");
    }
    after_second_question(&[closed(5, "system"), answer(6), record(7, 4)], false).assert_violates("bot-stays-out");
}

#[test]
fn bot_may_answer_in_the_next_conversation() {
    let taken = [queued(5), handoff(6, 4, HandoffReason::TakenOver), assigned(7, "a"), closed(8, "system")];
    after_second_question(&[&taken[..], &[visitor(9, "three"), answer(10), record(11, 9)]].concat(), true)
        .assert_passes();
}

#[test]
fn question_left_waiting_for_the_bot_is_detected() {
    assert_eq!(after_second_question(&[], true).verdict().broken(), ["bot-loses-nothing"]);
    after_second_question(&[visitor(5, "three"), answer(6), record(7, 4)], true).assert_violates("bot-loses-nothing");
    run(&[visitor(1, "one")], true).assert_violates("bot-loses-nothing");
    run(&[visitor(1, "one")], false).assert_passes();
}

#[test]
fn queued_without_an_agent_needs_a_handoff_record() {
    after_second_question(&[queued(5)], false).assert_violates("assignment");
}

#[test]
fn bot_record_delivered_to_a_visitor_is_detected() {
    let events = [visitor(1, "one"), answer(2), record(3, 1)];
    run(&events, true).delivered(VISITOR, 1, &events).assert_violates("between-agents");
}
