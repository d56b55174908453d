//! Tests SLA targets, the flag for visitors who left, and the exports on real nodes.

use crate::desk::reports::now_ms;
use crate::support::*;
use proto::client::{Act, SlaTarget};
use proto::ids::SessionId;
use std::collections::BTreeMap;
use std::time::Duration;

struct Site {
    cluster: Cluster,
    supervisor: String,
}

impl Site {
    async fn start(nodes: usize) -> anyhow::Result<Site> {
        let cluster = Cluster::start(nodes).await?;
        let (_, supervisor) = add_account(&cluster, SITE, "sue", "supervisor").await?;
        Ok(Site { cluster, supervisor })
    }

    async fn put(&self, path: &str, body: Value) -> anyhow::Result<Value> {
        call_ok(&self.cluster, &self.supervisor, "PUT", path, Some(body)).await
    }

    /// Waits until a complete response has `expected` at the JSON pointer.
    async fn expect(&self, within: Duration, path: &str, pointer: &str, expected: Value) -> anyhow::Result<()> {
        let mut last = Value::Null;
        let found = wait::until(path, within, async || {
            last = call_ok(&self.cluster, &self.supervisor, "GET", path, None).await.ok()?;
            (last["partial"] != true && last.pointer(pointer).unwrap_or(&Value::Null) == &expected).then_some(())
        });
        found.await.with_context(|| format!("{pointer} is not {expected}: {last}"))
    }

    async fn visitors(&self, count: usize) -> anyhow::Result<Vec<(SessionId, Person)>> {
        let mut visitors = Vec::new();
        for _ in 0..count {
            let (new, visitor) = Person::visitor(&self.cluster, 0).await?;
            visitor.client.send(new.session, "hello").await?;
            visitors.push((new.session, visitor));
        }
        Ok(visitors)
    }

    /// Reads a figure's list in pages of three, and returns its sessions, sorted.
    async fn drilldown(&self, query: &str) -> anyhow::Result<Vec<String>> {
        let (mut sessions, mut after) = (Vec::new(), String::new());
        loop {
            let path = format!("/v1/reports/drilldown?{query}&limit=3{after}");
            let page = wait::until(&path, DEFAULT_TIMEOUT, async || {
                call_ok(&self.cluster, &self.supervisor, "GET", &path, None).await.ok()
            });
            let page = page.await?;
            for entry in page["entries"].as_array().context("no entries")? {
                sessions.push(entry["line"]["session"].as_str().context("no inbox row")?.to_owned());
            }
            let Some(next) = page["next"].as_str() else { break };
            after = format!("&after={next}");
        }
        sessions.sort();
        Ok(sessions)
    }

