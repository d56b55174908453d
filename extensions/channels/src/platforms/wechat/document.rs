//! Parses the XML and JSON of WeChat and WeCom into one representation.
//! Invariant: no entity is ever declared or loaded, and nesting is bounded.

use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::Event;
use serde_json::{Map, Value};

/// The deepest XML element. WeChat's own events have five levels.
const DEPTH_MAX: usize = 16;

/// Detects the format from the bytes, because the `Content-Type` is not reliable.
pub fn parse(bytes: &[u8]) -> Option<Value> {
    let text = String::from_utf8_lossy(bytes);
    let text = text.trim_start_matches('\u{feff}').trim_start();
    if text.starts_with('<') { xml(text) } else { json(text.as_bytes()) }
}

/// A JSON object. WeChat does not always escape control characters, and one such text must not block a whole page.
pub fn json(bytes: &[u8]) -> Option<Value> {
    let repaired = || String::from_utf8_lossy(bytes).replace(|char: char| char < ' ', " ");
    serde_json::from_slice(bytes).or_else(|_| serde_json::from_str(&repaired())).ok().filter(Value::is_object)
}

/// The texts of the root's children. The first of each name counts, so a message's text cannot replace its sender.
fn xml(text: &str) -> Option<Value> {
    let (mut reader, mut fields, mut value, mut depth) = (Reader::from_str(text), Map::new(), String::new(), 0);
    loop {
        match reader.read_event().ok()? {
            Event::Start(_) if depth == DEPTH_MAX => return None,
            Event::Start(_) => depth += 1,
            Event::End(_) if depth <= 1 => return Some(Value::Object(fields)),
            Event::End(name) => {
                if depth == 2 {
                    fields.entry(&*name).or_insert(Value::String(std::mem::take(&mut value)));
                }
                depth -= 1;
            }
            Event::Text(text) if depth == 2 => value.push_str(&text),
            Event::CData(text) if depth == 2 => value.push_str(&text),
            Event::GeneralRef(name) => {
                // Only character references and the five predefined entities resolve.
                let reference = format!("&{};", &*name);
                let resolved = unescape(&reference).ok()?;
                if depth == 2 {
                    value.push_str(&resolved);
                }
            }
            Event::DocType(_) | Event::Eof => return None,
            _ => {}
        }
    }
}
