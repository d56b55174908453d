//! Shows a customer's conversations under the customer's name in lists.
//! Invariant: it only updates copies, so a request can be repeated.

use super::person::{list_sessions, members_of};
use super::{READS_IN_FLIGHT, tree};
use crate::customers::details::Detail;
use futures_util::{StreamExt, TryStreamExt, stream};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_sockets::calls::meta::unexpected;
use node_sockets::reads::known_customer::refresh_name;
use proto::ids::{SessionId, SiteId};

/// Call this after these details of the session's customer were stored.
pub async fn refresh_if_named(app: &App, site: SiteId, session: SessionId, values: &[Detail]) -> Result<(), Problem> {
    if values.iter().any(|(name, _)| name == "name") { Box::pin(refresh(app, site, session)).await } else { Ok(()) }
}

/// How many sessions of one customer get a new name at once.
const SESSIONS_MAX: usize = 10_000;

/// Copies the name of the session's customer to all their sessions.
pub async fn refresh(app: &App, site: SiteId, session: SessionId) -> Result<(), Problem> {
    refresh_members(app, site, &members_of(&tree(app, site, session).await?)).await
}

/// Copies the name of their customer to these members and their threads.
pub(super) async fn refresh_members(app: &App, site: SiteId, members: &[SessionId]) -> Result<(), Problem> {
    let sessions = list_sessions(app, site, members, SESSIONS_MAX).await?;
    let copy = |session| app.on_cluster_runtime(refresh_name(app.cluster.clone(), site, session));
    let copies = stream::iter(sessions).map(|session| async move { copy(session).await.ok_or_else(unexpected)? });
    copies.buffer_unordered(READS_IN_FLIGHT).try_collect().await
}
