//! Samples and strategies for reports. Invariant: every variant and every field can occur.

use super::arbitrary::*;
use super::samples::{NOW_MS, SESSION, SITE};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proto::ids::TeamId;
use proto::log::command::{Command, Mail};
use proto::model::sla::{SlaSchedule, SlaTargets};
use proto::peer::durations::DurationStats;
use proto::peer::report::{Metrics, ReportKind, ReportPage, ReportRequest, ReportSum};
use proto::peer::{ShardCall, ShardReply};

fn request() -> Box<ReportRequest> {
    let (id, label, starts) = (Some(300), Some("vip".into()), vec![489_900, 489_924]);
    let (kind, end, from, now_ms) = (ReportKind::Label, 489_948, 489_910, NOW_MS);
    Box::new(ReportRequest { site: SITE, kind, id, label, starts, end, from, now_ms })
}

pub fn call() -> (&'static str, ShardCall) {
    ("report", ShardCall::Report(request()))
}

pub fn call_by_quarter_hour() -> (&'static str, ShardCall) {
    ("report by quarters", ShardCall::ReportByQuarterHour(request()))
}

pub fn call_for(kind: ReportKind) -> ShardCall {
    ShardCall::Report(Box::new(ReportRequest { kind, ..*request() }))
}

pub fn reply() -> (&'static str, ShardReply) {
    let mut metrics = Metrics { opened: 3, concurrent_max: 4, scores: [0, 1, -1, 0, 300], ..Metrics::default() };
    metrics.response.add_coarse(90_000);
    metrics.abandonment.add_sum(2, 300, 251);
    let sum = ReportSum { stretch: 1, id: 1 << 100, label: "vip".into(), metrics };
    ("figures", ShardReply::Report(ReportPage { sums: vec![sum], next: Some(489_930) }))
}

fn schedule(seconds: u32, open: Option<Vec<(u64, u64)>>) -> Box<SlaSchedule> {
    let targets = SlaTargets { first_response_s: Some(seconds), next_response_s: None };
    Box::new(SlaSchedule { targets, teams: vec![(TeamId(2), targets)], warning_percent: 80, open })
}

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let schedule = Some(schedule(300, Some(vec![(NOW_MS, NOW_MS + 3_600_000)])));
    vec![
        ("set sla", Command::SetSla { site: SITE, schedule }),
        ("visitor left", Command::VisitorLeft { session: SESSION, has_left: true }),
    ]
}

pub fn mail_sample() -> (&'static str, Mail) {
    ("routed", Mail::Routed { session: SESSION, conversation: 3, team: TeamId(2) })
}

pub fn command() -> impl Strategy<Value = Command> {
    let open = option::of(vec(any::<(u64, u64)>(), 0..9));
    let schedules = option::of((any::<u32>(), open).prop_map(|(seconds, open)| schedule(seconds, open)));
    prop_oneof![
        (site(), schedules).prop_map(|(site, schedule)| Command::SetSla { site, schedule }),
        (session(), any::<bool>()).prop_map(|(session, has_left)| Command::VisitorLeft { session, has_left }),
    ]
}

pub fn mail() -> impl Strategy<Value = Mail> {
    (session(), any::<(u64, u32)>()).prop_map(|(session, (conversation, team))| Mail::Routed {
        session,
        conversation,
        team: TeamId(team),
    })
}

pub fn shard_call() -> impl Strategy<Value = ShardCall> {
    let hours = (vec(any::<u32>(), 0..9), any::<(u32, u32, u64)>());
    let subject = (prop::sample::select(ReportKind::ALL.to_vec()), any::<Option<u64>>(), option::of(text()));
    (site(), subject, hours).prop_map(|(site, (kind, id, label), (starts, (end, from, now_ms)))| {
        let request = Box::new(ReportRequest { site, kind, id, label, starts, end, from, now_ms });
        if now_ms % 2 == 0 { ShardCall::Report(request) } else { ShardCall::ReportByQuarterHour(request) }
    })
}

fn times() -> impl Strategy<Value = DurationStats> {
    let lists = (vec((0..128_u8, any::<u64>()), 0..9), vec(any::<(u64, u64)>(), 0..9), any::<bool>());
    (any::<(u64, u64, u64)>(), lists).prop_map(|((count, sum_ms, max_ms), (histogram, values, is_rounded))| {
        let is_rounded = is_rounded && !values.is_empty();
        DurationStats { count, sum_ms, max_ms, histogram, values, is_rounded }
    })
}

fn metrics() -> impl Strategy<Value = Metrics> {
    let counts = (any::<[u64; 12]>(), any::<[i64; 5]>(), any::<[u64; 5]>());
    (counts, (times(), times(), times(), times(), times())).prop_map(|((counts, scores, agents), times)| {
        let [opened, reopened, closed, abandoned, unanswered, assigned, transferred, requeued, labelled, ..] = counts;
        let [.., from_visitors, from_agents, from_system] = counts;
        let [online_ms, busy_ms, away_ms, load_ms, concurrent_max] = agents;
        let (first_response, response, resolution, wait, abandonment) = times;
        Metrics {
            opened,
            reopened,
            closed,
            abandoned,
            unanswered,
            assigned,
            transferred,
            requeued,
            labelled,
            from_visitors,
            from_agents,
            from_system,
            scores,
            online_ms,
            busy_ms,
            away_ms,
            load_ms,
            concurrent_max,
            first_response,
            response,
            resolution,
            wait,
            abandonment,
        }
    })
}

pub fn shard_reply() -> impl Strategy<Value = ShardReply> {
    let sum = (any::<(u32, u128)>(), text(), metrics()).prop_map(|((stretch, id), label, metrics)| ReportSum {
        stretch,
        id,
        label,
        metrics,
    });
    (vec(sum, 0..4), any::<Option<u32>>()).prop_map(|(sums, next)| ShardReply::Report(ReportPage { sums, next }))
}
