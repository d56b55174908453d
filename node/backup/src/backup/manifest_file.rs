//! Stores the bytes of a manifest. A large one is split into `manifests/ID.N.part`, and `manifests/ID.json` then only
//! counts the parts.
//! Invariant: `ID.json` is written last, so a backup is listed only when its whole manifest is stored.

use super::manifest::FORMAT_ARCHIVE;
use super::{BackupError, BackupLocation};
use serde::Deserialize;
use std::collections::HashSet;

/// The size of a part, in bytes. One request can write it within its time limit.
pub const PART_BYTES: usize = 32 << 20;
/// The maximum size of one file, in bytes. Releases before 0.4.0 did not split large manifests.
const FILE_BYTES_MAX: u64 = 4 << 30;
/// A file that only counts the parts is smaller than this, in bytes.
const HEAD_BYTES_MAX: usize = 100;

#[derive(Deserialize)]
struct Head {
    parts: u32,
}

fn path(id: &str) -> String {
    format!("manifests/{id}.json")
}

fn part_path(id: &str, number: usize) -> String {
    format!("manifests/{id}.{number}.part")
}

/// # Errors
/// `Location`.
pub async fn write(place: &BackupLocation, id: &str, bytes: Vec<u8>, part_bytes: usize) -> Result<(), BackupError> {
    if bytes.len() <= part_bytes {
        return place.put(&path(id), bytes).await;
    }
    for (number, part) in bytes.chunks(part_bytes).enumerate() {
        place.put(&part_path(id, number), part.to_vec()).await?;
    }
    // The format makes older builds ask for a newer version.
    let head =
        serde_json::json!({ "manifest": { "format": FORMAT_ARCHIVE }, "parts": bytes.len().div_ceil(part_bytes) });
    place.put(&path(id), head.to_string().into_bytes()).await
}

/// # Errors
/// `Damaged`: the manifest or a part of it is missing. `Location`.
pub async fn read(place: &BackupLocation, id: &str) -> Result<Vec<u8>, BackupError> {
    let file = place.get(&path(id), FILE_BYTES_MAX).await?;
    let file = file.ok_or_else(|| BackupError::Damaged(format!("there is no backup {id}")))?;
    let head = (file.len() < HEAD_BYTES_MAX).then(|| serde_json::from_slice::<Head>(&file).ok()).flatten();
    let Some(Head { parts }) = head else { return Ok(file) };
    let mut bytes = Vec::new();
    for number in 0..parts as usize {
        let part = place.get(&part_path(id, number), FILE_BYTES_MAX).await?;
        bytes.extend(part.ok_or_else(|| BackupError::Damaged(format!("{} is missing", part_path(id, number))))?);
    }
    Ok(bytes)
}

/// Deletes the manifests `ids`, and then all parts that belong to none of `kept`.
/// # Errors
/// `Location`.
pub async fn delete(place: &BackupLocation, ids: &[String], kept: &[String]) -> Result<(), BackupError> {
    // A closure over references must not live across an `await`, or the future is not `Send`.
    let paths: Vec<String> = ids.iter().map(|id| path(id)).collect();
    place.delete(paths.into_iter()).await?;
    let kept: HashSet<&str> = kept.iter().map(String::as_str).collect();
    let mut parts = place.list("manifests/").await?;
    parts.retain(|name| name.ends_with(".part") && name.rsplitn(3, '.').nth(2).is_some_and(|id| !kept.contains(id)));
    place.delete(parts.into_iter().map(|name| format!("manifests/{name}"))).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn large_manifest_is_stored_in_parts_and_deleted_with_them() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        let bytes: Vec<u8> = (0..250).collect();
        for id in ["old", "new"] {
            write(&place, id, bytes.clone(), 100).await.unwrap();
        }
        assert_eq!(crate::backup::ids(&place).await.unwrap(), ["new", "old"]);
        delete(&place, &["old".to_owned()], &["new".to_owned()]).await.unwrap();
        assert_eq!(place.list("manifests/").await.unwrap().len(), 4);
        assert_eq!(read(&place, "new").await.unwrap(), bytes);
        std::fs::remove_file(dir.path().join(part_path("new", 1))).unwrap();
        assert!(matches!(read(&place, "new").await, Err(BackupError::Damaged(_))));
    }
}
