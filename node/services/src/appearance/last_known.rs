//! Reads a site's appearance from a remaining replica while the shard of its desk has no quorum, so that the widget
//! still loads and visitors can write to the other shards.
//! Invariant: a replica responds only if it has caught up at least once since it started. An empty replica would report
//! that any page may embed the widget.

use super::Appearance;
use crate::app::App;
use crate::resources;
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_sockets::calls::ask::ask_responsive;
use proto::ids::SiteId;
use proto::log::command::Target;
use proto::model::resources::{Item, ItemKind};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// A placeholder origin that matches no page. It is used instead of an empty list, which would allow every page.
const NO_ORIGIN: &str = "https://none.invalid";

/// Requests the appearance that a node's replica has stored, whether or not it leads.
#[derive(Debug, Serialize, Deserialize)]
pub struct LastAppearanceRequest {
    pub site: SiteId,
}

impl PeerRequest for LastAppearanceRequest {
    const NAME: &str = "last_appearance";
    /// The replica's applied index, and what it has stored.
    type Response = (u64, Appearance);
}

/// The current appearance, or, while the desk is down, the newest one on any replica. A replica may be older than
/// `cached`, so the result has only the origins that both allow.
/// # Errors
/// The shard has no leader, and no replica responds.
pub async fn of_site(app: &App, site: SiteId, cached: Option<&Appearance>) -> Result<Appearance, Problem> {
    if !app.cluster.is_desk_down(site) {
        return super::of_site(app, site).await;
    }
    let responses = ask_responsive(app, &LastAppearanceRequest { site }, RESPONSE_TIMEOUT).await;
    let newest = responses.into_iter().map(|(_, response)| response).max_by_key(|(applied, _)| *applied);
    let (_, newest) = newest.ok_or_else(unavailable)?;
    Ok(Appearance {
        origins: cached.map_or(newest.origins.clone(), |cached| shared_origins(cached, &newest)),
        ..newest
    })
}

/// The origins that both allow.
fn shared_origins(cached: &Appearance, stored: &Appearance) -> Vec<String> {
    let listed: BTreeSet<&String> = cached.origins.iter().chain(&stored.origins).collect();
    let has_list = !listed.is_empty();
    let shared = listed.into_iter().filter(|origin| cached.allows(origin) && stored.allows(origin));
    let shared: Vec<String> = shared.cloned().collect();
    if shared.is_empty() && has_list { vec![NO_ORIGIN.to_owned()] } else { shared }
}

/// Reads this node's replica. May wait for the disk.
/// # Errors
/// This node has no replica that has caught up.
pub fn on_this_node(node: &ClusterNode, site: SiteId) -> Result<(u64, Appearance), Problem> {
    let shard = node.router.local(node.router.shard_of(Target::Desk(site)));
    let shard = shard.filter(|shard| shard.group.core.catch_up.was_current()).ok_or_else(unavailable)?;
    let items: Vec<Item> =
        shard.peek(|state, rows| state.items(rows, site, ItemKind::Appearance)).map_err(|_| unavailable())?;
    Ok((shard.group.core.applied_index(), super::from_items(resources::parse(items))))
}

fn unavailable() -> Problem {
    Problem::unavailable("the site's shard has no leader right now: try again in a moment")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_is_allowed_only_if_cache_and_replica_allow_it() {
        let (a, b, any_shop, one_shop) = ("https://a.example", "https://b.example", "https://*.shop", "https://x.shop");
        let with_origins = |origins: &[&str]| Appearance {
            origins: origins.iter().map(ToString::to_string).collect(),
            ..Appearance::default()
        };
        let cases: [[&[&str]; 3]; 7] = [
            [&[], &[], &[]],
            [&[a], &[], &[a]],
            [&[], &[a], &[a]],
            [&[a], &[a, b], &[a]],
            [&[a], &[b], &[NO_ORIGIN]],
            [&[one_shop], &[any_shop], &[one_shop]],
            [&[a, any_shop], &[any_shop], &[any_shop]],
        ];
        for [cached, stored, expected] in cases {
            assert_eq!(
                shared_origins(&with_origins(cached), &with_origins(stored)),
                expected,
                "{cached:?} and {stored:?}"
            );
        }
    }
}
