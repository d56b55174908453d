//! Exports a report for spreadsheets: plain headers, names instead of IDs, local times, seconds, and a total.
//! Invariant: the figures are those of the JSON report.

use super as reports;
use super::Plan;
use super::query::{Granularity, ReportQuery};
use super::rows::{RowView, SlaView};
use super::sheet::{self, BYTE_ORDER_MARK, Sheet, Words, number_cell, seconds_cell, text_cell};
use crate::tenant::Tenant;
use actix_web::HttpResponse;
use actix_web::web::{Data, Query};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use proto::log::command::AgentRole;
use proto::peer::report::ReportKind;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadReports).except_agents();
    vec![
        Route::get("/v1/reports/export", read, "reports export", "Export a report for spreadsheets", export)
            .sends(&["text/csv"]),
    ]
}

/// A header, and the function that fills the cells below it.
type Column = (Words, fn(&RowView) -> String);

const COLUMNS: &[Column] = &[
    // A conversation opens before it has an agent or a label.
    (("New conversations", "新对话数"), |row| {
        number_cell((row.agent.is_none() && row.label.is_none()).then_some(row.opened))
    }),
    (("Resolved", "已结束"), |row| row.closed.to_string()),
    (("Reopened", "重新打开"), |row| row.reopened.to_string()),
    (("Closed before assignment", "分配前结束"), |row| row.abandoned.to_string()),
    (("Closed without a reply", "未回复即结束"), |row| row.unanswered.to_string()),
    (("Left while waiting", "排队时离开"), |row| number_cell(row.left)),
    (("Transferred", "转接次数"), |row| row.transferred.to_string()),
    (("Visitor messages", "访客消息数"), |row| row.messages.visitors.to_string()),
    (("Agent messages", "客服消息数"), |row| row.messages.agents.to_string()),
    (("Median first response (seconds)", "首次响应中位数（秒）"), |row| seconds_cell(row.first_response.p50)),
    (("Average first response (seconds)", "平均首次响应（秒）"), |row| seconds_cell(row.first_response.mean)),
    (("90% of first responses within (seconds)", "首次响应 90 分位（秒）"), |row| {
        seconds_cell(row.first_response.p90)
    }),
    (("Average response (seconds)", "平均响应（秒）"), |row| seconds_cell(row.response.mean)),
    (("Median resolution time (seconds)", "解决时长中位数（秒）"), |row| seconds_cell(row.resolution.p50)),
    (("Average resolution time (seconds)", "平均解决时长（秒）"), |row| seconds_cell(row.resolution.mean)),
    (("Average queue time (seconds)", "平均排队时长（秒）"), |row| seconds_cell(row.wait.mean)),
    (("First response SLA met", "首次响应 SLA 达标"), |row| sla_cell(row, |sla| Some(sla.first_response.met))),
    (("First response SLA breached", "首次响应 SLA 超时"), |row| {
        sla_cell(row, |sla| Some(sla.first_response.breached))
    }),
    (("First response SLA met (%)", "首次响应 SLA 达标率（%）"), |row| {
        sla_cell(row, |sla| sla.first_response.met_percent)
    }),
    (("Next response SLA met", "后续响应 SLA 达标"), |row| sla_cell(row, |sla| Some(sla.next_response.met))),
    (("Next response SLA breached", "后续响应 SLA 超时"), |row| {
        sla_cell(row, |sla| Some(sla.next_response.breached))
    }),
    (("Next response SLA met (%)", "后续响应 SLA 达标率（%）"), |row| {
        sla_cell(row, |sla| sla.next_response.met_percent)
    }),
    (("Ratings", "评价数"), |row| row.csat.ratings.to_string()),
    (("Satisfied (%)", "满意率（%）"), |row| number_cell(row.csat.satisfied)),
    (("Average rating", "平均评分"), |row| number_cell(row.csat.mean)),
    (("Time online (seconds)", "在线时长（秒）"), |row| {
        seconds_cell(row.presence.as_ref().map(|time| time.online + time.busy))
    }),
    (("Average concurrent conversations", "平均同时接待数"), |row| {
        let time = row.presence.as_ref().filter(|time| time.online + time.busy > 0);
        number_cell(time.map(|time| (time.load as f64 / (time.online + time.busy) as f64 * 10.0).round() / 10.0))
    }),
];

/// The header of the last column.
const APPROXIMATE: Words = ("Medians and percentiles are approximate", "中位数和分位数为近似值");

async fn export(app: Data<App>, Tenant(site): Tenant, query: Query<ReportQuery>) -> Result<HttpResponse, Problem> {
    let mut query = query.into_inner();
    // Unlike the JSON report, the file shows hours in local time, so it always needs the zone.
    let (zone, tz) = reports::time_zone(&app, site, query.zone.take()).await?;
    query.zone = Some(zone);
    let sheet = Sheet::new(&app, site, query.language.unwrap_or_default(), tz).await?;
    let plan = Plan::new(&app, site, query).await?;
    let total = plan.total();
    let (report, total) = futures_util::future::try_join(plan.run(&app), total.run(&app)).await?;
    reports::require_all(&report.missing)?;
    reports::require_all(&total.missing)?;
    let dimension = Some(plan.checked.kind).filter(|_| plan.checked.is_grouped);
    let table = table(&sheet, (plan.checked.by, dimension), &report.rows, &total.rows);
    Ok(sheet::download("report.csv").body(sheet::lines(BYTE_ORDER_MARK, table)?))
}

