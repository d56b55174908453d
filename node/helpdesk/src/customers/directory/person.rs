//! Looks up the sessions that a customer's export, erasure and timeline cover.
//! Invariant: all of them come from [`coverage`], so an erasure removes what the export and the preview have shown.

use super::scan::wait_for_links;
use super::{if_exists, query, tree, view};
use crate::customers::visitors::earlier_sessions;
use chat::{Coverage, CoverageSearch, trusted_addresses};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_sockets::calls::sessions::{SessionView, read_session};
use proto::ids::{SessionId, SiteId};
use proto::model::directory::{IdentifierKind, LinkKind, Tree};
use proto::model::reader::Reader;
use proto::version::Feature;
use std::collections::BTreeSet;

/// The person whose data an export has.
pub(crate) struct Person {
    pub site: SiteId,
    /// For whom their conversations are read.
    pub reader: Reader,
    /// Never empty. The main session is last.
    pub sessions: Vec<SessionId>,
    /// Those of `sessions` that are other people's tickets.
    foreign: BTreeSet<SessionId>,
    /// Those of `foreign` in which the person only wrote or received emails.
    participant_in: BTreeSet<SessionId>,
    addresses: Vec<u128>,
}

impl Person {
    async fn of(
        app: &App,
        reader: Reader,
        tree: &Tree,
        members: &[SessionId],
        main: SessionId,
    ) -> Result<Self, Problem> {
        let site = reader.site();
        let found = Box::pin(coverage(app, site, tree, members)).await?;
        let mut sessions = found.participant_in.clone();
        sessions.extend(found.sessions());
        sessions.retain(|session| *session != main);
        sessions.push(main);
        let foreign = found.linked.iter().chain(&found.participant_in).copied().collect();
        let participant_in = found.participant_in.into_iter().collect();
        Ok(Person { site, reader, sessions, foreign, participant_in, addresses: trusted_addresses(tree, members) })
    }

    pub fn has_address(&self, address: &str) -> bool {
        let hash = chat::identifier_hash(self.site, IdentifierKind::Email, address);
        hash.is_some_and(|hash| self.addresses.contains(&hash))
    }

    pub fn owns(&self, session: SessionId) -> bool {
        !self.foreign.contains(&session)
    }

    pub fn is_participant_in(&self, session: SessionId) -> bool {
        self.participant_in.contains(&session)
    }
}

/// The whole customer that the session belongs to.
pub(crate) async fn customer_person(app: &App, reader: Reader, session: SessionId) -> Result<Person, Problem> {
    let site = reader.site();
    wait_for_links(app).await?;
    let (root, tree) = view::root(app, site, session).await?;
    Person::of(app, reader, &tree, &members_of(&tree), root.session).await
}

/// The part of a customer that the visitor routes cover.
pub(crate) async fn visitor_person(app: &App, view: &SessionView) -> Result<Person, Problem> {
    let tree = tree(app, view.site, view.session).await?;
    Person::of(app, view.reader, &tree, &visitor_members(&tree, view.session), view.session).await
}

/// Where the data of these members of a customer is.
pub(super) async fn coverage(app: &App, site: SiteId, tree: &Tree, members: &[SessionId]) -> Result<Coverage, Problem> {
    let merged = merged_sessions(app, members).await?;
    let search = match app.cluster.has(Feature::ParticipantEmails) {
        true => CoverageSearch::whole(tree, members, &merged),
        false => CoverageSearch::own(members, &merged),
    };
    run(app, site, search, usize::MAX).await
}

/// The threads of these members, their merged sessions and the members. The first member is last. No further threads
/// are listed once there are more than `limit` sessions.
pub(super) async fn list_sessions(
    app: &App,
    site: SiteId,
    members: &[SessionId],
    limit: usize,
) -> Result<Vec<SessionId>, Problem> {
    let search = CoverageSearch::own(members, &merged_sessions(app, members).await?);
    Ok(run(app, site, search, limit).await?.sessions())
}

pub(super) fn members_of(tree: &Tree) -> Vec<SessionId> {
    tree.members.iter().map(|member| member.session).collect()
}

/// The members that the visitor routes cover: the session or a thread's parent, and those that an agent or a sign-in put
/// under it.
pub(super) fn visitor_members(tree: &Tree, session: SessionId) -> Vec<SessionId> {
    let mut members = vec![tree.thread_of.unwrap_or(session)];
    for member in &tree.members {
        if member.parent.is_some_and(|(parent, kind)| kind != LinkKind::Match && members.contains(&parent)) {
            members.push(member.session);
        }
    }
    members
}

#[expect(clippy::disallowed_methods, reason = "it reads only the links between a customer's sessions")]
async fn merged_sessions(app: &App, members: &[SessionId]) -> Result<Vec<SessionId>, Problem> {
    let mut merged = Vec::new();
    for &member in members.iter().rev() {
        if let Some(view) = if_exists(read_session(app, Reader::system(None), member).await)? {
            merged.extend(earlier_sessions(app, &view).await?.iter().map(|view| view.session));
        }
    }
    Ok(merged)
}

async fn run(app: &App, site: SiteId, mut search: CoverageSearch, limit: usize) -> Result<Coverage, Problem> {
    while let Some(next) = search.query().filter(|_| search.count() <= limit) {
        search.add(query(app, site, next).await?);
    }
    Ok(search.finish())
}
