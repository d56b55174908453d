//! Counts the figures of a conversation: how long it waited, how fast agents answered, how long it took.
//! Invariant: each figure is counted as soon as it is known, in the current hour, for the team and agent who have the conversation.

use crate::apply::{Shard, Work};
use crate::desk::ALL_AGENTS;
use crate::outcome::ApplyError;
use crate::reports::departures::DepartureRow;
use crate::reports::rollup::{Scope, Tally};
use crate::session::{self, Session};
use crate::state::cache::Mark;
use crate::state::keys;
use crate::state::rows::{self, BotRow, Changes, DurationsRow, OpenRow, RatedRow, Rows, TalkRow};
use proto::ids::{AgentId, SessionId, SiteId, TeamId};
use proto::log::command::{Mail, Party};
use proto::model::desk::Ask;
use proto::model::sla::SLA_SINCE;
use proto::peer::report::ConversationTimes;

/// If the agent who had a conversation reopens it within this time, that undoes the close.
pub(crate) const UNDO_WITHIN_MS: u64 = 60_000;
/// From this version on, a closed conversation keeps its counters, so that the close can be undone.
const UNDO_SINCE: u16 = 4;

/// Counters of the last conversation, in a row of their own.
#[derive(Default)]
pub(crate) struct ConversationStats {
    row: TalkRow,
    mark: Mark,
    /// Boxed, because most sessions have none.
    departure: Option<Box<DepartureRow>>,
    departure_mark: Mark,
}

impl ConversationStats {
    pub(crate) fn load(rows: &dyn Rows, session: SessionId) -> Result<ConversationStats, ApplyError> {
        let row: TalkRow = rows::read(rows, "talk", &keys::talk(session))?.unwrap_or_default();
        let TalkRow { waits, responses, from_visitors, from_agents, .. } = row;
        let some = [waits.count, waits.sum_ms, waits.max_ms, responses.count, responses.sum_ms, responses.max_ms];
        rows::counted("talk", &some)?;
        rows::counted("talk", &[from_visitors, from_agents])?;
        let departure = if row.asked_ms > 0 { rows::read(rows, "departure", &keys::departure(session))? } else { None };
        Ok(ConversationStats { row, departure: departure.map(Box::new), ..ConversationStats::default() })
    }

    pub(crate) fn save(&mut self, session: SessionId, out: &mut Changes) {
        if self.mark.begin() {
            rows::save(out, keys::talk(session), &self.row);
        }
        if self.departure_mark.begin() {
            out.push((keys::departure(session), self.departure.as_deref().map(proto::codec::encode)));
        }
    }

    pub(crate) fn saved(&mut self, written: bool) {
        self.mark.end(written);
        self.departure_mark.end(written);
    }

    pub(crate) fn row(&self) -> &TalkRow {
        &self.row
    }

    pub(crate) fn departure(&self) -> Option<DepartureRow> {
        self.departure.as_deref().copied()
    }

    pub(super) fn set_departure(&mut self, departure: Option<DepartureRow>) {
        if self.departure() != departure {
            self.departure = departure.map(Box::new);
            self.departure_mark.touch();
        }
    }

    /// Clears the counters of a closed conversation. `is_abandoned`: it still awaits its first response if it is reopened.
    fn reset(&mut self, is_abandoned: bool) {
        let TalkRow { team, agent, rated, first_ms, .. } = self.row;
        let first_ms = if is_abandoned { first_ms } else { 0 };
        *self.change() = TalkRow { team, agent, rated, first_ms, ..TalkRow::default() };
        self.set_departure(None);
    }

    fn change(&mut self) -> &mut TalkRow {
        self.mark.touch();
        &mut self.row
    }

    /// Since when the visitor has waited for an answer, and for an agent, in milliseconds since 1970; 0: they do not wait.
    pub(crate) fn waits(&self) -> (u64, u64) {
        (self.row.asked_ms, self.row.waits_ms)
    }

