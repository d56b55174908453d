//! Imports entries from CSV, xlsx, JSON, Markdown, HTML, docx and PDF files. The content decides the format, and the
//! name breaks ties.
//! Invariant: every returned entry is valid and has a unique name, and every skipped row or question has a warning.

mod text_file;

mod csv;
mod docx;
mod html;
mod json;
mod markdown;
mod mdx;
mod number_format;
mod pdf;
mod sitemap;
mod web_page;
mod xlsx;
mod xml;
mod zip;

mod columns;
mod document;
mod table;

mod collector;
mod inline;
mod links;
mod lists;
mod text;
mod typed;

pub use self::csv::{CSV_DELIMITERS, CsvField, csv_fields};
pub use sitemap::gunzip;
pub use web_page::{PageLink, PageLinks, RobotsTag, page_links};

use crate::Entry;
use collector::Collector;
use regex::Regex;
use serde::{Deserialize, Serialize};
use std::fmt::Display;
use std::sync::LazyLock;

/// Maximum size of an imported file, in bytes.
pub const FILE_BYTES_MAX: usize = 16 << 20;
/// Maximum number of non-blank rows in all tables, or lines in a document.
const ROWS_MAX: usize = 500_000;
/// Maximum number of non-blank cells or JSON values in a file.
const CELLS_MAX: usize = 1_000_000;
/// Maximum size of an unpacked workbook, and also of the text of all cells after merged cells are copied, in bytes.
const EXPANDED_BYTES_MAX: usize = 128 << 20;
/// Maximum size of one cell, line or HTML tag, in bytes. Converting one can take a hundred times its size.
const PIECE_BYTES_MAX: usize = 1 << 20;

/// The result of an import.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Imported {
    /// Names and entries, in the order of the file. Names are unique even if case is ignored.
    pub entries: Vec<(String, Entry)>,
    /// Messages for the user about what was skipped, changed or guessed.
    pub warnings: Vec<String>,
}

/// How to read a file.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ImportOptions {
    pub file_name: String,
    /// Whether a heading that is not a question becomes the phrasing of its section.
    pub headings: bool,
    /// The address against which relative links are resolved. Can be empty.
    pub base_url: String,
    /// Whether the file comes from a website. Then it can be a sitemap, and only a page's `main` element is read.
    pub is_fetched: bool,
    /// Whether a fetched page is read even if it is marked `noindex`.
    pub ignores_noindex: bool,
    /// The charset in the `Content-Type` of a fetched file.
    pub charset: Option<String>,
}

/// What a file turned out to be, and its entries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parsed {
    pub content: Content,
    pub imported: Imported,
    /// By entry name, the optional fields that the file sets to their default, such as `"public": false`.
    pub cleared: std::collections::BTreeMap<String, Vec<String>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Content {
    /// A table or JSON, which may lack some fields of an entry.
    #[default]
    Records,
    /// Everdesk's own export, which has all fields.
    Export,
    /// Text with headings.
    Document,
    /// A fetched page that asks not to be indexed. It has no entries.
    Unindexed,
    /// The addresses of pages, or of other sitemaps. It has no entries.
    Sitemap { addresses: Vec<String>, is_index: bool },
}

/// The reason why nothing was imported. The text is a message for the user.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ImportError {
    /// The user must split the file.
    #[error("{0}")]
    TooLarge(String),
    /// The user must save the file in another format.
    #[error("{0}")]
    Unsupported(String),
    /// The user must correct the content.
    #[error("{0}")]
    Invalid(String),
}

type Result<T = (), E = ImportError> = std::result::Result<T, E>;

/// Decodes a text file in any common encoding. Returns the text, with `\n` as its line break, and warnings for the
/// user.
pub fn decode_text(bytes: &[u8]) -> Result<(String, Vec<String>)> {
    let mut out = Collector::default();
    Ok((text_file::read(bytes, None, &mut out)?, out.warnings))
}

/// Like [`parse`], with the default options.
#[expect(clippy::disallowed_methods, reason = "this function is disallowed too")]
pub fn import(file_name: &str, bytes: &[u8]) -> Result<Imported> {
    parse(&ImportOptions { file_name: file_name.into(), ..ImportOptions::default() }, bytes).map(|it| it.imported)
}

