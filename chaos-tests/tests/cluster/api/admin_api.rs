//! Tests of the admin API: every route with every role, idempotency keys, and changes that must apply on every node.

use crate::requests::{call, call_with_key, json_of};
use crate::support::routes::{Route, admin_routes};
use crate::support::{add_account, call_ok};
use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use everdesk_client::{ChatClient, Config, http};
use harness::cluster::{Cluster, SITE};
use harness::receiver::{Answer, Receiver};
use harness::{http as plain, wait};
use node_services::http::route::role_name;
use proto::client::Party;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const TIMEOUT: Duration = Duration::from_secs(20);
const PASSWORD: &str = "correct horse battery staple";

/// Returns the status of a response whose body may never end.
async fn status_of_stream(addr: &str, token: &str, path: &str) -> anyhow::Result<u16> {
    let mut stream = tokio::net::TcpStream::connect(addr).await?;
    let bearer = if token.is_empty() { String::new() } else { format!("Authorization: Bearer {token}\r\n") };
    stream.write_all(format!("GET {path} HTTP/1.1\r\nHost: x\r\n{bearer}\r\n").as_bytes()).await?;
    let mut bytes = vec![0; 512];
    let count = tokio::time::timeout(TIMEOUT, stream.read(&mut bytes)).await??;
    let head = String::from_utf8_lossy(&bytes[..count]).into_owned();
    head.split(' ').nth(1).and_then(|status| status.parse().ok()).with_context(|| head.clone())
}

/// Fills a path's parameters with names that do not exist, so that a request that is allowed changes nothing.
fn path_of(route: &Route) -> String {
    let mut path = route.path.to_owned();
    for (name, value) in [
        ("{node}", "n99"),
        ("{shard}", "g99"),
        ("{replica}", "r99999"),
        ("{session}", "000000000000000000000000000000aa"),
        ("{seq}", "1"),
        ("{name}", "no-such-name"),
        ("{site}", "no-such-site"),
        ("{team}", "t9"),
        ("{agent}", "a999999"),
    ] {
        path = path.replace(name, value);
    }
    if path.contains("/profiles/") { format!("{path}?seconds=1") } else { path }
}

async fn status_of(addr: &str, token: &str, route: &Route) -> anyhow::Result<u16> {
    if route.words == "settings watch" {
        return status_of_stream(addr, token, route.path).await;
    }
    // A body without the required fields passes authorization and is then rejected by the handler.
    let body = route.has_body.then(|| json!({}));
    let response = call(addr, token, route.method, &path_of(route), body.as_ref()).await?;
    if response.status >= 400 {
        let problem = json_of(&response)?;
        let kind = plain::header(&response.head, "content-type");
        ensure!(kind == Some("application/problem+json"), "{} has the content type {kind:?}", route.words);
        ensure!(problem["status"] == response.status && problem["detail"].is_string(), "{} {problem}", route.words);
    }
    Ok(response.status)
}

#[tokio::test]
async fn every_route_allows_its_roles_and_denies_the_others() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--allow-drills"]).await?;
    let addr = &cluster.node(1).admin;
    let founder_token = cluster.admin_token()?;
    let mut tokens = BTreeMap::new();
    let roles = ["monitor", "viewer", "operator", "admin"];
    for role in roles {
        let body = json!({ "name": format!("test-{role}"), "role": role });
        let created = json_of(&call(addr, &founder_token, "POST", "/admin/v1/api-tokens", Some(&body)).await?)?;
        tokens.insert(role, created["token"].as_str().context("no token")?.to_owned());
    }
    let mut failures = Vec::new();
    let mut checked = 0;
    for route in admin_routes()? {
        let rank = |name: &str| roles.iter().position(|role| *role == name);
        let allowed = |role: &str| rank(role) >= rank(role_name(route.access));
        for caller in ["nobody", "a wrong token", "monitor", "viewer", "operator", "admin"] {
            let token = match caller {
                "nobody" => "",
                "a wrong token" => "admin.AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
                role => &tokens[role],
            };
            let status = status_of(addr, token, &route).await?;
            let is_expected = match caller {
                "nobody" | "a wrong token" => status == 401,
                role if !allowed(role) => status == 403,
                _ => status != 401 && status != 403 && (status == route.success || route.refusals.contains(&status)),
            };
            checked += 1;
            if !is_expected {
                failures.push(format!("{} as {caller}: {status}", route.words));
            }
        }
    }
    println!("{checked} pairs of route and role");
    ensure!(failures.is_empty(), "{failures:#?}");
    call(addr, &founder_token, "DELETE", "/admin/v1/api-tokens/test-admin", None).await?;
    let revoked = call(addr, &tokens["admin"], "GET", "/admin/v1/cluster", None).await?;
    ensure!(revoked.status == 401, "a revoked token gets {}", revoked.status);
    Ok(())
}

