//! Collects what the readers find: merges rows into entries, fits them to the limits, names them and keeps warnings.

use super::text::{self, one_line, quote, shorten};
use super::{
    CELLS_MAX, Content, EXPANDED_BYTES_MAX, FILE_BYTES_MAX, ImportError, ImportOptions, Imported, Parsed, ROWS_MAX,
    Result, too_large,
};
use crate::entry::json_bytes;
use crate::entry::{HEADINGS_MAX, TITLE_BYTES_MAX};
use crate::{
    ENTRIES_MAX, ENTRY_BYTES_MAX, Entry, NAME_BYTES_MAX, Origin, QUESTION_BYTES_MAX, QUESTIONS_MAX, check_name,
};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt::Display;

/// Maximum number of warnings per import. Further ones are only counted.
const WARNINGS_MAX: usize = 100;
/// The longest answer that leaves room for a question in its entry, in bytes of JSON.
const ANSWER_BYTES_MAX: usize = ENTRY_BYTES_MAX - QUESTION_BYTES_MAX - 100;

/// An entry as it was read from the file.
#[derive(Default)]
pub struct Draft {
    /// The position in the file, such as `line 5`.
    pub place: String,
    /// The name that the file gives the entry. Can be empty.
    pub title: String,
    pub entry: Entry,
    /// Whether the entry comes from Everdesk's own export. If it is valid, it is imported unchanged.
    pub is_exact: bool,
    /// See [`Parsed::cleared`].
    pub cleared: Vec<String>,
    /// The headings above the entry, outermost first.
    pub headings: Vec<String>,
}

#[derive(Default)]
pub struct Collector {
    pub options: ImportOptions,
    pub content: Content,
    /// What the numbers of a document's parts count, if not lines.
    pub unit: Option<&'static str>,
    /// The text of a web page's `title` element.
    pub page_title: String,
    /// Whether a heading within an answer stays a heading. Otherwise it becomes a bold line.
    pub keeps_headings: bool,
    drafts: Vec<Draft>,
    /// Drafts by title, answer and `on`.
    by_content: HashMap<(String, String, bool), usize>,
    /// The latest draft with each title or first question.
    by_name: HashMap<String, usize>,
    /// The keys of a page's questions that its structured data already answered.
    pub structured_questions: HashSet<String>,
    /// The keys of the same questions, by the start of their answer.
    pub structured_answers: HashMap<String, String>,
    /// Links and images that were dropped, because they have no usable address.
    pub dropped_links: usize,
    pub warnings: Vec<String>,
    omitted_warnings: usize,
    rows: usize,
    cells: usize,
    bytes: usize,
}

impl Collector {
    pub fn new(options: ImportOptions) -> Self {
        Self { options, ..Self::default() }
    }

    pub fn warn(&mut self, place: &str, message: impl Display) {
        match self.warnings.len() {
            WARNINGS_MAX.. => self.omitted_warnings += 1,
            _ if place.is_empty() => self.warnings.push(message.to_string()),
            _ => self.warnings.push(format!("{place}: {message}")),
        }
    }

    /// Counts work against the limits of a file.
    pub fn count(&mut self, rows: usize, cells: usize, bytes: usize) -> Result {
        (self.rows, self.cells, self.bytes) = (self.rows + rows, self.cells + cells, self.bytes + bytes);
        match () {
            () if self.rows > ROWS_MAX => Err(too_large(ROWS_MAX, "rows or lines")),
            () if self.cells > CELLS_MAX => Err(too_large(CELLS_MAX, "values")),
            () if self.bytes > EXPANDED_BYTES_MAX => Err(too_large(EXPANDED_BYTES_MAX >> 20, "MiB of text")),
            () => Ok(()),
        }
    }

