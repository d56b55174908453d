//! The routes for a site's sign-in settings.
//! Invariant: a client secret is sent only to the provider for which it was entered.

use super::provider;
use super::sso::find_site_by_name;
use actix_web::web::{Data, Json, Path};
use node_base::http::problem::Problem;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::auth::sign_in_store::{self, FIELD_BYTES_MAX, Policy, SsoSettings};
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_sockets::calls::meta::{catch_up, read_meta};
use proto::ids::{AgentId, SiteId};
use proto::model::sign_in::SignInOwner;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(super) fn redirect_uri(settings: &SsoSettings, site: &str) -> String {
    let site = percent_encoding::utf8_percent_encode(site, percent_encoding::CONTROLS);
    format!("{}/v1/sites/{site}/sso/callback", settings.public_url)
}

/// What the sign-in page offers for a site.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = SignInOffer)]
pub struct SignInOptions {
    /// The name of the single sign-on provider. Null if there is none.
    sso_label: Option<String>,
    /// If true, only owners can use a password.
    sso_required: bool,
}

pub async fn offer(app: Data<App>, site: Path<String>) -> Answer<SignInOptions> {
    let policy = find_site_by_name(&app, &site)?.map(|site| sign_in_store::policy(&app, site)).transpose()?;
    let sso = policy.and_then(|policy| policy.sso);
    let sso_required = sso.as_ref().is_some_and(|sso| sso.required);
    Ok(Json(SignInOptions { sso_label: sso.map(|sso| sso.label), sso_required }))
}

#[derive(Debug, Serialize, ToSchema)]
pub struct SignInSettings {
    require_second_factor: bool,
    sso: Option<SsoSettings>,
    trust_provider_second_factor: bool,
    /// False after a restore, because backups contain no secrets.
    has_client_secret: bool,
    /// The IDs of the agents who have a second factor.
    with_second_factor: Vec<String>,
    /// The IDs of the agents whose account is linked to the provider.
    with_sso: Vec<String>,
}

pub async fn show(app: Data<App>, Tenant(site): Tenant) -> Answer<SignInSettings> {
    let stored = sign_in_store::read::<Policy>(&app, SignInOwner::Site(site))?;
    let agents: Vec<AgentId> = read_meta(&app, |state| state.agents_of(site).collect())?;
    let (mut with_second_factor, mut with_sso) = (Vec::new(), Vec::new());
    for agent in agents {
        let account = sign_in_store::account(&app, agent)?;
        let is_linked = stored.record.sso.as_ref().is_some_and(|sso| Some(&sso.issuer) == account.issuer.as_ref());
        with_second_factor.extend(account.factors.any().then(|| agent.to_string()));
        with_sso.extend(is_linked.then(|| agent.to_string()));
    }
    let has_client_secret = !stored.secret.is_empty();
    let Policy { require_second_factor, sso, trust_provider_second_factor } = stored.record;
    Ok(Json(SignInSettings {
        require_second_factor,
        sso,
        trust_provider_second_factor,
        has_client_secret,
        with_second_factor,
        with_sso,
    }))
}

/// A site's sign-in settings.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SignInSettingsBody {
    /// If true, agents without a second factor must set one up before they can continue.
    require_second_factor: bool,
    /// Null turns single sign-on off.
    #[serde(default)]
    sso: Option<SsoSettings>,
    /// If true, an ID token whose claim `amr` contains `mfa` satisfies `require_second_factor`.
    #[serde(default)]
    trust_provider_second_factor: bool,
    /// Omit it to keep the stored secret. Required for a new issuer or client ID.
    #[serde(default)]
    #[schema(max_length = 512, format = "password", write_only)]
    client_secret: Option<String>,
}

/// Returns the changed policy, and the new client secret if there is one.
fn changed(policy: Policy, patch: &Patch<SignInSettingsBody>) -> Result<(Policy, Option<String>), Problem> {
    let Policy { require_second_factor, sso, trust_provider_second_factor } = policy;
    let stored = SignInSettingsBody { require_second_factor, sso, trust_provider_second_factor, client_secret: None };
    let SignInSettingsBody { require_second_factor, sso, trust_provider_second_factor, client_secret } =
        patch.apply(Some(&stored))?;
    let sso = sso.map(SsoSettings::normalize).transpose()?;
    Ok((Policy { require_second_factor, sso, trust_provider_second_factor }, client_secret))
}

pub async fn set(
    app: Data<App>,
    Tenant(site): Tenant,
    patch: Json<Patch<SignInSettingsBody>>,
) -> Answer<SignInSettings> {
    catch_up(&app).await;
    let before = sign_in_store::policy(&app, site)?;
    let (policy, _) = changed(before.clone(), &patch)?;
    let client = |policy: &Policy| policy.sso.as_ref().map(|sso| (sso.issuer.clone(), sso.client_id.clone()));
    // An unchanged provider is not contacted, so that the other settings can be changed while it is down.
    if let Some(sso) = &policy.sso
        && client(&policy) != client(&before)
    {
        let name = read_meta(&app, |state| state.sites.get(&site).map(|row| row.name.clone()))?.unwrap_or_default();
        provider::discover(&app, &name, &sso.issuer).await?;
    }
    sign_in_store::update::<Policy, _>(&app, SignInOwner::Site(site), |stored| {
        let (policy, client_secret) = changed(stored.record.clone(), &patch)?;
        match client_secret.as_deref().map(str::trim) {
            _ if policy.sso.is_none() => stored.secret.clear(),
            Some(secret) if (1..=FIELD_BYTES_MAX).contains(&secret.len()) => stored.secret = secret.into(),
            None if client(&policy) == client(&stored.record) => {}
            _ => return Err(Problem::refused(format!("client_secret: enter 1 to {FIELD_BYTES_MAX} bytes"))),
        }
        stored.record = policy;
        Ok(())
    })
    .await?;
    show(app, Tenant(site)).await
}

/// Deletes a site's settings and client secret.
/// # Errors
/// The meta group has no leader.
pub async fn remove(app: &App, site: SiteId) -> Result<(), Problem> {
    sign_in_store::update::<Policy, _>(app, SignInOwner::Site(site), |stored| {
        (stored.record, stored.secret) = Default::default();
        Ok(())
    })
    .await
}
