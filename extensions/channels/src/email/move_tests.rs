//! Tests merging threads and changing a thread's customer, with their races.

use super::*;
use crate::email::placement::read_pins;
use crate::email::{Submission, TicketIntake, change_customer};
#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use chat::{Ticket, Turn};
use proto::ids::VisitorId;
use proto::model::action::{Act, Whose};
use proto::model::directory::DirectoryChange;
use proto::model::thread::EmailAddress;
use proto::model::ticket::{Priority, TicketChange};

const BOSS: &str = "boss@shop.example";
const USER: SessionId = SessionId(9);

impl Desk {
    pub(super) fn with_moves() -> Desk {
        Desk { host: ShardHost::new(), account: mailbox() }
    }

    pub(super) fn deliver_mail(&self) {
        let from = ShardId(1);
        let next = |shard: &chat::Shard, rows: &chat::fuzzing::RowMap| {
            shard.outbox(rows, from, shard.last_applied_mail_seq(from), 1).unwrap().pop()
        };
        while let Some((seq, message)) = self.host.read(next) {
            self.host.apply(Command::DeliverMail { from, seq, message }).unwrap();
        }
    }

    pub(super) fn ticket_of(&self, session: SessionId) -> Ticket {
        self.deliver_mail();
        self.host.read(|shard, rows| shard.ticket(rows, self.account.site, session)).unwrap().unwrap()
    }

    pub(super) fn is_owed(&self, session: SessionId) -> bool {
        matches!(self.ticket_of(session).turn, Turn::Owed { .. })
    }

    pub(super) fn thread_of(&self, session: SessionId) -> proto::model::thread::EmailThread {
        ready(self.host.find_message(session, "")).unwrap().email.unwrap().thread.unwrap()
    }

    pub(super) fn root_of(&self, session: SessionId) -> SessionId {
        self.host.read(|shard, rows| shard.customer_root(rows, self.account.site, session)).unwrap()
    }

    /// Leaves the mail to the target undelivered.
    fn start_merge(&self, session: SessionId, into: SessionId, seen: u64) -> Result<(), Error> {
        self.host
            .apply(Command::MergeTicket { session, site: self.account.site, by: Party::System, into, seen })
            .map(drop)
    }

    /// Noa's thread is merged into Mia's. Returns the source and the target.
    fn merge_two(&self) -> (SessionId, SessionId) {
        let target = self.receive(email(MIA, 1, "", "My door"));
        let source = self.receive(email(NOA, 2, "", "Her door"));
        self.start_merge(source, target, u64::MAX).unwrap();
        self.deliver_mail();
        (source, target)
    }

    fn close_and_erase(&self, session: SessionId) {
        self.host.apply(Command::Close { session, by: Party::System }).unwrap();
        self.host.apply(Command::Erase { session, upto: u64::MAX, forget: true }).unwrap();
        self.deliver_mail();
    }

    pub(super) fn give_to(&self, thread: SessionId, sides: Vec<SessionId>, address: &str) -> Result<(), Error> {
        let contact = EmailAddress { address: address.to_owned(), name: String::new() };
        ready(change_customer(&self.host, &self.account, thread, sides, contact))?;
        self.deliver_mail();
        Ok(())
    }

    pub(super) fn queued(&self, session: SessionId) -> usize {
        self.host.read(|shard, rows| shard.channel_work(rows, session)).unwrap().map_or(0, |work| work.messages.len())
    }
}

/// The seqs of the messages that the customer's transcript omits.
fn hidden_messages(events: &[Event], customer: &str, former: &[String]) -> Vec<u64> {
    let disclosure = chat::Disclosure::for_address(events, customer, customer, former);
    let messages = events.iter().filter(|event| event.body.message_author().is_some());
    messages.filter(|event| disclosure.privacy(event).is_some()).map(|event| event.seq).collect()
}

