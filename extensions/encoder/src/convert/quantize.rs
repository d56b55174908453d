//! Rewrites an ONNX graph so that its weight matrices and its table of token vectors are 8-bit integers.
//! The model shrinks to a quarter of its size. Operators that are already quantized stay as they are.

use std::collections::HashMap;

use rten_onnx::onnx::{DataType, GraphProto, ModelProto, NodeProto, TensorProto};

use super::graph::{Attribute, Builder};
use crate::progress::Progress;
use crate::{Error, onnx_check};

/// With all 8 bits, the intermediate sums of a matrix product overflow on x86 processors without VNNI.
const MATRIX_LEVELS: f32 = 63.0;
const TABLE_LEVELS: f32 = 127.0;
/// Smaller tables hold positions or token types, and are not worth the loss of precision.
const TABLE_ROWS_MIN: usize = 1025;
/// The first operator set with `DynamicQuantizeLinear`.
const OPSET_MIN: i64 = 11;
const PREFIX: &str = "int8/";

/// How an operator uses a constant of two dimensions.
#[derive(Clone, Copy, PartialEq)]
enum Role {
    /// The right side of a `MatMul`. Each column gets its own scale.
    Matrix,
    /// The data of a `Gather`. Each row gets its own scale.
    Table,
}

struct Weight {
    role: Role,
    shape: [usize; 2],
    /// Little-endian floats.
    bytes: Vec<u8>,
}

pub fn quantize(model: &mut ModelProto, progress: Progress) -> Result<(), Error> {
    let mut standard =
        model.opset_import.iter().filter(|set| matches!(set.domain.as_deref(), None | Some("" | "ai.onnx")));
    let has_operators = standard.any(|set| set.version >= Some(OPSET_MIN));
    let Some(graph) = model.graph.as_mut().filter(|_| has_operators) else { return Ok(()) };
    if graph.initializer.iter().any(|tensor| tensor.name.as_ref().is_some_and(|name| name.starts_with(PREFIX))) {
        return Ok(());
    }
    let mut weights = take_weights(graph);
    let mut step = progress.step("Quantizing", Some(weights.values().map(|weight| weight.bytes.len() as u64).sum()));
    let mut builder = Builder::new(PREFIX);
    for node in std::mem::take(&mut graph.node) {
        let Some(weight) = weight_input(&node).and_then(|(name, _)| weights.remove(name)) else {
            builder.graph.node.push(node);
            continue;
        };
        let (values, scales) = round(&weight)?;
        let values = builder.constant(DataType::INT8, &weight.shape, values);
        match weight.role {
            Role::Matrix => add_product(&mut builder, &node.input[0], &values, scales),
            Role::Table => add_lookup(&mut builder, &node.input[1], &values, scales),
        }
        builder.rename_last_output(&node.output[0]);
        step.advance(weight.bytes.len() as u64);
    }
    graph.node = builder.graph.node;
    graph.initializer.extend(builder.graph.initializer);
    Ok(())
}

/// Returns the name of the input that could be quantized.
fn weight_input(node: &NodeProto) -> Option<(&str, Role)> {
    let is_first_axis = node.attribute.iter().all(|axis| axis.i.unwrap_or(0) == 0);
    match (node.op_type.as_deref()?, &node.input[..], node.output.len()) {
        ("MatMul", [_, matrix], 1) => Some((matrix, Role::Matrix)),
        ("Gather", [table, _], 1) if is_first_axis => Some((table, Role::Table)),
        _ => None,
    }
}

/// Removes the constants to quantize from the graph. A constant with several users stays.
fn take_weights(graph: &mut GraphProto) -> HashMap<String, Weight> {
    let mut users = HashMap::new();
    count_users(graph, &mut users);
    let roles: HashMap<&str, Role> = graph.node.iter().filter_map(weight_input).collect();
    let mut weights = HashMap::new();
    graph.initializer.retain_mut(|tensor| {
        let name = tensor.name.clone().unwrap_or_default();
        let role = roles.get(name.as_str()).filter(|_| users.get(&name) == Some(&1));
        let Some(weight) = role.and_then(|role| take_weight(tensor, *role)) else { return true };
        weights.insert(name, weight);
        false
    });
    // Older exporters also list constants as inputs.
    graph.input.retain(|input| input.name.as_ref().is_none_or(|name| !weights.contains_key(name)));
    weights
}

