//! The calls to a shard's leader that return conversation data.
//! Invariant: each of them also has a form without a reader, which leaders of version 6 understand.

use super::search::SearchRequest;
use super::{Page, ShardCall};
use crate::ids::{AttachmentId, SessionId};
use crate::log::command::TokenHash;
use crate::model::reader::Reader;
use bincode::{Decode, Encode};

/// Each variant is documented at the [`ShardCall`] of the same name. The reader supplies the site.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum ConversationRead {
    Attach { session: SessionId, token: Option<TokenHash>, after: Option<u64> },
    History { session: SessionId, page: Page, limit: u32 },
    Attachment { session: SessionId, attachment: AttachmentId, token: Option<TokenHash> },
    Search(Box<SearchRequest>),
    Feed { after: u64, limit: u32 },
    Queue { limit: u32 },
    Emails { limit: u32 },
}

impl ConversationRead {
    /// The call for a cluster of version 6. `Attach` and `Attachment` lose the reader's site, so the caller must compare
    /// it with the reply's.
    pub fn into_version_6(self, reader: Reader) -> ShardCall {
        let site = reader.site();
        match self {
            Self::Attach { session, token, after } => ShardCall::Attach { session, token, after },
            Self::History { session, page, limit } => {
                ShardCall::History { session, page, limit, site: reader.only_site() }
            }
            Self::Attachment { session, attachment, token } => ShardCall::Attachment { session, attachment, token },
            Self::Search(request) => ShardCall::Search(request),
            Self::Feed { after, limit } => ShardCall::Feed { site, after, limit },
            Self::Queue { limit } => ShardCall::Queue { site, limit },
            Self::Emails { limit } => ShardCall::Emails { site, limit },
        }
    }
}

impl ShardCall {
    /// The read of conversations that this call is, in either form. A call without a reader sees its whole site: it comes
    /// from a cluster of version 6, or from an extension that delivers messages.
    pub fn conversation_read(&self) -> Option<(Reader, ConversationRead)> {
        let (site, read) = match *self {
            Self::Read(ref read) => return Some((read.0, read.1.clone())),
            Self::Attach { session, token, after } => (None, ConversationRead::Attach { session, token, after }),
            Self::History { session, page, limit, site } => (site, ConversationRead::History { session, page, limit }),
            Self::Attachment { session, attachment, token } => {
                (None, ConversationRead::Attachment { session, attachment, token })
            }
            Self::Search(ref request) => (Some(request.site), ConversationRead::Search(request.clone())),
            Self::Feed { site, after, limit } => (Some(site), ConversationRead::Feed { after, limit }),
            Self::Queue { site, limit } => (Some(site), ConversationRead::Queue { limit }),
            Self::Emails { site, limit } => (Some(site), ConversationRead::Emails { limit }),
            _ => return None,
        };
        Some((Reader::unrestricted(site), read))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{AgentId, SiteId};

    #[test]
    fn both_forms_of_a_read_reach_the_same_actor_and_site() {
        let reader = Reader::agent(SiteId(1), AgentId(2));
        let history = ConversationRead::History { session: SessionId(3), page: Page::Latest, limit: 4 };
        for read in [history, ConversationRead::Feed { after: 5, limit: 6 }, ConversationRead::Queue { limit: 7 }] {
            let current = ShardCall::Read(Box::new((reader, read.clone())));
            let released = read.clone().into_version_6(reader);
            assert_eq!(current.actor(), released.actor());
            assert_eq!(current.conversation_read(), Some((reader, read.clone())));
            assert_eq!(released.conversation_read(), Some((Reader::unrestricted(Some(SiteId(1))), read)));
        }
    }
}
