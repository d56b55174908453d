//! Reads labeled questions from JSON Lines, a JSON array or CSV, in the encodings that spreadsheets use.

use std::collections::HashSet;

use anyhow::{Context, Result, bail, ensure};
use knowledge::{CSV_DELIMITERS, csv_fields, decode_text};
use serde_json::{Map, Value};

use crate::{Question, normalize};

const QUESTIONS_MAX: usize = 500_000;
/// Excel's column limit. If a row has more cells, only the last of the extra ones is kept.
const COLUMNS_MAX: usize = 16_384;
/// The header and the separator are looked for in this many rows.
const SAMPLE_ROWS: usize = 20;

/// Names of columns and fields after `normalize`, best first.
const TEXT_NAMES: &str = "text,question,questions,phrasing,utterance,query,sentence,message,问法,相似问,相似问题,问题,用户问题,提问,文本,句子";
const LABEL_NAMES: &str =
    "label,labels,intent,entry,class,category,name,title,topic,标签,意图,条目,标准问,标准问题,类别,分类,名称,标题";

pub(super) fn parse(bytes: &[u8]) -> Result<Vec<Question>> {
    ensure!(
        !bytes.starts_with(b"PK\x03\x04") && !bytes.starts_with(b"\xd0\xcf\x11\xe0"),
        "save the spreadsheet as CSV"
    );
    let (text, warnings) = decode_text(bytes)?;
    warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
    parse_text(&text)
}

fn parse_text(text: &str) -> Result<Vec<Question>> {
    let mut questions = Questions::default();
    let start = text.trim_start();
    if start.starts_with('{') || start.strip_prefix('[').is_some_and(|rest| rest.trim_start().starts_with(['{', ']'])) {
        parse_json(text, &mut questions)?;
    } else {
        parse_csv(text, &mut questions)?;
    }
    ensure!(!questions.0.is_empty(), "the file has no questions");
    Ok(questions.0)
}

#[derive(Default)]
struct Questions(Vec<Question>);

impl Questions {
    fn push(&mut self, text: &str, label: &str) -> Result<()> {
        ensure!(self.0.len() < QUESTIONS_MAX, "the file has more than {QUESTIONS_MAX} questions");
        let (text, label) = (text.trim(), label.trim());
        if !text.is_empty() {
            self.0.push(Question { text: text.to_owned(), label: (!label.is_empty()).then(|| label.to_owned()) });
        }
        Ok(())
    }
}

fn parse_json(text: &str, questions: &mut Questions) -> Result<()> {
    let mut number = 0;
    for value in serde_json::Deserializer::from_str(text).into_iter() {
        let items = match value.context("invalid JSON")? {
            Value::Array(items) => items,
            item => vec![item],
        };
        for item in items {
            number += 1;
            let field = |names| item.as_object().and_then(|object| find_field(object, names));
            let Some(Value::String(text)) = field(TEXT_NAMES) else {
                bail!("record {number} needs a \"text\" field with a string");
            };
            match field(LABEL_NAMES) {
                None | Some(Value::Null) => questions.push(text, "")?,
                Some(Value::String(label)) => questions.push(text, label)?,
                Some(Value::Number(label)) => questions.push(text, &label.to_string())?,
                Some(_) => bail!("the label of record {number} must be a string, a number or null"),
            }
        }
    }
    Ok(())
}

fn find_field<'a>(object: &'a Map<String, Value>, names: &str) -> Option<&'a Value> {
    object.values().nth(find_name(object.keys().map(String::as_str), names)?)
}

fn find_name<'a>(cells: impl Iterator<Item = &'a str>, names: &str) -> Option<usize> {
    let cells: Vec<_> = cells.map(normalize).collect();
    names.split(',').find_map(|name| cells.iter().position(|cell| cell == name))
}

fn parse_csv(text: &str, questions: &mut Questions) -> Result<()> {
    let layout = CSV_DELIMITERS.into_iter().find_map(|separator| Layout::from_header(text, separator));
    let layout = layout.map_or_else(|| Layout::guess(text), Ok)?;
    for Row { line, cells, has_unclosed_quote, .. } in rows(text, layout.separator).skip(layout.skipped) {
        ensure!(
            cells.len() <= layout.columns,
            "line {line} has too many columns; put quotes around text that contains {:?}",
            layout.separator,
        );
        let cell = |column: usize| cells.get(column).map_or("", String::as_str);
        ensure!(
            !has_unclosed_quote && !cell(layout.label).contains('\n'),
            "line {line} has a quote that is not closed, or a line break in its label",
        );
        questions.push(cell(layout.text), cell(layout.label))?;
    }
    Ok(())
}

struct Row {
    line: usize,
    /// Trimmed, and without empty cells at the end.
    cells: Vec<String>,
    width: usize,
    has_unclosed_quote: bool,
}

/// The rows that are not empty.
fn rows(text: &str, separator: char) -> impl Iterator<Item = Row> {
    let mut fields = csv_fields(text, separator).peekable();
    let all = std::iter::from_fn(move || {
        let mut row = Row { line: fields.peek()?.line, cells: Vec::new(), width: 0, has_unclosed_quote: false };
        for field in fields.by_ref() {
            if !field.text.trim().is_empty() {
                row.cells.resize(row.width.min(COLUMNS_MAX), String::new());
                row.cells.push(field.text.trim().to_owned());
            }
            row.width += 1;
            row.has_unclosed_quote |= field.is_unclosed;
            if field.ends_row {
                break;
            }
        }
        Some(row)
    });
    all.filter(|row| !row.cells.is_empty())
}

