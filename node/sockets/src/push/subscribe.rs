//! Subscribes sockets to sessions, and agents' sockets to their open conversations.
//! Invariant: a socket gets events only after its welcome, starting at the sequence number that the leader returned.

use super::hub::{Hub, RETRY_AFTER};
use crate::calls::shards::read_shard;
use crate::connection::{Socket, Who};
use proto::client::{Mention, Offered, Reply, Seat, ServerFrame};
use proto::ids::{AgentId, SessionId, ShardId};
use proto::log::command::Target;
use proto::model::reader::Reader;
use proto::peer::{AgentState, ConversationRead, SessionState, ShardReply};
use std::sync::Arc;

/// Sends an agent's state to a socket. Call this under the hub's lock, so that an older state cannot follow a newer
/// one.
fn send_seat(seat: Option<&Seat>, socket: &Socket) {
    if let Some(seat) = seat
        && socket.with(|state| state.welcomed)
    {
        socket.write(&ServerFrame { id: None, body: Reply::Seat(seat.clone()) });
    }
}

fn is_watched(socket: &Socket, session: SessionId) -> bool {
    socket.with(|state| state.subscription(session).is_some_and(|sub| sub.watching))
}

impl Hub {
    /// Like [`read_shard`], on this hub's node.
    pub(crate) fn read_shard(
        &self,
        shard: ShardId,
        reader: Reader,
        read: ConversationRead,
    ) -> impl Future<Output = ShardReply> + Send + use<> {
        let pending = self.node().map(|node| read_shard(&node, shard, reader, read));
        async move {
            match pending {
                Some(pending) => pending.await,
                None => ShardReply::Unknown,
            }
        }
    }

    pub fn agent_changed(self: &Arc<Self>, agent: AgentId, state: AgentState) {
        let AgentState { version, open, offers, state, mentions, .. } = state;
        let offers = offers.into_iter().map(|(session, offer, until)| Offered { session, offer, until });
        let mentions = mentions.into_iter().map(|(session, seq)| Mention { session, seq }).collect();
        let seat = Seat { state, offers: offers.collect(), mentions };
        let sockets = {
            let mut maps = self.maps.lock();
            let Some(entry) = maps.agents.get_mut(&agent) else { return };
            tracing::debug!(%agent, version, known = entry.version, open = open.len(), "received an agent's conversations");
            if version < entry.version {
                return;
            }
            entry.version = version;
            entry.open = open.into_iter().map(|(session, _)| session).collect();
            if entry.seat.as_ref() != Some(&seat) {
                entry.seat = Some(seat);
                entry.sockets.iter().for_each(|socket| send_seat(entry.seat.as_ref(), socket));
            }
            entry.sockets.clone()
        };
        for socket in sockets {
            self.follow_open(&socket, agent);
        }
    }

    /// Sends a newly welcomed socket the state and the offers of its agent.
    pub fn send_seat(&self, socket: &Socket, agent: AgentId) {
        let maps = self.maps.lock();
        send_seat(maps.agents.get(&agent).and_then(|entry| entry.seat.as_ref()), socket);
    }

    /// Subscribes an agent's socket to every conversation that is open with the agent, except for deferred tickets.
    pub fn follow_open(self: &Arc<Self>, socket: &Arc<Socket>, agent: AgentId) {
        // The hello handler attaches the open conversations itself, and calls this function after the welcome.
        if !socket.with(|state| state.welcomed) {
            return;
        }
        let open = self.maps.lock().agents.get(&agent).map(|entry| entry.open.clone()).unwrap_or_default();
        let missing: Vec<SessionId> = socket.with(|state| {
            // A ticket that returns to the agent is followed like any new assignment.
            state.deferred_tickets.retain(|session| open.binary_search(session).is_ok());
            let wanted = open.iter().copied().filter(|session| !state.deferred_tickets.contains(session));
            wanted.filter(|session| state.index_of(*session).is_err()).collect()
        });
        let Some(router) = self.router() else { return };
        for session in missing {
            let shard = router.shard_of(Target::Session(session));
            if socket.with(|state| state.attach_queue.add(shard, session)) {
                let hub = self.clone();
                let socket = socket.clone();
                self.spawn(async move {
                    while let Some(next) = socket.with(|state| state.attach_queue.take(shard)) {
                        hub.follow_assigned(&socket, next, agent).await;
                    }
                });
            }
        }
    }

    /// If the session is a deferred ticket, starts following it after the seq `after`.
    pub fn follow_deferred(self: &Arc<Self>, socket: &Arc<Socket>, session: SessionId, agent: AgentId, after: u64) {
        if !socket.with(|state| state.welcomed && state.deferred_tickets.contains(&session)) {
            return;
        }
        // Reserve it while it is still deferred. Otherwise `follow_open` could attach it from its first event.
        let is_new = self.reserve(socket, session, false);
        socket.with(|state| state.deferred_tickets.remove(&session));
        if is_new {
            self.attach_later(socket, session, after, move |socket, found| {
                found.agent == Some(agent) || is_watched(socket, session)
            });
        }
    }

