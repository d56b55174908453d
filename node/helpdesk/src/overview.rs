//! Pushes a site's counts and desk to the consoles that ask for them, so that a node reads them once for all consoles.
//! Invariant: a socket gets a part when it differs from the last one sent, and at least every `REPEAT_AFTER` plus the
//! part's idle interval. A part that cannot be read is sent as null.

use crate::conversations::counts;
use crate::routing::desk;
use actix_web::web::Data;
use node_base::shedding::{self, Work};
use node_services::app::App;
use node_sockets::push::OverviewFollower;
use proto::client::Encoded;
use proto::ids::SiteId;
use serde::Serialize;
use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Counts also change without an event, when a conversation becomes at risk or a visitor leaves.
const COUNTS_IDLE_INTERVAL: Duration = Duration::from_secs(15);
/// The interval of the desk, and of counts that are incomplete.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The shortest pause between two reads of the counts. The live inbox reports changes every 500 ms.
const PAUSE_MIN: Duration = Duration::from_millis(400);
const PAUSE_PER_SOCKET: Duration = Duration::from_millis(50);
/// A slow read is followed by a pause of this many times its duration.
const PAUSE_FACTOR: u32 = 20;
/// An unchanged part is sent again after this time, which tells the console that it need not poll.
const REPEAT_AFTER: Duration = Duration::from_secs(25);
/// On a larger site, an agent gets only their own seat.
const SEATS_MAX: usize = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Counts,
    Desk,
}

/// One part of one site.
#[derive(Default)]
struct Feed {
    schedule: Schedule,
    /// The last frame of each socket, and when it was sent.
    sent: HashMap<u64, (Rc<str>, Instant)>,
}

#[derive(Default)]
struct Schedule {
    is_reading: bool,
    has_changes: bool,
    /// When the next read is due with changes, and without.
    due: Option<(Instant, Instant)>,
}

/// Runs until the process ends.
pub async fn watch(app: Data<App>) {
    let mut feeds: BTreeMap<(SiteId, Part), Rc<RefCell<Feed>>> = BTreeMap::new();
    let mut reads = JoinSet::new();
    loop {
        let changed = app.hub.inboxes.changed_sites(CHECK_INTERVAL).await;
        while let Some(read) = reads.try_join_next() {
            read.expect("only a panic ends a read early, and the supervisor then starts over");
        }
        let followers = app.hub.inboxes.overview_followers();
        feeds.retain(|(site, _), _| followers.contains_key(site));
        for (site, followers) in followers {
            for (part, is_changed) in [(Part::Counts, changed.contains(&site)), (Part::Desk, false)] {
                let feed = feeds.entry((site, part)).or_default();
                if feed.borrow_mut().schedule.begin(is_changed, Instant::now()) {
                    reads.spawn_local(push(app.clone(), site, part, followers.clone(), feed.clone()));
                }
            }
        }
    }
}

async fn push(app: Data<App>, site: SiteId, part: Part, followers: Vec<OverviewFollower>, feed: Rc<RefCell<Feed>>) {
    let began = Instant::now();
    let (frames, idle_interval) = match part {
        Part::Counts => {
            let counts = counts::summary(&app, site, None).await.ok();
            let is_complete = counts.as_ref().is_some_and(counts::InboxCounts::is_complete);
            let interval = if is_complete { COUNTS_IDLE_INTERVAL } else { POLL_INTERVAL };
            (vec![frame("counts", &counts); followers.len()], interval)
        }
        Part::Desk => (desk_frames(&app, site, &followers).await, POLL_INTERVAL),
    };
    let now = Instant::now();
    let mut feed = feed.borrow_mut();
    let pause = pause(followers.len(), now - began, shedding::is_shed(Work::LiveUpdates));
    feed.schedule.end(now + pause, now + idle_interval);
    let mut before = std::mem::take(&mut feed.sent);
    for (OverviewFollower { socket, .. }, frame) in followers.iter().zip(frames) {
        let known = before.remove(&socket.number).filter(|(sent, at)| *sent == frame && now - *at < REPEAT_AFTER);
        if known.is_none() {
            socket.write_encoded(Encoded::Text(frame.to_string()));
        }
        feed.sent.insert(socket.number, known.unwrap_or((frame, now)));
    }
}

async fn desk_frames(app: &App, site: SiteId, followers: &[OverviewFollower]) -> Vec<Rc<str>> {
    match desk::desk_of(app, site).await.ok() {
        Some(desk) if desk.seats.len() > SEATS_MAX => {
            let own_desk = |follower: &OverviewFollower| desk::with_seats(&desk, |agent| agent == follower.agent);
            followers.iter().map(|follower| frame("desk", &own_desk(follower))).collect()
        }
        desk => vec![frame("desk", &desk); followers.len()],
    }
}

fn frame(field: &str, value: &impl Serialize) -> Rc<str> {
    let value = serde_json::to_string(value).expect("counts and desks are plain data");
    format!(r#"{{"inbox":{{"lines":[],"{field}":{value}}}}}"#).into()
}

/// How long changes wait after a read that took `took`.
fn pause(sockets: usize, took: Duration, is_shed: bool) -> Duration {
    if is_shed {
        return shedding::UPDATE_INTERVAL;
    }
    (PAUSE_PER_SOCKET * sockets as u32).max(took * PAUSE_FACTOR).clamp(PAUSE_MIN, POLL_INTERVAL)
}

impl Schedule {
    /// Returns whether a read begins now. A change during a read causes another one.
    fn begin(&mut self, is_changed: bool, now: Instant) -> bool {
        self.has_changes |= is_changed;
        let due = self.due.map_or(now, |(with_changes, idle)| if self.has_changes { with_changes } else { idle });
        if self.is_reading || now < due {
            return false;
        }
        self.is_reading = true;
        self.has_changes = false;
        true
    }

    fn end(&mut self, due_with_changes: Instant, due_when_idle: Instant) {
        self.is_reading = false;
        self.due = Some((due_with_changes, due_when_idle));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_during_a_read_is_read_after_the_pause() {
        let start = Instant::now();
        let at = |secs: u64| start + Duration::from_secs(secs);
        let mut schedule = Schedule::default();
        assert!(schedule.begin(false, at(0)));
        assert!(!schedule.begin(true, at(1)));
        schedule.end(at(3), at(15));
        assert_eq!([2, 3].map(|secs| schedule.begin(false, at(secs))), [false, true]);
        schedule.end(at(4), at(18));
        assert_eq!([17, 18].map(|secs| schedule.begin(false, at(secs))), [false, true]);
    }

    #[test]
    fn pause_grows_with_sockets_slow_reads_and_load() {
        let pause_ms = |sockets, took_ms, is_shed| pause(sockets, Duration::from_millis(took_ms), is_shed).as_millis();
        assert_eq!(pause_ms(3, 2, false), 400);
        assert_eq!(pause_ms(40, 2, false), 2_000);
        assert_eq!(pause_ms(3, 50, false), 1_000);
        assert_eq!(pause_ms(3, 2_000, false), 5_000);
        assert_eq!(pause_ms(3, 2, true), 5_000);
    }
}
