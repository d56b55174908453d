//! Bugs that can be switched on to check that the chaos tests find them.
//! Without the feature `mutants` none is compiled in.
//! Invariant: with all of them off, the build behaves like one without the feature.

/// A realistic bug.
/// The simulation or a run with real processes finds each of them; docs/internals/testing.md says which.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Mutant {
    /// After a replica has stored its first entries, the leader counts further ones as stored as soon as they are sent.
    AckBeforeCommit = 1,
    /// The log is written, but not synced.
    NoFsync,
    /// A vote is answered, but never written to the disk.
    VoteNotSynced,
    /// A vote is written after the entries that followed it.
    VoteBehindLog,
    /// A snapshot omits the deduplication state.
    DedupeNotInSnapshot,
    /// A new leader, or a node that starts, has lost the deduplication state.
    DedupeForgotten,
    /// A leader pushes a message when it arrives, not when it is applied.
    PushBeforeApply,
    /// A leader answers reads without asking a quorum whether it still leads.
    ReadWithoutBarrier,
    /// Commands that were queued in one epoch are logged in the next.
    NoEpochFence,
    /// A new leader treats pending mail as delivered.
    OutboxLostAtTransfer,
    /// Mails are delivered again after a while, and applied again.
    OutboxTwice,
    /// A checkpoint writes the applied index before the rows.
    IndexApartFromState,
    /// The log is purged although the checkpoint may not be on the disk yet.
    PurgePastSnapshot,
    /// A replica that lost its log continues under its old id.
    ReplicaIdReused,
    /// A socket that resumes does not get the first event that it missed.
    CursorSkips,
    /// An agent may send in a session that no longer belongs to them.
    NoHolderCheck,
    /// A numbered send is not compared with those that were already answered.
    DedupeSkipped,
    /// An answer goes to the node that has the caller's id now, even if that node was restarted.
    AnswerToNewLink,
    /// Late pushes of a deposed leader are delivered like new ones.
    StaleLeaderPushes,
    /// The log is purged although a member still needs it.
    PurgeIgnoresMembers,
    /// The health check counts every replica on a reachable node as caught up.
    HealthIgnoresLag,
    /// A node starts although its watermarks are gone.
    StartsWithoutWatermarks,
    /// A third party's email needs no review.
    ReviewForgotten,
    /// An agent who disconnects loses their tickets.
    TicketsLikeChats,
    /// A failed delivery does not return to an agent.
    FailureHidden,
    /// Every reply also goes to the customer.
    ReplyAddsCustomer,
    /// The wait starts again when an answer is undone.
    WaitRestarts,
    /// Automatic texts go to spam and side conversations.
    GateOpen,
    /// Retention erases a customer's details although they are active in another session.
    ExpiryIgnoresCustomer,
    /// A merged conversation's wait does not move to its target.
    MergeDropsWait,
    /// An address that a visitor typed links customers.
    TypedLinks,
    /// A sign-in copies the anonymous chat's details to the user.
    MergeCopies,
    /// A user without an address gets emails at that of a linked chat.
    UserUsesLinkedAddress,
    /// A changed claim or link does not reach the customer's other sessions.
    RecheckLost,
    /// A confirmation also counts in another session.
    ConfirmationTravels,
    /// An email that has failed stays in the queue, and does not return to an agent.
    FailureStaysQueued,
    /// An erasure keeps the customer's emails in other customers' tickets.
    ErasureSkipsParticipants,
}

impl Mutant {
    pub const ALL: [(&'static str, Mutant); 37] = [
        ("ack-before-commit", Mutant::AckBeforeCommit),
        ("no-fsync", Mutant::NoFsync),
        ("vote-not-synced", Mutant::VoteNotSynced),
        ("vote-behind-log", Mutant::VoteBehindLog),
        ("dedupe-not-in-snapshot", Mutant::DedupeNotInSnapshot),
        ("dedupe-forgotten-at-fail-over", Mutant::DedupeForgotten),
        ("push-before-apply", Mutant::PushBeforeApply),
        ("read-without-barrier", Mutant::ReadWithoutBarrier),
        ("no-epoch-fence", Mutant::NoEpochFence),
        ("outbox-lost-at-transfer", Mutant::OutboxLostAtTransfer),
        ("outbox-delivered-twice", Mutant::OutboxTwice),
        ("index-apart-from-state", Mutant::IndexApartFromState),
        ("purge-past-snapshot", Mutant::PurgePastSnapshot),
        ("replica-id-reused", Mutant::ReplicaIdReused),
        ("cursor-skips-on-resume", Mutant::CursorSkips),
        ("no-holder-check", Mutant::NoHolderCheck),
        ("dedupe-skipped", Mutant::DedupeSkipped),
        ("answer-to-new-link", Mutant::AnswerToNewLink),
        ("stale-leader-pushes", Mutant::StaleLeaderPushes),
        ("purge-ignores-members", Mutant::PurgeIgnoresMembers),
        ("health-ignores-lag", Mutant::HealthIgnoresLag),
        ("starts-without-watermarks", Mutant::StartsWithoutWatermarks),
        ("review-forgotten", Mutant::ReviewForgotten),
        ("tickets-like-chats", Mutant::TicketsLikeChats),
        ("failure-hidden", Mutant::FailureHidden),
        ("reply-adds-customer", Mutant::ReplyAddsCustomer),
        ("wait-restarts", Mutant::WaitRestarts),
        ("gate-open", Mutant::GateOpen),
        ("expiry-ignores-customer", Mutant::ExpiryIgnoresCustomer),
        ("merge-drops-wait", Mutant::MergeDropsWait),
        ("typed-links", Mutant::TypedLinks),
        ("merge-copies", Mutant::MergeCopies),
        ("user-uses-linked-address", Mutant::UserUsesLinkedAddress),
        ("recheck-lost", Mutant::RecheckLost),
        ("confirmation-travels", Mutant::ConfirmationTravels),
        ("failure-stays-queued", Mutant::FailureStaysQueued),
        ("erasure-skips-participants", Mutant::ErasureSkipsParticipants),
    ];

    /// Whether this bug is switched on.
    #[cfg(not(feature = "mutants"))]
    #[inline(always)]
    pub const fn is_on(self) -> bool {
        false
    }

    /// Whether this bug is switched on.
    #[cfg(feature = "mutants")]
    pub fn is_on(self) -> bool {
        on::MUTANT.load(std::sync::atomic::Ordering::Relaxed) == self as u8
    }
}

#[cfg(feature = "mutants")]
pub use on::{switch_off, switch_on};

#[cfg(feature = "mutants")]
mod on {
    use super::Mutant;
    use std::sync::atomic::{AtomicU8, Ordering};

    pub(super) static MUTANT: AtomicU8 = AtomicU8::new(0);

    /// Switches one bug on in this process. Returns false if there is none with that name.
    pub fn switch_on(name: &str) -> bool {
        let found = Mutant::ALL.iter().find(|(known, _)| *known == name);
        if let Some((_, mutant)) = found {
            MUTANT.store(*mutant as u8, Ordering::Relaxed);
        }
        found.is_some()
    }

    pub fn switch_off() {
        MUTANT.store(0, Ordering::Relaxed);
    }
}
