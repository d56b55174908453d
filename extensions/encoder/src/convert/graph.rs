//! Builds ONNX graphs.

use std::cell::RefCell;

use rten_onnx::onnx::{
    AttributeProto, AttributeType, DataType, Dimension, GraphProto, ModelProto, NodeProto, OperatorSetIdProto,
    TensorProto, TensorShapeProto, TypeProto, TypeProtoTensor, ValueInfoProto,
};

/// The first operator set with `Gelu`, and the file version that goes with it.
const OPSET: i64 = 20;
const IR_VERSION: i64 = 9;

pub enum Attribute<'a> {
    Int(i64),
    Ints(&'a [i64]),
    Float(f32),
    Text(&'a str),
}

/// Appends to a graph. Methods return the name of the value that they define.
pub struct Builder {
    pub graph: GraphProto,
    /// Keeps generated names apart from those of an existing graph.
    prefix: &'static str,
    names: usize,
}

impl Builder {
    pub fn new(prefix: &'static str) -> Builder {
        Builder { graph: GraphProto::default(), prefix, names: 0 }
    }

    pub fn op(&mut self, op: &str, inputs: &[&str], attributes: &[(&str, Attribute<'_>)]) -> String {
        let [output] = self.op_with_outputs(op, inputs, attributes);
        output
    }

    pub fn op_with_outputs<const N: usize>(
        &mut self,
        op: &str,
        inputs: &[&str],
        attributes: &[(&str, Attribute<'_>)],
    ) -> [String; N] {
        let outputs = std::array::from_fn(|_| self.new_name());
        self.graph.node.push(NodeProto {
            op_type: Some(op.to_owned()),
            input: inputs.iter().map(|name| (*name).to_owned()).collect(),
            output: outputs.to_vec(),
            attribute: attributes.iter().map(|(name, value)| attribute(name, value)).collect(),
            ..NodeProto::default()
        });
        outputs
    }

    /// Gives the result of the latest operator a name that the caller chose.
    pub fn rename_last_output(&mut self, name: &str) {
        self.graph.node.last_mut().expect("an operator was added").output = vec![name.to_owned()];
    }

    pub fn floats(&mut self, shape: &[usize], values: Vec<f32>) -> String {
        // Collecting arrays of the same size reuses the allocation.
        let bytes: Vec<[u8; 4]> = values.into_iter().map(f32::to_le_bytes).collect();
        self.constant(DataType::FLOAT, shape, bytes.into_flattened())
    }

    pub fn ints(&mut self, values: &[i64]) -> String {
        self.constant(DataType::INT64, &[values.len()], values.iter().flat_map(|value| value.to_le_bytes()).collect())
    }

    pub fn constant(&mut self, data_type: DataType, shape: &[usize], bytes: Vec<u8>) -> String {
        let name = self.new_name();
        self.graph.initializer.push(TensorProto {
            name: Some(name.clone()),
            dims: shape.iter().map(|size| *size as i64).collect(),
            data_type: Some(data_type),
            raw_data: Some(RefCell::new(bytes)),
            ..TensorProto::default()
        });
        name
    }

    pub fn into_model(self) -> ModelProto {
        let opset_import = vec![OperatorSetIdProto { domain: Some(String::new()), version: Some(OPSET) }];
        ModelProto { ir_version: Some(IR_VERSION), graph: Some(self.graph), opset_import, ..ModelProto::default() }
    }

    fn new_name(&mut self) -> String {
        self.names += 1;
        format!("{}{}", self.prefix, self.names)
    }
}

/// Describes an input or output. `None` in the shape is the number of tokens.
pub fn value_info(name: &str, data_type: DataType, shape: &[Option<usize>]) -> ValueInfoProto {
    let dim = shape.iter().map(|size| Dimension {
        dim_value: size.map(|size| size as i64),
        dim_param: size.is_none().then(|| "tokens".to_owned()),
    });
    let tensor = TypeProtoTensor { elem_type: Some(data_type), shape: Some(TensorShapeProto { dim: dim.collect() }) };
    let r#type = Some(TypeProto { tensor_type: Some(tensor), sequence: None });
    ValueInfoProto { name: Some(name.to_owned()), r#type }
}

fn attribute(name: &str, value: &Attribute<'_>) -> AttributeProto {
    let named = |kind| AttributeProto { name: Some(name.to_owned()), r#type: Some(kind), ..AttributeProto::default() };
    match *value {
        Attribute::Int(value) => AttributeProto { i: Some(value), ..named(AttributeType::INT) },
        Attribute::Ints(values) => AttributeProto { ints: values.to_vec(), ..named(AttributeType::INTS) },
        Attribute::Float(value) => AttributeProto { f: Some(value), ..named(AttributeType::FLOAT) },
        Attribute::Text(value) => AttributeProto { s: Some(value.to_owned()), ..named(AttributeType::STRING) },
    }
}
