//! What people and other systems do in a site's conversations over HTTP. The rules of `chat` decide whether they may.
//! Invariant: under one `Idempotency-Key` something is done once, even if its answer was lost.

use super::send_body::NoteBody;
pub use super::send_body::{SendBody, WriteKind};
use crate::content::labels;
use crate::names::Named;
use actix_web::HttpRequest;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, ReqData};
use cluster::node::UPGRADE_PENDING_TEXT;
use node_base::http::problem::Problem;
use node_base::shedding::message_size;
use node_base::util::secrets::{self, mint_plain_token};
use node_services::app::App;
use node_services::auth::access::{Caller, Who};
use node_services::http::extractors::Answer;
use node_services::http::idempotency;
use node_sockets::calls::conversation_actions::{self, Actor, Recipient};
use node_sockets::calls::meta::read_meta;
use node_sockets::calls::sessions::{Conversation, SessionPath, SessionView, closed, of, own};
use node_sockets::calls::shards::{call_session, done};
use proto::ids::{AgentId, SessionId, TeamId};
use proto::log::command::{AgentRole, Command, Party};
use proto::model::action::Act;
use proto::model::end_to_end::END_TO_END_SINCE;
use proto::peer::{ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};
use utoipa::ToSchema;

/// Longest time that an answer waits for its change to show.
const ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(3);
const ASSIGNMENT_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The version that lets agents open a visitor's first conversation.
const FIRST_BY_AGENT_SINCE: u16 = 3;

/// The device name of this API's sends.
const DEVICE: &str = "rest";

/// The position of the new event in its session.
#[derive(Debug, Serialize, ToSchema)]
pub struct SentView {
    pub seq: u64,
    /// When it was stored, in milliseconds since 1970.
    pub ts: u64,
    /// Whether this request is a duplicate of one that was already stored.
    pub dup: bool,
    /// The stored text, if a message filter changed it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
}

/// What a caller does in one session under one key. Each part is done once, however often the whole is repeated.
pub struct SessionWriter<'a> {
    app: &'a Data<App>,
    caller: &'a Caller,
    key: String,
    pub view: SessionView,
    /// The newest event that was written under this key. It is the same when the request is repeated.
    said: Option<u64>,
    /// Who has the conversation after the change.
    becomes: Option<Holder>,
    /// Whether a transfer may exceed the agent's capacity.
    may_overfill: bool,
}

