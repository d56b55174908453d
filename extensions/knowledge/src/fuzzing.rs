//! The bodies and seeds of the fuzz targets `knowledge_import` and `knowledge_workbook`. The seeded mutation test uses
//! the same checks.

pub mod articles;
pub mod documents;
pub mod flows;

use crate::{check_name, detect, import, markdown};
use std::collections::HashSet;
use std::io::Write;

/// The parts of a small workbook, by name.
const WORKBOOK: [(&str, &str); 6] = [
    (
        "xl/a.xml",
        "<w><row r='1'><c r='A1' t='s'><v>0</v></c><c t='s'><v>1</v></c></row>\
         <row><c t='inlineStr'><is><t>When?</t></is></c><c s='1'><v>46095.5</v></c></row>\
         <row><c t='str'><f>A1</f><v>A &amp; B_x000D_?</v></c><c s='2'><v>-1234.5</v></c></row>\
         <row><c t='str'><v><![CDATA[Why?]]></v></c><c t='e'><v>#N/A</v></c></row>\
         <row><c t='str'><v>How much?</v></c><c s='3'><v>0.125</v></c><c t='b'><v>1</v></c></row>\
         <mergeCell ref='B3:B4'/><hyperlink ref='B2' r:id='l'/></w>",
    ),
    (
        "xl/styles.xml",
        "<s><numFmt numFmtId='164' formatCode='yyyy-mm-dd h:mm:ss AM/PM'/>\
         <numFmt numFmtId='165' formatCode='[$€]#,##0.00;&quot;minus&quot; 0.0E+00'/>\
         <cellXfs><xf numFmtId='0'/><xf numFmtId='164'/><xf numFmtId='165'/><xf numFmtId='10'/></cellXfs></s>",
    ),
    ("xl/sharedStrings.xml", "<s><si><t>Question</t></si><si><r><t>Answer</t></r><rPh><t>x</t></rPh></si></s>"),
    (
        "xl/workbook.xml",
        "<w><workbookPr date1904='0'/><sheet name='A' r:id='a'/><sheet name='B' state='hidden' r:id='a'/></w>",
    ),
    ("xl/_rels/workbook.xml.rels", "<R><Relationship Id='a' Target='a.xml'/></R>"),
    ("xl/_rels/a.xml.rels", "<R><Relationship Id='l' Target='https://a.example/'/></R>"),
];

/// Imports the bytes under a name that depends on their length, and runs the rules for messages on them.
pub fn run(bytes: &[u8]) {
    check_import(["", "a.csv", "a.md", "a.html"][bytes.len() % 4], bytes);
    let text = String::from_utf8_lossy(bytes);
    assert!(!markdown::to_html(&text).contains("<script"));
    let _ = (
        markdown::to_plain(&text),
        detect::requests_human(&text),
        detect::is_upset(&text),
        detect::Phrases::default().classify(&text),
    );
    assert!(detect::entities(&text, &[]).iter().all(|(_, value)| !value.contains(char::is_control)));
}

/// Imports a workbook in which the first byte selects a part, and the rest replaces it. Mutations of a packed workbook
/// would only fail its checksums.
pub fn run_workbook(bytes: &[u8]) {
    check_import("", &workbook_with(bytes));
}

/// Returns each part of the workbook after the byte that selects it.
pub fn workbook_seeds() -> Vec<Vec<u8>> {
    (0_u8..).zip(WORKBOOK).map(|(number, (_, text))| [&[number][..], text.as_bytes()].concat()).collect()
}

fn workbook_with(bytes: &[u8]) -> Vec<u8> {
    let Some((number, text)) = bytes.split_first() else { return zip(&WORKBOOK) };
    let text = String::from_utf8_lossy(text);
    let mut parts: [(&str, &str); 6] = WORKBOOK;
    parts[usize::from(*number) % WORKBOOK.len()].1 = &text;
    zip(&parts)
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
pub fn text_seeds() -> Vec<Vec<u8>> {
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

/// Returns one small file of each format, and texts in the encodings that must be detected.
pub fn seeds() -> Vec<Vec<u8>> {
    let table = "问题,答案\n可以退货吗？,可以\n";
    let encoded = [
        zip(&WORKBOOK),
        format!("\u{feff}{table}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        encoding_rs::GB18030.encode(table).0.into_owned(),
        b"<html><meta charset=windows-1252><h2>Caf\xe9?</h2><p>Tr\xe8s bon</p>".to_vec(),
        b"Question;Answer\nCaf\xe9 cr\xe8me?;Tr\xe8s bon\n".to_vec(),
    ];
    text_seeds().into_iter().chain(encoded).collect()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_workbook_seed_gets_past_the_checksums() {
        for seed in workbook_seeds() {
            assert!(check_import("", &workbook_with(&seed)), "part {}", seed[0]);
            assert!(!check_import("", &workbook_with(&[&seed[..], b"<open>"].concat())), "part {} is read", seed[0]);
        }
    }
}
