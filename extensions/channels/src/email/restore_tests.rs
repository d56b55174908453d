//! Tests the emails that a mailbox delivers again after a restore, when the backup lacks their erased thread.

use super::*;
use crate::email::erased_thread_ids;

const EVE: &str = "eve@example.org";

/// An email from before the erasure and the restore.
fn old(from: &str, id: u32, headers: &str) -> Incoming {
    Incoming { received_ms: 100, ..email(from, id, headers, "Text") }
}

impl Desk {
    /// An empty desk that was restored after these erasures.
    fn restored(erased: impl IntoIterator<Item = SessionId>) -> Desk {
        let mut desk = Desk::new();
        desk.host.restored_ms = 900;
        desk.host.erasures.lock().extend(erased.into_iter().map(|id| (id, 500)));
        desk
    }

    fn skips(&self, email: Incoming) -> bool {
        matches!(self.try_accept(email).unwrap(), Arrival::Ignored(LeftOut { code: Reason::Erased, .. }))
    }

    /// What the erasure of Mia lists for this thread of hers.
    fn erased_ids(&self, session: SessionId) -> Vec<SessionId> {
        let thread = ready(self.host.find_message(session, "")).unwrap().email.unwrap().thread.unwrap();
        [erased_thread_ids(Some(&self.account), &thread), vec![session, self.sender(MIA)]].concat()
    }

    fn erase_thread(&self, session: SessionId) {
        let change = Box::new(CustomerChange::Erase { sealed_ms: 500, reason: String::new() });
        self.host.apply(Command::Customer { session, site: self.account.site, change }).unwrap();
    }

    /// Whether the email waits in the Filtered list until an agent releases it.
    fn holds(&self, mut email: Incoming) -> bool {
        let (count, arrival) = (self.filtered().len(), self.try_accept(email.clone()).unwrap());
        let is_held = matches!(arrival, Arrival::Ignored(LeftOut { code: Reason::Other, .. }));
        let is_listed = self.filtered().len() == count + 1;
        email.release(None);
        is_held && is_listed && self.texts(self.receive(email)) == ["Text"]
    }
}

#[test]
fn erased_thread_stays_erased_after_a_restore_whoever_wrote_in_it() {
    let before = Desk::new();
    let emails =
        [old(MIA, 1, WITH_NOA), old(NOA, 2, &answering(1)), old(MIA, 3, &answering(2)), old(NOA, 4, &answering(3))];
    let [thread, replies @ ..] = emails.clone().map(|email| before.receive(email));
    assert_eq!(replies, [thread; 3]);
    let desk = Desk::restored(before.erased_ids(thread));
    // In reverse order, no reply refers to an email that the restored desk has seen.
    assert!(emails.iter().rev().chain(&emails).all(|email| desk.skips(email.clone())));
    assert!(desk.host.events(thread).is_empty() && desk.filtered().is_empty());

    // These were never in the thread.
    let eves = desk.receive(old(EVE, 5, &format!("{WITH_NOA}{}", answering(1))));
    assert_eq!(desk.receive(old(NOA, 6, "References: <1@example.org> <5@example.org>\r\n")), eves);
    let later = Incoming { received_ms: 600, ..old(NOA, 7, &answering(4)) };
    for email in [later, old(NOA, 8, ""), old(NOA, 9, &answering(1)), old(EVE, 2, "")] {
        assert_eq!(desk.texts(desk.receive(email)), ["Text"]);
    }
}

#[test]
fn email_stored_during_an_erasure_is_restored_like_one_from_after_it() {
    let (first, reply) = (|| old(MIA, 1, WITH_NOA), || old(NOA, 2, &answering(1)));
    let after = Desk::new();
    let thread = after.receive(first());
    after.erase_thread(thread);
    let own = after.receive(reply());
    assert!(own != thread && after.texts(own) == ["Text"]);

    // The reply is stored after the erasure has listed the thread's emails.
    let during = Desk::new();
    let listed = during.erased_ids(during.receive(first()));
    assert_eq!(during.receive(reply()), thread);
    for is_in_backup in [false, true] {
        let mut desk = Desk::new();
        if is_in_backup {
            desk.erase_thread(desk.receive(first()));
        }
        desk.host.restored_ms = 900;
        desk.host.erasures.lock().extend(listed.iter().map(|id| (*id, 500)));
        assert!(desk.skips(first()));
        assert_eq!((desk.receive(reply()), desk.texts(own)), (own, after.texts(own)));
        assert!(desk.texts(thread).is_empty() && desk.filtered().is_empty());
    }
}

#[test]
fn erased_person_in_cc_is_no_recipient_of_an_email_that_arrives_again() {
    let desk = Desk::restored([Desk::new().sender(NOA)]);
    let repeated = desk.receive(old(MIA, 1, WITH_NOA));
    assert!(desk.headers(repeated)[0].headers.cc.is_empty());

    let named_later = desk.receive(Incoming { received_ms: 600, ..old(MIA, 2, WITH_NOA) });
    assert_eq!(desk.headers(named_later)[0].headers.cc[0].address, NOA);
}

