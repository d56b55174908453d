//! Tests on a real node that the panel, variables, rules and blocks use the customer. The rules are tested in `chat`
//! and `channels`.

use crate::bots::shop::Shop;
use crate::desk::visitors::signed_token;
use crate::email::inbound_mail::{MAILBOX, add_mailbox, deliver};
use crate::support::*;
use base64ct::{Base64UrlUnpadded, Encoding};
use everdesk_client::Config;
use proto::client::Party;
use proto::client::http::VisitorCreated;

const MIA: &str = "mia@home.example";

fn email(id: u32, dmarc: &str) -> String {
    format!(
        "Authentication-Results: mx.shop.example; dmarc={dmarc} header.from=home.example\r\nFrom: mp77 <{MIA}>\r\n\
         To: {MAILBOX}\r\nSubject: Order {id}\r\nMessage-ID: <{id}@home.example>\r\n\r\nWhere is it?"
    )
}

fn path_of(found: &Value) -> anyhow::Result<String> {
    Ok(format!("/v1/conversations/{}", found["session"].as_str().with_context(|| format!("no session: {found}"))?))
}

/// Checks that the pane of an email ticket has what the separate routes return.
async fn check_pane(shop: &Shop, path: &str) -> anyhow::Result<()> {
    let is_complete = |pane: &Value| pane["missing"] == json!([]) && pane["ticket"]["ticket"]["number"].is_u64();
    let pane = shop.wait_for(&format!("{path}/pane"), is_complete).await?;
    let head = pane["conversation"]["head"].as_u64().context("no head")?;
    ensure!(pane["events"] == shop.get(&format!("{path}/events?before={}", head + 1)).await?["events"], "{pane}");
    ensure!(pane["emails"]["thread"]["to"] == MIA && pane["emails"]["emails"][0]["author"] == MIA, "{pane}");
    ensure!(pane["customer"]["customer"]["attributes"]["plan"] == "gold", "{pane}");
    ensure!(pane["ticket"]["sides"] == json!([]) && pane["presence"]["visitors"] == json!([]), "{pane}");

    let newer = shop.get(&format!("{path}/pane?include=conversation&after={}", head - 1)).await?;
    ensure!(newer["events"][0]["seq"] == head && newer["emails"].is_null() && newer["customer"].is_null(), "{newer}");
    let only = shop.get(&format!("{path}/pane?include=emails")).await?;
    ensure!(only["conversation"].is_null() && only["events"] == json!([]) && only["emails"].is_object(), "{only}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn imported_customer_is_known_in_every_conversation() -> anyhow::Result<()> {
    let shop = Shop::on(Cluster::start(1).await?, SITE).await?;
    shop.put("/v1/attributes/visitor/plan", json!({ "type": "text" })).await?;
    let when = json!([{ "fact": "attribute.plan", "is": ["gold"] }]);
    let rule = json!({ "trigger": "visitor_message", "when": when, "actions": [{ "label": "vip" }] });
    shop.put("/v1/automations/gold", rule).await?;
    shop.put("/v1/canned/hi", json!({ "text": "Hi {{visitor.name}} ({{visitor.plan}})" })).await?;
    let mia = json!({ "name": "Mia", "email": MIA, "attributes": { "plan": "gold" } });
    let mia = shop.post("/v1/customers", mia).await?;
    let fields = json!({ "address": MAILBOX, "trusted_authserv": "mx.shop.example" });
    let bearer = add_mailbox(&shop.cluster, &shop.owner.token, fields).await?;
    let receive = async |id, dmarc| path_of(&json_of(&deliver(&shop.cluster, &bearer, &email(id, dmarc)).await?)?);

    let first = receive(1, "pass").await?;
    shop.wait_for(&first, |shown| shown["labels"] == json!(["vip"])).await?;
    ensure!(shop.get(&format!("{first}/canned/hi")).await?["text"] == "Hi Mia (gold)");
    let forged = receive(2, "fail").await?;
    let panel = shop.wait_for(&format!("{forged}/customer"), |panel| !panel["suggestion"].is_null()).await?;
    ensure!(panel["scope"] == "session" && panel["customer"]["attributes"] == json!({}), "{panel}");
    let has_other = |panel: &Value| panel["others"].as_array().is_some_and(|others| others.len() == 1);
    let panel = shop.wait_for(&format!("{first}/customer"), has_other).await?;
    ensure!(panel["customer"]["session"] == mia["session"] && panel["customer"]["attributes"]["plan"] == "gold");
    check_pane(&shop, &first).await?;

    let created = call_ok(&shop.cluster, &shop.owner.token, "PUT", "/v1/identity-keys/one", None).await?;
    let key = Base64UrlUnpadded::decode_vec(created["secret"].as_str().context("no secret")?)?;
    let claims = json!({ "sub": "u1", "jti": "j1", "email": MIA, "email_verified": true });
    let identity = json!({ "identity": { "token": signed_token(&key, claims) } });
    let user = call_ok(&shop.cluster, "", "POST", &format!("/v1/sites/{SITE}/visitors"), Some(identity)).await?;
    let chat = path_of(&user)?;
    let panel = shop.get(&format!("{chat}/customer")).await?;
    ensure!(panel["sender"] == "verified" && panel["customer"]["attributes"]["plan"] == "gold", "{panel}");

    shop.put(&format!("{first}/block"), json!({})).await?;
    shop.wait_for(&chat, |shown| shown["blocked_until_ms"].is_u64()).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lists_show_and_find_tickets_under_the_name_of_their_customer() -> anyhow::Result<()> {
    let shop = Shop::on(Cluster::start(1).await?, SITE).await?;
    let fields = json!({ "address": MAILBOX, "trusted_authserv": "mx.shop.example" });
    let bearer = add_mailbox(&shop.cluster, &shop.owner.token, fields).await?;
    let receive = async |id, dmarc| path_of(&json_of(&deliver(&shop.cluster, &bearer, &email(id, dmarc)).await?)?);
    let names = async |who: &str| -> anyhow::Result<Value> {
        let page = shop.get(&format!("/v1/inbox?who={who}")).await?;
        Ok(page["lines"].as_array().into_iter().flatten().map(|line| line["name"].clone()).collect())
    };
    let closed = receive(1, "pass").await?;
    shop.post(&format!("{closed}/close"), json!({})).await?;
    let panel = shop.get(&format!("{}/customer", receive(2, "pass").await?)).await?;
    let customer = path_of(&panel["customer"])?.replace("conversations", "customers");

    shop.put(&customer, json!({ "name": "Mia Park" })).await?;
    assert_eq!(names("park").await?, json!(["Mia Park", "Mia Park"]));
    assert_eq!(shop.get(&closed).await?["customer_name"], "Mia Park");
    receive(3, "pass").await?;
    receive(4, "fail").await?;
    assert_eq!(names("home.example").await?, json!(["mp77", "Mia Park", "Mia Park", "Mia Park"]));

    shop.put(&customer, json!({ "name": "Mia Lund" })).await?;
    assert_eq!(names("park").await?, json!([]));
    assert_eq!(names("lund").await?, json!(["Mia Lund", "Mia Lund", "Mia Lund"]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn user_with_an_unverified_address_learns_only_what_was_set_for_them() -> anyhow::Result<()> {
    let shop = Shop::on(Cluster::start(1).await?, SITE).await?;
    shop.put("/v1/attributes/visitor/plan", json!({ "type": "text" })).await?;
    let text = "Hi {{visitor.name|there}}, {{visitor.plan|no plan}}, {{visitor.phone|no phone}}";
    shop.put("/v1/automations/hi", json!({ "trigger": "visitor_message", "actions": [{ "say": text }] })).await?;
    shop.post("/v1/customers", json!({ "email": MIA })).await?;
    let created = call_ok(&shop.cluster, &shop.owner.token, "PUT", "/v1/identity-keys/one", None).await?;
    let key = Base64UrlUnpadded::decode_vec(created["secret"].as_str().context("no secret")?)?;
    let identity =
        json!({ "identity": { "token": signed_token(&key, json!({ "sub": "u1", "jti": "j1", "email": MIA })) } });
    let user = call_ok(&shop.cluster, "", "POST", &format!("/v1/sites/{SITE}/visitors"), Some(identity)).await?;
    let chat = path_of(&user)?;
    let customer = chat.replace("conversations", "customers");
    shop.wait_for(&format!("{customer}/profile"), |profile| {
        profile["suggestions"].as_array().is_some_and(|all| all.len() == 1)
    })
    .await?;

    shop.post("/v1/customers", json!({ "email": MIA, "attributes": { "plan": "gold" } })).await?;
    shop.post("/v1/customers", json!({ "email": MIA, "phone": "+12025550147" })).await?;
    let panel = shop.get(&format!("{chat}/customer")).await?;
    ensure!(panel["customer"]["attributes"] == json!({}) && panel["customer"]["phone"].is_null(), "{panel}");
    shop.post("/v1/customers", json!({ "user": "u1", "name": "Noa" })).await?;
    let created: VisitorCreated = serde_json::from_value(user)?;
    let visitor =
        Person::start(Config::new(shop.cluster.clients_from(0), created.token, Party::Visitor(created.visitor)));
    tokio::time::timeout(DEFAULT_TIMEOUT, visitor.client.send(created.session, "Hello")).await??;
    let has_text = |page: &Value| page.to_string().contains("Hi ");
    let events = shop.wait_for(&format!("{chat}/events"), has_text).await?;
    ensure!(events.to_string().contains("Hi Noa, no plan, no phone"), "{events}");
    Ok(())
}
