//! Repairs a restored cluster whose shards were backed up at different times, by rebuilding desks and agents from the
//! sessions.
//! Invariant: a session is the source of truth for its open conversation and its agent. Everything else is derived from
//! it.
//!
//! Backups taken at different times break the mail between two shards. A newer sender may have deleted mails that its
//! older receiver never got. A newer receiver has seen seqs that its older sender will reuse for other mails. All
//! outboxes are therefore emptied, and the effect of each kind of mail is recovered from the rows.

use crate::agent;
use crate::attachments::ATTACHMENT_SITE;
use crate::desk::{Desk, numbers};
use crate::directory::restore::LiveSessions;
use crate::earlier::OldFeature;
use crate::lifecycle::Restore;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::bot::BotState;
use crate::session::channels::channel::PARKED_MS;
use crate::session::log::event_log::Log;
use crate::state::keys;
use crate::state::kinds::Kind;
use crate::state::rows::{
    self, AgentRow, Changes, EmailKeyRow, HeaderRow, QueuedRow, RequestRow, RequestStateRow, RequirementsRow, Rows,
    TimerRow, VersionRow,
};
use proto::ids::{AgentId, SessionId, ShardId, SiteId};
use proto::log::command::{Mail, Target};
use proto::model::desk::{About, RoutingRequest};
use proto::version::VERSION_MIN;
use std::collections::{BTreeMap, BTreeSet};

/// The data collected from all shards. Its size grows with sessions and agents, not with messages.
pub struct Reconciliation {
    shards: u32,
    /// Open conversations by site.
    conversations: BTreeMap<SiteId, Vec<OpenConversation>>,
    desks: BTreeSet<SiteId>,
    /// The highest id of an agent at any desk.
    seat_max: u64,
    /// The desks' record of each conversation: its ticket, its arrival time in milliseconds since 1970, and its
    /// requirements.
    requests: BTreeMap<(SiteId, SessionId, u64), (u64, u64, RequirementsRow)>,
    agents: BTreeSet<AgentId>,
    live: LiveSessions,
    sessions: u64,
    /// Snoozed conversations.
    snoozed: Vec<Snoozed>,
    /// Conversations that bots have. They are handed off, because a backup contains no LLM keys.
    with_bots: Vec<SessionId>,
    /// True if all agents must log in again.
    ends_logins: bool,
    skipped_numbers: u32,
}

/// A snoozed conversation, which comes back later.
struct Snoozed {
    site: SiteId,
    session: SessionId,
    agent: AgentId,
    /// Milliseconds since 1970.
    until_ms: u64,
    wake: TimerRow,
}

/// An open conversation, as recorded in its session.
struct OpenConversation {
    session: SessionId,
    number: u64,
    agent: Option<AgentId>,
    /// When it was opened, in milliseconds since 1970. Set only if it is queued.
    since_ms: u64,
    part: u64,
    about: About,
    /// The priority that agents set.
    priority: u8,
}

/// The summary for the operator.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Reconciled {
    pub sessions: u64,
    /// The numbers of assigned and of queued conversations.
    pub assigned: u64,
    pub waiting: u64,
    /// The number of mails between shards that were discarded, because the rows hold the same information.
    pub mails: u64,
    /// Agents whose logins were ended.
    pub logins: u64,
}

/// The highest ids in use, so that none is used again.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct HighestIds {
    pub agent: u64,
    pub site: u32,
}

impl Reconciliation {
    pub fn new(shards: u32) -> Reconciliation {
        Reconciliation {
            shards,
            conversations: BTreeMap::new(),
            desks: BTreeSet::new(),
            seat_max: 0,
            requests: BTreeMap::new(),
            agents: BTreeSet::new(),
            live: LiveSessions::default(),
            sessions: 0,
            snoozed: Vec::new(),
            with_bots: Vec::new(),
            ends_logins: false,
            skipped_numbers: numbers::SKIPPED_NUMBERS_DEFAULT,
        }
    }

    /// Revokes all agent logins, and the links and reply addresses in emails to visitors, because some may have been
    /// revoked after the backup.
    pub fn end_logins(&mut self) {
        self.ends_logins = true;
    }

    /// Sets how many ticket numbers each site skips.
    pub fn skip_numbers(&mut self, count: u32) {
        self.skipped_numbers = count;
    }

