//! A site with connected agent consoles and visitors, which can be measured at several loads in sequence.
//! Invariant: questions are due at fixed times, so a slow cluster does not lower its own load.

use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context, ensure};
use harness::cluster::{Cluster, cpu_of};
use harness::wait;
use serde_json::Value;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::{connect_visitors, cpu_percent, open_conversations, rules};
use crate::bots::{add_site, request};
use crate::channels::SITE;
use crate::crowd::console::{self, Consoles};
use crate::crowd::visitor::{QUESTIONS_PER_CONVERSATION, Script, Visitor};
use crate::crowd::{Activity, Outcomes, Waits};
use crate::indexing::{ms_until_found, new_word};
use crate::results::round;
use crate::target::metric_sum;

/// The time from a change of load to its measurement.
const LEAD_IN: Duration = Duration::from_secs(2);
/// The search index counts as up to date if it finds a new message within this time.
const SEARCH_DELAY_MAX: Duration = Duration::from_secs(3);
/// The longest wait for an overloaded cluster to recover. A node sheds load for 30 s after the overload ends.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(100);
/// The time after which every node uses a new automation rule.
const RULES_DELAY: Duration = Duration::from_secs(5);

pub struct Site {
    /// This field precedes `cluster`, so that the consoles stop before the nodes do.
    consoles: Consoles,
    visitors: Vec<Visitor>,
    /// Sends the messages that are searched for.
    prober: Visitor,
    cluster: Cluster,
    token: String,
    script: Rc<Script>,
    outcomes: Rc<Outcomes>,
}

/// The result of one load.
#[derive(Debug, Clone, serde::Serialize)]
pub struct Measurement {
    /// The offered message rate, counting both questions and answers.
    pub messages_per_s: f64,
    /// The answers that arrived during the measurement. A cluster that keeps up delivers half of `messages_per_s`.
    pub answers_per_s: f64,
    pub mean_response_ms: Option<f64>,
    pub p99_response_ms: Option<f64>,
    #[serde(flatten)]
    pub waits: Waits,
    /// `None` if search did not find a message within [`SEARCH_DELAY_MAX`].
    pub search_delay_ms: Option<u64>,
    /// The number of errors, including lost connections.
    pub errors: u64,
    pub has_shed: bool,
    pub cpu_percent: Value,
}

impl Site {
    /// Connects everyone, and lets each visitor open a conversation.
    /// # Errors
    /// A node rejects an agent or a visitor.
    pub async fn start(cluster: Cluster, agents: usize, visitors: usize) -> anyhow::Result<Site> {
        let (script, outcomes) = (Rc::new(Script::text()), Rc::new(Outcomes::with_acks()));
        let token = add_site(&cluster, SITE).await?;
        let consoles = Box::pin(console::start(&cluster, &token, agents, outcomes.clone())).await?;
        let mut visitors = connect_visitors(&cluster, visitors + 1, &script, &outcomes).await?;
        let prober = visitors.pop().context("no visitor is connected")?;
        eprintln!("{} visitors and {agents} consoles are connected", visitors.len());
        let visitors = Box::pin(open_conversations(visitors)).await;
        consoles.end_warm_up();
        Ok(Site { consoles, visitors, prober, cluster, token, script, outcomes })
    }

    /// Adds automation rules, and waits until they apply.
    /// # Errors
    /// A node refuses a rule.
    pub async fn add_rules(&self, count: usize) -> anyhow::Result<()> {
        rules::add(&self.cluster, &self.token, count).await?;
        wait::pause(RULES_DELAY).await;
        Ok(())
    }

    /// # Errors
    /// No rule has run, so the measurement says nothing about their cost.
    pub async fn check_rules_ran(&self) -> anyhow::Result<()> {
        let path = format!("/v1/inbox?label={}", rules::LABEL);
        let inbox = request(&self.cluster.node(1).client, &self.token, "GET", &path, &Value::Null).await?;
        ensure!(inbox["lines"].as_array().is_some_and(|lines| !lines.is_empty()), "no automation rule has run");
        Ok(())
    }

    /// # Errors
    /// A console has stopped.
    pub async fn switch_off(&self, activity: Activity) -> anyhow::Result<()> {
        self.script.switch_off(activity);
        self.consoles.switch_off(activity).await
    }

    /// The errors and lost connections since the start.
    pub fn errors(&self) -> u64 {
        self.outcomes.errors.get() + self.outcomes.disconnects.get()
    }

