//! Reads a site's conversation lists from the shards that this node leads. The caller merges the responses of all
//! nodes.
//! Invariant: a response has a size limit and comes from leaders.

use crate::calls::sessions::SessionState;
use crate::calls::shards::unreadable;
use crate::push::replying::{self, Replying};
use crate::reads::customers::Customer;
use crate::site::desk::ChannelName;
use chat::{ApplyError, InboxFilter, InboxOrder, InboxPosition, ListedConversation, Rows};
use cluster::node::ClusterNode;
use cluster::shard::{Shard, now_ms};
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::client::{InboxLine, SlaCounts, SlaState};
use proto::ids::{AgentId, SessionId, ShardId, SiteId, TeamId};
use proto::log::command::Target;
use proto::model::reader::Reader;
use proto::peer::search::Standing;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;
use std::str::FromStr;
use utoipa::ToSchema;

/// The maximum number of rows in one response.
pub const LINES_MAX: usize = 200;
/// The maximum number of slices of closed conversations that one response scans per shard.
const SLICES_MAX: usize = 50;
/// The maximum number of events per shard that one check for changes reads. A node that sheds load checks only every two
/// seconds, and must still keep up.
const EVENTS_MAX: usize = 4_000;

/// The sort order of a conversation list.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Sort {
    /// Newest activity first.
    #[default]
    Last,
    /// Conversations that have waited longest for a reply first, then the rest by activity.
    Wait,
    /// Conversations whose reply is due earliest first, then the rest as for `wait`.
    Due,
}

/// A pagination cursor: the list position from which the next page continues, serialized as text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place(pub InboxPosition);

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Place(InboxPosition { group, ms, session, earlier }) = self;
        write!(f, "i{group}.{ms}.{session}")?;
        earlier.map_or(Ok(()), |conversation| write!(f, ".{conversation}"))
    }
}

impl FromStr for Place {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Place, &'static str> {
        let read = || {
            let mut parts = text.strip_prefix('i')?.split('.');
            let (group, ms, session) = (parts.next()?, parts.next()?, parts.next()?);
            let place = InboxPosition {
                group: group.parse().ok()?,
                ms: ms.parse().ok()?,
                session: session.parse().ok()?,
                earlier: parts.next().map(str::parse::<u64>).transpose().ok()?,
            };
            parts.next().is_none().then_some(Place(place))
        };
        read().ok_or("invalid cursor: use the next value from the previous page")
    }
}

impl Serialize for Place {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Place {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// A query for conversations: filters, order and page.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct InboxRequest {
    #[serde(flatten)]
    pub reader: Reader,
    /// Empty: all states.
    pub states: Vec<SessionState>,
    pub agent: Option<AgentId>,
    pub team: Option<TeamId>,
    pub label: Option<String>,
    pub channel: Option<ChannelName>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mailbox: Option<String>,
    pub rating: Option<(u8, u8)>,
    pub from_ms: Option<u64>,
    pub to_ms: Option<u64>,
    /// Lowercase search terms that must all occur in the visitor's details.
    pub who: Vec<String>,
    #[serde(default)]
    pub sla: Option<SlaState>,
    /// Keeps only the conversations that wait for the customer.
    #[serde(default)]
    pub waiting_for_customer: bool,
    /// Also lists the conversations before a session's last one. See [`chat::Shard::listed_conversation`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub includes_earlier: bool,
    /// Also counts the unread conversations of the whole list. It ignores `sla`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub count_unread: bool,
    pub sort: Sort,
    pub after: Option<Place>,
    pub limit: usize,
}

impl InboxRequest {
    /// The first page without filters.
    pub fn all(reader: Reader, sort: Sort, limit: usize) -> InboxRequest {
        InboxRequest {
            reader,
            states: Vec::new(),
            agent: None,
            team: None,
            label: None,
            channel: None,
            mailbox: None,
            rating: None,
            from_ms: None,
            to_ms: None,
            who: Vec::new(),
            sla: None,
            waiting_for_customer: false,
            includes_earlier: false,
            count_unread: false,
            sort,
            after: None,
            limit,
        }
    }

    /// Returns the filters for unclosed and for closed conversations. A filter is `None` if the query excludes that
    /// kind.
    pub(super) fn filters(&self) -> (Option<InboxFilter>, Option<InboxFilter>) {
        let standings = self.standings();
        let all = [Standing::Open, Standing::Waiting, Standing::Snoozed, Standing::Bot, Standing::Closed];
        let (closed, open): (Vec<_>, Vec<_>) = all
            .into_iter()
            .filter(|standing| standings.is_empty() || standings.contains(standing))
            .partition(|standing| *standing == Standing::Closed);
        let filter = |standings: Vec<Standing>| (!standings.is_empty()).then(|| self.filter(standings));
        (filter(open), filter(closed))
    }

