//! The state of one client connection: its identity, subscriptions, in-flight requests and outgoing frames.
//! Invariant: the state changes only under one short lock, and the actor is woken after that.

use super::hello::OriginCheck;
use crate::compression::{Compression, has_secrets};
use crate::connection::client_view::{client_event, client_party, with_names};
use crate::connection::delivery::{FlushResult, Frames, Item, Subscription, WAITING_BYTES_MAX};
use crate::connection::page_visit::VisitHistory;
use crate::connection::sent::Sent;
use crate::push::{AttachQueue, Hub};
use crate::site::site_lists::Hold;
use crate::triggers::PageTriggers;
use cluster::router::{Pending, ReplySink};
use futures_util::task::AtomicWaker;
use node_base::sign_in::Login;
use node_base::telemetry::message_trace::Step;
use node_base::util::geo::Place;
use node_base::util::secrets::IdentityKey;
use parking_lot::Mutex;
use proto::client::limits::FRAME_BYTES_MAX;
use proto::client::{
    Ack, CloseCode, CursorState, Encoded, ErrorCode, ErrorInfo, Format, Reply, ServerFrame, TypingNotice,
};
use proto::ids::{AgentId, SessionId, SiteId, VisitorId};
use proto::log::command::{Event, EventBody, Party, TokenHash};
use proto::model::reader::Reader;
use proto::peer::{Refused, SessionState, ShardReply};
use proto::testing::failpoints::FailPoint;
use proto::text::Text;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, SystemTime};

/// The maximum number of in-flight requests per socket. Further ones get the error `overloaded`.
pub const REQUESTS_MAX: usize = 256;

/// The authenticated client of a socket, known after its hello.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Who {
    Visitor { session: SessionId, visitor: VisitorId, site: SiteId, is_identified: bool, token: TokenHash },
    Agent { agent: AgentId, site: SiteId },
}

impl Who {
    pub fn reader(self) -> Reader {
        match self {
            Who::Visitor { session, .. } => Reader::visitor(session),
            Who::Agent { agent, site } => Reader::agent(site, agent),
        }
    }

    pub fn party(self) -> Party {
        match self {
            Who::Visitor { .. } => Party::Visitor,
            Who::Agent { agent, .. } => Party::Agent(agent),
        }
    }
}

#[derive(Default)]
pub struct State {
    pub who: Option<Who>,
    pub hello_received: bool,
    /// The page that opened the socket, if its origin differs from the chat's.
    pub page: Option<Arc<dyn OriginCheck>>,
    /// The welcome is queued: events and new subscriptions may follow it.
    pub welcomed: bool,
    /// What an agent's token claims.
    pub login: Option<Login>,
    /// The key that verified the visitor's identity.
    pub proven_by: Option<IdentityKey>,
    /// Keeps the site's blocklist, or for an agent the site's labels, cached on this node.
    pub site_list: Option<Hold>,
    /// Keeps cached whether the visitor's site has typing previews.
    pub typing_preview: Option<Hold>,
    /// The agent under whom the hub lists this socket.
    pub listed: Option<AgentId>,
    pub device: Text,
    /// The compression that the client accepts for history pages.
    pub compression: Option<Compression>,
    /// Ascending by session, because an agent may have thousands.
    pub sessions: Vec<Subscription>,
    /// The agent's tickets that the socket does not follow until a ping names them.
    pub deferred_tickets: BTreeSet<SessionId>,
    /// The newly assigned conversations that the socket does not follow yet.
    pub attach_queue: AttachQueue,
    pub frames: Frames,
    pub close: Option<CloseCode>,
    pub closed: bool,
    /// A ping is due to be sent.
    pub ping: bool,
    /// The client has been sent the `too_slow` error.
    too_slow: bool,
    pub consecutive_errors: u32,
    pub(super) sends: Pending<Sent>,
    /// The number of in-flight requests other than sends.
    pub asking: usize,
    /// The pages of the visitor's visit, as the page reports them.
    pub visit: Option<Box<VisitHistory>>,
    pub triggers: PageTriggers,
    /// The hub sends this visitor updates of their queue position.
    pub is_position_watched: bool,
}

