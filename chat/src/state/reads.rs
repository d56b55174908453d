//! Reads the state of a shard, without changing it.
//! Invariant: a read sees every applied command, whether its objects are in memory or in rows.

use crate::admission::DEVICE_QUEUED;
use crate::agent::{self, Agent};
use crate::apply::Shard;
use crate::desk::{Desk, Seat};
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::log::dedup::Device;
use crate::session::log::message::REFUSED_SEQ;
use crate::state::keys;
use crate::state::rows::{self, AgentRow, CursorRow, Rows, SentRow};
use proto::ids::{AgentId, BotId, SessionId, ShardId, SiteId, TeamId, VisitorId};
use proto::log::command::{Mail, Party, TokenHash};
use proto::model::action::Whose;
use proto::model::agent::Login;
use proto::model::channel::{
    ChannelLink, DEVICE, DEVICE_EMAIL, DEVICE_LEFT_OUT, DEVICE_WITHOUT_BOTS, Download, InboundState,
};
use proto::model::desk::{Channel, SeatRules, SeatState, SiteRules, TeamRules};
use proto::model::identity::SignedIdentity;
use proto::model::ownership::OwnershipRules;
use proto::peer::search::Standing;
use std::collections::BTreeMap;

/// The state of a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SessionView {
    pub site: SiteId,
    pub visitor: VisitorId,
    /// The last seq.
    pub head: u64,
    pub open: Option<OpenView>,
    pub standing: Standing,
    /// Set while a bot has the open conversation.
    pub bot: Option<BotView>,
    /// The labels of the open conversation, or of the last one, in ascending order.
    pub labels: Vec<String>,
    /// The owner, name and value of each attribute, in ascending order.
    pub attributes: Vec<(Whose, String, String)>,
    /// The visitor's last rating: the conversation number, and a score from 1 to 5.
    pub rating: Option<(u64, u8)>,
    /// The visitor is blocked until this time, in milliseconds since 1970.
    pub blocked_ms: Option<u64>,
    /// Events up to this seq are erased, but keep their seqs.
    pub erased: u64,
    /// True if the visitor's identity is verified.
    pub is_identified: bool,
    /// The name of the linked customer, if it is not the one in this session.
    pub customer_name: Option<String>,
    /// Set if the site has verified the visitor.
    pub identity: Option<SignedIdentity>,
    /// Whether the open or last conversation is end-to-end encrypted.
    pub is_encrypted: bool,
    /// Anonymous sessions of the same visitor that were merged into this one, oldest first.
    pub merged: Vec<SessionId>,
    /// The session into which this one was merged.
    pub merged_into: Option<SessionId>,
    /// Names and values that the visitor's page reported.
    pub facts: Vec<(String, String)>,
    /// The channel through which the visitor writes.
    pub channel: Channel,
    /// Set if the visitor writes through a messaging platform.
    pub link: Option<ChannelLink>,
    /// The triggers that have fired, sorted by name. Each comes with the time when it last fired, in milliseconds since
    /// 1970, and the number of that visit.
    pub prompts: Vec<(String, u64, u64)>,
    /// The agent, seq and expiry time (in milliseconds since 1970) of the last invitation, unless it was answered.
    pub invite: Option<(AgentId, u64, u64)>,
    /// The number of conversations so far, which is also the number of the last one.
    pub conversations: u64,
    /// The last agent who had a conversation here.
    pub last_agent: Option<AgentId>,
    /// The team of the open or last conversation. It was chosen by the desk, by a transfer or by the visitor.
    pub team: Option<TeamId>,
    pub visitor_cursor: CursorView,
    /// The cursor of the agents who have or had the conversation.
    pub agent_cursor: CursorView,
    /// The SHA-256 hashes of the visitor's tokens, oldest first. Compare them in constant time.
    pub tokens: Vec<TokenHash>,
}

/// The open conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpenView {
    pub number: u64,
    /// The first event that the agent's subscription includes.
    pub first_seq: u64,
    pub agent: Option<AgentId>,
    /// How many times it was transferred, requeued or snoozed.
    pub part: u64,
    /// The agent who snoozed it, and when the snooze ends, in milliseconds since 1970.
    pub snoozed: Option<(AgentId, u64)>,
}

/// The bot that has a conversation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BotView {
    pub bot: BotId,
    pub name: String,
    /// The visitor's messages after `answered_seq`, up to `asked_seq`, wait for an answer.
    pub asked_seq: u64,
    pub answered_seq: u64,
    /// The deadline for that answer, in milliseconds since 1970.
    pub due_ms: u64,
}

/// The seqs up to which a party has received and read a session.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CursorView {
    pub received: u64,
    pub read: u64,
}

