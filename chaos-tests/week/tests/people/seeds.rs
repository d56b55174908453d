//! Runs the selected seeds, and shrinks the steps of those that fail.

use crate::check::{Check, Checked};
use fastrand::Rng;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::panic::{AssertUnwindSafe, catch_unwind};

const SEEDS_DEFAULT: u64 = 1_000;
/// How many seeds are printed for each kind of failure.
const PRINTED_MAX: usize = 10;

#[derive(Debug, Clone)]
pub struct Step<A> {
    pub action: A,
    /// Seeds the delays of mail, the checkpoints and the restarts during this step, so that removing another step does
    /// not change them. With 0 there are none.
    pub noise: u32,
}

/// A kind of scenario.
pub struct Suite<A> {
    pub generate: fn(&mut Rng) -> Vec<A>,
    /// The seed decides which sessions share a shard.
    pub run: fn(u64, &[Step<A>]) -> Checked,
}

impl<A: Clone + Debug> Suite<A> {
    /// Panics with the shrunk steps of the first seed of each kind of failure.
    pub fn run_selected_seeds(&self) {
        let number = |name, default: u64| std::env::var(name).map_or(default, |text| text.parse().unwrap());
        let first = number("EVERDESK_FIRST_SEED", 0);
        let mut failed: BTreeMap<&'static str, Vec<u64>> = BTreeMap::new();
        for seed in first..first + number("EVERDESK_PEOPLE_SEEDS", SEEDS_DEFAULT) {
            if let Err(violation) = self.run_seed(seed) {
                failed.entry(violation.what).or_default().push(seed);
            }
        }
        let mut reports = Vec::new();
        for (what, seeds) in failed {
            let printed = &seeds[..seeds.len().min(PRINTED_MAX)];
            reports.push(format!("{what}: {} seeds, first {printed:?}\n{}", seeds.len(), self.shrink(seeds[0], what)));
        }
        assert!(reports.is_empty(), "{}", reports.join("\n\n"));
    }

    pub fn run_seed(&self, seed: u64) -> Checked {
        self.run_steps(seed, &self.steps(seed))
    }

    fn steps(&self, seed: u64) -> Vec<Step<A>> {
        let mut random = Rng::with_seed(seed);
        let actions = (self.generate)(&mut random);
        let calm_percent = [0, 30, 70][random.usize(..3)];
        let mut noise = || if random.u8(..100) < calm_percent { 0 } else { random.u32(1..) };
        actions.into_iter().map(|action| Step { action, noise: noise() }).collect()
    }

    fn run_steps(&self, seed: u64, steps: &[Step<A>]) -> Checked {
        catch_unwind(AssertUnwindSafe(|| (self.run)(seed, steps)))
            .unwrap_or_else(|panic| Check::Completes.require(false, "a step panics", panic.downcast_ref::<String>()))
    }

    /// Removes every step and all noise that the failure does not need.
    fn shrink(&self, seed: u64, what: &str) -> String {
        let fails = |steps: &[Step<A>]| self.run_steps(seed, steps).is_err_and(|found| found.what == what);
        let mut steps = self.steps(seed);
        loop {
            let length = steps.len();
            for at in (0..length).rev() {
                let mut simpler = steps.clone();
                simpler[at].noise = 0;
                if steps[at].noise != 0 && fails(&simpler) {
                    steps.clone_from(&simpler);
                }
                simpler.remove(at);
                if fails(&simpler) {
                    steps = simpler;
                }
            }
            if steps.len() == length {
                break;
            }
        }
        let Err(found) = self.run_steps(seed, &steps) else { return format!("seed {seed} does not repeat") };
        let line = |step: &Step<A>| format!("  {:?}{}", step.action, if step.noise == 0 { "" } else { " with noise" });
        let lines: Vec<String> = steps.iter().map(line).collect();
        format!("seed {seed} fails {:?}: {}\n{}", found.check, found.detail, lines.join("\n"))
    }
}
