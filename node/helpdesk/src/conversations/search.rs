//! Searches a site's messages across all shards. Each shard's leader searches its own messages.
//! Invariant: only messages of the credential's site are found. As long as the hits do not change, paging returns each
//! hit once, newest first.

use super::time_range::time_range;
use crate::conversations::inbox::states;
use crate::names::{agent_filter, team_filter};
use crate::tenant::AsReader;
use actix_web::web::{Data, Json, Query};
use chat::limits::SCORE_MAX;
use futures_util::future::try_join_all;
use node_base::http::problem::Problem;
use node_search::ParsedQuery;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::query::QueryTime;
use node_services::http::route::Route;
use node_sockets::calls::sessions::SessionState;
use node_sockets::calls::shards::{read_shard, refusal};
use node_sockets::site::desk::ChannelName;
use proto::ids::{AgentId, SessionId, ShardId, SiteId, VisitorId};
use proto::log::command::{AgentRole, Party};
use proto::model::reader::Reader;
use proto::peer::search::{SaidBy, SearchHit, SearchPage, SearchPosition, SearchRequest};
use proto::peer::{ConversationRead, ShardReply};
use serde::{Deserialize, Serialize};
use utoipa::openapi::schema::{AnyOfBuilder, ObjectBuilder, SchemaType, Type};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{IntoParams, ToSchema};

/// Default number of hits per response.
const LIMIT_DEFAULT: u32 = 20;
/// Maximum number of hits per response.
const LIMIT_MAX: u32 = 100;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    vec![Route::get("/v1/search", read, "search", "Search messages and notes, newest first", search)]
}

/// The author of the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = By)]
pub enum AuthorKind {
    Visitor,
    Agent,
    System,
    /// A private note by an agent.
    Note,
}

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct SearchQuery {
    /// The words to search for. All must match. Use quotation marks for a phrase. If omitted, everything matches. To
    /// search for visitors, use `who` on `GET /v1/inbox`.
    #[param(max_length = 512, nullable = false)]
    q: Option<String>,
    #[param(inline, nullable = false)]
    by: Option<AuthorKind>,
    /// Match only text written at or after this time: milliseconds since 1970, a timestamp like `2026-12-17T08:00:00Z`,
    /// or a date in `zone`.
    #[param(value_type = Option<u64>, nullable = false)]
    from: Option<QueryTime>,
    /// Match only text written before this time. Accepts the same formats as `from`.
    #[param(value_type = Option<u64>, nullable = false)]
    to: Option<QueryTime>,
    /// The IANA time zone of dates. The same date in `from` and `to` selects that whole day. Default: the zone of the
    /// site's business hours, or else UTC.
    #[param(max_length = 256, nullable = false, example = "Asia/Shanghai")]
    zone: Option<String>,
    /// Filter by the current or last assigned agent.
    #[param(min_length = 1, max_length = 64, nullable = false)]
    agent: Option<String>,
    /// Filter by the team that was assigned, or that the visitor chose.
    #[param(min_length = 1, max_length = 256, nullable = false)]
    team: Option<String>,
    /// Filter by conversation label.
    #[param(max_length = 64, nullable = false)]
    label: Option<String>,
    /// Filter by a comma-separated list of states: `open`, `waiting`, `snoozed`, `closed`.
    #[param(pattern = "^(open|waiting|snoozed|closed)(,(open|waiting|snoozed|closed))*$", nullable = false)]
    state: Option<String>,
    /// The minimum value of the visitor's latest rating, from 1 to 5.
    #[param(minimum = 1, maximum = 5, nullable = false)]
    rating_min: Option<u8>,
    /// The maximum value of the visitor's latest rating, from 1 to 5.
    #[param(minimum = 1, maximum = 5, nullable = false)]
    rating_max: Option<u8>,
    /// Filter by the visitor's channel.
    #[param(inline, nullable = false)]
    channel: Option<ChannelName>,
    /// The pagination cursor: the `next` value of the previous page.
    #[param(max_length = 128, nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 100, nullable = false)]
    limit: Option<u32>,
    /// If true, shards that are unavailable are skipped, and `partial` reports that. Otherwise they cause a 503.
    #[param(nullable = false)]
    allow_partial: Option<bool>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct SearchView {
    /// The hits, newest first.
    pub hits: Vec<HitView>,
    /// Pass this as `after` to get the next page. Null on the last page. A short or empty page is not necessarily the
    /// last.
    pub next: Option<String>,
    /// The number of events not yet indexed. It usually drops to 0 a second or two after the last event.
    pub behind: u64,
    /// Whether hits may be missing because a shard is unavailable. Always false without `allow_partial`.
    pub partial: bool,
}

/// A matching message or note.
#[derive(Debug, Serialize, ToSchema)]
pub struct HitView {
    #[schema(value_type = String)]
    pub session: SessionId,
    pub seq: u64,
    /// When it was written, in milliseconds since 1970.
    pub ts: u64,
    #[schema(value_type = String)]
    pub visitor: VisitorId,
    pub by: AuthorKind,
    /// The agent who wrote it.
    #[schema(value_type = Option<String>)]
    pub author: Option<AgentId>,
    /// Current state of the session's conversation.
    pub state: SessionState,
    /// The current or last assigned agent.
    #[schema(value_type = Option<String>)]
    pub agent: Option<AgentId>,
    pub labels: Vec<String>,
    /// An excerpt of the text. Concatenate the parts in order.
    pub snippet: Vec<SnippetPart>,
}

/// A part of a text. It is plain text, so escape it before you put it into HTML.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = PartView)]
pub struct SnippetPart {
    pub text: String,
    /// Whether this part matches the search.
    pub found: bool,
}

/// Search filters, used by both `GET /v1/search` and saved views.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Filters {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 512, nullable = false)]
    pub q: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub by: Option<AuthorKind>,
    /// Match only text written at or after this time, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub from: Option<u64>,
    /// Match only text written before this time, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub to: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = "a17")]
    pub agent: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = "t2")]
    pub team: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub label: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = state_filter)]
    pub state: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 5, nullable = false)]
    pub rating_min: Option<u8>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 5, nullable = false)]
    pub rating_max: Option<u8>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub channel: Option<ChannelName>,
}

