//! Reads entries from the rows of a table: finds the header or guesses the columns, and joins rows that belong
//! together.

use super::collector::{Collector, Draft};
use super::columns::{self, Role};
use super::text::{self, is_question, quote};
use super::{Result, check_length, html};
use crate::Entry;
use crate::entry::CATEGORY_BYTES_MAX;
use crate::markdown::to_plain;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::rc::Rc;

/// Rows that are searched for the header, and from which columns are guessed.
pub const SAMPLE_ROWS: usize = 50;
/// Maximum number of question and answer column pairs in one table, such as one pair per language.
const PAIRS_MAX: usize = 32;

#[derive(Default)]
pub struct Table {
    /// What a row is called in warnings, such as `line`.
    pub row_name: String,
    /// Rows that are not blank, in ascending order.
    pub rows: Vec<Row>,
    pub merged: Vec<Merged>,
    /// Whether cells contain Markdown, which must be removed from questions.
    pub is_markdown: bool,
}

#[derive(Default)]
pub struct Row {
    pub number: usize,
    /// Cells that are not blank, by ascending column. Blank cells cost nothing, however sparse a sheet is.
    pub cells: Vec<(usize, Rc<str>)>,
    /// The number of fields in a CSV record, including blank ones. Otherwise 0.
    pub width: usize,
    /// The addresses that cells link to, by column.
    pub links: Vec<(usize, Rc<str>)>,
}

/// A cell that extends over the rows below it. Rows are indexes into `Table::rows`.
pub struct Merged {
    pub column: usize,
    pub rows: std::ops::Range<usize>,
}

/// The roles of the columns that form one entry.
type Layout = BTreeMap<usize, Role>;

impl Row {
    pub fn new<T: AsRef<str>>(number: usize, cells: impl IntoIterator<Item = T>) -> Self {
        let mut row = Self { number, ..Self::default() };
        cells.into_iter().enumerate().for_each(|(column, cell)| row.push(column, cell.as_ref()));
        row
    }

    pub fn push(&mut self, column: usize, cell: &str) {
        if !cell.trim().is_empty() {
            self.cells.push((column, cell.trim().into()));
        }
    }

    fn get(&self, column: usize) -> Option<&Rc<str>> {
        self.cells.binary_search_by_key(&column, |cell| cell.0).ok().map(|at| &self.cells[at].1)
    }

    fn roles(&self) -> Layout {
        self.cells.iter().filter_map(|(column, name)| Some((*column, columns::role(name)?))).collect()
    }
}

impl Table {
    /// Returns the index of the header: a row that names an answer column, and a question or title column.
    pub fn header(&self) -> Option<usize> {
        let is_data =
            |row: &Row| row.cells.len() > 1 && row.cells.iter().any(|it| text::ends_with_question_mark(&it.1));
        for (at, row) in self.rows.iter().enumerate().take(SAMPLE_ROWS) {
            let roles = row.roles();
            if has_any_role(&roles, &[Role::Answer, Role::Content])
                && has_any_role(&roles, &[Role::Question, Role::Similar, Role::Title])
            {
                return Some(at);
            }
            if is_data(row) {
                break;
            }
        }
        None
    }

    /// Whether a table within a document lists questions, rather than facts that belong to an answer.
    pub fn has_questions(&self) -> bool {
        let Some(at) = self.header() else {
            // Several columns after the questions compare products or plans.
            return self.guess(true).is_some_and(|layout| self.columns_after_questions(&layout) < 2);
        };
        // In a manual, names such as "Pattern" and "Output" head the columns of other tables.
        let is_named = self.rows[at].cells.iter().any(|(_, name)| columns::names_question_or_answer(name));
        has_any_role(&self.rows[at].roles(), &[Role::Question, Role::Similar, Role::Answer])
            && (is_named || self.guess(true).is_some())
    }

