//! Tests the lists behind an experiment's figures, and provides sample rows and commands for other tests.

use super::bots::{BOT, answer, candidate, handoff};
use super::reports::{act, agent, all};
use super::reports_drilldown::{figure, list};
use super::reports_sla::{ANN, VISITOR, site};
use super::world::*;
use crate::session::experiments::{Enrollment, ExperimentsRow};
use crate::state::keys;
use proptest::prelude::*;
use proto::ids::SessionId;
use proto::log::command::Command;
use proto::model::action::Act;
use proto::model::experiment::{Assignment, ExperimentStep, Opening};
use proto::peer::drilldown::DrilldownFilter;
use proto::peer::drilldown::DrilldownMetric::*;
use proto::peer::report::ReportKind;

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let enrollment =
        Enrollment { experiment: 300, variant: 70_000, conversation: Some(2), was_closed: true, has_converted: false };
    let row = ExperimentsRow { enrollments: vec![enrollment], labels: vec!["greeting:new".into()] };
    vec![("experiments key", keys::experiments(SessionId(300))), ("experiments", proto::codec::encode(&row))]
}

/// Generates random experiment commands for the checkpoint tests.
pub(super) fn commands(sessions: u128) -> impl Strategy<Value = Command> {
    (0..sessions, 0..3_u64, 0..60_u8).prop_map(|(id, experiment, cid)| {
        let label = Some(format!("test{experiment}:new"));
        let assignment = Assignment { experiment, variant: experiment, label, ..Assignment::default() };
        let step = match cid % 3 {
            0 => ExperimentStep::Enroll(assignment),
            1 => ExperimentStep::Convert { experiments: vec![experiment] },
            _ => ExperimentStep::Send {
                device: "d".into(),
                n: 0,
                cid: format!("variant {cid}").into(),
                text: "hello".into(),
                reply_to: None,
                attachments: Vec::new(),
                opening: Opening { bots: [].into(), assignments: [assignment].into() },
            },
        };
        Command::Experiment { session: session(id), step: Box::new(step) }
    })
}

fn step(id: u128, step: ExperimentStep) -> Command {
    Command::Experiment { session: session(id), step: Box::new(step) }
}

fn assignment(variant: u64) -> Assignment {
    Assignment { experiment: 1, variant, label: Some(format!("test:{variant}")), ..Assignment::default() }
}

/// A visitor's message that opens a conversation with a bot.
fn ask(id: u128, cid: &str, variant: u64) -> Command {
    let opening = Opening { bots: [candidate(BOT)].into(), assignments: [assignment(variant)].into() };
    let (device, cid, text) = ("d".into(), cid.into(), "why?".into());
    step(id, ExperimentStep::Send { device, n: 0, cid, text, reply_to: None, attachments: Vec::new(), opening })
}

#[test]
fn variant_figures_list_each_visitor_once() {
    let convert = |id| step(id, ExperimentStep::Convert { experiments: vec![1] });
    let rate = |cid, score| act(1, VISITOR, cid, Act::Rate { conversation: 1, score, comment: String::new() });
    let enroll = |id, variant| step(id, ExperimentStep::Enroll(assignment(variant)));
    for restarts in [false, true] {
        let mut world = site(5);
        world.play(restarts, [(1, presence(ANN, true)), (1, open(4)), (1, enroll(4, 8))]);
        world.play(restarts, [(2, ask(1, "q1", 7)), (2, answer(1, 1)), (2, close(1, VISITOR))]);
        world.play(restarts, [(3, rate("1", 2)), (4, rate("2", 5))]);
        world.play(restarts, [(5, ask(2, "q1", 7)), (5, handoff(2, 2)), (6, say(2, agent(ANN), 1, "hi"))]);
        world.play(restarts, [(7, close(2, agent(ANN))), (8, enroll(3, 7)), (9, convert(3)), (10, convert(3))]);
        // A later conversation does not count, even in another variant.
        world.play(restarts, [(11, ask(1, "q2", 8)), (11, close(1, VISITOR))]);
        let of = |metric, variant| {
            list(&world, &DrilldownFilter { id: Some(variant), ..figure(&world, metric, ReportKind::Variant) })
        };
        let counted = all(&world, ReportKind::Variant, 7);
        for (metric, count, expected) in [
            (Enrolled, counted.opened, vec![(3, 8), (2, 5), (1, 2)]),
            (Opened, counted.assigned, vec![(2, 5), (1, 2)]),
            (Converted, counted.labelled, vec![(3, 9)]),
            (Closed, counted.closed, vec![(2, 7), (1, 2)]),
            (BotResolved, counted.from_system, vec![(1, 2)]),
            (BotHandedOff, counted.requeued, vec![(2, 7)]),
            (Rated, counted.scores.iter().sum::<i64>().unsigned_abs(), vec![(1, 3)]),
            (FirstResponse, counted.first_response.count, vec![(2, 7)]),
            (Resolution, counted.resolution.count, vec![(2, 7)]),
        ] {
            assert_eq!((count, of(metric, 7)), (expected.len() as u64, expected), "{metric:?}");
        }
        assert_eq!((of(Enrolled, 8), of(Opened, 8)), (vec![(4, 1)], vec![]));
    }
}
