//! Markdown, plain text and HTML.

use crate::{check, import};

pub const MARKDOWN: &str = "---\ntitle: FAQ\n---\n# Shop\n<!-- draft\n## Hidden?\n-->\n## Delivery\nWe ship *daily*.\n\n\
    ### 1. Where is my **order**? ###\n### Has it shipped?\n\nSee [orders](https://a.example \"Orders\") or [help](/help).\n\n\
    Still stuck?\n\n#### Times\n| Zone | Days |\n|---|---|\n| EU | 2 |\n\n~~~\n# Why?\n~~~\n\n\
    How to pay\n---\n+ Card\n\n## Why?\n\n<details>\n<summary><b>Gift cards</b></summary>\n\nNo.\n</details>\n";

pub const HTML: &str = r##"<!DOCTYPE html><html><head><title>FAQ</title><link rel="canonical" href="https://a.example/help/faq">
<style>p { color: red }</style><script>document.write("<h2>Script?</h2>")</script></head>
<body><header>Logo</header><nav><nav>Menu</nav><h2>Lost?</h2></nav><main><h1>Help</h1>
<h2>How do I <em>return</em> it?<a href="#return">¶</a></h2><p>Within<b> 30 days </b>&amp; 2 * 3.<br>See <a href="../r (1)">this</a>.
<ol><li><p>Pack</p><li>Enter <code>A*1</code></ol><pre>a
  b</pre><button>Copy</button>
<details><summary><h3>Gift cards</h3></summary><h4>Note</h4><p>No.</details>
<dl><dt>Open?<dt>Hours?<dd>Daily<dt>Cost?</dt></dl>
<h2>More</h2><table><tr><th>Question<th>Answer<tr><td><b>Cash?</b><td rowspan=2>Yes<p>Always<tr><td>Card?</table>
<div><button aria-expanded="false">Is it safe?</button><div hidden>Very</div></div>
</main><footer>Imprint</footer></body></html>"##;

#[test]
fn markdown_headings_become_questions_and_passages() {
    let order = "Where is my order? [Where is my order?; Has it shipped?] See [orders](https://a.example) or help.\n\n\
                 Still stuck?\n\n#### Times\n\n| Zone | Days |\n|---|---|\n| EU | 2 |\n\n```\n# Why?\n```";
    let entries =
        ["Shop: Delivery [] We ship daily.", order, "How to pay [How to pay] - Card", "Gift cards [Gift cards] No."];
    for file in [MARKDOWN.to_owned(), MARKDOWN.replace('\n', "\r\n")] {
        let warnings =
            ["front matter \"title: FAQ\"", "line 31: skipped, because \"Why?\"", "web address: 1", "LLM uses: 1"];
        check("faq.md", file, &entries, &warnings);
    }
}

#[test]
fn trailing_white_space_changes_nothing() {
    let policy = "## Can I return it?\n\nYes.\n\nSale items are excluded.\n\n## How?\n\n1. Pack it.\n\n2. Send it.\n";
    let entries = [
        "Can I return it? [Can I return it?] Yes.\n\nSale items are excluded.",
        "How? [How?] 1. Pack it.\n\n2. Send it.",
    ];
    check("faq.md", policy, &entries, &[]);
    let table = "| Question | Answer |\n|-|-|\n| Open? | Yes |\n";
    for file in [policy, MARKDOWN, table, "Open?\nYes\n\nCost?\nFive\n", "# Why?\n\na\n-\n\nb\n==\n"] {
        for name in ["faq.md", "faq.txt"] {
            let expected = import(name, file.as_bytes()).unwrap();
            for space in [" ", "   ", "\t", "\u{a0}\u{a0}", "\u{3000}", &" ".repeat(20)] {
                let every_line = file.replace('\n', &format!("{space}\n"));
                let empty_lines = file.replace("\n\n", &format!("\n{space}\n"));
                for padded in [every_line, empty_lines] {
                    assert_eq!(import(name, padded.as_bytes()).as_ref(), Ok(&expected), "{name}: {padded:?}");
                }
            }
        }
    }
}

#[test]
fn dropped_text_is_named_in_a_warning() {
    let long = "Sale items are excluded. ".repeat(10);
    for (end, warnings) in [
        ("\nSale items are excluded.\n---", &["line 5: skipped the heading \"Sale items are excluded.\""][..]),
        ("## Orders\n### Late\n# End", &["heading \"Orders\"", "heading \"Late\"", "heading \"End\""]),
        ("## How?\n## When?", &["\"How?\" has no answer (also \"When?\")"]),
        (&format!("## {long}"), &["shortened the heading \"Sale items", "skipped the heading"]),
    ] {
        check("faq.md", format!("# FAQ\n## Why?\na\n{end}"), &["Why? [Why?] a"], warnings);
    }
    check("faq.html", "<html><h2>Orders</h2><h2>Why?</h2>a", &["Why? [Why?] a"], &["heading \"Orders\""]);
    check("faq.md", "# Why?\n```sh\na\n``` and then b", &["Why? [Why?] ```\na\n```"], &["skipped \"and then b\""]);
}