    fn columns_after_questions(&self, layout: &Layout) -> usize {
        let last = layout.iter().rfind(|(_, role)| **role != Role::Answer).map_or(0, |(column, _)| *column);
        let columns = self.rows.iter().take(SAMPLE_ROWS).flat_map(|row| &row.cells).map(|cell| cell.0);
        columns.filter(|column| *column > last).collect::<BTreeSet<_>>().len()
    }

    /// Without a header, the columns are guessed. If `is_strict`, that requires a column that reads like questions.
    pub fn read(mut self, is_strict: bool, out: &mut Collector) -> Result {
        let header = self.header();
        self.copy_merged_cells(header.map_or(0, |at| at + 1), out)?;
        let (layouts, start) = match (header, self.guess(is_strict)) {
            (Some(at), _) => (layouts(&self.rows[at]), at + 1),
            (None, Some(layout)) => {
                let column =
                    |role| layout.iter().find(|it| *it.1 == role).map_or(String::new(), |it| column_letters(*it.0));
                let (question, answer) = (column(Role::Question), column(Role::Answer));
                let message = format_args!(
                    "no header with Question and Answer was found; column {question} was read as questions and column {answer} as answers"
                );
                out.warn(&self.place(&self.rows[0]), message);
                let is_header = has_any_role(&self.rows[0].roles(), &[Role::Question, Role::Answer]);
                (vec![layout], usize::from(is_header))
            }
            (None, None) => {
                if let Some(first) = self.rows.first() {
                    out.warn(&self.place(first), "skipped the table, because it has no question and answer columns");
                }
                return Ok(());
            }
        };
        for row in &self.rows[..header.unwrap_or(start)] {
            out.warn(&self.place(row), format_args!("skipped the heading {}", quote(&row.cells[0].1)));
        }
        let header = header.map(|at| &self.rows[at]);
        let mut ignored = BTreeSet::new();
        for layout in &layouts {
            self.read_rows(&self.rows[start..], header, layout, &mut ignored, out)?;
        }
        ignored.retain(|column| layouts.iter().all(|layout| !layout.contains_key(column)));
        for column in ignored {
            let name = header.and_then(|row| row.get(column)).map_or(column_letters(column), |name| quote(name));
            out.warn(&self.place(header.unwrap_or(&self.rows[0])), format_args!("ignored column {name}"));
        }
        Ok(())
    }

