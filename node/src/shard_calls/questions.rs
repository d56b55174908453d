//! Answers the questions that other nodes send with `calls::ask`.
//! Invariant: an answer has a limited size, and an unknown question gets an error.

use crate::admin::move_session::Seat;
use crate::admin::replicas::Held;
use crate::admin::sockets::Sockets;
use crate::api::desk::DeskView;
use crate::api::{Logins, OnlineResponse, SeatOfMine, local_dry_run};
use crate::calls::ask::{Ask, PeerResponse};
use crate::calls::session_list::SessionsResponse;
use crate::calls::sessions::SessionView;
use crate::connection::{ReceiveOutcome, forwarded_poll};
use crate::http::problem::Problem;
use crate::notices;
use crate::shard_calls::Local;
use crate::shard_calls::inbox::{
    Changes, Counts, InboxPart, Lines, local_changes, local_counts, local_customers, local_lines, local_list,
};
use cluster::node::{ClusterNode, TransferError};
use proto::ids::ShardId;
use serde::Serialize;
use std::sync::Arc;

/// Answers a question that another node has sent.
pub async fn answer(local: &Local, question: &[u8]) -> Vec<u8> {
    let told = match serde_json::from_slice::<Ask>(question) {
        Ok(ask) => match local.node.upgrade() {
            Some(node) => look(local, &node, ask).await,
            None => Err(Problem::unavailable("that node is stopping: try again in a moment")),
        },
        Err(_) => {
            Err(Problem::unavailable("that node runs an older version that does not support this request: upgrade it"))
        }
    };
    serde_json::to_vec(&told).expect("answers are plain data")
}

