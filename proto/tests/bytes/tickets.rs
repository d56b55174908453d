//! Samples for tickets, automation rules and targets per channel, which came with version 5.

use super::samples::{SESSION, SITE};
use proto::ids::TeamId;
use proto::log::command::{Command, Mail, Party};
use proto::model::automation::{RuleAction, RuleRun};
use proto::model::desk::{Channel, RoutingRequest};
use proto::model::sla::{SiteSla, SlaSchedule, SlaTargets};
use proto::model::ticket::{Priority, TicketChange};

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let change = TicketChange::Priority(Priority::Urgent);
    let targets = SlaTargets { first_response_s: Some(300), next_response_s: None };
    let schedule = SlaSchedule { targets, teams: Vec::new(), warning_percent: 80, open: None };
    let sla = Box::new(SiteSla { schedule, channels: vec![(Channel::EMAIL, targets)] });
    vec![
        ("ticket", Command::Ticket { session: SESSION, site: SITE, by: Party::System, open: Some(3), change }),
        ("set site sla", Command::SetSiteSla { site: SITE, sla }),
    ]
}

pub fn run_rule() -> (&'static str, Command) {
    let actions = vec![
        RuleAction::Say("Hello".into()),
        RuleAction::Note("Late".into()),
        RuleAction::Label { label: "vip".into(), on: true },
        RuleAction::Priority(Priority::High),
        RuleAction::Snooze { seconds: 60 },
        RuleAction::Assign(None),
        RuleAction::Queue(Some(TeamId(2))),
        RuleAction::Wait,
        RuleAction::Spam,
        RuleAction::Close("done".into()),
    ];
    let run = Box::new(RuleRun { rule: "Tidy up".into(), anchor: 3, seen: 5, actions });
    ("run rule", Command::RunRule { session: SESSION, site: SITE, run })
}

pub fn reroute() -> (&'static str, Mail) {
    let request = Box::new(RoutingRequest { priority: 128, ..RoutingRequest::default() });
    ("reroute", Mail::Reroute { site: SITE, session: SESSION, conversation: 3, request, team: Some(TeamId(2)) })
}

pub fn rematch() -> (&'static str, Mail) {
    let facts = vec![("attribute.plan".into(), "gold".into())];
    let after = Box::new(RoutingRequest { facts, ..RoutingRequest::default() });
    ("rematch", Mail::Rematch { site: SITE, session: SESSION, conversation: 3, before: Box::default(), after })
}

pub fn discarded() -> (&'static str, Mail) {
    ("discarded", Mail::Discarded { site: SITE, session: SESSION, conversation: 3 })
}

#[test]
fn ticket_commands_keep_their_bytes() {
    let changes = [
        TicketChange::Priority(Priority::High),
        TicketChange::Wait { seen: 7 },
        TicketChange::Spam(true),
        TicketChange::Unread(false),
    ];
    assert_eq!(proto::codec::encode_bare(&changes), [0, 1, 1, 7, 2, 1, 3, 0]);
}
