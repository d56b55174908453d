//! The routes that block, log out and erase a visitor.
//! Invariant: a visitor of another site looks like one that does not exist.

use super::directory::erasure::{
    RESPONSE_TIMEOUT, Seal, erase_customers, erase_visitor, is_lifted, require_whole_customers,
};
use super::directory::scan::wait_for_links;
use super::directory::{if_exists, links, panel};
use crate::tenant::Tenant;
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path, Query, ReqData};
use channels::email::erased_thread_ids;
use channels::rating::ERASURE_REASON;
use chat::session_of;
use cluster::shard::now_ms;
use futures_util::future::try_join_all;
use node_base::http::problem::Problem;
use node_channels::email::filtered::email_state;
use node_services::app::App;
use node_services::audit::new_action_id;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::auth::restore_record::record_for_restore;
use node_services::http::extractors::Answer;
use node_services::http::redaction::conversation_for;
use node_services::http::route::Route;
use node_sockets::calls::inbound::{self, InboundRequest};
use node_sockets::calls::meta::propose;
use node_sockets::calls::sessions::{Conversation, SessionPath, SessionView, read_session, read_site_session};
use node_sockets::calls::shards::{call_session, call_shard, done};
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::{AgentRole, Command, MetaCommand, Party, Target};
use proto::model::audit::AuditAction;
use proto::model::customer::CustomerChange;
use proto::model::reader::Reader;
use proto::model::restore_record::RestoreRecord;
use proto::peer::{Refused, ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use tokio::time::Instant;
use utoipa::{IntoParams, ToSchema};

/// Maximum number of visitors in one request.
const ERASE_MAX: usize = 100;
/// How many times an erasure closes a conversation that was opened in the meantime.
const CLOSE_TRIES: usize = 5;
/// Maximum length of a temporary block, in seconds (ten years).
const BLOCK_S_MAX: u64 = 315_360_000;
/// The warning of an erasure that ran before the directory was known to have all sessions.
const REVIEW_WARNING: &str = "review list may be incomplete, because customers were still being linked or a shard was \
    unavailable: in a few minutes, search the customers for each erased address and number";

pub fn routes() -> Vec<Route<Access>> {
    vec![
        Route::put(
            "/v1/conversations/{session}/block",
            Access::new(AgentRole::Supervisor, Scope::WriteConversations),
            "conversations block",
            "Block a visitor temporarily or permanently",
            block,
        )
        .audited(),
        Route::delete(
            "/v1/conversations/{session}/block",
            Access::new(AgentRole::Supervisor, Scope::WriteConversations),
            "conversations unblock",
            "Unblock a visitor",
            unblock,
        )
        .audited(),
        Route::delete(
            "/v1/visitors/{visitor}/logins",
            Access::new(AgentRole::Supervisor, Scope::WriteConversations),
            "visitors log-out",
            "Sign a visitor out on all devices",
            end_logins,
        )
        .audited(),
        Route::post(
            "/v1/visitors/erase",
            Access::new(AgentRole::Admin, Scope::ErasePeople),
            "visitors erase-many",
            "Erase the data of several visitors",
            erase_many,
        )
        .audited(),
        Route::delete(
            "/v1/visitors/{visitor}",
            Access::new(AgentRole::Admin, Scope::ErasePeople),
            "visitors erase",
            "Erase a visitor's data",
            erase,
        )
        .audited(),
    ]
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BlockBody {
    /// How many seconds to block the visitor for. If omitted, the block lasts until you remove it.
    #[serde(default)]
    #[schema(minimum = 1, maximum = 315_360_000)]
    pub for_s: Option<u64>,
}

impl BlockBody {
    /// When the block ends, in milliseconds since 1970.
    pub(super) fn until_ms(&self) -> Result<u64, Problem> {
        match self.for_s {
            None => Ok(u64::MAX >> 1),
            Some(seconds) if (1..=BLOCK_S_MAX).contains(&seconds) => Ok(now_ms() + seconds * 1_000),
            Some(_) => Err(Problem::refused("for_s must be 1 to 315360000 seconds")),
        }
    }
}

pub(super) async fn block_session(app: &App, session: SessionId, until_ms: Option<u64>) -> Result<(), Problem> {
    call_session(app, session, ShardCall::Propose(Command::Block { session, until_ms })).await?;
    record_for_restore(app, session, Some(until_ms.unwrap_or(0))).await
}

async fn set_block(app: &Data<App>, caller: &Caller, session: &str, until_ms: Option<u64>) -> Answer<Conversation> {
    let view = read_site_session(app, caller.reader(), session).await?;
    block_session(app, view.session, until_ms).await?;
    // Only a supervisor links an anonymous visitor, and blocks them on the customer's page.
    let is_known = view.identified || view.link.is_some();
    if is_known
        // A side conversation is linked to the ticket's customer, but is with someone else.
        && !Box::pin(email_state(app, caller.site, view.session)).await?.is_some_and(|state| state.is_side)
        && let Some(root) = Box::pin(panel::known(app, caller.site, view.session)).await?.root
    {
        Box::pin(links::block_customer(app, caller.site, root, until_ms)).await?;
    }
    Ok(Json(conversation_for(caller, read_session(app, caller.reader(), view.session).await?.shown)))
}

/// Refuses everything that the visitor sends from now on, on all channels of their customer.
async fn block(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    body: Json<BlockBody>,
) -> Answer<Conversation> {
    set_block(&app, &caller, &path.session, Some(body.until_ms()?)).await
}

/// Succeeds even if the visitor was not blocked.
async fn unblock(app: Data<App>, caller: ReqData<Caller>, path: Path<SessionPath>) -> Answer<Conversation> {
    set_block(&app, &caller, &path.session, None).await
}

/// The path parameter that identifies a visitor.
#[derive(Debug, Deserialize)]
pub struct VisitorPath {
    pub(super) visitor: String,
}

/// The session of a visitor of this site.
fn visitor_session(site: SiteId, visitor: &str) -> Result<SessionId, Problem> {
    let visitor: VisitorId = visitor.parse().map_err(|_| Problem::not_found("no such visitor"))?;
    Ok(session_of(site, visitor))
}

pub(super) async fn view_of(app: &App, reader: Reader, visitor: &str) -> Result<SessionView, Problem> {
    read_session(app, reader, visitor_session(reader.site(), visitor)?).await.map_err(|problem| match problem.status {
        404 => Problem::not_found("no such visitor"),
        _ => problem,
    })
}

/// The sessions that were merged into this one, directly or through others. Each comes before the one that it was
/// merged into.
#[expect(clippy::disallowed_methods, reason = "sign-out and erasure cover all sessions, and return none")]
pub(super) async fn earlier_sessions(app: &App, view: &SessionView) -> Result<Vec<SessionView>, Problem> {
    let (mut found, mut pending, mut seen) = (Vec::new(), view.merged.clone(), BTreeSet::from([view.session]));
    while let Some(session) = pending.pop() {
        // After a restore, a merged session can be missing, because its shard was backed up first.
        if seen.insert(session)
            && let Some(earlier) = if_exists(read_session(app, Reader::system(Some(view.site)), session).await)?
        {
            pending.extend(&earlier.merged);
            found.push(earlier);
        }
    }
    found.reverse();
    Ok(found)
}

/// Logs the visitor out on every device, e.g. after they used a shared computer or after an identity key has leaked.
#[expect(clippy::disallowed_methods, reason = "sign-out and erasure cover all sessions, and return none")]
async fn end_logins(app: Data<App>, Tenant(site): Tenant, path: Path<VisitorPath>) -> Result<HttpResponse, Problem> {
    let view = view_of(&app, Reader::system(Some(site)), &path.visitor).await?;
    let sessions: Vec<SessionId> =
        earlier_sessions(&app, &view).await?.iter().chain([&view]).map(|view| view.session).collect();
    for &session in &sessions {
        call_session(&app, session, ShardCall::Propose(Command::EndVisitorLogins { session })).await?;
    }
    for session in sessions {
        record_for_restore(&app, session, None).await?;
    }
    Ok(HttpResponse::NoContent().finish())
}

/// The result of an erasure.
#[derive(Debug, Serialize, ToSchema)]
pub struct Erased {
    #[schema(value_type = Vec<String>)]
    pub erased: Vec<VisitorId>,
    /// False if the erasure of a customer takes longer than the request. It then continues, and cannot be canceled.
    pub finished: bool,
    /// The customers who are still being erased. `GET /v1/customers/{session}/erasure` shows the progress of each.
    #[schema(value_type = Vec<String>)]
    pub erasing: Vec<SessionId>,
    /// Other customers who share an address or a phone number with an erased customer, and were not erased.
    #[schema(value_type = Vec<String>, required = false)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<SessionId>,
    /// The IDs that do not match a visitor of this site.
    pub unknown: Vec<String>,
    /// Present if the audit log may not list all customers who share an address or number. It says what to do.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub warning: Option<String>,
}

impl Erased {
    pub(super) fn new(erased: Vec<VisitorId>) -> Erased {
        Erased { erased, finished: true, erasing: Vec::new(), kept: Vec::new(), unknown: Vec::new(), warning: None }
    }
}

/// `customer`: erase the whole customer that the visitor belongs to. `visitor`: keep the customer's other identities and
/// their tickets. If it is omitted and the customer has other identities, the response is 409, and nothing is erased.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ErasureScope {
    Visitor,
    Customer,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct EraseQuery {
    #[param(inline, nullable = false)]
    scope: Option<ErasureScope>,
}

/// Closes any open conversation, then erases the visitor's messages and all other data about them.
async fn erase(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<VisitorPath>,
    query: Query<EraseQuery>,
) -> Answer<Erased> {
    let result = Box::pin(erase_visitors(&app, site, std::slice::from_ref(&path.visitor), query.scope)).await?;
    if result.unknown.is_empty() { Ok(Json(result)) } else { Err(Problem::not_found("no such visitor")) }
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EraseBody {
    #[schema(min_items = 1, max_items = 100)]
    pub visitors: Vec<String>,
    #[serde(default)]
    pub scope: Option<ErasureScope>,
}

/// Erases several visitors like [`erase`]. It is safe to retry.
async fn erase_many(app: Data<App>, caller: ReqData<Caller>, body: Json<EraseBody>) -> Answer<Erased> {
    if !(1..=ERASE_MAX).contains(&body.visitors.len()) {
        return Err(Problem::refused("send 1 to 100 visitors per request"));
    }
    Ok(Json(Box::pin(erase_visitors(&app, caller.site, &body.visitors, body.scope)).await?))
}

#[expect(clippy::disallowed_methods, reason = "sign-out and erasure cover all sessions, and return none")]
async fn erase_visitors(
    app: &Data<App>,
    site: SiteId,
    visitors: &[String],
    scope: Option<ErasureScope>,
) -> Result<Erased, Problem> {
    let deadline = Instant::now() + RESPONSE_TIMEOUT;
    let links = Box::pin(wait_for_links(app)).await;
    let mut result = Erased::new(Vec::new());
    let mut sessions = Vec::new();
    for visitor in visitors {
        match if_exists(view_of(app, Reader::system(Some(site)), visitor).await)? {
            Some(view) => sessions.push(view.session),
            None => result.unknown.push(visitor.chars().take(64).collect()),
        }
    }
    match scope {
        Some(ErasureScope::Customer) => {
            links?;
            let erased = Box::pin(erase_customers(app, site, &sessions, deadline)).await?;
            return Ok(Erased { unknown: result.unknown, ..erased });
        }
        Some(ErasureScope::Visitor) => {}
        None => require_whole_customers(app, site, &sessions).await?,
    }
    if links.is_err() && !sessions.is_empty() {
        result.warning = Some(log_review_warning(app, site).await?);
    }
    for session in sessions {
        // An earlier visitor's erasure may have included this one.
        if let Some(view) = if_exists(read_session(app, Reader::system(Some(site)), session).await)? {
            Box::pin(erase_visitor(app, &view)).await?;
            result.erased.push(view.visitor);
        }
    }
    Ok(result)
}

/// Adds the warning to the audit log, and returns it. Call it before erasing, so that a crash cannot lose it.
async fn log_review_warning(app: &App, site: SiteId) -> Result<String, Problem> {
    let id = new_action_id().map_err(|_| Problem::fault("cannot generate random numbers"))?;
    let act = AuditAction::erasure_review(id, app.cluster.me.to_string(), REVIEW_WARNING.into());
    let cluster = app.cluster.clone();
    match app.on_cluster_runtime(Box::pin(async move { cluster.write_audit(site, act).await })).await {
        Some(Ok(_)) => Ok(REVIEW_WARNING.into()),
        _ => Err(Problem::unavailable("the audit log is temporarily unavailable, so nothing was erased: try again")),
    }
}

/// Erases the sessions that were merged into the visitor's, then their current one.
/// # Errors
/// A shard has no leader. A retry erases the rest.
pub async fn erase_all_sessions(app: &App, view: &SessionView) -> Result<(), Problem> {
    let pending = Box::pin(Pending::of(app, view, Batch::Members)).await?;
    record_erasures(app, pending.listed.clone(), None).await?;
    Box::pin(pending.erase(app, None)).await
}

/// What the sessions of a batch are to the erased customer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Batch {
    Members,
    Threads,
    /// Other people's tickets that arose from the customer's conversations.
    Linked,
}

/// Erases sessions at the same time, with one record in the erasure list. Does nothing once another node has completed
/// the erasure that `seal` belongs to.
pub(super) async fn erase_batch(
    app: &App,
    site: SiteId,
    batch: Batch,
    sessions: &[SessionId],
    seal: Option<Seal>,
) -> Result<(), Problem> {
    let reads: Vec<_> = sessions.iter().map(|session| Box::pin(read_erasable(app, site, *session, batch))).collect();
    let views = try_join_all(reads).await?;
    let reads: Vec<_> = views.iter().flatten().map(|view| Box::pin(Pending::of(app, view, batch))).collect();
    let pending = try_join_all(reads).await?;
    if pending.is_empty() || is_lifted(app, seal).await? {
        return Ok(());
    }
    // Record the erasure first, so that restoring a backup does not bring the sessions back.
    let listed = pending.iter().flat_map(|one| &one.listed).copied().collect();
    record_erasures(app, listed, seal).await?;
    let erasures: Vec<_> = pending.iter().map(|one| Box::pin(one.erase(app, seal))).collect();
    try_join_all(erasures).await.map(drop)
}

/// `None` if the session does not exist.
#[expect(clippy::disallowed_methods, reason = "sign-out and erasure cover all sessions, and return none")]
async fn read_erasable(
    app: &App,
    site: SiteId,
    session: SessionId,
    batch: Batch,
) -> Result<Option<SessionView>, Problem> {
    let view = if_exists(read_session(app, Reader::system(Some(site)), session).await)?;
    if view.is_some() || batch != Batch::Threads {
        return Ok(view);
    }
    // A thread is pinned before it is created, so its first email may still be on its way.
    let tombstone = Command::Customer { session, site, change: Box::new(CustomerChange::Tombstone) };
    call_session(app, session, ShardCall::Propose(tombstone)).await?;
    if_exists(read_session(app, Reader::system(Some(site)), session).await)
}

/// A session that is about to be erased.
struct Pending<'a> {
    view: &'a SessionView,
    /// The sessions that were merged into it.
    earlier: Vec<SessionView>,
    /// Its entries in the erasure list.
    listed: Vec<SessionId>,
}

impl<'a> Pending<'a> {
    async fn of(app: &App, view: &'a SessionView, batch: Batch) -> Result<Pending<'a>, Problem> {
        let earlier = earlier_sessions(app, view).await?;
        let mut listed = Box::pin(thread_ids(app, view, batch)).await?;
        listed.extend(earlier.iter().chain([view]).map(|view| view.session));
        Ok(Pending { view, earlier, listed })
    }

    async fn erase(&self, app: &App, seal: Option<Seal>) -> Result<(), Problem> {
        let view = self.view;
        for earlier in &self.earlier {
            erase_session(app, earlier, seal).await?;
        }
        let account = view.link.as_ref().map(|link| link.account.as_str());
        let forget_status = || Box::pin(node_channels::status::forget(app, view.site, view.session, account));
        // The account's last error may quote the address, and a retry cannot find the account of an erased session.
        if account.is_some() {
            forget_status().await?;
        }
        erase_session(app, view, seal).await?;
        forget_status().await
    }
}

/// The IDs under which the erasure list names the session's emails, if it is an email thread.
async fn thread_ids(app: &App, view: &SessionView, batch: Batch) -> Result<Vec<SessionId>, Problem> {
    let Some(link) = &view.link else {
        return Ok(Vec::new());
    };
    let request = InboundRequest { session: view.session, cid: String::new() };
    let Some(mut thread) = inbound::find(app, &request).await?.email.and_then(|email| email.thread) else {
        return Ok(Vec::new());
    };
    thread.pins = inbound::find_pins(app, view.session).await?;
    let live = node_channels::accounts::find(app, view.site, &link.account);
    // With an account, the emails of the thread's parent are left out, but a linked ticket's parent is not erased.
    let account = live.as_deref().map(|live| &**live).filter(|_| batch != Batch::Linked);
    Ok(erased_thread_ids(account, &thread))
}

/// Adds these IDs to the cluster's erasure list.
pub(super) async fn record_erasures(app: &App, sessions: Vec<SessionId>, seal: Option<Seal>) -> Result<(), Problem> {
    let record = match seal {
        Some(Seal { sealed_ms, .. }) => {
            MetaCommand::RecordForRestore { record: RestoreRecord::Erased { sessions, sealed_ms } }
        }
        None => MetaCommand::RecordErasures { sessions },
    };
    propose(app, record).await.map(drop)
}

/// Closes a session and erases it up to its newest event, in as many steps as needed. Under a seal, the shard closes it
/// and decides when the erasure is complete, because another node may have done it already.
#[expect(clippy::disallowed_methods, reason = "sign-out and erasure cover all sessions, and return none")]
async fn erase_session(app: &App, view: &SessionView, seal: Option<Seal>) -> Result<(), Problem> {
    let (session, site) = (view.session, view.site);
    let shard = app.cluster.router.shard_of(Target::Session(session));
    // The reason keeps a channel from asking for a rating, and reports from counting the close.
    let reason = ERASURE_REASON;
    let (mut upto, mut tries) = (view.head, 0);
    loop {
        let command = match seal {
            Some(Seal { sealed_ms, .. }) => {
                let change = Box::new(CustomerChange::Erase { sealed_ms, reason: reason.to_owned() });
                Command::Customer { session, site, change }
            }
            None => Command::Erase { session, upto, forget: true },
        };
        match call_shard(app, shard, ShardCall::Propose(command)).await {
            ShardReply::Refused(Refused::Changed) if seal.is_none() && tries < CLOSE_TRIES => {
                tries += 1;
                let (by, view) = (Party::System, read_session(app, Reader::system(Some(site)), session).await?);
                let close = Command::CloseIfUnchanged { session, by, seen: view.head, reason: reason.to_owned() };
                call_session(app, session, ShardCall::Propose(close)).await?;
                // This includes the event that closed the conversation.
                upto = read_session(app, Reader::system(Some(site)), session).await?.head;
            }
            ShardReply::Done if seal.is_some() => return Ok(()),
            ShardReply::Sent { seq, .. } if seal.is_none() && seq >= upto => return Ok(()),
            other => drop(done(other)?),
        }
    }
}
