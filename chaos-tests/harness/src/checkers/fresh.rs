//! `fresh-reads`: a history read returns every event in its range that any client knew about when the read began.
//! The `payload` checker compares the contents.

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line, Op, Session};
use crate::history::{Event, EventKind, Request, Seq};

pub const NAME: &str = "fresh-reads";

/// The maximum number of events in a page, regardless of the requested limit.
const PAGE_LEN_MAX: u64 = 200;
/// A page with this much text may end early, because a node ends a page at 256 KiB of frames.
const SHORT_PAGE_BYTES_MIN: usize = 128 * 1024;

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    for session in index.sessions.values() {
        for op in &session.ops {
            if let (Request::History { after, limit, .. }, Some((events, head, line))) = (op.what, op.page()) {
                findings.count();
                let page = Page { session, op, after: *after, limit: *limit, events, head, line };
                page.check(&mut findings);
            }
        }
    }
    findings
}

struct Page<'s, 'a> {
    session: &'s Session<'a>,
    op: &'s Op<'a>,
    after: u64,
    limit: u64,
    events: &'a [Event],
    head: u64,
    line: Line,
}

impl Page<'_, '_> {
    fn check(&self, findings: &mut Findings) {
        let mut report = |seq: u64, text: String, other: Line| {
            let lines = [self.op.invoked, self.line, other];
            findings.add_violation(self.session, Some(Seq(seq)), text, &lines);
        };
        let expected = self.after.saturating_add(1)..;
        if let Some((expected, event)) = expected.zip(self.events).find(|(expected, event)| event.seq.0 != *expected) {
            report(expected, format!("a read has seq {} instead of {expected}", event.seq), Line::NEVER);
        }
        let len = self.events.len() as u64;
        if len > self.limit {
            report(self.after, format!("a read of at most {} events returned {len}", self.limit), Line::NEVER);
        }
        if self.after.saturating_add(len) > self.head && len > 0 {
            report(self.head, format!("a read has events beyond its head {}", self.head), Line::NEVER);
        }
        if self.session.has_final() && self.session.position(Seq(self.head)).is_none() && self.head > 0 {
            report(
                self.head,
                format!("a read returned head {}, which is not stored", self.head),
                self.session.final_line,
            );
        }
        let timeline = &self.session.timeline;
        let known = timeline.known_before(self.op.invoked);
        if let Some(last) = known.checked_sub(1)
            && self.session.events[last].seq.0 > self.head
        {
            let seq = self.session.events[last].seq.0;
            let text = format!("a read returned head {} after a client had seen seq {seq}", self.head);
            report(seq, text, timeline.latest[last]);
        }
        let expected_len = self.limit.min(PAGE_LEN_MAX).min(self.head.saturating_sub(self.after));
        if len < expected_len && (len == 0 || self.bytes() < SHORT_PAGE_BYTES_MIN) {
            let text = format!("a read after {} has {len} of {expected_len} events up to its head", self.after);
            report(self.after.saturating_add(len + 1), text, Line::NEVER);
        }
    }

    fn bytes(&self) -> usize {
        let text = |event: &Event| if let EventKind::Message { text, .. } = &event.kind { text.len() } else { 0 };
        self.events.iter().map(text).sum()
    }
}
