//! The events of one session. The newest are in memory, and the rest are in block rows.
//! Invariant: seqs start at 1 and have no gaps. Unwritten events and the events of the open block are always in memory.

use crate::archive::ArchivedLog;
use crate::attachments::attachment_bytes;
use crate::limits::{
    BLOCK_BYTES_MAX, BLOCK_EVENTS_MAX, BLOCK_SEAL_BYTES, BLOCK_SEAL_EVENTS, WINDOW_BYTES, WINDOW_EVENTS,
};
use crate::outcome::ApplyError;
use crate::session::log::event_rewrite::ChangedBlocks;
use crate::state::keys;
use crate::state::rows::{self, BlockRow, Changes, Rows, corrupt};
use proto::codec::{self, Frozen};
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody};
use std::collections::VecDeque;
use std::sync::Arc;

/// The numbered events of a session.
pub(crate) struct Log {
    /// The newest events, up to `head`.
    events: VecDeque<Arc<Event>>,
    head: u64,
    /// The time of the last event. It is copied here because the event itself is rarely in the CPU cache.
    last_ts_ms: u64,
    /// The first seqs of the blocks that are not fully written. The last one is the open block, which receives the next
    /// event.
    starts: VecDeque<u64>,
    open_bytes: usize,
    /// Events up to this seq are in rows.
    written: u64,
    /// Events up to this seq are in the checkpoint that is being written.
    writing: u64,
    bytes: usize,
    /// Blocks with events that were changed after they had been written to rows.
    pub amended: ChangedBlocks,
    /// The oldest events, which are in the archive.
    pub archived: ArchivedLog,
}

/// The size of an event in memory, which is nearly that of its row.
pub(crate) fn event_bytes(event: &Event) -> usize {
    let text = match &event.body {
        EventBody::Message { device, cid, text, attachments, .. } => {
            let files: usize = attachments.iter().map(attachment_bytes).sum();
            device.len() + cid.len() + text.len() + files
        }
        EventBody::Act { device, cid, act, .. } => device.len() + cid.len() + act.text_bytes(),
        EventBody::Private(private) => {
            let files: usize = private.attachments.iter().map(attachment_bytes).sum();
            size_of_val(&**private) + private.act.text_bytes() + files
        }
        EventBody::Encrypted(encrypted) => {
            let files: usize = encrypted.attachments.iter().map(attachment_bytes).sum();
            size_of_val(&**encrypted) + encrypted.envelope.wrapped.0.len() + encrypted.envelope.data.0.len() + files
        }
        EventBody::Headers(headers) => crate::session::channels::thread::headers_bytes(headers),
        EventBody::Closed { reason, .. } => reason.len(),
        EventBody::Delivery(state) => size_of_val(&**state) + state.detail.len() + state.platform_id.len(),
        EventBody::BotTurn(turn) => {
            let choices = turn.dialog.choices.len() * crate::limits::CHOICE_BYTES_MAX;
            size_of_val(&**turn) + choices + turn.record.entries.iter().map(String::len).sum::<usize>()
        }
        EventBody::BotRecord { record, .. } => {
            size_of_val(&**record) + record.entries.iter().map(String::len).sum::<usize>()
        }
        EventBody::Assigned { .. } | EventBody::Queued { .. } | EventBody::Gone | EventBody::Erased { .. } => 0,
    };
    size_of::<Event>() + text
}

/// Encodes these events as a [`BlockRow`]. Building the row itself would clone and drop each `Arc`, which is slow for
/// events that have left the CPU cache.
pub(crate) fn encode_block(events: &[&Arc<Event>]) -> Vec<u8> {
    codec::encode_bare(&(BlockRow::TAG, events))
}

impl Log {
    pub(crate) fn new() -> Log {
        Log {
            events: VecDeque::new(),
            head: 0,
            last_ts_ms: 0,
            starts: VecDeque::from([1]),
            open_bytes: 0,
            written: 0,
            writing: 0,
            bytes: 0,
            amended: ChangedBlocks::default(),
            archived: ArchivedLog::default(),
        }
    }

