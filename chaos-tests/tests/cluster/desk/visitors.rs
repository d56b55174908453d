//! Tests how a site manages its visitors: attributes, ratings, blocks, identity verification, retention, export and
//! erasure.
//! The tests run on real nodes, one of which is killed.

use crate::support::desk::{Desk, code};
use crate::support::*;
use base64ct::{Base64UrlUnpadded, Encoding};
use everdesk_client::Config;
use harness::socket::Socket;
use proto::client::{ErrorCode, EventKind, HistoryFrom, PageSeen, Party, Visit};
use proto::ids::SessionId;
use proto::model::action::Act;
use ring::hmac;
use std::time::Duration;

/// The value of `--retention-day-s`: a day lasts this many seconds, so that data expires quickly.
const DAY_S: u64 = 3;

#[tokio::test]
async fn typed_attributes_ratings_and_blocks_work() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    let (new, visitor) = Person::visitor(&desk.cluster, 2).await?;
    let (session, token) = (new.session, new.token.clone());
    visitor.client.send(session, "a question").await?;
    desk.ann.wait("ann is assigned", |received| received.assignee(session)).await?;
    desk.ann.client.send(session, "about it?").await?;
    for (path, body) in [
        ("/v1/attributes/visitor/plan", json!({ "type": "choice", "options": ["free", "pro"] })),
        ("/v1/attributes/conversation/order", json!({ "type": "number", "title": "Order" })),
    ] {
        desk.call_ok(&desk.owner, "PUT", path, Some(body)).await?;
    }
    let path = format!("/v1/conversations/{session}/attributes");
    for invalid in [
        json!({ "visitor": { "plan": "gold" } }),
        json!({ "conversation": { "order": "17" } }),
        json!({ "visitor": { "shoe": 43 } }),
        json!({ "visitor": { "plan": "pro" }, "conversation": { "order": true } }),
        json!({ "visitor": { "user": "root" } }),
        json!({}),
    ] {
        let response = desk.call(&desk.ann_token, "PUT", &path, Some(invalid.clone())).await?;
        ensure!(response.status == 422, "{invalid}: {} {}", response.status, response.text());
    }
    let attributes = json!({ "visitor": { "plan": "pro" }, "conversation": { "order": 17 } });
    let view = desk.call_ok(&desk.ann_token, "PUT", &path, Some(attributes)).await?;
    ensure!(view["attributes"] == json!({ "visitor": { "plan": "pro" }, "conversation": { "order": "17" } }), "{view}");
    ensure!(view["rating"] == Value::Null && view["identified"] == false);

    // Attributes are for agents only. The visitor sees hidden events in their place.
    let seen = visitor.client.history(session, HistoryFrom::After(0), None).await?;
    ensure!(seen.events.iter().filter(|event| event.kind == EventKind::Hidden).count() == 2, "{seen:?}");

    desk.ann.client.close(session).await?;
    let rate = |score| Act::Rate { conversation: 1, score, comment: "<b>quick</b>".into() };
    visitor.client.act(session, rate(3)).await?;
    visitor.client.act(session, rate(5)).await?;
    ensure!(desk.show(session).await?["rating"] == json!({ "conversation": 1, "score": 5 }));

    let block = format!("/v1/conversations/{session}/block");
    ensure!(
        desk.call(&desk.ann_token, "PUT", &block, Some(json!({}))).await?.status == 403,
        "an agent must not be able to block"
    );
    let blocked = desk.call_ok(&desk.owner, "PUT", &block, Some(json!({ "for_s": 600 }))).await?;
    ensure!(blocked["blocked_until_ms"].is_u64(), "{blocked}");
    ensure!(code(visitor.client.send(session, "spam").await)? == ErrorCode::Forbidden);
    ensure!(
        crate::desk::attachments::upload_status(&desk.cluster, &token, "spam.txt").await? == 403,
        "a blocked visitor must not upload"
    );
    desk.call_ok(&desk.owner, "DELETE", &block, None).await?;
    visitor.client.send(session, "sorry").await?;
    let events = desk.call_ok(&desk.owner, "GET", &format!("/v1/conversations/{session}/events"), None).await?;
    ensure!(!events.to_string().contains("spam"), "{events}");
    check_blocklist(&desk, (session, &token), &visitor).await
}

