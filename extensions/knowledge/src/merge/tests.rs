//! Tests of merging files and pages.

use super::*;
use crate::Action;

type Base = BTreeMap<String, Entry>;

fn entries(pairs: &[(&str, &str)]) -> Entries {
    let entry = |question: &str, answer: &str| Entry {
        questions: vec![question.into()],
        answer: answer.into(),
        ..Entry::default()
    };
    pairs.iter().map(|(question, answer)| ((*question).to_owned(), entry(question, answer))).collect()
}

fn page(address: &str, pairs: &[(&str, &str)]) -> Page {
    Page { address: address.into(), entries: Some(entries(pairs)) }
}

/// Returns the numbers of added, changed and turned off entries, and of warnings.
fn store(base: &mut Base, merged: Merged) -> [usize; 4] {
    base.extend(merged.entries);
    [merged.added, merged.changed, merged.turned_off, merged.warnings.len()]
}

fn upload(base: &mut Base, name: &str, is_separate: bool, entries: Entries) -> [usize; 4] {
    let merged = merge_file(base, &File { name, is_separate, cleared: &BTreeMap::new() }, entries);
    store(base, merged)
}

fn refresh(base: &mut Base, pages: &[Page], missing: Missing) -> [usize; 4] {
    let merged = merge_pages(base, "shop", pages, missing, |_, _| false).unwrap();
    store(base, merged)
}

#[test]
fn a_corrected_sheet_keeps_what_it_has_no_column_for() {
    let mut base = Base::new();
    assert_eq!(upload(&mut base, "faq.csv", false, entries(&[("Open?", "Yse")])), [1, 0, 0, 0]);
    let entry = base.get_mut("Open?").unwrap();
    entry.questions.push("Hours?".into());
    (entry.actions, entry.bots, entry.on) = (vec![Action::Label("a".into())], vec!["shop".into()], false);
    let expected = Entry { answer: "Yes".into(), source: None, ..entry.clone() };
    assert_eq!(upload(&mut base, "faq (1).csv", false, entries(&[("Open?", "Yes")])), [0, 1, 0, 0]);
    assert_eq!(Entry { source: None, ..base["Open?"].clone() }, expected);
}

#[test]
fn a_website_cannot_change_an_answer_that_calls_an_action() {
    let mut base = Base::new();
    assert_eq!(refresh(&mut base, &[page("/faq", &[("Order?", "Shipped")])], Missing::Keep), [1, 0, 0, 0]);
    base.get_mut("Order?").unwrap().call = "order".into();
    assert_eq!(refresh(&mut base, &[page("/faq", &[("Order?", "{{result.cost}}")])], Missing::Keep), [0, 0, 0, 1]);
    assert_eq!(base["Order?"].answer, "Shipped");
}

