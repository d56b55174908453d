//! Tests that lists, routes and reports know an email's mailbox, the order by due time, and agents' load.

use super::continuation::mark;
use super::inbox::{ALL, list};
use super::reports::{agent, all};
use super::reports_sla::{ANN, MINUTE_MS, VISITOR, outcomes, set_sla};
use super::world::*;
use crate::inbox::entry::InboxEntry;
use crate::state::rows::InboxRow;
use crate::{InboxFilter, InboxOrder, ListDetails, mailbox_id};
use proto::codec::encode;
use proto::ids::{AgentId, TeamId, VisitorId};
use proto::log::command::Command;
use proto::model::channel::{ChannelChange, ReplyAddress};
use proto::model::desk::{About, Channel, Condition, Predicate, Route, SiteRules, TeamRules};
use proto::model::ticket::TicketChange;
use proto::peer::report::ReportKind;
use proto::peer::search::Standing;

const BILLING: TeamId = TeamId(7);

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let row = InboxRow {
        last_ms: 300,
        waiting_since_ms: 0,
        standing: Standing::Snoozed,
        agent: Some(AgentId(4)),
        team: None,
        labels: Vec::new(),
        channel: Channel::EMAIL,
        score: 0,
        search_text: "lin".into(),
    };
    vec![("inbox entry", encode(&InboxEntry { row, mailbox: Some("care".into()), is_waiting_for_customer: true }))]
}

/// Ann is online.
fn site(version: u16) -> World {
    let mut world = World::single_shard();
    let setup = [Command::SetShardVersion { version }, login(ANN), presence(ANN, true), set_sla(None)];
    world.play(false, setup.map(|command| (1, command)));
    world
}

fn email(world: &mut World, minute: u64, id: u128, mailbox: &str, subject: &str) {
    let to = ReplyAddress { address: "m@a.org".into(), thread: subject.into(), is_verified: true };
    let change = ChannelChange::Open { visitor: VisitorId(id), channel: Channel::EMAIL, to, facts: Vec::new() };
    let link = Command::Channel { session: session(id), site: SITE, account: mailbox.into(), change: Box::new(change) };
    world.play(false, [(minute, link), (minute, say(id, VISITOR, 1, "hello"))]);
}

#[test]
fn lists_and_counts_know_the_mailbox_also_of_rows_from_version_5() {
    for version in [5, 6] {
        let mut world = site(version);
        for (id, mailbox) in [(1, "care"), (2, "billing"), (3, "care"), (4, "billing")] {
            email(&mut world, 1, id, mailbox, "Hello");
        }
        let wait = mark(1, agent(ANN), TicketChange::Wait { seen: 9 });
        world.play(false, [(2, close(3, agent(ANN))), (2, close(4, agent(ANN))), (3, wait)]);
        for is_stored in [false, true] {
            if is_stored {
                world.checkpoint_and_evict();
            }
            let care = InboxFilter { mailbox: Some("care".into()), ..ALL };
            for limit in [1, 9] {
                assert_eq!(list(&world, &care, InboxOrder::Activity, limit), [1, 3], "version {version}");
            }
            let waiting = InboxFilter { waiting_for_customer: true, ..ALL };
            assert_eq!(list(&world, &waiting, InboxOrder::Activity, 9), [1]);
            let counts = world.shard.inbox_reader(SITE).counts(&world.rows).unwrap();
            let mut counts: Vec<_> =
                counts.iter().map(|one| (one.mailbox.as_deref(), one.count, one.waiting_for_customer)).collect();
            counts.sort_unstable();
            assert_eq!(counts, [(Some("billing"), 1, 0), (Some("care"), 1, 1)]);
        }
        let details = ListDetails { mailbox: Some("care".into()), resolved_by: Some(AgentId(ANN)), received_ms: None };
        assert_eq!(world.shard.list_details(&world.rows, session(3)).unwrap(), details);
    }
}

#[test]
fn due_order_puts_an_early_deadline_before_a_long_wait() {
    let mut world = site(6);
    email(&mut world, 1, 1, "care", "Hello");
    email(&mut world, 1, 2, "care", "Hello");
    let answer = |id| (2, say(id, agent(ANN), 1, "answer"));
    world.play(false, [answer(1), answer(2), (3, say(1, VISITOR, 2, "and the poles?"))]);
    email(&mut world, 4, 3, "care", "Hello");
    world.checkpoint_and_evict();
    assert_eq!(list(&world, &ALL, InboxOrder::Wait, 1), [1, 3, 2]);
    assert_eq!(list(&world, &ALL, InboxOrder::Due, 1), [3, 1, 2]);
}

#[test]
fn routes_match_an_emails_mailbox_and_subject_but_no_page_fact() {
    let mut world = site(6);
    let when = vec![
        Condition { fact: "email.mailbox".into(), test: Predicate::Is(vec!["billing".into()]) },
        Condition { fact: "email.subject".into(), test: Predicate::Contains("Счёт".into()) },
    ];
    let routes = vec![Route { when, team: Some(BILLING), skills: Vec::new(), priority: 0 }];
    let team = Some(TeamRules { name: "Billing".into(), ..TeamRules::default() });
    let facts = vec![("email.mailbox".into(), "billing".into()), ("email.subject".into(), "Счёт".into())];
    let steps = [
        Command::PutTeam { site: SITE, team: BILLING, rules: team },
        Command::PutSite { site: SITE, rules: SiteRules { routes, ..SiteRules::default() } },
        open(4),
        Command::SetVisitorInfo { session: session(4), about: About { facts, ..About::default() } },
        say(4, VISITOR, 1, "hello"),
    ];
    world.play(false, steps.map(|command| (1, command)));
    email(&mut world, 1, 1, "billing", "Re: СЧЁТ 4471");
    email(&mut world, 1, 2, "billing", "Hello");
    email(&mut world, 1, 3, "care", "Счёт");
    assert_eq!([1, 2, 3, 4].map(|id| world.row_of(id).team), [Some(BILLING), None, None, None]);
}

#[test]
fn reports_count_by_mailbox_from_version_6() {
    for (version, counted) in [(5, 0), (6, 1)] {
        let mut world = site(version);
        email(&mut world, 1, 1, "care", "Hello");
        email(&mut world, 1, 2, "billing", "Hello");
        world.play(false, [(2, say(1, agent(ANN), 1, "answer")), (3, close(1, agent(ANN)))]);
        let care = all(&world, ReportKind::Mailbox, mailbox_id("care"));
        assert_eq!([care.opened, care.first_response.count, care.closed], [counted; 3]);
        assert_eq!(outcomes(&world, ReportKind::MailboxSla, mailbox_id("care")), [counted, 0, 0, 0]);
        assert_eq!(all(&world, ReportKind::Mailbox, mailbox_id("billing")).closed, 0);
    }
}

#[test]
fn load_counts_no_time_offline_from_version_6() {
    for (version, minutes) in [(5, 11), (6, 10)] {
        let mut world = site(version);
        email(&mut world, 1, 1, "care", "Hello");
        world.play(false, [(11, presence(ANN, false)), (12, presence(ANN, true))]);
        assert_eq!(all(&world, ReportKind::Agent, ANN).load_ms, minutes * MINUTE_MS, "version {version}");
    }
}
