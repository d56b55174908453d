//! Computes confidence intervals for the figures of a variant, and compares them with the control's.
//! Invariant: without a real difference, at most 5% of reports show one, however many variants and metrics they have.

use super::settings::VARIANTS_MAX;
use proto::peer::durations::DurationStats;
use proto::peer::report::Metrics;
use serde::Serialize;
use utoipa::ToSchema;

/// The normal quantile for a 95% interval.
const Z_95: f64 = 1.96;
/// The quantiles with Bonferroni's correction for 7 metrics, when 1 to 4 variants are compared with the control.
const Z_CORRECTED: [f64; VARIANTS_MAX - 1] = [2.69, 2.92, 3.04, 3.13];
/// With fewer samples on either side, no difference is reported.
const SAMPLES_MIN: u64 = 30;

/// Each metric is null until it has a sample.
#[derive(Debug, Serialize, ToSchema)]
pub struct VariantMetrics {
    /// The share of visitors who converted, from 0 to 1. Null once a visitor has seen a greeting without writing.
    converted: Option<Estimate>,
    /// The share of visitors who started a conversation.
    chatted: Option<Estimate>,
    /// The share of closed conversations that a bot resolved.
    resolved_by_bot: Option<Estimate>,
    /// The share of closed conversations that a bot handed off.
    handed_off: Option<Estimate>,
    /// The mean rating, from 1 to 5.
    rating: Option<Estimate>,
    /// The median time until an agent's first reply.
    first_response_ms: Option<Estimate>,
    /// The median duration of the conversations that agents resolved.
    resolution_ms: Option<Estimate>,
    #[serde(skip)]
    pub has_difference: bool,
}

/// A metric with its 95% confidence interval.
#[derive(Debug, Clone, Copy, Serialize, ToSchema)]
struct Estimate {
    value: f64,
    low: f64,
    high: f64,
    /// The number of samples.
    count: u64,
    /// Set if the variant clearly differs from the control.
    difference: Option<Difference>,
    /// Whether a median is only within 12.5%, because it includes coarse counts from before format version 7.
    approximate: bool,
}

