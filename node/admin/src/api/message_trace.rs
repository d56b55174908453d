//! Traces one message through the cluster, using the steps that each node has recorded.
//! Invariant: the event and the cursors come from the leader's durable state. The steps are available only while they
//! are still in a node's memory.

use actix_web::web::{Data, Json, Path};
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_base::telemetry::message_trace::{Step, party_text};
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::ask_all;
use node_sockets::calls::sessions::{CursorView, parse_session_id, read_session};
use node_sockets::calls::shards::read_shard;
use node_sockets::push::Hub;
use proto::ids::{NodeId, SessionId, ShardId};
use proto::log::command::{EventBody, Role};
use proto::model::reader::Reader;
use proto::peer::{ConversationRead, Page, ShardReply};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route> {
    vec![Route::get(
        "/admin/v1/sessions/{session}/messages/{seq}/trace",
        Role::Viewer,
        "sessions trace",
        "Trace a message from acceptance to delivery and reading",
        trace,
    )]
}

/// The steps of a message, in the order in which they usually happen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum StepName {
    /// The author's node received the message.
    Accepted,
    /// The message was written to disk by a quorum and applied on the leader.
    Committed,
    /// The leader queued the message for other nodes.
    Routed,
    /// The acknowledgment was queued for the author.
    Acked,
    /// The message was queued for a recipient.
    Delivered,
    /// The recipient received the message.
    Received,
    /// The recipient read the message.
    Read,
}

/// One step of the message.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StepView {
    pub step: StepName,
    /// The node where it happened.
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    /// When it happened, in milliseconds since 1970, by that node's clock.
    pub at_ms: u64,
    /// The participant that the step refers to: `visitor`, an agent ID such as `a1`, or null.
    pub party: Option<String>,
    /// The Raft term of the leader that committed the message.
    pub term: Option<u64>,
    /// Index of the log entry; null when an earlier leader proposed it.
    pub index: Option<u64>,
    /// Number of nodes that the leader pushed the message to. The author's node receives it in the response instead.
    pub nodes: Option<u32>,
}

/// The path of one message through the cluster.
#[derive(Debug, Serialize, ToSchema)]
pub struct MessageTrace {
    #[schema(value_type = String)]
    pub session: SessionId,
    pub seq: u64,
    #[schema(value_type = String, example = "g1")]
    pub shard: ShardId,
    /// The kind of event, e.g. `message`, `assigned` or `closed`.
    pub event: String,
    /// The author of the message or action. Null for other events.
    pub from: Option<String>,
    /// When the leader proposed the event, in milliseconds since 1970. This time is stored with it.
    pub ts_ms: u64,
    pub visitor_cursor: CursorView,
    pub agent_cursor: CursorView,
    /// The recorded steps, oldest first. Each node keeps its last 65,536 steps.
    pub steps: Vec<StepView>,
}

/// Returns the steps that this node has recorded.
pub fn steps(hub: &Hub, node: NodeId, session: SessionId, seq: u64) -> Vec<StepView> {
    let view = |(at_ms, step)| {
        let blank =
            StepView { step: StepName::Accepted, node, at_ms, party: None, term: None, index: None, nodes: None };
        match step {
            Step::Accepted => blank,
            Step::Committed { epoch, index } => {
                StepView { step: StepName::Committed, term: Some(epoch), index, ..blank }
            }
            Step::Routed { nodes } => StepView { step: StepName::Routed, nodes: Some(nodes), ..blank },
            Step::Acked => StepView { step: StepName::Acked, ..blank },
            Step::Delivered { to } => StepView { step: StepName::Delivered, party: Some(party_text(to)), ..blank },
            Step::Received { by } => StepView { step: StepName::Received, party: Some(party_text(by)), ..blank },
            Step::Read { by } => StepView { step: StepName::Read, party: Some(party_text(by)), ..blank },
        }
    };
    hub.trace.of(session, seq).into_iter().map(view).collect()
}

#[expect(clippy::disallowed_methods, reason = "the operator's admin API")]
async fn trace(app: Data<App>, path: Path<(String, String)>) -> Answer<MessageTrace> {
    let session = parse_session_id(&path.0)?;
    let seq: u64 = path.1.parse().ok().filter(|seq| *seq > 0).ok_or_else(|| Problem::not_found("no such message"))?;
    let view = read_session(&app, Reader::system(None), session).await?;
    let read = ConversationRead::History { session, page: Page::After(seq - 1), limit: 1 };
    let event = match read_shard(&app.cluster, view.shard, view.reader, read).await {
        ShardReply::History { events, .. } => events.into_iter().find(|event| event.seq == seq),
        _ => {
            return Err(Problem::unavailable(format!("{} has no leader right now: try again in a moment", view.shard)));
        }
    };
    let event = event.ok_or_else(|| Problem::not_found("no such message"))?;
    let (name, from) = match &event.body {
        EventBody::Message { from, .. } => ("message", Some(party_text(*from))),
        EventBody::Encrypted(sent) => ("encrypted", Some(party_text(sent.from))),
        EventBody::Assigned { .. } => ("assigned", None),
        EventBody::Closed { .. } => ("closed", None),
        EventBody::Queued { .. } => ("queued", None),
        EventBody::BotRecord { .. } | EventBody::BotTurn(_) | EventBody::Private(_) => ("note", None),
        EventBody::Delivery(_) | EventBody::Headers(_) => ("hidden", None),
        EventBody::Gone | EventBody::Erased { .. } => ("erased", None),
        EventBody::Act { from, act, .. } => (proto::client::acts::kind(act), Some(party_text(*from))),
    };
    let responses: Vec<(NodeId, Vec<StepView>)> = ask_all(&app, &TraceRequest { session, seq }).await;
    let mut steps: Vec<StepView> = responses.into_iter().flat_map(|(_, steps)| steps).collect();
    // The author's own cursor does not show who received the message.
    steps.retain(|step| !(matches!(step.step, StepName::Received | StepName::Read) && step.party == from));
    steps.sort_by_key(|step| (step.at_ms, step.step));
    Ok(Json(MessageTrace {
        session,
        seq,
        shard: view.shard,
        event: name.into(),
        from,
        ts_ms: event.ts_ms,
        visitor_cursor: view.visitor_cursor,
        agent_cursor: view.agent_cursor,
        steps,
    }))
}

/// Requests the steps that a node has recorded for a message.
#[derive(Debug, Serialize, Deserialize)]
pub struct TraceRequest {
    pub session: SessionId,
    pub seq: u64,
}

impl PeerRequest for TraceRequest {
    const NAME: &str = "trace";
    type Response = Vec<StepView>;
}
