//! Reads a shard's report statistics at its leader. The caller sums the results of several shards.
//! Invariant: a response has a size limit, comes from the leader, and reflects every write that was acknowledged
//! before.

use super::inbox::{InboxRequest, LINES_MAX, PartialInboxPage, Place, peek};
use crate::calls::shards::unreadable;
use chat::PastPosition;
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::{SessionId, ShardId, SiteId};
use proto::log::command::Target;
use proto::model::reader::Reader;
use proto::peer::ShardReply;
use proto::peer::drilldown::DrilldownFilter;
use proto::peer::report::{ConversationSummary, ConversationTimes, ReportRequest};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The maximum number of rollups per response. Reading them takes a few milliseconds.
const ROLLUPS_MAX: usize = 2_000;
/// The maximum number of periods that one call may request.
pub const TIME_RANGES_MAX: usize = 1_000;

/// With `by_quarters`, the request counts time in quarter hours instead of hours.
pub async fn report(shard: &Arc<Shard>, request: &ReportRequest, by_quarters: bool) -> ShardReply {
    if request.starts.len() > TIME_RANGES_MAX || !request.starts.is_sorted() {
        return ShardReply::Unknown;
    }
    let read = shard.read_detached(
        |state| state.report_reader(request),
        |reader, rows| match by_quarters {
            true => reader.by_quarter_hour(rows, ROLLUPS_MAX),
            false => reader.by_hour(rows, ROLLUPS_MAX),
        },
    );
    match read.await {
        Ok(Ok(page)) => ShardReply::Report(page),
        Ok(Err(error)) => shard.halt(&error.to_string()),
        Err(not_leader) => not_leader,
    }
}

/// Requests one shard's page of the conversations that a figure counts.
#[derive(Debug, Serialize, Deserialize)]
pub struct DrilldownRequest {
    pub shard: ShardId,
    pub filter: DrilldownFilter,
    pub after: Option<Place>,
    pub limit: usize,
}

/// What a session added to a figure, and when, in milliseconds since 1970.
#[derive(Debug, Serialize, Deserialize)]
pub struct Counted {
    pub session: SessionId,
    pub at_ms: u64,
    pub count: u64,
}

impl PeerRequest for DrilldownRequest {
    const NAME: &str = "report_drilldown";
    type Response = PartialInboxPage<Counted>;
}

/// Reads the page at the shard's leader.
/// # Errors
/// This node does not lead the shard, or rows cannot be read.
pub async fn drilldown(node: &ClusterNode, request: DrilldownRequest) -> Result<PartialInboxPage<Counted>, Problem> {
    let shard = node.router.local(request.shard).ok_or_else(not_leader)?;
    let (after, limit) = (request.after.map(|Place(after)| after), request.limit.clamp(1, LINES_MAX));
    let read = shard
        .read_detached(|state| state.drilldown_reader(&request.filter), |reader, rows| reader.page(rows, after, limit));
    let page = read.await.map_err(|_| not_leader())?.map_err(|error| unreadable(&shard, &error))?;
    let lines =
        page.counts.into_iter().map(|(at, count)| (Place(at), Counted { session: at.session, at_ms: !at.ms, count }));
    Ok(PartialInboxPage {
        shards: vec![shard.id],
        lines: lines.collect(),
        next: page.next.map(Place),
        open: 0,
        unread: None,
        earlier: Vec::new(),
    })
}

/// Asks the shard of these sessions which counts belong to erased conversations. The shard that has a count may not
/// know, because a team's counts are in the shard of the desk.
#[derive(Debug, Serialize, Deserialize)]
pub struct ErasedCountsRequest {
    pub shard: ShardId,
    /// Each session with the time of its count.
    pub counts: Vec<(SessionId, u64)>,
}

impl PeerRequest for ErasedCountsRequest {
    const NAME: &str = "erased_counts";
    type Response = Vec<(SessionId, u64)>;
}

/// # Errors
/// This node does not lead the shard, or rows cannot be read.
pub async fn erased_counts(node: &ClusterNode, request: ErasedCountsRequest) -> Result<Vec<(SessionId, u64)>, Problem> {
    let shard = node.router.local(request.shard).ok_or_else(not_leader)?;
    let read = shard.read(|state, rows| {
        let mut erased = Vec::new();
        for (session, at_ms) in request.counts.into_iter().take(LINES_MAX) {
            if state.is_erased_at(rows, session, at_ms)? {
                erased.push((session, at_ms));
            }
        }
        Ok(erased)
    });
    read.await.map_err(|_| not_leader())?.map_err(|error| unreadable(&shard, &error))
}

