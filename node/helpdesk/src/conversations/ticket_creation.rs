//! The route that creates a ticket for a customer. `channels::email::TicketIntake` stores it.
//! Invariant: a ticket is created only if a reply can be emailed to its customer.

use super::ticket_body::{BODY_BYTES_MAX, NewTicket, TicketCustomer, TicketFile};
use super::tickets::by_sessions;
use crate::customers::changes::upsert_user;
use crate::customers::directory::{self, lookup};
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Payload, ReqData};
use actix_web::{HttpMessage, HttpRequest};
use channels::email::{MailServer, Submission, TicketIntake, address};
use chat::text::is_same;
use host::{File, Host};
use node_base::http::problem::Problem;
use node_base::util::secrets::{hash_token, mint_plain_token};
use node_channels::accounts::{self, LiveAccount};
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::extensions::NodeHost;
use node_services::http::extractors::{Answer, read_body};
use node_services::http::route::Route;
use node_services::http::{body, idempotency};
use node_sockets::calls::meta::catch_up;
use node_sockets::reads::tickets::{TicketTurn, TicketView};
use node_sockets::site::{disk_guard, storage_quota};
use proto::ids::SessionId;
use proto::log::command::AgentRole;
use proto::model::directory::DirectoryChange;
use proto::model::reader::Reader;
use proto::model::thread::EmailAddress;
use std::sync::Arc;
use std::time::Duration;

/// How many times, and at what interval, a new ticket is read while its shards change their leaders.
const READS_MAX: usize = 50;
const READ_INTERVAL: Duration = Duration::from_millis(100);

pub fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Agent, Scope::WriteConversations);
    vec![
        Route::post("/v1/tickets", write, "tickets create", "Create a ticket for a customer", create)
            .takes_large::<NewTicket>()
            .unaudited()
            .also(&[429, 507]),
    ]
}

async fn create(app: Data<App>, caller: ReqData<Caller>, request: HttpRequest, payload: Payload) -> Answer<TicketView> {
    let host = NodeHost(app.clone());
    let key = key_of(&caller, &request)?;
    let (ticket, body_hash) = Box::pin(read_ticket(&host, &request, payload)).await?;
    catch_up(&app).await;
    let mailboxes = accounts::mailboxes(&app, caller.site);
    let mailbox = choose_mailbox(&mailboxes, ticket.mailbox.as_deref())?;
    let intake = TicketIntake::new(&host, mailbox, &key, &body_hash);
    if !Box::pin(intake.resume()).await? {
        if MailServer::smtp(mailbox).is_none() && app.mailer.is_none() {
            let detail = "mailbox: it cannot send replies: set its smtp_server, or start the nodes with --smtp-url";
            return Err(Problem::refused(detail));
        }
        let files = ticket.files.unwrap_or_default();
        if !files.is_empty() {
            disk_guard::check(&app.hub, &app.cluster, intake.session())?;
            storage_quota::check_quota(&app.hub, &app.cluster, caller.site)?;
        }
        let (contact, user) = Box::pin(contact_of(&app, &caller, &mailboxes, ticket.customer)).await?;
        let details = vec![("email".to_owned(), Some(contact.address.clone()))];
        let files = files.into_iter().map(|TicketFile { name, content }| File { name, bytes: content }).collect();
        let submission =
            Submission { contact, user, subject: ticket.subject, text: ticket.text.unwrap_or_default(), files };
        let sender = Box::pin(intake.store(submission)).await?;
        if user.is_none() {
            // The response names the customer to whom the directory links this address.
            lookup::wait_for_reports(&app, caller.site, vec![(sender, details)]).await;
        }
    }
    let view = Box::pin(numbered_ticket(&app, caller.reader(), intake.session())).await?;
    if caller.can_read_conversations() {
        return Ok(Json(view));
    }
    // A retry must not reveal what has happened to the ticket since, so this is the turn of every new ticket.
    let TicketView { session, conversation, number, customer, mailbox, .. } = view;
    let empty = TicketView::of(session, chat::Ticket { conversation, ..chat::Ticket::default() });
    Ok(Json(TicketView { number, customer, mailbox, turn: Some(TicketTurn::Owed), ..empty }))
}

