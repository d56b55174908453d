//! Passes a customer's new email address to their threads, such as the tickets that an integration created for them.
//! Invariant: replies never move to an address that a visitor has only typed.

use super::store::{Key, Section};
use crate::apply::Shard;
use crate::limits::DIRECTORY_PAGE_MAX;
use crate::outcome::ApplyError;
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::log::command::Mail;
use proto::model::ticket_move::{AddressChange, TicketMessage};

impl Shard {
    /// Applies `Mail::Readdress` to one page of threads.
    pub(crate) fn desk_readdress(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        user: SessionId,
        change: Box<AddressChange>,
        next: SessionId,
    ) -> Result<(), ApplyError> {
        let from = Key { site, section: Section::Thread, first: user.0, last: next.0 };
        let threads = self.directory.scan(rows, from, DIRECTORY_PAGE_MAX + 1)?;
        for thread in threads.iter().take(DIRECTORY_PAGE_MAX) {
            let message = Box::new(TicketMessage::Address(AddressChange::clone(&change)));
            self.work.mail(Mail::Ticket { session: *thread, site, from: user, message });
        }
        if let Some(&next) = threads.get(DIRECTORY_PAGE_MAX) {
            self.work.mail(Mail::Readdress { site, session: user, change, next });
        }
        Ok(())
    }
}
