//! Tests who can get into an account through single sign-on or its email address, and the notices of changes.

use super::*;
use crate::accounts::oidc_provider::{FINISH_PATH, Provider};
use crate::accounts::password_links::{NEW_PASSWORD, create_link, use_link};
use crate::accounts::sign_in::{add_totp, confirm, confirm_with_code, status_of};
use crate::channels::callbacks::Kind;
use crate::channels::mock::Mock;

/// A site whose provider creates agents for `shop.example`.
struct SsoSite {
    mail: MailSite,
    provider: Provider,
}

fn user(sub: &str, name: &str) -> Value {
    json!({ "sub": sub, "email": format!("{name}@shop.example") })
}

impl SsoSite {
    async fn start() -> anyhow::Result<SsoSite> {
        let mail = Box::pin(MailSite::with_flags(1, &["--webhook-allow", "127.0.0.1/32"])).await?;
        let site = SsoSite { mail, provider: Provider::new(Mock::start(Kind::Api).await?, SITE)? };
        site.set_policy(false, false).await?;
        Ok(site)
    }

    async fn set_policy(&self, requires_factor: bool, trusts_provider: bool) -> anyhow::Result<Value> {
        let sso = json!({ "label": "Staff", "issuer": self.provider.mock.url, "client_id": "everdesk",
            "public_url": "https://chat.shop.example", "create_agents_for": "shop.example" });
        let settings = json!({ "require_second_factor": requires_factor, "sso": sso, "client_secret": "secret",
            "trust_provider_second_factor": trusts_provider });
        self.mail.call_ok("PUT", "/v1/sign-in", Some(settings)).await
    }

    /// Returns the body of the response, also for a refusal. `link` is a password link or null.
    async fn sign_in(&self, user: Value, link: Value) -> anyhow::Result<Value> {
        let mut result = self.provider.authorize(&self.mail.cluster, user).await?;
        result["link"] = link;
        json_of(&self.mail.call("", "POST", FINISH_PATH, Some(result)).await?)
    }

    async fn is_refused(&self, user: Value) -> anyhow::Result<bool> {
        Ok(self.sign_in(user, Value::Null).await?["type"] == "urn:everdesk:problem:no-account")
    }

    /// Links a signed-in agent to the provider's user, and returns the body of the response.
    async fn link_own(&self, token: &str, user: &Value) -> anyhow::Result<Value> {
        let confirmed = json!({ "confirmation": confirm(&self.mail.cluster, token).await?["confirmation"] });
        let started = call_ok(&self.mail.cluster, token, "POST", "/v1/me/sso", Some(confirmed)).await?;
        json_of(&self.mail.call(token, "PUT", "/v1/me/sso", Some(self.provider.respond(&started, user)?)).await?)
    }

