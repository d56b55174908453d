//! Reads the audit logs. Operators can read their own log and every site's, and a site can read its own. Readers verify
//! the hashes themselves, because the responding node could be compromised.
//! Invariant: a page contains every field that its hashes are computed from.

use actix_web::web::{Data, Json, Query};
use node_base::http::paging;
use node_base::http::problem::Problem;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::audit::verify::{EntryView, PointView};
use node_services::http::extractors::Answer;
use node_sockets::calls::meta::unexpected;
use node_sockets::calls::shards::call_shard;
use proto::ids::SiteId;
use proto::log::command::Target;
use proto::model::audit::{AuditPage, ChainPosition, OPERATORS, chain_name};
use proto::peer::{ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct AuditQuery {
    /// The pagination cursor: the last `seq` of the previous page.
    #[param(nullable = false)]
    after: Option<u64>,
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<u32>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AuditView {
    /// Name of the log. It is part of every hash.
    #[schema(example = "site1")]
    pub chain: String,
    /// The last deleted entry and its hash. Its `seq` is 0 if no entries have been deleted.
    pub cut: PointView,
    /// The newest entry.
    pub head: PointView,
    /// The entries, oldest first. A page shorter than `limit` is not necessarily the last: continue until you reach
    /// `head`.
    pub entries: Vec<EntryView>,
}

fn point(point: ChainPosition) -> PointView {
    PointView { seq: point.seq, hash: hex::encode(point.hash) }
}

async fn page(app: &App, site: SiteId, AuditQuery { after, limit }: AuditQuery) -> Answer<AuditView> {
    let limit = paging::limit(limit)? as u32;
    let shard = app.cluster.router.shard_of(Target::Desk(site));
    if !app.cluster.wait_for_queued_audit(site).await {
        return Err(Problem::unavailable(format!(
            "entries of this log are waiting for {shard} to have a leader: try again later"
        )));
    }
    match call_shard(app, shard, ShardCall::Audit { site, after: after.unwrap_or(0), limit }).await {
        ShardReply::Audit(AuditPage { lines, head, cut }) => Ok(Json(AuditView {
            chain: chain_name(site),
            cut: point(cut),
            head: point(head),
            entries: lines.into_iter().map(EntryView::from).collect(),
        })),
        ShardReply::Refused(_) => Err(unexpected()),
        _ => Err(Problem::unavailable(format!("{shard} has no leader right now: try again in a moment"))),
    }
}

/// Lists operators' actions and rejected requests to the admin API.
pub async fn operator_log(app: Data<App>, query: Query<AuditQuery>) -> Answer<AuditView> {
    page(&app, OPERATORS, query.into_inner()).await
}

/// Lists the actions of a site's admins.
pub async fn of_site(app: Data<App>, Tenant(site): Tenant, query: Query<AuditQuery>) -> Answer<AuditView> {
    page(&app, site, query.into_inner()).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use chat::audit_hash;
    use proto::model::audit::{AuditAction, AuditEntry, AuditLine, AuditPhase};

    #[test]
    fn entry_view_hashes_to_the_stored_hash() {
        for phase in [
            AuditPhase::Begun,
            AuditPhase::Done { begun: 6, status: 204 },
            AuditPhase::Refused { status: 403 },
            AuditPhase::Single { status: 200 },
        ] {
            let act = AuditAction {
                act: 9,
                phase,
                who: "agent:a17".into(),
                role: "owner".into(),
                address: "2001:db8::1".into(),
                node: "n2".into(),
                method: "PUT".into(),
                route: "/v1/canned/{shortcut}".into(),
                target: "/v1/canned/ü,7:".into(),
                body: (phase != AuditPhase::Begun).then_some([7; 32]),
            };
            let entry = AuditEntry { seq: 7, ts_ms: 1_763_700_000_000, act };
            let before = hex::encode([3; 32]);
            let hash = audit_hash(&before, entry.texts(SiteId(3)).iter().map(String::as_str));
            let shown = EntryView::from(AuditLine { entry, hash });
            assert_eq!(shown.hash_after(&before, "site3"), shown.hash);
            assert_ne!(shown.hash_after(&before, "site4"), shown.hash);
        }
    }
}
