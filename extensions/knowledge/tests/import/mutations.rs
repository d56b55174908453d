//! Imports seeded mutations of valid files. Each must be refused, or give valid entries with unique names.

use crate::{documents, json, tables, workbooks};
use knowledge::fuzzing;

#[test]
fn mutated_files_are_refused_or_give_valid_entries() {
    let rounds = std::env::var("EVERDESK_MUTATIONS").map_or(6_000, |rounds| rounds.parse().unwrap());
    let workbook = workbooks::workbook(workbooks::SHEET);
    let texts = [workbooks::SHEET, tables::CSV, json::JSON, documents::MARKDOWN, documents::HTML];
    let others = [vec![workbook], fuzzing::text_seeds()].concat();
    let seeds: Vec<&[u8]> = texts.iter().map(|text| text.as_bytes()).chain(others.iter().map(Vec::as_slice)).collect();
    let mut accepted = 0;
    for round in 0..rounds {
        let mut random = fastrand::Rng::with_seed(round as u64);
        let mut file = seeds[round % seeds.len()].to_vec();
        for _ in 0..random.usize(1..6) {
            let at = random.usize(..=file.len());
            let end = (at + random.usize(..3).pow(4)).min(file.len());
            let donor = seeds[if random.bool() { round % seeds.len() } else { random.usize(..texts.len()) }];
            let piece: Vec<u8> = match random.u8(..5) {
                0 => (at..end).map(|_| random.u8(..)).collect(),
                1 => random.choice(["问：", "？", "\n", "\"", "**", "99999", "/", "　", ""]).unwrap().into(),
                _ => donor[random.usize(..donor.len())..].iter().take(random.usize(..40)).copied().collect(),
            };
            file.splice(at..end, piece);
        }
        if round % seeds.len() == 0 {
            file = workbooks::workbook(&String::from_utf8_lossy(&file));
        }
        let name = random.choice(["", "a.csv", "a.md", "a.html"]).unwrap();
        let outcome = std::panic::catch_unwind(|| {
            fuzzing::run(&file);
            fuzzing::check_import(name, &file)
        });
        accepted += usize::from(outcome.unwrap_or_else(|_| panic!("round {round} failed")));
    }
    assert!(accepted > rounds / 3, "only {accepted} mutations reached the readers");
}
