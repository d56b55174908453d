//! Tests when a customer's addresses and numbers, including further ones such as `email_2`, link sessions.

use super::directory::{MIA, PHONE, add, change, customer, link, on_channel, restore, roots, run, scan, typed, world};
use super::inherited::needs_review;
use super::world::{SITE, World, open, session};
use crate::limits::{ATTRIBUTES_MAX, IDENTIFIER_HOLDERS_MAX};
use crate::{REST_DEVICE, Rejection, Reply};
use proto::ids::{AgentId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::action::{Act, Whose};
use proto::model::customer::CustomerChange;
use proto::model::directory::DirectoryChange;
use proto::model::identity::SignedIdentity;
use proto::model::import::ImportChange;

const AGENT: Party = Party::Agent(AgentId(4));

/// The ways to write an attribute of session 1.
#[derive(Debug, Clone, Copy)]
enum Writer {
    CustomerRoute(Party),
    AttributeRoute(Party),
    /// The node stores what a visitor typed, as it does for a confirmed address.
    Node,
}

impl Writer {
    fn write(self, name: &str, value: Option<&str>) -> Command {
        let (cid, name, value) = (format!("{name} {value:?}").into(), name.to_owned(), value.map(str::to_owned));
        let (from, device) = match self {
            Writer::CustomerRoute(by) => {
                return customer(1, CustomerChange::Set { by, create: None, values: vec![(name, value)] });
            }
            Writer::AttributeRoute(from) => (from, REST_DEVICE),
            Writer::Node => (Party::System, "node"),
        };
        let act = Act::Attribute { whose: Whose::Visitor, name, value };
        Command::Act { session: session(1), site: Some(SITE), from, device: device.into(), n: 0, cid, act }
    }
}

#[expect(clippy::disallowed_methods, reason = "test data")]
fn sign_in() -> Vec<Command> {
    let (session, token) = (session(1), [1; 32]);
    let identity = Box::new(SignedIdentity::from_proof("u1".into(), None, None));
    vec![
        Command::Identify { session, site: SITE, visitor: VisitorId(1), token, proof: [2; 32], until_ms: u64::MAX },
        Command::SetIdentity { session, token, identity },
    ]
}

/// Whether session 1 and the sender in session 2 are one customer after these commands, and after a new report.
fn is_linked(commands: &[Command]) -> bool {
    let mut world = world(5);
    for command in commands {
        let reply = run(&mut world, [command.clone()]);
        assert!(!matches!(reply, Reply::Rejected(_)), "{command:?}: {reply:?}");
    }
    let [own, other] = roots(&world, [1, 2]);
    run(&mut world, [Command::ReportIdentifiers { sessions: vec![session(1)], next: None }]);
    assert_eq!(roots(&world, [1, 2]), [own, other], "{commands:?}");
    own == other
}

#[test]
fn writer_decides_whether_an_identifier_links_in_any_order() {
    let added = || vec![add(1, &[("user", "u1")])];
    // How session 1 begins, what its visitor does later, and whether an API key's and an agent's entries can link.
    let customers = [
        (added(), Vec::new(), true, true),
        (added(), sign_in(), true, true),
        (sign_in(), Vec::new(), true, true),
        (vec![on_channel(1, "api", ("name", "Mia"))], Vec::new(), true, false),
        (vec![open(1)], Vec::new(), false, false),
    ];
    let names = [("email", MIA), ("email_2", MIA), ("phone", PHONE), ("phone_3", PHONE)];
    for (begin, later, trusts_key, trusts_agent) in customers {
        for (name, detail) in names {
            let sender = on_channel(2, if detail == MIA { "email" } else { "whatsapp" }, detail);
            for (by, expected) in [(Party::System, trusts_key), (AGENT, trusts_agent && name == detail.0)] {
                for writer in [Writer::CustomerRoute(by), Writer::AttributeRoute(by)] {
                    let steps = [vec![writer.write(name, Some(detail.1))], vec![sender.clone()], later.clone()];
                    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
                        let mut commands = begin.clone();
                        commands.extend(order.into_iter().flat_map(|step| steps[step].clone()));
                        assert_eq!(is_linked(&commands), expected, "{commands:?}");
                        commands.push(writer.write(name, None));
                        assert!(!is_linked(&commands), "{commands:?}");
                    }
                }
            }
        }
    }
}