async fn check_blocklist(desk: &Desk, (session, token): (SessionId, &str), visitor: &Person) -> anyhow::Result<()> {
    desk.call_ok(&desk.owner, "PUT", "/v1/blocklist/casino", Some(json!({ "word": "Casino" }))).await?;
    let refused = wait::until("the blocked word is refused", DEFAULT_TIMEOUT, async || {
        code(visitor.client.send(session, "come to the CASINO").await).ok()
    });
    ensure!(refused.await? == ErrorCode::Forbidden);
    visitor.client.send(session, "casinos are another word").await?;
    // The node that handles the upload may receive the updated blocklist slightly later.
    let name_refused = wait::until("file names are refused too", DEFAULT_TIMEOUT, async || {
        let status = crate::desk::attachments::upload_status(&desk.cluster, token, "the casino.txt").await.ok()?;
        (status == 403).then_some(())
    });
    name_refused.await?;
    ensure!(crate::desk::attachments::upload_status(&desk.cluster, token, "casinos.txt").await? == 200);
    for invalid in
        [json!({ "network": "0.0.0.0/0" }), json!({ "word": "" }), json!({ "word": "a", "network": "::1/128" })]
    {
        let response = desk.call(&desk.owner, "PUT", "/v1/blocklist/wrong", Some(invalid.clone())).await?;
        ensure!((400..500).contains(&response.status), "{invalid}: {}", response.status);
    }
    desk.call_ok(&desk.owner, "PUT", "/v1/blocklist/here", Some(json!({ "network": "127.0.0.0/8" }))).await?;
    let path = format!("/v1/sites/{SITE}/visitors");
    let blocked = wait::until("new visitors from this network are refused", DEFAULT_TIMEOUT, async || {
        let attempt = desk.call("", "POST", &path, None).await.ok()?;
        (attempt.status == 403).then_some(())
    });
    blocked.await?;
    let send_refused = wait::until("connected visitors from this network are refused", DEFAULT_TIMEOUT, async || {
        code(visitor.client.send(session, "hello?").await).ok()
    });
    ensure!(send_refused.await? == ErrorCode::Forbidden);
    desk.call_ok(&desk.owner, "DELETE", "/v1/blocklist/HERE", None).await?;
    let accepted = wait::until("messages are accepted again", DEFAULT_TIMEOUT, async || {
        visitor.client.send(session, "hello!").await.ok()
    });
    accepted.await?;
    Ok(())
}

/// Returns the signed token with which a page proves its visitor's identity.
pub fn token(key: &[u8], user: &str, jti: &str) -> String {
    token_of(key, (user, "Zoë", "zoe@example.org"), jti)
}

/// Like `token`, for any user, name and email address.
pub fn token_of(key: &[u8], (user, name, email): (&str, &str, &str), jti: &str) -> String {
    signed_token(key, json!({ "sub": user, "jti": jti, "name": name, "email": email }))
}

/// Adds `aud` and `exp` to the claims, and signs them.
pub fn signed_token(key: &[u8], mut claims: Value) -> String {
    claims["aud"] = SITE.into();
    claims["exp"] = (cluster::shard::now_ms() / 1_000 + 600).into();
    let part = |value: Value| Base64UrlUnpadded::encode_string(value.to_string().as_bytes());
    let message = format!("{}.{}", part(json!({ "alg": "HS256" })), part(claims));
    let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), message.as_bytes());
    format!("{message}.{}", Base64UrlUnpadded::encode_string(signature.as_ref()))
}

