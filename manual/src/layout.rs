//! Puts the header, the search field and the navigation around a page.
//! The layout's IDs start with a capital letter, so that they differ from every heading's anchor.

use crate::markdown::Page;
use crate::sources::{is_chinese, relative};
use pulldown_cmark::HeadingLevel;

/// The layout's texts in one language.
struct Words {
    language: &'static str,
    /// The name of the language.
    name: &'static str,
    /// The path of the language's index.
    index: &'static str,
    manual: &'static str,
    contents: &'static str,
    search: &'static str,
    no_results: &'static str,
    search_failed: &'static str,
}

const ENGLISH: Words = Words {
    language: "en",
    name: "English",
    index: "README.html",
    manual: "Everdesk manual",
    contents: "Contents",
    search: "Search the manual",
    no_results: "No results. Try fewer or different words.",
    search_failed: "Search is unavailable. Check your connection and try again.",
};

const CHINESE: Words = Words {
    language: "zh-CN",
    name: "简体中文",
    index: "zh-CN/index.html",
    manual: "Everdesk 手册",
    contents: "目录",
    search: "搜索手册",
    no_results: "没有找到结果，请减少或更换关键词。",
    search_failed: "暂时无法搜索，请检查网络后重试。",
};

/// The pages that the two indexes list, grouped by the indexes' headings.
pub struct Navigation<'a> {
    groups: Vec<Group<'a>>,
}

struct Group<'a> {
    heading: &'a str,
    is_chinese: bool,
    pages: Vec<&'a Page>,
}

impl<'a> Navigation<'a> {
    pub fn new(pages: &'a [Page]) -> Navigation<'a> {
        let mut groups = Vec::new();
        let mut indexes: Vec<&Page> = pages.iter().filter(|page| is_index(page)).collect();
        // Chinese pages list the Chinese guides first, and then the English ones.
        indexes.sort_by_key(|index| !is_chinese(&index.path));
        for index in indexes {
            let language = is_chinese(&index.path);
            for section in &index.sections {
                let mut group = Group { heading: &section.heading, is_chinese: language, pages: Vec::new() };
                for link in section.links.iter().filter(|link| !link.has_anchor && is_chinese(&link.path) == language) {
                    if group.pages.iter().all(|page| page.path != link.path) {
                        group.pages.extend(pages.iter().find(|page| page.path == link.path));
                    }
                }
                if !group.pages.is_empty() {
                    groups.push(group);
                }
            }
        }
        Navigation { groups }
    }

    fn html(&self, current: &Page) -> String {
        let mut html = String::new();
        for group in self.groups.iter().filter(|group| !group.is_chinese || is_chinese(&current.path)) {
            let is_open = group.is_chinese || group.pages.iter().any(|page| page.path == current.path);
            let open = if is_open { " open" } else { "" };
            let language = if group.is_chinese { CHINESE.language } else { ENGLISH.language };
            html += &format!("<details lang=\"{language}\"{open}><summary>{}</summary><ul>\n", escape(group.heading));
            for page in &group.pages {
                let url = relative(&current.path, &page.path);
                let title = escape(page.title());
                html += &if page.path == current.path {
                    format!("<li><a href=\"{url}\" aria-current=\"page\">{title}</a>{}</li>\n", outline(page))
                } else {
                    format!("<li><a href=\"{url}\">{title}</a></li>\n")
                };
            }
            html += "</ul></details>\n";
        }
        html
    }
}

pub fn is_index(page: &Page) -> bool {
    page.path == ENGLISH.index || page.path == CHINESE.index
}

/// The complete HTML document of a page.
pub fn document(page: &Page, navigation: &Navigation<'_>) -> String {
    let [words, other] = if is_chinese(&page.path) { [CHINESE, ENGLISH] } else { [ENGLISH, CHINESE] };
    let Words { language, index, manual, contents, search, no_results, search_failed, .. } = words;
    let Words { language: other_language, name: other_name, index: other_index, .. } = other;
    let root = relative(&page.path, "");
    let title = escape(page.title());
    let content = &page.html;
    let navigation = navigation.html(page);
    format!(
        r##"<!doctype html>
<html lang="{language}">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{title} · {manual}</title>
<link rel="icon" href="{root}favicon.svg">
<link rel="stylesheet" href="{root}manual.css">
<script type="module" src="{root}manual.js"></script>
</head>
<body>
<header>
<a class="home" href="{root}{index}">{manual}</a>
<a class="contents" href="#Contents">{contents}</a>
<a href="{root}{other_index}" lang="{other_language}">{other_name}</a>
<input type="search" aria-label="{search}" placeholder="{search}">
</header>
<main>
<div id="Results" aria-live="polite" data-empty="{no_results}" data-failed="{search_failed}"></div>
<article>
{content}</article>
</main>
<nav id="Contents" aria-label="{contents}">
{navigation}</nav>
</body>
</html>
"##
    )
}

/// The list of a page's main headings.
fn outline(page: &Page) -> String {
    let mut items = String::new();
    for section in page.sections.iter().filter(|section| section.level == HeadingLevel::H2) {
        items += &format!("<li><a href=\"#{}\">{}</a></li>\n", section.anchor, escape(&section.heading));
    }
    if items.is_empty() { items } else { format!("<ul>\n{items}</ul>") }
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}