/// One client connection, shared by its actor, the hub and in-flight requests.
pub struct Socket {
    pub hub: Arc<Hub>,
    /// The sockets of this process are numbered from 1.
    pub number: u64,
    pub since: SystemTime,
    pub address: Option<IpAddr>,
    /// The client's `User-Agent` header, shortened.
    pub user_agent: Option<Box<str>>,
    pub place: Place,
    pub waker: AtomicWaker,
    format: OnceLock<Format>,
    state: Mutex<State>,
    me: Weak<Socket>,
}

impl Socket {
    pub fn new(hub: Arc<Hub>, address: Option<IpAddr>, user_agent: Option<Box<str>>, place: Place) -> Arc<Self> {
        let (number, since, waker) = (hub.next_socket(), SystemTime::now(), AtomicWaker::new());
        Arc::new_cyclic(|me| Socket {
            hub,
            number,
            since,
            address,
            user_agent,
            place,
            waker,
            format: OnceLock::new(),
            state: Mutex::default(),
            me: me.clone(),
        })
    }

    pub fn with<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        change(&mut self.state.lock())
    }

    pub fn arc(&self) -> Option<Arc<Self>> {
        self.me.upgrade()
    }

    /// The format of the socket's frames. It is JSON until one is chosen.
    pub fn format(&self) -> Format {
        self.format.get().copied().unwrap_or_default()
    }

    /// Sets the format. Returns false if another one was chosen before.
    pub fn choose_format(&self, format: Format) -> bool {
        *self.format.get_or_init(|| format) == format
    }

    /// Queues one frame.
    pub fn write(&self, frame: &ServerFrame<'_>) {
        if let Reply::Error(error) = &frame.body {
            metrics::counter!("chat_errors_sent_total", "code" => error.code.as_str()).increment(1);
        }
        self.write_encoded(frame.encode(self.format()));
    }

    /// Queues the response to a request. A history page is compressed if the client asked for that.
    pub async fn respond(&self, frame: ServerFrame<'_>) {
        if matches!(&frame.body, Reply::History(page) if !has_secrets(&page.events))
            && let Some(compression) = self.with(|state| state.compression)
        {
            let plain = frame.encode(self.format());
            let packed = compression.compress(&plain).await;
            return self.write_encoded(packed.map_or(plain, Encoded::Binary));
        }
        self.write(&frame);
    }

    pub fn write_encoded(&self, frame: Encoded) {
        let fits = self.with(|state| state.write(frame));
        self.written(fits);
    }

    /// Closes the socket if a frame did not fit, and wakes the actor.
    pub fn written(&self, fits: bool) {
        if !fits {
            self.too_slow();
        }
        self.waker.wake();
    }

    /// Sends the `too_slow` error once, and closes the socket.
    fn too_slow(&self) {
        if self.with(|state| std::mem::replace(&mut state.too_slow, true)) {
            return;
        }
        metrics::counter!("chat_connections_dropped_total").increment(1);
        self.error(None, ErrorInfo::new(ErrorCode::TooSlow, "the client is reading frames too slowly"));
        // The actor notices this only when the client reads again, so the hub must forget the socket now.
        // That runs in a separate task, because the caller may hold the hub's lock.
        if let Some(me) = self.arc() {
            self.hub.spawn(async move { me.hub.forget(&me) });
        }
    }

    /// Stores a party's cursors in a session, and sends them if they have changed.
    pub fn update_cursor(&self, session: SessionId, party: Party, received: u64, read: u64) {
        // Store them even before the attach has finished, because the leader's response may be older than this push.
        self.with(|state| {
            state.subscription(session).into_iter().for_each(|sub| sub.marks.update(party, (received, read)));
        });
        self.send_cursor(session, party);
    }

    /// Stores both sides' cursors from the leader's response to an attach.
    pub fn update_cursors(&self, session: SessionId, found: &SessionState) {
        self.update_cursor(session, Party::Visitor, found.visitor_cursor.0, found.visitor_cursor.1);
        if let Some(agent) = found.agent {
            self.update_cursor(session, Party::Agent(agent), found.agent_cursor.0, found.agent_cursor.1);
        }
    }

    /// Sends the other side's cursors in a session, unless the client knows them already.
    pub fn send_other_cursor(&self, session: SessionId) {
        let other = self.with(|state| match state.who? {
            Who::Visitor { .. } => state.subscription(session)?.agent.map(Party::Agent),
            Who::Agent { .. } => Some(Party::Visitor),
        });
        other.into_iter().for_each(|party| self.send_cursor(session, party));
    }

    fn send_cursor(&self, session: SessionId, party: Party) {
        self.send_from_other_party(session, party, |sub, from| {
            let (received, read) = sub.marks.take_unsent(party)?;
            Some(Reply::Cursor(CursorState { session, from, received, read }))
        });
    }

    /// Sends a typing indicator. Only the assigned agent and those who watch the conversation get the draft.
    pub fn send_typing(&self, session: SessionId, party: Party, on: bool, draft: &str) {
        let sees_draft = self.with(|state| {
            let Some(Who::Agent { agent, .. }) = state.who else { return false };
            state.subscription(session).is_some_and(|sub| sub.watching || sub.agent == Some(agent))
        });
        let draft = (sees_draft && !draft.is_empty()).then(|| draft.to_owned());
        self.send_from_other_party(session, party, |_, from| {
            Some(Reply::Typing(TypingNotice { session, from, on, draft, offset: None, bot: None }))
        });
    }

    /// Sends a notice, such as a typing indicator, about an attached session. Does nothing if `party` is this client.
    pub fn send_from_other_party(
        &self,
        session: SessionId,
        party: Party,
        frame: impl FnOnce(&mut Subscription, proto::client::Party) -> Option<Reply<'static>>,
    ) {
        let queued = self.with(|state| {
            if state.who.is_none_or(|who| who.party() == party) {
                return None;
            }
            let sub = state.subscription(session).filter(|sub| sub.cursor.is_some())?;
            let visitor = sub.visitor?;
            let body = frame(sub, client_party(party, visitor))?;
            // Written under the same lock, so that a newer frame of another thread cannot overtake it.
            Some(state.write(ServerFrame { id: None, body }.encode(self.format())))
        });
        queued.into_iter().for_each(|fits| self.written(fits));
    }

    pub fn error(&self, id: Option<u64>, error: ErrorInfo<'static>) {
        let code = error.code;
        self.write(&ServerFrame { id, body: Reply::Error(error) });
        if let Some(close) = code.close_code() {
            self.close(close);
        }
    }

    pub fn frame_too_large(&self) {
        let message = format!("the frame is larger than {FRAME_BYTES_MAX} bytes");
        self.error(None, ErrorInfo::new(ErrorCode::FrameTooLarge, message));
    }

    /// Closes the socket after the queued frames were written. With `TryAgain` it closes at once.
    pub fn close(&self, code: CloseCode) {
        self.with(|state| {
            state.close.get_or_insert(code);
        });
        self.waker.wake();
    }

    /// Sends a ping, which the client answers at once if it can be reached.
    pub fn ping(&self) {
        self.with(|state| state.ping = true);
        self.waker.wake();
    }

    /// Registers a send. Returns `None` if too many requests are in flight.
    pub fn start_send(&self, sent: Sent) -> Option<u64> {
        self.with(|state| (state.in_flight() < REQUESTS_MAX).then(|| state.sends.push(sent)))
    }

    /// Queues an event of a session for this client.
    pub fn deliver(&self, session: SessionId, event: &Event) {
        let pumped = self.with(|state| {
            let own = state.own_send(session, &event.body);
            let who = state.who;
            let index = state.index_of(session).ok()?;
            let sub = &mut state.sessions[index];
            let Some(visitor) = sub.visitor else {
                // The attach is in flight. If it omits this event, the raised `head` causes a history read.
                sub.head = sub.head.max(event.seq);
                return None;
            };
            if let Some(who) = who {
                self.hub.trace.note(session, event.seq, Step::Delivered { to: who.party() });
            }
            let ends_subscription = !sub.watching && ends_for(who, &event.body);
            sub.on_event(event.seq, &event.body);
            let for_agents = matches!(who, Some(Who::Agent { .. }));
            let body = Reply::Event(with_names(&self.hub, client_event(session, visitor, event, for_agents)));
            let frame = ServerFrame { id: None, body }.encode(self.format());
            Some(state.put(index, event.seq, Item::Event { frame, own, ends_subscription }))
        });
        self.after(session, pumped.unwrap_or_default());
        self.hub.watch_position(self, session);
    }

    /// Acts on the result of writing events: a slow client, an ended subscription or a gap. Then wakes the actor.
    pub fn after(&self, session: SessionId, pumped: FlushResult) {
        if pumped.overflow {
            return self.too_slow();
        }
        self.waker.wake();
        if pumped.ended {
            self.hub.ended(self, session);
            // The agent may have been assigned this session's next conversation before this subscription ended.
            if let (Some(me), Some(Who::Agent { agent, .. })) = (self.arc(), self.with(|state| state.who)) {
                me.hub.follow_open(&me, agent);
            }
        } else if pumped.gap
            && let Some(me) = self.arc()
        {
            self.hub.repair(me, session);
        }
    }

    /// `text` is the stored text, if a message filter changed it.
    fn acked(&self, key: u64, seq: u64, ts: u64, dup: bool, text: Option<String>) {
        let is_stored_as_sent = !dup && text.is_none();
        FailPoint::BeforeAck.pass();
        // Remove the send and queue its ack under one lock: in between, the event would not be recognized as the
        // socket's own.
        let acked = self.with(|state| {
            let sent = state.sends.remove(key)?;
            let ack = Ack { session: sent.session, cid: Cow::Borrowed(sent.cid()), seq, ts, dup, text };
            let frame = ServerFrame { id: Some(sent.id), body: Reply::Ack(ack) }.encode(self.format());
            let index = state.index_of(sent.session).ok();
            let pumped = match index {
                Some(index) => {
                    // The state change of an act is applied from the event itself, or from the next one.
                    if sent.is_message {
                        state.sessions[index].on_own_message(seq);
                    }
                    state.put(index, seq, Item::Ack { frame, duplicates: Vec::new() })
                }
                // The socket no longer follows the session, so the ack is only a response.
                None => FlushResult { overflow: !state.frames.push(frame), ..FlushResult::default() },
            };
            Some((sent, pumped))
        });
        let Some((mut sent, pumped)) = acked else { return };
        let session = sent.session;
        self.after(session, pumped);
        while let Some(waiter) = sent.waiters.get_mut().pop() {
            // The request may have failed in the meantime.
            let _ = waiter.send(seq);
        }
        self.hub.watch_position(self, session);
        FailPoint::AfterAck.pass();
        let took = sent.started.elapsed();
        self.hub.metrics.process.record(took.as_secs_f64());
        self.hub.trace.record_acked(session, seq, took);
        let others = self.hub.other_sockets_of(session, self);
        if others.is_empty() {
            return;
        }
        match sent.body().filter(|_| is_stored_as_sent).map(|body| Event { seq, ts_ms: ts, body }) {
            // The leader does not push to this node, so its other sockets get the message from here.
            Some(event) => others.iter().for_each(|socket| socket.deliver(session, &event)),
            // The other sockets must read the history. After a retry, they may have missed the event because the first
            // response was lost. Otherwise only the history has the full event or its filtered text.
            None => self.hub.catch_up_others(self, session, seq),
        }
    }
}