    fn standings(&self) -> Vec<Standing> {
        self.states.iter().map(|state| Standing::from(*state)).collect()
    }

    fn filter(&self, standings: Vec<Standing>) -> InboxFilter {
        InboxFilter {
            reader: self.reader,
            standings,
            contacts: false,
            agent: self.agent,
            team: self.team,
            label: self.label.clone(),
            channel: self.channel.map(ChannelName::channel),
            mailbox: self.mailbox.clone(),
            waiting_for_customer: self.waiting_for_customer,
            rating: self.rating,
            from_ms: self.from_ms,
            to_ms: self.to_ms,
            search_terms: self.who.clone(),
        }
    }
}

/// One node's part of a list.
#[derive(Debug, Serialize, Deserialize)]
pub struct PartialInboxPage<Line = InboxLine> {
    pub shards: Vec<ShardId>,
    /// In the order of the list.
    pub lines: Vec<(Place, Line)>,
    /// The cursor for the next page, or `None` on the last page.
    pub next: Option<Place>,
    /// The number of conversations in the whole list that are not closed.
    pub open: u64,
    /// The number of unread conversations in the whole list. `None` unless it was requested and the node can count them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unread: Option<u64>,
    /// The lines that describe an earlier conversation than their session's last one, without their ticket numbers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier: Vec<EarlierLine>,
}

/// Identifies a line that describes an earlier conversation than its session's last one.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct EarlierLine {
    #[schema(value_type = String)]
    pub session: SessionId,
    /// The number of the conversation within the session, as in its line.
    pub conversation: u64,
    /// The seq of the conversation's last event.
    pub last_seq: u64,
    /// The conversation's ticket number. Null if it has none, or while the desk's shard has no leader.
    pub number: Option<u64>,
}

impl<Line> Default for PartialInboxPage<Line> {
    fn default() -> Self {
        Self { shards: Vec::new(), lines: Vec::new(), next: None, open: 0, unread: None, earlier: Vec::new() }
    }
}

/// The number of conversations of an agent and a team in one state.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Count {
    pub state: SessionState,
    pub agent: Option<AgentId>,
    pub team: Option<TeamId>,
    #[serde(default)]
    pub channel: Option<ChannelName>,
    #[serde(default)]
    pub mailbox: Option<String>,
    /// How many of them wait for the customer.
    #[serde(default)]
    pub waiting_for_customer: u64,
    pub count: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Counts {
    pub shards: Vec<ShardId>,
    pub counts: Vec<Count>,
    #[serde(default)]
    pub sla: SlaCounts,
}

/// Returns the inbox rows of those sessions whose shards this node leads.
/// # Errors
/// As for `local_list`.
pub fn local_lines(node: &ClusterNode, reader: Reader, sessions: &[SessionId]) -> Result<Lines, Problem> {
    let mut found = Lines::default();
    for shard in node.router.led() {
        found.shards.push(shard.id);
        for session in sessions.iter().filter(|session| node.router.shard_of(Target::Session(**session)) == shard.id) {
            found.lines.extend(peek(&shard, |state, rows| state.session_summary(rows, reader, *session))?);
        }
    }
    Ok(found)
}

/// One node's part of the inbox rows that were requested by session.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Lines {
    pub shards: Vec<ShardId>,
    pub lines: Vec<InboxLine>,
}

/// Asks for the changes since these positions in the shards' feeds.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ChangesRequest {
    pub site: SiteId,
    pub after: BTreeMap<ShardId, u64>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Changes {
    /// The current feed position of each shard that this node leads.
    pub heads: BTreeMap<ShardId, u64>,
    pub lines: Vec<InboxLine>,
    /// Sessions that are no longer in any list.
    pub gone: Vec<SessionId>,
    /// The agents whose notices of writing a reply this node has received.
    #[serde(default)]
    pub replying: Vec<Replying>,
}

pub(super) fn peek<T>(
    shard: &Shard,
    read: impl FnOnce(&chat::Shard, &dyn Rows) -> Result<T, ApplyError>,
) -> Result<T, Problem> {
    shard.peek(|state, rows| read(state, rows)).map_err(|error| unreadable(shard, &error))
}

/// The part of a list that is in the shards led by this node.
/// # Errors
/// Rows cannot be read.
pub fn local_list(node: &ClusterNode, request: &InboxRequest) -> Result<PartialInboxPage, Problem> {
    let (open, closed) = request.filters();
    let unread =
        request.count_unread.then(|| open.as_ref().map_or(Ok(0), |open| count_unread(node, open))).transpose()?;
    let filter = request.filter(request.standings());
    let mut earlier = Vec::new();
    let page = read_list(node, request, &[open, closed], |shard, position| {
        let session = position.session;
        if !request.includes_earlier {
            return line(shard, request.reader, session);
        }
        let listed = peek(shard, |state, rows| state.listed_conversation(rows, position, &filter))?;
        let Some(ListedConversation { line, last_seq }) = listed else { return Ok(None) };
        if let Some(conversation) = position.earlier {
            earlier.push(EarlierLine { session, conversation, last_seq, number: None });
        }
        Ok(Some(line))
    })?;
    Ok(PartialInboxPage { unread, earlier, ..page })
}

