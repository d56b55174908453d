//! Finds the silences of a run: periods in which sends were pending and none was acked.
//! Invariant: the definition on the page (`DEFINITION` in `tables.rs`) matches this code.

use super::run::{End, Fault, Op, Run};

/// Shorter silences are normal response times and are not kept.
pub const GAP_US_MIN: u64 = 10_000;
/// Silences up to this long after a fault's end still count as its effect.
pub const AFTER_HEAL_US: u64 = 5_000_000;
/// After all pending sends are abandoned, a silence continues only if the next send follows within this time.
pub const SILENCE_MERGE_US: u64 = 1_000_000;
/// A send without a result record counts as pending for at most this long, because its client may be gone.
pub const PENDING_US_MAX: u64 = 10_000_000;

/// A period in which sends waited and none was acked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Gap {
    pub from_us: u64,
    pub to_us: u64,
    /// Index in `Run::parts`, or `None` for the whole cluster.
    pub part: Option<u32>,
}

impl Gap {
    pub fn length_us(&self) -> u64 {
        self.to_us - self.from_us
    }

    fn within_us(&self, from_us: u64, to_us: u64) -> u64 {
        self.to_us.min(to_us).saturating_sub(self.from_us.max(from_us))
    }
}

/// The effect of one fault: the longest silences during its window, clipped to the window.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Impact {
    /// The longest silence of any single part (shard or session).
    pub part_us: u64,
    /// The longest silence of all parts together.
    pub whole_us: u64,
}

/// All silences of at least `GAP_US_MIN`.
#[derive(Debug)]
pub struct Gaps {
    pub parts: Vec<Gap>,
    pub whole: Vec<Gap>,
    /// The effect of each fault. It is `None` if no send was pending during the fault's window, so that nothing was
    /// measured.
    pub impacts: Vec<Option<Impact>>,
}

impl Gaps {
    pub fn of(run: &Run) -> Gaps {
        let (parts, whole) = (silences(run, true), silences(run, false));
        let impacts = run.faults.iter().map(|fault| impact(run, fault, &parts, &whole)).collect();
        Gaps { parts, whole, impacts }
    }

    /// The faults of the run with their effects.
    pub fn by_fault<'a>(&self, run: &'a Run) -> impl Iterator<Item = (&'a Fault, Option<Impact>)> {
        run.faults.iter().zip(self.impacts.iter().copied())
    }

    /// The longest silences outside of all faults' windows, for comparison.
    pub fn without_fault(&self, run: &Run) -> Impact {
        let windows: Vec<(u64, u64)> = run.faults.iter().map(|fault| window(run, fault)).collect();
        let is_outside_faults =
            |gap: &&Gap| windows.iter().all(|&(from_us, to_us)| gap.to_us < from_us || gap.from_us > to_us);
        let longest =
            |gaps: &[Gap]| gaps.iter().filter(is_outside_faults).map(Gap::length_us).max().unwrap_or_default();
        Impact { part_us: longest(&self.parts), whole_us: longest(&self.whole) }
    }
}

/// The period in which a fault may have an effect.
pub fn window(run: &Run, fault: &Fault) -> (u64, u64) {
    (fault.began_us, run.fault_end_us(fault).saturating_add(AFTER_HEAL_US))
}

fn impact(run: &Run, fault: &Fault, parts: &[Gap], whole: &[Gap]) -> Option<Impact> {
    let (from_us, to_us) = window(run, fault);
    let waited = |op: &Op| op.invoked_us <= to_us && last_wait_us(run, op) >= from_us;
    run.sends().any(waited).then(|| {
        let longest = |gaps: &[Gap]| gaps.iter().map(|gap| gap.within_us(from_us, to_us)).max().unwrap_or_default();
        Impact { part_us: longest(parts), whole_us: longest(whole) }
    })
}

fn last_wait_us(run: &Run, op: &Op) -> u64 {
    let open_us = op.invoked_us.saturating_add(PENDING_US_MAX).min(run.end_us.max(op.invoked_us));
    op.ended_us.unwrap_or(open_us)
}

/// What happens to a send. At equal times, sends begin before others end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Invoked,
    InvokedNeverAcked,
    Acked,
    /// A send was abandoned without an ack. The value is its start time.
    Abandoned(u64),
}

fn silences(run: &Run, by_part: bool) -> Vec<Gap> {
    let mut steps = Vec::new();
    for op in run.sends() {
        let part = if by_part { op.part } else { None };
        if by_part && part.is_none() {
            continue;
        }
        let (begin, end) = match op.end {
            End::Ok => (Step::Invoked, Step::Acked),
            _ => (Step::InvokedNeverAcked, Step::Abandoned(op.invoked_us)),
        };
        steps.push((part, op.invoked_us, begin));
        steps.push((part, last_wait_us(run, op), end));
    }
    steps.sort_unstable();
    let mut gaps = Vec::new();
    for steps in steps.chunk_by(|one, next| one.0 == next.0) {
        let mut tracker = SilenceTracker::new(steps[0].0, &mut gaps);
        for &(_, at_us, step) in steps {
            tracker.step(at_us, step);
        }
        tracker.finish();
    }
    gaps
}

/// Tracks the silences of one part (shard or session) through the run.
struct SilenceTracker<'a> {
    part: Option<u32>,
    /// The number of pending sends that will be acked later.
    waiting: u64,
    /// The number of pending sends that began after the last ack and will never be acked. Sends from before that ack
    /// are ignored, because the ack shows that the shard or session was available.
    never_acked: u64,
    acked_us: Option<u64>,
    since_us: Option<u64>,
    /// The time at which the last pending send was abandoned.
    paused_us: Option<u64>,
    gaps: &'a mut Vec<Gap>,
}

impl SilenceTracker<'_> {
    fn new(part: Option<u32>, gaps: &mut Vec<Gap>) -> SilenceTracker<'_> {
        SilenceTracker { part, waiting: 0, never_acked: 0, acked_us: None, since_us: None, paused_us: None, gaps }
    }

    fn step(&mut self, at_us: u64, step: Step) {
        match step {
            Step::Invoked | Step::InvokedNeverAcked => {
                if self.paused_us.is_some_and(|paused_us| at_us - paused_us > SILENCE_MERGE_US) {
                    self.finish();
                }
                self.paused_us = None;
                self.since_us.get_or_insert(at_us);
                if step == Step::Invoked { self.waiting += 1 } else { self.never_acked += 1 }
            }
            Step::Acked => {
                self.waiting -= 1;
                self.never_acked = 0;
                self.acked_us = Some(at_us);
                self.end_silence(at_us);
                self.since_us = (self.waiting > 0).then_some(at_us);
            }
            Step::Abandoned(invoked_us) if self.acked_us.is_some_and(|acked_us| invoked_us <= acked_us) => {}
            Step::Abandoned(_) => {
                self.never_acked -= 1;
                if self.waiting + self.never_acked == 0 {
                    self.paused_us = Some(at_us);
                }
            }
        }
    }

    /// Ends the silence if no send follows.
    fn finish(&mut self) {
        if let Some(paused_us) = self.paused_us.take() {
            self.end_silence(paused_us);
        }
    }

    fn end_silence(&mut self, to_us: u64) {
        if let Some(from_us) = self.since_us.take().filter(|from_us| to_us - from_us >= GAP_US_MIN) {
            self.gaps.push(Gap { from_us, to_us, part: self.part });
        }
    }
}
