//! Keeps data outside of the running cluster and protects it on disk: backups, the archive, and encryption at rest.

pub mod archive;
pub mod backup;
pub mod encryption;
