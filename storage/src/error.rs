//! The error type of the storage crate.
//! Invariant: each variant tells the caller what to do next.

/// A storage failure and how to handle it. The messages never contain row data.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StorageError {
    /// The disk is full or the configured capacity is reached. Free space and restart the process.
    #[error("no space left: {cause}")]
    NoSpace { cause: String },
    /// The disk failed a read, a write or a sync. Do not retry: after a failed sync, the content of the disk is
    /// unknown.
    #[error("disk error during {what}: {cause}")]
    Io { what: &'static str, cause: String },
    /// Stored or received bytes are damaged. The replica must be rebuilt from its peers.
    #[error("corrupt {what}")]
    Corrupt { what: String },
    /// The call is not allowed, e.g. an append that leaves a gap. Nothing was changed; fix the caller.
    #[error("invalid call: {what}")]
    Invalid { what: String },
    /// An earlier write failed, so nothing more is written. Stop the process.
    #[error("the log writer stopped after an error: {cause}")]
    Poisoned { cause: String },
    /// The log writer was stopped by its owner. The write may or may not have reached the disk.
    #[error("the log writer has been stopped")]
    Stopped,
}

impl StorageError {
    pub(crate) fn io(what: &'static str, cause: &std::io::Error) -> StorageError {
        if cause.kind() == std::io::ErrorKind::StorageFull {
            return StorageError::NoSpace { cause: format!("{what}: {cause}") };
        }
        StorageError::Io { what, cause: cause.to_string() }
    }

    pub(crate) fn corrupt(what: impl Into<String>) -> StorageError {
        StorageError::Corrupt { what: what.into() }
    }

    pub(crate) fn invalid(what: impl Into<String>) -> StorageError {
        StorageError::Invalid { what: what.into() }
    }
}