    /// # Errors
    /// A node does not report its metrics.
    pub async fn measure(&mut self, messages_per_s: f64, duration: Duration) -> anyhow::Result<Measurement> {
        let (errors, refused) = (self.errors(), metric_sum(&self.cluster, "chat_load_shedding_refused_total").await?);
        self.outcomes.take_waits();
        let from = Instant::now() + LEAD_IN;
        let until = from + duration;
        self.outcomes.restart(Some(from..until));
        let chats = self.spawn_chats(self.period(messages_per_s), until);
        let (cpu_percent, search_delay_ms, has_shed) = tokio::join!(
            cpu_percent(&self.cluster, from, until),
            // A backlog is largest at the end.
            Box::pin(self.search_delay_ms(until - SEARCH_DELAY_MAX.min(duration))),
            Box::pin(self.watch_shedding(from, until)),
        );
        self.visitors = chats.join_all().await;
        let (mean_response_ms, p99_response_ms) = self.outcomes.take_times_ms().unzip();
        let has_shed = has_shed? || metric_sum(&self.cluster, "chat_load_shedding_refused_total").await? > refused;
        let errors = self.errors() - errors;
        Ok(Measurement {
            messages_per_s,
            answers_per_s: round(self.outcomes.answered() as f64 / duration.as_secs_f64(), 1),
            mean_response_ms,
            p99_response_ms,
            waits: self.outcomes.take_waits(),
            search_delay_ms,
            errors,
            has_shed,
            cpu_percent,
        })
    }

    /// Applies a load, and returns the answers per second of the nodes' CPU time.
    /// # Errors
    /// The site has had errors.
    pub async fn answers_per_cpu_s(&mut self, messages_per_s: f64, duration: Duration) -> anyhow::Result<f64> {
        let cpu = |cluster: &Cluster| cluster.pids().into_iter().map(cpu_of).sum::<Duration>();
        // The CPU time is counted until the last answer, so every answer counts.
        self.outcomes.restart(None);
        let cpu_before = cpu(&self.cluster);
        self.visitors = self.spawn_chats(self.period(messages_per_s), Instant::now() + duration).join_all().await;
        let used = cpu(&self.cluster).saturating_sub(cpu_before);
        ensure!(self.errors() == 0, "{} had {} errors", self.cluster.binary().display(), self.errors());
        Ok(self.outcomes.answered() as f64 / used.as_secs_f64())
    }

    /// Waits until load shedding stops. With `needs_search`, it also waits until the search index has caught up.
    pub async fn recover(&self, needs_search: bool) {
        let recovered = wait::until("the cluster recovers", RECOVERY_TIMEOUT, async || {
            let is_calm = metric_sum(&self.cluster, "chat_load_shedding_level").await.ok()? < 0.5;
            (is_calm && (!needs_search || metric_sum(&self.cluster, "chat_search_behind").await.ok()? < 100.0))
                .then_some(())
        });
        if let Err(error) = recovered.await {
            eprintln!("{error:#}");
        }
    }

    /// The time between two questions of one visitor. Each question leads to two messages.
    pub fn period(&self, messages_per_s: f64) -> Duration {
        Duration::from_secs_f64(2.0 * self.visitors.len() as f64 / messages_per_s)
    }

    /// Starts one task per visitor, which asks a question every `period` and finally returns the visitor.
    fn spawn_chats(&mut self, period: Duration, until: Instant) -> JoinSet<Visitor> {
        let mut chats = JoinSet::new();
        // Visitors close in rotation, because a random number of closes would add noise.
        let first = fastrand::usize(..QUESTIONS_PER_CONVERSATION);
        let closes = self.consoles.is_on(Activity::Assignment);
        for (nth, mut visitor) in self.visitors.drain(..).enumerate() {
            let mut question_count = first + nth;
            let mut due = Instant::now() + period.mul_f64(fastrand::f64());
            chats.spawn_local(async move {
                while due < until {
                    visitor.ask_at(due).await;
                    question_count += 1;
                    if closes && question_count.is_multiple_of(QUESTIONS_PER_CONVERSATION) {
                        visitor.close().await;
                    }
                    due += period;
                }
                visitor
            });
        }
        chats
    }

    /// Sends a unique word at `at`, and measures the time from its ack until search finds it.
    pub async fn search_delay_ms(&self, at: Instant) -> Option<u64> {
        sleep_until(at).await;
        let word = new_word();
        if let Err(error) = self.prober.say(&word).await {
            self.outcomes.record_error(&error);
            return None;
        }
        ms_until_found(&self.cluster, &self.token, &word, SEARCH_DELAY_MAX).await
    }

    async fn watch_shedding(&self, mut at: Instant, until: Instant) -> anyhow::Result<bool> {
        while at <= until {
            sleep_until(at).await;
            if metric_sum(&self.cluster, "chat_load_shedding_level").await? > 0.0 {
                return Ok(true);
            }
            at += Duration::from_secs(2);
        }
        Ok(false)
    }
}
