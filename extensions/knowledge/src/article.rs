//! Renders an answer as an article, which can have headings, tables and images, and as a text for chat.
//! `pulldown-cmark` finds the blocks and images. The lines in them follow the rules of [`crate::markdown`], so that a
//! sentence looks the same in chat and in an article.
//! Invariant: an answer without headings, tables and images is sent unchanged. Unless it has a nested list, it is also
//! rendered exactly like a chat message.

mod chat;
mod html;
mod outline;
mod tables;
#[cfg(test)]
mod tests;

pub use chat::{chat_text, to_chat};
pub use html::to_html;

use outline::{Outline, Target};

/// The start of an uploaded image's URL in an answer, as in `![The menu](image:9f86d081884c7d65)`.
pub const IMAGE_SCHEME: &str = "image:";
/// The length of an image's ID, in hexadecimal digits.
pub const IMAGE_ID_DIGITS: usize = 16;

/// Whether the answer has a heading, a table, an image or a nested list.
pub fn is_rich(answer: &str) -> bool {
    Outline::of(&tables::separate(answer)).is_some()
}

/// The IDs of the uploaded images that the article shows.
pub fn image_ids(answer: &str) -> Vec<String> {
    if !answer.contains(IMAGE_SCHEME) {
        return Vec::new();
    }
    let answer = tables::separate(answer);
    let outline = Outline::of(&answer);
    let id = |target| if let Target::Upload(id) = target { Some(id) } else { None };
    outline.into_iter().flat_map(|outline| outline.images).filter_map(|image| id(image.target)).collect()
}

pub fn is_image_id(text: &str) -> bool {
    text.len() == IMAGE_ID_DIGITS && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

/// The path of an article below the help center's `articles/`.
pub fn path_segment(title: &str) -> String {
    const RESERVED: &percent_encoding::AsciiSet =
        &percent_encoding::NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    percent_encoding::utf8_percent_encode(title, RESERVED).to_string()
}

/// A link in the Markdown of chat. The label has no escapes, because an agent's composer would show them.
fn link(label: &str, url: &str) -> String {
    let label = label.replace('[', "(").replace(']', ")").replace('\\', "");
    if label.trim().is_empty() { url.to_owned() } else { format!("[{label}]({url})") }
}
