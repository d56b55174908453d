//! Lets other systems read a site's events by paging, long polling or server-sent events.
//! Invariant: a reader that resumes from a cursor gets every later event exactly once, and each session's events in
//! order, even when leaders change.

use crate::tenant::AsReader;
use actix_web::http::StatusCode;
use actix_web::web::{Bytes, Data, Json, Query};
use actix_web::{HttpMessage, HttpRequest, HttpResponse};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::auth::credentials::Permit;
use node_services::http::event_schema::SessionEvent;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::http::stream_limits::StreamPermit;
use node_sockets::calls::shards::read_shard;
use node_sockets::connection::client_event;
use proto::client;
use proto::ids::VisitorId;
use proto::log::command::{AgentRole, Role};
use proto::model::reader::Reader;
use proto::peer::feed::{FeedItem, FeedPage};
use proto::peer::{ConversationRead, ShardReply};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::time::{Duration, Instant};
use utoipa::{IntoParams, ToSchema};

/// Default number of events per response.
const LIMIT_DEFAULT: u32 = 100;
/// Maximum number of events per response.
const LIMIT_MAX: u32 = 1_000;
/// Maximum wait for an event, in seconds.
const WAIT_S_MAX: u64 = 60;
/// Pause between two reads while there are no new events.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long a stream for a site's agents or API keys lasts. The reader then reconnects, which checks its credential
/// again.
const SITE_STREAM_DURATION: Duration = Duration::from_secs(60);
/// How often an idle stream sends a keep-alive comment.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(15);

pub fn routes() -> Vec<Route<Access>> {
    vec![
        Route::get(
            "/v1/events",
            Access::new(AgentRole::Supervisor, Scope::ReadEvents),
            "events list",
            "List the site's events from a cursor",
            list,
        )
        .answers::<Events>(200)
        .also(&[410]),
    ]
}

