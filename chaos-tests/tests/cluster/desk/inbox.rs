//! Tests the conversation lists: they are the same on every node, changes are pushed, and they are complete again after
//! a node is killed.

use crate::support::*;
use harness::socket::{Incoming, Socket};
use proto::client::{Act, InboxLine};
use proto::ids::SessionId;

const VISITORS: usize = 12;

struct Desk {
    cluster: Cluster,
    /// A supervisor who takes no conversations. She subscribes to the lists on node 1, which is never killed.
    sue: Person,
    sue_token: String,
    visitors: Vec<(SessionId, Person)>,
    /// The node that is currently killed, if any.
    dead: Option<u64>,
}

impl Desk {
    async fn start() -> anyhow::Result<Desk> {
        let cluster = Cluster::start(3).await?;
        let (_, sue_token) = add_account(&cluster, SITE, "sue", "supervisor").await?;
        let (_, sue) = Person::agent(&cluster, "sue", PASSWORD, 0).await?;
        sue.client.seat(proto::client::SeatState::Busy).await?;
        sue.client.follow_inbox(true).await?;
        let mut visitors = Vec::new();
        for nth in 0..VISITORS {
            let (new, visitor) = Person::visitor(&cluster, nth % 3).await?;
            visitor.client.send(new.session, format!("Where is parcel {nth}?")).await?;
            visitors.push((new.session, visitor));
        }
        Ok(Desk { cluster, sue, sue_token, visitors, dead: None })
    }

    /// Reads a whole list from one node, in pages of five. Returns `None` if a shard has no leader at the moment.
    async fn list(&self, addr: &str, query: &str) -> anyhow::Result<Option<Vec<InboxLine>>> {
        let (mut lines, mut after) = (Vec::new(), String::new());
        loop {
            let response =
                call(addr, &self.sue_token, "GET", &format!("/v1/inbox?limit=5&{query}{after}"), None).await?;
            if response.status == 503 {
                return Ok(None);
            }
            ensure!(response.status == 200, "{query}: {} {}", response.status, response.text());
            let page = json_of(&response)?;
            if page["partial"] == true {
                return Ok(None);
            }
            lines.extend(serde_json::from_value::<Vec<InboxLine>>(page["lines"].clone())?);
            match page["next"].as_str() {
                Some(next) => after = format!("&after={next}"),
                None => return Ok(Some(lines)),
            }
        }
    }

    /// Waits until every running node returns this list.
    async fn expect_on_all_nodes(&self, query: &str, expected: &[SessionId]) -> anyhow::Result<Vec<InboxLine>> {
        let mut found = Vec::new();
        for node in self.cluster.members().filter(|node| Some(node.number) != self.dead) {
            let listed = wait::until("the list is as expected", DEFAULT_TIMEOUT, async || {
                let lines = self.list(&node.client, query).await.ok().flatten()?;
                let sessions: Vec<SessionId> = lines.iter().map(|line| line.session).collect();
                let is_match = sessions == expected;
                found = lines;
                is_match.then_some(())
            });
            listed.await.with_context(|| format!("{query}: {found:#?}, not {expected:?}"))?;
        }
        Ok(found)
    }

