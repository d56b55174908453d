//! Loads and saves a desk's rows: one for the desk, and one for each agent (seat), team and queue lane.
//! Invariant: a checkpoint writes what has changed since the last one, and nothing else.

use super::ownership::OwnershipRow;
use super::{ALL_AGENTS, Desk, Lane, OVERFLOW_AGENTS, Part, Seat, defaults};
use crate::desk::queue::{Gap, Waiting};
use crate::desk::queue_position::{DrainRate, TicketCounts};
use crate::limits::{LANES_PER_SITE_MAX, REQUEUE_MS, TEAMS_PER_SITE_MAX};
use crate::outcome::ApplyError;
use crate::state::keys;
use crate::state::rows::{self, Changes, DeskRow, LaneRow, Rows, SeatRow, TeamRow, corrupt};
use proto::ids::{AgentId, SiteId, TeamId};
use proto::model::desk::SiteRules;
use proto::model::ownership::OwnershipRules;
use std::collections::BTreeMap;

impl Desk {
    pub(crate) fn load(rows: &dyn Rows, site: SiteId, version: u16) -> Result<Desk, ApplyError> {
        let row = rows.get(&keys::desk(site))?.map_or(Ok(Desk::empty_row()), |bytes| Desk::row(&bytes))?;
        let mut desk = Desk {
            seats: BTreeMap::new(),
            teams: BTreeMap::new(),
            rules: row.rules,
            ownership: OwnershipRules::default(),
            seat_default: defaults::seat_rules(version),
            tickets: BTreeMap::new(),
            lanes: BTreeMap::new(),
            lane_of: BTreeMap::new(),
            idle: BTreeMap::new(),
            queued: 0,
            aside: row.aside,
            turn: row.turn,
            next_ticket: row.next_ticket,
            scan_pending: row.scan_pending,
            needs_rescan: row.needs_rescan,
            closed: row.closed,
            drain_rates: row.drain_rates.into_iter().map(|rate| (rate.team, DrainRate::from_row(rate))).collect(),
            changed: BTreeMap::new(),
        };
        rows::each(rows, "team", &keys::teams(site), TEAMS_PER_SITE_MAX, |key, row: TeamRow| {
            let team = TeamId(keys::last_u32(key).unwrap_or(0));
            if team == ALL_AGENTS || team == OVERFLOW_AGENTS {
                return Err(corrupt("team", "the team number is unknown"));
            }
            desk.teams.insert(team, row.rules);
            Ok(())
        })?;
        // There is no limit here, because an operator can assign a conversation to an agent who had no seat at a full
        // desk.
        rows::each(rows, "seat", &keys::seats(site), usize::MAX, |key, row: SeatRow| {
            rows::check_counters("seat", &[row.last_turn])?;
            desk.seats.insert(AgentId(keys::last_number(key).unwrap_or(0)), Seat::from_row(row));
            Ok(())
        })?;
        // Allow for the lanes with skills or priorities, plus a plain lane for each team and channel.
        let lanes_max = LANES_PER_SITE_MAX + (TEAMS_PER_SITE_MAX + 1) * 256;
        rows::each(rows, "lane", &keys::lanes(site), lanes_max, |key, row: LaneRow| {
            rows::check_counters("lane", &[row.front, row.queued])?;
            let number = keys::last_u32(key).unwrap_or(0);
            let waiting =
                Waiting { front: row.front, queued: row.queued, gap: Gap { from: row.front, to: desk.next_ticket } };
            desk.queued = desk.queued.saturating_add(row.queued);
            let is_new = desk.lane_of.insert(row.need.clone(), number).is_none();
            let buckets = TicketCounts::from_row(row.buckets);
            let is_complete = buckets.total() == row.queued;
            desk.lanes.insert(number, Lane { need: row.need, waiting, buckets });
            if is_new && row.queued > 0 && is_complete {
                Ok(())
            } else {
                Err(corrupt("lane", "it is a duplicate, is empty, or has inconsistent counts"))
            }
        })?;
        desk.load_ownership(rows, site)?;
        desk.ownership = defaults::ownership_rules(desk.ownership, version);
        desk.rebuild_idle();
        Ok(desk)
    }

