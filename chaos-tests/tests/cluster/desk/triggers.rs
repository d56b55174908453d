//! Tests proactive messages to visitors (triggers and agent invitations) while the session's leader is killed.

use crate::support::desk::{Desk, code};
use crate::support::*;
use everdesk_client::ClientError;
use harness::socket::{Incoming, Socket};
use proto::client::{ErrorCode, Event, EventKind, HistoryFrom, PageSeen, Visit};
use proto::ids::SessionId;
use proto::model::action::Act;
use proto::model::desk::SeatState;

fn visit(session: SessionId, url: &str, visits: u64) -> Visit<'static> {
    let page = PageSeen { url: url.to_owned().into(), title: "Shoes".into(), at: 1_000 };
    Visit { session, trail: vec![page], referrer: None, visits: Some(visits) }
}

fn prompts(events: &[Event<'_>]) -> Vec<(u64, String)> {
    let prompt = |event: &Event<'_>| match &event.kind {
        EventKind::Act { act: Act::Prompt { text, .. }, .. } => Some((event.seq, text.clone())),
        _ => None,
    };
    events.iter().filter_map(prompt).collect()
}

/// Waits until the latest trigger list sent to the visitor's page has exactly these names.
async fn expect_triggers(visitor: &Person, names: &[&str]) -> anyhow::Result<()> {
    let is_match = |received: &harness::person::Received| {
        let newest = received.triggers.last()?;
        newest.triggers.iter().map(|one| one.trigger.as_str()).eq(names.iter().copied()).then_some(())
    };
    visitor.wait(&format!("the page has the triggers {names:?}"), is_match).await
}

