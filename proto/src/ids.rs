//! The ID types for nodes, shards, sites, agents, sessions and other entities.
//! Invariant: each kind of id has its own type, so they cannot be mixed up.

use std::fmt;
use std::str::FromStr;

/// An id that could not be read from its text form.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not a valid {kind}")]
pub struct BadId {
    /// The kind of id that was expected, e.g. `session id`.
    pub kind: &'static str,
}

macro_rules! number_id {
    ($(#[$doc:meta])* $name:ident, $int:ty, $prefix:literal, $kind:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, bincode::Encode, bincode::Decode)]
        pub struct $name(pub $int);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!($prefix, "{}"), self.0)
            }
        }
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }
        impl FromStr for $name {
            type Err = BadId;
            fn from_str(text: &str) -> Result<Self, BadId> {
                let digits = text.strip_prefix($prefix).ok_or(BadId { kind: $kind })?;
                let canonical = !digits.is_empty()
                    && digits.bytes().all(|b| b.is_ascii_digit())
                    && (digits == "0" || !digits.starts_with('0'));
                if !canonical {
                    return Err(BadId { kind: $kind });
                }
                digits.parse().map($name).map_err(|_| BadId { kind: $kind })
            }
        }
        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }
        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text = <std::borrow::Cow<'de, str>>::deserialize(deserializer)?;
                text.parse().map_err(serde::de::Error::custom)
            }
        }
    };
}

number_id!(
    /// A node of the cluster. The meta group assigns the id when the node joins. Text form `n1`.
    NodeId, u32, "n", "node id"
);
number_id!(
    /// A Raft group. 0 is the meta group, data shards count from 1. Text form `g1`.
    ShardId, u32, "g", "shard id"
);
number_id!(
    /// One replica of one shard on one node; the Raft node id. The meta group assigns it and never reuses it.
    /// Text form `r1`.
    ReplicaId, u32, "r", "replica id"
);
number_id!(
    /// A site: one tenant. The meta group assigns the id. Text form `site1`; clients use the site's name.
    SiteId, u32, "site", "site id"
);
number_id!(
    /// An agent. The meta group assigns the id. Text form `a1`.
    AgentId, u64, "a", "agent id"
);
number_id!(
    /// A team of agents within a site. The caller that creates the team chooses the number, and 0 means all agents.
    /// Text form `t1`.
    TeamId, u32, "t", "team id"
);
number_id!(
    /// A webhook of a site. The meta group assigns the id and never reuses it. Text form `w1`.
    WebhookId, u64, "w", "webhook id"
);
number_id!(
    /// A bot of a site. The id is a hash of the bot's name. Text form `b1`.
    BotId, u64, "b", "bot id"
);
number_id!(
    /// The Raft term of a shard's leader. It increases with every new leader.
    Epoch, u64, "e", "epoch"
);

/// The meta group: nodes, shard map, accounts, settings. It holds no per-session data.
pub const META_SHARD: ShardId = ShardId(0);

macro_rules! wide_id {
    ($(#[$doc:meta])* $name:ident, $kind:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, bincode::Encode, bincode::Decode)]
        pub struct $name(pub u128);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:032x}", self.0)
            }
        }
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }
        impl FromStr for $name {
            type Err = BadId;
            fn from_str(text: &str) -> Result<Self, BadId> {
                parse_hex(text).map($name).ok_or(BadId { kind: $kind })
            }
        }
        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }
        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text = <std::borrow::Cow<'de, str>>::deserialize(deserializer)?;
                text.parse().map_err(serde::de::Error::custom)
            }
        }
    };
}

wide_id!(
    /// A visitor of a site: 128 random bits. Text form: 32 lower-case hex digits.
    VisitorId, "visitor id"
);
wide_id!(
    /// A visitor's session, derived from the site and the visitor. Text form: 32 lower-case hex digits.
    SessionId, "session id"
);
wide_id!(
    /// An attachment of a session. Text form: 32 lower-case hex digits.
    AttachmentId, "attachment id"
);
wide_id!(
    /// The cluster: random, generated at bootstrap. Text form: 32 lower-case hex digits.
    ClusterId, "cluster id"
);

/// Reads exactly 32 lower-case hex digits.
/// This runs for every message, so it avoids `u128::from_str_radix`, which checks for overflow after every digit.
fn parse_hex(text: &str) -> Option<u128> {
    let digits: &[u8; 32] = text.as_bytes().try_into().ok()?;
    if !digits.iter().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f')) {
        return None;
    }
    let value = |digit: u8| if digit <= b'9' { digit - b'0' } else { digit - b'a' + 10 };
    Some(u128::from_be_bytes(std::array::from_fn(|at| (value(digits[2 * at]) << 4) | value(digits[2 * at + 1]))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_forms_round_trip() {
        assert_eq!("n7".parse(), Ok(NodeId(7)));
        assert_eq!(NodeId(7).to_string(), "n7");
        for session in [0xabc, 0x0123_4567_89ab_cdef_fedc_ba98_7654_3210, u128::MAX].map(SessionId) {
            assert_eq!(session.to_string().parse(), Ok(session));
        }
    }

    #[test]
    fn only_lower_case_hex_digits_are_read() {
        for last in (0..128).map(char::from) {
            let value = last.to_digit(16).filter(|_| !last.is_ascii_uppercase());
            assert_eq!(parse_hex(&format!("{last:0>32}")), value.map(u128::from), "{last:?}");
        }
    }

    #[test]
    fn non_canonical_ids_are_rejected() {
        for text in ["7", "n", "n07", "n+7", "n 7", "n4294967296", "N7"] {
            assert!(text.parse::<NodeId>().is_err(), "{text}");
        }
        for text in ["", "abc", "0000000000000000000000000000ABCD", "000000000000000000000000000000abc"] {
            assert!(text.parse::<SessionId>().is_err(), "{text}");
        }
    }
}
