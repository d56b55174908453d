//! Records a conversation's statistics: its waiting time, the agents' response times, and its duration.
//! Invariant: each value is counted as soon as it is known, in the current hour, for the conversation's team and agent.

use crate::apply::{Shard, Work};
use crate::desk::ALL_AGENTS;
use crate::earlier::OldFeature;
use crate::outcome::ApplyError;
use crate::reports::departures::DepartureRow;
use crate::reports::reopened::{EarlierTotals, ReopenedStatsRow};
use crate::reports::rollup::{Scope, Tally};
use crate::reports::tenure::{self, Tenure, TenureStatsRow};
use crate::session::{self, Session};
use crate::state::cache::DirtyState;
use crate::state::keys;
use crate::state::rows::{self, BotRow, Changes, DurationsRow, OpenRow, RatedRow, Rows, StatsRow};
use proto::ids::{AgentId, SessionId, TeamId};
use proto::log::command::{Mail, Party};
use proto::model::desk::RoutingRequest;
use proto::model::reader::Reader;
use proto::model::ticket::SPAM;
use proto::peer::report::ConversationTimes;
use proto::version::Feature;

/// If a conversation's agent reopens it within this time, the close is undone.
pub(crate) const UNDO_WINDOW_MS: u64 = 60_000;

/// Counters of the last conversation, in a separate row.
#[derive(Default)]
pub(crate) struct ConversationStats {
    row: StatsRow,
    /// Stored with `row`. Conversations that have not moved since version 5 have none.
    tenure: Option<Box<Tenure>>,
    /// Stored with `row`. Only conversations that were reopened or discarded since version 7 have them.
    earlier: Option<Box<EarlierTotals>>,
    dirty_state: DirtyState,
    /// Boxed, because most sessions have none.
    departure: Option<Box<DepartureRow>>,
    departure_dirty_state: DirtyState,
}

impl ConversationStats {
    pub(crate) fn load(rows: &dyn Rows, session: SessionId) -> Result<ConversationStats, ApplyError> {
        let (row, tenure, earlier) = tenure::read_stats(rows, session)?;
        let StatsRow { waits, responses, from_visitors, from_agents, .. } = row;
        let counters = [waits.count, waits.sum_ms, waits.max_ms, responses.count, responses.sum_ms, responses.max_ms];
        rows::check_counters("talk", &counters)?;
        rows::check_counters("talk", &[from_visitors, from_agents])?;
        let departure =
            if row.unanswered_since_ms > 0 { rows::read(rows, "departure", &keys::departure(session))? } else { None };
        let (tenure, departure) = (tenure.map(Box::new), departure.map(Box::new));
        Ok(ConversationStats { row, tenure, earlier: earlier.map(Box::new), departure, ..ConversationStats::default() })
    }

    pub(crate) fn save(&mut self, session: SessionId, out: &mut Changes) {
        if self.dirty_state.begin() {
            let key = keys::stats(session);
            match (self.tenure(), self.earlier.as_deref().copied()) {
                (tenure, Some(earlier)) => rows::save(out, key, &ReopenedStatsRow { stats: self.row, tenure, earlier }),
                (Some(tenure), None) => rows::save(out, key, &TenureStatsRow { stats: self.row, tenure }),
                (None, None) => rows::save(out, key, &self.row),
            }
        }
        if self.departure_dirty_state.begin() {
            out.push((keys::departure(session), self.departure.as_deref().map(proto::codec::encode)));
        }
    }

    pub(crate) fn saved(&mut self, written: bool) {
        self.dirty_state.end(written);
        self.departure_dirty_state.end(written);
    }

    pub(crate) fn row(&self) -> &StatsRow {
        &self.row
    }

    pub(crate) fn tenure(&self) -> Option<Tenure> {
        self.tenure.as_deref().copied()
    }

    pub(crate) fn departure(&self) -> Option<DepartureRow> {
        self.departure.as_deref().copied()
    }

    pub(super) fn set_departure(&mut self, departure: Option<DepartureRow>) {
        if self.departure() != departure {
            self.departure = departure.map(Box::new);
            self.departure_dirty_state.touch();
        }
    }

