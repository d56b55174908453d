//! Audit chains: one for each site, in the shard of its desk, and one for the operators.
//! Invariant: seqs start at 1 and have no gaps, and time never moves backward. Each hash covers the previous hash and
//! its own entry. Only the oldest entries are deleted, and only the erasure of their site rewrites entries.

use crate::apply::Shard;
use crate::limits::{
    AUDIT_DEDUP_MAX, AUDIT_ENTRIES_RETAINED, AUDIT_SEARCHED_MAX, AUDIT_TARGET_BYTES_MAX, AUDIT_TEXT_BYTES_MAX,
};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::state::cache::{MemorySize, Table};
use crate::state::keys;
use crate::state::rows::{self, AuditChainRow, AuditDedupRow, AuditRow, Changes, Rows, corrupt};
use crate::state::state_hash::Note;
use proto::ids::SiteId;
use proto::model::audit::{
    AuditAction, AuditEntry, AuditHash, AuditLine, AuditPage, AuditPhase, ChainPosition, netstrings,
};
use sha2::{Digest, Sha256};

/// The number of entries that one `Command::PruneAudit` deletes, or one `Command::EraseAuditValues` rewrites.
pub(crate) const ENTRIES_PER_PRUNE: u64 = 1_000;

/// The newest and the recently read entries. `None` marks a deleted entry.
pub(crate) type Entries = Table<(SiteId, u64), Option<AuditRow>>;

impl MemorySize for AuditRow {
    fn bytes(&self) -> usize {
        size_of::<AuditRow>() + texts(&self.line.entry.act).iter().map(|text| text.len()).sum::<usize>()
    }
}

impl MemorySize for AuditChainRow {
    fn bytes(&self) -> usize {
        size_of::<AuditChainRow>() + self.seen.len() * size_of::<AuditDedupRow>()
    }
}

fn texts(act: &AuditAction) -> [&String; 7] {
    [&act.who, &act.role, &act.address, &act.node, &act.method, &act.route, &act.target]
}

/// Whether every text field of an entry is within its length limit.
pub fn fits_audit_limits(act: &AuditAction) -> bool {
    act.target.len() <= AUDIT_TARGET_BYTES_MAX && texts(act)[..6].iter().all(|text| text.len() <= AUDIT_TEXT_BYTES_MAX)
}

/// Computes the SHA-256 of the previous hash (in hexadecimal) and the entry's fields. See docs/operate/audit.md.
pub fn audit_hash<'a>(before: &'a str, texts: impl IntoIterator<Item = &'a str>) -> AuditHash {
    Sha256::digest(netstrings(std::iter::once(before).chain(texts))).into()
}

fn hash_of(before: &AuditHash, site: SiteId, entry: &AuditEntry) -> AuditHash {
    audit_hash(&hex::encode(before), entry.texts(site).iter().map(String::as_str))
}

impl AuditChainRow {
    fn is_invalid(&self, act: &AuditAction) -> bool {
        let begun = act.phase.begun();
        !fits_audit_limits(act) || begun > self.head.seq || (matches!(act.phase, AuditPhase::Done { .. }) && begun == 0)
    }

    /// The seq of the act's entry, if it was added before.
    fn seen(&self, act: &AuditAction) -> Option<u64> {
        let is_end = matches!(act.phase, AuditPhase::Done { .. });
        self.seen.iter().find(|seen| seen.act == act.act && seen.is_end == is_end).map(|seen| seen.seq)
    }

    /// Appends an entry. Its time is `clock_ms`, or the previous entry's time if that is later.
    fn append(&mut self, site: SiteId, clock_ms: u64, act: AuditAction) -> AuditRow {
        self.ts_ms = self.ts_ms.max(clock_ms);
        let seen = AuditDedupRow {
            act: act.act,
            is_end: matches!(act.phase, AuditPhase::Done { .. }),
            seq: self.head.seq + 1,
        };
        let entry = AuditEntry { seq: self.head.seq + 1, ts_ms: self.ts_ms, act };
        let hash = hash_of(&self.head.hash, site, &entry);
        if self.seen.len() >= AUDIT_DEDUP_MAX {
            self.seen.remove(0);
        }
        self.seen.push(seen);
        self.head = ChainPosition { seq: entry.seq, hash };
        AuditRow { line: AuditLine { entry, hash } }
    }
}

