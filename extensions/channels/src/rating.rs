//! Decides whether a closed conversation asks for a rating.
//! Invariant: a request that is not wanted or not allowed is skipped, and never shown as an undelivered message.

use crate::Account;
use crate::outbound::send_limits;
use chat::ChannelWork;
use proto::log::command::{Event, EventBody, Party};
use proto::model::channel::{ChannelLink, RATING_CHOICES};
use std::sync::LazyLock;

pub use chat::ERASURE_REASON;

pub(crate) static CHOICES: LazyLock<[String; 5]> = LazyLock::new(|| RATING_CHOICES.map(String::from));

pub(crate) fn is_request(event: &Event) -> bool {
    matches!(event.body, EventBody::Closed { .. })
}

/// The first queued message, if it is a rating request.
fn next_request(work: &ChannelWork) -> Option<&Event> {
    work.messages.first().and_then(|(_, event)| event.as_deref()).filter(|event| is_request(event))
}

/// Whether the first queued message is a rating request that must not be sent. `account` is `None` if it is off.
pub(crate) fn must_skip(account: Option<&Account>, work: &ChannelWork, now_ms: u64) -> bool {
    // The conversation was reopened and closed again. That close asks, after the replies in between.
    let is_replaced = || work.messages.iter().skip(1).any(|(_, event)| event.as_deref().is_some_and(is_request));
    next_request(work).is_some_and(|request| {
        is_replaced() || !account.is_some_and(|account| is_due(account, &work.link, request, now_ms))
    })
}

fn is_due(account: &Account, link: &ChannelLink, request: &Event, now_ms: u64) -> bool {
    let (until_ms, left) = send_limits(account.platform.spec(), link);
    // The visitor has written before the close and not since, and the conversation is not imported history.
    let is_current = (account.settings.created_ms.max(1)..=request.ts_ms).contains(&link.inbound_ms);
    let is_allowed = until_ms.is_none_or(|until_ms| now_ms < until_ms) && left != Some(0);
    let is_erasure =
        matches!(&request.body, EventBody::Closed { by: Party::System, reason, .. } if reason == ERASURE_REASON);
    !account.settings.rating_text.is_empty() && is_current && is_allowed && !is_erasure
}
