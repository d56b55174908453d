//! Numbers requests and keeps them until they are answered. Most answers arrive in order, so a queue is cheaper than a
//! map.
//! Invariant: numbers only increase, and the queue is never much longer than twice the number of pending requests.

use std::collections::VecDeque;

/// The number of answered slots that are always tolerated behind a slow request before the queue is compacted.
const SPARE_SLOTS: usize = 32;

/// Requests that have no answer yet, by number, the oldest first.
pub struct Pending<T> {
    /// A slot is `None` if it was answered while an older request is pending. The first slot is never `None`.
    slots: VecDeque<(u64, Option<T>)>,
    len: usize,
    next: u64,
}

impl<T> Default for Pending<T> {
    fn default() -> Self {
        Pending { slots: VecDeque::new(), len: 0, next: 1 }
    }
}

impl<T> Pending<T> {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The number of the oldest request, or the next unused number if none is pending.
    pub fn first_number(&self) -> u64 {
        self.slots.front().map_or(self.next, |(number, _)| *number)
    }

    /// Adds a request and returns its number. Numbers start at 1.
    pub fn push(&mut self, request: T) -> u64 {
        let number = self.next;
        self.next += 1;
        self.len += 1;
        self.slots.push_back((number, Some(request)));
        number
    }

    pub fn contains(&self, number: u64) -> bool {
        self.index_of(number).is_some_and(|index| self.slots[index].1.is_some())
    }

    pub fn remove(&mut self, number: u64) -> Option<T> {
        let index = self.index_of(number)?;
        let request = self.slots[index].1.take()?;
        self.len -= 1;
        while self.slots.front().is_some_and(|(_, request)| request.is_none()) {
            self.slots.pop_front();
        }
        if self.slots.len() > 2 * self.len + SPARE_SLOTS {
            self.slots.retain(|(_, request)| request.is_some());
        }
        Some(request)
    }

    pub fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        self.slots.iter().filter_map(|(number, request)| Some((*number, request.as_ref()?)))
    }

    /// Frees the capacity that is left over from a burst.
    pub fn shrink_to_fit(&mut self) {
        self.slots.shrink_to_fit();
    }

    fn index_of(&self, number: u64) -> Option<usize> {
        if self.slots.front()?.0 == number {
            return Some(0);
        }
        self.slots.binary_search_by_key(&number, |(number, _)| *number).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use std::collections::BTreeMap;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(32), failure_persistence: None, ..ProptestConfig::default() })]

        /// Each step adds a request, or answers the one whose number is the given distance before the next number.
        #[test]
        fn pending_behaves_like_a_map(steps in prop::collection::vec(prop::option::weighted(0.8, 0..8_u64), 0..800)) {
            let (mut pending, mut map, mut next) = (Pending::default(), BTreeMap::new(), 1_u64);
            for step in steps {
                if let Some(rewind) = step {
                    let number = next.saturating_sub(rewind);
                    prop_assert_eq!(pending.contains(number), map.contains_key(&number));
                    prop_assert_eq!(pending.remove(number), map.remove(&number));
                } else {
                    prop_assert_eq!(pending.push(next * 10), next);
                    map.insert(next, next * 10);
                    next += 1;
                }
                prop_assert_eq!(pending.len(), map.len());
                prop_assert_eq!(pending.first_number(), map.keys().next().copied().unwrap_or(next));
                prop_assert!(pending.iter().eq(map.iter().map(|(number, request)| (*number, request))));
            }
        }
    }

    #[test]
    fn a_slow_request_does_not_make_the_queue_grow() {
        let mut pending = Pending::default();
        let slow = pending.push("slow");
        for _ in 0..10_000 {
            let quick = pending.push("quick");
            assert_eq!(pending.remove(quick), Some("quick"));
            assert!(pending.slots.len() <= 2 + SPARE_SLOTS);
        }
        assert_eq!(pending.remove(slow), Some("slow"));
        assert!(pending.slots.is_empty());
    }
}
