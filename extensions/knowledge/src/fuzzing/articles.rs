//! The body and seeds of the fuzz target `article_markdown`.

use crate::article::{image_ids, is_image_id, is_rich, to_chat, to_html};
use html5gum::{Token, Tokenizer};

/// The limit of a message, in `proto::client::limits`.
const TEXT_BYTES_MAX: usize = 16 << 10;

/// Renders the bytes as an article, and as its text for chat.
/// # Panics
/// A plain answer is changed, the text does not fit in a message, or the HTML can run a script.
pub fn run(bytes: &[u8]) {
    let answer = String::from_utf8_lossy(bytes);
    let chat = to_chat(&answer);
    assert!(chat == answer || (is_rich(&answer) && (1..=TEXT_BYTES_MAX).contains(&chat.len())));
    assert!(image_ids(&answer).iter().all(|id| is_image_id(id)));
    let html = to_html(&answer, "/images/").unwrap_or_default();
    for token in Tokenizer::new(html.as_str()).flatten() {
        let Token::StartTag(tag) = token else { continue };
        assert!(tag.name.as_slice() != b"script", "{html}");
        for (name, value) in &tag.attributes {
            let is_script_link = name.as_slice() == b"href" && value.starts_with(b"javascript:");
            assert!(!name.starts_with(b"on") && !is_script_link, "{html}");
        }
    }
}

pub fn seeds() -> Vec<Vec<u8>> {
    let seeds = [
        "# Returns\n\\*Within* **30 days**\\\n[form](https://a.example/a_b) `x`\n\n### 退货 ##\n---\n```sh\na\n```\n",
        "| Zone | Days: |\n|:-|-:|\n| EU \\| UK | ![](image:0123456789abcdef) |\nAfter\n\n> a | b\n> -|-\n> c\n",
        "1. Open\n   - ![The *menu*](image:0123456789abcdef)\n\n[![a](https://a.example/a.png)](mailto:a@b.example)\n",
        "# a\n<script>a</script>\n\n[b](javascript:c) <img src=x onerror=d>\n\n    code\n\n[e]: https://a.example\n",
    ];
    seeds.map(Vec::from).into()
}
