//! Reads the list of intended breaks with earlier releases.

use regex::RegexSet;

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

#[test]
fn break_matches_whole_names_of_its_own_file() -> anyhow::Result<()> {
    let breaks = Breaks::parse("# a.txt: comment\na.txt: * takes .old\nb.txt: other\n", "a.txt")?;
    assert!(breaks.contains("put /v1/rules takes .old"));
    for name in ["put /v1/rules takes .older", "put /v1/rules takes bold", "other", "comment"] {
        assert!(!breaks.contains(name), "{name}");
    }
    Ok(())
}
