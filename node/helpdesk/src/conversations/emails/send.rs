//! The route that sends an email with its own recipients and subject.

use super::audience;
use crate::conversations::event_writer::SentView;
use crate::conversations::send_body::WriteKind;
use crate::conversations::tickets::by_sessions;
use crate::conversations::writes::SessionWriter;
use actix_web::HttpRequest;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, ReqData};
use channels::email::{address, subject_line};
use node_base::http::problem::Problem;
use node_channels::accounts;
use node_channels::email::filtered::email_state;
use node_channels::email::signature;
use node_services::app::App;
use node_services::auth::access::Caller;
use node_services::http::extractors::Answer;
use node_sockets::calls::meta::catch_up;
use node_sockets::calls::sessions::SessionPath;
use node_sockets::calls::shards::call_session;
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::Command;
use proto::model::channel::ChannelChange;
use proto::model::reader::Reader;
use proto::model::thread::{EMAIL_ADDRESSES_MAX, EmailAddress, EmailHeaders, Verification};
use proto::peer::ShardCall;
use serde::Deserialize;
use utoipa::ToSchema;

/// The maximum length of a subject, in bytes.
const SUBJECT_BYTES_MAX: usize = 1_024;

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SendEmailBody {
    /// Up to 16 KiB. It can be empty if the email has files.
    #[serde(default)]
    #[schema(max_length = 16384)]
    text: String,
    /// The IDs of files that you uploaded to this session.
    #[serde(default)]
    #[schema(value_type = Vec<String>, max_items = 8)]
    attachments: Vec<AttachmentId>,
    /// The sequence number of a message whose email this one answers. Default: the latest email.
    reply_to: Option<u64>,
    /// Without `Re:`. Default: the subject of the email that this one answers.
    #[serde(default)]
    #[schema(max_length = 1024)]
    subject: String,
    /// Default: the `reply.to` of the email in `reply_to`, or else the thread's contact. An email has up to 50 recipients
    /// in all.
    to: Option<Vec<String>>,
    /// Default: nobody if you set `to`. Otherwise the `reply.cc` of the email in `reply_to`, or else the thread's `cc`.
    cc: Option<Vec<String>>,
    /// These recipients appear in no header.
    #[serde(default)]
    bcc: Vec<String>,
    /// Whether to add the mailbox's signature. Default: true.
    signature: Option<bool>,
    /// Whether to quote the email that this one answers. Default: if the mailbox has `quoting`, and every recipient was
    /// on that email.
    quote: Option<bool>,
}

pub async fn send(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    request: HttpRequest,
    Json(body): Json<SendEmailBody>,
) -> Answer<SentView> {
    let mut writer = SessionWriter::begin(&app, &caller, &path.session, &request).await?;
    // The defaults may change before a retry, so only the request identifies it.
    let SendEmailBody { text, attachments, reply_to, subject, to, cc, bcc, .. } = &body;
    let request_bytes = proto::codec::encode_bare(&(text, attachments, reply_to, subject, to, cc, bcc));
    let session = writer.view.session;
    let quote = body.quote;
    let email = compose(&app, &caller, session, body).await?;
    writer.take_if_queued(None).await?;
    let sent = writer.write_event(&format!("email {}", hex::encode(request_bytes)), email).await?;
    // The email waits long enough for this to arrive.
    if let Some((on, link)) = quote.zip(writer.view.link.as_ref()) {
        let change = Box::new(ChannelChange::Quote { seq: sent.seq, on });
        let command = Command::Channel { session, site: caller.site, account: link.account.clone(), change };
        call_session(&app, session, ShardCall::Propose(command)).await?;
    }
    Ok(Json(sent))
}

/// The recipients of the emails that a macro sends.
#[derive(Debug, Clone, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EmailRecipients {
    to: Vec<String>,
    #[serde(default)]
    cc: Vec<String>,
    #[serde(default)]
    bcc: Vec<String>,
}

impl EmailRecipients {
    pub(crate) async fn compose(
        self,
        app: &Data<App>,
        caller: &Caller,
        session: SessionId,
        text: String,
    ) -> Result<WriteKind, Problem> {
        let body =
            SendEmailBody { text, to: Some(self.to), cc: Some(self.cc), bcc: self.bcc, ..SendEmailBody::default() };
        compose(app, caller, session, body).await
    }
}

