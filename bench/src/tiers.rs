//! Measures how long a page of history takes from memory, from RocksDB and from the archive.
//! Invariant: every tier is read through the same route, with pages of the same size.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use futures_util::{StreamExt, TryStreamExt, stream};
use harness::cluster::{Cluster, SITE, directory};
use harness::http::Connection;
use harness::wait;
use hdrhistogram::Histogram;
use proto::client::http::VisitorCreated;
use serde_json::{Value, json};

use crate::bots::{add_administrator, request};
use crate::everdesk::{create_visitors, start_client};
use crate::generator::TextGenerator;
use crate::results::quantile_ms;
use crate::target::{Target, TargetArgs, metric_sum};

const SESSIONS: usize = 200;
/// More than a session keeps in memory.
const MESSAGES: usize = 200;
const PAGE_EVENTS: usize = 10;
const FILL_CONCURRENCY: usize = 16;
const TIMEOUT: Duration = Duration::from_secs(60);
const NEWEST: &str = "";
const OLDEST: &str = "&after=0";

/// Prints one line of JSON per tier.
/// # Errors
/// The cluster does not start, a read fails, or the conversations are not archived.
pub async fn run(target: &TargetArgs) -> anyhow::Result<()> {
    let (archive, mut target) = (directory()?, target.clone());
    std::fs::write(archive.path().join("everdesk-archive"), "")?;
    target.node_args.extend([format!("--archive={}", archive.path().display()), "--retention-day-s=2".to_owned()]);
    let cluster = Box::pin(Target::start_cluster(&target)).await?;
    let token = add_administrator(&cluster, SITE).await?;
    let visitors = create_visitors(&cluster.node(1).client, SESSIONS).await?;
    let mut generator = TextGenerator::new(1);
    let texts: Vec<String> = (0..MESSAGES).map(|_| generator.message()).collect();
    let filling = stream::iter(&visitors).map(|visitor| Box::pin(fill(cluster.clients_from(0), visitor, &texts)));
    let filled = filling.buffer_unordered(FILL_CONCURRENCY).try_collect::<()>();
    tokio::time::timeout(TIMEOUT, filled).await.context("sending the messages timed out")??;
    let mut tiers = Tiers { cluster, token, visitors };

    tiers.wait_for_search().await?;
    tiers.read("memory", NEWEST).await?;
    Box::pin(tiers.restart()).await?;
    tiers.read("rocksdb_first", OLDEST).await?;
    tiers.read("rocksdb_cached", OLDEST).await?;
    tiers.archive().await?;
    Box::pin(tiers.restart()).await?;
    tiers.read("archive_first", OLDEST).await?;
    tiers.read("archive_cached", OLDEST).await
}

/// Writes a conversation and closes it.
async fn fill(nodes: Vec<String>, visitor: &VisitorCreated, texts: &[String]) -> anyhow::Result<()> {
    let (chat, mut acks) = (start_client(nodes, visitor), Vec::new());
    for text in texts {
        acks.push(chat.enqueue(visitor.session, text.as_str()).await?);
    }
    for ack in acks {
        ack.acked().await?;
    }
    Ok(chat.close(visitor.session).await?)
}

struct Tiers {
    cluster: Cluster,
    token: String,
    visitors: Vec<VisitorCreated>,
}

impl Tiers {
    /// Reads one page of each session, one after the other.
    async fn read(&self, tier: &str, page: &str) -> anyhow::Result<()> {
        let (bearer, fetches) =
            (format!("Bearer {}", self.token), metric_sum(&self.cluster, "chat_archive_fetched_total").await?);
        let mut connection = Connection::open(&self.cluster.node(1).client).await?;
        let mut took_us = Histogram::<u64>::new(3)?;
        for visitor in &self.visitors {
            let path = format!("/v1/conversations/{}/events?limit={PAGE_EVENTS}{page}", visitor.session);
            let started = Instant::now();
            let answer = connection.request("GET", &path, &[("Authorization", bearer.as_str())], b"").await?;
            took_us.record(started.elapsed().as_micros() as u64)?;
            let body: Value = serde_json::from_slice(&answer.body)?;
            ensure!(body["events"].as_array().map(Vec::len) == Some(PAGE_EVENTS), "{path}: {body}");
        }
        let result = json!({
            "tier": tier, "reads": took_us.len(), "p50_ms": quantile_ms(&took_us, 0.5), "p99_ms": quantile_ms(&took_us, 0.99),
            "archive_fetches": metric_sum(&self.cluster, "chat_archive_fetched_total").await? - fetches,
        });
        println!("{result}");
        Ok(())
    }

    async fn archive(&self) -> anyhow::Result<()> {
        let settings = json!({ "archive_after_days": 1 });
        request(&self.cluster.node(1).client, &self.token, "PUT", "/v1/settings", &settings).await?;
        wait::until("the conversations are archived", TIMEOUT, async || {
            (metric_sum(&self.cluster, "chat_archive_moved_total").await.ok()? >= SESSIONS as f64).then_some(())
        })
        .await
    }

    /// Empties the nodes' caches.
    async fn restart(&mut self) -> anyhow::Result<()> {
        let numbers: Vec<u64> = self.cluster.nodes().iter().map(|node| node.number).collect();
        for &number in &numbers {
            self.cluster.process(number).context("a node is not running")?.terminate(TIMEOUT).await?;
            self.cluster.restart(&[number]).await?;
            self.cluster.wait_settled().await?;
        }
        self.wait_for_search().await
    }

    /// Indexing would compete with the reads, and fill the caches.
    async fn wait_for_search(&self) -> anyhow::Result<()> {
        wait::until("search is current", TIMEOUT, async || {
            // The nodes update this metric a few times per second.
            wait::pause(Duration::from_secs(1)).await;
            (metric_sum(&self.cluster, "chat_search_behind").await.ok()? < 1.0).then_some(())
        })
        .await
    }
}
