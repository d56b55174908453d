//! Tests of the import. All files are generated here.

#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

mod crawling;
mod documents;
mod json;
mod mdx;
mod mutations;
mod office;
mod pages;
mod pdf_layouts;
mod published;
mod tables;
mod workbooks;

use knowledge::fuzzing::zip;
use knowledge::{Imported, import};

/// Returns one line per entry: name, questions and answer.
fn lines(imported: &Imported) -> Vec<String> {
    let line = |(name, entry): &(String, knowledge::Entry)| {
        format!("{name} [{}] {}{}", entry.questions.join("; "), entry.answer, if entry.on { "" } else { " (off)" })
    };
    imported.entries.iter().map(line).collect()
}

/// Checks the entries of a file, and that it has exactly one warning for each given fragment.
#[track_caller]
fn check(name: &str, file: impl AsRef<[u8]>, entries: &[&str], warnings: &[&str]) {
    let imported = import(name, file.as_ref()).unwrap();
    assert_eq!(lines(&imported), entries, "{:#?}", imported.warnings);
    let matches = imported.warnings.iter().zip(warnings).all(|(warning, fragment)| warning.contains(fragment));
    assert!(matches && imported.warnings.len() == warnings.len(), "{:#?}", imported.warnings);
}

/// Parses a file as if it were fetched from a website, and treats its headings as questions. Returns the kind of
/// content and the entries.
#[track_caller]
fn read_fetched(file: impl AsRef<[u8]>) -> (knowledge::Content, Vec<String>) {
    let (file_name, base_url) = ("faq".into(), "https://a.example/help/faq?a=/b".into());
    let options =
        knowledge::ImportOptions { file_name, headings: true, base_url, is_fetched: true, ..Default::default() };
    let parsed = knowledge::parse(&options, file.as_ref()).unwrap();
    (parsed.content, lines(&parsed.imported))
}

#[track_caller]
fn check_refused(name: &str, file: impl AsRef<[u8]>, message: &str) {
    let error = import(name, file.as_ref()).unwrap_err().to_string();
    assert!(error.contains(message), "{error}");
}

#[test]
fn unsupported_file_errors_suggest_a_fix() {
    check_refused("a.xls", b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "as .xlsx");
    check_refused("a.csv", "%PDF-1.7", "PDF file is damaged");
    check_refused("a.docx", zip(&[("word/document.xml", "<a>")]), "damaged");
    check_refused("a.ods", zip(&[("content.xml", "<a/>")]), "save it as .xlsx");
    check_refused("a.xls", "<?xml version=\"1.0\"?><Workbook/>", "XML files");
    check_refused("a.png", b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\0\x01\0\0\0\x01\x08", "files of this type");
    check_refused("a.csv", "\u{feff}\r\n", "empty");
    check_refused("a.csv", "Question,Answer\n", "no questions with answers");
}

#[test]
fn files_beyond_a_limit_are_refused() {
    check_refused("a.csv", vec![b'a'; knowledge::FILE_BYTES_MAX + 1], "16 MiB");
    let rows = |count| (0..count).fold("Q,A\n".to_owned(), |file, at| file + &format!("q{at},a{at}\n"));
    assert_eq!(import("a.csv", rows(10_000).as_bytes()).unwrap().entries.len(), 10_000);
    check_refused("a.csv", rows(10_001), "10000 entries");
    check_refused("a.json", format!("[[{}0]]", "0,".repeat(1_000_000)), "1000000 values");
    check_refused("a.json", "[".repeat(10_000), "recursion limit");
}

#[test]
fn overlong_cells_lines_and_tags_are_named() {
    let long = "a".repeat((1 << 20) + 1);
    check("a.csv", format!("Q,A\nWhy?,b\nHow?,{long}"), &["Why? [Why?] b"], &["line 3: skipped, because a cell is"]);
    check_refused("a.md", format!("# Why?\n{long}"), "line 2 is longer than 1 MiB");
    check_refused("a.html", format!("<html><a {long}>"), "an HTML tag is longer than 1 MiB");
    check_refused("a.html", format!("<html>\n<p>{long}"), "the paragraph in line 2");
    let image = format!("data:image/png;base64,{long}");
    for (name, file) in
        [("a.md", format!("# Why?\nb\n![c]({image})")), ("a.html", format!("<html><h2>Why?</h2>b<img src='{image}'>"))]
    {
        assert_eq!(import(name, file.as_bytes()).unwrap().entries.len(), 1, "{name}");
    }
}
