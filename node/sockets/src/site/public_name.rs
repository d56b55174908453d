//! Reads the name by which visitors know a site, which is the value of `{{site}}`.

use cluster::node::ClusterNode;
use proto::ids::SiteId;
use proto::log::command::Target;
use proto::model::resources::ItemKind;
use proto::peer::{ShardCall, ShardReply};
use serde::Deserialize;

/// The part of the widget's appearance that names the site.
#[derive(Deserialize)]
struct Named {
    name: String,
}

/// The name in the widget, or else the site's ID. `None`: the desk did not respond.
pub async fn public_name(node: &ClusterNode, site: SiteId) -> Option<String> {
    let shard = node.router.shard_of(Target::Desk(site));
    let call = ShardCall::Resources { site, kind: ItemKind::Appearance };
    let ShardReply::Resources(items) = node.router.call(shard, call).await else { return None };
    let named = items.iter().find_map(|item| serde_json::from_str::<Named>(&item.text).ok());
    let id = || node.with_meta(|state| state.sites.get(&site).map(|row| row.name.clone())).flatten();
    named.map(|named| named.name).or_else(id)
}
