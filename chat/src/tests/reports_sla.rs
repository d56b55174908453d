//! Tests of SLA deadlines and statistics, of visitors who left, and of reports by channel.

use super::reports::{act, agent, all, between};
use super::world::*;
use crate::reports::departures::DepartureRow;
use crate::reports::rollup::RollupKey;
use crate::reports::sla::SlaRow;
use crate::state::keys;
use crate::{InboxFilter, InboxOrder, Reply, Shard};
use proto::client::{InboxLine, SlaClock, SlaCounts, SlaState, SlaTarget};
use proto::codec::encode;
use proto::ids::{SessionId, SiteId, TeamId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::action::Act;
use proto::model::desk::{About, Channel, Route, SiteRules, TeamRules};
use proto::model::sla::{SlaSchedule, SlaTargets};
use proto::peer::report::{HOUR_MS, ReportKind};

pub(super) const VISITOR: Party = Party::Visitor;
pub(super) const ANN: u64 = 4;
pub(super) const MINUTE_MS: u64 = 60_000;
const VIP: TeamId = TeamId(7);

/// The first response is due in ten minutes, or two for the team `VIP`, and each later one in twenty. The warning comes
/// at half of that time.
fn schedule(open: Option<Vec<(u64, u64)>>) -> SlaSchedule {
    let targets = SlaTargets { first_response_s: Some(600), next_response_s: Some(1_200) };
    let teams = vec![(VIP, SlaTargets { first_response_s: Some(120), next_response_s: None })];
    SlaSchedule { targets, teams, warning_percent: 50, open }
}

pub(super) fn set_sla(open: Option<Vec<(u64, u64)>>) -> Command {
    Command::SetSla { site: SITE, schedule: Some(Box::new(schedule(open))) }
}

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let rollup = |kind| keys::rollup(RollupKey { site: SiteId(7), kind, hour: 489_916, id: 300 });
    vec![
        ("sla key", keys::sla(SiteId(7))),
        ("sla", encode(&SlaRow { schedule: schedule(Some(vec![(1_763_700_000_000, 1_763_700_000_300)])) })),
        ("departure key", keys::departure(SessionId(300))),
        ("departure", encode(&DepartureRow { left_ms: 1_763_700_000_000, team: VIP })),
        ("channel rollup key", rollup(ReportKind::Channel)),
        ("site sla rollup key", rollup(ReportKind::SiteSla)),
        ("team sla rollup key", rollup(ReportKind::TeamSla)),
        ("agent sla rollup key", rollup(ReportKind::AgentSla)),
    ]
}

/// A shard with three sessions and an agent who is offline.
pub(super) fn site(version: u16) -> World {
    let mut world = World::single_shard();
    for command in [Command::SetShardVersion { version }, open(1), open(2), open(3), login(ANN)] {
        world.apply(command);
    }
    world
}

impl World {
    /// Applies each command at its minute. If `restarts`, the shard is opened again from its rows after each.
    pub(super) fn play(&mut self, restarts: bool, steps: impl IntoIterator<Item = (u64, Command)>) {
        for (minute, command) in steps {
            let reply = self.at(minute * MINUTE_MS, command);
            assert!(!matches!(reply, Reply::Rejected(_)), "minute {minute}: {reply:?}");
            if restarts {
                self.checkpoint();
                self.shard = Shard::open(ONE, 1, &self.rows).unwrap();
            }
        }
    }

    pub(super) fn row_of(&self, id: u128) -> InboxLine {
        self.shard.inbox_summary(&self.rows, session(id)).unwrap().unwrap()
    }
}

/// Returns the counts of first responses met and breached, and of next responses met and breached.
pub(super) fn outcomes(world: &World, kind: ReportKind, id: u64) -> [u64; 4] {
    let mut metrics = all(world, kind, id);
    let (&mut first_met, &mut first_breached) = metrics.sla_mut(SlaTarget::FirstResponse);
    let (&mut next_met, &mut next_breached) = metrics.sla_mut(SlaTarget::NextResponse);
    [first_met, first_breached, next_met, next_breached]
}