#[test]
fn text_beside_markup_is_kept() {
    check("faq.md", "# Is {#1 free?\na", &["Is {#1 free? [Is {#1 free?] a"], &[]);
    check("faq.md", "Question:\nOpen? A: Yes\ndaily", &["Open? [Open?] Yes\ndaily"], &[]);
    let imported = import("faq.md", b"# Why?\na\n<details>No refunds</details>").unwrap();
    assert!(imported.entries[0].1.answer.contains("No refunds"), "{imported:?}");
}

#[test]
fn markdown_keeps_tables_and_resolves_references() {
    let file = "# Why?\n[Terms][t], [t][], _a_ __b c__ __init__ 2*3*4 <https://b.example> `*a*`\n\
                [![Logo](/logo.png)](https://c.example) ![Menu](image:9f86d081884c7d65)\n[Note]: read\n\
                Size | cm\n:-: | -\nS \\| M | | 3\n\n[T]: https://a.example/terms \"Terms\"";
    let answer = "Why? [Why?] [Terms](https://a.example/terms), [t](https://a.example/terms), a **b c** __init__ 2*3*4 \
                  https://b.example `*a*`\n[Logo](https://c.example) ![Menu](image:9f86d081884c7d65)\n[Note]: read\n\n\
                  | Size | cm |  |\n|:-:|-|---|\n| S \\| M |  | 3 |";
    check("faq.md", file, &[answer], &[]);
}

#[test]
fn category_and_public_columns_are_imported() {
    let file = "Question,Answer,分类,Public,Internal\nA?,a,Orders,yes,\nB?,b,,no,\nC?,c,,maybe,\nD?,d,,yes,yes\n";
    let imported = import("faq.csv", file.as_bytes()).unwrap();
    let fields: Vec<_> = imported.entries.iter().map(|(_, entry)| (entry.category.as_str(), entry.public)).collect();
    assert_eq!(fields, [("Orders", true), ("", false), ("", false), ("", false)]);
    assert!(imported.warnings.is_empty(), "{:?}", imported.warnings);
}

#[test]
fn question_and_answer_pairs_are_read_in_any_style() {
    for file in [
        "Q: Open?\nA: Yes, daily\nQ: Cost?\nA: Five, net",
        "**Q1:** Open?\n\n**A1:** Yes, daily\n\n**Q2: Cost?**\n\n**Answer**: Five, net",
        "1、问：Open?\n答：Yes, daily\n2、问：Cost? 答：Five, net",
        "Question:\nOpen?\nAnswer:\nYes, daily\n\n## Q: Cost?\n### Answer\nFive, net",
        "<ul><li><a href='#0'>Open?</a><div>Yes, daily</div><li>Cost?<p>Five, net</ul>",
        "1. Open?\nYes, daily\n\n2. Cost?\nFive, net",
        "**Open?**\nYes, daily\n\n- **Cost?**\n  Five, net",
        "| Question | Answer |\n|:--|--|\n| **Open?** | Yes, daily |\n| Cost? | Five, net |",
        "<p><strong>Q:</strong> Open?<br>A: Yes, daily</p><p><b>Q: Cost?</b></p><div>Five, net</div>",
        "<p><b>Open?</b><br>Yes, daily</p><p><b>Cost?</b></p><div>Five, net</div>",
    ] {
        for name in ["faq.md", "faq.txt"] {
            check(name, file, &["Open? [Open?] Yes, daily", "Cost? [Cost?] Five, net"], &[]);
        }
    }
}

#[test]
fn only_a_table_of_questions_and_answers_becomes_entries() {
    for table in [
        "| Pattern | Description |\n|-|-|\n| a | Any |\n| b | None |",
        "| Runtime | Entry | Output |\n|-|-|-|\n| Node | main | Text |",
        "| Name | A | B |\n|-|-|-|\n| Size | 1 | 2 |",
        "| Plan | Basic | Plus |\n|-|-|-|\n| Can I export? | No | Yes |\n| Is there an app? | No | Yes |",
    ] {
        check(
            "a.md",
            format!("# What is there?\n{table}"),
            &[&format!("What is there? [What is there?] {table}")],
            &[],
        );
    }
    check("a.md", "# FAQ\n| Question | Reply |\n|-|-|\n| Hours | 9 to 5 |", &["Hours [Hours] 9 to 5"], &[]);
    let table = "# FAQ\n| Input | Output |\n|-|-|\n| Open? | Yes |\n| Cost? | Five |";
    check("a.md", table, &["Open? [Open?] Yes", "Cost? [Cost?] Five"], &[]);
}

#[test]
fn wrapped_lines_are_joined_and_a_table_of_contents_has_no_answers() {
    let line = "We ship every order on the day on which you place it, unless that is a";
    let file = format!("# FAQ\n- When?\n- Why?\n\nRead on.\n## When?\n{line}\nholiday.\nsee you");
    let entries = ["FAQ [] - When?\n- Why?\n\nRead on.", &format!("When? [When?] {line} holiday.\nsee you")];
    check("faq.md", file, &entries, &["LLM uses: 1"]);
}

