//! Stores emails with their headers, and keeps the participants of a thread.
//! Invariant: no email changes a thread's contact.

use crate::apply::{Shard, Work};
use crate::attachments::attachment_bytes;
use crate::earlier::OldFeature;
use crate::limits::{ATTRIBUTES_MAX, EMAIL_HEADERS_BYTES_MAX, EMAIL_PARTS_MAX, THREAD_PINS_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::channels::replies::ReplyState;
use crate::session::identity::visitor_facts::is_well_formed;
use crate::session::log::message::{SendContent, Sender, check_text};
use crate::session::{self, Session};
use crate::state::rows::{OpenRow, Rows};
use crate::state::state_hash::Note;
use bincode::{Decode, Encode};
use proto::codec::encode_bare;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{EventBody, Mail, Party};
use proto::model::channel::{ChannelLink, DEVICE, DEVICE_WITHOUT_BOTS, RATING_CHOICES, ReplyAddress};
use proto::model::desk::{About, Channel, RoutingRequest};
use proto::model::experiment::Opening;
use proto::model::thread::{
    EmailAddress, EmailHeaders, EmailSend, EmailState, EmailThread, HeadersEvent, NewThread, ThreadChange,
};
use proto::model::ticket::STATUS;

/// Replaces `ChannelRow` in a thread, and in the session of a sender who has email state.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ThreadRow {
    pub link: ChannelLink,
    pub email: EmailLink,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EmailLink {
    pub thread: Option<EmailThread>,
    pub is_always_allowed: bool,
    pub replies: ReplyState,
}

proto::frozen!(ThreadRow = 213,);

impl EmailLink {
    pub(crate) fn bytes(&self) -> usize {
        let thread = self.thread.iter().map(|thread| {
            let addresses = thread.participants.iter().chain(&thread.cc).map(|address| 24 + address.len());
            addresses.sum::<usize>() + size_of_val(&*thread.pins)
        });
        size_of::<EmailLink>() + self.replies.bytes() + thread.sum::<usize>()
    }
}

/// The size of the event's content in memory.
pub(crate) fn headers_bytes(event: &HeadersEvent) -> usize {
    let EmailHeaders { author, subject, message_id, references, signature, .. } = &event.headers;
    let addresses: usize = event.headers.addresses().map(|one| 48 + one.address.len() + one.name.len()).sum();
    let texts = [author, subject, message_id, signature, &event.preview].into_iter().chain(references).map(String::len);
    size_of::<HeadersEvent>()
        + addresses
        + texts.sum::<usize>()
        + event.files.iter().map(attachment_bytes).sum::<usize>()
}

pub(in crate::session) fn contact_details(contact: &EmailAddress) -> About {
    let facts = [("email", &contact.address), ("name", &contact.name)].into_iter();
    let facts = facts.filter(|(_, value)| !value.is_empty()).map(|(name, value)| (name.to_owned(), value.clone()));
    About { team: None, facts: facts.collect(), channel: Channel::EMAIL }
}

impl Shard {
    pub(crate) fn change_thread(
        &mut self,
        rows: &dyn Rows,
        (id, site): (SessionId, SiteId),
        change: ThreadChange,
    ) -> Result<Reply, ApplyError> {
        let bytes = encode_bare(&(id, &change));
        if bytes.len() > EMAIL_HEADERS_BYTES_MAX {
            return Ok(Reply::Rejected(Rejection::TextTooLarge));
        }
        self.work.journal.note_bytes(Note::Channel, u64::from(site.0), &bytes);
        let is_linked = self.with_session(rows, id, |session| session.site == site && session.has_mailbox())?;
        match change {
            ThreadChange::Open(new) => self.open_thread(rows, (id, site), new),
            _ if is_linked != Some(true) => Ok(Reply::Rejected(Rejection::UnknownSession)),
            ThreadChange::Filter(email) => self.filter_email(rows, id, *email),
            ThreadChange::Link(origin) => self.link_thread(rows, id, origin),
            ThreadChange::People(change) => self.change_people(rows, id, change),
            ThreadChange::MoveOut { of, to } => self.move_email_out(rows, id, of, to),
            ThreadChange::DropOriginal => self.drop_original(rows, id),
            ThreadChange::Discard => self.discard_filtered(rows, (id, site)),
            ThreadChange::AlwaysAllow { on } => {
                if let Some(mut session) = session::hold(&mut self.sessions, rows, id, self.work.tick)? {
                    session.change().link.change_email().is_always_allowed = on;
                }
                Ok(Reply::Done)
            }
        }
    }

    fn open_thread(
        &mut self,
        rows: &dyn Rows,
        (id, site): (SessionId, SiteId),
        NewThread { visitor, account, mailbox, parent, pin, contact, subject }: NewThread,
    ) -> Result<Reply, ApplyError> {
        // A session loses its thread only when it is erased.
        let is_same = |one: &Session| (one.site, one.visitor) == (site, visitor) && one.link.thread().is_some();
        let known = self.with_session(rows, id, is_same)?;
        let about = contact_details(&contact);
        if known == Some(false) {
            return Ok(Reply::Rejected(Rejection::NotYours));
        }
        if !is_well_formed(&about) {
            return Ok(Reply::Rejected(Rejection::RulesInvalid("visitor details")));
        }
        let owner = Some((site, visitor));
        let Some(mut guard) = session::hold_or_create(&mut self.sessions, rows, id, self.work.tick, owner)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let session = guard.change();
        if known.is_none() {
            session.about = about;
            let participants = vec![contact.address.clone()];
            session.link.change_or_create().to =
                ReplyAddress { address: contact.address, thread: subject, is_verified: false };
            session.link.change_email().thread =
                Some(EmailThread { mailbox, parent, participants, pins: vec![pin], ..EmailThread::default() });
        }
        session.link.change_or_create().account = account;
        Ok(Reply::Done)
    }

    /// Appends all messages of an email and its headers, or nothing. A refusal is not stored, because an agent may
    /// release the email later.
    pub(crate) fn send_email(
        &mut self,
        rows: &dyn Rows,
        (id, site): (SessionId, SiteId),
        mut email: EmailSend,
    ) -> Result<Reply, ApplyError> {
        let Some(cid) = email.parts.first().map(|part| part.cid.clone()) else {
            return Ok(Reply::Rejected(Rejection::TextEmpty));
        };
        let is_open_to_email =
            |session: &Session| session.site == site && session.has_mailbox() && session.link.filtered().is_none();
        if self.with_session(rows, id, is_open_to_email)? != Some(true) {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        }
        if email.is_echo() {
            return self.record_echo(rows, id, email);
        }
        if email.from != Party::Visitor {
            return self.send_reply_email(rows, id, email);
        }
        // Two nodes that receive the same email may choose different devices.
        let mut is_known = false;
        for device in [DEVICE, DEVICE_WITHOUT_BOTS] {
            if self.find_sent(rows, id, email.from, device, 0, &cid)?.is_some() {
                (email.device, is_known) = (device.to_owned(), true);
            }
        }
        if !is_known && let Some(refusal) = self.check_email(rows, id, &email)? {
            return Ok(Reply::Rejected(refusal));
        }
        let before = self.override_session(rows, id, &email)?;
        let (mut first, mut last) = (None, 0);
        for part in std::mem::take(&mut email.parts) {
            let (device, cid) = (email.device.as_str().into(), part.cid.into());
            let (text, opening) = (part.text.into(), std::mem::take(&mut email.opening));
            let content = SendContent::Message { text, reply_to: None, attachments: part.attachments.clone(), opening };
            let reply = self.append_send(
                rows,
                id,
                Sender { from: email.from, site: None, device, n: 0, cid },
                content,
                Some(std::slice::from_ref(&email.headers.author)),
            )?;
            if matches!(reply, Reply::Sent { dup: false, .. }) {
                self.keep_rating_files(rows, id, &part.attachments)?;
            }
            let stored = if let Reply::Sent { seq, .. } = reply { Some(seq) } else { None };
            first.get_or_insert(reply);
            let Some(seq) = stored else { break };
            last = seq;
        }
        if let Some((blocked_ms, about)) = before
            && let Some(mut guard) = session::hold(&mut self.sessions, rows, id, self.work.tick)?
        {
            let session = guard.change();
            session.blocked_ms = blocked_ms;
            session.about = about;
        }
        if let Some(Reply::Sent { seq, dup: false, .. }) = first {
            self.append_headers(rows, id, (seq, last), email)?;
        }
        Ok(first.unwrap_or(Reply::Done))
    }

    pub(in crate::session) fn check_email(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        email: &EmailSend,
    ) -> Result<Option<Rejection>, ApplyError> {
        let bytes = encode_bare(&(&email.headers, &email.recipients, &email.pins)).len();
        if email.parts.len() > EMAIL_PARTS_MAX || bytes > EMAIL_HEADERS_BYTES_MAX {
            return Ok(Some(Rejection::TextTooLarge));
        }
        for part in &email.parts {
            if self.attachments.resolve(rows, id, email.from, &part.attachments)?.is_none() {
                return Ok(Some(Rejection::AttachmentInvalid));
            }
            if let Some(refusal) =
                check_text(&part.text).filter(|_| !part.text.is_empty() || part.attachments.is_empty())
            {
                return Ok(Some(refusal));
            }
        }
        let blocked = self.with_session(rows, id, |session| session.check_visitor(email.from, self.work.clock_ms))?;
        Ok(blocked.flatten().filter(|_| !email.is_released))
    }

    /// Lifts the block for a released email, and lets routes see the customer's attributes. Returns what to restore.
    fn override_session(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        email: &EmailSend,
    ) -> Result<Option<(Option<u64>, About)>, ApplyError> {
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, self.work.tick)? else { return Ok(None) };
        let session = guard.change();
        let before = (session.blocked_ms, session.about.clone());
        session.blocked_ms = before.0.filter(|_| !email.is_released);
        for (name, value) in email.customer_attributes.iter().take(ATTRIBUTES_MAX) {
            if session.attribute(name).is_none() {
                session.about.facts.push((format!("attribute.{name}"), value.clone()));
            }
        }
        Ok(Some(before))
    }

    fn append_headers(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        (of, last): (u64, u64),
        email: EmailSend,
    ) -> Result<(), ApplyError> {
        let files = self.attachments.resolve(rows, id, email.from, email.html.as_slice())?.unwrap_or_default();
        if let Some(mut session) = session::hold(&mut self.sessions, rows, id, self.work.tick)? {
            let answers_someone = session.includes_participant(&email.recipients);
            session.change().follow_email(&self.work, &email, of);
            let author = email.headers.author.as_str();
            if session.is_teammate(author) {
                let answered = answers_someone.then_some(email.recipients.as_slice());
                session.change().on_teammates_email(rows, &mut self.work, &mut self.timers, last, answered)?;
            } else if (of == 1 || session.is_side()) && !session.is_only_stored(&self.work, author) {
                session.notify_original(&mut self.work, true);
            }
        }
        let event = HeadersEvent { from: email.from, of, last, headers: email.headers, files, preview: String::new() };
        self.append_headers_event(rows, id, event).map(drop)
    }

    /// Returns the event's seq.
    pub(in crate::session) fn append_headers_event(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        headers: HeadersEvent,
    ) -> Result<u64, ApplyError> {
        self.report_email(rows, id, &headers)?;
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(0) };
        let session = guard.change();
        let seq = session.log.head() + 1;
        self.attachments.mark_sent(rows, work, &mut self.timers, (id, seq), &headers.files)?;
        let event = session.log.append(work.clock_ms, EventBody::Headers(Box::new(headers)));
        work.event(session.site, id, event);
        Ok(seq)
    }

    /// Whether an intake that began before version 5 sends this message. It must start again, and look for a thread.
    pub(in crate::session) fn is_outdated_email(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        sender: &Sender,
    ) -> Result<bool, ApplyError> {
        Ok((sender.device == DEVICE || sender.device == DEVICE_WITHOUT_BOTS)
            && sender.from == Party::Visitor
            && self.work.has(OldFeature::Threads)
            && self.with_session(rows, id, Session::has_mailbox)? == Some(true))
    }
}

