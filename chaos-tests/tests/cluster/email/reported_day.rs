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
    Ok(())
}