#[tokio::test]
async fn verified_visitor_has_one_session_on_all_devices() -> anyhow::Result<()> {
    let desk = Desk::start(&[]).await?;
    let (anonymous, _, stranger) = desk.start_chat("who am I?").await?;
    let mut keys = Vec::new();
    for name in ["one", "two"] {
        let created = desk.call_ok(&desk.owner, "PUT", &format!("/v1/identity-keys/{name}"), None).await?;
        keys.push(Base64UrlUnpadded::decode_vec(created["secret"].as_str().context("no secret")?)?);
    }
    let first = json_of(&identify(&desk, json!({ "token": token(&keys[0], "u17", "j1") })).await?)?;
    let second = json_of(&identify(&desk, json!({ "token": token(&keys[1], "u17", "j2") })).await?)?;
    ensure!(first["session"] == second["session"] && first["token"] != second["token"], "{first} {second}");
    let other = json_of(&identify(&desk, json!({ "token": token(&keys[1], "u18", "j3") })).await?)?;
    ensure!(other["session"] != first["session"]);
    let tag = hex::encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &keys[0]), b"u17"));
    let hashed = json_of(&identify(&desk, json!({ "hmac": { "user": "u17", "hash": tag } })).await?)?;
    ensure!(hashed["session"] == first["session"], "{hashed}");
    for forged in [
        json!({ "token": token(&[7; 32], "u17", "j9") }),
        json!({ "token": token(&keys[0], "u17", "") }),
        json!({ "hmac": { "user": "u18", "hash": tag } }),
    ] {
        ensure!(identify(&desk, forged.clone()).await?.status == 401, "{forged}");
    }
    // Agents see the verified details.
    let session: SessionId = first["session"].as_str().context("no session")?.parse()?;
    let view = desk.show(session).await?;
    let expected = json!({ "user": "u17", "name": "Zoë", "email": "zoe@example.org" });
    ensure!(view["attributes"]["visitor"] == expected && view["identified"] == true, "{view}");

    // Two devices share one conversation.
    let (phone, laptop) = (device(&desk, &first)?, device(&desk, &second)?);
    phone.client.send(session, "from the phone").await?;
    laptop
        .wait("the laptop sees it", |received| received.events.iter().any(|event| event.seq > 0).then_some(()))
        .await?;

    // From here on, unverified visitors are refused, but their earlier messages are kept.
    // A refused send still consumes its client sequence number (`n`).
    desk.call_ok(&desk.owner, "PUT", "/v1/settings", Some(json!({ "identity": "required" }))).await?;
    let refused = wait::until("an unverified visitor is refused", DEFAULT_TIMEOUT, async || {
        code(stranger.client.send(anonymous, "still me").await).ok()
    });
    ensure!(refused.await? == ErrorCode::Forbidden);
    ensure!(desk.call("", "POST", &format!("/v1/sites/{SITE}/visitors"), None).await?.status == 401);
    laptop.client.send(session, "from the laptop").await?;
    desk.call_ok(&desk.owner, "PUT", "/v1/settings", Some(json!({ "identity": "optional" }))).await?;
    let accepted = wait::until("the unverified visitor is accepted again", DEFAULT_TIMEOUT, async || {
        stranger.client.send(anonymous, "hello?").await.ok()
    });
    accepted.await?;

    check_logout_and_key_removal(&desk, &keys[0], &first, session, phone, &laptop).await
}

/// Like `identify`, but also sends the page's previous visitor token (`was`), so that its session can be merged.
async fn identify_from(desk: &Desk, user: &str, key: &[u8], was: &str) -> anyhow::Result<Value> {
    let body = json!({ "identity": { "token": token(key, user, &format!("j {user}")) }, "was": was });
    desk.call_ok("", "POST", &format!("/v1/sites/{SITE}/visitors"), Some(body)).await
}

