//! Gives `channels::customer` access to the cluster's shards.

use crate::calls::ask::ask_leader;
use crate::calls::shards::{done, local_shard, read_as_leader, unreadable};
use crate::conditions::ConditionView;
use channels::customer::{self, CustomerSource, Error};
use chat::RuleContext;
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::{SessionId, ShardId, SiteId};
use proto::log::command::Target;
use proto::model::connector::ConnectorKind;
use proto::model::customer::SessionDetails;
use proto::peer::{ShardCall, ShardReply};
use proto::version::Feature;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The cluster as a source of customers. Use it only on the cluster's runtime.
pub struct ClusterSource<'a>(pub &'a ClusterNode);

impl CustomerSource for ClusterSource<'_> {
    async fn call_shard(&self, target: Target, call: ShardCall) -> Result<ShardReply, Error> {
        let router = &self.0.router;
        Ok(done(router.call(router.shard_of(target), call).await)?)
    }

    async fn details(&self, site: SiteId, session: SessionId) -> Result<Option<SessionDetails>, Error> {
        let shard = self.0.router.shard_of(Target::Session(session));
        let request = SessionDetailsRequest { site, session };
        Box::pin(ask_leader(self.0, shard, &request)).await.ok_or_else(unavailable)
    }

    async fn tested_facts(&self, site: SiteId) -> Result<Vec<String>, Error> {
        let shard = self.0.router.shard_of(Target::Desk(site));
        let request = RouteFactsRequest { site };
        let mut facts = Box::pin(ask_leader(self.0, shard, &request)).await.ok_or_else(unavailable)?;
        facts.extend(bot_facts(self.0, site));
        Ok(facts)
    }
}

fn unavailable() -> Error {
    Problem::unavailable("the customer cannot be read right now: try again in a moment").into()
}

/// The facts that the site's bots and experiments test.
fn bot_facts(node: &ClusterNode, site: SiteId) -> Vec<String> {
    #[derive(Deserialize)]
    struct Stored {
        settings: Settings,
    }
    #[derive(Deserialize)]
    struct Settings {
        #[serde(default)]
        when: Vec<ConditionView>,
    }
    let stored: Option<Vec<String>> = node.with_meta(|state| {
        let all = state.connectors_of(site, ConnectorKind::Bot);
        all.chain(state.connectors_of(site, ConnectorKind::Experiment)).map(|(_, json)| json.to_owned()).collect()
    });
    let all = stored.iter().flatten().filter_map(|json| serde_json::from_str::<Stored>(json).ok());
    let when: Vec<ConditionView> = all.flat_map(|stored| stored.settings.when).collect();
    when.iter().flat_map(ConditionView::alternatives).map(|one| one.fact.clone()).collect()
}

/// Updates a signed-in visitor's copy of their customer's attributes. If that fails, the chat is routed by its session's
/// data until the visitor connects again.
pub async fn refresh(node: Arc<ClusterNode>, site: SiteId, session: SessionId) {
    if let Err(error) = Box::pin(customer::refresh(&ClusterSource(&node), site, session)).await {
        tracing::debug!(%site, %session, status = error.status, "a visitor's customer could not be read");
    }
}

/// Updates a session's copy of its customer's name.
/// # Errors
/// A shard has no leader.
pub async fn refresh_name(node: Arc<ClusterNode>, site: SiteId, session: SessionId) -> Result<(), Problem> {
    Ok(Box::pin(customer::refresh_name(&ClusterSource(&node), site, session)).await?)
}

#[derive(Debug, Serialize, Deserialize)]
pub struct SessionDetailsRequest {
    pub site: SiteId,
    pub session: SessionId,
}

impl PeerRequest for SessionDetailsRequest {
    const NAME: &str = "session_details";
    type Response = Option<SessionDetails>;
}

/// # Errors
/// This node does not lead the session's shard.
pub async fn local_details(
    node: &ClusterNode,
    SessionDetailsRequest { site, session }: SessionDetailsRequest,
) -> Result<Option<SessionDetails>, Problem> {
    let shard = local_shard(node, Target::Session(session), "session")?;
    read_as_leader(&shard, "session", |state, rows| state.session_details(rows, site, session)).await
}

/// Lets rules see the labels of the customer's earlier conversations, which are kept from version 7.
/// # Errors
/// A shard has no leader. The rules must be tried again.
pub async fn add_earlier_labels(
    node: &ClusterNode,
    site: SiteId,
    session: SessionId,
    context: &mut RuleContext,
) -> Result<(), Error> {
    if !node.has(Feature::PastConversations) {
        return Ok(());
    }
    let others = Box::pin(customer::other_sessions(&ClusterSource(node), site, session, &context.sender)).await?;
    let own = read_labels(node, site, vec![session]).await?;
    let mut all = read_labels(node, site, others.sessions).await?;
    all.extend(own.iter().cloned());
    context.disclosed_labels = if others.is_disclosed { all.clone() } else { own };
    context.earlier_labels = all;
    Ok(())
}

async fn read_labels(node: &ClusterNode, site: SiteId, sessions: Vec<SessionId>) -> Result<BTreeSet<String>, Error> {
    let mut by_shard: BTreeMap<ShardId, Vec<SessionId>> = BTreeMap::new();
    for session in sessions {
        by_shard.entry(node.router.shard_of(Target::Session(session))).or_default().push(session);
    }
    let mut labels = BTreeSet::new();
    for (shard, sessions) in by_shard {
        let request = SessionLabelsRequest { site, sessions };
        labels.extend(Box::pin(ask_leader(node, shard, &request)).await.ok_or_else(unavailable)?);
    }
    Ok(labels)
}

/// Requests the labels of all conversations of these sessions, which are in one shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct SessionLabelsRequest {
    pub site: SiteId,
    pub sessions: Vec<SessionId>,
}

impl PeerRequest for SessionLabelsRequest {
    const NAME: &str = "session_labels";
    type Response = BTreeSet<String>;
}

/// # Errors
/// This node does not lead the sessions' shard.
pub fn local_labels(node: &ClusterNode, request: &SessionLabelsRequest) -> Result<BTreeSet<String>, Problem> {
    let Some(first) = request.sessions.first() else { return Ok(BTreeSet::new()) };
    let shard = local_shard(node, Target::Session(*first), "session")?;
    let labels = shard.peek(|state, rows| state.labels_of(rows, request.site, &request.sessions));
    labels.map_err(|error| unreadable(&shard, &error))
}

/// Requests the facts that a site's routes test.
#[derive(Debug, Serialize, Deserialize)]
pub struct RouteFactsRequest {
    pub site: SiteId,
}

impl PeerRequest for RouteFactsRequest {
    const NAME: &str = "route_facts";
    type Response = Vec<String>;
}

/// # Errors
/// This node does not lead the shard of the site's desk.
pub fn local_route_facts(node: &ClusterNode, site: SiteId) -> Result<Vec<String>, Problem> {
    let shard = local_shard(node, Target::Desk(site), "desk")?;
    shard.peek(|state, rows| state.route_facts(rows, site)).map_err(|error| unreadable(&shard, &error))
}
