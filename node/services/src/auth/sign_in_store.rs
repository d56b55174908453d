//! Reads and changes the sign-in records in the meta group.
//! Invariant: a change applies only to the record that it was computed from, so a one-time code works only once in the
//! cluster.

use crate::app::App;
use cluster::meta::{MetaState, SIGN_IN_CONFLICT};
use node_base::http::problem::Problem;
use node_sockets::calls::meta::{META_TIMEOUT, propose, read_meta};
use proto::ids::{AgentId, SiteId};
use proto::log::command::{MetaCommand, SecretBytes, TokenHash};
use proto::model::sign_in::{SignInOwner, SignInRow};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use signin::factors::Factors;
use signin::signer::Signer;
use url::Url;
use utoipa::ToSchema;

/// How many times a change is attempted when it conflicts with another one.
const ATTEMPTS_MAX: usize = 5;

/// The record of an agent, or of the admin password. Its secret is that of the authenticator app.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Account {
    pub factors: Factors,
    /// The provider that issued the account's identity.
    pub issuer: Option<String>,
}

/// The record of a site. Its secret is the client secret for the provider.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Policy {
    pub require_second_factor: bool,
    pub sso: Option<SsoSettings>,
}

#[derive(Clone, Default, PartialEq)]
pub struct Stored<T> {
    pub record: T,
    /// Empty if there is none, as after a restore.
    pub secret: Vec<u8>,
    pub identity: Option<TokenHash>,
    revision: u64,
}

/// A record that cannot be parsed is an error, because an empty one would turn the second factor off.
fn parse<T: Default + DeserializeOwned>(state: &MetaState, owner: SignInOwner) -> Result<Stored<T>, Problem> {
    let Some(row) = state.sign_ins.get(&owner) else { return Ok(Stored::default()) };
    let record = serde_json::from_str(&row.record).map_err(|_| Problem::fault("the sign-in settings are damaged"))?;
    let secret = state.sign_in_secrets.get(&owner).map(|row| row.secret.0.clone()).unwrap_or_default();
    Ok(Stored { record, secret, identity: row.identity, revision: row.revision })
}

pub fn read<T: Default + DeserializeOwned>(app: &App, owner: SignInOwner) -> Result<Stored<T>, Problem> {
    read_meta(app, |state| parse(state, owner))?
}

pub fn account(app: &App, agent: AgentId) -> Result<Account, Problem> {
    Ok(read(app, SignInOwner::Agent(agent))?.record)
}

pub fn policy(app: &App, site: SiteId) -> Result<Policy, Problem> {
    Ok(read(app, SignInOwner::Site(site))?.record)
}

/// Whether an agent has an identity at the site's current provider.
pub fn is_linked(state: &MetaState, site: SiteId, agent: AgentId) -> bool {
    let owner = SignInOwner::Agent(agent);
    if state.sign_ins.get(&owner).is_none_or(|row| row.identity.is_none()) {
        return false;
    }
    let sso = parse::<Policy>(state, SignInOwner::Site(site)).ok().and_then(|policy| policy.record.sso);
    let issuer = parse::<Account>(state, owner).ok().and_then(|account| account.record.issuer);
    sso.is_some_and(|sso| Some(sso.issuer) == issuer)
}

/// Changes a record, and returns the result of `change` once the change is committed. Nothing is stored if `change`
/// fails.
pub async fn update<T, R>(
    app: &App,
    owner: SignInOwner,
    mut change: impl FnMut(&mut Stored<T>) -> Result<R, Problem>,
) -> Result<R, Problem>
where
    T: Clone + Default + PartialEq + Serialize + DeserializeOwned,
{
    for _ in 0..ATTEMPTS_MAX {
        let node = app.cluster.clone();
        if app.on_cluster_runtime(async move { node.meta_catch_up(META_TIMEOUT).await }).await != Some(true) {
            break;
        }
        let before = read::<T>(app, owner)?;
        let mut after = before.clone();
        let result = change(&mut after)?;
        if after == before {
            return Ok(result);
        }
        let record = serde_json::to_string(&after.record).expect("a record is plain data");
        let row =
            SignInRow { revision: before.revision + 1, writer: signin::random(), identity: after.identity, record };
        match propose(app, MetaCommand::PutSignIn { owner, row, secret: SecretBytes(after.secret) }).await {
            Err(problem) if problem.detail == SIGN_IN_CONFLICT => {}
            outcome => return outcome.map(|_| result),
        }
    }
    Err(Problem::unavailable("the sign-in could not be recorded right now: try again"))
}

/// The key for tickets and challenges. The first node that needs it creates it.
pub async fn signer(app: &App) -> Result<Signer, Problem> {
    let key = read::<()>(app, SignInOwner::Cluster)?.secret;
    if !key.is_empty() {
        return Ok(Signer::new(&key));
    }
    update::<(), _>(app, SignInOwner::Cluster, |stored| {
        if stored.secret.is_empty() {
            stored.secret = signin::random().to_vec();
        }
        Ok(Signer::new(&stored.secret))
    })
    .await
}

pub const FIELD_BYTES_MAX: usize = 512;

/// An OpenID Connect provider.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SsoSettings {
    /// The provider's name on the sign-in button.
    pub label: String,
    #[schema(example = "https://accounts.google.com")]
    pub issuer: String,
    pub client_id: String,
    /// The address at which agents open Everdesk. The redirect URI is `PUBLIC_URL/v1/sites/SITE/sso/callback`.
    #[schema(example = "https://chat.example.com")]
    pub public_url: String,
    /// An email domain. People with an address at this domain become agents when they first sign in.
    #[serde(default)]
    #[schema(example = "example.com")]
    pub create_agents_for: Option<String>,
    /// If true, only owners can sign in without the provider.
    #[serde(default)]
    pub required: bool,
}

impl SsoSettings {
    /// Trims and validates the fields.
    pub fn normalize(self) -> Result<SsoSettings, Problem> {
        let field = |name: &str, text: &str| match text.trim() {
            text if (1..=FIELD_BYTES_MAX).contains(&text.len()) && !text.contains(char::is_control) => Ok(text.into()),
            _ => Err(Problem::refused(format!("sso.{name}: enter one line of 1 to {FIELD_BYTES_MAX} bytes"))),
        };
        let url = |name: &str, text: &str| {
            let text: String = field(name, text.trim().trim_end_matches("/.well-known/openid-configuration"))?;
            let is_plain =
                |url: Url| matches!(url.scheme(), "http" | "https") && url.query().or(url.fragment()).is_none();
            match Url::parse(&text).is_ok_and(is_plain) {
                true => Ok(text.trim_end_matches('/').to_owned()),
                false => Err(Problem::refused(format!("sso.{name}: enter a URL such as https://example.com"))),
            }
        };
        let domain = self.create_agents_for.as_deref().map(|domain| domain.trim().trim_start_matches('@'));
        Ok(SsoSettings {
            label: field("label", &self.label)?,
            issuer: url("issuer", &self.issuer)?,
            client_id: field("client_id", &self.client_id)?,
            public_url: url("public_url", &self.public_url)?,
            create_agents_for: domain.map(|domain| field("create_agents_for", domain)).transpose()?,
            required: self.required,
        })
    }
}
