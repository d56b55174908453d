//! Tracks which sockets of this node follow which sessions and agents, and delivers the events that leaders push.
//! Invariant: a socket is registered here before its attach is sent, so that it misses no push.

use super::admission::{Admission, HelloAdmission, SocketLimits};
use crate::calls::confirmed_logins::ConfirmedLogins;
use crate::connection::{HttpConnections, Socket, Who};
use crate::notices::Notices;
use crate::push::inbox::InboxFollowers;
use crate::push::queue_position::QueuePositionTracker;
use crate::rate_limits::RateLimits;
use crate::site::blocklist::Blocklist;
use crate::site::label_names::LabelNames;
use crate::site::site_lists::SiteLists;
use crate::site::storage_quota::StorageQuotas;
use crate::site::typing_preview::TypingPreview;
use crate::triggers::Triggers;
use cluster::router::ReplyTo;
use node_base::node_handle::NodeHandle;
use node_base::telemetry::message_trace::Trace;
use node_base::telemetry::metrics::StageMetrics;
use node_base::util::sparse_map::shrink_if_sparse;
use parking_lot::{Mutex, RwLock};
use proto::client::{CloseCode, ErrorCode, ErrorInfo, Presence, Reply, Seat, ServerFrame, TypingNotice};
use proto::ids::{AgentId, NodeId, SessionId, ShardId};
use proto::log::command::{Event, Party, Target, TokenHash};
use proto::peer::{Push, Pushes, ShardCall};
use std::collections::{BTreeMap, HashMap};
use std::ops::{Bound, Deref};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

/// The delay before retrying a call that found no leader.
pub(super) const RETRY_AFTER: Duration = Duration::from_millis(100);
/// The maximum number of sockets per node, if its file limit allows that many. Further connections are refused.
pub const SOCKETS_MAX: usize = 150_000;

type Sockets = Vec<Arc<Socket>>;

#[derive(Default)]
pub(super) struct Maps {
    pub sessions: HashMap<SessionId, Sockets>,
    pub agents: HashMap<AgentId, AgentSockets>,
}

#[derive(Default)]
pub(super) struct AgentSockets {
    pub sockets: Sockets,
    /// The newest known list of open conversations, and its version.
    pub open: Vec<SessionId>,
    pub version: u64,
    /// The agent's state, offers and mentions, as last sent to their sockets.
    pub seat: Option<Seat>,
    /// True if the agent must still be attached at a new leader, because all of their sockets were in the middle of
    /// their hello when the leader changed.
    pub needs_attach: bool,
}

/// The sockets of this node.
pub struct Hub {
    pub handle: Arc<NodeHandle>,
    pub metrics: StageMetrics,
    pub trace: Trace,
    /// The networks and words that sites block.
    pub blocklists: SiteLists<Blocklist>,
    pub labels: SiteLists<LabelNames>,
    pub typing_previews: SiteLists<TypingPreview>,
    pub triggers: Triggers,
    pub notices: Notices,
    pub http_connections: HttpConnections,
    pub confirmed_logins: ConfirmedLogins,
    pub rate_limits: RateLimits,
    pub storage_quotas: StorageQuotas,
    pub(super) maps: Mutex<Maps>,
    pub(super) places: QueuePositionTracker,
    pub inboxes: InboxFollowers,
    /// By socket number. Numbers only grow, so pages of a list stay in order.
    all: Mutex<BTreeMap<u64, Weak<Socket>>>,
    last_socket: AtomicU64,
    admission: Mutex<Admission>,
    limits: RwLock<SocketLimits>,
    me: Weak<Hub>,
}

impl Deref for Hub {
    type Target = NodeHandle;

    fn deref(&self) -> &NodeHandle {
        &self.handle
    }
}

impl Hub {
    pub fn new(runtime: Handle) -> Arc<Hub> {
        Arc::new_cyclic(|me| Hub {
            handle: NodeHandle::new(runtime),
            metrics: StageMetrics::new(),
            trace: Trace::default(),
            blocklists: SiteLists::default(),
            typing_previews: SiteLists::default(),
            labels: SiteLists::default(),
            triggers: Triggers::default(),
            notices: Notices::default(),
            http_connections: HttpConnections::default(),
            confirmed_logins: ConfirmedLogins::default(),
            rate_limits: RateLimits::default(),
            storage_quotas: StorageQuotas::default(),
            maps: Mutex::default(),
            places: QueuePositionTracker::default(),
            inboxes: InboxFollowers::default(),
            all: Mutex::default(),
            last_socket: AtomicU64::new(0),
            admission: Mutex::default(),
            limits: RwLock::new(SocketLimits { all: SOCKETS_MAX, per_address: SOCKETS_MAX }),
            me: me.clone(),
        })
    }