/// The schema accepts one state as an enum, which clients of the first release expect, or a comma-separated list.
fn state_filter() -> RefOr<Schema> {
    let text = || ObjectBuilder::new().schema_type(SchemaType::new(Type::String));
    let one = text().enum_values(Some(["open", "waiting", "snoozed", "closed"]));
    let several = text().pattern(Some("^(open|waiting|snoozed|closed)(,(open|waiting|snoozed|closed))*$"));
    let about = "Filter by one or more states, such as `open,waiting`.";
    AnyOfBuilder::new().item(one).item(several).description(Some(about)).into()
}

/// Returns the lowest and highest rating to search for, or `None` if there is no rating filter.
/// # Errors
/// 400: a rating is out of range, or the minimum exceeds the maximum.
pub fn ratings(min: Option<u8>, max: Option<u8>) -> Result<Option<(u8, u8)>, Problem> {
    let (low, high) = (min.unwrap_or(1), max.unwrap_or(SCORE_MAX));
    if low < 1 || high > SCORE_MAX || low > high {
        return Err(Problem::bad_request(
            "rating_min and rating_max must be 1 to 5, and rating_min must not exceed rating_max",
        ));
    }
    Ok((min.is_some() || max.is_some()).then_some((low, high)))
}

impl Filters {
    /// Builds the search request that is sent to each shard.
    /// # Errors
    /// 400: one of the filters is malformed.
    pub async fn to_request(&self, app: &App, site: SiteId) -> Result<SearchRequest, Problem> {
        let text = self.q.clone().unwrap_or_default();
        let words = text.clone();
        // The dictionary may have to be read from disk first.
        let read = app.on_cluster_runtime(cluster::blocking(move || ParsedQuery::read(&words).map(drop))).await;
        match read {
            Some(Ok(Ok(()))) => {}
            Some(Ok(Err(error))) => return Err(Problem::bad_request(error.to_string())),
            Some(Err(_)) | None => return Err(Problem::unavailable("this node is shutting down")),
        }
        if self.label.as_ref().is_some_and(|label| label.len() > chat::limits::LABEL_BYTES_MAX) {
            return Err(Problem::bad_request("label is too long"));
        }
        Ok(SearchRequest {
            site,
            text,
            by: self.by.map(author_filter),
            from_ms: self.from,
            to_ms: self.to,
            agent: agent_filter(app, Some(site), self.agent.as_deref())?,
            team: team_filter(app, site, self.team.as_deref()).await?,
            label: self.label.clone(),
            // A shard can filter by only one state. Several states are filtered after the shards reply.
            standing: match states(self.state.as_deref())?[..] {
                [one] => Some(one.into()),
                _ => None,
            },
            rating: ratings(self.rating_min, self.rating_max)?,
            channel: self.channel.map(ChannelName::channel),
            after: None,
            limit: LIMIT_DEFAULT,
        })
    }
}

