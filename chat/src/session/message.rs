//! Handles a send: recognises a repetition, refuses it, or appends it to the session.
//! Invariant: each (session, party, device, n or cid) has one answer for ever, a seq or a refusal, whatever a repetition contains.

use crate::apply::{Shard, Work};
use crate::attachments::Attachments;
use crate::desk::matches_all;
use crate::limits::{CID_BYTES_MAX, DEVICE_BYTES_MAX, DEVICES_PER_SESSION_MAX, TEXT_BYTES_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::actions::Author;
use crate::session::dedup::Devices;
use crate::session::{self, Session};
use crate::state::rows::{OpenRow, Rows, SentRow, corrupt};
use crate::state::state_hash::Note;
use crate::state::timers::TimerQueue;
use proto::ids::{AgentId, AttachmentId, SessionId, SiteId};
use proto::log::command::{EventBody, Mail, Party};
use proto::model::action::{Act, PrivateAct, Whose};
use proto::model::attachment::Attachment;
use proto::model::end_to_end::{EncryptedContent, EncryptedEvent};
use proto::model::experiment::Opening;
use proto::testing::mutants::Mutant;
use proto::text::Text;

/// Stands in place of a seq when the send was refused. Seqs begin at 1.
pub(crate) const REFUSED_SEQ: u64 = 0;

/// The sender, and what identifies the send.
pub(crate) struct Sender {
    pub from: Party,
    /// The site of an agent or a system; only acts need it.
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
    /// The send was rejected before it was logged.
    Barred(Rejection),
}

/// An event's body, the act that remains to be done, and what applies to a new conversation.
type Accepted = (EventBody, Option<Act>, Opening);

impl SendContent {
    /// The event of an accepted send. A blocked message has none.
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
            Self::Barred(_) => return None,
        })
    }
}

impl Shard {
    /// A visitor's message, with what applies if it opens a conversation.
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
        said: SendContent,
    ) -> Result<Reply, ApplyError> {
        let Sender { from, site, device, n, cid } = sender;
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if let Some(refusal) = check_names(&device, &cid) {
            return Ok(Reply::Rejected(refusal));
        }
        let place = session.fill().devices.load(rows, id, from, &device)?;
        // A repetition is answered before any other check, so that an acknowledged send stays acknowledged.
        match repeated(&session.devices, place, rows, id, n, &cid)? {
            Repeat::Sent(SentRow { seq, ts_ms }) => {
                work.journal.note_session(Note::Duplicate, id, &[seq]);
                return Ok(Reply::Sent { seq, ts_ms, dup: true });
            }
            Repeat::Refused(refusal) => return Ok(Reply::Rejected(refusal)),
            Repeat::Gap { expected } => return Ok(Reply::Rejected(Rejection::CidGap { expected })),
            Repeat::New => {}
        }
        let doer = Author { party: from, site, now_ms: work.clock_ms, version: work.version };
        let said = session.with_choice(from, session.private_if_about_note(rows, id, doer, said)?);
        let (refusal, attachments) = match validate_send(&session, &self.attachments, rows, id, doer, &said)? {
            Ok(attachments) => (None, attachments),
            Err(refusal) => (Some(refusal), Vec::new()),
        };
        // Devices whose sends are all refused get only half of the places, so that they cannot keep out others.
        let devices_max = if refusal.is_some() { DEVICES_PER_SESSION_MAX / 2 } else { DEVICES_PER_SESSION_MAX };
        if place.is_err() && session.devices.total >= devices_max {
            return Ok(Reply::Rejected(Rejection::LimitReached("devices per session")));
        }
        let session = session.change();
        let at = place.unwrap_or_else(|at| {
            session.devices.add(at, from, &device);
            at
        });
        let is_encrypted = matches!(said, SendContent::Encrypted(_));
        if refusal.is_none() && from == Party::Visitor && (is_encrypted || matches!(said, SendContent::Message { .. }))
        {
            session.wake(id, work, &mut self.dues);
        }
        let sent = reply_to_duplicate(refusal.as_ref(), session.log.head(), work.clock_ms);
        session.devices.record(at, work.tick, (n, &cid), sent);
        if let Some(refusal) = refusal {
            return Ok(Reply::Rejected(refusal));
        }
        let dues = &mut self.dues;
        self.attachments.sent(rows, work, dues, (id, sent.seq), &attachments)?;
        let Some((body, act, opening)) = said.into_event(Sender { from, site, device, n, cid }, attachments) else {
            return Ok(Reply::Rejected(Rejection::Blocked));
        };
        let is_private = matches!(body, EventBody::Private(_));
        let event = session.log.append(sent.ts_ms, body);
        assert_eq!(event.seq, sent.seq, "the answer is the event's place");
        session.publish(id, work, dues, event);
        let files = match act {
            Some(Act::Edit { seq, text }) if is_private => session.rewrite_note(rows, id, seq, Some(text))?,
            Some(Act::Recall { seq }) if is_private => session.rewrite_note(rows, id, seq, None)?,
            Some(act) => session.do_act(rows, id, work, dues, (from, sent.seq), act)?,
            None => {
                session.said(id, work, dues, (from, sent.seq), &opening, is_encrypted);
                Vec::new()
            }
        };
        for gone in files {
            self.attachments.remove(rows, work, dues, &mut self.objects, (id, gone))?;
        }
        Ok(Reply::Sent { seq: sent.seq, ts_ms: sent.ts_ms, dup: false })
    }
}

