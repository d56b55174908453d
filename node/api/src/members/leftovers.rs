//! Deletes the data that removed agents left behind, because a shard was unavailable or a backup was restored. Also
//! hands over the snoozed conversations of all who can no longer have any.
//! Invariant: the leader of a site's desk repeats this until it succeeds, after its start and after each such change.

use super::accounts::remove_profile;
use super::handover::hand_over_snoozed;
use super::password_links::addresses::{self, AddressBook};
use actix_web::web::Data;
use cluster::meta::MetaState;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::resources;
use proto::ids::{AgentId, SiteId};
use proto::log::command::{ChangedBy, Target};
use proto::model::resources::ItemKind;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The agents of a site who cannot have conversations.
#[derive(Default, PartialEq, Eq)]
struct Leavers {
    /// Includes suspended agents and viewers.
    all: BTreeSet<AgentId>,
    removed: BTreeSet<AgentId>,
}

/// Runs until the node stops.
pub async fn watch(app: Data<App>) {
    let mut finished: BTreeMap<SiteId, Leavers> = BTreeMap::new();
    let mut version = app.cluster.version();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        // A finalized upgrade can make a handover possible.
        if version != app.cluster.version() {
            version = app.cluster.version();
            finished.clear();
        }
        let Some(sites) = app.cluster.with_meta(leavers) else { continue };
        // An agent who was reactivated can be suspended again.
        finished.retain(|site, _| sites.contains_key(site));
        for (site, agents) in sites {
            let router = &app.cluster.router;
            let is_leader =
                router.local(router.shard_of(Target::Desk(site))).is_some_and(|desk| desk.serving().is_some());
            if !is_leader || finished.get(&site) == Some(&agents) {
                continue;
            }
            let result = Box::pin(clean_up(&app, site, &agents)).await;
            match result {
                Ok(()) => drop(finished.insert(site, agents)),
                Err(problem) => {
                    tracing::warn!(%site, reason = problem.detail, "failed to clean up after agents who have left");
                }
            }
        }
    }
}

fn leavers(state: &MetaState) -> BTreeMap<SiteId, Leavers> {
    let mut sites: BTreeMap<SiteId, Leavers> = BTreeMap::new();
    for (&agent, row) in &state.agents {
        // Nobody on a closed site can have conversations, so there is no successor.
        if !state.is_assignable(agent) && !state.is_closed(row.site) {
            sites.entry(row.site).or_default().all.insert(agent);
        }
        if state.is_removed(agent) {
            sites.entry(row.site).or_default().removed.insert(agent);
        }
    }
    sites
}

async fn clean_up(app: &App, site: SiteId, leavers: &Leavers) -> Result<(), Problem> {
    if !leavers.removed.is_empty() {
        Box::pin(delete(app, site, &leavers.removed)).await?;
    }
    for &agent in &leavers.all {
        Box::pin(hand_over_snoozed(app, agent, ChangedBy::Operator)).await?;
    }
    Ok(())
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
