//! Reads the text of a PDF file: runs the text operators of each page, and infers headings and paragraphs.
//! Section numbers refer to ISO 32000-1.

mod content;
mod font;
mod layout;

use super::{Collector, ImportError, Result, document, too_large, unsupported};
use content::Interpreter;
use hayro_syntax::{LoadPdfError, Pdf};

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
        if interpreter.unknown > unknown {
            let count = interpreter.unknown - unknown;
            out.warn(&format!("page {number}"), format_args!("left out {count} characters that could not be decoded"));
        } else if interpreter.lines.len() == lines {
            out.warn(&format!("page {number}"), "skipped, because it has no readable text");
        }
    }
    let Interpreter { lines, unknown, is_damaged, .. } = interpreter;
    let known: usize = lines.iter().map(|line| line.text.chars().count()).sum();
    if unknown > known {
        return Err(unsupported(
            "PDF files whose fonts do not map to text",
            "import the original document, or export it to PDF again",
        ));
    }
    match (known, is_damaged) {
        (0, true) => Err(damaged()),
        (0, false) => Err(unsupported("scanned PDF files", "run text recognition (OCR), or import the original")),
        _ => {
            out.unit = Some("page");
            document::read(layout::parts(lines), stem, out)
        }
    }
}

fn damaged() -> ImportError {
    ImportError::Invalid("the PDF file is damaged or incomplete; download it or export it again".into())
}