#[test]
fn merge_closes_the_source_silently_and_gives_the_target_its_wait_and_priority() {
    let desk = Desk::with_moves();
    let target = desk.receive(email(MIA, 1, "", "My door"));
    let source = desk.receive(email(NOA, 2, "", "Her door"));
    let site = desk.account.site;
    let change = TicketChange::Priority(Priority::Urgent);
    desk.host.apply(Command::Ticket { session: source, site, by: Party::System, open: Some(1), change }).unwrap();
    desk.host.apply(Command::Close { session: target, by: Party::System }).unwrap();
    for _ in 0..2 {
        desk.start_merge(source, target, u64::MAX).unwrap();
    }
    let ticket = desk.ticket_of(target);
    assert_eq!((ticket.merge_sources, ticket.priority), (vec![source], Priority::Urgent));
    assert_eq!(ticket.awaiting, [NOA]);
    assert!(desk.is_owed(target) && !desk.is_owed(source));
    assert_eq!((desk.ticket_of(source).merge_target, desk.queued(source)), (Some(target), 0));
    assert_eq!(desk.host.read(|shard, rows| shard.kept_with(rows, source)).unwrap(), Some(target));
}

#[test]
fn merge_fills_empty_attributes_only_from_the_same_customer() {
    let desk = Desk::with_moves();
    desk.host.set_version(proto::version::Feature::EmailDetails.since());
    let site = Some(desk.account.site);
    let set = |session: SessionId, name: &str, value: &str| {
        let act = Act::Attribute { whose: Whose::Conversation, name: name.to_owned(), value: Some(value.to_owned()) };
        let from = Party::System;
        desk.host.apply(Command::Act { session, site, from, device: "d".into(), n: 0, cid: name.into(), act }).unwrap();
    };
    let target = desk.receive(email(MIA, 1, "", "My door"));
    let own = desk.receive(email(MIA, 2, "", "My window"));
    let other = desk.receive(email(NOA, 3, "", "Her door"));
    set(target, "color", "red");
    set(own, "color", "blue");
    set(own, "order", "A-77");
    set(other, "street", "Zebra Road");
    for source in [own, other] {
        desk.start_merge(source, target, u64::MAX).unwrap();
    }
    assert_eq!(desk.ticket_of(target).merge_sources, [own, other]);
    let attributes = desk.host.read(|shard, rows| shard.session(rows, target)).unwrap().unwrap().attributes;
    let value = |name: &str| attributes.iter().find(|(_, known, _)| known == name).map(|(_, _, value)| value.as_str());
    assert_eq!(["order", "color", "street"].map(value), [Some("A-77"), Some("red"), None]);
}

#[test]
fn new_email_follows_a_merge_and_adds_nobody_to_replies() {
    let desk = Desk::with_moves();
    let (source, target) = desk.merge_two();
    assert_eq!(desk.receive(email(NOA, 3, &answering(2), "Any news?")), target);
    assert_eq!(desk.texts(source), ["Her door"]);
    assert_eq!(desk.reply(target, "rest").1, [MIA]);
    assert_ne!(desk.root_of(source), desk.root_of(target));
}

#[test]
fn merge_is_refused_if_the_customer_has_written_since() {
    let desk = Desk::with_moves();
    let target = desk.receive(email(MIA, 1, "", "My door"));
    let source = desk.receive(email(MIA, 2, "", "My window"));
    let seen = desk.host.events(source).len() as u64;
    desk.receive(email(MIA, 3, &answering(2), "And the roof"));
    assert_eq!(desk.start_merge(source, target, seen).unwrap_err().status, 409);
}

#[test]
fn merges_that_form_a_cycle_are_both_undone() {
    let desk = Desk::with_moves();
    let first = desk.receive(email(MIA, 1, "", "My door"));
    let second = desk.receive(email(MIA, 2, "", "My window"));
    desk.start_merge(first, second, u64::MAX).unwrap();
    desk.start_merge(second, first, u64::MAX).unwrap();
    for session in [first, second] {
        assert!(desk.is_owed(session) && desk.ticket_of(session).merge_target.is_none());
    }
}

#[test]
fn email_that_was_pinned_before_a_merge_reopens_the_source_once() {
    let desk = Desk::with_moves();
    let target = desk.receive(email(MIA, 1, "", "My door"));
    let source = desk.receive(email(MIA, 2, "", "My window"));
    let late = email(MIA, 3, &answering(2), "And the roof");
    let pin = pin_of(&desk.account, "email", &format!("{MIA}\n3@example.org"));
    for commands in 1.. {
        *desk.host.commands_left.lock() = Some(commands);
        assert!(desk.try_accept(late.clone()).is_err());
        if ready(read_pins(&desk.host, &desk.account, vec![pin])).unwrap() == [Some(source)] {
            break;
        }
    }
    *desk.host.commands_left.lock() = None;
    desk.start_merge(source, target, u64::MAX).unwrap();
    for _ in 0..2 {
        assert_eq!(desk.receive(late.clone()), source);
    }
    assert_eq!(desk.texts(source), ["My window", "And the roof"]);
    assert!(desk.is_owed(source) && desk.ticket_of(source).merge_target.is_none());
}

