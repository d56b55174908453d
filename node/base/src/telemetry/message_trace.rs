//! Records the steps of the most recent messages on this node, with timestamps.
//! Invariant: records have a fixed size and each ring a fixed number of them. Once the rings are full, a message
//! allocates nothing.

use cluster::shard::now_ms;
use parking_lot::Mutex;
use proto::ids::SessionId;
use proto::log::command::Party;
use std::time::Duration;

/// The number of rings. Several rings reduce lock contention.
const RINGS: usize = 16;
/// Records per ring: 16 rings of 4,096 records of 80 bytes are 5 MiB.
const RING_LEN: usize = 4_096;

/// A step of a message on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// The author's socket received the frame.
    Accepted,
    /// The message is on the disks of a quorum and applied at the leader.
    Committed { epoch: u64, index: Option<u64> },
    /// The leader queued pushes to this many nodes.
    Routed { nodes: u32 },
    /// The ack is in the queue of the author's socket.
    Acked,
    /// The message is in the queue of a socket of this party.
    Delivered { to: Party },
    /// The party has received this message and everything before it.
    Received { by: Party },
    /// The party has read this message and everything before it.
    Read { by: Party },
}

#[derive(Debug, Clone, Copy)]
struct Record {
    session: SessionId,
    seq: u64,
    at_ms: u64,
    step: Step,
}

#[derive(Default)]
struct Ring {
    records: Vec<Record>,
    /// The index of the next record to overwrite once the ring is full.
    next: usize,
}

impl Ring {
    fn put(&mut self, record: Record) {
        if self.records.len() < RING_LEN {
            return self.records.push(record);
        }
        self.records[self.next] = record;
        self.next = (self.next + 1) % RING_LEN;
    }
}

/// The steps of the most recent messages.
#[derive(Default)]
pub struct Trace {
    rings: [Mutex<Ring>; RINGS],
}

impl Trace {
    /// Records a step that happens now.
    pub fn note(&self, session: SessionId, seq: u64, step: Step) {
        self.record_at(now_ms(), session, seq, step);
    }

    /// Records a step with its time, so that one clock read can serve many steps.
    pub fn record_at(&self, at_ms: u64, session: SessionId, seq: u64, step: Step) {
        self.rings[ring_of(session)].lock().put(Record { session, seq, at_ms, step });
    }

    /// Records that a message is acked now, and that it was accepted `took` ago.
    pub fn record_acked(&self, session: SessionId, seq: u64, took: Duration) {
        let now_ms = now_ms();
        let accepted_ms = now_ms.saturating_sub(took.as_millis() as u64);
        let mut ring = self.rings[ring_of(session)].lock();
        ring.put(Record { session, seq, at_ms: accepted_ms, step: Step::Accepted });
        ring.put(Record { session, seq, at_ms: now_ms, step: Step::Acked });
    }

    /// Returns the recorded steps of a message, oldest first. For each party, only the first cursor update that reached
    /// the message is included.
    pub fn of(&self, session: SessionId, seq: u64) -> Vec<(u64, Step)> {
        let mut found: Vec<(u64, Step)> = {
            let ring = self.rings[ring_of(session)].lock();
            let is_relevant = |record: &&Record| match record.step {
                Step::Received { .. } | Step::Read { .. } => record.seq >= seq,
                _ => record.seq == seq,
            };
            let records = ring.records.iter().filter(|record| record.session == session).filter(is_relevant);
            records.map(|record| (record.at_ms, record.step)).collect()
        };
        found.sort_by_key(|(at_ms, _)| *at_ms);
        let mut cursors: Vec<Step> = Vec::new();
        found.retain(|(_, step)| {
            let is_cursor = matches!(step, Step::Received { .. } | Step::Read { .. });
            let is_first = !cursors.contains(step);
            if is_cursor && is_first {
                cursors.push(*step);
            }
            !is_cursor || is_first
        });
        found
    }
}

fn ring_of(session: SessionId) -> usize {
    // Session ids are random, so this spreads them evenly.
    (session.0 % RINGS as u128) as usize
}

/// `visitor`, `a7` or `system`.
pub fn party_text(party: Party) -> String {
    match party {
        Party::Visitor => "visitor".into(),
        Party::Agent(agent) => agent.to_string(),
        Party::System => "system".into(),
        Party::Bot(bot) => bot.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ids::AgentId;
    use std::time::Instant;

    const SESSION: SessionId = SessionId(7);

    #[test]
    fn trace_has_own_steps_and_first_cursor_to_reach_the_message() {
        let trace = Trace::default();
        trace.note(SESSION, 3, Step::Accepted);
        trace.note(SESSION, 4, Step::Accepted);
        trace.note(SessionId(8), 3, Step::Acked);
        let read = Step::Read { by: Party::Agent(AgentId(2)) };
        for upto in [2, 5, 6] {
            trace.note(SESSION, upto, read);
        }
        let steps: Vec<Step> = trace.of(SESSION, 3).into_iter().map(|(_, step)| step).collect();
        assert_eq!(steps, vec![Step::Accepted, read]);
    }

    #[test]
    fn full_ring_overwrites_the_oldest_record() {
        let trace = Trace::default();
        for seq in 0..=RING_LEN as u64 {
            trace.note(SESSION, seq, Step::Acked);
        }
        assert_eq!(trace.of(SESSION, 0), vec![]);
        assert_eq!(trace.of(SESSION, 1).len(), 1);
        assert_eq!(trace.rings[7].lock().records.len(), RING_LEN);
        assert!(size_of::<Record>() <= 80, "{}", size_of::<Record>());
    }

    /// Prints the cost of a record. It uses the fastest of many short runs, because other processes interrupt the rest.
    #[test]
    fn a_record_costs_well_under_a_microsecond() {
        let trace = Trace::default();
        let run = |at: u64| {
            let started = Instant::now();
            for n in at * 1_000..(at + 1) * 1_000 {
                trace.note(SessionId(u128::from(n)), n, Step::Committed { epoch: 3, index: Some(n) });
            }
            started.elapsed().as_nanos() / 1_000
        };
        let each = (0..1_000).map(run).min().unwrap();
        println!("{each} ns a record");
        assert!(each < 1_000, "{each} ns");
    }
}
