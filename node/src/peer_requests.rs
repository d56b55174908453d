//! Answers the requests of other nodes.
//! Invariant: a response has a limited size, and an unknown request gets an error.

use cluster::node::{ClusterNode, TransferError};
use node_actors::hooks::{LocalNode, ReplicaReportRequest};
use node_actors::transports::http::{FramesRequest, PollRequest, forwarded_poll};
use node_admin::alerts::AlertReportRequest;
use node_admin::api::backup_schedule::{self, BackupProbeRequest};
use node_admin::api::backups::ErasureListsRequest;
use node_admin::api::drills::{self, Fault};
use node_admin::api::figures::MetricsRequest;
use node_admin::api::history::LeaderHistoryRequest;
use node_admin::api::load::LoadRequest;
use node_admin::api::log::{LogFilterRequest, SetLogFilterRequest};
use node_admin::api::message_trace::{self, TraceRequest};
use node_admin::api::node_requests::{
    BrokenMailboxesRequest, EncoderRequest, HttpsRequest, UnreachablePeersRequest, WarningsRequest,
};
use node_admin::api::promotion::{self, QueuedRequest};
use node_admin::api::replicas::{ReplicaState, ReplicasRequest};
use node_admin::api::shards::TransferLeaderRequest;
use node_admin::api::sockets::{self, SocketsRequest};
use node_api::gateway::pictures::PictureRequest;
use node_api::integrations::plugins::PluginActivityRequest;
use node_api::integrations::webhook_deliveries::DeliveriesRequest;
use node_api::members::notices::EnableNoticesRequest;
use node_api::settings::embedding_pages::EmbeddingPagesRequest;
use node_backup::encryption::requests::Request as EncryptionRequest;
use node_base::http::problem::Problem;
use node_base::peer_request::{self, PeerRequest};
use node_base::telemetry::warnings;
use node_bots::article_images::{self, ArticleImageRequest};
use node_bots::desk_changes::{self, ChangedSitesRequest};
use node_channels::mailer::peers::{self, SendingRequest};
use node_channels::mailer::presence::PresenceRequest;
use node_channels::welcome::ClaimWelcomeRequest;
use node_helpdesk::customers::online::{BlockedRequest, OnlineRequest};
use node_helpdesk::customers::{CustomersRequest, warm_up_searches};
use node_helpdesk::routing::dry_run::DryRunRequest;
use node_helpdesk::routing::seat::OwnSeatRequest;
use node_services::appearance::last_known::{self, LastAppearanceRequest};
use node_services::automation::preview::{self, RulePreviewRequest};
use node_services::automation::{self, RuleDigestsRequest};
use node_services::health::peer_watch::ClockRequest;
use node_services::http::idempotency_holder::ProcessRequest;
use node_services::plugins::FilterRequest;
use node_sockets::calls::agents::{self, LoginsRequest, SeatRequest};
use node_sockets::calls::ask::UNSUPPORTED_TEXT;
use node_sockets::calls::confirmed_logins::ForgetLoginsRequest;
use node_sockets::calls::inbound::{self, InboundRequest, ThreadPinsRequest};
use node_sockets::calls::session_list::{self, SessionsRequest};
use node_sockets::calls::sessions::{SessionRequest, SessionView};
use node_sockets::notices::{self, AgentActivityRequest, NoticeRecipientsRequest};
use node_sockets::reads::customer_activity::{self, KeeperRequest, LastActivityRequest};
use node_sockets::reads::customers::{
    self, CustomerBatchRequest, CustomerRequest, DirectoryScanRequest, MatchesRequest, SessionPrefixRequest,
    SessionTimesRequest,
};
use node_sockets::reads::earlier_messages;
use node_sockets::reads::filtered::{self, FilteredRequest};
use node_sockets::reads::inbox::{self, CountsRequest, InboxRequest, LinesRequest, SiteChangesRequest};
use node_sockets::reads::known_customer::{self, RouteFactsRequest, SessionDetailsRequest, SessionLabelsRequest};
use node_sockets::reads::lists::{self, BlockedNameRequest, ListDigestRequest};
use node_sockets::reads::reports::{
    self, ConversationNumbersRequest, ConversationTimesRequest, DrilldownRequest, ErasedCountsRequest,
    PastConversationsRequest,
};
use node_sockets::reads::tickets::{self, TicketsRequest};
use node_sockets::site::desk::{self, DeskRequest, TicketOwnersRequest};
use node_sockets::site::disk_guard::DiskFullRequest;
use node_sockets::site::storage_quota::{self, FileBytesRequest, UsageRequest};
use node_sockets::sla::departures::{self, PresentSessionsRequest};
use proto::client::InboxLine;
use proto::ids::ShardId;
use proto::model::reader::Reader;
use std::sync::Arc;

