//! Tests that reports, exports and lists agree with a day that was worked out on paper.
//!
//! | Customer | What happens | New | Reopened | Resolved | Their messages | Replies | At the end |
//! |---|---|---|---|---|---|---|---|
//! | Mia | Writes twice, is resolved, writes again, is resolved | 1 | 1 | 2 | 3 | 2 | Resolved |
//! | Sam | Writes in Mia's thread, and is moved to a new ticket | 1 | 0 | 0 | 1 | 0 | In queue |
//! | Noa | Two tickets are merged. Bob answers, asks a carrier and is removed. | 1 | 0 | 1 | 2 | 2 | Resolved |
//! | Rex | Is spam | 0 | 0 | 0 | 1 | 0 | Spam |
//! | Pat | Is taken for spam, and reopened | 1 | 0 | 0 | 1 | 0 | Open |
//! | Zoe | Chats, signs in, is resolved, and returns | 2 | 0 | 1 | 3 | 1 | In queue |

use super::replies::deliver;
use super::sign_ins::sign_in;
use super::*;
use crate::email::inbound_mail::{MAILBOX, add_mailbox};

/// The counts of a report's row, in the order of the table above.
const FIGURES: [&str; 5] = ["/opened", "/reopened", "/closed", "/messages/visitors", "/messages/agents"];
const HEADERS: [&str; 5] = ["New conversations", "Reopened", "Resolved", "Visitor messages", "Agent messages"];

struct Day {
    mail: MailSite,
    bearer: String,
    /// Ann's login token.
    ann: String,
}

impl Day {
    /// Delivers an email, and returns its session and seq.
    async fn receive(&self, from: &str, id: &str, cited: Option<&str>) -> anyhow::Result<(String, Value)> {
        let cites = cited.map(|cited| format!("In-Reply-To: <{cited}@example.org>\r\n")).unwrap_or_default();
        let head = format!("From: {from}@example.org\r\nTo: {MAILBOX}\r\nMessage-ID: <{id}@example.org>\r\n{cites}");
        let raw = format!("{head}Subject: About {}\r\n\r\nText {id}\r\n", cited.unwrap_or(id));
        let stored = json_of(&deliver(&self.mail, &self.bearer, &raw).await?)?;
        Ok((stored["session"].as_str().context("no session")?.to_owned(), stored["seq"].clone()))
    }

    async fn post(&self, token: &str, session: &str, action: &str, body: Value) -> anyhow::Result<Value> {
        call_ok(&self.mail.cluster, token, "POST", &format!("/v1/conversations/{session}/{action}"), Some(body)).await
    }

    async fn answer(&self, token: &str, session: &str) -> anyhow::Result<()> {
        self.post(token, session, "emails", json!({ "text": "Done" })).await.map(drop)
    }

    async fn resolve(&self, token: &str, session: &str) -> anyhow::Result<()> {
        self.post(token, session, "close", json!({})).await.map(drop)
    }

    async fn mark_spam(&self, session: &str, spam: bool) -> anyhow::Result<()> {
        let path = format!("/v1/conversations/{session}/ticket");
        call_ok(&self.mail.cluster, &self.ann, "PUT", &path, Some(json!({ "spam": spam }))).await.map(drop)
    }

    async fn get(&self, path: &str) -> anyhow::Result<Value> {
        self.mail.call_ok("GET", path, None).await
    }

    async fn wait_until_queued(&self, session: &str) -> anyhow::Result<()> {
        let path = format!("/v1/conversations/{session}");
        let is_queued = async || (self.get(&path).await.ok()?["state"] == "waiting").then_some(());
        wait::until("the conversation is queued", DEFAULT_TIMEOUT, is_queued).await
    }

    /// Returns the figures of each row, joined by commas.
    async fn report(&self, query: &str) -> anyhow::Result<Vec<String>> {
        let report = self.get(&format!("/v1/reports/summary{query}")).await?;
        let figures = |row: &Value| FIGURES.map(|at| row.pointer(at).unwrap_or(&Value::Null).to_string()).join(",");
        Ok(report["rows"].as_array().context("no rows")?.iter().map(figures).collect())
    }

    /// Returns these cells of each row, joined by commas. The rows are sorted.
    async fn table(&self, path: &str, headers: &[&str]) -> anyhow::Result<Vec<String>> {
        let response = self.mail.call(&self.mail.owner, "GET", path, None).await?;
        ensure!(response.status == 200, "{}", response.text());
        let rows: Vec<BTreeMap<String, String>> =
            csv::Reader::from_reader(&response.body[3..]).deserialize().collect::<Result<_, _>>()?;
        let cells = |row: &BTreeMap<String, String>| {
            headers.iter().map(|header| row[*header].as_str()).collect::<Vec<_>>().join(",")
        };
        let mut rows: Vec<String> = rows.iter().map(cells).collect();
        rows.sort();
        Ok(rows)
    }

