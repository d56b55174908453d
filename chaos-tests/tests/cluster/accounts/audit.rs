//! Tests the audit log on real nodes. It records every action of operators and site users, even while leaders are
//! killed, and `everdesk audit verify` confirms it.

use crate::data::restores::{backup_dir, restore};
use crate::requests::{call, json_of};
use anyhow::{Context, ensure};
use everdesk_client::http;
use harness::cluster::{Cluster, SITE};
use harness::replicas;
use harness::wait;
use node_services::audit::verify::EntryView;
use proto::ids::SiteId;
use proto::log::command::Target;
use proto::model::audit::OPERATORS;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

const PASSWORD: &str = "correct horse battery staple";
const TIMEOUT: Duration = Duration::from_secs(60);
/// The number of requests that each `Requester` sends.
const REQUESTS: usize = 120;

/// A request that is repeated with different names.
#[derive(Clone)]
struct Requester {
    addrs: Vec<String>,
    token: String,
    method: &'static str,
    path: &'static str,
    body: Value,
}

impl Requester {
    fn target(&self, number: usize) -> String {
        self.path.replace('#', &number.to_string())
    }

    /// Sends the request with `REQUESTS` different names, and retries each on the next node until it succeeds. Returns
    /// the number of attempts per target.
    async fn run(self) -> anyhow::Result<BTreeMap<String, usize>> {
        let mut attempts = BTreeMap::new();
        for number in 1..=REQUESTS {
            let target = self.target(number);
            let body: Value = serde_json::from_str(&self.body.to_string().replace('#', &number.to_string()))?;
            let mut tries = 0;
            let done = wait::until("the request succeeds", TIMEOUT, async || {
                let addr = &self.addrs[(number + tries) % self.addrs.len()];
                tries += 1;
                let response = call(addr, &self.token, self.method, &target, Some(&body)).await.ok()?;
                (response.status < 300).then_some(())
            });
            done.await.with_context(|| target.clone())?;
            attempts.insert(target, tries);
        }
        Ok(attempts)
    }
}

struct Fixture {
    cluster: Cluster,
    founder: String,
    olga: String,
    ann: String,
    eve: String,
    robot: String,
}

impl Fixture {
    async fn start() -> anyhow::Result<Fixture> {
        let cluster = Cluster::start(3).await?;
        let founder = cluster.admin_token()?;
        let fixture = |olga, ann, eve| Fixture { cluster, founder, olga, ann, eve, robot: String::new() };
        let mut fixture = fixture(String::new(), String::new(), String::new());
        fixture.admin_request("POST", "/admin/v1/sites", json!({ "name": "shop" })).await?;
        fixture.ann = fixture.add_account(SITE, "ann", "agent").await?;
        fixture.olga = fixture.add_account(SITE, "olga", "owner").await?;
        fixture.eve = fixture.add_account("shop", "eve", "owner").await?;
        let body = json!({ "name": "robot", "scopes": ["desk:write"] });
        let created = call(&fixture.cluster.node(2).client, &fixture.olga, "POST", "/v1/keys", Some(&body)).await?;
        fixture.robot = json_of(&created)?["key"].as_str().context("no key")?.to_owned();
        Ok(fixture)
    }

    async fn admin_request(&self, method: &str, path: &str, body: Value) -> anyhow::Result<Value> {
        let response = call(&self.cluster.node(1).admin, &self.founder, method, path, Some(&body)).await?;
        ensure!(response.status < 300, "{method} {path}: {}", response.text());
        if response.body.is_empty() { Ok(Value::Null) } else { json_of(&response) }
    }

    /// Creates an agent with this role and returns their login token.
    async fn add_account(&self, site: &str, name: &str, role: &str) -> anyhow::Result<String> {
        let body = json!({ "site": site, "name": name, "password": PASSWORD });
        let created = self.admin_request("POST", "/admin/v1/agents", body).await?;
        let path = format!("/admin/v1/agents/{}/role", created["agent"].as_str().context("no agent")?);
        self.admin_request("PUT", &path, json!({ "role": role })).await?;
        Ok(http::login(&self.cluster.node(1).client, site, name, PASSWORD).await?.token)
    }

