//! The routes for a site's email settings and transcripts. `node_channels::mailer` composes and sends the emails.
//! Invariant: a changed setting applies only to later messages.

use super::transcript_recipient::check_not_chosen_by_key;
use crate::members::password_links::addresses::approve_base_url;
use actix_web::http::{StatusCode, header};
use actix_web::web::{Data, Json, Path, ReqData};
use actix_web::{HttpRequest, HttpResponse};
use channels::email::MailServer;
use chat::limits::EMAIL_ADDRESS_BYTES_MAX;
use cluster::shard::now_ms;
use lettre::Address;
use node_base::http::problem::Problem;
use node_channels::mailer::{self, Transport, address, settings, site_email_settings};
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::appearance::check_unchanged;
use node_services::audit;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::http::updates::{SiteRevision, retry_on_conflict};
use node_services::smtp::Origin;
use node_sockets::calls::sessions::{SessionPath, read_site_session};
use proto::codec;
use proto::ids::SiteId;
use proto::log::command::{AgentRole, SiteChange};
use proto::model::audit::{AuditAction, AuditPhase, TRANSCRIPT_ROUTE};
use proto::model::email::{EmailLanguage, EmailRules};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use url::Url;
use utoipa::ToSchema;

/// The allowed range of both delays, in seconds.
const AFTER_S: std::ops::RangeInclusive<u32> = 2..=604_800;
/// Maximum wait for the SMTP server when someone tests the settings.
const TEST_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Admin, Scope::ReadDesk);
    let write = Access::new(AgentRole::Admin, Scope::WriteSettings);
    vec![
        Route::post(
            "/v1/conversations/{session}/transcript/mail",
            Access::new(AgentRole::Agent, Scope::WriteConversations),
            "conversations mail-transcript",
            "Email a transcript",
            transcript,
        )
        .also(&[429])
        .unaudited(),
        Route::get("/v1/mail", read, "mail show", "Get the email settings", show).answers::<MailView>(200),
        Route::put("/v1/mail", write, "mail set", "Update the email settings", set)
            .answers::<MailView>(200)
            .also(&[412])
            .audited(),
        Route::post("/v1/mail/test", write, "mail test", "Send a test email", test).also(&[429]).audited(),
    ]
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub enum Language {
    #[serde(rename = "en")]
    English,
    #[serde(rename = "zh")]
    Chinese,
}

/// The settings to update. Omitted fields are unchanged.
#[derive(Debug, Clone, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MailBody {
    /// Whether missed messages and `forms_to` emails are sent. Other emails cannot be turned off. Default: true.
    #[serde(default)]
    pub on: Option<bool>,
    /// Seconds to wait before emailing an agent's message to a visitor who has not read it and has no page open. 0
    /// disables these emails.
    #[serde(default)]
    #[schema(maximum = 604800)]
    pub missed_after_s: Option<u32>,
    /// The address that receives messages left outside business hours. If empty, they are not emailed.
    #[serde(default)]
    #[schema(max_length = 254)]
    pub forms_to: Option<String>,
    /// How many seconds to collect such messages into one email.
    #[serde(default)]
    #[schema(minimum = 2, maximum = 604800)]
    pub form_after_s: Option<u32>,
    /// The sender name. If empty, the site's name is used.
    #[serde(default)]
    #[schema(max_length = 254)]
    pub sender: Option<String>,
    /// The public URL of this service, e.g. `https://chat.example.com`. Required for missed-message emails and password links.
    #[serde(default)]
    #[schema(max_length = 254)]
    pub base_url: Option<String>,
    /// The language of the text that Everdesk adds. The `language` reported by the visitor's page takes precedence.
    #[serde(default)]
    pub language: Option<Language>,
    /// The name of an email channel with an `smtp_server`. It sends the site's own emails, such as missed
    /// messages and password links. If empty, the oldest such channel does.
    #[serde(default)]
    #[schema(max_length = 64)]
    pub mailbox: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct MailView {
    pub on: bool,
    pub missed_after_s: u32,
    pub forms_to: String,
    pub form_after_s: u32,
    pub sender: String,
    pub base_url: String,
    pub language: Language,
    /// The mailbox that sends the site's own emails. Empty if none can send.
    pub mailbox: String,
    /// Whether the site can send emails, through `mailbox` or `built_in`.
    pub can_send: bool,
    /// The sender address of this node's `--smtp-url`, which is used if no mailbox can send. Null if it has none.
    pub built_in: Option<String>,
}

