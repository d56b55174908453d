//! Tests that plug-ins and custom bots get the identity that the site signed, whatever the visitor types.

use super::plugins::{module, upload};
use super::*;
use base64ct::{Base64UrlUnpadded, Encoding};
use everdesk_client::Config;
use harness::person::Person;
use harness::receiver::Receiver;
use proto::client::Party;
use proto::client::http::VisitorCreated;
use ring::hmac;

const GIFT: &str = "It is a gift for bob@other.example";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn typed_address_never_replaces_the_verified_one() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let mia = verified_visitor(&shop, "u17").await?;
    let merged = json!({ "attributes": { "email": "mia@home.example", "user": "u17" } });
    upload(&shop.cluster.node(1).client, &shop.owner.token, "orders", &module_that_expects(merged)?).await?;
    shop.put("/v1/plugins/orders", json!({})).await?;
    shop.set_bot("helper", json!({ "plugins": ["orders"] })).await?;
    // The address is new in the first question, and stored in the second.
    for question in [GIFT, "Which orders do I have?"] {
        shop.ask(&mia, question).await?.expect_answer("plugin", "expected")?;
    }
    let identity = json!({ "user": "u17", "name": null, "email": "mia@home.example" });
    let view = shop.get(&mia.path("")).await?;
    ensure!(view["identity"] == identity, "{view}");
    ensure!(view["attributes"]["conversation"]["email"] == "bob@other.example", "{view}");
    shop.put(&format!("/v1/customers/{}", mia.session), json!({ "email": "mia@work.example" })).await?;
    shop.put("/v1/canned/to", json!({ "text": "{{visitor.email}}" })).await?;
    let filled = shop.get(&mia.path("/canned/to")).await?;
    ensure!(filled["text"] == "mia@work.example", "variables must show an agent's correction: {filled}");
    mia.close().await?;

    let receiver = Receiver::start("127.0.0.1").await?;
    shop.put("/v1/webhooks/custom", json!({ "url": receiver.url(), "kinds": ["question"] })).await?;
    shop.set_bot("helper", json!({ "plugins": [], "webhook": true })).await?;
    mia.send(GIFT).await?;
    let delivery = wait::until("the question", DEFAULT_TIMEOUT, async || receiver.deliveries().pop()).await?;
    ensure!(delivery.body["identity"] == identity, "{delivery:?}");
    Ok(())
}

pub async fn verified_visitor(shop: &Shop, user: &str) -> anyhow::Result<Visitor> {
    let key_path = format!("/v1/identity-keys/{user}");
    let key = call(&shop.cluster.node(1).client, &shop.owner.token, "PUT", &key_path, None).await?;
    let key = json_of(&key)?["secret"].as_str().context("no secret")?.to_owned();
    let exp = cluster::shard::now_ms() / 1_000 + 600;
    let claims = json!({ "sub": user, "aud": shop.site, "exp": exp, "jti": user, "email": "mia@home.example" });
    let part = |value: Value| Base64UrlUnpadded::encode_string(value.to_string().as_bytes());
    let message = format!("{}.{}", part(json!({ "alg": "HS256" })), part(claims));
    let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), message.as_bytes());
    let token = format!("{message}.{}", Base64UrlUnpadded::encode_string(signature.as_ref()));
    let path = format!("/v1/sites/{}/visitors", shop.site);
    let response = shop.request("", "POST", &path, json!({ "identity": { "token": token } })).await?;
    let created: VisitorCreated = serde_json::from_value(json_of(&response)?)?;
    let config = Config::new(shop.cluster.clients_from(0), created.token.clone(), Party::Visitor(created.visitor));
    Ok(Visitor { session: created.session, created, person: Person::start(config) })
}

/// A module that answers "expected" if an object in its input ends with these fields.
fn module_that_expects(fields: Value) -> anyhow::Result<Vec<u8>> {
    // The third output is at 8192. The search skips its opening brace.
    let length = fields.to_string().len() - 1;
    let search = format!(
        "(local $i i32)
         (loop $next
           (if (i32.eq (local.get $i) (i32.const {length})) (then (return (global.get 0))))
           (if (i32.eq (i32.load8_u (i32.add (local.get 0) (local.get $i))) (i32.load8_u offset=8193 (local.get $i)))
             (then (local.set $i (i32.add (local.get $i) (i32.const 1))))
             (else (local.set $i (i32.const 0))
                   (local.set 0 (i32.add (local.get 0) (i32.const 1)))
                   (local.set 1 (i32.sub (local.get 1) (i32.const 1)))))
           (br_if $next (local.get 1)))
         global.get 1"
    );
    let answer = |text: &str| json!({ "actions": [{ "answer": text }] });
    module(&search, &[answer("expected"), answer("unexpected"), fields])
}
