//! The fuzz targets. Each has a function, its `body`, that passes arbitrary bytes to the product's parsers and asserts
//! their invariants. `cargo fuzz` and the corpus test generate the inputs.
//! Invariant: every target is deterministic.

mod memory;
mod mutate;
mod records;
mod seeds;

mod clients;
mod links;
mod nodes;
mod protobuf;
mod state;
mod stored;

pub use memory::CountingAllocator;
pub use mutate::Mutations;
pub use seeds::{golden_tags, write_seeds};

use node::testing::fuzzing;

/// Memory that any body may use in addition to that for its input: small buffers, errors, and the maps of a test state.
const BASE_MEMORY_BYTES: usize = 512 << 10;
/// Memory allowed for each byte of input.
/// This is the most that `codec::decode` reserves per byte. Its limit grows in steps with the input size.
const BYTES_PER_INPUT_BYTE: usize = 16 << 10;

/// One fuzz target.
pub struct Target {
    /// The name of the binary in `chaos-tests/fuzz`.
    pub name: &'static str,
    pub body: fn(&[u8]),
    /// The initial inputs, built from the golden bytes.
    pub seeds: fn() -> Vec<Vec<u8>>,
    /// Memory that this body may use for any input, in addition to [`BASE_MEMORY_BYTES`].
    pub extra_bytes: usize,
}

const fn target(name: &'static str, body: fn(&[u8]), seeds: fn() -> Vec<Vec<u8>>) -> Target {
    Target { name, body, seeds, extra_bytes: 0 }
}

/// All targets, in the order in which a message passes through the parsers.
pub const TARGETS: &[Target] = &[
    target("client_frame", clients::client_frame, seeds::client_frames),
    target("server_frame", clients::server_frame, seeds::server_frames),
    target("protobuf_frame", protobuf::frame, seeds::protobuf_frames),
    target("rust_client", clients::rust_client, seeds::server_frame_sequences),
    target("client_address", clients::client_address, seeds::client_addresses),
    target("websocket_heads", nodes::websocket_heads, seeds::websocket_frames),
    target("token", nodes::token, seeds::tokens),
    target("passkey", signin::fuzzing::run, signin::fuzzing::seeds),
    target("image_gps", node_media::fuzzing::run, node_media::fuzzing::seeds),
    target("ticket_body", fuzzing::ticket::run, fuzzing::ticket::seeds),
    target("proto_values", stored::proto_values, seeds::proto_values),
    target("chat_rows", stored::chat_rows, seeds::chat_rows),
    target("meta_rows", stored::meta_rows, seeds::meta_rows),
    target("peer_hello", links::peer_hello, seeds::peer_hellos),
    target("peer_link", links::peer_link, seeds::peer_links),
    target("raft_append", links::raft_append, seeds::appends),
    target("raft_entry", links::raft_entry, seeds::entries),
    target("raft_rows", stored::raft_rows, seeds::raft_rows),
    target("raft_log", stored::raft_log, seeds::raft_logs),
    target("watermark_slot", stored::watermark_slot, seeds::watermark_slots),
    target("checked_file", stored::checked_file, seeds::checked_files),
    target("certificate", links::certificate, seeds::certificates),
    target("snapshot_chunk", stored::snapshot_chunk, seeds::snapshot_chunks),
    target("chat_state", state::chat_state, seeds::chat_states),
    target("chat_commands", state::chat_commands, seeds::batches),
    target("meta_state", state::meta_state, seeds::meta_states),
    target("wechat_file", state::wechat_file, seeds::wechat_files),
    target("backup_manifest", nodes::backup_manifest, seeds::manifests),
    // A chunk gets as much memory as its header announces, up to the limit for chunks.
    Target { extra_bytes: 48 << 20, ..target("backup_chunk", nodes::backup_chunk, seeds::backup_chunks) },
    target("inbound_email", fuzzing::email, seeds::emails),
    target("email_container", fuzzing::email_container::run, fuzzing::email_container::seeds),
    target("imap_response", fuzzing::imap::run, fuzzing::imap::seeds),
    target("channel_callback", fuzzing::channel::run, fuzzing::channel::seeds),
    // Regular expressions are compiled on first use, and their caches grow.
    Target { extra_bytes: 32 << 20, ..target("knowledge_import", knowledge::fuzzing::run, knowledge::fuzzing::seeds) },
    Target {
        extra_bytes: 32 << 20,
        ..target("knowledge_workbook", knowledge::fuzzing::run_workbook, knowledge::fuzzing::workbook_seeds)
    },
    Target {
        extra_bytes: 32 << 20,
        ..target("knowledge_document", knowledge::fuzzing::documents::run, knowledge::fuzzing::documents::seeds)
    },
    Target { extra_bytes: 32 << 20, ..target("labeled_questions", fuzzing::fuzz_questions, fuzzing::question_seeds) },
    Target { extra_bytes: 32 << 20, ..target("crawled_page", fuzzing::crawl::run, fuzzing::crawl::seeds) },
    Target {
        extra_bytes: 32 << 20,
        ..target("article_markdown", knowledge::fuzzing::articles::run, knowledge::fuzzing::articles::seeds)
    },
    Target {
        extra_bytes: 32 << 20,
        ..target("flow_value", knowledge::fuzzing::flows::run, knowledge::fuzzing::flows::seeds)
    },
    target("history_file", history::fuzzing::run, history::fuzzing::seeds),
    target("chatwoot_text", history::fuzzing::chatwoot::run, history::fuzzing::chatwoot::seeds),
    target("llm_stream", llm::testing::fuzz, llm::testing::fuzz_seeds),
    target("admin_text", nodes::admin_text, seeds::admin_texts),
    target("admin_json", nodes::admin_json, seeds::admin_jsons),
    target("flags", nodes::flags, seeds::flags),
];

/// The target with this name.
/// # Panics
/// There is no such target.
pub fn named(name: &str) -> &'static Target {
    TARGETS.iter().find(|target| target.name == name).expect("the target is listed in TARGETS")
}

impl Target {
    /// Runs the body once.
    /// # Panics
    /// An assertion of the body fails, or the body uses more memory than is allowed for this input.
    pub fn run(&self, bytes: &[u8]) {
        let used = memory::peak_of(|| (self.body)(bytes));
        let allowed = BASE_MEMORY_BYTES + self.extra_bytes + BYTES_PER_INPUT_BYTE * bytes.len();
        assert!(used <= allowed, "{}: {} bytes of input took {used} bytes of memory", self.name, bytes.len());
    }
}

/// Writes the seeds to the directory in `EVERDESK_FUZZ_SEEDS`. A target's binary calls this before the first input.
/// # Panics
/// The seeds cannot be written.
pub fn prepare(name: &str) {
    if let Some(dir) = std::env::var_os("EVERDESK_FUZZ_SEEDS") {
        write_seeds(named(name), dir.as_ref()).expect("the seed directory is writable");
    }
}
