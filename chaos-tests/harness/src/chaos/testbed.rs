//! The cluster of a chaos run and the lab around it: machines, network, supervisor and observer.
//! Invariant: dropping it stops all processes first, and then removes the disks and networks that they used.

use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use tokio::runtime::Handle;
use tokio::task::JoinSet;

use super::access::{Address, Ids};
use super::admin::Admin;
use super::faults::{ActiveFault, outages};
use super::health::HealthChecker;
use super::machine::{Machine, MachineConfig, ZONES};
use super::observer::{Observer, is_ready};
use super::stop::Stop;
use super::supervisor::Supervisor;
use super::{Capabilities, Settings};
use crate::cluster::{binary, directory};
use crate::history::{Body, FaultId, NodeId, Recorder};
use crate::lab::net::Network;
use crate::lab::owner;
use crate::recorded_workload::Rng;

/// Every node accepts this token, so commands do not depend on a particular node.
const ADMIN_TOKEN: &str = "everdesk-chaos-admin-token-00112233445566778899";
const SIGSEGV: i32 = 11;
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(60);
/// If a node has not joined after this time, it gets a new join token.
const JOIN_TIMEOUT: Duration = Duration::from_secs(20);
/// The cluster must recover from any fault within this time.
pub const SETTLE_TIMEOUT: Duration = Duration::from_secs(120);

/// The cluster must look settled for this long, because a leader may still count a replica that has just lost its log
/// as a voter.
const STEADY_FOR: Duration = Duration::from_millis(1_500);
/// A process may still exit because of a fault for this long after the fault is healed.
const EXIT_GRACE_PERIOD: Duration = Duration::from_secs(5);

/// A period in which a node may exit with an error.
struct ExpectedExit {
    machine: u64,
    from: Instant,
    /// This is `None` while the period is still open.
    to: Option<Instant>,
}

/// Everything that a run uses.
pub struct Testbed {
    // This field is first, because dropping it stops the processes.
    pub supervisor: Supervisor,
    // This field precedes `network`, because some faults hold a reference to it.
    pub active_faults: Vec<ActiveFault>,
    pub machines: Vec<Machine>,
    pub network: Option<Arc<Network>>,
    pub observer: Observer,
    pub health: HealthChecker,
    pub admin: Admin,
    pub recorder: Recorder,
    pub stop: Stop,
    pub rng: Rng,
    pub capabilities: Capabilities,
    pub settings: Settings,
    /// The remarks that the summary prints with the verdict, in order.
    pub remarks: Vec<String>,
    /// Violations that the history does not show.
    pub broken: Vec<String>,
    /// Faults that had no effect.
    pub ineffective: Vec<(FaultId, String)>,
    pub runtime: Handle,
    pub began: Instant,
    expected_exits: Vec<ExpectedExit>,
    faults: u64,
    _dir: tempfile::TempDir,
}

impl Testbed {
    /// Sets up the machines and one spare, and starts none of them.
    /// # Errors
    /// A part of the lab cannot be created.
    pub fn new(
        settings: Settings,
        runtime: Handle,
        recorder: Recorder,
        stop: Stop,
        began: Instant,
    ) -> anyhow::Result<Testbed> {
        let capabilities = Capabilities::detect();
        let network = match &capabilities.network {
            Ok(()) => Some(Arc::new(Network::new(settings.nodes + 1)?)),
            Err(_) => None,
        };
        // The lab names the directory, so that a later run can clean up after a killed one.
        let dir = owner::directory().or_else(|_| directory())?;
        let token_file = dir.path().join("admin-token");
        std::fs::write(&token_file, ADMIN_TOKEN)?;
        let logs = settings.out.join("logs");
        std::fs::create_dir_all(&logs)?;
        // In half of the runs, a node that is away for long is declared dead and its replicas move to other nodes.
        let dead_after_s = if settings.seed.is_multiple_of(2) { "10" } else { "300" };
        let args = ["--admin-token-file", &token_file.display().to_string(), "--dead-after-s", dead_after_s]
            .map(str::to_owned);
        let binary = binary()?;
        let config = MachineConfig {
            network: network.as_deref(),
            has_power: capabilities.power.is_ok(),
            has_disk_faults: capabilities.disk.is_ok(),
            has_clock: capabilities.clock.is_ok(),
            has_zones: settings.nodes == ZONES.len() as u64,
            binary: &binary,
            args: &args,
            dir: dir.path(),
            logs: &logs,
        };
        let machines =
            (1..=settings.nodes + 1).map(|number| Machine::new(number, &config)).collect::<anyhow::Result<_>>()?;
        let admin = Admin::new(ADMIN_TOKEN.to_owned());
        let observer = Observer::new(Ids::default());
        let rng = Rng::new(settings.seed, 7);
        let supervisor = Supervisor::start()?;
        Ok(Testbed {
            supervisor,
            active_faults: Vec::new(),
            machines,
            network,
            observer,
            health: HealthChecker::default(),
            admin,
            recorder,
            stop,
            rng,
            capabilities,
            settings,
            remarks: Vec::new(),
            broken: Vec::new(),
            ineffective: Vec::new(),
            runtime,
            began,
            expected_exits: Vec::new(),
            faults: 0,
            _dir: dir,
        })
    }

