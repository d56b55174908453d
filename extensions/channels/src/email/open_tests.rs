//! Tests the threads of format version 7, which anyone can join, and moving an email out of one.

use super::*;
use crate::email::backlog::{OldEmail, open_own_thread, unanswered_threads};
use crate::email::{FileSource, accept_sent, linked_addresses, move_email, refresh_linked};
#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use chat::{Audience, Turn};
use proto::client::InboxLine;
use proto::ids::{AgentId, BotId};
use proto::model::attachment::Attachment;
use proto::model::automation::{AutomationTrigger, RuleAction, RuleRun};
use proto::model::bot::{BotAnswer, BotCandidate, BotParameters, BotRecord, HandoffReason, Step};
use proto::model::channel::FailureReason;
use proto::model::directory::DirectoryChange;
use proto::model::thread::{EmailAddress, EmailPart, EmailState};
use proto::model::ticket::TicketChange;
use proto::version::Feature;

const BEN: &str = "ben@shop.example";
const EVE: &str = "eve@other.example";
const MIA_AT_WORK: &str = "mia@work.example";
const FAIL: &str = "Authentication-Results: mx.shop.example; dmarc=fail\r\n";

/// Returns each file's name as its content.
struct Names;

impl FileSource for Names {
    async fn read(&self, _: SessionId, file: &Attachment) -> Result<Vec<u8>, Error> {
        Ok(file.name.clone().into_bytes())
    }
}

/// Ben answers Mia's first email from his own address.
fn bens_answer(headers: &str) -> Incoming {
    let usual = format!("From: {BEN}\r\nTo: {MIA}\r\nCc: {MAILBOX}\r\nMessage-ID: <2@example.org>\r\n{}", answering(1));
    Incoming::read(format!("{headers}{usual}\r\nIt arrives on Monday").into()).unwrap()
}

impl Desk {
    /// A desk with Mia's first email.
    fn with_open_thread(headers: &str) -> (Desk, SessionId) {
        let desk = Desk::with_open_threads();
        let thread = desk.receive(email(MIA, 1, headers, "My door"));
        (desk, thread)
    }

    fn with_open_threads() -> Desk {
        let host = ShardHost::at_version(Feature::OpenThreads.since());
        host.fake.state().teammates.insert(BEN.into());
        Desk { host, account: mailbox() }
    }

    fn email_state(&self, session: SessionId) -> EmailState {
        *ready(self.host.find_message(session, "")).unwrap().email.unwrap()
    }

    fn newest_audience(&self, session: SessionId) -> Audience {
        Audience::of(self.headers(session).last().unwrap(), &self.thread_of(session), &[])
    }

    fn is_open(&self, session: SessionId) -> bool {
        self.host.read(|shard, rows| shard.session(rows, session)).unwrap().unwrap().open.is_some()
    }

    /// Makes Mia's two addresses one customer.
    fn link_mias_addresses(&self) {
        self.receive(email(MIA_AT_WORK, 90, "", "Another topic"));
        self.deliver_mail();
        let change = Box::new(DirectoryChange::Link { session: self.sender(MIA_AT_WORK), parent: self.sender(MIA) });
        self.host.apply(Command::Directory { site: self.account.site, change }).unwrap();
    }

    fn line_of(&self, session: SessionId) -> InboxLine {
        self.host.read(|shard, rows| shard.inbox_summary(rows, session)).unwrap().unwrap()
    }

