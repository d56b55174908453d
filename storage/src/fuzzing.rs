//! Lets the fuzz targets read stored rows and watermark slots.
//! Invariant: every value that decodes survives a round trip.

use crate::engine::Family;
use crate::keys::{Tag, log_key, meta_key, state_prefix};
use crate::row_format::*;
use crate::{StorageError, watermark_file};
use proto::ids::ReplicaId;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Reads the bytes as each kind of row in the log and meta families.
/// # Panics
/// If a row does not survive a round trip.
pub fn rows(bytes: &[u8]) {
    if let Ok((term, hash, body)) = decode_log_row(bytes) {
        let again = [&log_row_head(term, hash)[..], body].concat();
        assert_eq!(decode_log_row(&again), Ok((term, hash, body)));
    }
    if let Ok((counter, vote)) = decode_vote(bytes) {
        assert_eq!(decode_vote(&encode_vote(counter, vote)), Ok((counter, vote)));
    }
    if let Ok(committed) = decode_committed(bytes) {
        assert_eq!(decode_committed(&encode_committed(committed)), Ok(committed));
    }
    if let Ok(point) = decode_purge_point(bytes) {
        assert_eq!(decode_purge_point(&encode_purge_point(point)), Ok(point));
    }
    if let Ok(incarnation) = decode_incarnation(bytes) {
        assert_eq!(decode_incarnation(&encode_incarnation(incarnation)), Ok(incarnation));
    }
    if let Ok(generation) = decode_state_pointer(bytes) {
        assert_eq!(decode_state_pointer(&encode_state_pointer(generation)), Ok(generation));
    }
}

/// Replaces the checksum in a vote row with the correct one.
pub fn with_vote_sum(mut row: Vec<u8>) -> Vec<u8> {
    if let Some((head, vote)) = row.split_first_chunk_mut::<17>() {
        let counter = u64::from_le_bytes(*head[1..].first_chunk().expect("17 bytes hold one and eight"));
        head[9..].copy_from_slice(&xxh3_64_with_seed(vote, counter).to_le_bytes());
    }
    row
}

/// Reads the bytes as a slot of the watermark file.
/// # Errors
/// The bytes are not a valid slot.
/// # Panics
/// If the slot does not survive a round trip.
pub fn slot(bytes: &[u8]) -> Result<(), StorageError> {
    let (sequence, records) = watermark_file::decode(bytes)?;
    let mut again = Vec::new();
    watermark_file::encode(sequence, &records, &mut again);
    assert_eq!(watermark_file::decode(&again), Ok((sequence, records)));
    Ok(())
}

/// Replaces the checksum of a slot with the correct one for the number of records that it claims.
pub fn with_slot_sum(mut slot: Vec<u8>) -> Vec<u8> {
    let count = slot.get(17..19).map_or(0, |count| usize::from(u16::from_le_bytes([count[0], count[1]])));
    if let Some(covered) = slot.get(8..19 + 45 * count) {
        let sum = xxh3_64(covered).to_le_bytes();
        slot[..8].copy_from_slice(&sum);
    }
    slot
}

/// Replaces the last eight bytes with the correct checksum of a snapshot chunk.
pub fn with_chunk_sum(mut chunk: Vec<u8>) -> Vec<u8> {
    if let Some((body, sum)) = chunk.split_last_chunk_mut::<8>() {
        *sum = xxh3_64(body).to_le_bytes();
    }
    chunk
}

/// Returns the family and key of one row of a replica. A `number` of 0 to 4 selects a row of the meta family, 5 a log
/// entry, and 6 the state header.
pub fn row_key(replica: ReplicaId, number: u8, index: u64) -> (Family, Vec<u8>) {
    let tags = [Tag::Incarnation, Tag::Vote, Tag::Committed, Tag::PurgePoint, Tag::StatePointer];
    match (tags.into_iter().nth(usize::from(number)), number) {
        (Some(tag), _) => (Family::Meta, meta_key(replica, tag).to_vec()),
        (None, 5) => (Family::Log, log_key(replica, index).to_vec()),
        (None, _) => (Family::State, state_prefix(replica, 0).to_vec()),
    }
}

/// Builds a log row that follows the row with the hash `before`. Returns the row and its hash.
pub fn chained(before: u64, index: u64, term: u64, body: &[u8]) -> (Vec<u8>, u64) {
    let hash = chain_hash(before, index, term, body);
    ([&log_row_head(term, hash)[..], body].concat(), hash)
}
