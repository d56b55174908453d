//! The replicated types for experiments: a visitor's variant, and its effect on a new conversation.
//! Invariant: enums grow only at their end, structs never change. All of this is format version 4.

use crate::ids::{AttachmentId, TeamId};
use crate::model::bot::BotCandidate;
use crate::model::desk::{Condition, needs_conditions};
use crate::text::Text;
use bincode::{Decode, Encode};

/// The variant that a visitor gets if all conditions of the experiment match.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Assignment {
    pub experiment: u64,
    /// The id of the variant's statistics in reports.
    pub variant: u64,
    pub when: Vec<Condition>,
    /// The label of the variant's conversations.
    /// `None`: the experiment is off, so the variant applies but nothing is counted.
    pub label: Option<String>,
    /// Replaces the site's bots.
    pub bots: Option<Box<[BotCandidate]>>,
    /// The team that gets the conversation, unless the visitor chose one.
    pub team: Option<TeamId>,
}

/// The inputs that decide who gets a conversation that a visitor's message opens.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Opening {
    pub bots: Box<[BotCandidate]>,
    pub assignments: Box<[Assignment]>,
}

impl From<Box<[BotCandidate]>> for Opening {
    fn from(bots: Box<[BotCandidate]>) -> Opening {
        Opening { bots, assignments: [].into() }
    }
}

/// A visitor's step in the site's experiments. Each is idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum ExperimentStep {
    /// Enrolls a visitor who sees a greeting, before any conversation. Refused if the conditions do not match.
    Enroll(Assignment),
    /// Like `Command::SendOpening`, for a site with experiments.
    Send {
        device: Text,
        n: u64,
        cid: Text,
        text: Text,
        reply_to: Option<u64>,
        attachments: Vec<AttachmentId>,
        opening: Opening,
    },
    /// Counts a conversion for those of these experiments in which the visitor is enrolled.
    Convert { experiments: Vec<u64> },
}

impl ExperimentStep {
    /// Whether it needs `Feature::Conditions`.
    pub fn needs_conditions(&self) -> bool {
        let in_bots = |bots: &[BotCandidate]| bots.iter().any(|bot| needs_conditions(&bot.when));
        let in_assignment = |one: &Assignment| needs_conditions(&one.when) || one.bots.as_deref().is_some_and(in_bots);
        match self {
            ExperimentStep::Enroll(assignment) => in_assignment(assignment),
            ExperimentStep::Send { opening, .. } => {
                in_bots(&opening.bots) || opening.assignments.iter().any(in_assignment)
            }
            ExperimentStep::Convert { .. } => false,
        }
    }
}
