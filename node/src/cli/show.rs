//! Formats a response for the terminal: fields line by line, lists as tables. Invariant: every field is shown, except
//! an empty `next`.

use serde_json::{Map, Value};
use std::fmt::Write;

/// Renders the response as text that ends with a line break.
pub fn render(value: &Value) -> String {
    let mut out = String::new();
    match value {
        Value::Object(object) => fields(&mut out, object),
        Value::Array(rows) => table(&mut out, rows),
        other => out = format!("{}\n", cell(other)),
    }
    out
}

fn is_table(value: &Value) -> bool {
    value.as_array().is_some_and(|rows| rows.iter().any(Value::is_object))
}

fn fields(out: &mut String, object: &Map<String, Value>) {
    let plain_fields: Vec<(&String, &Value)> = object.iter().filter(|(_, value)| !is_table(value)).collect();
    // A list without other fields is printed without its name.
    let lists: Vec<(&String, &Value)> = object.iter().filter(|(_, value)| is_table(value)).collect();
    let width = plain_fields.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    for (name, value) in &plain_fields {
        let is_empty_cursor = name.as_str() == "next" && value.is_null();
        if !is_empty_cursor {
            let _ = writeln!(out, "{name:<width$}  {}", cell(value));
        }
    }
    for (name, rows) in lists {
        if !out.is_empty() {
            let _ = writeln!(out, "\n{name}:");
        }
        table(out, rows.as_array().map_or(&[], Vec::as_slice));
    }
}

fn table(out: &mut String, rows: &[Value]) {
    let mut names: Vec<&String> = Vec::new();
    for row in rows.iter().filter_map(Value::as_object) {
        for name in row.keys() {
            if !names.contains(&name) {
                names.push(name);
            }
        }
    }
    let lines: Vec<Vec<String>> =
        rows.iter().map(|row| names.iter().map(|name| cell(&row[name.as_str()])).collect()).collect();
    let width = |column: usize| {
        let widest = lines.iter().map(|line| line[column].chars().count()).max().unwrap_or(0);
        widest.max(names[column].len())
    };
    let widths: Vec<usize> = (0..names.len()).map(width).collect();
    let mut write_row = |cells: Vec<&str>| {
        let padded: Vec<String> = cells.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}")).collect();
        let _ = writeln!(out, "{}", padded.join("  ").trim_end());
    };
    write_row(names.iter().map(|name| name.as_str()).collect());
    for line in &lines {
        write_row(line.iter().map(String::as_str).collect());
    }
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => "-".into(),
        Value::String(text) => text.clone(),
        Value::Array(values) if values.is_empty() => "-".into(),
        Value::Array(values) => values.iter().map(cell).collect::<Vec<_>>().join(", "),
        Value::Object(object) => {
            let fields = object.iter().filter(|(_, value)| !value.is_null());
            fields.map(|(name, value)| format!("{name}={}", cell(value))).collect::<Vec<_>>().join(" ")
        }
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn lists_render_as_tables_and_fields_as_lines() {
        let value = json!({ "ready": true, "nodes": [{ "node": "n1", "up": true }, { "node": "n10", "zone": null }], "next": null });
        assert_eq!(render(&value), "ready  true\n\nnodes:\nnode  up    zone\nn1    true  -\nn10   -     -\n");
    }

    #[test]
    fn a_list_in_a_row_stays_in_its_cell() {
        let value = json!([{ "replicas": [{ "node": "n1", "lag": null }, { "node": "n2", "lag": 3 }] }]);
        assert_eq!(render(&value), "replicas\nnode=n1, node=n2 lag=3\n");
    }
}
