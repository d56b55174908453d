//! Defines the test setup for each text field of a client frame: a sample frame, its sender, and where the text is read
//! back.
//! Invariant: a text field of docs/asyncapi.yaml that is in none of these lists fails the test.

use super::fields::texts_of;
use serde_json::{Value, json};

/// A text field of a frame.
#[derive(Debug, Clone)]
pub struct Field {
    /// The request type, such as `send` or `close`.
    pub verb: String,
    /// The path of the field within the request body, such as `note.text`.
    pub at: String,
    /// Whether the document restricts the texts with an enum, a pattern or a constant.
    pub is_restricted: bool,
}

impl Field {
    pub fn name(&self) -> String {
        let dot = if self.at.starts_with(['[', '{']) { "" } else { "." };
        format!("{}{dot}{}", self.verb, self.at)
    }
}

/// Returns every text field of every frame.
pub fn text_fields(document: &Value) -> Vec<Field> {
    let schemas = document["components"]["schemas"].as_object().into_iter().flatten();
    let verbs = schemas.filter_map(|(name, schema)| Some((name.strip_prefix("ask_")?, schema)));
    let fields = verbs.flat_map(|(verb, schema)| {
        let field = |(at, is_restricted)| Field { verb: verb.to_owned(), at, is_restricted };
        texts_of(document, schema).into_iter().map(field)
    });
    fields.collect()
}

/// Where an accepted text is read back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadBack {
    /// In the events of the session.
    Events,
    /// In the history, as the sender of the text sees it.
    OwnHistory,
    /// In the session as agents see it.
    Session,
    /// In the list of visitors who are online.
    Online,
    /// In a push to the agent.
    Push,
    /// The text is not shown anywhere.
    Nowhere,
}

/// Fields whose texts are stored unchanged or refused, and where they are read back.
const OPEN: [(&str, ReadBack); 13] = [
    ("about.facts{name}", ReadBack::Session),
    ("about.facts{value}", ReadBack::Session),
    ("close.reason", ReadBack::Events),
    ("hello.device", ReadBack::Nowhere),
    ("send.cid", ReadBack::OwnHistory),
    ("send.edit.text", ReadBack::Events),
    ("send.label.label", ReadBack::Events),
    ("send.note.text", ReadBack::Events),
    ("send.rate.comment", ReadBack::Events),
    ("send.react.emoji", ReadBack::Events),
    ("send.text", ReadBack::Events),
    ("typing.draft", ReadBack::Push),
    ("visit.trail[].title", ReadBack::Online),
];

/// Fields with a restricted format that the document does not state: a token, the name of a trigger, and URLs.
const CLOSED: [&str; 4] = ["hello.token", "trigger.trigger", "visit.referrer", "visit.trail[].url"];

/// Returns where the field's texts are read back. Returns `Some(None)` if its format is restricted, so that every
/// hostile text is refused, and `None` if the field is not listed.
pub fn read_back(field: &Field) -> Option<Option<ReadBack>> {
    let name = field.name();
    let open = OPEN.iter().find(|(open, _)| *open == name).map(|(_, source)| Some(*source));
    open.or_else(|| (field.is_restricted || CLOSED.contains(&name.as_str())).then_some(None))
}

/// Returns whether an agent sends the field.
pub fn is_sent_by_agent(field: &Field) -> bool {
    matches!(field.verb.as_str(), "accept" | "decline" | "take" | "seat" | "transfer" | "close" | "dismiss" | "watch")
        || field.verb == "inbox"
        || field.at.starts_with("note")
        || field.at.starts_with("label")
}

/// Returns valid sample bodies for a request type. Together they contain every text field of that type.
pub fn bodies(verb: &str, session: &str, token: &str) -> Vec<Value> {
    let mut samples = match verb {
        "hello" => return vec![json!({ "token": token, "device": "d", "resume": [{ "session": session, "seq": 0 }] })],
        "ping" => return vec![json!({ "heads": [{ "session": session, "seq": 0 }] })],
        "seat" => return vec![json!({ "state": "online" })],
        "inbox" => return vec![json!({ "lists": [{ "states": ["open"], "agent": "a1", "team": "t9" }] })],
        "send" => vec![
            json!({ "cid": "c", "text": "hello" }),
            json!({ "cid": "c", "text": "hello", "attachments": ["0a1b2c3d4e5f60718293a4b5c6d7e8f9"] }),
            json!({ "cid": "c", "note": { "text": "hello", "mentions": ["a1"] } }),
            json!({ "cid": "c", "encrypted": { "key": 1, "wrapped": "AQ==", "data": "AQ==", "mentions": ["a1"] } }),
            json!({ "cid": "c", "edit": { "of": 1, "text": "hello" } }),
            json!({ "cid": "c", "react": { "of": 1, "emoji": "👍" } }),
            json!({ "cid": "c", "label": { "label": "vip" } }),
            json!({ "cid": "c", "rate": { "conversation": 1, "score": 4, "comment": "quick" } }),
        ],
        "typing" => vec![json!({ "on": true, "draft": "where is" })],
        "close" => vec![json!({ "reason": "sold" })],
        "accept" | "decline" => vec![json!({ "offer": 1 })],
        "take" => vec![json!({ "conversation": 1 })],
        "transfer" => vec![json!({ "agent": "a1" }), json!({ "team": "t9" })],
        "about" => vec![json!({ "team": "t9", "facts": { "page": "x" } })],
        "dismiss" => vec![json!({ "seq": 1 })],
        "visit" => vec![json!({ "trail": [{ "url": "https://shop.example/", "title": "Shop", "at": 1 }],
                "referrer": "https://search.example/", "visits": 1 })],
        "trigger" => vec![json!({ "trigger": "hello" })],
        "handoff" => vec![json!({})],
        "history" | "cursor" | "watch" => vec![json!({ "received": 0 })],
        _ => Vec::new(),
    };
    for body in samples.iter_mut().filter_map(Value::as_object_mut) {
        body.insert("session".to_owned(), session.into());
    }
    samples
}
