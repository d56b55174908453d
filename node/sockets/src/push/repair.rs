//! Closes gaps after lost pushes: reads missing events from the history, and resubscribes at new leaders.
//! Invariant: a dropped push causes a history read, never a lost event.

use super::hub::{Hub, RETRY_AFTER};
use super::replay::{CATCH_UP_BYTES_MAX, REPLAY_BYTES_MAX, wait_for_room};
use crate::connection::Socket;
use proto::ids::{AgentId, SessionId, ShardId};
use proto::log::command::Target;
use proto::model::reader::Reader;
use proto::peer::{ConversationRead, Page, Refused, ShardCall, ShardReply};
use std::sync::Arc;
use tokio::sync::oneshot;

/// The maximum number of events per history read.
const PAGE: u32 = 200;

impl Hub {
    /// Makes the session's sockets on this node read up to `seq`, except the author's socket, which already received
    /// the ack.
    pub fn catch_up_others(self: &Arc<Self>, author: &Socket, session: SessionId, seq: u64) {
        for socket in self.other_sockets_of(session, author) {
            self.resume_reading(socket, session, seq);
        }
    }

    /// Makes the session's sockets on this node read up to `seq`.
    pub fn deliver_up_to(self: &Arc<Self>, session: SessionId, seq: u64) {
        for socket in self.sockets_of(session) {
            self.resume_reading(socket, session, seq);
        }
    }

    /// Records that the session has reached at least `seq`, and reads the missing events if the socket is behind.
    pub(super) fn resume_reading(self: &Arc<Self>, socket: Arc<Socket>, session: SessionId, seq: u64) {
        let behind = socket.with(|state| {
            let Some(sub) = state.subscription(session) else { return false };
            let ends_wait = sub.is_queued && seq > sub.head;
            sub.head = sub.head.max(seq);
            ends_wait || sub.cursor.is_some_and(|cursor| cursor < sub.head)
        });
        if behind {
            self.repair(socket, session);
        }
    }

    /// Reads the events between the socket's cursor and the newest one. A queued replay starts ahead of its turn.
    pub fn repair(self: &Arc<Self>, socket: Arc<Socket>, session: SessionId) {
        if socket.with(|state| state.subscription(session).is_some_and(|sub| std::mem::take(&mut sub.is_queued))) {
            return self.start_delivery(&socket, session);
        }
        let started = socket.with(|state| match state.subscription(session) {
            Some(sub) if !sub.repairing => {
                sub.repairing = true;
                true
            }
            _ => false,
        });
        if started {
            let hub = self.clone();
            self.spawn(async move { hub.repair_loop(&socket, session, None).await });
        }
    }

    /// Reads one page at a time, as fast as the client reads. A queued replay holds `turn`, and the next one starts
    /// when that is dropped.
    pub(super) async fn repair_loop(
        self: Arc<Self>,
        socket: &Arc<Socket>,
        session: SessionId,
        mut turn: Option<oneshot::Sender<()>>,
    ) {
        let bytes_max = if turn.is_some() { REPLAY_BYTES_MAX } else { CATCH_UP_BYTES_MAX };
        while wait_for_room(socket, session, bytes_max).await {
            let cursor = socket.with(|state| state.subscription(session).and_then(|sub| sub.cursor));
            let (Some(cursor), Some(router)) = (cursor, self.router()) else { return };
            let shard = router.shard_of(Target::Session(session));
            let Some(who) = socket.with(|state| state.who) else { return };
            let read = ConversationRead::History { session, page: Page::After(cursor), limit: PAGE };
            match self.read_shard(shard, who.reader(), read).await {
                ShardReply::History { events, head } => {
                    for event in &events {
                        // Other sessions may have filled the queue since the read began.
                        if !wait_for_room(socket, session, bytes_max).await {
                            return;
                        }
                        socket.deliver(session, event);
                    }
                    let done = socket.with(|state| {
                        let Some(sub) = state.subscription(session) else { return true };
                        sub.head = sub.head.max(head);
                        let moved = sub.cursor.is_none_or(|now| now > cursor);
                        // The session may have grown while this page waited for the client.
                        let is_caught_up = sub.cursor.is_none_or(|now| now >= sub.head);
                        // The cursor stops at an event that this socket sent, until the ack for it arrives.
                        let done = is_caught_up || !moved;
                        sub.repairing = !done;
                        done
                    });
                    if done {
                        let flushed = socket.with(|state| state.pump(session));
                        let moved = socket
                            .with(|state| state.subscription(session).is_some_and(|sub| sub.cursor != Some(cursor)));
                        // If the history did not fill the gap, the repair is retried when the next event arrives.
                        socket.after(session, crate::connection::FlushResult { gap: flushed.gap && moved, ..flushed });
                        return;
                    }
                }
                ShardReply::Refused(Refused::UnknownSession) => return,
                _ => {
                    tokio::time::sleep(RETRY_AFTER).await;
                    // A history that cannot be read must not hold up the other replays.
                    drop(turn.take());
                }
            }
        }
    }

