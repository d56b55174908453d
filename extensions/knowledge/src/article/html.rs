//! Renders an article as HTML.
//! Invariant: `ammonia` writes the output, which has only listed elements and attributes. HTML in an answer stays text.

use super::outline::{Outline, Piece, Target};
use super::{link, tables};
use crate::html::escape;
use crate::markdown;
use ammonia::Builder;
use pulldown_cmark::{Event, HeadingLevel, Tag, TagEnd};
use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::LazyLock;

/// `web/ui/article.tsx` has the same list.
const TAGS: &str = "a blockquote br code div h2 h3 h4 h5 h6 hr img li ol p pre strong table tbody td th thead tr ul";
/// Stands for an image while its line is rendered.
const PLACEHOLDER: &str = "\u{fffc}";

/// Returns HTML for use as the content of an element, or `None` if the answer is not [rich](super::is_rich).
/// An uploaded image's URL is `images_url` followed by its ID.
pub fn to_html(answer: &str, images_url: &str) -> Option<String> {
    let answer = &*tables::separate(answer);
    let outline = Outline::of(answer)?;
    let levels = outline.pieces.iter().filter_map(|piece| match piece {
        Piece::Markup(Event::End(TagEnd::Heading(level)), _) => Some(*level as usize),
        _ => None,
    });
    // The title is the page's `h1`, so the highest heading becomes an `h2`.
    let highest = levels.min().unwrap_or_default();
    let below_title = |level| HeadingLevel::try_from(level as usize - highest + 2).unwrap_or(HeadingLevel::H6);
    let mut is_in_table = false;
    let events = outline.pieces.iter().map(|piece| match piece {
        Piece::Markup(Event::Start(Tag::Heading { level, .. }), _) => {
            Event::Html(format!("<{}>", below_title(*level)).into())
        }
        Piece::Markup(Event::End(TagEnd::Heading(level)), _) => Event::End(TagEnd::Heading(below_title(*level))),
        Piece::Markup(event, _) => {
            is_in_table |= matches!(event, Event::Start(Tag::Table(_)));
            is_in_table &= !matches!(event, Event::End(TagEnd::Table));
            event.clone()
        }
        Piece::Line(range) => Event::Html(line(&outline, range.clone(), is_in_table, images_url).into()),
        Piece::Text(range) => Event::Html(markdown::to_html(&answer[range.clone()]).into()),
    });
    let mut html = String::new();
    pulldown_cmark::html::push_html(&mut html, events);
    // A wide table scrolls in its own box, and the pages' policy forbids `style` attributes.
    let html = html.replace("<table>", "<div><table>").replace("</table>", "</table></div>");
    let html =
        html.replace("<th style=\"text-align: ", "<th align=\"").replace("<td style=\"text-align: ", "<td align=\"");
    Some(SANITIZER.clean(&html).to_string())
}

fn line(outline: &Outline<'_>, range: Range<usize>, is_in_table: bool, images_url: &str) -> String {
    let mut images = Vec::new();
    // A NUL marks the images at first, because pasted text can contain the placeholder.
    let text = outline.text(range, |image| match &image.target {
        Target::Web(url) => link(&image.description, url),
        Target::Upload(id) => {
            let url = escape(images_url);
            let description = escape(&image.description);
            images.push(format!(r#"<img src="{url}{id}" alt="{description}">"#));
            "\0".to_owned()
        }
    });
    let text = text.replace(PLACEHOLDER, "").replace('\0', PLACEHOLDER);
    let html = markdown::line_to_html(&if is_in_table { text.replace("\\|", "|") } else { text });
    let mut images = images.into_iter();
    let mut parts = html.split(PLACEHOLDER);
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |html, part| html + &images.next().unwrap_or_default() + part)
}

static SANITIZER: LazyLock<Builder<'static>> = LazyLock::new(|| {
    let attributes = [("a", "href"), ("img", "src alt"), ("ol", "start"), ("td", "align"), ("th", "align")];
    let mut builder = Builder::empty();
    builder
        .tags(TAGS.split(' ').collect())
        .generic_attributes(HashSet::new())
        .tag_attributes(HashMap::from(attributes.map(|(tag, names)| (tag, names.split(' ').collect()))))
        .url_schemes(HashSet::from(["http", "https", "mailto", "tel"]))
        .link_rel(None)
        // The keyboard can scroll only a box that takes the focus.
        .set_tag_attribute_value("div", "tabindex", "0");
    builder
});
