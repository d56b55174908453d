//! Tests of rollups with scripted days: exact statistics, hours, limits and retention. See `reports_by_hand` for random
//! days.

use super::world::*;
use crate::limits::{AGENT_TIME_MS_MAX, ROLLUP_LABELS_MAX, ROLLUP_RETENTION_HOURS, ROLLUP_SWEEP_MAX};
use crate::reports::rollup::RollupKey;
use crate::state::keys;
use crate::{Reply, Shard};
use proto::ids::{AgentId, TeamId};
use proto::log::command::{Command, Party};
use proto::model::action::Act;
use proto::model::desk::{SeatState, TeamRules};
use proto::peer::durations::DurationStats;
use proto::peer::report::{HOUR_MS, Metrics, ReportKind, ReportRequest, ReportSum, hour_of};

const VISITOR: Party = Party::Visitor;
const ANN: u64 = 4;
const BOB: u64 = 5;
const MINUTE_MS: u64 = 60_000;

pub(crate) fn agent(id: u64) -> Party {
    Party::Agent(AgentId(id))
}

pub(crate) fn act(id: u128, from: Party, cid: &str, act: Act) -> Command {
    let (device, cid) = ("d".into(), format!("act {cid}").into());
    Command::Act { session: session(id), site: Some(SITE), from, device, n: 0, cid, act }
}

pub(crate) fn label(label: &str, on: bool) -> Act {
    Act::Label { label: label.into(), on }
}

fn rate(score: u8) -> Act {
    Act::Rate { conversation: 1, score, comment: String::new() }
}

/// The statistics of every hour, as one page.
pub(crate) fn hourly_sums(world: &World, kind: ReportKind) -> Vec<ReportSum> {
    let end = hour_of(world.now_ms) + 1;
    let starts: Vec<u32> = (0..end).collect();
    let request = ReportRequest { site: SITE, kind, id: None, label: None, starts, end, from: 0, now_ms: world.now_ms };
    world.shard.report_reader(&request).by_hour(&world.rows, usize::MAX).unwrap().sums
}

/// The statistics of a range of hours.
pub(super) fn between(world: &World, kind: ReportKind, hours: std::ops::Range<u32>, id: u64) -> Metrics {
    let (starts, from, end) = (vec![hours.start], hours.start, hours.end);
    let (id, now_ms) = (Some(id), world.now_ms);
    let request = ReportRequest { site: SITE, kind, id, label: None, starts, end, from, now_ms };
    let mut sums = world.shard.report_reader(&request).by_hour(&world.rows, usize::MAX).unwrap().sums;
    sums.pop().map(|sum| sum.metrics).unwrap_or_default()
}

pub(super) fn all(world: &World, kind: ReportKind, id: u64) -> Metrics {
    between(world, kind, 0..10_000_000, id)
}

fn label_metrics(world: &World, label: &str) -> Metrics {
    let (starts, from, end, now_ms) = (vec![0], 0, 10_000_000, world.now_ms);
    let request = ReportRequest {
        site: SITE,
        kind: ReportKind::Label,
        id: None,
        label: Some(label.into()),
        starts,
        end,
        from,
        now_ms,
    };
    let mut sums = world.shard.report_reader(&request).by_hour(&world.rows, usize::MAX).unwrap().sums;
    sums.pop().map(|sum| sum.metrics).unwrap_or_default()
}

/// Returns the count, sum and maximum.
fn summary(times: &DurationStats) -> (u64, u64, u64) {
    (times.count, times.sum_ms, times.max_ms)
}

impl World {
    /// Applies a command at this time, and delivers all mails at the same time.
    pub(super) fn at(&mut self, ms: u64, command: Command) -> Reply {
        let apply = |world: &mut World, command| world.shard.apply(&world.rows, ms, command).unwrap().reply;
        self.now_ms = ms;
        let reply = apply(self, command);
        let me = self.shard.me;
        loop {
            let after = self.shard.last_applied_mail_seq(me);
            let Some((seq, message)) = self.shard.outbox(&self.rows, me, after, 1).unwrap().pop() else { return reply };
            apply(self, Command::DeliverMail { from: me, seq, message });
        }
    }
}

