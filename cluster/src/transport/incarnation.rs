//! The incarnation number, by which peers distinguish different processes that run as the same node.

/// Identifies a process and the age of its data. The upper half is the generation, and the lower half is random.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Incarnation(pub u64);

impl Incarnation {
    pub fn generation(self) -> u64 {
        self.0 >> 32
    }

    pub fn next_generation(self) -> Incarnation {
        Incarnation(self.0.saturating_add(1 << 32))
    }

    pub fn is_same_process(self, other: Incarnation) -> bool {
        self.0 as u32 == other.0 as u32
    }
}
