//! Training and ranking with an encoder, and the vector cache.

use std::sync::Arc;

use matcher::{Document, Embedder, EntryIndex, Error, Model, PassageVectors, Ranker, Scope, VectorCache};

use crate::{FakeEncoder, class, shop};

#[test]
fn encoder_runs_only_if_word_confidence_is_low() {
    let encoder = FakeEncoder::new("a");
    let model = Model::train(&shop(), Some(&encoder)).unwrap();
    assert_eq!(model.encoder_hash(), Some("a"));
    encoder.take_calls();

    let ranking = model.rank("how can I return an item", 0.3, Some(&encoder));
    assert_eq!((ranking.used_encoder, encoder.take_calls()), (false, 0));
    let ranking = model.rank("保修期", 0.3, Some(&encoder));
    assert_eq!((ranking.used_encoder, encoder.take_calls()), (true, 1));
    assert_eq!(ranking.plausible_matches()[0].name, "warranty");
}

#[test]
fn ranking_falls_back_to_words_if_encoder_differs_or_fails() {
    let model = Model::train(&shop(), Some(&FakeEncoder::new("a"))).unwrap();
    let by_words = Model::train(&shop(), None).unwrap().rank("is there a size chart", 1.0, None);
    let failing = FakeEncoder { should_fail: true, ..FakeEncoder::new("a") };
    assert!(matches!(Model::train(&shop(), Some(&failing)), Err(Error::Encoder(_))));
    for encoder in [FakeEncoder::new("b"), failing] {
        assert_eq!(model.rank("is there a size chart", 1.0, Some(&encoder)), by_words);
    }
}

#[test]
fn crowded_encoder_does_not_match_everything() {
    struct Crowded(FakeEncoder);
    impl Embedder for Crowded {
        fn hash(&self) -> &str {
            self.0.hash()
        }

        fn encode(&self, text: &str) -> Result<Vec<f32>, Error> {
            Ok(self.0.encode(text)?.iter().map(|value| 0.3 * value + 0.095).collect())
        }
    }
    let encoder = Crowded(FakeEncoder::new("a"));
    let model = Model::train(&[class("warranty", &["How long is the warranty?"])], Some(&encoder)).unwrap();
    assert!(model.rank("保修期", 0.3, Some(&encoder)).answer(0.3).is_some());
    assert_eq!(model.rank("讲个笑话", 0.3, Some(&encoder)).plausible_matches(), []);
}

#[test]
fn cache_encodes_only_new_texts_and_drops_unused_ones() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("bots/vectors");
    let encoder = Arc::new(FakeEncoder::new("a"));
    let train = |classes: &[_]| {
        let cache = VectorCache::open(&file, encoder.clone());
        let model = Model::train(classes, Some(&cache)).unwrap();
        cache.save().unwrap();
        (model, encoder.take_calls())
    };
    let (model, _) = train(&shop());
    assert!(train(&shop()) == (model, 0));
    let mut edited = shop();
    edited[0].phrasings[0] = "Has my order left yet?".to_owned();
    assert_eq!(train(&edited).1, 1);
    assert_eq!(train(&shop()).1, 1);
}

#[test]
fn cache_ignores_a_damaged_or_foreign_file() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("vectors");
    let calls = |hash| {
        let encoder = Arc::new(FakeEncoder::new(hash));
        let cache = VectorCache::open(&file, encoder.clone());
        Model::train(&shop(), Some(&cache)).unwrap();
        cache.save().unwrap();
        encoder.take_calls()
    };
    let all = calls("a");
    assert_eq!((calls("b"), calls("b")), (all, 0));
    let mut bytes = std::fs::read(&file).unwrap();
    bytes[100] ^= 1;
    for damaged in [&bytes[..], &bytes[..5]] {
        std::fs::write(&file, damaged).unwrap();
        assert_eq!(calls("b"), all);
    }
}

#[test]
fn vectors_find_a_passage_only_while_it_is_selected_and_unchanged() {
    let encoder = FakeEncoder::new("a");
    let documents = |terms: &'static str| {
        [("Care", "Keep it dry."), ("Terms", terms)].map(|(name, answer)| Document {
            name,
            answer,
            ..Document::default()
        })
    };
    // The fake encoder reads "nowarranty" as the topic, but it shares no term with the question.
    let known = "Sold with nowarranty.";
    let vectors = PassageVectors::encode(&PassageVectors::texts(documents(known)), &encoder).unwrap();
    let model = Model::train(&[], None).unwrap();
    let is_found = |terms: &'static str, selected: &[bool], encoder: &FakeEncoder| {
        let index = EntryIndex::new(documents(terms));
        let scope = Scope { selected: Some(selected), vectors: Some(&vectors), pages: &[] };
        let ranked = Ranker { model: &model, index: Some(&index) }.rank_in(scope, "保修", Some(encoder));
        ranked.ranking.passages.first().is_some_and(|passage| passage.entry == "Terms")
    };
    assert!(is_found(known, &[true, true], &encoder));
    assert!(!is_found(known, &[true, false], &encoder));
    assert!(!is_found("Sold as it is.", &[true, true], &encoder));
    assert!(!is_found(known, &[true, true], &FakeEncoder::new("b")));
}