async fn search(app: Data<App>, AsReader(reader): AsReader, query: Query<SearchQuery>) -> Answer<SearchView> {
    let site = reader.site();
    let allow_partial = query.allow_partial.unwrap_or(false);
    let (from, to) = time_range(&app, site, query.from, query.to, query.zone.clone()).await?;
    let SearchQuery { q, by, agent, team, label, state, rating_min, rating_max, channel, after, limit, .. } =
        query.into_inner();
    let limit = limit.unwrap_or(LIMIT_DEFAULT);
    if !(1..=LIMIT_MAX).contains(&limit) {
        return Err(Problem::bad_request("limit must be 1 to 100"));
    }
    let after = match after {
        None => None,
        Some(text) => Some(
            parse_cursor(&text)
                .ok_or_else(|| Problem::bad_request("after must be the `next` value of an earlier page"))?,
        ),
    };
    let filters = Filters { q, by, from, to, agent, team, label, state, rating_min, rating_max, channel };
    let request = filters.to_request(&app, site).await?;
    let states = states(filters.state.as_deref())?;
    let request = SearchRequest { after, limit, ..request };
    let shards = app.cluster.router.shards();
    // A shard that filters checks many candidates for each page, so it is asked only once.
    let is_filtered = request.has_conversation_filters() || !states.is_empty();
    let first_limit = if is_filtered { limit } else { first_limit(limit, shards.len()) };
    let ask = |shard, request| search_shard(&app, reader, shard, request, allow_partial);
    let mut pages = Box::pin(read_pages(&shards, &request, first_limit, ask)).await?;
    for page in &mut pages {
        page.hits.retain(|hit| states.is_empty() || states.contains(&hit.standing.into()));
    }
    if pages.is_empty() {
        return Err(Problem::unavailable("no shard can be searched right now: try again in a moment"));
    }
    let partial = pages.len() < shards.len();
    let SearchPage { hits, next, behind } = merge(pages, limit as usize);
    Ok(Json(SearchView { hits: hits.into_iter().map(view).collect(), next: next.map(format_cursor), behind, partial }))
}

/// Twice a shard's share of a page, which is usually enough. Each hit costs the shard a read and a snippet.
fn first_limit(limit: u32, shards: usize) -> u32 {
    (2 * limit).div_ceil(shards.max(1) as u32).min(limit)
}

/// Asks each shard for `first_limit` hits, and then for more if they could be on the merged page. Shards for which `ask`
/// returns `None` are left out.
async fn read_pages<F: Future<Output = Result<Option<SearchPage>, Problem>>>(
    shards: &[ShardId],
    request: &SearchRequest,
    first_limit: u32,
    ask: impl Fn(ShardId, SearchRequest) -> F,
) -> Result<Vec<SearchPage>, Problem> {
    let first = shards.iter().map(|shard| ask(*shard, SearchRequest { limit: first_limit, ..request.clone() }));
    let mut pages = try_join_all(first).await?;
    if first_limit < request.limit {
        let mut continued = Vec::new();
        let mut reads = Vec::new();
        for (at, page) in pages.iter().enumerate() {
            let Some(next) = page.as_ref().and_then(|page| page.next) else { continue };
            let newer = pages.iter().flatten().flat_map(|page| &page.hits).filter(|hit| hit.place >= next).count();
            let limit = request.limit.saturating_sub(newer as u32);
            if limit > 0 {
                continued.push(at);
                reads.push(ask(shards[at], SearchRequest { after: Some(next), limit, ..request.clone() }));
            }
        }
        for (at, more) in continued.into_iter().zip(try_join_all(reads).await?) {
            let both = pages[at].take().zip(more);
            pages[at] = both.map(|(page, more)| SearchPage { hits: [page.hits, more.hits].concat(), ..more });
        }
    }
    Ok(pages.into_iter().flatten().collect())
}

