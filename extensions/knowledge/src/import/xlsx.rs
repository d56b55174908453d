//! Reads all visible sheets of an Excel workbook as tables.

use super::table::{Merged, Row, Table};
use super::text::{quote, regex};
use super::xml::{Node, attribute, check_items, relationships, walk};
use super::zip::{Archive, damaged};
use super::{Collector, Result, check_length, number_format, too_large, unsupported};
use crate::markdown::is_safe_url;
use regex::{Captures, Regex};
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::LazyLock;

/// Maximum number of sheets in a workbook.
const SHEETS_MAX: usize = 1_000;
/// The size of a sheet in Excel.
const SHEET_SIZE: (usize, usize) = (1 << 20, 1 << 14);

/// What all sheets share.
#[derive(Default)]
struct Workbook {
    strings: Vec<Rc<str>>,
    /// The number format of each cell style.
    formats: Vec<Rc<str>>,
    is_1904: bool,
}

pub fn read(mut archive: Archive<'_>, out: &mut Collector) -> Result {
    if !archive.contains("xl/workbook.xml") {
        return Err(unsupported(
            "archives and files of this type",
            "unpack the file, or save it as .xlsx, .docx, PDF or CSV",
        ));
    }
    let mut book = Workbook { strings: strings(&archive.read("xl/sharedStrings.xml")?)?, ..Workbook::default() };
    book.formats = formats(&archive.read("xl/styles.xml")?)?;
    let targets = relationships(&mut archive, "xl/workbook.xml")?;
    let (mut tables, mut sheets) = (Vec::new(), 0);
    walk(&archive.read("xl/workbook.xml")?, |node| {
        match node {
            Node::Open("workbookPr", tag) => book.is_1904 = matches!(&*attribute(tag, "date1904"), "1" | "true"),
            Node::Open("sheet", _) if sheets == SHEETS_MAX => return Err(too_large(SHEETS_MAX, "sheets")),
            Node::Open("sheet", tag) => {
                sheets += 1;
                let name = format!("sheet {}", quote(&attribute(tag, "name")));
                if matches!(&*attribute(tag, "state"), "hidden" | "veryHidden") {
                    out.warn(&name, "skipped, because it is hidden");
                    return Ok(());
                }
                let target = targets.get(&attribute(tag, "id")).ok_or_else(damaged)?;
                let path = target.strip_prefix('/').map_or_else(|| format!("xl/{target}"), String::from);
                if !archive.contains(&path) {
                    return Err(damaged());
                }
                let links = relationships(&mut archive, &path)?;
                tables.push(Table {
                    row_name: format!("{name}, row"),
                    ..book.sheet(&archive.read(&path)?, &links, out)?
                });
            }
            _ => {}
        }
        Ok(())
    })?;
    // Next to a sheet with questions, a sheet without them probably holds instructions or other data.
    let is_strict = tables.iter().any(Table::has_questions);
    tables.into_iter().try_for_each(|table| table.read(is_strict, out))
}

impl Workbook {
    fn sheet(&self, xml: &str, links: &HashMap<String, Rc<str>>, out: &mut Collector) -> Result<Table> {
        let mut table = Table::default();
        let mut row = Row::default();
        let (mut next_column, mut kind, mut style) = (0, String::new(), 0);
        let mut value = Text::default();
        walk(xml, |node| {
            let index = |number: usize| table.rows.partition_point(|row| row.number < number);
            match node {
                Node::Open("row", tag) => {
                    row.number = attribute(tag, "r").parse().unwrap_or(row.number + 1);
                    next_column = 0;
                }
                Node::Open("c", tag) => {
                    next_column = position(&attribute(tag, "r")).map_or(next_column, |(_, column)| column) + 1;
                    (kind, style) = (attribute(tag, "t"), attribute(tag, "s").parse().unwrap_or(0));
                }
                Node::Close("c") => {
                    let cell = self.cell(&kind, style, &value.take()?)?;
                    // A number format can turn a few digits into a long text.
                    let formatted = if matches!(kind.as_str(), "" | "n") { cell.len() } else { 0 };
                    out.count(0, usize::from(!cell.is_empty()), formatted)?;
                    row.cells.extend((!cell.is_empty()).then(|| (next_column.saturating_sub(1), cell)));
                }
                Node::Close("row") if !row.cells.is_empty() => {
                    out.count(1, 0, 0)?;
                    row.cells.sort_by_key(|cell| cell.0);
                    table.rows.push(Row {
                        number: row.number,
                        cells: std::mem::take(&mut row.cells),
                        ..Row::default()
                    });
                }
                Node::Open("mergeCell", tag) => {
                    let range = attribute(tag, "ref");
                    if let Some((Some((first, column)), Some((last, _)))) =
                        range.split_once(':').map(|(from, to)| (position(from), position(to)))
                        && table.rows.get(index(first)).is_some_and(|row| row.number == first && first < last)
                    {
                        out.count(0, 1, 0)?;
                        table.merged.push(Merged { column, rows: index(first)..index(last + 1) });
                    }
                }
                Node::Open("hyperlink", tag) => {
                    if let Some((number, column)) = position(&attribute(tag, "ref"))
                        && let Some(url) = links.get(&attribute(tag, "id")).filter(|url| is_safe_url(url))
                        && let at = index(number)
                        && let Some(row) = table.rows.get_mut(at).filter(|row| row.number == number)
                    {
                        out.count(0, 1, 0)?;
                        row.links.push((column, url.clone()));
                    }
                }
                node => value.add(&node),
            }
            if row.number > SHEET_SIZE.0 || next_column > SHEET_SIZE.1 { Err(damaged()) } else { Ok(()) }
        })?;
        Ok(table)
    }