    /// Resolves the thread, and lets a bot take Mia's next email. Returns the seq of that email.
    fn ask_bot(&self, session: SessionId) -> u64 {
        self.host.apply(Command::Close { session, by: Party::System }).unwrap();
        let terms =
            BotParameters { bot: BotId(1), name: "Bot".into(), answer_ms: 60_000, idle_ms: 900_000, team: None };
        let bots = [BotCandidate { when: Vec::new(), cooldown_ms: 0, terms }];
        let email = Box::new(EmailSend {
            from: Party::Visitor,
            device: DEVICE.into(),
            parts: vec![EmailPart { cid: "question".into(), text: "When?".into(), attachments: Vec::new() }],
            headers: self.headers(session).remove(0).headers,
            reply_to: None,
            html: None,
            recipients: Vec::new(),
            pins: Vec::new(),
            customer_attributes: Vec::new(),
            is_released: false,
            opening: Opening { bots: bots.into(), ..Opening::default() },
        });
        self.host.apply(Command::SendEmail { session, site: self.account.site, email }).unwrap();
        self.headers(session)[1].of
    }

    fn move_out(&self, session: SessionId, seq: u64) -> Result<SessionId, Error> {
        ready(move_email(&self.host, &Names, &self.account, session, seq))
    }
}

#[test]
fn stranger_joins_is_marked_once_and_gets_no_default_reply() {
    let (desk, thread) = Desk::with_open_thread(WITH_NOA);
    let headers = format!("{}Cc: pal@other.example\r\n", answering(1));
    for id in [2, 3] {
        assert_eq!(desk.receive(email(EVE, id, &headers, "Tell me")), thread);
    }
    let open = desk.email_state(thread).open;
    let is_new = |email: &HeadersEvent| open.is_new_at(&email.headers.author, email.of);
    assert_eq!(desk.headers(thread).iter().map(is_new).collect::<Vec<_>>(), [false, true, false]);
    assert_eq!(desk.ticket_of(thread).awaiting, [EVE]);
    assert_eq!(desk.newest_audience(thread).cc, ["pal@other.example"]);
    assert_eq!(desk.reply(thread, "rest").1, [MIA, NOA]);
}

#[test]
fn verified_stranger_reaches_no_bot() {
    let (desk, thread) = Desk::with_open_thread(PASS);
    desk.receive(email(NOA, 2, &format!("{PASS}{}", answering(1)), "Tell me"));
    let events = desk.host.events(thread);
    let last = events.iter().rfind(|event| event.body.message_author().is_some()).unwrap();
    assert_eq!(last.body.sent_by().unwrap().1, DEVICE_WITHOUT_BOTS);
}

#[test]
fn stranger_in_a_bots_ticket_makes_the_customer_wait_only_if_unanswered() {
    for is_answered in [true, false] {
        let (desk, session) = Desk::with_open_thread(PASS);
        let question_seq = desk.ask_bot(session);
        if is_answered {
            let record = BotRecord { question_seq, step: Some(Step::Knowledge), ..BotRecord::default() };
            let answer = Box::new(BotAnswer { text: "On Monday".into(), record, ..BotAnswer::default() });
            desk.host.apply(Command::BotAnswer { session, bot: BotId(1), answer }).unwrap();
        }
        let work = || desk.host.read(|shard, rows| shard.channel_work(rows, session)).unwrap().unwrap();
        let queued = work().link.queue.len();
        assert_eq!(desk.receive(email(EVE, 2, &answering(1), "Tell me")), session);
        assert_eq!(work().link.queue.len() > queued, !is_answered, "the handoff text");
        assert!(desk.is_owed(session));
        let raw = format!("From: {MAILBOX}\r\nTo: {EVE}\r\n{}\r\nAsk Mia", answering(2));
        ready(accept_sent(&desk.host, &desk.account, Incoming::read(raw.into()).unwrap(), true)).unwrap();
        assert_eq!(desk.is_owed(session), !is_answered);
    }
}

