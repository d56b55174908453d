//! The state hash: a hash over every outcome of a shard, in order.
//! Invariant: its input is frozen. Replicas of different versions that apply the same log have the same hash.

use proto::ids::{AgentId, SessionId, ShardId};
use proto::log::command::{Event, EventBody, Mail, Party};
use xxhash_rust::xxh3::xxh3_64;

/// The kind of an entry. Numbers are never reused.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Note {
    Event = 1,
    Mail = 2,
    Cursor = 3,
    Refused = 4,
    Token = 5,
    Presence = 6,
    Open = 7,
    Login = 8,
    Queue = 9,
    Duplicate = 10,
    Acked = 11,
    Inbox = 12,
    Roster = 13,
    Version = 14,
    Rules = 15,
    Due = 16,
    Lane = 17,
    About = 18,
    Mention = 19,
    Hours = 20,
    Webhook = 21,
    Resources = 22,
    Block = 23,
    Erase = 24,
    Proof = 25,
    Audit = 29,
    Attachment = 31,
    Merge = 40,
    Archive = 34,
    Email = 145,
    Number = 205,
    Sla = 210,
    Departure = 211,
    Channel = 212,
    Directory = 163,
    Expiry = 183,
    Identity = 184,
    ListedLast = 231,
    #[cfg(feature = "next")]
    Tally = 240,
}

/// The hash so far, and the entries of the command that is being applied.
pub(crate) struct Journal {
    pub hash: u64,
    bytes: Vec<u8>,
}

impl Journal {
    pub(crate) fn new(hash: u64) -> Journal {
        Journal { hash, bytes: Vec::with_capacity(1024) }
    }

    pub(crate) fn begin(&mut self, clock_ms: u64) {
        self.bytes.clear();
        self.number(self.hash);
        self.number(clock_ms);
    }

    pub(crate) fn end(&mut self) {
        self.hash = xxh3_64(&self.bytes);
    }

    /// Adds an entry that consists of numbers to the hash input.
    pub(crate) fn note(&mut self, note: Note, numbers: &[u64]) {
        self.bytes.push(note as u8);
        numbers.iter().for_each(|number| self.number(*number));
    }

    /// Like `note`, but also adds the session's ID.
    pub(crate) fn note_session(&mut self, note: Note, session: SessionId, numbers: &[u64]) {
        self.bytes.push(note as u8);
        self.session(session);
        numbers.iter().for_each(|number| self.number(*number));
    }

    pub(crate) fn note_bytes(&mut self, note: Note, id: u64, bytes: &[u8]) {
        self.bytes.push(note as u8);
        self.number(id);
        self.text(bytes);
    }

    pub(crate) fn note_cursor(&mut self, session: SessionId, party: Party, received: u64, read: u64) {
        self.note_session(Note::Cursor, session, &[received, read]);
        self.party(party);
    }

    pub(crate) fn note_event(&mut self, session: SessionId, event: &Event) {
        self.note_session(Note::Event, session, &[event.seq, event.ts_ms]);
        match &event.body {
            EventBody::Message { from, device, n, cid, text, reply_to, attachments } => {
                self.bytes.push(0);
                self.party(*from);
                self.number(*n);
                self.text(device.as_bytes());
                self.text(cid.as_bytes());
                self.text(text.as_bytes());
                self.number(reply_to.unwrap_or(0));
                if !attachments.is_empty() {
                    self.text(&proto::codec::encode_bare(attachments));
                }
            }
            EventBody::Assigned { agent, conversation } => {
                self.bytes.push(1);
                self.number(agent.0);
                self.number(*conversation);
            }
            EventBody::Closed { by, conversation, reason } => {
                self.bytes.push(2);
                self.party(*by);
                self.number(*conversation);
                self.text(reason.as_bytes());
            }
            EventBody::Queued { by, conversation } => {
                self.bytes.push(3);
                self.party(*by);
                self.number(*conversation);
            }
            EventBody::Act { from, device, n, cid, act } => {
                self.bytes.push(4);
                self.party(*from);
                self.number(*n);
                self.text(device.as_bytes());
                self.text(cid.as_bytes());
                self.text(&proto::codec::encode_bare(act));
            }
            EventBody::Gone => self.bytes.push(5),
            EventBody::Erased { upto } => {
                self.bytes.push(6);
                self.number(*upto);
            }
            EventBody::BotRecord { .. }
            | EventBody::BotTurn(_)
            | EventBody::Private(_)
            | EventBody::Delivery(_)
            | EventBody::Encrypted(_)
            | EventBody::Headers(_) => {
                self.bytes.push(7);
                self.text(&proto::codec::encode_bare(&event.body));
            }
        }
    }