    /// Subscribes again to everything that this node follows in a shard, because its leader or the link to it is new.
    pub fn reattach(self: &Arc<Self>, shard: ShardId) {
        let Some(router) = self.router() else { return };
        let (sessions, agents) = {
            let maps = self.maps.lock();
            let is_in_shard = |target| router.shard_of(target) == shard;
            let sessions: Vec<SessionId> =
                maps.sessions.keys().filter(|id| is_in_shard(Target::Session(**id))).copied().collect();
            let agents: Vec<AgentId> =
                maps.agents.keys().filter(|id| is_in_shard(Target::Agent(**id))).copied().collect();
            (sessions, agents)
        };
        for session in sessions {
            let hub = self.clone();
            self.spawn(async move { hub.reattach_session(shard, session).await });
        }
        for agent in agents {
            let hub = self.clone();
            self.spawn(async move { hub.reattach_agent(shard, agent).await });
        }
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "delivery: it renews the node's subscription, and each socket has attached with its own reader"
    )]
    pub(super) async fn reattach_session(self: Arc<Self>, shard: ShardId, session: SessionId) {
        loop {
            let sockets = self.sockets_of(session);
            if sockets.is_empty() || self.router().is_none() {
                return;
            }
            let lowest = sockets
                .iter()
                .filter_map(|socket| socket.with(|state| state.subscription(session).and_then(|sub| sub.cursor)))
                .min();
            let read = ConversationRead::Attach { session, token: None, after: lowest.or(Some(u64::MAX)) };
            match self.read_shard(shard, Reader::system(None), read).await {
                ShardReply::Attached(found) => {
                    // A leader may have died before it pushed a logout. Sockets that sent hello after this call are not
                    // checked.
                    self.log_out(&sockets, session, |token| !found.tokens.contains(token));
                    for socket in self.sockets_of(session) {
                        socket.update_cursors(session, &found);
                        for event in &found.events {
                            if socket.with(|state| state.frames.bytes()) > CATCH_UP_BYTES_MAX {
                                // The rest is read from the history.
                                break;
                            }
                            socket.deliver(session, event);
                        }
                        self.resume_reading(socket, session, found.head);
                    }
                    return self.unfollow_if_unused(session);
                }
                ShardReply::Refused(_) => return,
                _ => tokio::time::sleep(RETRY_AFTER).await,
            }
        }
    }

    /// Attaches the agent again if their leader changed during the first socket's hello.
    pub fn reattach_agent_if_missed(self: &Arc<Self>, agent: AgentId) {
        let needs_attach =
            self.maps.lock().agents.get_mut(&agent).is_some_and(|entry| std::mem::take(&mut entry.needs_attach));
        if needs_attach && let Some(router) = self.router() {
            let (hub, shard) = (self.clone(), router.shard_of(Target::Agent(agent)));
            self.spawn(async move { hub.reattach_agent(shard, agent).await });
        }
    }

    pub(super) async fn reattach_agent(self: Arc<Self>, shard: ShardId, agent: AgentId) {
        loop {
            let is_authenticated = {
                let mut maps = self.maps.lock();
                let Some(entry) = maps.agents.get_mut(&agent) else { return };
                // A socket is not authenticated until its hello finishes, so the attach is postponed until then.
                let is_authenticated = entry.sockets.iter().any(|socket| socket.with(|state| state.welcomed));
                entry.needs_attach |= !is_authenticated;
                is_authenticated
            };
            let Some(router) = self.router().filter(|_| is_authenticated) else { return };
            match router.call(shard, ShardCall::AttachAgent { agent, token: None }).await {
                ShardReply::AgentAttached(state) => {
                    self.agent_changed(agent, state);
                    self.check_logins(agent).await;
                    return self.detach_agent_if_unused(agent);
                }
                ShardReply::Refused(_) => return,
                _ => tokio::time::sleep(RETRY_AFTER).await,
            }
        }
    }
}
