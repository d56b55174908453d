//! Tests second factors on real nodes. `mail::account_access` covers single sign-on, and the browser tests
//! cover passkeys.

use crate::accounts::passkeys;
use crate::accounts::password_links::{NEW_PASSWORD, create_link};
use crate::data::restores::{backup_dir, restore};
use crate::support::*;
use base64ct::{Base64, Encoding};
use std::time::SystemTime;
use totp_rs::{Builder, Secret};

const CODE_PATH: &str = "/v1/agents/login/code";

/// An authenticator app.
pub struct Authenticator {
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

pub async fn confirm(cluster: &Cluster, token: &str) -> anyhow::Result<Value> {
    call_ok(cluster, token, "POST", "/v1/me/sign-in/confirm", Some(json!({ "password": PASSWORD }))).await
}

/// Creates ann with an authenticator app. Returns her ID and token, the app, and her recovery codes.
async fn ann_with_totp(cluster: &Cluster) -> anyhow::Result<(AgentId, String, Authenticator, Value)> {
    let (ann, token) = add_account(cluster, SITE, "ann", "agent").await?;
    let (app, recovery_codes) = add_totp(cluster, &token).await?;
    Ok((ann, token, app, recovery_codes))
}

/// Adds an account's first factor. Returns the app and the recovery codes.
pub async fn add_totp(cluster: &Cluster, token: &str) -> anyhow::Result<(Authenticator, Value)> {
    let confirmed = confirm(cluster, token).await?;
    let app = Authenticator::scan(&confirmed["totp"])?;
    let body = json!({ "confirmation": confirmed["confirmation"], "code": app.first_code });
    let enabled = call_ok(cluster, token, "PUT", "/v1/me/totp", Some(body)).await?;
    Ok((app, enabled["recovery_codes"].clone()))
}

pub async fn confirm_with_code(cluster: &Cluster, token: &str, code: &Value) -> anyhow::Result<Value> {
    let body = json!({ "password": PASSWORD, "code": code });
    call_ok(cluster, token, "POST", "/v1/me/sign-in/confirm", Some(body)).await
}

pub async fn status_of(cluster: &Cluster, token: &str) -> anyhow::Result<u16> {
    Ok(call_any(cluster, token, "GET", "/v1/me", None).await?.status)
}

/// Returns who caused the site's audit entries for a target, with each phase and status.
async fn audited(cluster: &Cluster, target: &str) -> anyhow::Result<Vec<Value>> {
    let log = admin_call(cluster, "GET", &format!("/admin/v1/sites/{SITE}/audit"), &Value::Null).await?;
    let entries = log["entries"].as_array().context("no entries")?.iter().filter(|entry| entry["target"] == target);
    Ok(entries.map(|entry| json!([entry["who"], entry["phase"], entry["status"]])).collect())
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
    let found = audited(&cluster, CODE_PATH).await?;
    ensure!(found == vec![json!([format!("agent:{ann}"), "refused", 422]); 5], "{found:?}");
    Ok(())
}

#[tokio::test]
async fn password_link_changes_nothing_before_the_second_factor() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (ann, token, app, recovery_codes) = ann_with_totp(&cluster).await?;
    let start = async || {
        let body = json!({ "link": create_link(&cluster, &owner, ann).await?, "password": NEW_PASSWORD });
        let (status, refusal) = post(&cluster, 1, "/v1/agents/password", body).await?;
        ensure!(status == 401 && refusal["token"].is_null(), "{refusal}");
        anyhow::Ok(refusal["ticket"].clone())
    };
    let (replaced, pending) = (start().await?, start().await?);
    ensure!(status_of(&cluster, &token).await? == 200, "the link has ended a login");
    let earlier = ticket(&cluster).await.context("the link has replaced the password")?;
    let (next, recovery) = (&json!(app.next_code), &recovery_codes[0]);
    for (ticket, code, expected) in [(&replaced, next, 422), (&pending, next, 200), (&earlier, recovery, 422)] {
        let response = post(&cluster, 1, CODE_PATH, json!({ "ticket": ticket, "code": code })).await?;
        ensure!(response.0 == expected, "{response:?}");
    }
    ensure!(status_of(&cluster, &token).await? == 401);
    let login = json!({ "site": SITE, "name": "ann", "password": NEW_PASSWORD });
    ensure!(post(&cluster, 1, "/v1/agents/login", login).await?.1["ticket"].is_string());
    let found = audited(&cluster, "/v1/agents/password").await?;
    ensure!(found.len() == 2 && found.contains(&json!([format!("agent:{ann}"), "done", 200])), "{found:?}");
    Ok(())
}

