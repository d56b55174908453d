//! Tests the bases of identifiers, form answers, and sign-ins that only link.

use super::directory::{MIA, PHONE, add, customer, erase, link, on_channel, roots, run, scan, typed, world};
use super::world::{ONE, SITE, World, open, say, session};
use crate::limits::CUSTOMER_MEMBERS_MAX;
use crate::session::identity::claims::{ClaimsRow, Recorded};
use crate::session::identity::sign_in::LinkedDetail;
use crate::state::keys;
use crate::state::kinds::Kind;
use crate::{IDENTITY_DEVICE, KnownCustomer, recipient};
use proto::ids::{AgentId, SessionId, VisitorId};
use proto::log::command::{Command, DetailName, Mail, Party};
use proto::model::action::{Act, Whose};
use proto::model::claim::{Basis, DMARC_FACT, DMARC_FAILED};
use proto::model::customer::{CustomerChange, SessionDetails};
use proto::model::directory::IdentifierKind;
use proto::model::identity::SignedIdentity;
use proto::model::import::ImportChange;
use proto::model::thread::Verification;

const NOA: (&str, &str) = ("email", "noa@home.example");
const PLAN: (&str, &str) = ("plan", "gold");

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let site = Basis::Site { is_verified: true };
    let bases =
        [Basis::Typed, Basis::Confirmed, Basis::Agent, site, Basis::Sender(Verification::Failed), Basis::Unrecorded];
    let recorded = bases
        .into_iter()
        .zip(2..)
        .map(|(basis, at_ms)| (format!("email_{at_ms}"), Recorded { basis, at_ms, is_from_token: at_ms == 5 }));
    let linked = vec![LinkedDetail { from: SessionId(9), name: DetailName::Fact("name".into()), value: "Mia".into() }];
    let row = ClaimsRow { attributes: recorded.collect(), answers: ["name".into()].into(), typed_ms: 251, linked };
    vec![("claims key", keys::claims(SessionId(300))), ("claims", proto::codec::encode(&row))]
}

fn store(id: u128, device: &str, (name, value): (&str, &str)) -> Command {
    let act = Act::Attribute { whose: Whose::Visitor, name: name.into(), value: Some(value.into()) };
    let cid = value.into();
    Command::Act { session: session(id), site: Some(SITE), from: Party::System, device: device.into(), n: 0, cid, act }
}

fn enter(id: u128, (name, value): (&str, &str)) -> Command {
    let values = vec![(name.to_owned(), Some(value.to_owned()))];
    customer(id, CustomerChange::Set { by: Party::Agent(AgentId(4)), create: None, values })
}

fn answer(id: u128, (name, value): (&str, &str)) -> Command {
    customer(id, CustomerChange::Form(vec![(name.to_owned(), value.to_owned())]))
}

#[expect(clippy::disallowed_methods, reason = "test data")]
fn user(id: u128, email: Option<&str>) -> Vec<Command> {
    let token = [1; 32];
    let identity = Box::new(SignedIdentity::from_proof(format!("u{id}"), None, email.map(str::to_owned)));
    let visitor = VisitorId(id);
    let mut commands = vec![
        Command::Identify { session: session(id), site: SITE, visitor, token, proof: [2; 32], until_ms: u64::MAX },
        Command::SetIdentity { session: session(id), token, identity },
    ];
    commands.extend(email.map(|email| store(id, IDENTITY_DEVICE, ("email", email))));
    commands
}

fn sign_in(id: u128, into: u128) -> Command {
    Command::Merge { session: session(id), token: [7; 32], into: session(into) }
}

fn details(world: &mut World, id: u128) -> SessionDetails {
    world.checkpoint_and_evict();
    world.shard.session_details(&world.rows, SITE, session(id)).unwrap().unwrap()
}

fn address(world: &mut World, id: u128) -> Option<(String, Basis)> {
    let claims = details(world, id).claims;
    claims.into_iter().find(|claim| claim.kind == IdentifierKind::Email).map(|claim| (claim.text, claim.basis))
}