/// Answers an encoded request. `allow_drills` is true if operators may inject faults on this node.
pub async fn answer(local: &LocalNode, allow_drills: bool, has_mailer: bool, request: &[u8]) -> Vec<u8> {
    handle(local, allow_drills, has_mailer, request).await.unwrap_or_else(encode_problem)
}

/// Defines `handle`, which selects a handler by the request's name. The first line names the handlers' variables.
/// The compiler checks each response type, and warns about a name that is used twice.
macro_rules! handlers {
    (
        $local:ident, $node:ident, $hub:ident, $activity:ident, $allow_drills:ident, $has_mailer:ident;
        $($request:ident => |$argument:pat_param| $response:expr,)*
    ) => {
        async fn handle(
            $local: &LocalNode,
            $allow_drills: bool,
            $has_mailer: bool,
            request: &[u8],
        ) -> Result<Vec<u8>, Problem> {
            let (name, fields) = peer_request::split(request).ok_or_else(unsupported)?;
            let ($node, $hub, $activity) = (&$local.node.upgrade().ok_or_else(stopping)?, &$local.hub, &$local.activity);
            match name {
                $($request::NAME => {
                    let $argument: $request = serde_json::from_str(fields).map_err(|_| unsupported())?;
                    encode_response::<$request>($response)
                })*
                _ => Err(unsupported()),
            }
        }

        /// Decodes a request and encodes it again. Returns `None` if it is not a valid request.
        pub(crate) fn reencode(request: &[u8]) -> Option<Vec<u8>> {
            match peer_request::split(request)? {
                $(($request::NAME, fields) => serde_json::from_str::<$request>(fields).ok()?.encode().ok(),)*
                _ => None,
            }
        }
    };
}

