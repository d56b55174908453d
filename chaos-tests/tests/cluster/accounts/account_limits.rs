//! Tests the limits on passwords, logins, API keys and personal entries, and what is deleted when an agent is removed.

use crate::accounts::password_links;
use crate::desk::attachments;
use crate::support::*;
use futures_util::future::try_join_all;
use harness::cluster::rss_bytes_of;
use harness::http::Connection;
use std::time::Duration;

#[tokio::test]
async fn api_key_can_add_agents_but_cannot_sign_in_as_them() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (olga, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let scopes = ["conversations:read", "people:write"];
    let key = create_key(&cluster.node(1).client, &owner, "hr", &scopes).await?;
    let created = call_ok(&cluster, &key, "POST", "/v1/agents", Some(json!({ "name": "ben" }))).await?;
    let ben = created["agent"].as_str().context("no agent")?;
    for (method, path, body) in [
        ("POST", "/v1/agents".to_owned(), Some(json!({ "name": "eve", "password": PASSWORD }))),
        ("POST", format!("/v1/agents/{ben}/link"), None),
        ("PUT", format!("/v1/agents/{ben}/role"), Some(json!({ "role": "supervisor" }))),
        ("DELETE", format!("/v1/agents/{olga}"), None),
        ("POST", "/v1/keys".to_owned(), Some(json!({ "name": "more", "scopes": ["conversations:read"] }))),
    ] {
        let response = call_any(&cluster, &key, method, &path, body).await?;
        ensure!(response.status == 403, "{method} {path}: {} {}", response.status, response.text());
    }
    ensure!(http::login(&cluster.node(1).client, SITE, "ben", "").await.is_err());
    let listed = call_ok(&cluster, &owner, "GET", "/v1/keys", None).await?["keys"][0].clone();
    ensure!(listed["scopes"] == json!(scopes), "{listed}");
    let me = call_ok(&cluster, &key, "GET", "/v1/me", None).await?;
    ensure!(me["key"]["scopes"] == listed["scopes"], "{me}");
    Ok(())
}

#[tokio::test]
async fn refused_login_logs_one_short_line() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let name = format!("x\nINFO forged \u{1b}[2J{}", "y".repeat(10_000));
    ensure!(http::login(&cluster.node(1).client, SITE, &name, PASSWORD).await.is_err());
    let log = std::fs::read_to_string(&cluster.node(1).log)?;
    let line = log.lines().find(|line| line.contains("forged")).context("the login is not logged")?;
    ensure!(line.contains("login refused") && line.len() < 300 && !line.contains(char::is_control), "{line}");
    Ok(())
}

#[tokio::test]
async fn every_way_to_set_a_password_refuses_a_common_one() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (node, operator, weak) = (cluster.node(1), cluster.admin_token()?, "password1");
    let expect_refusal = async |addr: &str, token: &str, method: &str, path: &str, body: Value| {
        let response = call(addr, token, method, path, Some(&body)).await?;
        ensure!(response.status == 422 && response.text().contains("easy to guess"), "{path}: {}", response.text());
        Ok(())
    };
    let link = std::fs::read_to_string(node.data_dir.join("setup-link"))?;
    let setup = json!({ "link": link, "site": SITE, "name": "olga", "password": weak });
    expect_refusal(&node.client, "", "POST", "/v1/setup", setup).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (ann, _) = add_account(&cluster, SITE, "ann", "agent").await?;
    let link = password_links::create_link(&cluster, &owner, ann).await?;
    expect_refusal(&node.client, "", "POST", "/v1/agents/password", json!({ "link": link, "password": weak })).await?;
    expect_refusal(&node.client, &owner, "POST", "/v1/agents", json!({ "name": "ben", "password": weak })).await?;
    expect_refusal(&node.client, &owner, "PUT", "/v1/me/password", json!({ "old": PASSWORD, "new": weak })).await?;
    let agent = json!({ "site": SITE, "name": "ben", "password": weak });
    expect_refusal(&node.admin, &operator, "POST", "/admin/v1/agents", agent).await?;
    let renewed = cluster.command(&["admin", "credentials", "renew", "password", "--secret-stdin"], weak).await;
    ensure!(renewed.is_err_and(|error| format!("{error:#}").contains("easy to guess")));
    Ok(())
}

#[tokio::test]
async fn adding_many_agents_at_once_needs_bounded_memory() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let pid = cluster.pids()[0];
    let (before, mut peak) = (rss_bytes_of(pid), 0);
    let body = |number: u32| Some(json!({ "name": format!("n{number}"), "password": PASSWORD }));
    let adds = try_join_all((0..50).map(|number| call_ok(&cluster, &owner, "POST", "/v1/agents", body(number))));
    let mut adds = std::pin::pin!(adds);
    let added = loop {
        peak = peak.max(rss_bytes_of(pid));
        if let Ok(added) = tokio::time::timeout(Duration::from_millis(5), &mut adds).await {
            break added?;
        }
    };
    // Each hash takes 19 MiB, so 50 at once would take 950 MiB.
    let grown_mib = peak.saturating_sub(before) >> 20;
    ensure!(added.len() == 50 && grown_mib < 400, "the node grew by {grown_mib} MiB");
    Ok(())
}

