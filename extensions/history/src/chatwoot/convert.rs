//! Converts the objects of Chatwoot's API to lines. Their shapes are in Chatwoot's `app/views/api/v1` and in the
//! `push_event_data` of its models.

use super::{markdown, variables};
use crate::api::{items, text};
use crate::check::{CONVERSATION_ATTRIBUTES_MAX, DETAILS, HEADER_BYTES_MAX, is_address, one_line};
use crate::format::{Agent, Canned, Conversation, Customer, Headers, Label, Line, Message, Priority, Rating, State};
use chat::limits::{
    ATTRIBUTE_BYTES_MAX, ATTRIBUTE_NAME_BYTES_MAX, ATTRIBUTES_MAX, COMMENT_BYTES_MAX, LABEL_BYTES_MAX, LABELS_MAX,
};
use serde_json::Value;
use std::collections::BTreeMap;

/// Values of `message_type`. The others are outgoing messages and automatic ones.
const INCOMING: u64 = 0;
const ACTIVITY: u64 = 2;
/// How many entries of an email's lists of addresses and references are kept.
const HEADER_LIST_MAX: usize = 16;

fn short(value: &Value) -> String {
    one_line(&text(value), ATTRIBUTE_BYTES_MAX)
}

pub fn agent(user: &Value) -> Option<Agent> {
    let id = user["id"].as_u64()?.to_string();
    let name = Some(short(&user["name"])).filter(|name| !name.is_empty()).unwrap_or_else(|| id.clone());
    Some(Agent { id, name, email: short(&user["email"]), username: String::new() })
}

/// Returns the ID and the address of an email inbox.
pub fn email_inbox(inbox: &Value) -> Option<(u64, String)> {
    let address = short(&inbox["email"]).to_ascii_lowercase();
    Some((inbox["id"].as_u64()?, address)).filter(|(_, address)| is_address(address))
}

pub fn label(label: &Value) -> Line {
    let color = match text(&label["color"]).strip_prefix('#') {
        Some(digits) if digits.len() == 3 => {
            digits.chars().fold("#".to_owned(), |all, digit| format!("{all}{digit}{digit}"))
        }
        Some(digits) if digits.len() == 6 => format!("#{digits}"),
        _ => String::new(),
    };
    Line::Label(Label {
        name: one_line(&text(&label["title"]), LABEL_BYTES_MAX),
        color,
        description: short(&label["description"]),
    })
}

/// `None`: the reply is personal. Source of the fields: Chatwoot's `_canned_response.json.jbuilder`.
/// # Errors
/// A warning, if the reply would reach customers with a gap.
pub fn canned(reply: &Value) -> Result<Option<Line>, String> {
    if reply["visibility"] == "personal" {
        return Ok(None);
    }
    let is_separator = |c: char| c.is_whitespace() || (c.is_ascii_punctuation() && !"-_.".contains(c));
    let shortcut = one_line(&text(&reply["short_code"]), LABEL_BYTES_MAX).replace(is_separator, "-");
    if !items(&reply["files"]).is_empty() {
        return Err(format!(
            "the canned reply {shortcut} is left out: replace its files with links in Chatwoot, and run the command again"
        ));
    }
    match variables::convert(&markdown::convert(&text(&reply["content"]))) {
        Ok(text) => Ok(Some(Line::Canned(Canned { shortcut, text }))),
        Err(unknown) => Err(format!(
            "the canned reply {shortcut} is left out: replace {} in Chatwoot, and run the command again",
            one_line(&unknown.join(", "), HEADER_BYTES_MAX)
        )),
    }
}

/// The user who is assigned to a conversation. Bots and Captain assistants have IDs of their own, which overlap with
/// those of users. Versions without `assignee_type` assign only users. Source: Chatwoot's `_conversation.json.jbuilder`.
pub fn assignee(conversation: &Value) -> Option<&Value> {
    let meta = &conversation["meta"];
    meta.get("assignee").filter(|_| meta["assignee_type"].as_str().is_none_or(|kind| kind == "User"))
}

/// Also returns whether attributes were shortened. `None`: Chatwoot knows nothing about the contact.
pub fn customer(contact: &Value) -> Option<(Customer, bool)> {
    let (mut all, extra) =
        (contact["custom_attributes"].as_object().cloned().unwrap_or_default(), &contact["additional_attributes"]);
    for name in ["company_name", "city", "country", "description"] {
        all.entry(name).or_insert_with(|| extra[name].clone());
    }
    let (attributes, is_shortened) = attributes(&Value::Object(all), &DETAILS, ATTRIBUTES_MAX - DETAILS.len());
    let customer = Customer {
        id: contact["id"].as_u64()?.to_string(),
        user: short(&contact["identifier"]),
        name: short(&contact["name"]),
        emails: Some(short(&contact["email"])).filter(|email| is_address(email)).into_iter().collect(),
        phones: Some(short(&contact["phone_number"])).filter(|phone| !phone.is_empty()).into_iter().collect(),
        attributes,
        ..Customer::default()
    };
    (!customer.details().is_empty()).then_some((customer, is_shortened))
}

