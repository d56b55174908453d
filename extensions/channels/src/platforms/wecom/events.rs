//! Reads the entries that `sync_msg` returns.

use crate::platforms::wechat::{media, text};
use crate::{Content, Context, InboundEvent, Reference, Sender, describe, wire};
use proto::model::channel::FailureReason;
use serde_json::Value;

/// The values of `origin`.
const CUSTOMER: u64 = 3;
const STAFF: u64 = 5;

/// `None`: the entry changes no conversation.
pub fn parse(entry: &Value) -> Option<InboundEvent> {
    let kind = entry["msgtype"].as_str()?;
    let (body, mut id) = (&entry[kind], wire::text(&entry["msgid"]));
    let field = |name: &str| wire::text(&body[name]);
    let content = match (kind, entry["origin"].as_u64()) {
        ("event", _) if body["event_type"] == "user_recall_msg" => {
            id = format!("recall {}", field("recall_msgid"));
            Content::Recall { target: field("recall_msgid") }
        }
        ("event", _) if body["event_type"] == "msg_send_fail" => failure(body)?,
        ("event", _) => return None,
        (_, Some(CUSTOMER)) => message(kind, body),
        ("text", Some(STAFF)) => Content::Echo(text::with_emoji(&field("content"))),
        (_, Some(STAFF)) => Content::Echo(format!("[Sent in WeCom: {}]", wire::one_line(kind, 64))),
        _ => return None,
    };
    let user = entry["external_userid"].as_str().filter(|user| !user.is_empty()).or(body["external_userid"].as_str())?;
    let at_ms = entry["send_time"].as_u64().unwrap_or(0).saturating_mul(1_000);
    Some(InboundEvent { id, from: Sender::new(user), at_ms, content, context: Context::default() })
}

fn message(kind: &str, body: &Value) -> Content {
    let field = |name: &str| wire::text(&body[name]);
    match kind {
        "text" => text::content(&field("content")),
        "image" | "voice" | "video" | "file" => media::content(kind, field("media_id"), String::new()),
        "location" => {
            text::lines(&[field("name"), field("address"), format!("{}, {}", field("latitude"), field("longitude"))])
        }
        "link" => text::lines(&["title", "desc", "url"].map(field)),
        "miniprogram" => text::lines(&["title", "pagepath"].map(field)),
        _ => describe::unknown(kind, body),
    }
}

/// `None`: the message was not ours.
fn failure(event: &Value) -> Option<Content> {
    let (target, code) = (Reference::parse(event["fail_msgid"].as_str()?)?, event["fail_type"].as_u64().unwrap_or(0));
    let (reason, what) = match code {
        1 | 2 => (FailureReason::AccountOff, "the account or the app is turned off in WeCom"),
        4 | 5 => (FailureReason::WindowClosed, "the session has expired or was closed"),
        6 => (FailureReason::QuotaUsed, "no more messages are allowed until the visitor writes"),
        8 => (FailureReason::Other, "the company is not verified in WeCom"),
        10 => (FailureReason::Unreachable, "the visitor refuses messages"),
        11 => (FailureReason::Other, "a member of the company must log in to the WeCom app"),
        12 => (FailureReason::Unsupported, "WeCom does not allow this type of message"),
        _ => (FailureReason::Other, "WeCom could not deliver the message"),
    };
    Some(Content::Failed { target, reason, detail: format!("{what} (failure type {code})") })
}
