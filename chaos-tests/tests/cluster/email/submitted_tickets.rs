//! Tests the routes that create and list tickets, and the customer routes that an integration uses with them.

use super::replies::deliver;
use super::*;
use crate::email::inbound_mail::{MAILBOX, add_mailbox};
use crate::requests::call_with_key;
use base64ct::Base64;
use harness::socket::Socket;

const MIA: &str = "mia@example.org";

fn ticket(customer: Value) -> Value {
    json!({ "customer": customer, "subject": "Broken zipper", "text": "It arrived like this." })
}

/// Retries on every node, as an integration does.
async fn create(mail: &MailSite, token: &str, key: &str, body: &Value) -> anyhow::Result<Value> {
    let answer = wait::until("a node responds", DEFAULT_TIMEOUT, async || {
        for node in mail.cluster.members() {
            let answer = call_with_key(&node.client, token, "POST", "/v1/tickets", Some(body), Some(key)).await;
            if let Some(answer) = answer.ok().filter(|answer| answer.status != 503) {
                return Some(answer);
            }
        }
        None
    });
    json_of(&answer.await?)
}

/// The numbers of the listed tickets, read in pages of two.
async fn numbers(mail: &MailSite, filter: &str) -> anyhow::Result<Vec<u64>> {
    let mut numbers = Vec::new();
    let mut after = String::new();
    loop {
        let page = mail.call_ok("GET", &format!("/v1/tickets?limit=2{filter}{after}"), None).await?;
        numbers.extend(page["tickets"].as_array().context("no list")?.iter().filter_map(|one| one["number"].as_u64()));
        let Some(next) = page["next"].as_str() else { return Ok(numbers) };
        after = format!("&after={next}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn submitted_ticket_survives_a_failover_once_and_continues_by_email() -> anyhow::Result<()> {
    let mut mail = MailSite::start().await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX, "quoting": "off" })).await?;
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, "form", &["conversations:write"]).await?;
    let bytes: Vec<u8> = (0..=255).cycle().take(1 << 20).collect();
    let mut body = ticket(json!({ "email": MIA, "name": "Mia" }));
    body["files"] = json!([{ "name": "scan.bin", "content": Base64::encode_string(&bytes) }]);
    let created = create(&mail, &key, "form-1", &body).await?;
    ensure!(created["number"] == 1 && created["subject"].is_null() && created["turn"] == "owed", "{created}");
    let refused = call_any(&mail.cluster, &mail.owner, "GET", "/v1/tickets?state=x", None).await?;
    ensure!(refused.status == 400 && json_of(&refused)?.to_string().contains("snoozed, bot or closed"));
    let session: SessionId = created["session"].as_str().context("no session")?.parse()?;
    mail.ann.wait("ann is assigned", |received| received.assignee(session)).await?;

    let leader = mail.cluster.leader_of(session).await?;
    mail.cluster.kill(leader);
    ensure!(create(&mail, &key, "form-1", &body).await? == created);
    let reused = create(&mail, &key, "form-1", &ticket(json!({ "email": "noa@example.org" }))).await?;
    ensure!(reused["type"] == "urn:everdesk:problem:key-reused", "{reused}");
    let path = format!("/v1/conversations/{session}/events");
    let events = mail.call_ok("GET", &path, None).await?;
    ensure!(events.to_string().matches("It arrived like this.").count() == 1, "{events}");
    let url = events["events"][0]["attachments"][0]["url"].as_str().with_context(|| format!("{events}"))?;
    ensure!(mail.call("", "GET", url, None).await?.body == bytes);

    call_ok(&mail.cluster, &key, "POST", &path, Some(json!({ "text": "We will replace it." }))).await?;
    let sent = wait::until("the reply is emailed", EMAIL_TIMEOUT, async || mail.server.accepted().pop()).await?;
    let reply = MessageParser::default().parse(&sent.text).context("not a valid email")?;
    ensure!(sent.to == [MIA] && reply.subject() == Some("Broken zipper"), "{:?}", reply.subject());
    ensure!(reply.body_text(0).is_some_and(|text| text.trim() == "We will replace it."));
    let id = reply.message_id().context("no Message-ID")?;
    let answer = format!("From: {MIA}\r\nTo: {MAILBOX}\r\nIn-Reply-To: <{id}>\r\n\r\nThank you\r\n");
    ensure!(json_of(&deliver(&mail, &bearer, &answer).await?)?["session"] == created["session"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn submitted_ticket_is_refused_if_no_reply_could_reach_its_customer() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--webhook-allow", "127.0.0.0/8"]).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let refuses = async |customer: Value, advice: &str| {
        let answer = call_any(&cluster, &owner, "POST", "/v1/tickets", Some(ticket(customer))).await?;
        ensure!(answer.status == 422 && answer.text().contains(advice), "{}", answer.text());
        anyhow::Ok(())
    };
    let set_mailbox = async |name: &str, fields: Value| {
        let body = json!({ "platform": "email", "fields": fields });
        call_ok(&cluster, &owner, "PUT", &format!("/v1/channel-accounts/{name}"), Some(body)).await
    };
    refuses(json!({ "email": MIA }), "add a mailbox").await?;
    set_mailbox("support", json!({ "address": MAILBOX })).await?;
    refuses(json!({ "email": MIA }), "set its smtp_server").await?;
    let server = SmtpServer::start().await?;
    set_mailbox("support", json!({ "smtp_server": server.address.to_string() })).await?;
    refuses(json!({ "user": "17", "name": "Mia" }), "send their email address").await?;
    refuses(json!({ "email": MAILBOX }), "one of your mailboxes").await?;
    let full = json!({ "value": "100" });
    admin_call(&cluster, "PUT", "/admin/v1/settings/disk_free_percent_min", &full).await?;
    let status_with_file = async |email: &str| {
        let mut body = ticket(json!({ "email": email }));
        body["files"] = json!([{ "name": "a.txt", "content": Base64::encode_string(b"a") }]);
        call_any(&cluster, &owner, "POST", "/v1/tickets", Some(body)).await.ok().map(|answer| answer.status)
    };
    // This address creates no ticket while the disk still counts as free.
    let is_full = async || status_with_file(MAILBOX).await.filter(|status| *status == 507);
    wait::until("the disk counts as full", DEFAULT_TIMEOUT, is_full).await?;
    ensure!(status_with_file(MIA).await == Some(507));
    set_mailbox("sales", json!({ "address": "sales@shop.example" })).await?;
    refuses(json!({ "email": MIA }), "must be one of sales, support").await?;
    ensure!(call_ok(&cluster, &owner, "GET", "/v1/customers", None).await?["customers"] == json!([]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deferred_ticket_is_followed_only_once_a_ping_names_it() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let (bob, token) = add_account(&mail.cluster, SITE, "bob", "agent").await?;
    let connect = async |defer_tickets: bool| {
        let mut socket = Socket::open(&mail.cluster.node(1).client).await?;
        let hello = json!({ "id": 1, "hello": { "token": token, "device": "d", "defer_tickets": defer_tickets } });
        let welcome = socket.ask(&hello, DEFAULT_TIMEOUT, &mut Vec::new()).await?;
        let heads = welcome["welcome"]["sessions"].as_array().context("no welcome")?;
        let sessions: Vec<Value> = heads.iter().map(|head| head["session"].clone()).collect();
        anyhow::Ok((socket, sessions))
    };
    // A chat can be transferred only to an agent who is online.
    let _online = connect(false).await?;
    let created = mail.call_ok("POST", "/v1/tickets", Some(ticket(json!({ "email": MIA })))).await?;
    let (new, visitor) = Person::visitor(&mail.cluster, 0).await?;
    visitor.client.send(new.session, "Hello".to_owned()).await?;
    let chat = json!(new.session);
    for session in [&created["session"], &chat] {
        let path = format!("/v1/conversations/{}/transfer", session.as_str().context("no session")?);
        let is_followed = async || {
            mail.call(&mail.owner, "POST", &path, Some(json!({ "agent": bob }))).await.ok()?;
            connect(false).await.ok()?.1.contains(session).then_some(())
        };
        wait::until("a socket without the option follows it", DEFAULT_TIMEOUT, is_followed).await?;
    }

    let own = format!("/v1/inbox?state=open&agent={bob}");
    let all = mail.call_ok("GET", &own, None).await?;
    let unread = all["lines"].as_array().context("no lines")?.iter().filter(|line| line["unread"] != 0).count();
    let counted = mail.call_ok("GET", &format!("{own}&limit=1&count_unread=true"), None).await?;
    ensure!(unread > 0 && counted["unread"] == unread && all["unread"].is_null(), "{counted}");

    let (mut socket, sessions) = connect(true).await?;
    ensure!(sessions == [chat], "{sessions:?}");
    let pong = socket.ask(&json!({ "id": 2, "ping": {} }), DEFAULT_TIMEOUT, &mut Vec::new()).await?;
    ensure!(pong["pong"]["heads"][1].is_null(), "{pong}");
    let ping = json!({ "id": 3, "ping": { "heads": [{ "session": created["session"], "seq": 1 }] } });
    socket.send(&ping).await?;
    let first_event = async || match socket.next(DEFAULT_TIMEOUT).await.ok()? {
        harness::socket::Incoming::Frame(frame) if frame["event"]["session"] == created["session"] => Some(frame),
        _ => None,
    };
    let frame = wait::until("an event of the ticket", DEFAULT_TIMEOUT, first_event).await?;
    ensure!(frame["event"]["seq"] == 2, "{frame}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn submitted_tickets_are_listed_by_user_state_and_time() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    // Nobody has this skill, so no assignment changes the order.
    mail.call_ok("PUT", "/v1/rules", Some(json!({ "routes": [{ "skills": ["welding"] }] }))).await?;
    let user = json!({ "user": "17" });
    let other = json!({ "user": "170", "email": "noa@example.org" });
    let mut created = Vec::new();
    for customer in [json!({ "user": "17", "email": MIA }), user.clone(), other, user] {
        created.push(mail.call_ok("POST", "/v1/tickets", Some(ticket(customer))).await?);
    }
    let found = mail.call_ok("GET", "/v1/customers?user=17", None).await?["customers"].take();
    ensure!(found[0]["session"] == created[0]["customer"] && found[1].is_null(), "{found} {created:?}");
    let session = created[0]["session"].as_str().context("no session")?;
    mail.call_ok("POST", &format!("/v1/conversations/{session}/close"), Some(json!({}))).await?;
    let closed = mail.call_ok("GET", "/v1/tickets?state=closed", None).await?["tickets"][0].take();
    ensure!(closed["state"] == "closed" && closed["subject"] == "Broken zipper", "{closed}");
    ensure!(closed["trust"] == "unverified", "{closed}");
    for (filter, expected) in [
        ("", &[1, 4, 3, 2][..]),
        ("&user=17", &[1, 4, 2]),
        ("&user=1", &[]),
        ("&state=waiting&channel=email", &[4, 3, 2]),
        (&format!("&customer={session}&state=waiting&channel=email"), &[4, 2]),
        (&format!("&from={}", closed["at_ms"]), &[1]),
        (&format!("&user=17&to={}", closed["at_ms"]), &[4, 2]),
    ] {
        let listed = numbers(&mail, filter).await?;
        ensure!(listed == expected, "{filter}: {listed:?}");
    }
    mail.call_ok("DELETE", &format!("/v1/customers/{session}"), None).await?;
    ensure!(mail.call_ok("GET", "/v1/customers?user=17", None).await?["customers"] == json!([]));
    let listed = mail.call_ok("GET", "/v1/tickets", None).await?.to_string();
    ensure!(listed.matches("Broken zipper").count() == 1, "{listed}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn submitted_ticket_stays_with_its_user_whose_address_is_shared_or_changes() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    for user in ["17", "18"] {
        mail.call_ok("POST", "/v1/tickets", Some(ticket(json!({ "user": user, "email": MIA })))).await?;
    }
    ensure!(numbers(&mail, "&user=18").await? == [2]);
    let moved = ticket(json!({ "user": "17", "email": "mia@new.example" }));
    let moved = mail.call_ok("POST", "/v1/tickets", Some(moved)).await?;
    ensure!(mail.call_ok("GET", "/v1/customers?user=17", None).await?["customers"][0]["email"] == MIA);
    mail.call_ok("POST", "/v1/customers", Some(json!({ "user": "17", "email": "mia@new.example" }))).await?;
    let mut own = numbers(&mail, "&user=17").await?;
    own.sort_unstable();
    ensure!(own == [1, 3], "{own:?}");
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, "form", &["conversations:write"]).await?;
    // Replies follow the user, and the other user's ticket keeps the shared address.
    for (number, address) in [(1, "mia@new.example"), (2, MIA)] {
        let found = mail.call_ok("GET", &format!("/v1/tickets?number={number}"), None).await?;
        let path = format!("/v1/conversations/{}", found["tickets"][0]["session"].as_str().context("no session")?);
        wait::until("the ticket has its user's address", DEFAULT_TIMEOUT, async || {
            (mail.call_ok("GET", &path, None).await.ok()?["link"]["address"] == address).then_some(())
        })
        .await?;
        let reply = json!({ "text": "We will replace it." });
        call_ok(&mail.cluster, &key, "POST", &format!("{path}/events"), Some(reply)).await?;
        let sent = async || mail.server.accepted().get(number - 1).cloned();
        ensure!(wait::until("the reply is emailed", EMAIL_TIMEOUT, sent).await?.to == [address]);
    }

    let customer = moved["customer"].as_str().context("no customer")?;
    mail.call_ok("DELETE", &format!("/v1/customers/{customer}"), None).await?;
    let listed = mail.call_ok("GET", "/v1/tickets", None).await?.to_string();
    ensure!(listed.matches("Broken zipper").count() == 1, "{listed}");
    Ok(())
}
