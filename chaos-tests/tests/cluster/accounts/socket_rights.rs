//! Tests that a socket has exactly the permissions that its user currently has.

use crate::requests::{call, json_of};
use crate::support::{PASSWORD, add_account, admin_call, call_ok};
use anyhow::ensure;
use everdesk_client::http;
use harness::cluster::{Cluster, SITE};
use harness::person::{DEFAULT_TIMEOUT, Person};
use harness::socket::Socket;
use harness::wait;
use serde_json::json;

#[tokio::test]
async fn leader_authorizes_cursors_for_unfollowed_sessions() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--shards", "1"]).await?;
    let (_, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
    let (_, bob_token) = add_account(&cluster, SITE, "bob", "agent").await?;
    let (_, ann) = Person::agent(&cluster, "ann", PASSWORD, 0).await?;
    let (created, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(created.session, "hello").await?;
    ann.wait("the conversation", |received| received.assignee(created.session)).await?;
    // A new socket is not subscribed to a closed conversation, but the last agent may still mark it as read.
    ann.client.close_because(created.session, "solved").await?;
    let cursor = json!({ "id": 2, "cursor": { "session": created.session.to_string(), "read": 1 } });
    for (token, expected) in [(&ann_token, "\"read\":"), (&bob_token, "forbidden")] {
        let mut socket = Socket::hello(&cluster.node(1).client, token, None).await?;
        let response = socket.ask(&cursor, DEFAULT_TIMEOUT, &mut Vec::new()).await?.to_string();
        ensure!(response.contains(expected), "{response}");
    }
    // These requests must also work without a subscription.
    let mut socket = Socket::hello(&cluster.node(1).client, &ann_token, None).await?;
    for (verb, expected) in [("history", "hello"), ("close", "\"ok\"")] {
        let frame = json!({ "id": 2, verb: { "session": created.session.to_string() } });
        let response = socket.ask(&frame, DEFAULT_TIMEOUT, &mut Vec::new()).await?.to_string();
        ensure!(response.contains(expected), "{verb}: {response}");
    }
    Ok(())
}

#[tokio::test]
async fn demoted_supervisor_stops_watching() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--shards", "1"]).await?;
    let (sue, token) = add_account(&cluster, SITE, "sue", "supervisor").await?;
    let mut socket = Socket::hello(&cluster.node(1).client, &token, None).await?;
    let mut pushes = Vec::new();
    socket.ask(&json!({ "id": 2, "seat": { "state": "away" } }), DEFAULT_TIMEOUT, &mut pushes).await?;
    let (created, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(created.session, "first").await?;
    let session = created.session.to_string();
    socket.ask(&json!({ "id": 3, "watch": { "session": session, "on": true } }), DEFAULT_TIMEOUT, &mut pushes).await?;
    let ping = json!({ "id": 4, "ping": {} });
    ensure!(
        socket.ask(&ping, DEFAULT_TIMEOUT, &mut pushes).await?.to_string().contains(&session),
        "the watch did not begin"
    );
    admin_call(&cluster, "PUT", &format!("/admin/v1/agents/{sue}/role"), &json!({ "role": "agent" })).await?;
    wait::until("the socket is unsubscribed from the session", DEFAULT_TIMEOUT, async || {
        (!socket.ask(&ping, DEFAULT_TIMEOUT, &mut pushes).await.ok()?.to_string().contains(&session)).then_some(())
    })
    .await?;
    visitor.client.send(created.session, "a secret").await?;
    socket.ask(&ping, DEFAULT_TIMEOUT, &mut pushes).await?;
    ensure!(!json!(pushes).to_string().contains("a secret"), "{pushes:?}");
    Ok(())
}

#[tokio::test]
async fn page_views_of_a_blocked_visitor_are_hidden_from_agents() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--shards", "1"]).await?;
    let addr = &cluster.node(1).client;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let created = http::create_visitor(addr, SITE).await?;
    let session = created.session.to_string();
    let is_shown = async |title: &str| {
        let mut socket = Socket::hello(addr, &created.token, None).await?;
        let trail = json!([{ "url": "https://shop.example/", "title": title, "at": 1 }]);
        let visit = json!({ "id": 2, "visit": { "session": session, "trail": trail } });
        let response = socket.ask(&visit, DEFAULT_TIMEOUT, &mut Vec::new()).await?;
        ensure!(response["error"].is_null(), "{response}");
        let online = json_of(&call(addr, &owner, "GET", "/v1/visitors/online", None).await?)?;
        Ok(online.to_string().contains(title))
    };
    ensure!(is_shown("Shoes").await?);
    call_ok(&cluster, &owner, "PUT", &format!("/v1/conversations/{session}/block"), Some(json!({}))).await?;
    ensure!(!is_shown("An insult").await?);
    Ok(())
}

#[tokio::test]
async fn only_the_visitor_of_a_session_can_request_a_handoff() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--shards", "1"]).await?;
    let addr = &cluster.node(1).client;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    call_ok(&cluster, &owner, "PUT", "/v1/bots/shop", Some(json!({}))).await?;
    let (created, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(created.session, "hello").await?;
    let (stranger, path) = (http::create_visitor(addr, SITE).await?, format!("/v1/conversations/{}", created.session));
    let handoff = json!({ "id": 2, "handoff": { "session": created.session.to_string() } });
    for (token, is_allowed) in [(&stranger.token, false), (&owner, false), (&created.token, true)] {
        let response = Socket::hello(addr, token, None).await?.ask(&handoff, DEFAULT_TIMEOUT, &mut Vec::new()).await?;
        ensure!(
            if is_allowed { response["error"].is_null() } else { response["error"]["code"] == "forbidden" },
            "{response}"
        );
        let view = call_ok(&cluster, &owner, "GET", &path, None).await?;
        ensure!((view["state"] == "bot") != is_allowed, "{view}");
    }
    Ok(())
}
