//! Tests the selection, search and pages of articles.

use super::*;
use proto::model::resources::Item;

fn article(category: &str, answer: &str) -> Entry {
    Entry { answer: answer.into(), category: category.into(), public: true, ..Entry::default() }
}

fn center(entries: impl IntoIterator<Item = (impl Into<String>, Entry)>) -> HelpCenter {
    let json = |entry: Entry| serde_json::to_string(&entry).unwrap();
    let items = entries.into_iter().map(|(name, entry)| Item { name: name.into(), text: json(entry) });
    crate::KnowledgeBase::new(1, items.collect()).help_center
}

fn pages(center: &HelpCenter) -> Pages<'_> {
    let (logo, hide_branding, prefers_chinese) = (None, false, false);
    Pages { center, site: "shop", name: "Shop", logo, style: "", hide_branding, root: "../", prefers_chinese }
}

#[test]
fn search_finds_public_entries_by_words_and_unfinished_titles() {
    let center = center([
        ("Returns", article("", "Send the tent back.")),
        ("发票", article("", "可以开发票。")),
        ("Tent draft", Entry { public: false, ..article("", "tent") }),
        ("Tent sale", Entry { on: false, ..article("", "tent") }),
    ]);
    let titles = |text: &str| center.search(text).iter().map(|it| it.title.as_str()).collect::<Vec<_>>();
    assert_eq!([titles("tents"), titles("RETU"), titles("returns")], [["Returns"]; 3]);
    assert_eq!(titles("怎么开发票"), ["发票"]);
    assert_eq!(titles(""), ["Returns", "发票"]);
    assert!(titles("draft sale").is_empty() && titles("?").is_empty());
}

#[test]
fn pages_escape_titles_categories_answers_and_queries() {
    const TEXT: &str = "\"><x-tag> 100% #1?";
    let center = center([(TEXT, article(TEXT, TEXT)), ("Other", article("", "Yes"))]);
    let pages = Pages { name: TEXT, ..pages(&center) };
    for view in
        [View::Home { page: 1 }, View::Category { name: TEXT, page: 1 }, View::Search(TEXT), View::Article(TEXT)]
    {
        let html = pages.render(view).unwrap();
        assert!(html.contains("&lt;x-tag&gt;") && !html.contains("<x-tag"), "{html}");
        assert_eq!(html.matches("<h1").count(), 1, "{html}");
    }
    assert!(pages.sitemap().contains("help/shop/articles/%22%3E%3Cx-tag%3E%20100%25%20%231%3F</loc>"));
}

#[test]
fn former_title_redirects_to_a_public_article_unless_it_is_in_use() {
    let renamed = |names: [&str; 2]| Entry { former_names: names.map(str::to_owned).into(), ..article("", "Yes") };
    let center = center([
        ("Our returns", renamed(["Retruns", "Hours"])),
        ("Hours", article("", "Nine to five")),
        ("Margin", Entry { public: false, ..renamed(["Prices", "Costs"]) }),
    ]);
    let redirect = |title| pages(&center).redirect(View::Article(title));
    assert_eq!(redirect("Retruns").as_deref(), Some("../help/shop/articles/Our%20returns"));
    assert_eq!(["Hours", "Prices", "Our returns"].map(redirect), [None, None, None]);
}

#[test]
fn only_the_images_of_public_articles_are_public() {
    let answer = |id: &str| format!("## Menu\n![The menu](image:{id})");
    let [public, private, off] = ["a", "b", "c"].map(|digit| digit.repeat(16));
    let center = center([
        ("Public", article("", &answer(&public))),
        ("Private", Entry { public: false, ..article("", &answer(&private)) }),
        ("Off", Entry { on: false, ..article("", &answer(&off)) }),
    ]);
    assert_eq!([&public, &private, &off].map(|id| center.has_image(id)), [true, false, false]);
    let html = pages(&center).render(View::Article("Public")).unwrap();
    assert!(
        html.contains(&format!(r#"<img src="../v1/sites/shop/article-images/{public}" alt="The menu">"#)),
        "{html}"
    );
    assert!(html.contains("<h2>Menu</h2>") && html.contains(r#"content="Menu The menu""#), "{html}");
}

#[test]
fn every_article_of_a_long_category_is_on_a_page() {
    let center = center((0..101).map(|n| (format!("Tent {n:03}"), article("Tents", "Yes"))));
    let page = |page| pages(&center).render(View::Category { name: "Tents", page });
    let (first, second) = (page(1).unwrap(), page(2).unwrap());
    assert!(first.contains("Tent 099") && first.contains("?category=Tents&amp;page=2") && !first.contains("Tent 100"));
    assert!(second.contains("Tent 100") && !second.contains("page=3"));
    assert!([0, 3, usize::MAX].into_iter().all(|number| page(number).is_err()));
}

#[test]
fn language_follows_the_articles_and_then_the_reader() {
    let is_chinese = |center: &HelpCenter, prefers_chinese: bool, view: View<'_>| {
        Pages { prefers_chinese, ..pages(center) }.render(view).unwrap().contains("<html lang=\"zh-CN\">")
    };
    let (home, chinese) = (View::Home { page: 1 }, ("发票", article("", "可以开发票。")));
    assert!(is_chinese(&center([chinese.clone()]), false, home));
    let mixed = center([chinese, ("Returns", article("", "Yes"))]);
    assert!(is_chinese(&mixed, true, home) && !is_chinese(&mixed, false, home));
    assert!(is_chinese(&mixed, false, View::Article("发票")));
}

#[test]
fn colors_match_the_widget_and_stay_readable() {
    let read = |file: &str| std::fs::read_to_string(format!("../../web/{file}")).unwrap();
    let tokens = [read("ui/tokens.css"), read("widget/widget.css")].concat();
    for line in style::CSS.lines().map(str::trim).filter(|line| line.starts_with("--") && !line.contains("var(")) {
        assert!(tokens.contains(line), "{line}");
    }
    assert!(style_sheet(Some("#ffee00")).contains("--brand:#ffee00;--on-brand:#000;--link:var(--text)"));
    assert!(style_sheet(Some("#002266")).contains("--on-brand:#fff;--link:var(--brand)"));
    assert_eq!(style_sheet(Some("#</sty>")), style_sheet(None));
}