impl Session {
    /// Counts a message that was appended. A visitor's message opens a conversation if none is open.
    fn said(
        &mut self,
        id: SessionId,
        work: &mut Work,
        dues: &mut TimerQueue,
        (from, seq): (Party, u64),
        opening: &Opening,
        is_encrypted: bool,
    ) {
        if from == Party::Visitor {
            if self.open.is_none() {
                self.begin(id, work, seq, None, opening);
            }
            if is_encrypted {
                self.encrypt(id, work, dues);
            }
            self.ask_bot(id, work, dues, seq);
        }
        self.count_message(work, from);
    }

    /// Opens a conversation that begins with the event at `first_seq`, usually the visitor's message. `by`: the agent who opens it to write first,
    /// and who gets it. Otherwise the first bot that matches gets it, or else the desk. The visitor's variants can replace the bots and
    /// choose the team.
    pub(crate) fn begin(
        &mut self,
        id: SessionId,
        work: &mut Work,
        first_seq: u64,
        by: Option<AgentId>,
        opening: &Opening,
    ) {
        self.conversations += 1;
        self.is_encrypted = false;
        self.labels.clear();
        self.attributes.retain(|row| row.whose == Whose::Visitor);
        let conversation = self.conversations;
        let last = self.last_agent.map(|agent| (agent, self.closed_ms));
        let mut ask = Box::new(self.ask(last));
        let answered = if by.is_none() { self.answers(work, &mut ask) } else { None };
        ask.back = by.or(ask.back);
        let assignments = opening.assignments.iter().filter(|of| matches_all(&of.when, &ask, work.version));
        let assignments: Vec<_> = assignments.collect();
        let bots = assignments.iter().find_map(|of| of.bots.as_ref()).unwrap_or(&opening.bots);
        let team = assignments.iter().find_map(|of| of.team).filter(|_| ask.team.is_none());
        ask.team = ask.team.or(team);
        let open = OpenRow {
            number: conversation,
            // The agent also sees the prompt or invitation that the visitor answers.
            first_seq: answered.unwrap_or(first_seq),
            agent: None,
            waits_again: false,
            part: 0,
            snoozed: None,
            team,
        };
        self.open = Some(open);
        self.count_begun(work, by);
        if !self.start_bot(work, &ask, bots) {
            work.mail(Mail::Want { site: self.site, session: id, conversation, ask });
        }
        self.start_experiments(id, work, &assignments);
    }

