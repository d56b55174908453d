//! Corrects the count that began a conversation: the desk may choose another team, and spam or a merged conversation
//! was never work of its own.
//! Invariant: from version 7, a site's `opened` plus `reopened` minus `closed` is the number of its open conversations.
//! A correction subtracts only what the session's drilldown row lists, so repeating it is harmless.

use crate::apply::{Shard, Work};
use crate::desk::ALL_AGENTS;
use crate::outcome::ApplyError;
use crate::reports::drilldown::DrilldownKey;
use crate::reports::reopened::EarlierTotals;
use crate::reports::rollup::{self, RollupKey, Scope, Tally, quarter_of};
use crate::session::Session;
use crate::state::rows::{QuarterHoursRow, Rows};
use proto::ids::{SessionId, SiteId, TeamId};
use proto::log::command::Mail;
use proto::model::desk::RoutingRequest;
use proto::model::ticket_move::TicketMessage;
use proto::peer::drilldown::DrilldownMetric;
use proto::peer::report::{Metrics, ReportKind, hour_of};
use proto::version::Feature;
use std::cmp::Reverse;

/// A change to the opening or reopening that a session counted at one time.
#[derive(Clone, Copy)]
pub(super) struct OpeningCorrection {
    key: DrilldownKey,
    /// The team that gets the count. `None` removes it from all reports.
    team: Option<TeamId>,
}

impl Work {
    /// Removes the opening or reopening that the session counted at `opened_ms`, if there is one.
    pub(crate) fn uncount_opening(&mut self, site: SiteId, session: SessionId, opened_ms: u64) {
        self.tallies.corrections.push(OpeningCorrection { key: (site, Reverse(opened_ms), session), team: None });
    }
}

impl Session {
    /// Asks the desk for the conversation's first agent, and counts it for the team that it requests.
    pub(crate) fn request_assignment(&self, work: &mut Work, conversation: u64, request: Box<RoutingRequest>) {
        if work.has(Feature::ReportCorrections) {
            let scope = Scope::of_team(self.site, self.id, request.team.unwrap_or(ALL_AGENTS));
            work.tally_at(scope, self.stats.row().opened_ms, Tally::Opened);
        }
        work.mail(Mail::RequestAssignment { site: self.site, session: self.id, conversation, request });
    }

    /// Moves the opening of the last conversation to the team that the desk chose, or that it is transferred to.
    pub(crate) fn count_routed(&self, work: &mut Work, team: TeamId) {
        if work.has(Feature::ReportCorrections) {
            let key = (self.site, Reverse(self.stats.row().opened_ms), self.id);
            work.tallies.corrections.push(OpeningCorrection { key, team: Some(team) });
        }
    }

    /// Removes the opening of the open conversation, which ends as spam or by a merge. Returns the totals to keep
    /// once its counters are reset.
    pub(crate) fn count_discarded(&self, work: &mut Work) -> Option<EarlierTotals> {
        let opened_ms = self.stats.row().opened_ms;
        if !work.has(Feature::ReportCorrections) || self.open.is_none() || opened_ms == 0 {
            return None;
        }
        work.uncount_opening(self.site, self.id, opened_ms);
        // The conversation may have begun before its visitor signed in.
        if let Some(earlier) = self.merged.last() {
            self.send_ticket_message(work, *earlier, TicketMessage::Uncount { opened_ms });
        }
        Some(self.stats.totals())
    }
}

impl Shard {
    /// Applies the corrections of the current command. Its tallies must be in the rollups already.
    pub(super) fn correct_openings(&mut self, rows: &dyn Rows) -> Result<(), ApplyError> {
        while let Some(OpeningCorrection { key, team }) = self.work.tallies.corrections.pop() {
            let (site, Reverse(at_ms), session) = key;
            let scope = Scope::nothing(site).by(session);
            // A session can begin two conversations in one millisecond. Only the later one is corrected.
            let mut corrected = Vec::new();
            for (metric, kind, id) in self.drilldown_row(rows, key)?.counts.into_iter().rev() {
                let tally = match metric {
                    DrilldownMetric::Opened => Tally::Opened,
                    DrilldownMetric::Reopened => Tally::Reopened,
                    _ => continue,
                };
                let is_affected = if team.is_some() { kind == ReportKind::Team } else { kind != ReportKind::Variant };
                if !is_affected || corrected.contains(&kind) {
                    continue;
                }
                corrected.push(kind);
                let rollup = RollupKey { site, kind, hour: hour_of(at_ms), id };
                self.subtract_opening(rows, rollup, at_ms, tally)?;
                self.record_drilldown(rows, (scope, at_ms), rollup, (tally, true))?;
                if let Some(team) = team {
                    self.work.tally_at(Scope::of_team(site, session, team), at_ms, tally);
                }
            }
            self.roll_up_tallies(rows)?;
        }
        Ok(())
    }

    /// Also deletes what becomes empty, so that reports get no row of zeros.
    fn subtract_opening(
        &mut self,
        rows: &dyn Rows,
        key: RollupKey,
        at_ms: u64,
        tally: Tally,
    ) -> Result<(), ApplyError> {
        let mut counted = Metrics::default();
        rollup::add(&mut counted, tally, self.work.version);
        let mut is_empty = false;
        self.change_rollup(rows, key, |row| {
            row.quarter(quarter_of(at_ms)).subtract(&counted);
            row.later.retain(|(_, metrics)| *metrics != Metrics::default());
            is_empty = *row == QuarterHoursRow::default();
        })?;
        if is_empty {
            self.rollups.put(key, self.work.tick, None);
        }
        Ok(())
    }
}
