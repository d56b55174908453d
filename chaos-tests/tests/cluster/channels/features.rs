//! Tests that the desk's features work through channels.

use super::*;
use harness::http::Connection;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sixth_wechat_message_is_marked_failed() -> anyhow::Result<()> {
    let inbox = Inbox::start(1).await?;
    let (shop, user) = (&inbox.shop, inbox.user(Kind::Wechat, 1));
    user.write(1, "hello").await?;
    for (left, text) in (1..=5).rev().zip(["1", "2", "3", "4", "5"]) {
        let link = &shop.get(&user.path("")).await?["link"];
        ensure!(link["account"] == "wechat" && link["address"] == "1" && link["messages_left"] == left, "{link}");
        let window_s = (link["reply_until_ms"].as_u64().context("no window")? / 1_000).saturating_sub(now_s()?);
        ensure!((47 * 3_600..=48 * 3_600).contains(&window_s), "{link}");
        user.has_states(&user.reply(text).await?, &["sent"]).await?;
    }
    let sixth = user.reply("6").await?;
    user.has_states(&sixth, &["quota_used"]).await?;
    inbox.wait_for_account(Kind::Wechat, |account| account["failures"][0]["seq"] == sixth).await?;
    shop.post(&user.path("/resend"), json!({ "seq": sixth })).await?;
    user.has_states(&sixth, &["quota_used", "queued", "quota_used"]).await?;

    // A failed message is not resent until an agent requests it, even if the visitor writes again.
    user.write(2, "anything else?").await?;
    user.has_states(&user.reply("7").await?, &["sent"]).await?;
    for _ in 0..2 {
        shop.post(&user.path("/resend"), json!({ "seq": sixth })).await?;
    }
    user.has_states(&user.reply("8").await?, &["sent"]).await?;
    user.mock.shows(&["1", "2", "3", "4", "5", "7", "6", "8"]).await?;
    inbox.wait_for_account(Kind::Wechat, |account| account["failures"] == json!([])).await?;

    shop.put("/v1/channel-accounts/wechat", json!({ "on": false })).await?;
    user.has_states(&user.reply("9").await?, &["account_off"]).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_platform_carries_files_both_ways_and_no_notes() -> anyhow::Result<()> {
    let inbox = Inbox::start(1).await?;
    for user in inbox.users(1) {
        user.send(1, Content::Image).await?;
        user.has_written(&["image/png"]).await?;
        let upload = async |name: &str| {
            let path = user.path(&format!("/attachments?name={name}"));
            anyhow::Ok(uploaded(&inbox.nodes[0], &inbox.key, &path, "", &png(32, 32)).await?["id"].take())
        };
        user.post(json!({ "note": { "text": "private", "attachments": [upload("private.png").await?] } })).await?;
        let seq = user.post(json!({ "text": "a map", "attachments": [upload("map.png").await?] })).await?;
        user.has_states(&seq, &["sent"]).await?;
        // WhatsApp gets the text as the caption.
        user.mock.shows(&["a map", "[file]"][usize::from(user.mock.kind == Kind::Whatsapp)..]).await?;
        let requests = user.mock.state().requests.clone();
        ensure!(requests.concat().contains("a map"), "{requests:?}");
        // The start of a PNG file, as bytes and in Base64.
        let files = requests.iter().filter(|request| request.contains("PNG\r\n") || request.contains("iVBOR"));
        ensure!(files.count() == 1 && !requests.concat().contains("private"), "{requests:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn routing_reports_search_and_erasure_work_through_channels() -> anyhow::Result<()> {
    let inbox = Inbox::start(1).await?;
    let (shop, user) = (&inbox.shop, inbox.user(Kind::Telegram, 1));
    let (ann, _socket) = shop.online_agent("ann").await?;
    shop.put("/v1/teams/t2", json!({ "name": "Telegram" })).await?;
    shop.put(&format!("/v1/seats/{}", ann.id), json!({ "capacity": 10, "teams": ["t2"] })).await?;
    let route = json!({ "when": [{ "fact": "channel", "is": ["telegram"] }], "team": "t2" });
    shop.put("/v1/rules", json!({ "routes": [route] })).await?;
    try_join_all(inbox.users(1).map(|user| user.write(1, "my parcel is late"))).await?;
    shop.wait_for(&user.path(""), |view| view["team"] == "t2" && view["agent"] == ann.id.to_string()).await?;
    call_ok(&shop.cluster, &ann.token, "POST", &user.path("/events"), Some(json!({ "text": "**Sorry**" }))).await?;
    user.mock.shows(&["Sorry"]).await?;

    let hits = async |name: &str, count: usize| {
        let path = format!("/v1/search?q=parcel&channel={name}");
        shop.wait_for(&path, |found| found["hits"].as_array().is_some_and(|hits| hits.len() == count)).await
    };
    for one in inbox.users(1) {
        let (name, view) = (one.mock.kind.name(), shop.get(&one.path("")).await?);
        ensure!(view["channel"] == name && (view["team"] == "t2") == (name == "telegram"), "{view}");
        hits(&name, 1).await?;
        shop.post(&one.path("/close"), json!({})).await?;
        shop.wait_for(&format!("/v1/reports/summary?channel={name}"), |report| report["rows"][0]["closed"] == 1)
            .await?;
    }

    shop.delete(&format!("/v1/visitors/{}", user.visitor())).await?;
    hits("telegram", 0).await?;
    let (view, events) = (shop.get(&user.path("")).await?, shop.get(&user.path("/events")).await?);
    ensure!(view["link"].is_null() && !events.to_string().contains("parcel"), "{view} {events}");
    user.write(2, "hello again").await?;
    user.has_written(&["hello again"]).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bots_choices_handoff_text_and_away_text_reach_the_platform() -> anyhow::Result<()> {
    let inbox = Inbox::start(1).await?;
    let (shop, user) = (&inbox.shop, inbox.user(Kind::Wechat, 1));
    shop.put("/v1/channel-accounts/wechat", json!({ "handoff_text": "One moment" })).await?;
    shop.set_bot("helper", json!({ "when": [{ "fact": "channel", "is": ["wechat"] }] })).await?;
    user.write(1, "When are you open?").await?;
    user.mock.shows(&["We are open from 9 to 5."]).await?;
    let miss = user.mock.callback(1, 2, Content::Text("Does linen shrink?"))?;
    miss.deliver(&inbox.nodes, 0).await?;
    let events = user.wait_for_events(|events| events.iter().filter(|one| one["delivery"].is_object()).count() == 2);
    events.await?;
    let suggestions = user.mock.state().shown[1].clone();
    let number = suggestions.lines().last().and_then(|line| line.strip_suffix(". Talk to a person"));
    user.write(3, number.with_context(|| suggestions.clone())?).await?;
    let goodbye = "I'll pass this conversation to our team.";
    user.mock.shows(&["We are open from 9 to 5.", &suggestions, goodbye, "One moment"]).await?;
    user.has_written(&["When are you open?", "Does linen shrink?", "Talk to a person"]).await?;

    // 1 January 1970 was a Thursday, so the site opens three days from now.
    let day = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"][(now_s()? / 86_400 % 7) as usize];
    let hours = json!({ "zone": "UTC", "week": [{ "day": day, "from": "09:00", "to": "17:00" }] });
    shop.put("/v1/rules", json!({ "hours": hours })).await?;
    shop.wait_for(&format!("/v1/sites/{}", shop.site), |site| site["open"] == false).await?;
    shop.put("/v1/channel-accounts/whatsapp", json!({ "away_text": "We are closed" })).await?;
    let late = inbox.user(Kind::Whatsapp, 1);
    late.write(1, "hello").await?;
    late.write(2, "anybody there?").await?;
    late.reply("Good morning").await?;
    late.mock.shows(&["We are closed", "Good morning"]).await?;
    Box::pin(check_away_text_by_email(&inbox)).await
}

/// Checks that a verified sender gets the away text, unless a program or a group sent the email.
async fn check_away_text_by_email(inbox: &Inbox) -> anyhow::Result<()> {
    let fields = json!({ "address": "support@shop.example", "trusted_authserv": "mx.shop.example" });
    let mailbox = json!({ "platform": "email", "fields": fields, "away_text": "We are closed" });
    inbox.shop.put("/v1/channel-accounts/support", mailbox).await?;
    let bearer = format!("Bearer {}", inbox.shop.owner.token);
    let headers = [("Authorization", bearer.as_str()), ("Content-Type", "message/rfc822")];
    let verified = "Authentication-Results: mx.shop.example; dmarc=pass header.from=example.org\r\n";
    for (id, header) in ["", "Auto-Submitted: auto-generated\r\n", "Precedence: list\r\n"].into_iter().enumerate() {
        let head = format!("From: u{id}@example.org\r\nTo: support@shop.example\r\nMessage-ID: <{id}@example.org>");
        let email = format!("{verified}{header}{head}\r\nSubject: Mug\r\n\r\nMy mug is broken\r\n");
        let mut connection = Connection::open(&inbox.nodes[0]).await?;
        let response = connection.request("POST", "/v1/mail/inbound/mime", &headers, email.as_bytes()).await?;
        let session = json_of(&response)?["session"].as_str().with_context(|| response.text())?.to_owned();
        let events = inbox.shop.get(&format!("/v1/conversations/{session}/events")).await?.to_string();
        ensure!(events.contains("My mug is broken"), "{header}{events}");
        ensure!(events.contains("We are closed") == header.is_empty(), "{header}{events}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_guided_flow_works_on_every_platform() -> anyhow::Result<()> {
    let (inbox, question) = (Inbox::start(1).await?, "Can I order a mug?");
    let ask = json!([{ "attribute": "size", "prompt": "Which size?", "choices": ["Small", "Large"] }]);
    // The mock responds to an unknown path with an object whose `id` is 7.
    let orders = Mock::start(Kind::Api).await?;
    let url = orders.url.clone() + "/orders/{{identity.subject}}/{{conversation.size}}";
    let action = json!({ "method": "POST", "url": url, "results": [{ "name": "id", "pointer": "/id" }] });
    inbox.shop.put("/v1/bot-actions/orders", action).await?;
    let entry = json!({ "questions": [question], "ask": ask, "call": "orders", "answer": "Order {{result.id}}." });
    inbox.shop.put("/v1/knowledge/Mug", entry).await?;
    inbox.shop.set_bot("helper", json!({})).await?;

    let plaintext = inbox.user(Kind::Wechat, 2);
    plaintext.write(1, question).await?;
    plaintext.mock.shows(&["I'll pass this conversation to our team."]).await?;
    plaintext.wait_for_events(|events| events.iter().any(|one| one.to_string().contains("does not verify"))).await?;
    plaintext.mock.state().shown.clear();
    plaintext.mock.state().is_safe_mode = true;
    inbox.shop.put("/v1/channel-accounts/wechat", json!({ "fields": { "aes_key": SECRET.repeat(6)[..43] } })).await?;

    for user in inbox.users(1) {
        // Only WeChat has no buttons. A click arrives as the button's label.
        let replies = if user.mock.kind == Kind::Wechat { ["2", "1"] } else { ["Large", "Confirm"] };
        for (number, text) in (1..).zip([question].into_iter().chain(replies)) {
            user.write(number, text).await?;
            // A number names a choice only after the message with the choices is recorded as sent.
            let is_sent = |event: &&Value| event["delivery"]["state"] == "sent";
            user.wait_for_events(|events| events.iter().filter(is_sent).count() == number as usize).await?;
        }
        let (name, state) = (user.mock.kind.name(), user.mock.state());
        ensure!(state.shown.len() == 3, "each step must use one message of the quota: {:?}", state.shown);
        for text in ["Large", "Confirm", "Order 7."] {
            ensure!(state.requests.iter().any(|request| request.contains(text)), "{name} did not get {text}");
        }
        let (line, calls) = (format!("POST /orders/{name}%3A{name}%3A1/Large "), orders.state().requests.clone());
        ensure!(calls.last().is_some_and(|call| call.starts_with(&line)), "{name}: {calls:?}");
    }
    ensure!(orders.state().requests.len() == KINDS.len(), "each action must run once");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_repeated_request_sends_the_whatsapp_template_once() -> anyhow::Result<()> {
    let inbox = Inbox::start(1).await?;
    let user = inbox.user(Kind::Whatsapp, 1);
    user.write(1, "Hello").await?;
    let send = async || call(&inbox.nodes[0], &inbox.key, "POST", &user.path("/template"), None).await;
    ensure!(send().await?.text().contains("has no message template"));
    let fields = json!({ "template_name": "follow_up", "template_language": "en_US" });
    inbox.shop.put("/v1/channel-accounts/whatsapp", json!({ "fields": fields })).await?;
    let day = now_s()? / 86_400;
    ensure!(send().await?.status == 204 && send().await?.status == 204);
    user.reply("Last").await?;
    user.mock.wait("the reply", |state| state.shown.last().is_some_and(|text| text == "Last")).await?;
    let sent = user.mock.state().requests.iter().filter(|request| request.contains(r#""name":"follow_up""#)).count();
    ensure!(sent == 1 || now_s()? / 86_400 > day, "{sent}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn message_that_arrives_after_its_recall_is_not_stored() -> anyhow::Result<()> {
    let inbox = Inbox::start(1).await?;
    let user = inbox.user(Kind::Api, 1);
    // The first recall comes from an unknown sender.
    for (number, text) in [(1, "hello"), (3, "goodbye")] {
        let (id, of) = (format!("r{number}"), format!("100000{number}"));
        let recall = json!({ "type": "recall", "id": id, "of": of, "user": { "id": "1" } });
        user.mock.sign(&recall.to_string(), now_s()?)?.deliver(&inbox.nodes, 0).await?;
        user.write(number, "recalled").await?;
        user.write(number + 1, text).await?;
    }
    user.has_written(&["hello", "goodbye"]).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recall_removes_every_part_of_a_long_text() -> anyhow::Result<()> {
    let inbox = Inbox::start(1).await?;
    let user = inbox.user(Kind::Api, 1);
    let parts = |events: &[Value]| events.iter().filter(|event| event.to_string().contains("secret")).count();
    user.write(1, &"secret.".repeat(5_000)).await?;
    user.wait_for_events(|events| parts(events) == 3).await?;
    let recall = json!({ "type": "recall", "id": "r1", "of": "1000001", "user": { "id": "1" } });
    user.mock.sign(&recall.to_string(), now_s()?)?.deliver(&inbox.nodes, 0).await?;
    user.wait_for_events(|events| !events.is_empty() && parts(events) == 0).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn record_of_a_message_that_was_not_stored_expires_with_retention() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--webhook-allow", "127.0.0.0/8", "--retention-day-s", "1"]).await?;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    let inbox = Inbox::of(Shop::on(cluster, "shop").await?).await?;
    inbox.shop.put("/v1/blocklist/casino", json!({ "word": "casino" })).await?;
    inbox.user(Kind::Api, 1).write(1, "casino").await?;
    inbox.wait_for_account(Kind::Api, |account| account["left_out"][0]["code"] == "blocked").await?;
    inbox.shop.put("/v1/settings", json!({ "retention_days": 1 })).await?;
    inbox.wait_for_account(Kind::Api, |account| account["left_out"] == json!([])).await.map(drop)
}