handlers! {
    local, node, hub, activity, allow_drills, has_mailer;
    ReplicasRequest => |_| Ok(ReplicaState::all(node)),
    ReplicaReportRequest => |request| read(node, move |node| Ok(replica_report(node, request.shard))).await,
    ClockRequest => |_| Ok(cluster::shard::now_ms()),
    ProcessRequest => |request| Ok(request.may_be_running(node)),
    WarningsRequest => |request| Ok(request.answer(node)),
    BrokenMailboxesRequest => |_| Ok(node_channels::email::outages::sentences()),
    EncoderRequest => |_| Ok(node_bots::encoder::status()),
    ChangedSitesRequest => |request| Ok(desk_changes::local(node, &request)),
    ErasureListsRequest => |_| Ok(node_backup::backup::list_failures(node)),
    BackupProbeRequest => |request| Ok(backup_schedule::find_probe(request).await),
    HttpsRequest => |_| Ok(node_listeners::https::status()),
    EncryptionRequest => |request| node_backup::encryption::requests::answer(node.me, request).await,
    UnreachablePeersRequest => |_| Ok(node.unreachable_nodes()),
    MetricsRequest => |_| Ok(activity.recent_metrics.all()),
    LoadRequest => |_| read(node, |node| Ok(node_admin::api::load::local(node))).await,
    QueuedRequest => |_| read(node, |node| Ok(promotion::local_queues(node))).await,
    AlertReportRequest => |_| Ok(node_admin::alerts::local_report()),
    LeaderHistoryRequest => |_| Ok(activity.leaders.snapshot()),
    TransferLeaderRequest => |request| node.transfer(request.shard, request.to).await.map_err(transfer_problem),
    TraceRequest => |request| Ok(message_trace::steps(hub, node.me, request.session, request.seq)),
    SocketsRequest => |request| Ok(sockets::page(hub, request.after, request.limit)),
    LogFilterRequest => |_| Ok(node_base::telemetry::filter().unwrap_or_default()),
    SetLogFilterRequest => |request| set_log_filter(request.filter.as_deref()),
    Fault => |fault| drills::cause(allow_drills, node, &fault),
    SessionsRequest => |request| session_list::find(node, &request),
    SessionRequest => |request| inspect_session(local, node, request).await,
    InboundRequest => |request| inbound::inspect(node, request).await,
    ThreadPinsRequest => |request| inbound::inspect_pins(node, request.session).await,
    FilteredRequest => |request| filtered::inspect(node, request).await,
    FilterRequest => |request| Box::pin(local.plugins.filter(node, request)).await,
    SeatRequest => |request| agents::seat(node, request.agent).await,
    OwnSeatRequest => |request| node_api::local_seat(node, request.agent).await,
    LoginsRequest => |request| agents::local_logins(node, request.agent).await,
    ForgetLoginsRequest => |_| {
        hub.confirmed_logins.forget();
        Ok(())
    },
    DeskRequest => |request| desk::inspect(node, request.site, request.only_seat).await,
    TicketOwnersRequest => |request| desk::ticket_owners(node, request.site).await,
    ClaimWelcomeRequest => |request| Ok(request.claim()),
    ListDigestRequest => |request| lists::digest(node, request).await,
    RuleDigestsRequest => |_| read(node, automation::local_digests).await,
    RulePreviewRequest => |request| read(node, move |node| preview::local(node, request)).await,
    BlockedNameRequest => |request| lists::blocked_name(node, request).await,
    LastAppearanceRequest => |request| read(node, move |node| last_known::on_this_node(node, request.site)).await,
    DryRunRequest => |request| node_api::local_dry_run(node, request.site, request.body).await,
    PictureRequest => |request| node_api::gateway::stored_picture(node, request.site, request.agent).await,
    ArticleImageRequest => |request| article_images::local(node, request).await,
    FramesRequest => |request| Ok(hub.http_connections.take(&request.connection, request.n, request.frames.as_bytes())),
    PollRequest => |request| Ok(forwarded_poll(hub, &request.connection, request.after).await),
    InboxRequest => |request| {
        let reader = request.reader;
        let page = read(node, move |node| inbox::local_list(node, &request)).await?;
        with_earlier_messages(node, reader, page, |page| {
            let lines = page.lines.iter_mut().map(|(_, line)| line);
            let earlier: Vec<_> = page.earlier.iter().map(|one| (one.session, one.conversation)).collect();
            lines.filter(|line| !earlier.contains(&(line.session, line.conversation))).collect()
        }).await
    },
    CountsRequest => |request| {
        warm_up_searches(hub, node, request.site);
        read(node, move |node| inbox::local_counts(node, &request)).await
    },
    LinesRequest => |request| {
        let reader = request.reader;
        let found = read(node, move |node| inbox::local_lines(node, reader, &request.sessions)).await?;
        with_earlier_messages(node, reader, found, |found| found.lines.iter_mut().collect()).await
    },
    TicketsRequest => |request| read(node, move |node| tickets::local(node, &request)).await,
    SiteChangesRequest => |request| {
        let readers: Vec<Reader> = request.sites.iter().map(|asked| asked.site.into()).collect();
        let mut sites = read(node, move |node| inbox::local_changes(node, &request.sites)).await?;
        let mut lines = Vec::new();
        for (reader, changes) in readers.into_iter().zip(&mut sites) {
            lines.extend(changes.lines.iter_mut().map(|line| (reader, line)));
        }
        Box::pin(earlier_messages::add_to(node, lines)).await;
        Ok(sites)
    },
    CustomersRequest => |request| read(node, move |node| inbox::local_customers(node, &request.0)).await,
    CustomerRequest => |request| customers::inspect(node, request.site, request.session).await,
    CustomerBatchRequest => |request| customers::inspect_batch(node, request).await,
    SessionTimesRequest => |request| customers::inspect_times(node, request).await,
    LastActivityRequest => |request| customer_activity::inspect(node, request.session).await,
    KeeperRequest => |request| customer_activity::keeper(node, request.session).await,
    MatchesRequest => |request| read(node, move |node| customers::local_matches(node, &request)).await,
    SessionPrefixRequest => |request| read(node, move |node| customers::local_with_prefix(node, &request)).await,
    SessionDetailsRequest => |request| known_customer::local_details(node, request).await,
    SessionLabelsRequest => |request| read(node, move |node| known_customer::local_labels(node, &request)).await,
    RouteFactsRequest => |request| read(node, move |node| known_customer::local_route_facts(node, request.site)).await,
    DirectoryScanRequest => |_| read(node, customers::local_scans).await,
    OnlineRequest => |request| Ok(node_api::on_this_node(hub, &request)),
    BlockedRequest => |request| read(node, move |node| Ok(node_api::local_blocked(node, request.sessions))).await,
    UsageRequest => |_| Ok(hub.storage_quotas.measured()),
    FileBytesRequest => |request| read(node, move |node| Ok(storage_quota::local_file_bytes(node, request.site))).await,
    DiskFullRequest => |_| Ok(warnings::is_disk_almost_full()),
    EmbeddingPagesRequest => |request| Ok(activity.embedding_pages.of_site(request.site)),
    DeliveriesRequest => |request| Ok(activity.deliveries.of(request.webhook)),
    PluginActivityRequest => |request| Ok(local.plugins.activity(node, request.site, &request.name).await),
    PresenceRequest => |request| Ok(node_channels::mailer::on_this_node(hub, request.session)),
    SendingRequest => |_| read(node, move |node| Ok(peers::local(node, has_mailer))).await,
    PresentSessionsRequest => |request| Ok(departures::present(hub, request.sessions)),
    ConversationTimesRequest => |request| read(node, move |node| reports::local_times(node, request.reader, &request.sessions)).await,
    PastConversationsRequest => |request| read(node, move |node| reports::past_conversations(node, &request)).await,
    ConversationNumbersRequest => |request| read(node, move |node| reports::conversation_numbers(node, &request)).await,
    DrilldownRequest => |request| reports::drilldown(node, request).await,
    ErasedCountsRequest => |request| reports::erased_counts(node, request).await,
    NoticeRecipientsRequest => |_| read(node, |node| Ok(notices::local_recipients(node))).await,
    EnableNoticesRequest => |request| {
        hub.notices.want([request.agent]);
        Ok(())
    },
    AgentActivityRequest => |request| Ok(notices::local_activity(hub, request.agent)),
}

