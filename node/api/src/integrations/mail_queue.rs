//! The routes that list a site's pending and undeliverable emails, and retry or discard the latter.

use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path};
use node_base::http::problem::Problem;
use node_channels::mailer::settings;
use node_helpdesk::tenant::AsReader;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::sessions::{parse_session_id, read_site_session};
use node_sockets::calls::shards::{call_shard, done, read_shard};
use proto::ids::SessionId;
use proto::log::command::{AgentRole, Command, Target};
use proto::model::email::{Email, EmailChange, EmailKind, EmailRules, EmailStage};
use proto::model::reader::Reader;
use proto::peer::{ConversationRead, Refused, ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Maximum number of emails per shard in one response.
const QUEUE_MAX: u32 = 200;

pub(crate) fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Admin, Scope::ReadDesk);
    let write = Access::new(AgentRole::Admin, Scope::WriteSettings);
    vec![
        Route::get("/v1/mail/queue", read, "mail queue", "List pending and undeliverable emails", queue),
        Route::post(
            "/v1/mail/queue/{session}/{number}/retry",
            write,
            "mail retry",
            "Retry an undeliverable email",
            retry,
        )
        .audited(),
        Route::delete(
            "/v1/mail/queue/{session}/{number}",
            write,
            "mail forget",
            "Discard an undeliverable email",
            forget,
        )
        .audited(),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Queue {
    /// The emails of each shard, oldest first.
    pub emails: Vec<QueuedEmail>,
    /// The total number of emails in the queue.
    pub total: u64,
    /// Whether some emails are missing because a shard did not respond.
    pub partial: bool,
}

/// A pending or undeliverable email.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Queued)]
pub struct QueuedEmail {
    #[schema(value_type = String)]
    pub session: SessionId,
    pub number: u64,
    /// The type of email: `reply` (a ticket's reply), `missed` (messages that the visitor missed), `confirmation` (a
    /// request to confirm an address), `form` (messages left outside business hours) or `transcript`.
    pub kind: &'static str,
    /// The delivery state: `gathers` (still collecting messages), `waits` (waiting to be sent) or `dead`
    /// (undeliverable).
    pub state: &'static str,
    /// The time of the next attempt, in milliseconds since 1970. For a `dead` email, the time it will be deleted.
    pub due_ms: u64,
    /// The number of failed attempts. For a waiting `reply`, it restarts when its shard gets a new leader.
    pub tries: u32,
    /// The reason the last attempt failed, or why none is made now.
    pub why: String,
}

impl QueuedEmail {
    fn new(email: Email, rules: &EmailRules) -> QueuedEmail {
        let kind = match email.kind {
            EmailKind::Missed => "missed",
            EmailKind::Form => "form",
            EmailKind::Transcript => "transcript",
            EmailKind::Confirmation => "confirmation",
            EmailKind::Reply => "reply",
        };
        let state = match email.stage {
            EmailStage::Collecting => "gathers",
            EmailStage::Sealed => "waits",
            EmailStage::Dead => "dead",
        };
        // A shard does not know the site's delay. For an email that waits for it, it reports when that began.
        let delay_ms = u64::from(rules.missed_after_s) * 1_000;
        let due_ms = if email.due_ms == 0 { email.since_ms + delay_ms } else { email.due_ms };
        let Email { session, number, tries, reason, .. } = email;
        QueuedEmail { session, number, kind, state, due_ms, tries, why: reason }
    }
}

/// A visitor's message becomes an email only once the shard's leader has found that the site is closed.
fn is_undecided(email: &Email) -> bool {
    email.kind == EmailKind::Form && email.stage == EmailStage::Collecting && email.due_ms == 0
}

async fn queue(app: Data<App>, AsReader(reader): AsReader) -> Answer<Queue> {
    let site = reader.site();
    let rules = settings::configured(&app, site)?;
    let requests = app.cluster.router.shards().into_iter().map(|shard| {
        let app = app.clone();
        async move { read_shard(&app.cluster, shard, reader, ConversationRead::Emails { limit: QUEUE_MAX }).await }
    });
    let mut queue = Queue { emails: Vec::new(), total: 0, partial: false };
    for reply in futures_util::future::join_all(requests).await {
        match reply {
            ShardReply::Emails { emails, total } => {
                let undecided = emails.iter().filter(|email| is_undecided(email)).count() as u64;
                let listed = emails.into_iter().filter(|email| !is_undecided(email));
                queue.emails.extend(listed.map(|email| QueuedEmail::new(email, &rules)));
                queue.total += total - undecided;
            }
            _ => queue.partial = true,
        }
    }
    Ok(Json(queue))
}

/// The path parameter that identifies an email.
#[derive(Debug, Deserialize)]
pub struct EmailPath {
    session: String,
    number: u64,
}

async fn change_email(
    app: &App,
    reader: Reader,
    path: &EmailPath,
    change: impl Fn(SessionId, u64) -> EmailChange,
) -> Result<HttpResponse, Problem> {
    read_site_session(app, reader, &path.session).await?;
    let session = parse_session_id(&path.session)?;
    let change = change(session, path.number);
    let shard = app.cluster.router.shard_of(Target::Session(session));
    match call_shard(app, shard, ShardCall::Propose(Command::Email { change })).await {
        ShardReply::Refused(Refused::UnknownSession) => Err(Problem::not_found("no such email")),
        ShardReply::Refused(Refused::Changed) => {
            Err(Problem::conflict("the email is waiting to be sent: only a failed one can be retried or discarded"))
        }
        reply => done(reply).map(|_| HttpResponse::NoContent().finish()),
    }
}

async fn retry(app: Data<App>, AsReader(reader): AsReader, path: Path<EmailPath>) -> Result<HttpResponse, Problem> {
    change_email(&app, reader, &path, |session, number| EmailChange::Retry { session, number }).await
}

async fn forget(app: Data<App>, AsReader(reader): AsReader, path: Path<EmailPath>) -> Result<HttpResponse, Problem> {
    change_email(&app, reader, &path, |session, number| EmailChange::Discard { session, number }).await
}