#[test]
fn token_links_only_with_a_verified_address() {
    let mut world = world(7);
    run(&mut world, [on_channel(2, "email", MIA)]);
    run(&mut world, user(1, Some(MIA.1)));
    assert_eq!(roots(&world, [1, 2]), [1, 2]);
    run(&mut world, [customer(1, CustomerChange::VerifyEmail(Some(MIA.1.into())))]);
    assert_eq!(roots(&world, [1, 2]), [1, 1]);
    run(&mut world, user(1, None));
    assert_eq!(roots(&world, [1, 2]), [1, 1], "a token without an address unlinked the user");
    let identity_of_mia = user(1, Some(MIA.1)).into_iter().take(2);
    run(&mut world, identity_of_mia);
    assert_eq!(roots(&world, [1, 2]), [1, 2], "an unverified token kept the earlier verification");
}

fn verified_user(id: u128, email: &str) -> Vec<Command> {
    let mut commands = user(id, Some(email));
    commands.push(customer(id, CustomerChange::VerifyEmail(Some(email.into()))));
    commands
}

fn recipient_of(world: &mut World, id: u128) -> Option<String> {
    recipient(&details(world, id).claims, false, &[]).map(|claim| claim.text)
}

#[test]
fn users_earlier_address_links_after_the_site_changes_it() {
    let upsert = |address: (&str, &str)| vec![add(1, &[("user", "u1"), address])];
    let cases = [
        (verified_user(1, MIA.1), verified_user(1, NOA.1), true),
        (upsert(MIA), upsert(NOA), true),
        (upsert(MIA), user(1, Some(NOA.1)), true),
        (user(1, Some(MIA.1)), verified_user(1, NOA.1), false),
        (verified_user(1, MIA.1), vec![enter(1, NOA)], false),
    ];
    for (first, second, is_kept) in cases {
        let mut world = world(7);
        run(&mut world, first.into_iter().chain([on_channel(2, "email", MIA)]).chain(second));
        assert_eq!(roots(&world, [2]) == [1], is_kept);
        assert_eq!(details(&mut world, 1).attributes.get("email_2").map(String::as_str), is_kept.then_some(MIA.1));
        assert_eq!(recipient_of(&mut world, 1).as_deref(), Some(NOA.1));
    }
}

#[test]
fn address_that_returns_is_kept_once() {
    let mut world = world(7);
    run(&mut world, [MIA, NOA, MIA, NOA].map(|address| add(1, &[("user", "u1"), address])));
    assert_eq!(Vec::from_iter(details(&mut world, 1).attributes.keys()), ["email", "email_2", "email_3", "user"]);
}

#[test]
fn users_main_address_wins_over_another_users_earlier_one() {
    let moved = || add(1, &[("user", "u1"), NOA]);
    let reused = || add(3, &[("user", "u3"), MIA]);
    for steps in [[moved(), reused()], [reused(), moved()]] {
        let mut world = world(7);
        run(&mut world, [add(1, &[("user", "u1"), MIA]), on_channel(2, "email", MIA)]);
        run(&mut world, steps.into_iter().chain([on_channel(4, "email", MIA)]));
        assert_eq!(roots(&world, [1, 2, 4]), [1, 3, 3]);
        run(&mut world, [enter(3, ("email", "kim@home.example"))]);
        assert_eq!(roots(&world, [2, 4]), [1, 1]);
    }
}

#[test]
fn removed_address_of_a_token_is_unused_until_the_next_sign_in() {
    let mut world = world(7);
    run(&mut world, verified_user(1, MIA.1).into_iter().chain([on_channel(2, "email", MIA)]));
    let values = vec![(MIA.0.to_owned(), None)];
    run(&mut world, [customer(1, CustomerChange::Set { by: Party::System, create: None, values })]);
    assert_eq!((address(&mut world, 1), roots(&world, [2])), (None, [2]));
    run(&mut world, [store(1, IDENTITY_DEVICE, ("email", "Mia@home.example"))]);
    assert_eq!((recipient_of(&mut world, 1).as_deref(), roots(&world, [2])), (Some("Mia@home.example"), [1]));
}

#[test]
fn unverified_import_gives_a_typed_address() {
    let mut world = world(7);
    let details = vec![(MIA.0.to_owned(), MIA.1.to_owned())];
    let change = Box::new(ImportChange::Customer { visitor: VisitorId(1), details, is_verified: false });
    run(&mut world, [Command::Import { session: session(1), site: SITE, change }]);
    assert_eq!(address(&mut world, 1), Some((MIA.1.into(), Basis::Typed)));
}