fn load(rows: &dyn Rows, site: SiteId) -> Result<AuditChainRow, ApplyError> {
    let row: AuditChainRow = rows::read(rows, "audit chain", &keys::chain(site))?.unwrap_or_default();
    rows::check_counters("audit chain", &[row.head.seq, row.cut.seq])?;
    if row.cut.seq > row.head.seq || row.seen.len() > AUDIT_DEDUP_MAX {
        return Err(corrupt("audit chain", "it is truncated beyond its head, or has too many deduplication entries"));
    }
    Ok(row)
}

fn line(known: &Entries, rows: &dyn Rows, site: SiteId, seq: u64) -> Result<AuditLine, ApplyError> {
    let found = match known.peek(&(site, seq)) {
        Some(row) => row.clone(),
        None => rows::read::<AuditRow>(rows, "audit", &keys::audit(site, seq))?,
    };
    let line = found.map(|row| row.line).filter(|line| line.entry.seq == seq);
    line.ok_or_else(|| corrupt("audit", "an entry below the head is missing"))
}

impl Shard {
    /// Appends an act to its chain. A retry returns the seq of the original entry.
    pub(crate) fn audit_act(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        act: AuditAction,
        clock_ms: u64,
    ) -> Result<Reply, ApplyError> {
        let tick = self.work.tick;
        let guard = self.chains.hold(site, tick, || load(rows, site).map(Some))?;
        let mut chain = guard.ok_or_else(|| corrupt("audit chain", "the row is missing"))?;
        if chain.is_invalid(&act) {
            return Ok(Reply::Rejected(Rejection::RulesInvalid("an audit entry")));
        }
        if let Some(seq) = chain.seen(&act) {
            self.work.journal.note(Note::Duplicate, &[u64::from(site.0), seq]);
            return Ok(Reply::Audited { seq });
        }
        let oldest = chain.cut.seq + 1;
        if chain.head.seq >= chain.cut.seq + AUDIT_ENTRIES_RETAINED {
            let hash = line(&self.audits, rows, site, oldest)?.hash;
            chain.change().cut = ChainPosition { seq: oldest, hash };
            self.audits.put((site, oldest), tick, None);
        }
        let row = chain.change().append(site, clock_ms, act);
        let seq = row.line.entry.seq;
        self.work.journal.note_bytes(Note::Audit, u64::from(site.0), &row.line.hash);
        self.audits.put((site, seq), tick, Some(row));
        Ok(Reply::Audited { seq })
    }

    /// Appends an entry that has waited in the meta group. A result is matched with the entry that began its action by
    /// the action's ID, because that entry's seq was not assigned yet or was lost in a recovery.
    pub(crate) fn audit_queued(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        mut act: AuditAction,
        at_ms: u64,
    ) -> Result<Reply, ApplyError> {
        if let AuditPhase::Done { status, .. } = act.phase {
            let first = match self.find_first_entry(rows, site, act.act)? {
                Some(seq) => Reply::Audited { seq },
                None => self.audit_act(rows, site, AuditAction { phase: AuditPhase::Begun, ..act.clone() }, at_ms)?,
            };
            let Reply::Audited { seq: begun } = first else { return Ok(first) };
            act.phase = AuditPhase::Done { begun, status };
        }
        self.audit_act(rows, site, act, at_ms)
    }

