//! Decides when a WebSocket whose client has declared its type gets a heartbeat, and when it is closed.
//! Invariant: a socket is closed only after its client was silent for its whole deadline.

use std::time::{Duration, Instant};

const INTERVAL_MIN: Duration = Duration::from_secs(3);
const INTERVAL_MAX: Duration = Duration::from_secs(30);
/// Up to this round-trip time, the interval is the longest. Above it, the interval shrinks in proportion.
const FAST_ROUND_TRIP: Duration = Duration::from_millis(300);
/// Round-trip samples are capped at this value, so that the interval soon recovers after a phone has slept.
const SLOW_ROUND_TRIP: Duration = Duration::from_secs(3);
/// The deadline for agents, whatever their client type. It is short because agents are assigned conversations for as
/// long as they count as online.
const AGENT_DEADLINE: Duration = Duration::from_secs(45);

/// What to do next for a socket.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    Wait(Duration),
    Send,
    Close,
}

/// The heartbeat state of one socket.
pub(super) struct Heartbeat {
    /// How long the client may be silent.
    deadline: Duration,
    /// The smoothed round-trip time.
    round_trip: Option<Duration>,
    /// When the last heartbeat was sent, until it is answered.
    sent_at: Option<Instant>,
}

impl Heartbeat {
    /// Returns `None` for an unknown type of client.
    pub(super) fn for_client(client: &str) -> Option<Self> {
        let seconds = match client {
            "web" => 60,
            "mobile" => 120,
            "api" => 300,
            _ => return None,
        };
        Some(Self { deadline: Duration::from_secs(seconds), round_trip: None, sent_at: None })
    }

    pub(super) fn use_agent_deadline(&mut self) {
        self.deadline = AGENT_DEADLINE;
    }

    /// Returns the next step. After `Send`, the heartbeat counts as sent.
    pub(super) fn step(&mut self, last_received: Instant, now: Instant) -> Step {
        let close_at = last_received + self.deadline;
        if now >= close_at {
            return Step::Close;
        }
        // TCP retransmits an unanswered heartbeat, so more of them would only add to the queue.
        let unanswered = self.sent_at.filter(|sent_at| *sent_at > last_received);
        let send_at = unanswered.map_or(last_received + self.interval(), |sent_at| sent_at + INTERVAL_MAX);
        if now >= send_at {
            self.sent_at = Some(now);
            return Step::Send;
        }
        let wait = send_at.min(close_at).duration_since(now);
        // The answer may shorten the interval.
        Step::Wait(if unanswered.is_some() { wait.min(INTERVAL_MIN) } else { wait })
    }

    /// Records the answer to the last heartbeat.
    pub(super) fn answered(&mut self, now: Instant) {
        let Some(sent_at) = self.sent_at.take() else { return };
        let sample = now.duration_since(sent_at).min(SLOW_ROUND_TRIP);
        self.round_trip = Some(self.round_trip.map_or(sample, |known| (known + sample) / 2));
    }

    /// Slow networks lose connections more often, so they are checked more often. A connection without a measurement
    /// yet gets the shortest interval.
    fn interval(&self) -> Duration {
        let Some(round_trip) = self.round_trip else { return INTERVAL_MIN };
        let share = FAST_ROUND_TRIP.div_duration_f64(round_trip.max(FAST_ROUND_TRIP));
        INTERVAL_MAX.mul_f64(share).max(INTERVAL_MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The wait for the next heartbeat, in seconds, after answers with these round-trip times.
    fn interval_after(round_trips_ms: &[u64]) -> u128 {
        let (mut heartbeat, mut now) = (Heartbeat::for_client("api").unwrap(), Instant::now());
        for round_trip in round_trips_ms {
            assert_eq!(heartbeat.step(now, now + INTERVAL_MAX), Step::Send);
            now += INTERVAL_MAX + Duration::from_millis(*round_trip);
            heartbeat.answered(now);
        }
        let Step::Wait(wait) = heartbeat.step(now, now) else { panic!("nothing is due right after an answer") };
        (wait.as_millis() + 500) / 1000
    }

    #[test]
    fn interval_follows_the_round_trip_time() {
        assert_eq!(interval_after(&[]), 3);
        for (round_trip_ms, seconds) in [(0, 30), (300, 30), (600, 15), (1_000, 9), (3_000, 3), (100_000, 3)] {
            assert_eq!(interval_after(&[round_trip_ms]), seconds, "{round_trip_ms} ms");
        }
        assert_eq!(interval_after(&[100_000, 50, 50, 50, 50]), 30, "it recovers after a sleep");
    }

    #[test]
    fn silent_client_is_closed_at_the_deadline_of_its_type() {
        for (client, seconds, heartbeats) in [("web", 60, 2), ("mobile", 120, 4), ("api", 300, 10)] {
            let (mut heartbeat, start) = (Heartbeat::for_client(client).unwrap(), Instant::now());
            let (mut now, mut sent) = (start, 0);
            loop {
                match heartbeat.step(start, now) {
                    Step::Wait(wait) => now += wait,
                    Step::Send => sent += 1,
                    Step::Close => break,
                }
            }
            assert_eq!((now.duration_since(start), sent), (Duration::from_secs(seconds), heartbeats), "{client}");
        }
        assert!(Heartbeat::for_client("toaster").is_none());
    }

    #[test]
    fn agent_keeps_the_short_deadline_and_gets_a_heartbeat_before_it() {
        let (mut heartbeat, start) = (Heartbeat::for_client("mobile").unwrap(), Instant::now());
        heartbeat.use_agent_deadline();
        assert_eq!(heartbeat.step(start, start + INTERVAL_MAX), Step::Send);
        assert_eq!(heartbeat.step(start, start + Duration::from_secs(45)), Step::Close);
    }

    #[test]
    fn active_client_gets_no_heartbeat() {
        let (mut heartbeat, later) = (Heartbeat::for_client("web").unwrap(), Instant::now() + INTERVAL_MAX * 10);
        assert_eq!(heartbeat.step(later, later), Step::Wait(INTERVAL_MIN));
    }
}
