//! Lists a site's online visitors with their pages, browsers and locations. Each request queries all nodes, and nothing
//! is stored.
//! Invariant: a visitor with several tabs is one entry, which only the site's agents and API keys can see.

use crate::tenant::Tenant;
use actix_web::web::{Data, Json, Query};
#[expect(clippy::disallowed_types, reason = "it reads only whether a visitor is blocked")]
use chat::UnguardedReads;
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::{ask_all, ask_responsive};
use node_sockets::connection::{Socket, VisitHistory, Who};
use node_sockets::push::Hub;
use proto::ids::{NodeId, SessionId, SiteId, VisitorId};
use proto::log::command::{AgentRole, Target};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, UNIX_EPOCH};
use utoipa::{IntoParams, ToSchema};
use woothee::parser::Parser;

/// Maximum number of visitors per response.
const LIMIT_MAX: usize = 1_000;
/// Default number of visitors per response.
const LIMIT_DEFAULT: usize = 100;
/// How long a list waits for a node that is reachable.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

pub fn routes() -> Vec<Route<Access>> {
    vec![Route::get(
        "/v1/visitors/online",
        Access::new(AgentRole::Viewer, Scope::ReadConversations),
        "visitors online",
        "List online visitors and the pages they viewed",
        list,
    )]
}

/// Requests a site's online visitors from one node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct OnlineRequest {
    pub site: SiteId,
    pub after: Option<SessionId>,
    pub limit: usize,
    /// Returns only these visitors. If empty, returns all.
    pub sessions: Vec<SessionId>,
}

impl OnlineRequest {
    fn wants(&self, session: SessionId) -> bool {
        self.sessions.is_empty() || self.sessions.contains(&session)
    }
}

/// The visitors who are connected to one node.
#[derive(Debug, Serialize, Deserialize)]
pub struct OnlineResponse {
    visitors: Vec<OnlineVisitor>,
    count: u64,
}

impl OnlineResponse {
    /// Whether this session is the first in the response.
    pub fn starts_with_session(&self, session: SessionId) -> bool {
        self.visitors.first().is_some_and(|online| online.session == session)
    }
}

