//! Repairs a restored cluster whose shards were backed up at different moments: updates desks and agents from the sessions.
//! Invariant: a session alone knows its open conversation and who has it. Everything else is derived from that.
//!
//! Backups of two shards from different moments break the mail between them. A newer sender may have forgotten mails that its older receiver never
//! got. A newer receiver has seen seqs that its older sender will use again for other mails. So all outboxes are emptied, and the rows replace what
//! each kind of mail would have reported.

use crate::agent;
use crate::attachments::OF_ATTACHMENTS;
use crate::desk::Desk;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::bot::BotState;
use crate::session::channel::PARKED_MS;
use crate::session::event_log::Log;
use crate::state::keys;
use crate::state::rows::{
    self, AgentRow, Changes, DueRow, EmailKeyRow, HeaderRow, NeedRow, PlaceRow, QueuedRow, Rows, VersionRow, WantRow,
};
use proto::ids::{AgentId, SessionId, ShardId, SiteId};
use proto::log::command::{Mail, Target};
use proto::model::desk::{About, Ask};
use proto::version::VERSION_FIRST;
use std::collections::{BTreeMap, BTreeSet};

/// What was read from all shards. The memory grows with open conversations and agents, not with messages.
pub struct Reconciliation {
    shards: u32,
    /// Open conversations by site.
    talks: BTreeMap<SiteId, Vec<OpenConversation>>,
    desks: BTreeSet<SiteId>,
    /// The highest id of an agent at any desk.
    seat_max: u64,
    /// What the desks knew of conversations: the ticket, the time of arrival in milliseconds since 1970, and the need.
    wants: BTreeMap<(SiteId, SessionId, u64), (u64, u64, NeedRow)>,
    agents: BTreeSet<AgentId>,
    sessions: u64,
    /// Snoozed conversations.
    snoozed: Vec<Snoozed>,
    /// Conversations that bots have. They are handed off, because a backup holds no keys of LLMs.
    with_bots: Vec<SessionId>,
    /// All agents must log in again.
    ends_logins: bool,
}

/// A snoozed conversation, which comes back later.
struct Snoozed {
    site: SiteId,
    session: SessionId,
    agent: AgentId,
    /// Milliseconds since 1970.
    until_ms: u64,
    wake: DueRow,
}

/// An open conversation, as its session knows it.
struct OpenConversation {
    session: SessionId,
    number: u64,
    agent: Option<AgentId>,
    /// When it was opened, in milliseconds since 1970; only set if it waits.
    since_ms: u64,
    part: u64,
    about: About,
}

/// The result, for the operator.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Reconciled {
    pub sessions: u64,
    /// Open conversations that have an agent, and those that wait.
    pub assigned: u64,
    pub waiting: u64,
    /// Mails between shards that were discarded, because the rows say the same.
    pub mails: u64,
    /// Agents whose logins were ended.
    pub logins: u64,
}

/// The highest ids in use, so that none is used again.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct IdsSeen {
    pub agent: u64,
    pub site: u32,
}

impl Reconciliation {
    pub fn new(shards: u32) -> Reconciliation {
        Reconciliation {
            shards,
            talks: BTreeMap::new(),
            desks: BTreeSet::new(),
            seat_max: 0,
            wants: BTreeMap::new(),
            agents: BTreeSet::new(),
            sessions: 0,
            snoozed: Vec::new(),
            with_bots: Vec::new(),
            ends_logins: false,
        }
    }

    /// Ends the logins of all agents, and the links and reply addresses in e-mails to visitors, because some may have been revoked after the backup.
    pub fn end_logins(&mut self) {
        self.ends_logins = true;
    }

