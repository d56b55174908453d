//! Exports the conversations of a period as CSV: one row for each conversation. The inbox has the latest one of each
//! session, and each shard lists its earlier ones.
//! Invariant: a file with missing rows never ends normally. Only one page of each list, and a hash of each sent row,
//! are in memory.

use super as reports;
use super::drilldown::erased_among;
use super::query::ReportQuery;
use super::sheet::{self, BYTE_ORDER_MARK, Sheet, SheetLanguage, Words, number_cell, seconds_cell, text_cell};
use crate::conversations::inbox::{self, InboxQuery};
use crate::conversations::tickets;
use crate::tenant::AsReader;
use actix_web::HttpResponse;
use actix_web::web::{Bytes, Data, Query};
use chat::PastPosition;
use futures_util::future::try_join_all;
use futures_util::{StreamExt, stream};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::query::QueryTime;
use node_services::http::route::Route;
use node_services::http::stream_limits::StreamPermit;
use node_sockets::calls::ask::{ask, ask_all, leader_of};
use node_sockets::calls::ticket_numbers;
use node_sockets::reads::inbox::{InboxRequest, LINES_MAX, Place};
use node_sockets::reads::reports::{ConversationNumbersRequest, ConversationTimesRequest, PastConversationsRequest};
use node_sockets::reads::tickets::TicketView;
use node_sockets::site::desk::ChannelName;
use proto::client::InboxLine;
use proto::ids::{SessionId, ShardId};
use proto::log::command::{AgentRole, Target};
use proto::peer::report::{ConversationSummary, ConversationTimes};
use proto::peer::search::Standing;
use proto::version::Feature;
use serde::Deserialize;
use serde_json::json;
use std::collections::{BTreeMap, HashSet, VecDeque};
use std::hash::BuildHasher;
use std::time::Duration;
use utoipa::IntoParams;

/// How many times a page is retried while a shard has no leader, and the delay before each retry.
const RETRIES_MAX: u32 = 10;
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// How far the clock of a shard's leader may be behind this node's.
const CLOCK_DIFFERENCE_MS_MAX: u64 = 60_000;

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

async fn export(
    app: Data<App>,
    AsReader(reader): AsReader,
    query: Query<ExportQuery>,
) -> Result<HttpResponse, Problem> {
    let site = reader.site();
    let ExportQuery { from, to, zone, language, state, team, agent, label, channel, mailbox } = query.into_inner();
    let (_, zone) = reports::time_zone(&app, site, zone).await?;
    let now_ms = cluster::shard::now_ms();
    let (from_ms, to_ms) = ReportQuery::for_period(from, to, None).times(now_ms, &zone);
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
    let query = InboxQuery::deserialize(&query).map_err(|error| Problem::bad_request(error.to_string()))?;
    let request = inbox::request_of(&app, reader, &query).await?;
    let shards = app.cluster.router.shards().into_iter().filter(|_| app.cluster.has(Feature::PastConversations));
    let merge = Merge::new(&shards.collect::<Vec<_>>(), from_ms, request.to_ms.unwrap_or(u64::MAX), now_ms);
    let mut export = Export { app, request, sheet, merge, _permit: permit };
    // The first page is read before the response begins, so that an unavailable shard gets a proper status.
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
    /// The filters of all lists.
    request: InboxRequest,
    sheet: Sheet,
    merge: Merge,
    _permit: StreamPermit,
}

/// A conversation with its ticket number.
type Row = (ConversationSummary, Option<u64>);

/// Merges the lists, in two rounds. A conversation that changes moves to the top of the inbox or into a list of earlier
/// conversations, which the first round may have passed. The second round finds it there.
struct Merge {
    lists: Vec<List>,
    /// Empty once it has begun.
    second_round: Vec<List>,
    /// A hash of the session and conversation of each row that was sent.
    sent: HashSet<u64>,
}

