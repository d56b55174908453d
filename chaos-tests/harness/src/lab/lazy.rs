//! Runs LazyFS for one node. This file system keeps unsynced data in memory and loses it when it is killed.
//! Invariant: `EVERDESK_LAZYFS` points to a binary that was built separately. Nothing is downloaded.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::bail;

use super::{owner, tool};
use crate::cluster::NodeProcess;

/// The environment variable with the path of the program.
const VARIABLE: &str = "EVERDESK_LAZYFS";
/// The size of its cache, which is allocated at the start. Synced data stays there too, while there is room.
const MEMORY: &str = "512mb";
const START_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Returns the path in `EVERDESK_LAZYFS`, if it is set.
pub fn program() -> Option<PathBuf> {
    std::env::var_os(VARIABLE).map(PathBuf::from)
}

/// Whether this machine can run the program.
/// # Errors
/// A requirement is missing.
pub fn available(program: &Path) -> Result<(), String> {
    tool::require(&[("mount", "mount"), ("umount", "mount")])?;
    if !program.is_file() {
        return Err(format!("{VARIABLE} is not a file: {}", program.display()));
    }
    match Path::new("/dev/fuse").exists() {
        true => Ok(()),
        false => Err("no /dev/fuse: use a kernel with CONFIG_FUSE_FS".to_owned()),
    }
}

/// A running LazyFS. Dropping it kills the process, but does not unmount the file system.
pub struct LazyFs {
    process: NodeProcess,
}

impl LazyFs {
    /// Mounts the directory `dir/below` at `at`.
    /// # Errors
    /// It does not start or mount within 30 s. The error includes its output.
    pub fn start(program: &Path, dir: &Path, at: &Path) -> anyhow::Result<LazyFs> {
        let below = dir.join("below");
        std::fs::create_dir_all(&below)?;
        let config = dir.join("lazyfs.toml");
        let fifo = dir.join("lazyfs.fifo");
        // LazyFS requires a command pipe. No commands are sent, because killing it is enough.
        let text = format!(
            "[faults]\nfifo_path={:?}\n[cache]\napply_eviction=false\n[cache.simple]\ncustom_size={MEMORY:?}\nblocks_per_page=1\n\
             [filesystem]\nlog_all_operations=false\n",
            fifo.display().to_string()
        );
        std::fs::write(&config, text)?;
        let log = dir.join("lazyfs.log");
        let subdir = format!("subdir={}", below.display());
        let args = [
            &at.display().to_string(),
            "--config-path",
            &config.display().to_string(),
            "-o",
            "allow_other",
            "-o",
            "modules=subdir",
            "-o",
            &subdir,
            "-f",
        ];
        let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
        let mut process = NodeProcess::start_with_prefix(&[], program, &args, &log)?;
        let deadline = Instant::now() + START_TIMEOUT;
        while !owner::mounts().iter().any(|point| point == at) {
            if process.ended().is_some() || Instant::now() >= deadline {
                let output = std::fs::read_to_string(&log).unwrap_or_default();
                bail!("LazyFS failed to start: {}", output.lines().last().unwrap_or("no output"));
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
        Ok(LazyFs { process })
    }

    /// Kills LazyFS, which loses everything that was not synced. Every further access to the mount fails.
    pub fn kill(&mut self) {
        self.process.kill();
    }
}
