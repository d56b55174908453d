//! Removes customers' data from the audit entries of earlier releases. Runs once, at finalization.
//! Invariant: a redacted entry keeps its stored hash. The same command appends a record with the hash of its new
//! content, so the chain still covers every byte.

use crate::apply::Shard;
use crate::outcome::ApplyError;
use crate::site::audit::hash_of;
use crate::state::keys;
use crate::state::kinds::Kind;
use crate::state::rows::{self, AuditChainRow, AuditRow, Rows};
use proto::ids::SiteId;
use proto::log::command::Mail;
use proto::model::audit::{AuditAction, AuditPage, AuditPhase, REDACTION_ROUTE, TRANSCRIPT_ROUTE};
use std::collections::BTreeSet;

/// The first version with `Mail::RedactAudit`.
const REDACTED_SINCE: u16 = 5;
/// The number of entries that one command reads.
pub(crate) const ENTRIES_PER_SCAN: usize = 256;

impl Shard {
    /// Starts a scan of each chain if the shard is about to reach version 5.
    pub(crate) fn begin_audit_redaction(&mut self, rows: &dyn Rows, version: u16) -> Result<(), ApplyError> {
        if self.work.version >= REDACTED_SINCE || version < REDACTED_SINCE {
            return Ok(());
        }
        let cached = self.chains.range(SiteId(0)).filter(|(_, chain)| chain.head.seq > 0);
        let mut sites: BTreeSet<SiteId> = cached.map(|(site, _)| *site).collect();
        rows::each(rows, "audit chain", &[Kind::AuditChain as u8], usize::MAX, |key, chain: AuditChainRow| {
            sites.extend(keys::last_u32(key).filter(|_| chain.head.seq > 0).map(SiteId));
            Ok(())
        })?;
        for site in sites {
            self.work.mail(Mail::RedactAudit { site, after: 0 });
        }
        Ok(())
    }

    /// Applies `Mail::RedactAudit`.
    pub(crate) fn redact_audit(&mut self, rows: &dyn Rows, site: SiteId, after: u64) -> Result<(), ApplyError> {
        // The page begins one entry early, for the previous hash.
        let AuditPage { lines, head, cut } =
            self.audit(rows, site, after.saturating_sub(1), ENTRIES_PER_SCAN, usize::MAX)?;
        let mut previous = cut;
        for mut line in lines {
            let before = previous.hash;
            (previous.seq, previous.hash) = (line.entry.seq, line.hash);
            let Some(target) = redacted_target(&line.entry.act) else { continue };
            line.entry.act.target = target;
            let hash = hash_of(&before, site, &line.entry);
            self.audits.put((site, previous.seq), self.work.tick, Some(AuditRow { line }));
            self.work.erased.add_audit(site);
            let id = hash.iter().take(16).fold(0, |id: u128, byte| (id << 8) | u128::from(*byte));
            let target = format!("redacted {}:{}", previous.seq, hex::encode(hash));
            self.audit_upgrade(rows, site, id, REDACTION_ROUTE, target)?;
        }
        if previous.seq < head.seq {
            self.work.mail(Mail::RedactAudit { site, after: previous.seq });
        }
        Ok(())
    }

    /// Appends an entry about the work of a finalization.
    pub(crate) fn audit_upgrade(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        id: u128,
        route: &str,
        target: String,
    ) -> Result<(), ApplyError> {
        let act = AuditAction {
            act: id,
            phase: AuditPhase::Single { status: 200 },
            who: "upgrade".into(),
            role: String::new(),
            address: String::new(),
            node: String::new(),
            method: String::new(),
            route: route.into(),
            target,
            body: None,
        };
        self.audit_act(rows, site, act, self.work.clock_ms).map(drop)
    }
}

/// The target as this release logs it, if that differs: without a denied request's query, and with a masked recipient.
fn redacted_target(act: &AuditAction) -> Option<String> {
    let target = match act.phase {
        AuditPhase::Refused { .. } => act.target.split_once('?')?.0.to_owned(),
        AuditPhase::Single { .. } if act.route == TRANSCRIPT_ROUTE => {
            let (path, address) = act.target.split_once(" to ")?;
            let (user, domain) = address.rsplit_once('@')?;
            format!("{path} to {user:.1}***@{domain}")
        }
        AuditPhase::Begun | AuditPhase::Done { .. } | AuditPhase::Single { .. } => return None,
    };
    (target != act.target).then_some(target)
}
