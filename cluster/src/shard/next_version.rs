//! Stands for a feature of the next release in tests of upgrades: it counts sessions and tells the other nodes. Not part of a shipped build.
//! Invariant: none of its messages is sent before version 6 is in force for the shard.

use super::Shard;
use crate::router::Router;
use crate::transport::{Lane, MessageKind};
use proto::log::command::Command;
use proto::peer::ShardReply;
use std::sync::{Arc, Weak};
use std::time::Duration;

const EVERY: Duration = Duration::from_millis(300);
const SESSIONS_MAX: usize = 20;

pub(super) async fn run(shard: Weak<Shard>, router: Weak<Router>) {
    loop {
        tokio::time::sleep(EVERY).await;
        let (Some(shard), Some(router)) = (shard.upgrade(), router.upgrade()) else { return };
        let mut told = 0;
        for session in shard.peek(|state, _| state.to_tally(SESSIONS_MAX)) {
            let reply = shard.propose_and_wait(&Command::Tally { session }).await;
            told += u64::from(matches!(reply, ShardReply::Done));
        }
        if told > 0 {
            tell(&shard, &router, told);
        }
    }
}

fn tell(shard: &Arc<Shard>, router: &Router, told: u64) {
    metrics::counter!("chat_next_tally_total").increment(told);
    for peer in router.peers() {
        // A peer whose link is down misses the message; nothing depends on it.
        let _ = peer.send(Lane::App, MessageKind::Tallied, shard.id.0, told, |_| {});
    }
}
