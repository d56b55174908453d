//! Handles a client's hello: authenticates the client, attaches its sessions, and writes the `welcome` frame.
//! Invariant: the welcome is written before any event of its sessions.

use super::socket::{Socket, Who, error_of};
use crate::connection::{deferred_tickets, watch};
use crate::identity::keys::{LoginStatus, login_status};
use crate::push::Hub;
use crate::reads::known_customer;
use futures_util::future::BoxFuture;
use node_base::sign_in::Login;
use node_base::util::secrets::{Bearer, IdentityKey};
use proto::client::limits::PING_INTERVAL;
use proto::client::{ErrorCode, ErrorInfo, Reply, ServerFrame, SessionHead, Welcome};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{AgentRole, Target, TokenHash};
use proto::peer::{Refused, SessionState, ShardCall, ShardReply};
use proto::testing::mutants::Mutant;
use proto::version::Feature;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

/// How long a hello may wait for this node to catch up on account changes.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);
/// The most conversations that an agent's hello reads at once without a resume position. More are replayed in turn.
const IMMEDIATE_REPLAYS_MAX: usize = 32;
/// The maximum number of attaches that one hello has in flight.
const ATTACHES_MAX: usize = 500;

/// The contents of a hello.
pub struct HelloRequest {
    pub id: u64,
    pub bearer: Bearer,
    pub token: TokenHash,
    /// For each session, the last seq that the client has and whether it watches the session.
    pub resume: HashMap<SessionId, (u64, bool)>,
    /// Whether the agent's tickets that are not in `resume` are followed only on request.
    pub defers_tickets: bool,
}

/// Handles a hello. Runs on the cluster's runtime.
pub async fn hello(hub: Arc<Hub>, socket: Arc<Socket>, request: HelloRequest) {
    let id = request.id;
    let done = match request.bearer {
        Bearer::Visitor { session, proven_by } => visitor(&hub, &socket, (session, proven_by), &request).await,
        Bearer::Agent { agent, generation, proof } => {
            self::agent(&hub, &socket, Login { agent, generation, proof, token: request.token }, &request).await
        }
    };
    match done.and_then(|found| hub.on_hello(&socket, &request.token).map(|()| found)) {
        Ok(found) => {
            welcome(&hub, &socket, id, found);
            if let Bearer::Agent { agent, .. } = request.bearer {
                hub.send_seat(&socket, agent);
                hub.follow_open(&socket, agent);
                hub.reattach_agent_if_missed(agent);
            }
            // The account, the site or the login may have changed during the hello.
            match (hub.node(), request.bearer) {
                (Some(node), Bearer::Agent { agent, .. }) => hub.check_socket(&node, agent, &socket),
                (Some(node), Bearer::Visitor { .. }) => hub.check_visitor_socket(&node, &socket),
                (None, _) => {}
            }
        }
        Err(error) => {
            // The client may send another hello, after waiting or with a new token.
            hub.forget(&socket);
            socket.with(|state| (state.hello_received, state.who) = (false, None));
            socket.error(Some(id), error);
        }
    }
    if socket.with(|state| state.closed) {
        // The client disconnected during the hello.
        hub.forget(&socket);
        if let Bearer::Agent { agent, .. } = request.bearer {
            hub.detach_agent_if_unused(agent);
        }
    } else if let Some(Who::Visitor { site, session, is_identified: true, .. }) = socket.with(|state| state.who)
        && let Some(node) = hub.node()
    {
        // The client already has its welcome, so it does not wait for this.
        known_customer::refresh(node, site, session).await;
    }
}

/// The sessions that a welcome lists.
#[derive(Default)]
struct Sessions {
    attached: Vec<SessionHead>,
    /// Resumed sessions whose shard has no quorum, each with the client's own seq.
    deferred: Vec<SessionHead>,
    /// Sessions that were attached without their events, each with the seq after which its replay starts.
    queued: Vec<(SessionHead, u64)>,
}

fn refused(reply: &ShardReply) -> ErrorInfo<'static> {
    match reply {
        ShardReply::Refused(Refused::UnknownSession) => {
            ErrorInfo::new(ErrorCode::Unauthorized, "the token is not valid")
        }
        other => error_of(other),
    }
}

