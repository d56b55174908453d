//! Fills one node of a release with data of nearly every kind, and records its answers. Run it with the binary of that release:
//! `EVERDESK_BIN=<the release's binary> EVERDESK_RELEASED_OUT=<directory> cargo nextest run --run-ignored only -E 'test(keep_a_release)'`

use super::*;
use chaos_tests::cluster::SITE;
use chaos_tests::http::Connection;
use chaos_tests::person::Person;
use everdesk_client::{ChatClient, Config, http};
use proto::client::Party;
use proto::client::http::VisitorCreated;
use proto::ids::{AgentId, SessionId};
use proto::model::action::Act;
use serde::{Deserialize, Serialize};
use serde_json::json;

const PASSWORD: &str = "correct horse battery staple";
const STOP_WITHIN: Duration = Duration::from_secs(30);

/// A request to the release, and its answer.
#[derive(Debug, Serialize, Deserialize)]
pub struct Recorded {
    /// True when it was sent to the operators' listener.
    pub operators: bool,
    pub token: String,
    pub path: String,
    pub answer: Value,
}

/// A visitor of the release, who comes back in today's build.
#[derive(Debug, Serialize, Deserialize)]
struct Returning {
    session: SessionId,
    visitor: String,
    token: String,
    head: u64,
}

struct Filled {
    cluster: Cluster,
    owner: String,
    agent: AgentId,
}

impl Filled {
    async fn set(&self, method: &str, path: &str, body: Value) -> anyhow::Result<Value> {
        let is_operators = path.starts_with("/admin/");
        let node = self.cluster.node(1);
        let (address, token) = match is_operators {
            true => (&node.admin, self.cluster.admin_token()?),
            false => (&node.client, self.owner.clone()),
        };
        let answer = ask(address, &token, method, path, Some(&body)).await?;
        ensure!(answer.status < 300, "{method} {path}: {} {}", answer.status, answer.text());
        if answer.body.is_empty() { Ok(Value::Null) } else { json_of(&answer) }
    }

    async fn rules(&self) -> anyhow::Result<()> {
        let agent = self.agent;
        for (method, path, body) in [
            ("PUT", "/v1/teams/t2".to_owned(), json!({ "name": "Sales" })),
            ("PUT", format!("/v1/seats/{agent}"), json!({ "capacity": 7, "teams": ["t2"], "skills": ["zh"] })),
            ("PUT", "/v1/attributes/visitor/plan".to_owned(), json!({ "type": "choice", "options": ["free", "pro"] })),
            ("PUT", "/v1/canned/hello".to_owned(), json!({ "text": "Hello {{visitor.name|you}}" })),
            ("PUT", "/v1/macros/done".to_owned(), json!({ "actions": [{ "label": "done" }, { "close": "solved" }] })),
            ("PUT", "/v1/triggers/size".to_owned(), json!({ "text": "Which size?", "when": { "page_s": 20 } })),
            ("PUT", "/v1/views/urgent".to_owned(), json!({ "filters": { "label": "vip" } })),
            ("PUT", "/v1/blocklist/casino".to_owned(), json!({ "word": "casino" })),
            ("PUT", "/v1/settings".to_owned(), json!({ "retention_days": 3650, "archive_after_days": 30 })),
            ("PUT", "/v1/mail".to_owned(), json!({ "sender": "Shop" })),
            // Switched off, so that nothing is ever sent there.
            ("PUT", "/v1/webhooks/crm".to_owned(), json!({ "url": "https://crm.example/events", "on": false })),
            ("PUT", "/v1/rules".to_owned(), json!({ "sticky_s": 120, "routes": [{ "team": "t2", "skills": ["zh"] }] })),
            ("PUT", "/admin/v1/settings/drain_over_s".to_owned(), json!({ "value": "7" })),
        ] {
            self.set(method, &path, body).await?;
        }
        Ok(())
    }

    /// A conversation with nearly every kind of event, which is closed and rated.
    async fn talk(&self, ann: &Person) -> anyhow::Result<(VisitorCreated, ChatClient)> {
        let (new, visitor) = Person::visitor(&self.cluster, 0).await?;
        let session = new.session;
        visitor.client.send(session, "我的订单在哪里？ 🙂").await?;
        ann.wait("the conversation", |told| told.holder(session).filter(|agent| *agent == self.agent)).await?;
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
        let path = format!("/v1/conversations/{session}/attachments?name=%E5%8F%91%E7%A5%A8.txt");
        let bearer = format!("Bearer {}", self.owner);
        let headers = [("Connection", "close"), ("Authorization", bearer.as_str()), ("Content-Type", "text/plain")];
        let address = &self.cluster.node(1).client;
        let uploaded = Connection::open(address).await?.request("POST", &path, &headers, b"invoice 17").await?;
        ensure!(uploaded.status == 200, "{}", uploaded.text());
        let file = json_of(&uploaded)?;
        let id = file["id"].as_str().or(file["attachment"].as_str()).context("no id")?.to_owned();
        self.set("POST", &events, json!({ "text": "The invoice", "attachments": [id] })).await?;
        ann.client.close_because(session, "solved").await?;
        let rate = Act::Rate { conversation: 1, score: 5, comment: "quick".into() };
        visitor.client.act(session, rate).await?;
        Ok((new, visitor.client.clone()))
    }

