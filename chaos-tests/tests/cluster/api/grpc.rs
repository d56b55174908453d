//! Tests of the configuration service over gRPC. `make grpc-test` also uses it with grpcurl and TLS.

use crate::requests::call;
use crate::support::{add_account, admin_call, create_key};
use anyhow::{Context, ensure};
use futures_util::future::{BoxFuture, join_all};
use grpc::config_service_client::ConfigServiceClient;
use grpc::{Config, GetRequest, PutRequest, Scope, WatchRequest};
use harness::cluster::{Cluster, SITE};
use harness::person::DEFAULT_TIMEOUT;
use harness::wait;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use serde_json::json;
use std::task::Poll;
use tonic::body::Body;
use tonic::{Code, Status, Streaming};

const NODE_ARGS: [&str; 4] = ["--grpc-listen", "127.0.0.1:0", "--shards", "1"];
const SETTING: &str = "drain_over_s";

/// A connection that adds a token to each call.
#[derive(Clone)]
struct Channel(http2::SendRequest<Body>, hyper::header::HeaderValue);

impl tonic::codegen::Service<hyper::Request<Body>> for Channel {
    type Response = hyper::Response<hyper::body::Incoming>;
    type Error = hyper::Error;
    type Future = BoxFuture<'static, hyper::Result<Self::Response>>;

    fn poll_ready(&mut self, task: &mut std::task::Context<'_>) -> Poll<hyper::Result<()>> {
        self.0.poll_ready(task)
    }

    fn call(&mut self, mut request: hyper::Request<Body>) -> Self::Future {
        request.headers_mut().insert("authorization", self.1.clone());
        Box::pin(self.0.send_request(request))
    }
}

struct Client {
    service: ConfigServiceClient<Channel>,
    channel: Channel,
    scope: i32,
    _connection: tokio::task::JoinSet<hyper::Result<()>>,
}

impl Client {
    async fn connect(cluster: &Cluster, node: u64, token: &str, scope: Scope) -> anyhow::Result<Client> {
        let log = std::fs::read_to_string(&cluster.node(node).log)?;
        let address = log.lines().find_map(|line| line.strip_prefix("gRPC on ")).context("no gRPC address")?;
        let socket = TokioIo::new(tokio::net::TcpStream::connect(address).await?);
        let (sender, connection) = http2::handshake(TokioExecutor::new(), socket).await?;
        let channel = Channel(sender, format!("Bearer {token}").parse()?);
        let service = ConfigServiceClient::with_origin(channel.clone(), format!("http://{address}").parse()?);
        Ok(Client { service, channel, scope: scope.into(), _connection: [connection].into_iter().collect() })
    }

    async fn get(&self) -> Result<Config, Status> {
        Ok(self.service.clone().get(GetRequest { scope: self.scope }).await?.into_inner())
    }

    async fn put(&self, seen: &Config, values: &[(&str, &str)]) -> Result<Config, Status> {
        let values = values.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
        Ok(self
            .service
            .clone()
            .put(PutRequest { scope: self.scope, expected_revision: seen.revision.clone(), values })
            .await?
            .into_inner())
    }

    async fn watch(&self) -> Result<Streaming<Config>, Status> {
        Ok(self.service.clone().watch(WatchRequest { scope: self.scope }).await?.into_inner())
    }
}

