//! The routes of single sign-on. The page keeps a signed `flow` while its user is at the provider, so any node can
//! finish the sign-in.
//! Invariant: an identity is linked to an account by an invitation or by its signed-in owner, never by an email
//! address.

use super::audit::{SIGNED_IN, Step};
use super::expired;
use super::gate::{Denied, account_row, admit, admit_with_link, provider_proof, renewed_proof};
use super::own::{ConfirmedBody, check_confirmation};
use super::provider::{self, failed};
use super::site::redirect_uri;
use super::sso_limit::SsoLimit;
use crate::members::accounts::login_of;
use crate::members::change_notice::ChangeNotice;
use crate::members::password_links::{LinkUse, NewMethod, addresses};
use crate::{LoggedIn, agent_of_link, signed_in_agent};
use actix_web::http::header;
use actix_web::web::{Data, Json, Path, ReqData};
use actix_web::{HttpRequest, HttpResponse};
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::util::secrets::hash_token;
use node_channels::mailer::Changed;
use node_services::app::App;
use node_services::auth::access::Caller;
use node_services::auth::sign_in_store::{self, Policy, SsoSettings};
use node_services::http::extractors::Answer;
use node_sockets::calls::meta::{catch_up, propose, read_meta, unexpected};
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AgentRole, ChangedBy, MetaCommand, TokenHash};
use proto::model::sign_in::SignInOwner;
use proto::peer::MetaReply;
use serde::{Deserialize, Serialize};
use signin::oidc::{self, Attempt, Client, Identity, Provider};
use signin::signer::Signed;
use std::sync::{Arc, LazyLock};
use std::time::Instant;
use utoipa::ToSchema;

pub const FINISH_PATH: &str = "/v1/agents/login/sso";
pub const LINK_PATH: &str = "/v1/me/sso";

static LIMIT: LazyLock<SsoLimit> = LazyLock::new(SsoLimit::default);

#[derive(Debug, Serialize, Deserialize)]
struct Flow {
    site: u32,
    /// The signed-in agent who links their account.
    agent: Option<u64>,
}

impl Signed for Flow {
    const PURPOSE: &'static str = "flow";
    const VALID_MINUTES: u64 = 15;
}

/// A site's provider, ready to be called.
struct Sso {
    site: SiteId,
    site_name: String,
    settings: SsoSettings,
    client: Client,
    provider: Arc<Provider>,
}

impl Sso {
    async fn of(app: &App, site: SiteId) -> Result<Sso, Problem> {
        let stored = sign_in_store::read::<Policy>(app, SignInOwner::Site(site))?;
        let name = read_meta(app, |state| state.sites.get(&site).filter(|_| !state.is_closed(site)).cloned())?;
        let (settings, row) = stored.record.sso.zip(name).ok_or_else(not_set_up)?;
        if stored.secret.is_empty() {
            return Err(failed("the client secret is missing after a restore: an owner must enter it again".into()));
        }
        let client = Client {
            issuer: settings.issuer.clone(),
            id: settings.client_id.clone(),
            secret: String::from_utf8_lossy(&stored.secret).into_owned(),
            redirect_uri: redirect_uri(&settings, &row.name),
        };
        let provider = provider::cached(app, &row.name, &client.issuer, None).await?;
        Ok(Sso { site, site_name: row.name, settings, client, provider })
    }

    async fn start(&self, app: &App, agent: Option<AgentId>) -> Answer<SsoStarted> {
        let signer = sign_in_store::signer(app).await?;
        let flow = signer.sign(&Flow { site: self.site.0, agent: agent.map(|agent| agent.0) }, now_ms());
        let url = self.provider.authorization_url(&self.client, &Attempt::of(&signer, &flow)).map_err(failed)?;
        provider::check_url(app, &self.site_name, url.as_str())?;
        Ok(Json(SsoStarted { url: url.into(), flow }))
    }

