//! Splits a response body into server-sent events. A body that is a single JSON object becomes one event.

use std::mem::take;

use crate::Error;
use crate::nesting::JsonDepthTracker;

/// Dify's workflow events contain every retrieved passage, so one event can be much larger than the answer.
const EVENT_BYTES_MAX: usize = 1 << 20;

#[derive(Debug, Default, PartialEq)]
pub(crate) struct Event {
    pub name: Vec<u8>,
    pub data: Vec<u8>,
    /// The service did not stream, and `data` is the entire body.
    pub is_whole_body: bool,
}

#[derive(Default)]
pub(crate) struct Parser {
    body: Body,
    line: Vec<u8>,
    after_cr: bool,
    event: Event,
}

#[derive(Default)]
enum Body {
    #[default]
    Unknown,
    Events,
    Json(JsonDepthTracker),
}

impl Parser {
    /// Returns the event that this byte completes.
    pub fn push(&mut self, byte: u8) -> Result<Option<Event>, Error> {
        if self.line.len() + self.event.data.len() >= EVENT_BYTES_MAX {
            return Err(Error::TooLong);
        }
        match &mut self.body {
            Body::Unknown => {
                self.body = match byte {
                    // White space or a byte order mark.
                    b' ' | b'\t' | b'\r' | b'\n' | 0xEF | 0xBB | 0xBF => return Ok(None),
                    b'{' => Body::Json(JsonDepthTracker::default()),
                    b':' | b'a'..=b'z' => Body::Events,
                    _ => return Err(Error::Protocol),
                };
                self.push(byte)
            }
            Body::Json(nesting) => {
                nesting.push(byte.into());
                self.event.data.push(byte);
                Ok(nesting.is_closed().then(|| Event { is_whole_body: true, ..take(&mut self.event) }))
            }
            Body::Events => {
                let after_cr = std::mem::replace(&mut self.after_cr, byte == b'\r');
                match byte {
                    b'\n' if after_cr => {}
                    b'\n' | b'\r' => return Ok(self.end_line()),
                    _ => self.line.push(byte),
                }
                Ok(None)
            }
        }
    }

    /// Returns the last event of a body that ends without a blank line.
    pub fn finish(&mut self) -> Option<Event> {
        self.end_line().or_else(|| self.end_line())
    }

    fn end_line(&mut self) -> Option<Event> {
        if self.line.is_empty() {
            let mut event = take(&mut self.event);
            // Removes the line break after the last data line. An event without data is dropped.
            return event.data.pop().map(|_| event);
        }
        let mut parts = self.line.splitn(2, |&byte| byte == b':');
        let (field, value) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
        match field {
            b"event" => self.event.name = value.trim_ascii().to_vec(),
            b"data" => {
                self.event.data.extend(value.strip_prefix(b" ").unwrap_or(value));
                self.event.data.push(b'\n');
            }
            _ => {}
        }
        self.line.clear();
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn events(body: &str) -> Vec<String> {
        let mut parser = Parser::default();
        let mut events: Vec<_> = body.bytes().filter_map(|byte| parser.push(byte).unwrap()).collect();
        events.extend(parser.finish());
        events.into_iter().map(|e| String::from_utf8([e.name, e.data].join(&b'=')).unwrap()).collect()
    }

    #[test]
    fn every_line_ending_gives_the_same_events() {
        let body = "\u{feff}: comment\n\nevent: ping\n\nid: 1\nevent:a\ndata:一\ndata:  two\ndata\n\n\ndata: x:y\n\n";
        for ending in ["\n", "\r\n", "\r"] {
            assert_eq!(events(&body.replace('\n', ending)), ["a=一\n two\n", "=x:y"]);
        }
    }

    #[test]
    fn last_event_needs_no_blank_line() {
        assert_eq!(events("data: a"), ["=a"]);
        assert_eq!(events("data: a\n"), ["=a"]);
    }

    #[test]
    fn json_body_ends_at_its_closing_brace() {
        assert_eq!(events("\n{\"a\": \"}\\\"\",\n\n\"b\": [{}]}"), ["={\"a\": \"}\\\"\",\n\n\"b\": [{}]}"]);
    }
}