impl Session {
    pub(crate) fn has_mailbox(&self) -> bool {
        self.about.channel == Channel::EMAIL && self.link.get().is_some()
    }

    pub(crate) fn email_state(&self) -> Option<EmailState> {
        let link = self.link.get().filter(|_| self.has_mailbox())?;
        Some(EmailState {
            site: self.site,
            visitor: self.visitor,
            account: link.account.clone(),
            contact: link.to.address.clone(),
            subject: link.to.thread.lines().next().unwrap_or_default().to_owned(),
            thread: self.link.thread().cloned(),
            verification: self.sender_verification(),
            is_side: self.is_side(),
            owner: self.last_agent,
            merge_target: self.merge_target(),
            awaits_score: self.open.is_none() && link.choices == RATING_CHOICES,
            former_addresses: self.former_addresses().to_vec(),
            open: self.link.open_thread().cloned().unwrap_or_default(),
            is_always_allowed: self.link.email().is_some_and(|email| email.is_always_allowed),
        })
    }

    /// Makes the thread's next reply an answer to the email at `seq`, unless a teammate has added it to the thread.
    fn follow_email(&mut self, work: &Work, EmailSend { headers, recipients, pins, .. }: &EmailSend, seq: u64) {
        self.keep_defaults();
        self.record_verification(work, headers);
        if self.link.thread().is_none() {
            return;
        }
        if seq == 1 || !self.is_teammate(&headers.author) {
            let to = &mut self.link.change_or_create().to;
            let subject = to.thread.lines().next().filter(|known| !known.is_empty()).unwrap_or(&headers.subject);
            let ids = headers.references.iter().chain(Some(&headers.message_id).filter(|id| !id.is_empty()));
            to.thread = ids.fold(subject.to_owned(), |all, id| format!("{all}\n{id}"));
        }
        let to = &mut self.link.change_or_create().to;
        to.is_verified = headers.is_verified() && headers.author == to.address;
        self.follow_audience(work, headers, recipients, seq);
        self.keep_pins(pins);
    }