impl ReplySink for Socket {
    fn reply(&self, key: u64, reply: ShardReply) {
        match reply {
            ShardReply::Sent { seq, ts_ms, dup } => self.acked(key, seq, ts_ms, dup, None),
            ShardReply::Rewritten { seq, ts_ms, dup, text } => self.acked(key, seq, ts_ms, dup, Some(text)),
            other => {
                let Some(sent) = self.with(|state| state.sends.remove(key)) else { return };
                let session = sent.session;
                self.error(Some(sent.id), sent.error(&other));
                // If the event waited for this ack, it is written now instead.
                let pumped = self.with(|state| state.pump(session));
                self.after(session, pumped);
            }
        }
    }
}

impl State {
    /// The number of requests that have no response yet.
    pub fn in_flight(&self) -> usize {
        self.sends.len() + self.asking
    }

    /// Returns false if the client reads too slowly. See [`Socket::written`].
    #[must_use]
    pub fn write(&mut self, frame: Encoded) -> bool {
        // A socket over its limit is being closed. It gets one more frame with the reason, and nothing after that.
        let is_over = self.frames.bytes() > WAITING_BYTES_MAX;
        is_over && self.close.is_some() || self.frames.push(frame)
    }

    /// The index of the session's subscription, or else the index at which it belongs.
    pub(crate) fn index_of(&self, session: SessionId) -> Result<usize, usize> {
        self.sessions.binary_search_by_key(&session, |sub| sub.session)
    }

