//! Finds the erased people among the recipients of a reply in another customer's thread.
//! Invariant: they get emails again only if they return, or if someone names them after the erasure.

use crate::Account;
use crate::admission::visitor_of;
use host::{Error, Host};

/// Removes and returns the addresses whose session at this mailbox was erased after `named_ms`, in milliseconds since
/// 1970.
/// # Errors
/// A shard has no leader.
pub async fn take_erased(
    host: &impl Host,
    account: &Account,
    addresses: &mut Vec<String>,
    named_ms: u64,
) -> Result<Vec<String>, Error> {
    let mut erased = Vec::new();
    for address in &*addresses {
        let session = visitor_of(account, address).session;
        if host.takeover(session).erased_ms > named_ms && !host.find_message(session, "").await?.is_linked {
            erased.push(address.clone());
        }
    }
    addresses.retain(|address| !erased.contains(address));
    Ok(erased)
}
