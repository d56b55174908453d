//! Holds audit entries while the shard of their chain is unavailable, so that administration continues.
//! Invariant: a full queue refuses new actions before it refuses the results of those that have begun.

use super::kinds::Kind;
use super::rows::QueuedAuditRow;
use super::state::{MetaState, refused};
use super::stored::{audit_queue_id, site_key};
use proto::codec;
use proto::ids::SiteId;
use proto::model::audit::{AuditAction, AuditEntry, AuditPhase, OPERATORS};
use proto::peer::MetaReply;
use std::collections::BTreeMap;

/// A chain's queue accepts new actions while it has fewer entries than this. All sites share one such limit and the
/// operators have their own, so that sites cannot block operators. A site can use at most as many slots as remain free,
/// so that it cannot block other sites.
const QUEUED_MAX: usize = 10_000;

/// Adds entries to the front of a chain's queue in the encoded `rows` of a meta group. Does nothing if the rows do not
/// contain the chain's site.
pub fn prepend_queued_audit(rows: &mut BTreeMap<Vec<u8>, Vec<u8>>, chain: SiteId, entries: Vec<AuditEntry>) {
    if chain != OPERATORS && !rows.contains_key(&site_key(chain)) {
        return;
    }
    let key = |position| [b"Q", &audit_queue_id((chain, position))[..]].concat();
    let queued: Vec<_> = rows.extract_if(key(0)..=key(u64::MAX), |_, _| true).map(|(_, row)| row).collect();
    let added = entries.into_iter().map(|entry| codec::encode(&QueuedAuditRow { at_ms: entry.ts_ms, act: entry.act }));
    rows.extend((0..).map(key).zip(added.chain(queued)));
}

impl MetaState {
    /// The queued entries of a chain, oldest first.
    pub fn queued_audit(&self, chain: SiteId) -> impl Iterator<Item = &QueuedAuditRow> {
        self.audit_queue.range((chain, 0)..=(chain, u64::MAX)).map(|(_, row)| row)
    }

    /// The chain of every queued entry, in order.
    pub fn queued_audit_chains(&self) -> impl Iterator<Item = SiteId> {
        self.audit_queue.keys().map(|(chain, _)| *chain)
    }

    /// For a restore: removes the changed values from an erased site's queued entries.
    pub fn erase_queued_audit_values(&mut self, site: SiteId) {
        for (_, row) in self.audit_queue.range_mut((site, 0)..=(site, u64::MAX)) {
            row.act.remove_values();
        }
    }

    pub(super) fn queue_audit(&mut self, now_ms: u64, chain: SiteId, act: AuditAction) -> MetaReply {
        if !chat::fits_audit_limits(&act) {
            return refused("the audit entry is too large");
        }
        let mut queued = self.audit_queue.range((chain, 0)..=(chain, u64::MAX));
        if queued.clone().any(|(_, row)| row.act == act) {
            return MetaReply::Done;
        }
        let chain_len = queued.clone().count();
        let shares_limit = |(other, _): &&(SiteId, u64)| (*other == OPERATORS) == (chain == OPERATORS);
        let total = self.audit_queue.keys().filter(shares_limit).count();
        let kept_free = if chain == OPERATORS { 0 } else { chain_len };
        let is_accepted = match act.phase {
            AuditPhase::Refused { .. } => chain_len < QUEUED_MAX / 10 && total < QUEUED_MAX * 3 / 4,
            AuditPhase::Begun | AuditPhase::Single { .. } => total + kept_free < QUEUED_MAX,
            AuditPhase::Done { .. } => total < QUEUED_MAX * 2,
        };
        if !is_accepted {
            return refused("the audit queue is full");
        }
        let key = (chain, queued.next_back().map_or(0, |((_, last), _)| last.saturating_add(1)));
        self.audit_queue.insert(key, QueuedAuditRow { at_ms: now_ms, act });
        self.changed(Kind::QueuedAudit, &audit_queue_id(key));
        MetaReply::Done
    }

