//! Looks up the files of the web pages. `main` supplies them, so that a changed page does not recompile the server.

use std::sync::OnceLock;

/// A file's path, content type, `ETag` and content, followed by its Brotli and gzip variants if they are smaller.
pub type File = (&'static str, &'static str, &'static str, &'static [u8], Option<&'static [u8]>, Option<&'static [u8]>);

/// For files with a hash in their name.
const CACHE_FOREVER: &str = "public, max-age=31536000, immutable";
/// For the loader, whose name never changes because sites link to it.
const CACHE_FIVE_MINUTES: &str = "public, max-age=300";
/// For pages, which refer to the files of one build.
const REVALIDATE: &str = "no-cache";

static FILES: OnceLock<&'static [File]> = OnceLock::new();

/// Sets the files that this process serves. Only the first call has an effect.
pub fn install(files: &'static [File]) {
    FILES.get_or_init(|| files);
}

/// A file with the values of its response headers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Asset {
    pub content_type: &'static str,
    pub bytes: &'static [u8],
    brotli: Option<&'static [u8]>,
    /// Browsers accept Brotli only over HTTPS.
    gzip: Option<&'static [u8]>,
    pub cache_control: &'static str,
    /// Includes the quotation marks.
    pub etag: &'static str,
}

impl Asset {
    /// The file at an absolute path without a query, such as `/widget.js` or `/widget/`.
    pub fn find(path: &str) -> Option<Asset> {
        let page = format!("{}/index.html", path.trim_end_matches('/'));
        let file = FILES.get()?.iter().find(|file| file.0 == path || file.0 == page)?;
        let &(name, content_type, etag, bytes, brotli, gzip) = file;
        let cache_control = match name {
            "/widget.js" => CACHE_FIVE_MINUTES,
            _ if name.starts_with("/assets/") => CACHE_FOREVER,
            _ => REVALIDATE,
        };
        Some(Asset { content_type, bytes, brotli, gzip, cache_control, etag })
    }

    /// The smallest variant that a client accepts, and the name of its encoding. The response needs
    /// `Vary: Accept-Encoding`.
    pub fn encoded(&self, accept_encoding: &str) -> (&'static [u8], Option<&'static str>) {
        let accepts = |name: &str| {
            accept_encoding.split(',').any(|part| {
                let (coding, weight) = part.split_once(';').unwrap_or((part, ""));
                let weight = weight.trim().trim_start_matches("q=").trim_end_matches(['0', '.']);
                coding.trim().eq_ignore_ascii_case(name) && !(weight.is_empty() && part.contains(';'))
            })
        };
        match self {
            Asset { brotli: Some(bytes), .. } if accepts("br") => (bytes, Some("br")),
            Asset { gzip: Some(bytes), .. } if accepts("gzip") => (bytes, Some("gzip")),
            _ => (self.bytes, None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(path: &str) -> Option<Asset> {
        install(&[
            ("/widget.js", "", "", b"plain", Some(b"br"), Some(b"gzip")),
            ("/widget/index.html", "", "", b"", None, None),
            ("/assets/a-12345678.js", "", "", b"", None, None),
        ]);
        Asset::find(path)
    }

    #[test]
    fn only_files_with_a_hash_are_cached_forever() {
        let cached = ["/widget.js", "/widget/", "/assets/a-12345678.js"].map(|path| find(path).unwrap().cache_control);
        assert_eq!(cached, [CACHE_FIVE_MINUTES, REVALIDATE, CACHE_FOREVER]);
    }

    #[test]
    fn clients_get_the_smallest_variant_that_they_accept() {
        let loader = find("/widget.js").unwrap();
        for (accepted, expected) in [
            ("gzip, deflate, br, zstd", Some("br")),
            ("gzip;q=1.0, br;q=0", Some("gzip")),
            ("gzip;q=0.5", Some("gzip")),
            ("", None),
            ("brotli, gzip;q=0.0", None),
        ] {
            assert_eq!(loader.encoded(accepted), (expected.unwrap_or("plain").as_bytes(), expected), "{accepted}");
        }
    }

    #[test]
    fn only_listed_files_are_found() {
        for path in ["/", "", "/widget", "/demo/../widget.js", "/assets/", "/assets.txt", "/widget.js.br"] {
            assert_eq!(find(path).is_some(), path == "/widget", "{path}");
        }
    }
}
