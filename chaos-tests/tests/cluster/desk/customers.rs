//! Tests customers, editable notes and supervisors' assignments on real nodes.

use crate::desk::attachments::{get, uploaded};
use crate::support::desk::{Desk, code};
use crate::support::*;
use harness::socket::Socket;
use proto::client::{ErrorCode, EventKind, HistoryFrom};
use proto::model::action::Act;
use std::collections::BTreeSet;

/// The names of all customers that match `q`, read in pages of seven.
async fn names(desk: &Desk, q: &str) -> anyhow::Result<Vec<String>> {
    let (mut names, mut after) = (Vec::new(), String::new());
    loop {
        let page = desk.call_ok(&desk.ann_token, "GET", &format!("/v1/customers?limit=7&q={q}{after}"), None).await?;
        let customers = page["customers"].as_array().context("no customers")?;
        names.extend(customers.iter().map(|one| one["name"].as_str().unwrap_or_default().to_owned()));
        match page["next"].as_str() {
            Some(next) => after = format!("&after={next}"),
            None => return Ok(names),
        }
    }
}

#[tokio::test]
async fn customers_can_be_imported_corrected_merged_and_erased() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    desk.call_ok(&desk.owner, "PUT", "/v1/attributes/visitor/orders", Some(json!({ "type": "number" }))).await?;
    let row = |n| json!({ "name": format!("Customer {n}"), "email": format!("c{n}@home.example"), "attributes": { "Orders": "3" } });
    let rows: Vec<Value> = (0..30).map(row).chain([json!({ "name": "Nobody" }), json!({ "email": "c@" })]).collect();
    for _ in 0..2 {
        let result = desk.call_ok(&desk.owner, "PUT", "/v1/customers", Some(json!({ "customers": rows }))).await?;
        ensure!(result["imported"] == 30 && result["rejected"][1]["index"] == 31, "{result}");
    }
    let all = names(&desk, "").await?;
    ensure!(all.len() == 30 && all.iter().collect::<BTreeSet<_>>().len() == 30, "{all:?}");

    let (old, _, _) = desk.start_chat("my secret question").await?;
    let path = format!("/v1/customers/{old}");
    ensure!(desk.call(&desk.ann_token, "PUT", &path, Some(json!({ "email": "mia@" }))).await?.status == 422);
    desk.call_ok(&desk.ann_token, "PUT", &path, Some(json!({ "name": "Mia", "phone": "+1 202 555 0147" }))).await?;
    let set = json!({ "visitor": { "email": "mia@home.example" } });
    let view = desk.call_ok(&desk.ann_token, "PUT", &format!("/v1/conversations/{old}/attributes"), Some(set)).await?;
    ensure!(view["attributes"]["visitor"]["email"] == "mia@home.example", "{view}");
    ensure!(names(&desk, "555-0147").await? == ["Mia"]);

    let (created, unverified_visitor) = Person::visitor(&desk.cluster, 2).await?;
    let new = created.session;
    unverified_visitor.client.send(new, "I am Mia").await?;
    desk.ann.wait("ann is assigned", |received| received.assignee(new)).await?;
    let merge = async |from, into: Value| {
        desk.call(&desk.owner, "POST", &format!("/v1/customers/{from}/merge"), Some(json!({ "into": into }))).await
    };
    ensure!(json_of(&merge(old, json!(new)).await?)?["name"] == "Mia");
    let undone = desk.call_ok(&desk.ann_token, "DELETE", &format!("{path}/parent"), None).await?;
    ensure!(undone["session"] == json!(old), "{undone}");
    desk.call_ok(&desk.ann_token, "POST", &format!("{path}/merge"), Some(json!({ "into": new }))).await?;
    desk.ann.client.close(old).await?;
    let history = unverified_visitor.client.history(old, HistoryFrom::After(0), None).await;
    ensure!(code(history)? == ErrorCode::Forbidden, "an unverified visitor read the merged history");
    let transcript = desk.call_ok(&created.token, "GET", "/v1/visitors/transcript?format=json", None).await?;
    let lines = transcript["lines"].to_string();
    ensure!(lines.contains("I am Mia") && !lines.contains("secret"), "{transcript}");

    desk.ann.client.close(new).await?;
    let imported =
        desk.call_ok(&desk.ann_token, "POST", "/v1/customers", Some(json!({ "email": "C7@home.example" }))).await?;
    ensure!(imported["name"] == "Customer 7" && imported["attributes"]["orders"] == "3", "{imported}");
    ensure!(merge(new, imported["session"].clone()).await?.status == 200);
    ensure!(desk.call_ok(&desk.ann_token, "GET", &path, None).await?["session"] == imported["session"]);
    let visitor = format!("/v1/visitors/{}", imported["visitor"].as_str().context("no visitor")?);
    ensure!(desk.call_ok(&desk.owner, "GET", &format!("{visitor}/export"), None).await?.to_string().contains("secret"));
    desk.call_ok(&desk.owner, "DELETE", &visitor, None).await?;
    let events = desk.call_ok(&desk.owner, "GET", &format!("/v1/conversations/{old}/events"), None).await?;
    ensure!(!events.to_string().contains("secret"), "{events}");
    ensure!(names(&desk, "").await?.len() == 29);
    Ok(())
}

