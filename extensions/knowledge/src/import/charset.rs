//! Decodes a text file whose encoding is unknown.

use super::{Collector, Result, text, unsupported};
use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{BIG5, Encoding, GB18030, UTF_8, UTF_16BE, UTF_16LE};

/// The part of a file from which its encoding is guessed, in bytes.
const SAMPLE_BYTES: usize = 64 << 10;
/// Words that confirm a Chinese encoding. Statistics alone often fail on a short file.
const COMMON_WORDS: [(&Encoding, [&str; 10]); 2] = [
    (GB18030, ["问题", "答案", "回复", "怎么", "可以", "如何", "问：", "吗？", "問題", "我们"]),
    (BIG5, ["問題", "答案", "回覆", "怎麼", "可以", "如何", "問：", "嗎？", "什麼", "我們"]),
];

/// Returns the text with `\n` as its line break, and without control characters.
pub fn decode(bytes: &[u8], out: &mut Collector) -> Result<String> {
    let known = Encoding::for_bom(bytes).map(|(encoding, _)| encoding).or_else(|| detect_encoding(bytes));
    let encoding = known.unwrap_or_else(|| guess(bytes));
    let (decoded, _, has_errors) = encoding.decode(bytes);
    let controls = decoded.bytes().filter(|byte| matches!(byte, 0..=8 | 14..=25)).count();
    if controls > 4 && controls * 100 > decoded.len() {
        return Err(unsupported(
            "files of this type",
            "use CSV, xlsx, docx, PDF, JSON, Markdown or HTML, with text in UTF-8",
        ));
    }
    if known.is_none() {
        let name = encoding.name();
        out.warn("", format_args!("the file was read as {name}; if characters look wrong, save it as UTF-8"));
    }
    let decoded = text::clean(&decoded);
    if has_errors && let Some(at) = decoded.lines().position(|line| line.contains(char::REPLACEMENT_CHARACTER)) {
        let message = format_args!("some characters are not valid {} and were replaced", encoding.name());
        out.warn(&format!("line {}", at + 1), message);
    }
    Ok(decoded)
}

fn detect_encoding(bytes: &[u8]) -> Option<&'static Encoding> {
    let units = bytes[..bytes.len().min(SAMPLE_BYTES)].as_chunks::<2>().0;
    let separators = |at: usize| units.iter().filter(|it| it[1 - at] == 0 && b"\n\t ,;".contains(&it[at])).count();
    let (little, big) = (separators(0), separators(1));
    // A few stray NULs do not make a file UTF-16. If it is valid UTF-8, NULs must be frequent.
    let nuls = units.iter().filter(|unit| unit.contains(&0)).count();
    let is_possible = nuls * 2 > units.len() || nuls > 1 && str::from_utf8(bytes).is_err();
    if is_possible && little.max(big) * 200 > units.len() && little != big {
        return Some(if little > big { UTF_16LE } else { UTF_16BE });
    }
    let (valid, invalid) = bytes.utf8_chunks().fold((0, 0), |(valid, invalid), chunk| {
        let non_ascii = chunk.valid().bytes().filter(|byte| *byte >= 0xc0).count();
        (valid + non_ascii, invalid + usize::from(!chunk.invalid().is_empty()))
    });
    if valid >= 2 * invalid {
        return Some(UTF_8);
    }
    let confirmed = COMMON_WORDS.iter().find(|(encoding, words)| {
        let text = encoding.decode_without_bom_handling(sample(bytes)).0;
        words.iter().any(|word| text.contains(word))
    });
    confirmed.map(|(encoding, _)| *encoding).or_else(|| declared_encoding(bytes))
}

/// Returns the encoding in the `meta` element of a web page.
fn declared_encoding(bytes: &[u8]) -> Option<&'static Encoding> {
    let head = String::from_utf8_lossy(&bytes[..bytes.len().min(2_048)]).to_ascii_lowercase();
    let label = head.split_once("<meta")?.1.split_once("charset=")?.1.trim_start_matches(['"', '\'']);
    let label = label.split(['"', '\'', '>', ' ', '/', ';']).next()?;
    Encoding::for_label_no_replacement(label.as_bytes()).filter(|encoding| encoding.output_encoding() != UTF_8)
}

fn guess(bytes: &[u8]) -> &'static Encoding {
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(sample(bytes), false);
    detector.guess(None, Utf8Detection::Deny)
}

fn sample(bytes: &[u8]) -> &[u8] {
    let rest = &bytes[Encoding::ascii_valid_up_to(bytes).saturating_sub(16)..];
    &rest[..rest.len().min(SAMPLE_BYTES)]
}
