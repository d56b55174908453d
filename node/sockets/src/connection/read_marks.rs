//! How far both sides of a session have received and read, as one socket's client was told.
//! Invariant: what a client is told of a party never goes back, whatever push of a deposed leader comes late.

use proto::log::command::Party;
use proto::testing::mutants::Mutant;

/// The `(received, read)` of one side.
type Cursor = (u64, u64);

#[derive(Debug, Default, Clone, Copy)]
struct Side {
    known: Cursor,
    told: Cursor,
}

/// The cursors of the visitor, then those of the agents.
#[derive(Debug, Default)]
pub struct ReadMarks([Side; 2]);

impl ReadMarks {
    /// Stores a party's cursors. The leader's answer and later pushes may come in any order.
    pub fn update(&mut self, party: Party, (received, read): Cursor) {
        let side = self.side(party);
        side.known = if Mutant::StaleLeaderPushes.is_on() {
            (received, read)
        } else {
            (side.known.0.max(received), side.known.1.max(read))
        };
    }

    /// What the client must be told of the party now, if it does not know it yet.
    pub fn take_unsent(&mut self, party: Party) -> Option<Cursor> {
        let side = self.side(party);
        let is_news = side.told != side.known;
        side.told = side.known;
        is_news.then_some(side.known)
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
    fn a_late_push_lowers_neither_what_was_told_nor_what_the_leader_answered() {
        let mut marks = ReadMarks::default();
        marks.update(Party::Visitor, (16, 16));
        marks.update(Party::Visitor, (15, 13));
        assert_eq!(marks.take_unsent(Party::Visitor), Some((16, 16)), "the leader's answer, told late");
        marks.update(Party::Visitor, (15, 13));
        assert_eq!(marks.take_unsent(Party::Visitor), None, "told before");
    }

    #[test]
    fn two_halves_from_two_pushes_are_told_together() {
        let mut marks = ReadMarks::default();
        marks.update(Party::Visitor, (16, 13));
        marks.take_unsent(Party::Visitor);
        marks.update(Party::Visitor, (15, 15));
        assert_eq!(marks.take_unsent(Party::Visitor), Some((16, 15)));
    }

    #[test]
    fn each_side_has_its_own() {
        let mut marks = ReadMarks::default();
        marks.update(Party::Visitor, (9, 9));
        marks.update(AGENT, (1, 0));
        assert_eq!(marks.take_unsent(AGENT), Some((1, 0)));
        assert_eq!(marks.take_unsent(Party::Visitor), Some((9, 9)));
    }
}
