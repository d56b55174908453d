//! Encryption at rest in a node: loading master keys, unlocking the data directory, rotating and rewriting
//! (docs/operate/encryption.md).
//! Invariant: a missing or wrong key aborts startup before any file changes.

mod maintenance;
pub mod member_keys;
pub mod requests;
pub mod source;
pub mod status;

pub use maintenance::maintain;
pub use source::{EncryptionSettings, KeySource};

use at_rest::{KEYS_FILE, KeyError, Keyring, MasterKeys, StoredFile};
use cluster::shard::now_ms;
use node_base::util::secrets::Secret;
use parking_lot::Mutex;
use proto::version::SERVED_MIN;
use std::path::Path;
use std::sync::{Arc, OnceLock};

/// In a join token, this prefix precedes the fingerprint of the cluster's master key.
const TOKEN_KEY_PREFIX: &str = "+key-";

static ENCRYPTION: OnceLock<Encryption> = OnceLock::new();

/// The keys of this process, and the state of its background work.
pub struct Encryption {
    pub keyring: Arc<Keyring>,
    source: KeySource,
    masters: Mutex<MasterKeys>,
    work: Mutex<maintenance::MaintenanceState>,
    member_keys: Mutex<member_keys::MemberKeys>,
}

impl Encryption {
    /// Returns `None` if this node has no key.
    pub fn get() -> Option<&'static Encryption> {
        ENCRYPTION.get()
    }

    /// Every master key that this process has loaded, newest first.
    pub fn masters(&self) -> MasterKeys {
        self.masters.lock().clone()
    }

    fn reload(&self) -> anyhow::Result<()> {
        let MasterKeys(loaded) = self.source.load()?;
        let known = &mut self.masters.lock().0;
        known.retain(|old| loaded.iter().all(|new| new.id() != old.id()));
        known.splice(..0, loaded);
        Ok(())
    }
}

/// Unlocks a data directory without changing it. Returns `None` if it is not encrypted.
/// # Errors
/// `KeyError`, or the directory cannot be read.
pub fn unlock(dir: &Path, masters: &MasterKeys) -> anyhow::Result<Option<Arc<Keyring>>> {
    let keyring = Keyring::unlock(dir, masters).map_err(|error| match error.downcast::<KeyError>() {
        Ok(error) => anyhow::Error::new(error),
        Err(error) => anyhow::Error::new(error).context(format!("data directory {}", dir.display())),
    })?;
    // RocksDB would mistake encrypted logs for damaged ones.
    if keyring.is_none() && StoredFile::list(&dir.join("db")).iter().flatten().any(|file| file.header.is_some()) {
        let advice = "restore that file, or rejoin the cluster with an empty directory";
        let text = format!("{} is encrypted, but its file `{KEYS_FILE}` is missing: {advice}", dir.display());
        return Err(KeyError(text).into());
    }
    Ok(keyring)
}

/// Loads the master keys, and checks them against the data directory or the join token. Changes no file.
/// # Errors
/// `KeyError`, or the key command fails.
pub fn check(settings: &EncryptionSettings, dir: &Path, join_token: Option<&Secret>) -> anyhow::Result<MasterKeys> {
    let mut masters = settings.source.load()?;
    let is_encrypted = unlock(dir, &masters)?.is_some();
    match cluster::node::read_version_marker(dir) {
        // The migration can still be refused, and the directory must then be unchanged.
        Ok(Some(version)) if version < SERVED_MIN && !is_encrypted && !masters.0.is_empty() => {
            let advice = "start once without the key to migrate it, and then add the key";
            return Err(KeyError(format!("the data directory is at format version {version}: {advice}")).into());
        }
        Ok(None) => {
            let marked = join_token.and_then(|token| token.expose().split_once(TOKEN_KEY_PREFIX));
            if let Some(id) = marked.and_then(|(_, rest)| rest.split('.').next()?.to_owned().try_into().ok()) {
                masters.find(id, "the cluster")?;
                masters.0.sort_by_key(|key| key.id() != id);
            }
        }
        _ => {}
    }
    Ok(masters)
}

/// Turns encryption on for this process if there is a key. The data directory must be locked.
/// # Errors
/// The directory cannot be read or written.
pub fn start(settings: &EncryptionSettings, dir: &Path, masters: MasterKeys) -> anyhow::Result<()> {
    if let Some(keyring) = settings.open(dir, &masters)? {
        tracing::info!(master_key = %keyring.master().id(), "encryption at rest is on");
        let source = settings.source.clone();
        if source.is_in(dir) {
            tracing::warn!(
                "the key file is in the data directory, so it protects no copy of it: move it to another disk"
            );
        }
        ENCRYPTION.get_or_init(|| Encryption {
            keyring,
            source,
            masters: Mutex::new(masters),
            work: Mutex::default(),
            member_keys: Mutex::default(),
        });
    }
    Ok(())
}

impl EncryptionSettings {
    /// Prepares a locked data directory for writing: with a master key, all new files are encrypted.
    /// # Errors
    /// `KeyError`, or the directory cannot be read or written.
    pub fn open(&self, dir: &Path, masters: &MasterKeys) -> anyhow::Result<Option<Arc<Keyring>>> {
        let cipher = self.encryption_cipher.map(Into::into);
        let keyring = match (unlock(dir, masters)?, masters.0.first()) {
            (Some(keyring), _) => keyring,
            (None, Some(master)) => {
                Keyring::create(dir, master, cipher.unwrap_or_default(), dir.join("db").exists(), now_ms())?
            }
            (None, None) if cipher.is_none() => return Ok(None),
            (None, None) => {
                let text = "--encryption-cipher requires --encryption-key-file or --encryption-key-command";
                return Err(KeyError(text.into()).into());
            }
        };
        if cipher.is_some_and(|cipher| cipher != keyring.current().cipher) {
            keyring.new_data_key(cipher, now_ms())?;
        }
        Ok(Some(keyring))
    }
}

/// The suffix for the secret of a join token. It keeps a node without the cluster's master key from joining.
pub fn join_token_suffix() -> String {
    Encryption::get().map(|on| format!("{TOKEN_KEY_PREFIX}{}", on.keyring.master().id())).unwrap_or_default()
}
