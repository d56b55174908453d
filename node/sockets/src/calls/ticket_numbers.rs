//! Reads ticket numbers from a site's desk, for texts, webhooks and exports.
//! A conversation is numbered when its mail reaches the desk, which is shortly after its first message.

use super::ask::ask_leader;
use super::client::ClusterClient;
use crate::reads::tickets::TicketsRequest;
use chat::LatestConversation;
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use proto::ids::{SessionId, SiteId};
use proto::log::command::Target;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long after an event the number of its conversation may still be on its way, in milliseconds.
const ARRIVAL_MS: u64 = 10_000;
/// How often the desk is asked for such a number, and the pause in between.
const TRIES_MAX: u32 = 20;
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The newest number of each session, by its session and conversation.
pub type Numbers = BTreeMap<(SessionId, u64), u64>;

/// A conversation whose number is wanted.
#[derive(Debug, Clone, Copy)]
pub struct Wanted {
    pub latest: LatestConversation,
    /// The age of the event for which it is wanted.
    pub age_ms: u64,
}

impl Wanted {
    pub fn number(&self, numbers: &Numbers) -> Option<u64> {
        numbers.get(&(self.latest.session, self.latest.conversation)).copied()
    }

    /// Whether the number is missing, but may still arrive.
    pub fn is_pending(&self, numbers: &Numbers) -> bool {
        self.latest.expects_number && self.age_ms < ARRIVAL_MS && self.number(numbers).is_none()
    }
}

/// Call this on the cluster's runtime. `None`: the desk did not respond.
pub async fn read(node: &ClusterNode, site: SiteId, sessions: Vec<SessionId>) -> Option<Numbers> {
    let desk = node.router.shard_of(Target::Desk(site));
    let found = ask_leader(node, desk, &TicketsRequest { reader: site.into(), sessions, number: None }).await?;
    let numbers = found.numbers.iter().map(|&(session, conversation, number)| ((session, conversation), number));
    found.shards.contains(&desk).then(|| numbers.collect())
}

/// Like [`read`], for HTTP threads.
/// # Errors
/// The desk did not respond.
pub async fn read_for_route(
    client: &ClusterClient,
    site: SiteId,
    sessions: Vec<SessionId>,
) -> Result<Numbers, Problem> {
    let node = client.cluster.clone();
    let numbers = client.on_cluster_runtime(async move { read(&node, site, sessions).await }).await;
    numbers
        .flatten()
        .ok_or_else(|| Problem::unavailable("the ticket numbers cannot be read now: try again in a moment"))
}

/// Like [`read`], but it waits about a second for pending numbers.
pub async fn wait_for(node: &ClusterNode, site: SiteId, wanted: &[Wanted]) -> Option<Numbers> {
    let mut numbers = read(node, site, wanted.iter().map(|one| one.latest.session).collect()).await?;
    for _ in 1..TRIES_MAX {
        let pending: Vec<SessionId> =
            wanted.iter().filter(|one| one.is_pending(&numbers)).map(|one| one.latest.session).collect();
        if pending.is_empty() {
            break;
        }
        tokio::time::sleep(RETRY_PAUSE).await;
        numbers.extend(read(node, site, pending).await?);
    }
    Some(numbers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn number_is_awaited_only_for_a_recent_event_of_a_routed_conversation() {
        let session = SessionId(1);
        let latest = LatestConversation { session, conversation: 2, opened_ms: 1, expects_number: true };
        let wanted = Wanted { latest, age_ms: 5 };
        let earlier = Numbers::from([((session, 1), 41)]);
        assert!(wanted.is_pending(&earlier) && wanted.number(&earlier).is_none());
        assert!(!wanted.is_pending(&Numbers::from([((session, 2), 42)])));
        assert!(!Wanted { age_ms: ARRIVAL_MS, ..wanted }.is_pending(&earlier));
        let with_bot = LatestConversation { expects_number: false, ..latest };
        assert!(!Wanted { latest: with_bot, ..wanted }.is_pending(&earlier));
    }
}
