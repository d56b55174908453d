//! Exports the conversations of a period as CSV: one row for each session, with its latest conversation.
//! Invariant: only one page of the inbox is in memory, and a file with missing rows never ends normally.

use super as reports;
use super::query::ReportQuery;
use super::sheet::{self, BYTE_ORDER_MARK, Sheet, SheetLanguage, Words, number_cell, seconds_cell, text_cell};
use crate::conversations::inbox::{self, InboxView};
use crate::tenant::Tenant;
use actix_web::HttpResponse;
use actix_web::web::{Bytes, Data, Query};
use futures_util::{StreamExt, stream};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::query::QueryTime;
use node_services::http::route::Route;
use node_services::http::stream_limits::StreamPermit;
use node_sockets::calls::ask::ask_all;
use node_sockets::calls::ticket_numbers::{self, Numbers};
use node_sockets::reads::inbox::LINES_MAX;
use node_sockets::reads::reports::ConversationTimesRequest;
use node_sockets::site::desk::ChannelName;
use proto::client::InboxLine;
use proto::ids::{SessionId, SiteId};
use proto::log::command::AgentRole;
use proto::peer::report::ConversationTimes;
use proto::peer::search::Standing;
use proto::version::Feature;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;
use utoipa::IntoParams;

/// How many times a page is retried while a shard has no leader, and the delay before each retry.
const RETRIES_MAX: u32 = 10;
const RETRY_AFTER: Duration = Duration::from_secs(1);

const HEADERS: [Words; 19] = [
    ("Session ID", "会话 ID"),
    ("Customer", "客户"),
    ("Email", "邮箱"),
    ("Conversation number", "对话序号"),
    ("Status", "状态"),
    ("Agent", "客服"),
    ("Team", "团队"),
    ("Labels", "标签"),
    ("Channel", "渠道"),
    ("Started", "开始时间"),
    ("Last activity", "最后活动时间"),
    ("Resolved", "结束时间"),
    ("First response (seconds)", "首次响应（秒）"),
    ("Resolution time (seconds)", "解决时长（秒）"),
    ("Visitor messages", "访客消息数"),
    ("Agent messages", "客服消息数"),
    ("Rating", "评分"),
    ("Comment", "评价内容"),
    ("Ticket number", "工单编号"),
];

