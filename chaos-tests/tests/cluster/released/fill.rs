//! Fills the demo site of a release with the kinds of data that have existed since the first release.

use super::*;
use harness::http::Connection;
use proto::client::http::VisitorCreated;
use proto::ids::AgentId;
use proto::model::action::Act;
use proto::model::desk::SeatState;

/// A queued visitor is marked as having left after half a minute.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(90);

/// The result of [`demo_site`].
pub struct Demo {
    pub owner: String,
    pub visitor: ReturningVisitor,
    pub requests: Vec<Request>,
}

/// A visitor who was created on the old release, and reconnects after the upgrade.
#[derive(Debug, Serialize, Deserialize)]
pub struct ReturningVisitor {
    pub session: SessionId,
    pub visitor: String,
    pub token: String,
    pub head: u64,
}

struct DataSeeder<'a> {
    cluster: &'a Cluster,
    owner: String,
    agent: AgentId,
}

impl DataSeeder<'_> {
    async fn set(&self, method: &str, path: &str, body: Value) -> anyhow::Result<Value> {
        let is_admin_path = path.starts_with("/admin/");
        let node = self.cluster.node(1);
        let (address, token) = match is_admin_path {
            true => (&node.admin, self.cluster.admin_token()?),
            false => (&node.client, self.owner.clone()),
        };
        let answer = call(address, &token, method, path, Some(&body)).await?;
        ensure!(answer.status < 300, "{method} {path}: {} {}", answer.status, answer.text());
        if answer.body.is_empty() { Ok(Value::Null) } else { json_of(&answer) }
    }

    async fn rules(&self) -> anyhow::Result<()> {
        let agent = self.agent;
        let after_20_s = json!([{ "fact": "visit.page_s", "at_least": 20 }]);
        for (method, path, body) in [
            ("PUT", "/v1/teams/t2".to_owned(), json!({ "name": "Sales" })),
            ("PUT", format!("/v1/seats/{agent}"), json!({ "capacity": 7, "teams": ["t2"], "skills": ["zh"] })),
            ("PUT", "/v1/attributes/visitor/plan".to_owned(), json!({ "type": "choice", "options": ["free", "pro"] })),
            ("PUT", "/v1/canned/hello".to_owned(), json!({ "text": "Hello {{visitor.name|you}}" })),
            ("PUT", "/v1/macros/done".to_owned(), json!({ "actions": [{ "label": "done" }, { "close": "solved" }] })),
            ("PUT", "/v1/triggers/size".to_owned(), json!({ "text": "Which size?", "when": after_20_s })),
            ("PUT", "/v1/views/urgent".to_owned(), json!({ "filters": { "label": "vip" } })),
            ("PUT", "/v1/blocklist/casino".to_owned(), json!({ "word": "casino" })),
            ("PUT", "/v1/settings".to_owned(), json!({ "retention_days": 3650, "archive_after_days": 30 })),
            ("PUT", "/v1/settings".to_owned(), no_login_expiry_settings()),
            ("PUT", "/v1/mail".to_owned(), json!({ "sender": "Shop" })),
            // The webhook is disabled, so that nothing is ever sent to it.
            ("PUT", "/v1/webhooks/crm".to_owned(), json!({ "url": "https://crm.example/events", "on": false })),
            ("PUT", "/v1/rules".to_owned(), json!({ "sticky_s": 120, "routes": [{ "team": "t2", "skills": ["zh"] }] })),
            ("PUT", "/admin/v1/settings/drain_over_s".to_owned(), json!({ "value": "7" })),
        ] {
            self.set(method, &path, body).await?;
        }
        Ok(())
    }

    /// Creates a closed and rated conversation with nearly every kind of event. Also returns the ID of its file.
    async fn create_conversation(&self, ann: &Person) -> anyhow::Result<(VisitorCreated, String)> {
        let (new, visitor) = Person::visitor(self.cluster, 0).await?;
        let session = new.session;
        visitor.client.send(session, "我的订单在哪里？ 🙂").await?;
        ann.wait("the conversation", |received| received.assignee(session).filter(|agent| *agent == self.agent))
            .await?;
        let answer = ann.client.send(session, "On its way <b>now</b>").await?;
        let events = format!("/v1/conversations/{session}/events");
        for act in [
            json!({ "note": { "text": "asked before", "mentions": [self.agent.to_string()] } }),
            json!({ "label": { "label": "vip" } }),
            json!({ "edit": { "of": answer.seq, "text": "On its way, it comes today" } }),
            json!({ "react": { "of": 1, "emoji": "👍" } }),
        ] {
            self.set("POST", &events, act).await?;
        }
        let attributes = json!({ "visitor": { "plan": "pro" } });
        self.set("PUT", &format!("/v1/conversations/{session}/attributes"), attributes).await?;
        let id = upload(self.cluster, &self.owner, session, "%E5%8F%91%E7%A5%A8.txt", b"invoice 17").await?;
        self.set("POST", &events, json!({ "text": "The invoice", "attachments": [id] })).await?;
        ann.client.close_because(session, "solved").await?;
        let rate = Act::Rate { conversation: 1, score: 5, comment: "quick".into() };
        visitor.client.act(session, rate).await?;
        Ok((new, id))
    }

    fn requests(&self, key: &str, sessions: [SessionId; 2]) -> anyhow::Result<Vec<Request>> {
        let site = "conversations me agents keys desk canned macros triggers views attributes blocklist settings mail \
            mail/queue webhooks events?limit=500 search?q=invoice";
        let mut all = Request::each(&self.owner, "/v1/", site);
        for session in sessions {
            all.push(Request::new(key, format!("/v1/conversations/{session}")));
            let parts = "events transcript?format=json&notes=true";
            all.extend(Request::each(key, &format!("/v1/conversations/{session}/"), parts));
        }
        all.extend(Request::each(&self.cluster.admin_token()?, "/admin/v1/", "sites agents settings api-tokens"));
        Ok(all)
    }
}

