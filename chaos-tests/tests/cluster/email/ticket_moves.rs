//! Tests the routes that merge conversations and change a thread's customer. `extensions/channels` tests their rules.

use super::replies::deliver;
use super::*;
use crate::email::inbound_mail::{MAILBOX, add_mailbox};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn supervisor_changes_the_customer_of_a_thread_and_merges_another_into_it() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let (_, token) = add_account(&mail.cluster, SITE, "bob", "supervisor").await?;
    let receive = async |headers: &str| {
        let raw = format!("To: {MAILBOX}\r\nSubject: Door\r\n{headers}\r\n\r\nIt is broken\r\n");
        anyhow::Ok(json_of(&deliver(&mail, &bearer, &raw).await?)?["session"].take())
    };
    let post = async |session: &Value, action: &str, body: Value| {
        let path = format!("/v1/conversations/{}/ticket/{action}", session.as_str().context("no session")?);
        mail.call(&token, "POST", &path, Some(body)).await
    };
    let forwarded = receive("From: boss@example.org\r\nMessage-ID: <1@example.org>").await?;
    let direct = receive("From: mia@example.org\r\nMessage-ID: <2@example.org>").await?;

    ensure!(post(&forwarded, "customer", json!({ "address": MAILBOX })).await?.status == 422);
    let changed = json_of(&post(&forwarded, "customer", json!({ "address": " Mia@Example.org" })).await?)?;
    let path = format!("/v1/tickets?sessions={}", direct.as_str().context("no session")?);
    ensure!(changed["customer"] == mail.call_ok("GET", &path, None).await?["tickets"][0]["customer"], "{changed}");
    ensure!(changed["turn"] == "owed", "{changed}");

    for _ in 0..2 {
        let merged = json_of(&post(&direct, "merge", json!({ "into": forwarded })).await?)?;
        ensure!(merged["merged"] == true && merged["ticket"]["merge_sources"] == json!([direct]), "{merged}");
    }
    ensure!(post(&forwarded, "merge", json!({ "into": direct })).await?.status == 422);
    ensure!(mail.call_ok("GET", &path, None).await?["tickets"][0]["merge_target"] == forwarded);
    ensure!(receive("From: mia@example.org\r\nIn-Reply-To: <2@example.org>").await? == forwarded);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tickets_undo_a_merge_of_their_customers_and_an_erased_one_is_not_merged() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let receive = async |from: &str| {
        let raw = format!("From: {from}\r\nTo: {MAILBOX}\r\nSubject: Door\r\n\r\nHello\r\n");
        let stored = json_of(&deliver(&mail, &bearer, &raw).await?)?;
        anyhow::Ok(stored["session"].as_str().context("no session")?.to_owned())
    };
    let get = async |path: String| mail.call_ok("GET", &path, None).await;
    let ticket =
        async |session: &str| anyhow::Ok(get(format!("/v1/tickets?sessions={session}")).await?["tickets"][0].take());
    let mia = receive("mia@example.org").await?;
    let noa = receive("noa@example.org").await?;
    mail.call_ok("POST", &format!("/v1/customers/{mia}/merge"), Some(json!({ "into": noa }))).await?;
    ensure!(ticket(&mia).await?["customer"] == ticket(&noa).await?["customer"]);
    mail.call_ok("DELETE", &format!("/v1/customers/{mia}/parent"), None).await?;
    ensure!(ticket(&mia).await?["customer"] != ticket(&noa).await?["customer"]);

    mail.call_ok("DELETE", &format!("/v1/customers/{noa}"), None).await?;
    let is_erased = async || get(format!("/v1/conversations/{noa}")).await.ok()?["erased"].as_u64().filter(|n| *n > 0);
    wait::until("the ticket is erased", DEFAULT_TIMEOUT, is_erased).await?;
    for (source, into) in [(&mia, &noa), (&noa, &mia)] {
        let path = format!("/v1/conversations/{source}/ticket/merge");
        let refused = mail.call(&mail.owner, "POST", &path, Some(json!({ "into": into }))).await?;
        ensure!(refused.status == 422 && refused.text().contains("erased"), "{}", refused.text());
    }
    ensure!(!ticket(&mia).await?["linked"].to_string().contains(&noa));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn colleague_takes_over_a_merged_ticket_and_answers_each_customer_under_their_subject() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    // Nobody has this skill, so every ticket stays in the queue.
    mail.call_ok("PUT", "/v1/rules", Some(json!({ "routes": [{ "skills": ["welding"] }] }))).await?;
    let (_, amy) = add_account(&mail.cluster, SITE, "amy", "agent").await?;
    let (bob_id, bob) = add_account(&mail.cluster, SITE, "bob", "agent").await?;
    let writer = create_key(&mail.cluster.node(1).client, &mail.owner, "writer", &["conversations:write"]).await?;
    let receive = async |from: &str, subject: &str| {
        let raw = format!("From: {from}\r\nTo: {MAILBOX}\r\nSubject: {subject}\r\n\r\nHello\r\n");
        let stored = json_of(&deliver(&mail, &bearer, &raw).await?)?;
        anyhow::Ok(stored["session"].as_str().context("no session")?.to_owned())
    };
    let post = async |token: &str, session: &str, action: &str, body: Value| {
        mail.call(token, "POST", &format!("/v1/conversations/{session}/{action}"), Some(body)).await
    };
    let target = receive("mia@example.org", "Overdue invoice").await?;
    let source = receive("noa@example.org", "Door").await?;
    let merged = json_of(&post(&writer, &source, "ticket/merge", json!({ "into": target })).await?)?;
    ensure!(merged["merged"] == true && !merged.to_string().contains("example.org"), "{merged}");
    ensure!(post(&writer, &target, "ticket/customer", json!({ "address": "spy@example.org" })).await?.status == 403);

    json_of(&post(&amy, &target, "emails", json!({ "text": "Paid" })).await?)?;
    ensure!(json_of(&post(&bob, &target, "transfer", json!({ "agent": bob_id })).await?)?["agent"] == json!(bob_id));
    json_of(&post(&bob, &target, "emails", json!({ "text": "Fixed", "to": ["noa@example.org"], "cc": [] })).await?)?;
    let emails = mail.call_ok("GET", &format!("/v1/conversations/{target}/emails"), None).await?;
    ensure!(emails["emails"][2]["subject"] == "Door", "{emails}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn erasing_a_merged_customer_erases_their_later_emails_in_the_target() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let receive = async |headers: &str, text: &str| {
        let raw = format!("To: {MAILBOX}\r\nSubject: Door\r\n{headers}\r\n\r\n{text}\r\n");
        let stored = json_of(&deliver(&mail, &bearer, &raw).await?)?;
        anyhow::Ok(stored["session"].as_str().context("no session")?.to_owned())
    };
    let get = async |path: String| mail.call_ok("GET", &path, None).await;
    let target = receive("From: mia@example.org\r\nMessage-ID: <1@example.org>", "My door").await?;
    let source = receive("From: noa@example.org\r\nMessage-ID: <2@example.org>", "Her door").await?;
    mail.call_ok("POST", &format!("/v1/conversations/{source}/ticket/merge"), Some(json!({ "into": target }))).await?;
    ensure!(
        receive("From: Zelda Noa <noa@example.org>\r\nIn-Reply-To: <2@example.org>", "Zebra Road").await? == target
    );
    ensure!(get(format!("/v1/customers/{target}/erasure")).await?["merged_from_others"] == 1);
    let is_found =
        async |word: &str| Some(get(format!("/v1/search?q={word}")).await.ok()?.to_string().contains(&target));
    wait::until("search finds the email", DEFAULT_TIMEOUT, async || is_found("zelda").await?.then_some(())).await?;

    mail.call_ok("DELETE", &format!("/v1/customers/{source}"), None).await?;
    let is_erased = async || (!is_found("zelda").await? && !is_found("zebra").await?).then_some(());
    wait::until("search has lost the email", DEFAULT_TIMEOUT, is_erased).await?;
    let left = get(format!("/v1/customers/{target}/export?notes=true&third_parties=true")).await?.to_string();
    ensure!(left.contains("My door") && !left.contains("Zebra") && !left.contains("noa@"), "{left}");
    ensure!(get(format!("/v1/conversations/{target}/emails")).await?["emails"].as_array().map(Vec::len) == Some(1));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn teammate_and_stranger_join_a_thread_and_the_strangers_email_is_moved_out() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let (ben, _) = add_account(&mail.cluster, SITE, "ben", "agent").await?;
    mail.call_ok("PUT", &format!("/v1/agents/{ben}/email"), Some(json!({ "email": "ben@shop.example" }))).await?;
    let receive = async |headers: &str, body: &str| {
        json_of(&deliver(&mail, &bearer, &format!("Subject: Door\r\n{headers}\r\n\r\n{body}\r\n")).await?)
    };
    let get = async |path: String| mail.call_ok("GET", &path, None).await;
    let first =
        receive(&format!("From: mia@example.org\r\nTo: {MAILBOX}\r\nMessage-ID: <1@example.org>"), "Hi").await?;
    let session = first["session"].as_str().context("no session")?;
    let turn = async || anyhow::Ok(get(format!("/v1/tickets?sessions={session}")).await?["tickets"][0]["turn"].take());
    let cited = format!("Cc: {MAILBOX}\r\nIn-Reply-To: <1@example.org>");
    receive(&format!("From: ben@shop.example\r\nTo: mia@example.org\r\n{cited}"), "Fixed").await?;
    ensure!(turn().await? == "theirs");

    let mixed = "Message-ID: <3@example.org>\r\nContent-Type: multipart/mixed; boundary=b";
    let body = "--b\r\n\r\nZebra lamp\r\n--b\r\nContent-Disposition: attachment; filename=a.txt\r\n\r\n42\r\n--b--";
    let stranger = receive(&format!("From: eve@other.example\r\n{cited}\r\n{mixed}"), body).await?;
    let emails = get(format!("/v1/conversations/{session}/emails")).await?;
    ensure!(emails["emails"][2]["is_new_author"] == true && turn().await? == "owed", "{emails}");
    ensure!(emails["emails"][1]["is_from_teammate"] == true && emails["emails"][1]["is_new_author"] == false);
    let is_found =
        async |session: &str| Some(get("/v1/search?q=zebra".into()).await.ok()?.to_string().contains(session));
    wait::until("search finds the email", DEFAULT_TIMEOUT, async || is_found(session).await?.then_some(())).await?;

    let path = format!("/v1/conversations/{session}/emails/{}/move", stranger["seq"]);
    let moved = mail.call_ok("POST", &path, None).await?;
    ensure!(moved["number"].is_u64() && mail.call_ok("POST", &path, None).await? == moved, "{moved}");
    let new = moved["session"].as_str().context("no session")?;
    let events = get(format!("/v1/conversations/{new}/events")).await?.to_string();
    ensure!(events.contains("Zebra lamp") && events.contains("a.txt") && turn().await? == "theirs", "{events}");
    let has_moved = async || (is_found(new).await? && !is_found(session).await?).then_some(());
    wait::until("search follows the move", DEFAULT_TIMEOUT, has_moved).await?;
    let left = get(format!("/v1/customers/{session}/export?notes=true&third_parties=true")).await?.to_string();
    ensure!(!left.contains("Zebra") && !left.contains("eve@"), "{left}");
    let emails = get(format!("/v1/conversations/{session}/emails")).await?;
    ensure!(emails["thread"]["moved"][0]["session"] == new, "{emails}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn email_to_two_mailboxes_has_a_ticket_in_each_that_it_reaches() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let billing = json!({ "platform": "email", "fields": { "address": "billing@shop.example" } });
    mail.call_ok("PUT", "/v1/channel-accounts/billing", Some(billing)).await?;
    let receive = async |id: u32, delivery: &str| {
        let to = format!("To: {MAILBOX}\r\nCc: billing@shop.example\r\n{delivery}");
        let raw = format!("From: mia@example.org\r\n{to}Message-ID: <{id}@example.org>\r\n\r\nHello\r\n");
        json_of(&deliver(&mail, &bearer, &raw).await?)
    };
    let to_support = format!("Delivered-To: {MAILBOX}\r\n");
    let to_billing = "Delivered-To: billing@shop.example\r\n";
    ensure!(receive(1, "").await?["dup"] == false);
    let in_support = receive(1, &to_support).await?;
    let in_billing = receive(1, to_billing).await?;
    ensure!(in_support["dup"] == true && in_billing["dup"] == true, "{in_support} {in_billing}");
    ensure!(in_support["session"] != in_billing["session"]);
    ensure!(receive(2, &to_support).await?["dup"] == false);
    ensure!(receive(2, to_billing).await?["dup"] == false);
    Ok(())
}
