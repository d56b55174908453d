//! A trigger: its conditions, its message, and how often it is shown.
//! Invariant: conditions that only the visitor's page can check (time, scrolling) are left to the page. All others are
//! checked here.

use super::earlier::{self, ATTRIBUTE_PREFIX};
use crate::calls::sessions::FactView;
use crate::conditions::facts::{
    CAMPAIGN_PREFIX, IDENTIFIED, ONLINE, PAGE_S, REFERRER, SCROLL, SITE_S, VISIT_PREFIX, VISITS,
};
use crate::conditions::{ConditionView, normalize_host, to_conditions};
use crate::connection::VisitHistory;
use chat::conditions::{Value, all_hold, holds};
use cluster::node::UPGRADE_PENDING_TEXT;
use node_base::http::problem::Problem;
use proto::client::TriggerWaits;
use proto::ids::TeamId;
use proto::model::action::RepeatPolicy;
use proto::model::desk::{Channel, Condition, Predicate};
use proto::version::Feature;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use utoipa::ToSchema;

const DAY_MS: u64 = 86_400_000;
/// The maximum size of a message before its variables are filled in, in bytes.
const TEXT_BYTES_MAX: usize = 4 << 10;
const NAME_BYTES_MAX: usize = 64;
const DAYS_MAX: u32 = 3_650;

/// A message that is shown to visitors before they write.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    #[serde(default = "yes")]
    pub enabled: bool,
    /// The conditions, which must all match.
    #[serde(default, deserialize_with = "earlier::read_when")]
    #[schema(max_items = 32)]
    pub when: Vec<ConditionView>,
    /// The message. It can contain the same variables as a canned reply; `agent.name` is replaced by `speaks_as`.
    #[schema(min_length = 1, max_length = 4096)]
    pub text: String,
    /// The name shown as the sender, e.g. that of an agent or a bot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 64)]
    pub speaks_as: Option<String>,
    /// The team that receives the conversation when the visitor replies, unless the visitor chose a team.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, example = "t2")]
    pub team: Option<TeamId>,
    #[serde(default)]
    pub again: Frequency,
    /// Triggers with a higher priority come first.
    #[serde(default)]
    pub priority: u8,
}

/// How often the same visitor sees the message.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = Often)]
pub enum Frequency {
    /// Only once.
    #[default]
    Once,
    /// Once per visit, as the visitor's browser counts visits.
    Visit,
    /// Again after this many days.
    Days(u32),
}

fn yes() -> bool {
    true
}

/// The facts that are available on the socket's node.
pub struct Page<'a> {
    pub visit: &'a VisitHistory,
    pub country: Option<&'a str>,
    pub identified: bool,
    pub staff: &'a Availability,
}

/// The visitor data that is stored in the session.
pub struct VisitorData<'a> {
    pub channel: Channel,
    /// The page data.
    pub facts: &'a [FactView],
    pub attributes: &'a BTreeMap<String, String>,
}

/// The site's availability, according to its desk.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Availability {
    pub is_open: bool,
    /// An agent is online.
    pub has_online_agent: bool,
    /// Teams with an agent who is online.
    pub teams: BTreeSet<TeamId>,
}

impl Rule {
    /// The reason why the trigger cannot be saved, if there is one. The caller checks the conditions.
    pub fn fault(&self) -> Option<&'static str> {
        let is_name = |name: &str| (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.chars().any(char::is_control);
        match () {
            () if self.text.trim().is_empty() || self.text.len() > TEXT_BYTES_MAX => {
                Some("text must be 1 to 4096 bytes long")
            }
            () if self.speaks_as.as_deref().is_some_and(|name| !is_name(name)) => {
                Some("speaks_as must be 1 to 64 bytes long, with no control characters")
            }
            () if matches!(self.again, Frequency::Days(days) if !(1..=DAYS_MAX).contains(&days)) => {
                Some("days must be 1 to 3650")
            }
            () => None,
        }
    }