    pub(crate) fn has_agent_message(&self) -> bool {
        self.row.from_agents > 0
    }

    /// The team and the agent for whom a rating counts.
    pub(crate) fn rating_of(&self) -> (Option<TeamId>, Option<AgentId>) {
        let TalkRow { team, agent, rated, .. } = self.row;
        rated.map_or((agent.and(team), agent), |rated| (rated.team, rated.agent))
    }
}

impl DurationsRow {
    fn add(&mut self, ms: u64) {
        self.count += 1;
        self.sum_ms = self.sum_ms.saturating_add(ms);
        self.max_ms = self.max_ms.max(ms);
    }
}

impl Session {
    /// Counts for the team and the agent who have the conversation; `None`: only for the site and the channel.
    pub(crate) fn scope(&self, agent: Option<AgentId>) -> Scope {
        Scope::of(self.site, agent.and(self.talk.row.team), agent).in_channel(self.about.channel)
    }

    pub(crate) fn holder(&self) -> Option<AgentId> {
        self.open.and_then(|open| open.agent)
    }

    /// The team for which the conversation waited, as far as the session knows.
    pub(crate) fn team_for(&self, open: &OpenRow) -> TeamId {
        self.team_of(Some(open)).unwrap_or(ALL_AGENTS)
    }

    /// The team of the open conversation, or of the last one. Only reads use it.
    pub(crate) fn team(&self) -> Option<TeamId> {
        // Of a conversation that waits after a transfer, `talk` still has the team before.
        let waits_for = self.open.filter(|open| open.agent.is_none()).and_then(|open| open.team);
        waits_for.or_else(|| self.team_of(self.open.as_ref()))
    }

    fn team_of(&self, open: Option<&OpenRow>) -> Option<TeamId> {
        self.talk.row.team.or(open.and_then(|open| open.team)).or(self.about.team)
    }

    /// Counts a new conversation. If an agent opened it, the visitor does not wait for anything yet.
    pub(crate) fn count_begun(&mut self, work: &mut Work, by: Option<AgentId>) {
        let opened_ms = work.clock_ms;
        let waits_ms = if by.is_some() { 0 } else { opened_ms };
        *self.talk.change() = TalkRow { opened_ms, first_ms: waits_ms, waits_ms, ..TalkRow::default() };
        self.talk.set_departure(None);
        work.tally(self.scope(None), Tally::Opened);
    }

    /// Counts a message. If it opened a conversation, that was counted before.
    pub(crate) fn count_message(&mut self, work: &mut Work, from: Party) {
        let now_ms = work.clock_ms;
        let holder = self.holder();
        match from {
            Party::System | Party::Bot(_) => work.tally(self.scope(None), Tally::FromSystem),
            Party::Visitor => {
                self.count_returned(work);
                let talk = self.talk.change();
                talk.from_visitors += 1;
                if talk.asked_ms == 0 {
                    talk.asked_ms = now_ms;
                }
                work.tally(self.scope(holder), Tally::FromVisitors(1));
            }
            Party::Agent(agent) => {
                self.count_sla_reply(work, agent);
                self.talk.set_departure(None);
                let scope = self.scope(Some(agent));
                let talk = self.talk.change();
                talk.from_agents += 1;
                work.tally(scope, Tally::FromAgents(1));
                let (first_ms, asked_ms) = (std::mem::take(&mut talk.first_ms), std::mem::take(&mut talk.asked_ms));
                if first_ms > 0 {
                    talk.first_response_ms = Some(now_ms - first_ms);
                    work.tally(scope, Tally::FirstResponse(now_ms - first_ms));
                }
                if asked_ms > 0 {
                    talk.responses.add(now_ms - asked_ms);
                    work.tally(scope, Tally::Response(now_ms - asked_ms));
                }
            }
        }
    }

    /// Records the team for which the conversation waited, as the desk reports it.
    pub(crate) fn note_team(&mut self, team: TeamId) {
        if self.talk.row.team != Some(team) {
            self.talk.change().team = Some(team);
        }
    }

