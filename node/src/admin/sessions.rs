//! The routes to find, read and close sessions.
//! Invariant: one call for a list reads a limited number of sessions. A single session is read with everything that was acknowledged before.

use super::accounts::{LIMIT_MAX, id_of, limit};
use super::{Answer, read_meta};
use crate::api::desk::ChannelName;
use crate::calls::ask::{Ask, ask, ask_all, leader_of};
use crate::http::names::agent_filter;
use crate::http::problem::Problem;
use crate::shard_calls::Local;
use crate::startup::App;
use actix_web::web::{Data, Json, Path, Query};
use chat::SessionBrief;
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use proto::ids::{AgentId, NodeId, SessionId, ShardId, SiteId, TeamId, VisitorId};
use proto::log::command::{Command, Party, Target};
use proto::model::action::Whose;
use proto::peer::search::Standing;
use proto::peer::{ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;
use utoipa::{IntoParams, ToSchema};

/// Most sessions of a shard that one call reads.
const SCAN_MAX: usize = 2_000;
/// Sessions that are read in one go, while the shard waits.
const SLICE: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum SessionState {
    /// A conversation is open, and an agent has it.
    Open,
    /// A conversation is open, and waits for an agent.
    Waiting,
    /// A conversation is open but snoozed: no agent has it, and it is not in the queue.
    Snoozed,
    /// No conversation is open.
    Closed,
}

impl From<Standing> for SessionState {
    fn from(standing: Standing) -> SessionState {
        match standing {
            Standing::Open => SessionState::Open,
            Standing::Waiting => SessionState::Waiting,
            Standing::Snoozed => SessionState::Snoozed,
            Standing::Closed => SessionState::Closed,
        }
    }
}

impl From<SessionState> for Standing {
    fn from(state: SessionState) -> Standing {
        match state {
            SessionState::Open => Standing::Open,
            SessionState::Waiting => Standing::Waiting,
            SessionState::Snoozed => Standing::Snoozed,
            SessionState::Closed => Standing::Closed,
        }
    }
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct SessionsQuery {
    /// Return only the sessions of the site with this name.
    #[param(min_length = 1, max_length = 64, pattern = "^[A-Za-z0-9_.@-]+$", nullable = false)]
    site: Option<String>,
    #[param(inline, nullable = false)]
    state: Option<SessionState>,
    /// Return only sessions whose open or last conversation belongs to this agent.
    #[param(min_length = 1, max_length = 64, nullable = false)]
    agent: Option<String>,
    #[param(pattern = "^[0-9a-f]{32}$", nullable = false)]
    visitor: Option<String>,
    /// Return the sessions after this one: the `next` of the page before.
    #[param(pattern = "^[0-9a-f]{32}$", nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<u32>,
}

/// A search that is sent to each node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SessionsAsk {
    pub site: Option<SiteId>,
    pub state: Option<SessionState>,
    pub agent: Option<AgentId>,
    pub visitor: Option<VisitorId>,
    pub after: Option<SessionId>,
    pub limit: usize,
}

/// A session in a list.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SessionLine {
    #[schema(value_type = String)]
    pub session: SessionId,
    #[schema(value_type = String, example = "g1")]
    pub shard: ShardId,
    #[schema(value_type = String, example = "site1")]
    pub site: SiteId,
    #[schema(value_type = String)]
    pub visitor: VisitorId,
    pub state: SessionState,
    /// The agent of the open conversation, or of the last one.
    #[schema(value_type = Option<String>)]
    pub agent: Option<AgentId>,
    /// Number of the newest event.
    pub head: u64,
}

