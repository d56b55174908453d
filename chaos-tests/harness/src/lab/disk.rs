//! Disks for one node: one that simulates power failures, and a small one that can be filled.
//! Invariant: after a power failure, a file has everything that was synced before, and nothing else is guaranteed.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};

use super::lazy::{self, LazyFs};
use super::owner;
use super::tool::{self, RequiredTool};

const POWER_DISK_TOOLS: [RequiredTool; 5] =
    [("mkfs.xfs", "xfsprogs"), ("xfs_io", "xfsprogs"), ("mount", "mount"), ("umount", "mount"), ("losetup", "mount")];
const SMALL_DISK_TOOLS: [RequiredTool; 3] = [("mount", "mount"), ("umount", "mount"), ("df", "coreutils")];
const IMAGE: &str = "image";
/// XFS does not support smaller file systems.
pub const MIB_MIN: u64 = 300;
/// A killed process must close its files within this time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A disk whose power can be cut. It is XFS in an image file, or LazyFS if `EVERDESK_LAZYFS` is set to its binary. It
/// is unmounted and removed when dropped.
pub struct PowerDisk {
    // This is dropped before the mount, which is unusable afterwards.
    store: Store,
    mount: Mount,
    // The image and the mount point. This field is last, because it must be dropped after the mount.
    dir: tempfile::TempDir,
}

/// The file system determines what a power failure loses. XFS loses everything that is not in its journal, including
/// file names. LazyFS keeps file names, but loses every unsynced byte.
enum Store {
    Xfs,
    Lazy { program: PathBuf, process: Option<LazyFs> },
}

impl PowerDisk {
    /// Whether this machine supports such disks.
    /// # Errors
    /// Something is missing. The error explains how to get it.
    pub fn available() -> Result<(), String> {
        if let Some(program) = lazy::program() {
            return lazy::available(&program);
        }
        tool::require(&POWER_DISK_TOOLS)?;
        let known = std::fs::read_to_string("/proc/filesystems").unwrap_or_default();
        let has_xfs = known.split_whitespace().any(|word| word == "xfs") || tool::run("modprobe", &["xfs"]).is_ok();
        if !has_xfs {
            return Err("this kernel has no XFS: use a kernel with CONFIG_XFS_FS".to_owned());
        }
        match Path::new("/dev/loop-control").exists() {
            true => Ok(()),
            false => Err("no loop devices: use a kernel with CONFIG_BLK_DEV_LOOP".to_owned()),
        }
    }

    /// Creates and mounts a disk of `mib` MiB, at least `MIB_MIN`. The image is sparse. LazyFS has no size limit.
    /// # Errors
    /// Same as `available`, or all loop devices are in use.
    pub fn new(mib: u64) -> anyhow::Result<PowerDisk> {
        PowerDisk::available().map_err(anyhow::Error::msg)?;
        let dir = owner::directory()?;
        let at = dir.path().join("disk");
        std::fs::create_dir(&at)?;
        let store = match lazy::program() {
            Some(program) => Store::Lazy { program, process: None },
            None => {
                let image = dir.path().join(IMAGE);
                std::fs::File::create(&image)?.set_len(mib.max(MIB_MIN) << 20)?;
                tool::run("mkfs.xfs", &["-q", &text(&image)])?;
                Store::Xfs
            }
        };
        let mut disk = PowerDisk { store, mount: Mount { at, is_mounted: false }, dir };
        disk.mount_store()?;
        Ok(disk)
    }

    /// The mount point.
    pub fn path(&self) -> &Path {
        &self.mount.at
    }

    /// Whether the disk can be filled. LazyFS writes to the machine's own disk, and its syncs do not report when that
    /// disk is full.
    pub fn can_be_filled(&self) -> bool {
        matches!(self.store, Store::Xfs)
    }

