//! Converts clients' results and received items into history records.
//! Invariant: everything that a client receives is recorded in order of arrival.

use everdesk_client::{ClientError, Item};
use proto::client::{Act, Event, EventKind, HistoryPage, Party};
use proto::ids::SessionId;
use proto::model::bot::BotRecord;

use crate::history::{self, Body, ClientId, NodeId, OpId, Recorder, Reply, Seq, Socket};

/// Records everything that one client receives.
pub(crate) struct ClientRecorder {
    recorder: Recorder,
    client: ClientId,
    /// The last connection.
    last: (Socket, NodeId),
    is_connected: bool,
}

impl ClientRecorder {
    pub fn new(recorder: Recorder, client: ClientId) -> ClientRecorder {
        ClientRecorder { recorder, client, last: (Socket(0), NodeId(0)), is_connected: false }
    }

    /// Records an item. `node_number` maps a node's name to its number.
    pub fn record(&mut self, item: &Item, node_number: impl FnOnce(&str) -> NodeId) {
        let client = self.client;
        let (socket, node) = self.last;
        self.recorder.record(match item {
            Item::Event(event) => Body::Event { client, socket, event: event_of(event) },
            Item::Cursor(state) => Body::Cursor {
                client,
                session: name(state.session),
                by: party_of(state.from),
                received: state.received,
                read: state.read,
            },
            Item::Connected { node, .. } => {
                let (socket, node) = (Socket(socket.0 + 1), node_number(node));
                (self.last, self.is_connected) = ((socket, node), true);
                Body::Connected { client, socket, node }
            }
            Item::Disconnected { .. } if std::mem::take(&mut self.is_connected) => {
                Body::Disconnected { client, socket, node }
            }
            // Recorded here, because the client hides duplicates, and no other check would find them.
            Item::ProtocolViolation(violation) => Body::Broken { client, what: violation.to_string() },
            Item::Stopped(error) => Body::Broken { client, what: format!("stopped: {}", error.code) },
            // The client also reports each failed attempt to connect, which is not recorded.
            _ => return,
        });
    }

    /// Returns the open connection, if any.
    pub fn connection(&self) -> Option<(Socket, NodeId)> {
        self.is_connected.then_some(self.last)
    }
}

/// Records how an operation ended.
pub(crate) fn record_result(recorder: &Recorder, op: OpId, result: Result<Option<Reply>, ClientError>) {
    recorder.record(match result {
        Ok(result) => Body::Ok { op, result },
        Err(ClientError::Refused(error)) => Body::Fail { op, code: error.code.as_str().to_owned() },
        Err(ClientError::Stopped) => Body::Unknown { op, why: "the client is gone".to_owned() },
    });
}

pub(crate) fn name(session: SessionId) -> history::SessionId {
    history::SessionId::from(session.to_string().as_str())
}

pub(crate) fn event_of(event: &Event<'_>) -> history::Event {
    let record = event.bot.as_ref().and_then(|bot| bot.record.as_ref());
    let kind = match &event.kind {
        EventKind::Message { text, .. } if event.bot.is_some() => {
            history::EventKind::BotMessage { text: text.as_ref().into() }
        }
        EventKind::Act { act: Act::Ask { text, .. }, .. } if event.bot.is_some() => {
            history::EventKind::BotMessage { text: text.as_str().into() }
        }
        EventKind::Message { from, text, .. } => {
            history::EventKind::Message { from: party_of(*from), text: text.as_ref().into() }
        }
        EventKind::Assigned { agent, .. } => {
            history::EventKind::Assigned { agent: history::AgentId::from(agent.to_string().as_str()) }
        }
        EventKind::Closed { by, .. } => history::EventKind::Closed { by: party_of(*by) },
        EventKind::Queued { by } => history::EventKind::Queued { by: party_of(*by) },
        EventKind::Act { from, act, .. } => match (record, act_of(act)) {
            (Some(&BotRecord { question_seq, step, handoff, .. }), _) => {
                history::EventKind::BotRecord { question: Seq(question_seq), step, handoff }
            }
            (None, Some(act)) => history::EventKind::Act { from: party_of(*from), act },
            (None, None) => history::EventKind::Other,
        },
        EventKind::Delivery(_) | EventKind::Hidden => history::EventKind::Hidden,
        EventKind::Gone => history::EventKind::Gone,
        EventKind::Erased { upto } => history::EventKind::Erased { upto: Seq(*upto) },
        _ => history::EventKind::Other,
    };
    history::Event { session: name(event.session), seq: Seq(event.seq), ts: event.ts, kind }
}

/// Returns `None` for acts that the recorded workload never performs.
pub(crate) fn act_of(act: &Act) -> Option<history::Act> {
    Some(match act {
        Act::Edit { seq, text } => history::Act::Edit { of: Seq(*seq), text: text.as_str().into() },
        Act::Recall { seq } => history::Act::Recall { of: Seq(*seq) },
        Act::React { seq, emoji, on: true } => history::Act::React { of: Seq(*seq), emoji: emoji.as_str().into() },
        Act::Note { text, .. } => history::Act::Note { text: text.as_str().into() },
        Act::Label { label, on } => history::Act::Label { label: label.as_str().into(), on: *on },
        _ => return None,
    })
}

pub(crate) fn party_of(party: Party) -> history::Party {
    match party {
        Party::Visitor(_) => history::Party::Visitor,
        Party::Agent(agent) => history::Party::Agent(history::AgentId::from(agent.to_string().as_str())),
        Party::System => history::Party::System,
    }
}

pub(crate) fn page_of(page: &HistoryPage<'_>) -> Reply {
    Reply::History { events: page.events.iter().map(event_of).collect(), head: page.head }
}
