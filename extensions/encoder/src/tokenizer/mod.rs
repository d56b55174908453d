//! Splits a text into token ids, as described by a Hugging Face `tokenizer.json` with a WordPiece or Unigram model.
//! Invariant: a text never produces a special token such as `[SEP]`, even if it contains that token's spelling.

mod charsmap;
mod normalizer;
mod unigram;
mod wordpiece;

use std::collections::HashMap;

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::Error;
use crate::files::{parse_json, without_bom};
use normalizer::Normalizer;
use unigram::Unigram;
use wordpiece::WordPiece;

pub const FILE: &str = "tokenizer.json";
/// Only the start of a longer text is read. 128 tokens take about 600 bytes.
const TEXT_BYTES_MAX: usize = 8 << 10;
const SPECIAL_TOKENS_MAX: usize = 4;

pub struct Tokenizer {
    normalizer: Normalizer,
    model: Model,
    /// The special tokens before and after the text.
    prefix: Vec<i32>,
    suffix: Vec<i32>,
    highest_id: i32,
}

enum Model {
    WordPiece(WordPiece),
    Unigram(Unigram),
}

#[derive(Deserialize)]
struct TokenizerFile<'a> {
    #[serde(default)]
    added_tokens: Vec<AddedToken>,
    #[serde(default)]
    normalizer: Value,
    #[serde(default)]
    pre_tokenizer: Value,
    #[serde(default)]
    post_processor: Value,
    #[serde(borrow)]
    model: ModelSection<'a>,
}

#[derive(Deserialize)]
struct AddedToken {
    content: String,
    #[serde(default)]
    special: bool,
}

#[derive(Deserialize)]
struct ModelSection<'a> {
    /// Missing in older files.
    r#type: Option<String>,
    #[serde(borrow)]
    vocab: &'a RawValue,
    merges: Option<serde::de::IgnoredAny>,
    unk_id: Option<usize>,
    unk_token: Option<String>,
    continuing_subword_prefix: Option<String>,
    byte_fallback: Option<bool>,
}

impl Tokenizer {
    pub fn parse(bytes: &[u8]) -> Result<Tokenizer, Error> {
        let file: TokenizerFile<'_> = parse_json(FILE, bytes)?;
        let model = parse_model(&file)?;
        let (prefix, suffix) = special_tokens(&file.post_processor)
            .filter(|(prefix, suffix)| (1..=SPECIAL_TOKENS_MAX).contains(&(prefix.len() + suffix.len())))
            .ok_or_else(|| unsupported("post-processor", section_type(&file.post_processor)))?;
        let highest_id = match &model {
            Model::WordPiece(model) => model.highest_id(),
            Model::Unigram(model) => model.highest_id(),
        };
        let highest_id = prefix.iter().chain(&suffix).copied().fold(highest_id, i32::max);
        Ok(Tokenizer { normalizer: Normalizer::parse(&file.normalizer)?, model, prefix, suffix, highest_id })
    }

    /// Returns at least one and at most `tokens_max` ids, including the special tokens.
    pub fn encode(&self, text: &str, tokens_max: usize) -> Vec<i32> {
        let text = self.normalizer.apply(&text[..text.floor_char_boundary(TEXT_BYTES_MAX)]);
        let room = tokens_max.saturating_sub(self.suffix.len());
        let mut ids = self.prefix.clone();
        for word in text.split_whitespace() {
            match &self.model {
                _ if ids.len() >= room => break,
                Model::WordPiece(model) => model.encode(word, &mut ids),
                Model::Unigram(model) => model.encode(word, &mut ids),
            }
        }
        ids.truncate(room);
        ids.extend(&self.suffix);
        ids
    }

    pub fn highest_id(&self) -> i32 {
        self.highest_id
    }
}

