//! Stores a channel account's status for admins, and its cursor, as resources at the site's desk.
//! Invariant: only a platform's error texts can hold a visitor's details, and they are erased with the visitor. The
//! cursor and the list of left-out messages are written before a message is acknowledged, and the other items when
//! possible.

use super::accounts::{self, LiveAccount};
use actix_web::web::Data;
use channels::{Account, LeftOut, Reason};
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::resources::{items, remove_where, write_many};
use proto::ids::{SessionId, SiteId};
use proto::model::resources::{Item, ItemKind};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime};
use utoipa::ToSchema;
use xxhash_rust::xxh3::xxh3_64;

pub(super) const KIND: ItemKind = ItemKind::ChannelState;
/// How often a node writes the same item of an account.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// The maximum number of undelivered messages that a site lists. Each also shows its state in its conversation.
const FAILURES_MAX: usize = 200;
const FAILED: &str = "/failed/";
/// The maximum number of left-out messages that a site lists. Their sessions keep the notes. Together with the other
/// items of 50 accounts, they fit into a site's 1,000 resources of this kind.
const LEFT_OUT_MAX: usize = 500;
/// How long a message waits for its turn to be listed.
const LISTING_TIMEOUT: Duration = Duration::from_secs(5);
const LEFT_OUT: &str = "/left-out/";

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

/// A message that did not become part of a conversation.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ChannelLeftOut {
    /// The sender's session. Null if there is no sender to reply to.
    #[schema(value_type = Option<String>)]
    pub session: Option<SessionId>,
    /// The sequence number of the note about it in that session.
    pub seq: Option<u64>,
    /// When it arrived, in milliseconds since 1970.
    pub at_ms: u64,
    /// `blocked`, `filtered`, `filter_failed`, `not_held`, `automatic`, `own_address`, `no_sender`, `bounce`,
    /// `unreadable`, `erased`, `group`, `unknown_user` or `other`. Later releases may add codes.
    #[schema(value_type = String)]
    pub code: Reason,
    /// The reason with its details, in English.
    pub reason: String,
}

/// The status items of all of a site's accounts.
#[derive(Default)]
pub struct Statuses(Vec<Item>);

impl Statuses {
    pub async fn read(app: &App, site: SiteId) -> Result<Statuses, Problem> {
        items(app, site, KIND).await.map(Statuses)
    }

    /// `what` is `cursor`, `received`, `error` or `dropped`.
    pub fn get<T: DeserializeOwned>(&self, account: &str, what: &str) -> Option<T> {
        let name = format!("{account}/{what}");
        serde_json::from_str(&self.0.iter().find(|item| item.name == name)?.text).ok()
    }

    /// The failures whose item names start with `prefix`, newest first.
    pub fn failures(&self, prefix: &str) -> Vec<(&str, ChannelFailure)> {
        self.list(prefix, FAILED, |failure: &ChannelFailure| failure.at_ms)
    }

    /// Like [`Statuses::failures`], for the messages that were left out.
    pub fn left_out(&self, prefix: &str) -> Vec<(&str, ChannelLeftOut)> {
        self.list(prefix, LEFT_OUT, |entry: &ChannelLeftOut| entry.at_ms)
    }

