//! Rewrites the HTML of an email so that it can run nothing, and fetches nothing but the images that the reader allows.
//! Invariant: `ammonia` writes the output, which has only listed elements and attributes.

use super::html_text::tokens;
use ammonia::{Builder, UrlRelative};
use html5gum::Token;
use proto::ids::AttachmentId;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::atomic::{AtomicUsize, Ordering};

const ELEMENTS: &str = "a abbr address b big blockquote br caption center cite code col colgroup dd del div dl dt em \
    font h1 h2 h3 h4 h5 h6 hr i img ins kbd li mark ol p pre q s small span strike strong sub sup table tbody td tfoot \
    th thead tr tt u ul";
const ATTRIBUTES: &str = "align alt bgcolor border cellpadding cellspacing color colspan dir face height lang rowspan \
    size start style title valign width";
/// Elements whose content is left out.
const HIDDEN: &str = "iframe noembed noframes script style title";
/// The only CSS functions that are kept. Others can fetch a URL.
const CSS_FUNCTIONS: [&str; 5] = ["rgb", "rgba", "hsl", "hsla", "calc"];
const DATA_IMAGES: [&str; 3] = ["data:image/png;", "data:image/jpeg;", "data:image/gif;"];
/// Bytes of inline images in the output. An email can repeat one image many times.
const INLINE_BYTES_MAX: usize = 16 << 20;
/// Elements without an end tag.
const VOID: &str = "br col hr img";
/// Elements that the parser copies into each later block until they end.
const COPIED: &str = "a b big code em font i s small strike strong tt u";
/// Limits of the parser's tree: its depth, and its estimated size in bytes. Text beyond them loses its formatting.
const DEPTH_MAX: usize = 256;
const TREE_BYTES_MAX: usize = 32 << 20;
const NODE_BYTES: usize = 200;

/// The files that the HTML shows as images. Intake has replaced their Content-IDs with attachment IDs.
pub fn inline_images(html: &str) -> BTreeSet<AttachmentId> {
    html.split("cid:").skip(1).filter_map(|rest| rest.get(..32)?.parse().ok()).collect()
}

/// Returns a document. `inline` has the `data:` URL of each image from [`inline_images`].
pub fn sanitize(html: &str, inline: &BTreeMap<AttachmentId, String>, allows_remote_images: bool) -> String {
    let (inline, inline_bytes) = (inline.clone(), AtomicUsize::new(0));
    let mut builder = Builder::empty();
    builder
        .tags(ELEMENTS.split(' ').collect())
        .generic_attributes(ATTRIBUTES.split(' ').collect())
        .tag_attributes(HashMap::from([("a", HashSet::from(["href"])), ("img", HashSet::from(["src"]))]))
        .set_tag_attribute_value("a", "target", "_blank")
        .url_schemes(HashSet::from(["https", "http", "mailto", "cid", "data"]))
        .url_relative(UrlRelative::Deny)
        .attribute_filter(move |_, name, value| match name {
            "href" => has_scheme(value, &["https://", "http://", "mailto:"]).then_some(Cow::Borrowed(value)),
            "src" if inline_bytes.load(Ordering::Relaxed) >= INLINE_BYTES_MAX => None,
            "src" => {
                let url = image(value, &inline, allows_remote_images)?;
                inline_bytes.fetch_add(url.len(), Ordering::Relaxed);
                Some(Cow::Owned(url))
            }
            "style" => Some(Cow::Owned(style(value))),
            _ => Some(Cow::Borrowed(value)),
        });
    format!("<!doctype html><meta charset=\"utf-8\">{}", builder.clean(&limit_tree(html)))
}

/// Nests the listed elements strictly and within the limits. `ammonia` has no limits of its own, and a small email
/// could otherwise cost it minutes or gigabytes.
fn limit_tree(html: &str) -> String {
    let (mut out, mut is_hidden, mut tree_bytes) = (String::new(), false, 0);
    // Each open element, with the bytes that the parser may copy for it and its ancestors.
    let mut open: Vec<(String, usize)> = Vec::new();
    for token in tokens(html) {
        match token {
            Token::StartTag(tag) => {
                let element = String::from_utf8_lossy(&tag.name);
                is_hidden |= is_listed(HIDDEN, &element);
                if is_hidden || !is_listed(ELEMENTS, &element) {
                    continue;
                }
                if open.len() == DEPTH_MAX || tree_bytes > TREE_BYTES_MAX {
                    out.push(' ');
                    continue;
                }
                let start = out.len();
                out.extend(["<", &*element]);
                for (name, value) in &tag.attributes {
                    let name = String::from_utf8_lossy(name);
                    if is_listed(ATTRIBUTES, &name) || is_listed("href src", &name) {
                        out.extend([" ", &*name, "=\"", escape(&String::from_utf8_lossy(value)).as_str(), "\""]);
                    }
                }
                out.push('>');
                let (own, copied) = (NODE_BYTES + out.len() - start, open.last().map_or(0, |(_, bytes)| *bytes));
                tree_bytes += own + copied;
                if !is_listed(VOID, &element) {
                    open.push((element.to_string(), if is_listed(COPIED, &element) { copied + own } else { copied }));
                }
            }
            Token::EndTag(tag) => {
                let element = String::from_utf8_lossy(&tag.name);
                is_hidden &= !is_listed(HIDDEN, &element);
                let at = open.iter().rposition(|(name, _)| *name == *element).filter(|_| !is_hidden);
                for (name, _) in open.split_off(at.unwrap_or(open.len())).iter().rev() {
                    // A surplus `</p>` would add an empty paragraph.
                    if name != "p" || element == "p" {
                        out.extend(["</", name.as_str(), ">"]);
                    }
                }
            }
            Token::String(text) if !is_hidden => out.push_str(&escape(&String::from_utf8_lossy(&text))),
            _ => {}
        }
    }
    out
}

