//! The background work of an encrypted node: creating weekly data keys, finishing a rotation, and rewriting old files.
//! Invariant: work is recorded as done only after it is on the disk, so a restart continues it.

use super::Encryption;
use crate::archive::Archive;
use anyhow::{Context, bail};
use at_rest::{Layout, StoredFile, file_name};
use cluster::node::ClusterNode;
use cluster::shard::now_ms;
use node_base::telemetry::warnings::{self, Warning};
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
const DATA_KEY_TTL_MS: u64 = 7 * 24 * 3_600_000;
/// This rate leaves most of the disk and network capacity to messages.
const REWRITE_BYTES_PER_S: f64 = 20e6;

#[derive(Debug, Clone, Default)]
pub(super) struct MaintenanceState {
    /// Objects that the current rewrite has checked.
    pub archive_objects: u64,
    /// Why the last attempt failed.
    pub error: Option<String>,
}

/// Runs until the node stops.
pub async fn maintain(node: Weak<ClusterNode>, archive: Arc<Archive>) {
    let Some(encryption) = Encryption::get() else { return };
    while let Some(node) = node.upgrade() {
        let error = Box::pin(encryption.step(node, &archive)).await.err().map(|error| format!("{error:#}"));
        encryption.work.lock().error = error.clone();
        let warning = error.clone().map(|why| Warning::EncryptionStalled { why });
        warnings::replace(warning, |known| matches!(known, Warning::EncryptionStalled { .. }));
        tokio::time::sleep(if error.is_some() { RETRY_INTERVAL } else { CHECK_INTERVAL }).await;
    }
}

fn pause_after(bytes: usize) -> Duration {
    Duration::from_secs_f64(bytes as f64 / REWRITE_BYTES_PER_S)
}

impl Encryption {
    async fn step(&'static self, node: Arc<ClusterNode>, archive: &Archive) -> anyhow::Result<()> {
        let (keyring, progress) = (&self.keyring, self.keyring.progress());
        if now_ms().saturating_sub(keyring.current().created_ms) >= DATA_KEY_TTL_MS {
            cluster::blocking(|| keyring.new_data_key(None, now_ms())).await??;
        }
        // The archive's folders are not known before the meta group has loaded.
        if node.with_meta(|state| state.cluster.is_some()) != Some(true) {
            return Ok(());
        }
        if let Some(name) = &progress.unchecked_object {
            archive.check_interrupted_rewrite(&node, name).await?;
            cluster::blocking(move || keyring.record(|now| now.unchecked_object = None)).await??;
        }
        for old in progress.old_masters {
            archive.rewrap_keys(self, &node, old).await?;
            cluster::blocking(move || keyring.record(|now| now.old_masters.retain(|id| *id != old))).await??;
        }
        let Some(before_ms) = progress.rewrite_before_ms else { return Ok(()) };
        self.work.lock().archive_objects = 0;
        let local = node.clone();
        if !cluster::blocking(move || self.rewrite_files(&local, before_ms)).await?? {
            return Ok(());
        }
        // Every node checks the shards in the same order, so whichever node leads a shard gets to its objects.
        for (shard, folder) in archive.own_folders(&node).await? {
            let mut listing = archive.listing(&folder).await?;
            while let Some(name) = listing.next_path().await? {
                while archive.is_outdated(&name, before_ms).await? {
                    if keyring.progress().rewrite_before_ms != Some(before_ms) {
                        return Ok(());
                    }
                    let unchecked = Some(name.clone());
                    if keyring.progress().unchecked_object != unchecked {
                        cluster::blocking(move || keyring.record(|now| now.unchecked_object = unchecked)).await??;
                    }
                    let rewritten = archive.rewrite(&node, shard, &name).await?;
                    tokio::time::sleep(rewritten.map_or(CHECK_INTERVAL, pause_after)).await;
                }
                self.work.lock().archive_objects += 1;
            }
        }
        let finish = move |now: &mut at_rest::Progress| {
            now.allows_plain = false;
            now.unchecked_object = None;
            now.rewrite_before_ms.take_if(|current| *current == before_ms);
        };
        cluster::blocking(move || keyring.record(finish)).await??;
        tracing::info!("all files are encrypted with a new data key");
        Ok(())
    }

    /// Returns true if nothing was left to do.
    fn rewrite_files(&self, node: &ClusterNode, before_ms: u64) -> anyhow::Result<bool> {
        let outdated = self.files()?.into_iter().filter(|file| self.is_outdated(file, before_ms));
        let (logs, others): (Vec<_>, Vec<_>) =
            outdated.partition(|file| storage::layout_of(&file.path) == Some(Layout::Records));
        if !logs.is_empty() {
            node.engine().flush_all()?;
        }
        let rewrite = |file: &StoredFile| {
            let rewritten = self.keyring.rewrite(&file.path, |bytes| std::thread::park_timeout(pause_after(bytes)));
            rewritten.with_context(|| format!("cannot rewrite {}", file.path.display())).err()
        };
        // One damaged file must not prevent the others from being encrypted.
        if let Some(error) = others.iter().filter_map(rewrite).reduce(|first, _| first) {
            bail!(error);
        }
        Ok(logs.is_empty() && others.is_empty())
    }

    /// The files of the data directory that must be encrypted.
    pub(super) fn files(&self) -> io::Result<Vec<StoredFile>> {
        let list = |name| StoredFile::list(&self.keyring.dir().join(name));
        let mut files = list("db")?;
        files.retain(|file| storage::layout_of(&file.path).is_some());
        for name in ["search", "bots", cluster::atomic_file::ENCRYPTED_FILE] {
            files.extend(list(name)?);
        }
        Ok(files)
    }

    /// RocksDB creates a new manifest only at startup, so an encrypted one keeps its key until then.
    pub(super) fn is_outdated(&self, file: &StoredFile, before_ms: u64) -> bool {
        let key = file.header.as_ref().and_then(|header| self.keyring.find(header.key));
        key.is_none_or(|key| key.created_ms < before_ms && !file_name(&file.path).starts_with("MANIFEST-"))
    }
}
