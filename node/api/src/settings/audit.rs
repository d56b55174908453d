//! Reads the audit logs. Operators can read their own log and every site's, and a site can read its own. Readers verify
//! the hashes themselves, because the responding node could be compromised. Admins can prune the entries in which
//! earlier releases logged customers' data.
//! Invariant: a page contains every field that its hashes are computed from.

use actix_web::web::{Data, Json, Query};
use node_base::http::paging;
use node_base::http::problem::Problem;
use node_helpdesk::routing::desk::site_id_by_name;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::audit::verify::{EntryView, PointView};
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::meta::{propose, unexpected};
use node_sockets::calls::shards::{call_shard, done};
use proto::ids::SiteId;
use proto::log::command::{AgentRole, Command, MetaCommand, Role, Target};
use proto::model::audit::{AuditPage, ChainPosition, OPERATORS, chain_name, has_customer_data};
use proto::model::restore_record::RestoreRecord;
use proto::peer::{ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// The number of entries that `prune` reads at a time.
const SCAN_ENTRIES: u32 = 1_000;

pub(crate) fn routes() -> Vec<Route<Access>> {
    vec![Route::get(
        "/v1/audit",
        Access::new(AgentRole::Admin, Scope::ReadAudit),
        "audit list",
        "List audit log entries",
        of_site,
    )]
}

pub fn operator_routes() -> Vec<Route> {
    vec![
        Route::get(
            "/admin/v1/audit",
            Role::Viewer,
            "audit operators",
            "List the operators' audit log entries",
            operator_log,
        ),
        Route::get(
            "/admin/v1/sites/{site}/audit",
            Role::Viewer,
            "audit site",
            "List a site's audit log entries",
            of_site,
        ),
        Route::post(
            "/admin/v1/audit/prune",
            Role::Admin,
            "audit prune",
            "Delete audit log entries up to the last one with customer data from an earlier release",
            prune,
        )
        .audited()
        .also(&[404]),
    ]
}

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
async fn operator_log(app: Data<App>, query: Query<AuditQuery>) -> Answer<AuditView> {
    page(&app, OPERATORS, query.into_inner()).await
}

/// Lists the actions of a site's admins.
async fn of_site(app: Data<App>, Tenant(site): Tenant, query: Query<AuditQuery>) -> Answer<AuditView> {
    page(&app, site, query.into_inner()).await
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AuditPruning {
    /// Prune this site's log. Default: the operators' log.
    site: Option<String>,
    /// Only report what would be deleted.
    dry_run: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct PrunedAudit {
    /// The number of deleted entries.
    entries: u64,
    /// The `seq` of the last deleted entry. Heads from before it no longer verify.
    cut: u64,
}

/// Deletes a log's entries up to the last one with customers' data. The caller cannot choose that entry, and this
/// release logs no such data, so nobody can use this to hide a recent action.
async fn prune(app: Data<App>, body: Json<AuditPruning>) -> Answer<PrunedAudit> {
    let AuditPruning { site, dry_run } = body.into_inner();
    let site = site.map_or(Ok(OPERATORS), |name| site_id_by_name(&app, &name))?;
    let AuditView { cut, head, .. } = page(&app, site, AuditQuery { after: None, limit: Some(1) }).await?.into_inner();
    let (mut after, mut upto) = (cut.seq, cut.seq);
    while after < head.seq {
        let query = AuditQuery { after: Some(after), limit: Some(SCAN_ENTRIES) };
        let entries = page(&app, site, query).await?.into_inner().entries;
        upto = entries.iter().rfind(|entry| must_prune(entry)).map_or(upto, |entry| entry.seq);
        after = entries.last().map_or(head.seq, |entry| entry.seq);
    }
    // A backup can have such entries even if the log no longer does.
    if !dry_run {
        propose(&app, MetaCommand::RecordForRestore { record: RestoreRecord::AuditPruned { site } }).await?;
    }
    let shard = app.cluster.router.shard_of(Target::Desk(site));
    let mut deleted = cut.seq;
    while !dry_run && deleted < upto {
        let step = ShardCall::Propose(Command::PruneAudit { site, upto });
        let ShardReply::Audited { seq } = done(call_shard(&app, shard, step).await)? else { return Err(unexpected()) };
        deleted = seq;
    }
    Ok(Json(PrunedAudit { entries: upto - cut.seq, cut: upto }))
}

fn must_prune(entry: &EntryView) -> bool {
    has_customer_data(&entry.phase, &entry.route, &entry.target)
}

#[cfg(test)]
mod tests {
    use super::*;
    use chat::audit_hash;
    use proto::model::audit::{AuditAction, AuditEntry, AuditLine, AuditPhase};

    #[test]
    fn only_entries_of_earlier_releases_have_customer_data() {
        let (denied, single) = (AuditPhase::Refused { status: 403 }, AuditPhase::Single { status: 204 });
        let transcript = "/v1/conversations/{session}/transcript/mail";
        for (phase, route, target, expected) in [
            (denied, "/v1/search", "/v1/search?q=mia@home.example", true),
            (denied, "/v1/search", "/v1/search", false),
            (single, transcript, "/v1/conversations/s1/transcript/mail to mia@home.example", true),
            (single, transcript, "/v1/conversations/s1/transcript/mail to m***@home.example", false),
            (single, "/v1/agents/login", "/v1/agents/login?a to b", false),
            (AuditPhase::Begun, "/v1/knowledge", "/v1/knowledge?dry_run=true", false),
        ] {
            let text = String::new;
            let (who, role, address, node, method) = (text(), text(), text(), text(), text());
            let (route, target) = (route.to_owned(), target.to_owned());
            let act = AuditAction { act: 1, phase, who, role, address, node, method, route, target, body: None };
            let entry = EntryView::from(AuditLine { entry: AuditEntry { seq: 1, ts_ms: 1, act }, hash: [0; 32] });
            assert_eq!(must_prune(&entry), expected, "{}", entry.target);
        }
    }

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
