//! Tests that conversations reach only those who may see them, on every route and socket verb.
//! Invariant: every route and verb is declared, and a member finds data wherever the declaration says so. An outsider's
//! empty response therefore proves something.

mod declarations;
mod fixture;

use super::access::{ENDS_OWN_LOGINS, Resources};
use crate::support::routes::{Route, site_routes};
use crate::support::*;
use declarations::{FILES, READS, RouteProbe, VERBS, WITHOUT_DATA, WRITES};
use fixture::{Fixture, Outsider, send};
use futures_util::future::try_join_all;
use harness::socket::{Incoming, Socket};
use node_services::auth::access::Access;
use std::collections::BTreeSet;

type Routes = [Route<Access>];

/// A request, and the words that a member finds in its response. The IDs of the fixture are still names in braces.
struct Probe {
    method: &'static str,
    path: String,
    body: String,
    words: &'static str,
}

impl Probe {
    fn declared(routes: &Routes, table: &[RouteProbe]) -> anyhow::Result<Vec<Probe>> {
        let probe = |&(name, path, body, words): &RouteProbe| -> anyhow::Result<Probe> {
            let route = routes.iter().find(|route| route.words == name).with_context(|| format!("no route {name}"))?;
            Ok(Probe { method: route.method, path: path.to_owned(), body: body.to_owned(), words })
        };
        table.iter().map(probe).collect()
    }

    /// The declared reads and the downloads of files.
    fn reads(routes: &Routes) -> anyhow::Result<Vec<Probe>> {
        let mut probes = Probe::declared(routes, READS)?;
        for &(path, words) in FILES {
            probes.push(Probe { method: "GET", path: path.to_owned(), body: String::new(), words });
        }
        Ok(probes)
    }

    /// The sample request of any route, for the session with this name.
    fn sample(fixture: &Fixture, route: &Route<Access>, session: &str) -> Probe {
        let resources = Resources {
            session: session.to_owned(),
            visitor: "{visitor}".to_owned(),
            agent: fixture.member.id,
            receiver_url: fixture.outsiders.receiver.url(),
        };
        let body = resources.body(route).map(|body| body.to_string()).unwrap_or_default();
        Probe { method: route.method, path: resources.path(route), body, words: "" }
    }

