//! Tests the routes for ticket ownership, audiences and side conversations. `chaos-tests/week` tests their rules.

use super::replies::deliver;
use super::*;
use crate::email::inbound_mail::{MAILBOX, add_mailbox};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offline_agent_answers_forwards_and_hands_back_a_queued_ticket() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let (bob, token) = add_account(&mail.cluster, SITE, "bob", "agent").await?;
    let as_bob =
        async |method: &str, path: &str, body: Value| call_ok(&mail.cluster, &token, method, path, Some(body)).await;
    let switch = Some(json!({ "ticket_ownership": false }));
    let refused = call_any(&mail.cluster, &mail.owner, "PUT", "/v1/rules", switch).await?;
    ensure!(refused.status == 400 && refused.text().contains("always keep their tickets"), "{}", refused.text());
    // Nobody has this skill, so every ticket stays in the queue.
    let rules = mail.call_ok("PUT", "/v1/rules", Some(json!({ "routes": [{ "skills": ["welding"] }] }))).await?;
    ensure!(rules.get("ticket_ownership").is_none() && rules["ticket_limits"]["capacity"] == 5, "{rules}");
    let seat = mail.call_ok("PUT", "/v1/seats/bob", Some(json!({ "skills": ["doors"] }))).await?;
    let desk = mail.call_ok("GET", "/v1/desk", None).await?;
    let seats = desk["seats"].as_array().context("no seats")?;
    ensure!(seat["capacity"] == 6 && desk["default_capacity"] == 6, "{seat} {desk}");
    ensure!(seats.iter().all(|seat| seat["capacity"] == 6), "{desk}");
    let receive = async |headers: &str, text: &str| {
        json_of(
            &deliver(&mail, &bearer, &format!("To: {MAILBOX}\r\nSubject: Door\r\n{headers}\r\n\r\n{text}\r\n")).await?,
        )
    };
    let first =
        receive("From: mia@example.org\r\nCc: noa@example.org\r\nMessage-ID: <1@example.org>", "My door").await?;
    let second = receive("From: noa@example.org\r\nIn-Reply-To: <1@example.org>", "My trade price?").await?;
    let session = first["session"].as_str().context("no session")?;
    let path = format!("/v1/conversations/{session}");
    let ticket = async || {
        anyhow::Ok(mail.call_ok("GET", &format!("/v1/tickets?sessions={session}"), None).await?["tickets"][0].take())
    };

    as_bob("POST", &format!("{path}/emails"), json!({ "text": "Half price", "reply_to": second["seq"] })).await?;
    ensure!(mail.call_ok("GET", &path, None).await?["agent"] == json!(bob));
    ensure!(ticket().await?["turn"] == "owed");
    mail.call_ok("PUT", "/v1/macros/thanks", Some(json!({ "actions": [{ "say": "Thank you" }] }))).await?;
    as_bob("POST", &format!("{path}/emails/macros/thanks"), json!({ "to": ["mia@example.org"] })).await?;
    ensure!(ticket().await?["turn"] == "theirs");
    let emails = mail.call_ok("GET", &format!("{path}/emails"), None).await?;
    for (at, to) in [(1, "noa@example.org"), (2, "noa@example.org"), (3, "mia@example.org")] {
        let expected = json!({ "to": [to], "cc": [], "subject": "Door", "new": [], "offered": [] });
        ensure!(emails["emails"][at]["reply"] == expected, "{emails}");
    }

    let forward = json!({ "to": "carrier@example.org", "subject": "Fwd: Door", "forward_of": session });
    let side = as_bob("POST", "/v1/mailboxes/support/sessions", forward).await?["session"].take();
    let side_path = format!("/v1/conversations/{}", side.as_str().context("no session")?);
    as_bob("POST", &format!("{side_path}/events"), json!({ "reopen": { "conversation": 0 } })).await?;
    as_bob("POST", &format!("{side_path}/emails"), json!({ "text": "Where is it?" })).await?;
    wait::until("the forward is linked", DEFAULT_TIMEOUT, async || {
        (ticket().await.ok()?["linked"][0] == side).then_some(())
    })
    .await?;

    // The carrier is not the customer.
    mail.call_ok("PUT", &format!("/v1/customers/{session}"), Some(json!({ "phone": "+12025550147" }))).await?;
    let actions = json!({ "actions": [{ "note": "Call {{visitor.phone|nobody}}" }] });
    mail.call_ok("PUT", "/v1/macros/call", Some(actions)).await?;
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, "writer", &["conversations:write"]).await?;
    call_ok(&mail.cluster, &key, "POST", &format!("{side_path}/macros/call"), Some(json!({}))).await?;
    ensure!(mail.call_ok("GET", &format!("{side_path}/events"), None).await?.to_string().contains("Call nobody"));
    mail.call_ok("PUT", &format!("{side_path}/block"), Some(json!({}))).await?;

    as_bob("PUT", "/v1/me/seat", json!({ "state": "away", "out_of_office": true })).await?;
    let is_queued = async || (mail.call_ok("GET", &path, None).await.ok()?["state"] == "waiting").then_some(());
    wait::until("the ticket is queued", DEFAULT_TIMEOUT, is_queued).await?;
    let transfer =
        async || mail.call(&mail.owner, "POST", &format!("{path}/transfer"), Some(json!({ "agent": bob }))).await;
    ensure!(transfer().await?.status != 200);
    as_bob("PUT", "/v1/me/seat", json!({ "state": "away", "out_of_office": false })).await?;
    ensure!(transfer().await?.status == 200);
    // A supervisor does the same for an agent who cannot.
    let out_of_office = format!("/v1/seats/{bob}/out-of-office");
    ensure!(mail.call(&mail.owner, "PUT", &out_of_office, None).await?.status == 204);
    let is_requeued = async || (mail.call_ok("GET", &path, None).await.ok()?["state"] == "waiting").then_some(());
    wait::until("the ticket is queued again", DEFAULT_TIMEOUT, is_requeued).await?;
    ensure!(mail.call(&mail.owner, "DELETE", &out_of_office, None).await?.status == 204);
    ensure!(transfer().await?.status == 200);
    // Cy has signed in, but has never connected, so the desk has no seat for her.
    let (cy, _) = add_account(&mail.cluster, SITE, "cy", "agent").await?;
    let handed_over = wait::until("Bob hands the ticket over", DEFAULT_TIMEOUT, async || {
        as_bob("POST", &format!("{path}/transfer"), json!({ "agent": cy })).await.ok()
    })
    .await?;
    ensure!(handed_over["agent"] == json!(cy), "{handed_over}");
    let customer = mail.call_ok("GET", &format!("/v1/customers/{session}"), None).await?;
    for path in [path.clone(), format!("/v1/conversations/{}", customer["session"].as_str().context("no customer")?)] {
        ensure!(mail.call_ok("GET", &path, None).await?["blocked_until_ms"].is_null(), "the customer is blocked");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sender_test_proposes_the_server_that_then_verifies_emails() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let fields = json!({ "address": MAILBOX });
    let bearer = add_mailbox(&mail.cluster, &mail.owner, fields).await?;
    let account = "/v1/channel-accounts/support";
    let receive = async |subject: &str, result: &str| {
        let results = format!("Authentication-Results: mx.shop.example; dmarc={result} header.from=example.org");
        let email = format!("{results}\r\nFrom: mia@example.org\r\nTo: {MAILBOX}\r\nSubject: {subject}\r\n\r\nHi\r\n");
        json_of(&deliver(&mail, &bearer, &email).await?)
    };
    let body = json!({ "public_url": "https://chat.shop.example", "test_sender": true });
    let started = mail.call_ok("POST", &format!("{account}/test"), Some(body)).await?;
    let outside = receive(started["sender_test"]["subject"].as_str().context("no subject")?, "pass").await?;
    ensure!(outside["session"].is_null(), "{outside}");
    let tested = mail.call_ok("GET", "/v1/channel-accounts", None).await?["accounts"][0].take();
    ensure!(tested["fields"]["trusted_authserv"].is_null(), "{tested}");
    let confirmed = json!({ "fields": { "trusted_authserv": tested["sender_test"]["authserv"] } });
    mail.call_ok("PUT", account, Some(confirmed)).await?;
    for (result, expected) in [("pass", "passed"), ("none", "unknown"), ("fail", "failed")] {
        let stored = receive(result, result).await?;
        let path = format!("/v1/conversations/{}/emails", stored["session"].as_str().context("no session")?);
        let listed = mail.call_ok("GET", &path, None).await?;
        ensure!(listed["emails"][0]["verification"] == expected && listed["thread"]["quoting"] == true, "{listed}");
    }
    Ok(())
}
