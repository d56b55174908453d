//! Reads the lines of a history file.
//! Invariant: a line needs at most `LINE_BYTES_MAX` of memory, and an invalid line does not affect the next one.

use crate::format::{LINE_BYTES_MAX, Line};
use crate::{check, fields};
use serde_json::Value;
use std::io::{self, BufRead, BufReader, Read, Seek};

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";
const NAME_BYTES_MAX: usize = 300;

/// The position of a line in the file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Place {
    /// The line number, starting at 1. Empty lines are counted.
    pub number: u64,
    pub offset: u64,
}

/// What can be read of a line, even if it is invalid.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Identity {
    /// Such as `message 9 of conversation 42`. Empty if the line has no ID.
    pub name: String,
    /// The conversation of a message.
    pub conversation: Option<String>,
}

pub struct Lines<R> {
    input: BufReader<R>,
    /// The number of the last line, and the offset of the next.
    at: Place,
    bytes: Vec<u8>,
    /// The offset of each line that was read so far.
    offsets: Vec<u64>,
}

impl<R: Read + Seek> Lines<R> {
    pub fn new(input: R) -> Lines<R> {
        Lines { input: BufReader::new(input), at: Place::default(), bytes: Vec::new(), offsets: Vec::new() }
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
            if place.number > self.offsets.len() as u64 {
                self.offsets.push(place.offset);
            }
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
        self.seek(place)?;
        self.read()?.and_then(|(_, line)| line.ok()).ok_or_else(changed)
    }

    /// Identifies the line that was read last.
    pub fn identity(&self) -> Identity {
        let text = String::from_utf8_lossy(&self.bytes);
        let object = serde_json::from_str::<Value>(&text).ok();
        let field = |name: &str| match &object {
            Some(object) => fields::id_of(&object[name]),
            None => fields::id_of(&find_field(&text, name)?),
        };
        let conversation = field("conversation");
        let id = ["id", "name", "shortcut"].into_iter().find_map(field);
        let own = field("type").zip(id).map(|(kind, id)| format!("{kind} {id}"));
        let parts: Vec<String> =
            own.into_iter().chain(conversation.iter().map(|id| format!("conversation {id}"))).collect();
        Identity { name: check::one_line(&parts.join(" of "), NAME_BYTES_MAX), conversation }
    }

    /// Identifies a line that was read before.
    pub fn identity_of(&mut self, number: u64) -> io::Result<Identity> {
        let offset = number.checked_sub(1).and_then(|at| self.offsets.get(at as usize));
        let Some(&offset) = offset else { return Ok(Identity::default()) };
        self.seek(Place { number, offset })?;
        self.read().map(|_| self.identity())
    }

    fn seek(&mut self, place: Place) -> io::Result<()> {
        self.input.seek_relative(place.offset as i64 - self.at.offset as i64)?;
        self.at = Place { number: place.number - 1, offset: place.offset };
        Ok(())
    }
}

pub fn changed() -> io::Error {
    io::Error::other("the file has changed during the import")
}

fn parse(text: &[u8]) -> Result<Line, String> {
    let text = std::str::from_utf8(text).map_err(|_| "the line is not UTF-8")?;
    check::require(text.starts_with('{'), "the line is not a JSON object")?;
    let line = fields::parse(text)?;
    check::line(&line).map(|()| line)
}

/// The first value of a field in a text that is not valid JSON. Quotation marks inside strings are escaped, so they do
/// not match.
fn find_field(text: &str, name: &str) -> Option<Value> {
    text.match_indices(&format!("\"{name}\"")).find_map(|(at, key)| {
        let rest = text[at + key.len()..].trim_start().strip_prefix(':')?;
        serde_json::Deserializer::from_str(rest).into_iter().next()?.ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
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
            (message("type", json!("secret")), "type: expected one of"),
            (message("at_ms", json!("secret")), "at_ms: expected a whole number"),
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
    fn invalid_lines_are_identified_as_far_as_possible() {
        let file = [
            &br#"{"type":"message","id":9,"conversation":42,"at_ms":"now"}"#[..],
            br#"{"type":"message","text":"\"conversation\": 1","conversation" : "a","id":"b"#,
            b"{\"type\":\"label\",\"name\":\"vip\",\"color\":\"\xff\"}",
            b"oops",
        ];
        let mut lines = Lines::new(Cursor::new(file.join(&b'\n')));
        while lines.read().unwrap().is_some() {}
        for (number, name, conversation) in [
            (3, "label vip", None),
            (1, "message 9 of conversation 42", Some("42")),
            (2, "conversation a", Some("a")),
            (4, "", None),
            (5, "", None),
        ] {
            let expected = Identity { name: name.to_owned(), conversation: conversation.map(str::to_owned) };
            assert_eq!(lines.identity_of(number).unwrap(), expected);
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
