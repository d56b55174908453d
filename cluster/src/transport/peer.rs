//! Queues messages for one peer and matches answers to the calls that wait for them.
//! Invariant: every waiting call ends exactly once: with its answer, with the end of the link, or after its timeout.

use super::frame::{LANE_BYTES_MAX, LANES, Lane, Message, MessageKind, put_message};
use super::incarnation::Incarnation;
use bytes::Bytes;
use parking_lot::Mutex;
use proto::ids::{META_SHARD, NodeId};
use proto::testing::mutants::Mutant;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, oneshot, watch};
use tokio_util::sync::CancellationToken;

const PING_TIMEOUT: Duration = Duration::from_secs(1);

/// Why a call got no answer. The call may have been executed, except after `Full`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    #[error("the link is down")]
    Down,
    #[error("the lane is full")]
    Full,
    #[error("the request timed out")]
    Timeout,
}

/// The state of a process that is connected under the same node ID as a new one.
pub(super) enum OtherProcess {
    Running,
    /// It may have ended. Its link is closed if it stays silent.
    Silent,
}

/// The peer that sent a call over a link. The answer is sent over the same link or dropped, because a restarted node
/// numbers its calls from the beginning and could mistake an old answer for the answer to a new call.
#[derive(Clone)]
pub struct Caller {
    pub peer: Arc<Peer>,
    pub(super) link: u64,
}

impl Caller {
    /// Number of the link, unique in this process.
    pub fn link(&self) -> u64 {
        self.link
    }

    /// Queues the answer to a call. If the link has ended, the answer is dropped, because the caller detects the end of
    /// the link itself.
    pub fn answer(&self, lane: Lane, kind: MessageKind, group: u32, call: u64, body: impl FnOnce(&mut Vec<u8>)) {
        let only = (!Mutant::AnswerToNewLink.is_on()).then_some(self.link);
        let _ = self.peer.queue(only, lane, kind, group, call, body);
    }
}

/// Another node, as seen by this one.
pub struct Peer {
    pub node: NodeId,
    out: Mutex<Outgoing>,
    pub(super) wake: Notify,
    waiting: Mutex<HashMap<u64, oneshot::Sender<Bytes>>>,
    next_call: AtomicU64,
    /// The number of the current link; `None` while there is none.
    link: watch::Sender<Option<u64>>,
    /// The local and remote addresses of the last link.
    ends: Mutex<Option<(SocketAddr, SocketAddr)>>,
    /// The incarnation of the process at the other end of the last link.
    pub(crate) incarnation: AtomicU64,
    /// Held while the start or end of a link is reported, so that the end of one link is always reported before the
    /// start of the next.
    pub(super) transition: Mutex<()>,
    /// Cancelled when this node removes the peer: the link ends.
    pub(super) removed: CancellationToken,
    /// When data last arrived over the link.
    last_received: Mutex<Instant>,
    /// For fault drills: until then, nothing is sent to the peer or read from it.
    paused: watch::Sender<Option<Instant>>,
}

#[derive(Default)]
struct Outgoing {
    lanes: [Vec<u8>; LANES],
    link: Option<u64>,
}

impl Peer {
    pub(super) fn new(node: NodeId) -> Self {
        Peer {
            node,
            out: Mutex::default(),
            wake: Notify::new(),
            waiting: Mutex::default(),
            next_call: AtomicU64::new(1),
            link: watch::channel(None).0,
            ends: Mutex::default(),
            incarnation: AtomicU64::default(),
            transition: Mutex::default(),
            removed: CancellationToken::new(),
            last_received: Mutex::new(Instant::now()),
            paused: watch::channel(None).0,
        }
    }

    /// For fault drills: stops sending to this peer and reading from it for this long.
    pub fn pause(&self, duration: Duration) {
        self.paused.send_replace(Some(Instant::now() + duration));
    }

    /// Returns at once unless a drill has paused the link.
    pub(super) async fn unpaused(&self) {
        let until = *self.paused.borrow();
        if let Some(until) = until {
            tokio::time::sleep_until(until.into()).await;
        }
    }

