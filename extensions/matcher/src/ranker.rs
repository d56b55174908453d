//! Ranks entries by the classifier and by the words of their titles and answers.
//! Invariant: in an FAQ, the classifier alone decides whether to answer if its best entry has many phrasings.

use crate::entry_index::{IndexedEntry, Query};
use crate::model::SUGGESTION_SCORE_MIN;
use crate::sections::{self, CONFIDENCE_MAX, Classes, PassageScores};
use crate::vector_cache::CachingEmbedder;
use crate::{DEFAULT_THRESHOLD, Embedder, EntryIndex, Model, PassageVectors, Ranking, text};

/// From this many phrasings on, titles and answers lower the precision.
const MANY_PHRASINGS: usize = 5;
const CLASSIFIER_SHARE: f32 = 0.6;
const CONFIDENCE_PER_MARGIN: f32 = 2.5;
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

/// What a ranking may use besides the model and the index.
#[derive(Clone, Copy, Default)]
pub struct Scope<'a> {
    /// Which entries of the index count. Default: the model's classes.
    pub selected: Option<&'a [bool]>,
    pub vectors: Option<&'a PassageVectors>,
    /// The pages that the conversation is about, most likely first.
    pub pages: &'a [String],
}

impl Ranker<'_> {
    /// Like [`Ranker::rank_in`], among the model's classes.
    pub fn rank(&self, question: &str, embed: Option<&dyn Embedder>) -> Ranked {
        self.rank_in(Scope::default(), question, embed)
    }

    /// Ranks the model's classes, and the passages. Call it without `embed` first, and again if
    /// [`Ranked::needs_encoder`].
    pub fn rank_in(&self, scope: Scope<'_>, question: &str, embed: Option<&dyn Embedder>) -> Ranked {
        let embed = embed.map(CachingEmbedder::new);
        let embed = embed.as_ref().map(|embed| embed as &dyn Embedder);
        let (mut scores, used_encoder) = self.model.scores(question, f32::INFINITY, embed);
        let Some(index) = self.index else {
            return Ranked { ranking: self.model.ranking(&scores, used_encoder), is_combined: false };
        };
        // The model may be older than the index, so a class can be missing there, or no longer be selected.
        let is_selected = |position: &usize| scope.selected.is_none_or(|selected| selected[*position]);
        let position = |name: &String| index.positions.get(name).copied().filter(is_selected);
        let positions: Vec<Option<usize>> = self.model.classes.iter().map(position).collect();
        let mut is_class = vec![false; index.entries.len()];
        for (score, position) in scores.iter_mut().zip(&positions) {
            match position {
                Some(position) => is_class[*position] = true,
                None => *score = 0.0,
            }
        }
        let classes = Classes { model: self.model, scores, positions, used_encoder };
        let mut ranked = rank_faq(&classes, &index.literal_query(question, &is_class));

        let query = index.query(question, scope.selected.unwrap_or(&is_class));
        let encoder = scope.vectors.zip(embed).filter(|(vectors, embed)| vectors.encoder_hash() == embed.hash());
        let by_meaning = encoder.and_then(|(vectors, embed)| {
            Some(vectors.similarities(index, query.selected, &embed.encode(text::truncate(question)).ok()?))
        });
        let passages = PassageScores { by_words: query.bm25(), by_meaning };
        if needs_sections(&ranked.ranking, &query) {
            let ranking = sections::rank(&classes, &query, &passages, scope.pages);
            ranked = Ranked { is_combined: !ranking.is_exact, ranking };
        }
        ranked.ranking.passages = passages.best(index);
        ranked
    }
}

/// An entry that somebody wrote as an answer comes before the sections of pages, if it is sure.
fn needs_sections(ranking: &Ranking, query: &Query<'_>) -> bool {
    let EntryIndex { entries, positions, .. } = query.index;
    let is_sure = ranking.answer(DEFAULT_THRESHOLD).is_some_and(|best| !entries[positions[&best.name]].is_section);
    !is_sure && entries.iter().zip(query.selected).any(|(entry, is_selected)| entry.is_section && *is_selected)
}

/// Ranks the entries as the questions and answers of an FAQ.
fn rank_faq(Classes { model, scores, positions, used_encoder }: &Classes<'_>, query: &Query<'_>) -> Ranked {
    let index = query.index;
    let ranking = model.ranking(scores, *used_encoder);
    let best = ranking.matches.first();
    let has_many =
        best.is_some_and(|best| index.entries[index.positions[&best.name]].phrasings.len() >= MANY_PHRASINGS);
    if ranking.confidence >= 1.0 || has_many && best.is_some_and(|best| best.score >= SUGGESTION_SCORE_MIN) {
        return Ranked { ranking, is_combined: false };
    }
    let cover = query.cover();
    if cover.words.is_empty() {
        // Function words alone must not gain confidence.
        return Ranked { ranking, is_combined: false };
    }
    let combine = |(score, position): (&f32, &Option<usize>)| {
        CLASSIFIER_SHARE * score + (1.0 - CLASSIFIER_SHARE) * position.map_or(0.0, |at| cover.scores[at])
    };
    let scores: Vec<f32> = scores.iter().zip(positions).map(combine).collect();
    let mut combined = model.ranking(&scores, *used_encoder);
    if has_many {
        // The classifier has nothing to suggest, but an answer may contain the question's words.
        return Ranked { ranking: Ranking { confidence: 0.0, ..combined }, is_combined: false };
    }

    let is_contained = |words: &Vec<u32>| words.iter().all(|word| cover.words.binary_search(word).is_ok());
    let lacks_word = |entry: &IndexedEntry| !entry.phrasings.iter().any(is_contained);
    let first = combined.matches.first().map(|best| index.positions[&best.name]);
    let is_replaced = cover.unknown >= REPLACED_UNKNOWN_MIN && first.is_some_and(|at| lacks_word(&index.entries[at]));
    let uncovered = 1.0 - first.map_or(0.0, |at| cover.scores[at]);
    let penalty = UNCOVERED_PENALTY * uncovered + if is_replaced { REPLACED_PENALTY * cover.unknown } else { 0.0 };
    let score = |place: usize| combined.matches.get(place).map_or(0.0, |found| found.score);
    let confidence = (CONFIDENCE_PER_MARGIN * (score(0) - score(1) - penalty)).clamp(0.0, CONFIDENCE_MAX);
    // The encoder knows synonyms, which count as unknown words here.
    let is_same_best = best.map(|best| &best.name) == combined.matches.first().map(|best| &best.name);
    combined.confidence = if *used_encoder && is_same_best { confidence.max(ranking.confidence) } else { confidence };
    Ranked { ranking: combined, is_combined: true }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Class;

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
            let ranking = Ranker { model: &model, index }.rank(question, None).ranking;
            assert_eq!(Ranking { passages: Vec::new(), ..ranking }, model.rank(question, 0.3, None));
        }
        let ranking = Ranker { model: &model, index: Some(&index) }.rank("包邮吗", None).ranking;
        assert_eq!(ranking.plausible_matches()[0].name, "运费");
    }
}
