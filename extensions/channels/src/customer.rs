//! Reads the customer behind a conversation, for the panel, variables, rules, routing and blocks.
//! Invariant: a sender's first message finds the customer that the directory will link them to.

use chat::limits::MERGED_READ_MAX;
use chat::{KnownCustomer, RuleContext, identifier_hash, names_attribute};
use futures_util::future::{Either, select, try_join_all};
pub use host::Error;
use host::{Host, Visitor};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Target};
use proto::model::channel::InboundState;
use proto::model::claim::{Claim, DMARC_FACT, DMARC_FAILED};
use proto::model::customer::{CopiedAttributes, CustomerChange, SenderAddress, SessionDetails, Trust};
use proto::model::directory::{
    DirectoryAnswer, DirectoryQuery, Identifier, IdentifierKind, LinkKind, Member, Source, Tree,
};
use proto::model::thread::Verification;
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

/// The email claims behind a session's sign-in or staff link, the preferred ones first. A match provides none.
/// `chat::recipient` decides whether the session may use them.
/// # Errors
/// A shard has no leader.
pub async fn linked_claims(
    source: &impl CustomerSource,
    site: SiteId,
    session: SessionId,
) -> Result<Vec<Claim>, Error> {
    let Some(own) = source.details(site, session).await? else { return Ok(Vec::new()) };
    let mut linked: Vec<SessionDetails> = Vec::new();
    let mut target = own.merged_into;
    // Only merges from before version 7 form a chain.
    while let Some(id) = target.filter(|_| linked.len() < MERGED_READ_MAX) {
        let details = source.details(site, id).await?;
        target = details.as_ref().and_then(|details| details.merged_into);
        linked.extend(details);
    }
    if own.merged_into.is_none() {
        let tree = trees(source, site, vec![session]).await?.pop();
        let members = tree.map(|tree| tree.members).unwrap_or_default();
        let is_staff_link = |member: &Member| matches!(member.parent, Some((parent, LinkKind::Staff)) if member.session == session || parent == session);
        if members.iter().any(is_staff_link) {
            let others = members.iter().filter(|member| member.session != session);
            let reads: Vec<_> = others.map(|member| source.details(site, member.session)).collect();
            linked.extend(try_join_all(reads).await?.into_iter().flatten());
        }
        linked.extend(chats_of(source, site, session, &own).await?.into_iter().map(|(_, chat)| chat));
    }
    Ok(linked.into_iter().flat_map(|one| one.claims).filter(|claim| claim.kind == IdentifierKind::Email).collect())
}

/// The newest chats that were merged into a session with these details, directly or through others, newest first.
/// # Errors
/// A shard has no leader.
pub async fn chats_of(
    source: &impl CustomerSource,
    site: SiteId,
    session: SessionId,
    own: &SessionDetails,
) -> Result<Vec<(SessionId, SessionDetails)>, Error> {
    let mut chats = Vec::new();
    let mut pending: Vec<(SessionId, SessionId)> = own.merged.iter().rev().map(|chat| (*chat, session)).collect();
    let mut room = MERGED_READ_MAX;
    while !pending.is_empty() {
        pending.truncate(room);
        room -= pending.len();
        let reads: Vec<_> = pending.iter().map(|(chat, _)| source.details(site, *chat)).collect();
        let found = try_join_all(reads).await?;
        for ((id, into), chat) in std::mem::take(&mut pending).into_iter().zip(found) {
            // An erasure or an agent may have ended the link.
            if let Some(chat) = chat.filter(|chat| chat.merged_into == Some(into)) {
                pending.extend(chat.merged.iter().rev().map(|earlier| (*earlier, id)));
                chats.push((id, chat));
            }
        }
    }
    Ok(chats)
}

