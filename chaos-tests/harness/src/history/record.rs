//! The records of `history.jsonl`, one per line.
//! Invariant: unknown fields are rejected, so that a checker never silently ignores data.

use std::fmt;
use std::sync::Arc;

use proto::model::bot::{HandoffReason, Step};
use serde::{Deserialize, Serialize};

macro_rules! number {
    ($($(#[$doc:meta])* $name:ident),* $(,)?) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    )*};
}

macro_rules! name {
    ($($(#[$doc:meta])* $name:ident),* $(,)?) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub Arc<str>);

        impl From<&str> for $name {
            fn from(name: &str) -> $name {
                $name(name.into())
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    )*};
}

number! {
    /// An operation of a client. The number is unique in the run.
    OpId,
    /// A client instance. One person may have several.
    ClientId,
    /// A client's connection. Each client numbers its own connections.
    Socket,
    NodeId,
    ShardId,
    /// A leadership term of a shard.
    Epoch,
    FaultId,
    /// The position of an event in its session, starting at 1.
    Seq,
    /// The log index up to which a replica has applied.
    Applied,
}

name! {
    SessionId,
    AgentId,
    /// A client's store of unsent messages.
    DeviceId,
}

/// One line of the history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// Microseconds since the run began, on one monotonic clock.
    pub t: u64,
    #[serde(flatten)]
    pub body: Body,
}

/// What happened. Each variant is a kind of line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "k", rename_all = "snake_case", deny_unknown_fields)]
pub enum Body {
    /// The first line.
    Run {
        seed: u64,
        nodes: Vec<NodeId>,
        shards: u32,
        sessions: u64,
        kind: RunKind,
    },
    Client {
        client: ClientId,
        who: Actor,
    },
    Invoke {
        op: OpId,
        client: ClientId,
        what: Request,
    },
    Ok {
        op: OpId,
        result: Option<Reply>,
    },
    Fail {
        op: OpId,
        code: String,
    },
    Unknown {
        op: OpId,
        why: String,
    },
    Event {
        client: ClientId,
        socket: Socket,
        event: Event,
    },
    Cursor {
        client: ClientId,
        session: SessionId,
        by: Party,
        received: u64,
        read: u64,
    },
    Connected {
        client: ClientId,
        socket: Socket,
        node: NodeId,
    },
    Disconnected {
        client: ClientId,
        socket: Socket,
        node: NodeId,
    },
    Final {
        node: NodeId,
        session: SessionId,
        events: Vec<Event>,
    },
    /// The bot's records in a session at the end, as agents see them, and whether the bot still has the conversation.
    Bot {
        session: SessionId,
        is_with_bot: bool,
        records: Vec<Event>,
    },
    Hash {
        node: NodeId,
        shard: ShardId,
        applied: Applied,
        hash: String,
    },
    Leader {
        shard: ShardId,
        node: Option<NodeId>,
        epoch: Epoch,
    },
    Serving {
        node: NodeId,
        shard: ShardId,
        epoch: Epoch,
    },
    Fault {
        fault: FaultId,
        kind: String,
        nodes: Vec<NodeId>,
        note: String,
    },
    Healed {
        fault: FaultId,
    },
    /// A client detected a protocol violation by a node: a duplicate event, a gap, or two seqs for one send.
    Broken {
        client: ClientId,
        what: String,
    },
    /// All shards are serving again, `since` microseconds after the last fault was healed.
    Ready {
        since: u64,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RunKind {
    /// A run with real processes.
    Chaos,
    /// A run in one process with simulated time.
    Sim,
}

/// The person who uses a client.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Actor {
    Visitor(SessionId),
    Agent(AgentId),
    /// An operator moves conversations between agents and erases visitors.
    Operator,
}

/// The author of an event.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "Arc<str>", into = "Arc<str>")]
pub enum Party {
    Visitor,
    Agent(AgentId),
    System,
}

impl From<Arc<str>> for Party {
    fn from(name: Arc<str>) -> Party {
        match &*name {
            "visitor" => Party::Visitor,
            "system" => Party::System,
            _ => Party::Agent(AgentId(name)),
        }
    }
}

impl From<Party> for Arc<str> {
    fn from(party: Party) -> Arc<str> {
        match party {
            Party::Visitor => "visitor".into(),
            Party::System => "system".into(),
            Party::Agent(agent) => agent.0,
        }
    }
}

impl fmt::Display for Party {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Party::Visitor => f.write_str("the visitor"),
            Party::System => f.write_str("the system"),
            Party::Agent(agent) => write!(f, "agent {agent}"),
        }
    }
}

impl Actor {
    /// The party of this client's messages. An operator writes as the system.
    pub fn party(&self) -> Party {
        match self {
            Actor::Visitor(_) => Party::Visitor,
            Actor::Agent(agent) => Party::Agent(agent.clone()),
            Actor::Operator => Party::System,
        }
    }
}

/// A client's request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Request {
    /// The text is unique in the run, and stays the same when the send is retried.
    Send {
        session: SessionId,
        device: DeviceId,
        n: u64,
        text: Arc<str>,
    },
    /// `seen` is the last event that the client had received. A conversation that began after it must stay open.
    Close {
        session: SessionId,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        seen: Option<u64>,
    },
    Cursor {
        session: SessionId,
        received: Option<u64>,
        read: Option<u64>,
    },
    History {
        session: SessionId,
        after: u64,
        limit: u64,
    },
    Move {
        session: SessionId,
        agent: AgentId,
    },
    /// An act shares the device's counter `n` with sends.
    Act {
        session: SessionId,
        device: DeviceId,
        n: u64,
        act: Act,
    },
    /// Erases the session's content and all data about its visitor.
    Erase {
        session: SessionId,
    },
}

/// An action other than sending a message. Texts are unique in the run.
/// A party reacts to a message at most once, and recalls it at most once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Act {
    /// If the message is recalled, later reads return an empty text.
    Edit {
        of: Seq,
        text: Arc<str>,
    },
    Recall {
        of: Seq,
    },
    React {
        of: Seq,
        emoji: Arc<str>,
    },
    Note {
        text: Arc<str>,
    },
    Label {
        label: Arc<str>,
        on: bool,
    },
}

impl Act {
    /// Whether the content is hidden from visitors, who only see that an event exists.
    pub fn is_internal(&self) -> bool {
        matches!(self, Act::Note { .. } | Act::Label { .. })
    }
}

impl Request {
    pub fn session(&self) -> &SessionId {
        match self {
            Request::Send { session, .. }
            | Request::Close { session, .. }
            | Request::Cursor { session, .. }
            | Request::History { session, .. }
            | Request::Move { session, .. }
            | Request::Act { session, .. }
            | Request::Erase { session } => session,
        }
    }
}

/// The result of an acknowledged operation. `close` and `move` have none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, deny_unknown_fields)]
pub enum Reply {
    Sent { seq: Seq, ts: u64, dup: bool },
    Cursor { received: u64, read: u64 },
    History { events: Vec<Event>, head: u64 },
}

/// A numbered entry of a session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Event {
    pub session: SessionId,
    pub seq: Seq,
    /// The timestamp in milliseconds, from the clock of the shard's leader.
    pub ts: u64,
    pub kind: EventKind,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum EventKind {
    Message {
        from: Party,
        text: Arc<str>,
    },
    Assigned {
        agent: AgentId,
    },
    Closed {
        by: Party,
    },
    /// The conversation was returned to the queue.
    Queued {
        by: Party,
    },
    Act {
        from: Party,
        act: Act,
    },
    BotMessage {
        text: Arc<str>,
    },
    /// This event follows each bot answer and each handoff. Only agents see it.
    BotRecord {
        question: Seq,
        step: Option<Step>,
        handoff: Option<HandoffReason>,
    },
    /// An event that only agents may see in full.
    Hidden,
    /// An event that was erased.
    Gone,
    Erased {
        upto: Seq,
    },
    /// Any kind of event that the recorded workload does not cause.
    Other,
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINES: &[&str] = &[
        r#"{"t":0,"k":"run","seed":7,"nodes":[1,2,3],"shards":4,"sessions":20,"kind":"sim"}"#,
        r#"{"t":1,"k":"client","client":1,"who":{"visitor":"s1"}}"#,
        r#"{"t":1,"k":"client","client":2,"who":{"agent":"a1"}}"#,
        r#"{"t":1,"k":"client","client":3,"who":"operator"}"#,
        r#"{"t":2,"k":"invoke","op":1,"client":1,"what":{"send":{"session":"s1","device":"d","n":1,"text":"x"}}}"#,
        r#"{"t":2,"k":"invoke","op":2,"client":1,"what":{"close":{"session":"s1"}}}"#,
        r#"{"t":2,"k":"invoke","op":2,"client":1,"what":{"close":{"session":"s1","seen":4}}}"#,
        r#"{"t":2,"k":"invoke","op":3,"client":1,"what":{"cursor":{"session":"s1","received":3,"read":null}}}"#,
        r#"{"t":2,"k":"invoke","op":4,"client":1,"what":{"history":{"session":"s1","after":0,"limit":200}}}"#,
        r#"{"t":2,"k":"invoke","op":5,"client":3,"what":{"move":{"session":"s1","agent":"a2"}}}"#,
        r#"{"t":2,"k":"invoke","op":6,"client":1,"what":{"act":{"session":"s1","device":"d","n":2,"act":{"edit":{"of":1,"text":"y"}}}}}"#,
        r#"{"t":2,"k":"invoke","op":7,"client":2,"what":{"act":{"session":"s1","device":"d","n":2,"act":{"label":{"label":"l","on":true}}}}}"#,
        r#"{"t":2,"k":"invoke","op":8,"client":3,"what":{"erase":{"session":"s1"}}}"#,
        r#"{"t":3,"k":"ok","op":1,"result":{"seq":1,"ts":9,"dup":false}}"#,
        r#"{"t":3,"k":"ok","op":2,"result":null}"#,
        r#"{"t":3,"k":"ok","op":3,"result":{"received":3,"read":0}}"#,
        r#"{"t":3,"k":"ok","op":4,"result":{"events":[],"head":0}}"#,
        r#"{"t":3,"k":"fail","op":5,"code":"closed"}"#,
        r#"{"t":3,"k":"unknown","op":6,"why":"time out"}"#,
        r#"{"t":4,"k":"event","client":1,"socket":1,"event":{"session":"s1","seq":1,"ts":9,"kind":{"message":{"from":"visitor","text":"x"}}}}"#,
        r#"{"t":4,"k":"event","client":1,"socket":1,"event":{"session":"s1","seq":2,"ts":9,"kind":{"assigned":{"agent":"a1"}}}}"#,
        r#"{"t":4,"k":"event","client":1,"socket":1,"event":{"session":"s1","seq":3,"ts":9,"kind":{"closed":{"by":"system"}}}}"#,
        r#"{"t":4,"k":"event","client":1,"socket":1,"event":{"session":"s1","seq":4,"ts":9,"kind":{"act":{"from":"visitor","act":{"recall":{"of":1}}}}}}"#,
        r#"{"t":4,"k":"event","client":1,"socket":1,"event":{"session":"s1","seq":5,"ts":9,"kind":"hidden"}}"#,
        r#"{"t":4,"k":"event","client":1,"socket":1,"event":{"session":"s1","seq":6,"ts":9,"kind":{"erased":{"upto":5}}}}"#,
        r#"{"t":5,"k":"cursor","client":1,"session":"s1","by":"a1","received":2,"read":1}"#,
        r#"{"t":5,"k":"connected","client":1,"socket":1,"node":2}"#,
        r#"{"t":5,"k":"disconnected","client":1,"socket":1,"node":2}"#,
        r#"{"t":6,"k":"final","node":1,"session":"s1","events":[]}"#,
        r#"{"t":6,"k":"bot","session":"s1","is_with_bot":false,"records":[{"session":"s1","seq":3,"ts":9,"kind":{"bot_record":{"question":1,"step":null,"handoff":"timeout"}}}]}"#,
        r#"{"t":6,"k":"hash","node":1,"shard":1,"applied":77,"hash":"00ff"}"#,
        r#"{"t":6,"k":"leader","shard":1,"node":null,"epoch":3}"#,
        r#"{"t":6,"k":"serving","node":1,"shard":1,"epoch":4}"#,
        r#"{"t":7,"k":"fault","fault":1,"kind":"kill","nodes":[1],"note":""}"#,
        r#"{"t":8,"k":"healed","fault":1}"#,
        r#"{"t":8,"k":"broken","client":1,"what":"a gap"}"#,
        r#"{"t":9,"k":"ready","since":1000}"#,
    ];

    #[test]
    fn every_kind_of_record_round_trips() {
        for line in LINES {
            let record: Record = serde_json::from_str(line).unwrap_or_else(|error| panic!("{line}: {error}"));
            assert_eq!(&serde_json::to_string(&record).expect("a record is serializable"), line);
        }
    }

    #[test]
    fn unknown_fields_are_rejected_at_every_level() {
        for line in LINES {
            let outer = line.replacen('{', r#"{"surprise":1,"#, 1);
            assert!(serde_json::from_str::<Record>(&outer).is_err(), "{outer}");
        }
        for inner in [r#""result":{"#, r#""event":{"#, r#""send":{"#, r#""message":{"#, r#""close":{"#, r#""edit":{"#] {
            let line = LINES.iter().find(|line| line.contains(inner)).expect("LINES has an example of each");
            let line = line.replacen(inner, &format!(r#"{inner}"surprise":1,"#), 1);
            assert!(serde_json::from_str::<Record>(&line).is_err(), "{line}");
        }
    }

    #[test]
    fn missing_fields_are_rejected() {
        assert!(serde_json::from_str::<Record>(r#"{"t":9,"k":"ready"}"#).is_err());
        assert!(serde_json::from_str::<Record>(r#"{"k":"ready","since":1}"#).is_err());
    }
}
