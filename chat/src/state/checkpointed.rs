//! What a checkpoint and the cache need from each part of a shard's state.
//! Invariant: `checkpointed!` lists every field of a struct, so a new table does not compile until it is saved.

use crate::state::rows::Changes;
use proto::codec::{Frozen, encode};
use proto::ids::SessionId;

/// A checkpoint that is being collected.
#[derive(Default)]
pub(crate) struct Checkpoint {
    pub changes: Changes,
    pub version: u16,
    pub clock_ms: u64,
    /// The sessions whose stored events are rewritten.
    pub amended: Vec<SessionId>,
}

impl Checkpoint {
    /// Writes a row, or deletes it if `row` is `None`.
    pub fn put<T: Frozen>(&mut self, key: Vec<u8>, row: Option<&T>) {
        self.changes.push((key, row.map(encode)));
    }
}

/// The kinds of sizes, all approximate and in bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Size {
    Cached,
    /// The size of the next checkpoint.
    Dirty,
    /// `Cached`, counted from scratch to check the running count.
    #[cfg(test)]
    Recounted,
}

pub(crate) trait Checkpointed {
    /// Adds the rows that have changed.
    fn save(&mut self, checkpoint: &mut Checkpoint);
    /// Ends the checkpoint. If it was not `written`, the next one must have its rows again.
    fn saved(&mut self, written: bool);
    fn size(&self, kind: Size) -> usize;
    /// Appends the last use and the size of every evictable value.
    fn evictable(&self, _uses: &mut Vec<(u64, usize)>) {}
    /// Drops the evictable values that were last used at `last_used` or before.
    fn evict_until(&mut self, _last_used: u64) {}
}

/// A value of a `Table` with keys of type `K`.
pub(crate) trait TableRow<K> {
    /// False if the value must stay in memory, or is dropped in another way.
    const IS_EVICTABLE: bool = true;
    fn write(&mut self, key: K, checkpoint: &mut Checkpoint);
    /// May free the data that was written.
    fn written(&mut self, _is_written: bool) {}
}

/// Implements `Checkpointed` for a struct. Its `tables` are saved in this order, and its `other` fields are not.
macro_rules! checkpointed {
    ($name:ident { tables: [$($table:ident),* $(,)?], other: [$($other:ident),*] $(,)? }) => {
        const _: () = {
            use $crate::state::checkpointed::{Checkpoint, Checkpointed, Size};

            impl Checkpointed for $name {
                fn save(&mut self, checkpoint: &mut Checkpoint) {
                    let $name { $($table,)* $($other: _,)* } = self;
                    $($table.save(checkpoint);)*
                }

                fn saved(&mut self, written: bool) {
                    $(self.$table.saved(written);)*
                }

                fn size(&self, kind: Size) -> usize {
                    0 $(+ self.$table.size(kind))*
                }

                fn evictable(&self, uses: &mut Vec<(u64, usize)>) {
                    $(self.$table.evictable(uses);)*
                }

                fn evict_until(&mut self, last_used: u64) {
                    $(self.$table.evict_until(last_used);)*
                }
            }
        };
    };
}

pub(crate) use checkpointed;