#[tokio::test]
async fn personal_replies_are_limited_per_agent() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let put = async |token: &str, number: usize, mine: bool| {
        let body = json!({ "text": "x".repeat(8_000), "mine": mine });
        call_any(&cluster, token, "PUT", &format!("/v1/canned/r{number}"), Some(body)).await
    };
    let (ann, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
    for number in 0..16 {
        ensure!(put(&ann_token, number, true).await?.status == 200);
    }
    let refused = put(&ann_token, 16, true).await?;
    ensure!(refused.status == 422 && refused.text().contains("personal entries"), "{}", refused.text());
    // Personal replies take no room from the shared ones.
    for number in 0..125 {
        ensure!(put(&owner, number, false).await?.status == 200, "reply {number}");
    }
    ensure!(put(&owner, 0, true).await?.status == 200);
    let count = async |token: &str| {
        let text = call_any(&cluster, token, "GET", "/v1/canned", None).await?.text();
        anyhow::Ok(text.matches("\"shortcut\"").count())
    };
    ensure!((count(&ann_token).await?, count(&owner).await?) == (125 + 16, 125 + 1));
    call_ok(&cluster, &owner, "DELETE", &format!("/v1/agents/{ann}"), None).await?;
    ensure!(count(&owner).await? == 125 + 1, "the removal must keep everyone else's replies");
    Ok(())
}

#[tokio::test]
async fn saved_views_are_limited_per_agent() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let put = async |token: &str, number: usize, mine: bool| {
        let body = json!({ "filters": { "q": "refund" }, "mine": mine });
        call_any(&cluster, token, "PUT", &format!("/v1/views/v{number}"), Some(body)).await
    };
    let (_, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
    for number in 0..200 {
        ensure!(put(&ann_token, number, true).await?.status == 200, "view {number}");
    }
    let refused = put(&ann_token, 200, true).await?;
    ensure!(refused.status == 422 && refused.text().contains("200 personal entries"), "{}", refused.text());
    ensure!(put(&owner, 0, true).await?.status == 200 && put(&owner, 0, false).await?.status == 200);
    Ok(())
}

#[tokio::test]
async fn a_removed_agent_has_no_seat_and_is_listed_only_on_request() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (ann, _) = add_account(&cluster, SITE, "ann", "agent").await?;
    let find_ann = async |path: &str, list: &str| {
        let response = call_ok(&cluster, &owner, "GET", path, None).await?;
        let rows = response[list].as_array().context("no list")?;
        anyhow::Ok(rows.iter().find(|row| row["agent"] == json!(ann.to_string())).cloned())
    };
    call_ok(&cluster, &owner, "PUT", &format!("/v1/seats/{ann}"), Some(json!({ "capacity": 3 }))).await?;
    ensure!(find_ann("/v1/desk", "seats").await?.is_some());

    call_ok(&cluster, &owner, "DELETE", &format!("/v1/agents/{ann}"), None).await?;
    ensure!(find_ann("/v1/desk", "seats").await?.is_none());
    ensure!(find_ann("/v1/agents", "agents").await?.is_none());
    let listed = find_ann("/v1/agents?include_removed=true", "agents").await?.context("ann is not listed")?;
    ensure!(listed["name"] == "ann" && listed["removed"] == true, "{listed}");
    Ok(())
}

#[tokio::test]
async fn a_removed_agents_name_and_picture_are_not_public() -> anyhow::Result<()> {
    check_profile_removed(async |cluster, ann| {
        let (_, owner) = add_account(cluster, SITE, "olga", "owner").await?;
        call_ok(cluster, &owner, "DELETE", &format!("/v1/agents/{ann}"), None).await
    })
    .await
}

#[tokio::test]
async fn an_erased_site_that_is_reopened_shows_no_former_agent() -> anyhow::Result<()> {
    check_profile_removed(async |cluster, _| {
        admin_call(cluster, "DELETE", &format!("/admin/v1/sites/{SITE}"), &Value::Null).await?;
        admin_call(cluster, "PUT", &format!("/admin/v1/sites/{SITE}/closed"), &json!({ "closed": false })).await
    })
    .await
}

/// Checks that an agent's name and picture are public until `remove` has run.
async fn check_profile_removed(
    remove: impl AsyncFnOnce(&Cluster, AgentId) -> anyhow::Result<Value>,
) -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (ann, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
    call_ok(&cluster, &ann_token, "PUT", "/v1/me/profile", Some(json!({ "name": "Fern" }))).await?;
    let bearer = format!("Bearer {ann_token}");
    let headers = [("Authorization", bearer.as_str()), ("Content-Type", "image/png")];
    let mut connection = Connection::open(&cluster.node(1).client).await?;
    let profile = json_of(&connection.request("PUT", "/v1/me/picture", &headers, &attachments::png(4, 4)).await?)?;
    let picture = profile["picture"].as_str().context("no picture")?;
    let widget = format!("/v1/sites/{SITE}/widget");
    let get = async |path: &str| call_any(&cluster, "", "GET", path, None).await;
    ensure!(get(picture).await?.status == 200 && get(&widget).await?.text().contains("Fern"));

    remove(&cluster, ann).await?;
    ensure!(get(picture).await?.status == 404, "the picture is still served");
    let is_unnamed =
        async || get(&widget).await.ok().filter(|view| view.status == 200 && !view.text().contains("Fern")).map(drop);
    wait::until("the widget no longer names the agent", DEFAULT_TIMEOUT, is_unnamed).await
}
