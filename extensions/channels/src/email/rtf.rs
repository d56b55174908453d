//! Reads the text of the compressed RTF in which Outlook keeps an email's body.
//! Invariant: time and memory are linear in the input. Source: MS-OXRTFCP, and the RTF specification 1.9.1.

use knowledge::charset;

/// Size of the RTF after decompression, in bytes.
const RTF_BYTES_MAX: usize = 4 << 20;
/// Levels of groups. Word uses about ten.
const DEPTH_MAX: usize = 256;
/// How far back a reference can point, in bytes.
const WINDOW_BYTES: usize = 4096;
/// What references can point to before the first byte.
const DICTIONARY: &[u8; 207] =
    b"{\\rtf1\\ansi\\mac\\deff0\\deftab720{\\fonttbl;}{\\f0\\fnil \\froman \\fswiss \\fmodern \
    \\fscript \\fdecor MS Sans SerifSymbolArialTimes New RomanCourier{\\colortbl\\red0\\green0\\blue0\r\n\
    \\par \\pard\\plain\\f0\\fs20\\b\\i\\u\\tab\\tx";

/// `None`: it is damaged or too large.
pub(super) fn text_of(compressed: &[u8]) -> Option<String> {
    let rtf = decompress(compressed)?;
    let mut reader = Reader::default();
    let mut rest = rtf.as_slice();
    while let Some((byte, after)) = rest.split_first() {
        rest = after;
        match *byte {
            b'{' if reader.outer.len() == DEPTH_MAX => return None,
            b'{' => reader.outer.push(reader.group),
            b'}' => reader.group = reader.outer.pop().unwrap_or_default(),
            b'\\' => rest = reader.read_control(rest),
            b'\r' | b'\n' => {}
            other => reader.push_byte(other),
        }
    }
    Some(reader.into_text())
}

#[derive(Clone, Copy, Default)]
struct Group {
    is_hidden: bool,
    /// How many bytes follow a Unicode character, for readers that cannot show it. Default: 1.
    fallback_bytes: Option<usize>,
}

#[derive(Default)]
struct Reader {
    group: Group,
    outer: Vec<Group>,
    /// The text in the document's charset. It has a zero in the place of each of `units`, which are UTF-16.
    bytes: Vec<u8>,
    units: Vec<u16>,
    charset: Option<String>,
    /// How many of the next bytes are a fallback.
    skipped_bytes: usize,
}

impl Reader {
    /// Applies the control word or symbol after a backslash. Returns what follows it.
    fn read_control<'a>(&mut self, rtf: &'a [u8]) -> &'a [u8] {
        let (word, rest) = rtf.split_at(rtf.iter().take_while(|byte| byte.is_ascii_alphabetic()).count());
        if word.is_empty() {
            return self.read_symbol(rest);
        }
        let sign = usize::from(rest.starts_with(b"-"));
        let (digits, rest) = rest.split_at(sign + rest[sign..].iter().take_while(|byte| byte.is_ascii_digit()).count());
        let number: i32 = String::from_utf8_lossy(digits).parse().unwrap_or(0);
        match word {
            b"fonttbl" | b"colortbl" | b"stylesheet" | b"info" | b"pict" | b"object" => self.group.is_hidden = true,
            b"ansicpg" => self.charset = Some(charset_of(number)),
            b"par" | b"line" | b"row" => self.push_byte(b'\n'),
            b"tab" | b"cell" | b"emspace" | b"enspace" => self.push_byte(b' '),
            b"lquote" | b"rquote" => self.push_byte(b'\''),
            b"ldblquote" | b"rdblquote" => self.push_byte(b'"'),
            b"endash" | b"emdash" | b"bullet" => self.push_byte(b'-'),
            b"uc" => self.group.fallback_bytes = usize::try_from(number).ok(),
            b"u" if !self.group.is_hidden => {
                self.bytes.push(0);
                // Units above 32767 are written as negative numbers.
                self.units.push(number as u16);
                self.skipped_bytes = self.group.fallback_bytes.unwrap_or(1);
            }
            _ => {}
        }
        rest.strip_prefix(b" ").unwrap_or(rest)
    }

    fn read_symbol<'a>(&mut self, rtf: &'a [u8]) -> &'a [u8] {
        let Some((symbol, rest)) = rtf.split_first() else { return rtf };
        match *symbol {
            b'*' => self.group.is_hidden = true,
            b'\\' | b'{' | b'}' | b'\n' => self.push_byte(*symbol),
            b'~' => self.push_byte(b' '),
            b'_' => self.push_byte(b'-'),
            b'\'' => {
                let (digits, after) = rest.split_at(rest.len().min(2));
                self.push_byte(u8::from_str_radix(&String::from_utf8_lossy(digits), 16).unwrap_or(b'?'));
                return after;
            }
            _ => {}
        }
        rest
    }

    fn push_byte(&mut self, byte: u8) {
        if self.skipped_bytes > 0 {
            self.skipped_bytes -= 1;
        } else if !self.group.is_hidden && byte != 0 {
            self.bytes.push(byte);
        }
    }

    fn into_text(self) -> String {
        let text = charset::decode(&self.bytes, self.charset.as_deref()).text;
        let mut units = self.units.into_iter();
        let all: Vec<u16> =
            text.encode_utf16().filter_map(|unit| if unit == 0 { units.next() } else { Some(unit) }).collect();
        String::from_utf16_lossy(&all)
    }
}

