//! Handles a client's requests after its hello.
//! Invariant: every request gets exactly one response.

mod agent;
mod inbox;
mod limits;
mod seen;
mod visitor;

use super::hello::{HelloRequest, hello};
use super::sent::Sent;
use super::socket::{REQUESTS_MAX, Socket, Who, error_of};
use crate::calls::ask::ask_leader;
use crate::calls::sessions::SessionRequest;
use crate::connection::client_view::{client_event, with_names};
use crate::connection::{WayIn, deferred_tickets, watch};
use crate::push::Hub;
use crate::site::label_names;
use cluster::router::{ReplyTo, Router};
use node_base::shedding::message_size;
use node_base::telemetry::cpu_time::FrameSample;
use node_base::util::secrets;
use proto::client::limits::{CONSECUTIVE_ERRORS_MAX, HISTORY_LIMIT_DEFAULT, HISTORY_LIMIT_MAX};
use proto::client::{
    ClientFrame, Close, CloseCode, Content, Cursor, CursorState, ErrorCode, ErrorInfo, Format, FrameError, Hello,
    History, HistoryFrom, HistoryPage, Ping, Pong, Reply, Send, ServerFrame, SessionHead, Verb,
};
use proto::ids::{SessionId, ShardId, VisitorId};
use proto::log::command::{Command, Target};
use proto::model::bot::HandoffReason;
use proto::model::end_to_end::EncryptedContent;
use proto::model::reader::Reader;
use proto::peer::{ConversationRead, Page, Refused, ShardCall, ShardReply};
use proto::testing::failpoints::FailPoint;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Handles one frame, or responds with an error if it is invalid. The caller passes `now`, because each clock read adds
/// measurably to the cost of a message.
pub fn take(socket: &Arc<Socket>, bytes: &[u8], now: Instant) {
    let sample = FrameSample::begin();
    let parsed = socket.format().parse(bytes);
    let parsed_at = Instant::now();
    socket.hub.metrics.decode.record(parsed_at.duration_since(now).as_secs_f64());
    match parsed {
        Ok(frame) => dispatch(socket, frame, bytes, parsed_at),
        Err(error) => send_frame_error(socket, error),
    }
    if let Some(sample) = sample {
        match socket.with(|state| state.who) {
            Some(Who::Visitor { site, .. }) => sample.end((site, None)),
            Some(Who::Agent { site, agent }) => sample.end((site, Some(agent))),
            None => {}
        }
    }
}

/// Handles the hello of a WebSocket handshake as the socket's first frame. It is JSON, whichever format the socket has.
pub fn take_from_handshake(socket: &Arc<Socket>, bytes: &[u8]) {
    // As with any first frame, this has no effect if the subprotocol has chosen the format.
    socket.choose_format(Format::Json);
    match Format::Json.parse(bytes) {
        Ok(frame) => dispatch(socket, frame, bytes, Instant::now()),
        Err(error) => send_frame_error(socket, error),
    }
}

fn send_frame_error(socket: &Socket, error: FrameError) {
    let faults = socket.with(|state| {
        state.consecutive_errors += 1;
        state.consecutive_errors
    });
    socket.write(&error.into_reply());
    if faults >= CONSECUTIVE_ERRORS_MAX {
        socket.close(CloseCode::Policy);
    }
}

