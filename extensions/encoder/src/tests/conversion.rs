//! Converted models compute what the original weights describe.

use std::fs;
use std::path::Path;

use serde_json::json;

use super::{TEXTS, assert_similar, cosine, edit_json, reference, tiny_model};
use crate::convert::{Precision, from_folder};
use crate::progress::Progress;
use crate::testing::{self, DIMENSIONS};
use crate::{Encoder, TOKENS_MAX};

fn open(dir: &Path, precision: Precision) -> Encoder {
    Encoder::from_package(from_folder(dir, precision, Progress::Hidden).unwrap()).unwrap()
}

#[test]
fn vectors_match_a_plain_implementation_of_bert() {
    let (dir, tensors, long) = (tiny_model(1), testing::tensors(1), "many words ".repeat(100));
    for (model_type, first_position) in [("bert", 0), ("xlm-roberta", 2)] {
        edit_json(&dir.path().join("config.json"), |config| config["model_type"] = json!(model_type));
        for (precision, cosine_min) in [(Precision::Original, 0.99999), (Precision::Int8, 0.999)] {
            let encoder = open(dir.path(), precision);
            assert_eq!(encoder.dimensions(), DIMENSIONS);
            for text in TEXTS.into_iter().chain([long.as_str()]) {
                let vector = encoder.encode(text).unwrap();
                let cosine = cosine(&vector, &reference::encode(&tensors, &encoder.token_ids(text), first_position));
                assert!(cosine >= cosine_min, "{model_type} {text:?}: {cosine}");
                assert!((vector.iter().map(|x| x * x).sum::<f32>() - 1.0).abs() < 1e-5);
            }
        }
    }
}

#[test]
fn quantizing_shrinks_the_model_to_less_than_a_third() {
    let dir = tiny_model(1);
    let [float, int8] = [Precision::Original, Precision::Int8]
        .map(|precision| from_folder(dir.path(), precision, Progress::Hidden).unwrap().model.len());
    assert!(int8 * 3 < float, "{int8} of {float} bytes");
}

#[test]
fn hash_depends_on_the_weights_and_not_on_the_folder() {
    let [first, again, other] = [1, 1, 2].map(|seed| Encoder::open(tiny_model(seed).path()).unwrap());
    assert_ne!(first.name(), again.name());
    assert_eq!(first.hash(), again.hash());
    assert_ne!(first.hash(), other.hash());
}

#[test]
fn sixteen_bit_weights_give_nearly_the_same_vectors() {
    fn bf16(value: f32) -> [u8; 2] {
        ((value.to_bits() >> 16) as u16).to_le_bytes()
    }
    fn f16(value: f32) -> [u8; 2] {
        let magnitude = (value.abs().to_bits() >> 13).saturating_sub(112 << 10) as u16;
        (magnitude | u16::from(value < 0.0) << 15).to_le_bytes()
    }
    let (dir, tensors) = (tiny_model(1), testing::tensors(1));
    let original = Encoder::open(dir.path()).unwrap();
    for file in [testing::safetensors(&tensors, "BF16", bf16), testing::safetensors(&tensors, "F16", f16)] {
        fs::write(dir.path().join("model.safetensors"), file).unwrap();
        assert_similar(&Encoder::open(dir.path()).unwrap(), &original, 0.999);
    }
}

#[test]
fn older_tensor_names_and_windows_text_files_give_the_same_model() {
    let dir = tiny_model(1);
    let original = Encoder::open(dir.path()).unwrap();
    let rename =
        |name: String| format!("bert.{}", name.replace("Norm.weight", "Norm.gamma").replace("Norm.bias", "Norm.beta"));
    let tensors = testing::tensors(1).into_iter().map(|(name, tensor)| (rename(name), tensor)).collect();
    fs::write(dir.path().join("model.safetensors"), testing::safetensors(&tensors, "F32", f32::to_le_bytes)).unwrap();
    for path in ["config.json", "vocab.txt"].map(|file| dir.path().join(file)) {
        let text = fs::read_to_string(&path).unwrap().replace('\n', "\r\n");
        fs::write(path, format!("\u{feff}{text}\r\n")).unwrap();
    }
    assert_eq!(Encoder::open(dir.path()).unwrap().hash(), original.hash());
}

#[test]
fn long_text_is_truncated_at_token_limit() {
    let encoder = Encoder::open(tiny_model(1).path()).unwrap();
    let (enough, huge) = ("退".repeat(TOKENS_MAX), "退".repeat(1 << 20));
    assert_eq!(encoder.token_ids(&huge).len(), TOKENS_MAX);
    assert_eq!(encoder.encode(&huge).unwrap(), encoder.encode(&enough).unwrap());
}

#[test]
fn tiny_model_scores_texts_with_shared_words_as_similar() {
    let encoder = Encoder::open(tiny_model(1).path()).unwrap();
    let [question, similar, other] = ["where is my parcel", "where is the parcel now", "cancel subscription"]
        .map(|text| encoder.encode(text).unwrap());
    assert!(cosine(&question, &similar) > cosine(&question, &other));
}

#[test]
fn threads_share_an_encoder_and_get_the_same_vectors() {
    let encoder = Encoder::open(tiny_model(1).path()).unwrap();
    let encode_all = || TEXTS.map(|text| encoder.encode(text).unwrap());
    std::thread::scope(|scope| {
        for thread in [(); 4].map(|()| scope.spawn(encode_all)) {
            assert_eq!(thread.join().unwrap(), encode_all());
        }
    });
}

#[cfg(target_os = "linux")]
#[test]
fn worker_thread_inherits_the_priority_of_its_caller() {
    const LOWEST: i32 = 19;
    let encoder = Encoder::open(tiny_model(1).path()).unwrap();
    let background = || {
        rustix::process::setpriority_process(None, LOWEST).unwrap();
        encoder.encode("hello").unwrap();
        crate::runtime::WORKER.with(|worker| worker.run(|| rustix::process::getpriority_process(None).unwrap()))
    };
    assert_eq!(std::thread::scope(|scope| scope.spawn(background).join().unwrap()), LOWEST);
}
