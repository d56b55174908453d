//! Runs one attempt to get a certificate. The meta group's leader creates or resumes an order, validates the domains,
//! and stores the result.
//! Invariant: an order is kept until the CA has ended it, so a timeout or a new leader causes no second certificate.

use super::client::CaClient;
use super::renewal::identifier_of;
use super::state::{Challenge, Issued, OpenOrder, State, Stored};
use anyhow::{Context, anyhow};
use cluster::node::ClusterNode;
use cluster::shard::now_ms;
use instant_acme::{
    Account, AuthorizationStatus, CertificateIdentifier, ChallengeStatus, ChallengeType, Error, Identifier, NewAccount,
    NewOrder, Order, OrderStatus, Problem, RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use std::time::Duration;

const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_secs(120));

pub struct Attempt<'a> {
    pub node: &'a ClusterNode,
    pub client: &'a CaClient,
    pub stored: &'a mut Stored,
    /// Whether HTTP-01 challenges can be answered.
    pub has_http: bool,
}

impl Attempt<'_> {
    /// # Errors
    /// The caller records the failure, and saves the state with it.
    pub async fn run(mut self) -> anyhow::Result<()> {
        let account = self.account().await?;
        let result = self.order(&account).await;
        if result.as_ref().err().and_then(problem_of).is_some_and(|problem| is_type(problem, "accountDoesNotExist")) {
            (self.stored.state.account, self.stored.state.order) = (None, None);
        }
        result
    }

    async fn account(&mut self) -> anyhow::Result<Account> {
        let State { account, wanted, .. } = &self.stored.state;
        if let Some(credentials) = account {
            return self.client.account(credentials).await;
        }
        let contact = wanted.email.as_ref().map(|email| format!("mailto:{email}"));
        let contact = contact.as_deref();
        let new =
            NewAccount { contact: contact.as_slice(), terms_of_service_agreed: true, only_return_existing: false };
        let (account, credentials) = self.client.builder().create(&new, wanted.directory.clone(), None).await?;
        self.stored.state.account = Some(serde_json::to_string(&credentials)?);
        self.stored.save(self.node).await?;
        Ok(account)
    }

    async fn order(&mut self, account: &Account) -> anyhow::Result<()> {
        let (mut order, key) = self.resume_or_create(account).await?;
        let result = self.complete(&mut order, &key).await;
        if result.is_err() && order.refresh().await.is_ok_and(|state| state.status == OrderStatus::Invalid) {
            let state = &mut self.stored.state;
            let method = if state.uses_http { "HTTP-01 on port 80" } else { "TLS-ALPN-01 on port 443" };
            state.order = None;
            if let Some((domain, problem)) = failed_validation(&mut order).await {
                state.uses_http = !state.uses_http && self.has_http;
                let advice = "check its DNS records and your firewall";
                return Err(anyhow!(
                    "the CA could not validate {domain} with {method}: {advice} ({})",
                    detail(&problem)
                ));
            }
        }
        let chain = result?;
        let state = &mut self.stored.state;
        state.order = None;
        let issued = Issued { wanted: state.wanted.clone(), chain, key, at_ms: now_ms() };
        issued.parse()?;
        (state.issued, state.failure) = (Some(issued), None);
        self.stored.save(self.node).await
    }

    /// Returns the order with the key of its future certificate.
    async fn resume_or_create(&mut self, account: &Account) -> anyhow::Result<(Order, String)> {
        if let Some(OpenOrder { url, key, .. }) = self.stored.state.order.clone() {
            tracing::info!("resuming the order for the HTTPS certificate");
            match account.order(url).await {
                Ok(order) => return Ok((order, key)),
                // The CA has deleted the order.
                Err(Error::Api(problem)) if matches!(problem.status, Some(403 | 404)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let state = &self.stored.state;
        let domains: Vec<Identifier> = state.wanted.domains.iter().cloned().map(Identifier::Dns).collect();
        tracing::info!(domains = ?state.wanted.domains, "ordering the HTTPS certificate");
        let replaced = state.matching_certificate().and_then(|issued| identifier_of(&issued.parse().ok()?));
        let order = create(account, &domains, replaced).await?;
        let key = KeyPair::generate()?.serialize_pem();
        self.stored.state.order =
            Some(OpenOrder { url: order.url().to_owned(), key: key.clone(), challenges: Vec::new() });
        self.stored.save(self.node).await?;
        Ok((order, key))
    }

    /// Completes the remaining steps of an order, whatever its status, and returns the certificate chain.
    async fn complete(&mut self, order: &mut Order, key: &str) -> anyhow::Result<String> {
        if order.state().status == OrderStatus::Pending {
            self.prove(order).await?;
            order.poll_ready(&POLLING).await?;
        }
        if order.state().status == OrderStatus::Ready {
            let request = signing_request(&self.stored.state, key)?;
            order.finalize_csr(&request).await?;
        }
        Ok(order.poll_certificate(&POLLING).await?)
    }

    /// Stores the answers to the order's challenges, and then asks the CA to validate them.
    async fn prove(&mut self, order: &mut Order) -> anyhow::Result<()> {
        let kind = if self.stored.state.uses_http { ChallengeType::Http01 } else { ChallengeType::TlsAlpn01 };
        let mut challenges = Vec::new();
        let mut authorizations = order.authorizations();
        while let Some(authorization) = authorizations.next().await {
            let mut authorization = authorization?;
            if authorization.status != AuthorizationStatus::Pending {
                continue;
            }
            let Some(challenge) = authorization.challenge(kind.clone()) else {
                self.stored.state.uses_http = !self.stored.state.uses_http && self.has_http;
                return Err(anyhow!("the CA does not offer the challenge {kind:?}"));
            };
            challenges.push(Challenge {
                domain: challenge.identifier().to_string(),
                token: challenge.token.clone(),
                key_authorization: challenge.key_authorization().as_str().to_owned(),
            });
        }
        self.stored.state.order.as_mut().context("no order is open")?.challenges = challenges;
        self.stored.save(self.node).await?;
        let mut authorizations = order.authorizations();
        while let Some(authorization) = authorizations.next().await {
            let mut authorization = authorization?;
            if authorization.status == AuthorizationStatus::Pending
                && let Some(mut challenge) = authorization.challenge(kind.clone())
                && challenge.status == ChallengeStatus::Pending
            {
                challenge.set_ready().await?;
            }
        }
        Ok(())
    }
}

/// Creates an order. If the CA does not accept it as the replacement of a certificate, it is sent again as a new one.
pub async fn create(
    account: &Account,
    domains: &[Identifier],
    replaced: Option<CertificateIdentifier<'static>>,
) -> Result<Order, Error> {
    if let Some(replaced) = replaced
        && let Ok(order) = account.new_order(&NewOrder::new(domains).replaces(replaced)).await
    {
        return Ok(order);
    }
    account.new_order(&NewOrder::new(domains)).await
}

/// The cause of a failed attempt, for the operator.
pub fn explain(error: &anyhow::Error) -> String {
    match (problem_of(error), error.downcast_ref::<Error>()) {
        (Some(problem), _) if is_type(problem, "rateLimited") => {
            format!("the CA's rate limit was reached ({})", detail(problem))
        }
        (Some(problem), _) => format!("the CA rejected the request ({})", detail(problem)),
        (_, Some(Error::Json(_))) => "the CA's response is not ACME: check --acme-directory".to_owned(),
        _ if error.chain().count() > 1 => format!("{error}: {}", error.root_cause()),
        _ => error.to_string(),
    }
}

fn signing_request(state: &State, key: &str) -> anyhow::Result<Vec<u8>> {
    let mut params = CertificateParams::new(Vec::from_iter(state.wanted.domains.iter().cloned()))?;
    params.distinguished_name = DistinguishedName::new();
    Ok(params.serialize_request(&KeyPair::from_pem(key)?)?.der().to_vec())
}

/// The first domain whose validation has failed, and why.
async fn failed_validation(order: &mut Order) -> Option<(String, Problem)> {
    let mut authorizations = order.authorizations();
    loop {
        let authorization = authorizations.next().await?.ok()?;
        if let Some(problem) = authorization.challenges.iter().find_map(|challenge| challenge.error.clone()) {
            return Some((authorization.identifier().to_string(), problem));
        }
    }
}

fn problem_of(error: &anyhow::Error) -> Option<&Problem> {
    match error.downcast_ref()? {
        Error::Api(problem) => Some(problem),
        _ => None,
    }
}

fn is_type(problem: &Problem, name: &str) -> bool {
    problem.r#type.as_deref().and_then(|urn| urn.strip_prefix("urn:ietf:params:acme:error:")) == Some(name)
}

fn detail(problem: &Problem) -> String {
    problem.detail.clone().unwrap_or_else(|| problem.to_string())
}