#[tokio::test]
async fn idempotent_write_is_applied_once_on_any_node() -> anyhow::Result<()> {
    let mut cluster = Cluster::start_with(3, &["--webhook-allow", "127.0.0.0/8"]).await?;
    let token = cluster.admin_token()?;
    let node = |number: u64| cluster.node(number).admin.as_str();
    let create = |name: &str| json!({ "name": name, "role": "viewer" });
    let post = async |number, path: &str, body: &Value, key| {
        call_with_key(node(number), &token, "POST", path, Some(body), Some(key)).await
    };
    let first = post(1, "/admin/v1/sites", &json!({ "name": "shop" }), "k1").await?;
    ensure!(first.status == 200, "{}", first.text());
    for number in 1..=3 {
        let again = post(number, "/admin/v1/sites", &json!({ "name": "shop" }), "k1").await?;
        ensure!((again.status, &again.body) == (200, &first.body), "n{number}: {}", again.text());
        ensure!(plain::header(&again.head, "idempotent-replayed") == Some("true"), "{}", again.head);
        let other = post(number, "/admin/v1/sites", &json!({ "name": "other" }), "k1").await?;
        ensure!(other.status == 422, "n{number}: {}", other.text());
        ensure!(json_of(&other)?["type"] == "urn:everdesk:problem:key-reused", "{}", other.text());
    }
    // An error response is replayed like any other. A secret is shown only once.
    let refused = post(2, "/admin/v1/sites", &json!({ "name": "a b" }), "k2").await?;
    let again = post(3, "/admin/v1/sites", &json!({ "name": "a b" }), "k2").await?;
    ensure!((refused.status, again.status) == (422, 422) && refused.body == again.body, "{}", again.text());
    let created = post(2, "/admin/v1/api-tokens", &create("ci"), "k3").await?;
    ensure!(created.status == 201, "{}", created.text());
    let again = post(3, "/admin/v1/api-tokens", &create("ci"), "k3").await?;
    ensure!(again.status == 409 && !again.text().contains("admin."), "{}", again.text());
    // The site exists once, and the sites that were refused do not exist.
    let secret = json_of(&created)?["token"].as_str().context("no token")?.to_owned();
    let sites = call(node(1), &secret, "GET", "/admin/v1/sites", None).await?;
    ensure!(
        sites.text().matches("\"name\":\"shop\"").count() == 1 && !sites.text().contains("other"),
        "{}",
        sites.text()
    );
    let tokens = call(node(1), &token, "GET", "/admin/v1/api-tokens", None).await?;
    ensure!(!tokens.text().contains(&secret) && tokens.text().contains("\"ci\""), "{}", tokens.text());
    Box::pin(key_of_a_killed_node_is_released(&mut cluster)).await
}