    /// Clears the counters of a closed conversation. An abandoned one still awaits its first response if it is
    /// reopened.
    pub(crate) fn reset(&mut self, is_abandoned: bool) {
        let StatsRow { team, agent, rated, first_ms, .. } = self.row;
        let first_ms = if is_abandoned { first_ms } else { 0 };
        *self.change() = StatsRow { team, agent, rated, first_ms, ..StatsRow::default() };
        self.tenure = None;
        self.earlier = None;
        self.set_departure(None);
    }

    /// Takes over the counters of a conversation that began in another session.
    pub(crate) fn continue_from(&mut self, row: StatsRow, tenure: Option<Tenure>) {
        *self.change() = row;
        self.tenure = tenure.map(Box::new);
        self.earlier = None;
        self.set_departure(None);
    }

    /// Keeps the totals of a discarded conversation after its counters were reset.
    pub(crate) fn keep_totals(&mut self, totals: Option<EarlierTotals>) {
        if let Some(totals) = totals {
            self.earlier = Some(Box::new(totals));
            self.dirty_state.touch();
        }
    }

    /// The agent who has the conversation, or had it last since it was opened or reopened.
    fn last_holder(&self) -> Option<AgentId> {
        self.tenure.as_ref()?.agent
    }

    /// The totals of the whole conversation, including its parts before a reopening.
    pub(super) fn totals(&self) -> EarlierTotals {
        EarlierTotals::sum(self.earlier.as_deref(), &self.row)
    }

    pub(super) fn end_wait(&mut self) {
        self.set_departure(None);
        if let Some(tenure) = &mut self.tenure {
            tenure.unanswered_ms = 0;
        }
    }

    pub(crate) fn change(&mut self) -> &mut StatsRow {
        self.dirty_state.touch();
        &mut self.row
    }

    pub(crate) fn has_agent_message(&self) -> bool {
        self.row.from_agents > 0
    }

    /// Returns the team and the agent that a rating is attributed to.
    pub(crate) fn rating_of(&self) -> (Option<TeamId>, Option<AgentId>) {
        let StatsRow { team, agent, rated, .. } = self.row;
        rated.map_or((agent.and(team), agent), |rated| (rated.team, rated.agent))
    }
}

impl DurationsRow {
    pub(super) fn add(&mut self, ms: u64) {
        self.count += 1;
        self.sum_ms = self.sum_ms.saturating_add(ms);
        self.max_ms = self.max_ms.max(ms);
    }
}

impl Session {
    /// Returns the scope for the conversation's team and agent. Without an agent, only the site and the channel are
    /// counted.
    pub(crate) fn scope(&self, agent: Option<AgentId>) -> Scope {
        if self.is_side() {
            return Scope::nothing(self.site);
        }
        Scope::of(self.site, agent.and(self.stats.row.team), agent)
            .in_channel(self.about.channel)
            .in_mailbox(self.mailbox())
            .by(self.id)
    }

    /// The times of the open or last conversation, if they were counted.
    pub(crate) fn times(&self) -> Option<ConversationTimes> {
        let part = &self.stats.row;
        let is_resolved =
            self.open.is_none() && part.waiting_since_ms == 0 && (1..=self.closed_ms).contains(&part.opened_ms);
        let EarlierTotals { opened_ms, first_response_ms, from_visitors, from_agents, .. } = self.stats.totals();
        let resolved_ms = is_resolved.then_some(self.closed_ms);
        let score = self.stats.row.rated.map(|rated| rated.score);
        let times = ConversationTimes { opened_ms, resolved_ms, first_response_ms, from_visitors, from_agents, score };
        (opened_ms > 0).then_some(times)
    }

    pub(crate) fn assignee(&self) -> Option<AgentId> {
        self.open.and_then(|open| open.agent)
    }

    /// The team for which the conversation waited, as far as the session knows.
    pub(crate) fn team_for(&self, open: &OpenRow) -> TeamId {
        self.team_of(Some(open)).unwrap_or(ALL_AGENTS)
    }