#[tokio::test]
async fn identifying_merges_the_anonymous_session_despite_a_failover() -> anyhow::Result<()> {
    let mut desk = Desk::start(&[]).await?;
    let created = desk.call_ok(&desk.owner, "PUT", "/v1/identity-keys/one", None).await?;
    let key = Base64UrlUnpadded::decode_vec(created["secret"].as_str().context("no secret")?)?;
    let mut pages = Vec::new();
    for number in 0..6 {
        let (new, visitor) = Person::visitor(&desk.cluster, 2).await?;
        visitor.client.send(new.session, format!("secret{number}")).await?;
        desk.ann.wait("ann is assigned", |received| received.assignee(new.session)).await?;
        pages.push((new, visitor));
    }
    let mut verified = Vec::new();
    for (number, (new, _)) in pages.iter().enumerate() {
        if number == 3 {
            desk.cluster.kill(2);
        }
        let identified = identify_from(&desk, &format!("u{number}"), &key, &new.token).await?;
        ensure!(identified["merged"] == true, "{identified}");
        let session: SessionId = identified["session"].as_str().context("no session")?.parse()?;
        desk.ann.wait("ann is assigned to the verified session", |received| received.assignee(session)).await?;
        verified.push((session, identified));
    }
    for (number, ((new, _), (session, identified))) in pages.iter().zip(&verified).enumerate() {
        let (before, view) = (desk.show(new.session).await?, desk.show(*session).await?);
        ensure!(view["merged"] == json!([new.session.to_string()]) && view["state"] == "open", "{view}");
        ensure!(before["merged_into"] == json!(session.to_string()) && before["state"] == "closed", "{before}");
        let question = json!(format!("secret{number}"));
        let path = format!("/v1/inbox/lines?sessions={session}");
        let listed = wait::until("the row has the earlier question", DEFAULT_TIMEOUT, async || {
            let rows = desk.call_ok(&desk.owner, "GET", &path, None).await.ok()?;
            (rows["lines"][0]["text"] == question).then_some(())
        });
        listed.await?;
        let token = identified["token"].as_str().context("no token")?;
        let transcript = desk.call_ok(token, "GET", "/v1/visitors/transcript?format=json", None).await?;
        ensure!(transcript["lines"][0]["text"] == question, "{transcript}");
        // The conversation continues. Agents find earlier messages in the earlier session.
        let verified_device = device(&desk, identified)?;
        verified_device.client.send(*session, format!("it is me {number}")).await?;
        desk.ann.client.send(*session, "I know").await?;
        let seen = verified_device.client.history(*session, HistoryFrom::After(0), None).await?;
        let is_merge = |event: &proto::client::Event<'_>| matches!(&event.kind, EventKind::Act { act: Act::Merge { session, .. }, .. } if *session == new.session);
        ensure!(seen.events.iter().filter(|event| is_merge(event)).count() == 1, "{number}: {seen:?}");
        let all = desk.all_texts(new.session, new.visitor).await?;
        ensure!(all.contains(&format!("secret{number}")), "{all}");
    }
    // An export under the new identity contains both sessions.
    let path = format!("/v1/visitors/{}/export", text(&verified[2].1["visitor"])?);
    let export = desk.call_ok(&desk.owner, "GET", &path, None).await?;
    let texts = export["events"].as_array().context("no events")?;
    let seqs: Vec<(&str, u64)> =
        texts.iter().filter_map(|event| Some((event["session"].as_str()?, event["seq"].as_u64()?))).collect();
    let (before, after) = (pages[2].0.session.to_string(), verified[2].0.to_string());
    ensure!(seqs.iter().position(|(id, _)| *id == after) == Some(seqs.iter().filter(|(id, _)| *id == before).count()));
    ensure!(export["earlier"][0]["session"] == json!(before) && export["next"] == Value::Null, "{export}");
    ensure!(export["events"].to_string().contains("secret2") && export["events"].to_string().contains("it is me 2"));
    // An invalid token, or that of an identified visitor, merges nothing but does not fail the request.
    for was in ["v1.nonsense", verified[1].1["token"].as_str().context("no token")?] {
        let identified = identify_from(&desk, "u9", &key, was).await?;
        ensure!(identified["merged"] == false, "{identified}");
    }
    // Erasing the visitor erases both sessions.
    let (session, identified) = &verified[0];
    let visitor = identified["visitor"].as_str().context("no visitor")?;
    desk.call_ok(&desk.owner, "DELETE", &format!("/v1/visitors/{visitor}"), None).await?;
    for (session, visitor) in [(*session, visitor.parse()?), (pages[0].0.session, pages[0].0.visitor)] {
        let all = desk.all_texts(session, visitor).await?;
        ensure!(!all.contains("secret0") && !all.contains("it is me 0"), "a text survived the erasure");
    }
    Ok(())
}

fn text(value: &Value) -> anyhow::Result<&str> {
    value.as_str().context("no text")
}

