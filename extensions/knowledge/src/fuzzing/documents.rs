//! The body and seeds of the fuzz target `knowledge_document`, and builders of PDF and Word files for tests.

use super::{check_import, zip};
use crate::{ImportOptions, parse};

/// The text of a page, in a bold font, a regular one, one with a Unicode map, and one with a predefined CMap.
pub const PAGE: &str = "BT /B 18 Tf 72 720 Td (Help) Tj /B 12 Tf 0 -30 Td [(Can I)-300(re)20(turn it?)] TJ \
    /R 12 Tf 14 TL (You can send every item back to us within thirty) ' (days, at *no* cost.) ' (\\225 Keep the \\001lm) ' \
    /U 12 Tf 0 -30 Td <000100020003> Tj /G 12 Tf T* <BFC9D2D4A1A3> Tj ET";
const UNICODE_MAP: &str = "1 beginbfchar <0001> <2F00> endbfchar 1 beginbfrange <0002> <0003> [<6837> <FF1F>] endbfrange \
    1 beginbfrange <0004> <0009> <0041> endbfrange";
const FONTS: &str = "/B << /Subtype /Type1 /BaseFont /Helvetica-Bold >> \
    /R << /Subtype /Type1 /BaseFont /Helvetica /Encoding << /Differences [1 /fi] >> >> \
    /U << /Subtype /Type0 /Encoding /Identity-H /ToUnicode 3 0 R /DescendantFonts [<< /W [1 [1000] 2 3 1000] >>] >> \
    /N << /Subtype /Type0 /Encoding /Identity-H /DescendantFonts [<< /DW 1000 >>] >> \
    /G << /Subtype /Type0 /Encoding /GBK-EUC-H /DescendantFonts [<< /DW 1000 >>] >>";

pub const WORD_BODY: &str = "<w:p><w:pPr><w:pStyle w:val='1'/></w:pPr><w:r><w:t>退货</w:t></w:r></w:p>\
    <w:p><w:r><w:t>Within </w:t></w:r><w:del><w:r><w:t>14</w:t></w:r></w:del><w:r><w:rPr><w:b/></w:rPr><w:t>30 </w:t></w:r>\
    <w:r><w:rPr><w:b/></w:rPr><w:t>days</w:t></w:r><w:r><w:rPr><w:vanish/></w:rPr><w:t>secret</w:t></w:r></w:p>\
    <w:p><w:pPr><w:numPr><w:ilvl w:val='0'/><w:numId w:val='1'/></w:numPr></w:pPr>\
    <w:hyperlink r:id='l'><w:r><w:t>Pack &lt;it&gt;</w:t></w:r></w:hyperlink></w:p>\
    <w:tbl><w:tr><w:tc><w:p><w:r><w:t>Question</w:t></w:r></w:p></w:tc><w:tc><w:p><w:r><w:t>Answer</w:t></w:r></w:p></w:tc></w:tr>\
    <w:tr><w:tc><w:p><w:r><w:t>Open?</w:t></w:r></w:p></w:tc><w:tc><w:p><w:r><w:t>Yes</w:t></w:r></w:p></w:tc></w:tr></w:tbl>";
const WORD_STYLES: &str = "<s><w:style w:styleId='1'><w:name w:val='heading 1'/></w:style></s>";
const WORD_LISTS: &str = "<n><w:abstractNum w:abstractNumId='7'><w:lvl w:ilvl='0'><w:numFmt w:val='decimal'/></w:lvl>\
    </w:abstractNum><w:num w:numId='1'><w:abstractNumId w:val='7'/></w:num></n>";

pub const SITEMAP: &str = "<?xml version='1.0'?><urlset><url><loc> https://a.example/?a=1&amp;b=2 </loc>\
    <image:image><image:loc>https://a.example/a.png</image:loc></image:image></url></urlset>";