struct Layout {
    separator: char,
    /// The number of rows up to and including the header.
    skipped: usize,
    columns: usize,
    text: usize,
    label: usize,
}

impl Layout {
    fn from_header(text: &str, separator: char) -> Option<Self> {
        rows(text, separator).take(SAMPLE_ROWS).enumerate().find_map(|(index, row)| {
            let column = |names| find_name(row.cells.iter().map(String::as_str), names);
            let (text, label) = (column(TEXT_NAMES)?, column(LABEL_NAMES)?);
            Some(Self { separator, skipped: index + 1, columns: row.width, text, label })
        })
    }

    /// Without a header there must be two columns. The question comes first, unless the first column has fewer distinct
    /// values.
    fn guess(text: &str) -> Result<Self> {
        let has_two_columns = |&separator: &char| {
            let sample: Vec<_> = rows(text, separator).take(SAMPLE_ROWS).collect();
            let pairs = sample.iter().filter(|row| row.width >= 2 && row.cells.len() <= 2);
            2 * pairs.count() >= sample.len()
        };
        let separator = CSV_DELIMITERS.into_iter().find(has_two_columns);
        let separator = separator.context("cannot find the columns; add a header row with \"text\" and \"label\"")?;
        let distinct = |column| {
            let cells = rows(text, separator).take(QUESTIONS_MAX).filter_map(|row| row.cells.get(column).cloned());
            cells.collect::<HashSet<_>>().len()
        };
        let (text, label) = if distinct(0) < distinct(1) { (1, 0) } else { (0, 1) };
        Ok(Self { separator, skipped: 0, columns: 2, text, label })
    }
}

/// The body of the fuzz target `labeled_questions`.
/// # Panics
/// A question or its label is blank.
#[doc(hidden)]
pub fn fuzz(bytes: &[u8]) {
    let Ok((text, _)) = decode_text(bytes) else { return };
    for Question { text, label } in parse_text(&text).unwrap_or_default() {
        assert!(!text.trim().is_empty() && label.is_none_or(|label| !label.trim().is_empty()));
    }
}

/// Returns one small file of each layout.
#[doc(hidden)]
pub fn fuzz_seeds() -> Vec<Vec<u8>> {
    let seeds = [
        "sep=;\n序号;意图;问题\n1;物流;\"a; b\"\n2;;c\n",
        "a\tx\nb\tx\n",
        "{\"text\":\"a\",\"label\":1}\n{\"Question\":\"b\",\"Intent\":null}",
        "[{\"text\":\"a\",\"label\":\"x\"}, {\"text\":\"b\"}]",
    ];
    seeds.map(Vec::from).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CSV: &str = "text,label\n\"Hi, where is my parcel?\",物流\n我的包裹到哪里了,物流\n今天天气怎么样,\n";

    fn expected() -> Vec<Question> {
        let question = |text: &str, label: Option<&str>| Question { text: text.into(), label: label.map(Into::into) };
        vec![
            question("Hi, where is my parcel?", Some("物流")),
            question("我的包裹到哪里了", Some("物流")),
            question("今天天气怎么样", None),
        ]
    }

    #[test]
    fn every_layout_gives_the_same_questions() {
        for file in [
            CSV,
            "\"Hi, where is my parcel?\",物流\r\n我的包裹到哪里了,物流\r\n今天天气怎么样\r\n",
            "物流\tHi, where is my parcel?\n物流\t我的包裹到哪里了\n\t今天天气怎么样",
            "sep=;\nExport;;\n;;\n序号;意图;问题\n1; 物流 ;Hi, where is my parcel?\n2;物流;我的包裹到哪里了\n3;;今天天气怎么样",
            r#"{"text":"Hi, where is my parcel?","label":"物流"}

               {"Question":"我的包裹到哪里了","Intent":"物流"}
               {"text":"今天天气怎么样","label":null}"#,
            r#"[{"text":"Hi, where is my parcel?","label":"物流"},
                {"text":"我的包裹到哪里了","label":"物流"}, {"text":"今天天气怎么样"}]"#,
        ] {
            assert_eq!(parse(file.as_bytes()).unwrap(), expected(), "{file}");
        }
    }

    #[test]
    fn every_fuzz_seed_is_read_to_its_end() {
        for seed in fuzz_seeds() {
            assert_eq!(parse(&seed).unwrap().len(), 2, "{}", String::from_utf8_lossy(&seed));
        }
    }

    #[test]
    fn every_encoding_gives_the_same_questions() {
        let marked = format!("\u{feff}{CSV}");
        for bytes in [
            marked.clone().into_bytes(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            encoding_rs::GBK.encode(CSV).0.into_owned(),
        ] {
            assert_eq!(parse(&bytes).unwrap(), expected());
        }
    }

    #[test]
    fn unreadable_files_name_the_cause() {
        for (file, cause) in [
            ("", "no questions"),
            ("PK\x03\x04", "as CSV"),
            ("one\ntwo\n", "add a header row"),
            ("text,label\nhi, there,greeting\n", "line 2 has too many columns"),
            ("text,label\n\"hi,greeting\nbye,farewell\n", "line 2 has a quote"),
            ("{\"text\":\"a\"}\n{\"text\":", "line 2"),
            ("{\"text\":\"a\"}\n{\"label\":\"b\"}", "record 2"),
        ] {
            let error = format!("{:#}", parse(file.as_bytes()).unwrap_err());
            assert!(error.contains(cause), "{file:?}: {error}");
        }
    }
}