    /// Reads one shard. Read all shards before the first call of [`Reconciliation::changes`].
    /// # Errors
    /// `ApplyError` when a row cannot be read.
    pub fn read(&mut self, rows: &dyn Rows) -> Result<(), ApplyError> {
        let mut waiting = Vec::new();
        each(rows, keys::SESSIONS, &mut |key, value| {
            let row = Session::decode_row(value)?;
            self.sessions += 1;
            let session = keys::last_session(key).ok_or_else(|| rows::corrupt("session", "its key is too short"))?;
            self.live.add(session, &row);
            let Some(open) = row.open else { return Ok(()) };
            if let Some(snoozed) = open.snoozed {
                let wake = TimerRow::Wake { conversation: open.number, part: open.part };
                let (site, agent, until_ms) = (row.site, snoozed.agent, snoozed.until_ms);
                self.snoozed.push(Snoozed { site, session, agent, until_ms, wake });
                return Ok(());
            }
            let active = OpenConversation {
                session,
                number: open.number,
                agent: open.agent,
                since_ms: 0,
                part: open.part,
                priority: row.priority().in_queue(),
                about: row.about,
            };
            match active.agent {
                None => waiting.push((row.site, open.first_seq, active)),
                Some(_) => self.conversations.entry(row.site).or_default().push(active),
            }
            Ok(())
        })?;
        self.live.finish_shard(rows)?;
        for (site, first_seq, active) in waiting {
            if BotState::load(rows, active.session)?.active().is_some() {
                self.with_bots.push(active.session);
                continue;
            }
            let since_ms = Log::time_of(rows, active.session, first_seq)?;
            self.conversations.entry(site).or_default().push(OpenConversation { since_ms, ..active });
        }
        each(rows, keys::AGENTS, &mut |key, _| {
            self.agents.insert(AgentId(keys::last_number(key).unwrap_or(0)));
            Ok(())
        })?;
        each(rows, keys::DESKS, &mut |key, value| {
            Desk::row(value)?;
            self.desks.insert(keys::site_of(key));
            Ok(())
        })?;
        each(rows, keys::SEATS, &mut |key, _| {
            self.seat_max = self.seat_max.max(keys::last_number(key).unwrap_or(0));
            self.desks.insert(keys::site_of(key));
            Ok(())
        })?;
        each(rows, keys::REQUESTS, &mut |key, value| {
            let RequestRow { conversation, need, ticket, since_ms, .. } = rows::decode("want", value)?;
            let session = keys::last_session(key).ok_or_else(|| rows::corrupt("want", "its key is too short"))?;
            self.requests.insert((keys::site_of(key), session, conversation), (ticket, since_ms, need));
            Ok(())
        })
    }

    /// The highest ids in any row.
    pub fn ids(&self) -> HighestIds {
        let assignees = self.conversations.values().flatten().filter_map(|active| active.agent);
        let snoozed_agents = self.snoozed.iter().map(|one| one.agent);
        let agents = self.agents.iter().copied().chain(assignees).chain(snoozed_agents);
        let agent = agents.map(|id| id.0).chain([self.seat_max]).max();
        let snoozed_sites = self.snoozed.iter().map(|one| &one.site);
        let site = self.conversations.keys().chain(&self.desks).chain(snoozed_sites).map(|id| id.0).max();
        HighestIds { agent: agent.unwrap_or(0), site: site.unwrap_or(0) }
    }

    /// The agents who have a row or a conversation.
    pub fn agents(&self) -> impl Iterator<Item = AgentId> {
        let assignees = self.conversations.values().flatten().filter_map(|active| active.agent);
        self.agents.iter().copied().chain(assignees).collect::<BTreeSet<AgentId>>().into_iter()
    }

