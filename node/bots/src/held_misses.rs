//! Delays a bot's response to a message that it could not answer, while the visitor may still be typing the rest of
//! their question.
//! Invariant: the delay ends well before the question's deadline. The next message cancels the task that waits.

use super::Bots;
use proto::ids::SessionId;
use std::time::Duration;
use tokio::time::Instant;

const HOLD: Duration = Duration::from_millis(2_500);
const HOLD_MAX: Duration = Duration::from_secs(10);
/// The time that remains to store the response, which may include an election.
const DEADLINE_MARGIN: Duration = Duration::from_secs(4);
/// Clients repeat a typing notice within this time.
const TYPING_TIMEOUT: Duration = Duration::from_secs(6);
/// A client stops typing just before it sends the message.
const SEND_DELAY: Duration = Duration::from_secs(1);
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

impl Bots {
    /// Notes that a visitor started or stopped typing, if a bot is working on their question.
    pub fn on_visitor_typing(&self, session: SessionId, is_typing: bool) {
        let running = self.running.lock();
        if running.contains_key(&session) {
            let until = Instant::now() + if is_typing { TYPING_TIMEOUT } else { SEND_DELAY };
            self.typing_until.lock().insert(session, until);
        }
    }

    /// `left` is the time until the question's deadline.
    pub(super) async fn hold_miss(&self, session: SessionId, left: Duration) {
        let started = Instant::now();
        loop {
            let typing = self.typing_until.lock().get(&session).map(|until| until.saturating_duration_since(started));
            let rest = hold_time(typing, left).saturating_sub(started.elapsed());
            if rest.is_zero() {
                return;
            }
            tokio::time::sleep(rest.min(CHECK_INTERVAL)).await;
        }
    }
}

fn hold_time(typing: Option<Duration>, left: Duration) -> Duration {
    typing.unwrap_or_default().clamp(HOLD, HOLD_MAX).min(left.saturating_sub(DEADLINE_MARGIN))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typing_delays_the_response_but_not_past_the_deadline() {
        let cases = [(None, 30, 2_500), (Some(1), 30, 2_500), (Some(7), 30, 7_000), (Some(20), 30, 10_000)];
        for (typing_s, left_s, held_ms) in cases.into_iter().chain([(Some(20), 5, 1_000), (None, 3, 0)]) {
            let held = hold_time(typing_s.map(Duration::from_secs), Duration::from_secs(left_s));
            assert_eq!(held, Duration::from_millis(held_ms));
        }
    }
}
