//! Applies each action to the product and to the model, and compares the two.
//! Invariant: an agent merges, unlinks or erases only after all mail has arrived, so the model knows which customers
//! they saw.

use crate::actions::{Action, BROWSERS, Dmarc, Server, Who, nth_newest};
use crate::check::{Check, Checked, Violation};
use crate::leader::{Email, PAUSE_MS};
use crate::model::{Address, Certainty, Coverage, Customer, Details, Facts, Id, Model, Received, ReplyState};
use crate::seeds::Step;
use crate::site::Site;
use proto::ids::SessionId;
use proto::model::customer::SessionDetails;
use proto::model::directory::IdentifierKind;
use proto::version::VERSION_MAX;
use std::collections::{BTreeMap, BTreeSet};

/// More emails at once mean that one is repeated forever.
const EMAILS_MAX: usize = 50;

struct Scenario {
    site: Site,
    model: Model,
    /// The session that each browser shows.
    browsers: [Option<Id>; BROWSERS],
    /// Each browser's latest anonymous chat.
    chats: [Option<Id>; BROWSERS],
    chat_count: u8,
    delivered: Vec<Delivered>,
}

/// An email in someone's inbox.
#[derive(Debug, Clone)]
struct Delivered {
    id: Id,
    email: Email,
    /// Whether no other attempt or bounce has followed in its session.
    is_latest: bool,
}

/// What a confirmation or a bounce must not change in another session.
#[derive(Debug, PartialEq)]
struct Snapshot {
    details: SessionDetails,
    failed_replies: Vec<u64>,
    undelivered: Option<String>,
}

pub fn run(seed: u64, steps: &[Step<Action>]) -> Checked {
    let mut scenario = Scenario {
        site: Site::new(seed, VERSION_MAX),
        model: Model::default(),
        browsers: [None; BROWSERS],
        chats: [None; BROWSERS],
        chat_count: 0,
        delivered: Vec::new(),
    };
    for step in steps {
        scenario.site.shards.set_noise(step.noise);
        scenario.act(step.action.clone())?;
    }
    scenario.site.shards.set_noise(0);
    scenario.settle()
}

impl Scenario {
    fn act(&mut self, action: Action) -> Checked {
        match action {
            Action::Write { browser } => {
                let id = self.visitor(browser);
                self.write(id);
            }
            Action::Read { browser } => {
                let id = self.visitor(browser);
                self.site.read(id);
                self.model.read(id);
            }
            Action::LoadPage { browser, email } => {
                let id = self.visitor(browser);
                let page = Facts { email, name: Some(self.site.marker()), phone: None };
                self.site.load_page(id, &page);
                self.model.update(id, |record, _| record.load_page(page));
            }
            Action::SubmitForm { browser, email } => self.submit_form(browser, email),
            Action::SignIn { browser, user, email, is_verified } => self.sign_in(browser, user, email, is_verified),
            Action::SignOut { browser } => self.browsers[browser] = None,
            Action::Reply { to, resolves } => self.reply(to, resolves),
            Action::Enter { who, email } => self.enter(who, email),
            Action::Merge(one, other) => self.merge(one, other)?,
            Action::Unlink(who) => self.unlink(who)?,
            Action::Erase(who) => self.erase(who)?,
            Action::Send(server) => self.send(server)?,
            Action::Confirm { nth } => self.confirm(nth)?,
            Action::Answer { nth } => self.answer(nth),
            Action::Bounce { nth } => self.bounce(nth)?,
            Action::Unsubscribe { nth, is_undo } => self.unsubscribe(nth, is_undo),
            Action::Email { from, dmarc, cites } => self.receive(from, dmarc, &cites)?,
            Action::Settle => self.settle()?,
        }
        Ok(())
    }

    /// The browser's session. A browser without one begins a chat.
    fn visitor(&mut self, browser: usize) -> Id {
        if let Some(id) = self.browsers[browser] {
            return id;
        }
        let id = Id::Chat(self.chat_count);
        self.chat_count += 1;
        self.browsers[browser] = Some(id);
        self.chats[browser] = Some(id);
        self.site.open_chat(id);
        self.write(id);
        id
    }

    fn find(&self, who: Who) -> Option<Id> {
        let id = match who {
            Who::Browser(browser) => self.chats[browser]?,
            Who::User(user) => Id::User(user),
            Who::Sender(address) => Id::Sender(address),
        };
        self.model.records.contains_key(&id).then_some(id)
    }

    /// After a sign-in, agents work in the user's session.
    fn find_current(&self, who: Who) -> Option<Id> {
        self.find(who).map(|id| self.model.continuation(id))
    }

