//! Reads how much memory this process uses, how much it may use, and the allocator's statistics.

use serde::{Deserialize, Serialize};
use std::fs::read_to_string;
use std::path::Path;
use tikv_jemalloc_ctl::{epoch, stats};
use utoipa::ToSchema;

/// Statistics of the memory allocator.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct AllocatorStats {
    /// Bytes that the program has allocated.
    pub allocated_bytes: u64,
    /// Bytes in pages that hold at least one allocation.
    pub active_bytes: u64,
    /// Bytes that the allocator keeps in physical memory, at most.
    pub resident_bytes: u64,
    /// The unused share of the active pages, from 0 to 1.
    pub fragmentation: f64,
}

impl AllocatorStats {
    pub fn read() -> Option<AllocatorStats> {
        // The allocator refreshes its statistics only on request.
        epoch::advance().ok()?;
        let (allocated, active) = (stats::allocated::read().ok()?, stats::active::read().ok()?);
        Some(AllocatorStats {
            allocated_bytes: allocated as u64,
            active_bytes: active as u64,
            resident_bytes: stats::resident::read().ok()? as u64,
            fragmentation: active.saturating_sub(allocated) as f64 / active.max(1) as f64,
        })
    }
}

/// The process's anonymous memory, in percent of its cgroup's limit or of the machine's memory.
/// Mapped and cached files do not count, because the kernel can drop them.
pub fn used_percent() -> u64 {
    let used = proc_bytes(&read_or_empty("/proc/self/status"), "RssAnon:").unwrap_or(0);
    limit_bytes().and_then(|limit| (used * 100).checked_div(limit)).unwrap_or(0).min(100)
}

/// The memory that this process may use: its cgroup's limit or the machine's memory, whichever is lower.
pub fn limit_bytes() -> Option<u64> {
    lowest_limit(Path::new("/sys/fs/cgroup"), &read_or_empty("/proc/self/cgroup"), &read_or_empty("/proc/meminfo"))
}

fn lowest_limit(mount: &Path, memberships: &str, meminfo: &str) -> Option<u64> {
    cgroup_limit(mount, memberships).into_iter().chain(proc_bytes(meminfo, "MemTotal:")).min()
}

fn read_or_empty(path: &str) -> String {
    read_to_string(path).unwrap_or_default()
}

/// Reads a line such as `VmRSS: 12 kB`.
pub(crate) fn proc_bytes(text: &str, field: &str) -> Option<u64> {
    let value = text.lines().find_map(|line| line.strip_prefix(field))?;
    Some(value.split_whitespace().next()?.parse::<u64>().ok()? * 1024)
}

/// The lowest limit of the process's cgroup and its ancestors, in cgroup version 1 or 2.
fn cgroup_limit(mount: &Path, memberships: &str) -> Option<u64> {
    let limit_of = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let (root, file) = match controllers {
            "" => (mount.to_owned(), "memory.max"),
            "memory" => (mount.join("memory"), "memory.limit_in_bytes"),
            _ => return None,
        };
        let read = |group| read_to_string(root.join(group).join(file)).ok()?.trim().parse::<u64>().ok();
        Path::new(group).ancestors().filter_map(read).min()
    };
    memberships.lines().filter_map(limit_of).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lowest_limit_among_the_ancestors_applies() {
        let mount = tempfile::tempdir().unwrap();
        for (file, limit) in
            [("a/memory.max", "900\n"), ("a/b/memory.max", "max\n"), ("memory/memory.limit_in_bytes", "700\n")]
        {
            let path = mount.path().join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, limit).unwrap();
        }
        assert_eq!(cgroup_limit(mount.path(), "0::/a/b\n"), Some(900));
        assert_eq!(
            cgroup_limit(mount.path(), "4:memory:/docker/1\n1:cpu:/a\n"),
            Some(700),
            "a container sees its group as the root"
        );
        assert_eq!(cgroup_limit(mount.path(), "0::/\n"), None);
    }

    #[test]
    fn container_limit_applies_only_below_the_machines_memory() {
        for (membership, file, limit, expected) in [
            ("0::/\n", "memory.max", "536870912\n", 512 << 20),
            ("0::/\n", "memory.max", "max\n", 8 << 30),
            ("4:memory:/docker/1\n", "memory/memory.limit_in_bytes", "536870912\n", 512 << 20),
            ("4:memory:/docker/1\n", "memory/memory.limit_in_bytes", "9223372036854771712\n", 8 << 30),
        ] {
            let mount = tempfile::tempdir().unwrap();
            std::fs::create_dir(mount.path().join("memory")).unwrap();
            std::fs::write(mount.path().join(file), limit).unwrap();
            assert_eq!(lowest_limit(mount.path(), membership, "MemTotal: 8388608 kB\n"), Some(expected), "{limit}");
        }
    }
}
