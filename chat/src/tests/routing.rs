//! Tests of routing: teams, routes, skills, channels, priorities, overflow teams, sticky agents and offers. The test
//! sends all mail to one shard.

use super::world::*;
use crate::desk::SEAT_DEFAULT;
use crate::limits::{CHANNEL_MAX, OFFERS_PER_SEAT_MAX, REOFFER_DELAY_MS_MAX};
use crate::{Rejection, Reply};
use proto::ids::{AgentId, SessionId, ShardId, TeamId};
use proto::log::command::{Command, Mail};
use proto::model::desk::{
    Channel, Condition, Predicate, Route, RoutingRequest, SeatRules, SeatState, SiteRules, TeamRules,
};
use std::collections::BTreeMap;

const OTHER_SHARD: ShardId = ShardId(77);
pub(super) const SALES: TeamId = TeamId(1);
const CARE: TeamId = TeamId(2);

/// A desk under test. It tracks how many of its mails were read, and the last offer of each session.
pub(super) struct Desk {
    pub world: World,
    read: u64,
    offers: BTreeMap<u128, u64>,
}

impl Desk {
    pub(super) fn new() -> Desk {
        Desk { world: World::single_shard(), read: 0, offers: BTreeMap::new() }
    }

    fn send_mail(&mut self, message: Mail) {
        let seq = self.world.shard.last_applied_mail_seq(OTHER_SHARD) + 1;
        self.world.apply(Command::DeliverMail { from: OTHER_SHARD, seq, message });
    }

    pub(super) fn want(&mut self, id: u128, request: RoutingRequest) {
        self.send_mail(Mail::RequestAssignment {
            site: SITE,
            session: session(id),
            conversation: 1,
            request: Box::new(request),
        });
    }

    pub(super) fn done(&mut self, id: u128) {
        self.send_mail(Mail::ConversationClosed { site: SITE, session: session(id), conversation: 1, agent: None });
    }

    pub(super) fn state(&mut self, agent: u64, state: SeatState) {
        self.send_mail(Mail::AgentState { site: SITE, agent: AgentId(agent), state });
    }

    pub(super) fn team(&mut self, team: TeamId, rules: TeamRules) {
        let rules = Some(TeamRules { name: format!("team {team}"), ..rules });
        assert_eq!(self.world.reply(Command::PutTeam { site: SITE, team, rules }), Reply::Done);
    }

    pub(super) fn seat(&mut self, agent: u64, capacity: u32, teams: &[TeamId], skills: &[&str]) {
        let skills = skills.iter().map(|skill| (*skill).to_owned()).collect();
        let rules = SeatRules { capacity, teams: teams.to_vec(), skills, ..SEAT_DEFAULT };
        self.rules(agent, rules);
        self.state(agent, SeatState::Online);
    }

    fn rules(&mut self, agent: u64, rules: SeatRules) {
        let agent = AgentId(agent);
        assert_eq!(self.world.reply(Command::PutSeat { site: SITE, agent, rules }), Reply::Done);
    }

    fn answer(&mut self, make_command: impl Fn(AgentId, SessionId, u64) -> Command, agent: u64, id: u128) -> Reply {
        let offer = self.offers.get(&id).copied().unwrap_or(0);
        self.world.reply(make_command(AgentId(agent), session(id), offer))
    }

    pub(super) fn wait(&mut self, ms: u64) {
        self.world.now_ms += ms;
        self.world.apply(Command::Tick);
    }

    /// Returns the assignments (`true`) and offers (`false`) since the last call.
    pub(super) fn assignments(&mut self) -> Vec<(u128, u64, bool)> {
        let mails = self.world.shard.outbox(&self.world.rows, ONE, self.read, usize::MAX).unwrap();
        self.read += mails.len() as u64;
        let parse = |(_, mail)| match mail {
            Mail::Assign { session, agent, .. } => Some((session.0, agent.0, true)),
            Mail::Offered { session, agent, offer, .. } => {
                self.offers.insert(session.0, offer);
                Some((session.0, agent.0, false))
            }
            _ => None,
        };
        mails.into_iter().filter_map(parse).collect()
    }

    pub(super) fn queued(&self) -> u64 {
        self.world.shard.desk(&self.world.rows, SITE).unwrap().queue_len
    }
}

