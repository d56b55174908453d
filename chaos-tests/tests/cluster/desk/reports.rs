//! Tests that reports have exact counts on every node, even if a leader is killed during conversations.

use crate::support::*;
use futures_util::future::try_join_all;
use proto::client::Act;
use proto::ids::SessionId;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The number of visitors, which is enough for every shard to have a session.
const VISITORS: usize = 12;
/// The number of visitors who write while the leader of one of their shards is killed.
const CONCURRENCY: usize = 4;
const HOUR_MS: u64 = 3_600_000;

struct Desk {
    addrs: Vec<String>,
    ann: AgentId,
    /// Ann's connection, or `None` once she has disconnected.
    console: Option<Person>,
    visitors: Vec<(SessionId, Person)>,
}

impl Desk {
    /// A visitor asks, ann answers, the visitor thanks her, ann labels and closes the conversation, and the visitor
    /// rates it.
    async fn run_conversation(&self, nth: usize) -> anyhow::Result<()> {
        let (session, visitor) = &self.visitors[nth];
        let (session, ann) = (*session, self.ann);
        let console = self.console.as_ref().context("ann has disconnected")?;
        visitor.client.send(session, "hello").await?;
        console.wait("ann is assigned", |received| (received.assignee(session) == Some(ann)).then_some(())).await?;
        console.client.send(session, "good day").await?;
        visitor.client.send(session, "thank you").await?;
        let label = Act::Label { label: "=vip".into(), on: true };
        console.client.act(session, label).await?;
        console.client.close(session).await?;
        let rating = Act::Rate { conversation: 1, score: if nth == 0 { 3 } else { 5 }, comment: String::new() };
        visitor.client.act(session, rating).await?;
        Ok(())
    }

    async fn get(&self, node_index: usize, token: &str, path: &str) -> anyhow::Result<Answer> {
        let result = wait::until("a response", DEFAULT_TIMEOUT, async || {
            call(&self.addrs[node_index], token, "GET", path, None).await.ok().filter(|response| response.status != 503)
        });
        result.await.with_context(|| path.to_owned())
    }

    /// Returns a report, which must be the same at every node.
    async fn report(&self, token: &str, query: &str) -> anyhow::Result<Value> {
        let mut reports = Vec::new();
        for node_index in 0..self.addrs.len() {
            let response = self.get(node_index, token, &format!("/v1/reports/summary?{query}")).await?;
            ensure!(response.status == 200, "{query}: {}", response.text());
            reports.push(json_of(&response)?);
        }
        ensure!(reports[0]["partial"] == false, "{}", reports[0]);
        ensure!(reports.iter().all(|report| *report == reports[0]), "{reports:?}");
        Ok(reports.swap_remove(0))
    }
}

pub fn now_ms() -> anyhow::Result<u64> {
    Ok(u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis())?)
}

/// Returns the only row of a report without groups.
fn only_row(report: &Value) -> anyhow::Result<&Value> {
    let rows = report["rows"].as_array().context("no rows")?;
    ensure!(rows.len() == 1, "{report}");
    Ok(&rows[0])
}

/// Checks the exact counts: nothing is lost in the failover, and no retry is counted twice.
fn check_counts(row: &Value, is_whole_site: bool) -> anyhow::Result<()> {
    let (served, abandoned) = (VISITORS as u64, u64::from(is_whole_site));
    let expected = [
        ("/closed", served + abandoned),
        ("/assigned", served),
        ("/transferred", 0),
        ("/requeued", 0),
        ("/unanswered", 0),
        ("/abandoned", abandoned),
        ("/messages/agents", served),
        ("/first_response/count", served),
        ("/response/count", served),
        ("/resolution/count", served),
        ("/wait/count", if is_whole_site { served } else { 0 }),
        ("/csat/ratings", served),
        ("/csat/scores/2", 1),
        ("/csat/scores/4", served - 1),
    ];
    for (pointer, count) in expected {
        ensure!(row.pointer(pointer) == Some(&json!(count)), "{pointer} is not {count}: {row}");
    }
    let mean_and_max = |name: &str| row[name]["mean"].as_u64().zip(row[name]["max"].as_u64());
    // Queue time does not count toward an agent's figures, so `wait` is empty in a report for one agent.
    let (wait, first_response) =
        (mean_and_max("wait").unwrap_or_default(), mean_and_max("first_response").context("no response")?);
    ensure!(
        wait.1 <= first_response.1 && first_response.1 <= mean_and_max("resolution").context("no resolution")?.1,
        "{row}"
    );
    Ok(())
}

async fn check_csv(desk: &Desk, token: &str, range: &str) -> anyhow::Result<()> {
    let path = format!("/v1/reports/summary?{range}&group_by=label&format=csv");
    let response = desk.get(0, token, &path).await?;
    ensure!(response.status == 200 && response.head.contains("text/csv"), "{}", response.head);
    let mut reader = csv::Reader::from_reader(&response.body[..]);
    let names = reader.headers()?.clone();
    let rows: Vec<csv::StringRecord> = reader.records().collect::<Result<_, _>>()?;
    let cell = |name: &str| names.iter().position(|known| known == name).and_then(|at| rows.first()?.get(at));
    // A text that looks like a formula is escaped.
    ensure!(rows.len() == 1 && cell("label") == Some("'=vip"), "{rows:?}");
    let served = VISITORS.to_string();
    ensure!(cell("closed") == Some(&served) && cell("csat_ratings") == Some(&served), "{names:?} {rows:?}");
    ensure!(cell("messages_visitors") == Some(&(2 * VISITORS).to_string()), "{rows:?}");
    Ok(())
}

