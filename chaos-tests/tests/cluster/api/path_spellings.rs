//! Tests every guarded route of both listeners with encoded, doubled and trailing path characters.
//! Invariant: however a path is spelled, the request is refused or is treated as the route itself.

use crate::requests::{call, json_of};
use crate::support::routes::{Route, admin_routes, site_routes};
use crate::support::{add_account, create_key};
use anyhow::{Context, ensure};
use harness::cluster::{Cluster, SITE};
use harness::http::Connection;
use harness::person::DEFAULT_TIMEOUT;
use harness::wait;
use node_services::auth::access::Who;
use proto::log::command::Role;
use serde_json::json;

/// Returns other spellings of a route's path, and whether the router must match each one to the route.
fn spellings(pattern: &str) -> Vec<(String, bool)> {
    let parts: Vec<&str> = pattern.split('/').map(|part| if part.starts_with('{') { "x1" } else { part }).collect();
    let path = parts.join("/");
    let encoded = |text: &str| text.bytes().map(|byte| format!("%{byte:02x}")).collect::<String>();
    let mut all = vec![(parts.iter().map(|part| encoded(part)).collect::<Vec<_>>().join("/"), true)];
    for (at, _) in path.match_indices('/') {
        let (before, letter, after) = (&path[..at], &path[at + 1..at + 2], &path[at + 2..]);
        all.push((format!("{before}/{}{after}", encoded(letter)), true));
        all.push((format!("{before}/%25{}{after}", &encoded(letter)[1..]), false));
        all.push((format!("{before}//{letter}{after}"), false));
    }
    all.extend(["/", "//", "%2f", "%20", "%00", ".", ";x", "/."].map(|end| (format!("{path}{end}"), false)));
    all.extend(["/docs/..", "/cluster/..", "/assets/%2e%2e"].map(|open| (format!("{open}{path}"), false)));
    all
}

/// Requests every spelling of the routes, and returns the responses that are neither `refusal` nor an unknown path.
async fn not_refused<A>(addr: &str, token: &str, routes: &[Route<A>], refusal: u16) -> anyhow::Result<Vec<String>> {
    ensure!(routes.len() > 20, "only {} routes", routes.len());
    let (bearer, mut failures) = (format!("Bearer {token}"), Vec::new());
    let mut connection = Connection::open(addr).await?;
    for route in routes {
        for (path, must_match) in spellings(route.path) {
            let response = connection.request(route.method, &path, &[("Authorization", &bearer)], b"").await?;
            let is_unknown =
                response.status == 405 || response.status == 404 && response.text().contains("no such path");
            if response.status != refusal && (must_match || !is_unknown) {
                failures.push(format!("{} {path}: {}", route.method, response.status));
            }
        }
    }
    Ok(failures)
}

#[tokio::test]
async fn admin_path_variants_cannot_bypass_roles_or_the_audit_log() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (addr, founder) = (&cluster.node(1).admin, cluster.admin_token()?);
    let body = json!({ "name": "watch", "role": "monitor" });
    let created = json_of(&call(addr, &founder, "POST", "/admin/v1/%61pi-tokens", Some(&body)).await?)?;
    let monitor = created["token"].as_str().context("no token")?;
    let escalated = json!({ "name": "x", "role": "admin" });
    let response = call(addr, monitor, "POST", "/admin/v1/api-%74okens", Some(&escalated)).await?;
    ensure!(response.status == 403, "{} {}", response.status, response.text());
    let logged = wait::until("the request and the refusal are in the audit log", DEFAULT_TIMEOUT, async || {
        let log = call(addr, &founder, "GET", "/admin/v1/audit", None).await.ok()?.text();
        (log.contains("%61pi-tokens") && log.contains("api-%74okens")).then_some(())
    });
    logged.await?;
    let mut routes = admin_routes()?;
    let mut failures = not_refused(addr, "", &routes, 401).await?;
    routes.retain(|route| route.access > Role::Monitor);
    failures.extend(not_refused(addr, monitor, &routes, 403).await?);
    ensure!(failures.is_empty(), "{failures:#?}");
    Ok(())
}

#[tokio::test]
async fn site_path_variants_cannot_bypass_scopes() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).client;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let narrow = create_key(addr, &owner, "mail", &["mail:receive"]).await?;
    let who = Who::Key { name: "mail".into(), scopes: vec!["mail:receive".into()] };
    let mut routes = site_routes()?;
    let mut failures = not_refused(addr, "", &routes, 401).await?;
    routes.retain(|route| !route.access.allows(&who));
    failures.extend(not_refused(addr, &narrow, &routes, 403).await?);
    ensure!(failures.is_empty(), "{failures:#?}");
    Ok(())
}