/// Sends a page's proof of identity to the site.
async fn identify(desk: &Desk, identity: Value) -> anyhow::Result<Answer> {
    desk.call("", "POST", &format!("/v1/sites/{SITE}/visitors"), Some(json!({ "identity": identity }))).await
}

/// Starts a client with the token that a visitor was given.
fn device(desk: &Desk, identity: &Value) -> anyhow::Result<Person> {
    let (token, visitor) =
        (identity["token"].as_str().context("no token")?, identity["visitor"].as_str().context("no visitor")?);
    let me = Party::Visitor(visitor.parse()?);
    Ok(Person::start(Config::new(desk.cluster.clients_from(0), token.to_owned(), me)))
}

async fn check_logout_and_key_removal(
    desk: &Desk,
    key: &[u8],
    first: &Value,
    session: SessionId,
    phone: Person,
    laptop: &Person,
) -> anyhow::Result<()> {
    // A device that logs out loses its access. The other device keeps it.
    let phone_token = first["token"].as_str().context("no token")?;
    desk.call_ok(phone_token, "POST", "/v1/visitors/logout", None).await?;
    // This also disconnects its open page.
    let error =
        wait::until("the device is disconnected", DEFAULT_TIMEOUT, async || phone.received.lock().broken.clone())
            .await?;
    ensure!(error == "unauthorized", "{error}");
    drop(phone);
    let reconnected = device(desk, first)?;
    let error =
        wait::until("the device is disconnected", DEFAULT_TIMEOUT, async || reconnected.received.lock().broken.clone())
            .await?;
    ensure!(error == "unauthorized", "{error}");
    laptop.client.send(session, "still here").await?;
    // A removed key no longer verifies anyone, and visitors who were verified with it lose their access.
    let by_key = json_of(&identify(desk, json!({ "token": token(key, "u17", "j5") })).await?)?;
    let tablet = device(desk, &by_key)?;
    tablet.client.send(session, "from the tablet").await?;
    desk.call_ok(&desk.owner, "DELETE", "/v1/identity-keys/one", None).await?;
    let error =
        wait::until("the tablet is disconnected", DEFAULT_TIMEOUT, async || tablet.received.lock().broken.clone())
            .await?;
    ensure!(error == "unauthorized", "{error}");
    let transcript = desk.call(text(&by_key["token"])?, "GET", "/v1/visitors/transcript", None).await?;
    ensure!(transcript.status == 401, "{}", transcript.text());
    laptop.client.send(session, "the other key stands").await?;
    let rejected = wait::until("the removed key is refused", DEFAULT_TIMEOUT, async || {
        let response = identify(desk, json!({ "token": token(key, "u17", "j4") })).await.ok()?;
        (response.status == 401).then_some(())
    });
    rejected.await
}

