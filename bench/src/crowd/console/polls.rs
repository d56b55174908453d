//! The requests that a console makes by itself. They imitate the measured version's `web/console/desk/`.

use std::cell::Cell;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::{Build, Console};
use crate::crowd::Activity::{self, Details, Overview, Reloads, Searches};

/// The console's delay between a change and the refresh that follows it.
pub(super) const REFRESH_DELAY: Duration = Duration::from_millis(300);
/// On larger sites, the console reloads lists and people less often.
const AGENTS_AT_FULL_RATE: f64 = 200.0;
const PRELOADED_SEATS_MAX: usize = 20;
/// The number of rows that the console loads for a list, for the agent's own, and for either, or for a search,
/// in release 0.5.0.
const LIST_ROWS: usize = 30;
const OWN_ROWS: usize = 50;
const RELEASED_LIST_ROWS: usize = 100;
/// The number of hits that a search loads at first.
const SEARCH_HITS: usize = 30;
/// The most sessions in one request for presence.
const PRESENCE_SESSIONS_MAX: usize = 100;
/// The delay between a change of the agent's conversations and the request for their totals.
const TOTALS_DELAY: Duration = Duration::from_secs(2);

/// After this time without a push, the console polls the counts or the desk again.
const PUSH_TIMEOUT: Duration = Duration::from_secs(45);
/// The shortest time between two requests for ticket numbers.
const TICKETS_PAUSE_SECS: f64 = 5.0;

/// What the socket has pushed, which decides what the console polls.
#[derive(Default)]
pub(super) struct Pushes {
    counts_at: Cell<Option<Instant>>,
    desk_at: Cell<Option<Instant>>,
    /// Whether a conversation has changed since the counts were last due.
    has_changes: Cell<bool>,
}

impl Pushes {
    /// `push` is the text of an `inbox` frame's body.
    pub fn record(&self, push: &str) {
        let readable_at = |part: &str| part.starts_with('{').then(Instant::now);
        if let Some(counts) = push.strip_prefix(r#"{"lines":[],"counts":"#) {
            self.counts_at.set(readable_at(counts));
        } else if let Some(desk) = push.strip_prefix(r#"{"lines":[],"desk":"#) {
            self.desk_at.set(readable_at(desk));
        } else {
            self.has_changes.set(true);
        }
    }
}

fn is_pushed(at: &Cell<Option<Instant>>) -> bool {
    at.get().is_some_and(|at| at.elapsed() < PUSH_TIMEOUT)
}

