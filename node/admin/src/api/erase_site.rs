//! The route that closes a site and erases its data. The site's name stays reserved, so that its old links and snippets
//! never lead to another site.
//! Invariant: every step is idempotent, so an interrupted erasure can be resumed.

use actix_web::web::{Data, Json, Query};
use futures_util::{StreamExt, TryStreamExt, stream};
use node_api::{change_account, erase_visitor, remove_profile};
use node_base::http::paging::id_of;
use node_base::http::problem::Problem;
use node_helpdesk::routing::desk::{desk_of, set};
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::resources::remove_all as remove_resources;
use node_sockets::calls::meta::{propose, read_meta, unexpected};
use node_sockets::calls::session_list::{SessionsRequest, find_sessions};
use node_sockets::calls::sessions::read_session;
use node_sockets::calls::shards::{call_shard, done};
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::{AccountChange, ChangedBy, Command, MetaCommand, Role, SiteChange, Target};
use proto::model::desk::SiteRules;
use proto::model::reader::Reader;
use proto::model::restore_record::RestoreRecord;
use proto::peer::{ShardCall, ShardReply};
use proto::version::Feature;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// The maximum number of sessions that one request erases.
const SESSIONS_PER_REQUEST: usize = 500;
/// The number of sessions that are erased concurrently.
const ERASE_CONCURRENCY: usize = 16;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::delete(
            "/admin/v1/sites/{site}",
            Role::Admin,
            "sites erase",
            "Close a site and erase its conversations, accounts, API keys and settings",
            erase,
        )
        .audited(),
    ]
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct EraseQuery {
    /// Resume after this session. Use `next` from the previous response.
    #[param(pattern = "^[0-9a-f]{32}$", nullable = false)]
    after: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct SiteErased {
    /// Number of sessions that this request erased.
    pub erased: usize,
    /// Repeat the request with this as `after` to continue erasing. Null when everything is erased.
    #[schema(value_type = Option<String>)]
    pub next: Option<SessionId>,
}

#[expect(clippy::disallowed_methods, reason = "the operator's admin API")]
async fn erase(app: Data<App>, Tenant(site): Tenant, query: Query<EraseQuery>) -> Answer<SiteErased> {
    let after = id_of::<SessionId>("after", query.after.as_deref())?;
    propose(&app, MetaCommand::ConfigureSite { site, change: SiteChange::Closed { closed: true } }).await?;
    record_erasure(&app, site).await?;
    let request = SessionsRequest {
        site: Some(site),
        reader: Some(Reader::system(Some(site))),
        state: None,
        agent: None,
        visitor: None,
        after,
        limit: SESSIONS_PER_REQUEST,
    };
    let found = find_sessions(&app, request).await;
    if let Some(shard) = found.missing.first() {
        return Err(Problem::unavailable(format!("{shard} has no leader right now: try again in a moment")));
    }
    let (app, erased) = (&*app, found.sessions.len());
    let forget = |session: SessionId| async move {
        erase_visitor(app, &read_session(app, Reader::system(Some(site)), session).await?).await
    };
    let sessions = stream::iter(found.sessions).map(|line| forget(line.session));
    sessions.buffer_unordered(ERASE_CONCURRENCY).try_collect::<()>().await?;
    if found.next.is_none() {
        remove_accounts(app, site).await?;
        erase_audit_values(app, site).await?;
        record_erasure(app, site).await?;
        clear_desk(app, site).await?;
    }
    Ok(Json(SiteErased { erased, next: found.next }))
}

/// Records the erasure for restores. This also deletes the identities of the agents who have been removed so far.
async fn record_erasure(app: &App, site: SiteId) -> Result<(), Problem> {
    propose(app, MetaCommand::RecordForRestore { record: RestoreRecord::SiteErased { site } }).await?;
    Ok(())
}

/// Removes a site's agents and integrations, and their secrets.
async fn remove_accounts(app: &App, site: SiteId) -> Result<(), Problem> {
    let (agents, commands) = read_meta(app, |state| {
        let agents: Vec<(AgentId, bool)> =
            state.agents_of(site).map(|agent| (agent, state.is_removed(agent))).collect();
        (agents, state.integration_removals(site))
    })?;
    for (agent, is_removed) in agents {
        if !is_removed {
            change_account(app, agent, ChangedBy::Operator, AccountChange::Removed).await?;
        }
        remove_profile(app, site, agent).await?;
    }
    for command in commands {
        propose(app, command).await?;
    }
    node_api::sign_in::remove_settings(app, site).await
}

/// Removes the changed values from a site's audit log. Before version 7, it has no texts.
async fn erase_audit_values(app: &App, site: SiteId) -> Result<(), Problem> {
    if !app.cluster.has(Feature::AuditTexts) {
        return Ok(());
    }
    if !app.cluster.wait_for_queued_audit(site).await {
        return Err(Problem::unavailable("entries of the site's audit log are still queued: try again in a moment"));
    }
    let shard = app.cluster.router.shard_of(Target::Desk(site));
    let mut after = 0;
    loop {
        let step = ShardCall::Propose(Command::EraseAuditValues { site, after });
        let ShardReply::Audited { seq } = done(call_shard(app, shard, step).await)? else { return Err(unexpected()) };
        if seq <= after {
            return Ok(());
        }
        after = seq;
    }
}

/// Removes the teams and rules of a site, and the texts and settings that it stores.
async fn clear_desk(app: &App, site: SiteId) -> Result<(), Problem> {
    remove_resources(app, site).await?;
    for team in desk_of(app, site).await?.teams {
        set(app, site, Command::PutTeam { site, team: team.team, rules: None }, None).await?;
    }
    set(app, site, Command::PutSite { site, rules: SiteRules::default() }, None).await
}
