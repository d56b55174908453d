//! Tests that a change of an account ends its access at every node while a leader dies: sockets, streams, long polls and tokens.

use super::desk::Desk;
use super::*;
use chaos_tests::person::Told;
use everdesk_client::{ClientError, Config};
use proto::client::{EventKind, Party, TransferTo};
use proto::log::command::Target;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// How long somebody may still be served after the answer. On two idle cores it took less than 0.2 s, and busy ones need more.
const OUT_WITHIN: Duration = Duration::from_secs(5);

/// Opens a stream of the site's events.
async fn stream(addr: &str, token: &str) -> anyhow::Result<TcpStream> {
    let mut socket = TcpStream::connect(addr).await?;
    let asked = format!(
        "GET /v1/events?after=now HTTP/1.1\r\nHost: {addr}\r\nAuthorization: Bearer {token}\r\nAccept: text/event-stream\r\n\
         Connection: close\r\n\r\n"
    );
    socket.write_all(asked.as_bytes()).await?;
    let mut head = [0; 12];
    tokio::time::timeout(SOON, socket.read_exact(&mut head)).await??;
    ensure!(&head == b"HTTP/1.1 200", "{}", String::from_utf8_lossy(&head));
    Ok(socket)
}

/// Reads until the stream ends.
async fn ended(mut stream: TcpStream) -> anyhow::Result<()> {
    let mut part = [0; 4096];
    while stream.read(&mut part).await? > 0 {}
    Ok(())
}

async fn is_out(person: &Person) -> anyhow::Result<()> {
    let told = wait::until("the socket is told to go", OUT_WITHIN, async || person.told.lock().broken.clone());
    let told = told.await?;
    ensure!(told == "unauthorized", "{told}");
    Ok(())
}