#[test]
fn address_that_an_agent_enters_links_whatever_tokens_come_before_or_after() {
    for at in 0..=3 {
        let mut world = world(7);
        let mut verified = user(1, Some(MIA.1));
        verified.push(customer(1, CustomerChange::VerifyEmail(Some(MIA.1.into()))));
        let unverified = user(1, Some(MIA.1)).into_iter().take(2).collect();
        let mut steps = vec![verified, user(1, None), unverified];
        steps.insert(at, vec![enter(1, MIA)]);
        run(&mut world, user(1, None).into_iter().chain([on_channel(2, "email", MIA)]));
        run(&mut world, steps.into_iter().flatten());
        assert_eq!(roots(&world, [2]), [1], "entered at step {at}");
    }
}

#[test]
fn only_an_agent_links_an_anonymous_chat_and_no_repeat_lowers_that() {
    let mut world = world(7);
    run(&mut world, [add(2, &[MIA]), open(1), typed(1, MIA), store(1, "confirm", MIA)]);
    assert_eq!(address(&mut world, 1), Some((MIA.1.into(), Basis::Confirmed)));
    assert_eq!(roots(&world, [1]), [1]);
    run(&mut world, [enter(1, MIA), store(1, "bot", MIA)]);
    assert_eq!(address(&mut world, 1), Some((MIA.1.into(), Basis::Agent)));
    assert_eq!(roots(&world, [1]), [2]);
    run(&mut world, [erase(1)]);
    world.checkpoint_and_evict();
    assert_eq!(world.rows.count(Kind::Claims as u8), 1);
}

#[test]
fn chat_links_once_its_confirmed_address_has_answered_by_email() {
    let answered = |(_, from): (&str, &str)| customer(1, CustomerChange::AnsweredFrom(from.to_owned()));
    let mut world = world(7);
    run(&mut world, [add(2, &[MIA]), open(1), typed(1, MIA), answered(MIA)]);
    run(&mut world, [store(1, "confirm", MIA), answered(NOA)]);
    assert_eq!(roots(&world, [1]), [1]);
    run(&mut world, [answered(MIA)]);
    assert_eq!(address(&mut world, 1), Some((MIA.1.into(), Basis::Sender(Verification::Unknown))));
    assert_eq!(roots(&world, [1]), [2]);
    run(&mut world, [answer(1, NOA)]);
    assert_eq!(address(&mut world, 1), Some((NOA.1.into(), Basis::Typed)));
}

#[test]
fn sender_links_only_after_an_email_that_has_not_failed() {
    let mut world = world(7);
    run(&mut world, [add(2, &[MIA]), on_channel(1, "email", (DMARC_FACT, DMARC_FAILED)), on_channel(1, "email", MIA)]);
    assert_eq!(roots(&world, [1]), [1]);
    run(&mut world, [on_channel(1, "email", (DMARC_FACT, "pass"))]);
    assert_eq!(roots(&world, [1]), [2]);
}

#[test]
fn number_that_an_agent_enters_only_suggests_a_merge() {
    let mut world = world(7);
    run(&mut world, [add(1, &[PHONE]), open(2), enter(2, PHONE), on_channel(3, "email", MIA), enter(3, PHONE)]);
    assert_eq!(roots(&world, [1, 2, 3]), [1, 2, 3]);
}

#[test]
fn form_answer_outlasts_page_data_and_replaces_only_the_visitors_address() {
    let mut world = world(7);
    run(&mut world, [open(1), answer(1, MIA), typed(1, NOA), typed(1, ("page", "/cart"))]);
    assert_eq!(address(&mut world, 1), Some((MIA.1.into(), Basis::Typed)));
    run(&mut world, [store(1, "confirm", MIA), answer(1, MIA)]);
    assert_eq!(address(&mut world, 1), Some((MIA.1.into(), Basis::Confirmed)));
    run(&mut world, [answer(1, NOA)]);
    assert_eq!(address(&mut world, 1), Some((NOA.1.into(), Basis::Typed)));
    run(&mut world, [enter(1, MIA), answer(1, NOA)]);
    assert_eq!(address(&mut world, 1), Some((MIA.1.into(), Basis::Agent)));
}