#[test]
fn erasing_the_target_reopens_an_unanswered_source() {
    let desk = Desk::with_moves();
    let (source, target) = desk.merge_two();
    desk.close_and_erase(target);
    assert!(desk.is_owed(source) && desk.ticket_of(source).merge_target.is_none());
}

#[test]
fn erasing_the_target_reopens_a_closed_source_whose_customer_has_written_since() {
    let desk = Desk::with_moves();
    let target = desk.receive(email(MIA, 1, "", "My door"));
    let sources = [(NOA, 2), (BOSS, 3)].map(|(from, id)| desk.receive(email(from, id, "", "Her door")));
    for session in sources {
        desk.host.apply(Command::Close { session, by: Party::System }).unwrap();
        desk.start_merge(session, target, u64::MAX).unwrap();
    }
    desk.deliver_mail();
    assert_eq!(desk.receive(email(NOA, 4, &answering(2), "And her window?")), target);
    desk.close_and_erase(target);
    assert!(matches!(sources.map(|source| desk.ticket_of(source).turn), [Turn::Review { .. }, Turn::Theirs]));
}

#[test]
fn erasing_the_source_erases_its_customers_emails_in_the_target() {
    let desk = Desk::with_moves();
    let (source, target) = desk.merge_two();
    assert_eq!(desk.receive(email(NOA, 3, &answering(2), "My new address")), target);
    assert_eq!(desk.receive(email(MIA, 4, &answering(1), "And my window")), target);
    desk.close_and_erase(source);
    assert_eq!(desk.texts(target), ["My door", "", "And my window"]);
    assert!(!format!("{:?}", desk.host.events(target)).contains(NOA));
    assert!(desk.is_owed(target));
    // The mailbox may deliver it again.
    let _ = desk.try_accept(email(NOA, 3, &answering(2), "My new address"));
    assert!(!format!("{:?}", desk.host.events(target)).contains("My new address"));
}

#[test]
fn target_keeps_the_emails_of_another_customer_erasable_however_old_they_are() {
    let desk = Desk::with_moves();
    let (source, target) = desk.merge_two();
    desk.receive(email(NOA, 3, &answering(2), "My new address"));
    for n in 1..=chat::limits::ERASE_EVENTS_MAX as u64 {
        let act = proto::model::action::Act::Label { label: "busy".into(), on: n % 2 == 1 };
        let (device, cid) = ("api".into(), n.to_string().into());
        let site = Some(desk.account.site);
        let label = Command::Act { session: target, site, from: Party::System, device, n, cid, act };
        desk.host.apply(label).unwrap();
    }
    desk.host.apply(Command::Close { session: target, by: Party::System }).unwrap();
    let can_archive =
        || desk.host.read(|shard, rows| shard.movable(rows, target, u64::MAX, usize::MAX)).unwrap().is_some();
    let first_events = || {
        let range = chat::HistoryRange::After(0);
        format!("{:?}", desk.host.read(|shard, rows| shard.history(rows, target, range, 50, usize::MAX)))
    };
    assert!(!can_archive() && first_events().contains("My new address"));
    desk.close_and_erase(source);
    assert!(can_archive() && !first_events().contains("My new address"));
}

#[test]
fn second_merge_carries_the_first_source_and_its_erasure() {
    let desk = Desk::with_moves();
    let (first, second) = desk.merge_two();
    let target = desk.receive(email(BOSS, 3, "", "Their door"));
    desk.start_merge(second, target, u64::MAX).unwrap();
    assert_eq!(desk.ticket_of(target).merge_sources, [first, second]);
    desk.close_and_erase(first);
    assert_eq!(desk.thread_of(target).participants, [BOSS, MIA]);
    assert_eq!(desk.ticket_of(target).awaiting, [MIA]);
}

#[test]
fn erasing_the_last_target_reopens_an_unanswered_source_of_an_earlier_one() {
    let desk = Desk::with_moves();
    let second = desk.receive(email(MIA, 1, "", "My door"));
    desk.host.apply(Command::Close { session: second, by: Party::System }).unwrap();
    let first = desk.receive(email(NOA, 2, "", "Her door"));
    let target = desk.receive(email(BOSS, 3, "", "Their door"));
    for (source, into) in [(first, second), (second, target)] {
        desk.start_merge(source, into, u64::MAX).unwrap();
        assert_eq!(desk.ticket_of(first).merge_target, Some(into));
    }
    desk.close_and_erase(target);
    assert!(desk.is_owed(first) && !desk.is_owed(second));
    assert_eq!(desk.ticket_of(first).merge_target, None);
}

