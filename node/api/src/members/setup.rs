//! `POST /v1/setup`: creates the first site and its owner with the setup link, and logs the owner in.
//! Invariant: one link creates one owner, even with concurrent requests to several nodes. Attempts with invalid links
//! never lock out the valid one.

use super::accounts::{LoggedIn, log_in_after_password, too_many};
use crate::sign_in::Denied;
use actix_web::HttpRequest;
use actix_web::web::{Data, Json};
use cluster::meta::is_valid_name;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::setup_link;
use node_services::app::App;
use node_services::auth::login_limit::{Account, Queue};
use node_services::{audit, passwords};
use node_sockets::calls::meta::{propose, read_meta, unexpected};
use proto::ids::{AgentId, SiteId};
use proto::log::command::{
    AgentRole, ChangedBy, IdempotencyState, IdempotentResponse, MetaCommand, SiteChange, TokenHash,
};
use proto::peer::MetaReply;
use serde::Deserialize;
use std::time::{Duration, Instant};
use utoipa::ToSchema;

pub const SETUP_PATH: &str = "/v1/setup";
/// How long to wait for this node to learn of a link that another node created.
const LINK_LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetupBody {
    /// The setup link printed at first startup, or the part of it after `#start=`.
    link: String,
    /// Your site's name: 1 to 64 letters, digits or -_.@. If the site already exists, such as `demo`, you become its
    /// owner. With another name, `demo` is closed unless it has agents.
    site: String,
    /// Your username: 1 to 64 letters, digits or -_.@
    name: String,
    /// Your password: at least 8 characters, and not a common one.
    #[schema(max_length = 1024, format = "password", write_only)]
    password: String,
}

/// `POST /v1/setup`
pub async fn set_up(app: Data<App>, request: HttpRequest, body: Json<SetupBody>) -> Result<Json<LoggedIn>, Denied> {
    let SetupBody { link, site, name, password } = body.into_inner();
    let link = setup_link::hash_of(&link);
    check_link(&app, &request, &link).await?;
    // Phone keyboards add a space after a word, and names never contain spaces.
    let (site, name) = (checked("site", &site)?, checked("name", &name)?);
    let password = passwords::hash_for_site(&app, Queue::Operators, (&site, &name), password).await?;
    let claim = Claim::of(&app, link).await?;
    let created = create_owner(&app, &link, site, name, password).await;
    claim.end(&app, created.is_ok()).await;
    let (agent, site) = created?;
    tracing::info!(%agent, %site, "the first owner was created using the setup link");
    if let Err(problem) = close_unused_demo(&app, site).await {
        tracing::warn!(%problem, "failed to close the site `demo`: close it with `everdesk admin sites close`");
    }
    log_in_after_password(&app, agent, &request, SETUP_PATH).await
}

/// Without agents, the demo site would accept anyone's messages and files, and nobody would read them.
async fn close_unused_demo(app: &App, own: SiteId) -> Result<(), Problem> {
    let unused = read_meta(app, |state| {
        let (site, _) = state.site_by_name(node_bots::DEMO_SITE)?;
        (site != own && state.agents_of(site).len() == 0).then_some(site)
    })?;
    if let Some(site) = unused {
        propose(app, MetaCommand::ConfigureSite { site, change: SiteChange::Closed { closed: true } }).await?;
    }
    Ok(())
}

fn checked(field: &str, name: &str) -> Result<String, Problem> {
    let name = name.trim();
    let is_valid = is_valid_name(name);
    is_valid
        .then(|| name.to_owned())
        .ok_or_else(|| Problem::refused(format!("{field}: use 1 to 64 letters, digits or -_.@")))
}