    /// Counts that the open conversation is assigned to an agent.
    pub(crate) fn count_given(&mut self, work: &mut Work, open: &OpenRow, agent: AgentId) {
        let row = &self.talk.row;
        if open.current_or_snoozing_agent().is_none() && row.waits_ms == 0 && row.agent == Some(agent) {
            // After an undone close, the conversation returns to its agent without having waited.
            return;
        }
        let team = self.team_for(open);
        if let Some(before) = open.agent {
            work.tally(self.scope(Some(before)), Tally::Transferred);
        }
        let talk = self.talk.change();
        talk.team = Some(team);
        talk.agent = Some(agent);
        let waits_ms = std::mem::take(&mut talk.waits_ms);
        let waited = (waits_ms > 0).then(|| work.clock_ms - waits_ms);
        if let Some(ms) = waited {
            talk.waits.add(ms);
        }
        let scope = self.scope(Some(agent));
        work.tally(scope, Tally::Assigned);
        if let Some(ms) = waited {
            work.tally(scope, Tally::Wait(ms));
        }
    }

    /// Counts that the conversation left an agent and returned to the queue.
    pub(crate) fn count_requeued(&mut self, work: &mut Work, before: AgentId) {
        work.tally(self.scope(Some(before)), Tally::Requeued);
        self.count_waits(work);
    }

    /// Records that the conversation waits from now on.
    pub(crate) fn count_waits(&mut self, work: &Work) {
        self.talk.change().waits_ms = work.clock_ms;
    }

    /// Records that a bot handed the conversation off. Waiting and response times begin now.
    pub(crate) fn count_handed_off(&mut self, work: &Work) {
        let talk = self.talk.change();
        (talk.first_ms, talk.asked_ms, talk.waits_ms) = (work.clock_ms, work.clock_ms, work.clock_ms);
    }

    /// Whether a reopen by this agent undoes the close of the last conversation.
    pub(crate) fn is_undo(&self, work: &Work, agent: AgentId) -> bool {
        let TalkRow { opened_ms, waits_ms, agent: last_agent, .. } = self.talk.row;
        // Only since version 4 does a closed conversation keep `opened_ms`.
        let had_it = opened_ms > 0 && waits_ms == 0 && last_agent == Some(agent);
        had_it && work.clock_ms.saturating_sub(self.closed_ms) <= UNDO_WITHIN_MS
    }

    /// Counts that the last conversation is reopened. An undo subtracts the close instead.
    pub(crate) fn count_reopened(&mut self, work: &mut Work, agent: AgentId) {
        if self.is_undo(work, agent) {
            for (scope, tally) in self.close_tallies(work, self.closed_ms, Some(agent), false) {
                work.untally_at(scope, self.closed_ms, tally);
            }
            if let Some(clock) = self.sla_clock(work).filter(|clock| clock.due_ms < self.closed_ms) {
                work.untally_at(self.sla_scope(Some(agent)), clock.due_ms, Tally::SlaBreached(clock.target));
            }
            return;
        }
        if self.talk.row.opened_ms > 0 {
            self.talk.reset(self.talk.row.agent.is_none() && self.last_part == 0);
        }
        let now_ms = work.clock_ms;
        let talk = self.talk.change();
        (talk.opened_ms, talk.waits_ms, talk.asked_ms) = (now_ms, now_ms, 0);
        work.tally(self.scope(Some(agent)), Tally::Reopened);
    }

    /// Counts that the open conversation was closed. `had_it`: its agent.
    pub(crate) fn count_closed(&mut self, work: &mut Work, open: &OpenRow, had_it: Option<AgentId>) {
        let (now_ms, is_abandoned) = (work.clock_ms, had_it.is_none() && open.part == 0);
        self.count_closed_for_variants(work, had_it.is_some());
        for (scope, tally) in self.close_tallies(work, now_ms, had_it, is_abandoned) {
            work.tally(scope, tally);
        }
        if let Some(clock) = self.sla_clock(work).filter(|clock| clock.due_ms < now_ms) {
            work.tally_at(self.sla_scope(had_it), clock.due_ms, Tally::SlaBreached(clock.target));
        }
        if work.version < UNDO_SINCE || self.talk.row.opened_ms == 0 {
            self.talk.reset(is_abandoned);
        }
    }

