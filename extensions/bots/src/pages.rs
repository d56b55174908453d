//! The web pages that entries come from: which one a conversation is about, and the links to them.
//! Invariant: no link leads to a page that may have an entry for agents only.

use crate::{Dialog, KnowledgeBase};
use knowledge::markdown::escape_url;
use knowledge::{Entry, Origin};
use percent_encoding::percent_decode_str;
use std::collections::{BTreeMap, BTreeSet};

/// The titles of this many folders of a page's path describe its entries.
const FOLDERS_MAX: usize = 4;

#[derive(Default)]
pub(crate) struct Pages {
    /// By [`key`].
    all: BTreeSet<String>,
    internal: BTreeSet<String>,
    /// The titles of the internal pages, by the name of their source. A page's copy of a section has no entry, so only
    /// its title shows that the page has one.
    internal_titles: BTreeMap<String, BTreeSet<String>>,
    /// The sources with an internal section that is on too many pages to list them. Any of their pages may have it.
    internal_sources: BTreeSet<String>,
}

/// A link to the page or article of an entry.
#[derive(PartialEq, Eq)]
pub(crate) struct Link {
    pub title: String,
    pub url: String,
}

impl Pages {
    pub fn new(entries: &BTreeMap<String, Entry>) -> Pages {
        let origins = || entries.values().filter_map(|entry| entry.source.as_ref());
        let mut pages =
            Pages { all: origins().map(|origin| key(&origin.page).to_owned()).collect(), ..Pages::default() };
        for origin in entries.values().filter(|entry| entry.agents_only).filter_map(|entry| entry.source.as_ref()) {
            pages.internal.insert(key(&origin.page).to_owned());
            let titles = origin.other_titles.iter().chain([&origin.title]).filter(|title| !title.is_empty());
            pages.internal_titles.entry(origin.name.clone()).or_default().extend(titles.cloned());
            if origin.repeated && origin.other_titles.is_empty() && !origin.gone {
                pages.internal_sources.insert(origin.name.clone());
            }
        }
        // Another source can read the same page.
        for origin in origins() {
            if pages.is_internal_title(&origin.name, &origin.title) {
                pages.internal.insert(key(&origin.page).to_owned());
            }
        }
        pages
    }

    /// Whether an entry's page may have a section for agents only.
    pub fn is_internal(&self, origin: &Origin) -> bool {
        self.internal.contains(key(&origin.page))
    }

    /// The same for the page of a source that has this title.
    pub fn is_internal_title(&self, source: &str, title: &str) -> bool {
        self.internal_sources.contains(source)
            || self.internal_titles.get(source).is_some_and(|all| all.contains(title))
    }
}

impl KnowledgeBase {
    /// The pages that a conversation is about, most likely first: those of the last answer, and the visitor's page.
    pub fn pages_in_view(&self, dialog: &Dialog, visitor_page: &str) -> Vec<String> {
        let names = dialog.last_answer.iter().flat_map(|last| &last.sources);
        let origins = names.filter_map(|name| self.entries.get(name)?.source.as_ref()).filter(|it| !it.repeated);
        let without_query = visitor_page.split('?').next().unwrap_or_default();
        let visited = [visitor_page, without_query].map(key).into_iter().find(|page| self.pages.all.contains(*page));
        let pages = origins.map(|origin| key(&origin.page)).chain(visited);
        pages.filter(|page| !page.is_empty()).map(str::to_owned).collect()
    }

    /// The link to the web page of an entry that a source has imported.
    pub(crate) fn link(&self, name: &str) -> Option<Link> {
        let origin = self.entries.get(name)?.source.as_ref()?;
        let address = origin.page.strip_prefix("https://").or(origin.page.strip_prefix("http://"))?;
        let has_login = address.split('/').next().is_some_and(|host| host.contains('@'));
        // A file, or a table that a source reads, has no title. Its address may be secret.
        // A repeated section has the address of one of its pages, which may be about another product.
        let is_page = !origin.title.is_empty() && !origin.repeated;
        if origin.gone || has_login || !is_page || self.pages.is_internal(origin) {
            return None;
        }
        Some(Link { title: origin.title.clone(), url: escape_url(&origin.page) })
    }
}

impl Link {
    pub fn to_markdown(&self) -> String {
        let title = self.title.replace('[', "(").replace(']', ")").replace(['*', '`', '\\', '~'], "");
        format!("[{title}]({})", self.url)
    }
}

/// The form of an address in which two links to a page are equal.
pub(crate) fn key(address: &str) -> &str {
    let address = address.split_once("://").map_or(address, |(_, rest)| rest).trim_start_matches("www.");
    address.split('#').next().unwrap_or_default().trim_end_matches("index.html").trim_end_matches('/')
}

/// The title of each page that bots may use, by its [`key`] without the extension.
pub(crate) fn titles(entries: &BTreeMap<String, Entry>) -> BTreeMap<&str, &str> {
    let origins = entries.values().filter(|entry| entry.is_for_bots()).filter_map(|entry| entry.source.as_ref());
    let titled = origins.filter(|origin| !origin.title.is_empty());
    titled.map(|origin| (key(&origin.page).trim_end_matches(".html"), origin.title.as_str())).collect()
}

/// What else names the subject of an entry: the other pages that have it, or else the path of its only page and the
/// `titles` of the pages above it, except the home page.
pub(crate) fn keywords(origin: &Origin, titles: &BTreeMap<&str, &str>) -> String {
    if origin.repeated {
        return origin.other_titles.join(" / ");
    }
    let page = key(&origin.page);
    let above =
        page.match_indices('/').skip(1).take(FOLDERS_MAX).filter_map(|(end, _)| titles.get(&page[..end]).copied());
    [path(origin).as_str()].into_iter().chain(above).collect::<Vec<_>>().join(" / ")
}

/// The names for what an entry is about, the best first: its page's title without and with the site's name, its
/// section, and its page's path. Any can be empty.
pub(crate) fn subjects(origin: &Origin) -> [String; 4] {
    let section = origin.headings.last().cloned().unwrap_or_default();
    [short_title(origin).to_owned(), origin.title.clone(), section, path(origin)]
}

/// The title of an entry's page without the site's name or a slogan.
pub(crate) fn short_title(origin: &Origin) -> &str {
    let title = &origin.title;
    let separators = [" | ", " - ", " – ", " — ", "｜"].into_iter().filter_map(|separator| title.find(separator));
    title[..separators.min().unwrap_or(title.len())].trim()
}

/// Whether a title says nothing about the subject of the page's questions.
pub(crate) fn is_faq(title: &str) -> bool {
    matches!(title.to_lowercase().as_str(), "faq" | "faqs" | "frequently asked questions" | "常见问题")
}

/// The path of a page or the name of a file, without its extension.
pub(crate) fn path(origin: &Origin) -> String {
    let key = key(&origin.page);
    let path = if origin.page.contains("://") { key.split_once('/').map_or("", |(_, path)| path) } else { key };
    let path = path.split('?').next().unwrap_or_default();
    let stem = path.rsplit_once('.').filter(|(_, extension)| !extension.contains('/')).map_or(path, |(stem, _)| stem);
    percent_decode_str(stem).decode_utf8_lossy().into_owned()
}