fn count_unread(node: &ClusterNode, filter: &InboxFilter) -> Result<u64, Problem> {
    let mut count = 0;
    for shard in node.router.led() {
        let (reader, rows) = shard.detach(|state| state.inbox_reader(filter.reader.site()));
        let (stored, changed) = reader.stored_unread(&rows, filter).map_err(|error| unreadable(&shard, &error))?;
        count += stored;
        for session in changed {
            count += u64::from(line(&shard, filter.reader, session)?.is_some_and(|line| line.unread > 0));
        }
    }
    Ok(count)
}

/// The part of the customer list that is in the shards led by this node.
/// # Errors
/// As for `local_list`.
pub fn local_customers(node: &ClusterNode, request: &InboxRequest) -> Result<PartialInboxPage<Customer>, Problem> {
    let (open, closed) = request.filters();
    let contacts = InboxFilter { contacts: true, ..request.filter(Vec::new()) };
    read_list(node, request, &[open, closed, Some(contacts)], |shard, InboxPosition { session, .. }| {
        let customer = peek(shard, |state, rows| state.customer(rows, request.reader.site(), session))?;
        Ok(customer.filter(|customer| !customer.is_erased).map(|customer| Customer::of(session, customer)))
    })
}

/// Reads a page of the sessions that match any of the filters.
fn read_list<Line>(
    node: &ClusterNode,
    request: &InboxRequest,
    filters: &[Option<InboxFilter>],
    mut line: impl FnMut(&Shard, InboxPosition) -> Result<Option<Line>, Problem>,
) -> Result<PartialInboxPage<Line>, Problem> {
    let limit = request.limit.min(LINES_MAX);
    let order = match request.sort {
        Sort::Last => InboxOrder::Activity,
        Sort::Wait => InboxOrder::Wait,
        Sort::Due => InboxOrder::Due,
    };
    let mut found = PartialInboxPage::<Line>::default();
    let mut places = Vec::new();
    for shard in node.router.led() {
        let ((reader, past), rows) = shard.detach(|state| {
            // Only sessions have the details that `who` searches.
            let scans_earlier = request.includes_earlier && request.who.is_empty();
            let past = scans_earlier.then(|| state.past_conversation_reader(request.reader.site()));
            (state.inbox_reader(request.reader.site()), past)
        });
        if let Some(past) = past {
            let after = request.after.map(|Place(after)| after);
            let page = past.inbox_page(&rows, &request.filter(Vec::new()), order, after, limit);
            let page = page.map_err(|error| unreadable(&shard, &error))?;
            places.extend(page.positions.into_iter().map(|place| (Place(place), shard.clone())));
            found.next = earlier(found.next, page.next.map(Place));
        }
        // Reading closed conversations may take many slices. The others need only one.
        for filter in filters.iter().flatten() {
            let mut after = request.after.map(|Place(after)| after);
            let mut count = 0;
            for _ in 0..SLICES_MAX {
                let page = match request.sla {
                    Some(sla) => reader.page_by_sla(&rows, (filter, (sla, now_ms())), order, after, limit - count),
                    None => reader.page(&rows, filter, order, after, limit - count),
                };
                let page = page.map_err(|error| unreadable(&shard, &error))?;
                count += page.positions.len();
                found.open += page.open;
                after = page.next;
                places.extend(page.positions.into_iter().map(|place| (Place(place), shard.clone())));
                if after.is_none() || count >= limit {
                    break;
                }
            }
            found.next = earlier(found.next, after.map(Place));
        }
        found.shards.push(shard.id);
    }
    places.retain(|(place, _)| found.next.is_none_or(|next| *place <= next));
    places.sort_by_key(|(place, _)| *place);
    if places.len() > limit {
        found.next = earlier(found.next, places.get(limit.saturating_sub(1)).map(|(place, _)| *place));
        places.truncate(limit);
    }
    for (place, shard) in places {
        found.lines.extend(line(&shard, place.0)?.map(|line| (place, line)));
    }
    Ok(found)
}

/// Returns the earlier of two cursors. A merged list must end where its shortest part ended, or it would skip
/// conversations.
pub fn earlier(one: Option<Place>, other: Option<Place>) -> Option<Place> {
    [one, other].into_iter().flatten().min()
}