    /// Waits until the latest update pushed to sue for a conversation equals `line`, its row in the list.
    async fn expect_pushed(&self, line: &InboxLine) -> anyhow::Result<()> {
        let has_line =
            |received: &harness::person::Received| (received.lines.get(&line.session) == Some(line)).then_some(());
        self.sue.wait(&format!("{line:?}"), has_line).await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lists_match_on_every_node_and_are_pushed_across_a_failover() -> anyhow::Result<()> {
    let mut desk = Desk::start().await?;
    let sessions: Vec<SessionId> = desk.visitors.iter().map(|(session, _)| *session).collect();
    let newest_first: Vec<SessionId> = sessions.iter().rev().copied().collect();
    let waiting = desk.expect_on_all_nodes("state=waiting&sort=wait", &sessions).await?;
    ensure!(waiting[3].text == "Where is parcel 3?" && waiting[3].unread == 1, "{:?}", waiting[3]);
    desk.expect_on_all_nodes("", &newest_first).await?;
    for line in &waiting {
        desk.expect_pushed(line).await?;
    }

    // One conversation is closed and rated, one gets a label, and one visitor gets an attribute.
    let (rated, visitor) = &desk.visitors[4];
    visitor.client.close(*rated).await?;
    visitor.client.act(*rated, Act::Rate { conversation: 1, score: 2, comment: "slow".into() }).await?;
    let changes = [
        (5, "events", "POST", json!({ "label": { "label": "vip" } })),
        (6, "attributes", "PUT", json!({ "visitor": { "plan": "Gold Plus" } })),
    ];
    let plan = json!({ "type": "text" });
    put_as_admin(&desk.cluster, "/v1/attributes/visitor/plan", &plan).await?;
    for (nth, resource, method, body) in changes {
        let path = format!("/v1/conversations/{}/{resource}", sessions[nth]);
        call_ok(&desk.cluster, &desk.sue_token, method, &path, Some(body)).await?;
    }
    let low_rated = desk.expect_on_all_nodes("rating_max=3", &[*rated]).await?;
    ensure!(low_rated[0].comment.as_deref() == Some("slow") && low_rated[0].score == Some(2), "{low_rated:?}");
    desk.expect_pushed(&low_rated[0]).await?;
    desk.expect_on_all_nodes("label=vip", &[sessions[5]]).await?;
    desk.expect_on_all_nodes("who=plus%20gold", &[sessions[6]]).await?;
    desk.expect_on_all_nodes("state=closed,snoozed", &[*rated]).await?;

    // Rows can also be requested by session ID, even for visitors who have not sent a message.
    let (silent, _page) = Person::visitor(&desk.cluster, 1).await?;
    let path = format!("/v1/inbox/lines?sessions={},{:032x},{rated}", silent.session, 7);
    let found = call_ok(&desk.cluster, &desk.sue_token, "GET", &path, None).await?;
    let lines = serde_json::from_value::<Vec<InboxLine>>(found["lines"].clone())?;
    ensure!(lines.len() == 2 && lines[1] == low_rated[0] && found["partial"] == false, "{found}");
    ensure!(lines[0].session == silent.session && lines[0].conversation == 0 && lines[0].text.is_empty(), "{found}");

    desk.cluster.kill(2);
    desk.dead = Some(2);
    let (session, visitor) = &desk.visitors[0];
    visitor.client.send(*session, "Anybody?").await?;
    let open: Vec<SessionId> = sessions.iter().filter(|session| *session != rated).copied().collect();
    let lines = desk.expect_on_all_nodes("state=waiting&sort=wait", &open).await?;
    ensure!(lines[0].text == "Anybody?" && lines[0].unread == 2, "{:?}", lines[0]);
    desk.expect_pushed(&lines[0]).await?;
    let counts = call_ok(&desk.cluster, &desk.sue_token, "GET", "/v1/inbox/counts", None).await?;
    ensure!(counts["waiting"] == VISITORS as u64 - 1 && counts["open"] == 0, "{counts}");
    desk.cluster.restart(&[2]).await?;
    desk.dead = None;
    desk.expect_on_all_nodes("state=waiting&sort=wait", &open).await?;
    for (_, visitor) in &desk.visitors {
        visitor.check()?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn resolved_and_rated_chat_stays_listed_under_its_agent_when_the_visitor_returns() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (ann, token) = add_account(&cluster, SITE, "ann", "supervisor").await?;
    let (_, console) = Person::agent(&cluster, "ann", PASSWORD, 0).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    let session = new.session;
    visitor.client.send(session, "Where is my parcel?").await?;
    console.wait("ann is assigned", |received| received.assignee(session).filter(|agent| *agent == ann)).await?;
    console.client.send(session, "It arrives today.").await?;
    console.client.close(session).await?;
    visitor.client.act(session, Act::Rate { conversation: 1, score: 5, comment: String::new() }).await?;
    console.client.seat(proto::client::SeatState::Busy).await?;
    visitor.client.send(session, "Can I return it?").await?;

    for filter in ["rating_min=1", "state=closed", "state=closed&sort=wait"] {
        let list =
            async |more: &str| call_ok(&cluster, &token, "GET", &format!("/v1/inbox?{filter}{more}"), None).await;
        for found in [list("").await?, list(&format!("&agent={ann}")).await?] {
            let [line] = found["lines"].as_array().context("no lines")?.as_slice() else { anyhow::bail!("{found}") };
            ensure!(line["conversation"] == 1 && line["text"] == "It arrives today.", "{filter}: {found}");
            let earlier = &found["earlier"][0];
            ensure!(earlier["session"] == json!(session) && earlier["conversation"] == 1, "{filter}: {found}");
            ensure!(earlier["number"] == 1 && earlier["last_seq"].is_u64(), "{filter}: {found}");
        }
        let other = list("&agent=a999").await?;
        ensure!(other["lines"] == json!([]), "{filter}: {other}");
    }

    // Each resolved chat has its own row and rating, also if a page ends between two of them.
    visitor.client.close(session).await?;
    visitor.client.send(session, "And my refund?").await?;
    visitor.client.close(session).await?;
    for limit in [1, 2, 50] {
        let mut rows = Vec::new();
        let mut earlier_rows = Vec::new();
        let mut after = Some(String::new());
        while let Some(cursor) = after {
            let path = format!("/v1/inbox?state=closed&limit={limit}{cursor}");
            let page = call_ok(&cluster, &token, "GET", &path, None).await?;
            let lines = serde_json::from_value::<Vec<InboxLine>>(page["lines"].clone())?;
            rows.extend(lines.iter().map(|line| (line.conversation, line.score)));
            let earlier = page["earlier"].as_array().into_iter().flatten();
            earlier_rows.extend(earlier.map(|one| one["conversation"].as_u64()));
            after = page["next"].as_str().map(|next| format!("&after={next}"));
        }
        ensure!(rows == [(3, None), (2, None), (1, Some(5))], "{limit}: {rows:?}");
        ensure!(earlier_rows == [Some(2), Some(1)], "{limit}: {earlier_rows:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn polls_get_compact_responses_and_uncached_reads_are_fresh() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, token) = add_account(&cluster, SITE, "ada", "admin").await?;
    add_account(&cluster, SITE, "bo", "agent").await?;
    let get = async |path: &str| call_ok(&cluster, &token, "GET", path, None).await;
    let me = get("/v1/me").await?["agent"]["agent"].clone();
    for name in ["ada", "bo"] {
        call_ok(&cluster, &token, "PUT", &format!("/v1/seats/{name}"), Some(json!({ "capacity": 3 }))).await?;
    }
    for path in ["/v1/desk?seats=mine", "/v1/desk?seats=mine&max_age_ms=1000"] {
        let seats = get(path).await?["seats"].clone();
        ensure!(seats[0]["agent"] == me && seats[1].is_null(), "{path}: {seats}");
    }
    ensure!(get("/v1/desk?max_age_ms=1000").await?["seats"][1].is_object());
    call_ok(&cluster, &token, "PUT", "/v1/seats/ada", Some(json!({ "capacity": 5 }))).await?;
    ensure!(get("/v1/desk?seats=mine").await?["seats"][0]["capacity"] == 5);

    let summary = "/v1/inbox/counts?summary=true&max_age_ms=1000";
    ensure!(get(summary).await?["waiting"] == 0);
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "Hello").await?;
    let counts = get("/v1/inbox/counts").await?;
    ensure!(counts["waiting"] == 1 && counts["online_visitors"].is_null(), "{counts}");
    wait::until("the cached counts are refreshed", DEFAULT_TIMEOUT, async || {
        let counts = get(summary).await.ok()?;
        (counts["waiting"] == 1 && counts["online_visitors"]["count"] == 1).then_some(())
    })
    .await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn socket_gets_only_ids_for_conversations_outside_its_lists() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, token) = add_account(&cluster, SITE, "sue", "supervisor").await?;
    let mut socket = Socket::hello(&cluster.node(1).client, &token, None).await?;
    let follow = json!({ "id": 2, "inbox": { "lists": [{ "states": ["closed"] }] } });
    let answer = socket.ask(&follow, DEFAULT_TIMEOUT, &mut Vec::new()).await?;
    ensure!(!answer["ok"].is_null(), "{answer}");
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    let session = json!(new.session.to_string());
    visitor.client.send(new.session, "Hello").await?;
    let mut has_id = false;
    loop {
        let Incoming::Frame(frame) = socket.next(DEFAULT_TIMEOUT).await? else { anyhow::bail!("no push arrived") };
        let (moved, line) = (&frame["inbox"]["moved"][0], &frame["inbox"]["lines"][0]);
        if !line.is_null() {
            ensure!(line["session"] == session && line["state"] == "closed", "{frame}");
            if has_id {
                return Ok(());
            }
        }
        if *moved == session && !has_id {
            has_id = true;
            visitor.client.close(new.session).await?;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sites_that_share_a_node_get_only_their_own_changes() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).client;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    let mut sockets = Vec::new();
    for site in [SITE, "shop"] {
        let (_, token) = add_account(&cluster, site, "sue", "supervisor").await?;
        let mut socket = Socket::hello(addr, &token, None).await?;
        socket.ask(&json!({ "id": 2, "inbox": { "lists": [{}] } }), DEFAULT_TIMEOUT, &mut Vec::new()).await?;
        sockets.push(socket);
    }
    // A change of the other site would arrive before the last one of a socket's own site.
    let mut sessions = [Vec::new(), Vec::new()];
    for _ in 0..2 {
        for ((site, socket), own) in [SITE, "shop"].into_iter().zip(&mut sockets).zip(&mut sessions) {
            let new = http::create_visitor(addr, site).await?;
            own.push(json!(new.session));
            let send = json!({ "id": 2, "send": { "session": new.session, "cid": "c", "text": "Hello" } });
            Socket::hello(addr, &new.token, None).await?.ask(&send, DEFAULT_TIMEOUT, &mut Vec::new()).await?;
            let mut pushed = Vec::new();
            while !pushed.contains(&json!(new.session)) {
                let Incoming::Frame(frame) = socket.next(DEFAULT_TIMEOUT).await? else { anyhow::bail!("no push") };
                let lines = frame["inbox"]["lines"].as_array().into_iter().flatten();
                pushed.extend(lines.map(|line| line["session"].clone()));
            }
            ensure!(pushed.iter().all(|session| own.contains(session)), "{site}: {pushed:?}");
        }
    }
    Ok(())
}

/// Reads pushes until the last counts and the last desk both have this many waiting conversations, and returns them.
async fn pushed_overview(socket: &mut Socket, waiting: u64) -> anyhow::Result<[Value; 2]> {
    let mut parts = [Value::Null, Value::Null];
    let reading = async {
        while parts[0]["waiting"] != waiting || parts[1]["queued"] != waiting {
            let Incoming::Frame(frame) = socket.next(DEFAULT_TIMEOUT).await? else { anyhow::bail!("no push") };
            for (part, name) in parts.iter_mut().zip(["counts", "desk"]) {
                if let Some(pushed) = frame["inbox"].get(name) {
                    part.clone_from(pushed);
                }
            }
        }
        Ok(())
    };
    tokio::time::timeout(DEFAULT_TIMEOUT, reading).await.with_context(|| format!("{parts:?}"))??;
    Ok(parts)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn overview_is_pushed_to_its_own_site_and_warms_up_searches() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    let follow = async |site: &str, name: &str, overview: bool| {
        let (_, token) = add_account(&cluster, site, name, "admin").await?;
        let mut socket = Socket::hello(&cluster.node(1).client, &token, None).await?;
        socket.send(&json!({ "id": 2, "seat": { "state": "busy" } })).await?;
        socket.send(&json!({ "id": 3, "inbox": { "lists": [], "overview": overview } })).await?;
        anyhow::Ok((socket, token))
    };
    let (mut sue, token) = follow(SITE, "sue", true).await?;
    let (mut stranger, _) = follow("shop", "sam", true).await?;
    let (mut released, _) = follow(SITE, "rae", false).await?;
    pushed_overview(&mut sue, 0).await?;

    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "Hello").await?;
    let [counts, desk] = pushed_overview(&mut sue, 1).await?;
    ensure!(counts == call_ok(&cluster, &token, "GET", "/v1/inbox/counts?summary=true", None).await?, "{counts}");
    ensure!(desk == call_ok(&cluster, &token, "GET", "/v1/desk", None).await?, "{desk}");

    let ping = json!({ "id": 4, "ping": {} });
    let mut pushes = Vec::new();
    stranger.ask(&ping, DEFAULT_TIMEOUT, &mut pushes).await?;
    let waiting: Vec<_> = pushes.iter().filter_map(|push| push["inbox"]["counts"]["waiting"].as_u64()).collect();
    ensure!(waiting == [0], "{pushes:?}");
    pushes.clear();
    released.ask(&ping, DEFAULT_TIMEOUT, &mut pushes).await?;
    ensure!(pushes.iter().all(|push| push["inbox"].get("counts").or(push["inbox"].get("desk")).is_none()));
    ensure!(cluster.metric(1, "chat_search_warm_up_seconds_count").await? >= 1.0);
    Ok(())
}

/// Sends a change as an administrator of the site.
async fn put_as_admin(cluster: &Cluster, path: &str, body: &Value) -> anyhow::Result<()> {
    let (_, admin) = add_account(cluster, SITE, "ada", "admin").await?;
    call_ok(cluster, &admin, "PUT", path, Some(body.clone())).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_list_queries_are_refused_and_labels_have_colors() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = cluster.node(1).client.clone();
    let (_, sue) = add_account(&cluster, SITE, "sue", "supervisor").await?;
    for query in [
        "state=gone",
        "state=",
        "limit=0",
        "limit=201",
        "after=x",
        "agent=nobody",
        "sort=name",
        "rating_min=9",
        "colour=red",
    ] {
        let response = call(&addr, &sue, "GET", &format!("/v1/inbox?{query}"), None).await?;
        ensure!(response.status == 400, "{query}: {} {}", response.status, response.text());
    }
    let session = "4f1c2b7a90de4c31a5b6c7d8e9f00112";
    for query in ["", "sessions=", "sessions=x", &format!("sessions={}", [session; 101].join(","))] {
        let response = call(&addr, &sue, "GET", &format!("/v1/inbox/lines?{query}"), None).await?;
        ensure!(response.status == 400, "{query}: {} {}", response.status, response.text());
    }
    let red = json!({ "color": "#b42318", "about": "Money goes back" });
    call_ok(&cluster, &sue, "PUT", "/v1/labels/To%20refund", Some(red.clone())).await?;
    let listed = call_ok(&cluster, &sue, "GET", "/v1/labels", None).await?;
    ensure!(
        listed["labels"] == json!([{ "label": "To refund", "color": "#b42318", "about": "Money goes back" }]),
        "{listed}"
    );
    let invalid_color = call(&addr, &sue, "PUT", "/v1/labels/x", Some(&json!({ "color": "red" }))).await?;
    ensure!(invalid_color.status == 422, "{}", invalid_color.text());
    call_ok(&cluster, &sue, "DELETE", "/v1/labels/To%20refund", None).await?;
    let listed = call_ok(&cluster, &sue, "GET", "/v1/labels", None).await?;
    ensure!(listed["labels"] == json!([]), "{listed}");
    Ok(())
}
