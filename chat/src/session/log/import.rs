//! Stores customers and conversations from another system, with their original times.
//! Invariant: an import sends nothing, assigns nothing and counts in no report, unless it is asked to reopen a thread.
//! It writes messages only to sessions that have no other events, and never brings back a removed address.

use crate::apply::{Shard, Work};
use crate::directory::{identifier_hash, identifier_kind};
use crate::earlier::{OldFeature, closed_threads};
use crate::limits::{
    ATTRIBUTE_BYTES_MAX, ATTRIBUTE_NAME_BYTES_MAX, ATTRIBUTES_MAX, CID_BYTES_MAX, COMMENT_BYTES_MAX,
    EMAIL_ADDRESS_BYTES_MAX, EMAIL_HEADERS_BYTES_MAX, LABEL_BYTES_MAX, LABELS_MAX, SCORE_MAX, THREAD_PINS_MAX,
};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::channels::audience::is_on;
use crate::session::identity::visitor_facts::is_well_formed;
use crate::session::log::message::check_text;
use crate::session::{self, Session};
use crate::state::rows::{RatingRow, Rows, SentRow};
use crate::state::state_hash::Note;
use proto::codec::encode_bare;
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::{EventBody, Party};
use proto::model::action::{Act, PrivateAct, Whose};
use proto::model::attachment::Attachment;
use proto::model::desk::Channel;
use proto::model::directory::IdentifierKind;
use proto::model::import::{
    IMPORT_MESSAGES_MAX, IMPORTED, ImportChange, ImportEnd, ImportMailbox, ImportMessage, ImportPart, UNVERIFIED_FACT,
};
use proto::model::thread::{EMAIL_ADDRESSES_MAX, EmailHeaders, EmailThread, HeadersEvent};
use proto::model::ticket::PRIORITY;
use proto::version::Feature;
use std::collections::BTreeSet;

/// The device under which a session remembers the cids of imported messages, and how far imports have written it.
pub(crate) const DEVICE: &str = "import";

/// Returns the marker cid that records that imports wrote all events up to `head`.
fn written_cid(head: u64) -> String {
    format!("#{head}")
}

/// Returns the marker cid that records that an import ended the conversation at `head`.
fn ended_cid(head: u64) -> String {
    format!("#{head} ended")
}

impl Shard {
    /// Refuses with `UnknownSession` after an erasure, with `Changed` if the conversation has continued here, and with
    /// `TooLate` if a time decreases or is in the future.
    pub(crate) fn import(
        &mut self,
        rows: &dyn Rows,
        (id, site): (SessionId, SiteId),
        change: ImportChange,
    ) -> Result<Reply, ApplyError> {
        let refusal = match change {
            ImportChange::Customer { visitor, details, is_verified } => {
                self.import_customer(rows, id, (site, visitor), details, is_verified)?
            }
            ImportChange::Part(part) => self.import_part(rows, id, site, *part)?,
        };
        Ok(refusal.map_or(Reply::Done, Reply::Rejected))
    }

    /// Whether an import created the session, and nothing else has written to it.
    pub(crate) fn is_importing(&self, rows: &dyn Rows, id: SessionId) -> Result<bool, ApplyError> {
        if self.with_session(rows, id, |session| session.open.is_none())? != Some(true) {
            return Ok(false);
        }
        self.has_import_cid(rows, id, &written_cid(self.head_before_retention(rows, id)?.0))
    }

    /// The seq and the time of the last event, not counting those with which retention has trimmed an import.
    fn head_before_retention(&self, rows: &dyn Rows, id: SessionId) -> Result<(u64, u64), ApplyError> {
        let read = |session: &Session| {
            let newest = (session.log.head(), session.log.last_ms());
            if !session.is_trimmed_import(&self.work) {
                return Ok(newest);
            }
            let events = session.events_after(rows, id, 0)?;
            let last = events.iter().rfind(|event| !matches!(event.body, EventBody::Erased { .. }));
            Ok(last.map_or(newest, |event| (event.seq, event.ts_ms)))
        };
        self.with_session(rows, id, read)?.unwrap_or(Ok((0, 0)))
    }

    fn has_import_cid(&self, rows: &dyn Rows, id: SessionId, cid: &str) -> Result<bool, ApplyError> {
        Ok(self.find_sent(rows, id, Party::System, DEVICE, 0, cid)?.is_some())
    }