/// A webhook's test holds its key for as long as the receiver takes to respond.
async fn key_of_a_killed_node_is_released(cluster: &mut Cluster) -> anyhow::Result<()> {
    let (_, owner) = add_account(cluster, SITE, "olga", "owner").await?;
    let receiver = Receiver::start("127.0.0.1").await?;
    receiver.answer(|_, _| Answer::LateJson(Duration::from_secs(60), 200, json!({})));
    let webhook = json!({ "url": receiver.url(), "kinds": ["message"] });
    call_ok(cluster, &owner, "PUT", "/v1/webhooks/slow", Some(webhook)).await?;
    let [survivor, holder] = [1, 3].map(|number| cluster.node(number).client.clone());
    let test = async |addr: &str| call_with_key(addr, &owner, "POST", "/v1/webhooks/slow/test", None, Some("k4")).await;
    let mut first = Box::pin(test(&holder));
    let is_sent = async || (!receiver.deliveries().is_empty()).then_some(());
    tokio::select! {
        response = &mut first => anyhow::bail!("the request ended early: {}", response?.text()),
        sent = wait::until("the request holds its key", TIMEOUT, is_sent) => sent?,
    }
    let early = test(&survivor).await?;
    ensure!(early.status == 409 && early.text().contains("in-progress"), "{}", early.text());
    cluster.kill(3);
    receiver.answer(|_, _| Answer::Accept);
    // The key is released after 10 seconds of silence. By itself, it would expire after 60.
    let retry = async || test(&survivor).await.ok().filter(|response| response.status == 200);
    let retried = wait::until("the retry runs", TIMEOUT * 2, retry).await?;
    ensure!(json_of(&retried)?["delivered"] == true, "{}", retried.text());
    Ok(())
}

#[tokio::test]
async fn operator_can_find_trace_and_close_a_session_on_any_node() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    cluster.add_agent("ann", PASSWORD).await?;
    let token = cluster.admin_token()?;
    let (second, third) = (cluster.clients_from(1), cluster.clients_from(2));
    let login = http::login(&third[0], SITE, "ann", PASSWORD).await?;
    let (agent, _to_agent) = ChatClient::start(Config::new(third, login.token, Party::Agent(login.agent)));
    let new = http::create_visitor(&second[0], SITE).await?;
    let config = Config::new(second, new.token.clone(), Party::Visitor(new.visitor));
    let (visitor, _to_visitor) = ChatClient::start(config);
    let seq = visitor.send(new.session, "is anybody there?").await?.seq;
    let session = new.session.to_string();
    let get = async |path: String| json_of(&call(&cluster.node(1).admin, &token, "GET", &path, None).await?);

    wait::until("the session is assigned to ann", TIMEOUT, async || {
        let found = get("/admin/v1/sessions?state=open&site=demo&limit=10".into()).await.ok()?;
        let line = &found["sessions"][0];
        (line["session"] == session.as_str() && line["agent"] == login.agent.to_string()).then_some(())
    })
    .await?;
    // The shard has assigned the conversation to ann, but her node may learn of it a moment later.
    wait::until("the cursor is accepted", TIMEOUT, async || agent.cursor(new.session, Some(seq), Some(seq)).await.ok())
        .await?;
    let mut trace = Value::Null;
    let traced = wait::until("every step of the message is traced", TIMEOUT, async || {
        trace = get(format!("/admin/v1/sessions/{session}/messages/{seq}/trace")).await.ok()?;
        let steps: Vec<&str> = trace["steps"].as_array()?.iter().filter_map(|step| step["step"].as_str()).collect();
        ["accepted", "committed", "routed", "acked", "delivered", "read"]
            .iter()
            .all(|step| steps.contains(step))
            .then_some(())
    });
    traced.await.with_context(|| trace.to_string())?;
    println!("{}", serde_json::to_string_pretty(&trace)?);
    let steps = trace["steps"].as_array().context("no steps")?;
    let step_named =
        |name: &str| steps.iter().find(|step| step["step"] == name).expect("the wait above saw every step");
    ensure!(
        step_named("committed")["index"].as_u64() > Some(0) && step_named("committed")["term"].as_u64() > Some(0),
        "{trace}"
    );
    ensure!(step_named("accepted")["node"] == "n2" && step_named("delivered")["node"] == "n3", "{trace}");

    let sockets = get("/admin/v1/nodes/n2/sockets".into()).await?;
    ensure!(sockets["count"] == 1 && sockets["sockets"][0]["who"] == new.visitor.to_string(), "{sockets}");
    let path = format!("/admin/v1/sessions/{session}/close");
    let closed = json_of(&call(&cluster.node(3).admin, &token, "POST", &path, None).await?)?;
    ensure!(closed["state"] == "closed" && closed["last_agent"] == login.agent.to_string(), "{closed}");
    let found = get("/admin/v1/sessions?state=open".into()).await?;
    ensure!(found["sessions"] == json!([]) && found["missing"] == json!([]), "{found}");
    Ok(())
}

