//! Reads JSON and JSON Lines: Everdesk's own export, objects with usual field names, and maps from question to answer.

use super::collector::{Collector, Draft};
use super::columns::{self, Role};
use super::table::{Row, Table};
use super::text::{self, is_question, quote};
use super::{ImportError, Result, html};
use crate::Entry;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};

type Object = Map<String, Value>;

/// Fields of an export that are not part of an entry.
const READ_ONLY: [&str; 6] = ["name", "answered", "handed_off", "helped", "not_helped", "similar"];

/// Whether the text starts like JSON, and not like a Markdown link or a template.
pub fn is_json(text: &str) -> bool {
    let second = text.get(1..).and_then(|rest| rest.trim_start().chars().next());
    matches!(
        (text.chars().next(), second),
        (Some('{'), Some('"' | '}' | '\'')) | (Some('['), Some('{' | '[' | '"' | ']'))
    )
}

pub fn read(text: &str, out: &mut Collector) -> Result {
    let written_keys = count_values(text, out)?;
    let mut stream = serde_json::Deserializer::from_str(text).into_iter::<Value>();
    let (mut line, mut start, mut keys) = (1, 0, 0);
    let mut is_first = true;
    while let Some(value) = stream.next() {
        let value = match value {
            Ok(value) => value,
            Err(_) if is_json_lines(&text[start..], is_first) => {
                // In JSON Lines, one bad line does not affect the others.
                return read_lines(&text[start..], line, out);
            }
            Err(error) => return Err(ImportError::Invalid(format!("the JSON is invalid: {error}"))),
        };
        let source = &text[start..stream.byte_offset()];
        let first_line = line + source[..source.len() - source.trim_start().len()].matches('\n').count();
        (line, start) = (line + source.matches('\n').count(), stream.byte_offset());
        let is_only = is_first && text[start..].trim().is_empty();
        (is_first, keys) = (false, keys + count_keys(&value));
        visit(&value, &if is_only { String::new() } else { format!("line {first_line}") }, "", out)?;
    }
    if written_keys > keys {
        out.warn("", format_args!("repeated keys of which only the last value was read: {}", written_keys - keys));
    }
    Ok(())
}

/// Reads the `Question` objects of a page's JSON-LD. Invalid data is ignored, because the visible text is read too.
pub fn read_structured_data(text: &str, place: &str, out: &mut Collector) -> Result {
    count_values(text, out)?;
    let mut pending: Vec<Value> = serde_json::from_str(&text.replace(['\n', '\t'], " ")).into_iter().collect();
    while let Some(value) = pending.pop() {
        match value {
            Value::Object(object) if object.contains_key("acceptedAnswer") => {
                let question = object.get("name").map(strings).unwrap_or_default().concat();
                let question = crate::markdown::to_plain(&html::to_markdown(&question, out)?);
                let answer = html::to_markdown(&strings(&object["acceptedAnswer"]).join("<p>"), out)?;
                if !answer.is_empty() && out.structured_questions.insert(text::key(&question)) {
                    out.structured_answers.insert(text::start_key(&answer), text::key(&question));
                    let entry = Entry { questions: vec![question], answer, ..Entry::default() };
                    out.add(Draft { place: place.into(), entry, ..Draft::default() })?;
                }
            }
            Value::Object(object) => pending.extend(object.into_values().rev()),
            Value::Array(items) => pending.extend(items.into_iter().rev()),
            _ => {}
        }
    }
    Ok(())
}

/// Whether a text that starts with an invalid value is JSON Lines. Unless it follows a valid value and looks like an
/// object, most of the later lines must be whole objects.
fn is_json_lines(rest: &str, is_first: bool) -> bool {
    let is_record = |line: &str| line.starts_with('{') && serde_json::from_str::<IgnoredAny>(line).is_ok();
    let starts_with_object = rest.trim_start().starts_with('{');
    let later = || rest.lines().filter(|line| !line.trim().is_empty()).skip(1);
    let has_records = || later().filter(|line| is_record(line)).count() * 2 > later().count();
    if is_first { starts_with_object && has_records() } else { starts_with_object || has_records() }
}

