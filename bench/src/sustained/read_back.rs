//! Checks that the acknowledged messages are stored once and in order after all nodes were killed.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use everdesk_client::{ChatClient, Config, ResumePoint};
use futures_util::{StreamExt, TryStreamExt, stream};
use harness::cluster::Cluster;
use proto::client::http::VisitorCreated;
use proto::client::limits::HISTORY_LIMIT_MAX;
use proto::client::{EventKind, HistoryFrom, Party};
use serde_json::json;

use super::TEXT_BYTES;

const SESSION_CONCURRENCY: usize = 8;
const PAGE_TIMEOUT: Duration = Duration::from_secs(60);

/// A session whose messages `c1` to `c{count}` were acknowledged.
pub struct Acked {
    pub visitor: VisitorCreated,
    pub count: u64,
}

/// Reads every `every`-th session completely, and the last page of the others.
/// # Errors
/// A message is missing, duplicated or out of order.
pub async fn check(cluster: &mut Cluster, sessions: &[Acked], every: usize) -> anyhow::Result<()> {
    let started = Instant::now();
    let numbers: Vec<u64> = cluster.nodes().iter().map(|node| node.number).collect();
    cluster.kill_all();
    cluster.restart(&numbers).await?;
    let checks =
        sessions.iter().enumerate().map(|(nth, acked)| read(cluster.clients_from(nth), acked, nth % every == 0));
    let counts: Vec<u64> = stream::iter(checks).buffer_unordered(SESSION_CONCURRENCY).try_collect().await?;
    let (acked, verified): (u64, u64) = (sessions.iter().map(|acked| acked.count).sum(), counts.iter().sum());
    let secs = started.elapsed().as_secs();
    println!("{}", json!({ "phase": "read_back", "secs": secs, "acked": acked, "verified": verified }));
    Ok(())
}

/// Reads from the newest message backward, and returns the number of messages checked.
async fn read(nodes: Vec<String>, Acked { visitor, count }: &Acked, is_complete: bool) -> anyhow::Result<u64> {
    let session = visitor.session;
    let config = Config::new(nodes, visitor.token.clone(), Party::Visitor(visitor.visitor));
    let (chat, _) =
        ChatClient::start(Config { resume: vec![ResumePoint { session, seq: *count, last_n: 0 }], ..config });
    let (mut from, mut expected) = (HistoryFrom::Latest, *count);
    loop {
        let page = tokio::time::timeout(PAGE_TIMEOUT, chat.history(session, from, Some(HISTORY_LIMIT_MAX))).await;
        let page = page.with_context(|| format!("reading session {session} timed out"))??;
        for event in page.events.iter().rev() {
            let EventKind::Message { cid, text, .. } = &event.kind else { continue };
            let is_expected = cid.as_deref() == Some(&format!("c{expected}")) && text.len() == TEXT_BYTES;
            ensure!(is_expected, "expected message c{expected}, but found {event:?}");
            expected -= 1;
        }
        match page.events.first().filter(|oldest| oldest.seq > 1) {
            Some(oldest) if is_complete => from = HistoryFrom::Before(oldest.seq),
            Some(_) => return Ok(count - expected),
            None => {
                ensure!(expected == 0, "session {session} has lost its first {expected} messages");
                return Ok(*count);
            }
        }
    }
}
