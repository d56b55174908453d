//! Tests that a release's conversation by email continues, before and after the upgrade is finalized.

use super::secrets::Secrets;
use super::*;
use crate::email::inbound_mail::{MAILBOX, deliver};

/// An email from the release's sender. The release has stored the one with `id` 1.
fn email(id: u32, rest: &str) -> String {
    format!(
        "From: ada@example.org\r\nTo: {MAILBOX}\r\nSubject: Order 7\r\nMessage-ID: <{id}@example.org>\r\n{rest}\r\n"
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn third_release_email_conversation_continues_and_loses_no_file() -> anyhow::Result<()> {
    let cluster = run(unpack_cluster(&released(4))?).await?;
    let owner = read::<Secrets>(&released(4), "secrets.json")?.shop_owner;
    let bearer = format!("Bearer {}", create_key(&cluster.node(1).client, &owner, "inbound", &["mail:receive"]).await?);
    let receive = async |raw: String| -> anyhow::Result<Value> { json_of(&deliver(&cluster, &bearer, &raw).await?) };
    let first = receive(email(1, "\r\nWhere is my parcel?")).await?;
    ensure!(first["dup"] == true && first["seq"] == 1, "{first}");

    let before = receive(email(2, "In-Reply-To: <1@example.org>\r\n\r\nIt has not arrived.")).await?;
    ensure!(finalize(&cluster).await?, "the version was already active");
    let after = receive(email(3, "In-Reply-To: <2@example.org>\r\n\r\nNow it has.")).await?;
    for result in [before, after] {
        ensure!(result["session"] == first["session"] && result["dup"] == false, "{result}");
    }

    // A different email with the same Message-ID is stored once, with its file.
    let scan = "Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\nScan\r\n\
        --b\r\nContent-Disposition: attachment; filename=address.txt\r\n\r\n12 Main Street\r\n--b--";
    let stored = receive(email(1, scan)).await?;
    let repeated = receive(email(1, scan)).await?;
    ensure!(stored["dup"] == false && repeated["dup"] == true, "{stored} {repeated}");
    let path = format!("/v1/conversations/{}/events", stored["session"].as_str().context("no session")?);
    let page = call_ok(&cluster, &owner, "GET", &path, None).await?;
    let events = page["events"].as_array().context("no events")?;
    let with_files: Vec<&Value> = events.iter().filter(|event| event["attachments"][0].is_object()).collect();
    ensure!(with_files.len() == 1, "{page}");
    let url = with_files[0]["attachments"][0]["url"].as_str().context("no URL")?;
    ensure!(call(&cluster.node(1).client, "", "GET", url, None).await?.text() == "12 Main Street");

    let other = receive(email(4, "\r\nA new topic")).await?;
    ensure!(other["session"].is_string() && other["session"] != first["session"], "{other}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fourth_release_email_thread_continues() -> anyhow::Result<()> {
    let cluster = run(unpack_cluster(&released(5))?).await?;
    let address = &cluster.node(1).client;
    let owner = http::login(address, fill_v5::SITE, "olga", PASSWORD).await?.token;
    let bearer = format!("Bearer {}", create_key(address, &owner, "inbound", &["mail:receive"]).await?);
    let first = json_of(&deliver(&cluster, &bearer, fill_v5::EMAIL).await?)?;
    ensure!(first["dup"] == true, "{first}");
    for id in ["before", "after"] {
        let reply = fill_v5::EMAIL.replace("Message-ID:", &format!("Message-ID: <{id}@home.example>\r\nIn-Reply-To:"));
        let result = json_of(&deliver(&cluster, &bearer, &reply).await?)?;
        ensure!(result["session"] == first["session"] && result["dup"] == false, "{result}");
        finalize(&cluster).await?;
    }
    Ok(())
}
