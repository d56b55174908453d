//! Renders the help center as HTML that works without scripts, and its sitemap.
//! Invariant: every text is escaped, and links are relative, so that they work behind a proxy with a path prefix.

use super::words::{CHINESE, ENGLISH, Words};
use super::{Article, HelpCenter};
use knowledge::article::{self, path_segment as encode};
use knowledge::markdown::{to_html, to_plain};

/// Starts the widget in the reader's language. Until it has loaded, the button is a link to the chat page.
pub const SCRIPT: &str = "window.$everdesk=[['boot',{site:document.body.dataset.site,locale:navigator.language}]];\
    document.getElementById('chat').onclick=e=>{if($everdesk.isHeard){e.preventDefault();$everdesk.push(['open'])}}";

const CATEGORIES_PER_PAGE: usize = 30;
const ARTICLES_PER_PAGE: usize = 100;
/// How many articles a category's card and the list of related articles show.
const PREVIEW_ARTICLES: usize = 5;
const EXCERPT_CHARS: usize = 140;

/// The page to show. Page numbers start at 1.
#[derive(Debug, Clone, Copy)]
pub enum View<'a> {
    Home { page: usize },
    Category { name: &'a str, page: usize },
    Search(&'a str),
    Article(&'a str),
}

/// The help center of one site, for one request.
pub struct Pages<'a> {
    pub center: &'a HelpCenter,
    /// The site's name in URLs.
    pub site: &'a str,
    /// The name that readers see.
    pub name: &'a str,
    /// The logo's path on the node.
    pub logo: Option<&'a str>,
    /// The result of [`super::style_sheet`].
    pub style: &'a str,
    pub hide_branding: bool,
    /// The URL of the node's root, ending in a slash. It is relative for pages, and absolute for the sitemap.
    pub root: &'a str,
    /// Decides the language if the articles do not.
    pub prefers_chinese: bool,
}

/// The part of a page that depends on its view.
#[derive(Default)]
struct Content {
    /// Empty on the home page.
    title: String,
    /// Only articles have one.
    description: String,
    html: String,
}

impl Pages<'_> {
    /// # Errors
    /// There is no such page. The error is the HTML that says so.
    pub fn render(&self, view: View<'_>) -> Result<String, String> {
        let words = self.words(view);
        let content = match view {
            View::Home { page } => self.home(page, words),
            View::Category { name, page } => self.category(name, page, words),
            View::Search(text) => Some(self.results(text, words)),
            View::Article(title) => self.center.article(title).map(|article| self.article(article, words)),
        };
        content.map(|content| self.page(view, &content, words)).ok_or_else(|| {
            let html = notice("h1", words.not_found, words.not_found_hint);
            self.page(view, &Content { title: words.not_found.into(), html, ..Content::default() }, words)
        })
    }

    /// The URL to redirect to, if the view names an article by a former title.
    pub fn redirect(&self, view: View<'_>) -> Option<String> {
        let View::Article(title) = view else { return None };
        self.center.renamed_article(title).map(|article| self.article_url(article))
    }

    pub fn sitemap(&self) -> String {
        let mut xml = String::from("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
        xml.push_str("<urlset xmlns=\"http://www.sitemaps.org/schemas/sitemap/0.9\">\n");
        for url in [self.home_url()].into_iter().chain(self.center.articles.iter().map(|it| self.article_url(it))) {
            xml.extend(["<url><loc>", url.as_str(), "</loc></url>\n"]);
        }
        xml + "</urlset>\n"
    }

    fn words(&self, view: View<'_>) -> &'static Words {
        let (chinese, all) = (self.center.chinese_articles, self.center.articles.len());
        let of_site = if all > 0 && (chinese == 0 || chinese == all) { chinese > 0 } else { self.prefers_chinese };
        let is_chinese = match view {
            View::Article(title) => self.center.article(title).map_or(of_site, |article| article.is_chinese),
            _ => of_site,
        };
        if is_chinese { &CHINESE } else { &ENGLISH }
    }

    fn home(&self, page: usize, words: &Words) -> Option<Content> {
        let html = match self.center.categories.as_slice() {
            [] => notice("h2", words.all_articles, words.no_articles),
            [(name, _)] => self.category_list(name, page, "h2", words)?,
            all => {
                let card = |(name, positions): &(String, Vec<usize>)| {
                    let mut rows = self.rows(positions.iter().take(PREVIEW_ARTICLES));
                    if positions.len() > PREVIEW_ARTICLES {
                        let (url, label, count) = (self.category_url(name), words.see_all, positions.len());
                        rows.push_str(&format!(r#"<li><a class="more" href="{url}">{label} ({count})</a></li>"#));
                    }
                    list("h2", self.category_title(name, words), &rows)
                };
                let (shown, pager) = paginate(all, CATEGORIES_PER_PAGE, page, &format!("{}?", self.home_url()), words)?;
                format!(r#"<div class="categories">{}</div>{pager}"#, shown.iter().map(card).collect::<String>())
            }
        };
        Some(Content { html, ..Content::default() })
    }

    fn category(&self, name: &str, page: usize, words: &Words) -> Option<Content> {
        let html = format!("{}{}", self.breadcrumbs("", words), self.category_list(name, page, "h1", words)?);
        Some(Content { title: self.category_title(name, words).into(), html, ..Content::default() })
    }

    fn category_list(&self, name: &str, page: usize, heading: &str, words: &Words) -> Option<String> {
        let url = format!("{}&amp;", self.category_url(name));
        let (shown, pager) = paginate(self.center.category(name)?, ARTICLES_PER_PAGE, page, &url, words)?;
        Some(format!("{}{pager}", list(heading, self.category_title(name, words), &self.rows(shown.iter()))))
    }

    fn results(&self, text: &str, words: &Words) -> Content {
        let row = |it: &Article| self.row(it, &format!(r#"<small dir="auto">{}</small>"#, escape(&excerpt(it))));
        let rows: String = self.center.search(text).into_iter().map(row).collect();
        let found = if rows.is_empty() {
            notice("h1", words.results, words.no_results)
        } else {
            list("h1", words.results, &rows)
        };
        let html = format!("{}{found}", self.breadcrumbs("", words));
        Content { title: words.results.into(), html, ..Content::default() }
    }

    fn article(&self, article: &Article, words: &Words) -> Content {
        let title = escape(&article.title);
        let rich = article::to_html(&article.answer, &images_url(self.root, self.site));
        let answer = rich.unwrap_or_else(|| to_html(&article.answer));
        let mut html = self.breadcrumbs(&article.category, words);
        html.push_str(&format!(r#"<article class="card" dir="auto"><h1>{title}</h1>{answer}</article>"#));
        let category = self.center.category(&article.category).filter(|_| !article.category.is_empty());
        let others = category.unwrap_or_default().iter().filter(|at| self.center.articles[**at].title != article.title);
        let rows = self.rows(others.take(PREVIEW_ARTICLES));
        if !rows.is_empty() {
            html.push_str(&list("h2", words.related, &rows));
        }
        Content { title: article.title.clone(), description: excerpt(article), html }
    }

    fn page(&self, view: View<'_>, content: &Content, words: &Words) -> String {
        let (root, name) = (escape(self.root), escape(self.name));
        let logo = self.logo.map(|path| format!("{root}{}", escape(path.trim_start_matches('/'))));
        let is_home = content.title.is_empty();
        let title = format!("{} | {name}", escape(if is_home { words.help_center } else { content.title.as_str() }));
        let (query, meta) = match view {
            View::Search(text) => (text, r#"<meta name="robots" content="noindex">"#.to_owned()),
            _ if content.description.is_empty() => ("", String::new()),
            _ => ("", format!(r#"<meta name="description" content="{}">"#, escape(&content.description))),
        };
        format!(
            include_str!("page.html"),
            language = words.language,
            title = title,
            meta = meta,
            icon = logo.as_deref().unwrap_or("data:,"),
            style = self.style,
            site = escape(self.site),
            site_in_url = encode(self.site),
            home = self.home_url(),
            logo = logo.as_ref().map(|url| format!(r#"<img src="{url}" alt="">"#)).unwrap_or_default(),
            name = name,
            help_center = words.help_center,
            heading = if is_home { format!("<h1>{}</h1>", words.heading) } else { String::new() },
            query = escape(query),
            search_label = words.search_label,
            search = words.search,
            content = content.html,
            contact = words.contact,
            chat = words.chat,
            root = root,
            branding = if self.hide_branding { "" } else { "Everdesk" },
            script = SCRIPT,
        )
    }

    fn breadcrumbs(&self, category: &str, words: &Words) -> String {
        let (home, label) = (self.home_url(), words.help_center);
        let mut html = format!(r#"<nav aria-label="{label}"><a href="{home}">{label}</a>"#);
        if !category.is_empty() {
            let (url, name) = (self.category_url(category), escape(category));
            html.push_str(&format!(r#"<span aria-hidden="true">›</span><a href="{url}" dir="auto">{name}</a>"#));
        }
        html + "</nav>"
    }

    fn rows<'p>(&self, positions: impl Iterator<Item = &'p usize>) -> String {
        positions.map(|position| self.row(&self.center.articles[*position], "")).collect()
    }

    fn row(&self, article: &Article, details: &str) -> String {
        let (url, title) = (self.article_url(article), escape(&article.title));
        format!(r#"<li><a href="{url}"><bdi>{title}</bdi>{details}</a></li>"#)
    }

    fn category_title<'n>(&self, name: &'n str, words: &Words) -> &'n str {
        match (name, self.center.categories.len()) {
            ("", 1) => words.all_articles,
            ("", _) => words.other_articles,
            _ => name,
        }
    }

    fn home_url(&self) -> String {
        format!("{}help/{}", escape(self.root), encode(self.site))
    }

    fn category_url(&self, name: &str) -> String {
        format!("{}?category={}", self.home_url(), encode(name))
    }

    fn article_url(&self, article: &Article) -> String {
        format!("{}/articles/{}", self.home_url(), encode(&article.title))
    }
}

/// Returns the items of a page, and the links to its neighbors. `url` ends where a query parameter can follow.
fn paginate<'a, T>(all: &'a [T], size: usize, page: usize, url: &str, words: &Words) -> Option<(&'a [T], String)> {
    let shown = all.chunks(size).nth(page.checked_sub(1)?)?;
    let (mut links, pages) = (String::new(), all.len().div_ceil(size));
    for (number, relation, label) in [(page - 1, "prev", words.previous), (page + 1, "next", words.next)] {
        if (1..=pages).contains(&number) {
            links.push_str(&format!(r#"<a rel="{relation}" href="{url}page={number}">{label}</a>"#));
        }
    }
    Some((shown, if links.is_empty() { links } else { format!("<nav>{links}</nav>") }))
}

fn list(heading: &str, title: &str, rows: &str) -> String {
    format!(
        r#"<section class="card list"><{heading} dir="auto">{}</{heading}><ul>{rows}</ul></section>"#,
        escape(title)
    )
}

fn notice(heading: &str, title: &str, text: &str) -> String {
    format!(r#"<section class="card list"><{heading}>{title}</{heading}><p>{text}</p></section>"#)
}

fn excerpt(article: &Article) -> String {
    let text = to_plain(&article::to_chat(&article.answer)).replace('\n', " ");
    match text.char_indices().nth(EXCERPT_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// The start of the public URLs of a site's images. `root` is as in [`Pages`].
pub fn images_url(root: &str, site: &str) -> String {
    format!("{root}v1/sites/{}/article-images/", encode(site))
}

/// Escapes a text that is shown on one line.
fn escape(text: &str) -> String {
    knowledge::html::escape(&text.replace(char::is_control, " "))
}
