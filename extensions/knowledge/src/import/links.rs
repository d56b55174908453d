//! Resolves the links of a document against its address.

use super::Collector;
use crate::markdown::{escape_url, is_safe_url};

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
        _ => join(&base[..base.rfind('/').unwrap_or(0).max(origin.len())], origin.len(), href),
    };
    let is_usable = is_safe_url(&url) && url.len() <= URL_BYTES_MAX && out.count(0, 0, url.len()).is_ok();
    out.dropped_links += usize::from(!is_usable);
    is_usable.then(|| escape_url(&url))
}

/// Resolves a leading `../`, so that pages in different folders have the same text for the same link.
fn join(mut folder: &str, origin_bytes: usize, mut path: &str) -> String {
    while let Some(rest) = path.strip_prefix("../") {
        folder = &folder[..folder.rfind('/').unwrap_or(0).max(origin_bytes)];
        path = rest;
    }
    format!("{folder}/{path}")
}
