//! An agent's logins, whether the agent is barred from conversations, and whether they are unreachable.
//! Invariant: the nodes that hold the agent's sockets are notified of every login that ends. A barred agent soon loses
//! their conversations.

use crate::agent::{self, Agent};
use crate::apply::Shard;
use crate::limits::{DEVICE_NAME_BYTES_MAX, LOGIN_TOUCH_INTERVAL_MS};
use crate::outcome::{ApplyError, Effect, Rejection, Reply};
use crate::state::keys;
use crate::state::rows::{self, AgentAccessRow, Changes, Rows};
use crate::state::state_hash::Note;
use proto::ids::{AgentId, SiteId};
use proto::log::command::{Mail, TokenHash};
use proto::model::agent::{AgentChange, Login, login_name};

pub(crate) fn load(rows: &dyn Rows, agent: AgentId) -> Result<Option<AgentAccessRow>, ApplyError> {
    rows::read(rows, "agent access", &keys::agent_access(agent))
}

impl AgentAccessRow {
    pub(crate) fn bytes(&self) -> usize {
        self.logins.iter().map(|login| size_of::<Login>() + login.device.len()).sum()
    }
}

impl Agent {
    pub(crate) fn save(&self, id: AgentId, out: &mut Changes) {
        rows::save(out, keys::agent(id), &self.row);
        if let Some(access) = &self.access {
            rows::save(out, keys::agent_access(id), access);
        }
    }

    fn access(&mut self) -> &mut AgentAccessRow {
        self.access.get_or_insert_default()
    }

    /// True if the agent is not allowed to handle conversations.
    pub(crate) fn is_access_revoked(&self) -> bool {
        self.access.as_ref().is_some_and(|access| access.is_access_revoked)
    }

    /// True if the agent's last socket closed a moment ago.
    pub(crate) fn is_unreachable(&self) -> bool {
        self.access.as_ref().is_some_and(|access| access.is_unreachable)
    }

    /// Records that the agent has reconnected.
    pub(crate) fn mark_reachable(&mut self) {
        if let Some(access) = &mut self.access {
            access.is_unreachable = false;
        }
    }

    /// Deletes the details of logins whose tokens were replaced by newer ones.
    fn prune_logins(&mut self) {
        let Agent { row, access } = self;
        if let Some(access) = access {
            access.logins.retain(|login| row.tokens.contains(&login.token));
        }
    }
}

impl Shard {
    /// Applies a change to an agent's logins, or to whether they can be assigned conversations.
    pub(crate) fn agent_change(
        &mut self,
        rows: &dyn Rows,
        id: AgentId,
        change: AgentChange,
    ) -> Result<Reply, ApplyError> {
        match change {
            AgentChange::LogIn { site, name, token, device } => self.log_agent_in(rows, id, site, name, token, device),
            AgentChange::LogOut { login } => self.log_agent_out(rows, id, login),
            AgentChange::Seen { token } => self.touch_login(rows, id, token),
            AgentChange::Barred { barred } => self.bar_agent(rows, id, barred),
            AgentChange::Unreachable => self.agent_unreachable(rows, id),
        }
    }

    fn log_agent_in(
        &mut self,
        rows: &dyn Rows,
        id: AgentId,
        site: SiteId,
        name: String,
        token: TokenHash,
        device: String,
    ) -> Result<Reply, ApplyError> {
        let before = self.agents.peek(&id).map_or_else(Vec::new, |agent| agent.tokens.clone());
        let reply = self.agent_login(rows, id, site, name, token)?;
        if reply != Reply::LoggedIn {
            return Ok(reply);
        }
        let now_ms = self.work.clock_ms;
        let Some(mut guard) = self.load_agent(rows, id)? else { return Ok(reply) };
        let agent = guard.change();
        agent.prune_logins();
        let logins = &mut agent.access().logins;
        if !logins.iter().any(|login| login.token == token) {
            let end = device.floor_char_boundary(DEVICE_NAME_BYTES_MAX);
            let device = device[..end].to_owned();
            logins.push(Login { token, created_at_ms: now_ms, seen_ms: now_ms, device });
        }
        let revoked = before.into_iter().filter(|known| !agent.tokens.contains(known)).collect();
        drop(guard);
        self.emit_logged_out(id, revoked);
        Ok(reply)
    }

