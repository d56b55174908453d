//! Changes one process's wall clock with libfaketime. The machine's clock and monotonic time are not affected.
//! Invariant: the control file is replaced atomically, so that no process reads a partial offset.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;

use super::preload::Vars;
use super::ticker::Ticker;

/// The Debian path of the multithreaded library.
const LIBRARY: &str = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1";
/// The same library on ARM.
const LIBRARY_ARM: &str = "/usr/lib/aarch64-linux-gnu/faketime/libfaketimeMT.so.1";

/// The clock of every process that is started with `vars`.
#[derive(Debug)]
pub struct NodeClock {
    file: PathBuf,
    library: PathBuf,
}

impl NodeClock {
    /// Whether this machine can change the clocks of processes.
    /// # Errors
    /// Something is missing. The error explains how to get it.
    pub fn available() -> Result<(), String> {
        match library() {
            Some(_) => Ok(()),
            None => Err("libfaketime is missing: apt-get install libfaketime".to_owned()),
        }
    }

    /// Creates a clock that is off by `offset_ms`. Its control file is `clock-{name}` in `run_dir`.
    /// # Errors
    /// The library is missing, or the file cannot be written.
    pub fn new(run_dir: &Path, name: &str, offset_ms: i64) -> anyhow::Result<NodeClock> {
        let library = library().context("libfaketime is missing: apt-get install libfaketime")?;
        let clock = NodeClock { file: run_dir.join(format!("clock-{name}")), library };
        clock.set(offset_ms)?;
        Ok(clock)
    }

    /// The environment variables that the process needs.
    pub fn vars(&self) -> Vars {
        let set = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let others = vec![
            set("FAKETIME_TIMESTAMP_FILE", &self.file.display().to_string()),
            // Makes the library read the file at every call, so that a jump takes effect at once.
            set("FAKETIME_NO_CACHE", "1"),
            set("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            set("DONT_FAKE_MONOTONIC", "1"),
        ];
        Vars::new(self.library.clone(), others)
    }

    /// Sets the clock's offset to `offset_ms`, forward or back.
    /// # Errors
    /// The file cannot be written.
    pub fn set(&self, offset_ms: i64) -> anyhow::Result<()> {
        let sign = if offset_ms < 0 { '-' } else { '+' };
        let ms = offset_ms.unsigned_abs();
        let partial = self.file.with_extension("partial");
        std::fs::write(&partial, format!("{sign}{}.{:03}\n", ms / 1000, ms % 1000))?;
        std::fs::rename(&partial, &self.file).context("set a clock")
    }

    /// Toggles the offset between `offset_ms` and 0 every `period`, starting with `offset_ms`, until the result is
    /// dropped.
    /// # Errors
    /// The system cannot start a thread.
    pub fn strobe(self: &Arc<Self>, offset_ms: i64, period: Duration) -> anyhow::Result<StrobeGuard> {
        let clock = self.clone();
        let toggle = move |count: u64| clock.set(if count.is_multiple_of(2) { offset_ms } else { 0 });
        Ok(StrobeGuard { ticker: Ticker::start(period, toggle)?, clock: self.clone() })
    }
}

/// A clock that jumps back and forth. Dropping this resets its offset to 0.
pub struct StrobeGuard {
    ticker: Ticker,
    clock: Arc<NodeClock>,
}

impl StrobeGuard {
    /// Stops the jumps, resets the clock, and returns how often it jumped.
    /// # Errors
    /// The clock cannot be reset.
    pub fn stop(mut self) -> anyhow::Result<u64> {
        let jumps = self.ticker.stop();
        self.clock.set(0)?;
        Ok(jumps)
    }
}

impl Drop for StrobeGuard {
    fn drop(&mut self) {
        self.ticker.stop();
        if let Err(error) = self.clock.set(0) {
            eprintln!("failed to reset a clock: {error:#}");
        }
    }
}

fn library() -> Option<PathBuf> {
    [LIBRARY, LIBRARY_ARM].into_iter().map(PathBuf::from).find(|path| path.is_file())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;
    use std::time::SystemTime;

    fn offset_s(clock: &NodeClock) -> anyhow::Result<f64> {
        let prefix = clock.vars().prefix();
        let out = Command::new(&prefix[0]).args(&prefix[1..]).args(["date", "+%s.%N"]).output()?;
        let reported: f64 = String::from_utf8(out.stdout)?.trim().parse()?;
        Ok(reported - SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?.as_secs_f64())
    }

    #[test]
    #[cfg_attr(not(feature = "sim"), ignore = "part of the lab, see docs/RELIABILITY.md")]
    fn a_process_sees_the_configured_clock_offset() -> anyhow::Result<()> {
        if let Err(reason) = NodeClock::available() {
            crate::lab::skipped(&reason);
            return Ok(());
        }
        let dir = crate::lab::owner::directory()?;
        let clock = NodeClock::new(dir.path(), "n1", 0)?;
        for wanted_ms in [0, 100, -100, 3_600_000, -3_600_000, 1_500] {
            clock.set(wanted_ms)?;
            let seen = offset_s(&clock)?;
            println!("set {wanted_ms} ms, seen {seen:.3} s");
            assert!((seen - wanted_ms as f64 / 1000.0).abs() < 0.09, "set {wanted_ms} ms, seen {seen} s");
        }
        Ok(())
    }
}
