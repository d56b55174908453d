//! Tests that email is sent over TLS to servers with a trusted certificate, and is never sent to other servers.

use crate::support::*;
use base64ct::{Base64, Encoding};
use harness::smtp::{SmtpServer, Tls};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose, date_time_ymd};
use std::sync::Arc;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::ring::default_provider;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

const HOST: &str = "127.0.0.1";
const SECRET: &str = "a word of the mail server";

/// A certificate authority that signs the certificates of test servers.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    /// The authority's own X.509 certificate, in DER encoding.
    certificate: Vec<u8>,
}

impl Authority {
    pub fn new(name: &str) -> anyhow::Result<Authority> {
        let (key, mut params) = (KeyPair::generate()?, CertificateParams::default());
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let certificate = params.self_signed(&key)?.der().to_vec();
        Ok(Authority { issuer: Issuer::new(params, key), certificate })
    }

    /// Returns the certificate in PEM format, for use in a CA bundle.
    pub fn pem(&self) -> String {
        let text = Base64::encode_string(&self.certificate);
        let lines: Vec<&str> = text.as_bytes().chunks(64).filter_map(|line| std::str::from_utf8(line).ok()).collect();
        format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", lines.join("\n"))
    }

    /// Returns the configuration of a server with this name, whose certificate is valid between the given years.
    pub fn server(&self, name: &str, (from, to): (i32, i32)) -> anyhow::Result<Arc<ServerConfig>> {
        let (key, mut params) = (KeyPair::generate()?, CertificateParams::new(vec![name.to_owned()])?);
        (params.not_before, params.not_after) = (date_time_ymd(from, 1, 1), date_time_ymd(to, 1, 1));
        let certificate = CertificateDer::from(params.signed_by(&key, &self.issuer)?.der().to_vec());
        let key = PrivateKeyDer::try_from(key.serialize_der()).map_err(anyhow::Error::msg)?;
        let config =
            ServerConfig::builder_with_provider(Arc::new(default_provider())).with_safe_default_protocol_versions()?;
        Ok(Arc::new(config.with_no_client_auth().with_single_cert(vec![certificate], key)?))
    }
}

pub const VALID_YEARS: (i32, i32) = (2000, 9999);

/// Starts a node that trusts the authority, and has it send an email to the server. Returns the node's response.
async fn send_test_email(scheme: &str, server: &SmtpServer, authority: &Authority) -> anyhow::Result<Value> {
    let dir = harness::cluster::directory()?;
    let (roots, password_file) = (dir.path().join("roots.pem"), dir.path().join("word"));
    std::fs::write(&roots, authority.pem())?;
    std::fs::write(&password_file, SECRET)?;
    let url = format!("{scheme}://everdesk@{}", server.address);
    let password_file = password_file.display().to_string();
    let args = ["--smtp-url", &url, "--smtp-password-file", &password_file, "--mail-from", "chat@everdesk.example"];
    let cluster = Cluster::start_one_with_env(&format!("SSL_CERT_FILE={}", roots.display()), &args).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    call_ok(&cluster, &owner, "POST", "/v1/mail/test", Some(json!({ "to": "olga@shop.example" }))).await
}

#[tokio::test]
async fn email_is_sent_encrypted_with_starttls_and_with_tls() -> anyhow::Result<()> {
    let authority = Authority::new("the one that is trusted")?;
    let config = || authority.server(HOST, VALID_YEARS);
    for (scheme, tls) in [("smtp", Tls::StartTls(config()?)), ("smtps", Tls::Implicit(config()?))] {
        let server = SmtpServer::start_with(tls).await?;
        let result = send_test_email(scheme, &server, &authority).await?;
        ensure!(result["sent"] == true, "{scheme}: {result}");
        let deliveries = server.accepted();
        ensure!(
            deliveries.len() == 1 && deliveries[0].is_tls && deliveries[0].to == ["olga@shop.example"],
            "{scheme}: {deliveries:?}"
        );
        check_no_plaintext(scheme, &server)?;
    }
    Ok(())
}

#[tokio::test]
async fn nothing_is_sent_to_a_server_without_valid_tls() -> anyhow::Result<()> {
    let (authority, other) = (Authority::new("the one that is trusted")?, Authority::new("another one")?);
    let untrusted = other.server(HOST, VALID_YEARS)?;
    let wrong_name = authority.server("mail.elsewhere.example", VALID_YEARS)?;
    let expired = authority.server(HOST, (2000, 2001))?;
    let mut cases = vec![("no STARTTLS", "smtp", Tls::Never), ("no TLS at all", "smtps", Tls::Never)];
    for (case, config) in
        [("an untrusted issuer", untrusted), ("a wrong name", wrong_name), ("an expired certificate", expired)]
    {
        cases.push((case, "smtp", Tls::StartTls(config.clone())));
        cases.push((case, "smtps", Tls::Implicit(config)));
    }
    for (case, scheme, tls) in cases {
        let server = SmtpServer::start_with(tls).await?;
        let result = send_test_email(scheme, &server, &authority).await?;
        ensure!(result["sent"] == false, "{case} over {scheme}: {result}");
        ensure!(result["why"].as_str().is_some_and(|reason| !reason.contains(SECRET)), "{result}");
        ensure!(server.received().is_empty(), "{case} over {scheme}: {:?}", server.received());
        check_no_plaintext(case, &server)?;
        println!("{case} over {scheme}: {}", result["why"]);
    }
    Ok(())
}

/// Checks that only the commands that start TLS were sent in plain text: no sender, no recipient, no password.
fn check_no_plaintext(case: &str, server: &SmtpServer) -> anyhow::Result<()> {
    let plaintext = server.plaintext_commands();
    let is_allowed =
        |line: &String| line.starts_with("EHLO ") || line == "STARTTLS" || line == "QUIT" || line.is_empty();
    // A server without TLS may receive TLS bytes, which are not commands.
    let is_tls_data = |line: &String| line.contains(|c: char| c.is_control());
    ensure!(plaintext.iter().all(|line| is_allowed(line) || is_tls_data(line)), "{case}: {plaintext:?}");
    Ok(())
}
