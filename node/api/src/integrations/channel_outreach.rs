//! The routes with which agents contact a visitor first: a new email, and a WhatsApp template after the reply window.
//! Invariant: a repeated request sends nothing twice, and never changes the thread of an open conversation.

use actix_web::web::{Data, Json, Path, ReqData};
use actix_web::{HttpRequest, HttpResponse};
use channels::{Sender, email, inbound, outbound};
use chat::text::is_same;
use cluster::shard::now_ms;
use host::{Host, Visitor};
use node_base::http::problem::Problem;
use node_base::util::secrets::mint_plain_token;
use node_channels::accounts::{self, LiveAccount};
use node_channels::email::filtered::email_state;
use node_channels::email::outages::{self, MailboxOutages};
use node_channels::mailer::{Transport, settings};
use node_channels::status::Statuses;
use node_helpdesk::bots::NamePath;
use node_helpdesk::conversations::writes::take_queued_ticket;
use node_helpdesk::tenant::{AsReader, Tenant};
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::extensions::NodeHost;
use node_services::http::extractors::Answer;
use node_services::http::idempotency;
use node_services::http::route::Route;
use node_sockets::calls::meta::catch_up;
use node_sockets::calls::sessions::{self, SessionPath, SessionView, read_site_session};
use node_sockets::calls::shards::call_session;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{AgentRole, Command, Party};
use proto::model::channel::ChannelChange;
use proto::peer::{ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use utoipa::ToSchema;

/// The list of mailboxes does not wait longer for the site's desk.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn routes() -> Vec<Route<Access>> {
    let reply = Access::new(AgentRole::Agent, Scope::WriteConversations);
    vec![
        Route::post(
            "/v1/conversations/{session}/template",
            reply,
            "conversations send-template",
            "Send the channel's message template, at most once a day",
            send_template,
        )
        .unaudited(),
        Route::get("/v1/mailboxes", reply, "mailboxes list", "List the mailboxes of email channels", mailboxes),
        Route::post(
            "/v1/mailboxes/{name}/sessions",
            reply,
            "mailboxes open",
            "Open a session for a new email",
            new_email,
        )
        .unaudited(),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Mailboxes {
    /// The email channels that are on, sorted by name.
    mailboxes: Vec<MailboxView>,
    /// Whether a reply is emailed to a chat visitor who has left.
    emails_missed_replies: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct MailboxView {
    /// The name of the channel account.
    name: String,
    address: String,
    /// Always true: each thread gets its own conversation.
    threads: bool,
    /// Why the mailbox does not work now. Null if that cannot be read at the moment.
    outages: Option<MailboxOutages>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewEmailBody {
    #[schema(max_length = 254, example = "ada@example.org")]
    to: String,
    /// If `new_thread` is false, it is ignored if the recipient has an open conversation with this mailbox.
    #[schema(max_length = 1024)]
    subject: String,
    /// Whether the email starts a thread with a session of its own. Default: true. False uses the recipient's session.
    #[schema(nullable = false)]
    new_thread: Option<bool>,
    /// The session of an email conversation that you forward. The email then starts a side conversation of the same
    /// customer, who gets none of its emails.
    #[schema(value_type = Option<String>)]
    forward_of: Option<SessionId>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct NewEmail {
    /// Messages in this session are sent to the recipient. If no conversation is open, an agent must first send
    /// `reopen`.
    #[schema(value_type = String)]
    session: SessionId,
}

async fn mailboxes(app: Data<App>, Tenant(site): Tenant) -> Answer<Mailboxes> {
    let accounts = email_accounts(&app, site).await;
    let mut statuses = None;
    if !accounts.is_empty() {
        let read = tokio::time::timeout(STATUS_TIMEOUT, Box::pin(Statuses::read(&app, site))).await;
        statuses = read.ok().and_then(Result::ok);
    }
    let view = |one: Arc<LiveAccount>| MailboxView {
        outages: statuses.as_ref().map(|statuses| outages::of(&app, statuses, &one)),
        threads: true,
        name: one.name.clone(),
        address: one.get("address").to_owned(),
    };
    let mailboxes = accounts.into_iter().map(view).collect();
    let emails_missed_replies = Transport::exists(&app, site) && settings::emails_missed_replies(&app, site);
    Ok(Json(Mailboxes { mailboxes, emails_missed_replies }))
}

async fn new_email(
    app: Data<App>,
    AsReader(reader): AsReader,
    path: Path<NamePath>,
    request: HttpRequest,
    Json(body): Json<NewEmailBody>,
) -> Answer<NewEmail> {
    let site = reader.site();
    let account = email_accounts(&app, site).await.into_iter().find(|account| is_same(&account.name, &path.name));
    let account = account.ok_or_else(|| Problem::not_found("no such mailbox"))?;
    let to =
        email::address(&body.to).ok_or_else(|| Problem::refused("to: enter an address such as ada@example.org"))?;
    let (to, typed) = (to.to_string().to_ascii_lowercase(), email::subject_line(&body.subject));
    if to.eq_ignore_ascii_case(account.get("address")) {
        return Err(Problem::refused("the recipient must not be the mailbox itself"));
    }
    if typed.is_empty() {
        return Err(Problem::refused("subject: enter a subject"));
    }
    let (host, id) = (NodeHost(app.clone()), inbound::derive_visitor_id(&account, &to));
    let session = chat::session_of(site, id);
    let filtered = host.filter(Visitor { site, session, id, is_on_platform: true }, &typed, false).await?;
    let subject = email::subject_line(filtered.as_deref().unwrap_or(&typed));
    let known = match sessions::read_session(&app, reader, session).await {
        Err(problem) if problem.status == 404 => None,
        view => Some(view?),
    };
    if body.new_thread.unwrap_or(true) || body.forward_of.is_some() {
        let mut parent = None;
        if let Some(source) = body.forward_of {
            let state = email_state(&app, site, source).await?;
            let state = state.ok_or_else(|| Problem::refused("forward_of: no such email conversation"))?;
            parent = Some(state.thread.and_then(|thread| thread.parent).unwrap_or(source));
        }
        // A forward creates no customer. Only an erased recipient needs a session again, or the email would be refused.
        let needs_session = match parent {
            Some(_) => Box::pin(email::is_erased_since(&host, &account, &to, 0)).await?,
            None => known.is_none_or(|view| view.link.is_none()),
        };
        if needs_session {
            let mut recipient = Sender { facts: vec![("email", to.clone())], ..Sender::new(to.clone()) };
            recipient.to.is_verified = false;
            inbound::open(&host, &account, &recipient).await?;
        }
        let random = mint_plain_token("thread").map_err(|_| Problem::fault("failed to generate a random number"))?;
        let key = idempotency::key_of(request.headers())?.unwrap_or(random.expose());
        let key = format!("{key}\n{typed}\n{}", parent.unwrap_or(session));
        let session = Box::pin(email::start_thread(&host, &account, (&to, &subject), &key, parent)).await?;
        if let Some(original) = body.forward_of {
            Box::pin(email::mark_as_side(&host, site, session, original)).await?;
        }
        return Ok(Json(NewEmail { session }));
    }
    if known.as_ref().is_none_or(|view| view.conversation.is_none() || view.link.is_none()) {
        let mut recipient = Sender { facts: vec![("email", to.clone())], ..Sender::new(to) };
        (recipient.to.thread, recipient.to.is_verified) = (subject, known.is_some_and(|view| view.identified));
        inbound::open(&host, &account, &recipient).await?;
    }
    Ok(Json(NewEmail { session }))
}

async fn send_template(
    app: Data<App>,
    Tenant(site): Tenant,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
) -> Result<HttpResponse, Problem> {
    let view = read_site_session(&app, caller.reader(), &path.session).await?;
    catch_up(&app).await;
    let account = view.link.as_ref().and_then(|link| accounts::find(&app, site, &link.account));
    let message = account.and_then(|account| outbound::template_message(&account, view.session, now_ms()));
    let message = message.ok_or_else(|| Problem::refused("the visitor's channel has no message template"))?;
    queue_template(&app, &caller, &view, message).await
}

/// Queues a template. An agent's counts as their answer, and returns to them if it fails.
pub(super) async fn queue_template(
    app: &App,
    caller: &Caller,
    view: &SessionView,
    message: Command,
) -> Result<HttpResponse, Problem> {
    let session = view.session;
    take_queued_ticket(app, caller, view, view.head).await?;
    if let ShardReply::Sent { seq, .. } | ShardReply::Rewritten { seq, .. } =
        call_session(app, session, ShardCall::Propose(message)).await?
        && let Party::Agent(agent) = caller.party()
        && let Some(link) = &view.link
    {
        let change = Box::new(ChannelChange::SentByAgent { seq, agent });
        let command = Command::Channel { session, site: caller.site, account: link.account.clone(), change };
        call_session(app, session, ShardCall::Propose(command)).await?;
    }
    Ok(HttpResponse::NoContent().finish())
}

async fn email_accounts(app: &App, site: SiteId) -> Vec<Arc<LiveAccount>> {
    catch_up(app).await;
    accounts::mailboxes(app, site)
}
