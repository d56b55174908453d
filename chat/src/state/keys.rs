//! The keys of the state rows.
//! Invariant: IDs are big-endian, so that scans return rows in the right order. No key is a prefix of another key in
//! the same scan.

use crate::attachments::archived::LocalFileKey;
use crate::attachments::{AttachmentKey, ChunkKey};
use crate::delivery::email::EmailKey;
use crate::desk::numbers::NumberKey;
use crate::reports::drilldown::DrilldownKey;
use crate::reports::rollup::RollupKey;
use crate::session::tickets::past_conversations::PastPosition;
use crate::state::kinds::Kind;
use proto::ids::{AgentId, AttachmentId, BotId, SessionId, ShardId, SiteId, TeamId, WebhookId};
use proto::log::command::Party;
use proto::model::resources::ItemKind;
use proto::peer::report::ReportKind;
use std::cmp::Reverse;

pub(crate) const HEADER: &[u8] = &[Kind::Header as u8];

/// The active version: `VersionRow`; absent at version 1.
pub(crate) const VERSION: &[u8] = &[Kind::Version as u8];

fn key(kind: Kind, parts: &[&[u8]]) -> Vec<u8> {
    let mut out = Vec::with_capacity(1 + parts.iter().map(|part| part.len()).sum::<usize>());
    out.push(kind as u8);
    parts.iter().for_each(|part| out.extend_from_slice(part));
    out
}

/// One byte for the kind, then the agent's id.
fn party_bytes(party: Party) -> ([u8; 9], usize) {
    let mut bytes = [0; 9];
    match party {
        Party::Visitor => (bytes, 1),
        Party::Agent(AgentId(id)) => {
            bytes[0] = 1;
            bytes[1..].copy_from_slice(&id.to_be_bytes());
            (bytes, 9)
        }
        Party::System => {
            bytes[0] = 2;
            (bytes, 1)
        }
        Party::Bot(BotId(id)) => {
            bytes[0] = 3;
            bytes[1..].copy_from_slice(&id.to_be_bytes());
            (bytes, 9)
        }
    }
}

/// Entries `256 * block + 1 ..= 256 * block + 256` of the feed: `FeedBlockRow`.
pub(crate) fn feed(block: u64) -> Vec<u8> {
    key(Kind::Feed, &[&block.to_be_bytes()])
}

/// How far the shard has delivered its events to a webhook: `WebhookRow`.
pub(crate) fn webhook(webhook: WebhookId) -> Vec<u8> {
    key(Kind::Webhook, &[&webhook.0.to_be_bytes()])
}

/// The prefix of all webhooks' rows.
pub(crate) const WEBHOOKS: &[u8] = &[Kind::Webhook as u8];

/// A resource of a site: `ItemRow`. For a personal kind, the upper half of `name` is the agent's ID.
pub(crate) fn item((site, kind, name): (SiteId, ItemKind, u128)) -> Vec<u8> {
    key(Kind::Item, &[&site.0.to_be_bytes(), &[kind as u8], &name.to_be_bytes()])
}

/// The prefix of all resources of one kind.
pub(crate) fn items(site: SiteId, kind: ItemKind) -> Vec<u8> {
    key(Kind::Item, &[&site.0.to_be_bytes(), &[kind as u8]])
}

/// The prefix of one agent's resources of a personal kind.
pub(crate) fn personal_items(site: SiteId, kind: ItemKind, agent: AgentId) -> Vec<u8> {
    key(Kind::Item, &[&site.0.to_be_bytes(), &[kind as u8], &agent.0.to_be_bytes()])
}

/// The number and size of a site's resources of one kind: `ResourceUsageRow`.
pub(crate) fn resource_usage(site: SiteId, kind: ItemKind) -> Vec<u8> {
    key(Kind::ResourceUsage, &[&site.0.to_be_bytes(), &[kind as u8]])
}

/// The head of a site's audit chain: `AuditChainRow`.
pub(crate) fn chain(site: SiteId) -> Vec<u8> {
    key(Kind::AuditChain, &[&site.0.to_be_bytes()])
}