/// A scripted morning, with times in minutes after 9:00. One visitor is served and transferred, and another one leaves.
fn morning(cold: bool) -> World {
    let mut world = World::single_shard();
    let nine = 9 * HOUR_MS;
    let rules = Some(TeamRules { name: "sales".into(), ..TeamRules::default() });
    let mut steps = vec![
        (0, Command::PutTeam { site: SITE, team: TeamId(7), rules }),
        (0, open(1)),
        (0, open(2)),
        (0, login(ANN)),
        (0, login(BOB)),
        // The first visitor writes twice, gets an agent after five minutes, and an answer three minutes later.
        (10, say(1, VISITOR, 1, "hello")),
        (12, say(1, VISITOR, 2, "anybody?")),
        (15, presence(ANN, true)),
        (18, say(1, agent(ANN), 1, "good day")),
        (19, say(1, agent(ANN), 2, "what is it?")),
        (25, say(1, VISITOR, 3, "my parcel")),
        (26, act(1, agent(ANN), "1", label("parcel", true))),
        (30, say(1, Party::System, 1, "ann is typing for you")),
        (35, say(1, agent(ANN), 3, "it comes")),
        (36, act(1, VISITOR, "2", rate(2))),
        // Bob takes over at 9:40, and has the visitor until 9:50.
        (40, presence(BOB, true)),
        (40, Command::Reassign { session: session(1), agent: AgentId(BOB) }),
        (50, close(1, agent(BOB))),
        (51, act(1, VISITOR, "3", rate(5))),
        (55, Command::AgentState { agent: AgentId(ANN), state: SeatState::Busy }),
        (55, presence(BOB, false)),
        // The second visitor leaves after twenty minutes, in the next hour.
        (56, say(2, VISITOR, 1, "hello")),
        (76, close(2, VISITOR)),
    ];
    steps.push((140, presence(ANN, false)));
    for (minute, command) in steps {
        let reply = world.at(nine + minute * MINUTE_MS, command);
        assert!(!matches!(reply, Reply::Rejected(_)), "{minute}: {reply:?}");
        if cold {
            world.checkpoint_and_evict();
        }
    }
    world
}

#[test]
fn scripted_morning_yields_exact_statistics() {
    for cold in [false, true] {
        let world = morning(cold);
        let site = all(&world, ReportKind::Site, 0);
        assert_eq!((site.opened, site.closed, site.abandoned, site.unanswered), (2, 2, 1, 0));
        assert_eq!((site.assigned, site.transferred, site.requeued, site.reopened), (2, 1, 0, 0));
        assert_eq!((site.from_visitors, site.from_agents, site.from_system, site.labelled), (4, 3, 1, 1));
        let minutes = |times: &DurationStats| {
            let (count, sum_ms, max_ms) = summary(times);
            (count, sum_ms / MINUTE_MS, max_ms / MINUTE_MS)
        };
        assert_eq!(minutes(&site.wait), (1, 5, 5));
        assert_eq!(minutes(&site.first_response), (1, 8, 8));
        // From the first question to the first answer, and from the second question to the second answer.
        assert_eq!(minutes(&site.response), (2, 18, 10));
        assert_eq!(minutes(&site.resolution), (1, 40, 40));
        assert_eq!(minutes(&site.abandonment), (1, 20, 20));
        assert_eq!(site.scores, [0, 0, 0, 0, 1]);
        let ann = all(&world, ReportKind::Agent, ANN);
        assert_eq!((ann.assigned, ann.transferred, ann.closed, ann.from_agents, ann.from_visitors), (1, 1, 0, 3, 1));
        assert_eq!((minutes(&ann.wait), minutes(&ann.response), ann.scores), ((1, 5, 5), (2, 18, 10), [0, 0, 0, 0, 1]));
        let bob = all(&world, ReportKind::Agent, BOB);
        assert_eq!((bob.assigned, bob.closed, minutes(&bob.resolution), bob.scores), (1, 1, (1, 40, 40), [0; 5]));
        let label = label_metrics(&world, "parcel");
        assert_eq!((label.closed, label.abandoned, label.from_visitors, label.from_agents), (1, 0, 3, 3));
        assert_eq!((minutes(&label.first_response), minutes(&label.resolution)), ((1, 8, 8), (1, 40, 40)));
        assert_eq!((minutes(&label.wait), minutes(&label.response)), ((1, 5, 5), (2, 18, 10)));
        assert_eq!((label.scores, label.response.median_ms()), ([0, 0, 0, 0, 1], None));
    }
}

