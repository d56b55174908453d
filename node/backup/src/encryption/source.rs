//! The flags for encryption at rest, and loading the master keys that they name.
//! Invariant: errors contain neither a key nor the command, which may hold a credential.

use anyhow::{Context, anyhow, ensure};
use at_rest::{KeyError, MasterKeys};
use node_base::util::saved_text;
use node_base::util::secrets::Secret;
use serde::{Deserialize, Serialize};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::io::AsyncReadExt;

/// The maximum size of a key file or of the command's output.
const TEXT_BYTES_MAX: u64 = 64 << 10;
/// The timeout for the key command.
pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, clap::Args)]
pub struct KeySource {
    /// File with the master key for encryption at rest, from `everdesk encryption keygen`. Further lines hold older keys.
    #[arg(long, env = "EVERDESK_ENCRYPTION_KEY_FILE", value_name = "FILE")]
    encryption_key_file: Option<PathBuf>,
    /// Shell command that prints the contents of a key file within 15 seconds, for example by calling a KMS.
    #[arg(long, env = "EVERDESK_ENCRYPTION_KEY_COMMAND", value_name = "COMMAND", hide_env_values = true)]
    encryption_key_command: Option<Secret>,
}

#[derive(Debug, Clone, clap::Args)]
pub struct EncryptionSettings {
    #[command(flatten)]
    pub source: KeySource,
    /// Cipher for new files: AES-256-GCM or SM4-GCM. If omitted, a data directory keeps its cipher, and a new one uses AES.
    #[arg(long, env = "EVERDESK_ENCRYPTION_CIPHER", value_name = "CIPHER", ignore_case = true)]
    pub encryption_cipher: Option<StorageCipher>,
}

/// A cipher for encryption at rest.
#[derive(Debug, Clone, Copy, clap::ValueEnum, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum StorageCipher {
    Aes,
    Sm4,
}

impl From<StorageCipher> for at_rest::Cipher {
    fn from(cipher: StorageCipher) -> Self {
        match cipher {
            StorageCipher::Aes => Self::Aes,
            StorageCipher::Sm4 => Self::Sm4,
        }
    }
}

impl From<at_rest::Cipher> for StorageCipher {
    fn from(cipher: at_rest::Cipher) -> Self {
        match cipher {
            at_rest::Cipher::Aes => Self::Aes,
            at_rest::Cipher::Sm4 => Self::Sm4,
        }
    }
}

impl KeySource {
    /// Whether a copy of `dir` would include the key file.
    pub(super) fn is_in(&self, dir: &Path) -> bool {
        let file = self.encryption_key_file.as_ref().and_then(|file| file.canonicalize().ok());
        file.zip(dir.canonicalize().ok()).is_some_and(|(file, dir)| file.starts_with(dir))
    }

    /// Reads the file or runs the command, and blocks meanwhile. Without either there are no keys.
    /// # Errors
    /// `KeyError` if the file is unusable. A failed command is not a `KeyError`, because a KMS outage may be temporary.
    pub fn load(&self) -> anyhow::Result<MasterKeys> {
        match (&self.encryption_key_file, &self.encryption_key_command) {
            (None, None) => Ok(MasterKeys::default()),
            (Some(_), Some(_)) => {
                Err(KeyError("use either --encryption-key-file or --encryption-key-command".into()).into())
            }
            (Some(file), None) if MasterKeys::parse(&file.to_string_lossy()).is_ok() => {
                Err(KeyError("--encryption-key-file takes the name of a file, not the key itself".into()).into())
            }
            (Some(file), None) => {
                let mut bytes = Vec::new();
                let read =
                    std::fs::File::open(file).and_then(|file| file.take(TEXT_BYTES_MAX + 1).read_to_end(&mut bytes));
                let keys = read.map_err(anyhow::Error::new).and_then(|_| parse(&bytes));
                keys.map_err(|error| KeyError(format!("--encryption-key-file {}: {error}", file.display())).into())
            }
            (None, Some(command)) => run(command).map_err(|error| anyhow!("--encryption-key-command failed: {error}")),
        }
    }
}

fn parse(bytes: &[u8]) -> anyhow::Result<MasterKeys> {
    ensure!(bytes.len() as u64 <= TEXT_BYTES_MAX, "the text is larger than 64 KiB");
    // Lossy decoding is safe, because only the file's comments can be in a legacy encoding.
    let text = saved_text::decoded_lossy(bytes);
    Ok(MasterKeys::parse(&text)?)
}

/// Runs the key command, which inherits the node's standard error.
fn run(command: &Secret) -> anyhow::Result<MasterKeys> {
    let output = async {
        let mut shell = tokio::process::Command::new("/bin/sh");
        shell.arg("-c").arg(command.expose()).stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true);
        let (mut child, mut bytes) = (shell.spawn()?, Vec::new());
        child.stdout.take().context("it has no output")?.take(TEXT_BYTES_MAX + 1).read_to_end(&mut bytes).await?;
        let status = child.wait().await?;
        ensure!(status.success() || bytes.len() as u64 > TEXT_BYTES_MAX, "{status}");
        parse(&bytes)
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        tokio::time::timeout(COMMAND_TIMEOUT, output).await.context("it did not finish within 15 seconds")?
    })
}
