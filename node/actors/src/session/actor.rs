//! The actor of one session at the shard's leader: it handles the session's calls in order and answers its reads.
//! Invariant: commands are proposed in the order in which they arrived here.

use super::encryption::EncryptionGate;
use super::facts::FactWrites;
#[expect(clippy::disallowed_types, reason = "delivery: it checks a write, and returns nothing that it reads")]
use chat::UnguardedReads;
use cluster::node::ClusterNode;
use cluster::router::{ReplyGuard, ReplyTo};
use cluster::shard::Shard;
use futures_util::FutureExt;
use node_bots::{Bots, Opening};
use node_services::plugins::{Filters, Plugin};
use node_sockets::push::Subscribers;
use node_sockets::site::label_names::with_conversation_spelling;
use proto::ids::{NodeId, SessionId};
use proto::log::command::{Command, Party, TokenHash};
use proto::model::reader::Reader;
use proto::peer::{ConversationRead, Pushes, Refused, SessionState, ShardCall, ShardReply};
use ractor::{Actor, ActorProcessingErr, ActorRef};
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Weak};
use std::time::Instant;
use tokio::sync::OwnedSemaphorePermit;
use tokio_util::task::TaskTracker;

/// The maximum number of events in the reply to an attach. Clients read the rest as pages of history.
const ATTACH_EVENTS_MAX: usize = 200;
/// The maximum size of those events, in bytes.
const ATTACH_BYTES_MAX: usize = 256 << 10;

/// A message to a session's actor.
pub enum SessionMessage {
    Call {
        caller: NodeId,
        call: Arc<ShardCall>,
        reply: ReplyGuard,
        permit: OwnedSemaphorePermit,
        arrived: Instant,
    },
    /// Stops the actor after the queued calls. This is a message, because ractor drops an actor that is drained before
    /// it has started, together with its mailbox.
    Leave,
}

/// The actor; its state is [`SessionActorState`].
pub struct Session;

pub struct SessionArguments {
    pub session: SessionId,
    pub shard: Arc<Shard>,
    pub subscribers: Arc<Subscribers>,
    pub bots: Arc<Bots>,
    pub node: Weak<ClusterNode>,
}

pub struct SessionActorState {
    context: Arc<SessionArguments>,
    reads: TaskTracker,
    opening: Opening,
    filters: Filters,
    encryption: EncryptionGate,
    fact_writes: FactWrites,
}

impl Actor for Session {
    type Msg = SessionMessage;
    type State = SessionActorState;
    type Arguments = SessionArguments;

    async fn pre_start(
        &self,
        _: ActorRef<SessionMessage>,
        context: SessionArguments,
    ) -> Result<SessionActorState, ActorProcessingErr> {
        Ok(SessionActorState {
            context: Arc::new(context),
            reads: TaskTracker::new(),
            opening: Opening::default(),
            filters: Filters::default(),
            encryption: EncryptionGate::default(),
            fact_writes: FactWrites::default(),
        })
    }

    async fn handle(
        &self,
        myself: ActorRef<SessionMessage>,
        message: SessionMessage,
        state: &mut SessionActorState,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            SessionMessage::Call { caller, call, reply, permit, arrived } => {
                let call = match state.encryption.check(&state.context, &call) {
                    Ok(changed) => changed.map_or(call, Arc::new),
                    Err(refusal) => {
                        reply.send(ShardReply::Refused(refusal));
                        return Ok(());
                    }
                };
                if let ShardCall::Propose(command) = call.as_ref()
                    && Filters::apply_to(command)
                    && let Some(filters) = state.site_filters()
                {
                    // Awaiting here blocks the mailbox, which preserves the order of calls. The future is boxed so that
                    // other actors do not reserve memory for it.
                    Box::pin(state.propose_filtered(&filters, command, reply, arrived)).await;
                } else if let ShardCall::Propose(command) = call.as_ref()
                    && FactWrites::include(command)
                {
                    Box::pin(state.propose_fact_write(command, reply)).await;
                } else {
                    state.handle_call(caller, call, reply, permit);
                }
            }
            // Unlike `stop`, this finishes the calls that arrived in the meantime.
            SessionMessage::Leave => myself.drain()?,
        }
        Ok(())
    }
}

