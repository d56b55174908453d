//! Tests of the HTTPS listener: certificates, HTTP/2, WebSockets and event streams over TLS, and the redirect.

mod acme;
mod client;
mod files;
mod grpcurl;
mod open_requests;
mod openssl;
pub mod pebble;
mod routes;
mod rust_client;
mod sm;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use client::Server;
use harness::cluster::{Cluster, directory};
use harness::wait;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};

pub const DOMAIN: &str = "chat.example";
const TIMEOUT: Duration = Duration::from_secs(20);
/// Each node picks its own ports and prints them.
pub const LISTEN_FLAGS: [&str; 4] = ["--https-listen", "127.0.0.1:0", "--redirect-listen", "127.0.0.1:0"];

/// A certificate authority, and the files of a certificate that it has issued.
struct Authority {
    issuer: Issuer<'static, KeyPair>,
    root: String,
    dir: tempfile::TempDir,
}

impl Authority {
    fn new() -> anyhow::Result<Authority> {
        let (mut params, key) = (CertificateParams::default(), KeyPair::generate()?);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, "Test authority");
        let root = params.self_signed(&key)?.pem();
        Ok(Authority { issuer: Issuer::new(params, key), root, dir: directory()? })
    }

    fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Writes a new certificate and key that expire at the start of `year`. Returns the certificate as DER.
    fn issue(&self, year: i32) -> anyhow::Result<Vec<u8>> {
        let mut params = CertificateParams::new([DOMAIN.to_owned(), "127.0.0.1".to_owned()])?;
        (params.not_before, params.not_after) = (rcgen::date_time_ymd(2000, 1, 1), rcgen::date_time_ymd(year, 1, 1));
        let key = KeyPair::generate()?;
        let certificate = params.signed_by(&key, &self.issuer)?;
        std::fs::write(self.file("chain.pem"), certificate.pem())?;
        std::fs::write(self.file("key.pem"), key.serialize_pem())?;
        Ok(certificate.der().to_vec())
    }

    /// Starts one node that uses this certificate and key.
    async fn start_node(&self, more: &[&str]) -> anyhow::Result<(Cluster, Server)> {
        let [chain, key] = ["chain.pem", "key.pem"].map(|name| self.file(name).display().to_string());
        let flags = [&LISTEN_FLAGS[..], &["--tls-cert", &chain, "--tls-key", &key], more].concat();
        let cluster = Cluster::start_with(1, &flags).await?;
        let server = Server::new(https_address(&cluster, 1)?, &self.root)?;
        Ok((cluster, server))
    }
}

/// Starts a node with a valid certificate.
async fn start_node(more: &[&str]) -> anyhow::Result<(Authority, Cluster, Server)> {
    let authority = Authority::new()?;
    authority.issue(2200)?;
    let (cluster, server) = authority.start_node(more).await?;
    Ok((authority, cluster, server))
}

pub fn https_address(cluster: &Cluster, number: u64) -> anyhow::Result<String> {
    printed_after(cluster, number, "HTTPS on ")
}

fn redirect_address(cluster: &Cluster, number: u64) -> anyhow::Result<String> {
    printed_after(cluster, number, "redirect to HTTPS from ")
}

fn printed_after(cluster: &Cluster, number: u64, start: &str) -> anyhow::Result<String> {
    let log = std::fs::read_to_string(&cluster.node(number).log)?;
    let found = log.lines().rev().find_map(|line| line.strip_prefix(start));
    found.map(str::to_owned).with_context(|| format!("no line begins with {start:?}: {log}"))
}

async fn wait_for_log(cluster: &Cluster, number: u64, part: &str) -> anyhow::Result<()> {
    let logged = wait::until(part, TIMEOUT, async || (cluster.log_lines_with(number, part) > 0).then_some(()));
    logged.await.with_context(|| cluster.log_tail(number))
}

/// Waits until the cluster's status has a warning that contains `part`, or has none.
async fn wait_for_warning(cluster: &Cluster, part: &str, is_wanted: bool) -> anyhow::Result<()> {
    wait::until(&format!("a warning with {part:?} is shown: {is_wanted}"), TIMEOUT, async || {
        let warnings = cluster.status(1).await.ok()?.raw["health"]["warnings"].to_string();
        (warnings.contains(part) == is_wanted).then_some(())
    })
    .await
}
