//! Finds the erased people among the recipients of an email in another customer's thread.
//! Invariant: they get emails again only if they return, or if someone names them after the erasure.

use super::incoming::Incoming;
use crate::Account;
use crate::admission::visitor_of;
use host::{Error, Host};
use proto::ids::SessionId;
use proto::model::directory::IdentifierKind;

/// The ID under which the cluster's erasure list has the address with this identifier hash. No session has this ID.
pub fn erased_address_id(identifier_hash: u128) -> SessionId {
    SessionId(identifier_hash)
}

/// Whether the owner of the address was erased after `named_ms`, in milliseconds since 1970, and has not returned to
/// this mailbox.
/// # Errors
/// A shard has no leader.
pub async fn is_erased_since(host: &impl Host, account: &Account, address: &str, named_ms: u64) -> Result<bool, Error> {
    let session = visitor_of(account, address).session;
    let listed = chat::identifier_hash(account.site, IdentifierKind::Email, address).map(erased_address_id);
    let is_erased = listed.into_iter().chain([session]).any(|id| host.takeover(id).erased_ms > named_ms);
    Ok(is_erased && !host.find_message(session, "").await?.is_linked)
}

/// Removes and returns the addresses whose owners were erased after `named_ms`.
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
        if is_erased_since(host, account, address, named_ms).await? {
            erased.push(address.clone());
        }
    }
    addresses.retain(|address| !erased.contains(address));
    Ok(erased)
}

/// Removes the people who were erased after an email arrived from its To and Cc, if it arrives again after a restore.
/// It is stored with a new time, so it would otherwise count as naming them after their erasure.
pub(super) async fn remove_erased_from_repeat(
    host: &impl Host,
    account: &Account,
    email: &mut Incoming,
) -> Result<(), Error> {
    let arrived_ms = email.arrived_ms();
    let headers = &mut email.envelope.headers;
    let all = headers.to.iter().chain(&headers.cc).map(|one| one.address.clone());
    let is_repeat = |address: &String| host.takeover(visitor_of(account, address).session).follows(arrived_ms);
    let mut addresses: Vec<String> = all.filter(is_repeat).collect();
    let erased = take_erased(host, account, &mut addresses, arrived_ms).await?;
    for list in [&mut headers.to, &mut headers.cc] {
        list.retain(|one| !erased.contains(&one.address));
    }
    Ok(())
}