fn charset_of(code_page: i32) -> String {
    match code_page {
        932 => "shift_jis".to_owned(),
        936 => "gbk".to_owned(),
        949 => "euc-kr".to_owned(),
        950 => "big5".to_owned(),
        _ => format!("windows-{code_page}"),
    }
}

/// The header has two sizes, the method and a checksum. Then each byte of flags describes eight literals or references.
fn decompress(bytes: &[u8]) -> Option<Vec<u8>> {
    let (header, mut rest) = bytes.split_at_checked(16)?;
    if !header[8..].starts_with(b"LZFu") {
        return (header[8..].starts_with(b"MELA") && rest.len() <= RTF_BYTES_MAX).then(|| rest.to_vec());
    }
    let mut out = DICTIONARY.to_vec();
    while out.len() <= RTF_BYTES_MAX {
        let (flags, after) = rest.split_first()?;
        rest = after;
        for bit in 0..8_u8 {
            if *flags & (1 << bit) == 0 {
                let (literal, after) = rest.split_first()?;
                out.push(*literal);
                rest = after;
                continue;
            }
            let (pair, after) = rest.split_first_chunk::<2>()?;
            rest = after;
            let reference = usize::from(u16::from_be_bytes(*pair));
            let distance = (out.len() + WINDOW_BYTES - (reference >> 4)) % WINDOW_BYTES;
            if distance == 0 {
                return Some(out.split_off(DICTIONARY.len()));
            }
            // A reference can include the bytes that it writes.
            for _ in 0..(reference & 15) + 2 {
                let byte = out[out.len().checked_sub(distance)?];
                out.push(byte);
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::text_of;

    #[test]
    fn damaged_input_is_read_without_a_panic() {
        let compressed = b"\x2d\0\0\0\x2b\0\0\0LZFu\xf1\xc5\xc7\xa7\x03\0\x0a\0rcpg125B2\x0a\xf3 hel\
            \x09\0 bw\x05\xb0ld}\x0a\x80\x0f\xa0";
        let plain = b"\0\0\0\0\0\0\0\0MELA\0\0\0\0{\\rtf1\\ansicpg936\\uc2{\\*\\a b}\\'c4\\'e3\\par \\u-28672??}";
        for sample in [compressed.as_slice(), plain.as_slice()] {
            assert!(text_of(sample).is_some());
            for at in 0..sample.len() {
                for byte in 0..=u8::MAX {
                    let mut damaged = sample.to_vec();
                    damaged[at] = byte;
                    for input in [&damaged[..=at], &damaged[..]] {
                        // A reference of 2 bytes expands to at most 17, and a byte to at most 3 in UTF-8.
                        assert!(text_of(input).is_none_or(|text| text.len() <= 27 * input.len()));
                    }
                }
            }
        }
    }
}
