//! ONNX exports with the inputs and outputs that PyTorch and TensorFlow produce.

use std::fs;

use rten_onnx::onnx::{DataLocation, DataType, ModelProto};

use super::{TEXTS, assert_fails, assert_similar, cosine, tiny_model};
use crate::convert::graph::Attribute::Int;
use crate::convert::graph::{Builder, value_info};
use crate::convert::{Precision, from_folder};
use crate::progress::Progress;
use crate::{Encoder, Error, testing};

const WIDTH: usize = 8;
const PYTORCH_INPUTS: [&str; 3] = ["input_ids", "attention_mask", "token_type_ids"];

#[derive(Clone, Copy)]
struct Export {
    inputs: [&'static str; 3],
    input_type: DataType,
    fixed_tokens: Option<usize>,
    output: &'static str,
    is_pooled: bool,
    rows: usize,
}

impl Export {
    fn new() -> Export {
        let (input_type, output, rows) = (DataType::INT64, "last_hidden_state", testing::vocab().len());
        Export { inputs: PYTORCH_INPUTS, input_type, fixed_tokens: None, output, is_pooled: false, rows }
    }

    /// A token's vector is its row of `table`, but only if its mask is 1 and its type is 0.
    fn model(self) -> ModelProto {
        let mut b = Builder::new("n");
        let tables = [table(self.rows), [[9.0; WIDTH], [0.0; WIDTH]].concat(), [[0.0; WIDTH], [9.0; WIDTH]].concat()];
        let mut parts = Vec::new();
        for (input, table) in self.inputs.into_iter().zip(tables) {
            b.graph.input.push(value_info(input, self.input_type, &[Some(1), self.fixed_tokens]));
            let table = b.floats(&[table.len() / WIDTH, WIDTH], table);
            parts.push(b.op("Gather", &[&table, input], &[]));
        }
        let tokens = b.op("Sum", &[&parts[0], &parts[1], &parts[2]], &[]);
        let mut shape = vec![Some(1), self.fixed_tokens, Some(WIDTH)];
        if self.is_pooled {
            let axis = b.ints(&[1]);
            b.op("ReduceMean", &[&tokens, &axis], &[("keepdims", Int(0))]);
            shape.remove(1);
        }
        b.rename_last_output(self.output);
        b.graph.output.push(value_info(self.output, DataType::FLOAT, &shape));
        b.into_model()
    }

    fn open(self) -> Result<Encoder, Error> {
        open(&self.model().write_buf().unwrap())
    }
}

fn table(rows: usize) -> Vec<f32> {
    let mut random = fastrand::Rng::with_seed(1);
    (0..rows * WIDTH).map(|_| random.f32() - 0.5).collect()
}

fn open(onnx: &[u8]) -> Result<Encoder, Error> {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("onnx")).unwrap();
    fs::write(dir.path().join("onnx/model.onnx"), onnx).unwrap();
    fs::write(dir.path().join("vocab.txt"), testing::vocab().join("\n")).unwrap();
    Encoder::open(dir.path())
}

#[test]
fn exports_receive_their_inputs_and_return_the_mean_of_the_tokens() {
    let pytorch = Export::new();
    let inputs = ["input_word_ids:0", "input_mask:0", "segment_ids:0"];
    let tensorflow = Export { inputs, input_type: DataType::INT32, output: "Identity:0", ..pytorch };
    let pooled = Export { output: "sentence_embedding", is_pooled: true, ..pytorch };
    let table = table(pytorch.rows);
    for export in [pytorch, tensorflow, pooled, Export { fixed_tokens: Some(16), ..tensorflow }] {
        let encoder = export.open().unwrap();
        for text in TEXTS {
            let ids = encoder.token_ids(text);
            assert!(ids.len() <= export.fixed_tokens.unwrap_or(usize::MAX));
            let sum: Vec<f32> =
                (0..WIDTH).map(|at| ids.iter().map(|id| table[*id as usize * WIDTH + at]).sum()).collect();
            assert!(cosine(&encoder.encode(text).unwrap(), &sum) > 0.999, "{} {text:?}", export.output);
        }
    }
}

#[test]
fn float_export_is_quantized_and_quantized_export_is_kept() {
    let dir = tiny_model(1);
    let expected = Encoder::open(dir.path()).unwrap();
    for precision in [Precision::Original, Precision::Int8] {
        let encoder = open(&from_folder(dir.path(), precision, Progress::Hidden).unwrap().model).unwrap();
        assert_eq!(encoder.hash(), expected.hash());
        assert_similar(&encoder, &expected, 0.99999);
    }
}

#[test]
fn unusable_export_is_rejected_with_the_cause() {
    let export = Export::new();
    assert_fails(Export { inputs: ["input_ids", "pixels", "token_type_ids"], ..export }.open(), "input \"pixels\"");
    assert_fails(Export { output: "logits", ..export }.open(), "returns no vectors");
    assert_fails(Export { fixed_tokens: Some(1 << 40), ..export }.open(), "dynamic sequence length");
    assert_fails(Export { rows: export.rows - 1, ..export }.open(), "the model and the tokenizer belong together");

    let mut model = export.model();
    model.graph.as_mut().unwrap().node[3].op_type = Some("FusedMagic".to_owned());
    assert_fails(open(&model.write_buf().unwrap()), "FusedMagic");
    model.graph.as_mut().unwrap().initializer[0].data_location = Some(DataLocation::EXTERNAL);
    assert_fails(open(&model.write_buf().unwrap()), "export the model as a single file");
}

#[test]
fn broken_framing_is_rejected_before_parsing() {
    let onnx = Export::new().model().write_buf().unwrap();
    assert_fails(open(&onnx[..onnx.len() / 2]), "truncated");
    assert_fails(open(b""), "contains no graph");
    assert_fails(open(b"<!doctype html>"), "not in ONNX format");
    // The producer's name claims to be 2^49 bytes long.
    assert_fails(open(&[0x12, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 1]), "truncated");

    // A graph with a node with an attribute with a graph, and so on.
    let tags = [0x32, 0x2a, 0x0a].into_iter().cycle().take(60).chain([0x3a]);
    let nested = tags.fold(Vec::new(), |inner, tag| [vec![tag, inner.len() as u8], inner].concat());
    assert_fails(open(&nested), "nested too deeply");
}
