//! Collects the parts of a list from the leaders of all shards.
//! Invariant: no two of the responses that `ask_leaders` returns name the same shard.

use futures_util::future::try_join_all;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_services::app::App;
use node_services::automation::preview::PartialPreview;
use node_sockets::calls::ask::{ask, ask_all, leader_of};
use node_sockets::reads::inbox::{Counts, Lines, PartialInboxPage};
use node_sockets::reads::tickets::PartialTickets;
use proto::ids::{NodeId, SessionId, ShardId};
use proto::log::command::Target;
use std::collections::BTreeSet;
use std::time::Duration;

/// The time for a deposed leader that responds again to learn of its successor.
const STEP_DOWN_PAUSE: Duration = Duration::from_millis(100);

/// One node's response for the shards that it leads.
pub trait ShardResponse {
    fn shards(&self) -> &[ShardId];
}

/// Sends the request to all nodes, and skips those that do not respond.
/// # Errors
/// No node responds.
pub async fn ask_leaders<R>(app: &App, request: &R) -> Result<Vec<R::Response>, Problem>
where
    R: PeerRequest,
    R::Response: ShardResponse,
{
    let mut found = ask_all(app, request).await;
    // A response cannot be split by shard, so leaving one out also loses its node's other shards.
    if has_overlap(&found) {
        tokio::time::sleep(STEP_DOWN_PAUSE).await;
        found = ask_all(app, request).await;
    }
    if found.is_empty() {
        return Err(Problem::unavailable("the inbox is temporarily unavailable: try again"));
    }
    Ok(without_overlap(found, |shard| app.cluster.leader_of(shard)))
}

/// Sends the request once to each node that leads one of the targets. The responses may overlap in other shards.
/// # Errors
/// One of the targets has no leader that responds.
pub async fn ask_leaders_of<R>(app: &App, targets: Vec<Target>, request: &R) -> Result<Vec<R::Response>, Problem>
where
    R: PeerRequest,
    R::Response: ShardResponse,
{
    let shards: BTreeSet<ShardId> = targets.into_iter().map(|target| app.cluster.router.shard_of(target)).collect();
    let leaders: BTreeSet<NodeId> = shards.iter().map(|shard| leader_of(app, *shard)).collect::<Result<_, _>>()?;
    let found = try_join_all(leaders.into_iter().map(|leader| ask(app, leader, request))).await?;
    if shards.iter().any(|shard| !found.iter().any(|part| part.shards().contains(shard))) {
        return Err(Problem::unavailable("a shard is changing its leader: try again in a moment"));
    }
    Ok(found)
}

/// Whether any shard is missing from the responses.
pub fn is_partial<'a>(app: &App, shards: impl Iterator<Item = &'a ShardId>) -> bool {
    let shards: BTreeSet<&ShardId> = shards.collect();
    shards.len() < app.cluster.shards as usize
}

fn has_overlap<T: ShardResponse>(found: &[(NodeId, T)]) -> bool {
    let mut seen = BTreeSet::new();
    found.iter().flat_map(|(_, part)| part.shards()).any(|shard| !seen.insert(*shard))
}

/// Of two responses with the same shard, this prefers the one whose node leads all the shards that it names.
fn without_overlap<T: ShardResponse>(
    mut found: Vec<(NodeId, T)>,
    leader_of: impl Fn(ShardId) -> Option<NodeId>,
) -> Vec<T> {
    found.sort_by_cached_key(|(node, part)| part.shards().iter().any(|shard| leader_of(*shard) != Some(*node)));
    let mut seen: BTreeSet<ShardId> = BTreeSet::new();
    let mut accepted = Vec::new();
    for (_, part) in found {
        if !part.shards().iter().any(|shard| seen.contains(shard)) {
            seen.extend(part.shards().iter().copied());
            accepted.push(part);
        }
    }
    accepted
}

impl<Line> ShardResponse for PartialInboxPage<Line> {
    fn shards(&self) -> &[ShardId] {
        &self.shards
    }
}

impl ShardResponse for Lines {
    fn shards(&self) -> &[ShardId] {
        &self.shards
    }
}

impl ShardResponse for Counts {
    fn shards(&self) -> &[ShardId] {
        &self.shards
    }
}

impl ShardResponse for PartialTickets {
    fn shards(&self) -> &[ShardId] {
        &self.shards
    }
}

impl ShardResponse for PartialPreview {
    fn shards(&self) -> &[ShardId] {
        &self.shards
    }
}

/// A plain list names no shards, so its caller removes duplicates.
impl ShardResponse for Vec<SessionId> {
    fn shards(&self) -> &[ShardId] {
        &[]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(node: u32, shards: &[u32]) -> (NodeId, Lines) {
        (NodeId(node), Lines { shards: shards.iter().copied().map(ShardId).collect(), ..Lines::default() })
    }

    #[test]
    fn deposed_leaders_response_is_left_out() {
        assert!(!has_overlap(&[response(1, &[1]), response(2, &[2]), response(3, &[])]));
        let found = vec![response(1, &[1]), response(2, &[1, 2]), response(3, &[3])];
        assert!(has_overlap(&found));
        let accepted = without_overlap(found, |shard| Some(NodeId(shard.0.max(2))));
        let shards: Vec<u32> = accepted.iter().flat_map(|part| &part.shards).map(|shard| shard.0).collect();
        assert_eq!(shards, [1, 2, 3]);
    }
}