    fn import_customer(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        owner: (SiteId, VisitorId),
        details: Vec<(String, String)>,
        is_verified: bool,
    ) -> Result<Option<Rejection>, ApplyError> {
        if let Some(is_erased) =
            self.with_session(rows, id, |one| (one.site, one.visitor) != owner || one.is_forgotten())?
        {
            if is_verified && !is_erased {
                return self.import_new_addresses(rows, id, details);
            }
            return Ok(is_erased.then_some(Rejection::UnknownSession));
        }
        if details.is_empty() || !are_attributes(&details) {
            return Ok(Some(Rejection::ActInvalid));
        }
        let work = &mut self.work;
        let Some(mut guard) = session::hold_or_create(&mut self.sessions, rows, id, work.tick, Some(owner))? else {
            return Ok(Some(Rejection::UnknownSession));
        };
        let session = guard.change();
        if !is_verified {
            // The directory trusts the attributes of a session only if it has no facts.
            session.about.facts = vec![(UNVERIFIED_FACT.0.to_owned(), UNVERIFIED_FACT.1.to_owned())];
        }
        for (name, value) in details {
            session.import_attribute(id, work, name, value);
        }
        // Moving the row later would leave a deleted one behind, which lists must skip until a compaction.
        session.listed_last.set(work.has(OldFeature::ListedLast));
        Ok(None)
    }

