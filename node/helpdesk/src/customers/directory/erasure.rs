//! The routes that preview and begin the erasure of a customer, and the order in which their sessions are erased.
//! Invariant: once an erasure has locked (sealed) a customer, it is always completed, either by the node that began it
//! or by the desk's leader. A session is erased before the one through which a retry would find it.

use super::person::{coverage, members_of, visitor_members};
use super::scan::wait_for_links;
use super::{READS_IN_FLIGHT, change, names, tree, view};
use crate::conversations::tickets;
use crate::customers::visitors::{Batch, Erased, erase_all_sessions, erase_batch, record_erasures};
use crate::tenant::Tenant;
use actix_web::web::{Data, Json, Path};
use channels::email::erased_address_id;
use chat::limits::DIRECTORY_PAGE_MAX;
use chat::{Coverage, trusted_addresses};
use cluster::shard::now_ms;
use futures_util::{StreamExt, TryStreamExt, stream};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::inbound::{self, InboundRequest};
use node_sockets::calls::meta::unexpected;
use node_sockets::calls::sessions::{SessionPath, SessionState, SessionView, parse_session_id};
use node_sockets::calls::shards::call_session;
use node_sockets::site::desk::ChannelName;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{AgentRole, Command};
use proto::model::customer::CustomerChange;
use proto::model::directory::{DirectoryChange, DirectoryQuery, IdentifierKind, Tree};
use proto::model::reader::Reader;
use proto::peer::ShardCall;
use proto::version::Feature;
use serde::Serialize;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;
use utoipa::ToSchema;

/// How long a request waits for the erasures that it began. They continue after its response.
pub(crate) const RESPONSE_TIMEOUT: Duration = Duration::from_millis(800);
/// How many threads are erased at the same time, with one record in the erasure list.
const BATCH_MAX: usize = 64;
/// How many of the sessions that would remain a refusal names.
const NAMED_MAX: usize = 10;

pub fn routes() -> Vec<Route<Access>> {
    vec![
        Route::get(
            "/v1/customers/{session}/erasure",
            Access::new(AgentRole::Admin, Scope::ReadConversations),
            "customers preview-erasure",
            "Preview a customer's erasure",
            preview,
        )
        .also(&[422]),
        Route::delete(
            "/v1/customers/{session}",
            Access::new(AgentRole::Admin, Scope::ErasePeople),
            "customers erase",
            "Erase a customer's data",
            erase,
        )
        .audited()
        .also(&[409]),
    ]
}

/// What erasing a customer would remove. While they are being erased, it shows what is left.
#[derive(Debug, Serialize, ToSchema)]
pub struct ErasurePreview {
    /// The sessions that are erased entirely: the customer's on all channels, their side conversations, and `linked`.
    #[schema(value_type = Vec<String>)]
    sessions: Vec<SessionId>,
    conversations: u64,
    /// The conversations that would be closed first.
    open: usize,
    /// Other people's tickets that began with an answer to an email of the customer's chats or tickets.
    #[schema(value_type = Vec<String>)]
    linked: Vec<SessionId>,
    /// Other customers' tickets in which the customer wrote or received an email. They lose the customer's emails, and
    /// those that were sent only to the customer. The headers of their other emails lose the customer's address and name.
    #[schema(value_type = Vec<String>)]
    other_threads: Vec<SessionId>,
    /// Those of `other_threads` that have archived events. These events do not change.
    #[schema(value_type = Vec<String>)]
    archived_threads: Vec<SessionId>,
    /// Whether the customer is in other customers' tickets, where the text of other people's emails, notes and delivery
    /// failures may still name or quote them. Until the upgrade to format 7 is finalized, those tickets are not known and
    /// do not change, so it is true for every customer with an email address.
    may_remain_in_other_threads: bool,
    /// How many threads of other customers were merged into this customer's. Their emails since the merge are erased too.
    merged_from_others: usize,
    /// Other customers who share an address or a phone number that does not link, such as an anonymous chat's. They are
    /// not erased, unless you merge them first.
    #[schema(value_type = Vec<String>)]
    kept: Vec<SessionId>,
    /// Whether the customer is being erased.
    erasing: bool,
}

