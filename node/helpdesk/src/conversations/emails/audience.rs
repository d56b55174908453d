//! Returns the recipients of a reply to an email, without our own mailboxes and people who were erased since.

use actix_web::web::Data;
use channels::Account;
use channels::email::{Answered, take_erased};
use node_base::http::problem::Problem;
use node_channels::accounts;
use node_services::app::App;
use node_services::extensions::NodeHost;
use proto::ids::SessionId;
use proto::model::thread::{EmailState, HeadersEvent};
use serde::Serialize;
use utoipa::ToSchema;

/// The recipients of a reply to all.
#[derive(Debug, Serialize, ToSchema)]
pub struct EmailAudience {
    pub to: Vec<String>,
    pub cc: Vec<String>,
    /// Further addresses that an unverified email named. They get a reply only if you add them.
    pub offered: Vec<String>,
}

/// `None` if the session is not a thread. `at_ms` is when the email was stored.
pub(super) async fn of_email(
    app: &Data<App>,
    account: &Account,
    state: &EmailState,
    email: &HeadersEvent,
    at_ms: u64,
) -> Result<Option<EmailAudience>, Problem> {
    let Some(thread) = &state.thread else { return Ok(None) };
    let chat::Audience { mut to, mut cc, mut offered } = chat::Audience::of(email, thread, &state.former_addresses);
    if !offered.is_empty() {
        let mailboxes = accounts::mailboxes(app, state.site);
        offered.retain(|address| mailboxes.iter().all(|own| !own.get("address").eq_ignore_ascii_case(address)));
    }
    for list in [&mut to, &mut cc, &mut offered] {
        take_erased(&NodeHost(app.clone()), account, list, at_ms).await?;
    }
    Ok(Some(EmailAudience { to, cc, offered }))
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
        Answered::Email(email, at_ms) => of_email(app, account, state, &email, at_ms).await,
        Answered::Plain | Answered::Missing => Ok(None),
    }
}
