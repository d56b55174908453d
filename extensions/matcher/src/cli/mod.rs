//! The commands `everdesk knowledge train` and `everdesk knowledge try`. Neither needs a node.

mod entries;
mod questions;

#[doc(hidden)]
pub use questions::{fuzz as fuzz_questions, fuzz_seeds as question_seeds};

use std::collections::HashMap;
use std::io::{Read, Write};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use encoder::Encoder;
use icu_normalizer::ComposingNormalizerBorrowed;

use crate::{
    Class, DEFAULT_THRESHOLD, Embedder, EntryIndex, MODEL_BYTES_MAX, Model, Question, Ranker, Report, evaluate,
};

/// The size limit of a file of questions.
const QUESTIONS_BYTES_MAX: usize = 32 << 20;

#[derive(Debug, clap::Args)]
pub struct TrainArgs {
    /// Labeled questions to train on: CSV, or JSON Lines with "text" and "label"
    #[arg(long, value_name = "FILE")]
    pub train: PathBuf,
    /// The model file to write
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
    /// The folder of an installed encoder, or of a Hugging Face or ONNX model. Without it, the model uses words only
    #[arg(long, value_name = "DIR")]
    pub encoder: Option<PathBuf>,
    /// The confidence that an answer needs, from 0 to 1. It is saved in the model file
    #[arg(long, value_name = "X", default_value_t = DEFAULT_THRESHOLD, value_parser = parse_threshold)]
    pub threshold: f32,
    /// Train on only the first K questions of each label
    #[arg(long, value_name = "K")]
    pub per_label: Option<NonZeroUsize>,
}

#[derive(Debug, clap::Args)]
pub struct TryArgs {
    /// Labeled questions to train on: CSV, or JSON Lines with "text" and "label"
    #[arg(long, value_name = "FILE", required_unless_present_any = ["model", "entries"], conflicts_with = "model")]
    pub train: Option<PathBuf>,
    /// Entries to rank as a bot does, instead of --train: JSON or JSON Lines with "name", "questions" and "answer"
    #[arg(long, value_name = "FILE", conflicts_with_all = ["train", "model"])]
    pub entries: Option<PathBuf>,
    /// A model file from `everdesk knowledge train`, instead of --train
    #[arg(long, value_name = "FILE")]
    pub model: Option<PathBuf>,
    /// Questions to test with, in the same format. A question without a label should get no answer
    #[arg(long, value_name = "FILE")]
    pub test: PathBuf,
    /// The folder of an installed encoder, or of a Hugging Face or ONNX model. Without it, only words are matched
    #[arg(long, value_name = "DIR")]
    pub encoder: Option<PathBuf>,
    /// Train on only the first K questions of each label
    #[arg(long, value_name = "K", conflicts_with = "model")]
    pub per_label: Option<NonZeroUsize>,
    /// Print the results as JSON
    #[arg(long)]
    pub json: bool,
}

pub fn train(args: TrainArgs) -> Result<()> {
    let classes = read_classes(&args.train, args.per_label)?;
    let encoder = open_encoder(args.encoder.as_deref())?;
    let mut model = Model::train(&classes, encoder.as_deref())?;
    model.set_threshold(args.threshold);
    let (bytes, out) = (model.to_bytes(), args.out.display());
    std::fs::write(&args.out, &bytes).with_context(|| format!("cannot write {out}"))?;
    let (entries, kib) = (classes.len(), bytes.len().div_ceil(1024));
    let phrasings: usize = classes.iter().map(|class| class.phrasings.len()).sum();
    Ok(writeln!(std::io::stdout(), "Wrote {out} ({kib} KiB). Entries: {entries}. Phrasings: {phrasings}.")?)
}

pub fn try_model(args: TryArgs) -> Result<()> {
    let mut questions = read_questions(&args.test)?;
    let encoder = open_encoder(args.encoder.as_deref())?;
    let (model, index) = match (&args.model, &args.train, &args.entries) {
        (Some(file), ..) => (read_model(file, encoder.as_deref())?, None),
        (None, Some(file), _) => (Model::train(&read_classes(file, args.per_label)?, encoder.as_deref())?, None),
        (None, None, Some(file)) => {
            let (classes, index) = read_entries(file, args.per_label)?;
            (Model::train(&classes, encoder.as_deref())?, Some(index))
        }
        (None, None, None) => bail!("pass --entries, --train or --model"),
    };
    let known: HashMap<_, _> = model.classes().iter().map(|name| (label_key(name), name)).collect();
    let mut unknown = Vec::new();
    for label in questions.iter_mut().filter_map(|question| question.label.as_mut()) {
        match known.get(&label_key(label)) {
            Some(name) => label.clone_from(name),
            None => unknown.push(&*label),
        }
    }
    if let Some(example) = unknown.first() {
        let count = unknown.len();
        eprintln!(
            "warning: test questions with a label that was not trained count as wrong: {count}, such as {example:?}"
        );
    }
    let report = evaluate(Ranker { model: &model, index: index.as_ref() }, &questions, encoder.as_deref());
    let mut out = std::io::stdout().lock();
    if args.json {
        return Ok(writeln!(out, "{}", serde_json::to_string_pretty(&report)?)?);
    }
    Ok(print_report(&mut out, &report)?)
}

