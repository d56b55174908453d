//! Reads a session at the leader of its shard.
//! Invariant: the result includes everything that was acknowledged before the call.

use super::client::ClusterClient;
use crate::calls::ask::{ask, leader_of};
use crate::calls::shards::{local_shard, read_as_leader};
use crate::push::Subscribers;
use crate::site::desk::ChannelName;
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::{AgentId, BotId, NodeId, SessionId, ShardId, SiteId, TeamId, VisitorId};
use proto::log::command::Target;
use proto::model::action::Whose;
use proto::model::identity::SignedIdentity;
use proto::model::reader::Reader;
use proto::model::ticket::LEFT;
use proto::peer::search::Standing;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Deref;
use utoipa::ToSchema;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum SessionState {
    /// A conversation is open and assigned to an agent.
    Open,
    /// A conversation is open and waiting for an agent.
    Waiting,
    /// A conversation is open but snoozed. It is neither assigned nor queued.
    Snoozed,
    /// No conversation is open.
    Closed,
    /// A conversation is open and handled by a bot. It is neither assigned nor queued.
    Bot,
}

impl From<Standing> for SessionState {
    fn from(standing: Standing) -> SessionState {
        match standing {
            Standing::Open => SessionState::Open,
            Standing::Waiting => SessionState::Waiting,
            Standing::Snoozed => SessionState::Snoozed,
            Standing::Closed => SessionState::Closed,
            Standing::Bot => SessionState::Bot,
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
            SessionState::Bot => Standing::Bot,
        }
    }
}

/// The delivery and read positions of the visitor or agent, as event sequence numbers.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct CursorView {
    pub received: u64,
    pub read: u64,
}

/// A fact that a page reported about its visitor.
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

/// A trigger that has sent a message to the visitor.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct PromptView {
    pub trigger: String,
    /// When the trigger last fired, in milliseconds since 1970.
    pub at_ms: u64,
    /// The number of the visit during which it fired, or 0 if the browser does not count visits.
    pub visit: u64,
}

/// An agent's invitation to chat.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct InvitationView {
    #[schema(value_type = String, example = "a17")]
    pub agent: AgentId,
    /// Number of the invitation's event.
    pub seq: u64,
    /// When the invitation expires, in milliseconds since 1970.
    pub until_ms: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ConversationBot {
    #[schema(value_type = String, example = "b17")]
    pub id: BotId,
    /// The name that the visitor sees.
    pub name: String,
}

/// A visitor's session, with its open or last conversation.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Conversation {
    #[schema(value_type = String)]
    pub session: SessionId,
    #[schema(value_type = String)]
    pub visitor: VisitorId,
    pub state: SessionState,
    /// Number of the open conversation within the session, or null if none is open.
    pub conversation: Option<u64>,
    /// Number of conversations so far.
    #[serde(default)]
    pub conversations: u64,
    /// The team that the latest conversation was queued for or assigned to, or null for any agent.
    #[serde(default)]
    #[schema(value_type = Option<String>, example = "t2")]
    pub team: Option<TeamId>,
    /// The agent assigned to the open conversation.
    #[schema(value_type = Option<String>)]
    pub agent: Option<AgentId>,
    #[schema(value_type = Option<String>)]
    pub last_agent: Option<AgentId>,
    /// The sequence number of the latest event.
    pub head: u64,
    pub labels: Vec<String>,
    /// The attributes that agents and integrations have set on the visitor and the conversation.
    pub attributes: AttributesView,
    /// The visitor's last rating.
    pub rating: Option<RatingView>,
    /// When the visitor's block ends, in milliseconds since 1970.
    pub blocked_until_ms: Option<u64>,
    /// Whether the visitor's identity is verified.
    pub identified: bool,
    /// The name of the linked customer. Omitted if it is unknown, or the same as in `attributes` or `facts`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub customer_name: Option<String>,
    /// The values that your site signed when it last verified the visitor. Omitted for other visitors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<SignedIdentity>,
    /// Whether the open or last conversation is end-to-end encrypted. Omitted if it is not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub encrypted: bool,
    /// The sessions that were merged into this one, oldest first.
    #[schema(value_type = Vec<String>)]
    pub merged: Vec<SessionId>,
    /// The session that this one was merged into, by identity verification or by a supervisor.
    #[schema(value_type = Option<String>)]
    pub merged_into: Option<SessionId>,
    /// All events up to this number were erased.
    pub erased: u64,
    /// The facts that the page reported about the visitor.
    pub facts: Vec<FactView>,
    /// The channel that the visitor uses.
    pub channel: ChannelName,
    /// Set if the visitor writes through a messaging platform.
    #[serde(default)]
    pub link: Option<ChannelLinkView>,
    /// The triggers that have sent a message to the visitor.
    pub prompts: Vec<PromptView>,
    /// The last invitation that the visitor has neither accepted nor declined. It may have expired.
    pub invitation: Option<InvitationView>,
    /// When the snooze ends, in milliseconds since 1970.
    pub snoozed_until_ms: Option<u64>,
    /// The bot that has the open conversation.
    #[serde(default)]
    pub bot: Option<ConversationBot>,
    pub visitor_cursor: CursorView,
    pub agent_cursor: CursorView,
}

