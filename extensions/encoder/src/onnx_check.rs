//! Checks the framing of an ONNX file before it is parsed.
//! The parser allocates whatever length a field declares and recurses without a limit, so one damaged byte could
//! otherwise exhaust the memory or the stack.

use crate::Error;

pub const FILE: &str = "the ONNX file";
const DEPTH_MAX: usize = 40;
/// A message of two bytes takes several hundred bytes once it is parsed. A 24-layer export has about 30,000 messages.
const MESSAGES_MAX: usize = 500_000;

/// The message types of `onnx.proto` that the parser enters.
#[derive(Clone, Copy)]
enum Message {
    Model,
    Graph,
    Node,
    Attribute,
    Tensor,
    ValueInfo,
    Type,
    TensorType,
    SequenceType,
    Shape,
    /// Any message without nested messages.
    Leaf,
}

impl Message {
    fn nested(self, field: u64) -> Option<Message> {
        use Message::*;
        Some(match (self, field) {
            (Model, 7) | (Attribute, 6) => Graph,
            (Graph, 1) => Node,
            (Node, 5) => Attribute,
            (Graph | Attribute, 5) => Tensor,
            (Graph, 11..=13) => ValueInfo,
            (ValueInfo, 2) | (SequenceType, 1) => Type,
            (Type, 1) => TensorType,
            (Type, 4) => SequenceType,
            (TensorType, 2) => Shape,
            (Model, 8 | 14) | (Tensor, 13) | (Shape, 1) => Leaf,
            _ => return None,
        })
    }
}

/// Checks that every field ends within its message, and that nesting and message count are within the limits.
pub fn check(bytes: &[u8]) -> Result<(), Error> {
    check_message(bytes, Message::Model, 0, &mut 0).map_err(|reason| Error::damaged(FILE, reason))
}

fn check_message(mut bytes: &[u8], message: Message, depth: usize, count: &mut usize) -> Result<(), &'static str> {
    *count += 1;
    if depth > DEPTH_MAX || *count > MESSAGES_MAX {
        return Err("it has too many nodes or is nested too deeply");
    }
    while !bytes.is_empty() {
        let tag = varint(&mut bytes)?;
        let len = match tag & 7 {
            0 => varint(&mut bytes).map(|_| 0)?,
            1 => 8,
            2 => varint(&mut bytes)?,
            5 => 4,
            _ => return Err("it is not in ONNX format"),
        };
        let (value, rest) = bytes.split_at_checked(len as usize).ok_or("it is truncated or not in ONNX format")?;
        if let Some(nested) = message.nested(tag >> 3).filter(|_| tag & 7 == 2) {
            check_message(value, nested, depth + 1, count)?;
        }
        bytes = rest;
    }
    Ok(())
}

fn varint(bytes: &mut &[u8]) -> Result<u64, &'static str> {
    let last =
        bytes.iter().take(10).position(|byte| byte & 0x80 == 0).ok_or("it is truncated or not in ONNX format")?;
    let (digits, rest) = bytes.split_at(last + 1);
    *bytes = rest;
    Ok(digits.iter().rev().fold(0, |value, digit| value << 7 | u64::from(digit & 0x7f)))
}
