//! Reports notification emails that a shard could not queue, in a metric and in the log.

use cluster::shard::Shard;

/// Follows the shard's replicated total, because only applying a step shows whether the queue had room.
#[derive(Default)]
pub(super) struct MissedReporter {
    /// `None` before the first reading, whose total belongs to earlier leaders.
    total: Option<u64>,
}

impl MissedReporter {
    pub(super) fn report(&mut self, shard: &Shard) {
        // The delivery task reads the same row, and handles the error.
        let Ok(progress) = shard.peek(|state, rows| state.email_progress(rows)) else { return };
        let missed = self.increase(progress.missed);
        if missed > 0 {
            metrics::counter!("chat_email_missed_total").increment(missed);
            tracing::warn!(
                shard = shard.id.0,
                missed,
                "emails were not queued, because the queue was full or events expired: see `GET /v1/mail/queue`"
            );
        }
    }

    fn increase(&mut self, total: u64) -> u64 {
        self.total.replace(total).map_or(0, |before| total.saturating_sub(before))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_missed_email_is_reported_once() {
        let mut reporter = MissedReporter::default();
        assert_eq!([7, 7, 10, 10, 11].map(|total| reporter.increase(total)), [0, 0, 3, 0, 1]);
    }
}
