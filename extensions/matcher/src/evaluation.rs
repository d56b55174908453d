//! Measures a model's accuracy on labeled questions, or on a knowledge base's own phrasings.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::train::distinct_phrasings;
use crate::vector_cache::CachingEmbedder;
use crate::{Class, Embedder, EntryIndex, Error, Model, Ranker, text};

const THRESHOLDS: [f64; 9] = [0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9];
const CONFUSIONS_MAX: usize = 10;

const FOLDS: usize = 5;
/// Cross-validation skips folds once it has trained on this many phrasings in total.
const TRAINED_PHRASINGS_MAX: usize = 10_000;
const FOLD_QUESTIONS_MAX: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    pub text: String,
    /// The class that answers it, or `None` if no class should.
    pub label: Option<String>,
}

/// A percentage is `None` if there was nothing to count.
#[derive(Clone, Debug, PartialEq, Serialize, utoipa::ToSchema)]
#[schema(as = BotEvaluation)]
pub struct Report {
    /// All questions, with or without a label.
    pub questions: usize,
    /// Of the labeled questions, those whose class is ranked first.
    pub top1_percent: Option<f64>,
    pub top3_percent: Option<f64>,
    /// Of the labeled questions, those whose class is sent or suggested at the model's threshold.
    pub sent_or_suggested_percent: Option<f64>,
    pub thresholds: Vec<ThresholdRow>,
    /// The most frequent mistakes first.
    pub confused: Vec<Confusion>,
}

#[derive(Clone, Debug, PartialEq, Serialize, utoipa::ToSchema)]
#[schema(as = BotThresholdRow)]
pub struct ThresholdRow {
    pub threshold: f64,
    /// Of the labeled questions, those that get an answer.
    pub coverage_percent: Option<f64>,
    /// Of the labeled questions, those that get the correct answer.
    pub correct_percent: Option<f64>,
    /// Of all answers, those that are correct. An answer to a question without a label is wrong.
    pub precision_percent: Option<f64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, utoipa::ToSchema)]
#[schema(as = BotConfusion)]
pub struct Confusion {
    pub expected: String,
    pub got: String,
    pub count: usize,
    pub example: String,
}

/// Ranks each question as a bot would. Top 1, top 3 and the confusions use the model's own threshold.
pub fn evaluate(ranker: Ranker<'_>, questions: &[Question], embed: Option<&dyn Embedder>) -> Report {
    let mut tally = Tally::default();
    for question in questions {
        tally.add(ranker, &question.text, question.label.as_deref(), embed);
    }
    tally.report()
}

/// Runs five-fold cross-validation: each fold holds out a fifth of the phrasings and tests on them.
///
/// A class's only phrasing is never held out. A large knowledge base is trained fewer times and tested on a sample.
/// `answers` has each class's answer. If it is empty, only the classifier is tested.
pub fn cross_validate(classes: &[Class], answers: &[&str], embed: Option<&dyn Embedder>) -> Result<Report, Error> {
    let memo = embed.map(CachingEmbedder::new);
    let embed = memo.as_ref().map(|memo| memo as &dyn Embedder);
    let phrasings: Vec<Vec<&str>> =
        classes.iter().map(|class| distinct_phrasings(class).map(|(text, _)| text).collect()).collect();
    let total: usize = phrasings.iter().map(Vec::len).sum();
    let mut tally = Tally::default();
    let mut trained = 0;
    for fold in 0..FOLDS {
        let mut held_out = Vec::new();
        for (class, own) in phrasings.iter().enumerate().filter(|(_, own)| own.len() > 1) {
            held_out.extend((0..own.len()).filter(|at| (class + at) % FOLDS == fold).map(|at| (class, at)));
        }
        if held_out.is_empty() || trained >= TRAINED_PHRASINGS_MAX {
            continue;
        }
        trained += total;
        fastrand::Rng::with_seed(0).shuffle(&mut held_out);
        held_out.truncate(FOLD_QUESTIONS_MAX);
        held_out.sort_unstable();
        let without_held_out = |(class, own): (usize, &Vec<&str>)| {
            let kept = (0..own.len()).filter(|&at| held_out.binary_search(&(class, at)).is_err());
            Class { name: classes[class].name.clone(), phrasings: kept.map(|at| own[at].to_owned()).collect() }
        };
        let kept: Vec<Class> = phrasings.iter().enumerate().map(without_held_out).collect();
        let model = Model::train(&kept, embed)?;
        let entries = kept.iter().zip(answers).map(|(it, answer)| (it.name.as_str(), &it.phrasings[..], *answer));
        let index = (!answers.is_empty()).then(|| EntryIndex::new(entries));
        let ranker = Ranker { model: &model, index: index.as_ref() };
        for &(class, at) in &held_out {
            tally.add(ranker, phrasings[class][at], Some(&classes[class].name), embed);
        }
    }
    Ok(tally.report())
}

