//! Maps the character codes of a PDF font to text and widths (sections 9.6, 9.7 and 9.10).

use crate::import::text::regex;
use encoding_rs::{BIG5, EUC_JP, EUC_KR, Encoding, GB18030, MACINTOSH, SHIFT_JIS, UTF_8, UTF_16BE, WINDOWS_1252};
use hayro_syntax::object::{Array, Dict, Name, Object, Stream};
use regex::Regex;
use std::collections::HashMap;
use std::sync::LazyLock;

/// Maximum number of codes that are read from one table of a font. Codes have 16 bits.
const CODES_MAX: usize = 1 << 17;
/// Maximum length of a code's text, in hexadecimal digits.
const DIGITS_MAX: usize = 64;
/// The glyph names of punctuation, digits and ligatures, each followed by its text.
const GLYPHS: &str = "exclam ! quotedbl \" numbersign # dollar $ percent % ampersand & quotesingle ' parenleft ( \
    parenright ) asterisk * plus + comma , hyphen - minus - period . slash / zero 0 one 1 two 2 three 3 four 4 five 5 \
    six 6 seven 7 eight 8 nine 9 colon : semicolon ; less < equal = greater > question ? at @ bracketleft [ \
    bracketright ] underscore _ quoteleft ‘ quoteright ’ quotedblleft “ quotedblright ” endash – emdash — bullet • \
    ellipsis … Euro € sterling £ yen ¥ fi fi fl fl ff ff ffi ffi ffl ffl";

pub struct Font {
    pub is_bold: bool,
    /// Whether the widths are known. The 14 standard fonts can omit them.
    pub has_widths: bool,
    codes: Codes,
    texts: HashMap<u32, String>,
    /// In thousandths of the font size.
    widths: HashMap<u32, f32>,
    default_width: f32,
}

enum Codes {
    /// Codes of one byte. `texts` has them all.
    Bytes,
    /// Codes of two bytes, which only the font's `ToUnicode` map explains.
    Pairs,
    /// A predefined CMap, whose codes are text in this encoding.
    Encoded(&'static Encoding),
}

/// A decoded string.
#[derive(Default)]
pub struct Run {
    pub text: String,
    /// In thousandths of the font size.
    pub width: f32,
    pub glyphs: usize,
    /// The number of glyphs without a text.
    pub unknown: usize,
}

impl Font {
    pub fn new(font: &Dict<'_>) -> Font {
        let descendant = font.get::<Array<'_>>("DescendantFonts").and_then(|all| all.iter::<Dict<'_>>().next());
        let (codes, mut texts, widths, default_width) = match &descendant {
            Some(descendant) => {
                let codes = predefined(&name(font, "Encoding")).map_or(Codes::Pairs, Codes::Encoded);
                (codes, HashMap::new(), composite_widths(descendant), descendant.get::<f32>("DW").unwrap_or(1_000.0))
            }
            None => (Codes::Bytes, simple_texts(font), simple_widths(font), 500.0),
        };
        if let Some(map) = font.get::<Stream<'_>>("ToUnicode").and_then(|stream| stream.decoded_data().ok()) {
            read_unicode_map(&String::from_utf8_lossy(&map), &mut texts);
        }
        let base = name(font, "BaseFont").to_lowercase();
        let is_bold = ["bold", "black", "heavy", "cmbx"].iter().any(|weight| base.contains(weight));
        Font { is_bold, has_widths: descendant.is_some() || !widths.is_empty(), codes, texts, widths, default_width }
    }

    pub fn decode(&self, bytes: &[u8]) -> Run {
        let mut run = Run::default();
        let length = match self.codes {
            Codes::Bytes => 1,
            Codes::Pairs => 2,
            Codes::Encoded(encoding) => {
                for c in encoding.decode_without_bom_handling(bytes).0.chars() {
                    let is_known = c != char::REPLACEMENT_CHARACTER;
                    let width = if c.is_ascii() { 500.0 } else { 1_000.0 };
                    run.add(Some(&*c.encode_utf8(&mut [0; 4])).filter(|_| is_known), width);
                }
                return run;
            }
        };
        for code in bytes.chunks(length).map(|code| code.iter().fold(0, |code, byte| code << 8 | u32::from(*byte))) {
            run.add(self.texts.get(&code).map(String::as_str), *self.widths.get(&code).unwrap_or(&self.default_width));
        }
        run
    }
}

impl Run {
    fn add(&mut self, text: Option<&str>, width: f32) {
        self.text.push_str(text.unwrap_or_default());
        self.unknown += usize::from(text.is_none());
        self.width += width;
        self.glyphs += 1;
    }
}

fn name(dictionary: &Dict<'_>, key: &str) -> String {
    dictionary.get::<Name<'_>>(key).map(|name| name.as_str().to_owned()).unwrap_or_default()
}

/// Returns the encoding of a predefined CMap (table 118).
fn predefined(cmap: &str) -> Option<&'static Encoding> {
    let known = [
        ("UCS2", UTF_16BE),
        ("UTF16", UTF_16BE),
        ("UTF8", UTF_8),
        ("GBK", GB18030),
        ("GB-EUC", GB18030),
        ("GBpc-EUC", GB18030),
        ("B5", BIG5),
        ("RKSJ", SHIFT_JIS),
        ("KSC", EUC_KR),
    ];
    let found = known.into_iter().find(|(part, _)| cmap.contains(part)).map(|(_, encoding)| encoding);
    found.or(cmap.starts_with("EUC-").then_some(EUC_JP))
}