    /// Exchanges the code for an identity. `agent` must be the agent who started the flow, if any.
    async fn finish(
        app: &App,
        request: &HttpRequest,
        result: &SsoResult,
        agent: Option<AgentId>,
    ) -> Result<(Sso, Identity), Problem> {
        let signer = sign_in_store::signer(app).await?;
        let flow: Flow = signer.verify(&result.flow, now_ms()).ok_or_else(expired)?;
        let (attempt, site) = (Attempt::of(&signer, &result.flow), SiteId(flow.site));
        // Prevents a mix-up attack: a code from one site's provider must never be sent to another site's provider
        // (RFC 9700, section 4.4).
        let is_same_site = find_site_by_name(app, &result.site)? == Some(site);
        if !is_same_site || attempt.state != result.state || flow.agent.map(AgentId) != agent {
            return Err(expired());
        }
        let address = node_base::util::client_address::of(request, &app.trusted_proxies);
        let mut limit_entry = LIMIT.admit(site, address, Instant::now())?;
        let mut sso = Sso::of(app, site).await?;
        let exchange = sso.provider.token_request(&sso.client, &attempt, &result.code).map_err(failed)?;
        let tokens = provider::fetch(app, &sso.site_name, exchange).await?;
        let mut identity = sso.provider.identity(&sso.client, &attempt, &tokens).map_err(failed)?;
        if identity.is_none() {
            sso.provider = provider::cached(app, &sso.site_name, &sso.client.issuer, Some(&sso.provider)).await?;
            identity = sso.provider.identity(&sso.client, &attempt, &tokens).map_err(failed)?;
        }
        let identity = identity.ok_or_else(|| failed("none of the provider's keys signed its ID token".into()))?;
        limit_entry.pass();
        catch_up(app).await;
        Ok((sso, identity))
    }

    /// Hashes an identity. Stored hashes must stay valid across upgrades, so the hashed text must not change.
    fn hash(&self, identity: &Identity) -> TokenHash {
        hash_token(&format!("{}\n{}\n{}", self.site, self.client.issuer, identity.sub))
    }

    /// Creates an agent for a person who has an email address at the site's domain, and has never had an account.
    async fn create_agent(&self, app: &App, identity: Identity) -> Result<AgentId, Problem> {
        let unknown =
            || Problem::refused("you have no account here: ask an admin for an invitation").of_kind("no-account");
        let domain = self.settings.create_agents_for.as_deref().ok_or_else(unknown)?;
        let identity = match self.provider.email_request(&identity) {
            Some(request) => {
                oidc::with_email(&identity, &provider::fetch(app, &self.site_name, request).await?).map_err(failed)?
            }
            None => identity,
        };
        let is_in_domain = |email: &&str| email.rsplit_once('@').is_some_and(|(_, at)| at.eq_ignore_ascii_case(domain));
        let email = identity.email().filter(is_in_domain).ok_or_else(unknown)?;
        let name = email.replace(|c: char| !c.is_alphanumeric() && !"-_.@".contains(c), "-");
        let hashes = [self.hash(&identity), addresses::hash(self.site, email)];
        // Check the address first and its hash second. Removing an agent stores the hash before it deletes the address,
        // so one of the two checks finds a removed agent.
        let is_in_use = addresses::is_in_use(app, self.site, email).await?;
        catch_up(app).await;
        if is_in_use || read_meta(app, |state| state.is_known_person(self.site, &hashes, &name))? {
            return Err(unknown());
        }
        let (site, password) = (self.site, String::new());
        let command = MetaCommand::CreateAgent { site, name, password, role: AgentRole::Agent, by: ChangedBy::Key };
        let MetaReply::Agent { agent } = propose(app, command).await? else { return Err(unexpected()) };
        sign_in_store::set_identity(app, site, agent, Some(self.hash(&identity))).await?;
        tracing::info!(%site, %agent, "an agent was created by single sign-on");
        Ok(agent)
    }
}

fn not_set_up() -> Problem {
    Problem::not_found("this site has no single sign-on")
}

pub(super) fn find_site_by_name(app: &App, name: &str) -> Result<Option<SiteId>, Problem> {
    read_meta(app, |state| state.site_by_name(name.trim()).map(|(site, _)| site))
}