    fn read_rows(
        &self,
        rows: &[Row],
        header: Option<&Row>,
        layout: &Layout,
        ignored: &mut BTreeSet<usize>,
        out: &mut Collector,
    ) -> Result {
        let has_titles = has_any_role(layout, &[Role::Title]);
        let has_questions = has_any_role(layout, &[Role::Question]);
        let titles_are_questions = !has_questions && has_any_role(layout, &[Role::Answer]);
        // The title and first question of the last row with an answer.
        let mut previous: Option<(String, Option<String>)> = None;
        for row in rows.iter().filter(|row| header.is_none_or(|header| header.cells != row.cells)) {
            out.count(0, 0, row.cells.iter().map(|cell| cell.1.len()).sum())?;
            let mut draft = Draft { place: self.place(row), ..Draft::default() };
            let (mut similar, mut has_extra_fields) = (Vec::new(), false);
            if let Err(error) = row.cells.iter().try_for_each(|(_, cell)| check_length(cell, "a cell")) {
                out.warn(&draft.place, format_args!("skipped, because {error}"));
                previous = None;
                continue;
            }
            for (column, cell) in &row.cells {
                let mut plain = || if self.is_markdown { Ok(to_plain(cell)) } else { html::to_question(cell, out) };
                match role_at(layout, header, *column) {
                    Some(Role::Title) => draft.title = plain()?,
                    Some(Role::Question) => draft.entry.questions.extend(text::phrasings(&plain()?).map(String::from)),
                    Some(Role::Similar) => similar.extend(text::phrasings(&plain()?).map(String::from)),
                    Some(Role::Answer | Role::Content) => draft.entry.answer = self.answer(row, *column, cell, out)?,
                    Some(Role::On) => draft.entry.on = !columns::is_off(cell),
                    Some(role @ (Role::AgentsOnly | Role::Visibility)) => {
                        draft.entry.agents_only |= columns::is_agents_only(role, cell)
                    }
                    Some(Role::Category) if draft.entry.category.is_empty() => {
                        draft.entry.category =
                            text::shorten(&text::one_line(&text::clean(&plain()?)), CATEGORY_BYTES_MAX)
                    }
                    // Only its source's settings can publish a website's entries.
                    Some(Role::Public) if !out.options.is_fetched => {
                        draft.entry.public = columns::is_public(cell);
                        draft.cleared.extend(columns::is_off(cell).then(|| "public".to_owned()));
                    }
                    Some(Role::Id | Role::Category | Role::Public) => {}
                    None if header.is_some_and(|header| (1..=*column).contains(&header.width)) => {
                        has_extra_fields = true
                    }
                    None => drop(ignored.insert(*column)),
                }
            }
            draft.entry.public &= !draft.entry.agents_only;
            if has_extra_fields {
                let message = "skipped, because it has more fields than the header; put text with separators in quotes";
                out.warn(&draft.place, message);
                previous = None;
                continue;
            }
            let Draft { title, entry: Entry { questions, answer, .. }, .. } = &mut draft;
            if !title.is_empty() && !has_questions && (titles_are_questions || is_question(title)) {
                questions.push(title.clone());
            }
            // Merged cells are blank below their first row when a sheet is saved as CSV.
            let is_continued = answer.is_empty()
                && title.is_empty()
                && if questions.is_empty() { !similar.is_empty() } else { has_titles };
            match previous.as_ref().filter(|(title, _)| is_continued && (questions.is_empty() || !title.is_empty())) {
                Some((previous_title, first)) => {
                    title.clone_from(previous_title);
                    questions.splice(..0, first.clone());
                    out.count(0, 0, title.len() + first.as_ref().map_or(0, String::len))?;
                }
                None => previous = (!answer.is_empty()).then(|| (title.clone(), questions.first().cloned())),
            }
            questions.extend(similar);
            out.count(0, questions.len().saturating_sub(1), 0)?;
            out.add(draft)?;
        }
        Ok(())
    }

    fn answer(&self, row: &Row, column: usize, cell: &str, out: &mut Collector) -> Result<String> {
        let mut answer = if self.is_markdown { cell.to_owned() } else { html::cell_to_answer(cell, out)? };
        if let Some((_, url)) = row.links.iter().find(|(at, _)| *at == column)
            && !answer.contains(url.trim_start_matches("mailto:").trim_end_matches('/'))
        {
            out.count(0, 0, url.len())?;
            answer.extend(["\n", url]);
        }
        Ok(answer)
    }

    fn copy_merged_cells(&mut self, start: usize, out: &mut Collector) -> Result {
        let mut copies = Vec::new();
        for Merged { column, rows } in self.merged.iter().filter(|merged| merged.rows.start >= start) {
            if let Some(cell) = self.rows.get(rows.start).and_then(|row| row.get(*column)) {
                out.count(0, rows.len(), 0)?;
                let blank =
                    (rows.start..rows.end.min(self.rows.len())).filter(|at| self.rows[*at].get(*column).is_none());
                copies.extend(blank.map(|at| (at, (*column, cell.clone()))));
            }
        }
        copies.into_iter().for_each(|(at, cell)| self.rows[at].cells.push(cell));
        for row in &mut self.rows {
            row.cells.sort_by_key(|cell| cell.0);
            row.cells.dedup_by_key(|cell| cell.0);
        }
        Ok(())
    }

