//! Web pages as sites build them, and sitemaps.

use crate::{check, read_fetched};
use knowledge::Content;
use knowledge::fuzzing::documents::SITEMAP;
use std::io::Write;

const ENTRIES: [&str; 2] = ["Open? [Open?] Yes", "Cost? [Cost?] Five"];

#[test]
fn icons_do_not_hide_the_question_of_an_accordion() {
    for question in [
        "<button><span>Q</span> <span>+</span></button>",
        "<button><div>Q</div><div>▾</div></button>",
        "<button>− <b>Q</b><i class='material-icons'>expand_more</i></button>",
        "<div><h3>Q</h3><span>+</span></div>",
    ] {
        let item = |text, answer| format!("<div>{}<div>{answer}</div></div>", question.replace('Q', text));
        check("a.html", format!("<html>{}{}", item("Open?", "Yes"), item("Cost?", "Five")), &ENTRIES, &[]);
    }
}

#[test]
fn the_last_answer_ends_with_its_container() {
    let page = "<html><div><h2>Open?</h2><p>Yes<h2>Cost?</h2><p>Five</div>";
    check("a.html", format!("{page}<div class='dark footer'>Home Cart</div>"), &ENTRIES, &[]);
    check(
        "a.html",
        format!("{page}<div>Home Cart</div>"),
        &[ENTRIES[0], ENTRIES[1], "a [] Home Cart"],
        &["LLM uses: 1"],
    );
    let loose = "<html><div><h2>Open?</h2>Yes</div><p>Daily<div><h2>Cost?</h2>Five</div><p>Net";
    check("a.html", loose, &["Open? [Open?] Yes\n\nDaily", "Cost? [Cost?] Five\n\nNet"], &[]);
}

#[test]
fn html_blocks_in_markdown_are_parsed() {
    check("a.md", "<h3 name=\"a\">\n\n## Open?\nYes\n\n<h3 name=\"b\">\n\n## Cost?\nFive", &ENTRIES, &[]);
    check("a.md", "# FAQ\n<h3 name=\"a\">\nOpen?\n</h3>\nYes\n\n<h3>Cost?</h3>\n<div>\nFive\n</div>", &ENTRIES, &[]);
}

#[test]
fn a_badge_does_not_duplicate_a_structured_question() {
    let page = r#"<html><h2><span>New</span> Open?</h2>Yes<h2>Why open?</h2>Because<script type="application/ld+json">
        {"@type": "FAQPage", "mainEntity": [{"name": "Open?", "acceptedAnswer": {"text": "Yes"}}]}</script>"#;
    check("", page, &[ENTRIES[0], "Why open? [Why open?] Because"], &[]);
}

#[test]
fn headings_can_be_phrasings_and_links_use_the_base_url() {
    let entry = "Shop: Returns [Returns] See [this](https://a.example/help/form).";
    assert_eq!(read_fetched("# Shop\n## Returns\nSee [this](form)."), (Content::Document, vec![entry.to_owned()]));
    let page = "<html><p>Sale!<main><h1>Shop</h1><h2>Returns</h2>See <a href=form>this</a>.</main><p>Subscribe";
    assert_eq!(read_fetched(page).1, [entry]);
    assert_eq!(
        read_fetched("<html><meta name=robots content='NOINDEX'><h2>Open?</h2>Yes"),
        (Content::Unindexed, vec![])
    );
}

#[test]
fn sitemaps_list_pages_but_not_their_images() {
    let expected = Content::Sitemap { addresses: vec!["https://a.example/?a=1&b=2".into()], is_index: false };
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(SITEMAP.as_bytes()).unwrap();
    assert_eq!(read_fetched(packed.finish().unwrap()).0, expected);
    assert_eq!(read_fetched(SITEMAP).0, expected);
}

#[test]
fn struck_and_raised_prices_keep_their_meaning() {
    let page = "<html><h2>Cost?</h2><p><s></s><del>$20</del> $15<sup>99</sup> from May 1<sup>st</sup></p>";
    check("a.html", page, &["Cost? [Cost?] ~~$20~~ $15^99 from May 1st"], &[]);
}