#[tokio::test]
async fn trigger_fires_once_despite_a_failover_and_a_reconnect() -> anyhow::Result<()> {
    let mut desk = Desk::start(&[]).await?;
    let hostile = "Which size, {{visitor.name|you}}? <script>alert(1)</script>";
    let shoes = json!({ "text": hostile, "speaks_as": "Ada", "priority": 1,
        "when": [{ "fact": "page", "matches": ["*/shoes*"] }, { "fact": "visit.page_s", "at_least": 20 },
            { "fact": "visit.scroll", "at_least": 50 }, { "fact": "visit.count", "at_least": 2 },
            { "fact": "online", "is": ["true"] }] });
    let in_shop = json!([{ "fact": "page", "starts_with": "https://shop.example/" }]);
    let is_gold = json!([{ "fact": "attribute.plan", "is": ["gold"] }]);
    ensure!(desk.call(&desk.ann_token, "PUT", "/v1/triggers/shoes", Some(shoes.clone())).await?.status == 403);
    for (name, body, status) in [
        ("shoes", shoes, 200),
        ("any", json!({ "text": "Hello", "again": "visit", "when": in_shop }), 200),
        ("gold", json!({ "text": "Dear customer", "priority": 9, "when": is_gold }), 200),
        ("off", json!({ "text": "Hello", "enabled": false }), 200),
        ("wrong", json!({ "text": "" }), 422),
        // The name is too long for a page to request.
        ("n".repeat(65).as_str(), json!({ "text": "Hello" }), 422),
    ] {
        let response = desk.call(&desk.owner, "PUT", &format!("/v1/triggers/{name}"), Some(body)).await?;
        ensure!(response.status == status, "{name}: {} {}", response.status, response.text());
    }
    let (new, visitor) = Person::visitor(&desk.cluster, 2).await?;
    let session = new.session;
    visitor.client.visit(visit(session, "https://shop.example/hats", 2)).await?;
    expect_triggers(&visitor, &["any"]).await?;
    visitor.client.visit(visit(session, "https://shop.example/shoes/7", 2)).await?;
    expect_triggers(&visitor, &["shoes", "any"]).await?;
    for unmatched in ["gold", "off", "none"] {
        ensure!(code(visitor.client.trigger(session, unmatched).await)? == ErrorCode::NotFound, "{unmatched}");
    }

    // The page requests the trigger twice while the leader is killed. If necessary, the client retries on another node.
    let leader = desk.cluster.leader_of(session).await?;
    let (first_attempt, second_attempt) = tokio::join!(
        async {
            let attempt = visitor.client.trigger(session, "shoes");
            desk.cluster.kill(leader);
            attempt.await
        },
        visitor.client.trigger(session, "shoes"),
    );
    first_attempt?;
    second_attempt?;
    let first_prompt = visitor.wait("the prompt arrives", |received| prompts(&received.events).pop()).await?;
    ensure!(
        first_prompt == (1, hostile.replace("{{visitor.name|you}}", "you")),
        "the prompt must be plain text: {first_prompt:?}"
    );
    // Triggers fire at least half a minute apart.
    ensure!(code(visitor.client.trigger(session, "any").await)? == ErrorCode::Closed);
    visitor.client.hop().await?;
    visitor.client.trigger(session, "shoes").await?;
    expect_triggers(&visitor, &["any"]).await?;
    desk.cluster.restart(&[leader]).await?;

    // A prompt alone does not open a conversation. In the history, it comes before the visitor's reply.
    let view = desk.show(session).await?;
    ensure!(view["state"] == "closed" && view["head"] == 1, "{view}");
    visitor.client.send(session, "43").await?;
    desk.ann.wait("ann is assigned", |received| received.assignee(session)).await?;
    let history = desk.ann.client.history(session, HistoryFrom::After(0), None).await?;
    let kinds: Vec<&str> = history.events.iter().map(|event| event.kind.name()).collect();
    ensure!(kinds == ["prompt", "message", "assigned"], "{kinds:?}");
    ensure!(prompts(&visitor.received.lock().events).len() == 1);
    ensure!(prompts(&desk.ann.received.lock().events).len() == 1, "ann must receive the prompt that was answered");
    ensure!(
        code(visitor.client.trigger(session, "any").await)? == ErrorCode::Closed,
        "no trigger may fire during a conversation"
    );
    let counted = wait::until("the trigger is counted", DEFAULT_TIMEOUT, async || {
        let list = desk.call_ok(&desk.ann_token, "GET", "/v1/triggers", None).await.ok()?;
        let shoes = list["triggers"].as_array()?.iter().find(|trigger_entry| trigger_entry["name"] == "shoes")?.clone();
        (shoes["spoken"] == 1 && shoes["answered"] == 1).then_some(())
    });
    counted.await?;
    ensure!(desk.call(&desk.owner, "DELETE", "/v1/triggers/shoes", None).await?.status == 204);
    visitor.check()
}

/// Sends an invitation to one node, and retries until it responds.
async fn invite(addr: &str, token: &str, session: SessionId, key: &str) -> anyhow::Result<Answer> {
    let (path, body) = (format!("/v1/conversations/{session}/invite"), json!({ "text": "May I help?" }));
    let result = wait::until("a response", DEFAULT_TIMEOUT, async || {
        let attempt = call_with_key(addr, token, "POST", &path, Some(&body), Some(key)).await;
        attempt.ok().filter(|response| response.status != 503)
    });
    result.await
}

