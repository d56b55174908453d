//! End-to-end encryption: the keys and sessions, and the HTTP calls that exchange keys.
//! Invariant: no private key is sent unencrypted.

use crate::connector::Connector;
use crate::http::HttpError;
use proto::model::end_to_end::{Approval, NewSiteKey};
use serde_json::{Value, json};
use ureq::http::Request;

pub use end_to_end::*;

/// Fetches the key for [`VisitorSession::start_conversation`].
/// # Errors
/// `Refused` if the site has encryption turned off, or `NoAnswer`.
pub async fn site_key(node: &str, site: &str) -> Result<PublishedKey, HttpError> {
    Connector::default().site_key(node, site).await
}

impl Connector {
    /// Like [`site_key`], with this connector's root certificates.
    pub async fn site_key(&self, node: &str, site: &str) -> Result<PublishedKey, HttpError> {
        self.call(node, &format!("/v1/sites/{site}/end-to-end"), Request::builder().method("GET"), String::new()).await
    }

    /// Like [`KeyringApi::new`], with this connector's root certificates.
    pub fn keyring_api(&self, node: &str, token: &str) -> KeyringApi {
        KeyringApi { connector: self.clone(), node: node.to_owned(), authorization: format!("Bearer {token}") }
    }
}

/// Reads and changes a site's keyring as an agent. Every call returns the resulting keyring, and is safe to repeat.
pub struct KeyringApi {
    connector: Connector,
    node: String,
    authorization: String,
}

impl KeyringApi {
    /// `node` has the form of [`crate::Config::nodes`], and `token` comes from [`crate::http::login`].
    pub fn new(node: &str, token: &str) -> KeyringApi {
        Connector::default().keyring_api(node, token)
    }

    pub async fn get(&self) -> Result<Keyring, HttpError> {
        self.call("GET", "", None).await
    }

    /// Registers a device, which an owner must then approve.
    pub async fn add_device(&self, name: &str, device: &DeviceKey) -> Result<Keyring, HttpError> {
        self.call("POST", "/devices", Some(json!({ "name": name, "public_key": device.public_key() }))).await
    }

    /// Removing another agent's device requires the owner role.
    pub async fn remove_device(&self, device: u64) -> Result<Keyring, HttpError> {
        self.call("DELETE", &format!("/devices/{device}"), None).await
    }

    /// Stores the result of [`SigningKey::next_site_key`]. Requires the owner role.
    pub async fn add_key(&self, key: &NewSiteKey) -> Result<Keyring, HttpError> {
        self.call("POST", "/keys", Some(json!(key))).await
    }

    /// Stores the result of [`SigningKey::approve`]. Requires the owner role.
    pub async fn approve(&self, (device, approval): (u64, Approval)) -> Result<Keyring, HttpError> {
        self.call("PUT", &format!("/devices/{device}/approval"), Some(json!(approval))).await
    }

    /// Sets whether new conversations must be encrypted. Requires the owner role.
    pub async fn enable(&self, enabled: bool) -> Result<Keyring, HttpError> {
        self.call("PUT", "", Some(json!({ "enabled": enabled }))).await
    }

    async fn call(&self, method: &str, path: &str, body: Option<Value>) -> Result<Keyring, HttpError> {
        let request = Request::builder().method(method).header("authorization", &self.authorization);
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        self.connector.call(&self.node, &format!("/v1/end-to-end{path}"), request, body).await
    }
}
