//! The routes that erase all sessions of a customer, and the lookup of the sessions that an export or erasure covers.
//! Invariant: once an erasure has locked (sealed) a customer, it is always completed, either by the request or by the
//! desk's leader.

use super::scan::wait_for_links;
use super::{change, if_exists, names, sessions, tree, view};
use crate::conversations::tickets;
use crate::customers::visitors::{Erased, earlier_sessions, erase_all_sessions, erase_sessions_under, record_erasures};
use crate::tenant::Tenant;
use actix_web::web::{Data, Json, Path};
use channels::email::erased_address_id;
use chat::limits::DIRECTORY_PAGE_MAX;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::sessions::{SessionPath, SessionState, SessionView, parse_session_id, read_session};
use node_sockets::calls::shards::call_session;
use node_sockets::site::desk::ChannelName;
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::{AgentRole, Command};
use proto::model::customer::CustomerChange;
use proto::model::directory::{DirectoryChange, DirectoryQuery, IdentifierKind, LinkKind, Tree};
use proto::peer::ShardCall;
use serde::Serialize;
use std::collections::BTreeSet;
use utoipa::ToSchema;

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

/// What erasing a customer would remove.
#[derive(Debug, Serialize, ToSchema)]
pub struct ErasurePreview {
    /// The customer's sessions on all channels, including email threads and merged sessions.
    #[schema(value_type = Vec<String>)]
    sessions: Vec<SessionId>,
    conversations: u64,
    /// The conversations that would be closed first.
    open: usize,
    /// Whether the customer has an email address. What they wrote in another customer's email thread stays there,
    /// unless a merge brought it there.
    may_remain_in_other_threads: bool,
    /// How many threads of other customers were merged into this customer's. Their emails since the merge are erased too.
    merged_from_others: usize,
}

async fn threads(
    app: &App,
    site: SiteId,
    parent: SessionId,
    after: Option<SessionId>,
) -> Result<Vec<SessionId>, Problem> {
    sessions(app, site, DirectoryQuery::Threads { parent, after }).await
}

/// All sessions of these members.
pub(super) async fn sessions_of(app: &App, site: SiteId, members: &[SessionId]) -> Result<Vec<SessionId>, Problem> {
    list_sessions(app, site, members, usize::MAX).await
}

/// The sessions of these members: the threads and merged sessions of each, then the member. The first member is last.
/// No further threads are listed once there are more than `limit` sessions.
pub(super) async fn list_sessions(
    app: &App,
    site: SiteId,
    members: &[SessionId],
    limit: usize,
) -> Result<Vec<SessionId>, Problem> {
    let mut all: Vec<SessionId> = Vec::new();
    for &member in members.iter().rev() {
        let mut after = None;
        while all.len() <= limit {
            let page = threads(app, site, member, after).await?;
            all.extend(&page);
            after = page.get(DIRECTORY_PAGE_MAX - 1).copied();
            if after.is_none() {
                break;
            }
        }
        if let Some(view) = if_exists(read_session(app, member).await)? {
            let earlier = earlier_sessions(app, &view).await?.into_iter().map(|view| view.session);
            all.retain(|session| *session != member);
            let new: Vec<SessionId> = earlier.filter(|session| !all.contains(session)).collect();
            all.extend(new.into_iter().chain([member]));
        }
    }
    Ok(all)
}

pub(super) fn members_of(tree: &Tree) -> Vec<SessionId> {
    tree.members.iter().map(|member| member.session).collect()
}

/// The members that the visitor routes cover: the session or a thread's parent, and those that supervisors put under it.
fn visitor_members(tree: &Tree, session: SessionId) -> Vec<SessionId> {
    let mut members = vec![tree.thread_of.unwrap_or(session)];
    for member in &tree.members {
        if matches!(member.parent, Some((parent, LinkKind::Staff)) if members.contains(&parent)) {
            members.push(member.session);
        }
    }
    members
}

