//! Restarts the machines' processes when they exit, like a service manager.
//! Invariant: one thread starts all processes and outlives them, because the kernel kills a process when the thread
//! that started it exits.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::Context;
use parking_lot::Mutex;

use crate::cluster::NodeProcess;

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The delays between a process's exit and its restart. They vary, as they do between real machines.
const RESTART_AFTER: [Duration; 3] =
    [Duration::from_millis(500), Duration::from_millis(750), Duration::from_millis(1_000)];

/// The command that starts a machine's process.
#[derive(Debug, Clone)]
pub struct CommandLine {
    /// The wrapper command that precedes the binary.
    pub prefix: Vec<String>,
    pub binary: PathBuf,
    pub args: Vec<String>,
    pub log: PathBuf,
}

/// A process that exited on its own.
#[derive(Debug, Clone)]
pub struct Exit {
    pub machine: u64,
    pub at: Instant,
    pub status: ExitStatus,
}

struct Service {
    command: CommandLine,
    should_run: bool,
    process: Option<NodeProcess>,
    start_at: Instant,
    starts: u64,
    /// When the process exited or was stopped, or `None` while it runs.
    down_since: Option<Instant>,
}

#[derive(Default)]
struct Shared {
    services: Mutex<BTreeMap<u64, Service>>,
    exits: Mutex<Vec<Exit>>,
    is_shutting_down: AtomicBool,
}

/// The supervisor kills every process when it is dropped.
pub struct Supervisor {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl Supervisor {
    /// # Errors
    /// The system cannot start a thread.
    pub fn start() -> anyhow::Result<Supervisor> {
        let shared = Arc::new(Shared::default());
        let thread_state = shared.clone();
        let thread = std::thread::Builder::new().name("supervisor".to_owned()).spawn(move || watch(&thread_state))?;
        Ok(Supervisor { shared, thread: Some(thread) })
    }

    /// Starts a machine's process, or changes the command for its next start.
    pub fn run(&self, machine: u64, command: CommandLine) {
        let mut services = self.shared.services.lock();
        let now = Instant::now();
        let service = services.entry(machine).or_insert_with(|| Service {
            command: command.clone(),
            should_run: true,
            process: None,
            start_at: now,
            starts: 0,
            down_since: None,
        });
        (service.command, service.should_run, service.start_at) = (command, true, now);
    }

    /// Kills these machines' processes with SIGKILL, as close to simultaneously as one thread can, and keeps them down.
    pub fn kill(&self, machines: &[u64]) {
        let mut services = self.shared.services.lock();
        for (_, service) in services.iter_mut().filter(|(machine, _)| machines.contains(machine)) {
            service.should_run = false;
            if let Some(process) = &service.process {
                // Only sends the signal, because reaping would delay the other signals. An error means that the process
                // has exited.
                let _ = process.signal("KILL");
            }
        }
        for (_, service) in services.iter_mut().filter(|(machine, _)| machines.contains(machine)) {
            service.process = None;
            service.down_since.get_or_insert_with(Instant::now);
        }
    }

    /// Restarts these machines' processes immediately.
    pub fn release(&self, machines: &[u64]) {
        let mut services = self.shared.services.lock();
        for (_, service) in services.iter_mut().filter(|(machine, _)| machines.contains(machine)) {
            (service.should_run, service.start_at) = (true, Instant::now());
        }
    }

    /// Stops restarting this machine's process when it exits.
    pub fn disable_restart(&self, machine: u64) {
        if let Some(service) = self.shared.services.lock().get_mut(&machine) {
            service.should_run = false;
        }
    }

    /// Sends a signal by its name.
    /// # Errors
    /// The process is not running.
    pub fn signal(&self, machine: u64, name: &str) -> anyhow::Result<()> {
        let mut services = self.shared.services.lock();
        let running =
            services.get_mut(&machine).and_then(|service| Some((service.process.as_ref()?, &mut service.down_since)));
        let (process, down_since) = running.with_context(|| format!("machine {machine} is not running"))?;
        process.signal(name)?;
        *down_since = (name == "STOP").then(Instant::now);
        Ok(())
    }

    /// Returns when the machine's process exited or was stopped, or `None` while it runs.
    pub fn down_since(&self, machine: u64) -> Option<Instant> {
        self.shared.services.lock().get(&machine)?.down_since
    }

    pub fn is_running(&self, machine: u64) -> bool {
        self.shared.services.lock().get(&machine).is_some_and(|service| service.process.is_some())
    }

    /// How often the machine's process was started.
    pub fn starts(&self, machine: u64) -> u64 {
        self.shared.services.lock().get(&machine).map_or(0, |service| service.starts)
    }

    /// Returns the processes that exited on their own, oldest first.
    pub fn exits(&self) -> Vec<Exit> {
        self.shared.exits.lock().clone()
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.shared.is_shutting_down.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark();
            let _ = thread.join();
        }
    }
}

fn watch(shared: &Shared) {
    while !shared.is_shutting_down.load(Ordering::Relaxed) {
        for (machine, service) in shared.services.lock().iter_mut() {
            service.poll(*machine, shared);
        }
        std::thread::park_timeout(POLL_INTERVAL);
    }
    // Each process is killed and reaped before this thread exits.
    shared.services.lock().clear();
}

impl Service {
    fn poll(&mut self, machine: u64, shared: &Shared) {
        if let Some(status) = self.process.as_mut().and_then(NodeProcess::ended) {
            shared.exits.lock().push(Exit { machine, at: Instant::now(), status });
            (self.process, self.down_since) = (None, Some(Instant::now()));
            let after = RESTART_AFTER[(self.starts + machine) as usize % RESTART_AFTER.len()];
            self.start_at = Instant::now() + after;
        }
        if self.should_run && self.process.is_none() && Instant::now() >= self.start_at {
            self.starts += 1;
            let command = &self.command;
            match NodeProcess::start_with_prefix(&command.prefix, &command.binary, &command.args, &command.log) {
                Ok(process) => (self.process, self.down_since) = (Some(process), None),
                Err(error) => {
                    eprintln!("machine {machine} failed to start: {error:#}");
                    self.start_at = Instant::now() + RESTART_AFTER[0];
                }
            }
        }
    }
}
