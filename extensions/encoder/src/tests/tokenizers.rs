//! WordPiece and Unigram on small vocabularies.

use base64ct::{Base64, Encoding};
use serde_json::{Value, json};

use super::assert_fails;
use crate::Error;
use crate::tokenizer::{Tokenizer, from_vocab_txt};

const WORDS: &str = "[UNK] [CLS] [SEP] un unaff ##able ##aff ##a cafe Café , ! [ ] sep 退 货 ？";
const PIECES: [(&str, f64); 11] = [
    ("<s>", 0.0),
    ("</s>", 0.0),
    ("<unk>", 0.0),
    ("▁", -2.0),
    ("▁a", -1.0),
    ("▁ab", -3.0),
    ("bc", -1.5),
    ("c", -2.0),
    ("退货", -4.0),
    ("▁ab退", -20.0),
    ("s", -5.0),
];

fn wordpiece(text: &str, config: &Value) -> String {
    let vocab: Vec<_> = WORDS.split(' ').collect();
    let tokenizer = Tokenizer::parse(&from_vocab_txt(vocab.join("\n").as_bytes(), config).unwrap()).unwrap();
    tokenizer.encode(text, 10).iter().map(|id| vocab[*id as usize]).collect::<Vec<_>>().join(" ")
}

fn unigram(edit: impl FnOnce(&mut Value)) -> Result<Tokenizer, Error> {
    let mut file = json!({
        "added_tokens": [{"content": "<s>", "special": true}],
        "normalizer": {"type": "Sequence", "normalizers": [{"type": "NFKC"}, {"type": "Lowercase"}]},
        "pre_tokenizer": {"type": "Sequence", "pretokenizers": [{"type": "WhitespaceSplit"}, {"type": "Metaspace"}]},
        "post_processor": {
            "type": "TemplateProcessing",
            "single": [{"SpecialToken": {"id": "<s>"}}, {"Sequence": {"id": "A"}}, {"SpecialToken": {"id": "</s>"}}],
            "special_tokens": {"<s>": {"ids": [0]}, "</s>": {"ids": [1]}},
        },
        "model": {"unk_id": 2, "vocab": PIECES},
    });
    edit(&mut file);
    Tokenizer::parse(file.to_string().as_bytes())
}

fn pieces(tokenizer: &Tokenizer, text: &str) -> String {
    tokenizer.encode(text, 10).iter().map(|id| PIECES[*id as usize].0).collect::<Vec<_>>().join(" ")
}

/// A character map with one rule, which replaces `x` by `bc`.
fn charsmap() -> Vec<u8> {
    let mut units = [0_u32; 128];
    units[usize::from(b'x')] = u32::from(b'x') | 1 << 8 | 1 << 10;
    units[usize::from(b'x') ^ 1] = 1 << 31 | 2;
    [&512_u32.to_le_bytes(), units.map(u32::to_le_bytes).as_flattened(), b"c\0bc\0"].concat()
}

fn precompiled(charsmap: &[u8]) -> Value {
    json!({"type": "Precompiled", "precompiled_charsmap": Base64::encode_string(charsmap)})
}

#[test]
fn wordpiece_takes_the_longest_pieces() {
    for (text, expected) in [
        ("UNAFFABLE,una", "[CLS] unaff ##able , un ##a [SEP]"),
        ("\tCa\u{200b}fé!!\n", "[CLS] cafe ! ! [SEP]"),
        ("un退货？unx", "[CLS] un 退 货 ？ [UNK] [SEP]"),
        ("[SEP]", "[CLS] [ sep ] [SEP]"),
        (&format!("un{}", "a".repeat(99)), "[CLS] [UNK] [SEP]"),
        ("!!!!!!!!!!!!", "[CLS] ! ! ! ! ! ! ! ! [SEP]"),
    ] {
        assert_eq!(wordpiece(text, &Value::Null), expected);
    }
    assert_eq!(wordpiece("Café UN", &json!({"do_lower_case": false})), "[CLS] Café [UNK] [SEP]");
}

#[test]
fn unigram_takes_the_most_probable_split() {
    let tokenizer = unigram(|_| {}).unwrap();
    for (text, expected) in [
        ("abc", "<s> ▁a bc </s>"),
        (" ＡＢ \u{3000}c ", "<s> ▁ab ▁ c </s>"),
        ("ab退货", "<s> ▁ab 退货 </s>"),
        ("a😀😀cc", "<s> ▁a <unk> c c </s>"),
        ("<s>", "<s> ▁ <unk> s <unk> </s>"),
        ("", "<s> </s>"),
    ] {
        assert_eq!(pieces(&tokenizer, text), expected);
    }
}

#[test]
fn precompiled_rules_replace_characters() {
    let tokenizer = unigram(|file| file["normalizer"] = precompiled(&charsmap())).unwrap();
    assert_eq!(pieces(&tokenizer, "ax 退货"), "<s> ▁a bc ▁ 退货 </s>");
}

#[test]
fn random_text_and_damaged_rules_stay_within_the_limits() {
    let mut random = fastrand::Rng::with_seed(3);
    for _ in 0..300 {
        let mut rules = charsmap();
        (0..100).for_each(|_| rules[random.usize(4..516)] = random.u8(..));
        let tokenizer = unigram(|file| file["normalizer"] = precompiled(&rules)).unwrap();
        let highest = random.choice(['\u{7f}', '\u{3ff}', char::MAX]).unwrap();
        let text: String = (0..random.usize(..40)).map(|_| random.char(..=highest)).collect();
        for tokens in [pieces(&tokenizer, &text), wordpiece(&text, &Value::Null)] {
            assert!((2..=10).contains(&tokens.split(' ').count()), "{text:?}");
        }
    }
}

#[test]
fn unusable_tokenizer_is_rejected_with_the_cause() {
    for (pointer, value, expected) in [
        ("/model", json!({"vocab": {}, "merges": []}), "model \"BPE\" is not supported"),
        ("/model/unk_id", json!(99), "no token for unknown words"),
        ("/model/vocab", json!([1]), "tokenizer.json is damaged"),
        ("/normalizer", json!({"type": "ByteLevel"}), "normalizer \"ByteLevel\" is not supported"),
        ("/normalizer", precompiled(&charsmap()[..100]), "invalid character map"),
        ("/normalizer/normalizers", json!(vec![json!({"type": "NFD"}); 99]), "too many normalizers"),
        ("/pre_tokenizer", json!({"type": "Digits"}), "pre-tokenizer \"Digits\" is not supported"),
        ("/post_processor", Value::Null, "post-processor \"none\" is not supported"),
    ] {
        assert_fails(unigram(|file| *file.pointer_mut(pointer).unwrap() = value), expected);
    }
    assert_fails(from_vocab_txt(b"hello\nworld", &Value::Null), "no [CLS] token");
    assert_fails(from_vocab_txt(b"\xff\xfe[\0", &Value::Null), "not UTF-8");
}