/// Builds a `tokenizer.json` from BERT's `vocab.txt` and the contents of `tokenizer_config.json`, or null.
pub fn from_vocab_txt(bytes: &[u8], config: &Value) -> Result<Vec<u8>, Error> {
    let text = std::str::from_utf8(without_bom(bytes)).map_err(|_| Error::damaged("vocab.txt", "it is not UTF-8"))?;
    let vocab: serde_json::Map<_, _> = text.lines().zip(0..).map(|(line, id)| (line.to_owned(), json!(id))).collect();
    let special = |key: &str, default: &str| {
        let token = config[key].as_str().or(config[key]["content"].as_str()).unwrap_or(default);
        let id = vocab.get(token).ok_or_else(|| Error::damaged("vocab.txt", format!("it has no {token} token")))?;
        Ok::<_, Error>(json!([token, id]))
    };
    let is_uncased = || !vocab.contains_key("A");
    let file = json!({
        "normalizer": {
            "type": "BertNormalizer",
            "lowercase": config["do_lower_case"].as_bool().unwrap_or_else(is_uncased),
            "strip_accents": config["strip_accents"],
            "handle_chinese_chars": config["tokenize_chinese_chars"],
        },
        "pre_tokenizer": {"type": "BertPreTokenizer"},
        "post_processor": {
            "type": "BertProcessing",
            "cls": special("cls_token", "[CLS]")?,
            "sep": special("sep_token", "[SEP]")?,
        },
        "model": {"type": "WordPiece", "unk_token": special("unk_token", "[UNK]")?[0], "vocab": vocab},
    });
    Ok(file.to_string().into_bytes())
}

fn parse_model(file: &TokenizerFile<'_>) -> Result<Model, Error> {
    let section = &file.model;
    let vocab = section.vocab.get();
    let guess = match () {
        _ if section.merges.is_some() => "BPE",
        _ if vocab.starts_with('[') => "Unigram",
        _ => "WordPiece",
    };
    let no_unknown_token = || Error::damaged(FILE, "it has no token for unknown words");
    match section.r#type.as_deref().unwrap_or(guess) {
        "WordPiece" => {
            check_pre_tokenizer(&file.pre_tokenizer, "BertPreTokenizer")?;
            let pieces: HashMap<Box<str>, i32> = parse_json(FILE, vocab.as_bytes())?;
            let unknown = *pieces.get(section.unk_token.as_deref().unwrap_or("[UNK]")).ok_or_else(no_unknown_token)?;
            let continuation = section.continuing_subword_prefix.as_deref().unwrap_or("##");
            Ok(Model::WordPiece(WordPiece::new(pieces, unknown, continuation)))
        }
        "Unigram" if section.byte_fallback == Some(true) => Err(unsupported("model", "Unigram with byte fallback")),
        "Unigram" => {
            check_pre_tokenizer(&file.pre_tokenizer, "Metaspace")?;
            let pieces: Vec<(Box<str>, f64)> = parse_json(FILE, vocab.as_bytes())?;
            let unknown = section.unk_id.filter(|id| *id < pieces.len()).ok_or_else(no_unknown_token)?;
            let special = file.added_tokens.iter().filter(|token| token.special).map(|token| token.content.as_str());
            Ok(Model::Unigram(Unigram::new(pieces, unknown as i32, special)))
        }
        other => Err(unsupported("model", other)),
    }
}

/// Accepts only the `expected` way to split words, alone or after a split at whitespace.
fn check_pre_tokenizer(section: &Value, expected: &str) -> Result<(), Error> {
    let steps = section["pretokenizers"].as_array().map_or(std::slice::from_ref(section), Vec::as_slice);
    let types: Vec<_> = steps.iter().map(section_type).filter(|name| *name != "WhitespaceSplit").collect();
    if types == [expected] { Ok(()) } else { Err(unsupported("pre-tokenizer", &types.join(", "))) }
}

fn special_tokens(section: &Value) -> Option<(Vec<i32>, Vec<i32>)> {
    let id = |value: &Value| i32::try_from(value.as_u64()?).ok();
    match section_type(section) {
        "BertProcessing" | "RobertaProcessing" => Some((vec![id(&section["cls"][1])?], vec![id(&section["sep"][1])?])),
        "TemplateProcessing" => {
            let template = section["single"].as_array()?;
            let text_at = template.iter().position(|item| item.get("Sequence").is_some())?;
            let token = |item: &Value| id(&section["special_tokens"][item["SpecialToken"]["id"].as_str()?]["ids"][0]);
            let tokens = |items: &[Value]| items.iter().map(token).collect::<Option<Vec<_>>>();
            Some((tokens(&template[..text_at])?, tokens(&template[text_at + 1..])?))
        }
        _ => None,
    }
}

fn section_type(section: &Value) -> &str {
    section["type"].as_str().unwrap_or("none")
}

fn unsupported(part: &str, name: &str) -> Error {
    Error::Unsupported(format!(
        "the tokenizer's {part} {name:?} is not supported: choose a model with a standard WordPiece or Unigram tokenizer"
    ))
}