/// A part of the conversations, newest first.
struct List {
    /// The rows that were read but not sent.
    rows: VecDeque<Row>,
    /// `None` after the last page.
    next: Option<Cursor>,
}

#[derive(Clone, Copy)]
enum Cursor {
    /// `from_ms` replaces the start of the request's period.
    Inbox {
        from_ms: u64,
        after: Option<Place>,
    },
    Past(ShardId, Option<PastPosition>),
}

impl List {
    /// The page that must be read before any further row can be sent.
    fn awaited_page(&self) -> Option<Cursor> {
        self.next.filter(|_| self.rows.is_empty())
    }
}

impl Export {
    async fn next_page(&mut self) -> Result<Option<Vec<u8>>, Problem> {
        loop {
            let awaited = self.merge.awaited_pages();
            if awaited.is_empty() {
                return Ok(None);
            }
            let (app, request) = (&self.app, &self.request);
            let reads = awaited.into_iter().map(|(at, cursor)| async move {
                Ok::<_, Problem>((at, read_with_retries(app, request, cursor).await?))
            });
            let rows = self.merge.add(try_join_all(reads).await?);
            if !rows.is_empty() {
                let cells: Vec<_> = rows.iter().map(|(one, number)| row(&self.sheet, one, *number)).collect();
                return sheet::lines("", cells).map(Some);
            }
        }
    }
}

impl Merge {
    /// `shards` have lists of earlier conversations.
    fn new(shards: &[ShardId], from_ms: u64, to_ms: u64, now_ms: u64) -> Merge {
        let round = |from_ms: u64| -> Vec<List> {
            let inbox = (from_ms < to_ms).then_some(Cursor::Inbox { from_ms, after: None });
            let cursors = inbox.into_iter().chain(shards.iter().map(|shard| Cursor::Past(*shard, None)));
            cursors.map(|cursor| List { rows: VecDeque::new(), next: Some(cursor) }).collect()
        };
        let second_round = round(from_ms.max(now_ms.saturating_sub(CLOCK_DIFFERENCE_MS_MAX)));
        Merge { lists: round(from_ms), second_round, sent: HashSet::new() }
    }

    /// The pages to read next, each with the index of its list. Empty: the export is complete.
    fn awaited_pages(&self) -> Vec<(usize, Cursor)> {
        self.lists.iter().enumerate().filter_map(|(at, list)| Some((at, list.awaited_page()?))).collect()
    }

    /// Adds the awaited pages, and returns the unsent rows until a list needs its next page.
    fn add(&mut self, pages: Vec<(usize, List)>) -> Vec<Row> {
        for (at, list) in pages {
            self.lists[at] = list;
        }
        let mut rows = Vec::new();
        while let Some((conversation, number)) = take_newest(&mut self.lists) {
            let hash = self.sent.hasher().hash_one((conversation.session.0, conversation.conversation));
            if self.sent.insert(hash) {
                rows.push((conversation, number));
            }
        }
        if self.lists.iter().all(|list| list.next.is_none()) {
            self.lists = std::mem::take(&mut self.second_round);
        }
        rows
    }
}

/// `None`: no row is left, or the newest may be on a page that was not read yet.
fn take_newest(lists: &mut [List]) -> Option<Row> {
    if lists.iter().any(|list| list.awaited_page().is_some()) {
        return None;
    }
    lists.iter_mut().max_by_key(|list| list.rows.front().map(|(first, _)| first.at_ms))?.rows.pop_front()
}

async fn read_with_retries(app: &App, request: &InboxRequest, cursor: Cursor) -> Result<List, Problem> {
    let mut retries = 0;
    loop {
        match Box::pin(read(app, request, cursor)).await {
            Err(problem) if problem.status == 503 && retries < RETRIES_MAX => retries += 1,
            list => return list,
        }
        actix_web::rt::time::sleep(RETRY_AFTER).await;
    }
}

