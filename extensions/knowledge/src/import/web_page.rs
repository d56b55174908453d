//! Finds what a crawler needs in a web page: its links, its `robots` directives, and whether it needs JavaScript.
//! Invariant: time and memory are linear in the input, so the node can call [`page_links`] in its own process.

use super::text::{is_question, one_line};
use super::{Collector, Content, ImportError, Parsed, Result, text_file};
use html5gum::emitters::callback::{CallbackEmitter, CallbackEvent};
use html5gum::{Span, Tokenizer};
use std::collections::BTreeMap;

/// Maximum number of links per page.
const LINKS_MAX: usize = 5_000;
/// Maximum length of an attribute that is read, and of a link's text, in bytes.
const VALUE_BYTES_MAX: usize = 2_048;
const LINK_TEXT_BYTES_MAX: usize = 100;
/// A page with less text has room only for a placeholder such as "Loading", or for a notice about JavaScript.
const PLACEHOLDER_BYTES_MAX: usize = 30;
const NOTICE_BYTES_MAX: usize = 200;
const ATTRIBUTES: [&str; 6] = ["content", "href", "http-equiv", "name", "src", "type"];
/// Elements whose text is not the page's content.
const OUTSIDE: [&str; 9] = ["footer", "header", "iframe", "nav", "noscript", "script", "style", "template", "title"];

/// The links of a page, including those in its navigation and footer.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct PageLinks {
    /// The address in the `base` element. Can be empty.
    pub base: String,
    /// Empty if the page is marked `nofollow`.
    pub links: Vec<PageLink>,
}

#[derive(Debug, PartialEq, Eq)]
pub struct PageLink {
    /// The address as the page has it.
    pub href: String,
    pub text: String,
}

/// What a `robots` meta element or an `X-Robots-Tag` header forbids.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct RobotsTag {
    pub is_noindex: bool,
    pub is_nofollow: bool,
}

impl RobotsTag {
    pub fn parse(directives: &str) -> RobotsTag {
        let directives = directives.to_ascii_lowercase();
        // `none` is also a value, as in `max-image-preview: none`.
        let is_none = directives.split(',').any(|directive| directive.trim() == "none");
        RobotsTag {
            is_noindex: is_none || directives.contains("noindex"),
            is_nofollow: is_none || directives.contains("nofollow"),
        }
    }
}

/// Returns the links of an HTML page in any common encoding. `charset` is the one in its `Content-Type`.
pub fn page_links(bytes: &[u8], charset: Option<&str>) -> PageLinks {
    let scan = Scan::of(&text_file::read(bytes, charset, &mut Collector::default()).unwrap_or_default());
    if scan.is_nofollow { PageLinks::default() } else { scan.found }
}

/// Replaces the result of importing a page by an error that names the cause, if the page has no content.
pub(super) fn check_content(html: &str, is_fetched: bool, result: Result<Parsed>) -> Result<Parsed> {
    let scan = Scan::of(html);
    let is_short = scan.text.len() < NOTICE_BYTES_MAX;
    let is_placeholder = scan.text.len() < PLACEHOLDER_BYTES_MAX && !scan.has_heading
        || is_short && scan.text.to_ascii_lowercase().contains("javascript");
    let needs_script = match &result {
        Ok(Parsed { content, imported, .. }) => {
            // Structured data can have questions that the page itself shows only with JavaScript.
            let mut questions = imported.entries.iter().flat_map(|(_, entry)| &entry.questions);
            is_placeholder && *content != Content::Unindexed && !questions.any(|it| is_question(it))
        }
        Err(error) => is_short && matches!(error, ImportError::Invalid(_)),
    };
    match result {
        _ if needs_script && scan.has_script => Err(ImportError::Unsupported(
            "the page needs JavaScript to show its text; import its content as a file, or render it on the server"
                .into(),
        )),
        Err(ImportError::Invalid(_)) if is_fetched => {
            Err(ImportError::Invalid("the page has no text to import".into()))
        }
        result => result,
    }
}