impl<'a> SessionWriter<'a> {
    /// Reads the key and the session.
    /// # Errors
    /// The session does not belong to the site, or cannot be read now.
    pub async fn begin(
        app: &'a Data<App>,
        caller: &'a Caller,
        session: &str,
        request: &HttpRequest,
    ) -> Result<SessionWriter<'a>, Problem> {
        let key = idempotency::key_of(request.headers())?.map(str::to_owned);
        let drawn = || mint_plain_token("").map_err(|_| Problem::fault("failed to generate random bytes"));
        let key = key.map_or_else(|| drawn().map(|token| token.expose().to_owned()), Ok)?;
        let view = own(app, caller.site, session).await?;
        Ok(SessionWriter { app, caller, key, view, said: None, becomes: None, may_overfill: false })
    }

    /// The session after the change. If it cannot be read, returns it as it was before, because the change itself is done.
    pub async fn end(self) -> Conversation {
        let session = self.view.session;
        let now = match self.becomes {
            Some(becomes) => wait_for_assignment(self.app, session, becomes).await,
            None => of(self.app, session).await,
        };
        now.unwrap_or(self.view).shown
    }

    /// The newest event that the caller knows: the last one that was written under this key, or else the newest when the request began.
    pub fn seen(&self) -> u64 {
        self.said.unwrap_or(self.view.head)
    }

    /// The id by which a part is recognised when it is repeated.
    fn cid(&self, part: &str) -> String {
        hex::encode(secrets::hash_token(&format!("{part}\n{}\n{}", hex::encode(self.caller.hash), self.key)))
    }

    /// Sends a message or another act in the caller's name.
    /// # Errors
    /// The rules forbid it.
    pub async fn write_event(&mut self, part: &str, what: WriteKind) -> Result<SentView, Problem> {
        let (from, n, session, cid) = (self.caller.party(), 0, self.view.session, self.cid(part).into());
        let device = match &self.caller.who {
            Who::Agent { .. } => DEVICE.into(),
            // Each key has a device of its own.
            Who::Key { .. } => format!("{DEVICE}:{}", hex::encode(&self.caller.hash[..8])).into(),
        };
        let command = match what {
            WriteKind::Act(Act::Label { label, on }) => {
                let label = labels::canonical_label(self.app, self.caller.site, label).await;
                let (site, act) = (Some(self.caller.site), Act::Label { label, on });
                Command::Act { session, site, from, device, n, cid, act }
            }
            WriteKind::Text { text, reply_to, attachments } => {
                Command::Send { session, from, device, n, cid, text: text.into(), reply_to, attachments }
            }
            WriteKind::Encrypted(_) if self.app.cluster.version() < END_TO_END_SINCE => {
                return Err(Problem::refused(UPGRADE_PENDING_TEXT));
            }
            WriteKind::Encrypted(content) => {
                Command::SendEncrypted { session, site: self.caller.site, from, device, n, cid, content }
            }
            WriteKind::NoteWithFiles(NoteBody { text, attachments, mentions }) => {
                let site = self.caller.site;
                Command::NoteWithFiles { session, site, from, device, cid, text, mentions, attachments }
            }
            WriteKind::Act(act @ Act::Reopen { .. }) if self.wakes_for_colleague() => {
                Command::Act { session, site: Some(self.caller.site), from: Party::System, device, n, cid, act }
            }
            WriteKind::Act(act) => Command::Act { session, site: Some(self.caller.site), from, device, n, cid, act },
        };
        let (command, is_too_large) = message_size::limit(command);
        let explain = |problem: Problem| match problem.status {
            422 if is_too_large => Problem::new(StatusCode::PAYLOAD_TOO_LARGE, message_size::error_text()),
            _ => problem,
        };
        let sent = match call_session(self.app, session, ShardCall::Propose(command)).await.map_err(explain)? {
            ShardReply::Sent { seq, ts_ms, dup } => SentView { seq, ts: ts_ms, dup, text: None },
            ShardReply::Rewritten { seq, ts_ms, dup, text } => SentView { seq, ts: ts_ms, dup, text: Some(text) },
            _ => return Err(node_sockets::calls::meta::unexpected()),
        };
        self.said = self.said.max(Some(sent.seq));
        // The leader does not push the event to the node that sent it, so this node tells its own sockets.
        self.app.hub.heard(session, sent.seq);
        Ok(sent)
    }

    /// Whether the caller may wake the conversation although a colleague has snoozed it.
    fn wakes_for_colleague(&self) -> bool {
        let is_own = self.view.last_agent.map(Party::Agent) == Some(self.caller.party());
        self.view.snoozed_until_ms.is_some() && !is_own && self.caller.role() >= AgentRole::Supervisor
    }

    fn is_own(&self) -> bool {
        self.view.agent.map(Party::Agent) == Some(self.caller.party())
    }

    /// Closes the conversation that was open at event `seen`, never a later one. Succeeds also when none is open.
    /// # Errors
    /// The conversation belongs to somebody else.
    pub async fn close(&self, reason: String, seen: u64) -> Result<(), Problem> {
        let may_all = self.caller.role() >= AgentRole::Supervisor;
        let by = conversation_actions::closed_by(self.caller.party(), self.view.agent, may_all);
        let close = Command::CloseSeen { session: self.view.session, by, seen, reason };
        call_session(self.app, self.view.session, ShardCall::Propose(close)).await.map(drop)
    }

    /// Gives the open conversation to an agent, a team, or any free agent. `note` is written first, so that the next agent finds it.
    /// # Errors
    /// The conversation belongs to somebody else, there is no such agent, or they are not online.
    pub async fn transfer_to(
        &mut self,
        to: Option<AgentId>,
        team: Option<TeamId>,
        note: Option<String>,
    ) -> Result<(), Problem> {
        let (session, site, holder) = (self.view.session, self.caller.site, self.view.agent);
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
            return Err(Problem::not_found("no such agent"));
        }
        let may_all = self.caller.role() >= AgentRole::Supervisor;
        if to.is_some() && to == holder {
            // This is a repetition, perhaps by the agent who had the conversation before.
            return Ok(());
        }
        if !may_all && !self.is_own() {
            return Err(not_assignee_error());
        }
        if to.is_none() && holder.is_none() && self.view.bot.is_none() {
            return Err(Problem::refused("the conversation is not assigned: it is queued or snoozed"));
        }
        if let Some(text) = note {
            self.write_event("note", WriteKind::Act(Act::Note { text, mentions: Vec::new() })).await?;
        }
        let agent = if let Party::Agent(agent) = self.caller.party() { Some(agent) } else { None };
        let (actor, seen) =
            (Actor { site, agent, may_all, may_overfill: self.may_overfill }, self.seen().max(self.view.head));
        let (node, hub) = (self.app.cluster.clone(), self.app.hub.clone());
        let given = self.app.on_raft(async move {
            conversation_actions::transfer((&node, &hub), actor, session, recipient, seen).await
        });
        if let Err(reply) = given.await.unwrap_or(Err(ShardReply::Unknown)) {
            done(reply)?;
            return Err(node_sockets::calls::meta::unexpected());
        }
        self.becomes = to.map(Holder::Is).or(holder.map(|holder| Holder::IsNot(Some(holder))));
        Ok(())
    }
}