fn to_response(app: &App, site: SiteId) -> Result<HttpResponse, Problem> {
    let rules = settings::configured(app, site)?;
    let mailbox = mailbox_of(app, site);
    let tag = etag_of(&rules, &mailbox);
    let EmailRules { on, missed_after_s, forms_to, form_after_s, sender, base_url, language, .. } = rules;
    let language = match language {
        EmailLanguage::English => Language::English,
        EmailLanguage::Chinese => Language::Chinese,
    };
    let can_send = Transport::exists(app, site);
    let built_in = Transport::built_in(app).map(|transport| transport.sender().to_string());
    let view = MailView {
        on,
        missed_after_s,
        forms_to,
        form_after_s,
        sender,
        base_url,
        language,
        mailbox,
        can_send,
        built_in,
    };
    Ok(HttpResponse::Ok().insert_header((header::ETAG, tag)).json(view))
}

/// The `ETag` of these settings, the same at every node.
fn etag_of(rules: &EmailRules, mailbox: &str) -> String {
    node_services::appearance::etag_of(&[codec::encode_bare(rules).as_slice(), mailbox.as_bytes()].concat())
}

fn mailbox_of(app: &App, site: SiteId) -> String {
    mailer::site_mailbox(app, site).map(|account| account.name.clone()).unwrap_or_default()
}

/// Returns the stored spelling of a mailbox's name.
async fn check_mailbox(app: &App, site: SiteId, name: &str) -> Result<String, Problem> {
    if name.is_empty() {
        return Ok(String::new());
    }
    let account = super::channel_accounts::find(app, site, name).await;
    let account = account.filter(|account| MailServer::smtp(account).is_some());
    let account = account.ok_or_else(|| Problem::refused("mailbox must name an email channel with an smtp_server"))?;
    Ok(account.name.clone())
}

async fn show(app: Data<App>, Tenant(site): Tenant) -> Result<HttpResponse, Problem> {
    to_response(&app, site)
}

/// Changes the settings. With `If-Match`, only if they still have that `ETag`.
async fn set(
    app: Data<App>,
    caller: ReqData<Caller>,
    request: HttpRequest,
    body: Json<MailBody>,
) -> Result<HttpResponse, Problem> {
    retry_on_conflict(|| try_set(&app, &caller, &request, body.0.clone())).await
}

async fn try_set(
    app: &Data<App>,
    caller: &Caller,
    request: &HttpRequest,
    body: MailBody,
) -> Result<HttpResponse, Problem> {
    let site = caller.site;
    let revision = SiteRevision::read(app, site).await?;
    let sets_url = body.base_url.is_some();
    let before = settings::configured(app, site)?;
    let mailbox_before = mailbox_of(app, site);
    check_unchanged(request, &etag_of(&before, &mailbox_before), "the settings")?;
    let mailbox = match body.mailbox.filter(|name| *name != mailbox_before) {
        Some(name) => Some(check_mailbox(app, site, &name).await?),
        None => None,
    };
    let mut rules = before.clone();
    rules.on = body.on.unwrap_or(rules.on);
    rules.missed_after_s = body.missed_after_s.unwrap_or(rules.missed_after_s);
    rules.form_after_s = body.form_after_s.unwrap_or(rules.form_after_s);
    rules.forms_to = body.forms_to.unwrap_or(rules.forms_to);
    rules.sender = body.sender.unwrap_or(rules.sender);
    rules.base_url = body.base_url.unwrap_or(rules.base_url);
    rules.language = match body.language {
        None => rules.language,
        Some(Language::English) => EmailLanguage::English,
        Some(Language::Chinese) => EmailLanguage::Chinese,
    };
    validation_error(&rules).map_or(Ok(()), |fault| Err(Problem::bad_request(fault)))?;
    // A new site lacks it too, and must be able to save its other settings.
    if lacks_base_url(&rules) && !lacks_base_url(&before) {
        let text = "missed-message emails require base_url for their links: set it, or set missed_after_s to 0";
        return Err(Problem::bad_request(text));
    }
    let turns_on = |is_on: fn(&EmailRules) -> bool| is_on(&rules) && !is_on(&before);
    if turns_on(|rules| rules.on)
        || turns_on(|rules| rules.missed_after_s > 0)
        || turns_on(|rules| !rules.forms_to.is_empty())
        || mailbox.is_some() && !Transport::exists(app, site)
        // This distinguishes an explicit choice from the default.
        || body.on == Some(false) && rules.since_ms == 0
    {
        rules.since_ms = now_ms();
    }
    changes::record(&audited(&before, &mailbox_before), &audited(&rules, mailbox.as_ref().unwrap_or(&mailbox_before)));
    let offline_before = mailer::offline_sites(app);
    revision.put(app, vec![SiteChange::Email { rules }]).await?;
    Box::pin(mailer::publish_offline_sites(app, &offline_before)).await;
    if let Some(name) = mailbox {
        Box::pin(mailer::set_site_mailbox(app, site, &name)).await?;
    }
    if sets_url {
        approve_base_url(app, caller).await?;
    }
    to_response(app, site)
}

