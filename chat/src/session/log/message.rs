//! Handles a send by detecting a duplicate, rejecting it, or appending it to the session.
//! Invariant: each (session, party, device, n or cid) has one permanent reply, either a seq or a rejection, regardless
//! of what a retry contains.

use crate::admission::DEVICE_QUEUED;
use crate::apply::{Shard, Work};
use crate::attachments::Attachments;
use crate::earlier::OldFeature;
use crate::limits::{CID_BYTES_MAX, DEVICE_BYTES_MAX, DEVICES_PER_SESSION_MAX, TEXT_BYTES_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::actions::Author;
use crate::session::automatic::AutomaticText;
use crate::session::channels::audience::People;
use crate::session::log::dedup::Devices;
use crate::session::{self, Session};
use crate::state::rows::{OpenRow, Rows, SentRow, corrupt};
use crate::state::state_hash::Note;
use crate::state::timers::TimerQueue;
use proto::ids::{AgentId, AttachmentId, SessionId, SiteId};
use proto::log::command::{EventBody, Mail, Party};
use proto::model::action::{Act, PrivateAct};
use proto::model::attachment::Attachment;
use proto::model::channel::{DEVICE, DEVICE_WITHOUT_BOTS, Download};
use proto::model::end_to_end::{EncryptedContent, EncryptedEvent};
use proto::model::experiment::Opening;
use proto::model::notice::Notice;
use proto::testing::mutants::Mutant;
use proto::text::Text;

/// Stored instead of a seq when a send was rejected. Real seqs start at 1.
pub(crate) const REFUSED_SEQ: u64 = 0;

/// The sender, and the fields that identify the send.
pub(crate) struct Sender {
    pub from: Party,
    /// The site of an agent or an integration. Only acts need it.
    pub site: Option<SiteId>,
    pub device: Text,
    pub n: u64,
    pub cid: Text,
}

/// The content of a send.
pub(crate) enum SendContent {
    Message {
        text: Text,
        reply_to: Option<u64>,
        attachments: Vec<AttachmentId>,
        /// Applies if the message opens a conversation.
        opening: Opening,
    },
    Act(Act),
    /// A note with files, or the edit or deletion of a note.
    Private {
        act: Act,
        attachments: Vec<AttachmentId>,
    },
    Encrypted(Box<EncryptedContent>),
    /// A note of Everdesk with a fixed text.
    Notice(Notice),
    /// The send was rejected before it was logged.
    Barred(Rejection),
}

/// An event's body, the act that must still be applied, and the options for a new conversation.
type Accepted = (EventBody, Option<Act>, Opening);

impl SendContent {
    /// Builds the event for an accepted send. Returns `None` for a blocked message.
    fn into_event(self, sender: Sender, attachments: Vec<Attachment>) -> Option<Accepted> {
        let Sender { from, device, n, cid, .. } = sender;
        Some(match self {
            Self::Message { text, reply_to, opening, .. } => {
                (EventBody::Message { from, device, n, cid, text, reply_to, attachments }, None, opening)
            }
            Self::Act(act) => {
                (EventBody::Act { from, device, n, cid, act: act.clone() }, Some(act), Opening::default())
            }
            Self::Private { act, .. } => {
                let private = PrivateAct { from, device, n, cid, act: act.clone(), attachments };
                (EventBody::Private(Box::new(private)), Some(act), Opening::default())
            }
            Self::Encrypted(content) => {
                let envelope = content.envelope;
                let note =
                    envelope.note.then(|| Act::Note { text: String::new(), mentions: envelope.mentions.clone() });
                let event = EncryptedEvent { from, device, n, cid, envelope, attachments };
                (EventBody::Encrypted(Box::new(event)), note, Opening::default())
            }
            Self::Notice(notice) => {
                let act = notice.act();
                (EventBody::Act { from, device, n, cid, act: act.clone() }, Some(act), Opening::default())
            }
            Self::Barred(_) => return None,
        })
    }
}

/// The files of a platform's content that can be stored long after it arrived: a copied file, or a note with the
/// sender's text. `None` for every other send.
fn files_from_platform<'a>(sender: &Sender, data: &'a SendContent) -> Option<&'a [AttachmentId]> {
    match (sender.from, sender.device.as_str(), data) {
        (Party::Visitor, DEVICE_WITHOUT_BOTS, SendContent::Message { attachments, .. })
        | (Party::System, DEVICE, SendContent::Private { attachments, .. }) => Some(attachments),
        (Party::System, DEVICE, SendContent::Act(Act::Note { .. })) => Some(&[]),
        _ => None,
    }
}

