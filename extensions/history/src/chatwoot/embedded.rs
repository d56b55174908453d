//! Finds the content that Chatwoot shows in a message, but lists neither in its text nor in its attachments.

use crate::api::text;
use html5gum::{DefaultEmitter, State, Token, Tokenizer};
use serde_json::Value;

/// The start of the path of an image that is pasted into a message.
const BLOB_PATH: &str = "/rails/active_storage/blobs/";
const PATH_BYTES_MAX: usize = 4_096;

/// Returns the paths of the stored files in a message's bodies. Anyone can write these, so only plain paths count.
pub fn files(message: &Value) -> Vec<&str> {
    let email = &message["content_attributes"]["email"];
    let bodies = [&message["content"], &email["html_content"]["full"], &email["text_content"]["full"]];
    let is_outside = |one: char| !one.is_ascii_alphanumeric() && !"-_.~%/=+,()&'!$*;:@".contains(one);
    let words = bodies.into_iter().filter_map(Value::as_str).flat_map(|body| body.split(is_outside));
    let paths = words.filter_map(|word| word.find(BLOB_PATH).map(|at| word[at..].trim_end_matches([')', '\'', '.'])));
    let is_plain = |path: &&str| {
        path.len() <= PATH_BYTES_MAX && !path.contains("/..") && !path.to_ascii_lowercase().contains("%2e")
    };
    let mut seen = std::collections::HashSet::new();
    paths.filter(is_plain).filter(|path| seen.insert(*path)).collect()
}

/// Returns the quoted lines of an email that has only HTML. Chatwoot's text replaces each quotation by `>`.
pub fn quoted_lines(email: &Value) -> Vec<String> {
    if !text(&email["text_content"]["full"]).trim().is_empty() {
        return Vec::new();
    }
    let mut emitter = DefaultEmitter::default();
    emitter.naively_switch_states(true);
    let (mut quoted, mut depth, mut is_hidden) = (String::new(), 0_usize, false);
    let mut tokens = Tokenizer::new_with_emitter(email["html_content"]["full"].as_str().unwrap_or_default(), emitter);
    while let Some(Ok(token)) = tokens.next() {
        let (name, is_start) = match &token {
            // `<script/>` has no content to hide.
            Token::StartTag(tag) if tag.self_closing && html5gum::naive_next_state(&tag.name).is_some() => {
                tokens.set_state(State::Data);
                continue;
            }
            Token::StartTag(tag) => (String::from_utf8_lossy(&tag.name), true),
            Token::EndTag(tag) => (String::from_utf8_lossy(&tag.name), false),
            Token::String(words) if depth > 0 && !is_hidden => {
                quoted.push_str(&String::from_utf8_lossy(words).replace(char::is_whitespace, " "));
                continue;
            }
            _ => continue,
        };
        match &*name {
            "blockquote" => {
                depth = if is_start { depth + 1 } else { depth.saturating_sub(1) };
                quoted.push('\n');
            }
            "style" | "script" => is_hidden = is_start,
            "br" | "p" | "div" | "li" | "tr" => quoted.push('\n'),
            "td" | "th" => quoted.push(' '),
            _ => {}
        }
    }
    quoted.lines().map(str::trim).filter(|line| !line.is_empty()).map(|line| format!("> {line}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn pasted_images_are_found_once_in_any_body() {
        let [a, b, c] = ["a/a.png", "b/b%20(1).png", "c/c.png"].map(|end| format!("{BLOB_PATH}redirect/{end}"));
        let html = format!("<img src=\"https://c.example{b}\"><img src='{a}'><img src=\"{BLOB_PATH}%2E%2e/x\">");
        let email = json!({ "html_content": { "full": html }, "text_content": { "full": format!("{c}?x=好") } });
        let content = format!("![](https://c.example{a}) {BLOB_PATH}../x");
        let message = json!({ "content": content, "content_attributes": { "email": email } });
        assert_eq!(files(&message), [a.as_str(), b.as_str(), c.as_str()]);
    }

    #[test]
    fn quotations_are_recovered_only_without_a_plain_text() {
        let html = json!({ "full": "It says<script/><blockquote><style>p{}</style>Disk <b>full</b><br>1 &lt; 2</blockquote>Help" });
        assert_eq!(quoted_lines(&json!({ "html_content": html, "text_content": {} })), ["> Disk full", "> 1 < 2"]);
        assert!(quoted_lines(&json!({ "html_content": html, "text_content": { "full": "It says" } })).is_empty());
    }
}
