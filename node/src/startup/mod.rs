//! Starts and stops a node process: its runtimes, listeners and background tasks.
//! Invariant: the cluster has a runtime of its own, and HTTP threads only hand work over to it.

pub mod config;
pub mod data_dir;
pub(crate) mod founding;
mod migration_notice;
pub(crate) mod setup_link_watch;
pub(crate) mod tasks;

use actix_web::middleware::from_fn;
use actix_web::web::Data;
use actix_web::{App as HttpApp, HttpServer};
use anyhow::Context;
use cluster::node::{ClusterNode, HandoverSummary, Join, NodeConfig, needs_migration};
use config::Config;
use data_dir::DataDir;
use migration_notice::MigrationNotice;
use node_backup::archive::retention::RetentionConfig;
use node_base::settings::{DRAIN_DURATION, DRAIN_RETRY, number};
use node_base::supervisor::supervise;
use node_base::telemetry::metric_recorder::Recorder;
use node_base::util::background::half_core_count;
use node_base::util::egress::Allowed;
use node_base::util::geo::GeoIp;
use node_base::util::secrets::{self, Secret};
use node_bots::Bots;
use node_listeners::clients;
use node_listeners::https::Https;
use node_search::Indexes;
use node_services::activity::RecentActivity;
use node_services::app::App;
use node_services::auth::login_limit::LoginLimit;
use node_services::extensions::Outbound;
use node_services::http::body_budget::{BodyBudget, limit_body};
use node_services::http::listener::{Capacity, KEEP_ALIVE, bind, security_headers};
use node_services::http::request_budget::RequestBudget;
use node_services::smtp::Mailer;
use node_sockets::calls::client::ClusterClient;
use node_sockets::push::{Hub, SocketLimits};
use node_sockets::rate_limits;
use parking_lot::Mutex;
use proto::log::command::{NodeAddress, NodeState};
use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tasks::Services;
use tokio::runtime::{Builder, Handle};

