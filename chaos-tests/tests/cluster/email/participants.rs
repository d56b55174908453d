//! Tests the wiring of an erasure that reaches beyond a visitor: its scope, other customers' tickets, and many tickets.

use super::replies::deliver;
use super::*;
use crate::data::restores::{backup_dir, restore, wait_for_list};
use crate::email::inbound_mail::{MAILBOX, add_mailbox};

/// Returns the session of the email's ticket.
async fn receive(mail: &MailSite, bearer: &str, headers: &str, text: &str) -> anyhow::Result<String> {
    let raw = format!("To: {MAILBOX}\r\nSubject: Door\r\n{headers}\r\n\r\n{text}\r\n");
    let received = json_of(&deliver(mail, bearer, &raw).await?)?;
    Ok(received["session"].as_str().with_context(|| received.to_string())?.to_owned())
}

async fn read(mail: &MailSite, path: &str) -> anyhow::Result<Value> {
    mail.call_ok("GET", path, None).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn emails_in_another_ticket_are_exported_and_erased_also_after_a_restore() -> anyhow::Result<()> {
    let mut mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let added = mail.call_ok("POST", "/v1/customers", Some(json!({ "email": "mia@example.org" }))).await?;
    let own = receive(&mail, &bearer, "From: mia@example.org\r\nMessage-ID: <1@example.org>", "My door").await?;
    let copied = "From: noa@example.org\r\nCc: Quill <mia@example.org>\r\nMessage-ID: <2@example.org>";
    let other = receive(&mail, &bearer, copied, "Oak").await?;
    let alone = "From: noa@example.org\r\nMessage-ID: <4@example.org>\r\nIn-Reply-To: <2@example.org>";
    ensure!(receive(&mail, &bearer, alone, "Walnut").await? == other);
    let answer = "From: mia@example.org\r\nMessage-ID: <3@example.org>\r\nIn-Reply-To: <2@example.org>";
    ensure!(receive(&mail, &bearer, answer, "Zebra Road").await? == other);
    let customer = format!("/v1/customers/{}", added["session"].as_str().context("no session")?);
    wait::until("the preview lists both tickets", DEFAULT_TIMEOUT, async || {
        let preview = read(&mail, &format!("{customer}/erasure")).await.ok()?;
        (preview["other_threads"] == json!([other]) && preview["sessions"].to_string().contains(&own)).then_some(())
    })
    .await?;
    let timeline = read(&mail, &format!("{customer}/timeline")).await?;
    ensure!(timeline.to_string().contains(&other));
    for entry in timeline["sessions"].as_array().into_iter().flatten() {
        ensure!(entry["is_foreign"] == (entry["session"] == other.as_str()), "{timeline}");
    }
    let export = read(&mail, &format!("{customer}/export?notes=true&third_parties=true")).await?.to_string();
    ensure!(export.contains("Zebra") && export.contains("Oak") && !export.contains("Walnut"), "{export}");
    let search = async || Some(read(&mail, "/v1/search?q=zebra").await.ok()?.to_string().contains(&other));
    wait::until("search finds the email", DEFAULT_TIMEOUT, async || search().await?.then_some(())).await?;
    mail.cluster.command(&["backup", "create", &backup_dir(&mail.cluster)], "").await?;

    let visitor = format!("/v1/visitors/{}", added["visitor"].as_str().context("no visitor")?);
    let refused = mail.call(&mail.owner, "DELETE", &visitor, None).await?;
    ensure!(refused.status == 409 && refused.text().contains("erasure-scope"), "{}", refused.text());
    mail.call_ok("DELETE", &format!("{visitor}?scope=customer"), None).await?;
    wait::until("the emails are erased", DEFAULT_TIMEOUT, async || check_erased(&mail, &own, &other).await.ok())
        .await?;
    // The index may be behind, but a search must not show that.
    for word in ["zebra", "quill", "mia@example.org"] {
        let found = read(&mail, &format!("/v1/search?q={word}")).await?.to_string();
        ensure!(!found.contains(&other) && !found.contains(&own), "{word}: {found}");
    }
    wait_for_list(&mail.cluster, &mail.owner).await?;
    mail.cluster = restore(&mail.cluster, &["--keep-credentials"]).await?.0;
    check_erased(&mail, &own, &other).await
}

async fn check_erased(mail: &MailSite, own: &str, other: &str) -> anyhow::Result<()> {
    let mut left = String::new();
    for path in [format!("{own}/events"), format!("{other}/events"), format!("{other}/emails")] {
        left.push_str(&read(mail, &format!("/v1/conversations/{path}")).await?.to_string());
    }
    ensure!(left.contains("Walnut") && !["My door", "Zebra", "mia@"].iter().any(|text| left.contains(text)), "{left}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn customer_with_several_batches_of_tickets_is_erased_completely() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let mut tickets = Vec::new();
    for number in 0..70 {
        let headers = format!("From: mia@example.org\r\nMessage-ID: <{number}@example.org>");
        tickets.push(receive(&mail, &bearer, &headers, &format!("Zebra {number}")).await?);
    }
    let erased = mail.call_ok("DELETE", &format!("/v1/customers/{}", tickets[0]), None).await?;
    ensure!(erased["finished"] == (erased["erasing"] == json!([])), "{erased}");
    for ticket in tickets {
        ensure!(!read(&mail, &format!("/v1/conversations/{ticket}/events")).await?.to_string().contains("Zebra"));
    }
    Ok(())
}