    /// The team of the open conversation, or of the last one. Only reads use it.
    pub(crate) fn team(&self) -> Option<TeamId> {
        // Before version 7, while a transferred conversation waits, `stats` still holds the previous team.
        let waits_for = self.open.filter(|open| open.agent.is_none()).and_then(|open| open.team);
        waits_for.or_else(|| self.team_of(self.open.as_ref()))
    }

    fn team_of(&self, open: Option<&OpenRow>) -> Option<TeamId> {
        self.stats.row.team.or(open.and_then(|open| open.team)).or(self.about.team)
    }

    /// Counts a new conversation. If an agent opened it, the visitor is not waiting yet.
    pub(crate) fn count_opened(&mut self, work: &mut Work, by: Option<AgentId>) {
        let opened_ms = work.clock_ms;
        let waiting_since_ms = if by.is_some() { 0 } else { opened_ms };
        *self.stats.change() =
            StatsRow { opened_ms, first_ms: waiting_since_ms, waiting_since_ms, ..StatsRow::default() };
        self.stats.tenure = None;
        self.stats.earlier = None;
        self.stats.set_departure(None);
        self.reset_turn(work);
        work.tally(self.scope(None), Tally::Opened);
    }

    /// Counts a message. If the message opened a conversation, the opening was already counted.
    pub(crate) fn count_message(&mut self, work: &mut Work, from: Party) {
        match from {
            Party::System | Party::Bot(_) => work.tally(self.scope(None), Tally::FromSystem),
            Party::Visitor => {
                self.count_returned(work);
                self.stats.change().from_visitors += 1;
                let last = self.stats.last_holder().filter(|_| work.has(Feature::ReportCorrections));
                work.tally(self.scope(self.assignee().or(last)), Tally::FromVisitors(1));
            }
            Party::Agent(agent) => {
                self.stats.change().from_agents += 1;
                work.tally(self.scope(Some(agent)), Tally::FromAgents(1));
            }
        }
    }

    /// Subtracts the messages of an email that arrived at `at_ms`, and is now counted in a ticket of its own.
    pub(crate) fn uncount_moved_messages(&mut self, work: &mut Work, at_ms: u64, count: u64) {
        let first_ms = self.stats.totals().opened_ms;
        if !work.has(Feature::ReportCorrections) || !(1..=at_ms).contains(&first_ms) {
            return;
        }
        work.untally_at(self.scope(None), at_ms, Tally::FromVisitors(count));
        let is_in_part = (1..=at_ms).contains(&self.stats.row.opened_ms);
        if let Some(tenure) = self.stats.tenure().filter(|_| is_in_part) {
            // An email from before the assignment was counted for the agent at that assignment.
            let scope = self.scope(tenure.agent).only_team_and_agent();
            work.untally_at(scope, at_ms.max(tenure.since_ms), Tally::FromVisitors(count));
        }
        self.stats.dirty_state.touch();
        let from_visitors = match &mut self.stats.earlier {
            Some(earlier) if !is_in_part => &mut earlier.from_visitors,
            _ => &mut self.stats.row.from_visitors,
        };
        *from_visitors = from_visitors.saturating_sub(count);
    }

    /// Records the team for which the conversation waited, as the desk reports it.
    pub(crate) fn record_team(&mut self, team: TeamId) {
        if self.stats.row.team != Some(team) {
            self.stats.change().team = Some(team);
        }
    }

    /// Records the team that the conversation is given to, so that it stays if none of its agents is assigned.
    pub(crate) fn record_transfer(&mut self, work: &Work, team: TeamId) {
        if work.has(Feature::ReportCorrections) {
            self.record_team(team);
        }
    }