    fn load_ownership(&mut self, rows: &dyn Rows, site: SiteId) -> Result<(), ApplyError> {
        let no_seat = || corrupt("ownership", "its agent has no seat");
        rows::each(rows, "ownership", &keys::ownership(site, &[]), usize::MAX, |_, row: OwnershipRow| {
            match row {
                OwnershipRow::Rules(rules) => self.ownership = rules,
                OwnershipRow::Attendance(agent, attendance) => {
                    self.seats.get_mut(&agent).ok_or_else(no_seat)?.attendance = attendance
                }
                OwnershipRow::Ticket(session, ticket) => {
                    self.seats.get_mut(&ticket.agent).ok_or_else(no_seat)?.tickets.count(&ticket, 1);
                    self.tickets.insert(session, ticket);
                }
            }
            Ok(())
        })
    }

    /// Decodes a desk's row.
    pub(crate) fn row(bytes: &[u8]) -> Result<DeskRow, ApplyError> {
        let row: DeskRow = rows::decode("desk", bytes)?;
        rows::check_counters("desk", &[row.turn, row.next_ticket, row.aside])?;
        Ok(row)
    }

    /// Returns the row of a desk that was never used.
    pub(crate) fn empty_row() -> DeskRow {
        let rules = SiteRules { requeue_ms: REQUEUE_MS, ..SiteRules::default() };
        DeskRow {
            rules,
            aside: 0,
            turn: 0,
            next_ticket: 1,
            scan_pending: false,
            needs_rescan: false,
            drain_rates: Vec::new(),
            closed: None,
        }
    }

    pub(crate) fn save(&mut self, site: SiteId, out: &mut Changes) {
        let row = DeskRow {
            rules: self.rules.clone(),
            aside: self.aside,
            turn: self.turn,
            next_ticket: self.next_ticket,
            scan_pending: self.scan_pending,
            needs_rescan: self.needs_rescan,
            closed: self.closed,
            drain_rates: self.drain_rates.iter().map(|(team, rate)| rate.row(*team)).collect(),
        };
        rows::save(out, keys::desk(site), &row);
        for (part, mark) in &mut self.changed {
            if !mark.begin() {
                continue;
            }
            let ownership = |id: &[u8], row: Option<OwnershipRow>| {
                (keys::ownership(site, id), row.as_ref().map(proto::codec::encode))
            };
            out.push(match part {
                Part::Ownership => ownership(&[], Some(OwnershipRow::Rules(self.ownership))),
                Part::Attendance(agent) => {
                    let row = self.seats.get(agent).map(|seat| OwnershipRow::Attendance(*agent, seat.attendance));
                    ownership(&agent.0.to_be_bytes(), row)
                }
                Part::Ticket(session) => {
                    let row = self.tickets.get(session).map(|ticket| OwnershipRow::Ticket(*session, ticket.clone()));
                    ownership(&session.0.to_be_bytes(), row)
                }
                Part::Seat(agent) => {
                    (keys::seat(site, *agent), self.seats.get(agent).map(|seat| proto::codec::encode(&seat.row())))
                }
                Part::Team(team) => {
                    let row = self.teams.get(team).map(|rules| TeamRow { rules: rules.clone() });
                    (keys::team(site, *team), row.as_ref().map(proto::codec::encode))
                }
                Part::Lane(lane) => {
                    let row = self.lanes.get(lane).map(|lane| LaneRow {
                        need: lane.need.clone(),
                        front: lane.waiting.front,
                        queued: lane.waiting.queued,
                        buckets: lane.buckets.row(),
                    });
                    (keys::lane_row(site, *lane), row.as_ref().map(proto::codec::encode))
                }
            });
        }
    }

    /// Ends a checkpoint. If it was not `written`, the changes are saved again by the next one.
    pub(crate) fn saved(&mut self, written: bool) {
        self.changed.retain(|_, mark| {
            mark.end(written);
            !mark.is_clean()
        });
    }
}

impl Seat {
    fn from_row(row: SeatRow) -> Seat {
        let SeatRow { state, open, channels, last_turn, rules, offers, offline_since_ms } = row;
        let (channels, offers) = (channels.into_iter().collect(), offers.into_iter().collect());
        Seat { state, open, channels, last_turn, offers, offline_since_ms, ..Seat::new(rules) }
    }

    fn row(&self) -> SeatRow {
        SeatRow {
            state: self.state,
            open: self.open,
            channels: self.channels.iter().map(|(channel, open)| (*channel, *open)).collect(),
            last_turn: self.last_turn,
            rules: self.rules.clone(),
            offers: self.offers.iter().copied().collect(),
            offline_since_ms: self.offline_since_ms,
        }
    }
}
