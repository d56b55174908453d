//! Reads and writes the folder of an installed encoder: a manifest, a model and a tokenizer.
//! Invariant: a reader sees the old encoder or the new one. The model and the tokenizer have the hash in their file
//! names, and the manifest is replaced last, by a rename.

use std::fs::{self, File, TryLockError};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::Error;
use crate::files::{self, TOKENIZER_BYTES_MAX, WEIGHTS_BYTES_MAX};

pub const MANIFEST: &str = "encoder.json";
const MANIFEST_BYTES_MAX: u64 = 1 << 20;
const FORMAT: u32 = 1;
const HASH_BYTES: usize = 8;
const NAME_CHARS_MAX: usize = 200;
/// Holds downloads and unfinished files. It is inside the folder so that renames stay on one file system.
const STAGING: &str = ".installing";

/// The contents of a folder.
#[derive(Clone)]
pub struct Package {
    pub name: String,
    pub hash: String,
    /// An ONNX file.
    pub model: Vec<u8>,
    /// A `tokenizer.json`.
    pub tokenizer: Vec<u8>,
}

impl Package {
    pub fn new(name: &str, model: Vec<u8>, tokenizer: Vec<u8>) -> Package {
        let digest = Sha256::new().chain_update(Sha256::digest(&model)).chain_update(&tokenizer).finalize();
        let name = name.chars().filter(|c| !c.is_control()).take(NAME_CHARS_MAX).collect();
        Package { name, hash: hex::encode(&digest[..HASH_BYTES]), model, tokenizer }
    }
}

#[derive(Serialize, Deserialize)]
struct Manifest {
    format: u32,
    name: String,
    hash: String,
}

/// Returns the hash of the encoder in `dir`, or `None` if there is no readable manifest. Reads only the manifest.
pub fn installed_hash(dir: &Path) -> Option<String> {
    read_manifest(dir).ok().map(|manifest| manifest.hash)
}

/// Reads an installed encoder and verifies its hash.
pub fn read(dir: &Path) -> Result<Package, Error> {
    let mut manifest = read_manifest(dir)?;
    loop {
        let error = match read_files(dir, &manifest) {
            Ok(package) => return Ok(package),
            Err(error) => error,
        };
        // An installation may have deleted the files after the manifest was read.
        let current = read_manifest(dir)?;
        if current.hash == manifest.hash {
            return Err(error);
        }
        manifest = current;
    }
}

fn read_manifest(dir: &Path) -> Result<Manifest, Error> {
    let bytes = files::read(&dir.join(MANIFEST), MANIFEST_BYTES_MAX).map_err(|error| match error {
        Error::Io { cause, .. } if cause.kind() == ErrorKind::NotFound => Error::NotInstalled(dir.to_owned()),
        error => error,
    })?;
    let manifest: Manifest = files::parse_json(MANIFEST, &bytes)?;
    if !is_hash(&manifest.hash) {
        return Err(Error::damaged(MANIFEST, "invalid hash"));
    }
    Ok(manifest)
}

fn read_files(dir: &Path, manifest: &Manifest) -> Result<Package, Error> {
    if manifest.format != FORMAT {
        return Err(Error::Unsupported(format!(
            "the encoder has format {}, but this version of Everdesk reads format {FORMAT}: install it again",
            manifest.format
        )));
    }
    let [model, tokenizer] = file_names(&manifest.hash).map(|name| dir.join(name));
    let tokenizer = files::read(&tokenizer, TOKENIZER_BYTES_MAX)?;
    let package = Package::new(&manifest.name, files::read(&model, WEIGHTS_BYTES_MAX)?, tokenizer);
    if package.hash != manifest.hash {
        return Err(Error::damaged(&format!("the encoder in {}", dir.display()), "its checksum does not match"));
    }
    Ok(package)
}

/// The exclusive right to write a folder. Dropping it deletes unfinished files.
pub struct Installation {
    dir: PathBuf,
    /// The folder itself, locked.
    handle: File,
}

impl Installation {
    /// Creates and locks the folder, and deletes what an interrupted installation left in it.
    pub fn begin(dir: &Path) -> Result<Installation, Error> {
        let io = Error::io("write to", dir);
        fs::create_dir_all(dir).map_err(&io)?;
        let handle = File::open(dir).map_err(&io)?;
        handle.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => Error::Busy(dir.to_owned()),
            TryLockError::Error(cause) => io(cause),
        })?;
        let installation = Installation { dir: dir.to_owned(), handle };
        // If the deletion fails, the next line reports it.
        let _ = fs::remove_dir_all(installation.staging());
        fs::create_dir(installation.staging()).map_err(&io)?;
        Ok(installation)
    }

    /// A directory for temporary files.
    pub fn staging(&self) -> PathBuf {
        self.dir.join(STAGING)
    }

    /// Makes `package` the folder's encoder and deletes the previous one.
    pub fn commit(self, package: &Package) -> Result<(), Error> {
        let manifest = Manifest { format: FORMAT, name: package.name.clone(), hash: package.hash.clone() };
        let manifest = serde_json::to_vec_pretty(&manifest).expect("strings and numbers are valid JSON");
        let [model, tokenizer] = file_names(&package.hash);
        self.replace(&model, &package.model)?;
        self.replace(&tokenizer, &package.tokenizer)?;
        self.replace(MANIFEST, &manifest)?;
        for entry in fs::read_dir(&self.dir).into_iter().flatten().flatten() {
            if entry.file_name().to_str().and_then(hash_in_file_name).is_some_and(|hash| hash != package.hash) {
                // A leftover file only takes space, and the next installation tries again.
                let _ = fs::remove_file(entry.path());
            }
        }
        Ok(())
    }

    fn replace(&self, name: &str, bytes: &[u8]) -> Result<(), Error> {
        let (temporary, path) = (self.staging().join(name), self.dir.join(name));
        let write = || {
            let mut file = File::create(&temporary)?;
            file.write_all(bytes)?;
            file.sync_all()?;
            fs::rename(&temporary, &path)?;
            self.handle.sync_all()
        };
        write().map_err(Error::io("write", &path))
    }
}

impl Drop for Installation {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(self.staging());
    }
}

fn file_names(hash: &str) -> [String; 2] {
    [format!("model-{hash}.onnx"), format!("tokenizer-{hash}.json")]
}

fn hash_in_file_name(name: &str) -> Option<&str> {
    let hash = name.split(['-', '.']).nth(1)?;
    (is_hash(hash) && file_names(hash).iter().any(|ours| ours == name)).then_some(hash)
}

fn is_hash(text: &str) -> bool {
    text.len() == 2 * HASH_BYTES && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}