/// What one node found in the shards that it leads.
#[derive(Debug, Serialize, Deserialize)]
pub struct SessionsFound {
    shards: Vec<ShardId>,
    lines: Vec<SessionLine>,
    /// The lowest id at which the search of a shard stopped.
    next: Option<SessionId>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Sessions {
    pub sessions: Vec<SessionLine>,
    /// Send this as `after` to get the next page; null when there are no more. A page may be short or empty and still not be the last.
    #[schema(value_type = Option<String>)]
    pub next: Option<SessionId>,
    /// Shards that had no leader just now. Their sessions are missing.
    #[schema(value_type = Vec<String>)]
    pub missing: Vec<ShardId>,
}

pub async fn list(app: Data<App>, query: Query<SessionsQuery>) -> Answer<Sessions> {
    let limit = limit(query.limit)?;
    let site = match &query.site {
        None => None,
        Some(name) => {
            let found = read_meta(&app, |state| state.site_by_name(name).map(|(site, _)| site))?;
            Some(found.ok_or_else(|| Problem::not_found("no such site"))?)
        }
    };
    let asked = SessionsAsk {
        site,
        state: query.state,
        agent: agent_filter(&app, site, query.agent.as_deref())?,
        visitor: id_of("visitor", query.visitor.as_deref())?,
        after: id_of("after", query.after.as_deref())?,
        limit,
    };
    Ok(Json(found_in(&app, asked).await))
}

/// Searches all nodes that lead a shard.
pub async fn found_in(app: &App, asked: SessionsAsk) -> Sessions {
    let limit = asked.limit;
    let found: Vec<(NodeId, SessionsFound)> = ask_all(app, || Ask::Sessions(asked.clone())).await;
    let mut missing: BTreeSet<ShardId> = (1..=app.cluster.shards).map(ShardId).collect();
    let (mut sessions, mut next) = (Vec::new(), None::<SessionId>);
    for (_, found) in found {
        for shard in found.shards {
            missing.remove(&shard);
        }
        sessions.extend(found.lines);
        next = [next, found.next].into_iter().flatten().min();
    }
    // A shard whose search stopped may have more sessions with later ids, so those wait for the next page.
    sessions.retain(|line: &SessionLine| next.is_none_or(|next| line.session <= next));
    sessions.sort_by_key(|line| line.session);
    if sessions.len() > limit {
        sessions.truncate(limit);
        next = sessions.last().map(|line| line.session);
    }
    Sessions { sessions, next, missing: missing.into_iter().collect() }
}

/// Searches the shards that this node leads.
/// # Errors
/// Rows of a shard cannot be read.
pub fn find(node: &ClusterNode, ask: &SessionsAsk) -> Result<SessionsFound, Problem> {
    let mut found = SessionsFound { shards: Vec::new(), lines: Vec::new(), next: None };
    for shard in node.router.locals().into_iter().filter(|shard| shard.serving().is_some()) {
        let wanted = |brief: &SessionBrief| {
            ask.site.is_none_or(|site| brief.site == site)
                && ask.state.is_none_or(|state| SessionState::from(brief.standing) == state)
                && ask.agent.is_none_or(|agent| brief.agent == Some(agent))
                && ask.visitor.is_none_or(|visitor| brief.visitor == visitor)
        };
        let limit = ask.limit.min(LIMIT_MAX);
        let (mut lines, mut next) = (Vec::<SessionLine>::new(), ask.after);
        for _ in 0..SCAN_MAX / SLICE {
            let page = shard.peek(|state, rows| state.find_sessions(rows, next, SLICE, wanted));
            let page = page.map_err(|error| Problem::fault(format!("{}: {error}", shard.id)))?;
            lines.extend(page.sessions.iter().map(|brief| line(shard.id, brief)));
            next = page.next;
            if next.is_none() || lines.len() > limit {
                break;
            }
        }
        if lines.len() > limit {
            lines.truncate(limit);
            next = lines.last().map(|line| line.session);
        }
        found.next = [found.next, next].into_iter().flatten().min();
        found.lines.extend(lines);
        found.shards.push(shard.id);
    }
    Ok(found)
}

fn line(shard: ShardId, brief: &SessionBrief) -> SessionLine {
    let SessionBrief { session, site, visitor, head, agent, .. } = *brief;
    SessionLine { session, shard, site, visitor, state: SessionState::from(brief.standing), agent, head }
}

/// How far the visitor or the agent has received and read the session: numbers of events.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct CursorView {
    pub received: u64,
    pub read: u64,
}

/// Something that a page said about its visitor.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct FactView {
    pub name: String,
    pub value: String,
}

/// Attributes by name. Their values are text.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct AttributesView {
    pub visitor: BTreeMap<String, String>,
    /// Attributes of the open conversation, or of the last one.
    pub conversation: BTreeMap<String, String>,
}

impl AttributesView {
    fn of(attributes: Vec<(Whose, String, String)>) -> AttributesView {
        let mut view = AttributesView::default();
        for (whose, name, value) in attributes {
            match whose {
                Whose::Visitor => view.visitor.insert(name, value),
                Whose::Conversation => view.conversation.insert(name, value),
            };
        }
        view
    }
}

/// How a visitor rated a conversation.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct RatingView {
    /// Number of the conversation within its session.
    pub conversation: u64,
    /// 1 to 5; 5 is the best.
    pub score: u8,
}

