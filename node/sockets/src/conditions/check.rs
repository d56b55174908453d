//! Validates the conditions in a request.
//! Invariant: a condition that is already stored is always accepted, so its setting can still be edited or turned off.

use super::ConditionView;
use super::facts::{FactType, FactUse, SCROLL, type_of};
use chat::limits::{FACTS_MAX, NAME_BYTES_MAX};
use cluster::node::UPGRADE_PENDING_TEXT;
use node_base::http::problem::Problem;
use proto::model::desk::Predicate;
use proto::version::Feature;

/// The longest time that a page may have to wait, in seconds.
const WAIT_S_MAX: u32 = 86_400;
/// A fraction of up to this many characters keeps its digits when it is read and written again.
const FRACTION_CHARS_MAX: usize = 16;
const ONE_OPERATOR_TEXT: &str = "a condition needs `fact` and exactly one of `is`, `is_not`, `starts_with`, `contains`, \
    `contains_any`, `contains_none`, `matches`, `at_least`, `at_most`, `is_set` and `open`";

/// Validates the list `field` of a request, for a cluster at this format version.
/// # Errors
/// 400 for a fact that the feature does not have, and otherwise 422. The text begins with the path of the condition.
pub fn check(
    field: &str,
    when: &[ConditionView],
    stored: &[ConditionView],
    usage: FactUse,
    version: u16,
) -> Result<(), Problem> {
    if when == stored {
        return Ok(());
    }
    // A trigger that an earlier release stored can have more.
    let count_max = if usage == FactUse::Triggers { FACTS_MAX.max(stored.len()) } else { FACTS_MAX };
    if when.iter().flat_map(ConditionView::alternatives).count() > count_max {
        return Err(Problem::refused(format!("{field}: use at most 32 conditions, including those in groups")));
    }
    let is_stored = |one: &ConditionView| stored.iter().flat_map(ConditionView::alternatives).any(|known| known == one);
    for (at, view) in when.iter().enumerate() {
        let path = format!("{field}[{at}]");
        match &view.any {
            None if is_stored(view) => {}
            None => check_one(&path, view, usage)?,
            Some(all) if all.is_empty() || !view.fact.is_empty() || view.predicate().is_none() => {
                return Err(Problem::refused(format!("{path}: a group has only `any`, with at least one condition")));
            }
            Some(all) => {
                for (at, one) in all.iter().enumerate() {
                    let path = format!("{path}.any[{at}]");
                    if one.any.is_some() || type_of(&one.fact, usage) == Some(FactType::Wait) {
                        let text = format!("{path}: a group cannot contain a group, a time or a scroll depth");
                        return Err(Problem::refused(text));
                    }
                    if !is_stored(one) {
                        check_one(&path, one, usage)?;
                    }
                }
            }
        }
        if !Feature::Conditions.is_in(version) && !is_in_version_6(view, &when[..at], usage) {
            return Err(Problem::refused(format!("{path}: {UPGRADE_PENDING_TEXT}")));
        }
    }
    Ok(())
}

fn check_one(path: &str, view: &ConditionView, usage: FactUse) -> Result<(), Problem> {
    let fact = view.fact.as_str();
    let Some(test) = view.predicate().filter(|_| !fact.is_empty()) else {
        return Err(Problem::refused(format!("{path}: {ONE_OPERATOR_TEXT}")));
    };
    if !is_line(fact) {
        return Err(Problem::refused(format!("{path}.fact: must be one line of at most 256 bytes")));
    }
    let Some(kind) = type_of(fact, usage) else {
        let advice = match fact.strip_prefix("email.").filter(|_| usage == FactUse::Automations) {
            Some(name) => format!("use `{name}`"),
            None => "`GET /v1/facts` lists the facts".to_owned(),
        };
        return Err(Problem::bad_request(format!("{path}.fact: `{fact}` is not available here: {advice}")));
    };
    let wait_max = if fact == SCROLL { 100 } else { WAIT_S_MAX };
    let is_fraction = view.at_least.iter().chain(&view.at_most).any(serde_json::Number::is_f64);
    let error = match (kind, &test) {
        (FactType::Hours, Predicate::Open(_)) => return Ok(()),
        (FactType::Hours, _) => format!("`{fact}` takes only `open`"),
        (_, Predicate::Open(_)) => "only `business_hours` takes `open`, in automation rules and triggers".to_owned(),
        (FactType::Wait, Predicate::AtLeast(min)) if min.parse::<u32>().is_ok_and(|min| min <= wait_max) => {
            return Ok(());
        }
        (FactType::Wait, _) => format!("`{fact}` takes only `at_least`, with a whole number from 0 to {wait_max}"),
        (FactType::Boolean, Predicate::Is(all) | Predicate::IsNot(all))
            if all.iter().any(|value| value != "true" && value != "false") =>
        {
            format!("the values of `{fact}` are \"true\" and \"false\"")
        }
        (
            _,
            Predicate::Is(all)
            | Predicate::IsNot(all)
            | Predicate::ContainsAny(all)
            | Predicate::ContainsNone(all)
            | Predicate::Matches(all),
        ) if !(1..=FACTS_MAX).contains(&all.len()) || !all.iter().all(|value| is_line(value)) => {
            "the list must have 1 to 32 values, each one line of 1 to 256 bytes".to_owned()
        }
        (_, Predicate::StartsWith(text) | Predicate::Contains(text)) if !is_line(text) => {
            "the value must be one line of 1 to 256 bytes".to_owned()
        }
        (_, Predicate::AtLeast(text) | Predicate::AtMost(text))
            if is_fraction && (text.len() > FRACTION_CHARS_MAX || text.contains('e')) =>
        {
            "the number must have at most 15 digits, and no exponent".to_owned()
        }
        _ => return Ok(()),
    };
    Err(Problem::refused(format!("{path}: {error}")))
}