fn dispatch(socket: &Arc<Socket>, frame: ClientFrame<'_>, bytes: &[u8], now: Instant) {
    let id = frame.id;
    let (who, hello_received) = socket.with(|state| {
        state.consecutive_errors = 0;
        (state.who, state.hello_received)
    });
    if let Verb::Hello(request) = frame.verb {
        return handle_hello(socket, id, request, hello_received, bytes);
    }
    if !hello_received {
        return socket.error(Some(id), ErrorInfo::new(ErrorCode::HelloExpected, "the first frame must be hello"));
    }
    let Some(who) = who else {
        let wait = Duration::from_millis(50);
        return socket.error(
            Some(id),
            ErrorInfo::retry(ErrorCode::Unavailable, "wait for the welcome frame before sending requests", wait),
        );
    };
    if let Err(limited) = limits::count(socket, who, &frame.verb) {
        // A typing indicator is not worth sending again.
        let body = if matches!(frame.verb, Verb::Typing(_)) { Reply::Ok } else { Reply::Error(limited.into()) };
        return socket.write(&ServerFrame { id: Some(id), body });
    }
    if let Who::Agent { agent, .. } = who
        && is_user_action(&frame.verb)
    {
        socket.hub.notices.acts(agent);
    }
    match frame.verb {
        Verb::Hello(_) => {}
        Verb::Send(request) => send(socket, who, id, request, now),
        Verb::History(request) => history(socket, who, id, request),
        Verb::Cursor(request) => cursor(socket, who, id, request),
        Verb::Typing(request) => {
            let draft = draft_of(socket, who, request.draft);
            let call = ShardCall::Typing { session: request.session, party: who.party(), on: request.on, draft };
            forward_to_shard(socket, who, id, request.session, call, |_| Reply::Ok);
        }
        Verb::Close(request) => close(socket, who, id, request),
        Verb::Ping(request) => {
            if let Who::Agent { agent, .. } = who {
                for head in &request.heads {
                    socket.hub.follow_deferred(socket, head.session, agent, head.seq);
                }
            }
            pong(socket, Some(id), &request);
        }
        Verb::Accept(_) | Verb::Decline(_) | Verb::Take(_) | Verb::Seat(_) | Verb::Queue(_) | Verb::Dismiss(_) => {
            agent::dispatch(socket, who, id, &frame.verb);
        }
        Verb::About(request) => visitor::about(socket, who, id, request),
        Verb::Visit(request) => visitor::visit(socket, who, id, request),
        Verb::Trigger(request) => visitor::trigger(socket, who, id, request),
        Verb::Handoff(request) => handoff(socket, who, id, request.session),
        Verb::Transfer(request) => agent::transfer(socket, who, id, request),
        Verb::Watch(request) => watch::watch(socket, who, id, request),
        Verb::Inbox(request) => inbox::follow(socket, who, id, request.on, bytes),
    }
}

/// Whether this request results from something that the agent did. Pages send the other requests automatically.
fn is_user_action(verb: &Verb<'_>) -> bool {
    match verb {
        Verb::Cursor(request) => request.read.is_some(),
        Verb::Hello(_) | Verb::History(_) | Verb::Ping(_) | Verb::Queue(_) | Verb::Watch(_) | Verb::Inbox(_) => false,
        _ => true,
    }
}

fn close(socket: &Arc<Socket>, who: Who, id: u64, request: Close<'_>) {
    let session = request.session;
    if let Who::Agent { agent, site } = who {
        let seen = request.seen.unwrap_or_else(|| socket.with(|state| state.known(session)));
        let reason = request.reason.unwrap_or_default().into_owned();
        return agent::close(socket, (agent, site), id, (session, seen, reason));
    }
    let close = move |seen| Command::CloseIfUnchanged { session, by: who.party(), seen, reason: String::new() };
    match request.seen {
        Some(seen) => forward_to_shard(socket, who, id, session, ShardCall::Propose(close(seen)), |_| Reply::Ok),
        None => seen::propose(socket, who, id, session, close),
    }
}

fn handoff(socket: &Arc<Socket>, who: Who, id: u64, session: SessionId) {
    if matches!(who, Who::Agent { .. }) {
        return socket.error(Some(id), forbidden());
    }
    seen::propose(socket, who, id, session, move |seen| Command::Handoff {
        session,
        seen,
        reason: HandoffReason::Requested,
    });
}

fn handle_hello(socket: &Arc<Socket>, id: u64, request: Hello<'_>, hello_received: bool, frame: &[u8]) {
    if hello_received {
        return socket
            .error(Some(id), ErrorInfo::new(ErrorCode::AlreadyHello, "hello was already sent on this connection"));
    }
    let Some((bearer, token)) = secrets::parse_token(&request.token) else {
        return socket.error(Some(id), ErrorInfo::new(ErrorCode::Unauthorized, "the token is not valid"));
    };
    socket.with(|state| {
        state.hello_received = true;
        state.device = request.device.into();
    });
    let resume = request.resume.iter().map(|entry| (entry.session, (entry.seq, entry.watch))).collect();
    let defers_tickets = matches!(bearer, secrets::Bearer::Agent { .. }) && deferred_tickets::is_requested(frame);
    let request = HelloRequest { id, bearer, token, resume, defers_tickets };
    let hub = socket.hub.clone();
    let socket = socket.clone();
    socket.hub.clone().spawn(async move { hello(hub, socket, request).await });
}

