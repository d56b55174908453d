//! Checks that the declared metrics are those that the sources emit.

use super::*;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Collects the metric names in the sources under `dir`, each with the macros that emit it.
fn collect_emitted(dir: &Path, names: &mut BTreeMap<String, BTreeSet<&'static str>>) {
    for entry in std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        if entry.is_dir() {
            collect_emitted(&entry, names);
            continue;
        }
        // This file names the macros without calling them.
        if entry.extension().is_none_or(|ext| ext != "rs") || entry.ends_with("metrics_tests.rs") {
            continue;
        }
        let code = std::fs::read_to_string(&entry).unwrap();
        for macro_name in ["counter", "gauge", "histogram"] {
            for call in code.split(&format!("::{macro_name}!(")).skip(1) {
                let literal = call.trim_start().strip_prefix('"').and_then(|rest| rest.split('"').next());
                let Some(name) = literal else {
                    assert!(
                        entry.ends_with("base/src/telemetry/metrics.rs"),
                        "{}: the metric name must be a string literal",
                        entry.display()
                    );
                    continue;
                };
                // These names simulate the next release in tests and are never shipped.
                if !name.starts_with("chat_next_") {
                    names.entry(name.to_owned()).or_default().insert(macro_name);
                }
            }
        }
    }
}

fn emitted() -> BTreeMap<String, BTreeSet<&'static str>> {
    let mut names = BTreeMap::new();
    for crate_dir in ["..", "../..", "../../extensions"].into_iter().flat_map(|dir| std::fs::read_dir(dir).unwrap()) {
        let sources = crate_dir.unwrap().path().join("src");
        if sources.is_dir() {
            collect_emitted(&sources, &mut names);
        }
    }
    assert!(names.len() > 5, "{names:?}");
    names
}

#[test]
fn every_emitted_metric_is_declared_with_its_kind() {
    let declared: BTreeMap<&str, &str> = METRICS
        .iter()
        .map(|(kind, name, ..)| match kind {
            Counter => (*name, "counter"),
            Gauge => (*name, "gauge"),
            Histogram => (*name, "histogram"),
        })
        .collect();
    for (name, kinds) in emitted() {
        let known = declared.get(name.as_str()).unwrap_or_else(|| panic!("{name} is emitted and not in METRICS"));
        assert_eq!(kinds, BTreeSet::from([*known]), "{name}");
    }
}

#[test]
fn every_declared_name_is_emitted_and_explained() {
    let emitted = emitted();
    for (_, name, _, help) in METRICS {
        assert!(emitted.contains_key(*name), "{name} is in METRICS and nothing emits it");
        assert!(help.len() > 10 && !help.ends_with('.'), "{name}: add a description without a final period: {help}");
    }
}

#[test]
fn metric_names_follow_the_conventions() {
    for (kind, name, ..) in METRICS {
        assert!(name.starts_with("chat_"), "{name}");
        assert_eq!(matches!(kind, Counter), name.ends_with("_total"), "{name}");
        assert!(!name.ends_with("_count"), "{name}: tools mistake it for the count of a histogram");
        let has_buckets = name.ends_with("_seconds") || COUNT_HISTOGRAMS.contains(name);
        assert!(!matches!(kind, Histogram) || has_buckets, "{name} has no buckets");
    }
    assert_eq!(METRICS.iter().map(|(_, name, ..)| name).collect::<BTreeSet<_>>().len(), METRICS.len());
    assert!(SECONDS.is_sorted() && COUNTS.is_sorted());
}

#[test]
fn labeled_counters_are_exported_before_their_first_increment() {
    let recorder = recorder();
    metrics::with_local_recorder(&recorder, register);
    let text = recorder.render();
    for series in [
        r#"chat_email_sent_total{result="sent"} 0"#,
        r#"chat_email_sent_total{result="failed"} 0"#,
        r#"chat_archive_fetched_total{result="failed"} 0"#,
        r#"chat_webhook_deliveries_total{result="failed"} 0"#,
        r#"chat_errors_sent_total{code="overloaded"} 0"#,
        r#"chat_gateway_logins_total{outcome="unauthorized"} 0"#,
    ] {
        assert!(text.lines().any(|line| line == series), "no {series}");
    }
}

#[test]
fn every_label_that_is_emitted_is_registered() {
    let mut found = BTreeSet::new();
    collect_labeled_counters(Path::new(".."), &mut found);
    let known: BTreeSet<(String, String)> =
        labeled_counters().into_iter().map(|(name, label, _)| (name.to_owned(), label.to_owned())).collect();
    assert_eq!(found, known);
}

/// Collects the labeled counters in the sources under `dir`, each with the label's name.
fn collect_labeled_counters(dir: &Path, found: &mut BTreeSet<(String, String)>) {
    for path in std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            collect_labeled_counters(&path, found);
        } else if path.extension().is_some_and(|ext| ext == "rs") && !path.ends_with("metrics_tests.rs") {
            let code = std::fs::read_to_string(&path).unwrap();
            for call in code.split("::counter!(").skip(1) {
                let parts: Vec<&str> = call.split(')').next().unwrap_or_default().split('"').collect();
                if let [before, name, comma, label, ..] = parts[..]
                    && before.trim().is_empty()
                    && comma.trim() == ","
                {
                    found.insert((name.to_owned(), label.to_owned()));
                }
            }
        }
    }
}
