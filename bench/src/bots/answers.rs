//! Asks a bot questions, and measures its answers at the client and in the nodes.
//! Invariant: each question opens a new conversation.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use everdesk_client::{ChatClient, Config, Item, ResumePoint};
use harness::cluster::Cluster;
use harness::http;
use proto::client::Party;
use proto::ids::SessionId;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::SITE;

/// Questions that wait for an answer at the same time.
const IN_FLIGHT: usize = 4;
/// The number of visitors that each concurrent task cycles through, so that all shards get questions.
const VISITORS: usize = 24;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
const GOAL_SECONDS: &str = "0.02";

pub(super) struct Visitor {
    pub session: SessionId,
    pub chat: ChatClient,
    items: mpsc::Receiver<Item>,
}

impl Visitor {
    pub async fn create(addr: &str) -> anyhow::Result<Visitor> {
        let created = everdesk_client::http::create_visitor(addr, SITE).await?;
        let resume = vec![ResumePoint { session: created.session, seq: 0, last_n: 0 }];
        let config = Config::new(vec![addr.to_owned()], created.token, Party::Visitor(created.visitor));
        let (chat, items) = ChatClient::start(Config { resume, ..config });
        Ok(Visitor { session: created.session, chat, items })
    }

    /// Returns the time until the bot's answer, and closes the conversation.
    async fn ask(&mut self, question: String) -> anyhow::Result<Duration> {
        let sent = Instant::now();
        self.chat.enqueue(self.session, question).await?.acked().await?;
        let seq = loop {
            match self.items.recv().await {
                Some(Item::Event(event)) if event.bot.is_some() => break event.seq,
                Some(_) => {}
                None => bail!("the client has stopped"),
            }
        };
        let took = sent.elapsed();
        self.chat.close_seen(self.session, seq).await?;
        Ok(took)
    }
}

/// Asks the questions, and prints the results. `repeats` is the number of questions that were asked before.
/// # Errors
/// A question gets no answer.
pub async fn measure(cluster: &Cluster, title: &str, questions: &[String], repeats: usize) -> anyhow::Result<()> {
    let (before, started) = (Metrics::read(cluster).await?, Instant::now());
    let mut lanes = JoinSet::new();
    for lane in 0..IN_FLIGHT {
        let questions = questions.iter().skip(lane).step_by(IN_FLIGHT).cloned().collect();
        lanes.spawn_local(ask_round_robin(cluster.clients_from(lane), questions));
    }
    let mut times = Vec::new();
    while let Some(lane) = lanes.join_next().await {
        times.extend(lane??);
    }
    let per_second = times.len() as f64 / started.elapsed().as_secs_f64();
    let nodes = Metrics::read(cluster).await?.since(&before);
    let answers = nodes.count("le=+Inf");
    ensure!(answers > 0.0, "the nodes have recorded no answer times");
    times.sort();
    let ms = |percent: usize| times[times.len() * percent / 100].as_secs_f64() * 1e3;
    let percent = |count: f64| 100.0 * count / times.len() as f64;
    println!(
        "{title}: {} questions, {per_second:.0}/s, {:.1} % answered by an entry\n  in the node: p50 <= {} ms, p95 <= {} ms, {:.1} % within 20 ms\n  \
         end to end: p50 {:.1} ms, p95 {:.1} ms\n  cache hits: {:.1} % ({:.1} % were asked before)",
        times.len(),
        percent(nodes.count("chat_bot_answers_total{step=\"knowledge\"}")),
        nodes.bound_ms(answers * 0.5),
        nodes.bound_ms(answers * 0.95),
        100.0 * nodes.count(&format!("le={GOAL_SECONDS}")) / answers,
        ms(50),
        ms(95),
        percent(nodes.count("chat_bot_cache_hits_total")),
        percent(repeats as f64),
    );
    Ok(())
}

async fn ask_round_robin(addrs: Vec<String>, questions: Vec<String>) -> anyhow::Result<Vec<Duration>> {
    let (mut visitors, mut times) = (Vec::new(), Vec::new());
    for addr in addrs.iter().cycle().take(VISITORS) {
        visitors.push(Visitor::create(addr).await?);
    }
    for (turn, question) in questions.into_iter().enumerate() {
        let answer = tokio::time::timeout(RESPONSE_TIMEOUT, visitors[turn % VISITORS].ask(question));
        times.push(answer.await.context("the bot does not answer")??);
    }
    Ok(times)
}

/// The bot metrics, summed over all nodes.
/// The buckets of the answer time are also summed over the steps, and named like `le=0.02`.
#[derive(Default)]
struct Metrics(BTreeMap<String, f64>);

impl Metrics {
    async fn read(cluster: &Cluster) -> anyhow::Result<Metrics> {
        let mut metrics = Metrics::default();
        for node in cluster.nodes() {
            metrics.add(&http::get(&node.client, "/metrics", &[]).await?.text());
        }
        Ok(metrics)
    }

    fn add(&mut self, text: &str) {
        let lines = text.lines().filter(|line| line.starts_with("chat_bot_"));
        for (series, value) in lines.filter_map(|line| line.rsplit_once(' ')) {
            let bound = series.strip_prefix("chat_bot_answer_seconds_bucket").and_then(|rest| rest.rsplit('"').nth(1));
            let name = bound.map_or_else(|| series.to_owned(), |bound| format!("le={bound}"));
            *self.0.entry(name).or_default() += value.parse::<f64>().unwrap_or(f64::NAN);
        }
    }

    fn since(mut self, before: &Metrics) -> Metrics {
        self.0.iter_mut().for_each(|(name, value)| *value -= before.count(name));
        self
    }

    fn count(&self, name: &str) -> f64 {
        self.0.get(name).copied().unwrap_or(0.0)
    }

    /// The upper bound of the first bucket with at least this many answers.
    fn bound_ms(&self, answers: f64) -> f64 {
        let full = self.0.iter().filter(|(_, count)| **count >= answers);
        let bounds = full.filter_map(|(name, _)| name.strip_prefix("le=")?.parse::<f64>().ok());
        crate::results::round(bounds.fold(f64::INFINITY, f64::min) * 1e3, 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_are_summed_over_steps() {
        let mut metrics = Metrics::default();
        for (step, bound, count) in [("knowledge", "0.002", 5), ("knowledge", "0.01", 8), ("llm", "0.01", 1)] {
            metrics.add(&format!("chat_bot_answer_seconds_bucket{{step=\"{step}\",le=\"{bound}\"}} {count}\n"));
        }
        assert_eq!([5.0, 9.0, 10.0].map(|answers| metrics.bound_ms(answers).to_string()), ["2", "10", "inf"]);
    }
}
