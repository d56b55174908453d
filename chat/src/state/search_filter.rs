//! Applies the conversation filters of a message search.
//! Invariant: a session that its main row rules out is not loaded.

use crate::apply::Shard;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::state::keys;
use crate::state::reads::SessionView;
use crate::state::rows::{Rows, SessionRow};
use crate::state::session_scan::standing;
use crate::text::is_same;
use proto::ids::SessionId;
use proto::model::reader::Reader;
use proto::peer::search::{SearchRequest, Standing};

impl Shard {
    /// Returns, in ascending order, a few sessions that include all that [`Shard::searched_session`] accepts. Returns
    /// `None` if no filter is selective, or until [`Shard::scan_search_facets`] has finished. It reads no rows.
    pub fn sessions_to_search(&self, request: &SearchRequest) -> Option<Vec<SessionId>> {
        let mut sessions = self.read_cache.search_facets.fewest(request)?;
        let changed = self.sessions.unwritten().filter(|(_, session)| is_match(session, request));
        sessions.extend(changed.map(|(id, _)| *id));
        sessions.sort_unstable();
        sessions.dedup();
        Some(sessions)
    }

    /// Returns the state of a session that the reader may see, if it matches the request's conversation filters.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn searched_session(
        &self,
        rows: &dyn Rows,
        reader: Reader,
        id: SessionId,
        request: &SearchRequest,
    ) -> Result<Option<SessionView>, ApplyError> {
        if request.has_conversation_filters() && self.sessions.peek(&id).is_none() {
            let row = rows.get(&keys::session(id))?.map(|bytes| Session::decode_row(&bytes)).transpose()?;
            if !row.is_some_and(|row| may_match(&row, request)) {
                return Ok(None);
            }
        }
        let matches = |session: &Session| is_match(session, request);
        if self.with_visible_session(rows, reader, id, matches)? == Some(true) {
            self.session(rows, id)
        } else {
            Ok(None)
        }
    }
}

fn is_match(session: &Session, request: &SearchRequest) -> bool {
    may_match(session, request)
        && request.team.is_none_or(|team| session.team() == Some(team))
        && request.standing.is_none_or(|wanted| session.standing() == wanted)
}

/// The row lacks the team, and whether a bot has the open conversation.
fn may_match(row: &SessionRow, request: &SearchRequest) -> bool {
    let assignee = row.open.map_or(row.last_agent, |open| open.agent);
    let score = row.rating.map(|rating| rating.score);
    let has_state = |wanted: Standing| wanted == Standing::Bot || wanted == standing(row.open);
    row.site == request.site
        && request.agent.is_none_or(|agent| assignee == Some(agent))
        && request.label.as_ref().is_none_or(|label| row.labels.iter().any(|known| is_same(known, label)))
        && request.standing.is_none_or(has_state)
        && request.rating.is_none_or(|(low, high)| score.is_some_and(|score| (low..=high).contains(&score)))
        && request.channel.is_none_or(|channel| row.about.channel == channel)
}