    /// Counts the assignment of the open conversation to an agent.
    pub(crate) fn count_assigned(&mut self, work: &mut Work, open: &OpenRow, agent: AgentId) {
        let row = &self.stats.row;
        if open.current_or_snoozing_agent().is_none() && row.waiting_since_ms == 0 && row.agent == Some(agent) {
            // After an undone close, the conversation returns to its agent without having waited.
            return;
        }
        // The visitor's messages that no agent has been counted for.
        let unassigned = match (row.agent, self.stats.last_holder()) {
            (None, _) => self.stats.totals().from_visitors,
            (Some(_), None) => row.from_visitors,
            (Some(_), Some(_)) => 0,
        };
        self.record_move(work, open.current_or_snoozing_agent(), Some(agent));
        let team = self.team_for(open);
        if let Some(before) = open.agent {
            work.tally(self.scope(Some(before)), Tally::Transferred);
        }
        let stats = self.stats.change();
        stats.team = Some(team);
        stats.agent = Some(agent);
        let waiting_since_ms = std::mem::take(&mut stats.waiting_since_ms);
        let waited = (waiting_since_ms > 0).then(|| work.clock_ms - waiting_since_ms);
        if let Some(ms) = waited {
            stats.waits.add(ms);
        }
        let scope = self.scope(Some(agent));
        work.tally(scope, Tally::Assigned);
        if unassigned > 0 && work.has(Feature::ReportCorrections) {
            work.tally(scope.only_team_and_agent(), Tally::FromVisitors(unassigned));
        }
        if let Some(ms) = waited {
            work.tally(if work.has(OldFeature::Tenure) { scope.without_agent() } else { scope }, Tally::Wait(ms));
        }
    }

    /// Records that the conversation moves between agents and the queue. Call this before its team changes.
    fn record_move(&mut self, work: &Work, from: Option<AgentId>, to: Option<AgentId>) {
        if !work.has(OldFeature::Tenure) {
            return;
        }
        let overdue = self.sla_clock(work).filter(|clock| clock.due_ms < work.clock_ms);
        let overdue_with = overdue.and_then(|clock| self.agent_at(clock.due_ms, from));
        let unanswered_since_ms = self.stats.change().unanswered_since_ms;
        let moved = self.stats.tenure().unwrap_or_default().moved(to, unanswered_since_ms, work.clock_ms);
        self.stats.tenure = Some(Box::new(Tenure { overdue_with, ..moved }));
    }

    /// The agent who had the conversation when its reply was due. Without a tenure, that is `current`.
    pub(super) fn agent_at(&self, due_ms: u64, current: Option<AgentId>) -> Option<AgentId> {
        self.stats.tenure().map_or(current, |tenure| tenure.agent_at(due_ms))
    }

    /// Counts the conversation's return from an agent to the queue.
    pub(crate) fn count_requeued(&mut self, work: &mut Work, before: AgentId) {
        work.tally(self.scope(Some(before)), Tally::Requeued);
        self.start_waiting(work);
    }

    /// Records that the conversation starts waiting now.
    pub(crate) fn start_waiting(&mut self, work: &Work) {
        self.record_move(work, self.stats.row.agent, None);
        self.stats.change().waiting_since_ms = work.clock_ms;
    }

    /// Records that a bot handed the conversation off. Waiting and response times begin now.
    pub(crate) fn count_handed_off(&mut self, work: &Work) {
        let stats = self.stats.change();
        stats.first_ms = work.clock_ms;
        stats.waiting_since_ms = work.clock_ms;
        self.owe_from_now(work);
    }

    /// Whether a reopen by this agent undoes the close of the last conversation.
    pub(crate) fn is_undo(&self, work: &Work, agent: AgentId) -> bool {
        let StatsRow { opened_ms, waiting_since_ms, agent: last_agent, .. } = self.stats.row;
        // A closed conversation keeps `opened_ms` only from version 4 on.
        let was_assignee = opened_ms > 0 && waiting_since_ms == 0 && last_agent == Some(agent);
        was_assignee && work.clock_ms.saturating_sub(self.closed_ms) <= UNDO_WINDOW_MS
    }