/// A visitor who has a page open.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = Online)]
pub struct OnlineVisitor {
    #[schema(value_type = String)]
    pub session: SessionId,
    #[schema(value_type = String)]
    pub visitor: VisitorId,
    /// Whether the visitor's identity is verified.
    pub identified: bool,
    /// When the visitor opened the first of the open pages, in milliseconds since 1970.
    pub since_ms: u64,
    /// Number of open pages.
    pub tabs: u32,
    /// The pages that the visitor has viewed, or null if the page does not report them.
    pub visit: Option<VisitHistory>,
    /// The `utm_` parameters of the visit's landing page.
    #[schema(value_type = Object)]
    pub campaign: BTreeMap<String, String>,
    /// Name and version of the browser, or null if unknown.
    pub browser: Option<String>,
    pub system: Option<String>,
    /// The device type, such as `pc`, `smartphone`, `mobilephone` or `crawler`.
    pub device: Option<String>,
    /// The country of the visitor's IP address as an ISO 3166-1 code, e.g. `NZ`, or null if unknown.
    pub country: Option<String>,
    pub city: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct OnlineView {
    /// The visitors, sorted by session ID.
    pub visitors: Vec<OnlineVisitor>,
    /// The total number of matching visitors. A visitor connected to two nodes is counted twice.
    pub count: u64,
    /// Pass this as `after` to get the next page. Null on the last page.
    #[schema(value_type = Option<String>)]
    pub next: Option<SessionId>,
    /// Whether some visitors are missing because a node did not respond.
    pub partial: bool,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct OnlineQuery {
    /// The pagination cursor: the `next` value of the previous page.
    #[param(pattern = "^[0-9a-f]{32}$", nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
    /// Return only these visitors: a comma-separated list of up to 100 session IDs.
    #[param(pattern = "^[0-9a-f]{32}(,[0-9a-f]{32}){0,99}$", nullable = false)]
    sessions: Option<String>,
}

async fn list(app: Data<App>, Tenant(site): Tenant, query: Query<OnlineQuery>) -> Answer<OnlineView> {
    let limit = query.limit.unwrap_or(LIMIT_DEFAULT);
    if !(1..=LIMIT_MAX).contains(&limit) {
        return Err(Problem::bad_request("limit must be 1 to 1000"));
    }
    let after = node_base::http::paging::id_of("after", query.after.as_deref())?;
    let sessions =
        query.sessions.as_deref().map(crate::conversations::inbox::session_ids).transpose()?.unwrap_or_default();
    Ok(Json(read_page(&app, site, after, limit, sessions).await))
}

/// Lists the session's visitor if they are online.
pub async fn of_session(app: &App, site: SiteId, session: SessionId) -> OnlineView {
    read_page(app, site, None, 1, vec![session]).await
}

async fn read_page(
    app: &App,
    site: SiteId,
    after: Option<SessionId>,
    limit: usize,
    sessions: Vec<SessionId>,
) -> OnlineView {
    let request = OnlineRequest { site, after, limit: limit + 1, sessions };
    let nodes = app.cluster.with_meta(|state| state.members().count()).unwrap_or(0);
    let found: Vec<(NodeId, OnlineResponse)> = ask_responsive(app, &request, RESPONSE_TIMEOUT).await;
    let (mut all, mut count) = (BTreeMap::new(), 0);
    let partial = found.len() < nodes;
    for (_, found) in found {
        count += found.count;
        for online in found.visitors {
            add(&mut all, online);
        }
    }
    let has_more = all.len() > limit;
    let mut visitors: Vec<OnlineVisitor> = all.into_values().take(limit).collect();
    hide_visits_of_blocked(app, &mut visitors).await;
    let next = visitors.last().map(|online| online.session).filter(|_| has_more);
    OnlineView { visitors, count, next, partial }
}

/// The number of visitors who have a page open.
#[derive(Debug, Clone, Copy, Serialize, ToSchema)]
pub struct OnlineCount {
    /// A visitor connected to two nodes is counted twice.
    pub count: u64,
    /// Whether some visitors are missing because a node did not respond.
    pub partial: bool,
}

pub async fn count(app: &App, site: SiteId) -> OnlineCount {
    let nodes = app.cluster.with_meta(|state| state.members().count()).unwrap_or(0);
    let found = ask_all(app, &OnlineRequest { site, after: None, limit: 0, sessions: Vec::new() }).await;
    OnlineCount { count: found.iter().map(|(_, found)| found.count).sum(), partial: found.len() < nodes }
}

/// Removes the URLs and titles that blocked visitors sent. Only a session's leader knows whether its visitor is
/// blocked.
async fn hide_visits_of_blocked(app: &App, visitors: &mut [OnlineVisitor]) {
    let sessions: Vec<SessionId> = visitors.iter().filter(|one| one.visit.is_some()).map(|one| one.session).collect();
    if sessions.is_empty() {
        return;
    }
    let found = ask_all(app, &BlockedRequest { sessions: sessions.clone() }).await;
    let blocked: Vec<SessionId> = found.into_iter().flat_map(|(_, blocked)| blocked).collect();
    for visitor in visitors.iter_mut().filter(|one| blocked.contains(&one.session)) {
        (visitor.visit, visitor.campaign) = (None, BTreeMap::new());
    }
}

/// Returns the sessions whose visitor is blocked. Checks only the shards that this node leads.
pub fn local_blocked(node: &ClusterNode, mut sessions: Vec<SessionId>) -> Vec<SessionId> {
    let (shards, now_ms) = (node.router.led().collect::<Vec<_>>(), cluster::shard::now_ms());
    sessions.retain(|session| {
        let id = node.router.shard_of(Target::Session(*session));
        let shard = shards.iter().find(|shard| shard.id == id);
        let view = shard.and_then(|shard| shard.peek(|state, rows| state.session(rows, *session)).ok()?);
        view.and_then(|view| view.blocked_ms).is_some_and(|until_ms| now_ms < until_ms)
    });
    sessions
}

/// The visitors who are connected to this node.
pub fn on_this_node(hub: &Hub, request: &OnlineRequest) -> OnlineResponse {
    let limit = request.limit.min(LIMIT_MAX + 1);
    let (mut sessions, mut page) = (Vec::new(), BTreeMap::<SessionId, OnlineVisitor>::new());
    let mut visit = |socket: &Socket| {
        let Some(session) = session_of(socket, request.site).filter(|session| request.wants(*session)) else { return };
        sessions.push(session);
        // Describing a visitor is expensive, so those who cannot be on the page are only counted.
        let fits = page.len() < limit || page.last_key_value().is_some_and(|(last, _)| session <= *last);
        if fits
            && request.after.is_none_or(|after| session > after)
            && let Some(online) = visitor_from_socket(socket)
        {
            add(&mut page, online);
        }
        if page.len() > limit {
            page.pop_last();
        }
    };
    if request.sessions.is_empty() {
        hub.each_socket(|socket| visit(socket));
    }
    for session in request.sessions.iter().collect::<BTreeSet<_>>() {
        hub.sockets_of(*session).iter().for_each(|socket| visit(socket));
    }
    sessions.sort_unstable();
    sessions.dedup();
    OnlineResponse { visitors: page.into_values().collect(), count: sessions.len() as u64 }
}

/// Returns the session of an open socket that belongs to a visitor of this site.
fn session_of(socket: &Socket, wanted: SiteId) -> Option<SessionId> {
    match socket.with(|state| state.who.filter(|_| !state.closed)) {
        Some(Who::Visitor { session, site, .. }) if site == wanted => Some(session),
        _ => None,
    }
}

/// Adds a visitor, or another tab of theirs. The tab that reported last determines the current page.
fn add(all: &mut BTreeMap<SessionId, OnlineVisitor>, online: OnlineVisitor) {
    let at = |online: &OnlineVisitor| online.visit.as_ref().and_then(|visit| visit.trail.last()).map(|page| page.at_ms);
    match all.get_mut(&online.session) {
        None => drop(all.insert(online.session, online)),
        Some(existing) => {
            let (tabs, since_ms) = (existing.tabs + online.tabs, existing.since_ms.min(online.since_ms));
            if at(&online) > at(existing) {
                *existing = online;
            }
            (existing.tabs, existing.since_ms) = (tabs, since_ms);
        }
    }
}

fn visitor_from_socket(socket: &Socket) -> Option<OnlineVisitor> {
    let (who, visit) = socket.with(|state| (state.who, state.visit.as_deref().cloned()));
    let Some(Who::Visitor { session, visitor, is_identified, .. }) = who else { return None };
    let client = socket.user_agent.as_deref().and_then(|text| Parser::new().parse(text));
    Some(OnlineVisitor {
        session,
        visitor,
        identified: is_identified,
        since_ms: socket.since.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64),
        tabs: 1,
        campaign: visit.as_ref().map(|visit| visit.campaign().into_iter().collect()).unwrap_or_default(),
        visit,
        browser: client.as_ref().and_then(|client| name_with_version(client.name, client.version)),
        system: client.as_ref().and_then(|client| name_with_version(client.os, &client.os_version)),
        device: client.as_ref().and_then(|client| if_known(client.category)).map(str::to_owned),
        country: socket.place.country.as_deref().map(str::to_owned),
        city: socket.place.city.as_deref().map(str::to_owned),
    })
}

/// Returns a name or version, unless the parser did not recognize it.
fn if_known(text: &str) -> Option<&str> {
    (!text.is_empty() && text != "UNKNOWN").then_some(text)
}

fn name_with_version(name: &str, version: &str) -> Option<String> {
    let name = if_known(name)?;
    Some(if_known(version).map_or_else(|| name.to_owned(), |version| format!("{name} {version}")))
}

impl PeerRequest for OnlineRequest {
    const NAME: &str = "online";
    type Response = OnlineResponse;
}

/// Asks which of these sessions have a blocked visitor, in the shards that a node leads.
#[derive(Debug, Serialize, Deserialize)]
pub struct BlockedRequest {
    pub sessions: Vec<SessionId>,
}

impl PeerRequest for BlockedRequest {
    const NAME: &str = "blocked";
    type Response = Vec<SessionId>;
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_sockets::connection::ViewedPage;

