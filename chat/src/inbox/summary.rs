//! Summarizes consecutive index rows, so that a filter reads only those that can match. It is a Bloom filter for each
//! of 64 runs of rows, stored so that one word answers for all runs.
//! Invariant: a run with a matching row is always a candidate.

use super::InboxFilter;
use crate::state::keys::DatedKey;
use crate::state::rows::InboxRow;
use crate::text::{caseless, folded_without_separators};
use proto::ids::{AgentId, TeamId};
use proto::model::desk::Channel;
use std::ops::Range;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

const RUNS: usize = u64::BITS as usize;
/// This sets about a fifth of the bits, so each hash rules out four of five runs.
const BITS_PER_HASH: usize = 4;
/// A text has a hash for each substring of these lengths in bytes. A Chinese character has three. The longest tell
/// apart names that consist of the same syllables.
const GRAM_BYTES: [usize; 3] = [6, 4, 3];
/// A field has only one value, so it needs several hashes to rule out as many runs as a name does.
const HASHES_PER_FIELD: u64 = 6;
/// This many hashes usually rule out all runs. Each word is a cache miss, and without a check between them the
/// processor waits for all of them at once.
const HASHES_PER_CHECK: usize = 4;

/// What a row contains, or what a filter requires.
#[derive(Default)]
pub(super) struct Hashes(Vec<u32>);

impl Hashes {
    pub(super) fn of_filter(filter: &InboxFilter) -> Hashes {
        let mut hashes = Hashes::default();
        filter.search_terms.iter().for_each(|term| hashes.add_text(term));
        hashes.add_fields(filter.label.as_slice(), filter.agent, filter.team, filter.channel);
        hashes
    }

    fn of_rows(rows: &[(DatedKey, InboxRow)]) -> Hashes {
        let mut hashes = Hashes::default();
        for (_, row) in rows {
            hashes.add_text(&row.search_text);
            hashes.add_fields(&row.labels, row.agent, row.team, Some(row.channel));
        }
        hashes.0.sort_unstable();
        hashes.0.dedup();
        hashes
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn add_text(&mut self, text: &str) {
        let text = folded_without_separators(text);
        for length in GRAM_BYTES {
            self.0.extend(text.as_bytes().windows(length).map(|gram| xxh3_64(gram) as u32));
        }
    }

    fn add_fields(
        &mut self,
        labels: &[String],
        agent: Option<AgentId>,
        team: Option<TeamId>,
        channel: Option<Channel>,
    ) {
        let labels = labels.iter().map(|label| format!("label {}", String::from_iter(caseless(label))));
        let agent = agent.map(|agent| format!("agent {agent}"));
        let team = team.map(|team| format!("team {}", team.0));
        let channel = channel.map(|channel| format!("channel {channel:?}"));
        for field in labels.chain(agent).chain(team).chain(channel) {
            self.0.extend((1..=HASHES_PER_FIELD).map(|seed| xxh3_64_with_seed(field.as_bytes(), seed) as u32));
        }
    }
}

pub(super) struct Summary {
    /// The keys that it covers. It has every row among them.
    pub range: Range<DatedKey>,
    /// The first key of each run.
    runs: Vec<DatedKey>,
    /// Bit `n` of a word is set if run `n` has a hash that selects the word.
    words: Vec<u64>,
}

impl Summary {
    pub(super) fn new(range: Range<DatedKey>, rows: &[(DatedKey, InboxRow)]) -> Summary {
        let runs = rows.chunks(rows.len().div_ceil(RUNS).max(1));
        let hashes: Vec<Hashes> = runs.clone().map(Hashes::of_rows).collect();
        let mean = hashes.iter().map(|run| run.0.len()).sum::<usize>() / hashes.len().max(1);
        let mut words = vec![0; mean * BITS_PER_HASH + 1];
        for (bit, run) in hashes.iter().enumerate() {
            for hash in &run.0 {
                let at = word_of(*hash, words.len());
                words[at] |= 1 << bit;
            }
        }
        Summary { range, runs: runs.map(|run| run[0].0).collect(), words }
    }

    /// Has a bit for each run whose rows may have all these hashes.
    pub(super) fn candidate_runs(&self, wanted: &Hashes) -> u64 {
        let narrow = |bits: u64, hash: &u32| bits & self.words[word_of(*hash, self.words.len())];
        let mut groups = wanted.0.chunks(HASHES_PER_CHECK);
        groups
            .try_fold(u64::MAX, |bits, group| Some(group.iter().fold(bits, narrow)).filter(|bits| *bits != 0))
            .unwrap_or(0)
    }

    /// The ranges of keys whose rows may have all these hashes, in order.
    pub(super) fn candidates(&self, wanted: &Hashes) -> Vec<Range<DatedKey>> {
        let bits = self.candidate_runs(wanted);
        let mut ranges: Vec<Range<DatedKey>> = Vec::new();
        for (run, start) in self.runs.iter().enumerate().filter(|(run, _)| bits >> run & 1 == 1) {
            let end = self.runs.get(run + 1).copied().unwrap_or(self.range.end);
            match ranges.last_mut() {
                Some(last) if last.end == *start => last.end = end,
                _ => ranges.push(*start..end),
            }
        }
        ranges
    }

    pub(super) fn bytes(&self) -> usize {
        size_of::<Summary>() + size_of_val(&*self.runs) + size_of_val(&*self.words)
    }
}

/// Maps a hash to an index below `words` without a division.
fn word_of(hash: u32, words: usize) -> usize {
    ((u64::from(hash) * words as u64) >> u32::BITS) as usize
}
