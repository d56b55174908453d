//! Names the resources that labs create on the machine, and removes those that killed processes left behind.
//! Invariant: a name identifies the process that created it, and the resources of a running process are never removed.

use std::path::{Path, PathBuf};
use std::sync::Once;
use std::sync::atomic::{AtomicU64, Ordering};

use super::tool;

/// The prefix of the names of all lab namespaces and directories.
pub const PREFIX: &str = "edlab-";
/// The directory in which `ip netns` keeps its namespaces.
pub const NAMESPACES: &str = "/run/netns";
const DEVICES: &str = "/sys/class/net";

static NAME_COUNTER: AtomicU64 = AtomicU64::new(0);
static SWEPT: Once = Once::new();

/// A unique name: prefix, process id, the process's start time, and a counter.
pub fn tag() -> String {
    SWEPT.call_once(sweep);
    let pid = std::process::id();
    let started = start_time(pid).unwrap_or(0);
    format!("{PREFIX}{pid}-{started}-{}", NAME_COUNTER.fetch_add(1, Ordering::Relaxed))
}

/// Creates a directory for a lab, which is removed when dropped. `$EVERDESK_TEST_DIR` overrides the parent.
/// # Errors
/// The directory cannot be created.
pub fn directory() -> anyhow::Result<tempfile::TempDir> {
    let name = tag();
    let mut last_error = anyhow::anyhow!("no parent directory: set EVERDESK_TEST_DIR");
    for parent in parents() {
        match tempfile::Builder::new().prefix(&format!("{name}-")).rand_bytes(0).tempdir_in(&parent) {
            Ok(dir) => return Ok(dir),
            Err(error) => {
                last_error = anyhow::Error::new(error).context(format!("make a directory in {}", parent.display()))
            }
        }
    }
    Err(last_error)
}

/// Whether the name belongs to a lab whose process has exited.
pub fn is_stale(name: &str) -> bool {
    let Some(rest) = name.strip_prefix(PREFIX) else { return false };
    let mut parts = rest.split('-').map(str::parse::<u64>);
    let (Some(Ok(pid)), Some(Ok(started))) = (parts.next(), parts.next()) else { return false };
    let Ok(pid) = u32::try_from(pid) else { return false };
    // The start time distinguishes the process from a later one with the same PID.
    start_time(pid) != Some(started)
}

/// Removes the resources of labs whose processes have exited. `tag` calls this before it returns the first name.
pub fn sweep() {
    for name in names_in(Path::new(NAMESPACES)).filter(|name| is_stale(name)) {
        remove_namespace(&name);
    }
    for name in names_in(Path::new(DEVICES)).filter(|name| is_stale(&alias_of(name))) {
        remove_device(&name);
    }
    for point in mounts().into_iter().rev().filter(|point| is_in_stale_dir(point)) {
        force_unmount(&point);
    }
    let mounted = mounts();
    for parent in parents() {
        for name in names_in(&parent).filter(|name| is_stale(name)) {
            let dir = parent.join(name);
            // Removing a directory with a mount in it would delete the files of the mounted file system.
            if !mounted.iter().any(|point| point.starts_with(&dir)) {
                let _ = std::fs::remove_dir_all(&dir);
            }
        }
    }
}

/// Kills the processes in a lab's namespace and removes the namespace with its devices.
pub fn remove_namespace(name: &str) {
    let pids = tool::run("ip", &["netns", "pids", name]).unwrap_or_default();
    for pid in pids.lines().filter_map(|pid| pid.trim().parse().ok()) {
        tool::kill(pid);
    }
    // An error means that another sweep has removed it already.
    let _ = tool::run("ip", &["netns", "delete", name]);
}

/// Removes a device that a lab added to the machine.
pub fn remove_device(name: &str) {
    // An error means that it was removed already, together with its namespace.
    let _ = tool::run("ip", &["link", "delete", name]);
}

/// Unmounts, lazily if necessary. A process that is still exiting then keeps the file system, but not the mount point.
pub fn force_unmount(point: &Path) {
    let at = point.display().to_string();
    if tool::run("umount", &[&at]).is_err() {
        let _ = tool::run("umount", &["--lazy", &at]);
    }
}

fn parents() -> Vec<PathBuf> {
    let configured = std::env::var_os("EVERDESK_TEST_DIR").map(PathBuf::from);
    // /var/tmp comes before /tmp, which may be in memory, where an fsync is free and proves nothing.
    configured.into_iter().chain([PathBuf::from("/var/tmp"), std::env::temp_dir()]).collect()
}

fn names_in(dir: &Path) -> impl Iterator<Item = String> {
    let entries = std::fs::read_dir(dir).into_iter().flatten();
    entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok())
}

/// All mount points.
pub(super) fn mounts() -> Vec<PathBuf> {
    let text = std::fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    text.lines().filter_map(|line| line.split(' ').nth(1)).map(PathBuf::from).collect()
}

fn alias_of(device: &str) -> String {
    let alias = std::fs::read_to_string(Path::new(DEVICES).join(device).join("ifalias"));
    alias.map(|alias| alias.trim().to_owned()).unwrap_or_default()
}

fn is_in_stale_dir(point: &Path) -> bool {
    // The mounts of namespaces have been removed already.
    !point.starts_with(NAMESPACES) && point.iter().filter_map(|part| part.to_str()).any(is_stale)
}

/// The start time of a process, in clock ticks since boot.
fn start_time(pid: u32) -> Option<u64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The name in parentheses may contain spaces, so the fields are counted from the closing parenthesis.
    // The start time is field 22, and `rest` begins at field 3.
    let (_, rest) = stat.rsplit_once(')')?;
    rest.split_whitespace().nth(19)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_stale_only_when_its_process_is_gone() {
        let own = tag();
        assert!(!is_stale(&own), "{own} is ours");
        let pid = std::process::id();
        assert!(is_stale(&format!("{PREFIX}{pid}-1-0-n1")), "the PID was reused by a later process");
        assert!(is_stale(&format!("{PREFIX}4194305-77-0")), "no process has an id above the kernel's limit");
        assert!(!is_stale("edlab-"), "the name has no PID");
        assert!(!is_stale("docker0"), "the name is not from a lab");
    }
}
