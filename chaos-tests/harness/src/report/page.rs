//! Assembles the page, including its header and footer.
//! Invariant: the style and script are inline, and the content security policy forbids loading anything.

use super::gaps::Gaps;
use super::html::{Html, clipped, count, length};
use super::leaders::Leaders;
use super::run::Run;
use super::series::{Percentiles, Series};
use super::{Outcome, ReportInput, tables, timeline, verdicts};

const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");
const REASONS_MAX: usize = 20;
const TEXT_BYTES_MAX: usize = 600;
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'";

pub fn page(input: &ReportInput<'_>) -> String {
    let run = input.run;
    let (series, gaps, leaders) = (Series::of(run), Gaps::of(run), Leaders::of(run));
    let word = word(input.outcome);
    let title = format!("{} · {}", word.to_uppercase(), name(run));
    let parts: Html = [
        head(input, &gaps),
        verdicts::violation_list(input),
        {
            // The tables are built first, because drawing merges short leader periods.
            let (shards, nodes) = (tables::shards(&leaders), tables::nodes(run, &leaders));
            let drawn = timeline::section(run, &series, &gaps, leaders);
            Html::raw(format!(
                "{drawn}<div class=\"pair\"><section>{}</section><section>{}</section></div>\n\
                 <section>{}</section><section>{}</section>\n\
                 <div class=\"pair\"><section>{shards}</section><section>{nodes}</section></div>\n",
                verdicts::table(input),
                tables::faults(run, &gaps),
                tables::gaps(run, &gaps),
                tables::operations(run),
            ))
        },
        footer(run),
    ]
    .into_iter()
    .collect();
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta name=\"color-scheme\" content=\"light dark\">\n<title>{}</title>\n<style>\n{STYLE}</style>\n</head>\n\
         <body class=\"{word}\">\n<main>\n{parts}</main>\n<script>\n{SCRIPT}</script>\n</body>\n</html>\n",
        Html::text(&title)
    )
}

fn word(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Pass => "pass",
        Outcome::Fail => "fail",
        Outcome::Invalid => "invalid",
    }
}

fn name(run: &Run) -> String {
    let what = match run.kind.as_str() {
        "sim" => "simulation",
        _ => "chaos run",
    };
    if run.seed.is_empty() { what.to_owned() } else { format!("{what}, seed {}", clipped(&run.seed, 40)) }
}

fn head(input: &ReportInput<'_>, gaps: &Gaps) -> Html {
    let run = input.run;
    let reasons: Html = (input.reasons.iter().take(REASONS_MAX))
        .map(|reason| Html::raw(format!("<li>{}</li>", Html::truncated(reason, TEXT_BYTES_MAX))))
        .collect();
    let reasons = if input.reasons.is_empty() { reasons } else { Html::raw(format!("<ul>{reasons}</ul>")) };
    let latencies_us =
        run.sends().filter_map(|op| Some(op.ended_us? - op.invoked_us).filter(|_| op.end == super::run::End::Ok));
    let latency = Percentiles::of(latencies_us.collect());
    let impacts: Vec<u64> = gaps.impacts.iter().flatten().map(|impact| impact.part_us).collect();
    let facts = [
        ("duration", length(run.end_us)),
        ("nodes", count(run.all_nodes().len() as u64)),
        ("shards", count(run.shards)),
        ("sessions", count(run.sessions)),
        ("messages acked", count(run.messages)),
        ("faults", count(run.faults.len() as u64)),
        ("send p50 / p99", latency.map_or("–".to_owned(), |all| format!("{} / {}", length(all.p50), length(all.p99)))),
        (
            "fail-over gap p50 / max",
            Percentiles::of(impacts)
                .map_or("–".to_owned(), |all| format!("{} / {}", length(all.p50), length(all.max))),
        ),
    ];
    let facts: String = (facts.iter())
        .map(|(name, value)| format!("<div><dt>{name}</dt><dd>{}</dd></div>", Html::text(value)))
        .collect();
    Html::raw(format!(
        "<header>\n<div class=\"verdict\"><p class=\"outcome\">{}</p><div><h1>{}</h1><p>{}</p>{reasons}</div></div>\n\
         <p class=\"again\"><span>Run it again</span> <code>{}</code></p>\n<dl class=\"facts\">{facts}</dl>\n</header>\n",
        word(input.outcome).to_uppercase(),
        Html::text(&capitalize(&name(run))),
        Html::text(&sentence(input)),
        Html::truncated(input.command, TEXT_BYTES_MAX),
    ))
}

fn sentence(input: &ReportInput<'_>) -> String {
    let (checks, things, broken) =
        (input.verdicts.len() as u64, verdicts::checked(input.verdicts), verdicts::violations(input.verdicts));
    let found = match broken {
        0 => "no violation".to_owned(),
        1 => "1 violation".to_owned(),
        more => format!("{} violations", count(more)),
    };
    let summary = format!("{} checks looked at {} things and found {found}.", count(checks), count(things));
    match input.outcome {
        Outcome::Invalid => format!("This run proves nothing. {summary}"),
        Outcome::Pass | Outcome::Fail => summary,
    }
}

fn capitalize(text: &str) -> String {
    let mut chars = text.chars();
    chars.next().map(|first| first.to_uppercase().chain(chars).collect()).unwrap_or_default()
}

fn footer(run: &Run) -> Html {
    let unreadable = match run.unreadable {
        0 => String::new(),
        lines => format!(" <b>{} of them could not be read and are missing here.</b>", count(lines)),
    };
    Html::raw(format!(
        "<footer>Generated from {} lines of history.jsonl, {} clients.{unreadable} Times are relative to the start of the run.</footer>\n",
        count(run.lines),
        count(run.clients)
    ))
}
