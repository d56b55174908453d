//! Tests submitted tickets against a real shard.

use super::*;
use crate::email::{Submission, TicketIntake};
use host::File;
use proto::model::thread::EmailAddress;

const QUESTION: &str = "Where is my order?";

fn desk() -> Desk {
    Desk { host: ShardHost::new(), account: mailbox() }
}

fn submit(desk: &Desk, key: &str, text: &str) -> Result<SessionId, Error> {
    let intake = TicketIntake::new(&desk.host, &desk.account, key, text);
    if !ready(intake.resume())? {
        let contact = EmailAddress { address: MIA.into(), name: "Mia".into() };
        let files = vec![File { name: "order.bin".into(), bytes: vec![0, 255] }];
        ready(intake.store(Submission { contact, user: None, subject: "Order 7".into(), text: text.into(), files }))?;
    }
    Ok(intake.session())
}

#[test]
fn submitted_ticket_is_not_emailed_and_gets_the_answer_to_its_reply() {
    let desk = desk();
    let session = submit(&desk, "a", QUESTION).unwrap();
    assert_ne!(submit(&desk, "b", QUESTION).unwrap(), session);
    let work = desk.host.read(|shard, rows| shard.channel_work(rows, session)).unwrap();
    assert!(work.is_none_or(|work| work.messages.is_empty()));

    let (sent, recipients, id) = desk.reply(session, "rest");
    assert_eq!(recipients, [MIA]);
    assert!(sent.contains("Subject: Order 7\r\n") && !sent.contains(QUESTION), "{sent}");
    assert_eq!(desk.receive(email(MIA, 1, &format!("In-Reply-To: <{id}>\r\n"), "Thanks")), session);
    assert_eq!(desk.texts(session), [QUESTION, "Thanks"]);
}

#[test]
fn submitted_ticket_is_stored_once_after_a_failure_at_any_step() {
    for commands in 0.. {
        let desk = desk();
        *desk.host.commands_left.lock() = Some(commands);
        let first = submit(&desk, "a", QUESTION);
        *desk.host.commands_left.lock() = None;
        let session = submit(&desk, "a", QUESTION).unwrap();
        let events = desk.host.events(session);
        assert_eq!(desk.texts(session), [QUESTION], "{commands}");
        assert_eq!(events[0].body.attachments().len(), 1, "{commands}");
        assert_eq!(events.iter().filter(|event| event.body.act().is_some()).count(), 1, "the subject, {commands}");
        assert!(ready(desk.host.find_message(desk.sender(MIA), "")).unwrap().is_linked, "{commands}");
        match first {
            Ok(first) => return assert_eq!(first, session),
            Err(error) => assert!(error.is_temporary(), "{error}"),
        }
    }
}

#[test]
fn submitted_ticket_refuses_a_reused_key_and_stays_erased() {
    let desk = desk();
    let session = submit(&desk, "a", QUESTION).unwrap();
    assert_eq!(submit(&desk, "a", "Something else").unwrap_err().status, 422);
    desk.host.apply(Command::Close { session, by: Party::System }).unwrap();
    let upto = desk.host.events(session).last().unwrap().seq;
    desk.host.apply(Command::Erase { session, upto, forget: true }).unwrap();
    assert_eq!(submit(&desk, "a", QUESTION).unwrap_err().status, 409);
    assert!(desk.texts(session).iter().all(String::is_empty));
}

#[test]
fn submitted_ticket_of_a_blocked_sender_is_refused_without_using_its_key() {
    let desk = desk();
    submit(&desk, "a", QUESTION).unwrap();
    let block = |until_ms| desk.host.apply(Command::Block { session: desk.sender(MIA), until_ms }).unwrap();
    block(Some(u64::MAX >> 1));
    assert_eq!(submit(&desk, "b", "Hello").unwrap_err().status, 403);
    block(None);
    assert_eq!(desk.texts(submit(&desk, "b", "Hello again").unwrap()), ["Hello again"]);
}
