//! Installing, replacing and reading the encoder of a data directory.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use clap::Parser;
use serde_json::json;

use super::{assert_fails, edit_json, file_names, tiny_model};
use crate::cli::{DEFAULT_MODEL, FOLDER, InstallArgs, install};
use crate::folder::{self, Installation, Package};
use crate::{Encoder, installed_hash};

/// Installs a tiny model and returns the encoder's folder.
fn install_tiny(data_dir: &Path, seed: u64) -> PathBuf {
    install(InstallArgs::from_folder(tiny_model(seed).path(), data_dir)).unwrap();
    data_dir.join(FOLDER)
}

#[test]
fn install_creates_a_private_data_directory_with_a_loadable_encoder() {
    let (source, root) = (tiny_model(1), tempfile::tempdir().unwrap());
    let (data_dir, dir) = (root.path().join("data"), root.path().join("data/encoder"));
    assert_eq!(installed_hash(&dir), None);
    install(InstallArgs::from_folder(source.path(), &data_dir)).unwrap();
    assert_eq!(data_dir.metadata().unwrap().permissions().mode() & 0o777, 0o700);
    let (loaded, opened) = (Encoder::load(&dir).unwrap(), Encoder::open(source.path()).unwrap());
    assert_eq!(installed_hash(&dir).unwrap(), opened.hash());
    assert_eq!((loaded.name(), loaded.encode("hello").unwrap()), (opened.name(), opened.encode("hello").unwrap()));
}

#[test]
fn converted_folder_installs_with_the_same_name_and_hash() {
    let (source, root) = (tiny_model(1), tempfile::tempdir().unwrap());
    let (out, data_dir) = (root.path().join("out"), root.path().join("data"));
    install(InstallArgs { out: Some(out.clone()), ..InstallArgs::from_folder(source.path(), &data_dir) }).unwrap();
    assert!(!data_dir.exists());
    install(InstallArgs::from_folder(&out, &data_dir)).unwrap();
    let (copy, original) = (Encoder::load(&data_dir.join(FOLDER)).unwrap(), Encoder::open(&out).unwrap());
    assert_eq!((copy.name(), copy.hash()), (original.name(), original.hash()));
}

#[test]
fn replacing_deletes_only_the_previous_encoder_and_leftovers() {
    let root = tempfile::tempdir().unwrap();
    let dir = install_tiny(root.path(), 1);
    let old = Encoder::load(&dir).unwrap();
    fs::write(dir.join("model-mine.onnx"), "keep").unwrap();
    fs::create_dir_all(dir.join(".installing/interrupted")).unwrap();
    let hash = installed_hash(&install_tiny(root.path(), 2)).unwrap();
    assert_ne!(hash, old.hash());
    let mut expected =
        ["encoder.json", &format!("model-{hash}.onnx"), "model-mine.onnx", &format!("tokenizer-{hash}.json")]
            .map(String::from);
    expected.sort();
    assert_eq!(file_names(&dir), expected);
    assert!(old.encode("a loaded encoder does not need its files").is_ok());
}

#[test]
fn failed_install_keeps_the_previous_encoder() {
    let (root, broken) = (tempfile::tempdir().unwrap(), tiny_model(2));
    let dir = install_tiny(root.path(), 1);
    let before = file_names(&dir);
    let install_from = |source: &Path| install(InstallArgs::from_folder(source, root.path()));
    fs::write(broken.path().join("model.safetensors"), "").unwrap();
    assert_fails(install_from(broken.path()), "truncated");
    assert_fails(install_from(&broken.path().join("vocab.txt")), "specify the folder");
    assert_fails(install_from(&broken.path().join("missing")), "neither a folder nor a model name");
    let running = Installation::begin(&dir).unwrap();
    assert_fails(install_from(tiny_model(2).path()), "another installation is running");
    drop(running);
    assert_eq!(file_names(&dir), before);
    assert!(Encoder::load(&dir).is_ok());
}

#[test]
fn reader_sees_a_complete_encoder_during_installs() {
    let dir = tempfile::tempdir().unwrap();
    let commit = |byte| {
        let package = Package::new("test", vec![byte; 1 << 16], vec![byte; 1 << 16]);
        Installation::begin(dir.path()).unwrap().commit(&package).unwrap();
    };
    commit(0);
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| (1..40).for_each(commit));
        while !writer.is_finished() {
            assert!(installed_hash(dir.path()).is_some());
            let package = folder::read(dir.path()).unwrap();
            assert!(package.model == package.tokenizer);
        }
    });
}

#[test]
fn damaged_installation_fails_to_load_and_is_repaired_by_installing() {
    let root = tempfile::tempdir().unwrap();
    let dir = install_tiny(root.path(), 1);
    for file in file_names(&dir) {
        let mut bytes = fs::read(dir.join(&file)).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        for damaged in [&bytes[..], &bytes[..bytes.len() / 2]] {
            fs::write(dir.join(&file), damaged).unwrap();
            assert_fails(Encoder::load(&dir), "is damaged");
        }
        assert!(Encoder::load(&install_tiny(root.path(), 1)).is_ok());
    }
    edit_json(&dir.join(folder::MANIFEST), |manifest| manifest["format"] = json!(2));
    assert_fails(Encoder::load(&dir), "has format 2");
    edit_json(&dir.join(folder::MANIFEST), |manifest| manifest["hash"] = json!("../../elsewhere"));
    assert_fails(Encoder::load(&dir), "invalid hash");
    assert_eq!(installed_hash(&dir), None);
}

#[test]
fn command_defaults_to_the_multilingual_model_and_explains_every_flag() {
    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        args: InstallArgs,
    }
    assert_eq!(Command::parse_from(["install-encoder"]).args.model, DEFAULT_MODEL);
    assert!(<Command as clap::CommandFactory>::command().get_arguments().all(|flag| flag.get_help().is_some()));
}
