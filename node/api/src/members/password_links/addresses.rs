//! Stores the email addresses that agents' password links are sent to.
//! Invariant: nobody gains access to an account by setting its address or the site's public URL or a mailbox's
//! servers, unless they could create a link for it.

use super::link_routes::{LinkRoute, LinkRoutes};
use super::{Creator, STAMP_BYTES, can_manage, creators};
use crate::members::accounts::{check_not_removed, check_password, me, of_site};
use crate::members::change_notice::ChangeNotice;
use crate::members::people::AgentPath;
use crate::sign_in::check_factor_confirmed;
use actix_web::HttpRequest;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, ReqData};
use cluster::meta::MetaState;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::util::secrets;
use node_channels::mailer::{Changed, address, site_email_settings};
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::auth::sign_in_store::{self, Account, is_linked};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::resources;
use node_sockets::calls::meta::{catch_up, read_meta};
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AgentRole, TokenHash};
use proto::model::resources::ItemKind;
use proto::model::sign_in::SignInOwner;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

pub(super) const KIND: ItemKind = ItemKind::AgentEmail;
/// The name of the item with the last public URL that an owner saved. An agent's item is named by their ID.
const APPROVED_URL_ITEM: &str = "url";

pub(crate) fn routes() -> Vec<Route<Access>> {
    let admin = Access::new(AgentRole::Admin, Scope::Nothing);
    let own = Access::new(AgentRole::Viewer, Scope::Nothing);
    vec![
        Route::put("/v1/agents/{agent}/email", admin, "agents set-email", "Set an agent's email address", set)
            .audited(),
        Route::get("/v1/agent-emails", admin, "agents emails", "List the agents' email addresses", list),
        Route::get("/v1/me/email", own, "me email", "Get your email address", get_own_address),
        Route::put("/v1/me/email", own, "me set-email", "Set your email address", set_mine).audited().also(&[429]),
    ]
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct StoredAddress {
    pub email: String,
    /// The admin who entered the address. `None` once the agent has saved it. Using an emailed link does not prove that
    /// the address is the agent's, because the admin may own the mailbox.
    entered_by: Option<AgentId>,
}

impl StoredAddress {
    /// The part of a link that ties it to this address. Links outlive upgrades, so the hashed text must not change.
    pub fn stamp(&self) -> String {
        hex::encode(&secrets::hash_token(&self.email)[..STAMP_BYTES])
    }
}

/// The addresses of a site's agents.
pub(crate) struct AddressBook {
    pub addresses: BTreeMap<AgentId, StoredAddress>,
    routes: LinkRoutes,
    is_url_approved: bool,
}

impl AddressBook {
    pub async fn read(app: &App, site: SiteId) -> Result<AddressBook, Problem> {
        let items = resources::items(app, site, KIND).await?;
        let approved = items.iter().find(|item| item.name == APPROVED_URL_ITEM);
        let approved: Option<String> = approved.and_then(|item| serde_json::from_str(&item.text).ok());
        let addresses =
            items.iter().filter_map(|item| Some((item.name.parse().ok()?, serde_json::from_str(&item.text).ok()?)));
        let routes = LinkRoutes::read(app, site)?;
        let is_url_approved = approved.is_some_and(|url| url == routes.base_url);
        Ok(AddressBook { addresses: addresses.collect(), routes, is_url_approved })
    }

    /// How a link for this role is emailed, or why it is not. An admin could point the URL at their own server, so
    /// links for admins and owners need an owner's approval.
    pub(super) fn route_for(&self, role: AgentRole) -> Result<LinkRoute<'_>, &'static str> {
        let route = self.routes.route_for(role)?;
        if role >= AgentRole::Admin && !self.is_url_approved {
            return Err("an owner has not saved the public URL in the email settings");
        }
        Ok(route)
    }

    /// Returns the credential that a password reset link would depend on, or `None` if no such link may be sent.
    pub(super) fn reset_creator(&self, state: &MetaState, agent: AgentId) -> Option<Creator> {
        let row = state.active_agent(agent).filter(|_| !is_sso_only(state, agent))?;
        self.route_for(row.role).ok()?;
        let Some(admin) = self.addresses.get(&agent)?.entered_by else { return Some(Creator::Node) };
        creators(state, now_ms(), row.site, agent)
            .find(|creator| matches!(creator, Creator::Agent(id, _) if *id == admin))
    }

    fn view(&self, state: &MetaState, agent: AgentId) -> AgentEmail {
        let stored = self.addresses.get(&agent);
        AgentEmail {
            agent,
            email: stored.map(|stored| stored.email.clone()),
            can_reset: self.reset_creator(state, agent).is_some(),
            self_saved: stored.is_some_and(|stored| stored.entered_by.is_none()),
            sso_only: is_sso_only(state, agent),
        }
    }
}

/// Whether the agent has single sign-on and no password. Such an agent gets no password reset, because a password would
/// let them sign in after the provider has blocked them.
fn is_sso_only(state: &MetaState, agent: AgentId) -> bool {
    state.agents.get(&agent).is_some_and(|row| row.password.is_empty() && is_linked(state, row.site, agent))
}

/// Records the site's current public URL as approved, if the caller is an owner.
/// # Errors
/// The shard of the site's desk has no leader.
pub async fn approve_base_url(app: &App, caller: &Caller) -> Result<(), Problem> {
    if matches!(caller.who, Who::Agent { role: AgentRole::Owner, .. }) {
        let (_, rules) = site_email_settings(app, caller.site)?;
        approve(app, caller.site, &rules.base_url).await?;
    }
    Ok(())
}

/// Records an owner's approval of a public URL.
pub(super) async fn approve(app: &App, site: SiteId, url: &str) -> Result<(), Problem> {
    resources::put(app, site, KIND, APPROVED_URL_ITEM.to_owned(), Some(&url)).await.map(drop)
}

/// Deletes the address of an agent who was removed. If they were not linked to single sign-on, its [`hash`] takes the
/// place of their identity, so that single sign-on creates no new account for them.
/// # Errors
/// The meta group or the shard of the site's desk has no leader.
pub async fn remove(app: &App, site: SiteId, agent: AgentId) -> Result<(), Problem> {
    let Some(stored) = AddressBook::read(app, site).await?.addresses.remove(&agent) else { return Ok(()) };
    let kept = sign_in_store::update::<Account, _>(app, SignInOwner::Agent(agent), |account| {
        account.identity.get_or_insert(hash(site, &stored.email));
        Ok(())
    });
    kept.await?;
    resources::put::<StoredAddress>(app, site, KIND, agent.to_string(), None).await.map(drop)
}

/// Hashes an address. Stored hashes must stay valid across upgrades, so the hashed text must not change.
pub fn hash(site: SiteId, email: &str) -> TokenHash {
    secrets::hash_token(&format!("address\n{site}\n{}", email.to_lowercase()))
}

/// Whether an agent of the site has this address.
/// # Errors
/// The shard of the site's desk has no leader.
pub async fn is_in_use(app: &App, site: SiteId, email: &str) -> Result<bool, Problem> {
    Ok(AddressBook::read(app, site).await?.addresses.values().any(|stored| stored.email.eq_ignore_ascii_case(email)))
}

/// Deletes an address that was saved from the agent's own account, because someone who previously had access to the
/// account may have saved it.
/// # Errors
/// The shard of the site's desk has no leader.
pub async fn remove_self_saved(app: &App, agent: AgentId) -> Result<(), Problem> {
    let Some(site) = read_meta(app, |state| state.agents.get(&agent).map(|row| row.site))? else { return Ok(()) };
    let book = AddressBook::read(app, site).await?;
    if book.addresses.get(&agent).is_some_and(|stored| stored.entered_by.is_none()) {
        resources::put::<StoredAddress>(app, site, KIND, agent.to_string(), None).await?;
    }
    Ok(())
}

/// The email address of an agent's account.
#[derive(Debug, Serialize, ToSchema)]
pub struct AgentEmail {
    #[schema(value_type = String, example = "a17")]
    pub agent: AgentId,
    /// The address, or null if none is set.
    #[schema(example = "ann@shop.example")]
    pub email: Option<String>,
    /// Whether a password reset request would send a link to this address.
    pub can_reset: bool,
    /// Whether the address was saved from the agent's own account. Using an admin's password link removes it.
    pub self_saved: bool,
    /// Whether the agent has single sign-on and no password. Such an agent cannot request a password reset.
    pub sso_only: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct AgentEmails {
    /// Whether this node can email password links for the site.
    pub can_send: bool,
    /// The agents who have an address.
    pub emails: Vec<AgentEmail>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AgentEmailBody {
    /// The address, or null to remove it.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schema(required = true, max_length = 254, example = "ann@shop.example")]
    email: Option<String>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OwnEmailBody {
    /// The address, or null to remove it.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schema(required = true, max_length = 254, example = "ann@shop.example")]
    email: Option<String>,
    /// Your current password.
    #[schema(max_length = 1024, format = "password", write_only)]
    password: String,
    /// From `POST /v1/me/sign-in/confirm`. Required if you have a second factor.
    #[serde(default)]
    confirmation: Option<String>,
}

async fn list(app: Data<App>, caller: ReqData<Caller>) -> Answer<AgentEmails> {
    let book = AddressBook::read(&app, caller.site).await?;
    let emails = read_meta(&app, |state| {
        let agents = book.addresses.keys().filter(|agent| !state.is_removed(**agent));
        agents.map(|agent| book.view(state, *agent)).collect()
    })?;
    Ok(Json(AgentEmails { can_send: book.routes.route_for(AgentRole::Viewer).is_ok(), emails }))
}

async fn get_own_address(app: Data<App>, caller: ReqData<Caller>) -> Answer<AgentEmail> {
    show(&app, caller.site, me(&caller)?).await
}

async fn set_mine(
    app: Data<App>,
    caller: ReqData<Caller>,
    request: HttpRequest,
    body: Json<OwnEmailBody>,
) -> Answer<AgentEmail> {
    let (agent, OwnEmailBody { email, password, confirmation }) = (me(&caller)?, body.into_inner());
    let stored = parse(email, None)?;
    if !check_password(&app, agent, &request, password).await? {
        return Err(Problem::refused("password: the current password is incorrect").of_kind("wrong-password"));
    }
    check_factor_confirmed(&app, &caller, confirmation.as_deref()).await?;
    save(&app, caller.site, agent, stored).await
}

async fn set(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<AgentPath>,
    body: Json<AgentEmailBody>,
) -> Answer<AgentEmail> {
    catch_up(&app).await;
    let (agent, admin) = (of_site(&app, &caller, &path)?, me(&caller)?);
    check_not_removed(&app, agent)?;
    if !can_manage(&app, admin, agent)? {
        let detail = "you can set the address only for someone with a lower role: for your own, use PUT /v1/me/email";
        return Err(Problem::new(StatusCode::FORBIDDEN, detail));
    }
    let stored = parse(body.into_inner().email, Some(admin))?;
    save(&app, caller.site, agent, stored).await
}

async fn save(app: &App, site: SiteId, agent: AgentId, stored: Option<StoredAddress>) -> Answer<AgentEmail> {
    let before = AddressBook::read(app, site).await?.addresses.remove(&agent);
    let notice = ChangeNotice::prepare(app, agent).await;
    resources::put(app, site, KIND, agent.to_string(), stored.as_ref()).await?;
    if before.map(|stored| stored.email) != stored.map(|stored| stored.email) {
        notice.send(app, Changed::Address);
    }
    show(app, site, agent).await
}

async fn show(app: &App, site: SiteId, agent: AgentId) -> Answer<AgentEmail> {
    let book = AddressBook::read(app, site).await?;
    read_meta(app, |state| Json(book.view(state, agent)))
}

fn parse(email: Option<String>, entered_by: Option<AgentId>) -> Result<Option<StoredAddress>, Problem> {
    let Some(email) = email else { return Ok(None) };
    let invalid = || Problem::refused("email: must be a valid email address").of_kind("invalid-email");
    Ok(Some(StoredAddress { email: address(&email).ok_or_else(invalid)?.to_string(), entered_by }))
}