    /// The machines of the cluster, without the spare.
    pub fn numbers(&self) -> Vec<u64> {
        (1..=self.settings.nodes).collect()
    }

    pub fn spare(&self) -> u64 {
        self.settings.nodes + 1
    }

    pub fn machine(&mut self, number: u64) -> &mut Machine {
        &mut self.machines[number as usize - 1]
    }

    /// The addresses of all nodes, the spare included.
    pub fn addresses(&self) -> Vec<Address> {
        let address = |machine: &Machine| Address {
            machine: machine.number,
            client: machine.client.clone(),
            admin: machine.admin.clone(),
        };
        self.machines.iter().map(address).collect()
    }

    /// Returns the machines in a seeded random order.
    pub fn shuffled(&mut self) -> Vec<u64> {
        let mut numbers = self.numbers();
        for at in (1..numbers.len()).rev() {
            numbers.swap(at, self.rng.below(at + 1));
        }
        numbers
    }

    /// Returns a seeded random machine.
    pub fn any(&mut self) -> u64 {
        self.shuffled()[0]
    }

    /// Returns the machine that leads the most shards, or a random one if there is no leader.
    pub fn leader(&mut self) -> u64 {
        let numbers = self.numbers();
        let any = self.any();
        self.observer.busiest().filter(|machine| numbers.contains(machine)).unwrap_or(any)
    }

    /// Prints a line with the elapsed time of the run.
    pub fn log(&self, text: &str) {
        eprintln!("{:7.1} s  {text}", self.began.elapsed().as_secs_f64());
    }

    /// Records the start of a fault.
    pub fn begin_fault(&mut self, kind: &str, machines: &[u64], note: String) -> FaultId {
        self.faults += 1;
        let fault = FaultId(self.faults);
        self.log(&format!("#{} {kind} {machines:?} {note}", self.faults));
        let nodes = machines.iter().copied().map(NodeId).collect();
        self.recorder.record(Body::Fault { fault, kind: kind.to_owned(), nodes, note });
        fault
    }

    /// Records the end of a fault.
    pub fn end_fault(&mut self, fault: FaultId) {
        self.recorder.record(Body::Healed { fault });
    }

    pub fn faults(&self) -> u64 {
        self.faults
    }

    /// Allows this machine's node to exit with an error from now on.
    pub fn allow_exit(&mut self, machine: u64) {
        self.expected_exits.push(ExpectedExit { machine, from: Instant::now(), to: None });
    }

    /// Revokes `allow_exit` after a short grace period. Damaged machines may still exit with an error.
    pub fn forbid_exit(&mut self, machine: u64) {
        if self.machine(machine).is_damaged {
            return;
        }
        let to = Some(Instant::now() + EXIT_GRACE_PERIOD);
        self.expected_exits
            .iter_mut()
            .filter(|period| period.machine == machine && period.to.is_none())
            .for_each(|period| period.to = to);
    }

    /// Describes the processes that exited with an error that no fault explains. No fault explains a segmentation fault.
    pub fn unexplained_exits(&self) -> Vec<String> {
        let is_expected = |machine: u64, at: Instant| {
            self.expected_exits
                .iter()
                .any(|period| period.machine == machine && period.from <= at && period.to.is_none_or(|to| at <= to))
        };
        let exits = self.supervisor.exits().into_iter();
        let exits = exits.filter(|exit| {
            exit.status.signal() == Some(SIGSEGV) || !exit.status.success() && !is_expected(exit.machine, exit.at)
        });
        let text = |exit: super::supervisor::Exit| {
            let at_s = exit.at.duration_since(self.began).as_secs_f64();
            format!("machine {} exited with {} at {at_s:.1} s, which no fault explains", exit.machine, exit.status)
        };
        exits.map(text).collect()
    }