/// Also returns whether attributes or labels were shortened. The customer, agent and mailbox are left to the caller.
pub fn conversation(source: &Value, number: u64, messages: &[Value]) -> (Conversation, bool) {
    let (attributes, is_shortened) =
        attributes(&source["custom_attributes"], &["subject"], CONVERSATION_ATTRIBUTES_MAX);
    let channel = match source["meta"]["channel"].as_str() {
        Some("Channel::WebWidget") => "web",
        Some("Channel::Email") => "email",
        Some("Channel::Whatsapp") => "whatsapp",
        Some("Channel::Telegram") => "telegram",
        _ => "api",
    };
    let conversation = Conversation {
        id: number.to_string(),
        number: Some(number),
        channel: channel.to_owned(),
        state: if source["status"] == "resolved" { State::Closed } else { State::Open },
        subject: one_line(&text(&source["additional_attributes"]["mail_subject"]), HEADER_BYTES_MAX),
        priority: serde_json::from_value::<Priority>(source["priority"].clone()).unwrap_or_default(),
        labels: items(&source["labels"])
            .iter()
            .take(LABELS_MAX)
            .map(|label| one_line(&text(label), LABEL_BYTES_MAX))
            .collect(),
        attributes,
        rating: messages.iter().rev().find_map(rating),
        ..Conversation::default()
    };
    (conversation, is_shortened || items(&source["labels"]).len() > LABELS_MAX)
}

fn rating(message: &Value) -> Option<Rating> {
    let response = &message["content_attributes"]["submitted_values"]["csat_survey_response"];
    let score = u8::try_from(response["rating"].as_u64()?).ok().filter(|score| (1..=5).contains(score))?;
    Some(Rating { score, comment: one_line(&text(&response["feedback_message"]), COMMENT_BYTES_MAX) })
}

/// Returns the message without its files, or `None` for activity and deleted messages.
pub fn message(source: &Value, conversation: u64, is_email: bool) -> Option<Message> {
    let (kind, email) = (source["message_type"].as_u64(), &source["content_attributes"]["email"]);
    if kind == Some(ACTIVITY) || source["content_attributes"]["deleted"] == true {
        return None;
    }
    let private = source["private"] == true;
    let from = match source["sender"]["id"].as_u64() {
        _ if kind == Some(INCOMING) && !private => "customer".to_owned(),
        Some(id) if source["sender"]["type"] == "user" => format!("agent:{id}"),
        _ => "system".to_owned(),
    };
    // Customers do not write in Chatwoot's editor, so their backslashes and asterisks are text.
    let content = text(&source["content"]);
    let content = if from == "customer" { content } else { markdown::convert(&content) };
    let others = [&email["text_content"]["full"], &email["html_content"]["reply"], &email["subject"]];
    let content = [content].into_iter().chain(others.map(text)).find(|text| !text.is_empty());
    // Chatwoot keeps the replies that a channel refused. They must not read as if the customer got them.
    let failure = (source["status"] == "failed").then(|| "[not delivered]".to_owned());
    let lines = failure.into_iter().chain(content).chain(super::embedded::quoted_lines(email));
    let lines: Vec<String> = lines.chain(interactive(&source["content_attributes"])).collect();
    Some(Message {
        id: source["id"].to_string(),
        conversation: conversation.to_string(),
        at_ms: created_ms(source),
        from,
        private,
        text: lines.join("\n"),
        files: Vec::new(),
        headers: (is_email && !private)
            .then(|| Box::new(headers(source)))
            .filter(|headers| **headers != Headers::default()),
    })
}

/// Converts a note about a contact to a private note in one of their conversations.
pub fn contact_note(note: &Value, conversation: u64) -> Message {
    Message {
        id: format!("note-{}", note["id"]),
        conversation: conversation.to_string(),
        at_ms: created_ms(note),
        from: note["user"]["id"].as_u64().map_or_else(|| "system".to_owned(), |id| format!("agent:{id}")),
        private: true,
        text: format!("[contact note]\n{}", markdown::convert(&text(&note["content"]))),
        ..Message::default()
    }
}

/// A missing timestamp becomes 0, which the import rejects with an error that names the line.
fn created_ms(source: &Value) -> u64 {
    source["created_at"].as_u64().unwrap_or(0).saturating_mul(1_000)
}

/// Returns a line for each card, option or form field of a message, and for each answer that the customer gave to it.
fn interactive(attributes: &Value) -> Vec<String> {
    let line = |mark: &str, item: &Value, fields: &[&str]| {
        let values = fields.iter().map(|field| &item[*field]).filter(|value| !value.is_null());
        let values: Vec<String> =
            values.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned)).collect();
        format!("{mark} {}", values.join(": "))
    };
    let offered =
        items(&attributes["items"]).iter().map(|item| line("-", item, &["title", "label", "description", "link"]));
    let answers =
        items(&attributes["submitted_values"]).iter().map(|item| line("[answer]", item, &["name", "title", "value"]));
    let email = attributes["submitted_email"].as_str().map(|email| format!("[answer] {email}"));
    offered.chain(answers).chain(email).collect()
}

