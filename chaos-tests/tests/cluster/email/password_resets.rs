//! Tests invitations and password resets by email.

use super::*;
use crate::accounts::password_links::{NEW_PASSWORD, use_link};

const RESET: &str = "/v1/agents/password-reset";

impl MailSite {
    pub(super) async fn request_reset(&self, name: &str) -> anyhow::Result<Answer> {
        self.call("", "POST", RESET, Some(json!({ "site": SITE, "name": name }))).await
    }

    /// Waits for the email with this subject, and returns its link.
    pub(super) async fn link_in(&self, to: &str, subject: &str) -> anyhow::Result<Value> {
        let find = async || self.accepted_for(to).ok()?.into_iter().find(|email| email.subject.contains(subject));
        let text = wait::until("the email arrives", EMAIL_TIMEOUT, find).await?.text;
        let link = text.lines().find_map(|line| line.strip_prefix("https://chat.shop.example/console/?site=demo#"));
        Ok(link.with_context(|| format!("no link in {text}"))?.into())
    }

    pub(super) async fn set_email(&self, token: &str, agent: &str, email: &str) -> anyhow::Result<Answer> {
        self.call(token, "PUT", &format!("/v1/agents/{agent}/email"), Some(json!({ "email": email }))).await
    }

    async fn can_reset(&self, token: &str) -> anyhow::Result<bool> {
        Ok(call_ok(&self.cluster, token, "GET", "/v1/me/email", None).await?["can_reset"] == true)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invited_agent_sets_and_resets_a_password_by_email() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let (admin, admin_token) = add_account(&mail.cluster, SITE, "adam", "admin").await?;
    mail.call_ok("POST", "/v1/agents", Some(json!({ "name": "fern" }))).await?;
    let invite = async || {
        mail.call(&admin_token, "POST", "/v1/agents/fern/link/mail", Some(json!({ "language": "zh-CN" }))).await
    };
    ensure!(invite().await?.text().contains("problem:no-email"));
    ensure!(mail.set_email(&admin_token, "fern", "fern@").await?.text().contains("problem:invalid-email"));
    for (to, status) in [("typo@shop.example", 422), ("fern@shop.example", 200)] {
        mail.set_email(&admin_token, "fern", to).await?;
        ensure!(json_of(&invite().await?)?["to"] == to);
        let link = mail.link_in(to, "邀请您加入 demo").await?;
        // Correcting the address invalidates the link that was sent to the wrong one.
        mail.set_email(&admin_token, "fern", "fern@shop.example").await?;
        ensure!(use_link(&mail.cluster, &link).await? == status, "{to}");
    }
    let fern_token = http::login(&mail.cluster.node(1).client, SITE, "fern", NEW_PASSWORD).await?.token;

    // The admin may have entered their own address. Once they are removed, it is unusable until Fern saves it herself.
    mail.call_ok("DELETE", &format!("/v1/agents/{admin}"), None).await?;
    ensure!(!mail.can_reset(&fern_token).await?);
    let own = json!({ "email": "fern@shop.example", "password": NEW_PASSWORD });
    call_ok(&mail.cluster, &fern_token, "PUT", "/v1/me/email", Some(own)).await?;
    ensure!(mail.call_ok("GET", &format!("/v1/sites/{SITE}/password-reset"), None).await?["available"] == true);
    ensure!(mail.call_ok("GET", "/v1/sites/nowhere/password-reset", None).await?["available"] == false);
    for name in ["nobody", "ann", " Fern@Shop.example"] {
        let response = mail.request_reset(name).await?;
        ensure!(response.status == 202 && response.body.is_empty(), "{name}: {}", response.text());
    }
    let link = mail.link_in("fern@shop.example", "Reset your password").await?;
    ensure!([use_link(&mail.cluster, &link).await?, use_link(&mail.cluster, &link).await?] == [200, 422]);
    let emails = mail.wait_for_emails("fern@shop.example", 3).await?;
    ensure!(emails.iter().any(|email| email.subject == "Your password was changed"), "{emails:?}");
    ensure!(mail.server.accepted().len() == 4, "somebody else got an email");
    for count in 4..=11 {
        ensure!(mail.request_reset("nobody").await?.status == if count > 10 { 429 } else { 202 }, "{count}");
    }
    mail.call_ok("DELETE", "/v1/agents/fern", None).await?;
    ensure!(mail.call_ok("GET", "/v1/agent-emails", None).await? == json!({ "can_send": true, "emails": [] }));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn resets_give_an_admin_no_access_to_higher_roles() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let (_, admin_token) = add_account(&mail.cluster, SITE, "adam", "admin").await?;
    let (_, bob_token) = add_account(&mail.cluster, SITE, "bob", "agent").await?;
    for name in ["olga", "adam"] {
        ensure!(mail.set_email(&admin_token, name, "adam@shop.example").await?.status == 403, "{name}");
    }
    mail.set_email(&admin_token, "bob", "adam@shop.example").await?;
    ensure!(mail.can_reset(&bob_token).await?);
    mail.call_ok("PUT", "/v1/agents/bob/role", Some(json!({ "role": "owner" }))).await?;
    ensure!(!mail.can_reset(&bob_token).await?, "the address of a promoted agent is still used");

    let own = |password: &str| Some(json!({ "email": "olga@shop.example", "password": password }));
    let refused = mail.call(&mail.owner, "PUT", "/v1/me/email", own("not my password")).await?;
    ensure!(refused.text().contains("problem:wrong-password"), "{}", refused.text());
    ensure!(mail.call_ok("PUT", "/v1/me/email", own(PASSWORD)).await?["can_reset"] == true);
    let moved = Some(json!({ "base_url": "https://other.example" }));
    call_ok(&mail.cluster, &admin_token, "PUT", "/v1/mail", moved.clone()).await?;
    ensure!(!mail.can_reset(&mail.owner).await?, "an owner's link would go to an admin's URL");
    ensure!(mail.call_ok("PUT", "/v1/me/email", own(PASSWORD)).await?["can_reset"] == false);
    mail.call_ok("PUT", "/v1/mail", moved).await?;
    ensure!(mail.can_reset(&mail.owner).await?);

    mail.call_ok("PUT", "/v1/mail", Some(json!({ "on": false }))).await?;
    ensure!(mail.call_ok("GET", &format!("/v1/sites/{SITE}/password-reset"), None).await?["available"] == true);
    let refused = mail
        .call(&admin_token, "POST", "/v1/agents", Some(json!({ "name": "cy", "password": "Demo20261227" })))
        .await?;
    ensure!(
        refused.text().contains("easy to guess"),
        "a password based on the site's name was accepted: {}",
        refused.text()
    );
    Ok(())
}