pub(super) fn clock(target: SlaTarget, warn_minute: u64, due_minute: u64) -> Option<SlaClock> {
    Some(SlaClock { target, warn_ms: warn_minute * MINUTE_MS, due_ms: due_minute * MINUTE_MS })
}

#[test]
fn sla_counts_each_wait_once_as_met_or_breached() {
    for restarts in [false, true] {
        let mut world = site(4);
        let hello = |id| say(id, VISITOR, 1, "hello");
        world.play(
            restarts,
            [(1, set_sla(None)), (1, presence(ANN, true)), (1, hello(1)), (1, hello(2)), (1, hello(3))],
        );
        assert_eq!(world.row_of(1).sla, clock(SlaTarget::FirstResponse, 6, 11));
        world.play(restarts, [(5, close(3, VISITOR)), (11, say(1, agent(ANN), 1, "just in time"))]);
        assert_eq!((world.row_of(1).sla, world.row_of(3).sla), (None, None));
        world.play(restarts, [(12, say(1, VISITOR, 2, "and?")), (15, say(1, VISITOR, 3, "well?"))]);
        assert_eq!(world.row_of(1).sla, clock(SlaTarget::NextResponse, 22, 32));
        let late = say(1, agent(ANN), 2, "sorry");
        world.play(restarts, [(33, late.clone()), (34, late), (35, say(1, agent(ANN), 3, "more"))]);
        world.play(restarts, [(36, close(2, agent(ANN))), (37, close(2, agent(ANN)))]);
        for (kind, id) in [(ReportKind::SiteSla, 0), (ReportKind::TeamSla, 0), (ReportKind::AgentSla, ANN)] {
            assert_eq!(outcomes(&world, kind, id), [1, 1, 0, 1], "{kind:?}");
        }
    }
}

#[test]
fn sla_breach_stays_in_its_hour_before_and_after_the_reply() {
    for restarts in [false, true] {
        let mut world = site(4);
        let by_hour =
            |world: &World| [0, 1, 2].map(|hour| between(world, ReportKind::SiteSla, hour..hour + 1, 0).unanswered);
        world.play(restarts, [(1, set_sla(None)), (55, say(1, VISITOR, 1, "hello")), (65, Command::Tick)]);
        assert_eq!(by_hour(&world), [0, 0, 0]);
        world.now_ms += 1;
        assert_eq!(by_hour(&world), [0, 1, 0]);
        world.play(restarts, [(130, presence(ANN, true)), (131, say(1, agent(ANN), 1, "sorry"))]);
        assert_eq!(by_hour(&world), [0, 1, 0]);
    }
}

#[test]
fn sla_clock_stops_outside_business_hours() {
    let mut world = site(4);
    let open = vec![(0, HOUR_MS), (9 * HOUR_MS, 10 * HOUR_MS)];
    world.play(false, [(1, set_sla(Some(open))), (56, say(1, VISITOR, 1, "hi")), (200, say(2, VISITOR, 1, "hi"))]);
    assert_eq!(world.row_of(1).sla, clock(SlaTarget::FirstResponse, 541, 546));
    assert_eq!(world.row_of(2).sla, clock(SlaTarget::FirstResponse, 545, 550));
    world.play(false, [(545, presence(ANN, true)), (546, say(1, agent(ANN), 1, "good morning"))]);
    assert_eq!(outcomes(&world, ReportKind::SiteSla, 0), [1, 0, 0, 0]);
}

