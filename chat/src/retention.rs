//! Decides what a session's leader proposes for retention.
//! Invariant: a customer's details expire only if all their sessions and email threads were read, and are idle. A merged
//! source, a side conversation or a chat from before a sign-in loses nothing while its ticket is open.

use crate::limits::DIRECTORY_PAGE_MAX;
use crate::{ApplyError, Rows, SessionSummary, Shard};
use proto::ids::SessionId;
use proto::log::command::Command;
use proto::model::directory::{DirectoryAnswer, DirectoryQuery};
use proto::model::expiry::ExpiryKind;
use proto::testing::mutants::Mutant;

/// How many merges in a row are followed to an open ticket.
const MERGES_MAX: usize = 16;

/// The times before which a site's data has expired, in milliseconds since 1970.
pub struct Cutoffs {
    /// `None` if the site keeps its events forever.
    pub events: Option<u64>,
    /// See [`Shard::expiry_commands`].
    pub others: Vec<(ExpiryKind, u64)>,
}

/// A command that one session's own data calls for.
pub struct Candidate {
    pub command: Command,
    /// See [`Shard::kept_with`].
    pub kept_with: Option<SessionId>,
}

/// The state of a session that others are kept with.
pub struct Keeper {
    pub is_open: bool,
    /// Set if it was merged into another one in turn.
    pub kept_with: Option<SessionId>,
}

/// Reads from the other shards of a site. `None`: a shard has no leader, or its leader is of an older release.
pub trait ActivitySource: Sync {
    fn query(&self, query: DirectoryQuery) -> impl Future<Output = Option<DirectoryAnswer>> + Send;
    /// See [`Shard::last_activity_ms`].
    fn last_activity_ms(&self, session: SessionId) -> impl Future<Output = Option<u64>> + Send;
    /// See [`Shard::keeper`].
    fn keeper(&self, session: SessionId) -> impl Future<Output = Option<Keeper>> + Send;
}

impl Shard {
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn keeper(&self, rows: &dyn Rows, id: SessionId) -> Result<Keeper, ApplyError> {
        let is_open = self.is_open(rows, id)?.is_some_and(|(_, is_open)| is_open);
        Ok(Keeper { is_open, kept_with: self.kept_with(rows, id)? })
    }
}

impl Cutoffs {
    /// The command that erases the expired events of a closed session, if it has any.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn erase_command(
        &self,
        shard: &Shard,
        rows: &dyn Rows,
        summary: &SessionSummary,
    ) -> Result<Option<Command>, ApplyError> {
        let Some(before_ms) = self.events.filter(|_| summary.head > 0) else { return Ok(None) };
        let session = summary.session;
        Ok(shard.erasable(rows, session, before_ms)?.map(|upto| Command::Erase { session, upto, forget: false }))
    }
}

/// Returns what to propose, given the sessions that are linked to the candidate's. `None`: the next round checks again.
pub async fn confirm(source: &impl ActivitySource, Candidate { command, kept_with }: Candidate) -> Option<Command> {
    if !matches!(command, Command::RecordUse { .. }) && is_kept(source, kept_with).await? {
        return None;
    }
    let Command::Expire { session, kind: ExpiryKind::Customer | ExpiryKind::FormAnswers, before_ms } = command else {
        return Some(command);
    };
    let at_ms = find_activity(source, session, before_ms).await?;
    let is_active = at_ms >= before_ms && !Mutant::ExpiryIgnoresCustomer.is_on();
    // After `RecordUse`, the session needs no further check until that activity is old too.
    Some(if is_active { Command::RecordUse { session, at_ms } } else { command })
}

async fn is_kept(source: &impl ActivitySource, mut kept_with: Option<SessionId>) -> Option<bool> {
    for _ in 0..MERGES_MAX {
        let Some(ticket) = kept_with else { break };
        let keeper = source.keeper(ticket).await?;
        if keeper.is_open {
            return Some(true);
        }
        kept_with = keeper.kept_with;
    }
    Some(false)
}

/// A time from `since_ms` on at which the session's customer was active elsewhere, or 0 if there is none. An email
/// thread expires by itself, so it always gets 0. `None`: a read failed.
async fn find_activity(source: &impl ActivitySource, session: SessionId, since_ms: u64) -> Option<u64> {
    let DirectoryAnswer::Trees(mut trees) = source.query(DirectoryQuery::Trees(vec![session])).await? else {
        return None;
    };
    let tree = trees.pop()?;
    if tree.thread_of.is_some() {
        return Some(0);
    }
    let latest = tree.members.iter().flat_map(|member| member.last_thread.into_iter().chain([member.session]));
    let latest = latest.filter(|other| *other != session).collect();
    let mut found_ms = first_active(source, latest, since_ms).await?;
    for member in &tree.members {
        let mut after = None;
        while found_ms == 0 {
            let page = DirectoryQuery::Threads { parent: member.session, after };
            let DirectoryAnswer::Sessions(threads) = source.query(page).await? else { return None };
            after = threads.get(DIRECTORY_PAGE_MAX - 1).copied();
            found_ms = first_active(source, threads, since_ms).await?;
            if after.is_none() {
                break;
            }
        }
    }
    Some(found_ms)
}

async fn first_active(source: &impl ActivitySource, sessions: Vec<SessionId>, since_ms: u64) -> Option<u64> {
    for session in sessions {
        let active_ms = source.last_activity_ms(session).await?;
        if active_ms >= since_ms {
            return Some(active_ms);
        }
    }
    Some(0)
}