/// An entry of a site's audit chain: `AuditRow`.
pub(crate) fn audit(site: SiteId, seq: u64) -> Vec<u8> {
    key(Kind::Audit, &[&site.0.to_be_bytes(), &seq.to_be_bytes()])
}

/// A visitor's experiments: `ExperimentsRow`.
pub(crate) fn experiments(session: SessionId) -> Vec<u8> {
    key(Kind::Experiments, &[&session.0.to_be_bytes()])
}

/// When a session was last used: `LastUseRow`. Absent unless the session has data that can expire.
pub(crate) fn last_use(session: SessionId) -> Vec<u8> {
    key(Kind::LastUse, &[&session.0.to_be_bytes()])
}

/// A contact that is at the end of the customer list: `ListedLastRow`.
pub(crate) fn listed_last(session: SessionId) -> Vec<u8> {
    key(Kind::ListedLast, &[&session.0.to_be_bytes()])
}

/// The sources of the details that merges copied into a session: `InheritedRow`.
pub(crate) fn inherited(session: SessionId) -> Vec<u8> {
    key(Kind::Inherited, &[&session.0.to_be_bytes()])
}

/// The origins of a session's identifiers and facts: `ClaimsRow`.
pub(crate) fn claims(session: SessionId) -> Vec<u8> {
    key(Kind::Claims, &[&session.0.to_be_bytes()])
}

/// A visitor's verified identity: `IdentityRow`.
pub(crate) fn identity(session: SessionId) -> Vec<u8> {
    key(Kind::Identity, &[&session.0.to_be_bytes()])
}

/// An attachment: `AttachmentRow`.
pub(crate) fn attachment((session, id): AttachmentKey) -> Vec<u8> {
    key(Kind::Attachment, &[&session.0.to_be_bytes(), &id.0.to_be_bytes()])
}

/// The prefix of a session's attachments.
pub(crate) fn attachments(session: SessionId) -> Vec<u8> {
    key(Kind::Attachment, &[&session.0.to_be_bytes()])
}

/// A chunk of an attachment's file: `ChunkRow`.
pub(crate) fn attachment_chunk((session, id, variant, number): ChunkKey) -> Vec<u8> {
    key(Kind::Chunk, &[&session.0.to_be_bytes(), &id.0.to_be_bytes(), &[variant as u8], &number.to_be_bytes()])
}

/// A session's daily upload totals: `DailyUsageRow`.
pub(crate) fn attachment_day(session: SessionId) -> Vec<u8> {
    key(Kind::AttachmentDay, &[&session.0.to_be_bytes()])
}

/// How many attachments of a site the shard holds: `UsageRow`.
pub(crate) fn attachment_usage(site: SiteId) -> Vec<u8> {
    key(Kind::AttachmentUsage, &[&site.0.to_be_bytes()])
}

/// The prefix of all sites' usage rows.
pub(crate) const ATTACHMENT_USAGES: &[u8] = &[Kind::AttachmentUsage as u8];

/// A sent file of a site that is not in the archive yet, by time: `StoredFileRow`.
pub(crate) fn local_file((site, sent_ms, session, id): LocalFileKey) -> Vec<u8> {
    key(
        Kind::LocalFile,
        &[&site.0.to_be_bytes(), &sent_ms.to_be_bytes(), &session.0.to_be_bytes(), &id.0.to_be_bytes()],
    )
}

/// The prefix of a site's `local_file` keys.
pub(crate) fn local_files(site: SiteId) -> Vec<u8> {
    key(Kind::LocalFile, &[&site.0.to_be_bytes()])
}

/// Parses the time, session and attachment from a `local_file` key.
pub(crate) fn read_local_file(key: &[u8]) -> Option<(u64, AttachmentKey)> {
    let (sent_ms, rest) = key.get(5..)?.split_first_chunk::<8>()?;
    let (session, id) = rest.split_first_chunk::<16>()?;
    let id = AttachmentId(u128::from_be_bytes(id.try_into().ok()?));
    Some((u64::from_be_bytes(*sent_ms), (SessionId(u128::from_be_bytes(*session)), id)))
}