    /// Cuts the power: unsynced data is lost, and every later access fails.
    /// Afterwards, kill the processes that use the disk and call `power_on`.
    /// # Errors
    /// The disk is not mounted.
    pub fn power_off(&mut self) -> anyhow::Result<()> {
        match &mut self.store {
            Store::Lazy { process, .. } => {
                process.take().context("the power is already off")?.kill();
                Ok(())
            }
            // `-f` is omitted, because it would flush the log first, which a power failure does not.
            Store::Xfs => {
                tool::run("xfs_io", &["-x", "-c", "shutdown", &text(&self.mount.at)]).map(drop).context("cut the power")
            }
        }
    }

    /// Mounts the disk again and recovers its log. The processes that used it must have been killed.
    /// # Errors
    /// A process or another mount namespace still holds the disk after 10 s, or the log cannot be recovered.
    pub fn power_on(&mut self) -> anyhow::Result<()> {
        self.mount
            .unmount_within(IDLE_TIMEOUT)
            .context("a process still has files open: kill every user of the disk")?;
        if matches!(self.store, Store::Xfs) {
            self.wait_until_detached()?;
        }
        self.mount_store()
    }

    /// Waits until no other mount namespace holds the disk. A new namespace copies all mounts, and while such a copy
    /// exists, mounting the image again returns the file system that was shut down.
    fn wait_until_detached(&self) -> anyhow::Result<()> {
        let image = text(&self.dir.path().join(IMAGE));
        let deadline = Instant::now() + IDLE_TIMEOUT;
        while !tool::run("losetup", &["--associated", &image])?.is_empty() {
            ensure!(
                Instant::now() < deadline,
                "another mount namespace holds the disk: stop the program that created it"
            );
            std::thread::park_timeout(POLL_INTERVAL);
        }
        Ok(())
    }

    fn mount_store(&mut self) -> anyhow::Result<()> {
        match &mut self.store {
            Store::Lazy { program, process } => {
                *process = Some(LazyFs::start(program, self.dir.path(), &self.mount.at)?);
            }
            Store::Xfs => {
                let image = self.dir.path().join(IMAGE);
                tool::run("mount", &["-t", "xfs", "-o", "loop", &text(&image), &text(&self.mount.at)])?;
            }
        }
        self.mount.is_mounted = true;
        Ok(())
    }
}

/// A small file system in memory that a test can fill. It is unmounted and removed when dropped.
pub struct SmallDisk {
    mount: Mount,
    // This field is last, because the directory must be dropped after the mount.
    _dir: tempfile::TempDir,
}

impl SmallDisk {
    /// Whether this machine supports such disks.
    /// # Errors
    /// Something is missing. The error explains how to get it.
    pub fn available() -> Result<(), String> {
        tool::require(&SMALL_DISK_TOOLS)
    }

    /// Creates and mounts a disk of `mib` MiB.
    /// # Errors
    /// Same as `available`.
    pub fn new(mib: u64) -> anyhow::Result<SmallDisk> {
        SmallDisk::available().map_err(anyhow::Error::msg)?;
        let dir = owner::directory()?;
        let at = dir.path().join("disk");
        std::fs::create_dir(&at)?;
        tool::run("mount", &["-t", "tmpfs", "-o", &format!("size={mib}m"), "everdesk-small", &text(&at)])?;
        Ok(SmallDisk { mount: Mount { at, is_mounted: true }, _dir: dir })
    }

    /// The mount point.
    pub fn path(&self) -> &Path {
        &self.mount.at
    }

    /// Writes a file that leaves `left` bytes free. Returns the size of that file.
    /// # Errors
    /// Fewer bytes are free already.
    pub fn fill_leaving(&self, left: u64) -> anyhow::Result<u64> {
        let free = self.free_bytes()?;
        let take = free.checked_sub(left).with_context(|| format!("only {free} bytes are free"))?;
        std::fs::write(self.filler(), vec![0; usize::try_from(take)?]).context("fill a small disk")?;
        Ok(take)
    }

    /// Removes the file that `fill_leaving` wrote.
    /// # Errors
    /// There is no such file.
    pub fn remove_filler(&self) -> anyhow::Result<()> {
        std::fs::remove_file(self.filler()).context("make room on a small disk that was filled")
    }

