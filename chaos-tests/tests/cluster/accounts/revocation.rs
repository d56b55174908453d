//! Tests that an account change revokes access on every node, even during a failover: sockets, streams, long polls and
//! tokens.

use crate::support::desk::Desk;
use crate::support::*;
use everdesk_client::{ClientError, Config};
use harness::person::Received;
use proto::client::{EventKind, Party, TransferTo};
use proto::log::command::Target;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// How long a revoked user may still be served after the response. Revocation takes less than 0.2 s on an idle
/// machine, and longer on a busy one.
const REVOKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Opens a stream of the site's events.
async fn stream(addr: &str, token: &str) -> anyhow::Result<TcpStream> {
    let mut socket = TcpStream::connect(addr).await?;
    let request = format!(
        "GET /v1/events?after=now HTTP/1.1\r\nHost: {addr}\r\nAuthorization: Bearer {token}\r\nAccept: text/event-stream\r\n\
         Connection: close\r\n\r\n"
    );
    socket.write_all(request.as_bytes()).await?;
    let mut head = [0; 12];
    tokio::time::timeout(DEFAULT_TIMEOUT, socket.read_exact(&mut head)).await??;
    ensure!(&head == b"HTTP/1.1 200", "{}", String::from_utf8_lossy(&head));
    Ok(socket)
}

/// Reads until the stream ends.
async fn read_to_end(mut stream: TcpStream) -> anyhow::Result<()> {
    let mut part = [0; 4096];
    while stream.read(&mut part).await? > 0 {}
    Ok(())
}

async fn expect_disconnected(person: &Person) -> anyhow::Result<()> {
    let error = wait::until("the socket is closed", REVOKE_TIMEOUT, async || person.received.lock().broken.clone());
    let error = error.await?;
    ensure!(error == "unauthorized", "{error}");
    Ok(())
}

