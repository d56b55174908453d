//! Notes with files, and the editing and deletion of notes.
//! Invariant: visitors never see notes, and a text that was replaced or deleted is no longer stored.

use crate::apply::Work;
use crate::earlier::OldFeature;
use crate::limits::{MENTIONS_MAX, PRECONDITION_SCAN_MAX};
use crate::outcome::{ApplyError, Rejection};
use crate::session::Session;
use crate::session::actions::{Author, is_recalled};
use crate::session::log::encrypted;
use crate::session::log::history::{self, HistoryRange};
use crate::session::log::message::{SendContent, check_text};
use crate::session::tickets::turn::Turn;
use crate::state::rows::Rows;
use crate::state::timers::TimerQueue;
use proto::client::limits::CID_BYTES_MAX;
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::{EventBody, Mail, Party};
use proto::model::action::Act;
use proto::model::channel::{DEVICE, DEVICE_EMAIL};
use proto::model::ticket::SPAM;
use proto::version::Feature;
use std::collections::BTreeMap;

/// The device name of the notes with an email reply that may not join its chat. They bring the chat back to agents.
pub const DEVICE_REFUSED_REPLY: &str = "email-refused";
/// Replaces it for an answer to a confirmation request, which only version 7 recognizes. A resolved chat stays resolved.
pub const DEVICE_CONFIRMATION_ANSWER: &str = "email-confirmation";

const TRIMMED_CID_PREFIX: &str = "trimmed-";
const OMISSION_CID_PREFIX: &str = "omitted-";
const REFUSED_CID_PREFIX: &str = "email-refused-";

/// The cid of the first note with a refused reply, by which the console recognizes it. `hash` is ASCII.
pub fn refused_note_cid(hash: &str) -> String {
    REFUSED_CID_PREFIX.chars().chain(hash.chars()).take(CID_BYTES_MAX).collect()
}

/// The email's own text, if this is the first note with a refused reply. It follows a heading and an empty line.
pub(crate) fn refused_reply_text(body: &EventBody) -> Option<&str> {
    match body {
        EventBody::Act { device, cid, act: Act::Note { text, .. }, .. }
            if [DEVICE_REFUSED_REPLY, DEVICE_CONFIRMATION_ANSWER].contains(&device.as_str())
                && cid.as_str().starts_with(REFUSED_CID_PREFIX) =>
        {
            Some(text.split_once("\n\n").map_or(text, |(_, own)| own))
        }
        _ => None,
    }
}

/// The cid of the note with the lines that were trimmed from the email at `seq`. It is stored, so it must never change.
pub fn trimmed_note_cid(seq: u64) -> String {
    format!("{TRIMMED_CID_PREFIX}{seq}")
}

/// The cid of the note that lists what was left out of the email at `seq`. It is stored, so it must never change.
pub fn omission_note_cid(seq: u64) -> String {
    format!("{OMISSION_CID_PREFIX}{seq}")
}

/// The seq of the email whose trimmed lines this note holds. `None` for every other event.
pub fn trimmed_note_target(body: &EventBody) -> Option<u64> {
    seq_in_note_cid(body, DEVICE, TRIMMED_CID_PREFIX)
}

/// The seq of the email that this note quotes, as trimmed lines or as omissions. `None` for every other event.
pub fn quoted_email(body: &EventBody) -> Option<u64> {
    trimmed_note_target(body).or_else(|| seq_in_note_cid(body, DEVICE_EMAIL, OMISSION_CID_PREFIX))
}

fn seq_in_note_cid(body: &EventBody, sender: &str, prefix: &str) -> Option<u64> {
    match body {
        EventBody::Act { from: Party::System, device, cid, act: Act::Note { .. }, .. } if device.as_str() == sender => {
            cid.as_str().strip_prefix(prefix)?.parse().ok()
        }
        _ => None,
    }
}

impl Session {
    /// Puts the chat before an agent if the note at `seq` has a refused reply, because no list shows a closed chat's
    /// notes.
    pub(crate) fn review_refused_reply(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        timers: &mut TimerQueue,
        seq: u64,
    ) -> Result<(), ApplyError> {
        let Some(note) = self.log.find(rows, self.id, seq)? else { return Ok(()) };
        let EventBody::Act { device, .. } = &note.body else { return Ok(()) };
        let answers_confirmation = device.as_str() == DEVICE_CONFIRMATION_ANSWER
            && work.has(Feature::Outbox)
            && refused_reply_text(&note.body).is_some();
        let is_refused_reply = device.as_str() == DEVICE_REFUSED_REPLY;
        match self.last_agent {
            // The visitor would see an agent join without a message, and the sender may be a stranger.
            Some(agent) if answers_confirmation && self.open.is_none() && !self.has_status(SPAM) => {
                work.mail(Mail::Mentioned { agent, site: self.site, session: self.id, seq });
            }
            _ if answers_confirmation || is_refused_reply => self.review_chat(work, timers, seq),
            _ => {}
        }
        Ok(())
    }

