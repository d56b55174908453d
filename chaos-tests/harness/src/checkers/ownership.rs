//! Derives from a final history who held the session at each event, in a single pass.
//! An invalid history is followed as far as possible, and `assignment` reports what is wrong with it.

use crate::history::{AgentId, Event, EventKind, Party};

/// The state of a session between two events.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Holder<'a> {
    /// No conversation is open.
    #[default]
    Idle,
    /// A conversation is open, and no agent has it.
    Waiting,
    Held(&'a AgentId),
}

/// A period in which an agent holds a session, from an `assigned` to the event that releases the session.
#[derive(Debug, Clone, Copy)]
pub struct Span<'a> {
    pub agent: &'a AgentId,
    /// The position of the `assigned`.
    pub from: usize,
    /// The position of the event that ends the span: `closed`, `queued` or the next `assigned`.
    pub to: Option<usize>,
    /// The position of the first event that the agent may receive.
    /// This is the conversation's first event, the event after it was requeued, or the `assigned` if another agent held
    /// it before.
    pub follows_from: usize,
}

/// A conversation: the positions of its first event and of the one that closes it.
#[derive(Debug, Clone, Copy)]
pub struct Conversation {
    pub from: usize,
    pub to: Option<usize>,
}

#[derive(Default)]
pub struct Ownership<'a> {
    /// The first event that the next agent may receive after the conversation was requeued.
    requeued_from: Option<usize>,
    /// The holder just before each event.
    pub before: Vec<Holder<'a>>,
    /// The holder after the last event.
    pub last: Holder<'a>,
    pub spans: Vec<Span<'a>>,
    pub conversations: Vec<Conversation>,
}

impl<'a> Ownership<'a> {
    pub fn of(events: &'a [Event]) -> Ownership<'a> {
        let mut ownership = Ownership::default();
        for (at, event) in events.iter().enumerate() {
            ownership.before.push(ownership.last);
            ownership.follow(at, event);
        }
        ownership
    }

    fn follow(&mut self, at: usize, event: &'a Event) {
        let opens =
            matches!(event.kind, EventKind::Message { .. } | EventKind::Assigned { .. } | EventKind::Queued { .. });
        if self.last == Holder::Idle && opens {
            self.conversations.push(Conversation { from: at, to: None });
        }
        self.last = match &event.kind {
            EventKind::Message { from: Party::Visitor, .. } if self.last == Holder::Idle => Holder::Waiting,
            EventKind::Message { .. }
            | EventKind::Act { .. }
            | EventKind::BotMessage { .. }
            | EventKind::BotRecord { .. }
            | EventKind::Hidden
            | EventKind::Gone
            | EventKind::Erased { .. }
            | EventKind::Other => self.last,
            EventKind::Assigned { agent } => {
                let is_moved = self.end_span(at);
                let begun = self.conversations.last().map_or(at, |conversation| conversation.from);
                let first = self.requeued_from.take().unwrap_or(begun);
                self.spans.push(Span { agent, from: at, to: None, follows_from: if is_moved { at } else { first } });
                Holder::Held(agent)
            }
            EventKind::Queued { .. } => {
                self.end_span(at);
                self.requeued_from = Some(at + 1);
                Holder::Waiting
            }
            EventKind::Closed { .. } => {
                self.end_span(at);
                self.requeued_from = None;
                if let Some(open) = self.conversations.last_mut().filter(|open| open.to.is_none()) {
                    open.to = Some(at);
                }
                Holder::Idle
            }
        };
    }

    /// Ends the current span. Returns false when no agent held the session.
    fn end_span(&mut self, at: usize) -> bool {
        let Holder::Held(_) = self.last else { return false };
        let Some(span) = self.spans.last_mut() else { return false };
        span.to = Some(at);
        true
    }

    /// The spans that began with a move from another agent.
    pub fn moves(&self) -> impl Iterator<Item = &Span<'a>> {
        self.spans.iter().filter(|span| matches!(self.before[span.from], Holder::Held(_)))
    }
}
