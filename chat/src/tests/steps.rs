//! Defines the steps that property tests combine into random scenarios.
//! Invariant: a step does not depend on the outcome of earlier steps.

use crate::desk::SEAT_DEFAULT;
use proptest::prelude::*;
use proto::ids::TeamId;
use proto::model::desk::{SeatRules, SeatState, TeamRules};

pub(super) const SHARDS: u32 = 3;
pub(super) const SESSIONS: u128 = 9;
pub(super) const AGENTS: u64 = 5;

#[derive(Debug, Clone)]
pub(super) enum Step {
    Say(u128),
    AgentSays(u128, u64),
    Close(u128, u8),
    /// An operator assigns the session to an agent.
    Reassign(u128, u64),
    Presence(u64, bool),
    /// The agent chooses their state.
    SetState(u64, SeatState),
    /// An agent accepts, declines or takes a session's open conversation.
    Answer(u128, u64, u8),
    Team(u32, Option<TeamRules>),
    /// Sets how long an agent may be absent before they lose their conversations.
    Site(u64),
    /// An agent or the system returns the conversation to the queue, for the given team or for its current one.
    Release(u128, Option<u64>, u32),
    /// The conversation's agent transfers it.
    Transfer(u128, u64),
    /// The conversation's agent snoozes it for this many milliseconds.
    Snooze(u128, u64),
    /// An agent reopens the last conversation.
    Reopen(u128, u64),
    /// The sites open or close.
    Hours(bool),
    Seat(u64, SeatRules),
    /// Time passes, and timers run.
    Wait(u64),
    /// Delivers up to `count` pending mails between two shards, and redelivers `again` earlier ones.
    Deliver {
        from: u32,
        to: u32,
        count: u64,
        again: u64,
    },
    Skip {
        from: u32,
        to: u32,
    },
    Acknowledge {
        from: u32,
        to: u32,
    },
    Checkpoint(u32),
    Evict(u32),
}

/// Generates steps for two teams, which may require offers to be accepted, and for seats with low capacity.
fn rule_step() -> impl Strategy<Value = Step> {
    let team = (any::<bool>(), prop_oneof![Just(0_u32), Just(20_000)], any::<bool>(), any::<bool>());
    let team = team.prop_map(|(exists, accept_ms, helps, hashed)| {
        exists.then(|| TeamRules { name: "team".into(), accept_ms, helps, hashed })
    });
    let teams =
        prop_oneof![Just(vec![]), Just(vec![TeamId(1)]), Just(vec![TeamId(2)]), Just(vec![TeamId(1), TeamId(2)])];
    let seat = (0..4_u32, teams).prop_map(|(capacity, teams)| SeatRules { capacity, teams, ..SEAT_DEFAULT });
    let states = prop_oneof![3 => Just(SeatState::Online), 1 => Just(SeatState::Busy), 1 => Just(SeatState::Away)];
    prop_oneof![
        1 => (1..3_u32, team).prop_map(|(team, rules)| Step::Team(team, rules)),
        2 => (0..AGENTS, seat).prop_map(|(agent, rules)| Step::Seat(agent, rules)),
        3 => (0..AGENTS, states).prop_map(|(agent, state)| Step::SetState(agent, state)),
        6 => (0..SESSIONS, 0..AGENTS, 0..4_u8)
            .prop_map(|(session, agent, choice)| Step::Answer(session, agent, choice)),
        3 => prop_oneof![Just(10), Just(900), Just(21_000)].prop_map(Step::Wait),
        1 => prop_oneof![Just(0), Just(5_000)].prop_map(Step::Site),
        3 => (0..SESSIONS, prop::option::of(0..AGENTS), 0..4_u32).prop_map(|(id, by, team)| Step::Release(id, by, team)),
        3 => (0..SESSIONS, 0..AGENTS).prop_map(|(id, to)| Step::Transfer(id, to)),
        3 => (0..SESSIONS, 1..30_000_u64).prop_map(|(id, ms)| Step::Snooze(id, ms)),
        2 => (0..SESSIONS, 0..AGENTS).prop_map(|(id, agent)| Step::Reopen(id, agent)),
        1 => any::<bool>().prop_map(Step::Hours),
    ]
}

/// Steps with teams, offers, breaks and timeouts.
pub(super) fn steps_with_rules() -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec(prop_oneof![3 => step(), 1 => rule_step()], 1..300)
}

fn step() -> impl Strategy<Value = Step> {
    let shard = || 1..=SHARDS;
    prop_oneof![
        8 => (0..SESSIONS).prop_map(Step::Say),
        3 => (0..SESSIONS, 0..AGENTS).prop_map(|(s, a)| Step::AgentSays(s, a)),
        5 => (0..SESSIONS, 0..7_u8).prop_map(|(s, by)| Step::Close(s, by)),
        4 => (0..AGENTS, any::<bool>()).prop_map(|(a, online)| Step::Presence(a, online)),
        24 => (shard(), shard(), 1..4_u64, 0..3_u64)
            .prop_map(|(from, to, count, again)| Step::Deliver { from, to, count, again }),
        2 => (shard(), shard()).prop_map(|(from, to)| Step::Skip { from, to }),
        4 => (shard(), shard()).prop_map(|(from, to)| Step::Acknowledge { from, to }),
        2 => shard().prop_map(Step::Checkpoint),
        2 => shard().prop_map(Step::Evict),
    ]
}

pub(super) fn steps_without_operator() -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec(step(), 1..250)
}

/// Steps with an operator who reassigns conversations among the agents of their site.
pub(super) fn steps() -> impl Strategy<Value = Vec<Step>> {
    let reassign_within_site =
        |(session, agent): (u128, u64)| Step::Reassign(session, agent * 2 + (session % 2) as u64);
    let step = prop_oneof![15 => step(), 1 => (0..SESSIONS, 0..AGENTS / 2).prop_map(reassign_within_site)];
    prop::collection::vec(step, 1..250)
}