#[test]
fn typed_copy_of_an_identifier_neither_gains_nor_removes_trust() {
    let key = Writer::CustomerRoute(Party::System);
    for (name, detail, channel) in [("email_2", MIA, "email"), ("phone_2", PHONE, "whatsapp")] {
        let (set, remove) = (key.write(name, Some(detail.1)), key.write(name, None));
        let (main, further) = (Writer::Node.write(detail.0, Some(detail.1)), format!("{}_3", detail.0));
        let mut cases = vec![
            (vec![set.clone(), typed(1, detail), typed(1, ("name", "Mia"))], true),
            (vec![Writer::Node.write(name, Some(detail.1)), set.clone()], true),
        ];
        for copy in [typed(1, detail), main, Writer::Node.write(&further, Some(detail.1))] {
            cases.extend([
                (vec![copy.clone()], false),
                (vec![copy.clone(), set.clone()], true),
                (vec![set.clone(), copy.clone()], true),
                (vec![copy.clone(), set.clone(), remove.clone()], false),
                (vec![set.clone(), copy, remove.clone()], false),
            ]);
        }
        for (steps, expected) in cases {
            let commands = [sign_in(), vec![on_channel(2, channel, detail)], steps].concat();
            assert_eq!(is_linked(&commands), expected, "{commands:?}");
        }
    }
}

#[test]
fn address_in_two_attributes_links_until_both_are_removed() {
    for key in [Writer::CustomerRoute(Party::System), Writer::AttributeRoute(Party::System)] {
        for names in [["email", "email_2"], ["email_2", "email"], ["email_2", "email_3"]] {
            let mut commands = [sign_in(), vec![on_channel(2, "email", MIA)]].concat();
            commands.extend(names.map(|name| key.write(name, Some(MIA.1))));
            for (name, expected) in names.into_iter().zip([true, false]) {
                commands.push(key.write(name, None));
                assert_eq!(is_linked(&commands), expected, "{commands:?}");
            }
        }
    }
}

#[test]
fn repeated_import_adds_new_addresses_but_no_removed_one() {
    let import = |emails: &[&str]| {
        let details = ["email", "email_2"].into_iter().zip(emails);
        let details = details.map(|(name, value)| (name.to_owned(), value.to_string())).collect();
        let change = Box::new(ImportChange::Customer { visitor: VisitorId(1), details, is_verified: true });
        Command::Import { session: session(1), site: SITE, change }
    };
    let other = "mia@work.example";
    for again in [import(&[other, MIA.1]), import(&[MIA.1])] {
        let mut commands = vec![on_channel(2, "email", MIA), import(&[other]), again.clone()];
        assert!(is_linked(&commands), "{commands:?}");
        commands.extend([Writer::CustomerRoute(AGENT).write("email_2", None), again]);
        assert!(!is_linked(&commands), "{commands:?}");
    }
    let mut world = world(5);
    run(&mut world, [import(&[other]), add(3, &[PHONE]), customer(1, CustomerChange::Merge { into: session(3) })]);
    assert_eq!(run(&mut world, [import(&[other])]), Reply::Done);
    assert_eq!(run(&mut world, [import(&[other, MIA.1])]), Reply::Rejected(Rejection::Changed));
}

/// The importer continues with the customer's conversations only after `Changed`.
#[test]
fn repeated_import_treats_a_customer_without_room_as_changed() {
    let import = |email: &str| {
        let mut details = vec![("email".to_owned(), email.to_owned())];
        details.extend((1..ATTRIBUTES_MAX).map(|number| (format!("field{number}"), "value".to_owned())));
        let change = Box::new(ImportChange::Customer { visitor: VisitorId(1), details, is_verified: true });
        Command::Import { session: session(1), site: SITE, change }
    };
    let mut world = world(5);
    assert_eq!(run(&mut world, [import(MIA.1)]), Reply::Done);
    assert_eq!(run(&mut world, [import(MIA.1)]), Reply::Done);
    assert_eq!(run(&mut world, [import("mia@work.example")]), Reply::Rejected(Rejection::Changed));
}

#[test]
fn restore_keeps_the_link_of_a_customer_who_has_only_a_further_address() {
    let mut world = world(5);
    run(&mut world, [add(1, &[("email_2", MIA.1)]), on_channel(2, "email", MIA)]);
    restore(&mut world);
    scan(&mut world);
    assert_eq!(roots(&world, [2]), [1]);
}

