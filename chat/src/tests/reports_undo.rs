//! Tests that an undone close or a recalled chat reply leaves no trace in reports.

use super::directory::thread;
use super::reports::{act, agent, all, hourly_sums, label};
use super::reports_sla::{ANN, MINUTE_MS, VISITOR, outcomes, set_sla, site};
use super::world::*;
use proto::ids::AgentId;
use proto::log::command::Command;
use proto::model::action::Act;
use proto::model::desk::SeatState;
use proto::peer::report::{Metrics, ReportKind};

fn reopen(by: u64) -> Command {
    act(1, agent(by), "reopen", Act::Reopen { conversation: 1 })
}

/// A labeled conversation that Ann has not answered since minute 2.
fn unanswered(version: u16) -> World {
    let mut world = site(version);
    let steps =
        [(1, presence(ANN, true)), (2, say(1, VISITOR, 1, "hello")), (3, act(1, agent(ANN), "1", label("vip", true)))];
    world.play(false, steps);
    world
}

/// All statistics, except the time for which agents had conversations.
fn all_metrics(world: &World) -> Vec<(ReportKind, u32, u128, Metrics)> {
    let metrics_of_kind = |kind| {
        hourly_sums(world, kind)
            .into_iter()
            .map(move |sum| (kind, sum.stretch, sum.id, Metrics { load_ms: 0, ..sum.metrics }))
    };
    ReportKind::ALL
        .into_iter()
        .flat_map(metrics_of_kind)
        .filter(|(.., metrics)| *metrics != Metrics::default())
        .collect()
}

#[test]
fn undone_close_leaves_metrics_and_waiting_time_unchanged() {
    for restarts in [false, true] {
        let (mut undone, mut untouched) = (unanswered(4), unanswered(4));
        // The undo comes in the next hour, and after the first response was due.
        undone.play(restarts, [(4, set_sla(None)), (59, close(1, agent(ANN))), (60, reopen(ANN))]);
        untouched.play(restarts, [(4, set_sla(None)), (60, Command::Tick)]);
        assert_eq!(all_metrics(&undone), all_metrics(&untouched));
        assert_eq!(undone.row_of(1).waits_since_ms, Some(2 * MINUTE_MS));
        assert_eq!(undone.row_of(1).sla, untouched.row_of(1).sla);
        for world in [&mut undone, &mut untouched] {
            world.play(restarts, [(62, say(1, agent(ANN), 1, "sorry")), (63, close(1, agent(ANN)))]);
        }
        assert_eq!(all_metrics(&undone), all_metrics(&untouched));
        let site = all(&undone, ReportKind::Site, 0);
        assert_eq!((site.closed, site.unanswered, site.first_response.sum_ms), (1, 0, 60 * MINUTE_MS));
        assert_eq!(outcomes(&undone, ReportKind::SiteSla, 0), [0, 1, 0, 0]);
    }
}

#[test]
fn only_a_quick_reopen_by_the_same_agent_is_an_undo_from_version_4() {
    for (version, by, minute) in [(4, ANN, 12), (4, ANN + 1, 10), (3, ANN, 10)] {
        let mut world = unanswered(version);
        world.play(true, [(10, close(1, agent(ANN))), (minute, reopen(by)), (13, say(1, agent(ANN), 1, "sorry"))]);
        let site = all(&world, ReportKind::Site, 0);
        assert_eq!((site.closed, site.unanswered, site.reopened, site.assigned), (1, 1, 1, 2));
        assert_eq!((site.first_response.count, site.response.count), (0, 0));
    }
}

/// Sends a reply from Ann, and returns its seq.
fn reply(world: &mut World, minute: u64, n: u64) -> u64 {
    match world.at(minute * MINUTE_MS, say(1, agent(ANN), n, "wrong window")) {
        crate::Reply::Sent { seq, .. } => seq,
        other => panic!("not sent: {other:?}"),
    }
}

fn recall(seq: u64) -> Command {
    act(1, agent(ANN), &format!("recall {seq}"), Act::Recall { seq })
}

