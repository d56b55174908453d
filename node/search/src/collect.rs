//! Collects the newest documents that match a search.
//! Invariant: the newest matches are returned, newest first, and each once.

use super::schema::{BY, ORDER, SEQ, SESSION_HIGH, SESSION_LOW, TEXT_SEQ, decode_author, order, time_of};
use proto::ids::SessionId;
use proto::peer::search::{SaidBy, SearchPosition};
use std::sync::Arc;
use tantivy::collector::{Collector, SegmentCollector};
use tantivy::columnar::ColumnValues;
use tantivy::{DocId, Score, SegmentOrdinal, SegmentReader};

type Numbers = Arc<dyn ColumnValues<u64>>;

/// A collector for the newest matches within these limits.
pub struct NewestCollector {
    /// The number of matches to return.
    pub limit: usize,
    /// The inclusive range of order keys (see `schema::order`) that may match.
    pub orders: (u64, u64),
    pub by: Option<SaidBy>,
    /// Restricts the matches to those older than this position.
    pub after: Option<SearchPosition>,
    /// Restricts the matches to these sessions, which are in ascending order.
    pub sessions: Option<Arc<[SessionId]>>,
}

/// A match, without its text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Candidate {
    pub place: SearchPosition,
    pub text_seq: u64,
    pub by: SaidBy,
}

/// The matches in one segment of the index.
pub struct SegmentMatches {
    limit: usize,
    orders: (u64, u64),
    by: Option<u64>,
    after: Option<(u64, SearchPosition)>,
    sessions: Option<Arc<[SessionId]>>,
    columns: Columns,
    kept: Vec<(u64, DocId)>,
    /// The number of matches that may be kept before the oldest are dropped.
    capacity: usize,
}

struct Columns {
    order: Numbers,
    session_high: Numbers,
    session_low: Numbers,
    seq: Numbers,
    text_seq: Numbers,
    by: Numbers,
}

impl Columns {
    fn session(&self, doc: DocId) -> SessionId {
        let (high, low) = (self.session_high.get_val(doc), self.session_low.get_val(doc));
        SessionId(u128::from(high) << 64 | u128::from(low))
    }

    fn place(&self, doc: DocId) -> SearchPosition {
        SearchPosition {
            ts_ms: time_of(self.order.get_val(doc)),
            session: self.session(doc),
            seq: self.seq.get_val(doc),
        }
    }
}

/// The minimum buffer size. Sorting this many matches at the end is cheaper than repeatedly discarding the oldest.
const CAPACITY_MIN: usize = 256;

impl Collector for NewestCollector {
    type Fruit = Vec<Candidate>;
    type Child = SegmentMatches;

    fn for_segment(&self, _: SegmentOrdinal, segment: &SegmentReader) -> tantivy::Result<SegmentMatches> {
        let column = |name| segment.fast_fields().u64(name).map(|column| column.first_or_default_col(0));
        let columns = Columns {
            order: column(ORDER)?,
            session_high: column(SESSION_HIGH)?,
            session_low: column(SESSION_LOW)?,
            seq: column(SEQ)?,
            text_seq: column(TEXT_SEQ)?,
            by: column(BY)?,
        };
        Ok(SegmentMatches {
            limit: self.limit,
            orders: self.orders,
            by: self.by.map(|by| by as u64),
            after: self.after.map(|after| (order(after), after)),
            sessions: self.sessions.clone(),
            columns,
            kept: Vec::new(),
            capacity: (2 * self.limit).max(CAPACITY_MIN),
        })
    }

    fn requires_scoring(&self) -> bool {
        false
    }

    fn merge_fruits(&self, fruits: Vec<Vec<Candidate>>) -> tantivy::Result<Vec<Candidate>> {
        let mut all: Vec<Candidate> = fruits.into_iter().flatten().collect();
        all.sort_unstable_by_key(|found| std::cmp::Reverse(found.place));
        all.truncate(self.limit);
        Ok(all)
    }
}

impl SegmentMatches {
    fn take(&mut self, doc: DocId, order: u64) {
        if order < self.orders.0 || order > self.orders.1 {
            return;
        }
        if let Some((at, after)) = self.after
            && (order > at || (order == at && self.columns.place(doc) >= after))
        {
            return;
        }
        if self.by.is_some_and(|by| self.columns.by.get_val(doc) != by) {
            return;
        }
        if self.sessions.as_ref().is_some_and(|sessions| sessions.binary_search(&self.columns.session(doc)).is_err()) {
            return;
        }
        self.kept.push((order, doc));
        if self.kept.len() >= self.capacity {
            self.shrink();
        }
    }

    /// Drops matches beyond the limit. Matches with the same order key as the oldest remaining one are kept, because
    /// their seq may be newer.
    fn shrink(&mut self) {
        let at = self.limit.saturating_sub(1);
        if self.kept.len() <= self.limit {
            return;
        }
        let (_, last, _) = self.kept.select_nth_unstable_by(at, |one, other| other.0.cmp(&one.0));
        let oldest = last.0;
        self.kept.retain(|(order, _)| *order >= oldest);
        self.orders.0 = oldest;
        self.capacity = (2 * self.kept.len()).max(CAPACITY_MIN);
    }
}

impl SegmentCollector for SegmentMatches {
    type Fruit = Vec<Candidate>;

    fn collect(&mut self, doc: DocId, _: Score) {
        let order = self.columns.order.get_val(doc);
        self.take(doc, order);
    }

    fn harvest(mut self) -> Vec<Candidate> {
        self.shrink();
        let candidate = |(_, doc): &(u64, DocId)| Candidate {
            place: self.columns.place(*doc),
            text_seq: self.columns.text_seq.get_val(*doc),
            by: decode_author(self.columns.by.get_val(*doc)),
        };
        self.kept.iter().map(candidate).collect()
    }
}
