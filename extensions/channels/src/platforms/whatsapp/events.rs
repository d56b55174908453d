//! Reads the messages, echoes and statuses of a WhatsApp webhook.
//! Invariant: every message with an id becomes an event, and an unreadable item never hides the items after it.

use crate::wire::{one_line, text};
use crate::{Content, Context, Failure, InboundEvent, Media, Reference, Sender, describe};
use proto::model::channel::FailureReason;
use serde_json::Value;

type Parser = fn(&Value) -> Option<Content>;

/// The lists of a change, with the fields that hold the user's id and phone number.
const LISTS: [(&str, &str, &str, Parser); 3] = [
    ("messages", "from_user_id", "from", |message| Some(with_product(parse_message(message), message))),
    ("message_echoes", "to_user_id", "to", parse_echo),
    ("statuses", "recipient_user_id", "recipient_id", parse_status),
];

/// An app's webhook also gets the events of its other phone numbers, which are skipped.
pub(super) fn parse(body: &Value, phone_number_id: &str) -> Vec<InboundEvent> {
    let changes = list(&body["entry"]).iter().flat_map(|entry| list(&entry["changes"])).map(|change| &change["value"]);
    let mut events = Vec::new();
    for change in changes.filter(|change| change["metadata"]["phone_number_id"] == phone_number_id) {
        for (name, user_field, phone_field, parser) in LISTS {
            let (items, contacts) = (list(&change[name]), list(&change["contacts"]));
            for item in items {
                if !item["group_id"].is_null() || item["recipient_type"] == "group" {
                    events.extend((name == "messages").then(InboundEvent::in_group));
                    continue;
                }
                let (Some(id), Some(content)) = (item["id"].as_str(), parser(item)) else { continue };
                let (user_id, phone) = (text(&item[user_field]), text(&item[phone_field]));
                let is_same = |contact: &&Value| match user_id.as_str() {
                    // In Brazil and Mexico, a message's phone number can differ from the contact's `wa_id`.
                    "" => contact["wa_id"] == phone || (items.len(), contacts.len()) == (1, 1),
                    user_id => contact["user_id"] == user_id,
                };
                let from = sender(contacts.iter().find(is_same).unwrap_or(&Value::Null), user_id, &phone);
                let at_ms = text(&item["timestamp"]).parse::<u64>().unwrap_or(0).saturating_mul(1_000);
                events.extend(successor(item, id, at_ms));
                let context = if name == "messages" { parse_context(item) } else { Context::default() };
                events.push(InboundEvent { id: id.into(), from, at_ms, content, context });
            }
        }
    }
    events
}

/// A user is identified by their business-scoped id, or else their unmodified WhatsApp id.
fn sender(contact: &Value, user_id: String, phone: &str) -> Sender {
    let wa_id = contact["wa_id"].as_str().filter(|id| !id.is_empty()).unwrap_or(phone);
    let facts = vec![
        ("name", text(&contact["profile"]["name"])),
        ("username", text(&contact["profile"]["username"])),
        ("phone", if wa_id.is_empty() { String::new() } else { format!("+{wa_id}") }),
    ];
    let user = [user_id, text(&contact["user_id"]), wa_id.to_owned()].into_iter().find(|id| !id.is_empty());
    Sender { facts, ..Sender::new(user.unwrap_or_default()) }
}

/// The user's new identity, if this is the notice of a changed number.
fn successor(item: &Value, id: &str, at_ms: u64) -> Option<InboundEvent> {
    let system = &item["system"];
    let previous = [&system["previous_user_id"], &item["from_user_id"], &item["from"]];
    let previous = previous.into_iter().find_map(Value::as_str)?.to_owned();
    let from = sender(&Value::Null, text(&system["user_id"]), &text(&system["wa_id"]));
    let is_new = !from.user.is_empty() && from.user != previous;
    is_new.then(|| InboundEvent {
        id: id.into(),
        from,
        at_ms,
        content: Content::Successor { previous },
        ..InboundEvent::in_group()
    })
}

fn parse_message(message: &Value) -> Content {
    let kind = message["type"].as_str().unwrap_or("unknown");
    let body = &message[kind];
    let file = |name: &str| {
        let file = Media { id: text(&body["id"]), name: body["filename"].as_str().unwrap_or(name).into() };
        Content::Message { text: text(&body["caption"]), files: vec![file] }
    };
    match kind {
        "image" | "audio" | "video" | "document" | "sticker" => file(&file_name(kind, &text(&body["mime_type"]))),
        "edit" => match message_text(&body["message"]) {
            Some(written) => Content::Edit { target: text(&body["original_message_id"]), text: written },
            None => Content::Remark("The visitor edited a message, and its new version has no text.".into()),
        },
        "revoke" => Content::Recall { target: text(&body["original_message_id"]) },
        "location" => {
            let [latitude, longitude, name, address, url] =
                ["latitude", "longitude", "name", "address", "url"].map(|field| text(&body[field]));
            Content::text(format!("[Location {latitude}, {longitude}] {name} {address} {url}").trim_end())
        }
        "contacts" => Content::text(list(body).iter().map(contact_line).collect::<Vec<_>>().join("\n")),
        "order" => Content::text(order_text(body)),
        "interactive" if body["type"] == "nfm_reply" => Content::text(form_text(&body["nfm_reply"])),
        "reaction" => Content::reaction(&one_line(&text(&body["emoji"]), 64)),
        "system" => Content::Remark(format!("WhatsApp reports: {}", one_line(&text(&body["body"]), 300))),
        "request_welcome" => Content::Remark("The visitor opened the chat.".into()),
        "unsupported" | "unknown" => Content::Unsupported(body["type"].as_str().unwrap_or("message").into()),
        "text" | "button" | "interactive" => {
            message_text(message).map_or_else(|| describe::unknown(kind, body), Content::text)
        }
        _ => describe::unknown(kind, body),
    }
}

