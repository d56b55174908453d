//! Assigns queued conversations to agents with spare capacity.
//! Invariant: each command assigns a limited number of conversations. The desk sends itself a mail to continue with the
//! rest.

use super::Seat;
use crate::desk::assignment::DeskContext;
use crate::desk::ranking::Rank;
use crate::limits::ASSIGN_PER_COMMAND_MAX;
use crate::outcome::ApplyError;
use crate::state::rows::{QueuedRow, RequestRow, RequestStateRow};
use proto::ids::AgentId;
use proto::log::command::Mail;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// This bit is set in a lane's scan position to sort it after the other lanes of its priority. No lane number is large
/// enough to use it.
const LAST_BIT: u32 = 1 << 31;

impl DeskContext<'_> {
    /// Fills the seat that this conversation has just freed, if any.
    pub(super) fn fill_freed_seat(&mut self, request: &RequestRow) -> Result<(), ApplyError> {
        match request.place {
            RequestStateRow::Offered { agent, .. } | RequestStateRow::Assigned { agent, .. } => self.serve(agent),
            RequestStateRow::Queued { .. } | RequestStateRow::Deferred { .. } => Ok(()),
        }
    }

    /// Assigns queued conversations to the agent while their seat has capacity. At the per-command limit, the desk
    /// sends itself a mail to continue. This keeps each command short and lets other commands run in between.
    pub(super) fn serve(&mut self, agent: AgentId) -> Result<(), ApplyError> {
        let mut heads = LaneHeads::new();
        for assigned in 0.. {
            let Some(next) = self.next_for(agent, &mut heads)? else { return Ok(()) };
            if assigned == ASSIGN_PER_COMMAND_MAX {
                self.schedule_scan((Reverse(u8::MAX), 0));
                return Ok(());
            }
            self.assign_queued(next, agent)?;
        }
        Ok(())
    }

    /// Assigns the queued conversations of all lanes to the agents that the desk chooses, highest priority first.
    pub(super) fn serve_all(&mut self) -> Result<(), ApplyError> {
        self.serve_from((Reverse(u8::MAX), 0))
    }

    /// Like `serve_all`, but starts at the given lane.
    pub(super) fn serve_from(&mut self, from: (Reverse<u8>, u32)) -> Result<(), ApplyError> {
        let version = self.work.version;
        let places = self.desk.lanes.iter().map(|(number, lane)| {
            let (priority, is_last) = lane.need.precedence(version);
            (priority, if is_last { *number | LAST_BIT } else { *number })
        });
        let mut lanes: Vec<(Reverse<u8>, u32)> = places.collect();
        lanes.retain(|lane| *lane >= from);
        lanes.sort_unstable();
        let mut budget = ASSIGN_PER_COMMAND_MAX;
        for place in lanes {
            let number = place.1 & !LAST_BIT;
            // A lane that no agent can serve also uses budget, because scanning all idle agents takes just as long.
            while let Some(lane) = self.desk.lanes.get(&number) {
                if budget == 0 {
                    self.schedule_scan(place);
                    return Ok(());
                }
                budget -= 1;
                let Some(agent) = self.desk.choose(&lane.need, None, None) else { break };
                let (ticket, queued) = self.head(number)?;
                self.assign_queued((number, ticket, queued), agent)?;
            }
        }
        Ok(())
    }

    fn assign_queued(&mut self, next: (u32, u64, QueuedRow), agent: AgentId) -> Result<(), ApplyError> {
        let (lane, ticket, QueuedRow { session, conversation, since_ms, part }) = next;
        // The conversation's own row has the same requirements, but may not be in memory.
        let need = self.desk.lanes[&lane].need.clone();
        let request =
            RequestRow { conversation, need, ticket, since_ms, part, place: RequestStateRow::Queued { lane } };
        self.leave(session, &request, false)?;
        self.desk.change().record_dequeue(request.need.team, self.work.clock_ms);
        self.offer_or_assign(session, request, agent);
        Ok(())
    }

    /// Restarts at the first lane if something changed during the scan.
    pub(super) fn restart_scan(&mut self) {
        if !self.desk.scan_pending && self.desk.needs_rescan {
            self.desk.change().needs_rescan = false;
            self.schedule_scan((Reverse(u8::MAX), 0));
        }
    }

    fn schedule_scan(&mut self, (Reverse(urgency), lane): (Reverse<u8>, u32)) {
        if self.desk.scan_pending {
            self.desk.change().needs_rescan = true;
        } else if self.desk.queued > 0 {
            self.desk.change().scan_pending = true;
            self.work.mail(Mail::ContinueMatching { site: self.site, urgency, lane });
        }
    }

    /// The first conversation in a lane.
    fn head(&mut self, lane: u32) -> Result<(u64, QueuedRow), ApplyError> {
        let known = self.desk.change().lanes.get_mut(&lane).expect("the caller has just found this lane");
        known.waiting.first(self.queue, self.rows, (self.site, lane), self.work.tick)
    }

    /// Returns the agent's next conversation, which is the best of all lane heads. `heads` caches what earlier calls in
    /// this command found.
    fn next_for(&mut self, agent: AgentId, heads: &mut LaneHeads) -> Result<Option<(u32, u64, QueuedRow)>, ApplyError> {
        let version = self.work.version;
        let is_accepting = |seat: &&Seat| seat.is_accepting() && self.desk.closed.is_none();
        let Some(seat) = self.desk.seats.get(&agent).filter(is_accepting) else { return Ok(None) };
        if heads.is_unread {
            heads.is_unread = false;
            let ranks = self
                .desk
                .lanes
                .iter()
                .filter_map(|(number, lane)| Some((self.desk.rank(seat, &lane.need, version)?, *number)));
            heads.unseen = ranks.collect();
        }
        loop {
            // Only the lanes with the best rank need to be read.
            while let Some((rank, lane)) = heads.unseen.first().copied() {
                if heads.seen.first().is_some_and(|(best, ..)| *best < rank) {
                    break;
                }
                heads.unseen.pop_first();
                heads.seen.insert((rank, self.head(lane)?.0, lane));
            }
            let Some((rank, ticket, lane)) = heads.seen.pop_first() else { return Ok(None) };
            // Conversations that the agent got in the meantime may have filled a channel.
            let Some(seat) = self.desk.seats.get(&agent) else { return Ok(None) };
            let Some(candidate) =
                self.desk.lanes.get(&lane).filter(|candidate| self.desk.can_take(seat, &candidate.need))
            else {
                continue;
            };
            let more = candidate.waiting.queued > 1;
            let (_, queued) = self.head(lane)?;
            if more {
                heads.unseen.insert((rank, lane));
            }
            return Ok(Some((lane, ticket, queued)));
        }
    }
}

/// The lanes that an agent can take from. Their heads are read lazily.
struct LaneHeads {
    is_unread: bool,
    unseen: BTreeSet<(Rank, u32)>,
    /// The lanes that were read, each with its first ticket.
    seen: BTreeSet<(Rank, u64, u32)>,
}

impl LaneHeads {
    fn new() -> LaneHeads {
        LaneHeads { is_unread: true, unseen: BTreeSet::new(), seen: BTreeSet::new() }
    }
}
