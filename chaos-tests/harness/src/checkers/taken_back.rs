//! `taken-back`: recalled or erased content never appears in later history reads or on sockets that are opened later.
//! `acts` checks the recalls themselves.

use std::collections::HashMap;

use crate::checkers::acts::{SessionHistory, ShownEvent};
use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line};
use crate::history::{Act, EventKind, Request, Seq, SessionId};

pub const NAME: &str = "taken-back";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for (session, history) in &index.activity.sessions {
        check_recalls(session, history, &mut findings);
        check_erasures(session, history, &mut findings);
    }
    findings
}

fn check_recalls(session: &SessionId, history: &SessionHistory<'_>, findings: &mut Findings) {
    // The first ack of each message's recall. From that line on, the text must be gone.
    let mut recalled = HashMap::<Seq, Line>::new();
    for call in &history.calls {
        if let (Some(Act::Recall { of }), Some((line, _))) = (call.act(), call.acked) {
            findings.count();
            let first = recalled.entry(*of).or_insert(line);
            *first = line.min(*first);
        }
    }
    if recalled.is_empty() {
        return;
    }
    for observed in &history.observations {
        let (from, of, text) = match &observed.event.kind {
            EventKind::Message { from, text } => (from, observed.event.seq, text),
            EventKind::Act { from, act: Act::Edit { of, text } } => (from, *of, text),
            _ => continue,
        };
        // A client builds the events of its own sends from the ack and its own copy of the text.
        if observed.is_pushed && observed.by.is_some_and(|who| who.party() == *from) {
            continue;
        }
        let Some(recalled_at) =
            recalled.get(&of).filter(|recalled_at| **recalled_at < observed.since && !text.is_empty())
        else {
            continue;
        };
        let text = format!("{session}: `{text:.40}` at {} was returned after {of} was recalled", observed.event.seq);
        findings.add_run_violation(text, &[*recalled_at, observed.since, observed.line]);
    }
}

/// Checks that everything that was acked before an erasure began is gone once the erasure is acknowledged.
fn check_erasures(session: &SessionId, history: &SessionHistory<'_>, findings: &mut Findings) {
    for call in &history.calls {
        let (Request::Erase { .. }, Some((erased_at, _))) = (call.what, call.acked) else { continue };
        findings.count();
        let acked = history.calls.iter().filter_map(|other| {
            let (line, seq_and_ts) = other.acked?;
            (line < call.invoked).then_some(seq_and_ts?.0)
        });
        let Some(upto) = acked.max() else { continue };
        let is_shown = |observed: &&ShownEvent<'_>| {
            observed.event.seq <= upto && erased_at < observed.since && has_text(&observed.event.kind)
        };
        for observed in history.observations.iter().filter(is_shown) {
            let text = format!("{session}: seq {} was returned after the erasure up to {upto}", observed.event.seq);
            findings.add_run_violation(text, &[call.invoked, erased_at, observed.line]);
        }
    }
}

fn has_text(kind: &EventKind) -> bool {
    !matches!(kind, EventKind::Gone | EventKind::Erased { .. })
}