    pub(super) fn dequeue_audit(&mut self, chain: SiteId, act: u128, phase: AuditPhase) -> MetaReply {
        let mut queued = self.audit_queue.range((chain, 0)..=(chain, u64::MAX));
        if let Some((&key, _)) = queued.find(|(_, row)| (row.act.act, row.act.phase) == (act, phase)) {
            self.audit_queue.remove(&key);
            self.changed(Kind::QueuedAudit, &audit_queue_id(key));
        }
        MetaReply::Done
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    const SITE: SiteId = SiteId(1);
    const DONE: AuditPhase = AuditPhase::Done { begun: 0, status: 200 };

    pub(crate) fn entry(act: u128, phase: AuditPhase) -> AuditAction {
        let text = || "x".to_owned();
        let (who, role, address, node) = (text(), text(), text(), text());
        AuditAction { act, phase, who, role, address, node, method: text(), route: text(), target: text(), body: None }
    }

    #[test]
    fn retries_change_nothing_and_the_order_survives_a_restart() {
        let mut state = MetaState::default();
        for (now_ms, phase) in [(1, AuditPhase::Begun), (2, AuditPhase::Begun), (3, DONE), (4, DONE)] {
            assert_eq!(state.queue_audit(now_ms, SITE, entry(7, phase)), MetaReply::Done);
        }
        let mut reloaded = MetaState::default();
        state.take_changes().into_iter().for_each(|(key, row)| reloaded.load(&key, &row.unwrap()).unwrap());
        assert_eq!(reloaded.rows(), state.rows());
        for (at_ms, phase) in [(1, AuditPhase::Begun), (3, DONE)] {
            let oldest = QueuedAuditRow { at_ms, act: entry(7, phase) };
            assert_eq!(reloaded.queued_audit(SITE).next(), Some(&oldest));
            reloaded.dequeue_audit(SITE, 7, phase);
            reloaded.dequeue_audit(SITE, 7, phase);
        }
        assert_eq!(reloaded.queued_audit_chains().count(), 0);
        state.dequeue_audit(SITE, 7, DONE);
        assert!(state.queued_audit(SITE).map(|row| row.at_ms).eq([1]), "an earlier entry must stay");
    }

    #[test]
    fn only_the_erased_sites_queued_entries_lose_their_values() {
        let mut state = MetaState::default();
        let logged = r#"/v1/canned/hi {"text":[null,"Hi"]}"#;
        for site in [SITE, SiteId(2)] {
            let route = "/v1/canned/{name}".to_owned();
            state.queue_audit(1, site, AuditAction { route, target: logged.into(), ..entry(7, DONE) });
        }
        state.erase_queued_audit_values(SITE);
        let targets = [SITE, SiteId(2)].map(|site| state.queued_audit(site).next().unwrap().act.target.as_str());
        assert_eq!(targets, ["/v1/canned/***", logged]);
    }

    #[test]
    fn prepended_entries_come_first_and_need_their_site() {
        let mut state = MetaState::default();
        state.queue_audit(9, OPERATORS, entry(3, AuditPhase::Begun));
        let mut rows = state.take_changes().into_iter().map(|(key, row)| (key, row.unwrap())).collect();
        for chain in [OPERATORS, SITE] {
            let entries = [1, 2].map(|seq| AuditEntry { seq, ts_ms: seq, act: entry(seq.into(), AuditPhase::Begun) });
            prepend_queued_audit(&mut rows, chain, entries.into());
        }
        let mut restored = MetaState::default();
        rows.iter().for_each(|(key, row)| restored.load(key, row).unwrap());
        assert!(restored.audit_queue.values().map(|row| row.at_ms).eq([1, 2, 9]));
    }

    #[test]
    fn full_queue_still_accepts_results_and_operator_entries() {
        let mut state = MetaState::default();
        let row = QueuedAuditRow { at_ms: 1, act: entry(0, AuditPhase::Begun) };
        state.audit_queue.extend((0..QUEUED_MAX as u64).map(|position| ((SITE, position), row.clone())));
        let mut accepts = |chain, phase| state.queue_audit(2, chain, entry(1, phase)) == MetaReply::Done;
        assert!(!accepts(SITE, AuditPhase::Begun) && !accepts(SiteId(2), AuditPhase::Begun));
        assert!(accepts(SITE, DONE) && accepts(OPERATORS, AuditPhase::Begun));
    }

    #[test]
    fn site_that_fills_its_share_of_the_queue_does_not_block_other_sites() {
        let mut state = MetaState::default();
        let row = QueuedAuditRow { at_ms: 1, act: entry(0, AuditPhase::Begun) };
        state.audit_queue.extend((1..QUEUED_MAX as u64 / 2).map(|position| ((SITE, position), row.clone())));
        let mut accepts = |chain, act, phase| state.queue_audit(2, chain, entry(act, phase)) == MetaReply::Done;
        assert!(accepts(SITE, 1, AuditPhase::Begun) && !accepts(SITE, 2, AuditPhase::Begun) && accepts(SITE, 1, DONE));
        assert!(accepts(SiteId(2), 3, AuditPhase::Begun) && accepts(SiteId(2), 4, AuditPhase::Refused { status: 403 }));
    }
}
