//! Converts one Markdown file to HTML, and collects its sections and links.
//! Raw HTML is left out: the guides use it only for comments.

use crate::sources::{path_of, relative, resolve};
use pulldown_cmark::{Event, HeadingLevel, LinkType, Options, Parser, Tag, TagEnd};

pub struct Page {
    pub path: String,
    pub html: String,
    /// The first section's heading is the page's title.
    pub sections: Vec<Section>,
}

/// A heading, and the content up to the next heading of any level.
pub struct Section {
    pub level: HeadingLevel,
    pub heading: String,
    pub anchor: String,
    pub text: String,
    /// The links and images whose targets are in the manual.
    pub links: Vec<Link>,
}

pub struct Link {
    pub source: String,
    pub path: String,
    pub has_anchor: bool,
}

impl Page {
    /// Returns `None` if the source is not in the manual.
    pub fn render(source: &str, markdown: &str) -> Option<Page> {
        let mut page = Page { path: path_of(source)?, html: String::new(), sections: Vec::new() };
        let events: Vec<Event<'_>> =
            Parser::new_ext(markdown, Options::ENABLE_TABLES | Options::ENABLE_STRIKETHROUGH).collect();
        let mut output = Vec::new();
        // For each open link or image, whether it is kept.
        let mut open_links = Vec::new();
        for (at, event) in events.iter().enumerate() {
            let mut event = event.clone();
            let mut is_kept = true;
            match &mut event {
                Event::Start(Tag::Heading { level, id, .. }) => {
                    *id = Some(page.start_section(*level, &events[at..]).into());
                }
                Event::Start(Tag::Link { link_type, dest_url, .. } | Tag::Image { link_type, dest_url, .. }) => {
                    if *link_type != LinkType::Email && !dest_url.contains(':') {
                        let url = page.add_link(source, dest_url);
                        is_kept = url.is_some();
                        *dest_url = url.unwrap_or_default().into();
                    }
                    open_links.push(is_kept);
                }
                Event::End(TagEnd::Link | TagEnd::Image) => is_kept = open_links.pop() == Some(true),
                Event::End(TagEnd::Heading(_)) => page.sections.last_mut()?.text.clear(),
                Event::Html(_) | Event::InlineHtml(_) => is_kept = false,
                _ => page.add_text(plain_text(&event)),
            }
            if is_kept {
                output.push(event);
            }
        }
        let mut html = String::new();
        pulldown_cmark::html::push_html(&mut html, output.into_iter());
        // The pages' policy forbids inline styles. Wide tables and code scroll, which needs the keyboard's focus.
        page.html = html
            .replace("<th style=\"text-align: ", "<th align=\"")
            .replace("<td style=\"text-align: ", "<td align=\"")
            .replace("<table>", "<div class=\"table\" tabindex=\"0\"><table>")
            .replace("</table>", "</table></div>")
            .replace("<pre>", "<pre tabindex=\"0\">");
        Some(page)
    }

    pub fn title(&self) -> &str {
        self.sections.first().map_or(&self.path, |section| &section.heading)
    }

    /// Adds a section for the heading at the start of `events`, and returns its anchor.
    fn start_section(&mut self, level: HeadingLevel, events: &[Event<'_>]) -> String {
        let content = events.iter().take_while(|event| !matches!(event, Event::End(TagEnd::Heading(_))));
        let heading: String = content.map(plain_text).collect();
        let slug = slug(&heading);
        let mut anchor = slug.clone();
        let mut repeats = 0;
        while self.sections.iter().any(|section| section.anchor == anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
        self.sections.push(Section { level, heading, anchor: anchor.clone(), text: String::new(), links: Vec::new() });
        anchor
    }

    /// Records a link and returns its URL in the manual, or returns `None` if its target is not in the manual.
    fn add_link(&mut self, from: &str, link: &str) -> Option<String> {
        let (file, anchor) = link.split_at(link.find('#').unwrap_or(link.len()));
        let source = resolve(from, file)?;
        let path = path_of(&source)?;
        let url = if file.is_empty() { anchor.to_owned() } else { relative(&self.path, &path) + anchor };
        self.sections.last_mut()?.links.push(Link { source, path, has_anchor: !anchor.is_empty() });
        Some(url)
    }

    fn add_text(&mut self, text: &str) {
        if let Some(section) = self.sections.last_mut() {
            section.text.push_str(text);
        }
    }
}

fn plain_text<'a>(event: &'a Event<'_>) -> &'a str {
    match event {
        Event::Text(text) | Event::Code(text) => text,
        Event::SoftBreak | Event::HardBreak | Event::Start(Tag::Item) => " ",
        Event::End(TagEnd::Paragraph | TagEnd::Item | TagEnd::TableCell) => " ",
        _ => "",
    }
}

/// A heading's anchor as on GitHub: lowercase, without punctuation, with hyphens for spaces.
fn slug(heading: &str) -> String {
    let is_kept = |letter: &char| letter.is_alphanumeric() || matches!(letter, '-' | '_');
    heading.to_lowercase().replace(' ', "-").chars().filter(is_kept).collect()
}