#[tokio::test]
async fn retention_and_bulk_erasure_delete_data_despite_a_failover() -> anyhow::Result<()> {
    let day = DAY_S.to_string();
    let mut desk = Desk::start(&["--retention-day-s", &day]).await?;
    let mut chats = Vec::new();
    for number in 0..6 {
        let (session, visitor, person) = desk.start_chat(&format!("secret{number}")).await?;
        chats.push((session, visitor, person));
    }
    let closed = &chats[..4];
    for (session, ..) in closed {
        desk.ann.client.close(*session).await?;
    }
    desk.cluster.kill(2);

    // Several visitors are erased by their IDs, one of them with an open conversation. A retry gets the same response.
    let (open, open_visitor, _) = &chats[4];
    let visitors: Vec<String> = [chats[0].1, chats[1].1, *open_visitor].iter().map(ToString::to_string).collect();
    let mut body = json!({ "visitors": visitors });
    body["visitors"].as_array_mut().context("not a list")?.push(json!("00000000000000000000000000000009"));
    for _ in 0..2 {
        let erased = desk.call_ok(&desk.owner, "POST", "/v1/visitors/erase", Some(body.clone())).await?;
        ensure!(erased["erased"].as_array().map(Vec::len) == Some(3), "{erased}");
        ensure!(erased["unknown"] == json!(["00000000000000000000000000000009"]), "{erased}");
    }
    for (number, (session, visitor)) in
        [(0, (chats[0].0, chats[0].1)), (1, (chats[1].0, chats[1].1)), (4, (*open, *open_visitor))]
    {
        let texts = desk.all_texts(session, visitor).await?;
        ensure!(!texts.contains(&format!("secret{number}")), "{texts}");
    }
    // A visitor who was not erased is still there, and their data can be exported.
    let export = desk.call_ok(&desk.owner, "GET", &format!("/v1/visitors/{}/export", chats[2].1), None).await?;
    ensure!(export["events"].to_string().contains("secret2") && export["next"] == Value::Null, "{export}");

    // Closed conversations older than a day are deleted automatically, even under another leader. Open ones stay.
    desk.cluster.restart(&[2]).await?;
    let shorter = json!({ "retention_days": 1, "expire_inactive_customers": false });
    let key = create_key(&desk.cluster.node(1).client, &desk.owner, "settings", &["settings:write"]).await?;
    let refused = desk.call(&key, "PUT", "/v1/settings", Some(shorter.clone())).await?;
    ensure!(refused.status == 403 && refused.text().contains("visitors:erase"), "{}", refused.text());
    desk.call_ok(&desk.owner, "PUT", "/v1/settings", Some(shorter)).await?;
    for number in [2, 3] {
        let (session, visitor, _) = &chats[number];
        let expired = wait::until("the conversation has expired", Duration::from_secs(60), async || {
            let texts = desk.all_texts(*session, *visitor).await.ok()?;
            (!texts.contains(&format!("secret{number}"))).then_some(())
        });
        expired.await?;
    }
    let (session, _, visitor) = &chats[5];
    let seen = visitor.client.history(*session, HistoryFrom::After(0), None).await?;
    ensure!(seen.events.iter().zip(1..).all(|(event, seq)| event.seq == seq), "the history has a gap");
    let has_message = |text: &str| {
        seen.events.iter().any(|event| matches!(&event.kind, EventKind::Message { text: stored, .. } if stored == text))
    };
    ensure!(has_message("secret5"), "an open conversation must be kept: {seen:?}");
    // Deletion keeps the sequence numbers, so the visitor can still send messages in the same session.
    let (session, _, visitor) = &chats[3];
    visitor.client.send(*session, "back again").await?;
    let seen = visitor.client.history(*session, HistoryFrom::After(0), None).await?;
    ensure!(seen.events.iter().zip(1..).all(|(event, seq)| event.seq == seq), "the history has a gap");
    ensure!(seen.events.iter().any(|event| event.kind == EventKind::Gone), "{seen:?}");
    Ok(())
}

