//! Keeps track of a thread's participants, who wrote or received one of its emails although it is another customer's,
//! and erases them. The thread reports its participants and its original to the directory, where an export or an
//! erasure looks them up.
//! Invariant: a thread with an email by a participant is not archived, because archived events cannot change.

use crate::apply::{Shard, Work};
use crate::directory::identifier_hash;
use crate::directory::store::{DirectoryRow, Key, Section};
use crate::limits::{DIRECTORY_PAGE_MAX, REPORTS_PER_COMMAND_MAX};
use crate::outcome::{ApplyError, Reply};
use crate::session::channels::audience::is_on;
use crate::session::tickets::ticket::DEVICE;
use crate::session::tickets::ticket_erasure::belongs_to;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use crate::state::state_hash::Note;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{EventBody, Mail, Party};
use proto::model::action::{Act, PrivateAct};
use proto::model::desk::Channel;
use proto::model::directory::IdentifierKind;
use proto::model::thread::HeadersEvent;
use proto::version::Feature;
use std::collections::{BTreeMap, BTreeSet};

/// The key that a thread reports while it has an email by a participant that is not archived. Nobody looks it up.
const PARTICIPANT_EMAIL_KEY: u128 = 0;

/// Someone who is on an email of another customer's thread.
struct Participant {
    address: String,
    /// When the newest email that they are on was stored, in milliseconds since 1970. 0 if it is archived.
    last_ms: u64,
    /// Whether they wrote an email that is not archived.
    is_author: bool,
}

impl Shard {
    /// Reports the participants on an email that is being stored, and the thread's original, unless they were reported
    /// before.
    pub(in crate::session) fn report_email(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        email: &HeadersEvent,
    ) -> Result<(), ApplyError> {
        if !self.work.has(Feature::ParticipantEmails) {
            return Ok(());
        }
        let read = |one: &Session| (one.site, one.keys_of(&one.participants_on(email, 0).collect()));
        let Some((site, keys)) = self.with_session(rows, id, read)? else { return Ok(()) };
        let mut new = Vec::new();
        for key in keys {
            if self.directory.get(rows, reported_row(site, id, key))?.is_none() {
                new.push(key);
            }
        }
        self.send_keys(site, id, &new, true);
        Ok(())
    }

    /// Reports all of a thread's participants and its original, and withdraws those that it no longer has. It reads
    /// every event that is not archived.
    pub(crate) fn report_participants(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        if !self.work.has(Feature::ParticipantEmails) {
            return Ok(());
        }
        let read = |one: &Session| -> Result<(SiteId, BTreeSet<u128>), ApplyError> {
            Ok((one.site, one.keys_of(&one.participants(rows)?)))
        };
        let Some((site, keys)) = self.with_session(rows, id, read)?.transpose()? else { return Ok(()) };
        let mut stale = self.reported_keys(rows, site, id)?;
        stale.retain(|key| !keys.contains(key));
        self.send_keys(site, id, &stale, false);
        self.send_keys(site, id, &Vec::from_iter(keys), true);
        Ok(())
    }

    /// Withdraws the participants whose emails were erased or have expired with the thread's other events.
    pub(in crate::session) fn withdraw_participants(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        id: SessionId,
    ) -> Result<(), ApplyError> {
        if self.work.has(Feature::ParticipantEmails) && !self.reported_keys(rows, site, id)?.is_empty() {
            self.report_participants(rows, id)?;
        }
        Ok(())
    }

    /// Whether the erasure of a participant would have to recall one of the session's emails. A mere recipient does not
    /// count, or no thread with a Cc would ever be archived.
    pub(crate) fn has_participant_emails(&self, rows: &dyn Rows, session: &Session) -> Result<bool, ApplyError> {
        let key = reported_row(session.site, session.id, PARTICIPANT_EMAIL_KEY);
        Ok(session.about.channel == Channel::EMAIL && self.directory.get(rows, key)?.is_some())
    }

    /// Applies `CustomerChange::EraseParticipant`.
    pub(crate) fn erase_participant(
        &mut self,
        rows: &dyn Rows,
        (id, site): (SessionId, SiteId),
        addresses: &[u128],
        until_ms: u64,
    ) -> Result<Reply, ApplyError> {
        let read = |one: &Session| (one.site == site).then(|| one.participants(rows));
        let mut participants = self.with_session(rows, id, read)?.flatten().transpose()?.unwrap_or_default();
        participants.retain(|key, _| addresses.contains(key));
        if !participants.is_empty() {
            self.work.journal.note_session(Note::Erase, id, &[until_ms, participants.len() as u64]);
            self.erase_participant_emails(rows, id, participants.values(), until_ms)?;
        }
        self.withdraw_participants(rows, site, id).map(|()| Reply::Done)
    }

