//! Samples for the types of plug-ins, experiments and the configuration service, which came with version 4.

use super::samples::{NOW_MS, SESSION, SITE};
use proto::ids::{AttachmentId, TeamId};
use proto::log::command::{Command, ConfigChange, Event, EventBody, MetaCommand, SecretBytes, SiteChange};
use proto::model::bot::{BotRecord, Step};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::model::desk::{Condition, Predicate};
use proto::model::experiment::{Assignment, ExperimentStep, Opening};
use proto::peer::ShardReply;

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let assignment = Assignment {
        experiment: 300,
        variant: 70_000,
        when: vec![Condition { fact: "page".into(), test: Predicate::Contains("/shop".into()) }],
        label: Some("greeting:new".into()),
        bots: Some([].into()),
        team: Some(TeamId(2)),
    };
    let send = ExperimentStep::Send {
        device: "d1".into(),
        n: 9,
        cid: "c-1".into(),
        text: "hello".into(),
        reply_to: Some(250),
        attachments: vec![AttachmentId(300)],
        opening: Opening { bots: [].into(), assignments: [assignment.clone()].into() },
    };
    let steps = [
        ("enroll", ExperimentStep::Enroll(assignment)),
        ("send in an experiment", send),
        ("convert", ExperimentStep::Convert { experiments: vec![300] }),
    ];
    steps.map(|(name, step)| (name, Command::Experiment { session: SESSION, step: Box::new(step) })).into()
}

pub fn meta_samples() -> Vec<(&'static str, MetaCommand)> {
    let remove = |kind| MetaCommand::RemoveConnector { key: ConnectorKey { site: SITE, kind, name: "main".into() } };
    let put = |change| MetaCommand::PutConfig { expected: 300, request: 1 << 100, change };
    vec![
        (
            "put module chunk",
            MetaCommand::PutModuleChunk { module: [7; 32], number: 3, bytes: SecretBytes(vec![1, 2]) },
        ),
        (
            "set plugin module",
            MetaCommand::SetPluginModule { site: SITE, name: "main".into(), module: [7; 32], bytes: 300 },
        ),
        ("remove plugin", remove(ConnectorKind::Plugin)),
        ("remove experiment", remove(ConnectorKind::Experiment)),
        ("put cluster config", put(ConfigChange::Cluster(vec![("drain_over_s".into(), Some("9".into()))]))),
        ("put site config", put(ConfigChange::Site(SITE, vec![SiteChange::Retention { days: 300 }]))),
    ]
}

/// Version 5.
pub fn swap_samples() -> Vec<(&'static str, MetaCommand)> {
    let key = ConnectorKey { site: SITE, kind: ConnectorKind::Channel, name: "main".into() };
    let (old, secret) = (SecretBytes(vec![1]), SecretBytes(vec![2, 3]));
    vec![("swap connector", MetaCommand::SwapConnector { key, old, new: secret, settings: Some("{}".into()) })]
}

pub fn reply_samples() -> Vec<(&'static str, ShardReply)> {
    let record = Box::new(BotRecord { step: Some(Step::Plugin), ..BotRecord::default() });
    let body = EventBody::BotRecord { bot: super::bots::BOT, name: "".into(), record };
    vec![
        ("rewritten", ShardReply::Rewritten { seq: 251, ts_ms: NOW_MS, dup: true, text: "****".into() }),
        ("plugin step", ShardReply::History { events: vec![Event { seq: 1, ts_ms: 2, body }], head: 3 }),
    ]
}