#[test]
fn answered_ticket_in_the_queue_is_neither_unread_nor_waiting() {
    for is_from_teammate in [true, false] {
        let (desk, thread) = Desk::with_open_thread("");
        let listed = || (desk.line_of(thread).unread, desk.line_of(thread).waits_since_ms);
        assert_eq!(listed(), (1, Some(1_000)));
        if is_from_teammate {
            desk.receive(bens_answer(""));
        } else {
            let raw = format!("From: {MAILBOX}\r\nTo: {MIA}\r\n{}\r\nFixed", answering(1));
            ready(accept_sent(&desk.host, &desk.account, Incoming::read(raw.into()).unwrap(), true)).unwrap();
        }
        assert_eq!(listed(), (0, None));
        *desk.host.clock_ms.lock() = 9_000;
        desk.receive(email(MIA, 3, &answering(1), "Still broken"));
        assert_eq!(listed().1, Some(9_000));
    }
}

#[test]
fn stranger_opens_a_linked_ticket_only_in_version_6() {
    let desk = Desk::new();
    let thread = desk.receive(email(MIA, 1, "", "My door"));
    let ours = format!("In-Reply-To: <{}>\r\n", desk.reply(thread, "rest").2);
    let linked = desk.receive(email(EVE, 2, &ours, "Before"));
    assert_eq!(desk.ticket_of(linked).linked, [thread]);
    desk.host.set_version(Feature::OpenThreads.since());
    assert_eq!(desk.receive(email(EVE, 3, &ours, "After")), thread);
}

#[test]
fn nearest_ancestor_at_the_same_mailbox_wins() {
    let (desk, first) = Desk::with_open_thread("");
    let second = desk.receive(email(NOA, 2, "", "Her door"));
    let cited = "References: <1@example.org> <2@example.org> <unknown@example.org>\r\n";
    assert_eq!(desk.receive(email(EVE, 3, cited, "Both")), second);
    let other = Fixture::new("email", &[("address", "private@shop.example")]).account;
    let ours = format!("In-Reply-To: <{}>\r\n", desk.reply(first, "rest").2);
    let arrival = ready(accept(&desk.host, &other, email(MIA, 4, &ours, "Secret"), "private@shop.example"));
    let Arrival::Message(private, _) = arrival.unwrap() else { panic!("not stored") };
    assert!(private != first && desk.ticket_of(private).linked.is_empty());
}

#[test]
fn strangers_automatic_email_and_junk_are_filtered() {
    let (desk, thread) = Desk::with_open_thread("");
    let away = email(EVE, 2, &format!("{AWAY}{}", answering(1)), "Away");
    let junk = Incoming { is_junk: true, ..email(EVE, 3, &answering(1), "Buy now") };
    for email in [away, junk] {
        assert!(matches!(desk.try_accept(email).unwrap(), Arrival::Ignored(_)));
    }
    assert_eq!(desk.texts(thread), ["My door"]);
}

#[test]
fn later_cc_is_a_new_recipient_unless_the_email_failed() {
    let (desk, thread) = Desk::with_open_thread("");
    desk.receive(email(MIA, 2, &format!("{WITH_NOA}{}", answering(1)), "With my accountant"));
    assert_eq!(desk.newest_audience(thread).cc, [NOA]);
    assert!(desk.email_state(thread).open.is_new_at(NOA, desk.headers(thread)[1].of));
    desk.receive(email(MIA, 3, &format!("{FAIL}Cc: {EVE}\r\n{}", answering(1)), "Forged"));
    let audience = desk.newest_audience(thread);
    assert!(audience.cc.is_empty() && audience.offered == [EVE], "{audience:?}");
    assert_eq!(desk.thread_of(thread).cc, [NOA]);
}

#[test]
fn linked_address_is_the_customers_unless_it_failed() {
    for (result, awaiting) in [("", Vec::new()), (FAIL, vec![MIA_AT_WORK])] {
        let (desk, thread) = Desk::with_open_thread("");
        desk.link_mias_addresses();
        assert_eq!(desk.receive(email(MIA_AT_WORK, 2, &format!("{result}{}", answering(1)), "Me again")), thread);
        assert_eq!(desk.ticket_of(thread).awaiting, awaiting);
        assert_eq!(desk.email_state(thread).open.newcomers.len(), awaiting.len());
    }
}