/// The state of an agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentView {
    pub site: SiteId,
    pub name: String,
    /// True while the agent has a socket.
    pub online: bool,
    /// The state that the agent chose; never `Offline`.
    pub state: SeatState,
    /// Increases with every change to `open`, `offers` or `state`.
    pub version: u64,
    /// The session and number of each assigned conversation, in ascending order.
    pub open: Vec<(SessionId, u64)>,
    /// The session, number and expiry time (in milliseconds since 1970) of each offer, in ascending order.
    pub offers: Vec<(SessionId, u64, u64)>,
    /// The session and seq of each undismissed note that mentions the agent, oldest first.
    pub mentions: Vec<(SessionId, u64)>,
    /// The SHA-256 hashes of the agent's tokens, oldest first. Compare them in constant time.
    pub tokens: Vec<TokenHash>,
    /// Details of the logins. Logins from version 1 are missing until they are used.
    pub logins: Vec<Login>,
    /// True if the agent may not have conversations.
    pub is_access_revoked: bool,
    /// True if the agent is online, but the last socket closed a moment ago.
    pub is_unreachable: bool,
}

/// The agents and the queue of a site.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeskView {
    /// Sorted by agent.
    pub seats: Vec<SeatView>,
    /// In ascending order.
    pub teams: Vec<(TeamId, TeamRules)>,
    /// The number of queued conversations.
    pub queue_len: u64,
    /// How many of them were declined by all eligible agents. They will be offered again shortly.
    pub aside: u64,
    /// `None` while the site is open. Otherwise the time when it opens in milliseconds since 1970, or 0 if that is
    /// unknown.
    pub closed: Option<u64>,
    pub rules: SiteRules,
    pub ownership: OwnershipRules,
}

/// An agent at a site's desk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SeatView {
    pub agent: AgentId,
    pub state: SeatState,
    /// Conversations that are offered or assigned to the agent.
    pub open: u32,
    /// How many of them are only offered.
    pub offered: usize,
    /// How many of them are tickets that use no chat slot.
    pub tickets: u32,
    pub is_out_of_office: bool,
    pub rules: SeatRules,
}

impl From<CursorRow> for CursorView {
    fn from(row: CursorRow) -> CursorView {
        CursorView { received: row.received, read: row.read }
    }
}

impl Shard {
    /// A hash over every outcome so far. It is equal on all replicas with the same applied index.
    pub fn state_hash(&self) -> u64 {
        self.work.journal.hash
    }

    /// The log's clock, in milliseconds since 1970. It never moves backward.
    pub fn clock_ms(&self) -> u64 {
        self.work.clock_ms
    }

    pub(crate) fn with_session<R>(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        read: impl FnOnce(&Session) -> R,
    ) -> Result<Option<R>, ApplyError> {
        match self.sessions.peek(&id) {
            Some(session) => Ok((!session.is_deleted).then(|| read(session))),
            None => Ok(self.read_cache.sessions.get(rows, id)?.as_deref().map(read)),
        }
    }

