//! The fuzz target for history files.

pub use crate::chatwoot::fuzzing as chatwoot;

use crate::lines::Lines;
use serde_json::Value;
use std::io::Cursor;

pub(crate) const SCHEMA: &str = include_str!("../../../docs/reference/history.schema.json");
/// Lines as database exports write them, with nulls and numbers that must be converted.
const EXPORTED: [&str; 2] = [
    r#"{"type":"customer","id":7.0,"user":18,"emails":[null],"attributes":{"a":1.5,"b":true,"c":null}}"#,
    r#"{"type":"message","id":9,"conversation":4,"at_ms":1.7e12,"from":"system","headers":{"cc":null,"to":[1]}}"#,
];

/// # Panics
/// A valid line cannot be found again, or changes when it is written and read.
pub fn run(bytes: &[u8]) {
    let (mut lines, mut again) = (Lines::new(Cursor::new(bytes)), Lines::new(Cursor::new(bytes)));
    while let Some((place, line)) = lines.read().expect("memory can be read") {
        let Ok(line) = line else {
            drop(lines.identity());
            continue;
        };
        assert_eq!(again.read_at(place).expect("the line is valid"), line);
        let written = serde_json::to_vec(&line).expect("a line is plain data");
        assert_eq!(serde_json::from_slice(&written).ok(), Some(line));
    }
    drop(crate::index::Index::read(&mut Lines::new(Cursor::new(bytes)), u64::MAX, |_| Ok(()), |_, _, _| {}));
}

/// The examples of the schema, each alone and together as a file, and exported lines.
pub fn seeds() -> Vec<Vec<u8>> {
    let schema: Value = serde_json::from_str(SCHEMA).expect("the schema is JSON");
    let kinds = schema["oneOf"].as_array().into_iter().flatten();
    let mut lines: Vec<String> = kinds.map(|kind| kind["examples"][0].to_string()).collect();
    lines.push(format!("\u{feff}{}\r\n", lines.join("\r\n")));
    lines.extend(EXPORTED.map(str::to_owned));
    lines.into_iter().map(String::into_bytes).collect()
}
