//! Starts the reply window of a late message at the platform's time, not at its arrival.
//! Invariant: a late message never shortens the window that a newer message has opened.

use crate::Account;
use crate::admission::unless_final;
use crate::inbound::change;
use host::{Error, Host};
use proto::ids::SessionId;
use proto::model::channel::{ChannelChange, InboundState};

/// The age at which a message counts as late, in milliseconds. The margin allows for clock skew.
const LATE_MS: u64 = 60_000;

/// Whether a message that the visitor sent at this time would open a window that is too long.
pub fn is_late(host: &impl Host, account: &Account, at_ms: u64) -> bool {
    let is_old = at_ms > 0 && host.now_ms().saturating_sub(at_ms) > LATE_MS;
    is_old && account.platform.spec().window_ms.is_some()
}

/// Corrects the window after a late message was stored under these cids. `before` was read before it was stored.
/// # Errors
/// A temporary failure.
pub async fn backdate(
    host: &impl Host,
    (account, session): (&Account, SessionId),
    before: &InboundState,
    cids: Vec<String>,
    at_ms: u64,
) -> Result<(), Error> {
    let backdate = ChannelChange::Backdate { after: before.head, cids, inbound_ms: at_ms.max(before.inbound_ms) };
    unless_final(change(host, account, session, backdate).await).map(drop)
}
