//! Tests invitations and password resets by email.

use super::super::password_links::{NEW_PASSWORD, use_link};
use super::*;

const RESET: &str = "/v1/agents/password-reset";

impl Post {
    async fn request_reset(&self, name: &str) -> anyhow::Result<Answer> {
        self.ask("", "POST", RESET, Some(json!({ "site": SITE, "name": name }))).await
    }

    /// Waits for the email with this subject, and returns its link.
    async fn link_in(&self, to: &str, subject: &str) -> anyhow::Result<Value> {
        let find = async || self.taken_for(to).ok()?.into_iter().find(|read| read.subject.contains(subject));
        let text = wait::until("the email came", MAIL_WITHIN, find).await?.text;
        let link = text.lines().find_map(|line| line.strip_prefix("https://chat.shop.example/console/?site=demo#"));
        Ok(link.with_context(|| format!("no link in {text}"))?.into())
    }

    async fn set_email(&self, token: &str, agent: &str, email: &str) -> anyhow::Result<Answer> {
        self.ask(token, "PUT", &format!("/v1/agents/{agent}/email"), Some(json!({ "email": email }))).await
    }

    async fn can_reset(&self, token: &str) -> anyhow::Result<bool> {
        Ok(done_by_any(&self.cluster, token, "GET", "/v1/me/email", None).await?["can_reset"] == true)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invited_agent_sets_and_resets_a_password_by_email() -> anyhow::Result<()> {
    let post = Post::with_nodes(1).await?;
    let (admin, admins) = person(&post.cluster, SITE, "adam", "admin").await?;
    post.done("POST", "/v1/agents", Some(json!({ "name": "fern" }))).await?;
    let invite =
        async || post.ask(&admins, "POST", "/v1/agents/fern/link/mail", Some(json!({ "language": "zh-CN" }))).await;
    ensure!(invite().await?.text().contains("problem:no-email"));
    ensure!(post.set_email(&admins, "fern", "fern@").await?.text().contains("problem:invalid-email"));
    for (to, status) in [("typo@shop.example", 422), ("fern@shop.example", 200)] {
        post.set_email(&admins, "fern", to).await?;
        ensure!(json_of(&invite().await?)?["to"] == to);
        let link = post.link_in(to, "邀请您加入 demo").await?;
        // The link that went to the wrong address ends with the correction.
        post.set_email(&admins, "fern", "fern@shop.example").await?;
        ensure!(use_link(&post.cluster, &link).await? == status, "{to}");
    }
    let ferns = http::login(&post.cluster.node(1).client, SITE, "fern", NEW_PASSWORD).await?.token;

    // The mailbox may be the admin's own, so the address ends with their access, until Fern saves it.
    post.done("DELETE", &format!("/v1/agents/{admin}"), None).await?;
    ensure!(!post.can_reset(&ferns).await?);
    let own = json!({ "email": "fern@shop.example", "password": NEW_PASSWORD });
    done_by_any(&post.cluster, &ferns, "PUT", "/v1/me/email", Some(own)).await?;
    ensure!(post.done("GET", &format!("/v1/sites/{SITE}/password-reset"), None).await?["available"] == true);
    ensure!(post.done("GET", "/v1/sites/nowhere/password-reset", None).await?["available"] == false);
    for name in ["nobody", "ann", " Fern@Shop.example"] {
        let answer = post.request_reset(name).await?;
        ensure!(answer.status == 202 && answer.body.is_empty(), "{name}: {}", answer.text());
    }
    let link = post.link_in("fern@shop.example", "Reset your password").await?;
    ensure!([use_link(&post.cluster, &link).await?, use_link(&post.cluster, &link).await?] == [200, 422]);
    ensure!(post.server.taken().len() == 3, "somebody else got an email");
    for count in 4..=11 {
        ensure!(post.request_reset("nobody").await?.status == if count > 10 { 429 } else { 202 }, "{count}");
    }
    post.done("DELETE", "/v1/agents/fern", None).await?;
    ensure!(post.done("GET", "/v1/agent-emails", None).await? == json!({ "can_send": true, "emails": [] }));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn resets_give_an_admin_no_access_to_higher_roles() -> anyhow::Result<()> {
    let post = Post::with_nodes(1).await?;
    let (_, admins) = person(&post.cluster, SITE, "adam", "admin").await?;
    let (_, bobs) = person(&post.cluster, SITE, "bob", "agent").await?;
    for name in ["olga", "adam"] {
        ensure!(post.set_email(&admins, name, "adam@shop.example").await?.status == 403, "{name}");
    }
    post.set_email(&admins, "bob", "adam@shop.example").await?;
    ensure!(post.can_reset(&bobs).await?);
    post.done("PUT", "/v1/agents/bob/role", Some(json!({ "role": "owner" }))).await?;
    ensure!(!post.can_reset(&bobs).await?, "the address of a promoted agent is still used");

    let own = |password: &str| Some(json!({ "email": "olga@shop.example", "password": password }));
    let refused = post.ask(&post.owner, "PUT", "/v1/me/email", own("not my password")).await?;
    ensure!(refused.text().contains("problem:wrong-password"), "{}", refused.text());
    ensure!(post.done("PUT", "/v1/me/email", own(PASSWORD)).await?["can_reset"] == true);
    let moved = Some(json!({ "base_url": "https://other.example" }));
    done_by_any(&post.cluster, &admins, "PUT", "/v1/mail", moved.clone()).await?;
    ensure!(!post.can_reset(&post.owner).await?, "an owner's link would go to an admin's URL");
    ensure!(post.done("PUT", "/v1/me/email", own(PASSWORD)).await?["can_reset"] == false);
    post.done("PUT", "/v1/mail", moved).await?;
    ensure!(post.can_reset(&post.owner).await?);

    post.done("PUT", "/v1/mail", Some(json!({ "on": false }))).await?;
    ensure!(post.done("GET", &format!("/v1/sites/{SITE}/password-reset"), None).await?["available"] == false);
    let refused =
        post.ask(&admins, "POST", "/v1/agents", Some(json!({ "name": "cy", "password": "Demo20261227" }))).await?;
    ensure!(refused.text().contains("easy to guess"), "the site's name is a password: {}", refused.text());
    Ok(())
}
