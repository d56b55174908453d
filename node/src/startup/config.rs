//! The settings of `everdesk start`; clap reads them from flags, the environment and the configuration file.
//! Invariant: settings that passed `validate` need no second check, and the debug output shows no secret.

use cluster::config::{RaftTimings, SHARDS_MAX};
use node_backup::encryption::EncryptionSettings;
use node_base::settings::ZONE_BYTES_MAX;
use node_base::telemetry::LogConfig;
use node_base::util::addresses::{listen_address, network};
use node_base::util::egress::AllowedNet;
use node_base::util::secrets::Secret;
use node_listeners::https::HttpsSettings;
use node_services::health::memory;
use node_services::smtp::SmtpSettings;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;
use storage::{CACHE_MIB_MIN, RocksOptions};

/// The maximum number of threads of one kind.
const THREADS_MAX: usize = 256;
/// The largest database cache, in MiB.
const CACHE_MIB_MAX: usize = 1 << 20;

/// Start a node. The first start creates a cluster, or joins one if you pass `--join`. Later starts resume from the data directory.
#[derive(Debug, Clone, clap::Args)]
pub struct Config {
    /// TOML file with a key for any of the other flags. Flags and environment variables take precedence over it.
    #[arg(long = "config", env = "EVERDESK_CONFIG", help_heading = "General", value_name = "FILE")]
    pub config_file: Option<PathBuf>,
    /// Directory for this node's data and for the admin token that the other commands use.
    #[arg(long, env = "EVERDESK_DATA_DIR", help_heading = "Data", default_value = "./data")]
    pub data_dir: PathBuf,
    /// Address to listen on for HTTP and WebSocket clients. Port 0 picks a free port.
    #[arg(long, env = "EVERDESK_LISTEN", help_heading = "Network", value_name = "IP:PORT", value_parser = listen_address, default_value = "127.0.0.1:8080")]
    pub listen: SocketAddr,
    /// Address for connections from the other nodes.
    #[arg(long, env = "EVERDESK_PEER_LISTEN", help_heading = "Network", value_name = "IP:PORT", value_parser = listen_address, default_value = "127.0.0.1:7080")]
    pub peer_listen: SocketAddr,
    /// Address for the admin API.
    #[arg(long, env = "EVERDESK_ADMIN_LISTEN", help_heading = "Network", value_name = "IP:PORT", value_parser = listen_address, default_value = "127.0.0.1:9080")]
    pub admin_listen: SocketAddr,
    /// Address for the gRPC configuration service. It uses the HTTPS certificate; without one, the address must be loopback. Off by default.
    #[arg(long, env = "EVERDESK_GRPC_LISTEN", help_heading = "Network", value_name = "IP:PORT", value_parser = listen_address)]
    pub grpc_listen: Option<SocketAddr>,
    /// Peer address of any node in the cluster to join. Ignored if the data directory already belongs to a cluster.
    #[arg(long, env = "EVERDESK_JOIN", help_heading = "Cluster", value_name = "HOST:PEERPORT", requires = "token")]
    pub join: Option<String>,
    /// Join token, from `everdesk token create`.
    #[arg(long, env = "EVERDESK_TOKEN", help_heading = "Cluster", hide_env_values = true)]
    pub token: Option<Secret>,
    /// Number of data shards in a new cluster. It cannot be changed later.
    #[arg(long, env = "EVERDESK_SHARDS", help_heading = "Cluster", default_value_t = 6)]
    pub shards: u32,
    /// Whether a new cluster enforces its rate limits. To change this later, use the setting `rate_limits`.
    #[arg(
        long,
        env = "EVERDESK_RATE_LIMITS",
        help_heading = "Security",
        value_name = "MODE",
        value_enum,
        default_value = "enforce"
    )]
    pub rate_limits: node_sockets::rate_limits::Mode,
    /// Load shedding level of this node: measured (auto), or pinned. The setting `load_shedding` overrides it.
    #[arg(
        long,
        env = "EVERDESK_LOAD_SHEDDING",
        help_heading = "Tuning",
        value_name = "LEVEL",
        value_parser = node_base::shedding::MODES,
        default_value = "auto"
    )]
    pub load_shedding: String,
    /// Interval between leader heartbeats, in milliseconds.
    #[arg(long, env = "EVERDESK_HEARTBEAT_MS", help_heading = "Tuning", default_value_t = 100)]
    pub heartbeat_ms: u64,
    /// Minimum election timeout, in milliseconds: how long followers wait for a heartbeat before they elect a new leader.
    #[arg(long, env = "EVERDESK_ELECTION_MIN_MS", help_heading = "Tuning", default_value_t = 300)]
    pub election_min_ms: u64,
    /// Maximum election timeout, in milliseconds.
    #[arg(long, env = "EVERDESK_ELECTION_MAX_MS", help_heading = "Tuning", default_value_t = 600)]
    pub election_max_ms: u64,
    /// Seconds until an unreachable node is considered dead and its replicas move to other nodes.
    #[arg(long, env = "EVERDESK_DEAD_AFTER_S", help_heading = "Cluster", default_value_t = 300)]
    pub dead_after_s: u64,
    /// Failure zone of this machine, e.g. its rack or data center. A shard's replicas are spread across zones.
    #[arg(long, env = "EVERDESK_ZONE", help_heading = "Cluster", default_value = "")]
    pub zone: String,
    /// The data directory may come from a disk snapshot. Each replica then waits for the other replicas of its shard before it votes. A node does this by itself if it recognizes a copy, but it cannot recognize an in-place rollback or a clone without a new volume ID.
    #[arg(long, env = "EVERDESK_FROM_SNAPSHOT", help_heading = "Cluster")]
    pub from_snapshot: bool,
    /// Number of threads that serve clients. Default: one for every two cores.
    #[arg(long, env = "EVERDESK_HTTP_WORKERS", help_heading = "Tuning")]
    pub http_workers: Option<usize>,
    /// Number of threads that run the replicas. Default: one for every two cores.
    #[arg(long, env = "EVERDESK_RAFT_THREADS", help_heading = "Tuning")]
    pub raft_threads: Option<usize>,
    /// Size of the database cache, in MiB. Default: an eighth of the machine's memory, or of the container's limit if that is lower.
    #[arg(long, env = "EVERDESK_DB_CACHE_MIB", help_heading = "Tuning", value_name = "MIB")]
    pub db_cache_mib: Option<usize>,
    /// Host name or IP address to advertise to other nodes and clients when this node listens on all interfaces (0.0.0.0).
    #[arg(long, env = "EVERDESK_ADVERTISE_HOST", help_heading = "Network", value_name = "HOST")]
    pub advertise_host: Option<String>,
    /// File that contains this node's admin API token. Read only on first start. Default: a random token. The first node's token is
    /// valid on every node, so you can choose it before you deploy a cluster.
    #[arg(long, env = "EVERDESK_ADMIN_TOKEN_FILE", help_heading = "Security", value_name = "FILE")]
    pub admin_token_file: Option<PathBuf>,
    /// Allow drills, which inject temporary faults to test failover. Do not use this in production.
    #[arg(long, env = "EVERDESK_ALLOW_DRILLS", help_heading = "Security")]
    pub allow_drills: bool,
    /// Private networks that webhooks may call, e.g. 10.1.0.0/16 for all sites, or shop=10.1.0.0/16 for the site `shop` only. By default, webhooks
    /// can reach only public addresses.
    #[arg(
        long,
        env = "EVERDESK_WEBHOOK_ALLOW",
        help_heading = "Security",
        value_name = "NETWORK",
        value_delimiter = ','
    )]
    pub webhook_allow: Vec<AllowedNet>,
    /// An HTTP proxy that channels can use, so that a platform's allowlist needs only the proxy's address. Example: http://10.0.0.9:3128.
    #[arg(long, env = "EVERDESK_CHANNEL_PROXY", hide_env_values = true, help_heading = "Network", value_name = "URL")]
    pub channel_proxy: Option<Secret>,
    /// An HTTP proxy for all HTTP requests to services outside the cluster. Example: http://10.0.0.9:3128.
    #[arg(long, env = "EVERDESK_OUTBOUND_PROXY", hide_env_values = true, help_heading = "Network", value_name = "URL")]
    pub outbound_proxy: Option<Secret>,
    /// Domains and networks that bypass --outbound-proxy. A network matches only URLs with an IP address.
    #[arg(
        long,
        env = "EVERDESK_OUTBOUND_NO_PROXY",
        help_heading = "Network",
        value_name = "HOST",
        value_delimiter = ','
    )]
    pub outbound_no_proxy: Vec<String>,
    /// Domains whose names --outbound-proxy resolves, or * for all. The node does not check their addresses, so the proxy must deny private networks.
    #[arg(
        long,
        env = "EVERDESK_OUTBOUND_PROXY_RESOLVES",
        help_heading = "Network",
        value_name = "DOMAIN",
        value_delimiter = ','
    )]
    pub outbound_proxy_resolves: Vec<String>,
    /// Networks of your reverse proxies. X-Forwarded-For is trusted only from these networks; other clients are identified by their source address.
    #[arg(long, env = "EVERDESK_TRUSTED_PROXY", help_heading = "Network", value_name = "NETWORK", value_parser = network, value_delimiter = ',')]
    pub trusted_proxy: Vec<ipnet::IpNet>,
    /// Networks that may read /metrics on the client address, e.g. 10.0.0.0/8. Default: private addresses that connect without a proxy. On the admin
    /// address, any valid token can read it.
    #[arg(long, env = "EVERDESK_METRICS_ALLOW", help_heading = "Security", value_name = "NETWORK", value_parser = network, value_delimiter = ',')]
    pub metrics_allow: Vec<ipnet::IpNet>,
    /// Maximum number of chat connections from one client address to this node. Set --trusted-proxy, or all visitors behind a proxy count as one address.
    #[arg(
        long,
        env = "EVERDESK_SOCKETS_PER_ADDRESS",
        help_heading = "Security",
        value_name = "COUNT",
        default_value_t = 2_000
    )]
    pub sockets_per_address: usize,
    /// MaxMind DB file (.mmdb) for looking up the country and city of an IP address. Reloaded when it changes.
    #[arg(long, env = "EVERDESK_GEO_FILE", help_heading = "Data", value_name = "FILE")]
    pub geo_file: Option<PathBuf>,
    /// Archive location for old conversations: a directory shared by all nodes, or s3://BUCKET/PREFIX with the standard AWS_ variables. Use the same
    /// location on every node. By default, old conversations stay on the nodes. See docs/operate/archive.md.
    #[arg(long, env = "EVERDESK_ARCHIVE", help_heading = "Data", value_name = "PLACE")]
    pub archive: Option<String>,
    /// Length of a day for retention and the archive, in seconds. For tests.
    #[arg(long, env = "EVERDESK_RETENTION_DAY_S", hide = true, default_value_t = node_backup::archive::retention::DAY.as_secs(), value_parser = clap::value_parser!(u64).range(1..))]
    pub retention_day_s: u64,
    #[command(flatten, next_help_heading = "HTTPS")]
    pub https: HttpsSettings,
    #[command(flatten, next_help_heading = "Encryption")]
    pub encryption: EncryptionSettings,
    #[command(flatten, next_help_heading = "Email")]
    pub smtp: SmtpSettings,
    #[command(flatten, next_help_heading = "Logging")]
    pub log: LogConfig,
}