    pub fn subscription(&mut self, session: SessionId) -> Option<&mut Subscription> {
        let index = self.index_of(session).ok()?;
        self.sessions.get_mut(index)
    }

    /// Whether the session's conversation waits for an agent, as far as this socket knows.
    pub fn waits(&self, session: SessionId) -> bool {
        self.index_of(session).is_ok_and(|index| self.sessions[index].waits())
    }

    fn put(&mut self, index: usize, seq: u64, item: Item) -> FlushResult {
        let State { sessions, frames, sends, .. } = self;
        let sub = &mut sessions[index];
        let fits = sub.put(seq, item, frames);
        let pumped = sub.pump(frames, |key| sends.contains(key));
        if pumped.ended {
            // Remove it under this lock: a later event must find either no subscription or the next one.
            sessions.remove(index);
        }
        FlushResult { overflow: pumped.overflow || !fits, ..pumped }
    }

    pub fn pump(&mut self, session: SessionId) -> FlushResult {
        let Ok(index) = self.index_of(session) else { return FlushResult::default() };
        let State { sessions, frames, sends, .. } = self;
        let pumped = sessions[index].pump(frames, |key| sends.contains(key));
        if pumped.ended {
            sessions.remove(index);
        }
        pumped
    }

    /// The last seq of a session that the client can know: the last one written, plus one if a visitor's send is in
    /// flight, because that may open a conversation. For an agent, the next event may be a message that they have not
    /// seen. Returns `u64::MAX` if nothing was written yet.
    pub fn known(&self, session: SessionId) -> u64 {
        let Ok(index) = self.index_of(session) else { return u64::MAX };
        let sub = &self.sessions[index];
        let is_visitor = matches!(self.who, Some(Who::Visitor { .. }));
        let own = sub.last_held_ack().is_some() || self.sends.iter().any(|(_, sent)| sent.session == session);
        sub.cursor.map_or(u64::MAX, |cursor| cursor + u64::from(own && is_visitor))
    }

