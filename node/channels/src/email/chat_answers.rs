//! Routes an answer to a chat's email, whether it came to a mailbox or to a signed reply address.
//! Invariant: only the answer of the visitor alone continues the chat. Any other becomes a linked ticket, or a note if
//! the site has no mailbox.

use super::store_in_mailbox;
use crate::accounts::{self, LiveAccount};
use crate::receive::record;
use crate::site::{Site, sent_text, site_email_settings, site_mailbox};
use actix_web::web::Data;
use channels::email::{
    Arrival, Conversation, Incoming, Received, Reply, SentText, address, check_answer, deliver, link_ticket,
    note_automatic,
};
use channels::inbound::Outcome;
use channels::{LeftOut, Reason};
use host::{Error, Host};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::extensions::NodeHost;
use node_services::transcript::{Locale, clock_and_names, fact, visitor_name};
use node_sockets::calls::sessions::{SessionView, read_session};
use node_sockets::calls::shards::read_history;
use proto::ids::SiteId;
use proto::log::command::{Command, Target};
use proto::model::customer::CustomerChange;
use proto::model::reader::Reader;
use proto::peer::{Page, ShardCall};
use proto::version::Feature;

/// Two sessions that are merged into each other form a cycle for a moment.
const MERGES_FOLLOWED_MAX: usize = 8;

/// The mailbox that gets an answer which does not continue its chat.
pub(super) struct Fallback<'a> {
    pub account: &'a LiveAccount,
    pub email: Incoming,
    /// Whether the email was sent to this mailbox, and not only to a reply address.
    pub is_addressed: bool,
}

/// The chat that an email answers.
struct Answered {
    to: Conversation,
    /// The session whose email it answers. `to` differs if the visitor has signed in since.
    view: SessionView,
    /// Why the answer may not continue the chat.
    refusal: Option<&'static str>,
}

impl Fallback<'_> {
    async fn store(self, app: &Data<App>) -> Result<Arrival, Error> {
        Box::pin(store_in_mailbox(app, self.account, self.email)).await
    }
}

/// # Errors
/// An email that was not sent to a mailbox is refused. After a temporary error, deliver the email again.
pub(super) async fn store(
    app: &Data<App>,
    site: SiteId,
    received: Received,
    mut mailbox: Option<Fallback<'_>>,
) -> Result<Arrival, Error> {
    let host = NodeHost(app.clone());
    let answers_ticket = match (&received, &mailbox) {
        (Received::Reply(reply) | Received::Automatic(_, Some(reply)), Some(mailbox)) => {
            Box::pin(reply.answers_ticket(&host, mailbox.account)).await?
        }
        _ => false,
    };
    if let Some(mailbox) = mailbox.take_if(|_| answers_ticket) {
        return mailbox.store(app).await;
    }
    let reply = match received {
        Received::Reply(reply) => reply,
        Received::Automatic(header, reply) => {
            return Box::pin(leave_out_automatic(app, site, header, reply, mailbox)).await;
        }
    };
    let account = mailbox.as_ref().map(|mailbox| mailbox.account);
    let Answered { to, view, refusal } = match Box::pin(find_chat(app, site, &reply, account)).await {
        Ok(answered) => answered,
        // To its mailbox, an answer without a valid signature is an ordinary email.
        Err(error) => match mailbox.filter(|mailbox| mailbox.is_addressed && !error.is_temporary()) {
            Some(mailbox) => return mailbox.store(app).await,
            None => return Err(error),
        },
    };
    if let Some(reason) = refusal
        && let Some(mailbox) = mailbox.take()
    {
        let arrival = mailbox.store(app).await?;
        if let Arrival::Message(ticket, stored) = &arrival {
            Box::pin(link_ticket(&host, &to, &reply, *ticket, *stored, reason)).await?;
        }
        return Ok(arrival);
    }
    let session = to.session;
    let stored = Box::pin(deliver(&host, &to, reply, quoted_text(app, &view))).await;
    if stored.as_ref().is_ok_and(|stored| stored.seq > 0) && app.cluster.has(Feature::Claims) {
        Box::pin(record_sender(&host, &to)).await?;
    }
    let Some(Fallback { account, email, .. }) = mailbox.filter(|mailbox| mailbox.is_addressed) else {
        return stored.map(|stored| Arrival::Message(session, stored));
    };
    let (outcome, arrival) = match stored {
        Ok(stored) if stored.dup => (Outcome::Duplicate, Arrival::Message(session, stored)),
        Ok(stored) => (Outcome::StoredWithoutReply, Arrival::Message(session, stored)),
        Err(error) if error.is_temporary() => return Err(error),
        Err(error) => {
            let left_out = LeftOut::refused(&email.cid(), &error);
            (Outcome::LeftOut(left_out.clone()), Arrival::Refused(left_out, error.status))
        }
    };
    Box::pin(record(app, account, outcome)).await?;
    Ok(arrival)
}

/// Makes the chat's visitor and the sender of its answer one customer.
async fn record_sender(host: &NodeHost, to: &Conversation) -> Result<(), Error> {
    let Some(address) = &to.address else { return Ok(()) };
    let change = Box::new(CustomerChange::AnsweredFrom(address.to_string()));
    let command = Command::Customer { session: to.session, site: to.site, change };
    let result = host.call(Target::Session(to.session), ShardCall::Propose(command)).await;
    result.err().filter(Error::is_temporary).map_or(Ok(()), Err)
}