/// A visitor's channel account, and the platform's limits on replies.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ChannelLinkView {
    /// The name of the channel account.
    pub account: String,
    /// The platform's id of the visitor.
    pub address: String,
    /// The subject of the next email. Null on other channels.
    pub subject: Option<String>,
    /// When the reply window closes, in milliseconds since 1970. Null if the platform has none.
    pub reply_until_ms: Option<u64>,
    /// How many messages can be sent until the visitor writes again. Null if there is no limit.
    pub messages_left: Option<u32>,
    /// Longer texts are split into several messages. Null if there is no limit.
    pub text_max: Option<usize>,
    /// The unit of `text_max`: `bytes` of UTF-8, or `utf16` code units.
    pub text_unit: String,
    /// The sequence numbers of the messages that are waiting to be sent.
    pub queued: Vec<u64>,
}

impl ChannelLinkView {
    fn of(channel: proto::model::desk::Channel, link: proto::model::channel::ChannelLink) -> Option<ChannelLinkView> {
        let spec = channels::platforms::by_name(channel.name())?.spec();
        let (reply_until_ms, messages_left) = channels::outbound::send_limits(spec, &link);
        Some(ChannelLinkView {
            account: link.account,
            address: link.to.address,
            subject: link.to.thread.lines().next().filter(|line| !line.is_empty()).map(str::to_owned),
            reply_until_ms,
            messages_left,
            text_max: Some(spec.text_max).filter(|max| *max < usize::MAX),
            text_unit: spec.text_unit.name().to_owned(),
            queued: link.queue.iter().map(|queued| queued.seq).collect(),
        })
    }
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
    /// Whether the session's actor is running. Otherwise the next call starts it.
    pub active: bool,
    /// For whom [`read_session`] has read it. Further reads for the same response use this reader.
    #[serde(skip)]
    pub reader: Reader,
    /// The fields that the site API also returns.
    #[serde(flatten)]
    pub shown: Conversation,
}

impl SessionView {
    /// Whether this is on email or a messaging channel, or a chat whose visitor has left.
    pub fn is_ticket(&self) -> bool {
        self.channel.channel().has_tickets() || self.attributes.conversation.contains_key(LEFT)
    }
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
#[expect(clippy::disallowed_methods, reason = "a node of version 6 names no reader, and checks the site itself")]
pub async fn inspect(
    node: &ClusterNode,
    SessionRequest { session, reader }: SessionRequest,
    subscribers: &Subscribers,
    is_active: impl FnOnce() -> bool,
) -> Result<SessionView, Problem> {
    let reader = reader.unwrap_or_else(|| Reader::system(None));
    let shard = local_shard(node, Target::Session(session), "session")?;
    let view = read_as_leader(&shard, "session", |state, rows| state.seen_by(reader).session(rows, session))
        .await?
        .ok_or_else(no_session)?;
    Ok(SessionView {
        shard: shard.id,
        leader: node.me,
        epoch: shard.serving().map_or(0, |epoch| epoch.0),
        site: view.site,
        open_from: view.open.map(|open| open.first_seq),
        part: view.open.map_or(0, |open| open.part),
        followed_by: subscribers.of_session(session),
        active: is_active(),
        reader,
        shown: Conversation::of(session, view),
    })
}

impl Conversation {
    /// The value of the variable `visitor.NAME`: the attribute of that name, or else the value that the page reported.
    /// Attributes hold the verified values and agents' corrections.
    pub fn visitor_value(&self, name: &str) -> Option<String> {
        let attribute = self.attributes.visitor.get(name).map(String::as_str);
        let fact = self.facts.iter().find(|fact| fact.name == name).map(|fact| fact.value.as_str());
        attribute.or(fact).map(str::to_owned)
    }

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
            customer_name: view.customer_name,
            identity: view.identity,
            encrypted: view.is_encrypted,
            merged: view.merged,
            merged_into: view.merged_into,
            erased: view.erased,
            facts: view.facts.into_iter().map(|(name, value)| FactView { name, value }).collect(),
            channel: ChannelName::of(view.channel),
            link: view.link.and_then(|link| ChannelLinkView::of(view.channel, link)),
            prompts: view.prompts.into_iter().map(prompt).collect(),
            invitation: view.invite.map(|(agent, seq, until_ms)| InvitationView { agent, seq, until_ms }),
            bot: view.bot.map(|bot| ConversationBot { id: bot.bot, name: bot.name }),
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

/// Parses a session ID from a path segment.
/// # Errors
/// 404: this is not the id of a session.
pub fn parse_session_id(session: &str) -> Result<SessionId, Problem> {
    session.parse().map_err(|_| no_session())
}

/// Reads a session at the leader of its shard, wherever that is.
/// # Errors
/// The reader sees no such session, or the shard has no leader.
pub async fn read_session(client: &ClusterClient, reader: Reader, session: SessionId) -> Result<SessionView, Problem> {
    let leader = leader_of(client, client.cluster.router.shard_of(Target::Session(session)))?;
    let view = ask(client, leader, &SessionRequest::new(reader, session)).await?;
    // A leader of version 6 ignores the reader.
    if reader.is_foreign_to(view.site) { Err(no_session()) } else { Ok(SessionView { reader, ..view }) }
}

/// The part of a path that names a session.
#[derive(Debug, Deserialize)]
pub struct SessionPath {
    pub session: String,
}

/// The session that a path names.
/// # Errors
/// The reader sees no such session, or it cannot be read.
pub async fn read_site_session(client: &ClusterClient, reader: Reader, session: &str) -> Result<SessionView, Problem> {
    read_session(client, reader, parse_session_id(session)?).await
}

/// Requests a session from the leader of its shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct SessionRequest {
    pub session: SessionId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    reader: Option<Reader>,
}

impl SessionRequest {
    pub fn new(reader: Reader, session: SessionId) -> SessionRequest {
        SessionRequest { session, reader: Some(reader) }
    }
}

impl PeerRequest for SessionRequest {
    const NAME: &str = "session";
    type Response = SessionView;
}
