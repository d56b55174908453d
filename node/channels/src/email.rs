//! Runs email channels: stores the emails from the inbound route and from IMAP, and sends replies by SMTP.
//! Invariant: a node connects to an account's server only at an address that it has checked, and without TLS only in
//! the operator's networks.

mod chat_answers;
mod check;
pub mod filtered;
mod imap;
mod in_flight;
pub mod outages;
mod polling;
pub mod sender_test;
mod sent_copy;
mod smtp;
mod tokens;

pub use imap::fuzzing as imap_fuzzing;

pub use check::{MailboxCheck, MailboxCheckState, test};
pub(super) use in_flight::{is_sending, wait_for_earlier_leader};
pub(super) use polling::poll;
pub use polling::{MailboxFolders, backlog, found_folders, limit_first_poll};
pub use tokens::authorize;
pub(super) use tokens::retries_since_ms;

use super::accounts::{self, LiveAccount};
use super::receive::{count, record, report_deferred};
use crate::site::{Site, sender_name, site_email_settings};
use actix_web::web::Data;
use bytes::Bytes;
use channels::email::{
    Arrival, Batch, ChatBounce, Incoming, MailServer, Mailbox, Wrapping, accept, address, one_line, probe, read,
};
use channels::gate::Permit;
use channels::inbound::Outcome;
use channels::{Account, Failure, LeftOut, OutboundFile, Reason};
use chat::ChannelWork;
use chat_answers::Fallback;
use cluster::shard::Shard;
use host::{Error, Host};
use lettre::{Address, Message};
use node_base::util::egress::CheckedAddresses;
use node_services::app::App;
use node_services::attachments::read_file;
use node_services::extensions::NodeHost;
use node_services::transcript::clock_and_names;
use node_sockets::calls::sessions;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Party};
use proto::model::channel::{ChannelChange, DEVICE, FailureReason};
use proto::model::reader::Reader;
use proto::peer::ShardReply;
use smtp::Link;
use std::sync::Arc;

/// The maximum length of the text that lists refused recipients, in bytes.
const REFUSED_BYTES_MAX: usize = 14 << 10;

/// Stores an email from the inbound route. `size_limit` is the limit that the email exceeds, in bytes, if `raw` is only
/// its start.
/// # Errors
/// It is neither for one of the site's mailboxes nor for a chat. After a temporary error, deliver the email again.
#[expect(clippy::disallowed_methods, reason = "delivery to and from channels")]
pub async fn receive(app: &Data<App>, site: SiteId, raw: Bytes, size_limit: Option<usize>) -> Result<Arrival, Error> {
    let accounts = accounts::mailboxes(app, site);
    let (mut positions, mut email) = read_for(app, &accounts, raw.clone(), size_limit).await?;
    email.refusal = size_limit.map(|_| 413).or(email.refusal);
    // A reply that went through the cluster's mailer bounces to the mailer's address.
    if let Some(session) = email.bounced_session() {
        match sessions::read_session(app, Reader::system(None), session).await.map_err(Error::from) {
            Ok(view) => {
                let sender =
                    accounts.iter().position(|one| view.link.as_ref().is_some_and(|link| link.account == one.name));
                positions = sender.map_or(positions, |at| vec![at]);
            }
            Err(error) if error.is_temporary() => return Err(error),
            Err(_) => {}
        }
    }
    // After an error the email is delivered again, and the mailboxes that have it see a duplicate.
    let mut arrivals = Vec::new();
    for at in positions {
        arrivals.push(Box::pin(store(app, &accounts[at], email.clone())).await?);
    }
    if let Some(arrival) = arrivals.into_iter().min_by_key(rank) {
        return Ok(arrival);
    }
    let mut mailbox = accounts.first().map(|account| Fallback { account, email, is_addressed: false });
    // It may have been meant for a mailbox, so the first one lists it. The route still refuses it.
    if let Some(Fallback { account, email, .. }) = mailbox.take_if(|mailbox| mailbox.email.is_malformed()) {
        Box::pin(store_in_mailbox(app, account, email)).await?;
    }
    if size_limit.is_some() {
        return Err(Error::new(413, "the email is too large"));
    }
    let host = NodeHost(app.clone());
    let (bounce, received) = host.parse(move || (ChatBounce::read(&raw), read(raw, &Wrapping::None))).await?;
    if let Some(bounce) = bounce
        && Box::pin(bounce.record(&host, site)).await?
    {
        return Ok(Arrival::Bounce(Vec::new()));
    }
    Box::pin(chat_answers::store(app, site, received?, mailbox)).await
}

