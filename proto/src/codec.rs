//! Encodes and decodes values with bincode, each after a tag that names its type and version.
//! Invariant: hostile bytes cause an error, never a panic, and never an allocation above the limit.

use bincode::{Decode, Encode};
use std::cell::Cell;

/// The largest decoded value, in bytes. The largest values are Raft entries of 512 messages of 16 KiB: 8 MiB.
pub const DECODED_BYTES_MAX: usize = 16 << 20;

type Config<const BYTES_MAX: usize> = bincode::config::Configuration<
    bincode::config::LittleEndian,
    bincode::config::Varint,
    bincode::config::Limit<BYTES_MAX>,
>;

const CONFIG: Config<DECODED_BYTES_MAX> = limited();

const fn limited<const BYTES_MAX: usize>() -> Config<BYTES_MAX> {
    bincode::config::standard().with_limit::<BYTES_MAX>()
}

/// The largest buffer that a thread keeps for encoding, in bytes.
const BUFFER_BYTES_MAX: usize = 256 << 10;

/// A body up to this size may decode to at most [`SMALL_DECODED_BYTES_MAX`], in bytes.
const SMALL_BYTES_MAX: usize = 64;
const SMALL_DECODED_BYTES_MAX: usize = 64 << 10;
/// A body up to this size may decode to at most [`MEDIUM_DECODED_BYTES_MAX`], in bytes.
const MEDIUM_BYTES_MAX: usize = 1 << 10;
const MEDIUM_DECODED_BYTES_MAX: usize = 1 << 20;

/// Decodes a body with a memory limit, because bincode allocates a list as soon as it has read the list's length.
/// The limit grows with the input in three steps, up to 1 KiB per byte, so that ten hostile bytes cannot allocate 16
/// MiB. Valid input needs at most about 200 bytes of memory per input byte.
fn read<T: Decode<()>>(body: &[u8]) -> Result<(T, usize), bincode::error::DecodeError> {
    if body.len() <= SMALL_BYTES_MAX {
        bincode::decode_from_slice(body, limited::<SMALL_DECODED_BYTES_MAX>())
    } else if body.len() <= MEDIUM_BYTES_MAX {
        bincode::decode_from_slice(body, limited::<MEDIUM_DECODED_BYTES_MAX>())
    } else {
        bincode::decode_from_slice(body, CONFIG)
    }
}

/// A decoding error. Retrying with the same bytes never helps.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    #[error("no bytes")]
    Empty,
    #[error("tag {found} where {expected} was expected")]
    Tag { expected: u8, found: u8 },
    #[error("{0} trailing bytes")]
    LeftOver(usize),
    #[error("cannot decode: {0}")]
    Invalid(String),
}

/// A type that is stored or sent. The tag names type and version: a changed layout is a new type with a new tag.
pub trait Frozen: Encode + Decode<()> {
    /// Type and version of the layout. It is unique within the project: see `proto/golden/bytes`.
    const TAG: u8;
}

/// Appends the tag and the body to `out`.
pub fn encode_into<T: Frozen>(value: &T, out: &mut Vec<u8>) {
    out.push(T::TAG);
    encode_bare_into(value, out);
}

/// Encodes a value as its tag followed by its body.
pub fn encode<T: Frozen>(value: &T) -> Vec<u8> {
    written(|out| encode_into(value, out))
}

/// Encodes a value without a tag, for use inside a larger frozen value.
pub fn encode_bare<T: Encode>(value: &T) -> Vec<u8> {
    written(|out| encode_bare_into(value, out))
}

/// Appends the body without a tag to `out`.
pub fn encode_bare_into<T: Encode>(value: &T, out: &mut Vec<u8>) {
    bincode::encode_into_std_write(value, out, CONFIG)
        .expect("a Vec takes every byte and derived encoders do not fail");
}

/// Returns the output of `write` in a `Vec` of exactly that size.
/// It writes to a reused buffer first, because a new `Vec` would be reallocated several times as it grows.
fn written(write: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    thread_local!(static BUFFER: Cell<Vec<u8>> = const { Cell::new(Vec::new()) });
    // The buffer is taken instead of borrowed, because an encoder may call this function for a nested value.
    let mut buffer = BUFFER.take();
    buffer.clear();
    write(&mut buffer);
    let bytes = buffer.as_slice().to_vec();
    if buffer.capacity() <= BUFFER_BYTES_MAX {
        BUFFER.set(buffer);
    }
    bytes
}

/// Decodes a value that fills `bytes` exactly.
/// # Errors
/// `CodecError` for a wrong tag, truncated or left-over bytes, or a length above the limit.
pub fn decode<T: Frozen>(bytes: &[u8]) -> Result<T, CodecError> {
    let (tag, body) = bytes.split_first().ok_or(CodecError::Empty)?;
    if *tag != T::TAG {
        return Err(CodecError::Tag { expected: T::TAG, found: *tag });
    }
    let (value, read) = read(body).map_err(|error| CodecError::Invalid(error.to_string()))?;
    if read != body.len() {
        return Err(CodecError::LeftOver(body.len() - read));
    }
    Ok(value)
}

/// Declares the tag of a frozen type.
#[macro_export]
macro_rules! frozen {
    ($($name:ty = $tag:literal),+ $(,)?) => {
        $(impl $crate::codec::Frozen for $name { const TAG: u8 = $tag; })+
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq, Encode, Decode)]
    struct Sample {
        name: String,
        numbers: Vec<u64>,
    }
    frozen!(Sample = 250);

    #[test]
    fn bytes_round_trip_and_are_all_consumed() {
        let sample = Sample { name: "x".into(), numbers: vec![1, 2, 3] };
        let mut bytes = encode(&sample);
        assert_eq!(decode::<Sample>(&bytes), Ok(sample));
        bytes.push(0);
        assert_eq!(decode::<Sample>(&bytes), Err(CodecError::LeftOver(1)));
    }

    #[test]
    fn a_hostile_length_allocates_nothing() {
        // A varint length of 2^63 for the string: without a limit bincode would try to allocate it.
        let bytes = [250, 253, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f];
        assert!(matches!(decode::<Sample>(&bytes), Err(CodecError::Invalid(_))));
    }

    #[test]
    fn allocation_limit_depends_on_the_input_length() {
        let decode_error = |numbers: u32, bytes: usize| {
            let mut input = vec![250, 1, b'x', 252];
            input.extend_from_slice(&numbers.to_le_bytes());
            input.resize(1 + bytes, 0);
            decode::<Sample>(&input).map_err(|error| error.to_string()).expect_err("the input is too short")
        };
        // The lengths claim 1 MiB, 8 MiB and 32 MiB of numbers: decoding stops before it reads them.
        for (numbers, bytes) in [(1 << 17, SMALL_BYTES_MAX), (1 << 20, MEDIUM_BYTES_MAX), (1 << 22, 1 << 16)] {
            assert!(decode_error(numbers, bytes).contains("LimitExceeded"), "{numbers} in {bytes} bytes");
        }
        // A length that is within the limit is read up to the end of the input.
        assert!(decode_error(1 << 17, 1 << 16).contains("UnexpectedEnd"));
    }

    #[test]
    fn wrong_tag_is_reported() {
        assert_eq!(decode::<Sample>(&[9, 0, 0]), Err(CodecError::Tag { expected: 250, found: 9 }));
    }
}