#[test]
fn long_sections_are_split_at_paragraphs() {
    let paragraph = "退货须知。".repeat(100);
    let imported = import("手册.txt", [paragraph.as_str(); 5].join("\n\n").as_bytes()).unwrap();
    let sizes: Vec<_> = imported.entries.iter().map(|(name, entry)| (name.as_str(), entry.answer.len())).collect();
    assert_eq!(sizes, [("手册", 3_002), ("手册 (2)", 3_002), ("手册 (3)", 1_500)]);
}

#[test]
fn pages_are_read_without_scripts_and_navigation() {
    let returns = "How do I return it? [How do I return it?] Within **30 days** & 2 \\* 3.\n\
                   See [this](https://a.example/r%20%281%29).\n\n1. Pack\n\n2. Enter `A*1`\n\n```\na\n  b\n```";
    let entries = [
        returns,
        "Gift cards [Gift cards] **Note**\n\nNo.",
        "Open? [Open?; Hours?] Daily",
        "Cash? [Cash?; Card?] Yes\n\nAlways",
        "Is it safe? [Is it safe?] Very",
    ];
    check("faq.csv", HTML, &entries, &["line 8: skipped, because \"Cost?\""]);
}

#[test]
fn structured_data_overrides_duplicate_visible_question() {
    let page = r#"<html><h2>Open?</h2>Yes. Was this helpful<h2>Cost?</h2>5<script type="application/ld+json">
        {"@graph": [{"@type": "FAQPage", "mainEntity": [{"name": "Open?", "acceptedAnswer": {"text": "<b>Yes</b>"}}]}]}</script>"#;
    check("", page, &["Open? [Open?] **Yes**", "Cost? [Cost?] 5"], &[]);
}

#[test]
fn layout_tables_and_unsafe_links_leave_only_their_text() {
    let page = "<table><tr><td><td><h2>Open?</h2><a href='JavaScript:x'>Yes</a> &lt;b&gt;<table><tr><td>Mon<td>9</table></table>";
    check("a.html", page, &["Open? [Open?] Yes <b>\n\n- Mon | 9"], &["web address: 1"]);
}

#[track_caller]
fn check_answer(markdown: &str, answer: &str) {
    check("faq.md", format!("# Why?\n{markdown}"), &[&format!("Why? [Why?] {answer}")], &[]);
}

#[test]
fn markdown_comments_are_dropped_except_in_code() {
    check_answer("Done <!-- internal: two -->\n<!-- a --> b <!-- c --> `d` <!-- `e` -->", "Done\nb `d`");
    check_answer("a <!-- one\n\n# Two?\n--> b\n<!-- c -->\nd", "a\nb\nd");
    check_answer("| a | b |\n|-|-|\n| 1 <!-- x | y --> | 2 |", "| a | b |\n|-|-|\n| 1 | 2 |");
    for kept in ["`<!-- a -->` ``<!-- ` -->``", "```\n<!-- a -->\n```", "Type <!-- first"] {
        check_answer(kept, kept);
    }
    check("faq.md", "# Why?\na\n<!-- b\n# How?\nc", &["Why? [Why?] a"], &["line 3: skipped the rest"]);
}

#[test]
fn markdown_tags_become_links_and_text() {
    check_answer("See <img src=\"https://a.example/a.png\" alt=\"Map\">", "See [Map](https://a.example/a.png)");
    check_answer("<IMG alt=Map src='image:9f86d081884c7d65' />", "![Map](image:9f86d081884c7d65)");
    check_answer("<kbd>Ctrl</kbd>+<kbd>C</kbd>, $19<sup>99</sup>, <code>", "Ctrl+C, $19^99, <code>");
    check_answer("`<kbd>` <b>a</b> <a href='https://a.example'>b</a>", "`<kbd>` **a** [b](https://a.example)");
    check("faq.md", "# Why?\na <img src=a.png alt=b>", &["Why? [Why?] a"], &["web address: 1"]);
}

#[test]
fn badges_are_not_part_of_a_name() {
    for badge in [
        "[![Build](https://a.example/b.svg)](https://a.example/ci)",
        "![New](new.svg) <!-- a -->",
        "<a href=\"https://a.example\"><img src=\"https://a.example/b.svg\" alt=\"Build\"></a>",
    ] {
        check("faq.md", format!("# Why? {badge}\na"), &["Why? [Why?] a"], &[]);
    }
    check("faq.md", "# ![Why?](why.png)\na", &["Why? [Why?] a"], &[]);
}

#[test]
fn markdown_lists_stay_nested() {
    for indentation in ["  ", "   ", "\t", "        "] {
        let list = "1. Is it on?\n@- a\n@+ b\n2. Run\n\n@More".replace('@', indentation);
        check_answer(&list, "1. Is it on?\n   - a\n   - b\n2. Run\n\n   More");
    }
    check_answer("  - a\n  - b\n\nc\n    d", "- a\n- b\n\nc\nd");
    check("faq.md", "1. Why?\n   - a\n     - b\n   - c", &["Why? [Why?] - a\n  - b\n- c"], &[]);
}
