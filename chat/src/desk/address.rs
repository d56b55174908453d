//! Matches page URLs against route conditions, whether or not either side is encoded. Browsers send `%E9%9E%8B` and
//! `xn--`, while people write `鞋` and `müller.example`.
//! Invariant: no Unicode tables are used, because they can differ between builds.

use crate::host_names::{PUNYCODE, with_unicode_names};
use crate::percent;
use proto::model::desk::Predicate;

/// Whether a URL matches a route's predicate. Returns false if the value is not a URL.
pub(super) fn url_matches(address: &str, test: &Predicate) -> bool {
    let is_address = address.starts_with('/') || address.contains("://");
    if !is_address {
        return false;
    }
    // If neither side is encoded, the caller has already compared them.
    let needs_decoding = |wanted: &str| is_encoded(address) || is_encoded(wanted);
    match test {
        Predicate::Is(any) => any.iter().any(|one| needs_decoding(one) && decode(one) == decode(address)),
        Predicate::StartsWith(start) => needs_decoding(start) && decode(address).starts_with(&decode(start)),
        Predicate::Contains(part) if needs_decoding(part) => {
            let part = decode(part);
            !part.is_empty() && decode(address).windows(part.len()).any(|at| at == part)
        }
        Predicate::Contains(_) => false,
    }
}

fn is_encoded(text: &str) -> bool {
    text.contains('%') || text.contains(PUNYCODE)
}

/// Decodes a URL, or a part of one, to bytes.
fn decode(address: &str) -> Vec<u8> {
    percent::decoded(&with_unicode_names(address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_match_whether_or_not_they_are_encoded() {
        let starts = |start: &str| Predicate::StartsWith(start.to_owned());
        let contains = |part: &str| Predicate::Contains(part.to_owned());
        let is = |one: &str| Predicate::Is(vec![one.to_owned()]);
        for (address, test, expected) in [
            ("https://shop.example/%E9%9E%8B/1", starts("https://shop.example/鞋"), true),
            ("https://shop.example/%e9%9e%8b/1", starts("https://shop.example/%E9%9E%8B"), true),
            ("https://shop.example/鞋", is("https://shop.example/%E9%9E%8B"), true),
            ("https://shop.example/%E9%9E%8B", is("https://shop.example/"), false),
            ("/%E9%9E%8B?q=%FF", contains("鞋"), true),
            ("/%E9%9E%8B", contains("帽"), false),
            ("/%", contains("longer than the address %"), false),
            ("https://xn--mller-kva.example/", starts("https://müller.example"), true),
            ("https://xn--fiq228c.example/%20a", is("https://中文.example/ a"), true),
            ("https://müller.example/", starts("https://xn--mller-kva.example"), true),
            ("https://xn--99999999.example/", starts("https://xn--99999999.example/"), true),
            ("100%25", is("100%"), false),
        ] {
            assert_eq!(url_matches(address, &test), expected, "{address} {test:?}");
        }
    }
}
