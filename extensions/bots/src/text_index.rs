//! Finds similar texts by the cosine of their TF-IDF vectors. It is used where the classifier does not apply:
//! duplicates and review questions have no entry yet.

use std::collections::{BTreeMap, HashMap};
use xxhash_rust::xxh3::xxh3_64;

/// Review questions that are at least this similar form a group.
const GROUP_SIMILARITY_MIN: f32 = 0.45;
/// Words are cut to this many letters, so that most inflections match.
const STEM_CHARS: usize = 6;

/// An inverted index over words, Han characters and pairs of Han characters.
#[derive(Default)]
pub struct TextIndex {
    /// For each term: the texts that contain it, with its weight there.
    postings: HashMap<u64, Vec<(u32, f32)>>,
    texts: usize,
}

impl TextIndex {
    pub fn new<T: AsRef<str>>(texts: impl IntoIterator<Item = T>) -> TextIndex {
        let mut index = TextIndex::default();
        for (number, text) in (0..).zip(texts) {
            terms(text.as_ref())
                .for_each(|(term, weight)| index.postings.entry(term).or_default().push((number, weight)));
            index.texts += 1;
        }
        let mut lengths = vec![0.0_f32; index.texts];
        for postings in index.postings.values_mut() {
            let idf = idf(index.texts, postings.len());
            for (number, weight) in postings {
                *weight *= idf;
                lengths[*number as usize] += *weight * *weight;
            }
        }
        index.postings.values_mut().flatten().for_each(|(number, weight)| *weight /= lengths[*number as usize].sqrt());
        index
    }

    /// The texts that share a term with `text`: their positions and similarities from 0 to 1, the most similar first.
    pub fn search(&self, text: &str, limit: usize) -> Vec<(usize, f32)> {
        let (mut scores, mut length) = (vec![0.0_f32; self.texts], 0.0);
        for (term, weight) in terms(text) {
            let postings = self.postings.get(&term).map_or(&[][..], Vec::as_slice);
            let weight = weight * idf(self.texts, postings.len());
            length += weight * weight;
            postings.iter().for_each(|(number, other)| scores[*number as usize] += weight * other);
        }
        let found = scores.into_iter().enumerate().filter(|(_, score)| *score > 0.0);
        let mut found: Vec<(usize, f32)> = found.map(|(number, score)| (number, score / length.sqrt())).collect();
        let order = |one: &(usize, f32), other: &(usize, f32)| other.1.total_cmp(&one.1).then(one.0.cmp(&other.0));
        if found.len() > limit {
            found.select_nth_unstable_by(limit, order);
            found.truncate(limit);
        }
        found.sort_unstable_by(order);
        found
    }
}

/// Groups similar texts. Returns their positions, the largest group first.
pub fn group_similar(texts: &[&str]) -> Vec<Vec<usize>> {
    let (index, mut is_grouped, mut groups) = (TextIndex::new(texts), vec![false; texts.len()], Vec::new());
    for (first, text) in texts.iter().enumerate() {
        let similar = index.search(text, texts.len()).into_iter().filter(|(_, score)| *score >= GROUP_SIMILARITY_MIN);
        if !is_grouped[first] {
            let members = std::iter::once(first).chain(similar.map(|(number, _)| number));
            groups
                .push(members.filter(|number| !std::mem::replace(&mut is_grouped[*number], true)).collect::<Vec<_>>());
        }
    }
    groups.sort_by_key(|group| std::cmp::Reverse(group.len()));
    groups
}

fn idf(texts: usize, containing: usize) -> f32 {
    1.0 + ((1 + texts) as f32 / (1 + containing) as f32).ln()
}

/// The hashes of a text's terms, each with the logarithm of its count.
fn terms(text: &str) -> impl Iterator<Item = (u64, f32)> + use<> {
    let is_han = |c: &char| ('\u{3400}'..='\u{9fff}').contains(c);
    let mut counts = BTreeMap::<u64, f32>::new();
    let mut add = |term: &[char]| *counts.entry(xxh3_64(String::from_iter(term).as_bytes())).or_default() += 1.0;
    let chars: Vec<char> = matcher::normalize(text).chars().collect();
    for run in chars.split(|c| !c.is_alphanumeric()).flat_map(|word| word.chunk_by(|a, b| is_han(a) == is_han(b))) {
        if is_han(&run[0]) {
            run.windows(1).chain(run.windows(2)).for_each(&mut add);
        } else {
            add(&run[..run.len().min(STEM_CHARS)]);
        }
    }
    counts.into_iter().map(|(term, count)| (term, 1.0 + count.ln()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn search_finds_english_and_chinese_passages() {
        let index = TextIndex::new(["Returns are free for 30 days.", "We ship to Norway.", "发票在发货后开具"]);
        let best = |text: &str| index.search(text, 1).first().map(|(number, _)| *number);
        assert_eq!((best("How do I return it?"), best("怎么开发票"), best("zzz")), (Some(0), Some(2), None));
        assert!((index.search("we SHIP to Norway", 3)[0].1 - 1.0).abs() < 1e-5);
    }

    #[test]
    fn similar_questions_are_grouped_and_each_is_in_one_group() {
        let texts = ["Is there a student discount?", "Do you offer gift wrapping?", "do you do gift wrapping", "???"];
        assert_eq!(group_similar(&texts), [vec![1, 2], vec![0], vec![3]]);
    }
}
