//! Tests second factors on real nodes. The browser tests cover passkeys and single sign-on.

use super::password_links::create_link;
use super::restores::{backup_dir, restore};
use super::*;
use crate::passkeys;
use base64ct::{Base64, Encoding};
use std::time::SystemTime;
use totp_rs::{Builder, Secret};

const CODE_PATH: &str = "/v1/agents/login/code";

/// An authenticator app.
struct Authenticator {
    /// The code for the time step after that of `first_code`. It stays valid for at least a minute.
    next_code: String,
    first_code: String,
}

impl Authenticator {
    fn scan(setup: &Value) -> anyhow::Result<Authenticator> {
        let secret = Secret::try_from_base32(setup["secret"].as_str().context("no secret")?)?;
        let (totp, now) = (Builder::new().with_secret(secret).build()?, SystemTime::UNIX_EPOCH.elapsed()?.as_secs());
        Ok(Authenticator { first_code: totp.generate(now).to_string(), next_code: totp.generate(now + 30).to_string() })
    }
}

async fn post(cluster: &Cluster, node: u64, path: &str, body: Value) -> anyhow::Result<(u16, Value)> {
    let response = call(&cluster.node(node).client, "", "POST", path, Some(&body)).await?;
    Ok((response.status, json_of(&response)?))
}

/// Signs ann in with her password, which must not be enough.
async fn ticket(cluster: &Cluster) -> anyhow::Result<Value> {
    let login = json!({ "site": SITE, "name": "ann", "password": PASSWORD });
    let (status, refusal) = post(cluster, 1, "/v1/agents/login", login).await?;
    ensure!(status == 401 && refusal["error"]["code"] == "unauthorized" && refusal["ticket"].is_string(), "{refusal}");
    Ok(refusal["ticket"].clone())
}

async fn confirm(cluster: &Cluster, token: &str) -> anyhow::Result<Value> {
    call_ok(cluster, token, "POST", "/v1/me/sign-in/confirm", Some(json!({ "password": PASSWORD }))).await
}

/// Creates ann with an authenticator app. Returns her ID and token, the app, and her recovery codes.
async fn ann_with_totp(cluster: &Cluster) -> anyhow::Result<(AgentId, String, Authenticator, Value)> {
    let (ann, token) = add_account(cluster, SITE, "ann", "agent").await?;
    let confirmed = confirm(cluster, &token).await?;
    let app = Authenticator::scan(&confirmed["totp"])?;
    let body = json!({ "confirmation": confirmed["confirmation"], "code": app.first_code });
    let enabled = call_ok(cluster, &token, "PUT", "/v1/me/totp", Some(body)).await?;
    Ok((ann, token, app, enabled["recovery_codes"].clone()))
}

#[tokio::test]
async fn a_code_works_once_in_the_whole_cluster() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let (_, _, app, recovery_codes) = ann_with_totp(&cluster).await?;
    for code in [json!(app.next_code), recovery_codes[0].clone()] {
        let tickets = [ticket(&cluster).await?, ticket(&cluster).await?, ticket(&cluster).await?];
        let at_once = (1..).zip(&tickets);
        let at_once =
            at_once.map(|(node, ticket)| post(&cluster, node, CODE_PATH, json!({ "ticket": ticket, "code": code })));
        let responses = futures_util::future::try_join_all(at_once).await?;
        let mut statuses: Vec<u16> = responses.iter().map(|(status, _)| *status).collect();
        let winner = statuses.iter().position(|status| *status == 200).context("nobody signed in")?;
        statuses.sort_unstable();
        ensure!(statuses == [200, 422, 422], "{responses:?}");
        call_ok(&cluster, responses[winner].1["token"].as_str().context("no token")?, "GET", "/v1/me", None).await?;
        let again =
            post(&cluster, 2, CODE_PATH, json!({ "ticket": tickets[winner], "code": recovery_codes[1] })).await?;
        ensure!(again.0 == 422, "a ticket works once: {again:?}");
    }
    // Two attempts have just failed. After three more, one on each node, even a correct code is refused.
    let ticket = ticket(&cluster).await?;
    for node in 1..=3 {
        ensure!(post(&cluster, node, CODE_PATH, json!({ "ticket": ticket, "code": "12345" })).await?.0 == 422);
    }
    let blocked = post(&cluster, 1, CODE_PATH, json!({ "ticket": ticket, "code": recovery_codes[1] })).await?;
    ensure!(blocked.0 == 429, "{blocked:?}");
    Ok(())
}

#[tokio::test]
async fn wrong_codes_are_audited_until_the_account_is_blocked() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (ann, ..) = ann_with_totp(&cluster).await?;
    let guess = json!({ "ticket": ticket(&cluster).await?, "code": "12345" });
    for status in [422, 422, 422, 422, 422, 429] {
        ensure!(post(&cluster, 1, CODE_PATH, guess.clone()).await?.0 == status);
    }
    let log = admin_call(&cluster, "GET", &format!("/admin/v1/sites/{SITE}/audit"), &Value::Null).await?;
    let entries = log["entries"].as_array().context("no entries")?.iter().filter(|entry| entry["route"] == CODE_PATH);
    let found: Vec<Value> = entries.map(|entry| json!([entry["who"], entry["phase"], entry["status"]])).collect();
    ensure!(found == vec![json!([format!("agent:{ann}"), "refused", 422]); 5], "{log}");
    Ok(())
}

