//! The routes that receive the batches of `everdesk import`, and show its progress.

use crate::members::password_links::addresses::AddressBook;
use actix_web::web::{Bytes, Data, Json, ReqData};
use chat::limits::FEED_ENTRIES_RETAINED;
use futures_util::future::{try_join, try_join_all};
use history::batch::{Batch, CAUSE_BYTES_MAX, Progress, REJECTED_KEPT_MAX, Rejected};
use history::store::{Destination, Mailbox};
use node_base::http::problem::Problem;
use node_base::shedding::{self, Work};
use node_channels::accounts::{self, LiveAccount};
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::extensions::NodeHost;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::resources;
use node_sockets::calls::ask::{ask, leader_of};
use node_sockets::calls::meta::{catch_up, read_meta};
use node_sockets::calls::shards::call_shard;
use node_sockets::site::desk::TicketOwnersRequest;
use node_sockets::site::storage_quota;
use proto::ids::{AgentId, SiteId, WebhookId};
use proto::log::command::AgentRole::Admin;
use proto::log::command::Target;
use proto::model::automation::RULES_CURSOR;
use proto::model::resources::ItemKind;
use proto::peer::{ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use utoipa::ToSchema;

/// An import pauses while a reader of the feed is further behind than this. The rest of the feed is for live events.
const READER_LAG_MAX: u64 = FEED_ENTRIES_RETAINED / 4;

pub(crate) fn routes() -> Vec<Route<Access>> {
    let (read, write) = (Access::new(Admin, Scope::ReadDesk), Access::new(Admin, Scope::WriteImports));
    vec![
        Route::get("/v1/imports", read, "imports list", "List imports and their progress", list),
        Route::post("/v1/imports", write, "imports add", "Store a batch of the import command", add)
            .audited()
            .takes_file()
            .also(&[507]),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Imports {
    /// The last run for each source, newest first.
    imports: Vec<ImportRun>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ImportRun {
    source: String,
    /// When the command last reported its progress, in milliseconds since 1970.
    at_ms: u64,
    messages: u64,
    messages_done: u64,
    finished: bool,
    rejected_count: u64,
    /// The first 30 rejected lines. The command prints all of them.
    rejected: Vec<RejectedLine>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RejectedLine {
    line: u64,
    cause: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ImportedBatch {
    /// The session of each item, or null if it was rejected.
    sessions: Vec<Option<String>>,
    rejected: Vec<RejectedLine>,
    /// Texts that the command prints. Omitted if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    warnings: Vec<String>,
}

async fn list(app: Data<App>, Tenant(site): Tenant) -> Answer<Imports> {
    let stored = resources::all::<ImportRun>(&app, site, ItemKind::ImportRun).await?;
    let mut imports: Vec<ImportRun> = stored.into_iter().map(|(_, run)| run).collect();
    imports.sort_by_key(|run| std::cmp::Reverse(run.at_ms));
    Ok(Json(Imports { imports }))
}

async fn add(app: Data<App>, caller: ReqData<Caller>, body: Bytes) -> Answer<ImportedBatch> {
    let batch: Batch = serde_json::from_slice(&body)
        .map_err(|_| Problem::refused("the body is not a batch: use `everdesk import` of the same release"))?;
    let (site, host) = (caller.site, NodeHost(app.clone()));
    // Live conversations come first. The command waits and tries again.
    shedding::admit(Work::Reports)?;
    storage_quota::check_room(&app.hub, &app.cluster, site)?;
    catch_up(&app).await;
    let readers = async { if batch.items.is_empty() { Ok(()) } else { check_feed_readers(&app).await } };
    let ((), book) = try_join(Box::pin(readers), Box::pin(AddressBook::read(&app, site))).await?;
    let addresses = book.addresses;
    let agent_names = read_meta(&app, |state| {
        let own = state.agents.iter().filter(|(agent, row)| row.site == site && !state.is_removed(**agent));
        own.map(|(agent, row)| (row.name.to_lowercase(), *agent)).collect()
    })?;
    let destination = Destination {
        host: &host,
        site,
        uploader: caller.party(),
        agent_emails: addresses.iter().map(|(agent, address)| (address.email.to_lowercase(), *agent)).collect(),
        agent_names,
        import_pin: channels::email::import_pin,
        mailboxes: accounts::mailboxes(&app, site).into_iter().map(mailbox_of).collect(),
        mailbox: batch.mailbox.as_deref().map(|name| mailbox(&app, site, name)).transpose()?,
    };
    let stored = Box::pin(destination.store(&batch)).await?;
    let keepers = if batch.owners.is_empty() { None } else { Box::pin(ticket_owners(&app, site)).await? };
    let mut warnings = destination.owner_warnings(&batch, keepers.as_deref());
    warnings.extend(destination.address_warnings(&batch));
    if let Some(Progress { messages, messages_done, rejected_count, rejected, finished }) = batch.progress {
        let (source, at_ms, rejected) = (batch.source, cluster::shard::now_ms(), lines(rejected, REJECTED_KEPT_MAX));
        let run = ImportRun { source, at_ms, messages, messages_done, finished, rejected_count, rejected };
        resources::put(&app, site, ItemKind::ImportRun, run.source.clone(), Some(&run)).await?;
    }
    Ok(Json(ImportedBatch { sessions: stored.sessions, rejected: lines(stored.rejected, usize::MAX), warnings }))
}

async fn ticket_owners(app: &App, site: SiteId) -> Result<Option<Vec<AgentId>>, Problem> {
    let leader = leader_of(app, app.cluster.router.shard_of(Target::Desk(site)))?;
    ask(app, leader, &TicketOwnersRequest { site }).await
}

/// Keeps an import from pushing unread events out of a feed. Sites share the feeds, so every site's webhooks count.
async fn check_feed_readers(app: &App) -> Result<(), Problem> {
    let mut readers: Vec<WebhookId> = vec![RULES_CURSOR];
    readers.extend(read_meta(app, |state| state.webhooks.keys().copied().collect::<Vec<_>>())?);
    let readers = readers.as_slice();
    let checks = app.cluster.router.shards().into_iter().map(|shard| async move {
        for &webhook in readers {
            let reply = call_shard(app, shard, ShardCall::Webhook { webhook }).await;
            let ShardReply::Webhook { state, head } = reply else {
                return Err(Problem::unavailable("a shard does not answer: try again in a moment"));
            };
            if head <= READER_LAG_MAX {
                break;
            }
            check_reader(state.map(|state| state.after), head)?;
        }
        Ok::<(), Problem>(())
    });
    try_join_all(checks).await.map(drop)
}

/// `position` is `None` if the reader does not follow this feed.
fn check_reader(position: Option<u64>, head: u64) -> Result<(), Problem> {
    if position.is_some_and(|position| head.saturating_sub(position) > READER_LAG_MAX) {
        return Err(Problem::unavailable(
            "a webhook or the automation rules are far behind: import again when they have caught up",
        ));
    }
    Ok(())
}

fn mailbox(app: &App, site: SiteId, name: &str) -> Result<Mailbox<'static>, Problem> {
    let found = accounts::mailboxes(app, site).into_iter().find(|account| chat::text::is_same(&account.name, name));
    found.map(mailbox_of).ok_or_else(|| Problem::refused("--mailbox: the site has no such mailbox"))
}

fn mailbox_of(account: Arc<LiveAccount>) -> Mailbox<'static> {
    let copy = account.clone();
    Mailbox {
        account: account.name.clone(),
        address: account.get("address").to_ascii_lowercase(),
        pin: Box::new(move |id: &str| channels::email::message_pin(&account, id)),
        email_pin: Box::new(move |author: &str, id: &str| channels::email::email_pin(&copy, author, id)),
        can_reach: |address| channels::email::address(address).is_some(),
    }
}

fn lines(rejected: Vec<Rejected>, count_max: usize) -> Vec<RejectedLine> {
    let line = |Rejected { line, mut cause }: Rejected| {
        cause.truncate(cause.floor_char_boundary(CAUSE_BYTES_MAX));
        RejectedLine { line, cause }
    };
    rejected.into_iter().take(count_max).map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn import_pauses_only_for_a_reader_that_is_far_behind() {
        let head = READER_LAG_MAX + 10;
        let is_paused =
            |position: Option<u64>| check_reader(position, head).is_err_and(|problem| problem.status == 503);
        assert_eq!([None, Some(head), Some(10), Some(9)].map(is_paused), [false, false, false, true]);
    }
}