    /// Returns the row changes for `shard`. Write all of them, in order, before opening the shard. `name` returns an
    /// agent's account name, because an agent may have a conversation but no row in an older backup.
    /// # Errors
    /// `ApplyError` when a row cannot be read.
    pub fn changes(
        &self,
        shard: ShardId,
        rows: &dyn Rows,
        name: &dyn Fn(AgentId) -> Option<String>,
    ) -> Result<(Changes, Reconciled), ApplyError> {
        let mut out = BTreeMap::new();
        let mut summary = Reconciled::default();
        for &kind in Kind::ALL.iter().filter(|kind| kind.lifecycle().restore == Restore::Rebuilt) {
            each(rows, &[kind as u8], &mut |key, value| {
                // Keep the timers of uploads and channels, because they cannot be rebuilt from other rows.
                let keep = |(due_ms, site, _)| site == ATTACHMENT_SITE || due_ms == PARKED_MS;
                if kind == Kind::Timer && keys::read_timer(key).is_some_and(keep) {
                    return Ok(());
                }
                if kind == Kind::Outbox {
                    summary.mails += 1;
                    is_recoverable_from_rows(&rows::decode("mail", value)?);
                }
                out.insert(key.to_vec(), None);
                Ok(())
            })?;
        }
        let sites: BTreeSet<SiteId> = self.conversations.keys().chain(&self.desks).copied().collect();
        for site in sites.into_iter().filter(|site| Target::Desk(*site).shard(self.shards) == shard) {
            self.rebuild_desk(site, rows, &mut out, &mut summary)?;
        }
        // A shard that was backed up before it reached that version gets its pins from the scan of the sessions.
        let has_directories = OldFeature::Directory.is_in(version_of(rows)?);
        out.extend(self.live.changes(rows, |site| has_directories && Target::Desk(site).shard(self.shards) == shard)?);
        summary.logins = self.rebuild_agents(shard, rows, name, &mut out)?;
        if self.ends_logins {
            each(rows, keys::EMAIL_PREFERENCES, &mut |key, value| {
                out.insert(key.to_vec(), Some(EmailKeyRow::decode(value)?.revoked().encode()));
                Ok(())
            })?;
        }
        let is_local = |session| Target::Session(session).shard(self.shards) == shard;
        for one in self.snoozed.iter().filter(|one| is_local(one.session)) {
            let key = keys::timer(one.until_ms, crate::session::tickets::snooze::NO_SITE, one.session);
            out.insert(key, Some(proto::codec::encode(&one.wake)));
        }
        for session in self.with_bots.iter().filter(|session| is_local(**session)) {
            let key = keys::timer(0, crate::session::tickets::snooze::NO_SITE, *session);
            out.insert(key, Some(proto::codec::encode(&TimerRow::BotRestored)));
            summary.waiting += 1;
        }
        for session in self.live.split_merges().filter(|session| is_local(*session)) {
            let key = keys::timer(0, crate::session::tickets::snooze::NO_SITE, session);
            out.insert(key, Some(proto::codec::encode(&TimerRow::MergeRestored)));
        }
        if let Some(header) = rows::read::<HeaderRow>(rows, "header", keys::HEADER)? {
            // Mail seqs restart at 1 on both sides.
            let header = HeaderRow { outbox: Vec::new(), inbox: Vec::new(), ..header };
            out.insert(keys::HEADER.to_vec(), Some(proto::codec::encode(&header)));
        }
        summary.sessions = self.sessions;
        Ok((out.into_iter().collect(), summary))
    }