/// A visitor may access only their own session. The session's leader checks an agent's rights.
fn may_access(who: Who, session: SessionId) -> bool {
    match who {
        Who::Visitor { session: own, .. } => own == session,
        Who::Agent { .. } => true,
    }
}

pub(super) fn forbidden() -> ErrorInfo<'static> {
    ErrorInfo::new(ErrorCode::Forbidden, "this session is not yours")
}

fn send(socket: &Arc<Socket>, who: Who, id: u64, request: Send<'_>, started: Instant) {
    if !may_access(who, request.session) {
        return socket.error(Some(id), forbidden());
    }
    let Some(router) = socket.hub.router() else {
        return socket.error(Some(id), error_of(&ShardReply::Unknown));
    };
    let device = socket.with(|state| state.device.clone());
    let (session, from, n, cid) = (request.session, who.party(), request.n.unwrap_or(0), request.cid.into());
    let is_message = request.content.is_message();
    let command = match request.content {
        ref content if !WayIn::of_socket(socket, who).passes_moderation(&socket.hub, limits::text_of(content)) => {
            Command::RejectSend { session, from, device, n, cid }
        }
        Content::Text { text, reply_to, attachments } => {
            Command::Send { session, from, device, n, cid, text: text.into(), reply_to, attachments }
        }
        Content::Encrypted { envelope, attachments } => {
            let (Who::Agent { site, .. } | Who::Visitor { site, .. }) = who;
            let content = Box::new(EncryptedContent { envelope: *envelope, attachments, is_current: false });
            Command::SendEncrypted { session, site, from, device, n, cid, content }
        }
        Content::Act(act) => {
            let (site, act) = match who {
                Who::Agent { site, .. } => (Some(site), label_names::with_site_spelling(&socket.hub, site, act)),
                Who::Visitor { .. } => (None, act),
            };
            Command::Act { session, site, from, device, n, cid, act }
        }
    };
    let (command, is_too_large) = message_size::limit(command);
    let call = Arc::new(ShardCall::Propose(command));
    let sent = Sent { id, session, call: call.clone(), is_message, is_too_large, started, waiters: Default::default() };
    let Some(key) = socket.start_send(sent) else {
        let wait = Duration::from_millis(200);
        return socket.error(
            Some(id),
            ErrorInfo::retry(ErrorCode::Overloaded, "too many pending requests on this connection", wait),
        );
    };
    FailPoint::SendTaken.pass();
    let shard = router.shard_of(Target::Session(session));
    router.send(shard, call, ReplyTo::Sink { sink: socket.clone(), key });
    socket.hub.metrics.route.record(started.elapsed().as_secs_f64());
}

/// The text that a visitor is typing, for the agents. Empty unless the site has turned on typing previews, and the text
/// would be accepted as a message.
fn draft_of(socket: &Socket, who: Who, draft: Option<Cow<'_, str>>) -> String {
    let way @ WayIn::Visitor { site, .. } = WayIn::of_socket(socket, who) else { return String::new() };
    let has_preview = socket.hub.typing_previews.get(site).is_some_and(|preview| preview.is_on);
    draft.filter(|draft| has_preview && way.passes_moderation(&socket.hub, draft)).unwrap_or_default().into_owned()
}

/// Responds to a request with the result of the future that `work` returns, within the socket's request limit.
/// `work` itself runs immediately, so that its calls keep their order among the socket's requests.
fn ask<F>(socket: &Arc<Socket>, who: Who, id: u64, session: SessionId, work: impl FnOnce(Arc<Router>, ShardId) -> F)
where
    F: Future<Output = Result<Reply<'static>, ShardReply>> + std::marker::Send + 'static,
{
    if !may_access(who, session) {
        return socket.error(Some(id), forbidden());
    }
    forward_to_target(socket, id, Target::Session(session), work);
}