/// Checks that the inbox and the search use the same day boundaries as reports.
/// At any time, the date in at least one of the two tested time zones differs from the date in UTC.
async fn check_lists_use_the_days_of_reports(desk: &Desk, token: &str) -> anyhow::Result<()> {
    for (route, list, time) in [("/v1/inbox", "lines", "at_ms"), ("/v1/search", "hits", "ts")] {
        let newest = wait::until("the list has a row", DEFAULT_TIMEOUT, async || {
            let response = desk.get(0, token, route).await.ok()?;
            json_of(&response).ok()?[list][0][time].as_u64()
        });
        let at_ms = newest.await?;
        for zone in ["Pacific/Kiritimati", "Pacific/Pago_Pago"] {
            let report = desk.report(token, &format!("group_by=day&zone={zone}&from={at_ms}&to={}", at_ms + 1)).await?;
            let date = only_row(&report)?["time"].as_str().context("no date")?;
            let path = format!("{route}?from={date}&to={date}&zone={zone}");
            let found = json_of(&desk.get(0, token, &path).await?)?;
            ensure!(found[list][0].is_object(), "{path}: {found}");
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn report_counts_are_exact_on_every_node_after_a_failover() -> anyhow::Result<()> {
    let began_ms = now_ms()?;
    let mut cluster = Cluster::start(3).await?;
    let (_, sue_token) = add_account(&cluster, SITE, "sue", "supervisor").await?;
    let (ann, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
    let seat = json!({ "capacity": VISITORS });
    admin_call(&cluster, "PUT", &format!("/admin/v1/sites/{SITE}/seats/{ann}"), &seat).await?;
    let (_, console) = Person::agent(&cluster, "ann", PASSWORD, 1).await?;
    let mut visitors = Vec::new();
    for nth in 0..VISITORS {
        let (new, person) = Person::visitor(&cluster, nth % 3).await?;
        visitors.push((new.session, person));
    }
    let addrs = cluster.nodes().iter().map(|node| node.client.clone()).collect();
    let mut desk = Desk { addrs, ann, console: Some(console), visitors };
    desk.run_conversation(0).await?;
    let leader = cluster.leader_of(desk.visitors[1].0).await?;
    let kill = async {
        tokio::time::sleep(Duration::from_millis(30)).await;
        cluster.kill(leader);
        anyhow::Ok(())
    };
    let conversations = try_join_all((1..=CONCURRENCY).map(|nth| desk.run_conversation(nth)));
    tokio::try_join!(conversations, kill)?;
    for nth in CONCURRENCY + 1..VISITORS {
        desk.run_conversation(nth).await?;
    }
    cluster.restart(&[leader]).await?;
    // Ann disconnects. One more visitor sends a message and abandons the conversation.
    desk.console.take().context("ann has disconnected")?.check()?;
    let is_offline = |seat: &Value| seat["agent"] == ann.to_string() && seat["state"] == "offline";
    let offline = wait::until("ann is offline", DEFAULT_TIMEOUT * 2, async || {
        let response = desk.get(0, &sue_token, "/v1/desk").await.ok()?;
        json_of(&response).ok()?["seats"].as_array()?.iter().any(is_offline).then_some(())
    });
    offline.await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "anybody?").await?;
    visitor.client.close(new.session).await?;

    let range = format!("from={began_ms}&to={}", now_ms()? + HOUR_MS);
    let ann_report = desk.report(&sue_token, &format!("{range}&agent={ann}")).await?;
    check_counts(only_row(&ann_report)?, false)?;
    let online_ms = only_row(&ann_report)?["presence"]["online"].as_u64().context("no online time")?;
    ensure!((1..=now_ms()? - began_ms).contains(&online_ms), "{ann_report}");
    let site = desk.report(&sue_token, &range).await?;
    check_counts(only_row(&site)?, true)?;
    ensure!(only_row(&site)?["presence"]["online"] == online_ms, "{site}");
    ensure!(only_row(&site)?["opened"] == VISITORS + 1, "{site}");
    ensure!(only_row(&site)?["messages"]["visitors"] == 2 * VISITORS + 1, "{site}");
    let hours = desk.report(&sue_token, &format!("{range}&group_by=hour,team")).await?;
    let rows = hours["rows"].as_array().context("no rows")?;
    let team_total: u64 = rows.iter().filter_map(|row| row["opened"].as_u64()).sum();
    ensure!(team_total == VISITORS as u64 + 1, "{hours}");
    check_csv(&desk, &sue_token, &range).await?;
    check_lists_use_the_days_of_reports(&desk, &sue_token).await?;
    ensure!(desk.get(0, &ann_token, "/v1/reports/summary").await?.status == 403);
    let invalid_grouping = desk.get(0, &sue_token, "/v1/reports/summary?group_by=agent,team").await?;
    ensure!(invalid_grouping.status == 400, "{}", invalid_grouping.text());
    visitor.check()
}
