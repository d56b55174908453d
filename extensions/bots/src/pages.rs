//! The web pages that entries come from: which one a conversation is about, and the links to them.
//! Invariant: no link leads to a page that has an entry for agents only.

use crate::{Dialog, KnowledgeBase};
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
}

/// A link to the page or article of an entry.
#[derive(PartialEq, Eq)]
pub(crate) struct Link {
    pub title: String,
    pub url: String,
}

impl Pages {
    pub fn new(entries: &BTreeMap<String, Entry>) -> Pages {
        let page = |entry: &Entry| entry.source.as_ref().map(|origin| key(&origin.page).to_owned());
        let hidden = entries.values().filter(|entry| entry.agents_only).filter_map(|entry| entry.source.as_ref());
        let titles: BTreeSet<&String> = hidden.flat_map(|origin| &origin.other_titles).collect();
        let repeats_hidden = |entry: &Entry| entry.source.as_ref().is_some_and(|origin| titles.contains(&origin.title));
        let internal = entries.values().filter(|it| it.agents_only || repeats_hidden(it)).filter_map(page).collect();
        Pages { all: entries.values().filter_map(page).collect(), internal }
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
        if origin.gone || has_login || !is_page || self.pages.internal.contains(key(&origin.page)) {
            return None;
        }
        let escapes = [(' ', "%20"), ('(', "%28"), (')', "%29"), ('[', "%5B"), (']', "%5D")];
        let url = escapes.iter().fold(origin.page.clone(), |url, (from, to)| url.replace(*from, to));
        Some(Link { title: origin.title.clone(), url })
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
    let title = &origin.title;
    let separators = [" | ", " - ", " – ", " — ", "｜"].into_iter().filter_map(|separator| title.find(separator));
    let short = title[..separators.min().unwrap_or(title.len())].trim();
    [short.to_owned(), title.clone(), origin.headings.last().cloned().unwrap_or_default(), path(origin)]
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
