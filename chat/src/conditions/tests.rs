//! Tests each operator, and that the conditions of release 0.5.0 keep their results.

use super::before_v7::matches_value;
use super::compare::is_url;
use super::*;
use proto::ids::SiteId;
use proto::log::command::Command;
use proto::model::desk::{Channel, Route, RoutingRequest, SiteRules};

fn texts(all: &[&str]) -> Vec<String> {
    all.iter().map(|text| (*text).to_owned()).collect()
}

fn is(value: &str) -> Predicate {
    Predicate::Is(texts(&[value]))
}

fn meets(test: &Predicate, values: &[&str]) -> bool {
    holds(test, values.iter().copied().map(Value::of))
}

#[test]
fn texts_and_urls_match_as_read_but_addresses_ignore_only_case() {
    let starts = |start: &str| Predicate::StartsWith(start.to_owned());
    let contains = |part: &str| Predicate::Contains(part.to_owned());
    for (value, test, expected) in [
        ("o\u{2019}brien ", is("O'Brien"), true),
        ("Café", is("cafe"), true),
        ("mia@club.EXAMPLE", is("Mia@Club.example"), true),
        ("mia@café.example", is("mia@cafe.example"), false),
        ("https://shop.example/Account/Billing", contains("billing"), true),
        ("https://shop.example/Caf%C3%A9", contains("/cafe"), true),
        ("https://shop.example/%e9%9e%8b/1", starts("https://shop.example/鞋"), true),
        ("https://shop.example/鞋", is("https://shop.example/%E9%9E%8B"), true),
        ("https://shop.example/%E9%9E%8B", is("https://shop.example/"), false),
        ("/%E9%9E%8B?q=%FF", contains("鞋"), true),
        ("/%E9%9E%8B", contains("帽"), false),
        ("https://xn--mller-kva.example/", starts("https://müller.example"), true),
        ("https://müller.example/", starts("https://xn--mller-kva.example"), true),
        ("100%25", is("100%"), false),
        ("hello", contains("\u{200b}"), false),
    ] {
        assert_eq!(meets(&test, &[value]), expected, "{value} {test:?}");
    }
}

#[test]
fn negation_covers_every_value_and_a_missing_one() {
    let not_vip = Predicate::IsNot(texts(&["VIP"]));
    assert!(meets(&not_vip, &[]) && meets(&not_vip, &["new"]) && !meets(&not_vip, &["new", "vip"]));
    let no_thanks = Predicate::ContainsNone(texts(&["thanks", "bye"]));
    assert!(meets(&no_thanks, &["hello"]) && !meets(&no_thanks, &["Thanks!"]));
    for (values, is_set) in [(&[][..], false), (&[" "][..], false), (&["0"][..], true)] {
        assert!(meets(&Predicate::IsSet(is_set), values) && !meets(&Predicate::IsSet(!is_set), values), "{values:?}");
    }
}

#[test]
fn limits_compare_numbers_and_nothing_else() {
    let limits = [Predicate::AtLeast("9".into()), Predicate::AtMost("9".into())];
    for (value, expected) in [
        ("10", [true, false]),
        (" 9.0", [true, true]),
        ("-1", [false, true]),
        ("inf", [false; 2]),
        ("many", [false; 2]),
    ] {
        assert_eq!(limits.each_ref().map(|test| meets(test, &[value])), expected, "{value}");
    }
}

#[test]
fn patterns_cover_the_value_but_a_urls_query_fragment_and_slash_are_optional() {
    for (value, pattern, expected) in [
        ("Shoes 1", "shoes", false),
        ("Shoes 1", "shoes*", true),
        ("aa", "a*a", true),
        ("a", "a*a", false),
        ("鞋子", "*子", true),
        ("x", "**", true),
        ("what?", "what", false),
        ("mia@Club.example", "*@club.example", true),
        ("https://a.example/a/b/c", "https://*/a/*/c", true),
        ("https://a.example/a/c", "https://*/a/*/c", false),
        ("https://a.example/%E9%9E%8B/1", "*/鞋/*", true),
        ("/Prices?utm_source=ads", "/prices", true),
        ("/prices/?a=1#b", "/prices", true),
        ("/prices", "/prices/", true),
        ("/prices?plan=pro#faq", "/prices?plan=pro", true),
        ("/prices?plan=free", "/prices?plan=pro", false),
        ("/prices", "/prices#faq", false),
        ("/prices", "/prices/*", false),
        ("/prices%3Fx", "/prices", false),
    ] {
        assert_eq!(meets(&Predicate::Matches(texts(&[pattern])), &[value]), expected, "{value} {pattern}");
    }
}