#[tokio::test]
async fn one_of_two_concurrent_invitations_wins_and_gets_the_reply() -> anyhow::Result<()> {
    let mut desk = Desk::start(&[]).await?;
    let (bob, bob_token) = add_account(&desk.cluster, SITE, "bob", "agent").await?;
    let (_, bob_console) = Person::agent(&desk.cluster, "bob", PASSWORD, 0).await?;
    desk.wait_online(2).await?;
    let addrs: Vec<String> = desk.cluster.nodes().iter().map(|node| node.client.clone()).collect();
    for round in 0..3 {
        let (new, visitor) = Person::visitor(&desk.cluster, round).await?;
        let session = new.session;
        visitor.client.visit(visit(session, "https://shop.example/", 1)).await?;
        let leader = desk.cluster.leader_of(session).await?;
        let survivors: Vec<&String> =
            addrs.iter().enumerate().filter(|(at, _)| *at as u64 + 1 != leader).map(|(_, addr)| addr).collect();
        let both = async {
            tokio::try_join!(
                invite(survivors[0], &desk.ann_token, session, "k-1"),
                invite(survivors[1], &bob_token, session, "k-1")
            )
        };
        let (ann_response, bob_response) = both.await?;
        let mut statuses = [ann_response.status, bob_response.status];
        let has_bob_won = bob_response.status == 200;
        statuses.sort_unstable();
        ensure!(statuses == [200, 409], "{} {}", ann_response.text(), bob_response.text());
        let is_invitation = |event: &Event<'_>| matches!(&event.kind, EventKind::Act { act: Act::Invite { .. }, .. });
        visitor
            .wait("the visitor is invited", |received| received.events.iter().any(is_invitation).then_some(()))
            .await?;
        // Under the next leader, the invitation still counts as sent once, and the other agent is still refused.
        desk.cluster.kill(leader);
        let (winner_token, loser_token) =
            if has_bob_won { (&bob_token, &desk.ann_token) } else { (&desk.ann_token, &bob_token) };
        let retry = invite(survivors[0], winner_token, session, "k-1").await?;
        ensure!(
            retry.status == 200 && json_of(&retry)?["seq"] == 1 && json_of(&retry)?["dup"] == true,
            "{}",
            retry.text()
        );
        ensure!(invite(survivors[1], loser_token, session, "k-2").await?.status == 409);
        let winner = if has_bob_won { &bob_console } else { &desk.ann };
        wait_reachable(&desk, winner).await?;
        visitor.client.send(session, "yes, please").await?;
        let assignee = winner.wait("the inviter is assigned", |received| received.assignee(session)).await?;
        ensure!((assignee == bob) == has_bob_won);
        let during_chat = invite(survivors[1], loser_token, session, "k-3").await?;
        ensure!(
            during_chat.status == 409 && during_chat.text().contains("already in a conversation"),
            "{}",
            during_chat.text()
        );
        ensure!(visitor.received.lock().events.iter().filter(|event| is_invitation(event)).count() == 1);
        visitor.check()?;
        desk.cluster.restart(&[leader]).await?;
    }
    check_declined_and_absent_visitors(&desk, &addrs, &bob_token).await
}

/// Waits until the desk can reach the agent. After a kill, the desk may show an unreachable agent as online and still
/// skip them. It shows only reachable agents as busy, so this function switches to that state and back.
async fn wait_reachable(desk: &Desk, agent: &Person) -> anyhow::Result<()> {
    agent.client.seat(SeatState::Busy).await?;
    let is_busy = async || {
        let shown = desk.call_ok(&desk.owner, "GET", "/v1/desk", None).await.ok()?;
        shown["seats"].as_array()?.iter().any(|seat| seat["state"] == "busy").then_some(())
    };
    wait::until("the agent is busy", DEFAULT_TIMEOUT, is_busy).await?;
    agent.client.seat(SeatState::Online).await?;
    desk.wait_online(2).await
}