/// Counts a site's conversations that are not closed by state, agent and team, in the shards that this node leads.
/// # Errors
/// As for `local_list`.
pub fn local_counts(node: &ClusterNode, request: &CountsRequest) -> Result<Counts, Problem> {
    let (mut shards, mut sla, mut counts) = (Vec::new(), SlaCounts::default(), BTreeMap::new());
    for shard in node.router.led() {
        let (reader, rows) = shard.detach(|state| state.inbox_reader(request.site));
        let late = reader.sla_counts(&rows, now_ms()).map_err(|error| unreadable(&shard, &error))?;
        sla = [sla, late].into_iter().sum();
        shards.push(shard.id);
        for found in reader.counts(&rows).map_err(|error| unreadable(&shard, &error))? {
            let agent = found.agent.filter(|_| !request.without_agents);
            let team = found.team.filter(|team| team.0 > 0);
            let channel = Some(ChannelName::of(found.channel));
            let key = (found.standing as u8, agent, team, found.channel, found.mailbox.clone());
            let state = found.standing.into();
            let zero = Count { state, agent, team, channel, mailbox: found.mailbox, waiting_for_customer: 0, count: 0 };
            let counted = counts.entry(key).or_insert(zero);
            counted.count += found.count;
            counted.waiting_for_customer += found.waiting_for_customer;
        }
    }
    Ok(Counts { shards, counts: counts.into_values().collect(), sla })
}

/// Returns the current rows of changed conversations, for each request. For a shard that is not in `after`, it returns
/// only the feed position.
/// # Errors
/// As for `local_list`.
pub fn local_changes(node: &ClusterNode, requests: &[ChangesRequest]) -> Result<Vec<Changes>, Problem> {
    let empty = |request: &ChangesRequest| Changes { replying: replying::of_site(request.site), ..Changes::default() };
    let mut all: Vec<Changes> = requests.iter().map(empty).collect();
    for shard in node.router.led() {
        // Sites that are up to date have the same position, so the feed is usually read once.
        let mut by_position = BTreeMap::new();
        for (request, changes) in requests.iter().zip(&mut all) {
            let after = request.after.get(&shard.id).copied();
            let (changed, next) = match by_position.entry(after) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(peek(&shard, |state, rows| match after {
                    None => Ok((BTreeMap::new(), state.feed_head())),
                    Some(after) => state.changed_sessions(rows, after, EVENTS_MAX),
                })?),
            };
            changes.heads.insert(shard.id, *next);
            // The asking node sends the same changes to all agents of the site.
            let shared = Reader::from(request.site);
            for &session in changed.get(&request.site).into_iter().flatten() {
                match line(&shard, shared, session)? {
                    Some(line) => changes.lines.push(line),
                    None if peek(&shard, |state, rows| state.seen_by(shared).is_hidden(rows, session))? => {}
                    None => changes.gone.push(session),
                }
            }
        }
    }
    Ok(all)
}

fn line(shard: &Shard, reader: Reader, session: SessionId) -> Result<Option<InboxLine>, Problem> {
    peek(shard, |state, rows| state.seen_by(reader).inbox_summary(rows, session))
}

impl PeerRequest for InboxRequest {
    const NAME: &str = "inbox";
    type Response = PartialInboxPage;
}

/// Requests the number of conversations in a site's lists.
#[derive(Debug, Serialize, Deserialize)]
pub struct CountsRequest {
    pub site: SiteId,
    /// Adds up the counts of all agents.
    #[serde(default)]
    pub without_agents: bool,
}

impl PeerRequest for CountsRequest {
    const NAME: &str = "inbox_counts";
    type Response = Counts;
}

/// Requests the inbox rows of these sessions, whether or not a list contains them.
#[derive(Debug, Serialize, Deserialize)]
pub struct LinesRequest {
    #[serde(flatten)]
    pub reader: Reader,
    pub sessions: Vec<SessionId>,
}

impl PeerRequest for LinesRequest {
    const NAME: &str = "inbox_lines";
    type Response = Lines;
}

/// Asks for the changes of several sites. The responses have the order of the requests.
#[derive(Debug, Serialize, Deserialize)]
pub struct SiteChangesRequest {
    pub sites: Vec<ChangesRequest>,
}

impl PeerRequest for SiteChangesRequest {
    const NAME: &str = "inbox_changes_of_sites";
    type Response = Vec<Changes>;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursor_round_trips_and_malformed_ones_are_rejected() {
        for earlier in [None, Some(3)] {
            let place = Place(InboxPosition { group: 1, ms: u64::MAX, session: SessionId(7), earlier });
            assert_eq!(place.to_string().parse(), Ok(place));
        }
        let id = SessionId(7);
        for wrong in ["", "i", "i1.2", &format!("s1.2.{id}"), &format!("i1.2.{id}."), &format!("i1.2.{id}.3.4")] {
            assert!(wrong.parse::<Place>().is_err(), "{wrong}");
        }
    }
}
