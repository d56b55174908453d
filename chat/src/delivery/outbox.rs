//! The outbox holds the pending mail for other shards, in seq order.
//! Invariant: a mail is kept until its target acknowledges it. The seqs for each target start at 1 and have no gaps.

use crate::limits::MAILS_CACHED_MAX;
use crate::outcome::ApplyError;
use crate::state::checkpointed::{Checkpoint, Checkpointed, Size};
use crate::state::keys;
use crate::state::rows::{self, MailsRow, Rows, corrupt};
use proto::ids::ShardId;
use proto::log::command::Mail;
use std::collections::{BTreeMap, VecDeque};

/// The mails for all other shards.
#[derive(Default)]
pub(crate) struct Outbox {
    lanes: BTreeMap<ShardId, Lane>,
    dirty_mails: usize,
    cached_mails: usize,
}

/// The mails for one target shard.
#[derive(Default)]
struct Lane {
    /// The newest mails, up to `head`.
    mails: VecDeque<Mail>,
    acked: u64,
    head: u64,
    /// Mails up to this seq are in rows.
    written: u64,
    /// Mails up to this seq are in the checkpoint that is being written.
    writing: u64,
    /// No row has a lower seq.
    rows_first: u64,
    /// No row has a higher seq, even after a partly failed checkpoint.
    rows_last: u64,
    /// The value of `rows_first` after the current checkpoint.
    rows_first_next: u64,
}

const MAIL_BYTES: usize = size_of::<Mail>();

impl Lane {
    /// The lowest seq in memory; `head + 1` if there is none.
    fn memory_first(&self) -> u64 {
        self.head + 1 - self.mails.len() as u64
    }
}

impl Checkpointed for Outbox {
    fn save(&mut self, checkpoint: &mut Checkpoint) {
        let out = &mut checkpoint.changes;
        for (to, lane) in &mut self.lanes {
            for seq in lane.rows_first..=lane.acked.min(lane.rows_last) {
                out.push((keys::mail(*to, seq), None));
            }
            lane.rows_first_next = lane.acked + 1;
            let first = lane.memory_first();
            for seq in lane.written.max(lane.acked) + 1..=lane.head {
                let mail = &lane.mails[usize::try_from(seq - first).expect("unwritten mails are in memory")];
                rows::save(out, keys::mail(*to, seq), mail);
            }
            lane.writing = lane.head;
            lane.rows_last = lane.head;
        }
        self.dirty_mails = 0;
    }

    /// Ends a checkpoint, and drops the written mails from memory, except for the newest ones.
    fn saved(&mut self, written: bool) {
        for lane in self.lanes.values_mut() {
            if !written {
                self.dirty_mails += lane.mails.len();
                continue;
            }
            lane.written = lane.written.max(lane.writing);
            lane.rows_first = lane.rows_first.max(lane.rows_first_next);
            while lane.mails.len() > MAILS_CACHED_MAX && lane.memory_first() <= lane.written {
                lane.mails.pop_front();
                self.cached_mails -= 1;
            }
            if lane.mails.is_empty() {
                lane.mails.shrink_to(64);
            }
        }
    }

    fn size(&self, kind: Size) -> usize {
        MAIL_BYTES * if kind == Size::Dirty { self.dirty_mails } else { self.cached_mails }
    }
}

impl Outbox {
    pub(crate) fn load(lanes: &[MailsRow]) -> Result<Outbox, ApplyError> {
        let mut outbox = Outbox::default();
        for row in lanes {
            rows::check_counters("header", &[row.head])?;
            if row.acked > row.head {
                return Err(corrupt("header", "an outbox is acknowledged beyond its head"));
            }
            let lane = Lane {
                acked: row.acked,
                head: row.head,
                written: row.head,
                rows_first: row.acked + 1,
                rows_last: row.head,
                ..Lane::default()
            };
            outbox.lanes.insert(row.to, lane);
        }
        Ok(outbox)
    }

    pub(crate) fn rows(&self) -> Vec<MailsRow> {
        self.lanes.iter().map(|(to, lane)| MailsRow { to: *to, acked: lane.acked, head: lane.head }).collect()
    }

    /// Adds a mail and returns its seq.
    pub(crate) fn push(&mut self, to: ShardId, mail: Mail) -> u64 {
        let lane = self.lanes.entry(to).or_insert_with(|| Lane { rows_first: 1, ..Lane::default() });
        lane.head += 1;
        lane.mails.push_back(mail);
        self.dirty_mails += 1;
        self.cached_mails += 1;
        lane.head
    }

    /// Removes mails up to `upto`. Returns the highest acknowledged seq.
    pub(crate) fn acked(&mut self, to: ShardId, upto: u64) -> u64 {
        let Some(lane) = self.lanes.get_mut(&to) else { return 0 };
        lane.acked = lane.acked.max(upto.min(lane.head));
        while lane.memory_first() <= lane.acked && lane.mails.pop_front().is_some() {
            self.cached_mails -= 1;
        }
        lane.acked
    }

    /// Returns the pending mails up to `upto` that may be in rows.
    pub(crate) fn stored(&self, rows: &dyn Rows, to: ShardId, upto: u64) -> Result<Vec<(u64, Mail)>, ApplyError> {
        let count = self.lanes.get(&to).map_or(0, |lane| upto.min(lane.rows_last).saturating_sub(lane.acked));
        if count == 0 { Ok(Vec::new()) } else { self.read(rows, to, 0, usize::try_from(count).unwrap_or(usize::MAX)) }
    }

    /// Returns every target with pending mail: the shard, its lowest unacknowledged seq, and its highest seq.
    pub(crate) fn targets(&self) -> Vec<(ShardId, u64, u64)> {
        let waiting = self.lanes.iter().filter(|(_, lane)| lane.acked < lane.head);
        waiting.map(|(to, lane)| (*to, lane.acked + 1, lane.head)).collect()
    }

    /// Returns up to `limit` pending mails with a seq above `after`, in order.
    pub(crate) fn read(
        &self,
        rows: &dyn Rows,
        to: ShardId,
        after: u64,
        limit: usize,
    ) -> Result<Vec<(u64, Mail)>, ApplyError> {
        let Some(lane) = self.lanes.get(&to) else { return Ok(Vec::new()) };
        let mut next = after.max(lane.acked).saturating_add(1);
        let mut mails = Vec::new();
        let mut failure = None;
        if next < lane.memory_first() {
            rows.scan(&keys::mails(to), Some(&keys::mail(to, next)), false, &mut |key, value| {
                if mails.len() >= limit || next >= lane.memory_first() {
                    return false;
                }
                match rows::decode("mail", value) {
                    Ok(mail) if keys::last_number(key) == Some(next) => mails.push((next, mail)),
                    Ok(_) => failure = Some(corrupt("mail", "a waiting mail is missing")),
                    Err(error) => failure = Some(error),
                }
                next += 1;
                failure.is_none()
            })?;
        }
        if let Some(error) = failure {
            return Err(error);
        }
        if mails.len() < limit && next < lane.memory_first() {
            return Err(corrupt("mail", "waiting mails are missing"));
        }
        while mails.len() < limit && next <= lane.head {
            let index = usize::try_from(next - lane.memory_first()).expect("an index into memory fits in usize");
            mails.push((next, lane.mails[index].clone()));
            next += 1;
        }
        Ok(mails)
    }
}