fn is_line(text: &str) -> bool {
    (1..=NAME_BYTES_MAX).contains(&text.len()) && !text.chars().any(char::is_control)
}

/// Whether release 0.5.0 can read and evaluate a condition that follows the `earlier` ones. A trigger checks that when
/// it is stored.
fn is_in_version_6(view: &ConditionView, earlier: &[ConditionView], usage: FactUse) -> bool {
    match (view.predicate(), usage) {
        (_, FactUse::Triggers) | (Some(Predicate::Is(_) | Predicate::StartsWith(_) | Predicate::Contains(_)), _) => {
            true
        }
        (Some(Predicate::IsNot(_) | Predicate::ContainsAny(_) | Predicate::ContainsNone(_)), FactUse::Automations) => {
            true
        }
        (Some(Predicate::Open(_)), FactUse::Automations) => earlier.iter().all(|one| one.open.is_none()),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::FactUse::{Automations, Routes, Triggers};
    use super::*;
    use serde_json::{Value, json};

    fn parse(when: &Value) -> Vec<ConditionView> {
        serde_json::from_value(when.clone()).unwrap()
    }

    #[test]
    fn invalid_conditions_are_refused_with_their_path() {
        let valid = json!({ "fact": "page", "contains": "a" });
        for (usage, wrong, status, start) in [
            (Routes, json!({ "fact": "page" }), 422, "when[1]: a condition needs"),
            (Routes, json!({ "is": ["a"] }), 422, "when[1]: a condition needs"),
            (Routes, json!({ "fact": "a", "is": ["a"], "is_not": ["b"] }), 422, "when[1]: a condition needs"),
            (Routes, json!({ "fact": "a\n", "is": ["a"] }), 422, "when[1].fact:"),
            (Routes, json!({ "fact": "a", "is_not": [] }), 422, "when[1]: the list"),
            (Routes, json!({ "fact": "a", "matches": vec!["a"; 33] }), 422, "when[1]: the list"),
            (Routes, json!({ "fact": "a", "at_most": 1e300 }), 422, "when[1]: the number"),
            (Routes, json!({ "fact": "business_hours", "open": true }), 422, "when[1]: only"),
            (Routes, json!({ "fact": "visit.count", "at_least": 2 }), 400, "when[1].fact:"),
            (Routes, json!({ "any": [] }), 422, "when[1]: a group"),
            (Routes, json!({ "any": [valid], "fact": "a" }), 422, "when[1]: a group"),
            (Routes, json!({ "any": [valid, { "any": [valid] }] }), 422, "when[1].any[1]: a group"),
            (Routes, json!({ "any": [{ "fact": "a", "contains": "" }] }), 422, "when[1].any[0]: the value"),
            (Routes, json!({ "any": vec![&valid; 32] }), 422, "when: use at most 32"),
            (Automations, json!({ "fact": "email.subject", "contains": "a" }), 400, "when[1].fact:"),
            (Automations, json!({ "fact": "business_hours", "is": ["open"] }), 422, "when[1]: `business_hours`"),
            (Triggers, json!({ "fact": "visit.scroll", "at_least": 101 }), 422, "when[1]: `visit.scroll`"),
            (Triggers, json!({ "fact": "visit.page_s", "at_most": 5 }), 422, "when[1]: `visit.page_s`"),
            (Triggers, json!({ "any": [{ "fact": "visit.page_s", "at_least": 5 }] }), 422, "when[1].any[0]: a group"),
            (Triggers, json!({ "fact": "online", "is": ["yes"] }), 422, "when[1]: the values"),
            (Triggers, json!({ "fact": "visit.campaign.source", "is_set": true }), 400, "when[1].fact:"),
        ] {
            let problem = check("when", &parse(&json!([valid, wrong])), &[], usage, 7).unwrap_err();
            assert!(problem.status == status && problem.detail.starts_with(start), "{wrong}: {}", problem.detail);
        }
    }

    #[test]
    fn conditions_that_release_0_5_cannot_read_wait_for_version_7() {
        let hours = json!({ "fact": "business_hours", "open": true });
        for (usage, when, is_released) in [
            (Routes, json!([{ "fact": "state", "is": ["Ohio"] }]), true),
            (Routes, json!([{ "fact": "plan", "is_not": ["free"] }]), false),
            (Automations, json!([{ "fact": "label", "is_not": ["vip"] }, hours]), true),
            (Automations, json!([hours, hours]), false),
            (Automations, json!([{ "fact": "rating", "at_most": 2 }]), false),
            (Automations, json!([{ "any": [hours] }]), false),
        ] {
            let accepted = [6, 7].map(|version| check("when", &parse(&when), &[], usage, version).is_ok());
            assert_eq!(accepted, [is_released, true], "{when}");
        }
    }

    #[test]
    fn stored_conditions_stay_valid_beside_new_ones() {
        let stored = parse(&json!([{ "fact": "visit.source", "contains": "" }]));
        let when = [stored.clone(), parse(&json!([{ "fact": "page", "contains": "a" }]))].concat();
        assert!(check("when", &when, &stored, Routes, 6).is_ok() && check("when", &when, &[], Routes, 6).is_err());
        let long = parse(&json!(vec![json!({ "fact": "attribute.a", "is": ["b"] }); 40]));
        assert!(check("when", &long[1..], &long, Triggers, 6).is_ok());
    }
}
