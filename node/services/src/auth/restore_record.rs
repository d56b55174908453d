//! Records a visitor's sign-out or block, so that a restore repeats it.
//! Invariant: it succeeds only once the meta group or an erasure list has the change.

use crate::app::App;
use crate::attachments::find_attachment;
use cluster::meta::MetaState;
use cluster::shard::now_ms;
use node_backup::backup::list_unrecorded;
use node_base::http::problem::Problem;
use node_base::unrecorded::{self, VisitorChange};
use node_sockets::calls::meta::propose;
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::{MetaCommand, TokenHash};
use std::time::Duration;

/// The maximum wait for the erasure lists.
const LIST_TIMEOUT: Duration = Duration::from_secs(20);

/// Records a sign-out before its token is revoked, because afterwards no node can tell a retry from a made-up token.
/// Returns whether the session has the token.
/// # Errors
/// The token must not be revoked yet.
pub async fn record_before_sign_out(app: &App, session: SessionId, token: TokenHash) -> Result<bool, Problem> {
    // This attachment does not exist, but the session's leader checks the token before it looks for it.
    match find_attachment(app, session, AttachmentId(0), Some(token)).await {
        Ok(_) => {}
        // A restore revokes all tokens of a recorded session, so a made-up token must not be recorded.
        Err(problem) if problem.status == 401 => return Ok(false),
        Err(problem) => return Err(problem),
    }
    let recorded = record_for_restore(app, session, None).await;
    recorded.map(|()| true).map_err(|_| Problem::unavailable("you are still signed in: try again in a moment"))
}

/// Records a change. `blocked_until_ms` is `None` for a sign-out.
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
async fn wait_until_recorded(app: &App, session: SessionId) -> Result<(), Problem> {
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