    /// The local and remote addresses of the last link.
    pub fn ends(&self) -> Option<(SocketAddr, SocketAddr)> {
        *self.ends.lock()
    }

    pub(super) fn set_addresses(&self, ends: Option<(SocketAddr, SocketAddr)>) {
        *self.ends.lock() = ends;
    }

    /// Watches the number of the current link; `None` while it is down.
    pub fn watch_link(&self) -> watch::Receiver<Option<u64>> {
        self.link.subscribe()
    }

    pub fn is_up(&self) -> bool {
        self.link.borrow().is_some()
    }

    /// Checks whether the current link belongs to a process other than `incarnation`, and whether that process still
    /// runs. Only a round trip proves that, because data from a process that has ended may still arrive.
    pub(super) async fn find_other_process(self: &Arc<Self>, incarnation: u64) -> Option<OtherProcess> {
        let is_other =
            || !Incarnation(self.incarnation.load(Ordering::SeqCst)).is_same_process(Incarnation(incarnation));
        if !is_other() {
            return None;
        }
        // Every release answers an empty meta call at once.
        let answer = self.start_call(Lane::App, MessageKind::MetaCall, META_SHARD.0, |_| {}).wait(PING_TIMEOUT).await;
        // The link may have changed during the call.
        (is_other() && self.is_up()).then_some(if answer.is_ok() {
            OtherProcess::Running
        } else {
            OtherProcess::Silent
        })
    }

    /// Queues a message that needs no answer.
    /// # Errors
    /// `Down` or `Full`; the message was not queued.
    pub fn send(
        &self,
        lane: Lane,
        kind: MessageKind,
        group: u32,
        call: u64,
        body: impl FnOnce(&mut Vec<u8>),
    ) -> Result<(), CallError> {
        self.queue(None, lane, kind, group, call, body)
    }

    /// Like `send`, but only if `only` is the current link. `None` allows any link.
    fn queue(
        &self,
        only: Option<u64>,
        lane: Lane,
        kind: MessageKind,
        group: u32,
        call: u64,
        body: impl FnOnce(&mut Vec<u8>),
    ) -> Result<(), CallError> {
        {
            let mut out = self.out.lock();
            if out.link.is_none() || only.is_some_and(|only| out.link != Some(only)) {
                return Err(CallError::Down);
            }
            let buffer = &mut out.lanes[lane as usize];
            if buffer.len() > LANE_BYTES_MAX {
                return Err(CallError::Full);
            }
            put_message(buffer, kind, group, call, body);
        }
        self.wake.notify_one();
        Ok(())
    }

    /// Queues a call at once; [`PendingCall::wait`] only waits for its answer. Calls are sent in the order in which
    /// they were started.
    pub fn start_call(
        self: &Arc<Self>,
        lane: Lane,
        kind: MessageKind,
        group: u32,
        body: impl FnOnce(&mut Vec<u8>),
    ) -> PendingCall {
        let call = self.next_call.fetch_add(1, Ordering::Relaxed);
        let (tx, answer) = oneshot::channel();
        self.waiting.lock().insert(call, tx);
        let queued = self.send(lane, kind, group, call, body);
        PendingCall { peer: self.clone(), call, answer, queued }
    }

    /// Passes an answer to the call that waits for it. An answer that comes too late is dropped.
    pub(super) fn answered(&self, message: Message) {
        let waiter = self.waiting.lock().remove(&message.call);
        if let Some(waiter) = waiter {
            // The caller may have stopped waiting in between.
            let _ = waiter.send(message.body);
        }
    }

    /// Fills `frame` with all queued messages, ordered by lane. Returns false if `link` is no longer the current link.
    pub(super) fn take(&self, link: u64, frame: &mut Vec<u8>) -> bool {
        frame.clear();
        let mut out = self.out.lock();
        if out.link != Some(link) {
            return false;
        }
        frame.extend_from_slice(&[0; 4]);
        for lane in &mut out.lanes {
            frame.extend_from_slice(lane);
            lane.clear();
            if lane.capacity() > (1 << 20) {
                lane.shrink_to(64 << 10);
            }
        }
        let length = (frame.len() - 4) as u32;
        frame[..4].copy_from_slice(&length.to_le_bytes());
        true
    }