    /// Rebuilds a site's desk. Conversations that the desk already had keep their order in the queue. The others follow
    /// by age.
    fn rebuild_desk(
        &self,
        site: SiteId,
        rows: &dyn Rows,
        out: &mut BTreeMap<Vec<u8>, Option<Vec<u8>>>,
        summary: &mut Reconciled,
    ) -> Result<(), ApplyError> {
        let version = version_of(rows)?;
        let mut desk = Desk::load(rows, site, version)?;
        desk.clear();
        let mut queue = Vec::new();
        for active in self.conversations.get(&site).into_iter().flatten() {
            let known = self.requests.get(&(site, active.session, active.number)).cloned();
            // The desk's backup may be older than the session's request for an agent.
            let routing_request = || RoutingRequest::of(&active.about, None);
            let (ticket, since_ms, need) = known
                .unwrap_or_else(|| (u64::MAX, active.since_ms, desk.need(&routing_request(), active.session, version)));
            let need = RequirementsRow { priority: need.priority.max(active.priority), ..need };
            let Some(agent) = active.agent else {
                queue.push((ticket, since_ms, active.session, (active.number, active.part), need));
                continue;
            };
            desk.restore_assignment(agent, &need);
            let place = RequestStateRow::Assigned { agent, offer: 0, turn: 0 };
            let (conversation, part, ticket) = (active.number, active.part, desk.allocate_ticket());
            put_request(out, site, active.session, RequestRow { conversation, need, ticket, since_ms, part, place });
            summary.assigned += 1;
        }
        queue.sort_unstable();
        summary.waiting += queue.len() as u64;
        for (_, since_ms, session, (conversation, part), need) in queue {
            let (lane, need, ticket) = desk.append_to_queue(need);
            let queued = QueuedRow { session, conversation, since_ms, part };
            out.insert(keys::queued(site, lane, ticket), Some(proto::codec::encode(&queued)));
            put_request(
                out,
                site,
                session,
                RequestRow { conversation, need, ticket, since_ms, part, place: RequestStateRow::Queued { lane } },
            );
        }
        let now_ms = rows::read::<HeaderRow>(rows, "header", keys::HEADER)?.map_or(0, |header| header.clock_ms);
        for (due_ms, agent, due) in desk.mark_all_offline(now_ms) {
            out.insert(keys::timer(due_ms, site, SessionId(agent.0.into())), Some(proto::codec::encode(&due)));
        }
        let mut changes = Changes::new();
        desk.save(site, &mut changes);
        out.extend(changes);
        if OldFeature::Tickets.is_in(version) {
            let open = self.conversations.get(&site).into_iter().flatten();
            out.extend(numbers::restored(
                rows,
                site,
                self.skipped_numbers,
                open.map(|active| (active.session, active.number)),
            )?);
        }
        Ok(())
    }

    /// Updates the agents of a shard from the sessions, and sets them offline. Returns how many logins were ended.
    fn rebuild_agents(
        &self,
        shard: ShardId,
        rows: &dyn Rows,
        name: &dyn Fn(AgentId) -> Option<String>,
        out: &mut BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    ) -> Result<u64, ApplyError> {
        let mut ended = 0;
        let mut open: BTreeMap<AgentId, (SiteId, Vec<(SessionId, u64)>)> = BTreeMap::new();
        for (site, active) in self
            .conversations
            .iter()
            .flat_map(|(site, conversations)| conversations.iter().map(move |active| (*site, active)))
        {
            if let Some(agent) = active.agent.filter(|agent| Target::Agent(*agent).shard(self.shards) == shard) {
                open.entry(agent).or_insert((site, Vec::new())).1.push((active.session, active.number));
            }
        }
        let local = self.agents.iter().filter(|agent| Target::Agent(**agent).shard(self.shards) == shard);
        let all: BTreeSet<AgentId> = local.chain(open.keys()).copied().collect();
        for id in all {
            let (site, mut assigned) = open.remove(&id).unwrap_or_default();
            assigned.sort_unstable();
            let known = agent::load(rows, id)?.map(|agent| agent.row);
            let mut row = known.clone().unwrap_or_else(|| agent::new(site, name(id).unwrap_or_else(|| id.to_string())));
            if self.ends_logins && !row.tokens.is_empty() {
                ended += 1;
                row.tokens = Vec::new();
            }
            let version = row.version + u64::from(row.open != assigned || !row.offers.is_empty());
            let rebuilt = AgentRow { online: false, version, open: assigned, offers: Vec::new(), ..row };
            if known.as_ref() != Some(&rebuilt) {
                out.insert(keys::agent(id), Some(proto::codec::encode(&rebuilt)));
            }
        }
        Ok(ended)
    }
}