    fn write(&mut self, id: Id) {
        let marker = self.site.marker();
        self.site.write(id, &marker);
        self.model.update(id, |record, _| record.messages.push(marker));
        self.model.read(id);
    }

    fn submit_form(&mut self, browser: usize, email: Address) {
        let id = self.visitor(browser);
        let answers = Facts { email: Some(email), name: Some(self.site.marker()), phone: Some(self.site.marker()) };
        self.site.submit_form(id, &answers);
        self.model.update(id, |record, _| record.submit_form(answers));
    }

    fn sign_in(&mut self, browser: usize, user: u8, email: Option<Address>, is_verified: bool) {
        let id = Id::User(user);
        self.site.present_token(user, email, is_verified);
        self.model.update(id, |record, at| record.present_token(email, is_verified, at));
        let Some(previous) = self.browsers[browser].replace(id) else { return };
        self.site.pass_on_token(previous, id);
        if matches!(previous, Id::Chat(_)) {
            self.model.sign_in(previous, id);
        }
    }

    fn reply(&mut self, to: Who, resolves: bool) {
        let Some(id) = self.find_current(to) else { return };
        let marker = self.site.marker();
        if let Some(seq) = self.site.reply(id, &marker, resolves) {
            self.model.reply(id, seq, marker);
        }
    }

    fn enter(&mut self, who: Who, email: Address) {
        let Some(id) = self.find_current(who) else { return };
        let plan = self.site.marker();
        self.site.enter(id, email, &plan);
        self.model.update(id, |record, at| record.enter(email, plan, at));
    }

    fn merge(&mut self, one: Who, other: Who) -> Checked {
        let Some((one, other)) = self.find_current(one).zip(self.find_current(other)) else { return Ok(()) };
        let customers = self.observe()?;
        let first = &customers[&self.root(one)];
        let second = &customers[&self.root(other)];
        if first == second {
            return Ok(());
        }
        let kept = self.root(other);
        let has_user = first.iter().any(|id| matches!(id, Id::User(_)));
        let is_kept = !has_user && !matches!(self.id_of(kept), Id::Chat(_));
        self.model.merge(first, second, self.site.merge(one, other))?;
        let holds = !is_kept || self.root(other) == kept;
        Check::OneCustomer.require(holds, "a merge replaces the kept customer", (one, other))
    }

    fn unlink(&mut self, who: Who) -> Checked {
        let Some(id) = self.find(who) else { return Ok(()) };
        let customers = self.observe()?;
        let root = self.root(id);
        let first = self.id_of(root);
        // The panel offers no way to unlink a customer's first record.
        if first == id {
            return Ok(());
        }
        self.site.unlink(id);
        self.model.unlink(id, first, customers[&root].clone());
        self.observe().map(drop)
    }

    fn receive(&mut self, author: Address, dmarc: Dmarc, cites: &[usize]) -> Checked {
        let earlier = self.model.kept_emails();
        let mut cited: Vec<&Received> = cites.iter().filter_map(|nth| nth_newest(&earlier, *nth)).collect();
        cited.dedup_by(|one, other| one.message_id == other.message_id);
        let ids: Vec<&str> = cited.iter().map(|email| email.message_id.as_str()).collect();
        let is_own = cited.last().is_none_or(|nearest| {
            if !self.model.entered_for(nearest.thread).is_empty() {
                // The thread gets its new address by mail.
                self.site.shards.settle();
            }
            self.site.view_of(SessionId(nearest.thread)).link.is_some_and(|link| link.to.address == author)
        });
        let marker = self.site.marker();
        let (session, message_id) = self.site.receive(author, dmarc, &ids, &marker);
        let has_failed_dmarc = dmarc == Dmarc::Failed;
        let email =
            Received { thread: session.0, author, has_failed_dmarc, message_id, marker, is_erased: Certainty::No };
        self.model.receive(email, cited.last().copied(), is_own)
    }

    fn send(&mut self, server: Server) -> Checked {
        self.site.shards.pass(PAUSE_MS);
        for _ in 0..EMAILS_MAX {
            let Some(email) = self.site.send_next(server) else { return Ok(()) };
            let id = self.id_of(email.session);
            self.supersede_emails(id);
            if email.is_withheld {
                let is_unsubscribed = self.model.unsubscribed.contains(&email.to);
                Check::Emailed.require(is_unsubscribed, "an email is withheld without a reason", (id, &email))?;
                self.model.record_failure(id, email.to, &email.replies);
                continue;
            }
            self.model.permit(id, email.to, email.is_confirmation)?;
            match server {
                Server::Defers => {}
                Server::Rejects => {
                    self.model.record_failure(id, email.to, &email.replies);
                    self.check_failure(id, &email)?;
                }
                Server::Accepts => {
                    if !email.is_confirmation {
                        self.model.record_sent(id, email.to, &email.replies)?;
                    }
                    self.delivered.push(Delivered { id, email, is_latest: true });
                }
            }
        }
        Check::Completes.require(false, "the emails do not end", server)
    }

