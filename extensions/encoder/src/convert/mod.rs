//! Converts a Hugging Face model or an ONNX export into the files of an installed encoder.

mod bert;
pub mod graph;
mod quantize;
mod safetensors;

use std::path::{Path, PathBuf};

use rten_onnx::onnx::{DataLocation, ModelProto};
use serde_json::Value;

use crate::files::{self, CONFIG_BYTES_MAX, TOKENIZER_BYTES_MAX, WEIGHTS_BYTES_MAX};
use crate::folder::{self, Package};
use crate::progress::Progress;
use crate::tokenizer::{self, Tokenizer};
use crate::{Error, onnx_check};

const ONNX_FILES: [&str; 2] = ["onnx/model.onnx", "model.onnx"];
/// Models pad their table of token vectors with a few unused rows.
const UNUSED_TOKENS_MAX: i64 = 1024;

#[derive(Clone, Copy, PartialEq)]
pub enum Precision {
    Int8,
    Original,
}

/// Where a model's files come from: a folder or a hub.
pub trait Source {
    /// Returns the local path of a file, or `None` if the model has no such file.
    fn fetch(&self, file: &str, bytes_max: u64) -> Result<Option<PathBuf>, Error>;
}

impl Source for &Path {
    fn fetch(&self, file: &str, _bytes_max: u64) -> Result<Option<PathBuf>, Error> {
        Ok(Some(self.join(file)).filter(|path| path.exists()))
    }
}

/// Reads an installed encoder, or converts the model in `dir`.
pub fn from_folder(dir: &Path, precision: Precision, progress: Progress) -> Result<Package, Error> {
    std::fs::read_dir(dir).map_err(Error::io("open the folder", dir))?;
    if dir.join(folder::MANIFEST).exists() {
        return folder::read(dir);
    }
    let absolute = std::path::absolute(dir).map_err(Error::io("open the folder", dir))?;
    convert(&dir, &absolute.file_name().unwrap_or_default().to_string_lossy(), precision, progress)
}

/// Converts a model. The small files are checked first, so that an unsupported model fails before a long download.
pub fn convert(source: &dyn Source, name: &str, precision: Precision, progress: Progress) -> Result<Package, Error> {
    let config = read_json(source, "config.json")?;
    let architecture = bert::Config::parse(&config);
    let tokenizer =
        read_tokenizer(source, name, &config).map_err(|error| match (error, config["model_type"].as_str()) {
            (Error::Unsupported(reason), Some(model_type)) if architecture.is_err() => {
                Error::Unsupported(format!("the architecture {model_type:?} is not supported, and {reason}"))
            }
            (error, _) => error,
        })?;
    let weights = match &architecture {
        Ok(_) => source.fetch(safetensors::FILE, WEIGHTS_BYTES_MAX)?,
        Err(_) => None,
    };
    let mut model = match (architecture, weights) {
        (Ok(config), Some(path)) => bert::build(&config, safetensors::Weights::open(&path, progress)?)?,
        (architecture, _) => match read_onnx(source)? {
            Some(model) => model,
            None => return Err(architecture.err().unwrap_or_else(|| no_weights(name))),
        },
    };
    if precision == Precision::Int8 {
        quantize::quantize(&mut model, progress)?;
    }
    let onnx = model.write_buf().map_err(|error| Error::damaged(onnx_check::FILE, error))?;
    Ok(Package::new(name, onnx, tokenizer))
}

/// Returns null if the file does not exist.
fn read_json(source: &dyn Source, file: &str) -> Result<Value, Error> {
    read(source, file, CONFIG_BYTES_MAX)?.map_or(Ok(Value::Null), |bytes| files::parse_json(file, &bytes))
}

fn read(source: &dyn Source, file: &str, bytes_max: u64) -> Result<Option<Vec<u8>>, Error> {
    source.fetch(file, bytes_max)?.map(|path| files::read(&path, bytes_max)).transpose()
}

fn read_tokenizer(source: &dyn Source, name: &str, config: &Value) -> Result<Vec<u8>, Error> {
    let bytes = if let Some(bytes) = read(source, tokenizer::FILE, TOKENIZER_BYTES_MAX)? {
        bytes
    } else if let Some(vocab) = read(source, "vocab.txt", TOKENIZER_BYTES_MAX / 8)? {
        tokenizer::from_vocab_txt(&vocab, &read_json(source, "tokenizer_config.json")?)?
    } else {
        return Err(Error::Unsupported(format!(
            "{name} has no tokenizer.json or vocab.txt: check the name, or save the tokenizer in the model's folder"
        )));
    };
    let tokens = i64::from(Tokenizer::parse(&bytes)?.highest_id()) + 1;
    match config["vocab_size"].as_i64() {
        Some(expected) if !(tokens..=tokens + UNUSED_TOKENS_MAX).contains(&expected) => {
            Err(Error::Mismatch(format!("the tokenizer has {tokens} tokens, but config.json specifies {expected}")))
        }
        _ => Ok(bytes),
    }
}

fn read_onnx(source: &dyn Source) -> Result<Option<ModelProto>, Error> {
    for file in ONNX_FILES {
        let Some(bytes) = read(source, file, WEIGHTS_BYTES_MAX)? else { continue };
        onnx_check::check(&bytes)?;
        let model = ModelProto::parse_buf(&bytes).map_err(|error| Error::damaged(file, error))?;
        let graph = model.graph.as_ref().ok_or_else(|| Error::damaged(file, "it contains no graph"))?;
        if graph.initializer.iter().any(|tensor| tensor.data_location == Some(DataLocation::EXTERNAL)) {
            return Err(Error::Unsupported(format!(
                "{file} keeps its weights in separate files: export the model as a single file"
            )));
        }
        return Ok(Some(model));
    }
    Ok(None)
}

fn no_weights(name: &str) -> Error {
    Error::Unsupported(format!(
        "{name} has no model.safetensors, model.onnx or onnx/model.onnx: save a PyTorch model as safetensors, \
         or export a TensorFlow model to ONNX"
    ))
}