async fn preview(app: Data<App>, Tenant(site): Tenant, path: Path<SessionPath>) -> Answer<ErasurePreview> {
    wait_for_links(&app).await?;
    let (_, tree) = view::root(&app, site, parse_session_id(&path.session)?).await?;
    let covered = Box::pin(coverage(&app, site, &tree, &members_of(&tree))).await?;
    let found = view::read_all(&app, site, covered.sessions()).await?;
    let all = || found.iter().map(|(one, _)| one);
    let threads: Vec<SessionId> =
        all().filter(|one| one.channel == ChannelName::Email).map(|one| one.session).collect();
    let mut identifiers = tree.members.iter().flat_map(|member| &member.identifiers.list);
    let has_address = identifiers.any(|one| one.kind == IdentifierKind::Email) || all().any(|one| one.email.is_some());
    let may_remain =
        if app.cluster.has(Feature::ParticipantEmails) { !covered.participant_in.is_empty() } else { has_address };
    Ok(Json(ErasurePreview {
        sessions: all().map(|one| one.session).collect(),
        conversations: all().map(|one| one.conversations).sum(),
        open: all().filter(|one| one.state != SessionState::Closed).count(),
        archived_threads: Box::pin(find_archived(&app, &covered.participant_in)).await?,
        linked: covered.linked,
        other_threads: covered.participant_in,
        may_remain_in_other_threads: may_remain,
        merged_from_others: Box::pin(count_foreign_sources(&app, site, &threads)).await?,
        kept: Box::pin(sharing_details(&app, site, tree.root())).await?,
        erasing: tree.sealed_ms.is_some(),
    }))
}

/// The other customers who share an address or a phone number with this one.
async fn sharing_details(app: &App, site: SiteId, root: SessionId) -> Result<Vec<SessionId>, Problem> {
    super::sessions(app, site, DirectoryQuery::Suggestions(root)).await
}

/// The threads that have archived events.
async fn find_archived(app: &App, threads: &[SessionId]) -> Result<Vec<SessionId>, Problem> {
    let read = |session: SessionId| async move {
        let state = inbound::find(app, &InboundRequest { session, cid: String::new() }).await?;
        Ok::<_, Problem>((state.unarchived < state.head).then_some(session))
    };
    let found: Vec<Option<SessionId>> =
        stream::iter(threads.iter().copied()).map(read).buffered(READS_IN_FLIGHT).try_collect().await?;
    Ok(found.into_iter().flatten().collect())
}

/// Counts the threads that were merged into these, and are not among them.
#[expect(clippy::disallowed_methods, reason = "erasure covers every conversation, and this only counts them")]
async fn count_foreign_sources(app: &App, site: SiteId, threads: &[SessionId]) -> Result<usize, Problem> {
    let mut sources = BTreeSet::new();
    for sessions in threads.chunks(DIRECTORY_PAGE_MAX) {
        let found = tickets::by_sessions(app, Reader::system(Some(site)), sessions.to_vec()).await?;
        sources.extend(found.tickets.into_iter().flat_map(|ticket| ticket.merge_sources));
    }
    Ok(sources.difference(&threads.iter().copied().collect()).count())
}

async fn erase(app: Data<App>, Tenant(site): Tenant, path: Path<SessionPath>) -> Answer<Erased> {
    let deadline = Instant::now() + RESPONSE_TIMEOUT;
    wait_for_links(&app).await?;
    let session = parse_session_id(&path.session)?;
    Ok(Json(Box::pin(erase_customers(&app, site, &[session], deadline)).await?))
}