    /// Returns the customer's address of each entry of a list, sorted.
    async fn listed(&self, query: &str) -> anyhow::Result<Vec<String>> {
        let list = self.get(&format!("/v1/inbox?{query}")).await?;
        let lines = list["lines"].as_array().context("no lines")?.iter();
        let mut emails: Vec<String> = lines.map(|line| line["email"].as_str().unwrap_or_default().to_owned()).collect();
        emails.sort();
        Ok(emails)
    }

    async fn work_on_tickets(&self) -> anyhow::Result<()> {
        let (mia, _) = self.receive("mia", "m1", None).await?;
        self.receive("mia", "m2", Some("m1")).await?;
        self.answer(&self.ann, &mia).await?;
        self.resolve(&self.ann, &mia).await?;
        self.receive("mia", "m3", Some("m1")).await?;
        self.answer(&self.ann, &mia).await?;
        let (_, seq) = self.receive("sam", "s1", Some("m1")).await?;
        let path = format!("/v1/conversations/{mia}/emails/{seq}/move");
        call_ok(&self.mail.cluster, &self.ann, "POST", &path, None).await?;
        self.resolve(&self.ann, &mia).await?;

        let (bob_id, bob) = add_account(&self.mail.cluster, SITE, "bob", "agent").await?;
        let (noa, _) = self.receive("noa", "n1", None).await?;
        let (source, _) = self.receive("noa", "n2", None).await?;
        self.post(&self.mail.owner, &source, "ticket/merge", json!({ "into": noa })).await?;
        self.answer(&bob, &noa).await?;
        let forward = json!({ "to": "carrier@example.org", "subject": "Fwd", "forward_of": noa });
        let side = call_ok(&self.mail.cluster, &bob, "POST", "/v1/mailboxes/support/sessions", Some(forward)).await?;
        let side = side["session"].as_str().context("no session")?;
        self.post(&bob, side, "events", json!({ "reopen": { "conversation": 0 } })).await?;
        self.answer(&bob, side).await?;
        self.resolve(&bob, side).await?;
        self.mail.call_ok("DELETE", &format!("/v1/agents/{bob_id}"), None).await?;
        self.wait_until_queued(&noa).await?;
        self.answer(&self.ann, &noa).await?;
        self.resolve(&self.ann, &noa).await?;

        let (rex, _) = self.receive("rex", "r1", None).await?;
        self.mark_spam(&rex, true).await?;
        let (pat, _) = self.receive("pat", "p1", None).await?;
        self.mark_spam(&pat, true).await?;
        self.mark_spam(&pat, false).await?;
        self.post(&self.ann, &pat, "events", json!({ "reopen": { "conversation": 1 } })).await.map(drop)
    }

