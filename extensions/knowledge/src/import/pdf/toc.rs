//! Removes a PDF file's table of contents, whose lines would match the same questions as the sections that they list.

use super::layout::Line;
use crate::import::Collector;
use crate::import::text::{self, regex};
use regex::Regex;
use std::sync::LazyLock;

/// A page of contents has at least this many lines that end with dots and a page number.
const ITEMS_MIN: usize = 3;
const TITLES: [&str; 4] = ["contents", "tableofcontents", "目录", "目錄"];

/// Keeps lists whose numbers cannot be page numbers in order, such as prices.
pub fn remove(lines: Vec<Line>, pages: usize, out: &mut Collector) -> Vec<Line> {
    let mut is_kept = Vec::new();
    for page in lines.chunk_by(|one, next| one.page == next.page) {
        let items: Vec<(usize, usize)> =
            page.iter().enumerate().filter_map(|(at, line)| Some((at, page_number(&line.text)?))).collect();
        let range = items.first().map_or(0, |item| item.0)..items.last().map_or(0, |item| item.0 + 1);
        let is_contents = items.len() >= ITEMS_MIN
            && 2 * items.len() >= range.len()
            && items.is_sorted_by_key(|item| item.1)
            && items.iter().all(|item| item.1 <= pages);
        if is_contents {
            out.warn(&format!("page {}", page[0].page), "skipped the table of contents");
        }
        let is_listed =
            |at: usize, line: &Line| range.contains(&at) || TITLES.contains(&text::key(&line.text).as_str());
        is_kept.extend(page.iter().enumerate().map(|(at, line)| !(is_contents && is_listed(at, line))));
    }
    lines.into_iter().zip(is_kept).filter_map(|(line, is_kept)| is_kept.then_some(line)).collect()
}

fn page_number(line: &str) -> Option<usize> {
    static LEADER: LazyLock<Regex> = LazyLock::new(|| regex(r"(?:[.·…] *){5}([0-9]{1,4})\s*$"));
    LEADER.captures(line)?.get(1)?.as_str().parse().ok()
}