    fn text(&self) -> String {
        format!("{} {} {}", self.method, self.path, self.body)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn conversations_are_hidden_from_another_site() -> anyhow::Result<()> {
    let routes = site_routes()?;
    check_declarations(&routes)?;
    let fixture = Box::pin(Fixture::with_another_site()).await?;
    Box::pin(prove(&fixture, &routes)).await
}

fn check_declarations(routes: &Routes) -> anyhow::Result<()> {
    let mut declared: BTreeSet<String> = READS.iter().chain(WRITES).map(|probe| probe.0.to_owned()).collect();
    for name in routes_without_data() {
        ensure!(declared.insert(name.clone()), "{name} is declared twice");
    }
    let existing: BTreeSet<String> = routes.iter().map(|route| route.words.to_owned()).collect();
    let wrong: Vec<_> = existing.symmetric_difference(&declared).collect();
    ensure!(wrong.is_empty(), "add these routes to `declarations`, or remove them if they are gone: {wrong:?}");

    let document = std::fs::read_to_string("../docs/asyncapi.yaml")?;
    let existing: BTreeSet<&str> =
        document.lines().filter_map(|line| line.strip_prefix("    ask_")?.strip_suffix(':')).collect();
    let declared: BTreeSet<&str> = VERBS.iter().map(|probe| probe.0).collect();
    let wrong: Vec<_> = existing.symmetric_difference(&declared).collect();
    ensure!(wrong.is_empty(), "add these verbs to `declarations`, or remove them if they are gone: {wrong:?}");
    Ok(())
}

fn routes_without_data() -> impl Iterator<Item = String> {
    WITHOUT_DATA.iter().flat_map(|&(resource, verbs)| verbs.split(' ').map(move |verb| format!("{resource} {verb}")))
}

/// The member reads first, so that every index is complete when the outsiders ask. The member's writes come last, and
/// show that the outsiders have erased nothing.
async fn prove(fixture: &Fixture, routes: &Routes) -> anyhow::Result<()> {
    member_finds(fixture, Probe::reads(routes)?).await?;
    member_finds_nothing_elsewhere(fixture, routes).await?;
    member_finds_on_sockets(fixture).await?;

    let mut probes = Probe::reads(routes)?;
    probes.extend(Probe::declared(routes, WRITES)?);
    let (last, others): (Vec<_>, Vec<_>) = routes.iter().partition(|route| route.words == ENDS_OWN_LOGINS);
    for route in others.into_iter().chain(last) {
        probes.push(Probe::sample(fixture, route, "{ticket}"));
        if route.path.contains("{session}") && routes_without_data().any(|name| name == route.words) {
            probes.push(Probe::sample(fixture, route, "{waiting}"));
        }
    }
    let (with_ids, plain): (Vec<_>, Vec<_>) = probes.iter().partition(|probe| fixture.names_hidden_id(&probe.text()));
    let (reads, writes): (Vec<_>, Vec<_>) = plain.into_iter().partition(|probe| probe.method == "GET");
    // The outsiders' audit log lists the IDs that they send, and their writes remove their webhook and logins.
    outsiders_find_nothing(fixture, &reads).await?;
    outsiders_find_nothing(fixture, &with_ids).await?;
    outsiders_find_nothing_on_sockets(fixture).await?;
    outsiders_find_nothing(fixture, &writes).await?;
    for delivery in fixture.outsiders.receiver.deliveries() {
        fixture.check_no_leak(&delivery.text).context("the outsiders' webhook or LLM")?;
    }

    // Only a connected agent gets an offer.
    let _console = Socket::hello(fixture.addr(), &fixture.member.token, None).await?;
    member_finds(fixture, Probe::declared(routes, WRITES)?).await
}

async fn member_finds(fixture: &Fixture, probes: Vec<Probe>) -> anyhow::Result<()> {
    for probe in probes {
        let path = fixture.for_member(&probe.path);
        let mut body = fixture.for_member(&probe.body);
        if body.contains("{offer}") {
            body = body.replace("{offer}", &fixture.wait_for_offer().await?.to_string());
        }
        let words = fixture.for_member(probe.words);
        let mut last = String::new();
        let found = wait::until("the member finds the words", DEFAULT_TIMEOUT, async || {
            let response = send(fixture.addr(), &fixture.member.token, probe.method, &path, body.as_bytes()).await;
            let response = response.ok()?;
            last = response.text();
            (response.status < 300 && has_all(&last, &words)).then_some(())
        });
        found.await.with_context(|| format!("{}: expected {words} in {last}", probe.text()))?;
    }
    Ok(())
}

/// Checks the declarations of the reads that claim to return no conversation data.
async fn member_finds_nothing_elsewhere(fixture: &Fixture, routes: &Routes) -> anyhow::Result<()> {
    let names: BTreeSet<String> = routes_without_data().collect();
    for route in routes.iter().filter(|route| route.method == "GET" && names.contains(route.words)) {
        let path = fixture.for_member(&Probe::sample(fixture, route, "{ticket}").path);
        let response = send(fixture.addr(), &fixture.member.token, "GET", &path, b"").await?;
        fixture.check_no_leak(&response.text()).with_context(|| format!("move {} to `READS`", route.words))?;
    }
    Ok(())
}

async fn member_finds_on_sockets(fixture: &Fixture) -> anyhow::Result<()> {
    let mut open = Vec::new();
    for &(verb, body, words) in VERBS.iter().filter(|probe| !probe.2.is_empty()) {
        let mut socket = Recorded::open(fixture, &fixture.member.token, verb).await?;
        socket.ask(verb, &fixture.for_member(body)).await?;
        open.push((verb, socket, fixture.for_member(words)));
    }
    fixture.send_hidden_message("member").await?;
    for (verb, socket, words) in &mut open {
        socket.wait_for(words).await.context(*verb)?;
    }
    Ok(())
}

async fn outsiders_find_nothing(fixture: &Fixture, probes: &[&Probe]) -> anyhow::Result<()> {
    let runs = fixture.outsiders.callers.iter().map(|outsider| async move {
        for probe in probes {
            let checked = check_request(fixture, outsider, probe).await;
            checked.with_context(|| format!("{} as {}", probe.text(), outsider.name))?;
        }
        anyhow::Ok(())
    });
    try_join_all(runs).await.map(drop)
}

async fn check_request(fixture: &Fixture, outsider: &Outsider, probe: &Probe) -> anyhow::Result<()> {
    let path = fixture.for_outsider(&probe.path);
    let body = fixture.for_outsider(&probe.body);
    let response = send(fixture.addr(), &outsider.token, probe.method, &path, body.as_bytes()).await?;
    ensure!(response.status != 401, "the outsider is not signed in");
    let request = format!("{path} {body}");
    let text = fixture.with_unknown_ids(&response.text(), &request);
    fixture.check_no_leak(&text)?;
    if !fixture.names_hidden_id(&probe.text()) {
        ensure!(probe.words.is_empty() || !has_all(&text, probe.words), "the member's count is in {text}");
        return Ok(());
    }
    let path = fixture.with_unknown_ids(&path, &request);
    let body = fixture.with_unknown_ids(&body, &request);
    let unknown = send(fixture.addr(), &outsider.token, probe.method, &path, body.as_bytes()).await?;
    ensure!(
        response.status == unknown.status && text == unknown.text(),
        "{} {text}, but for an unknown ID {} {}",
        response.status,
        unknown.status,
        unknown.text()
    );
    Ok(())
}

async fn outsiders_find_nothing_on_sockets(fixture: &Fixture) -> anyhow::Result<()> {
    let mut open = Vec::new();
    for outsider in fixture.outsiders.callers.iter().filter(|outsider| outsider.has_socket) {
        let mut socket = Recorded::open(fixture, &outsider.token, "hello").await?;
        for &(verb, body, _) in VERBS {
            let body = fixture.for_outsider(body);
            let response = fixture.with_unknown_ids(&socket.ask(verb, &body).await?, &body);
            // The response may repeat an ID of the request. Pushes may not.
            socket.frames.pop();
            fixture.check_no_leak(&response).with_context(|| format!("{verb} as {}", outsider.name))?;
            if fixture.with_unknown_ids(&body, &body) == body {
                continue;
            }
            let mut other = Recorded::open(fixture, &outsider.token, verb).await?;
            let unknown = other.ask(verb, &fixture.with_unknown_ids(&body, &body)).await?;
            let is_same = fixture.comparable_frame(&response) == fixture.comparable_frame(&unknown);
            ensure!(is_same, "{verb} as {}: {response}, but for an unknown ID {unknown}", outsider.name);
        }
        open.push((outsider.name, socket));
    }
    // The node has one shard, so the outsiders get their own message after anything that leaks from the hidden one.
    fixture.send_hidden_message("outsiders").await?;
    let visible = fixture.send_visible_message().await?;
    for (name, socket) in &mut open {
        socket.wait_for(&visible).await.context(*name)?;
        fixture.check_no_leak(&socket.text()).with_context(|| format!("the pushes to {name}"))?;
    }
    let is_delivered = || fixture.outsiders.receiver.deliveries().iter().any(|one| one.text.contains(&visible));
    wait::until("the outsiders' webhook works", DEFAULT_TIMEOUT, async || is_delivered().then_some(())).await
}

/// A socket, and the frames that it has received.
struct Recorded {
    socket: Socket,
    token: String,
    frames: Vec<Value>,
}

impl Recorded {
    /// Opens a socket on which `verb` is a valid request.
    async fn open(fixture: &Fixture, token: &str, verb: &str) -> anyhow::Result<Recorded> {
        let socket = match verb {
            "hello" => Socket::open(fixture.addr()).await?,
            _ => Socket::hello(fixture.addr(), token, None).await?,
        };
        Ok(Recorded { socket, token: token.to_owned(), frames: Vec::new() })
    }

    async fn ask(&mut self, verb: &str, body: &str) -> anyhow::Result<String> {
        let body: Value = serde_json::from_str(&body.replace("{token}", &self.token))?;
        let response = self.socket.ask(&json!({ "id": 2, verb: body }), DEFAULT_TIMEOUT, &mut self.frames).await?;
        let text = response.to_string();
        self.frames.push(response);
        Ok(text)
    }

    async fn wait_for(&mut self, words: &str) -> anyhow::Result<()> {
        while !has_all(&self.text(), words) {
            match self.socket.next(DEFAULT_TIMEOUT).await? {
                Incoming::Frame(frame) => self.frames.push(frame),
                other => anyhow::bail!("{other:?} instead of {words}, after {}", self.text()),
            }
        }
        Ok(())
    }

    fn text(&self) -> String {
        json!(self.frames).to_string()
    }
}

fn has_all(text: &str, words: &str) -> bool {
    words.split(' ').all(|word| word.split('|').any(|alternative| text.contains(alternative)))
}