impl Desk {
    async fn status(&self, node: u64, token: &str) -> anyhow::Result<u16> {
        Ok(call(&self.cluster.node(node).client, token, "GET", "/v1/me", None).await?.status)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_agent_loses_access_on_every_node_during_a_failover() -> anyhow::Result<()> {
    let mut desk = Desk::start(&[]).await?;
    let (sam, token) = add_account(&desk.cluster, SITE, "sam", "supervisor").await?;
    let overview = desk.cluster.overview().await?;
    let shard = u64::from(Target::Agent(sam).shard(overview.data_shards().count() as u32).0);
    let leads = |node: &u64| overview.led_by(*node).contains(&shard);
    let victim = (1..=3).find(leads).context("the agent's shard has no leader")?;
    let remaining: Vec<u64> = (1..=3).filter(|node| *node != victim).collect();
    let (mut sockets, mut streams) = (Vec::new(), Vec::new());
    for node in &remaining {
        let address = desk.cluster.node(*node).client.clone();
        sockets.push(Person::start(Config::new(vec![address.clone()], token.clone(), Party::Agent(sam))));
        streams.push(stream(&address, &token).await?);
    }
    for socket in &sockets {
        socket.wait("the agent has a seat", |received| received.seat.clone()).await?;
    }
    desk.cluster.kill(victim);
    let removed = wait::until("sam is removed", DEFAULT_TIMEOUT, async || {
        let node = &desk.cluster.node(remaining[0]).client;
        let response = call(node, &desk.owner, "DELETE", &format!("/v1/agents/{sam}"), None).await.ok()?;
        (response.status == 204).then_some(Instant::now())
    });
    let removed_at = removed.await?;
    for node in &remaining {
        wait::until("the token is refused", REVOKE_TIMEOUT, async || {
            (desk.status(*node, &token).await.ok()? == 401).then_some(())
        })
        .await?;
    }
    for socket in &sockets {
        expect_disconnected(socket).await?;
    }
    for stream in streams {
        tokio::time::timeout(REVOKE_TIMEOUT, read_to_end(stream)).await.context("a stream stays open")??;
    }
    println!("access revoked on {} nodes {:?} after the response", remaining.len(), removed_at.elapsed());
    let agents = desk.call_ok(&desk.owner, "GET", "/v1/agents", None).await?;
    ensure!(!agents.to_string().contains("\"sam\""), "{agents}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_password_ends_earlier_logins_and_one_login_can_be_ended() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    let address = desk.cluster.node(1).client.clone();
    let logins = desk.call_ok(&desk.ann_token, "GET", "/v1/me/logins", None).await?;
    let all = logins["logins"].as_array().context("no logins")?;
    ensure!(all.len() == 2 && all.iter().filter(|login| login["current"] == true).count() == 1, "{logins}");
    let other = all.iter().find(|login| login["current"] == false).context("no other login")?;
    let path = format!("/v1/me/logins/{}", other["login"].as_str().context("no name")?);
    desk.call_ok(&desk.ann_token, "DELETE", &path, None).await?;
    expect_disconnected(&desk.ann).await?;
    ensure!(desk.status(3, &desk.ann_token).await? == 200, "the other login must stay valid");

    let new_password = "a longer passphras\u{e9}";
    let wrong_old_password = json!({ "old": "not this one", "new": new_password });
    ensure!(desk.call(&desk.ann_token, "PUT", "/v1/me/password", Some(wrong_old_password)).await?.status == 422);
    let valid_change = json!({ "old": PASSWORD, "new": new_password });
    let changed = desk.call_ok(&desk.ann_token, "PUT", "/v1/me/password", Some(valid_change)).await?;
    let token = changed["token"].as_str().context("no token")?.to_owned();
    for node in 1..=3 {
        wait::until("the old token is refused and the new one is not", REVOKE_TIMEOUT, async || {
            let statuses = (desk.status(node, &desk.ann_token).await.ok()?, desk.status(node, &token).await.ok()?);
            (statuses == (401, 200)).then_some(())
        })
        .await?;
    }
    ensure!(http::login(&address, SITE, "ann", PASSWORD).await.is_err(), "the old password must be invalid");
    http::login(&address, SITE, "Ann", new_password).await.context("names must be case-insensitive")?;
    http::login(&address, SITE, "ann", "a longer passphrase\u{301}")
        .await
        .context("a password with a combining accent must match its precomposed form")?;

    // An invited colleague sets a password through a link, which works once.
    let created = desk.call_ok(&desk.owner, "POST", "/v1/agents", Some(json!({ "name": "ben" }))).await?;
    let ben = created["agent"].as_str().context("no agent")?.to_owned();
    let duplicate =
        desk.call(&desk.owner, "POST", "/v1/agents", Some(json!({ "name": "BEN", "password": new_password }))).await?;
    ensure!(duplicate.status == 409, "adding an agent must not change an existing one: {}", duplicate.text());
    let link = desk.call_ok(&desk.owner, "POST", &format!("/v1/agents/{ben}/link"), None).await?;
    let set_password = json!({ "link": link["link"], "password": PASSWORD });
    let first = call(&address, "", "POST", "/v1/agents/password", Some(&set_password)).await?;
    ensure!(first.status == 200, "{}", first.text());
    let again = call(&address, "", "POST", "/v1/agents/password", Some(&set_password)).await?;
    ensure!(again.status == 422, "{} {}", again.status, again.text());
    http::login(&address, SITE, "ben", PASSWORD).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_node_refuses_a_token_as_soon_as_its_logout_returns() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    for node in 1..=3 {
        ensure!(desk.status(node, &desk.owner).await? == 200);
    }
    desk.call_ok(&desk.owner, "DELETE", "/v1/me/logins/current", None).await?;
    for node in 1..=3 {
        ensure!(desk.status(node, &desk.owner).await? == 401, "node {node} still accepts the token");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn demotion_to_viewer_reassigns_conversations() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    let (new, visitor) = Person::visitor(&desk.cluster, 0).await?;
    let session = new.session;
    visitor.client.send(session, "hello").await?;
    let ann = desk.ann.wait("ann is assigned", |received| received.assignee(session)).await?;
    add_account(&desk.cluster, SITE, "bob", "agent").await?;
    let (bob, bob_console) = Person::agent(&desk.cluster, "bob", PASSWORD, 2).await?;
    bob_console.wait("the agent has a seat", |received| received.seat.clone()).await?;
    let role = json!({ "role": "viewer" });
    desk.call_ok(&desk.owner, "PUT", &format!("/v1/agents/{ann}/role"), Some(role)).await?;
    expect_disconnected(&desk.ann).await?;
    bob_console.wait("bob is assigned", |received| received.assignee(session).filter(|agent| *agent == bob)).await?;
    ensure!(desk.status(2, &desk.ann_token).await? == 200, "a viewer must still be able to read");
    let message = json!({ "text": "still me" });
    let response =
        desk.call(&desk.ann_token, "POST", &format!("/v1/conversations/{session}/events"), Some(message)).await?;
    ensure!(response.status == 403, "{}", response.text());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn take_transfer_and_close_return_the_updated_conversation() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    let (boss, token) = add_account(&desk.cluster, SITE, "boss", "supervisor").await?;
    let (_, console) = Person::agent(&desk.cluster, "boss", PASSWORD, 0).await?;
    console.wait("the agent has a seat", |received| received.seat.clone()).await?;
    console.client.seat(proto::model::desk::SeatState::Busy).await?;
    desk.ann.client.seat(proto::model::desk::SeatState::Busy).await?;
    for _ in 0..8 {
        let (new, visitor) = Person::visitor(&desk.cluster, 2).await?;
        visitor.client.send(new.session, "hello").await?;
        let path = format!("/v1/conversations/{}", new.session);
        let take = Some(json!({ "conversation": 1 }));
        let taken = wait::until("the conversation is queued", DEFAULT_TIMEOUT, async || {
            let response = desk.call(&token, "POST", &format!("{path}/take"), take.clone()).await.ok()?;
            if response.status == 200 { json_of(&response).ok() } else { None }
        });
        let taken = taken.await?;
        ensure!(taken["agent"] == json!(boss.to_string()) && taken["state"] == "open", "{taken}");
        let to_ann = json!({ "agent": ann_id(&desk).await? });
        let transferred = desk.call_ok(&token, "POST", &format!("{path}/transfer"), Some(to_ann)).await?;
        ensure!(transferred["agent"] == json!(ann_id(&desk).await?), "{transferred}");
        // A supervisor can take over even when at capacity, and can close at once.
        let taken_back = desk
            .call_ok(&token, "POST", &format!("{path}/transfer"), Some(json!({ "agent": boss.to_string() })))
            .await?;
        ensure!(taken_back["agent"] == json!(boss.to_string()), "{taken_back}");
        let closed = desk.call_ok(&token, "POST", &format!("{path}/close"), Some(json!({}))).await?;
        ensure!(closed["state"] == "closed", "{closed}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn closed_site_rejects_everyone_and_reopens_with_its_history() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    let key = create_key(&desk.cluster.node(1).client, &desk.owner, "crm", &["conversations:read"]).await?;
    let (new, visitor) = Person::visitor(&desk.cluster, 2).await?;
    visitor.client.send(new.session, "hello").await?;
    desk.ann.wait("ann is assigned", |received| received.assignee(new.session)).await?;
    let path = format!("/admin/v1/sites/{SITE}/closed");
    admin_call(&desk.cluster, "PUT", &path, &json!({ "closed": true })).await?;
    expect_disconnected(&desk.ann).await?;
    let visitors = format!("/v1/sites/{SITE}/visitors");
    let cases = [(&*desk.owner, "GET", "/v1/me", 401), (&*key, "GET", "/v1/me", 401), ("", "POST", &*visitors, 403)];
    for node in 1..=3 {
        let address = &desk.cluster.node(node).client;
        for (token, method, path, status) in cases {
            wait::until("the request is refused", REVOKE_TIMEOUT, async || {
                (call(address, token, method, path, None).await.ok()?.status == status).then_some(())
            })
            .await
            .with_context(|| format!("{method} {path} at node {node}"))?;
        }
    }
    ensure!(desk.call("", "GET", "/demo/", None).await?.status == 404, "the demo page must close with its site");
    for node in 1..=3 {
        let no_sockets = async || (desk.cluster.sockets(node).await.ok()?["count"] == 0).then_some(());
        wait::until("every socket of the site is closed", REVOKE_TIMEOUT, no_sockets).await?;
    }
    let sent = tokio::time::timeout(Duration::from_secs(1), visitor.client.send(new.session, "anybody?")).await;
    ensure!(sent.is_err(), "a closed site accepted a message: {sent:?}");
    admin_call(&desk.cluster, "PUT", &path, &json!({ "closed": false })).await?;
    visitor.client.send(new.session, "back again").await?;
    let events = desk.call_ok(&desk.owner, "GET", &format!("/v1/conversations/{}/events", new.session), None).await?;
    for text in ["hello", "anybody?", "back again"] {
        ensure!(events.to_string().matches(text).count() == 1, "{text}: {events}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn erasing_a_site_deletes_its_data_and_spares_other_sites() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    create_key(&desk.cluster.node(1).client, &desk.owner, "crm", &["conversations:read"]).await?;
    desk.call_ok(&desk.owner, "PUT", "/v1/teams/t1", Some(json!({ "name": "Sales" }))).await?;
    desk.call_ok(&desk.owner, "PUT", "/v1/canned/hi", Some(json!({ "text": "Good day" }))).await?;
    let mut sessions = Vec::new();
    for _ in 0..3 {
        let (new, visitor) = Person::visitor(&desk.cluster, 2).await?;
        visitor.client.send(new.session, "a secret").await?;
        sessions.push(new.session);
    }
    admin_call(&desk.cluster, "POST", "/admin/v1/sites", &json!({ "name": "other" })).await?;
    let (_, other_owner) = add_account(&desk.cluster, "other", "sid", "owner").await?;
    desk.call_ok(&other_owner, "PUT", "/v1/canned/hi", Some(json!({ "text": "Hello" }))).await?;

    let erased = admin_call(&desk.cluster, "DELETE", &format!("/admin/v1/sites/{SITE}"), &Value::Null).await?;
    ensure!(erased == json!({ "erased": 3, "next": null }), "{erased}");
    expect_disconnected(&desk.ann).await?;
    let admin = async |path: &str| admin_call(&desk.cluster, "GET", path, &Value::Null).await;
    let agents = admin(&format!("/admin/v1/agents?site={SITE}")).await?;
    ensure!(agents["agents"] == json!([]), "{agents}");
    for session in sessions {
        let found = admin(&format!("/admin/v1/sessions/{session}")).await?;
        // The last event records that all earlier ones were erased.
        ensure!(found["erased"].as_u64().map(|erased| erased + 1) == found["head"].as_u64(), "{found}");
        ensure!(found["state"] == "closed" && found["conversation"].is_null(), "{found}");
    }
    let remaining = admin(&format!("/admin/v1/sites/{SITE}/desk")).await?;
    ensure!(remaining["teams"] == json!([]) && remaining["queued"] == 0, "{remaining}");
    let kept = desk.call_ok(&other_owner, "GET", "/v1/canned", None).await?;
    ensure!(kept["canned"][0]["text"] == "Hello", "{kept}");

    // The site is empty when it is reopened.
    admin_call(&desk.cluster, "PUT", &format!("/admin/v1/sites/{SITE}/closed"), &json!({ "closed": false })).await?;
    let (_, olga) = add_account(&desk.cluster, SITE, "olga2", "owner").await?;
    for list in ["canned", "keys"] {
        let found = desk.call_ok(&olga, "GET", &format!("/v1/{list}"), None).await?;
        ensure!(found[list] == json!([]), "{found}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn supervisor_cannot_act_on_conversations_of_another_site() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    admin_call(&desk.cluster, "POST", "/admin/v1/sites", &json!({ "name": "other" })).await?;
    let address = desk.cluster.node(1).client.clone();
    let mut supervisors = Vec::new();
    for (site, name) in [("other", "sid"), (SITE, "sue")] {
        let (agent, token) = add_account(&desk.cluster, site, name, "supervisor").await?;
        let person = Person::start(Config::new(vec![address.clone()], token, Party::Agent(agent)));
        person.wait("the agent has a seat", |received| received.seat.clone()).await?;
        supervisors.push((agent, person));
    }
    let [(sid, sid_console), (sue, sue_console)] = &supervisors[..] else { anyhow::bail!("expected two supervisors") };
    let (new, visitor) = Person::visitor(&desk.cluster, 2).await?;
    let session = new.session;
    visitor.client.send(session, "hello").await?;
    let ann = visitor.wait("an agent is assigned", |received| received.assignee(session)).await?;
    let seen = visitor.received.lock().events.last().context("no event")?.seq;
    let is_refused = |result: Result<(), ClientError>| matches!(result, Err(ClientError::Refused(_)));
    ensure!(
        is_refused(sid_console.client.close_seen(session, seen).await),
        "a supervisor of another site closed the conversation"
    );
    ensure!(
        is_refused(sid_console.client.transfer(session, TransferTo::Agent(*sid)).await),
        "a supervisor of another site took the conversation"
    );
    let assignee = if ann == *sue { sue_console } else { &desk.ann };
    ensure!(
        is_refused(assignee.client.transfer(session, TransferTo::Agent(*sid)).await),
        "the conversation was transferred to another site"
    );
    let seen = visitor.client.send(session, "still there?").await?.seq;
    ensure!(visitor.received.lock().assignee(session) == Some(ann), "the assignment changed");
    // Supervisors of the same site may close it.
    sue_console.client.close_seen(session, seen).await?;
    let is_closed = |received: &Received| {
        received.events.iter().any(|event| matches!(event.kind, EventKind::Closed { .. })).then_some(())
    };
    visitor.wait("the conversation is closed", is_closed).await
}

async fn ann_id(desk: &Desk) -> anyhow::Result<String> {
    let me = desk.call_ok(&desk.ann_token, "GET", "/v1/me", None).await?;
    Ok(me["agent"]["agent"].as_str().context("no agent")?.to_owned())
}

#[tokio::test]
async fn site_cannot_lose_its_last_owner() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (olga, token) = add_account(&cluster, SITE, "olga", "owner").await?;
    let addr = &cluster.node(1).client;
    let role = format!("/v1/agents/{olga}/role");
    let agent = format!("/v1/agents/{olga}");
    let demotions = [
        ("PUT", role.clone(), Some(json!({ "role": "admin" }))),
        ("PUT", format!("{agent}/suspended"), Some(json!({ "suspended": true }))),
        ("DELETE", agent, None),
    ];
    for (method, path, body) in &demotions {
        let response = call(addr, &token, method, path, body.as_ref()).await?;
        ensure!(
            response.status == 422 && response.text().contains("must have an owner"),
            "{method} {path}: {}",
            response.text()
        );
    }
    add_account(&cluster, SITE, "ned", "owner").await?;
    let response = call(addr, &token, "PUT", &role, Some(&json!({ "role": "admin" }))).await?;
    ensure!(response.status == 200, "{}", response.text());
    Ok(())
}
