//! Samples for ticket ownership and linked threads, which came with version 6.

use super::samples::{NOW_MS, SESSION, SITE};
use proto::ids::AgentId;
use proto::log::command::{Command, Mail};
use proto::model::channel::ChannelChange;
use proto::model::ownership::{Load, OwnerRequest, OwnershipChange, OwnershipRules};
use proto::model::thread::{ThreadChange, ThreadOrigin};

const AGENT: AgentId = AgentId(300);

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let ownership = |change| Command::Ownership { site: SITE, change };
    let link = Box::new(ThreadChange::Link(ThreadOrigin { original: SESSION, is_side: true, owner: Some(AGENT) }));
    let sent = Box::new(ChannelChange::SentByAgent { seq: 7, agent: AGENT });
    vec![
        ("ownership rules", ownership(OwnershipChange::Rules(OwnershipRules::default()))),
        ("out of office", ownership(OwnershipChange::OutOfOffice { agent: AGENT, on: true })),
        ("link thread", Command::Thread { session: SESSION, site: SITE, change: link }),
        ("sent by agent", Command::Channel { session: SESSION, site: SITE, account: "shop".into(), change: sent }),
    ]
}

pub fn mail_samples() -> Vec<(&'static str, Mail)> {
    let load = Load::Active { warn_ms: Some(NOW_MS) };
    let request = OwnerRequest::RequeueUnanswered { part: 3 };
    vec![
        ("load", Mail::Load { site: SITE, session: SESSION, conversation: 2, part: 3, load }),
        ("to all owned", Mail::ToAllOwned { agent: AGENT, request: OwnerRequest::RequeueChat }),
        ("to owned", Mail::ToOwned { session: SESSION, conversation: 2, agent: AGENT, request }),
        ("linked", Mail::Linked { session: SESSION, site: SITE, from: SESSION, has_email: true }),
    ]
}

#[test]
fn ownership_commands_need_version_6() {
    assert!(command_samples().iter().all(|(_, command)| command.version() == 6));
}
