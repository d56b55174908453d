//! Decides whether an email must direct its reader to the chat, because an encrypted conversation refuses plain-text
//! replies.
//! Invariant: an email links only to an origin of the site, although the visitor's page can report any URL.

use chat::SessionView;
use cluster::node::ClusterNode;
use node_services::appearance::{self, Appearance};
use url::Url;

/// A conversation that can continue only in the chat.
pub struct EncryptedChat {
    /// The page on which the visitor wrote. Their browser keeps the conversation's keys for that website only.
    pub url: Option<String>,
}

/// `None` if the session accepts a reply by email. `base_url` is the site's public URL for Everdesk.
pub(super) async fn chat_of(node: &ClusterNode, view: &SessionView, base_url: &str) -> Option<EncryptedChat> {
    let is_on = node.with_meta(|state| state.keyring(view.site).is_some_and(|keyring| keyring.enabled)) == Some(true);
    let would_open_encrypted = is_on && view.open.is_none() && view.link.is_none();
    if !view.is_encrypted && !would_open_encrypted {
        return None;
    }
    let appearance = appearance::stored(node, view.site).await.unwrap_or_default();
    let page = view.facts.iter().find(|(name, _)| name == "page");
    Some(EncryptedChat { url: page.and_then(|(_, page)| own_page(page, base_url, &appearance)) })
}

fn own_page(page: &str, base_url: &str, appearance: &Appearance) -> Option<String> {
    let page = Url::parse(page).ok().filter(|url| matches!(url.scheme(), "https" | "http"))?;
    let is_hosted = Url::parse(base_url).is_ok_and(|base| base.origin() == page.origin());
    let is_listed = !appearance.origins.is_empty() && appearance.allows(&page.origin().ascii_serialization());
    (is_hosted || is_listed).then(|| page.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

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
            assert_eq!(url.as_deref(), is_linked.then_some(page), "{page}");
        }
    }
}
