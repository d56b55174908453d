//! Lists a site's conversations across all shards, as rows that are ready to display. Each shard's leader
//! searches its own conversations.
//! Invariant: only conversations of the credential's site are listed, and there are no gaps between pages.

pub use super::leaders::{ask_leaders, is_partial};
use super::time_range::time_range;
use crate::conversations::search::ratings;
use crate::names::{agent_filter, team_filter};
use crate::tenant::AsReader;
use actix_web::web::{Data, Json, Query};
use node_base::http::paging::id_of;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::query::QueryTime;
use node_services::http::route::Route;
use node_sockets::calls::ask::{ask, leader_of, members};
use node_sockets::calls::sessions::SessionState;
use node_sockets::reads::inbox::{
    EarlierLine, InboxRequest, LINES_MAX, Lines, LinesRequest, PartialInboxPage, Place, Sort, earlier,
};
use node_sockets::reads::reports::ConversationNumbersRequest;
use node_sockets::site::desk::ChannelName;
use proto::client::{InboxLine, SlaState};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{AgentRole, Target};
use proto::model::reader::Reader;
use serde::de::IntoDeserializer;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::{IntoParams, ToSchema};

/// Default number of rows per response.
const LINES_DEFAULT: usize = 50;
/// Maximum number of sessions whose rows can be requested at once.
const SESSIONS_MAX: usize = 100;
/// Maximum length of a visitor search, in bytes.
const WHO_BYTES_MAX: usize = 128;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    vec![
        Route::get("/v1/inbox", read, "inbox list", "List inbox entries, sorted and filtered", list),
        Route::get(
            "/v1/inbox/lines",
            read,
            "inbox lines",
            "Get inbox entries by session, including visitors with no messages",
            lines,
        ),
    ]
}

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct InboxQuery {
    /// Filter by a comma-separated list of states: `open`, `waiting`, `snoozed`, `closed`. `closed` omits spam,
    /// merged tickets and side conversations. Default: all conversations.
    #[param(pattern = "^(open|waiting|snoozed|closed)(,(open|waiting|snoozed|closed))*$", nullable = false)]
    state: Option<String>,
    /// Filter by the current or last assigned agent.
    #[param(min_length = 1, max_length = 64, nullable = false)]
    agent: Option<String>,
    /// Filter by the current or last assigned team.
    #[param(min_length = 1, max_length = 256, nullable = false)]
    team: Option<String>,
    #[param(max_length = 64, nullable = false)]
    label: Option<String>,
    #[param(inline, nullable = false)]
    channel: Option<ChannelName>,
    /// Filter by the name of an email channel's account.
    #[param(min_length = 1, max_length = 64, nullable = false)]
    mailbox: Option<String>,
    /// The minimum value of the rating, from 1 to 5.
    #[param(minimum = 1, maximum = 5, nullable = false)]
    rating_min: Option<u8>,
    /// The maximum value of the rating, from 1 to 5.
    #[param(minimum = 1, maximum = 5, nullable = false)]
    rating_max: Option<u8>,
    /// Return only conversations last active at or after this time: milliseconds since 1970, a timestamp like
    /// `2026-12-17T08:00:00Z`, or a date in `zone`.
    #[param(value_type = Option<u64>, nullable = false)]
    from: Option<QueryTime>,
    /// Return only conversations last active before this time. Accepts the same formats as `from`.
    #[param(value_type = Option<u64>, nullable = false)]
    to: Option<QueryTime>,
    /// The IANA time zone of dates. The same date in `from` and `to` selects that whole day. Default: the zone of the
    /// site's business hours, or else UTC.
    #[param(max_length = 256, nullable = false, example = "Asia/Shanghai")]
    zone: Option<String>,
    /// Filter by visitor. Each word must appear in the visitor's name, email address, attributes or form fields.
    /// Partial words match.
    #[param(max_length = 128, nullable = false)]
    who: Option<String>,
    /// Filter by SLA: `at_risk` for conversations past their warning time, including breached ones, or `breached`.
    #[param(inline, nullable = false)]
    sla: Option<SlaState>,
    /// Return only conversations that wait for the customer. Their state is `snoozed`. Default: false.
    #[param(nullable = false)]
    waiting_for_customer: Option<bool>,
    /// Also return the number of unread conversations in the whole list. Requires `agent`, and excludes `sla`.
    /// Default: false.
    #[param(nullable = false)]
    count_unread: Option<bool>,
    /// The sort order: `last` (default) for most recent activity first, `wait` for longest wait for a reply first, or
    /// `due` for earliest SLA due time first.
    #[param(inline, nullable = false)]
    sort: Option<Sort>,
    /// The pagination cursor: the `next` value of the previous page.
    #[param(max_length = 128, nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 200, nullable = false)]
    limit: Option<usize>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct InboxView {
    pub lines: Vec<InboxLine>,
    /// Pass this as `after` to get the next page. Null on the last page. A short or empty page is not necessarily the
    /// last.
    #[schema(value_type = Option<String>)]
    pub next: Option<Place>,
    /// The total number of matches, or null if the list includes closed conversations, or with `waiting_for_customer`.
    pub total: Option<u64>,
    /// The number of matches with unread messages. Only with `count_unread`, and omitted while nodes of release 0.5.0 lead
    /// shards.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub unread: Option<u64>,
    /// The lines that describe an earlier conversation than their session's last one. Omitted if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier: Vec<EarlierLine>,
    /// Whether some conversations are missing because a shard currently has no leader.
    pub partial: bool,
}

pub async fn list(app: Data<App>, AsReader(reader): AsReader, query: Query<InboxQuery>) -> Answer<InboxView> {
    let site = reader.site();
    let mut request = request_of(&app, reader, &query).await?;
    let lists_resolved = request.states.contains(&SessionState::Closed);
    let lists_ratings = request.states.is_empty() && request.rating.is_some();
    // These two filters match no closed conversation.
    let is_about_open = request.sla.is_some() || request.waiting_for_customer;
    request.includes_earlier = (lists_resolved || lists_ratings) && !is_about_open;
    let mut page = read_page(&app, &request).await?;
    if !page.earlier.is_empty() {
        Box::pin(add_numbers(&app, site, &mut page.earlier)).await;
    }
    Ok(Json(page))
}

/// Adds the ticket numbers. A list is useful without them, so this does not fail.
async fn add_numbers(app: &App, site: SiteId, lines: &mut [EarlierLine]) {
    let Ok(desk) = leader_of(app, app.cluster.router.shard_of(Target::Desk(site))) else { return };
    let conversations = lines.iter().map(|line| (line.session, line.conversation)).collect();
    let numbers = ask(app, desk, &ConversationNumbersRequest { site, conversations }).await.unwrap_or_default();
    for (line, number) in lines.iter_mut().zip(numbers) {
        line.number = number;
    }
}

/// Validates a query, and resolves its names.
pub async fn request_of(app: &Data<App>, reader: Reader, query: &InboxQuery) -> Result<InboxRequest, Problem> {
    let site = reader.site();
    let (from_ms, to_ms) = time_range(app, site, query.from, query.to, query.zone.clone()).await?;
    let request = InboxRequest {
        reader,
        states: states(query.state.as_deref())?,
        agent: agent_filter(app, Some(site), query.agent.as_deref())?,
        team: team_filter(app, site, query.team.as_deref()).await?,
        label: query.label.clone(),
        channel: query.channel,
        mailbox: query.mailbox.clone(),
        rating: ratings(query.rating_min, query.rating_max)?,
        from_ms,
        to_ms,
        who: words("who", query.who.as_deref())?,
        sla: query.sla,
        waiting_for_customer: query.waiting_for_customer == Some(true),
        includes_earlier: false,
        count_unread: query.count_unread == Some(true),
        sort: query.sort.unwrap_or_default(),
        after: id_of("after", query.after.as_deref())?,
        limit: query.limit.unwrap_or(LINES_DEFAULT),
    };
    if !(1..=LINES_MAX).contains(&request.limit) {
        return Err(Problem::bad_request("limit must be 1 to 200"));
    }
    // The first count loads every match, which is too slow for a whole site.
    if request.count_unread && (request.agent.is_none() || request.sla.is_some()) {
        return Err(Problem::bad_request("count_unread requires agent, and cannot be combined with sla"));
    }
    Ok(request)
}

/// A node builds every row that it returns, so each is first asked only for its share of the page. If the rows are spread
/// too unevenly for that, a second request fills the page.
pub async fn read_page(app: &App, request: &InboxRequest) -> Result<InboxView, Problem> {
    let limit = request.limit;
    let share = share_of(limit, members(&app.cluster).len());
    let mut page = read_part(app, &InboxRequest { limit: share, ..request.clone() }, limit).await?;
    let missing = limit - page.lines.len();
    if share < limit && missing > 0 && page.next.is_some() {
        let rest = InboxRequest { after: page.next, limit: missing, count_unread: false, ..request.clone() };
        let mut rest = Box::pin(read_part(app, &rest, missing)).await?;
        // A conversation can move down the list between the two requests.
        let key = |line: &InboxLine| (line.session, request.includes_earlier.then_some(line.conversation));
        page.lines.retain(|line| rest.lines.iter().all(|newer| key(newer) != key(line)));
        page.lines.append(&mut rest.lines);
        page.earlier.append(&mut rest.earlier);
        page.next = rest.next;
        page.partial |= rest.partial;
    }
    Ok(page)
}

/// The rows to request from each node: its mean share of the page, plus about two standard deviations.
fn share_of(limit: usize, nodes: usize) -> usize {
    let mean = limit.div_ceil(nodes.max(1));
    (mean + 2 * mean.isqrt() + 1).min(limit)
}

async fn read_part(app: &App, request: &InboxRequest, limit: usize) -> Result<InboxView, Problem> {
    let mut found: Vec<PartialInboxPage> = ask_leaders(app, request).await?;
    let partial = is_partial(app, found.iter().flat_map(|found| &found.shards));
    let has_closed = request.states.is_empty() || request.states.contains(&SessionState::Closed);
    let total = ((!has_closed || request.sla.is_some()) && !request.waiting_for_customer)
        .then(|| found.iter().map(|found| found.open).sum());
    let unread = found.iter().map(|found| found.unread).sum::<Option<u64>>().filter(|_| request.count_unread);
    let mut earlier: Vec<EarlierLine> = found.iter_mut().flat_map(|found| std::mem::take(&mut found.earlier)).collect();
    let (lines, next) = merge(found, limit);
    earlier.retain(|one| lines.iter().any(|line| line.session == one.session && line.conversation == one.conversation));
    Ok(InboxView { lines, next, total, unread, earlier, partial })
}

/// Merges the pages of all nodes into one.
pub fn merge<Line>(found: Vec<PartialInboxPage<Line>>, limit: usize) -> (Vec<Line>, Option<Place>) {
    let mut next = found.iter().fold(None, |next, found| earlier(next, found.next));
    let mut lines: Vec<(Place, Line)> = found.into_iter().flat_map(|found| found.lines).collect();
    lines.retain(|(place, _)| next.is_none_or(|next| *place <= next));
    lines.sort_by_key(|(place, _)| *place);
    if lines.len() > limit {
        lines.truncate(limit);
        next = lines.last().map(|(place, _)| *place);
    }
    (lines.into_iter().map(|(_, line)| line).collect(), next)
}

/// Splits the search text of the parameter `name` into lowercase words.
pub fn words(name: &str, text: Option<&str>) -> Result<Vec<String>, Problem> {
    let text = text.unwrap_or_default();
    if text.len() > WHO_BYTES_MAX {
        return Err(Problem::bad_request(format!("{name} must be at most 128 bytes")));
    }
    Ok(chat::text::search_terms(text))
}

/// Parses a comma-separated list of states. Returns an empty list if there is no text.
/// # Errors
/// 400: the list contains an unknown state.
pub fn states(text: Option<&str>) -> Result<Vec<SessionState>, Problem> {
    let state = |name: &str| SessionState::deserialize(name.into_deserializer());
    let states = text.map_or(Ok(Vec::new()), |text| text.split(',').map(state).collect());
    states.map_err(|_: serde::de::value::Error| {
        Problem::bad_request("state must be open, waiting, snoozed, bot or closed, or a comma-separated list of these")
    })
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct LinesQuery {
    /// A comma-separated list of up to 100 session IDs.
    #[param(pattern = "^[0-9a-f]{32}(,[0-9a-f]{32}){0,99}$")]
    pub(super) sessions: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct LinesView {
    /// The inbox rows, in the order requested. Unknown sessions are omitted.
    pub lines: Vec<InboxLine>,
    /// Whether some rows are missing because a shard currently has no leader.
    pub partial: bool,
}

/// Parses the `sessions` parameter.
pub fn session_ids(text: &str) -> Result<Vec<SessionId>, Problem> {
    let invalid = |_| Problem::bad_request("sessions must be a comma-separated list of session IDs");
    let sessions: Vec<SessionId> = text.split(',').map(str::parse).collect::<Result<_, _>>().map_err(invalid)?;
    if sessions.len() > SESSIONS_MAX {
        return Err(Problem::bad_request("sessions must have at most 100 IDs"));
    }
    Ok(sessions)
}

async fn lines(app: Data<App>, AsReader(reader): AsReader, query: Query<LinesQuery>) -> Answer<LinesView> {
    let sessions = session_ids(&query.sessions)?;
    let found: Vec<Lines> = ask_leaders(&app, &LinesRequest { reader, sessions: sessions.clone() }).await?;
    let partial = is_partial(&app, found.iter().flat_map(|found| &found.shards));
    let mut by_session: BTreeMap<SessionId, InboxLine> =
        found.into_iter().flat_map(|found| found.lines).map(|line| (line.session, line)).collect();
    Ok(Json(LinesView { lines: sessions.iter().filter_map(|session| by_session.remove(session)).collect(), partial }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use chat::InboxPosition;
    use proto::ids::VisitorId;
    use proto::peer::search::Standing;

    fn place(ms: u64) -> Place {
        Place(InboxPosition::new(0, ms, SessionId(ms.into())))
    }

    fn found(times: &[u64], next: Option<u64>) -> PartialInboxPage {
        let line = |ms: &u64| InboxLine {
            session: SessionId((*ms).into()),
            visitor: VisitorId(1),
            state: Standing::Open,
            conversation: 1,
            agent: None,
            team: None,
            labels: Vec::new(),
            channel: "web".into(),
            name: None,
            email: None,
            identified: false,
            text: String::new(),
            by: None,
            author: None,
            at_ms: *ms,
            waits_since_ms: None,
            unread: 0,
            score: None,
            comment: None,
            snoozed_until_ms: None,
            sla: None,
            left_ms: None,
            message_ms: None,
        };
        let lines = times.iter().map(|ms| (place(*ms), line(ms))).collect();
        PartialInboxPage { lines, next: next.map(place), ..PartialInboxPage::default() }
    }

    fn times((lines, next): (Vec<InboxLine>, Option<Place>)) -> (Vec<u64>, Option<Place>) {
        (lines.iter().map(|line| line.at_ms).collect(), next)
    }

    #[test]
    fn each_node_builds_little_more_than_its_share_of_a_page() {
        assert_eq!([1, 3, 5].map(|nodes| share_of(30, nodes)), [30, 17, 11]);
        assert_eq!([1, 200].map(|limit| share_of(limit, 3)), [1, 84]);
    }

    #[test]
    fn node_pages_merge_without_gaps() {
        let whole = merge(vec![found(&[1, 5], None), found(&[2, 7], None)], 10);
        assert_eq!(times(whole), (vec![1, 2, 5, 7], None));
        let truncated = merge(vec![found(&[1, 5], None), found(&[2, 7], None)], 3);
        assert_eq!(times(truncated), (vec![1, 2, 5], Some(place(5))));
        // The second node may have more between 2 and 5.
        let stopped = merge(vec![found(&[1, 5], None), found(&[2], Some(2))], 10);
        assert_eq!(times(stopped), (vec![1, 2], Some(place(2))));
    }
}
