//! Connectors: the bots and outside services of a site.
//! The meta group stores them, and other parts interpret their settings.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::SiteId;
use bincode::{Decode, Encode};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub enum ConnectorKind {
    Bot,
    /// The endpoint of a large language model.
    Llm,
    /// An account on a messaging platform.
    Channel,
    /// A WebAssembly module.
    Plugin,
    Experiment,
    /// A receiver of the operators' alerts. It belongs to [`OPERATORS`](super::audit::OPERATORS), not to a site.
    Alert,
    /// A website or document that the knowledge base follows. Version 5.
    Source,
    /// An HTTP request that a bot sends for a verified visitor. Version 5.
    Action,
}

impl ConnectorKind {
    pub const ALL: [ConnectorKind; 8] = [
        ConnectorKind::Bot,
        ConnectorKind::Llm,
        ConnectorKind::Channel,
        ConnectorKind::Plugin,
        ConnectorKind::Experiment,
        ConnectorKind::Alert,
        ConnectorKind::Source,
        ConnectorKind::Action,
    ];
}

/// Identifies a connector.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct ConnectorKey {
    pub site: SiteId,
    pub kind: ConnectorKind,
    pub name: String,
}
