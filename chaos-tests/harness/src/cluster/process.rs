//! A running node process, and the kernel's statistics about it.
//! Invariant: dropping it kills and reaps the process. Signals are sent by PID, never by name.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::OpenOptions;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::Context;

use crate::wait;

/// The kernel counts CPU time in 1/100 s on every Linux that Rust runs on (USER_HZ).
const TICK: Duration = Duration::from_millis(10);

/// The state of an established connection in `/proc/<pid>/net/tcp`.
const ESTABLISHED: &str = "01";

/// A started process.
pub struct NodeProcess {
    child: Child,
    log: PathBuf,
}

impl NodeProcess {
    /// Starts `binary`. Its output and log are appended to `log`.
    /// # Errors
    /// The binary cannot be executed.
    pub fn start(binary: &Path, args: &[String], log: &Path) -> anyhow::Result<NodeProcess> {
        Self::start_with_prefix(&[], binary, args, log)
    }

    /// Like `start`, with a `prefix` of wrapper programs that exec the rest of the command, such as `env` and
    /// `nsenter`.
    /// The calling thread must outlive the process, because the kernel kills the process when that thread exits.
    /// # Errors
    /// The first program of the command cannot be executed.
    pub fn start_with_prefix(
        prefix: &[String],
        binary: &Path,
        args: &[String],
        log: &Path,
    ) -> anyhow::Result<NodeProcess> {
        let open = || OpenOptions::new().create(true).append(true).open(log);
        // If this program is killed, the kernel kills the node too. `setpriv` execs the node, so the PID stays the
        // same.
        let setpriv = ["/usr/bin/setpriv", "--pdeathsig", "KILL", "--"];
        let setpriv = if Path::new(setpriv[0]).is_file() { setpriv.as_slice() } else { &[] };
        let wrappers = setpriv.iter().map(OsString::from).chain(prefix.iter().map(OsString::from));
        let mut command_line = wrappers.chain([binary.as_os_str().to_owned()]).chain(args.iter().map(OsString::from));
        let child = Command::new(command_line.next().unwrap_or_default())
            .args(command_line)
            // Tests and benchmarks send far faster than people do. `--rate-limits` overrides this.
            .env("EVERDESK_RATE_LIMITS", "off")
            // A busy test machine must not switch features off. `--load-shedding` overrides this.
            .env("EVERDESK_LOAD_SHEDDING", "0")
            // Many nodes share this machine. Released binaries ignore the variable, but would refuse the flag.
            .env("EVERDESK_DB_CACHE_MIB", "64")
            .stdin(Stdio::null())
            .stdout(open()?)
            .stderr(open()?)
            .spawn()
            .with_context(|| format!("start {}", binary.display()))?;
        Ok(NodeProcess { child, log: log.to_owned() })
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Returns the exit status, if the process has exited.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Waits until the process exits.
    /// # Errors
    /// The process is still running after `within`.
    pub async fn wait(&mut self, within: Duration) -> anyhow::Result<ExitStatus> {
        let what = format!("the exit of process {}", self.pid());
        wait::until(&what, within, async || self.ended()).await
    }

    /// Sends SIGTERM and waits until the process exits.
    /// # Errors
    /// The process had already exited, or is still running after `within`.
    pub async fn terminate(&mut self, within: Duration) -> anyhow::Result<ExitStatus> {
        self.signal("TERM")?;
        self.wait(within).await
    }

    /// Kills the process with `kill -9` and reaps it.
    pub fn kill(&mut self) {
        // An error means that the process has already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Sends a signal by name, e.g. `STOP`.
    /// # Errors
    /// The process has exited.
    pub fn signal(&self, name: &str) -> anyhow::Result<()> {
        // Uses the shell's built-in `kill`. The system call needs `unsafe`, which this workspace denies, and some
        // machines have no `kill` program.
        let pid = self.pid().to_string();
        let status = Command::new("sh").args(["-c", r#"kill -"$0" "$1""#, name, &pid]).status()?;
        anyhow::ensure!(status.success(), "kill -{name} {} failed", self.pid());
        Ok(())
    }

    /// User and system CPU time so far.
    pub fn cpu(&self) -> Duration {
        cpu_of(self.pid())
    }

    /// Returns the remote ports of the established connections to `port` in this process's network namespace.
    pub fn remote_ports_of(&self, port: u16) -> BTreeSet<u16> {
        let text = std::fs::read_to_string(format!("/proc/{}/net/tcp", self.pid())).unwrap_or_default();
        let port_in = |field: &str| u16::from_str_radix(field.rsplit_once(':')?.1, 16).ok();
        let open = text.lines().filter_map(|line| {
            let fields: Vec<&str> = line.split_whitespace().collect();
            let is_open = *fields.get(3)? == ESTABLISHED && port_in(fields[1]) == Some(port);
            is_open.then(|| port_in(fields[2])).flatten()
        });
        open.collect()
    }

    /// Resident memory in bytes.
    pub fn rss_bytes(&self) -> u64 {
        rss_bytes_of(self.pid())
    }

    /// Returns the resident anonymous memory in bytes. This excludes file-backed pages, such as the program's code,
    /// which the kernel may evict at any time.
    pub fn anonymous_bytes(&self) -> u64 {
        memory_of(self.pid(), "RssAnon:")
    }

    /// The peak of resident memory, in bytes.
    pub fn rss_peak_bytes(&self) -> u64 {
        memory_of(self.pid(), "VmHWM:")
    }

    /// The peak of the address space, in bytes. It includes allocations that were never touched.
    pub fn vm_peak_bytes(&self) -> u64 {
        memory_of(self.pid(), "VmPeak:")
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        self.kill();
        // A task panics if it reads rows on a single-threaded runtime. Its node still looks healthy, so only the log
        // reveals the panic.
        let log = std::fs::read(&self.log).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let panic_line = log.lines().find(|line| line.contains("panicked at cluster/src/blocking.rs"));
        assert!(panic_line.is_none() || std::thread::panicking(), "{panic_line:?}");
    }
}

/// Returns the user and system CPU time of a process, or zero if it has exited.
pub fn cpu_of(pid: u32) -> Duration {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    // The name in parentheses may contain spaces, so the fields are counted from the closing parenthesis.
    let fields = stat.rsplit_once(')').map_or("", |(_, rest)| rest);
    let ticks: u32 = fields.split_whitespace().skip(11).take(2).filter_map(|field| field.parse::<u32>().ok()).sum();
    TICK * ticks
}

/// Returns the steal time of all cores since boot: the time in which they had work, but the hypervisor ran something
/// else.
pub fn steal_time() -> Duration {
    let stat = std::fs::read_to_string("/proc/stat").unwrap_or_default();
    TICK * stat.split_whitespace().nth(8).and_then(|field| field.parse::<u32>().ok()).unwrap_or(0)
}

/// Returns the resident memory of a process in bytes, or zero if it has exited.
pub fn rss_bytes_of(pid: u32) -> u64 {
    memory_of(pid, "VmRSS:")
}

fn memory_of(pid: u32, key: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix(key));
    let kib = line.and_then(|line| line.split_whitespace().next()).and_then(|kib| kib.parse::<u64>().ok());
    kib.unwrap_or(0) * 1024
}
