//! Samples for conditional updates, which came with version 7.

use super::samples::SITE;
use proto::ids::{AgentId, TeamId};
use proto::log::command::{Command, MetaCommand, SecretBytes};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::model::desk::{SeatRules, TeamRules};
use proto::model::webhook::WebhookRules;

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let team = Box::new(TeamRules { name: "sales".into(), accept_ms: 30_000, helps: true, hashed: false });
    let seat = |capacity| Box::new(SeatRules { capacity, channels: Vec::new(), teams: Vec::new(), skills: Vec::new() });
    vec![
        (
            "put team if unchanged",
            Command::PutTeamIfUnchanged { site: SITE, team: TeamId(2), rules: team, before: None },
        ),
        (
            "put seat if unchanged",
            Command::PutSeatIfUnchanged { site: SITE, agent: AgentId(300), rules: seat(3), before: Some(seat(6)) },
        ),
    ]
}

pub fn meta_commands() -> Vec<(&'static str, MetaCommand)> {
    let key = ConnectorKey { site: SITE, kind: ConnectorKind::Llm, name: "main".into() };
    let before = Some(("{}".into(), Some(SecretBytes(vec![7; 3]))));
    let rules = WebhookRules { url: "a".into(), kinds: Vec::new(), give_up_s: 60, on: true };
    let secret = SecretBytes(vec![7]);
    vec![
        (
            "put connector if unchanged",
            MetaCommand::PutConnectorIfUnchanged { key, settings: "{}".into(), secret: None, before },
        ),
        (
            "put webhook if unchanged",
            MetaCommand::PutWebhookIfUnchanged { site: SITE, name: "crm".into(), rules, secret, before: None },
        ),
    ]
}
