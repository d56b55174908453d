//! Tests of agents' and visitors' daily work: routing, conversations, customers, search and reports.
//! The unit tests in `chat/src/tests` cover the individual routing rules.

mod accepts;
mod acts;
mod appearance;
pub mod attachments;
mod automations;
mod complaints;
mod conditions;
mod conversation;
mod customer_links;
mod customers;
mod devices;
mod events;
mod filters;
mod inbox;
mod known_customer;
mod macros;
mod notifications;
mod presence;
mod queue_positions;
mod race;
mod reply_paths;
pub mod reports;
mod reports_sla;
mod scarce;
mod search;
mod seat;
mod session_moves;
mod supervisors;
mod tickets;
mod triggers;
mod unsubmitted;
pub mod visitors;
mod webhook_events;
mod webhooks;
mod widget;
mod workflows;

use crate::support::admin_get;
use anyhow::{Context, ensure};
use everdesk_client::ClientError;
use harness::cluster::{Cluster, SITE};
use harness::person::Person;
use harness::wait;
use proto::client::ErrorCode;
use proto::ids::{AgentId, SiteId};
use proto::log::command::Target;
use serde_json::Value;

const PASSWORD: &str = "correct horse battery staple";
/// The desk of the cluster's first site.
const DESK: Target = Target::Desk(SiteId(1));

/// Runs `everdesk admin` and returns its JSON.
async fn admin(cluster: &Cluster, args: &[&str]) -> anyhow::Result<Value> {
    let args = [&["admin"], args, &["--json"]].concat();
    let text = cluster.command(&args, "").await?;
    serde_json::from_str(&text).with_context(|| format!("{args:?}: {text}"))
}

/// Runs `everdesk admin` with a command that returns nothing.
async fn admin_command(cluster: &Cluster, args: &[&str]) -> anyhow::Result<()> {
    cluster.command(&[&["admin"], args].concat(), "").await.map(drop)
}

async fn set_team(cluster: &Cluster, team: &str, args: &[&str]) -> anyhow::Result<()> {
    admin(cluster, &[&["teams", "set", SITE, team, "--name", team], args].concat()).await.map(drop)
}

async fn set_seat(cluster: &Cluster, agent: AgentId, capacity: u32, args: &[&str]) -> anyhow::Result<()> {
    let (agent, capacity) = (agent.to_string(), capacity.to_string());
    admin(cluster, &[&["seats", "set", SITE, &agent, "--capacity", &capacity], args].concat()).await.map(drop)
}

async fn desk(cluster: &Cluster) -> anyhow::Result<Value> {
    admin_get(cluster, &format!("/admin/v1/sites/{SITE}/desk")).await
}

async fn connect_agents<const N: usize>(cluster: &Cluster, names: [&str; N]) -> anyhow::Result<Vec<(AgentId, Person)>> {
    let mut agents = Vec::new();
    for (index, name) in names.into_iter().enumerate() {
        cluster.add_agent(name, PASSWORD).await?;
        agents.push(Person::agent(cluster, name, PASSWORD, index).await?);
    }
    Ok(agents)
}

/// Returns the error code of a rejected request.
fn refused<T: std::fmt::Debug>(result: Result<T, ClientError>) -> anyhow::Result<ErrorCode> {
    match result {
        Err(ClientError::Refused(error)) => Ok(error.code),
        other => anyhow::bail!("not refused: {other:?}"),
    }
}

/// Returns the node that leads a shard.
async fn leader(cluster: &Cluster, target: Target) -> anyhow::Result<u64> {
    let overview = cluster.overview().await?;
    let shard = target.shard(overview.data_shards().count() as u32).to_string();
    let found = wait::until("the shard has a leader", wait_timeout(), async || {
        let view = admin_get(cluster, &format!("/admin/v1/shards/{shard}")).await.ok()?;
        view["leader"].as_str()?.trim_start_matches('n').parse::<u64>().ok()
    });
    found.await
}

fn wait_timeout() -> std::time::Duration {
    harness::person::DEFAULT_TIMEOUT
}

/// Waits until the queue is empty and no agent has a conversation.
async fn wait_until_idle(cluster: &Cluster) -> anyhow::Result<()> {
    let empty = wait::until("the desk is empty", wait_timeout(), async || {
        let view = desk(cluster).await.ok()?;
        let seats = view["seats"].as_array()?;
        (view["queued"] == 0 && seats.iter().all(|seat| seat["open"] == 0)).then_some(())
    });
    let done = empty.await;
    ensure!(done.is_ok(), "{}", desk(cluster).await?);
    Ok(())
}
