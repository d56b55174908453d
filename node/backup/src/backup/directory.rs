//! Writes objects into a directory.
//! Invariant: when `put` returns, the whole object is on the disk under its name, with every directory above it. Only
//! the owner can read them.

use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Component, Path, PathBuf};
use std::time::Duration;

/// The folder in which files are written before they are renamed. An incomplete file must never have a chunk's name,
/// because it would count as stored.
const INCOMING: &str = ".incoming";
/// Older files in that folder are leftovers of a process that has ended. Several nodes may share the directory, but
/// none writes one file for that long.
const STALE_AFTER: Duration = Duration::from_secs(86_400);
/// How many directories are remembered as synced. At this limit the set is cleared, and they are synced again.
const KNOWN_MAX: usize = 16_384;

/// The same permissions as in the data directory, because backups and the archive may contain conversations without
/// encryption.
const FILE_MODE: u32 = 0o600;
const DIR_MODE: u32 = 0o700;

/// A directory for objects.
#[derive(Debug)]
pub(super) struct Directory {
    root: PathBuf,
    /// Directories whose entries in their parents are on the disk.
    known: Mutex<BTreeSet<PathBuf>>,
}

impl Directory {
    pub fn at(root: &Path) -> Directory {
        Directory { root: root.to_owned(), known: Mutex::default() }
    }

    /// Creates the directory if it is missing, and removes incomplete files that are left over.
    /// # Errors
    /// It cannot be created or written.
    pub fn make(&self) -> io::Result<()> {
        self.create_root()?;
        let incoming = self.root.join(INCOMING);
        self.create_subdir(&incoming)?;
        for entry in std::fs::read_dir(&incoming)?.flatten() {
            let modified = entry.metadata().and_then(|metadata| metadata.modified()).ok();
            if modified.and_then(|at| at.elapsed().ok()).is_some_and(|age| age > STALE_AFTER) {
                // An error may mean that another node has removed it.
                let _ = std::fs::remove_file(entry.path());
            }
        }
        Ok(())
    }

    /// Writes an object, or replaces it. `path` is relative to the directory and has no `..`.
    /// # Errors
    /// The disk is full, or the directory cannot be written. Then the object is missing or has its earlier content.
    pub fn put(&self, path: &str, bytes: &[u8]) -> io::Result<()> {
        let is_within = |part: Component<'_>| matches!(part, Component::Normal(_));
        if path.is_empty() || !Path::new(path).components().all(is_within) {
            return Err(io::Error::new(ErrorKind::InvalidInput, format!("`{path}` is outside the directory")));
        }
        let target = self.root.join(path);
        let parent = target.parent().unwrap_or(&self.root);
        self.create_subdir(parent)?;
        let incoming = self.root.join(INCOMING);
        self.create_subdir(&incoming)?;
        let temporary = incoming.join(random_name()?);
        let written = write(&temporary, bytes).and_then(|()| std::fs::rename(&temporary, &target));
        if written.is_err() {
            // If this fails, the file does no harm, and is removed after a day.
            let _ = std::fs::remove_file(&temporary);
        }
        written?;
        // The file's content is synced, but not yet its name, which is stored in the directory.
        sync_dir(parent)
    }

    /// Creates the root directory and any missing parents.
    fn create_root(&self) -> io::Result<()> {
        let missing: Vec<&Path> = self.root.ancestors().take_while(|dir| !dir.is_dir()).collect();
        for dir in missing.into_iter().rev() {
            create(dir)?;
            dir.parent().map_or(Ok(()), sync_dir)?;
        }
        Ok(())
    }

    /// Creates a directory below the root, with all missing ones in between, and syncs their names.
    fn create_subdir(&self, dir: &Path) -> io::Result<()> {
        if dir == self.root || dir.is_dir() && self.known.lock().contains(dir) {
            return Ok(());
        }
        let parent = dir.parent().unwrap_or(&self.root);
        self.create_subdir(parent)?;
        create(dir)?;
        // Sync even if it existed, because another process may have just created it without syncing yet.
        sync_dir(parent)?;
        let mut known = self.known.lock();
        if known.len() >= KNOWN_MAX {
            known.clear();
        }
        known.insert(dir.to_owned());
        Ok(())
    }
}

fn create(dir: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(DIR_MODE).create(dir) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        created => created,
    }
}

fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(FILE_MODE).open(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}

fn sync_dir(dir: &Path) -> io::Result<()> {
    match File::open(dir)?.sync_all() {
        // Some network file systems make names durable by themselves and do not support this call.
        Err(error) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => Ok(()),
        synced => synced,
    }
}

fn random_name() -> io::Result<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(format!("{:032x}", u128::from_be_bytes(bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    fn mode(path: &Path) -> u32 {
        std::fs::metadata(path).unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn written_files_are_readable_only_by_their_owner() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("made/for/it");
        let place = Directory::at(&root);
        place.make().unwrap();
        place.put("chunks/ab/abcd", b"hello").unwrap();
        place.put("chunks/ab/abcd", b"hello again").unwrap();
        assert_eq!(std::fs::read(root.join("chunks/ab/abcd")).unwrap(), b"hello again");
        assert_eq!(mode(&root.join("chunks/ab/abcd")), 0o600);
        for subdir in ["", ".incoming", "chunks", "chunks/ab"] {
            assert_eq!(mode(&root.join(subdir)), 0o700, "{subdir}");
        }
        assert_eq!(std::fs::read_dir(root.join(INCOMING)).unwrap().count(), 0, "no temporary file is left");
    }

    #[test]
    fn every_parent_directory_is_synced_once() {
        let dir = tempfile::tempdir().unwrap();
        let place = Directory::at(dir.path());
        place.put("chunks/ab/abcd", b"hello").unwrap();
        let known = |path: &str| place.known.lock().contains(&dir.path().join(path));
        assert!(known("chunks") && known("chunks/ab") && known(INCOMING));
        // A directory that was removed in the meantime is created and synced again.
        std::fs::remove_dir_all(dir.path().join("chunks")).unwrap();
        place.put("chunks/ab/abcd", b"hello").unwrap();
        assert!(dir.path().join("chunks/ab/abcd").is_file());
    }

    #[test]
    fn incomplete_files_are_removed_after_a_day() {
        let dir = tempfile::tempdir().unwrap();
        let place = Directory::at(dir.path());
        place.make().unwrap();
        let (old, young) = (dir.path().join(INCOMING).join("old"), dir.path().join(INCOMING).join("young"));
        for (path, age) in [(&old, STALE_AFTER * 2), (&young, STALE_AFTER / 2)] {
            let file = File::create(path).unwrap();
            file.set_modified(std::time::SystemTime::now() - age).unwrap();
        }
        place.make().unwrap();
        assert!(!old.exists() && young.exists());
    }

    #[test]
    fn failed_write_keeps_existing_objects() {
        let dir = tempfile::tempdir().unwrap();
        let place = Directory::at(dir.path());
        place.put("manifests/1", b"first").unwrap();
        std::fs::create_dir(dir.path().join("manifests/2")).unwrap();
        assert!(place.put("../outside", b"").is_err() && place.put("/outside", b"").is_err());
        assert!(place.put("manifests/2", b"a directory has that name").is_err());
        assert_eq!(std::fs::read_dir(dir.path().join(INCOMING)).unwrap().count(), 0);
        assert_eq!(std::fs::read(dir.path().join("manifests/1")).unwrap(), b"first");
    }
}
