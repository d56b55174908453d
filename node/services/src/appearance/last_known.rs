//! Reads a site's appearance from a remaining replica while the shard of its desk has no quorum, so that the widget
//! still loads and visitors can write to the other shards.
//! Invariant: only a replica that has caught up at some time since its start responds. An empty one would report that
//! any page may embed the widget.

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
use std::time::Duration;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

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

/// Whether the shard of a site's desk has lost its quorum.
pub fn is_desk_down(app: &App, site: SiteId) -> bool {
    !app.cluster.missing_for(app.cluster.router.shard_of(Target::Desk(site))).is_empty()
}

/// The current appearance, or the newest one that remains while the desk is down.
/// # Errors
/// The shard has no leader, and no replica responds.
pub async fn of_site(app: &App, site: SiteId) -> Result<Appearance, Problem> {
    if !is_desk_down(app, site) {
        return super::of_site(app, site).await;
    }
    let responses = ask_responsive(app, &LastAppearanceRequest { site }, RESPONSE_TIMEOUT).await;
    let newest = responses.into_iter().map(|(_, response)| response).max_by_key(|(applied, _)| *applied);
    newest.map(|(_, appearance)| appearance).ok_or_else(unavailable)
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