/// The route returns the result with the lowest rank, so it refuses an email only if every mailbox does.
fn rank(arrival: &Arrival) -> u8 {
    match arrival {
        Arrival::Message(_, stored) => u8::from(stored.dup),
        Arrival::Bounce(_) | Arrival::Ignored(_) => 2,
        Arrival::Refused(..) => 3,
    }
}

/// Reads an email, and finds the positions in `accounts` of the mailboxes that receive it.
async fn read_for(
    app: &Data<App>,
    accounts: &[Arc<LiveAccount>],
    raw: Bytes,
    size_limit: Option<usize>,
) -> Result<(Vec<usize>, Incoming), Error> {
    let mailboxes: Vec<String> = accounts.iter().map(|account| account.get("address").to_owned()).collect();
    let parse = move || {
        Incoming::read_leniently(raw, size_limit).map(|email| (email.find_recipient_mailboxes(&mailboxes), email))
    };
    NodeHost(app.clone()).parse(parse).await?
}

/// Stores an email that a mailbox has received.
async fn store(app: &Data<App>, account: &LiveAccount, email: Incoming) -> Result<Arrival, Error> {
    if let Some(raw) = email.chat_answer()
        && let Ok(received) = NodeHost(app.clone()).parse(move || read(raw, &Wrapping::None)).await?
    {
        let mailbox = Fallback { account, email, is_addressed: true };
        return Box::pin(chat_answers::store(app, account.site, received, Some(mailbox))).await;
    }
    Box::pin(store_in_mailbox(app, account, email)).await
}

async fn store_in_mailbox(app: &Data<App>, account: &LiveAccount, mut email: Incoming) -> Result<Arrival, Error> {
    let is_test = match probe::id_of(&email) {
        // The inbox must work.
        Some(_) if email.is_junk => false,
        Some(id) => Box::pin(check::record_arrival(app, account, id)).await?,
        None => Box::pin(sender_test::record_arrival(app, account, &email)).await?,
    };
    if is_test {
        return Ok(Arrival::Ignored(LeftOut::new("test", Reason::Automatic, "this email is a connection test")));
    }
    let mailboxes = accounts::mailboxes(app, account.site);
    let built_in = app.mailer.as_ref().map(|mailer| mailer.from().to_string());
    for own in mailboxes.iter().map(|one| one.get("address")).chain(built_in.as_deref()) {
        email.ignore_notification_from(own);
    }
    let (from, is_relayed) = (sender(app, account).map(|from| from.to_string()).unwrap_or_default(), email.is_relayed);
    let (host, received_ms) = (NodeHost(app.clone()), email.received_ms);
    email.mailboxes = mailboxes.iter().map(|one| one.get("address").to_owned()).collect();
    let cid = email.cid();
    let is_junk = email.is_junk;
    let arrival = Box::pin(accept(&host, account, email, &from)).await;
    // Each new thread would get the away text again, and so keep a loop with an auto-responder alive.
    let is_without_bots = match &arrival {
        Ok(Arrival::Message(session, _)) if !account.settings.away_text.is_empty() => {
            let state = host.find_message(*session, &cid).await?;
            state.email.is_some_and(|email| email.thread.is_some())
                && state.earlier.is_none_or(|(device, _)| device != DEVICE)
        }
        _ => false,
    };
    let outcomes = match &arrival {
        Ok(Arrival::Message(_, stored)) if stored.dup => vec![Outcome::Duplicate],
        Ok(Arrival::Message(session, _))
            if is_relayed || is_without_bots || host.takeover(*session).follows(received_ms) =>
        {
            vec![Outcome::StoredWithoutReply]
        }
        Ok(Arrival::Message(session, _)) => vec![Outcome::Stored(*session)],
        Ok(Arrival::Bounce(outcomes)) => outcomes.clone(),
        // Spam would push everything else out of the account's list.
        Ok(Arrival::Ignored(_) | Arrival::Refused(..)) if is_junk => Vec::new(),
        Ok(Arrival::Ignored(left_out) | Arrival::Refused(left_out, _)) => vec![Outcome::LeftOut(left_out.clone())],
        Err(error) if error.is_outage() => Vec::new(),
        Err(error) => {
            report_deferred(app, account, error);
            Vec::new()
        }
    };
    for outcome in outcomes {
        Box::pin(record(app, account, outcome)).await?;
    }
    arrival
}

