//! The cluster settings for load shedding, the batching delay and the message size.

use super::level::Thresholds;
use crate::settings::{Kind, Setting};
use cluster::node::ClusterNode;
use proto::client::limits::TEXT_BYTES_MAX;

/// The values of the setting `load_shedding` and of its flag.
pub const MODES: [&str; 5] = ["auto", "0", "1", "2", "3"];
pub const BATCH_DELAY: &str = "batch_delay_ms_max";
pub const MESSAGE_BYTES: &str = "message_bytes_max";
const MODE: &str = "load_shedding";
const LATENCY: [&str; 3] = ["shed_1_latency_ms", "shed_2_latency_ms", "shed_3_latency_ms"];
const MEMORY: [&str; 3] = ["shed_1_memory_percent", "shed_2_memory_percent", "shed_3_memory_percent"];

// ADR 0048 derives the thresholds from docs/MEASUREMENTS.md.
pub const SETTINGS: &[Setting] = &[
    Setting {
        name: MODE,
        kind: Kind::Choice(&MODES),
        default: None,
        about: "The load shedding level: measured by each node (auto), or pinned to 0, 1, 2 or 3. If unset, each node uses its --load-shedding flag.",
    },
    latency(LATENCY[0], "100"),
    latency(LATENCY[1], "250"),
    latency(LATENCY[2], "500"),
    memory(MEMORY[0], "80"),
    memory(MEMORY[1], "90"),
    memory(MEMORY[2], "95"),
    Setting {
        name: BATCH_DELAY,
        kind: Kind::Number { least: 0, most: 20 },
        default: Some("20"),
        about: "Longest time that a busy shard collects messages for one log entry, in milliseconds.",
    },
    Setting {
        name: MESSAGE_BYTES,
        kind: Kind::Number { least: 1_024, most: TEXT_BYTES_MAX as u64 },
        default: Some("16384"),
        about: "Largest text that visitors, agents and API keys can send, in bytes.",
    },
];

/// The level that the cluster setting pins, or the node's flag if the setting is unset. `None` means `auto`.
pub fn pinned_level(node: &ClusterNode, flag: &str) -> Option<u8> {
    let configured = node.with_meta(|state| MODES.into_iter().find(|mode| state.setting(MODE) == Some(*mode)));
    configured.flatten().unwrap_or(flag).parse().ok()
}

pub fn thresholds(node: &ClusterNode) -> Thresholds {
    let number = |name| crate::settings::number(node, name);
    Thresholds { latency_ms: LATENCY.map(number), memory_percent: MEMORY.map(number) }
}

const fn latency(name: &'static str, default: &'static str) -> Setting {
    let about = "Commit latency (p90) plus worker wait above which this load shedding level begins, in milliseconds.";
    Setting { name, kind: Kind::Number { least: 25, most: 10_000 }, default: Some(default), about }
}

const fn memory(name: &'static str, default: &'static str) -> Setting {
    let about = "Memory use above which this load shedding level begins, in percent of the node's limit.";
    Setting { name, kind: Kind::Number { least: 10, most: 100 }, default: Some(default), about }
}