#[test]
fn percentiles_are_exact_from_version_7() {
    for version in [6, 7] {
        let mut world = World::single_shard();
        for command in [Command::SetShardVersion { version }, login(ANN), presence(ANN, true)] {
            world.at(1_000, command);
        }
        for (id, seconds) in (1..).zip([5, 10, 15, 20, 25, 35, 40, 50, 70, 90]) {
            let asked_ms = id as u64 * 10 * MINUTE_MS;
            let answered_ms = asked_ms + seconds * 1_000;
            world.at(asked_ms, open(id));
            world.at(asked_ms, say(id, VISITOR, 1, "hello"));
            world.at(answered_ms, say(id, agent(ANN), 1, "good day"));
            world.at(answered_ms + 20_000, act(id, agent(ANN), "1", label("parcel", true)));
            world.at(answered_ms + 20_000, close(id, agent(ANN)));
            world.checkpoint_and_evict();
        }
        let groups = [(ReportKind::Site, 0), (ReportKind::Team, 0), (ReportKind::Agent, ANN), (ReportKind::Channel, 0)];
        let groups = groups.map(|(kind, id)| all(&world, kind, id));
        for Metrics { first_response, resolution, .. } in groups.into_iter().chain([label_metrics(&world, "parcel")]) {
            let figures = [first_response.median_ms(), first_response.percentile_ms(90), resolution.median_ms()];
            assert_eq!(figures == [30_000, 70_000, 50_000].map(Some), version == 7, "{figures:?}");
            assert_eq!([first_response.is_approximate(), resolution.is_approximate()], [version == 6; 2]);
        }
    }
}

#[test]
fn agent_time_is_split_by_hour_and_includes_ongoing_time() {
    for cold in [false, true] {
        let world = morning(cold);
        let ann = |hour| between(&world, ReportKind::Agent, hour..hour + 1, ANN);
        let minutes = |metrics: &Metrics| {
            [metrics.online_ms, metrics.busy_ms, metrics.away_ms, metrics.load_ms].map(|ms| ms / MINUTE_MS)
        };
        // Ann is online from 9:15, busy from 9:55 and offline from 11:20. She has one visitor from 9:15 to 9:40.
        assert_eq!(minutes(&ann(9)), [40, 5, 0, 25]);
        assert_eq!((minutes(&ann(10)), minutes(&ann(11)), minutes(&ann(12))), ([0, 60, 0, 0], [0, 20, 0, 0], [0; 4]));
        assert_eq!((ann(9).concurrent_max, ann(10).concurrent_max), (1, 0));
        let bob = between(&world, ReportKind::Agent, 9..10, BOB);
        assert_eq!((minutes(&bob), bob.concurrent_max), ([15, 0, 0, 10], 1));
        assert_eq!(minutes(&between(&world, ReportKind::Site, 9..10, 0)), [55, 5, 0, 35]);
        // The time of agents who are still online counts up to now.
        let mut world = world;
        world.at(20 * HOUR_MS + 1, presence(BOB, true));
        if cold {
            world.checkpoint_and_evict();
        }
        world.now_ms = 22 * HOUR_MS;
        assert_eq!(between(&world, ReportKind::Agent, 20..30, BOB).online_ms, 2 * HOUR_MS - 1);
        assert_eq!(between(&world, ReportKind::Agent, 21..22, BOB).online_ms, HOUR_MS);
    }
}

#[test]
fn team_report_counts_its_queue_and_its_agents_work() {
    let mut world = World::single_shard();
    let about = proto::model::desk::About { team: Some(TeamId(7)), ..Default::default() };
    let rules = Some(TeamRules { name: "sales".into(), ..TeamRules::default() });
    let seat = proto::model::desk::SeatRules { teams: vec![TeamId(7)], ..crate::desk::SEAT_DEFAULT };
    for command in [
        Command::PutTeam { site: SITE, team: TeamId(7), rules },
        Command::PutSeat { site: SITE, agent: AgentId(ANN), rules: seat },
        open(1),
        open(2),
        login(ANN),
        Command::SetVisitorInfo { session: session(1), about: about.clone() },
        Command::SetVisitorInfo { session: session(2), about },
        say(1, VISITOR, 1, "hello"),
        say(2, VISITOR, 1, "hello"),
        close(2, VISITOR),
        presence(ANN, true),
        say(1, agent(ANN), 1, "good day"),
        close(1, VISITOR),
    ] {
        world.at(MINUTE_MS, command);
    }
    let team = all(&world, ReportKind::Team, 7);
    assert_eq!((team.opened, team.closed, team.abandoned, team.assigned, team.from_agents), (2, 2, 1, 1, 1));
    assert_eq!((team.wait.count, team.first_response.count, team.abandonment.count), (1, 1, 1));
    assert_eq!(all(&world, ReportKind::Team, 0), Metrics::default());
}