/// Who should have the conversation after a change. The desk tells the session by a mail, which takes a moment.
#[derive(Debug, Clone, Copy)]
pub enum Holder {
    Is(AgentId),
    IsNot(Option<AgentId>),
}

/// Waits until the conversation has that holder, and returns the session. After `ASSIGNMENT_TIMEOUT`, returns it as it is.
/// # Errors
/// The session cannot be read.
pub async fn wait_for_assignment(app: &App, session: SessionId, becomes: Holder) -> Result<SessionView, Problem> {
    let until = Instant::now() + ASSIGNMENT_TIMEOUT;
    loop {
        let view = of(app, session).await?;
        let is_so = match becomes {
            Holder::Is(agent) => view.agent == Some(agent),
            Holder::IsNot(agent) => view.agent != agent,
        };
        if is_so || Instant::now() >= until {
            return Ok(view);
        }
        tokio::time::sleep(ASSIGNMENT_POLL_INTERVAL).await;
    }
}

pub async fn send(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    request: HttpRequest,
    Named(body): Named<SendBody>,
) -> Answer<SentView> {
    let what = body.what()?;
    if matches!(what, WriteKind::Act(Act::Ask { .. })) && matches!(caller.who, Who::Agent { .. }) {
        return Err(Problem::refused("choices: only API keys can send choices"));
    }
    if matches!(what, WriteKind::Act(Act::Reopen { conversation: 0 })) && app.cluster.version() < FIRST_BY_AGENT_SINCE {
        return Err(Problem::refused(UPGRADE_PENDING_TEXT));
    }
    let mut deeds = SessionWriter::begin(&app, &caller, &path.session, &request).await?;
    // Under the same key, another text is another message.
    let part = format!("say {}", what.name());
    Ok(Json(deeds.write_event(&part, what).await?))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CloseBody {
    /// The reason for closing the conversation, up to 256 bytes. Visible only to agents.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub reason: String,
    /// The sequence number (`seq`) of the latest event that you have seen. It prevents a retried request from closing a
    /// later conversation. If omitted, the currently open conversation is closed.
    pub seen: Option<u64>,
}

/// Succeeds also when no conversation is open. Agents close their own conversations; supervisors and keys also close those of others.
pub async fn close(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    request: HttpRequest,
    body: Json<CloseBody>,
) -> Answer<Conversation> {
    let CloseBody { reason, seen } = body.into_inner();
    let deeds = SessionWriter::begin(&app, &caller, &path.session, &request).await?;
    deeds.close(reason, seen.unwrap_or(deeds.view.head)).await?;
    Ok(Json(deeds.end().await))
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
    /// Assign the conversation even if the agent is at capacity. Requires the supervisor role.
    #[serde(default)]
    pub force: bool,
}

/// Agents give away their own conversations; supervisors and keys also those of others.
pub async fn transfer(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    request: HttpRequest,
    Named(body): Named<TransferBody>,
) -> Answer<Conversation> {
    let TransferBody { agent, team, note, force } = body;
    let mut deeds = SessionWriter::begin(&app, &caller, &path.session, &request).await?;
    if force && caller.role() < AgentRole::Supervisor {
        return Err(Problem::new(actix_web::http::StatusCode::FORBIDDEN, "force: requires the supervisor role"));
    }
    deeds.may_overfill = force;
    deeds.transfer_to(agent, team, note).await?;
    Ok(Json(deeds.end().await))
}

pub fn not_assignee_error() -> Problem {
    Problem::new(actix_web::http::StatusCode::FORBIDDEN, "the open conversation is not assigned to you")
}
