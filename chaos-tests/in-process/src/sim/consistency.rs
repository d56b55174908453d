//! Compares the states of sessions, agents and the desk once no operation is in progress. It reads the leaders' states.
//! Invariant: every open conversation is with a bot, is queued, or is assigned. An assigned conversation is in its
//! agent's list and counts toward that agent's load at the desk.

#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster::shard::Shard;
use proto::ids::{AgentId, SessionId, ShardId, SiteId};
use proto::log::command::Target;

use super::run::World;
use harness::cluster::SITE;

impl World {
    /// Describes the first inconsistency, or returns an empty string if there is none.
    pub fn inconsistency(&self, sessions: &[SessionId], agents: &[AgentId]) -> String {
        self.compare(sessions, agents).err().unwrap_or_default()
    }

    fn compare(&self, sessions: &[SessionId], agents: &[AgentId]) -> Result<(), String> {
        for shard in 1..=self.shards() {
            let leader = self.leader_of(ShardId(shard))?;
            let waiting = leader.peek(|state, _| state.outbox_targets());
            if !waiting.is_empty() {
                let seen = |to: ShardId| {
                    let last_applied =
                        |leader: Arc<Shard>| leader.peek(|state, _| state.last_applied_mail_seq(ShardId(shard)));
                    self.leader_of(to).map(last_applied)
                };
                let seen: Vec<_> = waiting.iter().map(|(to, ..)| seen(*to)).collect();
                return Err(format!(
                    "g{shard} has mail that is not delivered: {waiting:?}, and its targets saw {seen:?}"
                ));
            }
        }
        let mut assigned = BTreeMap::<AgentId, BTreeSet<SessionId>>::new();
        let mut queued = 0;
        for &session in sessions {
            let view = self.leader_for(Target::Session(session))?.peek(|state, rows| state.session(rows, session));
            let view = view.map_err(|error| error.to_string())?.ok_or_else(|| format!("{session} does not exist"))?;
            match view.open.map(|open| open.agent) {
                None => {}
                Some(None) if view.bot.is_some() => {}
                Some(None) => queued += 1,
                Some(Some(agent)) => {
                    assigned.entry(agent).or_default().insert(session);
                }
            }
        }
        for &agent in agents {
            let view = self.leader_for(Target::Agent(agent))?.peek(|state, rows| state.agent(rows, agent));
            let view = view.map_err(|error| error.to_string())?;
            let listed: BTreeSet<SessionId> =
                view.into_iter().flat_map(|view| view.open).map(|(session, _)| session).collect();
            let expected = assigned.get(&agent).cloned().unwrap_or_default();
            if listed != expected {
                return Err(format!("{agent} lists {listed:?}, but the assigned sessions are {expected:?}"));
            }
        }
        self.compare_desk(&assigned, queued)?;
        let site = self.site().ok_or("no node knows the site")?;
        let desk = self.leader_for(Target::Desk(site))?;
        super::directory::check(&desk, site, sessions)?;
        let leader = self.leader_for(Target::Session(super::rules::SESSION))?;
        super::rules::check(&leader)
    }

    fn compare_desk(&self, assigned: &BTreeMap<AgentId, BTreeSet<SessionId>>, queued: u64) -> Result<(), String> {
        let site = self.site().ok_or("no node knows the site")?;
        let desk = self.leader_for(Target::Desk(site))?.peek(|state, rows| state.desk(rows, site));
        let desk = desk.map_err(|error| error.to_string())?;
        let offered: usize = desk.seats.iter().map(|seat| seat.offered).sum();
        if desk.queue_len + offered as u64 != queued {
            let queue_len = desk.queue_len;
            return Err(format!("{queue_len} conversations wait and {offered} are offered; {queued} sessions wait"));
        }
        for seat in &desk.seats {
            let expected = assigned.get(&seat.agent).map_or(0, BTreeSet::len);
            if seat.open as usize != expected + seat.offered {
                return Err(format!(
                    "the desk counts {} conversations with {}, who has {expected}",
                    seat.open, seat.agent
                ));
            }
        }
        Ok(())
    }

    fn site(&self) -> Option<SiteId> {
        self.machines.iter().find_map(|machine| {
            machine.node()?.with_meta(|state| state.site_by_name(SITE).map(|(site, _)| site)).flatten()
        })
    }

    fn leader_for(&self, target: Target) -> Result<Arc<Shard>, String> {
        self.leader_of(target.shard(self.shards()))
    }

    fn leader_of(&self, shard: ShardId) -> Result<Arc<Shard>, String> {
        let leader = self.leader(shard.0).ok_or_else(|| format!("{shard} has no leader"))?;
        let node = self.machines[leader as usize - 1].node().ok_or_else(|| format!("n{leader} is down"))?;
        let running = node.running().into_iter().find(|running| running.group.shard == shard);
        running.and_then(|running| running.shard).ok_or_else(|| format!("{shard} is not running on n{leader}"))
    }
}
