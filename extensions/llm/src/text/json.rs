//! Reads the JSON object in a model's output one character at a time, so that its `text` can be streamed.
//! It skips whatever surrounds the object, such as a code fence, and accepts raw line breaks in `text`.

use std::mem::take;

use serde_json::Value;

use crate::Error;
use crate::nesting::JsonDepthTracker;

pub(super) enum Item {
    /// The next character of `text`.
    Text(char),
    /// Any other key with its complete value.
    Field(String, Value),
}

#[derive(Default)]
pub(super) struct ObjectReader {
    position: Position,
    key: String,
    /// The output before the object, or the current value.
    buffer: String,
    has_text: bool,
    high_surrogate: Option<u16>,
}

#[derive(Default)]
enum Position {
    #[default]
    BeforeObject,
    BeforeKey,
    Key,
    BeforeColon,
    BeforeValue,
    Value(JsonDepthTracker),
    Text,
    Escape,
    /// In a `\u` escape, whose digits are in the buffer.
    Unicode,
    AfterText,
    AfterObject,
}

impl ObjectReader {
    pub fn push(&mut self, c: char) -> Result<Option<Item>, Error> {
        use Position::*;
        match (&mut self.position, c) {
            (BeforeObject, '{') => {
                self.buffer.clear();
                self.position = BeforeKey;
            }
            (BeforeObject, _) => self.buffer.push(c),
            (BeforeKey | BeforeColon | BeforeValue | AfterText, _) if c.is_whitespace() => {}
            (BeforeKey, '"') => self.position = Key,
            (BeforeKey | AfterText, '}') => self.position = AfterObject,
            (Key, '"') => self.position = BeforeColon,
            (Key, _) => self.key.push(c.to_ascii_lowercase()),
            (BeforeColon, ':') => self.position = BeforeValue,
            (BeforeValue, '"') if self.key == "text" && !self.has_text => {
                self.key.clear();
                self.has_text = true;
                self.position = Text;
            }
            (BeforeValue, _) => {
                self.position = Value(JsonDepthTracker::default());
                return self.push(c);
            }
            (Value(nesting), ',' | '}') if nesting.is_closed() => {
                self.position = if c == ',' { BeforeKey } else { AfterObject };
                let value = serde_json::from_str(&take(&mut self.buffer)).unwrap_or_default();
                return Ok(Some(Item::Field(take(&mut self.key), value)));
            }
            (Value(nesting), _) => {
                nesting.push(c);
                self.buffer.push(c);
            }
            (Text, '"') => self.position = AfterText,
            (Text, '\\') => self.position = Escape,
            (Text, _) => return Ok(Some(Item::Text(c))),
            (Escape, 'u') => self.position = Unicode,
            (Escape, _) => {
                self.position = Text;
                return Ok(match c {
                    'n' => Some(Item::Text('\n')),
                    't' => Some(Item::Text('\t')),
                    'r' | 'b' | 'f' => None,
                    _ => Some(Item::Text(c)),
                });
            }
            (Unicode, _) if c.is_ascii_hexdigit() => return Ok(self.push_hex_digit(c).map(Item::Text)),
            (AfterText, ',') => self.position = BeforeKey,
            (AfterObject, _) => {}
            (BeforeKey | BeforeColon | Unicode | AfterText, _) => return Err(Error::Unusable),
        }
        Ok(None)
    }

    /// Returns the whole output if it contains no object, and otherwise an empty string.
    pub fn finish(&mut self) -> Result<String, Error> {
        match self.position {
            Position::BeforeObject | Position::AfterObject => Ok(take(&mut self.buffer)),
            _ => Err(Error::Incomplete),
        }
    }

    /// Returns the character that this digit completes. Unpaired surrogates are dropped.
    fn push_hex_digit(&mut self, digit: char) -> Option<char> {
        self.buffer.push(digit);
        if self.buffer.len() < 4 {
            return None;
        }
        self.position = Position::Text;
        let unit = u16::from_str_radix(&take(&mut self.buffer), 16).ok()?;
        let high = self.high_surrogate.take();
        if (0xd800..0xdc00).contains(&unit) {
            self.high_surrogate = Some(unit);
        }
        char::decode_utf16(high.into_iter().chain([unit])).find_map(Result::ok)
    }
}
