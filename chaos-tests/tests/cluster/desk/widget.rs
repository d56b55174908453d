//! Tests what the widget needs from a node: its configuration, the logo, its headers, and playable files.

use crate::desk::attachments::{get, noise, png, uploaded};
use crate::support::*;
use harness::http::{self as plain, header};
use harness::socket::Socket;

/// Waits until the public configuration has these values.
async fn configuration_has(addr: &str, expected: Value) -> anyhow::Result<Value> {
    let read = async || {
        let view = json_of(&get(addr, "", "/v1/sites/shop/widget").await.ok()?).ok()?;
        expected.as_object()?.iter().all(|(name, value)| view[name] == *value).then_some(view)
    };
    wait::until("the configuration changed", DEFAULT_TIMEOUT, read).await.with_context(|| expected.to_string())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn widget_configuration_reflects_agents_triggers_bots_teams_and_email() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).client;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    let (_, owner) = add_account(&cluster, "shop", "olga", "owner").await?;
    let put = async |path: &str, body: Value| call_ok(&cluster, &owner, "PUT", path, Some(body)).await;
    put("/v1/mail", json!({ "on": true, "base_url": "https://chat.shop.example" })).await?;
    put("/v1/teams/t1", json!({ "name": "Sales" })).await?;
    put("/v1/teams/t2", json!({ "name": "Care" })).await?;
    put("/v1/triggers/off", json!({ "text": "Hello", "enabled": false })).await?;
    put("/v1/bots/night", json!({ "on": true, "hours": "closed" })).await?;
    // No team is offered, but a page can name one.
    let teams = json!([{ "team": "t1", "name": "Sales", "available": false }, { "team": "t2", "name": "Care", "available": false }]);
    let nothing = json!({ "open": true, "available": false, "triggers": false, "bot": false, "choose_team": false,
        "email_replies": false, "teams": teams });
    configuration_has(addr, nothing).await?;

    put("/v1/seats/olga", json!({ "capacity": 3, "teams": ["t2"] })).await?;
    let _console = Socket::hello(addr, &owner, None).await?;
    put("/v1/triggers/on", json!({ "text": "Hello" })).await?;
    put("/v1/bots/night", json!({ "hours": "open" })).await?;
    put("/v1/appearance", json!({ "teams": ["t1", "t2"] })).await?;
    let teams = json!([{ "team": "t1", "name": "Sales", "available": false }, { "team": "t2", "name": "Care", "available": true }]);
    configuration_has(
        addr,
        json!({ "available": true, "triggers": true, "bot": true, "choose_team": true, "teams": teams }),
    )
    .await?;
    put("/v1/me/seat", json!({ "state": "away" })).await?;
    configuration_has(addr, json!({ "available": false })).await?;

    let wrong = json!({ "text": "x", "when": [{ "fact": "visit.page_s", "at_least": "20" }] });
    for (path, body, field) in [
        ("/v1/triggers/t", wrong, "when[0].at_least"),
        ("/v1/mail", json!({ "missed_after_s": 2.5 }), "missed_after_s"),
    ] {
        let refused = json_of(&call(addr, &owner, "PUT", path, Some(&body)).await?)?;
        ensure!(
            refused["detail"].as_str().is_some_and(|detail| detail.starts_with(&format!("{field}: "))),
            "{refused}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn logo_and_custom_fields_reach_a_widget_that_restricts_origins() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).client;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    let (_, owner) = add_account(&cluster, "shop", "olga", "owner").await?;
    let bearer = format!("Bearer {owner}");
    let set_logo = async |bytes: &[u8]| {
        plain::Connection::open(addr)
            .await?
            .request("PUT", "/v1/appearance/logo", &[("Authorization", &bearer)], bytes)
            .await
    };
    ensure!(set_logo(b"<svg/>").await?.status == 422);
    let url = json_of(&set_logo(&png(640, 160)).await?)?["logo"].as_str().context("no logo")?.to_owned();
    let field = json!({ "name": "topic", "required": true, "type": "select", "label": { "en": "Topic" },
        "options": [{ "value": "returns", "label": { "zh-CN": "退货" } }] });
    let mut appearance = json!({ "offset_y": 80, "label": { "en": "Help" }, "hide_branding": true, "fields": [field] });
    let mut body = appearance.clone();
    body["origins"] = json!(["https://shop.example"]);
    call_ok(&cluster, &owner, "PUT", "/v1/appearance", Some(body)).await?;
    appearance["logo"] = url.as_str().into();
    configuration_has(addr, json!({ "appearance": appearance })).await?;
    let logo = get(addr, "", &url).await?;
    ensure!(
        header(&logo.head, "content-type") == Some("image/png") && logo.body.starts_with(b"\x89PNG"),
        "{}",
        logo.head
    );
    ensure!(json_of(&set_logo(b"").await?)?["logo"].is_null() && get(addr, "", &url).await?.status == 404);

    let page = get(addr, "", "/widget/?site=shop").await?;
    ensure!(header(&page.head, "cross-origin-embedder-policy") == Some("require-corp"), "{}", page.head);
    ensure!(header(&page.head, "cross-origin-resource-policy") == Some("cross-origin"), "{}", page.head);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn audio_has_its_type_and_is_served_in_ranges() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).client;
    let visitor = http::create_visitor(addr, SITE).await?;
    let wav = [&b"RIFF\0\0\0\0WAVEfmt "[..], &noise(1, 600_000)].concat();
    let file = uploaded(addr, &visitor.token, "/v1/attachments?name=note", "", &wav).await?;
    ensure!(file["type"] == "audio/wav", "{file}");
    let url = file["url"].as_str().context("no URL")?;
    // A file is stored in chunks of 262,144 bytes.
    for (range, part) in [("0-1", 0..2), ("262143-524290", 262_143..524_291), ("-5", wav.len() - 5..wav.len())] {
        let response = plain::get(addr, url, &[("Range", &format!("bytes={range}"))]).await?;
        let expected = format!("bytes {}-{}/{}", part.start, part.end - 1, wav.len());
        ensure!(
            response.status == 206 && header(&response.head, "content-range") == Some(&expected),
            "{}",
            response.head
        );
        ensure!(response.body == wav[part] && header(&response.head, "content-type") == Some("audio/wav"), "{range}");
    }
    ensure!(plain::get(addr, url, &[("Range", "bytes=700000-")]).await?.status == 416);
    ensure!(get(addr, "", url).await?.body == wav);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unknown_websocket_version_is_refused_with_the_supported_one() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).client;
    let handshake = [
        ("Connection", "Upgrade"),
        ("Upgrade", "websocket"),
        ("Sec-WebSocket-Version", "99"),
        ("Sec-WebSocket-Protocol", "everdesk.v1.json"),
    ];
    let refused = plain::Connection::open(addr).await?.request("GET", "/v1/ws", &handshake, b"").await?;
    ensure!(refused.status == 400 && header(&refused.head, "sec-websocket-version") == Some("13"), "{}", refused.head);
    Ok(())
}