/// The fact to add to a sender's session for this email, so that they link only once an email has not failed DMARC.
/// # Errors
/// All are temporary.
pub(crate) async fn dmarc_fact(
    host: &impl Host,
    sender: Visitor,
    state: &InboundState,
    verification: Verification,
) -> Result<Option<(&'static str, String)>, Error> {
    let has_failed = verification == Verification::Failed;
    if has_failed || !state.is_linked {
        return Ok((has_failed && !state.is_linked).then(|| (DMARC_FACT, DMARC_FAILED.to_owned())));
    }
    let known = host.session_details(sender.site, sender.session).await.map_err(temporary)?;
    let has_only_failed = known.is_some_and(|known| known.facts.get(DMARC_FACT).is_some_and(|is| is == DMARC_FAILED));
    let result = if verification == Verification::Passed { "pass" } else { "none" };
    Ok(has_only_failed.then(|| (DMARC_FACT, result.to_owned())))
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

/// The other sessions and threads of a sender's customer.
#[derive(Debug, Default)]
pub struct OtherSessions {
    pub sessions: Vec<SessionId>,
    /// Whether automatic texts may reveal what they hold.
    pub is_disclosed: bool,
}

/// Reads up to `DIRECTORY_PAGE_MAX` threads of each of the customer's addresses. Anonymous chats cause no read.
/// # Errors
/// A shard has no leader.
pub async fn other_sessions(
    source: &impl CustomerSource,
    site: SiteId,
    session: SessionId,
    own: &SessionDetails,
) -> Result<OtherSessions, Error> {
    if matches!(own.trust, Trust::Anonymous | Trust::Failed) {
        return Ok(OtherSessions::default());
    }
    let Some(tree) = find_tree(source, site, session, proven_address(own)).await? else {
        return Ok(OtherSessions::default());
    };
    let mut sessions = Vec::new();
    for member in &tree.members {
        sessions.push(member.session);
        let query = DirectoryQuery::Threads { parent: member.session, after: None };
        let reply = source.call_shard(Target::Desk(site), ShardCall::Directory { site, query }).await?;
        if let ShardReply::Directory(DirectoryAnswer::Sessions(threads)) = reply {
            sessions.extend(threads);
        }
    }
    sessions.retain(|other| *other != session);
    Ok(OtherSessions { sessions, is_disclosed: own.trust == Trust::Verified && !is_joined_by_chat(&tree) })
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
    let tree = find_tree(source, site, session, proven_address(own)).await?;
    // Only an agent links an anonymous visitor.
    let is_customer = |tree: &Tree| own.trust != Trust::Anonymous || tree.members.len() > 1 || tree.root() != session;
    let Some(tree) = tree.filter(is_customer) else { return Ok(KnownCustomer::alone(own)) };
    let mut reads = Vec::new();
    for member in &tree.members {
        let id = member.session;
        reads.push(async move {
            if id == session {
                return Ok::<_, Error>(Some(own.clone()));
            }
            source.details(site, id).await
        });
    }
    let members: Vec<SessionDetails> = try_join_all(reads).await?.into_iter().flatten().collect();
    let known = KnownCustomer::linked(own, tree.root(), &members);
    Ok(if is_joined_by_chat(&tree) { known.undisclosed(own) } else { known })
}

/// A token's address finds a customer only if the site has verified it.
fn proven_address(own: &SessionDetails) -> Option<&SenderAddress> {
    own.address.as_ref().filter(|address| own.trust == Trust::Verified || !matches!(address, SenderAddress::User(_)))
}

/// Whether a chat has brought another member along to its user. A visitor could name anybody's address to an agent, and
/// then sign in.
fn is_joined_by_chat(tree: &Tree) -> bool {
    let is_chat =
        |member: &&Member| member.identifiers.merged_into.is_some() && member.identifiers.source == Source::Anonymous;
    let root = &tree.members[0].identifiers.list;
    let mut added = tree.members.iter().filter(is_chat).flat_map(|chat| &chat.identifiers.list);
    added.any(|one| {
        let mut others = tree.members.iter().filter(|member| !is_chat(member));
        !root.contains(one) && others.any(|member| member.identifiers.list.contains(one))
    })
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
    // A sender whose emails had all failed has reported this address without trust.
    let has_other_address = !reported.is_empty() && reported.iter().all(|one| one.hash != identifier.hash);
    if reported.contains(&identifier) || (tree.thread_of.is_some() && has_other_address) {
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

/// The directory links nobody to another user or to a customer who is being erased.
/// `user` is the sender's session if they are signed in.
fn may_join(user: Option<SessionId>, tree: &Tree) -> bool {
    let is_other_user =
        |member: &Member| member.identifiers.source == Source::User && user.is_some_and(|own| own != member.session);
    tree.sealed_ms.is_none() && !tree.members.iter().any(is_other_user)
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
