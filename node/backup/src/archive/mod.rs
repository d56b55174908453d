//! Stores old events and files in the archive: a directory or an S3-compatible store.
//! Invariant: no reader waits for it longer than `FETCH_TIMEOUT`, and an object is used only if its checksum matches.

mod backups;
mod cleanup;
mod encrypted;
mod files;
mod inherited;
mod marker;
mod mover;
mod pack;
pub mod retention;
mod round;
#[cfg(test)]
mod tests;

use crate::backup::{BackupError, BackupLocation};
use actix_web::web::Bytes;
use chat::Archived;
use cluster::shard::ObjectEvents;
use node_base::telemetry::warnings::{self, Warning};
use node_base::util::byte_cache::Cache;
use node_base::util::circuit_breaker::{Breaker, State};
use parking_lot::Mutex;
use proto::model::archive::{ArchivedObject, FileObject};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;

pub(crate) use backups::Lookup;
pub use files::watch as watch_files;
pub use mover::watch;
pub(crate) use pack::range_in;

/// Time limit for fetching an object.
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for deleting an object, or for storing a small one.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
/// Storing an object also gets the time that it needs at this rate: half of a link of 2 Mbit/s.
const BYTES_PER_S_MIN: u64 = 125_000;
/// The maximum number of concurrent fetches. Further fetches wait, within the same time limit.
const FETCHES_MAX: usize = 16;
/// The size limit of each of the two caches, for events and for file parts. Events are counted by their uncompressed
/// size and take about twice that in memory.
const CACHE_BYTES_MAX: usize = 16 << 20;
/// The maximum number of lost objects that are logged.
const LOST_MAX: usize = 1_000;
/// The object that marks a location as the archive. The empty mount point of an unmounted disk does not have it.
pub const MARKER: &str = "everdesk-archive";

/// A node's access to the archive.
pub struct Archive {
    /// `None` if no archive is configured. Nothing is moved in that case.
    place: Option<BackupLocation>,
    /// True for an S3-compatible store, false for a directory.
    is_object_store: bool,
    events: Mutex<Cache<String, ObjectEvents>>,
    /// Keyed by object name and part number.
    files: Mutex<Cache<(String, usize), Bytes>>,
    breaker: Mutex<Breaker>,
    /// Objects that were reported as lost, and have been neither read nor deleted since.
    lost: Mutex<BTreeSet<String>>,
    fetches: Semaphore,
    keys: encrypted::Keys,
    /// Held while an object is deleted or rewritten.
    deleting: tokio::sync::Mutex<()>,
}

/// Why an archive operation failed.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// Start the node with `--archive`.
    #[error("no archive is configured on this node")]
    None,
    /// Check the directory or the store.
    #[error("{0}")]
    Location(#[from] BackupError),
    #[error("the archive request timed out")]
    Timeout,
    #[error("archive requests are paused after repeated failures")]
    CircuitOpen,
    /// The object differs from what was stored: restore it from a copy of the archive.
    #[error("an object is damaged: {0}")]
    Damaged(String),
    #[error("the object is encrypted, and no master key of this node opens its data key {0}")]
    NoKey(at_rest::KeyId),
    #[error("cannot read the archive's data key {0}")]
    Key(String),
    /// The archive works, but does not have this object.
    #[error("the object was not found")]
    Missing,
    /// Check the directory or the store: objects were written before, but the marker is missing.
    #[error("the marker {MARKER} is missing: check that --archive points to the right location")]
    WrongLocation,
    /// Create the marker file; see docs/operate/archive.md.
    #[error("the directory has no {MARKER} file: if it is the right archive directory, create that file in it")]
    Unmarked,
}