    /// Visitors and the system may always write. An agent may only write in an open conversation that is theirs.
    pub(crate) fn check_write_access(&self, from: Party) -> Option<Rejection> {
        let Party::Agent(agent) = from else { return None };
        match self.open {
            None => Some(Rejection::ConversationClosed),
            Some(open) if open.agent != Some(agent) && !Mutant::NoHolderCheck.is_on() => Some(Rejection::NotYours),
            Some(_) => None,
        }
    }
}

/// Checks a send. Returns the attachments that it names.
fn validate_send(
    session: &Session,
    attachments: &Attachments,
    rows: &dyn Rows,
    id: SessionId,
    doer: Author,
    said: &SendContent,
) -> Result<Result<Vec<Attachment>, Rejection>, ApplyError> {
    let (text, reply_to, ids) = match said {
        _ if session.is_forbidden_text(doer.party, said) => return Ok(Err(Rejection::PlainText)),
        SendContent::Barred(refusal) => return Ok(Err(refusal.clone())),
        SendContent::Encrypted(content) => {
            return Ok(match session.check_encrypted(doer, content) {
                Some(refusal) => Err(refusal),
                None => {
                    attachments.named(rows, id, doer.party, &content.attachments)?.ok_or(Rejection::AttachmentInvalid)
                }
            });
        }
        SendContent::Act(act) => return Ok(session.check_act(rows, id, doer, act)?.map_or(Ok(Vec::new()), Err)),
        SendContent::Private { act, attachments: ids } => {
            return Ok(match session.check_private(doer, act, !ids.is_empty()) {
                Some(refusal) => Err(refusal),
                None => attachments.named(rows, id, doer.party, ids)?.ok_or(Rejection::AttachmentInvalid),
            });
        }
        SendContent::Message { text, reply_to, attachments, .. } => (text, *reply_to, attachments),
    };
    // A message with files needs no text.
    let of_text = if text.is_empty() && !ids.is_empty() { None } else { check_text(text) };
    let refusal = match of_text.or_else(|| session.check_sender_allowed(doer)) {
        None => session.check_reply_to(rows, id, reply_to)?,
        refusal => refusal,
    };
    if let Some(refusal) = refusal {
        return Ok(Err(refusal));
    }
    Ok(attachments.named(rows, id, doer.party, ids)?.ok_or(Rejection::AttachmentInvalid))
}

/// The answer to every repetition of this send. Refusals are remembered too. Otherwise a late copy could be accepted as a message, or the next
/// message could be mistaken for this one.
fn reply_to_duplicate(refusal: Option<&Rejection>, head: u64, now_ms: u64) -> SentRow {
    match refusal {
        Some(refusal) => SentRow { seq: REFUSED_SEQ, ts_ms: u64::from(refusal.code().0) },
        None => SentRow { seq: head + 1, ts_ms: now_ms },
    }
}

enum Repeat {
    Sent(SentRow),
    Refused(Rejection),
    New,
    Gap { expected: u64 },
}

/// Checks whether this send was answered before.
fn repeated(
    devices: &Devices,
    place: Result<usize, usize>,
    rows: &dyn Rows,
    id: SessionId,
    n: u64,
    cid: &str,
) -> Result<Repeat, ApplyError> {
    let (last_n, sent) = match place {
        Ok(at) => (devices.get(at).last_n, devices.get(at).sent(rows, id, n, cid)?),
        Err(_) => (0, None),
    };
    Ok(match sent {
        Some(_) if n > 0 && Mutant::DedupeSkipped.is_on() => Repeat::New,
        Some(SentRow { seq: REFUSED_SEQ, ts_ms: code }) => Repeat::Refused(refusal_of(code)?),
        Some(sent) => Repeat::Sent(sent),
        None if n > last_n + 1 => Repeat::Gap { expected: last_n + 1 },
        None => Repeat::New,
    })
}

/// The refusal with this code, which was stored in place of a time.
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
        Rejection::Talking,
        Rejection::Invited,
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
