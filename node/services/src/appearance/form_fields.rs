//! The fields of the form that visitors fill in before their first message.

use super::{is_line, is_line_by_language};
use proto::client::limits::FACT_NAME_BYTES_MAX;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use utoipa::ToSchema;

const FIELDS_MAX: usize = 8;
const OPTIONS_MAX: usize = 50;
/// The maximum length of a label or an option's value, in bytes.
const LABEL_BYTES_MAX: usize = 200;

/// A field of the form that visitors fill in before their first message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = AppearanceField)]
pub struct Field {
    /// The field name: `name`, `email` or a custom name. The value is stored as a fact with this name.
    #[schema(min_length = 1, max_length = 64, example = "email")]
    pub name: String,
    #[serde(default)]
    pub required: bool,
    /// The type of input. Default: `email` for the field named `email`, otherwise `text`.
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<FieldType>,
    /// The label by language.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub label: BTreeMap<String, String>,
    /// The choices of a `select` field.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 50)]
    pub options: Vec<FieldOption>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum FieldType {
    Text,
    Email,
    Phone,
    Select,
    Textarea,
}

/// A choice of a `select` field.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FieldOption {
    /// The value that is stored as the fact.
    #[schema(min_length = 1, max_length = 200, example = "returns")]
    pub value: String,
    /// The label by language. Default: the value.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub label: BTreeMap<String, String>,
}

impl Field {
    fn check(&self) -> Result<(), &'static str> {
        let mut labels = self.options.iter().map(|option| &option.label).chain([&self.label]);
        if !labels.all(|label| is_line_by_language(label, LABEL_BYTES_MAX)) {
            return Err("has an invalid label: use up to 40 language tags, each with one line of 1 to 200 bytes");
        }
        if self.kind != Some(FieldType::Select) {
            return if self.options.is_empty() { Ok(()) } else { Err("has options, so its type must be select") };
        }
        let values = self.options.iter().map(|option| option.value.as_str());
        if !(1..=OPTIONS_MAX).contains(&values.len()) || !values.clone().all(|value| is_line(value, LABEL_BYTES_MAX)) {
            return Err("must have 1 to 50 options, each with a value of 1 to 200 bytes");
        }
        first_duplicate(values).map_or(Ok(()), |_| Err("has two options with the same value"))
    }
}

/// # Errors
/// The reason why the form is not valid.
pub(super) fn check(fields: &[Field]) -> Result<(), String> {
    if fields.len() > FIELDS_MAX || fields.iter().any(|field| !is_line(&field.name, FACT_NAME_BYTES_MAX)) {
        return Err("must have at most 8 entries, each with a name of 1 to 64 bytes".to_owned());
    }
    if let Some(name) = first_duplicate(fields.iter().map(|field| field.name.as_str())) {
        return Err(format!("{name:?} appears more than once"));
    }
    fields.iter().try_for_each(|field| field.check().map_err(|reason| format!("{:?} {reason}", field.name)))
}

fn first_duplicate<'a>(mut texts: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let mut seen = BTreeSet::new();
    texts.find(|text| !seen.insert(*text))
}