fn code<T>(result: Result<T, Status>) -> Code {
    result.map_or_else(|status| status.code(), |_| Code::Ok)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stale_put_changes_nothing() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &NODE_ARGS).await?;
    let client = Client::connect(&cluster, 1, &cluster.admin_token()?, Scope::Cluster).await?;
    let stale = client.get().await?;
    admin_call(&cluster, "PUT", "/admin/v1/settings/drain_over_s", &json!({ "value": "7" })).await?;
    let seen = client.get().await?;
    ensure!(code(client.put(&stale, &[(SETTING, "8")]).await) == Code::Aborted);
    ensure!(code(client.put(&seen, &[(SETTING, "8"), ("rate_limits", "maybe")]).await) == Code::InvalidArgument);
    ensure!(code(client.put(&seen, &[("setup_link", "")]).await) == Code::InvalidArgument);
    ensure!(code(client.put(&seen, &[(SETTING, &"8".repeat(70_000))]).await) == Code::OutOfRange);
    ensure!(client.get().await? == seen && seen.values[SETTING] == "7");
    let racing = join_all((0..8).map(|_| client.put(&seen, &[(SETTING, "")]))).await;
    ensure!(racing.iter().flatten().count() == 1 && client.get().await?.values[SETTING] == "5", "{racing:?}");
    let log = call(&cluster.node(1).admin, &cluster.admin_token()?, "GET", "/admin/v1/audit?limit=200", None).await?;
    ensure!(log.text().contains(r#"Put {\"setting.drain_over_s\":[\"7\",\"5\"]}"#), "{}", log.text());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_watch_ends_at_the_newest_revision_after_a_failover() -> anyhow::Result<()> {
    let mut cluster = Cluster::start_with(3, &NODE_ARGS).await?;
    let status = cluster.overview().await?;
    let leader =
        status.shards.iter().find(|shard| shard.shard == 0).and_then(|meta| meta.leader).context("no meta leader")?;
    let client = Client::connect(&cluster, leader % 3 + 1, &cluster.admin_token()?, Scope::Cluster).await?;
    let mut watch = client.watch().await?;
    client.put(&client.get().await?, &[(SETTING, "6")]).await?;
    cluster.process(leader).context("no process")?.kill();
    let newest = wait::until("a put succeeds", DEFAULT_TIMEOUT, async || {
        client.put(&client.get().await.ok()?, &[(SETTING, "7")]).await.ok()
    })
    .await?;
    let mut seen = Vec::new();
    while seen.last() != Some(&newest) {
        seen.push(tokio::time::timeout(DEFAULT_TIMEOUT, watch.message()).await??.context("the watch has ended")?);
    }
    ensure!(seen.is_sorted_by_key(|config| &config.values[SETTING]), "{seen:?}");
    cluster.process((leader + 1) % 3 + 1).context("no process")?.kill();
    ensure!(code(client.put(&newest, &[(SETTING, "8")]).await) == Code::Unavailable);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn calls_use_the_permissions_and_audit_log_of_the_http_api() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &NODE_ARGS).await?;
    let (node, (_, owner)) = (&cluster.node(1).client, add_account(&cluster, SITE, "olga", "owner").await?);
    let created =
        admin_call(&cluster, "POST", "/admin/v1/api-tokens", &json!({ "name": "m", "role": "monitor" })).await?;
    let (monitor, key) = (
        created["token"].as_str().context("no token")?,
        create_key(node, &owner, "k", &["desk:read", "settings:write"]).await?,
    );
    for (token, scope) in [("x", Scope::Cluster), (&key, Scope::Cluster), (monitor, Scope::Site)] {
        let client = Client::connect(&cluster, 1, token, scope).await?;
        let codes =
            [code(client.get().await), code(client.watch().await), code(client.put(&Config::default(), &[]).await)];
        ensure!(codes == [Code::Unauthenticated; 3], "{scope:?}: {codes:?}");
    }
    let client = Client::connect(&cluster, 1, monitor, Scope::Cluster).await?;
    let mut watch = client.watch().await?;
    let seen = watch.message().await?.context("no first message")?;
    ensure!(code(client.put(&seen, &[(SETTING, "8")]).await) == Code::PermissionDenied);
    admin_call(&cluster, "DELETE", "/admin/v1/api-tokens/m", &json!({})).await?;
    ensure!(code(tokio::time::timeout(DEFAULT_TIMEOUT, watch.message()).await?) == Code::Unauthenticated);

    let site = Client::connect(&cluster, 1, &key, Scope::Site).await?;
    let seen = site.get().await?;
    ensure!(code(site.put(&seen, &[("retention_days", "1")]).await) == Code::PermissionDenied);
    ensure!(
        code(site.put(&seen, &[("identity", "required"), ("login_max_days", "99999")]).await) == Code::InvalidArgument
    );
    ensure!(site.get().await? == seen);
    let mut expected = seen.values.clone();
    expected.insert("identity".into(), "required".into());
    ensure!(site.put(&seen, &[("identity", "required")]).await?.values == expected);
    ensure!(call(node, &owner, "GET", "/v1/settings", None).await?.text().contains("required"));
    let log = call(node, &owner, "GET", "/v1/audit", None).await?.text();
    ensure!(log.contains(r#"ConfigService/Put {\"identity\":[\"optional\",\"required\"]}"#), "{log}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deeply_nested_request_is_refused() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &NODE_ARGS).await?;
    let mut client = Client::connect(&cluster, 1, &cluster.admin_token()?, Scope::Cluster).await?;
    // Each byte starts a group in an unknown field.
    let message = [&[0][..], &60_000_u32.to_be_bytes(), &[0x7b; 60_000]].concat();
    let body = Body::new(http_body_util::Full::new(bytes::Bytes::from(message)));
    let request = hyper::Request::post("http://node/everdesk.config.v1.ConfigService/Get").body(body)?;
    let status = Status::from_header_map(client.channel.0.send_request(request).await?.headers());
    ensure!(status.as_ref().is_some_and(|status| status.message().contains("recursion limit")), "{status:?}");
    Ok(client.get().await.map(drop)?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn call_with_too_many_headers_is_refused() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &NODE_ARGS).await?;
    let client = Client::connect(&cluster, 1, &cluster.admin_token()?, Scope::Cluster).await?;
    for (headers, expected) in [(200, Code::ResourceExhausted), (80, Code::Ok)] {
        let mut request = tonic::Request::new(GetRequest { scope: client.scope });
        for _ in 0..headers {
            request.metadata_mut().append("x", "a".parse()?);
        }
        ensure!(code(client.service.clone().get(request).await) == expected, "{headers} headers");
    }
    Ok(())
}
