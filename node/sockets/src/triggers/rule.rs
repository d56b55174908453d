//! A trigger: its conditions, its message, and how often it is shown.
//! Invariant: conditions that only the visitor's page can check (time, scrolling) are left to the page. All others are
//! checked here.

use super::address::readable;
use crate::connection::VisitHistory;
use proto::client::TriggerWaits;
use proto::ids::TeamId;
use proto::model::action::RepeatPolicy;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use utoipa::ToSchema;

const DAY_MS: u64 = 86_400_000;
/// The maximum size of a message before its variables are filled in, in bytes.
const TEXT_BYTES_MAX: usize = 4 << 10;
/// The maximum size of a pattern or value, in bytes.
const PART_BYTES_MAX: usize = 256;
/// The maximum number of patterns, languages, countries, attributes or parameters in one trigger.
const PARTS_MAX: usize = 32;
/// The longest time that a page may have to wait, in seconds.
const WAIT_S_MAX: u32 = 86_400;
const DAYS_MAX: u32 = 3_650;

/// A message that is shown to visitors before they write.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    #[serde(default = "yes")]
    pub enabled: bool,
    /// The conditions. All specified conditions must match.
    #[serde(default)]
    pub when: When,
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

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct When {
    /// Page URL patterns. At least one must match. `*` matches any text. The URL's query, fragment and trailing slash are optional.
    #[schema(max_items = 32)]
    pub page: Vec<String>,
    /// Referrer URL patterns. At least one must match.
    #[schema(max_items = 32)]
    pub referrer: Vec<String>,
    /// `utm_` parameters of the first page of the visit, by name, each with a pattern for its value.
    #[schema(value_type = Object)]
    pub campaign: BTreeMap<String, String>,
    /// Seconds that the visitor has spent on the page.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 86400)]
    pub page_s: Option<u32>,
    /// Seconds since the visit started.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 86400)]
    pub site_s: Option<u32>,
    /// How far the visitor has scrolled down the page, in percent.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 100)]
    pub scroll: Option<u8>,
    /// The minimum visit number. The first visit is number 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub visits_min: Option<u64>,
    /// The maximum visit number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub visits_max: Option<u64>,
    /// Language tags. At least one must match the `language` that the page reports. `de` also matches `de-CH`.
    #[schema(max_items = 32)]
    pub language: Vec<String>,
    /// Country codes, e.g. `NZ`, matched by the visitor's IP address. Requires a GeoIP database on the node.
    #[schema(max_items = 32)]
    pub country: Vec<String>,
    /// Visitor attributes and their required values.
    #[schema(value_type = Object)]
    pub attributes: BTreeMap<String, String>,
    /// `true` matches only verified visitors, `false` only unverified visitors.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identified: Option<bool>,
    /// `true` matches only while an agent is online (in the trigger's team, if set), `false` only while none is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub online: Option<bool>,
    /// `true` matches only during the site's business hours, `false` only outside them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open: Option<bool>,
}

fn yes() -> bool {
    true
}

/// The visitor data that is available on the socket's node.
pub struct Page<'a> {
    pub visit: &'a VisitHistory,
    pub country: Option<&'a str>,
    pub identified: bool,
}

