//! Keeps the warnings for this node's operator until their cause is gone. `everdesk status` and the cluster page show those of all nodes.
//! Invariant: there is one warning per subject, so there are never more warnings than subjects.

use parking_lot::Mutex;
use proto::ids::NodeId;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::{Duration, Instant};
use utoipa::ToSchema;

/// Measurements vary, so a warning ends only this long after the last bad one.
const CALM_FOR: Duration = Duration::from_secs(5);

/// How soon a second bad measurement confirms the first.
const SECOND_WITHIN: Duration = Duration::from_secs(2);

/// Something that an operator must put right. `Display` says it in English, and the fields let a page say it in another language.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "about", rename_all = "snake_case")]
pub enum Warning {
    /// The clock differs from those of the other nodes.
    Clock {
        /// How far it is ahead; negative when it is behind.
        ahead_ms: i64,
        /// The cluster has two nodes, so nobody knows which of them is wrong.
        of_two: bool,
    },
    /// The log waits long for this node's disk.
    SlowDisk {
        /// How long a sync took, in milliseconds.
        sync_ms: u64,
    },
    /// The disk of the data directory is almost full. A node without space stops.
    DiskSpace { free_bytes: u64 },
    /// The network to other nodes is slow.
    SlowLink {
        #[schema(value_type = Vec<String>, example = json!(["n2"]))]
        to: Vec<NodeId>,
        /// How long the slowest answer took, in milliseconds.
        answer_ms: u64,
    },
    /// The node cannot reach another one, although other nodes can.
    CutLink {
        #[schema(value_type = String, example = "n3")]
        to: NodeId,
    },
    /// Packets to other nodes get lost.
    LossyLink {
        #[schema(value_type = Vec<String>, example = json!(["n2"]))]
        to: Vec<NodeId>,
        /// Which part of the packets was lost, where it was most.
        percent: u32,
    },
    /// Most clients that this node sent something do not answer.
    SilentClients { clients: u64 },
    /// The SMTP server does not take this node's account or sender.
    EmailAccount {
        /// What the server answered.
        why: String,
    },
    /// A node was removed, and the founder's token on its disk is still valid.
    FounderToken {
        #[schema(value_type = String, example = "n1")]
        at: NodeId,
    },
}

impl fmt::Display for Warning {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Warning::Clock { ahead_ms, of_two } => {
                let by = jiff::SignedDuration::from_secs(ahead_ms.abs() / 1_000);
                let way = if *ahead_ms > 0 { "ahead of" } else { "behind" };
                let whom = if *of_two {
                    "that of the other node, and one of them is wrong"
                } else {
                    "those of the other nodes"
                };
                write!(out, "the clock is {by:#} {way} {whom}: messages are dated by it, so set it by NTP")
            }
            Warning::SlowDisk { sync_ms } => {
                write!(out, "the disk is slow: an fsync took {sync_ms} ms, and messages wait for it")
            }
            Warning::DiskSpace { free_bytes } => write!(
                out,
                "the disk has only {} MiB left, and a node without space stops: delete what is not needed, or enlarge the disk",
                free_bytes >> 20
            ),
            Warning::SlowLink { to, answer_ms } => {
                write!(out, "the network to {} is slow: an answer took {answer_ms} ms", names(to))
            }
            Warning::CutLink { to } => {
                write!(out, "cannot reach {to}, although other nodes can: check the network between them")
            }
            Warning::LossyLink { to, percent } => {
                write!(out, "the network to {} loses {percent} % of the packets, and messages wait for them", names(to))
            }
            Warning::SilentClients { clients } => {
                write!(out, "{clients} clients do not answer: check the network between them and this node")
            }
            Warning::EmailAccount { why } => write!(
                out,
                "no e-mail leaves, as the SMTP server does not take the account or its sender ({why}): see --smtp-url, the password and --mail-from; everything waits"
            ),
            Warning::FounderToken { at } => write!(
                out,
                "{at} was removed, and the founder's token on its disk is still valid at every node: replace it with `everdesk admin credentials renew founder-token`"
            ),
        }
    }
}

fn names(nodes: &[NodeId]) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<String>>().join(", ")
}

static CURRENT: Mutex<Vec<Warning>> = Mutex::new(Vec::new());

/// Sets a warning in the place of an earlier one about the same subject. True if there was none.
pub fn set(warning: Warning) -> bool {
    let mut current = CURRENT.lock();
    match current.iter_mut().find(|known| std::mem::discriminant(*known) == std::mem::discriminant(&warning)) {
        Some(known) => *known = warning,
        None => {
            current.push(warning);
            return true;
        }
    }
    false
}

/// Removes the warnings that `is_over` names. True if there was one.
pub fn clear(is_over: impl Fn(&Warning) -> bool) -> bool {
    let mut current = CURRENT.lock();
    let before = current.len();
    current.retain(|known| !is_over(known));
    current.len() < before
}

/// Sets a warning, or ends the one that `is_about` names. The first and the end are logged.
pub fn update(current: Option<Warning>, is_about: impl Fn(&Warning) -> bool, over: &str) {
    match current {
        Some(warning) => {
            let text = warning.to_string();
            if set(warning) {
                tracing::error!("{text}");
            }
        }
        None if clear(is_about) => tracing::info!("{over}"),
        None => {}
    }
}

/// Keeps a warning steady while measurements vary.
pub struct Debounce {
    /// One bad measurement proves nothing: a second one soon after it begins the warning.
    needs_second: bool,
    last_bad: Option<Instant>,
    /// The warning that stands.
    current: Option<Warning>,
}

impl Debounce {
    pub fn after_one() -> Debounce {
        Debounce { needs_second: false, last_bad: None, current: None }
    }

    pub fn after_two() -> Debounce {
        Debounce { needs_second: true, ..Debounce::after_one() }
    }

    /// Takes the warning that a measurement calls for, if any. Returns the one that stands.
    pub fn measured(&mut self, warning: Option<Warning>, now: Instant) -> Option<Warning> {
        let since_bad = self.last_bad.map_or(Duration::MAX, |last| now.duration_since(last));
        match warning {
            Some(warning) => {
                if self.current.is_some() || !self.needs_second || since_bad <= SECOND_WITHIN {
                    self.current = Some(warning);
                }
                self.last_bad = Some(now);
            }
            None if since_bad >= CALM_FOR => self.current = None,
            None => {}
        }
        self.current.clone()
    }
}

/// All current warnings of this node.
pub fn all() -> Vec<Warning> {
    CURRENT.lock().clone()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_is_off_is_told_in_words() {
        let text = Warning::Clock { ahead_ms: 3 * 3_600_000, of_two: false }.to_string();
        assert!(text.contains("3h ahead of those of the other nodes"), "{text}");
    }

    #[test]
    fn one_bad_measurement_begins_no_warning_and_one_good_measurement_ends_none() {
        let (begun, mut steady) = (Instant::now(), Debounce::after_two());
        let measured = [(0, 9), (1, 0), (3, 8), (4, 0), (5, 7), (6, 0), (8, 6), (12, 0), (13, 0)];
        let stands = measured.map(|(at_s, sync_ms)| {
            let warning = (sync_ms > 0).then_some(Warning::SlowDisk { sync_ms });
            match steady.measured(warning, begun + Duration::from_secs(at_s)) {
                Some(Warning::SlowDisk { sync_ms }) => sync_ms,
                _ => 0,
            }
        });
        assert_eq!(stands, [0, 0, 0, 0, 7, 7, 6, 6, 0]);
    }
}
