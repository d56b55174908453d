//! Assembles the manual: its pages, the files that they link to, and the search index.

use crate::layout;
use crate::markdown::Page;
use crate::sources::{self, CHINESE_INDEX, ENGLISH_INDEX, ICON};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

/// The heading above the list of guides in the Chinese README.
const CHINESE_LIST: &str = "文档";

pub struct Site {
    /// The content of each file, by its path.
    pub files: BTreeMap<String, Vec<u8>>,
    /// Every source that was read.
    pub sources: BTreeSet<String>,
}

impl Site {
    pub fn render(root: &Path) -> io::Result<Site> {
        let mut site = Site { files: BTreeMap::new(), sources: BTreeSet::new() };
        let mut pages = Vec::new();
        for source in sources::pages(root)? {
            let markdown = String::from_utf8_lossy(&site.read(root, &source)?).into_owned();
            let markdown = match source.as_str() {
                ENGLISH_INDEX => english_index(&markdown),
                CHINESE_INDEX => chinese_index(&markdown)?,
                _ => markdown,
            };
            pages.extend(Page::render(&source, &markdown));
        }
        let links = pages.iter().flat_map(|page| &page.sections).flat_map(|section| &section.links);
        let linked: BTreeSet<&str> = links.map(|link| link.source.as_str()).chain([ICON]).collect();
        for source in linked.into_iter().filter(|source| !source.ends_with(".md")) {
            let bytes = site.read(root, source)?;
            site.files.extend(sources::path_of(source).map(|path| (path, bytes)));
        }
        let navigation = layout::Navigation::new(&pages);
        for page in &pages {
            site.files.insert(page.path.clone(), layout::document(page, &navigation).into_bytes());
        }
        let index = site.files.get("README.html").cloned().unwrap_or_default();
        site.files.insert("index.html".to_owned(), index);
        site.files.insert("search.txt".to_owned(), search_index(&pages).into_bytes());
        Ok(site)
    }

    fn read(&mut self, root: &Path, source: &str) -> io::Result<Vec<u8>> {
        self.sources.insert(source.to_owned());
        std::fs::read(root.join(source)).map_err(|error| io::Error::other(format!("cannot read {source}: {error}")))
    }
}

/// Leaves out the sections that list no page of the manual, such as the one for contributors.
fn english_index(markdown: &str) -> String {
    let has_links = |section: &str| {
        let page = Page::render(ENGLISH_INDEX, &format!("## {section}"));
        page.is_some_and(|page| page.sections.iter().any(|section| !section.links.is_empty()))
    };
    let mut sections = markdown.split("\n## ");
    let introduction = sections.next();
    introduction.into_iter().chain(sections.filter(|section| has_links(section))).collect::<Vec<_>>().join("\n## ")
}

fn chinese_index(readme: &str) -> io::Result<String> {
    let list = readme.split("\n## ").find(|section| section.lines().next() == Some(CHINESE_LIST));
    let list = list.ok_or_else(|| io::Error::other(format!("{CHINESE_INDEX} has no section {CHINESE_LIST}")))?;
    Ok(format!("# {list}"))
}

/// The file that `web/manual/search.ts` reads. Each line has a section's URL, page title, heading and text, separated
/// by tabs.
fn search_index(pages: &[Page]) -> String {
    let mut index = String::new();
    for page in pages.iter().filter(|page| !layout::is_index(page)) {
        for section in &page.sections {
            let url = format!("{}#{}", page.path, section.anchor);
            let fields = [&url, page.title(), &section.heading, &section.text];
            index += &fields.map(|field| field.split_whitespace().collect::<Vec<_>>().join(" ")).join("\t");
            index.push('\n');
        }
    }
    index
}
