//! Parses the `Range` header, which media players use to seek. Source: RFC 9110, section 14.

use actix_web::http::header::{self, HeaderMap};
use std::ops::Range;

/// Longer headers are ignored. One range needs at most 47 bytes.
const HEADER_BYTES_MAX: usize = 64;

#[derive(Debug, PartialEq, Eq)]
pub enum RequestedRange {
    Whole,
    /// A range that is not empty and lies within the file.
    Part(Range<u64>),
    Unsatisfiable,
}

/// The requested part of a file of this size. Malformed headers and lists of ranges get the whole file.
pub fn requested(headers: &HeaderMap, bytes: u64) -> RequestedRange {
    // Files have no validators, so an `If-Range` never matches.
    let value = headers.get(header::RANGE).filter(|_| !headers.contains_key(header::IF_RANGE));
    let text = value.and_then(|value| value.to_str().ok()).filter(|text| text.len() <= HEADER_BYTES_MAX);
    let Some(Ok(header::Range::Bytes(ranges))) = text.map(str::parse) else { return RequestedRange::Whole };
    let [range] = &ranges[..] else { return RequestedRange::Whole };
    range
        .to_satisfiable_range(bytes)
        .map_or(RequestedRange::Unsatisfiable, |(first, last)| RequestedRange::Part(first..last + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_range_is_served_and_anything_else_gets_the_whole_file() {
        for (value, expected) in [
            ("bytes=0-1", RequestedRange::Part(0..2)),
            ("bytes=90-", RequestedRange::Part(90..100)),
            ("bytes=-10", RequestedRange::Part(90..100)),
            ("bytes=-500", RequestedRange::Part(0..100)),
            ("bytes=99-18446744073709551615", RequestedRange::Part(99..100)),
            ("bytes=100-", RequestedRange::Unsatisfiable),
            ("bytes=-0", RequestedRange::Unsatisfiable),
            ("bytes=0-1,5-6", RequestedRange::Whole),
            ("bytes=5-1", RequestedRange::Whole),
            ("seconds=1-2", RequestedRange::Whole),
        ] {
            let headers = HeaderMap::from_iter([(header::RANGE, header::HeaderValue::from_static(value))]);
            assert_eq!(requested(&headers, 100), expected, "{value}");
        }
    }
}
