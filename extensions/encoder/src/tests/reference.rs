//! BERT as plain loops, to check the generated graph against.

use crate::testing::{DIMENSIONS, HEADS, LAYERS, Tensors};

type Rows = Vec<Vec<f32>>;

/// Returns the sum of the token vectors.
pub fn encode(tensors: &Tensors, ids: &[i32], first_position: usize) -> Vec<f32> {
    let lookup = |table: &str, rows: &mut dyn Iterator<Item = usize>| -> Rows {
        let table = &tensors[&format!("embeddings.{table}_embeddings.weight")].1;
        rows.take(ids.len()).map(|row| table[row * DIMENSIONS..][..DIMENSIONS].to_vec()).collect()
    };
    let words = lookup("word", &mut ids.iter().map(|id| *id as usize));
    let rest = add(&lookup("position", &mut (first_position..)), &lookup("token_type", &mut std::iter::repeat(0)));
    let mut hidden = normalize(tensors, "embeddings", &add(&words, &rest));
    for layer in (0..LAYERS).map(|layer| format!("encoder.layer.{layer}")) {
        let dense = |name: &str, input: &Rows| linear(tensors, &format!("{layer}.{name}"), input);
        let [query, key, value] =
            ["query", "key", "value"].map(|part| dense(&format!("attention.self.{part}"), &hidden));
        let attended = dense("attention.output.dense", &attend(&query, &key, &value));
        hidden = normalize(tensors, &format!("{layer}.attention.output"), &add(&attended, &hidden));
        let mut expanded = dense("intermediate.dense", &hidden);
        expanded.iter_mut().flatten().for_each(|x| *x = gelu(*x));
        hidden = normalize(tensors, &format!("{layer}.output"), &add(&dense("output.dense", &expanded), &hidden));
    }
    (0..DIMENSIONS).map(|at| hidden.iter().map(|row| row[at]).sum()).collect()
}

fn attend(query: &Rows, key: &Rows, value: &Rows) -> Rows {
    let width = DIMENSIONS / HEADS;
    let output = |query: &[f32], at: usize| {
        let head = at / width * width;
        let score = |key: &Vec<f32>| (dot(&query[head..][..width], &key[head..]) / (width as f32).sqrt()).exp();
        let scores: Vec<f32> = key.iter().map(score).collect();
        scores.iter().zip(value).map(|(score, value)| score * value[at]).sum::<f32>() / scores.iter().sum::<f32>()
    };
    query.iter().map(|query| (0..DIMENSIONS).map(|at| output(query, at)).collect()).collect()
}

fn linear(tensors: &Tensors, name: &str, input: &Rows) -> Rows {
    let (weight, bias) = (&tensors[&format!("{name}.weight")].1, &tensors[&format!("{name}.bias")].1);
    input.iter().map(|row| weight.chunks(row.len()).zip(bias).map(|(w, bias)| dot(w, row) + bias).collect()).collect()
}

fn normalize(tensors: &Tensors, name: &str, input: &Rows) -> Rows {
    let [scale, bias] = ["weight", "bias"].map(|part| &tensors[&format!("{name}.LayerNorm.{part}")].1);
    let normalize_row = |row: &Vec<f32>| {
        let mean = row.iter().sum::<f32>() / DIMENSIONS as f32;
        let deviation = (row.iter().map(|x| (x - mean).powi(2)).sum::<f32>() / DIMENSIONS as f32).sqrt();
        (0..DIMENSIONS).map(|at| (row[at] - mean) / deviation * scale[at] + bias[at]).collect()
    };
    input.iter().map(normalize_row).collect()
}

/// The tanh approximation, which is within 0.001 of the exact function.
fn gelu(x: f32) -> f32 {
    0.5 * x * (1.0 + (0.797_884_6 * (x + 0.044_715 * x.powi(3))).tanh())
}

fn add(a: &Rows, b: &Rows) -> Rows {
    a.iter().zip(b).map(|(a, b)| a.iter().zip(b).map(|(a, b)| a + b).collect()).collect()
}

fn dot(a: &[f32], b: &[f32]) -> f32 {
    a.iter().zip(b).map(|(a, b)| a * b).sum()
}
