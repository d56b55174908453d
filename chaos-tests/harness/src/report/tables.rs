//! Creates the tables: silences, faults, shards, operations and nodes.
//! Invariant: the definition of a silence is shown with its measurements.

use std::collections::BTreeMap;

use super::gaps::{Gaps, Impact};
use super::html::{Html, Table, count, format_timestamp, length};
use super::lanes::{kinds, node_list};
use super::leaders::Leaders;
use super::run::{End, Fault, PartKind, Run};
use super::series::Percentiles;

/// The maximum number of rows in the list of single faults.
const FAULTS_LISTED_MAX: usize = 300;
const KINDS_LISTED_MAX: usize = 48;
const SHARDS_LISTED_MAX: usize = 64;
const NODES_LISTED_MAX: usize = 64;
/// The maximum size of the last column of the table of operations.
const REASONS_BYTES_MAX: usize = 800;
const NONE: &str = "–";

/// The definition of a silence for readers. It must match `gaps.rs`.
const DEFINITION: &str = "A silence of a PART is a period in which at least one of its sends was pending and none was \
acknowledged. It begins at the last ack, or at the next send if none was pending then, and ends at the next ack. If \
all pending sends are abandoned (refused or unknown), it continues only if the next send follows within 1 s. A send \
that is never acknowledged counts as pending only until the next ack of its PART, which shows that the PART is \
serving. A send without a recorded result is pending for at most 10 s. Silences under 10 ms are not counted. The gap \
of a fault is the longest silence of any PART within [fault, healed + 5 s], clipped to that window. The cluster \
columns show the same for all sends together. If windows overlap, a silence counts for each. Percentiles are exact \
(nearest rank).";

/// The silences by kind of fault, with their definition.
pub fn gaps(run: &Run, gaps: &Gaps) -> Html {
    let part = match run.part_kind {
        PartKind::Shard => "shard",
        PartKind::Session => "session",
    };
    let definition = Html::text(&DEFINITION.replace("PART", part));
    let impacts: Vec<(&Fault, Option<Impact>)> = gaps.by_fault(run).collect();
    let row = |name: &str, is_match: &dyn Fn(&Fault) -> bool| {
        let found: Vec<Option<Impact>> =
            impacts.iter().filter(|(fault, _)| is_match(fault)).map(|(_, impact)| *impact).collect();
        let with_sends: Vec<Impact> = found.iter().flatten().copied().collect();
        let mut cells = vec![Html::truncated(name, 60), number(found.len() as u64), number(with_sends.len() as u64)];
        cells.extend(percentiles(with_sends.iter().map(|impact| impact.part_us).collect(), measured));
        cells.extend(percentiles(with_sends.iter().map(|impact| impact.whole_us).collect(), measured));
        cells
    };
    let mut rows: Vec<Vec<Html>> = kinds(&run.faults)
        .into_iter()
        .take(KINDS_LISTED_MAX)
        .map(|kind| row(kind, &|fault| fault.kind == kind))
        .collect();
    if rows.len() > 1 {
        rows.push(row("all faults", &|_| true));
    }
    let baseline = gaps.without_fault(run);
    let none = || Html::text(NONE);
    rows.push(vec![
        Html::text(if run.faults.is_empty() { "the whole run" } else { "outside all windows" }),
        none(),
        none(),
        none(),
        none(),
        measured(baseline.part_us),
        none(),
        none(),
        measured(baseline.whole_us),
    ]);
    let any = |figure: &str| format!("a {part}: {figure}");
    let (p50, p99, max) = (any("p50"), any("p99"), any("max"));
    let head = ["fault", "count", "with sends", &p50, &p99, &max, "cluster: p50", "cluster: p99", "cluster: max"];
    let table = Table { caption: "Fail-over gaps by kind of fault", head: &head, numbers_from: 1, text_from: 9, rows };
    Html::raw(format!(
        "<h2 id=\"gaps\">Fail-over gaps</h2>\n{}<details class=\"define\"><summary>What a gap is</summary><p>{definition}</p></details>\n",
        table.html()
    ))
}

