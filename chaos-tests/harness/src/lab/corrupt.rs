//! Damages the files of a stopped node. Invariant: the same seed and files always produce the same damage.

use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use anyhow::Context;

use crate::rng::Rng;

/// Kinds of files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Write-ahead logs, `*.log`.
    Wal,
    /// Tables, `*.sst`.
    Sst,
    /// `MANIFEST-*`.
    Manifest,
    /// `CURRENT`.
    Current,
    /// `watermarks`.
    Watermarks,
}

/// Kinds of damage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DamageKind {
    /// One bit is flipped.
    FlipBit,
    /// The file is truncated at a random offset.
    Truncate,
    Delete,
    /// One bit is flipped in the type of a record in RocksDB's log format. In other files, a random bit is flipped.
    RecordType,
}

/// The damage that was done, for logging and for reproducing a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Damage {
    pub file: PathBuf,
    pub damage_kind: DamageKind,
    /// The byte that was changed, or the new length.
    pub offset: u64,
    /// The flipped bit, 0 to 7.
    pub bit: u8,
    /// The file's original length in bytes. For a write-ahead log, this excludes the trailing zeros.
    pub length: u64,
}

/// Damages one non-empty file of this kind below `data_dir`, chosen by `seed`.
/// # Errors
/// There is no such file, or it cannot be changed.
pub fn corrupt(data_dir: &Path, kind: Kind, damage_kind: DamageKind, seed: u64) -> anyhow::Result<Damage> {
    let mut files = files_below(data_dir)?;
    files.retain(|(file, _)| kind.is(file));
    if kind == Kind::Wal {
        // Damaging the zero padding at the end would test nothing.
        for (file, length) in &mut files {
            *length = std::fs::read(file)?.iter().rposition(|byte| *byte != 0).map_or(0, |at| at as u64 + 1);
        }
    }
    files.retain(|(_, length)| *length > 0);
    files.sort();
    let mut rng = Rng::new(seed);
    let at = usize::try_from(rng.below(files.len() as u64))?;
    let (file, length) =
        files.into_iter().nth(at).with_context(|| format!("no file of {kind:?} in {}", data_dir.display()))?;
    let mut damage = Damage { file, damage_kind, offset: rng.below(length), bit: rng.below(8) as u8, length };
    if damage_kind == DamageKind::RecordType && matches!(kind, Kind::Wal | Kind::Manifest) {
        // Flipping bit 2 turns a normal record type into one that RocksDB uses for recycled log files.
        (damage.offset, damage.bit) = (type_byte_at(&std::fs::read(&damage.file)?, damage.offset as usize) as u64, 2);
    }
    damage.apply().with_context(|| format!("damage {}", damage.file.display()))?;
    Ok(damage)
}

/// Returns the offset of the type byte of the record that contains `offset`.
/// Blocks are 32 KiB, and a record header ends with the length (2 bytes) and the type.
fn type_byte_at(log: &[u8], offset: usize) -> usize {
    let (mut at, mut found) = (offset - offset % (32 << 10), offset);
    while let Some(&[.., low, high, _]) = log.get(at..at + 7).filter(|_| at <= offset) {
        found = at + 6;
        at += 7 + usize::from(u16::from_le_bytes([low, high]));
    }
    found
}

impl Kind {
    fn is(self, file: &Path) -> bool {
        let name = file.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        match self {
            Kind::Wal => name.ends_with(".log"),
            Kind::Sst => name.ends_with(".sst"),
            Kind::Manifest => name.starts_with("MANIFEST-"),
            Kind::Current => name == "CURRENT",
            Kind::Watermarks => name == "watermarks",
        }
    }
}

impl Damage {
    fn apply(&self) -> anyhow::Result<()> {
        let open = || OpenOptions::new().read(true).write(true).open(&self.file);
        match self.damage_kind {
            DamageKind::Delete => std::fs::remove_file(&self.file)?,
            DamageKind::Truncate => open()?.set_len(self.offset)?,
            DamageKind::FlipBit | DamageKind::RecordType => {
                let file = open()?;
                let mut byte = [0];
                file.read_exact_at(&mut byte, self.offset)?;
                file.write_all_at(&[byte[0] ^ 1 << self.bit], self.offset)?;
            }
        }
        Ok(())
    }
}

fn files_below(dir: &Path) -> anyhow::Result<Vec<(PathBuf, u64)>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).with_context(|| format!("read {}", dir.display()))? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        if metadata.is_dir() {
            found.extend(files_below(&entry.path())?);
        } else {
            found.push((entry.path(), metadata.len()));
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damage_is_reproducible_and_targets_the_right_files() -> anyhow::Result<()> {
        let make = || -> anyhow::Result<tempfile::TempDir> {
            let dir = tempfile::tempdir()?;
            std::fs::create_dir(dir.path().join("db"))?;
            for name in ["db/000004.log", "db/000009.sst", "db/MANIFEST-000005", "db/CURRENT", "db/LOG", "watermarks"] {
                std::fs::write(dir.path().join(name), [7; 1000])?;
            }
            std::fs::write(dir.path().join("db/000003.log"), [])?;
            Ok(dir)
        };
        let kinds = [
            (Kind::Wal, "db/000004.log"),
            (Kind::Sst, "db/000009.sst"),
            (Kind::Manifest, "db/MANIFEST-000005"),
            (Kind::Current, "db/CURRENT"),
            (Kind::Watermarks, "watermarks"),
        ];
        for (kind, name) in kinds {
            for damage_kind in [DamageKind::FlipBit, DamageKind::Truncate, DamageKind::Delete] {
                let (one, two) = (make()?, make()?);
                let damage = corrupt(one.path(), kind, damage_kind, 42)?;
                let again = corrupt(two.path(), kind, damage_kind, 42)?;
                assert_eq!(damage.file, one.path().join(name));
                assert_eq!((damage.offset, damage.bit, damage.length), (again.offset, again.bit, again.length));
                let contents = std::fs::read(&damage.file).ok();
                let changed = contents.as_ref().map(|bytes| bytes.iter().filter(|&&byte| byte != 7).count());
                match damage_kind {
                    DamageKind::FlipBit | DamageKind::RecordType => {
                        assert_eq!((contents.map(|bytes| bytes.len()), changed), (Some(1000), Some(1)))
                    }
                    DamageKind::Truncate => assert_eq!(contents.map(|bytes| bytes.len() as u64), Some(damage.offset)),
                    DamageKind::Delete => assert_eq!(contents, None),
                }
            }
        }
        assert!(corrupt(tempfile::tempdir()?.path(), Kind::Sst, DamageKind::Delete, 1).is_err());
        Ok(())
    }

    #[test]
    fn wal_damage_avoids_the_zero_padding() -> anyhow::Result<()> {
        let dir = tempfile::tempdir()?;
        std::fs::write(dir.path().join("000004.log"), [vec![7; 10], vec![0; 10_000]].concat())?;
        let damage = corrupt(dir.path(), Kind::Wal, DamageKind::Truncate, 1)?;
        assert!(damage.offset < 10, "{damage:?}");
        Ok(())
    }
}
