//! Samples for the reads that name their reader, which came with version 7.
//! Invariant: every read and every kind of reader occurs.

use super::samples::{SESSION, SITE};
use proto::ids::{AgentId, AttachmentId, WebhookId};
use proto::model::reader::Reader;
use proto::peer::{ConversationRead, Page, ShardCall};

#[expect(clippy::disallowed_methods, reason = "it pins the bytes of the system's reader")]
pub fn calls(search: &ShardCall) -> Vec<(&'static str, ShardCall)> {
    let call = |reader, read| ShardCall::Read(Box::new((reader, read)));
    let session = SESSION;
    let agent = Reader::agent(SITE, AgentId(17));
    let attach = ConversationRead::Attach { session, token: Some([7; 32]), after: Some(251) };
    let attachment = ConversationRead::Attachment { session, attachment: AttachmentId(9), token: None };
    let (_, search) = search.conversation_read().expect("a search reads conversations");
    vec![
        ("read attach", call(Reader::visitor(session), attach)),
        ("read history", call(agent, ConversationRead::History { session, page: Page::Latest, limit: 200 })),
        ("read attachment", call(Reader::key(SITE, &[7; 32]), attachment)),
        ("read search", call(agent, search)),
        ("read feed", call(Reader::webhook(SITE, WebhookId(3)), ConversationRead::Feed { after: 251, limit: 100 })),
        ("read queue", call(SITE.into(), ConversationRead::Queue { limit: 50 })),
        ("read emails", call(Reader::system(Some(SITE)), ConversationRead::Emails { limit: 300 })),
    ]
}