    /// A number that no other socket of this process has had.
    pub fn next_socket(&self) -> u64 {
        self.last_socket.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Up to `limit` sockets with a number above `after`, and the number of all open sockets.
    pub fn sockets(&self, after: u64, limit: usize) -> (Vec<Arc<Socket>>, usize) {
        let all = self.all.lock();
        let page = all.range((Bound::Excluded(after), Bound::Unbounded)).filter_map(|(_, socket)| socket.upgrade());
        (page.take(limit).collect(), all.len())
    }

    /// Calls `visit` for every socket, without blocking sockets that open or close.
    pub fn each_socket(&self, mut visit: impl FnMut(&Socket)) {
        let all: Vec<Weak<Socket>> = self.all.lock().values().cloned().collect();
        all.iter().filter_map(Weak::upgrade).for_each(|socket| visit(&socket));
    }

    /// Whether the visitor of that session has an open socket on this node.
    pub fn has_visitor(&self, session: SessionId) -> bool {
        let sockets = self.maps.lock().sessions.get(&session).cloned().unwrap_or_default();
        let is_visitor_socket = |socket: &Arc<Socket>| {
            socket.with(|state| {
                !state.closed && matches!(state.who, Some(Who::Visitor { session: own, .. }) if own == session)
            })
        };
        sockets.iter().any(is_visitor_socket)
    }

    /// Sets the limits on open sockets. Both default to `SOCKETS_MAX`.
    pub fn limit_sockets(&self, limits: SocketLimits) {
        *self.limits.write() = limits;
    }

    /// Registers a new socket. Returns false if this node or the client's address has too many sockets.
    pub fn opened(&self, socket: &Arc<Socket>) -> bool {
        let limits = *self.limits.read();
        let mut admission = self.admission.lock();
        let replaced = admission.evict_pending(socket.address, limits);
        let is_open = admission.open(socket.number, socket.address, limits);
        drop(admission);
        if let Some(replaced) = replaced.and_then(|number| self.all.lock().get(&number)?.upgrade()) {
            replaced.error(None, ErrorInfo::new(ErrorCode::Overloaded, "too many connections have not sent hello yet"));
            replaced.close(CloseCode::TryAgain);
        }
        if !is_open {
            return false;
        }
        let mut all = self.all.lock();
        all.insert(socket.number, Arc::downgrade(socket));
        metrics::gauge!("chat_active_connections").set(all.len() as f64);
        true
    }

    /// Counts a socket for its token after the hello. The token's oldest socket may be closed to make room.
    /// # Errors
    /// `rate_limited`: the token has too many sockets, and one was replaced less than a minute ago.
    pub fn on_hello(&self, socket: &Socket, token: &TokenHash) -> Result<(), ErrorInfo<'static>> {
        let too_many =
            |wait| ErrorInfo::retry(ErrorCode::RateLimited, "this token has too many open connections", wait);
        let on_hello = self.admission.lock().register_token(socket.number, token, Instant::now());
        match on_hello {
            HelloAdmission::Accepted => {}
            HelloAdmission::TooMany(wait) => return Err(too_many(wait)),
            HelloAdmission::Replaces(oldest) => {
                let oldest = self.all.lock().get(&oldest).and_then(Weak::upgrade);
                if let Some(oldest) = oldest {
                    oldest.error(None, too_many(Duration::from_secs(60)));
                    oldest.close(CloseCode::TryAgain);
                }
            }
        }
        Ok(())
    }

    /// Forgets a socket and ends its subscriptions.
    pub fn closed(&self, socket: &Arc<Socket>) {
        socket.with(|state| state.closed = true);
        self.forget(socket);
        self.admission.lock().close(socket.number);
        let mut all = self.all.lock();
        all.remove(&socket.number);
        metrics::gauge!("chat_active_connections").set(all.len() as f64);
    }

    /// Ends all subscriptions of the socket.
    pub fn forget(&self, socket: &Arc<Socket>) {
        let (listed, sessions) = socket
            .with(|state| (state.listed.take(), state.sessions.iter().map(|sub| sub.session).collect::<Vec<_>>()));
        // The last subscription is the cheapest to remove.
        for session in sessions.into_iter().rev() {
            self.detach(socket, session);
        }
        if let Some(agent) = listed {
            self.remove_agent(socket, agent);
        }
    }