    /// Remembers the pins of an email, from which a restore rebuilds the directory.
    pub(in crate::session) fn keep_pins(&mut self, pins: &[u128]) {
        let Some(thread) = &mut self.link.change_email().thread else { return };
        thread.pins.retain(|known| !pins.contains(known));
        thread.pins.extend(pins);
        thread.pins.drain(..thread.pins.len().saturating_sub(THREAD_PINS_MAX));
    }

    /// Reopens the last conversation of a thread with its labels and number. Returns false if a new one must begin: a
    /// bot may take a thread that no agent has had, unless it was imported.
    pub(in crate::session) fn resume_thread(
        &mut self,
        id: SessionId,
        work: &mut Work,
        first_seq: u64,
        opening: &Opening,
    ) -> bool {
        let skips_bots = self.is_imported() || self.is_side() || self.is_in_merge();
        let is_for_agents = self.last_agent.is_some() || skips_bots || *opening == Opening::default();
        if self.link.thread().is_none() || self.conversations == 0 || !is_for_agents {
            return false;
        }
        self.resume(id, work, first_seq);
        true
    }

    /// Reopens the last conversation, which is closed, without an agent's request. The author of its last template is
    /// preferred, or else its last agent.
    pub(in crate::session) fn resume(&mut self, id: SessionId, work: &mut Work, first_seq: u64) {
        let (conversation, part, team) =
            (self.conversations, self.last_part + 1, self.team().filter(|team| team.0 > 0));
        self.count_resumed(work, None);
        let open =
            OpenRow { number: conversation, first_seq, agent: None, is_requeued: false, part, snoozed: None, team };
        self.clear_mark(STATUS);
        self.open = Some(open);
        let preferred_agent = self.link.ticket().and_then(|ticket| ticket.expected_agent).or(self.last_agent);
        let request = Box::new(RoutingRequest { preferred_agent, ..self.routing_request(work, &open) });
        work.mail(Mail::Requeued { site: self.site, session: id, conversation, part, request });
    }
}