#[tokio::test]
async fn agents_see_online_visitors_and_their_pages_after_a_failover() -> anyhow::Result<()> {
    let mut desk = Desk::start(&[]).await?;
    let (new, visitor) = Person::visitor(&desk.cluster, 1).await?;
    let page = |url: &'static str, at| PageSeen { url: url.into(), title: "<b>Shop</b>".into(), at };
    let trail = vec![page("https://shop.example/?utm_source=mail", 1_000), page("https://shop.example/shoes", 2_000)];
    let visit =
        Visit { session: new.session, trail, referrer: Some("https://search.example/".into()), visits: Some(3) };
    let online = async || desk.call_ok(&desk.ann_token, "GET", "/v1/visitors/online", None).await;
    let is_online = |seen: &Value| seen["visitors"].as_array().is_some_and(|all| all.len() == 1);
    wait::until("a visitor is online", DEFAULT_TIMEOUT, async || online().await.ok().filter(is_online)).await?;
    visitor.client.visit(visit).await?;
    let check = |seen: &Value| -> anyhow::Result<()> {
        let entry = &seen["visitors"][0];
        ensure!(
            entry["session"] == new.session.to_string() && entry["tabs"] == 1 && entry["identified"] == false,
            "{entry}"
        );
        ensure!(
            entry["visit"]["trail"][1]["url"] == "https://shop.example/shoes" && entry["visit"]["visits"] == 3,
            "{entry}"
        );
        ensure!(entry["visit"]["trail"][0]["title"] == "<b>Shop</b>", "the title must be plain text: {entry}");
        let times = [&entry["visit"]["trail"][0]["at_ms"], &entry["visit"]["trail"][1]["at_ms"]];
        ensure!(times == [1_000, 2_000] && entry["visit"]["trail"].as_array().map(Vec::len) == Some(2), "{entry}");
        ensure!(entry["visit"]["referrer"] == "https://search.example/", "{entry}");
        ensure!(entry["since_ms"].as_u64().is_some_and(|since| since > 0), "{entry}");
        ensure!(entry["campaign"] == json!({ "utm_source": "mail" }), "{entry}");
        Ok(())
    };
    // The response is the same on every node.
    for node in desk.cluster.members() {
        check(&json_of(&call(&node.client, &desk.ann_token, "GET", "/v1/visitors/online", None).await?)?)?;
    }
    // Another site sees no visitors, and the URL of a page must be valid.
    admin_call(&desk.cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    let (_, eve) = add_account(&desk.cluster, "shop", "eve", "owner").await?;
    let seen = desk.call_ok(&eve, "GET", "/v1/visitors/online", None).await?;
    ensure!(seen["visitors"] == json!([]) && seen["count"] == 0, "{seen}");
    let invalid_visit =
        Visit { session: new.session, trail: vec![page("javascript:alert(1)", 3_000)], referrer: None, visits: None };
    let other = Person::visitor(&desk.cluster, 0).await?;
    ensure!(
        code(other.1.client.visit(Visit { session: other.0.session, ..invalid_visit }).await)? == ErrorCode::BadRequest
    );
    drop(other);
    // Kill the node that holds the visit. The client then reports it to another node.
    desk.cluster.kill(2);
    let relisted = wait::until("the visit is listed again", DEFAULT_TIMEOUT, async || {
        let seen = desk.call_ok(&desk.ann_token, "GET", "/v1/visitors/online", None).await.ok()?;
        (is_online(&seen) && seen["visitors"][0]["visit"].is_object()).then_some(seen)
    });
    check(&relisted.await?)?;
    drop(visitor);
    check_user_agents(&desk).await?;
    let offline = wait::until("the visitor is offline", DEFAULT_TIMEOUT, async || {
        let seen = desk.call_ok(&desk.ann_token, "GET", "/v1/visitors/online", None).await.ok()?;
        (seen["visitors"] == json!([])).then_some(())
    });
    offline.await
}

/// The browser, system and device come from the client's `User-Agent`, and are null without it.
async fn check_user_agents(desk: &Desk) -> anyhow::Result<()> {
    let chrome = "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/120.0.0.0 Safari/537.36";
    let phone = "Mozilla/5.0 (iPhone; CPU iPhone OS 17_1 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/17.1 Mobile/15E148 Safari/604.1";
    for (user_agent, expected) in [
        (Some(chrome), json!(["Chrome 120.0.0.0", "Windows 10 NT 10.0", "pc"])),
        (Some(phone), json!(["Safari 17.1", "iPhone 17.1", "smartphone"])),
        (None, json!([null, null, null])),
    ] {
        let addr = &desk.cluster.node(3).client;
        let new = http::create_visitor(addr, SITE).await?;
        let headers: Vec<_> = user_agent.map(|user_agent| ("user-agent", user_agent)).into_iter().collect();
        let mut socket = Socket::open_with(addr, &headers).await?;
        let hello = json!({ "id": 1, "hello": { "token": new.token, "device": "d" } });
        ensure!(!socket.ask(&hello, DEFAULT_TIMEOUT, &mut Vec::new()).await?["welcome"].is_null());
        let online = wait::until("the visitor is online", DEFAULT_TIMEOUT, async || {
            let seen = desk.call_ok(&desk.ann_token, "GET", "/v1/visitors/online", None).await.ok()?;
            let is_match = |one: &&Value| one["session"] == new.session.to_string();
            seen["visitors"].as_array()?.iter().find(is_match).cloned()
        });
        let online = online.await?;
        let actual = json!([online["browser"], online["system"], online["device"]]);
        ensure!(actual == expected && online["visit"].is_null(), "{user_agent:?}: {online}");
    }
    Ok(())
}
