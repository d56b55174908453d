//! Tests that an undone close leaves no trace in reports.

use super::reports::{act, agent, all, hourly_sums, label};
use super::reports_sla::{ANN, MINUTE_MS, VISITOR, outcomes, set_sla, site};
use super::world::*;
use proto::log::command::Command;
use proto::model::action::Act;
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
