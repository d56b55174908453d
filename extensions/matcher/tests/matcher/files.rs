//! Model files: round trips, damage and crafted content.

use matcher::{Error, MODEL_BYTES_MAX, Model};

use crate::{FakeEncoder, shop};

#[test]
fn model_survives_a_round_trip() {
    for encoder in [None, Some(&FakeEncoder::new("a") as _)] {
        let mut model = Model::train(&shop(), encoder).unwrap();
        model.set_threshold(0.45);
        let read = Model::from_bytes(&model.to_bytes()).unwrap();
        assert!(read == model);
        assert_eq!(read.threshold(), 0.45);
    }
}

#[test]
fn unreadable_model_names_the_cause() {
    let bytes = Model::train(&shop(), None).unwrap().to_bytes();
    let changed = |at: usize| {
        let mut bytes = bytes.clone();
        bytes[at] ^= 2;
        Model::from_bytes(&bytes)
    };
    assert!(matches!(Model::from_bytes(b"text,label"), Err(Error::NotAModel)));
    assert!(matches!(changed(16), Err(Error::Version(3))));
    assert!(matches!(changed(1000), Err(Error::Damaged("wrong checksum"))));
    assert!(matches!(Model::from_bytes(&vec![0; MODEL_BYTES_MAX + 1]), Err(Error::ModelTooLarge)));
    for length in (0..40).chain([bytes.len() - 1]) {
        assert!(Model::from_bytes(&bytes[..length]).is_err());
    }
}

#[test]
fn crafted_model_is_refused_or_ranks_safely() {
    let encoder = FakeEncoder::new("a");
    let bytes = Model::train(&shop()[..2], Some(&encoder)).unwrap().to_bytes();
    let body = &bytes[..bytes.len() - 8];
    let (mut refused, mut accepted) = (0, 0);
    let mut random = fastrand::Rng::with_seed(1);
    for at in 20..body.len() - 4 {
        let value = random.choice([0, 2, u32::MAX, f32::MAX.to_bits(), f32::INFINITY.to_bits()]).unwrap();
        let mut crafted = body.to_vec();
        crafted[at..at + 4].copy_from_slice(&value.to_le_bytes());
        crafted.extend(xxhash_rust::xxh3::xxh3_64(&crafted).to_le_bytes());
        let Ok(model) = Model::from_bytes(&crafted) else {
            refused += 1;
            continue;
        };
        accepted += 1;
        let ranking = model.rank("where do I return my order", 1.0, Some(&encoder));
        let mut numbers = ranking.matches.iter().map(|found| found.score).chain([ranking.confidence]);
        assert!(numbers.all(|number| (0.0..=1.0).contains(&number)), "{at}: {ranking:?}");
    }
    assert!(refused > 0 && accepted > 0);
}