    /// The key of this socket's send that created the event, while its ack is pending.
    fn own_send(&self, session: SessionId, body: &EventBody) -> Option<u64> {
        let (from, device, cid) = body.sent_by()?;
        if self.sends.is_empty() || Some(from) != self.who.map(Who::party) || self.device != device {
            return None;
        }
        self.sends.iter().find(|(_, sent)| sent.session == session && sent.cid() == cid).map(|(key, _)| key)
    }
}

/// An agent's subscription ends when the conversation is closed, reassigned or returned to the queue.
fn ends_for(who: Option<Who>, body: &EventBody) -> bool {
    match (who, body) {
        (Some(Who::Agent { .. }), EventBody::Closed { .. } | EventBody::Queued { .. }) => true,
        (Some(Who::Agent { agent: me, .. }), EventBody::Assigned { agent, .. }) => *agent != me,
        _ => false,
    }
}

/// The error frame for an unsuccessful reply.
pub fn error_of(reply: &ShardReply) -> ErrorInfo<'static> {
    use ErrorCode as C;
    match reply {
        ShardReply::Refused(Refused::CidGap { expected }) => ErrorInfo::cid_gap(*expected),
        ShardReply::Refused(refused) => {
            let (code, _, text) = refused.error_parts();
            match code {
                C::Unavailable => ErrorInfo::retry(code, text, Duration::from_secs(5)),
                _ => ErrorInfo::new(code, text),
            }
        }
        ShardReply::Overloaded { retry_after_ms } => {
            ErrorInfo::retry(C::Overloaded, "the node is overloaded", Duration::from_millis(u64::from(*retry_after_ms)))
        }
        ShardReply::NotLeader { .. } | ShardReply::Unknown => {
            ErrorInfo::retry(C::Unavailable, "the shard currently has no leader", Duration::from_millis(100))
        }
        _ => ErrorInfo::new(C::Internal, "internal server error"),
    }
}
