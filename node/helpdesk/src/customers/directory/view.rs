//! Shows a tree of sessions as one customer.
//! Invariant: the root session's details take precedence. Other members only supply missing details, and nothing is
//! copied between sessions.

use super::{READS_IN_FLIGHT, if_exists, tree, trees};
use crate::conversations::inbox::ask_leaders;
use crate::customers::{find, read};
use futures_util::{StreamExt, TryStreamExt, stream};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_sockets::calls::ask::{ask, leader_of};
use node_sockets::reads::customers::{BATCH_MAX, Customer, CustomerBatchRequest, MatchesRequest, SessionTimesRequest};
use proto::ids::{SessionId, ShardId, SiteId};
use proto::log::command::Target;
use proto::model::directory::{Source, Tree};
use proto::version::Feature;
use std::collections::{BTreeMap, BTreeSet};

/// How many sessions one request compares with a search.
const SESSIONS_PER_MATCH: usize = 1_000;
/// How many sessions one request gets the times of.
const TIMES_PER_READ: usize = 256;

/// The root of the session's customer with only its own details, and the tree.
pub async fn root(app: &App, site: SiteId, session: SessionId) -> Result<(Customer, Tree), Problem> {
    let own = find(app, site, session).await?;
    let tree = tree(app, site, own.session).await?;
    let root = match tree.root() == own.session {
        true => None,
        false => if_exists(find(app, site, tree.root()).await)?,
    };
    Ok((root.unwrap_or(own), tree))
}

/// The customer that the session belongs to, or only the session while a shard with the rest is down.
/// Edits, exports, erasures and blocks must use [`root`], because they need the whole customer.
pub async fn customer(app: &App, site: SiteId, session: SessionId) -> Result<Customer, Problem> {
    let whole = match root(app, site, session).await {
        Ok((root, tree)) => completed(app, site, root, &tree).await,
        Err(problem) => Err(problem),
    };
    match whole {
        Err(problem) if problem.status == 503 => find(app, site, session).await,
        whole => whole,
    }
}

/// Fills in the details that the root session lacks from the other sessions of its tree.
pub(super) async fn completed(app: &App, site: SiteId, root: Customer, tree: &Tree) -> Result<Customer, Problem> {
    if is_alone(tree) {
        return Ok(root);
    }
    Ok(combine(root, &read_unmerged(app, site, members_and_threads(tree)).await?, tree))
}

pub(super) fn is_alone(tree: &Tree) -> bool {
    tree.thread_of.is_none() && matches!(&tree.members[..], [only] if only.threads == 0)
}

/// Reads the sessions that exist, in this order. Each comes with the session that it was merged into.
pub(super) async fn read_all(
    app: &App,
    site: SiteId,
    sessions: Vec<SessionId>,
) -> Result<Vec<(Customer, Option<SessionId>)>, Problem> {
    if !app.cluster.has(Feature::PastConversations) {
        let reads = stream::iter(sessions).map(|session| async move { if_exists(read(app, site, session).await) });
        let found: Vec<_> = reads.buffered(READS_IN_FLIGHT).try_collect().await?;
        return Ok(found.into_iter().flatten().collect());
    }
    let batches = batches(&sessions, BATCH_MAX, |session| app.cluster.router.shard_of(Target::Session(session)));
    let reads = stream::iter(batches).map(|(shard, sessions)| async move {
        Box::pin(ask(app, leader_of(app, shard)?, &CustomerBatchRequest { site, sessions })).await
    });
    let found: Vec<Vec<(Customer, Option<SessionId>)>> = reads.buffered(READS_IN_FLIGHT).try_collect().await?;
    let found: BTreeMap<SessionId, _> = found.into_iter().flatten().map(|one| (one.0.session, one)).collect();
    Ok(sessions.iter().filter_map(|session| found.get(session).cloned()).collect())
}

/// The time of the last activity of each session that has conversations, in no order. It is much cheaper than
/// [`read_all`].
pub(super) async fn read_times(
    app: &App,
    site: SiteId,
    sessions: Vec<SessionId>,
) -> Result<Vec<(u64, SessionId)>, Problem> {
    if !app.cluster.has(Feature::PastConversations) {
        let found = read_all(app, site, sessions).await?.into_iter().map(|(one, _)| one);
        return Ok(found.filter(|one| one.conversations > 0).map(|one| (one.at_ms, one.session)).collect());
    }
    let batches = batches(&sessions, TIMES_PER_READ, |session| app.cluster.router.shard_of(Target::Session(session)));
    let reads = stream::iter(batches).map(|(shard, sessions)| async move {
        let request = SessionTimesRequest { site, sessions };
        let times: Vec<Option<u64>> = Box::pin(ask(app, leader_of(app, shard)?, &request)).await?;
        let found = times.into_iter().zip(request.sessions).filter_map(|(at_ms, session)| Some((at_ms?, session)));
        Ok::<_, Problem>(found.collect::<Vec<_>>())
    });
    let found: Vec<Vec<(u64, SessionId)>> = reads.buffered(READS_IN_FLIGHT).try_collect().await?;
    Ok(found.concat())
}

