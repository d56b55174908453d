//! Runs an ONNX model on token ids and pools its output into one vector.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use rten::{Dimension, Model, ModelOptions, NodeId, RunOptions, ThreadPool, Value};

use crate::{Error, TOKENS_MAX, onnx_check};

const DIMENSIONS_MAX: usize = 4096;
/// The range of lengths accepted for exports whose inputs have a fixed length.
const FIXED_TOKENS: std::ops::RangeInclusive<usize> = 8..=512;
/// Output names in order of preference. `pooler_output` is not among them, because it is not trained for similarity.
const OUTPUT_NAMES: [&str; 3] = ["sentence_embedding", "last_hidden_state", "token_embeddings"];

thread_local! {
    /// rten cannot run on the calling thread, and its default pool uses every core. A pool for each caller inherits
    /// that caller's priority and leaves the number of cores to the application.
    pub static WORKER: Arc<ThreadPool> = Arc::new(ThreadPool::with_num_threads(1));
}

pub struct Runtime {
    model: Model,
    inputs: Vec<(NodeId, Input)>,
    output: NodeId,
    /// The length to which inputs are padded, if the export requires one.
    fixed_tokens: Option<usize>,
}

#[derive(Clone, Copy, PartialEq)]
enum Input {
    Ids,
    Mask,
    TokenTypes,
    Positions,
}

impl Runtime {
    pub fn load(onnx: Vec<u8>) -> Result<Runtime, Error> {
        onnx_check::check(&onnx)?;
        // Without prepacked weights, a run takes three times as long.
        let model =
            catch_panic(|| ModelOptions::with_all_ops().prepack_weights(true).load(onnx)).map_err(|reason| {
                Error::Unsupported(format!(
                    "cannot load the ONNX file ({reason}): export the model again, with standard operators only"
                ))
            })?;
        let inputs = find_inputs(&model)?;
        let fixed_tokens = inputs.iter().find_map(|(id, _)| match model.node_info(*id)?.shape()?.get(1)? {
            Dimension::Fixed(len) => Some(*len),
            Dimension::Symbolic(_) => None,
        });
        let has_mask = inputs.iter().any(|(_, input)| *input == Input::Mask);
        if let Some(len) = fixed_tokens.filter(|len| !has_mask || !FIXED_TOKENS.contains(len)) {
            return Err(Error::Unsupported(format!(
                "the ONNX model accepts only texts of exactly {len} tokens: export it with a dynamic sequence length"
            )));
        }
        Ok(Runtime { output: find_output(&model)?, model, inputs, fixed_tokens })
    }

    pub fn tokens_max(&self) -> usize {
        self.fixed_tokens.map_or(TOKENS_MAX, |len| len.min(TOKENS_MAX))
    }

    /// Returns the vector of at most `tokens_max` ids, scaled to length 1.
    pub fn run(&self, ids: &[i32]) -> Result<Vec<f32>, Error> {
        let len = self.fixed_tokens.unwrap_or(ids.len());
        // rten converts a model's 64-bit inputs to 32 bits.
        let inputs = self.inputs.iter().map(|&(node, input)| {
            let values = (0..len).map(|at| match input {
                Input::Ids => ids.get(at).copied().unwrap_or(0),
                Input::Mask => i32::from(at < ids.len()),
                Input::TokenTypes => 0,
                Input::Positions => at as i32,
            });
            let tensor = Value::from_shape([1, len], values.collect::<Vec<i32>>()).expect("there are len values");
            (node, tensor.into())
        });
        let options = RunOptions::default().with_thread_pool(Some(WORKER.with(Arc::clone)));
        let [output] =
            catch_panic(|| self.model.run_n(inputs.collect(), [self.output], Some(options))).map_err(Error::Run)?;
        pool(output, ids.len(), len).map_err(|reason| Error::Run(reason.to_owned()))
    }
}

fn find_inputs(model: &Model) -> Result<Vec<(NodeId, Input)>, Error> {
    let unsupported = |problem: &str| {
        Error::Unsupported(format!(
            "the ONNX model {problem}: export it with the inputs input_ids, attention_mask and token_type_ids"
        ))
    };
    let mut inputs = Vec::new();
    for &id in model.input_ids() {
        // TensorFlow exports use names such as `input_word_ids`, `input_mask` and `segment_ids:0`.
        let input = match node_name(model, id).to_lowercase() {
            name if name.contains("mask") => Input::Mask,
            name if name.contains("type") || name.contains("segment") => Input::TokenTypes,
            name if name.contains("position") => Input::Positions,
            name if name.contains("ids") || model.input_ids().len() == 1 => Input::Ids,
            name => return Err(unsupported(&format!("has the unknown input {name:?}"))),
        };
        inputs.push((id, input));
    }
    if inputs.iter().filter(|(_, input)| *input == Input::Ids).count() != 1 {
        return Err(unsupported("must have exactly one input for token ids"));
    }
    Ok(inputs)
}

fn find_output(model: &Model) -> Result<NodeId, Error> {
    let outputs = || model.output_ids().iter().copied().filter(|id| !node_name(model, *id).contains("logits"));
    let has_token_vectors = |id: &NodeId| model.node_info(*id).and_then(|n| n.shape()).is_some_and(|s| s.len() == 3);
    let by_name = OUTPUT_NAMES.iter().find_map(|name| outputs().find(|id| node_name(model, *id) == *name));
    by_name.or_else(|| outputs().find(has_token_vectors)).or_else(|| outputs().next()).ok_or_else(|| {
        Error::Unsupported("the ONNX model returns no vectors: export it for feature extraction".to_owned())
    })
}

fn node_name(model: &Model, id: NodeId) -> &str {
    model.node_info(id).and_then(|node| node.name()).unwrap_or_default()
}

/// Averages the first `tokens` of `padded_tokens` vectors, unless the model has already pooled them.
fn pool(output: Value, tokens: usize, padded_tokens: usize) -> Result<Vec<f32>, &'static str> {
    const BAD_SHAPE: &str = "its output is neither one vector nor a vector for each token";
    let (width, values) = match output.clone().into_shape_vec::<f32, 3>() {
        Ok(([1, rows, width], values)) if rows == padded_tokens => (width, values),
        _ => match output.into_shape_vec::<f32, 2>() {
            Ok(([1, width], values)) => (width, values),
            _ => return Err(BAD_SHAPE),
        },
    };
    if !(1..=DIMENSIONS_MAX).contains(&width) {
        return Err("its vectors must have 1 to 4096 dimensions");
    }
    let mut sum = vec![0.0; width];
    for row in values.chunks_exact(width).take(tokens) {
        sum.iter_mut().zip(row).for_each(|(sum, value)| *sum += value);
    }
    let length = sum.iter().map(|value| value * value).sum::<f32>().sqrt();
    if !length.is_normal() {
        return Err("its output is zero or not a number");
    }
    Ok(sum.into_iter().map(|value| value / length).collect())
}

/// Reports a panic in rten, which an invalid graph can cause, as an error.
fn catch_panic<T, E: ToString>(call: impl FnOnce() -> Result<T, E>) -> Result<T, String> {
    match catch_unwind(AssertUnwindSafe(call)) {
        Ok(result) => result.map_err(|error| error.to_string()),
        Err(_) => Err("the graph is invalid".to_owned()),
    }
}