    pub(crate) fn note_mail(&mut self, to: ShardId, seq: u64, mail: &Mail) {
        self.note(Note::Mail, &[u64::from(to.0), seq]);
        match mail {
            Mail::RequestAssignment { site, session, conversation, request } => {
                self.bytes.push(0);
                self.session(*session);
                self.number(u64::from(site.0));
                self.number(*conversation);
                self.text(&proto::codec::encode_bare(request.as_ref()));
            }
            Mail::ConversationClosed { site, session, conversation, agent } => {
                self.bytes.push(1);
                self.session(*session);
                self.number(u64::from(site.0));
                self.number(*conversation);
                self.bytes.push(u8::from(agent.is_some()));
                self.number(agent.unwrap_or(AgentId(0)).0);
            }
            Mail::AgentState { site, agent, state } => {
                self.bytes.push(2);
                self.number(u64::from(site.0));
                self.number(agent.0);
                self.bytes.push(*state as u8);
            }
            Mail::Assign { session, conversation, part, agent, turn, team } => {
                self.agent_mail(3, *session, *conversation, *agent);
                self.number(*part);
                self.number(*turn);
                if team.0 > 0 {
                    self.number(u64::from(team.0));
                }
            }
            Mail::Assigned { agent, session, conversation } => self.agent_mail(4, *session, *conversation, *agent),
            Mail::Unassigned { agent, session, conversation } => self.agent_mail(5, *session, *conversation, *agent),
            Mail::Reassigned { site, session, conversation, part, agent } => {
                self.agent_mail(6, *session, *conversation, *agent);
                self.number(*part);
                self.number(u64::from(site.0));
            }
            Mail::Offered { .. } | Mail::OfferWithdrawn { .. } => self.offer_mail(mail),
            Mail::ContinueMatching { site, urgency, lane } => {
                self.bytes.push(9);
                self.number(u64::from(site.0));
                self.bytes.push(*urgency);
                self.number(u64::from(*lane));
            }
            Mail::Release { session, conversation, agent } => self.agent_mail(14, *session, *conversation, *agent),
            Mail::AgentBarred { session, conversation, agent } => self.agent_mail(18, *session, *conversation, *agent),
            Mail::Mentioned { agent, site, session, seq } => {
                self.agent_mail(15, *session, *seq, *agent);
                self.number(u64::from(site.0));
            }
            Mail::Merged { .. }
            | Mail::Unsubscribed { .. }
            | Mail::Related { .. }
            | Mail::Claims { .. }
            | Mail::Recheck { .. }
            | Mail::Unmerged { .. }
            | Mail::DropCopies { .. }
            | Mail::Identifiers { .. }
            | Mail::Block { .. }
            | Mail::Thread { .. }
            | Mail::Prompted { .. }
            | Mail::Rematch { .. }
            | Mail::Review { .. }
            | Mail::Routed { .. }
            | Mail::Reroute { .. }
            | Mail::Discarded { .. }
            | Mail::Load { .. }
            | Mail::ToAllOwned { .. }
            | Mail::ToOwned { .. }
            | Mail::Linked { .. }
            | Mail::Ticket { .. }
            | Mail::Continued { .. }
            | Mail::Readdress { .. }
            | Mail::Erased { .. }
            | Mail::ScanMerges { .. }
            | Mail::ReviewMerge { .. }
            | Mail::CheckMerge { .. }
            | Mail::MergeErased { .. }
            | Mail::Encrypted { .. } => self.visitor_mail(mail),
            Mail::AssignmentRejected { .. }
            | Mail::Requeued { .. }
            | Mail::Transferred { .. }
            | Mail::OfflineTimeout { .. } => self.transfer_mail(mail),
        }
    }

