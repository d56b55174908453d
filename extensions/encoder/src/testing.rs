//! Generates a tiny BERT model with random weights, so that tests can install encoders without a download.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use serde_json::json;

/// The size of the tiny model's vectors.
pub const DIMENSIONS: usize = 32;
pub(crate) const HEADS: usize = 4;
pub(crate) const LAYERS: usize = 2;
const INTERMEDIATE: usize = 64;
const POSITIONS: usize = 130;

/// Shapes and values by tensor name.
pub(crate) type Tensors = BTreeMap<String, (Vec<usize>, Vec<f32>)>;

/// Writes `config.json`, `vocab.txt` and `model.safetensors` (3 MB) to `dir`, which is created if needed.
///
/// The same seed gives the same hash, and different seeds give different hashes. The model does not capture meaning,
/// but English or Chinese texts that share words have similar vectors.
/// # Errors
/// A file cannot be written.
pub fn write_tiny_model(dir: &Path, seed: u64) -> io::Result<()> {
    let vocab = vocab();
    let config = json!({
        "model_type": "bert",
        "vocab_size": vocab.len(),
        "hidden_size": DIMENSIONS,
        "intermediate_size": INTERMEDIATE,
        "num_hidden_layers": LAYERS,
        "num_attention_heads": HEADS,
        "max_position_embeddings": POSITIONS,
        "type_vocab_size": 2,
        "hidden_act": "gelu",
    });
    std::fs::create_dir_all(dir)?;
    std::fs::write(dir.join("config.json"), config.to_string())?;
    std::fs::write(dir.join("vocab.txt"), vocab.join("\n"))?;
    std::fs::write(dir.join("model.safetensors"), safetensors(&tensors(seed), "F32", f32::to_le_bytes))
}

/// Single characters and pairs of letters.
pub(crate) fn vocab() -> Vec<String> {
    let pairs = ('a'..='z').flat_map(|first| ('a'..='z').map(move |second| format!("{first}{second}")));
    let pieces = ('!'..='~').filter(|c| !c.is_ascii_uppercase()).map(String::from).chain(pairs);
    let special = ["[PAD]", "[UNK]", "[CLS]", "[SEP]"].map(String::from).into_iter();
    let han = ('\u{4e00}'..='\u{9fa5}').map(String::from);
    special.chain(pieces.flat_map(|piece| [format!("##{piece}"), piece])).chain(han).collect()
}

pub(crate) fn tensors(seed: u64) -> Tensors {
    let mut random = fastrand::Rng::with_seed(seed);
    let mut tensors = Tensors::new();
    let mut add = |name: String, shape: &[usize], center: f32, spread: f32| {
        let values = (0..shape.iter().product()).map(|_: usize| center + spread * (2.0 * random.f32() - 1.0));
        tensors.insert(name, (shape.to_vec(), values.collect()));
    };
    for (table, rows, spread) in [("word", vocab().len(), 1.0), ("position", POSITIONS, 0.2), ("token_type", 2, 0.05)] {
        add(format!("embeddings.{table}_embeddings.weight"), &[rows, DIMENSIONS], 0.0, spread);
    }
    let mut norms = vec!["embeddings".to_owned()];
    for layer in (0..LAYERS).map(|layer| format!("encoder.layer.{layer}")) {
        for (name, outputs, inputs, spread) in [
            ("attention.self.query", DIMENSIONS, DIMENSIONS, 0.3),
            ("attention.self.key", DIMENSIONS, DIMENSIONS, 0.3),
            ("attention.self.value", DIMENSIONS, DIMENSIONS, 0.2),
            ("attention.output.dense", DIMENSIONS, DIMENSIONS, 0.1),
            ("intermediate.dense", INTERMEDIATE, DIMENSIONS, 0.2),
            ("output.dense", DIMENSIONS, INTERMEDIATE, 0.1),
        ] {
            add(format!("{layer}.{name}.weight"), &[outputs, inputs], 0.0, spread);
            add(format!("{layer}.{name}.bias"), &[outputs], 0.0, 0.05);
        }
        norms.extend([format!("{layer}.attention.output"), format!("{layer}.output")]);
    }
    for name in norms {
        add(format!("{name}.LayerNorm.weight"), &[DIMENSIONS], 1.0, 0.1);
        add(format!("{name}.LayerNorm.bias"), &[DIMENSIONS], 0.0, 0.05);
    }
    tensors
}

pub(crate) fn safetensors<const N: usize>(tensors: &Tensors, dtype: &str, encode: fn(f32) -> [u8; N]) -> Vec<u8> {
    let (mut header, mut data) = (json!({}), Vec::new());
    for (name, (shape, values)) in tensors {
        let start = data.len();
        data.extend(values.iter().copied().flat_map(encode));
        header[name] = json!({"dtype": dtype, "shape": shape, "data_offsets": [start, data.len()]});
    }
    let header = header.to_string();
    [&(header.len() as u64).to_le_bytes(), header.as_bytes(), &data].concat()
}