    /// What a close at `closed_ms` counts.
    fn close_tallies(
        &self,
        work: &mut Work,
        closed_ms: u64,
        had_it: Option<AgentId>,
        is_abandoned: bool,
    ) -> Vec<(Scope, Tally)> {
        let row = self.talk.row;
        let lasted_ms = closed_ms.saturating_sub(row.opened_ms);
        let end = if is_abandoned { Tally::Abandoned(lasted_ms) } else { Tally::Resolution(lasted_ms) };
        // A bot's resolution is neither an abandonment nor part of the agents' resolution time.
        let is_timed = row.opened_ms > 0 && !self.bot.active().is_some_and(BotRow::is_resolved);
        let is_unanswered = !is_abandoned && row.first_ms > 0;
        let of_all = [Some(Tally::Closed), is_timed.then_some(end), is_unanswered.then_some(Tally::Unanswered)];
        let of_labels = [
            Some(Tally::FromVisitors(row.from_visitors)),
            Some(Tally::FromAgents(row.from_agents)),
            Some(Tally::Waits(row.waits)),
            Some(Tally::Responses(row.responses)),
            row.first_response_ms.map(Tally::FirstResponse),
        ];
        let scope = self.scope(had_it);
        let mut tallies: Vec<_> = of_all.into_iter().flatten().map(|tally| (scope, tally)).collect();
        for label in &self.labels {
            let scope = work.label_scope(self.site, label);
            tallies.extend(of_all.into_iter().chain(of_labels).flatten().map(|tally| (scope, tally)));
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
        let rated = self.talk.row.rated;
        self.count_rated_for_variants(work, rated.map(|rated| rated.score), score);
        let (team, agent) = self.talk.rating_of();
        let rating = RatedRow { score, team, agent };
        let mut scopes = vec![Scope::of(self.site, rating.team, rating.agent).in_channel(self.about.channel)];
        scopes.extend(self.labels.iter().map(|label| work.label_scope(self.site, label)));
        for scope in scopes {
            if let Some(before) = rated {
                work.tally(scope, Tally::Score(before.score, -1));
            }
            work.tally(scope, Tally::Score(score, 1));
        }
        self.talk.change().rated = Some(rating);
    }
}

impl Work {
    /// Sends a new conversation the team that the desk chose for it, unless it asked for that team. SLA targets, reports and lists need the team
    /// while the conversation waits.
    pub(crate) fn report_route(&mut self, session: SessionId, conversation: u64, ask: &Ask, team: TeamId) {
        if self.version >= SLA_SINCE && team != ask.team.unwrap_or(ALL_AGENTS) {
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
        if session.open.is_some_and(|open| (open.number, open.part, open.agent) == (conversation, 0, None)) {
            session.change().note_team(team);
        }
        Ok(())
    }

    /// The times of a session's last conversation. `None` if there is none, or if it was closed before version 4.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn conversation_times(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        id: SessionId,
    ) -> Result<Option<ConversationTimes>, ApplyError> {
        let times = |session: &Session| {
            let TalkRow { opened_ms, waits_ms, first_response_ms, from_visitors, from_agents, .. } = session.talk.row;
            let is_resolved = session.open.is_none() && waits_ms == 0 && session.closed_ms >= opened_ms;
            let resolved_ms = is_resolved.then_some(session.closed_ms);
            let score = session.talk.row.rated.map(|rated| rated.score);
            let times =
                ConversationTimes { opened_ms, resolved_ms, first_response_ms, from_visitors, from_agents, score };
            (session.site == site && opened_ms > 0).then_some(times)
        };
        Ok(self.with_session(rows, id, times)?.flatten())
    }
}