#[test]
fn address_that_is_linked_later_shares_the_customers_wait() {
    let (desk, thread) = Desk::with_open_thread("");
    desk.receive(email(MIA_AT_WORK, 2, &answering(1), "Me again"));
    desk.link_mias_addresses();
    let state = desk.email_state(thread);
    assert_eq!(ready(linked_addresses(&desk.host, thread, &state)).unwrap(), [MIA_AT_WORK]);
    ready(refresh_linked(&desk.host, thread, &state)).unwrap();
    let raw = format!("From: {MAILBOX}\r\nTo: {MIA_AT_WORK}\r\n{}\r\nFixed", answering(2));
    ready(accept_sent(&desk.host, &desk.account, Incoming::read(raw.into()).unwrap(), true)).unwrap();
    assert_eq!(desk.ticket_of(thread).turn, Turn::Theirs);
}

#[test]
fn teammates_answer_ends_the_wait_unless_it_failed() {
    for (result, is_owed) in [("", false), (FAIL, true)] {
        let (desk, thread) = Desk::with_open_thread("");
        assert_eq!(desk.receive(bens_answer(result)), thread);
        assert_eq!(desk.is_owed(thread), is_owed);
        assert_eq!(desk.headers(thread)[1].from, Party::Visitor);
        assert_eq!(desk.receive(email(MIA, 3, &answering(2), "Which Monday?")), thread);
        assert!(desk.is_owed(thread));
    }
}

#[test]
fn teammates_answer_triggers_no_rule_and_gets_a_reminder_if_someone_is_verified() {
    for verified in [None, Some(MIA), Some(BEN)] {
        let results = |author: &str| match author.split_once('@').filter(|_| verified == Some(author)) {
            Some((_, domain)) => {
                format!("Authentication-Results: mx.shop.example; dmarc=pass header.from={domain}\r\n")
            }
            None => String::new(),
        };
        let (desk, session) = Desk::with_open_thread(&results(MIA));
        desk.receive(bens_answer(&results(BEN)));
        let context = |anchor| desk.host.read(|shard, rows| shard.rule_context(rows, session, anchor)).unwrap();
        assert!(context(Some(desk.headers(session)[1].of)).is_none());
        let silence = context(None).unwrap();
        assert!(silence.due_ms(AutomationTrigger::VisitorSilent, 1).is_some());
        let actions = vec![RuleAction::Say("Still there?".into())];
        let run = Box::new(RuleRun { rule: "Remind".into(), anchor: silence.anchor, seen: silence.seen, actions });
        desk.host.apply(Command::RunRule { session, site: desk.account.site, run }).unwrap();
        if verified.is_some() {
            assert_eq!(desk.queued(session), 1, "{verified:?}");
            assert!(matches!(desk.decide(session), Ok(crate::gate::Decision::Email(..))));
        } else {
            assert_eq!(desk.queued(session), 0, "anyone could have sent both emails");
        }
    }
}

#[test]
fn strangers_email_hands_off_without_blaming_the_bot() {
    let (desk, thread) = Desk::with_open_thread("");
    desk.ask_bot(thread);
    desk.receive(email(EVE, 3, &answering(1), "Me too"));
    let reason = desk.host.events(thread).iter().find_map(|event| event.body.bot_record()?.2.handoff);
    assert_eq!(reason, Some(HandoffReason::NeedsAgent));
}

#[test]
fn teammates_answer_leaves_a_resolved_ticket_closed() {
    let (desk, session) = Desk::with_open_thread("");
    desk.host.apply(Command::Close { session, by: Party::System }).unwrap();
    assert_eq!(desk.receive(bens_answer("")), session);
    assert!(!desk.is_open(session) && desk.texts(session).len() == 2);
}

