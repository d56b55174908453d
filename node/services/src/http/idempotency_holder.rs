//! Identifies the request that holds an idempotency key, and releases the key when its process has stopped.
//! Invariant: a key is never released while a node that responds has recent data from the process that holds it.

use crate::app::App;
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_sockets::calls::ask::{ask_responsive, members};
use node_sockets::calls::meta::{propose, read_meta};
use proto::ids::NodeId;
use proto::log::command::{MetaCommand, TokenHash};
use serde::{Deserialize, Serialize};
use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;
use std::time::Duration;

/// An unreachable node may only be paused, so its requests keep their keys until it has been silent for this long.
const SILENCE_MAX: Duration = Duration::from_secs(10);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A random number that distinguishes this process from the node's earlier ones.
static PROCESS: LazyLock<u32> = LazyLock::new(|| RandomState::new().hash_one(0_u8) as u32);

/// Asks whether a process may still be running. Its own node knows, and another checks how long that node is silent.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessRequest {
    node: NodeId,
    process: u32,
}

impl PeerRequest for ProcessRequest {
    const NAME: &str = "process";
    type Response = bool;
}

impl ProcessRequest {
    pub fn may_be_running(&self, local: &ClusterNode) -> bool {
        if self.node == local.me { self.process == *PROCESS } else { may_be_paused(local.silent_for(self.node)) }
    }

    fn of(holder: u128) -> ProcessRequest {
        ProcessRequest { node: NodeId((holder >> 96) as u32), process: (holder >> 64) as u32 }
    }
}

/// A holder consists of 32 bits for the node, 32 for the process, and 64 random ones for the request.
pub(super) fn generate(node: NodeId) -> Result<u128, Problem> {
    let mut random = [0; 8];
    getrandom::fill(&mut random).map_err(|_| Problem::fault("failed to generate random bytes"))?;
    Ok((u128::from(node.0) << 96) | (u128::from(*PROCESS) << 64) | u128::from(u64::from_le_bytes(random)))
}

/// Releases the key if the process that holds it has stopped, and returns whether it did.
pub(super) async fn release_if_stopped(app: &App, key: TokenHash) -> Result<bool, Problem> {
    let Some(holder) = read_meta(app, |state| state.idempotency_holder(&key))? else { return Ok(false) };
    let request = ProcessRequest::of(holder);
    // The holders of earlier releases are entirely random, and only expire.
    if !members(&app.cluster).contains(&request.node) {
        return Ok(false);
    }
    let responses = ask_responsive(app, &request, RESPONSE_TIMEOUT).await;
    if !has_stopped(request.node, &responses) {
        return Ok(false);
    }
    // This changes nothing if another retry has taken the key in the meantime.
    propose(app, MetaCommand::EndIdempotent { key, holder, answer: None }).await?;
    Ok(true)
}

fn may_be_paused(silence: Option<Duration>) -> bool {
    silence.is_none_or(|silence| silence < SILENCE_MAX)
}

fn has_stopped(node: NodeId, responses: &[(NodeId, bool)]) -> bool {
    match responses.iter().find(|(from, _)| *from == node) {
        Some((_, is_running)) => !is_running,
        None => !responses.is_empty() && responses.iter().all(|(_, may_be_running)| !may_be_running),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holder_names_its_node_and_process() {
        let holders = [(); 2].map(|()| generate(NodeId(7)).unwrap());
        assert_ne!(holders[0], holders[1]);
        assert_eq!(ProcessRequest::of(holders[0]), ProcessRequest { node: NodeId(7), process: *PROCESS });
    }

    #[test]
    fn key_is_released_after_a_restart_or_when_no_node_reaches_its_holder() {
        let [holder, second, third] = [1, 2, 3].map(NodeId);
        assert!(has_stopped(holder, &[(holder, false), (second, true)]), "the node has restarted");
        assert!(!has_stopped(holder, &[(holder, true), (second, false)]), "the request is slow");
        let silent_for = |silence| [second, third].map(|node| (node, may_be_paused(silence)));
        assert!(has_stopped(holder, &silent_for(Some(SILENCE_MAX))));
        assert!(!has_stopped(holder, &silent_for(Some(SILENCE_MAX / 2))), "the node may be paused");
        assert!(!has_stopped(holder, &silent_for(None)), "the silence is unknown");
        assert!(!has_stopped(holder, &[(second, false), (third, true)]), "only one link is broken");
        assert!(!has_stopped(holder, &[]));
    }
}
