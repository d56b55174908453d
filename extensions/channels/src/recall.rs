//! Applies a sender's recall to a message, with its files and all parts of its text.
//! Invariant: a message that is held, queued or still at the platform is never stored after its recall. A recall
//! creates no customer, so it cannot bring back one who was erased.

use crate::Account;
use crate::admission::{remember, unless_final, visitor_of};
use crate::inbound::{FILES_MAX, change, derive_cid, part_cid, propose, text_cid};
use chat::admission::DEVICE_QUEUED;
use host::{Error, Host, Visitor};
use proto::ids::SessionId;
use proto::log::command::{Command, Party};
use proto::model::channel::{ChannelChange, DEVICE, DEVICE_WITHOUT_BOTS, Download};
use proto::model::customer::CustomerChange;

/// Recalls the user's message `target`. `id` identifies the recall. Repeating this changes nothing.
/// # Errors
/// Temporary: the recall must be delivered again. Final: the message can no longer be recalled.
pub(crate) async fn recall(
    host: &impl Host,
    account: &Account,
    user: &str,
    target: &str,
    id: &str,
) -> Result<(), Error> {
    let (Visitor { site, session, id: visitor, .. }, first) = (visitor_of(account, user), part_cid(target, 0));
    let state = host.find_message(session, &first).await?;
    let is_pending = state.earlier.is_none();
    if is_pending {
        if !state.is_linked {
            // Only a session can remember the recall. An empty one is in neither the inbox nor the customer list.
            let create = CustomerChange::Set { by: Party::System, create: Some(visitor), values: Vec::new() };
            propose(host, session, Command::Customer { session, site, change: Box::new(create) }).await?;
        }
        cancel(host, account, session, &first).await?;
        let held = ChannelChange::Downloaded { cid: Download::held_cid(&first) };
        unless_final(change(host, account, session, held).await)?;
        remember(host, session, DEVICE, &first).await?;
    }
    for number in 1..=FILES_MAX {
        // A missing file may still be downloading or be delivered again, and a recall does not say how many there are.
        let target = part_cid(target, number);
        cancel(host, account, session, &target).await?;
        if host.find_message(session, &target).await?.earlier.is_some() {
            let file = ChannelChange::Amend { target, cid: part_cid(id, number), text: None };
            unless_final(change(host, account, session, file).await)?;
        }
    }
    for number in 1.. {
        // Canceling the first missing part stops a delivery that has not stored the whole text yet.
        let target = text_cid(target, number);
        cancel(host, account, session, &target).await?;
        remember(host, session, DEVICE, &target).await?;
        if host.find_message(session, &target).await?.earlier.is_none() {
            break;
        }
        let part = ChannelChange::Amend { target, cid: text_cid(id, number), text: None };
        unless_final(change(host, account, session, part).await)?;
    }
    let amend = ChannelChange::Amend { target: first, cid: derive_cid(id), text: None };
    match change(host, account, session, amend).await {
        Err(error) if is_pending && !error.is_temporary() => Ok(()),
        result => result.map(drop),
    }
}

/// Keeps a message or a file from being stored later: one that was queued and has left the queue counts as erased.
async fn cancel(host: &impl Host, account: &Account, session: SessionId, cid: &str) -> Result<(), Error> {
    remember(host, session, DEVICE_QUEUED, cid).await?;
    unless_final(change(host, account, session, ChannelChange::Downloaded { cid: cid.to_owned() }).await)?;
    // A send that is already under way is refused from here on, or else the caller recalls it.
    remember(host, session, DEVICE_WITHOUT_BOTS, cid).await
}
