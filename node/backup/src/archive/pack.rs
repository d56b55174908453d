//! Packs events into the bytes of an archive object, compressed with a dictionary that was trained on chats.
//! Invariant: a dictionary is never changed. A better one is added under a new number.

use chat::archived_range;
use proto::codec;
use proto::ids::SessionId;
use proto::log::command::Event;
use proto::model::archive::{ArchivedEvents, ArchivedObject, ArchivedRange};
use sha2::{Digest, Sha256};
use std::sync::Arc;

/// The zstd level. It favors ratio over speed, because each conversation is compressed only once.
const LEVEL: i32 = 9;
/// The maximum size of an object before compression, in bytes. One event has a few KiB at most.
const PLAIN_BYTES_MAX: usize = 4 << 20;
/// Events are split into objects of about this many bytes before compression.
const OBJECT_BYTES: usize = 1 << 20;
/// The maximum size of a stored object, in bytes.
pub const PACKED_BYTES_MAX: u64 = PLAIN_BYTES_MAX as u64;

/// The ID and content of each dictionary. New objects use the last one. scripts/archive-corpus.py describes how it was
/// trained.
const DICTIONARIES: [(u32, &[u8]); 1] = [(27, include_bytes!("chats.zdict"))];

/// An object, ready to be written.
pub struct Packed {
    pub range: ArchivedRange,
    pub object: ArchivedObject,
    pub bytes: Vec<u8>,
}

/// Packs consecutive events into objects below `folder`. `attempt` must be a new random number each time, so that a
/// late deletion cannot remove the object of a later attempt.
pub fn pack(folder: &str, session: SessionId, attempt: u64, events: &[Arc<Event>]) -> Vec<Packed> {
    let (mut objects, mut part, mut part_bytes) = (Vec::new(), Vec::new(), 0);
    for event in events {
        let bytes = codec::encode_bare(event.as_ref()).len();
        if part.len() >= chat::limits::ARCHIVE_EVENTS_MAX || (part_bytes + bytes > OBJECT_BYTES && !part.is_empty()) {
            objects.extend(pack_one(folder, session, attempt, &std::mem::take(&mut part)));
            part_bytes = 0;
        }
        part_bytes += bytes;
        part.push(event.clone());
    }
    objects.extend(pack_one(folder, session, attempt, &part));
    objects
}

/// `None` if there are no events.
fn pack_one(folder: &str, session: SessionId, attempt: u64, events: &[Arc<Event>]) -> Option<Packed> {
    let range = archived_range(events)?;
    let plain =
        codec::encode(&ArchivedEvents { session, events: events.iter().map(|event| (**event).clone()).collect() });
    let mut bytes = vec![0; zstd_safe::compress_bound(plain.len())];
    let (_, dictionary) = DICTIONARIES[DICTIONARIES.len() - 1];
    let mut context = zstd_safe::CCtx::create();
    let len =
        context.compress_using_dict(&mut bytes[..], &plain, dictionary, LEVEL).expect("the buffer is large enough");
    bytes.truncate(len);
    let sha256: [u8; 32] = Sha256::digest(&bytes).into();
    let object = ArchivedObject {
        name: format!("{folder}{session}/{}-{}-{attempt:016x}", range.first, range.last),
        sha256,
        bytes: u32::try_from(bytes.len()).unwrap_or(u32::MAX),
        plain_bytes: u32::try_from(plain.len()).unwrap_or(u32::MAX),
    };
    let range = ArchivedRange { object: Some(object.clone()), ..range };
    Some(Packed { range, object, bytes })
}

