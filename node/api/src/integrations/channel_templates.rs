//! The routes with which agents send WhatsApp templates with variables, also to a number that has never written.
//! Invariant: only a template that WhatsApp lists as approved is queued, with a value for each of its variables.

use super::channel_outreach::queue_template;
use actix_web::web::{Data, Json, Path, ReqData};
use actix_web::{HttpRequest, HttpResponse};
use channels::templates::Template;
use channels::{Failure, Sender, inbound};
use chat::text::is_same;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_channels::accounts::{self, LiveAccount};
use node_helpdesk::bots::NamePath;
use node_helpdesk::tenant::{AsReader, Tenant};
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::extensions::NodeHost;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::meta::catch_up;
use node_sockets::calls::sessions::{self, SessionPath, read_site_session};
use proto::ids::{SessionId, SiteId};
use proto::log::command::AgentRole;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use utoipa::ToSchema;

/// WhatsApp's limit for a template's name.
const NAME_BYTES_MAX: usize = 512;

pub(crate) fn routes() -> Vec<Route<Access>> {
    let reply = Access::new(AgentRole::Agent, Scope::WriteConversations);
    vec![
        Route::get(
            "/v1/whatsapp-numbers",
            reply,
            "whatsapp list",
            "List the WhatsApp channels with templates",
            numbers,
        ),
        Route::get(
            "/v1/whatsapp-numbers/{name}/templates",
            reply,
            "whatsapp templates",
            "List approved WhatsApp templates",
            list,
        ),
        Route::post(
            "/v1/whatsapp-numbers/{name}/sessions",
            reply,
            "whatsapp open",
            "Open a session for a phone number",
            open,
        )
        .unaudited(),
        Route::post(
            "/v1/conversations/{session}/templates",
            reply,
            "conversations fill-template",
            "Send a WhatsApp template with variables",
            send,
        )
        .unaudited(),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct WhatsappNumbers {
    /// The names of the WhatsApp channels that are on and have a `waba_id`, sorted.
    numbers: Vec<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct WhatsappTemplates {
    /// The approved templates, one for each name and language.
    templates: Vec<WhatsappTemplate>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct WhatsappTemplate {
    name: String,
    language: String,
    /// Such as `UTILITY` or `MARKETING`.
    category: String,
    /// The whole message, with `{{variable}}` for each variable.
    text: String,
    /// Such as `1` or `order` in the body, `header.1`, `media.image` for a file's URL, and `button.0` in a link.
    variables: Vec<String>,
    /// Whether Everdesk can send it.
    supported: bool,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct WhatsappRecipientBody {
    /// The phone number with its country code.
    #[schema(max_length = 32, example = "+1 555 010 0199")]
    phone: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct WhatsappSession {
    /// Send a template in this session.
    #[schema(value_type = String)]
    session: SessionId,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct WhatsappTemplateBody {
    #[schema(max_length = 512)]
    name: String,
    #[schema(max_length = 16, example = "en_US")]
    language: String,
    /// A value for each of the template's variables: one line of at most 1,024 characters.
    #[serde(default)]
    variables: BTreeMap<String, String>,
}

async fn numbers(app: Data<App>, Tenant(site): Tenant) -> Answer<WhatsappNumbers> {
    Ok(Json(WhatsappNumbers { numbers: senders(&app, site).await.iter().map(|one| one.name.clone()).collect() }))
}

async fn list(app: Data<App>, Tenant(site): Tenant, path: Path<NamePath>) -> Answer<WhatsappTemplates> {
    let account = sender(&app, site, &path.name).await.ok_or_else(no_such_number)?;
    let view = |Template { name, language, category, text, variables, is_supported: supported }| WhatsappTemplate {
        name,
        language,
        category,
        text,
        variables,
        supported,
    };
    Ok(Json(WhatsappTemplates { templates: approved(&app, &account, "").await?.into_iter().map(view).collect() }))
}

async fn open(
    app: Data<App>,
    AsReader(reader): AsReader,
    path: Path<NamePath>,
    Json(body): Json<WhatsappRecipientBody>,
) -> Answer<WhatsappSession> {
    let site = reader.site();
    let account = sender(&app, site, &path.name).await.ok_or_else(no_such_number)?;
    let digits = international_digits(&body.phone);
    let digits =
        digits.ok_or_else(|| Problem::refused("enter the number with its country code, such as +15550100199"))?;
    let session = chat::session_of(site, inbound::derive_visitor_id(&account, &digits));
    let link = match sessions::read_session(&app, reader, session).await {
        Err(problem) if problem.status == 404 => None,
        view => view?.link.as_ref().map(|link| link.account.clone()),
    };
    if link.is_none_or(|name| name != account.name) {
        let mut recipient = Sender { facts: vec![("phone", format!("+{digits}"))], ..Sender::new(digits.clone()) };
        // Without the plus sign, WhatsApp may put the sender's country code in front.
        (recipient.to.address, recipient.to.is_verified) = (format!("+{digits}"), false);
        inbound::open(&NodeHost(app.clone()), &account, &recipient).await?;
    }
    Ok(Json(WhatsappSession { session }))
}

async fn send(
    app: Data<App>,
    Tenant(site): Tenant,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    request: HttpRequest,
    Json(body): Json<WhatsappTemplateBody>,
) -> Result<HttpResponse, Problem> {
    let view = read_site_session(&app, caller.reader(), &path.session).await?;
    let (session, name) = (view.session, view.link.as_ref().map(|link| link.account.clone()).unwrap_or_default());
    let account = sender(&app, site, &name).await;
    let account = account.ok_or_else(|| Problem::refused("templates need a WhatsApp channel that has a waba_id"))?;
    let unknown = || Problem::refused("WhatsApp has approved no template with this name and language");
    if !(1..=NAME_BYTES_MAX).contains(&body.name.len()) {
        return Err(unknown());
    }
    let templates = approved(&app, &account, &body.name).await?;
    let template = templates.iter().find(|one| one.name == body.name && one.language == body.language);
    let key = request.headers().get("idempotency-key").and_then(|key| key.to_str().ok());
    let key = key.map_or_else(|| now_ms().to_string(), str::to_owned);
    let message = template.ok_or_else(unknown)?.message(session, &body.variables, &key).map_err(Problem::refused)?;
    queue_template(&app, &caller, &view, message).await
}

async fn approved(app: &Data<App>, account: &LiveAccount, name: &str) -> Result<Vec<Template>, Problem> {
    let (_turn, host) = (account.calls.acquire().await, NodeHost(app.clone()));
    let templates = Box::pin(account.client(&host).templates(name)).await;
    templates.map_err(|failure| match failure {
        Failure::Retry(_, detail) => Problem::unavailable(detail),
        failure => Problem::refused(failure.to_string()),
    })
}

/// The accounts that can send templates.
async fn senders(app: &App, site: SiteId) -> Vec<Arc<LiveAccount>> {
    catch_up(app).await;
    let mut all = accounts::of_site(app, site);
    all.retain(|one| one.settings.on && !one.get("waba_id").is_empty());
    all
}

async fn sender(app: &App, site: SiteId, name: &str) -> Option<Arc<LiveAccount>> {
    senders(app, site).await.into_iter().find(|account| is_same(&account.name, name))
}

fn no_such_number() -> Problem {
    Problem::not_found("no such WhatsApp channel, or it has no waba_id")
}

/// The digits of a number in international format. Source: E.164.
fn international_digits(phone: &str) -> Option<String> {
    let digits = phone.trim().strip_prefix('+').filter(|_| phone.len() <= 32)?.replace([' ', '-', '(', ')'], "");
    let is_number = digits.bytes().all(|byte| byte.is_ascii_digit()) && !digits.starts_with('0');
    (is_number && (7..=15).contains(&digits.len())).then_some(digits)
}