/// The statistics of one hour: `RollupRow`.
pub(crate) fn rollup(RollupKey { site, kind, hour, id }: RollupKey) -> Vec<u8> {
    key(Kind::Rollup, &[&site.0.to_be_bytes(), &[kind as u8], &hour.to_be_bytes(), &id.to_be_bytes()])
}

/// The prefix of a site's statistics of one kind.
pub(crate) fn rollups(site: SiteId, kind: ReportKind) -> Vec<u8> {
    key(Kind::Rollup, &[&site.0.to_be_bytes(), &[kind as u8]])
}

/// Parses the hour and ID from the end of a rollup key.
pub(crate) fn last_hour(key: &[u8]) -> Option<(u32, u128)> {
    let (rest, id) = key.split_last_chunk::<16>()?;
    Some((u32::from_be_bytes(*rest.last_chunk::<4>()?), u128::from_be_bytes(*id)))
}

/// What a session added to the rollups at one time, newest first: `DrilldownRow`.
pub(crate) fn drilldown((site, Reverse(at_ms), session): DrilldownKey) -> Vec<u8> {
    key(Kind::Drilldown, &[&site.0.to_be_bytes(), &(!at_ms).to_be_bytes(), &session.0.to_be_bytes()])
}

/// The prefix of a site's `drilldown` keys.
pub(crate) fn drilldowns(site: SiteId) -> Vec<u8> {
    key(Kind::Drilldown, &[&site.0.to_be_bytes()])
}

pub(crate) fn read_drilldown(key: &[u8]) -> Option<DrilldownKey> {
    Some((site_of(key), Reverse(!u64::from_be_bytes(*key.get(5..)?.first_chunk()?)), last_session(key)?))
}

/// A conversation that has left the inbox index: `PastConversationRow`.
pub(crate) fn past_conversation(session: SessionId, conversation: u64) -> Vec<u8> {
    key(Kind::PastConversation, &[&[0], &session.0.to_be_bytes(), &conversation.to_be_bytes()])
}

/// The prefix of a session's `past_conversation` keys.
pub(crate) fn past_conversations(session: SessionId) -> Vec<u8> {
    key(Kind::PastConversation, &[&[0], &session.0.to_be_bytes()])
}

/// The same row in its site's list, newest first.
pub(crate) fn past_by_time(site: SiteId, (Reverse(at_ms), session, conversation): PastPosition) -> Vec<u8> {
    let mut key = past_of_site(site);
    key.extend((!at_ms).to_be_bytes());
    key.extend(session.0.to_be_bytes());
    key.extend(conversation.to_be_bytes());
    key
}

/// The prefix of a site's `past_by_time` keys.
pub(crate) fn past_of_site(site: SiteId) -> Vec<u8> {
    key(Kind::PastConversation, &[&[1], &site.0.to_be_bytes()])
}

/// An agent's current state, for the report of their time: `AgentTimeRow`.
pub(crate) fn agent_time(agent: AgentId) -> Vec<u8> {
    key(Kind::AgentTime, &[&agent.0.to_be_bytes()])
}

/// The prefix of all `agent_time` keys.
pub(crate) const AGENT_TIMES: &[u8] = &[Kind::AgentTime as u8];

/// Counters of a session's last conversation, for reports: `StatsRow`, `TenureStatsRow` or `ReopenedStatsRow`.
pub(crate) fn stats(session: SessionId) -> Vec<u8> {
    key(Kind::Stats, &[&session.0.to_be_bytes()])
}

/// The record of a visitor who left while waiting: `DepartureRow`.
pub(crate) fn departure(session: SessionId) -> Vec<u8> {
    key(Kind::Departure, &[&session.0.to_be_bytes()])
}

