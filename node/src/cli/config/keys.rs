//! Derives the keys of the configuration file from the flags of `everdesk start`, and converts their values to flags.

use super::FILE_ARG;
use crate::startup::config::Config;
use clap::{Arg, ArgAction, Args, Command};
use node_base::settings::all_settings;
use node_base::util::secrets::Secret;
use std::any::TypeId;
use std::error::Error;
use std::path::PathBuf;
use toml::de::DeValue;

/// The lowest Jaro similarity at which a key is suggested.
const SIMILARITY_MIN: f64 = 0.8;

/// A key of the file: a flag without its leading dashes.
pub struct Key {
    pub name: String,
    pub arg: Arg,
}

/// The TOML type of a key's values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Boolean,
    Number,
    Text,
}

impl Key {
    /// All keys, in the order of the flags.
    pub fn all() -> Vec<Key> {
        let command = Config::augment_args(Command::new("start"));
        let args = command.get_arguments().filter(|arg| arg.get_id() != FILE_ARG);
        args.filter_map(|arg| Some(Key { name: arg.get_long()?.to_owned(), arg: arg.clone() })).collect()
    }

    pub fn id(&self) -> &str {
        self.arg.get_id().as_str()
    }

    pub fn kind(&self) -> Kind {
        let is_unsigned =
            self.is::<u8>() || self.is::<u16>() || self.is::<u32>() || self.is::<u64>() || self.is::<usize>();
        match () {
            () if self.is::<bool>() => Kind::Boolean,
            () if is_unsigned || self.is::<i32>() || self.is::<i64>() || self.is::<f64>() => Kind::Number,
            () => Kind::Text,
        }
    }

    pub fn is_list(&self) -> bool {
        matches!(self.arg.get_action(), ArgAction::Append)
    }

    pub fn is_secret(&self) -> bool {
        self.arg.is_hide_env_values_set() || self.is::<Secret>()
    }

    /// The flags that have the same effect as this value.
    /// # Errors
    /// Why the value is invalid, as a phrase that follows the key's name.
    pub fn flags(&self, value: &DeValue<'_>) -> Result<Vec<String>, String> {
        match value {
            DeValue::Boolean(is_on) if matches!(self.arg.get_action(), ArgAction::SetTrue) => {
                Ok(if *is_on { vec![format!("--{}", self.name)] } else { Vec::new() })
            }
            DeValue::Array(_) if !self.is_list() => Err("takes one value, not a list".into()),
            // `metrics-allow = []` looks like "no network", but the flag's default is the private networks.
            DeValue::Array(items) if items.is_empty() => {
                Err("is an empty list: add a value, or remove the line to use the default".into())
            }
            DeValue::Array(items) => items.iter().map(|item| self.flag(item.get_ref())).collect(),
            value => Ok(vec![self.flag(value)?]),
        }
    }

    /// The values as TOML.
    pub fn format(&self, values: &[String]) -> String {
        let format = |value: &String| match self.kind() {
            Kind::Text => serde_json::Value::from(value.as_str()).to_string(),
            Kind::Boolean | Kind::Number => value.clone(),
        };
        let text = values.iter().map(format).collect::<Vec<_>>().join(", ");
        if self.is_list() { format!("[{text}]") } else { text }
    }

    fn flag(&self, value: &DeValue<'_>) -> Result<String, String> {
        let text = match (self.kind(), value) {
            (Kind::Boolean, DeValue::Boolean(value)) => value.to_string(),
            (Kind::Boolean, _) => return Err("must be true or false, without quotes".into()),
            (Kind::Number, DeValue::Integer(number)) => {
                i128::from_str_radix(number.as_str(), number.radix()).map_err(|_| "is too large")?.to_string()
            }
            (Kind::Number, DeValue::Float(number)) if self.is::<f64>() => number.as_str().to_owned(),
            (Kind::Number | Kind::Text, DeValue::String(text)) => text.to_string(),
            (Kind::Number, _) => return Err("must be a whole number".into()),
            (Kind::Text, _) => return Err("must be text in double quotes".into()),
        };
        if !self.is_secret() && (is_windows_path(&text) || (self.is::<PathBuf>() && text.contains('\\'))) {
            return Err("is a Windows path: use a path on this machine, with slashes instead of backslashes".into());
        }
        self.validate(&text)?;
        Ok(format!("--{}={text}", self.name))
    }

    /// Runs the flag's parser on its own, so that the error can name the line of the file.
    fn validate(&self, text: &str) -> Result<(), String> {
        let arg = Arg::new("value").long("value").value_parser(self.arg.get_value_parser().clone());
        let command = Command::new("file").arg(arg.value_delimiter(self.arg.get_value_delimiter()));
        let Err(error) = command.try_get_matches_from(["file", &format!("--value={text}")]) else { return Ok(()) };
        let choices = self.arg.get_possible_values();
        let choices: Vec<&str> = choices.iter().map(|choice| choice.get_name()).collect();
        Err(match error.source() {
            _ if !choices.is_empty() => format!("must be one of: {}", choices.join(", ")),
            _ if text.is_empty() => "is empty: add a value, or remove the line to use the default".into(),
            Some(cause) if !self.is_secret() => format!("is invalid: {cause}"),
            _ => "is invalid".into(),
        })
    }

    fn is<T: 'static>(&self) -> bool {
        self.arg.get_value_parser().type_id() == TypeId::of::<T>()
    }
}

/// Returns a hint for an unknown key, such as the most similar valid key.
pub fn suggestion(unknown: &str, keys: &[Key]) -> String {
    let name = unknown.to_lowercase().replace('_', "-");
    let name = name.trim_start_matches('-').trim_start_matches("everdesk-");
    let visible = keys.iter().filter(|key| !key.arg.is_hide_set());
    let nearest = visible.map(|key| (strsim::jaro(name, &key.name), &key.name)).max_by(|a, b| a.0.total_cmp(&b.0));
    let is_setting = all_settings().any(|setting| setting.name.replace('_', "-") == name);
    match nearest {
        Some((similarity, key)) if key == name || (similarity >= SIMILARITY_MIN && !is_setting) => {
            format!("did you mean `{key}`?")
        }
        _ if is_setting => "it is a cluster setting: change it with `everdesk admin settings`".into(),
        _ => "the keys are the flags that `everdesk start --help` lists".into(),
    }
}

/// Whether the text starts with a drive letter or a network share. Linux would treat it as a relative path.
fn is_windows_path(text: &str) -> bool {
    matches!(text.as_bytes(), [b'A'..=b'Z' | b'a'..=b'z', b':', b'\\' | b'/', ..] | [b'\\' | b'.', b'\\', ..])
}