    async fn addresses(&self) -> anyhow::Result<Value> {
        Ok(self.mail.call_ok("GET", "/v1/agent-emails", None).await?["emails"].take())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sso_creates_no_account_for_a_removed_or_known_person() -> anyhow::Result<()> {
    let site = SsoSite::start().await?;
    let (mail, cluster) = (&site.mail, &site.mail.cluster);
    let created = site.sign_in(user("u1", "ida"), Value::Null).await?;
    mail.call_ok("DELETE", &format!("/v1/agents/{}", created["agent"].as_str().context("no agent")?), None).await?;
    for returning in [user("u1", "ida"), user("u1", "renamed"), user("u2", "ida")] {
        ensure!(site.is_refused(returning.clone()).await?, "{returning}");
    }
    let (invited, _) = add_account(cluster, SITE, "ida", "agent").await?;
    for link in [create_link(cluster, &mail.owner, invited).await?, Value::Null] {
        ensure!(site.sign_in(user("u1", "ida"), link).await?["agent"] == invited.to_string());
    }
    ensure!(http::login(&cluster.node(1).client, SITE, "ida", PASSWORD).await.is_err(), "the old password works");
    mail.set_email(&mail.owner, "ida", "ida@shop.example").await?;
    let addresses = site.addresses().await?;
    ensure!(addresses[0]["sso_only"] == true && addresses[0]["can_reset"] == false, "{addresses}");

    add_account(cluster, SITE, "vic", "viewer").await?;
    mail.set_email(&mail.owner, "vic", "Victor@shop.example").await?;
    mail.call_ok("PUT", "/v1/agents/vic/suspended", Some(json!({ "suspended": true }))).await?;
    ensure!(site.is_refused(user("u3", "victor")).await?, "a suspended viewer has returned");
    mail.call_ok("DELETE", "/v1/agents/vic", None).await?;
    ensure!(site.addresses().await?[1].is_null(), "the address was not deleted");
    ensure!(site.is_refused(user("u3", "victor")).await?, "a removed viewer has returned");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn password_link_or_reset_from_an_admin_locks_out_the_previous_user() -> anyhow::Result<()> {
    let site = SsoSite::start().await?;
    let (mail, cluster) = (&site.mail, &site.mail.cluster);
    for name in ["by-link", "by-reset", "by-operator"] {
        let (agent, token) = add_account(cluster, SITE, name, "agent").await?;
        let (address, holder) = (format!("{name}@elsewhere.example"), json!({ "sub": name }));
        ensure!(site.link_own(&token, &holder).await?["token"].is_string());
        let own = json!({ "email": address, "password": PASSWORD });
        ensure!(call_ok(cluster, &token, "PUT", "/v1/me/email", Some(own)).await?["self_saved"] == true);

        // The agent's own reset keeps both.
        mail.request_reset(name).await?;
        ensure!(use_link(cluster, &mail.link_in(&address, "Reset your password").await?).await? == 200);
        let token = site.sign_in(holder.clone(), Value::Null).await?["token"].take();
        let address_view = site.addresses().await?[0].take();
        ensure!(address_view["can_reset"] == true && address_view["self_saved"] == true, "{address_view}");
        let linked = mail.call_ok("GET", "/v1/sign-in", None).await?["with_sso"].take();
        ensure!(linked == json!([agent.to_string()]), "admins must see the link: {linked}");

        let path = format!("/v1/agents/{agent}/sign-in");
        match name {
            "by-link" => ensure!(use_link(cluster, &create_link(cluster, &mail.owner, agent).await?).await? == 200),
            "by-reset" => drop(mail.call_ok("DELETE", &path, None).await?),
            _ => drop(cluster.command(&["admin", "agents", "reset-sign-in", &agent.to_string()], "").await?),
        }
        ensure!(status_of(cluster, token.as_str().context("no token")?).await? == 401, "{name}");
        ensure!(site.is_refused(holder).await? && site.addresses().await? == json!([]), "{name}");
        let has_password = http::login(&cluster.node(1).client, SITE, name, NEW_PASSWORD).await.is_ok();
        ensure!(has_password == (name == "by-link"), "{name}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_providers_second_factor_counts_only_while_it_is_trusted() -> anyhow::Result<()> {
    let site = SsoSite::start().await?;
    let (mail, cluster) = (&site.mail, &site.mail.cluster);
    let (_, bob) = add_account(cluster, SITE, "bob", "agent").await?;
    let (cy, _) = add_account(cluster, SITE, "cy", "agent").await?;
    add_totp(cluster, &mail.owner).await?;
    site.set_policy(true, true).await?;
    let linked = site.link_own(&bob, &json!({ "sub": "bob", "amr": ["pwd"] })).await?;
    ensure!(linked["ticket"].is_string() && linked["token"].is_null(), "{linked}");
    let with_factor = json!({ "sub": "bob", "amr": ["pwd", "mfa"] });
    let token = site.sign_in(with_factor.clone(), Value::Null).await?["token"].take();
    let token = token.as_str().context("the provider's second factor was not trusted")?;
    ensure!(status_of(cluster, token).await? == 200);

    let settings = site.set_policy(true, false).await?;
    ensure!(status_of(cluster, token).await? == 401);
    ensure!(site.sign_in(with_factor, Value::Null).await?["ticket"].is_string());
    let link = create_link(cluster, &mail.owner, cy).await?;
    ensure!(site.sign_in(json!({ "sub": "cy" }), link).await?["ticket"].is_string());
    ensure!(mail.call_ok("GET", "/v1/sign-in", None).await? == settings, "the link acted before the second factor");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn account_changes_are_emailed_to_the_old_address() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let (old, new) = ("old@shop.example", "new@shop.example");
    mail.call_ok("PUT", "/v1/me/email", Some(json!({ "email": old, "password": PASSWORD }))).await?;
    let (_, recovery_codes) = add_totp(&mail.cluster, &mail.owner).await?;
    let confirmed = confirm_with_code(&mail.cluster, &mail.owner, &recovery_codes[0]).await?;
    let moved = json!({ "email": new, "password": PASSWORD, "confirmation": confirmed["confirmation"] });
    mail.call_ok("PUT", "/v1/me/email", Some(moved)).await?;
    mail.call_ok("PUT", "/v1/me/password", Some(json!({ "old": PASSWORD, "new": NEW_PASSWORD }))).await?;
    for (to, expected) in [
        (old, vec!["Your email address was changed", "Your sign-in methods were changed"]),
        (new, vec!["Your password was changed"]),
    ] {
        let emails = mail.wait_for_emails(to, expected.len()).await?;
        let mut subjects: Vec<&str> = emails.iter().map(|email| email.subject.as_str()).collect();
        subjects.sort_unstable();
        ensure!(subjects == expected, "{to}: {subjects:?}");
    }
    Ok(())
}
