//! Escapes text for HTML.

/// For the text of an element. HTML does not allow most control characters, so they are replaced.
pub fn escape_text(text: &str, html: &mut String) {
    for c in text.chars() {
        match c {
            '&' => html.push_str("&amp;"),
            '<' => html.push_str("&lt;"),
            '>' => html.push_str("&gt;"),
            _ if c.is_control() && !matches!(c, '\n' | '\t') => html.push('\u{fffd}'),
            _ => html.push(c),
        }
    }
}

/// For the text of an element or a quoted attribute.
pub fn escape(text: &str) -> String {
    let mut html = String::with_capacity(text.len());
    escape_text(text, &mut html);
    html.replace('"', "&quot;").replace('\'', "&#39;")
}

#[cfg(test)]
mod tests {
    #[test]
    fn markup_quotes_and_control_characters_become_text() {
        assert_eq!(super::escape("<a b=\"'\">&lt;\n\0"), "&lt;a b=&quot;&#39;&quot;&gt;&amp;lt;\n\u{fffd}");
    }
}