/// Bots need the product of a question too, so it is part of the text.
fn with_product(content: Content, message: &Value) -> Content {
    match (content, text(&message["context"]["referred_product"]["product_retailer_id"])) {
        (Content::Message { text, files }, product) if !product.is_empty() => {
            Content::Message { text: format!("[About the product {product}]\n{text}").trim_end().into(), files }
        }
        (content, _) => content,
    }
}

fn parse_context(message: &Value) -> Context {
    let (context, reaction) = (&message["context"], &message["reaction"]);
    if reaction.is_object() {
        let emoji = one_line(&text(&reaction["emoji"]), 64);
        return Context { quoted: text(&reaction["message_id"]), reaction: Some(emoji), ..Context::default() };
    }
    let mut details = String::new();
    if context["forwarded"] == true || context["frequently_forwarded"] == true {
        details.push_str("It was forwarded.\n");
    }
    if message["referral"].is_object() {
        details += &format!("The visitor came from an ad or a post:\n{}\n", describe::texts(&message["referral"]));
    }
    details += &describe::texts(&describe::without(context, "from from_user_id referred_product"));
    // The id of a question about a product belongs to no message.
    let quoted = if context["referred_product"].is_null() { text(&context["id"]) } else { String::new() };
    Context { quoted, details: details.trim_end().into(), ..Context::default() }
}

/// A message that staff sent from the WhatsApp Business app.
fn parse_echo(echo: &Value) -> Option<Content> {
    let message_text = message_text(echo).unwrap_or_default();
    match echo["type"].as_str()? {
        "text" => Some(Content::Echo(message_text)),
        "edit" | "revoke" | "reaction" => None,
        kind => Some(Content::Echo(
            format!("[Sent from the WhatsApp Business app: {kind}] {message_text}").trim_end().into(),
        )),
    }
}

/// `None` also for the statuses of messages that another system sent.
fn parse_status(status: &Value) -> Option<Content> {
    let target =
        Reference::parse(status["biz_opaque_callback_data"].as_str()?).filter(|target| target.session.is_some())?;
    match status["status"].as_str()? {
        "delivered" => Some(Content::Receipt { target, is_read: false }),
        "read" | "played" => Some(Content::Receipt { target, is_read: true }),
        "failed" => Some(match super::classify_error(&status["errors"][0]) {
            Failure::Refused(reason, detail) => Content::Failed { target, reason, detail },
            failure => Content::Failed { target, reason: FailureReason::Other, detail: failure.to_string() },
        }),
        _ => None,
    }
}

/// The text, the caption, or the label of the selected button.
fn message_text(message: &Value) -> Option<String> {
    let body = &message[message["type"].as_str()?];
    let labels = [&body["button_reply"]["title"], &body["list_reply"]["title"]];
    [&body["body"], &body["caption"], &body["text"]].into_iter().chain(labels).find_map(Value::as_str).map(Into::into)
}

/// Such as `audio.ogg` for `audio/ogg; codecs=opus`.
fn file_name(kind: &str, media_type: &str) -> String {
    match media_type.split(['/', ';']).nth(1) {
        Some("mpeg") => format!("{kind}.mp3"),
        Some(subtype) if kind != "document" => format!("{kind}.{subtype}"),
        _ => kind.into(),
    }
}

/// One line for each item, with its price per unit, and then the customer's note.
fn order_text(order: &Value) -> String {
    let line = |item: &Value| {
        let [quantity, product, price, currency] =
            ["quantity", "product_retailer_id", "item_price", "currency"].map(|field| text(&item[field]));
        format!("\n{quantity} × {product} at {price} {currency}")
    };
    let items: String = list(&order["product_items"]).iter().map(line).collect();
    format!("[Order from the catalog {}]{items}\n{}", text(&order["catalog_id"]), text(&order["text"]))
        .trim_end()
        .into()
}

/// One line for each answer in a WhatsApp Flow or an address form.
fn form_text(reply: &Value) -> String {
    let raw = text(&reply["response_json"]);
    let Ok(Value::Object(answers)) = serde_json::from_str::<Value>(&raw) else { return format!("[Form]\n{raw}") };
    let line = |(name, value): (&String, &Value)| match value.as_str() {
        Some(written) => format!("\n{name}: {written}"),
        None => format!("\n{name}: {value}"),
    };
    let lines: String = answers.iter().filter(|(name, _)| name.as_str() != "flow_token").map(line).collect();
    format!("[Form]{lines}")
}

fn contact_line(contact: &Value) -> String {
    let phones: String = list(&contact["phones"]).iter().map(|phone| format!(" {}", text(&phone["phone"]))).collect();
    let rest = describe::texts(&describe::without(contact, "name phones origin"));
    format!("[Contact] {}{phones}\n{rest}", text(&contact["name"]["formatted_name"])).trim_end().into()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
