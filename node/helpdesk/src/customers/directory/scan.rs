//! Adds sessions that were created before an upgrade or a restore to their sites' customer directories.
//! Invariant: a shard's scan is complete only after the directories have applied all of its reports.

use super::tasks::{IDLE_PAUSE, read, serving_shards};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_sockets::calls::ask::ask_responsive;
use node_sockets::reads::customers::DirectoryScanRequest;
use proto::ids::{Epoch, ShardId};
use proto::log::command::Command;
use proto::version::Feature;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// The pause between two commands of a scan, which leaves room for the shard mail that assigns conversations.
const SCAN_PAUSE: Duration = Duration::from_millis(100);
/// How long a request waits for the scans. Those of a new or small cluster take less.
const WAIT_TIMEOUT: Duration = Duration::from_secs(5);
const WAIT_PAUSE: Duration = Duration::from_millis(250);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// For each destination shard with undelivered shard mail: its ID, and the first and last pending seq.
type PendingMail = Vec<(ShardId, u64, u64)>;

/// Waits until every session has its links, so that a request for a whole customer misses none.
/// # Errors
/// A scan is still running, or a shard has no leader.
pub(crate) async fn wait_for_links(app: &App) -> Result<(), Problem> {
    let deadline = Instant::now() + WAIT_TIMEOUT;
    loop {
        let responses = Box::pin(ask_responsive(app, &DirectoryScanRequest, RESPONSE_TIMEOUT)).await;
        let scans: Vec<(ShardId, bool)> = responses.into_iter().flat_map(|(_, scans)| scans).collect();
        match check_scans(&scans, app.cluster.shards as usize) {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(WAIT_PAUSE).await,
            result => return result,
        }
    }
}

fn check_scans(scans: &[(ShardId, bool)], shards: usize) -> Result<(), Problem> {
    let complete: BTreeSet<ShardId> = scans.iter().filter(|(_, is_done)| *is_done).map(|(shard, _)| *shard).collect();
    if complete.len() >= shards {
        Ok(())
    } else if scans.iter().all(|(_, is_done)| *is_done) {
        Err(Problem::unavailable("a shard has no leader right now: try again in a moment"))
    } else {
        let detail = "customers are still being linked after an upgrade or a restore: try again in a few minutes";
        Err(Problem::unavailable(detail).of_kind("linking-customers"))
    }
}

/// Runs until the process ends.
pub(super) async fn scan_sessions(app: &App) {
    // After version 7, only a restore or a recovery restarts a scan, so it stays complete for the rest of an epoch.
    let mut complete: BTreeMap<ShardId, Epoch> = BTreeMap::new();
    let mut endings: BTreeMap<ShardId, Ending> = BTreeMap::new();
    loop {
        let mut pause = IDLE_PAUSE;
        for (shard, epoch) in serving_shards(app) {
            if complete.get(&shard.id) == Some(&epoch) {
                continue;
            }
            let next = read(&shard, |state, rows| {
                Ok((state.next_identifier_report(rows)?, state.outbox_targets(), state.version()))
            });
            match next.await {
                Ok((Some(command), pending, _)) => {
                    if let Some(command) = endings.entry(shard.id).or_default().next(command, epoch, &pending) {
                        // After a failure, the stored cursor leads to the same command.
                        shard.propose_and_wait(&command).await;
                    }
                    pause = SCAN_PAUSE;
                }
                Ok((None, _, version)) => complete.extend(Feature::Claims.is_in(version).then_some((shard.id, epoch))),
                Err(error) => tracing::error!(shard = %shard.id, %error, "failed to list sessions for the directory"),
            }
        }
        tokio::time::sleep(pause).await;
    }
}

/// The mail that was pending after a scan's last report. Later mail is ignored, so that a busy shard completes too.
#[derive(Default)]
struct Ending(Option<(Epoch, PendingMail)>);

impl Ending {
    /// Returns the command to propose. The scan ends with a command of its own, once its reports are delivered.
    fn next(&mut self, mut command: Command, epoch: Epoch, pending: &[(ShardId, u64, u64)]) -> Option<Command> {
        if let Command::ReportIdentifiers { sessions, next } = &mut command
            && (next.is_some() || !sessions.is_empty())
        {
            *next = next.or(sessions.last().copied());
            self.0 = None;
            return Some(command);
        }
        self.0.take_if(|(known, _)| *known != epoch);
        let (_, awaited) = self.0.get_or_insert_with(|| (epoch, pending.to_vec()));
        let is_pending = |to: ShardId, seq: u64| pending.iter().any(|(known, first, _)| *known == to && *first <= seq);
        (!awaited.iter().any(|(to, _, last)| is_pending(*to, *last))).then_some(command)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ids::SessionId;

    #[test]
    fn a_scan_ends_only_after_its_reports_are_delivered() {
        let (mut ending, last) = (Ending::default(), SessionId(7));
        let report = |sessions, next| Command::ReportIdentifiers { sessions, next };
        assert_eq!(ending.next(report(vec![last], None), Epoch(1), &[]), Some(report(vec![last], Some(last))));
        let mut ends = |epoch, first, last| {
            ending.next(report(Vec::new(), None), Epoch(epoch), &[(ShardId(1), first, last)]).is_some()
        };
        assert_eq!([ends(1, 3, 5), ends(1, 5, 8), ends(1, 6, 9)], [false, false, true]);
        assert!(!ends(2, 6, 9), "another leader may have reported more");
    }

    #[test]
    fn whole_customer_requests_fail_until_every_shard_is_scanned() {
        let (one, two) = (ShardId(1), ShardId(2));
        let running = check_scans(&[(one, true), (two, false)], 2).unwrap_err();
        assert_eq!((running.status, running.kind.as_str()), (503, "urn:everdesk:problem:linking-customers"));
        assert_eq!(check_scans(&[(one, true), (one, true)], 2).unwrap_err().status, 503);
        assert!(check_scans(&[(one, true), (two, true)], 2).is_ok());
    }
}
