//! Tracks the last delivered event of each session, and checks every new event against it.
//! A seq is the sequence number of an event in its session, and the head is the newest seq on the node.
//! Invariant: a seq is delivered once. A gap, a duplicate or a decreasing timestamp is always reported.

use std::collections::{BTreeMap, BTreeSet};

use proto::client::limits::RESUME_SESSIONS_MAX;
use proto::client::{Event, EventKind, Party, SessionHead, SessionSeq};
use proto::ids::SessionId;

/// A protocol violation by the node.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Violation {
    /// Events are missing.
    #[error("session {session}: expected seq {expected}, got {got}")]
    Gap { session: SessionId, expected: u64, got: u64 },
    /// An event was sent twice.
    #[error("session {session}: received duplicate seq {got}, the cursor is at {cursor}")]
    Double { session: SessionId, got: u64, cursor: u64 },
    /// A timestamp (`ts`) is lower than the one before.
    #[error("session {session}: seq {seq} has an earlier timestamp than the previous event")]
    TimeWentBack { session: SessionId, seq: u64 },
    /// The node's newest seq is lower than one that it had acked or pushed before.
    #[error("session {session}: the node's head {head} is behind the client's cursor {cursor}")]
    HeadBehind { session: SessionId, head: u64, cursor: u64 },
    /// One message was acked with two different seqs.
    #[error("session {session}: one send was acked at seq {first} and at {second}")]
    TwoSeqs { session: SessionId, first: u64, second: u64 },
    /// An ack refers to a different message than the one that was sent.
    #[error("session {session}: received an ack for {got:?} in response to {sent:?}")]
    ForeignAck { session: SessionId, sent: String, got: String },
    /// The frame is not part of protocol version 1.
    #[error("invalid v1 frame: {reason}")]
    NotAFrame { reason: String },
}

/// The result of comparing a received seq with the last delivered one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SeqCheck {
    /// The expected next event, which is delivered.
    Next,
    /// An ack for an event that was delivered before.
    Known,
    Broken(Violation),
}

#[derive(Debug, Default)]
struct SessionState {
    seq: u64,
    ts: u64,
    /// The agent's subscription ended. The next one may start at a higher seq.
    ended: bool,
    /// The conversation is assigned to this client's agent.
    is_ours: bool,
    /// The head that the last pong reported, if it was higher than `seq`.
    reported_head: Option<u64>,
}

#[derive(Debug)]
pub(super) struct Cursors {
    me: Party,
    tracks: BTreeMap<SessionId, SessionState>,
    /// Watched sessions. These subscriptions do not end with a conversation.
    watched: BTreeSet<SessionId>,
}

impl Cursors {
    pub fn new(me: Party) -> Self {
        Cursors { me, tracks: BTreeMap::new(), watched: BTreeSet::new() }
    }

    pub fn start_at(&mut self, session: SessionId, seq: u64) {
        self.tracks.insert(session, SessionState { seq, ..SessionState::default() });
    }

    /// The last delivered seq of a session.
    pub fn head(&self, session: SessionId) -> Option<u64> {
        self.tracks.get(&session).map(|state| state.seq)
    }

    /// Like `head`, but only while we are subscribed to the session. Otherwise the seq may not match what the person
    /// sees.
    pub fn live_head(&self, session: SessionId) -> Option<u64> {
        self.tracks.get(&session).filter(|state| !state.ended).map(|state| state.seq)
    }

    /// Records that the node has confirmed a request to start or stop watching the session.
    pub fn watch(&mut self, session: SessionId, on: bool) {
        let state = self.tracks.get_mut(&session);
        if on {
            self.watched.insert(session);
            state.into_iter().for_each(|state| state.ended = false);
        } else {
            self.watched.remove(&session);
            state.into_iter().for_each(|state| state.ended = !state.is_ours);
        }
    }

    /// Watched sessions that `resumed` does not contain.
    pub fn watched_except(&self, resumed: &[SessionSeq]) -> Vec<SessionId> {
        let is_resumed = |session: &SessionId| resumed.iter().any(|entry| entry.session == *session);
        self.watched.iter().copied().filter(|session| !is_resumed(session)).collect()
    }

    /// The last seq of each session, for a ping.
    pub fn heads(&self) -> Vec<SessionSeq> {
        self.resume_list().into_iter().map(|entry| SessionSeq { watch: false, ..entry }).collect()
    }

    pub fn resume_list(&self) -> Vec<SessionSeq> {
        let live = self.tracks.iter().filter(|(_, state)| !state.ended);
        let entry = |(&session, state): (&SessionId, &SessionState)| SessionSeq {
            session,
            seq: state.seq,
            watch: self.watched.contains(&session),
        };
        // If the list exceeds the limit, assigned conversations take priority over watched ones.
        let (watched, own): (Vec<SessionSeq>, Vec<SessionSeq>) = live.map(entry).partition(|entry| entry.watch);
        own.into_iter().chain(watched).take(RESUME_SESSIONS_MAX).collect()
    }

    pub fn on_event(&mut self, event: &Event<'_>) -> SeqCheck {
        let seq_check = self.step(event.session, event.seq, event.ts, false);
        let ends_subscription = match (&event.kind, self.me) {
            (EventKind::Closed { .. } | EventKind::Queued { .. }, Party::Agent(_)) => true,
            (EventKind::Assigned { agent, .. }, Party::Agent(me)) => *agent != me,
            _ => false,
        };
        if let Some(state) = self.tracks.get_mut(&event.session) {
            state.ended = ends_subscription && !self.watched.contains(&event.session);
            match event.kind {
                EventKind::Assigned { agent, .. } => state.is_ours = self.me == Party::Agent(agent),
                EventKind::Closed { .. } | EventKind::Queued { .. } => state.is_ours = false,
                _ => {}
            }
        }
        seq_check
    }

