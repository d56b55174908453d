//! Proves that all nodes share a backup location: one node writes a probe file, and the others must find it.
//! Invariant: a schedule writes only to a location with its marker, never to an empty mount point.

use super::{BackupError, BackupLocation};

/// The object that marks a location as shared by all nodes.
const MARKER: &str = "everdesk-schedule";

/// The probe is empty, so that the schedule can be changed while the volume is full.
/// # Errors
/// `Location`.
pub async fn write_probe(place: &BackupLocation, probe: u64) -> Result<(), BackupError> {
    Box::pin(place.put(&probe_path(probe), Vec::new())).await
}

/// Checks that this node sees another node's probe, and can write there too.
/// # Errors
/// `Invalid`: the probe is not there. `Location`.
pub async fn check_probe(location: &str, probe: u64) -> Result<(), BackupError> {
    let place = BackupLocation::open(location, false)?;
    if Box::pin(place.size(&probe_path(probe))).await?.is_none() {
        return Err(BackupError::Invalid("it does not see the files that another node writes there".into()));
    }
    write_probe(&place, probe).await
}

/// # Errors
/// `Location`.
pub async fn remove_probe(place: &BackupLocation, probe: u64) -> Result<(), BackupError> {
    Box::pin(place.delete(std::iter::once(probe_path(probe)))).await
}

/// Call this when every node has found the probe.
/// # Errors
/// `Location`.
pub async fn mark(place: &BackupLocation) -> Result<(), BackupError> {
    if Box::pin(place.size(MARKER)).await?.is_some() {
        return Ok(());
    }
    Box::pin(place.put(MARKER, b"Scheduled backups of Everdesk need this file.\n".to_vec())).await
}

/// Opens the location of a schedule.
/// # Errors
/// `Invalid`: on this node, it is not the location that was marked. `Location`.
pub async fn open(location: &str) -> Result<BackupLocation, BackupError> {
    let place = BackupLocation::open(location, false)?;
    if Box::pin(place.size(MARKER)).await?.is_none() {
        return Err(BackupError::Invalid(format!(
            "{location} has no file {MARKER}: mount it on every node. If you have replaced it, remove the schedule and \
             set it again"
        )));
    }
    Ok(place)
}

fn probe_path(probe: u64) -> String {
    format!("probe-{probe}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn directory_of_another_machine_has_neither_probe_nor_marker() {
        let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [shared, local] = dirs.each_ref().map(|dir| dir.path().to_str().unwrap());
        let place = BackupLocation::open(shared, true).unwrap();
        write_probe(&place, 7).await.unwrap();
        check_probe(shared, 7).await.unwrap();
        assert!(matches!(check_probe(local, 7).await, Err(BackupError::Invalid(_))));
        remove_probe(&place, 7).await.unwrap();
        mark(&place).await.unwrap();
        assert!(check_probe(shared, 7).await.is_err());
        assert!(open(shared).await.is_ok());
        assert!(matches!(open(local).await, Err(BackupError::Invalid(_))));
    }
}
