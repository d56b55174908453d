//! A pull parser for JSON that borrows strings where it can.
//! Invariant: it never reads past the text, never recurses deeper than `DEPTH_MAX`, and accepts RFC 8259 only.

use std::borrow::Cow;
use std::str::FromStr;

use super::code::ErrorCode;
use super::limits::DEPTH_MAX;
use super::parse::FrameError;
use super::scan::next_special;

/// Why a frame was refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ParseError {
    pub code: ErrorCode,
    pub message: Cow<'static, str>,
}

impl ParseError {
    pub fn malformed(message: &'static str) -> Self {
        ParseError { code: ErrorCode::Malformed, message: Cow::Borrowed(message) }
    }
    pub fn bad(message: impl Into<Cow<'static, str>>) -> Self {
        ParseError { code: ErrorCode::BadRequest, message: message.into() }
    }
    pub fn with_id(self, id: Option<u64>) -> FrameError {
        FrameError { id, code: self.code, message: self.message }
    }
    pub(super) fn wanted(field: &str, what: &str) -> Self {
        ParseError::bad(format!("{field}: expected {what}"))
    }
}

const UNEXPECTED_END: &str = "the frame ends in the middle of a value";
const NOT_JSON: &str = "the frame is not JSON";
const TOO_DEEP: &str = "nested deeper than 16 levels";
const BAD_STRING: &str = "a string contains an unescaped control character";
const BAD_ESCAPE: &str = "a string contains an invalid escape";

pub(super) struct Reader<'a> {
    text: &'a str,
    at: usize,
    depth: usize,
}

impl<'a> Reader<'a> {
    pub fn new(text: &'a str) -> Self {
        Reader { text, at: 0, depth: 0 }
    }

    /// Reads an object. `on_field` reads the value of a key that it knows, and returns false for others.
    /// Unknown fields are skipped, so that newer clients can send more.
    pub fn object(
        &mut self,
        field: &str,
        mut on_field: impl FnMut(&mut Self, &str) -> Result<bool, ParseError>,
    ) -> Result<(), ParseError> {
        self.open(field, b'{', "an object")?;
        if self.next_is(b'}') {
            return self.leave();
        }
        loop {
            let key = self.key()?;
            if !on_field(self, &key)? {
                self.skip()?;
            }
            if !self.more(b'}')? {
                return self.leave();
            }
        }
    }

    /// Reads an array; `on_item` reads one element.
    pub fn array(
        &mut self,
        field: &str,
        mut on_item: impl FnMut(&mut Self) -> Result<(), ParseError>,
    ) -> Result<(), ParseError> {
        self.open(field, b'[', "a list")?;
        if self.next_is(b']') {
            return self.leave();
        }
        loop {
            on_item(self)?;
            if !self.more(b']')? {
                return self.leave();
            }
        }
    }

