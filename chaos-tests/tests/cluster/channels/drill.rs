//! A disaster drill that follows the backup guide, with channels, a mailbox, a bot, a plug-in, the archive and
//! encryption at rest.

use super::restores::causes;
use super::*;
use crate::bots::plugins::{module_with_request, upload};
use crate::bots::shop::NODE_ARGS;
use crate::data::archive::{ARCHIVE_TIMEOUT, create_archive, files, objects_of};
use crate::data::restores::backup_dir;
use crate::email::imap::ImapServer;
use harness::http::Connection;
use harness::receiver::Receiver;
use harness::smtp::SmtpServer;
use std::path::{Path, PathBuf};

const KEY_FILE: &str = "--encryption-key-file";
const MAILBOX: &str = "/v1/channel-accounts/support";
const QUESTION: &str = "When are you open?";
const ANSWER: &str = "We are open from 9 to 5.";
/// How long the copy is watched. Every background task looks for work once a second.
const WATCH_TIME: Duration = Duration::from_secs(4);

/// The systems that the cluster contacts, apart from the platforms.
struct Outside {
    smtp: SmtpServer,
    imap: ImapServer,
    /// The service that the plug-in calls.
    crm: Receiver,
    archive: PathBuf,
}

impl Outside {
    fn mailbox(&self) -> Value {
        let fields = json!({ "address": "support@shop.example", "imap_server": self.imap.address.to_string(),
            "smtp_server": self.smtp.address.to_string(), "password": "open sesame" });
        json!({ "platform": "email", "fields": fields })
    }

    /// The number of SMTP commands, IMAP connections, plug-in connections, archive objects and platform requests.
    fn contacts(&self, inbox: &Inbox) -> [usize; 5] {
        let requests = inbox.mocks.iter().map(|mock| mock.state().requests.len()).sum();
        let (commands, objects) = (self.smtp.plaintext_commands().len(), files(&self.archive).len());
        let imap = self.imap.state().connections;
        [commands, imap, self.crm.connections(), objects, requests]
    }

    /// Puts an email into the mailbox. `number` goes into its Message-ID. Ada's continues her first one.
    fn receive(&self, name: &str, number: u32, text: &str) -> anyhow::Result<()> {
        let header = format!("From: {name}@example.org\r\nTo: support@shop.example\r\nSubject: Order 7\r\n");
        let references = if name == "ada" { "In-Reply-To: <1@example.org>\r\n" } else { "" };
        self.imap.receive(&[format!("{header}{references}Message-ID: <{number}@example.org>\r\n\r\n{text}\r\n")])
    }

    /// Waits for the email to Ada that has this text. The node delays it by 30 s to collect further messages.
    async fn sent_email(&self, text: &str) -> anyhow::Result<String> {
        let find = async || {
            let emails = self.smtp.accepted().into_iter().filter(|email| email.to == ["ada@example.org"]);
            emails.map(|email| String::from_utf8_lossy(&email.text).into_owned()).find(|raw| raw.contains(text))
        };
        wait::until("the email is sent", ARCHIVE_TIMEOUT, find).await
    }
}

/// Waits for a response that has this text. A mailbox without `IDLE` is polled only every 15 seconds.
async fn wait_for_text(shop: &Shop, path: &str, text: &str) -> anyhow::Result<Value> {
    let find = async || shop.get(path).await.ok().filter(|found| found.to_string().contains(text));
    wait::until(text, ARCHIVE_TIMEOUT, find).await
}

async fn send_file(user: User<'_>) -> anyhow::Result<()> {
    let Inbox { nodes, key, .. } = user.inbox;
    let file = uploaded(&nodes[0], key, &user.path("/attachments?name=a.png"), "", &png(32, 32)).await?;
    user.post(json!({ "note": { "text": "a map", "attachments": [file["id"]] } })).await.map(drop)
}