pub(super) fn for_team(team: TeamId) -> RoutingRequest {
    RoutingRequest { team: Some(team), ..RoutingRequest::default() }
}

fn accept(agent: AgentId, session: SessionId, offer: u64) -> Command {
    Command::Accept { site: SITE, agent, session, offer }
}

fn decline(agent: AgentId, session: SessionId, offer: u64) -> Command {
    Command::Decline { site: SITE, agent, session, offer }
}

fn take(agent: AgentId, session: SessionId, _: u64) -> Command {
    Command::Take { site: SITE, agent, session, conversation: 1 }
}

#[test]
fn conversation_goes_to_the_least_loaded_agent_of_its_team() {
    let mut desk = Desk::new();
    desk.team(SALES, TeamRules::default());
    desk.team(CARE, TeamRules::default());
    desk.seat(1, 2, &[SALES], &[]);
    desk.seat(2, 8, &[SALES, CARE], &[]);
    desk.seat(3, 2, &[CARE], &[]);
    (1..=6).for_each(|id| desk.want(id, for_team(SALES)));
    // The relative load counts, not the number: one of two conversations equals four of eight.
    assert_eq!(desk.assignments().iter().map(|entry| entry.1).collect::<Vec<_>>(), [2, 2, 1, 2, 2, 2]);
    (7..=12).for_each(|id| desk.want(id, for_team(SALES)));
    assert_eq!(desk.assignments().len(), 4, "agent 3 is in another team, which takes no overflow");
    assert_eq!(desk.queued(), 2);
    // After the team is removed, any agent can take its conversations, so the queued ones are assigned at once.
    assert_eq!(desk.world.reply(Command::PutTeam { site: SITE, team: SALES, rules: None }), Reply::Done);
    assert_eq!(desk.assignments(), [(11, 3, true), (12, 3, true)]);
}

#[test]
fn overflow_team_takes_conversations_of_a_full_team() {
    let mut desk = Desk::new();
    desk.team(SALES, TeamRules::default());
    desk.team(CARE, TeamRules { helps: true, ..TeamRules::default() });
    desk.seat(1, 1, &[SALES], &[]);
    desk.seat(2, 1, &[CARE], &[]);
    (1..=3).for_each(|id| desk.want(id, for_team(SALES)));
    assert_eq!(desk.assignments(), [(1, 1, true), (2, 2, true)]);
    desk.want(4, for_team(CARE));
    desk.done(2);
    assert_eq!(desk.assignments(), [(4, 2, true)], "the agent's own team comes first, however long others have waited");
    desk.done(4);
    assert_eq!(desk.assignments(), [(3, 2, true)]);
}

#[test]
fn routes_match_page_data_and_the_rest_is_distributed_by_hash() {
    let mut desk = Desk::new();
    let hashed = TeamRules { hashed: true, ..TeamRules::default() };
    desk.team(SALES, hashed.clone());
    desk.team(CARE, hashed);
    let when = |fact: &str, test| Condition { fact: fact.into(), test };
    let route = Route {
        when: vec![
            when("page", Predicate::StartsWith("/shop".into())),
            when("language", Predicate::Is(vec!["de".into(), "fr".into()])),
        ],
        team: Some(SALES),
        skills: vec!["shoes".into()],
        priority: 3,
    };
    let removed_team = Route { team: Some(TeamId(9)), ..Route::default() };
    let rules = SiteRules { routes: vec![removed_team, route], ..SiteRules::default() };
    assert_eq!(desk.world.reply(Command::PutSite { site: SITE, rules }), Reply::Done);
    desk.seat(1, 500, &[SALES], &["shoes"]);
    desk.seat(2, 500, &[CARE], &[]);
    let facts = |page: &str, language: &str| RoutingRequest {
        facts: vec![("page".into(), page.into()), ("language".into(), language.into())],
        ..RoutingRequest::default()
    };
    (1..=20).for_each(|id| desk.want(id, facts("/shop/shoes", "fr")));
    assert!(desk.assignments().iter().all(|entry| entry.1 == 1));
    (21..=220).for_each(|id| desk.want(id, facts("/help", "fr")));
    let first = desk.assignments();
    let sales = first.iter().filter(|entry| entry.1 == 1).count();
    assert!((70..130).contains(&sales), "{sales} of 200");
    // A visitor who returns gets the same team.
    (21..=220).for_each(|id| desk.done(id));
    for id in 21..=220 {
        desk.send_mail(Mail::RequestAssignment {
            site: SITE,
            session: session(id),
            conversation: 2,
            request: Box::default(),
        });
    }
    assert_eq!(desk.assignments(), first);
}

