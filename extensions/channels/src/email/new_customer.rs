//! Gives an email thread to another customer.

use crate::admission::visitor_of;
use crate::{Account, Sender, inbound};
use host::{Error, Host};
use proto::ids::SessionId;
use proto::log::command::{Command, Target};
use proto::model::directory::DirectoryChange;
use proto::model::thread::EmailAddress;
use proto::model::ticket_move::NewCustomer;
use proto::peer::ShardCall;

/// Creates the contact's session if it has none, and moves the thread and its side conversations there. The threads
/// change shortly after this returns.
/// # Errors
/// One of the two customers is being erased, or a shard has no leader.
pub async fn change_customer(
    host: &impl Host,
    account: &Account,
    thread: SessionId,
    sides: Vec<SessionId>,
    contact: EmailAddress,
) -> Result<(), Error> {
    let parent = visitor_of(account, &contact.address).session;
    if !host.find_message(parent, "").await?.is_linked {
        let facts = vec![("email", contact.address.clone()), ("name", contact.name.clone())];
        let mut sender = Sender { facts, ..Sender::new(contact.address.clone()) };
        sender.to.is_verified = false;
        inbound::open(host, account, &sender).await?;
    }
    let site = account.site;
    let change = Box::new(DirectoryChange::NewCustomer(NewCustomer { thread, sides, parent, contact }));
    match host.call(Target::Desk(site), ShardCall::Propose(Command::Directory { site, change })).await {
        Err(error) if error.status == 409 => {
            Err(Error::new(409, "one of the customers is being erased: try again later"))
        }
        result => result.map(drop),
    }
}
