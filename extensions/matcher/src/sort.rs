//! Sorting. The standard algorithms would be almost half of the browser's module, so it uses a merge sort instead.
//! Both give the same result, provided that only identical items compare as equal in an unstable sort.

use std::cmp::Ordering;

const IN_BROWSER: bool = cfg!(target_arch = "wasm32");

pub(crate) fn stable<T: Copy>(items: &mut [T], order: impl Fn(&T, &T) -> Ordering) {
    if IN_BROWSER { merge_sort(items, &mut Vec::new(), &order) } else { items.sort_by(order) }
}

pub(crate) fn unstable<T: Copy>(items: &mut [T], order: impl Fn(&T, &T) -> Ordering) {
    if IN_BROWSER { stable(items, order) } else { items.sort_unstable_by(order) }
}

/// Keeps the `count` items that sort first, in any order.
pub(crate) fn keep_top_n<T: Copy>(items: &mut Vec<T>, count: usize, order: impl Fn(&T, &T) -> Ordering) {
    if IN_BROWSER {
        stable(items, order);
    } else if items.len() > count {
        items.select_nth_unstable_by(count, order);
    }
    items.truncate(count);
}

fn merge_sort<T: Copy>(items: &mut [T], scratch: &mut Vec<T>, order: &impl Fn(&T, &T) -> Ordering) {
    let middle = items.len() / 2;
    if middle == 0 {
        return;
    }
    merge_sort(&mut items[..middle], scratch, order);
    merge_sort(&mut items[middle..], scratch, order);
    scratch.clear();
    scratch.extend_from_slice(&items[..middle]);
    let (mut to, mut right) = (0, middle);
    for left in scratch {
        while right < items.len() && order(&items[right], left).is_lt() {
            items[to] = items[right];
            (to, right) = (to + 1, right + 1);
        }
        items[to] = *left;
        to += 1;
    }
}
