//! The sign-in records of accounts and sites, which the meta group stores as JSON.
//! Invariant: every new field has a default, so the records of earlier releases can be read.

use crate::http::problem::Problem;
use crate::util::secrets::Proof;
use cluster::meta::MetaState;
use proto::ids::{AgentId, SiteId};
use proto::log::command::TokenHash;
use proto::model::sign_in::SignInOwner;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use signin::factors::Factors;
use url::Url;
use utoipa::ToSchema;

/// The record of an agent, or of the admin password. The secret stored with it is the authenticator app's TOTP secret.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Account {
    pub factors: Factors,
    /// The provider that issued the account's identity.
    pub issuer: Option<String>,
    /// The name of the login that added the first factor. Its token does not record that factor.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub enrolled_by: Option<u64>,
}

/// The record of a site. Its secret is the client secret for the provider.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Policy {
    pub require_second_factor: bool,
    pub sso: Option<SsoSettings>,
    /// Whether a second factor at the provider satisfies `require_second_factor`.
    pub trust_provider_second_factor: bool,
}

impl Policy {
    /// Whether this proof is enough for an account that has no second factor.
    pub fn accepts(&self, proof: Option<Proof>) -> bool {
        match proof {
            Some(Proof::Factor) => true,
            Some(Proof::ProviderFactor) if self.trust_provider_second_factor => true,
            Some(Proof::Password | Proof::Provider | Proof::ProviderFactor) | None => !self.require_second_factor,
        }
    }
}

#[derive(Clone, Default, PartialEq)]
pub struct Stored<T> {
    pub record: T,
    /// Empty if there is none, as after a restore.
    pub secret: Vec<u8>,
    pub identity: Option<TokenHash>,
    pub revision: u64,
}

/// A record that cannot be parsed is an error, because an empty one would turn the second factor off.
pub fn parse<T: Default + DeserializeOwned>(state: &MetaState, owner: SignInOwner) -> Result<Stored<T>, Problem> {
    let Some(row) = state.sign_ins.get(&owner) else { return Ok(Stored::default()) };
    let record = serde_json::from_str(&row.record).map_err(|_| Problem::fault("the sign-in settings are damaged"))?;
    let secret = state.sign_in_secrets.get(&owner).map(|row| row.secret.0.clone()).unwrap_or_default();
    Ok(Stored { record, secret, identity: row.identity, revision: row.revision })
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