#[derive(Debug, Serialize, ToSchema)]
pub struct SsoStarted {
    /// Send the browser to this URL.
    url: String,
    /// Keep this in the browser, and send it with the result. It is valid for 15 minutes.
    flow: String,
}

pub async fn start(app: Data<App>, site: Path<String>) -> Answer<SsoStarted> {
    let site = find_site_by_name(&app, &site)?.ok_or_else(not_set_up)?;
    Sso::of(&app, site).await?.start(&app, None).await
}

/// Passes the provider's response to the console, together with the site whose redirect URI received it.
pub async fn callback(site: Path<String>, request: HttpRequest) -> HttpResponse {
    let sent = url::form_urlencoded::parse(request.query_string().as_bytes());
    let mut query = url::form_urlencoded::Serializer::new(String::new());
    query.append_pair("sso_site", &site);
    query.extend_pairs(sent.filter(|(name, _)| matches!(&**name, "code" | "state" | "error")));
    // The redirect is relative, because a proxy may add a path prefix.
    let location = format!("../../../../console/?{}", query.finish());
    HttpResponse::SeeOther().insert_header((header::LOCATION, location)).finish()
}

/// What the provider returned to the console.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SsoResult {
    flow: String,
    /// The query parameter `sso_site`.
    site: String,
    code: String,
    state: String,
    /// A password link. The identity is linked to its account, and the link is used up. An admin's link also removes
    /// the account's password.
    #[serde(default)]
    link: Option<String>,
}

pub async fn finish(app: Data<App>, request: HttpRequest, body: Json<SsoResult>) -> Result<Json<LoggedIn>, Denied> {
    let (sso, identity) = Sso::finish(&app, &request, &body, None).await?;
    let has_second_factor = identity.has_second_factor();
    let agent = match (&body.link, read_meta(&app, |state| state.agent_with_identity(&sso.hash(&identity)))?) {
        (Some(link), _) => {
            let (_, site, _) = agent_of_link(&app, link).await?;
            if site != sso.site {
                return Err(expired().into());
            }
            let method = NewMethod::Identity { identity: sso.hash(&identity), has_second_factor };
            return admit_with_link(&app, &request, LinkUse { link: link.clone(), method }, FINISH_PATH)
                .await
                .map(Json);
        }
        (None, Some(agent)) => agent,
        (None, None) => {
            let agent = sso.create_agent(&app, identity).await?;
            Step::new(&app, &request, agent, FINISH_PATH)?.record(&app, SIGNED_IN).await?;
            agent
        }
    };
    let generation = read_meta(&app, |state| state.active_agent(agent).map(|_| state.generation(agent)))?;
    let generation = generation.ok_or_else(|| Problem::refused("your account is suspended").of_kind("no-account"))?;
    Ok(Json(admit(&app, &request, (agent, generation), provider_proof(has_second_factor), Some(FINISH_PATH)).await?))
}

pub async fn start_link(app: Data<App>, caller: ReqData<Caller>, body: Json<ConfirmedBody>) -> Answer<SsoStarted> {
    check_confirmation(&app, &caller, &body.confirmation).await?;
    Sso::of(&app, caller.site).await?.start(&app, Some(signed_in_agent(&caller)?)).await
}

/// Links the account and returns a new login, because the current one may exceed the shorter login lifetime of linked
/// accounts.
pub async fn finish_link(
    app: Data<App>,
    caller: ReqData<Caller>,
    request: HttpRequest,
    body: Json<SsoResult>,
) -> Result<Json<LoggedIn>, Denied> {
    let login = login_of(&caller)?;
    let (sso, identity) = Sso::finish(&app, &request, &body, Some(login.agent)).await?;
    // The login may have ended while the provider was being called.
    account_row(&app, login.agent, login.generation)?;
    let notice = ChangeNotice::prepare(&app, login.agent).await;
    sign_in_store::set_identity(&app, sso.site, login.agent, Some(sso.hash(&identity))).await?;
    notice.send(&app, Changed::Methods);
    let proof = renewed_proof(&app, login, provider_proof(identity.has_second_factor()))?;
    Ok(Json(admit(&app, &request, (login.agent, login.generation), proof, Some(LINK_PATH)).await?))
}
