//! Races, upgrades and other situations that a random week rarely reaches.

use crate::delivery::Delivery;
use crate::rules::REMINDER;
use crate::site::{RATING_TEXT, SITE, Site, answering, party};
use channels::email::Arrival;
use chat::Turn;
use proto::ids::{AgentId, SessionId};
use proto::log::command::{Command, EventBody, Party};
use proto::model::action::Act;
use proto::model::channel::ChannelChange;
use proto::model::ticket::TicketChange;
use week::{DAY_MS, HOUR_MS, MINUTE_MS, Presence, State};

pub const MIA: &str = "mia@verified.example";
pub const NOA: &str = "noa@example.org";
const WITH_NOA: &str = "Cc: noa@example.org\r\n";
pub const ANN: u64 = 1;
pub const BOB: u64 = 2;

/// Runs a story under several orders of the shards' mail. Ann is working, and has Mia's email.
pub fn story(tell: impl Fn(&Site, SessionId)) {
    released_story(|site, session| {
        site.upgrade();
        site.shards.settle();
        tell(site, session);
    });
}

fn released_story(tell: impl Fn(&Site, SessionId)) {
    let _shared = crate::MUTANTS.read();
    for site in (0..8).map(Site::released) {
        site.set_presence(ANN, Presence::Working);
        let (session, _) = site.email(MIA, WITH_NOA, "Hello?");
        site.shards.settle();
        tell(&site, session);
    }
}

impl Site {
    pub fn owner_after(&self, ms: u64, session: SessionId) -> Option<u64> {
        self.shards.pass(ms);
        self.row(session).owner
    }

    pub fn sent(&self) -> Vec<Delivery> {
        self.shards.pass(MINUTE_MS);
        self.deliver(|| false).into_iter().filter(|one| !one.recipients.is_empty()).collect()
    }

    /// Ann answers. Returns the header of a reply to her email.
    pub fn answer(&self, session: SessionId) -> String {
        self.send(session, party(ANN), "Yes", None).unwrap();
        answering(&self.sent()[0].message_id)
    }
}

#[test]
fn one_of_two_agents_and_the_desk_gets_a_ticket() {
    story(|site, _| {
        site.set_presence(ANN, Presence::Away);
        site.shards.settle();
        let (session, seen) = site.email(NOA, "", "Hello?");
        site.set_presence(3, Presence::Working);
        let winners: Vec<u64> = [ANN, BOB].into_iter().filter(|agent| site.take(session, *agent, seen)).collect();
        site.shards.settle();
        let owners: Vec<u64> = (1..=3).filter(|agent| site.list(Some(*agent)).contains(&session)).collect();
        assert!(owners == winners && owners == [ANN] || winners.is_empty() && owners == [3], "{winners:?} {owners:?}");
    });
}

#[test]
fn backlog_fills_five_tickets_and_leaves_chat_slots_free() {
    story(|site, session| {
        (0..20).for_each(|number| _ = site.email(&format!("c{number}@example.org"), "", "Hello?"));
        site.shards.settle();
        assert_eq!(site.list(Some(ANN)).len(), 5);
        site.answer(session);
        assert_eq!(site.owner_after(0, site.chat(1, "Hello?")), Some(ANN));
        assert_eq!(site.list(Some(ANN)).len(), 7);
        assert_eq!(site.owner_after(0, site.forward(session, ANN, NOA)), Some(ANN));
    });
}

#[test]
fn answered_whatsapp_counts_for_ten_more_minutes() {
    story(|site, _| {
        (1..=5).for_each(|number| _ = site.whatsapp(&number.to_string(), "Hello?"));
        site.shards.settle();
        let queued = site.list(None)[0];
        let own = site.list(Some(ANN)).into_iter().find(|session| site.ticket(*session).subject.is_none()).unwrap();
        site.answer(own);
        assert_eq!(site.owner_after(8 * MINUTE_MS, queued), None);
        assert_eq!(site.owner_after(2 * MINUTE_MS, queued), Some(ANN));
    });
}

#[test]
fn absence_counts_only_while_a_teammate_is_online() {
    story(|site, answered| {
        site.answer(answered);
        let (owed, _) = site.email(NOA, "", "Hello?");
        site.shards.settle();
        site.set_presence(ANN, Presence::Offline);
        assert_eq!(site.owner_after(10 * DAY_MS, owed), Some(ANN));
        site.set_presence(BOB, Presence::Working);
        assert_eq!(site.owner_after(5 * MINUTE_MS, owed), Some(BOB));
        assert_eq!(site.owner_after(3 * DAY_MS, answered), Some(ANN));
        assert_eq!(site.owner_after(DAY_MS + HOUR_MS, answered), Some(BOB));
    });
}