    /// Applies `Command::PruneAudit`. Replies with the seq of the chain's last deleted entry.
    pub(crate) fn prune_audit(&mut self, rows: &dyn Rows, site: SiteId, upto: u64) -> Result<Reply, ApplyError> {
        let tick = self.work.tick;
        let guard = self.chains.hold(site, tick, || load(rows, site).map(Some))?;
        let mut chain = guard.ok_or_else(|| corrupt("audit chain", "the row is missing"))?;
        let (first, last) = (chain.cut.seq + 1, upto.min(chain.head.seq).min(chain.cut.seq + ENTRIES_PER_PRUNE));
        if first <= last {
            let hash = line(&self.audits, rows, site, last)?.hash;
            chain.change().cut = ChainPosition { seq: last, hash };
            for seq in first..=last {
                self.audits.put((site, seq), tick, None);
            }
            self.work.journal.note_bytes(Note::Audit, u64::from(site.0), &hash);
            self.work.erased.add_audit(site);
        }
        Ok(Reply::Audited { seq: chain.cut.seq })
    }

    /// Applies `Command::EraseAuditValues`. Replies with the seq of the last entry that it has covered. The chain
    /// verifies again once that is the head.
    pub(crate) fn erase_audit_values(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        after: u64,
    ) -> Result<Reply, ApplyError> {
        let tick = self.work.tick;
        let guard = self.chains.hold(site, tick, || load(rows, site).map(Some))?;
        let mut chain = guard.ok_or_else(|| corrupt("audit chain", "the row is missing"))?;
        let after = after.clamp(chain.cut.seq, chain.head.seq);
        let last = chain.head.seq.min(after + ENTRIES_PER_PRUNE);
        let mut hash =
            if after == chain.cut.seq { chain.cut.hash } else { line(&self.audits, rows, site, after)?.hash };
        for seq in after + 1..=last {
            let AuditLine { mut entry, hash: stored } = line(&self.audits, rows, site, seq)?;
            entry.act.remove_values();
            hash = hash_of(&hash, site, &entry);
            if hash != stored {
                self.audits.put((site, seq), tick, Some(AuditRow { line: AuditLine { entry, hash } }));
                self.work.erased.add_audit(site);
            }
        }
        if last == chain.head.seq && hash != chain.head.hash {
            chain.change().head.hash = hash;
        }
        self.work.journal.note_bytes(Note::Audit, u64::from(site.0), &hash);
        Ok(Reply::Audited { seq: last })
    }

    fn find_first_entry(&self, rows: &dyn Rows, site: SiteId, act: u128) -> Result<Option<u64>, ApplyError> {
        let AuditPage { head, cut, .. } = self.audit(rows, site, u64::MAX, 0, 0)?;
        for seq in (cut.seq + 1..=head.seq).rev().take(AUDIT_SEARCHED_MAX) {
            let found = line(&self.audits, rows, site, seq)?.entry.act;
            if (found.act, found.phase) == (act, AuditPhase::Begun) {
                return Ok(Some(seq));
            }
        }
        Ok(None)
    }

    /// Up to `limit` entries of a chain with a seq above `after`, and about `bytes_max` bytes.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn audit(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        after: u64,
        limit: usize,
        bytes_max: usize,
    ) -> Result<AuditPage, ApplyError> {
        let (head, cut) = match self.chains.peek(&site) {
            Some(chain) => (chain.head, chain.cut),
            None => load(rows, site).map(|chain| (chain.head, chain.cut))?,
        };
        let mut page = AuditPage { lines: Vec::new(), head, cut };
        let mut bytes = 0;
        for seq in after.max(cut.seq).saturating_add(1)..=head.seq {
            if page.lines.len() >= limit || bytes >= bytes_max {
                break;
            }
            let line = line(&self.audits, rows, site, seq)?;
            bytes += size_of::<AuditLine>() + texts(&line.entry.act).iter().map(|text| text.len()).sum::<usize>();
            page.lines.push(line);
        }
        Ok(page)
    }
}

/// Returns the row changes that append an act to the chain of a stopped shard.
/// # Errors
/// `ApplyError` when a row cannot be read.
pub fn audit_offline(rows: &dyn Rows, site: SiteId, now_ms: u64, act: AuditAction) -> Result<Changes, ApplyError> {
    let mut chain = load(rows, site)?;
    let row = chain.append(site, now_ms, act);
    let mut out = Changes::new();
    rows::save(&mut out, keys::audit(site, row.line.entry.seq), &row);
    rows::save(&mut out, keys::chain(site), &chain);
    Ok(out)
}
