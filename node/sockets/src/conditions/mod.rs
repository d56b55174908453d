//! Conditions as the API exposes them and as settings store them. `chat::conditions` evaluates them.
//! Invariant: each operator has a field of its own, and unknown fields are refused. A node or a program that does not
//! know one therefore rejects the setting, instead of using it without that condition.

mod check;
pub mod facts;

pub use check::check;

use proto::model::desk::{Condition, Predicate};
use serde::{Deserialize, Serialize};
use serde_json::Number;
use std::borrow::Cow;
use std::collections::BTreeSet;
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

/// A `fact` with exactly one operator, or only `any`. `GET /v1/facts` lists the facts and their operators.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConditionView {
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schema(min_length = 1, max_length = 256, example = "page")]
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
    #[schema(max_items = 32)]
    pub is_not: Option<Vec<String>>,
    /// The fact contains at least one of these texts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_items = 32)]
    pub contains_any: Option<Vec<String>>,
    /// The fact contains none of these texts, or has no value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_items = 32)]
    pub contains_none: Option<Vec<String>>,
    /// The fact matches one of these patterns, in which `*` stands for any text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_items = 32)]
    pub matches: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    pub at_least: Option<Number>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    pub at_most: Option<Number>,
    /// Whether the fact must have a value, or must have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_set: Option<bool>,
    /// Only for the fact `business_hours`: true matches during the site's business hours, and false outside them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open: Option<bool>,
    /// One of these conditions must match.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<AlternativeCondition>>, max_items = 32)]
    pub any: Option<Vec<ConditionView>>,
}

/// The schema of a condition in a group, which cannot be a group itself.
pub struct AlternativeCondition;

impl PartialSchema for AlternativeCondition {
    fn schema() -> RefOr<Schema> {
        let mut schema = <ConditionView as PartialSchema>::schema();
        if let RefOr::T(Schema::Object(object)) = &mut schema {
            object.properties.retain(|name, _| name != "any");
            object.required = vec!["fact".to_owned()];
            object.description = Some("A `fact` with exactly one operator.".to_owned());
        }
        schema
    }
}

impl ToSchema for AlternativeCondition {
    fn name() -> Cow<'static, str> {
        Cow::Borrowed("AlternativeCondition")
    }
}

impl ConditionView {
    pub fn new(fact: &str, test: Predicate) -> ConditionView {
        let mut view = ConditionView { fact: fact.to_owned(), ..ConditionView::default() };
        match test {
            Predicate::Is(all) => view.is = Some(all),
            Predicate::StartsWith(start) => view.starts_with = Some(start),
            Predicate::Contains(part) => view.contains = Some(part),
            Predicate::IsNot(all) => view.is_not = Some(all),
            Predicate::ContainsAny(all) => view.contains_any = Some(all),
            Predicate::ContainsNone(all) => view.contains_none = Some(all),
            Predicate::Matches(all) => view.matches = Some(all),
            Predicate::AtLeast(min) => view.at_least = min.parse().ok(),
            Predicate::AtMost(max) => view.at_most = max.parse().ok(),
            Predicate::IsSet(is_set) => view.is_set = Some(is_set),
            Predicate::Open(is_open) => view.open = Some(is_open),
            Predicate::Any(_) => view.any = Some(Vec::new()),
        }
        view
    }

    /// The conditions of a group, or else this one.
    pub fn alternatives(&self) -> &[ConditionView] {
        self.any.as_deref().unwrap_or(std::slice::from_ref(self))
    }

    /// `None` unless it has exactly one operator, or is only a group.
    pub(crate) fn predicate(&self) -> Option<Predicate> {
        let all = [
            self.is.clone().map(|all| Predicate::Is(BTreeSet::from_iter(all).into_iter().collect())),
            self.starts_with.clone().map(Predicate::StartsWith),
            self.contains.clone().map(Predicate::Contains),
            self.is_not.clone().map(Predicate::IsNot),
            self.contains_any.clone().map(Predicate::ContainsAny),
            self.contains_none.clone().map(Predicate::ContainsNone),
            self.matches.clone().map(Predicate::Matches),
            self.at_least.as_ref().map(|min| Predicate::AtLeast(min.to_string())),
            self.at_most.as_ref().map(|max| Predicate::AtMost(max.to_string())),
            self.is_set.map(Predicate::IsSet),
            self.open.map(Predicate::Open),
            self.any.as_ref().map(|all| Predicate::Any(u8::try_from(all.len()).unwrap_or(u8::MAX))),
        ];
        let mut given = all.into_iter().flatten();
        given.next().filter(|_| given.next().is_none())
    }

