//! Frees the memory that a hash map keeps after a peak. Use it for maps with an entry per socket or session.
//! Invariant: the cost per removed entry is constant on average, because a map must lose half of its entries between
//! two shrinks.

use std::collections::HashMap;
use std::hash::Hash;

/// Maps up to this capacity are never shrunk.
const SHRINK_CAPACITY_MIN: usize = 256;

/// Shrinks a map that is less than an eighth full. Call it after removing entries.
pub fn shrink_if_sparse<K: Eq + Hash, V>(map: &mut HashMap<K, V>) {
    if map.capacity() > SHRINK_CAPACITY_MIN && map.len() < map.capacity() / 8 {
        map.shrink_to(map.len() * 2);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn emptied_map_shrinks_rarely_and_keeps_remaining_entries() {
        let mut map: HashMap<u32, u32> = (0..100_000).map(|key| (key, key)).collect();
        let mut shrinks = 0;
        for key in 3..100_000 {
            map.remove(&key);
            let before = map.capacity();
            shrink_if_sparse(&mut map);
            shrinks += u32::from(map.capacity() != before);
        }
        assert!((1..12).contains(&shrinks), "{shrinks}");
        assert!(map.capacity() <= SHRINK_CAPACITY_MIN, "{}", map.capacity());
        assert_eq!(map, HashMap::from([(0, 0), (1, 1), (2, 2)]));
    }
}
