//! The body and seeds of the fuzz target `knowledge_import`. The seeded mutation test uses the same checks.

use crate::{check_name, detect, import, markdown};
use std::collections::HashSet;

/// Imports the bytes under a name that depends on their length, and runs the rules for messages on them.
pub fn run(bytes: &[u8]) {
    check_import(["", "a.csv", "a.md", "a.html"][bytes.len() % 4], bytes);
    let text = String::from_utf8_lossy(bytes);
    assert!(!markdown::to_html(&text).contains("<script"));
    let _ =
        (markdown::to_plain(&text), detect::requests_human(&text), detect::is_upset(&text), detect::small_talk(&text));
    assert!(detect::entities(&text, &[]).iter().all(|(_, value)| !value.contains(char::is_control)));
}

/// Returns whether the file was accepted.
/// # Panics
/// An imported entry or its name is invalid, or a name is not unique.
pub fn check_import(file_name: &str, bytes: &[u8]) -> bool {
    let Ok(imported) = import(file_name, bytes) else { return false };
    let mut names = HashSet::new();
    for (name, entry) in &imported.entries {
        assert_eq!((check_name(name), entry.validate()), (Ok(name.as_str()), Ok(())));
        assert!(names.insert(name.to_lowercase()), "{name}");
    }
    true
}

/// Returns one small file of each text format.
pub fn seeds() -> Vec<Vec<u8>> {
    let seeds = [
        "sep=;\r\nTitle;标准问;Similar 1;Answer;On\r\nT;\"a|b\nc\";d;\"<p>\"\"e\"\"</p>\";no\r\n;;f;;\r\n",
        r#"{"entries": [{"name": "A", "questions": ["a"], "answer": "b", "actions": [{"label": "c"}]}], "Why?": [["a", 1]]}"#,
        "# A\n## Why?\n**b** [c](https://d.example) `e`\n1. f\n\nQ: g\n答：订单号 12345\n\n| Q | A |\n|-|-|\n| h | i |\n```\nj",
        "<html><nav>a</nav><h2>Why?</h2><ol><li><b><a href=/b>c</a></b></ol><dl><dt>d<dd><pre>e</pre></dl>\
         <table><tr><th>Q<th>A<tr><td>f<td rowspan=2>g<tr><td>h</table>\
         <script type=application/ld+json>{\"name\": \"i\", \"acceptedAnswer\": {\"text\": \"j\"}}</script>",
    ];
    seeds.map(Vec::from).into()
}