fn read_lines(text: &str, first_line: usize, out: &mut Collector) -> Result {
    for (at, line) in text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
        out.count(1, 0, 0)?;
        let place = format!("line {}", first_line + at);
        match serde_json::from_str(line) {
            Ok(value) => visit(&value, &place, "", out)?,
            Err(_) => out.warn(&place, "skipped, because it is not valid JSON"),
        }
    }
    Ok(())
}

/// `key` is the name under which the value is stored in its parent. The parser limits the depth to 128.
fn visit(value: &Value, place: &str, key: &str, out: &mut Collector) -> Result {
    let within =
        |part: &str| if place.is_empty() { part.to_owned() } else { format!("{}, {part}", text::shorten(place, 200)) };
    let is_row = |item: &Value| item.as_array().is_some_and(|cells| !cells.iter().any(Value::is_object));
    match value {
        Value::Array(items) if !items.is_empty() && items.iter().all(is_row) => {
            let cell = |value: &Value| strings(value).join("\n");
            let rows =
                items.iter().filter_map(Value::as_array).zip(1..).map(|(row, at)| Row::new(at, row.iter().map(cell)));
            let rows = rows.filter(|row| !row.cells.is_empty()).collect();
            Table { row_name: within("item"), rows, ..Table::default() }.read(false, out)?;
        }
        Value::Array(items) => {
            for (item, number) in items.iter().zip(1..) {
                visit(item, &within(&format!("item {number}")), "", out)?;
            }
        }
        Value::Object(object) => {
            if let Some(draft) = record(object, place, key, out)? {
                return out.add(draft);
            }
            if object.contains_key("entries") && object.get("next").is_some_and(Value::is_string) {
                out.warn(place, "this is one page of an export; import the following pages too");
            }
            let is_flat = !object.values().any(|value| value.is_object() || value.is_array());
            let is_map = is_flat && (place.is_empty() || object.keys().any(|key| is_question(key)));
            if is_flat && !is_map {
                out.warn(place, "skipped, because it has no question and answer fields");
            }
            for (key, value) in object {
                let has_objects =
                    value.is_object() || value.as_array().is_some_and(|it| it.iter().any(|it| !it.is_string()));
                if has_objects {
                    visit(value, &within(&quote(key)), key, out)?;
                } else if is_map || is_question(key) {
                    let questions = text::phrasings(key).map(String::from).collect();
                    let answer = html::to_answer(&strings(value).join("\n\n"), out)?;
                    let entry = Entry { questions, answer, ..Entry::default() };
                    out.add(Draft { place: within(&quote(key)), entry, ..Draft::default() })?;
                } else if place.is_empty() && !["total", "next", "entries"].contains(&key.as_str()) {
                    out.warn("", format_args!("ignored the field {}", quote(key)));
                }
            }
        }
        _ => out.warn(place, "skipped, because it has no question and answer fields"),
    }
    Ok(())
}