    /// Writes the hosts of its URLs as browsers do.
    pub fn normalize_hosts(&mut self) {
        for url in [&mut self.is, &mut self.is_not, &mut self.matches].into_iter().flatten().flatten() {
            *url = normalize_host(url).into_owned();
        }
        if let Some(start) = &mut self.starts_with {
            // The prefix may end in the middle of a host, as in `https://shop`, so no slash is added.
            let normalized = normalize_host(start);
            let normalized =
                if start.ends_with('/') { &normalized } else { normalized.strip_suffix('/').unwrap_or(&normalized) };
            *start = normalized.to_owned();
        }
        self.any.iter_mut().flatten().for_each(ConditionView::normalize_hosts);
    }
}

/// The inverse of [`to_views`]. Returns `None` if a condition is malformed.
pub fn to_conditions(views: &[ConditionView]) -> Option<Vec<Condition>> {
    let all = views.iter().flat_map(|view| std::iter::once(view).chain(view.any.iter().flatten()));
    all.map(|view| Some(Condition { fact: view.fact.clone(), test: view.predicate()? })).collect()
}

/// Like [`to_conditions`], for conditions that are stored as they were typed.
pub fn normalized(views: &[ConditionView]) -> Option<Vec<Condition>> {
    let mut views = views.to_vec();
    views.iter_mut().for_each(ConditionView::normalize_hosts);
    to_conditions(&views)
}

pub fn to_views(when: Vec<Condition>) -> Vec<ConditionView> {
    let view = |Condition { fact, test }: Condition| ConditionView::new(&fact, test);
    let mut views = Vec::new();
    let mut rest = when.into_iter();
    while let Some(one) = rest.next() {
        views.push(match one.test {
            Predicate::Any(count) => {
                let any = Some(rest.by_ref().take(usize::from(count)).map(view).collect());
                ConditionView { any, ..ConditionView::default() }
            }
            _ => view(one),
        });
    }
    views
}

/// Lowercases the scheme and host, removes the default port, and ends the host with a slash, as browsers do. It also
/// accepts a pattern.
pub fn normalize_host(address: &str) -> Cow<'_, str> {
    let Some((scheme, rest)) = address.split_once("://") else { return Cow::Borrowed(address) };
    let scheme = scheme.to_lowercase();
    // Other text can contain a URL without being one.
    if !matches!(&*scheme, "http" | "https") {
        return Cow::Borrowed(address);
    }
    let (host, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    let host = host.to_lowercase();
    let port = if scheme == "http" { ":80" } else { ":443" };
    let host = host.strip_suffix(port).unwrap_or(&host);
    let slash = if path.starts_with('/') || host.ends_with('*') { "" } else { "/" };
    Cow::Owned(format!("{scheme}://{host}{slash}{path}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn every_form_survives_the_conversion_for_the_desk() {
        let written = json!([
            { "fact": "a", "is": ["x", "y"] },
            { "any": [{ "fact": "b", "starts_with": "x" }, { "fact": "c", "contains": "x" }] },
            { "fact": "d", "is_not": ["y", "x"] },
            { "any": [{ "fact": "e", "contains_any": ["x"] }] },
            { "fact": "f", "contains_none": ["x"] },
            { "fact": "g", "matches": ["x*"] },
            { "fact": "h", "at_least": 20 },
            { "fact": "i", "at_most": -0.1 },
            { "fact": "j", "is_set": false },
            { "fact": "business_hours", "open": true },
        ]);
        let views: Vec<ConditionView> = serde_json::from_value(written.clone()).unwrap();
        assert_eq!(json!(to_views(to_conditions(&views).unwrap())), written);
    }

    #[test]
    fn hosts_are_normalized_like_browsers() {
        for (written, expected) in [
            ("HTTPS://Müller.example", "https://müller.example/"),
            ("https://Shop.example:443/Cart", "https://shop.example/Cart"),
            ("http://shop.example:8080?x", "http://shop.example:8080/?x"),
            ("https://shop.example*", "https://shop.example*"),
            ("Look at https://Shop.example", "Look at https://Shop.example"),
        ] {
            assert_eq!(normalize_host(written), expected, "{written}");
        }
    }
}
