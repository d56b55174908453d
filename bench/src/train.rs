//! Generates the load from which `make profile` records the profile. The load covers conversation assignment,
//! sends at several levels of concurrency, and pushes.
//! Invariant: the nodes shut down gracefully, because a killed one does not write its profile.

use std::time::Duration;

use anyhow::{Context, ensure};
use harness::cluster::Cluster;

use crate::target::Target;
use crate::texts::TextKind;
use crate::{Load, desk, everdesk, pushes};

const CONVERSATIONS: usize = 1_000;
/// The number of messages in flight in each run. The value 1 runs three times, because it sends the fewest messages.
const LEVELS: [usize; 7] = [1, 1, 1, 8, 64, 512, 4_096];
const PUSHES_PER_SECOND: u32 = 2_000;
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Starts three nodes, runs the load against them, and stops them.
/// # Errors
/// The cluster does not start, violated the protocol, or a node did not exit cleanly.
pub async fn run() -> anyhow::Result<()> {
    let load = Load {
        levels: Vec::new(),
        in_flight: None,
        secs: 3,
        warmup: 0,
        sockets: None,
        size: 200,
        text: TextKind::Words,
        protobuf: false,
        json: false,
    };
    let mut cluster = Cluster::start_as_shipped(3, &[]).await?;
    desk::serve_visitors(&cluster, CONVERSATIONS).await?;
    let target = Target::External(cluster.clients_from(0));
    for in_flight in LEVELS {
        everdesk::measure_level(&target, &load, in_flight).await?;
    }
    pushes::measure(&target, PUSHES_PER_SECOND, &load).await?;
    for number in 1..=3 {
        let process = cluster.process(number).with_context(|| format!("node {number} has ended early"))?;
        let status = process.terminate(EXIT_TIMEOUT).await?;
        ensure!(status.success(), "node {number} ended with {status}");
    }
    Ok(())
}
