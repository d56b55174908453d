//! Measures how long searches take in an index that it fills with generated messages.
//! It uses the index directly, without a node.
//! Invariant: the same seed generates the same messages and queries.

use std::time::{Duration, Instant};

use anyhow::Context;
use hdrhistogram::Histogram;
use node_search::{Index, IndexedMessage, ParsedQuery, Progress, Search};
use proto::ids::{SessionId, SiteId};
use proto::peer::search::{SaidBy, SearchPosition};

use crate::generator::TextGenerator;
use crate::results::round;

/// Arguments of the search measurement.
#[derive(Debug, Clone, clap::Args)]
pub struct SearchArgs {
    /// Fill an index with this many messages, in Chinese and English, and measure queries of several kinds.
    #[arg(long, value_name = "MESSAGES")]
    search: Option<u64>,
    /// With `--search`: number of queries of each kind.
    #[arg(long, default_value_t = 500, value_name = "COUNT")]
    search_queries: usize,
}

const SITE: SiteId = SiteId(1);
/// Messages per session.
const SESSION_MESSAGES: u64 = 20;
/// Messages per commit, as on a node under load.
const COMMIT_EVERY: u64 = 20_000;
/// The maximum number of hits per query.
const LIMIT: usize = 20;

const KINDS: [&str; 14] = [
    "Chinese, rare",
    "Chinese, common",
    "Chinese, commonest",
    "Chinese, mixed",
    "Chinese, two",
    "Chinese, phrase",
    "English, rare",
    "English, common",
    "English, commonest",
    "English, mixed",
    "English, two",
    "English, phrase",
    "both languages",
    "no words",
];

impl SearchArgs {
    pub fn is_requested(&self) -> bool {
        self.search.is_some()
    }
}

/// # Errors
/// The index cannot be written or read.
pub fn run(args: &SearchArgs) -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let (index, _) = Index::open(dir.path(), "bench")?;
    let mut generator = TextGenerator::new(0x5eed);
    let messages = args.search.unwrap_or_default();
    fill(&index, &mut generator, messages)?;
    let bytes: u64 =
        std::fs::read_dir(dir.path())?.flatten().filter_map(|file| Some(file.metadata().ok()?.len())).sum();
    println!("{messages} messages: {} MiB of index", bytes >> 20);
    let mut all = Histogram::<u64>::new(3)?;
    for kind in KINDS {
        let (latencies_us, found) = measure(&index, &mut generator, kind, args.search_queries)?;
        print_line(kind, &latencies_us, Some(found as f64 / args.search_queries.max(1) as f64));
        all.add(&latencies_us)?;
    }
    print_line("all", &all, None);
    let reopen_started = Instant::now();
    drop(index);
    Index::open(dir.path(), "bench")?;
    println!("reopened and verified checksums in {:.2} s", reopen_started.elapsed().as_secs_f64());
    Ok(())
}

/// Writes the messages as a node does, in commits of `COMMIT_EVERY`.
fn fill(index: &Index, generator: &mut TextGenerator, messages: u64) -> anyhow::Result<()> {
    let started = Instant::now();
    let mut generation_time = Duration::ZERO;
    let mut writer = index.writer()?;
    for number in 1..=messages {
        let generation_start = Instant::now();
        let text = generator.message();
        generation_time += generation_start.elapsed();
        let session =
            SessionId(u128::from(number / SESSION_MESSAGES).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c834));
        let seq = number % SESSION_MESSAGES + 1;
        let place = SearchPosition { ts_ms: 1_790_000_000_000 + number * 37, session, seq };
        let by = if number.is_multiple_of(2) { SaidBy::Visitor } else { SaidBy::Agent };
        writer.put(
            &IndexedMessage { site: SITE, place, text_seq: seq, by, text: text.into(), email_body: String::new() },
            false,
        )?;
        if number.is_multiple_of(COMMIT_EVERY) || number == messages {
            writer.commit(Progress::Feed { after: number, again: 0 })?;
        }
    }
    let fill_time = started.elapsed().saturating_sub(generation_time);
    writer.finish()?;
    index.reload()?;
    let rate = messages as f64 / fill_time.as_secs_f64().max(f64::EPSILON);
    println!(
        "filled in {:.1} s ({rate:.0} messages/s), merged after {:.1} s",
        fill_time.as_secs_f64(),
        started.elapsed().saturating_sub(generation_time).as_secs_f64()
    );
    Ok(())
}

fn measure(
    index: &Index,
    generator: &mut TextGenerator,
    kind: &str,
    queries: usize,
) -> anyhow::Result<(Histogram<u64>, usize)> {
    let mut latencies_us = Histogram::<u64>::new(3)?;
    let mut found = 0;
    for nth in 0..queries {
        let text = generator.query(kind, nth);
        let started = Instant::now();
        let wanted = ParsedQuery::read(&text).with_context(|| text.clone())?;
        let search = Search {
            site: SITE,
            wanted: wanted.as_ref(),
            by: None,
            from_ms: None,
            to_ms: None,
            after: None,
            sessions: None,
            limit: LIMIT,
        };
        found += index.search(&search)?.len();
        latencies_us.record((started.elapsed().as_micros() as u64).max(1))?;
    }
    Ok((latencies_us, found))
}

fn print_line(kind: &str, latencies_us: &Histogram<u64>, hits: Option<f64>) {
    let ms = |quantile| round(latencies_us.value_at_quantile(quantile) as f64 / 1e3, 2);
    let max = round(latencies_us.max() as f64 / 1e3, 2);
    let hits = hits.map_or_else(String::new, |hits| format!("   {hits:>5.1} of {LIMIT} hits"));
    println!("{kind:<20} p50 {:>7}  p99 {:>7}  max {max:>7} ms{hits}", ms(0.5), ms(0.99));
}
