//! Tests the headers of replies, and undo, against a real shard.

use super::*;
use crate::Failure;
use crate::email::{erased_address_id, late_recipients};
use chat::ChannelWork;
use proto::ids::AgentId;
use proto::model::directory::IdentifierKind;
use proto::model::thread::{EmailAddress, EmailHeaders, EmailPart, EmailSend};

const BOSS: &str = "boss@example.org";

impl Desk {
    /// Composes an email to Mia with Noa in Cc and the boss in Bcc, and returns its seq.
    fn compose(&self, session: SessionId, text: &str) -> u64 {
        let one = |address: &str| vec![EmailAddress { address: address.into(), name: String::new() }];
        let (to, cc, bcc, signature) = (one(MIA), one(NOA), one(BOSS), "The shop".into());
        let email = Box::new(EmailSend {
            from: Party::System,
            device: "rest".into(),
            parts: vec![EmailPart { cid: text.into(), text: text.into(), attachments: vec![] }],
            headers: EmailHeaders { to, cc, bcc, signature, ..EmailHeaders::default() },
            reply_to: None,
            html: None,
            recipients: vec![],
            pins: vec![],
            customer_attributes: vec![],
            is_released: false,
            opening: Default::default(),
        });
        let command = Command::SendEmail { session, site: self.account.site, email };
        assert_eq!(chat::admission::Message::of(&command).map(|message| message.text), Some(text));
        let titled = chat::admission::with_subject(command.clone(), "Card".into());
        assert_eq!([&command, &titled].map(chat::admission::subject_of), [None, Some("Card")]);
        match self.host.apply(command).unwrap() {
            proto::peer::ShardReply::Sent { seq, .. } => seq,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn write(&self, session: SessionId, text: &str, reply_to: Option<u64>) {
        let (from, device, cid, text) = (Party::System, "rest".into(), text.into(), text.into());
        self.host
            .apply(Command::Send { session, from, device, n: 0, cid, text, reply_to, attachments: vec![] })
            .unwrap();
    }

    fn undo(&self, session: SessionId, from: Party, seq: u64) -> Result<(), String> {
        let site = Some(self.account.site);
        let cid = format!("undo{seq}").into();
        let act = Act::Recall { seq };
        let undone = self.host.apply(Command::Act { session, site, from, device: "rest".into(), n: 0, cid, act });
        undone.map(drop).map_err(|error| error.detail)
    }

    fn work(&self, session: SessionId) -> ChannelWork {
        self.host.read(|shard, rows| shard.channel_work(rows, session)).unwrap().unwrap()
    }

    /// What a leader would send next: the command that starts it, the email, its recipients and its Message-ID.
    fn next_email(&self, session: SessionId) -> (ChannelChange, String, Vec<String>, String) {
        let (work, from) = (self.work(session), address(MAILBOX).unwrap());
        let mut batch = Batch::next(&self.account, &work, 60_000).unwrap().unwrap();
        ready(batch.add_quote(&self.host, &self.account, session, &work)).unwrap();
        let (message, id) = batch.compose(&self.account, (session, &work.link.to), ("Shop", &from), vec![]).unwrap();
        let start = ChannelChange::Start { sends: work.link.queue[..batch.completes as usize].to_vec() };
        let recipients = message.envelope().to().iter().map(ToString::to_string).collect();
        (start, String::from_utf8(message.formatted()).unwrap(), recipients, id)
    }

    fn erase_address(&self, address: &str, at_ms: u64) {
        let hash = chat::identifier_hash(self.account.site, IdentifierKind::Email, address).unwrap();
        self.host.erasures.lock().insert(erased_address_id(hash), at_ms);
    }

    /// The number of the next email's recipients, and of those who are reported as erased.
    fn count_recipients(&self, session: SessionId) -> Result<(usize, usize), Failure> {
        let (work, from) = (self.work(session), address(MAILBOX).unwrap());
        let mut batch = Batch::next(&self.account, &work, 60_000)?.unwrap();
        let reported = ready(batch.remove_erased(&self.host, &self.account, &work))?;
        let (message, _) = batch.compose(&self.account, (session, &work.link.to), ("Shop", &from), vec![])?;
        Ok((message.envelope().to().len(), reported.len()))
    }

    fn log(&self, session: SessionId, change: ChannelChange) -> bool {
        let (site, account) = (self.account.site, self.account.name.clone());
        self.host.apply(Command::Channel { session, site, account, change: Box::new(change) }).is_ok()
    }

    /// Starts and completes the next email, and returns it.
    fn send_next(&self, session: SessionId) -> String {
        let (start, raw, _, id) = self.next_email(session);
        let ChannelChange::Start { sends } = start.clone() else { unreachable!() };
        let (queued_send, completes, platform_id) = (sends[0], sends.len() as u32, Some(id));
        assert!(self.log(session, start));
        assert!(self.log(session, ChannelChange::Sent { queued_send, completes, platform_id, choices: vec![] }));
        raw
    }
}

#[test]
fn composed_email_hides_bcc_and_lets_only_cc_answer() {
    let desk = Desk::new();
    let thread = desk.receive(email(MIA, 1, "", "Hello"));
    assert_eq!(desk.compose(thread, "Composed"), desk.compose(thread, "Composed"));
    desk.write(thread, "Plain", None);
    let (_, raw, recipients, id) = desk.next_email(thread);
    assert_eq!(recipients, [MIA, NOA, BOSS]);
    assert!(raw.contains("Subject: Re: Topic 1") && raw.contains("Composed\r\n\r\nThe shop"), "{raw}");
    assert!(!raw.contains(BOSS) && !raw.contains("Plain"), "{raw}");
    desk.send_next(thread);
    assert_eq!(desk.next_email(thread).2, [MIA], "it was written before Noa was added");
    desk.send_next(thread);
    assert_eq!(desk.reply(thread, "rest").1, [MIA, NOA]);
    let ours = format!("References: <{id}>\r\n");
    assert_eq!(desk.receive(email(NOA, 2, &ours, "Yes")), thread);
    assert_ne!(desk.receive(email(BOSS, 3, &ours, "No")), thread);
}

#[test]
fn undone_email_is_never_sent_and_adds_no_recipient() {
    let desk = Desk::new();
    let thread = desk.receive(email(MIA, 1, "", "Hello"));
    let seq = desk.compose(thread, "Mistake");
    let start = desk.next_email(thread).0;
    assert_eq!(desk.undo(thread, Party::Agent(AgentId(7)), seq), Err("TargetInvalid".into()));
    assert_eq!(desk.undo(thread, Party::System, seq), Ok(()));
    assert!(!desk.log(thread, start) && !desk.log(thread, ChannelChange::Resend { seq }));
    assert!(desk.work(thread).messages.is_empty());
    let (raw, recipients, _) = desk.reply(thread, "rest");
    assert!(!raw.contains("Mistake") && recipients == [MIA], "{raw}");
}

#[test]
fn undo_removes_only_its_own_headers_and_a_quoting_reply_keeps_the_subject() {
    let desk = Desk::new();
    let thread = desk.receive(email(MIA, 1, "", "Hello"));
    let seq = desk.compose(thread, "Mistake");
    desk.write(thread, "Quoting", Some(seq));
    desk.compose(thread, "Kept");
    let mut expected = desk.headers(thread);
    let mistake = std::mem::take(&mut expected[1].headers);
    assert_eq!((mistake.subject.as_str(), mistake.cc.len(), mistake.bcc.len()), ("Topic 1", 1, 1));
    assert_eq!(desk.undo(thread, Party::System, seq), Ok(()));
    assert_eq!(desk.headers(thread), expected);
    let raw = desk.send_next(thread);
    assert!(raw.contains("Quoting") && raw.contains("Subject: Re: Topic 1"), "{raw}");
    assert_eq!(desk.next_email(thread).2, [MIA, NOA, BOSS]);
}

#[test]
fn started_email_cannot_be_undone_and_is_the_same_for_a_new_leader() {
    let desk = Desk::new();
    let thread = desk.receive(email(MIA, 1, "", "Hello"));
    desk.write(thread, "First", None);
    let (start, _, _, id) = desk.next_email(thread);
    let has_started = || desk.work(thread).email.unwrap().has_started;
    assert!(!has_started() && desk.log(thread, start.clone()) && has_started());
    assert_eq!(desk.undo(thread, Party::System, desk.work(thread).link.queue[0].seq), Err("TooLate".into()));
    desk.write(thread, "Second", None);
    let (again, raw, _, same) = desk.next_email(thread);
    assert!(again == start && same == id && !raw.contains("Second") && desk.log(thread, again), "{raw}");
}

#[test]
fn overdue_composed_email_can_be_canceled_until_it_starts() {
    let desk = Desk::new();
    let thread = desk.receive(email(MIA, 1, "", "Hello"));
    let started = desk.compose(thread, "Started");
    assert!(desk.log(thread, desk.next_email(thread).0));
    let waiting = desk.compose(thread, "Waiting");
    *desk.host.clock_ms.lock() += 3_600_000;
    assert_eq!(desk.undo(thread, Party::System, started), Err("TooLate".into()));
    assert_eq!(desk.undo(thread, Party::System, waiting), Ok(()));
}

#[test]
fn reply_keeps_its_subject_when_the_sender_starts_another_topic() {
    let desk = Desk::new();
    let (session, answering) = desk.start_without_thread(MIA);
    desk.receive(email(MIA, 1, &answering, "Invoice"));
    desk.write(session, "Before", None);
    desk.receive(email(MIA, 2, &answering, "Lamp"));
    desk.write(session, "After", None);
    desk.write(
        session,
        "Quoting",
        desk.headers(session).iter().find(|one| one.from == Party::Visitor).map(|one| one.of),
    );
    for (text, id) in [("Before", 1), ("After", 2), ("Quoting", 1)] {
        let raw = desk.send_next(session);
        let parts = [text.to_owned(), format!("Subject: Re: Topic {id}"), format!("In-Reply-To: <{id}@example.org>")];
        assert!(parts.iter().all(|part| raw.contains(part.as_str())), "{raw}");
    }
}

#[test]
fn plain_replies_have_an_escaped_html_part() {
    let desk = Desk::new();
    let thread = desk.receive(email(MIA, 1, "", "Hello"));
    desk.write(thread, "<script>One", None);
    desk.write(thread, "Two", None);
    let raw = desk.send_next(thread);
    let parsed = mail_parser::MessageParser::default().parse(&raw).unwrap();
    assert!(parsed.body_text(0).unwrap().starts_with("<script>One"), "{raw}");
    assert!(parsed.body_html(0).unwrap().contains("<p>&lt;script&gt;One</p><p>Two</p>"), "{raw}");
}

#[test]
fn late_bounce_fails_a_composed_email_whose_retry_keeps_its_recipients() {
    let desk = Desk::new();
    let session = desk.receive(email(MIA, 1, "", "Hello"));
    let seq = desk.compose(session, "Composed");
    let raw = desk.send_next(session);
    for number in 0..250 {
        let (site, from, device) = (Some(desk.account.site), Party::System, "rest".into());
        let (cid, act) = (number.to_string().into(), Act::Note { text: "Note".into(), mentions: vec![] });
        desk.host.apply(Command::Act { session, site, from, device, n: 0, cid, act }).unwrap();
    }
    let bounce = email("mailer-daemon@example.org", 2, &format!("X-Failed-Recipients: {NOA}\r\n"), &raw);
    let arrival = desk.try_accept(bounce).unwrap();
    assert!(matches!(&arrival, Arrival::Bounce(outcomes) if outcomes.len() == 1), "{arrival:?}");
    assert!(desk.log(session, ChannelChange::Resend { seq }));
    assert_eq!(desk.next_email(session).2, [MIA, NOA, BOSS]);
}

#[test]
fn choices_are_numbered_lines_and_a_number_selects_one() {
    let desk = Desk::new();
    let session = desk.receive(email(MIA, 1, "", "Hello"));
    let act = Act::Ask { text: "Which size?".into(), choices: vec!["Small".into(), "Large".into()] };
    let (site, from, device, cid) = (Some(desk.account.site), Party::System, "rest".into(), "ask".into());
    desk.host.apply(Command::Act { session, site, from, device, n: 0, cid, act }).unwrap();
    let Batch { queued_send, completes, choices, .. } =
        Batch::next(&desk.account, &desk.work(session), 60_000).unwrap().unwrap();
    let (start, raw, _, id) = desk.next_email(session);
    assert!(raw.contains("1. Small") && raw.contains("2. Large"), "{raw}");
    assert!(desk.log(session, start));
    assert!(desk.log(session, ChannelChange::Sent { queued_send, completes, platform_id: Some(id), choices }));
    assert_eq!(desk.receive(email(MIA, 2, &answering(1), "2\r\n")), session);
    assert_eq!(desk.texts(session), ["Hello", "Large"]);
}

#[test]
fn erased_person_gets_no_copy_until_they_return_or_are_named_again() {
    let desk = Desk::new();
    let (plain, composed) = (desk.receive(email(MIA, 1, WITH_NOA, "Hi")), desk.receive(email(MIA, 2, "", "Hi")));
    desk.write(plain, "Our answer", None);
    desk.compose(composed, "Our answer");
    let counts = |erased_ms: u64| {
        // Noa's session at this mailbox is erased. The boss never had one.
        desk.host.erasures.lock().insert(desk.sender(NOA), erased_ms);
        desk.erase_address(BOSS, erased_ms);
        [plain, composed].map(|session| desk.count_recipients(session).unwrap())
    };
    assert_eq!(counts(500), [(2, 0), (3, 0)]);
    assert_eq!(counts(50_000), [(1, 0), (1, 2)]);
    desk.receive(email(NOA, 3, "", "I am back"));
    assert_eq!(counts(50_000), [(2, 0), (2, 1)]);
}

#[test]
fn erased_recipient_of_a_forward_gets_no_email_until_they_return() {
    let desk = Desk::new();
    desk.receive(email(NOA, 1, "", "The lamp is broken"));
    let parent = Some(desk.sender(NOA));
    let forward = |key| ready(start_thread(&desk.host, &desk.account, (MIA, "Fwd: Lamp"), key, parent)).unwrap();
    let (plain, composed) = (forward("a"), forward("b"));
    desk.write(plain, "Any news?", None);
    desk.compose(composed, "Any news?");
    // Both emails were written after the erasure.
    desk.erase_address(MIA, 500);
    for session in [plain, composed] {
        assert!(matches!(desk.count_recipients(session), Err(Failure::Refused(..))));
    }
    desk.receive(email(MIA, 2, "", "I am back"));
    assert_eq!([plain, composed].map(|session| desk.count_recipients(session).unwrap()), [(1, 0), (3, 0)]);
}

/// A mailbox that quotes.
fn quoting_desk() -> Desk {
    let mut account = mailbox();
    account.settings.fields.insert("quoting".into(), "on".into());
    Desk { host: ShardHost::new(), account }
}

/// The text and the HTML of an email.
fn bodies(raw: &str) -> [String; 2] {
    let parsed = mail_parser::MessageParser::default().parse(raw).unwrap();
    [parsed.body_text(0), parsed.body_html(0)].map(|body| body.unwrap().replace("\r\n", "\n"))
}

#[test]
fn verification_is_stored_and_follows_the_contact() {
    let fail = PASS.replace("dmarc=pass", "dmarc=fail");
    let state = |desk: &Desk, thread| ready(desk.host.find_message(thread, "")).unwrap().email.unwrap().verification;
    let desk = quoting_desk();
    let thread = desk.receive(email(MIA, 1, WITH_NOA, "Hello"));
    assert_eq!(state(&desk, thread), Verification::Unknown);
    for (id, from, results, expected) in [
        (2, MIA, fail.as_str(), Verification::Failed),
        (3, NOA, PASS, Verification::Failed),
        (4, MIA, PASS, Verification::Passed),
        (5, NOA, "", Verification::Unknown),
    ] {
        assert_eq!(desk.receive(email(from, id, &format!("{results}{}", answering(1)), "More")), thread);
        assert_eq!(state(&desk, thread), expected, "{id}");
    }
    assert_eq!(desk.headers(thread)[1].headers.verification, Verification::Failed);
}

#[test]
fn reply_to_an_archived_email_is_accepted_and_goes_only_to_its_audience() {
    let desk = quoting_desk();
    let thread = desk.receive(email(MIA, 1, WITH_NOA, "Hello"));
    desk.receive(email(NOA, 2, &answering(1), "My trade price?"));
    let emails = desk.headers(thread);
    desk.host.apply(Command::Close { session: thread, by: Party::System }).unwrap();
    let Ok(crate::gate::Decision::Log(skipped)) = desk.decide(thread) else { panic!("a rating is requested") };
    assert!(desk.log(thread, skipped));
    desk.host.archive(thread);
    for (at, expected) in [(1, vec![NOA]), (0, vec![MIA, NOA])] {
        desk.write(thread, &format!("Answer {at}"), Some(emails[at].of));
        let address = || ready(late_recipients(&desk.host, &desk.account, thread, &desk.work(thread))).unwrap();
        assert!(desk.work(thread).email.unwrap().headers[0].to.is_empty());
        assert!(desk.log(thread, address().unwrap()) && address().is_none());
        assert_eq!(desk.next_email(thread).2, expected);
        assert_eq!(desk.send_next(thread).contains("trade price"), at == 1);
    }
}

#[test]
fn reply_quotes_the_answered_email_and_its_echo_is_removed() {
    let desk = quoting_desk();
    let thread = desk.receive(email(MIA, 1, "", "Is 1 < 2?\r\n\r\nBye"));
    desk.write(thread, "Yes, it certainly is.", None);
    let [text, html] = bodies(&desk.send_next(thread));
    let quote = "1970-01-01 00:00 UTC, <mia@example.org>:\n> Is 1 < 2?\n>\n> Bye";
    assert_eq!(text.trim_end(), format!("Yes, it certainly is.\n\n{quote}"));
    assert!(html.contains("Is 1 &lt; 2?<br><br>Bye</blockquote>"), "{html}");
    let echo: String = text.lines().flat_map(|line| ["> ", line, "\n"]).collect();
    desk.receive(email(MIA, 2, &answering(1), &format!("Thanks!\n\nOn 3 Nov, Shop <{MAILBOX}> wrote:\n{echo}")));
    assert_eq!(desk.texts(thread)[1], "Thanks!");
    assert!(!format!("{:?}", desk.host.events(thread)).contains("may not show the whole email"));
}

#[test]
fn later_reply_quotes_the_earlier_emails_that_every_recipient_was_on() {
    let desk = quoting_desk();
    let session = desk.receive(email(MIA, 1, "", "The lamp flickers"));
    let act = Act::Note { text: "Between us".into(), mentions: vec![] };
    let site = Some(desk.account.site);
    let note = Command::Act { session, site, from: Party::System, device: "rest".into(), n: 0, cid: "n".into(), act };
    desk.host.apply(note).unwrap();
    desk.write(session, "Shall we send a new one?", None);
    desk.send_next(session);
    desk.receive(email(MIA, 2, &answering(1), "Yes, please"));
    desk.write(session, "It is on its way.", None);
    let [text, html] = bodies(&desk.send_next(session));
    let quoted: Vec<&str> = text.lines().filter(|line| line.starts_with('>')).collect();
    assert_eq!(quoted, ["> Yes, please", "> Shall we send a new one?", "> The lamp flickers"]);
    assert_eq!(html.matches("<blockquote").count(), 3);
    for (id, marker) in [(3, "> "), (4, "")] {
        let echo: String = text.lines().flat_map(|line| [marker, line.trim_start_matches("> "), "\n"]).collect();
        desk.receive(email(MIA, id, &answering(1), &format!("Thanks!\n\nOn 3 Nov, Shop <{MAILBOX}> wrote:\n{echo}")));
        assert_eq!(desk.texts(session).last().unwrap(), "Thanks!");
    }
    desk.host.set_version(proto::version::Feature::OpenThreads.since());
    desk.receive(email(MIA, 5, &format!("{WITH_NOA}{}", answering(1)), "Noa pays"));
    desk.receive(email(MIA, 6, &format!("{WITH_NOA}{}", answering(1)), "Send her the invoice"));
    desk.write(session, "Here it is.", None);
    let [text, _] = bodies(&desk.send_next(session));
    let quoted: Vec<&str> = text.lines().filter(|line| line.starts_with('>')).collect();
    assert_eq!(quoted, ["> Send her the invoice", "> Noa pays"]);
}

#[test]
fn quote_leaves_out_earlier_emails_beyond_its_size_limit() {
    let desk = quoting_desk();
    let thread = desk.receive(email(MIA, 1, "", &"first ".repeat(1_500)));
    desk.receive(email(MIA, 2, &answering(1), &"second ".repeat(1_500)));
    desk.receive(email(MIA, 3, &answering(2), "third"));
    desk.write(thread, "Answer", None);
    let [text, _] = bodies(&desk.send_next(thread));
    assert_eq!(["first", "second", "third"].map(|word| text.contains(word)), [false, true, true]);
}

#[test]
fn email_is_quoted_only_to_those_who_were_on_it_unless_the_author_chooses() {
    let desk = quoting_desk();
    let thread = desk.receive(email(MIA, 1, WITH_NOA, "My secret"));
    let is_quoted = |desk: &Desk| bodies(&desk.next_email(thread).1).map(|body| body.contains("My secret"));
    let seq = desk.compose(thread, "With the boss in Bcc");
    assert_eq!(is_quoted(&desk), [false; 2]);
    assert!(desk.log(thread, ChannelChange::Quote { seq, on: true }));
    assert_eq!(is_quoted(&desk), [true; 2]);
    desk.send_next(thread);
    desk.write(thread, "To Mia and Noa", None);
    assert_eq!(is_quoted(&desk), [true; 2]);
    let plain = Desk { account: mailbox(), ..desk };
    assert_eq!(is_quoted(&plain), [false; 2]);
}

#[test]
fn recalled_or_erased_email_is_never_quoted() {
    let desk = quoting_desk();
    let recalled = desk.receive(email(MIA, 1, "", "My secret"));
    let erased = desk.receive(email(MIA, 2, WITH_NOA, "Hello"));
    desk.receive(email(NOA, 3, &answering(2), "My secret"));
    for thread in [recalled, erased] {
        let seq = desk.compose(thread, "Answer");
        assert!(desk.log(thread, ChannelChange::Quote { seq, on: true }));
        assert!(desk.next_email(thread).1.contains("My secret"));
    }
    desk.undo(recalled, Party::Visitor, 1).unwrap();
    desk.erase_address(NOA, 50_000);
    for thread in [recalled, erased] {
        assert!(!desk.next_email(thread).1.contains("My secret"));
    }
}

#[test]
fn waiting_and_failed_replies_go_to_the_users_new_address() {
    let desk = Desk::with_moves();
    desk.set_user(&[("user", "17"), ("email", MIA)]);
    let ticket = desk.submit_for_user("a", MIA);
    let seq = desk.compose(ticket, "Failed");
    let reason = proto::model::channel::FailureReason::Unreachable;
    assert!(desk.log(ticket, ChannelChange::Failed { seq, attempt: 0, reason, detail: "550".into() }));
    desk.compose(ticket, "Waiting");
    desk.set_user(&[("email", "mia@new.example")]);
    assert!(desk.log(ticket, ChannelChange::Resend { seq }));
    for text in ["Waiting", "Failed"] {
        assert_eq!(desk.next_email(ticket).2, ["mia@new.example", NOA, BOSS]);
        assert!(desk.send_next(ticket).contains(text));
    }
}

#[test]
fn subject_of_a_reply_does_not_rename_the_ticket() {
    let desk = Desk::new();
    let session = desk.receive(email(MIA, 1, "", "Hello"));
    let to = vec![EmailAddress { address: MIA.into(), name: String::new() }];
    let reply = Box::new(EmailSend {
        from: Party::System,
        device: "rest".into(),
        parts: vec![EmailPart { cid: "boots".into(), text: "They fit".into(), attachments: vec![] }],
        headers: EmailHeaders { to, subject: "Re: Boots".into(), ..EmailHeaders::default() },
        reply_to: None,
        html: None,
        recipients: vec![],
        pins: vec![],
        customer_attributes: vec![],
        is_released: false,
        opening: Default::default(),
    });
    desk.host.apply(Command::SendEmail { session, site: desk.account.site, email: reply }).unwrap();
    assert!(desk.send_next(session).contains("Boots"));
    desk.host.apply(Command::Close { session, by: Party::System }).unwrap();
    assert_eq!(desk.receive(email(MIA, 2, &answering(1), "One more thing")), session);
    assert_eq!(desk.ticket_of(session).subject.as_deref(), Some("Topic 1"));
}

#[test]
fn teammates_forward_is_not_quoted_to_its_customer() {
    let desk = quoting_desk();
    desk.host.set_version(proto::version::Feature::OpenThreads.since());
    desk.host.fake.state().teammates.insert(NOA.into());
    let body = format!("She is rude\r\n\r\nFrom: Mia <{MIA}>\r\nSubject: Door\r\n\r\nIt is broken (she broke it)");
    let thread = desk.receive(email(NOA, 1, "", &body));
    desk.give_to(thread, Vec::new(), MIA).unwrap();
    desk.write(thread, "We will repair it.", None);
    for body in bodies(&desk.send_next(thread)) {
        assert!(body.contains("We will repair it."), "{body}");
        assert!(!body.contains("she broke it") && !body.contains("rude") && !body.contains(NOA), "{body}");
    }
}
