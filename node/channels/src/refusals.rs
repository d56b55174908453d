//! Counts the callbacks that had a valid signature but were refused, for the account's page and a metric. Some
//! platforms give up after a few retries, so this may be the only trace of a message.
//! Invariant: a node keeps its count in memory until the site's desk has stored it, so the count survives an outage.

use super::accounts::{self, LiveAccount, RefusedCallbacks};
use super::status::{KIND, Statuses};
use actix_web::web::Data;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::resources::write_many;
use serde::{Deserialize, Serialize};
use std::sync::{Arc, Weak};
use std::time::Duration;
use utoipa::ToSchema;

const REFUSED: &str = "/refused/";
/// The maximum number of counts that a site stores. Each belongs to one account, node and period.
const COUNTS_MAX: usize = 50;
/// A period ends after this time without a refusal, and is shown for this long after its last one.
const QUIET_MS: u64 = 86_400_000;
const SHOWN_MS: u64 = 7 * 86_400_000;
/// The time between two writes of a count.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);

/// Callbacks with a valid signature that Everdesk did not accept. The platform may have stopped retrying them.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ChannelRefusals {
    /// Each retry counts.
    pub count: u64,
    /// When the first one arrived, in milliseconds since 1970.
    pub since_ms: u64,
    /// When the last one arrived, in milliseconds since 1970.
    pub at_ms: u64,
}

/// A callback that is being stored. It counts as refused unless it is accepted, also if the platform disconnects.
pub(super) struct Attempt {
    app: Data<App>,
    accounts: Vec<Arc<LiveAccount>>,
}

impl Attempt {
    pub(super) fn new(app: &Data<App>, accounts: Vec<Arc<LiveAccount>>) -> Attempt {
        Attempt { app: app.clone(), accounts }
    }

    pub(super) fn accept(mut self) {
        self.accounts.clear();
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        for account in &self.accounts {
            counter(account.platform.spec().name).increment(1);
            let (mut refused, now_ms) = (account.refused.lock(), now_ms());
            if !refused.is_saving && refused.at_ms + QUIET_MS < now_ms {
                (refused.count, refused.since_ms) = (0, now_ms);
            }
            refused.count += 1;
            refused.at_ms = now_ms;
            if !std::mem::replace(&mut refused.is_saving, true) {
                self.app.hub.spawn(save(Arc::downgrade(&self.app.clone().into_inner()), account.clone()));
            }
        }
    }
}

/// The account's recent refusals on all nodes.
pub fn recent(statuses: &Statuses, account: &str) -> Option<ChannelRefusals> {
    let counts = counts(statuses, &format!("{account}/")).into_iter().map(|(_, count)| count);
    counts.filter(|count| count.at_ms + SHOWN_MS > now_ms()).reduce(|all, one| ChannelRefusals {
        count: all.count + one.count,
        since_ms: all.since_ms.min(one.since_ms),
        at_ms: all.at_ms.max(one.at_ms),
    })
}

pub(super) fn counter(kind: &'static str) -> metrics::Counter {
    metrics::counter!("chat_channel_callbacks_refused_total", &[("kind", kind)])
}

fn counts<'a>(statuses: &'a Statuses, prefix: &str) -> Vec<(&'a str, ChannelRefusals)> {
    statuses.list(prefix, REFUSED, |count: &ChannelRefusals| count.at_ms)
}

/// Runs until the latest count is stored, or the account is deleted.
async fn save(weak: Weak<App>, account: Arc<LiveAccount>) {
    while let Some(app) = weak.upgrade() {
        let seen = *account.refused.lock();
        let is_deleted = accounts::find(&app, account.site, &account.name).is_none();
        let is_saved = is_deleted || Box::pin(write(&app, &account, seen)).await.is_ok();
        drop(app);
        tokio::time::sleep(SAVE_INTERVAL).await;
        let mut refused = account.refused.lock();
        if is_saved && refused.count == seen.count {
            refused.is_saving = false;
            return;
        }
    }
}

/// Each node writes the total of its own period, so neither a retry nor another node can distort the sum.
async fn write(app: &App, account: &LiveAccount, seen: RefusedCallbacks) -> Result<(), Problem> {
    let RefusedCallbacks { count, since_ms, at_ms, .. } = seen;
    let name = format!("{}{REFUSED}{}.{since_ms}", account.name, app.cluster.me);
    let statuses = Statuses::read(app, account.site).await?;
    let others = counts(&statuses, "").into_iter().filter(|(other, _)| *other != name);
    let mut changes: Vec<_> = others.skip(COUNTS_MAX - 1).map(|(oldest, _)| (oldest.to_owned(), None)).collect();
    changes.push((name, serde_json::to_string(&ChannelRefusals { count, since_ms, at_ms }).ok()));
    write_many(app, account.site, KIND, changes).await
}
