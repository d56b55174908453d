//! The routes with which agents and integrations write to conversations. The rules in `chat` decide what is allowed.
//! Invariant: a write with an `Idempotency-Key` is applied once, even if its response was lost.

use super::event_writer::EventWriter;
pub use super::event_writer::SentView;
pub use super::send_body::{SendBody, WriteKind};
use crate::names::Named;
use crate::routing::desk::read_desk;
use actix_web::HttpRequest;
use actix_web::web::{Data, Json, Path, ReqData};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::http::extractors::Answer;
use node_services::http::idempotency;
use node_services::http::redaction::conversation_for;
use node_services::http::route::Route;
use node_sockets::calls::conversation_actions::{self, Actor, Close, Recipient};
use node_sockets::calls::meta::{read_meta, unexpected};
use node_sockets::calls::sessions::{
    Conversation, SessionPath, SessionState, SessionView, closed, parse_session_id, read_session, read_site_session,
};
use node_sockets::calls::shards::{call_session, done, read_history};
use proto::ids::{AgentId, SessionId, SiteId, TeamId};
use proto::log::command::{AgentRole, Command, EventBody, Party, Target};
use proto::model::action::Act;
use proto::model::reader::Reader;
use proto::peer::{Page, Refused, ShardCall, ShardReply};
use proto::version::Feature;
use serde::Deserialize;
use std::time::{Duration, Instant};
use utoipa::ToSchema;

/// How long a response waits for a new assignment to become visible.
const ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(3);
const ASSIGNMENT_POLL_INTERVAL: Duration = Duration::from_millis(20);

pub fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Agent, Scope::WriteConversations);
    vec![
        Route::post(
            "/v1/conversations/{session}/events",
            Access::new(AgentRole::Agent, Scope::WriteMessages),
            "conversations send",
            "Send a message, note or other action",
            send,
        )
        .unaudited()
        .once(),
        Route::post(
            "/v1/conversations/{session}/close",
            write,
            "conversations close",
            "Close the open conversation",
            close,
        )
        .unaudited(),
        Route::post(
            "/v1/conversations/{session}/transfer",
            write,
            "conversations transfer",
            "Transfer the open conversation",
            transfer,
        )
        .unaudited(),
    ]
}

/// Whether ticket ownership applies, so that any agent can take the conversation. False while the desk is unavailable,
/// so that supervisors can still work on it.
async fn is_owned_as_ticket(app: &App, site: SiteId, agent: AgentId, view: &SessionView) -> bool {
    view.is_ticket() && read_desk(app, site, Some(agent)).await.is_ok_and(|desk| desk.rules.has_ownership())
}

/// Whether a conversation has an assignee who is away or offline, so that any agent can take it.
async fn is_absent(app: &App, site: SiteId, assignee: Option<AgentId>) -> bool {
    let Some(agent) = assignee else { return false };
    read_desk(app, site, assignee).await.is_ok_and(|desk| desk.is_absent(agent))
}

/// With ticket ownership, assigns a queued ticket to the calling agent. Returns false if that does not apply.
/// # Errors
/// Someone else has taken the ticket since the event `seen`.
pub async fn take_queued_ticket(app: &App, caller: &Caller, view: &SessionView, seen: u64) -> Result<bool, Problem> {
    if let Party::Agent(agent) = caller.party()
        && view.state == SessionState::Waiting
        // A retry must not take a conversation that has returned to the queue since.
        && view.open_from.is_some_and(|from| from <= seen)
        && is_owned_as_ticket(app, caller.site, agent, view).await
    {
        let take = Command::ReassignIfUnchanged { session: view.session, agent, seen };
        call_session(app, view.session, ShardCall::Propose(take)).await?;
        return Ok(true);
    }
    Ok(false)
}

/// Performs a caller's writes in one session with one idempotency key. Each write (a `part`) is applied once, however
/// often the request is retried.
pub struct SessionWriter<'a> {
    app: &'a Data<App>,
    caller: &'a Caller,
    events: EventWriter<'a>,
    pub view: SessionView,
    /// The newest event that was written with this key. A retry gets the same value.
    last_written: Option<u64>,
    /// The expected assignee after the change.
    expected_assignee: Option<ExpectedAssignee>,
    /// Whether a transfer may exceed the agent's capacity.
    can_exceed_capacity: bool,
}