impl Archive {
    /// `place` is a directory or an `s3://` URL, as for [`BackupLocation::open`].
    /// # Errors
    /// The location has an unknown format.
    pub fn open(place: Option<&str>) -> Result<Arc<Archive>, BackupError> {
        let is_object_store = place.is_some_and(|text| text.starts_with("s3://"));
        let place = place.map(|text| BackupLocation::open(text, true)).transpose()?;
        Ok(Arc::new(Archive {
            place,
            is_object_store,
            events: Mutex::new(Cache::new(CACHE_BYTES_MAX)),
            files: Mutex::new(Cache::new(CACHE_BYTES_MAX)),
            breaker: Mutex::new(Breaker::default().named("the archive")),
            lost: Mutex::default(),
            fetches: Semaphore::new(FETCHES_MAX),
            keys: Default::default(),
            deleting: Default::default(),
        }))
    }

    pub fn is_configured(&self) -> bool {
        self.place.is_some()
    }

    fn place(&self) -> Result<&BackupLocation, ArchiveError> {
        self.place.as_ref().ok_or(ArchiveError::None)
    }

    /// The events of an object.
    /// # Errors
    /// Why the events cannot be read. The error was logged, except for `Missing`: see [`Archive::report_lost`].
    pub async fn fetch(&self, object: ArchivedObject) -> Result<ObjectEvents, ArchiveError> {
        if let Some(known) = self.events.lock().get(&object.name) {
            return Ok(known);
        }
        let events = self.fetch_within(&object.name, self.read(&object)).await?;
        self.events.lock().put(object.name, object.plain_bytes as usize, events.clone());
        Ok(events)
    }

    /// Like [`Archive::fetch`], with the result that the cluster expects. `None` means that the caller should retry
    /// later.
    pub async fn fetched(&self, object: ArchivedObject) -> Option<Archived> {
        match self.fetch(object).await {
            Ok(events) => Some(Archived::Events(events)),
            Err(ArchiveError::Missing) => Some(Archived::Lost),
            Err(_) => None,
        }
    }

    /// A part of a file. Every part but the last has `proto::model::archive::FILE_PART_BYTES` bytes.
    /// # Errors
    /// As [`Archive::fetch`].
    pub async fn fetch_part(&self, object: &FileObject, part: usize) -> Result<Bytes, ArchiveError> {
        let key = (object.name.clone(), part);
        if let Some(known) = self.files.lock().get(&key) {
            return Ok(known);
        }
        let bytes = self.fetch_within(&object.name, self.read_part(object, part)).await?;
        self.files.lock().put(key, bytes.len(), bytes.clone());
        Ok(bytes)
    }

    /// Reads an object within the time limit, unless the circuit breaker is open.
    async fn fetch_within<T>(
        &self,
        name: &str,
        read: impl Future<Output = Result<T, ArchiveError>>,
    ) -> Result<T, ArchiveError> {
        let started = Instant::now();
        let fetched = match tokio::time::timeout(FETCH_TIMEOUT, self.fetch_guarded(Box::pin(read))).await {
            Ok(fetched) => fetched,
            Err(_) => {
                self.breaker.lock().record_result(Instant::now(), false, false);
                Err(ArchiveError::Timeout)
            }
        };
        let result = if fetched.is_ok() { "ok" } else { "failed" };
        metrics::counter!("chat_archive_fetched_total", "result" => result).increment(1);
        match &fetched {
            Ok(_) => {
                metrics::histogram!("chat_archive_fetch_seconds").record(started.elapsed().as_secs_f64());
                self.forget_lost(name);
            }
            // The object may just have been erased, so the caller checks the shard again.
            Err(ArchiveError::CircuitOpen | ArchiveError::Missing) => {}
            Err(error) => tracing::warn!(object = name, %error, "failed to read an archive object"),
        }
        fetched
    }

    /// Logs once that an object is lost: it is missing although the log still refers to it. Readers keep requesting it.
    pub fn report_lost(&self, name: &str) {
        let mut lost = self.lost.lock();
        if lost.len() < LOST_MAX && lost.insert(name.to_owned()) {
            metrics::counter!("chat_archive_lost_total").increment(1);
            tracing::error!(object = name, "an object is missing from the archive");
            warn_of_lost(lost.len());
        }
    }

