//! Tests the operators' alerts. Every target is a receiver that the test has started on loopback.

use super::shedding::pin;
use super::*;
use base64ct::{Base64, Encoding};
use harness::receiver::{Answer as Response, Delivery, Receiver};
use ring::hmac;

const FLAGS: [&str; 4] = ["--shards", "1", "--webhook-allow", "127.0.0.1/32"];

async fn add_target(cluster: &Cluster, name: &str, mut body: Value) -> anyhow::Result<Receiver> {
    let receiver = Receiver::start("127.0.0.1").await?;
    body["url"] = format!("{}?key=private", receiver.url()).into();
    admin_call(cluster, "PUT", &format!("/admin/v1/alerts/{name}"), &body).await?;
    Ok(receiver)
}

async fn alert_with(receiver: &Receiver, text: &str) -> anyhow::Result<Delivery> {
    wait::until(text, 2 * DEFAULT_TIMEOUT, async || {
        receiver.deliveries().into_iter().find(|alert| alert.text.contains(text))
    })
    .await
}

fn signature(key: &[u8], text: &str) -> String {
    Base64::encode_string(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes()).as_ref())
}

#[tokio::test]
async fn alerts_are_sent_at_most_once_a_minute() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &FLAGS).await?;
    let first = add_target(&cluster, "first", json!({ "format": "webhook" })).await?;
    pin(&cluster, 1).await?;
    let alert = alert_with(&first, "n1 sheds load at level 1").await?;
    ensure!(alert.body["type"] == "load_shedding" && alert.body["status"] == "firing", "{alert:?}");
    pin(&cluster, 2).await?;
    // An alert to a new target proves that the node has noticed the new level.
    let second = add_target(&cluster, "second", json!({ "format": "webhook" })).await?;
    alert_with(&second, "level 2").await?;

    let failing = Receiver::start("127.0.0.1").await?;
    failing.answer(|_, _| Response::Status(500, String::new()));
    admin_call(&cluster, "PUT", "/admin/v1/sites/demo/webhooks/crm", &json!({ "url": failing.url() })).await?;
    pin(&cluster, 0).await?;
    for _ in 0..10 {
        let (new, visitor) = Person::visitor(&cluster, 0).await?;
        visitor.client.send(new.session, "hello").await?;
    }
    alert_with(&first, "n1 has open circuit breakers for webhooks").await?;
    ensure!(first.deliveries().len() == 2, "{:?}", first.deliveries());
    Ok(())
}

#[tokio::test]
async fn new_meta_leader_reports_its_dead_predecessor() -> anyhow::Result<()> {
    let mut cluster = Cluster::start_with(3, &FLAGS).await?;
    let receiver = add_target(&cluster, "ops", json!({ "format": "webhook" })).await?;
    set(&cluster, "dead_after_s", "3").await?;
    let leader =
        wait::until("a meta leader", DEFAULT_TIMEOUT, async || cluster.status(1).await.ok()?.shards[0].leader).await?;
    cluster.kill(leader);
    ensure!(alert_with(&receiver, &format!("n{leader} is dead")).await?.body["type"] == "dead_nodes");
    Ok(())
}

#[tokio::test]
async fn each_format_has_its_body_signature_and_errors() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &FLAGS).await?;
    let test = async |receiver: &Receiver, response: Value| {
        receiver.answer(move |_, _| Response::Json(response.clone()));
        admin_call(&cluster, "POST", "/admin/v1/alerts/ops/test", &json!({})).await?;
        receiver.deliveries().pop().context("no delivery")
    };
    let is_test = |text: &Value| text.as_str().is_some_and(|text| text.ends_with("this is a test alert"));

    let wecom = add_target(&cluster, "ops", json!({ "format": "wecom" })).await?;
    let Delivery { path, body, .. } = test(&wecom, json!({ "errcode": 0, "errmsg": "ok" })).await?;
    ensure!(path == "/hook?key=private" && body["msgtype"] == "text" && is_test(&body["text"]["content"]), "{body}");
    ensure!(test(&wecom, json!({ "errcode": 93000 })).await.is_err_and(|error| error.to_string().contains("93000")));
    ensure!(test(&wecom, json!({})).await.is_err());

    let feishu = add_target(&cluster, "ops", json!({ "format": "feishu", "secret": "private" })).await?;
    let body = test(&feishu, json!({ "code": 0, "msg": "success" })).await?.body;
    let key = format!("{}\nprivate", body["timestamp"].as_str().context("no timestamp")?);
    ensure!(
        body["sign"] == signature(key.as_bytes(), "")
            && body["msg_type"] == "text"
            && is_test(&body["content"]["text"]),
        "{body}"
    );
    ensure!(test(&feishu, json!({ "code": 19021 })).await.is_err());
    for path in ["/admin/v1/alerts", "/admin/v1/audit"] {
        let shown = admin_call(&cluster, "GET", path, &json!({})).await?.to_string();
        ensure!(shown.contains("ops") && !shown.contains("private"), "{shown}");
    }

    let secret = format!("whsec_{}", Base64::encode_string(&[7; 32]));
    add_target(&cluster, "ops", json!({ "format": "webhook", "secret": secret })).await?;
    // A new URL keeps the format and the secret.
    let webhook = add_target(&cluster, "ops", json!({})).await?;
    let alert = test(&webhook, Value::Null).await?;
    let signed = format!("{}.{}.{}", alert.id, alert.timestamp, alert.text);
    ensure!(alert.signature == format!("v1,{}", signature(&[7; 32], &signed)), "{alert:?}");
    ensure!(add_target(&cluster, "ops", json!({ "format": "webhook", "secret": "short" })).await.is_err());
    admin_call(&cluster, "DELETE", "/admin/v1/alerts/ops", &json!({})).await?;
    ensure!(test(&webhook, Value::Null).await.is_err());
    Ok(())
}

#[tokio::test]
async fn restored_cluster_warns_until_its_targets_are_set_again() -> anyhow::Result<()> {
    let (old, mut new) = (Cluster::start_with(1, &FLAGS).await?, Cluster::empty(&FLAGS[2..])?);
    add_target(&old, "ops", json!({ "format": "webhook" })).await?;
    let [location, restored] = ["backups", "restored"].map(|name| new.dir().join(name).display().to_string());
    old.command(&["backup", "create", &location], "").await?;
    new.offline(&["backup", "restore", &location, "--keep-credentials", "--data-dir", &restored], "").await?;
    new.add_node(Some(restored.into()))?;
    new.run(1).await?;
    let warns = async || {
        let view = admin_call(&new, "GET", "/admin/v1/cluster", &json!({})).await?;
        anyhow::Ok(view["health"]["warnings"].to_string().contains("no alerts are sent to ops"))
    };
    ensure!(warns().await?);
    add_target(&new, "ops", json!({ "format": "webhook" })).await?;
    ensure!(!warns().await?);
    Ok(())
}

#[tokio::test]
async fn target_in_a_private_network_must_be_allowed() -> anyhow::Result<()> {
    let refused = add_target(&start().await?, "ops", json!({ "format": "webhook" })).await;
    ensure!(refused.is_err_and(|error| error.to_string().contains("--webhook-allow")));
    Ok(())
}
