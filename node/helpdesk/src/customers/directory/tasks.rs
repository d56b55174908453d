//! The work of a shard's leader for the directory: entering older sessions, and completing interrupted erasures.
//! Invariant: all progress is stored in the shard, so a new leader continues it.

use super::person::erase_sealed;
use actix_web::web::Data;
use chat::{ApplyError, Rows};
use cluster::shard::Shard;
use node_services::app::App;
use proto::ids::{SessionId, SiteId};
use std::sync::Arc;
use std::time::Duration;

/// The pause between two commands of a scan, which leaves room for the mails that assign conversations.
const SCAN_PAUSE: Duration = Duration::from_millis(100);
const SCAN_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// An erasure is resumed when two checks in a row find its seal.
const SEAL_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Runs until the process ends.
pub async fn watch(app: Data<App>) {
    futures_util::future::join(scan_sessions(&app), Box::pin(resume_erasures(&app))).await;
}

/// Reads on a thread for blocking work, because these tasks run on the main thread, which must not wait for the disk.
async fn read<T: Send + 'static>(
    shard: &Arc<Shard>,
    query: fn(&mut chat::Shard, &dyn Rows) -> Result<T, ApplyError>,
) -> Result<T, String> {
    let shard = shard.clone();
    let found = cluster::blocking(move || shard.peek(query)).await;
    found.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}

async fn scan_sessions(app: &App) {
    loop {
        let mut pause = SCAN_CHECK_INTERVAL;
        for shard in app.cluster.router.led() {
            match read(&shard, |state, rows| state.next_identifier_report(rows)).await {
                Ok(Some(command)) => {
                    // After a failure, the stored cursor leads to the same command.
                    shard.propose_and_wait(&command).await;
                    pause = SCAN_PAUSE;
                }
                Ok(None) => {}
                Err(error) => tracing::error!(shard = %shard.id, %error, "failed to list sessions for the directory"),
            }
        }
        tokio::time::sleep(pause).await;
    }
}

async fn resume_erasures(app: &App) {
    let mut before: Vec<(SiteId, SessionId)> = Vec::new();
    loop {
        tokio::time::sleep(SEAL_CHECK_INTERVAL).await;
        let mut sealed: Vec<(SiteId, SessionId)> = Vec::new();
        for shard in app.cluster.router.led() {
            match read(&shard, |state, rows| state.sealed_customers(rows)).await {
                Ok(found) => sealed.extend(found),
                Err(error) => tracing::error!(shard = %shard.id, %error, "failed to list the erasures in progress"),
            }
        }
        for &(site, root) in sealed.iter().filter(|one| before.contains(*one)) {
            if let Err(problem) = erase_sealed(app, site, root).await {
                tracing::warn!(%site, detail = %problem.detail, "failed to complete the erasure of a customer; retrying");
            }
        }
        before = sealed;
    }
}
