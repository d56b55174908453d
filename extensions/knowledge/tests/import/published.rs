//! The help center shows what the author of a file wrote.

use crate::import;
use knowledge::{article, markdown};

#[track_caller]
fn check_published(name: &str, file: &str, html: &str) {
    let answer = import(name, file.as_bytes()).unwrap().entries.remove(0).1.answer;
    let published = article::to_html(&answer, "").map(|rich| rich.replace('\n', ""));
    assert_eq!(published.unwrap_or_else(|| markdown::to_html(&answer)), html, "{name}: {answer:?}");
}

#[test]
fn cells_and_plain_text_keep_their_backslashes() {
    for (typed, html) in [
        (r"In \\server\share\_logs\*.txt", r"In \\server\share\_logs\*.txt"),
        (r"C:\Users\.config, **not** `\\a\_b`", r"C:\Users\.config, <strong>not</strong> <code>\\a\_b</code>"),
        (r"In <b>x</b> \\server\_a", r"In <strong>x</strong> \\server\_a"),
        ("C:\\\nD:\\", r"C:\<br>D:\"),
    ] {
        check_published("a.csv", &format!("Question,Answer\nWhy?,\"{typed}\""), &format!("<p>{html}</p>"));
        if !typed.contains('<') {
            check_published("a.txt", &format!("Q: Why?\nA: {typed}"), &format!("<p>{html}</p>"));
        }
    }
}

#[test]
fn cells_keep_their_numbers_and_placeholders() {
    for (typed, html) in [
        ("1. a\n2. b\n2024. c", "<ol><li>a</li><li>b</li></ol><p>2024. c</p>"),
        ("1. a\n1. b", "<ol><li>a</li><li>b</li></ol>"),
        ("<b>Type</b> <your name> if a<b", "<p><strong>Type</strong> &lt;your name&gt; if a&lt;b</p>"),
    ] {
        check_published("a.csv", &format!("Question,Answer\nWhy?,\"{typed}\""), html);
    }
}

#[test]
fn markdown_syntax_is_not_published_as_text() {
    for (written, html) in [
        ("a &amp; &#8364;5 &lt;b&gt;c&lt;/b&gt;", "<p>a &amp; €5 &lt;b&gt;c&lt;/b&gt;</p>"),
        ("R&D `&amp;`", "<p>R&amp;D <code>&amp;amp;</code></p>"),
        ("one\\\ntwo", "<p>one<br>two</p>"),
        ("> [!WARNING]\n> Hot", "<p><strong>Warning</strong><br>Hot</p>"),
        (":::tip Save\nAsk\n:::\nus", "<p><strong>Tip: Save</strong><br>Ask</p><p>us</p>"),
        ("Run:\n\n    a *b*\n      \\\\c\n\nDone", "<p>Run:</p><pre><code>a *b*\n  \\\\c</code></pre><p>Done</p>"),
        ("- Run\n  ~~~\n  a *b*\n  ~~~", "<ul><li>Run</li></ul><pre><code>a *b*</code></pre>"),
        ("````\n```\na\n```\n````", "<pre><code>\u{2060}```\na\n\u{2060}```</code></pre>"),
    ] {
        check_published("a.md", &format!("# Why?\n{written}"), html);
    }
}

#[test]
fn html_keeps_its_numbers_levels_and_columns() {
    for (written, html) in [
        ("<ol start=4><li>a<li>b</ol>", "<p>4. a<br>5. b</p>"),
        ("<ol><li>a<ul><li>x<li>y</ul></ol>", "<ol><li>a<ul><li>x</li><li>y</li></ul></li></ol>"),
        ("<p># of items</p>", "<p># of items</p>"),
        (
            "<table><tr><th>Plan<th>Basic<th>Pro<tr><td>Export<td><td>Yes</table>",
            "<ul><li>Plan | Basic | Pro</li><li>Export |  | Yes</li></ul>",
        ),
    ] {
        check_published("a.html", &format!("<html><h2>Why?</h2>{written}"), html);
    }
}