/// The events of an object.
/// # Errors
/// The bytes are corrupt. The message describes how.
pub fn unpack(object: &ArchivedObject, bytes: &[u8]) -> Result<Vec<Arc<Event>>, String> {
    if <[u8; 32]>::from(Sha256::digest(bytes)) != object.sha256 {
        return Err("SHA-256 checksum mismatch".into());
    }
    let number = zstd_safe::get_dict_id_from_frame(bytes).map_or(0, |id| id.get());
    let known = DICTIONARIES.iter().find(|(known, _)| *known == number);
    let (_, dictionary) = known.ok_or_else(|| format!("this build does not have dictionary {number}"))?;
    let len = zstd_safe::get_frame_content_size(bytes).ok().flatten().ok_or("the data is not in zstd format")?;
    let len = usize::try_from(len)
        .ok()
        .filter(|len| *len <= PLAIN_BYTES_MAX)
        .ok_or("the decompressed data exceeds the size limit")?;
    let mut plain = vec![0; len];
    let mut context = zstd_safe::DCtx::create();
    let got = context.decompress_using_dict(&mut plain[..], bytes, dictionary);
    plain.truncate(got.map_err(|_| "decompression failed")?);
    let archived: ArchivedEvents = codec::decode(&plain).map_err(|error| error.to_string())?;
    Ok(archived.events.into_iter().map(Arc::new).collect())
}

/// The reference to an object of which only the name and the bytes are known.
/// # Errors
/// The bytes are corrupt. The message describes how.
pub fn range_in(name: &str, bytes: &[u8]) -> Result<ArchivedRange, String> {
    let plain_bytes = zstd_safe::get_frame_content_size(bytes).ok().flatten().unwrap_or(0);
    let object = ArchivedObject {
        name: name.to_owned(),
        sha256: Sha256::digest(bytes).into(),
        bytes: u32::try_from(bytes.len()).unwrap_or(u32::MAX),
        plain_bytes: u32::try_from(plain_bytes).unwrap_or(u32::MAX),
    };
    let range = archived_range(&unpack(&object, bytes)?).ok_or("the object has no events")?;
    Ok(ArchivedRange { object: Some(object), ..range })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::log::command::{EventBody, Party};

    fn events(count: u64, text_bytes: usize) -> Vec<Arc<Event>> {
        let body = |seq: u64| EventBody::Message {
            from: Party::Visitor,
            device: "d".into(),
            n: seq,
            cid: format!("c{seq}").into(),
            text: "你好 ".repeat(text_bytes / 7).into(),
            reply_to: None,
            attachments: Vec::new(),
        };
        (1..=count).map(|seq| Arc::new(Event { seq, ts_ms: 1_000 * seq, body: body(seq) })).collect()
    }

    #[test]
    fn packed_events_round_trip_and_corruption_is_detected() {
        let (session, original) = (SessionId(7), events(2_500, 30));
        let objects = pack("c/1/", session, 9, &original);
        assert_eq!(
            objects.iter().map(|one| (one.range.first, one.range.last)).collect::<Vec<_>>(),
            [(1, 1_000), (1_001, 2_000), (2_001, 2_500)]
        );
        let mut read = Vec::new();
        for packed in &objects {
            assert!(packed.object.name.starts_with(&format!("c/1/{session}/")));
            assert!(packed.bytes.len() * 2 < packed.object.plain_bytes as usize);
            read.extend(unpack(&packed.object, &packed.bytes).unwrap());
            let mut corrupted = packed.bytes.clone();
            corrupted[packed.bytes.len() / 2] ^= 1;
            assert!(unpack(&packed.object, &corrupted).is_err());
        }
        assert_eq!(read, original);
    }

    #[test]
    fn long_texts_span_objects_and_invalid_bytes_are_rejected() {
        assert!(pack("c/", SessionId(7), 9, &events(200, 16_000)).len() >= 3);
        assert!(pack("c/", SessionId(7), 9, &[]).is_empty());
        let mut object = pack("c/", SessionId(7), 9, &events(3, 9)).remove(0).object;
        for hostile in [&b""[..], b"not zstd", &[0x28, 0xb5, 0x2f, 0xfd, 0xff, 0xff]] {
            object.sha256 = Sha256::digest(hostile).into();
            assert!(unpack(&object, hostile).is_err());
        }
    }
}
