//! Defines the cluster's settings with their types and limits, and reads their values from the meta group.
//! Invariant: a value that this version does not understand counts as not set.

use crate::http::problem::Problem;
use crate::telemetry::FILTER_BYTES_MAX;
use cluster::meta::{FINALIZE_AFTER, LEADER_ZONE};
use cluster::node::{ClusterNode, DEAD_AFTER};
use cluster::tls::{PEER_CIPHER, PeerCipher};

pub const DRAIN_DURATION: &str = "drain_over_s";
pub const DRAIN_RETRY: &str = "drain_retry_ms";
pub const JOIN_TOKEN_TTL: &str = "join_token_life_s";
pub const COPY_RATE: &str = "copy_mib_per_s";
pub const LOG_FILTER: &str = "log_filter";
/// How long an actor without calls is kept, in seconds.
/// An idle actor takes 7 KiB, most of it for its four mailboxes.
pub const SESSION_IDLE: &str = "session_idle_s";
/// The free space, in percent, below which a disk is almost full.
pub const FREE_PERCENT_MIN: &str = "disk_free_percent_min";
/// Whether rate limits are ignored, observed or enforced.
pub const RATE_LIMITS_MODE: &str = "rate_limits";

/// The maximum length of a zone name, in bytes.
pub const ZONE_BYTES_MAX: usize = 64;

/// The type of a setting, and its limits.
pub enum Kind {
    Number { least: u64, most: u64 },
    Filter,
    Choice(&'static [&'static str]),
    Zone,
}

/// The definition of a setting.
pub struct Setting {
    pub name: &'static str,
    pub kind: Kind,
    /// `None` if each node falls back to its own flag.
    pub default: Option<&'static str>,
    pub about: &'static str,
}

const SETTINGS: &[Setting] = &[
    Setting {
        name: DEAD_AFTER,
        kind: Kind::Number { least: 1, most: 86_400 },
        default: None,
        about: "Seconds until an unreachable node is considered dead. If unset, each node uses its --dead-after-s flag.",
    },
    Setting {
        name: DRAIN_DURATION,
        kind: Kind::Number { least: 0, most: 600 },
        default: Some("5"),
        about: "Seconds over which a draining node disconnects its clients.",
    },
    Setting {
        name: DRAIN_RETRY,
        kind: Kind::Number { least: 1, most: 60_000 },
        default: Some("50"),
        about: "Milliseconds that clients of a draining node wait before they reconnect to another node.",
    },
    Setting {
        name: FINALIZE_AFTER,
        kind: Kind::Number { least: 0, most: 2_592_000 },
        default: Some("86400"),
        about: "Seconds from the last node's upgrade until the new format version is activated, which ends the option to roll back. 0 waits for `upgrade finalize`.",
    },
    Setting {
        name: JOIN_TOKEN_TTL,
        kind: Kind::Number { least: 60, most: 604_800 },
        default: Some("900"),
        about: "Lifetime of new join tokens, in seconds.",
    },
    Setting {
        name: LOG_FILTER,
        kind: Kind::Filter,
        default: None,
        about: "Log filter for all nodes. If unset, each node uses its --log flag.",
    },
    Setting {
        name: SESSION_IDLE,
        kind: Kind::Number { least: 5, most: 86_400 },
        default: Some("60"),
        about: "Seconds of inactivity before a session is unloaded from memory.",
    },
    Setting {
        name: FREE_PERCENT_MIN,
        kind: Kind::Number { least: 0, most: 100 },
        default: Some("5"),
        about: "Percentage of free disk space below which a node warns and rejects new visitors and uploads.",
    },
    Setting {
        name: PEER_CIPHER,
        kind: Kind::Choice(&[PeerCipher::Aes.name(), PeerCipher::Sm4.name()]),
        default: Some(PeerCipher::Aes.name()),
        about: "Cipher of the links between nodes: aes or sm4. A change reconnects the links.",
    },
    Setting {
        name: RATE_LIMITS_MODE,
        kind: Kind::Choice(&["off", "observe", "enforce"]),
        default: Some("enforce"),
        about: "Whether rate limits are ignored (off), only counted in the metrics (observe), or enforced (enforce).",
    },
];

