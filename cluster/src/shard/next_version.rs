//! Simulates a feature of the next release for upgrade tests: it counts sessions and notifies the other nodes. It is
//! not part of a shipped build.
//! Invariant: it sends no message before the next release's version is active for the shard.

use super::Shard;
use crate::router::Router;
use crate::transport::{Lane, MessageKind};
use proto::log::command::Command;
use proto::peer::ShardReply;
use std::sync::{Arc, Weak};
use std::time::Duration;

const INTERVAL: Duration = Duration::from_millis(300);
const SESSIONS_MAX: usize = 20;

pub(super) async fn run(shard: Weak<Shard>, router: Weak<Router>) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let (Some(shard), Some(router)) = (shard.upgrade(), router.upgrade()) else { return };
        let mut tallied = 0;
        for session in shard.peek(|state, _| state.to_tally(SESSIONS_MAX)) {
            let reply = shard.propose_and_wait(&Command::Tally { session }).await;
            tallied += u64::from(matches!(reply, ShardReply::Done));
        }
        if tallied > 0 {
            broadcast(&shard, &router, tallied);
        }
    }
}

fn broadcast(shard: &Arc<Shard>, router: &Router, tallied: u64) {
    metrics::counter!("chat_next_tally_total").increment(tallied);
    for peer in router.peers() {
        // A peer whose link is down misses the message; nothing depends on it.
        let _ = peer.send(Lane::App, MessageKind::Tallied, shard.id.0, tallied, |_| {});
    }
}