    /// Ends a login and closes its sockets.
    fn log_agent_out(&mut self, rows: &dyn Rows, id: AgentId, login: u64) -> Result<Reply, ApplyError> {
        let Some(mut guard) = self.load_agent(rows, id)? else {
            return Ok(Reply::Rejected(Rejection::UnknownAgent));
        };
        let revoked: Vec<TokenHash> = guard.tokens.iter().filter(|known| login_name(known) == login).copied().collect();
        if !revoked.is_empty() {
            let agent = guard.change();
            agent.tokens.retain(|known| !revoked.contains(known));
            agent.prune_logins();
        }
        drop(guard);
        self.emit_logged_out(id, revoked);
        Ok(Reply::Done)
    }

    fn emit_logged_out(&mut self, agent: AgentId, revoked: Vec<TokenHash>) {
        if revoked.is_empty() {
            return;
        }
        for token in &revoked {
            self.work.journal.note_bytes(Note::Login, agent.0, token);
        }
        self.work.effect(Effect::AgentLoggedOut { agent, gone: revoked });
    }

    /// Updates when a login was last used. A login from version 1 has no details yet, so they are created here.
    fn touch_login(&mut self, rows: &dyn Rows, id: AgentId, token: TokenHash) -> Result<Reply, ApplyError> {
        let now_ms = self.work.clock_ms;
        let Some(mut agent) = self.load_agent(rows, id)?.filter(|agent| agent.tokens.contains(&token)) else {
            return Ok(Reply::Rejected(Rejection::UnknownAgent));
        };
        let known = agent.access.as_ref().and_then(|access| access.logins.iter().position(|one| one.token == token));
        let is_fresh = |at: usize| {
            let access = agent.access.as_ref();
            access.is_some_and(|access| access.logins[at].seen_ms + LOGIN_TOUCH_INTERVAL_MS > now_ms)
        };
        match known {
            Some(at) if is_fresh(at) => return Ok(Reply::Done),
            Some(at) => agent.change().access().logins[at].seen_ms = now_ms,
            None => {
                let login = Login { token, created_at_ms: now_ms, seen_ms: now_ms, device: String::new() };
                agent.change().access().logins.push(login);
            }
        }
        drop(agent);
        self.work.journal.note_bytes(Note::Login, id.0, &now_ms.to_le_bytes());
        Ok(Reply::Done)
    }

    /// Sets whether the agent is barred. If so, each open conversation is returned to the desk by mail.
    fn bar_agent(&mut self, rows: &dyn Rows, id: AgentId, barred: bool) -> Result<Reply, ApplyError> {
        let Some(mut agent) = self.load_agent(rows, id)? else {
            return Ok(Reply::Rejected(Rejection::UnknownAgent));
        };
        let (has_changed, before) = (agent.is_access_revoked() != barred, agent::seat_state(&agent));
        if has_changed {
            agent.change().access().is_access_revoked = barred;
        }
        // A repeated command also returns conversations that reached the agent in the meantime.
        let (site, state, open) = (agent.site, agent::seat_state(&agent), agent.open.clone());
        drop(agent);
        if has_changed {
            self.work.journal.note(Note::Presence, &[id.0, 16 + u64::from(barred)]);
        }
        // The desk needs no update for an agent who was already offline.
        if state != before {
            self.work.mail(Mail::AgentState { site, agent: id, state });
        }
        for (session, conversation) in open.into_iter().filter(|_| barred) {
            self.work.mail(Mail::AgentBarred { session, conversation, agent: id });
        }
        Ok(Reply::Done)
    }

    fn agent_unreachable(&mut self, rows: &dyn Rows, id: AgentId) -> Result<Reply, ApplyError> {
        let Some(mut agent) = self.load_agent(rows, id)? else {
            return Ok(Reply::Rejected(Rejection::UnknownAgent));
        };
        if agent.online && !agent.is_unreachable() {
            agent.change().access().is_unreachable = true;
            let (site, state) = (agent.site, agent::seat_state(&agent));
            drop(agent);
            self.work.journal.note(Note::Presence, &[id.0, 32]);
            self.work.mail(Mail::AgentState { site, agent: id, state });
        }
        Ok(Reply::Done)
    }
}
