//! Tests that spam and merged conversations are not new ones, and that agents get the messages that waited for them.

use super::continuation::mark;
use super::reports::{act, agent, all, between, hourly_sums};
use super::reports_drilldown::assert_lists_match_figures;
use super::reports_sla::{ANN, MINUTE_MS, VISITOR, site};
use super::world::*;
use proto::ids::{AgentId, SiteId, TeamId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::action::Act;
use proto::model::desk::TeamRules;
use proto::model::ticket::TicketChange;
use proto::peer::report::ReportKind;

/// The session of a visitor who has signed in.
const OWN: u128 = 9;

fn spam(id: u128) -> Command {
    mark(id, Party::System, TicketChange::Spam(true))
}

fn reopen(cid: &str) -> Command {
    act(1, agent(ANN), cid, Act::Reopen { conversation: 1 })
}

/// `opened` and `reopened` of the site, which must equal those of its only team and channel.
fn openings(world: &World) -> (u64, u64) {
    assert_lists_match_figures(world);
    let counts = [ReportKind::Site, ReportKind::Team, ReportKind::Channel].map(|kind| all(world, kind, 0));
    let [site, team, channel] = counts.map(|metrics| (metrics.opened, metrics.reopened));
    assert_eq!([team, channel], [site; 2]);
    site
}

#[test]
fn spam_leaves_the_hour_in_which_it_opened_from_version_7() {
    for (version, opened) in [(6, 2), (7, 1)] {
        let mut world = site(version);
        world.play(true, [(20, say(1, VISITOR, 1, "watches")), (21, say(2, VISITOR, 1, "hello")), (90, spam(1))]);
        assert_eq!(openings(&world), (opened, 0));
        assert_eq!(between(&world, ReportKind::Site, 0..1, 0).opened, opened);
    }
}

#[test]
fn reopened_spam_is_new_until_it_has_been_resolved() {
    let mut world = site(7);
    world.play(true, [(1, say(1, VISITOR, 1, "hello")), (2, spam(1)), (3, reopen("a")), (4, spam(1))]);
    assert_eq!(openings(&world), (0, 0));
    let times = world.shard.conversation_times(&world.rows, SITE, session(1)).unwrap().unwrap();
    assert_eq!((times.from_visitors, times.resolved_ms), (1, None));
    world.play(true, [(5, reopen("b"))]);
    assert_eq!(openings(&world), (1, 0));
    world.play(true, [(6, close(1, Party::System)), (9, reopen("c")), (10, spam(1))]);
    assert_eq!(openings(&world), (1, 0));
    world.play(true, [(11, reopen("d"))]);
    assert_eq!(openings(&world), (1, 1));
}

#[test]
fn two_chats_that_a_sign_in_joins_count_once_and_not_as_spam() {
    for has_own_chat in [false, true] {
        let mut world = site(7);
        let identify = Command::Identify {
            session: session(OWN),
            site: SITE,
            visitor: VisitorId(OWN),
            token: [9; 32],
            proof: [9; 32],
            until_ms: u64::MAX,
        };
        world.play(true, [(1, identify), (2, say(1, VISITOR, 1, "hello"))]);
        world.play(true, has_own_chat.then(|| (3, say(OWN, VISITOR, 1, "hello"))));
        world.play(true, [(4, Command::Merge { session: session(1), token: [7; 32], into: session(OWN) })]);
        assert_eq!(openings(&world), (1, 0));
        world.play(true, [(5, spam(OWN))]);
        assert_eq!(openings(&world), (0, 0));
    }
}

#[test]
fn close_before_an_erasure_is_not_counted_from_version_7() {
    for (version, closed) in [(6, 1), (7, 0)] {
        let mut world = site(version);
        world.play(true, [(1, presence(ANN, true)), (2, say(1, VISITOR, 1, "hello"))]);
        let seen = world.shard.session(&world.rows, session(1)).unwrap().unwrap().head;
        let reason = crate::ERASURE_REASON.to_owned();
        let close = Command::CloseIfUnchanged { session: session(1), by: Party::System, seen, reason };
        world.play(true, [(3, close), (3, super::directory::erase(1))]);
        assert!(world.shard.session(&world.rows, session(1)).unwrap().unwrap().open.is_none());
        assert_eq!(all(&world, ReportKind::Site, 0).opened, 1);
        for metrics in [all(&world, ReportKind::Site, 0), all(&world, ReportKind::Agent, ANN)] {
            assert_eq!((metrics.closed, metrics.unanswered, metrics.abandoned), (closed, closed, 0));
        }
    }
}

#[test]
fn opening_moves_to_the_team_that_the_desk_chose() {
    let mut world = site(7);
    world.play(true, [(20, say(1, VISITOR, 1, "hello"))]);
    world.shard.routed(&world.rows, session(1), 1, TeamId(7)).unwrap();
    world.shard.roll_up(&world.rows).unwrap();
    let teams: Vec<_> = hourly_sums(&world, ReportKind::Team).iter().map(|sum| (sum.id, sum.metrics.opened)).collect();
    assert_eq!(teams, [(7, 1)]);
    world.play(true, [(30, spam(1))]);
    assert!(hourly_sums(&world, ReportKind::Team).is_empty());
}

#[test]
fn conversation_keeps_the_last_team_it_was_given_to_from_version_7() {
    let take = || Command::Reassign { session: session(1), agent: AgentId(ANN) };
    for (version, expected) in [(6, TeamId(0)), (7, TeamId(2))] {
        for last in [close(1, Party::System), take()] {
            let mut world = site(version);
            let rules = TeamRules { name: "two".into(), ..TeamRules::default() };
            world.apply(Command::PutTeam { site: SITE, team: TeamId(2), rules: Some(rules) });
            let transfer =
                Command::Release { session: session(1), by: agent(ANN), seen: u64::MAX, team: Some(TeamId(2)) };
            world.play(true, [(1, presence(ANN, true)), (2, say(1, VISITOR, 1, "hello")), (3, transfer), (4, last)]);
            let view = world.shard.session(&world.rows, session(1)).unwrap().unwrap();
            assert_eq!(view.team, Some(expected), "version {version}");
        }
    }
}

#[test]
fn erased_session_has_no_time_for_the_customers_timeline() {
    let mut world = site(7);
    let last_ms = |world: &World| world.shard.customer_last_ms(&world.rows, SITE, session(1)).unwrap();
    world.play(true, [(1, say(1, VISITOR, 1, "hello")), (2, close(1, Party::System))]);
    let customer = world.shard.customer(&world.rows, SITE, session(1)).unwrap().unwrap();
    assert_eq!(last_ms(&world), Some(customer.last_ms));
    world.play(true, [(3, super::directory::erase(1))]);
    assert_eq!(last_ms(&world), None);
}

#[test]
fn remembered_time_of_a_session_follows_its_changes() {
    let mut world = site(7);
    let last_ms = |world: &World, site: SiteId| world.shard.customer_last_ms(&world.rows, site, session(1)).unwrap();
    assert_eq!(last_ms(&world, SITE), None);
    for minute in 1..=3 {
        world.play(false, [(minute, say(1, VISITOR, minute, "hello"))]);
        assert_eq!(last_ms(&world, SITE), Some(minute * MINUTE_MS));
        world.checkpoint_and_evict();
        assert_eq!(last_ms(&world, SITE), Some(minute * MINUTE_MS));
        assert_eq!(last_ms(&world, SiteId(SITE.0 + 1)), None);
    }
}

#[test]
fn agent_gets_the_messages_from_the_queue_and_from_a_snooze() {
    for (version, expected) in [(6, 1), (7, 4)] {
        let mut world = site(version);
        let snooze = Act::Snooze { conversation: 1, until_ms: 3_600_000 };
        let steps = [
            (1, say(1, VISITOR, 1, "hello")),
            (2, say(1, VISITOR, 2, "anybody?")),
            (3, presence(ANN, true)),
            (4, say(1, VISITOR, 3, "at last")),
            (5, act(1, agent(ANN), "snooze", snooze)),
            (6, say(1, VISITOR, 4, "and now?")),
        ];
        world.play(true, steps);
        assert_eq!(all(&world, ReportKind::Site, 0).from_visitors, 4);
        assert_eq!(all(&world, ReportKind::Agent, ANN).from_visitors, expected);
        assert_eq!(all(&world, ReportKind::Team, 0).from_visitors, expected);
    }
}
