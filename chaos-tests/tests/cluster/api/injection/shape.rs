//! Reduces a page to its structure: its tags with the names of their attributes.
//! Invariant: a page may contain only tags in the form that Everdesk generates, and text without angle brackets.
//! Anything else is an error, even if a browser would accept it.

use anyhow::{Context, bail, ensure};

/// Returns the tags of a page in order.
/// # Errors
/// Fails if text contains an angle bracket, or if a tag has a form that Everdesk does not generate.
pub fn tags_of(html: &str) -> anyhow::Result<Vec<String>> {
    let (mut tags, mut rest) = (Vec::new(), html);
    while let Some(at) = rest.find(['<', '>']) {
        ensure!(rest.as_bytes()[at] == b'<', "a stray closing bracket: {:.80}", &rest[at..]);
        let inner = &rest[at + 1..];
        if let Some(after) = inner.strip_prefix("!doctype html>") {
            tags.push("!doctype html".to_owned());
            rest = after;
            continue;
        }
        let (tag, after) = tag(inner).with_context(|| format!("{:.80}", &rest[at..]))?;
        rest = match tag == "style" {
            // Style elements never contain user input, so their content is skipped.
            true => after.split_once("</style>").context("an unterminated style element")?.1,
            false => after,
        };
        tags.push(tag);
    }
    ensure!(!html.contains('\u{0}'), "the page contains NUL");
    Ok(tags)
}

/// Returns the tag's name with the names of its attributes, and the text after the tag.
fn tag(text: &str) -> anyhow::Result<(String, &str)> {
    let name_end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '/').context("an unterminated tag name")?;
    let (name, mut rest) = text.split_at(name_end);
    ensure!(!name.trim_start_matches('/').is_empty(), "a bracket without a name");
    let mut tag = name.to_owned();
    loop {
        rest = match rest.strip_prefix(' ') {
            None => return Ok((tag, rest.strip_prefix('>').context("an unterminated tag")?)),
            Some(attribute) => {
                let (name, value) = attribute.split_once("=\"").context("an attribute without a value")?;
                let is_name = name.chars().all(|c| c.is_ascii_lowercase() || c == '-');
                ensure!(is_name && !name.is_empty() && !name.starts_with("on"), "a forbidden attribute: {name:.40}");
                let (value, after) = value.split_once('"').context("an unterminated attribute value")?;
                let is_script =
                    ["javascript:", "data:", "vbscript:"].iter().any(|scheme| value.trim().starts_with(scheme));
                if value.contains(['<', '>']) || is_script {
                    bail!("an unsafe value in {name}: {value:.40}");
                }
                tag.push_str(&format!(" {name}"));
                after
            }
        };
    }
}

#[test]
fn page_is_reduced_to_its_tags_and_stray_markup_is_an_error() {
    let page = "<!doctype html>\n<html><style>p>a{}</style><p dir=\"auto\" class=\"n\">a &lt; b</p></html>";
    assert_eq!(tags_of(page).unwrap(), ["!doctype html", "html", "style", "p dir class", "/p", "/html"]);
    for invalid in [
        "a < b",
        "a > b",
        "<p onclick=\"x\">",
        "<p x>",
        "<!-- x -->",
        "<a href=\"javascript:x\">",
        "<a href=\"<b>\">",
        "<p\n>",
        "<p",
        "\u{0}",
    ] {
        assert!(tags_of(invalid).is_err(), "{invalid:?}");
    }
}
