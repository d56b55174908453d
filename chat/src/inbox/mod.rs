//! Lists of a site's conversations. They are read from an index that has everything that filters need, so their cost does not grow with closed
//! conversations.
//! Invariant: a page is the same as if every session had been read.

/// The rows of the index.
pub(crate) mod index;
/// What a list shows of a conversation.
mod line;
mod sla;

use crate::apply::Shard;
use crate::limits::INBOX_LOOKS_MAX;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::state::keys::{self, Dated};
use crate::state::rows::{self, InboxRow, Rows};
use crate::text::{folded_with_whole_numbers, is_same};
use proto::ids::{AgentId, SessionId, SiteId, TeamId};
use proto::model::desk::Channel;
use proto::peer::search::Standing;
use std::collections::BTreeMap;

/// Selects conversations. A filter that is empty or `None` matches everything.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InboxFilter {
    pub site: SiteId,
    pub standings: Vec<Standing>,
    /// Lists customers who never had a conversation instead. Their state is closed.
    pub contacts: bool,
    /// The agent who has the conversation, or had it last.
    pub agent: Option<AgentId>,
    pub team: Option<TeamId>,
    pub label: Option<String>,
    pub channel: Option<Channel>,
    /// The visitor's last rating: the lowest and the highest.
    pub rating: Option<(u8, u8)>,
    /// The last change was at `from_ms` or later, and before `to_ms`; in milliseconds since 1970.
    pub from_ms: Option<u64>,
    pub to_ms: Option<u64>,
    /// Each of these texts must be part of what is known of the visitor, in whatever case, accents or groups of digits it is written.
    pub who: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InboxOrder {
    /// The newest activity first.
    Activity,
    /// The visitor who has waited longest for an answer first, then by activity.
    Wait,
}

/// The position of a conversation in a list, ascending from the top. It is the same on every replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct InboxPosition {
    /// Group 0 comes before group 1.
    pub group: u8,
    /// Milliseconds since 1970. Where the newest comes first, the bits are inverted.
    pub ms: u64,
    pub session: SessionId,
}

/// A page of a list, from the top down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InboxPage {
    pub places: Vec<InboxPosition>,
    /// Continue after this position; `None`: this is the last page. A page may be short or even empty although more follow.
    pub next: Option<InboxPosition>,
    /// The number of conversations in the whole list that are not closed.
    pub open: u64,
}

/// The number of conversations with this state, agent and team. Closed ones are not counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InboxCount {
    pub standing: Standing,
    pub agent: Option<AgentId>,
    pub team: Option<TeamId>,
    pub count: u64,
}

impl InboxFilter {
    fn wants(&self, standing: Standing) -> bool {
        self.standings.is_empty() || self.standings.contains(&standing)
    }

    fn wants_open(&self) -> bool {
        let has_open = self.standings.iter().any(|standing| *standing != Standing::Closed);
        !self.contacts && (self.standings.is_empty() || has_open)
    }

    fn is_about(&self, known: &str) -> bool {
        if self.who.is_empty() {
            return true;
        }
        let known = folded_with_whole_numbers(known);
        self.who.iter().all(|word| known.contains(&folded_with_whole_numbers(word)))
    }

    fn takes(&self, row: &InboxRow) -> bool {
        self.wants(row.standing)
            && self.agent.is_none_or(|agent| row.agent == Some(agent))
            && self.team.is_none_or(|team| row.team == Some(team))
            && self.label.as_ref().is_none_or(|label| row.labels.iter().any(|known| is_same(known, label)))
            && self.channel.is_none_or(|channel| row.channel == channel)
            && self.rating.is_none_or(|(low, high)| row.score > 0 && (low..=high).contains(&row.score))
            && self.from_ms.is_none_or(|from_ms| row.last_ms >= from_ms)
            && self.to_ms.is_none_or(|to_ms| row.last_ms < to_ms)
            && self.is_about(&row.who)
    }
}

impl InboxOrder {
    /// The group of conversations in which nobody waits for an answer.
    fn last_group(self) -> u8 {
        match self {
            InboxOrder::Activity => 0,
            InboxOrder::Wait => 1,
        }
    }

    fn place(self, session: SessionId, row: &InboxRow) -> InboxPosition {
        if self == InboxOrder::Wait && row.waits_ms > 0 {
            return InboxPosition { group: 0, ms: row.waits_ms, session };
        }
        InboxPosition { group: self.last_group(), ms: !row.last_ms, session }
    }
}

/// Entries that are newer in memory than in rows; `None`: the session is in no list any more.
type Newer = BTreeMap<SessionId, Option<InboxRow>>;

impl Shard {
    /// True if lists can be read: version 2 is in force, and the index is complete.
    pub fn has_inbox(&self) -> bool {
        self.inbox_index.is_whole()
    }

    fn newer(&self, site: SiteId) -> Newer {
        self.newer_by(site, Session::inbox_row)
    }

    fn newer_by(&self, site: SiteId, row: fn(&Session) -> Option<InboxRow>) -> Newer {
        let unwritten = self.sessions.unwritten().filter(|(_, session)| session.site == site);
        unwritten.map(|(id, session)| (*id, row(session))).collect()
    }

