//! `everdesk encryption`, and the line about encryption in `everdesk status`. Invariant: a key file is never
//! overwritten.

use super::call::{Target, call};
use anyhow::{Context, ensure};
use at_rest::Key;
use node_backup::encryption::KeySource;
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

#[derive(Debug, clap::Subcommand)]
pub enum EncryptionCommand {
    /// Generate a master key.
    Keygen {
        /// The file to create, readable only by its owner. If omitted, the key is printed.
        file: Option<PathBuf>,
    },
    /// Print the fingerprint of each master key.
    Fingerprint(KeySource),
}

pub fn main(command: EncryptionCommand) -> anyhow::Result<()> {
    match command {
        EncryptionCommand::Keygen { file: None } => println!("{}", String::from(Key::generate())),
        EncryptionCommand::Keygen { file: Some(path) } => {
            let key = Key::generate();
            save(&path, key.clone()).with_context(|| format!("cannot create {}", path.display()))?;
            println!("Saved the master key with the fingerprint {} in {}.", key.id(), path.display());
            println!("Keep a copy in a safe place: without it, the data and its backups cannot be read.");
        }
        EncryptionCommand::Fingerprint(source) => {
            let keys = source.load()?.0;
            ensure!(!keys.is_empty(), "pass --encryption-key-file or --encryption-key-command");
            keys.iter().for_each(|key| println!("{}", key.id()));
        }
    }
    Ok(())
}

fn save(path: &Path, key: Key) -> std::io::Result<()> {
    let mut file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    writeln!(file, "{}", String::from(key))?;
    file.sync_all()?;
    File::open(path.canonicalize()?.parent().unwrap_or(path))?.sync_all()
}

/// Prints nothing if no node has a key, or if the node is too old to report encryption.
pub fn print_status(target: &Target) {
    let Ok(view) = call(target, "GET", "/admin/v1/encryption", None) else { return };
    if view["nodes"].as_array().into_iter().flatten().any(|node| node["master_key"].is_string()) {
        let state = view["state"].as_str().unwrap_or_default();
        println!("encryption at rest: {state} (for details, run `everdesk admin encryption status`)");
    }
}
