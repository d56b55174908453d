//! Answers a search at the leader of a shard. The index returns candidates, and their texts are read from the shard.
//! Invariant: a result is one that the reader may see, and its text is the current one in the serving shard. So a
//! recalled or erased text is never found, even if the index has not processed the change yet.

use super::changes::{body_of, is_undone, with_file_names};
use super::collect::Candidate;
use super::index::{IndexError, Search};
use super::query::ParsedQuery;
use super::snippet::{snippet, snippet_beside};
use crate::searchable::SearchableIndex;
use chat::{ApplyError, Rows, SessionView};
use cluster::shard::Shard;
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Act;
use proto::model::reader::Reader;
use proto::peer::search::{SaidBy, SearchHit, SearchPage, SearchRequest};
use proto::peer::{Refused, ShardReply};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// The maximum number of results per page.
pub const HITS_MAX: u32 = 100;
/// How many candidates are checked when a search also filters by conversation properties.
const CANDIDATES_MAX: usize = 1_000;
/// Extra candidates to check, because some may have been removed since they were indexed.
const EXTRA_CANDIDATES: usize = 16;
/// Candidates that are read at a time while the state is locked.
const SLICE: usize = 32;
/// How many slices of sessions one search scans for their facets. In a larger shard, the next searches continue.
const FACET_SLICES_MAX: usize = 128;
/// How long a search waits for other searches to end.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// The retry delay for a refused search, in milliseconds.
const RETRY_AFTER_MS: u32 = 1_000;

const BUSY: ShardReply = ShardReply::Overloaded { retry_after_ms: RETRY_AFTER_MS };

/// A page of the shard's results for a search.
pub async fn answer(
    shard: &Arc<Shard>,
    searchable: Option<Arc<SearchableIndex>>,
    permits: &Semaphore,
    reader: Reader,
    request: &SearchRequest,
) -> ShardReply {
    if shard.serving().is_none() {
        return shard.not_leader();
    }
    let Some(searchable) = searchable else { return BUSY };
    let Some((index, known)) = searchable.index() else { return BUSY };
    let limit = request.limit.clamp(1, HITS_MAX) as usize;
    let candidates_max = if request.has_conversation_filters() { CANDIDATES_MAX } else { limit + EXTRA_CANDIDATES };
    // This read confirms leadership. The reads below see a state that is at least as new, so they need no confirmation.
    if let Err(reply) = shard.read(|_, _| ()).await {
        return reply;
    }
    let Ok(Ok(permit)) = tokio::time::timeout(WAIT_MAX, permits.acquire()).await else { return BUSY };
    let sessions = sessions_to_search(shard, request).await;
    let for_index = request.clone();
    let found = cluster::blocking(move || {
        let SearchRequest { site, text, by, from_ms, to_ms, after, .. } = for_index;
        let Ok(wanted) = ParsedQuery::read(&text) else { return Ok(None) };
        // One candidate more than needed shows whether there is a next page.
        let limit = candidates_max + 1;
        let search =
            Search { site, wanted: wanted.as_ref(), by, from_ms, to_ms, after, sessions: sessions.as_deref(), limit };
        index.search(&search).map(|found| Some((found, wanted)))
    });
    let (found, wanted) = match found.await {
        Ok(Ok(Some(found))) => found,
        Ok(Ok(None)) => return ShardReply::Refused(Refused::ActInvalid),
        Ok(Err(error)) => {
            if matches!(error, IndexError::Damaged(_)) {
                searchable.mark_damaged();
            }
            return failed(shard, &error);
        }
        Err(error) => {
            searchable.mark_damaged();
            return failed(shard, &error);
        }
    };
    drop(permit);
    let has_more = found.len() > candidates_max;
    let needs_bodies = wanted.as_ref().is_some_and(ParsedQuery::has_several_parts);
    let mut page = CandidateFilter {
        reader,
        request,
        limit,
        needs_bodies,
        known: BTreeMap::new(),
        hits: Vec::new(),
        at: None,
        done: 0,
    };
    for slice in found[..found.len().min(candidates_max)].chunks(SLICE) {
        let read = shard.peek_skipping_lost(|state, rows| page.check_candidates(state, rows, slice)).await;
        match read {
            Err(reply) => return reply,
            Ok(()) if page.is_full() => break,
            Ok(()) => page.done = 0,
        }
    }
    let head = shard.feed_head();
    let stopped_early = page.at.is_some_and(|at| found.last().is_some_and(|last| last.place != at));
    let next = page.at.filter(|_| has_more || stopped_early);
    let hits = page.hits;
    let shown = cluster::blocking(move || {
        let show = |(hit, texts): (SearchHit, Texts)| {
            let snippet = texts.snippet(wanted.as_ref())?;
            Some(SearchHit { snippet, ..hit })
        };
        hits.into_iter().filter_map(show).collect()
    });
    match shown.await {
        Ok(hits) => ShardReply::SearchResults(SearchPage { hits, next, behind: head.saturating_sub(known) }),
        Err(error) => failed(shard, &error),
    }
}

