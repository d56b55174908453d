//! Excel workbooks.

use crate::{check, check_refused};
use knowledge::fuzzing::zip;

pub const SHEET: &str = r#"<worksheet><dimension ref="A1:XFD1048576"/><sheetData>
<row r="1"><c r="A1" t="inlineStr"><is><t>FAQ</t></is></c></row>
<row r="3"><c r="B3" t="s"><v>0</v></c><c r="C3" t="s"><v>1</v></c></row>
<row r="4"><c r="B4" t="s"><v>2</v></c><c r="C4" t="str"><f>A1</f><v>A &amp; B_x000D_&#10;C</v></c></row>
<row r="5"><c r="B5" t="inlineStr"><is><t>Hours?</t></is></c><c r="C5" s="1"/></row>
<row><c/><c t="str"><v>When?</v></c><c s="1"><v>46095</v></c></row>
<row r="7"><c r="B7" t="str"><v>Cost?</v></c><c r="C7" s="2"><v>4.9000000000000004</v></c></row>
<row r="8"><c r="B8" t="str"><v>Why?</v></c><c r="C8" t="e"><v>#N/A</v></c></row>
<row r="1048576"><c r="XFD1048576"><v>1</v></c></row></sheetData>
<mergeCells><mergeCell ref="A1:C1"/><mergeCell ref="C4:C5"/></mergeCells>
<hyperlinks><hyperlink ref="C7" r:id="link"/></hyperlinks></worksheet>"#;

pub fn workbook(sheet: &str) -> Vec<u8> {
    let cells = |a, b| format!("<x:row><x:c t='str'><x:v>{a}</x:v></x:c><x:c t='str'><x:v>{b}</x:v></x:c></x:row>");
    zip(&[
        ("xl/worksheets/a.xml", sheet),
        (
            "xl/workbook.xml",
            "<workbook><sheets><sheet name='FAQ' r:id='a'/><sheet name='中文' r:id='b'/>\
             <sheet name='Prices' r:id='c'/><sheet name='Old' state='hidden' r:id='a'/></sheets></workbook>",
        ),
        (
            "xl/_rels/workbook.xml.rels",
            "<R><Relationship Id='a' Target='worksheets/a.xml'/><Relationship Id='b' Target='/xl/b.xml'/>\
             <Relationship Id='c' Target='c.xml'/></R>",
        ),
        ("xl/worksheets/_rels/a.xml.rels", "<R><Relationship Id='link' Target='https://a.example/?a&amp;b'/></R>"),
        ("xl/b.xml", &(cells("问题", "答案") + &cells("包邮吗", "包邮"))),
        ("xl/c.xml", &cells("Tent", "289")),
        (
            "xl/sharedStrings.xml",
            "<sst><si><t>Question</t></si><si><t>Answer</t></si>\
             <si><r><t xml:space='preserve'>Open </t></r><r><rPr><b/></rPr><t>now?</t></r><rPh><t>x</t></rPh></si></sst>",
        ),
        (
            "xl/styles.xml",
            "<s><numFmt numFmtId='164' formatCode='&quot;€&quot;0.00'/><cellStyleXfs><xf numFmtId='9'/></cellStyleXfs>\
             <cellXfs><xf numFmtId='0'/><xf numFmtId='14'/><xf numFmtId='164'/></cellXfs></s>",
        ),
    ])
}

#[test]
fn all_visible_sheets_are_read_as_displayed() {
    check(
        "faq.csv",
        workbook(SHEET),
        &[
            "Open now? [Open now?; Hours?] A & B\nC",
            "When? [When?] 2026-03-14",
            "Cost? [Cost?] €4.90\nhttps://a.example/?a&b",
            "包邮吗 [包邮吗] 包邮",
        ],
        &[
            "sheet \"Old\": skipped, because it is hidden",
            "sheet \"FAQ\", row 1: skipped the heading",
            "row 8: skipped, because \"Why?\" has no answer",
            "row 1048576: skipped",
            "ignored column XFD",
            "sheet \"Prices\", row 1: skipped the table",
        ],
    );
}

#[test]
fn damaged_workbooks_and_zip_bombs_are_refused() {
    let file = workbook(SHEET);
    check_refused("a.xlsx", &file[..file.len() - 30], "damaged");
    check_refused("a.xlsx", workbook(&SHEET[..500]), "damaged");
    check_refused("a.xlsx", workbook(&"<a>".repeat(100)), "damaged");
    check_refused("a.xlsx", workbook("<row r='99999999999'/>"), "damaged");
    let with_declared_size = |size: u32| {
        let mut file = file.clone();
        let at = file.windows(4).position(|bytes| bytes == b"PK\x01\x02").unwrap() + 24;
        file[at..at + 4].copy_from_slice(&size.to_le_bytes());
        file
    };
    check_refused("a.xlsx", with_declared_size(1 << 30), "128 MiB when unpacked");
    check_refused("a.xlsx", with_declared_size(100), "damaged");
}

#[test]
fn a_merged_cell_cannot_multiply_text_without_limit() {
    let row = |a: &str, b: &str| format!("<row><c t='str'><v>{a}</v></c><c t='str'><v>{b}</v></c></row>");
    let rows = row("Q", "A") + &row("a", &"x".repeat(1 << 20)) + &row("b", "").repeat(200);
    check_refused("a.xlsx", workbook(&(rows + "<mergeCell ref='B2:B1048576'/>")), "128 MiB of text");
}