#[test]
fn absence_does_not_count_outside_business_hours() {
    story(|site, session| {
        let hours = proto::model::desk::Hours { zone: "UTC".into(), week: Vec::new(), days: Vec::new() };
        site.shards.apply(Command::PutSite {
            site: SITE,
            rules: proto::model::desk::SiteRules { hours: Some(hours), ..Default::default() },
        });
        site.set_presence(ANN, Presence::Offline);
        site.set_presence(BOB, Presence::Working);
        site.shards.apply(Command::SetOpenState { site: SITE, closed: Some(0) });
        site.shards.pass(3 * HOUR_MS);
        site.shards.apply(Command::SetOpenState { site: SITE, closed: None });
        assert_eq!(site.owner_after(3 * HOUR_MS, session), Some(ANN));
        assert_eq!(site.owner_after(HOUR_MS + 2 * MINUTE_MS, session), Some(BOB));
    });
}

#[test]
fn late_timeout_leaves_an_answered_ticket_alone() {
    story(|site, session| {
        site.answer(session);
        let request = proto::model::ownership::OwnerRequest::RequeueUnanswered { part: 0 };
        let message = proto::log::command::Mail::ToOwned { session, conversation: 1, agent: AgentId(ANN), request };
        site.shards.apply(Command::DeliverMail { from: proto::ids::ShardId(9), seq: 1, message });
        assert_eq!(site.row(session).state, State::Assigned);
    });
}

#[test]
fn upgrade_keeps_deadlines_and_the_recipients_of_queued_emails() {
    released_story(|site, session| {
        let reply = site.answer(session);
        let (_, seq) = site.email(NOA, &reply, "My price?");
        site.send(session, party(ANN), "Half", Some(seq));
        site.email(MIA, &reply, "And?");
        let before = site.row(session);
        site.upgrade();
        assert_eq!(site.sent()[0].recipients, [NOA]);
        assert!(before.needs_us && before.due_ms.is_some());
        assert_eq!(site.row(session), before);
    });
}

#[test]
fn spam_stops_an_automatic_email_that_a_leader_has_read() {
    story(|site, session| {
        site.run_event_rules();
        let sends = site.work(session).unwrap().link.queue;
        site.mark(session, ANN, TicketChange::Spam(true));
        assert!(!site.log(session, ChannelChange::Start { sends }));
        site.run_event_rules();
        assert!(site.sent().is_empty());
    });
}

#[test]
fn rating_is_requested_after_a_resolved_minute_and_keeps_questions() {
    story(|site, session| {
        site.answer(session);
        site.resolve(session, ANN);
        site.shards.pass(MINUTE_MS - 1);
        assert!(site.deliver(|| false).is_empty());
        site.act(session, ANN, Act::Reopen { conversation: 1 });
        assert!(site.sent().is_empty());
        site.resolve(session, ANN);
        let request = site.sent().remove(0);
        assert_eq!((request.text.as_str(), &request.recipients[..]), (RATING_TEXT, &[MIA.to_owned()][..]));
        site.email(MIA, &answering(&request.message_id), "2\r\nStill broken. Please refund me.");
        assert!(site.row(session).needs_us && site.row(session).score == Some(2));
    });
}

#[test]
fn score_with_a_signature_is_a_rating_and_a_rules_text_does_not_hurry_the_request() {
    story(|site, session| {
        site.answer(session);
        site.shards.0.lock().feed.clear();
        site.resolve(session, ANN);
        site.run_event_rules();
        site.shards.pass(MINUTE_MS - 1);
        assert!(site.deliver(|| false).is_empty());
        let request = site.sent().remove(0);
        site.email(MIA, &answering(&request.message_id), "5\r\n\r\n-- \r\nMia Wong\r\nHead of purchasing");
        assert!(!site.row(session).needs_us && site.row(session).score == Some(5));
    });
}

