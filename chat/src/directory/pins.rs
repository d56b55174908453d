//! Records the thread that each email belongs to (its pin), and limits what one sender can send in all their threads.
//! Invariant: a pin never changes, so every delivery of an email reaches the same thread.

use super::Refusal;
use super::store::{DirectoryRow, Editor, Node, Section, Usage};
use crate::limits::DIRECTORY_PAGE_MAX;
use crate::outcome::{ApplyError, Rejection};
use proto::ids::SessionId;
use proto::log::command::Mail;
use proto::model::directory::{LinkKind, Pin, SenderQuota};
use proto::model::import::{IMPORT_MESSAGES_MAX, ImportLink};
use proto::model::ticket_move::{NewCustomer, TicketMessage};

const HOUR_MS: u64 = 3_600_000;

impl Editor<'_> {
    pub(super) fn pin(&mut self, pin: &Pin) -> Refusal {
        let reader = self.read();
        if reader.get(Section::Pin, pin.email)?.is_some() {
            return Ok(None);
        }
        let node = reader.node(pin.thread)?;
        let mut parent = node.thread_of();
        // A session that is a customer or has members, such as a sender's own session, does not become a thread.
        if let Some(wanted) = pin.parent.filter(|_| node == Node::default())
            && reader.list(Section::Child, pin.thread.0, 1)?.is_empty()
        {
            parent = Some(reader.node(wanted)?.thread_of().unwrap_or(wanted)).filter(|parent| *parent != pin.thread);
        }
        if reader.is_sealed(reader.root(parent.unwrap_or(pin.thread))?)? {
            return Ok(Some(Rejection::Changed));
        }
        if let Some(quota) = pin.quota
            && let Some(refusal) = self.count(quota)?
        {
            return Ok(Some(refusal));
        }
        for hash in std::iter::once(pin.email).chain(pin.message_id) {
            if self.read().get(Section::Pin, hash)?.is_none() {
                self.put(Section::Pin, (0, hash), Some(DirectoryRow::Pin(pin.thread)));
            }
        }
        if let Some(parent) = parent {
            // A filtered email has no Message-ID pin. It is not a conversation, so it must not replace the sender's
            // latest one.
            let is_conversation = pin.message_id.is_some();
            self.change_node(pin.thread, |node| {
                node.parent = Some((parent, LinkKind::Thread));
                node.is_counted |= is_conversation;
            })?;
            self.change_node(parent, |parent| {
                if is_conversation || parent.last_thread.is_none() {
                    parent.last_thread = Some(pin.thread);
                }
                parent.threads += u64::from(is_conversation && !node.is_counted);
            })?;
        }
        Ok(None)
    }

    pub(super) fn link_imported(&mut self, link: &ImportLink) -> Refusal {
        if link.pins.len() > 2 * IMPORT_MESSAGES_MAX + 1 {
            return Ok(Some(Rejection::ActInvalid));
        }
        if link.parent.is_some() && self.read().node(link.thread)?.parent.is_none() {
            // Use a new hash, because a restore removes the link of a missing thread, but not its pin.
            let email = link.thread.0 ^ u128::from(self.now_ms);
            let pin = Pin { email, message_id: Some(email), thread: link.thread, parent: link.parent, quota: None };
            if let Some(refusal) = self.pin(&pin)? {
                return Ok(Some(refusal));
            }
        }
        self.repin(link.thread, None, (&link.pins, false)).map(|()| None)
    }

    /// Restores the link and the pins of a thread.
    pub(crate) fn repin(
        &mut self,
        thread: SessionId,
        parent: Option<SessionId>,
        (pins, is_filtered): (&[u128], bool),
    ) -> Result<(), ApplyError> {
        pins.iter().try_for_each(|&email| {
            self.pin(&Pin { email, message_id: (!is_filtered).then_some(email), thread, parent, quota: None }).map(drop)
        })
    }

    /// Applies `DirectoryChange::NewCustomer`.
    pub(super) fn change_customer(&mut self, NewCustomer { thread, sides, parent, contact }: NewCustomer) -> Refusal {
        let reader = self.read();
        if sides.len() > DIRECTORY_PAGE_MAX || reader.node(thread)?.thread_of().is_none() {
            return Ok(Some(Rejection::TargetInvalid));
        }
        if reader.is_sealed(reader.root(thread)?)? || reader.is_sealed(reader.root(parent)?)? {
            return Ok(Some(Rejection::Changed));
        }
        for (session, contact) in
            [(thread, Some(contact))].into_iter().chain(sides.into_iter().map(|side| (side, None)))
        {
            self.move_thread(session, parent)?;
            let message = Box::new(TicketMessage::Customer { parent, contact });
            self.mails.push(Mail::Ticket { session, site: self.site, from: thread, message });
        }
        Ok(None)
    }

    /// Gives a thread another parent. Any other session stays where it is.
    pub(super) fn move_thread(&mut self, thread: SessionId, parent: SessionId) -> Result<(), ApplyError> {
        let node = self.read().node(thread)?;
        let parent = self.read().node(parent)?.thread_of().unwrap_or(parent);
        let Some(before) = node.thread_of().filter(|before| *before != parent) else { return Ok(()) };
        self.uncount_thread(before, thread, node.is_counted)?;
        self.change_node(thread, |node| node.parent = Some((parent, LinkKind::Thread)))?;
        self.change_node(parent, |parent| {
            parent.threads += u64::from(node.is_counted);
            parent.last_thread.get_or_insert(thread);
        })
    }

    pub(super) fn uncount_thread(
        &mut self,
        parent: SessionId,
        thread: SessionId,
        is_counted: bool,
    ) -> Result<(), ApplyError> {
        self.change_node(parent, |parent| {
            parent.threads = parent.threads.saturating_sub(u64::from(is_counted));
            parent.last_thread = parent.last_thread.filter(|known| *known != thread);
        })
    }

    fn count(&mut self, quota: SenderQuota) -> Refusal {
        let known = match self.read().get(Section::Usage, quota.sender.0)? {
            Some(DirectoryRow::Usage(usage)) => usage,
            _ => Usage::default(),
        };
        let (hour, day) = (self.now_ms / HOUR_MS, self.now_ms / HOUR_MS / 24);
        let emails = if known.hour == hour { known.emails.saturating_add(1) } else { 1 };
        let bytes = quota.bytes.saturating_add(if known.day == day { known.bytes } else { 0 });
        if emails > quota.emails_per_hour_max {
            return Ok(Some(Rejection::TooOften));
        }
        if bytes > quota.bytes_per_day_max {
            return Ok(Some(Rejection::DailyUploadLimit));
        }
        self.put(Section::Usage, (0, quota.sender.0), Some(DirectoryRow::Usage(Usage { hour, emails, day, bytes })));
        Ok(None)
    }
}
