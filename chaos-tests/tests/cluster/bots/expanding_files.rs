//! Builds files that need gigabytes to parse. The lab tests use them too.

use knowledge::fuzzing::zip;

/// A workbook with a header, the given rows, and a number format that repeats a cell's text 255 times.
fn workbook(rows: &str) -> Vec<u8> {
    let header = "<row><c t='str'><v>Question</v></c><c t='str'><v>Answer</v></c></row>";
    let format = format!("<s><numFmt numFmtId='164' formatCode='{}'/>", "@".repeat(255));
    zip(&[
        ("xl/workbook.xml", "<workbook><sheets><sheet name='FAQ' r:id='a'/></sheets></workbook>"),
        ("xl/_rels/workbook.xml.rels", "<R><Relationship Id='a' Target='a.xml'/></R>"),
        ("xl/styles.xml", &(format + "<cellXfs><xf numFmtId='164'/></cellXfs></s>")),
        ("xl/a.xml", &format!("<worksheet><sheetData>{header}{rows}</sheetData></worksheet>")),
    ])
}

/// Returns each file's name and content, and a part of the reason why it is refused.
pub fn expanding_files() -> [(&'static str, Vec<u8>, &'static str); 6] {
    let question = format!("<row><c t='str'><v>{}</v></c><c t='str'><v>b</v></c></row>", "a|".repeat(63_000_000));
    let (base, links) = ("(".repeat(2_000), "<a href=a>x</a> ".repeat(66_000));
    let (links, quotes) =
        (format!("<base href='https://a.example/{base}/'><h2>Why?</h2>{links}"), "\"".repeat(15 << 20));
    [
        ("numbers.xlsx", workbook(&"<row><c><v>1e-300</v></c></row>".repeat(60_000)), "128 MiB of text"),
        ("question.xlsx", workbook(&question), "a cell is longer"),
        ("links.html", format!("<html>{links}").into(), "with its links"),
        ("tag.html", format!("<html><a {quotes}>").into(), "an HTML tag is longer"),
        ("heading.md", format!("# {}", "*a".repeat(7 << 20)).into(), "line 1 is longer"),
        // The quoted `>` hides the tag's length from the parser's own check, so the process limit ends this one.
        ("hidden.html", format!("<html><a b='>' {quotes}>").into(), "MiB of memory"),
    ]
}
