//! Provides sample A/B experiment rows and commands for the golden file and checkpoint tests.

use super::world::*;
use crate::session::experiments::{Enrollment, ExperimentsRow};
use crate::state::keys;
use proptest::prelude::*;
use proto::ids::SessionId;
use proto::log::command::Command;
use proto::model::experiment::{Assignment, ExperimentStep, Opening};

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
