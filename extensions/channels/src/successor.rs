//! Joins two IDs of a WhatsApp user into one customer: a phone number that an agent wrote to and the user's ID, or the
//! IDs before and after a change of number.
//! Invariant: only an existing customer gets a second session, so a late callback cannot undo an erasure.

use crate::admission::visitor_of;
use crate::inbound::open;
use crate::{Account, Sender};
use host::{Error, Host};
use proto::ids::SessionId;
use proto::log::command::{Command, Target};
use proto::model::directory::DirectoryChange;
use proto::peer::ShardCall;
use proto::version::Feature;

/// Adds the session of `user` to the customer of `parent`. With `only_if_new`, an existing session is left alone, so
/// that receipts do not undo a supervisor's separation.
pub(crate) async fn join(
    host: &impl Host,
    (account, user): (&Account, &Sender),
    parent: SessionId,
    only_if_new: bool,
) -> Result<(), Error> {
    let (site, session) = (account.site, visitor_of(account, &user.user).session);
    let applies = account.platform.spec().name == "whatsapp" && Feature::Directory.is_in(host.version());
    if !applies || session == parent || user.user.is_empty() {
        return Ok(());
    }
    let is_known = only_if_new && host.find_message(session, "-").await?.is_linked;
    if is_known || !host.find_message(parent, "-").await?.is_linked {
        return Ok(());
    }
    open(host, account, user).await?;
    let link = Command::Directory { site, change: Box::new(DirectoryChange::Link { session, parent }) };
    host.call(Target::Desk(site), ShardCall::Propose(link)).await.map(drop)
}