fn image(url: &str, inline: &BTreeMap<AttachmentId, String>, allows_remote: bool) -> Option<String> {
    match url.strip_prefix("cid:") {
        Some(id) => inline.get(&id.parse::<AttachmentId>().ok()?).cloned(),
        None => {
            (has_scheme(url, &DATA_IMAGES) || allows_remote && has_scheme(url, &["https://"])).then(|| url.to_owned())
        }
    }
}

/// Keeps the declarations that cannot name a URL.
fn style(css: &str) -> String {
    let is_safe = |declaration: &&str| {
        let lower = declaration.to_ascii_lowercase();
        let mut before_calls = lower.rsplit('(').skip(1);
        let is_known = |start: &str| CSS_FUNCTIONS.contains(&start.rsplit([' ', ':', ',']).next().unwrap_or_default());
        !lower.contains(['\\', '@']) && !lower.contains("/*") && before_calls.all(is_known)
    };
    css.split(';').filter(is_safe).collect::<Vec<_>>().join(";")
}

fn has_scheme(url: &str, schemes: &[&str]) -> bool {
    schemes.iter().any(|scheme| url.get(..scheme.len()).is_some_and(|start| start.eq_ignore_ascii_case(scheme)))
}

fn is_listed(list: &str, name: &str) -> bool {
    list.split(' ').any(|known| known == name)
}

/// Emails use carriage returns and form feeds as white space.
pub(super) fn escape(text: &str) -> String {
    knowledge::html::escape(&text.replace("\r\n", "\n").replace(['\r', '\x0c'], "\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn body(html: &str, allows_remote_images: bool) -> String {
        let inline = BTreeMap::from([(AttachmentId(7), "data:image/png;base64,AA".to_owned())]);
        sanitize(html, &inline, allows_remote_images).split_once("\"utf-8\">").unwrap().1.to_owned()
    }

    #[test]
    fn hostile_html_runs_and_fetches_nothing() {
        for html in [
            "<script>evil()</script><style>@import 'https://evil.example';</style>",
            "<img src=https://evil.example/a srcset='https://evil.example/b 2x' onerror=evil()>",
            "<a href=' javascript:evil()' ping=https://evil.example>a</a><a href='&#106;avascript:evil()'>b</a>",
            "<p style='background:URL(//evil.example);color:red;background:u\\72l(//evil.example)'>",
            "<p style='background:image-set(\"//evil.example\" 1x)'><table background=//evil.example>",
            "<base href=//evil.example><link rel=dns-prefetch href=//evil.example><meta http-equiv=refresh content=evil>",
            "<form action=//evil.example><input name=evil></form><iframe src=//evil.example></iframe>",
            "<svg onload=evil()><image href=//evil.example /></svg><object data=//evil.example></object>",
            "<img src='data:image/svg+xml;base64,evil'><!--<img src=//evil.example>-->",
        ] {
            assert!(!body(html, false).contains("evil"), "{}", body(html, false));
        }
        let breakout = body("<p title='\"><script>'><textarea><img src=x></textarea>", false);
        assert!(
            breakout.starts_with("<p title=\"&quot;") && breakout.ends_with("\">&lt;img src=x&gt;</p>"),
            "{breakout}"
        );
    }

    #[test]
    fn html_that_multiplies_in_a_parser_stays_small_and_keeps_its_text() {
        let deep = body(&("<div>".repeat(5_000) + "end"), false);
        assert!(deep.matches("<div>").count() == DEPTH_MAX && deep.contains("end"));
        let copied = format!("<p><b title={}>{}end", "x".repeat(1 << 20), "<p>a</p>".repeat(1_000));
        let copied = body(&copied, false);
        assert!(copied.len() < TREE_BYTES_MAX + (4 << 20) && copied.contains("end"));
    }

    #[test]
    fn formatting_stays_and_remote_images_need_permission() {
        let styled = "<p style=\"color: rgb(1, 2, 3)\"><b>1 &lt; 2</b></p>";
        assert_eq!(body(styled, false), styled);
        assert_eq!(body(&format!("<title/>{styled}"), false), styled);
        let images = format!("<img src=\"cid:{}\"><img src=\"https://shop.example/a.png\">", AttachmentId(7));
        assert_eq!(inline_images(&images), BTreeSet::from([AttachmentId(7)]));
        assert_eq!(body(&images, false), "<img src=\"data:image/png;base64,AA\"><img>");
        assert!(body(&images, true).ends_with("<img src=\"https://shop.example/a.png\">"));
    }
}
