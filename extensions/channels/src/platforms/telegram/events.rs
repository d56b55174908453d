//! Reads the messages, edits and reactions of a Telegram update.
//! Invariant: the texts of a field that is not known here are shown, as the message or as its context.

use crate::wire::{one_line, text};
use crate::{Content, Context, InboundEvent, Media, Sender, describe};
use serde_json::Value;

/// The fields of a message that hold a file, with a name for files that have none.
const FILE_FIELDS: [(&str, &str); 8] = [
    ("photo", "photo.jpg"),
    ("voice", "voice.ogg"),
    ("audio", "audio.mp3"),
    ("video", "video.mp4"),
    ("video_note", "video.mp4"),
    ("animation", "animation.mp4"),
    ("live_photo", "video.mp4"),
    ("document", "file"),
];
/// The fields of service messages, which the visitor did not write.
const SERVICE_FIELDS: [&str; 5] = [
    "pinned_message",
    "message_auto_delete_timer_changed",
    "write_access_allowed",
    "connected_website",
    "chat_background_set",
];
/// The fields that are read here, or that mean nothing to an agent.
const KNOWN_FIELDS: &str = "message_id message_thread_id date edit_date chat from text caption entities \
    caption_entities photo voice audio video video_note animation live_photo document sticker location venue contact \
    reply_to_message media_group_id effect_id link_preview_options business_connection_id forward_date forward_from \
    forward_from_chat forward_from_message_id forward_sender_name forward_signature";

/// `None`: the update is not a person's message or reaction.
pub(super) fn parse(update: &Value) -> Option<InboundEvent> {
    // Telegram names each type of update that holds a message in this way.
    let is_other_message = |kind: &&String| kind.ends_with("_message") && kind.as_str() != "edited_message";
    if let Some(kind) = update.as_object()?.keys().find(is_other_message) {
        let content = Content::Skipped(if kind.contains("business") {
            "it was sent to a Telegram Business account, and only chats with the bot are supported"
        } else {
            "it came in an unknown type of update, and only chats with the bot are supported"
        });
        return Some(InboundEvent { content, ..InboundEvent::in_group() });
    }
    let (edited, reacted) = (update.get("edited_message"), update.get("message_reaction"));
    let message = edited.or(reacted).or(update.get("message"))?;
    let user = &message[if reacted.is_some() { "user" } else { "from" }];
    if user["is_bot"] == true {
        return None;
    }
    if message["chat"]["type"].as_str()? != "private" {
        return reacted.is_none().then(InboundEvent::in_group);
    }
    let id = message["message_id"].as_i64()?.to_string();
    let (id, (content, context)) = match (edited, reacted) {
        (Some(_), _) => {
            // A live location is a stream of edits without a text.
            let edit = Content::Edit { target: id.clone(), text: written(message)? };
            (format!("{id}/edit/{}", update["update_id"]), (edit, Context::default()))
        }
        (_, Some(_)) => (format!("{id}/reaction/{}", update["update_id"]), parse_reaction(message, id)),
        _ => (id, parse_message(message)),
    };
    let mut facts = vec![
        ("name", join(user, &["first_name", "last_name"], " ")),
        ("username", text(&user["username"])),
        ("language", text(&user["language_code"])),
    ];
    facts.extend(start_parameter(message).map(|parameter| ("start_parameter", parameter.to_owned())));
    // A private chat has the id of its user.
    let from = Sender { facts, ..Sender::new(message["chat"]["id"].as_i64()?.to_string()) };
    let at_ms = message["date"].as_u64().unwrap_or(0).saturating_mul(1_000);
    Some(InboundEvent { id, from, at_ms, content, context })
}

/// The payload of a link such as `t.me/shop_bot?start=order_42`. Source: the Bot API's rules for deep links.
fn start_parameter(message: &Value) -> Option<&str> {
    let parameter = message["text"].as_str()?.strip_prefix("/start ")?;
    let is_valid = parameter.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte));
    (is_valid && parameter.len() <= 64).then_some(parameter)
}

/// Premium users can have several reactions, of which the last is shown.
fn parse_reaction(reaction: &Value, quoted: String) -> (Content, Context) {
    let newest = reaction["new_reaction"].as_array().and_then(|all| all.last());
    let emoji = newest.map_or(String::new(), |one| one_line(one["emoji"].as_str().unwrap_or("a custom emoji"), 64));
    (Content::reaction(&emoji), Context { quoted, reaction: Some(emoji), ..Context::default() })
}

