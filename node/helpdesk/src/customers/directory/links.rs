//! The routes that link, unlink and block customers.
//! Invariant: every request is idempotent.

use super::{change, if_exists, names, tree, view};
use crate::customers::visitors::{BlockBody, block_session};
use crate::customers::{find, read};
use actix_web::web::{Data, Json, Path, ReqData};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::auth::restore_record::record_unmerge;
use node_services::http::extractors::Answer;
use node_services::http::redaction::customer_for;
use node_services::http::route::Route;
use node_sockets::calls::sessions::{SessionPath, parse_session_id, read_session};
use node_sockets::calls::shards::call_session;
use node_sockets::reads::customers::Customer;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{AgentRole, Command};
use proto::model::customer::CustomerChange;
use proto::model::directory::DirectoryChange;
use proto::model::reader::Reader;
use proto::peer::ShardCall;
use proto::version::Feature;
use serde::Deserialize;
use std::time::Duration;
use utoipa::ToSchema;

/// How many times, and at what interval, a request checks whether the other shards know of an undone sign-in.
const UNMERGE_CHECKS: usize = 100;
const UNMERGE_CHECK_INTERVAL: Duration = Duration::from_millis(30);

pub fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Agent, Scope::WriteConversations);
    let manage = Access::new(AgentRole::Supervisor, Scope::WriteConversations);
    vec![
        Route::put("/v1/customers/{session}/parent", write, "customers link", "Link two customers", link)
            .audited()
            .also(&[409]),
        Route::delete(
            "/v1/customers/{session}/parent",
            write,
            "customers unlink",
            "Unlink a session from its customer",
            unlink,
        )
        .audited()
        .also(&[409]),
        Route::put(
            "/v1/customers/{session}/block",
            manage,
            "customers block",
            "Block a customer on all channels",
            block,
        )
        .audited()
        .also(&[409]),
        Route::delete("/v1/customers/{session}/block", manage, "customers unblock", "Unblock a customer", unblock)
            .audited()
            .also(&[409]),
    ]
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ParentBody {
    /// Any session of the other customer.
    #[schema(value_type = String)]
    parent: SessionId,
}

async fn answer(app: &App, caller: &Caller, session: SessionId) -> Answer<Customer> {
    Ok(Json(customer_for(caller, view::customer(app, caller.site, session).await?, Vec::new())))
}

/// Joins the customers of two sessions. It copies nothing, and shows no visitor more than before.
pub async fn join(app: &App, caller: &Caller, session: SessionId, parent: SessionId) -> Answer<Customer> {
    let is_same = session == parent;
    let session = find(app, caller.site, session).await?.session;
    if is_same {
        return Err(Problem::conflict("a customer cannot be merged with itself"));
    }
    let parent = find(app, caller.site, parent).await?.session;
    change(app, caller.site, DirectoryChange::Link { session, parent }).await?;
    Box::pin(names::refresh(app, caller.site, session)).await?;
    answer(app, caller, session).await
}

async fn link(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    body: Json<ParentBody>,
) -> Answer<Customer> {
    join(&app, &caller, parse_session_id(&path.session)?, body.parent).await
}

/// Undoes a sign-in, or a merge from before version 7. Waits a moment for its target, so that the response is current.
#[expect(clippy::disallowed_methods, reason = "it checks only the links between a customer's sessions")]
async fn unmerge(app: &App, site: SiteId, session: SessionId, into: SessionId) -> Result<(), Problem> {
    app.cluster.require(Feature::Claims).map_err(Problem::conflict)?;
    if tree(app, site, into).await?.sealed_ms.is_some() {
        return Err(Problem::conflict("the customer is being erased: reload and try again"));
    }
    // A retry would find nothing to undo, so record first.
    Box::pin(record_unmerge(app, session, into)).await?;
    let command = Command::Customer { session, site, change: Box::new(CustomerChange::Unmerge) };
    call_session(app, session, ShardCall::Propose(command)).await?;
    // A backup that began after the first record may still have the link.
    Box::pin(record_unmerge(app, session, into)).await?;
    for _ in 0..UNMERGE_CHECKS {
        let is_listed = if_exists(read_session(app, Reader::system(Some(site)), into).await)?
            .is_some_and(|view| view.merged.contains(&session));
        if !is_listed && tree(app, site, session).await?.root() == session {
            break;
        }
        tokio::time::sleep(UNMERGE_CHECK_INTERVAL).await;
    }
    Ok(())
}

/// An email thread stands for its sender, as it does in a merge.
async fn unlink(app: Data<App>, caller: ReqData<Caller>, path: Path<SessionPath>) -> Answer<Customer> {
    let named = parse_session_id(&path.session)?;
    let member = tree(&app, caller.site, named).await?.thread_of.unwrap_or(named);
    let (Customer { session, .. }, merged_into) = read(&app, caller.site, member).await?;
    let root = tree(&app, caller.site, merged_into.unwrap_or(session)).await?.root();
    match merged_into {
        Some(into) => Box::pin(unmerge(&app, caller.site, session, into)).await?,
        None => change(&app, caller.site, DirectoryChange::Unlink { session }).await?,
    }
    for session in [session, root] {
        Box::pin(names::refresh(&app, caller.site, session)).await?;
    }
    answer(&app, &caller, session).await
}

async fn set_block(app: &App, caller: &Caller, session: &str, until_ms: Option<u64>) -> Answer<Customer> {
    let session = find(app, caller.site, parse_session_id(session)?).await?.session;
    block_customer(app, caller.site, session, until_ms).await?;
    answer(app, caller, session).await
}

/// Blocks or unblocks all members of the session's customer.
pub(crate) async fn block_customer(
    app: &App,
    site: SiteId,
    session: SessionId,
    until_ms: Option<u64>,
) -> Result<(), Problem> {
    change(app, site, DirectoryChange::Block { session, until_ms }).await?;
    // The directory also blocks the members through shard mail, but that may take a moment, and a restore would not
    // repeat it.
    for member in tree(app, site, session).await?.members {
        if_exists(block_session(app, member.session, until_ms).await)?;
    }
    Ok(())
}

/// Blocks all sessions of the customer, including those that are linked later.
async fn block(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    body: Json<BlockBody>,
) -> Answer<Customer> {
    set_block(&app, &caller, &path.session, Some(body.until_ms()?)).await
}

async fn unblock(app: Data<App>, caller: ReqData<Caller>, path: Path<SessionPath>) -> Answer<Customer> {
    set_block(&app, &caller, &path.session, None).await
}