#[test]
fn teammates_remark_needs_a_review_and_is_not_the_answered_email() {
    let (desk, thread) = Desk::with_open_thread("");
    desk.receive(bens_answer(""));
    desk.receive(email(BEN, 3, &answering(1), "We could go to 35%"));
    let ticket = desk.ticket_of(thread);
    assert!(matches!(ticket.turn, Turn::Review { .. }) && ticket.awaiting.is_empty());
    assert!(desk.line_of(thread).unread > 0 && desk.email_state(thread).open.newcomers.is_empty());
    let (raw, recipients, _) = desk.reply(thread, "rest");
    assert!(recipients == [MIA] && raw.contains("In-Reply-To: <1@example.org>"), "{raw}");
}

#[test]
fn teammates_remark_ends_no_wait() {
    let (desk, thread) = Desk::with_open_thread("");
    let turn = desk.ticket_of(thread).turn;
    desk.receive(email(BEN, 2, &answering(1), "We could go to 35%"));
    let ticket = desk.ticket_of(thread);
    assert!(ticket.turn == turn && ticket.awaiting.is_empty());
}

#[test]
fn teammates_remark_on_a_resolved_ticket_mentions_its_owner() {
    let (desk, session) = Desk::with_open_thread("");
    desk.host.apply(Command::Reassign { session, agent: AgentId(4) }).unwrap();
    desk.host.apply(Command::Close { session, by: Party::System }).unwrap();
    desk.receive(email(BEN, 2, &answering(1), "fyi"));
    let mentions_owner =
        |event: &Event| matches!(event.body.act(), Some((_, Act::Note { mentions, .. })) if *mentions == [AgentId(4)]);
    assert!(!desk.is_open(session) && desk.host.events(session).iter().any(mentions_owner));
}

#[test]
fn teammates_remark_on_a_resolved_ticket_without_an_owner_needs_a_review() {
    let (desk, session) = Desk::with_open_thread("");
    desk.host.apply(Command::Close { session, by: Party::System }).unwrap();
    desk.receive(email(BEN, 2, &answering(1), "fyi"));
    assert!(matches!(desk.ticket_of(session).turn, Turn::Review { .. }));
}

#[test]
fn teammates_first_email_is_an_answered_ticket_of_its_outside_recipient() {
    let raw = format!(
        "From: {BEN}\r\nTo: carl@shop.example, {MIA}\r\nCc: {MAILBOX}, {NOA}\r\nMessage-ID: <1@example.org>\r\n\r\nIBAN?"
    );
    let first = || Incoming::read(raw.clone().into()).unwrap();
    for commands in 0..10 {
        let desk = Desk::with_open_threads();
        desk.host.fake.state().teammates.insert("carl@shop.example".into());
        *desk.host.commands_left.lock() = Some(commands);
        assert!(desk.try_accept(first()).err().is_none_or(|error| error.is_temporary()));
        *desk.host.commands_left.lock() = None;
        let thread = desk.receive(first());
        assert_eq!(desk.email_state(thread).contact, MIA, "{commands}");
        assert_eq!(desk.root_of(thread), desk.sender(MIA));
        assert!(desk.is_open(thread) && desk.ticket_of(thread).turn == Turn::Theirs);
        assert_eq!(desk.thread_of(thread).cc, [NOA]);
        assert_eq!(desk.receive(email(MIA, 2, &answering(1), "Here it is")), thread);
        assert!(desk.is_owed(thread) && desk.ticket_of(thread).awaiting.is_empty());
    }
}

#[test]
fn teammate_is_the_customer_of_an_internal_request_or_a_failed_email() {
    let desk = Desk::with_open_threads();
    for email in [email(BEN, 5, "", "My badge"), bens_answer(FAIL)] {
        let thread = desk.receive(email);
        assert!(desk.email_state(thread).contact == BEN && desk.is_owed(thread));
    }
}