async fn visitor(
    hub: &Arc<Hub>,
    socket: &Arc<Socket>,
    (session, proven_by): (SessionId, Option<IdentityKey>),
    request: &HelloRequest,
) -> Result<Sessions, ErrorInfo<'static>> {
    if proven_by.is_some() {
        let Some(node) = hub.node() else { return Err(error_of(&ShardReply::Unknown)) };
        match login_status(&node, proven_by).await {
            LoginStatus::Valid => {}
            LoginStatus::Ended => return Err(ErrorInfo::new(ErrorCode::Unauthorized, "the token is not valid")),
            LoginStatus::Unknown => return Err(error_of(&ShardReply::Unknown)),
        }
    }
    let skipped = u64::from(Mutant::CursorSkips.is_on());
    let after = request.resume.get(&session).map(|(seq, _)| seq + skipped);
    let found = hub
        .attach_session(socket, session, Some(request.token), after, false)
        .await
        .map_err(|reply| refused(&reply))?;
    if let Some(page) = socket.with(|state| state.page.clone())
        && !page.is_allowed(found.site).await.ok_or_else(|| error_of(&ShardReply::Unknown))?
    {
        return Err(ErrorInfo::new(ErrorCode::Forbidden, "the site does not allow this page's origin"));
    }
    if let Some(node) = hub.node() {
        let preview = async {
            if node.has(Feature::TypingPreview) { hub.typing_previews.hold(&node, found.site).await.1 } else { None }
        };
        let ((list, hold), preview) = tokio::join!(hub.blocklists.hold(&node, found.site), preview);
        socket.with(|state| {
            state.site_list = hold;
            state.typing_preview = preview;
        });
        if socket.address.is_some_and(|address| list.has_address(address)) {
            return Err(ErrorInfo::new(ErrorCode::Forbidden, "this IP address is blocked"));
        }
    }
    if hub.node().and_then(|node| node.with_meta(|state| state.is_closed(found.site))) == Some(true) {
        return Err(ErrorInfo::new(ErrorCode::Forbidden, "this site is closed"));
    }
    let (visitor, site, is_identified, token) = (found.visitor, found.site, found.is_identified, request.token);
    let who = Who::Visitor { session, visitor, site, is_identified, token };
    socket.with(|state| (state.who, state.proven_by) = (Some(who), proven_by));
    Ok(Sessions { attached: vec![SessionHead { session, head: found.head }], ..Sessions::default() })
}

async fn agent(
    hub: &Arc<Hub>,
    socket: &Arc<Socket>,
    login: Login,
    request: &HelloRequest,
) -> Result<Sessions, ErrorInfo<'static>> {
    let agent = login.agent;
    let (Some(router), Some(node)) = (hub.router(), hub.node()) else { return Err(error_of(&ShardReply::Unknown)) };
    let current_role = || node.with_meta(|state| login.account(state).map(|row| row.role)).flatten();
    if current_role().is_none() {
        // This node may have just started or be behind, so it catches up before it refuses an agent.
        if !node.meta_catch_up(CATCH_UP_TIMEOUT).await {
            return Err(error_of(&ShardReply::Unknown));
        }
    }
    match current_role() {
        None => return Err(ErrorInfo::new(ErrorCode::Unauthorized, "the token is not valid")),
        Some(AgentRole::Viewer) => {
            return Err(ErrorInfo::new(
                ErrorCode::Unauthorized,
                "viewers cannot open a real-time connection: use the REST API",
            ));
        }
        Some(_) => {}
    }
    socket.with(|state| state.login = Some(login));
    hub.add_agent(socket, agent);
    let shard = router.shard_of(Target::Agent(agent));
    let reply = router.call(shard, ShardCall::AttachAgent { agent, token: Some(request.token) }).await;
    let ShardReply::AgentAttached(state) = reply else { return Err(refused(&reply)) };
    let site = state.site;
    socket.with(|state| state.who = Some(Who::Agent { agent, site }));
    let (_, hold) = hub.labels.hold(&node, site).await;
    socket.with(|state| state.site_list = hold);
    let mut own: BTreeSet<SessionId> = state.open.iter().map(|(session, _)| *session).collect();
    let deferrable = own.iter().filter(|&session| request.defers_tickets && !request.resume.contains_key(session));
    let deferrable: BTreeSet<SessionId> = deferrable.copied().collect();
    let deferred = Box::pin(deferred_tickets::among(&node, site, agent, deferrable)).await;
    own.retain(|session| !deferred.contains(session));
    socket.with(|state| state.deferred_tickets = deferred);
    let sessions: BTreeSet<SessionId> = own.iter().chain(request.resume.keys()).copied().collect();
    hub.agent_changed(agent, state);
    let may_watch = watch::can_watch(hub, agent);
    let watches = |session: SessionId| may_watch && request.resume.get(&session).is_some_and(|(_, watch)| *watch);
    // A shard without a quorum must not keep the agent from the conversations in other shards.
    let is_stopped =
        |session: &SessionId| !node.nodes_missing_for_quorum(router.shard_of(Target::Session(*session))).is_empty();
    let (stopped, sessions): (Vec<SessionId>, Vec<SessionId>) = sessions.into_iter().partition(is_stopped);
    let has_many = own.iter().filter(|&session| !request.resume.contains_key(session)).count() > IMMEDIATE_REPLAYS_MAX;
    let mut found = Sessions::default();
    let mut tickets = Vec::new();
    for batch in sessions.chunks(ATTACHES_MAX) {
        let mut attaches = Vec::with_capacity(batch.len());
        for &session in batch {
            // No event follows `u64::MAX`, so such an attach returns none.
            let after = request.resume.get(&session).map(|(seq, _)| *seq).or(has_many.then_some(u64::MAX));
            attaches.push(hub.attach_session(socket, session, None, after, watches(session)));
        }
        let replies = futures_util::future::join_all(attaches).await;
        for (&session, attached) in batch.iter().zip(replies) {
            let is_resumed = request.resume.contains_key(&session);
            match attached {
                Ok(state) if authorize_and_trim(socket, session, &state, is_resumed) => {
                    let head = SessionHead { session, head: state.head };
                    if has_many && !is_resumed {
                        // Only the visitor of a live chat has a token. Live chats are replayed first.
                        let queue = if state.tokens.is_empty() { &mut tickets } else { &mut found.queued };
                        queue.push((head, state.open_from - 1));
                    } else {
                        found.attached.push(head);
                    }
                }
                // It was closed or reassigned since the agent's row was read.
                Ok(_) => hub.detach(socket, session),
                Err(ShardReply::Done | ShardReply::Refused(_)) => {}
                Err(reply) => return Err(refused(&reply)),
            }
        }
    }
    found.queued.append(&mut tickets);
    // `follow_open` attaches the sessions that the client does not resume.
    for session in stopped {
        if let Some(&(head, _)) = request.resume.get(&session)
            && hub.reserve(socket, session, watches(session))
        {
            if own.contains(&session) {
                // Record the assignee, so that the subscription continues when the agent stops watching.
                socket.with(|state| state.subscription(session).into_iter().for_each(|sub| sub.agent = Some(agent)));
            }
            found.deferred.push(SessionHead { session, head });
        }
    }
    Ok(found)
}