/// Reads the entries of a file. A crafted file can take gigabytes, so call this in a process with limits.
pub fn parse(options: &ImportOptions, bytes: &[u8]) -> Result<Parsed> {
    if bytes.len() > FILE_BYTES_MAX {
        return Err(too_large(FILE_BYTES_MAX >> 20, "MiB"));
    }
    if options.is_fetched
        && let Some(content) = sitemap::read(bytes)?
    {
        return Ok(Parsed { content, ..Parsed::default() });
    }
    let file_name = options.file_name.rsplit(['/', '\\']).next().unwrap_or_default();
    let (stem, extension) = file_name.rsplit_once('.').unwrap_or((file_name, ""));
    let mut out = Collector::new(options.clone());
    // Some web servers send a byte order mark or a line break before a PDF file.
    let trimmed = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes).trim_ascii_start();
    match bytes {
        [b'P', b'K', 3, 4, ..] => match zip::Archive::open(bytes)? {
            archive if archive.contains(docx::BODY) => docx::read(archive, stem, &mut out)?,
            archive => xlsx::read(archive, &mut out)?,
        },
        [0xd0, 0xcf, 0x11, 0xe0, ..] => {
            return Err(unsupported(
                "old Office files (.xls, .doc) and password-protected files",
                "save the file without a password as .xlsx or .docx",
            ));
        }
        _ if trimmed.starts_with(b"%PDF-") => pdf::read(trimmed, stem, &mut out)?,
        [b'{', b'\\', b'r', b't', b'f', ..] => {
            return Err(unsupported("RTF files", "save the file as .docx or as plain text"));
        }
        [0x1f, 0x8b, ..] => {
            return Err(unsupported("compressed files", &format!("unpack it to at most {} MiB", FILE_BYTES_MAX >> 20)));
        }
        _ => {
            let text = text_file::read(bytes, options.charset.as_deref(), &mut out)?;
            read_text(&text, stem, &extension.to_ascii_lowercase(), &mut out)?;
            if is_page(&text) || options.is_fetched && extension == "html" {
                return web_page::check_content(&text, options.is_fetched, out.finish());
            }
        }
    }
    out.finish()
}

fn read_text(text: &str, stem: &str, extension: &str, out: &mut Collector) -> Result {
    let converted = (extension == "mdx").then(|| mdx::to_markdown(text));
    let text = without_fence(converted.as_deref().unwrap_or(text));
    let start = text.trim_start();
    if start.is_empty() {
        return Err(ImportError::Invalid("the file is empty".into()));
    }
    if json::is_json(start) {
        return json::read(text, out);
    }
    let head = head_of(text);
    let has_markup = markdown::has_markup(text);
    let is_markdown = matches!(extension, "md" | "markdown" | "mdx");
    if head.starts_with("<?xml") && !head.contains("<html") {
        return Err(unsupported("XML files", "save the file as .xlsx or CSV"));
    }
    if head.starts_with("mime-version:") || head.starts_with("from: <saved by") {
        return Err(unsupported("web archives (.mht)", "save the page as HTML only"));
    }
    if is_page(text) {
        return document::read(html::parts(text, out)?, stem, out);
    }
    let dialect = csv::sniff(text);
    let is_csv = matches!(extension, "csv" | "tsv");
    if dialect.has_header && !(is_markdown && has_markup) {
        return csv::read(text, dialect.delimiter, out);
    }
    let has_tags = html::has_tags(text);
    let is_table = if has_markup { is_csv && dialect.is_regular } else { is_csv || dialect.is_regular && !is_markdown };
    if has_tags && (extension.starts_with("htm") || head.starts_with('<') && !(is_markdown && has_markup)) {
        document::read(html::parts(text, out)?, stem, out)
    } else if is_table {
        csv::read(text, dialect.delimiter, out)
    } else if extension.starts_with("json") && !has_markup {
        json::read(text, out)
    } else {
        let escaped = (extension == "txt").then(|| typed::escape_backslashes(text));
        document::read(markdown::parts(escaped.as_deref().unwrap_or(text), out)?, stem, out)
    }
}

/// The start of a text, in lower case.
fn head_of(text: &str) -> String {
    let start = text.trim_start();
    start[..start.floor_char_boundary(1_024)].to_ascii_lowercase()
}

fn is_page(text: &str) -> bool {
    let head = head_of(text);
    head.starts_with('<') && (head.contains("<html") || head.contains("<!doctype html"))
}

/// Removes a code fence around the whole text, which is left when data is copied from a chat.
fn without_fence(text: &str) -> &str {
    let inner = text.trim().strip_prefix("```").and_then(|rest| rest.strip_suffix("```"));
    inner.filter(|inner| !inner.contains("\n```")).and_then(|inner| Some(&inner[inner.find('\n')?..])).unwrap_or(text)
}

/// Refuses an overlong cell, line or tag. Embedded images do not count, because word processors export them inline.
fn check_length(piece: &str, name: impl Display) -> Result {
    static EMBEDDED: LazyLock<Regex> = LazyLock::new(|| text::regex(r";base64,[A-Za-z0-9+/=\n]*"));
    let embedded = || EMBEDDED.find_iter(piece).map(|found| found.len()).sum::<usize>();
    if piece.len() > PIECE_BYTES_MAX && piece.len() - embedded() > PIECE_BYTES_MAX {
        Err(too_long(name))
    } else {
        Ok(())
    }
}

fn too_long(name: impl Display) -> ImportError {
    ImportError::TooLarge(format!("{name} is longer than {} MiB; split it or shorten it", PIECE_BYTES_MAX >> 20))
}

fn too_large(limit: usize, unit: &str) -> ImportError {
    ImportError::TooLarge(format!("the file has more than {limit} {unit}; split it or remove what you do not need"))
}

fn unsupported(files: &str, advice: &str) -> ImportError {
    ImportError::Unsupported(format!("{files} cannot be imported; {advice}"))
}