    /// The JSON to store at this format version.
    /// # Errors
    /// 422: the conditions have no form that release 0.5.0 can read, and the upgrade is not finalized.
    pub fn to_stored(&self, version: u16) -> Result<serde_json::Value, Problem> {
        let mut stored = serde_json::json!(self);
        if !Feature::Conditions.is_in(version) {
            let pending = |at| Problem::refused(format!("when[{at}]: {UPGRADE_PENDING_TEXT}"));
            stored["when"] = earlier::write_when(&self.when).map_err(pending)?;
        }
        Ok(stored)
    }

    pub(super) fn needs_availability(&self) -> bool {
        self.when.iter().flat_map(ConditionView::alternatives).any(|one| one.fact == ONLINE || one.open.is_some())
    }

    /// Whether the trigger may be shown on this page. Without `visitor`, the conditions on the session count as met.
    pub fn fits(&self, page: &Page<'_>, visitor: Option<&VisitorData<'_>>) -> bool {
        self.enabled
            && !page.visit.trail.is_empty()
            && to_conditions(&self.when).is_some_and(|when| all_hold(&when, |one| self.is_met(one, page, visitor)))
    }

    fn is_met(&self, Condition { fact, test }: &Condition, page: &Page<'_>, visitor: Option<&VisitorData<'_>>) -> bool {
        if let Predicate::Open(wanted) = test {
            return *wanted == page.staff.is_open;
        }
        let visit = page.visit;
        let value: Option<String> = match (fact.as_str(), visitor) {
            (PAGE_S | SITE_S | SCROLL, _) => return true,
            ("page", _) => visit.trail.last().map(|current| current.url.clone()),
            (REFERRER, _) => visit.referrer.clone(),
            (VISITS, _) => Some(visit.visits.unwrap_or(1).to_string()),
            (IDENTIFIED, _) => Some(page.identified.to_string()),
            (ONLINE, _) => Some(page.staff.has(self.team).to_string()),
            ("country", _) => page.country.map(str::to_owned),
            (name, _) if name.starts_with(VISIT_PREFIX) => {
                let is_named =
                    |(known, _): &(String, String)| name.strip_prefix(CAMPAIGN_PREFIX) == Some(known.as_str());
                visit.campaign().into_iter().rfind(is_named).map(|(_, value)| value)
            }
            (_, None) => return true,
            ("channel", Some(visitor)) => Some(visitor.channel.name().to_owned()),
            (name, Some(visitor)) => match name.strip_prefix(ATTRIBUTE_PREFIX) {
                Some(attribute) => visitor.attributes.get(attribute).cloned(),
                None => visitor.facts.iter().find(|known| known.name == name).map(|known| known.value.clone()),
            },
        };
        meets(fact, test, value.as_deref())
    }

    /// The conditions that the page has to check.
    pub fn waits(&self, name: &str) -> TriggerWaits {
        let longest = |fact: &str| -> Option<u32> {
            let all = self.when.iter().filter(|one| one.fact == fact);
            all.filter_map(|one| one.at_least.as_ref()?.as_u64()).max().and_then(|wait| wait.try_into().ok())
        };
        let scroll = longest(SCROLL).and_then(|percent| percent.try_into().ok());
        TriggerWaits { trigger: name.to_owned(), page_s: longest(PAGE_S), site_s: longest(SITE_S), scroll }
    }

    pub fn again(&self) -> RepeatPolicy {
        match self.again {
            Frequency::Once => RepeatPolicy::Never,
            Frequency::Visit => RepeatPolicy::NextVisit,
            Frequency::Days(days) => RepeatPolicy::After { ms: u64::from(days) * DAY_MS },
        }
    }
}

impl Availability {
    fn has(&self, team: Option<TeamId>) -> bool {
        team.map_or(self.has_online_agent, |team| self.teams.contains(&team))
    }
}

