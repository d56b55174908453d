//! The knowledge base of bots: its entries, their import from files, the Markdown of answers, and rules that classify
//! a visitor's message. Everything here is a pure function.

pub mod article;
pub mod charset;
mod choices;
pub mod detect;
mod entry;
mod flow;
#[doc(hidden)]
pub mod fuzzing;
pub mod html;
mod import;
pub mod markdown;
pub mod merge;
mod value_type;

pub use detect::Pattern;
pub use entry::{
    ACTIONS_MAX, Action, ENTRIES_MAX, ENTRY_BYTES_MAX, Entry, EntryHandoff, NAME_BYTES_MAX, Origin, PAGE_BYTES_MAX,
    QUESTION_BYTES_MAX, QUESTIONS_MAX, Visibility, check_category, check_name,
};
pub use flow::{Button, Prompt};
pub use import::{
    CSV_DELIMITERS, Content, CsvField, FILE_BYTES_MAX, ImportError, ImportOptions, Imported, Parsed, csv_fields,
    decode_text, import, parse,
};
pub use import::{PageLink, PageLinks, RobotsTag, gunzip, page_links};
pub use value_type::{ValueType, without_rejected};

/// Returns the entries of the demo shop, in English and Chinese, with their names.
pub fn demo_entries() -> Vec<(String, Entry)> {
    read_demo(include_str!("../demo.json"))
}

/// Returns the demo shop's guided flows.
pub fn demo_flows() -> Vec<(String, Entry)> {
    read_demo(include_str!("../demo-flows.json"))
}

fn read_demo(json: &str) -> Vec<(String, Entry)> {
    let entries: serde_json::Map<_, _> = serde_json::from_str(json).expect("a test reads the same file");
    let parse = |entry| serde_json::from_value(entry).expect("a test reads the same file");
    entries.into_iter().map(|(name, entry)| (name, parse(entry))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn demo_entries_are_valid_and_reach_the_knowledge_step() {
        let entries = demo_entries();
        let chinese = entries.iter().filter(|(_, entry)| detect::is_chinese(&entry.answer)).count();
        assert_eq!((entries.len(), chinese), (32, 16));
        let mut seen = std::collections::HashSet::new();
        let flows = demo_flows();
        for (name, entry) in entries.iter().chain(&flows) {
            assert_eq!((check_name(name), entry.validate()), (Ok(name.as_str()), Ok(())));
            assert!((8..=12).contains(&entry.questions.len()), "{name}");
            for question in &entry.questions {
                assert!(seen.insert(question), "{question}");
                assert!(!detect::requests_human(question) && !detect::is_upset(question), "{question}");
                assert_eq!(detect::Phrases::default().classify(question), None, "{question}");
            }
        }
    }
}