/// A site's SLA: `SlaRow`.
pub(crate) fn sla(site: SiteId) -> Vec<u8> {
    key(Kind::Sla, &[&site.0.to_be_bytes()])
}

/// The prefix of all sites' SLAs.
pub(crate) const SLAS: &[u8] = &[Kind::Sla as u8];

/// The prefix of the inbox lists of all sites.
pub(crate) const INBOXES: &[u8] = &[Kind::Inbox as u8];

/// The bot of a session's open conversation: `BotRow`.
pub(crate) fn bot(session: SessionId) -> Vec<u8> {
    key(Kind::Bot, &[&session.0.to_be_bytes()])
}

/// A session's link to a messaging platform: `ChannelRow`, `ThreadRow`, `TicketRow` or `OpenThreadRow`.
pub(crate) fn channel(session: SessionId) -> Vec<u8> {
    key(Kind::Channel, &[&session.0.to_be_bytes()])
}

/// Prompts and invitations to a session's visitor: `OutreachRow`.
pub(crate) fn outreach(session: SessionId) -> Vec<u8> {
    key(Kind::Outreach, &[&session.0.to_be_bytes()])
}

/// The ranges of a session that are in the archive: `ArchivedRow`.
pub(crate) fn archived(session: SessionId) -> Vec<u8> {
    key(Kind::Archived, &[&session.0.to_be_bytes()])
}

/// The prefix of all `archived` keys.
pub(crate) const ARCHIVED: &[u8] = &[Kind::Archived as u8];

/// An archive object that may exist but is not referenced: `ObjectRow`.
pub(crate) fn object((session, name): (SessionId, u128)) -> Vec<u8> {
    key(Kind::Object, &[&session.0.to_be_bytes(), &name.to_be_bytes()])
}

/// The prefix of all `object` keys.
pub(crate) const OBJECTS: &[u8] = &[Kind::Object as u8];

/// Parses the session and the name hash from an `object` key.
pub(crate) fn read_object(key: &[u8]) -> Option<(SessionId, u128)> {
    let (session, name) = key.get(1..)?.split_first_chunk::<16>()?;
    Some((SessionId(u128::from_be_bytes(*session)), u128::from_be_bytes(name.try_into().ok()?)))
}
/// A pending email: `EmailRow`.
pub(crate) fn email((session, kind, number): EmailKey) -> Vec<u8> {
    key(Kind::Email, &[&session.0.to_be_bytes(), &[kind as u8], &number.to_be_bytes()])
}

/// A session's emails from version 7 on: `EmailQueueRow`. No kind of email has its last byte.
pub(crate) fn email_queue(session: SessionId) -> Vec<u8> {
    key(Kind::Email, &[&session.0.to_be_bytes(), &[u8::MAX]])
}

/// Parses an `email_queue` key. `None` for an `email` key.
pub(crate) fn read_email_queue(key: &[u8]) -> Option<SessionId> {
    let (session, rest) = key.get(1..)?.split_first_chunk::<16>()?;
    (rest == [u8::MAX]).then(|| SessionId(u128::from_be_bytes(*session)))
}

/// What the email queues of a shard share: `EmailShardRow`.
pub(crate) const EMAIL_SHARD: &[u8] = &[Kind::Channel as u8, 2];

/// The prefix of all emails.
pub(crate) const EMAILS: &[u8] = &[Kind::Email as u8];

/// The prefix of the email settings of all visitors.
pub(crate) const EMAIL_PREFERENCES: &[u8] = &[Kind::EmailPreferences as u8];

/// When legacy signatures, which have no expiry date, stop being valid: `LegacyEmailRow`.
pub(crate) const EMAIL_LEGACY: &[u8] = &[Kind::Channel as u8, 1];

/// A visitor's email settings: `EmailPreferencesRow`, `EmailKeyRowV4` or `EmailKeyRow`.
pub(crate) fn email_preferences(session: SessionId) -> Vec<u8> {
    key(Kind::EmailPreferences, &[&session.0.to_be_bytes()])
}

