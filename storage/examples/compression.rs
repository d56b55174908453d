//! Measures how well conversations compress: `compression DIR`. See docs/MEASUREMENTS.md.
//! `scripts/archive-corpus.py` creates DIR. The file `DIR/dictionary` is trained by zstd on `DIR/samples`, which this
//! program writes.

use proto::codec;
use proto::ids::AgentId;
use proto::log::command::{Event, EventBody, Party};
use rocksdb::{BlockBasedOptions, DB, DBCompressionType, Options};
use std::path::Path;

/// Events per row, as in the blocks that `chat` writes.
const BLOCK_EVENTS: usize = 16;
/// The block size of the state family, in which rows are compressed.
const BLOCK_BYTES: usize = 8 << 10;
/// The size of a dictionary's sample, as in `storage/src/compression.rs`.
const SAMPLE_FACTOR: i32 = 16;
/// The zstd level for conversations that are compressed individually.
const LEVEL: i32 = 9;

type Conversation = Vec<(bool, String)>;

fn main() {
    let dir = std::env::args().nth(1).expect("the directory of the corpus");
    let dir = Path::new(&dir);
    let samples = dir.join("samples");
    std::fs::create_dir_all(&samples).expect("samples");
    for (number, conversation) in read(&dir.join("train.jsonl")).iter().enumerate() {
        let bytes = codec::encode_bare(&events(conversation, number as u64));
        std::fs::write(samples.join(format!("{number}")), bytes).expect("a sample");
    }
    for name in ["zh", "en", "en-other"] {
        let conversations: Vec<Vec<Event>> = read(&dir.join(format!("{name}.jsonl")))
            .iter()
            .zip(50_000..)
            .map(|(conversation, n)| events(conversation, n))
            .collect();
        report(name, dir, &conversations);
    }
}

fn report(name: &str, dir: &Path, conversations: &[Vec<Event>]) {
    let plain: usize = conversations.iter().map(|conversation| codec::encode_bare(conversation).len()).sum();
    println!(
        "{name}: {} conversations, {} events, {plain} bytes",
        conversations.len(),
        conversations.iter().map(Vec::len).sum::<usize>()
    );
    let print_row =
        |label: &str, bytes: usize| println!("  {label:<44} {bytes:>9}  {:>5.2}", plain as f64 / bytes as f64);
    for (label, kind, dict) in [
        ("RocksDB, no compression", DBCompressionType::None, 0),
        ("RocksDB, lz4", DBCompressionType::Lz4, 0),
        ("RocksDB, zstd", DBCompressionType::Zstd, 0),
        ("RocksDB, zstd, 16 KiB dictionary a file", DBCompressionType::Zstd, 16 << 10),
        ("RocksDB, zstd, 64 KiB dictionary a file", DBCompressionType::Zstd, 64 << 10),
    ] {
        print_row(label, rocksdb_bytes(conversations, kind, 3, dict, BLOCK_BYTES));
    }
    print_row("RocksDB, zstd, level 1", rocksdb_bytes(conversations, DBCompressionType::Zstd, 1, 0, BLOCK_BYTES));
    print_row(
        "RocksDB, zstd, 64 KiB, blocks of 32 KiB",
        rocksdb_bytes(conversations, DBCompressionType::Zstd, 3, 64 << 10, 32 << 10),
    );
    print_row("zstd, each conversation alone", compressed_bytes(conversations, &[]));
    let dictionary = std::fs::read(dir.join("dictionary")).unwrap_or_default();
    if !dictionary.is_empty() {
        print_row("zstd, each alone, trained dictionary", compressed_bytes(conversations, &dictionary));
    }
}

fn read(path: &Path) -> Vec<Conversation> {
    let text = std::fs::read_to_string(path).expect("the corpus");
    text.lines().map(|line| serde_json::from_str(line).expect("a conversation")).collect()
}

/// Numbers that look random, like the IDs of devices and messages.
fn random(seed: u64) -> u64 {
    let mut x = seed.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}

