//! The requests that a console makes by itself. They imitate the measured version's `web/console/desk/`.

use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout_at};

use super::Console;
use crate::crowd::Activity::{self, CountPolls, DeskPolls, Reloads, Searches};

/// The console's delay between a change and the refresh that follows it.
const REFRESH_DELAY: Duration = Duration::from_millis(300);
/// On larger sites, the console reloads lists and people less often.
const AGENTS_AT_FULL_RATE: f64 = 200.0;
const PRELOADED_SEATS_MAX: usize = 20;
/// The number of rows that the console loads for a list.
const LIST_ROWS: usize = 100;

impl Console {
    /// Runs until it is dropped.
    pub(super) async fn poll(&self) {
        let never = Notify::new();
        tokio::join!(
            self.repeat(DeskPolls, || 5.0, &self.seat_changed, async |is_poll| self.load_desk(is_poll).await),
            self.repeat(CountPolls, || 4.0, &self.own_changed, async |_| self.load_counts().await),
            self.repeat(Reloads, || self.reload_secs(30.0), &never, async |_| self.load_lists().await),
            self.repeat(Reloads, || self.reload_secs(60.0), &never, async |_| self.load_people().await),
            self.repeat(Searches, || 300.0, &never, async |_| self.search().await),
        );
    }

    /// Calls `load` with true at each interval, and with false soon after `changed`, until the activity is off.
    async fn repeat(
        &self,
        activity: Activity,
        interval_secs: impl Fn() -> f64,
        changed: &Notify,
        load: impl AsyncFn(bool) -> anyhow::Result<()>,
    ) {
        let mut due = Instant::now() + Duration::from_secs_f64(interval_secs() * fastrand::f64());
        loop {
            let is_poll = timeout_at(due, changed.notified()).await.is_err();
            if !is_poll {
                sleep(REFRESH_DELAY).await;
            }
            if !self.team.is_on(activity) {
                return;
            }
            if let Err(error) = Box::pin(load(is_poll)).await {
                self.team.outcomes.record_error(&error);
            }
            due = Instant::now() + Duration::from_secs_f64(interval_secs());
        }
    }

    fn reload_secs(&self, secs: f64) -> f64 {
        if self.team.is_legacy_server { secs } else { secs * (self.team.size as f64 / AGENTS_AT_FULL_RATE).max(1.0) }
    }

    async fn load_desk(&self, is_poll: bool) -> anyhow::Result<()> {
        let seats = if self.team.size > PRELOADED_SEATS_MAX { "mine" } else { "all" };
        let path = match (self.team.is_legacy_server, is_poll) {
            (true, _) => "/v1/desk".to_owned(),
            (false, true) => format!("/v1/desk?seats={seats}&max_age_ms=1000"),
            (false, false) => format!("/v1/desk?seats={seats}"),
        };
        self.api.get(&path).await.map(drop)
    }

    async fn load_counts(&self) -> anyhow::Result<()> {
        if !self.team.is_legacy_server {
            // This is the smallest `max_age_ms` that the console sends.
            return self.api.get("/v1/inbox/counts?summary=true&max_age_ms=300").await.map(drop);
        }
        self.api.get("/v1/inbox/counts").await?;
        self.api.get("/v1/visitors/online?limit=1").await.map(drop)
    }

    async fn load_lists(&self) -> anyhow::Result<()> {
        self.load_list(&format!("state=open&agent={}", self.agent)).await?;
        if self.shows_queue {
            self.load_list("state=waiting&sort=wait").await?;
        } else if self.team.is_legacy_server {
            self.load_list(&format!("state=closed&agent={}", self.agent)).await?;
        }
        Ok(())
    }

    async fn load_list(&self, query: &str) -> anyhow::Result<()> {
        self.load_pages(&format!("/v1/inbox?limit={LIST_ROWS}&{query}"), "lines", LIST_ROWS).await
    }

    async fn load_people(&self) -> anyhow::Result<()> {
        self.load_pages("/v1/agents?limit=200", "agents", usize::MAX).await?;
        for path in ["/v1/labels", "/v1/attributes", "/v1/me", "/v1/sla"] {
            self.api.get(path).await?;
        }
        Ok(())
    }

    async fn load_pages(&self, path: &str, field: &str, wanted: usize) -> anyhow::Result<()> {
        let (mut found, mut after) = (0, String::new());
        while found < wanted {
            let page = self.api.get_json(&format!("{path}{after}")).await?;
            let Some(next) = page["next"].as_str() else { break };
            found += page[field].as_array().map_or(0, Vec::len);
            after = format!("&after={next}");
        }
        Ok(())
    }

    /// Searches the messages and the customers for a word from the last question.
    async fn search(&self) -> anyhow::Result<()> {
        let word: String = self.last_question.borrow().chars().take_while(|c| c.is_alphanumeric()).take(12).collect();
        if word.is_empty() {
            return Ok(());
        }
        let encoded = word.bytes().map(|byte| format!("%{byte:02X}")).collect::<Vec<_>>().concat();
        self.api.get(&format!("/v1/search?limit=100&q={encoded}")).await?;
        self.api.get(&format!("/v1/inbox?who={encoded}")).await.map(drop)
    }
}