/// Lets the cluster's mailer sign in with the tokens of the mailbox that `--smtp-oauth-mailbox` names.
pub(super) fn provide_tokens(app: &Data<App>) {
    let Some(mailer) = &app.mailer else { return };
    let weak = Arc::downgrade(&app.clone().into_inner());
    mailer.set_token_source(Box::new(move |mailbox, was_rejected| {
        let app = weak.upgrade().map(Data::<App>::from);
        Box::pin(async move {
            let app = app.ok_or_else(|| Failure::retry("this node is shutting down"))?;
            tokens::cluster_login(&app, &mailbox, was_rejected).await
        })
    }));
}

/// Sends the session's waiting messages as one email. `None`: the session has refused to start it.
/// # Errors
/// The email was not sent.
pub async fn send(
    app: &Data<App>,
    account: &LiveAccount,
    (shard, session): (&Arc<Shard>, SessionId),
    work: &ChannelWork,
    _: Permit,
    mut batch: Batch,
) -> Result<Option<ChannelChange>, Failure> {
    let (queued_send, completes) = (batch.queued_send, batch.completes);
    let _turn = account.calls.acquire().await;
    // Signing in comes before `Start`, so that an agent can cancel a reply while the mailbox is broken.
    let link = if batch.is_empty() { None } else { Some(Box::pin(Link::open(app, account, Some(session))).await?) };
    if work.email.is_some() {
        let sends = work.messages.iter().take(completes as usize).map(|(queued, _)| *queued).collect();
        let (site, change) = (account.site, Box::new(ChannelChange::Start { sends }));
        let start = Command::Channel { session, site, account: account.name.clone(), change };
        // An undo came first, or this node no longer leads.
        if !matches!(shard.propose_and_wait(&start).await, ShardReply::Done) {
            return Ok(None);
        }
    }
    let Some(link) = link else {
        return Ok(Some(ChannelChange::Sent {
            queued_send,
            completes,
            platform_id: None,
            choices: work.link.choices.clone(),
        }));
    };
    let from = sender(app, account)?;
    let mut files = Vec::new();
    for file in &batch.files {
        let bytes = Box::pin(read_file(app, session, file)).await.map_err(|problem| match problem.status {
            404 => Failure::Refused(FailureReason::Other, "a file was deleted".into()),
            _ => Failure::retry(problem.detail),
        })?;
        files.push(OutboundFile { name: file.name.clone(), media: file.media.clone(), bytes });
    }
    let (name, rules) = site_email_settings(app, account.site).map_err(|problem| Failure::retry(problem.detail))?;
    let (clock, names) = Box::pin(clock_and_names(app, account.site, &[])).await;
    let site = Site { id: account.site, name: &name, rules: &rules, clock: &clock, names: &names, replies_to: None };
    let brand = brand_of(account, &site);
    if let Some(agent) = batch.signer {
        batch.signature = signature_at(app, account, agent, &brand);
    }
    let name = if MailServer::smtp(account).is_some() { brand } else { sender_name(site.name, &brand) };
    let host = NodeHost(app.clone());
    batch.add_links(&rules.base_url, |file| node_sockets::attachment_urls::for_email(session, file, host.now_ms()))?;
    Box::pin(batch.limit_to_missed(&host, account, session)).await?;
    let erased = Box::pin(batch.remove_erased(&host, account, work)).await?;
    Box::pin(batch.add_quote(&host, account, session, work)).await?;
    let (message, id) = batch.compose(account, (session, &work.link.to), (&name, &from), files)?;
    let choices = batch.choices;
    let sent = move |refused: Vec<String>| match [refused, erased].concat() {
        refused if refused.is_empty() => ChannelChange::Sent { queued_send, completes, platform_id: Some(id), choices },
        refused => {
            let addresses: Vec<&str> = refused.iter().filter_map(|one| one.split(':').next()).collect();
            let recipients = addresses.join(", ");
            let mut detail = refused.iter().map(|one| printable(one)).collect::<Vec<_>>().join("; ");
            detail.truncate(detail.floor_char_boundary(REFUSED_BYTES_MAX.saturating_sub(recipients.len())));
            ChannelChange::SentToSome { queued_send, completes, platform_id: id, choices, recipients, detail }
        }
    };
    Box::pin(deliver(app, account, session, (link, message), sent)).await
}

