//! Seeded tests with random chunking, random output and damaged streams.

use fastrand::Rng;
use llm::{Format, testing};

use crate::{FORMATS, call, read, stream};

const PIECES: [&str; 24] = [
    "[",
    "]",
    "(",
    ")",
    "](",
    " ",
    "\n",
    "\\",
    "\"",
    "好",
    "😀",
    "http",
    "s",
    "://",
    "https://",
    "evil.example",
    "https://status.example",
    "[EMAIL_1]",
    "[PHONE_1]",
    "_1",
    "<think>",
    "</think>",
    "[handoff]",
    "\r",
];

fn random_chunks<'a>(rng: &mut Rng, mut body: &'a [u8]) -> Vec<&'a [u8]> {
    let size_max = 1 << rng.usize(1..9);
    std::iter::from_fn(|| body.split_off(..rng.usize(1..=size_max).min(body.len().max(1)))).collect()
}

#[test]
fn result_does_not_depend_on_chunking_and_hides_no_link() {
    let mut answers = 0;
    for seed in 0..3000 {
        let mut rng = Rng::with_seed(seed);
        let format = FORMATS[rng.usize(..3)];
        let text: String = (0..rng.usize(1..30)).map(|_| PIECES[rng.usize(..PIECES.len())]).collect();
        let output = if format == Format::Openai { testing::answer_json("answer", &["S1"], &text) } else { text };
        let body = stream(format, &testing::split(&output, rng.usize(1..9)));
        let outcome = read(call(format), random_chunks(&mut rng, &body));
        assert_eq!(outcome, read(call(format), [&*stream(format, &[output])]), "seed {seed}");

        let streamed = outcome.0.replace("](https://status.example)", "");
        assert!(!streamed.contains("]("), "seed {seed}: {streamed}");
        assert!(format != Format::Openai || !streamed.contains("https://evil"), "seed {seed}: {streamed}");
        answers += usize::from(!streamed.is_empty());
    }
    assert!(answers > 2500, "{answers}");
}

#[test]
fn damaged_streams_keep_the_invariants() {
    let seeds = testing::fuzz_seeds();
    for seed in 0..3000 {
        let mut rng = Rng::with_seed(seed);
        let mut body = seeds[rng.usize(..seeds.len())].clone();
        for _ in 0..rng.usize(..4) {
            let at = rng.usize(..=body.len());
            let range = at..(at + rng.usize(..8)).min(body.len());
            let replacement = match rng.u8(..3) {
                0 => vec![rng.u8(..)],
                1 => PIECES[rng.usize(..PIECES.len())].into(),
                _ => body[range.clone()].repeat(rng.usize(..100)),
            };
            body.splice(range, replacement);
        }
        testing::fuzz(&body);
    }
}
