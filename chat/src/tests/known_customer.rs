//! Tests what routes, bots and rules see of a customer, and how far a sender is trusted.

use super::bots::{BOT, candidate};
use super::directory::{MIA, PHONE, add, customer, erase, on_channel, run, world};
use super::world::{SITE, World, close, open, say, session};
use crate::KnownCustomer;
use crate::limits::FACTS_MAX;
use proto::ids::{TeamId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::bot::BotCandidate;
use proto::model::customer::{CopiedAttributes, CustomerChange, SessionDetails, Trust};
use proto::model::desk::{About, Condition, Predicate, Route, SiteRules, TeamRules};
use proto::model::identity::SignedIdentity;
use std::collections::{BTreeMap, BTreeSet};

const VIP: TeamId = TeamId(2);

pub(super) fn gold(is_disclosed: bool) -> CopiedAttributes {
    CopiedAttributes { attributes: pairs(&[("plan", "gold")]), is_disclosed }
}

pub(super) fn share_gold() -> CustomerChange {
    CustomerChange::SetShared { by: Party::System, values: vec![("plan".into(), Some("gold".into()))] }
}

fn pairs(all: &[(&str, &str)]) -> BTreeMap<String, String> {
    all.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

fn is_gold() -> Condition {
    Condition { fact: "attribute.plan".into(), test: Predicate::Is(vec!["gold".into()]) }
}

/// Gold customers go to the team `VIP`. Nobody is online.
fn site(version: u16) -> World {
    let mut world = world(version);
    let team = Some(TeamRules { name: "VIP".into(), ..TeamRules::default() });
    let routes = vec![Route { when: vec![is_gold()], team: Some(VIP), skills: Vec::new(), priority: 0 }];
    let rules = SiteRules { routes, ..SiteRules::default() };
    run(&mut world, [Command::PutTeam { site: SITE, team: VIP, rules: team }, Command::PutSite { site: SITE, rules }]);
    world
}

#[expect(clippy::disallowed_methods, reason = "test data")]
fn sign_in(email: &str) -> [Command; 3] {
    let token = [1; 32];
    let identity = Box::new(SignedIdentity::from_proof("u1".into(), None, Some(email.into())));
    let visitor = VisitorId(1);
    [
        Command::Identify { session: session(1), site: SITE, visitor, token, proof: [2; 32], until_ms: u64::MAX },
        Command::SetIdentity { session: session(1), token, identity },
        add(1, &[("email", email)]),
    ]
}

fn report(facts: BTreeMap<String, String>) -> Command {
    let about = About { facts: facts.into_iter().collect(), ..About::default() };
    Command::SetVisitorInfo { session: session(1), about }
}

fn ask_gold_bot() -> Command {
    Command::SendOpening {
        session: session(1),
        device: "d".into(),
        n: 0,
        cid: "q".into(),
        text: "why?".into(),
        reply_to: None,
        attachments: Vec::new(),
        bots: vec![BotCandidate { when: vec![is_gold()], ..candidate(BOT) }].into(),
    }
}

fn details(world: &mut World) -> SessionDetails {
    world.checkpoint_and_evict();
    world.shard.session_details(&world.rows, SITE, session(1)).unwrap().unwrap()
}

/// Whether the conversation has the bot, and whether it waits for `VIP`.
fn treatment(world: &World) -> (bool, bool) {
    let view = world.shard.session(&world.rows, session(1)).unwrap().unwrap();
    (view.bot.is_some(), view.team == Some(VIP))
}

#[test]
fn page_fact_never_stands_in_for_an_attribute() {
    for (stored_in, asked_in, has_bot) in [(5, 5, true), (5, 6, false), (6, 6, false)] {
        let mut world = site(stored_in);
        let claim = report(pairs(&[("attribute.plan", "gold"), ("page", "/cart")]));
        run(&mut world, [open(1), claim, Command::SetShardVersion { version: asked_in }, ask_gold_bot()]);
        assert_eq!(treatment(&world), (has_bot, false), "versions {stored_in} and {asked_in}");
        assert_eq!(details(&mut world).facts["page"], "/cart");
        let context = world.shard.rule_context(&world.rows, session(1), Some(1)).unwrap().unwrap();
        assert!(!context.matches(&[is_gold()]));
    }
}

#[test]
fn routes_see_the_copy_and_bots_only_if_it_is_disclosed() {
    for is_disclosed in [false, true] {
        let mut world = site(6);
        run(&mut world, sign_in(MIA.1));
        let crowd = (0..FACTS_MAX).map(|number| (format!("a{number}"), String::new())).collect();
        run(&mut world, [report(crowd), customer(1, CustomerChange::Copy(gold(is_disclosed)))]);
        world.checkpoint_and_evict();
        run(&mut world, [ask_gold_bot()]);
        assert_eq!(treatment(&world), (is_disclosed, !is_disclosed));
    }
}

#[test]
fn shared_attribute_is_disclosed_only_to_a_verified_user_or_once_it_is_their_own() {
    let verify = |email: &str| customer(1, CustomerChange::VerifyEmail(Some(email.into())));
    let with_own_address = sign_in("noa@home.example").into_iter().chain([verify("noa@home.example")]).collect();
    for (next, is_disclosed) in [
        (Vec::new(), false),
        (vec![verify(MIA.1)], true),
        (vec![add(1, &[("plan", "gold")])], true),
        (with_own_address, false),
    ] {
        let mut world = site(6);
        run(&mut world, sign_in(MIA.1));
        run(&mut world, [customer(1, share_gold())]);
        run(&mut world, next);
        let own = details(&mut world);
        for known in [KnownCustomer::alone(&own), KnownCustomer::linked(&own, session(1), std::slice::from_ref(&own))] {
            assert_eq!(known.internal.value("plan"), Some("gold"));
            assert_eq!(known.disclosed.value("plan"), is_disclosed.then_some("gold"));
        }
        run(&mut world, [ask_gold_bot()]);
        assert_eq!(treatment(&world), (is_disclosed, !is_disclosed));
    }
}

#[test]
fn late_copy_reroutes_a_queued_conversation() {
    let mut world = site(6);
    run(&mut world, sign_in(MIA.1));
    run(&mut world, [say(1, Party::Visitor, 1, "Hello")]);
    assert_eq!(treatment(&world), (false, false));
    run(&mut world, [customer(1, CustomerChange::Copy(gold(false)))]);
    assert_eq!(treatment(&world), (false, true));
}

#[test]
fn signing_in_reroutes_a_queued_conversation() {
    let mut world = site(6);
    run(&mut world, sign_in(MIA.1));
    run(&mut world, [customer(1, CustomerChange::Copy(gold(false))), open(2), say(2, Party::Visitor, 1, "Hello")]);
    let token = world.shard.session(&world.rows, session(2)).unwrap().unwrap().tokens[0];
    run(&mut world, [Command::Merge { session: session(2), token, into: session(1) }]);
    assert_eq!(treatment(&world), (false, true));
}

#[test]
fn copy_yields_to_a_new_value_and_is_erased_for_good() {
    let copy = || customer(1, CustomerChange::Copy(gold(true)));
    let mut world = site(6);
    run(&mut world, [on_channel(1, "whatsapp", PHONE), copy()]);
    assert_eq!(details(&mut world).copy, gold(true));
    run(&mut world, [add(1, &[("plan", "free")])]);
    assert!(details(&mut world).copy.attributes.is_empty());
    run(&mut world, [copy(), say(1, Party::Visitor, 1, "Hello"), close(1, Party::System)]);
    assert!(details(&mut world).copy.attributes.is_empty());
    run(&mut world, [copy(), erase(1), copy()]);
    world.checkpoint_and_evict();
    assert_eq!(world.rows.count(b'w'), 0);
}

#[test]
fn copied_name_outlasts_a_close_but_not_an_erasure() {
    let copy = |attributes: &[(&str, &str)]| {
        customer(1, CustomerChange::Copy(CopiedAttributes { attributes: pairs(attributes), is_disclosed: false }))
    };
    let listed = |world: &World| world.shard.inbox_summary(&world.rows, session(1)).unwrap().unwrap().name;
    let mut world = site(6);
    run(&mut world, [on_channel(1, "whatsapp", PHONE), copy(&[("name", "Mia Park"), ("plan", "gold")])]);
    run(&mut world, [say(1, Party::Visitor, 1, "Hello"), close(1, Party::System)]);
    world.checkpoint_and_evict();
    assert_eq!(listed(&world).as_deref(), Some("Mia Park"));
    assert_eq!(details(&mut world).copy.attributes, pairs(&[("name", "Mia Park")]));
    run(&mut world, [erase(1), copy(&[("name", "Mia Park")])]);
    world.checkpoint_and_evict();
    assert_eq!(world.rows.count(b'w'), 0);
}

#[test]
fn token_verifies_only_the_address_that_it_names() {
    let verify = || customer(1, CustomerChange::VerifyEmail(Some(MIA.1.into())));
    let mut world = world(6);
    run(&mut world, sign_in(MIA.1));
    assert_eq!(details(&mut world).trust, Trust::Unverified);
    run(&mut world, [verify()]);
    assert_eq!(details(&mut world).trust, Trust::Verified);
    run(&mut world, sign_in("noa@home.example"));
    assert_eq!(details(&mut world).trust, Trust::Unverified);
    run(&mut world, [verify()]);
    assert_eq!(details(&mut world).trust, Trust::Unverified, "a late command verified another address");
}

#[test]
fn views_follow_the_trust_in_the_sender() {
    let mut world = world(6);
    run(&mut world, [open(1), say(1, Party::Visitor, 1, "Hello")]);
    let mut context = world.shard.rule_context(&world.rows, session(1), Some(1)).unwrap().unwrap();
    let root =
        [SessionDetails { attributes: pairs(&[("name", "Mia"), ("plan", "gold")]), ..SessionDetails::default() }];
    let conditions = [is_gold()];
    for (trust, internal, disclosed) in
        [(Trust::Verified, "Mia", "Mia"), (Trust::Unverified, "Mia", "mp77"), (Trust::Failed, "mp77", "mp77")]
    {
        let own = SessionDetails { trust, facts: pairs(&[("name", "mp77")]), ..SessionDetails::default() };
        context.customer = KnownCustomer::linked(&own, session(2), &root);
        assert_eq!(context.visitor_value("name").as_deref(), Some(internal));
        assert_eq!(context.disclosed_value("name").as_deref(), Some(disclosed));
        assert_eq!(context.matches(&conditions), trust != Trust::Failed);
        assert_eq!(context.matches_disclosed(&conditions, &BTreeSet::new()), trust == Trust::Verified);
        let copy = context.customer.copy_for(&own, &[is_gold().fact]);
        let attributes = if trust == Trust::Failed { BTreeMap::new() } else { root[0].attributes.clone() };
        assert_eq!(copy, CopiedAttributes { attributes, is_disclosed: trust == Trust::Verified });
    }
}

#[test]
fn merged_customers_name_does_not_replace_the_kept_one() {
    let kept = SessionDetails { trust: Trust::Verified, facts: pairs(&[("name", "Mia"), MIA]), ..Default::default() };
    let attributes = pairs(&[("name", "Accounts"), ("email", "pay@work.example"), ("plan", "gold")]);
    let members = [kept.clone(), SessionDetails { attributes, ..SessionDetails::default() }];
    let known = KnownCustomer::linked(&kept, session(1), &members);
    let values = ["name", "email", "plan"].map(|name| known.internal.value(name));
    assert_eq!(values, ["Mia", MIA.1, "gold"].map(Some));
    assert!(known.renamed_copy(&kept).attributes.is_empty());
}
