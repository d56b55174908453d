//! Records metrics and writes them in the text format of Prometheus.
//! Invariant: a histogram adds each value to its bucket immediately. The exporter library's recorder would instead store
//! every value with a timestamp until the next scrape, which costs 3 % of a busy node's CPU. It would also delay every
//! start by up to 200 ms, to calibrate its clock in a busy loop.

use metrics::{Counter, Gauge, GaugeFn, Histogram, HistogramFn, Key, KeyName, Label, Metadata, SharedString, Unit};
use metrics_exporter_prometheus::LabelSet;
use metrics_exporter_prometheus::formatting::{write_help_line, write_metric_line, write_type_line};
use metrics_util::registry::{AtomicStorage, Registry};
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::fmt::{Display, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A histogram with fixed buckets, and at most one label.
pub struct Buckets {
    name: &'static str,
    help: &'static str,
    label: Option<Label>,
    /// The upper bounds, ascending. A value on a bound belongs to its bucket.
    bounds: &'static [f64],
    /// One count for each bound, and one for values above the last bound. The counts are not cumulative.
    counts: Box<[AtomicU64]>,
    /// The bits of an `f64`.
    sum: AtomicU64,
}

impl Buckets {
    pub fn new(name: &'static str, help: &'static str, bounds: &'static [f64]) -> Buckets {
        let counts = (0..=bounds.len()).map(|_| AtomicU64::new(0)).collect();
        Buckets { name, help, label: None, bounds, counts, sum: AtomicU64::new(0.0_f64.to_bits()) }
    }

    pub fn labeled(self, label: &'static str, value: &'static str) -> Buckets {
        Buckets { label: Some(Label::new(label, value)), ..self }
    }

    fn render(&self, out: &mut String) -> std::fmt::Result {
        let name = self.name;
        let label = self.label.as_ref().map(|label| format!("{}=\"{}\"", label.key(), label.value()));
        let (label_prefix, label_set) =
            label.map(|label| (format!("{label},"), format!("{{{label}}}"))).unwrap_or_default();
        let bounds = self.bounds.iter().map(f64::to_string).chain(["+Inf".to_owned()]);
        let mut total = 0;
        for (bound, count) in bounds.zip(&self.counts) {
            total += count.load(Ordering::Relaxed);
            writeln!(out, "{name}_bucket{{{label_prefix}le=\"{bound}\"}} {total}")?;
        }
        let sum = f64::from_bits(self.sum.load(Ordering::Relaxed));
        writeln!(out, "{name}_sum{label_set} {sum}\n{name}_count{label_set} {total}")
    }
}

impl HistogramFn for Buckets {
    fn record(&self, value: f64) {
        self.counts[self.bounds.partition_point(|bound| *bound < value)].fetch_add(1, Ordering::Relaxed);
        GaugeFn::increment(&self.sum, value);
    }
}

/// Holds all metrics of the process.
pub struct Recorder {
    /// Those with the same name are adjacent.
    histograms: RwLock<Vec<Arc<Buckets>>>,
    /// The counters and gauges.
    registry: Registry<Key, AtomicStorage>,
    descriptions: RwLock<BTreeMap<String, SharedString>>,
}

impl Recorder {
    pub fn new(histograms: impl IntoIterator<Item = Buckets>) -> Recorder {
        let histograms = RwLock::new(histograms.into_iter().map(Arc::new).collect());
        Recorder { histograms, registry: Registry::atomic(), descriptions: RwLock::default() }
    }

    /// The text of `/metrics`.
    pub fn render(&self) -> String {
        let mut counters = Vec::new();
        self.registry.visit_counters(|key, value| counters.push((key.clone(), value.load(Ordering::Acquire))));
        let mut gauges = Vec::new();
        self.registry
            .visit_gauges(|key, bits| gauges.push((key.clone(), f64::from_bits(bits.load(Ordering::Acquire)))));
        let mut text = String::new();
        self.render_series(&mut text, "counter", counters);
        self.render_series(&mut text, "gauge", gauges);
        let histograms = self.histograms.read();
        for family in histograms.chunk_by(|one, other| one.name == other.name) {
            let Buckets { name, help, .. } = &*family[0];
            text.push_str(&format!("# HELP {name} {help}\n# TYPE {name} histogram\n"));
            family
                .iter()
                .try_for_each(|histogram| histogram.render(&mut text))
                .expect("writing to a string cannot fail");
            text.push('\n');
        }
        text
    }

    fn render_series<T: Display>(&self, text: &mut String, kind: &str, mut series: Vec<(Key, T)>) {
        series.sort_by(|(one, _), (other, _)| one.name().cmp(other.name()));
        let descriptions = self.descriptions.read();
        for family in series.chunk_by(|(one, _), (other, _)| one.name() == other.name()) {
            let name = family[0].0.name();
            if let Some(help) = descriptions.get(name) {
                write_help_line(text, name, None, None, help);
            }
            write_type_line(text, name, None, None, kind);
            for (key, value) in family {
                let labels = LabelSet::from_key_and_global(key, &Default::default());
                write_metric_line::<&str, _>(text, name, None, &labels, None, value, None);
            }
            text.push('\n');
        }
    }

    fn describe(&self, name: &KeyName, help: SharedString) {
        self.descriptions.write().entry(name.as_str().to_owned()).or_insert(help);
    }
}

impl metrics::Recorder for Recorder {
    fn describe_counter(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.describe(&name, help);
    }

    fn describe_gauge(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.describe(&name, help);
    }

    /// A histogram has its description from the start.
    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        self.registry.get_or_create_counter(key, |counter| Counter::from_arc(Arc::clone(counter)))
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        self.registry.get_or_create_gauge(key, |gauge| Gauge::from_arc(Arc::clone(gauge)))
    }

    /// A new label value gets the buckets of the declared histogram.
    fn register_histogram(&self, key: &Key, _: &Metadata<'_>) -> Histogram {
        let label = key.labels().next();
        let find = |all: &[Arc<Buckets>]| {
            let found = all.iter().find(|one| one.name == key.name() && one.label.as_ref() == label);
            found.cloned().map(Histogram::from_arc)
        };
        let known = find(&self.histograms.read());
        known.unwrap_or_else(|| {
            let mut all = self.histograms.write();
            if let Some(added_meanwhile) = find(&all) {
                return added_meanwhile;
            }
            let Some(last) = all.iter().rposition(|one| one.name == key.name()) else { return Histogram::noop() };
            let empty = Buckets::new(all[last].name, all[last].help, all[last].bounds);
            let added = Arc::new(Buckets { label: label.cloned(), ..empty });
            all.insert(last + 1, added.clone());
            Histogram::from_arc(added)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use metrics::Recorder as _;
    use metrics_exporter_prometheus::PrometheusBuilder;

    const BOUNDS: [f64; 4] = [0.00005, 0.25, 1.0, 10.0];

    fn recorder() -> Recorder {
        Recorder::new([Buckets::new("wait_seconds", "How long it took", &BOUNDS)])
    }

    /// Avoids the macro, because every name passed to it must be declared in `crate::telemetry::metrics`.
    fn histogram_of(recorder: &impl metrics::Recorder) -> Histogram {
        recorder.describe_histogram("wait_seconds".into(), Some(Unit::Seconds), "How long it took".into());
        recorder.register_histogram(&Key::from_name("wait_seconds"), &Metadata::new("", metrics::Level::INFO, None))
    }

    #[test]
    fn histogram_renders_like_the_exporter() {
        let (ours, exporter) = (recorder(), PrometheusBuilder::new().set_buckets(&BOUNDS).unwrap().build_recorder());
        let both = [histogram_of(&ours), histogram_of(&exporter)];
        assert_eq!(ours.render(), exporter.handle().render());
        for value in [0.0, 0.125, 0.25, 0.5, 1.0, 1.0, 10.0, 10.5, 4e9] {
            both.iter().for_each(|histogram| histogram.record(value));
            assert_eq!(ours.render(), exporter.handle().render(), "after {value}");
        }
    }

    #[test]
    fn counters_and_gauges_render_like_the_exporter() {
        let ours = Recorder::new([]);
        let exporter = PrometheusBuilder::new().build_recorder();
        let metadata = Metadata::new("", metrics::Level::INFO, None);
        let both: [&dyn metrics::Recorder; 2] = [&ours, &exporter];
        for recorder in both {
            recorder.describe_counter("sent_total".into(), Some(Unit::Count), "Sent\nso far".into());
            let key = Key::from_parts("sent_total", vec![Label::new("to", "\"Ann\""), Label::new("by", "mail")]);
            recorder.register_counter(&key, &metadata).increment(2);
            recorder.register_counter(&key, &metadata).increment(3);
            recorder.register_gauge(&Key::from_name("offset_seconds"), &metadata).set(-0.25);
        }
        assert_eq!(ours.render(), exporter.handle().render());
    }

    #[test]
    fn new_label_values_join_the_declared_histogram() {
        let recorder = recorder();
        for kind in ["api", "wechat", "api"] {
            let key = Key::from_parts("wait_seconds", vec![Label::new("kind", kind)]);
            recorder.register_histogram(&key, &Metadata::new("", metrics::Level::INFO, None)).record(0.5);
        }
        let text = recorder.render();
        assert_eq!(text.matches("# TYPE").count(), 1, "{text}");
        assert!(text.contains("wait_seconds_bucket{kind=\"api\",le=\"1\"} 2\n"), "{text}");
        assert!(text.contains("wait_seconds_count{kind=\"wechat\"} 1\n"), "{text}");
    }

    #[test]
    fn values_of_several_threads_are_all_counted() {
        let recorder = recorder();
        std::thread::scope(|scope| {
            for _ in 0..4 {
                let histogram = histogram_of(&recorder);
                scope.spawn(move || (0..50_000).for_each(|_| histogram.record(0.5)));
            }
        });
        assert!(recorder.render().ends_with("wait_seconds_sum 100000\nwait_seconds_count 200000\n\n"));
    }
}
