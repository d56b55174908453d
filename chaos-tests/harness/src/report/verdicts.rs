//! Renders the check results as a table, and the violations with their history lines.
//! Invariant: all excerpts together are smaller than `EXCERPTS_BYTES_MAX`, and the page states how many violations were
//! left out.

use super::html::{Html, Table, count};
use super::{ReportInput, Verdict, Violation};

/// The maximum total size of the excerpts on the page, after escaping.
const EXCERPTS_BYTES_MAX: usize = 160 << 10;
const VIOLATIONS_SHOWN_MAX: usize = 200;
const CHECKS_MAX: usize = 100;
const EXCERPT_LINES_MAX: usize = 80;
const LINE_BYTES_MAX: usize = 400;
const TEXT_BYTES_MAX: usize = 600;

/// Returns the total number of checked items.
pub fn checked(verdicts: &[Verdict]) -> u64 {
    verdicts.iter().map(|verdict| verdict.checked).sum()
}

/// The number of violations.
pub fn violations(verdicts: &[Verdict]) -> u64 {
    verdicts.iter().map(|verdict| verdict.violations.len() as u64).sum()
}

/// Renders each check with the number of items that it checked.
pub fn table(input: &ReportInput<'_>) -> Html {
    if input.verdicts.is_empty() {
        return Html::raw("<h2 id=\"checks\">Checks</h2>\n<p class=\"none\">No check was made.</p>\n".to_owned());
    }
    let row = |verdict: &Verdict| {
        let broken = verdict.violations.len() as u64;
        let (class, word) = match (broken, verdict.checked) {
            (0, 0) => ("invalid", "nothing to check"),
            (0, _) => ("pass", "holds"),
            _ => ("fail", "broken"),
        };
        vec![
            Html::truncated(&verdict.name, 120),
            Html::text(&count(verdict.checked)),
            Html::text(&count(broken)),
            Html::raw(format!("<span class=\"word {class}\">{word}</span>")),
        ]
    };
    let rows = input.verdicts.iter().take(CHECKS_MAX).map(row).collect();
    let head = ["check", "things checked", "violations", "verdict"];
    let table = Table { caption: "Checks", head: &head, numbers_from: 1, text_from: 3, rows };
    Html::raw(format!("<h2 id=\"checks\">Checks</h2>\n{}", table.html()))
}

/// Renders each violation with its excerpt. The result is empty if there are none.
pub fn violation_list(input: &ReportInput<'_>) -> Html {
    let total = violations(input.verdicts);
    if total == 0 {
        return Html::default();
    }
    let all = input.verdicts.iter().flat_map(|verdict| verdict.violations.iter().map(move |one| (verdict, one)));
    let mut parts = Vec::new();
    let mut bytes = 0;
    for (verdict, violation) in all.take(VIOLATIONS_SHOWN_MAX) {
        // The first violation is expanded, because readers of a failed run want to see it first.
        let part = violation_details(verdict, violation, parts.is_empty());
        if bytes + part.len() > EXCERPTS_BYTES_MAX {
            break;
        }
        bytes += part.len();
        parts.push(part);
    }
    let left_out = total - parts.len() as u64;
    let note = match left_out {
        0 => Html::default(),
        _ => Html::raw(format!("<p class=\"none\">{} more are not shown here.</p>\n", count(left_out))),
    };
    let parts: Html = parts.into_iter().collect();
    Html::raw(format!("<h2 id=\"violations\">Violations</h2>\n{parts}{note}"))
}

fn violation_details(verdict: &Verdict, violation: &Violation, open: bool) -> Html {
    let session = match violation.session.as_str() {
        "" => Html::default(),
        session => Html::raw(format!(" <span class=\"session\">session {}</span>", Html::truncated(session, 80))),
    };
    let line = |line: &String| Html::raw(format!("{}\n", Html::truncated(line, LINE_BYTES_MAX)));
    let lines: Html = violation.excerpt.iter().take(EXCERPT_LINES_MAX).map(line).collect();
    let more = violation.excerpt.len().saturating_sub(EXCERPT_LINES_MAX);
    let more = if more > 0 { format!("… and {more} lines more\n") } else { String::new() };
    Html::raw(format!(
        "<details class=\"violation\"{}><summary><b>{}</b>{session}<span class=\"what\">{}</span></summary>\
         <pre tabindex=\"0\" aria-label=\"excerpt of the history\">{}{more}</pre></details>\n",
        if open { " open" } else { "" },
        Html::truncated(&verdict.name, 120),
        Html::truncated(&violation.text, TEXT_BYTES_MAX),
        lines,
    ))
}