/// The header, the rows of a grouped report, and the total.
fn table(
    sheet: &Sheet,
    groups: (Granularity, Option<ReportKind>),
    rows: &[RowView],
    total: &[RowView],
) -> Vec<Vec<String>> {
    let period = match groups.0 {
        Granularity::Hour => Some(("Hour", "时间")),
        Granularity::Day => Some(("Date", "日期")),
        Granularity::All => None,
    };
    let dimension = groups.1.map(|kind| match kind {
        ReportKind::Team => ("Team", "团队"),
        ReportKind::Agent => ("Agent", "客服"),
        ReportKind::Channel => ("Channel", "渠道"),
        ReportKind::Mailbox => ("Mailbox", "邮箱"),
        _ => ("Label", "标签"),
    });
    let keys: Vec<Words> = period.into_iter().chain(dimension).collect();
    let metrics = |row: &RowView| {
        let is_approximate = row.first_response.approximate || row.resolution.approximate;
        let mark = if is_approximate { sheet.localize(("Yes", "是")) } else { String::new() };
        COLUMNS.iter().map(|(_, cell)| cell(row)).chain([mark]).collect::<Vec<_>>()
    };
    let first_headers = if keys.is_empty() { &[("Report", "报表")] } else { keys.as_slice() };
    let headers = first_headers.iter().chain(COLUMNS.iter().map(|(header, _)| header)).chain([&APPROXIMATE]);
    let mut table = vec![headers.map(|header| sheet.localize(*header)).collect()];
    for row in rows.iter().filter(|_| !keys.is_empty()) {
        let time = if groups.0 == Granularity::Hour { Some(sheet.time(row.from)) } else { row.time.clone() };
        table.push(time.into_iter().chain(dimension.map(|_| name_cell(sheet, row))).chain(metrics(row)).collect());
    }
    for row in total {
        let mut cells = vec![sheet.localize(("Total", "合计"))];
        cells.resize(first_headers.len(), String::new());
        table.push([cells, metrics(row)].concat());
    }
    table
}

fn name_cell(sheet: &Sheet, row: &RowView) -> String {
    match row.mailbox.as_deref() {
        Some("") => return sheet.localize(("Removed mailboxes", "已删除的邮箱")),
        Some(mailbox) => return text_cell(mailbox),
        None => {}
    }
    match (row.team, row.agent, row.channel, row.label.as_deref()) {
        (Some(team), ..) => sheet.team(team),
        (_, Some(agent), ..) => sheet.agent(agent),
        (_, _, Some(channel), _) => sheet.channel(channel),
        (.., Some(label)) if !label.is_empty() => text_cell(label),
        _ => sheet.localize(("Other labels", "其他标签")),
    }
}

fn sla_cell<T: ToString>(row: &RowView, figure: fn(&SlaView) -> Option<T>) -> String {
    number_cell(row.sla.as_ref().and_then(figure))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reports::sheet::SheetLanguage;
    use jiff::tz::TimeZone;
    use proto::ids::AgentId;
    use proto::peer::report::Metrics;

    #[test]
    fn hourly_table_by_agent_has_local_times_names_and_a_total() {
        let (zone, agents) = (TimeZone::get("Asia/Shanghai").unwrap(), [(AgentId(7), "=Lin".to_owned())].into());
        let sheet = Sheet { language: SheetLanguage::Chinese, zone, teams: [].into(), agents };
        let mut metrics = Metrics { opened: 65, closed: 3, ..Metrics::default() };
        metrics.first_response.add_coarse(90_400);
        let row = |kind| RowView::new(3_600_000, 7_200_000, None, kind, &metrics);
        let rows = [RowView { agent: Some(AgentId(7)), ..row(ReportKind::Agent) }];
        let table = table(&sheet, (Granularity::Hour, Some(ReportKind::Agent)), &rows, &[row(ReportKind::Site)]);
        let starts: Vec<String> = table.iter().map(|row| row[..4].join(",")).collect();
        assert_eq!(starts, ["时间,客服,新对话数,已结束", "1970-01-01 09:00:00,'=Lin,,3", "合计,,65,3"]);
        let column = table[0].iter().position(|header| header == "平均首次响应（秒）").unwrap();
        assert_eq!(table[2][column], "90");
        let marks: Vec<&str> = table.iter().map(|row| row[table[0].len() - 1].as_str()).collect();
        assert_eq!(marks, [APPROXIMATE.1, "是", "是"]);
    }
}
