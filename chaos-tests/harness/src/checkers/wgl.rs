//! Searches for an order of calls in which a sequential object could have returned the observed results.
//! Invariant: `Linearizable` and `NotLinearizable` are exact. A search that would take too long returns `GaveUp`.
//!
//! Source: Wing and Gong, "Testing and verifying concurrent objects" (1993), with the memoization from Lowe, "Testing
//! for linearizability" (2016).

use std::collections::HashSet;
use std::hash::Hash;
use std::rc::Rc;

/// An object that executes calls sequentially.
pub trait Model {
    type State: Clone + Eq + Hash;
    /// An operation with its result, which may be unknown.
    type Call: Eq;

    fn start(&self) -> Self::State;

    /// Returns the state after the call, or `None` if the object would not have returned this result.
    fn step(&self, state: &Self::State, call: &Self::Call) -> Option<Self::State>;

    /// Whether the call never changes the state. Such a call is linearized as soon as it fits, and no other position is
    /// tried for it.
    fn is_read(&self, call: &Self::Call) -> bool;
}

/// A call with its start and return times. Calls whose times touch count as overlapping.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimedCall<C> {
    pub call: C,
    pub invoked: usize,
    /// `None` if the call never returned. It may then take effect at any time after its start, or never.
    pub returned: Option<usize>,
    pub effect: Effect,
}

/// When a call can have changed the state, if it did. Equal calls have equal effects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    Anytime,
    /// Other evidence limits the change to one of these periods. Their starts and ends never decrease.
    Within(Rc<[(usize, usize)]>),
}

impl<C> TimedCall<C> {
    /// Whether the call can have changed the state between these times.
    fn can_change(&self, from: usize, until: usize) -> bool {
        let Effect::Within(times) = &self.effect else { return true };
        let next = times.partition_point(|(_, last)| *last < from);
        times.get(next).is_some_and(|(first, _)| *first <= until)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    Linearizable,
    /// `stuck` is the index of the call whose return the longest order found could not get past.
    NotLinearizable {
        stuck: usize,
    },
    /// The limit was reached before the end of the search.
    GaveUp,
}

/// Searches for a linearization. `steps_max` limits the number of calls tried, and so bounds time and memory.
pub fn search<M: Model>(model: &M, calls: &[TimedCall<M::Call>], steps_max: u64) -> Answer {
    let mut search = Search::new(model, calls);
    let mut at = Position::Listed(search.list.first());
    let mut best = (0, 0);
    for _ in 0..steps_max {
        // Only calls that never returned are left.
        if search.remaining == 0 {
            return Answer::Linearizable;
        }
        let next = match at {
            Position::Listed(entry) => match search.list.entries[entry].kind {
                Entry::Begin(call) => match search.try_call(call) {
                    true => Some(Position::Listed(search.list.first())),
                    false => Some(Position::Listed(search.list.entries[entry].next)),
                },
                Entry::Return(call) => {
                    if search.taken.len() >= best.0 {
                        best = (search.taken.len(), call);
                    }
                    Some(Position::Open(0, calls[call].returned.unwrap_or(usize::MAX)))
                }
                Entry::Sentinel => search.backtrack(),
            },
            Position::Open(number, until) => match search.open.get(number).map(|open| open.call) {
                Some(call) if calls[call].invoked <= until => match search.try_open(number, until) {
                    true => Some(Position::Listed(search.list.first())),
                    false => Some(Position::Open(number + 1, until)),
                },
                _ => search.backtrack(),
            },
        };
        match next {
            Some(next) => at = next,
            None => return Answer::NotLinearizable { stuck: best.1 },
        }
    }
    Answer::GaveUp
}

/// Where the search continues. It first tries calls that returned.
/// When these do not fit, it tries calls that never returned and had begun before the given time.
#[derive(Clone, Copy)]
enum Position {
    Listed(usize),
    Open(usize, usize),
}

struct Search<'m, M: Model> {
    model: &'m M,
    calls: &'m [TimedCall<M::Call>],
    /// The starts and returns of the completed calls that are not linearized yet.
    list: List,
    /// For each call, the positions of its start and return in the list, or its index in `open`.
    positions: Vec<(usize, usize)>,
    /// The calls that never returned, ordered by start.
    open: Vec<Open>,
    state: M::State,
    /// The next call in the order takes effect at this time or later.
    floor: usize,
    done: CallSet,
    taken: Vec<Taken<M::State>>,
    seen: HashSet<(CallSet, M::State)>,
    /// The number of completed calls that are not linearized yet.
    remaining: usize,
}

