//! The cluster of a chaos run and the lab around it: machines, network, supervisor and observer.
//! Invariant: dropping it ends all processes first, and then removes the disks and networks that they used.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use tokio::runtime::Handle;
use tokio::task::JoinSet;

use super::admin::Admin;
use super::faults::{ActiveFault, outages};
use super::health::HealthChecker;
use super::machine::{Machine, Parts, ZONES};
use super::observer::{Observer, is_ready};
use super::stop::Stop;
use super::supervisor::Supervisor;
use super::ways::{Address, Ids};
use super::{Abilities, Settings};
use crate::cluster::{binary, directory};
use crate::history::{Body, FaultId, NodeId, Recorder};
use crate::lab::net::Network;
use crate::lab::owner;
use crate::talk::Dice;

/// Every node accepts this token, so commands do not depend on a certain node.
const ADMIN_TOKEN: &str = "everdesk-chaos-admin-token-00112233445566778899";
const LOOK_EVERY: Duration = Duration::from_millis(20);
const FOUNDED_WITHIN: Duration = Duration::from_secs(60);
/// If a node has not joined after this time, it gets a new join token.
const JOINS_WITHIN: Duration = Duration::from_secs(20);
/// The cluster must recover from any fault within this time.
pub const WHOLE_WITHIN: Duration = Duration::from_secs(120);

/// The cluster must look whole for this long. A leader may still count a replica as a voter that has just lost its log.
const STEADY_FOR: Duration = Duration::from_millis(1_500);
/// For this long after its fault was healed, a process may still end because of it.
const GRACE: Duration = Duration::from_secs(5);

/// A period in which a node may end with an error.
struct ExpectedExit {
    machine: u64,
    from: Instant,
    /// `None`: the period has no end yet.
    to: Option<Instant>,
}

/// Everything that a run uses.
pub struct Stage {
    // First, because dropping it ends the processes.
    pub supervisor: Supervisor,
    // Before `network`, because some faults hold on to it.
    pub lasting: Vec<ActiveFault>,
    pub machines: Vec<Machine>,
    pub network: Option<Arc<Network>>,
    pub observer: Observer,
    pub health: HealthChecker,
    pub admin: Admin,
    pub book: Recorder,
    pub stop: Stop,
    pub dice: Dice,
    pub abilities: Abilities,
    pub settings: Settings,
    /// What the summary tells beside the verdict, in order.
    pub remarks: Vec<String>,
    /// Violations that the history does not show.
    pub broken: Vec<String>,
    /// Faults that had no effect.
    pub duds: Vec<(FaultId, String)>,
    pub runtime: Handle,
    pub began: Instant,
    excuses: Vec<ExpectedExit>,
    faults: u64,
    _dir: tempfile::TempDir,
}

