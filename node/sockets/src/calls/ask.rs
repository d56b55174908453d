//! Sends requests to other nodes over the peer links.
//! Functions that take a `ClusterClient` are for HTTP threads. Those that take a `ClusterNode` are for the cluster's
//! runtime.

use super::client::ClusterClient;
use bytes::Bytes;
use cluster::node::ClusterNode;
use futures_util::future::join_all;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::{NodeId, ShardId};
use serde::de::DeserializeOwned;
use std::time::Duration;

/// The default timeout for a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// What a node of any release answers to a request that it does not know.
pub const UNSUPPORTED_TEXT: &str = "that node runs an older version that does not support this request: upgrade it";

/// Sends a request to one node.
/// # Errors
/// The node refuses, or does not respond.
pub async fn ask<R: PeerRequest>(client: &ClusterClient, to: NodeId, request: &R) -> Result<R::Response, Problem> {
    ask_within(client, to, request, RESPONSE_TIMEOUT).await
}

/// Like `ask`, with another timeout.
pub async fn ask_within<R: PeerRequest>(
    client: &ClusterClient,
    to: NodeId,
    request: &R,
    timeout: Duration,
) -> Result<R::Response, Problem> {
    let request = request.encode().map_err(|_| Problem::fault("failed to encode the request to the other node"))?;
    decode_response(to, &send(client, to, request, timeout).await?)
}

async fn send(client: &ClusterClient, to: NodeId, request: Vec<u8>, timeout: Duration) -> Result<Bytes, Problem> {
    let cluster = client.cluster.clone();
    let response =
        client.on_cluster_runtime(async move { cluster.request_from_node(to, request, timeout).await }).await;
    response
        .and_then(Result::ok)
        .ok_or_else(|| Problem::unavailable(format!("{to} is not responding: check that it is running, or try again")))
}

fn decode_response<T: DeserializeOwned>(from: NodeId, bytes: &[u8]) -> Result<T, Problem> {
    serde_json::from_slice::<Result<T, Problem>>(bytes).map_err(|_| {
        Problem::unavailable(format!(
            "the response from {from} could not be decoded: it may be running a different version"
        ))
    })?
}

/// Sends a request to all nodes at the same time. Nodes that do not respond are left out.
pub async fn ask_all<R: PeerRequest>(client: &ClusterClient, request: &R) -> Vec<(NodeId, R::Response)> {
    ask_nodes(client, members(&client.cluster), request, RESPONSE_TIMEOUT).await
}

/// Like `ask_all`, but it skips unreachable nodes, and waits at most `timeout` for the others.
pub async fn ask_responsive<R: PeerRequest>(
    client: &ClusterClient,
    request: &R,
    timeout: Duration,
) -> Vec<(NodeId, R::Response)> {
    ask_nodes(client, reachable_members(&client.cluster), request, timeout).await
}

async fn ask_nodes<R: PeerRequest>(
    client: &ClusterClient,
    nodes: Vec<NodeId>,
    request: &R,
    timeout: Duration,
) -> Vec<(NodeId, R::Response)> {
    let ask = |node| async move { Some((node, ask_within(client, node, request, timeout).await.ok()?)) };
    join_all(nodes.into_iter().map(ask)).await.into_iter().flatten().collect()
}

/// Sends a request to one node. Returns `None` if the node does not respond or does not support the request.
pub async fn request_from_node<R: PeerRequest>(cluster: &ClusterNode, to: NodeId, request: &R) -> Option<R::Response> {
    ask_node_within(cluster, to, request, RESPONSE_TIMEOUT).await
}

/// Like `request_from_node`, with another timeout.
pub async fn ask_node_within<R: PeerRequest>(
    cluster: &ClusterNode,
    to: NodeId,
    request: &R,
    timeout: Duration,
) -> Option<R::Response> {
    let bytes = cluster.request_from_node(to, request.encode().ok()?, timeout).await.ok()?;
    decode_response(to, &bytes).ok()
}

/// Like `request_from_node`, for the leader of a shard. Also returns `None` if the shard has no leader.
pub async fn ask_leader<R: PeerRequest>(cluster: &ClusterNode, shard: ShardId, request: &R) -> Option<R::Response> {
    request_from_node(cluster, cluster.leader_of(shard)?, request).await
}

/// Like `request_from_node`, for all nodes at the same time.
pub async fn ask_every_node<R: PeerRequest>(cluster: &ClusterNode, request: &R) -> Vec<R::Response> {
    let responses = members(cluster).into_iter().map(|node| request_from_node(cluster, node, request));
    join_all(responses).await.into_iter().flatten().collect()
}

/// Like `ask_node_within`, for all reachable nodes at the same time.
pub async fn ask_reachable<R: PeerRequest>(
    cluster: &ClusterNode,
    request: &R,
    timeout: Duration,
) -> Vec<(NodeId, R::Response)> {
    let ask = |node| async move { Some((node, ask_node_within(cluster, node, request, timeout).await?)) };
    join_all(reachable_members(cluster).into_iter().map(ask)).await.into_iter().flatten().collect()
}

/// The nodes of the cluster, as far as this node knows.
pub fn members(cluster: &ClusterNode) -> Vec<NodeId> {
    cluster.with_meta(|state| state.members().map(|(id, _)| id).collect()).unwrap_or_default()
}

fn reachable_members(cluster: &ClusterNode) -> Vec<NodeId> {
    members(cluster).into_iter().filter(|node| cluster.is_reachable(*node)).collect()
}

/// The node that leads a shard, as far as this node knows.
/// # Errors
/// The shard has no leader right now.
pub fn leader_of(client: &ClusterClient, shard: ShardId) -> Result<NodeId, Problem> {
    let leader = client.cluster.leader_of(shard);
    leader.ok_or_else(|| Problem::unavailable(format!("{shard} has no leader right now: try again in a moment")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_is_a_value_a_problem_or_undecodable() {
        let decode = |text: &str| decode_response::<u64>(NodeId(2), text.as_bytes()).map_err(|problem| problem.status);
        assert_eq!(decode(r#"{"Ok":7}"#), Ok(7));
        assert_eq!(decode(r#"{"Err":{"type":"about:blank","title":"Not Found","status":404,"detail":""}}"#), Err(404));
        assert_eq!(decode(r#"{"Ok":"seven"}"#), Err(503));
    }
}