/// Divides the sessions among as few requests as possible.
fn batches(
    sessions: &[SessionId],
    batch_max: usize,
    shard_of: impl Fn(SessionId) -> ShardId,
) -> Vec<(ShardId, Vec<SessionId>)> {
    let mut by_shard: BTreeMap<ShardId, Vec<SessionId>> = BTreeMap::new();
    for &session in sessions {
        by_shard.entry(shard_of(session)).or_default().push(session);
    }
    let mut batches = Vec::new();
    for (shard, sessions) in by_shard {
        batches.extend(sessions.chunks(batch_max).map(|batch| (shard, batch.to_vec())));
    }
    batches
}

/// Returns the sessions of the tree's members, followed by those of their latest threads.
fn members_and_threads(tree: &Tree) -> Vec<SessionId> {
    let threads = tree.members.iter().filter_map(|member| member.last_thread);
    tree.members.iter().map(|member| member.session).chain(threads).collect()
}

/// The members and latest threads of linked customers. Each is listed once, however many rows its customer has.
fn linked_sessions(trees: &[Tree]) -> Vec<SessionId> {
    let all: BTreeSet<SessionId> = trees.iter().filter(|tree| !is_alone(tree)).flat_map(members_and_threads).collect();
    Vec::from_iter(all)
}

/// Merged sessions are left out, because their targets stand for them.
pub(super) async fn read_unmerged(app: &App, site: SiteId, sessions: Vec<SessionId>) -> Result<Vec<Customer>, Problem> {
    let found = read_all(app, site, sessions).await?;
    Ok(found.into_iter().filter(|(_, into)| into.is_none()).map(|(customer, _)| customer).collect())
}

/// The member whose conversation was last active. An erased one has no details, and is in no list.
fn latest(members: &[Customer]) -> Option<&Customer> {
    let has_details = |one: &Customer| [&one.name, &one.email, &one.phone, &one.user].iter().any(|one| one.is_some());
    members.iter().filter(|one| one.conversations > 0 && has_details(one)).max_by_key(|one| (one.at_ms, one.session))
}

fn combine(mut root: Customer, members: &[Customer], tree: &Tree) -> Customer {
    root.conversations = tree.members.iter().map(|member| member.threads).sum();
    for one in members.iter().filter(|one| tree.members.iter().any(|member| member.session == one.session)) {
        root.conversations += one.conversations;
        for (own, other) in [(&mut root.name, &one.name), (&mut root.email, &one.email), (&mut root.phone, &one.phone)]
        {
            *own = own.take().or_else(|| other.clone());
        }
        for (name, value) in &one.attributes {
            root.attributes.entry(name.clone()).or_insert_with(|| value.clone());
        }
    }
    if let Some(latest) = latest(members) {
        root.name = root.name.take().or_else(|| latest.name.clone());
        (root.channel, root.state, root.at_ms) = (latest.channel, latest.state, latest.at_ms);
    }
    root
}

/// Converts a list of sessions to customers, without duplicates. A customer is listed at the position of their most
/// recently active session that matches `words`, so they appear on only one page. If `words` is `None`, `rows` is the
/// whole list.
pub async fn listed(
    app: &App,
    site: SiteId,
    rows: &[Customer],
    words: Option<&[String]>,
) -> Result<Vec<Customer>, Problem> {
    Ok(list_rows(app, site, rows, words).await?.customers)
}

pub struct Listed {
    pub customers: Vec<Customer>,
    /// The rows without a conversation whose customer is listed at another row.
    pub hidden_contacts: Vec<SessionId>,
}

/// See [`listed`].
pub async fn list_rows(
    app: &App,
    site: SiteId,
    rows: &[Customer],
    words: Option<&[String]>,
) -> Result<Listed, Problem> {
    let sessions: Vec<SessionId> = rows.iter().map(|row| row.session).collect();
    let trees = trees(app, site, &sessions).await?;
    let linked = linked_sessions(&trees);
    let in_list = match words {
        Some(words) => matching(app, site, &linked, words).await?,
        None => BTreeSet::new(),
    };
    let details = read_unmerged(app, site, linked).await?;
    let details: BTreeMap<SessionId, Customer> = details.into_iter().map(|one| (one.session, one)).collect();
    let mut listed = Listed { customers: Vec::new(), hidden_contacts: Vec::new() };
    let mut seen = BTreeSet::new();
    for (row, tree) in rows.iter().zip(&trees) {
        match shown(row, tree, &details, &in_list) {
            Some(customer) if seen.insert(customer.session) => listed.customers.push(customer),
            None if row.conversations == 0 => listed.hidden_contacts.push(row.session),
            _ => {}
        }
    }
    Ok(listed)
}

