//! Emails password links: invitations from admins, and password resets that anyone can request.
//! Invariant: neither the response to a reset request nor its timing depends on the account. Links use only the site's
//! configured URL.

use super::addresses::AddressBook;
use super::link_routes::LinkRoutes;
use super::{CreatedPasswordLink, LINK_MS, creator_of, store_link};
use crate::members::accounts::{of_site, too_many};
use crate::members::people::AgentPath;
use crate::quota::Quota;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, ReqData};
use actix_web::{HttpRequest, HttpResponse};
use node_base::http::problem::Problem;
use node_base::util::client_address;
use node_channels::mailer::{LinkEmail, LinkPurpose, Transport, address, site_email_settings};
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::smtp::Origin;
use node_sockets::calls::meta::read_meta;
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AgentRole, ChangedBy};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::sync::LazyLock;
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;
use utoipa::ToSchema;

/// How long a reset link is valid, in milliseconds.
const RESET_LINK_MS: u64 = 3_600_000;
/// Maximum wait for the SMTP server while an admin waits for the response.
const SEND_TIMEOUT: Duration = Duration::from_secs(8);
/// The same for a reset, which nobody waits for.
const RESET_SEND_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of accounts with the same address that get a link from one request.
const ACCOUNTS_PER_ADDRESS_MAX: usize = 5;

pub(crate) fn routes() -> Vec<Route<Access>> {
    let admin = Access::new(AgentRole::Admin, Scope::Nothing);
    vec![
        Route::post(
            "/v1/agents/{agent}/link/mail",
            admin,
            "agents mail-link",
            "Email a password link to an agent",
            mail_link,
        )
        .audited()
        .secret()
        .also(&[429]),
    ]
}

static REQUESTS_PER_NETWORK: LazyLock<Quota<Option<IpAddr>>> =
    LazyLock::new(|| Quota::new(10, Duration::from_secs(15 * 60)));
