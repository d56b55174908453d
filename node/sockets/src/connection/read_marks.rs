//! Tracks the received and read cursors of both sides of a session, and which of them one socket has sent.
//! Invariant: the cursors that a client gets never move backward, even if a deposed leader's push arrives late.

use proto::log::command::Party;
use proto::testing::mutants::Mutant;

/// The `(received, read)` of one side.
type Cursor = (u64, u64);

#[derive(Debug, Default, Clone, Copy)]
struct Side {
    known: Cursor,
    sent: Cursor,
}

/// The cursors of the visitor, then those of the agents.
#[derive(Debug, Default)]
pub struct ReadMarks([Side; 2]);

impl ReadMarks {
    /// Stores a party's cursors. The leader's response and later pushes may arrive in any order.
    pub fn update(&mut self, party: Party, (received, read): Cursor) {
        let side = self.side(party);
        side.known = if Mutant::StaleLeaderPushes.is_on() {
            (received, read)
        } else {
            (side.known.0.max(received), side.known.1.max(read))
        };
    }

    /// Returns the party's cursors if they have not been sent yet, and marks them as sent.
    pub fn take_unsent(&mut self, party: Party) -> Option<Cursor> {
        let side = self.side(party);
        let has_changed = side.sent != side.known;
        side.sent = side.known;
        has_changed.then_some(side.known)
    }

    fn side(&mut self, party: Party) -> &mut Side {
        &mut self.0[usize::from(party != Party::Visitor)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AGENT: Party = Party::Agent(proto::ids::AgentId(1));

    #[test]
    fn late_push_never_lowers_a_cursor() {
        let mut marks = ReadMarks::default();
        marks.update(Party::Visitor, (16, 16));
        marks.update(Party::Visitor, (15, 13));
        assert_eq!(marks.take_unsent(Party::Visitor), Some((16, 16)), "the leader's response wins over the late push");
        marks.update(Party::Visitor, (15, 13));
        assert_eq!(marks.take_unsent(Party::Visitor), None, "already sent");
    }

    #[test]
    fn received_and_read_from_two_pushes_are_merged() {
        let mut marks = ReadMarks::default();
        marks.update(Party::Visitor, (16, 13));
        marks.take_unsent(Party::Visitor);
        marks.update(Party::Visitor, (15, 15));
        assert_eq!(marks.take_unsent(Party::Visitor), Some((16, 15)));
    }

    #[test]
    fn each_side_has_its_own_cursors() {
        let mut marks = ReadMarks::default();
        marks.update(Party::Visitor, (9, 9));
        marks.update(AGENT, (1, 0));
        assert_eq!(marks.take_unsent(AGENT), Some((1, 0)));
        assert_eq!(marks.take_unsent(Party::Visitor), Some((9, 9)));
    }
}