struct Open {
    call: usize,
    is_taken: bool,
    /// The previous equal call. Equal calls are interchangeable, so that one is used first.
    twin: Option<usize>,
}

/// A call that has been linearized.
struct Taken<S> {
    call: usize,
    before: S,
    /// The earliest time at which the next call could take effect (the floor), before this call was linearized.
    floor: usize,
    /// True for a read, because trying another position for it cannot help.
    is_forced: bool,
    resume: Position,
}

impl<'m, M: Model> Search<'m, M> {
    fn new(model: &'m M, calls: &'m [TimedCall<M::Call>]) -> Self {
        let mut order: Vec<(usize, bool, usize)> = Vec::with_capacity(calls.len() * 2);
        let mut open: Vec<Open> = Vec::new();
        for (number, call) in calls.iter().enumerate() {
            match call.returned {
                Some(at) => order.extend([(call.invoked, false, number), (at, true, number)]),
                None => open.push(Open { call: number, is_taken: false, twin: None }),
            }
        }
        // At equal times, starts sort before returns.
        order.sort_unstable();
        open.sort_by_key(|open| calls[open.call].invoked);
        let mut positions = vec![(0, 0); calls.len()];
        // Entry 0 is the sentinel of the circular list.
        for (at, (_, is_return, number)) in (1..).zip(&order) {
            match is_return {
                false => positions[*number].0 = at,
                true => positions[*number].1 = at,
            }
        }
        for number in 0..open.len() {
            let call = open[number].call;
            positions[call].0 = number;
            open[number].twin = (0..number).rev().find(|twin| calls[open[*twin].call].call == calls[call].call);
        }
        let kinds = order.iter().map(|(_, is_return, number)| match is_return {
            false => Entry::Begin(*number),
            true => Entry::Return(*number),
        });
        let list = List::of(kinds);
        let remaining = order.len() / 2;
        let (done, taken, seen) = (CallSet::default(), Vec::new(), HashSet::new());
        Search { model, calls, list, positions, open, state: model.start(), floor: 0, done, taken, seen, remaining }
    }

    /// Linearizes a completed call next. Returns false if it does not fit, or was already tried from this state.
    fn try_call(&mut self, call: usize) -> bool {
        let (begin, end) = self.positions[call];
        let resume = Position::Listed(self.list.entries[begin].next);
        let Some(after) = self.model.step(&self.state, &self.calls[call].call) else { return false };
        let is_taken = match self.model.is_read(&self.calls[call].call) {
            true => self.take_read(call, resume),
            false => self.first_return_for(call).is_some_and(|until| self.take(call, after, until, resume)),
        };
        if is_taken {
            self.list.unlink(begin);
            self.list.unlink(end);
            self.remaining -= 1;
        }
        is_taken
    }

    /// Like `try_call`, for a call that never returned.
    fn try_open(&mut self, number: usize, until: usize) -> bool {
        let Open { call, is_taken, twin } = self.open[number];
        if is_taken || twin.is_some_and(|twin| !self.open[twin].is_taken) {
            return false;
        }
        let Some(after) = self.model.step(&self.state, &self.calls[call].call) else { return false };
        // Such a call may never have taken effect, so it is useless where it changes nothing.
        if after == self.state || !self.take(call, after, until, Position::Open(number + 1, until)) {
            return false;
        }
        self.open[number].is_taken = true;
        true
    }

    fn take(&mut self, call: usize, after: M::State, until: usize, resume: Position) -> bool {
        let timed = &self.calls[call];
        // The floor depends only on the start times, not on the order of the linearized calls. `seen` relies on that.
        let floor = self.floor.max(timed.invoked);
        if floor > until || (after != self.state && !timed.can_change(floor, until)) {
            return false;
        }
        self.done.set(call);
        if !self.seen.insert((self.done.clone(), after.clone())) {
            self.done.clear(call);
            return false;
        }
        let before = std::mem::replace(&mut self.state, after);
        let floor = std::mem::replace(&mut self.floor, floor);
        self.taken.push(Taken { call, before, floor, is_forced: false, resume });
        true
    }

