//! The routes that link, unlink and block customers.
//! Invariant: every request is idempotent.

use super::{change, if_exists, names, tree, view};
use crate::customers::visitors::{BlockBody, block_session};
use crate::customers::{find, read};
use actix_web::web::{Data, Json, Path, ReqData};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::extractors::Answer;
use node_services::http::redaction::customer_for;
use node_services::http::route::Route;
use node_sockets::calls::sessions::{SessionPath, parse_session_id};
use node_sockets::reads::customers::Customer;
use proto::ids::{SessionId, SiteId};
use proto::log::command::AgentRole;
use proto::model::directory::DirectoryChange;
use serde::Deserialize;
use utoipa::ToSchema;

pub fn routes() -> Vec<Route<Access>> {
    let manage = Access::new(AgentRole::Supervisor, Scope::WriteConversations);
    vec![
        Route::put("/v1/customers/{session}/parent", manage, "customers link", "Link two customers", link)
            .audited()
            .also(&[409]),
        Route::delete(
            "/v1/customers/{session}/parent",
            manage,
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

/// Joins the customers of two existing sessions of the caller's site.
pub async fn join(app: &App, caller: &Caller, session: SessionId, parent: SessionId) -> Answer<Customer> {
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
    let session = find(&app, caller.site, parse_session_id(&path.session)?).await?.session;
    let parent = find(&app, caller.site, body.parent).await?.session;
    if session == parent {
        return Err(Problem::conflict("a customer cannot be linked to itself"));
    }
    join(&app, &caller, session, parent).await
}

async fn unlink(app: Data<App>, caller: ReqData<Caller>, path: Path<SessionPath>) -> Answer<Customer> {
    let session = read(&app, caller.site, parse_session_id(&path.session)?).await?.0.session;
    let root = tree(&app, caller.site, session).await?.root();
    change(&app, caller.site, DirectoryChange::Unlink { session }).await?;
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