    /// Loads the log from rows. Only the open block is read.
    pub(crate) fn load(rows: &dyn Rows, session: SessionId, head: u64, block_first: u64) -> Result<Log, ApplyError> {
        rows::check_counters("session", &[head, block_first])?;
        let mut events = VecDeque::new();
        if block_first == 0 {
            return Err(corrupt("session", "seq must start at 1"));
        }
        if block_first <= head {
            let block: BlockRow = rows::read(rows, "block", &keys::block(session, block_first))?
                .ok_or_else(|| corrupt("block", "the open block is missing"))?;
            let is_complete = block.events.len() as u64 == head - block_first + 1;
            let is_gapless = || block.events.iter().zip(block_first..).all(|(event, seq)| event.seq == seq);
            if !is_complete || !is_gapless() {
                return Err(corrupt("block", "the open block does not end at the head"));
            }
            events = block.events.into();
        } else if block_first != head + 1 {
            return Err(corrupt("session", "the open block starts beyond the head"));
        }
        let bytes = events.iter().map(|event| event_bytes(event)).sum();
        let archived = ArchivedLog::load(rows, session, head)?;
        let last_ts_ms = match events.back() {
            Some(event) => event.ts_ms,
            None if archived.last() == head => archived.last_ms(),
            None => Log::time_of(rows, session, head)?,
        };
        Ok(Log {
            events,
            head,
            last_ts_ms,
            starts: VecDeque::from([block_first]),
            open_bytes: bytes,
            written: head,
            writing: 0,
            bytes,
            amended: ChangedBlocks::default(),
            archived,
        })
    }

    /// The time of an event; 0 if no row holds it.
    pub(crate) fn time_of(rows: &dyn Rows, session: SessionId, seq: u64) -> Result<u64, ApplyError> {
        let mut found = Ok(0);
        rows.scan(&keys::blocks(session), Some(&keys::block(session, seq)), true, &mut |_, value| {
            found = rows::decode::<BlockRow>("block", value)
                .map(|block| block.events.iter().find(|event| event.seq == seq).map_or(0, |event| event.ts_ms));
            false
        })?;
        found
    }

    pub(crate) fn head(&self) -> u64 {
        self.head
    }

    /// The time of the last event, in milliseconds since 1970, or 0 if there is none.
    pub(crate) fn last_ms(&self) -> u64 {
        self.last_ts_ms
    }

    /// The first seq of the open block, which receives the next event.
    pub(crate) fn block_first(&self) -> u64 {
        *self.starts.back().expect("the open block always has a start")
    }

    /// The lowest seq in memory; `head + 1` if there is none.
    pub(crate) fn memory_first(&self) -> u64 {
        self.head + 1 - self.events.len() as u64
    }

    /// The event, if it is in memory.
    pub(crate) fn get(&self, seq: u64) -> Option<&Arc<Event>> {
        let index = seq.checked_sub(self.memory_first())?;
        self.events.get(usize::try_from(index).ok()?)
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes + 8 * self.events.capacity() + self.amended.bytes() + self.archived.bytes()
    }

    /// Appends an event with the next seq.
    pub(crate) fn append(&mut self, ts_ms: u64, body: EventBody) -> Arc<Event> {
        let seq = self.head + 1;
        assert!(self.last_ts_ms <= ts_ms, "time never goes back within a session");
        let event = Arc::new(Event { seq, ts_ms, body });
        let bytes = event_bytes(&event);
        let open_events = seq - self.block_first();
        if open_events > 0 && (open_events >= BLOCK_EVENTS_MAX || self.open_bytes + bytes > BLOCK_BYTES_MAX) {
            self.starts.push_back(seq);
            self.open_bytes = 0;
        }
        self.head = seq;
        self.last_ts_ms = ts_ms;
        self.open_bytes += bytes;
        self.bytes += bytes;
        self.events.push_back(Arc::clone(&event));
        event
    }

