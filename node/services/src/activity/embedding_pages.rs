//! Records the pages that loaded a site's widget, so that an admin can check that the installation works.
//! Invariant: memory is bounded whatever browsers send, and no part of a URL that may be secret is stored.

use actix_web::http::header::{self, HeaderMap};
use parking_lot::Mutex;
use proto::ids::SiteId;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use url::Url;
use utoipa::ToSchema;

/// The maximum number of pages recorded per site.
const PAGES_MAX: usize = 20;
/// The maximum number of sites whose pages are recorded.
const SITES_MAX: usize = 10_000;
/// The maximum length of a recorded URL, in bytes.
const URL_BYTES_MAX: usize = 500;

/// A page that embeds the widget.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EmbeddingPage {
    /// The page URL without its query string. Browsers often report only the host. Null if no URL was reported.
    #[schema(example = "https://shop.example/")]
    pub url: Option<String>,
    /// When the page last loaded the widget, as a Unix timestamp in milliseconds.
    pub at_ms: u64,
}

/// The pages that loaded the widget from this node.
#[derive(Default)]
pub struct EmbeddingPages(Mutex<HashMap<SiteId, Vec<EmbeddingPage>>>);

impl EmbeddingPages {
    /// Records the referring page of a request for the widget, if that page embeds it.
    pub fn note(&self, site: SiteId, headers: &HeaderMap) {
        let text = |name| headers.get(name).and_then(|value: &header::HeaderValue| value.to_str().ok());
        let url = text("referer").and_then(sanitize_url);
        // Browsers send `Sec-Fetch-Dest` only to secure origins. Without it, a referrer counts as embedding.
        let is_embedded = text("sec-fetch-dest").map_or(url.is_some(), |kind| kind == "iframe");
        let mut sites = self.0.lock();
        if !is_embedded || (sites.len() >= SITES_MAX && !sites.contains_key(&site)) {
            return;
        }
        let pages = sites.entry(site).or_default();
        pages.push(EmbeddingPage { url, at_ms: cluster::shard::now_ms() });
        *pages = newest(std::mem::take(pages));
    }

    pub fn of_site(&self, site: SiteId) -> Vec<EmbeddingPage> {
        self.0.lock().get(&site).cloned().unwrap_or_default()
    }
}

/// The URL without its query and fragment, which may contain secrets.
fn sanitize_url(text: &str) -> Option<String> {
    let mut url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"))?;
    url.set_query(None);
    url.set_fragment(None);
    Some(url.to_string()).filter(|url| url.len() <= URL_BYTES_MAX)
}

/// Removes duplicate pages and sorts the rest, newest first.
pub fn newest(mut pages: Vec<EmbeddingPage>) -> Vec<EmbeddingPage> {
    pages.sort_by_key(|page| std::cmp::Reverse(page.at_ms));
    let mut found: Vec<EmbeddingPage> = Vec::new();
    for page in pages {
        if found.len() < PAGES_MAX && found.iter().all(|known| known.url != page.url) {
            found.push(page);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::http::header::{HeaderName, HeaderValue};

    const SITE: SiteId = SiteId(1);

    fn headers(of: &[(&'static str, &str)]) -> HeaderMap {
        of.iter().map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_str(value).unwrap())).collect()
    }

    #[test]
    fn embedding_pages_are_recorded_once_without_their_query() {
        let pages = EmbeddingPages::default();
        pages.note(
            SITE,
            &headers(&[("referer", "https://shop.example/cart?token=secret#a"), ("sec-fetch-dest", "iframe")]),
        );
        pages.note(SITE, &headers(&[("referer", "https://shop.example/cart?token=other")]));
        pages.note(SITE, &headers(&[("sec-fetch-dest", "document"), ("referer", "https://elsewhere.example/")]));
        pages.note(SITE, &headers(&[]));
        pages.note(SITE, &headers(&[("referer", "javascript:alert(1)")]));
        let urls: Vec<_> = pages.of_site(SITE).into_iter().map(|page| page.url).collect();
        assert_eq!(urls, [Some("https://shop.example/cart".to_owned())]);
        pages.note(SITE, &headers(&[("sec-fetch-dest", "iframe")]));
        assert!(pages.of_site(SITE).iter().any(|page| page.url.is_none()), "a page that sends no referrer");
    }

    #[test]
    fn recorded_pages_are_limited_per_site() {
        let pages = EmbeddingPages::default();
        for number in 0..100 {
            pages.note(SITE, &headers(&[("referer", &format!("https://shop.example/{number}"))]));
        }
        pages.note(SITE, &headers(&[("referer", &format!("https://shop.example/{}", "a".repeat(URL_BYTES_MAX)))]));
        assert_eq!(pages.of_site(SITE).len(), PAGES_MAX);
        assert!(pages.of_site(SiteId(2)).is_empty());
    }
}
