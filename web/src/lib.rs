//! Embeds the web pages in the binary. `make web` builds them into `dist`, which is committed, so building the binary
//! does not need Node.
//! Invariant: no page needs an inline script, an inline style or a file from another host.

/// A file's path, content type, `ETag` and content, followed by its Brotli and gzip variants if they are smaller.
pub type File = (&'static str, &'static str, &'static str, &'static [u8], Option<&'static [u8]>, Option<&'static [u8]>);

pub static FILES: &[File] = include!(concat!(env!("OUT_DIR"), "/assets.rs"));

#[cfg(test)]
mod tests {
    use super::*;

    fn file(path: &str) -> &'static File {
        FILES.iter().find(|file| file.0 == path).unwrap_or_else(|| panic!("{path} is missing"))
    }

    fn text(path: &str) -> &'static str {
        std::str::from_utf8(file(path).3).expect("UTF-8")
    }

    /// The texts between each `prefix` and the next quotation mark.
    fn values_after<'a>(text: &'a str, prefix: &str) -> Vec<&'a str> {
        text.split(prefix).skip(1).filter_map(|rest| rest.split(['"', '`', '\'']).next()).collect()
    }

    #[test]
    fn pages_refer_only_to_existing_files() {
        for page in ["/widget/index.html", "/demo/index.html"] {
            let files = ["src=\"../", "href=\"../"].map(|prefix| values_after(text(page), prefix)).concat();
            assert!(files.len() >= 2, "{page}: {files:?}");
            for file in files {
                assert!(!text(&format!("/{file}")).is_empty(), "{page}: {file}");
            }
        }
    }

    #[test]
    fn scripts_import_only_existing_files() {
        let scripts = FILES.iter().filter(|file| file.0.starts_with("/assets/") && file.0.ends_with(".js"));
        let imports: Vec<&str> = scripts
            .flat_map(|file| ["\"./", "`./", "'./"].map(|prefix| values_after(text(file.0), prefix)).concat())
            .filter(|name| name.ends_with(".js") || name.ends_with(".css"))
            .collect();
        assert!(imports.len() >= 2, "{imports:?}");
        for name in imports {
            file(&format!("/assets/{name}"));
        }
    }

    #[test]
    fn pages_contain_nothing_that_their_policy_forbids() {
        for (path, ..) in FILES.iter().filter(|file| file.0.ends_with(".html")) {
            for forbidden in ["<style", " style=", " onclick=", "https://", "http://", "<script>"] {
                assert!(!text(path).contains(forbidden), "{path}: {forbidden}");
            }
        }
    }

    #[test]
    fn files_that_browsers_cache_forever_have_a_hash_in_their_name() {
        for (path, ..) in FILES.iter().filter(|file| file.0.starts_with("/assets/")) {
            let stem = path.rsplit_once('.').map_or("", |(stem, _)| stem);
            assert!(stem.len() > 9 && stem.as_bytes()[stem.len() - 9] == b'-', "{path} has no hash in its name");
        }
    }

    #[test]
    fn the_loader_is_compressed_to_at_most_3_kb() {
        let (.., brotli, gzip) = file("/widget.js");
        let (brotli, gzip) = (brotli.expect("a Brotli variant"), gzip.expect("a gzip variant"));
        assert!(brotli.len() < gzip.len() && gzip.len() <= 3 << 10);
    }
}