    pub(super) fn list<T: DeserializeOwned>(&self, prefix: &str, list: &str, at_ms: fn(&T) -> u64) -> Vec<(&str, T)> {
        let wanted = self.0.iter().filter(|item| item.name.starts_with(prefix) && item.name.contains(list));
        let mut all: Vec<(&str, T)> =
            wanted.filter_map(|item| Some((item.name.as_str(), serde_json::from_str(&item.text).ok()?))).collect();
        all.sort_by_key(|(_, entry)| std::cmp::Reverse(at_ms(entry)));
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

/// Adds a message to the account's list of left-out ones, once however often it is delivered.
/// # Errors
/// The shard of the site's desk has no leader, or too many messages wait to be listed.
pub async fn add_left_out(app: &App, account: &LiveAccount, left_out: LeftOut) -> Result<(), Problem> {
    let turn = tokio::time::timeout(LISTING_TIMEOUT, account.listing.acquire()).await;
    let _turn = turn.map_err(|_| Problem::unavailable("too many messages are being left out: try again"))?;
    let changes = left_out_changes(&Statuses::read(app, account.site).await?, &account.name, left_out, now_ms());
    write_many(app, account.site, KIND, changes).await
}

/// A full list drops the oldest entry of the sender with the most entries, so that a flood hides no other sender.
fn left_out_changes(
    statuses: &Statuses,
    account: &str,
    left_out: LeftOut,
    at_ms: u64,
) -> Vec<(String, Option<String>)> {
    let LeftOut { cid, code, reason, session, seq } = left_out;
    let cid = if cid.is_empty() { format!("{at_ms} {:?}", SystemTime::now()) } else { cid };
    let sender = session.map_or_else(|| format!("{code:?}"), |session| session.to_string());
    let name = format!("{account}{LEFT_OUT}{sender}.{:x}", xxh3_64(cid.as_bytes()));
    let mut others = statuses.left_out("");
    others.retain(|(other, _)| *other != name);
    let mut by_sender: BTreeMap<&str, Vec<(&str, u64)>> = BTreeMap::new();
    for &(other, ChannelLeftOut { at_ms, .. }) in &others {
        by_sender.entry(other.rsplit_once('.').map_or(other, |(sender, _)| sender)).or_default().push((other, at_ms));
    }
    let mut changes = Vec::new();
    let mut dropped: BTreeMap<&str, u64> = BTreeMap::new();
    for _ in LEFT_OUT_MAX - 1..others.len() {
        let oldest_ms = |entries: &[(&str, u64)]| entries.last().map(|(_, at_ms)| std::cmp::Reverse(*at_ms));
        let longest = by_sender.values_mut().max_by_key(|entries| (entries.len(), oldest_ms(entries.as_slice())));
        let Some((oldest, _)) = longest.and_then(Vec::pop) else { break };
        *dropped.entry(oldest.split('/').next().unwrap_or_default()).or_default() += 1;
        changes.push((oldest.to_owned(), None));
    }
    for (owner, count) in dropped {
        let total = statuses.get::<u64>(owner, "dropped").unwrap_or(0) + count;
        changes.push((format!("{owner}/dropped"), Some(total.to_string())));
    }
    changes.push((name, serde_json::to_string(&ChannelLeftOut { session, seq, at_ms, code, reason }).ok()));
    changes
}

/// Removes an erased visitor from the lists of left-out and undelivered messages, and the last error of their account.
/// # Errors
/// The shard of the site's desk has no leader.
pub async fn forget(app: &App, site: SiteId, session: SessionId, account: Option<&str>) -> Result<(), Problem> {
    if accounts::of_site(app, site).is_empty() {
        return Ok(());
    }
    let (left_out, failed) = (format!("{LEFT_OUT}{session}"), format!("{FAILED}{session}."));
    let error = account.map(|account| format!("{account}/error"));
    let is_about = |name: &str| name.contains(&left_out) || name.contains(&failed) || error.as_deref() == Some(name);
    remove_where(app, site, KIND, is_about).await
}

fn failure_name(account: &str, session: SessionId, seq: u64) -> String {
    format!("{account}{FAILED}{session}.{seq}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(statuses: &mut Statuses, account: &str, (session, number): (u128, usize)) {
        let left_out = LeftOut::new(&number.to_string(), Reason::Blocked, "blocked");
        let left_out = LeftOut { session: Some(SessionId(session)), ..left_out };
        for (name, text) in left_out_changes(statuses, account, left_out, number as u64) {
            assert!(name.len() <= chat::limits::RESOURCE_NAME_BYTES_MAX);
            statuses.0.retain(|item| item.name != name);
            statuses.0.extend(text.map(|text| Item { name, text }));
        }
    }

    #[test]
    fn a_full_list_drops_and_counts_the_oldest_entries_of_a_flood() {
        let (mut statuses, flooded) = (Statuses(Vec::new()), "a.".repeat(32));
        for number in [0, 1, 1] {
            add(&mut statuses, "shop", (1, number));
        }
        for number in (2..LEFT_OUT_MAX + 3).chain([LEFT_OUT_MAX]) {
            add(&mut statuses, &flooded, (2, number));
        }
        let times = |account: &str| -> Vec<u64> {
            statuses.left_out(&format!("{account}/")).iter().map(|(_, entry)| entry.at_ms).collect()
        };
        assert_eq!(times("shop"), [1, 0]);
        assert_eq!(times(&flooded), (5..LEFT_OUT_MAX as u64 + 3).rev().collect::<Vec<u64>>());
        assert_eq!((statuses.get::<u64>("shop", "dropped"), statuses.get::<u64>(&flooded, "dropped")), (None, Some(3)));
    }
}
