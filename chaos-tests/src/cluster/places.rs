//! Finds directories on a real disk, free ports and the binary for test clusters.
//! Invariant: no directory is in memory, because an fsync there costs nothing and proves nothing.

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
        anyhow::ensure!(path.is_file(), "EVERDESK_BIN names {}, which is not a file", path.display());
        return Ok(path);
    }
    let own = std::env::current_exe()?;
    // A test executable is in `release/deps`, the benchmark in `release`.
    let beside = own.ancestors().skip(1).take(2).map(|dir| dir.join("everdesk")).find(|path| path.is_file());
    beside.with_context(|| format!("no `everdesk` beside {}: build it, or set EVERDESK_BIN", own.display()))
}

/// Creates a directory on a disk, which is removed when dropped. `$EVERDESK_TEST_DIR` names another parent.
/// # Errors
/// No directory on a disk can be written.
pub fn directory() -> anyhow::Result<tempfile::TempDir> {
    let named = std::env::var_os("EVERDESK_TEST_DIR").map(PathBuf::from);
    let own = std::env::current_exe()?.parent().map(Path::to_path_buf);
    let candidates = named.into_iter().chain([std::env::temp_dir(), PathBuf::from("/var/tmp")]).chain(own);
    for parent in candidates {
        if !is_in_memory(&parent)
            && let Ok(dir) = tempfile::Builder::new().prefix("everdesk-").tempdir_in(&parent)
        {
            return Ok(dir);
        }
    }
    bail!("no directory on a disk: set EVERDESK_TEST_DIR")
}

/// Whether the file system under `path` is kept in memory.
pub fn is_in_memory(path: &Path) -> bool {
    let Ok(path) = path.canonicalize() else { return false };
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    let mount = mounts.lines().filter_map(|line| {
        let mut fields = line.split(' ').skip(1);
        Some((fields.next()?, fields.next()?))
    });
    let nearest = mount.filter(|(point, _)| path.starts_with(point)).max_by_key(|(point, _)| point.len());
    nearest.is_some_and(|(_, kind)| matches!(kind, "tmpfs" | "ramfs"))
}

/// Below the range of the kernel's ephemeral ports. Otherwise a client's connection could occupy the port of a node that restarts.
const PORTS: std::ops::Range<u16> = 18_000..32_000;
/// Ports per block. The process that listens on the first port of a block may give out the others.
/// So processes that run at the same time never give out the same port, even while its node is down.
const BLOCK: u16 = 50;

struct Given {
    /// The listeners on the first ports, held until this process ends.
    firsts: Vec<TcpListener>,
    left: std::ops::Range<u16>,
}

static GIVEN: Mutex<Given> = Mutex::new(Given { firsts: Vec::new(), left: 0..0 });

/// The arguments that start a node by itself, on free ports.
/// # Errors
/// All ports are taken.
pub fn start_args(data_dir: &Path) -> anyhow::Result<Vec<String>> {
    let mut args = vec!["start".to_owned(), "--data-dir".to_owned(), data_dir.display().to_string()];
    for flag in ["--listen", "--peer-listen", "--admin-listen"] {
        args.extend([flag.to_owned(), format!("127.0.0.1:{}", free_port()?)]);
    }
    Ok(args)
}

/// Finds a port of 127.0.0.1 on which nobody listens, and which neither this process nor another test has given out.
/// # Errors
/// All ports are taken.
pub fn free_port() -> anyhow::Result<u16> {
    let mut given = GIVEN.lock().map_err(|_| anyhow::anyhow!("another thread failed while it took a port"))?;
    loop {
        let is_free = |port: &u16| TcpListener::bind(("127.0.0.1", *port)).is_ok();
        if let Some(port) = given.left.find(is_free) {
            return Ok(port);
        }
        let mut blocks = PORTS.step_by(usize::from(BLOCK));
        let taken = blocks.find_map(|first| Some((first, TcpListener::bind(("127.0.0.1", first)).ok()?)));
        let (first, listener) = taken.with_context(|| format!("no free port in {PORTS:?}"))?;
        given.firsts.push(listener);
        given.left = first + 1..first + BLOCK;
    }
}