#[derive(Default)]
struct Tally {
    questions: usize,
    labeled: usize,
    top1: usize,
    top3: usize,
    sent_or_suggested: usize,
    answers: [Answers; THRESHOLDS.len()],
    confused: BTreeMap<(String, String), Confusion>,
}

#[derive(Default)]
struct Answers {
    all: usize,
    labeled: usize,
    correct: usize,
}

impl Tally {
    fn add(&mut self, ranker: Ranker<'_>, text: &str, label: Option<&str>, embed: Option<&dyn Embedder>) {
        // The threshold decides whether the encoder runs, so both rankings are needed.
        let (by_words, by_both) = (ranker.rank(text, None), ranker.rank(text, embed));
        let ranking = |threshold| if by_words.needs_encoder(threshold) { &by_both.ranking } else { &by_words.ranking };
        self.questions += 1;
        for (threshold, answers) in THRESHOLDS.iter().zip(&mut self.answers) {
            if let Some(answer) = ranking(*threshold as f32).answer(*threshold as f32) {
                answers.all += 1;
                answers.labeled += usize::from(label.is_some());
                answers.correct += usize::from(label == Some(&answer.name));
            }
        }
        let Some(label) = label else { return };
        let threshold = ranker.model.threshold();
        let (decided, matches) = (ranking(threshold), &ranking(threshold).matches);
        let offered = decided.answer(threshold).map_or(decided.plausible_matches(), std::slice::from_ref);
        self.sent_or_suggested += usize::from(offered.iter().any(|found| found.name == label));
        self.labeled += 1;
        self.top3 += usize::from(matches.iter().take(3).any(|found| found.name == label));
        let Some(first) = matches.first() else { return };
        if first.name == label {
            self.top1 += 1;
            return;
        }
        let confusion = self.confused.entry((label.to_owned(), first.name.clone()));
        let example = text::truncate(text).to_owned();
        confusion
            .or_insert(Confusion { expected: label.to_owned(), got: first.name.clone(), count: 0, example })
            .count += 1;
    }

    fn report(self) -> Report {
        let row = |(threshold, answers): (f64, &Answers)| ThresholdRow {
            threshold,
            coverage_percent: percent(answers.labeled, self.labeled),
            correct_percent: percent(answers.correct, self.labeled),
            precision_percent: percent(answers.correct, answers.all),
        };
        let mut confused: Vec<_> = self.confused.into_values().collect();
        confused.sort_by_key(|confusion| std::cmp::Reverse(confusion.count));
        confused.truncate(CONFUSIONS_MAX);
        Report {
            questions: self.questions,
            top1_percent: percent(self.top1, self.labeled),
            top3_percent: percent(self.top3, self.labeled),
            sent_or_suggested_percent: percent(self.sent_or_suggested, self.labeled),
            thresholds: THRESHOLDS.into_iter().zip(&self.answers).map(row).collect(),
            confused,
        }
    }
}

/// Rounded to one decimal.
fn percent(part: usize, whole: usize) -> Option<f64> {
    (whole > 0).then(|| (1000.0 * part as f64 / whole as f64).round() / 10.0)
}