    fn confirm(&mut self, nth: usize) -> Checked {
        let requests: Vec<Delivered> = self.delivered.iter().filter(|one| one.email.is_confirmation).cloned().collect();
        let Some(Delivered { id, email, .. }) = nth_newest(&requests, nth).cloned() else { return Ok(()) };
        let before = self.snapshot_others(id);
        if self.site.confirm(id, &email) {
            self.model.confirm(id, email.to)?;
        }
        self.check_others(id, before)
    }

    fn answer(&mut self, nth: usize) {
        let Some(Delivered { id, email, .. }) = nth_newest(&self.delivered, nth).cloned() else { return };
        self.site.record_answer(id, email.to);
        if matches!(id, Id::Chat(_)) {
            self.model.update(id, |record, _| record.answer_from(email.to));
        }
    }

    fn bounce(&mut self, nth: usize) -> Checked {
        let Some(Delivered { id, email, is_latest, .. }) = nth_newest(&self.delivered, nth).cloned() else {
            return Ok(());
        };
        let before = self.snapshot_others(id);
        self.site.bounce(&email);
        self.model.record_bounce(id, email.to);
        self.supersede_emails(id);
        let record = &self.model.records[&id];
        let current =
            if email.is_confirmation { record.typed().filter(|_| record.own().is_none()) } else { record.own() };
        // Whether the bounce of an earlier email, or for an earlier address, still counts is a choice.
        if is_latest && current == Some(email.to) {
            self.check_failure(id, &email)?;
        }
        self.check_others(id, before)
    }

    fn unsubscribe(&mut self, nth: usize, is_undo: bool) {
        let Some(Delivered { email, .. }) = nth_newest(&self.delivered, nth) else { return };
        self.site.set_subscription(email, !is_undo);
        if is_undo {
            self.model.unsubscribed.remove(&email.to);
        } else {
            self.model.unsubscribed.insert(email.to);
        }
    }

    fn erase(&mut self, who: Who) -> Checked {
        let Some(id) = self.find(who) else { return Ok(()) };
        let customers = self.observe()?;
        let root = self.root(id);
        let customer = &customers[&root];
        let covered = self.site.erase(root);
        self.site.shards.settle();
        let members: BTreeSet<SessionId> = customer.iter().map(|id| self.site.session(*id)).collect();
        let listed: BTreeSet<SessionId> = covered.members.iter().chain(&covered.linked).copied().collect();
        Check::Erased.require(listed == members, "an erasure covers the wrong records", (customer, &covered))?;
        let threads = covered.threads.iter().map(|thread| thread.0).collect();
        let participant_in = covered.participant_in.iter().map(|thread| thread.0).collect();
        let markers = self.model.erase(customer, &Coverage { threads, participant_in })?;
        for (key, text) in self.site.shards.rows() {
            let found = markers.iter().find(|marker| text.contains(marker.as_str()));
            let detail = (customer, found, char::from(key[0]), &text);
            Check::Erased.require(found.is_none(), "a row keeps the text of an erased customer", detail)?;
        }
        for browser in &mut self.browsers {
            *browser = browser.filter(|id| !customer.contains(id));
        }
        self.delivered.retain(|one| !customer.contains(&one.id));
        self.check_messages()?;
        self.observe().map(drop)
    }

    /// Lets all mail arrive and all emails leave, and checks the unread replies.
    fn settle(&mut self) -> Checked {
        self.observe()?;
        self.send(Server::Accepts)?;
        for &id in self.model.records.keys() {
            let unread = self.model.unread(id);
            if unread.is_empty() {
                continue;
            }
            let typed = self.model.records[&id].typed();
            let is_request =
                |one: &&Delivered| one.id == id && one.email.is_confirmation && Some(one.email.to) == typed;
            let can_confirm = self.delivered.iter().filter(is_request).any(|one| self.site.can_confirm(id, &one.email));
            let failed = self.site.failed_replies(id);
            for seq in unread {
                self.model.check_reply(id, seq, ReplyState { has_failed: failed.contains(&seq), can_confirm })?;
            }
        }
        Ok(())
    }

