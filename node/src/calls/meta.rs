//! Reads and changes the state of the meta group.

use crate::admin::no_majority;
use crate::app::App;
use crate::http::problem::Problem;
use actix_web::http::StatusCode;
use proto::ids::META_SHARD;
use proto::log::command::MetaCommand;
use proto::peer::MetaReply;
use std::time::Duration;

/// Longest wait for the meta group.
pub const META_WITHIN: Duration = Duration::from_secs(10);

/// Lets the meta group carry out a command.
pub(crate) async fn propose(app: &App, command: MetaCommand) -> Result<MetaReply, Problem> {
    if let Some(why) = no_majority(&app.cluster, META_SHARD).await {
        return Err(Problem::unavailable(why));
    }
    let node = app.cluster.clone();
    match app.on_raft(async move { node.meta_propose(command, META_WITHIN).await }).await {
        Some(MetaReply::Refused { reason }) => Err(Problem::refused(reason)),
        Some(MetaReply::Unknown | MetaReply::NotLeader { .. }) | None => {
            Err(Problem::unavailable("the meta group has no leader right now: try again in a moment"))
        }
        Some(reply) => Ok(reply),
    }
}

/// Waits until this node's replica of the meta group has what was acknowledged elsewhere. Call it before decisions that depend on that.
pub(crate) async fn catch_up(app: &App) {
    let node = app.cluster.clone();
    // If this fails, the meta group has no leader, and the decision will fail, too.
    let _ = app.on_raft(async move { node.meta_catch_up(META_WITHIN).await }).await;
}

/// Reads this node's replica of the meta group.
pub(crate) fn read_meta<T>(app: &App, read: impl FnOnce(&cluster::meta::MetaState) -> T) -> Result<T, Problem> {
    app.cluster
        .with_meta(read)
        .ok_or_else(|| Problem::unavailable("this node is still joining the cluster: try again in a moment"))
}

pub(crate) fn unexpected() -> Problem {
    Problem::new(StatusCode::INTERNAL_SERVER_ERROR, "the meta group returned an unexpected response")
}