#[test]
fn routes_match_encoded_urls_from_version_3() {
    let mut desk = Desk::new();
    desk.team(SALES, TeamRules::default());
    desk.team(CARE, TeamRules::default());
    let shoes = Condition { fact: "page".into(), test: Predicate::StartsWith("https://shop.example/鞋".into()) };
    let route = Route { when: vec![shoes], team: Some(SALES), ..Route::default() };
    let others = Route { team: Some(CARE), ..Route::default() };
    let rules = SiteRules { routes: vec![route, others], ..SiteRules::default() };
    assert_eq!(desk.world.reply(Command::PutSite { site: SITE, rules }), Reply::Done);
    desk.seat(1, 100, &[SALES], &[]);
    desk.seat(2, 100, &[CARE], &[]);
    let request_from_page =
        |page: &str| RoutingRequest { facts: vec![("page".into(), page.into())], ..RoutingRequest::default() };
    let encoded = "https://shop.example/%E9%9E%8B/1";
    desk.want(1, request_from_page("https://shop.example/鞋/1"));
    desk.want(2, request_from_page(encoded));
    desk.world.apply(Command::SetShardVersion { version: 2 });
    desk.want(3, request_from_page(encoded));
    assert_eq!(desk.assignments(), [(1, 1, true), (2, 2, true), (3, 2, true)]);
    desk.world.apply(Command::SetShardVersion { version: 3 });
    desk.want(4, request_from_page(encoded));
    desk.want(5, request_from_page("https://shop.example/%E5%B8%BD"));
    assert_eq!(desk.assignments(), [(4, 1, true), (5, 2, true)]);
}

#[test]
fn routes_ignore_case_from_version_7() {
    let mut desk = Desk::new();
    desk.team(SALES, TeamRules::default());
    desk.team(CARE, TeamRules::default());
    let billing = Condition { fact: "page".into(), test: Predicate::Contains("billing".into()) };
    let route = Route { when: vec![billing], team: Some(SALES), ..Route::default() };
    let others = Route { team: Some(CARE), ..Route::default() };
    let rules = SiteRules { routes: vec![route, others], ..SiteRules::default() };
    assert_eq!(desk.world.reply(Command::PutSite { site: SITE, rules }), Reply::Done);
    desk.seat(1, 100, &[SALES], &[]);
    desk.seat(2, 100, &[CARE], &[]);
    let facts = vec![("page".to_owned(), "https://shop.example/Account/Billing".to_owned())];
    for (version, id, agent) in [(6, 1, 2), (7, 2, 1)] {
        desk.world.apply(Command::SetShardVersion { version });
        desk.want(id, RoutingRequest { facts: facts.clone(), ..RoutingRequest::default() });
        assert_eq!(desk.assignments(), [(id, agent, true)], "version {version}");
    }
}

#[test]
fn channel_condition_ignores_a_page_fact_of_the_same_name() {
    let mut desk = Desk::new();
    desk.team(SALES, TeamRules::default());
    desk.team(CARE, TeamRules::default());
    let when = vec![Condition { fact: "channel".into(), test: Predicate::Is(vec!["app".into()]) }];
    let route = Route { when, team: Some(SALES), ..Route::default() };
    let rules = SiteRules { routes: vec![route], ..SiteRules::default() };
    assert_eq!(desk.world.reply(Command::PutSite { site: SITE, rules }), Reply::Done);
    desk.seat(1, 500, &[CARE], &[]);
    desk.want(1, RoutingRequest { channel: Channel::APP, ..RoutingRequest::default() });
    desk.want(2, RoutingRequest { facts: vec![("channel".into(), "app".into())], ..RoutingRequest::default() });
    assert_eq!(
        desk.assignments().iter().map(|entry| entry.0).collect::<Vec<_>>(),
        [2],
        "conversation 1 waits for the other team"
    );
}

