//! Stores a channel account's status for admins, and its cursor, as resources at the site's desk.
//! Invariant: only the cursor affects delivery. The other items are written when possible, and a node writes them
//! rarely.

use super::accounts::LiveAccount;
use crate::app::App;
use crate::resources::{items, write_many};
use actix_web::web::Data;
use channels::Account;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use proto::ids::{SessionId, SiteId};
use proto::model::resources::{Item, ItemKind};
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};
use utoipa::ToSchema;

const KIND: ItemKind = ItemKind::ChannelState;
/// How often a node writes the same item of an account.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// The maximum number of undelivered messages that a site lists. Each also shows its state in its conversation.
const FAILURES_MAX: usize = 200;
const FAILED: &str = "/failed/";

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ChannelError {
    /// When it happened, in milliseconds since 1970.
    pub at_ms: u64,
    pub detail: String,
}

/// A message that was not delivered.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ChannelFailure {
    #[schema(value_type = String)]
    pub session: SessionId,
    pub seq: u64,
    /// When it failed, in milliseconds since 1970.
    pub at_ms: u64,
    pub detail: String,
}

/// The status items of all of a site's accounts.
pub struct Statuses(Vec<Item>);

impl Statuses {
    pub async fn read(app: &App, site: SiteId) -> Result<Statuses, Problem> {
        Ok(Statuses(if app.cluster.version() < KIND.version() { Vec::new() } else { items(app, site, KIND).await? }))
    }

    /// `what` is `cursor`, `received` or `error`.
    pub fn get<T: serde::de::DeserializeOwned>(&self, account: &str, what: &str) -> Option<T> {
        let name = format!("{account}/{what}");
        serde_json::from_str(&self.0.iter().find(|item| item.name == name)?.text).ok()
    }

    /// The failures whose item names start with `prefix`, newest first.
    pub fn failures(&self, prefix: &str) -> Vec<(&str, ChannelFailure)> {
        let wanted = self.0.iter().filter(|item| item.name.starts_with(prefix) && item.name.contains(FAILED));
        let mut all: Vec<(&str, ChannelFailure)> =
            wanted.filter_map(|item| Some((item.name.as_str(), serde_json::from_str(&item.text).ok()?))).collect();
        all.sort_by_key(|(_, failure)| std::cmp::Reverse(failure.at_ms));
        all
    }
}

/// Stores an item of an account; `None` deletes it.
pub async fn put(app: &App, account: &Account, what: &str, value: Option<&impl Serialize>) -> Result<(), Problem> {
    let text = value.map(|value| serde_json::to_string(value).expect("a status is plain data"));
    write_many(app, account.site, KIND, vec![(format!("{}/{what}", account.name), text)]).await
}

pub fn report_received(app: &Data<App>, account: &LiveAccount) {
    report(app, account, "received", now_ms());
}

/// Shows an error on the account's page.
pub fn report_error(app: &Data<App>, account: &LiveAccount, detail: &str) {
    if report(app, account, "error", ChannelError { at_ms: now_ms(), detail: detail.to_owned() }) {
        tracing::warn!(site = %account.site, channel = account.name, reason = detail, "a channel has failed");
    }
}

fn report(
    app: &Data<App>,
    account: &LiveAccount,
    what: &'static str,
    value: impl Serialize + Send + Sync + 'static,
) -> bool {
    let mut reported = account.reported.lock();
    if reported.get(what).is_some_and(|at| at.elapsed() < REPORT_INTERVAL) {
        return false;
    }
    reported.insert(what, Instant::now());
    let (task_app, account) = (app.clone(), Account::clone(account));
    app.hub.spawn(async move { drop(put(&task_app, &account, what, Some(&value)).await) });
    true
}

/// Adds a message to the account's list of undelivered ones.
pub async fn add_failure(app: &App, account: &Account, session: SessionId, seq: u64, detail: String) {
    let Ok(statuses) = Statuses::read(app, account.site).await else { return };
    let failure = serde_json::to_string(&ChannelFailure { session, seq, at_ms: now_ms(), detail }).ok();
    let oldest = statuses.failures("").into_iter().skip(FAILURES_MAX - 1).map(|(name, _)| (name.to_owned(), None));
    let changes = oldest.chain([(failure_name(&account.name, session, seq), failure)]).collect();
    let _ = write_many(app, account.site, KIND, changes).await;
}

pub async fn remove_failure(
    app: &App,
    site: SiteId,
    account: &str,
    session: SessionId,
    seq: u64,
) -> Result<(), Problem> {
    write_many(app, site, KIND, vec![(failure_name(account, session, seq), None)]).await
}

fn failure_name(account: &str, session: SessionId, seq: u64) -> String {
    format!("{account}{FAILED}{session}.{seq}")
}
