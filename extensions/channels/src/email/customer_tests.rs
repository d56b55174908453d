//! Tests that a first email or platform message finds its customer, before the directory has linked the sender.

use super::*;
use crate::inbound::{self, InboundEvent, Outcome};
use proto::ids::{SiteId, VisitorId};
use proto::model::customer::Trust;
use proto::model::desk::{Condition, Predicate, Route, SiteRules};
use proto::model::directory::DirectoryChange;

const SITE: SiteId = SiteId(1);
const ROOT: SessionId = SessionId(9);
const PHONE: &str = "+12025550147";
const FAIL: &str = "Authentication-Results: mx.shop.example; dmarc=fail header.from=example.org\r\n";

/// A route names the plan, and the directory knows Mia. It receives no later mail.
fn with_mia() -> Desk {
    let host = ShardHost::new();
    let when = vec![Condition { fact: "attribute.plan".into(), test: Predicate::Is(vec!["gold".into()]) }];
    let routes = vec![Route { when, team: None, skills: Vec::new(), priority: 9 }];
    host.apply(Command::PutSite { site: SITE, rules: SiteRules { routes, ..SiteRules::default() } }).unwrap();
    let values = [("email", MIA), ("phone", PHONE), ("plan", "gold"), ("company", "Acme")];
    let values = values.map(|(name, value)| (name.to_owned(), Some(value.to_owned()))).into();
    let change = Box::new(CustomerChange::Set { by: Party::System, create: Some(VisitorId(9)), values });
    host.apply(Command::Customer { session: ROOT, site: SITE, change }).unwrap();
    for (seq, message) in host.read(|shard, rows| shard.outbox(rows, ShardId(1), 0, 100)).unwrap() {
        host.apply(Command::DeliverMail { from: ShardId(1), seq, message }).unwrap();
    }
    Desk { host, account: mailbox() }
}

/// The attributes in the requests for an agent.
fn routed(desk: &Desk) -> Vec<String> {
    let mut found = Vec::new();
    for (_, mail) in desk.host.read(|shard, rows| shard.outbox(rows, ShardId(1), 0, 100)).unwrap() {
        if let Mail::RequestAssignment { request, .. } = mail {
            let attributes = request.facts.iter().filter(|(name, _)| chat::names_attribute(name));
            found.extend(attributes.map(|(_, value)| value.clone()));
        }
    }
    found
}

fn write_on_whatsapp(desk: &Desk) -> Outcome {
    let from = crate::Sender { facts: vec![("phone", PHONE.to_owned())], ..crate::Sender::new("12025550147") };
    let content = crate::Content::text("Hello".to_owned());
    let event = InboundEvent { id: "m1".into(), from, at_ms: 0, content, context: crate::Context::default() };
    ready(inbound::store(&desk.host, &Fixture::new("whatsapp", &[]).client(), event)).unwrap()
}

#[test]
fn first_email_is_routed_by_its_customer_unless_it_failed() {
    for (headers, trust) in [(PASS, Trust::Verified), (FAIL, Trust::Failed)] {
        let desk = with_mia();
        let thread = desk.receive(email(MIA, 1, headers, "Hello"));
        let is_known = trust == Trust::Verified;
        assert_eq!(routed(&desk), Vec::from_iter(is_known.then_some("gold")));
        let known = ready(crate::customer::read(&desk.host, SITE, thread)).unwrap().unwrap();
        assert_eq!((known.trust, known.root), (trust, is_known.then_some(ROOT)));
        assert_eq!(known.disclosed.value("company"), is_known.then_some("Acme"));
    }
}

#[test]
fn first_whatsapp_message_is_routed_by_its_customer() {
    let desk = with_mia();
    assert!(matches!(write_on_whatsapp(&desk), Outcome::Stored(_)));
    assert_eq!(routed(&desk), ["gold"]);
}

#[test]
fn customers_block_covers_a_first_message_on_any_channel() {
    let desk = with_mia();
    let change = Box::new(DirectoryChange::Block { session: ROOT, until_ms: Some(u64::MAX) });
    desk.host.apply(Command::Directory { site: SITE, change }).unwrap();
    assert!(matches!(desk.try_accept(email(MIA, 1, PASS, "Hello")).unwrap(), Arrival::Refused(_, 403)));
    assert!(matches!(write_on_whatsapp(&desk), Outcome::LeftOut(_)));
    desk.receive(email(NOA, 2, PASS, "Hello"));
}

#[test]
fn unreadable_customer_delays_an_email_but_not_a_platform_message() {
    let desk = with_mia();
    *desk.host.unreadable.lock() = Some(ROOT);
    assert!(desk.try_accept(email(MIA, 1, PASS, "Hello")).unwrap_err().is_temporary());
    assert!(matches!(write_on_whatsapp(&desk), Outcome::Stored(_)));
    assert!(routed(&desk).is_empty());
    *desk.host.unreadable.lock() = None;
    let thread = desk.receive(email(MIA, 1, PASS, "Hello"));
    assert_eq!(desk.texts(thread), ["Hello"]);
    assert_eq!(routed(&desk), ["gold"]);
}

#[test]
fn new_thread_between_retentions_check_and_the_expiry_is_kept() {
    let desk = Desk::new();
    let first = desk.receive(email(MIA, 1, "", "My door"));
    desk.host.apply(Command::Close { session: first, by: Party::System }).unwrap();
    desk.host.apply(Command::RecordUse { session: desk.sender(MIA), at_ms: 1_000 }).unwrap();
    let before_ms = 10 * 86_400_000;
    *desk.host.clock_ms.lock() = 4 * before_ms;
    let second = desk.receive(email(MIA, 2, "", "My window"));
    let kind = proto::model::expiry::ExpiryKind::Customer;
    let expired = desk.host.apply(Command::Expire { session: desk.sender(MIA), kind, before_ms });
    assert_eq!(expired.unwrap_err().status, 409);
    assert_eq!(desk.texts(second), ["My window"]);
}