/// The faults by kind, and a list of all.
pub fn faults(run: &Run, gaps: &Gaps) -> Html {
    if run.faults.is_empty() {
        return Html::raw("<h2 id=\"faults\">Faults</h2>\n<p class=\"none\">No fault was made.</p>\n".to_owned());
    }
    let duration_us = |fault: &Fault| run.fault_end_us(fault) - fault.began_us;
    let row = |kind: &str| {
        let matching: Vec<&Fault> = run.faults.iter().filter(|fault| fault.kind == kind).collect();
        let open = matching.iter().filter(|fault| fault.healed_us.is_none()).count() as u64;
        let total_us = matching.iter().map(|fault| duration_us(fault)).sum();
        let longest_us = matching.iter().map(|fault| duration_us(fault)).max().unwrap_or_default();
        vec![
            Html::truncated(kind, 60),
            number(matching.len() as u64),
            Html::text(&length(total_us)),
            Html::text(&length(longest_us)),
            number(open),
        ]
    };
    let rows = kinds(&run.faults).into_iter().take(KINDS_LISTED_MAX).map(row).collect();
    let head = ["kind", "count", "total time", "longest", "never healed"];
    let table = Table { caption: "Faults by kind", head: &head, numbers_from: 1, text_from: 5, rows };
    Html::raw(format!("<h2 id=\"faults\">Faults</h2>\n{}{}", table.html(), each_fault(run, gaps)))
}

fn each_fault(run: &Run, gaps: &Gaps) -> Html {
    let row = |(fault, impact): (&Fault, Option<Impact>)| {
        let show = format!(
            "<button type=\"button\" class=\"show\" data-from=\"{}\" data-to=\"{}\">{}</button>",
            fault.began_us,
            run.fault_end_us(fault),
            format_timestamp(fault.began_us)
        );
        vec![
            Html::raw(format!("#{}", fault.id)),
            Html::truncated(&fault.kind, 60),
            Html::raw(show),
            Html::text(&length(run.fault_end_us(fault) - fault.began_us)),
            impact.map_or(Html::text(NONE), |impact| measured(impact.part_us)),
            impact.map_or(Html::text(NONE), |impact| measured(impact.whole_us)),
            Html::truncated(&node_list(&fault.nodes), 40),
            Html::truncated(&fault.note, 160),
        ]
    };
    let rows = gaps.by_fault(run).take(FAULTS_LISTED_MAX).map(row).collect();
    let head = ["fault", "kind", "began", "lasted", "gap", "gap, cluster", "nodes", "note"];
    let table = Table { caption: "Every fault", head: &head, numbers_from: 2, text_from: 6, rows };
    let shown = run.faults.len().min(FAULTS_LISTED_MAX);
    Html::raw(format!("<details><summary>Each of the {shown} faults</summary>{}</details>\n", table.html()))
}

/// For each shard, how often its leader changed and for how long it had none.
pub fn shards(leaders: &Leaders) -> Html {
    let rows: Vec<Vec<Html>> = (leaders.shards.iter().take(SHARDS_LISTED_MAX))
        .map(|(shard, periods)| {
            let led = Leaders::stats(periods);
            let (without, longest) = (length(led.without_us), length(led.without_us_max));
            vec![
                Html::raw(format!("shard&nbsp;{shard}")),
                number(led.changes),
                Html::text(&without),
                Html::text(&longest),
            ]
        })
        .collect();
    if rows.is_empty() {
        return Html::default();
    }
    let head = ["shard", "changes of leader", "without a leader", "longest"];
    let table = Table { caption: "Leaders by shard", head: &head, numbers_from: 1, text_from: 4, rows };
    Html::raw(format!("<h2 id=\"shards\">Shards</h2>\n{}", table.html()))
}

