//! A condition of an automation rule, as the API exposes it and the desk stores it.
//! Invariant: each kind of condition has a field of its own, and unknown fields are refused. A node or a program that
//! does not know one therefore rejects the rule, instead of running it without that condition.

use chat::RuleCondition;
use chat::limits::FACTS_MAX;
use node_base::http::problem::Problem;
use node_sockets::site::routing::ConditionView;
use proto::model::desk::{Condition, Predicate, Route, SiteRules};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

const HOURS_FACT: &str = "business_hours";
const LIMITS_TEXT: &str =
    "a rule can have up to 32 conditions, whose facts and values are single lines of 1 to 256 bytes";

/// A condition on a fact. Specify exactly one of the other fields.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AutomationCondition {
    #[schema(min_length = 1, max_length = 256, example = "text")]
    pub fact: String,
    /// The fact has one of these values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_items = 32)]
    pub is: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub starts_with: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contains: Option<String>,
    /// The fact has none of these values, or no value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_items = 1, max_items = 32)]
    pub is_not: Option<Vec<String>>,
    /// The fact contains at least one of these texts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_items = 1, max_items = 32)]
    pub contains_any: Option<Vec<String>>,
    /// The fact contains none of these texts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_items = 1, max_items = 32)]
    pub contains_none: Option<Vec<String>>,
    /// Only for the fact `business_hours`: true matches during the site's business hours, and false outside them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open: Option<bool>,
}

impl AutomationCondition {
    /// The condition on a fact, or `None` for business hours.
    /// # Errors
    /// 422: it is malformed.
    pub(super) fn prepare(&self) -> Result<Option<RuleCondition>, Problem> {
        let normalized = self.views().into_iter().map(ConditionView::with_normalized_host);
        let tests = normalized.map(|view| view.condition().map(|condition| condition.test));
        let tests: Vec<Predicate> = tests.collect::<Result<_, _>>()?;
        Ok(match () {
            () if self.open.is_some() => None,
            () if self.is_not.is_some() || self.contains_none.is_some() => {
                Some(RuleCondition::none_of(self.fact.clone(), tests))
            }
            () => Some(RuleCondition::any_of(self.fact.clone(), tests)),
        })
    }

    fn lists(&self) -> impl Iterator<Item = Option<&Vec<String>>> {
        [self.is_not.as_ref(), self.contains_any.as_ref(), self.contains_none.as_ref()].into_iter()
    }

    /// The alternatives, in the form of routing conditions.
    fn views(&self) -> Vec<ConditionView> {
        let empty = || ConditionView { fact: self.fact.clone(), is: None, starts_with: None, contains: None };
        let mut views = Vec::new();
        for values in self.is.iter().chain(&self.is_not) {
            views.push(ConditionView { is: Some(values.clone()), ..empty() });
        }
        if let Some(start) = &self.starts_with {
            views.push(ConditionView { starts_with: Some(start.clone()), ..empty() });
        }
        for part in self.contains.iter().chain(self.contains_any.iter().chain(&self.contains_none).flatten()) {
            views.push(ConditionView { contains: Some(part.clone()), ..empty() });
        }
        views
    }

    fn validate(&self) -> Result<(), Problem> {
        let others = [self.is.is_some(), self.starts_with.is_some(), self.contains.is_some(), self.open.is_some()];
        if others.into_iter().filter(|is_set| *is_set).count() + self.lists().flatten().count() != 1 {
            return Err(Problem::refused(
                "a condition requires exactly one of `is`, `starts_with`, `contains`, `is_not`, `contains_any`, \
                 `contains_none` and `open`",
            ));
        }
        if self.open.is_some() && self.fact != HOURS_FACT {
            return Err(Problem::refused("only the fact business_hours has `open`"));
        }
        if self.lists().flatten().any(|list| !(1..=FACTS_MAX).contains(&list.len())) {
            return Err(Problem::refused("`is_not`, `contains_any` and `contains_none` must have 1 to 32 values"));
        }
        let when: Vec<Condition> = self.views().into_iter().map(ConditionView::condition).collect::<Result<_, _>>()?;
        let as_route = SiteRules { routes: vec![Route { when, ..Route::default() }], ..SiteRules::default() };
        if chat::invalid_site_field(&as_route).is_some() { Err(Problem::refused(LIMITS_TEXT)) } else { Ok(()) }
    }
}

/// # Errors
/// 422, with the reason.
pub(super) fn validate_all(conditions: &[AutomationCondition]) -> Result<(), Problem> {
    if conditions.len() > FACTS_MAX {
        return Err(Problem::refused(LIMITS_TEXT));
    }
    if conditions.iter().filter(|condition| condition.open.is_some()).count() > 1 {
        return Err(Problem::refused("a rule can have only one condition on business hours"));
    }
    conditions.iter().try_for_each(AutomationCondition::validate)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn parse(conditions: &Value) -> Vec<AutomationCondition> {
        serde_json::from_value(conditions.clone()).unwrap()
    }

    #[test]
    fn negations_lists_and_hours_are_valid_in_rules_but_not_in_routes() {
        for condition in [
            json!({ "fact": "label", "is_not": ["vip"] }),
            json!({ "fact": "text", "contains_any": ["invoice", "cancel"] }),
            json!({ "fact": "text", "contains_none": ["thanks"] }),
            json!({ "fact": "business_hours", "open": false }),
        ] {
            let parsed = parse(&json!([condition]));
            assert!(validate_all(&parsed).is_ok(), "{condition}");
            assert_eq!(serde_json::to_value(&parsed[0]).unwrap(), condition);
            assert!(serde_json::from_value::<ConditionView>(condition).is_err());
        }
    }

    #[test]
    fn ambiguous_and_empty_conditions_are_refused() {
        let hours = json!({ "fact": "business_hours", "open": true });
        for wrong in [
            json!([{ "fact": "label", "is": ["a"], "is_not": ["b"] }]),
            json!([{ "fact": "label", "is_not": [] }]),
            json!([{ "fact": "text", "contains_any": ["a", ""] }]),
            json!([{ "fact": "text", "contains_none": vec!["a"; 33] }]),
            json!([{ "fact": "text", "open": true }]),
            json!([hours, hours]),
        ] {
            assert!(validate_all(&parse(&wrong)).is_err(), "{wrong}");
        }
    }
}