fn headers(source: &Value) -> Headers {
    let (attributes, email) = (&source["content_attributes"], &source["content_attributes"]["email"]);
    let list = |values: [&Value; 2]| -> Vec<String> {
        let values = values.into_iter().find(|value| value.is_array());
        values.map(items).unwrap_or_default().iter().take(HEADER_LIST_MAX).map(short).collect()
    };
    Headers {
        from: short(&email["from"][0]),
        from_name: String::new(),
        to: list([&email["to"], &attributes["to_emails"]]),
        cc: list([&email["cc"], &attributes["cc_emails"]]),
        bcc: list([&email["bcc"], &attributes["bcc_emails"]]),
        subject: one_line(&text(&email["subject"]), HEADER_BYTES_MAX),
        // For an email that Chatwoot sent, `source_id` is the Message-ID.
        message_id: one_line(
            email["message_id"].as_str().or(source["source_id"].as_str()).unwrap_or_default(),
            HEADER_BYTES_MAX,
        ),
        references: list([&email["references"], &Value::Null]),
        verified: false,
    }
}

/// The text for an attachment that is not a stored file.
pub fn describe(file: &Value) -> String {
    let place =
        (file["file_type"] == "location").then(|| format!("{}, {}", file["coordinates_lat"], file["coordinates_long"]));
    let parts = [text(&file["fallback_title"]), place.unwrap_or_default(), text(&file["data_url"])];
    let parts: Vec<String> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    format!("[{}] {}", file["file_type"].as_str().unwrap_or("file"), parts.join(" "))
}

/// Also returns whether a value was shortened or left out.
fn attributes(object: &Value, reserved: &[&str], count_max: usize) -> (BTreeMap<String, String>, bool) {
    let (mut all, mut is_shortened) = (BTreeMap::new(), false);
    for (name, value) in object.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null()) {
        let name = attribute_name(name, reserved);
        let whole = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let value = one_line(&whole, ATTRIBUTE_BYTES_MAX);
        if !name.is_empty() && !value.is_empty() {
            is_shortened |= whole.len() > ATTRIBUTE_BYTES_MAX || all.len() >= count_max;
            if all.len() < count_max {
                all.insert(name, value);
            }
        }
    }
    (all, is_shortened)
}

pub fn attribute_name(name: &str, reserved: &[&str]) -> String {
    let prefix = if name.starts_with('$') || reserved.contains(&name) { "chatwoot_" } else { "" };
    one_line(&format!("{prefix}{name}"), ATTRIBUTE_NAME_BYTES_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn forms_cards_and_failed_deliveries_stay_visible() {
        let form = json!({ "items": [{ "label": "Order" }], "submitted_values": [{ "name": "order", "value": 77 }] });
        let cards = json!({ "items": [{ "title": "Boot", "description": "Red" }] });
        for (source, expected) in [
            (json!({ "content": "Which?", "content_attributes": form }), "Which?\n- Order\n[answer] order: 77"),
            (json!({ "content": null, "content_attributes": cards }), "- Boot: Red"),
            (json!({ "content": "Hi", "status": "failed" }), "[not delivered]\nHi"),
        ] {
            assert_eq!(message(&source, 1, false).unwrap().text, expected);
        }
    }

    #[test]
    fn markdown_is_converted_unless_a_customer_wrote_it() {
        for (kind, expected) in [(0, "a\\\n*b*"), (1, "a\nb"), (3, "a\nb")] {
            let source = json!({ "content": "a\\\n*b*", "message_type": kind });
            assert_eq!(message(&source, 1, false).unwrap().text, expected);
        }
    }

    #[test]
    fn odd_attributes_become_valid_lines() {
        let custom =
            json!({ "name": "x", "seats": 3, "notes": format!("a\n{}", "好".repeat(200)), "none": null, "blank": " " });
        let contact =
            json!({ "id": 7, "name": "Mia\n", "email": "", "phone_number": null, "custom_attributes": custom });
        let (customer, is_shortened) = customer(&contact).unwrap();
        assert_eq!(customer.attributes.keys().collect::<Vec<_>>(), ["chatwoot_name", "notes", "seats"]);
        assert!(is_shortened);
        assert_eq!(crate::check::customer(&customer), Ok(()));
    }

    #[test]
    fn personal_replies_and_those_with_files_are_left_out() {
        let reply = |visibility: &str, files: Value| {
            canned(
                &json!({ "short_code": "form", "content": "See the form", "visibility": visibility, "files": files }),
            )
        };
        assert!(matches!(reply("shared", json!([])), Ok(Some(Line::Canned(_)))));
        assert!(matches!(reply("personal", json!([])), Ok(None)));
        assert!(reply("shared", json!([{ "filename": "form.pdf" }])).is_err_and(|warning| warning.contains("files")));
    }

    #[test]
    fn only_a_user_counts_as_the_assignee() {
        for (kind, expected) in [(json!("User"), true), (Value::Null, true), (json!("AgentBot"), false)] {
            let conversation = json!({ "meta": { "assignee": { "id": 1 }, "assignee_type": kind } });
            assert_eq!(assignee(&conversation).is_some(), expected, "{conversation}");
        }
    }
}