/// Uses every feature. Returns the path of the events of a conversation by email.
async fn fill(inbox: &Inbox, outside: &Outside) -> anyhow::Result<String> {
    let (shop, node) = (&inbox.shop, &inbox.nodes[0]);
    shop.add_entries().await?;
    shop.set_bot("helper", json!({ "when": [{ "fact": "channel", "is": ["wechat"] }] })).await?;
    upload(node, &shop.owner.token, "crm", &module_with_request(&outside.crm.url(), json!([]))?).await?;
    shop.put("/v1/plugins/crm", json!({ "events": ["message"], "hosts": [outside.crm.address] })).await?;
    shop.put("/v1/settings", json!({ "archive_files_after_hours": 0 })).await?;
    shop.put(MAILBOX, outside.mailbox()).await?;

    let (asker, customer) = (inbox.user(Kind::Wechat, 1), inbox.user(Kind::Feishu, 1));
    asker.write(1, QUESTION).await?;
    asker.mock.shows(&[ANSWER]).await?;
    for user in [customer, inbox.user(Kind::Wecom, 2)] {
        user.write(1, "my parcel").await?;
        user.has_written(&["my parcel"]).await?;
    }
    send_file(customer).await?;
    let is_archived = async || (!objects_of(&outside.archive, customer.session()).is_empty()).then_some(());
    wait::until("the file is archived", ARCHIVE_TIMEOUT, is_archived).await?;

    let bearer = format!("Bearer {}", create_key(node, &shop.owner.token, "mail", &["mail:receive"]).await?);
    let headers = [("Connection", "close"), ("Authorization", bearer.as_str()), ("Content-Type", "message/rfc822")];
    let email = b"From: ada@example.org\r\nTo: support@shop.example\r\nMessage-ID: <1@example.org>\r\n\r\nHello\r\n";
    let received = Connection::open(node).await?.request("POST", "/v1/mail/inbound/mime", &headers, email).await?;
    let session = json_of(&received)?["session"].as_str().with_context(|| received.text())?.to_owned();
    Ok(format!("/v1/conversations/{session}/events"))
}

/// Makes a backup. Then replies to a customer, erases another, removes an agent and resets the sign-in of another.
async fn back_up_and_continue(inbox: &Inbox) -> anyhow::Result<()> {
    let shop = &inbox.shop;
    let (bob, _) = add_account(&shop.cluster, shop.site, "bob", "agent").await?;
    let (carl, token) = add_account(&shop.cluster, shop.site, "carl", "agent").await?;
    let address = json!({ "email": "holder@example.org", "password": PASSWORD });
    call_ok(&shop.cluster, &token, "PUT", "/v1/me/email", Some(address)).await?;
    shop.back_up().await?;

    let (customer, erased) = (inbox.user(Kind::Feishu, 1), inbox.user(Kind::Wecom, 2));
    customer.reply("lost").await?;
    customer.mock.shows(&["lost"]).await?;
    erased.write(2, "my other parcel").await?;
    erased.has_written(&["my parcel", "my other parcel"]).await?;
    // WeCom delivers this message again after the restore.
    let sent_s = now_s()?;
    erased.mock.state().history.iter_mut().for_each(|entry| entry["send_time"] = json!(sent_s));
    shop.delete(&format!("/v1/visitors/{}", erased.visitor())).await?;
    shop.delete(&format!("/v1/agents/{bob}")).await?;
    shop.delete(&format!("/v1/agents/{carl}/sign-in")).await
}

/// Receives an email by IMAP and erases its sender. Returns the path of their events.
async fn receive_and_erase(shop: &Shop, outside: &Outside) -> anyhow::Result<String> {
    outside.receive("evelyn", 2, "my diagnosis")?;
    // Saving the account starts a poll.
    shop.put(MAILBOX, outside.mailbox()).await?;
    let found = wait_for_text(shop, "/v1/customers?q=evelyn", "evelyn@example.org").await?;
    let id = |field: &str| found["customers"][0][field].as_str().with_context(|| found.to_string());
    let timeline = format!("/v1/customers/{}/timeline", id("session")?);
    let timeline = shop.wait_for(&timeline, |timeline| timeline["sessions"][0].is_object()).await?;
    let thread = timeline["sessions"][0]["session"].as_str().context("no thread")?;
    let events = format!("/v1/conversations/{thread}/events");
    // The subject is stored last.
    wait_for_text(shop, &events, "Order 7").await?;
    shop.delete(&format!("/v1/visitors/{}", id("visitor")?)).await?;
    Ok(events)
}

