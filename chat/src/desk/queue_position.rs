//! Computes positions in the queue and expected waiting times.
//! Invariant: most positions are computed without reading rows, because they are requested constantly, even for a queue
//! of 100,000 conversations.

use super::ranking::Precedence;
use super::{Desk, Lane};
use crate::access::Guarded;
use crate::apply::Shard;
use crate::outcome::ApplyError;
use crate::state::keys;
use crate::state::rows::{self, DrainRateRow, QueuedRow, RequestRow, RequestStateRow, Rows};
use proto::ids::{SessionId, SiteId, TeamId};
use proto::model::desk::Hours;
use proto::model::reader::Reader;
use proto::peer::{QueuedPosition, Waiting};
use std::cmp::{Ordering, Reverse};
use std::collections::BTreeMap;

/// Tickets per bucket of `TicketCounts`.
const BUCKET_TICKETS: u64 = 256;
/// How many of the first tickets are counted exactly when a lane is not in memory.
const EXACT_TICKETS: usize = 32;
/// The smoothing of the moving average: a new interval has the weight `1 / DRAIN_RATE_SMOOTHING`.
const DRAIN_RATE_SMOOTHING: u64 = 8;
/// Intervals are capped at this many milliseconds, so that a night without agents does not distort the rate.
const DRAIN_INTERVAL_MS_MAX: u64 = 3_600_000;

/// How many conversations wait in each bucket of tickets. Empty buckets are left out.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct TicketCounts(BTreeMap<u64, u32>);

impl TicketCounts {
    pub(super) fn from_row(buckets: Vec<(u64, u32)>) -> TicketCounts {
        TicketCounts(buckets.into_iter().collect())
    }

    pub(super) fn row(&self) -> Vec<(u64, u32)> {
        self.0.iter().map(|(bucket, count)| (*bucket, *count)).collect()
    }

    pub(super) fn total(&self) -> u64 {
        self.0.values().map(|count| u64::from(*count)).sum()
    }

    pub(super) fn add(&mut self, ticket: u64) {
        *self.0.entry(ticket / BUCKET_TICKETS).or_insert(0) += 1;
    }

    pub(super) fn remove(&mut self, ticket: u64) {
        let Some(count) = self.0.get_mut(&(ticket / BUCKET_TICKETS)) else { return };
        *count = count.saturating_sub(1);
        if *count == 0 {
            self.0.remove(&(ticket / BUCKET_TICKETS));
        }
    }

    /// Counts the queued conversations with a lower ticket. `within` is the exact count in the ticket's own bucket. If
    /// it is `None`, that count is estimated.
    fn before(&self, ticket: u64, within: Option<u64>) -> u64 {
        let bucket = ticket / BUCKET_TICKETS;
        let own = self.0.get(&bucket).map_or(0, |count| u64::from(*count));
        let earlier: u64 = self.0.range(..bucket).map(|(_, count)| u64::from(*count)).sum();
        earlier + within.unwrap_or(own * (ticket % BUCKET_TICKETS) / BUCKET_TICKETS).min(own)
    }
}

/// How fast a team drains its queue.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DrainRate {
    /// When the team last took a conversation, or when its queue started, in milliseconds since 1970.
    last_ms: u64,
    /// The average time between two conversations, in milliseconds, or 0 if unknown.
    every_ms: u64,
}

impl DrainRate {
    pub(super) fn from_row(row: DrainRateRow) -> DrainRate {
        DrainRate { last_ms: row.last_ms, every_ms: row.every_ms }
    }

    pub(super) fn row(self, team: TeamId) -> DrainRateRow {
        DrainRateRow { team, last_ms: self.last_ms, every_ms: self.every_ms }
    }
}

impl Desk {
    fn in_team(&self, team: TeamId) -> impl Iterator<Item = (&u32, &Lane)> {
        self.lanes.iter().filter(move |(_, lane)| lane.need.team == team)
    }

