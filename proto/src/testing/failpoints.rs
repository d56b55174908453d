//! Defines the fail points, where tests can abort the process or run a callback.
//! They are compiled in only with the feature `failpoints`.
//! Invariant: each fail point occurs in only one place in the code.

macro_rules! points {
    ($($(#[$doc:meta])* $point:ident = $name:literal,)*) => {
        /// A place where a crash is dangerous. Tests abort the process here, or run a callback.
        /// The code passes it once per send, entry or other operation that it describes.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum FailPoint {
            $($(#[$doc])* $point,)*
        }

        impl FailPoint {
            /// All fail points, in the order in which a client's send passes them.
            pub const ALL: &[FailPoint] = &[$(FailPoint::$point,)*];

            /// The name on the command line and in reports.
            pub const fn name(self) -> &'static str {
                match self {
                    $(FailPoint::$point => $name,)*
                }
            }
        }
    };
}

points! {
    /// A send came over a socket, and was not passed on yet.
    SendTaken = "send-taken",
    /// The commands of an entry are batched, but Raft does not have the entry yet.
    BeforePropose = "before-propose",
    /// The leader has applied the entry, but not answered the callers.
    BeforeReplies = "before-replies",
    /// The callers have their answers, but no subscriber was notified.
    BeforePushes = "before-pushes",
    /// Subscribers on other nodes were notified.
    AfterPushes = "after-pushes",
    /// The answer to a send has arrived, but the client's ack is not written yet.
    BeforeAck = "before-ack",
    /// The ack is written to the client's socket.
    AfterAck = "after-ack",
    /// The leader is about to send an append.
    BeforeAppendSent = "before-append-sent",
    /// A follower has received an append, but not passed it to Raft.
    AppendReceived = "append-came",
    /// A follower has stored an append, but not answered.
    BeforeAppendAnswer = "before-append-answer",
    /// The log writer has collected the appends of a round.
    RoundTaken = "round-taken",
    /// The watermarks of truncated logs are lowered, but the logs are not truncated yet.
    MarksLowered = "marks-lowered",
    /// Just before the log's fsync.
    BeforeFsync = "before-fsync",
    /// Just after the log's fsync; no watermark is raised yet.
    AfterFsync = "after-fsync",
    /// A vote is on the disk, but its watermark is not.
    BeforeVoteMark = "before-vote-mark",
    /// The round is on the disk, but Raft was not notified.
    BeforeStoredNotified = "before-stored-told",
    /// Raft was notified that the round is on the disk.
    AfterStoredNotified = "after-stored-told",
    /// Before the watermark file is written.
    BeforeMarksWritten = "before-marks-written",
    /// After the watermark file was written.
    AfterMarksWritten = "after-marks-written",
    /// An entry is committed, but not applied.
    BeforeApply = "before-apply",
    /// The entry is applied, but its proposer was not notified.
    AfterApply = "after-apply",
    /// A checkpoint's rows are collected, but not written.
    BeforeCheckpoint = "before-checkpoint",
    /// The checkpoint's rows are written, but not flushed.
    AfterCheckpoint = "after-checkpoint",
    /// A snapshot is about to be flushed.
    BeforeFlush = "before-flush",
    /// The snapshot is flushed; the log below it still exists.
    AfterFlush = "after-flush",
    /// The log is about to be purged.
    BeforePurge = "before-purge",
    /// The log was purged.
    AfterPurge = "after-purge",
    /// A follower's log is about to be truncated to what the leader has.
    BeforeTruncate = "before-truncate",
    /// The log was truncated.
    AfterTruncate = "after-truncate",
    /// A snapshot begins to arrive.
    SnapshotBegins = "snapshot-begins",
    /// A chunk of the snapshot is written.
    ChunkPut = "chunk-put",
    /// All chunks are written, but not flushed.
    BeforeSnapshotFlush = "before-snapshot-flush",
    /// The chunks are flushed, but the replica still uses its old state.
    BeforeFlip = "before-flip",
    /// The replica uses the new state; the old rows still exist.
    AfterFlip = "after-flip",
    /// The replica has loaded the new state into memory.
    AfterReload = "after-reload",
    /// A replica is about to ask for votes.
    BeforeVoteSent = "before-vote-sent",
    /// A vote is granted and stored, but not answered.
    BeforeVoteAnswer = "before-vote-answer",
    /// A leader is about to serve its shard.
    BeforeServing = "before-serving",
    /// A leader has learned that it no longer leads.
    AfterServing = "after-serving",
    /// A leader is about to transfer its shard.
    BeforeTransfer = "before-transfer",
    /// The leader has asked the other replica to take over.
    AfterTransfer = "after-transfer",
    /// Mail to another shard is about to be sent.
    BeforeMail = "before-mail",
    /// The other shard has the mail, but its row is still in the outbox.
    BeforeMailAcked = "before-mail-acked",
    /// The mail's row is deleted from the outbox.
    AfterMailAcked = "after-mail-acked",
    /// A machine was accepted as a member, but has no certificate yet.
    BeforeCertified = "before-certified",
    /// A machine has its certificate, but nothing is on its disk yet.
    BeforeIdentitySaved = "before-identity-saved",
    /// The machine's identity is on the disk, but no replica runs yet.
    AfterIdentitySaved = "after-identity-saved",
    /// A replica is about to start.
    BeforeReplicaStart = "before-replica-start",
    /// The rows of a retired replica are about to be deleted.
    BeforeRowsDestroyed = "before-rows-destroyed",
    /// The rows of the retired replica were deleted.
    AfterRowsDestroyed = "after-rows-destroyed",
}

impl FailPoint {
    /// The fail point with that name.
    #[must_use]
    pub fn named(name: &str) -> Option<FailPoint> {
        FailPoint::ALL.iter().copied().find(|point| point.name() == name)
    }

    /// Called where the code passes this fail point. Does nothing without the feature `failpoints`.
    #[cfg(not(feature = "failpoints"))]
    #[inline(always)]
    pub const fn pass(self) {}

    /// Called where the code passes this fail point: runs the action that a test set for it.
    #[cfg(feature = "failpoints")]
    pub fn pass(self) {
        if !IS_ARMED.load(std::sync::atomic::Ordering::Relaxed) {
            return;
        }
        // The action returns nothing: either the code continues, or the process ends here.
        let _: Option<()> = fail::eval(self.name(), |_| ());
    }
}

/// True once a test has set an action for any fail point.
#[cfg(feature = "failpoints")]
static IS_ARMED: std::sync::atomic::AtomicBool = std::sync::atomic::AtomicBool::new(false);

/// An environment variable for nodes that are built with the feature.
/// `POINT` or `POINT=N` ends the process, as `kill -9` would, when the code passes the fail point for the `N`th time.
pub const CRASH_AT: &str = "EVERDESK_CRASH_AT";

/// Sets the crash that the environment variable asks for.
/// # Errors
/// The variable's value is not valid.
#[cfg(feature = "failpoints")]
pub fn arm_from_environment() -> Result<(), String> {
    use std::sync::atomic::{AtomicU64, Ordering};
    let Ok(wanted) = std::env::var(CRASH_AT) else { return Ok(()) };
    let (name, times) = wanted.split_once('=').unwrap_or((&wanted, "1"));
    let point = FailPoint::named(name).ok_or_else(|| format!("{CRASH_AT}: there is no point {name}"))?;
    let remaining: u64 = times.parse().map_err(|error| format!("{CRASH_AT}: {times}: {error}"))?;
    let remaining = AtomicU64::new(remaining.max(1));
    let crash = move || {
        if remaining.fetch_sub(1, Ordering::Relaxed) == 1 {
            std::process::abort();
        }
    };
    put(point, Some(Box::new(crash)));
    Ok(())
}

/// An environment variable for nodes that are built with the feature. It names a file. Once that file exists, each
/// supervised task panics once, when it next runs.
pub const PANIC_TASKS: &str = "EVERDESK_PANIC_TASKS";

#[cfg(not(feature = "failpoints"))]
#[inline(always)]
pub const fn pass_task(_name: &'static str) {}

/// # Panics
/// See [`PANIC_TASKS`].
#[cfg(feature = "failpoints")]
pub fn pass_task(name: &'static str) {
    use std::collections::BTreeSet;
    use std::path::PathBuf;
    use std::sync::{LazyLock, Mutex};
    static FILE: LazyLock<Option<PathBuf>> = LazyLock::new(|| std::env::var_os(PANIC_TASKS).map(PathBuf::from));
    static PANICKED: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    if FILE.as_ref().is_some_and(|file| file.exists()) && PANICKED.lock().is_ok_and(|mut all| all.insert(name)) {
        panic!("{PANIC_TASKS} makes the task {name} panic");
    }
}

/// Runs `action` whenever a task passes the fail point, within that task; `None` removes the action.
#[cfg(feature = "failpoints")]
pub fn put(point: FailPoint, action: Option<Box<dyn Fn() + Send + Sync>>) {
    IS_ARMED.store(true, std::sync::atomic::Ordering::Relaxed);
    match action {
        // This fails only for a name with an unknown action.
        Some(action) => fail::cfg_callback(point.name(), action).unwrap_or_default(),
        None => fail::remove(point.name()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn failpoint_names_are_unique() {
        let names: BTreeSet<_> = FailPoint::ALL.iter().map(|point| point.name()).collect();
        assert_eq!(names.len(), FailPoint::ALL.len());
        assert!(names.len() >= 30);
        assert!(FailPoint::ALL.iter().all(|point| FailPoint::named(point.name()) == Some(*point)));
        assert_eq!(FailPoint::named("nowhere"), None);
    }
}
