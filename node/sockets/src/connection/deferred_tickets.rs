//! Finds the tickets that an agent's socket follows only on request, so that a hello costs no more with thousands.
//! Invariant: only a client that sets `defer_tickets` has any, and a conversation that is assigned later is never one.

use crate::calls::ask::ask_reachable;
use crate::calls::sessions::SessionState;
use crate::reads::inbox::{InboxRequest, LINES_MAX, Sort};
use crate::site::desk::ChannelName;
use cluster::node::ClusterNode;
use proto::ids::{AgentId, SessionId, SiteId};
use proto::model::reader::Reader;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::time::Duration;

/// The live chats of a node that takes longer are deferred too. The client finds them in its list.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Whether a `hello` frame sets `defer_tickets`. Only JSON has that field.
pub(super) fn is_requested(frame: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Frame {
        hello: Options,
    }
    #[derive(Deserialize)]
    struct Options {
        defer_tickets: bool,
    }
    serde_json::from_slice::<Frame>(frame).is_ok_and(|frame| frame.hello.defer_tickets)
}

/// Returns the agent's `sessions` without the live chats. It reads the lists, which does not touch any ticket.
pub(super) async fn among(
    node: &ClusterNode,
    site: SiteId,
    agent: AgentId,
    mut sessions: BTreeSet<SessionId>,
) -> BTreeSet<SessionId> {
    if sessions.is_empty() {
        return sessions;
    }
    let chats = |channel| InboxRequest {
        states: vec![SessionState::Open],
        agent: Some(agent),
        channel: Some(channel),
        ..InboxRequest::all(Reader::agent(site, agent), Sort::Wait, LINES_MAX)
    };
    let web = chats(ChannelName::Web);
    let app = chats(ChannelName::App);
    let (on_web, in_app) =
        tokio::join!(ask_reachable(node, &web, RESPONSE_TIMEOUT), ask_reachable(node, &app, RESPONSE_TIMEOUT));
    for (_, line) in on_web.into_iter().chain(in_app).flat_map(|(_, page)| page.lines) {
        sessions.remove(&line.session);
    }
    sessions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tickets_are_deferred_only_on_request() {
        assert!(is_requested(br#"{"id":1,"hello":{"token":"t","device":"d","defer_tickets":true}}"#));
        assert!(!is_requested(br#"{"id":1,"hello":{"token":"t","device":"d","defer_tickets":false}}"#));
        assert!(!is_requested(br#"{"id":1,"hello":{"token":"t","device":"d"}}"#));
    }
}
