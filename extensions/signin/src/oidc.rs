//! The client side of OpenID Connect: the authorization code flow with PKCE. It builds requests and checks responses.
//! Invariant: an identity is accepted only if the provider signed it for this client and this attempt.

use crate::signer::Signer;
use crate::{decode, encode, sha256};
use base64ct::{Base64, Encoding};
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use jsonwebtoken::errors::{Error, ErrorKind};
use jsonwebtoken::jwk::{AlgorithmParameters, Jwk, PublicKeyUse};
use jsonwebtoken::{DecodingKey, Validation};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use url::Url;
use url::form_urlencoded::{Serializer, byte_serialize};

pub type Request = http::Request<Vec<u8>>;
pub type Response = http::Response<Vec<u8>>;

/// The maximum size of a provider's response.
pub const RESPONSE_BYTES_MAX: usize = 256 << 10;
const CLOCK_SKEW_S: u64 = 60;
const KEYS_MAX: usize = 100;
const GOOGLE_ISSUER: &str = "https://accounts.google.com";
/// Google also documents this form for the claim `iss`.
const GOOGLE_SHORT_ISSUER: &str = "accounts.google.com";

/// This application's registration at the provider.
pub struct Client {
    pub issuer: String,
    pub id: String,
    pub secret: String,
    pub redirect_uri: String,
}

/// The values of one attempt. Every node derives the same ones from the attempt's token.
pub struct Attempt {
    pub state: String,
    nonce: String,
    verifier: String,
}

impl Attempt {
    pub fn of(signer: &Signer, token: &str) -> Attempt {
        let [state, nonce, verifier] = ["state", "nonce", "verifier"].map(|name| encode(signer.derive(name, token)));
        Attempt { state, nonce, verifier }
    }
}

/// A provider's discovery document and keys.
#[derive(Debug, Deserialize)]
pub struct Provider {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
    userinfo_endpoint: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
    #[serde(skip)]
    keys: Vec<Jwk>,
}

/// The user who signed in at the provider.
#[derive(Debug, Deserialize)]
pub struct Identity {
    pub sub: String,
    email: Option<String>,
    /// Some providers send a string or a number.
    #[serde(default)]
    email_verified: Value,
    /// Microsoft Entra ID sends this instead of `email_verified`.
    #[serde(default)]
    xms_edov: Value,
    /// The organization that manages a Google account.
    hd: Option<String>,
    nonce: Option<String>,
    azp: Option<String>,
    #[serde(default)]
    aud: Value,
    #[serde(default)]
    iat: Value,
    /// How the provider authenticated the user (RFC 8176).
    #[serde(default)]
    amr: Value,
    #[serde(skip)]
    access_token: String,
}

impl Identity {
    /// The email address, if the provider has verified it.
    pub fn email(&self) -> Option<&str> {
        self.email.as_deref().filter(|_| self.is_verified() == Some(true))
    }

    /// Whether the provider reports that it checked more than one factor.
    pub fn has_second_factor(&self) -> bool {
        self.amr.as_array().is_some_and(|methods| methods.iter().any(|method| method.as_str() == Some("mfa")))
    }

    /// `None` if the claims do not state it.
    fn is_verified(&self) -> Option<bool> {
        let claim = if self.email_verified.is_null() { &self.xms_edov } else { &self.email_verified };
        match claim.to_string().trim_matches('"') {
            "true" | "1" => Some(true),
            "false" | "0" => Some(false),
            _ => None,
        }
    }
}

