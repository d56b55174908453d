//! Reads the lines of a history file.
//! Invariant: memory is bounded by `LINE_BYTES_MAX`, and an invalid line does not affect the next one.

use crate::check;
use crate::format::{LINE_BYTES_MAX, Line};
use std::io::{self, BufRead, BufReader, Read, Seek};

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The position of a line in the file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Place {
    /// The line number, starting at 1. Empty lines are counted.
    pub number: u64,
    pub offset: u64,
}

pub struct Lines<R> {
    input: BufReader<R>,
    /// The number of the last line, and the offset of the next.
    at: Place,
    bytes: Vec<u8>,
}

impl<R: Read + Seek> Lines<R> {
    pub fn new(input: R) -> Lines<R> {
        Lines { input: BufReader::new(input), at: Place::default(), bytes: Vec::new() }
    }

    /// Reads the next line that is not empty, or returns the reason why it is invalid.
    pub fn read(&mut self) -> io::Result<Option<(Place, Result<Line, String>)>> {
        loop {
            self.bytes.clear();
            let limit = LINE_BYTES_MAX + BYTE_ORDER_MARK.len() + "\r\n".len();
            let mut length = self.input.by_ref().take(limit as u64).read_until(b'\n', &mut self.bytes)?;
            if length == 0 {
                return Ok(None);
            }
            let is_cut = length == limit && !self.bytes.ends_with(b"\n");
            if is_cut {
                length += self.input.skip_until(b'\n')?;
            }
            let place = Place { number: self.at.number + 1, offset: self.at.offset };
            self.at = Place { number: place.number, offset: place.offset + length as u64 };
            let text = self.bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&self.bytes).trim_ascii();
            if is_cut || text.len() > LINE_BYTES_MAX {
                return Ok(Some((place, Err("the line is longer than 1 MiB".to_owned()))));
            }
            if !text.is_empty() {
                return Ok(Some((place, parse(text))));
            }
        }
    }

    /// Reads a valid line again.
    pub fn read_at(&mut self, place: Place) -> io::Result<Line> {
        self.input.seek_relative(place.offset as i64 - self.at.offset as i64)?;
        self.at = Place { number: place.number - 1, offset: place.offset };
        self.read()?.and_then(|(_, line)| line.ok()).ok_or_else(changed)
    }
}

pub fn changed() -> io::Error {
    io::Error::other("the file has changed during the import")
}

fn parse(text: &[u8]) -> Result<Line, String> {
    let text = std::str::from_utf8(text).map_err(|_| "the line is not UTF-8")?;
    check::require(text.starts_with('{'), "the line is not a JSON object")?;
    let line: Line = serde_json::from_str(text).map_err(|error| cause_of(&error))?;
    check::line(&line).map(|()| line)
}

/// The parser's message, without the value that it quotes and without its own line number.
fn cause_of(error: &serde_json::Error) -> String {
    if !error.is_data() {
        return format!("invalid JSON at column {}", error.column());
    }
    let text = error.to_string();
    let text = text.rsplit_once(" at line ").filter(|_| error.line() > 0).map_or(text.as_str(), |(start, _)| start);
    match text.rsplit_once(", expected ") {
        Some((_, expected)) if !text.starts_with("unknown field") => format!("a value is invalid: expected {expected}"),
        _ => check::one_line(text, 200),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use std::io::Cursor;

    const LABEL: &str = r#"{"type":"label","name":"vip"}"#;

    fn read_all(bytes: &[u8]) -> Vec<(u64, Result<Line, String>)> {
        let mut lines = Lines::new(Cursor::new(bytes));
        std::iter::from_fn(|| lines.read().unwrap()).map(|(place, line)| (place.number, line)).collect()
    }

    #[test]
    fn byte_order_mark_crlf_and_empty_lines_make_no_difference() {
        let label = parse(LABEL.as_bytes());
        assert!(label.is_ok());
        assert_eq!(read_all(format!("{LABEL}\n{LABEL}\n").as_bytes()), [(1, label.clone()), (2, label.clone())]);
        let odd = format!("\u{feff}{LABEL}\r\n\r\n \t\n{LABEL}");
        assert_eq!(read_all(odd.as_bytes()), [(1, label.clone()), (4, label)]);
    }

    #[test]
    fn line_size_limit_is_exact_and_spares_the_next_line() {
        let empty = r#"{"type":"canned","shortcut":"a","text":""}"#;
        for (start, end) in [("", "\n"), ("\u{feff}", "\r\n")] {
            for extra in [0, 1, 4, 5, 6, LINE_BYTES_MAX] {
                let line = empty.replace("\"\"", &format!("\"{}\"", "x".repeat(LINE_BYTES_MAX - empty.len() + extra)));
                let found = read_all(format!("{start}{line}{end}{LABEL}").as_bytes());
                let causes: Vec<_> = found.into_iter().map(|(number, line)| (number, line.err())).collect();
                assert_eq!(causes, [(1, (extra > 0).then(|| "the line is longer than 1 MiB".to_owned())), (2, None)]);
            }
        }
    }

    #[test]
    fn causes_say_what_is_wrong_and_quote_no_value() {
        let message = |field: &str, value: Value| {
            let mut line = json!({ "type": "message", "id": "1", "conversation": "1", "at_ms": 1, "from": "customer", "text": "a" });
            line[field] = value;
            line.to_string().into_bytes()
        };
        for (line, expected) in [
            (b"{\"type\":\"secret".to_vec(), "invalid JSON at column"),
            (b"[\"secret\"]".to_vec(), "not a JSON object"),
            (b"{\xff}".to_vec(), "not UTF-8"),
            (br#"{"type":"label"}"#.to_vec(), "missing field `name`"),
            (message("type", json!("secret")), "expected one of"),
            (message("at_ms", json!("secret")), "expected u64"),
            (message("at_ms", json!(1_700_000_000)), "not seconds"),
            (message("txet", json!("secret")), "unknown field `txet`"),
            (message("from", json!("secret")), "from: must be"),
            (message("private", json!(true)), "private:"),
            (message("files", json!([{ "path": "files/../secret", "name": "a" }])), "inside files/"),
            (message("files", json!([{ "path": "/secret", "name": "a" }])), "inside files/"),
        ] {
            let cause = parse(&line).unwrap_err();
            assert!(cause.contains(expected) && !cause.contains("secret"), "{cause}");
        }
    }

    #[test]
    fn schema_has_a_valid_example_with_every_field() {
        let schema: Value = serde_json::from_str(crate::fuzzing::SCHEMA).unwrap();
        let names =
            |object: &Value| object.as_object().unwrap().keys().cloned().collect::<std::collections::BTreeSet<_>>();
        assert_eq!(schema["oneOf"].as_array().unwrap().len(), 7);
        for kind in schema["oneOf"].as_array().unwrap() {
            let example = &kind["examples"][0];
            assert_eq!(json!(parse(example.to_string().as_bytes()).unwrap()), *example);
            assert_eq!(names(example), names(&kind["properties"]));
        }
    }
}