    /// Asks every client to reconnect to another node, and closes its socket. This is spread over the duration `over`,
    /// so that the other nodes do not get all clients at once.
    pub async fn drain(&self, retry: Duration, over: Duration) {
        const STEPS: usize = 50;
        let sockets: Vec<Arc<Socket>> = self.all.lock().values().filter_map(Weak::upgrade).collect();
        let drain = proto::client::Drain { retry_ms: retry.as_millis() as u64 };
        for batch in sockets.chunks(sockets.len().div_ceil(STEPS).max(1)) {
            for socket in batch {
                socket.write(&ServerFrame { id: None, body: Reply::Drain(drain) });
                socket.close(proto::client::CloseCode::GoingAway);
            }
            if !over.is_zero() {
                tokio::time::sleep(over / STEPS as u32).await;
            }
        }
    }

    /// Registers that the socket follows the session. Call this before the attach is sent.
    pub fn add_session(&self, socket: &Arc<Socket>, session: SessionId) {
        let mut maps = self.maps.lock();
        let sockets = maps.sessions.entry(session).or_insert_with(|| Vec::with_capacity(1));
        if !sockets.iter().any(|known| Arc::ptr_eq(known, socket)) {
            sockets.push(socket.clone());
        }
    }

    /// Ends one subscription, and notifies the leader if it was this node's last one for the session.
    pub fn detach(&self, socket: &Socket, session: SessionId) {
        socket.with(|state| {
            if let Ok(index) = state.index_of(session) {
                state.sessions.remove(index);
            }
        });
        self.ended(socket, session);
    }

    /// Removes a socket whose subscription has ended from the session, unless it has subscribed again.
    pub fn ended(&self, socket: &Socket, session: SessionId) {
        let last = {
            let mut maps = self.maps.lock();
            // A new subscription is added to the socket before `add_session` takes this lock.
            if socket.with(|state| state.subscription(session).is_some()) {
                return;
            }
            let Some(sockets) = maps.sessions.get_mut(&session) else { return };
            sockets.retain(|known| !std::ptr::eq(Arc::as_ptr(known), socket));
            let last = sockets.is_empty();
            if last {
                maps.sessions.remove(&session);
                shrink_if_sparse(&mut maps.sessions);
            }
            last
        };
        if last {
            self.unfollow(session);
        }
    }

    /// Notifies the leader that no socket on this node follows the session.
    pub fn unfollow(&self, session: SessionId) {
        let Some(router) = self.router() else { return };
        let shard = router.shard_of(Target::Session(session));
        router.send(shard, ShardCall::Detach { session }, ReplyTo::Nobody);
        // Another thread may have queued an attach before this detach.
        if self.follows(session)
            && let Some(hub) = self.me.upgrade()
        {
            self.spawn(async move { hub.reattach_session(shard, session).await });
        }
    }

    /// Sends another detach if no socket follows the session. The leader may have processed an attach and the later
    /// detach in the wrong order.
    pub(super) fn unfollow_if_unused(&self, session: SessionId) {
        if !self.follows(session) {
            self.unfollow(session);
        }
    }

    pub fn add_agent(&self, socket: &Arc<Socket>, agent: AgentId) {
        socket.with(|state| state.listed = Some(agent));
        let mut maps = self.maps.lock();
        let entry = maps.agents.entry(agent).or_default();
        if !entry.sockets.iter().any(|known| Arc::ptr_eq(known, socket)) {
            entry.sockets.push(socket.clone());
        }
    }

    /// Whether the agent has an open socket on this node.
    pub fn has_agent(&self, agent: AgentId) -> bool {
        self.maps.lock().agents.contains_key(&agent)
    }

    fn remove_agent(&self, socket: &Arc<Socket>, agent: AgentId) {
        let last = {
            let mut maps = self.maps.lock();
            let Some(entry) = maps.agents.get_mut(&agent) else { return };
            entry.sockets.retain(|known| !Arc::ptr_eq(known, socket));
            let last = entry.sockets.is_empty();
            if last {
                maps.agents.remove(&agent);
            }
            last
        };
        if last && let Some(shard) = self.leave_agent(agent) {
            // Another thread may have queued an attach of a new socket before this detach.
            if self.has_agent(agent)
                && let Some(hub) = self.me.upgrade()
            {
                self.spawn(async move { hub.reattach_agent(shard, agent).await });
            }
        }
    }

