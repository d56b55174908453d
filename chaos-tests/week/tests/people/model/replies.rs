//! Decides who may get a chat's replies by email, and who must.

use super::record::Origin;
use super::{Address, Certainty, Id, Model};
use crate::check::{Check, Checked};

/// An agent's reply.
#[derive(Debug)]
pub struct Reply {
    seq: u64,
    is_read: Certainty,
    /// The recipients for whom the mail server has accepted it.
    emailed: Vec<Address>,
    /// Those of them that have not bounced since.
    delivered: Vec<Address>,
    /// The recipients whose email was rejected, withheld or has bounced.
    failed: Vec<Address>,
}

/// What the product shows for an unread reply.
#[derive(Debug, Clone, Copy)]
pub struct ReplyState {
    pub has_failed: bool,
    /// Whether the typed address has received a confirmation link that works.
    pub can_confirm: bool,
}

impl Model {
    pub fn reply(&mut self, id: Id, seq: u64, marker: String) {
        let reply =
            Reply { seq, is_read: Certainty::No, emailed: Vec::new(), delivered: Vec::new(), failed: Vec::new() };
        let record = self.record(id);
        record.replies.push(reply);
        record.messages.push(marker);
    }

    /// A user sees the replies in their earlier chats only after the sign-in has reached their shard.
    pub fn read(&mut self, id: Id) {
        for chat in self.chats_of(id) {
            for reply in &mut self.record(chat).replies {
                reply.is_read = reply.is_read.max(Certainty::Maybe);
            }
        }
        for reply in &mut self.record(id).replies {
            reply.is_read = Certainty::Yes;
        }
    }

    /// The seqs of the replies that are certainly unread.
    pub fn unread(&self, id: Id) -> Vec<u64> {
        let replies = self.records[&id].replies.iter();
        replies.filter(|reply| reply.is_read == Certainty::No).map(|reply| reply.seq).collect()
    }

    /// Checks the recipient of an email that reaches the mail server.
    pub fn permit(&self, id: Id, to: Address, is_confirmation: bool) -> Checked {
        let check = Check::Permitted;
        let record = &self.records[&id];
        let detail = (id, to, record);
        check.require(!self.unsubscribed.contains(&to), "an address that has unsubscribed gets an email", detail)?;
        if is_confirmation {
            let is_typed = record.own().is_none() && record.typed() == Some(to);
            return check.require(is_typed, "a confirmation request goes to an address that is not typed", detail);
        }
        match record.own() {
            Some(own) => check.require(own == to, "a reply does not go to the session's own address", detail),
            None => {
                check.require(self.linked_addresses(id).contains(&to), "a reply goes to a forbidden address", detail)
            }
        }
    }

    pub fn record_sent(&mut self, id: Id, to: Address, seqs: &[u64]) -> Checked {
        for reply in self.record(id).replies.iter_mut().filter(|reply| seqs.contains(&reply.seq)) {
            let is_first = !reply.delivered.contains(&to);
            Check::Permitted.require(is_first, "a reply goes twice to one address", (id, to, &*reply))?;
            Check::Permitted.require(reply.is_read != Certainty::Yes, "a read reply is emailed", (id, to, &*reply))?;
            reply.emailed.push(to);
            reply.delivered.push(to);
        }
        Ok(())
    }

    pub fn record_failure(&mut self, id: Id, to: Address, seqs: &[u64]) {
        for reply in self.record(id).replies.iter_mut().filter(|reply| seqs.contains(&reply.seq)) {
            reply.failed.push(to);
        }
    }

    /// Whether the chat's other emails to this address count as bounced too is a choice.
    pub fn record_bounce(&mut self, id: Id, to: Address) {
        for reply in &mut self.record(id).replies {
            reply.delivered.retain(|known| *known != to);
            reply.failed.push(to);
        }
    }

    /// Checks an unread reply after all mail has arrived and all emails have left.
    pub fn check_reply(&self, id: Id, seq: u64, state: ReplyState) -> Checked {
        let record = &self.records[&id];
        let reply = record.replies.iter().find(|reply| reply.seq == seq).unwrap();
        // An email to another address replaces the failure that the reply showed.
        let failed = reply.failed.iter().filter(|_| state.has_failed || !reply.emailed.is_empty());
        let handled: Vec<Address> = reply.emailed.iter().chain(failed).copied().collect();
        let detail = (id, seq, state, record);
        match (record.own(), record.typed()) {
            (Some(own), _) => Check::Emailed.require(handled.contains(&own), "a reply is not emailed", detail),
            (None, Some(typed)) => {
                let is_handled = self.linked_addresses(id).iter().chain([&typed]).any(|to| handled.contains(to));
                Check::Emailed.require(is_handled || state.can_confirm, "a typed address has no working link", detail)
            }
            (None, None) => {
                let holds = !self.has_linked_record(id) || !handled.is_empty();
                Check::Emailed.require(holds, "a reply is not emailed to the linked customer", detail)
            }
        }
    }

    /// The addresses of other records that may get this one's replies. A typed address yields only to the same one, and
    /// to an agent's later correction.
    fn linked_addresses(&self, id: Id) -> Vec<Address> {
        let record = &self.records[&id];
        let mut addresses = Vec::new();
        for linked in self.possibly_linked(id) {
            addresses.extend(record.typed().filter(|typed| self.records[&linked].earlier.contains(typed)));
            let former = self.former_claims.iter().filter(|(known, _)| *known == linked).map(|(_, claim)| *claim);
            for claim in self.records[&linked].claims().chain(former) {
                let is_correction = claim.origin == Origin::Agent && claim.at > record.typed_at;
                if is_correction || record.typed().is_none_or(|typed| typed == claim.address) {
                    addresses.push(claim.address);
                }
            }
        }
        addresses
    }
}