    /// Downloads a CSV export. Returns each row as a map from header to cell.
    async fn table(&self, path: &str) -> anyhow::Result<Vec<BTreeMap<String, String>>> {
        let response = call_any(&self.cluster, &self.supervisor, "GET", path, None).await?;
        ensure!(response.status == 200 && response.text().starts_with('\u{feff}'), "{}", response.text());
        Ok(csv::Reader::from_reader(&response.body[3..]).deserialize().collect::<Result<_, _>>()?)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sla_breaches_are_counted_once_when_a_leader_dies() -> anyhow::Result<()> {
    let mut site = Site::start(3).await?;
    let (ann, agent_token) = add_account(&site.cluster, SITE, "ann", "agent").await?;
    let targets = json!({ "first_response_seconds": 1, "next_response_seconds": 3600 });
    let refused = call_any(&site.cluster, &agent_token, "PUT", "/v1/sla", Some(targets.clone())).await?;
    ensure!(refused.status == 403, "{}", refused.text());
    let stored = site.put("/v1/sla", targets).await?;
    ensure!(call_ok(&site.cluster, &agent_token, "GET", "/v1/sla", None).await? == stored);

    let visitors = site.visitors(4).await?;
    let first = |met, breached| json!({ "met": met, "breached": breached, "met_percent": 0.0 });
    site.expect(DEFAULT_TIMEOUT, "/v1/inbox/counts", "/sla", json!({ "at_risk": 4, "breached": 4 })).await?;
    site.expect(DEFAULT_TIMEOUT, "/v1/inbox?sla=breached&limit=1", "/total", json!(4)).await?;
    site.expect(DEFAULT_TIMEOUT, "/v1/reports/summary", "/rows/0/sla/first_response", first(0, 4)).await?;

    let leader = site.cluster.leader_of(visitors[0].0).await?;
    site.cluster.kill(leader);
    site.expect(DEFAULT_TIMEOUT, "/v1/reports/summary", "/rows/0/sla/first_response", first(0, 4)).await?;
    site.cluster.restart(&[leader]).await?;
    let (_, agent) = Person::agent(&site.cluster, "ann", PASSWORD, 0).await?;
    agent.client.follow_inbox(true).await?;
    for (session, visitor) in &visitors {
        agent.wait("the assignment", |received| (received.assignee(*session) == Some(ann)).then_some(())).await?;
        agent.client.send(*session, "sorry").await?;
        visitor.client.send(*session, "and now?").await?;
        let line = agent.wait("the next target", |received| {
            received
                .lines
                .get(session)
                .filter(|line| line.sla.is_some_and(|sla| sla.target == SlaTarget::NextResponse))
                .cloned()
        });
        let line = line.await?;
        ensure!(line.sla.map(|sla| sla.due_ms - 3_600_000) == line.waits_since_ms, "{line:?}");
        agent.client.send(*session, "here you are").await?;
    }
    let next = json!({ "met": 4, "breached": 0, "met_percent": 100.0 });
    // Nobody had the conversations when the first response was due.
    let none = json!({ "met": 0, "breached": 0, "met_percent": null });
    for (query, first) in [("", first(0, 4)), ("?group_by=team", first(0, 4)), (&format!("?agent={ann}"), none)] {
        let expected = json!({ "first_response": first, "next_response": next });
        site.expect(DEFAULT_TIMEOUT, &format!("/v1/reports/summary{query}"), "/rows/0/sla", expected).await?;
    }
    let mut sessions: Vec<String> = visitors.iter().map(|(session, _)| session.to_string()).collect();
    sessions.sort();
    for query in ["metric=first_response_breached", "metric=opened&team=t0"] {
        ensure!(site.drilldown(query).await? == sessions, "{query}");
    }
    ensure!(site.drilldown(&format!("metric=breached&agent={ann}")).await?.is_empty());
    for (token, query, status) in [
        (&agent_token, "metric=opened", 403),
        (&site.supervisor, "limit=201", 400),
        (&site.supervisor, "after=1", 400),
        (&site.supervisor, "metric=breached&label=vip", 400),
        (&site.supervisor, "metric=opened&bot=b1", 400),
        (&site.supervisor, "metric=bot_resolved&team=t0", 400),
    ] {
        let response = call_any(&site.cluster, token, "GET", &format!("/v1/reports/drilldown?{query}"), None).await?;
        ensure!(response.status == status, "{query}: {}", response.text());
    }
    site.expect(DEFAULT_TIMEOUT, "/v1/inbox?sla=at_risk", "/lines", json!([])).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sla_follows_changes_of_business_hours_and_team_targets() -> anyhow::Result<()> {
    let site = Site::start(1).await?;
    let (_, admin) = add_account(&site.cluster, SITE, "ada", "admin").await?;
    let configure = async |path, body| call_ok(&site.cluster, &admin, "PUT", path, Some(body)).await;
    configure("/v1/teams/t2", json!({ "name": "VIP" })).await?;
    let teams = json!([{ "team": "t2", "first_response_seconds": 60 }]);
    site.put("/v1/sla", json!({ "first_response_seconds": 600, "teams": teams })).await?;
    configure("/v1/rules", json!({ "routes": [{ "team": "t2" }] })).await?;
    let _visitor = site.visitors(1).await?;
    // The site opens only on one date, at midnight in three days.
    let opens_ms = (now_ms()? / 86_400_000 + 3) * 86_400_000;
    let day = format!("/v1/reports/summary?group_by=day&zone=UTC&from={opens_ms}&to={}", opens_ms + 1);
    let date = call_ok(&site.cluster, &site.supervisor, "GET", &day, None).await?["rows"][0]["time"].take();
    let hours = json!({ "zone": "UTC", "days": [{ "date": date, "open": [{ "from": "00:00", "to": "24:00" }] }] });
    configure("/v1/rules", json!({ "hours": hours })).await?;
    let clock = json!({ "target": "first_response", "warn_ms": opens_ms + 48_000, "due_ms": opens_ms + 60_000 });
    site.expect(DEFAULT_TIMEOUT, "/v1/inbox", "/lines/0/sla", clock).await?;
    site.put("/v1/sla", json!({ "first_response_seconds": null, "teams": [] })).await?;
    site.expect(DEFAULT_TIMEOUT, "/v1/inbox", "/lines/0/sla", Value::Null).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn visitor_who_closes_the_page_in_the_queue_is_marked_and_counted() -> anyhow::Result<()> {
    let site = Site::start(1).await?;
    let mut visitors = site.visitors(2).await?;
    let (left_session, visitor) = visitors.remove(1);
    drop(visitor);
    site.expect(Duration::from_secs(40) + DEFAULT_TIMEOUT, "/v1/reports/summary", "/rows/0/left", json!(1)).await?;
    let lines = call_ok(&site.cluster, &site.supervisor, "GET", "/v1/inbox", None).await?["lines"].take();
    ensure!(lines[0]["session"] == left_session.to_string() && lines[0]["left_ms"].is_u64(), "{lines}");
    ensure!(lines[1]["left_ms"].is_null(), "{lines}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn exports_match_the_report_and_list_every_conversation() -> anyhow::Result<()> {
    let site = Site::start(1).await?;
    let (ann, _) = add_account(&site.cluster, SITE, "ann", "agent").await?;
    let (_, agent) = Person::agent(&site.cluster, "ann", PASSWORD, 0).await?;
    let (session, visitor) = site.visitors(1).await?.remove(0);
    agent.wait("the assignment", |received| (received.assignee(session) == Some(ann)).then_some(())).await?;
    agent.client.send(session, "hi").await?;
    agent.client.act(session, Act::Label { label: "=退款".into(), on: true }).await?;
    agent.client.close(session).await?;
    visitor
        .client
        .act(session, Act::Rate { conversation: 1, score: 4, comment: "good, \"fast\"\nthanks".into() })
        .await?;
    // More than one page of the inbox.
    for _ in 0..205 {
        site.visitors(1).await?;
    }

    let rows = site.table("/v1/reports/export?group_by=day,agent").await?;
    let total = rows.last().context("no rows")?;
    ensure!(total["Date"] == "Total" && total["New conversations"] == "206" && total["Resolved"] == "1", "{rows:?}");
    ensure!(rows.iter().any(|row| row["Agent"] == "ann" && row["Resolved"] == "1"), "{rows:?}");
    let rows = site.table("/v1/reports/export?group_by=channel&language=zh-CN").await?;
    ensure!(rows.len() == 2 && rows[0]["渠道"] == "网站" && rows[0]["新对话数"] == "206", "{rows:?}");

    // The rated conversation keeps its row, although its visitor returns.
    visitor.client.send(session, "one more question").await?;
    let rows = site.table("/v1/reports/conversations").await?;
    let keys: std::collections::BTreeSet<_> =
        rows.iter().map(|row| (&row["Session ID"], &row["Conversation number"])).collect();
    ensure!(rows.len() == 207 && keys.len() == 207, "{} rows", rows.len());
    ensure!(rows[0]["Conversation number"] == "2" && rows[0]["Rating"].is_empty(), "{:?}", rows[0]);
    ensure!(rows[206]["Rating"] == "4", "{:?}", rows[206]);
    let rows = site.table("/v1/reports/conversations?state=closed").await?;
    let [row] = rows.as_slice() else { anyhow::bail!("{rows:?}") };
    let cells =
        ["Agent", "Labels", "Channel", "Agent messages", "Rating", "Comment"].map(|header| row[header].as_str());
    ensure!(cells == ["ann", "'=退款", "Website", "1", "4", "good, \"fast\"\nthanks"], "{row:?}");
    ensure!((1..=206).contains(&row["Ticket number"].parse::<u64>()?), "{row:?}");
    ensure!(row["Resolution time (seconds)"].parse::<u64>()? >= row["First response (seconds)"].parse()?, "{row:?}");
    let log =
        admin_call(&site.cluster, "GET", &format!("/admin/v1/sites/{SITE}/audit?limit=1000"), &Value::Null).await?;
    ensure!(log.to_string().contains("/v1/reports/conversations?state=closed"), "{log}");

    let (_, admin) = add_account(&site.cluster, SITE, "ada", "admin").await?;
    call_ok(&site.cluster, &admin, "DELETE", &format!("/v1/customers/{session}"), None).await?;
    let rows = site.table("/v1/reports/conversations").await?;
    let erased: Vec<_> = rows.iter().filter(|row| row["Session ID"].ends_with(&session.to_string())).collect();
    ensure!(rows.len() == 205 && erased.is_empty(), "{} rows, with {erased:?}", rows.len());
    Ok(())
}