/// How far the feed was searched for events to email: `EmailProgressRow`.
pub(crate) const EMAIL_PROGRESS: &[u8] = &[Kind::Channel as u8];

/// An open conversation in the lists of a site: `InboxRow`.
pub(crate) fn inbox_open(site: SiteId, session: SessionId) -> Vec<u8> {
    key(Kind::Inbox, &[&site.0.to_be_bytes(), &[0], &session.0.to_be_bytes()])
}

/// The prefix of a site's open conversations.
pub(crate) fn inbox_open_all(site: SiteId) -> Vec<u8> {
    key(Kind::Inbox, &[&site.0.to_be_bytes(), &[0]])
}

/// The sections of a site's lists that are ordered by time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dated {
    Closed = 1,
    /// Customers who never had a conversation. Added in version 4.
    Contact = 2,
    /// Emails that were filtered out. Added in version 5.
    Filtered = 3,
    /// Closed conversations that are marked as spam. They are in `Closed` too.
    Spam = 4,
}

/// A session in a dated section, newest first: `InboxRow`.
pub(crate) fn inbox_dated(site: SiteId, section: Dated, last_ms: u64, session: SessionId) -> Vec<u8> {
    key(Kind::Inbox, &[&site.0.to_be_bytes(), &[section as u8], &(!last_ms).to_be_bytes(), &session.0.to_be_bytes()])
}

/// A place in a dated section. It sorts like the keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DatedKey(Reverse<u64>, SessionId);

impl DatedKey {
    pub(crate) const FIRST: DatedKey = DatedKey::new(u64::MAX, SessionId(0));
    /// After all rows. A session's ID is a hash, so none has this one.
    pub(crate) const END: DatedKey = DatedKey::new(0, SessionId(u128::MAX));

    pub(crate) const fn new(last_ms: u64, session: SessionId) -> DatedKey {
        DatedKey(Reverse(last_ms), session)
    }

    pub(crate) fn last_ms(self) -> u64 {
        self.0.0
    }

    pub(crate) fn session(self) -> SessionId {
        self.1
    }
}

/// Parses the site, the section and the place from an `inbox_dated` key. Returns `None` for any other key.
pub(crate) fn read_inbox_dated(key: &[u8]) -> Option<((SiteId, u8), DatedKey)> {
    let (section, rest) = key.strip_prefix(INBOXES)?.get(4..)?.split_first()?;
    let (inverted_ms, session) = rest.split_first_chunk()?;
    let session = SessionId(u128::from_be_bytes(session.try_into().ok()?));
    Some(((site_of(key), *section), DatedKey::new(!u64::from_be_bytes(*inverted_ms), session)))
}

/// The prefix of the section.
pub(crate) fn inbox_dated_all(site: SiteId, section: Dated) -> Vec<u8> {
    key(Kind::Inbox, &[&site.0.to_be_bytes(), &[section as u8]])
}

/// A session: `SessionRow`.
pub(crate) fn session(session: SessionId) -> Vec<u8> {
    key(Kind::Session, &[&session.0.to_be_bytes()])
}

/// A block of consecutive events that begins with `first_seq`: `BlockRow`.
pub(crate) fn block(session: SessionId, first_seq: u64) -> Vec<u8> {
    key(Kind::Block, &[&session.0.to_be_bytes(), &first_seq.to_be_bytes()])
}

/// The prefix of all sessions' blocks.
pub(crate) const BLOCKS: &[u8] = &[Kind::Block as u8];

/// Parses the session from a `block` key.
pub(crate) fn block_session(key: &[u8]) -> Option<SessionId> {
    Some(SessionId(u128::from_be_bytes(*key.get(1..)?.first_chunk()?)))
}

/// All blocks of a session.
pub(crate) fn blocks(session: SessionId) -> Vec<u8> {
    key(Kind::Block, &[&session.0.to_be_bytes()])
}