#[test]
fn recalled_email_undoes_the_close_after_it_from_version_7() {
    for (version, closed, reopened) in [(6, 1, 1), (7, 0, 0)] {
        let mut world = World::single_shard();
        let start = [Command::SetShardVersion { version }, login(ANN), presence(ANN, true), thread(1)];
        world.play(true, start.map(|command| (1, command)));
        world.play(true, [(2, say(1, VISITOR, 1, "hello"))]);
        let seq = reply(&mut world, 4, 1);
        world.play(true, [(4, close(1, agent(ANN))), (4, recall(seq))]);
        let site = all(&world, ReportKind::Site, 0);
        assert_eq!((site.closed, site.reopened, site.first_response.count), (closed, reopened, 0));
        assert_eq!(world.row_of(1).waits_since_ms, Some(2 * MINUTE_MS));
        world.play(true, [(9, say(1, agent(ANN), 2, "corrected")), (9, close(1, agent(ANN)))]);
        let site = all(&world, ReportKind::Site, 0);
        assert_eq!((site.closed, site.resolution.count), (closed + 1, closed + 1));
        assert_eq!(site.resolution.sum_ms, 7 * MINUTE_MS);
    }
}

#[test]
fn recalled_chat_reply_restores_the_wait_and_the_deadline() {
    // The first response is due at minute 12.
    for (minute, restarts) in [(5, false), (5, true), (20, true)] {
        let mut world = unanswered(7);
        world.play(restarts, [(4, set_sla(None))]);
        let before = world.row_of(1);
        assert!(before.sla.is_some());
        let seq = reply(&mut world, minute, 1);
        world.play(restarts, [(minute + 1, recall(seq))]);
        let row = world.row_of(1);
        assert_eq!((row.waits_since_ms, row.sla, row.text), (Some(2 * MINUTE_MS), before.sla, before.text));
        reply(&mut world, 30, 2);
        let site = all(&world, ReportKind::Site, 0);
        assert_eq!((site.first_response.count, site.first_response.sum_ms), (1, 28 * MINUTE_MS));
        assert_eq!((site.response.count, site.response.sum_ms), (1, 28 * MINUTE_MS));
        assert_eq!(outcomes(&world, ReportKind::SiteSla, 0), [0, 1, 0, 0]);
    }
}

#[test]
fn chat_stays_answered_until_its_last_reply_is_recalled() {
    for order in [[0, 1], [1, 0]] {
        let mut world = unanswered(7);
        let seqs = [reply(&mut world, 4, 1), reply(&mut world, 5, 2)];
        world.play(true, [(5, recall(seqs[order[0]]))]);
        assert_eq!(world.row_of(1).waits_since_ms, None);
        world.play(true, [(5, recall(seqs[order[1]]))]);
        assert_eq!(world.row_of(1).waits_since_ms, Some(2 * MINUTE_MS));
        let site = all(&world, ReportKind::Site, 0);
        assert_eq!((site.first_response.count, site.response.count, site.response.sum_ms), (0, 0, 0));
    }
}

#[test]
fn recall_restores_the_oldest_wait_that_has_no_answer() {
    let mut world = unanswered(7);
    let first = reply(&mut world, 4, 1);
    world.play(true, [(5, say(1, VISITOR, 2, "what?"))]);
    let second = reply(&mut world, 5, 2);
    world.play(true, [(5, recall(second))]);
    assert_eq!(world.row_of(1).waits_since_ms, Some(5 * MINUTE_MS));
    assert_eq!(all(&world, ReportKind::Site, 0).first_response.count, 1);
    world.play(true, [(5, recall(first))]);
    assert_eq!(world.row_of(1).waits_since_ms, Some(2 * MINUTE_MS));
    let site = all(&world, ReportKind::Site, 0);
    assert_eq!((site.first_response.count, site.response.count), (0, 0));
}

#[test]
fn recall_from_an_earlier_conversation_restores_no_wait() {
    let mut world = unanswered(7);
    let seq = reply(&mut world, 4, 1);
    world.play(true, [(4, close(1, agent(ANN))), (5, say(1, VISITOR, 2, "again")), (5, recall(seq))]);
    assert_eq!(world.row_of(1).waits_since_ms, Some(5 * MINUTE_MS));
    assert_eq!(all(&world, ReportKind::Site, 0).first_response.count, 1);
}

#[test]
fn chat_with_a_recalled_reply_leaves_an_away_agent_from_version_7() {
    for (version, is_restored) in [(6, false), (7, true)] {
        let mut world = unanswered(version);
        let seq = reply(&mut world, 4, 1);
        let away = Command::AgentState { agent: AgentId(ANN), state: SeatState::Away };
        world.play(true, [(4, recall(seq)), (4, away)]);
        let open = world.shard.session(&world.rows, session(1)).unwrap().unwrap().open.unwrap();
        assert_eq!(open.agent.is_none(), is_restored);
        assert_eq!(world.row_of(1).waits_since_ms, is_restored.then_some(2 * MINUTE_MS));
    }
}
