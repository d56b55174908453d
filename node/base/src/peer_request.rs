//! Defines the requests that one node sends to another, and their encoding.
//! Invariant: a request is JSON that starts with its name, so a node of another version can report it as unsupported.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// A request to one node, together with the type of its response. The handlers are in `node::peer_requests`.
pub trait PeerRequest: Serialize + DeserializeOwned + Sync {
    /// The name on the wire. It is unique, and never changes after a release.
    const NAME: &str;
    type Response: Serialize + DeserializeOwned;

    /// Returns `"NAME"` for a request without fields, and `{"NAME":FIELDS}` for any other.
    fn encode(&self) -> serde_json::Result<Vec<u8>> {
        let (name, fields) = (Self::NAME, serde_json::to_string(self)?);
        let text = if fields == "null" { format!(r#""{name}""#) } else { format!(r#"{{"{name}":{fields}}}"#) };
        Ok(text.into_bytes())
    }
}

/// Splits an encoded request into its name and the JSON of its fields. Returns `None` if it is malformed.
pub fn split(request: &[u8]) -> Option<(&str, &str)> {
    if let Ok(name) = serde_json::from_slice(request) {
        return Some((name, "null"));
    }
    let mut entries: BTreeMap<&str, &RawValue> = serde_json::from_slice(request).ok()?;
    entries.pop_first().filter(|_| entries.is_empty()).map(|(name, fields)| (name, fields.get()))
}
