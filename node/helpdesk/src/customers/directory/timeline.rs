//! The route that lists a customer's sessions by their last activity.
//! Invariant: a node sorts the sessions once for all pages of a listing. It keeps only their IDs and times, so each
//! page shows their current state.

use super::person::{coverage, members_of};
use super::view;
use crate::tenant::Tenant;
use actix_web::web::{Data, Json, Path, Query};
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::sessions::{SessionPath, SessionState, parse_session_id};
use node_sockets::reads::customers::Customer;
use node_sockets::site::desk::ChannelName;
use parking_lot::Mutex;
use proto::ids::{SessionId, SiteId};
use proto::log::command::AgentRole;
use proto::model::directory::Tree;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use utoipa::{IntoParams, ToSchema};

const LIMIT_DEFAULT: usize = 50;
const LIMIT_MAX: usize = 200;
/// How many listings a node keeps the order of, and how many positions of 32 bytes beside the newest listing's.
const ORDERS_MAX: usize = 64;
const POSITIONS_MAX: usize = 640_000;
/// How many sessions are read at once while a listing is sorted.
const SESSIONS_PER_READ: usize = 1_000;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    vec![Route::get("/v1/customers/{session}/timeline", read, "customers timeline", "List a customer's sessions", list)]
}

static ORDERS: Orders = Orders::new();

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct TimelineQuery {
    /// The pagination cursor: the `next` value of the previous page.
    #[param(max_length = 64, nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 200, nullable = false)]
    limit: Option<usize>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct CustomerTimeline {
    /// The customer's conversations, the tickets that arose from them, and other customers' tickets in which they
    /// wrote or received an email. The most recently active is first.
    sessions: Vec<TimelineEntry>,
    /// Pass this as `after` to get the next page. Null on the last page.
    next: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct TimelineEntry {
    #[schema(value_type = String)]
    session: SessionId,
    channel: ChannelName,
    state: SessionState,
    conversations: u64,
    /// The time of the last activity, in milliseconds since 1970.
    at_ms: u64,
    /// Whether it is someone else's ticket, in which the customer only took part.
    #[schema(required = false)]
    is_foreign: bool,
}

async fn list(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<SessionPath>,
    query: Query<TimelineQuery>,
) -> Answer<CustomerTimeline> {
    let limit = query.limit.unwrap_or(LIMIT_DEFAULT);
    if !(1..=LIMIT_MAX).contains(&limit) {
        return Err(Problem::bad_request("limit must be 1 to 200"));
    }
    let invalid = || Problem::bad_request("after: must be the `next` value of a timeline");
    let (after, began_ms) =
        query.after.as_deref().map(|text| parse_cursor(text).ok_or_else(invalid)).transpose()?.unzip();
    let began_ms = began_ms.unwrap_or_else(now_ms);
    let (_, tree) = view::root(&app, site, parse_session_id(&path.session)?).await?;
    let listing = Listing { site, began_ms, members: members_of(&tree) };
    let (page, last) = ORDERS.page(listing, after, limit, Box::pin(positions(&app, site, &tree))).await?;
    let sessions = entries(&app, site, page).await?;
    let next = last.map(|(at_ms, session, _)| format!("{at_ms}-{session}-{began_ms}"));
    Ok(Json(CustomerTimeline { sessions, next }))
}

/// The newest sessions of the customer with this root, without the session `own`.
pub(super) async fn newest_others(
    app: &App,
    site: SiteId,
    root: SessionId,
    own: SessionId,
    limit: usize,
) -> Result<Vec<TimelineEntry>, Problem> {
    let mut all = Box::pin(positions(app, site, &super::tree(app, site, root).await?)).await?;
    all.sort_unstable_by_key(|position| Reverse(*position));
    let newest = all.into_iter().filter(|(_, session, _)| *session != own).take(limit).collect();
    entries(app, site, newest).await
}

async fn entries(app: &App, site: SiteId, page: Vec<Position>) -> Result<Vec<TimelineEntry>, Problem> {
    let sessions = page.iter().map(|(_, session, _)| *session).collect();
    let entry = |Customer { session, channel, state, conversations, at_ms, .. }: Customer| TimelineEntry {
        session,
        channel,
        state,
        conversations,
        at_ms,
        is_foreign: page.iter().any(|&(_, listed, is_foreign)| is_foreign && listed == session),
    };
    Ok(view::read_all(app, site, sessions).await?.into_iter().map(|(one, _)| entry(one)).collect())
}

/// Returns the last position of the previous page, and the time of the first page.
fn parse_cursor(text: &str) -> Option<(Position, u64)> {
    let (at_ms, rest) = text.split_once('-')?;
    let (session, began_ms) = rest.split_once('-')?;
    Some(((at_ms.parse().ok()?, session.parse().ok()?, false), began_ms.parse().ok()?))
}

/// The sessions that have the customer's data and conversations. Only their own shards know when they were last active.
async fn positions(app: &App, site: SiteId, tree: &Tree) -> Result<Vec<Position>, Problem> {
    let mut all = Vec::new();
    let covered = coverage(app, site, tree, &members_of(tree)).await?;
    let foreign: BTreeSet<SessionId> = covered.linked.iter().chain(&covered.participant_in).copied().collect();
    for sessions in [covered.sessions(), covered.participant_in].concat().chunks(SESSIONS_PER_READ) {
        let times = view::read_times(app, site, sessions.to_vec()).await?;
        all.extend(times.into_iter().map(|(at_ms, session)| (at_ms, session, foreign.contains(&session))));
    }
    Ok(all)
}

/// A session with the time of its last activity, and whether it is someone else's.
type Position = (u64, SessionId, bool);

/// One pass through the pages of a timeline. A changed link starts a new one.
#[derive(PartialEq)]
struct Listing {
    site: SiteId,
    began_ms: u64,
    members: Vec<SessionId>,
}

/// The sorted sessions of the listings that have more pages, oldest listing first.
struct Orders(Mutex<VecDeque<(Listing, Arc<[Position]>)>>);

impl Orders {
    const fn new() -> Orders {
        Orders(Mutex::new(VecDeque::new()))
    }

    /// Returns the sessions of a page, and its last position if more follow. `read` runs only if the order is unknown.
    async fn page(
        &self,
        listing: Listing,
        after: Option<Position>,
        limit: usize,
        read: impl Future<Output = Result<Vec<Position>, Problem>>,
    ) -> Result<(Vec<Position>, Option<Position>), Problem> {
        let order = match after.and_then(|_| self.take(&listing)) {
            Some(order) => order,
            None => {
                let mut all = read.await?;
                all.sort_unstable_by_key(|position| Reverse(*position));
                Arc::from(all)
            }
        };
        let rest = &order[after.map_or(0, |after| order.partition_point(|position| *position >= after))..];
        let page = rest.iter().take(limit).copied().collect();
        let last = (rest.len() > limit).then(|| rest[limit - 1]);
        if last.is_some() {
            let mut orders = self.0.lock();
            while orders.len() >= ORDERS_MAX || orders.iter().map(|(_, one)| one.len()).sum::<usize>() > POSITIONS_MAX {
                orders.pop_front();
            }
            orders.push_back((listing, order));
        }
        Ok((page, last))
    }

    fn take(&self, listing: &Listing) -> Option<Arc<[Position]>> {
        let mut orders = self.0.lock();
        let at = orders.iter().rposition(|(known, _)| known == listing)?;
        orders.remove(at).map(|(_, order)| order)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    fn listing(site: u32, began_ms: u64, member: u128) -> Listing {
        Listing { site: SiteId(site), began_ms, members: vec![SessionId(member)] }
    }

    async fn read(reads: &Cell<usize>) -> Result<Vec<Position>, Problem> {
        reads.set(reads.get() + 1);
        Ok((0..1_000_u64).map(|number| (number / 3, SessionId(u128::from(number)), number % 2 == 0)).collect())
    }

    #[tokio::test]
    async fn each_node_reads_the_sessions_once_for_all_pages() {
        let (nodes, reads) = ([Orders::new(), Orders::new()], Cell::new(0));
        let (mut all, mut after) = (Vec::new(), None);
        for node in nodes.iter().cycle() {
            let (page, last) = node.page(listing(1, 1, 1), after, 10, read(&reads)).await.unwrap();
            all.extend(page.into_iter().map(|(_, session, _)| session));
            // A cursor has no flag.
            after = last.map(|(at_ms, session, _)| (at_ms, session, false));
            if after.is_none() {
                break;
            }
        }
        assert_eq!(all, (0..1_000).rev().map(SessionId).collect::<Vec<_>>());
        assert_eq!(reads.get(), nodes.len());
    }

    #[tokio::test]
    async fn cached_sort_orders_are_separate_per_listing_and_limited_in_number() {
        let (orders, reads, after) = (Orders::new(), Cell::new(0), Some((300, SessionId(900), false)));
        let others = (2..100).map(|began_ms| listing(1, began_ms, 1));
        for one in [listing(1, 1, 1), listing(2, 1, 1), listing(1, 1, 2)].into_iter().chain(others) {
            orders.page(one, after, 10, read(&reads)).await.unwrap();
        }
        assert_eq!((reads.get(), orders.0.lock().len()), (101, ORDERS_MAX));
    }
}
