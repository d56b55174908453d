//! Reads events that may have been moved to the archive: when a read misses an object, it is fetched through `Hooks`
//! and the read is repeated.
//! Invariant: the state is not locked during a fetch from the archive, and apply never reads the archive.

use super::Shard;
use chat::{ApplyError, Archived, Rows, WithObjects};
use proto::log::command::Event;
use proto::model::archive::ArchivedObject;
use proto::peer::{Refused, ShardReply};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of objects that one read may fetch. A page of history needs a few; a page of a feed needs at worst
/// one per session.
const OBJECTS_MAX: usize = 512;

/// The events that one object of the archive holds.
pub type ObjectEvents = Arc<Vec<Arc<Event>>>;

/// The objects that were fetched for one read so far, by name.
type Objects = BTreeMap<String, Archived>;

/// The result of one read, and the objects it needed that the archive has lost.
type Attempt<T> = (Result<T, ApplyError>, BTreeSet<String>);

impl Shard {
    /// Like [`Shard::read`], but includes archived events. `read` is called again after each missing object was
    /// fetched.
    /// # Errors
    /// The errors of [`Shard::read`], and `Refused::ArchiveUnavailable` when an archived object is currently
    /// unavailable.
    pub async fn read_with_archive<T>(
        &self,
        mut read: impl FnMut(&mut chat::Shard, &dyn Rows) -> Result<T, ApplyError>,
    ) -> Result<T, ShardReply> {
        let mut objects = Objects::new();
        loop {
            let attempt = self.read(|state, rows| attempt(state, rows, &objects, &mut read)).await?;
            if let Some(found) = self.resolve(attempt, &mut objects).await? {
                return Ok(found);
            }
        }
    }

    /// Like [`Shard::peek`], but includes archived events.
    /// # Errors
    /// The errors of [`Shard::read_with_archive`], except for `NotLeader`.
    pub async fn peek_with_archive<T>(
        &self,
        mut read: impl FnMut(&mut chat::Shard, &dyn Rows) -> Result<T, ApplyError>,
    ) -> Result<T, ShardReply> {
        let mut objects = Objects::new();
        loop {
            let attempt = self.peek(|state, rows| attempt(state, rows, &objects, &mut read));
            if let Some(found) = self.resolve(attempt, &mut objects).await? {
                return Ok(found);
            }
        }
    }

    /// Like [`Shard::peek_with_archive`], but events that the archive has lost are treated as erased.
    /// # Errors
    /// The errors of [`Shard::peek_with_archive`].
    pub async fn peek_skipping_lost<T>(
        &self,
        mut read: impl FnMut(&mut chat::Shard, &dyn Rows) -> Result<T, ApplyError>,
    ) -> Result<T, ShardReply> {
        let mut objects = Objects::new();
        loop {
            let (found, lost) = self.peek(|state, rows| attempt(state, rows, &objects, &mut read));
            self.report_lost(&lost);
            if let Some(found) = self.resolve((found, BTreeSet::new()), &mut objects).await? {
                return Ok(found);
            }
        }
    }

    /// Like [`Shard::peek_skipping_lost`], for callers that block. Call it only on a task of the runtime.
    /// # Errors
    /// `Archived` when an archived object is currently unavailable, and every error that `read` returns.
    pub fn peek_blocking<T>(
        &self,
        read: impl FnMut(&mut chat::Shard, &dyn Rows) -> Result<T, ApplyError>,
    ) -> Result<T, ApplyError> {
        self.peek_reporting_loss(read).map(|(found, _)| found)
    }

    /// Like [`Shard::peek_blocking`], and also returns whether any event of the result was lost.
    /// # Errors
    /// The errors of [`Shard::peek_blocking`].
    pub fn peek_reporting_loss<T>(
        &self,
        mut read: impl FnMut(&mut chat::Shard, &dyn Rows) -> Result<T, ApplyError>,
    ) -> Result<(T, bool), ApplyError> {
        let mut objects = Objects::new();
        loop {
            let (found, lost) = self.peek(|state, rows| attempt(state, rows, &objects, &mut read));
            let object = match found {
                Err(ApplyError::Archived(object)) if is_new(&objects, &object) => object,
                Err(error) => return Err(error),
                Ok(found) => {
                    self.report_lost(&lost);
                    return Ok((found, !lost.is_empty()));
                }
            };
            let fetch = self.hooks.fetch_archived((*object).clone());
            let fetched = crate::blocking::in_place(|| tokio::runtime::Handle::current().block_on(fetch));
            let Some(archived_object) = fetched else { return Err(ApplyError::Archived(object)) };
            objects.insert(object.name, archived_object);
        }
    }

    /// Converts an attempt into the caller's result. `None` means that an object was fetched and the read must be
    /// repeated. A lost object is reported only by the next read, because its events may have been erased during the
    /// fetch.
    async fn resolve<T>(&self, (found, lost): Attempt<T>, objects: &mut Objects) -> Result<Option<T>, ShardReply> {
        const ARCHIVE_UNAVAILABLE: ShardReply = ShardReply::Refused(Refused::ArchiveUnavailable);
        if !lost.is_empty() {
            self.report_lost(&lost);
            // Return an error, because a page without these events would suggest that they never existed.
            return Err(ARCHIVE_UNAVAILABLE);
        }
        let object = match found {
            Ok(found) => return Ok(Some(found)),
            Err(ApplyError::Archived(object)) if is_new(objects, &object) => *object,
            Err(ApplyError::Archived(_)) => return Err(ARCHIVE_UNAVAILABLE),
            Err(error) => return Err(self.halt(&error.to_string())),
        };
        let name = object.name.clone();
        let archived_object = self.hooks.fetch_archived(object).await.ok_or(ARCHIVE_UNAVAILABLE)?;
        objects.insert(name, archived_object);
        Ok(None)
    }

    fn report_lost(&self, lost: &BTreeSet<String>) {
        lost.iter().for_each(|object| self.hooks.report_lost_object(object));
    }
}

fn attempt<T>(
    state: &mut chat::Shard,
    rows: &dyn Rows,
    objects: &Objects,
    read: &mut impl FnMut(&mut chat::Shard, &dyn Rows) -> Result<T, ApplyError>,
) -> Attempt<T> {
    let rows = WithObjects::new(rows, objects);
    let found = read(state, &rows);
    (found, rows.into_lost())
}

/// Without this check, an object that does not hold the expected events would be fetched again forever.
fn is_new(objects: &Objects, object: &ArchivedObject) -> bool {
    objects.len() < OBJECTS_MAX && !objects.contains_key(&object.name)
}