async fn read(app: &App, request: &InboxRequest, cursor: Cursor) -> Result<List, Problem> {
    let (conversations, next) = match cursor {
        Cursor::Inbox { from_ms, after } => {
            let request = InboxRequest { from_ms: Some(from_ms), after, ..request.clone() };
            let (conversations, next) = read_inbox(app, &request).await?;
            (conversations, next.map(|next| Cursor::Inbox { from_ms, after: Some(next) }))
        }
        Cursor::Past(shard, after) => {
            let request = PastConversationsRequest { shard, list: request.clone(), after };
            let page = ask(app, leader_of(app, shard)?, &request).await?;
            (page.conversations, page.next.map(|next| Cursor::Past(shard, Some(next))))
        }
    };
    let keys: Vec<(SessionId, u64)> = conversations.iter().map(|one| (one.session, one.conversation)).collect();
    let site = request.reader.site();
    let numbers = if keys.is_empty() {
        Vec::new()
    } else if app.cluster.has(Feature::PastConversations) {
        let desk = leader_of(app, app.cluster.router.shard_of(Target::Desk(site)))?;
        ask(app, desk, &ConversationNumbersRequest { site, conversations: keys }).await?
    } else {
        let sessions = keys.iter().map(|(session, _)| *session).collect();
        let newest = Box::pin(ticket_numbers::read_for_route(app, site, sessions)).await?;
        keys.iter().map(|key| newest.get(key).copied()).collect()
    };
    Ok(List { rows: conversations.into_iter().zip(numbers).collect(), next })
}

async fn read_inbox(app: &App, request: &InboxRequest) -> Result<(Vec<ConversationSummary>, Option<Place>), Problem> {
    let view = inbox::read_page(app, request).await?;
    let sessions = view.lines.iter().map(|line| line.session).collect();
    let request = ConversationTimesRequest { reader: request.reader, sessions };
    // Conversations that were closed before version 4 have no times.
    let times: BTreeMap<_, _> = ask_all(app, &request).await.into_iter().flat_map(|(_, found)| found).collect();
    if view.partial || times.len() != view.lines.len() {
        return Err(Problem::unavailable("a shard has no leader right now: try again in a moment"));
    }
    // The inbox still lists an erased conversation, without a text.
    let blank = view.lines.iter().filter(|line| line.state == Standing::Closed && line.text.is_empty());
    let erased = erased_among(app, blank.map(|line| (line.session, line.at_ms)).collect()).await?;
    let found = Box::pin(tickets::by_sessions(app, request.reader, request.sessions)).await?;
    if found.partial {
        return Err(Problem::unavailable("a shard has no leader right now: try again in a moment"));
    }
    let kept = view.lines.into_iter().filter(|line| !erased.contains(&(line.session, line.at_ms)));
    let summary = |line: InboxLine| {
        let ticket =
            found.tickets.iter().find(|one| (one.session, one.conversation) == (line.session, line.conversation));
        // Side conversations are in no report.
        let is_reported = !ticket.is_some_and(|ticket| ticket.side);
        is_reported.then(|| summary_of(times.get(&line.session).copied().flatten(), line, ticket))
    };
    Ok((kept.filter_map(summary).collect(), view.next))
}

fn summary_of(times: Option<ConversationTimes>, line: InboxLine, ticket: Option<&TicketView>) -> ConversationSummary {
    let was_resolved = times.is_some_and(|times| times.resolved_ms.is_some());
    // The line has the visitor's last rating, which can be that of an earlier conversation.
    let score = times.map_or(line.score, |times| times.score);
    ConversationSummary {
        session: line.session,
        conversation: line.conversation,
        state: line.state,
        agent: line.agent,
        team: line.team,
        labels: line.labels,
        channel: line.channel,
        name: line.name,
        email: line.email,
        at_ms: line.at_ms,
        times,
        score,
        comment: score.and(line.comment),
        is_spam: ticket.is_some_and(|ticket| ticket.spam),
        is_merged: !was_resolved && ticket.is_some_and(|ticket| ticket.merge_target.is_some()),
    }
}