    /// Visits every conversation of a site that is not closed.
    fn each_open(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        newer: &Newer,
        visit: &mut dyn FnMut(SessionId, &InboxRow),
    ) -> Result<(), ApplyError> {
        let in_rows = |key: &[u8], row: InboxRow| {
            let session = keys::last_session(key).ok_or_else(|| rows::corrupt("inbox", "its key is too short"))?;
            if !newer.contains_key(&session) {
                visit(session, &row);
            }
            Ok(())
        };
        rows::each(rows, "inbox", &keys::inbox_open_all(site), usize::MAX, in_rows)?;
        for (session, row) in newer {
            if let Some(row) = row.as_ref().filter(|row| row.standing != Standing::Closed) {
                visit(*session, row);
            }
        }
        Ok(())
    }

    /// Up to `limit` conversations after `after`. Only a limited number of closed ones is read.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn inbox(
        &self,
        rows: &dyn Rows,
        filter: &InboxFilter,
        order: InboxOrder,
        after: Option<InboxPosition>,
        limit: usize,
    ) -> Result<InboxPage, ApplyError> {
        let newer = match filter.contacts {
            true => self.newer_by(filter.site, |session| session.is_contact().then(|| session.current_row())),
            false => self.newer(filter.site),
        };
        let mut places: Vec<InboxPosition> = Vec::new();
        let mut open = 0;
        if filter.wants_open() {
            self.each_open(rows, filter.site, &newer, &mut |session, row| {
                if filter.takes(row) {
                    open += 1;
                    places.push(order.place(session, row));
                }
            })?;
        }
        let mut stopped = None;
        if filter.wants(Standing::Closed) {
            let closed = newer.iter().filter_map(|(session, row)| Some((*session, row.as_ref()?)));
            let closed = closed.filter(|(_, row)| row.standing == Standing::Closed && filter.takes(row));
            places.extend(closed.map(|(session, row)| order.place(session, row)));
            stopped = closed_in_rows(rows, filter, order, after, (limit, &newer), &mut places)?;
        }
        places.retain(|place| after.is_none_or(|after| *place > after));
        // After the row where the search stopped, the list would have gaps.
        places.retain(|place| stopped.is_none_or(|stopped| *place <= stopped));
        places.sort_unstable();
        let next = if places.len() > limit { places.get(limit.saturating_sub(1)).copied() } else { stopped };
        places.truncate(limit);
        Ok(InboxPage { places, next, open })
    }

    /// Counts a site's open conversations by state, agent and team.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn inbox_counts(&self, rows: &dyn Rows, site: SiteId) -> Result<Vec<InboxCount>, ApplyError> {
        let mut counts: Vec<InboxCount> = Vec::new();
        self.each_open(rows, site, &self.newer(site), &mut |_, row| {
            let is_same = |known: &&mut InboxCount| {
                (known.standing, known.agent, known.team) == (row.standing, row.agent, row.team)
            };
            match counts.iter_mut().find(is_same) {
                Some(known) => known.count += 1,
                None => {
                    let InboxRow { standing, agent, team, .. } = *row;
                    counts.push(InboxCount { standing, agent, team, count: 1 });
                }
            }
        })?;
        Ok(counts)
    }
}

/// Adds closed conversations after `after` until there is one more than `limit`. Returns where the search stopped; `None`: it reached the end.
fn closed_in_rows(
    rows: &dyn Rows,
    filter: &InboxFilter,
    order: InboxOrder,
    after: Option<InboxPosition>,
    (limit, newer): (usize, &Newer),
    places: &mut Vec<InboxPosition>,
) -> Result<Option<InboxPosition>, ApplyError> {
    let section = if filter.contacts { Dated::Contact } else { Dated::Closed };
    let after = after.filter(|after| after.group == order.last_group());
    let newest_ms = filter.to_ms.map(|to_ms| to_ms.saturating_sub(1)).into_iter();
    let newest_ms = newest_ms.chain(after.map(|after| !after.ms)).min();
    let from = newest_ms.map(|ms| {
        let session = after.filter(|after| !after.ms == ms).map_or(SessionId(0), |after| after.session);
        keys::inbox_dated(filter.site, section, ms, session)
    });
    let (mut found, mut looks, mut stopped, mut broken) = (0, 0, None, None);
    rows.scan(&keys::inbox_dated_all(filter.site, section), from.as_deref(), false, &mut |key, value| {
        let (Some(session), Ok(row)) = (keys::last_session(key), rows::decode::<InboxRow>("inbox", value)) else {
            broken = Some(rows::corrupt("inbox", "a closed conversation cannot be read"));
            return false;
        };
        if filter.from_ms.is_some_and(|from_ms| row.last_ms < from_ms) {
            return false;
        }
        let place = order.place(session, &row);
        looks += 1;
        if after != Some(place) && !newer.contains_key(&session) && filter.takes(&row) {
            places.push(place);
            found += 1;
        }
        if found > limit || looks >= INBOX_LOOKS_MAX {
            stopped = Some(place);
        }
        stopped.is_none()
    })?;
    broken.map_or(Ok(stopped), Err)
}
