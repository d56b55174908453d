//! Runs each fuzz target on its corpus and on 4,000 mutations, which are the same in every run.
//! `make fuzz` runs the targets for longer, with coverage and a sanitizer.

#![allow(clippy::unwrap_used)]

use in_process::fuzz::{CountingAllocator, Mutations, TARGETS, golden_tags};
use std::path::Path;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

const MUTATIONS_PER_TARGET: usize = 4_000;

#[test]
fn fuzz_bodies_survive_the_corpus_and_its_mutations() {
    for target in TARGETS {
        let corpus = target.corpus();
        for seed in &corpus {
            target.run(seed);
        }
        let per_seed = MUTATIONS_PER_TARGET.div_ceil(corpus.len());
        for (number, seed) in corpus.iter().enumerate() {
            for bytes in Mutations::of(seed, number as u64).take(per_seed) {
                target.run(&bytes);
            }
        }
    }
}

#[test]
fn fuzz_bodies_read_the_golden_bytes_of_every_tag() {
    let all = golden_tags();
    assert!(all.len() > 100, "{}", all.len());
    for (name, bytes) in all {
        let read = [proto::testing::fuzzing::value(&bytes), chat::fuzzing::row(&bytes), cluster::fuzzing::row(&bytes)];
        assert_eq!(read.iter().filter(|read| read.is_ok()).count(), 1, "{name}: add its type to a list in `fuzzing`");
    }
}

#[test]
fn every_fuzz_target_has_a_binary() {
    let crate_dir = Path::new("../fuzz");
    let manifest = std::fs::read_to_string(crate_dir.join("Cargo.toml")).unwrap();
    let found = manifest.lines().filter_map(|line| line.strip_prefix("name = \""));
    let mut found: Vec<&str> =
        found.filter_map(|line| line.strip_suffix('"')).filter(|name| *name != "everdesk-fuzz").collect();
    let mut wanted: Vec<&str> = TARGETS.iter().map(|target| target.name).collect();
    found.sort_unstable();
    wanted.sort_unstable();
    assert_eq!(found, wanted);
    for name in wanted {
        let code = std::fs::read_to_string(crate_dir.join(format!("fuzz_targets/{name}.rs"))).unwrap();
        assert!(code.contains(&format!("\"{name}\"")), "{name}");
    }
}
