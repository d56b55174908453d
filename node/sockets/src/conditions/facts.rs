//! The table of the facts that conditions can test: their types, and which features have them.
//! Invariant: a name that a feature does not have here is an attribute or page data, unless it is reserved.

use self::FactUse::{Automations, Bots, Experiments, Routes, Triggers};
use proto::model::desk::Channel;
use serde::Serialize;
use utoipa::ToSchema;

pub const HOURS: &str = "business_hours";
pub const ONLINE: &str = "online";
pub const REFERRER: &str = "visit.referrer";
pub const VISITS: &str = "visit.count";
pub const IDENTIFIED: &str = "visit.identified";
/// The name of a `utm_` parameter follows it.
pub const CAMPAIGN_PREFIX: &str = "visit.campaign.";
pub const PAGE_S: &str = "visit.page_s";
pub const SITE_S: &str = "visit.site_s";
pub const SCROLL: &str = "visit.scroll";
/// Only the node sets the facts with this prefix.
pub const VISIT_PREFIX: &str = "visit.";

/// A feature that has conditions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum FactUse {
    Routes,
    Bots,
    Experiments,
    Automations,
    Triggers,
}

/// The type of a fact. Only the visitor's page can measure a `wait`, so a condition on one cannot be in a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum FactType {
    Text,
    Url,
    Number,
    Boolean,
    Choice,
    Hours,
    Wait,
}

pub struct Fact {
    pub name: &'static str,
    pub kind: FactType,
    pub uses: &'static [FactUse],
    /// The values of a choice, unless the site defines them.
    pub values: &'static [&'static str],
}

pub const EVERYWHERE: &[FactUse] = &[Routes, Bots, Experiments, Automations, Triggers];
const ROUTING: &[FactUse] = &[Routes, Bots, Experiments];
const STATES: &[&str] = &["queued", "open", "waiting_for_customer", "snoozed", "bot", "closed", "spam"];

/// In the order in which editors offer them.
pub static FACTS: &[Fact] = &[
    fact("text", FactType::Text, &[Automations]),
    fact("subject", FactType::Text, &[Automations]),
    choice("state", &[Automations], STATES),
    choice("priority", &[Automations], &["normal", "high", "urgent"]),
    choice("team", &[Automations], &[]),
    fact("label", FactType::Text, &[Automations]),
    choice("mailbox", &[Automations], &[]),
    fact("rating", FactType::Number, &[Automations]),
    fact("page", FactType::Url, EVERYWHERE),
    fact("language", FactType::Text, EVERYWHERE),
    fact("country", FactType::Text, EVERYWHERE),
    choice("channel", EVERYWHERE, &Channel::NAMES),
    fact("email", FactType::Text, EVERYWHERE),
    fact("name", FactType::Text, EVERYWHERE),
    choice("email.mailbox", ROUTING, &[]),
    fact("email.subject", FactType::Text, ROUTING),
    fact(PAGE_S, FactType::Wait, &[Triggers]),
    fact(SITE_S, FactType::Wait, &[Triggers]),
    fact(SCROLL, FactType::Wait, &[Triggers]),
    fact(VISITS, FactType::Number, &[Triggers]),
    fact(REFERRER, FactType::Url, &[Triggers]),
    fact(IDENTIFIED, FactType::Boolean, &[Triggers]),
    fact("visit.campaign.utm_source", FactType::Text, &[Triggers]),
    fact("visit.campaign.utm_medium", FactType::Text, &[Triggers]),
    fact("visit.campaign.utm_campaign", FactType::Text, &[Triggers]),
    fact(ONLINE, FactType::Boolean, &[Triggers]),
    fact(HOURS, FactType::Hours, &[Automations, Triggers]),
];

const fn fact(name: &'static str, kind: FactType, uses: &'static [FactUse]) -> Fact {
    Fact { name, kind, uses, values: &[] }
}

const fn choice(name: &'static str, uses: &'static [FactUse], values: &'static [&'static str]) -> Fact {
    Fact { name, kind: FactType::Choice, uses, values }
}

/// The type of a fact in a feature. Returns `None` if the name is reserved for a fact that the feature does not have.
pub fn type_of(name: &str, usage: FactUse) -> Option<FactType> {
    let is_parameter = name.strip_prefix(CAMPAIGN_PREFIX).is_some_and(|name| name.starts_with("utm_"));
    match FACTS.iter().find(|fact| fact.name == name) {
        Some(fact) if fact.uses.contains(&usage) => Some(fact.kind),
        // A form can have a field such as `state` or `subject`.
        Some(_) if name.contains('.') => None,
        None if is_parameter && usage == Triggers => Some(FactType::Text),
        None if name.starts_with(VISIT_PREFIX) => None,
        _ => Some(FactType::Text),
    }
}

impl FactType {
    /// The operators that suit it, the most common one first.
    pub fn operators(self) -> &'static [&'static str] {
        match self {
            FactType::Text | FactType::Url => {
                &["contains", "contains_any", "contains_none", "is", "is_not", "starts_with", "matches", "is_set"]
            }
            FactType::Number => &["at_least", "at_most", "is", "is_not", "is_set"],
            FactType::Boolean | FactType::Choice => &["is", "is_not", "is_set"],
            FactType::Hours => &["open"],
            FactType::Wait => &["at_least"],
        }
    }
}