/// Returns whether an agent may follow an attached session, and trims the subscription to match: if another agent has
/// the conversation, it ends at the current head, so this agent gets only the events that they missed.
fn authorize_and_trim(socket: &Socket, session: SessionId, found: &SessionState, is_resumed: bool) -> bool {
    socket.with(|state| {
        let (Some(Who::Agent { agent, .. }), Some(sub)) = (state.who, state.subscription(session)) else {
            return false;
        };
        // The assigned agent and a watching supervisor get all events.
        if found.agent == Some(agent) || sub.watching {
            return true;
        }
        // The agent no longer has this conversation, and gets only what they missed before someone else took it.
        // A conversation without an agent may come back to them, e.g. after a snooze: then the subscription continues.
        if found.agent.is_some() {
            sub.end_at_head();
        }
        is_resumed
    })
}

fn welcome(hub: &Arc<Hub>, socket: &Arc<Socket>, id: u64, found: Sessions) {
    let node = hub.node().map(|node| node.me.to_string()).unwrap_or_default();
    let mut sessions = [found.attached.as_slice(), &found.deferred].concat();
    sessions.extend(found.queued.iter().map(|(head, _)| *head));
    let welcome = Welcome { node: node.into(), ping_s: PING_INTERVAL.as_secs(), sessions };
    let frame = ServerFrame { id: Some(id), body: Reply::Welcome(welcome) }.encode(socket.format());
    // One lock covers both, so that a request that follows the welcome finds the socket welcomed.
    let fits = socket.with(|state| {
        state.welcomed = true;
        state.write(frame)
    });
    socket.written(fits);
    metrics::counter!("chat_connections_opened_total").increment(1);
    for SessionHead { session, .. } in found.attached {
        hub.start_delivery(socket, session);
    }
    hub.queue_replays(socket, found.queued.into_iter().map(|(head, after)| (head.session, after)).collect());
    for SessionHead { session, head } in found.deferred {
        hub.attach_later(socket, session, head, move |socket, found| authorize_and_trim(socket, session, found, true));
    }
}

/// A cross-origin page that has opened a socket. CORS does not apply to WebSockets, so the hello checks the origin.
pub trait OriginCheck: Send + Sync {
    /// Whether the site allows this page. Returns `None` if the site's list of origins cannot be read now.
    fn is_allowed(&self, site: SiteId) -> BoxFuture<'_, Option<bool>>;
}
