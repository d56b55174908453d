//! Tests of the whole crate on a tiny generated model. `make encoder-test` covers real models.

mod conversion;
mod damage;
mod download;
mod installation;
mod onnx;
mod real_models;
mod reference;
mod tokenizers;

use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use crate::Encoder;
use crate::testing::write_tiny_model;

const TEXTS: [&str; 5] =
    ["Where is my order?", "我想退货", "", "a", "Refund, please: ORDER #1234 (订单) arrived broken!"];

fn tiny_model(seed: u64) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    write_tiny_model(dir.path(), seed).unwrap();
    dir
}

fn edit_json(path: &Path, edit: impl FnOnce(&mut Value)) {
    let mut json = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    edit(&mut json);
    std::fs::write(path, json.to_string()).unwrap();
}

fn file_names(dir: &Path) -> Vec<String> {
    let mut names: Vec<_> =
        dir.read_dir().unwrap().map(|file| file.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

fn cosine(a: &[f32], b: &[f32]) -> f32 {
    let dot = |a: &[f32], b: &[f32]| a.iter().zip(b).map(|(a, b)| a * b).sum::<f32>();
    assert_eq!(a.len(), b.len());
    dot(a, b) / (dot(a, a) * dot(b, b)).sqrt()
}

#[track_caller]
fn assert_similar(a: &Encoder, b: &Encoder, cosine_min: f32) {
    for text in TEXTS {
        let cosine = cosine(&a.encode(text).unwrap(), &b.encode(text).unwrap());
        assert!(cosine >= cosine_min, "{text:?}: {cosine}");
    }
}

#[track_caller]
fn assert_fails<T, E: ToString>(result: Result<T, E>, expected: &str) {
    let Err(error) = result.map_err(|error| error.to_string()) else { panic!("expected the error {expected:?}") };
    assert!(error.contains(expected), "expected {expected:?} in {error:?}");
}