fn count_users(graph: &GraphProto, users: &mut HashMap<String, usize>) {
    let outputs = graph.output.iter().filter_map(|output| output.name.as_ref());
    for name in graph.node.iter().flat_map(|node| &node.input).chain(outputs) {
        *users.entry(name.clone()).or_default() += 1;
    }
    for subgraph in graph.node.iter().flat_map(|node| &node.attribute).filter_map(|attribute| attribute.g.as_ref()) {
        count_users(subgraph, users);
    }
}

fn take_weight(tensor: &mut TensorProto, role: Role) -> Option<Weight> {
    let [rows, columns] = tensor.dims[..] else { return None };
    let shape = [usize::try_from(rows).ok()?, usize::try_from(columns).ok()?];
    let len = shape[0].checked_mul(shape[1])?.checked_mul(4).filter(|len| *len > 0)?;
    if tensor.data_type != Some(DataType::FLOAT) || (role == Role::Table && shape[0] < TABLE_ROWS_MIN) {
        return None;
    }
    let bytes = match &tensor.raw_data {
        Some(raw) if raw.borrow().len() == len => raw.take(),
        None if tensor.float_data.len() == len / 4 => tensor.float_data.iter().flat_map(|v| v.to_le_bytes()).collect(),
        _ => return None,
    };
    Some(Weight { role, shape, bytes })
}

/// Returns the integers, and the scales that turn them back into floats.
fn round(weight: &Weight) -> Result<(Vec<u8>, Vec<f32>), Error> {
    let [rows, columns] = weight.shape;
    let is_table = weight.role == Role::Table;
    let (groups, levels) = if is_table { (rows, TABLE_LEVELS) } else { (columns, MATRIX_LEVELS) };
    let grouped_values = || {
        weight.bytes.as_chunks().0.chunks_exact(columns).enumerate().flat_map(move |(row, values)| {
            let values = values.iter().map(|bytes| f32::from_le_bytes(*bytes));
            values.enumerate().map(move |(column, value)| (if is_table { row } else { column }, value))
        })
    };
    if !grouped_values().all(|(_, value)| value.is_finite()) {
        return Err(Error::damaged(onnx_check::FILE, "it contains weights that are not finite"));
    }
    let mut scales = vec![1e-12_f32; groups];
    grouped_values().for_each(|(group, value)| scales[group] = scales[group].max(value.abs()));
    scales.iter_mut().for_each(|largest| *largest /= levels);
    let mut integers = Vec::with_capacity(rows * columns);
    grouped_values().for_each(|(group, value)| integers.push((value / scales[group]).round() as i8 as u8));
    Ok((integers, scales))
}

/// Adds the sequence of operators that both rten and onnxruntime fuse into one integer product.
fn add_product(b: &mut Builder, input: &str, matrix: &str, scales: Vec<f32>) {
    let zero = b.constant(DataType::INT8, &[], vec![0]);
    let scales = b.floats(&[scales.len()], scales);
    let [input, input_scale, input_zero] = b.op_with_outputs("DynamicQuantizeLinear", &[input], &[]);
    let scales = b.op("Mul", &[&input_scale, &scales], &[]);
    let product = b.op("MatMulInteger", &[&input, matrix, &input_zero, &zero], &[]);
    add_scaling(b, &product, &scales);
}

fn add_lookup(b: &mut Builder, ids: &str, table: &str, scales: Vec<f32>) {
    let scales = b.floats(&[scales.len(), 1], scales);
    let scales = b.op("Gather", &[&scales, ids], &[]);
    let rows = b.op("Gather", &[table, ids], &[]);
    add_scaling(b, &rows, &scales);
}

fn add_scaling(b: &mut Builder, integers: &str, scales: &str) {
    let floats = b.op("Cast", &[integers], &[("to", Attribute::Int(DataType::FLOAT.0.into()))]);
    b.op("Mul", &[&floats, scales], &[]);
}
