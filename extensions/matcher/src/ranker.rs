//! Ranks entries by the classifier and by the words of their titles and answers.
//! Invariant: if the classifier's best entry has many phrasings, the classifier alone decides whether to answer.

use crate::entry_index::IndexedEntry;
use crate::model::SUGGESTION_SCORE_MIN;
use crate::{Embedder, EntryIndex, Model, Ranking, text};

/// From this many phrasings on, titles and answers lower the precision.
const MANY_PHRASINGS: usize = 5;
const CLASSIFIER_SHARE: f32 = 0.6;
const CONFIDENCE_PER_MARGIN: f32 = 2.5;
/// Only the classifier reaches 1, so a threshold of 1 still requires a phrasing.
const CONFIDENCE_MAX: f32 = 0.99;
/// What the margin loses if the best entry has none of the question's words, whether or not another entry has them.
const UNCOVERED_PENALTY: f32 = 0.1;
/// "Privacy policy" is not "return policy". If this share of the words is unknown, and the question lacks a word of
/// each of the entry's phrasings, it has probably replaced the main word.
const REPLACED_UNKNOWN_MIN: f32 = 0.3;
const REPLACED_PENALTY: f32 = 1.5;
/// The encoder also checks an answer from titles and answers that is this close to the threshold.
const ENCODER_CHECK_MARGIN: f32 = 0.2;

/// A model, and the entries that it was trained on. Without an index, as for a model file, only the model counts.
#[derive(Clone, Copy)]
pub struct Ranker<'a> {
    pub model: &'a Model,
    pub index: Option<&'a EntryIndex>,
}

/// A ranking, and whether titles and answers decided it.
pub struct Ranked {
    pub ranking: Ranking,
    is_combined: bool,
}

impl Ranked {
    /// For a ranking by words: whether it is too unsure to be used without the encoder.
    pub fn needs_encoder(&self, threshold: f32) -> bool {
        self.ranking.answer(threshold + if self.is_combined { ENCODER_CHECK_MARGIN } else { 0.0 }).is_none()
    }
}

