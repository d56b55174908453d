//! Records a visitor's sign-out or block, so that a restore repeats it.
//! Invariant: it succeeds only once the meta group or an erasure list has the change.

use crate::app::App;
use cluster::meta::MetaState;
use cluster::shard::now_ms;
use node_backup::backup::list_unrecorded;
use node_base::http::problem::Problem;
use node_base::unrecorded::{self, VisitorChange};
use node_sockets::calls::meta::propose;
use proto::ids::SessionId;
use proto::log::command::MetaCommand;
use std::time::Duration;

/// The maximum wait for the erasure lists.
const LIST_TIMEOUT: Duration = Duration::from_secs(20);

/// Records a change that has already taken effect. `blocked_until_ms` is `None` for a sign-out.
/// # Errors
/// Neither the meta group nor a backup location is available.
pub async fn record_for_restore(app: &App, session: SessionId, blocked_until_ms: Option<u64>) -> Result<(), Problem> {
    let change = VisitorChange { at_ms: now_ms(), session, blocked_until_ms, amendment: None };
    if app.cluster.with_meta(MetaState::needs_restore_records) != Some(true)
        || propose(app, MetaCommand::RecordForRestore { record: change.record() }).await.is_ok()
    {
        return Ok(());
    }
    if !unrecorded::push(change) {
        return Err(not_recorded());
    }
    wait_until_recorded(app, session).await
}

/// Waits until an erasure list has the session's changes that this node could not record in the meta group.
/// # Errors
/// No list can be written.
pub async fn wait_until_recorded(app: &App, session: SessionId) -> Result<(), Problem> {
    let node = app.cluster.clone();
    let listing = app.on_cluster_runtime(Box::pin(async move { list_unrecorded(&node, session).await }));
    match tokio::time::timeout(LIST_TIMEOUT, listing).await {
        Ok(Some(true)) => Ok(()),
        _ => Err(not_recorded()),
    }
}

fn not_recorded() -> Problem {
    Problem::unavailable("the change has taken effect, but restoring a backup could undo it: try again in a moment")
}
