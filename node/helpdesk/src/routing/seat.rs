//! Lets agents manage their own seat (status and assigned conversations) and answer offers without a socket. The desk
//! decides who gets a conversation.
//! Invariant: agents act only on their own behalf, and an API key has no seat.

use crate::conversations::writes::{ExpectedAssignee, wait_for_assignment};
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, ReqData};
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::{ask, leader_of};
use node_sockets::calls::conversation_actions;
use node_sockets::calls::meta::unexpected;
use node_sockets::calls::sessions::{Conversation, SessionPath, read_session, read_site_session};
use node_sockets::calls::shards::{call_session, call_shard, done, local_shard, read_as_leader};
use node_sockets::push::replying::{self, Replying};
use node_sockets::site::desk::{ChannelName, State};
use proto::ids::{AgentId, SessionId};
use proto::log::command::{AgentRole, Command, Target};
use proto::model::desk::SeatState;
use proto::model::ownership::OwnershipChange;
use proto::peer::{ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub fn routes() -> Vec<Route<Access>> {
    let own = Access::new(AgentRole::Agent, Scope::Nothing);
    vec![
        Route::get("/v1/me/seat", own, "me seat", "Get your status, conversations, offers and mentions", show),
        Route::put("/v1/me/seat", own, "me set-seat", "Set your status to online, busy or away", set).unaudited(),
        Route::delete("/v1/me/mentions/{session}/{seq}", own, "me dismiss", "Dismiss a mention", dismiss).unaudited(),
        Route::post(
            "/v1/conversations/{session}/accept",
            own,
            "conversations accept",
            "Accept an offered conversation",
            accept,
        )
        .unaudited(),
        Route::post(
            "/v1/conversations/{session}/decline",
            own,
            "conversations decline",
            "Decline an offered conversation",
            decline,
        )
        .unaudited(),
        Route::post(
            "/v1/conversations/{session}/take",
            own,
            "conversations take",
            "Assign a queued conversation to yourself",
            take,
        )
        .unaudited(),
        Route::put("/v1/conversations/{session}/cursor", own, "conversations read", "Set your read position", cursor)
            .unaudited(),
        Route::put(
            "/v1/conversations/{session}/typing",
            own,
            "conversations typing",
            "Set the typing indicator",
            typing,
        )
        .unaudited(),
    ]
}

/// A conversation assigned to the agent.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = OpenOfMine)]
pub struct OwnConversation {
    #[schema(value_type = String)]
    pub session: SessionId,
    pub conversation: u64,
}

/// A conversation that is offered to the agent, who can accept or decline it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = OfferOfMine)]
pub struct OwnOffer {
    #[schema(value_type = String)]
    pub session: SessionId,
    pub offer: u64,
    /// When the offer expires, in milliseconds since 1970. The conversation is then offered to another agent.
    pub until_ms: u64,
}

/// A note that mentions the agent, who has not dismissed it yet.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = MentionOfMine)]
pub struct OwnMention {
    #[schema(value_type = String)]
    pub session: SessionId,
    pub seq: u64,
}

/// An agent's own seat: state, conversations, offers and mentions.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = SeatOfMine)]
pub struct OwnSeat {
    #[schema(value_type = String, example = "a17")]
    pub agent: AgentId,
    /// Whether the agent has a console connected. Disconnected agents are not assigned conversations, regardless of
    /// their status.
    pub connected: bool,
    /// The state that the agent has set.
    pub state: State,
    pub open: Vec<OwnConversation>,
    pub offers: Vec<OwnOffer>,
    /// Notes that mention the agent, oldest first.
    pub mentions: Vec<OwnMention>,
}

/// Reads the seat at the leader of the agent's shard.
/// # Errors
/// This node does not lead that shard, or there is no such agent.
pub async fn local_seat(node: &ClusterNode, agent: AgentId) -> Result<OwnSeat, Problem> {
    let shard = local_shard(node, Target::Agent(agent), "agent")?;
    let view = read_as_leader(&shard, "agent", |state, rows| state.agent(rows, agent)).await?;
    let view = view.ok_or_else(|| Problem::not_found("no such agent"))?;
    let open = |(session, conversation)| OwnConversation { session, conversation };
    let offer = |(session, offer, until_ms)| OwnOffer { session, offer, until_ms };
    let mention = |(session, seq)| OwnMention { session, seq };
    Ok(OwnSeat {
        agent,
        connected: view.online,
        state: view.state.into(),
        open: view.open.into_iter().map(open).collect(),
        offers: view.offers.into_iter().map(offer).collect(),
        mentions: view.mentions.into_iter().map(mention).collect(),
    })
}

/// The agent who sends the request.
fn me(caller: &Caller) -> Result<AgentId, Problem> {
    match caller.who {
        Who::Agent { agent, .. } => Ok(agent),
        Who::Key { .. } => Err(Problem::new(StatusCode::FORBIDDEN, "API keys do not have a seat: sign in as an agent")),
    }
}

async fn seat_of(app: &App, agent: AgentId) -> Answer<OwnSeat> {
    let leader = leader_of(app, app.cluster.router.shard_of(Target::Agent(agent)))?;
    Ok(Json(ask(app, leader, &OwnSeatRequest { agent }).await?))
}

pub async fn call_agent(app: &App, agent: AgentId, command: Command) -> Result<(), Problem> {
    let shard = app.cluster.router.shard_of(Target::Agent(agent));
    done(call_shard(app, shard, ShardCall::Propose(command)).await).map(drop)
}

async fn show(app: Data<App>, caller: ReqData<Caller>) -> Answer<OwnSeat> {
    seat_of(&app, me(&caller)?).await
}

/// The state that an agent can set.
#[derive(Debug, Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = Said)]
pub enum RequestedState {
    Online,
    Busy,
    Away,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SeatBody {
    #[schema(inline)]
    pub state: RequestedState,
    /// True returns your open tickets to the queue, and stops assignments until you set it to false. Default: unchanged.
    pub out_of_office: Option<bool>,
}

async fn set(app: Data<App>, caller: ReqData<Caller>, body: Json<SeatBody>) -> Answer<OwnSeat> {
    let agent = me(&caller)?;
    let state = match body.state {
        RequestedState::Online => SeatState::Online,
        RequestedState::Busy => SeatState::Busy,
        RequestedState::Away => SeatState::Away,
    };
    if let Some(on) = body.out_of_office {
        let command = Command::Ownership { site: caller.site, change: OwnershipChange::OutOfOffice { agent, on } };
        super::desk::set(&app, caller.site, command, None).await?;
    }
    call_agent(&app, agent, Command::AgentState { agent, state }).await?;
    seat_of(&app, agent).await
}

#[derive(Debug, Deserialize)]
pub struct MentionPath {
    session: String,
    seq: u64,
}

/// Succeeds even if there was no such mention.
async fn dismiss(app: Data<App>, caller: ReqData<Caller>, path: Path<MentionPath>) -> Result<HttpResponse, Problem> {
    let agent = me(&caller)?;
    let session = read_site_session(&app, caller.reader(), &path.session).await?.session;
    call_agent(&app, agent, Command::DismissMention { agent, session, seq: path.seq }).await?;
    Ok(HttpResponse::NoContent().finish())
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OfferBody {
    /// Number of the offer, from `GET /v1/me/seat`.
    pub offer: u64,
}

async fn accept(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    body: Json<OfferBody>,
) -> Answer<Conversation> {
    let offer = body.offer;
    let session =
        call_desk(&app, &caller, &path, |site, agent, session| Command::Accept { site, agent, session, offer });
    wait_until_assigned(&app, &caller, session.await?).await
}

async fn decline(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    body: Json<OfferBody>,
) -> Answer<Conversation> {
    let offer = body.offer;
    let command = |site, agent, session| Command::Decline { site, agent, session, offer };
    Ok(Json(read_session(&app, caller.reader(), call_desk(&app, &caller, &path, command).await?).await?.shown))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TakeBody {
    /// Number of the conversation, from the queue.
    pub conversation: u64,
}

async fn take(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    body: Json<TakeBody>,
) -> Answer<Conversation> {
    let (agent, site) = (me(&caller)?, caller.site);
    let session = read_site_session(&app, caller.reader(), &path.session).await?.session;
    let (node, conversation) = (app.cluster.clone(), body.conversation);
    let taken = app.on_cluster_runtime(async move {
        conversation_actions::take(&node, (site, agent), (session, conversation)).await
    });
    if let Err(reply) = taken.await.unwrap_or(Err(ShardReply::Unknown)) {
        done(reply)?;
        return Err(unexpected());
    }
    Ok(Json(read_session(&app, caller.reader(), session).await?.shown))
}

/// Waits until the caller has the conversation, and returns it.
async fn wait_until_assigned(app: &App, caller: &Caller, session: SessionId) -> Answer<Conversation> {
    let agent = me(caller)?;
    let view = wait_for_assignment(app, caller.reader(), session, ExpectedAssignee::Is(agent)).await?;
    if view.agent.is_none() && view.conversation.is_some() {
        return Err(Problem::unavailable("the conversation is still being assigned to you: check again in a moment"));
    }
    Ok(Json(view.shown))
}

/// Sends a command to the site's desk, and returns the session that it is about.
async fn call_desk(
    app: &App,
    caller: &Caller,
    path: &SessionPath,
    command: impl FnOnce(proto::ids::SiteId, AgentId, SessionId) -> Command,
) -> Result<SessionId, Problem> {
    let (agent, site) = (me(caller)?, caller.site);
    let session = read_site_session(app, caller.reader(), &path.session).await?.session;
    let shard = app.cluster.router.shard_of(Target::Desk(site));
    let command = command(site, agent, session);
    done(call_shard(app, shard, ShardCall::Propose(command)).await)?;
    Ok(session)
}

/// The agent's delivery and read positions in a session.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CursorBody {
    /// The sequence number of the latest event received. Must be at least `read`.
    #[serde(default)]
    pub received: u64,
    /// The sequence number of the latest event read. The visitor sees this as a read receipt.
    #[serde(default)]
    pub read: u64,
}

/// Cursors never move backward. The response contains their current positions.
async fn cursor(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    body: Json<CursorBody>,
) -> Answer<CursorBody> {
    me(&caller)?;
    let session = read_site_session(&app, caller.reader(), &path.session).await?.session;
    let CursorBody { received, read } = body.into_inner();
    let command = Command::Cursor { session, party: caller.party(), received, read };
    match call_session(&app, session, ShardCall::Propose(command)).await? {
        ShardReply::Cursor { received, read } => Ok(Json(CursorBody { received, read })),
        _ => Err(unexpected()),
    }
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TypingBody {
    pub on: bool,
}

/// The visitor sees the typing indicator for a few seconds, unless it is renewed. In an email conversation, any agent
/// can set it, and their teammates see it.
async fn typing(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    body: Json<TypingBody>,
) -> Result<HttpResponse, Problem> {
    let agent = me(&caller)?;
    let view = read_site_session(&app, caller.reader(), &path.session).await?;
    let session = view.session;
    if view.channel == ChannelName::Email {
        replying::set(caller.site, Replying { session, agent }, body.on);
        if view.agent != Some(agent) {
            return Ok(HttpResponse::NoContent().finish());
        }
    }
    let call = ShardCall::Typing { session, party: caller.party(), on: body.on, draft: String::new() };
    call_session(&app, session, call).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Requests an agent's state, conversations, offers and mentions.
#[derive(Debug, Serialize, Deserialize)]
pub struct OwnSeatRequest {
    pub agent: AgentId,
}

impl PeerRequest for OwnSeatRequest {
    const NAME: &str = "mine";
    type Response = OwnSeat;
}
