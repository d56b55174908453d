//! Follows a shard's feed, and runs the rules that its events trigger.
//! Invariant: the stored cursor moves past an event only after its rules have run. A new leader continues from there.

use super::CHECK_INTERVAL;
use super::catalog::{SiteRules, Sites};
use super::runner::{Runner, TryAgain};
use chat::automation::{Rule, is_anchor};
use futures_util::future::join_all;
use proto::ids::{SessionId, SiteId};
use proto::log::command::Command;
use proto::model::automation::RULES_CURSOR;
use proto::model::webhook::{WebhookChange, WebhookStep};
use proto::peer::ShardReply;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Time between two checks for new events when there were none.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The minimum interval between writes of the cursor to the log. It can be long, because reading events again after a
/// failover is harmless.
const SAVE_INTERVAL: Duration = Duration::from_secs(5);
/// The feed entries that are read at a time.
const PAGE_ENTRIES: usize = 256;
/// How long a rule counts as new, in milliseconds. It covers a refresh of the catalog and a failover.
const NEW_RULE_MS: u64 = 60_000;

/// How far this leader has read the feed.
struct Progress {
    after: u64,
    saved_at: Instant,
    /// The rules that have seen all of their events up to `after`.
    caught_up: Arc<Sites>,
}

/// Runs until it is dropped.
pub(super) async fn follow(runner: &Runner) {
    let mut progress = Progress { after: 0, saved_at: Instant::now(), caught_up: Arc::default() };
    let mut may_have_cursor = true;
    loop {
        let pause = match runner.catalog.sites() {
            Some(sites) if sites.values().any(|rules| !rules.on_events.is_empty()) => {
                may_have_cursor = true;
                step(runner, &sites, &mut progress).await.unwrap_or(CHECK_INTERVAL)
            }
            Some(_) if may_have_cursor => {
                may_have_cursor = remove_cursor(runner).await.is_err();
                CHECK_INTERVAL
            }
            _ => CHECK_INTERVAL,
        };
        tokio::time::sleep(pause).await;
    }
}

/// Handles one page of the feed. Returns the pause before the next one.
async fn step(runner: &Runner, sites: &Arc<Sites>, progress: &mut Progress) -> Result<Duration, TryAgain> {
    let (Some(saved), head) = runner.read(|state, rows| state.webhook(rows, RULES_CURSOR))? else {
        return log(runner, WebhookChange::Begin).await.map(|()| POLL_INTERVAL);
    };
    progress.after = progress.after.max(saved.after);
    if !Arc::ptr_eq(sites, &progress.caught_up) {
        catch_up(runner, &new_rules(sites, &progress.caught_up, runner.clock.now_ms()), progress.after).await?;
        progress.caught_up = Arc::clone(sites);
    }
    if progress.after < head {
        progress.after = run_page(runner, sites, progress.after, PAGE_ENTRIES).await?;
    }
    if progress.after > saved.after && progress.saved_at.elapsed() >= SAVE_INTERVAL {
        let (version, after) = (saved.version, progress.after);
        let step = WebhookStep { version, after, lags: Vec::new(), given_up: Vec::new(), again: Vec::new(), missed: 0 };
        log(runner, WebhookChange::Step(Box::new(step))).await?;
        progress.saved_at = Instant::now();
    }
    Ok(if progress.after < head { Duration::ZERO } else { POLL_INTERVAL })
}

/// Returns the event-triggered rules that were saved recently and are not in `known`.
fn new_rules(sites: &Sites, known: &Sites, now_ms: u64) -> Sites {
    let mut found = Sites::new();
    let oldest_ms = now_ms.saturating_sub(NEW_RULE_MS);
    for (site, rules) in sites {
        let before: &[Rule] = known.get(site).map(|rules| rules.on_events.as_slice()).unwrap_or_default();
        let is_known = |rule: &Rule| before.iter().any(|old| old.name == rule.name && old.since_ms == rule.since_ms);
        let on_events: Vec<Rule> =
            rules.on_events.iter().filter(|rule| rule.since_ms >= oldest_ms && !is_known(rule)).cloned().collect();
        if !on_events.is_empty() {
            found.insert(*site, Arc::new(SiteRules { digest: rules.digest, on_events, on_time: Vec::new() }));
        }
    }
    found
}

/// Runs new rules for the events up to `upto`. This node read those events after the rules were saved, but before it
/// had loaded them.
async fn catch_up(runner: &Runner, sites: &Sites, upto: u64) -> Result<(), TryAgain> {
    let Some(since_ms) = sites.values().flat_map(|rules| &rules.on_events).map(|rule| rule.since_ms).min() else {
        return Ok(());
    };
    let position = runner.shard.peek_blocking(|state, rows| state.feed_position_at(rows, since_ms));
    let mut after = position.map_err(|error| runner.report(&error))?;
    while after < upto {
        after = run_page(runner, sites, after, PAGE_ENTRIES.min((upto - after) as usize)).await?;
        tokio::task::yield_now().await;
    }
    Ok(())
}

/// Runs the rules for one page of the feed. Returns the number of the last entry that was handled.
async fn run_page(runner: &Runner, sites: &Sites, after: u64, limit: usize) -> Result<u64, TryAgain> {
    let has_rules = |site: SiteId| sites.get(&site).is_some_and(|rules| !rules.on_events.is_empty());
    let page = runner.shard.peek_blocking(|state, rows| state.feed_of(rows, after, limit, has_rules));
    let page = page.map_err(|error| runner.report(&error))?;
    if page.first > after + 1 {
        let missed = page.first - after - 1;
        tracing::warn!(shard = %runner.shard.id, missed, "automation rules fell behind the feed, and missed events");
    }
    let mut anchors: BTreeMap<(SiteId, SessionId), Vec<u64>> = BTreeMap::new();
    for entry in &page.events {
        let (Some(event), Some(rules)) = (&entry.event, sites.get(&entry.site)) else { continue };
        if is_anchor(&rules.on_events, &event.body) {
            anchors.entry((entry.site, entry.session)).or_default().push(entry.seq);
        }
    }
    let mut runs = Vec::new();
    for (key, seqs) in anchors {
        runs.push(run_session(runner, key, seqs, &sites[&key.0]));
    }
    let results = join_all(runs).await;
    if results.iter().all(Result::is_ok) { Ok(page.next) } else { Err(TryAgain) }
}

async fn run_session(
    runner: &Runner,
    key: (SiteId, SessionId),
    seqs: Vec<u64>,
    rules: &SiteRules,
) -> Result<(), TryAgain> {
    for seq in seqs {
        runner.run(key, Some(seq), &rules.on_events).await?;
    }
    Ok(())
}

/// Removes the cursor when the last rule is gone, so that the next rule does not begin with a backlog.
async fn remove_cursor(runner: &Runner) -> Result<(), TryAgain> {
    let (saved, _) = runner.read(|state, rows| state.webhook(rows, RULES_CURSOR))?;
    if saved.is_some() { log(runner, WebhookChange::End).await } else { Ok(()) }
}

async fn log(runner: &Runner, change: WebhookChange) -> Result<(), TryAgain> {
    match runner.propose(Command::Webhook { webhook: RULES_CURSOR, change }).await {
        ShardReply::Done => Ok(()),
        _ => Err(TryAgain),
    }
}
