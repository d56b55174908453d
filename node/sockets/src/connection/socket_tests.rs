//! Tests of a socket without its actor.

use super::delivery::{Subscription, WAITING_BYTES_MAX};
use super::event_body;
use super::socket::{Socket, Who};
use crate::push::Hub;
use node_base::util::geo::Place;
use proto::client::{CloseCode, ErrorCode, ErrorInfo, Reply, ServerFrame};
use proto::ids::{AgentId, SessionId, SiteId, VisitorId};
use proto::log::command::{Command, Event, EventBody, Party};
use tokio::runtime::Handle;

#[tokio::test]
async fn client_that_reads_no_responses_gets_one_too_slow_error() {
    let socket = Socket::new(Hub::new(Handle::current()), None, None, Place::default());
    let message = "x".repeat(WAITING_BYTES_MAX / 4);
    let answer = || {
        let error = ErrorInfo::new(ErrorCode::NotFound, message.clone());
        socket.write(&ServerFrame { id: Some(7), body: Reply::Error(error) });
    };
    for _ in 0..3 {
        answer();
    }
    assert_eq!(socket.with(|state| state.close), None);
    for _ in 0..5 {
        answer();
    }
    let (frames, close) = socket.with(|state| {
        let frames: Vec<String> = std::iter::from_fn(|| state.frames.pop()).collect();
        (frames, state.close)
    });
    assert_eq!(close, Some(CloseCode::TryAgain));
    let is_too_slow: Vec<bool> = frames.iter().map(|frame| frame.contains("too_slow")).collect();
    assert_eq!(is_too_slow, [false, false, false, false, true], "later frames are not queued");
}

#[tokio::test]
async fn reattached_agent_does_not_get_a_stale_cursor() {
    let session = SessionId(1);
    let socket = Socket::new(Hub::new(Handle::current()), None, None, Place::default());
    socket.with(|state| {
        state.who = Some(Who::Agent { agent: AgentId(4), site: SiteId(0) });
        state.sessions.push(Subscription::new(session, false));
        let sub = state.subscription(session).expect("it was just pushed");
        sub.visitor = Some(VisitorId(2));
        sub.start_after(16);
    });
    socket.update_cursor(session, Party::Visitor, 16, 16);
    socket.with(|state| state.subscription(session).expect("it is still here").start_delivery());
    socket.update_cursor(session, Party::Visitor, 15, 13);
    socket.send_other_cursor(session);
    let frames: Vec<String> = socket.with(|state| std::iter::from_fn(|| state.frames.pop()).collect());
    assert_eq!(frames.len(), 1, "{frames:?}");
    assert!(frames[0].contains(r#""received":16,"read":16"#), "{frames:?}");
}

#[tokio::test]
async fn hub_tracks_an_assignment_and_delivers_a_reply_once() {
    let (session, agent, hub) = (SessionId(1), AgentId(4), Hub::new(Handle::current()));
    let socket = Socket::new(hub.clone(), None, None, Place::default());
    let mut sub = Subscription::new(session, true);
    (sub.visitor, sub.cursor) = (Some(VisitorId(2)), Some(1));
    socket.with(|state| {
        state.who = Some(Who::Agent { agent, site: SiteId(0) });
        state.sessions.push(sub);
    });
    hub.add_session(&socket, session);
    assert!(!hub.knows_assignment(session, agent), "following a session is not enough");

    hub.deliver(session, &Event { seq: 2, ts_ms: 5, body: EventBody::Assigned { agent, conversation: 1 } });
    assert!(hub.knows_assignment(session, agent));
    assert!(!hub.knows_assignment(session, AgentId(5)) && !hub.knows_assignment(SessionId(2), agent));

    let (from, device, cid, text) = (Party::Agent(agent), "rest".into(), "c".into(), "hello".into());
    let send = Command::Send { session, from, device, n: 0, cid, text, reply_to: None, attachments: Vec::new() };
    let reply = Event { seq: 3, ts_ms: 6, body: event_body(&send).expect("it has no files") };
    hub.deliver(session, &reply);
    hub.deliver(session, &reply);
    let frames: Vec<String> = socket.with(|state| std::iter::from_fn(|| state.frames.pop()).collect());
    assert_eq!(frames.len(), 2, "{frames:?}");
    assert!(frames[1].contains(r#""text":"hello""#), "{frames:?}");
}