/// An automatic answer opens nothing. It is never refused, because its mail server would answer with a bounce.
async fn leave_out_automatic(
    app: &Data<App>,
    site: SiteId,
    header: &'static str,
    reply: Option<Reply>,
    mailbox: Option<Fallback<'_>>,
) -> Result<Arrival, Error> {
    let reason = format!("the header {header} marks this email as automatic");
    if let Some(reply) = reply {
        let noted = match Box::pin(conversation_of(app, site, &reply, None)).await {
            Ok((to, _)) => Box::pin(note_automatic(&NodeHost(app.clone()), &to, &reply, &reason)).await,
            Err(error) => Err(error),
        };
        noted.err().filter(Error::is_temporary).map_or(Ok(()), Err)?;
    }
    let Some(mut mailbox) = mailbox.filter(|mailbox| mailbox.is_addressed) else {
        return Ok(Arrival::Ignored(LeftOut::new("", Reason::Automatic, reason)));
    };
    // A ticket system marks a person's answer in the same way, so agents can release it from the Filtered list.
    mailbox.email.mark_automatic(header);
    mailbox.store(app).await
}

/// # Errors
/// The site has no such chat, or the signature is not valid.
async fn find_chat(
    app: &Data<App>,
    site: SiteId,
    reply: &Reply,
    mailbox: Option<&LiveAccount>,
) -> Result<Answered, Error> {
    let (to, view) = Box::pin(conversation_of(app, site, reply, mailbox)).await?;
    let refusal = check_answer(&NodeHost(app.clone()), &to, reply).await?;
    let refusal = refusal.or(view.encrypted.then_some("the chat is end-to-end encrypted"));
    Ok(Answered { to, view, refusal })
}

/// Returns the session in which the chat continues, and the one whose email the reply answers.
#[expect(clippy::disallowed_methods, reason = "delivery to and from channels")]
async fn conversation_of(
    app: &Data<App>,
    site: SiteId,
    reply: &Reply,
    mailbox: Option<&LiveAccount>,
) -> Result<(Conversation, SessionView), Error> {
    let unknown = |problem: Problem| match problem.status {
        404 => Problem::not_found("this site has no conversation for the reply address"),
        _ => problem,
    };
    let view = read_session(app, Reader::system(Some(site)), reply.to.session).await.map_err(unknown)?;
    let answered = Box::pin(recipient_of(app, &view)).await?;
    let last = Box::pin(last_merge_target(app, &view)).await?;
    let current = match &last {
        // Anyone can type an address, so that is not enough to get the answers of another session.
        Some(last) => Box::pin(recipient_of(app, last)).await?.filter(|recipient| !recipient.is_typed),
        None => answered.clone(),
    };
    let mailboxes = accounts::mailboxes(app, site).into_iter().map(|account| account.get("address").to_owned());
    let to = last.as_ref().unwrap_or(&view);
    let conversation = Conversation {
        site,
        session: to.session,
        visitor: to.visitor,
        address: current.and_then(|recipient| address(&recipient.text)),
        earlier_address: answered.and_then(|recipient| address(&recipient.text)),
        own_addresses: mailboxes.chain(app.mailer.as_ref().map(|mailer| mailer.from().to_string())).collect(),
        authserv: mailbox.map(|account| account.get("trusted_authserv").to_owned()).unwrap_or_default(),
    };
    Ok((conversation, view))
}

/// The address to which a session's emails go.
#[derive(Clone)]
struct Recipient {
    text: String,
    is_typed: bool,
}

async fn recipient_of(app: &Data<App>, view: &SessionView) -> Result<Option<Recipient>, Error> {
    // A leader of release 0.5.0 returns no claims.
    if !app.cluster.has(Feature::Claims) {
        let is_typed = !view.identified || !view.attributes.visitor.contains_key("email");
        return Ok(view.visitor_value("email").map(|text| Recipient { text, is_typed }));
    }
    let host = NodeHost(app.clone());
    let Some(own) = host.session_details(view.site, view.session).await? else { return Ok(None) };
    let linked = Box::pin(channels::customer::linked_claims(&host, view.site, view.session)).await?;
    let claim = chat::recipient(&own.claims, own.is_anonymous, &linked);
    Ok(claim.map(|claim| Recipient { is_typed: !claim.basis.receives_email(), text: claim.text }))
}

/// The session in which a merged one continues.
async fn last_merge_target(app: &App, view: &SessionView) -> Result<Option<SessionView>, Problem> {
    let mut last = None;
    for _ in 0..MERGES_FOLLOWED_MAX {
        let Some(into) = last.as_ref().unwrap_or(view).merged_into else { break };
        match read_session(app, view.reader, into).await {
            Err(problem) if problem.status == 404 => break,
            other => last = Some(other?),
        }
    }
    Ok(last)
}

/// Returns the text that the reply may quote. If the history cannot be read, the quote stays in the reply, so that the
/// reply is not delayed.
async fn quoted_text(app: &App, view: &SessionView) -> Result<SentText, Error> {
    let session = view.session;
    let page = Page::Before(view.head + 1);
    let events = read_history(app, view.reader, session, page).await.unwrap_or_default();
    let (name, rules) = site_email_settings(app, view.site)?;
    let (clock, names) = clock_and_names(app, view.site, &events).await;
    let site = Site { id: view.site, name: &name, rules: &rules, clock: &clock, names: &names, replies_to: None };
    let reader = Locale::new(fact(view, "language"), fact(view, "timezone"), rules.language);
    let mailbox = site_mailbox(app, view.site).and_then(|account| address(account.get("address")));
    let from = mailbox.as_ref().or(app.mailer.as_ref().map(|mailer| mailer.from()));
    Ok(sent_text(from, &site, (session, &events), (&reader, visitor_name(view))))
}
