//! Reads the customer behind a conversation, for the panel, variables, rules, routing and blocks.
//! Invariant: a sender's first message finds the customer that the directory will link them to.

use chat::{KnownCustomer, RuleContext, identifier_hash, names_attribute};
use futures_util::future::{Either, select, try_join_all};
pub use host::Error;
use host::{Host, Visitor};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Target};
use proto::model::channel::InboundState;
use proto::model::customer::{CopiedAttributes, CustomerChange, SenderAddress, SessionDetails, Trust};
use proto::model::directory::{DirectoryAnswer, DirectoryQuery, Identifier, IdentifierKind, Member, Source, Tree};
use proto::peer::{ShardCall, ShardReply};
use std::pin::pin;
use std::time::Duration;

/// How long a chat or a platform's message waits for each read of its customer. Feishu waits 3 s for a response.
pub const READ_TIMEOUT: Duration = Duration::from_millis(500);

/// The shards that hold a customer. Every [`Host`] is one; see there for the methods.
pub trait CustomerSource: Sync {
    fn call_shard(&self, target: Target, call: ShardCall) -> impl Future<Output = Result<ShardReply, Error>> + Send;

    fn details(
        &self,
        site: SiteId,
        session: SessionId,
    ) -> impl Future<Output = Result<Option<SessionDetails>, Error>> + Send;

    fn tested_facts(&self, site: SiteId) -> impl Future<Output = Result<Vec<String>, Error>> + Send;
}

impl<H: Host> CustomerSource for H {
    async fn call_shard(&self, target: Target, call: ShardCall) -> Result<ShardReply, Error> {
        self.call(target, call).await
    }

    async fn details(&self, site: SiteId, session: SessionId) -> Result<Option<SessionDetails>, Error> {
        self.session_details(site, session).await
    }

    async fn tested_facts(&self, site: SiteId) -> Result<Vec<String>, Error> {
        self.condition_facts(site).await
    }
}

/// Returns `None` if the site has no such session.
/// # Errors
/// A shard has no leader.
pub async fn read(
    source: &impl CustomerSource,
    site: SiteId,
    session: SessionId,
) -> Result<Option<KnownCustomer>, Error> {
    let Some(own) = source.details(site, session).await? else { return Ok(None) };
    complete(source, site, session, &own).await.map(Some)
}

/// Lets rules see the customer. Anonymous chats, which are the most frequent, cause no read.
/// # Errors
/// A shard has no leader. The rules must be tried again.
pub async fn add_to(
    source: &impl CustomerSource,
    site: SiteId,
    session: SessionId,
    context: &mut RuleContext,
) -> Result<(), Error> {
    if context.sender.trust != Trust::Anonymous {
        context.customer = Box::pin(complete(source, site, session, &context.sender)).await?;
    }
    Ok(())
}

/// Updates the session's copy of the attributes that routes and bot conditions name.
/// # Errors
/// A shard has no leader.
pub async fn refresh(source: &impl CustomerSource, site: SiteId, session: SessionId) -> Result<(), Error> {
    refresh_as(source, site, session, None, false).await
}

/// Like [`refresh`], before a platform's message. The first one also copies the customer's name.
/// # Errors
/// A shard has no leader.
pub(crate) async fn route_message(host: &impl Host, to: Visitor, state: &InboundState) -> Result<(), Error> {
    refresh_as(host, to.site, to.session, None, !state.is_linked).await
}

/// Updates the session's copy of its customer's name, which lists show.
/// # Errors
/// A shard has no leader.
pub async fn refresh_name(source: &impl CustomerSource, site: SiteId, session: SessionId) -> Result<(), Error> {
    let Some(own) = source.details(site, session).await? else { return Ok(()) };
    let copy = Box::pin(complete(source, site, session, &own)).await?.renamed_copy(&own);
    store_copy(source, site, session, &own, copy).await
}

/// `trust` replaces that of the session, which knows only the emails that it has stored. A new session needs the
/// customer's name even if no condition names an attribute.
async fn refresh_as(
    source: &impl CustomerSource,
    site: SiteId,
    session: SessionId,
    trust: Option<Trust>,
    is_new: bool,
) -> Result<(), Error> {
    let facts = source.tested_facts(site).await?;
    if !is_new && !facts.iter().any(|fact| names_attribute(fact)) {
        return Ok(());
    }
    let Some(mut own) = source.details(site, session).await? else { return Ok(()) };
    own.trust = trust.unwrap_or(own.trust);
    let copy = Box::pin(complete(source, site, session, &own)).await?.copy_for(&own, &facts);
    store_copy(source, site, session, &own, copy).await
}

async fn store_copy(
    source: &impl CustomerSource,
    site: SiteId,
    session: SessionId,
    own: &SessionDetails,
    copy: CopiedAttributes,
) -> Result<(), Error> {
    if copy != own.copy {
        let command = Command::Customer { session, site, change: Box::new(CustomerChange::Copy(copy)) };
        source.call_shard(Target::Session(session), ShardCall::Propose(command)).await?;
    }
    Ok(())
}

/// Prepares the routing of an email from the contact of this session.
/// # Errors
/// All are temporary.
pub(crate) async fn route_email(
    host: &impl Host,
    to: Visitor,
    state: &InboundState,
    trust: Trust,
) -> Result<(), Error> {
    refresh_as(host, to.site, to.session, Some(trust), !state.is_linked).await.map_err(temporary)
}