#[test]
fn erasing_the_target_reopens_a_source_whose_customer_was_in_its_cc() {
    let desk = Desk::with_moves();
    let target = desk.receive(email(MIA, 1, WITH_NOA, "My door"));
    let source = desk.receive(email(NOA, 2, &format!("Cc: {BOSS}\r\n"), "Her door"));
    desk.start_merge(source, target, u64::MAX).unwrap();
    desk.deliver_mail();
    desk.close_and_erase(target);
    assert!(desk.is_owed(source));
}

#[test]
fn merge_into_a_thread_that_is_erased_meanwhile_is_undone() {
    let desk = Desk::with_moves();
    let target = desk.receive(email(MIA, 1, "", "My door"));
    let source = desk.receive(email(NOA, 2, "", "Her door"));
    desk.start_merge(source, target, u64::MAX).unwrap();
    desk.close_and_erase(target);
    assert!(desk.is_owed(source) && desk.ticket_of(source).merge_target.is_none());
}

#[test]
fn erasing_the_source_removes_its_people_from_the_target() {
    let desk = Desk::with_moves();
    let (source, target) = desk.merge_two();
    desk.close_and_erase(source);
    assert_eq!(desk.thread_of(target).participants, [MIA]);
    assert!(desk.is_owed(target) && desk.ticket_of(target).awaiting.is_empty());
}

#[test]
fn restore_reopens_a_source_whose_target_lacks_the_merge() {
    let desk = Desk::with_moves();
    let (whole, target) = desk.merge_two();
    let split = desk.receive(email(MIA, 3, "", "My window"));
    desk.start_merge(split, target, u64::MAX).unwrap();
    desk.host.restore_without_mail();
    assert!(desk.is_owed(split) && desk.ticket_of(split).merge_target.is_none());
    assert_eq!(desk.ticket_of(whole).merge_target, Some(target));
}

#[test]
fn new_customer_gets_the_thread_its_wait_and_its_side_conversations() {
    let desk = Desk::with_moves();
    let thread = desk.receive(email(BOSS, 1, WITH_NOA, "Please help Mia"));
    let parent = Some(desk.sender(BOSS));
    let side = ready(start_thread(&desk.host, &desk.account, ("carrier@example.org", "Fwd"), "key", parent)).unwrap();
    let turn = desk.ticket_of(thread).turn;
    desk.give_to(thread, vec![side], MIA).unwrap();
    assert_eq!([thread, side].map(|session| desk.root_of(session)), [desk.sender(MIA); 2]);
    assert_eq!(desk.thread_of(side).parent, Some(desk.sender(MIA)));
    assert_eq!(desk.ticket_of(thread).turn, turn);
    assert_eq!(desk.reply(thread, "rest").1, [MIA]);
    assert_eq!(desk.receive(email(BOSS, 2, &answering(1), "Be strict")), thread);
    assert_eq!(desk.reply(thread, "rest").1, [MIA]);
}

#[test]
fn queued_reply_is_not_sent_to_the_new_customer() {
    let desk = Desk::with_moves();
    let session = desk.receive(email(BOSS, 1, "", "Please help Mia"));
    let (device, cid, text) = ("rest".into(), "c".into(), "She is a fraud".into());
    let from = Party::System;
    desk.host
        .apply(Command::Send { session, from, device, n: 0, cid, text, reply_to: None, attachments: vec![] })
        .unwrap();
    let sends = desk.host.read(|shard, rows| shard.channel_work(rows, session)).unwrap().unwrap().link.queue;
    desk.give_to(session, Vec::new(), MIA).unwrap();
    assert_eq!(desk.queued(session), 0);
    let start = ready(inbound::change(&desk.host, &desk.account, session, ChannelChange::Start { sends }));
    assert_eq!(start.unwrap_err().status, 409);
    let is_failure =
        |event: &Event| matches!(&event.body, EventBody::Delivery(one) if one.detail.contains("was changed"));
    let events = desk.host.events(session);
    assert!(events.iter().any(is_failure));
    let seq = *hidden_messages(&events, MIA, &[]).last().unwrap();
    ready(inbound::change(&desk.host, &desk.account, session, ChannelChange::Resend { seq })).unwrap();
    let work = desk.host.read(|shard, rows| shard.channel_work(rows, session)).unwrap().unwrap();
    assert_eq!(work.email.unwrap().headers[0].to, [BOSS]);
}