    /// The time since data last arrived over the link. The other side sends something at least once per heartbeat.
    pub fn silent_for(&self) -> Duration {
        self.last_received.lock().elapsed()
    }

    pub(super) fn record_received(&self) {
        *self.last_received.lock() = Instant::now();
    }

    /// Makes `link` the current link. The caller has already ended the previous one.
    pub(super) fn link_up(&self, link: u64) {
        self.record_received();
        *self.out.lock() = Outgoing { lanes: Default::default(), link: Some(link) };
        self.link.send_replace(Some(link));
    }

    pub(super) fn current_link(&self) -> Option<u64> {
        *self.link.borrow()
    }

    /// Ends the link, unless a newer one has replaced it. Returns whether it was the current link.
    pub(super) fn link_down(&self, link: u64) -> bool {
        {
            let mut out = self.out.lock();
            if out.link != Some(link) {
                return false;
            }
            *out = Outgoing::default();
        }
        self.link.send_replace(None);
        // Dropping the senders ends every waiting call with `Down`.
        self.waiting.lock().clear();
        self.wake.notify_one();
        true
    }
}

/// A call that has been queued, or that could not be.
pub struct PendingCall {
    peer: Arc<Peer>,
    call: u64,
    answer: oneshot::Receiver<Bytes>,
    queued: Result<(), CallError>,
}

impl PendingCall {
    /// Waits for the answer.
    /// # Errors
    /// `Full`: the call was not sent. `Down`, `Timeout`: it may have been executed.
    pub async fn wait(self, within: Duration) -> Result<Bytes, CallError> {
        let error = match self.queued {
            Err(error) => error,
            Ok(()) => match tokio::time::timeout(within, self.answer).await {
                Ok(Ok(body)) => return Ok(body),
                Ok(Err(_)) => return Err(CallError::Down),
                Err(_) => CallError::Timeout,
            },
        };
        self.peer.waiting.lock().remove(&self.call);
        Err(error)
    }
}

#[cfg(test)]
mod tests {
    use super::super::frame::messages;
    use super::*;

    /// Takes the messages of the link's next frame.
    fn take_messages(peer: &Peer, link: u64) -> Vec<Message> {
        let mut frame = Vec::new();
        assert!(peer.take(link, &mut frame), "{link} is the current link");
        messages(Bytes::from(frame.split_off(4))).expect("the frame is valid")
    }

    #[test]
    fn response_is_not_sent_to_a_restarted_peer() {
        let peer = Arc::new(Peer::new(NodeId(2)));
        peer.link_up(7);
        let caller = Caller { peer: peer.clone(), link: 7 };
        caller.answer(Lane::App, MessageKind::ShardReply, 1, 5, |out| out.extend_from_slice(b"yes"));
        let sent = take_messages(&peer, 7);
        assert_eq!(sent.iter().map(|message| message.call).collect::<Vec<_>>(), [5]);
        assert!(peer.link_down(7));
        peer.link_up(8);
        caller.answer(Lane::App, MessageKind::ShardReply, 1, 6, |out| out.extend_from_slice(b"yes"));
        assert!(take_messages(&peer, 8).is_empty());
    }

    #[tokio::test]
    async fn call_outcome_is_unknown_when_the_link_closes() {
        let peer = Arc::new(Peer::new(NodeId(2)));
        peer.link_up(1);
        let call = peer.start_call(Lane::App, MessageKind::MetaCall, 0, |_| {});
        let number = take_messages(&peer, 1)[0].call;
        assert!(peer.link_down(1));
        peer.link_up(2);
        peer.answered(Message { kind: MessageKind::Answer, group: 0, call: number, body: Bytes::new() });
        assert_eq!(call.wait(Duration::from_secs(1)).await, Err(CallError::Down));
    }
}
