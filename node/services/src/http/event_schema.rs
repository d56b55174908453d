//! Describes a session's event in the OpenAPI documents. `proto::client::Event` writes the JSON.
//! Invariant: every field that an event can have is listed here.
//!
//! All kinds share one schema, and `kind` is a plain string, so that a generated client also reads kinds that are added
//! later.

use proto::model::bot::{HandoffReason, Step};
use proto::model::end_to_end::Envelope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A numbered event of a session, in the format that agents receive. `kind` determines which other fields it has.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SessionEvent {
    session: String,
    /// The event's number in its session, from 1 and without gaps.
    seq: u64,
    /// One of `message`, `note`, `assigned`, `queued`, `closed`, `reopened`, `snoozed`, `edited`, `recalled`,
    /// `reaction`, `label`, `rated`, `attribute`, `prompt`, `invited`, `declined`, `merged`, `encrypted`, `hidden`,
    /// `gone` and `erased`. Skip kinds that you do not know.
    #[schema(example = "message")]
    kind: String,
    /// When the event happened, in milliseconds since 1970.
    ts: u64,
    /// The author.
    #[schema(nullable = false)]
    from: Option<EventAuthor>,
    /// Who closed or queued the conversation.
    #[schema(nullable = false)]
    by: Option<EventAuthor>,
    /// The text of a message, note, edit, prompt or invitation.
    text: Option<String>,
    #[schema(nullable = false)]
    attachments: Option<Vec<EventAttachment>>,
    /// The `seq` of the message that this one replies to.
    reply_to: Option<u64>,
    /// The answers that a message offers.
    #[schema(nullable = false)]
    choices: Option<Vec<String>>,
    /// The author's own ID for the event.
    cid: Option<String>,
    /// The IDs of the agents that a note mentions.
    #[schema(nullable = false)]
    mentions: Option<Vec<String>>,
    /// The ID of the assigned agent.
    agent: Option<String>,
    /// The name of the assigned agent, of a prompt's sender, or of an attribute.
    name: Option<String>,
    /// Why the conversation was closed.
    reason: Option<String>,
    /// The `seq` of the event that was edited, recalled, declined or reacted to.
    of: Option<u64>,
    emoji: Option<String>,
    label: Option<String>,
    /// Whether the reaction or label was added or removed.
    on: Option<bool>,
    /// The `seq` that identifies the snoozed, reopened or rated conversation.
    conversation: Option<u64>,
    /// When the snooze or invitation ends, in milliseconds since 1970.
    until: Option<u64>,
    /// The rating, from 1 to 5.
    score: Option<u8>,
    /// The rating's comment.
    comment: Option<String>,
    /// What the attribute belongs to: `visitor` or `conversation`.
    whose: Option<String>,
    /// The attribute's new value. Omitted if it was cleared.
    value: Option<String>,
    /// The name of the trigger that showed the prompt.
    trigger: Option<String>,
    /// The session that was merged into this one.
    earlier: Option<String>,
    /// The last `seq` that was erased or merged.
    upto: Option<u64>,
    /// Set if a bot is the author.
    #[schema(nullable = false)]
    bot: Option<EventBot>,
    /// The state of a message on its way to a channel. The event's kind is `hidden`.
    #[schema(nullable = false)]
    delivery: Option<EventDelivery>,
    #[schema(nullable = false)]
    encrypted: Option<Envelope>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
struct EventAuthor {
    /// `visitor`, `agent` or `system`. Bots, rules and API keys are `system`, and have no ID.
    kind: String,
    id: Option<String>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
struct EventAttachment {
    id: String,
    name: String,
    /// The media type, detected from the content.
    r#type: String,
    bytes: u64,
    /// An image's width in pixels.
    width: Option<u32>,
    /// An image's height in pixels.
    height: Option<u32>,
    /// The path from which to download the file. It needs no token, and expires after an hour or two.
    url: String,
    /// The path of an image's thumbnail.
    thumbnail: Option<String>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
struct EventBot {
    id: String,
    name: String,
    /// Set in the note that explains an answer or a handoff to agents.
    #[schema(nullable = false)]
    record: Option<EventBotRecord>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
struct EventBotRecord {
    /// The `seq` of the visitor's message.
    question_seq: u64,
    /// The step that answered.
    step: Option<Step>,
    /// The steps that were tried.
    steps: Vec<Step>,
    /// The entries that were used or suggested.
    entries: Vec<String>,
    /// From 0 to 1.
    confidence: Option<f64>,
    handoff: Option<HandoffReason>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
struct EventDelivery {
    /// The `seq` of the message.
    of: u64,
    /// `queued`, `sent` or `failed`.
    state: String,
    /// Why it failed, such as `unreachable` or `window_closed`.
    reason: Option<String>,
    /// The cause of a failure, in English.
    detail: Option<String>,
    /// The platform's ID for the message.
    platform_id: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn without_nulls(value: Value) -> Value {
        match value {
            Value::Object(fields) => {
                let present = fields.into_iter().filter(|(_, value)| !value.is_null());
                present.map(|(name, value)| (name, without_nulls(value))).collect()
            }
            Value::Array(items) => items.into_iter().map(without_nulls).collect(),
            other => other,
        }
    }

    #[test]
    fn schema_has_every_field_and_kind_of_the_golden_events() {
        let description = json!(<SessionEvent as utoipa::PartialSchema>::schema())["properties"]["kind"].to_string();
        let mut checked = 0;
        for file in std::fs::read_dir("../../proto/golden/client").unwrap().map(Result::unwrap) {
            if !file.file_name().to_string_lossy().starts_with("server-event-") {
                continue;
            }
            let frame: Value = serde_json::from_slice(&std::fs::read(file.path()).unwrap()).unwrap();
            let event = SessionEvent::deserialize(&frame["event"]).unwrap();
            assert!(description.contains(&format!("`{}`", event.kind)), "{}", event.kind);
            assert_eq!(without_nulls(json!(event)), without_nulls(frame["event"].clone()));
            checked += 1;
        }
        assert!(checked > proto::client::EVENT_KINDS.len());
    }
}
