//! An LRU cache that is limited by the total size of its values in bytes.

use lru::LruCache;
use std::hash::Hash;

/// A cache that drops the least recently used value first.
pub struct Cache<K, V> {
    /// Each value with its size in bytes.
    entries: LruCache<K, (usize, V)>,
    bytes: usize,
    bytes_max: usize,
}

impl<K: Hash + Eq, V: Clone> Cache<K, V> {
    pub fn new(bytes_max: usize) -> Cache<K, V> {
        Cache { entries: LruCache::unbounded(), bytes: 0, bytes_max }
    }

    pub fn get(&mut self, key: &K) -> Option<V> {
        self.entries.get(key).map(|(_, value)| value.clone())
    }

    pub fn put(&mut self, key: K, bytes: usize, value: V) {
        self.bytes += bytes;
        self.bytes -= self.entries.put(key, (bytes, value)).map_or(0, |(replaced, _)| replaced);
        while self.bytes > self.bytes_max
            && let Some((_, (bytes, _))) = self.entries.pop_lru()
        {
            self.bytes -= bytes;
        }
    }

    pub fn remove(&mut self, key: &K) {
        self.bytes -= self.entries.pop(key).map_or(0, |(bytes, _)| bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_cache_evicts_the_least_recently_used_value() {
        let mut cache = Cache::new(3_000);
        for n in 0..3 {
            cache.put(n, 1_000, ());
        }
        assert!(cache.get(&0).is_some());
        cache.put(3, 1_000, ());
        assert!(cache.get(&1).is_none());
        assert!(cache.get(&0).is_some());
        cache.put(3, 1_000, ());
        assert_eq!(cache.bytes, 3_000, "a replaced value is counted once");
    }
}