#[test]
fn ticket_that_is_resolved_twice_in_a_minute_asks_after_its_last_reply() {
    story(|site, session| {
        site.answer(session);
        site.resolve(session, ANN);
        site.act(session, ANN, Act::Reopen { conversation: 1 });
        site.send(session, party(ANN), "One more thing", None).unwrap();
        site.resolve(session, ANN);
        let sent = site.sent();
        let texts: Vec<&str> = sent.iter().map(|one| one.text.as_str()).collect();
        assert!(texts.len() == 2 && texts[0].starts_with("One more thing") && texts[1] == RATING_TEXT, "{texts:?}");
        site.email(MIA, &answering(&sent[1].message_id), "5");
        assert_eq!(site.row(session).score, Some(5));
    });
}

#[test]
fn score_with_files_is_a_rating_and_keeps_them() {
    let file = "--b\r\n\r\n5\r\n--b\r\nContent-Type: application/pdf; name=bill.pdf\r\n\r\n42\r\n--b--\r\n";
    for (kind, body, needs_us) in [("text/html", "5<!-- hidden", false), ("multipart/mixed; boundary=b", file, true)] {
        story(|site, session| {
            site.answer(session);
            site.resolve(session, ANN);
            let request = site.sent().pop().unwrap();
            site.email(MIA, &format!("Content-Type: {kind}\r\n{}", answering(&request.message_id)), body);
            assert!(site.row(session).needs_us == needs_us && site.row(session).score == Some(5), "{kind}");
            let events = site.shards.events(session);
            assert!(
                events
                    .iter()
                    .any(|event| matches!(&event.body, EventBody::Private(note) if note.attachments.len() == 1))
            );
        });
    }
}

#[test]
fn emailed_choice_loses_its_sign_off_but_not_a_request() {
    story(|site, session| {
        for (rest, stored) in [("Thanks, Mia", "Returns"), ("And refund me", "Returns\nAnd refund me")] {
            let act = Act::Ask { text: "Which?".into(), choices: vec!["Returns".into()] };
            let cid = site.marker().into();
            let from = Party::System;
            site.shards.apply(Command::Act { session, site: Some(SITE), from, device: "rest".into(), n: 0, cid, act });
            let (_, seq) = site.email(MIA, &answering(&site.sent()[0].message_id), &format!("1\r\n{rest}"));
            let event = site.shards.events(session).into_iter().find(|event| event.seq == seq).unwrap();
            assert!(matches!(&event.body, EventBody::Message { text, .. } if *text == stored), "{event:?}");
        }
    });
}

#[test]
fn reminder_follows_only_a_reply_to_the_customer() {
    story(|site, session| {
        let reminders = || {
            site.sent();
            site.shards.pass(DAY_MS);
            site.run_timed_rules();
            site.sent().iter().filter(|one| one.text == REMINDER).count()
        };
        site.compose(session, ANN, &[NOA.into()], "Hello");
        let deadline = site.row(session).due_ms;
        site.mark(session, ANN, TicketChange::Wait { seen: u64::MAX });
        site.act(session, ANN, Act::Reopen { conversation: 1 });
        assert_eq!(site.row(session).due_ms, deadline);
        site.mark(session, ANN, TicketChange::Wait { seen: u64::MAX });
        assert_eq!(reminders(), 0);
        site.act(session, ANN, Act::Reopen { conversation: 1 });
        site.answer(session);
        assert_eq!(reminders(), 0);
        site.mark(session, ANN, TicketChange::Wait { seen: u64::MAX });
        assert_eq!(reminders(), 1);
    });
}

#[test]
fn answer_from_an_unknown_address_joins_and_keeps_the_owner() {
    story(|site, session| {
        site.add_bot();
        let side = site.forward(session, ANN, "carrier@example.org");
        for cited in [session, side] {
            let reply = site.answer(cited);
            site.resolve(session, ANN);
            site.set_presence(BOB, Presence::Working);
            assert_eq!(site.email("buyer@verified.example", &reply, "Go ahead").0, cited);
            assert_eq!(site.owner_after(0, cited), Some(ANN));
            let turn = site.ticket(session).turn;
            assert!(turn != Turn::Theirs && matches!(turn, Turn::Review { .. }) == (cited == side), "{turn:?}");
        }
    });
}

#[test]
fn cc_of_a_forged_email_is_only_offered() {
    story(|site, _| {
        let forged =
            ["Authentication-Results: mx; dmarc=fail\r\n", "Reply-To: mia@verified.example\r\nPrecedence: list\r\n"];
        for headers in forged {
            let (session, seq) = site.email(NOA, &format!("{headers}Cc: eve@example.org\r\n"), "Hello?");
            let audience = site.audience(session, seq).unwrap();
            assert!(audience.cc.is_empty() && audience.offered == ["eve@example.org"], "{headers}: {audience:?}");
        }
    });
}

