//! Tests that a password link becomes invalid when the account or the access of its creator changes.

use crate::support::*;

pub const NEW_PASSWORD: &str = "chosen through a link";

pub async fn create_link(cluster: &Cluster, token: &str, agent: AgentId) -> anyhow::Result<Value> {
    Ok(call_ok(cluster, token, "POST", &format!("/v1/agents/{agent}/link"), None).await?["link"].clone())
}

pub async fn use_link(cluster: &Cluster, link: &Value) -> anyhow::Result<u16> {
    let body = json!({ "link": link, "password": NEW_PASSWORD });
    Ok(call_any(cluster, "", "POST", "/v1/agents/password", Some(body)).await?.status)
}

/// Makes each change after an admin has created a link, and checks that the link sets no password.
#[tokio::test]
async fn link_is_invalidated_when_its_account_or_creator_changes() -> anyhow::Result<()> {
    let cluster = &Cluster::start(1).await?;
    let (_, owner) = add_account(cluster, SITE, "the-owner", "owner").await?;
    let role = |role: &str| ("PUT", "/role", Some(json!({ "role": role })));
    let suspend = |suspended: bool| ("PUT", "/suspended", Some(json!({ "suspended": suspended })));
    let mut failures = Vec::new();
    for (case, is_creator, changes) in [
        ("promoted", false, vec![role("owner")]),
        ("promoted-and-back", false, vec![role("supervisor"), role("agent")]),
        ("suspended", false, vec![suspend(true), suspend(false)]),
        ("logged-out", false, vec![("DELETE", "/logins", None)]),
        ("creator-removed", true, vec![("DELETE", "", None)]),
        ("creator-demoted", true, vec![role("supervisor")]),
        ("creator-suspended", true, vec![suspend(true), suspend(false)]),
        ("creator-logged-out", true, vec![("DELETE", "/logins", None)]),
    ] {
        let (admin, admin_token) = add_account(cluster, SITE, &format!("admin-{case}"), "admin").await?;
        let (agent, _) = add_account(cluster, SITE, case, "agent").await?;
        let link = create_link(cluster, &admin_token, agent).await?;
        for (method, path, body) in changes {
            let path = format!("/v1/agents/{}{path}", if is_creator { admin } else { agent });
            call_ok(cluster, &owner, method, &path, body).await?;
        }
        if use_link(cluster, &link).await? != 422
            || http::login(&cluster.node(1).client, SITE, case, PASSWORD).await.is_err()
        {
            failures.push(case);
        }
    }
    ensure!(failures.is_empty(), "the link still works: {failures:?}");

    let (agent, agent_token) = add_account(cluster, SITE, "unchanged", "agent").await?;
    let link = create_link(cluster, &owner, agent).await?;
    let me = call_ok(cluster, &agent_token, "GET", "/v1/me", None).await?;
    ensure!(me["password_link_expires_ms"].is_u64(), "the agent cannot see that a link exists: {me}");
    call_ok(cluster, &owner, "PUT", &format!("/v1/agents/{agent}/role"), Some(json!({ "role": "agent" }))).await?;
    ensure!(use_link(cluster, &link).await? == 200, "setting the same role invalidated the link");
    Ok(())
}

#[tokio::test]
async fn admin_cannot_create_a_link_for_another_admin_or_for_themselves() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (adam, adam_token) = add_account(&cluster, SITE, "adam", "admin").await?;
    let (peer, _) = add_account(&cluster, SITE, "peer", "admin").await?;
    for (method, path, body, status) in [
        ("PUT", format!("/v1/agents/{peer}/role"), Some(json!({ "role": "agent" })), 403),
        ("POST", format!("/v1/agents/{peer}/link"), None, 422),
        ("POST", format!("/v1/agents/{adam}/link"), None, 422),
        ("PUT", format!("/v1/agents/{adam}/role"), Some(json!({ "role": "agent" })), 200),
    ] {
        let response = call_any(&cluster, &adam_token, method, &path, body).await?;
        ensure!(response.status == status, "{method} {path}: {} {}", response.status, response.text());
    }
    Ok(())
}