#[derive(Default)]
struct Scan {
    found: PageLinks,
    is_nofollow: bool,
    has_script: bool,
    has_heading: bool,
    /// The start of the page's content, without white space.
    text: String,
    /// The tag that is being read, with those of its attributes that matter.
    tag: String,
    attributes: BTreeMap<&'static str, String>,
    attribute: Option<&'static str>,
    is_in_link: bool,
    /// The number of open elements that are in [`OUTSIDE`].
    outside: usize,
}

impl Scan {
    fn of(html: &str) -> Scan {
        let mut scan = Scan::default();
        let mut emitter = CallbackEmitter::new(|event: CallbackEvent<'_>, _: Span<()>| -> Option<()> {
            scan.add(event);
            None
        });
        emitter.naively_switch_states(true);
        Tokenizer::new_with_emitter(html, emitter).for_each(drop);
        scan
    }

    fn add(&mut self, event: CallbackEvent<'_>) {
        match event {
            CallbackEvent::OpenStartTag { name } => {
                self.tag = String::from_utf8_lossy(name).into_owned();
                self.attributes.clear();
            }
            CallbackEvent::AttributeName { name } => {
                self.attribute = ATTRIBUTES.into_iter().find(|known| known.as_bytes() == name);
            }
            CallbackEvent::AttributeValue { value } if value.len() <= VALUE_BYTES_MAX => {
                self.attributes.extend(self.attribute.map(|name| (name, String::from_utf8_lossy(value).into_owned())));
            }
            CallbackEvent::CloseStartTag { .. } => self.open(),
            CallbackEvent::EndTag { name } => {
                self.is_in_link &= name != b"a";
                self.outside = self.outside.saturating_sub(OUTSIDE.iter().any(|it| it.as_bytes() == name).into());
            }
            CallbackEvent::String { value } => self.write(&String::from_utf8_lossy(value)),
            _ => {}
        }
    }

    fn open(&mut self) {
        let attribute = |name: &str| self.attributes.get(name).map_or("", |value| value.trim());
        let mut href = "";
        match self.tag.as_str() {
            "a" | "area" => href = attribute("href"),
            "frame" | "iframe" => href = attribute("src"),
            "base" if self.found.base.is_empty() => self.found.base = attribute("href").to_owned(),
            "meta" if attribute("http-equiv").eq_ignore_ascii_case("refresh") => {
                href = attribute("content").split_once('=').map_or("", |(_, url)| url.trim_matches([' ', '\'', '"']));
            }
            "meta" if attribute("name").eq_ignore_ascii_case("robots") => {
                self.is_nofollow |= RobotsTag::parse(attribute("content")).is_nofollow;
            }
            "script" => self.has_script |= !attribute("type").contains("json"),
            "h1" | "h2" | "h3" | "h4" | "h5" | "h6" => self.has_heading |= self.outside == 0,
            _ => {}
        }
        if !href.is_empty() && !href.starts_with('#') && self.found.links.len() < LINKS_MAX {
            self.found.links.push(PageLink { href: href.to_owned(), text: String::new() });
            self.is_in_link = self.tag == "a";
        }
        self.outside += usize::from(OUTSIDE.contains(&self.tag.as_str()));
    }

    fn write(&mut self, text: &str) {
        if let Some(link) = self.found.links.last_mut().filter(|_| self.is_in_link) {
            let text = text.trim();
            let room = LINK_TEXT_BYTES_MAX.saturating_sub(link.text.len() + 1);
            link.text = one_line(&format!("{} {}", link.text, &text[..text.floor_char_boundary(room)]));
        }
        if self.outside == 0 && self.text.len() < NOTICE_BYTES_MAX {
            self.text.extend(text.chars().filter(|c| !c.is_whitespace()).take(NOTICE_BYTES_MAX));
        }
    }
}