/// Seals the customers of these sessions, and waits for their erasure until the deadline.
pub(crate) async fn erase_customers(
    app: &Data<App>,
    site: SiteId,
    sessions: &[SessionId],
    deadline: Instant,
) -> Result<Erased, Problem> {
    let mut result = Erased::new(Vec::new());
    let mut roots = Vec::new();
    for &session in sessions {
        let (_, tree) = view::root(app, site, session).await?;
        if !roots.contains(&tree.root()) {
            roots.push(tree.root());
            result.kept.extend(Box::pin(sharing_details(app, site, tree.root())).await?);
            let members = view::read_all(app, site, members_of(&tree).into_iter().rev().collect()).await?;
            result.erased.extend(members.into_iter().map(|(member, _)| member.visitor));
        }
    }
    result.kept.retain(|other| !roots.contains(other));
    result.kept.sort_unstable();
    result.kept.dedup();
    let mut running = Vec::new();
    for root in roots {
        change(app, site, DirectoryChange::Seal { root }).await?;
        let app = app.clone();
        // The task ends with this HTTP worker. The desk's leader then resumes the erasure, as it does after a failure.
        let task = actix_web::rt::spawn(async move { Box::pin(erase_sealed(&app, site, root)).await });
        running.push((root, task));
    }
    for (root, task) in running {
        match tokio::time::timeout_at(deadline, task).await {
            Ok(outcome) => outcome.map_err(|_| unexpected())??,
            Err(_) => result.erasing.push(root),
        }
    }
    result.finished = result.erasing.is_empty();
    Ok(result)
}

/// Erases the sessions of a sealed customer, then their links.
pub(super) async fn erase_sealed(app: &App, site: SiteId, root: SessionId) -> Result<(), Problem> {
    // Another request may replace the seal. The erasure is complete only when none is left.
    loop {
        let current = tree(app, site, root).await?;
        let Some(seal) = Seal::of(site, root, &current) else { return Ok(()) };
        let members = members_of(&current);
        let covered = Box::pin(coverage(app, site, &current, &members)).await?;
        let erasure = Erasure { app, site, seal: Some(seal) };
        Box::pin(erasure.erase_emails(&trusted_addresses(&current, &members), &covered)).await?;
        Box::pin(erasure.erase_members(&members)).await?;
        change(app, site, DirectoryChange::Erased { root, sealed_ms: seal.sealed_ms, threads: Vec::new() }).await?;
    }
}

/// Erases the sessions in a visitor's export. The visitor's own is last, so that a retry still finds the others.
pub(crate) async fn erase_visitor(app: &App, view: &SessionView) -> Result<(), Problem> {
    let site = view.site;
    let tree = tree(app, site, view.session).await?;
    let mut members = visitor_members(&tree, view.session);
    // Most visitors have no identifiers.
    if tree.members.iter().any(|member| !member.identifiers.list.is_empty()) {
        change(app, site, DirectoryChange::Review { sessions: members.clone() }).await?;
    }
    let remaining: Vec<SessionId> = members_of(&tree).into_iter().filter(|one| !members.contains(one)).collect();
    let mut covered = Box::pin(coverage(app, site, &tree, &members)).await?;
    covered.threads.retain(|thread| *thread != view.session);
    let erasure = Erasure { app, site, seal: None };
    Box::pin(erasure.erase_emails(&trusted_addresses(&tree, &members), &covered)).await?;
    members.retain(|member| *member != view.session);
    Box::pin(erasure.erase_members(&members)).await?;
    Box::pin(erase_all_sessions(app, view)).await?;
    // They may have copied the name from an erased session.
    Box::pin(names::refresh_members(app, site, &remaining)).await
}

/// Refuses to erase only these visitors if their customers have more.
pub(crate) async fn require_whole_customers(app: &App, site: SiteId, sessions: &[SessionId]) -> Result<(), Problem> {
    let mut remaining = BTreeSet::new();
    let mut erased = BTreeSet::new();
    for &session in sessions {
        let tree = tree(app, site, session).await?;
        remaining.extend(tree.members.iter().map(|member| (member.session, member.threads)));
        erased.extend(visitor_members(&tree, session));
    }
    remaining.retain(|(session, _)| !erased.contains(session));
    if remaining.is_empty() {
        return Ok(());
    }
    let named: Vec<String> = remaining.iter().take(NAMED_MAX).map(|(session, _)| session.to_string()).collect();
    let detail = format!(
        "scope: the customer has more data, which would remain (identities: {}, their email tickets: {}, sessions: \
         {}): set scope to customer to erase all of it, or to visitor to keep it",
        remaining.len(),
        remaining.iter().map(|(_, threads)| threads).sum::<u64>(),
        named.join(" "),
    );
    Err(Problem::conflict(detail).of_kind("erasure-scope"))
}

