//! Formats a report as JSON, and as CSV for other programs.
//! Invariant: both contain the same figures, and no CSV cell is a formula.

use super::sheet::{self, BYTE_ORDER_MARK, escape_formula, text_cell};
use node_base::http::problem::Problem;
use node_sockets::site::desk::ChannelName;
use proto::client::SlaTarget;
use proto::ids::{AgentId, ShardId, TeamId};
use proto::peer::durations::DurationStats;
use proto::peer::report::{Metrics, ReportKind};
use serde::Serialize;
use utoipa::ToSchema;

#[derive(Debug, Serialize, ToSchema)]
pub struct ReportView {
    /// Start of the first hour, in milliseconds since 1970.
    pub from: u64,
    /// End of the last hour, in milliseconds since 1970.
    pub to: u64,
    /// The time zone used for day boundaries.
    pub zone: String,
    /// Whether some data is missing because a shard did not respond.
    pub partial: bool,
    /// The shards whose data is missing.
    #[schema(value_type = Vec<String>)]
    pub missing: Vec<ShardId>,
    /// The rows, sorted by time, then by team, agent, label or channel.
    pub rows: Vec<RowView>,
}

/// The metrics for one period. See docs/reference/reports.md for their definitions.
#[derive(Debug, Serialize, ToSchema)]
pub struct RowView {
    /// Start of the period, in milliseconds since 1970.
    pub from: u64,
    pub to: u64,
    /// The day, or the hour in UTC, if you grouped by `day` or `hour`.
    pub time: Option<String>,
    #[schema(value_type = Option<String>)]
    pub team: Option<TeamId>,
    #[schema(value_type = Option<String>)]
    pub agent: Option<AgentId>,
    /// Name of the agent, or the name that the team had when it was removed.
    pub name: Option<String>,
    /// The label. If there are too many labels to count separately, a row with an empty label sums up the rest.
    pub label: Option<String>,
    #[schema(inline)]
    pub channel: Option<ChannelName>,
    /// The name of the mailbox. A row with an empty name sums up the mailboxes that were removed.
    pub mailbox: Option<String>,
    pub opened: u64,
    pub reopened: u64,
    pub closed: u64,
    pub abandoned: u64,
    /// Visitors who left the page while waiting in the queue; null in reports by agent, label, channel or mailbox.
    pub left: Option<u64>,
    pub unanswered: u64,
    pub assigned: u64,
    pub transferred: u64,
    pub requeued: u64,
    pub labelled: u64,
    pub messages: MessagesView,
    pub first_response: TimesView,
    pub response: TimesView,
    pub resolution: TimesView,
    pub wait: TimesView,
    pub abandonment: TimesView,
    pub csat: CsatView,
    /// How long agents were online, busy and away; null in reports by team, label, channel or mailbox.
    pub presence: Option<PresenceView>,
    /// Met and breached response time targets; null in reports by label or channel.
    pub sla: Option<SlaView>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct SlaView {
    pub first_response: SlaTargetView,
    pub next_response: SlaTargetView,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct SlaTargetView {
    pub met: u64,
    /// Includes conversations that are overdue now.
    pub breached: u64,
    /// Null if both counts are 0.
    pub met_percent: Option<f64>,
}

impl SlaTargetView {
    fn of(metrics: &mut Metrics, target: SlaTarget) -> SlaTargetView {
        let (&mut met, &mut breached) = metrics.sla_mut(target);
        let met_percent = (met + breached > 0).then(|| (met as f64 / (met + breached) as f64 * 1_000.0).round() / 10.0);
        SlaTargetView { met, breached, met_percent }
    }
}

#[derive(Debug, Serialize, ToSchema)]
pub struct MessagesView {
    pub visitors: u64,
    pub agents: u64,
    pub system: u64,
}

/// Duration statistics in milliseconds. Values are null if there is no data.
#[derive(Debug, Serialize, ToSchema)]
pub struct TimesView {
    pub count: u64,
    pub mean: Option<u64>,
    /// The median: exact for up to 1,000 durations, and within 2% for more.
    pub p50: Option<u64>,
    /// The shortest duration that 90% do not exceed. It is as accurate as the median.
    pub p90: Option<u64>,
    pub max: Option<u64>,
    /// Whether `p50` and `p90` are only within 12.5%, because the period has coarse counts from before format version 7.
    pub approximate: bool,
}

impl TimesView {
    fn of(times: &DurationStats) -> TimesView {
        let max = (times.count > 0).then_some(times.max_ms);
        TimesView {
            count: times.count,
            mean: times.mean_ms(),
            p50: times.median_ms(),
            p90: times.percentile_ms(90),
            max,
            approximate: times.is_approximate(),
        }
    }
}

#[derive(Debug, Serialize, ToSchema)]
pub struct CsatView {
    /// Number of rated conversations.
    pub ratings: u64,
    /// Number of ratings by score, from 1 to 5.
    pub scores: [u64; 5],
    /// Percentage of ratings that were 4 or 5.
    pub satisfied: Option<f64>,
    pub mean: Option<f64>,
}

impl CsatView {
    fn of(scores: &[i64; 5]) -> CsatView {
        // When a rating changes, the old score is subtracted. It may be from an earlier period, so a count can be
        // negative.
        let scores = scores.map(|score| u64::try_from(score).unwrap_or(0));
        let ratings: u64 = scores.iter().sum();
        let sum: u64 = scores.iter().zip(1..).map(|(count, score)| count * score).sum();
        let share =
            |part: u64, digits: f64| (ratings > 0).then(|| (part as f64 / ratings as f64 * digits).round() / digits);
        CsatView { ratings, scores, satisfied: share(100 * (scores[3] + scores[4]), 10.0), mean: share(sum, 100.0) }
    }
}

/// Agent time in milliseconds, except `load_max`, which is a number of conversations.
#[derive(Debug, Serialize, ToSchema)]
pub struct PresenceView {
    pub online: u64,
    pub busy: u64,
    pub away: u64,
    /// The total time agents spent in conversations. Concurrent conversations are counted separately.
    pub load: u64,
    /// The agent's peak number of concurrent conversations. Null in site-wide reports.
    pub load_max: Option<u64>,
}

impl RowView {
    /// A row that does not name a team, agent or label yet.
    pub fn new(from: u64, to: u64, time: Option<String>, kind: ReportKind, metrics: &Metrics) -> RowView {
        let has_presence = matches!(kind, ReportKind::Site | ReportKind::Agent);
        let presence = has_presence.then(|| PresenceView {
            online: metrics.online_ms,
            busy: metrics.busy_ms,
            away: metrics.away_ms,
            load: metrics.load_ms,
            load_max: (kind == ReportKind::Agent).then_some(metrics.concurrent_max),
        });
        RowView {
            from,
            to,
            time,
            team: None,
            agent: None,
            name: None,
            label: None,
            channel: None,
            mailbox: None,
            opened: metrics.opened,
            reopened: metrics.reopened,
            closed: metrics.closed,
            abandoned: metrics.abandoned,
            left: None,
            unanswered: metrics.unanswered,
            assigned: metrics.assigned,
            transferred: metrics.transferred,
            requeued: metrics.requeued,
            labelled: metrics.labelled,
            messages: MessagesView {
                visitors: metrics.from_visitors,
                agents: metrics.from_agents,
                system: metrics.from_system,
            },
            first_response: TimesView::of(&metrics.first_response),
            response: TimesView::of(&metrics.response),
            resolution: TimesView::of(&metrics.resolution),
            wait: TimesView::of(&metrics.wait),
            abandonment: TimesView::of(&metrics.abandonment),
            csat: CsatView::of(&metrics.scores),
            presence,
            sla: None,
        }
    }

    /// Adds the SLA figures to a row of this report kind.
    pub fn set_sla(&mut self, kind: ReportKind, mut metrics: Metrics) {
        self.left = matches!(kind, ReportKind::Site | ReportKind::Team).then_some(metrics.abandoned);
        self.sla = Some(SlaView {
            first_response: SlaTargetView::of(&mut metrics, SlaTarget::FirstResponse),
            next_response: SlaTargetView::of(&mut metrics, SlaTarget::NextResponse),
        });
    }

    /// All cells of the row, in the order of the columns, each with the name of its column.
    fn cells(&self) -> Vec<(String, String)> {
        let mut cells = Vec::new();
        let mut cell = |name: &str, value: Option<String>| cells.push((name.to_owned(), value.unwrap_or_default()));
        cell("from", Some(self.from.to_string()));
        cell("to", Some(self.to.to_string()));
        cell("time", self.time.clone());
        cell("team", self.team.map(|team| team.to_string()));
        cell("agent", self.agent.map(|agent| agent.to_string()));
        cell("name", self.name.as_deref().map(escape_formula));
        cell("label", self.label.as_deref().map(escape_formula));
        let counts = [
            ("opened", self.opened),
            ("reopened", self.reopened),
            ("closed", self.closed),
            ("abandoned", self.abandoned),
            ("unanswered", self.unanswered),
            ("assigned", self.assigned),
            ("transferred", self.transferred),
            ("requeued", self.requeued),
            ("labelled", self.labelled),
            ("messages_visitors", self.messages.visitors),
            ("messages_agents", self.messages.agents),
            ("messages_system", self.messages.system),
        ];
        counts.into_iter().for_each(|(name, count)| cell(name, Some(count.to_string())));
        let times = [
            ("first_response", &self.first_response),
            ("response", &self.response),
            ("resolution", &self.resolution),
            ("wait", &self.wait),
            ("abandonment", &self.abandonment),
        ];
        for (name, TimesView { count, mean, p50, p90, max, .. }) in times {
            let parts =
                [("count", Some(*count)), ("mean_ms", *mean), ("p50_ms", *p50), ("p90_ms", *p90), ("max_ms", *max)];
            parts.into_iter().for_each(|(part, ms)| cell(&format!("{name}_{part}"), ms.map(|ms| ms.to_string())));
        }
        cell("csat_ratings", Some(self.csat.ratings.to_string()));
        for (score, count) in (1..).zip(self.csat.scores) {
            cell(&format!("csat_{score}"), Some(count.to_string()));
        }
        cell("csat_satisfied", self.csat.satisfied.map(|share| share.to_string()));
        cell("csat_mean", self.csat.mean.map(|mean| mean.to_string()));
        let presence = self.presence.as_ref();
        cell("online_ms", presence.map(|time| time.online.to_string()));
        cell("busy_ms", presence.map(|time| time.busy.to_string()));
        cell("away_ms", presence.map(|time| time.away.to_string()));
        cell("load_ms", presence.map(|time| time.load.to_string()));
        cell("load_max", presence.and_then(|time| time.load_max).map(|max| max.to_string()));
        cell("approximate", Some(times.iter().any(|(_, times)| times.approximate).to_string()));
        // Only channel reports get this column, so that other reports keep their existing columns.
        cells.extend(self.channel.map(|channel| ("channel".to_owned(), channel.channel().name().to_owned())));
        cells.extend(self.mailbox.as_deref().map(|mailbox| ("mailbox".to_owned(), escape_formula(mailbox))));
        cells
    }
}

/// The columns that contain user-defined text.
const TEXTS: [&str; 3] = ["name", "label", "mailbox"];

/// Formats the rows as CSV (RFC 4180) with a header line. With `for_excel`, the file begins with a byte order mark, and
/// text that looks like a number stays text.
/// # Errors
/// The table cannot be written.
pub fn csv_of(view: &ReportView, for_excel: bool) -> Result<Vec<u8>, Problem> {
    let empty = RowView::new(0, 0, None, ReportKind::Site, &Metrics::default());
    let names = view.rows.first().unwrap_or(&empty).cells().into_iter().map(|(name, _)| name).collect();
    let cell =
        |(name, value): (String, String)| if for_excel && TEXTS.contains(&&*name) { text_cell(&value) } else { value };
    let rows = view.rows.iter().map(|row| row.cells().into_iter().map(cell).collect());
    sheet::lines(if for_excel { BYTE_ORDER_MARK } else { "" }, std::iter::once(names).chain(rows))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(rows: Vec<RowView>) -> ReportView {
        ReportView { from: 0, to: 0, zone: "UTC".into(), partial: false, missing: Vec::new(), rows }
    }

    #[test]
    fn csv_round_trips_and_contains_no_formulas() {
        let labels = [
            "=1+1",
            "＝1+1",
            "+49",
            "-2",
            "@SUM(A1)",
            "\t=1",
            "\r=1",
            "\n=1",
            "a,b",
            "say \"hi\"",
            "two\nlines",
            "名字",
            "",
        ];
        let mut metrics = Metrics { opened: 3, scores: [1, 0, 0, 0, 3], ..Metrics::default() };
        metrics.wait.add(90_000);
        let row = |label: &str| RowView {
            label: Some(label.into()),
            ..RowView::new(3_600_000, 7_200_000, None, ReportKind::Label, &metrics)
        };
        let bytes = csv_of(&view(labels.map(row).into()), false).unwrap();
        let mut reader = csv::Reader::from_reader(bytes.as_slice());
        let names = reader.headers().unwrap().clone();
        let column = |name: &str| names.iter().position(|known| known == name).unwrap();
        let rows: Vec<csv::StringRecord> = reader.records().map(Result::unwrap).collect();
        assert_eq!(rows.len(), labels.len());
        for (label, row) in labels.iter().zip(&rows) {
            let read = &row[column("label")];
            assert_eq!(read.trim_start_matches('\''), *label);
            assert!(!read.starts_with(['=', '＝', '+', '-', '@', '\t', '\r', '\n']), "{read:?}");
            assert_eq!((&row[column("opened")], &row[column("wait_mean_ms")]), ("3", "90000"));
            assert_eq!((&row[column("wait_p50_ms")], &row[column("approximate")]), ("90000", "false"));
            assert_eq!((&row[column("csat_satisfied")], &row[column("csat_mean")]), ("75", "4"));
            assert_eq!((&row[column("response_p90_ms")], &row[column("online_ms")]), ("", ""));
        }
    }

    #[test]
    fn excel_csv_keeps_numeric_labels_as_text() {
        let row = |label: &str| RowView {
            label: Some(label.into()),
            ..RowView::new(0, 0, None, ReportKind::Label, &Metrics::default())
        };
        let view = view(["007", "a;=1", "2nd floor"].map(row).into());
        for (for_excel, wanted) in [(true, ["'007", "a;'=1", "2nd floor"]), (false, ["007", "a;=1", "2nd floor"])] {
            let text = String::from_utf8(csv_of(&view, for_excel).unwrap()).unwrap();
            let labels: Vec<&str> = text.lines().skip(1).filter_map(|line| line.split(',').nth(6)).collect();
            assert_eq!(labels, wanted);
        }
    }

    #[test]
    fn empty_report_has_a_header_line() {
        for (for_excel, begins) in [(false, "from,to,time,team,"), (true, "\u{feff}from,to,time,team,")] {
            let text = String::from_utf8(csv_of(&view(Vec::new()), for_excel).unwrap()).unwrap();
            assert!(text.starts_with(begins) && text.ends_with("load_max,approximate\r\n"), "{text}");
            assert_eq!(text.lines().count(), 1);
        }
    }

    #[test]
    fn changed_ratings_leave_no_negative_counts() {
        let csat = CsatView::of(&[-1, 0, 0, 1, 0]);
        assert_eq!(
            (csat.ratings, csat.scores, csat.satisfied, csat.mean),
            (1, [0, 0, 0, 1, 0], Some(100.0), Some(4.0))
        );
        assert_eq!(CsatView::of(&[0; 5]).mean, None);
    }
}
