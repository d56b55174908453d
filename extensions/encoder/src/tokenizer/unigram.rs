//! SentencePiece's tokenizer: finds the most probable way to split a word into known pieces.

use std::collections::HashMap;

const WORD_START: char = '\u{2581}';
/// Longer pieces are ignored. SentencePiece's default is 16.
const PIECE_CHARS_MAX: usize = 64;
/// How much less probable an unknown character is than the rarest piece, as a logarithm.
const UNKNOWN_PENALTY: f64 = 10.0;

pub struct Unigram {
    pieces: HashMap<Box<str>, Piece>,
    unknown: Piece,
    piece_chars_max: usize,
    highest_id: i32,
}

#[derive(Clone, Copy)]
struct Piece {
    id: i32,
    score: f64,
}

/// The best split of a word's prefix: its total score, and the start and id of its last piece.
#[derive(Clone, Copy)]
struct Split {
    score: f64,
    start: usize,
    id: i32,
}

impl Unigram {
    pub fn new<'a>(vocab: Vec<(Box<str>, f64)>, unknown_id: i32, special: impl Iterator<Item = &'a str>) -> Unigram {
        let lowest_score = vocab.iter().map(|(_, score)| *score).fold(0.0, f64::min);
        let longest = vocab.iter().map(|(piece, _)| piece.chars().count()).fold(1, usize::max);
        let highest_id = vocab.len() as i32 - 1;
        let mut pieces = HashMap::with_capacity(vocab.len());
        pieces.extend(vocab.into_iter().zip(0..).map(|((piece, score), id)| (piece, Piece { id, score })));
        for token in special {
            pieces.remove(token);
        }
        let unknown = Piece { id: unknown_id, score: lowest_score - UNKNOWN_PENALTY };
        Unigram { pieces, unknown, piece_chars_max: longest.min(PIECE_CHARS_MAX), highest_id }
    }

    pub fn highest_id(&self) -> i32 {
        self.highest_id
    }

    /// Appends the ids of a text without whitespace.
    pub fn encode(&self, word: &str, ids: &mut Vec<i32>) {
        let word = format!("{WORD_START}{}", word.strip_prefix(WORD_START).unwrap_or(word));
        let bounds: Vec<usize> = word.char_indices().map(|(at, _)| at).chain([word.len()]).collect();
        let mut best: Vec<Option<Split>> = vec![None; bounds.len()];
        for start in 0..bounds.len() - 1 {
            let before = best[start].map_or(0.0, |split| split.score);
            for end in (start + 1..bounds.len()).take(self.piece_chars_max) {
                let known = self.pieces.get(&word[bounds[start]..bounds[end]]);
                let Some(piece) = known.or((end == start + 1).then_some(&self.unknown)) else { continue };
                let score = before + piece.score;
                if best[end].is_none_or(|split| score > split.score) {
                    best[end] = Some(Split { score, start, id: piece.id });
                }
            }
        }
        let splits = std::iter::successors(best[bounds.len() - 1], |split| best[split.start]);
        let mut reversed: Vec<i32> = splits.map(|split| split.id).collect();
        reversed.dedup_by(|a, b| a == b && *a == self.unknown.id);
        ids.extend(reversed.into_iter().rev());
    }
}