#[test]
fn reply_has_no_forward_prefix_whoever_forwarded_the_email() {
    // A teammate, a colleague whose address is unknown, and the customer herself.
    for from in [BEN, NOA, MIA] {
        for (subject, expected) in [
            ("Fwd: Re: Rug", "Re: Rug"),
            ("RE: FW: Rug: torn", "Re: Rug: torn"),
            ("转发：Rug", "Re: Rug"),
            ("Fwd:", "Re:"),
            ("FW: RE: [EXT] Fwd: Rug", "Re: [EXT] Rug"),
            ("[EXT] [sales] Re: Fwd: Rug", "Re: [EXT] [sales] Rug"),
            ("[EXT]Rug [red] Fwd: torn", "Re: [EXT]Rug [red] Fwd: torn"),
            ("Forwarder: late", "Re: Forwarder: late"),
        ] {
            let desk = Desk::with_open_threads();
            let head = format!("From: {from}\r\nTo: {MAILBOX}\r\nSubject: {subject}\r\nMessage-ID: <1@example.org>");
            let raw = format!("{head}\r\n\r\nYours\r\n\r\nFrom: {MIA}\r\n\r\nHi");
            let thread = desk.receive(Incoming::read(raw.into()).unwrap());
            if from != MIA {
                desk.give_to(thread, Vec::new(), MIA).unwrap();
            }
            let (sent, recipients, _) = desk.reply(thread, "rest");
            assert_eq!(recipients, [MIA], "{from}");
            assert!(sent.contains(&format!("Subject: {expected}\r\n")), "{from}: {sent}");
            assert!(sent.contains("In-Reply-To: <1@example.org>"), "{from}: {sent}");
        }
    }
}

#[test]
fn move_resolves_the_ticket_that_only_this_email_had_reopened() {
    for has_more in [false, true] {
        let (desk, session) = Desk::with_open_thread("");
        desk.host.apply(Command::Close { session, by: Party::System }).unwrap();
        *desk.host.clock_ms.lock() += 60_000;
        desk.receive(email(MIA, 2, &answering(1), "My lamp"));
        if has_more {
            desk.receive(email(MIA, 3, &answering(1), "My door again"));
        }
        desk.move_out(session, desk.headers(session)[1].of).unwrap();
        assert_eq!(desk.is_open(session), has_more);
    }
}

#[test]
fn bounced_reply_is_resent_to_the_corrected_customer() {
    let (desk, session) = Desk::with_open_thread("");
    let to = vec![EmailAddress { address: MIA.into(), name: String::new() }];
    let email = Box::new(EmailSend {
        from: Party::System,
        device: "rest".into(),
        parts: vec![EmailPart { cid: "answer".into(), text: "It is 90".into(), attachments: Vec::new() }],
        headers: EmailHeaders { to, ..EmailHeaders::default() },
        reply_to: None,
        html: None,
        recipients: Vec::new(),
        pins: Vec::new(),
        customer_attributes: Vec::new(),
        is_released: false,
        opening: Opening::default(),
    });
    desk.host.apply(Command::SendEmail { session, site: desk.account.site, email }).unwrap();
    let seq = desk.headers(session)[1].of;
    let change = |change| ready(inbound::change(&desk.host, &desk.account, session, change)).unwrap();
    change(ChannelChange::Failed { seq, attempt: 0, reason: FailureReason::Unreachable, detail: "550".into() });
    desk.give_to(session, Vec::new(), MIA_AT_WORK).unwrap();
    assert_eq!(desk.email_state(session).open.former_addresses_of(seq), [MIA]);
    change(ChannelChange::Resend { seq });
    let work = desk.host.read(|shard, rows| shard.channel_work(rows, session)).unwrap().unwrap();
    assert_eq!(work.email.unwrap().headers[0].to, [MIA_AT_WORK]);
    assert!(desk.email_state(session).open.former_addresses_of(seq).is_empty());
}