/// Restores a copy, and enters the credentials and secrets again.
async fn restore_copy(inbox: &mut Inbox, outside: &Outside, args: &[&str], key_file: &str) -> anyhow::Result<()> {
    let (location, mut copy) = (backup_dir(&inbox.shop.cluster), Cluster::empty(args)?);
    let dir = copy.dir().join("restored");
    let target = dir.display().to_string();
    ensure!(copy.offline(&["backup", "list", &location], "").await?.contains("master key"));
    ensure!(copy.offline(&["backup", "verify", &location, KEY_FILE, key_file], "").await?.contains("no damage"));
    let restore = ["backup", "restore", &location, "--copy", "--data-dir", &target, KEY_FILE, key_file];
    let printed = copy.offline(&restore, "").await?;
    ensure!(printed.contains("sign-in has changed: shop/carl") && !printed.contains("WARNING"), "{printed}");
    let number = copy.add_node(Some(dir))?;
    copy.run(number).await?;
    harness::restored::wait_for_voters(&copy, DEFAULT_TIMEOUT).await?;
    inbox.nodes = copy.clients_from(0);
    inbox.shop.cluster = copy;
    let warnings = causes(&inbox.shop).await?;
    ensure!(warnings.contains("restored_copy") && warnings.contains("secrets of the channel support"), "{warnings}");
    let owner = http::login(&inbox.nodes[0], inbox.shop.site, "olga", PASSWORD).await?.token;
    inbox.key = create_key(&inbox.nodes[0], &owner, "replies", &["conversations:read", "conversations:write"]).await?;
    inbox.shop.owner.token = owner;
    for mock in &inbox.mocks {
        inbox.shop.put(&format!("/v1/channel-accounts/{}", mock.kind.name()), mock.account()).await?;
    }
    inbox.shop.put(MAILBOX, outside.mailbox()).await?;
    inbox.shop.wait_for_training().await
}

/// Promotes a copy that has one queued reply from its mailbox.
async fn promote(cluster: &Cluster) -> anyhow::Result<()> {
    let monitor = json!({ "name": "watch", "role": "monitor" });
    let monitor = admin_call(cluster, "POST", "/admin/v1/api-tokens", &monitor).await?;
    let token = monitor["token"].as_str().context("no token")?;
    let view = json_of(&call(&cluster.node(1).admin, token, "GET", "/admin/v1/promotion", None).await?)?;
    ensure!(view["queued"]["emails"] == 1 && view["mailbox_replies"] == json!([]), "{view}");
    let printed = cluster.command(&["backup", "promote", "--yes"], "").await?;
    for text in [", 1 emails,", "shop/support conversation", "to ada@example.org\n"] {
        ensure!(printed.contains(text), "{text}: {printed}");
    }
    Ok(())
}

async fn check_channels(inbox: &Inbox) -> anyhow::Result<()> {
    let shop = &inbox.shop;
    inbox.user(Kind::Feishu, 1).mock.shows(&["lost", "new"]).await?;
    let asker = inbox.user(Kind::Wechat, 2);
    asker.write(1, QUESTION).await?;
    asker.mock.wait("the bot's answer", |state| state.shown.iter().filter(|text| *text == ANSWER).count() == 2).await?;

    // This comes after the erased customer's message in the platform's history.
    let later = inbox.user(Kind::Wecom, 1);
    later.write(1, "hello").await?;
    later.has_written(&["hello"]).await?;
    let events = shop.get(&inbox.user(Kind::Wecom, 2).path("/events")).await?.to_string();
    ensure!(!events.contains("parcel"), "{events}");
    for name in ["bob", "carl"] {
        ensure!(http::login(&inbox.nodes[0], shop.site, name, PASSWORD).await.is_err(), "{name} is back");
    }
    ensure!(shop.get("/v1/agent-emails").await?["emails"] == json!([]));
    Ok(())
}

