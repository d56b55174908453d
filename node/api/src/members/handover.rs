//! Hands the snoozed conversations of a removed or suspended agent, or of a viewer, to a teammate. That includes those
//! that wait for the customer. The agent's shard does not list them, so it cannot queue them like the open ones.
//! Invariant: each keeps its snooze, and one that has changed meanwhile is left alone.

use cluster::meta::MetaState;
use node_base::http::problem::Problem;
use node_helpdesk::conversations::inbox::read_page;
use node_services::app::App;
use node_sockets::calls::meta::read_meta;
use node_sockets::calls::sessions::{SessionState, read_session};
use node_sockets::calls::shards::call_session;
use node_sockets::reads::inbox::{InboxRequest, LINES_MAX, Sort};
use proto::ids::{AgentId, SiteId};
use proto::log::command::{ChangedBy, Command};
use proto::model::reader::Reader;
use proto::peer::ShardCall;
use proto::version::Feature;
use std::cmp::Reverse;

/// Does nothing if `leaver` can have conversations.
/// # Errors
/// A shard has no leader, or a conversation changed during its handover. The call can be repeated.
#[expect(clippy::disallowed_methods, reason = "all of a leaver's conversations need an owner, and none is returned")]
pub(super) async fn hand_over_snoozed(app: &App, leaver: AgentId, by: ChangedBy) -> Result<(), Problem> {
    // In earlier versions, a reassignment ends the snooze.
    if !app.cluster.has(Feature::DeskDefaults) {
        return Ok(());
    }
    let found = read_meta(app, |state| {
        let site = state.agents.get(&leaver).filter(|_| !state.is_assignable(leaver))?.site;
        Some((site, successor(state, site, by)?))
    })?;
    let Some((site, agent)) = found else { return Ok(()) };
    let mut request = InboxRequest::all(Reader::system(Some(site)), Sort::Last, LINES_MAX);
    request.states = vec![SessionState::Snoozed];
    request.agent = Some(leaver);
    loop {
        let page = read_page(app, &request).await?;
        for line in &page.lines {
            let session = line.session;
            let view = read_session(app, request.reader, session).await?;
            if view.snoozed_until_ms.is_some() && view.last_agent == Some(leaver) {
                let command = Command::ReassignIfUnchanged { session, agent, seen: view.head };
                call_session(app, session, ShardCall::Propose(command)).await?;
            }
        }
        if page.partial {
            return Err(Problem::unavailable("a shard has no leader"));
        }
        request.after = page.next;
        if request.after.is_none() {
            return Ok(());
        }
    }
}

/// The teammate who made the change, or else the earliest one with the highest role.
fn successor(state: &MetaState, site: SiteId, by: ChangedBy) -> Option<AgentId> {
    let teammates = state.agents_of(site).filter(|agent| state.is_assignable(*agent) && !state.is_invited(*agent));
    teammates.max_by_key(|&agent| {
        let is_caller = matches!(by, ChangedBy::Agent(caller) if caller == agent);
        (is_caller, state.agents.get(&agent).map(|row| row.role), Reverse(agent))
    })
}