/// An idempotency key belongs to one credential. A request without one gets a random key.
fn key_of(caller: &Caller, request: &HttpRequest) -> Result<String, Problem> {
    let random = mint_plain_token("").map_err(|_| Problem::fault("failed to generate random bytes"))?;
    let key = idempotency::key_of(request.headers())?.unwrap_or(random.expose());
    Ok(format!("{}\n{key}", hex::encode(caller.hash)))
}

/// Returns the ticket, and the hash of the body.
async fn read_ticket(host: &NodeHost, request: &HttpRequest, payload: Payload) -> Result<(NewTicket, String), Problem> {
    if !request.content_type().eq_ignore_ascii_case("application/json") {
        let detail = "send the body as application/json, with the files in Base64";
        return Err(Problem::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, detail));
    }
    let Some(bytes) = read_body(request, payload, BODY_BYTES_MAX, |_| Ok(())).await? else {
        let detail = format!("the body is larger than {BODY_BYTES_MAX} bytes: send fewer or smaller files");
        return Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, detail));
    };
    let parse = move || -> Result<(NewTicket, String), Problem> {
        let json = body::clean(bytes.into())?;
        Ok((NewTicket::parse(&json)?, hex::encode(hash_token(&String::from_utf8_lossy(&json)))))
    };
    host.parse(parse).await?
}

fn choose_mailbox<'a>(mailboxes: &'a [Arc<LiveAccount>], name: Option<&str>) -> Result<&'a LiveAccount, Problem> {
    let found = match (mailboxes, name) {
        ([], _) => {
            return Err(Problem::refused("mailbox: replies are sent by email, so add a mailbox or turn one on"));
        }
        ([only], None) => Some(only),
        (_, None) => None,
        (_, Some(name)) => mailboxes.iter().find(|mailbox| is_same(&mailbox.name, name)),
    };
    found.map(Arc::as_ref).ok_or_else(|| {
        let names: Vec<&str> = mailboxes.iter().map(|mailbox| mailbox.name.as_str()).collect();
        Problem::refused(format!("mailbox: must be one of {}", names.join(", ")))
    })
}

/// Returns who gets the replies. If that is a user, this adds them if they are new, and also returns their session.
async fn contact_of(
    app: &App,
    caller: &Caller,
    mailboxes: &[Arc<LiveAccount>],
    customer: TicketCustomer,
) -> Result<(EmailAddress, Option<SessionId>), Problem> {
    let TicketCustomer { email, user, name } = customer;
    let known = match &user {
        Some(user) => lookup::by_user(app, caller.site, user).await?,
        None => None,
    };
    let to = match known.as_ref().filter(|_| email.is_none()) {
        Some(known) => Box::pin(lookup::user_recipient(app, caller.site, known.session)).await?,
        None => email.clone(),
    };
    let Some(to) = to.as_deref().and_then(address) else {
        let detail = "customer.email: no reply could reach this customer: send their email address, or the user ID of \
            a customer who has one";
        return Err(Problem::refused(detail));
    };
    let to = to.to_string().to_ascii_lowercase();
    if mailboxes.iter().any(|mailbox| mailbox.get("address").eq_ignore_ascii_case(&to)) {
        return Err(Problem::refused("customer.email: this is one of your mailboxes: send the customer's address"));
    }
    let session = match user {
        // What someone typed into a form must not replace the details of their account.
        Some(user) if known.is_some() => Some(Box::pin(upsert_user(app, caller, user, None, None)).await?),
        Some(user) => Some(Box::pin(upsert_user(app, caller, user, name.clone(), email)).await?),
        None => None,
    };
    Ok((EmailAddress { address: to, name: name.unwrap_or_default() }, session))
}

/// The desk would number the ticket a moment later, when it reaches the queue.
async fn numbered_ticket(app: &App, reader: Reader, session: SessionId) -> Result<TicketView, Problem> {
    let site = reader.site();
    directory::change(app, site, DirectoryChange::IssueNumber { session, conversation: 1 }).await?;
    for _ in 0..READS_MAX {
        let found = by_sessions(app, reader, vec![session]).await?.tickets.pop();
        if let Some(ticket) = found.filter(|ticket| ticket.customer.is_some()) {
            return Ok(ticket);
        }
        tokio::time::sleep(READ_INTERVAL).await;
    }
    Err(Problem::unavailable("the ticket was created, but cannot be read now: retry with the same Idempotency-Key"))
}