    /// Sends another detach if the agent has no socket here. The leader may have processed an attach and the later
    /// detach in the wrong order.
    pub fn detach_agent_if_unused(&self, agent: AgentId) {
        if !self.has_agent(agent) {
            self.leave_agent(agent);
        }
    }

    /// Notifies the agent's leader that this node has no socket of theirs. Returns the agent's shard.
    fn leave_agent(&self, agent: AgentId) -> Option<ShardId> {
        let router = self.router()?;
        let shard = router.shard_of(Target::Agent(agent));
        router.send(shard, ShardCall::DetachAgent { agent }, ReplyTo::Nobody);
        Some(shard)
    }

    /// Whether a socket of this node follows the session.
    pub fn follows(&self, session: SessionId) -> bool {
        self.maps.lock().sessions.contains_key(&session)
    }

    pub fn sockets_of(&self, session: SessionId) -> Sockets {
        self.maps.lock().sessions.get(&session).cloned().unwrap_or_default()
    }

    /// The sockets of this node that follow the session, except the author's. Usually there are none, so nothing is
    /// allocated.
    pub fn other_sockets_of(&self, session: SessionId, author: &Socket) -> Sockets {
        let maps = self.maps.lock();
        let sockets = maps.sessions.get(&session).into_iter().flatten();
        sockets.filter(|socket| socket.number != author.number).cloned().collect()
    }

    /// Whether a socket of this node has learned from a leader that the agent has the session's conversation. The
    /// assignment may have ended since.
    pub fn knows_assignment(&self, session: SessionId, agent: AgentId) -> bool {
        let knows = |socket: &Arc<Socket>| {
            socket.with(|state| state.subscription(session).is_some_and(|sub| sub.agent == Some(agent)))
        };
        self.sockets_of(session).iter().any(knows)
    }

    /// Hands an event to the sockets that follow its session.
    pub fn deliver(&self, session: SessionId, event: &Event) {
        for socket in self.sockets_of(session) {
            socket.deliver(session, event);
        }
    }

    /// Hands the pushes of a leader to the sockets that follow their session or agent.
    pub fn pushed(self: &Arc<Self>, _from: NodeId, pushes: Pushes) {
        for push in pushes.items {
            match push {
                Push::Event { session, event } => self.deliver(session, &event),
                Push::Cursor { session, party, received, read } => {
                    for socket in self.sockets_of(session) {
                        socket.update_cursor(session, party, received, read);
                    }
                }
                Push::Typing { session, party, on, draft } => {
                    for socket in self.sockets_of(session) {
                        socket.send_typing(session, party, on, &draft);
                    }
                }
                Push::BotTyping { session, bot, name, offset, text } => {
                    let bot = Some(Box::new(proto::client::Bot { id: bot, name, record: None }));
                    self.send_to_others(session, Party::System, |from| {
                        let (draft, offset) = (Some(text.clone()), Some(offset));
                        Reply::Typing(TypingNotice { session, from, on: true, draft, offset, bot: bot.clone() })
                    });
                }
                Push::Agent { agent, state } => self.agent_changed(agent, state),
                Push::Presence { agent, online, open } => {
                    for session in open {
                        self.send_to_others(session, Party::Agent(agent), |who| {
                            Reply::Presence(Presence { session, who, online })
                        });
                    }
                }
                Push::LoggedOut { session, gone } => {
                    self.log_out(&self.sockets_of(session), session, |token| gone.contains(token));
                }
                Push::AgentLoggedOut { agent, gone } => self.end_logins(agent, |token| gone.contains(token)),
            }
        }
    }

    /// Closes each socket in `sockets` that belongs to the session's visitor and uses a revoked token.
    pub(super) fn log_out(&self, sockets: &Sockets, session: SessionId, is_revoked: impl Fn(&TokenHash) -> bool) {
        for socket in sockets {
            let who = socket.with(|state| state.who);
            if let Some(Who::Visitor { session: own, token, .. }) = who
                && own == session
                && is_revoked(&token)
            {
                self.forget(socket);
                socket
                    .error(None, ErrorInfo::new(ErrorCode::Unauthorized, "the token is no longer valid: log in again"));
                socket.close(CloseCode::Policy);
            }
        }
    }

    /// Writes a frame without a seq to all sockets of the session, except those of the party itself.
    fn send_to_others(&self, session: SessionId, party: Party, frame: impl Fn(proto::client::Party) -> Reply<'static>) {
        for socket in self.sockets_of(session) {
            socket.send_from_other_party(session, party, |_, from| Some(frame(from)));
        }
    }
}