    pub fn string(&mut self, field: &str) -> Result<Cow<'a, str>, ParseError> {
        self.value(field, b'"', "a string")?;
        self.string_body()
    }

    pub fn parsed<T: FromStr>(&mut self, field: &str, what: &str) -> Result<T, ParseError> {
        self.string(field)?.parse().map_err(|_| ParseError::wanted(field, what))
    }

    pub fn bool(&mut self, field: &str) -> Result<bool, ParseError> {
        match self.peek()? {
            b't' => self.literal("true").map(|()| true),
            b'f' => self.literal("false").map(|()| false),
            _ => Err(self.unexpected(field, "true or false")),
        }
    }

    /// Reads a whole number that fits in 64 bits.
    pub fn u64(&mut self, field: &str) -> Result<u64, ParseError> {
        let first = self.peek()?;
        if !first.is_ascii_digit() {
            return Err(self.unexpected(field, "a whole number"));
        }
        let start = self.at;
        let mut number: u64 = 0;
        while let Some(digit) = self.here().filter(u8::is_ascii_digit) {
            let grown = number.checked_mul(10).and_then(|n| n.checked_add(u64::from(digit - b'0')));
            number = grown.ok_or_else(|| ParseError::bad(format!("{field}: out of range")))?;
            self.at += 1;
        }
        if first == b'0' && self.at > start + 1 {
            return Err(ParseError::malformed("a number starts with 0"));
        }
        if matches!(self.here(), Some(b'.' | b'e' | b'E')) {
            return Err(ParseError::wanted(field, "a whole number"));
        }
        Ok(number)
    }

    /// Skips any value.
    pub fn skip(&mut self) -> Result<(), ParseError> {
        match self.peek()? {
            b'{' => self.object("", |reader, _| reader.skip().map(|()| true)),
            b'[' => self.array("", Self::skip),
            b'"' => {
                self.at += 1;
                self.string_body().map(drop)
            }
            b't' => self.literal("true"),
            b'f' => self.literal("false"),
            b'n' => self.literal("null"),
            b'-' | b'0'..=b'9' => self.number(),
            _ => Err(ParseError::malformed(NOT_JSON)),
        }
    }

    /// Checks that nothing but white space is left.
    pub fn end(&mut self) -> Result<(), ParseError> {
        self.space();
        if self.at == self.text.len() {
            Ok(())
        } else {
            Err(ParseError::malformed("there is more text after the frame"))
        }
    }

    fn here(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn space(&mut self) {
        while let Some(b' ' | b'\n' | b'\r' | b'\t') = self.here() {
            self.at += 1;
        }
    }

    fn peek(&mut self) -> Result<u8, ParseError> {
        self.space();
        self.here().ok_or(ParseError::malformed(UNEXPECTED_END))
    }

    fn next_is(&mut self, byte: u8) -> bool {
        self.space();
        let hit = self.here() == Some(byte);
        self.at += usize::from(hit);
        hit
    }

    /// A value of the wrong type is a `bad_request` for this field. Text that is not a JSON value is `malformed`.
    fn unexpected(&mut self, field: &str, what: &str) -> ParseError {
        match self.here() {
            Some(b'{' | b'[' | b'"' | b't' | b'f' | b'n' | b'-' | b'0'..=b'9') => ParseError::wanted(field, what),
            _ => ParseError::malformed(NOT_JSON),
        }
    }

    fn value(&mut self, field: &str, first: u8, what: &str) -> Result<(), ParseError> {
        if self.peek()? != first {
            return Err(self.unexpected(field, what));
        }
        self.at += 1;
        Ok(())
    }

    fn open(&mut self, field: &str, first: u8, what: &str) -> Result<(), ParseError> {
        self.value(field, first, what)?;
        self.depth += 1;
        if self.depth > DEPTH_MAX { Err(ParseError::malformed(TOO_DEEP)) } else { Ok(()) }
    }

    fn leave(&mut self) -> Result<(), ParseError> {
        self.depth -= 1;
        Ok(())
    }

    fn more(&mut self, close: u8) -> Result<bool, ParseError> {
        let byte = self.peek()?;
        self.at += 1;
        match byte {
            b',' => Ok(true),
            _ if byte == close => Ok(false),
            _ => Err(ParseError::malformed(NOT_JSON)),
        }
    }

    fn key(&mut self) -> Result<Cow<'a, str>, ParseError> {
        if self.peek()? != b'"' {
            return Err(ParseError::malformed(NOT_JSON));
        }
        self.at += 1;
        let key = self.string_body()?;
        if self.peek()? != b':' {
            return Err(ParseError::malformed(NOT_JSON));
        }
        self.at += 1;
        Ok(key)
    }

    fn literal(&mut self, word: &str) -> Result<(), ParseError> {
        if !self.text.as_bytes()[self.at..].starts_with(word.as_bytes()) {
            return Err(ParseError::malformed(NOT_JSON));
        }
        self.at += word.len();
        Ok(())
    }

    fn digits(&mut self) -> Result<(), ParseError> {
        let start = self.at;
        while self.here().is_some_and(|b| b.is_ascii_digit()) {
            self.at += 1;
        }
        if self.at == start { Err(ParseError::malformed(NOT_JSON)) } else { Ok(()) }
    }

    fn number(&mut self) -> Result<(), ParseError> {
        self.at += usize::from(self.here() == Some(b'-'));
        if self.here() == Some(b'0') {
            self.at += 1;
        } else {
            self.digits()?;
        }
        if self.here() == Some(b'.') {
            self.at += 1;
            self.digits()?;
        }
        if let Some(b'e' | b'E') = self.here() {
            self.at += 1;
            self.at += usize::from(matches!(self.here(), Some(b'+' | b'-')));
            self.digits()?;
        }
        Ok(())
    }

    /// Reads the rest of a string after its opening quote, including the closing one.
    fn string_body(&mut self) -> Result<Cow<'a, str>, ParseError> {
        let bytes = self.text.as_bytes();
        let start = self.at;
        self.at = next_special(bytes, start);
        if self.here() == Some(b'"') {
            self.at += 1;
            return Ok(Cow::Borrowed(&self.text[start..self.at - 1]));
        }
        let mut owned = String::with_capacity((self.at - start) * 2 + 16);
        owned.push_str(&self.text[start..self.at]);
        loop {
            match self.here() {
                None => return Err(ParseError::malformed(UNEXPECTED_END)),
                Some(b'"') => {
                    self.at += 1;
                    return Ok(Cow::Owned(owned));
                }
                Some(b'\\') => owned.push(self.escape()?),
                Some(_) => return Err(ParseError::malformed(BAD_STRING)),
            }
            let run = self.at;
            self.at = next_special(bytes, run);
            owned.push_str(&self.text[run..self.at]);
        }
    }

    fn escape(&mut self) -> Result<char, ParseError> {
        self.at += 1;
        let byte = self.here().ok_or(ParseError::malformed(UNEXPECTED_END))?;
        self.at += 1;
        Ok(match byte {
            b'"' => '"',
            b'\\' => '\\',
            b'/' => '/',
            b'b' => '\u{8}',
            b'f' => '\u{c}',
            b'n' => '\n',
            b'r' => '\r',
            b't' => '\t',
            b'u' => return self.unicode(),
            _ => return Err(ParseError::malformed(BAD_ESCAPE)),
        })
    }

    fn unicode(&mut self) -> Result<char, ParseError> {
        let high = self.hex4()?;
        if let Some(plain) = char::from_u32(high) {
            return Ok(plain);
        }
        // Only surrogates are left here. A high one must be followed by an escaped low one.
        let lone = ParseError::malformed("a string contains an unpaired surrogate");
        if high >= 0xdc00 || self.literal("\\u").is_err() {
            return Err(lone);
        }
        let low = self.hex4()?;
        if !(0xdc00..0xe000).contains(&low) {
            return Err(lone);
        }
        char::from_u32(0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00)).ok_or(lone)
    }

    fn hex4(&mut self) -> Result<u32, ParseError> {
        let mut number = 0;
        for _ in 0..4 {
            let byte = self.here().ok_or(ParseError::malformed(UNEXPECTED_END))?;
            let digit = char::from(byte).to_digit(16).ok_or(ParseError::malformed(BAD_ESCAPE))?;
            number = number * 16 + digit;
            self.at += 1;
        }
        Ok(number)
    }
}