fn not_leader() -> Problem {
    Problem::unavailable("that node no longer leads the shard: try again")
}

/// Sessions, and the times of their last conversations if those are known.
pub type SessionTimes = Vec<(SessionId, Option<ConversationTimes>)>;

/// The times of those sessions whose shards this node leads.
/// # Errors
/// Rows cannot be read.
pub fn local_times(node: &ClusterNode, reader: Reader, sessions: &[SessionId]) -> Result<SessionTimes, Problem> {
    let mut found = Vec::new();
    for shard in node.router.led() {
        for session in sessions.iter().filter(|session| node.router.shard_of(Target::Session(**session)) == shard.id) {
            let times = shard.peek(|state, rows| state.conversation_times(rows, reader, *session));
            found.push((*session, times.map_err(|error| unreadable(&shard, &error))?));
        }
    }
    Ok(found)
}

/// Requests the times of these sessions' last conversations, in the shards that a node leads.
#[derive(Debug, Serialize, Deserialize)]
pub struct ConversationTimesRequest {
    #[serde(flatten)]
    pub reader: Reader,
    pub sessions: Vec<SessionId>,
}

impl PeerRequest for ConversationTimesRequest {
    const NAME: &str = "conversation_times";
    type Response = SessionTimes;
}

/// Requests one shard's page of the conversations that the inbox no longer lists. Version 7.
#[derive(Debug, Serialize, Deserialize)]
pub struct PastConversationsRequest {
    pub shard: ShardId,
    /// The filters and the size of the page.
    pub list: InboxRequest,
    pub after: Option<PastPosition>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct PastConversationsPage {
    /// Newest first.
    pub conversations: Vec<ConversationSummary>,
    /// `None` on the last page.
    pub next: Option<PastPosition>,
}

impl PeerRequest for PastConversationsRequest {
    const NAME: &str = "past_conversations";
    type Response = PastConversationsPage;
}

/// Reads the page, and loads each session once. It may wait for the disk.
/// # Errors
/// This node does not lead the shard, or rows cannot be read.
pub fn past_conversations(
    node: &ClusterNode,
    request: &PastConversationsRequest,
) -> Result<PastConversationsPage, Problem> {
    let shard = led_shard(node, request.shard)?;
    let (_, Some(filter)) = request.list.filters() else { return Ok(PastConversationsPage::default()) };
    let (reader, rows) = shard.detach(|state| state.past_conversation_reader(filter.reader.site()));
    let page = reader.page(&rows, &filter, request.after, request.list.limit.clamp(1, LINES_MAX));
    let (found, next) = page.map_err(|error| unreadable(&shard, &error))?;
    let mut conversations = Vec::new();
    for past in &found {
        conversations.extend(peek(&shard, |state, rows| state.describe_past_conversation(rows, past))?);
    }
    Ok(PastConversationsPage { conversations, next })
}

/// Asks a site's desk for the ticket numbers of these conversations, each given with its session. Version 7.
#[derive(Debug, Serialize, Deserialize)]
pub struct ConversationNumbersRequest {
    pub site: SiteId,
    pub conversations: Vec<(SessionId, u64)>,
}

impl PeerRequest for ConversationNumbersRequest {
    const NAME: &str = "conversation_numbers";
    /// In the order of the request.
    type Response = Vec<Option<u64>>;
}

/// # Errors
/// This node does not lead the desk's shard, or rows cannot be read.
pub fn conversation_numbers(
    node: &ClusterNode,
    request: &ConversationNumbersRequest,
) -> Result<Vec<Option<u64>>, Problem> {
    let shard = led_shard(node, node.router.shard_of(Target::Desk(request.site)))?;
    let number = |&(session, conversation): &(SessionId, u64)| {
        peek(&shard, |state, rows| state.number_of(rows, request.site, session, conversation))
    };
    request.conversations.iter().take(LINES_MAX).map(number).collect()
}

fn led_shard(node: &ClusterNode, id: ShardId) -> Result<Arc<Shard>, Problem> {
    node.router.led().find(|shard| shard.id == id).ok_or_else(not_leader)
}