/// The settings that the audit log compares.
fn audited(rules: &EmailRules, mailbox: &str) -> serde_json::Value {
    serde_json::json!({
        "on": rules.on,
        "missed_after_s": rules.missed_after_s,
        "forms_to": rules.forms_to,
        "form_after_s": rules.form_after_s,
        "sender": rules.sender,
        "base_url": rules.base_url,
        "language": if matches!(rules.language, EmailLanguage::Chinese) { "zh" } else { "en" },
        "mailbox": mailbox,
    })
}

/// Returns why the settings are invalid, or `None` if they are valid.
fn validation_error(rules: &EmailRules) -> Option<&'static str> {
    let is_time = |after_s: u32| AFTER_S.contains(&after_s);
    let is_url = |text: &str| {
        let url = text.parse::<Url>().ok().filter(|_| text.is_ascii() && text.len() <= EMAIL_ADDRESS_BYTES_MAX);
        url.is_some_and(|url| {
            matches!(url.scheme(), "http" | "https")
                && url.has_host()
                && url.query().is_none()
                && url.fragment().is_none()
                && !text.contains(['<', '>', '"', '\'', ' '])
        })
    };
    if rules.missed_after_s != 0 && !is_time(rules.missed_after_s) {
        return Some("missed_after_s must be 2 to 604800, or 0");
    }
    if !is_time(rules.form_after_s) {
        return Some("form_after_s must be 2 to 604800");
    }
    if !rules.forms_to.is_empty() && address(&rules.forms_to).is_none() {
        return Some("forms_to must be a valid email address");
    }
    if rules.sender.len() > EMAIL_ADDRESS_BYTES_MAX || rules.sender.chars().any(char::is_control) {
        return Some("sender must be at most 254 bytes, with no control characters");
    }
    if !rules.base_url.is_empty() && !is_url(&rules.base_url) {
        return Some("base_url must be an http or https URL without a query string");
    }
    None
}

fn lacks_base_url(rules: &EmailRules) -> bool {
    rules.on && rules.missed_after_s > 0 && rules.base_url.is_empty()
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TestBody {
    pub to: String,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Tested)]
pub struct MailTestResult {
    /// Whether the SMTP server accepted the email.
    pub sent: bool,
    /// The reason the email was not sent, such as the SMTP server's response.
    pub why: Option<String>,
}