    async fn record(&self, key: &str, sessions: &[SessionId]) -> anyhow::Result<Vec<Recorded>> {
        let admin = self.cluster.admin_token()?;
        let mut asked: Vec<(bool, String, String)> = [
            "/v1/conversations",
            "/v1/me",
            "/v1/agents",
            "/v1/keys",
            "/v1/desk",
            "/v1/canned",
            "/v1/macros",
            "/v1/triggers",
            "/v1/views",
            "/v1/attributes",
            "/v1/blocklist",
            "/v1/settings",
            "/v1/mail",
            "/v1/mail/queue",
            "/v1/webhooks",
            "/v1/events?limit=500",
            "/v1/search?q=invoice",
        ]
        .map(|path| (false, self.owner.clone(), path.to_owned()))
        .to_vec();
        for session in sessions {
            for part in ["", "/events", "/transcript?format=json&notes=true"] {
                asked.push((false, key.to_owned(), format!("/v1/conversations/{session}{part}")));
            }
        }
        for path in ["/admin/v1/sites", "/admin/v1/agents", "/admin/v1/settings", "/admin/v1/api-tokens"] {
            asked.push((true, admin.clone(), path.to_owned()));
        }
        let mut all = Vec::new();
        for (operators, token, path) in asked {
            let node = self.cluster.node(1);
            let address = if operators { &node.admin } else { &node.client };
            let answer = ask(address, &token, "GET", &path, None).await?;
            ensure!(answer.status == 200, "{path}: {} {}", answer.status, answer.text());
            all.push(Recorded { operators, token, path, answer: json_of(&answer)? });
        }
        Ok(all)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "makes what a release left, with the binary of that release"]
async fn keep_a_release() -> anyhow::Result<()> {
    let out = std::env::var_os("EVERDESK_RELEASED_OUT").map(PathBuf::from).context("EVERDESK_RELEASED_OUT")?;
    let cluster = Cluster::start_with(1, &["--shards", "2"]).await?;
    cluster.add_agent("ann", PASSWORD).await?;
    let login = http::login(&cluster.node(1).client, SITE, "ann", PASSWORD).await?;
    let role = format!("/admin/v1/agents/{}/role", login.agent);
    let mut filled = Filled { cluster, owner: login.token.clone(), agent: login.agent };
    filled.set("PUT", &role, json!({ "role": "owner" })).await?;
    filled.rules().await?;
    let scopes = json!({ "name": "crm", "scopes": ["conversations:read", "desk:read"] });
    let key = filled.set("POST", "/v1/keys", scopes).await?["key"].as_str().context("no key")?.to_owned();
    filled.set("POST", "/admin/v1/api-tokens", json!({ "name": "ci", "role": "viewer" })).await?;
    let nodes = filled.cluster.clients_from(0);
    let ann = Person::start(Config::new(nodes, login.token, Party::Agent(login.agent)));
    let (first, visitor) = filled.talk(&ann).await?;
    ann.client.seat(proto::model::desk::SeatState::Away).await?;
    let (waiting, other) = Person::visitor(&filled.cluster, 0).await?;
    other.client.send(waiting.session, "anybody there?").await?;
    drop((ann, other, visitor));
    wait::pause(Duration::from_secs(35)).await;
    let answers = filled.record(&key, &[first.session, waiting.session]).await?;
    let head = answers.iter().find(|one| one.path.ends_with(&first.session.to_string()));
    let head = head.and_then(|one| one.answer["head"].as_u64()).context("no head")?;
    let visitor = first.visitor.to_string();
    let returning = Returning { session: first.session, visitor, token: first.token, head };
    filled.cluster.process(1).context("not running")?.terminate(STOP_WITHIN).await?;
    std::fs::create_dir_all(&out)?;
    std::fs::write(out.join("answers.json"), serde_json::to_vec_pretty(&answers)?)?;
    std::fs::write(out.join("visitor.json"), serde_json::to_vec_pretty(&returning)?)?;
    let data = filled.cluster.node(1).data_dir.clone();
    let name = data.file_name().context("no name")?.to_owned();
    let packed = Command::new("tar")
        .args(["--exclude", "search", "--exclude", "everdesk.lock", "--owner=0", "--group=0", "--sort=name"])
        .arg(format!("--transform=s/^{}/data/", name.to_string_lossy()))
        .arg("-czf")
        .arg(out.join("data.tar.gz"))
        .arg("-C")
        .arg(data.parent().context("no parent")?)
        .arg(&name)
        .status()?;
    ensure!(packed.success(), "tar");
    surface::keep(&out).await
}

/// The release's visitor comes back and writes. The session goes on behind its old head.
pub async fn goes_on(cluster: &Cluster, released: &Path) -> anyhow::Result<()> {
    let was: Returning = serde_json::from_slice(&std::fs::read(released.join("visitor.json"))?)?;
    let visitor = Party::Visitor(was.visitor.parse().ok().context("a visitor's id")?);
    let person = Person::start(Config::new(cluster.clients_from(0), was.token, visitor));
    let ack = tokio::time::timeout(WITHIN, person.client.send(was.session, "I am back")).await??;
    ensure!(ack.seq > was.head, "seq {} behind head {}", ack.seq, was.head);
    person.check()
}
