//! Reads the addresses from which teammates send emails with their own mail programs.

use crate::app::App;
use crate::resources;
use node_base::http::problem::Problem;
use proto::ids::{AgentId, SiteId};
use proto::model::resources::ItemKind;
use proto::version::Feature;
use serde::Deserialize;
use std::collections::BTreeSet;

/// The part of an `ItemKind::AgentEmail` that is needed here.
#[derive(Deserialize)]
struct SavedAddress {
    email: String,
}

/// The addresses that a site's active agents have saved, and their usernames that are addresses, in lower case. Before
/// version 7, nobody is recognized.
pub(super) async fn addresses(app: &App, site: SiteId) -> Result<BTreeSet<String>, Problem> {
    if !app.cluster.has(Feature::OpenThreads) {
        return Ok(BTreeSet::new());
    }
    let items = resources::items(app, site, ItemKind::AgentEmail).await?;
    let addresses = app.cluster.with_meta(|state| {
        let saved = items.iter().filter_map(|item| {
            state.active_agent(item.name.parse::<AgentId>().ok()?)?;
            serde_json::from_str::<SavedAddress>(&item.text).ok().map(|saved| saved.email.to_ascii_lowercase())
        });
        let agents = state.agents_of(site).filter_map(|agent| state.active_agent(agent));
        let usernames = agents.filter(|row| row.name.contains('@')).map(|row| row.name.to_ascii_lowercase());
        saved.chain(usernames).collect::<BTreeSet<String>>()
    });
    Ok(addresses.unwrap_or_default())
}