#[test]
fn exchange_with_finance_stays_out_of_transcripts_and_default_replies() {
    story(|site, session| {
        let finance = "finance@shop.example";
        let question = site.compose(session, ANN, &[finance.into()], "Refund?").unwrap();
        let (_, verdict) = site.email(finance, &answering(&site.sent()[0].message_id), "Looks like fraud");
        let thanks = site.send(session, party(ANN), "Thanks", Some(verdict)).unwrap();
        let answer = site.send(session, party(ANN), "We are checking", None).unwrap();
        let recipients: Vec<_> = site.sent().into_iter().map(|one| one.recipients).collect();
        assert_eq!(recipients, [vec![finance], vec![MIA, NOA]]);
        let events = site.shards.events(session);
        let hidden = |reader: &str| -> Vec<u64> {
            let disclosure = chat::Disclosure::for_address(&events, reader, MIA, &[]);
            let messages = events.iter().filter(|event| event.body.message_author().is_some());
            messages.filter(|event| disclosure.privacy(event).is_some()).map(|event| event.seq).collect()
        };
        assert_eq!([MIA, "mia@home.example"].map(hidden), [[question, verdict, thanks]; 2]);
        assert_eq!(hidden(finance), [1, answer]);
    });
}

#[test]
fn generated_answer_is_filtered_only_if_it_announces_an_absence() {
    story(|site, session| {
        let headers = site.answer(session) + "Auto-Submitted: auto-generated\r\n";
        assert_eq!(site.email(MIA, &headers, "From our own helpdesk").0, session);
        let exchange =
            "Subject: Automatische Antwort\r\nX-MS-Exchange-Generated-Message-Source: Mailbox Rules Agent\r\n";
        assert!(matches!(site.try_email(MIA, &format!("{headers}{exchange}"), "Im Urlaub"), Arrival::Ignored(_)));
        let headers = headers + "Subject: Mia is out of the office.\r\n";
        assert!(matches!(site.try_email(MIA, &headers, "I am away"), Arrival::Ignored(_)));
    });
}

#[test]
fn template_counts_as_its_agents_answer() {
    story(|site, _| {
        let session = site.whatsapp("1", "Hello?");
        site.shards.settle();
        site.add_bot();
        let send_template = || {
            let seq = site.send(session, Party::System, "[Template]", None).unwrap();
            site.log(session, ChannelChange::SentByAgent { seq, agent: AgentId(ANN) });
            assert!(!site.row(session).needs_us);
            site.resolve(session, ANN);
            seq
        };
        let reason = proto::model::channel::FailureReason::Unreachable;
        site.log(session, ChannelChange::Failed { seq: send_template(), attempt: 0, reason, detail: String::new() });
        site.shards.settle();
        assert!(site.row(session).is_undelivered && site.row(session).due_ms.is_some());
        send_template();
        assert_eq!(site.owner_after(0, site.whatsapp("1", "Yes please")), Some(ANN));
    });
}

#[test]
fn resent_answer_leaves_a_newer_question_open() {
    story(|site, session| {
        let reply = site.answer(session);
        let seq = site.send(session, party(ANN), "One more thing", None).unwrap();
        site.shards.pass(MINUTE_MS);
        site.deliver(|| true);
        site.email(MIA, &reply, "And my invoice?");
        assert!(site.log(session, ChannelChange::Resend { seq }));
        assert!(matches!(site.ticket(session).turn, Turn::Owed { .. }));
    });
}

#[test]
fn failed_email_names_its_own_recipient() {
    story(|site, session| {
        let seq = site.compose(session, ANN, &["mia@typo.example".into()], "Yes").unwrap();
        let reason = proto::model::channel::FailureReason::Unreachable;
        site.log(session, ChannelChange::Failed { seq, attempt: 0, reason, detail: String::new() });
        assert_eq!(site.ticket(session).undelivered.as_deref(), Some("mia@typo.example"));
    });
}

#[test]
fn silence_does_not_close_a_ticket_in_which_someone_else_has_no_answer() {
    story(|site, session| {
        let reply = site.answer(session);
        site.email(NOA, &reply, "My price?");
        site.mark(session, ANN, TicketChange::Wait { seen: u64::MAX });
        site.shards.pass(4 * DAY_MS);
        site.run_timed_rules();
        assert_eq!(site.row(session).state, State::Snoozed);
    });
}