    /// Call this when an object is back, or no longer needed.
    fn forget_lost(&self, name: &str) {
        let mut lost = self.lost.lock();
        if lost.remove(name) {
            warn_of_lost(lost.len());
        }
    }

    async fn fetch_guarded<T>(&self, read: impl Future<Output = Result<T, ArchiveError>>) -> Result<T, ArchiveError> {
        self.place()?;
        let _permit = self.fetches.acquire().await.map_err(|_| ArchiveError::CircuitOpen)?;
        let is_trial = match self.breaker.lock().state(Instant::now()) {
            State::Open(_) => return Err(ArchiveError::CircuitOpen),
            State::Trial => true,
            State::Closed => false,
        };
        if is_trial && !self.breaker.lock().try_once(Instant::now(), FETCH_TIMEOUT) {
            return Err(ArchiveError::CircuitOpen);
        }
        let mut read = read.await;
        if matches!(read, Err(ArchiveError::Missing)) && !self.has_marker().await.unwrap_or(false) {
            read = Err(ArchiveError::WrongLocation);
        }
        // One damaged or missing object does not mean that the others cannot be read.
        let is_success =
            matches!(read, Ok(_) | Err(ArchiveError::Damaged(_) | ArchiveError::Missing | ArchiveError::NoKey(_)));
        self.breaker.lock().record_result(Instant::now(), is_success, is_trial);
        read
    }

    /// Writes an object and reads it back.
    async fn store(&self, object: &ArchivedObject, bytes: Vec<u8>) -> Result<(), ArchiveError> {
        let timeout = store_timeout(bytes.len() as u64);
        let write = async {
            self.put(&object.name, bytes).await?;
            self.read(object).await.map(drop)
        };
        tokio::time::timeout(timeout, write).await.map_err(|_| ArchiveError::Timeout)?
    }

    /// Deletes an object. It may be deleted already.
    async fn delete(&self, name: &str) -> Result<(), ArchiveError> {
        let place = self.place()?;
        self.events.lock().remove(&name.to_owned());
        self.forget_lost(name);
        // File parts may stay in the cache. They are never read, because the log no longer refers to the object.
        let delete = async {
            // A missing object counts as deleted only if the location really is the archive.
            if !self.has_marker().await? {
                return Err(ArchiveError::WrongLocation);
            }
            let _deleting = self.deleting.lock().await;
            Ok(place.delete(std::iter::once(name.to_owned())).await?)
        };
        tokio::time::timeout(WRITE_TIMEOUT, delete).await.map_err(|_| ArchiveError::Timeout)?
    }

    /// Whether the location has the archive's marker.
    async fn has_marker(&self) -> Result<bool, ArchiveError> {
        const MARKER_BYTES_MAX: u64 = 1 << 10;
        Ok(self.place()?.get(MARKER, MARKER_BYTES_MAX).await?.is_some())
    }

    /// Writes the marker to an object store. For a directory the operator must do it, because an empty one may be the
    /// mount point of an unmounted disk.
    async fn create_marker(&self) -> Result<(), ArchiveError> {
        if !self.is_object_store {
            return Err(ArchiveError::Unmarked);
        }
        let text = b"Events of conversations. See docs/operate/archive.md of Everdesk.\n".to_vec();
        Ok(self.place()?.put(MARKER, text).await?)
    }

    async fn read(&self, object: &ArchivedObject) -> Result<ObjectEvents, ArchiveError> {
        let bytes = self.get(&object.name, pack::PACKED_BYTES_MAX).await?;
        pack::unpack(object, &bytes).map(Arc::new).map_err(ArchiveError::Damaged)
    }
}

/// Time limit for writing an object and reading it back.
fn store_timeout(bytes: u64) -> Duration {
    WRITE_TIMEOUT + Duration::from_secs(2 * bytes / BYTES_PER_S_MIN)
}

fn warn_of_lost(count: usize) {
    let warning = (count > 0).then_some(Warning::ArchiveLost { count });
    warnings::update(warning, |known| matches!(known, Warning::ArchiveLost { .. }), "no archive object is missing now");
}
