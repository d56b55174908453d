//! Fills a site's empty public URL when an owner signs in, so that emails have links without any setup.
//! Invariant: the URL is that of a page on which an owner has entered their own credentials. A sign-in replaces only a
//! URL that another sign-in has filled, and only with one that more people can reach.

use super::addresses::{KIND, approve};
use actix_web::HttpRequest;
use actix_web::http::header;
use node_base::http::problem::Problem;
use node_channels::mailer::settings;
use node_services::app::App;
use node_services::http::cors::is_own_page;
use node_services::http::updates::SiteRevision;
use node_services::resources;
use proto::ids::SiteId;
use proto::log::command::SiteChange;
use proto::model::email::EmailRules;
use std::time::Duration;
use url::{Host, Url};

/// The longest delay of a sign-in.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The name of the item with the last URL that a sign-in has filled.
const FILLED_URL_ITEM: &str = "filled-url";

/// Who can open a URL.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reach {
    Nobody,
    Machine,
    Network,
    Public,
}

/// `request` is the owner's successful sign-in. After a failure, the next one tries again.
pub(crate) async fn fill_base_url(app: &App, site: SiteId, request: &HttpRequest) {
    // Only browsers send `Origin`. A script's `Host` is often an internal address.
    let origin = request.headers().get(header::ORIGIN).and_then(|value| value.to_str().ok());
    let origin = origin.filter(|origin| is_web_origin(origin) && is_own_page(app, origin, &[], request.headers()));
    let Some(origin) = origin else { return };
    if settings::configured(app, site).is_ok_and(|rules| reach_of(&rules.base_url) < reach_of(origin))
        && let Ok(Err(problem)) = tokio::time::timeout(TIMEOUT, Box::pin(store(app, site, origin))).await
    {
        tracing::warn!(%site, reason = problem.detail, "failed to fill the site's base_url");
    }
}

async fn store(app: &App, site: SiteId, origin: &str) -> Result<(), Problem> {
    let revision = SiteRevision::read(app, site).await?;
    let rules = settings::configured(app, site)?;
    if reach_of(&rules.base_url) >= reach_of(origin) || is_chosen(app, site, &rules.base_url).await? {
        return Ok(());
    }
    // These come first, because no later sign-in would repeat them.
    resources::put(app, site, KIND, FILLED_URL_ITEM.to_owned(), Some(&origin)).await?;
    approve(app, site, origin).await?;
    let rules = EmailRules { base_url: origin.to_owned(), ..rules };
    revision.put(app, vec![SiteChange::Email { rules }]).await
}

/// Whether someone has entered the site's `base_url`, so that it is neither empty nor filled by a sign-in.
/// # Errors
/// The shard of the site's desk has no leader.
pub(crate) async fn is_chosen(app: &App, site: SiteId, base_url: &str) -> Result<bool, Problem> {
    if base_url.is_empty() {
        return Ok(false);
    }
    let urls: Vec<(String, String)> = resources::all(app, site, KIND).await?;
    Ok(!urls.iter().any(|(name, url)| name == FILLED_URL_ITEM && url == base_url))
}

/// Whether the URL is valid, and is not that of a local machine or network.
pub(crate) fn is_public(url: &str) -> bool {
    reach_of(url) == Reach::Public
}

fn reach_of(url: &str) -> Reach {
    let Ok(url) = Url::parse(url) else { return Reach::Nobody };
    let (is_machine, is_network) = match url.host() {
        Some(Host::Ipv4(ip)) => (ip.is_loopback() || ip.is_unspecified(), ip.is_private() || ip.is_link_local()),
        Some(Host::Ipv6(ip)) => (ip.is_loopback() || ip.is_unspecified(), ip.is_unique_local()),
        Some(Host::Domain(name)) => {
            let last = name.rsplit('.').next().unwrap_or(name);
            (last == "localhost", last == name || ["local", "internal", "lan"].contains(&last))
        }
        None => return Reach::Nobody,
    };
    match (is_machine, is_network) {
        (true, _) => Reach::Machine,
        (false, true) => Reach::Network,
        (false, false) => Reach::Public,
    }
}

fn is_web_origin(text: &str) -> bool {
    let is_origin = Url::parse(text).is_ok_and(|url| url.origin().ascii_serialization() == text);
    is_origin && text.starts_with("http") && !text.contains(['"', '\''])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_ranked_by_who_can_reach_them() {
        for (hosts, reach) in [
            (["localhost:8080", "127.0.0.1", "[::1]"], Reach::Machine),
            (["192.168.1.5:8080", "desk", "desk.local"], Reach::Network),
            (["chat.shop.example", "203.0.113.7", "localhost.example"], Reach::Public),
        ] {
            assert!(hosts.iter().all(|host| reach_of(&format!("http://{host}")) == reach), "{hosts:?}");
        }
        assert_eq!(reach_of(""), Reach::Nobody);
    }

    #[test]
    fn only_a_plain_web_origin_becomes_the_base_url() {
        assert!(is_web_origin("https://chat.shop.example") && is_web_origin("http://localhost:8080"));
        for wrong in ["null", "ftp://shop.example", "https://shop.example/desk", "https://ann@shop.example"] {
            assert!(!is_web_origin(wrong), "{wrong}");
        }
    }
}