#[test]
fn reopened_conversation_counts_a_new_wait_and_resolution() {
    let mut world = World::single_shard();
    let steps = [
        (0, open(1)),
        (0, login(ANN)),
        (1, say(1, VISITOR, 1, "hello")),
        (2, presence(ANN, true)),
        (3, close(1, agent(ANN))),
        (10, act(1, agent(ANN), "1", Act::Reopen { conversation: 1 })),
        (11, say(1, agent(ANN), 1, "after all")),
        (14, Command::Release { session: session(1), by: agent(ANN), seen: 9, team: None }),
        (20, Command::Tick),
        (21, close(1, VISITOR)),
    ];
    for (minute, command) in steps {
        world.at(minute * MINUTE_MS, command);
    }
    let site = all(&world, ReportKind::Site, 0);
    assert_eq!((site.opened, site.reopened, site.closed, site.abandoned, site.unanswered), (1, 1, 2, 0, 1));
    assert_eq!((site.assigned, site.requeued, site.wait.count), (3, 1, 3));
    // The conversation took two minutes, and eleven after it was reopened. No response time was counted.
    assert_eq!(summary(&site.resolution), (2, 13 * MINUTE_MS, 11 * MINUTE_MS));
    assert_eq!((site.first_response.count, site.response.count), (0, 0));
}

#[test]
fn agent_initiated_conversation_counts_no_wait() {
    let mut world = World::single_shard();
    let steps = [
        (0, Command::SetShardVersion { version: 3 }),
        (0, open(1)),
        (0, login(ANN)),
        (0, presence(ANN, true)),
        (1, act(1, agent(ANN), "1", Act::Reopen { conversation: 0 })),
        (2, say(1, agent(ANN), 1, "your parcel is here")),
        (10, say(1, VISITOR, 1, "where?")),
        (12, say(1, agent(ANN), 2, "at the door")),
        (20, close(1, agent(ANN))),
    ];
    for (minute, command) in steps {
        world.at(minute * MINUTE_MS, command);
    }
    let site = all(&world, ReportKind::Site, 0);
    assert_eq!((site.opened, site.reopened, site.closed, site.abandoned, site.unanswered), (1, 0, 1, 0, 0));
    assert_eq!((site.assigned, site.wait.count, site.first_response.count), (1, 0, 0));
    assert_eq!(summary(&site.response), (1, 2 * MINUTE_MS, 2 * MINUTE_MS));
    assert_eq!(summary(&site.resolution), (1, 19 * MINUTE_MS, 19 * MINUTE_MS));
    assert_eq!(all(&world, ReportKind::Team, 0).opened, 1);
}

#[test]
fn a_repeated_command_counts_once() {
    let mut world = World::single_shard();
    world.apply(open(1));
    for _ in 0..5 {
        world.apply(say(1, VISITOR, 1, "hello"));
        world.apply(act(1, Party::System, "label", label("vip", true)));
    }
    world.checkpoint_and_evict();
    (0..5).for_each(|_| drop(world.apply(close(1, VISITOR))));
    let site = all(&world, ReportKind::Site, 0);
    assert_eq!((site.opened, site.closed, site.from_visitors, site.labelled), (1, 1, 1, 1));
}