async fn compose(
    app: &Data<App>,
    caller: &Caller,
    session: SessionId,
    body: SendEmailBody,
) -> Result<WriteKind, Problem> {
    // The recipients would see the customer's address and subject, and could receive later replies.
    if !caller.can_read_conversations() && (body.to.is_some() || body.cc.is_some() || !body.bcc.is_empty()) {
        let text = "to choose an email's recipients, a key needs conversations:read";
        return Err(Problem::new(StatusCode::FORBIDDEN, text));
    }
    if !caller.can_read_conversations() && body.quote == Some(true) {
        return Err(Problem::new(StatusCode::FORBIDDEN, "to set quote, a key needs conversations:read"));
    }
    if body.subject.len() > SUBJECT_BYTES_MAX {
        return Err(Problem::refused(format!("subject must be at most {SUBJECT_BYTES_MAX} bytes")));
    }
    let state = email_state(app, caller.site, session).await?;
    let state = state.ok_or_else(|| Problem::refused("this is not an email conversation"))?;
    catch_up(app).await;
    let account = accounts::find(app, caller.site, &state.account);
    let account = account.ok_or_else(|| Problem::refused("the conversation's mailbox was deleted"))?;
    let SendEmailBody { text, attachments, reply_to, subject, to, cc, bcc, signature: is_signed, .. } = body;
    Box::pin(audience::prepare_reply(app, session, &state)).await;
    let answered = match reply_to.filter(|_| to.is_none()) {
        Some(seq) => Box::pin(audience::of_message(app, &account, session, &state, seq)).await?,
        None => None,
    };
    let (to, default_cc) = match (to, answered) {
        (Some(to), _) => (to, Vec::new()),
        (None, Some(audience)) => (audience.to, audience.cc),
        (None, None) => (vec![state.contact.clone()], state.thread.map(|thread| thread.cc).unwrap_or_default()),
    };
    let cc = cc.unwrap_or(default_cc);
    let mut headers = recipients(account.get("address"), [to, cc, bcc]).map_err(Problem::refused)?;
    headers.subject = subject_line(&subject);
    if (subject.is_empty() || subject == state.subject)
        && !chat::is_on_email(&headers, &state.contact)
        && let Some(own) = Box::pin(merged_subject(app, caller.reader(), session, &headers.to[0].address)).await?
    {
        headers.subject = own;
    }
    if is_signed != Some(false) {
        headers.signature = Box::pin(signature(app, &account, caller.party())).await;
    }
    Ok(WriteKind::Email { text, reply_to, attachments, headers: Box::new(headers) })
}

/// The subject of the merged thread whose customer has this address. The target's subject is another customer's text.
async fn merged_subject(
    app: &Data<App>,
    reader: Reader,
    session: SessionId,
    address: &str,
) -> Result<Option<String>, Problem> {
    let site = reader.site();
    let tickets = by_sessions(app, reader, vec![session]).await?.tickets;
    for source in tickets.into_iter().flat_map(|ticket| ticket.merge_sources) {
        if let Some(state) = email_state(app, site, source).await?.filter(|state| state.contact == address) {
            return Ok(Some(state.subject));
        }
    }
    Ok(None)
}

/// Builds the headers from the addresses in To, Cc and Bcc. An address is kept only where it first appears.
fn recipients(mailbox: &str, lists: [Vec<String>; 3]) -> Result<EmailHeaders, String> {
    if lists.iter().map(Vec::len).sum::<usize>() > EMAIL_ADDRESSES_MAX {
        return Err(format!("an email can have at most {EMAIL_ADDRESSES_MAX} recipients"));
    }
    let mailbox = mailbox.to_ascii_lowercase();
    let mut checked: [Vec<EmailAddress>; 3] = Default::default();
    for (at, (field, list)) in ["to", "cc", "bcc"].into_iter().zip(lists).enumerate() {
        for text in list {
            let parsed = address(&text).ok_or_else(|| format!("{field}: enter addresses such as ada@example.org"))?;
            let one = EmailAddress { address: parsed.to_string().to_ascii_lowercase(), name: String::new() };
            if one.address == mailbox {
                return Err(format!("{field}: a recipient must not be the mailbox itself"));
            }
            if !checked.iter().any(|known| known.contains(&one)) {
                checked[at].push(one);
            }
        }
    }
    let [to, cc, bcc] = checked;
    if to.is_empty() {
        return Err("to: enter at least one address".into());
    }
    let from = Some(EmailAddress { address: mailbox.clone(), name: String::new() });
    let verification = Verification::Passed;
    Ok(EmailHeaders { from, to, cc, bcc, author: mailbox, verification, ..EmailHeaders::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(lists: [&[&str]; 3]) -> Result<[usize; 3], String> {
        let lists = lists.map(|list| list.iter().map(|text| (*text).to_owned()).collect::<Vec<String>>());
        recipients("Help@shop.example", lists).map(|headers| [headers.to.len(), headers.cc.len(), headers.bcc.len()])
    }

    #[test]
    fn recipients_are_valid_distinct_and_limited() {
        assert_eq!(check([&["A@a.org"], &["a@a.org", "b@a.org"], &["b@a.org"]]), Ok([1, 1, 0]));
        assert!(check([&[], &["a@a.org"], &[]]).is_err());
        assert!(check([&["a@a.org"], &["b@a.org\r\nBcc: c@a.org"], &[]]).is_err());
        assert!(check([&["a@a.org"], &[], &["help@shop.example"]]).is_err());
        assert!(check([&["a@a.org"; 51], &[], &[]]).is_err());
    }
}
