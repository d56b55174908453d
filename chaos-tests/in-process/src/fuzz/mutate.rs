//! Mutates inputs in the same way on every machine. Unlike `cargo fuzz`, it does not learn from coverage.
//! Invariant: the n-th mutation of a seed depends only on n and the seed.

/// Wrong lengths to insert: 2^64 - 1, 2^63 and 2^32 - 1 in bincode's format, and plain numbers.
const BAD_LENGTHS: [&[u8]; 6] = [
    &[253, 255, 255, 255, 255, 255, 255, 255, 255],
    &[253, 0, 0, 0, 0, 0, 0, 0, 128],
    &[252, 255, 255, 255, 255],
    &[252, 0, 0, 255, 0],
    &[0xff, 0xff, 0xff, 0x7f],
    &[0, 0, 0, 0, 0, 0, 0, 0],
];

/// An endless series of mutations of one seed.
pub struct Mutations<'a> {
    seed: &'a [u8],
    random: u64,
}

impl<'a> Mutations<'a> {
    pub fn of(seed: &'a [u8], number: u64) -> Mutations<'a> {
        Mutations { seed, random: number.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ 0x2545_f491_4f6c_dd1d }
    }

    /// A random number below `end` (Marsaglia's xorshift).
    fn below(&mut self, end: usize) -> usize {
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        usize::try_from(self.random % (end.max(1) as u64)).expect("the remainder fits a usize")
    }

    fn mutate(&mut self, bytes: &mut Vec<u8>) {
        let at = self.below(bytes.len());
        match self.below(7) {
            0 => bytes.truncate(at),
            1 => bytes.insert(at, self.below(256) as u8),
            2 if !bytes.is_empty() => drop(bytes.remove(at)),
            3 if !bytes.is_empty() => bytes[at] = self.below(256) as u8,
            4 if !bytes.is_empty() => bytes[at] ^= 1 << self.below(8),
            5 => {
                let length = BAD_LENGTHS[self.below(BAD_LENGTHS.len())];
                let end = (at + self.below(2) * length.len()).min(bytes.len());
                bytes.splice(at..end, length.iter().copied());
            }
            _ => {
                let end = at + self.below(bytes.len() - at + 1).min(64);
                let part = bytes[at..end].to_vec();
                bytes.splice(at..at, part);
            }
        }
    }
}

impl Iterator for Mutations<'_> {
    type Item = Vec<u8>;

    fn next(&mut self) -> Option<Vec<u8>> {
        let mut bytes = self.seed.to_vec();
        for _ in 0..=self.below(4) {
            self.mutate(&mut bytes);
        }
        Some(bytes)
    }
}
