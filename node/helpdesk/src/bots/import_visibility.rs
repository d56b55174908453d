//! Decides who can read the entries of an imported file.

use bots::KnowledgeBase;
use knowledge::merge::Merged;
use knowledge::{Entry, Visibility};
use node_base::http::problem::Problem;
use std::collections::HashSet;

pub fn set(base: &KnowledgeBase, merged: &mut Merged, visibility: Visibility) -> Result<(), Problem> {
    for (name, entry) in &mut merged.entries {
        let old = base.entries.get(name);
        let was_unchanged = old == Some(entry);
        entry.set_visibility(visibility);
        entry.validate().map_err(|reason| Problem::refused(format!("{name}: {reason}")))?;
        merged.changed += usize::from(was_unchanged && old != Some(entry));
        if entry.is_flow() && visibility != Visibility::Bots {
            let result = if visibility == Visibility::Agents { "is turned off" } else { "is not published" };
            merged.warnings.push(format!("\"{name}\" {result}, because only bots run guided flows"));
        }
    }
    Ok(())
}

/// Keeps the new sections of an internal document internal. It is one if at least half of its stored entries are,
/// or if it is a copy of one under another name.
pub fn inherit(base: &KnowledgeBase, merged: &mut Merged, file_name: &str) {
    let names: HashSet<&String> = merged.entries.iter().map(|(name, _)| name).collect();
    let is_from_file =
        |entry: &Entry| !file_name.is_empty() && entry.source.as_ref().is_some_and(|origin| origin.page == file_name);
    let known = base.entries.iter().filter(|(name, entry)| names.contains(name) || is_from_file(entry));
    let internal = known.clone().filter(|(_, entry)| entry.agents_only).count();
    let is_internal = internal > 0 && internal * 2 >= known.count();
    if merged.added == 0 || !is_internal && !is_copy_of_internal(base.entries.iter(), &merged.entries) {
        return;
    }
    for (_, entry) in merged.entries.iter_mut().filter(|(name, _)| !base.entries.contains_key(name)) {
        entry.set_visibility(Visibility::Agents);
    }
    merged.warnings.insert(0, "the new entries are for agents only, like the earlier entries of this file".into());
}

/// Whether at least half of the entries have the name or the answer of an internal one. A merge has put the file's
/// name in parentheses after each name that was in use.
fn is_copy_of_internal<'a>(stored: impl Iterator<Item = (&'a String, &'a Entry)>, entries: &[(String, Entry)]) -> bool {
    let internal = stored.filter(|(_, entry)| entry.agents_only);
    let texts: HashSet<&str> = internal.flat_map(|(name, entry)| [name.as_str(), &entry.answer]).collect();
    let is_copy = |(name, entry): &&(String, Entry)| {
        texts.contains(entry.answer.as_str()) || name.match_indices(" (").any(|(at, _)| texts.contains(&name[..at]))
    };
    entries.iter().filter(is_copy).count() * 2 >= entries.len()
}

/// Names the stored entries that enter or leave the help center.
pub fn warn_of_publishing(base: &KnowledgeBase, merged: &mut Merged) {
    for (name, entry) in &merged.entries {
        if base.entries.get(name).is_some_and(|old| old.public != entry.public) {
            let change = if entry.public { "is published in" } else { "is removed from" };
            merged.warnings.push(format!("\"{name}\" {change} the help center"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renamed_handbook_is_recognized_by_names_or_answers() {
        let entry = |answer: &str| Entry { answer: answer.into(), ..Entry::default() };
        let stored = Entry { agents_only: true, ..entry("Four weeks") };
        let is_copy = |name: &str, answer| {
            is_copy_of_internal([(&"Severance".to_owned(), &stored)].into_iter(), &[(name.into(), entry(answer))])
        };
        assert!(is_copy("Severance (handbook (1))", "Six weeks"));
        assert!(is_copy("Leaving", "Four weeks"));
        assert!(!is_copy("Shipping (faq)", "Two days"));
    }
}