#[test]
fn counting_a_late_backlog_reads_only_what_a_checkpoint_wrote() {
    let mut world = site(4);
    world.play(false, (4..=20).map(|id| (1, open(id))));
    world.play(false, [(1, set_sla(None))]);
    world.play(false, (1..=20).map(|id| (1, say(id, VISITOR, 1, "hi"))));
    world.checkpoint();
    let breached_and_reads = |world: &World| {
        let before = world.rows.reads.get();
        let counts = world.shard.inbox_reader(SITE).sla_counts(&world.rows, 60 * MINUTE_MS).unwrap();
        (counts.breached, world.rows.reads.get() - before)
    };
    assert_eq!([breached_and_reads(&world), breached_and_reads(&world)], [(20, 21), (20, 0)]);
    world.play(false, [(2, close(1, VISITOR)), (59, say(1, VISITOR, 2, "again")), (59, say(2, VISITOR, 2, "hello?"))]);
    world.checkpoint();
    // Only the two that have changed are read again, each with its counters.
    assert_eq!([breached_and_reads(&world), breached_and_reads(&world)], [(19, 4), (19, 0)]);
    // Changes in memory replace what is stored.
    world.play(false, [(59, close(3, VISITOR)), (59, say(4, VISITOR, 2, "hello?"))]);
    assert_eq!(breached_and_reads(&world).0, 18);
}

#[test]
fn sla_of_a_routed_team_applies_in_the_queue() {
    let mut world = site(4);
    let team = Some(TeamRules { name: "vip".into(), ..TeamRules::default() });
    let route = Route { when: Vec::new(), team: Some(VIP), skills: Vec::new(), priority: 0 };
    let rules = SiteRules { routes: vec![route], sticky_ms: 0, requeue_ms: 0, hours: None };
    let setup = [Command::PutTeam { site: SITE, team: VIP, rules: team }, Command::PutSite { site: SITE, rules }];
    world.play(true, setup.into_iter().chain([set_sla(None), say(1, VISITOR, 1, "hello")]).map(|command| (1, command)));
    assert_eq!((world.row_of(1).team, world.row_of(1).sla), (Some(VIP), clock(SlaTarget::FirstResponse, 2, 3)));
    world.play(true, [(4, close(1, VISITOR))]);
    assert_eq!(outcomes(&world, ReportKind::TeamSla, VIP.0.into()), [0, 1, 0, 0]);
}

#[test]
fn sla_list_has_late_conversations_including_snoozed_ones() {
    for restarts in [false, true] {
        let mut world = site(4);
        let snooze = act(1, agent(ANN), "1", Act::Snooze { conversation: 1, until_ms: HOUR_MS });
        let hello = |id| say(id, VISITOR, 1, "hello");
        let steps =
            [(1, set_sla(None)), (1, presence(ANN, true)), (1, hello(1)), (2, snooze), (7, hello(2)), (9, hello(3))];
        world.play(restarts, steps);
        let now_ms = 12 * MINUTE_MS;
        assert_eq!(
            world.shard.inbox_reader(SITE).sla_counts(&world.rows, now_ms).unwrap(),
            SlaCounts { at_risk: 2, breached: 1 }
        );
        let filter = InboxFilter::all(SITE);
        let list = |state| {
            let (mut found, mut after) = (Vec::new(), None);
            loop {
                let page = world.shard.inbox_reader(SITE).page_by_sla(
                    &world.rows,
                    (&filter, (state, now_ms)),
                    InboxOrder::Activity,
                    after,
                    1,
                );
                let page = page.unwrap();
                found.extend(page.positions.iter().map(|position| position.session.0));
                after = page.next;
                if after.is_none() {
                    return found;
                }
            }
        };
        assert_eq!((list(SlaState::AtRisk), list(SlaState::Breached)), (vec![2, 1], vec![1]));
        world.play(restarts, [(12, Command::SetSla { site: SITE, schedule: None })]);
        assert_eq!(world.shard.inbox_reader(SITE).sla_counts(&world.rows, now_ms).unwrap(), SlaCounts::default());
    }
}

