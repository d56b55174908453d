//! Keeps the first pages of the customer list free of rows that are not shown: those of contact details whose customer
//! is listed at a conversation.
//! Invariant: this changes only how many requests a list takes, so failures are ignored.

use super::{trees, view};
use futures_util::future::join_all;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_sockets::calls::shards::call_session;
use proto::ids::{SessionId, SiteId};
use proto::log::command::Command;
use proto::model::customer::CustomerChange;
use proto::peer::ShardCall;
use std::time::Duration;

/// How long a request waits for these changes.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Moves the rows of these contacts to the end of the list.
pub async fn list_last(app: &App, site: SiteId, contacts: &[SessionId]) {
    let command = |session| Command::Customer { session, site, change: Box::new(CustomerChange::ListLast) };
    let calls = contacts.iter().map(|&session| call_session(app, session, ShardCall::Propose(command(session))));
    let _ = tokio::time::timeout(TIMEOUT, join_all(calls)).await;
}

/// Like [`list_last`], for those of these sessions that the list would not show.
pub async fn list_hidden_last(app: &App, site: SiteId, sessions: &[SessionId]) {
    if let Ok(Ok(hidden)) = tokio::time::timeout(TIMEOUT, Box::pin(hidden_among(app, site, sessions))).await {
        list_last(app, site, &hidden).await;
    }
}

async fn hidden_among(app: &App, site: SiteId, sessions: &[SessionId]) -> Result<Vec<SessionId>, Problem> {
    let trees = trees(app, site, sessions).await?;
    let linked = sessions.iter().zip(&trees).filter(|(_, tree)| !view::is_alone(tree)).map(|(session, _)| *session);
    let rows = view::read_unmerged(app, site, linked.collect()).await?;
    Ok(view::list_rows(app, site, &rows, Some(&[])).await?.hidden_contacts)
}
