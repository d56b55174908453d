//! The version of everything that is stored and sent: commands, rows, frames.
//! The meta group decides which version is active.
//! Invariant: a build opens every version of its range, serves only from `SERVED_MIN` on, and writes only the active one.

use bincode::{Decode, Encode};
use std::fmt;

/// Oldest version that this build opens.
pub const VERSION_MIN: u16 = 1;
/// Oldest version that this build serves, which is the previous release's. A node migrates older data before it serves,
/// so only the state machines ask about earlier versions.
pub const SERVED_MIN: u16 = 6;
/// Newest version that this build supports. The feature `next` simulates the next release in upgrade tests.
pub const VERSION_MAX: u16 = if cfg!(feature = "next") { 8 } else { 7 };

/// The two ways to upgrade a cluster from before `SERVED_MIN`.
pub const MIGRATION_ADVICE: &str = "create a backup, stop all nodes and start them with this build, or first upgrade every node to release 0.5.0 and finalize";

/// Implemented by the enums that [`features!`](crate::features) declares.
pub trait Versioned: Copy {
    /// The first version with this feature.
    fn first_version(self) -> u16;
}

/// Declares an enum of features, each with the format version that introduced it.
#[macro_export]
macro_rules! features {
    ($(#[$meta:meta])* $vis:vis enum $name:ident; $($(#[$doc:meta])* $feature:ident = $version:literal,)*) => {
        $(#[$meta])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        $vis enum $name {
            $($(#[$doc])* $feature,)*
        }

        impl $name {
            /// The first version with the feature.
            #[inline]
            $vis const fn since(self) -> u16 {
                match self {
                    $($name::$feature => $version,)*
                }
            }

            #[inline]
            $vis const fn is_in(self, version: u16) -> bool {
                version >= self.since()
            }
        }

        impl $crate::version::Versioned for $name {
            #[inline]
            fn first_version(self) -> u16 {
                self.since()
            }
        }
    };
}

features! {
    /// A format or behavior that starts after `SERVED_MIN`.
    #[non_exhaustive]
    pub enum Feature;

    /// An LLM's settings can turn masking off.
    LlmMask = 7,
    /// Agents always keep their tickets, and an agent without a capacity gets the default one.
    DeskDefaults = 7,
    /// Reports keep each duration instead of a coarse histogram.
    ExactDurations = 7,
    /// A conversation's summary and ticket number are kept when the session's next one begins.
    PastConversations = 7,
    /// Identifiers record their basis, which alone decides whether they link, and merges copy nothing.
    Claims = 7,
    /// Every leader keeps the facts that an `about` omits, so the widget sends only what has changed.
    PartialFacts = 7,
    /// A site's appearance can turn on the preview of what visitors are typing.
    TypingPreview = 7,
    /// A visitor's unread edit keeps a conversation open, like an unread message.
    UnreadEdits = 7,
    /// A chat's emails wait in its session, unsubscribing belongs to the address, and any mailbox sends them.
    Outbox = 7,
    /// Teams, seats, webhooks and connectors are written only if they are unchanged since they were read.
    ConditionalUpdates = 7,
    /// A bounce marks only the recipients that it names, and a second email does not prevent an acknowledgment.
    EmailDetails = 7,
    /// An email joins the thread that it cites, whoever wrote it, and can be moved to a new ticket.
    OpenThreads = 7,
    /// The directory knows the threads in which an address wrote, and those that arose from a session.
    ParticipantEmails = 7,
    /// Until an invited agent has joined, someone with the same role can create their link or lower their role.
    PeerInvitations = 7,
    /// An API key records its creator, and is revoked when they are removed, suspended or demoted below admin.
    KeyCreators = 7,
    /// Spam and merged conversations are not counted as opened, and agents get the messages that waited for them.
    ReportCorrections = 7,
    /// Every node can decode the warning about objects that are missing from the archive.
    LostObjectWarning = 7,
    /// A site's audit log has its team's texts, and erasing the site removes all logged values.
    AuditTexts = 7,
    /// Reports keep the name of a removed team.
    RemovedTeamNames = 7,
    /// A call that reads conversations names its reader.
    Readers = 7,
    /// Every feature has all operators and groups of conditions, and routes ignore case and accents.
    Conditions = 7,
}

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

/// The error message for a node that cannot run at the active version.
pub fn version_text(version: u16) -> String {
    if version < SERVED_MIN {
        return format!(
            "the cluster is at version {version}, but this build serves {SERVED_MIN} to {VERSION_MAX}: {MIGRATION_ADVICE}"
        );
    }
    format!(
        "the cluster is at version {version}, but this build supports {}: use a build that supports version {version}",
        Versions::SUPPORTED
    )
}
