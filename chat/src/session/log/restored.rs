//! During a restore, reapplies the recalls and merges that happened after the backup was taken. They were checked when
//! they happened, so no time limit or access rule applies.
//! Invariant: these changes bypass the Raft log, so they may be applied only to a shard that is being restored.

use crate::apply::Shard;
use crate::archive::is_message;
use crate::earlier::OldFeature;
use crate::outcome::ApplyError;
use crate::session::identity::merge::MergeInitiator;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use proto::ids::SessionId;
use proto::log::command::{EventBody, Mail, Party};
use proto::model::action::{Act, PrivateAct};

/// The device name of a repeated recall.
const DEVICE: &str = "restore";

impl Shard {
    /// Returns the author of the message or note with this seq and time, and whether it is a note. Returns `None` if it
    /// has no content that can change.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn amendable(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        (seq, sent_ms): (u64, u64),
    ) -> Result<Option<(Party, bool)>, ApplyError> {
        if self.with_session(rows, id, |session| seq > session.log.archived.last())? != Some(true) {
            return Ok(None);
        }
        let Some(event) = self.event(rows, id, seq)?.filter(|event| event.ts_ms == sent_ms) else { return Ok(None) };
        Ok(match event.body.note() {
            Some((_, "", _)) if event.body.attachments().is_empty() => None,
            Some((from, ..)) => self.work.has(OldFeature::EditableNotes).then_some((from, true)),
            None => event.body.message_author().filter(|_| is_message(&event.body)).map(|from| (from, false)),
        })
    }

    /// Recalls the message, or deletes the note, with this seq and time. Returns false if the session does not have it.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn repeat_recall(
        &mut self,
        rows: &dyn Rows,
        now_ms: u64,
        id: SessionId,
        (seq, sent_ms): (u64, u64),
    ) -> Result<bool, ApplyError> {
        let Some((from, is_note)) = self.amendable(rows, id, (seq, sent_ms))? else { return Ok(false) };
        self.begin(now_ms);
        let (work, timers) = (&mut self.work, &mut self.timers);
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(false) };
        let session = guard.change();
        let (device, n, cid, act) = (DEVICE.into(), 0, "".into(), Act::Recall { seq });
        let body = if is_note {
            EventBody::Private(Box::new(PrivateAct { from, device, n, cid, act, attachments: Vec::new() }))
        } else {
            EventBody::Act { from, device, n, cid, act }
        };
        let event = session.log.append(work.clock_ms, body);
        let recall_seq = event.seq;
        work.event(session.site, id, event);
        let files = if is_note {
            session.rewrite_note(rows, id, seq, None)?
        } else {
            session.apply_act(rows, id, work, timers, (from, recall_seq), Act::Recall { seq })?
        };
        drop(guard);
        for file in files {
            self.attachments.remove(rows, work, timers, &mut self.objects, (id, file))?;
        }
        self.roll_up(rows)?;
        self.work.journal.end();
        Ok(true)
    }

    /// Whether the session exists, and its visitor is not erased.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn has_visitor(&self, rows: &dyn Rows, id: SessionId) -> Result<bool, ApplyError> {
        Ok(self.with_session(rows, id, Session::is_forgotten)? == Some(false))
    }

    /// Merges the session into another one, whose visitor may be verified. Returns the mails that the other session
    /// must receive.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn repeat_merge(
        &mut self,
        rows: &dyn Rows,
        now_ms: u64,
        id: SessionId,
        (into, is_verified): (SessionId, bool),
    ) -> Result<Vec<Mail>, ApplyError> {
        if self.with_session(rows, id, |session| session.merged_into.is_none_or(|known| known == into))? != Some(true) {
            return Ok(Vec::new());
        }
        self.begin(now_ms);
        self.revoke_keys_for_merge(rows, id)?;
        // The initiator was not recorded, so infer it. A merge by a visitor copies fewer details, and its target is
        // always a verified session.
        let by = if is_verified { MergeInitiator::Visitor } else { MergeInitiator::Agent };
        let mails = self.move_out(rows, id, into, by)?;
        self.roll_up(rows)?;
        self.work.journal.end();
        Ok(mails)
    }
}
