//! Evaluates the conditions of routes, bots and experiments before format version 7, when they matched case.
//! Invariant: a released log replays with the outcomes that its release acknowledged.

use super::compare::{Comparison, is_url, meets_decoded};
use crate::desk::email_facts::is_email_fact;
use crate::earlier::OldFeature;
use crate::limits::FACTS_MAX;
use proto::model::desk::{Channel, Condition, Predicate, RoutingRequest};

/// The end of the Latin, Greek and Cyrillic blocks. Their case pairs are the same in every build's Unicode tables.
const CASED_END: char = '\u{530}';

pub(super) fn is_met(when: &Condition, routing: &RoutingRequest, version: u16) -> bool {
    if when.fact == "channel" {
        return matches_value(&when.test, routing.channel.name(), false);
    }
    if is_email_fact(&when.fact) && OldFeature::Mailboxes.is_in(version) {
        return matches_email(when, routing);
    }
    // Before version 6, page facts could crowd out attributes, and the other way around.
    let facts_max = if OldFeature::KnownCustomer.is_in(version) { usize::MAX } else { FACTS_MAX };
    let mut values = routing.facts.iter().take(facts_max).filter(|(name, _)| *name == when.fact);
    values.any(|(_, value)| matches_value(&when.test, value, OldFeature::DecodedUrls.is_in(version)))
}

pub(super) fn matches_value(test: &Predicate, value: &str, decodes_urls: bool) -> bool {
    let decoded = |comparison, wanted: &str| decodes_urls && is_url(value) && meets_decoded(comparison, value, wanted);
    match test {
        Predicate::Is(any) => {
            any.binary_search_by(|one| one.as_str().cmp(value)).is_ok()
                || any.iter().any(|one| decoded(Comparison::Whole, one.as_str()))
        }
        Predicate::StartsWith(start) => value.starts_with(start.as_str()) || decoded(Comparison::Start, start.as_str()),
        Predicate::Contains(part) => value.contains(part.as_str()) || decoded(Comparison::Part, part.as_str()),
        _ => false,
    }
}

fn matches_email(when: &Condition, routing: &RoutingRequest) -> bool {
    let fact = routing.facts.iter().find(|(name, _)| *name == when.fact);
    let Some((_, value)) = fact.filter(|_| routing.channel == Channel::EMAIL) else { return false };
    let value = lowercase(value);
    match &when.test {
        Predicate::Is(any) => any.iter().any(|one| lowercase(one) == value),
        Predicate::StartsWith(start) => value.starts_with(lowercase(start).as_str()),
        Predicate::Contains(part) => value.contains(lowercase(part).as_str()),
        _ => false,
    }
}

fn lowercase(text: &str) -> String {
    text.chars().map(|c| if c < CASED_END { c.to_lowercase().next().unwrap_or(c) } else { c }).collect()
}