#[test]
fn forms_cards_and_lists_of_links_are_not_entries() {
    let page = "<html><h1>Tent</h1><p><a href=#a>Size</a><p><a href=#b>Care</a><p><a href=#c>Price</a><p>Light.
        <form><label>Color</label><input type=radio></form><p><a href='https://git.example/edit'>Edit this page</a>
        <form><h2>Write a review</h2><label>Rating Required</label><textarea></textarea>Be fair.</form>
        <h2>Categories</h2><ul><li><a href=/tents>Tents</a><li><a href=/stoves>Stoves</a></ul>
        <h3><a href=/stove>Stove</a></h3><p>$19<h3><a href=/mat>Mat</a></h3><p>$9<h3><a href=/cup>Cup</a></h3><p>$2
        <div class=pdp-review><div><h3>Love it</h3></div>Best tent ever. Ann</div>
        <h2>Booking confirmed</h2><p>Your payment has been received.<h2>Manual</h2><a href=/tent.pdf>PDF</a>
        <h2>Where is the store?</h2><a href=/map>Map</a>";
    let entries = [
        "Tent [Tent] Light.",
        "Tent: Manual [Manual] [PDF](https://a.example/tent.pdf)",
        "Where is the store? [Where is the store?] [Map](https://a.example/map)",
    ];
    assert_eq!(read_fetched(page).1, entries);
}

#[test]
fn product_keeps_one_price_and_loses_its_picker_and_filters() {
    let page = |color: &str| {
        format!(
            "<html><h1>Speaker</h1><div class=facets><details><summary>Availability</summary>In stock (4)</details></div>
            <dl><dt>Regular price</dt><dd>$349.00</dd><dt>Regular price</dt><dd><s></s></dd>
            <dt>Sale price</dt><dd>$349.00</dd></dl><p>17 total reviews</p>
            <fieldset><legend>Color: {color}</legend><input type=radio><label>White</label><label>Green</label></fieldset>
            <details><summary>Quick view</summary></details><p>See the <a href=../../terms>terms</a>.</p>
            <dl><dt>Price of a cover</dt><dd>$349.00</dd></dl>"
        )
    };
    let entries = [
        "Speaker [Speaker] $349.00\n\nSee the [terms](https://a.example/terms).",
        "Price of a cover [Price of a cover] $349.00",
    ];
    for color in ["White", "Green"] {
        assert_eq!(read_fetched(page(color)).1, entries);
    }
}

#[test]
fn phone_number_in_a_form_and_a_single_linked_heading_are_kept() {
    let page = "<html><h1>Help</h1><form><p>Write to us.<textarea></textarea><p>Or call 0800 123 456.</p></form>
        <h2><a href=/returns>Returns</a></h2><p>Free for 30 days.";
    assert_eq!(
        read_fetched(page).1,
        ["Help [Help] Or call 0800 123 456.", "Help: Returns [Returns] Free for 30 days."]
    );
}

#[test]
fn subtitle_above_questions_is_not_sent_as_an_answer() {
    let page =
        "<html><h1>Warranty</h1><p>What is covered, and for how long.<details><summary>How long?</summary>2 years";
    assert_eq!(
        read_fetched(page).1,
        ["Warranty [] What is covered, and for how long.", "How long? [How long?] 2 years"]
    );
}

#[test]
fn condition_in_a_label_is_kept() {
    let condition = "We will not install on tank water, because that voids the warranty.";
    let page = format!("<html><h1>Water</h1>Mains only.<form><label>Agree</label><label>{condition}</label></form>");
    assert_eq!(read_fetched(page).1, [format!("Water [Water] Mains only.\n\n{condition}")]);
}

#[test]
fn entries_have_their_page_title_and_headings() {
    let page =
        "<html><title> Alpine\n tent </title><svg><title>Logo</title></svg><h1>Alpine</h1><h2>FAQ</h2><h3>Dry?</h3>Yes";
    let origin = knowledge::import("a.html", page.as_bytes()).unwrap().entries.remove(0).1.source.unwrap();
    assert_eq!((origin.title.as_str(), origin.headings), ("Alpine tent", vec!["Alpine".to_owned(), "FAQ".to_owned()]));
}
