//! Simulates the disk of the in-memory database: its power, its faults and the watermark file.
//! Invariant: without power nothing on it changes, except by the one write that was in progress.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::engine::Durability;
use crate::error::StorageError;

/// The simulated machine. The database and the watermark file share its power and its next faults.
#[derive(Debug, Default)]
pub(crate) struct Disk {
    /// The number of synced writes that still succeed before the power fails; `None`: it never fails.
    pub(crate) syncs_left: Option<u64>,
    pub(crate) fail_next_sync: bool,
    pub(crate) syncs: u64,
    /// True when the write during which the power fails is torn: only a part of it reaches the disk.
    pub(crate) is_write_torn: bool,
}

impl Disk {
    pub(crate) fn sync(&mut self) -> Result<(), StorageError> {
        self.check_power()?;
        if std::mem::take(&mut self.fail_next_sync) {
            return Err(StorageError::Io { what: "sync", cause: "injected fault".to_owned() });
        }
        if let Some(left) = &mut self.syncs_left {
            *left -= 1;
        }
        self.syncs += 1;
        Ok(())
    }

    /// Called before each write. The error indicates whether the power fails in the middle of this write.
    pub(crate) fn check_write(&mut self, durability: Durability) -> Result<(), PowerLoss> {
        let is_torn = durability == Durability::Synced && self.is_write_torn;
        self.check_power()
            .map_err(|cause| PowerLoss { cause, is_torn: is_torn && std::mem::take(&mut self.is_write_torn) })
    }

    pub(crate) fn check_power(&self) -> Result<(), StorageError> {
        match self.syncs_left {
            Some(0) => Err(StorageError::Io { what: "access", cause: "power is off".to_owned() }),
            _ => Ok(()),
        }
    }
}

pub(crate) struct PowerLoss {
    pub(crate) cause: StorageError,
    /// A part of the write may have reached the disk.
    pub(crate) is_torn: bool,
}

/// The bytes of the watermark file on the simulated disk.
#[derive(Debug, Clone, Default)]
pub(crate) struct MemFile {
    pub(crate) bytes: Arc<Mutex<Vec<u8>>>,
    pub(crate) disk: Arc<Mutex<Disk>>,
}

impl MemFile {
    pub(crate) fn read(&self) -> Vec<u8> {
        self.bytes.lock().clone()
    }

    /// Writes and syncs. This counts toward the syncs that [`MemEngine::power_off_after`] allows.
    pub(crate) fn write_synced(&self, offset: usize, data: &[u8]) -> Result<(), StorageError> {
        let (synced, syncs, is_write_torn) = {
            let mut disk = self.disk.lock();
            (disk.sync(), disk.syncs as usize, std::mem::take(&mut disk.is_write_torn))
        };
        let data = match &synced {
            Ok(()) => data,
            // The length of the part varies like a random number, but depends only on the number of syncs so far.
            Err(_) if is_write_torn => &data[..syncs.wrapping_mul(7919) % data.len().max(1)],
            Err(_) => return synced,
        };
        let mut bytes = self.bytes.lock();
        if bytes.len() < offset + data.len() {
            bytes.resize(offset + data.len(), 0);
        }
        bytes[offset..offset + data.len()].copy_from_slice(data);
        synced
    }
}