/// Like `ask`, for any target. The caller must check that the socket may make this request.
pub(super) fn forward_to_target<F>(
    socket: &Arc<Socket>,
    id: u64,
    target: Target,
    work: impl FnOnce(Arc<Router>, ShardId) -> F,
) where
    F: Future<Output = Result<Reply<'static>, ShardReply>> + std::marker::Send + 'static,
{
    let Some(router) = socket.hub.router() else {
        return socket.error(Some(id), error_of(&ShardReply::Unknown));
    };
    if !admit(socket, id) {
        return;
    }
    let shard = router.shard_of(target);
    let answer = work(router, shard);
    answer_admitted(socket, id, async move { answer.await.map_err(|reply| error_of(&reply)) });
}

/// Counts a new request. Returns false, and sends an error, if the socket has too many.
fn admit(socket: &Socket, id: u64) -> bool {
    let admitted = socket.with(|state| {
        let admitted = state.asking < REQUESTS_MAX;
        state.asking += usize::from(admitted);
        admitted
    });
    if !admitted {
        let wait = Duration::from_millis(200);
        socket.error(
            Some(id),
            ErrorInfo::retry(ErrorCode::Overloaded, "too many pending requests on this connection", wait),
        );
    }
    admitted
}

/// Responds to a request that [`admit`] has counted.
fn answer_admitted(
    socket: &Arc<Socket>,
    id: u64,
    answer: impl Future<Output = Result<Reply<'static>, ErrorInfo<'static>>> + std::marker::Send + 'static,
) {
    let socket = socket.clone();
    socket.hub.clone().spawn(async move {
        let answer = answer.await;
        socket.with(|state| state.asking -= 1);
        match answer {
            Ok(body) => socket.respond(ServerFrame { id: Some(id), body }).await,
            Err(error) => socket.error(Some(id), error),
        }
    });
}

/// Calls the session's leader, and responds with the result of passing its reply to `ok`.
fn forward_to_shard(
    socket: &Arc<Socket>,
    who: Who,
    id: u64,
    session: SessionId,
    call: ShardCall,
    ok: impl FnOnce(&ShardReply) -> Reply<'static> + std::marker::Send + 'static,
) {
    ask(socket, who, id, session, |router, shard| {
        let pending = router.call(shard, call);
        async move {
            match pending.await {
                reply @ (ShardReply::Done | ShardReply::Cursor { .. }) => Ok(ok(&reply)),
                other => Err(other),
            }
        }
    });
}

fn history(socket: &Arc<Socket>, who: Who, id: u64, request: History) {
    let page = match request.from {
        HistoryFrom::After(seq) => Page::After(seq),
        HistoryFrom::Before(seq) => Page::Before(seq),
        HistoryFrom::Latest => Page::Latest,
    };
    let limit = request.limit.unwrap_or(HISTORY_LIMIT_DEFAULT).min(HISTORY_LIMIT_MAX) as u32;
    let session = request.session;
    let read = ConversationRead::History { session, page, limit };
    if let Who::Visitor { session: own, is_identified, .. } = who
        && own != session
    {
        return earlier_history(socket, id, is_identified.then_some(own), session, read);
    }
    // An agent may read a session that the socket does not follow. Its visitor is then unknown and must be looked up.
    let known = match who {
        Who::Visitor { visitor, .. } => Some(visitor),
        Who::Agent { .. } => socket.with(|state| state.subscription(session).and_then(|sub| sub.visitor)),
    };
    let hub = socket.hub.clone();
    ask(socket, who, id, session, |_, shard| {
        let page = hub.read_shard(shard, who.reader(), read);
        async move {
            let page = page.await;
            let ShardReply::History { .. } = page else { return Err(page) };
            let visitor = match known {
                Some(visitor) => visitor,
                None => read_visitor(&hub, shard, who.reader(), session).await?,
            };
            Ok(history_page(&hub, session, visitor, &page, matches!(who, Who::Agent { .. })))
        }
    });
}

