//! An agent's logins, presence and assigned conversations.
//! Invariant: `open` lists the conversations that sessions have reported as assigned, and those reports apply in order.
//! `version` increases with each change.

pub(crate) mod access;

use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::limits::MENTIONS_PER_AGENT_MAX;
use crate::outcome::{ApplyError, Effect, Rejection, Reply};
use crate::session::add_token;
use crate::state::cache::{EntryGuard, MemorySize};
use crate::state::keys;
use crate::state::rows::{self, AgentAccessRow, AgentRow, Rows};
use crate::state::state_hash::Note;
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::{Mail, TokenHash};
use proto::model::desk::SeatState;
use proto::model::ownership::OwnerRequest;
use proto::version::Feature;

/// A cached agent: the main row and, since version 2, a second row for logins and access.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Agent {
    pub row: AgentRow,
    pub access: Option<AgentAccessRow>,
}

impl std::ops::Deref for Agent {
    type Target = AgentRow;
    fn deref(&self) -> &AgentRow {
        &self.row
    }
}

impl std::ops::DerefMut for Agent {
    fn deref_mut(&mut self) -> &mut AgentRow {
        &mut self.row
    }
}

impl MemorySize for Agent {
    fn bytes(&self) -> usize {
        let heap = self.name.capacity() + self.tokens.capacity() * 32;
        let heap = heap + self.open.capacity() * 32 + self.offers.capacity() * 32 + self.mentions.capacity() * 32;
        size_of::<Agent>() + heap + self.access.as_ref().map_or(0, AgentAccessRow::bytes)
    }
}

/// Creates the row for an agent who has never logged in.
pub(crate) fn new(site: SiteId, name: String) -> AgentRow {
    let (open, offers, mentions) = (Vec::new(), Vec::new(), Vec::new());
    AgentRow {
        site,
        name,
        tokens: Vec::new(),
        online: false,
        state: SeatState::Online,
        version: 0,
        open,
        offers,
        mentions,
    }
}

/// Returns the agent's state as the desk sees it.
pub(crate) fn seat_state(agent: &Agent) -> SeatState {
    match agent.online && !agent.is_access_revoked() {
        false => SeatState::Offline,
        true if agent.is_unreachable() => SeatState::Unreachable,
        true => agent.state,
    }
}

pub(crate) fn load(rows: &dyn Rows, agent: AgentId) -> Result<Option<Agent>, ApplyError> {
    let Some(row) = rows::read::<AgentRow>(rows, "agent", &keys::agent(agent))? else { return Ok(None) };
    rows::check_counters("agent", &[row.version])?;
    Ok(Some(Agent { row, access: access::load(rows, agent)? }))
}