#[test]
fn an_answer_without_a_record_of_an_import_is_kept() {
    let mut base: Base = entries(&[("Open?", "Mine")]).into_iter().collect();
    for answer in ["First", "Second"] {
        let file = File { name: "faq.csv", is_separate: false, cleared: &BTreeMap::new() };
        let merged = merge_file(&base, &file, entries(&[("Open?", answer)]));
        assert_eq!(store(&mut base, merged), [0, 0, 0, 1]);
        assert_eq!((base["Open?"].answer.as_str(), base["Open?"].source.is_some()), ("Mine", true));
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "runs only in tests")]
fn only_an_explicit_false_unpublishes() {
    let old = Entry { public: true, category: "Shop".into(), ..entries(&[("A", "a")]).remove(0).1 };
    let base = Base::from([("A".to_owned(), old.clone())]);
    for (field, public) in [("", true), (r#", "public": false"#, false)] {
        let json = format!(r#"[{{"name": "A", "questions": ["A"], "answer": "a"{field}}}]"#);
        let crate::Parsed { imported, cleared, .. } =
            crate::parse(&crate::ImportOptions::default(), json.as_bytes()).unwrap();
        let mut replaced = imported.entries[0].1.clone();
        keep_new_fields(&old, &mut replaced, cleared.get("A").map_or(&[][..], Vec::as_slice));
        let file = File { name: "faq.json", is_separate: false, cleared: &cleared };
        let merged = Entry { source: None, ..merge_file(&base, &file, imported.entries).entries.remove(0).1 };
        let expected = Entry { public, ..old.clone() };
        assert_eq!((&replaced, &merged), (&expected, &expected));
    }
}

#[test]
fn documents_with_the_same_heading_get_separate_entries() {
    let mut base = Base::new();
    assert_eq!(upload(&mut base, "Tents.md", true, entries(&[("Clean it?", "Water")])), [1, 0, 0, 0]);
    assert_eq!(upload(&mut base, "Stoves.md", true, entries(&[("Clean it?", "Brush")])), [1, 0, 0, 0]);
    assert_eq!(upload(&mut base, "Stoves.md", true, entries(&[("Clean it?", "Cloth")])), [0, 1, 0, 0]);
    assert_eq!([&base["Clean it?"].answer, &base["Clean it? (Stoves)"].answer], ["Water", "Cloth"]);
}

#[test]
fn a_refresh_keeps_edits_renames_and_deletions() {
    let mut base: Base = entries(&[("Own?", "Mine")]).into_iter().collect();
    let read = |answer| page("/faq", &[("A?", answer), ("B?", answer), ("C?", answer), ("Own?", answer)]);
    assert_eq!(refresh(&mut base, &[read("1")], Missing::TurnOffFew), [4, 0, 0, 0]);
    base.get_mut("A?").unwrap().answer = "Edited".into();
    let renamed = Entry { questions: vec!["Other?".into()], ..base.remove("B?").unwrap() };
    base.insert("Renamed".into(), renamed);
    base.remove("C?");
    let is_deleted = |_: &str, found: u32| found == key("B?") || found == key("C?");
    let merged = merge_pages(&base, "shop", &[read("2")], Missing::TurnOffFew, is_deleted).unwrap();
    assert_eq!(store(&mut base, merged), [0, 2, 0, 1]);
    let answers: Vec<_> = base.iter().map(|(name, entry)| format!("{name} {}", entry.answer)).collect();
    assert_eq!(answers, ["A? Edited", "Own? Mine", "Own? (faq) 2", "Renamed 2"]);
    assert_eq!(base["Renamed"].questions, ["Other?"]);
}

#[test]
fn only_a_complete_run_turns_entries_off_and_they_return() {
    let mut base = Base::new();
    let (first, second) = (|| page("/a", &[("A?", "1")]), || page("/b", &[("B?", "2")]));
    refresh(&mut base, &[first(), second()], Missing::TurnOffFew);
    assert_eq!(refresh(&mut base, &[first()], Missing::Keep), [0; 4]);
    assert_eq!(refresh(&mut base, &[first(), Page { entries: None, ..second() }], Missing::TurnOffFew), [0; 4]);
    assert_eq!(
        merge_pages(&base, "shop", &[], Missing::TurnOffFew, |_, _| false).unwrap_err(),
        MostlyGone { gone: 2, total: 2 }
    );
    assert_eq!(refresh(&mut base, &[first()], Missing::TurnOffFew), [0, 0, 1, 0]);
    assert!(!base["B?"].on);
    assert_eq!(refresh(&mut base, &[first(), page("/moved", &[("B?", "2")])], Missing::TurnOffFew), [0, 1, 0, 0]);
    assert!(base["B?"].on);
    assert_eq!(refresh(&mut base, &[], Missing::TurnOffAll), [0, 0, 2, 0]);
}

#[test]
fn rewritten_section_stays_for_agents_only() {
    let mut base = Base::new();
    refresh(&mut base, &[page("/a", &[("Discount?", "10%"), ("Open?", "Yes")])], Missing::TurnOffAll);
    base.get_mut("Discount?").unwrap().agents_only = true;
    let pages = [page("/a", &[("Which discount?", "15%"), ("Open?", "Yes")]), page("/b", &[("Ship?", "Yes")])];
    for _ in 0..2 {
        refresh(&mut base, &pages, Missing::TurnOffAll);
        assert_eq!(["Which discount?", "Open?", "Ship?"].map(|name| base[name].agents_only), [true, false, false]);
    }
}

fn product(title: &str, pairs: &[(&str, &str)]) -> Page {
    let mut page = page(&format!("/{title}"), pairs);
    let origin = Origin { title: title.into(), ..Origin::default() };
    page.entries.iter_mut().flatten().for_each(|(_, entry)| entry.source = Some(origin.clone()));
    page
}

fn live(base: &Base) -> Vec<&str> {
    base.iter().filter(|(_, entry)| entry.on).map(|(name, _)| name.as_str()).collect()
}

#[test]
fn reworded_heading_keeps_its_article() {
    let answer = "Send it back within 30 days for a full refund.";
    let mut base = Base::new();
    refresh(&mut base, &[page("/a", &[("Returns?", answer)])], Missing::TurnOffFew);
    base.get_mut("Returns?").unwrap().public = true;
    for _ in 0..2 {
        refresh(&mut base, &[page("/a", &[("Can I return it?", answer)])], Missing::TurnOffFew);
        assert_eq!(live(&base), ["Returns?"]);
        assert!(base["Returns?"].is_article() && base["Returns?"].questions == ["Can I return it?"]);
    }
}

#[test]
fn article_that_goes_offline_has_a_warning_until_it_returns() {
    let mut base = Base::new();
    let mut warnings = |section: (&str, &str), is_published: bool| {
        let merged = merge_pages(&base, "shop", &[page("/a", &[section])], Missing::TurnOffAll, |_, _| false).unwrap();
        base.extend(merged.entries);
        base.values_mut().for_each(|entry| entry.public |= is_published);
        merged.warnings.join("\n")
    };
    assert_eq!(warnings(("Returns?", "30 days"), true), "");
    for _ in 0..2 {
        let warning = warnings(("Refunds?", "A month"), false);
        assert!(
            warning.starts_with("published articles are offline") && warning.ends_with(": \"Returns?\""),
            "{warning}"
        );
    }
    assert_eq!(warnings(("Returns?", "30 days"), false), "");
}

#[test]
fn repeated_section_lists_its_pages_or_stays_marked_as_repeated() {
    let long = "a".repeat(13_000);
    for (count, answer, listed) in [(21, "Free", 20), (22, "Free", 0), (21, long.as_str(), 0)] {
        let pages: Vec<Page> = (0..count).map(|at| product(&format!("{at:0190}"), &[("Shipping", answer)])).collect();
        let merged = merge_pages(&Base::new(), "shop", &pages, Missing::TurnOffAll, |_, _| false).unwrap();
        let origin = merged.entries[0].1.source.as_ref().unwrap();
        assert_eq!((origin.repeated, origin.other_titles.len()), (true, listed));
        assert_eq!(merged.pages_with_copies.len(), count);
    }
}

#[test]
fn another_question_with_the_same_short_answer_is_a_new_entry() {
    let mut base = Base::new();
    refresh(&mut base, &[page("/a", &[("Waterproof?", "Yes")])], Missing::TurnOffAll);
    refresh(&mut base, &[page("/a", &[("Washable?", "Yes")])], Missing::TurnOffAll);
    assert_eq!(live(&base), ["Washable?"]);
}

#[test]
fn text_on_three_pages_is_one_entry_that_outlives_its_page() {
    let read = |titles: &[&str]| -> Vec<Page> {
        titles.iter().map(|title| product(title, &[("Shipping", "Free"), (title, "Own text")])).collect()
    };
    let mut base = Base::new();
    refresh(&mut base, &read(&["A", "B", "C", "D"]), Missing::TurnOffFew);
    assert_eq!(live(&base), ["A", "B", "C", "D", "Shipping"]);
    assert!(base["Shipping"].source.as_ref().is_some_and(|origin| origin.repeated && origin.page == "/A"));
    base.get_mut("Shipping").unwrap().agents_only = true;

    let mut pages = read(&["A", "B", "C", "D"]);
    pages[0].entries = None;
    assert_eq!(refresh(&mut base, &pages, Missing::TurnOffFew), [0; 4]);
    refresh(&mut base, &read(&["B", "C", "D"]), Missing::TurnOffFew);
    assert_eq!(live(&base), ["B", "C", "D", "Shipping"]);
    assert!(base["Shipping"].agents_only);

    base.remove("Shipping");
    let is_deleted = |page: &str, found: u32| page == "/B" && found == key("Shipping");
    let merged = merge_pages(&base, "shop", &read(&["B", "C", "D"]), Missing::TurnOffFew, is_deleted).unwrap();
    assert_eq!((merged.added, merged.pages_with_copies.len()), (0, 3));
}

#[test]
fn two_products_keep_their_own_copy_of_an_answer() {
    let mut base = Base::new();
    refresh(&mut base, &["A", "B"].map(|title| product(title, &[("Waterproof?", "Yes")])), Missing::TurnOffFew);
    assert_eq!(live(&base), ["Waterproof?", "Waterproof? (B)"]);
}

#[test]
fn stored_copies_are_turned_off_unless_an_admin_changed_them() {
    let titles = ["A", "B", "C", "D", "E"];
    let text = [("Shipping", "Free")];
    let mut base = Base::new();
    refresh(&mut base, &titles.map(|title| page(&format!("/{title}"), &text)), Missing::TurnOffFew);
    base.get_mut("Shipping (B)").unwrap().public = true;
    base.get_mut("Shipping (C)").unwrap().answer = "Free above 50 euros".into();
    for turned_off in [3, 0] {
        let counts = refresh(&mut base, &titles.map(|title| product(title, &text)), Missing::TurnOffFew);
        assert_eq!((counts[2], live(&base)), (turned_off, vec!["Shipping (B)", "Shipping (C)"]));
    }
}

#[test]
fn new_section_is_internal_if_its_page_or_its_text_is() {
    let mut base = Base::new();
    refresh(&mut base, &[page("/staff", &[("Door code?", "1234")])], Missing::TurnOffAll);
    base.get_mut("Door code?").unwrap().agents_only = true;
    let staff = page("/staff", &[("Door code?", "1234"), ("Alarm?", "Off")]);
    refresh(&mut base, &[staff, page("/copy", &[("Door code?", "1234"), ("Zip code?", "1234")])], Missing::TurnOffAll);
    assert_eq!(["Alarm?", "Door code? (copy)", "Zip code?"].map(|name| base[name].agents_only), [true, true, false]);
}

#[test]
fn entries_of_an_earlier_release_stay_on_if_they_are_in_use() {
    let mut base = Base::new();
    let old = [("Card", "1"), ("Edited", "2"), ("Published", "3"), ("Text", "4")];
    refresh(&mut base, &[page("/A", &old)], Missing::TurnOffFew);
    base.get_mut("Edited").unwrap().answer = "Mine".into();
    base.get_mut("Published").unwrap().public = true;
    assert_eq!(refresh(&mut base, &[product("A", &old[3..])], Missing::TurnOffFew), [0, 0, 1, 2]);
    assert_eq!(live(&base), ["Edited", "Published", "Text"]);
}
