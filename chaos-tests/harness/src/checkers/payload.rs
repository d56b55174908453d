//! `one-payload`: each seq of a session is the same event everywhere: in all nodes' final histories, in pushes, in
//! history pages and in acks.

use std::collections::BTreeMap;

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line, Session};
use crate::history::{Event, EventKind, Request, Seq};

pub const NAME: &str = "one-payload";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for session in index.sessions.values() {
        let mut seen = Seen { session, events: BTreeMap::new(), findings: &mut findings };
        for read in &session.finals {
            read.events.iter().for_each(|event| seen.show(event, read.line));
        }
        for delivered in &session.delivered {
            seen.show(delivered.event, delivered.line);
        }
        for op in &session.ops {
            if let Some((events, _, line)) = op.page() {
                events.iter().for_each(|event| seen.show(event, line));
            }
        }
        seen.check_acks();
    }
    findings
}

struct Seen<'s, 'a> {
    session: &'s Session<'a>,
    events: BTreeMap<Seq, (&'a Event, Line)>,
    findings: &'s mut Findings,
}

impl<'a> Seen<'_, 'a> {
    fn show(&mut self, event: &'a Event, line: Line) {
        self.findings.count();
        let seq = event.seq;
        if event.session != *self.session.id {
            let text = format!("an event of {} appeared in {}", event.session, self.session.id);
            return self.findings.add_violation(self.session, Some(seq), text, &[line]);
        }
        let (first, at) = *self.events.entry(seq).or_insert((event, line));
        if first != event {
            let text = format!("seq {seq} was observed as both {} and {}", describe(first), describe(event));
            self.findings.add_violation(self.session, Some(seq), text, &[at, line]);
        }
    }

    fn check_acks(&mut self) {
        for op in &self.session.ops {
            let (Some((seq, ts, line)), Request::Send { text, .. }) = (op.acked(), op.what) else { continue };
            self.findings.count();
            let Some((event, at)) = self.events.get(&seq) else { continue };
            let sent = Event {
                session: self.session.id.clone(),
                seq,
                ts,
                kind: EventKind::Message { from: op.by.clone(), text: text.clone() },
            };
            if **event != sent {
                let text = format!("seq {seq} was acked as {} but is {}", describe(&sent), describe(event));
                self.findings.add_violation(self.session, Some(seq), text, &[op.invoked, line, *at]);
            }
        }
    }
}

/// Describes an event in a few words.
pub fn describe(event: &Event) -> String {
    let ts = event.ts;
    match &event.kind {
        EventKind::Message { from, text } => format!("`{text:.40}` from {from} (ts {ts})"),
        EventKind::Assigned { agent } => format!("assigned to {agent} (ts {ts})"),
        EventKind::Closed { by } => format!("closed by {by} (ts {ts})"),
        EventKind::Queued { by } => format!("requeued by {by} (ts {ts})"),
        EventKind::Act { from, act } => format!("{act:?} by {from} (ts {ts})"),
        EventKind::BotMessage { text } => format!("`{text:.40}` from the bot (ts {ts})"),
        EventKind::BotRecord { question, handoff, .. } => {
            format!("the bot's record of question {question}, handoff {handoff:?} (ts {ts})")
        }
        EventKind::Hidden => format!("an internal event (ts {ts})"),
        EventKind::Gone => format!("an erased event (ts {ts})"),
        EventKind::Erased { upto } => format!("the erasure of events up to {upto} (ts {ts})"),
        EventKind::Other => format!("a non-message event (ts {ts})"),
    }
}
