//! Revokes the setup link once the cluster has an owner.

use actix_web::web::{self, Data};
use node_base::setup_link::{FILE, SETTING, has_owner, revoke};
use node_services::app::App;
use std::path::PathBuf;
use std::time::Duration;

/// The timeout for a proposal to the meta group.
const META_TIMEOUT: Duration = Duration::from_secs(10);

/// Revokes the link and removes its file once the cluster has an owner, however that owner was created. Otherwise the
/// link would work again after the owner's role changed.
pub async fn revoke_after_first_owner(app: Data<App>, dir: PathBuf) {
    let mut file = Some(dir.join(FILE));
    loop {
        let Some(mut changes) = app.cluster.watch_meta() else {
            // A node that is joining has no replica of the meta group yet.
            actix_web::rt::time::sleep(Duration::from_millis(500)).await;
            continue;
        };
        loop {
            let seen = app.cluster.with_meta(|state| {
                let is_stored = state.setting(SETTING).is_some();
                ((is_stored || file.is_some()) && has_owner(state), is_stored)
            });
            let (is_obsolete, is_stored) = seen.unwrap_or_default();
            if is_obsolete && let Some(file) = file.take() {
                // Most nodes have no such file.
                let _ = web::block(move || std::fs::remove_file(file)).await;
            }
            if is_obsolete && is_stored {
                let node = app.cluster.clone();
                // If this fails, the next change of the meta state retries it.
                let _ = app.on_cluster_runtime(async move { node.meta_propose(revoke(), META_TIMEOUT).await }).await;
            }
            if changes.changed().await.is_err() {
                break;
            }
        }
    }
}
