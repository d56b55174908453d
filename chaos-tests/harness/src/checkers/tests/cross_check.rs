//! Compares the search in `wgl` with the `stateright` crate on thousands of small histories, using the same model.

use stateright::semantics::{ConsistencyTester, LinearizabilityTester, SequentialSpec};

use super::world::Rng;
use crate::checkers::holder::{Act, Call, HolderModel, Outcome, Seat, State};
use crate::checkers::wgl::{Answer, Effect, Model, TimedCall, search};

const HISTORIES: usize = 12_000;
const STEPS_MAX: u64 = 1_000_000;

#[derive(Clone, Debug)]
struct Spec(State);

impl SequentialSpec for Spec {
    type Op = Act;
    type Ret = bool;

    fn invoke(&mut self, act: &Act) -> bool {
        let after = self.0.after(*act);
        self.0 = after.unwrap_or(self.0);
        after.is_some()
    }

    fn is_valid_step(&mut self, act: &Act, is_ok: &bool) -> bool {
        if *is_ok { self.invoke(act) } else { self.0.refuses(*act) }
    }
}

/// One call of a random history.
struct RandomCall {
    act: Act,
    invoked: usize,
    returned: Option<(usize, bool)>,
}

/// Generates calls that start, take effect and return in random order, and then flips some of their results.
fn calls(rng: &mut Rng) -> Vec<RandomCall> {
    let mut state = State::Idle;
    let mut calls: Vec<(RandomCall, Option<bool>)> = Vec::new();
    let count = 3 + rng.roll(6);
    for now in 0..count * 9 {
        let (at, is_full) = (rng.roll(calls.len()), calls.len() >= count);
        match (rng.roll(3), calls.get_mut(at)) {
            (0, _) if !is_full => {
                let seat = Seat(rng.roll(2));
                let acts = [
                    Act::Open,
                    Act::Assign(seat),
                    Act::Move(seat),
                    Act::AgentSend(seat),
                    Act::AgentSend(seat),
                    Act::AgentClose(seat),
                    Act::Close,
                    Act::Release,
                ];
                calls.push((RandomCall { act: acts[rng.roll(acts.len())], invoked: now, returned: None }, None));
            }
            (1, Some((call, effect @ None))) => {
                let after = state.after(call.act);
                state = after.unwrap_or(state);
                *effect = Some(after.is_some());
            }
            (2, Some((call, Some(is_ok)))) if call.returned.is_none() => call.returned = Some((now, *is_ok)),
            _ => {}
        }
    }
    for (call, _) in &mut calls {
        if let Some((_, is_ok)) = &mut call.returned
            && rng.roll(3) == 0
        {
            *is_ok = !*is_ok;
        }
    }
    calls.into_iter().map(|(call, _)| call).collect()
}

fn check_with_wgl(calls: &[RandomCall]) -> Answer {
    let timed: Vec<_> = calls
        .iter()
        .map(|call| {
            let outcome = match call.returned {
                None => Outcome::Unknown,
                Some((_, true)) => Outcome::Ok,
                Some((_, false)) => Outcome::Refused,
            };
            let returned = call.returned.map(|(at, _)| at);
            TimedCall {
                call: Call { act: call.act, outcome },
                invoked: call.invoked,
                returned,
                effect: Effect::Anytime,
            }
        })
        .collect();
    search(&HolderModel, &timed, STEPS_MAX)
}

fn check_with_stateright(calls: &[RandomCall]) -> bool {
    let mut tester = LinearizabilityTester::new(Spec(State::Idle));
    let mut moments: Vec<(usize, usize, Option<bool>)> = Vec::new();
    for (thread, call) in calls.iter().enumerate() {
        moments.push((call.invoked, thread, None));
        moments.extend(call.returned.map(|(at, is_ok)| (at, thread, Some(is_ok))));
    }
    moments.sort_unstable();
    for (_, thread, moment) in moments {
        match moment {
            None => tester.on_invoke(thread, calls[thread].act).unwrap(),
            Some(is_ok) => tester.on_return(thread, is_ok).unwrap(),
        };
    }
    tester.is_consistent()
}

#[test]
fn search_agrees_with_stateright_on_small_histories() {
    let (mut good, mut bad, mut open) = (0, 0, 0);
    for seed in 0..HISTORIES as u64 {
        let calls = calls(&mut Rng::new(seed));
        let expected = check_with_stateright(&calls);
        match check_with_wgl(&calls) {
            Answer::Linearizable => assert!(expected, "seed {seed}: stateright finds no order"),
            Answer::NotLinearizable { .. } => assert!(!expected, "seed {seed}: stateright finds an order"),
            Answer::GaveUp => panic!("seed {seed}: the search gave up on a tiny history"),
        }
        open += usize::from(calls.iter().any(|call| call.returned.is_none()));
        if expected { good += 1 } else { bad += 1 }
    }
    println!("{good} good, {bad} bad, {open} with calls that never returned");
    assert!(good > HISTORIES / 5 && bad > HISTORIES / 5 && open > HISTORIES / 5, "{good} good, {bad} bad, {open} open");
}

/// A register. It is a second model for the search, which keeps the search independent of sessions.
struct Register;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Access {
    Write(u32),
    Read(u32),
}

impl Model for Register {
    type State = u32;
    type Call = Access;

    fn start(&self) -> u32 {
        0
    }

    fn step(&self, state: &u32, call: &Access) -> Option<u32> {
        match call {
            Access::Write(value) => Some(*value),
            Access::Read(value) => (state == value).then_some(*state),
        }
    }

    fn is_read(&self, call: &Access) -> bool {
        matches!(call, Access::Read(_))
    }
}

fn timed(call: Access, invoked: usize, returned: usize) -> TimedCall<Access> {
    TimedCall { call, invoked, returned: Some(returned), effect: Effect::Anytime }
}

#[test]
fn a_register_read_sees_the_last_or_a_concurrent_write() {
    let write = TimedCall { call: Access::Write(7), invoked: 1, returned: None, effect: Effect::Anytime };
    let both = |second| search(&Register, &[write.clone(), timed(Access::Read(7), 2, 3), second], STEPS_MAX);
    assert_eq!(both(timed(Access::Read(7), 4, 5)), Answer::Linearizable);
    assert_eq!(both(timed(Access::Read(0), 2, 5)), Answer::Linearizable);
    assert_eq!(both(timed(Access::Read(0), 4, 5)), Answer::NotLinearizable { stuck: 2 });
}

#[test]
fn an_effect_applies_only_within_its_windows() {
    let write = |times: &[(usize, usize)]| TimedCall {
        call: Access::Write(7),
        invoked: 1,
        returned: None,
        effect: Effect::Within(times.into()),
    };
    let read = timed(Access::Read(7), 5, 6);
    assert_eq!(search(&Register, &[write(&[(2, 3)]), read.clone()], STEPS_MAX), Answer::Linearizable);
    assert_eq!(search(&Register, &[write(&[(7, 9)]), read.clone()], STEPS_MAX), Answer::NotLinearizable { stuck: 1 });
    assert_eq!(search(&Register, &[write(&[]), read], STEPS_MAX), Answer::NotLinearizable { stuck: 1 });
}
