//! The body and seeds of the fuzz target `chatwoot_text`.

use super::{markdown, variables};

/// Converts the bytes as the Markdown of a message, and as a canned reply with variables.
/// # Panics
/// Escaped text is not restored, text without variables is changed, or an error names something that the text lacks.
pub fn run(bytes: &[u8]) {
    let source = String::from_utf8_lossy(bytes);
    markdown::convert(&source);
    let line = source.replace(char::is_control, "");
    let escape = |c: char| c.is_ascii_punctuation().then_some('\\').into_iter().chain([c]);
    let escaped: String = line.trim().chars().flat_map(escape).collect();
    assert_eq!(markdown::convert(&escaped), line.trim());

    match variables::convert(&source) {
        Ok(text) => assert!(text == source || source.contains("{{")),
        Err(unknown) => assert!(unknown.iter().all(|part| part.starts_with('{') && source.contains(part))),
    }
}

pub fn seeds() -> Vec<Vec<u8>> {
    let seeds = [
        "# Title ##\nHello,\\\r\n1\\. *请* __b__ 2*3*4 &amp; `c`\n\n> - d\\\n>   e\n\n```\nf\n```\n<div>\\\ng",
        "[@Ann](mention://user/1/Ann) <a@b.example> ![](<a b.png>) [*Our* shop](https://a.example/x\\_y \"Title\")",
        "Dear {{contact.first_name | default: 'there'}} {{contact.last_name}}, {{contact.custom_attribute.plan || \"好\"}}",
        "{% if a %}#{{ conversation.id }}{{contact.name | upcase}}{% endif %}",
    ];
    seeds.map(Vec::from).into()
}