/// A trigger that has written to the visitor.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct PromptView {
    pub trigger: String,
    /// When it last wrote, in milliseconds since 1970.
    pub at_ms: u64,
    /// The number of the browser's visit in which it wrote; 0 when the browser does not count visits.
    pub visit: u64,
}

/// An invitation by which an agent wrote first.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct InvitationView {
    #[schema(value_type = String, example = "a17")]
    pub agent: AgentId,
    /// Number of the invitation's event.
    pub seq: u64,
    /// Until when the visitor can accept, in milliseconds since 1970.
    pub until_ms: u64,
}

/// A visitor's session, with its open or last conversation.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Conversation {
    #[schema(value_type = String)]
    pub session: SessionId,
    #[schema(value_type = String)]
    pub visitor: VisitorId,
    pub state: SessionState,
    /// Number of the open conversation within the session; null when none is open.
    pub conversation: Option<u64>,
    /// Number of conversations so far.
    #[serde(default)]
    pub conversations: u64,
    /// The team that the last conversation waited for or was given to; null for any agent.
    #[serde(default)]
    #[schema(value_type = Option<String>, example = "t2")]
    pub team: Option<TeamId>,
    /// The agent who has the open conversation.
    #[schema(value_type = Option<String>)]
    pub agent: Option<AgentId>,
    #[schema(value_type = Option<String>)]
    pub last_agent: Option<AgentId>,
    /// Number of the newest event.
    pub head: u64,
    pub labels: Vec<String>,
    /// Attributes that people and systems have set for the visitor and the conversation.
    pub attributes: AttributesView,
    /// The visitor's last rating.
    pub rating: Option<RatingView>,
    /// Until when the visitor is blocked, in milliseconds since 1970.
    pub blocked_until_ms: Option<u64>,
    /// True when the visitor has proved who they are.
    pub identified: bool,
    /// Sessions that the visitor had before they proved who they are, oldest first.
    #[schema(value_type = Vec<String>)]
    pub merged: Vec<SessionId>,
    /// The session into which this one was merged when the visitor proved who they are.
    #[schema(value_type = Option<String>)]
    pub merged_into: Option<SessionId>,
    /// All events up to this number were erased.
    pub erased: u64,
    /// What the page said about the visitor.
    pub facts: Vec<FactView>,
    /// The channel by which the visitor writes.
    pub channel: ChannelName,
    /// Triggers that have written to the visitor.
    pub prompts: Vec<PromptView>,
    /// The last invitation that the visitor has neither accepted nor declined. It may have expired.
    pub invitation: Option<InvitationView>,
    /// Until when the conversation is snoozed, in milliseconds since 1970.
    pub snoozed_until_ms: Option<u64>,
    pub visitor_cursor: CursorView,
    pub agent_cursor: CursorView,
}

/// A session as its leader sees it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SessionView {
    #[schema(value_type = String, example = "g1")]
    pub shard: ShardId,
    #[schema(value_type = String, example = "n1")]
    pub leader: NodeId,
    pub epoch: u64,
    #[schema(value_type = String, example = "site1")]
    pub site: SiteId,
    /// The first event of the open conversation that its agent follows.
    pub open_from: Option<u64>,
    /// How often the open conversation has moved to another agent, or back to the queue.
    pub part: u64,
    /// Nodes with clients that follow the session.
    #[schema(value_type = Vec<String>)]
    pub followed_by: Vec<NodeId>,
    /// True when the session's actor is running. Otherwise the next call starts it.
    pub active: bool,
    /// What the people of the site see, too.
    #[serde(flatten)]
    pub shown: Conversation,
}

impl Deref for SessionView {
    type Target = Conversation;
    fn deref(&self) -> &Conversation {
        &self.shown
    }
}

/// Reads a session at its leader.
/// # Errors
/// This node does not lead its shard, or there is no such session.
pub async fn inspect(local: &Local, node: &Arc<ClusterNode>, session: SessionId) -> Result<SessionView, Problem> {
    let shard = led(node, Target::Session(session), "session")?;
    let view = read_led(&shard, "session", |state, rows| state.session(rows, session)).await?.ok_or_else(no_session)?;
    Ok(SessionView {
        shard: shard.id,
        leader: node.me,
        epoch: shard.serving().map_or(0, |epoch| epoch.0),
        site: view.site,
        open_from: view.open.map(|open| open.first_seq),
        part: view.open.map_or(0, |open| open.part),
        followed_by: local.subscribers.of_session(session),
        active: local.sessions.is_active(session),
        shown: Conversation::of(session, view),
    })
}