#[test]
fn a_group_needs_one_of_its_conditions() {
    let on = |fact: &str, test| Condition { fact: fact.into(), test };
    let when = [
        on("", Predicate::Any(2)),
        on("plan", is("pro")),
        on("email.mailbox", is("care")),
        on("channel", Predicate::IsNot(texts(&["app"]))),
    ];
    for (fact, value, channel, expected) in [
        ("plan", "Pro", Channel::WEB, true),
        ("plan", "pro", Channel::APP, false),
        ("plan", "free", Channel::WEB, false),
        ("email.mailbox", "care", Channel::EMAIL, true),
        ("email.mailbox", "care", Channel::WEB, false),
    ] {
        let request = RoutingRequest { facts: vec![(fact.into(), value.into())], channel, ..RoutingRequest::default() };
        assert_eq!(matches_all(&when, &request, 7), expected, "{fact} {value} {channel:?}");
    }
}

#[test]
fn later_predicates_have_fixed_tags_and_need_version_7() {
    let all = [
        is("a"),
        Predicate::StartsWith(String::new()),
        Predicate::Contains(String::new()),
        Predicate::IsNot(Vec::new()),
        Predicate::ContainsAny(Vec::new()),
        Predicate::ContainsNone(Vec::new()),
        Predicate::Matches(Vec::new()),
        Predicate::AtLeast(String::new()),
        Predicate::AtMost(String::new()),
        Predicate::IsSet(true),
        Predicate::Open(true),
        Predicate::Any(1),
    ];
    for (tag, test) in all.into_iter().enumerate() {
        assert_eq!(usize::from(proto::codec::encode_bare(&test)[0]), tag);
        let routes = vec![Route { when: vec![Condition { fact: "page".into(), test }], ..Route::default() }];
        let command = Command::PutSite { site: SiteId(1), rules: SiteRules { routes, ..SiteRules::default() } };
        assert_eq!(command.version(), if tag < 3 { 6 } else { 7 });
    }
}

/// A text of up to four of these pieces.
fn random_text(random: &mut fastrand::Rng, pieces: &[&str]) -> String {
    (0..random.usize(1..=4)).map(|_| pieces[random.usize(..pieces.len())]).collect()
}

fn random_test(random: &mut fastrand::Rng, pieces: &[&str]) -> Predicate {
    let text = random_text(random, pieces);
    match random.u8(..3) {
        0 => Predicate::Is(vec![text]),
        1 => Predicate::StartsWith(text),
        _ => Predicate::Contains(text),
    }
}

const PLAIN: [&str; 9] = ["x", "y", "/", "@", "://", "?", "鞋", "%2F", "%E9%9E%8B"];
const VARIED: [&str; 14] = ["a", "A", "á", "ß", "ss", " ", "\n", "\u{200b}", "’", "'", "鞋", "@", "/", "%41"];

#[test]
fn routes_keep_every_match_and_gain_only_other_spellings() {
    let mut random = fastrand::Rng::with_seed(120);
    for (pieces, is_exact) in [(&PLAIN[..], true), (&VARIED[..], false)] {
        for _ in 0..10_000 {
            let fact = ["page", "email.subject", "channel"][random.usize(..3)];
            let when = [Condition { fact: fact.into(), test: random_test(&mut random, pieces) }];
            let facts = vec![(fact.to_owned(), random_text(&mut random, pieces))];
            let channel = if random.bool() { Channel::EMAIL } else { Channel::WEB };
            let request = RoutingRequest { facts, channel, ..RoutingRequest::default() };
            let [before, now] = [6, 7].map(|version| matches_all(&when, &request, version));
            assert!(now == before || (now && !is_exact), "{when:?} {request:?}");
        }
    }
}

/// How the automation rules of release 0.5.0 tested a fact about the customer.
fn released_rule_matches(test: &Predicate, value: &str) -> bool {
    if matches_value(test, value, true) {
        return true;
    }
    let is_one_word = !value.trim().contains(char::is_whitespace);
    if is_one_word && is_url(value) {
        return false;
    }
    let is_address = is_one_word && value.contains('@');
    let convert = |text: &str| if is_address { text.to_lowercase() } else { wording(text).into_owned() };
    let value = convert(if is_address { value.trim() } else { value });
    match test {
        Predicate::Is(all) => all.iter().any(|one| convert(one).trim() == value.trim()),
        Predicate::StartsWith(start) => {
            let start = convert(start);
            !start.trim_start().is_empty() && value.trim_start().starts_with(start.trim_start())
        }
        Predicate::Contains(part) => !convert(part).is_empty() && value.contains(convert(part).as_str()),
        _ => false,
    }
}

#[test]
fn rules_keep_their_results() {
    let mut random = fastrand::Rng::with_seed(120);
    for pieces in [&PLAIN[..], &VARIED[..]] {
        for _ in 0..10_000 {
            let test = random_test(&mut random, pieces);
            let value = random_text(&mut random, pieces);
            let now = holds(&test, [Value::with_exact_url(&value)]);
            assert_eq!(now, released_rule_matches(&test, &value), "{test:?} {value:?}");
        }
    }
}