/// The events of a conversation as a session stores them: the visitor's first message, the agent, the other messages,
/// and the end.
fn events(conversation: &Conversation, number: u64) -> Vec<Event> {
    let agent = AgentId(random(number % 40));
    let devices = [format!("v{:016x}", random(number)), format!("a{:016x}", random(number % 40 + 7))];
    let mut counts = [0; 2];
    let mut bodies: Vec<EventBody> = Vec::new();
    for (at, (is_visitor, text)) in conversation.iter().enumerate() {
        let side = usize::from(!is_visitor);
        counts[side] += 1;
        let from = if *is_visitor { Party::Visitor } else { Party::Agent(agent) };
        let cid = format!("{:016x}", random(number * 1_000 + at as u64)).into();
        bodies.push(EventBody::Message {
            from,
            device: devices[side].clone().into(),
            n: counts[side],
            cid,
            text: text.clone().into(),
            reply_to: None,
            attachments: Vec::new(),
        });
        if at == 0 {
            bodies.push(EventBody::Assigned { agent, conversation: 1 });
        }
    }
    bodies.push(EventBody::Closed { by: Party::Agent(agent), conversation: 1, reason: String::new() });
    let mut ts_ms = 1_790_000_000_000 + number * 60_000;
    let step = |(body, seq): (EventBody, u64)| {
        ts_ms += 1_000 + random(seq + number) % 30_000;
        Event { seq, ts_ms, body }
    };
    bodies.into_iter().zip(1..).map(step).collect()
}

fn compressed_bytes(conversations: &[Vec<Event>], dictionary: &[u8]) -> usize {
    let mut context = zstd_safe::CCtx::create();
    let pack = |conversation: &Vec<Event>| {
        let bytes = codec::encode_bare(conversation);
        let mut out = vec![0; zstd_safe::compress_bound(bytes.len())];
        context
            .compress_using_dict(&mut out[..], &bytes, dictionary, LEVEL)
            .expect("the buffer has the maximum compressed size")
    };
    conversations.iter().map(pack).sum()
}

fn rocksdb_bytes(
    conversations: &[Vec<Event>],
    kind: DBCompressionType,
    zstd_level: i32,
    dictionary: i32,
    block: usize,
) -> usize {
    let dir = tempfile::tempdir().expect("a directory");
    let mut options = Options::default();
    options.create_if_missing(true);
    options.set_compression_type(kind);
    options.set_bottommost_compression_type(kind);
    if kind == DBCompressionType::Zstd {
        options.set_compression_options(-14, zstd_level, 0, dictionary);
        options.set_zstd_max_train_bytes(SAMPLE_FACTOR * dictionary);
        options.set_bottommost_compression_options(-14, zstd_level, 0, dictionary, true);
        options.set_bottommost_zstd_max_train_bytes(SAMPLE_FACTOR * dictionary, true);
    }
    let mut table = BlockBasedOptions::default();
    table.set_block_size(block);
    table.set_format_version(5);
    options.set_block_based_table_factory(&table);
    let db = DB::open(&options, dir.path()).expect("a database");
    for (number, conversation) in conversations.iter().enumerate() {
        for rows in conversation.chunks(BLOCK_EVENTS) {
            let mut key = vec![0; 8];
            key.push(b'E');
            key.extend_from_slice(&random(number as u64).to_be_bytes());
            key.extend_from_slice(&random(number as u64 + 99).to_be_bytes());
            key.extend_from_slice(&rows[0].seq.to_be_bytes());
            db.put(key, codec::encode_bare(&rows.to_vec())).expect("a row");
        }
    }
    db.flush().expect("flushed");
    db.compact_range::<&[u8], &[u8]>(None, None);
    let files = std::fs::read_dir(dir.path()).expect("its files").flatten();
    let tables = files.filter(|file| file.path().extension().is_some_and(|end| end == "sst"));
    tables.map(|file| file.metadata().expect("its size").len() as usize).sum()
}