#[tokio::test]
async fn invited_owner_takes_over_and_the_log_has_the_values() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (olga, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let key = create_key(&cluster.node(1).client, &owner, "crm", &["conversations:read"]).await?;
    call_ok(&cluster, &owner, "PUT", "/v1/settings", Some(json!({ "retention_days": 90 }))).await?;
    call_ok(&cluster, &owner, "POST", "/v1/agents", Some(json!({ "name": "otto", "role": "owner" }))).await?;
    let link = call_ok(&cluster, &owner, "POST", "/v1/agents/otto/link", None).await?["link"].clone();
    let step_down =
        async || call_any(&cluster, &owner, "PUT", "/v1/agents/olga/role", Some(json!({ "role": "admin" }))).await;
    ensure!(step_down().await?.status == 422, "an invited owner cannot replace the last one");
    ensure!(use_link(&cluster, &link).await? == 200);
    ensure!(step_down().await?.status == 200);

    let log = call_ok(&cluster, &owner, "GET", "/v1/audit", None).await?;
    let entries = log["entries"].as_array().context("no entries")?;
    for part in [r#""retention_days":[0,90]"#, r#""role":["owner","admin"]"#, r#""api_key":[null,"crm"]"#] {
        ensure!(entries.iter().filter_map(|entry| entry["target"].as_str()).any(|text| text.contains(part)), "{log}");
    }
    ensure!(call_ok(&cluster, &owner, "GET", "/v1/keys", None).await?["keys"][0]["created_by"] == olga.to_string());
    let (_, admin) = add_account(&cluster, SITE, "adam", "admin").await?;
    call_ok(&cluster, &admin, "DELETE", "/v1/agents/olga", None).await?;
    ensure!(call_any(&cluster, &key, "GET", "/v1/me", None).await?.status == 401);
    // The audit page names a leaver by joining these two lists.
    let log = call_ok(&cluster, &admin, "GET", "/v1/audit", None).await?;
    ensure!(log.to_string().contains(r#"\"revoked\":[null,\"crm\"]"#), "{log}");
    ensure!(
        log["entries"].as_array().context("no entries")?.iter().any(|entry| entry["who"] == format!("agent:{olga}"))
    );
    let people = call_ok(&cluster, &admin, "GET", "/v1/agents?include_removed=true", None).await?;
    let is_olga = |one: &Value| one["agent"] == olga.to_string() && one["name"] == "olga";
    ensure!(people["agents"].as_array().context("no agents")?.iter().any(is_olga), "{people}");
    log_has_the_teams_texts_and_no_customers_data(&cluster, &admin).await
}

async fn log_has_the_teams_texts_and_no_customers_data(cluster: &Cluster, admin: &str) -> anyhow::Result<()> {
    for (method, path, body) in [
        ("PUT", "/v1/canned/hi", Some(json!({ "text": "Hello" }))),
        ("PUT", "/v1/canned/hi", Some(json!({ "text": "Good day" }))),
        ("PUT", "/v1/canned/own", Some(json!({ "text": "Private words", "mine": true }))),
        ("PUT", "/v1/macros/done", Some(json!({ "actions": [{ "say": "Bye" }] }))),
        ("PUT", "/v1/agents/adam/profile", Some(json!({ "name": "Adam" }))),
        ("PUT", "/v1/blocklist/ads", Some(json!({ "word": "casino" }))),
        ("DELETE", "/v1/blocklist/ads", None),
        ("PUT", "/v1/blocklist/192.0.2.7", Some(json!({ "network": "192.0.2.7" }))),
        ("PUT", "/v1/blocklist/Mia", Some(json!({ "word": "mia@home.example" }))),
    ] {
        call_ok(cluster, admin, method, path, body).await?;
    }
    let log = call_ok(cluster, admin, "GET", "/v1/audit?limit=200", None).await?;
    let entries = log["entries"].as_array().context("no entries")?;
    let targets: String = entries.iter().filter_map(|entry| entry["target"].as_str()).collect();
    let mut blocklist = entries.iter().filter(|entry| entry["route"] == "/v1/blocklist/{name}");
    ensure!(blocklist.all(|entry| entry["body_sha256"] == ""), "{log}");
    for part in [
        r#""text":["Hello","Good day"]"#,
        r#""actions.1.say":[null,"Bye"]"#,
        r#""name":[null,"Adam"]"#,
        r#""word":[]"#,
        r#""network":[]"#,
    ] {
        ensure!(targets.contains(part), "{part}: {targets}");
    }
    ensure!(!["Private", "casino", "192.0.2.7", "Mia", "mia@"].iter().any(|part| targets.contains(part)), "{targets}");
    Ok(())
}

#[tokio::test]
async fn operator_link_is_invalidated_with_its_token() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (ann, _) = add_account(&cluster, SITE, "ann", "agent").await?;
    let created =
        admin_call(&cluster, "POST", "/admin/v1/api-tokens", &json!({ "name": "ci", "role": "admin" })).await?;
    let token = created["token"].as_str().context("no token")?;
    let path = format!("/admin/v1/agents/{ann}/link");
    let create = async |token: &str| {
        anyhow::Ok(json_of(&call(&cluster.node(1).admin, token, "POST", &path, None).await?)?["link"].clone())
    };
    for token in [token, &cluster.admin_token()?] {
        ensure!(use_link(&cluster, &create(token).await?).await? == 200);
    }
    let link = create(token).await?;
    cluster.command(&["admin", "api-tokens", "revoke", "ci"], "").await?;
    ensure!(use_link(&cluster, &link).await? == 422, "the link outlived the token");
    Ok(())
}

#[tokio::test]
async fn a_removed_agent_is_not_found_for_a_link_or_a_reset() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (agent, _) = add_account(&cluster, SITE, "ann", "agent").await?;
    call_ok(&cluster, &owner, "DELETE", &format!("/v1/agents/{agent}"), None).await?;
    for (method, path) in [("POST", "link"), ("DELETE", "sign-in"), ("DELETE", "second-factors"), ("DELETE", "logins")]
    {
        let refusal = call_any(&cluster, &owner, method, &format!("/v1/agents/{agent}/{path}"), None).await?;
        ensure!(refusal.status == 404, "{path}: {}", refusal.text());
    }
    Ok(())
}
