//! Reads and changes the directory, which joins a person's sessions into one customer.
//! Invariant: only agents and API keys see links.

mod addresses;
mod chats;
pub(super) mod contacts;
pub mod erasure;
pub mod links;
pub(crate) mod lookup;
pub(super) mod names;
pub mod panel;
pub(crate) mod person;
pub mod profile;
pub(super) mod scan;
pub mod tasks;
pub mod timeline;
pub(super) mod view;

use chat::limits::DIRECTORY_PAGE_MAX;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_sockets::calls::meta::unexpected;
use node_sockets::calls::shards::{call_shard, done};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Target};
use proto::model::directory::{DirectoryAnswer, DirectoryChange, DirectoryQuery, Tree};
use proto::peer::{Refused, ShardCall, ShardReply};
use std::time::Duration;

/// How long a read waits for the desk's shard.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);
/// How many sessions one request reads at the same time.
const READS_IN_FLIGHT: usize = 32;

async fn query(app: &App, site: SiteId, query: DirectoryQuery) -> Result<DirectoryAnswer, Problem> {
    let shard = app.cluster.router.shard_of(Target::Desk(site));
    let call = Box::pin(call_shard(app, shard, ShardCall::Directory { site, query }));
    match done(tokio::time::timeout(QUERY_TIMEOUT, call).await.unwrap_or(ShardReply::Unknown))? {
        ShardReply::Directory(answer) => Ok(answer),
        _ => Err(unexpected()),
    }
}

/// Runs a query whose answer is a list of sessions.
async fn sessions(app: &App, site: SiteId, asked: DirectoryQuery) -> Result<Vec<SessionId>, Problem> {
    match query(app, site, asked).await? {
        DirectoryAnswer::Sessions(sessions) => Ok(sessions),
        _ => Err(unexpected()),
    }
}

/// The customer of each session.
async fn trees(app: &App, site: SiteId, sessions: &[SessionId]) -> Result<Vec<Tree>, Problem> {
    let mut all = Vec::new();
    for page in sessions.chunks(DIRECTORY_PAGE_MAX) {
        let DirectoryAnswer::Trees(trees) = query(app, site, DirectoryQuery::Trees(page.to_vec())).await? else {
            return Err(unexpected());
        };
        all.extend(trees);
    }
    Ok(all)
}

async fn tree(app: &App, site: SiteId, session: SessionId) -> Result<Tree, Problem> {
    trees(app, site, &[session]).await?.pop().ok_or_else(unexpected)
}

/// All sessions of the customer that this session belongs to.
pub(crate) async fn all_sessions(app: &App, site: SiteId, session: SessionId) -> Result<Vec<SessionId>, Problem> {
    let members = person::members_of(&view::root(app, site, session).await?.1);
    person::list_sessions(app, site, &members, usize::MAX).await
}

pub(crate) async fn change(app: &App, site: SiteId, change: DirectoryChange) -> Result<(), Problem> {
    let invalid = match change {
        DirectoryChange::Unlink { .. } => "the customer has changed: reload and try again",
        _ => "customers with different user IDs cannot be linked",
    };
    let call = ShardCall::Propose(Command::Directory { site, change: Box::new(change) });
    match Box::pin(call_shard(app, app.cluster.router.shard_of(Target::Desk(site)), call)).await {
        ShardReply::Refused(Refused::TargetInvalid) => Err(Problem::conflict(invalid)),
        ShardReply::Refused(Refused::LimitReached) => {
            Err(Problem::conflict("the customer has too many linked sessions: unlink some first"))
        }
        ShardReply::Refused(Refused::Changed) => {
            Err(Problem::conflict("the customer has changed or is being erased: reload and try again"))
        }
        reply => done(reply).map(drop),
    }
}

/// Turns "not found" into `None`.
pub(crate) fn if_exists<T>(read: Result<T, Problem>) -> Result<Option<T>, Problem> {
    match read {
        Err(problem) if problem.status == 404 => Ok(None),
        read => read.map(Some),
    }
}