/// Returns `None` if a partial search skips the shard. It does not wait for one that has no leader.
async fn search_shard(
    app: &App,
    reader: Reader,
    shard: ShardId,
    request: SearchRequest,
    allow_partial: bool,
) -> Result<Option<SearchPage>, Problem> {
    if allow_partial && !app.cluster.is_available(shard) {
        return Ok(None);
    }
    match read_shard(&app.cluster, shard, reader, ConversationRead::Search(Box::new(request))).await {
        ShardReply::SearchResults(page) => Ok(Some(page)),
        ShardReply::Refused(refused) => Err(refusal(&refused)),
        _ if allow_partial => Ok(None),
        _ => Err(Problem::unavailable(format!(
            "{shard} has no leader or no search index right now: try again in a moment"
        ))),
    }
}

/// Merges the pages of all shards into one.
fn merge(pages: Vec<SearchPage>, limit: usize) -> SearchPage {
    let behind = pages.iter().map(|page| page.behind).sum();
    // A shard that stopped early may have more hits beyond its cursor, so other shards' hits beyond it are left for the
    // next page.
    let mut next = pages.iter().filter_map(|page| page.next).max();
    let mut hits: Vec<SearchHit> = pages.into_iter().flat_map(|page| page.hits).collect();
    hits.retain(|hit| next.is_none_or(|next| hit.place >= next));
    hits.sort_by_key(|hit| std::cmp::Reverse(hit.place));
    if hits.len() > limit {
        hits.truncate(limit);
        next = hits.last().map(|hit| hit.place);
    }
    SearchPage { hits, next, behind }
}

fn format_cursor(SearchPosition { ts_ms, session, seq }: SearchPosition) -> String {
    format!("s1.{ts_ms}.{session}.{seq}")
}

fn parse_cursor(text: &str) -> Option<SearchPosition> {
    let mut parts = text.strip_prefix("s1.")?.split('.');
    let (ts_ms, session, seq) = (parts.next()?, parts.next()?, parts.next()?);
    let place = SearchPosition { ts_ms: ts_ms.parse().ok()?, session: session.parse().ok()?, seq: seq.parse().ok()? };
    parts.next().is_none().then_some(place)
}

fn author_filter(by: AuthorKind) -> SaidBy {
    match by {
        AuthorKind::Visitor => SaidBy::Visitor,
        AuthorKind::Agent => SaidBy::Agent,
        AuthorKind::System => SaidBy::System,
        AuthorKind::Note => SaidBy::Note,
    }
}

