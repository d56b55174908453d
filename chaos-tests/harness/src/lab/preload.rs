//! Injects disk errors and delays into one process with a preloaded library.
//! Invariant: only calls for files under one directory are affected, and only while a fault is set.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;

use super::tool;

const SOURCE: &str = include_str!("preload/disk.c");
const CONTROL_BYTES: u64 = 4096;
const DIR_PATH_BYTES_MAX: usize = 4096 - 8 * 8;
/// A count for faults that stay until they are healed.
pub const FOREVER: u64 = u64::MAX;

/// The fields of `struct control` in `disk.c`. Each has 8 bytes.
#[derive(Debug, Clone, Copy)]
enum Field {
    SyncFail,
    SyncDelayUs,
    WriteFail,
    WriteErrno,
    Syncs,
    SyncsFailed,
    WritesFailed,
    BelowLen,
    Below,
}

/// The error of a failed write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteError {
    /// EIO: the device failed.
    Io,
    /// ENOSPC: the disk is full.
    Full,
}

/// The library's counters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Counts {
    /// The number of syncs while a sync fault was set.
    pub syncs: u64,
    pub syncs_failed: u64,
    pub writes_failed: u64,
}

/// Disk faults of every process that is started with `vars`.
pub struct DiskFaults {
    control: File,
    control_path: PathBuf,
    library: PathBuf,
}

impl DiskFaults {
    /// Whether this machine can build the library.
    /// # Errors
    /// Something is missing. The error explains how to get it.
    pub fn available() -> Result<(), String> {
        match tool::find("cc") {
            Some(_) => Ok(()),
            None => Err("`cc` is missing: apt-get install gcc libc6-dev".to_owned()),
        }
    }

    /// Builds the library in `run_dir`. It affects the files under `below`, which must exist. Each node needs its own
    /// instance.
    /// # Errors
    /// The compiler fails.
    pub fn new(run_dir: &Path, below: &Path) -> anyhow::Result<DiskFaults> {
        let library = build(run_dir, "disk", SOURCE)?;
        // The kernel reports files by their real path.
        let below = below.canonicalize().with_context(|| format!("find {}", below.display()))?;
        let prefix = format!("{}/", below.display());
        anyhow::ensure!(prefix.len() <= DIR_PATH_BYTES_MAX, "{prefix} is too long: use a shorter directory");
        let (control, control_path) = tempfile::Builder::new().prefix("disk-faults-").tempfile_in(run_dir)?.keep()?;
        control.set_len(CONTROL_BYTES)?;
        let faults = DiskFaults { control, control_path, library };
        faults.control.write_all_at(prefix.as_bytes(), Field::Below.offset())?;
        faults.set(Field::BelowLen, prefix.len() as u64)?;
        Ok(faults)
    }

    /// The environment variables that the process needs.
    pub fn vars(&self) -> Vars {
        let control = ("EVERDESK_LAB_DISK".to_owned(), self.control_path.display().to_string());
        Vars { preload: vec![self.library.clone()], others: vec![control] }
    }

    /// Makes the next `count` syncs fail with EIO. `FOREVER` means all.
    /// # Errors
    /// The control file cannot be written.
    pub fn fail_syncs(&self, count: u64) -> anyhow::Result<()> {
        self.set(Field::SyncFail, count)
    }

    /// Adds the delay `by` to every sync. Zero ends the fault.
    /// # Errors
    /// Same as `fail_syncs`.
    pub fn delay_syncs(&self, by: Duration) -> anyhow::Result<()> {
        self.set(Field::SyncDelayUs, u64::try_from(by.as_micros())?)
    }

    /// Makes the next `count` writes fail.
    /// # Errors
    /// Same as `fail_syncs`.
    pub fn fail_writes(&self, count: u64, write_error: WriteError) -> anyhow::Result<()> {
        // EIO and ENOSPC on Linux.
        let errno = if write_error == WriteError::Io { 5 } else { 28 };
        // The error must be set before the count, which activates the fault.
        self.set(Field::WriteErrno, errno)?;
        self.set(Field::WriteFail, count)
    }

    /// Ends all faults.
    /// # Errors
    /// Same as `fail_syncs`.
    pub fn heal(&self) -> anyhow::Result<()> {
        [Field::SyncFail, Field::SyncDelayUs, Field::WriteFail].into_iter().try_for_each(|field| self.set(field, 0))
    }

    /// The counters so far.
    /// # Errors
    /// Same as `fail_syncs`.
    pub fn counts(&self) -> anyhow::Result<Counts> {
        Ok(Counts {
            syncs: self.get(Field::Syncs)?,
            syncs_failed: self.get(Field::SyncsFailed)?,
            writes_failed: self.get(Field::WritesFailed)?,
        })
    }

    fn set(&self, field: Field, value: u64) -> anyhow::Result<()> {
        self.control.write_all_at(&value.to_ne_bytes(), field.offset()).context("write the control file")
    }

