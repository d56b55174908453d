//! Checks an audit chain entry by entry, using only what the entries contain.
//! Invariant: no stored hash is trusted. Each is recomputed from the entry's fields, as docs/operate/audit.md
//! describes.

use chat::audit_hash;
use proto::model::audit::AuditLine;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use utoipa::ToSchema;

/// An audit log entry, with all the fields that its hash covers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EntryView {
    /// The number of the entry in its chain: 1, 2, 3, ..., without gaps.
    pub seq: u64,
    /// Milliseconds since 1970. Never earlier than the previous entry.
    pub ts_ms: u64,
    /// The action's ID, which is shared by all entries for that action.
    #[schema(example = "4f1c2b7a90de4c31a5b6c7d8e9f00112")]
    pub act: String,
    /// `begun`: the action is about to run. `done`: the action finished. `refused`: the caller lacked permission. `told`: the action was logged in a
    /// single entry, e.g. a login.
    #[schema(example = "begun")]
    pub phase: String,
    /// In a `done` entry, the `seq` of its `begun` entry; otherwise 0.
    pub begun: u64,
    /// The HTTP status of the response. 0 in a `begun` entry.
    pub status: u16,
    #[schema(example = "agent:a17")]
    pub who: String,
    pub role: String,
    /// The IP address from which the request came.
    pub address: String,
    /// The node that received the request.
    #[schema(example = "n2")]
    pub node: String,
    pub method: String,
    #[schema(example = "/v1/teams/{team}")]
    pub route: String,
    /// The path and query of the request. In a `done` entry, a space and the changed fields can follow, as JSON:
    /// `{"retention_days":[0,90]}`.
    #[schema(example = "/v1/teams/t2")]
    pub target: String,
    /// SHA-256 of the request body. Empty if there was no body or if it contained a password.
    pub body_sha256: String,
    /// SHA-256 of the previous entry's hash and all fields above.
    pub hash: String,
}

impl From<AuditLine> for EntryView {
    fn from(AuditLine { entry, hash }: AuditLine) -> EntryView {
        let (seq, ts_ms, act) = (entry.seq, entry.ts_ms, entry.act);
        EntryView {
            seq,
            ts_ms,
            act: format!("{:032x}", act.act),
            phase: act.phase.name().to_owned(),
            begun: act.phase.begun(),
            status: act.phase.status(),
            who: act.who,
            role: act.role,
            address: act.address,
            node: act.node,
            method: act.method,
            route: act.route,
            target: act.target,
            body_sha256: act.body.map_or_else(String::new, hex::encode),
            hash: hex::encode(hash),
        }
    }
}

/// A position in a chain, with the hash of the entry there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PointView {
    pub seq: u64,
    pub hash: String,
}

impl PointView {
    /// The position before the first entry.
    pub fn origin() -> PointView {
        PointView { seq: 0, hash: "0".repeat(64) }
    }
}

impl fmt::Display for PointView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.seq, self.hash)
    }
}

impl FromStr for PointView {
    type Err = &'static str;
    fn from_str(text: &str) -> Result<PointView, &'static str> {
        let invalid = "a head must be SEQ:HASH, as printed by verify";
        let (seq, hash) = text.trim().split_once(':').ok_or(invalid)?;
        let seq = seq.parse().map_err(|_| invalid)?;
        let is_hash = hash.len() == 64 && hash.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        if is_hash { Ok(PointView { seq, hash: hash.to_owned() }) } else { Err(invalid) }
    }
}

/// Where a chain is broken, and why.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("broken at {seq}: {reason}")]
pub struct ChainBreak {
    pub seq: u64,
    pub reason: String,
}

impl EntryView {
    /// Computes the entry's hash from its contents and the previous hash.
    pub fn hash_after(&self, before: &str, chain: &str) -> String {
        let numbers = [self.seq.to_string(), self.ts_ms.to_string(), self.begun.to_string(), self.status.to_string()];
        let [seq, ts_ms, begun, status] = &numbers;
        let texts = [
            chain,
            seq,
            ts_ms,
            &self.act,
            &self.phase,
            begun,
            status,
            &self.who,
            &self.role,
            &self.address,
            &self.node,
            &self.method,
            &self.route,
            &self.target,
            &self.body_sha256,
        ];
        hex::encode(audit_hash(before, texts))
    }
}

/// Verifies the entries of a chain in order.
pub struct Verifier {
    chain: String,
    at: PointView,
    ts_ms: u64,
    /// A head of the chain that was saved elsewhere earlier. The chain must contain it.
    saved: Option<PointView>,
    found: bool,
}

impl Verifier {
    /// Starts after the entry `start`. `saved` is a head of the chain that was saved earlier.
    /// # Errors
    /// The starting point is not valid, or is later than the saved head.
    pub fn new(chain: &str, start: PointView, saved: Option<PointView>) -> Result<Verifier, ChainBreak> {
        if start.seq == 0 && start != PointView::origin() {
            return Err(ChainBreak { seq: 0, reason: "a chain must start with an all-zero hash".into() });
        }
        if let Some(saved) = saved.as_ref().filter(|saved| saved.seq < start.seq) {
            let reason = format!("the saved head is entry {}, but the log starts at {}", saved.seq, start.seq + 1);
            return Err(ChainBreak { seq: start.seq, reason });
        }
        let mut verifier = Verifier { chain: chain.to_owned(), at: start, ts_ms: 0, saved, found: false };
        verifier.check_saved_head()?;
        Ok(verifier)
    }

