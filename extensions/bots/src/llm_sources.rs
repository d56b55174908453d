//! Chooses the entries and passages that an LLM gets for a question.
//! Invariant: an LLM gets no entry for agents only, and neither the title nor the path of a page that has one,
//! because its text is written for a visitor.

use crate::KnowledgeBase;
use crate::base::applies_to_bot;
use knowledge::Entry;
use knowledge::article::to_chat;
use matcher::{Passage, Ranking};
use std::collections::BTreeSet;

/// How many entries an LLM gets for the visitor's previous question.
const EARLIER_ENTRIES_MAX: usize = 5;
/// Of a longer answer, an LLM gets only the passages that were found, each with this much of the text around it.
const WHOLE_ANSWER_BYTES_MAX: usize = 1_200;
/// This many of the first sources are sent whole up to a larger size.
const FIRST_SOURCES: usize = 4;
const FIRST_ANSWER_BYTES_MAX: usize = 4_000;
const AROUND_PASSAGE_BYTES: usize = 150;

/// The context that a follow-up question such as "how many days?" refers to.
#[derive(Debug, Clone, Default)]
pub struct LastTurn {
    /// The visitor's message before the question.
    pub question: String,
    /// The entries of the bot's last answer.
    pub entries: Vec<String>,
}

impl KnowledgeBase {
    /// If all entries fit the LLM's budget, it gets them in the same order each time, so that its provider can cache
    /// them. Otherwise it gets the closest to the question, best first, and those of the conversation's last turn.
    pub fn sources(&self, ranking: &Ranking, last: &LastTurn, bot: Option<&str>) -> Vec<llm::Source> {
        let is_usable = |name: &str| {
            let entry = self.entries.get(name).filter(|entry| entry.is_for_bots());
            entry.is_some_and(|entry| applies_to_bot(entry, bot) && (bot.is_some() || !entry.is_flow()))
        };
        let all = || self.entries.keys().filter(|name| is_usable(name)).map(|name| self.source(name, &[]));
        let searches: [Vec<&str>; 4] = [
            ranking.matches.iter().map(|found| found.name.as_str()).collect(),
            ranking.passages.iter().map(|passage| passage.entry.as_str()).collect(),
            last.entries.iter().map(String::as_str).collect(),
            self.index.search(&last.question, EARLIER_ENTRIES_MAX, is_usable),
        ];
        // The searches take turns, so that the long entries of one cannot use up the budget.
        let longest = searches.iter().map(Vec::len).max().unwrap_or_default();
        let closest = (0..longest).flat_map(|at| searches.iter().filter_map(move |names| names.get(at).copied()));
        if llm::Source::all_fit(all()) {
            let rank =
                |source: &llm::Source| closest.clone().position(|name| name == source.name).unwrap_or(usize::MAX);
            return all().map(|source| llm::Source { rank: rank(&source), ..source }).collect();
        }
        let mut seen = BTreeSet::new();
        let source = |(at, name): (usize, &str)| {
            let is_first = at < FIRST_SOURCES && self.entries[name].answer.len() <= FIRST_ANSWER_BYTES_MAX;
            let is_whole = is_first || last.entries.iter().any(|last| last == name);
            self.source(name, if is_whole { &[] } else { &ranking.passages })
        };
        closest.filter(|name| is_usable(name) && seen.insert(*name)).enumerate().map(source).collect()
    }

    fn source(&self, name: &str, passages: &[Passage]) -> llm::Source {
        let entry = &self.entries[name];
        let mut lines = Vec::new();
        if let Some(origin) = &entry.source {
            let path = Some(crate::pages::path(origin)).filter(|_| !origin.repeated && !origin.title.is_empty());
            let is_open = !self.pages.is_internal(origin);
            let others = origin.other_titles.iter().filter(|title| !self.pages.is_internal_title(&origin.name, title));
            let titles = [&origin.title].into_iter().chain(&path).filter(|_| is_open).chain(others);
            let titles: Vec<&str> = titles.map(String::as_str).filter(|title| !title.is_empty()).collect();
            lines.extend((!titles.is_empty()).then(|| format!("Page: {}", titles.join("; "))));
            lines.extend((!origin.headings.is_empty()).then(|| format!("Section: {}", origin.headings.join(" > "))));
        }
        lines.extend(entry.questions.first().cloned());
        let own = passages.iter().filter(|passage| passage.entry == name);
        let text = if entry.is_flow() { describe_flow(entry) } else { excerpt(&entry.answer, own) };
        lines.push(to_chat(&text).into_owned());
        llm::Source::new(name, lines.join("\n"))
    }
}

/// The passages may be from another revision of the answer.
fn excerpt<'a>(answer: &str, passages: impl Iterator<Item = &'a Passage>) -> String {
    let mut ranges: Vec<_> = passages.map(|passage| (passage.range.start, passage.range.end)).collect();
    if answer.len() <= WHOLE_ANSWER_BYTES_MAX || ranges.is_empty() {
        return answer.to_owned();
    }
    ranges.sort_unstable();
    let mut text = String::new();
    let mut done = 0;
    for (start, end) in ranges {
        let start = answer.floor_char_boundary(start.saturating_sub(AROUND_PASSAGE_BYTES)).max(done);
        let end = answer.floor_char_boundary(end + AROUND_PASSAGE_BYTES).max(start);
        text.extend([if start > done { " … " } else { "" }, &answer[start..end]]);
        done = end;
    }
    text + if done < answer.len() { " …" } else { "" }
}

/// What an LLM reads instead of a flow's answer, which is only a template.
fn describe_flow(entry: &Entry) -> String {
    let mut text = String::from("This is a procedure that the system runs.");
    for item in &entry.ask {
        text += &format!("\nValue \"{}\": {} {}", item.attribute, item.prompt, item.choices.join(" / "));
    }
    text
}