static RESETS_PER_ACCOUNT: LazyLock<Quota<AgentId>> = LazyLock::new(|| Quota::new(3, Duration::from_secs(3_600)));
/// Limits how many reset requests a node processes concurrently.
static RESET_SLOTS: Semaphore = Semaphore::const_new(64);

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MailLinkBody {
    /// The language of the email: `en` or `zh-CN`. Default: the site's email language.
    #[serde(default)]
    language: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct MailedLink {
    /// The agent's address.
    pub to: String,
    /// When the link expires, in milliseconds since 1970.
    pub until_ms: u64,
    /// Why the link was not emailed. Null if it was.
    pub not_emailed: Option<String>,
    /// The link to give to the agent yourself, if it was not emailed. It is returned only once.
    pub link: Option<String>,
}

/// Creates a link like `create_password_link`, and emails it to the agent.
async fn mail_link(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<AgentPath>,
    body: Json<MailLinkBody>,
) -> Answer<MailedLink> {
    let agent = of_site(&app, &caller, &path)?;
    let creator = creator_of(&app, agent, caller.credential).await?;
    let book = AddressBook::read(&app, caller.site).await?;
    let recipient = Recipient::of(&app, &book, caller.site, agent)?;
    let sender = recipient.sender(&app, &book)?;
    let stamp = sender.is_ok().then_some(recipient.stamp.as_str());
    let created = store_link(&app, agent, creator, LINK_MS, stamp).await?;
    let purpose = if recipient.has_password { LinkPurpose::NewPassword } else { LinkPurpose::Invitation };
    let not_emailed = match sender {
        Ok(sender) => recipient.send(&app, sender, &created, purpose, body.language.as_deref()).await.err(),
        Err(reason) => Some(reason.to_owned()),
    };
    let link = not_emailed.is_some().then_some(created.link);
    Ok(Json(MailedLink { to: recipient.email, until_ms: created.until_ms, not_emailed, link }))
}

/// Whether a site's agents can reset their passwords by email.
#[derive(Debug, Serialize, ToSchema)]
pub struct ResetStatus {
    available: bool,
}

/// `GET /v1/sites/{site}/password-reset`
pub async fn reset_status(app: Data<App>, site: Path<String>) -> Answer<ResetStatus> {
    Ok(Json(ResetStatus { available: site_with_reset(&app, &site)?.is_some() }))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResetBody {
    site: String,
    /// The agent's username or email address.
    name: String,
    /// The language of the email: `en` or `zh-CN`. Default: the site's email language.
    #[serde(default)]
    language: Option<String>,
}

/// `POST /v1/agents/password-reset`: responds first, and looks for the account afterward.
pub async fn request_reset(
    app: Data<App>,
    request: HttpRequest,
    body: Json<ResetBody>,
) -> Result<HttpResponse, Problem> {
    let network = client_address::of(&request, &app.trusted_proxies).map(client_address::network_of);
    REQUESTS_PER_NETWORK.take(network, Instant::now()).map_err(|wait| too_many("too many reset requests", wait))?;
    let slot = RESET_SLOTS.try_acquire().map_err(|_| Problem::unavailable("too many reset requests: try again"))?;
    let (hub, body) = (app.hub.clone(), body.into_inner());
    hub.spawn(async move {
        if let Err(problem) = Box::pin(reset(&app, &body)).await {
            tracing::warn!(reason = problem.detail, "failed to send a password reset email");
        }
        drop(slot);
    });
    Ok(HttpResponse::Accepted().finish())
}

fn site_with_reset(app: &App, name: &str) -> Result<Option<SiteId>, Problem> {
    let site = read_meta(app, |state| {
        state.site_by_name(name.trim()).map(|(site, _)| site).filter(|site| !state.is_closed(*site))
    })?;
    let Some(site) = site else { return Ok(None) };
    Ok(LinkRoutes::read(app, site)?.route_for(AgentRole::Viewer).is_ok().then_some(site))
}

async fn reset(app: &Data<App>, body: &ResetBody) -> Result<(), Problem> {
    let Some(site) = site_with_reset(app, &body.site)? else { return Ok(()) };
    let (book, name) = (AddressBook::read(app, site).await?, body.name.trim());
    let accounts: Vec<_> = read_meta(app, |state| {
        let named = state.agent_by_name(site, name).map(|(agent, _)| agent);
        let matches = book
            .addresses
            .iter()
            .filter(|(agent, stored)| Some(**agent) == named || stored.email.eq_ignore_ascii_case(name));
        let allowed = matches.filter_map(|(agent, _)| Some((*agent, book.reset_creator(state, *agent)?)));
        allowed.take(ACCOUNTS_PER_ADDRESS_MAX).collect()
    })?;
    for (agent, creator) in accounts {
        if RESETS_PER_ACCOUNT.take(agent, Instant::now()).is_err() {
            continue;
        }
        let recipient = Recipient::of(app, &book, site, agent)?;
        let sender = recipient.sender(app, &book)?.map_err(Problem::refused)?;
        let creator = (creator, ChangedBy::Agent(agent));
        let created = store_link(app, agent, creator, RESET_LINK_MS, Some(&recipient.stamp)).await?;
        let sent = recipient.send(app, sender, &created, LinkPurpose::Reset, body.language.as_deref()).await;
        sent.map_err(Problem::refused)?;
        tracing::info!(%site, %agent, "sent a password reset email");
    }
    Ok(())
}

/// An agent who has an email address.
struct Recipient {
    site: SiteId,
    username: String,
    role: AgentRole,
    has_password: bool,
    email: String,
    stamp: String,
}

/// The account and the public URL for one link.
struct LinkSender {
    transport: Transport,
    base_url: String,
}

impl Recipient {
    fn of(app: &App, book: &AddressBook, site: SiteId, agent: AgentId) -> Result<Recipient, Problem> {
        let row = read_meta(app, |state| state.active_agent(agent).cloned())?;
        let row = row.ok_or_else(|| Problem::not_found("no such agent"))?;
        let no_email = || Problem::conflict("the agent has no email address: set one first").of_kind("no-email");
        let stored = book.addresses.get(&agent).ok_or_else(no_email)?;
        let (email, stamp, has_password) = (stored.email.clone(), stored.stamp(), !row.password.is_empty());
        Ok(Recipient { site, username: row.name, role: row.role, has_password, email, stamp })
    }

    /// The inner error is why no link may be emailed. This also counts one email against the site's hourly limit, so
    /// that no link is replaced by one that cannot be sent.
    fn sender(&self, app: &Data<App>, book: &AddressBook) -> Result<Result<LinkSender, &'static str>, Problem> {
        let route = match book.route_for(self.role) {
            Ok(route) => route,
            Err(reason) => return Ok(Err(reason)),
        };
        let transport = match route.mailbox {
            Some(account) => Transport::of_mailbox(app, account.clone()),
            None => Transport::built_in(app),
        };
        let Some(transport) = transport else { return Ok(Err("the mailbox's address is not valid")) };
        if !transport.has_room(self.site) {
            return Err(Problem::new(StatusCode::TOO_MANY_REQUESTS, "the site has reached its hourly email limit"));
        }
        Ok(Ok(LinkSender { transport, base_url: route.base_url.to_owned() }))
    }

    /// Sends the email directly, or returns why that failed. The queue is not used, because it would store the link.
    async fn send(
        &self,
        app: &App,
        LinkSender { transport, base_url }: LinkSender,
        created: &CreatedPasswordLink,
        purpose: LinkPurpose,
        language: Option<&str>,
    ) -> Result<(), String> {
        let to = address(&self.email).ok_or("the agent's email address is not valid")?;
        let (site_name, rules) = site_email_settings(app, self.site).map_err(|problem| problem.detail)?;
        // With the site's name, the page can offer its single sign-on provider.
        let site: String = url::form_urlencoded::byte_serialize(site_name.as_bytes()).collect();
        let url = format!("{base_url}/console/?site={site}#{}", created.link);
        let limit = if matches!(purpose, LinkPurpose::Reset) { RESET_SEND_TIMEOUT } else { SEND_TIMEOUT };
        let email = LinkEmail { purpose, to, site: &site_name, username: &self.username, url: &url, language };
        let message = email.write(transport.sender(), &rules)?;
        Box::pin(transport.send_within(message, Origin { site: self.site, email: None }, limit)).await
    }
}
