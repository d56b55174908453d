//! Reads the list of intended breaks with earlier releases.
//! Invariant: each line of the list matches something that a release has recorded.

use super::{Recorded, read};
use anyhow::{Context, ensure};
use regex::RegexSet;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

const LIST: &str = "released/breaks.txt";

/// The intended breaks for one of a release's files.
#[derive(Default)]
pub struct Breaks(RegexSet);

impl Breaks {
    pub fn of(file: &str) -> anyhow::Result<Breaks> {
        Breaks::parse(&std::fs::read_to_string(LIST)?, file)
    }

    fn parse(list: &str, file: &str) -> anyhow::Result<Breaks> {
        let patterns = list.lines().filter_map(|line| line.strip_prefix(file)?.strip_prefix(": "));
        let expressions = patterns.map(|pattern| format!("^{}$", regex::escape(pattern).replace(r"\*", ".*")));
        Ok(Breaks(RegexSet::new(expressions)?))
    }

    pub fn contains(&self, name: &str) -> bool {
        self.0.is_match(name)
    }
}

/// Collects the names or paths that the files with this name record, in the folder and below it.
fn collect_recorded(folder: &Path, file: &str, out: &mut BTreeSet<String>) -> anyhow::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            collect_recorded(&path, file, out)?;
        }
    }
    match file {
        _ if !folder.join(file).exists() => {}
        "answers.json" => {
            for recorded in read::<Vec<Recorded>>(folder, file)? {
                collect_paths(&recorded.answer, recorded.request.path, out);
            }
        }
        "defaults.json" => {
            for (name, settings) in read::<Map<String, Value>>(folder, file)? {
                collect_paths(&settings, name, out);
            }
        }
        _ => out.extend(std::fs::read_to_string(folder.join(file))?.lines().map(str::to_owned)),
    }
    Ok(())
}

fn collect_paths(value: &Value, at: String, out: &mut BTreeSet<String>) {
    for (name, field) in value.as_object().into_iter().flatten() {
        collect_paths(field, format!("{at}.{name}"), out);
    }
    for (number, item) in value.as_array().into_iter().flatten().enumerate() {
        collect_paths(item, format!("{at}[{number}]"), out);
    }
    out.insert(at);
}

#[test]
fn every_break_matches_something_that_was_recorded() -> anyhow::Result<()> {
    let list = std::fs::read_to_string(LIST)?;
    let mut lines_by_file: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for line in list.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (file, _) = line.split_once(": ").with_context(|| format!("not `FILE: PATTERN`: {line}"))?;
        lines_by_file.entry(file).or_default().push(line);
    }
    let mut unused = Vec::new();
    for (file, lines) in lines_by_file {
        let mut recorded = BTreeSet::new();
        collect_recorded(Path::new("released"), file, &mut recorded)?;
        for line in lines {
            let breaks = Breaks::parse(line.split_once(" was ").map_or(line, |(path, _)| path), file)?;
            if !recorded.iter().any(|name| breaks.contains(name)) {
                unused.push(line);
            }
        }
    }
    ensure!(unused.is_empty(), "delete these lines of {LIST}, which match nothing:\n{}", unused.join("\n"));
    Ok(())
}

#[test]
fn break_matches_whole_names_of_its_own_file() -> anyhow::Result<()> {
    let breaks = Breaks::parse("# a.txt: comment\na.txt: * takes .old\nb.txt: other\n", "a.txt")?;
    assert!(breaks.contains("put /v1/rules takes .old"));
    for name in ["put /v1/rules takes .older", "put /v1/rules takes bold", "other", "comment"] {
        assert!(!breaks.contains(name), "{name}");
    }
    Ok(())
}
