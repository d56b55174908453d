//! Links a user of an API channel to the customer who has the same user ID, if the account has that setting.
//! Invariant: a sender who already belongs to a user stays with them.

use crate::admission::{unless_final, visitor_of};
use crate::inbound::propose;
use crate::{Account, customer};
use host::{Error, Host};
use proto::ids::VisitorId;
use proto::log::command::{Command, Party, Target};
use proto::model::customer::CustomerChange;
use proto::model::directory::{DirectoryChange, IdentifierKind, Member, Source};
use proto::peer::ShardCall;

/// Adds the customer if they are unknown, so that a later import or sign-in finds them. The sender's session must
/// exist.
/// # Errors
/// A temporary failure: the message must be delivered again.
pub(crate) async fn link(host: &impl Host, account: &Account, user: &str) -> Result<(), Error> {
    if account.get("link_users") != "on" {
        return Ok(());
    }
    let site = account.site;
    // A user's visitor ID is the hash of their user ID.
    let Some(visitor) = chat::identifier_hash(site, IdentifierKind::User, user).map(VisitorId) else { return Ok(()) };
    let parent = chat::session_of(site, visitor);
    let session = visitor_of(account, user).session;
    let is_user = |member: &Member| member.session == parent || member.identifiers.source == Source::User;
    if customer::trees(host, site, vec![session]).await?.iter().flat_map(|tree| &tree.members).any(is_user) {
        return Ok(());
    }
    let values = vec![("user".to_owned(), Some(user.to_owned()))];
    let change = Box::new(CustomerChange::Set { by: Party::System, create: Some(visitor), values });
    if unless_final(propose(host, parent, Command::Customer { session: parent, site, change }).await)?.is_some() {
        let link = Command::Directory { site, change: Box::new(DirectoryChange::Link { session, parent }) };
        // A customer who is being erased or has too many sessions refuses the link, but the message is still stored.
        unless_final(host.call(Target::Desk(site), ShardCall::Propose(link)).await)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::email::shard_host::ShardHost;
    use crate::testing::{Fixture, ready};
    use crate::{Content, Context, InboundEvent, Sender, inbound};

    #[test]
    fn api_user_joins_the_customer_with_their_id_only_if_the_account_says_so() {
        let host = ShardHost::new();
        let mut members = Vec::new();
        for (id, setting) in [("m1", "off"), ("m2", "on"), ("m3", "on")] {
            let fixture = Fixture::new("api", &[("link_users", setting)]);
            let content = Content::text("Hello");
            let from = Sender::new("17");
            let event = InboundEvent { id: id.into(), from, at_ms: 0, content, context: Context::default() };
            ready(inbound::store(&host, &fixture.client(), event)).unwrap();
            let sender = visitor_of(&fixture.account, "17");
            let tree = ready(customer::trees(&host, sender.site, vec![sender.session])).unwrap().remove(0);
            let root = ready(host.session_details(sender.site, tree.root())).unwrap().unwrap();
            members.push((tree.members.len(), root.attributes.get("user").cloned()));
        }
        assert_eq!(members, [(1, None), (2, Some("17".into())), (2, Some("17".into()))]);
    }
}