impl Estimate {
    fn new(value: f64, low: f64, high: f64, count: u64) -> Estimate {
        Estimate { value, low, high, count, difference: None, approximate: false }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum Difference {
    Higher,
    Lower,
}

type Metric = fn(&Metrics, f64) -> Option<Estimate>;

/// The metrics of each variant. The first is the control. `ReportKind::Variant` explains the fields.
pub fn compare(variants: &[Metrics]) -> Vec<VariantMetrics> {
    // A visitor who never wrote is not recognized on the next page, so their conversion is missed. That would favor
    // the greeting that starts more conversations.
    let has_all_conversions = variants.iter().all(|of| of.assigned >= of.opened);
    estimate_metrics(variants, has_all_conversions)
}

fn estimate_metrics(variants: &[Metrics], has_all_conversions: bool) -> Vec<VariantMetrics> {
    let z = Z_CORRECTED[variants.len().clamp(2, VARIANTS_MAX) - 2];
    let metrics = |variant_totals: &Metrics| {
        let mut has_difference = false;
        let mut estimate = |metric: Metric| {
            let is_above = |high, low| exceeds(metric, high, low, z) == Some(true);
            let higher = is_above(variant_totals, &variants[0]).then_some(Difference::Higher);
            let difference = higher.or(is_above(&variants[0], variant_totals).then_some(Difference::Lower));
            has_difference |= difference.is_some();
            Some(Estimate { difference, ..metric(variant_totals, Z_95)? })
        };
        VariantMetrics {
            converted: if has_all_conversions { estimate(|of, z| share(of.labelled, of.opened, z)) } else { None },
            chatted: estimate(|of, z| share(of.assigned, of.opened, z)),
            resolved_by_bot: estimate(|of, z| share(of.from_system, of.closed, z)),
            handed_off: estimate(|of, z| share(of.requeued, of.closed, z)),
            rating: estimate(|of, z| mean_rating(&of.scores, z)),
            first_response_ms: estimate(|of, z| median(&of.first_response, z)),
            resolution_ms: estimate(|of, z| median(&of.resolution, z)),
            has_difference,
        }
    };
    variants.iter().map(metrics).collect()
}

/// The 95% intervals must not overlap, and Newcombe's interval for the difference, at the quantile `z`, must exclude 0.
fn exceeds(metric: Metric, high: &Metrics, low: &Metrics, z: f64) -> Option<bool> {
    let are_apart = metric(high, Z_95)?.low > metric(low, Z_95)?.high;
    let (high, low) = (metric(high, z)?, metric(low, z)?);
    let margin = (high.value - high.low).hypot(low.high - low.value);
    Some(are_apart && high.value - low.value > margin && high.count.min(low.count) >= SAMPLES_MIN)
}

/// Wilson's interval, with a continuity correction because conversions are often rare.
fn share(hits: u64, count: u64, z: f64) -> Option<Estimate> {
    let (hits, n) = (hits.min(count) as f64, count as f64);
    let bound = |sign: f64| {
        let hits = (hits + sign / 2.0).clamp(0.0, n);
        ((hits + z * z / 2.0 + sign * z * (hits * (n - hits) / n + z * z / 4.0).sqrt()) / (n + z * z)).clamp(0.0, 1.0)
    };
    (count > 0).then(|| Estimate::new(hits / n, bound(-1.0), bound(1.0), count))
}

/// The normal interval. Its variance includes an extra 1 and an extra 5, so that a few equal ratings do not look
/// certain.
fn mean_rating(counts: &[i64], z: f64) -> Option<Estimate> {
    let sum = |of: &dyn Fn(f64) -> f64| {
        (1..).zip(counts).map(|(score, n)| of(f64::from(score)) * (*n).max(0) as f64).sum::<f64>()
    };
    let n = Some(sum(&|_| 1.0)).filter(|n| *n > 0.0)?;
    let value = sum(&|score| score) / n;
    let square = |score: f64| (score - value).powi(2);
    let margin = z * (sum(&square) + square(1.0) + square(5.0)).sqrt() / n;
    Some(Estimate::new(value, (value - margin).max(1.0), (value + margin).min(5.0), n as u64))
}

/// The interval between two order statistics, widened to their bounds if they are not exact.
fn median(times: &DurationStats, z: f64) -> Option<Estimate> {
    let (value, count) = (times.median_ms()? as f64, times.count);
    let rank = (((count as f64 - z * (count as f64).sqrt()) / 2.0) as u64).max(1);
    let (low, high) = (times.bounds_ms(rank)?.0 as f64, times.bounds_ms(count + 1 - rank)?.1 as f64);
    Some(Estimate { approximate: times.is_approximate(), ..Estimate::new(value, low, high, count) })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Visitors with skewed ratings and long-tailed durations.
    fn simulate(random: &mut fastrand::Rng, visitors: u64, conversion: f64) -> Metrics {
        let mut variant_totals = Metrics { opened: visitors, ..Metrics::default() };
        for _ in 0..visitors {
            variant_totals.labelled += u64::from(random.f64() < conversion);
            if random.f64() < 0.4 {
                continue;
            }
            variant_totals.assigned += 1;
            variant_totals.closed += 1;
            variant_totals.scores[[0, 2, 3, 3, 4, 4, 4, 4, 4, 4][random.usize(..10)]] += 1;
            if random.f64() < 0.3 {
                variant_totals.from_system += 1;
            } else {
                variant_totals.requeued += 1;
                variant_totals.first_response.add((5_000.0 / (random.f64() + 0.001)) as u64);
                variant_totals.resolution.add((-600_000.0 * (1.0 - random.f64()).ln()) as u64);
            }
        }
        variant_totals
    }

    /// The percentage of 1,000 experiments whose report shows a difference.
    fn percent_with_difference(variants: &[(u64, f64)]) -> f64 {
        let mut random = fastrand::Rng::with_seed(1);
        let differs = |_: &u32| {
            let variant_totals: Vec<_> =
                variants.iter().map(|(visitors, rate)| simulate(&mut random, *visitors, *rate)).collect();
            estimate_metrics(&variant_totals, true).iter().any(|metrics| metrics.has_difference)
        };
        let percent = (0..1_000).filter(differs).count() as f64 / 10.0;
        println!("{variants:?}: {percent}%");
        percent
    }

    #[test]
    fn equal_variants_differ_in_at_most_5_percent_of_reports() {
        for sizes in [&[100, 100][..], &[1_000, 1_000], &[1_800, 200], &[2_000, 60], &[1_200, 200, 200, 200, 200]] {
            let variants: Vec<_> = sizes.iter().map(|visitors| (*visitors, 0.03)).collect();
            assert!(percent_with_difference(&variants) <= 5.0, "{sizes:?}");
        }
    }

    #[test]
    fn conversions_are_compared_only_if_every_visitor_wrote() {
        let variant = |assigned, labelled| Metrics { opened: 1_000, assigned, labelled, ..Metrics::default() };
        let all_wrote = compare(&[variant(1_000, 50), variant(1_000, 200)]);
        assert!(all_wrote[1].converted.is_some() && all_wrote[1].has_difference);
        let some_wrote = compare(&[variant(999, 50), variant(1_000, 200)]);
        assert!(some_wrote.iter().all(|metrics| metrics.converted.is_none() && !metrics.has_difference));
    }

    #[test]
    fn doubled_conversion_rate_is_found_with_1000_visitors_each() {
        assert!(percent_with_difference(&[(1_000, 0.05), (1_000, 0.1)]) >= 85.0);
    }
}
