//! Measures training and ranking with 10,000 generated entries of three phrasings each.
//!
//! The second run adds the encoder's classifier, with random vectors, so it excludes the time of the encoder itself.
//! Random vectors are noise, so fewer of its answers are correct.

use std::time::Instant;

use matcher::{Class, Embedder, EntryIndex, Error, Model, Ranker};

const ENTRIES: usize = 10_000;
const QUESTIONS: usize = 2000;
const OPENINGS: [&str; 6] = ["how do I", "where is the", "can you", "what is my", "why does the", "I need to"];

struct RandomVectors;

impl Embedder for RandomVectors {
    fn hash(&self) -> &str {
        "random"
    }

    fn encode(&self, text: &str) -> Result<Vec<f32>, Error> {
        let mut random = fastrand::Rng::with_seed(xxhash_rust::xxh3::xxh3_64(text.as_bytes()));
        Ok((0..384).map(|_| if random.bool() { 1.0 } else { -1.0 } / 384f32.sqrt()).collect())
    }
}

fn main() -> Result<(), Error> {
    let mut random = fastrand::Rng::with_seed(1);
    let words: Vec<String> =
        (0..5000).map(|_| (0..random.usize(3..10)).map(|_| random.lowercase()).collect()).collect();
    let topics: Vec<[usize; 3]> = (0..ENTRIES).map(|_| [100, 1000, 5000].map(|end| random.usize(..end))).collect();
    // An opening, then the entry's three words and three others in any order. Word frequencies follow Zipf's law.
    let mut phrase = |entry: usize| {
        let others = [(); 3].map(|()| 5000f64.powf(random.f64()) as usize - 1);
        let mut chosen: Vec<&str> = topics[entry].iter().chain(&others).map(|&word| words[word].as_str()).collect();
        random.shuffle(&mut chosen);
        format!("{} {}?", OPENINGS[random.usize(..OPENINGS.len())], chosen.join(" "))
    };
    let class = |entry: usize| Class { name: entry.to_string(), phrasings: (0..3).map(|_| phrase(entry)).collect() };
    let classes: Vec<_> = (0..ENTRIES).map(class).collect();
    let questions: Vec<_> = (0..QUESTIONS).map(&mut phrase).collect();

    let answers: Vec<String> = (0..ENTRIES).map(|entry| [(); 8].map(|()| phrase(entry)).join(" ")).collect();
    let start = Instant::now();
    let entries =
        classes.iter().zip(&answers).map(|(it, answer)| (it.name.as_str(), &it.phrasings[..], answer.as_str()));
    let index = EntryIndex::new(entries);
    println!("indexed in {:.1?}", start.elapsed());

    for (name, embed) in [("words", None), ("words and vectors", Some(&RandomVectors as &dyn Embedder))] {
        let start = Instant::now();
        let model = Model::train(&classes, embed)?;
        println!("{name}: trained in {:.1?}, {} MiB", start.elapsed(), model.to_bytes().len() >> 20);
        let mut times = Vec::new();
        let mut correct = 0;
        for (question, class) in questions.iter().zip(&classes) {
            let start = Instant::now();
            let ranking = Ranker { model: &model, index: Some(&index) }.rank(question, embed).ranking;
            times.push(start.elapsed());
            correct += usize::from(ranking.matches.first().is_some_and(|found| found.name == class.name));
        }
        times.sort_unstable();
        println!("{name}: {:.2?} per question at p95, {correct} of {QUESTIONS} correct", times[QUESTIONS * 95 / 100]);
    }
    Ok(())
}