impl Ranker<'_> {
    /// Ranks the model's classes. Call it without `embed` first, and again if [`Ranked::needs_encoder`].
    pub fn rank(&self, question: &str, embed: Option<&dyn Embedder>) -> Ranked {
        let (scores, used_encoder) = self.model.scores(question, f32::INFINITY, embed);
        let ranking = self.model.ranking(&scores, used_encoder);
        let Some(index) = self.index.filter(|_| ranking.confidence < 1.0) else {
            return Ranked { ranking, is_combined: false };
        };
        let entry = |name: &str| index.positions.get(name).map(|&position| &index.entries[position]);
        let best = ranking.matches.first();
        let has_many = best.and_then(|best| entry(&best.name)).is_some_and(|it| it.phrasings.len() >= MANY_PHRASINGS);
        if has_many && best.is_some_and(|best| best.score >= SUGGESTION_SCORE_MIN) {
            return Ranked { ranking, is_combined: false };
        }

        // The model may be older than the index, so a class can be missing there.
        let positions: Vec<Option<usize>> =
            self.model.classes.iter().map(|name| index.positions.get(name).copied()).collect();
        let mut selected = vec![false; index.entries.len()];
        positions.iter().flatten().for_each(|&position| selected[position] = true);
        let cover = index.cover(&text::key(question), &selected);
        if cover.words.is_empty() {
            // Function words alone must not gain confidence.
            return Ranked { ranking, is_combined: false };
        }
        let combine = |(score, position): (&f32, &Option<usize>)| {
            CLASSIFIER_SHARE * score + (1.0 - CLASSIFIER_SHARE) * position.map_or(0.0, |at| cover.scores[at])
        };
        let scores: Vec<f32> = scores.iter().zip(&positions).map(combine).collect();
        let mut combined = self.model.ranking(&scores, used_encoder);
        if has_many {
            // The classifier has nothing to suggest, but an answer may contain the question's words.
            return Ranked { ranking: Ranking { confidence: 0.0, ..combined }, is_combined: false };
        }

        let is_contained = |words: &Vec<u32>| words.iter().all(|word| cover.words.binary_search(word).is_ok());
        let lacks_word = |entry: &IndexedEntry| !entry.phrasings.iter().any(is_contained);
        let first = combined.matches.first().and_then(|best| index.positions.get(&best.name).copied());
        let is_replaced =
            cover.unknown >= REPLACED_UNKNOWN_MIN && first.is_some_and(|at| lacks_word(&index.entries[at]));
        let uncovered = 1.0 - first.map_or(0.0, |at| cover.scores[at]);
        let penalty = UNCOVERED_PENALTY * uncovered + if is_replaced { REPLACED_PENALTY * cover.unknown } else { 0.0 };
        let score = |place: usize| combined.matches.get(place).map_or(0.0, |found| found.score);
        let confidence = (CONFIDENCE_PER_MARGIN * (score(0) - score(1) - penalty)).clamp(0.0, CONFIDENCE_MAX);
        // The encoder knows synonyms, which count as unknown words here.
        let is_same_best = best.map(|best| &best.name) == combined.matches.first().map(|best| &best.name);
        combined.confidence =
            if used_encoder && is_same_best { confidence.max(ranking.confidence) } else { confidence };
        Ranked { ranking: combined, is_combined: true }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Class, DEFAULT_THRESHOLD};

    const FAQ: [(&str, &str, &str); 5] = [
        ("Returns", "What is your return policy?", "Send items back within 30 days for a refund."),
        ("Shipping", "How much does shipping cost?", "Delivery is free above 50 euros."),
        ("Payment", "Which payment methods do you accept?", "We take Visa, PayPal and Klarna."),
        ("支付", "支持哪些支付方式", "微信和支付宝。"),
        ("运费", "运费是多少", "满99元包邮。"),
    ];

    fn faq(copies: usize) -> (Model, EntryIndex) {
        let class = |(name, question, _): (&str, &str, &str)| Class {
            name: name.into(),
            phrasings: vec![question.into(); copies],
        };
        let classes = FAQ.map(class);
        let entries = classes.iter().zip(FAQ).map(|(class, (name, _, answer))| (name, &class.phrasings[..], answer));
        (Model::train(&classes, None).unwrap(), EntryIndex::new(entries))
    }

    #[test]
    fn answers_count_and_a_replaced_main_word_prevents_an_answer() {
        let (model, index) = faq(1);
        let ranker = Ranker { model: &model, index: Some(&index) };
        for (question, expected) in [
            ("do you take PayPal?", Some("Payment")),
            ("Klarna?", Some("Payment")),
            ("包邮吗", Some("运费")),
            ("return policy", Some("Returns")),
            ("What is your privacy policy?", None),
            ("How much does the jacket cost?", None),
            ("支持哪些语言", None),
            ("what is it?", None),
            ("???", None),
        ] {
            let ranking = ranker.rank(question, None).ranking;
            let answer = ranking.answer(DEFAULT_THRESHOLD).map(|found| found.name.as_str());
            assert_eq!(answer, expected, "{question}: {ranking:?}");
        }
        assert!(!ranker.rank(FAQ[0].1, None).needs_encoder(1.0));
    }

    #[test]
    fn another_entrys_word_prevents_an_answer_but_details_do_not() {
        let (model, index) = faq(1);
        let ranker = Ranker { model: &model, index: Some(&index) };
        let answer = |question: &str| ranker.rank(question, None).ranking.answer(DEFAULT_THRESHOLD).cloned();
        assert_eq!(answer("how much is the refund?"), None);
        assert_eq!(answer("what's the return policy for damaged camping gas stoves?").unwrap().name, "Returns");
    }

    #[test]
    fn classifier_decides_for_model_files_and_many_phrasings() {
        let (model, index) = faq(MANY_PHRASINGS);
        let question = "What is your privacy policy?";
        for index in [None, Some(&index)] {
            assert_eq!(Ranker { model: &model, index }.rank(question, None).ranking, model.rank(question, 0.3, None));
        }
        let ranking = Ranker { model: &model, index: Some(&index) }.rank("包邮吗", None).ranking;
        assert_eq!(ranking.plausible_matches()[0].name, "运费");
    }
}
