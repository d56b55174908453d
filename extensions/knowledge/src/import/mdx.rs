//! Reduces MDX to Markdown, by removing its imports, exports, comments and the tags of components, except in code.
//! Invariant: every line keeps its number.

use super::text::regex;
use regex::{Captures, Regex};
use std::sync::LazyLock;

/// A component's content stays. Its `title` or `label` becomes bold text, because it often is the question.
pub fn to_markdown(text: &str) -> String {
    // Code matches too, so that nothing is removed from it.
    static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
        let fence = r"(?m:^[^\S\n]*(?:```+[^`\n]*|~~~+[^~\n]{0,16})$)";
        let code = format!(r"{fence}(?s:.*?)(?:{fence}|\z)|``.*?``|`[^`\n]*`");
        let import = r#"(?m:^import\s(?:[^'"\n{]*(?:\{[^{}]*\})?\s*from\s*)?['"][^'"\n]+['"];?)"#;
        let export = r"(?m:^export (?:const|let|default|function|\{).*(?:\n.*\S.*)*)";
        // Without `\z`, every unclosed comment would search the rest of the text again.
        let comment = r"\{/\*(?s:.*?)(?:\*/\}|\z)";
        let tag = r#"</?[A-Z][A-Za-z0-9.]*(?:\s(?:"[^"]*"|\{(?:[^{}]|\{[^{}]*\})*\}|[^<>"{}])*)?/?>"#;
        regex(&format!("({code})|{import}|{export}|{comment}|({tag})"))
    });
    static TITLE: LazyLock<Regex> = LazyLock::new(|| regex(r#"\s(?:title|label)="([^"\n]+)""#));
    let replace = |found: &Captures<'_>| {
        let is_unclosed_comment = found[0].starts_with("{/*") && !found[0].ends_with("*/}");
        if found.get(1).is_some() || is_unclosed_comment {
            return found[0].to_owned();
        }
        let title = found.get(2).and_then(|tag| TITLE.captures(tag.as_str()));
        let bold = title.map(|title| format!("**{}** ", title[1].trim())).unwrap_or_default();
        bold + &"\n".repeat(found[0].matches('\n').count())
    };
    TOKEN.replace_all(text, replace).into_owned()
}
