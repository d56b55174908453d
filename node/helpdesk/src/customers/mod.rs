//! The routes that list and show customers: visitors who had a conversation or have contact details.
//! Invariant: a customer of another site looks like one that does not exist.

pub mod attributes;
pub mod blocklist;
pub(crate) mod changes;
mod details;
pub mod directory;
pub mod export;
pub mod invitations;
pub mod online;
mod search_warm_up;
pub mod visitors;

pub use changes::change_details;
pub use changes::{CustomerBody, ImportBody, Imported, MergeBody, NewCustomer, add, import, merge, update};
pub use details::checked_detail;
pub use details::derive_visitor_id;
pub use search_warm_up::warm_up_searches;

use crate::conversations::inbox;
use crate::tenant::Tenant;
use actix_web::web::{Data, Json, Path, Query};
use chat::InboxPosition;
use directory::view::Listed;
use node_base::http::paging::id_of;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::{ask, leader_of};
use node_sockets::calls::sessions::{SessionPath, parse_session_id};
use node_sockets::reads::customers::{Customer, CustomerRequest};
use node_sockets::reads::inbox::{InboxRequest, LINES_MAX, PartialInboxPage, Place, Sort};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{AgentRole, Target};
use proto::model::reader::Reader;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

const LIMIT_DEFAULT: usize = 50;
/// The longest chain of merged customers that a lookup follows.
const MERGES_MAX: usize = 32;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    vec![
        Route::get("/v1/customers", read, "customers list", "List or search customers", list),
        Route::get("/v1/customers/{session}", read, "customers show", "Get a customer", show),
    ]
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct CustomersQuery {
    /// Each word must appear in the customer's contact details, attributes or form fields. Partial words match.
    #[param(max_length = 128, nullable = false)]
    q: Option<String>,
    /// Returns only the customer who has exactly this user ID on your site.
    #[param(max_length = 256, nullable = false)]
    user: Option<String>,
    /// The pagination cursor: the `next` value of the previous page.
    #[param(max_length = 128, nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 200, nullable = false)]
    limit: Option<usize>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Customers {
    /// The customers, most recently active first.
    pub customers: Vec<Customer>,
    /// Pass this as `after` to get the next page. Null on the last page. A short or empty page is not necessarily the
    /// last.
    #[schema(value_type = Option<String>)]
    pub next: Option<Place>,
    /// Whether some customers are missing because a shard currently has no leader.
    pub partial: bool,
}

#[expect(clippy::disallowed_methods, reason = "it lists customers' details, which the whole site shares")]
async fn list(app: Data<App>, Tenant(site): Tenant, query: Query<CustomersQuery>) -> Answer<Customers> {
    let request = InboxRequest {
        who: inbox::words("q", query.q.as_deref())?,
        after: id_of("after", query.after.as_deref())?,
        ..InboxRequest::all(Reader::system(Some(site)), Sort::Last, query.limit.unwrap_or(LIMIT_DEFAULT))
    };
    if !(1..=LINES_MAX).contains(&request.limit) {
        return Err(Problem::bad_request("limit must be 1 to 200"));
    }
    if let Some(user) = &query.user {
        if query.q.is_some() || query.after.is_some() {
            return Err(Problem::bad_request("user cannot be combined with q or after"));
        }
        let customers = Vec::from_iter(Box::pin(directory::lookup::by_user(&app, site, user)).await?);
        return Ok(Json(Customers { customers, next: None, partial: false }));
    }
    // The first page has the customers with exactly this address, number or label. Partial matches follow.
    let exact = directory::lookup::exact(&app, site, query.q.as_deref().unwrap_or_default()).await;
    let exact = exact.ok().filter(|exact| exact.len() <= request.limit).unwrap_or_default();
    if request.after.is_none() && !exact.is_empty() {
        let top = Place(InboxPosition::new(0, 0, SessionId(0)));
        return Ok(Json(Customers { customers: exact, next: Some(top), partial: false }));
    }
    let found: Vec<PartialInboxPage<Customer>> = inbox::ask_leaders(&app, &CustomersRequest(request.clone())).await?;
    let partial = inbox::is_partial(&app, found.iter().flat_map(|found| &found.shards));
    let lines = found.iter().flat_map(|found| &found.lines);
    let listed_last: Vec<SessionId> =
        lines.filter(|(place, _)| place.0.is_listed_last()).map(|(_, row)| row.session).collect();
    let (rows, next) = inbox::merge(found, request.limit);
    // While a shard has no leader, sessions are listed one by one.
    let (mut customers, partial) = match directory::view::list_rows(&app, site, &rows, Some(&request.who)).await {
        Ok(Listed { customers, mut hidden_contacts }) => {
            hidden_contacts.retain(|session| !listed_last.contains(session));
            directory::contacts::list_last(&app, site, &hidden_contacts).await;
            (customers, partial)
        }
        Err(_) => (rows, true),
    };
    customers.retain(|customer| exact.iter().all(|shown| shown.session != customer.session));
    Ok(Json(Customers { customers, next, partial }))
}

async fn show(app: Data<App>, Tenant(site): Tenant, path: Path<SessionPath>) -> Answer<Customer> {
    Ok(Json(directory::view::customer(&app, site, parse_session_id(&path.session)?).await?))
}

/// The details of one session, and the session that it was merged into.
async fn read(app: &App, site: SiteId, session: SessionId) -> Result<(Customer, Option<SessionId>), Problem> {
    let leader = leader_of(app, app.cluster.router.shard_of(Target::Session(session)))?;
    Box::pin(ask(app, leader, &CustomerRequest { site, session })).await
}

/// The details of this session, or of the one that it was merged into.
async fn find(app: &App, site: SiteId, mut session: SessionId) -> Result<Customer, Problem> {
    for _ in 0..MERGES_MAX {
        match read(app, site, session).await? {
            (customer, None) => return Ok(customer),
            (_, Some(into)) => session = into,
        }
    }
    Err(Problem::unavailable("the customer is being merged: try again in a moment"))
}

/// Requests a part of a site's customer list.
#[derive(Debug, Serialize, Deserialize)]
pub struct CustomersRequest(pub InboxRequest);

impl PeerRequest for CustomersRequest {
    const NAME: &str = "customers";
    type Response = PartialInboxPage<Customer>;
}