    /// Makes a chat wait for an agent, because of an email that it does not show. `seq` is its newest event.
    pub(in crate::session) fn review_chat(&mut self, work: &mut Work, timers: &mut TimerQueue, seq: u64) {
        let id = self.id;
        if self.has_status(SPAM) || self.merged_into.is_some() {
            return;
        }
        if self.conversations == 0 {
            // The visitor has signed in, and has not written since.
            self.log_act(id, work, Party::System, Act::Reopen { conversation: 0 });
            self.begin(id, work, seq, None, &Default::default());
        } else {
            self.return_to_agents(work, timers);
        }
        if self.turn() == Turn::Theirs {
            self.owe_from_now(work);
            self.report_load(work);
        }
    }

    /// Reopens a resolved chat with its number and agent, before a visitor's message that is an answer by email.
    pub(in crate::session) fn reopen_for_email(&mut self, work: &mut Work, timers: &mut TimerQueue, device: &str) {
        let is_resolved_chat = self.open.is_none() && self.link.get().is_none() && self.last_agent.is_some();
        if device == DEVICE_EMAIL
            && work.has(Feature::Outbox)
            && is_resolved_chat
            && self.conversations > 0
            && !self.is_encrypted
            && !self.has_status(SPAM)
        {
            self.return_to_agents(work, timers);
        }
    }

    /// If the note at `seq` quotes an email that was recalled before the note was stored, the email's seq.
    pub(crate) fn recalled_email_of_note(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        seq: u64,
    ) -> Result<Option<u64>, ApplyError> {
        let target = self.log.find(rows, id, seq)?.and_then(|note| quoted_email(&note.body));
        let Some(target) = target.filter(|target| *target > self.log.archived.last()) else { return Ok(None) };
        Ok(self.log.find(rows, id, target)?.filter(|email| is_recalled(&email.body)).map(|_| target))
    }

    /// Makes an edit or a recall private if it refers to the author's own note. Deleted and archived notes cannot be
    /// changed.
    pub(crate) fn private_if_about_note(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        author: Author,
        content: SendContent,
    ) -> Result<SendContent, ApplyError> {
        let SendContent::Act(act @ (Act::Edit { seq, .. } | Act::Recall { seq })) = &content else {
            return Ok(content);
        };
        if !OldFeature::EditableNotes.is_in(author.version)
            || author.party == Party::Visitor
            || *seq <= self.log.archived.last()
        {
            return Ok(content);
        }
        let is_own_note = self.log.find(rows, id, *seq)?.is_some_and(|event| match event.body.note() {
            _ if matches!((&event.body, act), (EventBody::Encrypted(_), Act::Edit { .. })) => false,
            Some((from, text, _)) => from == author.party && !(text.is_empty() && event.body.attachments().is_empty()),
            _ => false,
        });
        Ok(if is_own_note { SendContent::Private { act: act.clone(), attachments: Vec::new() } } else { content })
    }

    /// Returns the reason to reject a private act, or `None` if it is allowed.
    pub(crate) fn check_private(&self, author: Author, act: &Act, has_files: bool) -> Option<Rejection> {
        let check_age = |seq: u64| (self.log.head() - seq > PRECONDITION_SCAN_MAX).then_some(Rejection::TooLate);
        self.check_site(author).or_else(|| match act {
            Act::Note { mentions, .. } if mentions.len() > MENTIONS_MAX => Some(Rejection::ActInvalid),
            Act::Note { text, .. } if text.is_empty() && has_files => None,
            Act::Note { text, .. } => check_text(text),
            Act::Edit { seq, text } => check_text(text).or_else(|| check_age(*seq)),
            Act::Recall { seq } => check_age(*seq),
            _ => Some(Rejection::ActInvalid),
        })
    }

    /// Replaces or deletes the text of the note at `target`, and clears its earlier edits. Returns the attachments that
    /// must be deleted.
    pub(crate) fn rewrite_note(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        target: u64,
        new_text: Option<String>,
    ) -> Result<Vec<AttachmentId>, ApplyError> {
        let mut events =
            history::read(rows, id, &self.log, HistoryRange::After(target - 1), usize::MAX, usize::MAX)?.events;
        // The last event is this change.
        events.pop();
        let (mut changes, mut files) = (BTreeMap::new(), Vec::new());
        for event in events {
            let is_edit = matches!(event.body.act(), Some((_, Act::Edit { seq, .. })) if *seq == target);
            if event.seq != target && !is_edit {
                continue;
            }
            let mut body = event.body.clone();
            let act = match &mut body {
                EventBody::Act { act, .. } => act,
                EventBody::Private(private) => {
                    if new_text.is_none() {
                        files.extend(private.attachments.drain(..).map(|file| file.id));
                    }
                    &mut private.act
                }
                EventBody::Encrypted(note) => {
                    files.extend(note.attachments.iter().map(|file| file.id));
                    changes.insert(event.seq, encrypted::recalled(note));
                    continue;
                }
                _ => continue,
            };
            match act {
                Act::Note { text, .. } => *text = new_text.clone().unwrap_or_default(),
                Act::Edit { text, .. } => text.clear(),
                _ => {}
            }
            changes.insert(event.seq, body);
        }
        self.log.amend(rows, id, changes)?;
        Ok(files)
    }
}
