//! Stores this node's key, its certificate and the authorities it trusts, in one file that only its owner can read.
//! Invariant: the file is replaced in one step, so it is never half written.

use super::authority::{Authority, TlsError, new_key, request};
use super::session::node_name;
use crate::atomic_file::{self, FileError};
use bincode::{Decode, Encode};
use proto::ids::{ClusterId, NodeId};
use std::path::Path;

const FILE: &str = atomic_file::ENCRYPTED_FILE;

/// The content of the file `tls`. All fields are DER.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct Credentials {
    /// The node's private key, PKCS#8.
    pub key: Vec<u8>,
    /// This node's certificate; empty while the node is joining.
    pub certificate: Vec<u8>,
    /// The certificate of the authority that signed it.
    pub issuer: Vec<u8>,
    /// Certificates of all trusted authorities, the newest last. Nodes with a certificate from one of them may connect.
    pub trusted: Vec<Vec<u8>>,
    /// The authority of a cluster that was just founded, until the meta group has stored it.
    pub authority: Option<Authority>,
}

proto::frozen!(Credentials = 71);

/// Why the file cannot be read or written.
pub type CredentialsError = FileError;

impl Credentials {
    /// `None`: the file does not exist.
    /// # Errors
    /// The file cannot be read, or is damaged.
    pub fn load(data_dir: &Path) -> Result<Option<Credentials>, CredentialsError> {
        atomic_file::load(data_dir, FILE)
    }

    /// Writes the file. It is on the disk once this returns.
    /// # Errors
    /// The directory cannot be written.
    pub fn save(&self, data_dir: &Path) -> Result<(), CredentialsError> {
        atomic_file::save(data_dir, FILE, self)
    }

    /// Creates the credentials of a node that founds a cluster, with a new authority.
    /// # Errors
    /// The system's random number generator failed.
    pub fn found(cluster: ClusterId, node: NodeId) -> Result<Credentials, TlsError> {
        let authority = Authority::generate_authority(cluster)?;
        let trusted = vec![authority.certificate.clone()];
        Ok(Credentials { authority: Some(authority.clone()), ..Self::issue(&authority, trusted, cluster, node)? })
    }

    /// Creates a new key and lets an authority sign its certificate. The authority's private key must be known.
    /// # Errors
    /// The system's random number generator failed, or the authority's bytes are invalid.
    pub fn issue(
        authority: &Authority,
        trusted: Vec<Vec<u8>>,
        cluster: ClusterId,
        node: NodeId,
    ) -> Result<Credentials, TlsError> {
        let key = new_key()?;
        let certificate = authority.sign(&request(&key)?, &node_name(cluster, node))?;
        Ok(Credentials { key, certificate, issuer: authority.certificate.clone(), trusted, authority: None })
    }
}
