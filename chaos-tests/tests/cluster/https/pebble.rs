//! Runs Pebble, the test ACME server of Let's Encrypt, with a DNS mock that resolves every name to 127.0.0.1.
//! Invariant: everything listens on loopback, and stops when this is dropped.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, ensure};
use harness::cluster::{Cluster, NodeProcess, free_port};
use harness::wait;
use serde_json::json;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::client::Server;
use super::{Authority, DOMAIN, LISTEN_FLAGS, TIMEOUT, https_address};

/// A round-robin TCP load balancer. It holds connections while it has no target.
pub struct Balancer {
    port: u16,
    targets: watch::Sender<Vec<String>>,
    accepted: Arc<AtomicUsize>,
    _task: JoinSet<()>,
}

impl Balancer {
    async fn start() -> anyhow::Result<Balancer> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (targets, watched) = watch::channel(Vec::new());
        let (port, accepted) = (listener.local_addr()?.port(), Arc::new(AtomicUsize::new(0)));
        let (mut task, count) = (JoinSet::new(), accepted.clone());
        task.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(forward(client, watched.clone(), count.fetch_add(1, Ordering::Relaxed)));
            }
        });
        Ok(Balancer { port, targets, accepted, _task: task })
    }

    pub fn route_to(&self, targets: Vec<String>) {
        self.targets.send_replace(targets);
    }

    pub fn accepted(&self) -> usize {
        self.accepted.load(Ordering::Relaxed)
    }
}

async fn forward(mut client: TcpStream, mut targets: watch::Receiver<Vec<String>>, turn: usize) -> anyhow::Result<()> {
    let targets = targets.wait_for(|targets| !targets.is_empty()).await?.clone();
    let mut server = TcpStream::connect(&targets[turn % targets.len()]).await?;
    tokio::io::copy_bidirectional(&mut client, &mut server).await?;
    Ok(())
}

pub struct Pebble {
    /// Where Pebble validates TLS-ALPN-01 and HTTP-01 challenges: the domain's ports 443 and 80.
    pub tls: Balancer,
    pub http: Balancer,
    /// The root of the certificates that Pebble issues.
    root: String,
    address: String,
    _processes: [NodeProcess; 2],
    /// The issuer of Pebble's own HTTPS certificate.
    authority: Authority,
    /// Holds the nodes' requests until the cluster is complete.
    gate: Balancer,
}

impl Pebble {
    /// Starts Pebble. The certificates that it issues are valid for `validity_s` seconds.
    pub async fn start(validity_s: u64) -> anyhow::Result<Pebble> {
        ensure!(Path::new("/usr/bin/pebble").exists(), "Pebble is missing: apt-get install pebble");
        let authority = Authority::new()?;
        authority.issue(2200)?;
        std::fs::write(authority.file("root.pem"), &authority.root)?;
        let (tls, http, gate) = (Balancer::start().await?, Balancer::start().await?, Balancer::start().await?);
        let free = || free_port().map(|port| format!("127.0.0.1:{port}"));
        let (address, management, dns) = (free()?, free()?, free()?);
        let config = json!({"pebble": {
            "listenAddress": address, "managementListenAddress": management,
            "certificate": authority.file("chain.pem"), "privateKey": authority.file("key.pem"),
            "tlsPort": tls.port, "httpPort": http.port, "certificateValidityPeriod": validity_s,
        }});
        let config_file = authority.file("pebble.json");
        std::fs::write(&config_file, config.to_string())?;
        let run = |line: String, log: &str| {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            NodeProcess::start(Path::new("/usr/bin/env"), &words, &authority.file(log))
        };
        let no_servers = "-http01= -https01= -tlsalpn01= -defaultIPv6=";
        let variables = "PEBBLE_VA_NOSLEEP=1 PEBBLE_AUTHZREUSE=0 PEBBLE_WFE_NONCEREJECT=0";
        let processes = [
            run(format!("pebble-challtestsrv -dns01={dns} -management={} {no_servers}", free()?), "dns.log")?,
            run(format!("{variables} pebble -dnsserver={dns} -config={}", config_file.display()), "pebble.log")?,
        ];
        let _ = tokio_rustls::rustls::crypto::ring::default_provider().install_default();
        let trusted = reqwest::Certificate::from_pem(authority.root.as_bytes())?;
        let client = reqwest::Client::builder().no_proxy().tls_certs_only([trusted]).build()?;
        let url = format!("https://{management}/roots/0");
        let root =
            wait::until("Pebble has started", TIMEOUT, async || client.get(&url).send().await.ok()?.text().await.ok())
                .await?;
        Ok(Pebble { tls, http, root, address, _processes: processes, authority, gate })
    }

    /// Starts three nodes with `--domain`. They reach Pebble once all of them are voters.
    pub async fn start_cluster(&self) -> anyhow::Result<Cluster> {
        self.start_nodes(3, &[]).await
    }

    /// Like `start_cluster`, with another number of nodes and more flags.
    pub async fn start_nodes(&self, count: usize, more: &[&str]) -> anyhow::Result<Cluster> {
        let directory = format!("https://127.0.0.1:{}/dir", self.gate.port);
        let root = self.authority.file("root.pem").display().to_string();
        let domains = format!("{DOMAIN},www.{DOMAIN}");
        let flags = ["--domain", &domains, "--acme-directory", &directory, "--acme-root-cert", &root];
        let flags = [&LISTEN_FLAGS[..], &flags, &["--acme-email", "ops@chat.example"], more].concat();
        let cluster = Cluster::start_with(count, &flags).await?;
        self.gate.route_to(vec![self.address.clone()]);
        Ok(cluster)
    }

    /// A node's HTTPS listener, for clients that trust Pebble.
    pub fn server(&self, cluster: &Cluster, number: u64) -> anyhow::Result<Server> {
        Server::new(https_address(cluster, number)?, &self.root)
    }

    /// How many orders Pebble has created, and how many certificates it has issued.
    pub fn counts(&self) -> anyhow::Result<(usize, usize)> {
        let log = std::fs::read_to_string(self.authority.file("pebble.log")).context("Pebble's log")?;
        Ok((log.matches("Added order").count(), log.matches("Issued certificate").count()))
    }
}