/// The visitor data that is stored in the session.
pub struct VisitorData<'a> {
    /// The language that the page reports.
    pub language: Option<&'a str>,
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
    /// The reason why the trigger cannot be saved, if there is one.
    pub fn fault(&self) -> Option<&'static str> {
        let When { page, referrer, campaign, page_s, site_s, scroll, language, country, attributes, .. } = &self.when;
        let is_part = |part: &String| (1..=PART_BYTES_MAX).contains(&part.len()) && !part.chars().any(char::is_control);
        let lists = [page, referrer, language, country];
        let maps = [campaign, attributes];
        match () {
            () if self.text.trim().is_empty() || self.text.len() > TEXT_BYTES_MAX => {
                Some("text must be 1 to 4096 bytes long")
            }
            () if self.speaks_as.as_ref().is_some_and(|name| !is_part(name) || name.len() > 64) => {
                Some("speaks_as must be 1 to 64 bytes long, with no control characters")
            }
            () if lists.iter().any(|list| list.len() > PARTS_MAX) || maps.iter().any(|map| map.len() > PARTS_MAX) => {
                Some("a condition can have at most 32 values")
            }
            () if !lists.iter().flat_map(|list| list.iter()).all(is_part)
                || !maps.iter().flat_map(|map| map.iter()).all(|(name, value)| is_part(name) && is_part(value)) =>
            {
                Some("each value in a condition must be 1 to 256 bytes long, with no control characters")
            }
            () if [page_s, site_s].into_iter().flatten().any(|wait| *wait > WAIT_S_MAX) => {
                Some("page_s and site_s must be at most 86400 (one day)")
            }
            () if scroll.is_some_and(|scroll| scroll > 100) => Some("scroll must be 0 to 100"),
            () if matches!(self.again, Frequency::Days(days) if !(1..=DAYS_MAX).contains(&days)) => {
                Some("days must be 1 to 3650")
            }
            () => None,
        }
    }

    /// Whether the trigger may be shown on this page, checking only the conditions that do not need the session.
    pub fn fits(&self, page: &Page<'_>, availability: &Availability) -> bool {
        let When { page: pages, referrer, campaign, visits_min, visits_max, country, .. } = &self.when;
        let Page { visit, country: visitor_country, identified } = page;
        let Some(current_page) = visit.trail.last() else { return false };
        let parameters: BTreeMap<String, String> = visit.campaign().into_iter().collect();
        let visits = visit.visits.unwrap_or(1);
        self.enabled
            && matches_url(&current_page.url, pages)
            && matches_url(visit.referrer.as_deref().unwrap_or_default(), referrer)
            && campaign
                .iter()
                .all(|(name, value)| parameters.get(name).is_some_and(|actual| matches_pattern(actual, value)))
            && visits_min.is_none_or(|min| visits >= min)
            && visits_max.is_none_or(|max| visits <= max)
            && (country.is_empty()
                || visitor_country
                    .is_some_and(|visitor_country| country.iter().any(|one| one.eq_ignore_ascii_case(visitor_country))))
            && self.when.identified.is_none_or(|wanted| wanted == *identified)
            && self.when.open.is_none_or(|wanted| wanted == availability.is_open)
            && self.when.online.is_none_or(|wanted| wanted == availability.has(self.team))
    }

    /// Whether the trigger may be shown to this visitor, checking the conditions that need the session.
    pub fn matches_visitor(&self, known: &VisitorData<'_>) -> bool {
        let When { language, attributes, .. } = &self.when;
        let has_language = |wanted: &String| known.language.is_some_and(|reported| is_language(reported, wanted));
        (language.is_empty() || language.iter().any(has_language))
            && attributes.iter().all(|(name, value)| known.attributes.get(name) == Some(value))
    }

    /// The conditions that the page has to check.
    pub fn waits(&self, name: &str) -> TriggerWaits {
        let When { page_s, site_s, scroll, .. } = self.when;
        TriggerWaits { trigger: name.to_owned(), page_s, site_s, scroll }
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

/// Whether the language `spoken` is `wanted` or one of its variants: `de` matches `de` and `de-CH`. Case does not
/// matter.
fn is_language(reported: &str, wanted: &str) -> bool {
    let (reported, wanted) = (reported.to_ascii_lowercase(), wanted.to_ascii_lowercase());
    reported.strip_prefix(&wanted).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
}

/// Whether there are no patterns, or the URL matches one: in full, without its fragment, or without its query too. A
/// trailing slash is optional.
fn matches_url(url: &str, patterns: &[String]) -> bool {
    // The URL is cut before it is decoded, because its path can contain an encoded `?`.
    let before = |marks: &[char]| readable(url.split(marks).next().unwrap_or_default());
    let page = before(&['?', '#']);
    let toggled_slash = page.strip_suffix('/').map_or_else(|| format!("{page}/"), str::to_owned);
    let forms = [readable(url), before(&['#']), page];
    let matches = |pattern: String| {
        // `/shoes/*` means the pages below `/shoes`, so the added slash does not count for it.
        let matches_toggled = !pattern.ends_with('*') && !url.is_empty() && matches_pattern(&toggled_slash, &pattern);
        matches_toggled || forms.iter().any(|form| matches_pattern(form, &pattern))
    };
    patterns.is_empty() || patterns.iter().map(|pattern| readable(pattern)).any(matches)
}

/// Whether a text matches a pattern in which `*` stands for any text.
fn matches_pattern(text: &str, pattern: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else { return text == pattern };
    let Some(mut text) = text.strip_prefix(first) else { return false };
    let mut parts: Vec<&str> = rest.split('*').collect();
    let last = parts.pop().unwrap_or_default();
    // Taking the earliest match for each part leaves the most text for the next.
    for part in parts {
        let Some(at) = text.find(part) else { return false };
        text = &text[at + part.len()..];
    }
    text.ends_with(last)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connection::ViewedPage;

    fn rule(json: &str) -> Rule {
        serde_json::from_str(json).unwrap()
    }

    fn visit(urls: &[&str], referrer: Option<&str>, visits: Option<u64>) -> VisitHistory {
        let page = |url: &&str| ViewedPage { url: (*url).to_owned(), title: String::new(), at_ms: 1 };
        VisitHistory { trail: urls.iter().map(page).collect(), referrer: referrer.map(str::to_owned), visits }
    }

    #[test]
    fn wildcard_matches_any_text() {
        for (text, pattern, expected) in [
            ("https://a.example/shoes", "https://a.example/shoes", true),
            ("https://a.example/shoes/1", "https://a.example/shoes", false),
            ("https://a.example/shoes/1", "https://a.example/shoes*", true),
            ("https://a.example/shoes/1", "*shoes*", true),
            ("https://a.example/shoes", "*shoes", true),
            ("https://a.example/hats", "*shoes*", false),
            ("https://a.example/a/b/c", "https://*/a/*/c", true),
            ("https://a.example/a/c", "https://*/a/*/c", false),
            ("aa", "a*a", true),
            ("a", "a*a", false),
            ("鞋子", "*子", true),
            ("", "*", true),
            ("x", "**", true),
        ] {
            assert_eq!(matches_pattern(text, pattern), expected, "{text} {pattern}");
        }
    }

    #[test]
    fn a_page_pattern_ignores_query_fragment_and_trailing_slash() {
        for (url, pattern, expected) in [
            ("/prices?utm_source=ads", "/prices", true),
            ("/prices#faq", "/prices", true),
            ("/prices/", "/prices", true),
            ("/prices/?a=1#b", "/prices", true),
            ("/prices", "/prices/", true),
            ("/?gclid=1", "", true),
            ("/prices?plan=pro#faq", "/prices?plan=pro", true),
            ("/prices?utm_source=ads", "/*ads", true),
            ("/prices?plan=free", "/prices?plan=pro", false),
            ("/prices", "/prices#faq", false),
            ("/prices", "/prices/*", false),
            ("/prices/old", "/prices", false),
            ("/prices%3Fx", "/prices", false),
        ] {
            let (url, patterns) = (format!("https://shop.example{url}"), [format!("https://shop.example{pattern}")]);
            assert_eq!(matches_url(&url, &patterns), expected, "{url} {pattern}");
        }
    }

    #[test]
    fn all_given_conditions_must_match() {
        let seen = visit(
            &["https://a.example/?utm_source=mail", "https://a.example/shoes"],
            Some("https://s.example/"),
            Some(3),
        );
        let page = Page { visit: &seen, country: Some("NZ"), identified: true };
        let availability = Availability { is_open: true, has_online_agent: true, teams: [TeamId(2)].into() };
        for (when, fits) in [
            ("{}", true),
            (r#"{"page":["*/hats","*/shoes"]}"#, true),
            (r#"{"page":["*/hats"]}"#, false),
            (r#"{"referrer":["https://s.example/*"]}"#, true),
            (r#"{"referrer":["https://t.example/*"]}"#, false),
            (r#"{"campaign":{"utm_source":"ma*"}}"#, true),
            (r#"{"campaign":{"utm_source":"ads"}}"#, false),
            (r#"{"campaign":{"utm_medium":"*"}}"#, false),
            (r#"{"visits_min":3,"visits_max":3}"#, true),
            (r#"{"visits_min":4}"#, false),
            (r#"{"visits_max":2}"#, false),
            (r#"{"country":["de","nz"]}"#, true),
            (r#"{"country":["DE"]}"#, false),
            (r#"{"identified":true}"#, true),
            (r#"{"identified":false}"#, false),
            (r#"{"open":false}"#, false),
            (r#"{"online":true}"#, true),
            (r#"{"online":false}"#, false),
            (r#"{"page_s":20,"scroll":50}"#, true),
        ] {
            let rule = rule(&format!(r#"{{"text":"x","when":{when}}}"#));
            assert_eq!((rule.fits(&page, &availability), rule.fault()), (fits, None), "{when}");
        }
        let team_rule = |team: u32| rule(&format!(r#"{{"text":"x","team":"t{team}","when":{{"online":true}}}}"#));
        assert!(team_rule(2).fits(&page, &availability) && !team_rule(3).fits(&page, &availability));
        assert!(!rule(r#"{"text":"x","enabled":false}"#).fits(&page, &availability));
        let without_page = Page { visit: &visit(&[], None, None), country: None, identified: false };
        assert!(!rule(r#"{"text":"x"}"#).fits(&without_page, &availability));
    }

    #[test]
    fn urls_match_in_readable_and_encoded_form() {
        let seen = visit(&["https://shop.example/%E9%9E%8B/1"], Some("https://xn--mller-kva.example/"), None);
        let page = Page { visit: &seen, country: None, identified: false };
        for (when, fits) in [
            (r#"{"page":["https://shop.example/鞋*"]}"#, true),
            (r#"{"page":["https://Shop.example/%E9%9E%8B*"]}"#, true),
            (r#"{"page":["*/鞋/*"]}"#, true),
            (r#"{"page":["https://shop.example/帽*"]}"#, false),
            (r#"{"referrer":["https://müller.example"]}"#, true),
            (r#"{"referrer":["*xn--mller-kva.example*"]}"#, true),
        ] {
            let rule = rule(&format!(r#"{{"text":"x","when":{when}}}"#));
            assert_eq!(rule.fits(&page, &Availability::default()), fits, "{when}");
        }
    }

    #[test]
    fn language_and_attribute_conditions_must_match() {
        let attributes: BTreeMap<String, String> = [("plan".to_owned(), "pro".to_owned())].into();
        let known = VisitorData { language: Some("de-CH"), attributes: &attributes };
        for (when, fits) in [
            (r#"{"language":["fr","DE"]}"#, true),
            (r#"{"language":["de-ch"]}"#, true),
            (r#"{"language":["d"]}"#, false),
            (r#"{"attributes":{"plan":"pro"}}"#, true),
            (r#"{"attributes":{"plan":"free"}}"#, false),
            (r#"{"attributes":{"age":"9"}}"#, false),
        ] {
            assert_eq!(rule(&format!(r#"{{"text":"x","when":{when}}}"#)).matches_visitor(&known), fits, "{when}");
        }
        let without_data = VisitorData { language: None, attributes: &BTreeMap::new() };
        assert!(rule(r#"{"text":"x"}"#).matches_visitor(&without_data));
        assert!(!rule(r#"{"text":"x","when":{"language":["de"]}}"#).matches_visitor(&without_data));
    }

    #[test]
    fn rules_round_trip_and_invalid_ones_are_rejected() {
        let full = rule(r#"{"text":"Hi {{visitor.name}}","speaks_as":"Ada","again":{"days":7},"priority":3}"#);
        assert_eq!((full.again(), full.fault()), (RepeatPolicy::After { ms: 7 * DAY_MS }, None));
        assert_eq!(rule(&serde_json::to_string(&full).unwrap()), full);
        assert_eq!(rule(r#"{"text":"x","again":"visit"}"#).again(), RepeatPolicy::NextVisit);
        assert_eq!(rule(r#"{"text":"x"}"#).again(), RepeatPolicy::Never);
        let waits = rule(r#"{"text":"x","when":{"page_s":20}}"#).waits("shoes");
        assert_eq!((waits.trigger.as_str(), waits.page_s, waits.scroll), ("shoes", Some(20), None));
        for faulty in [
            r#"{"text":" "}"#,
            r#"{"text":"x","speaks_as":""}"#,
            r#"{"text":"x","again":{"days":0}}"#,
            r#"{"text":"x","when":{"scroll":101}}"#,
            r#"{"text":"x","when":{"page":[""]}}"#,
            r#"{"text":"x","when":{"page_s":86401}}"#,
            r#"{"text":"x","when":{"attributes":{"a":"\n"}}}"#,
        ] {
            assert!(rule(faulty).fault().is_some(), "{faulty}");
        }
        for wrong in [r#"{"text":"x","when":{"moon":1}}"#, r#"{"text":"x","often":1}"#, r#"{}"#] {
            assert!(serde_json::from_str::<Rule>(wrong).is_err(), "{wrong}");
        }
    }
}
