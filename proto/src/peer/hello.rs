//! The handshake between nodes.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::{NodeId, ReplicaId};
use crate::log::command::NodeAddress;
use bincode::{Decode, Encode};

/// The first message from the connecting node. `protocol_min` is the active version, or the build's oldest one when it
/// joins. `protocol_max` is the newest version that the build supports. See [`crate::version`].
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Hello {
    /// A node of the cluster opens its link.
    Link { cluster: u128, node: NodeId, to: NodeId, incarnation: u64, protocol_min: u16, protocol_max: u16 },
    /// A new machine asks to become a node. `request` is random, and a retry repeats it.
    Join { token: String, request: u128, address: NodeAddress, protocol_min: u16, protocol_max: u16 },
    /// Like `Join`, with a certificate request (PKCS#10, DER) for the key by which the cluster will know the node.
    Enroll {
        token: String,
        request: u128,
        address: NodeAddress,
        certificate_request: Vec<u8>,
        protocol_min: u16,
        protocol_max: u16,
    },
}

/// The reply to a [`Hello`].
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum HelloReply {
    Linked {
        incarnation: u64,
        protocol: u16,
    },
    Joined {
        cluster: u128,
        node: NodeId,
        shards: u32,
        nodes: Vec<(NodeId, NodeAddress)>,
        meta: Vec<(ReplicaId, NodeId)>,
    },
    /// The caller must retry at `peer`, which leads the meta group.
    Redirect {
        peer: String,
    },
    Refused {
        reason: String,
    },
    /// The reply to `Enroll`. All certificates are DER-encoded X.509.
    /// `trusted` holds the certificates of the cluster's certificate authorities, with the newest last.
    Enrolled {
        cluster: u128,
        node: NodeId,
        shards: u32,
        nodes: Vec<(NodeId, NodeAddress)>,
        certificate: Vec<u8>,
        issuer: Vec<u8>,
        trusted: Vec<Vec<u8>>,
        /// The cluster's active version.
        version: u16,
    },
    /// The caller does not support the cluster's active version. It needs a build that supports `version`.
    WrongVersion {
        version: u16,
    },
}
