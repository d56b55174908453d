//! Decodes percent-encoded text in URLs and headers. Source: RFC 3986, section 2.1.

use percent_encoding::{percent_decode_str, percent_encode_byte};
use std::borrow::Cow;

/// Decodes to readable text, for example `%E9%9E%8B` to `鞋`. Escapes that are not valid UTF-8 stay encoded. They occur
/// in the query strings of older Chinese shops.
pub fn text(encoded: &str) -> Cow<'_, str> {
    if !encoded.contains('%') {
        return Cow::Borrowed(encoded);
    }
    let bytes = decoded(encoded);
    let mut out = String::with_capacity(encoded.len());
    for piece in bytes.utf8_chunks() {
        out.push_str(piece.valid());
        out.extend(piece.invalid().iter().copied().map(percent_encode_byte));
    }
    Cow::Owned(out)
}

/// Decodes to bytes. A percent sign that is not followed by two hexadecimal digits is kept as is.
pub fn decoded(text: &str) -> Vec<u8> {
    percent_decode_str(text).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_escapes_are_decoded() {
        assert_eq!(decoded("%E9%9E%8b 100%, 5%2 %+1"), "鞋 100%, 5%2 %+1".as_bytes());
        assert_eq!(decoded("%ff%"), b"\xff%");
        assert_eq!((text("a%20b"), text("100%")), ("a b".into(), "100%".into()));
        // `%CD%CB` is 退 in GBK.
        assert_eq!(text("/%E9%9E%8B?q=%CD%cb&x=%20"), "/鞋?q=%CD%CB&x= ");
    }
}
