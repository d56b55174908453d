//! Tests the HTML and the chat text of articles.

use super::*;
use crate::{Entry, markdown};

const ID: &str = "9f86d081884c7d65";
const ARTICLE: &str = "Intro\n# Step **one**\n1. Open\n   ![The \"menu\"](image:9f86d081884c7d65)\n2. Close\n\n\
    ## Times\n| Zone | Days |\n|---|--:|\n| EU | 2 |\n| `a\\|b` | |\n\n![Map](https://a.example/map.png)";

fn html(answer: &str) -> String {
    to_html(answer, "../i/").unwrap().replace('\n', "")
}

#[test]
fn headings_tables_and_images_become_html() {
    let expected = "<p>Intro</p><h2>Step <strong>one</strong></h2>\
        <ol><li>Open<br><img src=\"../i/9f86d081884c7d65\" alt=\"The &quot;menu&quot;\"></li><li>Close</li></ol>\
        <h3>Times</h3><div tabindex=\"0\"><table><thead><tr><th>Zone</th><th align=\"right\">Days</th></tr></thead>\
        <tbody><tr><td>EU</td><td align=\"right\">2</td></tr>\
        <tr><td><code>a|b</code></td><td align=\"right\"></td></tr></tbody></table></div>\
        <p><a href=\"https://a.example/map.png\">Map</a></p>";
    assert_eq!(html(ARTICLE), expected);
    let linked = html(&format!("\u{fffc}[![a](image:{ID})](https://a.example)"));
    assert_eq!(linked, format!("<p><a href=\"https://a.example\"><img src=\"../i/{ID}\" alt=\"a\"></a></p>"));
}

#[test]
fn chat_gets_bold_lines_lists_and_descriptions() {
    let expected = "Intro\n**Step one**\n1. Open\n   The \"menu\"\n2. Close\n\n\
        **Times**\n- Zone: EU; Days: 2\n- Zone: `a|b`\n\n[Map](https://a.example/map.png)";
    assert_eq!(to_chat(ARTICLE), expected);
    assert_eq!(to_chat(&ARTICLE.replace('\n', "\r\n")).replace('\r', ""), expected);
    assert_eq!(to_chat(&format!("![](image:{ID})")), "[Image]");
}

#[test]
fn only_a_rich_public_article_ends_with_its_link() {
    let text = |answer: &str, public, url| {
        chat_text("退 [1]", &Entry { answer: answer.into(), public, ..Entry::default() }, url).into_owned()
    };
    let url = Some("https://a.example/help/shop/articles/");
    assert_eq!(text("# A", true, url), "**A**\n\n[退 (1)](https://a.example/help/shop/articles/%E9%80%80%20%5B1%5D)");
    assert_eq!([text("# A", false, url), text("# A", true, None)], ["**A**"; 2]);
    assert_eq!(text(" A | b \n", true, url), " A | b \n");
}

#[test]
fn plain_answers_are_not_articles() {
    for answer in [
        "Order #1\n---\n#\n#tag",
        "- # of guests\n- a | b",
        "```\n# comment\n| a |\n|---|\n![a](image:9f86d081884c7d65)\n```",
        "\\# a ![a](menu.png) ![a](javascript:x) ![a](image:../x) `![a](image:9f86d081884c7d65)`",
    ] {
        assert!(!is_rich(answer) && to_html(answer, "").is_none() && image_ids(answer).is_empty(), "{answer}");
        assert_eq!(to_chat(answer), answer);
    }
    assert_eq!(image_ids(ARTICLE), [ID]);
}

#[test]
fn text_keeps_its_look_below_a_heading() {
    for text in [
        "One\nTwo  \nC:\\Users\\\nThree",
        "**注意：**七天内**可退**，138****5678 *a* __init__",
        "\\*\\*a\\*\\* &amp; <b>x</b> https://a.example/a_b_c.",
        "<script>alert(1)</script>\n\n<!-- a -->",
        "[Note]: important\n\n    indented\n\n[a](javascript:alert(1)) [b](/b)\n\n[1]: https://a.example",
        "- one\n- **two**\n\nThanks",
    ] {
        assert_eq!(html(&format!("# A\n\n{text}")), format!("<h2>A</h2>{}", markdown::to_html(text)));
    }
}