fn view(hit: SearchHit) -> HitView {
    let SearchPosition { ts_ms, session, seq } = hit.place;
    HitView {
        session,
        seq,
        ts: ts_ms,
        visitor: hit.visitor,
        by: match hit.by {
            SaidBy::Visitor => AuthorKind::Visitor,
            SaidBy::Agent => AuthorKind::Agent,
            SaidBy::System => AuthorKind::System,
            SaidBy::Note => AuthorKind::Note,
        },
        author: match hit.from {
            Party::Agent(agent) => Some(agent),
            Party::Visitor | Party::System | Party::Bot(_) => None,
        },
        state: hit.standing.into(),
        agent: hit.agent,
        labels: hit.labels,
        snippet: hit.snippet.into_iter().map(|(text, found)| SnippetPart { text, found }).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::peer::search::Standing;
    use std::cell::Cell;

    fn place(ts_ms: u64, session: u128) -> SearchPosition {
        SearchPosition { ts_ms, session: SessionId(session), seq: 7 }
    }

    fn hit(ts_ms: u64, session: u128) -> SearchHit {
        SearchHit {
            place: place(ts_ms, session),
            visitor: VisitorId(1),
            from: Party::Visitor,
            by: SaidBy::Visitor,
            standing: Standing::Open,
            agent: None,
            labels: Vec::new(),
            snippet: Vec::new(),
        }
    }

    fn page(times: &[u64], session: u128, next: Option<u64>) -> SearchPage {
        let hits = times.iter().map(|ts_ms| hit(*ts_ms, session)).collect();
        SearchPage { hits, next: next.map(|ts_ms| place(ts_ms, session)), behind: 1 }
    }

    fn times(page: &SearchPage) -> Vec<u64> {
        page.hits.iter().map(|hit| hit.place.ts_ms).collect()
    }

    #[test]
    fn shard_pages_merge_without_gaps() {
        let all = merge(vec![page(&[9, 5], 1, None), page(&[8, 3], 2, None)], 10);
        assert_eq!((times(&all), all.next, all.behind), (vec![9, 8, 5, 3], None, 2));
        let truncated = merge(vec![page(&[9, 5], 1, None), page(&[8, 3], 2, None)], 3);
        assert_eq!((times(&truncated), truncated.next), (vec![9, 8, 5], Some(place(5, 1))));
        // The second shard may have more between 5 and 8.
        let stopped = merge(vec![page(&[9, 5], 1, None), page(&[8], 2, Some(6))], 10);
        assert_eq!((times(&stopped), stopped.next), (vec![9, 8], Some(place(6, 2))));
        let empty = merge(vec![page(&[], 1, Some(4)), page(&[], 2, None)], 10);
        assert_eq!((times(&empty), empty.next), (vec![], Some(place(4, 1))));
    }

    /// Reads the first 20 of the hits at the times 1 to 600, in six shards. Also returns how many hits the shards sent.
    async fn first_page(shard_of: impl Fn(u64) -> u64) -> (SearchPage, usize) {
        let sent = Cell::new(0);
        let ask = |shard: ShardId, request: SearchRequest| {
            let before = request.after.map_or(601, |after| after.ts_ms);
            let all: Vec<u64> = (1..before).rev().filter(|ts_ms| shard_of(*ts_ms) == u64::from(shard.0)).collect();
            let (found, rest) = all.split_at(all.len().min(request.limit as usize));
            sent.set(sent.get() + found.len());
            std::future::ready(Ok(Some(page(found, 1, found.last().copied().filter(|_| !rest.is_empty())))))
        };
        let request = SearchRequest {
            site: SiteId(1),
            text: String::new(),
            by: None,
            from_ms: None,
            to_ms: None,
            agent: None,
            team: None,
            label: None,
            standing: None,
            rating: None,
            channel: None,
            after: None,
            limit: 20,
        };
        let shards = [1, 2, 3, 4, 5, 6].map(ShardId);
        let pages = read_pages(&shards, &request, first_limit(20, shards.len()), ask).await.unwrap();
        (merge(pages, 20), sent.get())
    }

    #[tokio::test]
    async fn shards_send_few_hits_beyond_the_page_however_they_are_spread() {
        let newest: Vec<u64> = (581..=600).rev().collect();
        for (run, sent_max) in [(1, 42), (3, 42), (8, 61), (100, 61), (1_000, 20)] {
            let (page, sent) = first_page(|ts_ms| (600 - ts_ms) / run % 6 + 1).await;
            assert_eq!((&times(&page), page.next), (&newest, Some(place(581, 1))), "runs of {run}");
            assert!(sent <= sent_max, "{sent} hits for runs of {run}");
        }
    }

    #[test]
    fn cursor_round_trips_and_invalid_cursors_are_rejected() {
        assert_eq!(parse_cursor(&format_cursor(place(3, 4))), Some(place(3, 4)));
        for wrong in [
            "",
            "s1",
            "s1.1.2.3",
            "s2.3.00000000000000000000000000000004.7",
            "s1.3.00000000000000000000000000000004.7.1",
        ] {
            assert_eq!(parse_cursor(wrong), None, "{wrong}");
        }
    }
}
