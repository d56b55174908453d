//! Reads CSV and TSV. Unlike a strict reader, it keeps a stray quotation mark as text, so that one typo does not merge
//! all following rows into one cell.

use super::table::{Row, SAMPLE_ROWS, Table};
use super::{Collector, Result};
use std::borrow::Cow;

/// The delimiters that a file may use without declaring them.
pub const CSV_DELIMITERS: [char; 5] = ['\t', ';', ',', '|', '，'];
/// The part of a file from which its delimiter is guessed, in bytes.
const SAMPLE_BYTES: usize = 256 << 10;

pub struct Dialect {
    pub delimiter: char,
    pub has_header: bool,
    /// Whether most rows have the same number of fields, and more than one.
    pub is_regular: bool,
}

pub fn sniff(text: &str) -> Dialect {
    let sample = &text[..text.floor_char_boundary(SAMPLE_BYTES)];
    let candidates = declared_delimiter(text).map_or(CSV_DELIMITERS.to_vec(), |delimiter| vec![delimiter]);
    let dialects = candidates.into_iter().rev().map(|delimiter| {
        let table = parse(sample, delimiter, SAMPLE_ROWS, &mut Collector::default()).unwrap_or_default();
        let with_width = |width| table.rows.iter().filter(|row| row.width == width).count();
        let regular = table.rows.iter().filter(|row| row.width > 1).map(|row| with_width(row.width)).max().unwrap_or(0);
        // Pipes also form Markdown tables and separate phrasings, and Chinese commas are in most sentences.
        let is_usual = !matches!(delimiter, '|' | '，');
        let has_header = table.header().is_some() && (is_usual || !sample.lines().any(super::markdown::is_table_rule));
        // A tab at the end of every line does not make a table.
        let has_columns = table.rows.iter().any(|row| row.cells.len() > 1);
        let is_regular = is_usual && has_columns && regular * 4 > table.rows.len() * 3;
        let share = if is_usual && !is_regular { regular * 100 / table.rows.len().max(1) } else { 0 };
        (Dialect { delimiter, has_header, is_regular }, share)
    });
    let best = dialects.max_by_key(|(dialect, share)| (dialect.has_header, dialect.is_regular, *share));
    best.expect("there is at least one candidate").0
}

pub fn read(text: &str, delimiter: char, out: &mut Collector) -> Result {
    parse(text, delimiter, usize::MAX, out)?.read(false, out)
}

/// Returns the delimiter of Excel's first line `sep=;`.
fn declared_delimiter(text: &str) -> Option<char> {
    let (key, value) = text.lines().next()?.trim_matches('"').split_at_checked(4)?;
    value.chars().next().filter(|c| key.eq_ignore_ascii_case("sep=") && !c.is_alphanumeric() && *c != '"')
}

fn parse(text: &str, delimiter: char, rows_max: usize, out: &mut Collector) -> Result<Table> {
    let mut table = Table { row_name: "line".into(), ..Table::default() };
    let mut current = None;
    for field in csv_fields(text, delimiter) {
        if field.is_unclosed {
            out.warn(&format!("line {}", field.line), "a quotation mark is not closed; check this entry");
        }
        out.count(0, usize::from(!field.text.is_empty()), 0)?;
        let row = current.get_or_insert_with(|| Row { number: field.line, ..Row::default() });
        row.push(row.width, &field.text);
        row.width += 1;
        if let Some(row) = current.take_if(|_| field.ends_row).filter(|row| !row.cells.is_empty()) {
            out.count(1, 0, 0)?;
            table.rows.push(row);
        }
        if table.rows.len() >= rows_max {
            break;
        }
    }
    Ok(table)
}

/// One field of a CSV file.
pub struct CsvField<'a> {
    pub text: Cow<'a, str>,
    /// The line on which the field starts, from 1.
    pub line: usize,
    pub ends_row: bool,
    /// The field starts with a quotation mark that is never closed.
    pub is_unclosed: bool,
}

/// Splits a text whose line breaks are `\n` into its fields.
pub fn csv_fields(text: &str, delimiter: char) -> impl Iterator<Item = CsvField<'_>> {
    let (mut rest, mut line) = match declared_delimiter(text) {
        Some(_) => (text.split_once('\n').map_or("", |(_, rest)| rest), 2),
        None => (text, 1),
    };
    let mut ends_row = true;
    std::iter::from_fn(move || {
        if ends_row && rest.is_empty() {
            return None;
        }
        let mut is_unclosed = false;
        let (text, after) = quoted(rest, delimiter).unwrap_or_else(|| {
            let (text, after) = rest.split_at(rest.find([delimiter, '\n']).unwrap_or(rest.len()));
            is_unclosed = text.starts_with('"') && text.matches('"').count() % 2 == 1;
            (text.into(), after)
        });
        ends_row = !after.starts_with(delimiter);
        rest = after.strip_prefix([delimiter, '\n']).unwrap_or(after);
        let field = CsvField { text, line, ends_row, is_unclosed };
        line += field.text.matches('\n').count() + usize::from(ends_row);
        Some(field)
    })
}

/// Returns the field at the start of the text and the rest, if the field is properly quoted.
fn quoted(text: &str, delimiter: char) -> Option<(Cow<'_, str>, &str)> {
    let is_padding = |c: char| c == ' ' && c != delimiter;
    let inner = text.trim_start_matches(is_padding).strip_prefix('"')?;
    let mut end = inner.find('"')?;
    while inner[end + 1..].starts_with('"') {
        end += 2 + inner[end + 2..].find('"')?;
    }
    let after = inner[end + 1..].trim_start_matches(is_padding);
    (after.is_empty() || after.starts_with([delimiter, '\n']))
        .then(|| (inner[..end].replace("\"\"", "\"").into(), after))
}
