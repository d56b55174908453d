//! Reports the bounce of an email about missed chat messages to that chat.
//! Invariant: only a chat of the site that received the bounce is affected.

use super::mime::Part;
use super::report::{Bounce, Report};
use host::{Error, Host};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Target};
use proto::model::email::{BouncedEmail, EmailChange};
use proto::peer::ShardCall;

/// A report that an email to a chat's visitor was not delivered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChatBounce {
    session: SessionId,
    /// The seq of the email's first message.
    first: u64,
    to: String,
    is_confirmation: bool,
    reason: String,
}

impl ChatBounce {
    /// `None`: the email is anything else.
    pub fn read(raw: &[u8]) -> Option<ChatBounce> {
        match Report::read(&Part::parse_email_header(raw).ok()?, raw)? {
            Report::Bounce(bounce) => ChatBounce::of(&bounce),
            Report::Unmatched | Report::Notice => None,
        }
    }

    /// The Message-ID of such an email is `SITE.SESSION.FIRST.NUMBER.KIND@DOMAIN`, with an optional `+TAG` before
    /// the `@`.
    pub(super) fn of(bounce: &Bounce) -> Option<ChatBounce> {
        let parts: Vec<&str> = bounce.message_id.split_once(['+', '@'])?.0.split('.').collect();
        let [_, session, first, _, kind @ ("missed" | "ask")] = parts[..] else { return None };
        Some(ChatBounce {
            session: session.parse().ok()?,
            first: first.parse().ok()?,
            to: bounce.to.clone(),
            is_confirmation: kind == "ask",
            reason: bounce.reason.clone(),
        })
    }

    /// Returns false if the site has no such chat.
    /// # Errors
    /// A temporary failure: deliver the report again.
    pub async fn record(self, host: &impl Host, site: SiteId) -> Result<bool, Error> {
        let ChatBounce { session, first, to, is_confirmation, reason } = self;
        let change = EmailChange::Bounced(Box::new(BouncedEmail { session, site, first, to, is_confirmation, reason }));
        match host.call(Target::Session(session), ShardCall::Propose(Command::Email { change })).await {
            Err(error) if error.is_temporary() => Err(error),
            result => Ok(result.is_ok()),
        }
    }
}
