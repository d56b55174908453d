//! Finds the email that a reply answers, also in the archive.
//! Invariant: a reply whose email cannot be read gets no recipients.

use crate::{Account, Failure};
use chat::{Audience, ChannelWork};
use host::{Error, Host};
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody, Target};
use proto::model::channel::{ChannelChange, FailureReason};
use proto::model::thread::HeadersEvent;
use proto::peer::{Page, ShardCall, ShardReply};

/// An email's headers follow within this many events of its first message.
const HEADERS_SCAN_MAX: u32 = 64;
/// How many quotes are followed to find an email.
const QUOTES_MAX: usize = 16;

/// What the message in a `reply_to` belongs to.
#[derive(Debug)]
pub enum Answered {
    /// An email, with the time at which it was stored, in milliseconds since 1970.
    Email(Box<HeadersEvent>, u64),
    /// A message without headers, which went to the customer.
    Plain,
    /// The message was erased, or never existed.
    Missing,
}

impl Answered {
    /// A message without headers belongs to the email that it quotes.
    /// # Errors
    /// The history is not available, or the chain of quotes is too long.
    pub async fn find(
        host: &impl Host,
        account: &Account,
        session: SessionId,
        mut seq: u64,
    ) -> Result<Answered, Error> {
        for _ in 0..QUOTES_MAX {
            let page = Page::After(seq.saturating_sub(1));
            let call = ShardCall::History { session, page, limit: HEADERS_SCAN_MAX, site: Some(account.site) };
            let ShardReply::History { events, .. } = host.call(Target::Session(session), call).await? else {
                return Err(Error::new(500, "the history could not be read"));
            };
            for event in &events {
                if let EventBody::Headers(email) = &event.body
                    && (email.of..=email.last).contains(&seq)
                {
                    return Ok(Answered::Email(email.clone(), event.ts_ms));
                }
            }
            match events.first().filter(|event| event.seq == seq).map(|event| &event.body) {
                Some(EventBody::Message { reply_to: Some(quoted), .. }) => seq = *quoted,
                None | Some(EventBody::Gone | EventBody::Erased { .. }) => return Ok(Answered::Missing),
                Some(_) => return Ok(Answered::Plain),
            }
        }
        Err(Error::new(422, "reply_to: the recipients of this message are unknown, so set to and cc"))
    }
}

/// The change that addresses the first message, if it quotes an archived one and has no recipients yet.
/// # Errors
/// The archive is not available, or no longer has that message.
pub async fn late_recipients(
    host: &impl Host,
    account: &Account,
    session: SessionId,
    work: &ChannelWork,
) -> Result<Option<ChannelChange>, Failure> {
    let (queued, event) = &work.messages[0];
    let needs_recipients = work.email.as_ref().is_some_and(|email| email.headers[0].to.is_empty());
    let Some(quoted) = event.as_deref().and_then(reply_to).filter(|_| needs_recipients) else { return Ok(None) };
    let state = host.find_message(session, "").await.map_err(|error| Failure::retry(error.detail))?;
    let former = state.email.as_ref().map(|email| email.former_addresses.clone()).unwrap_or_default();
    let thread = state.email.and_then(|email| email.thread).unwrap_or_default();
    let audience = match Answered::find(host, account, session, quoted).await {
        Ok(Answered::Email(email, _)) => Audience::of(&email, &thread, &former),
        Ok(Answered::Plain) => Audience::default(),
        Err(error) if error.is_temporary() => return Err(Failure::retry(error.detail)),
        Ok(Answered::Missing) | Err(_) => {
            let detail = "the recipients of the quoted email are unknown: write the reply again, and choose them";
            return Err(Failure::Refused(FailureReason::Other, detail.into()));
        }
    };
    Ok(Some(ChannelChange::Address { seq: queued.seq, to: audience.to, cc: audience.cc }))
}

pub(super) fn reply_to(event: &Event) -> Option<u64> {
    if let EventBody::Message { reply_to, .. } = &event.body { *reply_to } else { None }
}
