//! Marks the rows of tables that do not list questions, so that they become neither headings nor sentences.

use super::layout::{Kind, Line};
use crate::import::Collector;

/// A table has at least this many lines with cells.
const ROWS_MIN: usize = 3;
/// The most lines between two rows, which come from cells that wrap.
const WRAPPED_LINES_MAX: usize = 4;

/// Separates the cells by `|`, and warns about each page that has a table.
pub fn mark_rows(lines: &mut [Line], out: &mut Collector) {
    for page in lines.chunk_by_mut(|one, next| one.page == next.page) {
        let rows: Vec<usize> =
            (0..page.len()).filter(|at| page[*at].kind == Kind::Text && page[*at].has_cells()).collect();
        let is_same_table =
            |one: &usize, next: &usize| next - one <= WRAPPED_LINES_MAX + 1 && is_aligned(&page[*one], &page[*next]);
        let rows: Vec<usize> =
            rows.chunk_by(is_same_table).filter(|it| it.len() >= ROWS_MIN).flatten().copied().collect();
        if !rows.is_empty() {
            let message = "a table was read line by line; check its text, or import it as a spreadsheet";
            out.warn(&format!("page {}", page[0].page), message);
        }
        for at in rows {
            let line = &mut page[at];
            let starts: Vec<usize> = line.cell_starts().map(|jump| jump.at).collect();
            starts.into_iter().rev().for_each(|start| line.text.insert_str(start, " | "));
            line.kind = Kind::Row;
        }
    }
}

/// The cells of a column can be centered, so they start only at about the same position.
fn is_aligned(one: &Line, other: &Line) -> bool {
    one.cell_starts().any(|cell| other.cell_starts().any(|it| (it.left - cell.left).abs() < 2.0 * one.size))
}
