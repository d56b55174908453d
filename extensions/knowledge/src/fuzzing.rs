//! The body and seeds of the fuzz target `knowledge_import`. The seeded mutation test uses the same checks.

use crate::{check_name, detect, import, markdown};
use std::collections::HashSet;
use std::io::Write;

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
#[expect(clippy::disallowed_methods, reason = "runs only in tests")]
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

/// Builds a ZIP archive from the names and texts of its files.
pub fn zip(parts: &[(&str, &str)]) -> Vec<u8> {
    let (mut file, mut directory) = (Vec::new(), Vec::new());
    for (name, text) in parts {
        let mut encoder = flate2::write::DeflateEncoder::new(Vec::new(), flate2::Compression::fast());
        let packed = encoder.write_all(text.as_bytes()).and_then(|()| encoder.finish()).expect("memory is writable");
        let numbers = [crc32fast::hash(text.as_bytes()), packed.len() as u32, text.len() as u32, name.len() as u32];
        let header = [&[20, 0, 0, 0, 8, 0, 0, 0, 0, 0], numbers.map(u32::to_le_bytes).as_flattened()].concat();
        let offset = (file.len() as u32).to_le_bytes();
        directory.extend([b"PK\x01\x02\x14\0", &header[..], &[0; 10], &offset, name.as_bytes()].concat());
        file.extend([b"PK\x03\x04", &header[..], name.as_bytes(), &packed].concat());
    }
    let end = [0, parts.len() as u32 * 0x1_0001, directory.len() as u32, file.len() as u32].map(u32::to_le_bytes);
    [&file[..], &directory, b"PK\x05\x06", end.as_flattened(), &[0, 0]].concat()
}
