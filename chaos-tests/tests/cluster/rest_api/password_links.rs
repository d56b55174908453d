//! Tests that a password link ends when whatever justified it ends.

use super::*;

pub const NEW_PASSWORD: &str = "chosen through a link";

pub async fn create_link(cluster: &Cluster, token: &str, agent: AgentId) -> anyhow::Result<Value> {
    Ok(done_by_any(cluster, token, "POST", &format!("/v1/agents/{agent}/link"), None).await?["link"].clone())
}

pub async fn use_link(cluster: &Cluster, link: &Value) -> anyhow::Result<u16> {
    let body = json!({ "link": link, "password": NEW_PASSWORD });
    Ok(ask_any(cluster, "", "POST", "/v1/agents/password", Some(body)).await?.status)
}

/// Starts a node from the data of the first release, and finalises only the version that introduced links.
async fn cluster_at_version_2() -> anyhow::Result<Cluster> {
    let mut cluster = Cluster::empty(&[])?;
    let mut tar = std::process::Command::new("tar");
    ensure!(tar.args(["-xzf", "released/v1/data.tar.gz", "-C"]).arg(cluster.dir()).status()?.success());
    let number = cluster.add_node(Some(cluster.dir().join("data")))?;
    cluster.run(number).await?;
    cluster.wait_settled().await?;
    let finalize = async || operate(&cluster, "POST", "/admin/v1/upgrade/finalize", &Value::Null).await.ok();
    let finalized = wait::until("the version is finalised", SOON, finalize).await?;
    ensure!(finalized["version"] == 2, "{finalized}");
    Ok(cluster)
}

/// Makes each change after an admin has created a link, and checks that the link sets no password.
async fn check_links_end(cluster: &Cluster) -> anyhow::Result<()> {
    let (_, owner) = person(cluster, SITE, "the-owner", "owner").await?;
    let role = |role: &str| ("PUT", "/role", Some(json!({ "role": role })));
    let suspend = |suspended: bool| ("PUT", "/suspended", Some(json!({ "suspended": suspended })));
    let mut wrong = Vec::new();
    for (case, of_creator, changes) in [
        ("promoted", false, vec![role("owner")]),
        ("promoted-and-back", false, vec![role("supervisor"), role("agent")]),
        ("suspended", false, vec![suspend(true), suspend(false)]),
        ("logged-out", false, vec![("DELETE", "/logins", None)]),
        ("creator-removed", true, vec![("DELETE", "", None)]),
        ("creator-demoted", true, vec![role("supervisor")]),
        ("creator-suspended", true, vec![suspend(true), suspend(false)]),
        ("creator-logged-out", true, vec![("DELETE", "/logins", None)]),
    ] {
        let (admin, admins) = person(cluster, SITE, &format!("admin-{case}"), "admin").await?;
        let (agent, _) = person(cluster, SITE, case, "agent").await?;
        let link = create_link(cluster, &admins, agent).await?;
        for (method, path, body) in changes {
            let path = format!("/v1/agents/{}{path}", if of_creator { admin } else { agent });
            done_by_any(cluster, &owner, method, &path, body).await?;
        }
        if use_link(cluster, &link).await? != 422
            || http::login(&cluster.node(1).client, SITE, case, PASSWORD).await.is_err()
        {
            wrong.push(case);
        }
    }
    ensure!(wrong.is_empty(), "the link still works: {wrong:?}");

    let (agent, agents) = person(cluster, SITE, "unchanged", "agent").await?;
    let link = create_link(cluster, &owner, agent).await?;
    let me = done_by_any(cluster, &agents, "GET", "/v1/me", None).await?;
    ensure!(me["password_link_expires_ms"].is_u64(), "the agent is not told of the link: {me}");
    done_by_any(cluster, &owner, "PUT", &format!("/v1/agents/{agent}/role"), Some(json!({ "role": "agent" }))).await?;
    ensure!(use_link(cluster, &link).await? == 200, "setting the same role ended the link");
    Ok(())
}

#[tokio::test]
async fn a_link_ends_when_its_account_or_creator_changes() -> anyhow::Result<()> {
    check_links_end(&Cluster::start(1).await?).await
}

#[tokio::test]
async fn links_end_before_an_upgrade_is_finalised() -> anyhow::Result<()> {
    check_links_end(&cluster_at_version_2().await?).await
}

#[tokio::test]
async fn an_admin_gets_no_link_for_a_peer_or_for_themselves() -> anyhow::Result<()> {
    let cluster = cluster_at_version_2().await?;
    let (adam, adams) = person(&cluster, SITE, "adam", "admin").await?;
    let (peer, _) = person(&cluster, SITE, "peer", "admin").await?;
    for (method, path, body, status) in [
        ("PUT", format!("/v1/agents/{peer}/role"), Some(json!({ "role": "agent" })), 403),
        ("POST", format!("/v1/agents/{peer}/link"), None, 422),
        ("POST", format!("/v1/agents/{adam}/link"), None, 422),
        ("PUT", format!("/v1/agents/{adam}/role"), Some(json!({ "role": "agent" })), 200),
    ] {
        let answer = ask_any(&cluster, &adams, method, &path, body).await?;
        ensure!(answer.status == status, "{method} {path}: {} {}", answer.status, answer.text());
    }
    Ok(())
}

#[tokio::test]
async fn an_operators_link_ends_with_their_token() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (ann, _) = person(&cluster, SITE, "ann", "agent").await?;
    let made = operate(&cluster, "POST", "/admin/v1/api-tokens", &json!({ "name": "ci", "role": "admin" })).await?;
    let token = made["token"].as_str().context("no token")?;
    let path = format!("/admin/v1/agents/{ann}/link");
    let create = async |token: &str| {
        anyhow::Ok(json_of(&ask(&cluster.node(1).admin, token, "POST", &path, None).await?)?["link"].clone())
    };
    for token in [token, &cluster.admin_token()?] {
        ensure!(use_link(&cluster, &create(token).await?).await? == 200);
    }
    let link = create(token).await?;
    cluster.command(&["admin", "api-tokens", "revoke", "ci"], "").await?;
    ensure!(use_link(&cluster, &link).await? == 422, "the link outlived the token");
    Ok(())
}
