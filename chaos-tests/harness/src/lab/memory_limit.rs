//! Limits the memory of a process with a cgroup, as a container does. The kernel kills a process that exceeds it.

use anyhow::Context;
use std::path::PathBuf;

/// A cgroup that is removed when this is dropped. End its processes first.
pub struct MemoryLimit(PathBuf);

impl MemoryLimit {
    /// # Errors
    /// The cgroup cannot be created, usually because this process is not root.
    pub fn create(bytes: u64) -> anyhow::Result<MemoryLimit> {
        let own = std::fs::read_to_string("/proc/self/cgroup")?;
        let (parent, file) = match own.lines().find_map(|line| line.split_once(":memory:")) {
            Some((_, version_1)) => (format!("/sys/fs/cgroup/memory{version_1}"), "memory.limit_in_bytes"),
            None => ("/sys/fs/cgroup".to_owned(), "memory.max"),
        };
        let limit = MemoryLimit(PathBuf::from(parent).join(format!("everdesk-flood-{}", std::process::id())));
        let created =
            std::fs::create_dir(&limit.0).and_then(|()| std::fs::write(limit.0.join(file), bytes.to_string()));
        created.with_context(|| format!("cannot create the cgroup {}: run this as root", limit.0.display()))?;
        Ok(limit)
    }

    /// A script for `sh -c` that runs its arguments within the limit.
    pub fn script(&self) -> String {
        format!(r#"echo $$ > '{}/cgroup.procs' && exec "$0" "$@""#, self.0.display())
    }
}

impl Drop for MemoryLimit {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir(&self.0);
    }
}