/// # Errors
/// The issuer is not the URL of one provider.
pub fn discovery_request(issuer: &str) -> Result<Request, String> {
    check_tenant(issuer)?;
    request(http::Request::get(format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'))), "")
}

impl Provider {
    /// # Errors
    /// The response is not the discovery document of this issuer.
    pub fn parse(issuer: &str, response: &Response) -> Result<Provider, String> {
        let provider: Provider = json(response, "OpenID configuration")?;
        check_tenant(&provider.issuer)?;
        if provider.issuer.trim_end_matches('/') != issuer.trim_end_matches('/') {
            return Err(format!("the provider names another issuer: {:.200}", provider.issuer));
        }
        Ok(provider)
    }

    /// # Errors
    /// The provider's URL is invalid.
    pub fn keys_request(&self) -> Result<Request, String> {
        request(http::Request::get(&self.jwks_uri), "")
    }

    /// Keeps the public signing keys, and skips those of unknown types.
    /// # Errors
    /// The provider has no supported signing key.
    pub fn with_keys(mut self, response: &Response) -> Result<Provider, String> {
        let set: Value = json(response, "key set")?;
        let keys = set["keys"].as_array().into_iter().flatten().filter_map(|key| Jwk::deserialize(key).ok());
        let keys = keys.filter(|key| key.common.public_key_use != Some(PublicKeyUse::Encryption));
        self.keys = keys.filter(|key| !matches!(key.algorithm, AlgorithmParameters::OctetKey(_))).collect();
        self.keys.truncate(KEYS_MAX);
        if self.keys.is_empty() { Err("the provider publishes no supported signing key".into()) } else { Ok(self) }
    }

    /// The URL at which a person signs in.
    /// # Errors
    /// The provider's URL is invalid.
    pub fn authorization_url(&self, client: &Client, attempt: &Attempt) -> Result<Url, String> {
        let query = [
            ("response_type", "code"),
            ("scope", "openid email"),
            ("client_id", &client.id),
            ("redirect_uri", &client.redirect_uri),
            ("state", &attempt.state),
            ("nonce", &attempt.nonce),
            ("code_challenge", &encode(sha256(&attempt.verifier))),
            ("code_challenge_method", "S256"),
        ];
        Url::parse_with_params(&self.authorization_endpoint, query).map_err(|_| INVALID_URL.into())
    }

    /// # Errors
    /// The provider's URL is invalid.
    pub fn token_request(&self, client: &Client, attempt: &Attempt, code: &str) -> Result<Request, String> {
        let mut form = Serializer::new(String::new());
        form.extend_pairs([("grant_type", "authorization_code"), ("code", code)]);
        form.extend_pairs([("redirect_uri", &client.redirect_uri), ("code_verifier", &attempt.verifier)]);
        let mut head = http::Request::post(&self.token_endpoint);
        let methods = self.token_endpoint_auth_methods_supported.as_ref();
        if methods.is_none_or(|methods| methods.iter().any(|method| method == "client_secret_basic")) {
            let [id, secret] = [&client.id, &client.secret].map(|text| byte_serialize(text.as_bytes()).collect());
            let pair: [String; 2] = [id, secret];
            head = head.header(AUTHORIZATION, format!("Basic {}", Base64::encode_string(pair.join(":").as_bytes())));
        } else {
            form.extend_pairs([("client_id", &client.id), ("client_secret", &client.secret)]);
        }
        request(head.header(CONTENT_TYPE, "application/x-www-form-urlencoded"), &form.finish())
    }

    /// Checks the response to the token request (OpenID Connect Core, section 3.1.3.7). Returns `None` if none of the
    /// known keys signed the ID token, as after a key rotation.
    /// # Errors
    /// The provider refused, or its ID token is invalid.
    pub fn identity(
        &self,
        client: &Client,
        attempt: &Attempt,
        response: &Response,
    ) -> Result<Option<Identity>, String> {
        let tokens: Value = json(response, "token")?;
        let token = tokens["id_token"].as_str().ok_or("the provider sent no ID token")?;
        let invalid = |error: Error| format!("the provider's ID token is invalid: {error}");
        let header = jsonwebtoken::decode_header(token).map_err(invalid)?;
        // No extension is supported, so every critical one is unknown (RFC 7515, section 4.1.11).
        let fields = token.split('.').next().and_then(decode).unwrap_or_default();
        if serde_json::from_slice::<Value>(&fields).ok().is_none_or(|fields| fields.get("crit").is_some()) {
            return Err("the provider's ID token has an unsupported critical header".into());
        }
        // The library rejects an algorithm that does not fit the key, and there are no symmetric keys.
        let mut rules = Validation::new(header.alg);
        let is_google = self.issuer == GOOGLE_ISSUER;
        rules.set_issuer(&[self.issuer.as_str(), if is_google { GOOGLE_SHORT_ISSUER } else { self.issuer.as_str() }]);
        rules.set_audience(&[&client.id]);
        rules.set_required_spec_claims(&["iss", "aud", "exp", "sub"]);
        (rules.leeway, rules.validate_nbf) = (CLOCK_SKEW_S, true);
        let keys = self.keys.iter().filter(|key| header.kid.is_none() || key.common.key_id == header.kid);
        let results = keys.map(|key| jsonwebtoken::decode::<Identity>(token, &DecodingKey::from_jwk(key)?, &rules));
        let result = results.filter(|result| !result.as_ref().is_err_and(is_other_key)).reduce(Result::or);
        let Some(result) = result else { return Ok(None) };
        let mut identity = result.map_err(invalid)?.claims;
        if !identity.iat.is_number() {
            return Err("the provider's ID token lacks the claim iat".into());
        }
        let is_shared = identity.aud.as_array().is_some_and(|clients| clients.len() > 1);
        if identity.azp.as_ref().map_or(is_shared, |party| *party != client.id) {
            return Err("the provider's ID token is for another client".into());
        }
        if identity.nonce.as_ref() != Some(&attempt.nonce) || identity.sub.is_empty() {
            return Err("the provider's ID token is for another sign-in".into());
        }
        // A personal Google account keeps a verified work address after its owner has left the company.
        if is_google && identity.hd.is_none() {
            identity.email_verified = false.into();
        }
        Ok(Some(Identity { access_token: tokens["access_token"].as_str().unwrap_or_default().to_owned(), ..identity }))
    }

    /// Asks for the email address if the ID token lacks it or its verification, unless the token marks it as unverified.
    pub fn email_request(&self, identity: &Identity) -> Option<Request> {
        let is_unknown = identity.email().is_none() && identity.is_verified() != Some(false);
        let url = self.userinfo_endpoint.as_ref().filter(|_| is_unknown)?;
        request(http::Request::get(url).header(AUTHORIZATION, format!("Bearer {}", identity.access_token)), "").ok()
    }
}

/// Reads the response to [`Provider::email_request`].
/// # Errors
/// The provider refused, or returned a different user.
pub fn with_email(identity: &Identity, response: &Response) -> Result<Identity, String> {
    let user: Identity = json(response, "user information")?;
    if user.sub == identity.sub { Ok(user) } else { Err("the provider described another user".into()) }
}

const INVALID_URL: &str = "a URL of the provider is invalid";

/// Microsoft Entra ID has this placeholder in the issuer of its shared endpoints, `common` and `organizations`.
fn check_tenant(issuer: &str) -> Result<(), String> {
    if issuer.to_ascii_lowercase().contains("{tenantid}") {
        return Err(format!("enter your tenant's issuer URL, with its ID in place of {{tenantid}}: {issuer:.200}"));
    }
    Ok(())
}

fn is_other_key(error: &Error) -> bool {
    matches!(error.kind(), ErrorKind::InvalidSignature | ErrorKind::InvalidAlgorithm)
}

fn request(head: http::request::Builder, body: &str) -> Result<Request, String> {
    head.header(ACCEPT, "application/json").body(body.into()).map_err(|_| INVALID_URL.into())
}

fn json<T: DeserializeOwned>(response: &Response, what: &str) -> Result<T, String> {
    if response.status().is_success() {
        return serde_json::from_slice(response.body()).map_err(|_| format!("the provider sent no valid {what}"));
    }
    let body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
    Err(match body["error"].as_str() {
        Some("invalid_client") => "the provider rejected the client ID or the client secret".into(),
        Some("invalid_grant") => "this sign-in has expired or was already completed: start again".into(),
        _ => format!("the provider answered the {what} request with status {}", response.status().as_u16()),
    })
}

#[cfg(test)]
#[path = "oidc_tests.rs"]
mod tests;
