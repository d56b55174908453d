//! Decides who takes part in a thread up to format version 6, when only participants could write there.
//! Invariant: after its first email, an unverified email adds no participant.

use crate::session::channels::audience::is_on;
use crate::session::tickets::ticket_state::TicketState;
use proto::model::thread::EmailHeaders;
use proto::model::ticket_move::AddressChange;
use std::collections::BTreeSet;

/// Whether a received email makes its author and recipients participants.
pub(crate) fn may_add(email: &EmailHeaders, is_first: bool) -> bool {
    email.is_verified() || is_first
}

/// Gives an unsent reply the user's new address, unless it is already on it.
pub(crate) fn readdress(email: &mut EmailHeaders, change: &AddressChange) {
    if email.addresses().all(|one| one.address != change.after) {
        for one in email.to.iter_mut().chain(&mut email.cc).filter(|one| one.address == change.before) {
            one.address.clone_from(&change.after);
        }
    }
}

/// The Cc of later replies to the customer, among the `allowed` addresses. `None`: it stays as it is.
pub(crate) fn default_cc(
    ticket: Option<&TicketState>,
    customer: &String,
    email: &EmailHeaders,
    recipients: &[String],
    allowed: &[String],
) -> Option<Vec<String>> {
    let is_outsider = ticket.is_some_and(|ticket| {
        ticket.third_parties.contains(&email.author)
            || ticket.merge_sources.iter().any(|source| source.people.contains(&email.author))
    });
    if is_outsider && !is_on(email, customer) {
        return None;
    }
    let former = ticket.into_iter().flat_map(|ticket| &ticket.former_addresses);
    let mut seen: BTreeSet<&String> = former.chain([customer]).collect();
    let named = [&email.author].into_iter().chain(recipients);
    Some(named.filter(|address| allowed.contains(address) && seen.insert(address)).cloned().collect())
}