/// When the block of the sender's customer ends, in milliseconds since 1970. The sender's session may not exist yet.
/// # Errors
/// All are temporary.
pub(crate) async fn blocked_until_ms(
    host: &impl Host,
    sender: Visitor,
    address: SenderAddress,
) -> Result<Option<u64>, Error> {
    let tree = find_tree(host, sender.site, sender.session, Some(&address)).await.map_err(temporary)?;
    Ok(tree.and_then(|tree| tree.blocked_until_ms).filter(|until_ms| *until_ms > host.now_ms()))
}

/// Returns `None` if the read fails or is slow. A platform's message then continues with its session's data.
pub(crate) async fn if_available<T>(host: &impl Host, read: impl Future<Output = Result<T, Error>>) -> Option<T> {
    match select(pin!(read), pin!(async { host.sleep(READ_TIMEOUT).await })).await {
        Either::Left((result, _)) => result.ok(),
        Either::Right(_) => None,
    }
}

/// An email must not be refused because its customer cannot be read.
fn temporary(error: Error) -> Error {
    if error.is_temporary() { error } else { Error::new(500, error.detail) }
}

async fn complete(
    source: &impl CustomerSource,
    site: SiteId,
    session: SessionId,
    own: &SessionDetails,
) -> Result<KnownCustomer, Error> {
    if own.trust == Trust::Failed {
        return Ok(KnownCustomer::alone(own));
    }
    // Only a supervisor links an anonymous visitor.
    let is_customer = |tree: &Tree| own.trust != Trust::Anonymous || tree.members.len() > 1 || tree.root() != session;
    let Some(tree) = find_tree(source, site, session, own.address.as_ref()).await?.filter(is_customer) else {
        return Ok(KnownCustomer::alone(own));
    };
    let mut reads = Vec::new();
    for member in &tree.members {
        let id = member.session;
        reads.push(async move { if id == session { Ok(Some(own.clone())) } else { source.details(site, id).await } });
    }
    let members: Vec<SessionDetails> = try_join_all(reads).await?.into_iter().flatten().collect();
    Ok(KnownCustomer::linked(own, tree.root(), &members))
}

/// The session's customer. Until the directory has received the sender's address, it is searched by that address.
async fn find_tree(
    source: &impl CustomerSource,
    site: SiteId,
    session: SessionId,
    address: Option<&SenderAddress>,
) -> Result<Option<Tree>, Error> {
    let Some(mut tree) = trees(source, site, vec![session]).await?.pop() else { return Ok(None) };
    let holder = tree.thread_of.unwrap_or(session);
    let sender = tree.members.iter().find(|member| member.session == holder).cloned();
    let (Some(sender), Some(identifier)) = (sender, address.and_then(|address| identifier_of(site, address))) else {
        return Ok(Some(tree));
    };
    let reported = &sender.identifiers.list;
    if reported.contains(&identifier) || (tree.thread_of.is_some() && !reported.is_empty()) {
        return Ok(Some(tree));
    }
    if !reported.is_empty() {
        // The links and the block may still be those of the sender's previous address.
        tree.members = vec![sender.clone()];
        tree.blocked_until_ms = None;
    }
    let query = DirectoryQuery::Holders { hashes: vec![identifier.hash], is_trusted_only: true };
    let holders = match source.call_shard(Target::Desk(site), ShardCall::Directory { site, query }).await? {
        ShardReply::Directory(DirectoryAnswer::Sessions(holders)) if !holders.is_empty() => holders,
        _ => return Ok(Some(tree)),
    };
    let user = matches!(address, Some(SenderAddress::User(_))).then_some(holder);
    let Some(mut found) = trees(source, site, holders).await?.into_iter().find(|found| may_join(user, found)) else {
        return Ok(Some(tree));
    };
    if found.members.iter().all(|member| member.session != holder) {
        // As in the directory, a signed-in user becomes the root.
        let at = if user.is_some() { 0 } else { found.members.len() };
        found.members.insert(at, sender);
    }
    Ok(Some(found))
}

fn identifier_of(site: SiteId, address: &SenderAddress) -> Option<Identifier> {
    let (kind, value) = match address {
        SenderAddress::Email(value) | SenderAddress::User(value) => (IdentifierKind::Email, value),
        SenderAddress::Phone(value) => (IdentifierKind::Phone, value),
    };
    Some(Identifier { kind, hash: identifier_hash(site, kind, value)?, is_trusted: true })
}

/// The directory links nobody to an anonymous visitor, to another user or to a customer who is being erased.
/// `user` is the sender's session if they are signed in.
fn may_join(user: Option<SessionId>, tree: &Tree) -> bool {
    let is_other_user =
        |member: &Member| member.identifiers.source == Source::User && user.is_some_and(|own| own != member.session);
    tree.members[0].identifiers.source != Source::Anonymous
        && tree.sealed_ms.is_none()
        && !tree.members.iter().any(is_other_user)
}

pub(crate) async fn trees(
    source: &impl CustomerSource,
    site: SiteId,
    sessions: Vec<SessionId>,
) -> Result<Vec<Tree>, Error> {
    let query = DirectoryQuery::Trees(sessions);
    Ok(match source.call_shard(Target::Desk(site), ShardCall::Directory { site, query }).await? {
        ShardReply::Directory(DirectoryAnswer::Trees(trees)) => trees,
        _ => Vec::new(),
    })
}
