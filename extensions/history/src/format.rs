//! The lines of `history.jsonl`. `docs/reference/history.schema.json` describes their fields.
//! Invariant: a line refers only to earlier lines. New fields must be optional.

use crate::is_default;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashSet};

pub const FORMAT: u32 = 1;
/// The source of all exports, because session IDs are unique across sites. A conversation's ID is `SESSION-SEQ`.
pub const EXPORT_SOURCE: &str = "everdesk";
pub const FILE_NAME: &str = "history.jsonl";
pub const FILES_DIR: &str = "files";
/// The maximum size of a line, without its line ending.
pub const LINE_BYTES_MAX: usize = 1 << 20;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "lowercase")]
pub enum Line {
    Header(Header),
    Agent(Agent),
    Label(Label),
    Canned(Canned),
    Customer(Customer),
    Conversation(Conversation),
    Message(Message),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Header {
    pub format: u32,
    pub source: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Agent {
    pub id: String,
    pub name: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub email: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub username: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Label {
    pub name: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub color: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub description: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Canned {
    pub shortcut: String,
    pub text: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Customer {
    pub id: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub user: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub name: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub emails: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub phones: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub attributes: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub unverified: bool,
    /// The addresses that want no emails about missed replies.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unsubscribed: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub blocked_until_ms: Option<u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Conversation {
    pub id: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub customer: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub number: Option<u64>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub channel: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub state: State,
    /// The address that gets the replies of an email conversation, if it is not the customer's first one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reply_to: String,
    /// The address of the mailbox that an email conversation belongs to.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mailbox: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub subject: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub priority: Priority,
    #[serde(default, skip_serializing_if = "is_default")]
    pub agent: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub labels: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub attributes: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub rating: Option<Rating>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    #[default]
    Closed,
    Open,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Priority {
    #[default]
    Normal,
    High,
    Urgent,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rating {
    pub score: u8,
    #[serde(default, skip_serializing_if = "is_default")]
    pub comment: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Message {
    pub id: String,
    pub conversation: String,
    pub at_ms: u64,
    /// `customer`, `system` or `agent:ID`.
    pub from: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub private: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub text: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub files: Vec<File>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub headers: Option<Box<Headers>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct File {
    /// Relative to the directory, and inside `files/`.
    pub path: String,
    pub name: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Headers {
    #[serde(default, skip_serializing_if = "is_default")]
    pub from: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub from_name: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub to: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub cc: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub bcc: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub subject: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub message_id: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub references: Vec<String>,
    /// Whether DMARC confirmed the sender.
    #[serde(default, skip_serializing_if = "is_default")]
    pub verified: bool,
}

impl Customer {
    /// The attributes that the customer gets. Further addresses and numbers become `email_2`, `phone_2` and so on.
    /// Those link customers, so an ordinary attribute with such a name gets the prefix `typed_`.
    pub fn details(&self) -> Vec<(String, String)> {
        let mut all = vec![("user".to_owned(), self.user.clone()), ("name".to_owned(), self.name.clone())];
        all.retain(|(_, value)| !value.is_empty());
        for (name, values) in [("email", &self.emails), ("phone", &self.phones)] {
            let numbered = |at: usize| if at == 0 { name.to_owned() } else { format!("{name}_{}", at + 1) };
            let mut seen = HashSet::new();
            let distinct = values.iter().filter(|value| seen.insert(value.trim().to_lowercase()));
            all.extend(distinct.enumerate().map(|(at, value)| (numbered(at), value.clone())));
        }
        for (name, value) in &self.attributes {
            let prefix = if chat::further_identifier(name).is_some() { "typed_" } else { "" };
            all.push((format!("{prefix}{name}"), value.clone()));
        }
        all
    }
}

impl Message {
    pub fn agent(&self) -> Option<&str> {
        self.from.strip_prefix("agent:")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn repeated_address_is_stored_once() {
        let emails = ["mia@home.example", "Mia@Home.example", "mia@work.example"].map(String::from).to_vec();
        let details = Customer { emails, ..Customer::default() }.details();
        assert_eq!(json!(details), json!([["email", "mia@home.example"], ["email_2", "mia@work.example"]]));
    }
}