#[test]
fn spam_stays_spam_when_its_sender_writes_again() {
    let (desk, session) = Desk::with_open_thread("");
    let change = TicketChange::Spam(true);
    desk.host
        .apply(Command::Ticket { session, site: desk.account.site, by: Party::System, open: Some(1), change })
        .unwrap();
    assert_eq!(desk.receive(email(MIA, 2, &answering(1), "Buy now")), session);
    assert!(desk.ticket_of(session).is_spam && !desk.is_open(session));
    assert_eq!(desk.texts(session), ["My door", "Buy now"]);
}

#[test]
fn teammates_forward_offers_its_sender_until_the_customer_is_chosen() {
    let body = format!("Please handle\r\n\r\nFrom: Mia <{MIA}>\r\nSubject: Door\r\n\r\nIt is broken");
    for (is_from_teammate, chosen) in [(true, MIA), (true, NOA), (false, MIA)] {
        let desk = Desk::with_open_threads();
        desk.host.fake.state().teammates.extend(is_from_teammate.then(|| NOA.to_owned()));
        let thread = desk.receive(email(NOA, 1, PASS, &body));
        assert_eq!(desk.email_state(thread).open.offered_customer.as_deref(), is_from_teammate.then_some(MIA));
        let away = Command::Send {
            session: thread,
            from: Party::System,
            device: chat::AWAY_DEVICE.into(),
            n: 0,
            cid: "away".into(),
            text: "We are closed".into(),
            reply_to: None,
            attachments: Vec::new(),
        };
        desk.host.apply(away).unwrap();
        let work = desk.host.read(|shard, rows| shard.channel_work(rows, thread)).unwrap().unwrap();
        assert_eq!(work.withheld.is_some(), is_from_teammate);
        desk.give_to(thread, Vec::new(), chosen).unwrap();
        assert_eq!(desk.email_state(thread).open.offered_customer, None);
    }
}

#[test]
fn answer_with_cc_leaves_the_senders_own_session_for_a_thread() {
    let desk = Desk::with_open_threads();
    let (session, ours) = desk.start_without_thread(MIA);
    assert_eq!(desk.receive(email(MIA, 1, &ours, "Thanks")), session);
    let thread = desk.receive(email(MIA, 2, &format!("{ours}{WITH_NOA}"), "With my accountant"));
    assert_eq!(desk.ticket_of(thread).linked, [session]);
    assert_eq!(desk.reply(thread, "rest").1, [MIA, NOA]);
}

#[test]
fn import_skips_what_a_teammate_answered_and_keeps_a_strangers_answer_with_our_email() {
    let desk = Desk::with_open_threads();
    let teammates = desk.host.fake.state().teammates.clone();
    let old = |email: &Incoming| {
        OldEmail::incoming(&desk.account, email, false).unwrap().among(&teammates, &desk.account, email)
    };
    let answered = [old(&email(MIA, 1, "", "My door")), old(&bens_answer(""))];
    assert!(ready(unanswered_threads(&desk.host, &desk.account, &answered)).unwrap().is_empty());
    let raw = format!("From: {MAILBOX}\r\nTo: {MIA}\r\nMessage-ID: <5@example.org>\r\n\r\nOur offer");
    let ours = Incoming::read(raw.into()).unwrap();
    let answer = email(EVE, 6, &answering(5), "Mia is away, I take it");
    let emails = [OldEmail::sent(&desk.account, &ours).unwrap(), old(&answer)];
    ready(open_own_thread(&desk.host, &desk.account, &emails)).unwrap();
    assert!(ready(accept_sent(&desk.host, &desk.account, ours, false)).unwrap().is_some());
    let thread = desk.receive(answer);
    assert_eq!(desk.headers(thread).len(), 2);
    assert_eq!(desk.email_state(thread).contact, MIA);
}

