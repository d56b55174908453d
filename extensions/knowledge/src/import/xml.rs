//! Walks the XML of Office files and sitemaps, without building a tree.

use super::zip::{Archive, damaged};
use super::{Result, too_large};
use quick_xml::events::{BytesStart, Event};
use std::collections::HashMap;
use std::rc::Rc;

/// Maximum nesting depth of XML elements.
const DEPTH_MAX: usize = 64;
/// Maximum number of shared strings, styles or relationships in a workbook. Shared strings can include unused ones.
const ITEMS_MAX: usize = 2_000_000;

pub enum Node<'a> {
    Open(&'a str, &'a BytesStart<'a>),
    Text(&'a str),
    Close(&'a str),
}

/// Returns the targets that a part refers to, by ID.
pub fn relationships(archive: &mut Archive<'_>, part: &str) -> Result<HashMap<String, Rc<str>>> {
    let (folder, file) = part.rsplit_once('/').unwrap_or(("", part));
    let mut targets = HashMap::new();
    walk(&archive.read(&format!("{folder}/_rels/{file}.rels"))?, |node| {
        if let Node::Open("Relationship", tag) = node {
            targets.insert(attribute(tag, "Id"), attribute(tag, "Target").into());
        }
        check_items(targets.len())
    })?;
    Ok(targets)
}

pub fn check_items(count: usize) -> Result {
    if count > ITEMS_MAX { Err(too_large(ITEMS_MAX, "strings or styles")) } else { Ok(()) }
}

/// Returns the value of an attribute with any namespace prefix. It is empty if the attribute is missing.
pub fn attribute(tag: &BytesStart<'_>, name: &str) -> String {
    let mut attributes = tag.attributes();
    let found = attributes.with_checks(false).map_while(Result::ok).find(|it| it.key.local_name().as_ref() == name);
    found.and_then(|it| quick_xml::escape::unescape(&it.value).ok().map(String::from)).unwrap_or_default()
}

pub fn walk(xml: &str, mut visit: impl FnMut(Node<'_>) -> Result) -> Result {
    let mut reader = quick_xml::Reader::from_str(xml);
    reader.config_mut().expand_empty_elements = true;
    let mut depth = 0;
    loop {
        match reader.read_event().map_err(|_| damaged())? {
            Event::Start(_) if depth == DEPTH_MAX => return Err(damaged()),
            Event::Start(tag) => {
                depth += 1;
                visit(Node::Open(tag.local_name().as_ref(), &tag))?;
            }
            Event::End(tag) => {
                depth -= 1;
                visit(Node::Close(tag.local_name().as_ref()))?;
            }
            Event::Text(text) => visit(Node::Text(&text))?,
            Event::CData(text) => visit(Node::Text(&text))?,
            Event::GeneralRef(name) => {
                visit(Node::Text(&quick_xml::escape::unescape(&format!("&{};", &*name)).unwrap_or_default()))?;
            }
            Event::Eof if depth > 0 => return Err(damaged()),
            Event::Eof => return Ok(()),
            _ => {}
        }
    }
}
