//! Tests that a cluster of seven nodes in three zones keeps serving when some nodes fail. `make zone-test` runs the
//! test with HAProxy.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, ensure};
use everdesk_client::{Config, ResumePoint, http};
use harness::cluster::{Cluster, NodeProcess, SITE, ShardStatus, Status, free_port};
use harness::history::EventKind as Stored;
use harness::person::{DEFAULT_TIMEOUT, Person};
use harness::workload::{PASSWORD, Shape, Visitor, Workload};
use harness::{http as plain, oracle, wait};
use proto::client::http::LoggedIn;
use proto::client::{Event, EventKind, Party};
use proto::ids::{SessionId, SiteId};
use proto::log::command::Target;
use proto::model::audit::OPERATORS;
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::requests::{call, json_of};
use crate::support::{self, add_account, call_ok, create_key};

/// The zone of each node, in join order. Zone a has a majority of the first five nodes.
const ZONES: [&str; 7] = ["a", "a", "a", "b", "b", "c", "c"];
const HEALTHY_TIMEOUT: Duration = Duration::from_secs(120);
/// Shorter than the timeout of a call to a shard that has no leader.
const FAST_RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
const READY: &str = "/health/ready";
const ALL_READY: &str = "/health/ready?all=1";
const HAPROXY: &str = "/usr/sbin/haproxy";
const SHOP_ORIGIN: &str = "https://shop.example";
const QUESTION: &str = "is anybody there?";
const ANSWER: &str = "how can I help?";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn administration_survives_the_loss_of_the_largest_zone() -> anyhow::Result<()> {
    let mut cluster = start().await?;
    let survivors = kill(&mut cluster, &nodes_in("a"));
    wait_for_health(&cluster, &survivors, ALL_READY, 200).await?;
    wait_for_health(&cluster, &survivors, READY, 200).await?;
    chat_on_new_site(&cluster, survivors[0], &cluster.node(survivors[1]).client, "shop").await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_stay_ready_and_admit_visitors_while_a_shard_is_down() -> anyhow::Result<()> {
    let mut cluster = start().await?;
    let status = cluster.overview().await?;
    let desk_of = |site| u64::from(Target::Desk(site).shard(status.data_shards().count() as u32).0);
    // Killing the followers is the harder case, because the leader remains and has to notice that it lost its quorum.
    let demo_desk = desk_of(add_site(&cluster, 1, SITE).await?);
    let desk = status.data_shards().find(|shard| shard.shard == demo_desk).context("no such shard")?;
    let victims: Vec<u64> =
        desk.replicas.iter().map(|one| one.node).filter(|node| Some(*node) != desk.leader).collect();
    let is_stopped = |shard: &&ShardStatus| shard.replicas.iter().filter(|one| victims.contains(&one.node)).count() > 1;
    let stopped: Vec<u64> = status.data_shards().filter(is_stopped).map(|shard| shard.shard).collect();
    // The desk of a second site stays available.
    let mut shop = "shop".to_owned();
    while stopped.contains(&desk_of(add_site(&cluster, 1, &shop).await?)) {
        shop.push('s');
    }
    // The shard of this owner stays available too.
    let mut name = "olga".to_owned();
    let owner = loop {
        let (agent, token) = add_account(&cluster, SITE, &name, "owner").await?;
        if !stopped.contains(&u64::from(Target::Agent(agent).shard(status.data_shards().count() as u32).0)) {
            break token;
        }
        name.push('a');
    };
    create_key(&cluster.node(1).client, &owner, "crm", &["conversations:read"]).await?;
    let appearance = json!({ "name": "Tents", "origins": [SHOP_ORIGIN] });
    call_ok(&cluster, &owner, "PUT", "/v1/appearance", Some(appearance)).await?;
    let is_available =
        |session| !stopped.contains(&u64::from(Target::Session(session).shard(status.data_shards().count() as u32).0));
    let customer = add_customer(&cluster, &owner, is_available).await?;
    let (_, shop_owner) = add_account(&cluster, &shop, "sam", "owner").await?;
    let shop_key =
        create_key(&cluster.node(1).client, &shop_owner, "privacy", &["visitors:erase", "audit:read"]).await?;

    let survivors = kill(&mut cluster, &victims);
    for &number in &survivors {
        let has_noticed = |status: &Status| {
            status.shards.iter().all(|shard| shard.leader.is_none() == stopped.contains(&shard.shard))
        };
        wait_for_status(&cluster, number, &format!("only {stopped:?} have no leader"), DEFAULT_TIMEOUT, has_noticed)
            .await?;
    }
    wait_for_health(&cluster, &survivors, ALL_READY, 503).await?;
    wait_for_health(&cluster, &survivors, READY, 200).await?;
    for &number in &survivors {
        check_widget_without_desk(&cluster.node(number).client).await.with_context(|| format!("node {number}"))?;
    }
    let addr = &cluster.node(survivors[0]).client;
    let login = http::login(addr, SITE, &name, support::PASSWORD).await.context("signing in without the desk")?;
    Box::pin(check_customer_without_desk(addr, &login.token, &customer)).await?;
    let revoked = call(addr, &login.token, "DELETE", "/v1/keys/crm", None).await?;
    ensure!(revoked.status < 300, "{}", revoked.text());
    for site in [shop.as_str(), SITE] {
        for &number in survivors.iter().cycle().take(18) {
            let sent = new_visitor_writes(&cluster.node(number).client, site, FAST_RESPONSE_TIMEOUT).await;
            sent.with_context(|| format!("site {site} at node {number}, without {victims:?} and shards {stopped:?}"))?;
        }
    }
    // The restart ends the term of the desk's last replica, so nobody can report that shard's scan as complete.
    let (leader, addr) = (desk.leader.context("the desk has no leader")?, addr.clone());
    let first = http::create_visitor(&addr, &shop).await?.visitor.to_string();
    let second = http::create_visitor(&addr, &shop).await?.visitor.to_string();
    cluster.kill(leader);
    cluster.spawn(leader).await?;
    check_erasure_warns(&addr, &shop_key, &first, &second).await
}

/// Both visitor routes erase although the directory may lack sessions, and say so in the response and the audit log.
async fn check_erasure_warns(addr: &str, key: &str, first: &str, second: &str) -> anyhow::Result<()> {
    let send = async |method: &str, path: &str, body: Option<&Value>| {
        let attempt = async || call(addr, key, method, path, body).await.ok().filter(|response| response.status == 200);
        json_of(&wait::until(path, HEALTHY_TIMEOUT, attempt).await?)
    };
    let (path, body) = (format!("/v1/visitors/{first}"), json!({ "visitors": [second] }));
    let (one, many) = tokio::try_join!(send("DELETE", &path, None), send("POST", "/v1/visitors/erase", Some(&body)))?;
    ensure!(one["erased"] == json!([first]) && many["erased"] == json!([second]), "{one} {many}");
    ensure!(one["warning"] == many["warning"], "{one} {many}");
    let audit = send("GET", "/v1/audit?limit=1000", None).await?.to_string();
    ensure!(audit.contains(one["warning"].as_str().context("no warning")?), "{audit}");
    Ok(())
}

/// Adds customers until one has a suitable session.
async fn add_customer(cluster: &Cluster, token: &str, suits: impl Fn(SessionId) -> bool) -> anyhow::Result<Value> {
    for number in 0..1_000 {
        let body = json!({ "email": format!("dee{number}@home.example") });
        let customer = call_ok(cluster, token, "POST", "/v1/customers", Some(body)).await?;
        if suits(customer["session"].as_str().context("no session")?.parse()?) {
            return Ok(customer);
        }
    }
    anyhow::bail!("no customer has a suitable session")
}

/// Reading uses the single session. An export or erasure fails, because it could miss linked sessions.
async fn check_customer_without_desk(addr: &str, token: &str, customer: &Value) -> anyhow::Result<()> {
    let path = format!("/v1/customers/{}", customer["session"].as_str().context("no session")?);
    let export = format!("/v1/visitors/{}/export", customer["visitor"].as_str().context("no visitor")?);
    let (read, exported, erased) = tokio::try_join!(
        call(addr, token, "GET", &path, None),
        call(addr, token, "GET", &export, None),
        call(addr, token, "DELETE", &path, None),
    )?;
    ensure!(read.status == 200 && json_of(&read)?["email"] == customer["email"], "{}", read.text());
    ensure!(exported.status == 503 && erased.status == 503, "{} {}", exported.text(), erased.text());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn administration_is_audited_while_the_audit_shard_is_down() -> anyhow::Result<()> {
    let mut cluster = start().await?;
    let status = cluster.overview().await?;
    let audit_shard = u64::from(Target::Desk(OPERATORS).shard(status.data_shards().count() as u32).0);
    let shard = status.data_shards().find(|shard| shard.shard == audit_shard).context("no such shard")?;
    let victims: Vec<u64> = shard.replicas.iter().map(|one| one.node).filter(|node| *node != 1).take(2).collect();
    kill(&mut cluster, &victims);
    let has_noticed = |status: &Status| status.shards.iter().any(|one| one.shard == 0 && one.leader.is_some());
    wait_for_health(&cluster, &[1], ALL_READY, 503).await?;
    wait_for_status(&cluster, 1, "the meta group has a leader", DEFAULT_TIMEOUT, has_noticed).await?;
    let site = add_site(&cluster, 1, "first").await?;
    ensure!(add_site(&cluster, 1, "second").await? != site, "the second site was not created");
    let answered_ms = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis() as u64;

    cluster.restart(&victims).await?;
    let (admin, token) = (cluster.node(1).admin.clone(), cluster.admin_token()?);
    add_site(&cluster, 1, "third").await?;
    let relayed = wait::until("the chain is readable", HEALTHY_TIMEOUT, async || {
        let page = json_of(&call(&admin, &token, "GET", "/admin/v1/audit", None).await.ok()?).ok()?;
        let entries = page["entries"].as_array()?.iter().filter(|entry| entry["route"] == "/admin/v1/sites");
        Some(entries.cloned().collect::<Vec<Value>>())
    });
    let relayed = relayed.await?;
    ensure!(relayed.len() == 6, "{relayed:?}");
    for pair in relayed.chunks(2).take(2) {
        let (begun, done) = (&pair[0], &pair[1]);
        ensure!(begun["phase"] == "begun" && done["begun"] == begun["seq"] && done["status"] == 200, "{pair:?}");
        ensure!(begun["ts_ms"].as_u64().is_some_and(|at_ms| at_ms <= answered_ms), "{begun} has the wrong time");
    }
    cluster.command(&["audit", "verify"], "").await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_agent_connects_and_searches_while_a_shard_is_down() -> anyhow::Result<()> {
    let mut cluster = start().await?;
    let status = cluster.overview().await?;
    let shard_of = |target: Target| u64::from(target.shard(status.data_shards().count() as u32).0);
    let ann = add_agent(&cluster, 1, &cluster.node(1).client, "shop").await?;
    let stranger = add_agent(&cluster, 1, &cluster.node(1).client, "other").await?;
    let stopped_by = |victims: &[u64]| -> Vec<u64> {
        let lost = |shard: &ShardStatus| shard.replicas.iter().filter(|one| victims.contains(&one.node)).count();
        status.data_shards().filter(|shard| lost(shard) > 1).map(|shard| shard.shard).collect()
    };
    let agents_shards = [&ann, &stranger].map(|login| shard_of(Target::Agent(login.agent)));
    let mut pairs = (2..=7).flat_map(|a| (a + 1..=7).map(move |b| [a, b])).map(|pair| (pair, stopped_by(&pair)));
    let spares_agents = |stopped: &[u64]| !stopped.is_empty() && !agents_shards.iter().any(|one| stopped.contains(one));
    let (victims, stopped) = pairs.find(|(_, stopped)| spares_agents(stopped)).context("no such pair of nodes")?;

    let addr = cluster.node(1).client.clone();
    let connect = |login: &LoggedIn, resume: &[ResumePoint]| {
        let config = Config::new(vec![addr.clone()], login.token.clone(), Party::Agent(login.agent));
        Person::start(Config { resume: resume.to_vec(), ..config })
    };
    let (before, mut visitors, mut resume) = (connect(&ann, &[]), Vec::new(), Vec::new());
    while visitors.len() < 2 {
        let new = http::create_visitor(&addr, "shop").await?;
        if stopped.contains(&shard_of(Target::Session(new.session))) != visitors.is_empty() {
            continue;
        }
        let visitor = Person::start(Config::new(vec![addr.clone()], new.token, Party::Visitor(new.visitor)));
        visitor.client.send(new.session, QUESTION).await?;
        before.wait("the assignment", |received| received.assignee(new.session)).await?;
        let seq = before.client.send(new.session, ANSWER).await?.seq;
        resume.push(ResumePoint { session: new.session, seq, last_n: 0 });
        visitors.push((new.session, visitor));
    }
    drop(before);
    kill(&mut cluster, &victims);

    let [resuming, fresh, stranger] = [connect(&ann, &resume), connect(&ann, &[]), connect(&stranger, &resume)];
    stranger.wait("the welcome", |received| received.seat.as_ref().map(drop)).await?;
    let both_receive = async |(session, visitor): &(SessionId, Person)| {
        let seq = timeout(DEFAULT_TIMEOUT, visitor.client.send(*session, QUESTION)).await??.seq;
        for agent in [&resuming, &fresh] {
            let is_sent = |event: &Event<'_>| (event.session, event.seq) == (*session, seq);
            agent.wait("the message", |received| received.events.iter().any(is_sent).then_some(())).await?;
        }
        anyhow::Ok(())
    };
    both_receive(&visitors[1]).await.context("in a shard that works")?;
    check_partial_search(&addr, &ann.token, visitors[1].0).await?;
    cluster.restart(&victims).await?;
    both_receive(&visitors[0]).await.context("in the shard that is back")?;
    ensure!(stranger.received.lock().events.is_empty(), "an agent of another site received events");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs HAProxy: make zone-test"]
async fn chat_continues_behind_haproxy_while_each_zone_is_lost() -> anyhow::Result<()> {
    ensure!(Path::new(HAPROXY).exists(), "HAProxy is missing: apt-get install haproxy");
    let mut cluster = start().await?;
    let (proxy, _haproxy) = start_haproxy(&cluster).await?;
    ensure!(plain::get(&proxy, "/metrics", &[]).await?.status == 404, "the proxy exposes /metrics");
    let send_every = Duration::from_millis(10);
    let shape = Shape { visitors: 30, agents: 2, send_every, proxy: Some(proxy.clone()), ..Shape::default() };
    let mut load = Workload::start(&cluster, &shape).await?;
    let mut answered = Vec::new();
    for zone in ["a", "b", "c"] {
        wait_for_everyone(&load).await?;
        let reconnects = load.count(|stats| &stats.reconnects);
        let survivors = kill(&mut cluster, &nodes_in(zone));
        let served = async {
            wait_for_health(&cluster, &survivors, ALL_READY, 200).await?;
            wait_for_everyone(&load).await?;
            chat_on_new_site(&cluster, survivors[0], &proxy, &format!("shop-{zone}")).await
        };
        answered.push(served.await.with_context(|| format!("without zone {zone}"))?);
        ensure!(load.count(|stats| &stats.reconnects) > reconnects, "no client was connected to zone {zone}");
        cluster.restart(&nodes_in(zone)).await?;
        wait_for_status(&cluster, 1, "the cluster is healthy", HEALTHY_TIMEOUT, is_healthy).await?;
    }
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    for (session, events) in oracle::histories(&cluster, 1, &answered).await? {
        let texts = events.iter().filter_map(|event| match &event.kind {
            Stored::Message { text, .. } => Some(&**text),
            _ => None,
        });
        ensure!(texts.eq([QUESTION, ANSWER]), "session {session} has {events:?}");
    }
    println!("{tally:?}; p99 and longest wait for an ack: {:?}", load.ack_latencies());
    Ok(())
}

/// Checks that a node that has cached nothing serves the widget with the site's settings, but no available agent.
async fn check_widget_without_desk(addr: &str) -> anyhow::Result<()> {
    let page = plain::get(addr, &format!("/widget/?site={SITE}"), &[]).await?;
    ensure!(page.head.contains(&format!("frame-ancestors 'self' {SHOP_ORIGIN}")), "{}", page.head);
    let widget = json_of(&plain::get(addr, &format!("/v1/sites/{SITE}/widget"), &[]).await?)?;
    ensure!(widget["appearance"]["name"] == "Tents" && widget["available"] == false, "{widget}");
    Ok(())
}

/// Checks that a search finds only the available session, and only if the caller accepts a partial result.
async fn check_partial_search(addr: &str, token: &str, available: SessionId) -> anyhow::Result<()> {
    let search = async |more: &str| call(addr, token, "GET", &format!("/v1/search?q=anybody{more}"), None).await;
    let has_hits = async || {
        let found = json_of(&search("&allow_partial=true").await.ok()?).ok()?;
        found["hits"][0].is_object().then_some(found)
    };
    let found = wait::until("the search has hits", DEFAULT_TIMEOUT, has_hits).await?;
    let mut hits = found["hits"].as_array().into_iter().flatten();
    ensure!(found["partial"] == true && hits.all(|hit| hit["session"] == available.to_string()), "{found}");
    let complete = search("").await?;
    ensure!(complete.status == 503, "{}", complete.text());
    Ok(())
}

/// Starts the nodes, and waits until the balancer has nothing left to move.
async fn start() -> anyhow::Result<Cluster> {
    let mut cluster = Cluster::empty(&[])?;
    for zone in ZONES {
        cluster.run_in(zone).await?;
    }
    let is_spread = |status: &Status| {
        let zones = |shard: &ShardStatus| -> BTreeSet<&str> {
            shard.replicas.iter().map(|replica| cluster.node(replica.node).zone()).collect()
        };
        let shards = status.data_shards().count();
        status.data_shards().all(|shard| zones(shard).len() == 3)
            && cluster.nodes().iter().all(|node| status.held_by(node.number) == shards / nodes_in(node.zone()).len())
    };
    let is_settled = |status: &Status| status.has_voters(ZONES.len()) && is_spread(status) && is_healthy(status);
    wait_for_status(&cluster, 1, "every shard is in three zones", HEALTHY_TIMEOUT, is_settled).await?;
    Ok(cluster)
}

/// Runs the configuration from the proxy guide, with this cluster's addresses and without TLS. Returns its address.
async fn start_haproxy(cluster: &Cluster) -> anyhow::Result<(String, NodeProcess)> {
    let guide = std::fs::read_to_string("../docs/operate/proxies.md")?;
    let address = format!("127.0.0.1:{}", free_port()?);
    let mut config = String::new();
    for line in guide.lines().skip_while(|line| *line != "```haproxy").skip(1).take_while(|line| *line != "```") {
        match line.split_whitespace().next() {
            Some("bind") => config += &format!("    bind {address}\n"),
            Some("server") => {}
            _ => config += &format!("{line}\n"),
        }
    }
    config.extend(cluster.nodes().iter().map(|node| format!("    server n{} {}\n", node.number, node.client)));
    let (file, log) = (cluster.dir().join("haproxy.cfg"), cluster.dir().join("haproxy.log"));
    std::fs::write(&file, config)?;
    let process = NodeProcess::start(Path::new(HAPROXY), &["-f".to_owned(), file.display().to_string()], &log)?;
    let is_ready = async || (plain::get(&address, READY, &[]).await.ok()?.status == 200).then_some(());
    let ready = wait::until("HAProxy forwards requests", DEFAULT_TIMEOUT, is_ready).await;
    ready.with_context(|| std::fs::read_to_string(&log).unwrap_or_default())?;
    Ok((address, process))
}

fn nodes_in(zone: &str) -> Vec<u64> {
    (1..).zip(ZONES).filter(|(_, other)| *other == zone).map(|(number, _)| number).collect()
}

/// Kills these nodes, and returns the others.
fn kill(cluster: &mut Cluster, victims: &[u64]) -> Vec<u64> {
    victims.iter().for_each(|number| cluster.kill(*number));
    cluster.nodes().iter().map(|node| node.number).filter(|number| !victims.contains(number)).collect()
}

/// Creates a site and an agent through the admin port of a node. Then the agent answers a new visitor through `addr`.
async fn chat_on_new_site(cluster: &Cluster, number: u64, addr: &str, site: &str) -> anyhow::Result<Visitor> {
    let login = add_agent(cluster, number, addr, site).await?;
    let agent = Person::start(Config::new(vec![addr.to_owned()], login.token, Party::Agent(login.agent)));
    let (visitor, person) = new_visitor_writes(addr, site, DEFAULT_TIMEOUT).await?;
    agent.wait("the assignment", |received| received.assignee(visitor.session)).await?;
    timeout(DEFAULT_TIMEOUT, agent.client.send(visitor.session, ANSWER)).await.context("the answer timed out")??;
    let is_answer = |kind: &EventKind<'_>| matches!(kind, EventKind::Message { text, .. } if text == ANSWER);
    person
        .wait("the answer", |received| received.events.iter().any(|event| is_answer(&event.kind)).then_some(()))
        .await?;
    Ok(visitor)
}

/// Creates a site with an agent through the admin port of a node, and signs the agent in at `addr`.
async fn add_agent(cluster: &Cluster, number: u64, addr: &str, site: &str) -> anyhow::Result<LoggedIn> {
    add_site(cluster, number, site).await?;
    let ann = json!({ "site": site, "name": "ann", "password": PASSWORD });
    admin_post(cluster, number, "/admin/v1/agents", &ann).await?;
    Ok(http::login(addr, site, "ann", PASSWORD).await?)
}

/// Creates an anonymous visitor without a retry, and sends their first message. Each step may take `within`.
async fn new_visitor_writes(addr: &str, site: &str, within: Duration) -> anyhow::Result<(Visitor, Person)> {
    let new = timeout(within, http::create_visitor(addr, site)).await.context("creating a visitor timed out")??;
    let visitor = Visitor { session: new.session, token: new.token, party: Party::Visitor(new.visitor) };
    let person = Person::start(Config::new(vec![addr.to_owned()], visitor.token.clone(), visitor.party));
    timeout(within, person.client.send(visitor.session, QUESTION)).await.context("the first message timed out")??;
    Ok((visitor, person))
}

/// Creates a site if it does not exist, and returns its ID.
async fn add_site(cluster: &Cluster, number: u64, name: &str) -> anyhow::Result<SiteId> {
    let created = admin_post(cluster, number, "/admin/v1/sites", &json!({ "name": name })).await?;
    Ok(serde_json::from_value(created["site"].clone())?)
}

async fn admin_post(cluster: &Cluster, number: u64, path: &str, body: &Value) -> anyhow::Result<Value> {
    let response = call(&cluster.node(number).admin, &cluster.admin_token()?, "POST", path, Some(body)).await?;
    ensure!(response.status == 200, "{path} returned {}: {}", response.status, response.text());
    json_of(&response)
}

/// Waits until every visitor of the load, and an agent, has sent another acknowledged message.
async fn wait_for_everyone(load: &Workload) -> anyhow::Result<()> {
    let before = load.acks() as usize;
    wait::until("every visitor writes and an agent answers", DEFAULT_TIMEOUT, async || {
        let acked = load.acked().split_off(before);
        let has_written = |visitor: &Visitor| acked.iter().any(|message| message.session == visitor.session);
        let has_answer = acked.iter().any(|message| message.text.starts_with("answer"));
        (load.visitors.iter().all(has_written) && has_answer).then_some(())
    })
    .await
}

async fn wait_for_health(cluster: &Cluster, numbers: &[u64], path: &str, wanted: u16) -> anyhow::Result<()> {
    for &number in numbers {
        let addr = &cluster.node(number).client;
        let is_wanted = async || (plain::get(addr, path, &[]).await.ok()?.status == wanted).then_some(());
        wait::until(&format!("node {number} returns {wanted} at {path}"), DEFAULT_TIMEOUT, is_wanted).await?;
    }
    Ok(())
}

async fn wait_for_status(
    cluster: &Cluster,
    number: u64,
    what: &str,
    within: Duration,
    is_wanted: impl Fn(&Status) -> bool,
) -> anyhow::Result<()> {
    let mut last = String::new();
    let found = wait::until(what, within, async || {
        let status = cluster.status(number).await.ok()?;
        last = status.raw.to_string();
        is_wanted(&status).then_some(())
    });
    found.await.with_context(|| format!("last status of node {number}: {last}"))
}

fn is_healthy(status: &Status) -> bool {
    status.raw["health"]["state"] == "healthy"
}
