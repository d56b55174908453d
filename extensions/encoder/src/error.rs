//! The crate's error type.

use std::path::{Path, PathBuf};

/// Why an encoder cannot be installed, loaded or run.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("no encoder is installed in {}: run `everdesk knowledge install-encoder`", .0.display())]
    NotInstalled(PathBuf),
    #[error("cannot {action} {}: {cause}", path.display())]
    Io { action: &'static str, path: PathBuf, cause: std::io::Error },
    #[error("{file} is damaged ({reason}): get a new copy of the model and install it again")]
    Damaged { file: String, reason: String },
    #[error("{file} is larger than the limit of {} MiB: choose a smaller model", bytes_max >> 20)]
    TooLarge { file: String, bytes_max: u64 },
    /// Each file is valid, but they describe different models.
    #[error("the model's files do not match ({0}): take all files from the same model")]
    Mismatch(String),
    /// The text names what is missing or unsupported, and an alternative.
    #[error("{0}")]
    Unsupported(String),
    #[error("cannot download {file}: {reason}")]
    Download { file: String, reason: String },
    #[error("another installation is running in {}: wait until it finishes", .0.display())]
    Busy(PathBuf),
    #[error("the encoder failed: {0}")]
    Run(String),
    #[error("cannot encode a test sentence ({0}): check that the model and the tokenizer belong together")]
    TestFailed(Box<Error>),
}

impl Error {
    pub(crate) fn io(action: &'static str, path: &Path) -> impl Fn(std::io::Error) -> Error {
        move |cause| Error::Io { action, path: path.to_owned(), cause }
    }

    pub(crate) fn damaged(file: &str, reason: impl ToString) -> Error {
        Error::Damaged { file: file.to_owned(), reason: reason.to_string() }
    }
}
