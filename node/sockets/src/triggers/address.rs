//! Normalizes page URLs, so that a pattern matches however a URL is written: browsers send `%E9%9E%8B` and `xn--`,
//! while people write `鞋` and `Müller.example`.

use chat::host_names::with_unicode_names;
use chat::percent;
use std::borrow::Cow;

/// Returns the human-readable form of a URL. It also accepts a pattern, in which `*` matches any text.
pub fn readable(address: &str) -> String {
    let address = normalize_host(address);
    let address = with_unicode_names(&address);
    percent::text(&address).into_owned()
}

/// Lowercases the scheme and host, removes the default port, and ends the host with a slash, as browsers do.
pub fn normalize_host(address: &str) -> Cow<'_, str> {
    let Some((scheme, rest)) = address.split_once("://") else { return Cow::Borrowed(address) };
    let scheme = scheme.to_lowercase();
    // Other text can contain a URL without being one.
    if !matches!(&*scheme, "http" | "https") {
        return Cow::Borrowed(address);
    }
    let (host, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    let host = host.to_lowercase();
    let port = if scheme == "http" { ":80" } else { ":443" };
    let host = host.strip_suffix(port).unwrap_or(&host);
    let slash = if path.starts_with('/') || host.ends_with('*') { "" } else { "/" };
    Cow::Owned(format!("{scheme}://{host}{slash}{path}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_spellings_normalize_to_one_form() {
        for (written, expected) in [
            ("https://shop.example/%E9%9E%8B?a=%20b", "https://shop.example/鞋?a= b"),
            ("https://shop.example/鞋*", "https://shop.example/鞋*"),
            ("https://xn--mller-kva.example/", "https://müller.example/"),
            ("HTTPS://Müller.example", "https://müller.example/"),
            ("https://Shop.example:443/Cart", "https://shop.example/Cart"),
            ("http://shop.example:8080?x", "http://shop.example:8080/?x"),
            ("https://shop.example*", "https://shop.example*"),
            ("*xn--mller-kva*", "*müller*"),
            ("*/鞋", "*/鞋"),
            ("Look at https://Shop.example", "Look at https://Shop.example"),
            ("https://shop.example/%D0%AC?100%", "https://shop.example/Ь?100%"),
            ("https://shop.example/%FF", "https://shop.example/%FF"),
            ("", ""),
        ] {
            assert_eq!(readable(written), expected, "{written}");
        }
    }
}