    /// Adds an entry, or adds its questions to an earlier entry with the same title and answer.
    pub fn add(&mut self, mut draft: Draft) -> Result {
        draft.is_exact = draft.is_exact && draft.entry.validate().is_ok();
        if !draft.is_exact {
            let questions = draft.entry.questions.iter().map(|question| one_line(&text::clean(question)));
            draft.entry.questions = questions.filter(|question| !question.is_empty()).collect();
            draft.entry.answer = text::clean(&draft.entry.answer).trim().to_owned();
            draft.title = one_line(&text::clean(&draft.title));
        }
        let Draft { place, title, entry, .. } = &draft;
        let Some(label) = Some(title).filter(|title| !title.is_empty()).or(entry.questions.first()) else {
            self.warn(place, "skipped, because it has no question");
            return Ok(());
        };
        let name = label.to_lowercase();
        let content = (title.to_lowercase(), entry.answer.clone(), entry.on);
        let same = if entry.answer.is_empty() { self.by_name.get(&name) } else { self.by_content.get(&content) };
        let is_mergeable = |at: &usize| {
            let earlier = &self.drafts[*at].entry;
            entry.answer.is_empty() || (&earlier.actions, &earlier.bots) == (&entry.actions, &entry.bots)
        };
        match same.copied().filter(is_mergeable) {
            Some(at) => {
                self.by_name.insert(name, at);
                self.drafts[at].is_exact = false;
                self.drafts[at].cleared.extend(draft.cleared);
                self.drafts[at].entry.questions.extend(draft.entry.questions);
            }
            None if entry.answer.is_empty() => {
                let others: Vec<_> = entry.questions.iter().filter(|it| *it != label).map(|it| quote(it)).collect();
                let others = if others.is_empty() { String::new() } else { format!(" (also {})", others.join(", ")) };
                self.warn(place, format_args!("skipped, because {} has no answer{others}", quote(label)));
            }
            None if self.drafts.len() == ENTRIES_MAX => return Err(too_large(ENTRIES_MAX, "entries")),
            None => {
                self.by_name.insert(name, self.drafts.len());
                self.by_content.insert(content, self.drafts.len());
                self.drafts.push(draft);
            }
        }
        Ok(())
    }

    pub fn finish(mut self) -> Result<Parsed> {
        let content = match std::mem::take(&mut self.content) {
            Content::Unindexed => return Ok(Parsed { content: Content::Unindexed, ..Parsed::default() }),
            Content::Records if self.drafts.iter().all(|draft| draft.is_exact) => Content::Export,
            content => content,
        };
        let mut names = UsedNames::default();
        let (mut entries, mut cleared) = (Vec::new(), BTreeMap::new());
        let mut passages = 0;
        for draft in std::mem::take(&mut self.drafts) {
            let (place, is_exact, fields) = (draft.place.clone(), draft.is_exact, draft.cleared.clone());
            let context = (content == Content::Document).then(|| self.context(&draft)).filter(Origin::has_context);
            let (base, parts) = self.fit(draft);
            for (part, mut entry) in parts.into_iter().enumerate() {
                if let Err(error) = entry.validate() {
                    self.warn(&place, format_args!("skipped, because {error}"));
                    continue;
                }
                if context.is_some() {
                    entry.source.clone_from(&context);
                    entry.fit_source();
                }
                let name = names.unique(&base);
                if part == 0 && name != base {
                    let message = format_args!("an earlier entry has the same name, so this one is named \"{name}\"");
                    self.warn(&place, message);
                }
                passages += usize::from(entry.questions.is_empty() && !is_exact);
                cleared.extend((!fields.is_empty()).then(|| (name.clone(), fields.clone())));
                entries.push((name, entry));
            }
        }
        if entries.len() > ENTRIES_MAX {
            return Err(too_large(ENTRIES_MAX, "entries"));
        }
        if entries.iter().map(|(_, entry)| json_bytes(entry)).sum::<usize>() > FILE_BYTES_MAX {
            return Err(too_large(FILE_BYTES_MAX >> 20, "MiB of entries"));
        }
        if entries.is_empty() {
            let cause = self.warnings.last().map(|warning| format!(" ({warning})")).unwrap_or_default();
            return Err(ImportError::Invalid(format!(
                "no questions with answers were found{cause}; use columns or fields named Question and Answer, \
                 or a heading for each question"
            )));
        }
        Ok(Parsed { content, imported: Imported { entries, warnings: self.into_warnings(passages) }, cleared })
    }

