//! Checks the manual that is rendered from this repository, and the rules for anchors and links.

use crate::markdown::Page;
use crate::site::Site;
use crate::sources::resolve;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// `make web` builds these from `web/manual/`.
const WEB_FILES: [&str; 2] = ["manual.css", "manual.js"];
/// Every binary and package contains the manual.
const BYTES_MAX: usize = 8_000_000;

fn site() -> Site {
    Site::render(Path::new("..")).unwrap()
}

fn pages(site: &Site) -> BTreeMap<&str, &str> {
    let pages = site.files.iter().filter(|(path, _)| path.ends_with(".html"));
    pages.map(|(path, bytes)| (path.as_str(), str::from_utf8(bytes).unwrap())).collect()
}

/// The values of an attribute in all tags. Text contains no `<`, so the examples in a guide do not count.
fn attributes<'a>(html: &'a str, name: &str) -> Vec<&'a str> {
    let start = format!(" {name}=\"");
    let tags = html.split('<').filter_map(|rest| rest.split('>').next());
    tags.filter_map(|tag| tag.split_once(&start)?.1.split('"').next()).collect()
}

fn percent_encoded(text: &str) -> String {
    text.bytes().map(|byte| if byte.is_ascii() { char::from(byte).to_string() } else { format!("%{byte:X}") }).collect()
}

#[test]
fn every_link_image_and_anchor_resolves() {
    let site = site();
    let pages = pages(&site);
    let mut targets: BTreeSet<String> = site.files.keys().cloned().chain(WEB_FILES.map(String::from)).collect();
    let mut links = Vec::new();
    for (path, html) in &pages {
        targets.extend(attributes(html, "id").iter().map(|id| percent_encoded(&format!("{path}#{id}"))));
        let internal = attributes(html, "href").into_iter().filter(|url| !url.contains(':'));
        links.extend(internal.chain(attributes(html, "src")).map(|url| (*path, url)));
    }
    let search_index = str::from_utf8(&site.files["search.txt"]).unwrap();
    links.extend(search_index.lines().map(|line| ("search.txt", line.split('\t').next().unwrap())));
    assert!(links.len() > 1000, "only {} links", links.len());
    links.retain(|(from, url)| {
        let (file, anchor) = url.split_at(url.find('#').unwrap_or(url.len()));
        !resolve(from, file).is_some_and(|path| targets.contains(&percent_encoded(&(path + anchor))))
    });
    assert!(links.is_empty(), "broken links: {links:#?}");
}

#[test]
fn every_page_is_reachable_from_the_index() {
    let site = site();
    let mut unseen = pages(&site);
    let mut next = vec!["index.html".to_owned()];
    while let Some(path) = next.pop() {
        let links = attributes(unseen.remove(path.as_str()).unwrap_or_default(), "href");
        next.extend(links.iter().filter_map(|url| resolve(&path, url.split('#').next()?)));
    }
    assert!(unseen.is_empty(), "list these pages in docs/README.md: {:?}", unseen.keys());
}

#[test]
fn the_manual_has_only_the_users_pages_and_is_small() {
    let site = site();
    for path in ["guides/agent.html", "zh-CN/agent.html", "widget.html", "rust-client.html", "CHANGELOG.html"] {
        assert!(site.files.contains_key(path), "{path}");
    }
    for path in ["ARCHITECTURE.html", "adr/README.html", "internals/style.html"] {
        assert!(!site.files.contains_key(path), "{path}");
    }
    let bytes: usize = site.files.values().map(Vec::len).sum();
    assert!(bytes <= BYTES_MAX, "the manual has {bytes} bytes");
}

#[test]
fn pages_have_one_title_and_no_inline_styles() {
    for (path, html) in pages(&site()) {
        assert_eq!(html.matches("<h1").count(), 1, "{path}");
        assert!(attributes(html, "style").is_empty(), "{path}");
    }
}

#[test]
fn headings_get_the_anchors_of_github() {
    let markdown = "# Set `max_age`, then [wait](a.md)\n## 屏蔽访客（IP）\n## A / B\n## Limits\n### Limits";
    let page = Page::render("docs/a.md", markdown).unwrap();
    assert_eq!(attributes(&page.html, "id"), ["set-max_age-then-wait", "屏蔽访客ip", "a--b", "limits", "limits-1"]);
}

#[test]
fn a_link_to_a_file_outside_the_manual_becomes_text() {
    let markdown = "# T\n[a](../adr/1.md) [b](../../LICENSE) [c](../../CHANGELOG.md#x) [d](https://example.com/)";
    let html = Page::render("docs/guides/a.md", markdown).unwrap().html;
    let expected = r#"<p>a b <a href="../CHANGELOG.html#x">c</a> <a href="https://example.com/">d</a></p>"#;
    assert!(html.contains(expected), "{html}");
}
