//! WhatsApp's approved messages, which may be sent outside the reply window and as the first message.
//! Invariant: a filled template is stored only as the text of a message, so filters, erasure and encryption at rest
//! cover its variables. That text begins with the name and one line for each variable, and its format never changes.

use crate::outbound::{Piece, Step, TEMPLATE_DEVICE};
use crate::wire::{one_line, text};
use proto::client::limits::TEXT_BYTES_MAX;
use proto::ids::SessionId;
use proto::log::command::{Command, Event, EventBody, Party};
use proto::model::channel::FailureReason;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// The longest value of a variable, in characters. It is WhatsApp's limit for a whole body.
pub const VALUE_CHARS_MAX: usize = 1_024;
/// WhatsApp's limit for the name of a document.
const FILE_NAME_BYTES_MAX: usize = 240;
const DOCUMENT_EXTENSIONS: [&str; 8] = ["pdf", "doc", "docx", "xls", "xlsx", "ppt", "pptx", "txt"];
/// The device name of the messages that are filled templates.
const DEVICE: &str = "channel-filled-template";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Template {
    pub name: String,
    pub language: String,
    /// Such as `UTILITY` or `MARKETING`, which decides the price.
    pub category: String,
    /// The header, body, footer and buttons, with `{{variable}}` for each variable.
    pub text: String,
    /// Such as `1` or `order` in the body, `header.1`, `media.image` for a header's file, and `button.0` in a URL.
    pub variables: Vec<String>,
    /// False if it needs values other than texts and links, as a carousel or a one-time code does.
    pub is_supported: bool,
}

impl Template {
    /// Reads an entry of the Graph API's `message_templates`.
    pub(crate) fn parse(entry: &Value) -> Template {
        let [name, language, category] = ["name", "language", "category"].map(|field| text(&entry[field]));
        let is_supported = category != "AUTHENTICATION";
        let mut template = Template { name, language, category, text: String::new(), variables: vec![], is_supported };
        for component in entry["components"].as_array().into_iter().flatten() {
            let [kind, format] = ["type", "format"].map(|field| text(&component[field]).to_ascii_lowercase());
            match (kind.as_str(), format.as_str()) {
                ("header", "text") => template.add_text("header.", &text(&component["text"])),
                ("header", "image" | "video" | "document") => {
                    template.add_text("media.", &format!("{{{{{format}}}}}"));
                }
                ("body" | "footer", _) => template.add_text("", &text(&component["text"])),
                ("buttons", _) => {
                    for (index, button) in component["buttons"].as_array().into_iter().flatten().enumerate() {
                        template.add_button(index, button);
                    }
                }
                _ => template.is_supported = false,
            }
        }
        template
    }

    fn add_text(&mut self, prefix: &str, source: &str) {
        let mut names: Vec<String> = Vec::new();
        let line = replace_variables(source, |name| {
            let name = format!("{prefix}{name}");
            let placeholder = format!("{{{{{name}}}}}");
            if !names.contains(&name) {
                names.push(name);
            }
            placeholder
        });
        // Numbered values are sent in the order of their numbers, which need not be that of the text.
        names.sort_by_key(|name| name[prefix.len()..].parse::<u32>().ok());
        self.variables.extend(names);
        self.text = format!("{}\n{line}", self.text).trim_start().to_owned();
    }

    fn add_button(&mut self, index: usize, button: &Value) {
        let (kind, label, url) = (text(&button["type"]), text(&button["text"]), text(&button["url"]));
        self.is_supported &= matches!(kind.as_str(), "QUICK_REPLY" | "URL" | "PHONE_NUMBER" | "VOICE_CALL");
        let url = replace_variables(&url, |_| format!("{{{{button.{index}}}}}"));
        self.add_text("", format!("[{label}] {url}").trim_end());
    }

    /// The message that sends this template. A repeated `key` with the same values sends nothing again.
    /// # Errors
    /// What is wrong with the values.
    pub fn message(&self, session: SessionId, values: &BTreeMap<String, String>, key: &str) -> Result<Command, String> {
        if !self.is_supported {
            return Err("this kind of template is not supported: choose one with only texts and links".into());
        }
        if values.keys().any(|name| !self.variables.contains(name)) {
            return Err(format!("variables must be among those of the template: {}", self.variables.join(", ")));
        }
        let value_of = |name: &str| values.get(name).map_or("", |value| value.trim());
        let mut stored = format!("[Template: {} ({})]\n", self.name, self.language);
        for name in &self.variables {
            let value = value_of(name);
            // WhatsApp refuses line breaks, tabs and more than four spaces in a row.
            let is_line = !value.contains(char::is_control) && !value.contains("     ");
            if !is_line || !(1..=VALUE_CHARS_MAX).contains(&value.chars().count()) {
                return Err(format!("variable {name} must be one line of 1 to {VALUE_CHARS_MAX} characters"));
            }
            if name.starts_with("media.") && !value.starts_with("https://") {
                return Err(format!("variable {name} must be the file's public https URL"));
            }
            stored += &format!("{name}: {value}\n");
        }
        stored += &format!("\n{}", replace_variables(&self.text, |name| value_of(name).to_owned()));
        if stored.len() > TEXT_BYTES_MAX {
            return Err("the filled template is too long: shorten its variables".into());
        }
        let cid = hex::encode(Sha256::digest(format!("{key}\n{stored}"))).into();
        let (from, device, text) = (Party::System, DEVICE.into(), stored.into());
        Ok(Command::Send { session, from, device, n: 0, cid, text, reply_to: None, attachments: Vec::new() })
    }
}

