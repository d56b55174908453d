//! Tests `everdesk export` and `everdesk import` against a node. The rules are tested in the crates `chat` and `history`.

mod chatwoot;
mod corrections;
mod many;

use crate::email::inbound_mail::{MAILBOX, add_mailbox, deliver};
use crate::support::*;
use harness::receiver::Receiver;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Output, Stdio};

const IMPORT_SCOPES: [&str; 4] = ["imports:write", "messages:write", "desk:read", "desk:write"];
const EXPORT_SCOPES: [&str; 3] = ["conversations:read", "people:read", "desk:read"];
/// One conversation has this many messages, which need several batches.
const LONG: u64 = 1_200;

/// A site with the admin Ann, and keys with the documented scopes.
struct Site<'a> {
    cluster: &'a Cluster,
    admin: String,
    importer: String,
    exporter: String,
}

impl<'a> Site<'a> {
    async fn add(cluster: &'a Cluster, name: &str) -> anyhow::Result<Site<'a>> {
        admin_call(cluster, "POST", "/admin/v1/sites", &json!({ "name": name })).await?;
        let (_, admin) = add_account(cluster, name, "ann", "owner").await?;
        let importer = create_key(&cluster.node(1).client, &admin, "import", &IMPORT_SCOPES).await?;
        let exporter = create_key(&cluster.node(1).client, &admin, "export", &EXPORT_SCOPES).await?;
        Ok(Site { cluster, admin, importer, exporter })
    }

    fn command(&self, args: &[&str], dir: &Path) -> tokio::process::Command {
        let mut command = tokio::process::Command::new(self.cluster.binary());
        command.args(args).arg(dir).arg(format!("--url=http://{}", self.cluster.node(1).client));
        command.env("EVERDESK_API_KEY", if args[0] == "export" { &self.exporter } else { &self.importer });
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        command
    }

    async fn run(&self, args: &[&str], dir: &Path) -> anyhow::Result<Output> {
        Ok(tokio::time::timeout(4 * DEFAULT_TIMEOUT, self.command(args, dir).output()).await??)
    }

    async fn succeed(&self, args: &[&str], dir: &Path) -> anyhow::Result<()> {
        let output = self.run(args, dir).await?;
        ensure!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    async fn get(&self, path: &str) -> anyhow::Result<Value> {
        call_ok(self.cluster, &self.admin, "GET", path, None).await
    }

    async fn sessions(&self) -> Option<usize> {
        Some(self.get("/v1/conversations?limit=1000").await.ok()?["conversations"].as_array()?.len())
    }

    /// Exports the site. Returns the conversations by number, and the other lines, with references and files resolved.
    async fn export(&self, dir: &Path) -> anyhow::Result<BTreeMap<String, Value>> {
        self.succeed(&["export"], dir).await?;
        let (mut all, mut names) = (BTreeMap::<String, Value>::new(), BTreeMap::<String, String>::new());
        for line in std::fs::read_to_string(dir.join("history.jsonl"))?.lines() {
            let mut line: Value = serde_json::from_str(line)?;
            let id = line["id"].take().as_str().unwrap_or_default().to_owned();
            for field in ["customer", "agent", "conversation", "from"] {
                if let Some(name) = line[field].as_str().and_then(|id| names.get(id.trim_start_matches("agent:"))) {
                    line[field] = json!(name);
                }
            }
            for file in line.get_mut("files").and_then(Value::as_array_mut).into_iter().flatten() {
                let content = std::fs::read_to_string(dir.join(file["path"].as_str().context("no path")?))?;
                file["path"] = json!(content);
            }
            if let Some(conversation) = line["conversation"].as_str() {
                let messages = &mut all.get_mut(conversation).context("no conversation")?["messages"];
                messages.as_array_mut().context("no messages")?.push(line);
                continue;
            }
            let name = match line["number"].as_u64() {
                Some(number) => format!("#{number}"),
                None => line["name"].as_str().or(line["shortcut"].as_str()).unwrap_or("header").to_owned(),
            };
            line["messages"] = json!([]);
            names.insert(id, name.clone());
            ensure!(all.insert(name.clone(), line).is_none(), "{name} is exported twice");
        }
        Ok(all)
    }
}

/// A history whose line 8 is bad.
fn write_history(dir: &Path) -> anyhow::Result<()> {
    let message = |conversation: u64, id: u64, from: &str| {
        json!({ "type": "message", "id": id.to_string(), "conversation": conversation.to_string(),
            "at_ms": 1_700_000_000_000 + id, "from": from, "text": format!("parcel {id}") })
    };
    let mut lines = vec![
        json!({ "type": "header", "format": 1, "source": "crm" }),
        json!({ "type": "agent", "id": "1", "name": "Ann", "username": "ann" }),
        json!({ "type": "agent", "id": "2", "name": "Former Fred" }),
        json!({ "type": "label", "name": "vip", "color": "#b42318" }),
        json!({ "type": "canned", "shortcut": "hello", "text": "Hello!" }),
        json!({ "type": "customer", "id": "7", "name": "Mia", "emails": ["mia@home.example"] }),
        json!({ "type": "conversation", "id": "0", "customer": "7", "number": 42, "channel": "email", "agent": "1",
            "subject": "My parcel", "priority": "high", "labels": ["vip"], "rating": { "score": 5, "comment": "Quick" } }),
        message(0, 0, "nobody"),
    ];
    let (mut email, mut note) = (message(0, 1, "customer"), message(0, 3, "agent:1"));
    email["headers"] = json!({ "from": "mia@home.example", "subject": "My parcel", "message_id": "1@home.example" });
    email["headers"]["cc"] = json!(["noa@home.example"]);
    email["text"] = json!("zebra");
    (note["private"], note["files"]) = (json!(true), json!([{ "path": "files/a", "name": "invoice.txt" }]));
    lines.extend([note, message(0, 2, "agent:2"), email]);
    for id in 1..=3_u64 {
        lines.push(json!({ "type": "conversation", "id": id.to_string(), "customer": "7", "number": 100 + id }));
        lines.extend((0..if id == 2 { LONG } else { 5 }).map(|at| message(id, at, "customer")));
    }
    std::fs::create_dir_all(dir.join("files"))?;
    std::fs::write(dir.join("files/a"), "total: 5")?;
    let lines: Vec<String> = lines.iter().map(Value::to_string).collect();
    Ok(std::fs::write(dir.join("history.jsonl"), format!("\u{feff}{}\r\n\r\n", lines.join("\r\n")))?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn history_survives_export_and_a_killed_import_and_nothing_is_sent() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--webhook-allow", "127.0.0.0/8"]).await?;
    let (old, new, dir) = (Site::add(&cluster, "old").await?, Site::add(&cluster, "new").await?, tempfile::tempdir()?);
    let [source, first, second] = ["source", "first", "second"].map(|name| dir.path().join(name));
    write_history(&source)?;
    for (args, sessions) in [(&["import", "--allow-gaps", "--dry-run"][..], 0), (&["import", "--allow-gaps"][..], 5)] {
        let output = old.run(args, &source).await?;
        let (out, errors) = (String::from_utf8(output.stdout)?, String::from_utf8(output.stderr)?);
        ensure!(!output.status.success() && errors.contains("line 8: from: must be"), "{errors}");
        ensure!(errors.contains("warning: without --mailbox"), "{errors}");
        ensure!(out.contains(&format!("4 conversations and {} messages", LONG + 13)), "{out} {errors}");
        ensure!(old.sessions().await == Some(sessions), "{args:?}");
    }
    let run = old.get("/v1/imports").await?["imports"][0].take();
    ensure!(run["finished"] == true && run["rejected_count"] == 1 && run["rejected"][0]["line"] == 8, "{run}");
    let is_found = async || old.get("/v1/search?q=zebra").await.ok()?.to_string().contains("zebra").then_some(());
    wait::until("search finds an imported message", DEFAULT_TIMEOUT, is_found).await?;

    let exported = old.export(&first).await?;
    let (thread, messages) = (&exported["#42"], &exported["#42"]["messages"]);
    ensure!(thread["customer"] == "Mia" && thread["agent"] == "ann" && thread["priority"] == "high", "{thread}");
    ensure!(messages[0]["headers"]["message_id"] == "1@home.example" && thread["rating"]["score"] == 5, "{thread}");
    ensure!(messages[1]["from"] == "system" && messages[1]["headers"]["from_name"] == "Former Fred", "{thread}");
    ensure!(messages[2]["private"] == true && messages[2]["files"][0]["path"] == "total: 5", "{thread}");
    ensure!(exported["#102"]["messages"].as_array().map(Vec::len) == Some(LONG as usize));

    let receiver = Receiver::start("127.0.0.1").await?;
    call_ok(&cluster, &new.admin, "PUT", "/v1/webhooks/crm", Some(json!({ "url": receiver.url() }))).await?;
    for sessions in [1, 5] {
        let mut child = new.command(&["import"], &first).spawn()?;
        let has_begun = async || (new.sessions().await? >= sessions).then_some(());
        wait::until("the import has begun", DEFAULT_TIMEOUT, has_begun).await?;
        child.kill().await?;
    }
    new.succeed(&["import"], &first).await?;
    ensure!(new.export(&second).await? == exported, "the second export differs");

    // A live event shows that the webhook works.
    call_ok(&cluster, &new.admin, "POST", "/v1/customers", Some(json!({ "email": "live@home.example" }))).await?;
    wait::until("the live event is delivered", DEFAULT_TIMEOUT, async || receiver.deliveries().pop()).await?;
    ensure!(receiver.deliveries().iter().all(|delivery| delivery.text.contains("live@home.example")));

    call_ok(&cluster, &old.admin, "PUT", "/v1/settings", Some(json!({ "retention_days": 30 }))).await?;
    let errors = String::from_utf8(old.run(&["import", "--dry-run"], &source).await?.stderr)?;
    ensure!(errors.contains(&format!("after 30 days, and {} of these are older", LONG + 13)), "{errors}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn import_resumes_after_a_node_dies_and_a_reply_joins_its_thread() -> anyhow::Result<()> {
    let mut cluster = Cluster::start_with(1, &[]).await?;
    let (site, dir) = (Site::add(&cluster, "shop").await?, tempfile::tempdir()?);
    let [source, copy] = ["source", "copy"].map(|name| dir.path().join(name));
    write_history(&source)?;
    let bearer = add_mailbox(&cluster, &site.admin, json!({ "address": MAILBOX })).await?;
    let args = ["import", "--allow-gaps", "--mailbox", "support"];
    let mut child = site.command(&args, &source).spawn()?;
    let has_begun = async || (site.sessions().await? >= 1).then_some(());
    wait::until("the import has begun", DEFAULT_TIMEOUT, has_begun).await?;
    let Site { admin, importer, exporter, .. } = site;
    cluster.kill(1);
    child.kill().await?;
    cluster.run(1).await?;

    let site = Site { cluster: &cluster, admin, importer, exporter };
    let errors = String::from_utf8(site.run(&args, &source).await?.stderr)?;
    let exported = site.export(&copy).await?;
    let counts =
        ["#42", "#101", "#102", "#103"].map(|number| Some(exported.get(number)?["messages"].as_array()?.len()));
    ensure!(counts == [3, 5, LONG as usize, 5].map(Some), "{counts:?} {errors}");
    ensure!(!errors.contains("without --mailbox"), "{errors}");
    ensure!(exported["#42"]["mailbox"] == MAILBOX, "{}", exported["#42"]);

    let head = format!("From: noa@home.example\r\nTo: {MAILBOX}\r\nSubject: Re: My parcel");
    let reply =
        format!("{head}\r\nMessage-ID: <2@home.example>\r\nIn-Reply-To: <1@home.example>\r\n\r\nIt arrived\r\n");
    let received = json_of(&deliver(&cluster, &bearer, &reply).await?)?;
    let session = received["session"].as_str().with_context(|| format!("no session in {received}"))?;
    let events = site.get(&format!("/v1/conversations/{session}/events")).await?.to_string();
    ensure!(events.contains("zebra") && events.contains("It arrived"), "{events}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unanswered_forward_is_exported_and_keeps_its_recipient() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &[]).await?;
    let (site, dir) = (Site::add(&cluster, "shop").await?, tempfile::tempdir()?);
    let bearer = add_mailbox(&cluster, &site.admin, json!({ "address": MAILBOX })).await?;
    let email = format!("From: mia@home.example\r\nTo: {MAILBOX}\r\nMessage-ID: <1@home.example>\r\n\r\nIt broke\r\n");
    let received = json_of(&deliver(&cluster, &bearer, &email).await?)?;
    let forward = json!({ "to": "lawyer@firm.example", "subject": "Advice", "forward_of": received["session"] });
    let opened = call_ok(&cluster, &site.admin, "POST", "/v1/mailboxes/support/sessions", Some(forward)).await?;
    let events = format!("/v1/conversations/{}/events", opened["session"].as_str().context("no session")?);
    call_ok(&cluster, &site.importer, "POST", &events, Some(json!({ "text": "Are we liable?" }))).await?;

    site.succeed(&["export"], dir.path()).await?;
    let args = ["import", "--archive", "--mailbox", "support"];
    let before = site.sessions().await.context("no sessions")?;
    let errors = String::from_utf8(site.run(&args, dir.path()).await?.stderr)?;
    ensure!(errors.contains("exported from this site") && site.sessions().await == Some(before), "{errors}");

    let site = Site::add(&cluster, "copy").await?;
    add_mailbox(&cluster, &site.admin, json!({ "address": "help@copy.example" })).await?;
    site.succeed(&args, dir.path()).await?;
    let mut recipients = Vec::new();
    for line in site.get("/v1/conversations").await?["conversations"].as_array().context("no list")? {
        let path = format!("/v1/conversations/{}", line["session"].as_str().context("no session")?);
        if site.get(&format!("{path}/events")).await?.to_string().contains("Are we liable?") {
            recipients.push(site.get(&path).await?["link"]["address"].take());
        }
    }
    ensure!(recipients == ["lawyer@firm.example"], "the imported forward goes to {recipients:?}");
    Ok(())
}