    fn requesters(&self) -> Vec<Requester> {
        let clients: Vec<String> = self.cluster.nodes().iter().map(|node| node.client.clone()).collect();
        let admins: Vec<String> = self.cluster.nodes().iter().map(|node| node.admin.clone()).collect();
        let requester = |addrs: &[String], token: &str, path, body| Requester {
            addrs: addrs.to_vec(),
            token: token.to_owned(),
            method: "PUT",
            path,
            body,
        };
        vec![
            requester(&admins, &self.founder, "/admin/v1/sites/shop/teams/t#", json!({ "name": "by an operator #" })),
            requester(&clients, &self.olga, "/v1/canned/c#", json!({ "text": "by olga" })),
            requester(&clients, &self.robot, "/v1/teams/t#", json!({ "name": "by a robot #" })),
        ]
    }

    /// Kills the node that leads the shard of a site's chain, and restarts it. Returns the node's name.
    async fn kill_chain_leader(&mut self, site: SiteId) -> anyhow::Result<String> {
        let found = wait::until("the chain has a leader", TIMEOUT, async || {
            let status = self.cluster.overview().await.ok()?;
            let shard = Target::Desk(site).shard(status.data_shards().count() as u32);
            status.data_shards().find(|one| one.shard == u64::from(shard.0)).and_then(|one| one.leader)
        });
        let leader = found.await?;
        self.cluster.kill(leader);
        self.cluster.restart(&[leader]).await?;
        Ok(format!("n{leader}"))
    }

    async fn kill_leaders(&mut self) -> anyhow::Result<BTreeSet<String>> {
        let mut killed = BTreeSet::new();
        for site in [OPERATORS, SiteId(1), OPERATORS] {
            killed.insert(self.kill_chain_leader(site).await?);
        }
        Ok(killed)
    }

    /// Reads a whole chain from one node.
    async fn chain(&self, node: u64, site: Option<&str>) -> anyhow::Result<Vec<EntryView>> {
        let base = site.map_or_else(|| "/admin/v1/audit".to_owned(), |site| format!("/admin/v1/sites/{site}/audit"));
        let (mut after, mut all) = (0, Vec::<EntryView>::new());
        loop {
            let path = format!("{base}?after={after}&limit=70");
            let page = json_of(&call(&self.cluster.node(node).admin, &self.founder, "GET", &path, None).await?)?;
            all.extend(serde_json::from_value::<Vec<EntryView>>(page["entries"].clone())?);
            after = all.last().map_or(0, |last| last.seq);
            if page["head"]["seq"] == after {
                return Ok(all);
            }
        }
    }

    /// Runs `everdesk audit verify` and returns the head that it prints.
    async fn verify(&self, args: &[&str]) -> anyhow::Result<String> {
        let printed = self.cluster.command(&[&["audit", "verify"], args].concat(), "").await?;
        Ok(printed.lines().last().context("no head")?.to_owned())
    }
}

/// Checks that every successful request has a `begun` and a `done` entry. Only a killed node may lack `done` entries.
/// Returns how many are missing.
fn check_requests(
    chain: &[EntryView],
    attempts: &BTreeMap<String, usize>,
    killed: &BTreeSet<String>,
) -> anyhow::Result<usize> {
    let keys: BTreeSet<(&str, &str)> = chain.iter().map(|entry| (entry.act.as_str(), entry.phase.as_str())).collect();
    ensure!(keys.len() == chain.len(), "an entry is duplicated");
    let ends: BTreeMap<u64, &EntryView> =
        chain.iter().filter(|entry| entry.phase == "done").map(|entry| (entry.begun, entry)).collect();
    let mut unfinished = 0;
    for begun in chain.iter().filter(|entry| entry.phase == "begun") {
        match ends.get(&begun.seq) {
            Some(end) => {
                ensure!((&end.act, &end.who) == (&begun.act, &begun.who));
                ensure!(end.target.split(' ').next() == Some(begun.target.as_str()), "{end:?}");
            }
            None => {
                ensure!(
                    killed.contains(&begun.node),
                    "{} was not killed, but has no `done` entry for {begun:?}",
                    begun.node
                );
                unfinished += 1;
            }
        }
    }
    for (target, tries) in attempts {
        let begun: Vec<&EntryView> =
            chain.iter().filter(|entry| entry.target == *target && entry.phase == "begun").collect();
        ensure!(
            (1..=*tries).contains(&begun.len()),
            "{target} had {tries} attempts and {} `begun` entries",
            begun.len()
        );
        let is_done = |entry: &&EntryView| ends.get(&entry.seq).is_none_or(|end| end.status < 300);
        ensure!(begun.iter().any(is_done), "{target} succeeded, but the log has no successful attempt");
    }
    Ok(unfinished)
}