/// A device that sent in the session: `DeviceRow`.
pub(crate) fn device(session: SessionId, party: Party, device: &str) -> Vec<u8> {
    let (bytes, len) = party_bytes(party);
    key(Kind::Device, &[&session.0.to_be_bytes(), &bytes[..len], device.as_bytes()])
}

/// The replies to a device's sends `32 * page + 1 ..= 32 * page + 32`: `PageRow`. Device names contain no NUL.
pub(crate) fn page(session: SessionId, party: Party, device: &str, page: u64) -> Vec<u8> {
    let (bytes, len) = party_bytes(party);
    key(Kind::Page, &[&session.0.to_be_bytes(), &bytes[..len], device.as_bytes(), &[0], &page.to_be_bytes()])
}

/// The reply to an unnumbered send: `SentRow`. Device names contain no NUL.
pub(crate) fn cid(session: SessionId, party: Party, device: &str, cid: &str) -> Vec<u8> {
    let (bytes, len) = party_bytes(party);
    key(Kind::Cid, &[&session.0.to_be_bytes(), &bytes[..len], device.as_bytes(), &[0], cid.as_bytes()])
}

/// An agent's logins, and whether they may get conversations: `AgentAccessRow`. Absent until version 2 has written one.
pub(crate) fn agent_access(agent: AgentId) -> Vec<u8> {
    key(Kind::AgentAccess, &[&agent.0.to_be_bytes()])
}

/// An agent: `AgentRow`.
pub(crate) fn agent(agent: AgentId) -> Vec<u8> {
    key(Kind::Agent, &[&agent.0.to_be_bytes()])
}

/// The prefix of all agents' rows.
pub(crate) const AGENTS: &[u8] = &[Kind::Agent as u8];

/// An agent's seat, which holds their routing state and settings: `SeatRow`.
pub(crate) fn seat(site: SiteId, agent: AgentId) -> Vec<u8> {
    key(Kind::Seat, &[&site.0.to_be_bytes(), &agent.0.to_be_bytes()])
}

/// All seats of a site.
pub(crate) fn seats(site: SiteId) -> Vec<u8> {
    key(Kind::Seat, &[&site.0.to_be_bytes()])
}

/// A team of a site: `TeamRow`.
pub(crate) fn team(site: SiteId, team: TeamId) -> Vec<u8> {
    key(Kind::Team, &[&site.0.to_be_bytes(), &team.0.to_be_bytes()])
}

/// All teams of a site.
pub(crate) fn teams(site: SiteId) -> Vec<u8> {
    key(Kind::Team, &[&site.0.to_be_bytes()])
}

/// A lane of a site's queue: `LaneRow`.
pub(crate) fn lane_row(site: SiteId, lane: u32) -> Vec<u8> {
    key(Kind::Lane, &[&site.0.to_be_bytes(), &lane.to_be_bytes()])
}

/// All lanes of a site.
pub(crate) fn lanes(site: SiteId) -> Vec<u8> {
    key(Kind::Lane, &[&site.0.to_be_bytes()])
}

/// The prefix of all seats' rows.
pub(crate) const SEATS: &[u8] = &[Kind::Seat as u8];

/// `OwnershipRow`: a site's rules if `id` is empty, or else the row of an agent or a session.
pub(crate) fn ownership(site: SiteId, id: &[u8]) -> Vec<u8> {
    key(Kind::Ownership, &[&site.0.to_be_bytes(), id])
}

/// A site's rules and counters: `DeskRow`.
pub(crate) fn desk(site: SiteId) -> Vec<u8> {
    key(Kind::Desk, &[&site.0.to_be_bytes()])
}

/// A conversation in the queue: `QueuedRow`.
pub(crate) fn queued(site: SiteId, lane: u32, ticket: u64) -> Vec<u8> {
    key(Kind::Queued, &[&site.0.to_be_bytes(), &lane.to_be_bytes(), &ticket.to_be_bytes()])
}

/// The prefix of a lane's conversations, in the order of tickets.
pub(crate) fn lane(site: SiteId, lane: u32) -> Vec<u8> {
    key(Kind::Queued, &[&site.0.to_be_bytes(), &lane.to_be_bytes()])
}

