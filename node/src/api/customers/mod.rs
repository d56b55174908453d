//! The routes that list and show customers: visitors who had a conversation or have contact details.
//! Invariant: a customer of another site looks like one that does not exist.

mod changes;
mod details;

pub(super) use changes::change_details;
pub use changes::{CustomerBody, ImportBody, Imported, MergeBody, NewCustomer, add, import, merge, update};
pub use details::visitor_by;
pub(super) use details::{DETAILS, checked_detail};

use super::conversations::SessionPath;
use super::desk::ChannelName;
use super::inbox;
use crate::app::App;
use crate::calls::ask::{Ask, ask, leader_of};
use crate::calls::sessions::{SessionState, known};
use crate::calls::shards::{led, read_as_leader};
use crate::http::extractors::Answer;
use crate::http::paging::id_of;
use crate::http::problem::Problem;
use crate::http::tenant::Tenant;
use crate::shard_calls::inbox::{InboxPart, InboxRequest, LINES_MAX, Place, Sort};
use actix_web::web::{Data, Json, Path, Query};
use cluster::node::ClusterNode;
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::Target;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use utoipa::{IntoParams, ToSchema};

const LIMIT_DEFAULT: usize = 50;
/// How many merges a lookup follows.
const MERGES_MAX: usize = 32;

/// A visitor with their contact details. A detail that agents or the site have set takes precedence over one that the
/// visitor entered.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Customer {
    #[schema(value_type = String)]
    pub session: SessionId,
    #[schema(value_type = String)]
    pub visitor: VisitorId,
    /// The customer's user ID on your site.
    pub user: Option<String>,
    pub name: Option<String>,
    pub email: Option<String>,
    pub phone: Option<String>,
    /// Whether the customer's identity is verified.
    pub identified: bool,
    /// The other visitor attributes.
    pub attributes: BTreeMap<String, String>,
    pub channel: ChannelName,
    pub state: SessionState,
    /// The number of conversations so far.
    pub conversations: u64,
    /// The time of the last activity, in milliseconds since 1970.
    pub at_ms: u64,
    /// When the customer's block ends, in milliseconds since 1970.
    pub blocked_until_ms: Option<u64>,
}

impl Customer {
    pub fn of(session: SessionId, mut customer: chat::Customer) -> Customer {
        let user = customer.attributes.remove("user");
        customer.attributes.retain(|name, _| !DETAILS.contains(&name.as_str()));
        Customer {
            session,
            visitor: customer.visitor,
            user,
            name: customer.name,
            email: customer.email,
            phone: customer.phone,
            identified: customer.is_identified,
            attributes: customer.attributes,
            channel: ChannelName::of(customer.channel),
            state: customer.standing.into(),
            conversations: customer.conversations,
            at_ms: customer.last_ms,
            blocked_until_ms: customer.blocked_ms,
        }
    }
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct CustomersQuery {
    /// Each word must appear in the customer's contact details, attributes or form fields. Partial words match.
    #[param(max_length = 128, nullable = false)]
    q: Option<String>,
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

pub async fn list(app: Data<App>, Tenant(site): Tenant, query: Query<CustomersQuery>) -> Answer<Customers> {
    let asked = InboxRequest {
        who: inbox::words("q", query.q.as_deref())?,
        after: id_of("after", query.after.as_deref())?,
        ..InboxRequest::all(site, Sort::Last, query.limit.unwrap_or(LIMIT_DEFAULT))
    };
    if !(1..=LINES_MAX).contains(&asked.limit) {
        return Err(Problem::bad_request("limit must be 1 to 200"));
    }
    let found: Vec<InboxPart<Customer>> = inbox::ask_leaders(&app, || Ask::Customers(asked.clone())).await?;
    let partial = inbox::is_partial(&app, found.iter().flat_map(|found| &found.shards));
    let (customers, next) = inbox::merge(found, asked.limit);
    Ok(Json(Customers { customers, next, partial }))
}

pub async fn show(app: Data<App>, Tenant(site): Tenant, path: Path<SessionPath>) -> Answer<Customer> {
    Ok(Json(find(&app, site, known(&path.session)?).await?))
}

/// Reads a customer at the leader of their shard, with the session that they were merged into.
/// # Errors
/// This node does not lead the shard, or there is no such customer.
pub async fn inspect(
    node: &Arc<ClusterNode>,
    site: SiteId,
    session: SessionId,
) -> Result<(Customer, Option<SessionId>), Problem> {
    let shard = led(node, Target::Session(session), "session")?;
    let customer = read_as_leader(&shard, "session", |state, rows| state.customer(rows, site, session)).await?;
    let customer = customer.ok_or_else(|| Problem::not_found("no such session"))?;
    let merged_into = customer.merged_into;
    Ok((Customer::of(session, customer), merged_into))
}

/// The customer of this session, or the one that it was merged into.
async fn find(app: &App, site: SiteId, mut session: SessionId) -> Result<Customer, Problem> {
    for _ in 0..MERGES_MAX {
        let leader = leader_of(app, app.cluster.router.shard_of(Target::Session(session)))?;
        match ask(app, leader, &Ask::Customer { site, session }).await? {
            (customer, None) => return Ok(customer),
            (_, Some(into)) => session = into,
        }
    }
    Err(Problem::unavailable("the customer is being merged: try again in a moment"))
}