/// The hashes of the addresses that are known to be these members'. One that a visitor typed may be someone else's.
fn trusted_addresses(tree: &Tree, members: &[SessionId]) -> Vec<u128> {
    let members = tree.members.iter().filter(|member| members.contains(&member.session));
    let identifiers = members.flat_map(|member| &member.identifiers.list);
    identifiers.filter(|one| one.is_trusted && one.kind == IdentifierKind::Email).map(|one| one.hash).collect()
}

/// The person whose data an export has.
pub(crate) struct Person {
    pub site: SiteId,
    /// Never empty. The main session is last.
    pub sessions: Vec<SessionId>,
    addresses: Vec<u128>,
}

impl Person {
    async fn of(app: &App, site: SiteId, tree: &Tree, members: &[SessionId], main: SessionId) -> Result<Self, Problem> {
        let mut sessions = sessions_of(app, site, members).await?;
        sessions.retain(|session| *session != main);
        sessions.push(main);
        Ok(Person { site, sessions, addresses: trusted_addresses(tree, members) })
    }

    pub fn has_address(&self, address: &str) -> bool {
        let hash = chat::identifier_hash(self.site, IdentifierKind::Email, address);
        hash.is_some_and(|hash| self.addresses.contains(&hash))
    }
}

/// The whole customer that the session belongs to.
pub(crate) async fn customer_person(app: &App, site: SiteId, session: SessionId) -> Result<Person, Problem> {
    wait_for_links(app).await?;
    let (root, tree) = view::root(app, site, session).await?;
    Person::of(app, site, &tree, &members_of(&tree), root.session).await
}

/// The part of a customer that the visitor routes cover.
pub(crate) async fn visitor_person(app: &App, view: &SessionView) -> Result<Person, Problem> {
    let tree = tree(app, view.site, view.session).await?;
    Person::of(app, view.site, &tree, &visitor_members(&tree, view.session), view.session).await
}

/// Erases the sessions in a visitor's export. The visitor's own is last, so that a retry still finds the others.
pub async fn erase_visitor(app: &App, view: &SessionView) -> Result<(), Problem> {
    let tree = tree(app, view.site, view.session).await?;
    let members = visitor_members(&tree, view.session);
    // Most visitors have no identifiers.
    if tree.members.iter().any(|member| !member.identifiers.list.is_empty()) {
        change(app, view.site, DirectoryChange::Review { sessions: members.clone() }).await?;
    }
    record_addresses(app, &tree, &members, None).await?;
    let remaining: Vec<SessionId> = members_of(&tree).into_iter().filter(|one| !members.contains(one)).collect();
    for member in members.into_iter().rev() {
        let mut after = None;
        while let page @ [.., last] = &threads(app, view.site, member, after).await?[..] {
            after = Some(*last);
            for &thread in page.iter().filter(|thread| **thread != view.session) {
                erase_thread(app, view.site, thread, None).await?;
            }
        }
        if member != view.session {
            erase_member(app, member, None).await?;
        }
    }
    Box::pin(erase_all_sessions(app, view)).await?;
    // They may have copied the name from an erased session.
    Box::pin(names::refresh_members(app, view.site, &remaining)).await
}

async fn preview(app: Data<App>, Tenant(site): Tenant, path: Path<SessionPath>) -> Answer<ErasurePreview> {
    wait_for_links(&app).await?;
    let (_, tree) = view::root(&app, site, parse_session_id(&path.session)?).await?;
    let listed = sessions_of(&app, site, &members_of(&tree)).await?;
    let found = view::read_all(&app, site, listed).await?;
    let all = || found.iter().map(|(one, _)| one);
    let threads: Vec<SessionId> =
        all().filter(|one| one.channel == ChannelName::Email).map(|one| one.session).collect();
    Ok(Json(ErasurePreview {
        sessions: all().map(|one| one.session).collect(),
        conversations: all().map(|one| one.conversations).sum(),
        open: all().filter(|one| one.state != SessionState::Closed).count(),
        may_remain_in_other_threads: all().any(|one| one.email.is_some()),
        merged_from_others: Box::pin(count_foreign_sources(&app, site, &threads)).await?,
    }))
}

