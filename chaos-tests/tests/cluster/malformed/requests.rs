//! Tests malformed HTTP requests to the listeners for clients and for administrators.

use anyhow::{Context, ensure};
use futures_util::future::join_all;
use harness::cluster::Cluster;
use harness::http::{Answer, Connection, header};
use serde_json::{Value, json};

use super::{Report, check_still_serves};

/// The maximum body size for clients and for administrators, in bytes.
const CLIENT_BODY_MAX: usize = 16 << 10;
const ADMIN_BODY_MAX: usize = 256 << 10;
/// The number of failed logins that one name may have per minute.
const FAILURES_MAX: usize = 10;
const PASSWORD: &str = "correct horse battery staple";

/// A case has a name, a method and path, extra headers, a body, and the expected response. `Content-Length` is added.
type Case = (&'static str, &'static str, &'static str, &'static str, &'static str);

const JSON: &str = "Content-Type: application/json\r\n";
const UPGRADE: &str = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\n";
const LOGIN: &str = "POST /v1/agents/login";
const VISITORS: &str = "POST /v1/sites/demo/visitors";

const FOR_CLIENTS: &[Case] = &[
    ("an unknown path", "GET /v2/everything", "", "", "404 not_found: no such path"),
    ("a path traversal", "GET /demo/../../etc/passwd", "", "", "404 not_found: no such path"),
    ("an unknown page", "GET /demo/none.js", "", "", "404 not_found: no such path"),
    ("an unknown site", "POST /v1/sites/nowhere/visitors", "", "", "404 not_found: no such site"),
    ("a site that is not UTF-8", "POST /v1/sites/%ff%00/visitors", "", "", "404 not_found: no such site"),
    ("visitors with GET", "GET /v1/sites/demo/visitors", "", "", "405 method_not_allowed: use POST"),
    ("visitors with plain text", VISITORS, JSON, "hello", "400 malformed: the body is not valid JSON"),
    ("visitors with a list", VISITORS, JSON, "[]", "400 bad_request: the body must be an object"),
    ("visitors with a form", VISITORS, "", "a=b", "415 unsupported_media: the body must be application/json"),
    ("a login with PUT", "PUT /v1/agents/login", JSON, "{}", "405 method_not_allowed: use POST"),
    ("a login without a body", LOGIN, JSON, "", "400 malformed: the body is not valid JSON"),
    ("a login that is cut off", LOGIN, JSON, r#"{"site":"demo","na"#, "400 malformed: the body is not valid JSON"),
    (
        "a login without a password",
        LOGIN,
        JSON,
        r#"{"site":"demo","name":"ann"}"#,
        "400 bad_request: a field is missing or has the wrong type",
    ),
    (
        "a login with a number as password",
        LOGIN,
        JSON,
        r#"{"site":"demo","name":"ann","password":1}"#,
        "400 bad_request: a field is missing or has the wrong type",
    ),
    (
        "a login as plain text",
        LOGIN,
        "Content-Type: text/plain\r\n",
        r#"{"site":"demo","name":"ann","password":"x"}"#,
        "415 unsupported_media: the body must be application/json",
    ),
    (
        "a login with a wrong password",
        LOGIN,
        JSON,
        r#"{"site":"demo","name":"ann","password":"x"}"#,
        "401 unauthorized: incorrect username or password",
    ),
    (
        "a login with an unknown name",
        LOGIN,
        JSON,
        r#"{"site":"demo","name":"nobody","password":"x"}"#,
        "401 unauthorized: incorrect username or password",
    ),
    (
        "a login at an unknown site",
        LOGIN,
        JSON,
        r#"{"site":"nowhere","name":"ann","password":"x"}"#,
        "401 unauthorized: incorrect username or password",
    ),
    ("a socket with POST", "POST /v1/ws", "", "", "405 method_not_allowed: use GET"),
    ("a callback of an unknown channel", "POST /v1/channels/demo/none", JSON, "{}", "404 no such channel"),
    ("a callback of an unknown site", "GET /v1/channels/nowhere", "", "", "404 no such channel"),
    (
        "a socket without the subprotocol",
        "GET /v1/ws",
        UPGRADE,
        "",
        "400 bad_request: the client must request the WebSocket subprotocol everdesk.v1.json",
    ),
    ("readiness with POST", "POST /health/ready", "", "", "405 method_not_allowed: use GET"),
    ("the metrics with DELETE", "DELETE /metrics", "", "", "405 method_not_allowed: use GET"),
];

/// Name, headers in addition to the subprotocol, and part of the message.
const HANDSHAKES: &[(&str, &str, &str)] = &[
    ("a socket without an upgrade", "", "400 bad_request: invalid WebSocket handshake: "),
    (
        "a socket with WebSocket version 6",
        "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: AAAA\r\nSec-WebSocket-Version: 6\r\n",
        "400 bad_request: invalid WebSocket handshake: ",
    ),
    (
        "a socket without a key",
        "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n",
        "400 bad_request: invalid WebSocket handshake: ",
    ),
];

/// Input that is not HTTP reaches no route, and gets a status without a body.
const NOT_HTTP: &[(&str, &str, &str)] = &[
    ("an invalid request line", "hello there\r\n\r\n", "400"),
    ("a non-numeric length", "POST /v1/agents/login HTTP/1.1\r\nHost: x\r\nContent-Length: ten\r\n\r\n", "400"),
    (
        "two lengths",
        "POST /v1/agents/login HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\nContent-Length: 3\r\n\r\n{}",
        "400",
    ),
];

#[tokio::test]
async fn malformed_client_requests_get_a_status_and_an_error_code() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    cluster.add_agent("ann", PASSWORD).await?;
    let addr = &cluster.node(1).client;
    let mut report = Report::new("HTTP for clients");
    for &(name, line, headers, body, expected) in FOR_CLIENTS {
        report.expect_eq(name, expected, call(addr, line, headers, body).await.map(|response| describe(&response)));
    }
    for &(name, headers, expected) in HANDSHAKES {
        let headers = format!("{headers}Sec-WebSocket-Protocol: everdesk.v1.json\r\n");
        let got = call(addr, "GET /v1/ws", &headers, "").await;
        report.expect_contains(name, expected, got.map(|response| describe(&response)));
    }
    for &(name, bytes, expected) in NOT_HTTP {
        let got = Connection::open(addr).await?.raw(bytes.as_bytes()).await;
        report.expect_eq(name, expected, got.map(|response| response.status.to_string()));
    }
    let large = format!(r#"{{"site":"demo","name":"ann","password":"{}"}}"#, "x".repeat(CLIENT_BODY_MAX));
    let too_large = "413 too_large: the body is too large";
    for (name, line) in [("a login above 16 KiB", LOGIN), ("visitors above 16 KiB", VISITORS)] {
        report.expect_eq(name, too_large, call(addr, line, JSON, &large).await.map(|response| describe(&response)));
    }
    let chunked = format!(
        "{LOGIN} HTTP/1.1\r\nHost: x\r\n{JSON}Transfer-Encoding: chunked\r\n\r\n{:x}\r\n{large}\r\n0\r\n\r\n",
        large.len()
    );
    let got = Connection::open(addr).await?.raw(chunked.as_bytes()).await;
    report.expect_eq("a login above 16 KiB in chunks", too_large, got.map(|response| describe(&response)));
    let bomb = format!(r#"{{"x":{}"#, "[".repeat(CLIENT_BODY_MAX - 5));
    let bomb = call(addr, LOGIN, JSON, &bomb).await;
    report.expect_eq(
        "deeply nested JSON",
        "400 malformed: the body is not valid JSON",
        bomb.map(|response| describe(&response)),
    );
    report.expect_eq(
        "many concurrent logins",
        "401 unauthorized: incorrect username or password",
        concurrent_logins(addr).await,
    );
    report.expect_eq(
        "an eleventh wrong password",
        "429 rate_limited: too many failed logins",
        login_after_failures(addr).await,
    );
    check_still_serves(&cluster).await?;
    report.finish(10)
}

/// Sends more logins at once than the node verifies concurrently. Each must wait for its turn.
async fn concurrent_logins(addr: &str) -> anyhow::Result<String> {
    let logins = (0..24).map(|number| async move {
        let body = json!({"site": "demo", "name": format!("crowd-{number}"), "password": "x"}).to_string();
        call(addr, LOGIN, JSON, &body).await
    });
    let answers: Vec<Answer> = join_all(logins).await.into_iter().collect::<anyhow::Result<_>>()?;
    let unexpected = answers.iter().find(|response| response.status != 401);
    Ok(describe(unexpected.or(answers.first()).context("no login response")?))
}

/// Returns the response to the correct password after ten wrong ones, and checks that another name can still log in.
async fn login_after_failures(addr: &str) -> anyhow::Result<String> {
    let login = |name: &str, password: &str| json!({"site": "demo", "name": name, "password": password}).to_string();
    for _ in 0..FAILURES_MAX {
        let response = call(addr, LOGIN, JSON, &login("guessed", "x")).await?;
        ensure!(response.status == 401, "a wrong password gets {}", describe(&response));
    }
    let response = call(addr, LOGIN, JSON, &login("guessed", PASSWORD)).await?;
    let other = call(addr, LOGIN, JSON, &login("ann", PASSWORD)).await?;
    ensure!(other.status == 200, "another name gets {}", describe(&other));
    check_retry_after(&response, 1_000..=60_000)?;
    Ok(describe(&response))
}

/// Checks that the body and the header give the same retry delay.
fn check_retry_after(response: &Answer, wait_ms: std::ops::RangeInclusive<u64>) -> anyhow::Result<()> {
    let body: Value = serde_json::from_slice(&response.body)?;
    let retry_after_ms =
        body["error"]["retry_after_ms"].as_u64().with_context(|| format!("no retry_after_ms in {body}"))?;
    ensure!(wait_ms.contains(&retry_after_ms), "retry_after_ms is {retry_after_ms}");
    let seconds: u64 = header(&response.head, "retry-after").context("no Retry-After")?.parse()?;
    ensure!(seconds == retry_after_ms.div_ceil(1000), "{retry_after_ms} ms in the body, {seconds} s in the header");
    Ok(())
}

const SITES: &str = "POST /admin/v1/sites";
const AGENTS: &str = "POST /admin/v1/agents";
const NODE_1: &str = "PUT /admin/v1/nodes/n1/state";
const DENIED: &str = "401 a valid bearer token is required";

const UNAUTHENTICATED: &[Case] = &[
    ("no bearer", "GET /admin/v1/cluster", "", "", DENIED),
    ("a wrong bearer", "GET /admin/v1/cluster", "Authorization: Bearer admin.x\r\n", "", DENIED),
    ("another scheme", "GET /admin/v1/cluster", "Authorization: Basic YTpi\r\n", "", DENIED),
    ("no bearer and an unknown path", "GET /admin/v1/none", "", "", DENIED),
    ("no bearer and a malformed body", SITES, JSON, "{", DENIED),
    ("no bearer and a node's state", NODE_1, JSON, r#"{"state":"draining"}"#, DENIED),
];

const FOR_ADMINS: &[Case] = &[
    ("an unknown path", "GET /admin/v1/none", "", "", "404 no such path"),
    ("the wrong method", "DELETE /admin/v1/cluster", "", "", "405 use GET"),
    ("the wrong method for a node", "GET /admin/v1/nodes/n1/state", "", "", "405 use PUT"),
    ("an unknown node", "PUT /admin/v1/nodes/9/state", JSON, r#"{"state":"active"}"#, "404 no such node"),
    ("an unknown state", NODE_1, JSON, r#"{"state":"tired"}"#, "400 state: unknown variant `tired`"),
    ("an internal state", NODE_1, JSON, r#"{"state":"removed"}"#, "400 state: unknown variant"),
    (
        "draining the only node",
        NODE_1,
        JSON,
        r#"{"state":"draining"}"#,
        "422 no other node is available to serve clients",
    ),
    ("a site as plain text", SITES, "", "{}", "415 the body must be application/json"),
    ("a site that is not JSON", SITES, JSON, "{", "400 Json deserialize error: EOF while parsing"),
    ("a site without a name", SITES, JSON, "{}", "400 missing field `name`"),
    ("a site with an unknown field", SITES, JSON, r#"{"name":"a","b":1}"#, "400 unknown field `b`"),
    (
        "a site with an empty name",
        SITES,
        JSON,
        r#"{"name":""}"#,
        "422 the site name must be 1 to 64 letters, digits or -_.@",
    ),
    (
        "an agent of an unknown site",
        AGENTS,
        JSON,
        r#"{"site":"nowhere","name":"ann","password":"long enough"}"#,
        "422 no such site",
    ),
    (
        "an agent name with spaces",
        AGENTS,
        JSON,
        r#"{"site":"demo","name":"a n n","password":"long enough"}"#,
        "422 the agent name must be 1 to 64 letters, digits or -_.@",
    ),
    (
        "an agent with a short password",
        AGENTS,
        JSON,
        r#"{"site":"demo","name":"ann","password":"short"}"#,
        "422 a password must have at least 8 characters and at most 1024 bytes",
    ),
];

#[tokio::test]
async fn malformed_admin_requests_get_a_problem_response() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).admin;
    let bearer = format!("Authorization: Bearer {}\r\n", cluster.admin_token()?);
    let mut report = Report::new("HTTP for administration");
    for &(name, line, headers, body, expected) in UNAUTHENTICATED {
        report.expect_eq(name, expected, call(addr, line, headers, body).await.map(|response| describe(&response)));
    }
    for &(name, line, headers, body, expected) in FOR_ADMINS {
        let got = call(addr, line, &format!("{bearer}{headers}"), body).await;
        report.expect_contains(name, expected, got.map(|response| describe(&response)));
    }
    let large = format!(r#"{{"name":"{}"}}"#, "x".repeat(ADMIN_BODY_MAX));
    let got = call(addr, SITES, &format!("{bearer}{JSON}"), &large).await.map(|response| describe(&response));
    report.expect_eq("a site above 256 KiB", "413 the body is larger than 262144 bytes", got);
    check_still_serves(&cluster).await?;
    report.finish(10)
}

async fn call(addr: &str, line: &str, headers: &str, body: &str) -> anyhow::Result<Answer> {
    let request = format!("{line} HTTP/1.1\r\nHost: {addr}\r\n{headers}Content-Length: {}\r\n\r\n{body}", body.len());
    Connection::open(addr).await?.raw(request.as_bytes()).await
}

/// Formats a response as `status code: message` for clients, or as `status detail` for administrators.
fn describe(response: &Answer) -> String {
    let Ok(body) = serde_json::from_slice::<Value>(&response.body) else {
        return format!("{} {:?}", response.status, response.text());
    };
    let text = |part: &Value| part.as_str().map(str::to_owned);
    let error = &body["error"];
    let summary = match (text(&error["code"]), text(&error["message"]), text(&body["detail"])) {
        (Some(code), Some(message), _) => format!("{code}: {message}"),
        (_, _, Some(detail)) => detail,
        _ => body.to_string(),
    };
    format!("{} {summary}", response.status)
}
