//! Generates a knowledge base, and the first questions of visitors.
//! Invariant: the same seed generates the same questions.

use fastrand::Rng;
use serde_json::{Value, json};

const ACTIONS: &str = "change cancel renew check print download update delete transfer extend activate reset share find \
    verify pause restore upgrade replace register export hide confirm copy unlock";
const THINGS: &str = "warranty invoice password subscription address manual license receipt settings backup contract \
    label profile firmware insurance voucher schedule history reminder certificate";
const PRODUCTS: &str = "laptop phone camera printer router watch tablet speaker monitor scooter fridge oven heater \
    drone console keyboard projector bicycle thermostat dishwasher";

/// The share of questions that nobody else asks.
const UNIQUE_PERCENT: u8 = 15;

/// The three phrasings of an entry.
pub(super) fn phrasings(entry: usize) -> [String; 3] {
    let mut rest = entry;
    let [action, thing, product] = [ACTIONS, THINGS, PRODUCTS].map(|words| {
        let words: Vec<&str> = words.split_whitespace().collect();
        let word = words[rest % words.len()];
        rest /= words.len();
        word
    });
    [
        format!("How do I {action} the {thing} of my {product}?"),
        format!("Can I {action} my {product} {thing}?"),
        format!("I need to {action} the {thing} for a {product}."),
    ]
}

/// Generates a knowledge base file to import. The first 10,000 entries are all different.
pub fn knowledge_base(entries: usize) -> Value {
    let entry = |number| {
        let answer =
            format!("Open **Help > Article {number}** and follow the steps there. It takes about two minutes.");
        json!({ "name": format!("Article {number}"), "questions": phrasings(number), "answer": answer })
    };
    (0..entries).map(entry).collect()
}

/// Generates `count` questions about the first `entries` entries.
/// Entry n is asked about 1/n as often as the first. Its three phrasings have shares of 60%, 25% and 15%.
/// Questions come as written, in lower case, without the final punctuation, or with both changes.
/// A unique question also has a greeting and a number. It always ends in a question mark, so that a bot without a
/// matching entry responds at once instead of waiting for more text.
pub fn mix(entries: usize, count: usize) -> Vec<String> {
    let (mut rng, mut total) = (Rng::with_seed(1), 0.0);
    let add = |rank| {
        total += 1.0 / rank as f64;
        total
    };
    let weights: Vec<f64> = (1..=entries).map(add).collect();
    let question = |number| {
        let at = rng.f64() * total;
        let [first, second, third] = phrasings(weights.partition_point(|weight| *weight < at));
        let mut text = match rng.u8(..100) {
            0..60 => first,
            60..85 => second,
            _ => third,
        };
        if rng.bool() {
            text = text.to_lowercase();
        }
        if rng.bool() {
            text.pop();
        }
        if rng.u8(..100) < UNIQUE_PERCENT {
            format!("Hello, this is customer {number}. {}?", text.trim_end_matches(['?', '.']))
        } else {
            text
        }
    };
    (0..count).map(question).collect()
}

/// For each question, whether an earlier one differs only in case and final punctuation.
/// This gives the upper bound for the hits of the answer cache.
pub fn repeats(questions: &[String]) -> Vec<bool> {
    let mut seen = std::collections::HashSet::new();
    questions.iter().map(|text| !seen.insert(text.trim_end_matches(['?', '.']).to_lowercase())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_phrasings_in_the_largest_knowledge_base_differ() {
        let all: Vec<String> = (0..10_000).flat_map(phrasings).collect();
        assert!(!repeats(&all).contains(&true));
    }

    #[test]
    fn only_unique_questions_are_new_with_a_single_entry() {
        let new = repeats(&mix(1, 10_000)).into_iter().filter(|is_repeat| !is_repeat).count();
        assert!((1_400..1_600).contains(&new), "{new}");
    }
}
