//! Reads labeled questions from JSON Lines, a JSON array or CSV, in the encodings that spreadsheets use.

use std::collections::HashSet;

use anyhow::{Context, Result, bail, ensure};
use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use serde_json::{Map, Value};

use crate::{Question, normalize};

const QUESTIONS_MAX: usize = 500_000;
/// The header and the separator are looked for in this many rows.
const SAMPLE_ROWS: usize = 20;
const SEPARATORS: [u8; 4] = *b"\t;,|";

/// Names of columns and fields after `normalize`, best first.
const TEXT_NAMES: &str = "text,question,questions,phrasing,utterance,query,sentence,message,问法,相似问,相似问题,问题,用户问题,提问,文本,句子";
const LABEL_NAMES: &str =
    "label,labels,intent,entry,class,category,name,title,topic,标签,意图,条目,标准问,标准问题,类别,分类,名称,标题";

pub(super) fn parse(bytes: &[u8]) -> Result<Vec<Question>> {
    ensure!(
        !bytes.starts_with(b"PK\x03\x04") && !bytes.starts_with(b"\xd0\xcf\x11\xe0"),
        "save the spreadsheet as CSV"
    );
    let text = decode(bytes)?;
    let mut questions = Questions::default();
    let start = text.trim_start();
    if start.starts_with('{') || start.strip_prefix('[').is_some_and(|rest| rest.trim_start().starts_with(['{', ']'])) {
        parse_json(&text, &mut questions)?;
    } else {
        parse_csv(&text, &mut questions)?;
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

fn decode(bytes: &[u8]) -> Result<String> {
    let zeros = |offset| bytes.iter().skip(offset).step_by(2).filter(|&&byte| byte == 0).count();
    let guess = if bytes.contains(&0) {
        if zeros(0) > zeros(1) { UTF_16BE } else { UTF_16LE }
    } else if Encoding::utf8_valid_up_to(bytes) == bytes.len() {
        UTF_8
    } else {
        let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
        detector.feed(bytes, true);
        detector.guess(None, Utf8Detection::Deny)
    };
    // A byte order mark overrides the guess.
    let (text, _, has_errors) = guess.decode(bytes);
    ensure!(!has_errors && !text.contains('\0'), "the file is not text in a known encoding; save it as UTF-8");
    Ok(text.replace("\r\n", "\n").replace('\r', "\n").trim_end_matches('\u{1a}').to_owned())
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
    let text = if text.starts_with("sep=") { text.find('\n').map_or("", |end| &text[end..]) } else { text };
    let layout = SEPARATORS.into_iter().find_map(|separator| Layout::from_header(text, separator));
    let layout = layout.map_or_else(|| Layout::guess(text), Ok)?;
    for row in rows(text, layout.separator).skip(layout.skipped) {
        let line = row.position().map_or(0, csv::Position::line);
        ensure!(
            row.iter().skip(layout.columns).all(str::is_empty),
            "line {line} has too many columns; put quotes around text that contains {:?}",
            char::from(layout.separator),
        );
        let cell = |column| row.get(column).unwrap_or_default();
        ensure!(
            !cell(layout.label).contains('\n') && (row.len() > 1 || !cell(0).contains('\n')),
            "line {line} has a quote that is not closed, or a line break in its label",
        );
        questions.push(cell(layout.text), cell(layout.label))?;
    }
    Ok(())
}

/// The rows that are not empty. The reader cannot fail, because it reads valid UTF-8 and accepts any row length.
fn rows(text: &str, separator: u8) -> impl Iterator<Item = csv::StringRecord> {
    let mut builder = csv::ReaderBuilder::new();
    builder.delimiter(separator).has_headers(false).flexible(true).trim(csv::Trim::All);
    builder.from_reader(text.as_bytes()).into_records().flatten().filter(|row| !row.iter().all(str::is_empty))
}

struct Layout {
    separator: u8,
    /// The number of rows up to and including the header.
    skipped: usize,
    columns: usize,
    text: usize,
    label: usize,
}

impl Layout {
    fn from_header(text: &str, separator: u8) -> Option<Self> {
        rows(text, separator).take(SAMPLE_ROWS).enumerate().find_map(|(index, row)| {
            let (text, label) = (find_name(row.iter(), TEXT_NAMES)?, find_name(row.iter(), LABEL_NAMES)?);
            Some(Self { separator, skipped: index + 1, columns: row.len(), text, label })
        })
    }

    /// Without a header there must be two columns. The question comes first, unless the first column repeats more.
    fn guess(text: &str) -> Result<Self> {
        let has_two_columns = |&separator: &u8| {
            let sample: Vec<_> = rows(text, separator).take(SAMPLE_ROWS).collect();
            let pairs = sample.iter().filter(|row| row.len() >= 2 && row.iter().skip(2).all(str::is_empty));
            2 * pairs.count() >= sample.len()
        };
        let separator = SEPARATORS.into_iter().find(has_two_columns);
        let separator = separator.context("cannot find the columns; add a header row with \"text\" and \"label\"")?;
        let distinct = |column| {
            let cells = rows(text, separator).take(QUESTIONS_MAX).filter_map(|row| row.get(column).map(str::to_owned));
            cells.collect::<HashSet<_>>().len()
        };
        let (text, label) = if distinct(0) < distinct(1) { (1, 0) } else { (0, 1) };
        Ok(Self { separator, skipped: 0, columns: 2, text, label })
    }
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
    fn every_encoding_gives_the_same_questions() {
        let marked = format!("\u{feff}{CSV}");
        for bytes in [
            marked.clone().into_bytes(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            CSV.encode_utf16().flat_map(u16::to_le_bytes).collect(),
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
