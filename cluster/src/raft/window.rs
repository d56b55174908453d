//! Limits the appends in flight to a follower that is catching up. A link carries all groups in order, so a long queue
//! would delay live traffic and heartbeats, and on a slow link every append would time out.
//! Invariant: an append waits here only if the previous one left committed entries unsent (a backlog).

use super::types::TypeConfig;
use futures_util::{Stream, StreamExt, stream};
use std::time::Duration;
use tokio::sync::watch;

type Append = openraft::raft::AppendEntriesRequest<TypeConfig>;

/// The window grows while answers come within this time, and halves otherwise.
const ANSWER_TARGET: Duration = Duration::from_millis(50);
const SIZE_MAX: usize = 16;

/// Whether committed entries remain to be sent after this append.
pub fn is_backlog(append: &Append) -> bool {
    append.entries.last().is_some_and(|last| Some(last.log_id) < append.leader_commit)
}

/// The window of one stream of appends.
#[derive(Clone)]
pub struct Window(watch::Sender<State>);

struct State {
    in_flight: usize,
    size: usize,
}

impl Default for Window {
    fn default() -> Window {
        Window(watch::Sender::new(State { in_flight: 0, size: 1 }))
    }
}

impl Window {
    /// Forwards `appends`. After a backlog append, it waits for space in the window.
    pub fn limit(self, appends: impl Stream<Item = Append>) -> impl Stream<Item = Append> {
        stream::unfold((self, Box::pin(appends), false), |(window, mut appends, is_behind)| async move {
            if is_behind {
                window.0.subscribe().wait_for(|state| state.in_flight < state.size).await.ok()?;
            }
            let append = appends.next().await?;
            let is_behind = is_backlog(&append);
            if is_behind {
                window.0.send_modify(|state| state.in_flight += 1);
            }
            Some((append, (window, appends, is_behind)))
        })
    }

    /// Records that a backlog append was answered after `took`.
    pub fn answered(&self, took: Duration) {
        self.0.send_modify(|state| {
            state.in_flight -= 1;
            state.size = if took <= ANSWER_TARGET { state.size + 1 } else { state.size / 2 }.clamp(1, SIZE_MAX);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::{Entry, Vote, log_id};
    use futures_util::FutureExt;
    use proto::peer::LogPoint;

    fn appends(committed: u64) -> impl Stream<Item = Append> {
        let at = |index| log_id(LogPoint { term: 1, index });
        stream::iter(1..100).map(move |index| Append {
            vote: Vote::new_committed(1, 1),
            prev_log_id: None,
            entries: vec![Entry { log_id: at(index), payload: openraft::EntryPayload::Blank }],
            leader_commit: Some(at(committed)),
        })
    }

    fn ready(appends: &mut (impl Stream<Item = Append> + Unpin)) -> usize {
        std::iter::from_fn(|| appends.next().now_or_never().flatten()).count()
    }

    #[test]
    fn a_backlog_is_sent_as_fast_as_it_is_answered() {
        let window = Window::default();
        let mut appends = Box::pin(window.clone().limit(appends(1_000)));
        assert_eq!(ready(&mut appends), 1);
        let sent = [1, 1, 1, 500, 500, 500, 500].map(|answer_ms| {
            window.answered(Duration::from_millis(answer_ms));
            ready(&mut appends)
        });
        assert_eq!(sent, [2, 2, 2, 0, 0, 0, 1]);
    }

    #[test]
    fn new_entries_do_not_wait() {
        assert_eq!(ready(&mut Box::pin(Window::default().limit(appends(0)))), 99);
    }
}