    /// Repeats the erasures of participants in a shard that is being restored, which may be of an earlier version.
    /// `erased_ms` returns when the owner of the address with this hash was erased. Returns the number of changed
    /// threads.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn repeat_participant_erasures(
        &mut self,
        rows: &dyn Rows,
        now_ms: u64,
        erased_ms: impl Fn(u128) -> Option<u64>,
    ) -> Result<u64, ApplyError> {
        let mut after = None;
        let mut changed = 0;
        loop {
            let page = self.find_sessions(rows, after, REPORTS_PER_COMMAND_MAX, |one| one.head > one.erased)?;
            for summary in &page.sessions {
                let id = summary.session;
                // Before version 7, only those in `thread.participants` could write, and nothing was reported.
                let mut keys = BTreeSet::from_iter(self.reported_keys(rows, summary.site, id)?);
                keys.extend(self.with_session(rows, id, Session::participant_keys)?.into_iter().flatten());
                for (key, until_ms) in keys.into_iter().filter_map(|key| Some((key, erased_ms(key)?))) {
                    self.begin(now_ms);
                    self.erase_participant(rows, (id, summary.site), &[key], until_ms)?;
                    self.roll_up(rows)?;
                    self.work.journal.end();
                }
                changed += u64::from(self.with_session(rows, id, |one| one.log.head() > summary.head)? == Some(true));
            }
            after = page.next;
            if after.is_none() {
                return Ok(changed);
            }
        }
    }

    /// A participant who is on an email since `until_ms` has returned, and stays in the thread.
    fn erase_participant_emails<'a>(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        participants: impl Iterator<Item = &'a Participant> + Clone,
        until_ms: u64,
    ) -> Result<(), ApplyError> {
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let session = guard.change();
        // The contact of a side conversation is a participant, but a thread cannot lose its contact.
        let contact = session.link.get().map(|link| link.to.address.clone());
        let leaves = |participant: &&Participant| {
            participant.last_ms <= until_ms && Some(&participant.address) != contact.as_ref()
        };
        let leaving: Vec<String> =
            participants.clone().filter(leaves).map(|participant| participant.address.clone()).collect();
        if session.link.thread().is_some() {
            for source in session.change_ticket(work).into_iter().flat_map(|ticket| &mut ticket.merge_sources) {
                source.people.retain(|address| !leaving.contains(address));
            }
            session.remove_participants(work, &leaving);
        }
        if session.log.archived.holds_after(0) {
            work.mail(Mail::ReviewMerge { site: session.site, session: id });
        }
        drop(guard);
        let people: Vec<String> = participants.map(|participant| participant.address.clone()).collect();
        self.erase_emails(rows, id, |email| belongs_to(email, &people) || is_only_to(email, &people), until_ms)?;
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        guard.change().remove_from_headers(rows, work, &people, until_ms)
    }

    fn reported_keys(&self, rows: &dyn Rows, site: SiteId, id: SessionId) -> Result<Vec<u128>, ApplyError> {
        // The thread's emails limit the number of keys. The scan adds to its limit, which must not overflow.
        let keys = self.directory.scan(rows, reported_row(site, id, 0), usize::MAX / 2)?;
        Ok(keys.into_iter().map(|key| key.0).collect())
    }

    fn send_keys(&mut self, site: SiteId, session: SessionId, keys: &[u128], is_related: bool) {
        for key in keys {
            self.directory.put(reported_row(site, session, *key), is_related.then_some(DirectoryRow::Mark));
        }
        for keys in keys.chunks(DIRECTORY_PAGE_MAX) {
            self.work.mail(Mail::Related { site, session, keys: keys.to_vec(), is_related });
        }
    }
}

impl Session {
    /// The participants by their keys.
    fn participants(&self, rows: &dyn Rows) -> Result<BTreeMap<u128, Participant>, ApplyError> {
        let mut participants = BTreeMap::new();
        if self.about.channel != Channel::EMAIL {
            return Ok(participants);
        }
        // Any participant may be on an email that was archived.
        if let Some(thread) = self.link.thread().filter(|_| self.log.archived.holds_after(0)) {
            let participant = |address: &String| Participant { address: address.clone(), last_ms: 0, is_author: false };
            participants.extend(
                thread.participants.iter().filter_map(|one| Some((self.participant_key(one)?, participant(one)))),
            );
        }
        for event in self.emails_where(rows, |email| !email.headers.is_cleared())? {
            let EventBody::Headers(email) = &event.body else { continue };
            for (key, mut participant) in self.participants_on(email, event.ts_ms) {
                participant.is_author |= participants.get(&key).is_some_and(|known| known.is_author);
                participants.insert(key, participant);
            }
        }
        Ok(participants)
    }