    /// Counts the reopening of the last conversation. An undo subtracts the close instead.
    pub(crate) fn count_reopened(&mut self, work: &mut Work, agent: AgentId) {
        if self.is_undo(work, agent) {
            for (scope, tally) in self.close_tallies(work, self.closed_ms, Some(agent), false) {
                work.untally_at(scope, self.closed_ms, tally);
            }
            if let Some(clock) = self.sla_clock(work).filter(|clock| clock.due_ms < self.closed_ms) {
                let scope = self.sla_scope(self.agent_at(clock.due_ms, Some(agent)));
                work.untally_at(scope, clock.due_ms, Tally::SlaBreached(clock.target));
            }
            return;
        }
        self.count_resumed(work, Some(agent));
    }

    /// Counts a reopening that is not an undo. `agent` is `None` if an email reopened the conversation.
    pub(crate) fn count_resumed(&mut self, work: &mut Work, agent: Option<AgentId>) {
        if self.stats.row.opened_ms > 0 {
            let totals = EarlierTotals { is_reopened: true, ..self.stats.totals() };
            let earlier = work.has(Feature::PastConversations).then(|| Box::new(totals));
            self.stats.reset(self.stats.row.agent.is_none() && self.last_part == 0);
            self.stats.earlier = earlier;
        }
        let now_ms = work.clock_ms;
        let stats = self.stats.change();
        stats.opened_ms = now_ms;
        stats.waiting_since_ms = now_ms;
        self.reset_turn(work);
        let is_new = self.stats.earlier.as_ref().is_some_and(|earlier| !earlier.is_reopened);
        let mut scope = self.scope(agent.filter(|_| !is_new));
        if work.has(Feature::ReportCorrections) && scope.whole_site {
            scope.team = Some(self.team().unwrap_or(ALL_AGENTS));
        }
        work.tally(scope, if is_new { Tally::Opened } else { Tally::Reopened });
    }

    /// Counts the close of the open conversation. `assignee` is its agent. An erasure neither resolves nor abandons
    /// a conversation, but a reply that was already overdue stays a breach.
    pub(crate) fn count_closed(
        &mut self,
        work: &mut Work,
        open: &OpenRow,
        assignee: Option<AgentId>,
        is_erasure: bool,
    ) {
        let (now_ms, is_abandoned) = (work.clock_ms, assignee.is_none() && open.part == 0);
        if self.has_status(SPAM) {
            // Spam is neither resolved, abandoned nor late. Without its counters, reopening it is never an undo.
            if !work.has(OldFeature::Turns) {
                work.tally(self.scope(assignee), Tally::Closed);
            }
            let totals = self.count_discarded(work);
            self.stats.reset(is_abandoned);
            return self.stats.keep_totals(totals);
        }
        let is_counted = !(is_erasure && work.has(Feature::ReportCorrections));
        if is_counted {
            self.count_closed_for_variants(work, assignee.is_some());
            for (scope, tally) in self.close_tallies(work, now_ms, assignee, is_abandoned) {
                work.tally(scope, tally);
            }
        }
        if let Some(clock) = self.sla_clock(work).filter(|clock| clock.due_ms < now_ms) {
            let scope = self.sla_scope(self.agent_at(clock.due_ms, assignee));
            work.tally_at(scope, clock.due_ms, Tally::SlaBreached(clock.target));
        }
        if !is_counted || !work.has(OldFeature::UndoneCloses) || self.stats.row.opened_ms == 0 {
            self.stats.reset(is_abandoned);
        }
    }