#[tokio::test]
async fn upsert_clears_values_and_search_finds_a_visitors_label() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    desk.call_ok(&desk.owner, "PUT", "/v1/attributes/visitor/plan", Some(json!({ "type": "text" }))).await?;
    let upsert = async |body: Value| desk.call_ok(&desk.owner, "POST", "/v1/customers", Some(body)).await;
    upsert(json!({ "email": "mia@home.example", "attributes": { "plan": "trial" } })).await?;
    upsert(json!({ "user": "17", "email": "mia@home.example", "phone": "12345", "attributes": { "plan": "pro" } }))
        .await?;
    let kept = upsert(json!({ "user": "17", "phone": null, "attributes": { "plan": null } })).await?;
    ensure!(kept["phone"] == "12345" && kept["attributes"]["plan"] == "pro", "{kept}");
    let cleared = upsert(json!({ "user": "17", "clear": ["plan", "phone"] })).await?;
    ensure!(cleared["phone"].is_null() && cleared["attributes"] == json!({}), "{cleared}");
    for name in ["user", "name", "unknown"] {
        let body = json!({ "user": "17", "name": "Mia", "clear": [name] });
        ensure!(desk.call(&desk.owner, "POST", "/v1/customers", Some(body)).await?.status == 422, "{name}");
    }

    let session = desk.start_chat("hello").await?.0.to_string();
    let path = format!("/v1/customers?q=Visitor%20{}", session[..4].to_uppercase());
    let found = desk.call_ok(&desk.ann_token, "GET", &path, None).await?;
    ensure!(found["customers"][0]["session"] == session, "{found}");
    desk.call_ok(&desk.owner, "DELETE", &format!("/v1/customers/{session}"), None).await?;
    ensure!(desk.call_ok(&desk.ann_token, "GET", &path, None).await?["customers"] == json!([]));
    Ok(())
}

#[tokio::test]
async fn edited_and_deleted_note_stays_hidden_from_the_visitor() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    // The visitor is on the agent's node, which passes events between its sockets without the leader.
    let (new, visitor) = Person::visitor(&desk.cluster, 1).await?;
    let (session, addr) = (new.session, &desk.cluster.node(1).client);
    visitor.client.send(session, "hello").await?;
    desk.ann.wait("ann is assigned", |received| received.assignee(session)).await?;
    let path = format!("/v1/conversations/{session}");
    let file = uploaded(addr, &desk.ann_token, &format!("{path}/attachments?name=scan.txt"), "k", b"a scan").await?;
    let note = json!({ "note": { "text": "mastercard", "attachments": [file["id"]] } });
    let seq = desk.call_ok(&desk.ann_token, "POST", &format!("{path}/events"), Some(note)).await?["seq"]
        .as_u64()
        .context("no seq")?;
    let wait_for_hits = async |word: &str, wanted: usize| {
        let found = wait::until("the index has the change", DEFAULT_TIMEOUT, async || {
            let found = desk.call_ok(&desk.ann_token, "GET", &format!("/v1/search?q={word}"), None).await.ok()?;
            (found["hits"].as_array()?.len() == wanted).then_some(())
        });
        found.await
    };
    wait_for_hits("mastercard", 1).await?;
    desk.ann.client.act(session, Act::Edit { seq, text: "voucher".into() }).await?;
    wait_for_hits("voucher", 1).await?;
    wait_for_hits("mastercard", 0).await?;
    let seen = desk.ann.client.history(session, HistoryFrom::After(seq - 1), None).await?;
    let url = seen.events[0].attachments().first().context("no file")?.url.to_string();
    ensure!(get(addr, "", &url).await?.body == b"a scan");
    ensure!(get(addr, &new.token, url.split('?').next().unwrap_or_default()).await?.status == 404);

    desk.ann.client.act(session, Act::Recall { seq }).await?;
    wait_for_hits("voucher", 0).await?;
    ensure!(get(addr, "", &url).await?.status == 401);
    ensure!(!desk.all_texts(session, new.visitor).await?.contains("voucher"));
    desk.ann.client.send(session, "done").await?;
    let events = visitor
        .wait("the reply arrives", |received| (received.events.len() as u64 > seq + 2).then(|| received.events.clone()))
        .await?;
    ensure!(events[seq as usize - 1..][..3].iter().all(|event| event.kind == EventKind::Hidden), "{events:?}");
    Ok(())
}