async fn check_declined_and_absent_visitors(desk: &Desk, addrs: &[String], bob_token: &str) -> anyhow::Result<()> {
    let (new, visitor) = Person::visitor(&desk.cluster, 1).await?;
    let session = new.session;
    visitor.client.visit(visit(session, "https://shop.example/", 1)).await?;
    let key = create_key(&addrs[0], &desk.owner, "robot", &["conversations:write"]).await?;
    ensure!(invite(&addrs[0], &key, session, "k-1").await?.status == 403, "an API key must not invite");
    ensure!(invite(&addrs[0], bob_token, session, "k-1").await?.status == 200);
    let refused: Result<_, ClientError> = visitor.client.act(session, Act::Decline { seq: 7 }).await;
    ensure!(code(refused)? == ErrorCode::BadRequest);
    visitor.client.act(session, Act::Decline { seq: 1 }).await?;
    let again = invite(&addrs[1], bob_token, session, "k-2").await?;
    ensure!(again.status == 422 && again.text().contains("has declined"), "{}", again.text());
    drop(visitor);
    let offline = wait::until("the visitor is offline", DEFAULT_TIMEOUT, async || {
        let seen = desk.call_ok(&desk.ann_token, "GET", "/v1/visitors/online", None).await.ok()?;
        seen["visitors"].as_array()?.iter().all(|one| one["session"] != session.to_string()).then_some(())
    });
    offline.await?;
    let absent = invite(&addrs[0], &desk.ann_token, session, "k-1").await?;
    ensure!(absent.status == 409 && absent.text().contains("not currently on the site"), "{}", absent.text());
    // Retrying an invitation that was already sent still succeeds.
    ensure!(invite(&addrs[2], bob_token, session, "k-1").await?.status == 200);
    Ok(())
}

#[tokio::test]
async fn location_comes_from_the_forwarded_address_and_feeds_triggers() -> anyhow::Result<()> {
    let geo_file = "../node/testdata/places.mmdb";
    let desk = Desk::start(&["--geo-file", geo_file, "--trusted-proxy", "127.0.0.0/8"]).await?;
    let kia_ora = json!({ "text": "Kia ora", "when": [{ "fact": "country", "is": ["NZ"] }] });
    desk.call_ok(&desk.owner, "PUT", "/v1/triggers/kia-ora", Some(kia_ora)).await?;
    for (from, country, city, trigger_count) in [
        (Some("192.0.2.77"), json!("NZ"), json!("Wellington"), 1),
        (Some("203.0.113.9"), json!("PT"), json!("Porto"), 0),
        (Some("10.1.2.3"), Value::Null, Value::Null, 0),
        (None, Value::Null, Value::Null, 0),
    ] {
        let addr = &desk.cluster.node(2).client;
        let new = http::create_visitor(addr, SITE).await?;
        let mut socket = Socket::open_for(addr, from).await?;
        let session = new.session.to_string();
        socket.send(&json!({ "id": 1, "hello": { "token": new.token, "device": "d" } })).await?;
        let page = json!({ "url": "https://shop.example/", "at": 1_000 });
        let mut pushes = Vec::new();
        wait::until("the welcome arrives", DEFAULT_TIMEOUT, async || {
            match socket.next(DEFAULT_TIMEOUT).await.ok()? {
                Incoming::Frame(frame) => (!frame["welcome"].is_null()).then_some(()),
                _ => None,
            }
        })
        .await?;
        let visit_frame = json!({ "id": 2, "visit": { "session": session, "trail": [page] } });
        ensure!(!socket.ask(&visit_frame, DEFAULT_TIMEOUT, &mut pushes).await?["ok"].is_null());
        let online = wait::until("the visitor is online", DEFAULT_TIMEOUT, async || {
            let seen = desk.call_ok(&desk.ann_token, "GET", "/v1/visitors/online", None).await.ok()?;
            seen["visitors"].as_array()?.iter().find(|one| one["session"] == session).cloned()
        });
        let online = online.await?;
        ensure!(online["country"] == country && online["city"] == city, "{from:?}: {online}");
        if trigger_count > 0 {
            let Incoming::Frame(frame) = socket.next(DEFAULT_TIMEOUT).await? else {
                anyhow::bail!("no list of triggers")
            };
            ensure!(frame["triggers"]["triggers"] == json!([{ "trigger": "kia-ora" }]), "{frame}");
        }
        let trigger_frame = json!({ "id": 3, "trigger": { "session": session, "trigger": "kia-ora" } });
        let response = socket.ask(&trigger_frame, DEFAULT_TIMEOUT, &mut pushes).await?;
        ensure!(response["ok"].is_null() == (trigger_count == 0), "{from:?}: {response}");
    }
    Ok(())
}