/// What to do with a queued event, if it is a filled template.
pub(crate) fn step(event: &Event) -> Option<Step> {
    let EventBody::Message { from: Party::System, device, text, .. } = &event.body else { return None };
    (*device == DEVICE).then(|| match request_content(text) {
        Some(content) => Step::Send { piece: Piece::FilledTemplate(content), completes: 1, numbered: Vec::new() },
        None => Step::Fail(FailureReason::Unsupported, "the template was recalled, or a message filter changed it"),
    })
}

/// The stored text of a template of either kind, unless it was recalled.
pub(crate) fn text_of(event: &Event) -> Option<&str> {
    let EventBody::Message { from: Party::System, device, text, .. } = &event.body else { return None };
    ((*device == DEVICE || *device == TEMPLATE_DEVICE) && !text.is_empty()).then_some(text.as_str())
}

/// The `template` object of the request for a stored message.
fn request_content(stored: &str) -> Option<Value> {
    let mut lines = stored.lines().take_while(|line| !line.is_empty());
    let (name, code) = lines.next()?.strip_prefix("[Template: ")?.strip_suffix(")]")?.split_once(" (")?;
    let mut components: Vec<Value> = Vec::new();
    for line in lines {
        let (variable, value) = line.split_once(": ")?;
        let (part, key) = variable.split_once('.').unwrap_or(("body", variable));
        let mut parameter = json!({ "type": "text", "text": value });
        if key.parse::<u32>().is_err() {
            parameter["parameter_name"] = key.into();
        }
        match (part, components.last_mut().filter(|last| last["type"] == part)) {
            ("button", _) => {
                let index: u32 = key.parse().ok()?;
                components.push(json!({ "type": part, "sub_type": "url", "index": index, "parameters": [parameter] }));
            }
            ("media", _) => {
                let mut media = json!({ "link": value });
                if key == "document" {
                    media["filename"] = file_name(value, name).into();
                }
                components.push(json!({ "type": "header", "parameters": [{ "type": key, key: media }] }));
            }
            (_, Some(last)) => last["parameters"].as_array_mut()?.push(parameter),
            (_, None) => components.push(json!({ "type": part, "parameters": [parameter] })),
        }
    }
    let mut content = json!({ "name": name, "language": { "code": code } });
    if !components.is_empty() {
        content["components"] = components.into();
    }
    Some(content)
}

/// The name under which a customer sees a document, which is "Untitled" otherwise. If the URL does not end with a
/// document's name, it is named after the template.
fn file_name(link: &str, template: &str) -> String {
    let path = link.split(['?', '#']).next().unwrap_or_default();
    let last = chat::percent::text(path.split('/').skip(3).last().unwrap_or_default());
    let is_known = |extension: &str| DOCUMENT_EXTENSIONS.iter().any(|known| known.eq_ignore_ascii_case(extension));
    let own = last.rsplit_once('.').filter(|(stem, extension)| !stem.is_empty() && is_known(extension));
    let (stem, extension) = own.unwrap_or((template, "pdf"));
    format!("{}.{extension}", one_line(stem, FILE_NAME_BYTES_MAX - extension.len() - 1))
}

/// Replaces each `{{name}}`. A replacement is not searched again.
fn replace_variables(mut rest: &str, mut replace: impl FnMut(&str) -> String) -> String {
    let mut result = String::new();
    while let Some((before, after)) = rest.split_once("{{")
        && let Some((name, after)) = after.split_once("}}")
    {
        result.extend([before, replace(name.trim()).as_str()]);
        rest = after;
    }
    result + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn document_is_named_after_its_url_or_else_its_template() {
        for (link, filename) in [
            ("https://shop.example/a/Rechnung%20M%C3%A4rz.PDF?key=a/b.txt#page=2", "Rechnung März.PDF"),
            ("https://shop.example/download.php?id=7", "invoice.pdf"),
            ("https://shop.pdf", "invoice.pdf"),
        ] {
            let content = request_content(&format!("[Template: invoice (de)]\nmedia.document: {link}\n\nText"));
            let parameter = json!({ "type": "document", "document": { "link": link, "filename": filename } });
            assert_eq!(content.unwrap()["components"][0]["parameters"][0], parameter);
        }
        assert_eq!(file_name(&format!("https://shop.example/{}.pdf", "a".repeat(300)), "").len(), FILE_NAME_BYTES_MAX);
    }
}