impl SessionActorState {
    /// `None` if the site has no message filter.
    fn site_filters(&mut self) -> Option<Vec<Arc<Plugin>>> {
        let SessionArguments { session, shard, bots, node, .. } = &*self.context;
        Some(self.filters.find(&bots.plugins, &*node.upgrade()?, shard, *session)).filter(|all| !all.is_empty())
    }

    async fn propose_filtered(
        &mut self,
        filters: &[Arc<Plugin>],
        command: &Command,
        reply: ReplyGuard,
        arrived: Instant,
    ) {
        let verdict = match self.filters.run(filters, self.context.session, command, arrived).await {
            Ok(verdict) => verdict,
            Err(refusal) => return reply.send(refusal),
        };
        let (context, reply, (sender, result)) =
            (self.context.clone(), reply.into_inner(), tokio::sync::oneshot::channel());
        self.propose(&verdict.command, ReplyTo::Oneshot(sender));
        self.reads.spawn(async move {
            let result = result.await.unwrap_or(ShardReply::Unknown);
            reply.send(verdict.reply(&context.shard, context.session, result));
        });
    }

    async fn propose_fact_write(&mut self, command: &Command, reply: ReplyGuard) {
        match self.fact_writes.complete(&self.context, command).await {
            Ok(command) => {
                let reply = self.fact_writes.track(reply);
                self.propose(&command, reply);
            }
            Err(refusal) => reply.send(refusal),
        }
    }

    fn propose(&mut self, command: &Command, reply: ReplyTo) {
        let context = &self.context;
        let opening = self.opening.with_bots(&context.bots, &context.shard, command);
        context.shard.propose(&with_conversation_spelling(&context.shard, opening.as_ref().unwrap_or(command)), reply);
    }

    fn handle_call(&mut self, caller: NodeId, call: Arc<ShardCall>, reply: ReplyGuard, permit: OwnedSemaphorePermit) {
        let context = &self.context;
        #[cfg(test)]
        super::tests::panic_on_test_call(&call, super::tests::PanicStage::Actor);
        match call.as_ref() {
            ShardCall::Propose(command) => self.propose(command, reply.into_inner()),
            ShardCall::Detach { session } => {
                context.subscribers.remove_session(*session, caller);
                reply.send(ShardReply::Done);
            }
            ShardCall::Typing { session, party, on, draft } => {
                if !can_send_typing(context, *party) {
                    return reply.send(ShardReply::Refused(Refused::NotYours));
                }
                if *party == Party::Visitor {
                    context.bots.on_visitor_typing(*session, *on);
                }
                // A filter cannot recognize a half-typed card number, so sites with filters get no typing previews.
                let draft = if self.site_filters().is_some() { Default::default() } else { draft.clone() };
                let context = &self.context;
                let by_node = context.subscribers.typing(*session, *party, *on, draft);
                if let (Some(node), Some(epoch)) = (context.node.upgrade(), context.shard.serving()) {
                    for (to, items) in by_node {
                        // Typing notices may be lost.
                        let _ = node.push(to, Pushes { shard: context.shard.id, epoch: epoch.0, items });
                    }
                }
                reply.send(ShardReply::Done);
            }
            _ => match call.conversation_read() {
                Some((reader, ConversationRead::Attach { token, after, .. })) => {
                    let context = context.clone();
                    self.read(reply, permit, async move { attach(&context, caller, reader, token, after).await });
                }
                Some((reader, ConversationRead::History { session, page, limit })) => {
                    let shard = context.shard.clone();
                    self.read(reply, permit, async move {
                        #[cfg(test)]
                        super::tests::panic_on_test_call(&call, super::tests::PanicStage::Read);
                        shard.history(reader, session, page, limit as usize).await
                    });
                }
                // Other calls are not for a session.
                _ => reply.send(ShardReply::Unknown),
            },
        }
    }

