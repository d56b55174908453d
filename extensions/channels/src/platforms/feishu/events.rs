//! Reads Feishu's events: messages, recalls, reactions, clicks on cards and results of approvals.
//! Invariant: a visitor is identified by their private chat with the bot, because a recall names only the chat.

use super::emoji;
use crate::wire::{encode, one_line, text};
use crate::{Content, Context, InboundEvent, Media, Sender, describe};
use proto::model::notice::Notice;
use serde_json::Value;

pub(super) const FORWARDED_NAME: &str = "forwarded-messages.txt";

/// `None`: the event is of another type, or is not a person's message.
pub(super) fn parse(body: &Value) -> Option<InboundEvent> {
    let event = &body["event"];
    // Approval events use Feishu's first schema, which has no header.
    if event["type"] == "approval_instance" {
        return parse_approval(event);
    }
    let (id, from, at, content) = match body["header"]["event_type"].as_str()? {
        "im.message.receive_v1" => {
            let message = &event["message"];
            if event["sender"]["sender_type"] != "user" {
                return None;
            }
            if message["chat_type"].as_str()? != "p2p" {
                return Some(InboundEvent::in_group());
            }
            // Feishu can deliver a message again under a new event id.
            let id = message["message_id"].as_str()?;
            let from = sender(&message["chat_id"], &event["sender"]["sender_id"])?;
            (id.to_owned(), from, text(&message["create_time"]), parse_content(id, message))
        }
        "im.message.recalled_v1" => {
            let target = event["message_id"].as_str()?;
            let from = Sender::new(event["chat_id"].as_str()?);
            (format!("{target}/recall"), from, text(&event["recall_time"]), Content::Recall { target: target.into() })
        }
        "im.message.reaction.created_v1" => return parse_reaction(event, true),
        "im.message.reaction.deleted_v1" => return parse_reaction(event, false),
        "card.action.trigger" => {
            let from = sender(&event["context"]["open_chat_id"], &event["operator"])?;
            let choice = Content::text(event["action"]["value"]["choice"].as_str()?);
            (body["header"]["event_id"].as_str()?.to_owned(), from, String::new(), choice)
        }
        _ => return None,
    };
    let context = Context { quoted: text(&event["message"]["parent_id"]), ..Context::default() };
    Some(InboundEvent { id, from, at_ms: at.parse().unwrap_or(0), content, context })
}

/// The event does not name the chat, so the sender's `user` is empty. `None`: an app has reacted.
fn parse_reaction(event: &Value, is_added: bool) -> Option<InboundEvent> {
    let address = event["user_id"]["open_id"].as_str().filter(|_| event["operator_type"] == "user")?;
    let (quoted, name) = (event["message_id"].as_str()?, event["reaction_type"]["emoji_type"].as_str()?);
    let (emoji, at) = (emoji::from_name(name), text(&event["action_time"]));
    Some(InboundEvent {
        id: format!("{quoted}/reaction/{name}/{at}/{is_added}"),
        from: Sender { user: String::new(), ..Sender::new(address) },
        at_ms: at.parse().unwrap_or(0),
        content: Content::reaction(if is_added { emoji.as_str() } else { "" }),
        context: Context {
            quoted: quoted.into(),
            reaction: Some(emoji),
            is_reaction_added: Some(is_added),
            ..Context::default()
        },
    })
}

/// `None`: the approval is pending, or its `uuid` is not the id of one of our events.
fn parse_approval(event: &Value) -> Option<InboundEvent> {
    // Feishu ignores the case of a `uuid`.
    let uuid = event["uuid"].as_str()?.to_ascii_lowercase();
    let (session, _) = uuid.split_once('-').filter(|(_, seq)| seq.parse::<u64>().is_ok())?;
    let status = one_line(event["status"].as_str().filter(|&status| status != "PENDING")?, 32).to_ascii_lowercase();
    let text = format!("Feishu approval {}: {status}", one_line(event["instance_code"].as_str()?, 64));
    let notice = match status.as_str() {
        "approved" => Notice::ApprovalGranted,
        "rejected" => Notice::ApprovalRejected,
        _ => Notice::ApprovalWithdrawn,
    };
    let content = Content::Note { session: session.parse().ok()?, text, notice };
    Some(InboundEvent {
        id: format!("approval/{uuid}/{status}"),
        from: Sender::default(),
        at_ms: 0,
        content,
        context: Context::default(),
    })
}

