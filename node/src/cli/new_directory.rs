//! Creates the data directory that a restore or a recovery fills.
//! Invariant: no node starts from the directory until it is complete, however this process ends. Otherwise the node
//! would create an empty cluster there.

use crate::startup::data_dir::DataDir;
use anyhow::{Context, bail};
use cluster::node::{is_unfinished, mark_finished, mark_unfinished};
use cluster::offline::LOST_AND_FOUND;
use std::path::{Path, PathBuf};

/// The lock file by which a process claims a directory.
const CLAIM: &str = "everdesk.lock";

/// A data directory that is being created.
pub struct NewDirectory {
    dir: PathBuf,
    _claim: DataDir,
}

impl NewDirectory {
    /// Creates and claims a directory. It must be empty, or hold only what an earlier attempt left.
    /// # Errors
    /// It holds other files, is in use, or cannot be written.
    pub fn make(dir: &Path) -> anyhow::Result<NewDirectory> {
        let claim = DataDir::claim(dir)?;
        let directory = NewDirectory { dir: dir.to_owned(), _claim: claim };
        if is_unfinished(dir) {
            directory.clear()?;
        } else if directory.other_files()?.next().is_some() {
            bail!("{} is not empty: specify a new directory", dir.display());
        }
        mark_unfinished(dir).with_context(|| format!("cannot write {}", dir.display()))?;
        Ok(directory)
    }

    /// Marks the directory as complete, or empties it if `result` is an error.
    /// # Errors
    /// The error of `result`, with advice on what to do next.
    pub fn finish<T>(self, result: anyhow::Result<T>) -> anyhow::Result<T> {
        let dir = self.dir.display();
        match result {
            Ok(result) => {
                mark_finished(&self.dir).with_context(|| format!("cannot write {dir}"))?;
                Ok(result)
            }
            Err(error) => {
                // Files that cannot be removed do no harm: the directory is still marked as unfinished.
                let _ = self.clear();
                let next = "nothing was created: run the command again, or remove";
                Err(error.context(format!("{next} {dir}")))
            }
        }
    }

    fn other_files(&self) -> anyhow::Result<impl Iterator<Item = PathBuf>> {
        let entries = std::fs::read_dir(&self.dir)?.flatten();
        Ok(entries.map(|entry| entry.path()).filter(|path| !path.ends_with(CLAIM) && !path.ends_with(LOST_AND_FOUND)))
    }

    /// Removes everything but the lock file and the marker for an unfinished directory.
    fn clear(&self) -> anyhow::Result<()> {
        for path in self.other_files()?.filter(|path| !path.ends_with(cluster::node::UNFINISHED)) {
            let removed = if path.is_dir() { std::fs::remove_dir_all(&path) } else { std::fs::remove_file(&path) };
            removed.with_context(|| format!("cannot remove {}", path.display()))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_restore_leaves_a_directory_only_a_restore_can_use() {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("data");
        let directory = NewDirectory::make(&dir).unwrap();
        std::fs::create_dir(dir.join("db")).unwrap();
        let message = format!("{:#}", directory.finish::<()>(Err(anyhow::anyhow!("chunk x is damaged"))).unwrap_err());
        assert!(message.contains("run the command again") && message.contains("chunk x is damaged"), "{message}");
        assert!(is_unfinished(&dir) && !dir.join("db").exists());

        // Simulate a killed restore, which leaves its database behind.
        std::fs::create_dir(dir.join("db")).unwrap();
        NewDirectory::make(&dir).unwrap().finish(Ok(())).unwrap();
        assert!(!is_unfinished(&dir) && !dir.join("db").exists());

        std::fs::write(dir.join("identity"), "").unwrap();
        assert!(NewDirectory::make(&dir).is_err(), "the directory holds other data");
    }

    #[test]
    fn the_root_of_a_new_volume_counts_as_empty() {
        let volume = tempfile::tempdir().unwrap();
        std::fs::create_dir(volume.path().join(LOST_AND_FOUND)).unwrap();
        let directory = NewDirectory::make(volume.path()).unwrap();
        directory.finish::<()>(Err(anyhow::anyhow!("chunk x is damaged"))).unwrap_err();
        assert!(volume.path().join(LOST_AND_FOUND).exists());
    }
}
