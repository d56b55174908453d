//! Tests of browser push notifications on real nodes, with a receiver in place of the push service.

use super::devices::visitor;
use super::*;
use crate::requests::{call, json_of, push_subscription};
use base64ct::{Base64UrlUnpadded, Encoding};
use everdesk_client::http;
use harness::receiver::{Answer, Delivery, Receiver};
use ring::agreement::{ECDH_P256, EphemeralPrivateKey, UnparsedPublicKey, agree_ephemeral};
use ring::{aead, hmac, rand::SystemRandom};
use serde_json::json;

/// Allows the nodes to call receivers on this machine.
const ALLOW: [&str; 2] = ["--webhook-allow", "127.0.0.0/8"];
const SECRET: [u8; 16] = [7; 16];

/// The keys of a browser, which can decrypt one notification.
struct Browser {
    key: EphemeralPrivateKey,
    public: Vec<u8>,
}

impl Browser {
    fn new() -> anyhow::Result<Browser> {
        let key = EphemeralPrivateKey::generate(&ECDH_P256, &SystemRandom::new()).ok().context("no randomness")?;
        let public = key.compute_public_key().ok().context("no key")?.as_ref().to_vec();
        Ok(Browser { key, public })
    }

    fn subscription(&self, endpoint: &str) -> Value {
        let keys = [self.public.as_slice(), &SECRET].map(Base64UrlUnpadded::encode_string);
        json!({ "endpoint": endpoint, "keys": { "p256dh": keys[0], "auth": keys[1] } })
    }

    /// Decrypts the body of a push. Source: RFC 8291, section 3.
    fn read(self, body: &[u8]) -> anyhow::Result<Value> {
        ensure!(body.len() > 86 && body[20] == 65, "{body:?}");
        let (salt, sender, sealed) = (&body[..16], &body[21..86], &body[86..]);
        let derive = |key: &[u8], parts: &[&[u8]]| {
            hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), &parts.concat()).as_ref().to_vec()
        };
        let sender_key = UnparsedPublicKey::new(&ECDH_P256, sender);
        let shared = agree_ephemeral(self.key, &sender_key, <[u8]>::to_vec).ok().context("invalid sender key")?;
        let input = derive(&derive(&SECRET, &[&shared]), &[b"WebPush: info\0", &self.public, sender, &[1]]);
        let record = derive(salt, &[&input]);
        let key = derive(&record, &[b"Content-Encoding: aes128gcm\0", &[1]]);
        let nonce = derive(&record, &[b"Content-Encoding: nonce\0", &[1]]);
        let key = aead::UnboundKey::new(&aead::AES_128_GCM, &key[..16]).ok().context("no key")?;
        let nonce = aead::Nonce::try_assume_unique_for_key(&nonce[..12]).ok().context("no nonce")?;
        let mut text = sealed.to_vec();
        let text = aead::LessSafeKey::new(key).open_in_place(nonce, aead::Aad::empty(), &mut text);
        let text = text.ok().context("decryption failed")?;
        ensure!(text.last() == Some(&2), "no padding delimiter");
        Ok(serde_json::from_slice(&text[..text.len() - 1])?)
    }
}

async fn subscribe(cluster: &Cluster, token: &str, subscription: &Value) -> anyhow::Result<()> {
    let response = call(&cluster.node(1).client, token, "PUT", "/v1/me/push", Some(subscription)).await?;
    ensure!(response.status == 200 && json_of(&response)?["on"] == true, "{}", response.text());
    Ok(())
}

async fn is_subscribed(cluster: &Cluster, token: &str) -> Option<bool> {
    let response = call(&cluster.node(1).client, token, "GET", "/v1/me/push", None).await.ok()?;
    json_of(&response).ok()?["on"].as_bool()
}