    /// The page's title and the headings above a draft.
    fn context(&self, draft: &Draft) -> Origin {
        let line = |text: &String| shorten(&one_line(&text::clean(text)), TITLE_BYTES_MAX);
        let headings = draft.headings.iter().map(line).filter(|heading| !heading.is_empty()).take(HEADINGS_MAX);
        Origin { title: line(&self.page_title), headings: headings.collect(), ..Origin::default() }
    }

    fn into_warnings(mut self, passages: usize) -> Vec<String> {
        for (count, message) in [
            (self.omitted_warnings, "further warnings"),
            (self.dropped_links, "links and images that were left out, because they have no full web address"),
            (passages, "entries without questions, which only an LLM uses"),
        ] {
            self.warnings.extend((count > 0).then(|| format!("{message}: {count}")));
        }
        self.warnings
    }

    /// Returns the name of a draft, and its entry or passages.
    fn fit(&mut self, draft: Draft) -> (String, Vec<Entry>) {
        let Draft { place, title, mut entry, is_exact, .. } = draft;
        let label = if title.is_empty() { entry.questions.first().unwrap_or(&title) } else { &title };
        let name = to_name(label);
        if is_exact {
            return (name, vec![entry]);
        }
        let questions = std::mem::take(&mut entry.questions);
        let is_too_long = json_bytes(&entry.answer) > ANSWER_BYTES_MAX;
        if is_too_long && !questions.is_empty() {
            let message =
                format_args!("the answer to {} is too long to send and was split into passages", quote(&name));
            self.warn(&place, message);
        }
        if is_too_long || questions.is_empty() {
            let answer = std::mem::take(&mut entry.answer);
            if json_bytes(&entry) > ENTRY_BYTES_MAX {
                return (name, vec![Entry { answer, ..entry }]);
            }
            let passages = text::passages(&answer).into_iter().map(|it| Entry { answer: it.into(), ..entry.clone() });
            return (name, passages.collect());
        }
        let (mut seen, mut bytes, mut left_out) = (HashSet::new(), json_bytes(&entry), 0);
        for question in questions.into_iter().filter(|question| seen.insert(question.to_lowercase())) {
            let size = json_bytes(&question) + 1;
            if question.len() > QUESTION_BYTES_MAX {
                let message = format_args!("skipped {}, a question over {QUESTION_BYTES_MAX} bytes", quote(&question));
                self.warn(&place, message);
            } else if entry.questions.len() == QUESTIONS_MAX || bytes + size > ENTRY_BYTES_MAX {
                left_out += 1;
            } else {
                bytes += size;
                entry.questions.push(question);
            }
        }
        if left_out > 0 {
            let kept = entry.questions.len();
            self.warn(&place, format_args!("{} has room for {kept} phrasings; skipped {left_out}", quote(&name)));
        }
        (name, if entry.questions.is_empty() { Vec::new() } else { vec![entry] })
    }
}

fn to_name(label: &str) -> String {
    match check_name(label) {
        Ok(name) => name.to_owned(),
        Err(_) => {
            let name = shorten(&one_line(&text::clean(label)).replace('/', "-"), NAME_BYTES_MAX);
            check_name(&name).unwrap_or("Untitled").to_owned()
        }
    }
}

/// The names in use, in lower case, each with the last number that was appended to it.
#[derive(Default)]
struct UsedNames(HashMap<String, usize>);

impl UsedNames {
    fn unique(&mut self, base: &str) -> String {
        let mut name = base.to_owned();
        // Long names that differ only at their end share a counter, because they share their numbered form.
        let stem = shorten(base, NAME_BYTES_MAX - " (1000000)".len());
        while self.0.contains_key(&name.to_lowercase()) {
            let number = self.0.entry(stem.to_lowercase()).or_insert(1);
            *number += 1;
            name = format!("{stem} ({number})");
        }
        self.0.insert(name.to_lowercase(), 1);
        name
    }
}