    /// Starts the clock if the team had no queue. Call this before queuing a conversation.
    pub(super) fn start_drain_clock(&mut self, team: TeamId, now_ms: u64) {
        if self.in_team(team).next().is_none() {
            self.drain_rates.entry(team).or_default().last_ms = now_ms;
        }
    }

    /// Records that the team took a conversation from its queue.
    pub(super) fn record_dequeue(&mut self, team: TeamId, now_ms: u64) {
        let rate = self.drain_rates.entry(team).or_default();
        let took = now_ms.saturating_sub(rate.last_ms).clamp(1, DRAIN_INTERVAL_MS_MAX);
        rate.every_ms = match rate.every_ms {
            0 => took,
            every => (every * (DRAIN_RATE_SMOOTHING - 1) + took) / DRAIN_RATE_SMOOTHING,
        }
        .max(1);
        rate.last_ms = now_ms;
    }
}

impl Shard {
    pub(crate) fn read_desk<T>(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        read: impl FnOnce(&Desk) -> Result<T, ApplyError>,
    ) -> Result<T, ApplyError> {
        match self.desks.peek(&site) {
            Some(desk) => read(desk),
            None => read(&Desk::load(rows, site, self.work.version)?),
        }
    }

    fn read_request(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
    ) -> Result<Option<RequestRow>, ApplyError> {
        match self.requests.peek(&(site, session)) {
            Some(request) => Ok(request.clone()),
            None => rows::read(rows, "want", &keys::request(site, session)),
        }
    }