impl Desk {
    async fn status(&self, node: u64, token: &str) -> anyhow::Result<u16> {
        Ok(ask(&self.cluster.node(node).client, token, "GET", "/v1/me", None).await?.status)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_agent_is_out_at_every_node_while_a_leader_dies() -> anyhow::Result<()> {
    let mut desk = Desk::start(&[]).await?;
    let (sam, token) = person(&desk.cluster, SITE, "sam", "supervisor").await?;
    let leader = desk.cluster.overview().await?;
    let shard = u64::from(Target::Agent(sam).shard(leader.data_shards().count() as u32).0);
    let leads = |node: &u64| leader.led_by(*node).contains(&shard);
    let dies = (1..=3).find(leads).context("nobody leads the agent's shard")?;
    let left: Vec<u64> = (1..=3).filter(|node| *node != dies).collect();
    let (mut sockets, mut streams) = (Vec::new(), Vec::new());
    for node in &left {
        let address = desk.cluster.node(*node).client.clone();
        sockets.push(Person::start(Config::new(vec![address.clone()], token.clone(), Party::Agent(sam))));
        streams.push(stream(&address, &token).await?);
    }
    for socket in &sockets {
        socket.wait("a seat", |told| told.seat.clone()).await?;
    }
    desk.cluster.kill(dies);
    let removed = wait::until("sam is removed", SOON, async || {
        let node = &desk.cluster.node(left[0]).client;
        let answer = ask(node, &desk.owner, "DELETE", &format!("/v1/agents/{sam}"), None).await.ok()?;
        (answer.status == 204).then_some(Instant::now())
    });
    let since = removed.await?;
    for node in &left {
        wait::until("the token is refused", OUT_WITHIN, async || {
            (desk.status(*node, &token).await.ok()? == 401).then_some(())
        })
        .await?;
    }
    for socket in &sockets {
        is_out(socket).await?;
    }
    for stream in streams {
        tokio::time::timeout(OUT_WITHIN, ended(stream)).await.context("a stream goes on")??;
    }
    println!("out at {} nodes {:?} after the answer", left.len(), since.elapsed());
    let agents = desk.done(&desk.owner, "GET", "/v1/agents", None).await?;
    ensure!(!agents.to_string().contains("\"sam\""), "{agents}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_password_ends_earlier_logins_and_one_login_can_be_ended() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    let address = desk.cluster.node(1).client.clone();
    let logins = desk.done(&desk.anns, "GET", "/v1/me/logins", None).await?;
    let all = logins["logins"].as_array().context("no logins")?;
    ensure!(all.len() == 2 && all.iter().filter(|login| login["current"] == true).count() == 1, "{logins}");
    let other = all.iter().find(|login| login["current"] == false).context("one login")?;
    let path = format!("/v1/me/logins/{}", other["login"].as_str().context("no name")?);
    desk.done(&desk.anns, "DELETE", &path, None).await?;
    is_out(&desk.ann).await?;
    ensure!(desk.status(3, &desk.anns).await? == 200, "the other login stays");

    let new = "a longer passphrase";
    let wrong = json!({ "old": "not this one", "new": new });
    ensure!(desk.ask(&desk.anns, "PUT", "/v1/me/password", Some(wrong)).await?.status == 422);
    let right = json!({ "old": PASSWORD, "new": new });
    let now = desk.done(&desk.anns, "PUT", "/v1/me/password", Some(right)).await?;
    let token = now["token"].as_str().context("no token")?.to_owned();
    for node in 1..=3 {
        wait::until("the old token is refused and the new one is not", OUT_WITHIN, async || {
            let both = (desk.status(node, &desk.anns).await.ok()?, desk.status(node, &token).await.ok()?);
            (both == (401, 200)).then_some(())
        })
        .await?;
    }
    ensure!(http::login(&address, SITE, "ann", PASSWORD).await.is_err(), "the old password is void");
    http::login(&address, SITE, "Ann", new).await.context("letter case has no meaning in a name")?;

    // An invited colleague sets a password by a link, which works once.
    let made = desk.done(&desk.owner, "POST", "/v1/agents", Some(json!({ "name": "ben" }))).await?;
    let ben = made["agent"].as_str().context("no agent")?.to_owned();
    let taken = desk.ask(&desk.owner, "POST", "/v1/agents", Some(json!({ "name": "BEN", "password": new }))).await?;
    ensure!(taken.status == 409, "nobody is changed by adding somebody: {}", taken.text());
    let link = desk.done(&desk.owner, "POST", &format!("/v1/agents/{ben}/link"), None).await?;
    let choose = json!({ "link": link["link"], "password": PASSWORD });
    let first = ask(&address, "", "POST", "/v1/agents/password", Some(&choose)).await?;
    ensure!(first.status == 200, "{}", first.text());
    let again = ask(&address, "", "POST", "/v1/agents/password", Some(&choose)).await?;
    ensure!(again.status == 422, "{} {}", again.status, again.text());
    http::login(&address, SITE, "ben", PASSWORD).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_becomes_a_viewer_hands_conversations_to_colleagues() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    let (new, visitor) = Person::visitor(&desk.cluster, 0).await?;
    let session = new.session;
    visitor.client.send(session, "hello").await?;
    let ann = desk.ann.wait("it is ann's", |told| told.holder(session)).await?;
    person(&desk.cluster, SITE, "bob", "agent").await?;
    let (bob, bobs) = Person::agent(&desk.cluster, "bob", PASSWORD, 2).await?;
    bobs.wait("a seat", |told| told.seat.clone()).await?;
    let role = json!({ "role": "viewer" });
    desk.done(&desk.owner, "PUT", &format!("/v1/agents/{ann}/role"), Some(role)).await?;
    is_out(&desk.ann).await?;
    bobs.wait("it is bob's", |told| told.holder(session).filter(|agent| *agent == bob)).await?;
    ensure!(desk.status(2, &desk.anns).await? == 200, "a viewer reads");
    let said = json!({ "text": "still me" });
    let answer = desk.ask(&desk.anns, "POST", &format!("/v1/conversations/{session}/events"), Some(said)).await?;
    ensure!(answer.status == 403, "{}", answer.text());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_answer_about_a_conversation_is_true_when_it_comes() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    let (boss, token) = person(&desk.cluster, SITE, "boss", "supervisor").await?;
    let (_, console) = Person::agent(&desk.cluster, "boss", PASSWORD, 0).await?;
    console.wait("a seat", |told| told.seat.clone()).await?;
    console.client.seat(proto::model::desk::SeatState::Busy).await?;
    desk.ann.client.seat(proto::model::desk::SeatState::Busy).await?;
    for _ in 0..8 {
        let (new, visitor) = Person::visitor(&desk.cluster, 2).await?;
        visitor.client.send(new.session, "hello").await?;
        let path = format!("/v1/conversations/{}", new.session);
        let take = Some(json!({ "conversation": 1 }));
        let taken = wait::until("it waits at the desk", SOON, async || {
            let answer = desk.ask(&token, "POST", &format!("{path}/take"), take.clone()).await.ok()?;
            if answer.status == 200 { json_of(&answer).ok() } else { None }
        });
        let taken = taken.await?;
        ensure!(taken["agent"] == json!(boss.to_string()) && taken["state"] == "open", "{taken}");
        let to_ann = json!({ "agent": ann_of(&desk).await? });
        let given = desk.done(&token, "POST", &format!("{path}/transfer"), Some(to_ann)).await?;
        ensure!(given["agent"] == json!(ann_of(&desk).await?), "{given}");
        // A supervisor can take over even with a full seat, and can close at once.
        let back =
            desk.done(&token, "POST", &format!("{path}/transfer"), Some(json!({ "agent": boss.to_string() }))).await?;
        ensure!(back["agent"] == json!(boss.to_string()), "{back}");
        let closed = desk.done(&token, "POST", &format!("{path}/close"), Some(json!({}))).await?;
        ensure!(closed["state"] == "closed", "{closed}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_closed_site_lets_nobody_in_and_opens_with_all_that_was_said() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    let key = key(&desk.cluster.node(1).client, &desk.owner, "crm", &["conversations:read"]).await?;
    let (new, visitor) = Person::visitor(&desk.cluster, 2).await?;
    visitor.client.send(new.session, "hello").await?;
    desk.ann.wait("it is ann's", |told| told.holder(new.session)).await?;
    let path = format!("/admin/v1/sites/{SITE}/closed");
    operate(&desk.cluster, "PUT", &path, &json!({ "closed": true })).await?;
    is_out(&desk.ann).await?;
    let visitors = format!("/v1/sites/{SITE}/visitors");
    let doors = [(&*desk.owner, "GET", "/v1/me", 401), (&*key, "GET", "/v1/me", 401), ("", "POST", &*visitors, 403)];
    for node in 1..=3 {
        let address = &desk.cluster.node(node).client;
        for (token, method, path, status) in doors {
            wait::until("the door is closed", OUT_WITHIN, async || {
                (ask(address, token, method, path, None).await.ok()?.status == status).then_some(())
            })
            .await
            .with_context(|| format!("{method} {path} at node {node}"))?;
        }
    }
    ensure!(desk.ask("", "GET", "/demo/", None).await?.status == 404, "the demo goes with its site");
    for node in 1..=3 {
        let no_sockets = async || (desk.cluster.sockets(node).await.ok()?["count"] == 0).then_some(());
        wait::until("every socket of the site is closed", OUT_WITHIN, no_sockets).await?;
    }
    let waits = tokio::time::timeout(Duration::from_secs(1), visitor.client.send(new.session, "anybody?")).await;
    ensure!(waits.is_err(), "something was taken: {waits:?}");
    operate(&desk.cluster, "PUT", &path, &json!({ "closed": false })).await?;
    visitor.client.send(new.session, "back again").await?;
    let events = desk.done(&desk.owner, "GET", &format!("/v1/conversations/{}/events", new.session), None).await?;
    for text in ["hello", "anybody?", "back again"] {
        ensure!(events.to_string().matches(text).count() == 1, "{text}: {events}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_erased_site_has_nothing_left_and_other_sites_keep_all() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    key(&desk.cluster.node(1).client, &desk.owner, "crm", &["conversations:read"]).await?;
    desk.done(&desk.owner, "PUT", "/v1/teams/t1", Some(json!({ "name": "Sales" }))).await?;
    desk.done(&desk.owner, "PUT", "/v1/canned/hi", Some(json!({ "text": "Good day" }))).await?;
    let mut sessions = Vec::new();
    for _ in 0..3 {
        let (new, visitor) = Person::visitor(&desk.cluster, 2).await?;
        visitor.client.send(new.session, "a secret").await?;
        sessions.push(new.session);
    }
    operate(&desk.cluster, "POST", "/admin/v1/sites", &json!({ "name": "other" })).await?;
    let (_, others) = person(&desk.cluster, "other", "sid", "owner").await?;
    desk.done(&others, "PUT", "/v1/canned/hi", Some(json!({ "text": "Hello" }))).await?;

    let erased = operate(&desk.cluster, "DELETE", &format!("/admin/v1/sites/{SITE}"), &Value::Null).await?;
    ensure!(erased == json!({ "erased": 3, "next": null }), "{erased}");
    is_out(&desk.ann).await?;
    let admin = async |path: &str| operate(&desk.cluster, "GET", path, &Value::Null).await;
    let agents = admin(&format!("/admin/v1/agents?site={SITE}")).await?;
    ensure!(agents["agents"] == json!([]), "{agents}");
    for session in sessions {
        let found = admin(&format!("/admin/v1/sessions/{session}")).await?;
        // The last event tells that all before it were erased.
        ensure!(found["erased"].as_u64().map(|erased| erased + 1) == found["head"].as_u64(), "{found}");
        ensure!(found["state"] == "closed" && found["conversation"].is_null(), "{found}");
    }
    let left = admin(&format!("/admin/v1/sites/{SITE}/desk")).await?;
    ensure!(left["teams"] == json!([]) && left["queued"] == 0, "{left}");
    let kept = desk.done(&others, "GET", "/v1/canned", None).await?;
    ensure!(kept["canned"][0]["text"] == "Hello", "{kept}");

    // Whoever opens the site again finds it empty.
    operate(&desk.cluster, "PUT", &format!("/admin/v1/sites/{SITE}/closed"), &json!({ "closed": false })).await?;
    let (_, olga) = person(&desk.cluster, SITE, "olga2", "owner").await?;
    for list in ["canned", "keys"] {
        let found = desk.done(&olga, "GET", &format!("/v1/{list}"), None).await?;
        ensure!(found[list] == json!([]), "{found}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_supervisor_has_no_say_over_conversations_of_another_site() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    operate(&desk.cluster, "POST", "/admin/v1/sites", &json!({ "name": "other" })).await?;
    let address = desk.cluster.node(1).client.clone();
    let mut supervisors = Vec::new();
    for (site, name) in [("other", "sid"), (SITE, "sue")] {
        let (agent, token) = person(&desk.cluster, site, name, "supervisor").await?;
        let person = Person::start(Config::new(vec![address.clone()], token, Party::Agent(agent)));
        person.wait("a seat", |told| told.seat.clone()).await?;
        supervisors.push((agent, person));
    }
    let [(sid, sids), (sue, sues)] = &supervisors[..] else { anyhow::bail!("two supervisors") };
    let (new, visitor) = Person::visitor(&desk.cluster, 2).await?;
    let session = new.session;
    visitor.client.send(session, "hello").await?;
    let ann = visitor.wait("it is somebody's", |told| told.holder(session)).await?;
    let seen = visitor.told.lock().events.last().context("no event")?.seq;
    let is_refused = |answer: Result<(), ClientError>| matches!(answer, Err(ClientError::Refused(_)));
    ensure!(is_refused(sids.client.close_seen(session, seen).await), "closed from another site");
    ensure!(is_refused(sids.client.transfer(session, TransferTo::Agent(*sid)).await), "taken to another site");
    let holder = if ann == *sue { sues } else { &desk.ann };
    ensure!(is_refused(holder.client.transfer(session, TransferTo::Agent(*sid)).await), "given to another site");
    visitor.client.send(session, "still there?").await?;
    ensure!(visitor.told.lock().holder(session) == Some(ann), "somebody else has it");
    // Supervisors of the same site may close it.
    sues.client.close_seen(session, seen).await?;
    let is_closed =
        |told: &Told| told.events.iter().any(|event| matches!(event.kind, EventKind::Closed { .. })).then_some(());
    visitor.wait("it is closed", is_closed).await
}

async fn ann_of(desk: &Desk) -> anyhow::Result<String> {
    let me = desk.done(&desk.anns, "GET", "/v1/me", None).await?;
    Ok(me["agent"]["agent"].as_str().context("no agent")?.to_owned())
}

#[tokio::test]
async fn a_site_keeps_an_owner() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (olga, token) = person(&cluster, SITE, "olga", "owner").await?;
    let addr = &cluster.node(1).client;
    let role = format!("/v1/agents/{olga}/role");
    let agent = format!("/v1/agents/{olga}");
    let leaves = [
        ("PUT", role.clone(), Some(json!({ "role": "admin" }))),
        ("PUT", format!("{agent}/suspended"), Some(json!({ "suspended": true }))),
        ("DELETE", agent, None),
    ];
    for (method, path, body) in &leaves {
        let answer = ask(addr, &token, method, path, body.as_ref()).await?;
        ensure!(
            answer.status == 422 && answer.text().contains("must have an owner"),
            "{method} {path}: {}",
            answer.text()
        );
    }
    person(&cluster, SITE, "ned", "owner").await?;
    let answer = ask(addr, &token, "PUT", &role, Some(&json!({ "role": "admin" }))).await?;
    ensure!(answer.status == 200, "{}", answer.text());
    Ok(())
}