    /// Reads one shard. Read all shards before the first call of [`Reconciliation::changes`].
    /// # Errors
    /// `ApplyError` when a row cannot be read.
    pub fn read(&mut self, rows: &dyn Rows) -> Result<(), ApplyError> {
        let mut waiting = Vec::new();
        each(rows, keys::SESSIONS, &mut |key, value| {
            let row = Session::facts(value)?;
            self.sessions += 1;
            let Some(open) = row.open else { return Ok(()) };
            let session = keys::last_session(key).ok_or_else(|| rows::corrupt("session", "its key is too short"))?;
            if let Some(snoozed) = open.snoozed {
                let wake = DueRow::Wake { conversation: open.number, part: open.part };
                let (site, agent, until_ms) = (row.site, snoozed.agent, snoozed.until_ms);
                self.snoozed.push(Snoozed { site, session, agent, until_ms, wake });
                return Ok(());
            }
            let talk = OpenConversation {
                session,
                number: open.number,
                agent: open.agent,
                since_ms: 0,
                part: open.part,
                about: row.about,
            };
            match talk.agent {
                None => waiting.push((row.site, open.first_seq, talk)),
                Some(_) => self.talks.entry(row.site).or_default().push(talk),
            }
            Ok(())
        })?;
        for (site, first_seq, talk) in waiting {
            if BotState::load(rows, talk.session)?.active().is_some() {
                self.with_bots.push(talk.session);
                continue;
            }
            let since_ms = Log::time_of(rows, talk.session, first_seq)?;
            self.talks.entry(site).or_default().push(OpenConversation { since_ms, ..talk });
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
        each(rows, keys::WANTS, &mut |key, value| {
            let WantRow { conversation, need, ticket, since_ms, .. } = rows::decode("want", value)?;
            let session = keys::last_session(key).ok_or_else(|| rows::corrupt("want", "its key is too short"))?;
            self.wants.insert((keys::site_of(key), session, conversation), (ticket, since_ms, need));
            Ok(())
        })
    }

    /// The highest ids in any row.
    pub fn ids(&self) -> IdsSeen {
        let of_talks = self.talks.values().flatten().filter_map(|talk| talk.agent);
        let of_snoozed = self.snoozed.iter().map(|one| one.agent);
        let agents = self.agents.iter().copied().chain(of_talks).chain(of_snoozed);
        let agent = agents.map(|id| id.0).chain([self.seat_max]).max();
        let of_snoozed = self.snoozed.iter().map(|one| &one.site);
        let site = self.talks.keys().chain(&self.desks).chain(of_snoozed).map(|id| id.0).max();
        IdsSeen { agent: agent.unwrap_or(0), site: site.unwrap_or(0) }
    }

    /// The agents who have a row or a conversation.
    pub fn agents(&self) -> impl Iterator<Item = AgentId> {
        let of_talks = self.talks.values().flatten().filter_map(|talk| talk.agent);
        self.agents.iter().copied().chain(of_talks).collect::<BTreeSet<AgentId>>().into_iter()
    }

    /// The changes to the rows of `shard`. Write all of them, in order, before the shard is opened. `name` returns the name of an agent's account: an
    /// agent may have a conversation, but no row in an older backup.
    /// # Errors
    /// `ApplyError` when a row cannot be read.
    pub fn changes(
        &self,
        shard: ShardId,
        rows: &dyn Rows,
        name: &dyn Fn(AgentId) -> Option<String>,
    ) -> Result<(Changes, Reconciled), ApplyError> {
        let mut out = BTreeMap::new();
        let mut told = Reconciled::default();
        // The time of agents that was running at the backup is not counted.
        for kind in [keys::QUEUES, keys::WANTS, keys::DUES, keys::OUTBOX, keys::AGENT_TIMES] {
            each(rows, kind, &mut |key, value| {
                // Timers of uploads and channels stay, because nothing else knows them.
                let stays = |(due_ms, site, _)| site == OF_ATTACHMENTS || due_ms == PARKED_MS;
                if kind == keys::DUES && keys::read_due(key).is_some_and(stays) {
                    return Ok(());
                }
                if kind == keys::OUTBOX {
                    told.mails += 1;
                    is_recoverable_from_rows(&rows::decode("mail", value)?);
                }
                out.insert(key.to_vec(), None);
                Ok(())
            })?;
        }
        let sites: BTreeSet<SiteId> = self.talks.keys().chain(&self.desks).copied().collect();
        for site in sites.into_iter().filter(|site| Target::Desk(*site).shard(self.shards) == shard) {
            self.settle_desk(site, rows, &mut out, &mut told)?;
        }
        told.logins = self.settle_agents(shard, rows, name, &mut out)?;
        if self.ends_logins {
            each(rows, keys::EMAIL_PREFERENCES, &mut |key, value| {
                out.insert(key.to_vec(), Some(EmailKeyRow::decode(value)?.revoked().encode()));
                Ok(())
            })?;
        }
        let here = |session| Target::Session(session).shard(self.shards) == shard;
        for one in self.snoozed.iter().filter(|one| here(one.session)) {
            let key = keys::due(one.until_ms, crate::session::snooze::NO_SITE, one.session);
            out.insert(key, Some(proto::codec::encode(&one.wake)));
        }
        for session in self.with_bots.iter().filter(|session| here(**session)) {
            let key = keys::due(0, crate::session::snooze::NO_SITE, *session);
            out.insert(key, Some(proto::codec::encode(&DueRow::BotRestored)));
            told.waiting += 1;
        }
        if let Some(header) = rows::read::<HeaderRow>(rows, "header", keys::HEADER)? {
            // The seqs of mails begin again at 1 on both sides.
            let header = HeaderRow { outbox: Vec::new(), inbox: Vec::new(), ..header };
            out.insert(keys::HEADER.to_vec(), Some(proto::codec::encode(&header)));
        }
        told.sessions = self.sessions;
        Ok((out.into_iter().collect(), told))
    }

    /// Rebuilds a site's desk. Conversations that the desk knew keep their order in the queue. Others come after them, by age.
    fn settle_desk(
        &self,
        site: SiteId,
        rows: &dyn Rows,
        out: &mut BTreeMap<Vec<u8>, Option<Vec<u8>>>,
        told: &mut Reconciled,
    ) -> Result<(), ApplyError> {
        let mut desk = Desk::load(rows, site)?;
        desk.clear();
        let version =
            rows::read::<VersionRow>(rows, "version", keys::VERSION)?.map_or(VERSION_FIRST, |row| row.version);
        let mut line = Vec::new();
        for talk in self.talks.get(&site).into_iter().flatten() {
            let known = self.wants.get(&(site, talk.session, talk.number)).cloned();
            // The desk's backup may be older than the mail by which the session asked for an agent.
            let ask = || Ask::of(&talk.about, None);
            let (ticket, since_ms, need) =
                known.unwrap_or_else(|| (u64::MAX, talk.since_ms, desk.need(&ask(), talk.session, version)));
            let Some(agent) = talk.agent else {
                line.push((ticket, since_ms, talk.session, (talk.number, talk.part), need));
                continue;
            };
            desk.restore_assignment(agent, &need);
            let place = PlaceRow::Assigned { agent, offer: 0, turn: 0 };
            let (conversation, part, ticket) = (talk.number, talk.part, desk.allocate_ticket());
            put_want(out, site, talk.session, WantRow { conversation, need, ticket, since_ms, part, place });
            told.assigned += 1;
        }
        line.sort_unstable();
        told.waiting += line.len() as u64;
        for (_, since_ms, session, (conversation, part), need) in line {
            let (lane, need, ticket) = desk.append_to_queue(need);
            let queued = QueuedRow { session, conversation, since_ms, part };
            out.insert(keys::queued(site, lane, ticket), Some(proto::codec::encode(&queued)));
            put_want(
                out,
                site,
                session,
                WantRow { conversation, need, ticket, since_ms, part, place: PlaceRow::Queued { lane } },
            );
        }
        let now_ms = rows::read::<HeaderRow>(rows, "header", keys::HEADER)?.map_or(0, |header| header.clock_ms);
        for (due_ms, agent, due) in desk.mark_all_offline(now_ms) {
            out.insert(keys::due(due_ms, site, SessionId(agent.0.into())), Some(proto::codec::encode(&due)));
        }
        let mut changes = Changes::new();
        desk.save(site, &mut changes);
        out.extend(changes);
        Ok(())
    }

    /// Updates the agents of a shard from the sessions, and sets them offline. Returns how many logins were ended.
    fn settle_agents(
        &self,
        shard: ShardId,
        rows: &dyn Rows,
        name: &dyn Fn(AgentId) -> Option<String>,
        out: &mut BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    ) -> Result<u64, ApplyError> {
        let mut ended = 0;
        let mut open: BTreeMap<AgentId, (SiteId, Vec<(SessionId, u64)>)> = BTreeMap::new();
        for (site, talk) in self.talks.iter().flat_map(|(site, talks)| talks.iter().map(move |talk| (*site, talk))) {
            if let Some(agent) = talk.agent.filter(|agent| Target::Agent(*agent).shard(self.shards) == shard) {
                open.entry(agent).or_insert((site, Vec::new())).1.push((talk.session, talk.number));
            }
        }
        let here = self.agents.iter().filter(|agent| Target::Agent(**agent).shard(self.shards) == shard);
        let all: BTreeSet<AgentId> = here.chain(open.keys()).copied().collect();
        for id in all {
            let (site, mut theirs) = open.remove(&id).unwrap_or_default();
            theirs.sort_unstable();
            let known = agent::load(rows, id)?.map(|agent| agent.row);
            let mut row = known.clone().unwrap_or_else(|| agent::new(site, name(id).unwrap_or_else(|| id.to_string())));
            if self.ends_logins && !row.tokens.is_empty() {
                ended += 1;
                row.tokens = Vec::new();
            }
            let version = row.version + u64::from(row.open != theirs || !row.offers.is_empty());
            let settled = AgentRow { online: false, version, open: theirs, offers: Vec::new(), ..row };
            if known.as_ref() != Some(&settled) {
                out.insert(keys::agent(id), Some(proto::codec::encode(&settled)));
            }
        }
        Ok(ended)
    }
}

/// Every kind of mail must be recoverable from the rows, or it would be lost here. The build fails for a new kind until it is added.
fn is_recoverable_from_rows(mail: &Mail) {
    match mail {
        // Open conversations without an agent are queued, and closed ones are removed from the desk.
        Mail::Want { .. } | Mail::Done { .. } => {}
        // All agents are offline after a restore, and report their state when they connect.
        Mail::AgentState { .. } => {}
        // A session that did not get this mail still waits.
        Mail::Assign { .. } => {}
        // The list of an agent's conversations is rebuilt from the sessions.
        Mail::Assigned { .. } | Mail::Unassigned { .. } => {}
        // The agent of a conversation is read from its session.
        Mail::Reassigned { .. } => {}
        // Conversations that were offered wait again.
        Mail::Offered { .. } | Mail::Withdrawn { .. } | Mail::Onward { .. } => {}
        // The session knows whether the conversation has an agent or waits.
        Mail::Returned { .. } | Mail::Requeued { .. } | Mail::Handed { .. } | Mail::Release { .. } => {}
        // The meta group sends this again to the leader of the agent's shard.
        Mail::Barred { .. } => {}
        // All agents are absent after a restore. Those who do not connect in time are reported as absent again.
        Mail::Absent { .. } => {}
        // The note stays in its session. Only the notification is lost, as it would be for the oldest mentions.
        Mail::Mentioned { .. } => {}
        // The merged session names the other one, which does not learn of the merge. An open conversation only continues with the visitor's next
        // message.
        Mail::Merged { .. } | Mail::Encrypted { .. } => {}
        // Only a counter loses a few of the last events before the backup.
        Mail::Prompted { .. } => {}
        // Only a suggestion for the knowledge base is lost.
        Mail::Review { .. } => {}
        // The session learns its team with the assignment.
        Mail::Routed { .. } => {}
    }
}

fn put_want(out: &mut BTreeMap<Vec<u8>, Option<Vec<u8>>>, site: SiteId, session: SessionId, want: WantRow) {
    out.insert(keys::want(site, session), Some(proto::codec::encode(&want)));
}

/// Gets the key and the value of a row.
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

/// The clock and the state hash of a shard, from its header row; `None`: the row is no header.
/// # Errors
/// `ApplyError` if the header cannot be read.
pub fn read_header(key: &[u8], value: &[u8]) -> Result<Option<(u64, u64)>, ApplyError> {
    if key != keys::HEADER {
        return Ok(None);
    }
    let header: HeaderRow = rows::decode("header", value)?;
    Ok(Some((header.clock_ms, header.state_hash)))
}
