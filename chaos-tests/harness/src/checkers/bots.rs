//! Checks the behavior of bots.
//!
//! - `bot-answers-once`: a question has at most one answer.
//! - `bot-stays-out`: a bot writes nothing after a handoff, a takeover or a close.
//! - `bot-loses-nothing`: at the end, no question is waiting for a bot.
//!
//! An answer covers all of the visitor's messages up to the question that its record refers to.

use std::collections::BTreeMap;

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line, Session};
use crate::checkers::ownership::Holder;
use crate::history::{Body, Event, EventKind, Party, Record, Seq};

/// The final read of the bot's records in a session.
#[derive(Debug, Clone, Copy)]
pub struct BotRead<'a> {
    pub line: Line,
    pub is_with_bot: bool,
    pub records: &'a [Event],
}

impl BotRead<'_> {
    /// Finds the first bot record after `seq`. Returns the seq of its question and its own seq.
    fn record_after(&self, seq: Seq) -> Option<(Seq, Seq)> {
        let record = self.records.get(self.records.partition_point(|record| record.seq <= seq))?;
        let EventKind::BotRecord { question, .. } = record.kind else { return None };
        Some((question, record.seq))
    }
}

impl Session<'_> {
    /// Whether the event at this position is the `queued` of a bot's handoff. The bot's record follows it.
    pub fn is_handoff(&self, at: usize) -> bool {
        let (event, records) = (&self.events[at], self.bot.map_or(&[] as &[Event], |bot| bot.records));
        let next = records.binary_search_by_key(&Seq(event.seq.0 + 1), |record| record.seq);
        self.ownership.before[at] == Holder::Waiting
            && event.kind == EventKind::Queued { by: Party::System }
            && next.is_ok_and(|next| matches!(records[next].kind, EventKind::BotRecord { handoff: Some(_), .. }))
    }
}

/// Returns the results of the three properties, or an empty list for a run without a bot.
pub fn check(index: &Index<'_>) -> Vec<Findings> {
    let has_bot = |session: &Session<'_>| session.bot.is_some() || session.events.iter().any(is_answer);
    if !index.sessions.values().any(has_bot) {
        return Vec::new();
    }
    let [mut once, mut silence, mut pending] =
        ["bot-answers-once", "bot-stays-out", "bot-loses-nothing"].map(Findings::of);
    for session in index.sessions.values() {
        check_answers(session, &mut once);
        check_silence(session, &mut silence);
        check_pending(index, session, &mut pending);
    }
    vec![once, silence, pending]
}

fn is_answer(event: &Event) -> bool {
    matches!(event.kind, EventKind::BotMessage { .. })
}

fn is_question(event: &Event) -> bool {
    matches!(event.kind, EventKind::Message { from: Party::Visitor, .. })
}

fn lines(session: &Session<'_>, at: usize) -> [Line; 3] {
    [session.timeline.shown[at], session.final_line, session.bot.map_or(Line::NEVER, |bot| bot.line)]
}

fn check_answers(session: &Session<'_>, findings: &mut Findings) {
    // A close also settles all questions before it.
    let (mut answered, mut last_record) = (Seq(0), Seq(0));
    for (at, event) in session.events.iter().enumerate() {
        let seq = event.seq;
        if matches!(event.kind, EventKind::Closed { .. }) {
            answered = seq;
        }
        if !is_answer(event) {
            continue;
        }
        findings.count();
        let Some((question, record)) = session.bot.and_then(|bot| bot.record_after(seq)) else {
            findings.add_violation(
                session,
                Some(seq),
                format!("the answer at {seq} has no record"),
                &lines(session, at),
            );
            continue;
        };
        let was_asked = question < seq && session.position(question).is_some_and(|at| is_question(&session.events[at]));
        let fault = match () {
            () if record == last_record => Some("shares its record with an earlier answer".to_owned()),
            () if !was_asked => Some(format!("is for {question}, which is not a question before it")),
            () if question <= answered => {
                Some(format!("is for {question}, but the questions up to {answered} were settled"))
            }
            () => None,
        };
        if let Some(fault) = fault {
            findings.add_violation(session, Some(seq), format!("the answer at {seq} {fault}"), &lines(session, at));
        }
        (answered, last_record) = (answered.max(question), record);
    }
}

fn check_silence(session: &Session<'_>, findings: &mut Findings) {
    // Whether the open conversation has never been queued or assigned.
    let mut may_answer = false;
    for (at, event) in session.events.iter().enumerate() {
        match event.kind {
            EventKind::Message { from: Party::Visitor, .. } if session.ownership.before[at] == Holder::Idle => {
                may_answer = true;
            }
            EventKind::Queued { .. } | EventKind::Assigned { .. } | EventKind::Closed { .. } => may_answer = false,
            EventKind::BotMessage { .. } => {
                findings.count();
                if !may_answer {
                    let text = format!("a bot wrote seq {} after a handoff, an assignment or a close", event.seq);
                    findings.add_violation(session, Some(event.seq), text, &lines(session, at));
                }
            }
            _ => {}
        }
    }
}

/// Checks for unanswered questions. Only a conversation that is still with its bot can have one, because every other
/// conversation was handed off or closed.
fn check_pending(index: &Index<'_>, session: &Session<'_>, findings: &mut Findings) {
    let Some(bot) = session.bot else { return };
    findings.count();
    let Some(conversation) = session.ownership.conversations.last().filter(|_| bot.is_with_bot) else { return };
    let last_answer = session.events.iter().rfind(|event| is_answer(event));
    let answered = last_answer.and_then(|answer| bot.record_after(answer.seq)).map(|(question, _)| question);
    // A bot does not answer a recalled question.
    let is_recalled =
        |seq| index.activity.sessions.get(session.id).is_some_and(|activity| activity.may_be_recalled(seq));
    for (at, event) in session.events.iter().enumerate().skip(conversation.from) {
        if is_question(event) && Some(event.seq) > answered && !is_recalled(event.seq) {
            let text = format!("the question at {} was neither answered nor handed off", event.seq);
            findings.add_violation(session, Some(event.seq), text, &lines(session, at));
        }
    }
}

/// Counts the answers of a run by step, as in `answer:knowledge`, and its handoffs by reason, as in
/// `handoff:taken_over`.
pub fn count(lines: &[Record]) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    for line in lines {
        let Body::Bot { records, .. } = &line.body else { continue };
        for record in records {
            let EventKind::BotRecord { step, handoff, .. } = &record.kind else { continue };
            let answer = step.map(|step| format!("answer:{}", step.name()));
            for name in answer.into_iter().chain(handoff.map(|reason| format!("handoff:{}", reason.name()))) {
                *counts.entry(name).or_insert(0) += 1;
            }
        }
    }
    counts
}

/// The outcomes that a run needs to prove anything about bots, with the names that `count` uses.
pub const REQUIRED: [&str; 3] = ["answer:knowledge", "handoff:low_confidence", "handoff:taken_over"];