impl Shard {
    /// Sends a visitor's message, with the options that apply if it opens a conversation.
    pub(crate) fn send_opening(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        (device, n, cid): (Text, u64, Text),
        (text, reply_to, attachments): (Text, Option<u64>, Vec<AttachmentId>),
        opening: Opening,
    ) -> Result<Reply, ApplyError> {
        let content = SendContent::Message { text, reply_to, attachments, opening };
        self.send(rows, id, Sender { from: Party::Visitor, site: None, device, n, cid }, content)
    }

    pub(crate) fn send(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        sender: Sender,
        data: SendContent,
    ) -> Result<Reply, ApplyError> {
        if let Some(attachments) = files_from_platform(&sender, &data)
            && self.is_after_erasure(rows, id, &sender)?
        {
            for file in attachments {
                self.attachments.remove(rows, &mut self.work, &mut self.timers, &mut self.objects, (id, *file))?;
            }
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        }
        if matches!(data, SendContent::Message { .. }) && self.is_outdated_email(rows, id, &sender)? {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        self.append_send(rows, id, sender, data, None)
    }

    /// Whether a new message from a platform has lost its sender. Only erasure removes a link.
    fn is_after_erasure(&self, rows: &dyn Rows, id: SessionId, sender: &Sender) -> Result<bool, ApplyError> {
        let is_unlinked = |session: &Session| match sender.from {
            Party::Visitor => session.link.get().is_none() && session.tokens.is_empty(),
            // A platform can also add a note to a session on the website, which never had a link.
            Party::Agent(_) | Party::System | Party::Bot(_) => session.is_forgotten(),
        };
        Ok(self.work.has(OldFeature::LateFilesRefused)
            && self.with_session(rows, id, is_unlinked)? == Some(true)
            && self.find_sent(rows, id, sender.from, &sender.device, sender.n, sender.cid.as_str())?.is_none())
    }

    /// `named` has the author of an incoming email, or the recipients of an outgoing one.
    pub(in crate::session) fn append_send(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        sender: Sender,
        data: SendContent,
        named: Option<&[String]>,
    ) -> Result<Reply, ApplyError> {
        let Sender { from, site, device, n, cid } = sender;
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if let Some(refusal) = check_names(&device, &cid) {
            return Ok(Reply::Rejected(refusal));
        }
        let slot = session.fill().devices.load(rows, id, from, &device)?;
        // Check for a duplicate before anything else, so that an acknowledged send stays acknowledged.
        match check_duplicate(&session.devices, slot, rows, id, n, &cid)? {
            Dedup::Sent(SentRow { seq, ts_ms }) => {
                work.journal.note_session(Note::Duplicate, id, &[seq]);
                return Ok(Reply::Sent { seq, ts_ms, dup: true });
            }
            Dedup::Refused(refusal) => return Ok(Reply::Rejected(refusal)),
            Dedup::Gap { expected } => return Ok(Reply::Rejected(Rejection::CidGap { expected })),
            Dedup::New => {}
        }
        let author = Author { party: from, site, now_ms: work.clock_ms, version: work.version };
        let people = named.filter(|_| work.has(OldFeature::Audiences)).map(|addresses| session.people(addresses));
        let email_author = named.and_then(<[String]>::first).filter(|_| from == Party::Visitor);
        let is_only_stored = email_author.is_some_and(|address| session.is_only_stored(work, address));
        let mut data = session.private_if_about_note(rows, id, author, data)?;
        // Only the customer was offered the choices.
        if people.as_ref().is_none_or(|people| people.has_customer) {
            data = session.for_channel(rows, id, author, data, named.is_some())?;
        }
        let checked = validate_send(&session, &self.attachments, rows, id, author, &data)?;
        let (refusal, attachments) = checked.map_or_else(|refusal| (Some(refusal), Vec::new()), |files| (None, files));
        // Devices whose sends are all rejected get only half of the slots, so that they cannot lock out others.
        let devices_max = if refusal.is_some() { DEVICES_PER_SESSION_MAX / 2 } else { DEVICES_PER_SESSION_MAX };
        if slot.is_err() && session.devices.total >= devices_max {
            return Ok(Reply::Rejected(Rejection::LimitReached("devices per session")));
        }
        let session = session.change();
        let at = session.devices.get_or_add(slot, from, &device);
        let is_encrypted = matches!(data, SendContent::Encrypted(_));
        let is_message = is_encrypted || matches!(data, SendContent::Message { .. });
        if refusal.is_none() && from == Party::Visitor && is_message && !is_only_stored {
            session.wake(id, work, &mut self.timers);
            session.reopen_for_email(work, &mut self.timers, device.as_str());
        }
        let sent = reply_to_duplicate(refusal.as_ref(), session.log.head(), work.clock_ms);
        session.devices.record(at, work.tick, (n, &cid), sent);
        if let Some(refusal) = refusal {
            return Ok(Reply::Rejected(refusal));
        }
        let timers = &mut self.timers;
        self.attachments.mark_sent(rows, work, timers, (id, sent.seq), &attachments)?;
        let Some((body, act, opening)) = data.into_event(Sender { from, site, device, n, cid }, attachments) else {
            return Ok(Reply::Rejected(Rejection::Blocked));
        };
        let is_private = matches!(body, EventBody::Private(_));
        let people = match people {
            Some(people) => people,
            None => session.default_people(rows, work, sent.seq, &body)?,
        };
        // The state must exist before the message is counted.
        if session.change_ticket(work).is_some() && people.has_customer && is_from_integration(&body) {
            session.remember_answer(work, sent.seq);
        }
        let event = session.log.append(sent.ts_ms, body);
        assert_eq!(event.seq, sent.seq, "the stored reply has the seq of the appended event");
        session.publish(id, work, timers, event);
        let files = match act {
            Some(Act::Edit { seq, text }) if is_private => session.rewrite_note(rows, id, seq, Some(text))?,
            Some(Act::Recall { seq }) if is_private => session.rewrite_note(rows, id, seq, None)?,
            Some(act) => session.apply_act(rows, id, work, timers, (from, sent.seq), act)?,
            None if is_only_stored => Vec::new(),
            None => {
                session.on_message(id, work, timers, (from, sent.seq), &opening, is_encrypted);
                match from {
                    Party::Visitor => {
                        session.on_incoming(work, &people);
                        session.report_merges_read(rows, work, session.visitor_cursor.read, sent.seq - 1)?;
                    }
                    Party::Agent(agent) => session.on_answer(work, agent, sent.seq, &people),
                    Party::System | Party::Bot(_) => {}
                }
                if matches!(from, Party::Visitor | Party::Agent(_)) {
                    session.clear_unemailed(work);
                }
                Vec::new()
            }
        };
        for file in files {
            self.attachments.remove(rows, work, timers, &mut self.objects, (id, file))?;
        }
        Ok(Reply::Sent { seq: sent.seq, ts_ms: sent.ts_ms, dup: false })
    }
}

impl Session {
    /// Queues a file or a held message, and remembers its cid, because erasure empties the queue. The session must have
    /// a link.
    pub(in crate::session) fn queue_download(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        work: &Work,
        file: Download,
    ) -> Result<(), ApplyError> {
        // Nodes hold messages only once the cluster is at that version, which its shards reach a little later.
        if work.has(OldFeature::HeldMessages) || file.is_held() {
            let slot = self.devices.load(rows, id, Party::Visitor, DEVICE_QUEUED)?;
            let at = self.devices.get_or_add(slot, Party::Visitor, DEVICE_QUEUED);
            if self.devices.get(at).sent(rows, id, 0, &file.cid)?.is_none() {
                let marker = reply_to_duplicate(Some(&Rejection::Blocked), self.log.head(), work.clock_ms);
                self.devices.record(at, work.tick, (0, file.cid.as_str()), marker);
            }
        }
        self.link.change_or_create().downloads.push(file);
        Ok(())
    }