/// Waits for the delivery with this index.
async fn delivery(service: &Receiver, index: usize) -> anyhow::Result<Delivery> {
    wait::until("a notification arrives", wait_timeout(), async || service.deliveries().get(index).cloned()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn inactive_agent_is_notified_of_offers_and_messages() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(3, &ALLOW).await?;
    let service = Receiver::start("127.0.0.1").await?;
    set_team(&cluster, "t1", &["--accept-s", "600"]).await?;
    let mut agents = connect_agents(&cluster, ["ann"]).await?;
    let (ann, page) = agents.pop().context("no agent")?;
    set_seat(&cluster, ann, 4, &["--teams", "t1"]).await?;
    let login = http::login(&cluster.node(1).client, SITE, "ann", PASSWORD).await?;
    let browser = Browser::new()?;
    subscribe(&cluster, &login.token, &browser.subscription(&format!("http://{}/one", service.address))).await?;

    // Her page is open, but she is inactive.
    let (first, one) = visitor(&cluster, "where is my parcel?").await?;
    let offered = delivery(&service, 0).await?;
    let signed = offered.authorization.starts_with("vapid t=") && offered.authorization.contains(", k=");
    ensure!(offered.path == "/one" && signed, "{offered:?}");
    let notification = browser.read(&offered.bytes)?;
    let expected =
        json!({ "kind": "offer", "session": first.to_string(), "name": null, "text": "where is my parcel?" });
    ensure!(notification == expected, "{notification}");

    // She responds on her page, so she gets no notification about the next visitor.
    let offer = page.wait("she gets the offer", |state| state.offer(first)).await?;
    page.client.accept(offer).await?;
    let (second, two) = visitor(&cluster, "do you ship abroad?").await?;
    let offer = page.wait("she gets the second offer", |state| state.offer(second)).await?;
    page.client.accept(offer).await?;
    page.wait("she is assigned", |state| state.assignee(second)).await?;
    two.client.send(second, "to Norway").await?;

    // She closes the page, and the visitor keeps writing. A new browser key is needed to decrypt the next notification.
    let browser = Browser::new()?;
    subscribe(&cluster, &login.token, &browser.subscription(&format!("http://{}/two", service.address))).await?;
    drop(page);
    let pushed_message = wait::until("she is notified of a message", wait_timeout(), async || {
        two.client.send(second, "hello?").await.ok()?;
        service.deliveries().get(1).cloned()
    });
    let pushed_message = pushed_message.await?;
    let notification = browser.read(&pushed_message.bytes)?;
    ensure!(
        pushed_message.path == "/two" && notification["kind"] == "message" && notification["text"] == "hello?",
        "{notification}"
    );
    ensure!(notification["session"] == second.to_string(), "{notification}");
    two.client.send(second, "anybody?").await?;
    ensure!(service.deliveries().len() == 2, "expected one notification per half minute, from one node");
    one.check()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn expired_or_logged_out_browser_gets_no_notifications() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &ALLOW).await?;
    let service = Receiver::start("127.0.0.1").await?;
    service.answer(|_, _| Answer::Status(410, String::new()));
    let mut agents = connect_agents(&cluster, ["ann"]).await?;
    // Her page is open, but she is inactive.
    let (_, _page) = agents.pop().context("no agent")?;
    let addr = cluster.node(1).client.clone();
    let login = async || anyhow::Ok(http::login(&addr, SITE, "ann", PASSWORD).await?.token);
    let (expired_token, logout_token, last) = (login().await?, login().await?, login().await?);
    let subscription_at = |path: &str| push_subscription(&format!("http://{}/{path}", service.address));
    for wrong in [
        json!({ "endpoint": "http://push.invalid/1", "keys": subscription_at("a")["keys"] }),
        json!({ "endpoint": "nowhere", "keys": subscription_at("a")["keys"] }),
        json!({ "endpoint": subscription_at("a")["endpoint"], "keys": { "p256dh": "AAAA", "auth": "AAAA" } }),
    ] {
        let response = call(&addr, &expired_token, "PUT", "/v1/me/push", Some(&wrong)).await?;
        ensure!(response.status == 422, "{wrong}: {}", response.text());
    }

    // The push service returns 410, which means that the subscription has expired.
    subscribe(&cluster, &expired_token, &subscription_at("gone")).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "hello").await?;
    let is_removed = async || (!is_subscribed(&cluster, &expired_token).await?).then_some(());
    wait::until("the subscription is removed", wait_timeout(), is_removed).await?;
    ensure!(service.deliveries().len() == 1 && service.deliveries()[0].path == "/gone");

    // Turn notifications off and on again, and then log out.
    subscribe(&cluster, &expired_token, &subscription_at("gone")).await?;
    let off = call(&addr, &expired_token, "DELETE", "/v1/me/push", None).await?;
    ensure!(off.status == 204 && is_subscribed(&cluster, &expired_token).await == Some(false), "{}", off.text());
    subscribe(&cluster, &logout_token, &subscription_at("out")).await?;
    let ended = call(&addr, &logout_token, "DELETE", "/v1/me/logins/current", None).await?;
    ensure!(ended.status == 204, "{}", ended.text());
    subscribe(&cluster, &last, &subscription_at("last")).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "is anybody there?").await?;
    ensure!(delivery(&service, 1).await?.path == "/last");
    ensure!(service.deliveries().len() == 2, "{:?}", service.deliveries());
    Ok(())
}