const SITEMAP_INDEX: &str = "<sitemapindex><sitemap><loc>https://a.example/a.xml.gz</loc></sitemap></sitemapindex>";
const TEXT_SITEMAP: &str = "\u{feff}https://a.example/帮助\r\n\nhttp://a.example/b\n";

/// The first byte selects a part of a PDF file, a part of a Word file or a sitemap, and the rest replaces it.
#[expect(clippy::disallowed_methods, reason = "runs only in tests")]
pub fn run(bytes: &[u8]) {
    let Some((number, rest)) = bytes.split_first() else { return };
    let text = String::from_utf8_lossy(rest);
    let file = match number % 7 {
        0 => pdf(&[&text]),
        1 => pdf_with(&[PAGE], &text, FONTS),
        2 => pdf_with(&[PAGE], UNICODE_MAP, &text),
        3 => docx(&text),
        4 => docx_with(WORD_BODY, &text, WORD_LISTS),
        5 => docx_with(WORD_BODY, WORD_STYLES, &text),
        _ => return drop(parse(&ImportOptions { is_fetched: true, headings: true, ..ImportOptions::default() }, rest)),
    };
    check_import("", &file);
}

pub fn seeds() -> Vec<Vec<u8>> {
    let parts = [PAGE, UNICODE_MAP, FONTS, WORD_BODY, WORD_STYLES, WORD_LISTS, SITEMAP];
    let sitemaps = [(6, SITEMAP_INDEX), (6, TEXT_SITEMAP)];
    (0_u8..).zip(parts).chain(sitemaps).map(|(number, text)| [&[number][..], text.as_bytes()].concat()).collect()
}

/// Builds a PDF file from the content streams of its pages.
pub fn pdf(pages: &[&str]) -> Vec<u8> {
    pdf_with(pages, UNICODE_MAP, FONTS)
}

fn pdf_with(pages: &[&str], unicode_map: &str, fonts: &str) -> Vec<u8> {
    let stream = |data: &str| format!("<< /Length {} >>\nstream\n{data}\nendstream", data.len());
    let kids: Vec<String> = (0..pages.len()).map(|at| format!("{} 0 R", 5 + 2 * at)).collect();
    let mut objects = vec![
        "<< /Type /Catalog /Pages 2 0 R >>".to_owned(),
        format!("<< /Type /Pages /Kids [{}] /Count {} /MediaBox [0 0 612 792] >>", kids.join(" "), pages.len()),
        stream(unicode_map),
        format!("<< /Font << {fonts} >> >>"),
    ];
    for (at, page) in pages.iter().enumerate() {
        objects.push(format!("<< /Type /Page /Parent 2 0 R /Resources 4 0 R /Contents {} 0 R >>", 6 + 2 * at));
        objects.push(stream(page));
    }
    let (mut file, mut table, size) = ("%PDF-1.7\n".to_owned(), String::new(), objects.len() + 1);
    for (number, object) in (1..).zip(objects) {
        table += &format!("{:010} 00000 n \n", file.len());
        file += &format!("{number} 0 obj\n{object}\nendobj\n");
    }
    let end = format!("trailer\n<< /Size {size} /Root 1 0 R >>\nstartxref\n{}\n%%EOF\n", file.len());
    format!("{file}xref\n0 {size}\n0000000000 65535 f \n{table}{end}").into_bytes()
}

/// Builds a Word file from the XML of its body.
pub fn docx(body: &str) -> Vec<u8> {
    docx_with(body, WORD_STYLES, WORD_LISTS)
}

fn docx_with(body: &str, styles: &str, lists: &str) -> Vec<u8> {
    zip(&[
        ("word/document.xml", &format!("<w:document><w:body>{body}</w:body></w:document>")),
        ("word/styles.xml", styles),
        ("word/numbering.xml", lists),
        ("word/_rels/document.xml.rels", "<R><Relationship Id='l' Target='https://a.example/'/></R>"),
    ])
}