    #[test]
    fn visitor_tabs_merge_into_one_entry_with_the_latest_page() {
        let online = |session: u128, since_ms, at: Option<u64>| OnlineVisitor {
            session: SessionId(session),
            visitor: VisitorId(session),
            identified: false,
            since_ms,
            tabs: 1,
            visit: at.map(|at_ms| VisitHistory {
                trail: vec![ViewedPage { url: format!("https://a.example/{at_ms}"), title: String::new(), at_ms }],
                referrer: None,
                visits: None,
            }),
            campaign: BTreeMap::new(),
            browser: None,
            system: None,
            device: None,
            country: None,
            city: None,
        };
        let mut all = BTreeMap::new();
        for one in [online(1, 50, Some(7)), online(2, 60, None), online(1, 40, Some(9)), online(1, 70, Some(8))] {
            add(&mut all, one);
        }
        let first = &all[&SessionId(1)];
        assert_eq!((first.tabs, first.since_ms), (3, 40));
        assert_eq!(first.visit.as_ref().unwrap().trail[0].at_ms, 9);
        assert_eq!((all.len(), all[&SessionId(2)].tabs), (2, 1));
    }

    #[test]
    fn browser_is_detected_from_the_user_agent() {
        let text = "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/130.0.0.0 Safari/537.36";
        let client = Parser::new().parse(text).unwrap();
        assert_eq!((client.name, client.category), ("Chrome", "pc"));
        assert!(Parser::new().parse("").is_none_or(|client| client.name == "UNKNOWN"));
        let linux =
            "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/130.0.0.0 Safari/537.36";
        let client = Parser::new().parse(linux).unwrap();
        assert_eq!(name_with_version(client.os, &client.os_version), Some("Linux".into()));
        assert_eq!(name_with_version("Chrome", "130"), Some("Chrome 130".into()));
        assert_eq!(name_with_version("UNKNOWN", "1"), None);
    }
}
