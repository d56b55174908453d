//! Lists tickets page by page, last changed first. It reads the inbox's index, or the sessions of one customer.
//! Invariant: each session is listed once, with its open or last conversation.

use super::inbox::{InboxView, ask_leaders, is_partial, merge, read_page, states};
use super::tickets::{Tickets, TicketsQuery, by_sessions};
use super::time_range::time_range;
use crate::customers::directory::{all_sessions, lookup};
use chat::InboxPosition;
use node_base::http::paging::id_of;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_sockets::calls::sessions::{SessionState, parse_session_id};
use node_sockets::reads::inbox::{InboxRequest, LINES_MAX, LinesRequest, PartialInboxPage, Place, Sort};
use node_sockets::reads::tickets::TicketView;
use proto::client::InboxLine;
use proto::ids::SessionId;
use proto::model::reader::Reader;

const LIMIT_DEFAULT: usize = 50;

pub(super) async fn page(app: &App, reader: Reader, query: &TicketsQuery) -> Result<Tickets, Problem> {
    let site = reader.site();
    let (from_ms, to_ms) = time_range(app, site, query.from, query.to, None).await?;
    let request = InboxRequest {
        states: states(query.state.as_deref())?,
        channel: query.channel,
        from_ms,
        to_ms,
        after: id_of("after", query.after.as_deref())?,
        ..InboxRequest::all(reader, Sort::Last, query.limit.unwrap_or(LIMIT_DEFAULT))
    };
    if !(1..=LINES_MAX).contains(&request.limit) {
        return Err(Problem::bad_request("limit must be 1 to 200"));
    }
    let InboxView { lines, next, partial, .. } = match (&query.customer, &query.user) {
        (None, None) => Box::pin(read_page(app, &request)).await?,
        (Some(session), None) => Box::pin(of_customer(app, &request, parse_session_id(session)?)).await?,
        (None, Some(user)) => match Box::pin(lookup::by_user(app, site, user)).await? {
            Some(customer) => Box::pin(of_customer(app, &request, customer.session)).await?,
            None => return Ok(Tickets::default()),
        },
        (Some(_), Some(_)) => return Err(Problem::bad_request("specify either customer or user")),
    };
    let details = by_sessions(app, reader, lines.iter().map(|line| line.session).collect()).await?;
    let with_line = |ticket: TicketView| {
        let line = lines.iter().find(|line| line.session == ticket.session)?;
        Some(TicketView { state: Some(line.state.into()), at_ms: Some(line.at_ms), agent: line.agent, ..ticket })
    };
    let tickets = details.tickets.into_iter().filter_map(with_line).collect();
    Ok(Tickets { tickets, next, partial: partial || details.partial })
}

/// The index has no customers, so this reads and filters the rows of all their sessions.
async fn of_customer(app: &App, request: &InboxRequest, customer: SessionId) -> Result<InboxView, Problem> {
    let mut all: PartialInboxPage = PartialInboxPage::default();
    for sessions in all_sessions(app, request.reader.site(), customer).await?.chunks(LINES_MAX) {
        let parts = ask_leaders(app, &LinesRequest { reader: request.reader, sessions: sessions.to_vec() }).await?;
        all.shards = parts.iter().flat_map(|part| &part.shards).copied().collect();
        let lines = parts.into_iter().flat_map(|part| part.lines).filter(|line| matches(request, line));
        all.lines.extend(lines.map(|line| (place_of(&line), line)));
        // Later parts must not hide that a shard was missing.
        if is_partial(app, all.shards.iter()) {
            break;
        }
    }
    let partial = is_partial(app, all.shards.iter());
    let (lines, next) = merge(vec![all], request.limit);
    Ok(InboxView { lines, next, total: None, unread: None, earlier: Vec::new(), partial })
}

fn matches(request: &InboxRequest, line: &InboxLine) -> bool {
    line.conversation > 0
        && (request.states.is_empty() || request.states.contains(&SessionState::from(line.state)))
        && request.channel.is_none_or(|channel| channel.channel().name() == line.channel)
        && request.from_ms.is_none_or(|from_ms| line.at_ms >= from_ms)
        && request.to_ms.is_none_or(|to_ms| line.at_ms < to_ms)
        && request.after.is_none_or(|after| place_of(line) > after)
}

fn place_of(line: &InboxLine) -> Place {
    Place(InboxPosition::new(0, !line.at_ms, line.session))
}