#[tokio::test]
async fn settings_and_log_filters_apply_on_every_node() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let token = cluster.admin_token()?;
    let put = async |path: &str, body: Value| call(&cluster.node(1).admin, &token, "PUT", path, Some(&body)).await;
    let mut stream = tokio::net::TcpStream::connect(&cluster.node(2).admin).await?;
    let body = json!({ "name": "watcher", "role": "viewer" });
    let watcher = json_of(&call(&cluster.node(1).admin, &token, "POST", "/admin/v1/api-tokens", Some(&body)).await?)?;
    let watcher = watcher["token"].as_str().context("no token")?;
    let known = wait::until("node 2 knows the token", TIMEOUT, async || {
        let response = call(&cluster.node(2).admin, watcher, "GET", "/admin/v1/settings", None).await.ok()?;
        (response.status == 200).then_some(())
    });
    known.await?;
    let head = format!(
        "GET /admin/v1/settings/watch HTTP/1.1\r\nHost: x\r\nConnection: close\r\nAuthorization: Bearer {watcher}\r\n\r\n"
    );
    stream.write_all(head.as_bytes()).await?;
    let mut received = String::new();
    read_until(&mut stream, &mut received, "event: settings").await?;
    ensure!(
        put("/admin/v1/settings/drain_over_s", json!({ "value": "9" })).await?.status == 200,
        "a valid value was rejected"
    );
    read_until(&mut stream, &mut received, r#""name":"drain_over_s","value":"9""#).await?;
    ensure!(
        put("/admin/v1/settings/drain_over_s", json!({ "value": "many" })).await?.status == 422,
        "an invalid setting was accepted"
    );
    ensure!(
        put("/admin/v1/settings/none", json!({ "value": "9" })).await?.status == 404,
        "an invalid setting was accepted"
    );
    ensure!(
        put("/admin/v1/settings/log_filter", json!({ "value": "warn" })).await?.status == 200,
        "a valid value was rejected"
    );
    wait::until("node 3 uses the configured log filter", TIMEOUT, async || {
        let response = call(&cluster.node(1).admin, &token, "GET", "/admin/v1/nodes/n3/log", None).await.ok()?;
        response.text().contains(r#""filter":"warn""#).then_some(())
    })
    .await?;
    let response = put("/admin/v1/nodes/n2/log", json!({ "filter": "node=debug,info" })).await?;
    ensure!(response.status == 200 && response.text().contains("node=debug"), "{}", response.text());
    ensure!(
        put("/admin/v1/nodes/n2/log", json!({ "filter": "no=such=thing" })).await?.status == 422,
        "an invalid setting was accepted"
    );
    call(&cluster.node(1).admin, &token, "DELETE", "/admin/v1/api-tokens/watcher", None).await?;
    let mut rest = Vec::new();
    tokio::time::timeout(TIMEOUT, stream.read_to_end(&mut rest))
        .await
        .context("the stream stays open after its token was revoked")??;
    Ok(())
}

async fn read_until(stream: &mut tokio::net::TcpStream, received: &mut String, what: &str) -> anyhow::Result<()> {
    let mut bytes = vec![0; 16 << 10];
    while !received.contains(what) {
        let count =
            tokio::time::timeout(TIMEOUT, stream.read(&mut bytes)).await.with_context(|| received.clone())??;
        ensure!(count > 0, "the stream ended: {received}");
        received.push_str(&String::from_utf8_lossy(&bytes[..count]));
    }
    Ok(())
}

#[tokio::test]
async fn operator_can_move_a_leader_and_drills_report_the_failover() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(3, &["--allow-drills"]).await?;
    let token = cluster.admin_token()?;
    let post = async |path: &str, body: Value| {
        json_of(&call(&cluster.node(1).admin, &token, "POST", path, Some(&body)).await?)
    };
    let leader = cluster.status(1).await?.data_shards().next().and_then(|shard| shard.leader).context("no leader")?;
    let to = leader % 3 + 1;
    let moved = post("/admin/v1/shards/g1/leader", json!({ "to": format!("n{to}") })).await?;
    ensure!(moved["leader"] == format!("n{to}"), "{moved}");
    let refused = post("/admin/v1/shards/g1/leader", json!({ "to": "n9" })).await?;
    ensure!(refused["status"] == 422, "{refused}");

    let report = post("/admin/v1/drills", json!({ "kind": "leader", "shard": "g2", "for_ms": 3_000 })).await?;
    println!("{report}");
    let shard_report = &report["shards"][0];
    ensure!(shard_report["leader_before"] != shard_report["leader_after"], "nobody took over: {report}");
    ensure!(shard_report["epoch_after"].as_u64() > shard_report["epoch_before"].as_u64(), "{report}");
    ensure!(shard_report["gap_ms"].as_u64().is_some_and(|gap| (50..4_000).contains(&gap)), "{report}");
    let report =
        post("/admin/v1/drills", json!({ "kind": "disk", "node": "n1", "delay_ms": 50, "for_ms": 500 })).await?;
    ensure!(report["shards"].as_array().map(Vec::len) == Some(3), "{report}");
    let refused = post("/admin/v1/drills", json!({ "kind": "link", "node": "n1", "for_ms": 500 })).await?;
    ensure!(refused["status"] == 422, "{refused}");
    let report =
        post("/admin/v1/drills", json!({ "kind": "link", "node": "n2", "peer": "n3", "for_ms": 1_000 })).await?;
    println!("{report}");
    cluster.wait_settled().await
}

