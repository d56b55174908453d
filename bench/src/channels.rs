//! Measures how fast WhatsApp callbacks are answered at a fixed rate, alone and while another account's platform
//! stalls.
//! Invariant: latency is measured from a callback's scheduled time, so it includes any delay in sending.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context, ensure};
use harness::cluster::Cluster;
use harness::http::Connection;
use ring::hmac;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::bots::{add_site, request};
use crate::target::{Counters, Target, TargetArgs};

pub const SITE: &str = "shop";
const APP_SECRET: &str = "a secret for the benchmark";
/// The phone number ids, which are also the names of the accounts.
const MEASURED: &str = "1";
const STALLED: &str = "2";
/// Callbacks per second for the stalled account. Each refers to an image that its platform never delivers.
const STALLED_RATE: u32 = 20;

#[derive(Debug, clap::Args)]
pub struct ChannelsArgs {
    /// Callbacks a second, spread over all nodes.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..=20_000))]
    rate: u32,
    /// Measured seconds per phase.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=3_600))]
    secs: u32,
    /// Number of visitors, who take turns writing. Each sends one message before the measurement.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
    visitors: u32,
    #[command(flatten)]
    target: TargetArgs,
}

/// # Errors
/// The cluster does not start, a callback fails, or a message is missing.
pub async fn run(mut args: ChannelsArgs) -> anyhow::Result<()> {
    args.target.node_args.extend(["--webhook-allow", "127.0.0.0/8"].map(String::from));
    let cluster = Target::start_cluster(&args.target).await?;
    let token = add_site(&cluster, SITE).await?;
    // This listener is the stalled platform: the kernel accepts its connections, but nothing reads from them.
    let platform = TcpListener::bind("127.0.0.1:0").await?;
    for id in [MEASURED, STALLED] {
        add_account(&cluster, &token, id, platform.local_addr()?).await?;
    }
    for node in cluster.nodes() {
        request(&node.client, &token, "GET", "/v1/channel-accounts", &Value::Null).await?;
    }
    let (rate, count) = (args.rate, args.rate * args.secs);
    let load = Callbacks { account: MEASURED, rate, visitors: args.visitors };
    load.send(&cluster, "warm-up", args.visitors).await?;
    let quiet = measure("quiet", load.send(&cluster, "quiet", count)).await?;
    let stalled = Callbacks { account: STALLED, rate: STALLED_RATE, ..load };
    let (during_stall, _) = tokio::try_join!(
        measure("beside a stalled platform", load.send(&cluster, "beside", count)),
        stalled.send(&cluster, "stalled", STALLED_RATE * args.secs),
    )?;
    println!("ratio: p50 {:.2}, p99 {:.2}", during_stall[0] / quiet[0], during_stall[1] / quiet[1]);
    let called = tokio::time::timeout(Duration::from_secs(1), platform.accept()).await;
    called.context("no node has called the stalled platform")??;
    let mut stored = 0.0;
    for node in cluster.nodes() {
        stored += cluster.metric(node.number, "chat_channel_messages_total").await?;
    }
    let sent = args.visitors + 2 * count;
    ensure!(stored >= f64::from(sent), "the nodes counted only {stored} of {sent} messages");
    Ok(())
}

/// Adds a WhatsApp account whose API is at `platform`.
pub async fn add_account(cluster: &Cluster, token: &str, id: &str, platform: SocketAddr) -> anyhow::Result<()> {
    let base_url = format!("http://{platform}");
    let fields =
        json!({ "phone_number_id": id, "access_token": "token", "app_secret": APP_SECRET, "verify_token": "v" });
    let account = json!({ "platform": "whatsapp", "base_url": base_url, "fields": fields });
    request(&cluster.node(1).client, token, "PUT", &format!("/v1/channel-accounts/{id}"), &account).await?;
    Ok(())
}

/// Prints a phase's latencies, and returns p50 and p99 in milliseconds.
async fn measure(title: &str, phase: impl Future<Output = anyhow::Result<Vec<Duration>>>) -> anyhow::Result<[f64; 2]> {
    let (before, started) = (Counters::read_local(), Instant::now());
    let mut times = phase.await?;
    let took = started.elapsed();
    times.sort_unstable();
    let [p50, p99, max] = [50, 99, 100].map(|percent| times[(times.len() - 1) * percent / 100].as_secs_f64() * 1e3);
    let (rate, steal) = (times.len() as f64 / took.as_secs_f64(), Counters::read_local().steal_percent(&before, took));
    println!(
        "{title:<26} {rate:>5.0} callbacks/s   p50 {p50:>7.2}  p99 {p99:>7.2}  max {max:>7.2} ms   {steal:.0} % steal"
    );
    Ok([p50, p99])
}

#[derive(Clone, Copy)]
pub struct Callbacks {
    pub account: &'static str,
    pub rate: u32,
    pub visitors: u32,
}

impl Callbacks {
    /// Sends each callback when it is due, without waiting for earlier responses. Returns the latencies.
    async fn send(self, cluster: &Cluster, phase: &str, count: u32) -> anyhow::Result<Vec<Duration>> {
        let idle = |addr| Rc::new((addr, RefCell::new(Vec::<Connection>::new())));
        let nodes: Vec<_> = cluster.clients_from(0).into_iter().map(idle).collect();
        let (started, mut tasks) = (Instant::now(), JoinSet::new());
        for number in 0..count {
            let due = started + Duration::from_secs(1) * number / self.rate;
            tokio::time::sleep_until(due).await;
            let (node, body) = (nodes[number as usize % nodes.len()].clone(), self.body(phase, number));
            tasks.spawn_local(async move {
                let (addr, idle) = &*node;
                let reused_connection = idle.borrow_mut().pop();
                // The node may have closed an idle connection, so retry once on a new one, as real platforms do.
                let connection = match self.post(addr, reused_connection, &body).await {
                    Ok(connection) => connection,
                    Err(_) => self.post(addr, None, &body).await?,
                };
                idle.borrow_mut().push(connection);
                anyhow::Ok(due.elapsed())
            });
        }
        tasks.join_all().await.into_iter().collect()
    }

    pub async fn post(
        self,
        addr: &str,
        reused_connection: Option<Connection>,
        body: &str,
    ) -> anyhow::Result<Connection> {
        let mut connection = match reused_connection {
            Some(connection) => connection,
            None => Connection::open(addr).await?,
        };
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, APP_SECRET.as_bytes()), body.as_bytes());
        let (path, signature) =
            (format!("/v1/channels/{SITE}/{}", self.account), format!("sha256={}", hex::encode(tag)));
        let answer = connection.request("POST", &path, &[("X-Hub-Signature-256", &signature)], body.as_bytes()).await?;
        ensure!(answer.status == 200, "a callback returned {}: {}", answer.status, answer.text());
        Ok(connection)
    }

    pub fn body(self, phase: &str, number: u32) -> String {
        let from = format!("1555{:07}", number % self.visitors);
        let (kind, content) = match self.account {
            STALLED => ("image", json!({ "id": "7", "mime_type": "image/png" })),
            _ => ("text", json!({ "body": "a".repeat(200) })),
        };
        let message = json!({ "id": format!("wamid.{phase}.{number}"), "from": from, "type": kind, kind: content });
        let contact = json!({ "wa_id": from, "profile": { "name": "Visitor" } });
        let value =
            json!({ "metadata": { "phone_number_id": self.account }, "contacts": [contact], "messages": [message] });
        json!({ "entry": [{ "changes": [{ "field": "messages", "value": value }] }] }).to_string()
    }
}
