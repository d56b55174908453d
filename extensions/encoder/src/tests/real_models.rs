//! Compares real models with the results that `scripts/encoder-reference.py` recorded.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::cosine;
use crate::convert::{Precision, from_folder};
use crate::progress::Progress;
use crate::tokenizer::{Tokenizer, from_vocab_txt};
use crate::{Encoder, TOKENS_MAX};

fn models() -> PathBuf {
    std::env::var_os("ENCODER_TEST_MODELS").expect("run `make encoder-test`").into()
}

fn read_reference<T: serde::de::DeserializeOwned>(path: &Path) -> Vec<(String, Vec<T>)> {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

fn open(folder: &str, precision: Precision) -> Encoder {
    Encoder::from_package(from_folder(&models().join(folder), precision, Progress::Hidden).unwrap()).unwrap()
}

#[test]
#[ignore = "needs real models: make encoder-test"]
fn token_ids_match_hugging_face() {
    let mut differences = Vec::new();
    for folder in ["english", "cased", "multilingual"] {
        let dir = models().join(folder);
        let mut files = vec![fs::read(dir.join("tokenizer.json")).unwrap()];
        files.extend(fs::read(dir.join("vocab.txt")).map(|vocab| from_vocab_txt(&vocab, &Value::Null).unwrap()));
        for tokenizer in files.iter().map(|file| Tokenizer::parse(file).unwrap()) {
            for (text, expected) in read_reference::<i32>(&dir.join("ids.json")) {
                let ids = tokenizer.encode(&text, TOKENS_MAX);
                if ids != expected {
                    differences.push(format!("{folder} {text:?}: {ids:?}, expected {expected:?}"));
                }
            }
        }
    }
    assert!(
        differences.is_empty(),
        "{} differences: {:#?}",
        differences.len(),
        &differences[..differences.len().min(8)]
    );
}

#[test]
#[ignore = "needs real models: make encoder-test"]
fn vectors_match_the_published_onnx_export() {
    let reference = read_reference::<f32>(&models().join("vectors.json"));
    for folder in ["english", "onnx"] {
        for (precision, cosine_min) in [(Precision::Original, 0.9999), (Precision::Int8, 0.95)] {
            let encoder = open(folder, precision);
            let cosines = reference.iter().map(|(text, expected)| cosine(&encoder.encode(text).unwrap(), expected));
            assert_cosines(folder, &cosines.collect::<Vec<_>>(), cosine_min);
        }
    }
}

#[test]
#[ignore = "needs real models: make encoder-test"]
fn default_model_survives_quantizing_and_matches_across_languages() {
    let [float, int8] = [Precision::Original, Precision::Int8].map(|precision| open("multilingual", precision));
    let reference = read_reference::<f32>(&models().join("vectors.json"));
    let cosines = reference.iter().map(|(text, _)| cosine(&float.encode(text).unwrap(), &int8.encode(text).unwrap()));
    assert_cosines("multilingual", &cosines.collect::<Vec<_>>(), 0.95);
    let [english, chinese, other] =
        ["Where is my order?", "我的订单在哪里？", "I forgot my password."].map(|text| int8.encode(text).unwrap());
    assert!(cosine(&english, &chinese) > cosine(&english, &other) + 0.3);
}

#[track_caller]
fn assert_cosines(folder: &str, cosines: &[f32], cosine_min: f32) {
    let (lowest, mean) =
        (cosines.iter().copied().fold(1.0, f32::min), cosines.iter().sum::<f32>() / cosines.len() as f32);
    println!("{folder}: mean cosine {mean:.4}, lowest {lowest:.4}");
    assert!(lowest >= cosine_min && mean >= 0.985);
}
