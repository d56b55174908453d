//! Fills a release with the features of format version 4, in the sites `shop` and `vault`.
//! Invariant: no remaining timer changes a recorded response later, and nothing is waiting to be sent.

use super::secrets::{EncryptedSession, Secrets, totp_code};
use super::*;
use crate::accounts::passkeys;
use crate::bots::plugins;
use crate::bots::shop::{Shop, Visitor};
use crate::channels::callbacks::{Content, KINDS, Kind, SECRET};
use crate::channels::mock::{Fault, Mock};
use base64ct::{Base64UrlUnpadded, Encoding};
use everdesk_client::encryption::{AgentSession, DeviceKey, KeyringApi, SigningKey, Suite, VisitorSession, site_key};
use harness::http::Connection;
use proto::client::{Act, HistoryFrom};
use ring::hmac;

/// A PNG file with one pixel.
pub const LOGO_HEX: &str = "89504e470d0a1a0a0000000d49484452000000010000000108000000003a7e9b55\
    0000000a49444154789c636000000002000148afa4710000000049454e44ae426082";

pub struct SeededCluster {
    pub cluster: Cluster,
    pub requests: Vec<Request>,
    pub secrets: Secrets,
}

pub async fn all(cluster: Cluster) -> anyhow::Result<SeededCluster> {
    let shop = add_site(cluster, "shop").await?;
    settings(&shop).await?;
    bots(&shop).await?;
    customers(&shop).await?;
    channels(&shop).await?;
    email(&shop).await?;
    plugins(&shop).await?;
    let (agent, agent_totp) = sign_in(&shop).await?;
    let operator_totp = operators(&shop).await?;
    let mut requests = close_and_list(&shop).await?;
    requests.push(Request::new(&agent, "/v1/me/sign-in".to_owned()));

    let (shop_owner, vault) = (shop.owner.token, add_site(shop.cluster, "vault").await?);
    let signing = SigningKey::generate(Suite::P256);
    let (session, visitor, device) = end_to_end(&vault, &signing).await?;
    let merged = identify_while_encrypted(&vault, &signing).await?;
    let paths = format!("end-to-end conversations/{session} conversations/{session}/events conversations/{merged}");
    requests.extend(Request::each(&vault.owner.token, "/v1/", &paths));
    let secrets =
        Secrets { shop_owner, agent_totp, operator_totp, vault_owner: vault.owner.token, session, visitor, device };
    Ok(SeededCluster { cluster: vault.cluster, requests, secrets })
}

pub async fn add_site(cluster: Cluster, name: &'static str) -> anyhow::Result<Shop> {
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": name })).await?;
    let shop = Shop::on(cluster, name).await?;
    shop.put("/v1/settings", no_login_expiry_settings()).await?;
    shop.add_entries().await?;
    Ok(shop)
}

async fn upload(shop: &Shop, path: &str, file: &[u8]) -> anyhow::Result<()> {
    let response = shop.upload(path, file).await?;
    ensure!(response.status == 200, "{path}: {}", response.text());
    Ok(())
}

pub async fn wait_for_text(shop: &Shop, path: &str, text: &str) -> anyhow::Result<()> {
    shop.wait_for(path, |found| found.to_string().contains(text)).await.map(drop)
}

/// Teams, response targets, the widget, and a personal canned reply.
async fn settings(shop: &Shop) -> anyhow::Result<()> {
    let targets = json!([{ "team": "t2", "first_response_seconds": 1 }]);
    let field = json!({ "name": "topic", "required": true, "type": "select", "label": { "en": "Topic" },
        "options": [{ "value": "returns", "label": { "zh-CN": "退货" } }] });
    for (path, body) in [
        ("/v1/teams/t2", json!({ "name": "Sales" })),
        ("/v1/rules", json!({ "routes": [{ "team": "t2" }] })),
        ("/v1/sla", json!({ "first_response_seconds": 600, "next_response_seconds": 900, "teams": targets })),
        (
            "/v1/appearance",
            json!({ "offset_y": 80, "label": { "en": "Help" }, "suggestions": true, "fields": [field] }),
        ),
        ("/v1/canned/mine", json!({ "text": "Best, Olga", "mine": true })),
    ] {
        shop.put(path, body).await?;
    }
    upload(shop, "/v1/appearance/logo", &hex::decode(LOGO_HEX)?).await
}

