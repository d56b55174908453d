//! Serves health checks and metrics, and runs the watchers that warn about disks, clocks, networks and load.
//! Invariant: "live" means that the process responds. "Ready" means that it can serve clients now, on at least one
//! shard.

pub mod disk_watch;
pub mod gauges;
pub mod load_watch;
pub mod memory;
pub mod peer_watch;
pub mod tcp_watch;

use crate::app::App;
use actix_web::web::Data;
use actix_web::{HttpRequest, HttpResponse};
use ipnet::IpNet;
use node_base::http::refusal::{refuse, retry_after};
use node_base::http::scheme::is_https;
use node_base::util::client_address;
use proto::client::ErrorCode;
use std::sync::atomic::Ordering;

/// The retry delay that is returned while the node is not ready, in milliseconds.
const RETRY_AFTER_MS: u64 = 1_000;

pub async fn live() -> HttpResponse {
    HttpResponse::Ok().json(serde_json::json!({ "live": true }))
}

/// The reasons why clients cannot be served now, if any. With `all`, every group must be available.
fn not_ready_reasons(app: &App, all: bool) -> Vec<&'static str> {
    let mut reasons = Vec::new();
    if app.draining.load(Ordering::Acquire) {
        reasons.push("this node is draining or shutting down");
    }
    if !(if all { app.cluster.is_ready() } else { app.cluster.can_reach_any_shard() }) {
        reasons.push(match all {
            true => "at least one shard has no reachable leader with a quorum",
            false => "no shard has a reachable leader with a quorum",
        });
    }
    if app.cluster.is_joining() {
        reasons.push("this node is new, and waits until its replicas vote and those of unreachable nodes are replaced");
    } else if !app.cluster.has_caught_up() {
        reasons.push("this node has just started, and its replicas are catching up");
    }
    reasons
}

/// `GET /health/ready`. With `?all=1`, it checks every group.
pub async fn ready(app: Data<App>, request: HttpRequest) -> HttpResponse {
    let query = request.query_string().to_ascii_lowercase();
    let all = query.split('&').any(|pair| matches!(pair, "all" | "all=1" | "all=true" | "all=yes"));
    let reasons = not_ready_reasons(&app, all);
    if reasons.is_empty() {
        return HttpResponse::Ok().json(serde_json::json!({ "ready": true, "reasons": reasons }));
    }
    let body = serde_json::json!({ "ready": false, "reasons": reasons, "retry_after_ms": RETRY_AFTER_MS });
    HttpResponse::ServiceUnavailable().insert_header(retry_after(RETRY_AFTER_MS)).json(body)
}

/// `GET /metrics` on the client listener.
/// The HTTPS listener faces the internet, so it serves metrics only to listed networks.
pub async fn metrics(app: Data<App>, request: HttpRequest) -> HttpResponse {
    if app.metrics_allow.is_empty() && is_https(&request) {
        return refuse(ErrorCode::NotFound, "no such path");
    }
    if !can_read_metrics(&request, &app.metrics_allow, &app.trusted_proxies) {
        return refuse(ErrorCode::Forbidden, "your network may not read the metrics: add it to --metrics-allow");
    }
    render_metrics(app).await
}

/// Without `allowed` networks, only direct connections from private addresses may read the metrics.
fn can_read_metrics(request: &HttpRequest, allowed: &[IpNet], trusted_proxies: &[IpNet]) -> bool {
    let Some(address) = client_address::of(request, trusted_proxies) else { return false };
    let is_forwarded = client_address::is_forwarded(request);
    if allowed.is_empty() {
        return !is_forwarded && client_address::public_network(address).is_none();
    }
    // Behind a proxy that is not configured as trusted, the caller's real address is unknown.
    let is_hidden = is_forwarded && request.peer_addr().is_some_and(|peer| peer.ip().to_canonical() == address);
    !is_hidden && allowed.iter().any(|network| network.contains(&address))
}

/// All metrics, in the Prometheus text format.
pub async fn render_metrics(app: Data<App>) -> HttpResponse {
    crate::health::gauges::refresh(&app).await;
    metrics::gauge!("chat_cluster_ready").set(f64::from(u8::from(not_ready_reasons(&app, true).is_empty())));
    let text = app.metrics.render() + &node_base::telemetry::cpu_time::render();
    HttpResponse::Ok().content_type("text/plain; version=0.0.4; charset=utf-8").body(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::test::TestRequest;
    use std::net::SocketAddr;

    const PROXY: &str = "10.0.0.1";

    fn can_read(allowed: &[IpNet], peer: &str, header: Option<(&'static str, &'static str)>) -> bool {
        let mut request = TestRequest::default().peer_addr(SocketAddr::new(peer.parse().unwrap(), 4711));
        if let Some(header) = header {
            request = request.insert_header(header);
        }
        can_read_metrics(&request.to_http_request(), allowed, &[IpNet::new(PROXY.parse().unwrap(), 32).unwrap()])
    }

    #[test]
    fn metrics_refuse_public_and_forwarded_clients_by_default() {
        for peer in ["127.0.0.1", "::1", PROXY, "192.168.1.2", "100.64.0.3", "fd00::7", "::ffff:10.1.2.3"] {
            assert!(can_read(&[], peer, None), "{peer}");
            for header in
                [("x-forwarded-for", "10.1.2.3"), ("forwarded", "for=198.51.100.7"), ("x-real-ip", "198.51.100.7")]
            {
                assert!(!can_read(&[], peer, Some(header)), "{peer} {header:?}");
            }
        }
        for peer in ["198.51.100.7", "2001:db8::1", "::ffff:198.51.100.7"] {
            assert!(!can_read(&[], peer, None), "{peer}");
        }
    }

    #[test]
    fn listed_networks_replace_the_default() {
        let allowed = ["10.0.0.0/8".parse().unwrap(), "198.51.100.0/24".parse().unwrap()];
        assert!(can_read(&allowed, "198.51.100.7", None) && !can_read(&allowed, "192.168.1.2", None));
        assert!(can_read(&allowed, PROXY, Some(("x-forwarded-for", "198.51.100.7"))));
        assert!(!can_read(&allowed, PROXY, Some(("x-forwarded-for", "203.0.113.7"))));
        assert!(!can_read(&allowed, "10.0.0.2", Some(("x-forwarded-for", "198.51.100.7"))), "the proxy is not trusted");
    }
}
