//! Sends the requests of `instant-acme` to the certificate authority.
//! Invariant: every response has a timeout and a size limit.

use anyhow::{Context, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Limited};
use instant_acme::{Account, AccountBuilder, BodyWrapper, BytesResponse, Error, HttpClient};
use std::path::Path;
use std::pin::Pin;
use std::time::Duration;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const RESPONSE_BYTES_MAX: usize = 128 << 10;

#[derive(Clone)]
pub struct CaClient(reqwest::Client);

impl CaClient {
    /// `roots`: a PEM file that replaces the system's root certificates.
    pub fn new(roots: Option<&Path>) -> anyhow::Result<CaClient> {
        // An error means that the crypto provider is already installed.
        let _ = rustls::crypto::ring::default_provider().install_default();
        let mut builder = node_base::util::egress::with_outbound_proxy(reqwest::Client::builder())
            .https_only(true)
            .redirect(reqwest::redirect::Policy::none())
            .timeout(REQUEST_TIMEOUT);
        if let Some(file) = roots {
            builder = builder
                .tls_certs_only(read_roots(file).with_context(|| format!("--acme-root-cert {}", file.display()))?);
        }
        let hint =
            "--domain requires root certificates: install the package ca-certificates, or check --acme-root-cert";
        Ok(CaClient(builder.build().context(hint)?))
    }

    pub fn builder(&self) -> AccountBuilder {
        Account::builder_with_http(Box::new(self.clone()))
    }

    /// Opens the account with these stored credentials.
    pub async fn account(&self, credentials: &str) -> anyhow::Result<Account> {
        let credentials = serde_json::from_str(credentials).ok().context("the stored ACME account is not readable")?;
        Ok(self.builder().from_credentials(credentials).await?)
    }

    async fn send(self, request: http::Request<BodyWrapper<Bytes>>) -> anyhow::Result<BytesResponse> {
        node_base::isolation::check().map_err(anyhow::Error::msg)?;
        let (head, body) = request.into_parts();
        let request = http::Request::from_parts(head, body.collect().await?.to_bytes());
        let response = self.0.execute(request.try_into()?).await.context("cannot reach the CA")?;
        ensure!(!response.status().is_redirection(), "the CA returned a redirect: check --acme-directory");
        Ok(http::Response::<reqwest::Body>::from(response).map(|body| Limited::new(body, RESPONSE_BYTES_MAX)).into())
    }
}

impl HttpClient for CaClient {
    fn request(
        &self,
        request: http::Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        let response = self.clone().send(request);
        Box::pin(async move { response.await.map_err(|error| Error::Other(error.into())) })
    }
}

fn read_roots(file: &Path) -> anyhow::Result<Vec<reqwest::Certificate>> {
    let roots = reqwest::Certificate::from_pem_bundle(&std::fs::read(file)?)?;
    ensure!(!roots.is_empty(), "the file contains no certificate in PEM format");
    Ok(roots)
}
