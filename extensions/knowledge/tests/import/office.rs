//! PDF and Word files.

use crate::{check, check_refused, read_fetched};
use knowledge::fuzzing::documents::{PAGE, WORD_BODY, docx, pdf};
use std::io::Write;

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
        &[r#"skipped 4 headers, footers and page numbers, such as "Shop handbook", "Page 1""#],
    );
}

#[test]
fn a_pdf_without_usable_text_is_refused_with_advice() {
    check_refused("a.pdf", pdf(&["q 612 0 0 792 0 0 cm /Scan Do Q"]), "scanned PDF files");
    check_refused("a.pdf", pdf(&["/Scan Do BT /R 9 Tf (Scanned by an app) Tj ET"; 2]), "scanned PDF files");
    check_refused("a.pdf", pdf(&["BT /N 12 Tf <00010002> Tj ET"]), "do not map to text");
    check_refused("a.pdf", &pdf(&[PAGE])[..40], "damaged");
    check_refused("a.pdf", pdf(&["q Q"; 2_001]), "2000 pages");
}

#[test]
fn a_word_file_keeps_its_structure_without_deleted_text() {
    let returns = "退货 [退货] Within **30 days**\n\n1. [Pack <it>](https://a.example/)";
    assert_eq!(read_fetched(docx(WORD_BODY)).1, [returns, "Open? [Open?] Yes"]);
}

const OPEN: &str = "BT /R 12 Tf 72 720 Td (Open?) Tj 0 -14 Td (Yes.) Tj ET";

#[test]
fn a_pdf_may_follow_a_byte_order_mark_and_line_breaks() {
    check("a.pdf", [&b"\xef\xbb\xbf\r\n"[..], &pdf(&[OPEN])[..]].concat(), &["Open? [Open?] Yes."], &[]);
}

#[test]
fn a_partly_damaged_pdf_has_a_warning() {
    let whole = pdf(&[OPEN]);
    check("a.pdf", &whole[..whole.len() - 4], &["Open? [Open?] Yes."], &["the file is incomplete"]);
    for (change, warnings) in [(0, &[][..]), (1, &["page 1: the page is damaged"][..])] {
        let mut encoder = flate2::write::ZlibEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(OPEN.as_bytes()).unwrap();
        let mut packed = encoder.finish().unwrap();
        *packed.last_mut().unwrap() ^= change;
        // The object keeps its size, so that the offsets of the file stay valid.
        let object = [format!("<< /Filter /FlateDecode /Length {} >>\nstream\n", packed.len()).into_bytes(), packed];
        let object = [&object.concat()[..], &b"\nendstream"[..]].concat();
        let mut file = pdf(&[&" ".repeat(200)]);
        let start = String::from_utf8_lossy(&file).rfind("<< /Length").unwrap();
        let end = String::from_utf8_lossy(&file).rfind("\nendobj").unwrap();
        file[start..end].fill(b' ');
        file[start..start + object.len()].copy_from_slice(&object);
        check("a.pdf", file, &["Open? [Open?] Yes."], warnings);
    }
}

#[test]
fn a_table_of_contents_is_skipped_but_a_price_list_is_not() {
    let list = |title: &str, number: usize| {
        format!("BT /R 12 Tf 14 TL 72 720 Td ({title}) Tj (A.....1) ' (B.....2) ' (C.....{number}) ' ET")
    };
    let open = "Open? [Open?] Yes.";
    check("a.pdf", pdf(&[&list("Contents", 2), OPEN]), &[open], &["page 1: skipped the table of contents"]);
    check("a.pdf", pdf(&[&list("Cost?", 25), OPEN]), &["Cost? [Cost?] A.....1\nB.....2\nC.....25", open], &[]);
}

#[test]
fn chapter_headers_of_a_pdf_are_left_out() {
    let page = |name: &str| {
        format!(
            "BT /R 12 Tf 72 760 Td (ORDERS AND RETURNS: {name}) Tj 0 -40 Td ({name}?) Tj 0 -14 Td (See {name}.) Tj ET"
        )
    };
    let entries = ["X? [X?] See X.", "Y? [Y?] See Y.", "Z? [Z?] See Z."];
    check("a.pdf", pdf(&[&page("X"), &page("Y"), &page("Z")]), &entries, &["skipped 3 headers"]);
}

#[test]
fn broken_words_are_joined_and_bold_code_is_not_a_heading() {
    let page = "BT /R 12 Tf 14 TL 72 720 Td (Which package?) Tj (The pack-) ' (age that is well-) ' (known.) ' \
                /B 12 Tf (install;) ' ET";
    check("a.pdf", pdf(&[page]), &["Which package? [Which package?] The package that is well-known.\ninstall;"], &[]);
}

#[test]
fn bold_lines_are_the_headings_of_a_word_file_without_styles() {
    let bold = |text: &str| format!("<w:p><w:r><w:rPr><w:b/></w:rPr><w:t>{text}</w:t></w:r></w:p>");
    let plain = "<w:p><w:r><w:t>Free</w:t></w:r></w:p>".to_owned();
    let body = [bold("1. Returns"), plain.clone(), bold("2. Shipping"), bold("Europe"), plain, bold("The Shop")];
    let entries = ["Returns [Returns] Free", "Shipping [Shipping] **Europe**\n\nFree\n\n**The Shop**"];
    assert_eq!(read_fetched(docx(&body.concat())).1, entries);
    check_refused("a.docx", docx("<w:p><w:r><w:drawing/></w:r></w:p>"), "text recognition");
}

#[test]
fn struck_text_of_a_word_file_is_marked_and_footnotes_are_reported() {
    let struck = |text: &str| format!("<w:r><w:rPr><w:strike/></w:rPr><w:t>{text}</w:t></w:r>");
    let rest = "<w:r><w:t> $15</w:t></w:r><w:r><w:footnoteReference w:id='1'/></w:r>";
    let question = "<w:p><w:pPr><w:pStyle w:val='1'/></w:pPr><w:r><w:t>Cost?</w:t></w:r></w:p>";
    let body = format!("{question}<w:p>{}{}{rest}</w:p>", struck("$2"), struck("0"));
    check("a.docx", docx(&body), &["Cost? [Cost?] ~~$20~~ $15"], &["footnotes and endnotes that were left out: 1"]);
}

#[test]
fn raised_digits_of_a_word_file_stay_apart() {
    let run =
        |align: &str, text: &str| format!("<w:r><w:rPr><w:vertAlign w:val='{align}'/></w:rPr><w:t>{text}</w:t></w:r>");
    let runs = [
        run("baseline", "10"),
        run("superscript", "2"),
        run("superscript", "4"),
        run("baseline", " or 10"),
        run("superscript", "-3"),
    ];
    let question = "<w:p><w:pPr><w:pStyle w:val='1'/></w:pPr><w:r><w:t>Size?</w:t></w:r></w:p>";
    check("a.docx", docx(&format!("{question}<w:p>{}</w:p>", runs.concat())), &["Size? [Size?] 10^24 or 10^-3"], &[]);
}
