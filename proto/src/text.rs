//! A compact string for message fields, which every replica has to decode and store.
//! Invariant: its bytes are those of a `String`, so either can read what the other has written.

use bincode::de::Decoder;
use bincode::de::read::Reader;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use compact_str::CompactString;
use std::borrow::Cow;
use std::fmt;
use std::ops::Deref;

/// Cheaper to decode than a `String`: up to 24 bytes need no allocation, and UTF-8 is checked with SIMD.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Text(CompactString);

impl Text {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Deref for Text {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl From<&str> for Text {
    fn from(text: &str) -> Text {
        Text(text.into())
    }
}

impl From<String> for Text {
    fn from(text: String) -> Text {
        Text(text.into())
    }
}

impl From<Cow<'_, str>> for Text {
    fn from(text: Cow<'_, str>) -> Text {
        Text(text.into())
    }
}

impl PartialEq<str> for Text {
    fn eq(&self, other: &str) -> bool {
        self.as_str() == other
    }
}

impl PartialEq<&str> for Text {
    fn eq(&self, other: &&str) -> bool {
        self.as_str() == *other
    }
}

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self.as_str(), f)
    }
}

impl Encode for Text {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.as_str().encode(encoder)
    }
}

/// Reads only from a slice, as all of [`crate::codec`] does.
impl<Context> Decode<Context> for Text {
    #[inline]
    fn decode<D: Decoder<Context = Context>>(decoder: &mut D) -> Result<Text, DecodeError> {
        let len = usize::decode(decoder)?;
        decoder.claim_bytes_read(len)?;
        let bytes = decoder.reader().peek_read(len).ok_or(DecodeError::UnexpectedEnd { additional: len })?;
        let text = simdutf8::basic::from_utf8(bytes).map_err(|_| DecodeError::Other("a text is not UTF-8"))?.into();
        decoder.reader().consume(len);
        Ok(text)
    }
}

bincode::impl_borrow_decode!(Text);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::{decode, encode};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    #[derive(Debug, Encode, Decode)]
    struct WithText(Text, u8);
    #[derive(Debug, Encode, Decode)]
    struct WithString(String, u8);
    crate::frozen!(WithText = 251, WithString = 251);

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(32), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn text_is_encoded_and_decoded_like_a_string(text in ".{0,8}|.{0,300}") {
            let bytes = encode(&WithString(text.clone(), 7));
            prop_assert_eq!(&encode(&WithText(text.as_str().into(), 7)), &bytes);
            let WithText(read, after) = decode(&bytes).unwrap();
            prop_assert_eq!((read.as_str(), after), (text.as_str(), 7));
        }

        #[test]
        fn damaged_bytes_decode_as_they_do_for_a_string(text in ".{0,8}|.{0,300}", at: usize, byte: u8) {
            let mut bytes = encode(&WithString(text, 7));
            let at = at % bytes.len();
            prop_assert!(decode::<WithText>(&bytes[..at]).is_err());
            bytes[at] = byte;
            let expected = decode::<WithString>(&bytes).ok().map(|read| read.0);
            prop_assert_eq!(decode::<WithText>(&bytes).ok().map(|read| read.0.to_string()), expected);
        }
    }

    #[test]
    fn a_length_beyond_the_input_is_refused() {
        let bytes = [251, 253, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, b'x', 7];
        assert!(decode::<WithText>(&bytes).is_err());
    }
}
