//! Measures the bytes and the time that a scrub takes for 1 and for 1,000 scattered erasures: `erasure [GIB_OF_ROWS]`.
//! The database is in a temporary directory, and has the options of a node with two cores.

use proto::ids::ReplicaId;
use std::sync::Arc;
use std::time::{Duration, Instant};
use storage::{Engine, Erasure, RocksEngine, RocksOptions, Scrub, ScrubMark, StateTable};
use xxhash_rust::xxh3::xxh3_64;

const REPLICAS: u32 = 8;
/// The kinds of a visitor's rows, and their sizes in bytes.
const KINDS: [(u8, usize); 4] = [(b'D', 100), (b'E', 3_000), (b'P', 500), (b'S', 400)];
const VISITORS_PER_CHECKPOINT: usize = 1_000;
const MIB: f64 = 1_048_576.0;

fn main() {
    let gib: u64 = std::env::args().nth(1).map_or(3, |text| text.parse().expect("a whole number of GiB"));
    let visitor_bytes: usize = KINDS.iter().map(|(_, bytes)| bytes).sum();
    let visitors = (gib.max(1) << 30) / visitor_bytes as u64 / u64::from(REPLICAS);
    let dir = tempfile::tempdir().expect("a directory");
    let engine = RocksEngine::open(dir.path(), RocksOptions::default()).expect("a database");
    let open = |replica| StateTable::open(engine.clone(), ReplicaId(replica)).expect("a table").0;
    let tables: Vec<Arc<StateTable>> = (1..=REPLICAS).map(open).collect();
    let began = Instant::now();
    tables.iter().for_each(|table| fill(table, visitors));
    // This moves the rows to the last level, where most of a large database is.
    let replicas: Vec<Vec<u8>> = (1..=REPLICAS).map(|replica| replica.to_be_bytes().to_vec()).collect();
    engine.scrub(&replicas, &|_| Ok(())).expect("a compaction");
    let deadline = Instant::now() + Duration::from_secs(60);
    while engine.compaction_debt_bytes() > 0 && Instant::now() < deadline {
        std::thread::park_timeout(Duration::from_millis(100));
    }
    let disk_mib = tables.iter().map(|table| table.bytes()).sum::<u64>() as f64 / MIB;
    println!("{gib} GiB of rows take {disk_mib:.0} MiB on the disk (filled in {:.0?})", began.elapsed());
    println!("erasures  urgency      estimated MiB  written MiB  per disk MiB  seconds  GiB in 50 minutes");
    for (numbers, is_late) in [(0..1_u64, false), (1..1_001, false), (1_001..2_001, true)] {
        let count = numbers.end - numbers.start;
        for number in numbers {
            erase(&tables[number as usize % tables.len()], random(number) % visitors);
        }
        let (estimated_mib, written_mib, secs) = scrub(&*engine, is_late);
        let (name, share) = (if is_late { "late" } else { "regular" }, written_mib / disk_mib);
        let capacity_gib = estimated_mib / 1_024.0 / secs * 3_000.0;
        println!(
            "{count:8}  {name:11}  {estimated_mib:13.0}  {written_mib:11.0}  {share:12.2}  {secs:7.1}  {capacity_gib:17.0}"
        );
    }
}

fn fill(table: &StateTable, visitors: u64) {
    for (kind, bytes) in KINDS {
        for first in (0..visitors).step_by(VISITORS_PER_CHECKPOINT) {
            let rows = (first..visitors).take(VISITORS_PER_CHECKPOINT).map(|visitor| {
                let value = text((visitor << 8) | u64::from(kind), bytes);
                (key(kind, visitor), Some(value))
            });
            table.checkpoint(rows.collect(), Vec::new()).expect("a checkpoint");
        }
    }
}

fn erase(table: &StateTable, visitor: u64) {
    let keys: Vec<Vec<u8>> = KINDS.iter().map(|(kind, _)| key(*kind, visitor)).collect();
    let rows = keys.iter().map(|key| (key.clone(), None)).collect();
    table.checkpoint_erasing(rows, Vec::new(), &[(Erasure::default(), keys)]).expect("an erasure");
}

/// Scrubs all marks. Returns the estimated MiB, the written MiB and the seconds.
fn scrub(engine: &dyn Engine, is_late: bool) -> (f64, f64, f64) {
    engine.hurry_compactions(is_late).expect("the options");
    let marks = ScrubMark::list(engine).expect("the marks");
    let estimate = ScrubMark::estimate_bytes(engine, &marks).expect("an estimate");
    let scrub = Scrub::begin(engine, marks).expect("a scrub").expect("the logs are empty");
    let (written_before, began) = (written_bytes(), Instant::now());
    scrub.run(engine, &|_| Ok(())).expect("the rewrite");
    (estimate as f64 / MIB, (written_bytes() - written_before) as f64 / MIB, began.elapsed().as_secs_f64())
}

/// The bytes that all threads of this process have written so far.
fn written_bytes() -> u64 {
    let counters = std::fs::read_to_string("/proc/self/io").expect("the I/O counters of Linux");
    counters.lines().find_map(|line| line.strip_prefix("wchar: ")?.parse().ok()).expect("the counter wchar")
}

fn key(kind: u8, visitor: u64) -> Vec<u8> {
    std::iter::once(kind).chain(visitor.to_be_bytes()).collect()
}

/// Words from a small vocabulary, which compress to about half, like conversations.
fn text(seed: u64, bytes: usize) -> Vec<u8> {
    let (mut text, mut state) = (Vec::with_capacity(bytes + 8), seed);
    while text.len() < bytes {
        state = random(state);
        let word = random(state % 1_000).to_be_bytes().map(|byte| b'a' + byte % 26);
        text.extend_from_slice(&word[..5]);
        text.push(b' ');
    }
    text
}

fn random(seed: u64) -> u64 {
    xxh3_64(&seed.to_be_bytes())
}