/// The customer and the tree of each session, like [`root`] and [`completed`] but with fewer reads. `None`: the
/// session does not exist.
pub(super) async fn customers_of(
    app: &App,
    site: SiteId,
    sessions: &[SessionId],
) -> Result<Vec<Option<(Customer, Tree)>>, Problem> {
    let trees = trees(app, site, sessions).await?;
    let all: BTreeSet<SessionId> = linked_sessions(&trees).into_iter().chain(sessions.iter().copied()).collect();
    let details = read_unmerged(app, site, Vec::from_iter(all)).await?;
    let details: BTreeMap<SessionId, Customer> = details.into_iter().map(|one| (one.session, one)).collect();
    let mut found = Vec::new();
    for (session, tree) in sessions.iter().zip(trees) {
        found.push(match details.get(session).and(details.get(&tree.root())) {
            Some(root) if is_alone(&tree) => Some((root.clone(), tree)),
            Some(root) => Some((combine(root.clone(), &members_among(&tree, &details), &tree), tree)),
            // One of them was merged, or is missing.
            None => match if_exists(root(app, site, *session).await)? {
                Some((root, tree)) => Some((completed(app, site, root, &tree).await?, tree)),
                None => None,
            },
        });
    }
    Ok(found)
}

fn members_among(tree: &Tree, details: &BTreeMap<SessionId, Customer>) -> Vec<Customer> {
    members_and_threads(tree).iter().filter_map(|one| details.get(one)).cloned().collect()
}

/// The sessions that match the words.
async fn matching(
    app: &App,
    site: SiteId,
    all: &[SessionId],
    words: &[String],
) -> Result<BTreeSet<SessionId>, Problem> {
    if words.is_empty() {
        return Ok(all.iter().copied().collect());
    }
    let mut found = BTreeSet::new();
    for sessions in all.chunks(SESSIONS_PER_MATCH) {
        let request = MatchesRequest { site, words: words.to_vec(), sessions: sessions.to_vec() };
        let parts: Vec<Vec<SessionId>> = ask_leaders(app, &request).await?;
        found.extend(parts.into_iter().flatten());
    }
    Ok(found)
}

fn shown(
    row: &Customer,
    tree: &Tree,
    details: &BTreeMap<SessionId, Customer>,
    in_list: &BTreeSet<SessionId>,
) -> Option<Customer> {
    if is_alone(tree) {
        return Some(row.clone());
    }
    let members = members_among(tree, details);
    let root = members.iter().find(|one| one.session == tree.root());
    let contact =
        root.filter(|one| in_list.contains(&one.session) && tree.members[0].identifiers.source <= Source::Added);
    let matches: Vec<Customer> = members.iter().filter(|one| in_list.contains(&one.session)).cloned().collect();
    let is_shown = latest(&matches).or(contact).is_none_or(|one| one.session == row.session);
    is_shown.then(|| combine(root.unwrap_or(row).clone(), &members, tree))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::model::directory::{Identifiers, Member};

    fn tree_of(members: &[(u128, Option<u128>)]) -> Tree {
        let member = |&(session, thread): &(u128, Option<u128>)| Member {
            session: SessionId(session),
            parent: None,
            identifiers: Identifiers::default(),
            last_thread: thread.map(SessionId),
            threads: u64::from(thread.is_some()),
        };
        Tree { members: members.iter().map(member).collect(), thread_of: None, blocked_until_ms: None, sealed_ms: None }
    }

    #[test]
    fn five_hundred_sessions_take_three_requests_per_shard() {
        let sessions: Vec<SessionId> = (0..500).map(SessionId).collect();
        let shard_of = |session: SessionId| ShardId(1 + session.0 as u32 % 6);
        let batches = batches(&sessions, BATCH_MAX, shard_of);
        assert_eq!(batches.len(), 3 * 6);
        assert_eq!(batches.iter().map(|(_, batch)| batch.len()).sum::<usize>(), 500);
        assert!(batches.iter().all(|(shard, batch)| batch.iter().all(|session| shard_of(*session) == *shard)));
    }

    #[test]
    fn a_list_reads_each_linked_session_once() {
        let linked = || tree_of(&[(1, Some(3)), (2, None)]);
        let trees = [linked(), tree_of(&[(4, None)]), linked(), linked()];
        assert_eq!(linked_sessions(&trees), [1, 2, 3].map(SessionId));
    }
}
