//! The texts that the closed loop sends.
//! They are generated in advance, so that the client's share of the CPU stays small.
//! Invariant: each text has exactly the requested size, and contains no character that JSON must escape.

use std::rc::Rc;

use fastrand::Rng;

use crate::generator::TextGenerator;

/// The size of the text pool. It is far more than a block of rows or a dictionary holds, so that compression gains
/// nothing from repeats.
const POOL_BYTES: usize = 8 << 20;

/// The content of the messages.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum TextKind {
    /// One letter, repeated. It costs almost nothing to compress.
    Letter,
    /// Generated Chinese and English words.
    Words,
}

/// A pool of texts of one size, from which a socket picks.
pub struct Texts {
    pool: Rc<[u8]>,
    size: usize,
    rng: Rng,
}

impl Texts {
    pub fn new(kind: TextKind, size: usize) -> Texts {
        let pool = match kind {
            TextKind::Letter => vec![b'm'; size],
            TextKind::Words => {
                let mut generator = TextGenerator::new(1);
                (0..POOL_BYTES / size).flat_map(|_| words(&mut generator, size).into_bytes()).collect()
            }
        };
        Texts { pool: pool.into(), size, rng: Rng::with_seed(1) }
    }

    /// Returns a `Texts` for another socket. It shares the pool, but picks texts in a different order.
    pub fn fork(&mut self) -> Texts {
        Texts { pool: self.pool.clone(), size: self.size, rng: self.rng.fork() }
    }

    pub fn size(&self) -> usize {
        self.size
    }

    pub fn next_text(&mut self) -> &[u8] {
        let nth = self.rng.usize(..self.pool.len() / self.size);
        &self.pool[nth * self.size..][..self.size]
    }
}

/// Generates a text of exactly `size` bytes. If the last character does not fit, the text is padded with dots.
fn words(generator: &mut TextGenerator, size: usize) -> String {
    let mut text = String::new();
    while text.len() < size {
        text.push_str(&generator.message());
    }
    text.truncate(text.floor_char_boundary(size));
    let missing = size - text.len();
    text + &".".repeat(missing)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    #[test]
    fn texts_have_the_requested_size_and_differ_between_sockets() {
        let mut texts = Texts::new(TextKind::Words, 200);
        let mut seen = HashSet::new();
        for mut socket in [texts.fork(), texts.fork()] {
            for _ in 0..100 {
                let text = String::from_utf8(socket.next_text().to_vec()).unwrap();
                assert_eq!(serde_json::to_string(&text).unwrap().len(), 202, "{text}");
                seen.insert(text);
            }
        }
        assert!(seen.len() > 190, "{}", seen.len());
    }
}
