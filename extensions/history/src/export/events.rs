//! Turns the events of a session into conversations and messages, in their final form.

use crate::api::{items, text};
use crate::format::{Conversation, Message, Rating};
use serde_json::Value;
use std::collections::BTreeMap;

const ENCRYPTED: &str = "[end-to-end encrypted]";

/// A conversation, and its messages with their seqs and attachments.
#[derive(Default)]
pub struct Segment<'a> {
    pub conversation: Conversation,
    pub messages: Vec<(u64, Message, &'a [Value])>,
}

/// Returns up to `count` conversations, but at least one. A visitor's message after a close begins the next one.
pub fn split(events: &[Value], count: u64) -> Vec<Segment<'_>> {
    let edits = events.iter().filter(|event| event["kind"] == "edited" && event["text"] != "");
    let edits: BTreeMap<Option<u64>, &Value> = edits.map(|edit| (edit["of"].as_u64(), &edit["text"])).collect();
    let (mut all, mut current, mut is_closed) = (Vec::new(), Segment::default(), false);
    for event in events {
        let conversation = &mut current.conversation;
        match event["kind"].as_str().unwrap_or_default() {
            "closed" => is_closed = true,
            "reopened" => is_closed = false,
            "assigned" => (conversation.agent, is_closed) = (text(&event["agent"]), false),
            "label" => {
                conversation.labels.retain(|label| event["label"] != label.as_str());
                conversation.labels.extend((event["on"] == true).then(|| text(&event["label"])));
                conversation.labels.sort();
            }
            "attribute" if event["whose"] == "conversation" => match (text(&event["name"]), event["value"].as_str()) {
                (name, value) if name == "subject" => conversation.subject = value.unwrap_or_default().to_owned(),
                (name, Some(value)) => _ = conversation.attributes.insert(name, value.to_owned()),
                (name, None) => _ = conversation.attributes.remove(&name),
            },
            "rated" => {
                let score = event["score"].as_u64().and_then(|score| u8::try_from(score).ok());
                conversation.rating = score.map(|score| Rating { score, comment: text(&event["comment"]) });
            }
            // A bot's record of how it answered is shown as a note.
            "message" | "note" | "encrypted" | "prompt" | "invited" if event["bot"]["record"].is_null() => {
                if is_closed && event["from"]["kind"] == "visitor" {
                    is_closed = false;
                    if all.len() as u64 + 1 < count {
                        all.push(std::mem::take(&mut current));
                    }
                }
                current.messages.extend(message(event, edits.get(&event["seq"].as_u64()).copied()));
            }
            _ => {}
        }
    }
    all.push(current);
    all
}

/// Returns `None` for a message that was recalled.
fn message<'a>(event: &'a Value, edit: Option<&Value>) -> Option<(u64, Message, &'a [Value])> {
    let (seq, is_encrypted) = (event["seq"].as_u64()?, event["encrypted"].is_object());
    let files = items(&event["attachments"]);
    if !is_encrypted && text(&event["text"]).is_empty() && files.is_empty() {
        return None;
    }
    let message = Message {
        id: seq.to_string(),
        at_ms: event["ts"].as_u64()?,
        from: match event["from"]["kind"].as_str() {
            Some("visitor") => "customer".to_owned(),
            Some("agent") => format!("agent:{}", text(&event["from"]["id"])),
            _ => "system".to_owned(),
        },
        private: event["kind"] == "note" || event["encrypted"]["note"] == true,
        text: if is_encrypted { ENCRYPTED.to_owned() } else { text(edit.unwrap_or(&event["text"])) },
        ..Message::default()
    };
    Some((seq, message, if is_encrypted { &[] } else { files }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn messages_have_their_last_text_and_follow_their_conversation() {
        let said = |text: &str| json!({ "kind": "message", "from": { "kind": "visitor" }, "text": text });
        let mut events = [
            said("helo"),
            json!({ "kind": "edited", "of": 1, "text": "hello" }),
            said(""),
            json!({ "kind": "closed" }),
            json!({ "kind": "label", "label": "vip", "on": true }),
            said("again"),
            json!({ "kind": "note", "text": "The bot answered", "bot": { "record": {} } }),
            json!({ "kind": "encrypted", "text": "x", "encrypted": {}, "attachments": [{}] }),
        ];
        for (seq, event) in (1..).zip(&mut events) {
            (event["seq"], event["ts"]) = (json!(seq), json!(seq));
        }
        let texts =
            |one: &Segment<'_>| one.messages.iter().map(|(_, message, _)| message.text.clone()).collect::<Vec<_>>();
        let all = split(&events, 2);
        assert_eq!(all.iter().map(texts).collect::<Vec<_>>(), [vec!["hello"], vec!["again", ENCRYPTED]]);
        assert!(all[0].conversation.labels == ["vip"] && all[1].messages[1].2.is_empty());
        assert_eq!(split(&events, 1).len(), 1, "an email thread reopens its conversation");
    }
}
