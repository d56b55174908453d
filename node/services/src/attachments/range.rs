//! Parses the `Range` header, which media players use to seek. Source: RFC 9110, section 14.

use actix_web::http::header::{self, HeaderMap};
use std::ops::Range;

/// Longer headers are ignored. One range needs at most 47 bytes.
const HEADER_BYTES_MAX: usize = 64;

#[derive(Debug, PartialEq, Eq)]
pub enum Requested {
    Whole,
    /// A range that is not empty and lies within the file.
    Part(Range<u64>),
    PastTheEnd,
}

/// The requested part of a file of this size. Malformed headers and lists of ranges get the whole file.
pub fn requested(headers: &HeaderMap, bytes: u64) -> Requested {
    // Files have no validators, so an `If-Range` never matches.
    let value = headers.get(header::RANGE).filter(|_| !headers.contains_key(header::IF_RANGE));
    let text = value.and_then(|value| value.to_str().ok()).filter(|text| text.len() <= HEADER_BYTES_MAX);
    let Some(Ok(header::Range::Bytes(ranges))) = text.map(str::parse) else { return Requested::Whole };
    let [range] = &ranges[..] else { return Requested::Whole };
    range.to_satisfiable_range(bytes).map_or(Requested::PastTheEnd, |(first, last)| Requested::Part(first..last + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_range_is_served_and_anything_else_gets_the_whole_file() {
        for (value, expected) in [
            ("bytes=0-1", Requested::Part(0..2)),
            ("bytes=90-", Requested::Part(90..100)),
            ("bytes=-10", Requested::Part(90..100)),
            ("bytes=-500", Requested::Part(0..100)),
            ("bytes=99-18446744073709551615", Requested::Part(99..100)),
            ("bytes=100-", Requested::PastTheEnd),
            ("bytes=-0", Requested::PastTheEnd),
            ("bytes=0-1,5-6", Requested::Whole),
            ("bytes=5-1", Requested::Whole),
            ("seconds=1-2", Requested::Whole),
        ] {
            let headers = HeaderMap::from_iter([(header::RANGE, header::HeaderValue::from_static(value))]);
            assert_eq!(requested(&headers, 100), expected, "{value}");
        }
    }
}
