//! Builds the ONNX graph of a BERT or XLM-RoBERTa model from its weights.
//! The graph encodes one text per run, so it needs no padding and no attention mask.

use rten_onnx::onnx::{DataType, ModelProto};
use serde::Deserialize;
use serde_json::Value;

use super::graph::Attribute::{Float, Int, Ints, Text};
use super::graph::{Builder, value_info};
use super::safetensors::Weights;
use crate::{Error, TOKENS_MAX};

const INPUT: &str = "input_ids";
const OUTPUT: &str = "last_hidden_state";
const LAYERS_MAX: usize = 64;
/// The limit for every other size in `config.json`. It keeps products of two sizes from overflowing.
const SIZE_MAX: usize = 1 << 22;

#[derive(Deserialize)]
pub struct Config {
    model_type: String,
    vocab_size: usize,
    hidden_size: usize,
    intermediate_size: usize,
    num_hidden_layers: usize,
    num_attention_heads: usize,
    max_position_embeddings: usize,
    type_vocab_size: usize,
    hidden_act: String,
    layer_norm_eps: Option<f32>,
    pad_token_id: Option<u16>,
}

impl Config {
    /// Parses `config.json`, which is null if the file is missing.
    pub fn parse(json: &Value) -> Result<Config, Error> {
        let unsupported = |what: &str, value: &Value| {
            Err(Error::Unsupported(format!(
                "the {what} {value} is not supported: choose a BERT or XLM-RoBERTa model, or export this one to ONNX"
            )))
        };
        if json.is_null() {
            return Err(Error::Unsupported(
                "the model has neither config.json nor model.onnx: copy all of its files".to_owned(),
            ));
        }
        if !matches!(json["model_type"].as_str(), Some("bert" | "xlm-roberta" | "camembert")) {
            return unsupported("architecture", &json["model_type"]);
        }
        if !matches!(json["position_embedding_type"].as_str(), None | Some("absolute")) {
            return unsupported("position embedding", &json["position_embedding_type"]);
        }
        let config = Config::deserialize(json).map_err(|error| Error::damaged("config.json", error))?;
        if !matches!(config.hidden_act.as_str(), "gelu" | "gelu_new" | "gelu_pytorch_tanh" | "relu") {
            return unsupported("activation", &json["hidden_act"]);
        }
        if config.max_position_embeddings < config.first_position() + TOKENS_MAX {
            return unsupported("maximum text length", &json["max_position_embeddings"]);
        }
        let Config { vocab_size, hidden_size, intermediate_size, num_attention_heads: heads, .. } = config;
        let sizes =
            [vocab_size, hidden_size, intermediate_size, heads, config.max_position_embeddings, config.type_vocab_size];
        if !sizes.iter().all(|size| (1..=SIZE_MAX).contains(size))
            || !(1..=LAYERS_MAX).contains(&config.num_hidden_layers)
            || !hidden_size.is_multiple_of(heads)
        {
            return Err(Error::damaged("config.json", "its sizes are out of range"));
        }
        Ok(config)
    }

    /// RoBERTa models count positions from after the padding token's id.
    fn first_position(&self) -> usize {
        if self.model_type == "bert" { 0 } else { usize::from(self.pad_token_id.unwrap_or(1)) + 1 }
    }
}

pub fn build(config: &Config, weights: Weights) -> Result<ModelProto, Error> {
    if weights.contains(&format!("encoder.layer.{}.output.dense.bias", config.num_hidden_layers)) {
        return Err(Error::Mismatch("model.safetensors has more layers than config.json".to_owned()));
    }
    let mut bert = Bert { config, weights, builder: Builder::new("v") };
    let mut hidden = bert.embeddings()?;
    for layer in 0..config.num_hidden_layers {
        let layer = format!("encoder.layer.{layer}");
        let context = bert.attention(&hidden, &layer)?;
        hidden = bert.output(&context, config.hidden_size, &hidden, &format!("{layer}.attention.output"))?;
        let expanded = bert.intermediate(&hidden, &layer)?;
        hidden = bert.output(&expanded, config.intermediate_size, &hidden, &format!("{layer}.output"))?;
    }
    let Bert { weights, mut builder, .. } = bert;
    weights.finish();
    builder.rename_last_output(OUTPUT);
    builder.graph.input.push(value_info(INPUT, DataType::INT64, &[Some(1), None]));
    builder.graph.output.push(value_info(OUTPUT, DataType::FLOAT, &[Some(1), None, Some(config.hidden_size)]));
    Ok(builder.into_model())
}

struct Bert<'a> {
    config: &'a Config,
    weights: Weights,
    builder: Builder,
}

/// A linear layer as PyTorch stores it: one row of weights for each output.
#[derive(Default)]
struct Linear {
    weight: Vec<f32>,
    bias: Vec<f32>,
}