async fn test(app: Data<App>, Tenant(site): Tenant, body: Json<TestBody>) -> Answer<MailTestResult> {
    let to = address(&body.to).ok_or_else(|| Problem::bad_request("to must be a valid email address"))?;
    let Some(transport) = Transport::of_site(&app, site) else {
        return Ok(Json(MailTestResult {
            sent: false,
            why: Some("the site cannot send email: connect a mailbox".to_owned()),
        }));
    };
    if !transport.has_room(site) {
        return Err(Problem::new(StatusCode::TOO_MANY_REQUESTS, "the site has reached its hourly email limit"));
    }
    let (name, rules) = site_email_settings(&app, site)?;
    let mut id = [0; 16];
    getrandom::fill(&mut id).map_err(|_| Problem::fault("failed to generate random bytes"))?;
    let message =
        mailer::test(transport.sender(), (site, &name), &rules, to, u128::from_be_bytes(id)).map_err(Problem::fault)?;
    let sending = Box::pin(transport.send(message, Origin { site, email: None }, false));
    let why = match tokio::time::timeout(TEST_TIMEOUT, sending).await {
        Ok(sent) => sent.err().map(|failed| failed.reason),
        Err(_) => Some("the SMTP server has not responded yet; the email may still be delivered".to_owned()),
    };
    Ok(Json(MailTestResult { sent: why.is_none(), why }))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TranscriptBody {
    /// The recipient. Default: the visitor's address. Other addresses require the supervisor role or higher.
    #[serde(default)]
    pub to: Option<String>,
    /// The number of the conversation within the session, starting at 1. Default: the latest conversation.
    #[serde(default)]
    #[schema(minimum = 1, nullable = false)]
    pub conversation: Option<u64>,
    /// Set to true to send all conversations of the session.
    #[serde(default)]
    pub whole: bool,
}

async fn transcript(
    app: Data<App>,
    caller: ReqData<Caller>,
    request: HttpRequest,
    path: Path<SessionPath>,
    body: Json<TranscriptBody>,
) -> Result<HttpResponse, Problem> {
    let view = read_site_session(&app, caller.reader(), &path.session).await?;
    let TranscriptBody { to, conversation, whole } = body.into_inner();
    let known = crate::gateway::emails::address_of(&view);
    let given = to
        .map(|to| address(&to).ok_or_else(|| Problem::bad_request("to must be a valid email address")))
        .transpose()?;
    if given.is_some() && given != known && caller.role() < AgentRole::Supervisor {
        let text = "sending a transcript to an address other than the visitor's requires the role supervisor";
        return Err(Problem::new(StatusCode::FORBIDDEN, text));
    }
    let recipient = given.or(known);
    if let Some(recipient) = &recipient {
        if !caller.can_read_conversations() {
            check_not_chosen_by_key(&app, &view, recipient).await?;
        }
        audit_transcript(&app, &caller, &request, recipient).await?;
    }
    // Queue the email with an explicit address, because the visitor's address may change and the audit log records this
    // one.
    crate::gateway::emails::queue_transcript(
        &app,
        &view,
        recipient.map(|to| to.to_string()),
        crate::gateway::emails::TranscriptRange::of(conversation, whole),
        false,
    )
    .await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Keeps the first character and the domain, because erasing a customer cannot change the audit log.
fn masked(address: &Address) -> String {
    format!("{:.1}***@{}", address.user(), address.domain())
}

/// Records the transcript's masked recipient in the site's audit log before it is sent.
async fn audit_transcript(app: &App, caller: &Caller, request: &HttpRequest, to: &Address) -> Result<(), Problem> {
    let actor = caller.actor();
    let act = AuditAction {
        act: audit::new_action_id().map_err(|_| Problem::fault("failed to generate random bytes"))?,
        phase: AuditPhase::Single { status: StatusCode::NO_CONTENT.as_u16() },
        who: actor.who,
        role: actor.role.to_owned(),
        address: audit::address_text(node_base::util::client_address::of(request, &app.trusted_proxies)),
        node: app.cluster.me.to_string(),
        method: "POST".into(),
        route: TRANSCRIPT_ROUTE.into(),
        target: format!("{} to {}", request.path(), masked(to)),
        body: None,
    };
    let cluster = app.cluster.clone();
    match app.on_cluster_runtime(async move { cluster.write_audit(actor.chain, act).await }).await {
        Some(Ok(_)) => Ok(()),
        _ => Err(Problem::unavailable("the audit log is temporarily unavailable, so nothing was sent: try again")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_masked_address_keeps_its_first_character_and_domain() {
        for (full, expected) in [("bea.lin@example.com", "b***@example.com"), ("b@example.com", "b***@example.com")] {
            assert_eq!(masked(&full.parse().unwrap()), expected);
        }
    }

    #[test]
    fn invalid_settings_are_rejected_with_the_field_name() {
        let good = EmailRules {
            on: true,
            missed_after_s: 600,
            form_after_s: 60,
            base_url: "https://chat.example.com/desk".into(),
            ..EmailRules::default()
        };
        assert_eq!(validation_error(&good), None);
        let invalid: [(EmailRules, &str); 7] = [
            (EmailRules { missed_after_s: 1, ..good.clone() }, "missed_after_s"),
            (EmailRules { form_after_s: 0, ..good.clone() }, "form_after_s"),
            (EmailRules { forms_to: "desk".into(), ..good.clone() }, "forms_to"),
            (EmailRules { forms_to: "a@b.example\r\nBcc: c@d.example".into(), ..good.clone() }, "forms_to"),
            (EmailRules { sender: "a\nb".into(), ..good.clone() }, "sender"),
            (EmailRules { base_url: "ftp://chat.example.com".into(), ..good.clone() }, "base_url"),
            (EmailRules { base_url: "https://chat.example.com/?a=>".into(), ..good.clone() }, "base_url"),
        ];
        assert!(!lacks_base_url(&good) && lacks_base_url(&EmailRules { base_url: String::new(), ..good }));
        for (rules, part) in invalid {
            assert!(validation_error(&rules).is_some_and(|fault| fault.contains(part)), "{rules:?}");
        }
    }
}
