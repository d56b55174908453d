//! Applies the `normalizer` section of a `tokenizer.json`: case, accents, Unicode forms and control characters.

use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use icu_properties::CodePointMapData;
use icu_properties::props::GeneralCategory;
use serde_json::Value;

use super::charsmap::CharsMap;
use super::{FILE, TEXT_BYTES_MAX, section_type, unsupported};
use crate::Error;

const STEPS_MAX: usize = 32;
const REPLACEMENT_BYTES_MAX: usize = 64;
/// Steps can lengthen a text, so it is cut again after each one.
const NORMALIZED_BYTES_MAX: usize = 2 * TEXT_BYTES_MAX;

pub struct Normalizer(Vec<Step>);

enum Step {
    RemoveControls,
    SeparateHan,
    Nfc,
    Nfd,
    Nfkc,
    Nfkd,
    StripAccents,
    Lowercase,
    Replace(String, String),
    Precompiled(CharsMap),
}

impl Normalizer {
    pub fn parse(section: &Value) -> Result<Normalizer, Error> {
        let mut steps = Vec::new();
        add_steps(section, &mut steps)?;
        Ok(Normalizer(steps))
    }

    pub fn apply(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, step| {
            let mut text = step.apply(&text);
            text.truncate(text.floor_char_boundary(NORMALIZED_BYTES_MAX));
            text
        })
    }
}

fn add_steps(section: &Value, steps: &mut Vec<Step>) -> Result<(), Error> {
    match section_type(section) {
        // Words are split at any run of whitespace, so steps that only trim or collapse it have no effect.
        "none" | "Strip" => {}
        "Replace" if section["pattern"]["Regex"] == " {2,}" => {}
        "Replace" => match (section["pattern"]["String"].as_str(), section["content"].as_str()) {
            (Some(from), Some(to)) if to.len() <= REPLACEMENT_BYTES_MAX => {
                steps.push(Step::Replace(from.to_owned(), to.to_owned()));
            }
            _ => return Err(unsupported("normalizer", "Replace")),
        },
        "Sequence" => {
            for section in section["normalizers"].as_array().into_iter().flatten() {
                add_steps(section, steps)?;
            }
        }
        "BertNormalizer" => {
            let is_on = |key: &str, default| section[key].as_bool().unwrap_or(default);
            let lowercase = is_on("lowercase", true);
            steps.extend(is_on("clean_text", true).then_some(Step::RemoveControls));
            steps.extend(is_on("handle_chinese_chars", true).then_some(Step::SeparateHan));
            if is_on("strip_accents", lowercase) {
                steps.extend([Step::Nfd, Step::StripAccents]);
            }
            steps.extend(lowercase.then_some(Step::Lowercase));
        }
        "Precompiled" => {
            let map = section["precompiled_charsmap"].as_str().and_then(CharsMap::parse);
            steps.push(Step::Precompiled(map.ok_or_else(|| Error::damaged(FILE, "invalid character map"))?));
        }
        "NFC" => steps.push(Step::Nfc),
        "NFD" => steps.push(Step::Nfd),
        "NFKC" => steps.push(Step::Nfkc),
        "NFKD" => steps.push(Step::Nfkd),
        "StripAccents" => steps.push(Step::StripAccents),
        "Lowercase" => steps.push(Step::Lowercase),
        other => return Err(unsupported("normalizer", other)),
    }
    if steps.len() > STEPS_MAX {
        return Err(Error::damaged(FILE, "too many normalizers"));
    }
    Ok(())
}

impl Step {
    fn apply(&self, text: &str) -> String {
        let chars = text.chars();
        match self {
            Step::RemoveControls => chars.filter(|c| !is_control(*c)).collect(),
            Step::SeparateHan => {
                chars.flat_map(|c| [is_han(c).then_some(' '), Some(c), is_han(c).then_some(' ')]).flatten().collect()
            }
            Step::Nfc => ComposingNormalizerBorrowed::new_nfc().normalize(text).into_owned(),
            Step::Nfd => DecomposingNormalizerBorrowed::new_nfd().normalize(text).into_owned(),
            Step::Nfkc => ComposingNormalizerBorrowed::new_nfkc().normalize(text).into_owned(),
            Step::Nfkd => DecomposingNormalizerBorrowed::new_nfkd().normalize(text).into_owned(),
            Step::StripAccents => chars.filter(|c| category(*c) != GeneralCategory::NonspacingMark).collect(),
            Step::Lowercase => chars.flat_map(char::to_lowercase).collect(),
            Step::Replace(from, to) => text.replace(from, to),
            Step::Precompiled(map) => map.apply(text),
        }
    }
}

pub fn category(c: char) -> GeneralCategory {
    CodePointMapData::<GeneralCategory>::new().get(c)
}

fn is_control(c: char) -> bool {
    use GeneralCategory::{Control, Format, PrivateUse};
    c == '\u{fffd}' || (!matches!(c, '\t' | '\n' | '\r') && matches!(category(c), Control | Format | PrivateUse))
}

/// The blocks of ideographs that BERT treats as one word each. Not shared: it must match the model's tokenizer.
fn is_han(c: char) -> bool {
    matches!(
        u32::from(c),
        0x3400..=0x4dbf | 0x4e00..=0x9fff | 0xf900..=0xfaff | 0x20000..=0x2a6df | 0x2a700..=0x2ceaf | 0x2f800..=0x2fa1f
    )
}