#[test]
fn site_without_an_sla_has_no_sla_reads_or_counts() {
    let mut world = site(4);
    world.play(false, [(1, presence(ANN, true)), (1, say(1, VISITOR, 1, "hello")), (2, say(1, agent(ANN), 1, "hi"))]);
    let reads = world.rows.reads.get();
    world.apply(say(1, VISITOR, 2, "and?"));
    assert_eq!(world.row_of(1).sla, None);
    world.apply(say(1, agent(ANN), 2, "yes"));
    world.shard.inbox_reader(SITE).sla_counts(&world.rows, HOUR_MS).unwrap();
    assert_eq!(world.rows.reads.get(), reads);
    assert_eq!(outcomes(&world, ReportKind::SiteSla, 0), [0; 4]);
}

#[test]
fn visitor_who_left_is_counted_once_unless_they_return() {
    for restarts in [false, true] {
        let mut world = site(4);
        let left = |id, has_left| Command::VisitorLeft { session: session(id), has_left };
        let count =
            |world: &World| [ReportKind::SiteSla, ReportKind::TeamSla].map(|kind| all(world, kind, 0).abandoned);
        world.play(restarts, (1..=3).map(|id| (1, say(id, VISITOR, 1, "hello"))));
        world.play(restarts, [1, 2, 3, 3].map(|id| (2, left(id, true))));
        assert_eq!((count(&world), world.row_of(3).left_ms), ([3, 3], Some(2 * MINUTE_MS)));
        world.play(restarts, [(70, left(1, false)), (70, left(1, false)), (71, say(2, VISITOR, 2, "back"))]);
        assert_eq!((count(&world), world.row_of(1).left_ms, world.row_of(2).left_ms), ([1, 1], None, None));
        // Only a visitor in the queue can be marked, and a reply removes the mark but not the count.
        world.play(restarts, [(72, presence(ANN, true)), (73, left(1, true)), (74, say(3, agent(ANN), 1, "sorry"))]);
        assert_eq!((count(&world), world.row_of(1).left_ms, world.row_of(3).left_ms), ([1, 1], None, None));
        world.checkpoint();
        assert_eq!(world.rows.count(b'v'), 0);
    }
}

#[test]
fn waiting_visitors_are_found_across_sites_and_pages() {
    let mut world = site(4);
    let other = Command::OpenSession { session: session(9), site: SiteId(2), visitor: VisitorId(9), token: [7; 32] };
    let by_email =
        Command::SetVisitorInfo { session: session(4), about: About { channel: Channel(3), ..About::default() } };
    world.play(false, [other, open(4), by_email].map(|command| (1, command)));
    world.play(false, [1, 2, 3, 4, 9].map(|id| (1, say(id, VISITOR, 1, "hello"))));
    world.play(true, [(2, close(2, VISITOR)), (2, Command::VisitorLeft { session: session(3), has_left: true })]);
    for limit in [1, 2, 100] {
        let (mut queued, mut left, mut from) = (Vec::new(), Vec::new(), None);
        loop {
            let part = world.shard.waiting_visitors(&world.rows, from, limit).unwrap();
            assert!(part.queued.len() + part.left.len() <= limit);
            queued.extend(part.queued);
            left.extend(part.left);
            from = part.next;
            if from.is_none() {
                break;
            }
        }
        assert_eq!((queued, left), (vec![session(1), session(9)], vec![session(3)]));
    }
}

#[test]
fn channels_are_counted_since_version_4() {
    for (version, expected) in [(3, [(0, 0, 0); 2]), (4, [(2, 0, 0), (1, 1, 1)])] {
        let mut world = site(version);
        let in_app =
            Command::SetVisitorInfo { session: session(3), about: About { channel: Channel::APP, ..About::default() } };
        world.play(false, [(1, in_app), (1, presence(ANN, true))]);
        world.play(false, (1..=3).map(|id| (1, say(id, VISITOR, 1, "hello"))));
        world.play(true, [(2, say(3, agent(ANN), 1, "hi")), (3, close(3, agent(ANN)))]);
        let metrics = [0, 1].map(|channel| all(&world, ReportKind::Channel, channel));
        assert_eq!(metrics.map(|sum| (sum.opened, sum.first_response.count, sum.resolution.count)), expected);
    }
}