    /// The participants on an email that was stored at `last_ms`, with their keys. A filtered email has none.
    fn participants_on(&self, email: &HeadersEvent, last_ms: u64) -> impl Iterator<Item = (u128, Participant)> {
        let author = Some(&email.headers.author).filter(|_| email.from == Party::Visitor);
        let all = email.headers.addresses().map(|one| &one.address).chain(author);
        all.filter(move |_| email.of > 0 && self.about.channel == Channel::EMAIL).filter_map(move |address| {
            let key = self.participant_key(address)?;
            Some((key, Participant { address: address.clone(), last_ms, is_author: author == Some(address) }))
        })
    }

    /// What the thread reports if it has these participants.
    fn keys_of(&self, participants: &BTreeMap<u128, Participant>) -> BTreeSet<u128> {
        let written = participants.values().any(|participant| participant.is_author).then_some(PARTICIPANT_EMAIL_KEY);
        participants.keys().copied().chain(written).chain(self.origin_key()).collect()
    }

    /// Removes these people's addresses and names from the headers of the emails that were stored until `until_ms`.
    fn remove_from_headers(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        people: &[String],
        until_ms: u64,
    ) -> Result<(), ApplyError> {
        let id = self.id;
        let emails = self.emails_where(rows, |email| people.iter().any(|address| is_on(&email.headers, address)))?;
        for event in emails.iter().filter(|event| event.ts_ms <= until_ms) {
            let EventBody::Headers(email) = &event.body else { continue };
            let mut email = email.clone();
            let headers = &mut email.headers;
            headers.from.take_if(|one| people.contains(&one.address));
            for list in [&mut headers.reply_to, &mut headers.to, &mut headers.cc, &mut headers.bcc] {
                list.retain(|one| !people.contains(&one.address));
            }
            // Without a To, a reply to one of our emails would go to the customer, who may not have been on it.
            if email.from != Party::Visitor && headers.to.is_empty() {
                headers.to = std::mem::take(&mut headers.cc);
            }
            self.log.amend(rows, id, BTreeMap::from([(event.seq, EventBody::Headers(email))]))?;
            // After this event, the search index reads the headers again.
            let notice = PrivateAct {
                from: Party::System,
                device: DEVICE.into(),
                n: 0,
                cid: "".into(),
                act: Act::Recall { seq: event.seq },
                attachments: Vec::new(),
            };
            let notice = self.log.append(work.clock_ms, EventBody::Private(Box::new(notice)));
            work.event(self.site, id, notice);
        }
        Ok(())
    }

    /// The hash of an address, unless it is that of the thread's mailbox or its own customer.
    fn participant_key(&self, address: &str) -> Option<u128> {
        // An imported thread may have no mailbox.
        let contact = self.link.get().map(|link| link.to.address.clone()).or_else(|| self.detail("email"));
        let is_own = contact.iter().chain(self.former_addresses()).any(|own| own.eq_ignore_ascii_case(address));
        let is_mailbox = self.link.thread().is_some_and(|thread| thread.mailbox == address);
        if address.is_empty() || is_mailbox || is_own && !self.is_side() {
            return None;
        }
        identifier_hash(self.site, IdentifierKind::Email, address)
    }

    fn participant_keys(&self) -> Vec<u128> {
        let participants = self.link.thread().into_iter().flat_map(|thread| &thread.participants);
        participants.filter_map(|address| self.participant_key(address)).collect()
    }

    /// The session from which this thread arose. A link that an agent added does not count.
    fn origin_key(&self) -> Option<u128> {
        Some(self.link.ticket()?.original?.0)
    }
}

/// Whether one of our emails would have no recipient without these people. It would then count as the customer's.
fn is_only_to(email: &HeadersEvent, people: &[String]) -> bool {
    let mut recipients = email.headers.to.iter().chain(&email.headers.cc).chain(&email.headers.bcc).peekable();
    email.from != Party::Visitor && recipients.peek().is_some() && recipients.all(|one| people.contains(&one.address))
}

fn reported_row(site: SiteId, thread: SessionId, key: u128) -> Key {
    Key { site, section: Section::Reported, first: thread.0, last: key }
}