    /// Adds the addresses and numbers that an imported customer has never had, each under the next free name.
    fn import_new_addresses(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        mut details: Vec<(String, String)>,
    ) -> Result<Option<Rejection>, ApplyError> {
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(None) };
        let site = guard.site;
        let hash_of = |name: &str, value: &str| {
            identifier_hash(site, identifier_kind(name).filter(|kind| *kind != IdentifierKind::User)?, value)
        };
        let own: Vec<_> = guard.attributes.iter().filter(|row| row.whose == Whose::Visitor).collect();
        let mut known: BTreeSet<u128> = own.iter().filter_map(|row| hash_of(&row.name, &row.value)).collect();
        let room = ATTRIBUTES_MAX.saturating_sub(own.len());
        guard.each_attribute_event(rows, id, |_, _, name, value| {
            known.extend(value.and_then(|value| hash_of(name, value)));
        })?;
        details.retain(|(name, value)| hash_of(name, value).is_some_and(|hash| known.insert(hash)));
        if details.is_empty() {
            return Ok(None);
        }
        if !are_attributes(&details) {
            return Ok(Some(Rejection::ActInvalid));
        }
        // Without all its events, the session cannot tell a new address from one that was removed.
        let has_all_events = guard.erased == 0 && guard.log.archived.last() == 0;
        if !has_all_events || guard.merged_into.is_some() || guard.conversations > 0 || details.len() > room {
            return Ok(Some(Rejection::Changed));
        }
        let session = guard.change();
        for (name, value) in details {
            let base = name.split('_').next().unwrap_or_default();
            let (mut free, mut number) = (base.to_owned(), 1);
            while session.attribute(&free).is_some() {
                number += 1;
                free = format!("{base}_{number}");
            }
            session.import_attribute(id, work, free, value);
        }
        Ok(None)
    }

    fn import_part(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        mut part: ImportPart,
    ) -> Result<Option<Rejection>, ApplyError> {
        let owner = (site, part.visitor);
        let is_erased = |one: &Session| one.erased > 0 && !one.is_trimmed_import(&self.work);
        let read = |one: &Session| ((one.site, one.visitor) != owner || is_erased(one), one.log.last_ms());
        let stored = self.with_session(rows, id, read)?;
        let (is_erased, newest_ms) = stored.unwrap_or_default();
        let (head, last_ms) = self.head_before_retention(rows, id)?;
        if is_erased {
            return Ok(Some(Rejection::UnknownSession));
        }
        if !is_valid(&part) {
            return Ok(Some(Rejection::ActInvalid));
        }
        let mut new = Vec::new();
        for message in std::mem::take(&mut part.messages) {
            if stored.is_none() || !self.has_import_cid(rows, id, &message.cid)? {
                new.push(message);
            }
        }
        let may_write = stored.is_none() || self.is_importing(rows, id)?;
        if stored.is_some() && new.is_empty() {
            let is_ended = !may_write || head == 0 || self.has_import_cid(rows, id, &ended_cid(head))?;
            let Some(end) = &part.end else { return Ok(None) };
            if is_ended {
                let reopen = end.reopen && may_write;
                return part.mailbox.map_or(Ok(()), |mailbox| self.reconnect(rows, id, mailbox, reopen)).map(|()| None);
            }
        }
        let times = [last_ms].into_iter().chain(new.iter().map(|message| message.at_ms)).chain([self.work.clock_ms]);
        if !may_write || !times.is_sorted() {
            return Ok(Some(if may_write { Rejection::TooLate } else { Rejection::Changed }));
        }
        let mut checked = Vec::new();
        for mut message in new {
            // Events are in order of time, also after those of retention.
            message.at_ms = message.at_ms.max(newest_ms);
            let Some(files) = self.attachments.resolve(rows, id, part.uploader, &message.attachments)? else {
                return Ok(Some(Rejection::AttachmentInvalid));
            };
            if let Some(refusal) = check_text(&message.text).filter(|_| !message.text.is_empty() || files.is_empty()) {
                return Ok(Some(refusal));
            }
            checked.push((message, files));
        }
        self.write_part(rows, id, site, part, checked)?;
        self.report_participants(rows, id).map(|()| None)
    }

    /// Makes a thread of an email conversation that an earlier run imported without a mailbox.
    fn reconnect(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        mailbox: ImportMailbox,
        reopen: bool,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        if !guard.lacks_thread(work) || !guard.is_imported() || guard.open.is_some() || guard.merged_into.is_some() {
            return Ok(());
        }
        work.journal.note_bytes(Note::About, u64::from(guard.site.0), &encode_bare(&(id, &mailbox, reopen)));
        let session = guard.change();
        session.link_imported(id, mailbox);
        session.follow_stored(rows, work)?;
        if reopen {
            session.resume(id, work, 1);
            session.set_imported_turn(rows, work)?;
        }
        Ok(())
    }

    fn write_part(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        part: ImportPart,
        messages: Vec<(ImportMessage, Vec<Attachment>)>,
    ) -> Result<(), ApplyError> {
        let (work, owner) = (&mut self.work, Some((site, part.visitor)));
        let Some(mut guard) = session::hold_or_create(&mut self.sessions, rows, id, work.tick, owner)? else {
            return Ok(());
        };
        work.journal.note_bytes(Note::About, u64::from(site.0), &encode_bare(&(id, &part)));
        let session = guard.change();
        let slot = session.devices.load(rows, id, Party::System, DEVICE)?;
        let device = session.devices.get_or_add(slot, Party::System, DEVICE);
        let (before, tick) = (session.log.head(), work.tick);
        // A seq of 0 would mean a refusal.
        let remember = |session: &mut Session, cid: &str| {
            let sent = SentRow { seq: session.log.head().max(1), ts_ms: session.log.last_ms() };
            session.devices.record(device, tick, (0, cid), sent);
        };
        if before == 0 {
            session.about = part.about;
        }
        if let Some(mailbox) = part.mailbox.filter(|_| session.about.channel == Channel::EMAIL) {
            let is_late = before > 0 && session.lacks_thread(work);
            session.link_imported(id, mailbox);
            if is_late {
                session.follow_stored(rows, work)?;
            }
        }
        for (message, attachments) in messages {
            let ImportMessage { cid, at_ms, from, is_note, text, headers, .. } = message;
            let seq = session.log.head() + 1;
            self.attachments.mark_sent(rows, work, &mut self.timers, (id, seq), &attachments)?;
            session.append_quietly(id, work, at_ms, message_of((from, &cid), is_note, text, attachments));
            remember(session, &cid);
            if let Some(headers) = headers {
                if !is_note {
                    session.follow_imported(work, from, &headers, seq == 1);
                }
                let event =
                    HeadersEvent { from, of: seq, last: seq, headers, files: Vec::new(), preview: String::new() };
                session.append_quietly(id, work, at_ms, EventBody::Headers(Box::new(event)));
            }
        }
        if let Some(end) = part.end.filter(|_| session.log.head() > 0) {
            session.end_imported(id, work, end);
            session.set_imported_turn(rows, work)?;
            let cid = ended_cid(session.log.head());
            remember(session, &cid);
        }
        let head = session.log.head();
        if head > before || slot.is_err() {
            remember(session, &written_cid(head));
        }
        work.feed.push_imported(site, id, before + 1..head + 1);
        Ok(())
    }
}

impl Session {
    pub(crate) fn is_imported(&self) -> bool {
        self.mark_value(IMPORTED).is_some()
    }