impl<'a> SessionWriter<'a> {
    /// Reads the idempotency key and the session.
    /// # Errors
    /// The session does not belong to the site, or cannot be read now.
    pub async fn begin(
        app: &'a Data<App>,
        caller: &'a Caller,
        session: &str,
        request: &HttpRequest,
    ) -> Result<SessionWriter<'a>, Problem> {
        let events = EventWriter::new(app, caller, request)?;
        let view = read_site_session(app, caller.reader(), session).await?;
        Ok(SessionWriter {
            app,
            caller,
            events,
            view,
            last_written: None,
            expected_assignee: None,
            can_exceed_capacity: false,
        })
    }

    /// Returns the session after the change. If that read fails, returns the earlier state, because the change itself
    /// succeeded.
    pub async fn end(self) -> Conversation {
        let session = self.view.session;
        let current = match self.expected_assignee {
            Some(expected_assignee) => {
                wait_for_assignment(self.app, self.view.reader, session, expected_assignee).await
            }
            None => read_session(self.app, self.view.reader, session).await,
        };
        current.unwrap_or(self.view).shown
    }

    /// The newest event that the caller has seen: the last one written with this key, or else the head when the request
    /// began.
    pub fn seen(&self) -> u64 {
        self.last_written.unwrap_or(self.view.head)
    }

    /// Sends a message or another act on the caller's behalf.
    /// # Errors
    /// The conversation's rules do not allow the write.
    pub async fn write_event(&mut self, part: &str, kind: WriteKind) -> Result<SentView, Problem> {
        let sent = self.events.write(self.view.session, part, kind).await?;
        self.last_written = self.last_written.max(Some(sent.seq));
        Ok(sent)
    }

    /// Assigns a queued ticket to the agent who is about to work on it, if the site has ticket ownership. `seen` is the
    /// latest event that they have seen. Returns the value to use instead of it.
    /// # Errors
    /// Someone else has just taken the ticket.
    pub async fn take_if_queued(&mut self, seen: Option<u64>) -> Result<u64, Problem> {
        let seen = seen.unwrap_or(self.view.head);
        if take_queued_ticket(self.app, self.caller, &self.view, seen).await? {
            self.view = read_session(self.app, self.view.reader, self.view.session).await?;
            if self.is_own() {
                return Ok(self.view.head);
            }
        }
        Ok(seen)
    }

    fn is_own(&self) -> bool {
        self.view.agent.map(Party::Agent) == Some(self.caller.party())
    }

    /// Checks before any write whether a close would be refused. The close itself checks again.
    /// # Errors
    /// The customer has written after event `read`, and the conversation was not closed before that.
    pub async fn check_read(&self, read: u64) -> Result<(), Problem> {
        let events = read_history(self.app, self.view.reader, self.view.session, Page::After(read)).await?;
        let mut open = events.iter().take_while(|event| !matches!(event.body, EventBody::Closed { .. }));
        if open.any(|event| event.body.message_author() == Some(Party::Visitor) || event.body.is_visitors_edit()) {
            return Err(Problem::conflict("the customer has written since `seen`: read the message, and try again"));
        }
        Ok(())
    }

    /// Closes the conversation that was open at event `seen`, never a later one. Succeeds even if none is open.
    /// # Errors
    /// The conversation belongs to someone else, or the customer has written after event `read`.
    pub async fn close(&self, reason: String, seen: u64, read: u64) -> Result<(), Problem> {
        let can_manage_all = self.caller.role() >= AgentRole::Supervisor;
        let by = conversation_actions::closed_by(self.caller.party(), self.view.agent, can_manage_all);
        let session = self.view.session;
        let close = Close { session, by, seen, read, reason }.command();
        call_session(self.app, session, ShardCall::Propose(close)).await.map(drop).map_err(|problem| {
            if !self.is_own() || problem.detail != Refused::NotYours.error_parts().2 {
                return problem;
            }
            let detail = "the conversation was assigned to you after `seen`: read the newer events, and close it again";
            Problem { detail: detail.to_owned(), ..problem }
        })
    }

    /// Transfers the open conversation to an agent, a team, or any available agent. `note` is written first, so that
    /// the next agent sees it.
    /// # Errors
    /// The conversation belongs to someone else, there is no such agent or team, or the agent is unavailable.
    pub async fn transfer_to(
        &mut self,
        to: Option<AgentId>,
        team: Option<TeamId>,
        note: Option<String>,
    ) -> Result<(), Problem> {
        let session = self.view.session;
        let site = self.caller.site;
        // Before version 7, a shard would ignore the transfer of a snoozed conversation to the queue.
        let assignee = if self.app.cluster.has(Feature::DeskDefaults) { owner_of(&self.view) } else { self.view.agent };
        let recipient = match (to, team) {
            (Some(_), Some(_)) => return Err(Problem::bad_request("specify either agent or team, not both")),
            (Some(to), None) => Recipient::Agent(to),
            (None, Some(team)) => Recipient::Team(team),
            (None, None) => Recipient::Queue,
        };
        if self.view.conversation.is_none() {
            return Err(closed());
        }
        if let Some(to) = to
            && read_meta(self.app, |state| state.active_agent(to).map(|row| row.site))? != Some(site)
        {
            return Err(Problem::not_found("no such agent: they may be removed or suspended"));
        }
        // Any agent can take a queued conversation, so any can move it to a team. Version 6 ignores that move.
        let moves_in_queue =
            team.is_some() && self.view.state == SessionState::Waiting && self.app.cluster.has(Feature::DeskDefaults);
        let can_manage_all = match to.filter(|to| self.caller.party() == Party::Agent(*to)) {
            _ if self.caller.role() >= AgentRole::Supervisor => true,
            Some(me) => {
                is_owned_as_ticket(self.app, site, me, &self.view).await
                    || is_absent(self.app, site, self.view.agent).await
            }
            None => moves_in_queue,
        };
        if to.is_some() && to == assignee {
            // This is a retry, possibly by the previous assignee.
            return Ok(());
        }
        if !can_manage_all && assignee.map(Party::Agent) != Some(self.caller.party()) {
            return Err(not_assignee_error());
        }
        if to.is_none() && assignee.is_none() && self.view.bot.is_none() && !moves_in_queue {
            return Err(Problem::refused("the conversation is not assigned to an agent"));
        }
        if let Some(to) = to
            && !read_meta(self.app, |state| state.is_assignable(to))?
        {
            return Err(Problem::refused("a viewer cannot be assigned conversations"));
        }
        if let Some(text) = note {
            // The note cannot be taken back, so a transfer that would be refused must fail before it.
            Box::pin(check_team(self.app, site, team)).await?;
            if let Some(to) = to.filter(|to| self.caller.party() != Party::Agent(*to)) {
                Box::pin(check_agent_available(self.app, session, to)).await?;
            }
            self.write_event("note", WriteKind::Act(Act::Note { text, mentions: Vec::new() })).await?;
        }
        let agent = if let Party::Agent(agent) = self.caller.party() { Some(agent) } else { None };
        let actor =
            Actor { reader: self.view.reader, agent, can_manage_all, can_exceed_capacity: self.can_exceed_capacity };
        // The note must not hide that a teammate has taken the queued conversation just before it.
        let seen = if moves_in_queue { self.view.head } else { self.seen().max(self.view.head) };
        let (node, hub) = (self.app.cluster.clone(), self.app.hub.clone());
        let transferred = self.app.on_cluster_runtime(async move {
            conversation_actions::transfer((&node, &hub), actor, session, recipient, seen).await
        });
        if let Err(reply) = transferred.await.unwrap_or(Err(ShardReply::Unknown)) {
            done(reply)?;
            return Err(unexpected());
        }
        self.expected_assignee =
            to.map(ExpectedAssignee::Is).or(self.view.agent.map(|assignee| ExpectedAssignee::IsNot(Some(assignee))));
        Ok(())
    }
}

