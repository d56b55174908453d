//! Names the field of a JSON body that has the wrong type or value.

use actix_web::error::JsonPayloadError;
use actix_web::web::Bytes;
use actix_web::{HttpMessage, HttpRequest};
use node_base::http::problem::{Problem, of_body};
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The Rust type names that end serde's error messages, each with a plain description that replaces it.
const TYPE_NAMES: [(&str, &str); 7] = [
    ("u8", "a whole number from 0 to 255"),
    ("u16", "a whole number from 0 to 65535"),
    ("u32", "a whole number from 0 to 4294967295"),
    ("u64", "a whole number, 0 or more"),
    ("usize", "a whole number, 0 or more"),
    ("f32", "a number"),
    ("f64", "a number"),
];

/// The body of a request, kept in its extensions so that an error's position can be looked up.
pub struct JsonText(pub Bytes);

/// The refusal for a body that the `Json` extractor could not read.
pub fn refusal(error: &JsonPayloadError, request: &HttpRequest) -> Problem {
    match (error, request.extensions().get::<JsonText>()) {
        (JsonPayloadError::Deserialize(error), Some(JsonText(json))) if error.is_data() => describe(error, json),
        _ => of_body(error),
    }
}

/// Like `serde_json::from_value`.
/// # Errors
/// 400 with the path of the wrong field.
pub fn from_value<T: DeserializeOwned>(value: &Value) -> Result<T, Problem> {
    from_slice(value.to_string().as_bytes())
}

/// Like `serde_json::from_slice`.
/// # Errors
/// 400 with the path of the wrong field.
pub fn from_slice<T: DeserializeOwned>(json: &[u8]) -> Result<T, Problem> {
    serde_json::from_slice(json).map_err(|error| describe(&error, json))
}

fn describe(error: &serde_json::Error, json: &[u8]) -> Problem {
    let (line, column, text) = (error.line(), error.column(), error.to_string());
    let text = text.strip_suffix(&format!(" at line {line} column {column}")).unwrap_or(&text);
    let renamed = |(rust, plain): (&str, &str)| {
        Some(format!("{}expected {plain}", text.strip_suffix(rust)?.strip_suffix("expected ")?))
    };
    let text = TYPE_NAMES.into_iter().find_map(renamed).unwrap_or_else(|| text.to_owned());
    let earlier_lines = json.split_inclusive(|byte| *byte == b'\n').take(line.saturating_sub(1));
    let offset = earlier_lines.map(<[u8]>::len).sum::<usize>() + column;
    let path = path_at_end(&json[..offset.min(json.len())]);
    Problem::bad_request(if path.is_empty() { text } else { format!("{path}: {text}") })
}

enum Step<'a> {
    /// `None` until the member's name has been read.
    Member(Option<&'a [u8]>),
    Index(usize),
}

/// Takes a prefix of a JSON text, and returns the path of the value at its end, such as `routes[2].team`.
fn path_at_end(json: &[u8]) -> String {
    let (mut steps, mut last_string) = (Vec::new(), &json[..0]);
    let mut bytes = json.iter().enumerate();
    while let Some((start, byte)) = bytes.next() {
        match (byte, steps.last_mut()) {
            (b'"', _) => {
                let mut is_escaped = false;
                let end = bytes.find(|(_, byte)| {
                    let is_end = **byte == b'"' && !is_escaped;
                    is_escaped = **byte == b'\\' && !is_escaped;
                    is_end
                });
                last_string = &json[start + 1..end.map_or(json.len(), |(end, _)| end)];
            }
            (b':', Some(Step::Member(name))) => *name = Some(last_string),
            (b',', Some(Step::Member(name))) => *name = None,
            (b',', Some(Step::Index(index))) => *index += 1,
            (b'{', _) => steps.push(Step::Member(None)),
            (b'[', _) => steps.push(Step::Index(0)),
            (b'}' | b']', _) => drop(steps.pop()),
            _ => {}
        }
    }
    let parts = steps.iter().filter_map(|step| match step {
        Step::Member(name) => name.map(|name| format!(".{}", String::from_utf8_lossy(name))),
        Step::Index(index) => Some(format!("[{index}]")),
    });
    parts.collect::<String>().trim_start_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_sockets::triggers::Rule;

    #[test]
    fn a_wrong_type_is_refused_with_the_path_of_its_field() {
        for (json, start) in [
            (
                r#"{"text":"x","again":{"days":20.0}}"#,
                "again.days: invalid type: floating point `20.0`, expected a whole",
            ),
            ("{\n \"text\": \"{[\\\",:\",\n \"again\": {\"days\": \"20\"}\n}", "again.days: invalid type: string"),
            (r#"{"text":"好","when":[{"is":["a",7]}]}"#, "when[0].is[1]: invalid type"),
            (r#"{"when":[],"text":{"a":1}}"#, "text: invalid type: map"),
            (
                r#"{"text":"x","priority":300}"#,
                "priority: invalid value: integer `300`, expected a whole number from 0 to 255",
            ),
            (r#"{"text":"x","when":[{"open":true,"moon":1}]}"#, "when[0]: unknown field `moon`"),
            (r#"{"priority":1}"#, "missing field `text`"),
        ] {
            let direct = describe(&serde_json::from_str::<Rule>(json).unwrap_err(), json.as_bytes()).detail;
            assert!(direct.starts_with(start), "{direct}");
            assert_eq!(from_value::<Rule>(&serde_json::from_str(json).unwrap()).unwrap_err().detail, direct);
        }
    }
}
