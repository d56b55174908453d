//! Evaluates the conditions of routes, bots, experiments, automation rules and triggers. Each supplies its own facts.
//! Invariant: the result depends on no Unicode table of the build, so apply may use it.

mod before_v7;
mod compare;
mod folding;
mod routing;
#[cfg(test)]
mod tests;

pub use compare::Value;
pub(crate) use folding::wording;
pub use routing::matches_all;

use compare::Comparison;
use proto::model::desk::{Condition, Predicate, clauses};
use std::slice;

/// Whether `is_met` accepts every condition that stands alone, and one of each group.
pub fn all_hold(when: &[Condition], is_met: impl Fn(&Condition) -> bool) -> bool {
    clauses(when).all(|alternatives| alternatives.iter().any(&is_met))
}

/// Whether a fact with these values meets the predicate. One value is enough, but a negated predicate covers all of
/// them. The caller tests business hours itself.
pub fn holds<'a>(test: &Predicate, values: impl IntoIterator<Item = Value<'a>>) -> bool {
    let is_found = |value: Value<'a>| match test {
        Predicate::Is(all) | Predicate::IsNot(all) => value.meets(Comparison::Whole, all),
        Predicate::StartsWith(start) => value.meets(Comparison::Start, slice::from_ref(start)),
        Predicate::Contains(part) => value.meets(Comparison::Part, slice::from_ref(part)),
        Predicate::ContainsAny(all) | Predicate::ContainsNone(all) => value.meets(Comparison::Part, all),
        Predicate::Matches(all) => value.meets(Comparison::Pattern, all),
        Predicate::AtLeast(min) => number(value.text()).zip(number(min)).is_some_and(|(actual, min)| actual >= min),
        Predicate::AtMost(max) => number(value.text()).zip(number(max)).is_some_and(|(actual, max)| actual <= max),
        Predicate::IsSet(_) => !value.text().trim_ascii().is_empty(),
        Predicate::Open(_) | Predicate::Any(_) => false,
    };
    values.into_iter().any(is_found) != test.is_negated()
}

fn number(text: &str) -> Option<f64> {
    text.trim_ascii().parse::<f64>().ok().filter(|number| number.is_finite())
}
