//! The errors and warnings of a crawl.

use super::scope::decode;
use url::{Position, Url};

/// Maximum number of errors and of warnings per run, and their length in bytes, so that they fit in one resource.
const MESSAGES_MAX: usize = 12;
const MESSAGE_BYTES_MAX: usize = 300;
/// Maximum number of reasons whose pages are listed together.
const REASONS_MAX: usize = 8;

#[derive(Default)]
pub struct Report {
    has_failed: bool,
    errors: Vec<String>,
    warnings: Vec<String>,
    skipped: Vec<Skipped>,
}

/// The pages that were skipped for one reason.
struct Skipped {
    why: String,
    count: usize,
    /// As many as fit in a message.
    paths: String,
}

impl Report {
    /// Whether every request so far got a definite answer, and no page was left out.
    pub fn is_complete(&self) -> bool {
        !self.has_failed
    }

    pub fn has_errors(&self) -> bool {
        !self.errors.is_empty()
    }

    pub fn errors(&self) -> Vec<String> {
        self.errors.clone()
    }

    pub fn warnings(&self) -> Vec<String> {
        let skipped = self.skipped.iter().map(|Skipped { why, count, paths }| match count {
            1 => format!("{paths}: skipped, because {why}"),
            _ => format!("{count} pages were skipped, each because {why}: {paths}"),
        });
        let mut messages = Vec::new();
        skipped.chain(self.warnings.iter().cloned()).for_each(|message| add_message(&mut messages, message));
        messages
    }

    /// Records an error after which missing entries may still exist.
    pub fn fail(&mut self, url: &Url, why: &str) {
        self.has_failed = true;
        self.error(url, why);
    }

    /// Records that no page had entries, with the most frequent reason.
    pub fn fail_for_lack_of_text(&mut self, url: &Url) {
        let frequent = self.skipped.iter().max_by_key(|skipped| skipped.count);
        let why = frequent.map(|skipped| format!(", because {}", skipped.why)).unwrap_or_default();
        self.fail(url, &format!("nothing was imported{why}"));
    }

    pub fn error(&mut self, url: &Url, why: &str) {
        add_message(&mut self.errors, format!("{}: {why}", path(url)));
    }

    pub fn warn(&mut self, message: String) {
        add_message(&mut self.warnings, message);
    }

    pub fn skip(&mut self, url: &Url, why: &str) {
        let has_room = self.skipped.len() < REASONS_MAX || why == super::EXCLUDED;
        match self.skipped.iter_mut().find(|skipped| skipped.why == why) {
            Some(skipped) => {
                skipped.count += 1;
                if skipped.paths.len() < MESSAGE_BYTES_MAX {
                    skipped.paths.extend([", ", &path(url)]);
                }
            }
            None if has_room => self.skipped.push(Skipped { why: why.to_owned(), count: 1, paths: path(url) }),
            None => self.warn(format!("{}: skipped, because {why}", path(url))),
        }
    }
}

fn path(url: &Url) -> String {
    decode(&url[Position::BeforePath..Position::AfterQuery])
}

/// Keeps the first messages and the latest one, and marks the gap between them.
fn add_message(messages: &mut Vec<String>, message: String) {
    if messages.len() == MESSAGES_MAX {
        messages.truncate(MESSAGES_MAX - 2);
        messages.push("further messages are not shown".to_owned());
    }
    let mut message = message.replace(char::is_control, " ");
    if message.len() > MESSAGE_BYTES_MAX {
        message.truncate(message.floor_char_boundary(MESSAGE_BYTES_MAX - '…'.len_utf8()));
        message.push('…');
    }
    messages.push(message);
}