#[test]
fn skill_and_channel_requirements_do_not_block_the_queue() {
    let mut desk = Desk::new();
    let skilled = |skills: &[&str]| RoutingRequest {
        skills: skills.iter().map(|skill| (*skill).to_owned()).collect(),
        ..RoutingRequest::default()
    };
    let channel = |channel| RoutingRequest { channel: Channel(channel), ..RoutingRequest::default() };
    desk.seat(1, 3, &[], &["en"]);
    desk.want(1, skilled(&["zh"]));
    desk.want(2, skilled(&["en"]));
    desk.want(3, RoutingRequest::default());
    assert_eq!(desk.assignments(), [(2, 1, true), (3, 1, true)]);
    desk.seat(2, 1, &[], &["en", "zh"]);
    assert_eq!(desk.assignments(), [(1, 2, true)]);
    let rules = SeatRules { capacity: 3, channels: vec![(Channel(5), 1)], ..SEAT_DEFAULT };
    desk.rules(3, rules);
    desk.state(3, SeatState::Online);
    desk.state(1, SeatState::Busy);
    (4..=5).for_each(|id| desk.want(id, channel(5)));
    (6..=8).for_each(|id| desk.want(id, channel(0)));
    assert_eq!(desk.assignments(), [(4, 3, true), (6, 3, true), (7, 3, true)]);
    desk.done(6);
    assert_eq!(desk.assignments(), [(8, 3, true)], "conversation 5 must wait, because its channel is at its limit");
    desk.done(4);
    assert_eq!(desk.assignments(), [(5, 3, true)]);
}

#[test]
fn unknown_channel_counts_as_web() {
    let mut desk = Desk::new();
    desk.world.apply(Command::SetShardVersion { version: crate::earlier::OldFeature::MoreChannels.since() });
    let channel = |channel| RoutingRequest { channel: Channel(channel), ..RoutingRequest::default() };
    let rules = SeatRules { capacity: 3, channels: vec![(Channel(CHANNEL_MAX), 1)], ..SEAT_DEFAULT };
    desk.rules(3, rules);
    desk.state(3, SeatState::Online);
    (1..=2).for_each(|id| desk.want(id, channel(CHANNEL_MAX + 1)));
    assert_eq!(desk.assignments(), [(1, 3, true), (2, 3, true)], "the last channel's limit of one must not apply");
}

#[test]
fn queue_is_served_by_priority_then_by_age() {
    let mut desk = Desk::new();
    let urgent = |priority| RoutingRequest { priority, ..RoutingRequest::default() };
    for (id, priority) in [(1, 0), (2, 1), (3, 0), (4, 2), (5, 1)] {
        desk.want(id, urgent(priority));
    }
    desk.seat(1, 5, &[], &[]);
    assert_eq!(desk.assignments().iter().map(|entry| entry.0).collect::<Vec<_>>(), [4, 2, 5, 1, 3]);
}

#[test]
fn returning_visitor_gets_the_same_agent_if_available() {
    let mut desk = Desk::new();
    let rules = SiteRules { sticky_ms: 60_000, ..SiteRules::default() };
    assert_eq!(desk.world.reply(Command::PutSite { site: SITE, rules }), Reply::Done);
    (1..=3).for_each(|agent| desk.seat(agent, 2, &[], &[]));
    let now = desk.world.now_ms;
    let returning = |closed_ms| RoutingRequest { last: Some((AgentId(3), closed_ms)), ..RoutingRequest::default() };
    desk.want(1, returning(now));
    desk.want(2, returning(now));
    assert_eq!(desk.assignments(), [(1, 3, true), (2, 3, true)]);
    desk.want(3, returning(now));
    assert_eq!(desk.assignments(), [(3, 1, true)], "the previous agent is at capacity");
    desk.done(1);
    desk.state(3, SeatState::Offline);
    desk.want(4, returning(now));
    assert_eq!(desk.assignments(), [(4, 2, true)], "the previous agent is offline");
    desk.state(3, SeatState::Online);
    desk.done(3);
    desk.world.now_ms += 60_000;
    desk.want(5, returning(now));
    assert_eq!(
        desk.assignments(),
        [(5, 3, true)].map(|(id, _, is_assigned)| (id, 1, is_assigned)),
        "stickiness has expired, so the least loaded agent is chosen"
    );
}

