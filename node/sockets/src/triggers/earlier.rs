//! Converts the conditions of triggers that releases up to 0.5.0 stored, when `when` was an object.
//! Invariant: before format version 7, only that form is written, so that an operator can roll back.

use crate::conditions::ConditionView;
use crate::conditions::facts::{CAMPAIGN_PREFIX, HOURS, IDENTIFIED, ONLINE, PAGE_S, REFERRER, SCROLL, SITE_S, VISITS};
use proto::model::desk::Predicate;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt;

pub(super) const ATTRIBUTE_PREFIX: &str = "attribute.";

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct EarlierWhen {
    page: Vec<String>,
    referrer: Vec<String>,
    campaign: BTreeMap<String, String>,
    page_s: Option<u32>,
    site_s: Option<u32>,
    scroll: Option<u8>,
    visits_min: Option<u64>,
    visits_max: Option<u64>,
    language: Vec<String>,
    country: Vec<String>,
    attributes: BTreeMap<String, String>,
    identified: Option<bool>,
    online: Option<bool>,
    open: Option<bool>,
}

/// Reads a stored trigger's `when`, in either form.
pub(super) fn read_when<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<ConditionView>, D::Error> {
    struct EitherForm;

    impl<'de> Visitor<'de> for EitherForm {
        type Value = Vec<ConditionView>;

        fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
            formatter.write_str("a list of conditions")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Vec<ConditionView>, A::Error> {
            Vec::deserialize(SeqAccessDeserializer::new(list))
        }

        fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<Vec<ConditionView>, A::Error> {
            EarlierWhen::deserialize(MapAccessDeserializer::new(fields)).map(|when| when.conditions())
        }
    }

    deserializer.deserialize_any(EitherForm)
}

/// The conditions as an object.
/// # Errors
/// The index of the first condition that the object cannot express.
pub(super) fn write_when(conditions: &[ConditionView]) -> Result<Value, usize> {
    let mut when = EarlierWhen::default();
    for (at, one) in conditions.iter().enumerate() {
        when.add(one);
        // A second condition on a fact replaces the first.
        let kept = when.conditions();
        if !conditions[..=at].iter().all(|one| kept.contains(one)) {
            return Err(at);
        }
    }
    Ok(json!(when))
}

/// The list that replaces an object in a request, if the object was valid.
pub fn replacement(when: &Value) -> Option<Value> {
    EarlierWhen::deserialize(when).ok().map(|when| json!(when.conditions()))
}

impl EarlierWhen {
    fn conditions(&self) -> Vec<ConditionView> {
        let patterns = |all: &[String]| (!all.is_empty()).then(|| Predicate::Matches(all.to_vec()));
        let at_least = |min: Option<u64>| min.map(|min| Predicate::AtLeast(min.to_string()));
        let is = |wanted: Option<bool>| wanted.map(|wanted| Predicate::Is(vec![wanted.to_string()]));
        // `*` also matched a visit without a referrer.
        let needs_referrer = !self.referrer.iter().any(|pattern| pattern.bytes().all(|byte| byte == b'*'));
        // In a language, `*` was an ordinary character, so it must not become a pattern.
        let tags = self.language.iter().filter(|tag| !tag.contains('*'));
        let languages: Vec<String> = tags.flat_map(|tag| [tag.clone(), format!("{tag}-*")]).collect();
        let one_of = |all: &[String]| (!all.is_empty()).then(|| Predicate::Is(all.to_vec()));
        let fixed = [
            ("page", patterns(&self.page)),
            (REFERRER, patterns(&self.referrer).filter(|_| needs_referrer)),
            (PAGE_S, at_least(self.page_s.map(u64::from))),
            (SITE_S, at_least(self.site_s.map(u64::from))),
            (SCROLL, at_least(self.scroll.map(u64::from))),
            (VISITS, at_least(self.visits_min)),
            (VISITS, self.visits_max.map(|max| Predicate::AtMost(max.to_string()))),
            ("language", patterns(&languages).or_else(|| one_of(&self.language))),
            ("country", one_of(&self.country)),
            (IDENTIFIED, is(self.identified)),
            (ONLINE, is(self.online)),
            (HOURS, self.open.map(Predicate::Open)),
        ];
        let mut all: Vec<ConditionView> =
            fixed.into_iter().filter_map(|(fact, test)| Some(ConditionView::new(fact, test?))).collect();
        for (name, pattern) in &self.campaign {
            all.push(ConditionView::new(
                &format!("{CAMPAIGN_PREFIX}{name}"),
                Predicate::Matches(vec![pattern.clone()]),
            ));
        }
        for (name, value) in &self.attributes {
            all.push(ConditionView::new(&format!("{ATTRIBUTE_PREFIX}{name}"), Predicate::Is(vec![value.clone()])));
        }
        all
    }