/// A timer of a desk or a session: `TimerRow`.
pub(crate) fn timer(due_ms: u64, site: SiteId, session: SessionId) -> Vec<u8> {
    key(Kind::Timer, &[&due_ms.to_be_bytes(), &site.0.to_be_bytes(), &session.0.to_be_bytes()])
}

/// The prefix of all timers, which are sorted by time.
pub(crate) const TIMERS: &[u8] = &[Kind::Timer as u8];

/// Parses the time, site and session from a `timer` key.
pub(crate) fn read_timer(key: &[u8]) -> Option<(u64, SiteId, SessionId)> {
    let (due_ms, rest) = key.get(1..)?.split_first_chunk::<8>()?;
    let (site, rest) = rest.split_first_chunk::<4>()?;
    let session = SessionId(u128::from_be_bytes(rest.try_into().ok()?));
    Some((u64::from_be_bytes(*due_ms), SiteId(u32::from_be_bytes(*site)), session))
}

/// A conversation at the desk: `RequestRow`.
pub(crate) fn request(site: SiteId, session: SessionId) -> Vec<u8> {
    key(Kind::Request, &[&site.0.to_be_bytes(), &session.0.to_be_bytes()])
}

/// A conversation's number: `NumberRow`.
pub(crate) fn number((site, by): (SiteId, NumberKey)) -> Vec<u8> {
    match by {
        NumberKey::Last => key(Kind::Number, &[&site.0.to_be_bytes(), &[0]]),
        NumberKey::Session(session) => key(Kind::Number, &[&site.0.to_be_bytes(), &[1], &session.0.to_be_bytes()]),
        NumberKey::Number(number) => key(Kind::Number, &[&site.0.to_be_bytes(), &[2], &number.to_be_bytes()]),
        NumberKey::Earlier(session, conversation) => {
            key(Kind::Number, &[&site.0.to_be_bytes(), &[3], &session.0.to_be_bytes(), &conversation.to_be_bytes()])
        }
    }
}

/// A pending mail for shard `to`: `Mail`.
pub(crate) fn mail(to: ShardId, seq: u64) -> Vec<u8> {
    key(Kind::Outbox, &[&to.0.to_be_bytes(), &seq.to_be_bytes()])
}

/// The prefix of all pending mails for shard `to`.
pub(crate) fn mails(to: ShardId) -> Vec<u8> {
    key(Kind::Outbox, &[&to.0.to_be_bytes()])
}

/// The prefix of all sessions' rows.
pub(crate) const SESSIONS: &[u8] = &[Kind::Session as u8];
/// The prefix of all desks' rows.
pub(crate) const DESKS: &[u8] = &[Kind::Desk as u8];
/// The prefix of all `RequestRow`s.
pub(crate) const REQUESTS: &[u8] = &[Kind::Request as u8];

/// Parses the session from the end of a key.
pub(crate) fn last_session(key: &[u8]) -> Option<SessionId> {
    key.last_chunk::<16>().map(|bytes| SessionId(u128::from_be_bytes(*bytes)))
}

/// Parses the site from a key that starts with one. A key that is too short yields site 0, which does not exist.
pub(crate) fn site_of(key: &[u8]) -> SiteId {
    let site = key.get(1..).and_then(|rest| rest.first_chunk::<4>());
    SiteId(site.map_or(0, |bytes| u32::from_be_bytes(*bytes)))
}

/// Parses the number at the end of a team or lane key.
pub(crate) fn last_u32(key: &[u8]) -> Option<u32> {
    key.last_chunk::<4>().map(|bytes| u32::from_be_bytes(*bytes))
}

/// Parses the number at the end of a seat, block, queue entry or mail key.
pub(crate) fn last_number(key: &[u8]) -> Option<u64> {
    key.last_chunk::<8>().map(|bytes| u64::from_be_bytes(*bytes))
}
