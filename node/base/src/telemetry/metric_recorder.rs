//! Records metrics and writes them in the text format of Prometheus.
//! Invariant: a declared histogram adds each value to its bucket immediately. The exporter library would instead store
//! every value with a timestamp until the next scrape, which costs 3 % of a busy node's CPU.

use metrics::{Counter, Gauge, GaugeFn, Histogram, HistogramFn, Key, KeyName, Metadata, SharedString, Unit};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusRecorder};
use std::fmt::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A histogram with fixed buckets, and at most one label.
pub struct Buckets {
    name: &'static str,
    help: &'static str,
    /// The label's name and value.
    label: Option<(&'static str, &'static str)>,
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
        Buckets { label: Some((label, value)), ..self }
    }

    fn render(&self, out: &mut String) -> std::fmt::Result {
        let (name, label) = (self.name, self.label.map(|(label, value)| format!("{label}=\"{value}\"")));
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

/// Holds all metrics of the process. It stores the declared histograms and delegates the rest to the exporter.
pub struct Recorder {
    histograms: Vec<Arc<Buckets>>,
    exporter: PrometheusRecorder,
}

impl Recorder {
    pub fn new(histograms: impl IntoIterator<Item = Buckets>) -> Recorder {
        let histograms = histograms.into_iter().map(Arc::new).collect();
        Recorder { histograms, exporter: PrometheusBuilder::new().build_recorder() }
    }

    /// The text of `/metrics`.
    pub fn render(&self) -> String {
        let mut text = self.exporter.handle().render();
        for family in self.histograms.chunk_by(|one, other| one.name == other.name) {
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
}

impl metrics::Recorder for Recorder {
    fn describe_counter(&self, name: KeyName, unit: Option<Unit>, help: SharedString) {
        self.exporter.describe_counter(name, unit, help);
    }

    fn describe_gauge(&self, name: KeyName, unit: Option<Unit>, help: SharedString) {
        self.exporter.describe_gauge(name, unit, help);
    }

    fn describe_histogram(&self, name: KeyName, unit: Option<Unit>, help: SharedString) {
        self.exporter.describe_histogram(name, unit, help);
    }

    fn register_counter(&self, key: &Key, metadata: &Metadata<'_>) -> Counter {
        self.exporter.register_counter(key, metadata)
    }

    fn register_gauge(&self, key: &Key, metadata: &Metadata<'_>) -> Gauge {
        self.exporter.register_gauge(key, metadata)
    }

    fn register_histogram(&self, key: &Key, metadata: &Metadata<'_>) -> Histogram {
        let label = key.labels().next().map(|label| (label.key(), label.value()));
        match self.histograms.iter().find(|histogram| histogram.name == key.name() && histogram.label == label) {
            Some(histogram) => Histogram::from_arc(histogram.clone()),
            None => self.exporter.register_histogram(key, metadata),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