fn simple_texts(font: &Dict<'_>) -> HashMap<u32, String> {
    let custom = font.get::<Dict<'_>>("Encoding");
    let base = custom.as_ref().map_or_else(|| name(font, "Encoding"), |custom| name(custom, "BaseEncoding"));
    let encoding = if base == "MacRomanEncoding" { MACINTOSH } else { WINDOWS_1252 };
    let text = |code: u8| (u32::from(code), encoding.decode_without_bom_handling(&[code]).0.into_owned());
    let mut texts: HashMap<u32, String> = (b' '..=u8::MAX).map(text).collect();
    let differences = custom.and_then(|custom| custom.get::<Array<'_>>("Differences")).unwrap_or_default();
    let mut code = 0_u32;
    for item in differences.iter::<Object<'_>>().take(CODES_MAX) {
        match item {
            Object::Number(first) => code = u32::from(first.as_i64() as u8),
            Object::Name(glyph) => {
                match glyph_text(glyph.as_str()) {
                    Some(text) => drop(texts.insert(code, text)),
                    // Accented letters are usually where Latin-1 has them.
                    None if code >= 0xa0 => {}
                    None => drop(texts.remove(&code)),
                }
                code += 1;
            }
            _ => {}
        }
    }
    texts
}

fn glyph_text(glyph: &str) -> Option<String> {
    let glyph = glyph.split('.').next().unwrap_or_default();
    match glyph.strip_prefix("uni") {
        Some(digits) => Some(char::from_u32(u32::from_str_radix(digits, 16).ok()?)?.into()),
        None if glyph == "space" => Some(" ".into()),
        None if glyph.len() == 1 => Some(glyph.into()),
        None => {
            let mut pairs = GLYPHS.split(' ').step_by(2).zip(GLYPHS.split(' ').skip(1).step_by(2));
            pairs.find(|(name, _)| *name == glyph || *name == glyph.replace('_', "")).map(|(_, text)| text.into())
        }
    }
}

fn simple_widths(font: &Dict<'_>) -> HashMap<u32, f32> {
    let scale = font.get::<[f32; 6]>("FontMatrix").map_or(1.0, |matrix| matrix[0] * 1_000.0);
    let widths = font.get::<Array<'_>>("Widths").unwrap_or_default();
    (font.get::<u32>("FirstChar").unwrap_or(0)..=255).zip(widths.iter::<f32>().map(|width| width * scale)).collect()
}

/// Reads `W`, which has lists such as `1 [500 600]` and ranges such as `3 9 700`.
fn composite_widths(font: &Dict<'_>) -> HashMap<u32, f32> {
    let (mut widths, mut numbers) = (Vec::new(), Vec::new());
    let codes = |first: f32, last: f32| u32::from(first as u16)..=u32::from(last as u16);
    for item in font.get::<Array<'_>>("W").unwrap_or_default().iter::<Object<'_>>() {
        let room = CODES_MAX - widths.len();
        match (item, &numbers[..]) {
            (Object::Array(list), &[first]) => widths.extend(codes(first, f32::MAX).zip(list.iter::<f32>()).take(room)),
            (Object::Number(width), &[first, last]) => {
                widths.extend(codes(first, last).map(|code| (code, width.as_f32())).take(room));
            }
            (Object::Number(number), _) => {
                numbers.push(number.as_f32());
                continue;
            }
            _ => {}
        }
        numbers.clear();
    }
    widths.into_iter().collect()
}

/// Reads the `bfchar` and `bfrange` sections of a `ToUnicode` map.
fn read_unicode_map(map: &str, texts: &mut HashMap<u32, String>) {
    static SECTION: LazyLock<Regex> = LazyLock::new(|| regex(r"(?s)beginbf(char|range)(.*?)endbf"));
    static CHAR: LazyLock<Regex> = LazyLock::new(|| regex(r"<([0-9a-fA-F]+)>\s*<([^<>]*)>"));
    static RANGE: LazyLock<Regex> =
        LazyLock::new(|| regex(r"<([0-9a-fA-F]+)>\s*<([0-9a-fA-F]+)>\s*(?:<([^<>]*)>|\[([^\[\]]*)\])"));
    let code = |digits: &str| u32::from_str_radix(digits, 16).unwrap_or(u32::MAX);
    let mut room = CODES_MAX;
    let mut add = |code: u32, text: String| {
        texts.insert(code, text);
        room = room.saturating_sub(1);
        (room > 0).then_some(())
    };
    SECTION.captures_iter(map).try_for_each(|section| {
        if &section[1] == "char" {
            return CHAR.captures_iter(&section[2]).try_for_each(|it| add(code(&it[1]), utf16(&it[2], 0)));
        }
        RANGE.captures_iter(&section[2]).try_for_each(|range| {
            let codes = code(&range[1])..=code(&range[2]);
            match range.get(3) {
                Some(first) => codes.zip(0..=u16::MAX).try_for_each(|(code, at)| add(code, utf16(first.as_str(), at))),
                None => codes.zip(range[4].split('<').skip(1)).try_for_each(|(code, text)| add(code, utf16(text, 0))),
            }
        })
    });
}

/// Decodes hexadecimal UTF-16, after adding `offset` to its last unit.
fn utf16(digits: &str, offset: u16) -> String {
    let digits: Vec<u32> = digits.chars().take(DIGITS_MAX).filter_map(|digit| digit.to_digit(16)).collect();
    let unit = |digits: &[u32]| digits.iter().fold(0, |unit, digit| unit << 4 | *digit as u16);
    let mut units: Vec<u16> = digits.chunks(4).map(unit).collect();
    if let Some(last) = units.last_mut() {
        *last = last.wrapping_add(offset);
    }
    String::from_utf16_lossy(&units)
}