#[test]
fn user_has_linked_details_until_the_link_ends() {
    for end in [customer(2, CustomerChange::Unmerge), erase(2)] {
        let mut world = world(7);
        run(&mut world, user(1, None));
        run(&mut world, [open(2), answer(2, ("name", "Mia")), answer(2, MIA), enter(2, PLAN)]);
        run(&mut world, [say(2, Party::Visitor, 1, "Hello"), sign_in(2, 1)]);
        let own = details(&mut world, 1);
        assert!(own.copy.attributes.is_empty() && !own.attributes.contains_key("name"), "{own:?}");
        let listed = world.shard.customer(&world.rows, SITE, session(1)).unwrap().unwrap();
        assert_eq!((listed.name.as_deref(), listed.email), (Some("Mia"), None));
        let view = world.shard.session(&world.rows, session(1)).unwrap().unwrap();
        assert!(view.attributes.contains(&(Whose::Visitor, "plan".to_owned(), "gold".to_owned())));
        assert!(world.shard.matches_search(&world.rows, SITE, session(1), &["mia".to_owned()]).unwrap());
        let known = KnownCustomer::alone(&own);
        assert_eq!(
            ["name", "plan", "email"].map(|name| known.disclosed.value(name)),
            [Some("Mia"), Some("gold"), None]
        );
        run(&mut world, [end]);
        let own = details(&mut world, 1);
        assert!(own.attributes.is_empty() && own.facts.is_empty(), "{own:?}");
        assert_eq!(details(&mut world, 2).merged_into, None);
    }
}

#[test]
fn removed_value_is_no_longer_linked() {
    let mut world = world(7);
    run(&mut world, user(1, None));
    run(&mut world, [open(2), answer(2, PHONE), enter(2, PLAN), say(2, Party::Visitor, 1, "Hello"), sign_in(2, 1)]);
    let values = vec![(PHONE.0.to_owned(), None), (PLAN.0.to_owned(), None)];
    run(&mut world, [customer(1, CustomerChange::Set { by: Party::System, create: None, values })]);
    let own = details(&mut world, 1);
    assert!(own.attributes.is_empty() && own.facts.is_empty(), "{own:?}");
}

#[test]
fn undone_sign_in_is_not_matched_again() {
    let mut world = world(7);
    run(&mut world, user(1, None));
    run(&mut world, [enter(1, MIA), open(2), enter(2, MIA), say(2, Party::Visitor, 1, "Hello"), sign_in(2, 1)]);
    run(&mut world, [customer(2, CustomerChange::Unmerge)]);
    assert_eq!(roots(&world, [2]), [2]);
    assert!(details(&mut world, 1).merged.is_empty());
}

#[test]
fn repeated_sign_ins_leave_room_for_other_members() {
    let mut world = world(7);
    run(&mut world, user(1, None));
    run(&mut world, [enter(1, MIA)]);
    for chat in (10..).take(CUSTOMER_MEMBERS_MAX) {
        run(&mut world, [open(chat), enter(chat, MIA), say(chat, Party::Visitor, 1, "Hello"), sign_in(chat, 1)]);
    }
    run(&mut world, [add(2, &[NOA]), link(2, 1)]);
    assert_eq!(roots(&world, [2]), [1]);
}

#[test]
fn migration_keeps_trust_and_drops_the_matches_of_format_6() {
    let mut world = world(6);
    let kim = ("email", "kim@home.example");
    run(&mut world, user(1, Some(MIA.1)));
    run(&mut world, [on_channel(2, "email", MIA), add(3, &[PHONE]), add(4, &[PHONE])]);
    run(&mut world, user(5, None));
    run(&mut world, [enter(5, NOA), on_channel(6, "email", NOA), open(7), enter(7, kim), add(8, &[kim])]);
    assert_eq!(roots(&world, [2, 4, 6, 7]), [1, 3, 5, 7]);
    scan(&mut world);
    run(&mut world, [Command::SetShardVersion { version: 7 }]);
    scan(&mut world);
    assert_eq!(roots(&world, [2, 3, 4, 6, 7]), [2, 3, 4, 5, 7]);
}

#[test]
fn migration_removes_the_copies_that_their_source_still_has() {
    let mut world = world(6);
    let merge = customer(2, CustomerChange::Merge { into: session(1) });
    run(&mut world, [add(1, &[PHONE]), add(2, &[MIA, PLAN, ("tier", "1")]), merge, add(1, &[("tier", "2")])]);
    run(&mut world, [Command::SetShardVersion { version: 7 }]);
    scan(&mut world);
    assert_eq!(Vec::from_iter(details(&mut world, 1).attributes.keys()), ["email", "phone", "plan", "tier"]);
    assert_eq!(
        world.shard.with_session(&world.rows, session(1), |one| one.attribute("plan").is_none()).unwrap(),
        Some(true)
    );
    run(&mut world, [customer(2, CustomerChange::Unmerge)]);
    assert_eq!(Vec::from_iter(details(&mut world, 1).attributes.keys()), ["phone", "tier"]);
    assert_eq!(roots(&world, [1, 2]), [1, 2]);
}