/// Answers from the knowledge base and an LLM, a handoff, a question to review, an experiment and a model file.
async fn bots(shop: &Shop) -> anyhow::Result<()> {
    upload(shop, "/v1/knowledge?file=faq.csv", b"Title,Question,Answer\nGifts,Do you wrap gifts?,Yes.\n").await?;
    shop.set_bot("helper", json!({})).await?;
    let reviewed = shop.visitor().await?;
    shop.ask(&reviewed, "Does linen shrink?").await?.expect_suggestions()?;
    shop.post(&reviewed.path("/takeover"), Value::Null).await?;
    shop.post(&reviewed.path("/events"), json!({ "text": "Only a little." })).await?;
    reviewed.close().await?;
    wait_for_text(shop, "/v1/reviews", "linen").await?;
    let impatient = shop.visitor().await?;
    shop.ask(&impatient, "When are you open?").await?;
    impatient.request_person().await?;

    let llm = shop.add_llm(json!({ "key": SECRET })).await?;
    llm.answer(&["Handbook"], "Yes, it is **dishwasher safe**.");
    shop.set_bot("helper", json!({ "llm": "main" })).await?;
    let variants = json!([{ "name": "old", "percent": 0 }, { "name": "new", "percent": 100, "bot": "helper" }]);
    shop.put("/v1/experiments/welcome", json!({ "goal": "purchase", "variants": variants })).await?;
    let buyer = shop.visitor().await?;
    let as_buyer = |path, body| call_ok(&shop.cluster, &buyer.created.token, "POST", path, Some(body));
    as_buyer("/v1/visitors/experiments", json!({})).await?;
    shop.ask(&buyer, "When are you open?").await?;
    shop.ask(&buyer, "Is the kettle dishwasher safe?")
        .await?
        .expect_answer("llm", "Yes, it is **dishwasher safe**.")?;
    buyer.close().await?;
    buyer.person.client.act(buyer.session, Act::Rate { conversation: 1, score: 4, comment: String::new() }).await?;
    as_buyer("/v1/visitors/conversions", json!({ "goal": "purchase" })).await?;

    let [questions, model] = ["questions.csv", "model"].map(|name| shop.cluster.dir().join(name).display().to_string());
    std::fs::write(&questions, "text,label\nThese boots pinch,Returns\nIs anyone there at noon,Hours\n")?;
    shop.cluster
        .offline(&["knowledge", "train", "--train", &questions, "--out", &model, "--threshold", "0.95"], "")
        .await?;
    for (path, body) in [
        ("/v1/experiments/welcome", json!({ "on": false })),
        ("/v1/connectors/main", json!({ "on": false })),
        ("/v1/bots/helper", json!({ "on": false })),
        ("/v1/bots/from-file", json!({ "on": false })),
        ("/v1/bots/removed", json!({ "on": false })),
    ] {
        shop.put(path, body).await?;
    }
    shop.delete("/v1/bots/removed").await?;
    upload(shop, "/v1/bots/from-file/model", &std::fs::read(model)?).await
}

/// An edited note with a file, and a customer who is corrected and merged into an imported one.
async fn customers(shop: &Shop) -> anyhow::Result<()> {
    let visitor = shop.visitor().await?;
    visitor.send("I am Mia").await?;
    let file = fill::upload(&shop.cluster, &shop.owner.token, visitor.session, "scan.txt", b"a scan").await?;
    let note =
        shop.post(&visitor.path("/events"), json!({ "note": { "text": "card", "attachments": [file] } })).await?;
    shop.post(&visitor.path("/events"), json!({ "edit": { "of": note["seq"], "text": "voucher" } })).await?;
    visitor.close().await?;
    let path = format!("/v1/customers/{}", visitor.session);
    shop.put(&path, json!({ "name": "Mia", "phone": "+1 202 555 0147" })).await?;
    let imported = shop.post("/v1/customers", json!({ "email": "mia@home.example" })).await?;
    shop.post(&format!("{path}/merge"), json!({ "into": imported["session"] })).await.map(drop)
}

