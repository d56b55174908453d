//! Keeps strangers out of threads until the cluster has format version 7. Delete it when version 6 is no longer served.
//! Invariant: in version 6, an email joins a thread only if its author is a participant, and otherwise opens a linked one.

use proto::model::channel::InboundState;
use proto::model::thread::EmailThread;

/// Whether this author's email must stay out of the thread.
pub(super) fn excludes(state: &InboundState, thread: &EmailThread, author: &str) -> bool {
    !state.has_open_threads && thread.participants.iter().all(|known| known != author)
}

/// Whether a new thread is linked to any email session that it cites.
pub(super) fn links_strangers(state: &InboundState) -> bool {
    !state.has_open_threads
}
