//! Results that frequent reads share.
//! Invariant: they are derived from the state and never stored, and no command's outcome depends on them.

use crate::inbox::open_rows::OpenRows;
use crate::inbox::summaries::Summaries;
use crate::site::changes::ChangeCounts;
use crate::site::lists::ListSummaries;
use crate::state::loaded_sessions::LoadedSessions;
use crate::state::search_facets::SearchFacets;
use crate::state::session_times::SessionTimes;

#[derive(Default)]
pub(crate) struct ReadCache {
    pub sessions: LoadedSessions,
    pub times: SessionTimes,
    pub open_rows: OpenRows,
    pub summaries: Summaries,
    pub search_facets: SearchFacets,
    pub lists: ListSummaries,
    pub changes: ChangeCounts,
}