    /// Returns the state of a session, or `None` if it does not exist.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub(crate) fn session(&self, rows: &dyn Rows, id: SessionId) -> Result<Option<SessionView>, ApplyError> {
        self.with_session(rows, id, |session| SessionView {
            site: session.site,
            visitor: session.visitor,
            head: session.log.head(),
            open: session.open.map(|open| OpenView {
                number: open.number,
                first_seq: open.first_seq,
                agent: open.agent,
                part: open.part,
                snoozed: open.snoozed.map(|snoozed| (snoozed.agent, snoozed.until_ms)),
            }),
            labels: session.labels.clone(),
            attributes: session
                .attributes
                .iter()
                .map(|row| (row.whose, row.shown_name(self.work.version), row.value.clone()))
                .chain(session.known_attributes().into_iter().filter_map(
                    |(name, value)| match session.attribute(name) {
                        Some(_) => None,
                        None => Some((Whose::Visitor, name.clone(), value.clone())),
                    },
                ))
                .collect(),
            rating: session.rating.map(|rating| (rating.conversation, rating.score)),
            blocked_ms: session.blocked_ms,
            erased: session.erased,
            is_identified: session.is_identified(),
            customer_name: session.customer_name().cloned(),
            identity: session.signed_identity(),
            is_encrypted: session.is_encrypted,
            merged: session.merged.clone(),
            merged_into: session.merged_into,
            facts: session.known_facts().into_iter().map(|(name, value)| (name.clone(), value.clone())).collect(),
            channel: session.about.channel,
            link: session.link.get().cloned(),
            prompts: session.outreach.prompts().map(|(trigger, ms, visit)| (trigger.to_owned(), ms, visit)).collect(),
            invite: session.outreach.invite(),
            conversations: session.conversations,
            last_agent: session.last_agent,
            standing: session.standing(),
            bot: session.bot.active().map(|row| BotView {
                bot: row.terms.bot,
                name: row.terms.name.clone(),
                asked_seq: row.asked_seq,
                answered_seq: row.answered_seq,
                due_ms: row.due_ms,
            }),
            team: session.team(),
            visitor_cursor: session.visitor_cursor.into(),
            agent_cursor: session.agent_cursor.into(),
            tokens: session.tokens.clone(),
        })
    }

    /// Whether only agents may see the event at `seq`. Of the archived events, only messages count as visible. The
    /// range's metadata identifies them, so this does not read the archive.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn is_internal_event(&self, rows: &dyn Rows, id: SessionId, seq: u64) -> Result<bool, ApplyError> {
        let is_internal = |session: &Session| {
            if seq <= session.log.archived.last() {
                return Ok(!session.log.archived.is_message(seq));
            }
            session.log.find(rows, id, seq).map(|event| event.is_some_and(|event| event.body.is_internal()))
        };
        self.with_session(rows, id, is_internal)?.unwrap_or(Ok(false))
    }

    /// A session's site, and whether it has an open conversation.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn is_open(&self, rows: &dyn Rows, id: SessionId) -> Result<Option<(SiteId, bool)>, ApplyError> {
        if let Some(session) = self.sessions.peek(&id) {
            return Ok((!session.is_deleted).then_some((session.site, session.open.is_some())));
        }
        let row = rows.get(&keys::session(id))?.map(|bytes| Session::decode_row(&bytes)).transpose()?;
        Ok(row.map(|row| (row.site, row.open.is_some())))
    }

    /// Returns the state of an agent, or `None` if they do not exist.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn agent(&self, rows: &dyn Rows, id: AgentId) -> Result<Option<AgentView>, ApplyError> {
        let row = match self.agents.peek(&id) {
            Some(agent) => Some(agent.clone()),
            None => agent::load(rows, id)?,
        };
        Ok(row.map(|Agent { row, access }| (row, access.unwrap_or_default())).map(|(row, access)| AgentView {
            logins: access.logins,
            is_access_revoked: access.is_access_revoked,
            is_unreachable: access.is_unreachable,
            site: row.site,
            name: row.name,
            online: row.online,
            state: row.state,
            version: row.version,
            open: row.open,
            offers: row.offers,
            mentions: row.mentions,
            tokens: row.tokens,
        }))
    }

    /// The agents of this shard that are online, in ascending order.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn online_agents(&self, rows: &dyn Rows) -> Result<Vec<AgentId>, ApplyError> {
        let mut online = BTreeMap::new();
        let mut failure = None;
        rows.scan(keys::AGENTS, None, false, &mut |key, value| {
            match rows::decode::<AgentRow>("agent", value) {
                Ok(row) => drop(online.insert(AgentId(keys::last_number(key).unwrap_or(0)), row.online)),
                Err(error) => failure = Some(error),
            }
            failure.is_none()
        })?;
        if let Some(error) = failure {
            return Err(error);
        }
        // An agent in memory is newer than the row.
        online.extend(self.agents.range(AgentId(0)).map(|(id, agent)| (*id, agent.online)));
        Ok(online.into_iter().filter(|(_, online)| *online).map(|(id, _)| id).collect())
    }

    /// The agents, queue and rules of a site. An unknown site has an empty desk.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn desk(&self, rows: &dyn Rows, site: SiteId) -> Result<DeskView, ApplyError> {
        self.desk_with_seat(rows, site, None)
    }

    /// Like [`Shard::desk`]. With `only`, it copies no other agent's seat.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn desk_with_seat(&self, rows: &dyn Rows, site: SiteId, only: Option<AgentId>) -> Result<DeskView, ApplyError> {
        let seat = |(agent, seat): (&AgentId, &Seat)| SeatView {
            agent: *agent,
            state: seat.state,
            open: seat.open,
            offered: seat.offers.len(),
            tickets: seat.owned(),
            is_out_of_office: seat.attendance.is_out_of_office,
            rules: seat.rules.clone(),
        };
        let view = |desk: &Desk| DeskView {
            seats: match only {
                Some(agent) => desk.seats.get_key_value(&agent).into_iter().map(seat).collect(),
                None => desk.seats.iter().map(seat).collect(),
            },
            teams: desk.teams.iter().map(|(team, rules)| (*team, rules.clone())).collect(),
            queue_len: desk.queued + desk.aside,
            aside: desk.aside,
            closed: desk.closed,
            rules: desk.rules.clone(),
            ownership: desk.ownership,
        };
        self.read_desk(rows, site, |desk| Ok(view(desk)))
    }

    /// Returns the seq and time of a send that was already applied. If `n` is 0, `cid` identifies it.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn find_sent(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        from: Party,
        device: &str,
        n: u64,
        cid: &str,
    ) -> Result<Option<(u64, u64)>, ApplyError> {
        let found = self.find_reply(rows, id, (from, device), n, cid)?.filter(|sent| sent.seq != REFUSED_SEQ);
        Ok(found.map(|sent| (sent.seq, sent.ts_ms)))
    }

    /// Looks up a message that a platform or a mail server delivers. It never reads the archive.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn inbound_state(&self, rows: &dyn Rows, id: SessionId, cid: &str) -> Result<InboundState, ApplyError> {
        let visitor = [DEVICE, DEVICE_WITHOUT_BOTS, DEVICE_EMAIL].map(|device| (Party::Visitor, device));
        let mut earlier = None;
        for (from, device) in visitor.into_iter().chain([(Party::System, DEVICE)]) {
            if let Some((seq, _)) = self.find_sent(rows, id, from, device, 0, cid)? {
                earlier = Some((device.to_owned(), seq));
                break;
            }
        }
        let was_left_out = self.find_reply(rows, id, (Party::Visitor, DEVICE_LEFT_OUT), 0, cid)?.is_some();
        let find_queued = |cid: &str| self.find_reply(rows, id, (Party::Visitor, DEVICE_QUEUED), 0, cid);
        let has_open_threads = self.work.has(proto::version::Feature::OpenThreads);
        let was_queued = find_queued(cid)?.is_some() || find_queued(&Download::held_cid(cid))?.is_some();
        let state = self.with_session(rows, id, |session| {
            // Only erasure removes a link.
            let is_linked = session.link.get().is_some();
            // A file or held message that has left the queue without being stored was erased, or is listed as left out.
            let is_wanted = |file: &Download| file.cid == cid || file.cid == Download::held_cid(cid);
            let is_queued = session.link.get().is_some_and(|link| link.downloads.iter().any(is_wanted));
            let is_gone = was_left_out && !is_linked || was_queued && !is_queued;
            InboundState {
                is_erased: earlier.as_ref().map_or(is_gone, |(_, seq)| *seq <= session.erased),
                earlier,
                is_linked,
                has_open_threads,
                email: session.email_state().map(Box::new),
                is_identified: session.is_identified(),
                blocked_until_ms: session.blocked_ms,
                head: session.log.head(),
                // The expiry of events keeps the channel.
                is_thread_erased: session.erased > 0 && !is_linked && session.about.channel != Channel::EMAIL,
                inbound_ms: session.link.get().map_or(0, |link| link.inbound_ms),
                template: session.link.ticket().and_then(|ticket| ticket.template),
                unarchived: session.log.head().saturating_sub(session.log.archived.last()),
                held: session.link.get().map_or(0, |link| link.downloads.iter().filter(|file| file.is_held()).count()),
            }
        })?;
        Ok(state.unwrap_or(InboundState { has_open_threads, ..InboundState::default() }))
    }

    fn find_reply(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        (from, device): (Party, &str),
        n: u64,
        cid: &str,
    ) -> Result<Option<SentRow>, ApplyError> {
        let found = self.with_session(rows, id, |session| match session.devices.find(from, device) {
            Ok(at) => session.devices.get(at).sent(rows, id, n, cid),
            Err(_) if session.devices.is_complete() => Ok(None),
            Err(_) => match Device::load(rows, id, from, device)? {
                Some(device) => device.sent(rows, id, n, cid),
                None => Ok(None),
            },
        })?;
        Ok(found.transpose()?.flatten())
    }

    /// Up to `limit` unacknowledged mails for shard `to` with a seq above `after`, in order.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn outbox(
        &self,
        rows: &dyn Rows,
        to: ShardId,
        after: u64,
        limit: usize,
    ) -> Result<Vec<(u64, Mail)>, ApplyError> {
        self.work.outbox.read(rows, to, after, limit)
    }

    /// Returns every shard with pending mail, with its lowest unacknowledged seq and its highest seq.
    pub fn outbox_targets(&self) -> Vec<(ShardId, u64, u64)> {
        self.work.outbox.targets()
    }

    /// The seq of the last applied mail from shard `from`.
    pub fn last_applied_mail_seq(&self, from: ShardId) -> u64 {
        self.inbox.get(&from).copied().unwrap_or(0)
    }
}
