//! Rewrites the HTML of an email so that it can run nothing, and fetches nothing but the images that the reader allows.
//! Invariant: the output has only listed elements and attributes, and all other text is escaped. None of the elements
//! changes how a browser tokenizes its content, so the browser reads what was checked.

use html5gum::{DefaultEmitter, Token, Tokenizer};
use proto::ids::AttachmentId;
use std::collections::{BTreeMap, BTreeSet};

const ELEMENTS: &str = "a abbr address b big blockquote br caption center cite code col colgroup dd del div dl dt em \
    font h1 h2 h3 h4 h5 h6 hr i img ins kbd li mark ol p pre q s small span strike strong sub sup table tbody td tfoot \
    th thead tr tt u ul";
const ATTRIBUTES: &str = "align alt bgcolor border cellpadding cellspacing color colspan dir face height lang rowspan \
    size start title valign width";
/// Elements whose content is left out.
const HIDDEN: &str = "iframe noembed noframes script style title";
/// The only CSS functions that are kept. Others can fetch a URL.
const CSS_FUNCTIONS: [&str; 5] = ["rgb", "rgba", "hsl", "hsla", "calc"];
const DATA_IMAGES: [&str; 3] = ["data:image/png;", "data:image/jpeg;", "data:image/gif;"];
/// Bytes of inline images in the output. An email can repeat one image many times.
const INLINE_BYTES_MAX: usize = 16 << 20;

/// The files that the HTML shows as images. Intake has replaced their Content-IDs with attachment IDs.
pub fn inline_images(html: &str) -> BTreeSet<AttachmentId> {
    html.split("cid:").skip(1).filter_map(|rest| rest.get(..32)?.parse().ok()).collect()
}

/// Returns a document. `inline` has the `data:` URL of each image from [`inline_images`].
pub fn sanitize(html: &str, inline: &BTreeMap<AttachmentId, String>, allows_remote_images: bool) -> String {
    let mut emitter = DefaultEmitter::default();
    emitter.naively_switch_states(true);
    let (mut out, mut is_hidden) = ("<!doctype html><meta charset=\"utf-8\">".to_owned(), false);
    for Ok(token) in Tokenizer::new_with_emitter(html, emitter) {
        match token {
            Token::StartTag(tag) => {
                let element = String::from_utf8_lossy(&tag.name);
                is_hidden |= is_listed(HIDDEN, &element);
                if is_hidden || !is_listed(ELEMENTS, &element) {
                    continue;
                }
                out.extend(["<", &*element]);
                for (name, value) in &tag.attributes {
                    let (name, value) = (String::from_utf8_lossy(name), String::from_utf8_lossy(value));
                    let kept = match (&*element, &*name) {
                        ("a", "href") => {
                            has_scheme(&value, &["https://", "http://", "mailto:"]).then(|| value.to_string())
                        }
                        ("img", "src") if out.len() < INLINE_BYTES_MAX => image(&value, inline, allows_remote_images),
                        (_, "style") => Some(style(&value)),
                        _ => is_listed(ATTRIBUTES, &name).then(|| value.to_string()),
                    };
                    out.extend(kept.map(|value| format!(" {name}=\"{}\"", escape(&value))));
                }
                out.push_str(if element == "a" { " target=\"_blank\" rel=\"noopener noreferrer\">" } else { ">" });
            }
            Token::EndTag(tag) => {
                let element = String::from_utf8_lossy(&tag.name);
                is_hidden &= !is_listed(HIDDEN, &element);
                if !is_hidden && is_listed(ELEMENTS, &element) {
                    out.extend(["</", &*element, ">"]);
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

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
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
        assert_eq!(breakout, "<p title=\"&quot;&gt;&lt;script&gt;\">&lt;img src=x&gt;");
    }

    #[test]
    fn formatting_stays_and_remote_images_need_permission() {
        let styled = "<td style=\"color: rgb(1, 2, 3)\"><b>1 &lt; 2</b></td>";
        assert_eq!(body(styled, false), styled);
        let images = format!("<img src=\"cid:{}\"><img src=\"https://shop.example/a.png\">", AttachmentId(7));
        assert_eq!(inline_images(&images), BTreeSet::from([AttachmentId(7)]));
        assert_eq!(body(&images, false), "<img src=\"data:image/png;base64,AA\"><img>");
        assert!(body(&images, true).ends_with("<img src=\"https://shop.example/a.png\">"));
    }
}