    async fn follow_assigned(self: &Arc<Self>, socket: &Arc<Socket>, session: SessionId, agent: AgentId) {
        loop {
            match self.attach_session(socket, session, None, None, false).await {
                Ok(found) if found.agent == Some(agent) => return self.start_delivery(socket, session),
                // The agent started watching it meanwhile, so keep the subscription regardless of the assignee.
                Ok(_) if is_watched(socket, session) => return self.start_delivery(socket, session),
                // It was closed or reassigned since the list was read.
                Ok(_) => return self.detach(socket, session),
                // It is already attached, or no longer exists.
                Err(ShardReply::Done | ShardReply::Refused(_)) => return,
                Err(_) if socket.with(|state| state.closed) => return,
                Err(_) => tokio::time::sleep(RETRY_AFTER).await,
            }
        }
    }

    /// Subscribes a socket to a session and sets the seq at which delivery resumes. Events wait until
    /// [`Hub::start_delivery`]. With `watching`, the subscription does not end when an agent loses the conversation.
    /// # Errors
    /// The leader's refusal, `Done` if the socket already follows the session or is closed, or `Unknown` without a
    /// leader.
    pub async fn attach_session(
        self: &Arc<Self>,
        socket: &Arc<Socket>,
        session: SessionId,
        token: Option<proto::log::command::TokenHash>,
        after: Option<u64>,
        watching: bool,
    ) -> Result<SessionState, ShardReply> {
        if !self.reserve(socket, session, watching) {
            return Err(ShardReply::Done);
        }
        self.attach_reserved(socket, session, token, after).await.inspect_err(|_| self.detach(socket, session))
    }

    /// Adds a subscription that delivers nothing yet. Returns false if the socket already has one or is closed.
    pub fn reserve(&self, socket: &Arc<Socket>, session: SessionId, watching: bool) -> bool {
        let is_new = socket.with(|state| {
            let Some(index) = state.index_of(session).err().filter(|_| !state.closed) else { return false };
            // Most sockets belong to visitors and follow one session, so allocate room for only one.
            state.sessions.reserve_exact(usize::from(state.sessions.is_empty()));
            state.sessions.insert(index, crate::connection::Subscription::new(session, watching));
            true
        });
        if is_new {
            self.add_session(socket, session);
        }
        is_new
    }

    /// Attaches a reserved session once its shard is available again, and starts delivery if `authorize` returns true.
    pub fn attach_later(
        self: &Arc<Self>,
        socket: &Arc<Socket>,
        session: SessionId,
        after: u64,
        authorize: impl Fn(&Socket, &SessionState) -> bool + Send + 'static,
    ) {
        let (hub, socket) = (self.clone(), socket.clone());
        self.spawn(async move {
            while socket.with(|state| !state.closed && state.subscription(session).is_some()) {
                match hub.attach_reserved(&socket, session, None, Some(after)).await {
                    Ok(found) if authorize(&socket, &found) => return hub.start_delivery(&socket, session),
                    Ok(_) | Err(ShardReply::Refused(_)) => return hub.detach(&socket, session),
                    Err(_) => tokio::time::sleep(RETRY_AFTER).await,
                }
            }
        });
    }

    async fn attach_reserved(
        self: &Arc<Self>,
        socket: &Arc<Socket>,
        session: SessionId,
        token: Option<proto::log::command::TokenHash>,
        after: Option<u64>,
    ) -> Result<SessionState, ShardReply> {
        let Some(router) = self.router() else { return Err(ShardReply::Unknown) };
        let shard = router.shard_of(Target::Session(session));
        // A visitor's hello attaches before the socket has an identity, and the leader checks their token.
        let known = socket.with(|state| state.who).map(Who::reader);
        let reader = known.or(token.map(|_| Reader::visitor(session))).unwrap_or_default();
        let reply = self.read_shard(shard, reader, ConversationRead::Attach { session, token, after }).await;
        let ShardReply::Attached(found) = reply else { return Err(reply) };
        let after = after.unwrap_or(found.open_from - 1).min(found.head);
        socket.with(|state| {
            if let Some(sub) = state.subscription(session) {
                sub.visitor = Some(found.visitor);
                sub.set_initial_state(found.head, found.open_from, found.agent);
                sub.head = sub.head.max(found.head);
                sub.start_after(after);
            }
        });
        socket.update_cursors(session, &found);
        for event in &found.events {
            socket.deliver(session, event);
        }
        self.watch_position(socket, session);
        self.unfollow_if_unused(session);
        Ok(found)
    }
}