fn history_page(
    hub: &Hub,
    session: SessionId,
    visitor: VisitorId,
    reply: &ShardReply,
    for_agents: bool,
) -> Reply<'static> {
    let ShardReply::History { events, head } = reply else { return Reply::Ok };
    let event = |event| with_names(hub, client_event(session, visitor, event, for_agents)).into_owned();
    let events = events.iter().map(event).collect();
    Reply::History(HistoryPage { session, events, head: *head })
}

/// Reads the history of a session that a sign-in has linked to `own`. `own` is `None` for an unverified visitor, who
/// might be impersonating that customer. A refusal is final: the widget then deletes its copy.
#[expect(clippy::disallowed_methods, reason = "it reads the link to `own`, which decides whether anything is shown")]
fn earlier_history(socket: &Arc<Socket>, id: u64, own: Option<SessionId>, earlier: SessionId, read: ConversationRead) {
    let hub = socket.hub.clone();
    forward_to_target(socket, id, Target::Session(earlier), move |_, shard| async move {
        let own = own.ok_or(ShardReply::Refused(Refused::NotYours))?;
        // The page comes first, because only this call distinguishes a missing session from a missing leader.
        let page = match hub.read_shard(shard, Reader::visitor(own), read).await {
            page @ ShardReply::History { .. } => page,
            ShardReply::Refused(Refused::UnknownSession) => return Err(ShardReply::Refused(Refused::NotYours)),
            other => return Err(other),
        };
        let node = hub.node().ok_or(ShardReply::Unknown)?;
        // In version 6, the page has passed no decision. A refusal of this request would look like a missing leader.
        let request = SessionRequest::new(Reader::system(None), earlier);
        let view = ask_leader(&node, shard, &request).await.ok_or(ShardReply::Unknown)?;
        if view.merged_into != Some(own) {
            return Err(ShardReply::Refused(Refused::NotYours));
        }
        Ok(history_page(&hub, earlier, view.visitor, &page, false))
    });
}

/// Looks up the visitor of a session that the socket does not follow.
async fn read_visitor(
    hub: &Arc<Hub>,
    shard: ShardId,
    reader: Reader,
    session: SessionId,
) -> Result<VisitorId, ShardReply> {
    let read = ConversationRead::Attach { session, token: None, after: Some(u64::MAX) };
    let state = hub.read_shard(shard, reader, read).await;
    let ShardReply::Attached(state) = state else { return Err(state) };
    if !hub.follows(session) {
        hub.unfollow(session);
    }
    Ok(state.visitor)
}

fn cursor(socket: &Arc<Socket>, who: Who, id: u64, request: Cursor) {
    let session = request.session;
    let (received, read) = (request.received.unwrap_or(0), request.read.unwrap_or(0));
    // The leader decides whose conversation this is. The socket may not follow it yet.
    let from = match who {
        Who::Visitor { visitor, .. } => proto::client::Party::Visitor(visitor),
        Who::Agent { agent, .. } => proto::client::Party::Agent(agent),
    };
    let call = ShardCall::Propose(Command::Cursor { session, party: who.party(), received, read });
    forward_to_shard(socket, who, id, session, call, move |reply| {
        let ShardReply::Cursor { received, read } = *reply else { return Reply::Ok };
        Reply::Cursor(CursorState { session, from, received, read })
    });
}

/// Pushes the heads of all subscriptions as a heartbeat, if the client has been welcomed and has no frames to read.
pub fn push_heads(socket: &Socket) {
    if socket.with(|state| state.welcomed && state.close.is_none() && state.frames.is_empty()) {
        pong(socket, None, &Ping { heads: Vec::new() });
    }
}

fn pong(socket: &Socket, id: Option<u64>, request: &Ping) {
    let named: BTreeSet<SessionId> = request.heads.iter().map(|head| head.session).collect();
    let heads = socket.with(|state| {
        let wanted = |session: &SessionId| named.is_empty() || named.contains(session);
        state
            .sessions
            .iter()
            .filter(|sub| sub.cursor.is_some() && wanted(&sub.session))
            .map(|sub| SessionHead { session: sub.session, head: sub.head })
            .collect()
    });
    socket.write(&ServerFrame { id, body: Reply::Pong(Pong { heads }) });
}
