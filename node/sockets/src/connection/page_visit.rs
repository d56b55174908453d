//! Remembers which pages a visitor is looking at, for as long as their socket is open.
//! Invariant: the protocol's limits bound the size of a visit.

use super::page_url::without_secrets;
use proto::client::Visit;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The pages viewed during one visit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Visited)]
pub struct VisitHistory {
    /// The pages viewed, oldest first. The last one is the visitor's current page.
    pub trail: Vec<ViewedPage>,
    /// The URL of the referring page.
    pub referrer: Option<String>,
    /// The number of visits from this browser, including this one.
    pub visits: Option<u64>,
}

/// A page that a visitor viewed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = SeenPage)]
pub struct ViewedPage {
    pub url: String,
    pub title: String,
    /// A Unix timestamp in milliseconds, from the visitor's clock.
    pub at_ms: u64,
}

impl VisitHistory {
    pub fn of(visit: Visit<'_>) -> VisitHistory {
        let page = |page: proto::client::PageSeen<'_>| ViewedPage {
            url: without_secrets(&page.url),
            title: page.title.into_owned(),
            at_ms: page.at,
        };
        VisitHistory {
            trail: visit.trail.into_iter().map(page).collect(),
            referrer: visit.referrer.map(|referrer| without_secrets(&referrer)),
            visits: visit.visits,
        }
    }

    /// The `utm_` parameters of the page that began the visit: name and value.
    pub fn campaign(&self) -> Vec<(String, String)> {
        let first = self.trail.first().and_then(|page| page.url.parse::<url::Url>().ok());
        let pairs = first.iter().flat_map(|url| url.query_pairs());
        pairs.filter(|(name, _)| name.starts_with("utm_")).map(|(name, value)| (name.into(), value.into())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_campaign_is_read_from_the_page_that_began_the_visit() {
        let page = |url: &str| ViewedPage { url: url.to_owned(), title: String::new(), at_ms: 1 };
        let visited = |urls: &[&str]| VisitHistory {
            trail: urls.iter().map(|url| page(url)).collect(),
            referrer: None,
            visits: None,
        };
        let found = visited(&["https://a.example/?utm_source=mail&x=1&utm_campaign=%E9%9E%8B", "https://a.example/b"]);
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        assert_eq!(found.campaign(), [pair("utm_source", "mail"), pair("utm_campaign", "鞋")]);
        assert!(visited(&["https://a.example/", "https://a.example/?utm_source=mail"]).campaign().is_empty());
        assert!(visited(&["http://"]).campaign().is_empty());
    }
}