impl Bert<'_> {
    fn embeddings(&mut self) -> Result<String, Error> {
        let (config, width) = (self.config, self.config.hidden_size);
        let mut table = |name: &str, rows| self.weights.read(&format!("embeddings.{name}.weight"), &[rows, width]);
        let words = table("word_embeddings", config.vocab_size)?;
        let positions = table("position_embeddings", config.max_position_embeddings)?;
        let token_types = table("token_type_embeddings", config.type_vocab_size)?;
        // Every token has type 0, so that vector is added to the positions here.
        let positions = positions[config.first_position() * width..][..TOKENS_MAX * width].iter();
        let positions = positions.zip(token_types[..width].iter().cycle()).map(|(a, b)| a + b).collect();

        let b = &mut self.builder;
        let words = b.floats(&[config.vocab_size, width], words);
        let words = b.op("Gather", &[&words, INPUT], &[]);
        let (positions, zero) = (b.floats(&[TOKENS_MAX, width], positions), b.ints(&[0]));
        let tokens = b.op("Shape", &[INPUT], &[("start", Int(1))]);
        let positions = b.op("Slice", &[&positions, &zero, &tokens, &zero], &[]);
        let sum = b.op("Add", &[&words, &positions], &[]);
        self.layer_norm(&sum, "embeddings")
    }

    fn attention(&mut self, input: &str, layer: &str) -> Result<String, Error> {
        let (width, heads) = (self.config.hidden_size, self.config.num_attention_heads);
        let head_width = width / heads;
        // Query, key and value are one matrix, and the query includes the scale of the attention scores.
        let mut joined = Linear::default();
        for (part, scale) in [("query", 1.0 / (head_width as f32).sqrt()), ("key", 1.0), ("value", 1.0)] {
            let linear = self.read_linear(&format!("{layer}.attention.self.{part}"), width, width)?;
            joined.weight.extend(linear.weight.iter().map(|value| value * scale));
            joined.bias.extend(linear.bias.iter().map(|value| value * scale));
        }
        let joined = self.linear(input, joined);

        let b = &mut self.builder;
        let (by_head, by_token) =
            (b.ints(&[1, -1, 3 * heads as i64, head_width as i64]), b.ints(&[1, -1, width as i64]));
        let joined = b.op("Reshape", &[&joined, &by_head], &[]);
        let joined = b.op("Transpose", &[&joined], &[("perm", Ints(&[0, 2, 1, 3]))]);
        let [query, key, value] = b.op_with_outputs("Split", &[&joined], &[("axis", Int(1)), ("num_outputs", Int(3))]);
        let key = b.op("Transpose", &[&key], &[("perm", Ints(&[0, 1, 3, 2]))]);
        let scores = b.op("MatMul", &[&query, &key], &[]);
        let shares = b.op("Softmax", &[&scores], &[("axis", Int(-1))]);
        let context = b.op("MatMul", &[&shares, &value], &[]);
        let context = b.op("Transpose", &[&context], &[("perm", Ints(&[0, 2, 1, 3]))]);
        Ok(b.op("Reshape", &[&context, &by_token], &[]))
    }

    fn intermediate(&mut self, input: &str, layer: &str) -> Result<String, Error> {
        let name = format!("{layer}.intermediate.dense");
        let linear = self.read_linear(&name, self.config.hidden_size, self.config.intermediate_size)?;
        let expanded = self.linear(input, linear);
        Ok(match self.config.hidden_act.as_str() {
            "relu" => self.builder.op("Relu", &[&expanded], &[]),
            "gelu" => self.builder.op("Gelu", &[&expanded], &[]),
            _ => self.builder.op("Gelu", &[&expanded], &[("approximate", Text("tanh"))]),
        })
    }

    /// Projects `input` to the hidden size, adds `residual` and normalizes the sum.
    fn output(&mut self, input: &str, input_width: usize, residual: &str, name: &str) -> Result<String, Error> {
        let linear = self.read_linear(&format!("{name}.dense"), input_width, self.config.hidden_size)?;
        let projected = self.linear(input, linear);
        let sum = self.builder.op("Add", &[&projected, residual], &[]);
        self.layer_norm(&sum, name)
    }

    fn layer_norm(&mut self, input: &str, name: &str) -> Result<String, Error> {
        let shape = [self.config.hidden_size];
        let scale = self.builder.floats(&shape, self.weights.read(&format!("{name}.LayerNorm.weight"), &shape)?);
        let bias = self.builder.floats(&shape, self.weights.read(&format!("{name}.LayerNorm.bias"), &shape)?);
        let attributes = [("axis", Int(-1)), ("epsilon", Float(self.config.layer_norm_eps.unwrap_or(1e-12)))];
        Ok(self.builder.op("LayerNormalization", &[input, &scale, &bias], &attributes))
    }

    fn read_linear(&mut self, name: &str, inputs: usize, outputs: usize) -> Result<Linear, Error> {
        let weight = self.weights.read(&format!("{name}.weight"), &[outputs, inputs])?;
        Ok(Linear { weight, bias: self.weights.read(&format!("{name}.bias"), &[outputs])? })
    }

    fn linear(&mut self, input: &str, Linear { weight, bias }: Linear) -> String {
        let (inputs, outputs) = (weight.len() / bias.len(), bias.len());
        let transposed = (0..inputs).flat_map(|column| weight[column..].iter().step_by(inputs).copied()).collect();
        let b = &mut self.builder;
        let (weight, bias) = (b.floats(&[inputs, outputs], transposed), b.floats(&[outputs], bias));
        let product = b.op("MatMul", &[input, &weight], &[]);
        b.op("Add", &[&product, &bias], &[])
    }
}
