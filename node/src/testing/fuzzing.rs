//! Lets the fuzz targets reach the code that reads bytes from clients, administrators and backups.
//! Invariant: the bytes go through the same functions that a node or command calls.

pub use channels::email::fuzz as email;
pub use channels::email::fuzzing as email_container;
pub use channels::fuzzing as channel;
pub use everdesk_client::fuzzing::parse_addresses;
pub use matcher::cli::{fuzz_questions, question_seeds};

pub use node_admin::api::fuzzing::text as admin_text;
pub use node_bots::sources::fuzzing as crawl;
pub use node_channels::email::imap_fuzzing as imap;
pub use node_helpdesk::conversations::fuzzing as ticket;

use crate::peer_requests::reencode;
use crate::startup::config::Config;
use clap::Parser;
use node_backup::backup::chunk::Chunk;
use node_backup::backup::{BackupLocation, Manifest};
use node_base::util::secrets::{self, Bearer};
use node_sockets::connection::frame_limit::HeaderScanner;
use std::net::SocketAddr;

/// Reads the headers of WebSocket frames, once as a whole and once in pieces.
/// # Panics
/// The two scans stop at different bytes.
pub fn heads(bytes: &[u8], piece: usize) {
    let whole = HeaderScanner::default().take(bytes);
    let (mut heads, mut before) = (HeaderScanner::default(), 0);
    let piecewise = bytes.chunks(piece.max(1)).find_map(|piece| {
        let found = heads.take(piece).map(|at| before + at);
        before += piece.len();
        found
    });
    assert_eq!(whole, piecewise, "in pieces of {piece}");
}

/// Parses the bytes as a stored manifest, and as a manifest without a checksum.
/// # Panics
/// The manifest changes when it is written and read again.
pub fn manifest(bytes: &[u8]) {
    let id = serde_json::from_slice::<serde_json::Value>(bytes).ok();
    let id = id.and_then(|value| value["manifest"]["id"].as_str().map(str::to_owned)).unwrap_or_default();
    let _ = Manifest::parse(&id, bytes);
    let Ok(unsealed) = serde_json::from_slice::<Manifest>(bytes) else { return };
    if let Ok(manifest) = Manifest::parse(&unsealed.id, &unsealed.sealed()) {
        assert!(manifest == unsealed, "a manifest must survive a round trip");
        // `everdesk backup list` shows these.
        let _ = (manifest.rows(), manifest.bytes(), manifest.chunks().count());
    }
}

/// Parses the bytes as a stored chunk, and as the rows of a chunk.
/// # Panics
/// The chunk changes when it is written and read again.
pub fn chunk(bytes: &[u8]) {
    let _ = Chunk::unpack(&"0".repeat(64), bytes);
    let mut chunk = Chunk { rows: 0, bytes: bytes.to_vec() };
    let counted = chunk.each(&mut |_, _| Ok::<(), String>(()));
    let read = Chunk::unpack(&chunk.name(), &chunk.pack());
    assert_eq!(counted.is_ok(), read.is_ok(), "{counted:?}");
    if let Ok(read) = read {
        chunk.rows = read.rows;
        assert!(read == chunk, "a chunk must survive a round trip");
    }
}

/// Reads tokens, admin tokens and stored password hashes.
/// # Panics
/// A parsed token does not format back to its original text.
pub fn token(text: &str) {
    if let Some((bearer, hash)) = secrets::parse_token(text) {
        let secret = text.rsplit('.').next().unwrap_or_default();
        let written = match bearer {
            Bearer::Visitor { session, proven_by: None } => format!("v1.{session}.{secret}"),
            Bearer::Visitor { session, proven_by: Some(key) } => format!("v2.{session}.{key}.{secret}"),
            Bearer::Agent { agent, generation: 0, proof: None } => format!("a1.{agent}.{secret}"),
            Bearer::Agent { agent, generation, proof: None } => format!("a2.{agent}.{generation}.{secret}"),
            Bearer::Agent { agent, generation, proof: Some(proof) } => {
                format!("a3.{agent}.{generation}.{}.{secret}", proof.name())
            }
        };
        assert_eq!(written, text);
        assert_eq!(secrets::hash_token(text), hash);
    }
    let _ = secrets::checked_admin_token(text);
    let _ = argon2::password_hash::PasswordHash::new(text);
}

#[derive(Debug, Parser)]
struct Flags {
    #[command(flatten)]
    config: Config,
}

/// Reads the flags of `everdesk start`, one per line. True when a node could start with them.
pub fn flags(text: &str) -> bool {
    let Ok(Flags { config }) = Flags::try_parse_from(std::iter::once("start").chain(text.lines())) else {
        return false;
    };
    let advertised = config.advertised(SocketAddr::from(([0, 0, 0, 0], 9)));
    assert!(advertised.ends_with(":9"));
    config.validate().is_ok()
}

/// Parses a backup location. S3 is excluded, because each call would start an HTTP client.
pub fn place(text: &str) {
    if !text.starts_with("s3://") {
        let _ = BackupLocation::open(text, false);
    }
}

/// The stored form of rows, for the corpus.
pub fn packed(rows: &[(&[u8], &[u8])]) -> (Vec<u8>, Vec<u8>) {
    let mut chunk = Chunk::default();
    for (key, value) in rows {
        chunk.push(key, value);
    }
    (chunk.pack(), chunk.bytes)
}

/// Feeds frames to the Rust client, one per line.
pub fn client(frames: &str) {
    everdesk_client::fuzzing::feed_frames(frames);
}

/// Reads bytes as the body of every admin route, and as requests and responses between nodes.
pub fn admin_json(bytes: &[u8]) {
    node_admin::api::fuzzing::json(bytes);
    if let Some(encoded) = reencode(bytes) {
        assert!(reencode(&encoded).is_some(), "an encoded request can be decoded");
    }
}