#[tokio::test]
async fn the_first_factor_ends_other_logins_and_guards_later_changes() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, token) = add_account(&cluster, SITE, "ann", "agent").await?;
    let older = http::login(&cluster.node(1).client, SITE, "ann", PASSWORD).await?.token;
    let (_, recovery_codes) = add_totp(&cluster, &token).await?;
    ensure!([status_of(&cluster, &older).await?, status_of(&cluster, &token).await?] == [401, 200]);
    ensure!(older.contains(".pwd.") && status_of(&cluster, &older.replace(".pwd.", ".mfa.")).await? == 401);
    let mut email = json!({ "email": "ann@shop.example", "password": PASSWORD });
    for (method, path, body, kind) in [
        ("POST", "/v1/me/sign-in/confirm", json!({ "password": PASSWORD }), "problem:code-required"),
        ("POST", "/v1/me/sign-in/confirm", json!({ "password": PASSWORD, "code": "12345" }), "problem:wrong-code"),
        ("PUT", "/v1/me/email", email.clone(), "problem:code-required"),
    ] {
        let refusal = call_any(&cluster, &token, method, path, Some(body)).await?;
        ensure!(refusal.status == 422 && refusal.text().contains(kind), "{path}: {}", refusal.text());
    }
    email["confirmation"] = confirm_with_code(&cluster, &token, &recovery_codes[0]).await?["confirmation"].take();
    call_ok(&cluster, &token, "PUT", "/v1/me/email", Some(email)).await?;

    // A login that has passed the factor keeps that proof when it changes the password.
    let change = json!({ "old": PASSWORD, "new": NEW_PASSWORD });
    let renewed = call_ok(&cluster, &token, "PUT", "/v1/me/password", Some(change)).await?;
    let renewed = renewed["token"].as_str().context("no token")?;
    ensure!(status_of(&cluster, renewed).await? == 200);
    // The change needs no code, because the new password alone neither signs in nor changes a factor.
    let login = json!({ "site": SITE, "name": "ann", "password": NEW_PASSWORD });
    let (status, refusal) = post(&cluster, 1, "/v1/agents/login", login).await?;
    ensure!(status == 401 && refusal["ticket"].is_string(), "{refusal}");
    let alone = Some(json!({ "password": NEW_PASSWORD }));
    let refusal = call_any(&cluster, renewed, "POST", "/v1/me/sign-in/confirm", alone).await?;
    ensure!(refusal.text().contains("problem:code-required"), "{}", refusal.text());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn older_logins_must_enroll_when_the_site_requires_a_factor() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (ann, token) = add_account(&cluster, SITE, "ann", "agent").await?;
    let (_, console) = Person::agent(&cluster, "ann", PASSWORD, 0).await?;
    call_ok(&cluster, &owner, "PUT", "/v1/sign-in", Some(json!({ "require_second_factor": true }))).await?;
    let closed = wait::until("the socket is closed", DEFAULT_TIMEOUT, async || console.received.lock().broken.clone());
    ensure!(closed.await? == "unauthorized");
    let key = Some(json!({ "name": "crm", "scopes": ["desk:read"] }));
    let refusal = call_any(&cluster, &owner, "POST", "/v1/keys", key.clone()).await?;
    ensure!(refusal.status == 401 && refusal.text().contains("second-factor-required"), "{}", refusal.text());
    add_totp(&cluster, &owner).await?;
    call_ok(&cluster, &owner, "POST", "/v1/keys", key).await?;

    let change = json!({ "old": PASSWORD, "new": PASSWORD });
    let refusal = json_of(&call_any(&cluster, &token, "PUT", "/v1/me/password", Some(change)).await?)?;
    let ticket = &refusal["ticket"];
    ensure!(ticket.is_string() && refusal["token"].is_null(), "{refusal}");
    let (_, options) = post(&cluster, 1, "/v1/agents/login/options", json!({ "ticket": ticket })).await?;
    let code = Authenticator::scan(&options["setup"])?.first_code;
    let (_, signed_in) = post(&cluster, 1, CODE_PATH, json!({ "ticket": ticket, "code": code })).await?;
    ensure!(status_of(&cluster, signed_in["token"].as_str().context("no token")?).await? == 200);
    let found = audited(&cluster, "/v1/agents/login/code?setup=totp").await?;
    ensure!(found.contains(&json!([format!("agent:{ann}"), "done", 200])), "{found:?}");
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
    let (ann, token, _, recovery_codes) = ann_with_totp(&cluster).await?;
    let status = async |token: &str, method, path: &str, body| call_any(&cluster, token, method, path, body).await;
    let required = json!({ "require_second_factor": true });
    let settings = call_ok(&cluster, &owner, "PUT", "/v1/sign-in", Some(required)).await?;
    ensure!(settings["with_second_factor"] == json!([ann.to_string()]), "{settings}");
    let confirmed = confirm_with_code(&cluster, &token, &recovery_codes[0]).await?;
    for (confirmed, cause) in [(&confirm(&cluster, &owner).await?, "confirmation"), (&confirmed, "requires a second")] {
        let body = json!({ "confirmation": confirmed["confirmation"], "method": "totp" });
        let refusal = status(&token, "POST", "/v1/me/sign-in/remove", Some(body)).await?;
        ensure!(refusal.status == 422 && refusal.text().contains(cause), "{}", refusal.text());
    }
    add_totp(&cluster, &owner).await?;
    let register = async |host: &str| passkeys::register(&cluster.node(1).client, host, &token, &confirmed).await;
    let foreign = register("chat.other.example").await?;
    ensure!(foreign.status == 422 && foreign.text().contains("another address"), "{}", foreign.text());
    let added = register(passkeys::DOMAIN).await?;
    ensure!(added.status == 200, "{}", added.text());
    for (base_url, host, expected) in
        [("https://chat.other.example", passkeys::DOMAIN, 422), ("https://chat.shop.example/desk", "other", 200)]
    {
        call_ok(&cluster, &owner, "PUT", "/v1/mail", Some(json!({ "base_url": base_url }))).await?;
        ensure!(register(host).await?.status == expected, "the configured address must decide: {base_url}");
    }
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
    let created =
        admin_call(&cluster, "POST", "/admin/v1/api-tokens", &json!({ "name": "ci", "role": "admin" })).await?;
    let api_token = created["token"].as_str().context("no token")?;
    let enable = json!({ "setup": prepared["setup"], "code": app.first_code });
    let enabled = json_of(&call(address, api_token, "PUT", "/admin/v1/totp", Some(&enable)).await?)?;
    let derived = enabled["token"].as_str().context("no token")?;
    let basic = format!("Basic {}", Base64::encode_string(format!("admin:{PASSWORD}").as_bytes()));
    let sign_in = async |header: (&str, &str)| {
        let mut connection = harness::http::Connection::open(address).await?;
        json_of(&connection.request("POST", "/admin/v1/totp/sign-in", &[("Authorization", &basic), header], b"").await?)
    };
    ensure!(sign_in(("Accept", "*/*")).await?["type"] == "urn:everdesk:problem:code-required");
    let session = sign_in(("Everdesk-Code", &app.next_code)).await?;
    ensure!(sign_in(("Everdesk-Code", &app.next_code)).await?["type"] == "urn:everdesk:problem:used-code");
    let token = session["token"].as_str().context("no token")?;
    ensure!(call(address, token, "GET", "/admin/v1/cluster", None).await?.status == 200);
    for token in [token, api_token, derived] {
        let renewed = call(address, token, "POST", "/admin/v1/totp/sign-in", None).await?;
        ensure!(renewed.status == 403, "a token was exchanged for another: {}", renewed.text());
    }
    let monitor = json!({ "name": "watch", "role": "monitor" });
    ensure!(call(address, derived, "POST", "/admin/v1/api-tokens", Some(&monitor)).await?.status == 201);
    let log = admin_call(&cluster, "GET", "/admin/v1/audit", &Value::Null).await?;
    let is_by_parent = |entry: &Value| entry["target"] == "/admin/v1/api-tokens" && entry["who"] == "token:ci";
    ensure!(log["entries"].as_array().context("no entries")?.iter().any(is_by_parent), "{log}");
    cluster.command(&["admin", "api-tokens", "revoke", "ci"], "").await?;
    ensure!(call(address, derived, "GET", "/admin/v1/cluster", None).await?.status == 401, "it outlived its parent");
    cluster.command(&["admin", "totp", "disable"], "").await?;
    ensure!(call(address, token, "GET", "/admin/v1/cluster", None).await?.status == 401);
    ensure!(harness::http::get(address, "/admin/v1/cluster", &[("Authorization", &basic)]).await?.status == 200);
    Ok(())
}