    fn cell(&self, kind: &str, style: usize, value: &str) -> Result<Rc<str>> {
        Ok(match (kind, value.parse::<f64>()) {
            _ if value.is_empty() => value.into(),
            ("s", _) => value.parse().ok().and_then(|at: usize| self.strings.get(at)).ok_or_else(damaged)?.clone(),
            ("b", _) => if value == "0" { "FALSE" } else { "TRUE" }.into(),
            // An error such as #N/A counts as an empty cell.
            ("e", _) => "".into(),
            ("" | "n", Ok(number)) => {
                number_format::display(number, self.formats.get(style).map_or("", |it| it), self.is_1904).into()
            }
            _ => value.into(),
        })
    }
}

/// Collects the value of a cell or shared string from its runs, without formulas and phonetic guides.
#[derive(Default)]
struct Text {
    text: String,
    is_in_value: bool,
    is_phonetic: bool,
}

impl Text {
    fn add(&mut self, node: &Node<'_>) {
        match node {
            Node::Open("t" | "v", _) => self.is_in_value = true,
            Node::Close("t" | "v") => self.is_in_value = false,
            Node::Open("rPh", _) => self.is_phonetic = true,
            Node::Close("rPh") => self.is_phonetic = false,
            Node::Text(text) if self.is_in_value && !self.is_phonetic => self.text.push_str(text),
            _ => {}
        }
    }

    fn take(&mut self) -> Result<String> {
        static ESCAPE: LazyLock<Regex> = LazyLock::new(|| regex("_x([0-9A-Fa-f]{4})_"));
        let unescape = |found: &Captures<'_>| {
            u32::from_str_radix(&found[1], 16).ok().and_then(char::from_u32).map(String::from).unwrap_or_default()
        };
        check_length(&self.text, "a cell")?;
        Ok(ESCAPE.replace_all(&std::mem::take(&mut self.text), unescape).trim().to_owned())
    }
}

fn strings(xml: &str) -> Result<Vec<Rc<str>>> {
    let (mut strings, mut text) = (Vec::new(), Text::default());
    walk(xml, |node| {
        match node {
            Node::Close("si") => strings.push(text.take()?.into()),
            node => text.add(&node),
        }
        check_items(strings.len())
    })?;
    Ok(strings)
}

fn formats(xml: &str) -> Result<Vec<Rc<str>>> {
    let (mut formats, mut custom, mut is_cell_style) = (Vec::new(), HashMap::<String, Rc<str>>::new(), false);
    walk(xml, |node| {
        match node {
            Node::Open("numFmt", tag) => {
                custom.insert(attribute(tag, "numFmtId"), attribute(tag, "formatCode").into());
            }
            Node::Open("cellXfs", _) => is_cell_style = true,
            Node::Close("cellXfs") => is_cell_style = false,
            Node::Open("xf", tag) if is_cell_style => {
                let id = attribute(tag, "numFmtId");
                formats.push(custom.get(&id).cloned().unwrap_or_else(|| number_format::builtin(&id).into()));
            }
            _ => {}
        }
        check_items(formats.len() + custom.len())
    })?;
    Ok(formats)
}

/// Returns the row number and the column index of a reference such as `B7`.
fn position(reference: &str) -> Option<(usize, usize)> {
    let (letters, digits) = reference.split_at(reference.find(|c: char| !c.is_ascii_uppercase())?);
    let column = letters.bytes().take(4).fold(0, |column, letter| column * 26 + usize::from(letter - b'A') + 1);
    Some((digits.parse::<u32>().ok()? as usize, column.checked_sub(1)?))
}
