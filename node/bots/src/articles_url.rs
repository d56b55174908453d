//! Finds the public address of a site's articles, for links in chat messages.

use super::Bots;
use bots::KnowledgeBase;
use knowledge::article::path_segment;
use node_base::http::scheme;
use node_services::appearance;
use proto::ids::SiteId;

impl Bots {
    /// The start of the site's article URLs, such as `https://chat.shop.example/help/shop/articles/`.
    /// `None`: the help center is off, or the site's public address is not known. It can ask the site's desk.
    pub async fn articles_url(&self, site: SiteId) -> Option<String> {
        let node = self.node()?;
        let (name, configured) = node.with_meta(|state| {
            let base_url = state.site_emails.get(&site).map(|row| row.rules.base_url.clone());
            Some((state.sites.get(&site)?.name.clone(), base_url.filter(|url| !url.is_empty())))
        })??;
        let origin = configured.or_else(|| scheme::origin().map(str::to_owned))?;
        let is_on = Box::pin(appearance::stored(&node, site)).await?.has_help_center();
        is_on.then(|| format!("{}/help/{}/articles/", origin.trim_end_matches('/'), path_segment(&name)))
    }

    /// Like [`Bots::articles_url`], but `None` at no cost if no answer would end with a link.
    pub async fn articles_url_for(&self, site: SiteId, base: &KnowledgeBase) -> Option<String> {
        if base.help_center.has_rich_articles() { self.articles_url(site).await } else { None }
    }
}
