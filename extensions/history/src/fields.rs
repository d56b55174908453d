//! Converts a JSON object into a line. It accepts what database exports write: `null` for an absent value, numbers as
//! IDs, times with a fraction, and numbers and booleans as attributes.
//! Invariant: an error names the field, and quotes no value.

use crate::batch::CAUSE_BYTES_MAX;
use crate::check::one_line;
use crate::format::Line;
use serde::Deserialize;
use serde_json::{Value, json};

const ID_FIELDS: [&str; 5] = ["id", "user", "customer", "agent", "conversation"];
/// From this size on, the parser may have rounded a number that it could not read as an integer.
const EXACT_MAX: f64 = (1_u64 << 53) as f64;

pub fn parse(text: &str) -> Result<Line, String> {
    // Most lines need no conversion, and this is faster.
    match serde_json::from_str(text) {
        Ok(line) => return Ok(line),
        Err(error) if error.to_string().starts_with("duplicate field") => return Err(message_of(&error)),
        Err(_) => {}
    }
    let mut object: Value =
        serde_json::from_str(text).map_err(|error| format!("invalid JSON at column {}", error.column()))?;
    remove_nulls(&mut object);
    convert_numbers(&mut object);
    Line::deserialize(&object).map_err(|error| cause_of(&object, &error))
}

/// The text of an ID, which is a string or a whole number.
pub fn id_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) if !number.is_f64() => Some(number.to_string()),
        _ => value.as_f64().filter(|id| id.fract() == 0.0 && id.abs() < EXACT_MAX).map(|id| id.to_string()),
    }
}

/// The parser limits the depth to 128.
fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        Value::Array(items) => {
            items.retain(|item| !item.is_null());
            items.iter_mut().for_each(remove_nulls);
        }
        _ => {}
    }
}

fn convert_numbers(object: &mut Value) {
    for name in ID_FIELDS {
        if let Some(id) = id_of(&object[name]) {
            object[name] = id.into();
        }
    }
    if let Some(at_ms) = object["at_ms"].as_f64().filter(|at_ms| (0.0..EXACT_MAX).contains(at_ms)) {
        object["at_ms"] = (at_ms as u64).into();
    }
    let Some(Value::Object(attributes)) = object.get_mut("attributes") else { return };
    for value in attributes.values_mut() {
        let is_exact = !value.is_f64() || value.as_f64().is_some_and(|number| number.abs() < EXACT_MAX);
        if value.is_boolean() || (value.is_number() && is_exact) {
            *value = value.to_string().into();
        }
    }
}

fn cause_of(object: &Value, error: &serde_json::Error) -> String {
    let message = message_of(error);
    let names_field = message.starts_with("missing field") || message.starts_with("unknown field");
    let text = error.to_string();
    let Some((_, expected)) = text.rsplit_once(", expected ").filter(|_| !names_field) else { return message };
    let is_wrong = |mut part: Value| {
        part["type"] = object["type"].clone();
        Line::deserialize(&part).is_err_and(|error| !error.to_string().starts_with("missing field"))
    };
    let path = path_of_fault(object, &is_wrong);
    let field = path.strip_prefix('.').unwrap_or("type");
    one_line(&format!("{field}: expected {}", in_json_terms(expected)), CAUSE_BYTES_MAX)
}

/// The path to the first part of `value` that is wrong on its own, such as `.headers.to`. Serde cannot track the path
/// inside a tagged enum.
fn path_of_fault(value: &Value, is_wrong: &dyn Fn(Value) -> bool) -> String {
    let path = match value {
        Value::Object(fields) if !is_wrong(json!({})) => fields.iter().find_map(|(name, field)| {
            let is_wrong = |part: Value| is_wrong(json!({ name: part }));
            is_wrong(field.clone()).then(|| format!(".{name}{}", path_of_fault(field, &is_wrong)))
        }),
        Value::Array(items) if !is_wrong(json!([])) => items.iter().find_map(|item| {
            let is_wrong = |part: Value| is_wrong(json!([part]));
            is_wrong(item.clone()).then(|| path_of_fault(item, &is_wrong))
        }),
        _ => None,
    };
    path.unwrap_or_default()
}

fn in_json_terms(expected: &str) -> &str {
    match expected {
        "u8" => "a small whole number",
        "u32" | "u64" => "a whole number",
        "a sequence" => "an array",
        "string or map" | "variant identifier" => "a string",
        _ if expected == "a map" || expected.starts_with("struct ") => "an object",
        _ => expected,
    }
}

/// The parser's message, without its own line number.
fn message_of(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let start = text.rsplit_once(" at line ").filter(|_| error.line() > 0).map_or(text.as_str(), |(start, _)| start);
    one_line(start, CAUSE_BYTES_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn null_is_absent_and_numbers_are_ids_and_attributes() {
        for (exported, plain) in [
            (r#"{"type":"agent","id":3,"name":"Ann","email":null}"#, r#"{"type":"agent","id":"3","name":"Ann"}"#),
            (
                r#"{"type":"customer","id":7.0,"user":18446744073709551615,"emails":[null],"phones":null}"#,
                r#"{"type":"customer","id":"7","user":"18446744073709551615"}"#,
            ),
            (
                r#"{"type":"conversation","id":4,"agent":3,"state":null,"attributes":{"a":3,"b":1.5,"c":true,"d":null}}"#,
                r#"{"type":"conversation","id":"4","agent":"3","attributes":{"a":"3","b":"1.5","c":"true"}}"#,
            ),
            (
                r#"{"type":"message","id":9,"conversation":4,"at_ms":1,"from":"system","headers":{"cc":null}}"#,
                r#"{"type":"message","id":"9","conversation":"4","at_ms":1,"from":"system","headers":{}}"#,
            ),
        ] {
            assert_eq!(parse(exported), Ok(serde_json::from_str(plain).unwrap()));
        }
    }

    #[test]
    fn a_time_loses_its_fraction() {
        let line = |at_ms: &str| {
            format!(r#"{{"type":"message","id":"9","conversation":"4","at_ms":{at_ms},"from":"system"}}"#)
        };
        for exported in ["1700000000123.000000", "1700000000123.456", "1.700000000123e12"] {
            assert_eq!(parse(&line(exported)), Ok(serde_json::from_str(&line("1700000000123")).unwrap()));
        }
        assert_eq!(parse(&line("-1.5")).unwrap_err(), "at_ms: expected a whole number");
    }

    #[test]
    fn errors_name_their_field() {
        for (line, cause) in [
            (r#"{"type":"agent","id":"3","name":null}"#, "missing field `name`"),
            (r#"{"type":"agent","id":"3","id":"4","name":"Ann"}"#, "duplicate field `id`"),
            (r#"{"type":"agent","name":"Ann","id":1.5}"#, "id: expected a string"),
            (r#"{"type":"customer","id":1,"phones":[5550147]}"#, "phones: expected a string"),
            (r#"{"type":"customer","id":1,"emails":"mia@home.example"}"#, "emails: expected an array"),
            (
                r#"{"type":"customer","attributes":{"a":1,"b":123456789012345678901}}"#,
                "attributes.b: expected a string",
            ),
            (r#"{"type":"conversation","id":1,"state":"done"}"#, "state: expected `closed` or `open`"),
            (r#"{"type":"conversation","id":1,"rating":5}"#, "rating: expected an object"),
            (r#"{"type":"message","files":[{"path":"a","name":7}]}"#, "files.name: expected a string"),
            (r#"{"type":"message","headers":{"to":[],"verified":1}}"#, "headers.verified: expected a boolean"),
        ] {
            assert_eq!(parse(line).unwrap_err(), cause);
        }
    }
}
