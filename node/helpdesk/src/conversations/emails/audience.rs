//! Returns the recipients of a reply to an email, without our own mailboxes and people who were erased since.

use actix_web::web::Data;
use channels::Account;
use channels::email::take_erased;
use node_base::http::problem::Problem;
use node_channels::accounts;
use node_services::app::App;
use node_services::extensions::NodeHost;
use node_sockets::calls::shards::call_session;
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody};
use proto::model::thread::EmailState;
use proto::peer::{Page, ShardCall, ShardReply};
use serde::Serialize;
use utoipa::ToSchema;

/// An email's headers follow within this many events of its first message.
const HEADERS_SCAN_MAX: u32 = 64;
/// How many quotes are followed to find an email.
const QUOTES_MAX: usize = 16;

/// The recipients of a reply to all.
#[derive(Debug, Serialize, ToSchema)]
pub struct EmailAudience {
    pub to: Vec<String>,
    pub cc: Vec<String>,
    /// Further addresses that an unverified email named. They get a reply only if you add them.
    pub offered: Vec<String>,
}

/// `None` if the event has no headers, or the session is not a thread.
pub(super) async fn of_event(
    app: &Data<App>,
    account: &Account,
    state: &EmailState,
    event: &Event,
) -> Result<Option<EmailAudience>, Problem> {
    let (EventBody::Headers(email), Some(thread)) = (&event.body, &state.thread) else { return Ok(None) };
    let chat::Audience { mut to, mut cc, mut offered } = chat::Audience::of(email, thread);
    if !offered.is_empty() {
        let mailboxes = accounts::mailboxes(app, state.site);
        offered.retain(|address| mailboxes.iter().all(|own| !own.get("address").eq_ignore_ascii_case(address)));
    }
    for list in [&mut to, &mut cc, &mut offered] {
        take_erased(&NodeHost(app.clone()), account, list, event.ts_ms).await?;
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
    mut seq: u64,
) -> Result<Option<EmailAudience>, Problem> {
    for _ in 0..QUOTES_MAX {
        let page = Page::After(seq.saturating_sub(1));
        let call = ShardCall::History { session, page, limit: HEADERS_SCAN_MAX, site: Some(state.site) };
        let ShardReply::History { events, .. } = call_session(app, session, call).await? else {
            return Err(node_sockets::calls::meta::unexpected());
        };
        let has_message =
            |event: &&Event| matches!(&event.body, EventBody::Headers(email) if (email.of..=email.last).contains(&seq));
        if let Some(event) = events.iter().find(has_message) {
            return of_event(app, account, state, event).await;
        }
        let Some(Event { body: EventBody::Message { reply_to: Some(quoted), .. }, .. }) = events.first() else {
            return Ok(None);
        };
        seq = *quoted;
    }
    Err(Problem::refused("reply_to: the recipients of this message are unknown, so set to and cc"))
}