/// Returns the entry that an object describes, or `None` if the object only contains other things.
fn record(object: &Object, place: &str, key: &str, out: &mut Collector) -> Result<Option<Draft>> {
    let mut draft = Draft { place: place.into(), ..Draft::default() };
    if object.contains_key("answer") && ["questions", "actions", "bots"].iter().any(|it| object.contains_key(*it)) {
        let fields = object.iter().filter(|(key, _)| !READ_ONLY.contains(&key.as_str()));
        match Entry::deserialize(Value::Object(fields.map(|(key, value)| (key.clone(), value.clone())).collect())) {
            Ok(entry) if object.get("similar").is_none_or(|similar| strings(similar).is_empty()) => {
                let title = object.get("name").and_then(Value::as_str).unwrap_or(key).to_owned();
                let stored = entry.fields();
                let is_cleared = |key: &&String| !READ_ONLY.contains(&key.as_str()) && !stored.contains_key(*key);
                let cleared = object.keys().filter(is_cleared).cloned().collect();
                return Ok(Some(Draft { is_exact: !title.is_empty(), title, entry, cleared, ..draft }));
            }
            Err(error) if object.contains_key("actions") || object.contains_key("bots") => {
                out.warn(
                    place,
                    format_args!("ignored its actions and bots: {}", text::shorten(&error.to_string(), 200)),
                );
            }
            _ => {}
        }
    }
    let fields: Vec<_> = object.iter().filter_map(|(key, value)| Some((columns::role(key)?, value))).collect();
    let texts = |role| fields.iter().filter(|it| it.0 == role).flat_map(|it| strings(it.1)).collect::<Vec<_>>();
    let has = |role| fields.iter().any(|it| it.0 == role);
    let (questions, similar) = (texts(Role::Question), texts(Role::Similar));
    let is_article = !texts(Role::Content).is_empty() && has(Role::Title);
    let has_list = object.values().filter_map(Value::as_array).flatten().any(Value::is_object);
    if (has_list || !is_article && questions.is_empty()) && texts(Role::Answer).is_empty() {
        return Ok(None);
    }
    draft.title = html::to_question(texts(Role::Title).first().map_or("", String::as_str), out)?;
    if draft.title.is_empty() && questions.is_empty() {
        key.clone_into(&mut draft.title);
    }
    if questions.is_empty() && (has(Role::Answer) || is_question(&draft.title)) {
        draft.entry.questions.push(draft.title.clone());
    }
    for cell in questions.iter().chain(&similar) {
        if let Err(error) = super::check_length(cell, "a question") {
            out.warn(place, format_args!("skipped a phrasing, because {error}"));
            continue;
        }
        draft.entry.questions.extend(text::phrasings(&html::to_question(cell, out)?).map(String::from));
    }
    out.count(0, draft.entry.questions.len().saturating_sub(questions.len() + similar.len()), 0)?;
    let answer = texts(if has(Role::Answer) { Role::Answer } else { Role::Content }).join("\n\n");
    draft.entry.answer = html::to_answer(&answer, out)?;
    draft.cleared.extend((object.get("public") == Some(&Value::Bool(false))).then(|| "public".to_owned()));
    draft.entry.agents_only = [Role::AgentsOnly, Role::Visibility]
        .into_iter()
        .any(|role| texts(role).iter().any(|value| columns::is_agents_only(role, value)));
    draft.entry.on = !texts(Role::On).iter().any(|value| columns::is_off(value));
    Ok(Some(draft))
}

/// Returns the texts of a scalar, an array, or an object such as `{"text": "..."}`.
fn strings(value: &Value) -> Vec<String> {
    match value {
        Value::Null => Vec::new(),
        Value::String(text) => vec![text.clone()],
        Value::Array(items) => items.iter().flat_map(strings).collect(),
        Value::Object(object) => {
            ["text", "content", "value"].iter().find_map(|it| object.get(*it)).map_or(Vec::new(), strings)
        }
        Value::Bool(_) | Value::Number(_) => vec![value.to_string()],
    }
}

/// Counts values against the limit before they are parsed, and returns the number of keys.
fn count_values(text: &str, out: &mut Collector) -> Result<usize> {
    let (mut values, mut keys, mut is_in_string, mut is_escaped) = (0, 0, false, false);
    for byte in text.bytes() {
        match byte {
            b'\n' => is_in_string = false,
            b'"' if !is_escaped => is_in_string = !is_in_string,
            b',' | b'[' | b'{' if !is_in_string => values += 1,
            b':' if !is_in_string => keys += 1,
            _ => {}
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    out.count(0, values, 0).map(|()| keys)
}

fn count_keys(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.iter().map(count_keys).sum(),
        Value::Object(object) => object.len() + object.values().map(count_keys).sum::<usize>(),
        _ => 0,
    }
}
