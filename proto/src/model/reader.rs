//! Identifies who reads conversation data. `chat::Guarded::open` decides what they see.
//! Invariant: a reader in JSON is the `site` field that nodes of version 6 expect, and one more field that they ignore.

use crate::ids::{AgentId, SessionId, SiteId, WebhookId};
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// No site has this ID.
const NO_SITE: SiteId = SiteId(0);

/// The person or program for whom a conversation is read. The default reader sees nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct Reader {
    site: SiteId,
    #[serde(default, rename = "reader", skip_serializing_if = "ReaderId::is_unnamed")]
    id: ReaderId,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReaderId {
    /// Sees only what everyone in the site sees, so the result can be shared.
    #[default]
    Unnamed,
    Agent(AgentId),
    /// The first eight bytes of an API key's hash.
    Key([u8; 8]),
    /// A webhook, or a plug-in that receives events.
    Webhook(WebhookId),
    /// The visitor of this session.
    Visitor(SessionId),
    System,
}

impl Reader {
    pub const fn agent(site: SiteId, agent: AgentId) -> Reader {
        Reader { site, id: ReaderId::Agent(agent) }
    }

    pub fn key(site: SiteId, hash: &[u8; 32]) -> Reader {
        Reader { site, id: ReaderId::Key(std::array::from_fn(|at| hash[at])) }
    }

    pub const fn webhook(site: SiteId, webhook: WebhookId) -> Reader {
        Reader { site, id: ReaderId::Webhook(webhook) }
    }

    /// The caller checks the visitor's token, or sends it along with the read.
    pub const fn visitor(session: SessionId) -> Reader {
        Reader { site: NO_SITE, id: ReaderId::Visitor(session) }
    }

    /// Sees every conversation of a site, or of all sites. `clippy.toml` requires a reason for each use.
    pub fn system(site: Option<SiteId>) -> Reader {
        Reader::unrestricted(site)
    }

    pub(crate) fn unrestricted(site: Option<SiteId>) -> Reader {
        Reader { site: site.unwrap_or(NO_SITE), id: ReaderId::System }
    }

    pub const fn id(self) -> ReaderId {
        self.id
    }

    /// The site whose lists the reader can request. For a reader without a site, no site has this ID.
    pub const fn site(self) -> SiteId {
        self.site
    }

    /// `None` for a visitor, and for the system if it reads all sites.
    pub fn only_site(self) -> Option<SiteId> {
        let is_unbound = self.site == NO_SITE && matches!(self.id, ReaderId::Visitor(_) | ReaderId::System);
        (!is_unbound).then_some(self.site)
    }

    /// Whether the reader is limited to another site. That alone grants nothing.
    pub fn is_foreign_to(self, site: SiteId) -> bool {
        self.only_site().is_some_and(|own| own != site)
    }
}

/// A site alone is its least privileged reader, so code that forgets to pass a reader shows too little, never too much.
impl From<SiteId> for Reader {
    fn from(site: SiteId) -> Reader {
        Reader { site, id: ReaderId::Unnamed }
    }
}

impl ReaderId {
    fn is_unnamed(&self) -> bool {
        *self == ReaderId::Unnamed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Request {
        #[serde(flatten)]
        reader: Reader,
        limit: u32,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct ReleasedRequest {
        site: SiteId,
        limit: u32,
    }

    #[test]
    fn request_with_a_reader_is_compatible_with_version_6() {
        let released = ReleasedRequest { site: SiteId(1), limit: 9 };
        let unnamed = Request { reader: SiteId(1).into(), limit: 9 };
        let text = serde_json::to_string(&released).unwrap();
        assert_eq!(serde_json::to_string(&unnamed).unwrap(), text);
        assert_eq!(serde_json::from_str::<Request>(&text).unwrap(), unnamed);
        for reader in [Reader::agent(SiteId(1), AgentId(2)), Reader::key(SiteId(1), &[7; 32])] {
            let request = Request { reader, limit: 9 };
            let text = serde_json::to_string(&request).unwrap();
            assert_eq!(serde_json::from_str::<ReleasedRequest>(&text).unwrap(), released);
            assert_eq!(serde_json::from_str::<Request>(&text).unwrap(), request);
        }
    }
}