/// The assumed limit on open files if it cannot be queried.
const OPEN_FILES_LIMIT_DEFAULT: u64 = 1_024;
/// The maximum time from the signal until the replicas have stopped. The process has 10 s in total.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(8);
/// The period over which clients are disconnected when the node stops.
const SHUTDOWN_DRAIN_PERIOD: Duration = Duration::from_secs(1);
/// The timeout for moving the shard leaders to other nodes.
const LEADER_TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for writing the last erasures to the backup locations.
const ERASURE_LIST_TIMEOUT: Duration = Duration::from_secs(2);
/// An idle thread of the blocking pool ends after this time. The pool wakes its threads in turn, so with tokio's 10 s
/// the periodic work would keep hundreds alive after a peak, each with a stack and the allocators' caches.
const IDLE_THREAD_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs a node until it is stopped.
/// # Errors
/// The node cannot start. The message is one line.
pub fn run(config: Config) -> anyhow::Result<()> {
    config.validate()?;
    node_base::util::egress::OutboundProxy::install(config.parse_outbound_proxy()?);
    #[cfg(feature = "failpoints")]
    proto::testing::failpoints::arm_from_environment().map_err(anyhow::Error::msg)?;
    node_base::telemetry::init(&config.log).map_err(anyhow::Error::msg)?;
    // Lock before opening the ports, so that a second node started by mistake reports the directory, not a port
    // conflict.
    let _claim = open_data_dir(&config)?;
    tracing::debug!(?config, "starting");
    let capacity = capacity();
    let metrics = install_metrics()?;
    let geo = open_geo(config.geo_file.as_deref())?;
    let (clients, peers, admin) = (bind(config.listen)?, bind(config.peer_listen)?, bind(config.admin_listen)?);
    let https = Https::open(&config.https)?;
    let address = NodeAddress {
        peer: config.advertised(peers.local_addr()?),
        client: config.advertised(clients.local_addr()?),
        admin: config.advertised(admin.local_addr()?),
    };
    let runtime = Builder::new_multi_thread()
        .worker_threads(config.raft_threads.unwrap_or_else(half_core_count))
        .thread_name("raft")
        .thread_keep_alive(IDLE_THREAD_TIMEOUT)
        .enable_all()
        .build()?;
    let (handle, hub) = (runtime.handle().clone(), Hub::new(runtime.handle().clone()));
    hub.limit_sockets(SocketLimits { all: capacity.sockets, per_address: config.sockets_per_address });
    let token = match (saved_credential(&config), &config.admin_token_file) {
        (Some(kept), _) => kept,
        (None, Some(file)) => secrets::read_admin_token(file)?,
        (None, None) => secrets::mint_plain_token("admin")?,
    };
    // Save the token before founding the cluster. Otherwise a crash could leave a cluster whose token is lost.
    save_credential(&config.data_dir, &address.admin, &token)?;
    let allowed = Allowed::new(config.webhook_allow.clone());
    let outbound = Outbound::new(allowed.clone()).with_proxy(config.channel_proxy.as_ref().map(Secret::expose));
    let outbound = outbound.map_err(|error| anyhow::anyhow!("--channel-proxy {error}"))?;
    let mailer = Mailer::new(&config.smtp, &handle).map_err(anyhow::Error::msg)?;
    let aging = RetentionConfig::new(Duration::from_secs(config.retention_day_s), config.archive.as_deref())?;
    let archive = aging.archive.clone();
    let bots = Bots::new(Some(config.data_dir.clone()), allowed.clone());
    let activity = Arc::<RecentActivity>::default();
    let services = Services { allowed, mailer: mailer.clone(), aging, bots: bots.clone(), activity: activity.clone() };
    let notice = needs_migration(&config.data_dir).then(|| MigrationNotice::start([&clients, &admin])).transpose()?;
    let cluster = start_cluster(&config, address.clone(), peers, &handle, hub.clone(), &token, services)?;
    drop(notice);
    let app = Data::new(App {
        client: ClusterClient { cluster, runtime: handle },
        hub,
        activity,
        public_sites: Default::default(),
        draining: AtomicBool::new(false),
        logins: LoginLimit::default(),
        verified_password_hash: Mutex::default(),
        trusted_proxies: config.trusted_proxy.clone(),
        metrics,
        metrics_allow: config.metrics_allow.clone(),
        gauges: Default::default(),
        local_token: Mutex::new(token.hash()),
        backups: Default::default(),
        outbound,
        audit: Default::default(),
        bodies: BodyBudget::default(),
        streams: Default::default(),
        uploads: Default::default(),
        geo: Arc::new(geo),
        mailer,
        mailbox_limit: node_services::smtp::HourlyLimit::new(config.smtp.mails_per_hour),
        downloads: Default::default(),
        archive,
        this: Default::default(),
    });
    app.this.get_or_init(|| Arc::downgrade(&app.clone().into_inner()));
    tasks::start_watchers(&app, Duration::from_secs(config.retention_day_s));
    serve(&config, app.clone(), bots.into(), &address, (clients, https), admin, capacity)?;
    let reason = app.cluster.watch_shutdown().borrow().clone();
    runtime.shutdown_timeout(Duration::from_secs(1));
    reason.map_or(Ok(()), |reason| Err(anyhow::Error::msg(reason)))
}

fn install_metrics() -> anyhow::Result<Arc<Recorder>> {
    let recorder = node_base::telemetry::metrics::install()?;
    rate_limits::register_metrics();
    node_channels::register_metrics();
    Ok(recorder)
}

fn open_data_dir(config: &Config) -> anyhow::Result<DataDir> {
    let masters = node_backup::encryption::check(&config.encryption, &config.data_dir, config.token.as_ref())?;
    let claim = DataDir::claim(&config.data_dir)?;
    founding::check(config)?;
    node_backup::encryption::start(&config.encryption, &config.data_dir, masters)?;
    Ok(claim)
}

pub(crate) fn open_geo(file: Option<&Path>) -> anyhow::Result<GeoIp> {
    GeoIp::open(file).map_err(|error| anyhow::anyhow!("--geo-file {} {error}", file.unwrap_or(Path::new("")).display()))
}

/// Raises the limit of open files as far as the system allows, and computes how many clients that allows.
fn capacity() -> Capacity {
    // Every Linux allows at least the default.
    let files = rlimit::increase_nofile_limit(u64::MAX).unwrap_or(OPEN_FILES_LIMIT_DEFAULT);
    let capacity = Capacity::of(files);
    tracing::info!(files, sockets = capacity.sockets, "limits for open files and client connections");
    capacity
}

/// Prints the node's addresses, for people who start it by hand.
fn print_addresses(address: &NodeAddress) {
    println!(
        "everdesk {}: clients http://{} peers {} admin http://{}",
        env!("CARGO_PKG_VERSION"),
        address.client,
        address.peer,
        address.admin
    );
}

