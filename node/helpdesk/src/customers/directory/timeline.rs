//! The route that lists a customer's sessions by their last activity.
//! Invariant: a page depends only on its cursor and the sessions, so any node can return it. A session that becomes
//! active during a listing moves to the listing's end, where the cursor has yet to pass.

use super::person::{coverage, members_of};
use super::view;
use crate::tenant::Tenant;
use actix_web::web::{Data, Json, Path, Query};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::sessions::{SessionPath, SessionState, parse_session_id};
use node_sockets::reads::customers::Customer;
use node_sockets::site::desk::ChannelName;
use proto::ids::{SessionId, SiteId};
use proto::log::command::AgentRole;
use proto::model::directory::Tree;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use utoipa::{IntoParams, ToSchema};

const LIMIT_DEFAULT: usize = 50;
const LIMIT_MAX: usize = 200;
/// How many sessions are read at once while a listing is sorted.
const SESSIONS_PER_READ: usize = 1_000;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    vec![Route::get("/v1/customers/{session}/timeline", read, "customers timeline", "List a customer's sessions", list)]
}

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
    let after = query.after.as_deref().map(|text| parse_cursor(text).ok_or_else(invalid)).transpose()?;
    let (_, tree) = view::root(&app, site, parse_session_id(&path.session)?).await?;
    let all = Box::pin(positions(&app, site, &tree)).await?;
    let (page, next) = page_after(all, after, limit);
    let sessions = entries(&app, site, page).await?;
    let next = next.map(|Cursor { at_ms, session, newest_ms }| format!("{at_ms}-{session}-{newest_ms}"));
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

fn parse_cursor(text: &str) -> Option<Cursor> {
    let (at_ms, rest) = text.split_once('-')?;
    let (session, newest_ms) = rest.split_once('-')?;
    Some(Cursor { at_ms: at_ms.parse().ok()?, session: session.parse().ok()?, newest_ms: newest_ms.parse().ok()? })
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

/// The last session of a page.
#[derive(Clone, Copy)]
struct Cursor {
    at_ms: u64,
    session: SessionId,
    /// The customer's last activity when the first page was read.
    newest_ms: u64,
}

/// The order of a listing. Activity only ever moves a session towards the end.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Unchanged(Reverse<(u64, SessionId)>),
    ActiveSinceFirstPage(u64, SessionId),
}

impl Rank {
    fn of(at_ms: u64, session: SessionId, newest_ms: u64) -> Rank {
        if at_ms > newest_ms {
            Rank::ActiveSinceFirstPage(at_ms, session)
        } else {
            Rank::Unchanged(Reverse((at_ms, session)))
        }
    }
}

/// Returns the sessions of a page, and a cursor if more follow.
fn page_after(mut all: Vec<Position>, after: Option<Cursor>, limit: usize) -> (Vec<Position>, Option<Cursor>) {
    let newest_ms = match after {
        Some(cursor) => cursor.newest_ms,
        None => all.iter().map(|position| position.0).max().unwrap_or(0),
    };
    if let Some(cursor) = after {
        let passed = Rank::of(cursor.at_ms, cursor.session, newest_ms);
        all.retain(|&(at_ms, session, _)| Rank::of(at_ms, session, newest_ms) > passed);
    }
    all.sort_unstable_by_key(|&(at_ms, session, _)| Rank::of(at_ms, session, newest_ms));
    let has_more = all.len() > limit;
    all.truncate(limit);
    let next = all.last().filter(|_| has_more).map(|&(at_ms, session, _)| Cursor { at_ms, session, newest_ms });
    (all, next)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lists five sessions, two on each page. After each page, the next sessions of `active` get a message.
    fn listed(active: &[&[u8]]) -> Vec<u128> {
        let mut all: Vec<Position> =
            (0..5_u8).map(|number| (u64::from(number / 2), SessionId(u128::from(number)), false)).collect();
        let mut active = active.iter().copied();
        let mut found = Vec::new();
        let mut after = None;
        let mut now_ms = 100;
        loop {
            let (page, next) = page_after(all.clone(), after, 2);
            found.extend(page.into_iter().map(|(_, session, _)| session.0));
            if next.is_none() {
                return found;
            }
            after = next;
            for &number in active.next().unwrap_or_default() {
                now_ms += 1;
                all[usize::from(number)].0 = now_ms;
            }
        }
    }

    #[test]
    fn pages_list_each_unchanged_session_once_newest_first() {
        assert_eq!(listed(&[]), [4, 3, 2, 1, 0]);
    }

    #[test]
    fn a_session_that_changes_between_pages_is_not_skipped() {
        assert_eq!(listed(&[&[1]]), [4, 3, 2, 0, 1]);
        assert_eq!(listed(&[&[0, 1, 2], &[2]]), [4, 3, 0, 1, 2]);
        assert_eq!(listed(&[&[4]]), [4, 3, 2, 1, 0, 4]);
    }
}
