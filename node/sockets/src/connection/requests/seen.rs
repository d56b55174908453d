//! Handles a visitor's request to close or hand off a conversation when the request omits the last event that the
//! visitor saw.
//! Invariant: the request applies to a conversation that an earlier message on the same socket has opened, but never to
//! a later one.

use super::ask;
use crate::connection::socket::{Socket, State, Who};
use proto::client::Reply;
use proto::ids::SessionId;
use proto::log::command::Command;
use proto::peer::{ShardCall, ShardReply};
use std::sync::Arc;
use tokio::sync::oneshot;

/// `command` builds the command from its `seen`.
pub(super) fn propose(
    socket: &Arc<Socket>,
    who: Who,
    id: u64,
    session: SessionId,
    command: impl Fn(u64) -> Command + Send + 'static,
) {
    let (seen, pending) = socket.with(|state| (state.known(session), pending_seq(state, session)));
    ask(socket, who, id, session, move |router, shard| {
        call_as_seen(seen, pending, move |seen| router.call(shard, ShardCall::Propose(command(seen))))
    });
}

/// Calls at once, to keep the request's place among the socket's messages. `seen` assumes that an unacknowledged
/// message gets the next seq. If another event took that seq, the call is repeated with the real one.
fn call_as_seen<C, F>(
    seen: u64,
    pending: oneshot::Receiver<u64>,
    call: C,
) -> impl Future<Output = Result<Reply<'static>, ShardReply>>
where
    C: Fn(u64) -> F,
    F: Future<Output = ShardReply>,
{
    let first = call(seen);
    async move {
        let mut reply = first.await;
        if matches!(reply, ShardReply::Done)
            && let Ok(seq) = pending.await
            && seq > seen
        {
            let second = call(seq);
            reply = second.await;
        }
        if matches!(reply, ShardReply::Done) { Ok(Reply::Ok) } else { Err(reply) }
    }
}

/// Receives the seq of the last message whose ack is not written yet. It fails if there is none, or it is rejected.
fn pending_seq(state: &mut State, session: SessionId) -> oneshot::Receiver<u64> {
    let (waiter, pending) = oneshot::channel();
    let held = state.subscription(session).and_then(|sub| sub.last_held_ack());
    if let Some((_, sent)) = state.sends.iter().filter(|(_, sent)| sent.session == session && sent.is_message).last() {
        sent.waiters.lock().push(waiter);
    } else if let Some(seq) = held {
        // The receiver is still here, so this cannot fail.
        let _ = waiter.send(seq);
    }
    pending
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connection::sent::Sent;
    use crate::push::Hub;
    use cluster::router::ReplySink;
    use node_base::util::geo::Place;
    use parking_lot::Mutex;
    use proto::log::command::Party;
    use std::time::Instant;

    /// Returns the `seen` of each call for a request that assumes the seq 4 for a message with this outcome.
    async fn calls_after(outcome: ShardReply) -> Vec<u64> {
        let session = SessionId(1);
        let socket = Socket::new(Hub::new(tokio::runtime::Handle::current()), None, None, Place::default());
        let (from, device, cid, text) = (Party::Visitor, "d".into(), "c".into(), "hello".into());
        let send = Command::Send { session, from, device, n: 1, cid, text, reply_to: None, attachments: Vec::new() };
        let (call, started, waiters) = (Arc::new(ShardCall::Propose(send)), Instant::now(), Mutex::default());
        let sent = Sent { id: 1, session, call, is_message: true, is_too_large: false, started, waiters };
        let key = socket.start_send(sent).unwrap();

        let calls = Mutex::new(Vec::new());
        let answer = call_as_seen(4, socket.with(|state| pending_seq(state, session)), |seen| {
            calls.lock().push(seen);
            std::future::ready(ShardReply::Done)
        });
        assert_eq!(*calls.lock(), [4], "the first call does not wait for the ack");
        socket.reply(key, outcome);
        assert!(answer.await.is_ok());
        calls.lock().clone()
    }

    #[tokio::test]
    async fn request_is_repeated_only_if_the_earlier_message_got_a_later_seq() {
        let ack = |seq| ShardReply::Sent { seq, ts_ms: 1, dup: false };
        assert_eq!(calls_after(ack(5)).await, [4, 5]);
        assert_eq!(calls_after(ack(4)).await, [4]);
        assert_eq!(calls_after(ShardReply::Unknown).await, [4]);
    }
}