async fn look(local: &Local, node: &Arc<ClusterNode>, ask: Ask) -> PeerResponse {
    match ask {
        Ask::Held => told(&node.own_shards().into_iter().map(Held::of).collect::<Vec<_>>()),
        Ask::Replica { shard } => told(&read(node, move |node| Ok(replica_report(node, shard))).await?),
        Ask::Clock => told(&cluster::shard::now_ms()),
        Ask::Warnings => told(&crate::telemetry::warnings::all().iter().map(ToString::to_string).collect::<Vec<_>>()),
        Ask::WarningCauses => told(&crate::telemetry::warnings::all()),
        Ask::Encoder => told(&crate::bots::encoder::status()),
        Ask::Https => told(&crate::https::status()),
        Ask::Encryption(request) => told(&crate::encryption::answer(node.me, request).await?),
        Ask::Unheard => told(&node.unreachable_nodes()),
        Ask::Figures => told(&local.hub.figures.all()),
        Ask::Load => told(&read(node, |node| Ok(crate::health::load::local(node))).await?),
        Ask::AlertReport => told(&crate::alerts::local_report()),
        Ask::Leaders => told(&local.hub.leaders.remembered()),
        Ask::Lead { shard, to } => match node.transfer(shard, to).await {
            Ok(()) => told(&()),
            Err(error @ TransferError::NotTaken) => Err(Problem::unavailable(error.to_string())),
            Err(error @ TransferError::NotLeader) => Err(Problem::unavailable(error.to_string())),
            Err(error) => Err(Problem::refused(error.to_string())),
        },
        Ask::Sessions(ask) => told::<SessionsResponse>(&crate::calls::session_list::find(node, &ask)?),
        Ask::Session { session } => told::<SessionView>(&crate::calls::sessions::inspect(local, node, session).await?),
        Ask::Seat { agent } => told::<Seat>(&crate::admin::move_session::seat(node, agent).await?),
        Ask::Mine { agent } => told::<SeatOfMine>(&crate::api::local_seat(node, agent).await?),
        Ask::Logins { agent } => told::<Logins>(&crate::api::local_logins(node, agent).await?),
        Ask::Desk { site, only_seat } => told::<DeskView>(&crate::api::desk::inspect(node, site, only_seat).await?),
        Ask::DryRun { site, body } => told(&local_dry_run(node, site, body).await?),
        Ask::Picture { site, agent } => told(&crate::gateway::kept_picture(node, site, agent).await?),
        Ask::Frames { connection, n, frames } => {
            told::<ReceiveOutcome>(&local.hub.http_connections.take(&connection, n, frames.as_bytes()))
        }
        Ask::Poll { connection, after } => told(&forwarded_poll(&local.hub, &connection, after).await),
        Ask::Trace { session, seq } => told(&crate::admin::message_trace::steps(local, node.me, session, seq)),
        Ask::Sockets { after, limit } => told::<Sockets>(&crate::admin::sockets::page(local, after, limit)),
        Ask::Inbox(ask) => told::<InboxPart>(&read(node, move |node| local_list(node, &ask)).await?),
        Ask::InboxCounts { site } => told::<Counts>(&read(node, move |node| local_counts(node, site)).await?),
        Ask::InboxLines { site, sessions } => {
            told::<Lines>(&read(node, move |node| local_lines(node, site, &sessions)).await?)
        }
        Ask::InboxChanges(ask) => told::<Changes>(&read(node, move |node| local_changes(node, &ask)).await?),
        Ask::Customers(ask) => told(&read(node, move |node| local_customers(node, &ask)).await?),
        Ask::Customer { site, session } => told(&crate::api::customers::inspect(node, site, session).await?),
        Ask::Online(ask) => told::<OnlineResponse>(&crate::api::on_this_node(local, &ask)),
        Ask::Blocked { sessions } => {
            told(&read(node, move |node| Ok(crate::api::local_blocked(node, sessions))).await?)
        }
        Ask::StorageUsage => told(&local.hub.storage_quotas.measured()),
        Ask::EmbeddingPages { site } => told(&local.hub.embedding_pages.of_site(site)),
        Ask::Deliveries { webhook } => told(&local.hub.deliveries.of(webhook)),
        Ask::PluginActivity { site, name } => told(&local.plugins.activity(node, site, &name).await),
        Ask::Present { session } => told(&crate::email::on_this_node(&local.hub, session)),
        Ask::PresentAmong { sessions } => told(&crate::sla::departures::present(&local.hub, sessions)),
        Ask::ConversationTimes { site, sessions } => {
            told(&read(node, move |node| super::reports::local_times(node, site, &sessions)).await?)
        }
        Ask::NoticesWanted => told(&read(node, |node| Ok(notices::agents_here(node))).await?),
        Ask::WantNotices { agent } => {
            local.hub.notices.want([agent]);
            told(&())
        }
        Ask::AtWork { agent } => told(&notices::local_activity(&local.hub, agent)),
        Ask::LogFilter => told(&crate::telemetry::filter().unwrap_or_default()),
        Ask::SetLogFilter { filter } => {
            crate::telemetry::set_filter(filter.as_deref()).map_err(Problem::refused)?;
            told(&crate::telemetry::filter().unwrap_or_default())
        }
        Ask::Fault(fault) => {
            crate::admin::drills::cause(local, node, &fault)?;
            told(&())
        }
    }
}

fn replica_report(node: &ClusterNode, shard: ShardId) -> Option<(Option<u64>, u64, bool)> {
    node.replica_report(shard).map(|of| (of.log_needed_after, of.state_bytes, of.is_index_rebuilding))
}

/// Reads rows on a thread that may wait for the disk.
async fn read<T: Send + 'static>(
    node: &Arc<ClusterNode>,
    look: impl FnOnce(&ClusterNode) -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    let node = node.clone();
    cluster::blocking(move || look(&node))
        .await
        .map_err(|_| Problem::unavailable("that node is stopping: try again in a moment"))?
}

fn told<T: Serialize>(value: &T) -> PeerResponse {
    serde_json::to_value(value).map_err(|_| Problem::fault("failed to encode the response"))
}
