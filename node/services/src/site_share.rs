//! Divides a node's memory budget among sites.
//! Invariant: a site may hold at most three times the memory that remains free, so there is room for sites that hold
//! little.

/// Whether a site may hold `own` bytes while all sites together hold `total`. One site gets up to three quarters.
pub fn fits_share(own: usize, total: usize, max: usize) -> bool {
    max.checked_sub(total).is_some_and(|free| own <= 3 * free)
}
