//! Finds the page to which an email links, and whether the visitor can answer only there.
//! Invariant: an email links only to an origin of the site, although the visitor's page can report any URL.

use channels::email::OPEN_CHAT_PARAMETER;
use chat::SessionView;
use cluster::node::ClusterNode;
use node_services::appearance::{self, Appearance};
use proto::ids::SiteId;
use url::Url;

/// Where a visitor continues their chat.
#[derive(Default)]
pub struct ChatPage {
    /// The page on which the conversation began, if it is one of the site's.
    pub url: Option<String>,
    /// An encrypted conversation refuses replies by email. The browser keeps its keys for that website only.
    pub is_encrypted: bool,
}

/// `base_url` is the site's public URL for Everdesk.
pub(super) async fn of(node: &ClusterNode, view: &SessionView, base_url: &str) -> ChatPage {
    let is_on = node.with_meta(|state| state.keyring(view.site).is_some_and(|keyring| keyring.enabled)) == Some(true);
    let would_open_encrypted = is_on && view.open.is_none() && view.link.is_none();
    let page = view.facts.iter().find(|(name, _)| name == "page").map(|(_, page)| page.as_str());
    let url = link(node, view.site, page, base_url).await;
    ChatPage { url, is_encrypted: view.is_encrypted || would_open_encrypted }
}

/// The link to the page that a visitor reported, if it is one of the site's. Call it on the cluster's runtime.
pub async fn link(node: &ClusterNode, site: SiteId, page: Option<&str>, base_url: &str) -> Option<String> {
    let page = page?;
    let appearance = appearance::stored(node, site).await.unwrap_or_default();
    own_page(page, base_url, &appearance).map(with_open_chat)
}

fn with_open_chat(mut page: Url) -> String {
    let is_kept = |pair: &&str| !pair.is_empty() && *pair != OPEN_CHAT_PARAMETER;
    let mut pairs: Vec<&str> = page.query().unwrap_or_default().split('&').filter(is_kept).collect();
    pairs.push(OPEN_CHAT_PARAMETER);
    let query = pairs.join("&");
    page.set_query(Some(&query));
    page.into()
}

fn own_page(page: &str, base_url: &str, appearance: &Appearance) -> Option<Url> {
    let page = Url::parse(page).ok().filter(|url| matches!(url.scheme(), "https" | "http"))?;
    let is_hosted = Url::parse(base_url).is_ok_and(|base| base.origin() == page.origin());
    let is_listed = !appearance.origins.is_empty() && appearance.allows(&page.origin().ascii_serialization());
    (is_hosted || is_listed).then_some(page)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_keeps_the_query_and_opens_the_chat() {
        let page = Url::parse("https://shop.example/?everdesk_chat=open&q=a%20b#/cart").unwrap();
        assert_eq!(with_open_chat(page), "https://shop.example/?q=a%20b&everdesk_chat=open#/cart");
    }

    #[test]
    fn only_a_page_of_the_site_is_linked() {
        let listed = Appearance { origins: vec!["https://shop.example".to_owned()], ..Appearance::default() };
        let any = Appearance::default();
        for (page, appearance, is_linked) in [
            ("https://shop.example/cart", &listed, true),
            ("https://chat.shop.example/chat/", &any, true),
            ("https://shop.example/cart", &any, false),
            ("https://shop.example.evil.example/", &listed, false),
            ("blob:https://shop.example/1", &listed, false),
            ("/cart", &listed, false),
        ] {
            let url = own_page(page, "https://chat.shop.example/", appearance);
            assert_eq!(url.as_ref().map(Url::as_str), is_linked.then_some(page), "{page}");
        }
    }
}