    pub fn on_ack(&mut self, session: SessionId, seq: u64, ts: u64) -> SeqCheck {
        let is_live = self.tracks.get(&session).is_some_and(|state| !state.ended);
        let is_subscribed = is_live || self.watched.contains(&session);
        if matches!(self.me, Party::Agent(_)) && !is_subscribed {
            // The message was sent between two subscriptions, so the ack only confirms it.
            // The next subscription delivers the message as an event.
            return SeqCheck::Known;
        }
        self.step(session, seq, ts, true)
    }

    fn step(&mut self, session: SessionId, seq: u64, ts: u64, is_ack: bool) -> SeqCheck {
        let Some(state) = self.tracks.get_mut(&session) else {
            self.tracks.insert(session, SessionState { seq, ts, ..SessionState::default() });
            return SeqCheck::Next;
        };
        if seq <= state.seq {
            let duplicate = Violation::Double { session, got: seq, cursor: state.seq };
            return if is_ack { SeqCheck::Known } else { SeqCheck::Broken(duplicate) };
        }
        let expected = state.seq + 1;
        let time_went_back = ts < state.ts;
        (state.seq, state.ts) = (seq, ts.max(state.ts));
        if seq > expected && !state.ended {
            return SeqCheck::Broken(Violation::Gap { session, expected, got: seq });
        }
        if time_went_back { SeqCheck::Broken(Violation::TimeWentBack { session, seq }) } else { SeqCheck::Next }
    }

    /// Compares a welcome with the sessions that we wanted to resume.
    /// Returns how many were not resumed, and any violation.
    pub fn on_welcome(&mut self, resumed: &[SessionSeq], sessions: &[SessionHead]) -> (usize, Option<Violation>) {
        let mut missing = 0;
        let mut violation = None;
        for entry in resumed {
            let Some(head) = sessions.iter().find(|head| head.session == entry.session) else {
                missing += 1;
                if let Some(state) = self.tracks.get_mut(&entry.session) {
                    state.ended = true;
                }
                continue;
            };
            if head.head < entry.seq {
                violation = Some(Violation::HeadBehind { session: entry.session, head: head.head, cursor: entry.seq });
            }
        }
        self.tracks.values_mut().for_each(|state| state.reported_head = None);
        (missing, violation)
    }

    /// Compares a pong with our state. Returns true when a session is still behind the newest seq of an earlier pong.
    pub fn on_pong(&mut self, heads: &[SessionHead]) -> bool {
        let mut stalled = false;
        for head in heads {
            let Some(state) = self.tracks.get_mut(&head.session).filter(|state| !state.ended) else { continue };
            stalled |= state.reported_head.is_some_and(|reported_head| state.seq < reported_head);
            state.reported_head = Some(head.head).filter(|&reported_head| reported_head > state.seq);
        }
        stalled
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ids::AgentId;

    const S: SessionId = SessionId(1);

    fn closed(seq: u64) -> Event<'static> {
        Event { session: S, seq, ts: seq, kind: EventKind::Closed { by: Party::System, reason: None }, bot: None }
    }

    fn assigned(seq: u64) -> Event<'static> {
        Event { session: S, seq, ts: seq, kind: EventKind::Assigned { agent: AgentId(1), name: None }, bot: None }
    }

    #[test]
    fn gaps_and_duplicates_are_violations_but_known_acks_are_not() {
        let mut cursors = Cursors::new(Party::Agent(AgentId(1)));
        assert_eq!(cursors.on_event(&assigned(4)), SeqCheck::Next);
        assert_eq!(cursors.on_ack(S, 5, 5), SeqCheck::Next);
        assert_eq!(cursors.on_ack(S, 4, 4), SeqCheck::Known);
        assert!(matches!(cursors.on_event(&assigned(5)), SeqCheck::Broken(Violation::Double { .. })));
        assert!(matches!(cursors.on_event(&assigned(7)), SeqCheck::Broken(Violation::Gap { expected: 6, got: 7, .. })));
    }

    #[test]
    fn a_new_subscription_of_an_agent_may_start_higher() {
        let mut cursors = Cursors::new(Party::Agent(AgentId(1)));
        assert_eq!(cursors.on_event(&closed(4)), SeqCheck::Next);
        assert!(cursors.resume_list().is_empty());
        assert_eq!(cursors.on_event(&assigned(9)), SeqCheck::Next);
        assert_eq!(cursors.resume_list(), [SessionSeq { session: S, seq: 9, watch: false }]);
    }

    #[test]
    fn ack_between_subscriptions_does_not_move_the_cursor() {
        let mut cursors = Cursors::new(Party::Agent(AgentId(1)));
        assert_eq!(cursors.on_ack(S, 2, 2), SeqCheck::Known);
        assert_eq!(cursors.on_event(&closed(4)), SeqCheck::Next);
        assert_eq!(cursors.on_ack(S, 7, 7), SeqCheck::Known);
        assert_eq!(cursors.on_event(&assigned(5)), SeqCheck::Next);
        assert_eq!(cursors.on_ack(S, 6, 6), SeqCheck::Next);
    }

    #[test]
    fn cursor_behind_the_head_after_two_pongs_is_a_stall() {
        let mut cursors = Cursors::new(Party::Agent(AgentId(1)));
        cursors.start_at(S, 3);
        let heads = [SessionHead { session: S, head: 5 }];
        assert!(!cursors.on_pong(&heads));
        assert!(cursors.on_pong(&heads));
    }
}