    /// Lets all mail arrive, and checks every record. Returns the customers by their first session.
    fn observe(&mut self) -> Result<BTreeMap<SessionId, Customer>, Violation> {
        self.site.shards.settle();
        let mut customers: BTreeMap<SessionId, Customer> = BTreeMap::new();
        for (&id, record) in &self.model.records {
            let details = self.site.details(id);
            self.model.check_details(id, &shown_details(&details))?;
            let chats: BTreeSet<SessionId> =
                self.model.chats_of(id).iter().map(|chat| self.site.session(*chat)).collect();
            let has_chats = chats == details.merged.iter().copied().collect::<BTreeSet<SessionId>>();
            let has_user = details.merged_into == record.user.map(|user| self.site.session(user));
            Check::OneCustomer.require(
                has_chats && has_user,
                "a history does not match the sign-ins",
                (id, &details),
            )?;
            customers.entry(self.root(id)).or_default().insert(id);
        }
        let all: Vec<Customer> = customers.values().cloned().collect();
        self.model.accept_customers(&all)?;
        Ok(customers)
    }

    /// The email's unread replies show its failure, and agents have the chat again.
    fn check_failure(&self, id: Id, email: &Email) -> Checked {
        let check = Check::FailureShown;
        let mut unread = self.model.unread(id);
        unread.retain(|seq| email.replies.contains(seq));
        if unread.is_empty() {
            return Ok(());
        }
        let failed = self.site.failed_replies(id);
        check.require(
            unread.iter().all(|seq| failed.contains(seq)),
            "a reply does not show its failure",
            (id, email),
        )?;
        let current = self.model.continuation(id);
        if current != id {
            self.site.shards.settle();
        }
        // A user's chats share one mark, which another chat's new attempt removes.
        let shares_mark = self.model.chats_of(current).iter().any(|chat| *chat != id);
        let is_marked = shares_mark || self.site.undelivered(current).is_some();
        let is_returned = is_marked && self.site.view(current).open.is_some();
        check.require(is_returned, "a failure does not return the chat to agents", (id, email))
    }

    /// `None` while mail is on its way, because that changes other sessions too.
    fn snapshot_others(&self, id: Id) -> Option<Vec<Snapshot>> {
        let current = self.model.continuation(id);
        let snapshot = |other: Id| Snapshot {
            details: self.site.details(other),
            failed_replies: self.site.failed_replies(other),
            // A chat returns to agents in the session in which it continues.
            undelivered: self.site.undelivered(other).filter(|_| other != current),
        };
        let others = self.model.records.keys().copied().filter(|other| *other != id);
        (!self.site.shards.has_mail()).then(|| others.map(snapshot).collect())
    }

    fn check_others(&self, id: Id, before: Option<Vec<Snapshot>>) -> Checked {
        if before.is_none() {
            return Ok(());
        }
        self.site.shards.settle();
        let after = self.snapshot_others(id);
        Check::Isolated.require(before == after, "a link or a bounce changes another session", (id, &before, &after))
    }

    fn check_messages(&self) -> Checked {
        let mut kept = Vec::new();
        for (&id, record) in &self.model.records {
            kept.extend(record.messages.iter().map(|marker| (self.site.session(id), marker.clone())));
        }
        kept.extend(self.model.kept_emails().into_iter().map(|email| (SessionId(email.thread), email.marker)));
        let lost = kept.iter().find(|(session, marker)| !self.site.has_message(*session, marker));
        Check::Erased.require(lost.is_none(), "an erasure removes someone else's message", lost)
    }

    fn supersede_emails(&mut self, id: Id) {
        for one in self.delivered.iter_mut().filter(|one| one.id == id) {
            one.is_latest = false;
        }
    }

    fn root(&self, id: Id) -> SessionId {
        self.site.root(self.site.session(self.model.continuation(id)))
    }

    fn id_of(&self, session: SessionId) -> Id {
        let mut ids = self.model.records.keys().copied();
        ids.find(|id| self.site.session(*id) == session).expect("the product uses no erased or unknown session")
    }
}

fn shown_details(details: &SessionDetails) -> Details {
    let claimed = |kind: IdentifierKind| -> BTreeSet<String> {
        details.claims.iter().filter(|claim| claim.kind == kind).map(|claim| claim.text.clone()).collect()
    };
    Details {
        addresses: claimed(IdentifierKind::Email),
        phone: claimed(IdentifierKind::Phone).pop_first(),
        // A sender's name comes from their header.
        name: details.facts.get("name").filter(|name| name.starts_with("marker")).cloned(),
        plan: details.attributes.get("plan").cloned(),
    }
}
