//! Queues outgoing messages until they are acknowledged, and retries them.
//! Invariant: messages of a session are sent in order, and a retry reuses the client message ID (`cid`).
//! A message is removed only by an ack or a final refusal.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::{Duration, Instant};

use proto::client::limits::TEXT_BYTES_MAX;
use proto::client::{Ack, ClientFrame, Content, ErrorCode, ErrorInfo, Send, Verb};
use proto::ids::SessionId;
use tokio::sync::oneshot;

use super::cursors::Violation;
use super::handle::ClientError;

/// The maximum number of unacked sends per session on one connection.
const UNACKED_PER_SESSION_MAX: usize = 64;
/// The first pause before a refused message is resent, unless the node specifies one. It doubles up to `PAUSE_MAX`.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_secs(1);

pub(super) type AckReply = oneshot::Sender<Result<Ack<'static>, ClientError>>;

pub(super) struct Outbox {
    /// Whether messages carry a counter (`n`), so that several can be in flight without being reordered.
    numbered: bool,
    lanes: BTreeMap<SessionId, Lane>,
    /// Attempts on the current connection: frame id -> message.
    attempts: HashMap<u64, Attempt>,
    /// Messages that were acked while other attempts to send them are still unanswered.
    settled: HashMap<u64, Settled>,
    key_next: u64,
    len: usize,
}

/// The send queue of one session.
#[derive(Default)]
struct Lane {
    queue: VecDeque<Entry>,
    /// How many messages at the front of the queue were sent and await their ack.
    sent: usize,
    /// The counter (`n`) of the most recently queued message.
    n_last: u64,
    refusals: u32,
    not_before: Option<Instant>,
}

struct Entry {
    key: u64,
    cid: String,
    content: Content<'static>,
    n: u64,
    /// The frame ID of the newest attempt. Refusals of other attempts are ignored.
    frame: Option<u64>,
    attempts: u32,
    reply: AckReply,
    /// The `close` calls that are waiting for this message's seq.
    waiters: Vec<oneshot::Sender<u64>>,
}

impl Entry {
    fn into_acked(self, seq: u64) -> Acked {
        for waiter in self.waiters {
            // The caller may have stopped waiting.
            let _ = waiter.send(seq);
        }
        Acked { cid: self.cid, content: self.content, reply: self.reply }
    }
}

struct Attempt {
    session: SessionId,
    key: u64,
}

struct Settled {
    seq: u64,
    attempts: u32,
}

/// One attempt to send a message.
pub(super) struct Outgoing<'a> {
    pub session: SessionId,
    pub cid: &'a str,
    pub content: &'a Content<'static>,
    pub n: Option<u64>,
}

/// The message that an ack confirmed.
pub(super) struct Acked {
    pub cid: String,
    pub content: Content<'static>,
    pub reply: AckReply,
}

impl Outbox {
    pub fn new(numbered: bool) -> Self {
        Outbox {
            numbered,
            lanes: BTreeMap::new(),
            attempts: HashMap::new(),
            settled: HashMap::new(),
            key_next: 0,
            len: 0,
        }
    }

    pub fn start_after(&mut self, session: SessionId, n_last: u64) {
        self.lanes.entry(session).or_default().n_last = n_last;
    }

    pub fn push(&mut self, session: SessionId, cid: String, content: Content<'static>, reply: AckReply) {
        let key = self.key_next;
        self.key_next += 1;
        self.len += 1;
        let lane = self.lanes.entry(session).or_default();
        lane.n_last += 1;
        lane.queue.push_back(Entry {
            key,
            cid,
            content,
            n: lane.n_last,
            frame: None,
            attempts: 0,
            reply,
            waiters: Vec::new(),
        });
    }

    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether a message of the session is not acked yet.
    pub fn has_any(&self, session: SessionId) -> bool {
        self.lanes.get(&session).is_some_and(|lane| !lane.queue.is_empty())
    }