#[test]
fn offer_goes_to_one_agent_at_a_time_and_the_first_answer_wins() {
    let mut desk = Desk::new();
    desk.team(SALES, TeamRules { accept_ms: 30_000, ..TeamRules::default() });
    desk.seat(1, 1, &[SALES], &[]);
    desk.seat(2, 1, &[SALES], &[]);
    desk.want(1, for_team(SALES));
    assert_eq!(desk.assignments(), [(1, 1, false)]);
    assert_eq!(desk.answer(accept, 2, 1), Reply::Rejected(Rejection::OfferGone));
    assert_eq!(desk.answer(take, 2, 1), Reply::Rejected(Rejection::OfferGone));
    assert_eq!(desk.answer(accept, 1, 1), Reply::Done);
    assert_eq!(desk.answer(accept, 1, 1), Reply::Done, "a retry succeeds");
    assert_eq!(desk.assignments(), [(1, 1, true)]);
    // A declined conversation goes to another agent. If there is none, it is set aside for a while, and those behind it
    // are served.
    (2..=3).for_each(|id| desk.want(id, for_team(SALES)));
    assert_eq!((desk.assignments(), desk.queued()), (vec![(2, 2, false)], 1));
    assert_eq!(desk.answer(decline, 2, 2), Reply::Done);
    assert_eq!((desk.assignments(), desk.queued()), (vec![(3, 2, false)], 1));
    desk.answer(accept, 2, 3);
    desk.done(3);
    desk.wait(REOFFER_DELAY_MS_MAX - 100);
    assert_eq!(desk.assignments(), [(3, 2, true)]);
    desk.wait(100);
    assert_eq!(desk.assignments(), [(2, 2, false)]);
    let stale = desk.offers[&2];
    desk.done(1);
    desk.answer(decline, 2, 2);
    assert_eq!(desk.assignments(), [(2, 1, false)]);
    // An offer that is not answered in time goes to the next agent. The one who missed it is away until they choose
    // another state.
    desk.wait(29_000);
    assert_eq!(desk.assignments(), []);
    desk.wait(1_000);
    assert_eq!(desk.assignments(), [(2, 2, false)]);
    let late = |make_command: fn(AgentId, SessionId, u64) -> Command| make_command(AgentId(2), session(2), stale);
    assert_eq!(desk.world.reply(late(accept)), Reply::Rejected(Rejection::OfferGone), "the offer is outdated");
    assert_eq!((desk.world.reply(late(decline)), desk.assignments()), (Reply::Done, vec![]));
    desk.want(4, for_team(SALES));
    assert_eq!((desk.assignments(), desk.queued()), (vec![], 1));
    desk.state(1, SeatState::Online);
    assert_eq!(desk.assignments(), [(4, 1, false)]);
    // An agent who goes offline loses offers, but keeps conversations.
    assert_eq!(desk.answer(accept, 2, 2), Reply::Done);
    desk.state(1, SeatState::Offline);
    desk.state(2, SeatState::Offline);
    assert_eq!((desk.assignments(), desk.queued()), (vec![(2, 2, true)], 1));
    assert_eq!(desk.answer(accept, 1, 4), Reply::Rejected(Rejection::OfferGone));
}

#[test]
fn agent_can_take_queued_conversations_up_to_capacity() {
    let mut desk = Desk::new();
    desk.team(SALES, TeamRules::default());
    desk.seat(1, 1, &[CARE], &[]);
    (1..=2).for_each(|id| desk.want(id, for_team(SALES)));
    assert_eq!((desk.assignments(), desk.queued()), (vec![], 2));
    assert_eq!(desk.answer(take, 1, 2), Reply::Done);
    assert_eq!(desk.answer(take, 1, 2), Reply::Done, "a retry succeeds");
    assert_eq!(desk.answer(take, 1, 1), Reply::Rejected(Rejection::SeatFull));
    assert_eq!(desk.answer(take, 9, 1), Reply::Rejected(Rejection::AgentNotOnline));
    assert_eq!((desk.assignments(), desk.queued()), (vec![(2, 1, true)], 1));
}

