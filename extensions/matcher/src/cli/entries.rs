//! Reads the entries of a knowledge base from JSON Lines or a JSON array.

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::Value;

/// Other fields, such as those of an export, are ignored.
#[derive(Deserialize)]
pub(super) struct Entry {
    pub name: String,
    #[serde(default)]
    pub questions: Vec<String>,
    pub answer: String,
    on: Option<bool>,
}

/// Returns the entries that a bot can send: those that are on and have phrasings.
pub(super) fn parse(bytes: &[u8]) -> Result<Vec<Entry>> {
    let mut entries: Vec<Entry> = Vec::new();
    for value in serde_json::Deserializer::from_str(&knowledge::decode_text(bytes)?.0).into_iter::<Value>() {
        let mut value = value.context("invalid JSON")?;
        let items = match value.get_mut("entries").map(Value::take).unwrap_or(value) {
            Value::Array(items) => items,
            item => vec![item],
        };
        for item in items {
            let number = entries.len() + 1;
            entries.push(serde_json::from_value(item).with_context(|| format!("entry {number} is invalid"))?);
        }
    }
    entries.retain(|entry| entry.on != Some(false) && !entry.questions.is_empty());
    ensure!(!entries.is_empty(), "the file has no entry with questions");
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_arrays_and_api_pages_give_the_same_entries() {
        let (entry, passage) = (r#"{"name":"a","questions":["b"],"answer":"c"}"#, r#"{"name":"d","answer":"e"}"#);
        for file in [format!("{entry}\n{passage}"), format!("[{entry}]"), format!(r#"{{"entries":[{entry}]}}"#)] {
            assert!(matches!(&parse(file.as_bytes()).unwrap()[..], [only] if only.name == "a"), "{file}");
        }
        assert!(parse(passage.as_bytes()).is_err() && parse(br#"{"text":"a"}"#).is_err());
    }
}