/// The mailbox's signature for an email by `author`. The site has the same name in it as in `From`.
pub async fn signature(app: &App, account: &Account, author: Party) -> String {
    if account.get("signature").is_empty() {
        return String::new();
    }
    let (name, rules) = site_email_settings(app, account.site).unwrap_or_default();
    let (clock, names) = Box::pin(clock_and_names(app, account.site, &[])).await;
    let site = Site { id: account.site, name: &name, rules: &rules, clock: &clock, names: &names, replies_to: None };
    signature_at(app, account, author, &brand_of(account, &site))
}

/// The name under which a mailbox writes: its own, or else the site's.
fn brand_of(account: &Account, site: &Site<'_>) -> String {
    Some(one_line(account.get("sender_name"))).filter(|name| !name.is_empty()).unwrap_or_else(|| site.sender())
}

fn signature_at(app: &App, account: &Account, author: Party, site: &str) -> String {
    let name = match author {
        Party::Agent(agent) => app.cluster.with_meta(|state| state.display_name(agent).map(str::to_owned)).flatten(),
        _ => None,
    };
    Mailbox::signature(account, name.as_deref(), site)
}

/// Sends an email, and logs what `sent` makes of the refused recipients. Returns that if the log has refused it.
async fn deliver(
    app: &Data<App>,
    account: &LiveAccount,
    session: SessionId,
    (link, message): (Link, Message),
    sent: impl FnOnce(Vec<String>) -> ChannelChange + Send + 'static,
) -> Result<Option<ChannelChange>, Failure> {
    let (site, task_app) = (account.site, app.clone());
    let live = accounts::find(app, site, &account.name).ok_or_else(|| Failure::retry("the channel was deleted"))?;
    let copy = sent_copy::SentCopy::of(account, &message);
    let delivery = async move {
        let refused = Box::pin(link.deliver(&task_app, &live, message)).await?;
        count(&live, "out", "sent");
        if let Some(copy) = copy {
            copy.save(&task_app);
        }
        Ok::<ChannelChange, Failure>(sent(refused))
    };
    in_flight::deliver(app, (Account::clone(account), session), Box::pin(delivery)).await
}

/// Sends one of the site's own emails through the mailbox's SMTP server.
pub(crate) async fn send_site_email(app: &Data<App>, account: &LiveAccount, message: &Message) -> Result<(), Failure> {
    let _turn = account.calls.acquire().await;
    let link = Box::pin(Link::open(app, account, None)).await?;
    Box::pin(link.deliver(app, account, message.clone())).await.map(drop)
}

/// The address in `From`: the mailbox if the account has an SMTP server, or else that of the cluster's mailer.
fn sender(app: &App, account: &Account) -> Result<Address, Failure> {
    match MailServer::smtp(account) {
        Some(_) => address(account.get("address")).ok_or_else(|| Failure::Setup("address is not valid".into())),
        None => app.mailer.as_ref().map(|mailer| mailer.from().clone()).ok_or_else(no_mailer),
    }
}

fn no_mailer() -> Failure {
    Failure::Setup("replies cannot be sent: set smtp_server, or start the nodes with --smtp-url".into())
}

async fn resolve(app: &App, account: &Account, server: &MailServer) -> Result<CheckedAddresses, String> {
    let (site, _) = site_email_settings(app, account.site).map_err(|problem| problem.detail)?;
    app.outbound.allowed_for(&site).resolve(&server.host, server.port).await.map_err(str::to_owned)
}

fn printable(text: &str) -> String {
    text[..text.floor_char_boundary(256)].replace(char::is_control, " ").trim().to_owned()
}