/// Refuses a team that the site does not have.
pub(crate) async fn check_team(app: &App, site: SiteId, team: Option<TeamId>) -> Result<(), Problem> {
    let node = app.cluster.clone();
    let checked =
        app.on_cluster_runtime(async move { conversation_actions::check_team(&node, site, team).await }).await;
    checked.unwrap_or(Err(ShardReply::Unknown)).or_else(|reply| done(reply).map(drop))
}

/// Refuses an agent who cannot get the conversation now.
pub(crate) async fn check_agent_available(app: &Data<App>, session: SessionId, agent: AgentId) -> Result<(), Problem> {
    let node = app.cluster.clone();
    let check = async move { conversation_actions::check_available(&node, session, agent).await };
    let checked = app.on_cluster_runtime(check).await;
    checked.unwrap_or(Err(ShardReply::Unknown)).or_else(|reply| done(reply).map(drop))
}

/// The agent who has the conversation, or who snoozed it.
fn owner_of(view: &SessionView) -> Option<AgentId> {
    view.agent.or(view.snoozed_until_ms.and(view.last_agent))
}

/// The expected assignee after a change. The desk notifies the session by shard mail, which takes a moment.
#[derive(Debug, Clone, Copy)]
pub enum ExpectedAssignee {
    Is(AgentId),
    IsNot(Option<AgentId>),
}

/// Waits until the conversation has the expected assignee, and returns the session. After `ASSIGNMENT_TIMEOUT`, returns
/// it regardless.
/// # Errors
/// The session cannot be read.
pub async fn wait_for_assignment(
    app: &App,
    reader: Reader,
    session: SessionId,
    expected_assignee: ExpectedAssignee,
) -> Result<SessionView, Problem> {
    let until = Instant::now() + ASSIGNMENT_TIMEOUT;
    loop {
        let view = read_session(app, reader, session).await?;
        let is_expected = match expected_assignee {
            ExpectedAssignee::Is(agent) => owner_of(&view) == Some(agent),
            ExpectedAssignee::IsNot(agent) => view.agent != agent,
        };
        if is_expected || Instant::now() >= until {
            return Ok(view);
        }
        tokio::time::sleep(ASSIGNMENT_POLL_INTERVAL).await;
    }
}

