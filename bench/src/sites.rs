//! Measures how the number of sites affects the CPU time of an idle cluster.
//! Invariant: both clusters are measured at the same time.

use std::ops::Range;
use std::time::Duration;

use anyhow::ensure;
use harness::cluster::{Cluster, cpu_of};
use harness::receiver::Receiver;
use harness::wait;
use serde_json::json;

use crate::bots::request;
use crate::target::{Target, TargetArgs};

const RATIO_MAX: f64 = 1.5;
const PASSWORD: &str = "a password for the benchmark";
/// The nodes train the bots and flush their data during this time.
const SETTLE_TIME: Duration = Duration::from_secs(30);

#[derive(Debug, clap::Args)]
pub struct SitesArgs {
    /// Sites in the large cluster. The small one has a tenth of them.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u16).range(10..=900))]
    sites: u16,
    /// Duration of the measurement, in seconds.
    #[arg(long, default_value_t = 60)]
    secs: u64,
    #[command(flatten)]
    target: TargetArgs,
}

/// # Errors
/// A cluster does not start, or the ratio misses its target.
pub async fn run(args: &SitesArgs) -> anyhow::Result<()> {
    let receiver = Receiver::start("127.0.0.1").await?;
    let mut target = args.target.clone();
    target.node_args.push("--webhook-allow=127.0.0.0/8".to_owned());
    let counts = [args.sites / 10, args.sites];
    let mut clusters = Vec::new();
    for count in counts {
        let cluster = Target::start_cluster(&target).await?;
        for token in add_sites(&cluster, 0..count).await? {
            let node = &cluster.node(1).client;
            request(node, &token, "PUT", "/v1/bots/helper", &json!({})).await?;
            request(node, &token, "PUT", "/v1/webhooks/crm", &json!({ "url": receiver.url() })).await?;
        }
        clusters.push(cluster);
    }
    wait::pause(SETTLE_TIME).await;
    let cpu_s = || [0, 1].map(|side| clusters[side].pids().into_iter().map(cpu_of).sum::<Duration>().as_secs_f64());
    let before = cpu_s();
    wait::pause(Duration::from_secs(args.secs)).await;
    let after = cpu_s();
    let nodes = clusters[0].pids().len() as f64;
    let [small, large] = [0, 1].map(|side| (after[side] - before[side]) / args.secs as f64 / nodes * 100.0);
    let ratio = large / small;
    println!(
        "idle CPU per node: {small:.2}% with {} sites, {large:.2}% with {}, ratio {ratio:.2}",
        counts[0], counts[1]
    );
    ensure!(ratio <= RATIO_MAX, "the ratio must be at most {RATIO_MAX}");
    Ok(())
}

pub fn site_name(number: u16) -> String {
    format!("shop{number}")
}

/// Adds the sites with these numbers. Returns the token of each one's administrator.
/// # Errors
/// A node refuses.
pub async fn add_sites(cluster: &Cluster, numbers: Range<u16>) -> anyhow::Result<Vec<String>> {
    let node = cluster.node(1);
    let admin = cluster.admin_token()?;
    let mut tokens = Vec::new();
    for site in numbers.map(site_name) {
        request(&node.admin, &admin, "POST", "/admin/v1/sites", &json!({ "name": site })).await?;
        let agent = json!({ "site": site, "name": "owner", "password": PASSWORD });
        request(&node.admin, &admin, "POST", "/admin/v1/agents", &agent).await?;
        let login = everdesk_client::http::login(&node.client, &site, "owner", PASSWORD).await?;
        let role = format!("/admin/v1/agents/{}/role", login.agent);
        request(&node.admin, &admin, "PUT", &role, &json!({ "role": "admin" })).await?;
        tokens.push(login.token);
    }
    Ok(tokens)
}