    /// The position up to which the chain is correct.
    pub fn at(&self) -> &PointView {
        &self.at
    }

    fn check_saved_head(&mut self) -> Result<(), ChainBreak> {
        match &self.saved {
            Some(saved) if saved.seq == self.at.seq => {
                self.found = saved.hash == self.at.hash;
                let reason = "the log was rewritten: this entry does not match the saved head";
                if self.found { Ok(()) } else { Err(self.broken(self.at.seq, reason)) }
            }
            _ => Ok(()),
        }
    }

    fn broken(&self, seq: u64, reason: impl Into<String>) -> ChainBreak {
        ChainBreak { seq, reason: reason.into() }
    }

    /// Checks the next entry.
    /// # Errors
    /// The entry does not follow from the previous one.
    pub fn next(&mut self, entry: &EntryView) -> Result<(), ChainBreak> {
        let seq = self.at.seq + 1;
        if entry.seq != seq {
            return Err(self.broken(seq, format!("found entry {} instead", entry.seq)));
        }
        if entry.hash_after(&self.at.hash, &self.chain) != entry.hash {
            return Err(self.broken(seq, "its hash does not match its contents and the previous hash"));
        }
        if entry.ts_ms < self.ts_ms {
            return Err(self.broken(seq, "its timestamp is earlier than the previous entry's"));
        }
        if (entry.phase == "done") != (entry.begun != 0) || entry.begun >= seq {
            return Err(self.broken(seq, "it has an invalid reference to a `begun` entry"));
        }
        self.ts_ms = entry.ts_ms;
        self.at = PointView { seq, hash: entry.hash.clone() };
        self.check_saved_head()
    }

