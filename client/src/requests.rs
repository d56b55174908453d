//! Tracks unanswered requests other than sends.
//! Invariant: the caller receives one response per request.
//! Requests are retried after a retryable error or a disconnect. Typing notices are dropped on a disconnect.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use proto::client::{ClientFrame, CursorState, ErrorInfo, Event, HistoryPage, Queue, Reply, Verb};
use tokio::sync::oneshot;

use super::handle::ClientError;

const RETRY_DELAY: Duration = Duration::from_millis(50);

pub(super) enum Response {
    Ok,
    Cursor(CursorState),
    History(HistoryPage<'static>),
    Queue(Queue),
}

pub(super) type RequestReply = oneshot::Sender<Result<Response, ClientError>>;

#[derive(Default)]
pub(super) struct PendingRequests {
    waiting: BTreeMap<u64, Request>,
}

struct Request {
    verb: Verb<'static>,
    reply: RequestReply,
    /// When to send the request, or `None` while it is in flight.
    due: Option<Instant>,
}

impl PendingRequests {
    pub fn push(&mut self, id: u64, verb: Verb<'static>, reply: RequestReply, now: Instant) {
        self.waiting.insert(id, Request { verb, reply, due: Some(now) });
    }

    pub fn len(&self) -> usize {
        self.waiting.len()
    }

    pub fn awaits_answers(&self) -> bool {
        self.waiting.values().any(|request| request.due.is_none())
    }

    pub fn send_ready(&mut self, now: Instant, mut write: impl FnMut(&ClientFrame<'_>)) {
        for (&id, request) in &mut self.waiting {
            if request.due.is_some_and(|due| due <= now) {
                request.due = None;
                write(&ClientFrame { id, verb: request.verb.clone() });
            }
        }
    }

    pub fn next_due(&self) -> Option<Instant> {
        self.waiting.values().filter_map(|request| request.due).min()
    }

    /// Passes a response to its caller. Everything except a cursor, a history page and a queue becomes `Response::Ok`.
    pub fn on_reply(&mut self, id: u64, reply: Reply<'_>) {
        let Some(request) = self.waiting.remove(&id) else { return };
        let answer = match reply {
            Reply::Cursor(state) => Response::Cursor(state),
            Reply::History(page) => Response::History(HistoryPage {
                session: page.session,
                events: page.events.into_iter().map(Event::into_owned).collect(),
                head: page.head,
            }),
            Reply::Queue(queue) => Response::Queue(queue),
            _ => Response::Ok,
        };
        // The caller may have stopped waiting, in which case the response is discarded.
        let _ = request.reply.send(Ok(answer));
    }

    pub fn on_refusal(&mut self, id: u64, error: ErrorInfo<'static>, now: Instant) {
        let Some(mut request) = self.waiting.remove(&id) else { return };
        if error.code.retryable() {
            request.due = Some(now + error.retry_after_ms.map_or(RETRY_DELAY, super::clamp_retry_after));
            self.waiting.insert(id, request);
            return;
        }
        let _ = request.reply.send(Err(ClientError::Refused(error)));
    }

    pub fn on_disconnect(&mut self, now: Instant) {
        let dropped = self.waiting.extract_if(.., |_, request| matches!(request.verb, Verb::Typing(_)));
        dropped.for_each(|(_, request)| drop(request.reply.send(Ok(Response::Ok))));
        self.waiting.values_mut().for_each(|request| request.due = Some(now));
    }
}
