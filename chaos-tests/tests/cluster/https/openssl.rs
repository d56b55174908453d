//! Connects with OpenSSL's implementation of RFC 8998. Run it with `make sm-tls-test`.

use super::sm::{fixture, start_with_both};
use super::{DOMAIN, TIMEOUT};
use anyhow::{Context, ensure};
use tokio::process::Command;

#[tokio::test]
#[ignore = "needs OpenSSL 4"]
async fn openssl_negotiates_sm4_with_a_node() -> anyhow::Result<()> {
    let (authority, _cluster, server) = start_with_both(&[]).await?;
    let request = authority.file("request");
    std::fs::write(&request, format!("GET /health/live HTTP/1.1\r\nHost: {DOMAIN}\r\nConnection: close\r\n\r\n"))?;
    for suite in ["TLS_SM4_GCM_SM3", "TLS_SM4_CCM_SM3"] {
        // With X25519 first, the node must ask for another key share.
        for (groups, session, kind) in [
            ("curveSM2", "-sess_out", "New"),
            ("X25519:curveSM2", "-sess_out", "New"),
            ("curveSM2", "-sess_in", "Reused"),
        ] {
            let mut openssl = Command::new("openssl");
            openssl.args(["s_client", "-connect", &server.address, "-ciphersuites", suite, "-groups", groups]);
            openssl.args(["-CAfile", &fixture("root.crt"), "-verify_return_error", "-verify_hostname", DOMAIN]);
            openssl.args(["-sigalgs", "sm2sig_sm3", "-ign_eof", session]).arg(authority.file("session"));
            let run = openssl.stdin(std::fs::File::open(&request)?).kill_on_drop(true).output();
            let output = tokio::time::timeout(TIMEOUT, run).await?.context("OpenSSL is not installed")?;
            let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
            for part in [&format!("{kind}, TLSv1.3, Cipher is {suite}"), "Verification: OK", "HTTP/1.1 200 OK"] {
                ensure!(text.contains(part), "{groups}: {part:?} is missing: {text}");
            }
        }
    }
    Ok(())
}