    /// Sends the seq of the session's last queued message to `waiter` once it is acked.
    /// Actions (`Content::Act`), such as edits and reactions, are skipped.
    pub fn report_last_seq(&mut self, session: SessionId, waiter: oneshot::Sender<u64>) {
        let Some(lane) = self.lanes.get_mut(&session) else { return };
        if let Some(entry) = lane.queue.iter_mut().rfind(|entry| !matches!(entry.content, Content::Act(_))) {
            entry.waiters.push(waiter);
        }
    }

    pub fn awaits_answers(&self) -> bool {
        !self.attempts.is_empty()
    }

    /// Calls `write` for every message that may be sent now, in order.
    /// `write` returns the frame ids it used; only a refusal of the first one is acted on.
    pub fn send_ready(&mut self, now: Instant, mut write: impl FnMut(Outgoing<'_>) -> Vec<u64>) {
        for (&session, lane) in &mut self.lanes {
            if lane.not_before.is_some_and(|due| due > now) {
                continue;
            }
            lane.not_before = None;
            // After a refusal, one message is sent as a probe. Once it is acked, several may be in flight again.
            let window = if self.numbered && lane.refusals == 0 { UNACKED_PER_SESSION_MAX } else { 1 };
            while lane.sent < window.min(lane.queue.len()) {
                let entry = &mut lane.queue[lane.sent];
                let n = self.numbered.then_some(entry.n);
                let frames = write(Outgoing { session, cid: &entry.cid, content: &entry.content, n });
                entry.frame = frames.first().copied();
                entry.attempts += u32::try_from(frames.len()).unwrap_or(u32::MAX);
                for frame in frames {
                    self.attempts.insert(frame, Attempt { session, key: entry.key });
                }
                lane.sent += 1;
            }
        }
    }

    /// The next time at which a refused message may be sent again.
    pub fn next_due(&self) -> Option<Instant> {
        self.lanes.values().filter_map(|lane| lane.not_before).min()
    }

    /// Handles an ack. Returns `Ok(None)` if the message was already acked through another attempt.
    pub fn on_ack(&mut self, frame: u64, ack: &Ack<'_>) -> Result<Option<Acked>, Violation> {
        let session = ack.session;
        let Some(attempt) = self.attempts.remove(&frame) else { return Ok(None) };
        let lane = self.lanes.entry(attempt.session).or_default();
        let Some(index) = lane.queue.iter().position(|entry| entry.key == attempt.key) else {
            return self.check_settled(attempt.key, session, ack.seq).map_or(Ok(None), Err);
        };
        if lane.queue[index].cid != ack.cid || attempt.session != session {
            let sent = lane.queue[index].cid.clone();
            return Err(Violation::ForeignAck { session, sent, got: ack.cid.clone().into_owned() });
        }
        lane.refusals = 0;
        lane.sent -= usize::from(index < lane.sent);
        let Some(entry) = lane.queue.remove(index) else { return Ok(None) };
        self.len -= 1;
        if entry.attempts > 1 {
            self.settled.insert(entry.key, Settled { seq: ack.seq, attempts: entry.attempts - 1 });
        }
        Ok(Some(entry.into_acked(ack.seq)))
    }

    /// Handles our own message when it arrives as an event after a resume. This replaces the ack that was lost.
    pub fn on_own_event(&mut self, session: SessionId, cid: &str, seq: u64) -> Option<Acked> {
        let lane = self.lanes.get_mut(&session)?;
        let index = lane.queue.iter().position(|entry| entry.cid == cid)?;
        lane.refusals = 0;
        lane.sent -= usize::from(index < lane.sent);
        let entry = lane.queue.remove(index)?;
        self.len -= 1;
        if entry.attempts > 0 {
            self.settled.insert(entry.key, Settled { seq, attempts: entry.attempts });
        }
        Some(entry.into_acked(seq))
    }

    /// Handles a refusal. A final one is passed to the caller. After any other, this message and the later ones are
    /// sent again in order. Returns false when the frame was not a message.
    pub fn on_refusal(&mut self, frame: u64, error: &ErrorInfo<'static>, now: Instant) -> bool {
        let Some(attempt) = self.attempts.remove(&frame) else { return false };
        let lane = self.lanes.entry(attempt.session).or_default();
        let Some(index) = lane.queue.iter().position(|entry| entry.key == attempt.key) else {
            self.drop_settled(attempt.key);
            return true;
        };
        lane.queue[index].attempts -= 1;
        if lane.queue[index].frame != Some(frame) {
            // The refusal is for an older or a duplicate attempt. The current attempt is still unanswered.
            return true;
        }
        if !error.code.retryable() {
            lane.sent -= usize::from(index < lane.sent);
            if let Some(entry) = lane.queue.remove(index) {
                self.len -= 1;
                let _ = entry.reply.send(Err(ClientError::Refused(error.clone())));
            }
            return true;
        }
        lane.rewind(index, error, now);
        true
    }

    /// Forgets the attempts of a broken connection, so that all messages are sent again.
    pub fn on_disconnect(&mut self) {
        self.attempts.clear();
        self.settled.clear();
        for lane in self.lanes.values_mut() {
            lane.sent = 0;
            lane.refusals = 0;
            lane.not_before = None;
            for entry in &mut lane.queue {
                entry.frame = None;
                entry.attempts = 0;
            }
        }
    }

    fn check_settled(&mut self, key: u64, session: SessionId, second: u64) -> Option<Violation> {
        let first = self.settled.get(&key)?.seq;
        self.drop_settled(key);
        (first != second).then_some(Violation::TwoSeqs { session, first, second })
    }

    fn drop_settled(&mut self, key: u64) {
        if let Some(settled) = self.settled.get_mut(&key) {
            settled.attempts -= 1;
            if settled.attempts == 0 {
                self.settled.remove(&key);
            }
        }
    }
}

impl Lane {
    /// Marks the messages from `index` on as not sent, so that they are resent in order after a refusal.
    fn rewind(&mut self, index: usize, error: &ErrorInfo<'_>, now: Instant) {
        let is_gap = error.code == ErrorCode::CidGap;
        // After a `cid_gap`, start with the first message.
        // If a final refusal left a number unused, the node expects a lower one, so renumber the queue.
        let from = if is_gap { 0 } else { index };
        self.sent = self.sent.min(from);
        for entry in self.queue.iter_mut().skip(from) {
            entry.frame = None;
        }
        if let (true, Some(expected), Some(front)) = (is_gap, error.expected_n, self.queue.front())
            && expected < front.n
        {
            for (entry, n) in self.queue.iter_mut().zip(expected..) {
                entry.n = n;
                self.n_last = n;
            }
        }
        let pause = PAUSE_MIN.saturating_mul(1 << self.refusals.min(8)).min(PAUSE_MAX);
        self.refusals += 1;
        self.not_before = Some(now + error.retry_after_ms.map_or(pause, super::clamp_retry_after));
    }
}

#[cfg(test)]
#[path = "outbox_tests.rs"]
mod tests;

pub(super) fn borrowed<'a>(content: &'a Content<'static>) -> Content<'a> {
    match content {
        Content::Text { text, reply_to, attachments } => {
            Content::Text { text: Cow::Borrowed(text), reply_to: *reply_to, attachments: attachments.clone() }
        }
        Content::Act(_) | Content::Encrypted { .. } => content.clone(),
    }
}

/// Returns the error that any node would report for the message, regardless of the session's state.
pub(super) fn validation_error(
    session: SessionId,
    cid: &str,
    content: &Content<'static>,
) -> Option<ErrorInfo<'static>> {
    if let Content::Text { text, .. } = content
        && (1..=TEXT_BYTES_MAX).contains(&text.len())
    {
        return None;
    }
    let send = Send { session, cid: Cow::Borrowed(cid), content: borrowed(content), n: None };
    let frame = ClientFrame { id: 0, verb: Verb::Send(send) }.to_json();
    proto::client::parse(frame.as_bytes()).err().map(|fault| ErrorInfo::new(fault.code, fault.message))
}