impl Conversation {
    fn of(session: SessionId, view: chat::SessionView) -> Conversation {
        let cursor = |view: chat::CursorView| CursorView { received: view.received, read: view.read };
        let prompt = |(trigger, at_ms, visit)| PromptView { trigger, at_ms, visit };
        Conversation {
            session,
            visitor: view.visitor,
            state: SessionState::from(view.standing),
            conversation: view.open.map(|open| open.number),
            conversations: view.conversations,
            team: view.team.filter(|team| team.0 > 0),
            agent: view.open.and_then(|open| open.agent),
            last_agent: view.last_agent,
            head: view.head,
            snoozed_until_ms: view.open.and_then(|open| open.snoozed).map(|(_, until_ms)| until_ms),
            labels: view.labels,
            attributes: AttributesView::of(view.attributes),
            rating: view.rating.map(|(conversation, score)| RatingView { conversation, score }),
            blocked_until_ms: view.blocked_ms,
            identified: view.is_identified,
            merged: view.merged,
            merged_into: view.merged_into,
            erased: view.erased,
            facts: view.facts.into_iter().map(|(name, value)| FactView { name, value }).collect(),
            channel: ChannelName::of(view.channel),
            prompts: view.prompts.into_iter().map(prompt).collect(),
            invitation: view.invite.map(|(agent, seq, until_ms)| InvitationView { agent, seq, until_ms }),
            visitor_cursor: cursor(view.visitor_cursor),
            agent_cursor: cursor(view.agent_cursor),
        }
    }
}

fn no_session() -> Problem {
    Problem::not_found("no such session")
}

pub fn closed() -> Problem {
    Problem::refused("no conversation is open")
}

/// The shard of a session, agent or desk, if this node leads it. `kind` names it in the refusal.
/// # Errors
/// This node does not lead it.
pub fn led(node: &ClusterNode, target: Target, kind: &str) -> Result<Arc<Shard>, Problem> {
    let shard = node.router.local(node.router.shard_of(target));
    shard.ok_or_else(|| Problem::unavailable(format!("that node no longer leads the shard of this {kind}: try again")))
}

/// Reads a shard's state with everything that was acknowledged before.
/// # Errors
/// This node no longer leads the shard, or the rows cannot be read.
pub async fn read_led<T>(
    shard: &Shard,
    kind: &str,
    read: impl FnOnce(&mut chat::Shard, &dyn chat::Rows) -> Result<T, chat::ApplyError>,
) -> Result<T, Problem> {
    let read = shard.read(read).await;
    let read = read
        .map_err(|_| Problem::unavailable(format!("that node no longer leads the shard of this {kind}: try again")))?;
    read.map_err(|error| Problem::fault(format!("{}: {error}", shard.id)))
}

/// The session that a path names.
/// # Errors
/// 404: this is not the id of a session.
pub fn known(session: &str) -> Result<SessionId, Problem> {
    session.parse().map_err(|_| no_session())
}

/// Reads a session at the leader of its shard, wherever that is.
/// # Errors
/// There is no such session, or the shard has no leader.
pub async fn of(app: &App, session: SessionId) -> Result<SessionView, Problem> {
    let leader = leader_of(app, app.cluster.router.shard_of(Target::Session(session)))?;
    ask(app, leader, &Ask::Session { session }).await
}

pub async fn one(app: Data<App>, session: Path<String>) -> Answer<SessionView> {
    Ok(Json(of(&app, known(&session)?).await?))
}

/// Closes the open conversation in the name of the system. Succeeds also when none is open.
pub async fn close(app: Data<App>, session: Path<String>) -> Answer<SessionView> {
    let session = known(&session)?;
    let view = of(&app, session).await?;
    change(&app, session, Command::CloseSeen { session, by: Party::System, seen: view.head, reason: String::new() })
        .await
}

/// Carries out a command of a session, and returns the session afterwards.
/// # Errors
/// The rules forbid it, or the shard has no leader.
pub async fn change(app: &App, session: SessionId, command: Command) -> Answer<SessionView> {
    let shard = app.cluster.router.shard_of(Target::Session(session));
    crate::api::done(call_shard(app, shard, ShardCall::Propose(command)).await)?;
    Ok(Json(of(app, session).await?))
}

/// Sends a call to the leader of a shard, wherever that is.
pub async fn call_shard(app: &App, shard: ShardId, call: ShardCall) -> ShardReply {
    let router = app.cluster.router.clone();
    app.on_raft(async move { router.call(shard, call).await }).await.unwrap_or(ShardReply::Unknown)
}