    fn default_people(
        &mut self,
        rows: &dyn Rows,
        work: &Work,
        seq: u64,
        body: &EventBody,
    ) -> Result<People, ApplyError> {
        match body {
            EventBody::Message { from, reply_to, .. } if *from != Party::Visitor => {
                self.address_reply(rows, work, seq, *reply_to)
            }
            _ => Ok(People::CUSTOMER),
        }
    }

    /// Handles a newly appended message. A visitor's message opens a conversation if none is open.
    fn on_message(
        &mut self,
        id: SessionId,
        work: &mut Work,
        timers: &mut TimerQueue,
        (from, seq): (Party, u64),
        opening: &Opening,
        is_encrypted: bool,
    ) {
        if from == Party::Visitor {
            if self.open.is_none() && !self.resume_thread(id, work, seq, opening) {
                self.begin(id, work, seq, None, opening);
            }
            if is_encrypted {
                self.encrypt(id, work, timers);
            }
            self.ask_bot(id, work, timers, seq);
        }
        self.count_message(work, from);
    }

    /// Counts the next conversation, and forgets what belonged to the last one.
    pub(in crate::session) fn start_conversation(&mut self, work: &mut Work) {
        self.keep_last_conversation(work);
        self.conversations += 1;
        self.is_encrypted = false;
        self.labels.clear();
        self.clear_conversation_attributes(work);
        if let Some(ticket) = self.change_ticket(work) {
            ticket.answers.clear();
            ticket.last_wait = None;
        }
    }

