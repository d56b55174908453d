//! Deletes the data that removed agents left behind, because a shard was unavailable or a backup was restored.
//! Invariant: the leader of a site's desk repeats this until it succeeds, after its start and after each removal.

use super::accounts::remove_profile;
use super::password_links::addresses::{self, AddressBook};
use actix_web::web::Data;
use cluster::meta::MetaState;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::resources;
use proto::ids::{AgentId, SiteId};
use proto::log::command::Target;
use proto::model::resources::ItemKind;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Runs until the node stops.
pub async fn watch(app: Data<App>) {
    let mut finished: BTreeMap<SiteId, BTreeSet<AgentId>> = BTreeMap::new();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        for (site, agents) in app.cluster.with_meta(removed_agents).unwrap_or_default() {
            let router = &app.cluster.router;
            let is_leader =
                router.local(router.shard_of(Target::Desk(site))).is_some_and(|desk| desk.serving().is_some());
            if !is_leader || finished.get(&site) == Some(&agents) {
                continue;
            }
            let deleted = Box::pin(delete(&app, site, &agents)).await;
            match deleted {
                Ok(()) => drop(finished.insert(site, agents)),
                Err(problem) => {
                    tracing::warn!(%site, reason = problem.detail, "failed to delete the data of removed agents");
                }
            }
        }
    }
}

fn removed_agents(state: &MetaState) -> BTreeMap<SiteId, BTreeSet<AgentId>> {
    let mut sites: BTreeMap<SiteId, BTreeSet<AgentId>> = BTreeMap::new();
    for (agent, _) in state.accounts.iter().filter(|(_, account)| account.removed) {
        if let Some(row) = state.agents.get(agent) {
            sites.entry(row.site).or_default().insert(*agent);
        }
    }
    sites
}

async fn delete(app: &App, site: SiteId, agents: &BTreeSet<AgentId>) -> Result<(), Problem> {
    let book = AddressBook::read(app, site).await?;
    for &agent in agents {
        remove_profile(app, site, agent).await?;
        if book.addresses.contains_key(&agent) {
            addresses::remove(app, site, agent).await?;
        }
    }
    let is_removed = |name: &str| name.parse::<AgentId>().is_ok_and(|agent| agents.contains(&agent));
    resources::remove_where(app, site, ItemKind::Picture, is_removed).await?;
    resources::remove_personal_orphans(app, site).await
}