#[test]
fn thread_without_other_participants_lists_no_emails() {
    let desk = Desk::new();
    let thread = desk.receive(old(MIA, 1, ""));
    assert_eq!(desk.erased_ids(thread), [thread, desk.sender(MIA)]);
}

#[test]
fn unlisted_email_of_a_long_erased_threads_participant_is_held() {
    let (before, last) = (Desk::new(), chat::limits::THREAD_PINS_MAX as u32 / 2 + 2);
    let thread = before.receive(old(MIA, 1, WITH_NOA));
    let reply = |id: u32| old(NOA, id, &answering(1));
    assert!((2..=last).all(|id| before.receive(reply(id)) == thread));
    let desk = Desk::restored(before.erased_ids(thread));
    assert!((3..=last).all(|id| desk.skips(reply(id))));
    assert!(desk.holds(reply(2)) && desk.holds(old(NOA, 100, "")));
    for email in [old(EVE, 101, ""), Incoming { received_ms: 600, ..old(NOA, 102, "") }] {
        assert_eq!(desk.texts(desk.receive(email)), ["Text"]);
    }
}

#[test]
fn new_email_from_before_a_dropped_erasure_is_held() {
    let desk = Desk::restored([]);
    let stored = desk.receive(old(MIA, 1, ""));
    desk.host.fake.state().takeover.dropped_ms = 500;
    assert_eq!(desk.receive(old(MIA, 1, "")), stored);
    assert!(desk.holds(old(MIA, 2, "")));
    assert_eq!(desk.texts(desk.receive(Incoming { received_ms: 600, ..old(MIA, 3, "") })), ["Text"]);
}

#[test]
fn held_email_belongs_to_its_sender_and_says_how_to_delete_it() {
    let desk = Desk::restored([]);
    desk.host.fake.state().takeover.dropped_ms = 500;
    desk.try_accept(old(NOA, 1, "")).unwrap();
    let (line, parent) = (desk.filtered().remove(0), desk.sender(NOA));
    assert!(line.filtered.reason.contains("erase its sender"), "{line:?}");
    // Erasing a customer erases the sessions that this query returns.
    let query = DirectoryQuery::Threads { parent, after: None };
    let threads = desk.host.read(|shard, rows| shard.query_directory(rows, desk.account.site, &query)).unwrap();
    assert!(matches!(threads, DirectoryAnswer::Sessions(found) if found == [line.session]));
    desk.erase_thread(line.session);
    assert_eq!(desk.filtered(), []);
}

#[test]
fn first_email_and_pinned_reply_are_skipped_if_only_their_thread_is_listed() {
    let thread = Desk::new().receive(old(MIA, 1, ""));
    let desk = Desk::restored([thread]);
    let email = pin_of(&desk.account, "email", &format!("{NOA}\n2@example.org"));
    let restored = Pin { email, message_id: None, thread, parent: None, quota: None };
    ready(put_pin(&desk.host, &desk.account, restored)).unwrap();
    assert!(desk.skips(old(NOA, 2, &answering(1))) && desk.skips(old(MIA, 1, "")));
    assert_eq!(desk.texts(desk.receive(old(MIA, 3, ""))), ["Text"]);
}

#[test]
fn erased_filtered_email_is_not_listed_again_after_a_restore() {
    let before = Desk::new();
    before.try_accept(old(MIA, 1, AWAY)).unwrap();
    let desk = Desk::restored([before.filtered()[0].session]);
    desk.try_accept(old(MIA, 1, AWAY)).unwrap();
    assert_eq!(desk.filtered(), []);
}

#[test]
fn headers_date_an_email_without_an_arrival_time() {
    let mut desk = Desk::new();
    desk.host.restored_ms = 1_800_000_000_000;
    // In November 2023.
    desk.host.erasures.lock().insert(desk.sender(MIA), 1_700_000_000_000);
    let (earlier, later) = ("Mon, 2 Jan 2023 09:00:00 +0000", "Tue, 2 Jan 2024 09:00:00 +0000");
    let received = |date: &str| format!("Received: from a.example (b; c)\r\n by mx.example;\r\n {date}\r\n");
    let cases = [
        (format!("Date: {earlier}\r\n"), true),
        (format!("{}Date: {later}\r\n", received(earlier)), true),
        (format!("{}{}Date: {earlier}\r\n", received(later), received(earlier)), false),
        (format!("Date: {later}\r\n"), false),
        (String::new(), false),
    ];
    for (id, (headers, is_skipped)) in (1..).zip(cases) {
        assert_eq!(desk.skips(email(MIA, id, &headers, "Text")), is_skipped, "{headers}");
    }
}