    /// Whether retention has erased only old messages. A requested erasure also removes the mark.
    fn is_trimmed_import(&self, work: &Work) -> bool {
        self.erased > 0 && self.is_imported() && work.has(OldFeature::Turns)
    }

    /// Appends an event without notifying sockets, webhooks, channels or email.
    fn append_quietly(&mut self, id: SessionId, work: &mut Work, at_ms: u64, body: EventBody) {
        let event = self.log.append(at_ms, body);
        work.journal.note_event(id, &event);
    }

    /// Expiry uses the time of the event. It also lets a later import detect an erasure.
    fn import_attribute(&mut self, id: SessionId, work: &mut Work, name: String, value: String) {
        self.set_attribute(Whose::Visitor, name.clone(), Some(value.clone()));
        let (now_ms, act) = (work.clock_ms, Act::Attribute { whose: Whose::Visitor, name, value: Some(value) });
        self.append_quietly(id, work, now_ms, act_of(Party::System, act));
    }

    fn lacks_thread(&self, work: &Work) -> bool {
        work.has(OldFeature::ImportReconnect) && self.about.channel == Channel::EMAIL && self.link.thread().is_none()
    }

    /// Adds the people of the emails that were stored before the session became a thread.
    fn follow_stored(&mut self, rows: &dyn Rows, work: &Work) -> Result<(), ApplyError> {
        let events = self.events_after(rows, self.id, 0)?;
        for (message, next) in events.iter().zip(events.iter().skip(1)) {
            if let (EventBody::Message { .. }, EventBody::Headers(email)) = (&message.body, &next.body) {
                self.follow_imported(work, email.from, &email.headers, email.of == 1);
            }
        }
        Ok(())
    }

    fn link_imported(&mut self, id: SessionId, mailbox: ImportMailbox) {
        let ImportMailbox { account, address, contact, parent, thread, pins, aliases } = mailbox;
        let link = self.link.change_or_create();
        if link.to.address.is_empty() {
            (link.account, link.to.address) = (account, contact.clone());
        }
        if link.to.thread.is_empty() || thread.contains('\n') {
            link.to.thread = thread;
        }
        let new = || EmailThread {
            mailbox: address,
            parent,
            participants: vec![contact],
            pins: vec![id.0],
            ..EmailThread::default()
        };
        let thread = self.link.change_email().thread.get_or_insert_with(new);
        add_participants(thread, aliases.iter());
        let known = &mut thread.pins;
        known.retain(|pin| !pins.contains(pin));
        known.extend(pins);
        known.drain(..known.len().saturating_sub(THREAD_PINS_MAX));
    }

    /// Adds the people of an email to the participants. As in a live thread, a `To` without the mailbox is an alias or
    /// a group.
    fn follow_imported(&mut self, work: &Work, from: Party, headers: &EmailHeaders, is_first: bool) {
        if self.link.thread().is_none() {
            return;
        }
        let Some(thread) = &mut self.link.change_email().thread else { return };
        let (EmailHeaders { author, to, cc, .. }, is_ours) = (headers, from != Party::Visitor);
        let is_participant = author.is_empty() || thread.participants.contains(author);
        let may_add =
            is_ours || work.has(Feature::OpenThreads) || (is_participant && closed_threads::may_add(headers, is_first));
        let has_to = is_ours || to.iter().chain(cc).any(|one| one.address == thread.mailbox);
        let recipients = to.iter().filter(|_| has_to).chain(cc).filter(|_| may_add).map(|one| &one.address);
        add_participants(thread, (!is_ours).then_some(author).into_iter().chain(recipients));
        if work.has(OldFeature::Audiences)
            && thread.participants.first().is_some_and(|customer| is_on(headers, customer))
        {
            let is_named =
                |address: &&String| *address == author || to.iter().chain(cc).any(|one| one.address == **address);
            thread.cc = thread.participants.iter().skip(1).filter(is_named).cloned().collect();
        }
    }

    /// A reopened thread whose customer wrote last is owed an answer from now on.
    fn set_imported_turn(&mut self, rows: &dyn Rows, work: &Work) -> Result<(), ApplyError> {
        if self.open.is_some() && work.has(OldFeature::Turns) {
            let events = self.events_after(rows, self.id, 0)?;
            let mut authors = events.iter().rev().filter_map(|event| event.body.message_author());
            if authors.next() == Some(Party::Visitor) {
                self.owe_from_now(work);
                if authors.all(|author| author == Party::Visitor) {
                    self.stats.change().first_ms = work.clock_ms;
                }
            }
        }
        Ok(())
    }