/// An invalid setting. The message names the flag.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ConfigError(String);

impl Config {
    /// The proxy for all outbound HTTP, if one is set.
    /// # Errors
    /// Its URL or one of its lists of hosts is invalid.
    pub fn parse_outbound_proxy(&self) -> anyhow::Result<Option<node_base::util::egress::OutboundProxy>> {
        let parse = |url: &Secret| {
            node_base::util::egress::OutboundProxy::new(
                url.expose(),
                &self.outbound_no_proxy,
                &self.outbound_proxy_resolves,
            )
        };
        self.outbound_proxy.as_ref().map(parse).transpose().map_err(anyhow::Error::msg)
    }

    /// Checks the settings.
    /// # Errors
    /// Names the first invalid setting.
    pub fn validate(&self) -> Result<(), ConfigError> {
        let invalid = |text: String| Err(ConfigError(text));
        if !(1..=SHARDS_MAX).contains(&self.shards) {
            return invalid(format!("--shards must be 1 to {SHARDS_MAX}"));
        }
        for (flag, threads) in [("--http-workers", self.http_workers), ("--raft-threads", self.raft_threads)] {
            if threads.is_some_and(|threads| !(1..=THREADS_MAX).contains(&threads)) {
                return invalid(format!("{flag} must be 1 to {THREADS_MAX}"));
            }
        }
        if self.db_cache_mib.is_some_and(|mib| !(CACHE_MIB_MIN..=CACHE_MIB_MAX).contains(&mib)) {
            return invalid(format!("--db-cache-mib must be {CACHE_MIB_MIN} to {CACHE_MIB_MAX}"));
        }
        if self.grpc_listen.is_some_and(|address| !address.ip().is_loopback()) && self.https.address().is_none() {
            return invalid("--grpc-listen requires --domain or --tls-cert, unless its address is loopback".into());
        }
        if self.dead_after_s == 0 {
            return invalid("--dead-after-s must be at least 1".into());
        }
        if self.zone.len() > ZONE_BYTES_MAX {
            return invalid(format!("--zone must be at most {ZONE_BYTES_MAX} bytes"));
        }
        if self.join.as_deref().is_some_and(|join| !is_host_port(join)) {
            return invalid("--join must be HOST:PEERPORT, e.g. 10.0.0.1:7080".into());
        }
        if self.token.as_ref().is_some_and(|token| token.expose().is_empty()) {
            return invalid("--token is empty: create one with `everdesk token create`".into());
        }
        if self.advertise_host.as_deref().is_some_and(|host| !is_host(host)) {
            return invalid("--advertise-host must be a host name or an IP address, without a port".into());
        }
        if self.peer_listen.ip().is_unspecified() && self.advertise_host.is_none() {
            return invalid(format!(
                "--peer-listen {} requires --advertise-host, so that other nodes know which address to connect to",
                self.peer_listen
            ));
        }
        self.https.validate().map_err(ConfigError)?;
        let mut listeners = vec![self.listen, self.peer_listen, self.admin_listen];
        listeners.extend(self.https.address().into_iter().chain(self.https.redirect_listen));
        for (at, one) in listeners.iter().enumerate() {
            if one.port() != 0 && listeners[..at].contains(one) {
                return invalid(format!("two listeners use {one}: choose another port for one of them"));
            }
        }
        self.timings().validate().map_err(ConfigError)
    }

