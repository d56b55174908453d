//! Tests which durations and breaches count for an agent.

use super::golden_side::stats_row;
use super::reports::{act, agent, all};
use super::reports_sla::{ANN, MINUTE_MS, VISITOR, outcomes, set_sla, site};
use super::world::*;
use crate::reports::reopened::{EarlierTotals, ReopenedStatsRow};
use crate::reports::tenure::{Tenure, TenureStatsRow};
use proto::ids::AgentId;
use proto::log::command::Command;
use proto::model::action::Act;
use proto::peer::report::ReportKind;

const BOB: u64 = 5;

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let tenure = Tenure {
        agent: Some(AgentId(4)),
        is_queued: true,
        since_ms: 1_763_700_000_000,
        earlier_ms: 70_000,
        unanswered_ms: 300,
        overdue_with: Some(AgentId(5)),
    };
    let earlier =
        EarlierTotals { opened_ms: 1, first_response_ms: Some(2), from_visitors: 3, from_agents: 4, is_reopened: true };
    vec![
        ("talk with tenure", proto::codec::encode(&TenureStatsRow { stats: stats_row(), tenure })),
        ("reopened talk", proto::codec::encode(&ReopenedStatsRow { stats: stats_row(), tenure: None, earlier })),
    ]
}

/// Returns the total minutes of waits, first responses, responses and resolutions.
fn minutes(world: &World, kind: ReportKind, id: u64) -> [u64; 4] {
    let metrics = all(world, kind, id);
    [metrics.wait, metrics.first_response, metrics.response, metrics.resolution].map(|times| times.sum_ms / MINUTE_MS)
}

/// Returns the breached first responses of Ann, Bob and the site.
fn breaches(world: &World) -> [u64; 3] {
    [(ReportKind::AgentSla, ANN), (ReportKind::AgentSla, BOB), (ReportKind::SiteSla, 0)]
        .map(|(kind, id)| outcomes(world, kind, id)[1])
}

/// The visitor writes at minute 1, and the reply is due at 11. Ann gets the conversation at `assigned`, and Bob at 18.
fn transferred(version: u16, restarts: bool, assigned: u64) -> World {
    let mut world = site(version);
    let transfer = Command::Reassign { session: session(1), agent: AgentId(BOB) };
    world.play(restarts, [(1, login(BOB)), (1, set_sla(None)), (1, say(1, VISITOR, 1, "hello"))]);
    world.play(restarts, [(assigned, presence(ANN, true)), (18, presence(BOB, true)), (18, transfer)]);
    world
}

#[test]
fn agent_time_is_the_customers_whole_wait_except_in_versions_5_and_6() {
    for (version, ann, bob) in
        [(4, [4, 0, 0, 0], [0, 19, 19, 24]), (5, [0; 4], [0, 2, 2, 7]), (7, [0; 4], [0, 19, 19, 24])]
    {
        for restarts in [false, true] {
            let mut world = transferred(version, restarts, 5);
            world.play(restarts, [(20, say(1, agent(BOB), 1, "sorry")), (25, close(1, agent(BOB)))]);
            assert_eq!(minutes(&world, ReportKind::Agent, ANN), ann);
            assert_eq!(minutes(&world, ReportKind::Agent, BOB), bob);
            for kind in [ReportKind::Site, ReportKind::Team, ReportKind::Channel] {
                assert_eq!(minutes(&world, kind, 0), [4, 19, 19, 24], "{kind:?}");
            }
        }
    }
}

#[test]
fn breach_stays_with_the_agent_who_had_it_at_the_due_time() {
    // At minute 12, the reply has become overdue in the queue.
    for (version, assigned, expected) in [(5, 5, [1, 0, 1]), (5, 12, [0, 0, 1]), (4, 5, [0, 1, 1])] {
        for restarts in [false, true] {
            for end in [say(1, agent(BOB), 1, "sorry"), close(1, agent(BOB))] {
                let mut world = transferred(version, restarts, assigned);
                assert_eq!(breaches(&world), expected);
                world.play(restarts, [(20, end)]);
                assert_eq!(breaches(&world), expected);
            }
        }
    }
}

#[test]
fn snoozing_does_not_restart_the_time_of_an_agent() {
    let mut world = site(5);
    let snooze = act(1, agent(ANN), "1", Act::Snooze { conversation: 1, until_ms: 60 * MINUTE_MS });
    world.play(true, [(1, say(1, VISITOR, 1, "hello")), (3, presence(ANN, true)), (5, snooze)]);
    world.play(true, [(8, say(1, VISITOR, 2, "well?")), (9, say(1, agent(ANN), 1, "sorry"))]);
    world.play(true, [(10, say(1, VISITOR, 3, "and?")), (11, say(1, agent(ANN), 2, "yes"))]);
    world.play(true, [(12, close(1, agent(ANN)))]);
    assert_eq!(minutes(&world, ReportKind::Agent, ANN), [0, 6, 7, 9]);
}