    /// Runs a read as a separate task, so that the mailbox is not blocked while the read waits for a quorum.
    fn read(
        &self,
        reply: ReplyGuard,
        permit: OwnedSemaphorePermit,
        work: impl Future<Output = ShardReply> + Send + 'static,
    ) {
        let session = self.context.session;
        self.reads.spawn(async move {
            match AssertUnwindSafe(work).catch_unwind().await {
                Ok(answer) => reply.send(answer),
                Err(_) => {
                    metrics::counter!("chat_session_panics_total").increment(1);
                    tracing::error!(%session, "a session read panicked; the caller is asked to retry");
                }
            }
            drop(permit);
        });
    }
}

/// Whether the party may send typing notices: an agent only in their own conversation, a visitor unless they are
/// blocked.
/// The visitor's node has checked that the session is theirs.
fn can_send_typing(context: &SessionArguments, party: Party) -> bool {
    let view = context.shard.peek(|state, rows| state.session(rows, context.session));
    let Ok(Some(view)) = view else { return false };
    match party {
        Party::Agent(agent) => view.open.is_some_and(|open| open.agent == Some(agent)),
        _ => view.blocked_ms.is_none_or(|until_ms| cluster::shard::now_ms() >= until_ms),
    }
}

async fn attach(
    context: &SessionArguments,
    caller: NodeId,
    reader: Reader,
    token: Option<TokenHash>,
    after: Option<u64>,
) -> ShardReply {
    let session = context.session;
    // Log the visit first, so that the session cannot expire once the visitor is let in. The read below reports errors.
    let at_ms = cluster::shard::now_ms();
    if let Some(token) = &token
        && context.shard.peek(|state, rows| state.is_use_outdated(rows, session, token, at_ms)).unwrap_or(false)
    {
        let recorded = context.shard.propose_and_wait(&Command::RecordUse { session, at_ms });
        match recorded.await {
            ShardReply::Done => {}
            failure => return failure,
        }
    }
    let read = |state: &mut chat::Shard, rows: &dyn chat::Rows| {
        let sessions = state.seen_by(reader);
        let Some(view) = sessions.session(rows, session)? else {
            return sessions.refusal(rows, session).map(ShardReply::Refused);
        };
        if token
            .is_some_and(|token| !view.tokens.iter().any(|known| node_base::util::secrets::same_hash(known, &token)))
        {
            return Ok(ShardReply::Refused(Refused::BadToken));
        }
        // Subscribe the node only after the checks: a refused attach must change nothing, as other sockets of that node
        // may be subscribed to the session.
        // The state is locked here. Later events are pushed, earlier ones are in the reply, and the cursor drops
        // duplicates.
        if !context.subscribers.add_session(context.shard.id, session, caller) {
            return Ok(ShardReply::Overloaded { retry_after_ms: 1_000 });
        }
        let open_from = view.open.map_or(view.head + 1, |open| open.first_seq);
        let after = after.unwrap_or(open_from - 1).min(view.head);
        let range = chat::HistoryRange::After(after);
        // Live messages never wait for the archive: a client that lacks archived events asks for them.
        let page = match sessions.history(rows, session, range, ATTACH_EVENTS_MAX, ATTACH_BYTES_MAX) {
            Err(chat::ApplyError::Archived(_)) => None,
            page => page?,
        };
        Ok(ShardReply::Attached(SessionState {
            site: view.site,
            visitor: view.visitor,
            head: view.head,
            open_from,
            agent: view.open.and_then(|open| open.agent),
            conversation: view.conversations,
            part: view.open.map_or(0, |open| open.part),
            visitor_cursor: (view.visitor_cursor.received, view.visitor_cursor.read),
            agent_cursor: (view.agent_cursor.received, view.agent_cursor.read),
            is_identified: view.is_identified,
            tokens: view.tokens,
            events: page.map(|page| page.events).unwrap_or_default().iter().map(|event| (**event).clone()).collect(),
        }))
    };
    context.shard.read_or_halt(read, |reply| reply).await
}