/// Rejects a link that cannot be used. Only invalid links count toward the rate limit.
async fn check_link(app: &App, request: &HttpRequest, link: &TokenHash) -> Result<(), Problem> {
    let is_valid = || read_meta(app, |state| setup_link::is_valid(state, now_ms(), link));
    if is_valid()? {
        return Ok(());
    }
    let address = node_base::util::client_address::of(request, &app.trusted_proxies);
    let attempt = app.logins.admit(Account::Setup, address, Instant::now());
    let attempt = attempt.map_err(|wait| too_many("too many invalid links", wait))?;
    let node = app.cluster.clone();
    let is_current = app.on_cluster_runtime(async move { node.meta_catch_up(LINK_LOOKUP_TIMEOUT).await }).await;
    if is_current != Some(true) {
        app.logins.undo(&attempt);
        return Err(Problem::unavailable("this node cannot verify the link right now: try again"));
    }
    if is_valid()? {
        app.logins.undo(&attempt);
        return Ok(());
    }
    tracing::warn!(address = %audit::address_text(address), "received an invalid setup link");
    Err(unusable(app))
}

/// Explains why the link cannot be used, and what to do instead.
fn unusable(app: &App) -> Problem {
    Problem::refused(match read_meta(app, setup_link::has_owner) {
        Ok(true) => "this cluster already has an owner: sign in at /console/, or ask the owner for an account",
        _ => {
            "this link has already been used or has expired: create a new one with `everdesk \
                admin setup-links create` on a node"
        }
    })
}

/// One request's exclusive claim on a link. If its node crashes during the request, the claim expires after a minute.
struct Claim {
    key: TokenHash,
    holder: u128,
}

impl Claim {
    /// # Errors
    /// Another request uses the link, or has used it.
    async fn of(app: &App, link: TokenHash) -> Result<Claim, Problem> {
        let mut holder = [0; 16];
        getrandom::fill(&mut holder).map_err(|_| Problem::fault("failed to generate random bytes"))?;
        let holder = u128::from_le_bytes(holder);
        // Operators' idempotency keys begin with site ID 0.
        let mut key = link;
        key[..4].fill(0);
        match propose(app, MetaCommand::BeginIdempotent { key, request: link, holder }).await? {
            MetaReply::Idempotency(IdempotencyState::New) => Ok(Claim { key, holder }),
            MetaReply::Idempotency(IdempotencyState::InProgress) => {
                Err(Problem::conflict("this link is being used by another request: try again in a minute"))
            }
            MetaReply::Idempotency(IdempotencyState::Completed(_) | IdempotencyState::RequestMismatch) => {
                Err(unusable(app))
            }
            _ => Err(unexpected()),
        }
    }

    /// Consumes the link, or releases it for another attempt.
    async fn end(self, app: &App, is_used: bool) {
        let Claim { key, holder } = self;
        let answer = is_used.then_some(IdempotentResponse { status: 200, body: None });
        // If this fails, the new owner's existence invalidates the link, or the claim expires after a minute.
        let _ = propose(app, MetaCommand::EndIdempotent { key, holder, answer }).await;
    }
}

/// Creates the site, unless it exists, and its owner.
async fn create_owner(
    app: &App,
    link: &TokenHash,
    site: String,
    name: String,
    password: String,
) -> Result<(AgentId, SiteId), Problem> {
    // The link may have become invalid since it was checked.
    if !read_meta(app, |state| setup_link::is_valid(state, now_ms(), link))? {
        return Err(unusable(app));
    }
    let known = read_meta(app, |state| state.site_by_name(&site).map(|(site, _)| (site, state.is_closed(site))))?;
    let site = match known {
        Some((_, true)) => return Err(Problem::refused("site: this site is closed: choose another name")),
        Some((site, false)) => site,
        None => crate::settings::site::create(app, site).await?,
    };
    let command = MetaCommand::CreateAgent { site, name, password, role: AgentRole::Owner, by: ChangedBy::Operator };
    match propose(app, command).await? {
        MetaReply::Agent { agent } => Ok((agent, site)),
        _ => Err(unexpected()),
    }
}