impl Stage {
    /// Sets up the machines and one spare, and starts none of them.
    /// # Errors
    /// A part of the lab cannot be created.
    pub fn new(
        settings: Settings,
        runtime: Handle,
        book: Recorder,
        stop: Stop,
        began: Instant,
    ) -> anyhow::Result<Stage> {
        let abilities = Abilities::look();
        let network = match &abilities.network {
            Ok(()) => Some(Arc::new(Network::new(settings.nodes + 1)?)),
            Err(_) => None,
        };
        // Named by the lab, so that a later run removes what a killed run left.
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
        let parts = Parts {
            network: network.as_deref(),
            has_power: abilities.power.is_ok(),
            has_disk_faults: abilities.disk.is_ok(),
            has_clock: abilities.clock.is_ok(),
            has_zones: settings.nodes == ZONES.len() as u64,
            binary: &binary,
            args: &args,
            dir: dir.path(),
            logs: &logs,
        };
        let machines =
            (1..=settings.nodes + 1).map(|number| Machine::new(number, &parts)).collect::<anyhow::Result<_>>()?;
        let admin = Admin::new(ADMIN_TOKEN.to_owned());
        let observer = Observer::new(Ids::default());
        let dice = Dice::new(settings.seed, 7);
        let supervisor = Supervisor::start()?;
        Ok(Stage {
            supervisor,
            lasting: Vec::new(),
            machines,
            network,
            observer,
            health: HealthChecker::default(),
            admin,
            book,
            stop,
            dice,
            abilities,
            settings,
            remarks: Vec::new(),
            broken: Vec::new(),
            duds: Vec::new(),
            runtime,
            began,
            excuses: Vec::new(),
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

    /// The machines in a random order from the seed.
    pub fn shuffled(&mut self) -> Vec<u64> {
        let mut numbers = self.numbers();
        for at in (1..numbers.len()).rev() {
            numbers.swap(at, self.dice.below(at + 1));
        }
        numbers
    }

    /// A random machine from the seed.
    pub fn any(&mut self) -> u64 {
        self.shuffled()[0]
    }

    /// The machine that leads most shards, or a random one if none leads.
    pub fn leader(&mut self) -> u64 {
        let numbers = self.numbers();
        let any = self.any();
        self.observer.busiest().filter(|machine| numbers.contains(machine)).unwrap_or(any)
    }

    /// Prints a line with the time of the run.
    pub fn say(&self, text: &str) {
        eprintln!("{:7.1} s  {text}", self.began.elapsed().as_secs_f64());
    }

    /// Records the begin of a fault.
    pub fn begins(&mut self, kind: &str, machines: &[u64], note: String) -> FaultId {
        self.faults += 1;
        let fault = FaultId(self.faults);
        self.say(&format!("#{} {kind} {machines:?} {note}", self.faults));
        let nodes = machines.iter().copied().map(NodeId).collect();
        self.book.record(Body::Fault { fault, kind: kind.to_owned(), nodes, note });
        fault
    }

    /// Records the end of a fault.
    pub fn ends(&mut self, fault: FaultId) {
        self.book.record(Body::Healed { fault });
    }

    pub fn faults(&self) -> u64 {
        self.faults
    }

    /// From now on this machine's node may end with an error.
    pub fn excuse(&mut self, machine: u64) {
        self.excuses.push(ExpectedExit { machine, from: Instant::now(), to: None });
    }

    /// The machine's node may no longer end with an error, after a short grace period. Damaged machines stay excused.
    pub fn accuse(&mut self, machine: u64) {
        if self.machine(machine).is_damaged {
            return;
        }
        let to = Some(Instant::now() + GRACE);
        self.excuses.iter_mut().filter(|one| one.machine == machine && one.to.is_none()).for_each(|one| one.to = to);
    }

    /// Processes that ended with an error that no fault explains.
    pub fn unexplained(&self) -> Vec<String> {
        let is_excused = |machine: u64, at: Instant| {
            self.excuses.iter().any(|one| one.machine == machine && one.from <= at && one.to.is_none_or(|to| at <= to))
        };
        let ends = self.supervisor.ends().into_iter();
        let ends = ends.filter(|end| !end.status.success() && !is_excused(end.machine, end.at));
        let text = |end: super::supervisor::End| {
            let at_s = end.at.duration_since(self.began).as_secs_f64();
            format!("machine {} ended with {} at {at_s:.1} s, and nothing was wrong with it", end.machine, end.status)
        };
        ends.map(text).collect()
    }

    /// Prints a remark and keeps it for the summary.
    pub fn remark(&mut self, text: String) {
        self.say(&text);
        self.remarks.push(text);
    }

    /// Prints a violation, which makes the run fail.
    pub fn breach(&mut self, text: String) {
        self.say(&format!("BROKEN: {text}"));
        self.broken.push(text);
    }

    /// Waits until `look` returns a value.
    /// # Errors
    /// `look` returns nothing within `within`, or the run is interrupted.
    pub fn until<T>(
        &mut self,
        what: &str,
        within: Duration,
        mut look: impl FnMut(&mut Stage) -> Option<T>,
    ) -> anyhow::Result<T> {
        let deadline = Instant::now() + within;
        loop {
            self.stop.check()?;
            self.tend()?;
            if let Some(found) = look(self) {
                return Ok(found);
            }
            ensure!(Instant::now() < deadline, "not within {within:?}: {what}");
            std::thread::park_timeout(LOOK_EVERY);
        }
    }

    /// Waits as a part of a fault.
    /// # Errors
    /// The run is interrupted.
    pub fn pause(&mut self, time: Duration) -> anyhow::Result<()> {
        let end = Instant::now() + time;
        while let Some(left) = end.checked_duration_since(Instant::now()) {
            self.stop.check()?;
            self.tend()?;
            std::thread::park_timeout(left.min(LOOK_EVERY));
        }
        Ok(())
    }

    /// Checks the reported health, advances the active faults, and ends those whose time is over.
    /// # Errors
    /// The lab failed.
    pub fn tend(&mut self) -> anyhow::Result<()> {
        self.check_health();
        let mut at = 0;
        while at < self.lasting.len() {
            // Taken out of the list, because its end may wait for something and call `tend` for the others.
            let mut one = self.lasting.remove(at);
            one.tick(self)?;
            if Instant::now() >= one.until {
                one.end(self)?;
            } else {
                self.lasting.insert(at.min(self.lasting.len()), one);
                at += 1;
            }
        }
        Ok(())
    }

    /// Checks the health in the responses since the last call. Only the first wrong one is printed, because more follow at once.
    fn check_health(&mut self) {
        for report in self.observer.take_reports() {
            if let Some(why) = self.health.check(&report, &outages(self)).filter(|_| self.health.wrong == 1) {
                self.breach(format!("at {:.1} s, {why}", self.began.elapsed().as_secs_f64()));
            }
        }
    }

    /// Ends all active faults.
    /// # Errors
    /// The lab failed.
    pub fn heal(&mut self) -> anyhow::Result<()> {
        while let Some(one) = self.lasting.pop() {
            one.end(self)?;
        }
        Ok(())
    }

    /// Starts all machines but the spare, and waits until they are a whole cluster.
    /// # Errors
    /// This takes too long.
    pub fn found(&mut self) -> anyhow::Result<()> {
        for number in self.numbers() {
            if number > 1 {
                self.invite(number)?;
            }
            let line = self.machine(number).line();
            self.supervisor.run(number, line);
            self.until(&format!("machine {number} is ready"), FOUNDED_WITHIN, |stage| {
                stage.is_ready(number).then_some(())
            })
            .with_context(|| self.machines[number as usize - 1].last_words())?;
        }
        self.wait_whole(&self.numbers(), WHOLE_WITHIN)?;
        let pages = self.numbers().into_iter().map(|number| format!("http://{}/cluster/", self.machine(number).admin));
        let pages: Vec<String> = pages.collect();
        self.say(&format!("watch it at {} with the API token {ADMIN_TOKEN}", pages.join(" ")));
        Ok(())
    }

    pub fn is_ready(&self, number: u64) -> bool {
        let client = &self.machines[number as usize - 1].client;
        self.runtime.block_on(is_ready(client))
    }

    /// Gives a machine another node's address and a join token.
    fn invite(&mut self, number: u64) -> anyhow::Result<()> {
        let others: Vec<u64> = (1..=self.spare()).filter(|other| *other != number).collect();
        let give = |admin: Admin, addr: String| async move { admin.join_token(&addr).await };
        let (by, token) = self.ask_in_turn("a node gives a join token", &others, FOUNDED_WITHIN, give)?;
        let at = self.machine(by).peer.clone();
        self.machine(number).joins = Some((at, token));
        Ok(())
    }

    /// Wipes and starts a machine, and waits until it has joined under a new id. Returns that id.
    /// # Errors
    /// It does not join.
    pub fn join(&mut self, number: u64) -> anyhow::Result<u64> {
        let before = self.observer.id(number);
        self.excuse(number);
        for _ in 0..4 {
            self.invite(number)?;
            self.supervisor.kill(&[number]);
            self.machine(number).wipe()?;
            let line = self.machine(number).line();
            self.supervisor.run(number, line);
            let come = self.until("it has joined", JOINS_WITHIN, |stage| {
                let id = stage.observer.id(number).filter(|id| Some(*id) != before)?;
                stage.is_ready(number).then_some(id)
            });
            match come {
                Ok(id) => {
                    self.accuse(number);
                    return Ok(id);
                }
                Err(_) => self.stop.check()?,
            }
            let words = self.machine(number).last_words();
            self.remark(format!(
                "machine {number} did not join in {JOINS_WITHIN:?}, and is given a new token: {words}"
            ));
        }
        bail!("machine {number} cannot join: {}", self.machine(number).last_words())
    }

    /// Waits until the machines are a whole cluster.
    /// # Errors
    /// This takes too long. The text says what is missing.
    pub fn wait_whole(&mut self, machines: &[u64], within: Duration) -> anyhow::Result<()> {
        self.observer.blink();
        let (mut lacks, mut since) = (String::new(), Instant::now());
        let whole = self.until("the cluster is whole", within, |stage| {
            if let Some(why) = stage.observer.lacks(machines) {
                (lacks, since) = (why, Instant::now());
            }
            (since.elapsed() >= STEADY_FOR).then_some(())
        });
        whole.context(lacks)
    }

    /// Asks the machines in turn to set the state of `n{id}`, until one has done it.
    /// # Errors
    /// None did so within `within`. The text contains the last error.
    pub fn want(&mut self, id: u64, state: &'static str, within: Duration) -> anyhow::Result<()> {
        let tell = move |admin: Admin, addr: String| async move { admin.set_state(&addr, id, state).await };
        self.ask_in_turn(&format!("n{id} is {state}"), &self.numbers(), within, tell).map(drop)
    }

    /// Asks the running machines in turn until one answers. Returns its number and the answer.
    fn ask_in_turn<T: Send + 'static, A>(
        &mut self,
        what: &str,
        machines: &[u64],
        within: Duration,
        ask: impl Fn(Admin, String) -> A,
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
                let asked = ask(self.admin.clone(), self.machine(number).admin.clone());
                match self.attend(asked)? {
                    Ok(answer) => return Ok((number, answer)),
                    Err(error) => last = format!("{error:#}"),
                }
            }
            ensure!(Instant::now() < deadline, "not within {within:?}: {what}; {last}");
            self.pause(LOOK_EVERY)?;
        }
    }

    /// Waits for an answer and advances the faults in the meantime. Otherwise a question to a failing cluster would prolong the fault.
    /// # Errors
    /// The run is interrupted, or the lab failed.
    pub fn attend<T: Send + 'static>(&mut self, answer: impl Future<Output = T> + Send + 'static) -> anyhow::Result<T> {
        let mut tasks = JoinSet::new();
        tasks.spawn_on(answer, &self.runtime);
        loop {
            if let Some(answered) = tasks.try_join_next() {
                return Ok(answered?);
            }
            self.stop.check()?;
            self.tend()?;
            std::thread::park_timeout(LOOK_EVERY);
        }
    }

    /// The path of the history.
    pub fn history(&self) -> PathBuf {
        self.settings.out.join("history.jsonl")
    }
}