    /// Prints a remark and keeps it for the summary.
    pub fn remark(&mut self, text: String) {
        self.log(&text);
        self.remarks.push(text);
    }

    /// Prints a violation, which makes the run fail.
    pub fn add_violation(&mut self, text: String) {
        self.log(&format!("BROKEN: {text}"));
        self.broken.push(text);
    }

    /// Waits until `probe` returns a value.
    /// # Errors
    /// The timeout `within` expires, or the run is interrupted.
    pub fn until<T>(
        &mut self,
        what: &str,
        within: Duration,
        mut probe: impl FnMut(&mut Testbed) -> Option<T>,
    ) -> anyhow::Result<T> {
        let deadline = Instant::now() + within;
        loop {
            self.stop.check()?;
            self.poll()?;
            if let Some(found) = probe(self) {
                return Ok(found);
            }
            ensure!(Instant::now() < deadline, "timed out after {within:?} waiting for: {what}");
            std::thread::park_timeout(POLL_INTERVAL);
        }
    }

    /// Sleeps as part of a fault, while the active faults keep advancing.
    /// # Errors
    /// The run is interrupted.
    pub fn pause(&mut self, time: Duration) -> anyhow::Result<()> {
        let end = Instant::now() + time;
        while let Some(left) = end.checked_duration_since(Instant::now()) {
            self.stop.check()?;
            self.poll()?;
            std::thread::park_timeout(left.min(POLL_INTERVAL));
        }
        Ok(())
    }

    /// Checks the reported health, advances the active faults, and ends those that have expired.
    /// # Errors
    /// The lab failed.
    pub fn poll(&mut self) -> anyhow::Result<()> {
        self.check_health();
        let mut at = 0;
        while at < self.active_faults.len() {
            // The fault is removed from the list, because ending it may wait and call `poll` for the others.
            let mut fault = self.active_faults.remove(at);
            fault.tick(self)?;
            if Instant::now() >= fault.until {
                fault.end(self)?;
            } else {
                self.active_faults.insert(at.min(self.active_faults.len()), fault);
                at += 1;
            }
        }
        Ok(())
    }

    /// Checks the health in the responses since the last call. Only the first wrong report is printed, because more
    /// usually follow immediately.
    fn check_health(&mut self) {
        for report in self.observer.take_reports() {
            if let Some(why) = self.health.check(&report, &outages(self)).filter(|_| self.health.failures == 1) {
                self.add_violation(format!("at {:.1} s, {why}", self.began.elapsed().as_secs_f64()));
            }
        }
    }

    /// Ends all active faults.
    /// # Errors
    /// The lab failed.
    pub fn heal(&mut self) -> anyhow::Result<()> {
        while let Some(fault) = self.active_faults.pop() {
            fault.end(self)?;
        }
        Ok(())
    }

    /// Starts all machines except the spare, and waits until the cluster has settled.
    /// # Errors
    /// The wait times out.
    pub fn bootstrap(&mut self) -> anyhow::Result<()> {
        for number in self.numbers() {
            if number > 1 {
                self.prepare_join(number)?;
            }
            let line = self.machine(number).command_line();
            self.supervisor.run(number, line);
            self.until(&format!("machine {number} is ready"), BOOTSTRAP_TIMEOUT, |testbed| {
                testbed.is_ready(number).then_some(())
            })
            .with_context(|| self.machines[number as usize - 1].last_error())?;
        }
        self.wait_settled(&self.numbers(), SETTLE_TIMEOUT)?;
        let pages = self.numbers().into_iter().map(|number| format!("http://{}/cluster/", self.machine(number).admin));
        let pages: Vec<String> = pages.collect();
        self.log(&format!("watch it at {} with the API token {ADMIN_TOKEN}", pages.join(" ")));
        Ok(())
    }

    pub fn is_ready(&self, number: u64) -> bool {
        let client = &self.machines[number as usize - 1].client;
        self.runtime.block_on(is_ready(client))
    }