async fn send(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    request: HttpRequest,
    Named(body): Named<SendBody>,
) -> Answer<SentView> {
    let kind = body.into_kind()?;
    if matches!(kind, WriteKind::Act(Act::Ask { .. })) && matches!(caller.who, Who::Agent { .. }) {
        return Err(Problem::refused("choices: only API keys can send choices"));
    }
    let events = EventWriter::new(&app, &caller, &request)?;
    let session = parse_session_id(&path.session)?;
    // Without an idempotency key, a retry is unsafe, so the read also checks that the session's leader responds.
    let has_key = idempotency::key_of(request.headers())?.is_some();
    if !(has_key && is_known_assignee(&app, &caller, session)) {
        let mut writer = SessionWriter::begin(&app, &caller, &path.session, &request).await?;
        if matches!(kind, WriteKind::Text { .. }) {
            Box::pin(writer.take_if_queued(None)).await?;
        }
    }
    // A different text with the same key is a different message.
    let part = format!("say {}", kind.name());
    let sent = match kind {
        WriteKind::Act(Act::Reopen { conversation }) => events.reopen(session, &part, conversation).await,
        kind => events.write(session, &part, kind).await,
    };
    sent.map(Json)
}

/// Whether this node knows the session's leader, and that the caller was assigned to the session. That proves without a
/// read that it belongs to the caller's site. The shard still checks whether the caller may write.
fn is_known_assignee(app: &App, caller: &Caller, session: SessionId) -> bool {
    let Who::Agent { agent, .. } = caller.who else { return false };
    let shard = app.cluster.router.shard_of(Target::Session(session));
    // If the shard is down, do not skip the read: it fails faster than the write would.
    app.hub.knows_assignment(session, agent)
        && app.cluster.leader_of(shard).is_some()
        && app.cluster.nodes_missing_for_quorum(shard).is_empty()
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CloseBody {
    /// The reason for closing the conversation, up to 256 bytes. Visible only to agents.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub reason: String,
    /// The sequence number (`seq`) of the latest event that you have seen. If the customer or another participant has
    /// written since, the conversation stays open, and the response is 409. A retry never closes a later conversation.
    /// Default: the latest event when the request arrives.
    pub seen: Option<u64>,
    /// The `seq` up to which you have read the messages, if that is before `seen`. Default: `seen`.
    pub read: Option<u64>,
}

/// Succeeds even if no conversation is open. Agents can close their own conversations. Supervisors and API keys can
/// close any.
async fn close(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    request: HttpRequest,
    body: Json<CloseBody>,
) -> Answer<Conversation> {
    let CloseBody { reason, seen, read } = body.into_inner();
    let mut writer = SessionWriter::begin(&app, &caller, &path.session, &request).await?;
    let read = read.or(seen).unwrap_or(writer.view.head);
    let seen = writer.take_if_queued(seen).await?;
    writer.close(reason, seen, read).await?;
    Ok(Json(conversation_for(&caller, writer.end().await)))
}

/// The agent or team to transfer to. If both are omitted, any available agent gets the conversation.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TransferBody {
    #[schema(value_type = Option<String>, example = "a17")]
    pub agent: Option<AgentId>,
    #[schema(value_type = Option<String>, example = "t2")]
    pub team: Option<TeamId>,
    /// A private note for the receiving agent. It is added before the transfer.
    #[schema(max_length = 16384)]
    pub note: Option<String>,
    /// Assign the conversation even if the agent is at capacity. Requires the supervisor role. From format version 7,
    /// every transfer does.
    #[serde(default)]
    pub force: bool,
}

/// Agents can transfer their own conversations. Supervisors and API keys can transfer any.
async fn transfer(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    request: HttpRequest,
    Named(body): Named<TransferBody>,
) -> Answer<Conversation> {
    let TransferBody { agent, team, note, force } = body;
    let mut writer = SessionWriter::begin(&app, &caller, &path.session, &request).await?;
    if force && caller.role() < AgentRole::Supervisor {
        return Err(Problem::new(actix_web::http::StatusCode::FORBIDDEN, "force: requires the supervisor role"));
    }
    writer.can_exceed_capacity = force;
    writer.transfer_to(agent, team, note).await?;
    Ok(Json(conversation_for(&caller, writer.end().await)))
}

pub fn not_assignee_error() -> Problem {
    Problem::new(actix_web::http::StatusCode::FORBIDDEN, "the open conversation is not assigned to you")
}