async fn check_refusals(fixture: &Fixture) -> anyhow::Result<()> {
    let addr = &fixture.cluster.node(2).client;
    let body = json!({ "name": "by ann" });
    for (token, status) in [(fixture.ann.as_str(), 403), ("", 401)] {
        let refused = call(addr, token, "PUT", "/v1/teams/t9999", Some(&body)).await?;
        ensure!(refused.status == status, "{}", refused.text());
    }
    for (site, status, who, target) in
        [(Some(SITE), 403, "agent:", "/v1/teams/t9999"), (None, 401, "unknown", "/v1/teams/***")]
    {
        let refusal = wait::until("the refusal is logged", TIMEOUT, async || {
            let chain = fixture.chain(1, site).await.ok()?;
            let is_match = |entry: &EntryView| entry.target == target;
            chain.into_iter().find(|entry| is_match(entry))
        });
        let refusal = refusal.await?;
        ensure!(
            (refusal.phase.as_str(), refusal.status) == ("refused", status) && refusal.who.starts_with(who),
            "{refusal:?}"
        );
        ensure!(
            refusal.address == "127.0.0.1" && refusal.node == "n2" && refusal.route == "/v1/teams/{team}",
            "{refusal:?}"
        );
    }
    Ok(())
}

/// Checks that bodies with passwords are not stored, not even as a hash, and that logins are recorded for owners but
/// not for agents.
fn check_accounts(operators: &[EntryView], site_chain: &[EntryView]) -> anyhow::Result<()> {
    let created: Vec<&EntryView> = operators.iter().filter(|entry| entry.target == "/admin/v1/agents").collect();
    ensure!(created.len() >= 6 && created.iter().all(|entry| entry.body_sha256.is_empty()), "{created:?}");
    ensure!(created.iter().all(|entry| entry.who == "founder" && entry.role == "admin"), "{created:?}");
    let roles = operators.iter().filter(|entry| entry.route == "/admin/v1/agents/{agent}/role");
    ensure!(roles.clone().count() >= 6 && roles.clone().all(|entry| entry.body_sha256.len() == 64));
    let logins: Vec<&EntryView> = site_chain.iter().filter(|entry| entry.route == "/v1/agents/login").collect();
    ensure!(
        logins.len() == 1 && logins[0].phase == "told" && logins[0].role == "owner",
        "expected only olga's login: {logins:?}"
    );
    ensure!(site_chain.iter().any(|entry| entry.who == "key:robot" && entry.role == "key"));
    Ok(())
}

/// Checks that an owner can read only the chain of their own site.
async fn check_tenants(fixture: &Fixture) -> anyhow::Result<()> {
    let addr = &fixture.cluster.node(3).client;
    let other_chain = call(addr, &fixture.eve, "GET", "/v1/audit", None).await?;
    let text = other_chain.text();
    ensure!(other_chain.status == 200 && text.contains("/v1/agents/login"), "{text}");
    for foreign in ["/v1/canned", "key:robot", "/admin/v1", "\"unknown\""] {
        ensure!(!text.contains(foreign), "{foreign}: {text}");
    }
    let site_chain = json_of(&call(addr, &fixture.olga, "GET", "/v1/audit?limit=1000", None).await?)?;
    ensure!(site_chain["chain"] != json_of(&other_chain)?["chain"]);
    ensure!(!site_chain.to_string().contains("/admin/v1"), "{site_chain}");
    Ok(())
}

