//! The data keys of a directory, which are stored in it under a master key.
//! Invariant: a data key is on the disk before it encrypts anything, and is never removed.

use crate::files::TEMP_EXTENSION;
use crate::format::encrypt;
use crate::keys::{Cipher, DataKey, Key, KeyError, KeyId, MasterKeys};
use crate::paged::PagedFile;
use parking_lot::{Mutex, RwLock};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use zeroize::Zeroizing;

/// The name of the file with the data keys.
pub const KEYS_FILE: &str = "keys";

/// A directory stays unlocked until the process ends, so that a late write is never unencrypted.
static UNLOCKED: RwLock<Vec<Arc<Keyring>>> = RwLock::new(Vec::new());

/// Unfinished work, which continues after a restart.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Files from before the directory was encrypted may remain.
    pub allows_plain: bool,
    /// Plain files, and those with a data key from before this time, are being rewritten.
    pub rewrite_before_ms: Option<u64>,
    /// Earlier master keys, under which data keys may still be stored outside the directory.
    pub old_masters: Vec<KeyId>,
    /// The archive object whose rewrite began last. If that was interrupted, it may have undone a deletion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unchecked_object: Option<String>,
}

#[derive(Clone, Serialize, Deserialize)]
struct Stored {
    /// The last one is current.
    keys: Vec<DataKey>,
    progress: Progress,
}

#[derive(Clone)]
struct State {
    master: Key,
    stored: Stored,
}

impl State {
    fn current(&self) -> &DataKey {
        self.stored.keys.last().expect("a keyring is created with a key")
    }

    fn add_key(&mut self, cipher: Option<Cipher>, now_ms: u64) {
        let current = self.current();
        let (cipher, created_ms) = (cipher.unwrap_or(current.cipher), now_ms.max(current.created_ms));
        self.stored.keys.push(DataKey { key: Key::generate(), cipher, created_ms });
    }
}

/// The keys of one encrypted directory.
pub struct Keyring {
    dir: PathBuf,
    state: RwLock<State>,
    /// Held while the file is saved, so that readers of `state` never wait for the disk.
    saving: Mutex<()>,
    /// Held while a file is replaced or deleted.
    pub(crate) replacing: Mutex<()>,
    pub(crate) open_files: Mutex<Vec<Weak<PagedFile>>>,
}

impl Keyring {
    /// The keyring of the unlocked directory that contains `path`.
    pub fn of(path: &Path) -> Option<Arc<Keyring>> {
        UNLOCKED.read().iter().rev().find(|keyring| path.starts_with(&keyring.dir)).cloned()
    }

    /// Unlocks a directory for this process, without changing any file. `None`: it is not encrypted.
    /// # Errors
    /// A `KeyError` if none of `masters` opens it, or the error of reading the file.
    pub fn unlock(dir: &Path, masters: &MasterKeys) -> io::Result<Option<Arc<Keyring>>> {
        let path = dir.join(KEYS_FILE);
        let bytes = match std::fs::read(&path) {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => return Ok(None),
            bytes => bytes?,
        };
        let damaged = || {
            let advice = "rejoin the cluster with an empty directory, or restore a backup";
            io::Error::from(KeyError(format!("{} is damaged: {advice}", path.display())))
        };
        let opened = masters.decrypt(KEYS_FILE, bytes, &format!("the data directory {}", dir.display()));
        let (master, plain) =
            opened.map_err(|error| if error.kind() == ErrorKind::InvalidData { damaged() } else { error })?;
        let stored = serde_json::from_slice(&plain).map_err(|_| damaged())?;
        Ok(Some(Keyring::register(dir, State { master: master.clone(), stored })))
    }

    /// Makes `dir` an encrypted directory, and unlocks it.
    /// # Errors
    /// The directory cannot be written.
    pub fn create(
        dir: &Path,
        master: &Key,
        cipher: Cipher,
        allows_plain: bool,
        now_ms: u64,
    ) -> io::Result<Arc<Keyring>> {
        let keys = vec![DataKey { key: Key::generate(), cipher, created_ms: now_ms }];
        let stored = Stored { keys, progress: Progress { allows_plain, ..Progress::default() } };
        let state = State { master: master.clone(), stored };
        save(dir, &state)?;
        Ok(Keyring::register(dir, state))
    }

    fn register(dir: &Path, state: State) -> Arc<Keyring> {
        let (saving, replacing, open_files) = Default::default();
        let keyring =
            Arc::new(Keyring { dir: dir.to_owned(), state: RwLock::new(state), saving, replacing, open_files });
        UNLOCKED.write().push(keyring.clone());
        keyring
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The master key under which the data keys are stored.
    pub fn master(&self) -> Key {
        self.state.read().master.clone()
    }

    /// The data key for new files.
    pub fn current(&self) -> DataKey {
        self.state.read().current().clone()
    }

    pub fn find(&self, id: KeyId) -> Option<DataKey> {
        self.state.read().stored.keys.iter().rev().find(|known| known.key.id() == id).cloned()
    }

    pub fn progress(&self) -> Progress {
        self.state.read().stored.progress.clone()
    }

    /// Generates a new data key, by default for the same cipher.
    /// # Errors
    /// The directory cannot be written.
    pub fn new_data_key(&self, cipher: Option<Cipher>, now_ms: u64) -> io::Result<()> {
        self.change(|state| state.add_key(cipher, now_ms))
    }

    /// Stores the data keys under `master`, and generates a new one that the previous master key never protected.
    /// # Errors
    /// The directory cannot be written.
    pub fn rotate(&self, master: &Key, now_ms: u64) -> io::Result<()> {
        self.change(|state| {
            let old_masters = &mut state.stored.progress.old_masters;
            old_masters.push(std::mem::replace(&mut state.master, master.clone()).id());
            old_masters.retain(|old| *old != master.id());
            state.add_key(None, now_ms);
        })
    }

    /// Changes and saves the progress.
    /// # Errors
    /// The directory cannot be written.
    pub fn record(&self, change: impl FnOnce(&mut Progress)) -> io::Result<()> {
        self.change(|state| change(&mut state.stored.progress))
    }

    fn change(&self, change: impl FnOnce(&mut State)) -> io::Result<()> {
        let _saving = self.saving.lock();
        let mut state = self.state.read().clone();
        change(&mut state);
        save(&self.dir, &state)?;
        *self.state.write() = state;
        Ok(())
    }
}

fn save(dir: &Path, state: &State) -> io::Result<()> {
    let plain = Zeroizing::new(serde_json::to_vec(&state.stored)?);
    let path = dir.join(KEYS_FILE);
    let draft = path.with_extension(TEMP_EXTENSION);
    let mut file = create_private(&draft)?;
    file.write_all(&encrypt(&state.master, state.current().cipher, KEYS_FILE, &plain))?;
    file.sync_all()?;
    std::fs::rename(draft, path)?;
    File::open(dir)?.sync_all()
}

pub(crate) fn create_private(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).create(true).truncate(true).mode(0o600).open(path)
}