pub fn routes() -> Vec<Route<Access>> {
    vec![
        Route::get(
            "/v1/reports/conversations",
            Access::new(AgentRole::Supervisor, Scope::ReadConversations),
            "reports conversations",
            "Export conversations as CSV",
            export,
        )
        .audited()
        .sends(&["text/csv"]),
    ]
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct ExportQuery {
    /// Export conversations last active at or after this time, in the formats of `/v1/reports/summary`. Default: one
    /// week before `to`.
    #[param(value_type = Option<u64>, nullable = false)]
    from: Option<QueryTime>,
    /// Export conversations last active before this time. Default: now.
    #[param(value_type = Option<u64>, nullable = false)]
    to: Option<QueryTime>,
    /// The IANA time zone of dates and of the times in the file. Default: the time zone of the site's business hours,
    /// or UTC.
    #[param(max_length = 256, nullable = false, example = "Asia/Shanghai")]
    zone: Option<String>,
    /// The language of the headers. Default: `en`.
    #[param(inline, nullable = false)]
    language: Option<SheetLanguage>,
    /// Filter by a comma-separated list of states, as in `/v1/inbox`.
    #[param(max_length = 64, nullable = false)]
    state: Option<String>,
    /// Filter by the current or last assigned team.
    #[param(min_length = 1, max_length = 256, nullable = false)]
    team: Option<String>,
    /// Filter by the current or last assigned agent.
    #[param(min_length = 1, max_length = 64, nullable = false)]
    agent: Option<String>,
    #[param(max_length = 64, nullable = false)]
    label: Option<String>,
    #[param(inline, nullable = false)]
    channel: Option<ChannelName>,
    /// Filter by the name of an email channel's account.
    #[param(min_length = 1, max_length = 64, nullable = false)]
    mailbox: Option<String>,
}

async fn export(app: Data<App>, Tenant(site): Tenant, query: Query<ExportQuery>) -> Result<HttpResponse, Problem> {
    let ExportQuery { from, to, zone, language, state, team, agent, label, channel, mailbox } = query.into_inner();
    let (_, zone) = reports::time_zone(&app, site, zone).await?;
    let (from_ms, to_ms) = ReportQuery::for_period(from, to, None).times(cluster::shard::now_ms(), &zone);
    if from_ms >= to_ms {
        return Err(Problem::bad_request("from must be before to"));
    }
    let permit = app.streams.sites.take(site);
    let permit = permit.ok_or_else(|| Problem::unavailable("too many streams are open: try again later"))?;
    let sheet = Sheet::new(&app, site, language.unwrap_or_default(), zone).await?;
    let header = sheet::lines(BYTE_ORDER_MARK, [HEADERS.map(|header| sheet.localize(header)).to_vec()])?;
    let query = json!({
        "from": from_ms.to_string(), "to": to.map(|_| to_ms.to_string()), "limit": LINES_MAX,
        "state": state, "team": team, "agent": agent, "label": label, "channel": channel, "mailbox": mailbox,
    });
    let mut export = Export { app, site, sheet, query: Some(query), _permit: permit };
    // The first page is read before the response begins, so that an invalid filter gets a proper status.
    let first = export.next_page().await?.unwrap_or_default();
    let rest = stream::try_unfold(export, |mut export| async move {
        Ok::<_, Problem>(export.next_page().await?.map(|page| (page, export)))
    });
    let body = stream::iter([Ok(header), Ok(first)]).chain(rest);
    let body = body.map(|page| page.map(Bytes::from).map_err(|problem| std::io::Error::other(problem.detail)));
    Ok(sheet::download("conversations.csv").streaming(body))
}

struct Export {
    app: Data<App>,
    site: SiteId,
    sheet: Sheet,
    /// The inbox query for the next page; `None` after the last one.
    query: Option<Value>,
    _permit: StreamPermit,
}

struct Page {
    view: InboxView,
    times: BTreeMap<SessionId, ConversationTimes>,
    numbers: Numbers,
}

impl Export {
    async fn next_page(&mut self) -> Result<Option<Vec<u8>>, Problem> {
        let Some(mut query) = self.query.take() else { return Ok(None) };
        let mut retries = 0;
        let Page { view, times, numbers } = loop {
            match self.read(&query).await {
                Err(problem) if problem.status == 503 && retries < RETRIES_MAX => retries += 1,
                page => break page?,
            }
            actix_web::rt::time::sleep(RETRY_AFTER).await;
        };
        if let Some(next) = view.next {
            query["after"] = next.to_string().into();
            self.query = Some(query);
        }
        let rows = view.lines.iter().map(|line| {
            let number = numbers.get(&(line.session, line.conversation)).copied();
            row(&self.sheet, line, times.get(&line.session), number)
        });
        sheet::lines("", rows).map(Some)
    }

    async fn read(&self, query: &Value) -> Result<Page, Problem> {
        let (app, site) = (&self.app, self.site);
        let query = Deserialize::deserialize(query).map_err(|error| Problem::bad_request(error.to_string()))?;
        let view = inbox::list(app.clone(), Tenant(site), Query(query)).await?.into_inner();
        let mut is_complete = !view.partial;
        let mut times = BTreeMap::new();
        let sessions: Vec<SessionId> = view.lines.iter().map(|line| line.session).collect();
        // Conversations that were closed before version 4 have no times, and older nodes do not know the request.
        if app.cluster.has(Feature::Sla) {
            let request = ConversationTimesRequest { site, sessions: sessions.clone() };
            let found = ask_all(app, &request);
            let found: BTreeMap<_, _> = found.await.into_iter().flat_map(|(_, found)| found).collect();
            is_complete &= found.len() == sessions.len();
            times.extend(found.into_iter().filter_map(|(session, times)| Some((session, times?))));
        }
        if !is_complete {
            return Err(Problem::unavailable("a shard has no leader right now: try again in a moment"));
        }
        let numbers = Box::pin(ticket_numbers::read_for_route(app, site, sessions)).await?;
        Ok(Page { view, times, numbers })
    }
}

/// The cells below [`HEADERS`].
fn row(sheet: &Sheet, line: &InboxLine, times: Option<&ConversationTimes>, number: Option<u64>) -> Vec<String> {
    let text = |text: &Option<String>| text.as_deref().map(text_cell).unwrap_or_default();
    let time = |ms: Option<u64>| ms.map(|ms| sheet.time(ms)).unwrap_or_default();
    let status = match line.state {
        Standing::Open => ("Open", "进行中"),
        Standing::Waiting => ("In queue", "排队中"),
        Standing::Snoozed => ("Snoozed", "稍后处理"),
        Standing::Closed => ("Resolved", "已结束"),
        Standing::Bot => ("With bot", "机器人接待中"),
    };
    vec![
        text_cell(&line.session.to_string()),
        text(&line.name),
        text(&line.email),
        line.conversation.to_string(),
        sheet.localize(status),
        line.agent.map(|agent| sheet.agent(agent)).unwrap_or_default(),
        line.team.map(|team| sheet.team(team)).unwrap_or_default(),
        text_cell(&line.labels.join(", ")),
        sheet.channel(ChannelName::of(line.channel.parse().unwrap_or_default())),
        time(times.map(|times| times.opened_ms)),
        sheet.time(line.at_ms),
        time(times.and_then(|times| times.resolved_ms)),
        seconds_cell(times.and_then(|times| times.first_response_ms)),
        seconds_cell(times.and_then(|times| Some(times.resolved_ms?.saturating_sub(times.opened_ms)))),
        number_cell(times.map(|times| times.from_visitors)),
        number_cell(times.map(|times| times.from_agents)),
        number_cell(times.map_or(line.score, |times| times.score)),
        text(&line.comment.clone().filter(|_| times.is_none_or(|times| times.score.is_some()))),
        number_cell(number),
    ]
}