    pub fn timings(&self) -> RaftTimings {
        RaftTimings {
            heartbeat: Duration::from_millis(self.heartbeat_ms),
            election_min: Duration::from_millis(self.election_min_ms),
            election_max: Duration::from_millis(self.election_max_ms),
        }
    }

    /// The database options for this machine or container.
    pub fn database(&self) -> RocksOptions {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let options = RocksOptions::for_machine(cores, memory::limit_bytes());
        let block_cache_bytes = self.db_cache_mib.map_or(options.block_cache_bytes, |mib| mib << 20);
        RocksOptions { block_cache_bytes, ..options }
    }

    /// The address to advertise for a listener that is bound to `bound`.
    pub fn advertised(&self, bound: SocketAddr) -> String {
        if !bound.ip().is_unspecified() {
            return bound.to_string();
        }
        let host = match &self.advertise_host {
            Some(host) => host.clone(),
            // `validate` requires a host when the peer address is unspecified, too.
            None => self.peer_listen.ip().to_string(),
        };
        if host.parse::<IpAddr>().is_ok_and(|ip| ip.is_ipv6()) {
            return format!("[{host}]:{}", bound.port());
        }
        format!("{host}:{}", bound.port())
    }
}

fn is_host(text: &str) -> bool {
    text.parse::<IpAddr>().is_ok()
        || (!text.is_empty()
            && text.len() <= 253
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_')))
}

fn is_host_port(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else { return false };
    let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    is_host(host) && port.parse::<u16>().is_ok_and(|port| port != 0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        config: Config,
    }

    fn config(flags: &[&str]) -> Config {
        Line::try_parse_from(std::iter::once(&"start").chain(flags)).expect("the flags are valid").config
    }

    fn error(flags: &[&str]) -> String {
        config(flags).validate().expect_err("a setting that cannot work").to_string()
    }

    #[test]
    fn a_node_needs_no_configuration() {
        let config = config(&[]);
        assert_eq!(config.validate(), Ok(()));
        assert_eq!(config.listen.to_string(), "127.0.0.1:8080");
        assert_eq!(config.advertised(config.peer_listen), "127.0.0.1:7080");
    }

    #[test]
    fn database_cache_is_an_eighth_of_the_memory_unless_it_is_set() {
        assert_eq!(config(&["--db-cache-mib", "100"]).database().block_cache_bytes, 100 << 20);
        let unset = Config { db_cache_mib: None, ..config(&[]) };
        let expected = memory::limit_bytes().map_or(64 << 20, |bytes| bytes / 8);
        assert_eq!(unset.database().block_cache_bytes as u64, expected);
    }

    #[test]
    fn invalid_settings_are_named_in_the_error() {
        let faulty: [(&[&str], &str); 10] = [
            (&["--db-cache-mib", "0"], "--db-cache-mib"),
            (&["--shards", "0"], "--shards"),
            (&["--shards", "65"], "--shards"),
            (&["--http-workers", "0"], "--http-workers"),
            (&["--raft-threads", "100000"], "--raft-threads"),
            (&["--join", "somewhere", "--token", "t"], "--join"),
            (&["--join", "h:0", "--token", "t"], "--join"),
            (&["--peer-listen", "0.0.0.0:7080"], "--advertise-host"),
            (&["--listen", "127.0.0.1:7080"], "two listeners"),
            (&["--election-min-ms", "150"], "election"),
        ];
        for (flags, part) in faulty {
            let text = error(flags);
            assert!(text.contains(part), "{flags:?}: {text}");
        }
        assert!(Line::try_parse_from(["start", "--join", "h:1"]).is_err(), "no token");
        assert!(Line::try_parse_from(["start", "--lisen", "h:1"]).is_err(), "no such flag");
        for (flag, hint) in
            [("--listen", "IP:PORT"), ("--trusted-proxy", "10.0.0.0/8"), ("--metrics-allow", "10.0.0.0/8")]
        {
            let message = Line::try_parse_from(["start", flag, "nowhere"]).expect_err("no address").to_string();
            assert!(message.contains(flag) && message.contains(hint), "{message}");
        }
    }

    #[test]
    fn incomplete_https_flags_name_what_is_missing() {
        let faulty: [(&[&str], &str); 8] = [
            (&["--domain", "chat.example", "--tls-cert", "c.pem", "--tls-key", "k.pem"], "cannot be combined"),
            (&["--https-listen", "127.0.0.1:8443"], "--https-listen requires"),
            (&["--redirect-listen", "127.0.0.1:8000"], "--redirect-listen requires"),
            (&["--tls-cert", "c.pem"], "--tls-key"),
            (&["--tls-key", "k.pem"], "--tls-cert"),
            (&["--sm-cert", "c.pem"], "--sm-key"),
            (&["--sm-only"], "--sm-cert"),
            (&["--tls-cert", "c.pem", "--tls-key", "k.pem", "--https-listen", "127.0.0.1:8080"], "two listeners"),
        ];
        for (flags, part) in faulty {
            let text = error(flags);
            assert!(text.contains(part), "{flags:?}: {text}");
        }
        assert_eq!(config(&[]).https.address(), None);
        let with_files = config(&["--tls-cert", "c.pem", "--tls-key", "k.pem"]);
        assert_eq!(with_files.https.address().map(|address| address.port()), Some(443));
    }

    #[test]
    fn an_address_without_a_mask_is_a_network() {
        let config = config(&["--trusted-proxy", "127.0.0.1, 10.0.0.0/8", "--metrics-allow", "::1"]);
        let shown: Vec<String> = config.trusted_proxy.iter().map(ToString::to_string).collect();
        assert_eq!(shown, ["127.0.0.1/32", "10.0.0.0/8"]);
        assert_eq!(config.metrics_allow.len(), 1);
    }

    #[test]
    fn unspecified_addresses_are_advertised_under_the_given_host() {
        let named = config(&["--peer-listen", "0.0.0.0:0", "--advertise-host", "node-1.example"]);
        assert_eq!(named.validate(), Ok(()));
        assert_eq!(named.advertised(SocketAddr::from(([0, 0, 0, 0], 9))), "node-1.example:9");
        assert_eq!(named.advertised(SocketAddr::from(([10, 0, 0, 1], 9))), "10.0.0.1:9");
        let wide = config(&["--listen", "0.0.0.0:8080", "--peer-listen", "10.0.0.1:7080"]);
        assert_eq!(wide.validate(), Ok(()));
        assert_eq!(wide.advertised(wide.listen), "10.0.0.1:8080");
        let ipv6 = config(&["--listen", "[::]:8080", "--peer-listen", "[::1]:7080"]);
        assert_eq!(ipv6.advertised(ipv6.listen), "[::1]:8080");
    }

    #[test]
    fn the_join_token_is_never_printed() {
        let config = config(&["--join", "h:1", "--token", "join.very-secret"]);
        let printed = format!("{config:?}");
        assert!(!printed.contains("very-secret"), "{printed}");
        assert!(printed.contains("***"), "{printed}");
    }
}