#[test]
fn invalid_rules_are_rejected_and_change_nothing() {
    let mut desk = Desk::new();
    let team = |team, name: &str| Command::PutTeam {
        site: SITE,
        team: TeamId(team),
        rules: Some(TeamRules { name: name.into(), ..TeamRules::default() }),
    };
    let seat = |rules| Command::PutSeat { site: SITE, agent: AgentId(1), rules };
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
    let route = |test| Command::PutSite {
        site: SITE,
        rules: SiteRules {
            routes: vec![Route { when: vec![Condition { fact: "page".into(), test }], ..Route::default() }],
            ..SiteRules::default()
        },
    };
    for command in [
        team(0, "everybody"),
        team(u32::MAX, "helpers"),
        team(1, ""),
        team(1, "a\nb"),
        team(1, &"x".repeat(257)),
        seat(SeatRules { capacity: 10_001, ..SEAT_DEFAULT }),
        seat(SeatRules { teams: vec![CARE, SALES], ..SEAT_DEFAULT }),
        seat(SeatRules { skills: names(&["zh", "en"]), ..SEAT_DEFAULT }),
        seat(SeatRules { skills: names(&["en", "en"]), ..SEAT_DEFAULT }),
        seat(SeatRules { channels: vec![(Channel(1), 1), (Channel(1), 2)], ..SEAT_DEFAULT }),
        seat(SeatRules { channels: vec![(Channel(16), 1)], ..SEAT_DEFAULT }),
        seat(SeatRules { teams: vec![TeamId(0)], ..SEAT_DEFAULT }),
        seat(SeatRules { teams: vec![TeamId(u32::MAX)], ..SEAT_DEFAULT }),
        route(Predicate::Is(names(&["b", "a"]))),
        route(Predicate::Contains(String::new())),
        route(Predicate::Matches(names(&[""]))),
        route(Predicate::Any(0)),
    ] {
        let reply = desk.world.reply(command.clone());
        assert!(matches!(reply, Reply::Rejected(Rejection::RulesInvalid(_))), "{command:?}: {reply:?}");
    }
    let view = desk.world.shard.desk(&desk.world.rows, SITE).unwrap();
    assert_eq!((view.seats.len(), view.teams.len()), (0, 0));
}

#[test]
fn accepting_an_offer_immediately_brings_the_next_one() {
    let mut desk = Desk::new();
    desk.team(SALES, TeamRules { accept_ms: 30_000, ..TeamRules::default() });
    desk.seat(1, 100, &[SALES], &[]);
    (1..=18).for_each(|id| desk.want(id, for_team(SALES)));
    assert_eq!((desk.assignments().len(), desk.queued()), (OFFERS_PER_SEAT_MAX, 2));
    assert_eq!(desk.answer(accept, 1, 5), Reply::Done);
    assert_eq!((desk.assignments(), desk.queued()), (vec![(5, 1, true), (17, 1, false)], 1));
}

#[test]
fn conversations_that_arrive_during_a_long_drain_are_served() {
    let mut desk = Desk::new();
    (1..=700).for_each(|id| desk.want(id, RoutingRequest::default()));
    desk.seat(1, 2_000, &[], &[]);
    // The desk's mails to itself are delivered one by one. In between, urgent conversations arrive.
    for id in 701..=710 {
        desk.want(id, RoutingRequest { priority: 9, ..RoutingRequest::default() });
        desk.world.deliver_one();
    }
    desk.world.deliver_all();
    assert_eq!(desk.queued(), 0);
    desk.world.shard.check_desk(SITE, &std::collections::BTreeSet::new());
}

#[test]
fn stale_team_and_seat_updates_are_refused() {
    let team = |value: u32, before: Option<u32>| {
        let rules = |accept_ms| Box::new(TeamRules { name: "sales".into(), accept_ms, ..TeamRules::default() });
        Command::PutTeamIfUnchanged { site: SITE, team: SALES, rules: rules(value), before: before.map(rules) }
    };
    let seat = |value: u32, before: Option<u32>| {
        let rules = |capacity| Box::new(SeatRules { capacity, ..SEAT_DEFAULT });
        Command::PutSeatIfUnchanged { site: SITE, agent: AgentId(1), rules: rules(value), before: before.map(rules) }
    };
    let mut desk = Desk::new();
    for (value, before, is_stored) in [
        (1_000, None, true),
        (1_000, None, true),
        (2_000, None, false),
        (2_000, Some(1_000), true),
        (3_000, Some(1_000), false),
        (3_000, Some(2_000), true),
    ] {
        let expected = if is_stored { Reply::Done } else { Reply::Rejected(Rejection::Changed) };
        assert_eq!(desk.world.reply(team(value, before)), expected);
        assert_eq!(desk.world.reply(seat(value, before)), expected);
    }
}
