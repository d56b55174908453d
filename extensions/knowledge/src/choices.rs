//! Finds the choice that a visitor's sentence selects.
//! Invariant: a choice that the sentence rejects, as in "I don't want a refund", is never selected.

use crate::detect;

const NEGATIONS: [&str; 12] = ["not", "no", "dont", "never", "neither", "nor", "without", "不", "别", "没", "无", "勿"];
/// A negation applies to a choice within this many words. Each Han character is a word.
const NEGATION_WORDS_MAX: usize = 5;
/// A negation also applies to a choice up to this many words before it, as in "a refund is not what I want".
const LATE_NEGATION_WORDS_MAX: usize = 2;
/// A negation does not reach past these words.
const TURNS: [&str; 6] = ["but", "so", "just", "但", "就", "只"];
const ALTERNATIVES: [&str; 3] = ["or", "或", "者"];

/// The choice that equals the text, or the only one that it names without rejecting it.
pub(crate) fn selected<'a>(choices: &'a [String], text: &str) -> Option<&'a String> {
    if let Some(exact) = choices.iter().find(|choice| choice.trim() == text.trim()) {
        return Some(exact);
    }
    let words = detect::words(text);
    let labels: Vec<(&String, Vec<String>)> =
        choices.iter().map(|choice| (choice, detect::words(choice))).filter(|(_, label)| !label.is_empty()).collect();
    if let Some((same, _)) = labels.iter().find(|(_, label)| *label == words) {
        return Some(same);
    }
    let clauses = text.split([',', '.', ';', '!', '?', '\n', '，', '。', '；', '！', '？']);
    let mut wanted: Vec<&String> = clauses.flat_map(|clause| wanted_in(&labels, &detect::words(clause))).collect();
    wanted.dedup();
    wanted.pop().filter(|_| wanted.is_empty())
}

fn wanted_in<'a>(labels: &[(&'a String, Vec<String>)], words: &[String]) -> Vec<&'a String> {
    let mut wanted = Vec::new();
    // The words since the last choice, and whether that one was rejected.
    let mut between: Vec<&str> = Vec::new();
    let mut is_rejected = false;
    let mut at = 0;
    while at < words.len() {
        let named = labels.iter().filter(|(_, label)| words[at..].starts_with(label));
        let Some((choice, label)) = named.max_by_key(|(_, label)| label.len()) else {
            between.push(&words[at]);
            at += 1;
            continue;
        };
        let is_alternative = !between.is_empty() && between.iter().all(|word| ALTERNATIVES.contains(word));
        let mut before = between.iter().rev().take(NEGATION_WORDS_MAX).take_while(|word| !TURNS.contains(word));
        is_rejected = (is_rejected && is_alternative) || before.any(|word| NEGATIONS.contains(word));
        if !is_rejected {
            wanted.push(*choice);
        }
        between.clear();
        at += label.len();
    }
    if !is_rejected && between.iter().take(LATE_NEGATION_WORDS_MAX).any(|word| NEGATIONS.contains(word)) {
        wanted.pop();
    }
    wanted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejected_choice_is_not_selected() {
        let choices = ["Refund", "Exchange", "No refund needed", "退款", "换货"].map(str::to_owned);
        for (text, choice) in [
            ("a refund please", Some("Refund")),
            ("I don't want a refund", None),
            ("I do not want a refund or exchange", None),
            ("I don't want a refund, I want an exchange", Some("Exchange")),
            ("not a refund but an exchange", Some("Exchange")),
            ("no, refund", Some("Refund")),
            ("it does not fit so refund it", Some("Refund")),
            ("thanks, no refund needed", Some("No refund needed")),
            ("refund or exchange", None),
            ("a refund is not what I want", None),
            ("exchange not refund", Some("Exchange")),
            ("我不想退款", None),
            ("退款就不用了", None),
            ("不要退款要换货", Some("换货")),
            ("不合适，退款吧", Some("退款")),
            ("", None),
        ] {
            assert_eq!(selected(&choices, text).map(String::as_str), choice, "{text}");
        }
    }
}
