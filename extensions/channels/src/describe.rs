//! Lists the texts of a payload whose type Everdesk does not support, so that agents can read it.
//! Invariant: the result has a bounded size, and says so if something is missing.

use crate::Content;
use crate::wire::one_line;
use serde_json::Value;

/// The longest description, in bytes.
const DESCRIPTION_BYTES_MAX: usize = 48 << 10;
/// The deepest nesting that is read.
const DEPTH_MAX: usize = 16;
const CUT_OFF: &str = "[The rest is too long to show]";
/// Fields that only describe a file or the layout, in lowercase and without underscores.
const TECHNICAL: &str = "id fileid fileuniqueid filesize filekey imagekey mediaid thumbmediaid thumbnail sha256 hash \
    mimetype width height tag entities textentities titleentities captionentities msgtype persistentid ctwaclid";

/// A message of this type with its texts, or a placeholder if it has none.
pub(crate) fn unknown(kind: &str, payload: &Value) -> Content {
    let kind = one_line(kind, 64).replace('_', " ");
    match texts(payload).as_str() {
        "" => Content::Unsupported(kind),
        texts => Content::Described(format!("[{kind}]\n{texts}")),
    }
}

/// One line for each text or number, after the name of its field.
pub(crate) fn texts(payload: &Value) -> String {
    let mut lines = String::new();
    add_lines(&mut lines, "", payload, 0);
    shortened(lines.trim_end(), DESCRIPTION_BYTES_MAX)
}

/// The start of a text, with a last line that says that there is more.
pub(crate) fn shortened(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text.to_owned();
    }
    format!("{}\n{CUT_OFF}", &text[..text.floor_char_boundary(bytes_max - CUT_OFF.len() - 1)])
}

/// An object without the fields in `names`, which are separated by spaces.
pub(crate) fn without(object: &Value, names: &str) -> Value {
    let fields = object.as_object().into_iter().flatten().filter(|(name, _)| !is_listed(names, name));
    Value::Object(fields.map(|(name, value)| (name.clone(), value.clone())).collect())
}

fn is_listed(names: &str, name: &str) -> bool {
    names.split(' ').any(|known| known == name)
}

fn add_lines(lines: &mut String, name: &str, value: &Value, depth: usize) {
    if lines.len() > 2 * DESCRIPTION_BYTES_MAX {
        return;
    }
    let text = match value {
        Value::Null | Value::Bool(_) => return,
        _ if depth == DEPTH_MAX => CUT_OFF.to_owned(),
        Value::Number(number) => number.to_string(),
        Value::String(text) => match serde_json::from_str::<Value>(text) {
            // Forwarded messages are nested as JSON strings.
            Ok(nested @ Value::Object(_)) => return add_lines(lines, name, &nested, depth + 1),
            _ => text.trim().to_owned(),
        },
        Value::Array(items) => {
            for item in items {
                add_lines(lines, name, item, depth + 1);
            }
            return;
        }
        Value::Object(fields) => {
            for (name, value) in fields {
                if !is_listed(TECHNICAL, &name.to_ascii_lowercase().replace('_', "")) {
                    add_lines(lines, name, value, depth + 1);
                }
            }
            return;
        }
    };
    if !text.is_empty() {
        let (name, separator) = (one_line(name, 64).replace('_', " "), if name.is_empty() { "" } else { ": " });
        lines.extend([name.as_str(), separator, text.as_str(), "\n"]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn nested_texts_are_listed_without_technical_fields() {
        let item = json!({ "msg_content": r#"{"msgtype":"text","text":{"content":"Late"}}"#, "sender_name": "Bo" });
        let payload = json!({ "item": [item], "media_id": "m1", "order_id": 17, "title": " " });
        let expected = "[merged msg]\ncontent: Late\nsender name: Bo\norder id: 17";
        assert_eq!(unknown("merged_msg", &payload), Content::Described(expected.into()));
        assert_eq!(unknown("sticker", &json!({ "file_key": "k" })), Content::Unsupported("sticker".into()));
    }

    #[test]
    fn a_large_or_deep_payload_is_cut_off_visibly() {
        let long = texts(&json!(vec!["好".repeat(1_000); 100]));
        assert!(long.len() <= DESCRIPTION_BYTES_MAX && long.ends_with(CUT_OFF));
        assert_eq!(texts(&(0..40).fold(json!("a"), |inner, _| json!([inner]))), CUT_OFF);
    }
}