/// Checks that the email which arrived during the restore is received and answered, and that the erased one is skipped.
async fn check_mailbox(inbox: &Inbox, outside: &Outside, by_email: &str, erased: &str) -> anyhow::Result<()> {
    let shop = &inbox.shop;
    wait_for_text(shop, by_email, "Where is my refund?").await?;
    ensure!(outside.imap.state().fetched.starts_with(&[1, 2]), "the erased email was not delivered again");
    ensure!(shop.get("/v1/customers?q=evelyn").await?["customers"] == json!([]), "an erased sender is back");
    let events = shop.request(&shop.owner.token, "GET", erased, Value::Null).await?;
    ensure!(events.status == 404, "{}", events.text());

    call_ok(&shop.cluster, &inbox.key, "POST", by_email, Some(json!({ "text": "We have paid it." }))).await?;
    outside.sent_email("Hello Ada").await?;
    let reply = outside.sent_email("We have paid it.").await?;
    ensure!(reply.contains("In-Reply-To: <3@example.org>"), "{reply}");
    Ok(())
}

async fn start(args: &[&str]) -> anyhow::Result<Inbox> {
    let cluster = Cluster::start_with(1, args).await?;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    Inbox::of(Shop::on(cluster, "shop").await?).await
}

fn text_of(path: &Path) -> String {
    path.display().to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disaster_drill_follows_the_backup_guide() -> anyhow::Result<()> {
    let (home, smtp) = (tempfile::tempdir()?, SmtpServer::start().await?);
    let (imap, crm) = (ImapServer::start().await?, Receiver::start("127.0.0.1").await?);
    let outside = Outside { smtp, imap, crm, archive: create_archive(home.path().join("archive"))? };
    let (archive, key_file) = (text_of(&outside.archive), text_of(&home.path().join("key")));
    std::fs::write(&key_file, String::from(at_rest::Key::generate()))?;
    let args = [NODE_ARGS[0], NODE_ARGS[1], "--archive", &archive, KEY_FILE, &key_file];
    let mut inbox = Box::pin(start(&args)).await?;
    let by_email = Box::pin(fill(&inbox, &outside)).await?;
    Box::pin(back_up_and_continue(&inbox)).await?;
    let erased = Box::pin(receive_and_erase(&inbox.shop, &outside)).await?;
    inbox.shop.cluster.process(1).context("not running")?.terminate(DEFAULT_TIMEOUT).await?;

    outside.receive("ada", 3, "Where is my refund?")?;
    outside.imap.state().fetched.clear();
    let before = outside.contacts(&inbox);
    Box::pin(restore_copy(&mut inbox, &outside, &args, &key_file)).await?;
    let (shop, customer) = (&inbox.shop, inbox.user(Kind::Feishu, 1));
    customer.reply("new").await?;
    send_file(customer).await?;
    call_ok(&shop.cluster, &inbox.key, "POST", &by_email, Some(json!({ "text": "Hello Ada" }))).await?;
    // Without an IMAP server, the connection test begins with SMTP.
    let (sales, mut account) = ("/v1/channel-accounts/sales", outside.mailbox());
    account["fields"]["address"] = json!("sales@shop.example");
    account["fields"]["imap_server"] = json!("");
    shop.put(sales, account).await?;
    for path in [MAILBOX, sales] {
        let tested = shop.post(&format!("{path}/test"), json!({ "public_url": "https://chat.shop.example" })).await?;
        ensure!(tested.to_string().contains("restored copy"), "{tested}");
    }
    let contacted = async || Some(outside.contacts(&inbox)).filter(|now| *now != before);
    let contacts = wait::until("a contact", WATCH_TIME, contacted).await.ok();
    ensure!(contacts.is_none(), "the copy has made contact: {before:?} became {contacts:?}");
    ensure!(!shop.get(&by_email).await?.to_string().contains("refund"), "the copy has fetched an email");

    Box::pin(promote(&shop.cluster)).await?;
    Box::pin(check_channels(&inbox)).await?;
    Box::pin(check_mailbox(&inbox, &outside, &by_email, &erased)).await?;
    let warnings = causes(shop).await?;
    let codes = ["restored_copy", "missing_secrets", "foreign_archive"];
    ensure!(!codes.iter().any(|code| warnings.contains(code)), "{warnings}");
    shop.back_up().await?;
    let contacted = async || outside.contacts(&inbox).iter().zip(before).all(|(now, then)| *now > then).then_some(());
    let contacts = wait::until("every system is contacted", ARCHIVE_TIMEOUT, contacted).await;
    contacts.with_context(|| format!("{before:?} became {:?}", outside.contacts(&inbox)))
}