    /// Opens a conversation that starts with the event at `first_seq`, usually the visitor's message. If an agent opens
    /// it (`by`), that agent gets it. Otherwise it goes to the first matching bot, or else to the desk. The visitor's
    /// experiment variants can replace the bots and choose the team.
    pub(crate) fn begin(
        &mut self,
        id: SessionId,
        work: &mut Work,
        first_seq: u64,
        by: Option<AgentId>,
        opening: &Opening,
    ) {
        self.start_conversation(work);
        let conversation = self.conversations;
        let last = self.last_agent.map(|agent| (agent, self.closed_ms));
        self.drop_claimed_attributes(work);
        let mut request = Box::new(self.base_routing_request(work, last));
        let answered = if by.is_none() { self.answer_outreach(work, &mut request) } else { None };
        let expected_agent = self.change_ticket(work).and_then(|ticket| ticket.expected_agent.take());
        request.preferred_agent = by.or(request.preferred_agent).or(expected_agent);
        let assignments =
            opening.assignments.iter().filter(|assignment| self.meets_disclosed(work, &assignment.when, &request));
        let assignments: Vec<_> = assignments.collect();
        let bots = assignments.iter().find_map(|assignment| assignment.bots.as_ref()).unwrap_or(&opening.bots);
        let team = assignments.iter().find_map(|assignment| assignment.team).filter(|_| request.team.is_none());
        request.team = request.team.or(team);
        let open = OpenRow {
            number: conversation,
            // The agent also sees the prompt or invitation that the visitor answers.
            first_seq: answered.unwrap_or(first_seq),
            agent: None,
            is_requeued: false,
            part: 0,
            snoozed: None,
            team,
        };
        self.open = Some(open);
        self.count_opened(work, by);
        if self.is_side() {
            // A new request would count in its team's report.
            work.mail(Mail::Requeued { site: self.site, session: id, conversation, part: 0, request });
        } else if !self.start_bot(id, work, &request, bots) {
            self.request_assignment(work, conversation, request);
        }
        self.start_experiments(id, work, &assignments);
        if let Some(agent) = by.filter(|_| self.is_ticket(work)) {
            self.assign_directly(id, work, agent);
            self.notify_original(work, false);
        }
    }