    fn offer_mail(&mut self, mail: &Mail) {
        match mail {
            Mail::Offered { agent, session, offer, until_ms } => {
                self.agent_mail(7, *session, *offer, *agent);
                self.number(*until_ms);
            }
            Mail::OfferWithdrawn { agent, session, offer, missed } => {
                self.agent_mail(8, *session, *offer, *agent);
                self.bytes.push(u8::from(*missed));
            }
            // `note_mail` handles the other kinds.
            _ => {}
        }
    }

    /// Adds mails about merged sessions, triggers and bots.
    fn visitor_mail(&mut self, mail: &Mail) {
        match mail {
            Mail::Merged { session, from, site, upto, carried } => {
                self.bytes.push(16);
                self.session(*session);
                self.session(*from);
                self.number(u64::from(site.0));
                self.number(*upto);
                self.text(&proto::codec::encode_bare(carried.as_ref()));
            }
            Mail::Prompted { site, trigger, answered } => {
                self.bytes.push(17);
                self.number(u64::from(site.0));
                self.text(trigger.as_bytes());
                self.bytes.push(u8::from(*answered));
            }
            Mail::Review { .. }
            | Mail::Unsubscribed { .. }
            | Mail::Related { .. }
            | Mail::Rematch { .. }
            | Mail::Routed { .. }
            | Mail::Reroute { .. }
            | Mail::Discarded { .. }
            | Mail::Load { .. }
            | Mail::ToAllOwned { .. }
            | Mail::ToOwned { .. }
            | Mail::Linked { .. }
            | Mail::Ticket { .. }
            | Mail::Continued { .. }
            | Mail::Readdress { .. }
            | Mail::Encrypted { .. }
            | Mail::Claims { .. }
            | Mail::Recheck { .. }
            | Mail::Unmerged { .. }
            | Mail::DropCopies { .. }
            | Mail::Identifiers { .. }
            | Mail::Block { .. }
            | Mail::Thread { .. }
            | Mail::Erased { .. }
            | Mail::ScanMerges { .. }
            | Mail::ReviewMerge { .. }
            | Mail::CheckMerge { .. }
            | Mail::MergeErased { .. } => {
                self.bytes.push(19);
                self.text(&proto::codec::encode_bare(mail));
            }
            // `note_mail` handles the other kinds.
            _ => {}
        }
    }

    /// Adds mails about a conversation that leaves its agent before it is closed.
    fn transfer_mail(&mut self, mail: &Mail) {
        match mail {
            Mail::AssignmentRejected { site, session, turn } => {
                self.bytes.push(10);
                self.session(*session);
                self.number(u64::from(site.0));
                self.number(*turn);
            }
            Mail::Requeued { site, session, conversation, part, request } => {
                self.bytes.push(11);
                self.number(*part);
                self.session(*session);
                self.number(u64::from(site.0));
                self.number(*conversation);
                self.text(&proto::codec::encode_bare(request.as_ref()));
            }
            Mail::Transferred { session, conversation, part, from, agent, turn } => {
                self.agent_mail(12, *session, *conversation, *agent);
                self.number(*part);
                self.number(from.0);
                self.number(*turn);
            }
            Mail::OfflineTimeout { agent } => {
                self.bytes.push(13);
                self.number(agent.0);
            }
            // `note_mail` handles the other kinds.
            _ => {}
        }
    }

    fn agent_mail(&mut self, kind: u8, session: SessionId, conversation: u64, agent: AgentId) {
        self.bytes.push(kind);
        self.session(session);
        self.number(conversation);
        self.number(agent.0);
    }

    fn number(&mut self, number: u64) {
        self.bytes.extend_from_slice(&number.to_le_bytes());
    }

    fn session(&mut self, session: SessionId) {
        self.bytes.extend_from_slice(&session.0.to_le_bytes());
    }

    fn party(&mut self, party: Party) {
        let (kind, id) = match party {
            Party::Visitor => (0, 0),
            Party::Agent(agent) => (1, agent.0),
            Party::System => (2, 0),
            Party::Bot(bot) => (3, bot.0),
        };
        self.bytes.push(kind);
        self.number(id);
    }

    fn text(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as u64);
        self.bytes.extend_from_slice(bytes);
    }
}
