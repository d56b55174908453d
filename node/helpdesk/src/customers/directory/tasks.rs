//! The customer directory's background tasks on a shard's leader: adding older sessions, and completing interrupted
//! erasures.
//! Invariant: all progress is stored in the shard, so a new leader continues it.

use super::erasure::erase_sealed;
use super::scan::scan_sessions;
use actix_web::web::Data;
use chat::{ApplyError, Rows};
use cluster::shard::Shard;
use node_services::app::App;
use proto::ids::{Epoch, SessionId, ShardId, SiteId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The pause between two checks for a new epoch, which read no row.
pub(super) const IDLE_PAUSE: Duration = Duration::from_secs(1);
/// The interval between checks for interrupted erasures. A new leader resumes them at once. After that, an erasure is
/// resumed only if two consecutive checks find it in progress.
const SEAL_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Runs until the process ends.
pub async fn watch(app: Data<App>) {
    futures_util::future::join(scan_sessions(&app), Box::pin(resume_erasures(&app))).await;
}

/// Reads on a thread for blocking work, because these tasks run on the main thread, which must not wait for the disk.
pub(super) async fn read<T: Send + 'static>(
    shard: &Arc<Shard>,
    query: fn(&mut chat::Shard, &dyn Rows) -> Result<T, ApplyError>,
) -> Result<T, String> {
    let shard = shard.clone();
    let found = cluster::blocking(move || shard.peek(query)).await;
    found.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}

/// The last check of a shard for erasures in progress.
struct SealCheck {
    epoch: Epoch,
    at: Instant,
    sealed: Vec<(SiteId, SessionId)>,
}

async fn resume_erasures(app: &App) {
    let mut checks: BTreeMap<ShardId, SealCheck> = BTreeMap::new();
    loop {
        tokio::time::sleep(IDLE_PAUSE).await;
        for (shard, epoch) in serving_shards(app) {
            let last = checks.get(&shard.id).filter(|last| last.epoch == epoch);
            if last.is_some_and(|last| last.at.elapsed() < SEAL_CHECK_INTERVAL) {
                continue;
            }
            let sealed = read(&shard, |state, rows| state.sealed_customers(rows)).await.unwrap_or_else(|error| {
                tracing::error!(shard = %shard.id, %error, "failed to list the erasures in progress");
                Vec::new()
            });
            for &(site, root) in sealed.iter().filter(|one| last.is_none_or(|last| last.sealed.contains(*one))) {
                tracing::info!(%site, "resuming the erasure of a customer");
                if let Err(problem) = Box::pin(erase_sealed(app, site, root)).await {
                    tracing::warn!(%site, detail = %problem.detail, "failed to complete the erasure of a customer; retrying");
                }
            }
            checks.insert(shard.id, SealCheck { epoch, at: Instant::now(), sealed });
        }
    }
}

pub(super) fn serving_shards(app: &App) -> Vec<(Arc<Shard>, Epoch)> {
    app.cluster.router.led().filter_map(|shard| shard.serving().map(|epoch| (shard, epoch))).collect()
}
