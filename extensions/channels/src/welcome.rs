//! Sends a fixed text when a user follows the account, scans its QR code, clicks its menu or opens its chat.
//! Invariant: a welcome stores nothing and starts no conversation, because these events open no reply window.

use crate::admission::visitor_of;
use crate::{Account, Client, Failure};
use host::Host;
use proto::ids::SessionId;
use proto::model::channel::FailureReason;
use sha2::{Digest, Sha256};

/// The platforms accept a welcome for a minute at most. Older events, such as those of a first poll, get none.
const AGE_MS_MAX: u64 = 60_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Welcome {
    /// The platform's id of the user.
    pub user: String,
    /// WeCom's permission to send one message.
    pub code: String,
    /// The platform's time of the event, in milliseconds since 1970.
    pub at_ms: u64,
    pub text: String,
}

impl Welcome {
    pub fn is_due(&self, now_ms: u64) -> bool {
        !self.text.is_empty() && now_ms.saturating_sub(self.at_ms) <= AGE_MS_MAX
    }

    pub fn session(&self, account: &Account) -> SessionId {
        visitor_of(account, &self.user).session
    }

    /// A hash that is the same when the platform repeats the event. WeChat's events have no ID, and their time is in
    /// seconds, so the text tells two clicks apart.
    pub fn key(&self, account: &Account) -> u64 {
        let hash = Sha256::digest(format!("{}\n{}\n{}\n{}", self.session(account), self.at_ms, self.code, self.text));
        u64::from_be_bytes(hash[..8].try_into().expect("a SHA-256 hash has 32 bytes"))
    }

    /// Whether the account's page must show this failure. A user who has left or keeps clicking is no problem of the
    /// account. Nor is a refused code: it works once, and a repeated poll or another node may have used it.
    pub fn is_account_problem(&self, failure: &Failure) -> bool {
        match failure {
            Failure::Refused(reason, _) => *reason == FailureReason::Other && self.code.is_empty(),
            _ => true,
        }
    }
}

/// Sends a welcome unless its user is blocked. Returns whether it was sent.
/// # Errors
/// The platform did not accept it, or the user's shard has no leader.
pub async fn send(host: &impl Host, client: &Client<'_>, welcome: &Welcome) -> Result<bool, Failure> {
    let session = welcome.session(client.account);
    let state = host.find_message(session, "welcome").await.map_err(|error| Failure::retry(error.detail))?;
    if state.blocked_until_ms.is_some_and(|until_ms| until_ms > host.now_ms()) {
        return Ok(false);
    }
    client.send_welcome(welcome).await.map(|()| true)
}
