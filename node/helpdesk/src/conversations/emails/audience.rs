//! Returns the recipients of a reply to an email, without our own mailboxes and people who were erased since.

use actix_web::web::Data;
use channels::Account;
use channels::customer::READ_TIMEOUT;
use channels::email::{Answered, linked_addresses, refresh_linked, take_erased, without_prefixes};
use node_base::http::problem::Problem;
use node_channels::accounts;
use node_services::app::App;
use node_services::extensions::NodeHost;
use proto::ids::SessionId;
use proto::log::command::Party;
use proto::model::open_thread::MovedEmail;
use proto::model::thread::{EmailHeaders, EmailState, HeadersEvent};
use proto::version::Feature;
use serde::Serialize;
use utoipa::ToSchema;

/// The recipients and the subject of a reply to all.
#[derive(Debug, Serialize, ToSchema)]
pub struct EmailAudience {
    pub to: Vec<String>,
    pub cc: Vec<String>,
    /// Without `Re:`.
    #[schema(required = false)]
    pub subject: String,
    /// Those of `to` and `cc` that were on no earlier email, and those of `cc` that your last reply did not have.
    #[schema(required = false)]
    pub new: Vec<String>,
    /// Further addresses, such as those that an email named although it failed DMARC. They get a reply only if you add
    /// them.
    pub offered: Vec<String>,
}

/// `None` if the session is not a thread. `at_ms` is when the email was stored. `last_reply` is our newest email.
pub(super) async fn of_email(
    app: &Data<App>,
    account: &Account,
    state: &EmailState,
    email: &HeadersEvent,
    at_ms: u64,
    last_reply: Option<&EmailHeaders>,
) -> Result<Option<EmailAudience>, Problem> {
    let Some(thread) = &state.thread else { return Ok(None) };
    let chat::Audience { mut to, mut cc, mut offered } = chat::Audience::of(email, thread, &state.former_addresses);
    if !cc.is_empty() || !offered.is_empty() {
        let mailboxes = accounts::mailboxes(app, state.site);
        for list in [&mut cc, &mut offered] {
            list.retain(|address| mailboxes.iter().all(|own| !own.get("address").eq_ignore_ascii_case(address)));
        }
    }
    for list in [&mut to, &mut cc, &mut offered] {
        take_erased(&NodeHost(app.clone()), account, list, at_ms).await?;
    }
    let last_reply = last_reply.filter(|_| email.from == Party::Visitor);
    let is_new = |address: &&String| {
        state.open.is_new_at(address, email.of) || cc.contains(address) && is_added(last_reply, &state.contact, address)
    };
    let new = to.iter().chain(&cc).filter(is_new).cloned().collect();
    Ok(Some(EmailAudience { to, cc, subject: without_prefixes(&email.headers.subject), new, offered }))
}

/// Whether someone besides the customer would get this reply, but did not get the last one.
fn is_added(last_reply: Option<&EmailHeaders>, customer: &str, address: &str) -> bool {
    address != customer && last_reply.is_some_and(|reply| !chat::is_on_email(reply, address))
}

/// What a thread knows about its people, beyond their addresses.
#[derive(Debug, Default, Serialize, ToSchema)]
pub struct ThreadPeople {
    /// The other addresses of the customer that are on this thread.
    #[schema(required = false)]
    linked_addresses: Vec<String>,
    /// The sender of the email that a teammate has forwarded. It is null once the customer was changed or confirmed.
    #[schema(required = false)]
    offered_customer: Option<String>,
    /// The newest emails that were moved to new tickets. Their messages here are recalled.
    #[schema(required = false)]
    moved: Vec<MovedEmailView>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct MovedEmailView {
    /// The sequence numbers of its first and last message.
    of: u64,
    last: u64,
    /// The new ticket.
    #[schema(value_type = String)]
    session: SessionId,
}

impl ThreadPeople {
    /// If the site's directory is not available, the linked addresses are those of the newest email.
    pub(super) async fn read(app: &Data<App>, session: SessionId, state: &EmailState) -> ThreadPeople {
        let host = NodeHost(app.clone());
        let linked = tokio::time::timeout(READ_TIMEOUT, Box::pin(linked_addresses(&host, session, state))).await;
        let view = |one: &MovedEmail| MovedEmailView { of: one.of, last: one.last, session: one.to };
        ThreadPeople {
            linked_addresses: linked.ok().and_then(Result::ok).unwrap_or_else(|| state.open.linked.clone()),
            offered_customer: state.open.offered_customer.clone(),
            moved: state.open.moved.iter().map(view).collect(),
        }
    }
}

/// Lets a reply to any address of the customer end their wait. A reply does not wait long for the site's directory.
pub(super) async fn prepare_reply(app: &Data<App>, session: SessionId, state: &EmailState) {
    if app.cluster.has(Feature::OpenThreads) {
        let host = NodeHost(app.clone());
        _ = tokio::time::timeout(READ_TIMEOUT, Box::pin(refresh_linked(&host, session, state))).await;
    }
}

/// The audience of the email to which the message at `seq` belongs. A message without headers has the audience of the
/// one that it quotes.
pub(super) async fn of_message(
    app: &Data<App>,
    account: &Account,
    session: SessionId,
    state: &EmailState,
    seq: u64,
) -> Result<Option<EmailAudience>, Problem> {
    match Answered::find(&NodeHost(app.clone()), account, session, seq).await? {
        Answered::Email(email, at_ms) => of_email(app, account, state, &email, at_ms, None).await,
        Answered::Plain | Answered::Missing => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::model::thread::EmailAddress;

    #[test]
    fn address_that_the_last_reply_did_not_have_is_added() {
        let to = vec![EmailAddress { address: "hal@a.org".into(), name: String::new() }];
        let reply = EmailHeaders { to, ..EmailHeaders::default() };
        let added = ["gus@a.org", "hal@a.org", "rival@b.org"].map(|one| is_added(Some(&reply), "gus@a.org", one));
        assert_eq!(added, [false, false, true]);
        assert!(!is_added(None, "gus@a.org", "rival@b.org"));
    }
}