    /// Returns the queue positions of these sessions, omitting those that are not waiting. A position far from the
    /// front may be off by a few hundred.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn positions(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        sessions: &[SessionId],
    ) -> Result<Vec<QueuedPosition>, ApplyError> {
        self.read_desk(rows, site, |desk| {
            let mut positions = Vec::new();
            for session in sessions {
                let Some(request) = self.read_request(rows, site, *session)? else { continue };
                let position = match request.place {
                    RequestStateRow::Queued { .. } => 1 + self.before(rows, site, desk, &request)?,
                    RequestStateRow::Deferred { .. } => 1,
                    RequestStateRow::Offered { .. } => 0,
                    RequestStateRow::Assigned { .. } => continue,
                };
                let every_ms = desk.drain_rates.get(&request.need.team).map_or(0, |rate| rate.every_ms);
                let wait_ms = (every_ms > 0).then(|| position.saturating_mul(every_ms));
                positions.push(QueuedPosition { session: *session, position, wait_ms, opens_ms: desk.closed });
            }
            Ok(positions)
        })
    }

    /// Returns a site's opening hours and when it reopens (see [`Shard::closed_until`]), or `None` if it has no opening
    /// hours.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn hours(&self, rows: &dyn Rows, site: SiteId) -> Result<Option<(Hours, Option<u64>)>, ApplyError> {
        if let Some(desk) = self.desks.peek(&site) {
            return Ok(desk.rules.hours.clone().map(|hours| (hours, desk.closed)));
        }
        let row = rows.get(&keys::desk(site))?.map(|bytes| Desk::row(&bytes)).transpose()?;
        Ok(row.and_then(|row| Some((row.rules.hours?, row.closed))))
    }

    /// Returns when a closed site opens in milliseconds since 1970, or 0 if that is unknown. Returns `None` if the site
    /// is open.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn closed_until(&self, rows: &dyn Rows, site: SiteId) -> Result<Option<u64>, ApplyError> {
        Ok(self.hours(rows, site)?.and_then(|(_, closed)| closed))
    }

    /// Counts the conversations of the same team that will be served before this one, unless more urgent ones arrive.
    fn before(&self, rows: &dyn Rows, site: SiteId, desk: &Desk, request: &RequestRow) -> Result<u64, ApplyError> {
        let (mut before, version) = (0, self.work.version);
        for (number, lane) in desk.in_team(request.need.team) {
            before += match request.need.precedence(version).cmp(&lane.need.precedence(version)) {
                Ordering::Less => 0,
                Ordering::Equal => {
                    lane.buckets.before(request.ticket, self.within(rows, (site, *number), lane, request.ticket)?)
                }
                Ordering::Greater => lane.waiting.queued,
            };
        }
        Ok(before)
    }

    /// Counts the tickets in the same bucket that are ahead of this one. Returns `None` if they are not in memory and
    /// are too far from the front to count.
    fn within(
        &self,
        rows: &dyn Rows,
        (site, number): (SiteId, u32),
        lane: &Lane,
        ticket: u64,
    ) -> Result<Option<u64>, ApplyError> {
        let from = ticket / BUCKET_TICKETS * BUCKET_TICKETS;
        if lane.waiting.gap.is_closed() || lane.waiting.gap.from >= ticket {
            let known = self.queue.range((site, number, from)).take_while(|(key, _)| **key < (site, number, ticket));
            return Ok(Some(known.filter(|(_, queued)| queued.is_some()).count() as u64));
        }
        if ticket > lane.waiting.front + EXACT_TICKETS as u64 {
            return Ok(None);
        }
        let first = self.first_of(rows, (site, number), lane, EXACT_TICKETS)?;
        Ok(Some(first.range(..ticket).count() as u64))
    }

    /// The first conversations in a site's queue, by precedence and then by age, and the length of the whole queue.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn waiting(
        &self,
        rows: &dyn Rows,
        reader: impl Into<Reader>,
        limit: usize,
    ) -> Result<(Vec<Waiting>, u64), ApplyError> {
        let reader: Reader = reader.into();
        let site = reader.site();
        self.read_desk(rows, site, |desk| {
            let mut first: BTreeMap<(Precedence, u64), (TeamId, QueuedRow)> = BTreeMap::new();
            for (number, lane) in desk.lanes.iter().filter_map(|lane| Guarded::listed(site, lane).open(&reader)) {
                let key = |ticket| (lane.need.precedence(self.work.version), ticket);
                // If the list is full, skip a lane whose oldest ticket sorts after its end.
                if first.len() >= limit && first.keys().next_back().is_none_or(|last| *last < key(lane.waiting.front)) {
                    continue;
                }
                for (ticket, queued) in self.first_of(rows, (site, *number), lane, limit)? {
                    first.insert(key(ticket), (lane.need.team, queued));
                }
                while first.len() > limit {
                    first.pop_last();
                }
            }
            let waiting = first.into_iter().map(|(((Reverse(priority), _), _), (team, queued))| {
                let QueuedRow { session, conversation, since_ms, .. } = queued;
                Waiting { session, conversation, team, priority, since_ms }
            });
            Ok((waiting.collect(), desk.queued + desk.aside))
        })
    }

    /// The first conversations of a lane, from memory and rows.
    fn first_of(
        &self,
        rows: &dyn Rows,
        (site, number): (SiteId, u32),
        lane: &Lane,
        limit: usize,
    ) -> Result<BTreeMap<u64, QueuedRow>, ApplyError> {
        let front = lane.waiting.front;
        let mut found = BTreeMap::new();
        if !lane.waiting.gap.is_closed() {
            let mut failure = None;
            rows.scan(
                &keys::lane(site, number),
                Some(&keys::queued(site, number, front)),
                false,
                &mut |key, value| {
                    let ticket = keys::last_number(key).unwrap_or(u64::MAX);
                    // An entry in memory is newer than its row.
                    if self.queue.peek(&(site, number, ticket)).is_none() {
                        match rows::decode("queue", value) {
                            Ok(queued) => drop(found.insert(ticket, queued)),
                            Err(error) => failure = Some(error),
                        }
                    }
                    failure.is_none() && found.len() < limit
                },
            )?;
            failure.map_or(Ok(()), Err)?;
        }
        let in_lane = self.queue.range((site, number, front)).take_while(|(key, _)| (key.0, key.1) == (site, number));
        found.extend(in_lane.filter_map(|(key, queued)| Some((key.2, (*queued)?))).take(limit));
        while found.len() > limit {
            found.pop_last();
        }
        Ok(found)
    }
}