fn encode_response<R: PeerRequest>(response: Result<R::Response, Problem>) -> Result<Vec<u8>, Problem> {
    serde_json::to_vec(&Ok::<_, ()>(response?)).map_err(|_| Problem::fault("failed to encode the response"))
}

fn encode_problem(problem: Problem) -> Vec<u8> {
    serde_json::to_vec(&Err::<(), _>(problem)).expect("a problem is plain data")
}

fn unsupported() -> Problem {
    Problem::unavailable(UNSUPPORTED_TEXT)
}

fn stopping() -> Problem {
    Problem::unavailable("that node is stopping: try again in a moment")
}

/// Reads rows on a thread that may wait for the disk.
async fn read<T: Send + 'static>(
    node: &Arc<ClusterNode>,
    read: impl FnOnce(&ClusterNode) -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    let node = node.clone();
    cluster::blocking(move || read(&node)).await.map_err(|_| stopping())?
}

/// Completes the inbox rows in a response.
async fn with_earlier_messages<T>(
    node: &Arc<ClusterNode>,
    reader: Reader,
    mut response: T,
    lines_of: fn(&mut T) -> Vec<&mut InboxLine>,
) -> Result<T, Problem> {
    Box::pin(earlier_messages::add_to(node, lines_of(&mut response).into_iter().map(|line| (reader, line)).collect()))
        .await;
    Ok(response)
}

fn replica_report(node: &ClusterNode, shard: ShardId) -> <ReplicaReportRequest as PeerRequest>::Response {
    node.replica_report(shard).map(|of| (of.log_needed_after, of.state_bytes, of.is_index_rebuilding, of.term_starts))
}

fn transfer_problem(error: TransferError) -> Problem {
    match error {
        TransferError::NotTakenOver | TransferError::NotLeader => Problem::unavailable(error.to_string()),
        _ => Problem::refused(error.to_string()),
    }
}

fn set_log_filter(filter: Option<&str>) -> Result<String, Problem> {
    node_base::telemetry::set_filter(filter).map_err(Problem::refused)?;
    Ok(node_base::telemetry::filter().unwrap_or_default())
}

async fn inspect_session(
    local: &LocalNode,
    node: &ClusterNode,
    request: SessionRequest,
) -> Result<SessionView, Problem> {
    let session = request.session;
    node_sockets::calls::sessions::inspect(node, request, &local.subscribers, || local.sessions.is_active(session))
        .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_encodings_match_the_released_bytes() {
        for released in [
            r#""held""#,
            r#"{"lead":{"shard":"g1","to":"n2"}}"#,
            r#"{"set_log_filter":{"filter":null}}"#,
            r#"{"encryption":"status"}"#,
            r#"{"fault":{"mute":{"shard":"g1","for_ms":5}}}"#,
            r#"{"online":{"site":"site1","after":null,"limit":9,"sessions":[]}}"#,
        ] {
            assert_eq!(reencode(released.as_bytes()).as_deref(), Some(released.as_bytes()), "{released}");
        }
    }

    #[test]
    fn response_encodings_match_the_released_bytes() {
        assert_eq!(encode_response::<ClockRequest>(Ok(7)).unwrap(), br#"{"Ok":7}"#);
        assert_eq!(encode_response::<EnableNoticesRequest>(Ok(())).unwrap(), br#"{"Ok":null}"#);
        assert_eq!(encode_response::<FileBytesRequest>(Ok(vec![(ShardId(1), 2)])).unwrap(), br#"{"Ok":[["g1",2]]}"#);
        assert_eq!(
            encode_problem(Problem::not_found("gone")),
            br#"{"Err":{"type":"about:blank","title":"Not Found","status":404,"detail":"gone"}}"#
        );
    }

    #[test]
    fn malformed_requests_are_rejected() {
        for request in ["", "7", "{}", r#"{"held":null,"clock":null}"#, r#"["held"]"#] {
            assert_eq!(peer_request::split(request.as_bytes()), None, "{request}");
        }
    }
}