    /// Ends the check. `head`: the last position according to the log.
    /// # Errors
    /// Entries are missing at the end.
    pub fn end(self, head: &PointView) -> Result<PointView, ChainBreak> {
        if self.at != *head {
            return Err(
                self.broken(self.at.seq + 1, format!("the entry is missing; the log claims to end at {}", head.seq))
            );
        }
        match &self.saved {
            Some(saved) if !self.found => {
                Err(self
                    .broken(self.at.seq + 1, format!("the entry is missing; the saved head is entry {}", saved.seq)))
            }
            _ => Ok(self.at),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHAIN: &str = "site3";

    fn entry(seq: u64) -> EntryView {
        let (phase, begun, status) = if seq.is_multiple_of(2) { ("done", seq - 1, 200) } else { ("begun", 0, 0) };
        EntryView {
            seq,
            ts_ms: 1_763_700_000_000 + seq / 3,
            act: format!("{:032x}", seq.div_ceil(2)),
            phase: phase.into(),
            begun,
            status,
            who: "agent:a17".into(),
            role: "owner".into(),
            address: "192.0.2.7".into(),
            node: "n2".into(),
            method: "PUT".into(),
            route: "/v1/teams/{team}".into(),
            target: format!("/v1/teams/t{seq}"),
            body_sha256: "ab".repeat(32),
            hash: String::new(),
        }
    }

    /// Numbers the entries from 1 and gives them valid hashes.
    fn chained(mut entries: Vec<EntryView>) -> Vec<EntryView> {
        let mut before = PointView::origin().hash;
        for (at, entry) in entries.iter_mut().enumerate() {
            entry.seq = at as u64 + 1;
            entry.hash = entry.hash_after(&before, CHAIN);
            before.clone_from(&entry.hash);
        }
        entries
    }

    fn good(len: u64) -> Vec<EntryView> {
        chained((1..=len).map(entry).collect())
    }

    fn head_of(entries: &[EntryView]) -> PointView {
        entries.last().map_or_else(PointView::origin, |last| PointView { seq: last.seq, hash: last.hash.clone() })
    }

    fn checked(entries: &[EntryView], head: &PointView, saved: Option<&PointView>) -> Result<PointView, ChainBreak> {
        let mut verifier = Verifier::new(CHAIN, PointView::origin(), saved.cloned())?;
        entries.iter().try_for_each(|entry| verifier.next(entry))?;
        verifier.end(head)
    }

    fn broken_at(entries: &[EntryView]) -> Option<u64> {
        checked(entries, &head_of(entries), None).err().map(|broken| broken.seq)
    }

    #[test]
    fn intact_chain_verifies_against_every_earlier_head() {
        let all = good(40);
        let head = head_of(&all);
        assert_eq!(checked(&all, &head, None), Ok(head.clone()));
        assert_eq!(checked(&[], &PointView::origin(), None), Ok(PointView::origin()));
        for len in 0..=all.len() {
            let saved = head_of(&all[..len]);
            assert_eq!(checked(&all, &head, Some(&saved)), Ok(head.clone()));
            assert_eq!(saved.to_string().parse(), Ok(saved));
        }
    }

    #[test]
    fn change_to_any_field_is_detected_at_its_entry() {
        type Change = fn(&mut EntryView);
        let changes: [Change; 15] = [
            |entry| entry.seq += 1,
            |entry| entry.ts_ms += 1,
            |entry| entry.act = "0".repeat(32),
            |entry| entry.phase = "refused".into(),
            |entry| entry.begun += 1,
            |entry| entry.status += 1,
            |entry| entry.who = "agent:a18".into(),
            |entry| entry.role.clear(),
            |entry| entry.address.push('1'),
            |entry| entry.node = "n3".into(),
            |entry| entry.method = "DELETE".into(),
            |entry| entry.route.push('/'),
            |entry| entry.target.push('9'),
            |entry| entry.body_sha256.clear(),
            |entry| entry.hash = "0".repeat(64),
        ];
        for (at, change) in changes.iter().enumerate() {
            let mut all = good(20);
            change(&mut all[11]);
            assert_eq!(broken_at(&all), Some(12), "change {at}");
        }
        let all = good(3);
        let mut other = Verifier::new("site4", PointView::origin(), None).unwrap();
        assert!(other.next(&all[0]).is_err(), "a chain cannot pass for another one");
        // Moving characters from one text to the next changes the hash.
        let mut moved = good(3);
        (moved[0].who, moved[0].role) = ("agent:a17o".into(), "wner".into());
        assert_eq!(broken_at(&moved), Some(1));
    }

    #[test]
    fn removed_swapped_and_inserted_entries_are_detected() {
        let mut removed = good(20);
        removed.remove(7);
        assert_eq!(broken_at(&removed), Some(8));
        // The gap is also detected if the later entries are renumbered.
        removed.iter_mut().enumerate().for_each(|(at, entry)| entry.seq = at as u64 + 1);
        assert_eq!(broken_at(&removed), Some(8));
        let mut swapped = good(20);
        swapped.swap(7, 8);
        assert_eq!(broken_at(&swapped), Some(8));
        let (seven, eight) = (swapped[7].seq, swapped[8].seq);
        (swapped[7].seq, swapped[8].seq) = (eight, seven);
        assert_eq!(broken_at(&swapped), Some(8));
        let mut inserted = good(20);
        let mut new = inserted[4].clone();
        new.target = "/v1/teams/t99".into();
        new.hash = new.hash_after(&inserted[3].hash, CHAIN);
        inserted.insert(4, new);
        inserted.iter_mut().enumerate().for_each(|(at, entry)| entry.seq = at as u64 + 1);
        assert_eq!(broken_at(&inserted), Some(6), "its own hash is valid, but the next one is not");
    }

    #[test]
    fn saved_head_detects_a_truncated_or_rewritten_chain() {
        let all = good(20);
        let saved = head_of(&all[..18]);
        let short = &all[..15];
        assert_eq!(checked(short, &head_of(&all), None).unwrap_err().seq, 16, "the log reports its own head");
        assert!(checked(short, &head_of(short), None).is_ok(), "undetectable without a saved head");
        assert_eq!(checked(short, &head_of(short), Some(&saved)).unwrap_err().seq, 16);
        let mut rewritten = all.clone();
        rewritten[2].who = "agent:a1".into();
        let rewritten = chained(rewritten);
        assert!(checked(&rewritten, &head_of(&rewritten), None).is_ok(), "undetectable without a saved head");
        assert_eq!(checked(&rewritten, &head_of(&rewritten), Some(&saved)).unwrap_err().seq, 18);
    }

    #[test]
    fn truncated_chain_verifies_from_its_first_entry() {
        let all = good(20);
        let from = |start: usize, saved: Option<PointView>| {
            let mut verifier = Verifier::new(CHAIN, head_of(&all[..start]), saved)?;
            all[start..].iter().try_for_each(|entry| verifier.next(entry))?;
            verifier.end(&head_of(&all))
        };
        assert!(from(10, None).is_ok());
        assert!(from(10, Some(head_of(&all[..10]))).is_ok(), "the saved head is the starting point");
        assert_eq!(
            from(10, Some(head_of(&all[..9]))).unwrap_err().seq,
            10,
            "the saved head precedes the starting point"
        );
        let invalid_start = PointView { seq: 0, hash: "1".repeat(64) };
        assert!(Verifier::new(CHAIN, invalid_start, None).is_err());
    }

    #[test]
    fn bad_timestamps_and_references_are_detected_despite_valid_hashes() {
        let mut late = good(20);
        late[9].ts_ms -= 1_000;
        assert_eq!(broken_at(&chained(late)), Some(10));
        let mut ends = good(20);
        ends[9].begun = 10;
        assert_eq!(broken_at(&chained(ends)), Some(10));
    }

    #[test]
    fn malformed_head_is_refused() {
        for wrong in ["", "7", "7:", "x:00", &format!("7:{}", "A".repeat(64)), &format!("7:{}", "a".repeat(63))] {
            assert!(wrong.parse::<PointView>().is_err(), "{wrong}");
        }
    }
}