#[test]
fn email_is_moved_once_wherever_the_first_attempt_dies() {
    let headers = format!("{}{WITH_NOA}Content-Type: multipart/mixed; boundary=b\r\n", answering(1));
    let body = "--b\r\nContent-Type: text/html\r\n\r\n<b>My lamp</b>\r\n\
        --b\r\nContent-Disposition: attachment; filename=a.txt\r\n\r\n42\r\n--b--\r\n";
    for commands in 0..14 {
        let (desk, original) = Desk::with_open_thread("");
        desk.receive(email(EVE, 2, &headers, body));
        let before = desk.headers(original).remove(1);
        *desk.host.commands_left.lock() = Some(commands);
        assert!(desk.move_out(original, before.of).err().is_none_or(|error| error.is_temporary()));
        *desk.host.commands_left.lock() = None;
        let moved = desk.move_out(original, before.of).unwrap();
        assert_eq!(desk.move_out(original, before.of).unwrap(), moved);
        assert_eq!(desk.receive(email(EVE, 2, &headers, body)), moved);

        assert_eq!(desk.texts(moved), ["My lamp"], "{commands}");
        assert_eq!(desk.host.events(moved)[0].body.attachments()[0].name, "a.txt");
        let copy = desk.headers(moved).remove(0);
        assert!(copy.headers.subject == "Topic 2" && copy.files.len() == 1 && copy.headers.date_ms(9_000) == 1_000);
        assert_eq!(desk.root_of(moved), desk.sender(EVE));
        assert_eq!(desk.thread_of(moved).cc, [NOA]);
        assert_eq!(desk.texts(original), ["My door", ""]);
        assert!(desk.headers(original)[1].headers.is_cleared());
        assert!(desk.ticket_of(original).awaiting.is_empty() && desk.is_owed(original) && desk.is_owed(moved));
        assert_eq!(desk.thread_of(original).participants, [MIA]);
        let cited = "References: <1@example.org> <2@example.org>\r\n";
        assert_eq!(desk.receive(email(NOA, 3, cited, "About the lamp")), moved);
    }
}

#[test]
fn move_keeps_the_authors_earlier_question_and_refuses_other_events() {
    let (desk, thread) = Desk::with_open_thread("");
    let turn = desk.ticket_of(thread).turn;
    *desk.host.clock_ms.lock() += 60_000;
    desk.receive(email(MIA, 2, &answering(1), "My lamp"));
    let seq = desk.headers(thread)[1].of;
    for other in [0, 1, seq + 1, 999] {
        assert_eq!(desk.move_out(thread, other).unwrap_err().status, 422, "{other}");
    }
    desk.move_out(thread, seq).unwrap();
    assert_eq!(desk.ticket_of(thread).turn, turn);
    let line = desk.line_of(thread);
    assert_eq!((line.text.as_str(), line.unread), ("My door", 1));
}

#[test]
fn move_restores_the_cc_that_the_email_had_replaced() {
    let (desk, thread) = Desk::with_open_thread(WITH_NOA);
    desk.receive(email(MIA, 2, &format!("Cc: {EVE}\r\n{}", answering(1)), "My lamp"));
    assert_eq!(desk.thread_of(thread).cc, [EVE]);
    desk.move_out(thread, desk.headers(thread)[1].of).unwrap();
    assert_eq!(desk.reply(thread, "rest").1, [MIA, NOA]);
}

#[test]
fn ticket_that_only_a_teammates_email_vouches_for_gets_no_rating_request() {
    for is_verified in [false, true] {
        let desk = Desk::with_open_threads();
        if is_verified {
            desk.receive(email(MIA, 1, PASS, "My door"));
        }
        let session = desk.receive(bens_answer(""));
        desk.host.apply(Command::Close { session, by: Party::System }).unwrap();
        let work = desk.host.read(|shard, rows| shard.channel_work(rows, session)).unwrap().unwrap();
        assert_eq!(work.messages.len(), 1);
        assert_eq!(work.withheld, (!is_verified).then_some(chat::Withheld::Unverified));
    }
}
