//! Tests what channels refuse, and that their secrets stay on the nodes.

use super::callbacks::Callback;
use super::*;
use crate::bots::shop::NODE_ARGS;
use harness::http::Connection;
use std::path::Path;

async fn expect(addr: &str, callback: &Callback, status: u16) -> anyhow::Result<()> {
    let response = callback.post(addr).await?;
    ensure!(
        response.status == status,
        "{}: {} instead of {status}: {}",
        callback.path,
        response.status,
        response.text()
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_authentic_callbacks_are_stored() -> anyhow::Result<()> {
    let inbox = Inbox::start(1).await?;
    let addr = &inbox.nodes[0];
    for user in inbox.users(1) {
        let (mock, kind) = (user.mock, user.mock.kind);
        let forged = mock.callback(1, 1, Content::Text("forged"))?.forged();
        mock.state().history.clear();
        expect(addr, &forged, 401).await?;
        expect(addr, &Callback { query: String::new(), headers: Vec::new(), ..forged.clone() }, 401).await?;
        let is_reported = |account: &Value| account["error"]["detail"].to_string().contains("a callback was rejected");
        inbox.wait_for_account(kind, is_reported).await?;
        let head = format!("POST {} HTTP/1.1\r\nHost: x\r\nContent-Length: {}\r\n\r\n", forged.path, (3 << 20) + 1);
        let oversized = Connection::open(addr).await?.raw(head.as_bytes()).await?;
        ensure!(oversized.status == 413, "{kind:?}: {}", oversized.status);

        // Without an account's name in the path, the signature selects the account. A replay changes nothing.
        let authentic = Callback { path: "/v1/channels/shop".into(), ..mock.callback(1, 2, Content::Text("hello"))? };
        expect(addr, &authentic.clone().forged(), 401).await?;
        expect(addr, &authentic, 200).await?;
        expect(addr, &authentic, 200).await?;
        if matches!(kind, Kind::Wechat | Kind::Wecom | Kind::Api) {
            expect(addr, &mock.sign(&authentic.body, now_s()? - 3_600)?, 401).await?;
        }
        expect(addr, &mock.callback(1, 3, Content::Unknown)?, if kind == Kind::Api { 400 } else { 200 }).await?;
        match kind {
            Kind::Api => user.has_written(&["hello"]).await?,
            Kind::Telegram => user.has_written(&["hello", "[Unsupported message]"]).await?,
            _ => user.has_written(&["hello", "[Unsupported hologram]"]).await?,
        }
    }

    let User { mock, .. } = inbox.user(Kind::Wechat, 2);
    let message = mock.callback(2, 1, Content::Text("&e;"))?.body;
    for entity in ["\"expanded\"".to_owned(), format!("SYSTEM \"{}/entity\"", mock.url)] {
        expect(addr, &mock.sign(&format!("<!DOCTYPE xml [<!ENTITY e {entity}>]>{message}"), now_s()?)?, 401).await?;
    }
    ensure!(mock.state().requests.is_empty(), "an entity was loaded");
    let unknown = call(addr, &inbox.key, "GET", &inbox.user(Kind::Wechat, 2).path(""), None).await?;
    ensure!(unknown.status == 404, "{}", unknown.text());
    inbox.shop.delete("/v1/channel-accounts/wechat").await?;
    expect(addr, &mock.callback(1, 4, Content::Text("hello"))?, 404).await
}

/// The contents of all files below a directory, with compressed ones unpacked.
fn contents(dir: &Path) -> anyhow::Result<String> {
    let mut all = String::new();
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            all += &contents(&path)?;
            continue;
        }
        let mut bytes = std::fs::read(path)?;
        if let Ok(Some(length)) = zstd_safe::get_frame_content_size(&bytes) {
            let packed = std::mem::replace(&mut bytes, vec![0; usize::try_from(length)?]);
            zstd_safe::decompress(&mut bytes[..], &packed).ok().context("a chunk cannot be unpacked")?;
        }
        all += &String::from_utf8_lossy(&bytes);
    }
    Ok(all)
}