    fn get(&self, field: Field) -> anyhow::Result<u64> {
        let mut bytes = [0; 8];
        self.control.read_exact_at(&mut bytes, field.offset()).context("read the control file")?;
        Ok(u64::from_ne_bytes(bytes))
    }
}

impl Field {
    fn offset(self) -> u64 {
        self as u64 * 8
    }
}

/// Environment variables for a process: libraries to preload, and their settings. The variables of several faults can
/// be combined.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Vars {
    preload: Vec<PathBuf>,
    others: Vec<(String, String)>,
}

impl Vars {
    /// Combines the environment variables of two faults.
    #[must_use]
    pub fn and(mut self, other: Vars) -> Vars {
        self.preload.extend(other.preload);
        self.others.extend(other.others);
        self
    }

    pub(super) fn new(library: PathBuf, others: Vec<(String, String)>) -> Vars {
        Vars { preload: vec![library], others }
    }

    /// Returns the command prefix that sets the variables: `env NAME=VALUE ...`. The PID stays the same.
    pub fn prefix(&self) -> Vec<String> {
        let env = tool::find("env").map_or_else(|| "env".to_owned(), |path| path.display().to_string());
        let pairs = self.pairs().into_iter().map(|(name, value)| format!("{name}={value}"));
        [env].into_iter().chain(pairs).collect()
    }

    /// The name and value of each variable.
    pub fn pairs(&self) -> Vec<(String, String)> {
        let paths: Vec<String> = self.preload.iter().map(|path| path.display().to_string()).collect();
        let preload = (!paths.is_empty()).then(|| ("LD_PRELOAD".to_owned(), paths.join(":")));
        preload.into_iter().chain(self.others.iter().cloned()).collect()
    }
}

/// Compiles a library for LD_PRELOAD into `dir`.
fn build(dir: &Path, name: &str, source: &str) -> anyhow::Result<PathBuf> {
    let from = dir.join(format!("{name}.c"));
    let library = dir.join(format!("lib{name}.so"));
    if library.is_file() {
        return Ok(library);
    }
    std::fs::write(&from, source)?;
    // Compile under a temporary name, so that a concurrent caller never finds an incomplete library.
    let partial = tempfile::Builder::new().suffix(".so").tempfile_in(dir)?;
    let (into, from) = (partial.path().display().to_string(), from.display().to_string());
    tool::run("cc", &["-O2", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-o", &into, &from, "-ldl"])?;
    partial.persist(&library)?;
    Ok(library)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;
    use std::time::Instant;

    /// Writes and syncs a file with the library loaded. Returns the error that `dd` prints, if any.
    fn write_and_sync(faults: &DiskFaults, file: &Path) -> anyhow::Result<Option<String>> {
        let prefix = faults.vars().prefix();
        let mut command = Command::new(&prefix[0]);
        command.args(&prefix[1..]).args(["LC_ALL=C", "dd", "if=/dev/zero", "bs=4k", "count=1", "conv=fdatasync"]);
        let out = command.arg(format!("of={}", file.display())).output()?;
        let stderr = String::from_utf8_lossy(&out.stderr).into_owned();
        Ok((!out.status.success()).then_some(stderr))
    }

    #[test]
    #[cfg_attr(not(feature = "sim"), ignore = "part of the lab, see docs/RELIABILITY.md")]
    fn faults_affect_only_the_next_calls_under_the_directory() -> anyhow::Result<()> {
        if let Err(reason) = DiskFaults::available() {
            crate::lab::skipped(&reason);
            return Ok(());
        }
        let dir = crate::lab::owner::directory()?;
        let below = dir.path().join("data");
        std::fs::create_dir(&below)?;
        let begun = Instant::now();
        let faults = DiskFaults::new(dir.path(), &below)?;
        let built = begun.elapsed();
        let (inside, outside) = (below.join("file"), dir.path().join("file"));
        assert_eq!(write_and_sync(&faults, &inside)?, None);
        faults.fail_syncs(1)?;
        assert_eq!(write_and_sync(&faults, &outside)?, None);
        let stderr = write_and_sync(&faults, &inside)?.context("the sync did not fail")?;
        assert!(stderr.contains("Input/output error"), "{stderr}");
        assert_eq!(write_and_sync(&faults, &inside)?, None);
        faults.fail_writes(1, WriteError::Full)?;
        assert_eq!(write_and_sync(&faults, &outside)?, None);
        let stderr = write_and_sync(&faults, &inside)?.context("the write did not fail")?;
        assert!(stderr.contains("No space left"), "{stderr}");
        faults.delay_syncs(Duration::from_millis(300))?;
        let begun = Instant::now();
        assert_eq!(write_and_sync(&faults, &inside)?, None);
        let slow = begun.elapsed();
        assert!(slow >= Duration::from_millis(300), "{slow:?}");
        faults.heal()?;
        println!("library built in {built:?}; a slow sync took {slow:?}; {:?}", faults.counts()?);
        Ok(())
    }
}
