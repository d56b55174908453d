//! PDF and Word files.

use crate::{check, check_refused, read_fetched};
use knowledge::fuzzing::documents::{PAGE, WORD_BODY, docx, pdf};

#[test]
fn a_pdf_gives_entries_in_english_and_chinese() {
    let returns = "Can I return it? [Can I return it?] You can send every item back to us within thirty days, \
                   at \\*no\\* cost.\n- Keep the film";
    let chinese = "BT /U 12 Tf 72 720 Td <000100020003> Tj /G 12 Tf 0 -14 Td <BFC9D2D4A1A3> Tj ET";
    let (english, _) = PAGE.split_once("/U 12 Tf").unwrap();
    check("a.pdf", pdf(&[english]), &[returns], &[]);
    check("a.pdf", pdf(&[chinese, "q Q"]), &["一样？ [一样？] 可以。"], &["page 2: skipped"]);
}

#[test]
fn headers_and_page_numbers_of_a_pdf_are_left_out() {
    let page = |number: usize, question: &str| {
        format!(
            "BT /R 12 Tf 72 760 Td (Shop handbook) Tj 0 -40 Td ({question}) Tj 0 -14 Td (Yes, {number}.) Tj 0 -600 Td (Page {number}) Tj ET"
        )
    };
    check(
        "a.pdf",
        pdf(&[&page(1, "Open?"), &page(2, "Free?")]),
        &["Open? [Open?] Yes, 1.", "Free? [Free?] Yes, 2."],
        &[],
    );
}

#[test]
fn a_pdf_without_usable_text_is_refused_with_advice() {
    check_refused("a.pdf", pdf(&["q 612 0 0 792 0 0 cm /Scan Do Q"]), "scanned PDF files");
    check_refused("a.pdf", pdf(&["BT /N 12 Tf <00010002> Tj ET"]), "do not map to text");
    check_refused("a.pdf", &pdf(&[PAGE])[..40], "damaged");
    check_refused("a.pdf", pdf(&["q Q"; 2_001]), "2000 pages");
}

#[test]
fn a_word_file_keeps_its_structure_without_deleted_text() {
    let returns = "退货 [退货] Within **30 days**\n\n1. [Pack <it>](https://a.example/)";
    assert_eq!(read_fetched(docx(WORD_BODY)).1, [returns, "Open? [Open?] Yes"]);
}