async fn check_webhook_move_needs_token(shop: &Shop, telegram: &Mock) -> anyhow::Result<()> {
    let (token, moved) = (format!("{APP}:{SECRET}"), format!("{}/moved", telegram.url));
    let path: &'static str = format!("/bot{token}/getWebhookInfo").leak();
    telegram.state().pages.insert(path, (200, json!({ "ok": true, "result": { "url": telegram.url } })));
    for bot_token in [None, Some(token)] {
        let body = json!({ "public_url": moved, "bot_token": bot_token });
        let tested = shop.post("/v1/channel-accounts/telegram/test", body).await?;
        let is_moved = telegram.state().requests.iter().any(|request| request.contains(&moved));
        ensure!(is_moved == bot_token.is_some() && tested["ok"] == is_moved, "{tested}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn secrets_are_in_no_log_response_audit_entry_or_backup() -> anyhow::Result<()> {
    let proxy = Mock::start(Kind::Api).await?;
    let url = proxy.url.replace("//", &format!("//everdesk:{SECRET}@"));
    let cluster = Cluster::start_with(1, &[&NODE_ARGS[..], &["--channel-proxy", &url]].concat()).await?;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    let inbox = Inbox::of(Shop::on(cluster, "shop").await?).await?;
    let (shop, mut seen) = (&inbox.shop, String::new());
    for user in inbox.users(1) {
        let path = format!("/v1/channel-accounts/{}", user.mock.kind.name());
        seen += &shop.put(&path, user.mock.account()).await?.to_string();
        let tested = shop.post(&format!("{path}/test"), json!({ "public_url": user.mock.url })).await?;
        ensure!(tested["ok"] == true, "{path}: {tested}");
        user.send(1, Content::Image).await?;
        user.mock.state().faults = [Fault::ExpireToken].into();
        user.reply("hello").await?;
    }
    try_join_all(inbox.mocks.iter().map(|mock| mock.shows(&["hello"]))).await?;
    let user = inbox.user(Kind::Telegram, 1);
    Box::pin(check_webhook_move_needs_token(shop, user.mock)).await?;
    user.mock.state().faults = [Fault::Refuse].into();
    user.has_states(&user.reply("refused").await?, &["other"]).await?;
    let is_listed = |account: &Value| account["failures"][0]["detail"].to_string().contains("/bot***/sendMessage");
    let accounts = inbox.wait_for_account(Kind::Telegram, is_listed).await?;
    ensure!(accounts["has_proxy"] == true && proxy.state().requests.is_empty(), "only `use_proxy` selects the proxy");
    // A stored secret must not be sent to a new URL, and the proxy must not be used for a custom URL.
    for (change, reason) in
        [(json!({ "base_url": proxy.url }), "entered again"), (json!({ "use_proxy": true }), "own API")]
    {
        let refused = shop.request(&shop.owner.token, "PUT", "/v1/channel-accounts/telegram", change).await?;
        ensure!(refused.status == 422 && refused.text().contains(reason), "{}", refused.text());
    }

    let audit =
        shop.wait_for("/v1/audit?limit=200", |log| log.to_string().contains("/channel-accounts/api/test")).await?;
    let (events, backups) = (shop.get("/v1/events").await?, shop.cluster.dir().join("backups"));
    shop.cluster.command(&["backup", "create", &backups.display().to_string()], "").await?;
    let metrics = call(&inbox.nodes[0], "", "GET", "/metrics", None).await?.text();
    for (source, text, known) in [
        ("the responses", format!("{seen}{accounts}"), "bot_token"),
        ("the events", events.to_string(), "Telegram returned"),
        ("the audit log", audit.to_string(), "telegram"),
        ("the metrics", metrics, "chat_channel_messages_total"),
        ("the log", std::fs::read_to_string(&shop.cluster.node(1).log)?, "a channel has failed"),
        ("the backup", contents(&backups)?, "phone_number_id"),
    ] {
        ensure!(text.contains(known), "{known} is not in {source}, so this check proves nothing");
        ensure!(!text.contains(SECRET), "a secret is in {source}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn key_links_a_channels_users_only_if_it_can_read_customers() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--webhook-allow", "127.0.0.0/8"]).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let client = &cluster.node(1).client;
    let narrow = create_key(client, &owner, "narrow", &["channels:write"]).await?;
    let reader = create_key(client, &owner, "reader", &["channels:write", "conversations:read"]).await?;
    let secret = format!("whsec_{}", "abcd".repeat(8));
    let url = format!("http://{client}/replies");
    for (key, fields, status) in [
        (&narrow, json!({ "url": url, "secret": secret }), 200),
        (&narrow, json!({ "link_users": "on" }), 403),
        (&reader, json!({ "link_users": "on" }), 200),
        (&narrow, json!({ "url": url, "secret": secret }), 403),
    ] {
        let body = json!({ "platform": "api", "fields": fields });
        let answer = call_any(&cluster, key, "PUT", "/v1/channel-accounts/app", Some(body)).await?;
        ensure!(answer.status == status, "{fields}: {}", answer.text());
    }
    Ok(())
}
