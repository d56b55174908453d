//! Counts the end of a wait in the response times and the SLA, and reverses that count if the wait returns.
//! Invariant: counting and reversing derive their tallies from the same [`Response`].

use crate::apply::Work;
use crate::desk::ALL_AGENTS;
use crate::reports::rollup::{Scope, Tally};
use crate::reports::tenure::Tenure;
use crate::session::Session;
use crate::state::rows::StatsRow;
use bincode::{Decode, Encode};
use proto::ids::{AgentId, TeamId};
use proto::version::Feature;

/// A conversation's counters just before its wait ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Response {
    pub at_ms: u64,
    pub is_answered: bool,
    /// `None` without an answer, and for one from a mail program.
    pub agent: Option<AgentId>,
    pub team: Option<TeamId>,
    pub stats: StatsRow,
    pub tenure: Option<Tenure>,
    pub due_ms: Option<u64>,
}

impl Response {
    fn durations(&self, scope: Scope, version: u16) -> impl Iterator<Item = (Scope, Tally)> {
        let tenure = self.tenure.filter(|_| !Feature::ReportCorrections.is_in(version));
        let first: fn(u64) -> Tally = Tally::FirstResponse;
        let waits = [(first, self.stats.first_ms), (Tally::Response, self.stats.unanswered_since_ms)];
        waits.into_iter().filter(|(_, from_ms)| *from_ms > 0 && self.is_answered).flat_map(move |(tally, from_ms)| {
            let ms = self.at_ms - from_ms;
            scope.split(tally, ms, tenure.map_or(ms, |tenure| tenure.response_ms(from_ms, self.at_ms)))
        })
    }

    /// A breach is counted at its due time, because reports have shown it at that time since it became overdue.
    fn sla_result(&self, session: &Session) -> Option<(Scope, u64, Tally)> {
        let due_ms = self.due_ms?;
        let target = self.stats.sla_target();
        let (tally, agent) = if self.at_ms <= due_ms {
            self.is_answered.then_some((Tally::SlaMet(target), self.agent))?
        } else {
            (Tally::SlaBreached(target), self.tenure.map_or(self.agent, |tenure| tenure.agent_at(due_ms)))
        };
        let scope = Scope::of(session.site, Some(self.team.unwrap_or(ALL_AGENTS)), agent).by(session.id);
        Some((scope.in_mailbox(session.mailbox()), self.at_ms.min(due_ms), tally))
    }
}

impl Session {
    /// Counts an answer. Call it before the turn changes.
    pub(crate) fn count_response(&mut self, work: &mut Work, agent: Option<AgentId>) -> Response {
        let response = self.end_wait(work, agent, true);
        let mut scope = self.scope(agent);
        scope.team = response.stats.team.filter(|_| scope.whole_site);
        for (scope, tally) in response.durations(scope, work.version) {
            work.tally(scope, tally);
        }
        let stats = self.stats.change();
        if stats.first_ms > 0 {
            stats.first_response_ms = Some(work.clock_ms - std::mem::take(&mut stats.first_ms));
        }
        if stats.unanswered_since_ms > 0 {
            stats.responses.add(work.clock_ms - stats.unanswered_since_ms);
        }
        response
    }

    /// Counts a wait that ends without an answer. Only a breach of the SLA remains of it.
    pub(crate) fn count_skipped_response(&mut self, work: &mut Work) -> Response {
        self.end_wait(work, None, false)
    }

    pub(crate) fn uncount_response(&mut self, work: &mut Work, response: &Response) {
        let mut scope = self.scope(response.agent);
        scope.team = response.stats.team.filter(|_| scope.whole_site);
        for (scope, tally) in response.durations(scope, work.version) {
            work.untally_at(scope, response.at_ms, tally);
        }
        if let Some((scope, at_ms, tally)) = response.sla_result(self) {
            work.untally_at(scope, at_ms, tally);
        }
        let StatsRow { first_ms, first_response_ms, responses, .. } = response.stats;
        let stats = self.stats.change();
        *stats = StatsRow { first_ms, first_response_ms, responses, ..*stats };
    }

    fn end_wait(&mut self, work: &mut Work, agent: Option<AgentId>, is_answered: bool) -> Response {
        let response = Response {
            at_ms: work.clock_ms,
            is_answered,
            agent,
            team: self.team(),
            stats: *self.stats.row(),
            tenure: self.stats.tenure(),
            due_ms: self.sla_clock(work).map(|clock| clock.due_ms),
        };
        if let Some((scope, at_ms, tally)) = response.sla_result(self) {
            work.tally_at(scope, at_ms, tally);
        }
        self.stats.end_wait();
        response
    }
}