/// Creates an owner, rules, keys, a closed conversation, and a waiting one whose visitor has left.
pub async fn demo_site(cluster: &Cluster) -> anyhow::Result<Demo> {
    let (agent, owner) = add_account(cluster, SITE, "ann", "owner").await?;
    let seeder = DataSeeder { cluster, owner: owner.clone(), agent };
    seeder.rules().await?;
    let key = create_key(&cluster.node(1).client, &owner, "crm", &["conversations:read", "desk:read"]).await?;
    seeder.set("POST", "/admin/v1/api-tokens", json!({ "name": "ci", "role": "viewer" })).await?;
    let ann = Person::start(Config::new(cluster.clients_from(0), owner.clone(), Party::Agent(agent)));
    let (first, file) = seeder.create_conversation(&ann).await?;
    ann.client.seat(SeatState::Away).await?;
    let (waiting, other) = Person::visitor(cluster, 0).await?;
    other.client.send(waiting.session, "anybody there?").await?;
    drop((ann, other));

    let get = async |path: &str| call_ok(cluster, &owner, "GET", path, None).await;
    let has_left = async || {
        let is_offline = get("/v1/desk").await.ok()?["seats"][0]["state"] == "offline";
        let line = get(&format!("/v1/inbox/lines?sessions={}", waiting.session)).await.ok()?;
        (is_offline && line["lines"][0]["left_ms"].is_u64()).then_some(())
    };
    wait::until("the agent and the visitor have left", LEAVE_TIMEOUT, has_left).await?;

    let session = first.session;
    let mut requests = seeder.requests(&key, [session, waiting.session])?;
    requests.push(Request::new(&owner, format!("/v1/files/{session}/{file}")));
    let head = get(&format!("/v1/conversations/{session}")).await?["head"].as_u64().context("no head")?;
    let visitor = ReturningVisitor { session, visitor: first.visitor.to_string(), token: first.token, head };
    Ok(Demo { owner, visitor, requests })
}

/// Uploads a text file to a conversation, and returns its ID.
pub async fn upload(
    cluster: &Cluster,
    token: &str,
    session: SessionId,
    name: &str,
    text: &[u8],
) -> anyhow::Result<String> {
    let (path, bearer) = (format!("/v1/conversations/{session}/attachments?name={name}"), format!("Bearer {token}"));
    let headers = [("Authorization", bearer.as_str()), ("Content-Type", "text/plain")];
    let uploaded = Connection::open(&cluster.node(1).client).await?.request("POST", &path, &headers, text).await?;
    json_of(&uploaded)?["id"].as_str().map(str::to_owned).with_context(|| uploaded.text())
}
