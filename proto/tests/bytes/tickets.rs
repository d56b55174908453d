//! Samples for tickets and targets per channel, which came with version 5.

use super::samples::{SESSION, SITE};
use proto::log::command::{Command, Mail, Party};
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

pub fn reroute() -> (&'static str, Mail) {
    let request = Box::new(RoutingRequest { priority: 128, ..RoutingRequest::default() });
    ("reroute", Mail::Reroute { site: SITE, session: SESSION, conversation: 3, request })
}

pub fn discarded() -> (&'static str, Mail) {
    ("discarded", Mail::Discarded { site: SITE, session: SESSION, conversation: 3 })
}

#[test]
fn ticket_commands_need_version_5_and_keep_their_bytes() {
    assert!(command_samples().iter().all(|(_, command)| command.version() == 5));
    let changes = [
        TicketChange::Priority(Priority::High),
        TicketChange::Wait { seen: 7 },
        TicketChange::Spam(true),
        TicketChange::Unread(false),
    ];
    assert_eq!(proto::codec::encode_bare(&changes), [0, 1, 1, 7, 2, 1, 3, 0]);
}