#[tokio::test]
async fn the_desk_shows_an_agent_whose_node_died_as_unreachable() -> anyhow::Result<()> {
    let mut desk = Desk::start(&[]).await?;
    let addr = desk.cluster.node(1).client.clone();
    let (ben, token) = add_account(&desk.cluster, SITE, "ben", "agent").await?;
    // This socket does not reconnect.
    let _socket = Socket::hello(&desk.cluster.node(3).client, &token, None).await?;
    desk.wait_online(2).await?;
    desk.cluster.kill(3);
    let seat = wait::until("ben cannot be reached", DEFAULT_TIMEOUT, async || {
        let view = json_of(&call(&addr, &desk.owner, "GET", "/v1/desk", None).await.ok()?).ok()?;
        view["seats"].as_array()?.iter().find(|seat| seat["reachable"] == false && seat["agent"] == json!(ben)).cloned()
    });
    ensure!(seat.await?["state"] == "online");
    Ok(())
}

#[tokio::test]
async fn reopen_and_forced_transfer_ignore_capacity_and_reopen_ends_a_snooze() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    let (first, _, _) = desk.start_chat("first").await?;
    let ann = desk.show(first).await?["agent"].clone();
    desk.call_ok(&desk.owner, "PUT", "/v1/seats/ann", Some(json!({ "capacity": 1 }))).await?;
    let mut waiting = Vec::new();
    for _ in 0..2 {
        let (new, visitor) = Person::visitor(&desk.cluster, 2).await?;
        visitor.client.send(new.session, "hello").await?;
        waiting.push(new.session);
    }
    desk.ann.client.close(first).await?;
    let next = desk
        .ann
        .wait("the free capacity is used", |received| waiting.iter().position(|one| received.assignee(*one).is_some()))
        .await?;
    desk.ann.client.act(first, Act::Reopen { conversation: 1 }).await?;
    ensure!(desk.show(first).await?["agent"] == ann);

    let (transfer, force) =
        (format!("/v1/conversations/{}/transfer", waiting[1 - next]), json!({ "agent": ann, "force": true }));
    desk.call_ok(&desk.owner, "PUT", "/v1/teams/t2", Some(json!({ "name": "Care" }))).await?;
    let moved = desk.call_ok(&desk.ann_token, "POST", &transfer, Some(json!({ "team": "t2" }))).await?;
    ensure!(moved["state"] == "waiting" && moved["team"] == "t2", "{moved}");
    ensure!(desk.call(&desk.ann_token, "POST", &transfer, Some(force.clone())).await?.status == 403);
    ensure!(desk.call_ok(&desk.owner, "POST", &transfer, Some(force)).await?["agent"] == ann);

    let (events, now_s) = (format!("/v1/conversations/{first}/events"), std::time::UNIX_EPOCH.elapsed()?.as_secs());
    let snooze = |until: u64| Some(json!({ "snooze": { "conversation": 1, "until": until } }));
    ensure!(desk.call(&desk.ann_token, "POST", &events, snooze(now_s + 600)).await?.text().contains("milliseconds"));
    let (addr, reopen) = (&desk.cluster.node(1).client, json!({ "reopen": { "conversation": 1 } }));
    let mut wakes = Vec::new();
    for (token, state) in [(&desk.ann_token, "open"), (&desk.owner, "waiting")] {
        desk.call_ok(&desk.ann_token, "POST", &events, snooze((now_s + 600) * 1_000)).await?;
        let sent = json_of(&call_with_key(addr, token, "POST", &events, Some(&reopen), Some("wake")).await?)?;
        ensure!(sent["dup"] == false && desk.show(first).await?["state"] == state, "{sent}");
        wakes.push((token, sent));
    }

    // A late retry of either request does not reopen the resolved conversation.
    desk.call_ok(&desk.owner, "POST", &format!("/v1/conversations/{first}/close"), Some(json!({}))).await?;
    for (token, sent) in wakes {
        let again = json_of(&call_with_key(addr, token, "POST", &events, Some(&reopen), Some("wake")).await?)?;
        ensure!(again["dup"] == true && again["seq"] == sent["seq"], "{again}");
    }
    ensure!(desk.show(first).await?["state"] == "closed");
    Ok(())
}
