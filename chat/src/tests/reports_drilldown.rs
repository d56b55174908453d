//! Tests that a figure in a report lists exactly the conversations that it counts.

use super::reports::{act, agent, hourly_sums, label};
use super::reports_sla::{ANN, MINUTE_MS, VISITOR, set_sla, site};
use super::world::*;
use crate::limits::{DRILLDOWN_SCAN_MAX, ROLLUP_RETENTION_HOURS, ROLLUP_SWEEP_MAX};
use crate::reports::drilldown::DrilldownRow;
use crate::state::keys;
use crate::state::kinds::Kind;
use proto::client::SlaTarget;
use proto::ids::{AgentId, SiteId};
use proto::log::command::Command;
use proto::model::action::Act;
use proto::peer::drilldown::DrilldownFilter;
use proto::peer::drilldown::DrilldownMetric::{self, *};
use proto::peer::report::{HOUR_MS, ReportKind};
use std::cmp::Reverse;

const BOB: u64 = 5;

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let row = DrilldownRow { counts: vec![(Closed, ReportKind::Agent, 300), (Rated, ReportKind::Site, 0)] };
    vec![
        ("drilldown key", keys::drilldown((SiteId(7), Reverse(258), session(300)))),
        ("drilldown", proto::codec::encode(&row)),
    ]
}

pub(super) fn figure(world: &World, metric: DrilldownMetric, kind: ReportKind) -> DrilldownFilter {
    let (kind, now_ms) = (metric.kind_in(kind).unwrap(), world.now_ms);
    DrilldownFilter { site: SITE, metric, kind, id: None, label: None, from_ms: 0, to_ms: u64::MAX, now_ms }
}

/// Reads all pages, one entry at a time. Returns the session and the minute of each count.
pub(super) fn list(world: &World, filter: &DrilldownFilter) -> Vec<(u128, u64)> {
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let page = world.shard.drilldown_reader(filter).page(&world.rows, after, 1).unwrap();
        for (at, count) in page.counts {
            found.extend((0..count).map(|_| (at.session.0, !at.ms / MINUTE_MS)));
        }
        after = page.next;
        if after.is_none() {
            return found;
        }
    }
}

pub(super) fn of_site(world: &World, metric: DrilldownMetric) -> Vec<(u128, u64)> {
    list(world, &figure(world, metric, ReportKind::Site))
}

/// Checks that every figure of every hour is as large as its list.
pub(super) fn assert_lists_match_figures(world: &World) {
    use ReportKind::{Agent, Bot, Channel, Label, Site, SiteSla, Team, TeamSla};
    for kind in [Site, Team, Agent, Label, Channel, Bot, SiteSla, TeamSla, ReportKind::AgentSla] {
        for sum in hourly_sums(world, kind) {
            let mut metrics = sum.metrics;
            let figures = if matches!(kind, Site | Team | Agent | Label | Channel) {
                vec![
                    (Opened, metrics.opened),
                    (Reopened, metrics.reopened),
                    (Closed, metrics.closed),
                    (Abandoned, metrics.abandoned),
                    (Unanswered, metrics.unanswered),
                    (Transferred, metrics.transferred),
                    (Requeued, metrics.requeued),
                    (FirstResponse, metrics.first_response.count),
                    (Resolution, metrics.resolution.count),
                    (Rated, metrics.scores.iter().sum::<i64>() as u64),
                ]
            } else if kind == Bot {
                let [not_helped, .., confirmed] = metrics.scores;
                vec![
                    (BotConversations, metrics.opened),
                    (BotResolved, metrics.closed),
                    (BotConfirmed, confirmed.unsigned_abs()),
                    (BotHandedOff, metrics.requeued),
                    (BotAnswers, metrics.from_system),
                    (BotNotHelped, not_helped.unsigned_abs()),
                ]
            } else {
                let first = *metrics.sla_mut(SlaTarget::FirstResponse).1;
                let next = *metrics.sla_mut(SlaTarget::NextResponse).1;
                let left = metrics.abandoned;
                vec![
                    (FirstResponseBreached, first),
                    (NextResponseBreached, next),
                    (Breached, first + next),
                    (Left, left),
                ]
            };
            let (id, label) = if kind == Label { (None, Some(sum.label)) } else { (Some(sum.id as u64), None) };
            let from_ms = u64::from(sum.stretch) * HOUR_MS;
            for (metric, expected) in figures {
                let (label, to_ms, now_ms) = (label.clone(), from_ms + HOUR_MS, world.now_ms);
                let filter = DrilldownFilter { site: SITE, metric, kind, id, label, from_ms, to_ms, now_ms };
                assert_eq!(list(world, &filter).len() as u64, expected, "{filter:?}");
            }
        }
    }
}

#[test]
fn figure_lists_what_was_counted_even_after_the_customer_returns() {
    for restarts in [false, true] {
        let mut world = site(5);
        let rate = |cid, score| act(1, VISITOR, cid, Act::Rate { conversation: 1, score, comment: String::new() });
        let transfer = Command::Reassign { session: session(1), agent: AgentId(BOB) };
        world.play(restarts, [(1, login(BOB)), (1, say(2, VISITOR, 1, "hello")), (2, close(2, VISITOR))]);
        world.play(restarts, [(3, presence(ANN, true)), (4, say(1, VISITOR, 1, "hello"))]);
        world.play(restarts, [(5, say(1, agent(ANN), 1, "hi")), (6, act(1, agent(ANN), "1", label("vip", true)))]);
        world.play(restarts, [(7, close(1, agent(ANN))), (8, rate("2", 2)), (9, rate("3", 5))]);
        world.play(restarts, [(70, say(1, VISITOR, 2, "again")), (71, presence(BOB, true)), (72, transfer)]);
        assert_eq!(of_site(&world, Opened), [(1, 70), (1, 4), (2, 1)]);
        assert_eq!(of_site(&world, Abandoned), [(2, 2)]);
        assert_eq!(of_site(&world, Rated), [(1, 8)]);
        let closed_by = |id| DrilldownFilter { id: Some(id), ..figure(&world, Closed, ReportKind::Agent) };
        assert_eq!((list(&world, &closed_by(ANN)), list(&world, &closed_by(BOB))), (vec![(1, 7)], vec![]));
        let other_site = DrilldownFilter { site: SiteId(2), ..figure(&world, Opened, ReportKind::Site) };
        assert!(list(&world, &other_site).is_empty());
        assert_lists_match_figures(&world);
    }
}