impl Console {
    /// Runs until it is dropped.
    pub(super) async fn poll(&self) {
        let never = Notify::new();
        let counts_secs = || if self.pushes.has_changes.take() { 4.0 } else { 15.0 };
        let keys_secs = || self.reload_secs(60.0);
        tokio::join!(
            self.repeat(Overview, || 5.0, &self.seat_changed, async |is_poll| self.load_desk(is_poll).await),
            self.repeat(Overview, counts_secs, &self.own_changed, async |_| self.load_counts().await),
            self.repeat(Reloads, keys_secs, &never, async |_| self.api.get("/v1/end-to-end").await.map(drop)),
            self.repeat(Details, || 10.0, &never, async |_| self.poll_presence().await),
            self.load_tickets(),
            self.poll_totals(),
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
        secs * (self.team.size as f64 / AGENTS_AT_FULL_RATE).max(1.0)
    }

    async fn load_desk(&self, is_poll: bool) -> anyhow::Result<()> {
        if is_poll && is_pushed(&self.pushes.desk_at) {
            return Ok(());
        }
        self.pushes.desk_at.set(None);
        let seats = if self.team.size > PRELOADED_SEATS_MAX { "mine" } else { "all" };
        let max_age = if is_poll { "&max_age_ms=1000" } else { "" };
        self.api.get(&format!("/v1/desk?seats={seats}{max_age}")).await.map(drop)
    }

    async fn load_counts(&self) -> anyhow::Result<()> {
        if is_pushed(&self.pushes.counts_at) {
            return Ok(());
        }
        let max_age_ms = if self.pushes.has_changes.get() { 300 } else { 1_000 };
        self.api.get(&format!("/v1/inbox/counts?summary=true&max_age_ms={max_age_ms}")).await.map(drop)
    }

    /// Checks which of the list's visitors are online. Release 0.5.0 does that whenever its rows change.
    async fn poll_presence(&self) -> anyhow::Result<()> {
        let sessions: Vec<String> = self.rows.borrow().iter().take(PRESENCE_SESSIONS_MAX).cloned().collect();
        if self.team.build == Build::Current && self.loads_details() && !sessions.is_empty() {
            self.api.get(&format!("/v1/visitors/online?sessions={}", sessions.join(","))).await?;
        }
        Ok(())
    }

    /// Loads the ticket of the last conversation, soon after its row has changed.
    async fn load_tickets(&self) {
        while self.team.is_on(Details) {
            self.rows_changed.notified().await;
            sleep(REFRESH_DELAY).await;
            let session = self.shown.borrow().clone();
            if !session.is_empty()
                && let Err(error) = Box::pin(self.api.get(&format!("/v1/tickets?sessions={session}"))).await
            {
                self.team.outcomes.record_error(&error);
            }
            sleep(Duration::from_secs_f64(self.reload_secs(TICKETS_PAUSE_SECS))).await;
        }
    }

    async fn load_lists(&self) -> anyhow::Result<()> {
        let own = format!("state=open&agent={}", self.agent);
        let has_more = self.load_list(&format!("{own}&sort=last"), OWN_ROWS).await?;
        self.has_more_own.set(has_more && self.team.build == Build::Current);
        if self.has_more_own.get() {
            let sort = if self.team.has_sla { "due" } else { "wait" };
            self.load_list(&format!("{own}&sort={sort}"), LIST_ROWS).await?;
        }
        if self.shows_queue {
            self.load_list("state=waiting&sort=wait", LIST_ROWS).await?;
        }
        Ok(())
    }

    /// Counts the agent's unread and late conversations, while their list is only partly loaded.
    async fn poll_totals(&self) {
        while self.team.build == Build::Current && self.team.is_on(Reloads) {
            let interval = Duration::from_secs_f64(self.reload_secs(15.0));
            if timeout(interval, self.event_arrived.notified()).await.is_ok() {
                sleep(TOTALS_DELAY).await;
            }
            if self.has_more_own.get()
                && let Err(error) = Box::pin(self.load_totals()).await
            {
                self.team.outcomes.record_error(&error);
            }
        }
    }

    async fn load_totals(&self) -> anyhow::Result<()> {
        let own = format!("/v1/inbox?state=open&agent={}&limit=1", self.agent);
        self.api.get(&format!("{own}&count_unread=true")).await?;
        if self.team.has_sla {
            self.api.get(&format!("{own}&sla=at_risk&sort=due")).await?;
        }
        Ok(())
    }

    /// Returns whether the list has more rows.
    async fn load_list(&self, query: &str, rows: usize) -> anyhow::Result<bool> {
        let rows = if self.team.build == Build::Current { rows } else { RELEASED_LIST_ROWS };
        self.load_pages(&format!("/v1/inbox?limit={rows}&{query}"), "lines", rows).await
    }

    async fn load_people(&self) -> anyhow::Result<()> {
        self.load_pages("/v1/agents?limit=200", "agents", usize::MAX).await?;
        for path in ["/v1/labels", "/v1/attributes", "/v1/me", "/v1/sla"] {
            self.api.get(path).await?;
        }
        Ok(())
    }

    /// Returns whether more pages follow.
    async fn load_pages(&self, path: &str, field: &str, wanted: usize) -> anyhow::Result<bool> {
        let (mut found, mut after) = (0, String::new());
        while found < wanted {
            let page = self.api.get_json(&format!("{path}{after}")).await?;
            let Some(next) = page["next"].as_str() else { return Ok(false) };
            found += page[field].as_array().map_or(0, Vec::len);
            after = format!("&after={next}");
        }
        Ok(true)
    }

    /// Searches the messages and the customers for a word from the last question.
    async fn search(&self) -> anyhow::Result<()> {
        let word: String = self.last_question.borrow().chars().take_while(|c| c.is_alphanumeric()).take(12).collect();
        if word.is_empty() {
            return Ok(());
        }
        let encoded = word.bytes().map(|byte| format!("%{byte:02X}")).collect::<Vec<_>>().concat();
        let hits = if self.team.build == Build::Current { SEARCH_HITS } else { RELEASED_LIST_ROWS };
        self.api.get(&format!("/v1/search?limit={hits}&q={encoded}&allow_partial=true")).await?;
        self.api.get(&format!("/v1/inbox?who={encoded}")).await.map(drop)
    }
}
