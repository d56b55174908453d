//! Proposes a `Tick` command when a timer is due on the leader, for example when an offer expires.
//! Invariant: the timestamp in the log entry decides which timers fire, so an extra tick does nothing.

use super::{Shard, now_ms};
use proto::log::command::Command;
use std::sync::Weak;
use std::time::Duration;

/// How often the leader checks for due work, which may therefore start this much late.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

pub(super) async fn run(shard: Weak<Shard>) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(shard) = shard.upgrade() else { return };
        // The shard's clock never goes back: it may be ahead of this leader's.
        let is_due = || {
            shard
                .machine
                .with_state(|state, _| state.next_due_ms().is_some_and(|due| due <= now_ms().max(state.clock_ms())))
        };
        if shard.serving().is_none() || !is_due() {
            continue;
        }
        // Wait for the reply, so that only one tick is in flight. The next check shows whether it was applied.
        let _ = shard.propose_and_wait(&Command::Tick).await;
    }
}
