//! Scans a shard's open conversations for rules on elapsed time.
//! Invariant: the scan keeps no replicated state. It reads a session again only if it changed or a rule is due.

use super::CHECK_INTERVAL;
use super::catalog::SiteRules;
use super::runner::{Runner, TryAgain};
use chat::ApplyError;
use cluster::shard::Shard;
use futures_util::future::join_all;
use proto::ids::{SessionId, SiteId};
use std::collections::BTreeMap;

/// The time between two scans of a site, unless it has a rule with a shorter period. In milliseconds.
const SCAN_INTERVAL_MS: u64 = 30_000;
/// A session is read at least this often, because its facts and the SLA can change without an event. In milliseconds.
const RECHECK_MS: u64 = 600_000;
/// How many sessions run their rules at the same time.
const CONCURRENT_MAX: usize = 32;

/// The result of a site's last scan.
#[derive(Default)]
struct Scan {
    /// The hash of the rules that it used.
    digest: u64,
    next_scan_ms: u64,
    /// When each conversation last changed, and when it must be read again even without a change.
    sessions: BTreeMap<SessionId, (u64, u64)>,
}

/// Runs until it is dropped.
pub(super) async fn scan_forever(runner: &Runner) {
    let mut scans: BTreeMap<SiteId, Scan> = BTreeMap::new();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        step(runner, &mut scans).await;
    }
}

/// Scans the sites that are due.
async fn step(runner: &Runner, scans: &mut BTreeMap<SiteId, Scan>) {
    let Some(sites) = runner.catalog.sites() else { return };
    scans.retain(|site, scan| sites.get(site).is_some_and(|rules| rules.digest == scan.digest));
    for (site, rules) in sites.iter() {
        if rules.on_time.is_empty() || scans.get(site).is_some_and(|scan| runner.clock.now_ms() < scan.next_scan_ms) {
            continue;
        }
        let before = scans.remove(site).unwrap_or_default();
        if let Ok(scan) = scan_site(runner, *site, rules, before).await {
            scans.insert(*site, scan);
        }
    }
}

async fn scan_site(runner: &Runner, site: SiteId, rules: &SiteRules, before: Scan) -> Result<Scan, TryAgain> {
    let shard = runner.shard.clone();
    let open = cluster::blocking(move || open_sessions(&shard, site)).await.map_err(|_| TryAgain)?;
    let open = open.map_err(|error| runner.report(&error))?;
    let started_ms = runner.clock.now_ms();
    let mut sessions = BTreeMap::new();
    let mut pending = Vec::new();
    for (session, last_ms) in open {
        match before.sessions.get(&session) {
            Some(known) if known.0 == last_ms && started_ms < known.1 => _ = sessions.insert(session, *known),
            _ => pending.push((session, last_ms)),
        }
    }
    for chunk in pending.chunks(CONCURRENT_MAX) {
        let mut runs = Vec::new();
        for (session, _) in chunk {
            runs.push(runner.run((site, *session), None, &rules.on_time));
        }
        let results = join_all(runs).await;
        for ((session, last_ms), result) in chunk.iter().zip(results) {
            // The next scan tries again after a failure.
            sessions.insert(*session, (*last_ms, result.unwrap_or(0).min(started_ms + RECHECK_MS)));
        }
        tokio::task::yield_now().await;
    }
    let periods = rules.on_time.iter().map(|rule| rule.after_ms).filter(|after_ms| *after_ms > 0);
    Ok(Scan {
        digest: rules.digest,
        next_scan_ms: runner.clock.now_ms() + periods.fold(SCAN_INTERVAL_MS, u64::min),
        sessions,
    })
}

/// The site's open conversations in a shard, each with the time of its last change. It may wait for the disk.
pub(super) fn open_sessions(shard: &Shard, site: SiteId) -> Result<Vec<(SessionId, u64)>, ApplyError> {
    let (reader, rows) = shard.detach(|state| state.inbox_reader(site));
    reader.open_sessions(&rows)
}
