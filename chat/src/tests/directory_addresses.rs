//! Tests when a customer's further addresses, such as `email_2`, link sessions.

use super::directory::{MIA, PHONE, add, customer, on_channel, roots, run, typed, world};
use super::world::{open, session};
use proto::ids::{AgentId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::action::{Act, Whose};
use proto::model::customer::CustomerChange;

#[test]
fn further_address_links_a_signed_in_customer_until_it_is_removed() {
    let (mut world, work) = (world(5), ("email_2", "mia@work.example"));
    run(&mut world, [add(1, &[MIA, work]), on_channel(2, "email", ("email", work.1))]);
    run(&mut world, [open(1), add(1, &[PHONE]), open(3), add(3, &[work])]);
    assert_eq!(roots(&world, [2, 3]), [1, 3]);
    let values = vec![(work.0.to_owned(), None)];
    run(&mut world, [customer(1, CustomerChange::Set { by: Party::System, create: None, values })]);
    assert_eq!(roots(&world, [2, 3]), [2, 3]);
}

#[test]
fn visitor_cannot_keep_a_removed_address_linked_by_typing_it() {
    let attribute = |name: &str, value: Option<&str>| {
        let change = Act::Attribute { whose: Whose::Visitor, name: name.into(), value: value.map(Into::into) };
        super::reports::act(1, Party::System, name, change)
    };
    let values = vec![("email_2".to_owned(), None)];
    let removals =
        [customer(1, CustomerChange::Set { by: Party::System, create: None, values }), attribute("email_2", None)];
    // A bot stores what a visitor types in an attribute.
    for entry in [typed(1, MIA), attribute("email", Some(MIA.1))] {
        for removal in &removals {
            let mut world = world(5);
            run(
                &mut world,
                [add(1, &[PHONE, ("email_2", MIA.1)]), on_channel(2, "email", MIA), open(1), entry.clone()],
            );
            assert_eq!(roots(&world, [2]), [1]);
            run(&mut world, [removal.clone()]);
            assert_eq!(roots(&world, [2]), [2], "{entry:?} {removal:?}");
            run(&mut world, [Command::ReportIdentifiers { sessions: vec![session(1)], next: None }]);
            assert_eq!(roots(&world, [2]), [2]);
        }
    }
}

#[test]
fn agent_cannot_link_two_senders_with_a_further_address() {
    let (mut world, other) = (world(5), "noa@home.example");
    let set = |email: &str, further: &str| {
        let values = vec![("email".into(), Some(email.into())), ("email_2".into(), Some(further.into()))];
        customer(1, CustomerChange::Set { by: Party::Agent(AgentId(4)), create: Some(VisitorId(1)), values })
    };
    run(&mut world, [on_channel(2, "email", MIA), on_channel(3, "email", ("email", other)), set(MIA.1, other)]);
    assert_eq!(roots(&world, [2, 3]), [1, 3]);
    // An address that was trusted as the main one does not stay trusted as a further one.
    run(&mut world, [set(other, MIA.1), add(1, &[PHONE])]);
    assert_eq!(roots(&world, [2, 3]), [2, 1]);
}
