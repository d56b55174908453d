//! The public articles of a knowledge base, their search, and their HTML pages.
//! Invariant: only the entries that `Entry::is_article` selects have an effect here, even on the order of results.

mod pages;
mod style;
#[cfg(test)]
mod tests;
mod words;

pub use pages::{Pages, SCRIPT, View, images_url};
pub use style::style_sheet;

use knowledge::Entry;
use knowledge::article::{image_ids, is_rich};
use knowledge::detect::is_chinese;
use matcher::{EntryIndex, normalize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of results of a search.
pub const RESULTS_MAX: usize = 10;

#[derive(Default)]
pub struct HelpCenter {
    /// Sorted by title.
    articles: Vec<Article>,
    /// Each category with the positions of its articles, sorted by name. Articles without a category come last.
    categories: Vec<(String, Vec<usize>)>,
    /// The position of each article by its former titles.
    former_titles: BTreeMap<String, usize>,
    /// The index of the whole knowledge base.
    index: Arc<EntryIndex>,
    chinese_articles: usize,
    /// The IDs of the uploaded images that the articles show.
    images: BTreeSet<String>,
    has_rich_articles: bool,
}

pub struct Article {
    pub title: String,
    /// In Markdown.
    pub answer: String,
    category: String,
    normalized_title: String,
    is_chinese: bool,
}

impl HelpCenter {
    pub fn new(entries: &BTreeMap<String, Entry>, index: Arc<EntryIndex>) -> HelpCenter {
        let mut articles = Vec::new();
        let mut former_titles = BTreeMap::new();
        let mut categories = BTreeMap::<String, Vec<usize>>::new();
        for (name, entry) in entries.iter().filter(|(_, entry)| entry.is_article()) {
            categories.entry(entry.category.clone()).or_default().push(articles.len());
            former_titles.extend(entry.former_names.iter().map(|former| (former.clone(), articles.len())));
            articles.push(Article {
                title: name.clone(),
                answer: entry.answer.clone(),
                category: entry.category.clone(),
                normalized_title: normalize(name),
                is_chinese: is_chinese(&entry.answer),
            });
        }
        let mut categories: Vec<_> = categories.into_iter().collect();
        categories.sort_by_key(|(name, _)| name.is_empty());
        let chinese_articles = articles.iter().filter(|article| article.is_chinese).count();
        let images = articles.iter().flat_map(|article| image_ids(&article.answer)).collect();
        let has_rich_articles = articles.iter().any(|article| is_rich(&article.answer));
        HelpCenter { articles, categories, former_titles, index, chinese_articles, images, has_rich_articles }
    }

    /// Whether an article shows the uploaded image, so that anyone may read it.
    pub fn has_image(&self, id: &str) -> bool {
        self.images.contains(id)
    }

    /// Whether an article has a heading, a table or an image.
    pub fn has_rich_articles(&self) -> bool {
        self.has_rich_articles
    }

    /// The best articles for a text. Titles that contain it follow, so that an unfinished word finds something too.
    /// An empty text finds the first articles.
    pub fn search(&self, text: &str) -> Vec<&Article> {
        let best = self.index.search(text, RESULTS_MAX, |title| self.article(title).is_some());
        let part = normalize(text);
        let part = part.trim();
        let is_blank = text.trim().is_empty();
        let has_part = |article: &Article| is_blank || (!part.is_empty() && article.normalized_title.contains(part));
        let by_title = self.articles.iter().filter(|it| has_part(it) && !best.contains(&it.title.as_str()));
        best.iter().filter_map(|title| self.article(title)).chain(by_title).take(RESULTS_MAX).collect()
    }

    fn article(&self, title: &str) -> Option<&Article> {
        let position = self.articles.binary_search_by(|article| article.title.as_str().cmp(title)).ok()?;
        self.articles.get(position)
    }

    /// The article that had this title, unless another one has it now.
    fn renamed_article(&self, title: &str) -> Option<&Article> {
        self.articles.get(*self.former_titles.get(title)?).filter(|_| self.article(title).is_none())
    }

    fn category(&self, name: &str) -> Option<&[usize]> {
        self.categories.iter().find(|(known, _)| known == name).map(|(_, positions)| positions.as_slice())
    }
}