#[test]
fn customer_is_not_changed_during_an_erasure() {
    let desk = Desk::with_moves();
    let thread = desk.receive(email(BOSS, 1, "", "Please help Mia"));
    let change = Box::new(DirectoryChange::Seal { root: desk.sender(BOSS) });
    desk.host.apply(Command::Directory { site: desk.account.site, change }).unwrap();
    assert_eq!(desk.give_to(thread, Vec::new(), MIA).unwrap_err().status, 409);
    assert_eq!(desk.root_of(thread), desk.sender(BOSS));
}

#[test]
fn restore_undoes_a_change_of_customer_that_the_thread_never_got() {
    let desk = Desk::with_moves();
    let thread = desk.receive(email(BOSS, 1, "", "Please help Mia"));
    let contact = EmailAddress { address: MIA.to_owned(), name: String::new() };
    ready(change_customer(&desk.host, &desk.account, thread, Vec::new(), contact)).unwrap();
    desk.host.restore_without_mail();
    assert_eq!(desk.root_of(thread), desk.sender(BOSS));
}

#[test]
fn released_email_from_the_mailbox_is_answered_only_to_its_new_customer() {
    for headers in ["", "Precedence: bulk\r\n"] {
        let desk = Desk::with_moves();
        let mut order = email(MAILBOX, 1, &format!("{headers}Cc: {MIA}\r\n"), "Mia asks for an invoice");
        assert!(matches!(desk.try_accept(order.clone()).unwrap(), Arrival::Ignored(_)));
        order.release(Some(MAILBOX.to_owned()));
        let session = desk.receive(order);
        assert_eq!(desk.texts(session), ["Mia asks for an invoice"]);
        assert_eq!(desk.filtered(), []);

        desk.write(session, "Too early", None);
        let work = desk.host.read(|shard, rows| shard.channel_work(rows, session)).unwrap().unwrap();
        let batch = Batch::next(&desk.account, &work, 60_000).unwrap().unwrap();
        let sender = address(MAILBOX).unwrap();
        let composed = batch.compose(&desk.account, (session, &work.link.to), ("Shop", &sender), vec![]);
        assert!(matches!(composed, Err(crate::Failure::Refused(..))));

        desk.give_to(session, Vec::new(), MIA).unwrap();
        assert_eq!(desk.reply(session, "rest").1, [MIA]);
    }
}

impl Desk {
    /// Sets an attribute of the user with the session `USER`, as an API key does.
    pub(super) fn set_user(&self, values: &[(&str, &str)]) {
        let values = values.iter().map(|(name, value)| ((*name).to_owned(), Some((*value).to_owned()))).collect();
        let change = Box::new(CustomerChange::Set { by: Party::System, create: Some(VisitorId(9)), values });
        self.host.apply(Command::Customer { session: USER, site: self.account.site, change }).unwrap();
        self.deliver_mail();
    }

    pub(super) fn submit_for_user(&self, key: &str, address: &str) -> SessionId {
        let intake = TicketIntake::new(&self.host, &self.account, key, key);
        let contact = EmailAddress { address: address.to_owned(), name: "Mia".into() };
        let subject = "Order 7".to_owned();
        let text = "Where is it?".to_owned();
        ready(intake.store(Submission { contact, user: Some(USER), subject, text, files: Vec::new() })).unwrap();
        intake.session()
    }
}

#[test]
fn users_tickets_follow_their_address_but_other_threads_do_not() {
    let desk = Desk::with_moves();
    desk.set_user(&[("user", "17"), ("email", MIA)]);
    let own = desk.submit_for_user("a", MIA);
    let elsewhere = desk.submit_for_user("b", NOA);
    let emailed = desk.receive(email(MIA, 1, "", "My door"));
    desk.set_user(&[("email", "Mia@New.example")]);
    assert!(desk.is_owed(own));
    assert_eq!(desk.root_of(own), USER);
    assert_eq!(desk.reply(own, "rest").1, ["mia@new.example"]);
    assert_eq!(desk.reply(elsewhere, "rest").1, [NOA]);
    assert_eq!(desk.reply(emailed, "rest").1, [MIA]);
}

