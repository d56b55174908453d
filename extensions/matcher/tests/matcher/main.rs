//! Tests of the matcher's public API. The shop in `shop/` is made up, and its questions are model-labeled.

mod commands;
mod encoder;
mod files;
mod ranking;
mod suggestions;

use std::sync::atomic::{AtomicUsize, Ordering};

use matcher::{Class, Embedder, Error};

fn class(name: &str, phrasings: &[&str]) -> Class {
    Class { name: name.to_owned(), phrasings: phrasings.iter().map(|&text| text.to_owned()).collect() }
}

fn rows(csv: &str) -> Vec<csv::StringRecord> {
    csv::Reader::from_reader(csv.as_bytes()).into_records().map(|row| row.expect("the fixture is valid CSV")).collect()
}

fn shop() -> Vec<Class> {
    let rows = rows(include_str!("shop/train.csv"));
    let entries = rows.chunk_by(|a, b| a[0] == b[0]);
    entries.map(|rows| class(&rows[0][0], &rows.iter().map(|row| &row[1]).collect::<Vec<_>>())).collect()
}

/// Returns labels and texts. The kinds are `close` and `far` paraphrases, `chat`, `noise` and unanswered `shop` questions.
fn shop_questions(kinds: &[&str]) -> Vec<(String, String)> {
    let rows = rows(include_str!("shop/test.csv"));
    rows.iter().filter(|row| kinds.contains(&&row[0])).map(|row| (row[1].to_owned(), row[2].to_owned())).collect()
}

/// Gives texts about the same topic the same vector, and all others a random one.
struct FakeEncoder {
    hash: &'static str,
    calls: AtomicUsize,
    should_fail: bool,
}

impl FakeEncoder {
    fn new(hash: &'static str) -> Self {
        Self { hash, calls: AtomicUsize::new(0), should_fail: false }
    }

    fn take_calls(&self) -> usize {
        self.calls.swap(0, Ordering::Relaxed)
    }
}

impl Embedder for FakeEncoder {
    fn hash(&self) -> &str {
        self.hash
    }

    fn encode(&self, text: &str) -> Result<Vec<f32>, Error> {
        self.calls.fetch_add(1, Ordering::Relaxed);
        if self.should_fail {
            return Err(Error::Encoder("out of memory".to_owned()));
        }
        let topic = if text.contains("warranty") || text.contains("保修") { "warranty" } else { text };
        let mut random = fastrand::Rng::with_seed(xxhash_rust::xxh3::xxh3_64(topic.as_bytes()));
        Ok((0..100).map(|_| if random.bool() { 0.1 } else { -0.1 }).collect())
    }
}
