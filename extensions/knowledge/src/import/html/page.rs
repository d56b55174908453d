//! Separates the content of a web page from what surrounds it, such as menus and footers.

use super::list_contains;
use crate::import::document::{Part, Parts};
use std::ops::Range;

const HIDDEN: &str =
    "audio canvas dialog iframe nav noscript object script select style svg template textarea title video xml";
/// Classes and IDs that mark an element as a header, footer or navigation.
const FRAME_CLASSES: &str = "breadcrumb breadcrumbs footer navbar page-footer site-footer site-header";
/// Classes of elements that are never the site's own content, wherever they are.
const FOREIGN_CLASSES: &str = "breadcrumb breadcrumbs comment-list commentlist comments-area jdgm-widget spr-container \
    woocommerce-Reviews woocommerce-breadcrumb yotpo";
/// Classes of elements whose text is the name of an icon.
const ICON_CLASSES: &str = "material-icons material-symbols-outlined material-symbols-rounded";
const CONTAINERS: &str = "article div main section";

/// Whether an element is skipped with its content. `is_outside` means outside any article of a page.
pub fn is_hidden(name: &str, attribute: impl Fn(&str) -> String, is_outside: bool) -> bool {
    let is_container = matches!(name, "div" | "span" | "i" | "ul" | "header" | "footer" | "a");
    let has_token = |value: &str, known: &str| value.split_whitespace().any(|it| list_contains(known, it));
    let has_class = |classes: &str| ["class", "id"].into_iter().any(|key| has_token(&attribute(key), classes));
    list_contains(HIDDEN, name)
        || is_outside && (matches!(name, "header" | "footer" | "aside") || is_container && has_class(FRAME_CLASSES))
        || (is_container || name == "ol") && has_token(&attribute("class"), FOREIGN_CLASSES)
        || is_container && matches!(&*attribute("role"), "navigation" | "banner" | "contentinfo" | "search")
        || matches!(name, "span" | "i" | "a") && (attribute("aria-hidden") == "true" || has_class(ICON_CLASSES))
}

/// Whether a `meta` element forbids indexing.
pub fn is_noindex(name: &str, content: &str) -> bool {
    name.eq_ignore_ascii_case("robots") && crate::RobotsTag::parse(content).is_noindex
}

/// Finds the `main` element, and the end of the last answer, which no further question delimits.
#[derive(Default)]
pub struct Outline {
    /// The number of open containers.
    depth: usize,
    /// The indexes of the parts in `main`.
    main: Option<Range<usize>>,
    answer: Answer,
    /// Whether an earlier answer continued after its container, so that containers prove nothing on this page.
    is_loose: bool,
}

#[derive(Default, Clone, Copy)]
enum Answer {
    #[default]
    None,
    /// The answer has no text yet. The innermost container that has the question and is still open is at this depth.
    Awaited(usize),
    Open(usize),
    /// The container ended before the part with this index.
    Ended(usize),
}

impl Outline {
    pub fn open(&mut self, name: &str, parts: usize) {
        self.depth += usize::from(list_contains(CONTAINERS, name));
        if name == "main" {
            self.main.get_or_insert(parts..usize::MAX);
        }
    }

    pub fn close(&mut self, name: &str, parts: usize) {
        if let Some(main) = self.main.as_mut().filter(|_| name == "main") {
            main.end = parts;
        }
        self.depth = self.depth.saturating_sub(list_contains(CONTAINERS, name).into());
        self.answer = match self.answer {
            Answer::Awaited(depth) => Answer::Awaited(depth.min(self.depth)),
            Answer::Open(depth) if self.depth < depth => Answer::Ended(parts),
            answer => answer,
        };
    }

    pub fn add_question(&mut self, level: usize, parts: &Parts) {
        if let Answer::Ended(at) = self.answer {
            let next = parts.iter().skip(at).find(|(_, part)| !matches!(part, Part::Blank));
            self.is_loose |= matches!(next, Some((_, Part::Line(_))));
        }
        // The title of an article often shares a container with only its date and author.
        self.answer = if level == 1 { Answer::None } else { Answer::Awaited(self.depth) };
    }

    pub fn add_text(&mut self) {
        if let Answer::Awaited(depth) = self.answer {
            self.answer = Answer::Open(depth);
        }
    }

    /// Ends the last answer with its container. With `prefers_main`, drops what is outside a `main` that has content.
    pub fn apply(self, parts: Parts, prefers_main: bool) -> Parts {
        let has_content = |main: &Range<usize>| {
            parts.iter().take(main.end).skip(main.start).any(|(_, part)| !matches!(part, Part::Blank))
        };
        let kept = self.main.filter(|main| prefers_main && has_content(main)).unwrap_or(0..usize::MAX);
        let mut result = Parts::new();
        for (at, (line, part)) in parts.into_iter().enumerate().filter(|(at, _)| kept.contains(at)) {
            if !self.is_loose && matches!(self.answer, Answer::Ended(end) if end == at) {
                result.push((line, Part::Break));
            }
            result.push((line, part));
        }
        result
    }
}
