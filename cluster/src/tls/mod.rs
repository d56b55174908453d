//! Certificates and TLS settings for the links between nodes.
//! Invariant: a node recognises its peers by certificates that name cluster and node. There are no links without TLS.

mod authority;
mod cipher;
mod credentials;
mod session;
#[cfg(test)]
mod tests;

pub use authority::{Authority, Pin, TlsError, check_request, new_key, request};
pub use cipher::{PEER_CIPHER, PeerCipher};
pub use credentials::{Credentials, CredentialsError};
pub use session::{NODE_NAME_SUFFIX, TlsIdentities, joiner_config, node_name};