/// These settings are listed last, because clients may rely on the order of the list.
const LAST_SETTINGS: &[Setting] = &[
    Setting {
        name: COPY_RATE,
        kind: Kind::Number { least: 1, most: 10_000 },
        default: Some("32"),
        about: "MiB per second that a node may send when it copies shards to other nodes.",
    },
    Setting {
        name: LEADER_ZONE,
        kind: Kind::Zone,
        default: Some(""),
        about: "The --zone whose nodes lead the data shards while they can. If unset, leaders are spread over all nodes.",
    },
];

/// All settings, including those of the rate limits.
pub fn all_settings() -> impl Iterator<Item = &'static Setting> {
    SETTINGS.iter().chain(crate::shedding::SETTINGS).chain(crate::rate_limit_rules::SETTINGS).chain(LAST_SETTINGS)
}

impl Setting {
    pub fn check(&self, value: &str) -> Result<(), Problem> {
        match self.kind {
            Kind::Number { least, most } => match value.parse::<u64>() {
                Ok(number) if (least..=most).contains(&number) => Ok(()),
                _ => Err(Problem::refused(format!("{} must be a whole number from {least} to {most}", self.name))),
            },
            Kind::Choice(choices) if choices.contains(&value) => Ok(()),
            Kind::Choice(choices) => {
                Err(Problem::refused(format!("{} must be one of {}", self.name, choices.join(", "))))
            }
            Kind::Zone if value.len() > ZONE_BYTES_MAX => {
                Err(Problem::refused(format!("a zone name must be at most {ZONE_BYTES_MAX} bytes")))
            }
            Kind::Zone => Ok(()),
            Kind::Filter if value.len() > FILTER_BYTES_MAX => {
                Err(Problem::refused("a log filter must be at most 256 bytes"))
            }
            Kind::Filter => crate::telemetry::parse(value)
                .map(drop)
                .map_err(|error| Problem::refused(format!("{}: {error}", self.name))),
        }
    }
}

/// Checks a value for the setting of that name.
/// # Errors
/// There is no such setting, or the value is not allowed.
pub fn check(name: &str, value: &str) -> Result<(), Problem> {
    find_setting(name)?.check(value)
}

pub fn find_setting(name: &str) -> Result<&'static Setting, Problem> {
    all_settings()
        .find(|setting| setting.name == name)
        .ok_or_else(|| Problem::not_found("no such setting: run `everdesk admin settings list` to list the settings"))
}

/// The current value of a numeric setting that has a default.
pub fn number(node: &ClusterNode, name: &'static str) -> u64 {
    text(node, name).parse().expect("callers pass only numeric settings")
}

/// The current value of a setting that has a default.
pub fn text(node: &ClusterNode, name: &'static str) -> String {
    let setting = find_setting(name).expect("callers pass only known settings");
    let configured = node.with_meta(|state| state.setting(name).map(str::to_owned)).flatten();
    let configured = configured.filter(|value| setting.check(value).is_ok());
    configured.unwrap_or_else(|| setting.default.expect("callers pass only settings with a default").to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listed_finalization_delay_is_the_one_that_applies() {
        let applied = cluster::meta::FINALIZE_AFTER_DEFAULT_S.to_string();
        assert_eq!(find_setting(FINALIZE_AFTER).unwrap().default, Some(applied.as_str()));
    }

    #[test]
    fn settings_accept_defaults_and_bounds_and_reject_other_values() {
        for setting in all_settings() {
            assert!(setting.default.is_none_or(|value| setting.check(value).is_ok()), "{}", setting.name);
            if let Kind::Number { least, most } = setting.kind {
                assert!(setting.check(&least.to_string()).is_ok() && setting.check(&most.to_string()).is_ok());
                for bad in [(most + 1).to_string(), "-1".into(), "x".into(), String::new()] {
                    assert!(setting.check(&bad).is_err(), "{} {bad}", setting.name);
                }
            }
        }
        assert!(find_setting(LOG_FILTER).unwrap().check("no=such=thing").is_err());
    }
}
