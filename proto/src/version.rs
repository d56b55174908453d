//! The version of everything that is stored and sent: commands, rows, frames.
//! The meta group decides which version is active.
//! Invariant: a build reads and writes every version of its range, and a node writes only the active one.

use bincode::{Decode, Encode};
use std::fmt;

/// Oldest version that this build supports.
pub const VERSION_MIN: u16 = 1;
/// Newest version that this build supports. The feature `next` simulates the next release in upgrade tests.
pub const VERSION_MAX: u16 = if cfg!(feature = "next") { 7 } else { 6 };
/// The first released version, from commit ffdbc82. Its types and commands can be written under every version.
pub const VERSION_FIRST: u16 = 1;

/// The versions that a build supports, both ends included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Versions {
    pub min: u16,
    pub max: u16,
}

impl Versions {
    /// The versions of this build.
    pub const SUPPORTED: Versions = Versions { min: VERSION_MIN, max: VERSION_MAX };

    pub fn supports(self, version: u16) -> bool {
        (self.min..=self.max).contains(&version)
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.min == self.max { write!(f, "{}", self.min) } else { write!(f, "{} to {}", self.min, self.max) }
    }
}

/// The error message for a node that does not support the active version.
pub fn version_text(version: u16) -> String {
    format!(
        "the cluster is at version {version}, but this build supports {}: use a build that supports version {version}",
        Versions::SUPPORTED
    )
}
