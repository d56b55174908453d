//! The settings of a chaos run, and its possible results.

use std::path::PathBuf;
use std::time::Duration;

use super::fault_kinds::Kind;

/// The settings of a run.
#[derive(Debug, Clone)]
pub struct Settings {
    pub seed: u64,
    /// The maximum duration of the fault phase. Bootstrapping, healing and the final reads take extra time.
    pub faults_for: Duration,
    /// The maximum number of faults in the run.
    pub faults_max: Option<u64>,
    /// The number of machines in the cluster, not counting the spare.
    pub nodes: u64,
    pub sessions: usize,
    pub agents: usize,
    /// The mean interval between a participant's actions.
    pub pace: Duration,
    /// The longest duration of a fault.
    pub fault_duration_max: Duration,
    /// The kinds of faults that may be injected.
    pub kinds: Vec<Kind>,
    /// The minimum number of faults for each of these kinds or groups.
    pub required: Vec<(String, usize)>,
    /// The directory for the history, the report and the logs. It is created if needed.
    pub out: PathBuf,
    /// The command that repeats the run.
    pub command: String,
}

/// The result of a run, and the program's exit status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunOutcome {
    Passed = 0,
    /// A check failed.
    Failed = 1,
    /// The run proves nothing: a required fault did not happen, or a checker had nothing to check.
    Invalid = 2,
}