#[tokio::test]
async fn password_link_does_not_bypass_the_second_factor() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (ann, _, app, _) = ann_with_totp(&cluster).await?;
    let earlier = ticket(&cluster).await?;
    let body = json!({ "link": create_link(&cluster, &owner, ann).await?, "password": "another long passphrase" });
    let (status, refusal) = post(&cluster, 1, "/v1/agents/password", body).await?;
    ensure!(status == 401 && refusal["token"].is_null(), "{refusal}");
    for (ticket, expected) in [(&earlier, 422), (&refusal["ticket"], 200)] {
        let response = post(&cluster, 1, CODE_PATH, json!({ "ticket": ticket, "code": app.next_code })).await?;
        ensure!(response.0 == expected, "a new password must invalidate earlier tickets: {response:?}");
    }
    Ok(())
}

#[tokio::test]
async fn restore_does_not_disable_second_factors() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, _, app, recovery_codes) = ann_with_totp(&cluster).await?;
    cluster.command(&["backup", "create", &backup_dir(&cluster)], "").await?;
    let (restored, _) = restore(&cluster, &[]).await?;
    let ticket = ticket(&restored).await?;
    let (_, options) = post(&restored, 1, "/v1/agents/login/options", json!({ "ticket": ticket })).await?;
    ensure!(options["totp"] == true && options["setup"].is_null(), "{options}");
    let (_, refusal) = post(&restored, 1, CODE_PATH, json!({ "ticket": ticket, "code": app.next_code })).await?;
    ensure!(refusal["type"] == "urn:everdesk:problem:recovery-code-required", "{refusal}");
    ensure!(post(&restored, 1, CODE_PATH, json!({ "ticket": ticket, "code": recovery_codes[9] })).await?.0 == 200);
    Ok(())
}

#[tokio::test]
async fn factor_reset_ends_logins_and_a_site_can_require_a_new_one() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (olga, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (ann, token, ..) = ann_with_totp(&cluster).await?;
    let status = async |token: &str, method, path: &str, body| call_any(&cluster, token, method, path, body).await;
    let required = json!({ "require_second_factor": true });
    let settings = call_ok(&cluster, &owner, "PUT", "/v1/sign-in", Some(required)).await?;
    ensure!(settings["with_second_factor"] == json!([ann.to_string()]), "{settings}");
    for (confirmer, cause) in [(&owner, "confirmation"), (&token, "requires a second factor")] {
        let body = json!({ "confirmation": confirm(&cluster, confirmer).await?["confirmation"], "method": "totp" });
        let refusal = status(&token, "POST", "/v1/me/sign-in/remove", Some(body)).await?;
        ensure!(refusal.status == 422 && refusal.text().contains(cause), "{}", refusal.text());
    }
    let confirmed = confirm(&cluster, &token).await?;
    let register = async |host: &str| passkeys::register(&cluster.node(1).client, host, &token, &confirmed).await;
    let foreign = register("chat.other.example").await?;
    ensure!(foreign.status == 422 && foreign.text().contains("another address"), "{}", foreign.text());
    let added = register(passkeys::DOMAIN).await?;
    ensure!(added.status == 200, "{}", added.text());
    let own_reset = status(&owner, "DELETE", &format!("/v1/agents/{olga}/second-factors"), None).await?;
    ensure!(own_reset.status == 403, "a stolen token must not remove its own second factor");
    cluster.command(&["admin", "agents", "reset-factors", &ann.to_string()], "").await?;
    ensure!(status(&token, "GET", "/v1/me", None).await?.status == 401);
    let ticket = ticket(&cluster).await?;
    let (_, options) = post(&cluster, 1, "/v1/agents/login/options", json!({ "ticket": ticket })).await?;
    let code = Authenticator::scan(&options["setup"])?.first_code;
    let (_, signed_in) = post(&cluster, 1, CODE_PATH, json!({ "ticket": ticket, "code": code })).await?;
    ensure!(signed_in["recovery_codes"].as_array().map(Vec::len) == Some(10), "{signed_in}");
    Ok(())
}

#[tokio::test]
async fn the_admin_password_needs_a_code_once_totp_is_on() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let address = &cluster.node(1).admin;
    admin_call(&cluster, "POST", "/admin/v1/credentials/password", &json!({ "secret": PASSWORD })).await?;
    let prepared = admin_call(&cluster, "POST", "/admin/v1/totp/setup", &json!({})).await?;
    let app = Authenticator::scan(&prepared["totp"])?;
    admin_call(&cluster, "PUT", "/admin/v1/totp", &json!({ "setup": prepared["setup"], "code": app.first_code }))
        .await?;
    let basic = format!("Basic {}", Base64::encode_string(format!("admin:{PASSWORD}").as_bytes()));
    let sign_in = async |header: (&str, &str)| {
        let mut connection = chaos_tests::http::Connection::open(address).await?;
        json_of(&connection.request("POST", "/admin/v1/totp/sign-in", &[("Authorization", &basic), header], b"").await?)
    };
    ensure!(sign_in(("Accept", "*/*")).await?["type"] == "urn:everdesk:problem:code-required");
    let session = sign_in(("Everdesk-Code", &app.next_code)).await?;
    ensure!(sign_in(("Everdesk-Code", &app.next_code)).await?["type"] == "urn:everdesk:problem:used-code");
    let token = session["token"].as_str().context("no token")?;
    ensure!(call(address, token, "GET", "/admin/v1/cluster", None).await?.status == 200);
    cluster.command(&["admin", "totp", "disable"], "").await?;
    ensure!(call(address, token, "GET", "/admin/v1/cluster", None).await?.status == 401);
    ensure!(chaos_tests::http::get(address, "/admin/v1/cluster", &[("Authorization", &basic)]).await?.status == 200);
    Ok(())
}