#[tokio::test]
async fn profiles_run_one_at_a_time_and_docs_need_no_token() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (addr, token) = (&cluster.node(1).admin, cluster.admin_token()?);
    let cpu = async || call(addr, &token, "GET", "/admin/v1/profiles/cpu?seconds=2", None).await;
    let (one, other) = futures_util::future::try_join(cpu(), async {
        tokio::time::sleep(Duration::from_millis(500)).await;
        call(addr, &token, "GET", "/admin/v1/profiles/heap?seconds=1", None).await
    })
    .await?;
    ensure!(one.status == 200 && one.body.starts_with(&[0x1f, 0x8b]), "{} {}", one.status, one.text());
    ensure!(other.status == 503, "a concurrent profile returned {}", other.status);
    let heap = call(addr, &token, "GET", "/admin/v1/profiles/heap?seconds=1", None).await?;
    ensure!(heap.status == 200 && heap.body.starts_with(&[0x1f, 0x8b]), "{} {}", heap.status, heap.text());
    let document = json_of(&call(addr, "", "GET", "/openapi.json", None).await?)?;
    for route in admin_routes()? {
        ensure!(document["paths"][route.path][route.method.to_lowercase()].is_object(), "{}", route.path);
    }
    ensure!(admin_routes()?.iter().any(|route| route.method == "DELETE"), "no DELETE route");
    let guide = document["info"]["description"].as_str().and_then(|text| text.rsplit(' ').next()).unwrap_or_default();
    ensure!(call(addr, "", "GET", guide.trim_end_matches('.'), None).await?.status == 200, "{guide} is not served");
    let page = call(addr, "", "GET", "/docs/", None).await?;
    ensure!(page.status == 200 && page.text().contains("/assets/"), "{}", page.text());
    ensure!(!page.text().contains("//cdn") && !page.text().contains("https://unpkg"), "{}", page.text());
    Ok(())
}