/// The cells below [`HEADERS`].
fn row(sheet: &Sheet, line: &ConversationSummary, number: Option<u64>) -> Vec<String> {
    let times = line.times;
    let text = |text: &Option<String>| text.as_deref().map(text_cell).unwrap_or_default();
    let time = |ms: Option<u64>| ms.map(|ms| sheet.time(ms)).unwrap_or_default();
    vec![
        text_cell(&line.session.to_string()),
        text(&line.name),
        text(&line.email),
        line.conversation.to_string(),
        sheet.localize(status(line)),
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
        number_cell(line.score),
        text(&line.comment),
        number_cell(number),
    ]
}

fn status(line: &ConversationSummary) -> Words {
    match line.state {
        Standing::Open => ("Open", "进行中"),
        Standing::Waiting => ("In queue", "排队中"),
        Standing::Snoozed => ("Snoozed", "稍后处理"),
        Standing::Closed if line.is_spam => ("Spam", "垃圾信息"),
        Standing::Closed if line.is_merged => ("Merged", "已合并"),
        Standing::Closed => ("Resolved", "已结束"),
        Standing::Bot => ("With bot", "机器人接待中"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: u64 = 1_000_000;

    /// The session, the conversation and the time of its last activity.
    type Listed = (u128, u64, u64);

    fn page(rows: &[Listed], next: Option<Cursor>) -> List {
        let row = |&(session, conversation, at_ms): &Listed| {
            let summary = ConversationSummary {
                session: SessionId(session),
                conversation,
                state: Standing::Closed,
                agent: None,
                team: None,
                labels: Vec::new(),
                channel: "web".into(),
                name: None,
                email: None,
                at_ms,
                times: None,
                score: None,
                comment: None,
                is_spam: false,
                is_merged: false,
            };
            (summary, None)
        };
        List { rows: rows.iter().map(row).collect(), next }
    }

    fn keys(rows: &[Row]) -> Vec<(u128, u64)> {
        rows.iter().map(|(one, _)| (one.session.0, one.conversation)).collect()
    }

    #[test]
    fn spam_and_merged_conversations_are_not_listed_as_resolved() {
        let (closed, _) = page(&[(1, 1, 1)], None).rows.remove(0).unwrap();
        let status_of = |(is_spam, is_merged)| status(&ConversationSummary { is_spam, is_merged, ..closed.clone() }).0;
        assert_eq!([(false, false), (true, false), (false, true)].map(status_of), ["Resolved", "Spam", "Merged"]);
    }

    #[test]
    fn conversation_that_changes_during_the_export_appears_once() {
        let mut merge = Merge::new(&[ShardId(1)], 1, u64::MAX, NOW_MS);
        let more = Some(Cursor::Inbox { from_ms: 1, after: None });
        assert_eq!(keys(&merge.add(vec![(0, page(&[(1, 1, 90)], more)), (1, page(&[], None))])), [(1, 1)]);
        // Sessions 1 and 2 get a message, and the customer of session 3 begins another conversation.
        assert_eq!(keys(&merge.add(vec![(0, page(&[(4, 1, 60)], None))])), [(4, 1)]);

        let awaited = merge.awaited_pages();
        let [(0, Cursor::Inbox { from_ms, after: None }), (1, Cursor::Past(_, None))] = awaited[..] else {
            panic!("the second round must read both lists from their start");
        };
        assert_eq!(from_ms, NOW_MS - CLOCK_DIFFERENCE_MS_MAX);
        let changed = page(&[(3, 2, NOW_MS + 3), (2, 1, NOW_MS + 2), (1, 1, NOW_MS + 1)], None);
        assert_eq!(keys(&merge.add(vec![(0, changed), (1, page(&[(3, 1, 70)], None))])), [(3, 2), (2, 1), (3, 1)]);
        assert!(merge.awaited_pages().is_empty());
    }
}