    /// Returns the tallies for a close at `closed_ms`.
    fn close_tallies(
        &self,
        work: &mut Work,
        closed_ms: u64,
        assignee: Option<AgentId>,
        is_abandoned: bool,
    ) -> Vec<(Scope, Tally)> {
        let row = self.stats.row;
        let lasted_ms = closed_ms.saturating_sub(row.opened_ms);
        let end = if is_abandoned { Tally::Abandoned(lasted_ms) } else { Tally::Resolution(lasted_ms) };
        // A bot's resolution is neither an abandonment nor part of the agents' resolution time.
        let is_timed = row.opened_ms > 0 && !self.bot.active().is_some_and(BotRow::is_resolved);
        let is_unanswered = !is_abandoned && row.first_ms > 0;
        let common = [Some(Tally::Closed), is_timed.then_some(end), is_unanswered.then_some(Tally::Unanswered)];
        let for_labels = [
            Some(Tally::FromVisitors(row.from_visitors)),
            Some(Tally::FromAgents(row.from_agents)),
            Some(Tally::Waits(row.waits)),
            Some(Tally::Responses(row.responses)),
            row.first_response_ms.map(Tally::FirstResponse),
        ];
        let scope = self.scope(assignee);
        let tenure = self.stats.tenure().filter(|_| !work.has(Feature::ReportCorrections));
        let own_ms = tenure.map_or(lasted_ms, |tenure| tenure.held_ms(closed_ms));
        let mut tallies = Vec::new();
        for tally in common.into_iter().flatten() {
            match tally {
                Tally::Resolution(ms) => tallies.extend(scope.split(Tally::Resolution, ms, own_ms)),
                _ => tallies.push((scope, tally)),
            }
        }
        for label in self.labels.iter().filter(|_| !self.is_side()) {
            let scope = work.label_scope(self.site, label).by(self.id);
            tallies.extend(common.into_iter().chain(for_labels).flatten().map(|tally| (scope, tally)));
        }
        tallies
    }

    pub(crate) fn count_labelled(&self, work: &mut Work, label: &str) {
        let scope = work.label_scope(self.site, label);
        work.tally(scope, Tally::Labelled);
        work.tally(self.scope(None), Tally::Labelled);
    }

    /// Counts the visitor's rating of the last conversation. A new rating replaces the old one.
    pub(crate) fn count_rated(&mut self, work: &mut Work, score: u8) {
        let rated = self.stats.row.rated;
        self.count_rated_for_variants(work, rated.map(|rated| rated.score), score);
        let (team, agent) = self.stats.rating_of();
        let rating = RatedRow { score, team, agent };
        let mut scopes = vec![
            Scope::of(self.site, rating.team, rating.agent).in_channel(self.about.channel).in_mailbox(self.mailbox()),
        ];
        scopes.extend(self.labels.iter().map(|label| work.label_scope(self.site, label)));
        for scope in scopes {
            let scope = scope.by(self.id);
            // The old score comes second, so that a change adds no entry to the list of rated conversations.
            work.tally(scope, Tally::Score(score, 1));
            if let Some(before) = rated {
                work.tally(scope, Tally::Score(before.score, -1));
            }
        }
        self.stats.change().rated = Some(rating);
    }
}

impl Work {
    /// Notifies a new conversation of the team that the desk chose, unless it requested that team. SLA targets, reports
    /// and lists need the team while the conversation waits.
    pub(crate) fn report_route(
        &mut self,
        session: SessionId,
        conversation: u64,
        request: &RoutingRequest,
        team: TeamId,
    ) {
        if OldFeature::Sla.is_in(self.version) && team != request.team.unwrap_or(ALL_AGENTS) {
            self.mail(Mail::Routed { session, conversation, team });
        }
    }
}

impl Shard {
    /// Records the team that the desk chose, if the conversation is still in its first wait.
    pub(crate) fn routed(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        conversation: u64,
        team: TeamId,
    ) -> Result<(), ApplyError> {
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, self.work.tick)? else { return Ok(()) };
        if session.conversations == conversation {
            session.count_routed(&mut self.work, team);
        }
        // A ticket that an agent starts is theirs before the desk has routed it.
        let is_started = |open: &OpenRow| open.part == 1 && open.agent.is_some() && session.is_ticket(&self.work);
        let is_new = |open: &OpenRow| (open.part, open.agent) == (0, None) || is_started(open);
        if session.open.is_some_and(|open| open.number == conversation && is_new(&open)) {
            session.change().record_team(team);
        }
        Ok(())
    }

    /// The times of a session's last conversation. `None` if there is none, or if it was closed before version 4.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn conversation_times(
        &self,
        rows: &dyn Rows,
        reader: impl Into<Reader>,
        id: SessionId,
    ) -> Result<Option<ConversationTimes>, ApplyError> {
        Ok(self.with_visible_session(rows, reader.into(), id, |session| session.times())?.flatten())
    }
}
