//! Decides which files of the repository are in the manual, and at which paths.
//! A source is a path from the repository's root, and a path is relative to `/manual/`.

use std::io;
use std::path::Path;

pub const ENGLISH_INDEX: &str = "docs/README.md";
/// Only its list of guides is in the manual.
pub const CHINESE_INDEX: &str = "README.zh-CN.md";
pub const ICON: &str = "web/ui/favicon.svg";

const FOR_CONTRIBUTORS: [&str; 3] = ["docs/adr/", "docs/internals/", "docs/ARCHITECTURE.md"];

/// The sources outside `docs/`, with their paths.
const OUTSIDE_DOCS: [(&str, &str); 5] = [
    (CHINESE_INDEX, "zh-CN/index.html"),
    ("CHANGELOG.md", "CHANGELOG.html"),
    ("client/README.md", "rust-client.html"),
    ("web/npm/README.md", "widget.html"),
    (ICON, "favicon.svg"),
];

/// The sources of all pages, in alphabetical order.
pub fn pages(root: &Path) -> io::Result<Vec<String>> {
    let mut sources: Vec<String> = OUTSIDE_DOCS.iter().map(|(source, _)| (*source).to_owned()).collect();
    let mut folders = vec!["docs".to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(root.join(&folder))? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            // Editors keep their lock files and backups under hidden names.
            if !name.starts_with('.') {
                let list = if entry.file_type()?.is_dir() { &mut folders } else { &mut sources };
                list.push(format!("{folder}/{name}"));
            }
        }
    }
    sources.retain(|source| source.ends_with(".md") && path_of(source).is_some());
    sources.sort();
    Ok(sources)
}

/// Returns a source's path, or `None` if it is not in the manual.
pub fn path_of(source: &str) -> Option<String> {
    if let Some((_, path)) = OUTSIDE_DOCS.iter().find(|(known, _)| *known == source) {
        return Some((*path).to_owned());
    }
    if FOR_CONTRIBUTORS.iter().any(|prefix| source.starts_with(prefix)) {
        return None;
    }
    let path = source.strip_prefix("docs/")?;
    match path.strip_suffix(".md") {
        Some(stem) => Some(format!("{stem}.html")),
        None => content_type(path).map(|_| path.to_owned()),
    }
}

pub fn content_type(path: &str) -> Option<&'static str> {
    match path.rsplit_once('.')?.1 {
        "html" => Some("text/html; charset=utf-8"),
        "txt" | "yaml" => Some("text/plain; charset=utf-8"),
        "json" => Some("application/json"),
        "png" => Some("image/png"),
        "svg" => Some("image/svg+xml"),
        _ => None,
    }
}

pub fn is_chinese(path: &str) -> bool {
    path.starts_with("zh-CN/")
}

/// Resolves a relative link in the file `from`. Returns `None` if it leads above the root.
pub fn resolve(from: &str, link: &str) -> Option<String> {
    if link.is_empty() {
        return Some(from.to_owned());
    }
    let mut parts: Vec<&str> = from.split('/').collect();
    parts.pop();
    for part in link.split('/') {
        match part {
            ".." => _ = parts.pop()?,
            "." => {}
            _ => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

/// The relative URL of the path `to` in the page `from`.
pub fn relative(from: &str, to: &str) -> String {
    format!("{}{to}", "../".repeat(from.matches('/').count()))
}
