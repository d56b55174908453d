//! The notes that record what happened to a ticket. Their `cid` names their kind, so that the console can translate them.

use crate::apply::Work;
use crate::session::Session;
use crate::session::tickets::ticket::DEVICE;
use proto::log::command::{EventBody, Party};
use proto::model::action::Act;

#[derive(Clone, Copy)]
pub(in crate::session) enum TicketNote {
    MergedAway,
    MergedHere,
    MergeUndone,
    Linked,
    LinkedEmail,
    SideStarted,
    EmailMoved,
}

impl Session {
    pub(in crate::session) fn log_note(&mut self, work: &mut Work, note: TicketNote) {
        let (cid, text) = match note {
            TicketNote::MergedAway => ("$merged_away", "This conversation was merged into another one."),
            TicketNote::MergedHere => ("$merged_here", "Another conversation was merged into this one."),
            TicketNote::MergeUndone => {
                ("$merge_undone", "The merge was undone, because the other conversation was erased or has changed.")
            }
            TicketNote::Linked => ("$linked", "Another conversation was linked to this one."),
            TicketNote::LinkedEmail => ("$linked_email", "A linked conversation has a new email."),
            TicketNote::SideStarted => ("$side_started", "A side conversation was started."),
            TicketNote::EmailMoved => ("$email_moved", "An email was moved to a new ticket."),
        };
        let act = Act::Note { text: text.to_owned(), mentions: Vec::new() };
        let body = EventBody::Act { from: Party::System, device: DEVICE.into(), n: 0, cid: cid.into(), act };
        let event = self.log.append(work.clock_ms, body);
        work.event(self.site, self.id, event);
    }
}