pub fn operator_routes() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/sites/{site}/events",
            Role::Viewer,
            "events list",
            "List a site's events after a cursor",
            list,
        )
        .answers::<Events>(200)
        .also(&[410]),
    ]
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct EventsQuery {
    /// Where to start: the `next` value of an earlier response, or `now` for new events only. Default: the oldest
    /// retained event.
    #[param(max_length = 2048, nullable = false)]
    after: Option<String>,
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<u32>,
    /// How many seconds to wait for an event if there is none.
    #[param(maximum = 60, nullable = false)]
    wait_s: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Events {
    /// The events. Events of the same session are in order.
    pub events: Vec<EventView>,
    /// Pass this as `after` to get later events. It is unchanged if there were no new events.
    pub next: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct EventView {
    /// The ID of the event. It never changes, so you can use it to detect duplicates.
    #[schema(example = "4f1c2b7a90de4c31a5b6c7d8e9f00112-15")]
    pub id: String,
    #[schema(value_type = String)]
    pub visitor: VisitorId,
    #[schema(value_type = SessionEvent)]
    pub event: client::Event<'static>,
}

/// A reader's position in each shard. `None` means that it starts at the shard's oldest retained event.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Cursor {
    after: Vec<Option<u64>>,
}

impl Cursor {
    fn text(&self) -> String {
        let part = |after: &Option<u64>| after.map_or_else(|| "-".to_owned(), |number| number.to_string());
        self.after.iter().fold("e1".to_owned(), |text, after| format!("{text}.{}", part(after)))
    }

    fn read(text: &str, shards: usize) -> Option<Cursor> {
        let part = |text: &str| if text == "-" { Some(None) } else { text.parse().ok().map(Some) };
        let after: Option<Vec<Option<u64>>> = text.strip_prefix("e1.")?.split('.').map(part).collect();
        Some(Cursor { after: after.filter(|after| after.len() == shards)? })
    }
}

fn cursor_expired(why: &str) -> Problem {
    Problem::gone(format!("{why}: start again without `after`"))
}

/// The events that follow a cursor.
#[derive(Default)]
struct EventBatch {
    /// Each event, with the cursor after it.
    events: Vec<(EventView, String)>,
    /// A shard has more events, so the next read needs no pause.
    is_behind: bool,
}

async fn read(app: &Data<App>, reader: Reader, cursor: &mut Cursor, limit: u32) -> Result<EventBatch, Problem> {
    let shards = app.cluster.router.shards();
    let requests = shards.iter().zip(cursor.after.clone()).map(|(shard, after)| async move {
        read_shard(&app.cluster, *shard, reader, ConversationRead::Feed { after: after.unwrap_or(0), limit }).await
    });
    let pages = futures_util::future::join_all(requests).await;
    if !pages.iter().any(|page| matches!(page, ShardReply::Feed(_))) {
        return Err(Problem::unavailable("no shard has a leader right now: try again in a moment"));
    }
    let mut batch = EventBatch::default();
    for (index, page) in pages.into_iter().enumerate() {
        // A shard without a leader is retried on the next read.
        let ShardReply::Feed(FeedPage { items, next, head, first }) = page else { continue };
        if let Some(after) = cursor.after[index] {
            if after > head {
                return Err(cursor_expired("the cluster was restored from a backup that is older than `after`"));
            }
            if after + 1 < first {
                return Err(cursor_expired("the events that follow `after` are no longer retained"));
            }
        }
        let room = (limit as usize).saturating_sub(batch.events.len());
        let is_truncated = items.len() > room;
        batch.is_behind |= is_truncated || next < head;
        for item in items.into_iter().take(room) {
            cursor.after[index] = Some(item.number);
            batch.events.push((view(app, item), cursor.text()));
        }
        if !is_truncated {
            cursor.after[index] = Some(next);
        }
    }
    Ok(batch)
}

fn view(app: &App, FeedItem { session, visitor, event, .. }: FeedItem) -> EventView {
    let id = app.cluster.outgoing_ids().event(session, event.seq, event.ts_ms);
    EventView { id, visitor, event: client_event(session, visitor, &event, true).into_owned() }
}

async fn start_cursor(app: &Data<App>, reader: Reader, after: Option<&str>) -> Result<Cursor, Problem> {
    let shards = app.cluster.router.shards();
    match after {
        None => Ok(Cursor { after: vec![None; shards.len()] }),
        Some("now") => {
            let mut after = Vec::with_capacity(shards.len());
            for shard in shards {
                // No event has this number, so the reply contains only the position of the newest event.
                let page =
                    read_shard(&app.cluster, shard, reader, ConversationRead::Feed { after: u64::MAX, limit: 1 }).await;
                let ShardReply::Feed(page) = page else {
                    return Err(Problem::unavailable(format!(
                        "{shard} has no leader right now: try again in a moment"
                    )));
                };
                after.push(Some(page.head));
            }
            Ok(Cursor { after })
        }
        Some(text) => Cursor::read(text, shards.len())
            .ok_or_else(|| Problem::bad_request("after must be `now` or the `next` value of an earlier response")),
    }
}

async fn list(
    app: Data<App>,
    AsReader(reader): AsReader,
    query: Query<EventsQuery>,
    request: HttpRequest,
) -> Result<HttpResponse, Problem> {
    let is_site_caller = request.extensions().contains::<Caller>();
    let limit = query.limit.unwrap_or(LIMIT_DEFAULT);
    let wait_s = query.wait_s.unwrap_or(0);
    if !(1..=LIMIT_MAX).contains(&limit) || wait_s > WAIT_S_MAX {
        return Err(Problem::bad_request("limit must be 1 to 1000, and wait_s at most 60"));
    }
    let header = |name: &str| request.headers().get(name).and_then(|value| value.to_str().ok());
    // A browser that reconnects sends its last cursor in this header.
    let after = header("last-event-id").or(query.after.as_deref());
    let cursor = start_cursor(&app, reader, after).await?;
    let permit = request.extensions().get::<Permit>().copied().ok_or_else(node_sockets::calls::meta::unexpected)?;
    if header("accept").is_some_and(|types| types.to_ascii_lowercase().contains("text/event-stream")) {
        return stream(app, reader, cursor, limit, (permit, is_site_caller));
    }
    let wait = Duration::from_secs(wait_s);
    Ok(HttpResponse::Ok().json(page(&app, reader, cursor, limit, wait, permit).await?.into_inner()))
}

async fn page(
    app: &Data<App>,
    reader: Reader,
    mut cursor: Cursor,
    limit: u32,
    wait: Duration,
    mut permit: Permit,
) -> Answer<Events> {
    let until = Instant::now() + wait;
    loop {
        let EventBatch { events, is_behind } = read(app, reader, &mut cursor, limit).await?;
        if !permit.is_still_valid(app).await {
            return Err(Problem::new(StatusCode::UNAUTHORIZED, "this credential is no longer valid"));
        }
        // The shards may have returned only other sites' events. In that case, read on without responding or sleeping.
        if !events.is_empty() || (Instant::now() >= until && !is_behind) {
            let events = events.into_iter().map(|(event, _)| event).collect();
            return Ok(Json(Events { events, next: cursor.text() }));
        }
        if !is_behind {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

struct Stream {
    app: Data<App>,
    reader: Reader,
    cursor: Cursor,
    limit: u32,
    /// The stream ends at this time, so that the reader must authenticate again.
    until: Option<Instant>,
    waiting: VecDeque<Bytes>,
    last_sent: Instant,
    permit: Permit,
    _slot: StreamSlot,
}

/// Counts an open stream until it is dropped.
enum StreamSlot {
    Site(#[expect(dead_code, reason = "it counts until it is dropped")] StreamPermit),
    Operator(#[expect(dead_code, reason = "it counts until it is dropped")] tokio::sync::OwnedSemaphorePermit),
}

fn stream(
    app: Data<App>,
    reader: Reader,
    cursor: Cursor,
    limit: u32,
    (permit, is_site_caller): (Permit, bool),
) -> Result<HttpResponse, Problem> {
    // The streams of sites and those of operators have separate limits.
    let slot = match is_site_caller {
        true => app.streams.sites.take(reader.site()).map(StreamSlot::Site),
        false => app.streams.operators.clone().try_acquire_owned().ok().map(StreamSlot::Operator),
    };
    let slot = slot.ok_or_else(|| Problem::unavailable("too many streams are open: close one, or try again later"))?;
    let until = is_site_caller.then(|| Instant::now() + SITE_STREAM_DURATION);
    let (waiting, last_sent) = (VecDeque::new(), Instant::now());
    let first = Stream { app, reader, cursor, limit, until, waiting, last_sent, permit, _slot: slot };
    let events = futures_util::stream::unfold(first, |mut stream| async move {
        let bytes = stream.next().await?;
        stream.last_sent = Instant::now();
        Some((Ok::<_, std::convert::Infallible>(bytes), stream))
    });
    Ok(HttpResponse::Ok()
        .content_type("text/event-stream")
        .insert_header(("cache-control", "no-store"))
        .streaming(events))
}

impl Stream {
    /// Returns the next bytes of the stream, or `None` when it ends and the reader must reconnect.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            if !self.permit.is_still_valid(&self.app).await {
                return None;
            }
            if let Some(bytes) = self.waiting.pop_front() {
                return Some(bytes);
            }
            if self.until.is_some_and(|until| Instant::now() >= until) {
                return None;
            }
            if self.last_sent.elapsed() >= KEEP_ALIVE_INTERVAL {
                return Some(Bytes::from_static(b": still there\n\n"));
            }
            let mut is_behind = false;
            match read(&self.app, self.reader, &mut self.cursor, self.limit).await {
                Ok(batch) => {
                    is_behind = batch.is_behind;
                    for (event, cursor) in batch.events {
                        let data = serde_json::to_string(&event).ok()?;
                        self.waiting.push_back(Bytes::from(format!("id: {cursor}\ndata: {data}\n\n")));
                    }
                }
                Err(problem) if problem.status == 503 => {}
                Err(_) => return None,
            }
            if self.waiting.is_empty() && !is_behind {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursor_round_trips_and_invalid_cursors_are_rejected() {
        let cursor = Cursor { after: vec![Some(0), Some(7), None] };
        assert_eq!(Cursor::read(&cursor.text(), 3), Some(cursor));
        for wrong in ["", "e1", "e1.", "e1.1.2", "e1.1.2.3.4", "e1.1.2.x", "e1.1.2.-3", "e1.1.2.--", "e2.1.2.3", "now"]
        {
            assert_eq!(Cursor::read(wrong, 3), None, "{wrong}");
        }
    }
}