    /// Gives a machine another node's address and a join token.
    fn prepare_join(&mut self, number: u64) -> anyhow::Result<()> {
        let others: Vec<u64> = (1..=self.spare()).filter(|other| *other != number).collect();
        let request = |admin: Admin, addr: String| async move { admin.join_token(&addr).await };
        let (by, token) = self.try_each_node("a node issues a join token", &others, BOOTSTRAP_TIMEOUT, request)?;
        let at = self.machine(by).peer.clone();
        self.machine(number).joins = Some((at, token));
        Ok(())
    }

    /// Wipes and starts a machine, and waits until it has joined under a new ID. Returns that ID.
    /// # Errors
    /// The node fails to join.
    pub fn join(&mut self, number: u64) -> anyhow::Result<u64> {
        let before = self.observer.id(number);
        self.allow_exit(number);
        for _ in 0..4 {
            self.prepare_join(number)?;
            self.supervisor.kill(&[number]);
            self.machine(number).wipe()?;
            let line = self.machine(number).command_line();
            self.supervisor.run(number, line);
            let joined = self.until("the node has joined", JOIN_TIMEOUT, |testbed| {
                let id = testbed.observer.id(number).filter(|id| Some(*id) != before)?;
                testbed.is_ready(number).then_some(id)
            });
            match joined {
                Ok(id) => {
                    self.forbid_exit(number);
                    return Ok(id);
                }
                Err(_) => self.stop.check()?,
            }
            let last_error = self.machine(number).last_error();
            self.remark(format!(
                "machine {number} did not join in {JOIN_TIMEOUT:?}; retrying with a new token: {last_error}"
            ));
        }
        bail!("machine {number} cannot join: {}", self.machine(number).last_error())
    }

    /// Waits until the machines form a settled cluster.
    /// # Errors
    /// The wait times out. The error describes what is missing.
    pub fn wait_settled(&mut self, machines: &[u64], within: Duration) -> anyhow::Result<()> {
        self.observer.clear_views();
        let (mut reason, mut since) = (String::new(), Instant::now());
        let settled = self.until("the cluster has settled", within, |testbed| {
            if let Some(why) = testbed.observer.unsettled_reason(machines) {
                (reason, since) = (why, Instant::now());
            }
            (since.elapsed() >= STEADY_FOR).then_some(())
        });
        settled.context(reason)
    }

    /// Asks the machines in turn to set the state of `n{id}`, until one succeeds.
    /// # Errors
    /// None succeeds within `within`. The error includes the last failure.
    pub fn request_state(&mut self, id: u64, state: &'static str, within: Duration) -> anyhow::Result<()> {
        let request = move |admin: Admin, addr: String| async move { admin.set_state(&addr, id, state).await };
        self.try_each_node(&format!("n{id} is {state}"), &self.numbers(), within, request).map(drop)
    }

    /// Asks the running machines in turn until one answers. Returns its number and the answer.
    fn try_each_node<T: Send + 'static, A>(
        &mut self,
        what: &str,
        machines: &[u64],
        within: Duration,
        request: impl Fn(Admin, String) -> A,
    ) -> anyhow::Result<(u64, T)>
    where
        A: Future<Output = anyhow::Result<T>> + Send + 'static,
    {
        let deadline = Instant::now() + within;
        let mut last = String::new();
        loop {
            for &number in machines {
                if !self.supervisor.is_running(number) {
                    continue;
                }
                let response = request(self.admin.clone(), self.machine(number).admin.clone());
                match self.await_polling(response)? {
                    Ok(answer) => return Ok((number, answer)),
                    Err(error) => last = format!("{error:#}"),
                }
            }
            ensure!(Instant::now() < deadline, "timed out after {within:?} waiting for: {what}; {last}");
            self.pause(POLL_INTERVAL)?;
        }
    }

    /// Waits for a future and advances the faults in the meantime. Otherwise a request to a failing cluster would
    /// prolong the fault.
    /// # Errors
    /// The run is interrupted, or the lab failed.
    pub fn await_polling<T: Send + 'static>(
        &mut self,
        answer: impl Future<Output = T> + Send + 'static,
    ) -> anyhow::Result<T> {
        let mut tasks = JoinSet::new();
        tasks.spawn_on(answer, &self.runtime);
        loop {
            if let Some(answered) = tasks.try_join_next() {
                return Ok(answered?);
            }
            self.stop.check()?;
            self.poll()?;
            std::thread::park_timeout(POLL_INTERVAL);
        }
    }

    /// The path of the history.
    pub fn history(&self) -> PathBuf {
        self.settings.out.join("history.jsonl")
    }
}