#[test]
fn day_can_start_at_any_quarter_hour_from_version_3() {
    for cold in [false, true] {
        let evening = |version: u16| {
            let mut world = World::single_shard();
            let six = 18 * 60;
            let steps = [
                (0, Command::SetShardVersion { version }),
                (0, open(1)),
                (0, login(ANN)),
                (six, presence(ANN, true)),
                (six + 10, say(1, VISITOR, 1, "hello")),
                (six + 20, say(1, VISITOR, 2, "anybody?")),
                (six + 40, say(1, VISITOR, 3, "well")),
                (six + 60, presence(ANN, false)),
            ];
            for (minute, command) in steps {
                world.at(minute * MINUTE_MS, command);
                if cold {
                    world.checkpoint_and_evict();
                }
            }
            world
        };
        // In Kolkata, the next day begins at 18:30 UTC.
        let days = |world: &World| {
            let (site, kind, starts, end) = (SITE, ReportKind::Site, vec![0, 18 * 4 + 2], 19 * 4);
            let request =
                ReportRequest { site, kind, id: None, label: None, starts, end, from: 0, now_ms: world.now_ms };
            let sums = world.shard.report_reader(&request).by_quarter_hour(&world.rows, usize::MAX).unwrap().sums;
            let day_summary =
                |sum: &ReportSum| (sum.stretch, sum.metrics.from_visitors, sum.metrics.online_ms / MINUTE_MS);
            sums.iter().map(day_summary).collect::<Vec<_>>()
        };
        let (before, since) = (evening(2), evening(3));
        assert_eq!(days(&before), [(0, 3, 60)]);
        assert_eq!(days(&since), [(0, 2, 30), (1, 1, 30)]);
        for kind in [ReportKind::Site, ReportKind::Team, ReportKind::Agent] {
            assert_eq!(hourly_sums(&before, kind), hourly_sums(&since, kind), "an hour is the sum of its quarters");
        }
    }
}

#[test]
fn messages_of_one_hour_share_one_rollup_row() {
    let mut world = World::single_shard();
    world.apply(open(1));
    world.apply(say(1, VISITOR, 1, "hello"));
    world.checkpoint();
    (2..500).for_each(|n| drop(world.apply(say(1, VISITOR, n, "and"))));
    let rows = world.shard.begin_checkpoint();
    let rows_of_kind = |kind: u8| rows.iter().filter(|(key, _)| key[0] == kind).collect::<Vec<_>>();
    assert_eq!((rows_of_kind(b'a').len(), rows_of_kind(b'c').len()), (1, 1));
    let bytes: usize =
        rows_of_kind(b'a').iter().map(|(key, value)| key.len() + value.as_ref().map_or(0, Vec::len)).sum();
    assert!(bytes < 128, "{bytes} bytes");
}

#[test]
fn labels_beyond_the_limit_of_an_hour_are_counted_together() {
    for cold in [false, true] {
        let mut world = World::single_shard();
        let many = ROLLUP_LABELS_MAX as u128 + 40;
        for id in 1..=many {
            world.apply(open(id));
            world.apply(say(id, VISITOR, 1, "hello"));
            world.apply(act(id, Party::System, "l", label(&format!("label {id}"), true)));
            world.apply(close(id, VISITOR));
            if cold {
                world.checkpoint_and_evict();
            }
        }
        let sums = hourly_sums(&world, ReportKind::Label);
        assert_eq!(sums.len() as u64, ROLLUP_LABELS_MAX + 1);
        let other = sums.iter().find(|sum| sum.label.is_empty()).unwrap();
        assert_eq!((other.metrics.closed, other.metrics.labelled), (40, 40));
        assert_eq!(sums.iter().map(|sum| sum.metrics.closed).sum::<u64>(), many as u64);
    }
}

#[test]
fn rollups_are_kept_for_five_years_from_version_5() {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version: 5 });
    world.apply(open(1));
    world.apply(say(1, VISITOR, 1, "hello"));
    world.apply(close(1, VISITOR));
    world.deliver_all();
    let first = keys::rollup(RollupKey { site: SITE, kind: ReportKind::Site, hour: 0, id: 0 });
    for (n, hour, is_kept) in [(2, ROLLUP_RETENTION_HOURS - 3, true), (3, ROLLUP_RETENTION_HOURS + 1, false)] {
        // A message schedules a sweep for the end of its hour.
        world.now_ms = u64::from(hour) * HOUR_MS;
        world.apply(say(1, VISITOR, n, "there again"));
        world.now_ms += 2 * HOUR_MS;
        (0..5).for_each(|_| drop(world.apply(Command::Tick)));
        world.checkpoint_and_evict();
        assert_eq!(crate::Rows::get(&world.rows, &first).unwrap().is_some(), is_kept, "hour {hour}");
    }
}

