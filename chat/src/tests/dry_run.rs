//! Tests that a dry run predicts the real assignment.

use super::routing::{Desk, SALES};
use super::world::*;
use crate::Reply;
use crate::desk::{DryRun, TeamDryRun};
use fastrand::Rng;
use proto::ids::{AgentId, TeamId};
use proto::log::command::Command;
use proto::model::desk::{Condition, Predicate, Route, RoutingRequest, SeatState, SiteRules, TeamRules};

const TEAMS: [TeamId; 3] = [SALES, TeamId(2), TeamId(3)];
const SKILLS: [&str; 3] = ["de", "en", "zh"];

fn random_subset<T: Copy>(rng: &mut Rng, items: &[T]) -> Vec<T> {
    items.iter().copied().filter(|_| rng.bool()).collect()
}

fn dry_run(desk: &Desk, request: &RoutingRequest) -> DryRun {
    desk.world.shard.dry_run(&desk.world.rows, SITE, request).unwrap()
}

fn request_with_language(language: &str) -> RoutingRequest {
    RoutingRequest { facts: vec![("language".into(), language.into())], ..RoutingRequest::default() }
}

#[test]
fn dry_run_predicts_the_assigned_agent() {
    let (mut assignments, mut waits) = (0, 0);
    for seed in 0..40 {
        let mut rng = Rng::with_seed(seed);
        let mut desk = Desk::new();
        for team in TEAMS {
            desk.team(team, TeamRules { helps: rng.u8(..4) == 0, hashed: rng.bool(), ..TeamRules::default() });
        }
        let route = |language: &str, team: Option<TeamId>, skills: Vec<&str>| Route {
            when: vec![Condition { fact: "language".into(), test: Predicate::Is(vec![language.into()]) }],
            team,
            skills: skills.into_iter().map(str::to_owned).collect(),
            priority: 0,
        };
        let routes = vec![
            route("de", Some(SALES), random_subset(&mut rng, &SKILLS)),
            route("en", None, random_subset(&mut rng, &SKILLS)),
            // A route to a team that was removed is not used.
            route("zh", Some(TeamId(9)), Vec::new()),
        ];
        let rules = SiteRules { routes, ..SiteRules::default() };
        assert_eq!(desk.world.reply(Command::PutSite { site: SITE, rules }), Reply::Done);
        for agent in 1..=6 {
            let (teams, skills) = (random_subset(&mut rng, &TEAMS), random_subset(&mut rng, &SKILLS));
            desk.seat(agent, rng.u32(1..4), &teams, &skills);
        }
        for id in 1..=12 {
            let request = request_with_language(SKILLS[rng.usize(..3)]);
            let found = dry_run(&desk, &request);
            assert_eq!(found, dry_run(&desk, &request), "a dry run changes nothing");
            desk.want(id, request);
            let predicts = |agent: Option<u64>| found.teams.iter().any(|one| one.agent == agent.map(AgentId));
            match desk.assignments()[..] {
                [(_, agent, _)] => {
                    assert!(predicts(Some(agent)), "seed {seed}: {agent} got it, but the dry run predicted {found:?}");
                    assignments += 1;
                }
                [] => {
                    assert!(predicts(None), "seed {seed}: it was queued, but the dry run predicted {found:?}");
                    waits += 1;
                }
                ref several => panic!("seed {seed}: {several:?}"),
            }
        }
    }
    assert!(assignments > 100 && waits > 100, "{assignments} were assigned, {waits} were queued");
}

#[test]
fn dry_run_reports_the_route_and_whether_any_agent_is_eligible() {
    let mut desk = Desk::new();
    desk.team(SALES, TeamRules::default());
    let when = vec![Condition { fact: "language".into(), test: Predicate::Is(vec!["zh".into()]) }];
    let other = Route {
        when: vec![Condition { fact: "page".into(), test: Predicate::Contains("x".into()) }],
        ..Route::default()
    };
    let route = Route { when, team: Some(SALES), skills: vec!["zh".into()], priority: 0 };
    let rules = SiteRules { routes: vec![other, route], ..SiteRules::default() };
    assert_eq!(desk.world.reply(Command::PutSite { site: SITE, rules }), Reply::Done);
    let to_sales = |agent: Option<u64>, is_possible| DryRun {
        route: Some(1),
        teams: vec![TeamDryRun { team: Some(SALES), agent: agent.map(AgentId), is_possible }],
        closed: None,
    };
    desk.seat(1, 1, &[SALES], &["en"]);
    assert_eq!(dry_run(&desk, &request_with_language("zh")), to_sales(None, false), "nobody has the skill");
    desk.seat(2, 1, &[SALES], &["zh"]);
    assert_eq!(dry_run(&desk, &request_with_language("zh")), to_sales(Some(2), true));
    desk.want(1, request_with_language("zh"));
    desk.state(2, SeatState::Away);
    assert_eq!(
        dry_run(&desk, &request_with_language("zh")),
        to_sales(None, true),
        "the agent is full and away, but still eligible"
    );
    let to_all = TeamDryRun { team: None, agent: Some(AgentId(1)), is_possible: true };
    assert_eq!(dry_run(&desk, &request_with_language("en")), DryRun { route: None, teams: vec![to_all], closed: None });
}