/// Every kind of mail must be recoverable from the rows, or it would be lost here. The build fails for a new kind until
/// it is added.
fn is_recoverable_from_rows(mail: &Mail) {
    match mail {
        // Open conversations without an agent are queued, and closed ones are removed from the desk.
        Mail::RequestAssignment { .. } | Mail::ConversationClosed { .. } => {}
        // All agents are offline after a restore, and report their state when they connect.
        Mail::AgentState { .. } => {}
        // A session that did not get this mail still waits.
        Mail::Assign { .. } => {}
        // The list of an agent's conversations is rebuilt from the sessions.
        Mail::Assigned { .. } | Mail::Unassigned { .. } => {}
        // The agent of a conversation is read from its session.
        Mail::Reassigned { .. } => {}
        // Offered conversations are queued again.
        Mail::Offered { .. } | Mail::OfferWithdrawn { .. } | Mail::ContinueMatching { .. } => {}
        // The session knows whether the conversation has an agent or waits.
        Mail::AssignmentRejected { .. } | Mail::Requeued { .. } | Mail::Transferred { .. } | Mail::Release { .. } => {}
        // The meta group sends this again to the leader of the agent's shard.
        Mail::AgentBarred { .. } => {}
        // All agents are absent after a restore. Those who do not connect in time are reported as absent again.
        Mail::OfflineTimeout { .. } => {}
        // The note stays in its session. Only the notification is lost, as it would be for the oldest mentions.
        Mail::Mentioned { .. } => {}
        // The old session links to the new one, but the new one does not learn of the merge. An open conversation
        // continues only with the visitor's next message.
        Mail::Merged { .. } | Mail::Encrypted { .. } => {}
        // Only a trigger's counters are affected: they miss the last few prompts before the backup.
        Mail::Prompted { .. } => {}
        // Only a suggestion for the knowledge base is lost.
        Mail::Review { .. } => {}
        // The session learns its team with the assignment.
        Mail::Routed { .. } => {}
        // Every session reports its identifiers again, and the directory answers with its block.
        Mail::Identifiers { .. } | Mail::Block { .. } | Mail::Thread { .. } => {}
        // The conversation stays in the queue that it was in.
        Mail::Rematch { .. } => {}
        // The session has the priority, and spam is closed.
        Mail::Reroute { .. } | Mail::Discarded { .. } => {}
        // The desk requests all loads again, and repeats its checks of absent owners.
        Mail::Load { .. } | Mail::ToAllOwned { .. } | Mail::ToOwned { .. } => {}
        // The linked thread is open itself, and names its original.
        Mail::Linked { .. } => {}
        // A merged thread reopens unless its target lists it, and the directory follows each thread's parent. Signing in
        // is recovered like `Merged`.
        Mail::Ticket { .. } | Mail::Continued { .. } => {}
        // The user's threads keep the earlier address.
        Mail::Readdress { .. } => {}
        // Every session reports again after a restore.
        Mail::Claims { .. } | Mail::Recheck { .. } | Mail::DropCopies { .. } => {}
        // The restore repeats it from its record.
        Mail::Unmerged { .. } => {}
        // Every thread reports its participants and its original again.
        Mail::Related { .. } => {}
        // Every session reports its unsubscription again.
        Mail::Unsubscribed { .. } => {}
        // The new cluster starts with empty logs.
        Mail::Erased { .. } => {}
        // These are delivered before the shards are reconciled.
        Mail::MergeErased { .. } | Mail::ScanMerges { .. } | Mail::CheckMerge { .. } | Mail::ReviewMerge { .. } => {}
    }
}

fn version_of(rows: &dyn Rows) -> Result<u16, ApplyError> {
    Ok(rows::read::<VersionRow>(rows, "version", keys::VERSION)?.map_or(VERSION_MIN, |row| row.version))
}

fn put_request(out: &mut BTreeMap<Vec<u8>, Option<Vec<u8>>>, site: SiteId, session: SessionId, request: RequestRow) {
    out.insert(keys::request(site, session), Some(proto::codec::encode(&request)));
}

/// A callback that receives the key and the value of a row.
type Visit<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<(), ApplyError>;

/// Visits all rows with a prefix until the first error.
fn each(rows: &dyn Rows, prefix: &[u8], visit: Visit<'_>) -> Result<(), ApplyError> {
    let mut failed = None;
    rows.scan(prefix, None, false, &mut |key, value| {
        failed = visit(key, value).err();
        failed.is_none()
    })?;
    failed.map_or(Ok(()), Err)
}

/// Parses the clock and the state hash from a shard's header row. Returns `None` for any other row.
/// # Errors
/// `ApplyError` if the header cannot be read.
pub fn read_header(key: &[u8], value: &[u8]) -> Result<Option<(u64, u64)>, ApplyError> {
    if key != keys::HEADER {
        return Ok(None);
    }
    let header: HeaderRow = rows::decode("header", value)?;
    Ok(Some((header.clock_ms, header.state_hash)))
}