/// The file with the address and token of the admin API, for the commands on this machine.
pub(crate) const CREDENTIAL: &str = "admin.json";

fn start_cluster(
    config: &Config,
    address: NodeAddress,
    peers: TcpListener,
    handle: &Handle,
    hub: Arc<Hub>,
    token: &Secret,
    services: Services,
) -> anyhow::Result<Arc<ClusterNode>> {
    // Only founding a cluster uses the password. If that was interrupted, this start continues it.
    let password = secrets::mint_password()?;
    let (founding, addresses) = (password.clone(), address.clone());
    let join = config.join.clone().map(|address| Join {
        address,
        token: config.token.as_ref().map(|token| token.expose().to_owned()).unwrap_or_default(),
    });
    let node_config = NodeConfig {
        data_dir: config.data_dir.clone(),
        address,
        join,
        shards: config.shards,
        timings: config.timings(),
        compaction: cluster::config::Compaction { day: services.aging.day, ..Default::default() },
        database: config.database(),
        dead_after: Duration::from_secs(config.dead_after_s),
        zone: config.zone.clone(),
        from_snapshot: config.from_snapshot,
        admin_token: token.hash(),
    };
    peers.set_nonblocking(true)?;
    let bots = services.bots.clone();
    let indexes = Indexes::new(Some(config.data_dir.clone()));
    let make_hooks = tasks::start_with_hooks(hub.clone(), config.allow_drills, services, indexes);
    let make_hooks = move |node: std::sync::Weak<ClusterNode>| {
        node_base::isolation::follow(node.clone());
        make_hooks(node)
    };
    let started = handle.block_on(async move {
        let listener = tokio::net::TcpListener::from_std(peers)?;
        let password = move || secrets::hash_password(founding.expose()).map_err(|error| error.to_string());
        anyhow::Ok(ClusterNode::start(node_config, None, listener.into(), make_hooks, password).await?)
    });
    let node = started.with_context(|| format!("data directory {}", config.data_dir.display()))?;
    if node.founded() {
        handle.block_on(rate_limits::set_first_mode(&node, config.rate_limits));
    }
    founding::announce(&node, &config.data_dir, &addresses, &password, handle)?;
    hub.attach(&node);
    if node.founded() {
        hub.spawn(node_bots::seed_demo(bots));
    }
    Ok(node)
}

/// The token of an earlier start. It must not change, because the first node's token is valid on every node.
fn saved_credential(config: &Config) -> Option<Secret> {
    let text = std::fs::read_to_string(config.data_dir.join(CREDENTIAL)).ok()?;
    let body: serde_json::Value = serde_json::from_str(&text).ok()?;
    body["token"].as_str().filter(|token| !token.is_empty()).map(|token| Secret::new(token.to_owned()))
}

/// Saves the credential for the commands on this machine. Only the owner can read the file.
pub(crate) fn save_credential(dir: &Path, admin: &str, token: &Secret) -> anyhow::Result<()> {
    let body = serde_json::json!({ "url": format!("http://{admin}"), "token": token.expose() });
    Ok(cluster::atomic_file::replace(dir, CREDENTIAL, &[body.to_string().as_bytes()])?)
}

fn admin_server(app: Data<App>, listener: TcpListener, allow_drills: bool) -> std::io::Result<actix_web::dev::Server> {
    let shared = Data::new(node_admin::api::Shared::new(allow_drills));
    // A separate request budget keeps this listener available when the clients' budget is exhausted.
    let requests = Data::new(RequestBudget::new(&app.trusted_proxies, 0));
    let server = HttpServer::new(move || {
        HttpApp::new()
            .app_data(app.clone())
            .app_data(shared.clone())
            .app_data(requests.clone())
            .wrap(from_fn(limit_body))
            .wrap(from_fn(node_services::http::cors::allow_operators_pages))
            .wrap(from_fn(security_headers))
            .configure(node_admin::api::configure)
    });
    let server = server.workers(1).keep_alive(KEEP_ALIVE).disable_signals().shutdown_timeout(1);
    Ok(server.listen(listener)?.run())
}