    /// Sets the field for the condition's fact. The caller checks that the field means the same.
    fn add(&mut self, one: &ConditionView) {
        let values = one.matches.clone().or_else(|| one.is.clone()).unwrap_or_default();
        let first = values.first().cloned().unwrap_or_default();
        let min = one.at_least.as_ref().and_then(serde_json::Number::as_u64);
        match one.fact.as_str() {
            "page" => self.page = values,
            REFERRER => self.referrer = values,
            PAGE_S => self.page_s = min.and_then(|min| min.try_into().ok()),
            SITE_S => self.site_s = min.and_then(|min| min.try_into().ok()),
            SCROLL => self.scroll = min.and_then(|min| min.try_into().ok()),
            VISITS if min.is_some() => self.visits_min = min,
            VISITS => self.visits_max = one.at_most.as_ref().and_then(serde_json::Number::as_u64),
            "language" if one.is.is_some() => self.language = values,
            "language" => self.language = values.into_iter().step_by(2).collect(),
            "country" => self.country = values,
            IDENTIFIED => self.identified = first.parse().ok(),
            ONLINE => self.online = first.parse().ok(),
            HOURS => self.open = one.open,
            fact => {
                if let Some(name) = fact.strip_prefix(CAMPAIGN_PREFIX) {
                    self.campaign.insert(name.to_owned(), first);
                } else if let Some(name) = fact.strip_prefix(ATTRIBUTE_PREFIX) {
                    self.attributes.insert(name.to_owned(), first);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::calls::sessions::FactView;
    use crate::conditions::normalize_host;
    use crate::connection::{ViewedPage, VisitHistory};
    use crate::triggers::{Availability, Page, Rule, VisitorData};
    use fastrand::Rng;
    use proto::model::desk::Channel;

    const URLS: [&str; 6] = [
        "https://a.example/",
        "https://a.example/shoes/",
        "https://a.example/shoes/1#top",
        "https://a.example/%E9%9E%8B?utm_source=mail",
        "https://xn--mller-kva.example/shoes?utm_source=ads&utm_source=mail",
        "cart?step=2",
    ];
    const PATTERNS: [&str; 10] = [
        "*",
        "*/shoes",
        "*/Shoes",
        "* ",
        "*/shoes/*",
        "https://A.example",
        "*/鞋",
        "https://müller.example/*",
        "*ads*",
        "cart",
    ];
    const VALUES: [&str; 5] = ["pro", "Pro", "pro ", "https://Crm.example", "https://crm.example/"];

    fn is_pattern_match(text: &str, pattern: &str) -> bool {
        let Some((first, rest)) = pattern.split_once('*') else { return text == pattern };
        let Some(text) = text.strip_prefix(first) else { return false };
        (0..=text.len()).filter_map(|at| text.get(at..)).any(|end| is_pattern_match(end, rest))
    }

    fn is_url_match(url: &str, patterns: &[String]) -> bool {
        let readable =
            |url: &str| chat::percent::text(&chat::host_names::with_unicode_names(&normalize_host(url))).into_owned();
        let before = |marks: &[char]| readable(url.split(marks).next().unwrap());
        let page = before(&['?', '#']);
        let toggled = page.strip_suffix('/').map_or_else(|| format!("{page}/"), str::to_owned);
        let forms = [readable(url), before(&['#']), page];
        let is_match = |pattern: String| {
            (!pattern.ends_with('*') && !url.is_empty() && is_pattern_match(&toggled, &pattern))
                || forms.iter().any(|form| is_pattern_match(form, &pattern))
        };
        patterns.is_empty() || patterns.iter().map(|pattern| readable(pattern)).any(is_match)
    }

    /// The evaluation of release 0.5.0.
    fn released_fits(when: &EarlierWhen, page: &Page<'_>, visitor: &VisitorData<'_>) -> bool {
        let parameters: BTreeMap<String, String> = page.visit.campaign().into_iter().collect();
        let visits = page.visit.visits.unwrap_or(1);
        let language = visitor.facts.first().map(|fact| fact.value.to_ascii_lowercase());
        let has_language = |wanted: &String| {
            let rest = language.as_deref().and_then(|tag| tag.strip_prefix(wanted.to_ascii_lowercase().as_str()));
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
        };
        let has_country = |wanted: &String| page.country.is_some_and(|code| wanted.eq_ignore_ascii_case(code));
        is_url_match(&page.visit.trail[0].url, &when.page)
            && is_url_match(page.visit.referrer.as_deref().unwrap_or_default(), &when.referrer)
            && when
                .campaign
                .iter()
                .all(|(name, wanted)| parameters.get(name).is_some_and(|value| is_pattern_match(value, wanted)))
            && when.visits_min.is_none_or(|min| visits >= min)
            && when.visits_max.is_none_or(|max| visits <= max)
            && (when.country.is_empty() || when.country.iter().any(has_country))
            && (when.language.is_empty() || when.language.iter().any(has_language))
            && when.attributes.iter().all(|(name, value)| visitor.attributes.get(name) == Some(value))
            && when.identified.is_none_or(|wanted| wanted == page.identified)
            && when.open.is_none_or(|wanted| wanted == page.staff.is_open)
            && when.online.is_none_or(|wanted| wanted == page.staff.has_online_agent)
    }

    fn pick(random: &mut Rng, all: &[&str]) -> String {
        all[random.usize(..all.len())].to_owned()
    }

    /// One field in five is set, so that many triggers match.
    fn sometimes<T: Default>(random: &mut Rng, make: impl FnOnce(&mut Rng) -> T) -> T {
        if random.u8(..5) == 0 { make(random) } else { T::default() }
    }

    fn list(random: &mut Rng, all: &[&str]) -> Vec<String> {
        sometimes(random, |random| (0..random.usize(1..=2)).map(|_| pick(random, all)).collect())
    }

    fn entry(random: &mut Rng, names: &[&str], values: &[&str]) -> BTreeMap<String, String> {
        sometimes(random, |random| BTreeMap::from([(pick(random, names), pick(random, values))]))
    }

    fn random_when(random: &mut Rng) -> EarlierWhen {
        EarlierWhen {
            page: list(random, &PATTERNS),
            referrer: list(random, &PATTERNS),
            campaign: entry(random, &["utm_source", "scroll"], &["*", "ma*", "Mail", "ads"]),
            page_s: sometimes(random, |random| Some(random.u32(..100))),
            site_s: sometimes(random, |random| Some(random.u32(..100))),
            scroll: sometimes(random, |random| Some(random.u8(..100))),
            visits_min: sometimes(random, |random| Some(random.u64(..4))),
            visits_max: sometimes(random, |random| Some(random.u64(..4))),
            language: list(random, &["d", "DE", "de-ch", "fr", "*", "d*"]),
            country: list(random, &["nz", "NZ ", "DE"]),
            attributes: entry(random, &["plan", "tier"], &VALUES),
            identified: sometimes(random, |random| Some(random.bool())),
            online: sometimes(random, |random| Some(random.bool())),
            open: sometimes(random, |random| Some(random.bool())),
        }
    }

    #[test]
    fn converted_triggers_fit_the_same_visitors_and_convert_back() {
        let random = &mut Rng::with_seed(120);
        let mut fitting = 0;
        for _ in 0..5_000 {
            let when = random_when(random);
            let rule: Rule = serde_json::from_value(json!({ "text": "Hi", "when": when })).unwrap();
            let stored = rule.to_stored(6).unwrap();
            assert!(stored["when"].is_object(), "{stored}");
            assert_eq!(serde_json::from_value::<Rule>(stored).unwrap(), rule);
            let waits = rule.waits("a");
            assert_eq!((waits.page_s, waits.site_s, waits.scroll), (when.page_s, when.site_s, when.scroll));

            let trail = vec![ViewedPage { url: pick(random, &URLS), title: String::new(), at_ms: 1 }];
            let referrer = random.bool().then(|| pick(random, &URLS));
            let visit = VisitHistory { trail, referrer, visits: random.bool().then(|| random.u64(..4)) };
            let staff = Availability { is_open: random.bool(), has_online_agent: random.bool(), ..Default::default() };
            let country = random.bool().then_some("NZ");
            let page = Page { visit: &visit, country, identified: random.bool(), staff: &staff };
            let language = random.bool().then(|| pick(random, &["de", "de-CH", "den"]));
            let facts = Vec::from_iter(language.map(|value| FactView { name: "language".into(), value }));
            let attributes = BTreeMap::from([("plan".to_owned(), pick(random, &VALUES))]);
            let visitor = VisitorData { channel: Channel::WEB, facts: &facts, attributes: &attributes };
            let fits = rule.fits(&page, None) && rule.fits(&page, Some(&visitor));
            assert_eq!(fits, released_fits(&when, &page, &visitor), "{when:?} {visit:?}");
            fitting += usize::from(fits);
        }
        assert!((500..4_500).contains(&fitting), "{fitting} triggers matched");
    }

    #[test]
    fn conditions_without_an_earlier_form_are_named() {
        let page = json!({ "fact": "page", "matches": ["*/cart"] });
        for second in [
            json!({ "fact": "page", "matches": ["*/pay"] }),
            json!({ "fact": "language", "is": ["de"] }),
            json!({ "fact": "attribute.plan", "is": ["pro", "gold"] }),
            json!({ "fact": "email", "is_set": true }),
            json!({ "any": [page] }),
        ] {
            let when: Vec<ConditionView> = serde_json::from_value(json!([page, second])).unwrap();
            assert_eq!(write_when(&when), Err(1), "{second}");
        }
    }
}