    /// Visitors and the system may always write. An agent may write only in an open conversation that is assigned to
    /// them.
    pub(crate) fn check_write_access(&self, from: Party) -> Option<Rejection> {
        let Party::Agent(agent) = from else { return None };
        match self.open {
            None => Some(Rejection::ConversationClosed),
            Some(open) if open.agent != Some(agent) && !Mutant::NoHolderCheck.is_on() => Some(Rejection::NotYours),
            Some(_) => None,
        }
    }
}

/// Whether an API key, or staff in a platform's own app, wrote this message.
fn is_from_integration(body: &EventBody) -> bool {
    matches!(body, EventBody::Message { from: Party::System, .. }) && AutomaticText::of(body).is_none()
}

/// Validates a send, and returns the attachments that it refers to.
fn validate_send(
    session: &Session,
    attachments: &Attachments,
    rows: &dyn Rows,
    id: SessionId,
    author: Author,
    content: &SendContent,
) -> Result<Result<Vec<Attachment>, Rejection>, ApplyError> {
    let (text, reply_to, ids) = match content {
        _ if session.is_forbidden_text(author.party, content) => return Ok(Err(Rejection::PlainText)),
        // The message would open a conversation whose replies reach nobody.
        SendContent::Message { .. } | SendContent::Encrypted(_)
            if author.party == Party::Visitor
                && session.merged_into.is_some()
                && OldFeature::LateMessagesRefused.is_in(author.version) =>
        {
            return Ok(Err(Rejection::Changed));
        }
        SendContent::Barred(refusal) => return Ok(Err(refusal.clone())),
        SendContent::Notice(_) => return Ok(session.check_site(author).map_or(Ok(Vec::new()), Err)),
        SendContent::Encrypted(content) => {
            return Ok(match session.check_encrypted(author, content) {
                Some(refusal) => Err(refusal),
                None => attachments
                    .resolve(rows, id, author.party, &content.attachments)?
                    .ok_or(Rejection::AttachmentInvalid),
            });
        }
        SendContent::Act(act) => return Ok(session.check_act(rows, id, author, act)?.map_or(Ok(Vec::new()), Err)),
        SendContent::Private { act, attachments: ids } => {
            return Ok(match session.check_private(author, act, !ids.is_empty()) {
                Some(refusal) => Err(refusal),
                None => attachments.resolve(rows, id, author.party, ids)?.ok_or(Rejection::AttachmentInvalid),
            });
        }
        SendContent::Message { text, reply_to, attachments, .. } => (text, *reply_to, attachments),
    };
    // A message with files needs no text.
    let text_error = if text.is_empty() && !ids.is_empty() { None } else { check_text(text) };
    let refusal = match text_error.or_else(|| session.check_sender_allowed(author)) {
        None => session.check_reply_to(rows, id, reply_to)?,
        refusal => refusal,
    };
    if let Some(refusal) = refusal {
        return Ok(Err(refusal));
    }
    Ok(attachments.resolve(rows, id, author.party, ids)?.ok_or(Rejection::AttachmentInvalid))
}

/// Builds the reply for every retry of this send. Rejections are stored too. Otherwise a late copy could be accepted as
/// a message, or the next message could be mistaken for this one.
fn reply_to_duplicate(refusal: Option<&Rejection>, head: u64, now_ms: u64) -> SentRow {
    match refusal {
        Some(refusal) => SentRow { seq: REFUSED_SEQ, ts_ms: u64::from(refusal.code().0) },
        None => SentRow { seq: head + 1, ts_ms: now_ms },
    }
}

enum Dedup {
    Sent(SentRow),
    Refused(Rejection),
    New,
    Gap { expected: u64 },
}

/// Checks whether this send is a duplicate.
fn check_duplicate(
    devices: &Devices,
    slot: Result<usize, usize>,
    rows: &dyn Rows,
    id: SessionId,
    n: u64,
    cid: &str,
) -> Result<Dedup, ApplyError> {
    let (last_n, sent) = match slot {
        Ok(at) => (devices.get(at).last_n, devices.get(at).sent(rows, id, n, cid)?),
        Err(_) => (0, None),
    };
    Ok(match sent {
        Some(_) if n > 0 && Mutant::DedupeSkipped.is_on() => Dedup::New,
        Some(SentRow { seq: REFUSED_SEQ, ts_ms: code }) => Dedup::Refused(refusal_of(code)?),
        Some(sent) => Dedup::Sent(sent),
        None if n > last_n + 1 => Dedup::Gap { expected: last_n + 1 },
        None => Dedup::New,
    })
}

/// Decodes a rejection code, which is stored in place of the timestamp.
fn refusal_of(code: u64) -> Result<Rejection, ApplyError> {
    let known = [
        Rejection::NotYours,
        Rejection::ConversationClosed,
        Rejection::TextTooLarge,
        Rejection::TextEmpty,
        Rejection::Changed,
        Rejection::TargetInvalid,
        Rejection::TooLate,
        Rejection::ActInvalid,
        Rejection::Blocked,
        Rejection::AttachmentInvalid,
        Rejection::AlreadyInConversation,
        Rejection::AlreadyInvited,
        Rejection::TooOften,
        Rejection::PlainText,
        Rejection::NotEncrypted,
    ];
    let found = known.into_iter().find(|refusal| u64::from(refusal.code().0) == code);
    found.ok_or_else(|| corrupt("device", "the stored refusal code is unknown"))
}

fn is_name(name: &str, bytes_max: usize) -> bool {
    !name.is_empty() && name.len() <= bytes_max && !name.bytes().any(|byte| byte.is_ascii_control())
}

fn check_names(device: &str, cid: &str) -> Option<Rejection> {
    match () {
        () if !is_name(device, DEVICE_BYTES_MAX) => Some(Rejection::DeviceInvalid),
        () if !is_name(cid, CID_BYTES_MAX) => Some(Rejection::CidInvalid),
        () => None,
    }
}

pub(crate) fn check_text(text: &str) -> Option<Rejection> {
    match text.len() {
        0 => Some(Rejection::TextEmpty),
        len if len > TEXT_BYTES_MAX => Some(Rejection::TextTooLarge),
        _ => None,
    }
}