fn sender(chat_id: &Value, user: &Value) -> Option<Sender> {
    Some(Sender { user: chat_id.as_str()?.into(), ..Sender::new(user["open_id"].as_str()?) })
}

fn parse_content(id: &str, message: &Value) -> Content {
    let content: Value = serde_json::from_str(&text(&message["content"])).unwrap_or_default();
    let (mut written, files) = match message["message_type"].as_str().unwrap_or("message") {
        "text" => (text(&content["text"]), Vec::new()),
        "post" => parse_post(id, &content),
        "image" | "file" | "audio" | "media" => {
            let name = if message["message_type"] == "audio" { "voice.ogg" } else { "video.mp4" };
            (String::new(), media(id, &content, name).into_iter().collect())
        }
        "location" => {
            let [latitude, longitude, name] = ["latitude", "longitude", "name"].map(|field| text(&content[field]));
            (format!("[Location {latitude}, {longitude}] {name}"), Vec::new())
        }
        // The event does not contain the messages, so they are fetched like a file.
        "merge_forward" => (String::new(), vec![Media { id: encode(id), name: FORWARDED_NAME.into() }]),
        kind => return describe::unknown(kind, &content),
    };
    // In reverse, so that `@_user_1` does not match the start of `@_user_10`.
    for mention in list(&message["mentions"]).rev() {
        if let Some(key) = mention["key"].as_str().filter(|key| !key.is_empty()) {
            written = written.replacen(key, &format!("@{}", text(&mention["name"])), 1);
        }
    }
    if written.trim().is_empty() && files.is_empty() {
        return Content::Unsupported("message".into());
    }
    Content::Message { text: written.trim().into(), files }
}

/// The texts of the messages that a visitor forwarded together, from the API's response for the combined message.
pub(super) fn forwarded_text(response: &Value) -> String {
    let items = list(&response["data"]["items"]).filter(|item| item["msg_type"] != "merge_forward");
    let paragraph =
        |item: &Value| format!("[{}]\n{}\n\n", text(&item["msg_type"]), describe::texts(&item["body"]["content"]));
    format!("Forwarded messages\n\n{}", items.map(paragraph).collect::<String>())
}

/// Rich text, which Feishu also uses for a text with pasted images.
fn parse_post(id: &str, post: &Value) -> (String, Vec<Media>) {
    let (mut written, mut files) = (text(&post["title"]), Vec::new());
    for line in list(&post["content"]) {
        written.push('\n');
        for element in list(line) {
            files.extend(media(id, element, "video.mp4"));
            let mark = if list(&element["style"]).any(|style| style == "lineThrough") { "~~" } else { "" };
            let label = format!("{mark}{}{mark}", text(&element["text"]));
            written += &match element["tag"].as_str() {
                Some("a") if element["href"] != label => format!("{label} ({})", text(&element["href"])),
                // The id is then a key of the message's mentions.
                Some("at") if element["user_name"] == "" => text(&element["user_id"]),
                Some("at") => format!("@{}", text(&element["user_name"])),
                Some("emotion") => format!("[{}]", text(&element["emoji_type"])),
                _ => label,
            };
        }
    }
    (written, files)
}

/// The id is the file's path below the messages API. A video has both keys, and its image is only the cover.
fn media(id: &str, content: &Value, default_name: &str) -> Option<Media> {
    let (key, kind, name) = match content["file_key"].as_str() {
        Some(key) => (key, "file", content["file_name"].as_str().unwrap_or(default_name)),
        None => (content["image_key"].as_str()?, "image", "image.jpg"),
    };
    Some(Media { id: format!("{}/resources/{}?type={kind}", encode(id), encode(key)), name: name.into() })
}

fn list(value: &Value) -> impl DoubleEndedIterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}
