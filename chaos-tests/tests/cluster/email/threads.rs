//! Tests the routes of email threads: headers, HTML, search, the Filtered list, erasure and ratings.

use super::replies::deliver;
use super::*;
use crate::data::restores::{backup_dir, restore, wait_for_list};
use crate::email::inbound_mail::{ACCOUNT, MAILBOX, add_mailbox};

fn email(id: u32, headers: &str, body: &str) -> String {
    let usual = format!("From: mia@example.org\r\nTo: {MAILBOX}\r\nMessage-ID: <{id}@example.org>");
    format!("{usual}\r\nSubject: Order 992{id}\r\n{headers}\r\n{body}\r\n")
}

fn text(value: &Value) -> anyhow::Result<&str> {
    value.as_str().with_context(|| format!("{value} is not a string"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn thread_is_shown_searched_released_and_erased_with_its_sender() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let receive = async |email: String| -> anyhow::Result<Value> { json_of(&deliver(&mail, &bearer, &email).await?) };
    let html = "<p onclick=evil()><b>Hello</b></p><script>evil()</script><img src=https://evil.example/a>";
    let first = receive(email(1, "Cc: noa@example.org\r\nContent-Type: text/html\r\n", html)).await?;
    let session = text(&first["session"])?;
    let emails = mail.call_ok("GET", &format!("/v1/conversations/{session}/emails"), None).await?;
    ensure!(
        emails["emails"][0]["subject"] == "Order 9921" && emails["thread"]["cc"][0] == "noa@example.org",
        "{emails}"
    );
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, "writer", &["conversations:write"]).await?;
    for field in ["to", "cc", "bcc"] {
        let body = json!({ "text": "Hello", field: ["other@example.org"] });
        let sent = mail.call(&key, "POST", &format!("/v1/conversations/{session}/emails"), Some(body)).await?;
        ensure!(sent.status == 403, "{field}: {}", sent.text());
    }
    let url = text(&emails["emails"][0]["html_url"])?;
    let page = mail.call("", "GET", url, None).await?;
    ensure!(page.text().contains("<b>Hello</b>") && !page.text().contains("evil"), "{}", page.text());
    ensure!(page.head.contains("sandbox") && !page.head.contains("allow-scripts"), "{}", page.head);
    ensure!(mail.call("", "GET", &format!("{url}0"), None).await?.status == 401);
    for word in ["9921", "noa%40example.org"] {
        let is_found = async || {
            let found = mail.call_ok("GET", &format!("/v1/search?q={word}"), None).await.ok()?;
            found.to_string().contains(session).then_some(())
        };
        wait::until("the search finds the headers", DEFAULT_TIMEOUT, is_found).await?;
    }

    let bulk = "Precedence: bulk\r\n";
    for id in [2, 3] {
        ensure!(receive(email(id, bulk, "News")).await?["ignored"].is_string());
    }
    let list = mail.call_ok("GET", "/v1/filtered-emails", None).await?;
    ensure!(list["emails"][1]["code"] == "automatic" && list["emails"][1]["preview"] == "News", "{list}");
    let path = format!("/v1/filtered-emails/{}/release", text(&list["emails"][1]["session"])?);
    let released = mail.call_ok("POST", &path, Some(json!({ "always_allow": true }))).await?;
    let released = format!("/v1/conversations/{}", text(&released["session"])?);
    ensure!(mail.call_ok("GET", &format!("{released}/events"), None).await?.to_string().contains("News"));
    ensure!(receive(email(4, bulk, "News")).await?["session"].is_string());
    ensure!(mail.call(&mail.owner, "DELETE", &format!("{released}/always-allow"), None).await?.status == 204);
    ensure!(receive(email(5, bulk, "News")).await?["ignored"].is_string());

    let body = json!({ "to": "mia@example.org", "subject": "Your refund" });
    let started = mail.call_ok("POST", "/v1/mailboxes/support/sessions", Some(body)).await?;
    let started =
        mail.call_ok("GET", &format!("/v1/conversations/{}/emails", text(&started["session"])?), None).await?;
    ensure!(started["thread"]["parent"] == emails["thread"]["parent"], "{started}");
    let sender =
        mail.call_ok("GET", &format!("/v1/conversations/{}", text(&started["thread"]["parent"])?), None).await?;
    let copied = receive(email(6, "Cc: mia@example.org\r\n", "Hello").replacen("mia@", "noa@", 1)).await?;
    let copied = format!("/v1/conversations/{}/emails", text(&copied["session"])?);
    ensure!(mail.call_ok("GET", &copied, None).await?["thread"]["cc"] == json!(["mia@example.org"]));
    mail.call_ok("DELETE", &format!("/v1/visitors/{}", text(&sender["visitor"])?), None).await?;
    ensure!(mail.call_ok("GET", &copied, None).await?["thread"]["cc"] == json!([]));
    ensure!(mail.call_ok("GET", "/v1/filtered-emails", None).await?["emails"] == json!([]));
    ensure!(mail.call("", "GET", url, None).await?.status == 401);

    ensure!((400..500).contains(&deliver(&mail, &bearer, "not an email").await?.status));
    let list = mail.call_ok("GET", "/v1/filtered-emails", None).await?;
    ensure!(list["emails"][0]["code"] == "no_sender", "{list}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn erased_person_who_never_wrote_is_removed_from_cc_in_other_threads() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let copied = email(1, "Cc: noa@example.org, eve@example.org\r\n", "Hello");
    let received = json_of(&deliver(&mail, &bearer, &copied).await?)?;
    let path = format!("/v1/conversations/{}/emails", text(&received["session"])?);
    for (address, route, id, left) in [
        ("noa@example.org", "customers", "session", json!(["eve@example.org"])),
        ("eve@example.org", "visitors", "visitor", json!([])),
    ] {
        let added = mail.call_ok("POST", "/v1/customers", Some(json!({ "email": address }))).await?;
        mail.call_ok("DELETE", &format!("/v1/{route}/{}", text(&added[id])?), None).await?;
        ensure!(mail.call_ok("GET", &path, None).await?["thread"]["cc"] == left, "{route}");
    }
    // A new forward to the person does not put them back into this thread.
    let body = json!({ "to": "noa@example.org", "subject": "Fwd: Order", "forward_of": received["session"] });
    mail.call_ok("POST", "/v1/mailboxes/support/sessions", Some(body)).await?;
    ensure!(mail.call_ok("GET", &path, None).await?["thread"]["cc"] == json!([]));
    erased_thread_takes_no_old_reply_after_a_restore(mail, &bearer).await
}

async fn erased_thread_takes_no_old_reply_after_a_restore(mut mail: MailSite, bearer: &str) -> anyhow::Result<()> {
    filtered_email_is_erased_through_its_session(&mail, bearer).await?;
    mail.cluster.command(&["backup", "create", &backup_dir(&mail.cluster)], "").await?;
    let received = json_of(&deliver(&mail, bearer, &email(2, "Cc: zoe@example.org\r\n", "Hello")).await?)?;
    let reply = |id: u32, to: u32| {
        let headers = format!("Date: Mon, 2 Jan 2023 09:00:00 +0000\r\nReferences: <{to}@example.org>\r\n");
        email(id, &headers, "Hello").replacen("mia@", "zoe@", 1)
    };
    for raw in [reply(3, 2), reply(4, 3)] {
        ensure!(json_of(&deliver(&mail, bearer, &raw).await?)?["session"] == received["session"]);
    }
    let emails =
        mail.call_ok("GET", &format!("/v1/conversations/{}/emails", text(&received["session"])?), None).await?;
    mail.call_ok("DELETE", &format!("/v1/customers/{}", text(&emails["thread"]["parent"])?), None).await?;
    wait_for_list(&mail.cluster, &mail.owner).await?;
    mail.cluster = restore(&mail.cluster, &["--keep-credentials"]).await?.0;
    // The first refers to no email that the restored cluster knows. The second was never stored.
    for (raw, field) in [(reply(4, 3), "ignored"), (reply(5, 2), "session")] {
        let post =
            async || json_of(&deliver(&mail, bearer, &raw).await.ok().filter(|answer| answer.status < 300)?).ok();
        let result = wait::until("the mailbox accepts the email", DEFAULT_TIMEOUT, post).await?;
        ensure!(result[field].is_string(), "{field}: {result}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unanswered_spam_and_erased_threads_get_no_rating_request() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    mail.call_ok("PUT", ACCOUNT, Some(json!({ "rating_text": "Happy?" }))).await?;
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, "writer", &["conversations:write"]).await?;
    let open = async |id: u32| -> anyhow::Result<String> {
        let received = json_of(&deliver(&mail, &bearer, &email(id, "", "Hello")).await?)?;
        Ok(format!("/v1/conversations/{}", text(&received["session"])?))
    };
    let (resolved, spam, erased) = (open(1).await?, open(2).await?, open(3).await?);
    for (path, body) in [(&resolved, json!({})), (&erased, json!({ "reason": "erasure" }))] {
        call_ok(&mail.cluster, &key, "POST", &format!("{path}/close"), Some(body)).await?;
    }
    mail.call_ok("PUT", &format!("{spam}/ticket"), Some(json!({ "spam": true }))).await?;
    let queued =
        async |path: &str| Some(mail.call_ok("GET", path, None).await.ok()?["link"]["queued"].as_array()?.len());
    for path in [spam.as_str(), erased.as_str(), resolved.as_str()] {
        wait::until("the request is skipped", DEFAULT_TIMEOUT, async || (queued(path).await? == 0).then_some(()))
            .await?;
    }
    ensure!(mail.server.received().is_empty());
    Ok(())
}

async fn filtered_email_is_erased_through_its_session(mail: &MailSite, bearer: &str) -> anyhow::Result<()> {
    deliver(mail, bearer, &email(9, "Precedence: bulk\r\n", "News").replacen("mia@", "kim@", 1)).await?;
    let list = mail.call_ok("GET", "/v1/filtered-emails", None).await?;
    ensure!(list["emails"][0]["author"] == "kim@example.org", "{list}");
    mail.call_ok("DELETE", &format!("/v1/customers/{}", text(&list["emails"][0]["session"])?), None).await?;
    let list = mail.call_ok("GET", "/v1/filtered-emails", None).await?;
    ensure!(!list.to_string().contains("kim@"), "{list}");
    Ok(())
}