/// Checks that the exported file verifies, and that it fails after a line is changed, removed, swapped or repeated.
async fn check_file(fixture: &Fixture, file: &Path, head: &str) -> anyhow::Result<()> {
    let name = file.display().to_string();
    let args = ["audit", "verify", "--file", &name, "--head", head];
    let printed = fixture.cluster.offline(&args, "").await?;
    ensure!(printed.lines().last() == Some(head), "{printed}");
    let text = std::fs::read_to_string(file)?;
    let broken = file.with_extension("broken");
    let lines: Vec<&str> = text.lines().collect();
    let put = |lines: &[&str]| std::fs::write(&broken, lines.join("\n") + "\n");
    let name = broken.display().to_string();
    for change in 0..4 {
        let mut lines = lines.clone();
        let changed = lines[7].replacen("\"who\":\"", "\"who\":\"x", 1);
        match change {
            0 => lines[7] = &changed,
            1 => drop(lines.remove(7)),
            2 => lines.swap(7, 8),
            _ => lines.insert(7, lines[6]),
        }
        put(&lines)?;
        let found = fixture.cluster.offline(&["audit", "verify", "--file", &name], "").await;
        let error = format!("{:#}", found.expect_err("a modified file must not verify"));
        ensure!(error.contains("exit status: 3") && error.contains("broken at 7"), "change {change}: {error}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn audit_log_is_complete_and_verifies_after_leaders_are_killed() -> anyhow::Result<()> {
    let mut fixture = Fixture::start().await?;
    let first = fixture.verify(&["--site", SITE]).await?;
    let sending = futures_util::future::try_join_all(fixture.requesters().into_iter().map(Requester::run));
    let (attempts, killed) = futures_util::future::join(sending, fixture.kill_leaders()).await;
    let (attempts, killed) = (attempts?, killed?);
    check_refusals(&fixture).await?;
    let (operators, site_chain) = (fixture.chain(1, None).await?, fixture.chain(1, Some(SITE)).await?);
    let mut unfinished = check_requests(&operators, &attempts[0], &killed)?;
    let site_attempts: BTreeMap<String, usize> =
        attempts[1].iter().chain(&attempts[2]).map(|(to, n)| (to.clone(), *n)).collect();
    unfinished += check_requests(&site_chain, &site_attempts, &killed)?;
    check_accounts(&operators, &site_chain)?;
    for node in 2..=3 {
        ensure!(
            fixture.chain(node, None).await? == operators && fixture.chain(node, Some(SITE)).await? == site_chain,
            "n{node}"
        );
    }
    check_tenants(&fixture).await?;
    // The chain still contains its first head. The exported file is checked against the new one.
    let head = fixture.verify(&["--site", SITE, "--head", &first]).await?;
    let file = fixture.cluster.dir().join("audit.jsonl");
    fixture.cluster.command(&["audit", "export", "--site", SITE, "--output", &file.display().to_string()], "").await?;
    check_file(&fixture, &file, &head).await?;
    fixture.verify(&[]).await?;
    let other = format!("{}:{}", head.split(':').next().context("no seq")?, "0".repeat(64));
    let error = fixture.verify(&["--site", SITE, "--head", &other]).await.expect_err("an unknown head must not verify");
    ensure!(format!("{error:#}").contains("exit status: 3"), "{error:#}");
    let listed = fixture.cluster.command(&["audit", "list", "--site", SITE, "--last", "5"], "").await?;
    ensure!(listed.lines().count() == 6, "{listed}");
    replicas::check_same_state(&fixture.cluster).await?;
    let tries: usize = attempts.iter().flat_map(BTreeMap::values).sum();
    println!(
        "{} requests in {tries} attempts, {} + {} entries, {unfinished} unfinished; killed {killed:?}",
        3 * REQUESTS,
        operators.len(),
        site_chain.len()
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_are_refused_while_the_audit_log_is_unavailable() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let (admin, token) = (cluster.node(1).admin.clone(), cluster.admin_token()?);
    let (path, body) = ("/admin/v1/settings/drain_over_s", json!({ "value": "7" }));
    let setting = async || -> anyhow::Result<Value> { json_of(&call(&admin, &token, "GET", path, None).await?) };
    let before = setting().await?;
    cluster.kill(2);
    cluster.kill(3);
    let refused = call(&admin, &token, "PUT", path, Some(&body)).await?;
    ensure!(refused.status == 503 && refused.text().contains("nothing was changed"), "{}", refused.text());
    // The node's log filter can still be changed, because operators need the log to find the cause.
    let more = json!({ "filter": "info,node=debug" });
    let log = call(&admin, &token, "PUT", "/admin/v1/nodes/n1/log", Some(&more)).await?;
    ensure!(log.status == 200, "{}", log.text());
    cluster.restart(&[2, 3]).await?;
    ensure!(setting().await? == before, "the refused change was applied");
    let done = wait::until("the change succeeds", TIMEOUT, async || {
        let response = call(&admin, &token, "PUT", path, Some(&body)).await.ok()?;
        (response.status == 200).then_some(())
    });
    done.await?;
    ensure!(setting().await? != before, "the change was not applied");
    cluster.command(&["audit", "verify"], "").await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn audit_log_continues_after_a_recovery_and_records_it() -> anyhow::Result<()> {
    let mut dead = Cluster::start(1).await?;
    let created = dead.command(&["site", "add", "shop"], "").await?;
    ensure!(created.contains("site"), "{created}");
    let head = dead.command(&["audit", "verify"], "").await?.lines().last().context("no head")?.to_owned();
    let name = dead.status(1).await?.raw["name"].as_str().context("no name")?.to_owned();
    dead.kill_all();
    let mut cluster = Cluster::empty(&[])?;
    let into = cluster.dir().join("recovered");
    let (from, to) = (dead.node(1).data_dir.display().to_string(), into.display().to_string());
    cluster.offline(&["recover", "--data-dir", &from, "--into", &to, "--confirm", &name], "").await?;
    cluster.add_node(Some(into))?;
    cluster.run(1).await?;
    cluster.command(&["site", "add", "bazaar"], "").await?;
    cluster.command(&["audit", "verify", "--head", &head], "").await?;
    let listed = cluster.command(&["audit", "list"], "").await?;
    let at = |what: &str| listed.find(what).with_context(|| format!("{what}: {listed}"));
    ensure!(
        at("everdesk recover")? < listed.rfind("/admin/v1/sites").context("no entry after the recovery")?,
        "{listed}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_has_an_entry_for_every_change_that_it_contains() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (admin, token) = (&cluster.node(1).admin, cluster.admin_token()?);
    let add_sites = async {
        for number in 0..2_000 {
            call(admin, &token, "POST", "/admin/v1/sites", Some(&json!({ "name": format!("s{number}") }))).await?;
        }
        std::future::pending::<anyhow::Result<()>>().await
    };
    let create = ["backup", "create", &backup_dir(&cluster)];
    tokio::select! {
        added = add_sites => added?,
        created = cluster.command(&create, "") => drop(created?),
    }
    let (restored, _) = restore(&cluster, &[]).await?;
    restored.command(&["audit", "verify"], "").await?;
    let lines = restored.command(&["audit", "export"], "").await?;
    let entries: Vec<EntryView> = lines.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    check_requests(&entries, &BTreeMap::new(), &BTreeSet::from(["n1".to_owned()]))?;
    let logged = entries.iter().filter(|entry| entry.route == "/admin/v1/sites" && entry.phase == "begun").count();
    // Sites are numbered in the order of their creation, and the first one was created without a request.
    let path = format!("/admin/v1/sites?after={}", SiteId(logged as u32 + 1));
    let unlogged = json_of(&call(&restored.node(1).admin, &restored.admin_token()?, "GET", &path, None).await?)?;
    ensure!(logged > 0 && unlogged["sites"] == json!([]), "{logged} sites are in the log, but not {unlogged}");
    Ok(())
}