#[test]
fn user_takes_over_a_staff_link_unless_user_ids_differ() {
    for (other, root) in [(vec![add(3, &[NOA])], 1), (user(3, None), 3)] {
        let mut world = world(7);
        run(&mut world, user(1, None).into_iter().chain(other));
        run(&mut world, [open(2), say(2, Party::Visitor, 1, "Hello"), link(2, 3), sign_in(2, 1)]);
        assert_eq!(roots(&world, [3]), [root]);
    }
}

#[test]
fn sign_in_turns_no_match_into_a_staff_link() {
    let mut world = world(7);
    run(&mut world, user(1, None));
    run(&mut world, [on_channel(3, "email", NOA), open(2), say(2, Party::Visitor, 1, "Hello"), link(2, 3)]);
    run(&mut world, [enter(3, MIA), add(4, &[MIA])]);
    assert_eq!(roots(&world, [2, 3]), [4, 4]);
    run(&mut world, [sign_in(2, 1)]);
    assert_eq!(roots(&world, [3, 4]), [1, 1]);
    run(&mut world, [enter(3, NOA)]);
    assert_eq!(roots(&world, [3, 4]), [1, 4]);
}

#[test]
fn sign_in_ends_the_matches_that_the_chat_held_together() {
    let mut world = world(7);
    run(&mut world, user(1, None).into_iter().chain(user(3, None)));
    run(&mut world, [open(2), say(2, Party::Visitor, 1, "Hello"), enter(2, MIA), link(2, 3)]);
    run(&mut world, [on_channel(4, "email", MIA)]);
    assert_eq!(roots(&world, [2, 4]), [3, 3]);
    run(&mut world, [sign_in(2, 1)]);
    assert_eq!(roots(&world, [2, 4]), [1, 1]);
}

#[test]
fn sign_in_before_the_users_report_gives_nobody_to_another_user() {
    // The chat 2 is linked to the user 3 and matches the sender 4, or the other way around.
    let cases =
        [vec![on_channel(4, "email", MIA), link(2, 3)], vec![on_channel(4, "email", NOA), link(2, 4), enter(3, MIA)]];
    for others in cases {
        // The user's second command reports their ID.
        for at in [2, 1] {
            let mut world = world(7);
            run(&mut world, user(3, None).into_iter().chain([open(2), say(2, Party::Visitor, 1, "Hello")]));
            run(&mut world, others.iter().cloned().chain([enter(2, MIA)]));
            assert_eq!(roots(&world, [2, 4]), [3, 3]);
            let mut commands = user(1, None);
            commands.insert(at, sign_in(2, 1));
            run(&mut world, commands);
            assert_eq!(roots(&world, [1, 2, 3, 4]), [1, 1, 3, 1], "signed in at step {at} after {others:?}");
        }
    }
}

/// Applies the command, and returns whether its mails lead to a `Recheck` of this session.
fn rechecks(world: &mut World, command: Command, id: u128) -> bool {
    world.apply(command);
    let mut is_rechecked = false;
    while let Some((to, first, _)) = world.shard.outbox_targets().into_iter().next() {
        let (seq, message) = world.shard.outbox(&world.rows, to, first - 1, 1).unwrap().remove(0);
        is_rechecked |= message == Mail::Recheck { session: session(id) };
        world.apply(Command::DeliverMail { from: ONE, seq, message });
        world.apply(Command::OutboxAcked { to, upto: seq });
    }
    is_rechecked
}

#[test]
fn sign_in_rechecks_the_chat_when_it_reaches_the_user() {
    let mut world = world(7);
    run(&mut world, user(1, None).into_iter().chain([open(2), say(2, Party::Visitor, 1, "Hello")]));
    assert!(rechecks(&mut world, sign_in(2, 1), 2));
}

#[test]
fn member_who_leaves_rechecks_those_who_stay() {
    let mut world = world(7);
    run(&mut world, user(1, None));
    run(&mut world, [enter(1, MIA), add(3, &[MIA]), open(2), say(2, Party::Visitor, 1, "Hello"), link(2, 1)]);
    assert!(rechecks(&mut world, enter(3, NOA), 2));
    assert_eq!(roots(&world, [2, 3]), [1, 3]);
}
