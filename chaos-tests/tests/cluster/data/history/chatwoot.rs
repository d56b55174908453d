//! Tests `everdesk import chatwoot` against a mock of Chatwoot's API.

mod mock;
mod postgres;

use super::*;
use mock::{CONTACTS, CONVERSATIONS, Chatwoot, State, TOKEN};
use std::sync::atomic::Ordering;

const BILLING: &str = "billing@other.example";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chatwoot_faults_are_named_and_a_second_run_fills_the_gaps() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let site = Site::add(&cluster, "shop").await?;
    let email = json!({ "email": "ann@shop.example", "password": PASSWORD });
    call_ok(&cluster, &site.admin, "PUT", "/v1/me/email", Some(email)).await?;
    let chatwoot = Chatwoot::start(State::default()).await?;
    let dir = tempfile::tempdir()?;
    let [source, copy] = ["source", "copy"].map(|name| dir.path().join(name));
    let refused = site.run(&chatwoot.args("wrong"), &source).await?;
    ensure!(!refused.status.success() && String::from_utf8(refused.stderr)?.contains("401"));

    let output = site.run(&chatwoot.args(TOKEN), &source).await?;
    let errors = String::from_utf8(output.stderr)?;
    for expected in [
        "conversation 7 is left out: the server answered 500",
        "conversation 9 is left out: the server answered 500",
        "canned reply bye is left out: replace {{agent.email}}",
        "block of contact 40 (c40@home.example) is left out",
        "notes of contact 50 (1) are left out",
        "see the 3 warnings above",
    ] {
        ensure!(!output.status.success() && errors.contains(expected), "{expected}: {errors}");
    }
    let all = site.export(&copy).await?;
    let missing: Vec<u64> = (1..=CONVERSATIONS).filter(|id| !all.contains_key(&format!("#{id}"))).collect();
    ensure!(missing == [7, 9] && !all.contains_key("bye"), "{missing:?}");

    chatwoot.state.is_repaired.store(true, Ordering::Relaxed);
    site.succeed(&chatwoot.args(TOKEN), &source).await?;
    let all = site.export(&copy).await?;
    ensure!(all["vip"]["color"] == "#1f93ff" && all["bye"]["text"] == "{{agent.name}}", "{all:?}");
    ensure!(all["say-hi"]["text"] == "Hi {{visitor.name}},\nthis is #{{ticket.number}}", "{}", all["say-hi"]);
    for id in 1..=CONTACTS {
        let customer = all.get(&format!("Contact {id}")).with_context(|| format!("contact {id} is missing"))?;
        ensure!(customer["attributes"]["seats"] == format!("{id}"), "{customer}");
    }
    (1..=CONVERSATIONS).try_for_each(|id| check_conversation(id, &all[&format!("#{id}")]))
}

fn check_conversation(id: u64, one: &Value) -> anyhow::Result<()> {
    ensure!(one["customer"] == format!("Contact {id}"), "{one}");
    ensure!(one["subject"] == "My parcel" && one["labels"] == json!(["vip"]), "{one}");
    let [question, answer, notes @ ..] = one["messages"].as_array().context("no messages")?.as_slice() else {
        anyhow::bail!("{one}");
    };
    ensure!(question["text"] == "Where is it?" && question["at_ms"] == 1_700_000_000_000_u64, "{one}");
    let files = json!([{ "path": "total: 5", "name": "my invoice.txt" }]);
    ensure!(answer["from"] == "ann" && answer["text"] == "Hello,\nsee below" && answer["files"] == files, "{one}");
    ensure!(question["files"] == files, "an embedded file is missing: {one}");
    ensure!(notes.len() == if id == 1 { 2 } else { 0 }, "{one}");
    for note in notes {
        ensure!(note["private"] == true && note["text"] == "[contact note]\nCall\nfirst", "{note}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_chatwoot_inbox_continues_in_the_mailbox_with_its_address() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let site = Site::add(&cluster, "shop").await?;
    let bearer = add_mailbox(&cluster, &site.admin, json!({ "address": MAILBOX })).await?;
    let billing = json!({ "platform": "email", "fields": { "address": BILLING } });
    call_ok(&cluster, &site.admin, "PUT", "/v1/channel-accounts/billing", Some(billing)).await?;
    let chatwoot = Chatwoot::start(State { is_repaired: true.into(), ..State::default() }).await?;
    let dir = tempfile::tempdir()?;
    let output = site.run(&chatwoot.args(TOKEN), dir.path()).await?;
    let errors = String::from_utf8(output.stderr)?;
    ensure!(output.status.success() && errors.contains("no mailbox has the address sales@shop.example"), "{errors}");

    for (id, address, account) in [(1, MAILBOX, "support"), (2, BILLING, "billing")] {
        let head = format!("From: c{id}@home.example\r\nTo: {address}\r\nMessage-ID: <reply-{id}@home.example>");
        let reply = format!("{head}\r\nSubject: Re: My parcel\r\nIn-Reply-To: <{id}@home.example>\r\n\r\nIt came\r\n");
        let received = json_of(&deliver(&cluster, &bearer, &reply).await?)?;
        let path = format!("/v1/conversations/{}", received["session"].as_str().context("no session")?);
        let events = site.get(&format!("{path}/events")).await?.to_string();
        ensure!(events.contains("Where is it?") && events.contains("It came"), "{events}");
        let view = site.get(&path).await?;
        ensure!(view["link"]["account"] == account, "{view}");
    }
    Ok(())
}
