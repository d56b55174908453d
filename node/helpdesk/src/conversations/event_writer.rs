//! Appends a caller's messages and acts to a session, and passes them to this node's sockets.
//! Invariant: each part of a request is applied once per `Idempotency-Key`.

use super::send_body::{NoteBody, WriteKind};
use crate::content::labels;
use actix_web::HttpRequest;
use actix_web::http::StatusCode;
use actix_web::web::Data;
use node_base::http::problem::Problem;
use node_base::shedding::message_size;
use node_base::util::secrets::{self, mint_plain_token};
use node_services::app::App;
use node_services::auth::access::{Caller, Who};
use node_services::http::idempotency;
use node_sockets::calls::shards::call_session;
use node_sockets::connection::event_body;
use proto::ids::SessionId;
use proto::log::command::{AgentRole, Command, Event, Party};
use proto::model::action::Act;
use proto::model::thread::{EmailPart, EmailSend};
use proto::peer::{ShardCall, ShardReply};
use proto::text::Text;
use serde::Serialize;
use utoipa::ToSchema;

/// The device name for messages sent through this API.
const DEVICE: &str = chat::REST_DEVICE;

/// The position of the new event in its session.
#[derive(Debug, Serialize, ToSchema)]
pub struct SentView {
    pub seq: u64,
    /// When it was stored, in milliseconds since 1970.
    pub ts: u64,
    /// Whether this request is a duplicate of one that was already stored.
    pub dup: bool,
    /// The stored text, if a message filter changed it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
}

/// Writes events with one idempotency key. Before a write, check that the session belongs to the caller's site.
pub(super) struct EventWriter<'a> {
    app: &'a Data<App>,
    caller: &'a Caller,
    key: String,
}

impl<'a> EventWriter<'a> {
    /// Uses the request's idempotency key, or a random one if it has none.
    /// # Errors
    /// The key is not valid.
    pub fn new(app: &'a Data<App>, caller: &'a Caller, request: &HttpRequest) -> Result<EventWriter<'a>, Problem> {
        let key = idempotency::key_of(request.headers())?.map(str::to_owned);
        let generate = || mint_plain_token("").map_err(|_| Problem::fault("failed to generate random bytes"));
        let key = key.map_or_else(|| generate().map(|token| token.expose().to_owned()), Ok)?;
        Ok(EventWriter { app, caller, key })
    }

    /// The message ID that identifies a part when the request is retried. For a plain reply it is part of the protocol:
    /// the console derives it too (`web/console/desk/reply-identity.ts`), to send the same message over its socket.
    fn cid(&self, part: &str) -> String {
        hex::encode(secrets::hash_token(&format!("{part}\n{}\n{}", hex::encode(self.caller.hash), self.key)))
    }

    /// Sends a message or another act on the caller's behalf.
    /// # Errors
    /// The conversation's rules do not allow the write.
    pub async fn write(&self, session: SessionId, part: &str, kind: WriteKind) -> Result<SentView, Problem> {
        self.write_as(session, self.caller.party(), part, kind).await
    }

    /// Reopens or wakes a conversation. A supervisor wakes a colleague's conversation on behalf of the site.
    pub async fn reopen(&self, session: SessionId, part: &str, conversation: u64) -> Result<SentView, Problem> {
        let reopen = || WriteKind::Act(Act::Reopen { conversation });
        let can_manage_all = self.caller.role() >= AgentRole::Supervisor;
        // The shard stores its refusal, so a retry takes the same path even if the conversation has changed since.
        match self.write(session, part, reopen()).await {
            Err(problem) if problem.status == 403 && can_manage_all => {
                self.write_as(session, Party::System, part, reopen()).await
            }
            sent => sent,
        }
    }

    /// Duplicates are detected per sender, so `from` must be the same when the request is retried.
    async fn write_as(
        &self,
        session: SessionId,
        from: Party,
        part: &str,
        kind: WriteKind,
    ) -> Result<SentView, Problem> {
        let (n, cid) = (0, self.cid(part).into());
        let device: Text = match &self.caller.who {
            Who::Agent { .. } => DEVICE.into(),
            // Each API key has its own device.
            Who::Key { .. } => format!("{DEVICE}:{}", hex::encode(&self.caller.hash[..8])).into(),
        };
        let command = match kind {
            WriteKind::Act(Act::Label { label, on }) => {
                let label = labels::canonical_label(self.app, self.caller.site, label).await;
                let (site, act) = (Some(self.caller.site), Act::Label { label, on });
                Command::Act { session, site, from, device, n, cid, act }
            }
            WriteKind::Text { text, reply_to, attachments } => {
                Command::Send { session, from, device, n, cid, text: text.into(), reply_to, attachments }
            }
            WriteKind::Email { text, reply_to, attachments, headers } => {
                let email = EmailSend {
                    from,
                    device: device.as_str().to_owned(),
                    parts: vec![EmailPart { cid: self.cid(part), text, attachments }],
                    headers: *headers,
                    reply_to,
                    html: None,
                    recipients: Vec::new(),
                    pins: Vec::new(),
                    customer_attributes: Vec::new(),
                    is_released: false,
                    opening: Default::default(),
                };
                Command::SendEmail { session, site: self.caller.site, email: Box::new(email) }
            }
            WriteKind::Encrypted(content) => {
                Command::SendEncrypted { session, site: self.caller.site, from, device, n, cid, content }
            }
            WriteKind::NoteWithFiles(NoteBody { text, attachments, mentions }) => {
                let site = self.caller.site;
                Command::NoteWithFiles { session, site, from, device, cid, text, mentions, attachments }
            }
            WriteKind::Act(act) => Command::Act { session, site: Some(self.caller.site), from, device, n, cid, act },
        };
        let (command, is_too_large) = message_size::limit(command);
        let explain = |problem: Problem| match problem.status {
            422 if is_too_large => Problem::new(StatusCode::PAYLOAD_TOO_LARGE, message_size::error_text()),
            _ => problem,
        };
        let body = if matches!(command, Command::Send { .. }) { event_body(&command) } else { None };
        // An email's headers follow its message.
        let following = u64::from(matches!(command, Command::SendEmail { .. }));
        let sent = match call_session(self.app, session, ShardCall::Propose(command)).await.map_err(explain)? {
            ShardReply::Sent { seq, ts_ms, dup } => SentView { seq, ts: ts_ms, dup, text: None },
            ShardReply::Rewritten { seq, ts_ms, dup, text } => SentView { seq, ts: ts_ms, dup, text: Some(text) },
            _ => return Err(node_sockets::calls::meta::unexpected()),
        };
        // The leader does not push the event to the node that sent it, so this node notifies its own sockets.
        match body.filter(|_| !sent.dup && sent.text.is_none()) {
            Some(body) => self.app.hub.deliver(session, &Event { seq: sent.seq, ts_ms: sent.ts, body }),
            None => self.app.hub.deliver_up_to(session, sent.seq + following),
        }
        Ok(sent)
    }
}