/// Compares each fact as triggers always have, because a looser comparison would show stored ones to more visitors.
fn meets(fact: &str, test: &Predicate, value: Option<&str>) -> bool {
    if fact == "language" || fact == "country" {
        return holds(test, value.map(Value::Code));
    }
    if fact.starts_with(ATTRIBUTE_PREFIX) || fact.starts_with(CAMPAIGN_PREFIX) {
        return holds(test, value.map(Value::Exact));
    }
    let mut condition = ConditionView::new(fact, test.clone());
    condition.normalize_hosts();
    let normalized = value.map(normalize_host);
    // An app can report a page that does not look like a URL.
    let is_url = fact == "page" || fact == REFERRER;
    let value =
        normalized.as_deref().map(|text| if is_url { Value::ExactUrl(text) } else { Value::with_exact_url(text) });
    condition.predicate().is_some_and(|test| holds(&test, value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connection::ViewedPage;
    use serde_json::json;

    fn rule(json: &serde_json::Value) -> Rule {
        serde_json::from_value(json.clone()).unwrap()
    }

    #[test]
    fn conditions_on_the_session_count_as_met_until_it_is_read() {
        let url = "https://xn--mller-kva.example/%E9%9E%8B?utm_source=mail".to_owned();
        let trail = vec![ViewedPage { url, title: String::new(), at_ms: 1 }];
        let visit = VisitHistory { trail, referrer: None, visits: Some(3) };
        let staff = Availability { is_open: true, has_online_agent: true, teams: [TeamId(2)].into() };
        let page = Page { visit: &visit, country: Some("NZ"), identified: false, staff: &staff };
        let attributes: BTreeMap<String, String> = [("plan".to_owned(), "pro".to_owned())].into();
        let facts = [FactView { name: "visit.referrer".into(), value: "forged".into() }];
        let visitor = VisitorData { channel: Channel::WEB, facts: &facts, attributes: &attributes };
        let is_free = json!({ "fact": "attribute.plan", "is": ["free"] });
        for (condition, expected) in [
            (json!({ "fact": "page", "matches": ["https://Müller.example/鞋"] }), [true, true]),
            (json!({ "fact": "visit.campaign.utm_source", "contains": "mail" }), [true, true]),
            (json!({ "fact": "visit.campaign.utm_source", "matches": ["Mail"] }), [false, false]),
            (json!({ "fact": "visit.referrer", "is_set": true }), [false, false]),
            (json!({ "fact": "visit.count", "at_most": 2 }), [false, false]),
            (json!({ "fact": "visit.page_s", "at_least": 20 }), [true, true]),
            (json!({ "fact": "online", "is": ["true"] }), [false, false]),
            (json!({ "fact": "channel", "is": ["app"] }), [true, false]),
            (json!({ "any": [is_free, { "fact": "business_hours", "open": false }] }), [true, false]),
            (json!({ "any": [is_free, { "fact": "country", "is": ["nz"] }] }), [true, true]),
        ] {
            let rule = rule(&json!({ "text": "x", "team": "t3", "when": [condition] }));
            assert_eq!([rule.fits(&page, None), rule.fits(&page, Some(&visitor))], expected, "{condition}");
        }
        assert!(!rule(&json!({ "text": "x", "enabled": false })).fits(&page, None));
    }

    #[test]
    fn rules_round_trip_and_invalid_ones_are_rejected() {
        let when = [20, 5].map(|seconds| json!({ "fact": "visit.page_s", "at_least": seconds }));
        let full = rule(&json!({ "text": "Hi", "speaks_as": "Ada", "again": { "days": 7 }, "when": when }));
        assert_eq!((full.again(), full.fault()), (RepeatPolicy::After { ms: 7 * DAY_MS }, None));
        assert_eq!(rule(&full.to_stored(7).unwrap()), full);
        assert!(full.to_stored(6).unwrap_err().detail.starts_with("when[1]: the cluster is being upgraded"));
        let waits = full.waits("shoes");
        assert_eq!((waits.trigger.as_str(), waits.page_s, waits.scroll), ("shoes", Some(20), None));
        assert_eq!(rule(&json!({ "text": "x", "again": "visit" })).again(), RepeatPolicy::NextVisit);
        assert_eq!(rule(&json!({ "text": "x" })).again(), RepeatPolicy::Never);
        for faulty in [
            json!({ "text": " " }),
            json!({ "text": "x", "speaks_as": "" }),
            json!({ "text": "x", "again": { "days": 0 } }),
        ] {
            assert!(rule(&faulty).fault().is_some(), "{faulty}");
        }
    }
}