#[test]
fn senders_ticket_follows_an_edited_address_until_it_is_removed() {
    let desk = Desk::with_moves();
    desk.host.apply(Command::SetShardVersion { version: proto::version::VERSION_MAX }).unwrap();
    let ticket = desk.receive(email(MIA, 1, "", "My door"));
    desk.deliver_mail();
    for (entered, expected) in [(Some(NOA), NOA), (None, MIA)] {
        let values = vec![("email".to_owned(), entered.map(str::to_owned))];
        let change = Box::new(CustomerChange::Set { by: Party::System, create: None, values });
        desk.host.apply(Command::Customer { session: desk.root_of(ticket), site: desk.account.site, change }).unwrap();
        desk.deliver_mail();
        assert_eq!(desk.reply(ticket, expected).1, [expected]);
    }
}

#[test]
fn users_tickets_follow_their_address_beyond_one_page() {
    let desk = Desk::with_moves();
    desk.set_user(&[("user", "17"), ("email", MIA)]);
    let keys = 0..=chat::limits::DIRECTORY_PAGE_MAX;
    let tickets: Vec<SessionId> = keys.map(|key| desk.submit_for_user(&key.to_string(), MIA)).collect();
    desk.set_user(&[("email", NOA)]);
    for ticket in tickets {
        let view = desk.host.read(|shard, rows| shard.session(rows, ticket)).unwrap().unwrap();
        assert_eq!(view.link.unwrap().to.address, NOA);
    }
}

#[test]
fn user_with_a_new_address_stays_the_customer_of_their_earlier_emails() {
    let desk = Desk::with_moves();
    desk.set_user(&[("user", "17"), ("email", MIA)]);
    let ticket = desk.submit_for_user("a", MIA);
    let (_, _, id) = desk.reply(ticket, "rest");
    desk.set_user(&[("email", NOA)]);
    let state = ready(desk.host.find_message(ticket, "")).unwrap().email.unwrap();
    let events = desk.host.events(ticket);
    let request = events.iter().find_map(|event| match &event.body {
        EventBody::Headers(email) => Some(email),
        _ => None,
    });
    let audience = chat::Audience::of(request.unwrap(), state.thread.as_ref().unwrap(), &state.former_addresses);
    assert_eq!(audience.to, [NOA]);
    assert!(hidden_messages(&events, NOA, &state.former_addresses).is_empty());
    assert_eq!(desk.receive(email(MIA, 1, &format!("In-Reply-To: <{id}>\r\n"), "Thanks")), ticket);
    assert!(desk.is_owed(ticket) && desk.ticket_of(ticket).awaiting.is_empty());
    assert_eq!(desk.reply(ticket, "again").1, [NOA]);
}

#[test]
fn users_ticket_emails_no_removed_address_and_takes_the_next_one() {
    for (entered, has_written) in [(Some(NOA), false), (Some(MIA), false), (None, true)] {
        let desk = Desk::with_moves();
        desk.host.set_version(proto::version::VERSION_MAX);
        desk.set_user(&[("user", "17"), ("email", MIA)]);
        let ticket = desk.submit_for_user("a", MIA);
        let (_, _, id) = desk.reply(ticket, "rest");
        let values = vec![("email".to_owned(), None)];
        let change = Box::new(CustomerChange::Set { by: Party::System, create: None, values });
        desk.host.apply(Command::Customer { session: USER, site: desk.account.site, change }).unwrap();
        desk.deliver_mail();
        desk.write(ticket, "Are you there?", None);
        let permitted = || {
            let work = desk.host.read(|shard, rows| shard.channel_work(rows, ticket)).unwrap().unwrap();
            let mut batch = Batch::next(&desk.account, &work, 60_000).unwrap().unwrap();
            ready(batch.remove_erased(&desk.host, &desk.account, &work)).ok()?;
            Some(work.email.unwrap().headers.remove(0).to)
        };
        assert_eq!(permitted(), None);
        if let Some(address) = entered {
            desk.set_user(&[("email", address)]);
        }
        if has_written {
            assert_eq!(desk.receive(email(MIA, 1, &format!("In-Reply-To: <{id}>\r\n"), "Any news?")), ticket);
        }
        assert_eq!(permitted().unwrap(), [entered.unwrap_or(MIA)]);
    }
}
