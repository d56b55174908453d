//! Resolves the links of a document against its address.

use super::Collector;
use crate::markdown::is_safe_url;

/// Maximum length of a link's URL, in bytes.
const URL_BYTES_MAX: usize = 2_048;

/// Returns the full address of a link, if it has one.
pub fn resolve(base: &str, href: &str, out: &mut Collector) -> Option<String> {
    let href = href.trim();
    if href.is_empty() || href.starts_with('#') || href.starts_with("javascript:") {
        return None;
    }
    let base = Some(base).filter(|base| base.len() <= URL_BYTES_MAX).unwrap_or_default();
    let base = base.split(['?', '#']).next().unwrap_or_default();
    let origin = base.match_indices('/').nth(2).map_or(base, |(at, _)| &base[..at]);
    let url = match href.split_once(':') {
        Some((scheme, _)) if !scheme.contains(['/', '?']) => href.to_owned(),
        _ if href.starts_with("//") => format!("https:{href}"),
        _ if href.starts_with('/') => format!("{origin}{href}"),
        _ => format!("{}/{href}", &base[..base.rfind('/').unwrap_or(0).max(origin.len())]),
    };
    let is_usable = is_safe_url(&url) && url.len() <= URL_BYTES_MAX && out.count(0, 0, url.len()).is_ok();
    out.dropped_links += usize::from(!is_usable);
    let escapes = [(" ", "%20"), ("(", "%28"), (")", "%29"), ("[", "%5B"), ("]", "%5D"), ("\n", ""), ("\t", "")];
    is_usable.then(|| escapes.iter().fold(url, |url, (from, to)| url.replace(from, to)))
}