/// The operations by kind and outcome.
pub fn operations(run: &Run) -> Html {
    let row = |(kind, name): (usize, &String)| {
        let ops = || run.ops.iter().filter(move |op| op.kind == kind);
        let mut tally = [0_u64; 4];
        let mut reasons: BTreeMap<(&str, usize), u64> = BTreeMap::new();
        let mut latencies_us = Vec::new();
        for op in ops() {
            let (column, reason) = match op.end {
                End::Ok => (0, None),
                End::Fail(reason) => (1, Some(("refused", reason))),
                End::Unknown(reason) => (2, Some(("unknown", reason))),
                End::Open => (3, None),
            };
            tally[column] += 1;
            reason.into_iter().for_each(|reason| *reasons.entry(reason).or_default() += 1);
            latencies_us.extend(op.ended_us.filter(|_| op.end == End::Ok).map(|ended_us| ended_us - op.invoked_us));
        }
        let mut cells = vec![Html::truncated(name, 40), number(tally.iter().sum())];
        cells.extend(tally.into_iter().map(number));
        cells.extend(percentiles(latencies_us, latency));
        cells.push(Html::truncated(&reason_list(run, &reasons), REASONS_BYTES_MAX));
        cells
    };
    let rows: Vec<Vec<Html>> = run.kinds.iter().enumerate().map(row).collect();
    if rows.is_empty() {
        return Html::raw(
            "<h2 id=\"operations\">Operations</h2>\n<p class=\"none\">No operation was begun.</p>\n".to_owned(),
        );
    }
    let head =
        ["operation", "invoked", "ok", "refused", "unknown", "no end", "p50", "p99", "max", "refused and unknown, why"];
    let table = Table { caption: "Operations by kind and outcome", head: &head, numbers_from: 1, text_from: 9, rows };
    Html::raw(format!("<h2 id=\"operations\">Operations</h2>\n{}", table.html()))
}

fn reason_list(run: &Run, reasons: &BTreeMap<(&str, usize), u64>) -> String {
    let mut sorted: Vec<_> = reasons.iter().collect();
    sorted.sort_by_key(|(_, times)| std::cmp::Reverse(**times));
    let text = |((_, reason), times): &(&(&str, usize), &u64)| {
        format!("{} × {}", count(**times), run.reasons.get(*reason).map_or(NONE, String::as_str))
    };
    sorted.iter().map(text).collect::<Vec<_>>().join(", ")
}

/// For each node, its connections, faults and leaderships.
pub fn nodes(run: &Run, leaders: &Leaders) -> Html {
    let row = |node: u64| {
        let tally = run.tallies.get(&node).copied().unwrap_or_default();
        let fault_count = run.faults.iter().filter(|fault| fault.nodes.contains(&node)).count() as u64;
        let periods = || leaders.shards.values().flatten();
        let led_us: u64 = periods().filter(|period| period.node == Some(node)).map(|period| period.length_us()).sum();
        let all_us: u64 = periods().map(|period| period.length_us()).sum();
        let share =
            if all_us == 0 { NONE.to_owned() } else { format!("{:.0} %", led_us as f64 * 100.0 / all_us as f64) };
        vec![
            Html::raw(format!("node&nbsp;{node}")),
            number(tally.connects),
            number(tally.disconnects),
            number(fault_count),
            Html::text(&share),
            number(tally.final_reads),
            number(tally.hashes),
        ]
    };
    let rows: Vec<Vec<Html>> = run.all_nodes().into_iter().take(NODES_LISTED_MAX).map(row).collect();
    if rows.is_empty() {
        return Html::default();
    }
    let head = ["node", "connects", "disconnects", "faults", "led of all shard time", "histories read", "hashes"];
    let table = Table { caption: "Nodes", head: &head, numbers_from: 1, text_from: 7, rows };
    Html::raw(format!("<h2 id=\"nodes\">Nodes</h2>\n{}", table.html()))
}

fn number(value: u64) -> Html {
    Html::text(&count(value))
}

/// Formats a silence. 0 means that it was too short to be kept.
fn measured(us: u64) -> Html {
    Html::text(&if us == 0 { "< 10 ms".to_owned() } else { length(us) })
}

fn percentiles(values_us: Vec<u64>, format: fn(u64) -> Html) -> [Html; 3] {
    match Percentiles::of(values_us) {
        Some(percentiles) => [percentiles.p50, percentiles.p99, percentiles.max].map(format),
        None => [NONE; 3].map(Html::text),
    }
}

fn latency(us: u64) -> Html {
    Html::text(&length(us))
}