fn print_report(out: &mut impl Write, report: &Report) -> std::io::Result<()> {
    let percent = |value: Option<f64>| value.map_or("-".to_owned(), |value| format!("{value:.1}%"));
    writeln!(out, "Questions: {}", report.questions)?;
    writeln!(out, "Correct entry first: {}", percent(report.top1_percent))?;
    writeln!(out, "Correct entry in the top 3: {}", percent(report.top3_percent))?;
    writeln!(out, "Correct entry sent or suggested: {}", percent(report.sent_or_suggested_percent))?;
    writeln!(out, "\nThreshold  Coverage  Precision")?;
    for row in &report.thresholds {
        let (coverage, precision) = (percent(row.coverage_percent), percent(row.precision_percent));
        writeln!(out, "{:>9.1}  {coverage:>8}  {precision:>9}", row.threshold)?;
    }
    if !report.confused.is_empty() {
        writeln!(out, "\nMost often confused:")?;
    }
    for item in &report.confused {
        writeln!(out, "{:>5}  expected {:?}, got {:?}: {:?}", item.count, item.expected, item.got, item.example)?;
    }
    Ok(())
}

fn open_encoder(directory: Option<&Path>) -> Result<Option<Box<dyn Embedder>>> {
    let Some(directory) = directory else { return Ok(None) };
    let encoder =
        Encoder::open(directory).with_context(|| format!("cannot open the encoder {}", directory.display()))?;
    Ok(Some(Box::new(encoder)))
}

fn read_model(file: &Path, encoder: Option<&dyn Embedder>) -> Result<Model> {
    let bytes = read_limited(file, MODEL_BYTES_MAX)?;
    let model = Model::from_bytes(&bytes).with_context(|| format!("cannot read {}", file.display()))?;
    match (model.encoder_hash(), encoder.map(Embedder::hash)) {
        (Some(_), None) => eprintln!("warning: the model was trained with an encoder; pass --encoder to use it"),
        (None, Some(_)) => bail!("the model was trained without an encoder; omit --encoder or train it again"),
        (Some(trained), Some(given)) if trained != given => {
            bail!("the model was trained with another encoder ({trained}); pass that one or train it again")
        }
        _ => {}
    }
    Ok(model)
}

/// Groups the labeled questions by label, in the order of the file.
fn read_classes(file: &Path, per_label: Option<NonZeroUsize>) -> Result<Vec<Class>> {
    let mut classes = Vec::new();
    let mut positions = HashMap::new();
    for Question { text, label } in read_questions(file)? {
        let Some(label) = label else { continue };
        let position = *positions.entry(label_key(&label)).or_insert_with(|| {
            classes.push(Class { name: label, phrasings: Vec::new() });
            classes.len() - 1
        });
        let phrasings = &mut classes[position].phrasings;
        if per_label.is_none_or(|limit| phrasings.len() < limit.get()) {
            phrasings.push(text);
        }
    }
    ensure!(!classes.is_empty(), "{} has no labeled questions; add a \"label\" column or field", file.display());
    Ok(classes)
}

fn read_entries(file: &Path, per_label: Option<NonZeroUsize>) -> Result<(Vec<Class>, EntryIndex)> {
    let mut entries = entries::parse(&read_limited(file, QUESTIONS_BYTES_MAX)?)
        .with_context(|| format!("cannot read {}", file.display()))?;
    entries.iter_mut().for_each(|entry| entry.questions.truncate(per_label.map_or(usize::MAX, NonZeroUsize::get)));
    let index = EntryIndex::new(entries.iter().map(|it| (it.name.as_str(), &it.questions[..], it.answer.as_str())));
    Ok((entries.into_iter().map(|entry| Class { name: entry.name, phrasings: entry.questions }).collect(), index))
}

/// Labels that differ only in case, character width or a final period are the same label.
fn label_key(label: &str) -> String {
    ComposingNormalizerBorrowed::new_nfkc().normalize(label).trim_end_matches(['.', '。']).to_lowercase()
}

fn read_questions(file: &Path) -> Result<Vec<Question>> {
    questions::parse(&read_limited(file, QUESTIONS_BYTES_MAX)?)
        .with_context(|| format!("cannot read {}", file.display()))
}

fn read_limited(file: &Path, limit: usize) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(file).and_then(|opened| opened.take(limit as u64 + 1).read_to_end(&mut bytes));
    read.with_context(|| format!("cannot read {}", file.display()))?;
    ensure!(bytes.len() <= limit, "{} is larger than the limit of {} MiB", file.display(), limit >> 20);
    Ok(bytes)
}

fn parse_threshold(text: &str) -> Result<f32, &'static str> {
    text.parse().ok().filter(|value| (0.0..=1.0).contains(value)).ok_or("must be a number from 0 to 1")
}
