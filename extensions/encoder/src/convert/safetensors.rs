//! Reads tensors from a safetensors file one at a time, so that the whole file is never in memory.
//! The format is the header's length, a JSON header that locates each tensor, and the data.

use std::collections::HashMap;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde_json::value::RawValue;

use crate::Error;
use crate::files::{self, WEIGHTS_BYTES_MAX};
use crate::progress::{Progress, Step};

pub const FILE: &str = "model.safetensors";
const HEADER_BYTES_MAX: u64 = 8 << 20;
const CHUNK_BYTES: usize = 1 << 20;

pub struct Weights {
    file: File,
    path: PathBuf,
    data_start: u64,
    tensors: HashMap<String, Tensor>,
    step: Step,
}

#[derive(Deserialize)]
struct Tensor {
    dtype: String,
    shape: Vec<usize>,
    data_offsets: [u64; 2],
}

impl Weights {
    pub fn open(path: &Path, progress: Progress) -> Result<Weights, Error> {
        let (file, len) = files::open(path, WEIGHTS_BYTES_MAX)?;
        let truncated = || Error::damaged(FILE, "it is truncated or not in safetensors format");
        let mut header_len = [0; 8];
        file.read_exact_at(&mut header_len, 0).map_err(|_| truncated())?;
        let header_len = u64::from_le_bytes(header_len);
        if header_len > HEADER_BYTES_MAX.min(len.saturating_sub(8)) {
            return Err(truncated());
        }
        let mut header = vec![0; header_len as usize];
        file.read_exact_at(&mut header, 8).map_err(Error::io("read", path))?;
        let data_start = 8 + header_len;
        let data_len = len - data_start;
        // Tensors may not add up to more than the file, which bounds the memory that a conversion takes.
        let mut unclaimed = data_len;
        let mut tensors = HashMap::new();
        for (name, entry) in files::parse_json::<HashMap<String, &RawValue>>(FILE, &header)? {
            if name != "__metadata__" {
                let tensor: Tensor = files::parse_json(FILE, entry.get().as_bytes())?;
                let [start, end] = tensor.data_offsets;
                let bytes = end.checked_sub(start).filter(|_| end <= data_len).ok_or_else(truncated)?;
                unclaimed = unclaimed.checked_sub(bytes).ok_or_else(truncated)?;
                tensors.insert(normalize_tensor_name(&name), tensor);
            }
        }
        let step = progress.step("Converting", Some(data_len));
        Ok(Weights { file, path: path.to_owned(), data_start, tensors, step })
    }

    pub fn contains(&self, name: &str) -> bool {
        self.tensors.contains_key(name)
    }

    /// Reads a tensor that must have the given shape.
    pub fn read(&mut self, name: &str, shape: &[usize]) -> Result<Vec<f32>, Error> {
        let tensor = self.tensors.get(name).ok_or_else(|| Error::Mismatch(format!("{FILE} has no tensor {name}")))?;
        if tensor.shape != shape {
            let found = &tensor.shape;
            return Err(Error::Mismatch(format!("{name} has the shape {found:?}, but config.json implies {shape:?}")));
        }
        let (width, decode): (usize, fn(&[u8]) -> f32) = match tensor.dtype.as_str() {
            "F32" => (4, |b| f32::from_le_bytes([b[0], b[1], b[2], b[3]])),
            "BF16" => (2, |b| f32::from_le_bytes([0, 0, b[0], b[1]])),
            "F16" => (2, |b| f16_to_f32(u16::from_le_bytes([b[0], b[1]]))),
            other => {
                return Err(Error::Unsupported(format!(
                    "{name} has the type {other:?}: save the model with F32, F16 or BF16 weights"
                )));
            }
        };
        let [start, end] = tensor.data_offsets;
        let count = shape.iter().product::<usize>();
        if end - start != (count * width) as u64 {
            return Err(Error::damaged(FILE, format!("the size of {name} does not match its shape")));
        }
        let mut values = Vec::with_capacity(count);
        let mut buffer = vec![0; CHUNK_BYTES.min(count * width)];
        for at in (start..end).step_by(CHUNK_BYTES) {
            let chunk = &mut buffer[..CHUNK_BYTES.min((end - at) as usize)];
            self.file.read_exact_at(chunk, self.data_start + at).map_err(Error::io("read", &self.path))?;
            values.extend(chunk.chunks_exact(width).map(decode));
            self.step.advance(chunk.len() as u64);
        }
        if !values.iter().all(|value| value.is_finite()) {
            return Err(Error::damaged(FILE, format!("{name} contains values that are not finite")));
        }
        Ok(values)
    }

    /// Sets the progress to 100%. It stops short of that when the file has tensors that the encoder does not use.
    pub fn finish(self) {
        self.step.finish();
    }
}

/// Removes the prefix of a model with a task head, and renames the parameters of older checkpoints.
fn normalize_tensor_name(name: &str) -> String {
    let name = ["bert.", "roberta."].iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name);
    name.replace("LayerNorm.gamma", "LayerNorm.weight").replace("LayerNorm.beta", "LayerNorm.bias")
}

fn f16_to_f32(bits: u16) -> f32 {
    /// 2^112, the difference between the exponent biases. Multiplying by it also handles subnormal numbers.
    const REBIAS: f32 = f32::from_bits((127 + 112) << 23);
    let is_finite = bits & 0x7c00 != 0x7c00;
    let magnitude = if is_finite { f32::from_bits(u32::from(bits & 0x7fff) << 13) * REBIAS } else { f32::NAN };
    if bits & 0x8000 == 0 { magnitude } else { -magnitude }
}

#[cfg(test)]
mod tests {
    use super::f16_to_f32;

    #[test]
    fn half_floats_convert_exactly() {
        let cases = [(0, 0.0), (0x3c00, 1.0), (0xc100, -2.5), (0x7bff, 65504.0), (1, 1.0 / 16_777_216.0)];
        for (bits, expected) in cases {
            assert_eq!(f16_to_f32(bits), expected);
        }
        assert!(!f16_to_f32(0x7c00).is_finite());
    }
}
