//! Reads the text of a PDF file: runs the text operators of each page, and infers headings, paragraphs and tables.
//! Section numbers refer to ISO 32000-1.

mod content;
mod font;
mod layout;
mod margins;
mod numbering;
mod questions;
mod tables;
mod toc;

use super::{Collector, EXPANDED_BYTES_MAX, ImportError, Result, document, too_large, unsupported};
use content::Interpreter;
use flate2::bufread::ZlibDecoder;
use hayro_syntax::object::{Array, Name, Stream};
use hayro_syntax::page::Page;
use hayro_syntax::{LoadPdfError, Pdf};
use std::io::{self, Read};

/// Maximum number of pages in a PDF file.
const PDF_PAGES_MAX: usize = 2_000;

pub fn read(bytes: &[u8], stem: &str, out: &mut Collector) -> Result {
    let pdf = Pdf::new(bytes.to_vec()).map_err(|error| match error {
        LoadPdfError::Decryption(_) => unsupported("password-protected PDF files", "save the file without a password"),
        LoadPdfError::Invalid => damaged(),
    })?;
    match pdf.pages().len() {
        0 => return Err(damaged()),
        1..=PDF_PAGES_MAX => {}
        _ => return Err(too_large(PDF_PAGES_MAX, "pages")),
    }
    let mut interpreter = Interpreter::default();
    for (number, page) in (1..).zip(pdf.pages().iter()) {
        let (lines, unknown) = (interpreter.lines.len(), interpreter.unknown);
        interpreter.read_page(number, page, out)?;
        if has_corrupt_content(page) {
            interpreter.is_damaged = true;
            out.warn(&format!("page {number}"), "the page is damaged, so some text may be missing or wrong");
        } else if interpreter.unknown > unknown {
            let count = interpreter.unknown - unknown;
            out.warn(&format!("page {number}"), format_args!("left out {count} characters that could not be decoded"));
        } else if interpreter.lines.len() == lines {
            out.warn(&format!("page {number}"), "skipped, because it has no readable text");
        }
    }
    let Interpreter { lines, unknown, is_damaged, has_graphics, .. } = interpreter;
    // A complete file ends with this marker (section 7.5.5), but some programs pad it.
    let is_cut = !bytes.windows(5).rev().any(|it| it == b"%%EOF");
    let known: usize = lines.iter().map(|line| line.text.chars().count()).sum();
    if (is_cut || is_damaged) && (known == 0 || unknown > known) {
        return Err(damaged());
    }
    if unknown > known {
        return Err(unsupported(
            "PDF files whose fonts do not map to text",
            "import the original document, or export it to PDF again",
        ));
    }
    if known == 0 || has_graphics && margins::is_only_stamp(&lines) {
        return Err(unsupported("scanned PDF files", "run text recognition (OCR), or import the original"));
    }
    if is_cut {
        out.warn("", "the file is incomplete, so some text may be missing; download it or export it again");
    }
    out.unit = Some("page");
    let mut lines = questions::arrange(toc::remove(lines, pdf.pages().len(), out));
    tables::mark_rows(&mut lines, out);
    document::read(layout::parts(lines, out), stem, out)
}

/// Verifies the checksums of a page's compressed content. The PDF library ignores them and returns what it can unpack.
fn has_corrupt_content(page: &Page<'_>) -> bool {
    let is_corrupt = |stream: Stream<'_>| {
        let is_zlib = stream.dict().get::<Name<'_>>("Filter").is_some_and(|name| name.as_str() == "FlateDecode");
        let packed = stream.raw_data();
        let mut unpacked = ZlibDecoder::new(&packed[..]).take(EXPANDED_BYTES_MAX as u64);
        is_zlib && !packed.is_empty() && io::copy(&mut unpacked, &mut io::sink()).is_err()
    };
    match page.raw().get::<Array<'_>>("Contents") {
        Some(streams) => streams.iter::<Stream<'_>>().any(is_corrupt),
        None => page.raw().get::<Stream<'_>>("Contents").is_some_and(is_corrupt),
    }
}

fn damaged() -> ImportError {
    ImportError::Invalid("the PDF file is damaged or incomplete; download it or export it again".into())
}
