//! Generates the load from which `make profile` records the profile. The load covers conversation assignment,
//! sends at several levels of concurrency, pushes, and chats between visitors and consoles.
//! Invariant: the nodes shut down gracefully, because a killed one does not write its profile.

use std::time::Duration;

use anyhow::{Context, ensure};
use harness::cluster::Cluster;

use crate::scenarios::site::Site;
use crate::target::Target;
use crate::texts::TextKind;
use crate::{Load, desk, everdesk, pushes};

const CONVERSATIONS: usize = 1_000;
/// The number of messages in flight in each run. The value 1 runs three times, because it sends the fewest messages.
const LEVELS: [usize; 7] = [1, 1, 1, 8, 64, 512, 4_096];
const PUSHES_PER_SECOND: u32 = 2_000;
const AGENTS: usize = 20;
const VISITORS: usize = 1_000;
const CHAT_MESSAGES_PER_S: f64 = 400.0;
const CHAT_DURATION: Duration = Duration::from_secs(40);
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs each kind of load on three new nodes.
/// # Errors
/// The cluster does not start, violated the protocol, or a node did not exit cleanly.
pub async fn run() -> anyhow::Result<()> {
    Box::pin(send_messages()).await?;
    let mut site = Box::pin(Site::start(Cluster::start_as_shipped(3, &[]).await?, AGENTS, VISITORS)).await?;
    Box::pin(site.measure(CHAT_MESSAGES_PER_S, CHAT_DURATION)).await?;
    stop(site.into_cluster()).await
}

async fn send_messages() -> anyhow::Result<()> {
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
    let cluster = Cluster::start_as_shipped(3, &[]).await?;
    desk::serve_visitors(&cluster, CONVERSATIONS).await?;
    let target = Target::External(cluster.clients_from(0));
    for in_flight in LEVELS {
        everdesk::measure_level(&target, &load, in_flight).await?;
    }
    pushes::measure(&target, PUSHES_PER_SECOND, &load).await?;
    stop(cluster).await
}

async fn stop(mut cluster: Cluster) -> anyhow::Result<()> {
    for number in 1..=3 {
        let process = cluster.process(number).with_context(|| format!("node {number} has ended early"))?;
        let status = process.terminate(EXIT_TIMEOUT).await?;
        ensure!(status.success(), "node {number} ended with {status}");
    }
    Ok(())
}