    /// Linearizes a read next. A read may be placed before its start, so it does not raise the floor.
    /// States that are reached by reads alone need no entry in `seen`.
    fn take_read(&mut self, call: usize, resume: Position) -> bool {
        self.done.set(call);
        self.taken.push(Taken { call, before: self.state.clone(), floor: self.floor, is_forced: true, resume });
        true
    }

    /// Undoes the last choice. Returns the position at which the search continues.
    fn backtrack(&mut self) -> Option<Position> {
        loop {
            let Taken { call, before, floor, is_forced, resume } = self.taken.pop()?;
            (self.state, self.floor) = (before, floor);
            self.done.clear(call);
            let (begin, end) = self.positions[call];
            match resume {
                Position::Listed(_) => {
                    self.list.relink(end);
                    self.list.relink(begin);
                    self.remaining += 1;
                }
                Position::Open(..) => self.open[begin].is_taken = false,
            }
            if !is_forced {
                return Some(resume);
            }
        }
    }

    /// Returns the time of the first return in the list. Calls that start after it cannot be linearized next.
    /// Returns `None` if an equal call could also be next and returns sooner. The two are interchangeable, so only that
    /// one is tried.
    fn first_return_for(&self, call: usize) -> Option<usize> {
        let timed = &self.calls[call];
        let by = self.floor.max(timed.invoked);
        let mut at = self.list.first();
        loop {
            match self.list.entries[at].kind {
                Entry::Begin(other) => {
                    let twin = &self.calls[other];
                    if twin.returned < timed.returned && twin.invoked <= by && twin.call == timed.call {
                        return None;
                    }
                    at = self.list.entries[at].next;
                }
                Entry::Return(first) => return self.calls[first].returned,
                Entry::Sentinel => return Some(usize::MAX),
            }
        }
    }
}

#[derive(Clone, Copy)]
enum Entry {
    Begin(usize),
    Return(usize),
    Sentinel,
}

struct Node {
    kind: Entry,
    next: usize,
    previous: usize,
}

/// A circular list with the sentinel as entry 0. Entries must be relinked in the reverse order of their removal.
struct List {
    entries: Vec<Node>,
}

impl List {
    fn of(kinds: impl Iterator<Item = Entry>) -> List {
        let mut entries: Vec<Node> = std::iter::once(Entry::Sentinel)
            .chain(kinds)
            .enumerate()
            .map(|(at, kind)| Node { kind, next: at + 1, previous: at.saturating_sub(1) })
            .collect();
        let last = entries.len() - 1;
        entries[last].next = 0;
        entries[0].previous = last;
        List { entries }
    }

    fn first(&self) -> usize {
        self.entries[0].next
    }

    fn unlink(&mut self, at: usize) {
        let Node { next, previous, .. } = self.entries[at];
        self.entries[previous].next = next;
        self.entries[next].previous = previous;
    }

    fn relink(&mut self, at: usize) {
        let Node { next, previous, .. } = self.entries[at];
        self.entries[previous].next = at;
        self.entries[next].previous = at;
    }
}

/// A set of calls. Calls are linearized roughly in start order, so the leading full words are only counted.
#[derive(Clone, PartialEq, Eq, Hash, Default)]
struct CallSet {
    full: usize,
    words: std::collections::VecDeque<u64>,
}

impl CallSet {
    fn set(&mut self, bit: usize) {
        let Some(word) = (bit / 64).checked_sub(self.full) else { return };
        if self.words.len() <= word {
            self.words.resize(word + 1, 0);
        }
        self.words[word] |= 1 << (bit % 64);
        while self.words.front() == Some(&u64::MAX) {
            self.words.pop_front();
            self.full += 1;
        }
    }

    fn clear(&mut self, bit: usize) {
        while bit / 64 < self.full {
            self.words.push_front(u64::MAX);
            self.full -= 1;
        }
        if let Some(word) = self.words.get_mut(bit / 64 - self.full) {
            *word &= !(1 << (bit % 64));
        }
        while self.words.back() == Some(&0) {
            self.words.pop_back();
        }
    }
}