fn parse_message(message: &Value) -> (Content, Context) {
    let about = |quoted: &Value| Context {
        quoted: text(&quoted["message_id"]),
        quote: written(quoted).unwrap_or_default(),
        ..Context::default()
    };
    if let Some(field) = SERVICE_FIELDS.into_iter().find(|field| message.get(field).is_some()) {
        let remark = Content::Remark(format!("Telegram reports: {}", field.replace('_', " ")));
        return (remark, about(&message["pinned_message"]));
    }
    let (mut context, rest) = (about(&message["reply_to_message"]), describe::without(message, KNOWN_FIELDS));
    let fields = || rest.as_object().into_iter().flatten();
    let content = parse_content(message);
    // A message without known content has the type of its main field.
    let is_main = |(name, value): &(&String, &Value)| {
        content.is_none() && value.is_object() && !name.starts_with("forward") && !name.contains("reply")
    };
    let main = fields().find(is_main).or_else(|| fields().find(|(_, value)| content.is_none() && !value.is_boolean()));
    for (name, value) in fields().filter(|(name, _)| main.is_none_or(|(kind, _)| kind != *name)) {
        let texts = describe::texts(value);
        if !texts.is_empty() {
            context.details += &format!("[{}]\n{texts}\n", name.replace('_', " "));
        }
    }
    let unknown = || match main {
        // Its content is encrypted.
        Some((kind, _)) if kind == "passport_data" => Content::Unsupported("passport data".into()),
        Some((kind, value)) => describe::unknown(kind, value),
        None => Content::Unsupported("message".into()),
    };
    (content.unwrap_or_else(unknown), context)
}

/// `None`: the message has no content of a known type.
fn parse_content(message: &Value) -> Option<Content> {
    let written = written(message).unwrap_or_default();
    let file = FILE_FIELDS.iter().find_map(|(field, name)| {
        // A photo is a list of sizes, with the largest last.
        let file = message[field].as_array().and_then(|sizes| sizes.last()).unwrap_or(&message[field]);
        Some(Media { id: file["file_id"].as_str()?.into(), name: file["file_name"].as_str().unwrap_or(name).into() })
    });
    if file.is_some() || !written.is_empty() {
        Some(Content::Message { text: written, files: file.into_iter().collect() })
    } else if let Some(location) = message.get("location").or(message["venue"].get("location")) {
        let place = join(&message["venue"], &["title", "address"], ", ");
        let coordinates = join(location, &["latitude", "longitude"], ", ");
        Some(Content::text(format!("[Location {coordinates}] {place}").trim_end()))
    } else if let Some(contact) = message.get("contact") {
        let name = join(contact, &["first_name", "last_name", "phone_number"], " ");
        Some(Content::text(format!("[Contact] {name}\n{}", text(&contact["vcard"])).trim_end()))
    } else {
        message.get("sticker").map(parse_sticker)
    }
}

/// Most stickers name their emoji. Browsers cannot play an animated one, so its thumbnail is preferred.
fn parse_sticker(sticker: &Value) -> Content {
    if let Some(emoji) = sticker["emoji"].as_str() {
        return Content::Described(format!("[Sticker] {emoji}"));
    }
    let file = Media { id: text(&sticker.get("thumbnail").unwrap_or(sticker)["file_id"]), name: "sticker".into() };
    Content::Message { text: String::new(), files: vec![file] }
}

/// The text or the caption, with the URL after each link that hides behind words. Offsets are in UTF-16 code units.
fn written(message: &Value) -> Option<String> {
    let fields = [("text", "entities"), ("caption", "caption_entities")];
    let (plain, entities) =
        fields.into_iter().find_map(|(name, list)| Some((message[name].as_str()?, &message[list])))?;
    let link = |entity: &Value| {
        let end = entity["offset"].as_u64()?.saturating_add(entity["length"].as_u64()?);
        Some((end, entity["url"].as_str()?.to_owned()))
    };
    let mut links: Vec<(u64, String)> = entities.as_array().into_iter().flatten().filter_map(link).collect();
    links.sort();
    let (mut links, mut full, mut offset) = (links.into_iter().peekable(), String::new(), 0);
    for char in plain.chars() {
        full.push(char);
        offset += char.len_utf16() as u64;
        while let Some((_, url)) = links.next_if(|(end, _)| *end <= offset) {
            full += &format!(" ({url})");
        }
    }
    Some(full)
}

/// Joins the fields that are present.
fn join(object: &Value, fields: &[&str], separator: &str) -> String {
    let values = fields.iter().map(|field| text(&object[field])).filter(|value| !value.is_empty());
    values.collect::<Vec<_>>().join(separator)
}