fn serve(
    config: &Config,
    app: Data<App>,
    bots: Data<Bots>,
    address: &NodeAddress,
    clients: (TcpListener, Option<Https>),
    admin: TcpListener,
    capacity: Capacity,
) -> anyhow::Result<()> {
    let workers = config.http_workers.unwrap_or_else(half_core_count);
    let data_dir = config.data_dir.clone();
    let system = actix_web::rt::System::new();
    system.block_on(async move {
        // Install the handlers before the node reports that it is ready. Until then, a signal ends the process like a
        // crash.
        let signalled = catch_signals().context("cannot install signal handlers")?;
        print_addresses(address);
        let threads = (workers, capacity.per_worker(workers));
        if let Some(address) = config.grpc_listen {
            node_admin::grpc::start(app.clone(), address, clients.1.is_some())?;
        }
        let requests = Data::new(RequestBudget::new(&app.trusted_proxies, config.sockets_per_address));
        let server = clients::start(&app, &bots, requests, clients, threads)?;
        let admin = admin_server(app.clone(), admin, config.allow_drills)?;
        let (stop_clients, stop_admin) = (server.handle(), admin.handle());
        let state_watcher = actix_web::rt::spawn(supervise("drain", app.clone(), watch_desired_state));
        tasks::start_on_main_thread(&app, data_dir, config.load_shedding.clone());
        let stopping = async {
            tokio::select! {
                () = signalled => tracing::info!("stopping"),
                () = removed(&app) => tracing::warn!("this node was removed from the cluster and is shutting down"),
                () = wait_for_forced_stop(&app) => {}
            }
            let deadline = tokio::time::Instant::now() + SHUTDOWN_TIMEOUT;
            // A node that is stopping must not be returned to service.
            state_watcher.abort();
            app.draining.store(true, Ordering::Release);
            let cluster = app.cluster.clone();
            let handover =
                app.on_cluster_runtime(async move { cluster.hand_over(LEADER_TRANSFER_TIMEOUT, true).await }).await;
            if let Some(HandoverSummary { moved, kept }) = handover {
                tracing::info!(moved, kept, "transferred shard leadership");
            }
            app.hub.drain(drain_retry(&app), SHUTDOWN_DRAIN_PERIOD).await;
            stop_clients.stop(true).await;
            stop_admin.stop(true).await;
            let cluster = app.cluster.clone();
            app.on_cluster_runtime(async move {
                tokio::time::timeout(ERASURE_LIST_TIMEOUT, node_backup::backup::flush(&cluster)).await
            })
            .await;
            let cluster = app.cluster.clone();
            let stopped = app
                .on_cluster_runtime(async move { tokio::time::timeout_at(deadline, cluster.stop()).await.is_ok() })
                .await;
            if stopped != Some(true) {
                tracing::warn!("the replicas did not stop in time; the next start replays their logs");
            }
        };
        let (clients, admin, ()) = futures_util::future::join3(server, admin, stopping).await;
        clients?;
        admin?;
        anyhow::Ok(())
    })
}

/// How long clients are asked to wait before they connect to another node.
fn drain_retry(app: &App) -> Duration {
    Duration::from_millis(number(&app.cluster, DRAIN_RETRY))
}

async fn wait_for_forced_stop(app: &App) {
    let mut end = app.cluster.watch_shutdown();
    if end.wait_for(Option::is_some).await.is_err() {
        std::future::pending::<()>().await;
    }
}

async fn removed(app: &App) {
    let mut desired = app.cluster.watch_desired_state();
    if desired.wait_for(|state| *state == NodeState::Removed).await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Disconnects the clients while this node is being drained, and accepts them again afterwards.
async fn watch_desired_state(app: Data<App>) {
    let mut desired = app.cluster.watch_desired_state();
    // Handle the current state too: a drained node that restarts sees no change.
    desired.mark_changed();
    while desired.changed().await.is_ok() {
        let should_drain = *desired.borrow_and_update() != NodeState::Active;
        let was_draining = app.draining.swap(should_drain, Ordering::AcqRel);
        if should_drain && !was_draining {
            let over = Duration::from_secs(number(&app.cluster, DRAIN_DURATION));
            app.hub.drain(drain_retry(&app), over).await;
        }
    }
}

/// Catches SIGTERM and SIGINT from now on. The future ends with the first of them.
fn catch_signals() -> std::io::Result<impl Future<Output = ()>> {
    use tokio::signal::unix::{SignalKind, signal};
    let (mut term, mut int) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    Ok(async move {
        tokio::select! {
            _ = term.recv() => {}
            _ = int.recv() => {}
        }
    })
}