/// The erasure of a customer, or of a visitor if it has no seal. Its steps do nothing once the seal is lifted.
struct Erasure<'a> {
    app: &'a App,
    site: SiteId,
    seal: Option<Seal>,
}

impl Erasure<'_> {
    /// Erases everything but the members, who must still have their `addresses`.
    async fn erase_emails(&self, addresses: &[u128], covered: &Coverage) -> Result<(), Problem> {
        let Erasure { app, site, seal } = *self;
        if !addresses.is_empty() {
            // The record stops the emails of other customers' threads, and makes a restore repeat the next step.
            record_erasures(app, addresses.iter().copied().map(erased_address_id).collect(), seal).await?;
            Box::pin(self.erase_participant(addresses, &covered.participant_in)).await?;
        }
        // One at a time, because a linked ticket may be the original of the next.
        for thread in covered.linked.iter().rev() {
            Box::pin(erase_batch(app, site, Batch::Linked, &[*thread], seal)).await?;
        }
        for threads in covered.threads.chunks(BATCH_MAX) {
            Box::pin(erase_batch(app, site, Batch::Threads, threads, seal)).await?;
            if let Some(Seal { root, sealed_ms, .. }) = seal {
                change(app, site, DirectoryChange::Erased { root, sealed_ms, threads: threads.to_vec() }).await?;
            }
        }
        Ok(())
    }

    async fn erase_participant(&self, addresses: &[u128], threads: &[SessionId]) -> Result<(), Problem> {
        let Erasure { app, site, seal } = *self;
        let until_ms = now_ms().max(seal.map_or(0, |seal| seal.sealed_ms));
        if threads.is_empty() || is_lifted(app, seal).await? {
            return Ok(());
        }
        let erase = |session: SessionId| async move {
            let change = Box::new(CustomerChange::EraseParticipant { addresses: addresses.to_vec(), until_ms });
            call_session(app, session, ShardCall::Propose(Command::Customer { session, site, change })).await.map(drop)
        };
        stream::iter(threads.iter().copied()).map(erase).buffer_unordered(BATCH_MAX).try_collect().await
    }

    /// `members` are in the order of their tree. The first one is erased last.
    async fn erase_members(&self, members: &[SessionId]) -> Result<(), Problem> {
        for member in members.iter().rev() {
            Box::pin(erase_batch(self.app, self.site, Batch::Members, &[*member], self.seal)).await?;
        }
        Ok(())
    }
}

/// The seal under which a customer is erased. Several nodes may work under it at once, so every command names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Seal {
    site: SiteId,
    root: SessionId,
    pub sealed_ms: u64,
}

impl Seal {
    /// After its erasure, the root may have joined another customer.
    fn of(site: SiteId, root: SessionId, tree: &Tree) -> Option<Seal> {
        tree.sealed_ms.filter(|_| tree.root() == root).map(|sealed_ms| Seal { site, root, sealed_ms })
    }
}

/// Whether the seal was lifted or replaced. Call it between listing sessions and erasing them: if the seal still holds,
/// no listed session was created after the erasure finished.
pub(crate) async fn is_lifted(app: &App, seal: Option<Seal>) -> Result<bool, Problem> {
    match seal {
        Some(Seal { site, root, .. }) => Ok(Seal::of(site, root, &Box::pin(tree(app, site, root)).await?) != seal),
        None => Ok(false),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::model::directory::{Identifiers, Member};

    #[test]
    fn erasure_seal_identifies_one_customer_and_one_erasure() {
        let seal = |root: u128, sealed_ms: Option<u64>| {
            let identifiers = Identifiers::default();
            let member = Member { session: SessionId(root), parent: None, identifiers, last_thread: None, threads: 0 };
            let tree = Tree { members: vec![member], thread_of: None, blocked_until_ms: None, sealed_ms };
            Seal::of(SiteId(1), SessionId(1), &tree)
        };
        assert!(seal(1, Some(5)).is_some() && seal(1, Some(5)) != seal(1, Some(6)));
        assert_eq!((seal(1, None), seal(3, Some(5))), (None, None));
    }
}