    /// Completes the imported messages as a conversation, which then appears in the inbox lists.
    fn end_imported(&mut self, id: SessionId, work: &mut Work, end: ImportEnd) {
        let ImportEnd { source, labels, attributes, agent, rating, reopen } = end;
        let at_ms = self.log.last_ms();
        self.conversations = 1;
        self.labels = labels.into_iter().collect::<BTreeSet<String>>().into_iter().collect();
        self.attributes.clear();
        for (name, value) in attributes {
            if name == PRIORITY {
                self.set_mark(PRIORITY, Some(value));
            } else {
                self.set_attribute(Whose::Conversation, name, Some(value));
            }
        }
        self.set_mark(IMPORTED, Some(source));
        (self.last_agent, self.closed_ms) = (agent, at_ms);
        if reopen && self.link.thread().is_some() {
            return self.resume(id, work, 1);
        }
        self.append_quietly(
            id,
            work,
            at_ms,
            EventBody::Closed { by: Party::System, conversation: 1, reason: String::new() },
        );
        if let Some((score, comment)) = rating {
            self.rating = Some(RatingRow { conversation: 1, score });
            self.append_quietly(id, work, at_ms, act_of(Party::Visitor, Act::Rate { conversation: 1, score, comment }));
        }
    }
}

fn add_participants<'a>(thread: &mut EmailThread, addresses: impl Iterator<Item = &'a String>) {
    for address in addresses.filter(|address| address.contains('@') && is_line(address, EMAIL_ADDRESS_BYTES_MAX)) {
        let is_new = *address != thread.mailbox && !thread.participants.contains(address);
        if is_new && thread.participants.len() < EMAIL_ADDRESSES_MAX {
            thread.participants.push(address.clone());
        }
    }
}

fn act_of(from: Party, act: Act) -> EventBody {
    EventBody::Act { from, device: DEVICE.into(), n: 0, cid: "".into(), act }
}

fn message_of((from, cid): (Party, &str), is_note: bool, text: String, attachments: Vec<Attachment>) -> EventBody {
    if !is_note {
        let (device, cid, text) = (DEVICE.into(), cid.into(), text.into());
        return EventBody::Message { from, device, n: 0, cid, text, reply_to: None, attachments };
    }
    let act = Act::Note { text, mentions: Vec::new() };
    if attachments.is_empty() {
        return act_of(from, act);
    }
    EventBody::Private(Box::new(PrivateAct { from, device: DEVICE.into(), n: 0, cid: cid.into(), act, attachments }))
}

fn is_line(text: &str, bytes_max: usize) -> bool {
    !text.trim().is_empty() && text.len() <= bytes_max && !text.chars().any(char::is_control)
}

fn are_attributes(all: &[(String, String)]) -> bool {
    all.len() <= ATTRIBUTES_MAX
        && all
            .iter()
            .all(|(name, value)| is_line(name, ATTRIBUTE_NAME_BYTES_MAX) && is_line(value, ATTRIBUTE_BYTES_MAX))
}

fn is_valid(ImportPart { about, messages, mailbox, end, .. }: &ImportPart) -> bool {
    let (mut cids, mut files) = (BTreeSet::new(), BTreeSet::new());
    let are_messages = messages.iter().all(|message| {
        is_line(&message.cid, CID_BYTES_MAX)
            && !message.cid.starts_with('#')
            && cids.insert(&message.cid)
            && message.attachments.iter().all(|file| files.insert(*file))
            && !matches!((message.from, message.is_note), (Party::Bot(_), _) | (Party::Visitor, true))
            && encode_bare(&message.headers).len() <= EMAIL_HEADERS_BYTES_MAX
    });
    let is_end = |end: &ImportEnd| {
        is_line(&end.source, ATTRIBUTE_BYTES_MAX)
            && end.labels.len() <= LABELS_MAX
            && end.labels.iter().all(|label| is_line(label, LABEL_BYTES_MAX))
            && are_attributes(&end.attributes)
            && end
                .rating
                .as_ref()
                .is_none_or(|(score, text)| (1..=SCORE_MAX).contains(score) && text.len() <= COMMENT_BYTES_MAX)
    };
    messages.len() <= IMPORT_MESSAGES_MAX
        && are_messages
        && is_well_formed(about)
        && encode_bare(mailbox).len() <= EMAIL_HEADERS_BYTES_MAX
        && end.as_ref().is_none_or(is_end)
}
