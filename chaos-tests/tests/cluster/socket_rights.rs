//! Tests that a socket has exactly the rights that the leaders and the accounts give it now.

use crate::asks::{ask, json_of};
use crate::rest_api::{PASSWORD, done_by_any, operate, person};
use anyhow::ensure;
use chaos_tests::cluster::{Cluster, SITE};
use chaos_tests::person::{Person, SOON};
use chaos_tests::socket::Socket;
use chaos_tests::wait;
use everdesk_client::http;
use serde_json::json;

#[tokio::test]
async fn the_leader_judges_a_cursor_for_a_session_that_the_socket_does_not_follow() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--shards", "1"]).await?;
    let (_, of_ann) = person(&cluster, SITE, "ann", "agent").await?;
    let (_, of_bob) = person(&cluster, SITE, "bob", "agent").await?;
    let (_, ann) = Person::agent(&cluster, "ann", PASSWORD, 0).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "hello").await?;
    ann.wait("the conversation", |told| told.holder(new.session)).await?;
    // No new socket follows a closed conversation, and its last agent may still mark it as read.
    ann.client.close_because(new.session, "solved").await?;
    let cursor = json!({ "id": 2, "cursor": { "session": new.session.to_string(), "read": 1 } });
    for (token, expected) in [(&of_ann, "\"read\":"), (&of_bob, "forbidden")] {
        let mut socket = Socket::hello(&cluster.node(1).client, token, None).await?;
        let answer = socket.ask(&cursor, SOON, &mut Vec::new()).await?.to_string();
        ensure!(answer.contains(expected), "{answer}");
    }
    // These verbs also read the socket's own state.
    let mut socket = Socket::hello(&cluster.node(1).client, &of_ann, None).await?;
    for (verb, expected) in [("history", "hello"), ("close", "\"ok\"")] {
        let frame = json!({ "id": 2, verb: { "session": new.session.to_string() } });
        let answer = socket.ask(&frame, SOON, &mut Vec::new()).await?.to_string();
        ensure!(answer.contains(expected), "{verb}: {answer}");
    }
    Ok(())
}

#[tokio::test]
async fn a_supervisor_who_is_made_an_agent_stops_watching() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--shards", "1"]).await?;
    let (sue, token) = person(&cluster, SITE, "sue", "supervisor").await?;
    let mut socket = Socket::hello(&cluster.node(1).client, &token, None).await?;
    let mut pushes = Vec::new();
    socket.ask(&json!({ "id": 2, "seat": { "state": "away" } }), SOON, &mut pushes).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "first").await?;
    let session = new.session.to_string();
    socket.ask(&json!({ "id": 3, "watch": { "session": session, "on": true } }), SOON, &mut pushes).await?;
    let ping = json!({ "id": 4, "ping": {} });
    ensure!(socket.ask(&ping, SOON, &mut pushes).await?.to_string().contains(&session), "the watch did not begin");
    operate(&cluster, "PUT", &format!("/admin/v1/agents/{sue}/role"), &json!({ "role": "agent" })).await?;
    wait::until("the socket follows the session no more", SOON, async || {
        (!socket.ask(&ping, SOON, &mut pushes).await.ok()?.to_string().contains(&session)).then_some(())
    })
    .await?;
    visitor.client.send(new.session, "a secret").await?;
    socket.ask(&ping, SOON, &mut pushes).await?;
    ensure!(!json!(pushes).to_string().contains("a secret"), "{pushes:?}");
    Ok(())
}

#[tokio::test]
async fn the_pages_of_a_blocked_visitor_are_not_shown_to_agents() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--shards", "1"]).await?;
    let addr = &cluster.node(1).client;
    let (_, owner) = person(&cluster, SITE, "olga", "owner").await?;
    let new = http::create_visitor(addr, SITE).await?;
    let session = new.session.to_string();
    let is_shown = async |title: &str| {
        let mut socket = Socket::hello(addr, &new.token, None).await?;
        let trail = json!([{ "url": "https://shop.example/", "title": title, "at": 1 }]);
        let visit = json!({ "id": 2, "visit": { "session": session, "trail": trail } });
        let answer = socket.ask(&visit, SOON, &mut Vec::new()).await?;
        ensure!(answer["error"].is_null(), "{answer}");
        let online = json_of(&ask(addr, &owner, "GET", "/v1/visitors/online", None).await?)?;
        Ok(online.to_string().contains(title))
    };
    ensure!(is_shown("Shoes").await?);
    done_by_any(&cluster, &owner, "PUT", &format!("/v1/conversations/{session}/block"), Some(json!({}))).await?;
    ensure!(!is_shown("An insult").await?);
    Ok(())
}

#[tokio::test]
async fn only_the_session_s_visitor_can_request_a_handoff() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--shards", "1"]).await?;
    let addr = &cluster.node(1).client;
    let (_, owner) = person(&cluster, SITE, "olga", "owner").await?;
    done_by_any(&cluster, &owner, "PUT", "/v1/bots/shop", Some(json!({}))).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "hello").await?;
    let (stranger, path) = (http::create_visitor(addr, SITE).await?, format!("/v1/conversations/{}", new.session));
    let handoff = json!({ "id": 2, "handoff": { "session": new.session.to_string() } });
    for (token, is_allowed) in [(&stranger.token, false), (&owner, false), (&new.token, true)] {
        let answer = Socket::hello(addr, token, None).await?.ask(&handoff, SOON, &mut Vec::new()).await?;
        ensure!(
            if is_allowed { answer["error"].is_null() } else { answer["error"]["code"] == "forbidden" },
            "{answer}"
        );
        let view = done_by_any(&cluster, &owner, "GET", &path, None).await?;
        ensure!((view["state"] == "bot") != is_allowed, "{view}");
    }
    Ok(())
}