#[test]
fn erasure_lists_unlinked_customers_with_the_same_address_for_review() {
    let (key, set) = (Writer::CustomerRoute(Party::System), || add(1, &[("email_2", MIA.1)]));
    let begin = |version: u16, steps: Vec<Command>| -> World {
        let mut world = world(version);
        run(&mut world, [add(1, &[PHONE]), on_channel(2, "email", MIA), on_channel(3, "whatsapp", PHONE)]);
        run(&mut world, [on_channel(4, "email", ("email", "noa@home.example"))].into_iter().chain(steps));
        world
    };
    let mut upgraded = begin(4, vec![set()]);
    run(&mut upgraded, [Command::SetShardVersion { version: 5 }]);
    scan(&mut upgraded);
    // The report of the address is still in the outbox.
    let mut restored = begin(5, Vec::new());
    restored.apply(set());
    restore(&mut restored);
    scan(&mut restored);
    let revoked = begin(5, vec![set(), Writer::Node.write("email_3", Some(MIA.1)), key.write("email_2", None)]);
    for mut world in [upgraded, restored, revoked] {
        assert_eq!(roots(&world, [2, 3]), [2, 1]);
        assert_eq!(run(&mut world, [change(DirectoryChange::Seal { root: session(1) })]), Reply::Done);
        assert_eq!([1, 2, 3, 4].map(|id| needs_review(&world, id)), [false, true, false, false]);
    }
}

#[test]
fn visitor_erasure_lists_the_linked_and_suggested_sessions_that_it_keeps() {
    let mut world = world(5);
    run(&mut world, [add(1, &[MIA]), on_channel(2, "email", MIA), open(3), typed(3, MIA), open(4), typed(4, MIA)]);
    run(&mut world, [link(4, 1), open(5), typed(5, PHONE)]);
    let review = DirectoryChange::Review { sessions: vec![session(1), session(4)] };
    assert_eq!(run(&mut world, [change(review)]), Reply::Done);
    assert_eq!([1, 2, 3, 4, 5].map(|id| needs_review(&world, id)), [false, true, true, false, false]);
}

#[test]
fn erasure_says_so_if_it_keeps_too_many_customers_to_list() {
    for total in [IDENTIFIER_HOLDERS_MAX - 1, IDENTIFIER_HOLDERS_MAX + 1, 300] {
        let mut world = world(5);
        run(&mut world, [add(1, &[MIA, PHONE]), open(2), typed(2, PHONE)]);
        run(&mut world, (3..).take(total).flat_map(|id| [open(id), typed(id, MIA)]));
        world.checkpoint_and_evict();
        run(&mut world, [change(DirectoryChange::Seal { root: session(1) })]);
        let lines = world.shard.audit(&world.rows, SITE, 0, usize::MAX, usize::MAX).unwrap().lines;
        let has_warning = lines.iter().any(|line| line.entry.act.target.starts_with("review more than 16 sessions"));
        assert_eq!(has_warning, total > IDENTIFIER_HOLDERS_MAX);
        assert_eq!(lines.len(), if has_warning { 2 } else { IDENTIFIER_HOLDERS_MAX });
        assert!(needs_review(&world, 2), "a common address must not hide who shares the number");
    }
}

#[test]
fn identifier_from_a_merged_anonymous_visitor_does_not_link() {
    let mut world = world(5);
    run(&mut world, [add(3, &[MIA]), on_channel(2, "whatsapp", PHONE), open(1)]);
    run(&mut world, [Writer::Node.write(PHONE.0, Some(PHONE.1))]);
    run(&mut world, [customer(1, CustomerChange::Merge { into: session(3) })]);
    assert_eq!(roots(&world, [2, 3]), [2, 3]);
}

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
        customer(1, CustomerChange::Set { by: AGENT, create: Some(VisitorId(1)), values })
    };
    run(&mut world, [on_channel(2, "email", MIA), on_channel(3, "email", ("email", other)), set(MIA.1, other)]);
    assert_eq!(roots(&world, [2, 3]), [1, 3]);
    // An address that was trusted as the main one does not stay trusted as a further one.
    run(&mut world, [set(other, MIA.1), add(1, &[PHONE])]);
    assert_eq!(roots(&world, [2, 3]), [2, 1]);
}