/// The only sessions that can pass the request's filters, if they are few.
async fn sessions_to_search(shard: &Shard, request: &SearchRequest) -> Option<Vec<SessionId>> {
    if !request.has_conversation_filters() {
        return None;
    }
    for _ in 0..FACET_SLICES_MAX {
        // A damaged row must not fail the searches that do not need it.
        let is_complete =
            shard.peek(chat::Shard::scan_search_facets).inspect_err(|error| shard.unreadable(error)).ok()?;
        if is_complete {
            return shard.peek(|state, _| state.sessions_to_search(request));
        }
        tokio::task::yield_now().await;
    }
    None
}

/// The current texts of a result.
struct Texts {
    text: String,
    /// `text` with the names of the message's files.
    with_files: String,
    /// If `text` is an email's headers, the body that may have the other words. Otherwise empty.
    email_body: String,
}

impl Texts {
    /// The snippet of the first text that matches.
    fn snippet(&self, wanted: Option<&ParsedQuery>) -> Option<Vec<(String, bool)>> {
        snippet(&self.text, wanted)
            .or_else(|| snippet(&self.with_files, wanted))
            .or_else(|| snippet_beside(&self.email_body, &self.text, wanted))
    }
}

fn failed(shard: &Shard, error: &dyn std::fmt::Display) -> ShardReply {
    metrics::counter!("chat_search_errors_total").increment(1);
    tracing::warn!(shard = %shard.id, %error, "a search failed");
    BUSY
}

/// Reads the candidates from the shard, and keeps those that still match.
struct CandidateFilter<'a> {
    reader: Reader,
    request: &'a SearchRequest,
    limit: usize,
    /// Whether headers can match together with their email's body.
    needs_bodies: bool,
    /// The sessions read so far; `None` for one that the filters exclude.
    known: BTreeMap<SessionId, Option<SessionView>>,
    /// The results, each with its whole text.
    hits: Vec<(SearchHit, Texts)>,
    /// The position of the last candidate that was checked.
    at: Option<proto::peer::search::SearchPosition>,
    /// How many candidates of the current slice were checked. If one is in the archive, the slice is read again from
    /// here.
    done: usize,
}

impl CandidateFilter<'_> {
    fn is_full(&self) -> bool {
        self.hits.len() >= self.limit
    }

    fn check_candidates(
        &mut self,
        state: &chat::Shard,
        rows: &dyn Rows,
        found: &[Candidate],
    ) -> Result<(), ApplyError> {
        for candidate in found.iter().skip(self.done) {
            if self.is_full() {
                break;
            }
            if let Some(hit) = self.hit(state, rows, candidate)? {
                self.hits.push(hit);
            }
            self.at = Some(candidate.place);
            self.done += 1;
        }
        Ok(())
    }

    fn hit(
        &mut self,
        state: &chat::Shard,
        rows: &dyn Rows,
        found: &Candidate,
    ) -> Result<Option<(SearchHit, Texts)>, ApplyError> {
        let session = found.place.session;
        let view = match self.known.get(&session) {
            Some(view) => view,
            None => {
                let view = state.searched_session(rows, self.reader, session, self.request)?;
                self.known.entry(session).or_insert(view)
            }
        };
        let Some(view) = view else { return Ok(None) };
        let Some(event) = state.seen_by(self.reader).event(rows, session, found.text_seq)? else { return Ok(None) };
        if let EventBody::Headers(email) = &event.body
            && (email.headers.is_cleared() || is_undone(state, rows, session, email)?)
        {
            return Ok(None);
        }
        let Some((from, by, text)) = author_and_text(&event, found) else { return Ok(None) };
        // An edit leaves the files on its message.
        let is_edited = found.text_seq != found.place.seq;
        let message =
            if is_edited { state.seen_by(self.reader).event(rows, session, found.place.seq)? } else { Some(event) };
        let Some(message) = message else { return Ok(None) };
        let with_files = with_file_names(&text, &message.body);
        if with_files.is_empty() {
            return Ok(None);
        }
        let email_body = match &message.body {
            EventBody::Headers(email) if self.needs_bodies => body_of(state, rows, session, email)?,
            _ => String::new(),
        };
        let hit = SearchHit {
            place: found.place,
            visitor: view.visitor,
            from,
            by,
            standing: view.standing,
            agent: view.open.map_or(view.last_agent, |open| open.agent),
            labels: view.labels.clone(),
            snippet: Vec::new(),
        };
        Ok(Some((hit, Texts { text, with_files, email_body })))
    }
}

/// The author, kind and text of a candidate, if the event still has them.
fn author_and_text(event: &Event, found: &Candidate) -> Option<(Party, SaidBy, String)> {
    if let EventBody::Headers(email) = &event.body {
        return Some((email.from, found.by, email.headers.search_text()));
    }
    let (from, text): (_, &str) = match (&event.body, event.body.act()) {
        (EventBody::Message { from, text, .. }, _) => (*from, text),
        (_, Some((from, Act::Note { text, .. } | Act::Ask { text, .. }))) => (from, text),
        (_, Some((from, Act::Edit { seq, text }))) if *seq == found.place.seq => (from, text),
        _ => return None,
    };
    Some((from, found.by, text.to_owned()))
}
