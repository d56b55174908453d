//! Rewrites stored events. The changed blocks stay in memory until a checkpoint has written them.
//! Invariant: no seq moves or disappears. Readers see a change as soon as its command is applied.

use crate::outcome::ApplyError;
use crate::session::log::event_log::{Log, event_bytes};
use crate::state::cache::DirtyState;
use crate::state::keys;
use crate::state::rows::{self, BlockRow, Changes, Rows, corrupt};
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Complete copies of the changed blocks, by first seq.
#[derive(Default)]
pub(crate) struct ChangedBlocks {
    blocks: BTreeMap<u64, Block>,
    bytes: usize,
}

struct Block {
    events: Vec<Arc<Event>>,
    dirty_state: DirtyState,
}

impl ChangedBlocks {
    /// Returns the current version of a block, if its row may hold an older one.
    pub(crate) fn block(&self, first_seq: u64) -> Option<&[Arc<Event>]> {
        self.blocks.get(&first_seq).map(|block| block.events.as_slice())
    }

    /// The first seqs of all changed blocks.
    pub(crate) fn firsts(&self) -> impl Iterator<Item = u64> + '_ {
        self.blocks.keys().copied()
    }

    fn put(&mut self, first_seq: u64, events: Vec<Arc<Event>>) {
        let block = self
            .blocks
            .entry(first_seq)
            .or_insert_with(|| Block { events: Vec::new(), dirty_state: DirtyState::Clean });
        block.events = events;
        block.dirty_state.touch();
        self.update_size();
    }

    fn update_size(&mut self) {
        self.bytes = self.blocks.values().flat_map(|block| &block.events).map(|event| event_bytes(event)).sum();
    }

    /// Adds the changed blocks to a checkpoint. Call this before adding newer events to the same blocks.
    pub(crate) fn save(&mut self, session: SessionId, out: &mut Changes) {
        for (first, block) in &mut self.blocks {
            if block.dirty_state.begin() {
                rows::save(out, keys::block(session, *first), &BlockRow { events: block.events.clone() });
            }
        }
    }

    pub(crate) fn saved(&mut self, written: bool) {
        self.blocks.retain(|_, block| {
            block.dirty_state.end(written);
            !block.dirty_state.is_clean()
        });
        self.update_size();
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}

impl Log {
    /// The event at `seq`, from memory, rows or the archive.
    pub(crate) fn find(&self, rows: &dyn Rows, session: SessionId, seq: u64) -> Result<Option<Arc<Event>>, ApplyError> {
        if seq == 0 || seq > self.head() {
            return Ok(None);
        }
        if let Some(event) = self.get(seq) {
            return Ok(Some(Arc::clone(event)));
        }
        if seq <= self.archived.last() {
            return Ok(self.archived.events(rows, seq)?.iter().find(|event| event.seq == seq).cloned());
        }
        let (_, events) = self.stored_block(rows, session, seq)?;
        Ok(events.into_iter().find(|event| event.seq == seq))
    }

    /// Like [`Log::find`], but `None` for an archived event, so that no command waits for the archive.
    pub(crate) fn find_unarchived(
        &self,
        rows: &dyn Rows,
        session: SessionId,
        seq: u64,
    ) -> Result<Option<Arc<Event>>, ApplyError> {
        if seq <= self.archived.last() { Ok(None) } else { self.find(rows, session, seq) }
    }

    /// Replaces the bodies of events, keeping their seqs and times. Each block is read and changed only once.
    pub(crate) fn amend(
        &mut self,
        rows: &dyn Rows,
        session: SessionId,
        mut changes: BTreeMap<u64, EventBody>,
    ) -> Result<(), ApplyError> {
        while let Some(seq) = changes.keys().next().copied() {
            let (first, mut events) = match self.memory_block(seq) {
                Some(block) => block,
                None => self.stored_block(rows, session, seq)?,
            };
            let left = changes.len();
            for event in &mut events {
                if let Some(body) = changes.remove(&event.seq) {
                    *event = Arc::new(Event { seq: event.seq, ts_ms: event.ts_ms, body });
                    self.replace(Arc::clone(event));
                }
            }
            if changes.len() == left {
                return Err(corrupt("block", "an event below the head is missing"));
            }
            self.amended.put(first, events);
        }
        Ok(())
    }

    /// Reads the block that contains `seq` when it is not fully in memory.
    fn stored_block(
        &self,
        rows: &dyn Rows,
        session: SessionId,
        seq: u64,
    ) -> Result<(u64, Vec<Arc<Event>>), ApplyError> {
        let mut found = Err(corrupt("block", "events below the head are missing"));
        rows.scan(&keys::blocks(session), Some(&keys::block(session, seq)), true, &mut |key, value| {
            let first = keys::last_number(key).unwrap_or(0);
            found = match self.amended.block(first) {
                Some(events) => Ok((first, events.to_vec())),
                None => rows::decode::<BlockRow>("block", value).map(|block| (first, block.events)),
            };
            false
        })?;
        found
    }
}
