//! The body of a request that sends a message, a note or another action.

use node_base::http::problem::Problem;
use node_base::util::secrets;
use proto::ids::{AgentId, AttachmentId};
use proto::model::action::Act;
use proto::model::end_to_end::{EncryptedContent, Envelope};
use proto::model::thread::EmailHeaders;
use serde::Deserialize;
use utoipa::ToSchema;

/// A smaller timestamp is probably in seconds: in milliseconds, it would be before 1974.
const TIMESTAMP_MS_MIN: u64 = 100_000_000_000;

/// Send exactly one of a message, a private note, a label or another action.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SendBody {
    /// Text of the message, up to 16 KiB.
    #[schema(max_length = 16384)]
    pub text: Option<String>,
    /// The sequence number (`seq`) of the message that you are replying to.
    pub reply_to: Option<u64>,
    /// The IDs of files that you uploaded to this session. You can send them with or without text.
    #[serde(default)]
    #[schema(value_type = Vec<String>, max_items = 8)]
    pub attachments: Vec<AttachmentId>,
    /// Up to 6 quick replies for the visitor to choose from, each up to 200 bytes. Requires an API key and `text`. The
    /// visitor's choice arrives as a message with `reply_to`.
    #[serde(default)]
    #[schema(max_items = 6, example = json!(["Yes", "No"]))]
    pub choices: Vec<String>,
    pub note: Option<NoteBody>,
    pub label: Option<LabelBody>,
    pub edit: Option<EditBody>,
    pub recall: Option<MessageRef>,
    pub react: Option<ReactBody>,
    pub snooze: Option<SnoozeBody>,
    pub reopen: Option<ReopenBody>,
    pub encrypted: Option<Envelope>,
}

/// A private note, visible only to agents.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NoteBody {
    /// The text, up to 16 KiB. It can be empty if the note has files.
    #[schema(max_length = 16384)]
    pub text: String,
    /// The IDs of files that you uploaded to this session.
    #[serde(default)]
    #[schema(value_type = Vec<String>, max_items = 8)]
    pub attachments: Vec<AttachmentId>,
    /// The agents to notify about the note.
    #[serde(default)]
    #[schema(value_type = Vec<String>, max_items = 16)]
    pub mentions: Vec<AgentId>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LabelBody {
    #[schema(min_length = 1, max_length = 64)]
    pub label: String,
    #[serde(default = "is_on")]
    pub on: bool,
}

fn is_on() -> bool {
    true
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EditBody {
    pub of: u64,
    #[schema(min_length = 1, max_length = 16384)]
    pub text: String,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = OfSeq)]
pub struct MessageRef {
    pub of: u64,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReactBody {
    pub of: u64,
    #[schema(min_length = 1, max_length = 64)]
    pub emoji: String,
    #[serde(default = "is_on")]
    pub on: bool,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SnoozeBody {
    pub conversation: u64,
    /// When the snooze ends, in milliseconds since 1970.
    pub until: u64,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReopenBody {
    /// The number of the latest conversation. Use 0 to start the first conversation with a visitor who has never had
    /// one.
    pub conversation: u64,
}

/// A message, or another act.
pub enum WriteKind {
    Text { text: String, reply_to: Option<u64>, attachments: Vec<AttachmentId> },
    Act(Act),
    NoteWithFiles(NoteBody),
    Encrypted(Box<EncryptedContent>),
    Email { text: String, reply_to: Option<u64>, attachments: Vec<AttachmentId>, headers: Box<EmailHeaders> },
}

impl WriteKind {
    /// Hashes the content, so that different content with the same idempotency key is a different write. The hash is
    /// the same in every build.
    pub fn name(&self) -> String {
        let hash = match self {
            WriteKind::Text { text, reply_to, attachments } | WriteKind::Email { text, reply_to, attachments, .. } => {
                let files: String = attachments.iter().map(|id| format!(" {id}")).collect();
                secrets::hash_token(&format!("{}{files}\n{text}", reply_to.unwrap_or(0)))
            }
            WriteKind::Encrypted(content) => secrets::hash_token(&hex::encode(proto::codec::encode_bare(content))),
            WriteKind::Act(act) => secrets::hash_token(&hex::encode(proto::codec::encode_bare(act))),
            WriteKind::NoteWithFiles(NoteBody { text, attachments, mentions }) => {
                secrets::hash_token(&hex::encode(proto::codec::encode_bare(&(text, attachments, mentions))))
            }
        };
        hex::encode(hash)
    }
}

impl SendBody {
    pub(super) fn into_kind(self) -> Result<WriteKind, Problem> {
        let SendBody {
            text,
            reply_to,
            attachments,
            choices,
            note,
            label,
            edit,
            recall,
            react,
            snooze,
            reopen,
            encrypted,
        } = self;
        let has_others = [note.is_some(), label.is_some(), edit.is_some(), recall.is_some(), react.is_some()];
        let is_alone = !has_others.contains(&true) && snooze.is_none() && reopen.is_none();
        if let Some(envelope) = encrypted {
            let is_mixed = !is_alone || text.is_some() || reply_to.is_some() || !choices.is_empty();
            return match envelope.fault().or(is_mixed.then_some("encrypted can be sent only with attachments")) {
                Some(fault) => Err(Problem::bad_request(fault)),
                None => {
                    Ok(WriteKind::Encrypted(Box::new(EncryptedContent { envelope, attachments, is_current: false })))
                }
            };
        }
        if !choices.is_empty() {
            return match text.filter(|_| is_alone && reply_to.is_none() && attachments.is_empty()) {
                Some(text) => Ok(WriteKind::Act(Act::Ask { text, choices })),
                None => Err(Problem::bad_request("choices can be sent only with text")),
            };
        }
        if snooze.as_ref().is_some_and(|snooze| snooze.until < TIMESTAMP_MS_MIN) {
            return Err(Problem::refused(
                "snooze.until: must be a future time in milliseconds since 1970, not seconds",
            ));
        }
        let has_text = text.is_some() || !attachments.is_empty();
        let mut all: Vec<WriteKind> = Vec::new();
        all.extend(has_text.then(|| WriteKind::Text { text: text.unwrap_or_default(), reply_to, attachments }));
        all.extend(note.map(|note| match note.attachments.is_empty() {
            true => WriteKind::Act(Act::Note { text: note.text, mentions: note.mentions }),
            false => WriteKind::NoteWithFiles(note),
        }));
        all.extend(label.map(|LabelBody { label, on }| WriteKind::Act(Act::Label { label, on })));
        all.extend(edit.map(|EditBody { of, text }| WriteKind::Act(Act::Edit { seq: of, text })));
        all.extend(recall.map(|MessageRef { of }| WriteKind::Act(Act::Recall { seq: of })));
        all.extend(react.map(|ReactBody { of, emoji, on }| WriteKind::Act(Act::React { seq: of, emoji, on })));
        all.extend(
            snooze.map(|SnoozeBody { conversation, until }| {
                WriteKind::Act(Act::Snooze { conversation, until_ms: until })
            }),
        );
        all.extend(reopen.map(|ReopenBody { conversation }| WriteKind::Act(Act::Reopen { conversation })));
        let is_one = all.len() == 1 && (has_text || reply_to.is_none());
        match all.pop().filter(|_| is_one) {
            Some(kind) => Ok(kind),
            None => Err(Problem::bad_request(
                "send exactly one of text, note, label, edit, recall, react, snooze, reopen; \
                    attachments and reply_to are allowed only in a message",
            )),
        }
    }
}