#[test]
fn large_answers_stay_within_their_limits() {
    let table = format!("|{}|b|\n|-|-|\n{}", "a".repeat(3_000), "|1|2|\n".repeat(2_000));
    let text = to_chat(&table);
    assert!(text.len() < 15_010 && text.contains("\n- 1 | 2\n"));
    assert!(!is_rich(&format!("# A\n{}a", ">".repeat(16_000))));
    assert!(!is_rich(&format!("{}\n{}\n{}", "|a".repeat(2_000), "|-".repeat(2_000), "|b\n".repeat(2_000))));
}

#[test]
fn random_input_gives_only_uploaded_images_and_safe_links() {
    let pieces = "# ,\n,\n\n,|,|-|,\n|a|\n|-|\n,**,*,`,```,[,],(,),](,![,\\,- ,1. ,> , ,    ,\t,\r,\0,a,退,<,>,\",<div>,\
        ---,]: ,&#10;,https://a,javascript:,![a](image:9f86d081884c7d65),](image:9f86d081884c7d65)";
    let pieces: Vec<_> = pieces.split(',').collect();
    let url = markdown::regex(r#"<(?:a href|img src)="([^"]*)""#);
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..20_000 {
        let answer: String = (0..random.usize(..20)).map(|_| pieces[random.usize(..pieces.len())]).collect();
        let Some(html) = to_html(&answer, "/i/") else { continue };
        for found in url.captures_iter(&html) {
            assert!(found[1].starts_with("https://") || found[1] == format!("/i/{ID}"), "{answer:?}");
        }
        assert!(!to_chat(&answer).is_empty(), "{answer:?}");
    }
}

#[test]
fn nested_list_is_an_article_but_unchanged_in_chat() {
    for answer in ["1. Open\n   - a\n   - b\n2. Run", "1. Open\n\t- a\n\t- b\n2. Run"] {
        assert_eq!(html(answer), "<ol><li>Open<ul><li>a</li><li>b</li></ul></li><li>Run</li></ol>");
        let entry = Entry { answer: answer.into(), public: true, ..Entry::default() };
        assert_eq!(chat_text("A", &entry, Some("https://a.example/")), answer);
    }
    assert!(!is_rich("- 1. May\n  or later\n- b"));
}

#[test]
fn sentence_directly_below_a_table_is_a_paragraph() {
    let answer = "| Region | Price |\n|---|---|\n| AU | 5 |\nPrices include GST.\nAsk us.";
    assert!(html(answer).ends_with("<td>5</td></tr></tbody></table></div><p>Prices include GST.<br>Ask us.</p>"));
    let text = "- Region: AU; Price: 5\n\nPrices include GST.\nAsk us.";
    assert_eq!(to_chat(answer), text);
    assert_eq!(to_chat(&answer.replace('\n', "\r\n")).replace('\r', ""), text);
    assert!(html("> | a |\n> |---|\n> | b |\n> c").ends_with("</table></div><p>c</p></blockquote>"));
}

#[test]
fn image_without_a_description_is_left_out_in_chat() {
    let image = format!("![](image:{ID})");
    assert_eq!(html(&format!("a\n{image}")), format!("<p>a<br><img src=\"../i/{ID}\" alt=\"\"></p>"));
    for (answer, text) in [
        ("a\n@\n@\nb", "a\nb"),
        ("a\n\n@\n\nb\n@", "a\n\nb"),
        ("1. a\n   @\n2. b", "1. a\n2. b"),
        ("[@](https://a.example)", "[Image](https://a.example)"),
    ] {
        assert_eq!(to_chat(&answer.replace('@', &image)), text);
    }
}