#[test]
fn rollups_older_than_400_days_are_deleted_in_batches_before_version_5() {
    for cold in [false, true] {
        let mut world = World::single_shard();
        let many = ROLLUP_SWEEP_MAX as u64 + 100;
        world.apply(open(1));
        world.apply(say(1, VISITOR, 1, "hello"));
        world.apply(close(1, VISITOR));
        for id in 1..=many {
            world.apply(login(id));
            world.apply(presence(id, true));
            world.apply(presence(id, false));
            if cold && id % 100 == 0 {
                world.checkpoint_and_evict();
            }
        }
        world.deliver_all();
        let rows = |world: &World| hourly_sums(world, ReportKind::Agent).len() as u64;
        assert_eq!(rows(&world), many);
        world.now_ms = 400 * 24 * HOUR_MS;
        // Other timers are due by then, too.
        (0..5).for_each(|_| drop(world.apply(Command::Tick)));
        assert_eq!(rows(&world), many, "rollups at the retention limit are kept");
        world.now_ms += HOUR_MS;
        world.apply(say(1, VISITOR, 2, "there again"));
        if cold {
            world.checkpoint_and_evict();
        }
        world.now_ms += 2 * HOUR_MS;
        let mut left = Vec::new();
        while rows(&world) > 0 {
            world.apply(Command::Tick);
            left.push(rows(&world));
            assert!(left.len() < 5, "{left:?}");
            if cold {
                world.checkpoint_and_evict();
            }
        }
        // The rows of the site and its team are deleted first.
        assert_eq!(left, [many + 2 - ROLLUP_SWEEP_MAX as u64, 0]);
        let from_now_on = all(&world, ReportKind::Site, 0);
        assert_eq!((from_now_on.from_visitors, from_now_on.opened), (1, 1));
        world.checkpoint_and_evict();
        assert_eq!(world.rows.count(b'a'), 1);
    }
}

#[test]
fn always_online_agent_is_counted_in_bounded_steps() {
    let mut world = World::single_shard();
    world.apply(login(ANN));
    world.at(HOUR_MS, presence(ANN, true));
    for week in 1..=3 {
        world.at(HOUR_MS + week * AGENT_TIME_MS_MAX, Command::Tick);
        world.checkpoint_and_evict();
    }
    let weeks = (AGENT_TIME_MS_MAX / HOUR_MS) as usize;
    assert_eq!((world.rows.count(b'b'), world.rows.count(b'a')), (1, 2 * 3 * weeks));
    assert_eq!(all(&world, ReportKind::Agent, ANN).online_ms, 3 * AGENT_TIME_MS_MAX);
    world.at(HOUR_MS + 3 * AGENT_TIME_MS_MAX + 5, presence(ANN, false));
    assert_eq!(all(&world, ReportKind::Agent, ANN).online_ms, 3 * AGENT_TIME_MS_MAX + 5);
    world.checkpoint_and_evict();
    assert_eq!(world.rows.count(b'b'), 0);
}

#[test]
fn pages_of_a_report_add_up_to_the_whole() {
    for cold in [false, true] {
        let world = morning(cold);
        let request = |from| {
            let (site, kind, starts, end, now_ms) = (SITE, ReportKind::Agent, vec![9, 10, 11], 12, world.now_ms);
            ReportRequest { site, kind, id: None, label: None, starts, end, from, now_ms }
        };
        let whole = world.shard.report_reader(&request(9)).by_hour(&world.rows, usize::MAX).unwrap();
        assert_eq!((whole.next, whole.sums.len()), (None, 4));
        let (mut sums, mut from, mut pages) = (Vec::new(), Some(9), 0);
        while let Some(first) = from {
            let page = world.shard.report_reader(&request(first)).by_hour(&world.rows, 1).unwrap();
            sums.extend(page.sums);
            (from, pages) = (page.next, pages + 1);
        }
        assert_eq!((sums, pages), (whole.sums, if cold { 3 } else { 1 }));
    }
}

#[test]
fn corrupt_rollup_stops_the_replica() {
    let mut world = morning(true);
    let keys: Vec<Vec<u8>> =
        world.rows.map.keys().filter(|key| [b'a', b'b', b'c'].contains(&key[0])).cloned().collect();
    keys.into_iter().for_each(|key| drop(world.rows.map.insert(key, vec![0xff; 9])));
    world.shard = Shard::open(ONE, 1, &world.rows).unwrap();
    assert!(world.try_apply(say(1, VISITOR, 4, "hello")).is_err());
}