impl Shard {
    pub(crate) fn load_agent(
        &mut self,
        rows: &dyn Rows,
        id: AgentId,
    ) -> Result<Option<EntryGuard<'_, AgentId, Agent>>, ApplyError> {
        self.agents.hold(id, self.work.tick, || load(rows, id))
    }

    pub(crate) fn agent_login(
        &mut self,
        rows: &dyn Rows,
        id: AgentId,
        site: SiteId,
        name: String,
        token: TokenHash,
    ) -> Result<Reply, ApplyError> {
        self.work.journal.note_bytes(Note::Login, id.0, name.as_bytes());
        if let Some(mut agent) = self.load_agent(rows, id)? {
            if agent.site != site {
                return Ok(Reply::Rejected(Rejection::SiteMismatch));
            }
            if agent.name != name || !agent.tokens.contains(&token) {
                let agent = agent.change();
                add_token(&mut agent.tokens, token);
                agent.name = name;
            }
        } else {
            let row = AgentRow { tokens: vec![token], ..new(site, name) };
            let agent = Agent { row, access: None };
            self.agents.put(id, self.work.tick, agent);
        }
        self.work.journal.note_bytes(Note::Login, id.0, &token);
        Ok(Reply::LoggedIn)
    }

    pub(crate) fn agent_presence(&mut self, rows: &dyn Rows, id: AgentId, online: bool) -> Result<Reply, ApplyError> {
        let Some(mut agent) = self.load_agent(rows, id)? else {
            return Ok(Reply::Rejected(Rejection::UnknownAgent));
        };
        if agent.online != online || online && agent.is_unreachable() {
            let changed = agent.change();
            changed.online = online;
            changed.mark_reachable();
            let (site, state) = (agent.site, seat_state(&agent));
            drop(agent);
            self.record_agent_activity(rows, id)?;
            self.work.journal.note(Note::Presence, &[id.0, u64::from(online)]);
            self.work.effect(Effect::AgentPresence { agent: id, site, online });
            self.work.mail(Mail::AgentState { site, agent: id, state });
        }
        Ok(Reply::Done)
    }

    /// Sets the state that the agent chose. The desk is notified even if it is unchanged, because that reactivates an
    /// agent who missed an offer.
    pub(crate) fn agent_state(&mut self, rows: &dyn Rows, id: AgentId, state: SeatState) -> Result<Reply, ApplyError> {
        let Some(mut agent) = self.load_agent(rows, id)? else {
            return Ok(Reply::Rejected(Rejection::UnknownAgent));
        };
        if state == SeatState::Offline {
            return Ok(Reply::Rejected(Rejection::RulesInvalid(
                "the offline state is set only when the agent disconnects",
            )));
        }
        let is_new = agent.state != state;
        let goes_away = is_new && state == SeatState::Away;
        agent.change().state = state;
        agent.change().version += u64::from(is_new);
        let (site, state, version) = (agent.site, seat_state(&agent), agent.version);
        drop(agent);
        self.record_agent_activity(rows, id)?;
        self.work.journal.note(Note::Presence, &[id.0, 2 + state as u64]);
        if is_new {
            self.work.effect(Effect::AgentSessions { agent: id, version });
        }
        self.work.mail(Mail::AgentState { site, agent: id, state });
        if goes_away {
            self.requeue_unanswered_chats(rows, id)?;
        }
        Ok(Reply::Done)
    }

    /// Call this only when the agent goes away, so that a chat that they take while away stays theirs.
    fn requeue_unanswered_chats(&mut self, rows: &dyn Rows, id: AgentId) -> Result<(), ApplyError> {
        if self.work.has(Feature::DeskDefaults) {
            self.agent_request(rows, id, OwnerRequest::RequeueUnansweredChat)?;
        }
        Ok(())
    }

    /// Adds an offer from the desk, which expires at `until_ms`.
    pub(crate) fn agent_offered(
        &mut self,
        rows: &dyn Rows,
        id: AgentId,
        session: SessionId,
        offer: u64,
        until_ms: u64,
    ) -> Result<(), ApplyError> {
        let Some(mut agent) = self.load_agent(rows, id)? else { return Ok(()) };
        if let Err(at) = agent.offers.binary_search_by_key(&(session, offer), |known| (known.0, known.1)) {
            agent.change().offers.insert(at, (session, offer, until_ms));
            drop(agent);
            return self.bump_version(rows, id, session, [offer, until_ms]);
        }
        Ok(())
    }

    /// Removes an offer. An agent who missed it is away until they choose another state.
    pub(crate) fn agent_withdrawn(
        &mut self,
        rows: &dyn Rows,
        id: AgentId,
        session: SessionId,
        offer: u64,
        missed: bool,
    ) -> Result<(), ApplyError> {
        let Some(mut agent) = self.load_agent(rows, id)? else { return Ok(()) };
        if let Ok(at) = agent.offers.binary_search_by_key(&(session, offer), |known| (known.0, known.1)) {
            let changed = agent.change();
            changed.offers.remove(at);
            if missed {
                changed.state = SeatState::Away;
            }
            let (site, state) = (agent.site, seat_state(&agent));
            drop(agent);
            if missed {
                self.record_agent_activity(rows, id)?;
                // The agent may have reported another state to the desk in the meantime, so send the final one.
                self.work.mail(Mail::AgentState { site, agent: id, state });
                self.requeue_unanswered_chats(rows, id)?;
            }
            return self.bump_version(rows, id, session, [offer, u64::from(missed)]);
        }
        Ok(())
    }

    /// Records that the agent's conversations or offers have changed.
    fn bump_version(
        &mut self,
        rows: &dyn Rows,
        id: AgentId,
        session: SessionId,
        details: [u64; 2],
    ) -> Result<(), ApplyError> {
        let Some(mut agent) = self.load_agent(rows, id)? else { return Ok(()) };
        agent.change().version += 1;
        let version = agent.version;
        drop(agent);
        self.work.journal.note_session(Note::Open, session, &[details[0], id.0, version, details[1]]);
        self.work.effect(Effect::AgentSessions { agent: id, version });
        Ok(())
    }

    /// Returns the conversations of an absent agent to the queue.
    pub(crate) fn agent_absent(&mut self, rows: &dyn Rows, id: AgentId) -> Result<(), ApplyError> {
        let Some(agent) = self.load_agent(rows, id)? else { return Ok(()) };
        if agent.online {
            return Ok(());
        }
        let open = agent.open.clone();
        drop(agent);
        for (session, conversation) in open {
            self.work.mail(Mail::Release { session, conversation, agent: id });
        }
        Ok(())
    }

    /// Applies `Mail::ToAllOwned`.
    pub(crate) fn agent_request(
        &mut self,
        rows: &dyn Rows,
        id: AgentId,
        request: OwnerRequest,
    ) -> Result<(), ApplyError> {
        let agent = self.load_agent(rows, id)?.filter(|agent| !(agent.online && request == OwnerRequest::RequeueChat));
        for (session, conversation) in agent.map(|agent| agent.open.clone()).unwrap_or_default() {
            self.work.mail(Mail::ToOwned { session, conversation, agent: id, request });
        }
        Ok(())
    }

    /// Records that a note mentions the agent. Agents of other sites are ignored.
    pub(crate) fn agent_mentioned(
        &mut self,
        rows: &dyn Rows,
        id: AgentId,
        site: SiteId,
        session: SessionId,
        seq: u64,
    ) -> Result<(), ApplyError> {
        let Some(mut agent) = self.load_agent(rows, id)?.filter(|agent| agent.site == site) else { return Ok(()) };
        let mentions = &mut agent.change().mentions;
        if mentions.len() >= MENTIONS_PER_AGENT_MAX {
            mentions.remove(0);
        }
        mentions.push((session, seq));
        drop(agent);
        self.work.journal.note_session(Note::Mention, session, &[id.0, seq]);
        self.bump_version(rows, id, session, [seq, 2])
    }

    /// Dismisses one of the agent's mentions.
    pub(crate) fn dismiss_mention(
        &mut self,
        rows: &dyn Rows,
        id: AgentId,
        session: SessionId,
        seq: u64,
    ) -> Result<Reply, ApplyError> {
        let Some(mut agent) = self.load_agent(rows, id)? else {
            return Ok(Reply::Rejected(Rejection::UnknownAgent));
        };
        if agent.mentions.contains(&(session, seq)) {
            agent.change().mentions.retain(|known| *known != (session, seq));
            drop(agent);
            self.bump_version(rows, id, session, [seq, 3])?;
        }
        Ok(Reply::Done)
    }

    /// Records that a conversation was assigned to the agent (`is_assigned`) or unassigned.
    pub(crate) fn agent_assigned(
        &mut self,
        rows: &dyn Rows,
        id: AgentId,
        session: SessionId,
        conversation: u64,
        is_assigned: bool,
    ) -> Result<(), ApplyError> {
        let Some(mut guard) = self.load_agent(rows, id)? else { return Ok(()) };
        let position = guard.open.binary_search(&(session, conversation));
        if position.is_ok() == is_assigned {
            return Ok(());
        }
        let agent = guard.change();
        match position {
            Err(at) => agent.open.insert(at, (session, conversation)),
            Ok(at) => {
                agent.open.remove(at);
            }
        }
        let is_barred = guard.is_access_revoked();
        drop(guard);
        // A ticket returns to its owner even if they were removed in the meantime.
        if is_assigned && is_barred && self.work.has(OldFeature::Ownership) {
            self.work.mail(Mail::AgentBarred { session, conversation, agent: id });
        }
        self.record_agent_activity(rows, id)?;
        self.bump_version(rows, id, session, [conversation, u64::from(is_assigned)])
    }
}
