//! The `train` and `try` commands.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use matcher::Model;
use matcher::cli::{self, TrainArgs, TryArgs};

use crate::shop;

fn shop_file(name: &str) -> PathBuf {
    std::env::current_dir().expect("the package directory exists").join("tests/matcher/shop").join(name)
}

fn try_args(model: PathBuf) -> TryArgs {
    TryArgs {
        train: None,
        entries: None,
        model: Some(model),
        test: shop_file("test.csv"),
        encoder: None,
        per_label: None,
        json: false,
    }
}

#[test]
fn train_uses_only_the_first_questions_of_each_label() {
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("shop.model");
    let (train, per_label) = (shop_file("train.csv"), NonZeroUsize::new(2));
    cli::train(TrainArgs { train, out: out.clone(), encoder: None, threshold: 0.5, per_label }).unwrap();

    let mut classes = shop();
    classes.iter_mut().for_each(|class| class.phrasings.truncate(2));
    let mut expected = Model::train(&classes, None).unwrap();
    expected.set_threshold(0.5);
    assert!(std::fs::read(&out).unwrap() == expected.to_bytes());
    cli::try_model(try_args(out)).unwrap();
}

#[test]
fn try_command_reports_invalid_model_file() {
    let error = format!("{:#}", cli::try_model(try_args(shop_file("train.csv"))).unwrap_err());
    assert!(error.contains("train.csv: this is not a model file"), "{error}");
}

#[test]
fn try_needs_the_encoder_that_the_model_was_trained_with() {
    let directory = tempfile::tempdir().unwrap();
    let [first, second] = [1, 2].map(|seed| {
        let folder = directory.path().join(seed.to_string());
        encoder::testing::write_tiny_model(&folder, seed).unwrap();
        Some(folder)
    });
    let (train, out) = (shop_file("train.csv"), directory.path().join("shop.model"));
    cli::train(TrainArgs { train, out: out.clone(), encoder: first.clone(), threshold: 0.3, per_label: None }).unwrap();

    cli::try_model(TryArgs { encoder: first, ..try_args(out.clone()) }).unwrap();
    let error = cli::try_model(TryArgs { encoder: second, ..try_args(out) }).unwrap_err();
    assert!(error.to_string().contains("another encoder"), "{error}");
}

#[test]
fn train_merges_spellings_of_a_label() {
    let directory = tempfile::tempdir().unwrap();
    let (train, out) = (directory.path().join("train.csv"), directory.path().join("model"));
    std::fs::write(&train, "text,label\na,Returns\nb,returns.\nc,ＲＥＴＵＲＮＳ\nd,C++\ne,C#\n").unwrap();
    cli::train(TrainArgs { train, out: out.clone(), encoder: None, threshold: 0.3, per_label: None }).unwrap();
    assert_eq!(Model::from_bytes(&std::fs::read(out).unwrap()).unwrap().classes(), ["Returns", "C++", "C#"]);
}
