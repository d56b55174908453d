//! Damaged, mismatched and unsupported source files produce errors that name the cause.

use std::fs;

use serde_json::json;

use super::{assert_fails, edit_json, tiny_model};
use crate::convert::{Precision, from_folder};
use crate::progress::Progress;
use crate::{Encoder, testing};

#[test]
fn unusable_config_is_rejected_with_the_cause() {
    let dir = tiny_model(1);
    let path = dir.path().join("config.json");
    let original = fs::read(&path).unwrap();
    for (key, value, expected) in [
        ("model_type", json!("mpnet"), "the architecture \"mpnet\" is not supported"),
        ("hidden_act", json!("swish"), "the activation \"swish\" is not supported"),
        ("position_embedding_type", json!("rotary"), "\"rotary\" is not supported"),
        ("max_position_embeddings", json!(64), "length 64 is not supported"),
        ("hidden_size", json!(64), "has the shape [22394, 32], but config.json implies [22394, 64]"),
        ("hidden_size", json!(1_u64 << 60), "out of range"),
        ("hidden_size", json!("wide"), "config.json is damaged"),
        ("num_attention_heads", json!(0), "out of range"),
        ("num_attention_heads", json!(5), "out of range"),
        ("num_hidden_layers", json!(3), "has no tensor encoder.layer.2."),
        ("num_hidden_layers", json!(1), "has more layers than config.json"),
        ("vocab_size", json!(250_037), "the tokenizer has 22394 tokens"),
        ("vocab_size", json!(100), "the tokenizer has 22394 tokens"),
    ] {
        fs::write(&path, &original).unwrap();
        edit_json(&path, |config| config[key] = value);
        assert_fails(Encoder::open(dir.path()), expected);
    }
}

#[test]
fn missing_files_are_reported_by_name() {
    for (file, expected) in [
        ("config.json", "neither config.json nor model.onnx"),
        ("vocab.txt", "no tokenizer.json or vocab.txt"),
        ("model.safetensors", "no model.safetensors"),
    ] {
        let dir = tiny_model(1);
        fs::remove_file(dir.path().join(file)).unwrap();
        assert_fails(Encoder::open(dir.path()), expected);
        assert_fails(Encoder::open(&dir.path().join("missing")), "cannot open the folder");
        assert_fails(Encoder::load(dir.path()), "no encoder is installed");
    }
}

#[test]
fn unusable_weights_are_rejected_with_the_cause() {
    let (dir, mut tensors) = (tiny_model(1), testing::tensors(1));
    let path = dir.path().join("model.safetensors");
    let original = fs::read(&path).unwrap();
    let (integers, wrong_size) =
        ["I32", "F16"].map(|dtype| testing::safetensors(&tensors, dtype, f32::to_le_bytes)).into();
    tensors.get_mut("encoder.layer.1.intermediate.dense.bias").unwrap().1[3] = f32::NAN;
    for (bytes, expected) in [
        (Vec::new(), "truncated"),
        (original[..100].to_vec(), "truncated"),
        (original[..original.len() - 1].to_vec(), "truncated"),
        (vec![0xff; 4096], "not in safetensors format"),
        (b"version https://git-lfs.github.com/spec/v1\n".to_vec(), "git lfs pull"),
        (integers, "has the type \"I32\""),
        (wrong_size, "does not match its shape"),
        (testing::safetensors(&tensors, "F32", f32::to_le_bytes), "not finite"),
    ] {
        fs::write(&path, bytes).unwrap();
        assert_fails(Encoder::open(dir.path()), expected);
    }
    fs::File::create(&path).unwrap().set_len(5 << 30).unwrap();
    assert_fails(Encoder::open(dir.path()), "larger than the limit of 4096 MiB");
}

#[test]
fn random_damage_gives_an_error_or_a_working_encoder() {
    let dir = tiny_model(1);
    let onnx = from_folder(dir.path(), Precision::Original, Progress::Hidden).unwrap().model;
    fs::write(dir.path().join("model.onnx"), onnx).unwrap();
    let mut random = fastrand::Rng::with_seed(7);
    // The structure of each file is at its start. Removing a file makes the next one the source of the weights.
    for (file, structure_bytes) in [("model.safetensors", 4000), ("model.onnx", 2500)] {
        let path = dir.path().join(file);
        let original = fs::read(&path).unwrap();
        let is_rejected = |_: &usize| {
            let mut bytes = original.clone();
            bytes[random.usize(..structure_bytes)] = random.u8(..);
            fs::write(&path, bytes).unwrap();
            Encoder::open(dir.path()).and_then(|encoder| encoder.encode("hello")).is_err()
        };
        let rejected = (0..40).filter(is_rejected).count();
        assert!(rejected >= 20, "{file}: {rejected}");
        fs::remove_file(path).unwrap();
    }
}
