//! Knows the sessions that have a rare label, agent, team, state, rating or channel, so that a filtered search checks
//! only their messages. The inbox index cannot tell: it omits merged sessions, whose messages are still found.
//! Invariant: after the scan, a rare facet lists every session that has it, except those with unwritten changes.

use crate::apply::Shard;
use crate::outcome::ApplyError;
use crate::reports::tenure::read_stats;
use crate::session::Session;
use crate::state::keys;
use crate::state::rows::{self, Rows, SessionRow};
use crate::state::session_scan::standing;
use crate::text::caseless;
use proto::ids::{AgentId, SessionId, SiteId, TeamId};
use proto::model::desk::Channel;
use proto::peer::search::{SearchRequest, Standing};
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64;

/// A facet with more sessions in one shard is common.
const RARE_SESSIONS_MAX: usize = 1_000;
/// How many sessions a shard lists, at about 200 bytes each. A facet that needs more is treated as common.
const SESSIONS_MAX: usize = 100_000;
/// Sessions that are scanned at a time while the state is locked.
const SCAN_SLICE: usize = 64;

/// A value that a search can filter sessions by.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Facet {
    /// A hash, so that an erased label does not stay in memory.
    Label(u64),
    Agent(AgentId),
    Team(TeamId),
    Closed,
    /// Any other `Standing`.
    Open(u8),
    Score(u8),
    Channel(Channel),
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Scan {
    /// No search has needed the facets, so checkpoints do not maintain them.
    #[default]
    NotStarted,
    From(SessionId),
    Complete,
}

#[derive(Default)]
pub(crate) struct SearchFacets {
    scan: Scan,
    /// `None` for a common facet, whose sessions are not listed.
    sessions: BTreeMap<(SiteId, Facet), Option<BTreeSet<SessionId>>>,
    /// The facets that list a session.
    listed: BTreeMap<SessionId, Vec<Facet>>,
}

impl Shard {
    /// Scans the next few stored sessions for [`Shard::sessions_to_search`]. Returns whether all have been scanned.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn scan_search_facets(&mut self, rows: &dyn Rows) -> Result<bool, ApplyError> {
        let facets = &mut self.read_cache.search_facets;
        let from = match facets.scan {
            Scan::NotStarted => SessionId(0),
            Scan::From(id) => id,
            Scan::Complete => return Ok(true),
        };
        // A failed slice may have listed some sessions already.
        facets.scan = Scan::From(from);
        let mut stored = Vec::new();
        let start = keys::session(from);
        rows.scan(keys::SESSIONS, Some(&start), false, &mut |key, value| {
            stored.push((keys::last_session(key), Session::decode_row(value)));
            stored.len() <= SCAN_SLICE
        })?;
        for (at, (id, row)) in stored.into_iter().enumerate() {
            let id = id.ok_or_else(|| rows::corrupt("session", "its key is too short"))?;
            if at == SCAN_SLICE {
                facets.scan = Scan::From(id);
                return Ok(false);
            }
            let (stats, _, _) = read_stats(rows, id)?;
            facets.set(id, &row?, stats.team);
        }
        facets.scan = Scan::Complete;
        Ok(true)
    }
}

impl SearchFacets {
    /// Call this for each session with unwritten changes when a checkpoint ends.
    pub(super) fn update(&mut self, id: SessionId, session: &Session) {
        if self.scan != Scan::NotStarted {
            self.set(id, session, session.team());
        }
    }

    /// The stored sessions that may pass the request's most selective filter. Returns `None` if no filter is selective,
    /// or if the scan is incomplete.
    pub(super) fn fewest(&self, request: &SearchRequest) -> Option<Vec<SessionId>> {
        if self.scan != Scan::Complete {
            return None;
        }
        let count = |sets: &[&BTreeSet<SessionId>]| sets.iter().map(|set| set.len()).sum::<usize>();
        let sets_of = |any_of: Vec<Facet>| -> Option<Vec<&BTreeSet<SessionId>>> {
            any_of
                .into_iter()
                .filter_map(|facet| self.sessions.get(&(request.site, facet)))
                .map(Option::as_ref)
                .collect()
        };
        let fewest = filters_of(request).into_iter().filter_map(sets_of).min_by_key(|sets| count(sets))?;
        (count(&fewest) <= RARE_SESSIONS_MAX).then(|| fewest.into_iter().flatten().copied().collect())
    }

    fn set(&mut self, id: SessionId, row: &SessionRow, team: Option<TeamId>) {
        for facet in self.listed.remove(&id).unwrap_or_default() {
            let key = (row.site, facet);
            if let Some(Some(sessions)) = self.sessions.get_mut(&key) {
                sessions.remove(&id);
                if sessions.is_empty() {
                    self.sessions.remove(&key);
                }
            }
        }
        for facet in facets_of(row, team) {
            self.add(row.site, facet, id);
        }
    }

    fn add(&mut self, site: SiteId, facet: Facet, id: SessionId) {
        let entry = self.sessions.entry((site, facet)).or_insert_with(|| Some(BTreeSet::new()));
        let Some(sessions) = entry.as_mut() else { return };
        // A common facet stays common, but a long queue becomes short again.
        let has_room = sessions.len() < RARE_SESSIONS_MAX || matches!(facet, Facet::Open(_));
        if has_room && self.listed.len() < SESSIONS_MAX {
            sessions.insert(id);
            self.listed.entry(id).or_default().push(facet);
            return;
        }
        for other in entry.take().unwrap_or_default() {
            let mut facets = self.listed.remove(&other).unwrap_or_default();
            facets.retain(|known| *known != facet);
            if !facets.is_empty() {
                self.listed.insert(other, facets);
            }
        }
    }
}

impl Facet {
    fn of_label(label: &str) -> Facet {
        Facet::Label(xxh3_64(caseless(label).collect::<String>().as_bytes()))
    }

    fn of_standing(standing: Standing) -> Facet {
        if standing == Standing::Closed { Facet::Closed } else { Facet::Open(standing as u8) }
    }
}

/// A session's team is `team`, or one of those in its row.
fn facets_of(row: &SessionRow, team: Option<TeamId>) -> BTreeSet<Facet> {
    let mut facets = BTreeSet::from([Facet::of_standing(standing(row.open)), Facet::Channel(row.about.channel)]);
    facets.extend(row.labels.iter().map(String::as_str).map(Facet::of_label));
    facets.extend(row.open.map_or(row.last_agent, |open| open.agent).map(Facet::Agent));
    facets.extend([team, row.open.and_then(|open| open.team), row.about.team].into_iter().flatten().map(Facet::Team));
    facets.extend(row.rating.map(|rating| Facet::Score(rating.score)));
    facets
}

/// For each filter, the facets of which a session must have one.
fn filters_of(request: &SearchRequest) -> Vec<Vec<Facet>> {
    let single = [
        request.label.as_deref().map(Facet::of_label),
        request.agent.map(Facet::Agent),
        request.team.map(Facet::Team),
        // A row does not show whether a bot has the conversation.
        request.standing.filter(|wanted| *wanted != Standing::Bot).map(Facet::of_standing),
        request.channel.map(Facet::Channel),
    ];
    let scores = request.rating.map(|(low, high)| (low..=high).map(Facet::Score).collect::<Vec<_>>());
    single.into_iter().flatten().map(|facet| vec![facet]).chain(scores).collect()
}