    /// Takes the column with the most questions, and the longest other column for the answers.
    fn guess(&self, is_strict: bool) -> Option<Layout> {
        #[derive(Default)]
        struct Column<'a> {
            questions: usize,
            bytes: usize,
            texts: HashSet<&'a str>,
        }
        let mut columns: BTreeMap<usize, Column<'_>> = BTreeMap::new();
        let rows: Vec<_> = self.rows.iter().filter(|row| row.cells.len() > 1).take(SAMPLE_ROWS).collect();
        for (at, cell) in rows.iter().flat_map(|row| &row.cells) {
            let (column, start) = (columns.entry(*at).or_default(), &cell[..cell.floor_char_boundary(2_000)]);
            column.questions += usize::from(is_question(start.trim_matches('*')));
            column.bytes += cell.len();
            column.texts.extend(start.contains(char::is_alphabetic).then_some(start));
        }
        let longest = |except: usize| columns.iter().filter(|it| *it.0 != except).max_by_key(|it| it.1.bytes);
        let has_mostly_questions = |column: &Column<'_>| column.questions * 2 > rows.len();
        let question_column = columns.iter().find(|it| has_mostly_questions(it.1));
        // Otherwise the question is the most varied text before the last column. A category repeats.
        let last = *columns.last_key_value()?.0;
        let varied = columns.range(..last).rev().filter(|it| !it.1.texts.is_empty()).max_by_key(|it| it.1.texts.len());
        let question = *question_column.or(varied.filter(|_| !is_strict))?.0;
        let others = columns.iter().filter(|it| *it.0 != question && !has_mostly_questions(it.1));
        let answer = *others.max_by_key(|it| (!it.1.texts.is_empty(), it.1.bytes)).or(longest(question))?.0;
        let mut layout: Layout =
            columns.iter().filter(|it| has_mostly_questions(it.1)).map(|it| (*it.0, Role::Similar)).collect();
        layout.extend([(question, Role::Question), (answer, Role::Answer)]);
        Some(layout)
    }

    fn place(&self, row: &Row) -> String {
        format!("{} {}", self.row_name, row.number)
    }
}

/// Returns one layout, or one for each pair if the header has as many question columns as answer columns.
fn layouts(header: &Row) -> Vec<Layout> {
    let mut roles = header.roles();
    let answer_role = if has_any_role(&roles, &[Role::Answer]) { Role::Answer } else { Role::Content };
    let columns = |role| roles.iter().filter(|it| *it.1 == role).map(|it| *it.0).collect::<Vec<_>>();
    let (titles, questions, answers) = (columns(Role::Title), columns(Role::Question), columns(answer_role));
    if (2..=PAIRS_MAX).contains(&answers.len()) && questions.len() == answers.len() {
        let pair = |(at, (question, answer)): (usize, (&usize, &usize))| {
            let own = roles.range(question..questions.get(at + 1).unwrap_or(&usize::MAX));
            let shared = roles.iter().filter(|it| {
                matches!(
                    it.1,
                    Role::On | Role::AgentsOnly | Role::Visibility | Role::Category | Role::Public | Role::Id
                )
            });
            let others = own.filter(|it| *it.1 == Role::Similar).chain(shared).map(|(column, role)| (*column, *role));
            others.chain([(*question, Role::Question), (*answer, Role::Answer)]).collect()
        };
        return questions.iter().zip(&answers).enumerate().map(pair).collect();
    }
    roles.retain(|column, role| match role {
        Role::Answer | Role::Content => answers.first() == Some(column),
        Role::Title => titles.first() == Some(column),
        _ => true,
    });
    vec![roles]
}

/// Unnamed columns to the right of a column of phrasings hold further phrasings.
fn role_at(layout: &Layout, header: Option<&Row>, column: usize) -> Option<Role> {
    layout.get(&column).copied().or_else(|| {
        let names = &header?.cells;
        let named = names[..names.partition_point(|name| name.0 <= column)].last()?.0;
        layout.get(&named).copied().filter(|role| *role == Role::Similar)
    })
}

fn has_any_role(layout: &Layout, roles: &[Role]) -> bool {
    layout.values().any(|role| roles.contains(role))
}

/// Returns the name of a column in a spreadsheet: A, B, ..., AA.
fn column_letters(column: usize) -> String {
    let last = char::from(b'A' + (column % 26) as u8);
    if column < 26 { last.into() } else { format!("{}{last}", column_letters(column / 26 - 1)) }
}
