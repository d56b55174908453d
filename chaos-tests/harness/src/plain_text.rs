//! Searches files for plaintext that encryption at rest must hide.

use at_rest::StoredFile;
use std::path::{Path, PathBuf};

/// Returns the files under `dir` that contain one of `texts`.
/// Files that start with a zstd frame count too, because compression would hide the text from the search.
/// # Errors
/// The directory cannot be read.
pub fn readable_files(dir: &Path, texts: &[&str]) -> anyhow::Result<Vec<PathBuf>> {
    let is_readable = |path: &PathBuf| {
        // A running node may have deleted the file.
        let bytes = std::fs::read(path).unwrap_or_default();
        let content = String::from_utf8_lossy(&bytes);
        bytes.starts_with(b"\x28\xb5\x2f\xfd") || texts.iter().any(|text| content.contains(text))
    };
    let files = StoredFile::list(dir)?;
    anyhow::ensure!(!files.is_empty(), "{} has no files", dir.display());
    Ok(files.into_iter().map(|file| file.path).filter(is_readable).collect())
}
