//! The routes that merge two conversations, and that give an email thread to another customer.
//! Invariant: a success is returned only once the change is visible.

use super::tickets::by_sessions;
use super::writes::not_assignee_error;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, ReqData};
use channels::email;
use chat::limits::MERGE_SOURCES_MAX;
use node_base::http::problem::Problem;
use node_channels::accounts;
use node_channels::email::filtered::email_state;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::extensions::NodeHost;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::sessions::{SessionPath, SessionView, read_site_session};
use node_sockets::calls::shards::call_session;
use node_sockets::reads::tickets::TicketView;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{AgentRole, Command, Party};
use proto::model::reader::Reader;
use proto::model::thread::{EmailAddress, EmailState};
use proto::peer::ShardCall;
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};
use utoipa::ToSchema;

/// How long a response waits for the other shard to apply the change.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(super) fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Agent, Scope::WriteConversations);
    vec![
        Route::post(
            "/v1/conversations/{session}/ticket/merge",
            write,
            "conversations merge",
            "Merge an email thread into another one, or link two conversations",
            merge,
        )
        .unaudited()
        .once(),
        Route::post(
            "/v1/conversations/{session}/ticket/customer",
            write,
            "conversations change-customer",
            "Give an email thread to another customer",
            change_customer,
        )
        .unaudited()
        .once(),
    ]
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MergeTicketBody {
    /// The session of the conversation that stays.
    #[schema(value_type = String)]
    into: SessionId,
    /// The `seq` of the latest event that you have seen. The merge is refused if someone has written since.
    seen: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct MergedTicket {
    /// False if the conversations were only linked, because one of them is not an email thread.
    merged: bool,
    /// The conversation that stays.
    ticket: TicketView,
}

async fn merge(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    Json(MergeTicketBody { into, seen }): Json<MergeTicketBody>,
) -> Answer<MergedTicket> {
    let site = caller.site;
    let view = read_site_session(&app, caller.reader(), &path.session).await?;
    let session = view.session;
    if session == into {
        return Err(Problem::refused("into: choose another conversation"));
    }
    if is_erased(&view) {
        return Err(Problem::refused("this conversation was erased, so it cannot be merged"));
    }
    if is_erased(&read_site_session(&app, caller.reader(), &into.to_string()).await?) {
        return Err(Problem::refused("into: that conversation was erased, so choose another one"));
    }
    let source = read_ticket(&app, caller.reader(), session).await?;
    let target = read_ticket(&app, caller.reader(), into).await?;
    if !is_thread(&app, site, session).await? || !is_thread(&app, site, into).await? {
        call_session(&app, session, ShardCall::Propose(Command::LinkTicket { session, site, other: into })).await?;
        let ticket = wait_for(async || {
            Ok(Some(read_ticket(&app, caller.reader(), into).await?).filter(|target| target.linked.contains(&session)))
        });
        return Ok(Json(MergedTicket { merged: false, ticket: ticket_for(&caller, ticket.await?) }));
    }
    if source.merge_target != Some(into) {
        check_merge(&source, &target)?;
    }
    let by = if caller.role() >= AgentRole::Supervisor { Party::System } else { caller.party() };
    let command = Command::MergeTicket { session, site, by, into, seen: seen.unwrap_or(view.head) };
    call_session(&app, session, ShardCall::Propose(command)).await?;
    let ticket = wait_for(async || {
        let target = read_ticket(&app, caller.reader(), into).await?;
        if read_ticket(&app, caller.reader(), session).await?.merge_target != Some(into) {
            return Err(Problem::conflict("one of the conversations changed during the merge: try again"));
        }
        Ok(target.merge_sources.contains(&session).then_some(target))
    });
    Ok(Json(MergedTicket { merged: true, ticket: ticket_for(&caller, ticket.await?) }))
}

/// Whether nothing is left but the event that records the erasure.
fn is_erased(view: &SessionView) -> bool {
    view.erased > 0 && view.erased + 1 >= view.head
}

/// Explains the refusals that the shards would make.
fn check_merge(source: &TicketView, target: &TicketView) -> Result<(), Problem> {
    let reason = match () {
        () if source.side || target.side => "a side conversation cannot be merged",
        () if source.spam || target.spam => "spam cannot be merged: reopen it first",
        () if source.merge_target.is_some() => "this conversation is already merged: reopen it first",
        () if target.merge_target.is_some() => "into: that conversation was merged, so choose its merge_target",
        () if target.merge_sources.len() + source.merge_sources.len() >= MERGE_SOURCES_MAX => {
            "into: too many conversations were merged into that one"
        }
        () => return Ok(()),
    };
    Err(Problem::refused(reason))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TicketCustomerBody {
    #[schema(max_length = 254, example = "ada@example.org")]
    address: String,
    #[serde(default)]
    #[schema(max_length = 256)]
    name: String,
}

async fn change_customer(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    Json(body): Json<TicketCustomerBody>,
) -> Answer<TicketView> {
    let site = caller.site;
    let view = read_site_session(&app, caller.reader(), &path.session).await?;
    let session = view.session;
    check_owner(&caller, &view)?;
    // The new address would receive the subject and later replies.
    if !caller.can_read_conversations() {
        return Err(Problem::new(StatusCode::FORBIDDEN, "to change the customer, a key needs conversations:read"));
    }
    let state = email_state(&app, site, session).await?.filter(|state| state.thread.is_some() && !state.is_side);
    let state = state.ok_or_else(|| Problem::refused("only the customer of an email thread can be changed"))?;
    let account = accounts::find(&app, site, &state.account);
    let account = account.ok_or_else(|| Problem::refused("the thread's mailbox is off or was deleted"))?;
    let address = email::address(body.address.trim()).map(|address| address.to_string().to_ascii_lowercase());
    let address = address.ok_or_else(|| Problem::refused("address: enter an address such as ada@example.org"))?;
    if accounts::mailboxes(&app, site).iter().any(|own| own.get("address").eq_ignore_ascii_case(&address)) {
        return Err(Problem::refused("address: the customer must not be one of your mailboxes"));
    }
    let linked = by_sessions(&app, caller.reader(), read_ticket(&app, caller.reader(), session).await?.linked).await?;
    if linked.partial {
        return Err(unavailable());
    }
    let is_own_side = |one: &&TicketView| one.side && one.linked.first() == Some(&session);
    let sides = linked.tickets.iter().filter(is_own_side).map(|side| side.session).collect();
    let contact = EmailAddress { address: address.clone(), name: email::one_line(&body.name) };
    Box::pin(email::change_customer(&NodeHost(app.clone()), &account, session, sides, contact)).await?;
    let is_changed = |state: &EmailState| state.contact == address && state.open.offered_customer.is_none();
    wait_for(async || Ok(email_state(&app, site, session).await?.filter(is_changed))).await?;
    Ok(Json(read_ticket(&app, caller.reader(), session).await?))
}

/// A key that cannot read conversations learns no subject and no address.
fn ticket_for(caller: &Caller, ticket: TicketView) -> TicketView {
    if caller.can_read_conversations() {
        return ticket;
    }
    TicketView { trust: None, subject: None, undelivered: None, awaiting: Vec::new(), ..ticket }
}

/// Any agent can change a queued or closed conversation.
pub(super) fn check_owner(caller: &Caller, view: &SessionView) -> Result<(), Problem> {
    let owner = view.agent.or(view.snoozed_until_ms.and(view.last_agent));
    let is_allowed =
        caller.role() >= AgentRole::Supervisor || owner.is_none_or(|agent| caller.party() == Party::Agent(agent));
    if is_allowed { Ok(()) } else { Err(not_assignee_error()) }
}

async fn is_thread(app: &Data<App>, site: SiteId, session: SessionId) -> Result<bool, Problem> {
    Ok(email_state(app, site, session).await?.is_some_and(|state| state.thread.is_some()))
}

pub(super) async fn read_ticket(app: &App, reader: Reader, session: SessionId) -> Result<TicketView, Problem> {
    let mut found = by_sessions(app, reader, vec![session]).await?;
    found
        .tickets
        .pop()
        .ok_or_else(|| if found.partial { unavailable() } else { Problem::not_found("no such conversation") })
}

/// Repeats a read until it has a result.
pub(super) async fn wait_for<T>(read: impl AsyncFn() -> Result<Option<T>, Problem>) -> Result<T, Problem> {
    let until = Instant::now() + CHANGE_TIMEOUT;
    while Instant::now() < until {
        if let Some(found) = read().await? {
            return Ok(found);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Err(unavailable())
}

fn unavailable() -> Problem {
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, "a shard is not responding: send the request again")
}