#[test]
fn breach_is_listed_once_while_open_after_an_undo_and_after_the_reply() {
    for restarts in [false, true] {
        let mut world = site(5);
        let undo = act(1, agent(ANN), "undo", Act::Reopen { conversation: 1 });
        world.play(restarts, [(1, set_sla(None)), (1, presence(ANN, true)), (1, say(1, VISITOR, 1, "hello"))]);
        for (minute, command, closed) in
            [(58, Command::Tick, 0), (59, close(1, agent(ANN)), 1), (60, undo, 0), (61, say(1, agent(ANN), 1, "hi"), 0)]
        {
            world.play(restarts, [(minute, command)]);
            assert_eq!((of_site(&world, Breached), of_site(&world, Closed).len()), (vec![(1, 11)], closed));
            assert_lists_match_figures(&world);
        }
    }
}

#[test]
fn undo_subtracts_nothing_from_a_label_that_was_added_after_the_close() {
    let mut world = site(5);
    let vip = |id| act(id, agent(ANN), "vip", label("vip", true));
    let undo = act(1, agent(ANN), "undo", Act::Reopen { conversation: 1 });
    world.play(true, [(1, presence(ANN, true)), (1, say(2, VISITOR, 1, "hello")), (2, vip(2))]);
    world.play(true, [(3, close(2, agent(ANN))), (4, say(1, VISITOR, 1, "hello"))]);
    world.play(true, [(5, close(1, agent(ANN))), (6, vip(1)), (6, undo)]);
    assert_eq!(list(&world, &figure(&world, Closed, ReportKind::Label)), [(2, 3)]);
    assert_lists_match_figures(&world);
}

#[test]
fn erased_conversations_are_not_listed_even_after_the_visitor_returns() {
    for restarts in [false, true] {
        let mut world = site(5);
        let listed = |world: &World| -> Vec<(u128, u64)> {
            let filter = figure(world, Opened, ReportKind::Site);
            let page = world.shard.drilldown_reader(&filter).page(&world.rows, None, 9).unwrap();
            let is_erased = |session, at_ms| world.shard.is_erased_at(&world.rows, session, at_ms).unwrap();
            page.counts
                .iter()
                .filter(|(at, _)| !is_erased(at.session, !at.ms))
                .map(|(at, _)| (at.session.0, !at.ms / MINUTE_MS))
                .collect()
        };
        world.play(restarts, [(1, say(1, VISITOR, 1, "hello")), (2, say(2, VISITOR, 1, "hello"))]);
        world.play(restarts, [(3, close(1, VISITOR)), (4, super::directory::erase(1))]);
        assert_eq!(listed(&world), [(2, 2)]);
        world.play(restarts, [(5, open(1)), (5, say(1, VISITOR, 2, "again"))]);
        assert_eq!(listed(&world), [(1, 5), (2, 2)]);
    }
}

#[test]
fn nothing_is_recorded_before_version_5() {
    let mut world = site(4);
    world.play(true, [(1, say(1, VISITOR, 1, "hello")), (2, close(1, VISITOR))]);
    assert_eq!(world.rows.count(Kind::Drilldown as u8), 0);
}

/// One abandoned conversation, followed by `count` rows of other metrics.
fn with_rows(count: usize) -> World {
    let mut world = site(5);
    world.play(true, [(1, say(1, VISITOR, 1, "hello")), (2, close(1, VISITOR)), (4, Command::Tick)]);
    let row = proto::codec::encode(&DrilldownRow { counts: vec![(Opened, ReportKind::Site, 0)] });
    for id in 0..count as u128 {
        world.rows.map.insert(keys::drilldown((SITE, Reverse(3 * MINUTE_MS), session(id))), row.clone());
    }
    world
}

#[test]
fn page_scans_a_limited_number_of_rows_and_the_next_one_continues() {
    let world = with_rows(DRILLDOWN_SCAN_MAX + 1);
    let filter = figure(&world, Abandoned, ReportKind::Site);
    let page = world.shard.drilldown_reader(&filter).page(&world.rows, None, 9).unwrap();
    assert!(page.counts.is_empty() && page.next.is_some());
    assert_eq!(list(&world, &filter), [(1, 2)]);
}

#[test]
fn rows_expire_with_their_rollups() {
    for restarts in [false, true] {
        let mut world = with_rows(ROLLUP_SWEEP_MAX);
        let late = u64::from(ROLLUP_RETENTION_HOURS + 2) * 60;
        world.play(restarts, [(late, say(2, VISITOR, 1, "hello")), (late + 1, Command::Tick)]);
        assert_eq!(of_site(&world, Opened), [(2, late), (1, 1)], "one command deletes one batch");
        world.play(restarts, [(late + 2, Command::Tick)]);
        assert_eq!(of_site(&world, Opened), [(2, late)]);
    }
}
