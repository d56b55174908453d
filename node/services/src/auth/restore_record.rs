//! Records a visitor's sign-out or block, so that a restore repeats it.
//! Invariant: recording succeeds only once the meta group or an erasure list has the change. Its failure never keeps
//! a token valid.

use crate::app::App;
use crate::attachments::find_attachment;
use cluster::meta::MetaState;
use cluster::shard::now_ms;
use node_backup::backup::list_unrecorded;
use node_base::http::problem::Problem;
use node_base::unrecorded::{self, VisitorChange};
use node_sockets::calls::meta::propose;
use node_sockets::calls::shards::call_shard;
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::{Command, MetaCommand, Target, TokenHash};
use proto::model::reader::Reader;
use proto::peer::{ShardCall, ShardReply};
use std::time::Duration;

/// The maximum wait for the erasure lists.
const LIST_TIMEOUT: Duration = Duration::from_secs(20);
/// The maximum time by which recording delays the revocation of a token.
const EARLY_RECORD_TIMEOUT: Duration = Duration::from_secs(1);

/// Revokes a visitor's token, and returns the shard's reply.
pub async fn sign_out(app: &App, session: SessionId, token: TokenHash) -> ShardReply {
    // Verify the token by requesting an attachment that does not exist: the session's leader checks the token first.
    let checked = find_attachment(app, Reader::visitor(session), session, AttachmentId(0), Some(token)).await;
    let shard = app.cluster.router.shard_of(Target::Session(session));
    let revoke = Box::pin(call_shard(app, shard, ShardCall::Propose(Command::Logout { session, token })));
    match &checked {
        // A restore revokes all tokens of a recorded session, so a made-up token must not be recorded.
        Err(problem) if problem.status == 401 => revoke.await,
        _ => revoke_and_record(checked.is_ok(), revoke, || Box::pin(record_for_restore(app, session, None))).await,
    }
}

/// The widget deletes its token and does not retry, so the token is revoked even if nothing can be recorded.
/// `is_confirmed` is true if the session's leader has confirmed that it has the token.
async fn revoke_and_record<R: Future<Output = Result<(), Problem>>>(
    is_confirmed: bool,
    revoke: impl Future<Output = ShardReply>,
    record: impl Fn() -> R,
) -> ShardReply {
    // Record before revoking too. If this node stopped right after the revocation, no other node could record the
    // sign-out, because a retry would look like a made-up token.
    if is_confirmed {
        let _ = tokio::time::timeout(EARLY_RECORD_TIMEOUT, record()).await;
    }
    let reply = revoke.await;
    // Record again, because a backup that began after the first record may still contain the token.
    if reply == ShardReply::Done && record().await.is_err() {
        tracing::error!("failed to record a visitor's sign-out: restoring a backup could undo it");
    }
    reply
}

/// Records a change. `blocked_until_ms` is `None` for a sign-out.
/// # Errors
/// Neither the meta group nor a backup location is available.
pub async fn record_for_restore(app: &App, session: SessionId, blocked_until_ms: Option<u64>) -> Result<(), Problem> {
    record_change(app, VisitorChange { at_ms: now_ms(), session, blocked_until_ms, amendment: None }).await
}

/// Records that an agent undoes the merge of `session` into `from`.
/// # Errors
/// Neither the meta group nor a backup location is available.
pub async fn record_unmerge(app: &App, session: SessionId, from: SessionId) -> Result<(), Problem> {
    let amendment = Some(proto::model::restore_record::Amendment::Unmerged { from });
    record_change(app, VisitorChange { at_ms: now_ms(), session, blocked_until_ms: None, amendment }).await
}

async fn record_change(app: &App, change: VisitorChange) -> Result<(), Problem> {
    let session = change.session;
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

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::RefCell;

    #[tokio::test]
    async fn a_token_is_revoked_even_if_recording_hangs_or_fails() {
        let steps = &RefCell::new(Vec::new());
        let record = move || async move {
            steps.borrow_mut().push("record");
            let is_first = steps.borrow().len() == 1;
            if is_first {
                std::future::pending::<()>().await;
            }
            Err::<(), Problem>(not_recorded())
        };
        let revoke = async move {
            steps.borrow_mut().push("revoke");
            ShardReply::Done
        };
        assert_eq!(revoke_and_record(true, revoke, record).await, ShardReply::Done);
        assert_eq!(steps.take(), ["record", "revoke", "record"]);
    }
}