    /// The number of free bytes.
    /// # Errors
    /// `df` fails.
    pub fn free_bytes(&self) -> anyhow::Result<u64> {
        let output = tool::run("df", &["--output=avail", "-B1", &text(&self.mount.at)])?;
        output
            .lines()
            .last()
            .unwrap_or_default()
            .trim()
            .parse()
            .with_context(|| format!("invalid `df` output: {output}"))
    }

    fn filler(&self) -> PathBuf {
        self.mount.at.join("filler")
    }
}

/// A mounted file system.
struct Mount {
    at: PathBuf,
    is_mounted: bool,
}

impl Mount {
    fn unmount_within(&mut self, within: Duration) -> anyhow::Result<()> {
        let deadline = Instant::now() + within;
        while self.is_mounted {
            match tool::run("umount", &[&text(&self.at)]) {
                Ok(_) => self.is_mounted = false,
                Err(error) if Instant::now() >= deadline => return Err(error),
                Err(_) => std::thread::park_timeout(POLL_INTERVAL),
            }
        }
        Ok(())
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        // The process that uses the disk may only be killed a moment later.
        if self.unmount_within(Duration::from_secs(1)).is_err() {
            owner::force_unmount(&self.at);
        }
    }
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::io::Write;

    use super::*;

    #[test]
    #[cfg_attr(not(feature = "sim"), ignore = "part of the lab, see docs/RELIABILITY.md")]
    fn a_power_failure_keeps_only_synced_data() -> anyhow::Result<()> {
        if let Err(reason) = PowerDisk::available() {
            crate::lab::skipped(&reason);
            return Ok(());
        }
        // Another program that calls `sync` in between would save the unsynced data, so one attempt is not enough.
        for _ in 0..5 {
            if loses_unsynced_data()? {
                return Ok(());
            }
        }
        anyhow::bail!("unsynced data survived each of 5 power failures");
    }

    /// Cuts a new disk's power. Returns whether all unsynced data is gone.
    fn loses_unsynced_data() -> anyhow::Result<bool> {
        let mut disk = PowerDisk::new(MIB_MIN)?;
        let mut kept = File::create(disk.path().join("synced"))?;
        kept.write_all(&[1; 100_000])?;
        kept.sync_all()?;
        kept.write_all(&[2; 100_000])?;
        std::fs::write(disk.path().join("unsynced"), [3; 100_000])?;
        drop(kept);
        disk.power_off()?;
        assert!(std::fs::read(disk.path().join("synced")).is_err(), "a disk without power is still readable");
        disk.power_on()?;
        let left = std::fs::read(disk.path().join("synced"))?;
        assert_eq!(left.get(..100_000), Some(&[1; 100_000][..]), "synced data was lost");
        let unsynced = std::fs::read(disk.path().join("unsynced")).unwrap_or_default();
        let at = disk.path().to_path_buf();
        drop(disk);
        assert!(!at.exists());
        Ok(!left.contains(&2) && !unsynced.contains(&3))
    }

    #[test]
    #[cfg_attr(not(feature = "sim"), ignore = "part of the lab, see docs/RELIABILITY.md")]
    fn a_small_disk_can_be_filled_and_freed() -> anyhow::Result<()> {
        if let Err(reason) = SmallDisk::available() {
            crate::lab::skipped(&reason);
            return Ok(());
        }
        let disk = SmallDisk::new(8)?;
        let took = disk.fill_leaving(64 << 10)?;
        let full = std::fs::write(disk.path().join("more"), vec![0; 1 << 20]).unwrap_err();
        assert_eq!(full.kind(), std::io::ErrorKind::StorageFull);
        disk.remove_filler()?;
        std::fs::write(disk.path().join("more"), vec![0; 1 << 20])?;
        println!("{took} bytes taken, then: {full}; after making room 1 MiB was written");
        Ok(())
    }
}