/// An account and a conversation on every platform, with a received file, a failed reply, an edit and a receipt.
async fn channels(shop: &Shop) -> anyhow::Result<()> {
    let nodes = shop.cluster.clients_from(0);
    let writer = create_key(&nodes[0], &shop.owner.token, "replies", &["conversations:write"]).await?;
    for kind in KINDS {
        let (mock, account) = (Mock::start(kind).await?, format!("/v1/channel-accounts/{}", kind.name()));
        shop.put(&account, mock.account()).await?;
        mock.callback(1, 1, Content::Text("my parcel is late"))?.deliver(&nodes, 0).await?;
        let inbox = format!("/v1/inbox?channel={}", kind.name());
        let inbox = shop.wait_for(&inbox, |inbox| inbox["lines"][0].is_object()).await?;
        let events =
            format!("/v1/conversations/{}/events", inbox["lines"][0]["session"].as_str().context("no session")?);
        let reply = || call_ok(&shop.cluster, &writer, "POST", &events, Some(json!({ "text": "Sorry" })));
        reply().await?;
        wait_for_text(shop, &events, r#""state":"sent""#).await?;
        if kind == Kind::Telegram {
            mock.callback(1, 2, Content::Image)?.deliver(&nodes, 0).await?;
            wait_for_text(shop, &events, "image/png").await?;
            mock.state().faults.extend([Fault::Refuse; 2]);
            let (seq, failed) = (reply().await?["seq"].take(), r#""state":"failed""#);
            wait_for_text(shop, &events, failed).await?;
            shop.post(&events.replace("/events", "/resend"), json!({ "seq": seq })).await?;
            shop.wait_for(&events, |page| page.to_string().matches(failed).count() == 2).await?;
        }
        if kind == Kind::Api {
            let request = mock.state().requests.last().cloned().unwrap_or_default();
            let reply_id = harness::http::header(&request, "webhook-id");
            for body in [
                json!({ "type": "edit", "id": "e1", "of": "1000001", "user": { "id": "1" }, "text": "it has come" }),
                json!({ "type": "status", "of": reply_id, "user": { "id": "1" }, "status": "read" }),
            ] {
                mock.sign(&body.to_string(), now_ms()? / 1_000)?.deliver(&nodes, 0).await?;
            }
        }
        // WhatsApp does not poll, so its account can stay enabled, and a later test can check its secret.
        shop.put(&account, json!({ "on": kind == Kind::Whatsapp })).await?;
    }
    Ok(())
}

/// An agent's address, and a conversation by email. The reply creates the session's signing key.
async fn email(shop: &Shop) -> anyhow::Result<()> {
    shop.put("/v1/mail", json!({ "on": true, "sender": "Shop", "base_url": "https://chat.shop.example" })).await?;
    shop.put("/v1/me/email", json!({ "email": "olga@shop.example", "password": PASSWORD })).await?;
    let account = json!({ "platform": "email", "fields": { "address": "support@shop.example" } });
    shop.put("/v1/channel-accounts/support", account).await?;
    let address = &shop.cluster.node(1).client;
    let key = create_key(address, &shop.owner.token, "mail", &["mail:receive", "conversations:write"]).await?;
    let bearer = format!("Bearer {key}");
    let headers = [("Authorization", bearer.as_str()), ("Content-Type", "message/rfc822")];
    let email = b"From: ada@example.org\r\nTo: support@shop.example\r\nSubject: Order 7\r\n\
        Message-ID: <1@example.org>\r\n\r\nWhere is my parcel?\r\n";
    let received = Connection::open(address).await?.request("POST", "/v1/mail/inbound/mime", &headers, email).await?;
    let path = format!("/v1/conversations/{}", json_of(&received)?["session"].as_str().context(received.text())?);
    let events = format!("{path}/events");
    call_ok(&shop.cluster, &key, "POST", &events, Some(json!({ "text": "It has left." }))).await?;
    // Replies by email are collected for a while before they are sent.
    let is_sent = async || shop.get(&events).await.ok()?.to_string().contains("platform_id").then_some(());
    wait::until("the reply is sent", 4 * WAIT_TIMEOUT, is_sent).await?;
    shop.post(&format!("{path}/transcript/mail"), json!({})).await?;
    shop.wait_for("/v1/mail/queue", |queue| !queue.to_string().contains("session")).await.map(drop)
}

/// A plug-in that has handled an event, and a message filter with a secret.
async fn plugins(shop: &Shop) -> anyhow::Result<()> {
    let add = async |name: &str, action: Value, settings: Value| {
        let module = plugins::module("global.get 0", &[json!({ "actions": [action] })])?;
        upload(shop, &format!("/v1/plugins/{name}/module"), &module).await?;
        shop.put(&format!("/v1/plugins/{name}"), settings).await
    };
    add("crm", json!({ "note": "synced" }), json!({ "events": ["message"] })).await?;
    let visitor = shop.visitor().await?;
    visitor.send("Hello").await?;
    wait_for_text(shop, &visitor.path("/events"), "synced").await?;
    shop.put("/v1/plugins/crm", json!({ "on": false })).await?;
    add("mask", json!({ "replace": "****" }), json!({ "filter": true, "secrets": { "KEY": SECRET } })).await?;
    visitor.send("4111").await.map(drop)
}

/// Single sign-on settings, and the agent `tom` with an authenticator app and a passkey. Returns his token and the
/// app's secret.
async fn sign_in(shop: &Shop) -> anyhow::Result<(String, String)> {
    let provider = Mock::start(Kind::Api).await?;
    let url = &provider.url;
    let discovery = json!({ "issuer": url, "authorization_endpoint": url, "token_endpoint": url,
        "jwks_uri": format!("{url}/keys") });
    let keys = json!({ "keys": [{ "kty": "RSA", "n": "AQAB", "e": "AQAB" }] });
    provider.state().pages.extend([("/.well-known/openid-configuration", (200, discovery)), ("/keys", (200, keys))]);
    let sso = json!({ "label": "Staff", "issuer": url, "client_id": "everdesk",
        "public_url": "https://chat.shop.example", "create_agents_for": "shop.example" });
    shop.put("/v1/sign-in", json!({ "require_second_factor": false, "sso": sso, "client_secret": SECRET })).await?;

    let (_, token) = add_account(&shop.cluster, shop.site, "tom", "agent").await?;
    let as_tom = |method, path, body| call_ok(&shop.cluster, &token, method, path, Some(body));
    let confirmed = as_tom("POST", "/v1/me/sign-in/confirm", json!({ "password": PASSWORD })).await?;
    let secret = confirmed["totp"]["secret"].as_str().context("no secret")?;
    let body = json!({ "confirmation": confirmed["confirmation"], "code": totp_code(secret)? });
    as_tom("PUT", "/v1/me/totp", body).await?;
    let added = passkeys::register(&shop.cluster.node(1).client, passkeys::DOMAIN, &token, &confirmed).await?;
    ensure!(added.status < 300, "{}", added.text());
    Ok((token, secret.to_owned()))
}

/// Alerts, a quota, settings with revisions, and a second factor for the admin password. Returns the secret of that
/// factor.
async fn operators(shop: &Shop) -> anyhow::Result<String> {
    let cluster = &shop.cluster;
    // Later nodes run without `--webhook-allow`, so they never connect to this address.
    let receiver = Mock::start(Kind::Api).await?;
    let alert = json!({ "format": "feishu", "url": receiver.url, "secret": SECRET });
    admin_call(cluster, "PUT", "/admin/v1/alerts/ops", &alert).await?;
    admin_call(cluster, "PUT", "/admin/v1/sites/shop/quota", &json!({ "mib": 512 })).await?;
    admin_call(cluster, "PUT", "/admin/v1/settings/peer_cipher", &json!({ "value": "sm4" })).await?;
    shop.put("/v1/settings", json!({ "archive_after_days": 90, "login_idle_days": 0, "login_max_days": 0 })).await?;

    admin_call(cluster, "POST", "/admin/v1/credentials/password", &json!({ "secret": PASSWORD })).await?;
    let prepared = admin_call(cluster, "POST", "/admin/v1/totp/setup", &json!({})).await?;
    let secret = prepared["totp"]["secret"].as_str().context("no secret")?;
    let body = json!({ "setup": prepared["setup"], "code": totp_code(secret)? });
    admin_call(cluster, "PUT", "/admin/v1/totp", &body).await?;
    Ok(secret.to_owned())
}

/// Closes all conversations of the shop, which ends their timers. Returns the requests that show its data.
async fn close_and_list(shop: &Shop) -> anyhow::Result<Vec<Request>> {
    let range = format!("from={}&to={}", now_ms()? - 3_600_000, now_ms()? + 3_600_000);
    let paths = format!(
        "sla appearance canned bots knowledge knowledge/Hours reviews connectors experiments experiments/welcome/report \
         customers channel-accounts mailboxes agent-emails plugins sign-in settings inbox?state=closed search?q=parcel \
         reports/bots?{range} reports/summary?{range}&group_by=channel reports/summary?{range}&group_by=team"
    );
    let mut requests = Request::each(&shop.owner.token, "/v1/", &paths);
    for conversation in shop.get("/v1/conversations").await?["conversations"].as_array().context("no list")? {
        let path = format!("/v1/conversations/{}", conversation["session"].as_str().context("no session")?);
        if conversation["state"] == "waiting" {
            shop.post(&format!("{path}/close"), json!({})).await?;
        }
        requests.extend([format!("{path}/events"), path].map(|path| Request::new(&shop.owner.token, path)));
    }
    requests.extend(Request::each(&shop.cluster.admin_token()?, "/admin/v1/", "alerts totp sites/shop/quota"));
    Ok(requests)
}

/// A keyring with an approved device, and an encrypted conversation. Returns its session and the keys of both sides.
pub async fn end_to_end(vault: &Shop, signing: &SigningKey) -> anyhow::Result<EncryptedSession> {
    // This conversation stays with its bot. It is not recorded, because it ends when the bot's timer fires.
    vault.set_bot("helper", json!({})).await?;
    vault.ask_first("When are you open?").await?;

    let address = &vault.cluster.node(1).client;
    let api = KeyringApi::new(address, &vault.owner.token);
    api.add_key(&signing.next_site_key(&api.get().await?)?).await?;
    let mut device = DeviceKey::generate(&api.enable(true).await?, vault.owner.id)?;
    let approval = signing.approve(&api.add_device("Laptop", &device).await?, &device.fingerprint())?;
    let site_secrets = device.unlock(&api.approve(approval).await?)?;

    let Visitor { session, person: visitor, .. } = vault.visitor().await?;
    let mut keys = VisitorSession::new(session, &signing.fingerprint());
    keys.start_conversation(&site_key(address, vault.site).await?)?;
    ensure!(visitor.client.send(session, "plain").await.is_err(), "plain text was accepted");
    visitor.client.send_content(session, keys.encrypt(&secrets::QUESTION.into())?).await?;
    let mut agent_keys = AgentSession::new(session);
    let question = visitor.client.history(session, HistoryFrom::After(0), None).await?.events.remove(0);
    agent_keys.decrypt(&site_secrets, &question)?;
    let owner = Party::Agent(vault.owner.id);
    let agent = Person::start(Config::new(vault.cluster.clients_from(0), vault.owner.token.clone(), owner));
    agent.wait("the assignment", |received| received.assignee(session)).await?;
    agent.client.send_content(session, agent_keys.encrypt(&site_secrets, &secrets::REPLY.into())?).await?;
    visitor.client.close(session).await?;
    Ok((session, keys, device))
}

/// A visitor proves their identity during an encrypted conversation. Returns the session in which it continues.
async fn identify_while_encrypted(vault: &Shop, signing: &SigningKey) -> anyhow::Result<String> {
    let visitor = vault.visitor().await?;
    let mut keys = VisitorSession::new(visitor.session, &signing.fingerprint());
    keys.start_conversation(&site_key(&vault.cluster.node(1).client, vault.site).await?)?;
    visitor.person.client.send_content(visitor.session, keys.encrypt(&"Hello".into())?).await?;

    let created = call_ok(&vault.cluster, &vault.owner.token, "PUT", "/v1/identity-keys/one", None).await?;
    let secret = Base64UrlUnpadded::decode_vec(created["secret"].as_str().context("no secret")?)?;
    let claims = json!({ "sub": "u1", "aud": vault.site, "exp": now_ms()? / 1_000 + 600, "jti": "1" });
    let parts = [json!({ "alg": "HS256" }), claims].map(|part| part.to_string().into_bytes());
    let signed = parts.map(|part| Base64UrlUnpadded::encode_string(&part)).join(".");
    let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &secret), signed.as_bytes());
    let token = format!("{signed}.{}", Base64UrlUnpadded::encode_string(signature.as_ref()));
    let body = json!({ "identity": { "token": token }, "was": visitor.created.token });
    let own = call_ok(&vault.cluster, "", "POST", "/v1/sites/vault/visitors", Some(body)).await?;
    let session = own["session"].as_str().context("no session")?;
    vault.wait_for(&format!("/v1/conversations/{session}"), |view| view["encrypted"] == true).await?;
    vault.post(&format!("/v1/conversations/{session}/close"), json!({})).await?;
    Ok(session.to_owned())
}
