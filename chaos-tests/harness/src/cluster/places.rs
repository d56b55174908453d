//! Finds directories on a real disk, free ports and the binary for test clusters.
//! Invariant: directories are never in memory, where an fsync is free and proves nothing.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use anyhow::{Context, bail};

/// Finds the `everdesk` binary: `$EVERDESK_BIN`, or a file beside this executable or one directory above.
/// # Errors
/// The binary has not been built.
pub fn binary() -> anyhow::Result<PathBuf> {
    if let Some(path) = std::env::var_os("EVERDESK_BIN").filter(|path| !path.is_empty()) {
        let path = PathBuf::from(path);
        anyhow::ensure!(path.is_file(), "EVERDESK_BIN is {}, which is not a file", path.display());
        return Ok(path);
    }
    let executable = std::env::current_exe()?;
    // A test executable is in `release/deps`, the benchmark in `release`.
    let found = executable.ancestors().skip(1).take(2).map(|dir| dir.join("everdesk")).find(|path| path.is_file());
    found.with_context(|| format!("no `everdesk` beside {}: build it, or set EVERDESK_BIN", executable.display()))
}

/// Creates a directory on a disk, which is removed when dropped. `$EVERDESK_TEST_DIR` overrides the parent.
/// # Errors
/// No directory on a disk can be written.
pub fn directory() -> anyhow::Result<tempfile::TempDir> {
    let configured = std::env::var_os("EVERDESK_TEST_DIR").map(PathBuf::from);
    let executable_dir = std::env::current_exe()?.parent().map(Path::to_path_buf);
    let candidates =
        configured.into_iter().chain([std::env::temp_dir(), PathBuf::from("/var/tmp")]).chain(executable_dir);
    for parent in candidates {
        if !is_ram_backed(&parent)
            && let Ok(dir) = tempfile::Builder::new().prefix("everdesk-").tempdir_in(&parent)
        {
            return Ok(dir);
        }
    }
    bail!("no directory on a disk: set EVERDESK_TEST_DIR")
}

/// Whether the file system under `path` is kept in memory.
pub fn is_ram_backed(path: &Path) -> bool {
    let Ok(path) = path.canonicalize() else { return false };
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    let mount = mounts.lines().filter_map(|line| {
        let mut fields = line.split(' ').skip(1);
        Some((fields.next()?, fields.next()?))
    });
    let nearest = mount.filter(|(point, _)| path.starts_with(point)).max_by_key(|(point, _)| point.len());
    nearest.is_some_and(|(_, kind)| matches!(kind, "tmpfs" | "ramfs"))
}

/// These ports are below the kernel's ephemeral range. Otherwise a client connection could take the port of a
/// restarting node.
const PORTS: std::ops::Range<u16> = 18_000..32_000;
/// The number of ports per block. The process that listens on a block's first port may allocate the others.
/// This way, concurrent processes never allocate the same port, even while its node is down.
const BLOCK: u16 = 50;

struct PortPool {
    /// The listeners on the first port of each block, held until this process exits.
    block_locks: Vec<TcpListener>,
    remaining: std::ops::Range<u16>,
}

static PORT_POOL: Mutex<PortPool> = Mutex::new(PortPool { block_locks: Vec::new(), remaining: 0..0 });

/// Returns the arguments that start a standalone node on free ports.
/// # Errors
/// All ports are taken.
pub fn start_args(data_dir: &Path) -> anyhow::Result<Vec<String>> {
    let mut args = vec!["start".to_owned(), "--data-dir".to_owned(), data_dir.display().to_string()];
    for flag in ["--listen", "--peer-listen", "--admin-listen"] {
        args.extend([flag.to_owned(), format!("127.0.0.1:{}", free_port()?)]);
    }
    Ok(args)
}

/// Finds a free port on 127.0.0.1 that neither this process nor another test has allocated.
/// # Errors
/// All ports are taken.
pub fn free_port() -> anyhow::Result<u16> {
    let mut pool = PORT_POOL.lock().map_err(|_| anyhow::anyhow!("another thread panicked while allocating a port"))?;
    loop {
        let is_free = |port: &u16| TcpListener::bind(("127.0.0.1", *port)).is_ok();
        if let Some(port) = pool.remaining.find(is_free) {
            return Ok(port);
        }
        let mut blocks = PORTS.step_by(usize::from(BLOCK));
        let taken = blocks.find_map(|first| Some((first, TcpListener::bind(("127.0.0.1", first)).ok()?)));
        let (first, listener) = taken.with_context(|| format!("no free port in {PORTS:?}"))?;
        pool.block_locks.push(listener);
        pool.remaining = first + 1..first + BLOCK;
    }
}
