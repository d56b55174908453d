//! Reads a YAML document as JSON values.

use anyhow::{Context, bail};
use serde_json::Value;
use yaml_rust2::{Yaml, YamlLoader};

/// Parses YAML into a JSON value.
/// # Errors
/// Fails if the text is not valid YAML, or contains a value that JSON cannot represent.
pub fn read(text: &str) -> anyhow::Result<Value> {
    to_json(YamlLoader::load_from_str(text)?.pop().context("the document is empty")?)
}

fn to_json(yaml: Yaml) -> anyhow::Result<Value> {
    let field = |(name, value): (Yaml, Yaml)| Ok((name.into_string().context("a key is not text")?, to_json(value)?));
    Ok(match yaml {
        Yaml::Null => Value::Null,
        Yaml::Boolean(value) => value.into(),
        Yaml::Integer(value) => value.into(),
        Yaml::String(text) | Yaml::Real(text) => text.into(),
        Yaml::Array(items) => items.into_iter().map(to_json).collect::<anyhow::Result<_>>()?,
        Yaml::Hash(fields) => Value::Object(fields.into_iter().map(field).collect::<anyhow::Result<_>>()?),
        other => bail!("unsupported value: {other:?}"),
    })
}
