//! Decides which records must be one customer, which may be, and which must not.

use super::{ADDRESSES, Certainty, Id, Model};
use crate::check::{Check, Checked};
use std::collections::BTreeSet;

pub type Customer = BTreeSet<Id>;

/// What agents have done.
#[derive(Default)]
pub struct Links {
    /// The merges of two single records.
    pairs: Vec<[Id; 2]>,
    /// An agent has put or left these records together. If a match among them ends, who stays is a choice.
    groups: Vec<Customer>,
    /// A record, and the first of the customer from which it was unlinked.
    apart: Vec<[Id; 2]>,
}

impl Model {
    pub fn sign_in(&mut self, chat: Id, user: Id) {
        let before = self.reachable(chat);
        let is_settled = self.former_claims.iter().all(|(id, _)| !before.contains(id));
        self.update(chat, |record, _| record.user = Some(user));
        // The user gets the record that an agent has merged the chat with. With matches or two user IDs, it is a choice.
        let is_kept = before.len() == 2 && is_settled && !self.records[&chat].is_contested;
        self.links.pairs.retain(|pair| is_kept || !pair.contains(&chat));
        self.overrule_unlinks(user);
    }

    /// `is_merged` is the product's result for two different customers.
    pub fn merge(&mut self, one: &Customer, other: &Customer, is_merged: bool) -> Checked {
        let both: Customer = one.union(other).copied().collect();
        let is_allowed = count_users(&both) < 2;
        Check::OneCustomer.require(is_merged == is_allowed, "a merge has the wrong result", (one, other, is_merged))?;
        if is_merged {
            let own: Vec<Id> = both.iter().copied().filter(|id| self.records[id].user.is_none()).collect();
            if let [first, second] = own[..] {
                self.links.pairs.push([first, second]);
            }
            self.links.groups.push(both);
            self.overrule_unlinks(own[0]);
            self.mark_contested();
        }
        Ok(())
    }

    pub fn unlink(&mut self, id: Id, first: Id, customer: Customer) {
        self.links.pairs.retain(|pair| !pair.contains(&id));
        self.links.groups.push(customer);
        self.links.apart.push([id, first]);
        self.update(id, |record, _| {
            record.user = None;
            record.is_contested = true;
        });
    }

    /// Checks the product's customers after all mail has arrived. The model continues with the choices that they show.
    pub fn accept_customers(&mut self, customers: &[Customer]) -> Checked {
        let check = Check::OneCustomer;
        let are_together =
            |[one, other]: [Id; 2]| customers.iter().any(|all| all.contains(&one) && all.contains(&other));
        for customer in customers {
            check.require(count_users(customer) < 2, "a customer has two user IDs", customer)?;
            let is_linked = customer.is_subset(&self.reachable(*customer.first().unwrap()));
            check.require(is_linked, "records are one customer without a reason", customer)?;
        }
        for &pair in &self.links.apart {
            check.require(!are_together(pair), "unlinked records are one customer", pair)?;
        }
        for &one in self.records.keys() {
            for &other in self.records.keys().filter(|other| self.must_link(one, **other)) {
                check.require(
                    are_together([one, other]),
                    "linked records are two customers",
                    (one, other, customers),
                )?;
            }
        }
        for group in std::mem::take(&mut self.links.groups) {
            let parts = customers.iter().map(|customer| customer & &group);
            self.links.groups.extend(parts.filter(|part| part.len() > 1));
        }
        self.is_changing = false;
        self.former_claims.clear();
        Ok(())
    }

    /// The records whose addresses this one may use.
    pub(super) fn possibly_linked(&self, id: Id) -> Customer {
        let mut linked = match id {
            Id::User(_) | Id::Sender(_) => Customer::new(),
            // The directory may still have a match that has ended.
            Id::Chat(_) if self.is_changing && self.links.groups.iter().any(|group| group.contains(&id)) => {
                self.records.keys().copied().collect()
            }
            Id::Chat(_) => self.reachable(id),
        };
        linked.remove(&id);
        linked
    }

    /// Whether this record certainly has a sign-in or a staff link to one with an address.
    pub(super) fn has_linked_record(&self, id: Id) -> bool {
        let is_direct = |pair: &&[Id; 2]| pair.contains(&id) && pair.iter().all(|one| self.records[one].user.is_none());
        let merged = self.links.pairs.iter().filter(is_direct).flatten().copied();
        let mut linked = merged.chain(self.records[&id].user);
        matches!(id, Id::Chat(_)) && linked.any(|other| other != id && self.records[&other].own().is_some())
    }

    pub(super) fn mark_contested(&mut self) {
        let mut remaining: Customer = self.records.keys().copied().collect();
        while let Some(&id) = remaining.first() {
            let all = self.reachable(id);
            let is_contested = count_users(&all) > 1 || all.iter().any(|id| self.records[id].is_contested);
            for id in all {
                self.record(id).is_contested = is_contested;
                remaining.remove(&id);
            }
        }
    }

    pub(super) fn forget_links(&mut self, erased: &Customer) {
        let is_kept = |pair: &[Id; 2]| pair.iter().all(|id| !erased.contains(id));
        self.links.pairs.retain(is_kept);
        self.links.apart.retain(is_kept);
        self.links.groups.retain(|group| group.is_disjoint(erased));
    }

    /// A merge or a sign-in may join again what an agent has unlinked.
    fn overrule_unlinks(&mut self, id: Id) {
        let all = self.reachable(id);
        self.links.apart.retain(|pair| pair.iter().all(|id| !all.contains(id)));
    }

    /// The largest customer that the record can belong to.
    fn reachable(&self, id: Id) -> Customer {
        let mut found = Customer::from([id]);
        let mut pending = vec![id];
        while let Some(one) = pending.pop() {
            for &other in self.records.keys() {
                if self.may_link(one, other) && found.insert(other) {
                    pending.push(other);
                }
            }
        }
        found
    }

    fn may_link(&self, one: Id, other: Id) -> bool {
        self.continuation(one) == self.continuation(other)
            || self.links.groups.iter().any(|group| group.contains(&one) && group.contains(&other))
            || self.share_address(one, other) > Certainty::No
    }

    fn must_link(&self, one: Id, other: Id) -> bool {
        self.continuation(one) == other
            || self.links.pairs.contains(&[one, other])
            || (self.share_address(one, other) == Certainty::Yes && !self.records[&one].is_contested)
    }

    fn share_address(&self, one: Id, other: Id) -> Certainty {
        let by = |address| self.records[&one].links_by(address).min(self.records[&other].links_by(address));
        ADDRESSES.into_iter().map(by).max().unwrap()
    }
}

fn count_users(customer: &Customer) -> usize {
    customer.iter().filter(|id| matches!(id, Id::User(_))).count()
}