/// Counts the threads that were merged into these, and are not among them.
async fn count_foreign_sources(app: &App, site: SiteId, threads: &[SessionId]) -> Result<usize, Problem> {
    let mut sources = BTreeSet::new();
    for sessions in threads.chunks(DIRECTORY_PAGE_MAX) {
        let found = tickets::by_sessions(app, site, sessions.to_vec()).await?;
        sources.extend(found.tickets.into_iter().flat_map(|ticket| ticket.merge_sources));
    }
    Ok(sources.difference(&threads.iter().copied().collect()).count())
}

async fn erase(app: Data<App>, Tenant(site): Tenant, path: Path<SessionPath>) -> Answer<Erased> {
    wait_for_links(&app).await?;
    let root = view::root(&app, site, parse_session_id(&path.session)?).await?.1.root();
    change(&app, site, DirectoryChange::Seal { root }).await?;
    Ok(Json(Erased { erased: Box::pin(erase_sealed(&app, site, root)).await?, unknown: Vec::new(), warning: None }))
}

/// Erases the threads and members of a sealed customer, then their links. Returns the members' visitors.
pub(super) async fn erase_sealed(app: &App, site: SiteId, root: SessionId) -> Result<Vec<VisitorId>, Problem> {
    let mut current = tree(app, site, root).await?;
    let members = members_of(&current).into_iter().rev().collect();
    // Another request may replace the seal. The erasure is complete only when none is left.
    while let Some(seal) = Seal::of(site, root, &current) {
        record_addresses(app, &current, &members_of(&current), Some(seal)).await?;
        erase_members(app, seal, &members_of(&current)).await?;
        current = tree(app, site, root).await?;
    }
    let found = view::read_all(app, site, members).await?;
    Ok(found.into_iter().map(|(customer, _)| customer.visitor).collect())
}

/// Stops the emails that other customers' threads would send to these members. Call it while they still have their
/// identifiers.
async fn record_addresses(app: &App, tree: &Tree, members: &[SessionId], seal: Option<Seal>) -> Result<(), Problem> {
    let ids: Vec<SessionId> = trusted_addresses(tree, members).into_iter().map(erased_address_id).collect();
    if ids.is_empty() { Ok(()) } else { Box::pin(record_erasures(app, ids, seal)).await }
}

async fn erase_members(app: &App, seal: Seal, members: &[SessionId]) -> Result<(), Problem> {
    let Seal { site, root, sealed_ms } = seal;
    let seal = Some(seal);
    for &member in members.iter().rev() {
        loop {
            let threads = threads(app, site, member, None).await?;
            if is_lifted(app, seal).await? {
                return Ok(());
            }
            if threads.is_empty() {
                erase_member(app, member, seal).await?;
                break;
            }
            for &thread in &threads {
                erase_thread(app, site, thread, seal).await?;
            }
            change(app, site, DirectoryChange::Erased { root, sealed_ms, threads }).await?;
        }
    }
    change(app, site, DirectoryChange::Erased { root, sealed_ms, threads: Vec::new() }).await
}

async fn erase_thread(app: &App, site: SiteId, session: SessionId, seal: Option<Seal>) -> Result<(), Problem> {
    // A thread is pinned before it is created, so its first email may still be on its way.
    let tombstone = Command::Customer { session, site, change: Box::new(CustomerChange::Tombstone) };
    call_session(app, session, ShardCall::Propose(tombstone)).await?;
    erase_member(app, session, seal).await
}

async fn erase_member(app: &App, session: SessionId, seal: Option<Seal>) -> Result<(), Problem> {
    let Some(view) = if_exists(read_session(app, session).await)? else { return Ok(()) };
    Box::pin(erase_sessions_under(app, &view, seal)).await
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