    /// Returns the first seq and the events of the block that contains `seq`, or `None` if the block is fully written.
    pub(crate) fn memory_block(&self, seq: u64) -> Option<(u64, Vec<Arc<Event>>)> {
        let at = self.starts.iter().rposition(|first| *first <= seq)?;
        let end = self.starts.get(at + 1).copied().unwrap_or(self.head + 1);
        let events = (self.starts[at]..end).map(|seq| self.get(seq).cloned()).collect::<Option<_>>()?;
        Some((self.starts[at], events))
    }

    /// Replaces the event with the same seq, if it is in memory.
    pub(crate) fn replace(&mut self, event: Arc<Event>) {
        let Some(index) = event.seq.checked_sub(self.memory_first()) else { return };
        let Some(slot) = usize::try_from(index).ok().and_then(|index| self.events.get_mut(index)) else { return };
        self.bytes = self.bytes + event_bytes(&event) - event_bytes(slot);
        *slot = event;
    }

    /// Drops all events from memory after they were archived up to the head. The next checkpoint deletes their rows.
    pub(crate) fn forget(&mut self, rows: &dyn Rows, session: SessionId) -> Result<(), ApplyError> {
        let mut blocks = Vec::new();
        rows.scan(&keys::blocks(session), None, false, &mut |key, _| {
            blocks.extend(keys::last_number(key));
            true
        })?;
        // The checkpoint that is being written may contain some of these.
        blocks.extend(&self.starts);
        blocks.extend(self.amended.firsts());
        self.archived.delete_blocks(blocks);
        self.amended = ChangedBlocks::default();
        self.events = VecDeque::new();
        self.starts = VecDeque::from([self.head + 1]);
        (self.open_bytes, self.bytes, self.written) = (0, 0, self.head);
        Ok(())
    }

    /// Adds the blocks with new or changed events to a checkpoint, including the open block.
    pub(crate) fn save(&mut self, session: SessionId, out: &mut Changes) {
        self.archived.save(session, out);
        self.amended.save(session, out);
        self.writing = self.head;
        if self.head == self.written {
            return;
        }
        let open_events = self.head + 1 - self.block_first();
        if open_events >= BLOCK_SEAL_EVENTS || (open_events > 0 && self.open_bytes >= BLOCK_SEAL_BYTES) {
            self.starts.push_back(self.head + 1);
            self.open_bytes = 0;
        }
        for (index, first) in self.starts.iter().enumerate() {
            let end = self.starts.get(index + 1).copied().unwrap_or(self.head + 1);
            if end > *first && end > self.written + 1 {
                let events: Vec<_> =
                    (*first..end).map(|seq| self.get(seq).expect("unwritten blocks are in memory")).collect();
                out.push((keys::block(session, *first), Some(encode_block(&events))));
            }
        }
    }

    /// Ends a checkpoint, and drops the written events from memory, except for the newest ones.
    pub(crate) fn saved(&mut self, written: bool) {
        self.archived.saved(written);
        self.amended.saved(written);
        if !written {
            return;
        }
        self.written = self.written.max(self.writing);
        while self.starts.get(1).is_some_and(|next| *next <= self.written + 1) {
            self.starts.pop_front();
        }
        let needed_from = self.starts[0];
        while self.memory_first() < needed_from && (self.events.len() > WINDOW_EVENTS || self.bytes > WINDOW_BYTES) {
            let event = self.events.pop_front().expect("memory_first is below the head");
            self.bytes -= event_bytes(&event);
        }
        if self.events.capacity() > 4 * WINDOW_EVENTS && self.events.len() <= WINDOW_EVENTS {
            self.events.shrink_to(WINDOW_EVENTS);
        }
    }
}