    async fn chat(&self, ann: AgentId) -> anyhow::Result<()> {
        let (new, anonymous) = Person::visitor(&self.mail.cluster, 0).await?;
        anonymous.client.send(new.session, "hello").await?;
        let (session, zoe) = sign_in(&self.mail, &new.token, "zoe", None).await?;
        let id = session.to_string();
        self.wait_until_queued(&id).await?;
        zoe.client.send(session, "it is me").await?;
        self.post(&self.mail.owner, &id, "transfer", json!({ "agent": ann })).await?;
        self.mail.ann.wait("ann is assigned", |received| received.assignee(session)).await?;
        self.mail.ann.client.send(session, "good day").await?;
        self.resolve(&self.ann, &id).await?;
        zoe.client.send(session, "one more thing").await?;
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reports_exports_and_lists_agree_on_a_day_of_ordinary_work() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    // Nobody has this skill, so every conversation stays in the queue.
    mail.call_ok("PUT", "/v1/rules", Some(json!({ "routes": [{ "skills": ["welding"] }] }))).await?;
    let login = http::login(&mail.cluster.node(1).client, SITE, "ann", PASSWORD).await?;
    call_ok(&mail.cluster, &login.token, "PUT", "/v1/me/profile", Some(json!({ "name": "Ann Lee" }))).await?;
    let day = Day { mail, bearer, ann: login.token };
    day.work_on_tickets().await?;
    day.chat(login.agent).await?;

    for (query, expected) in [
        ("", "6,1,4,11,5"),
        ("?group_by=channel", "2,0,1,3,1 4,1,3,8,4"),
        ("?group_by=mailbox", "4,1,3,8,4"),
        // No agent has had Sam's ticket, Noa's second one or Zoe's second chat.
        ("?group_by=team", "6,1,4,8,5"),
        ("?group_by=agent", "0,0,4,7,4 0,0,0,1,1"),
    ] {
        let rows = day.report(query).await?;
        ensure!(rows.join(" ") == expected, "{query}: {rows:?}");
    }
    let headers = [&["Agent"][..], &HEADERS[..]].concat();
    let agents = day.table("/v1/reports/export?group_by=agent", &headers).await?;
    ensure!(agents == ["Ann Lee,,0,4,7,4", "Total,6,1,4,11,5", "bob,,0,0,1,1"], "{agents:?}");
    let headers = ["Email", "Status", "Agent", "Visitor messages", "Agent messages"];
    let conversations = day.table("/v1/reports/conversations", &headers).await?;
    let expected = [
        ",In queue,,1,0",
        ",Resolved,Ann Lee,2,1",
        "mia@example.org,Resolved,Ann Lee,3,2",
        "noa@example.org,Merged,,1,0",
        "noa@example.org,Resolved,Ann Lee,1,2",
        "pat@example.org,Open,Ann Lee,1,0",
        "rex@example.org,Spam,Ann Lee,1,0",
        "sam@example.org,In queue,,1,0",
    ];
    ensure!(conversations == expected, "{conversations:?}");
    for (metric, count) in [("opened", 6), ("reopened", 1), ("closed", 4)] {
        let list = day.get(&format!("/v1/reports/drilldown?metric={metric}")).await?;
        ensure!(list["entries"].as_array().map(Vec::len) == Some(count), "{metric}: {list}");
    }
    // Six new and one reopened, less four resolved.
    let counts = day.get("/v1/inbox/counts").await?;
    ensure!(counts["open"] == 1 && counts["waiting"] == 2 && counts["snoozed"] == 0, "{counts}");
    // Four resolutions, less Mia's first, whose ticket she reopened. Zoe has no address.
    let resolved = day.listed("state=closed").await?;
    ensure!(resolved == ["", "mia@example.org", "noa@example.org"], "{resolved:?}");
    // Only the unfiltered list has the spam, the merged ticket and the side conversation.
    for (query, count) in [("state=open", 1), ("state=waiting", 2), ("state=open,waiting,closed", 6), ("limit=50", 8)] {
        let listed = day.listed(query).await?;
        ensure!(listed.len() == count, "{query}: {listed:?}");
    }
    let filtered = day.get("/v1/filtered-emails").await?;
    let spam = &filtered["emails"][0];
    ensure!(
        spam["code"] == "spam" && spam.to_string().contains("Text r1") && filtered["emails"][1].is_null(),
        "{filtered}"
    );
    removed_team_keeps_its_row(&day).await?;
    day.mail.call_ok("PUT", "/v1/rules", Some(json!({ "routes": [{ "skills": ["welding"] }] }))).await?;
    Box::pin(leavers_waiting_ticket_goes_to_whoever_ended_their_access(&day)).await?;
    Box::pin(waiting_ticket_keeps_its_snooze_only_in_a_handover(&day)).await?;
    day.mail.call_ok("PUT", "/v1/rules", Some(json!({ "routes": [] }))).await?;
    rule_recognizes_a_customer_by_an_earlier_tickets_label(&day).await
}

async fn rule_recognizes_a_customer_by_an_earlier_tickets_label(day: &Day) -> anyhow::Result<()> {
    let (first, _) = day.receive("val", "v1", None).await?;
    day.post(&day.mail.owner, &first, "events", json!({ "label": { "label": "vip", "on": true } })).await?;
    let when = json!([{ "fact": "label", "is": ["vip"] }]);
    let rule = json!({ "trigger": "visitor_started", "when": when, "actions": [{ "label": "returning" }] });
    day.mail.call_ok("PUT", "/v1/automations/vip", Some(rule)).await?;
    day.receive("wes", "w1", None).await?;
    day.receive("val", "v2", None).await?;
    let has_run = async || day.listed("label=returning").await.ok().filter(|listed| !listed.is_empty());
    let listed = wait::until("the rule runs", DEFAULT_TIMEOUT, has_run).await?;
    ensure!(listed.iter().all(|email| email == "val@example.org"), "{listed:?}");
    Ok(())
}

async fn removed_team_keeps_its_row(day: &Day) -> anyhow::Result<()> {
    day.mail.call_ok("PUT", "/v1/teams/t7", Some(json!({ "name": "Returns" }))).await?;
    day.mail.call_ok("PUT", "/v1/rules", Some(json!({ "routes": [{ "team": "t7", "skills": ["welding"] }] }))).await?;
    let (session, _) = day.receive("tia", "t1", None).await?;
    day.wait_until_queued(&session).await?;
    day.answer(&day.ann, &session).await?;
    day.resolve(&day.ann, &session).await?;
    day.mail.call_ok("PUT", "/v1/rules", Some(json!({ "routes": [] }))).await?;
    let teams = async || day.table("/v1/reports/export?group_by=team", &["Team"]).await;
    let before = teams().await?;
    ensure!(before == ["No team", "Returns", "Total"], "{before:?}");
    day.mail.call_ok("DELETE", "/v1/teams/t7", None).await?;
    let after = teams().await?;
    ensure!(after == ["No team", "Returns (removed)", "Total"], "{after:?}");
    let report = day.get("/v1/reports/summary?team=t7").await?;
    ensure!(report["rows"][0]["name"] == "Returns", "{report}");
    let log = day.get("/v1/audit?limit=200").await?;
    let start = r#"/v1/teams/t7 {"name":["Returns",null],"#;
    let is_deletion = |entry: &Value| entry["target"].as_str().is_some_and(|target| target.starts_with(start));
    ensure!(log["entries"].as_array().context("no entries")?.iter().any(is_deletion), "{log}");
    day.mail.call_ok("PUT", "/v1/teams/t7", Some(json!({ "name": "Refunds" }))).await?;
    let recreated = teams().await?;
    ensure!(recreated == ["No team", "Refunds", "Total"], "{recreated:?}");
    let report = day.get("/v1/reports/summary?team=t7").await?;
    ensure!(report["rows"][0]["name"].is_null(), "{report}");
    day.mail.call_ok("DELETE", "/v1/teams/t7", None).await?;
    Ok(())
}

/// Adds an agent with a ticket that waits for the customer. Returns their ID and token, and the ticket's path.
async fn add_agent_with_waiting_ticket(day: &Day, name: &str) -> anyhow::Result<(String, String, String)> {
    let (agent, token) = add_account(&day.mail.cluster, SITE, name, "agent").await?;
    let (session, _) = day.receive(&format!("{name}-customer"), name, None).await?;
    day.wait_until_queued(&session).await?;
    day.answer(&token, &session).await?;
    let path = format!("/v1/conversations/{session}");
    call_ok(&day.mail.cluster, &token, "PUT", &format!("{path}/ticket"), Some(json!({ "waiting": true }))).await?;
    Ok((agent.to_string(), token, path))
}

async fn leavers_waiting_ticket_goes_to_whoever_ended_their_access(day: &Day) -> anyhow::Result<()> {
    let me = day.get("/v1/me").await?;
    let owner = me["agent"]["agent"].as_str().context("no agent")?;
    for (name, method, suffix, body) in [
        ("ivo", "DELETE", "", None),
        ("jon", "PUT", "/suspended", Some(json!({ "suspended": true }))),
        ("kim", "PUT", "/role", Some(json!({ "role": "viewer" }))),
    ] {
        let (agent, _, path) = add_agent_with_waiting_ticket(day, name).await?;
        let until_ms = day.get(&path).await?["snoozed_until_ms"].take();
        day.mail.call_ok(method, &format!("/v1/agents/{agent}{suffix}"), body).await?;
        ensure!(day.listed(&format!("state=snoozed&agent={agent}")).await?.is_empty(), "{name}");
        let waiting = day.listed(&format!("waiting_for_customer=true&agent={owner}")).await?;
        ensure!(waiting.contains(&format!("{name}-customer@example.org")), "{name}: {waiting:?}");
        ensure!(until_ms.is_u64() && day.get(&path).await?["snoozed_until_ms"] == until_ms, "{name}");
    }
    Ok(())
}

async fn waiting_ticket_keeps_its_snooze_only_in_a_handover(day: &Day) -> anyhow::Result<()> {
    let (lea, lea_token, path) = add_agent_with_waiting_ticket(day, "lea").await?;
    let (max, max_token, max_path) = add_agent_with_waiting_ticket(day, "max").await?;
    let transfer = async |token: &str, path: &str, body: Value| {
        day.mail.call(token, "POST", &format!("{path}/transfer"), Some(body)).await.map(|response| response.status)
    };
    let until_ms = day.get(&path).await?["snoozed_until_ms"].take();
    ensure!(transfer(&max_token, &path, json!({})).await? == 403, "it is not Max's ticket");
    // The second request is a retry.
    for _ in 0..2 {
        ensure!(transfer(&lea_token, &path, json!({ "agent": max })).await? == 200);
    }
    let waiting = day.listed(&format!("waiting_for_customer=true&agent={max}")).await?;
    ensure!(waiting == ["lea-customer@example.org", "max-customer@example.org"], "{waiting:?}");
    ensure!(until_ms.is_u64() && day.get(&path).await?["snoozed_until_ms"] == until_ms);

    ensure!(transfer(&lea_token, &path, json!({ "agent": lea })).await? == 200);
    let taken = day.get(&path).await?;
    ensure!(taken["state"] == "open" && taken["agent"] == lea, "taking over ends the snooze: {taken}");
    ensure!(transfer(&max_token, &max_path, json!({})).await? == 200);
    let queued = day.get(&max_path).await?;
    ensure!(queued["state"] == "waiting" && queued["snoozed_until_ms"].is_null(), "{queued}");
    Ok(())
}
