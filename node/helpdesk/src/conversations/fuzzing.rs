//! The body and seeds of the fuzz target `ticket_body`.

use super::ticket_body::{NewTicket, content_bytes};
use proto::client::limits::{ATTACHMENTS_PER_MESSAGE_MAX, TEXT_BYTES_MAX};
use serde_json::Value;

/// Reads the bytes as the body of a request that creates a ticket.
/// # Panics
/// An accepted ticket is empty or exceeds a limit, or the scan for the files' contents disagrees with a JSON parser.
pub fn run(bytes: &[u8]) {
    if let Ok(ticket) = NewTicket::parse(bytes) {
        let text = ticket.text.unwrap_or_default();
        let files = ticket.files.unwrap_or_default();
        assert!(!text.trim().is_empty() || !files.is_empty());
        assert!(text.len() <= TEXT_BYTES_MAX && files.len() <= ATTACHMENTS_PER_MESSAGE_MAX);
    }
    // The value is written again, which removes repeated fields and escapes in their names.
    if let Ok(value) = serde_json::from_slice::<Value>(bytes) {
        assert_eq!(content_bytes(format!("{value:#}").as_bytes()), parsed_content_bytes(&value));
    }
}

fn parsed_content_bytes(value: &Value) -> usize {
    let of_field = |(name, field): (&String, &Value)| match field {
        Value::String(_) if name == "content" => field.to_string().len() - r#""""#.len(),
        _ => parsed_content_bytes(field),
    };
    match value {
        Value::Object(fields) => fields.iter().map(of_field).sum(),
        Value::Array(items) => items.iter().map(parsed_content_bytes).sum(),
        _ => 0,
    }
}

pub fn seeds() -> Vec<Vec<u8>> {
    let seeds = [
        r#"{"customer":{"email":"mia@example.org","user":" 17 ","name":"米娅"},"subject":"Order","text":"Hi","mailbox":" "}"#,
        r#"{"customer":{"user":"17"},"subject":"content","files":[{"name":"a\"\\","content" : "AP/+\r\ngA=="}]}"#,
        r#"["content",{"content":["AA=="],"\"content":"AA==","a":{"content":"\":\u00e9"}}]"#,
    ];
    seeds.map(Vec::from).into()
}
